//! TURN credentials for browsers: static, or temporary as in draft-uberti-behave-turn-rest §2.2.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;
use strowger_api::IceServer;
use strowger_model::site::TurnSpec;
use strowger_model::time::TimeMs;

use crate::limits;

/// The ICE server entry, with TURN credentials, for the softphone at `extension`.
pub fn ice_server(spec: &TurnSpec, secret: String, extension: &str, now: TimeMs) -> IceServer {
    let urls = spec.urls.clone();
    if let Some(username) = spec.user.clone() {
        return IceServer { urls, username, credential: secret };
    }
    let username = format!("{}:{extension}", now.0 / 1_000 + limits::TURN_CREDENTIAL_S);
    let mut mac: Hmac<Sha1> = Hmac::new_from_slice(secret.as_bytes()).expect("HMAC takes a key of any length");
    mac.update(username.as_bytes());
    IceServer { urls, username, credential: STANDARD.encode(mac.finalize().into_bytes()) }
}
