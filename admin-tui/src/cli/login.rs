//! `strowger login URL`: stores what a user needs to reach a cluster from another machine: the URLs
//! of its nodes, the certificate of its CA, and an access token.
//!
//! The certificate comes from the node itself, so a person compares its fingerprint first. The
//! token is sent only to a node with a certificate of that CA, and nothing is stored before a node
//! has answered.

use std::io::{self, BufRead, IsTerminal, Read};

use crossterm::event::{Event, KeyCode, KeyModifiers, read};
use crossterm::terminal::{disable_raw_mode, enable_raw_mode};
use rustls_pki_types::CertificateDer;
use serde_json::json;
use sha2::{Digest, Sha256};

use super::args::LoginArgs;
use crate::client::Client;
use crate::endpoint::{self, Access, Endpoint, Token};
use crate::error::{Exit, Failure};
use crate::files::{self, Files};
use crate::render::{self, Output};
use crate::{limits, nodes, text, tls};

/// Asks for what the command line does not say, checks it and stores it. `given` are the files that it names.
pub fn run(output: Output, given: &Files, login: &LoginArgs) -> Result<Exit, Failure> {
    let endpoint = Endpoint::parse(&login.url)?;
    let roots = match &given.ca {
        _ if !endpoint.tls => Vec::new(),
        Some(file) => endpoint::read_roots(file)?,
        None => vec![trusted(&endpoint, login.fingerprint.as_deref())?],
    };
    let token = match &given.token {
        Some(file) => endpoint::read_token(file)?,
        None => ask_token()?,
    };
    let access = Access {
        endpoints: vec![endpoint],
        token: Some(token.clone()),
        token_file: None,
        roots: roots.clone(),
    };
    let client = Client::new(access, limits::ANSWER_TIMEOUT)?;
    // The given one comes first, and the others are for when it is down.
    let nodes = nodes::found(&client, limits::ANSWER_TIMEOUT)?;
    let urls: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let folder = files::store(&urls, &token, &roots)?;
    let folder = folder.display();
    let answer = match output {
        Output::Table => {
            let line = format!(
                "logged in to {}; credentials saved in {folder}",
                urls.join(", ")
            );
            format!("{}\n", text::clean(&line))
        }
        Output::Json | Output::Csv => {
            render::json(&json!({ "api": urls, "folder": folder.to_string() }))
        }
    };
    let printed = render::print(&answer);
    printed.map_err(|error| Failure::Terminal {
        why: format!("cannot write to stdout: {error}"),
    })?;
    Ok(Exit::Done)
}

/// The certificate of the CA that a node presents, once its fingerprint was compared.
fn trusted(endpoint: &Endpoint, known: Option<&str>) -> Result<CertificateDer<'static>, Failure> {
    let authority = tls::authority_of(endpoint)?;
    let found = fingerprint(&authority);
    let is_right = match known {
        Some(known) => digits(known) == digits(&found),
        None if io::stdin().is_terminal() => agreed(endpoint, &found)?,
        None => {
            return Err(Failure::Usage {
                what: format!(
                    "cannot confirm the CA fingerprint of {endpoint} without a terminal: {found}"
                ),
                next: "pass the expected value with --fingerprint, or ca.pem with --ca-file"
                    .to_owned(),
            });
        }
    };
    if is_right {
        return Ok(authority);
    }
    let url = endpoint.to_string();
    Err(Failure::Untrusted { url, found })
}

/// The SHA-256 fingerprint of a certificate, as nodes write it into `ca.pem`.
fn fingerprint(certificate: &[u8]) -> String {
    let bytes = Sha256::digest(certificate);
    let pairs: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
    pairs.join(":")
}

/// A fingerprint without colons, in small letters. Words before it are left out.
fn digits(fingerprint: &str) -> String {
    let last = fingerprint.trim().rsplit([' ', '=']).next();
    let digits = last.unwrap_or_default().chars().filter(|c| *c != ':');
    digits.map(|c| c.to_ascii_lowercase()).collect()
}

fn agreed(endpoint: &Endpoint, found: &str) -> Result<bool, Failure> {
    eprintln!(
        "The CA of {endpoint} has the fingerprint\n  \
         {found}\n\
         Compare it with the first line of ca.pem in any node's data directory."
    );
    eprint!("Does it match? [yes/no] ");
    let mut answer = String::new();
    let stdin = io::stdin().lock();
    let read = stdin
        .take(limits::ANSWER_LETTERS_MAX)
        .read_line(&mut answer);
    read.map_err(|error| unanswered(&error))?;
    Ok(matches!(answer.trim(), "yes" | "y"))
}

fn unanswered(error: &io::Error) -> Failure {
    Failure::Terminal {
        why: format!("cannot read input: {error}"),
    }
}

/// The token from a pipe, or typed without being shown.
fn ask_token() -> Result<Token, Failure> {
    let mut text = String::new();
    let stdin = io::stdin();
    let read = if stdin.is_terminal() {
        eprint!("Access token (admin.token in any node's data directory): ");
        typed().map(|typed| text = typed)
    } else {
        let mut piped = stdin.lock().take(limits::SECRET_BYTES_MAX);
        piped.read_to_string(&mut text).map(|_| ())
    };
    read.map_err(|error| unanswered(&error))?;
    Token::parse(&text).map_err(|why| Failure::Usage {
        what: format!("invalid token: {why}"),
        next: "enter the contents of admin.token, or use --token-file".to_owned(),
    })
}

fn typed() -> io::Result<String> {
    enable_raw_mode()?;
    let typed = keys();
    disable_raw_mode()?;
    eprintln!();
    typed
}

fn keys() -> io::Result<String> {
    let mut text = String::new();
    loop {
        let Event::Key(key) = read()? else { continue };
        match key.code {
            KeyCode::Enter => return Ok(text),
            KeyCode::Char('c' | 'd') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Err(io::ErrorKind::Interrupted.into());
            }
            KeyCode::Char(letter) if (text.len() as u64) < limits::SECRET_BYTES_MAX => {
                text.push(letter);
            }
            KeyCode::Backspace => {
                text.pop();
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fingerprints_are_compared_by_their_digits() {
        let found = fingerprint(b"abc");
        assert!(found.starts_with("BA:78:16:BF:"), "{found}");
        for same in [
            found.clone(),
            found.replace(':', "").to_lowercase(),
            format!("sha256 Fingerprint={found}\n"),
            format!("SHA-256 fingerprint: {found}"),
        ] {
            assert_eq!(digits(&same), digits(&found));
        }
        assert_ne!(digits(""), digits(&found));
    }
}
