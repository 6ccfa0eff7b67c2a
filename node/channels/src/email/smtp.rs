//! Sends the outbox by SMTP. A message whose transaction broke off is marked unknown and not resent (RFC 1047).

use std::convert::Infallible;

use lettre::message::header::{ContentTransferEncoding, ContentType, HeaderName, HeaderValue};
use lettre::message::{Attachment, IntoBody, Mailbox, MessageBuilder, MultiPart, SinglePart};
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::AsyncSmtpConnection;
use strowger_core::conversation::{
    ConversationRow, Message, MessageId, MessageSender, SendResult, read,
};
use strowger_platform::config::MailConfig;
use strowger_platform::limits::MAIL_GOODBYE;
use strowger_platform::mail_server::Server;
use tokio::time::timeout;

use super::mime::label;
use super::{Login, roots, thread};
use crate::connector::{Connector, Session, blocking, with_timeout};
use crate::limits;

/// The outbound connector.
pub(super) struct Submitter;

impl Connector for Submitter {
    const ACTIVITY: &'static str = "SMTP";

    async fn run(&self, session: &Session) -> Result<Infallible, String> {
        loop {
            // Connecting before claiming keeps the fate of every message known while the server is down.
            let mut server =
                with_timeout(limits::RESPONSE_TIMEOUT, Box::pin(connect(session))).await?;
            while let Some((row, message)) = session.claim_next(false).await? {
                let result = Box::pin(submit(session, &mut server, row, &message)).await;
                session.conclude(message.id, result).await?;
                // Servers limit the messages per connection.
                if server.has_broken()
                    || timeout(limits::RESPONSE_TIMEOUT, server.test_connected()).await != Ok(true)
                {
                    break;
                }
            }
            let _ = timeout(MAIL_GOODBYE, server.quit()).await;
            drop(server);
            session.await_work().await;
        }
    }
}

async fn connect(session: &Session) -> Result<AsyncSmtpConnection, String> {
    let spec = &session.spec.email;
    let login = Login::of(session).await?;
    let settings = MailConfig {
        server: spec.smtp.clone(),
        authorities: roots(session)?,
        ..MailConfig::default()
    };
    let server = Server::new(&settings).ok_or("invalid SMTP URL")?;
    let mut server = server
        .connect()
        .await
        .map_err(|why| format!("cannot connect to {}: {why}", spec.smtp))?;
    // A relay that trusts our address offers no AUTH.
    let offered = server.server_info().get_auth_mechanism(&[
        Mechanism::Plain,
        Mechanism::Login,
        Mechanism::Xoauth2,
    ]);
    let Some(login) = login.filter(|_| offered.is_some()) else {
        return Ok(server);
    };
    let (mechanisms, secret): (&[Mechanism], _) = match &login {
        Login::Password(password) => (DEFAULT_MECHANISMS, password.clone()),
        Login::Token(token) => (&[Mechanism::Xoauth2], token.clone()),
    };
    let authenticated = server
        .auth(
            mechanisms,
            &Credentials::new(spec.user().to_owned(), secret),
        )
        .await;
    match authenticated {
        Ok(_) => Ok(server),
        Err(why) => Err(login.rejected(session, why.to_string()).await),
    }
}

async fn submit(
    session: &Session,
    server: &mut AsyncSmtpConnection,
    row: ConversationRow,
    message: &Message,
) -> SendResult {
    let files = match session.attachments(message).await {
        Ok(files) => files,
        Err(why) => return session.retry(message, why),
    };
    let (account, outgoing) = (session.clone(), message.clone());
    let email = match blocking(move || compose(&account, &row, &outgoing, files)).await {
        Ok(email) => email,
        Err(why) => return SendResult::Failed(why),
    };
    let bytes = email.formatted();
    match timeout(
        limits::TRANSFER_TIMEOUT,
        server.send(email.envelope(), &bytes),
    )
    .await
    {
        Ok(Ok(_)) => SendResult::Sent(vec![thread::message_id(session, message.id)]),
        Ok(Err(why)) if why.is_transient() => session.retry(message, label(&why.to_string())),
        Ok(Err(why)) if why.is_permanent() || why.is_client() => {
            SendResult::Failed(label(&why.to_string()))
        }
        Ok(Err(why)) => {
            SendResult::Unknown(label(&format!("the SMTP server did not confirm it: {why}")))
        }
        Err(_) => SendResult::Unknown("the SMTP server did not confirm it: timed out".to_owned()),
    }
}

