//! Sends files to readers by e-mail, such as a report.

use lettre::message::header::ContentType;
use lettre::message::{Attachment, Mailbox, MultiPart, SinglePart};
use lettre::{Address, Message};
use strowger_platform::config::MailConfig;
use strowger_platform::mail_server::Server;

use crate::limits;

/// The way of letters out of this node.
pub struct SmtpSender {
    server: Server,
    from: Address,
}

/// A file that is sent.
pub struct EmailAttachment {
    /// Its name.
    pub name: String,
    /// Its type, such as `text/csv`.
    pub kind: &'static str,
    /// The file itself.
    pub bytes: Vec<u8>,
}

/// A letter with files.
pub struct OutboundEmail<'a> {
    /// The readers.
    pub to: &'a [String],
    /// The same for the same files each time, so that mail programs know two letters for one.
    pub id: String,
    /// Its subject.
    pub subject: String,
    /// Its text.
    pub text: String,
}

impl SmtpSender {
    /// The way that a node file names; `None` if that cannot be used.
    pub fn from_config(mail: &MailConfig) -> Option<Self> {
        let (server, from) = smtp_settings(mail)?;
        Some(Self { server, from })
    }

    /// Returns once the mail server has taken the letter.
    ///
    /// # Errors
    /// Why it was not sent, in words.
    pub async fn send(
        &self,
        letter: OutboundEmail<'_>,
        files: Vec<EmailAttachment>,
    ) -> Result<(), String> {
        let letter = self.written(letter, files)?;
        let sending = tokio::time::timeout(limits::MAIL_SENT, self.server.send(&letter));
        match sending.await {
            Ok(sent) => sent,
            Err(_) => Err("timed out".to_owned()),
        }
    }

    fn written(
        &self,
        letter: OutboundEmail<'_>,
        files: Vec<EmailAttachment>,
    ) -> Result<Message, String> {
        let mut body = MultiPart::mixed().singlepart(SinglePart::plain(letter.text));
        for file in files {
            let kind = ContentType::parse(file.kind).map_err(|_| "invalid attachment MIME type")?;
            body = body.singlepart(Attachment::new(file.name).body(file.bytes, kind));
        }
        let mut message = Message::builder()
            .from(Mailbox::new(None, self.from.clone()))
            .message_id(Some(format!("<{}@{}>", letter.id, self.from.domain())))
            .subject(letter.subject);
        for reader in letter.to {
            let reader: Address = reader.parse().map_err(|_| "invalid address in `email`")?;
            message = message.to(Mailbox::new(None, reader));
        }
        message.multipart(body).map_err(|why| why.to_string())
    }
}

/// The mail server and the sender of a node file, which was checked as it was read.
pub fn smtp_settings(mail: &MailConfig) -> Option<(Server, Address)> {
    Some((Server::new(mail)?, mail.from.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reader_is_on_the_letter_with_the_files() {
        let mail = MailConfig {
            server: "smtp://127.0.0.1".to_owned(),
            from: "exchange@example.com".to_owned(),
            ..MailConfig::default()
        };
        let way = SmtpSender::from_config(&mail).expect("valid");
        let readers = ["a@example.com", "b@example.com"].map(str::to_owned);
        let letter = OutboundEmail {
            to: &readers,
            id: "daily.2026-11-22".to_owned(),
            subject: "daily".to_owned(),
            text: "enclosed".to_owned(),
        };
        let file = |name: &str| EmailAttachment {
            name: name.to_owned(),
            kind: "text/csv; charset=utf-8",
            bytes: b"a,b".to_vec(),
        };
        let files = vec![file("daily.csv"), file("more.csv")];
        let written = way.written(letter, files).expect("valid");
        assert_eq!(written.envelope().to().len(), 2);
        let text = String::from_utf8_lossy(&written.formatted()).into_owned();
        assert!(text.contains("<daily.2026-11-22@example.com>"), "{text}");
        for name in ["daily.csv", "more.csv"] {
            assert!(text.contains(&format!("filename=\"{name}\"")), "{text}");
        }
    }
}
