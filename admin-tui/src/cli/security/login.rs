//! `strowger login URL`: saves the credentials for remote access to a cluster: the node URLs, the CA certificate, and a
//! session or access token.
//!
//! The CA certificate is fetched from the node itself, so the user verifies its fingerprint first. The password or
//! token is sent only to a node with a certificate from that CA, and nothing is stored until a node has responded.

use std::io::{self, BufRead, IsTerminal, Read};

use crossterm::event::{Event, KeyCode, KeyModifiers, read};
use crossterm::terminal::{disable_raw_mode, enable_raw_mode};
use rustls_pki_types::CertificateDer;
use serde_json::json;
use sha2::{Digest, Sha256};
use strowger_api::{LoginRequest, ops};

use crate::cli::Session;
use crate::client::Client;
use crate::credentials::{self, CredentialFiles};
use crate::endpoint::{self, Access, Endpoint, Token};
use crate::error::{Exit, Failure};
use crate::render::{self, Output};
use crate::{discovery, limits, text, tls};

/// Arguments of `login`.
#[derive(Debug, clap::Args)]
pub struct LoginArgs {
    /// URL of a node, such as https://192.0.2.11:8080
    pub url: String,
    /// Log in as this user; the password and TOTP code are prompted for, or read as lines from stdin
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// SHA-256 fingerprint of the cluster CA; prompts for confirmation if omitted
    #[arg(long, value_name = "DIGITS")]
    pub fingerprint: Option<String>,
}

/// Error code with which a node requests the second factor.
const TOTP_REQUIRED: &str = "SW0751";

/// Prompts for missing credentials, verifies them and stores them. `credential_files` are those given on the command
/// line.
pub fn run(output: Output, credential_files: &CredentialFiles, login: &LoginArgs) -> Result<Exit, Failure> {
    let endpoint = Endpoint::parse(&login.url)?;
    let roots = match &credential_files.ca {
        _ if !endpoint.tls => Vec::new(),
        Some(file) => endpoint::read_roots(file)?,
        None => vec![fetch_verified_ca(&endpoint, login.fingerprint.as_deref())?],
    };
    let connect = |token| {
        let access = Access { endpoints: vec![endpoint.clone()], token, token_file: None, roots: roots.clone() };
        Client::new(access, limits::RESPONSE_TIMEOUT)
    };
    let mut user = login.user.clone();
    if user.is_none() && credential_files.token.is_none() && io::stdin().is_terminal() {
        eprint!("User name (empty to enter a token): ");
        user = Some(read_line()?).filter(|name| !name.is_empty());
    }
    let token = match (&user, &credential_files.token) {
        (Some(user), _) => start_session(&connect(None)?, user)?,
        (None, Some(file)) => endpoint::read_token(file)?,
        (None, None) => prompt_token()?,
    };
    let client = connect(Some(token.clone()))?;
    // The given node comes first; the others are for failover.
    let nodes = discovery::find_reachable(&client, limits::RESPONSE_TIMEOUT)?;
    let urls: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let dir = credentials::save_login(&urls, &token, user.as_deref(), &roots)?;
    discovery::update_login_ca(&client);
    if user.is_some() && credential_files.token.is_some() {
        eprintln!("note: --token-file and STROWGER_TOKEN_FILE take precedence over this login");
    }
    let dir = dir.display();
    let text = match output {
        Output::Table => {
            let line = format!("logged in to {}; credentials saved in {dir}", urls.join(", "));
            format!("{}\n", text::sanitise(&line))
        }
        Output::Json | Output::Csv => render::json(&json!({ "api": urls, "folder": dir.to_string() })),
    };
    crate::cli::print(&text)
}

/// Ends the session in use, and deletes it if `strowger login` saved it.
pub fn logout(session: &Session) -> Result<Exit, Failure> {
    match session.client.call(ops::logout()) {
        Ok(_) | Err(Failure::Api { status: Some(401), .. }) => {}
        Err(failure) => return Err(failure),
    }
    credentials::delete_login(session.client.access().token_file.as_deref())?;
    super::user::print_done(session, json!({}))
}

fn start_session(client: &Client, user: &str) -> Result<Token, Failure> {
    let mut request = LoginRequest { user: user.to_owned(), password: prompt_secret("Password")?, code: None };
    let response = match client.send(ops::login(), &request) {
        Err(Failure::Api { problem, .. }) if problem.code == TOTP_REQUIRED => {
            request.code = Some(prompt_secret("TOTP code")?).filter(|code| !code.is_empty());
            client.send(ops::login(), &request)?
        }
        other => other?,
    };
    Token::parse(&response.token.unwrap_or_default()).map_err(|reason| Failure::InvalidResponse {
        url: client.endpoint(0).to_string(),
        why: format!("invalid token: {reason}"),
    })
}

