//! Sends notifications and reports through the mail server configured in the node file.

use lettre::message::header::ContentType;
use lettre::message::{Attachment, Mailbox, MultiPart, SinglePart};
use lettre::{Address, Message};
use strowger_platform::config::MailConfig;
use strowger_platform::external_error::Failure;

use crate::delivery::limits;
use crate::delivery::smtp::{Account, Client, Secret, Server};

/// The node's e-mail sender. Clones share a connection.
#[derive(Clone)]
pub struct SmtpSender {
    client: Client,
    config: MailConfig,
    from: Address,
}

pub struct EmailAttachment {
    pub name: String,
    /// The MIME type, such as `text/csv`.
    pub media_type: &'static str,
    pub bytes: Vec<u8>,
}

/// An e-mail, without its attachments.
pub struct OutboundEmail<'a> {
    pub to: &'a [String],
    /// The local part of its Message-ID. It is stable across retries, so that mail clients can deduplicate.
    pub id: String,
    pub subject: String,
    pub text: String,
}

impl SmtpSender {
    /// `None` if the sender address is invalid.
    pub fn from_config(mail: &MailConfig) -> Option<Self> {
        Some(Self {
            client: Client::new(limits::NOTIFICATION_IDLE_TIMEOUT),
            config: mail.clone(),
            from: mail.from.parse().ok()?,
        })
    }

    /// Connects and logs in.
    pub async fn check(&self) -> Result<(), Failure> {
        Box::pin(self.client.check(&self.config)).await
    }

    /// Returns once the server has accepted the message.
    pub async fn send(&self, email: OutboundEmail<'_>, files: Vec<EmailAttachment>) -> Result<(), Failure> {
        let message = self.compose(email, files).map_err(Failure::permanent)?;
        Box::pin(self.client.send(&self.config, &message)).await.map(drop)
    }

    fn compose(&self, email: OutboundEmail<'_>, files: Vec<EmailAttachment>) -> Result<Message, String> {
        let mut body = MultiPart::mixed().singlepart(SinglePart::plain(email.text));
        for file in files {
            let kind = ContentType::parse(file.media_type).map_err(|_| "invalid attachment MIME type")?;
            body = body.singlepart(Attachment::new(file.name).body(file.bytes, kind));
        }
        let mut message = Message::builder()
            .from(Mailbox::new(None, self.from.clone()))
            .message_id(Some(format!("<{}@{}>", email.id, self.from.domain())))
            .subject(email.subject);
        for recipient in email.to {
            let recipient: Address = recipient.parse().map_err(|_| "invalid address in `email`")?;
            message = message.to(Mailbox::new(None, recipient));
        }
        message.multipart(body).map_err(|reason| reason.to_string())
    }
}

/// Connects the node's sender. Jobs do this before they claim a send, so that an outage cannot cause an unknown
/// outcome.
///
/// # Errors
/// A provider fault, including when the node has no sender.
pub async fn connect(sender: Option<&SmtpSender>) -> Result<&SmtpSender, Failure> {
    let sender = sender.ok_or_else(|| Failure::provider("no mail server is configured in the node file"))?;
    sender.check().await.map(|()| sender)
}

impl Account for MailConfig {
    fn server(&self) -> Result<Server, String> {
        Ok(Server { url: self.server.clone(), ehlo_name: self.hostname.clone(), authorities: self.authorities.clone() })
    }

    async fn login(&self, rejected: Option<String>) -> Result<Option<(String, Secret)>, String> {
        let Some((user, password)) = self.login.clone() else {
            return Ok(None);
        };
        let Some(oauth) = self.oauth.clone() else {
            return Ok(Some((user, Secret::Password(password))));
        };
        let request = move || oauth.access_token(rejected.as_deref(), None, |_| {});
        let token = tokio::task::spawn_blocking(request).await;
        Ok(Some((user, Secret::Token(token.map_err(|reason| reason.to_string())??))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_has_all_recipients_and_attachments() {
        let mail = MailConfig {
            server: "smtp://127.0.0.1".to_owned(),
            from: "exchange@example.com".to_owned(),
            ..MailConfig::default()
        };
        let sender = SmtpSender::from_config(&mail).expect("valid");
        let recipients = ["a@example.com", "b@example.com"].map(str::to_owned);
        let email = OutboundEmail {
            to: &recipients,
            id: "daily.2026-11-22".to_owned(),
            subject: "daily".to_owned(),
            text: "enclosed".to_owned(),
        };
        let file = |name: &str| EmailAttachment {
            name: name.to_owned(),
            media_type: "text/csv; charset=utf-8",
            bytes: b"a,b".to_vec(),
        };
        let files = vec![file("daily.csv"), file("more.csv")];
        let message = sender.compose(email, files).expect("valid");
        assert_eq!(message.envelope().to().len(), 2);
        let text = String::from_utf8_lossy(&message.formatted()).into_owned();
        assert!(text.contains("<daily.2026-11-22@example.com>"), "{text}");
        for name in ["daily.csv", "more.csv"] {
            assert!(text.contains(&format!("filename=\"{name}\"")), "{text}");
        }
    }
}
