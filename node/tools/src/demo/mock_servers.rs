//! Mock IMAP, SMTP and CRM servers for `integrations.toml`. They are stateless, and implement only what the nodes use.

use std::io;
use std::net::SocketAddr;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::site::DemoSite;
use super::{output, pstn};

/// The only recipient that the SMTP server rejects.
pub(super) const MISSPELT_ADDRESS: &str = "anna.meier@example.org";
const CUSTOMERS: &str = include_str!("../../../demo/web-shop.csv");
/// Sender, subject and body, by UID from 1.
const INBOX: [(&str, &str, &str); 3] = [
    ("Anna Meyer <anna.meyer@example.org>", "Repair appointment", "Could your technician come on Friday morning?"),
    ("Wang Wei <wang.wei@example.org>", "Invoice copy", "Please resend the invoice for my last order."),
    ("Karl Winter <karl.winter@example.org>", "Heat pump quote", "Which model do you recommend for a terraced house?"),
];
/// Maximum concurrent connections per server. Further connections are closed.
const CONNECTIONS_MAX: usize = 32;
/// A mail connection is closed after this much input, which exceeds the largest e-mail.
const SESSION_BYTES_MAX: u64 = 64 << 20;

#[derive(Clone, Copy)]
enum Server {
    Imap,
    Smtp,
    Crm,
}

/// Starts the servers that the site refers to. Dropping the result stops them.
pub(super) async fn start(site: &DemoSite) -> JoinSet<()> {
    let mut servers = JoinSet::new();
    for (server, port) in [(Server::Imap, 1143), (Server::Smtp, 2525), (Server::Crm, 8098)] {
        let address = SocketAddr::new(pstn::ADDRESS, port);
        if site.refers_to(address) {
            match TcpListener::bind(address).await {
                Ok(listener) => drop(servers.spawn(server.listen(listener))),
                Err(error) => output::print_note(&format!("cannot listen on {address}: {error}")),
            }
        }
    }
    servers
}

impl Server {
    async fn listen(self, listener: TcpListener) {
        let mut sessions = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            while sessions.try_join_next().is_some() {}
            if sessions.len() < CONNECTIONS_MAX {
                sessions.spawn(self.serve(stream));
            }
        }
    }

    async fn serve(self, stream: TcpStream) -> io::Result<()> {
        match self {
            Self::Imap => serve_lines(stream, "* OK ready\r\n", imap_reply).await,
            Self::Smtp => {
                let mut in_data = false;
                let reply = move |line: &str| smtp_reply(line, &mut in_data).to_owned();
                serve_lines(stream, "220 demo.invalid ESMTP\r\n", reply).await
            }
            // Every request gets the customer list, since CRM write-back ignores the response body.
            Self::Crm => respond_http(stream, "200 OK", CUSTOMERS).await,
        }
    }
}

/// Responds to one HTTP request without parsing it.
pub(super) async fn respond_http(mut stream: TcpStream, status: &str, body: &str) -> io::Result<()> {
    stream.read_u8().await?;
    let length = body.len();
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}");
    stream.write_all(response.as_bytes()).await?;
    stream.shutdown().await?;
    // Closing with unread data would reset the connection.
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
    Ok(())
}

async fn serve_lines(stream: TcpStream, greeting: &str, mut reply: impl FnMut(&str) -> String) -> io::Result<()> {
    let (reader, mut writer) = stream.into_split();
    writer.write_all(greeting.as_bytes()).await?;
    let mut lines = BufReader::new(reader.take(SESSION_BYTES_MAX)).lines();
    while let Some(line) = lines.next_line().await? {
        writer.write_all(reply(&line).as_bytes()).await?;
    }
    Ok(())
}

fn smtp_reply(line: &str, in_data: &mut bool) -> &'static str {
    if *in_data {
        *in_data = line != ".";
        return if *in_data { "" } else { "250 OK\r\n" };
    }
    match line.split(' ').next().unwrap_or_default() {
        "EHLO" => "250-demo.invalid\r\n250 AUTH PLAIN\r\n",
        "AUTH" => "235 OK\r\n",
        "RCPT" if line.contains(MISSPELT_ADDRESS) => "550 5.1.1 No such user\r\n",
        "DATA" => {
            *in_data = true;
            "354 Go ahead\r\n"
        }
        "QUIT" => "221 Bye\r\n",
        _ => "250 OK\r\n",
    }
}

/// Answers one IMAP command. Searches and listings ignore ranges and flags and return every message, because the
/// connector's cursor skips those already imported.
fn imap_reply(line: &str) -> String {
    let (tag, command) = line.split_once(' ').unwrap_or((line, ""));
    let tokens: Vec<&str> = command.split(' ').collect();
    let messages = (1_u32..).zip(INBOX).map(|(uid, (from, subject, body))| {
        let raw = format!(
            "From: {from}\r\nTo: service@demo.invalid\r\nSubject: {subject}\r\n\
             Message-ID: <demo-{uid}@example.org>\r\n\r\n{body}\r\n"
        );
        (uid.to_string(), raw.len(), raw)
    });
    let mut lines: Vec<String> = match tokens.as_slice() {
        ["CAPABILITY"] => vec!["* CAPABILITY IMAP4rev1".to_owned()],
        ["SELECT", ..] => vec![format!("* {} EXISTS", INBOX.len()), "* OK [UIDVALIDITY 1] valid".to_owned()],
        ["UID", "SEARCH", ..] => {
            let uids: Vec<String> = messages.map(|(uid, ..)| uid).collect();
            vec![format!("* SEARCH {}", uids.join(" "))]
        }
        ["UID", "FETCH", requested_uid, ..] if command.contains("BODY") => messages
            .filter(|(uid, ..)| uid.as_str() == *requested_uid)
            .map(|(uid, size, raw)| format!("* {uid} FETCH (UID {uid} BODY[] {{{size}}}\r\n{raw})"))
            .collect(),
        ["UID", "FETCH", ..] => {
            let now = jiff::Timestamp::now().strftime("%d-%b-%Y %H:%M:%S +0000").to_string();
            messages
                .map(|(uid, size, _)| {
                    format!("* {uid} FETCH (UID {uid} FLAGS () INTERNALDATE \"{now}\" RFC822.SIZE {size})")
                })
                .collect()
        }
        _ => Vec::new(),
    };
    lines.push(format!("{tag} OK done\r\n"));
    lines.join("\r\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smtp_does_not_execute_message_content() {
        let mut in_data = false;
        let replies = ["DATA", "QUIT", ".", "QUIT"].map(|line| smtp_reply(line, &mut in_data));
        assert_eq!(replies, ["354 Go ahead\r\n", "", "250 OK\r\n", "221 Bye\r\n"]);
    }
}