/// Prompts without echo, or reads a line from a pipe.
fn prompt_secret(prompt: &str) -> Result<String, Failure> {
    if !io::stdin().is_terminal() {
        return read_line();
    }
    read_without_echo(prompt).map_err(|error| input_error(&error))
}

fn read_line() -> Result<String, Failure> {
    let mut line = String::new();
    let read = io::stdin().lock().take(limits::SECRET_BYTES_MAX).read_line(&mut line);
    read.map_err(|error| input_error(&error))?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

/// Fetches a node's CA certificate and verifies its fingerprint.
fn fetch_verified_ca(endpoint: &Endpoint, expected: Option<&str>) -> Result<CertificateDer<'static>, Failure> {
    let ca = tls::fetch_ca(endpoint)?;
    let actual = fingerprint(&ca);
    let is_trusted = match expected {
        Some(expected) => normalise_fingerprint(expected) == normalise_fingerprint(&actual),
        None if credentials::is_saved_ca(&ca) => true,
        None if io::stdin().is_terminal() => confirm_fingerprint(endpoint, &actual)?,
        None => {
            return Err(Failure::usage(
                format!("cannot confirm the CA fingerprint of {endpoint} without a terminal: {actual}"),
                "pass the expected value with --fingerprint, or ca.pem with --ca-file",
            ));
        }
    };
    if is_trusted {
        return Ok(ca);
    }
    let url = endpoint.to_string();
    Err(Failure::Untrusted { url, fingerprint: actual })
}

/// The SHA-256 fingerprint of a certificate, as nodes write it into `ca.pem`.
fn fingerprint(certificate: &[u8]) -> String {
    let bytes = Sha256::digest(certificate);
    let pairs: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
    pairs.join(":")
}

/// Normalises a fingerprint to lower case without colons, dropping any leading label.
fn normalise_fingerprint(fingerprint: &str) -> String {
    let last = fingerprint.trim().rsplit([' ', '=']).next();
    let digits = last.unwrap_or_default().chars().filter(|c| *c != ':');
    digits.map(|c| c.to_ascii_lowercase()).collect()
}

fn confirm_fingerprint(endpoint: &Endpoint, actual: &str) -> Result<bool, Failure> {
    eprintln!(
        "The CA of {endpoint} has the fingerprint\n  \
         {actual}\n\
         Compare it with the first line of ca.pem in any node's data directory."
    );
    crate::cli::confirm::prompt_yes_no("Does it match?")
}

fn input_error(error: &io::Error) -> Failure {
    Failure::terminal(format!("cannot read input: {error}"))
}

/// Reads the token from a pipe, or prompts for it without echo.
fn prompt_token() -> Result<Token, Failure> {
    let mut text = String::new();
    let stdin = io::stdin();
    let read = if stdin.is_terminal() {
        read_without_echo("Token").map(|input| text = input)
    } else {
        let mut piped = stdin.lock().take(limits::SECRET_BYTES_MAX);
        piped.read_to_string(&mut text).map(|_| ())
    };
    read.map_err(|error| input_error(&error))?;
    Token::parse(&text).map_err(|reason| {
        Failure::usage(
            format!("invalid token: {reason}"),
            "enter the contents of admin.token, or use --token-file or --user",
        )
    })
}

fn read_without_echo(prompt: &str) -> io::Result<String> {
    enable_raw_mode()?;
    eprint!("{prompt}: ");
    let input = read_raw_line();
    disable_raw_mode()?;
    eprintln!();
    input
}

fn read_raw_line() -> io::Result<String> {
    let mut text = String::new();
    loop {
        let Event::Key(key) = read()? else { continue };
        match key.code {
            KeyCode::Enter => return Ok(text),
            KeyCode::Char('c' | 'd') if key.modifiers.contains(KeyModifiers::CONTROL) => {
                return Err(io::ErrorKind::Interrupted.into());
            }
            KeyCode::Char(c) if (text.len() as u64) < limits::SECRET_BYTES_MAX => {
                text.push(c);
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
    fn fingerprint_comparison_ignores_formatting() {
        let digest = fingerprint(b"abc");
        assert!(digest.starts_with("BA:78:16:BF:"), "{digest}");
        for same in [
            digest.clone(),
            digest.replace(':', "").to_lowercase(),
            format!("sha256 Fingerprint={digest}\n"),
            format!("SHA-256 fingerprint: {digest}"),
        ] {
            assert_eq!(normalise_fingerprint(&same), normalise_fingerprint(&digest));
        }
        assert_ne!(normalise_fingerprint(""), normalise_fingerprint(&digest));
    }
}
