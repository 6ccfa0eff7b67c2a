//! Login, in plain text or by MD5 challenge.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use bytes::BytesMut;
use strowger_platform::operator_error::code;

use super::delivery::Delivery;
use super::dialplan::FREEPBX_SUFFIX;
use super::events::Events;
use super::filter::{Class, Filters};
use super::message::Request;
use super::response::{Failure, Outcome, Response};
use super::{Manager, action, log_off, next_request};
use crate::Cti;
use crate::connection::Connection;

/// Handles requests until the Login. A failed Login closes the connection, so a challenge is single-use.
pub(super) async fn log_in(
    cti: Arc<Cti>,
    connection: &mut Connection,
    input: &mut BytesMut,
) -> io::Result<Option<Manager>> {
    // Decimal like Asterisk's, but long enough not to repeat.
    let challenge = (rand::random::<u64>() >> 1).to_string();
    while let Some(request) = next_request(connection, input).await? {
        let mut response = Response::for_request(&request);
        match action(&request).as_str() {
            "login" => {
                let manager = authenticate(cti, connection, &request, &challenge).await;
                match &manager {
                    Ok(manager) => manager.accept_login(connection, &request, &mut response),
                    Err(Failure(message)) => response.error(message),
                }
                connection.write(response.text.as_bytes()).await?;
                return Ok(manager.ok());
            }
            "logoff" => return log_off(connection, response).await.map(|()| None),
            "challenge" if is_md5(&request) => {
                response.success().put("Challenge", &challenge);
            }
            "challenge" => response.error("Must specify AuthType"),
            _ => response.error("Permission denied"),
        }
        connection.write(response.text.as_bytes()).await?;
    }
    Ok(None)
}

fn is_md5(request: &Request) -> bool {
    request.get("AuthType").is_some_and(|kind| kind.eq_ignore_ascii_case("md5"))
}

async fn authenticate(
    cti: Arc<Cti>,
    connection: &mut Connection,
    login: &Request,
    challenge: &str,
) -> Outcome<Manager> {
    let user = login.get("Username").unwrap_or_default();
    let key = login.get("Key").filter(|_| is_md5(login));
    let session = match key {
        Some(key) => cti.login_with_key(connection, user.trim_end_matches(FREEPBX_SUFFIX), (challenge, key)).await,
        None => cti.login(connection, login.get("Secret").unwrap_or_default()).await,
    };
    let session = session.map_err(|error| match (error.0.code == code::UNAUTHORIZED, key) {
        (true, None) => Failure::from("Authentication failed"),
        (true, Some(_)) => Failure::from("Authentication failed: MD5 login needs a valid token created with --ami"),
        (false, _) => Failure(format!("Authentication failed: {}", Failure::from(error).0)),
    })?;
    let mut filters = Filters::default();
    filters.set_mask(login.get("Events").unwrap_or("on"));
    Ok(Manager { cti, session, filters, delivery: Delivery::for_user(login.get("Username")), originates: Vec::new() })
}

impl Manager {
    fn accept_login(&self, connection: &Connection, login: &Request, response: &mut Response) {
        response.success().put("Message", "Authentication accepted");
        let mut events = Events::default();
        let [uptime, reload] = self.uptimes_s();
        events
            .add(Class::System, "FullyBooted")
            .put("Uptime", uptime)
            .put("LastReload", reload)
            .put("Status", "Fully Booted");
        let now = self.cti.context.now().rfc3339().replace('Z', "+0000");
        let address = |socket: SocketAddr| {
            let family = if socket.is_ipv4() { "IPV4" } else { "IPV6" };
            let transport = if connection.is_tls { "TLS" } else { "TCP" };
            format!("{family}/{transport}/{}/{}", socket.ip(), socket.port())
        };
        events
            .add(Class::Security, "SuccessfulAuth")
            .put("EventTV", &now)
            .put("Severity", "Informational")
            .put("Service", "AMI")
            .put("EventVersion", 1)
            .put("AccountID", login.get("Username").unwrap_or_default())
            .put("SessionID", format!("{:#x}", rand::random::<u64>()))
            .put("LocalAddress", address(connection.local))
            .put("RemoteAddress", address(connection.remote))
            .put("UsingPassword", 0)
            .put("SessionTV", &now);
        events.select(&self.filters, &mut response.text);
    }
}