fn compose(
    session: &Session,
    row: &ConversationRow,
    message: &Message,
    files: Vec<(strowger_core::conversation::Attachment, Vec<u8>)>,
) -> Result<lettre::Message, String> {
    let header = header(session, row, message)?;
    let token = thread::token(&session.context.vault, row.id);
    // Servers disagree on whether a bare CR ends a line.
    let text = message
        .content
        .text
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    let text = SinglePart::plain(format!("{}\n\n[ref:{token}]", text.trim_end()));
    if files.is_empty() {
        return header.singlepart(text).map_err(|why| why.to_string());
    }
    let mut body = MultiPart::mixed().singlepart(text);
    for (file, bytes) in files {
        // Composite types must not be encoded in base64 (RFC 2045 §6.4).
        let is_composite = ["message/", "multipart/"]
            .iter()
            .any(|prefix| file.media_type.starts_with(prefix));
        let claimed = ContentType::parse(&file.media_type)
            .ok()
            .filter(|_| !is_composite);
        let media_type = claimed.map_or_else(|| ContentType::parse("application/octet-stream"), Ok);
        let content = bytes.into_body(Some(ContentTransferEncoding::Base64));
        body = body.singlepart(
            Attachment::new(label(&file.name))
                .body(content, media_type.map_err(|why| why.to_string())?),
        );
    }
    header.multipart(body).map_err(|why| why.to_string())
}

fn header(
    session: &Session,
    row: &ConversationRow,
    message: &Message,
) -> Result<MessageBuilder, String> {
    let spec = &session.spec.email;
    let from = spec.address.parse().map_err(|_| "invalid sender address")?;
    let to = row
        .party
        .address
        .parse()
        .map_err(|_| "invalid recipient address")?;
    let is_reply = message.id.seq > 1;
    let mut subject = label(&row.subject);
    if is_reply && !subject.to_ascii_lowercase().starts_with("re:") {
        subject.insert_str(0, "Re: ");
    }
    let mut header = lettre::Message::builder()
        .from(Mailbox::new(spec.display_name.clone(), from))
        .to(Mailbox::new(None, to))
        .subject(subject)
        .message_id(Some(format!(
            "<{}>",
            thread::message_id(session, message.id)
        )));
    if let Some(references) = references(session, message.id) {
        let parent = references.rsplit(' ').next().unwrap_or_default().to_owned();
        header = header.in_reply_to(parent).references(references);
    }
    if message.sender == MessageSender::Automatic {
        let kind = if is_reply {
            "auto-replied"
        } else {
            "auto-generated"
        };
        for (name, value) in [
            ("Auto-Submitted", kind),
            ("X-Auto-Response-Suppress", "OOF, AutoReply"),
        ] {
            header = header.raw_header(HeaderValue::new(
                HeaderName::new_from_ascii_str(name),
                value.to_owned(),
            ));
        }
        if row.campaign.is_some() {
            let target = format!("<mailto:{}?subject=unsubscribe>", spec.address);
            header = header.raw_header(HeaderValue::new(
                HeaderName::new_from_ascii_str("List-Unsubscribe"),
                target,
            ));
        }
    }
    Ok(header)
}

/// The chain up to the customer's latest e-mail, or else our first one.
fn references(session: &Session, id: MessageId) -> Option<String> {
    let rows = session.context.cluster.rows();
    let mut earlier = (1..id.seq)
        .rev()
        .filter_map(|seq| read::message(&*rows, MessageId { seq, ..id }));
    earlier.find_map(|mut message| match message.sender {
        MessageSender::Customer => message.content.headers.remove("thread"),
        MessageSender::Agent(_) | MessageSender::Automatic | MessageSender::Note(_) => {
            (message.id.seq == 1).then(|| format!("<{}>", thread::message_id(session, message.id)))
        }
    })
}
