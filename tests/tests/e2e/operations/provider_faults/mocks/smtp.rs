//! A mock SMTP submission server. It does not deduplicate by Message-ID.

use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::Arc;

use crate::operations::provider_faults::kinds::recipient_in;
use crate::operations::provider_faults::provider::{Outage, Provider, Reply};

pub const LOGGED_IN: &str = "235 2.7.0 Accepted";
pub const QUEUED: &str = "250 2.0.0 Queued";

pub(super) fn error(outage: Outage) -> &'static str {
    match outage {
        Outage::Throttled => "421 4.7.0 Try again later",
        Outage::OverQuota => "550 5.4.5 Daily user sending limit exceeded",
        Outage::ExpiredCredentials => "535 5.7.8 Credentials not accepted",
        Outage::InternalError | Outage::Down => "451 4.3.0 Something went wrong",
    }
}

/// Serves one SMTP session. The recipient's domain selects the provider that handles each message.
pub(super) fn session(stream: &TcpStream, cells: &[Arc<Provider>]) -> io::Result<()> {
    let expired = Outage::ExpiredCredentials;
    let is_expired = cells.iter().any(|cell| cell.outage() == Some(expired));
    let login = if is_expired { error(expired) } else { LOGGED_IN };
    serve_session(stream, login, |recipient, message| {
        let cell = cells.iter().find(|cell| recipient.contains(&format!("@{}.", cell.kind.name)))?;
        let item = recipient_in(recipient).or_else(|| attachment_item_name(message))?;
        match cell.handle(&item, None) {
            Reply::Accept => Some(QUEUED),
            Reply::Refuse(outage) => Some(error(outage)),
            Reply::Reject => Some("552 5.3.4 Message too big"),
            // The text is optional (RFC 5321 §4.2).
            Reply::Empty => Some("250"),
            Reply::Lose => None,
        }
    })
}

/// `deliver` gets the recipient and the message, and returns the reply, or `None` to disconnect.
pub fn serve_session(
    mut stream: &TcpStream,
    login: &str,
    deliver: impl Fn(&str, &str) -> Option<&'static str>,
) -> io::Result<()> {
    let mut lines = BufReader::new(stream).lines();
    let mut read = || lines.next().unwrap_or_else(|| Err(io::ErrorKind::UnexpectedEof.into()));
    let (mut reply, mut recipient) = ("220 mail.example", String::new());
    loop {
        stream.write_all(format!("{reply}\r\n").as_bytes())?;
        if matches!(&reply[..3], "221" | "421") {
            return Ok(());
        }
        let line = read()?;
        reply = match line.split(' ').next().unwrap_or_default() {
            "EHLO" => "250-mail.example\r\n250-8BITMIME\r\n250 AUTH PLAIN",
            "AUTH" => login,
            "QUIT" => "221 Bye",
            "RCPT" => {
                recipient = line.split(['<', '>']).nth(1).unwrap_or_default().to_owned();
                "250 OK"
            }
            "DATA" => {
                stream.write_all(b"354 Go ahead\r\n")?;
                let mut message = String::new();
                while !message.ends_with("\n.\n") {
                    message += &(read()? + "\n");
                }
                deliver(&recipient, &message).ok_or(io::ErrorKind::ConnectionAborted)?
            }
            _ => "250 OK",
        };
    }
}

/// Extracts the recording ID, fax ID or report period from the attachment's file name.
fn attachment_item_name(message: &str) -> Option<String> {
    let (stem, _) = message.split_once("filename=\"")?.1.split_once('.')?;
    stem.rsplit(' ').next().map(str::to_owned)
}
