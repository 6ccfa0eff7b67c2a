//! The desktop's WebRTC softphone: its credentials and signalling URLs.

use std::net::{IpAddr, SocketAddr};
use std::sync::OnceLock;

use axum::Json;
use axum::extract::ConnectInfo;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};
use strowger_api as api;
use strowger_model::security::access::Author;
use strowger_model::site::{Site, TurnSpec};
use strowger_platform::masking::MaskExempt;
use strowger_platform::operator_error::code;
use strowger_platform::turn::ice_server;
use strowger_platform::webrtc_login::{LIFETIME_MS, SoftphoneLogin};

use crate::NodeContext;
use crate::error::ApiError;
use crate::reader::Reader;
use crate::security::access_scope::AccessScope;

/// The ports for SIP over WebSocket on every service address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WebPorts {
    pub ws: u16,
    pub wss: u16,
}

#[derive(Debug, Default)]
pub struct SoftphonePorts(OnceLock<WebPorts>);

impl SoftphonePorts {
    /// Sets the ports at start-up.
    pub fn set_ports(&self, ports: WebPorts) {
        // A second call changes nothing.
        let _ = self.0.set(ports);
    }

    fn ports(&self) -> WebPorts {
        let default = WebPorts { ws: 5_080, wss: 5_443 };
        self.0.get().copied().unwrap_or(default)
    }
}

/// The WebSocket URL of a service address. Browsers allow plain `ws` only to loopback.
fn websocket_url(address: IpAddr, ports: WebPorts) -> String {
    match address.is_loopback() {
        true => format!("ws://{}", SocketAddr::new(address, ports.ws)),
        false => format!("wss://{}", SocketAddr::new(address, ports.wss)),
    }
}

/// The WebSocket URLs that use `host`, if it is a public name or address of the site. Clients on the local network
/// connect to the node's own port; external clients use the NAT router's forwarded ports.
fn public_servers(site: &Site, host: &str, is_external: bool, ports: WebPorts) -> Vec<String> {
    let is_web = site.web.as_ref().is_some_and(|web| web.name == host);
    let url = |port: u16| format!("wss://{host}:{port}");
    match &site.public {
        Some(public) if is_external && (is_web || host == site.domain || host == public.address.to_string()) => {
            site.public_wss_ports().map(url).collect()
        }
        _ if is_web => vec![url(ports.wss)],
        _ => Vec::new(),
    }
}

impl NodeContext {
    /// All servers that a softphone may be given, for the Content-Security-Policy.
    pub fn websocket_urls(&self) -> Vec<String> {
        let mut servers = self.internal_servers();
        for row in self.state.read().sites.values() {
            let site = &row.site;
            let hosts = [
                Some(site.domain.clone()),
                site.web.as_ref().map(|web| web.name.clone()),
                site.public.as_ref().map(|public| public.address.to_string()),
            ];
            for host in hosts.iter().flatten() {
                for is_external in [false, true] {
                    servers.extend(public_servers(site, host, is_external, self.softphones.ports()));
                }
            }
        }
        servers.dedup();
        servers
    }

    /// The WebSocket URLs for a client, preferring the host name through which it reached the API.
    fn servers_for(&self, site: &Site, client: IpAddr, headers: &HeaderMap) -> Vec<String> {
        let host = headers.get(header::HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
        let host = host.map(|host| host.host().to_ascii_lowercase()).unwrap_or_default();
        let mut local_networks = site.public.iter().flat_map(|public| &public.local_networks);
        let is_external = client.is_ipv4() && !local_networks.any(|network| network.contains(&client));
        let servers = public_servers(site, &host, is_external, self.softphones.ports());
        if servers.is_empty() { self.internal_servers() } else { servers }
    }

    fn ice_servers(&self, site: &Site, extension: &str) -> Vec<api::IceServer> {
        let mut servers = Vec::new();
        for (name, spec) in &site.turn {
            match self.vault.host_secret(&*self.cluster.rows(), site, &TurnSpec::secret(name)) {
                Some(secret) => servers.push(ice_server(spec, secret, extension, self.now())),
                None => {
                    tracing::warn!(%name, "TURN secret missing; reapply the site file with its secret files")
                }
            }
        }
        servers
    }

    /// The signalling URLs of the service addresses, in site order. IPv6 addresses paired with an IPv4 one are omitted,
    /// since a Content-Security-Policy cannot list them.
    fn internal_servers(&self) -> Vec<String> {
        let state = self.state.read();
        let rows = state.addresses.values().filter(|row| row.address.is_ipv4() || row.lead().is_ipv6());
        let mut rows: Vec<_> = rows.collect();
        rows.sort_unstable_by_key(|row| (row.network(), row.position, row.address));
        let ports = self.softphones.ports();
        rows.iter().map(|row| websocket_url(row.address, ports)).collect()
    }
}

/// Issues SIP credentials for the WebRTC softphone on the agent's or portal user's extension. They expire after a
/// few minutes, or with the access token if sooner. The desktop renews them automatically.
pub async fn issue_credentials(
    reader: Reader,
    ConnectInfo(client): ConnectInfo<SocketAddr>,
    headers: HeaderMap,
) -> Result<(axum::Extension<MaskExempt>, Json<api::DeskPhone>), ApiError> {
    let (context, principal) = (&reader.context, &*reader);
    let (Author::Token(token), AccessScope::Agent(..) | AccessScope::Extension(_)) =
        (principal.author, &principal.scope)
    else {
        let next = "log in as an agent or portal user";
        return Err(ApiError::bad_request("the softphone requires the role agent or user", next));
    };
    let login = SoftphoneLogin::new(token, context.now());
    let site = context.site().ok();
    let found = site.and_then(|site| Some((login.extension(&context.state.read(), &site)?, site)));
    let Some((extension, site)) = found else {
        let what = "the login has no extension that accepts registrations";
        let next = "assign an extension that is not a static device (no `contact` in the site file)";
        return Err(ApiError::new(code::REFUSED, what, next));
    };
    let mut servers = context.servers_for(&site, client.ip().to_canonical(), &headers);
    // Rotate the list by token, to spread softphones across nodes.
    let first = usize::try_from(token.0).unwrap_or(0) % servers.len().max(1);
    servers.rotate_left(first);
    let phone = api::DeskPhone {
        extension: extension.to_string(),
        domain: site.domain.clone(),
        ice_servers: context.ice_servers(&site, extension.as_str()),
        login: login.to_string(),
        password: login.password(&context.vault),
        servers,
        ends_at: login.expires_at().into(),
        ttl_ms: LIFETIME_MS,
    };
    // Exempt the response from number masking, which would mistake the expiry time in a SIP or TURN username for a
    // phone number.
    Ok((axum::Extension(MaskExempt), Json(phone)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signalling_uses_tls_except_on_loopback() {
        let ports = WebPorts { ws: 80, wss: 443 };
        for (address, expected) in [
            ("127.0.0.2", "ws://127.0.0.2:80"),
            ("192.0.2.10", "wss://192.0.2.10:443"),
            ("2001:db8::1", "wss://[2001:db8::1]:443"),
        ] {
            let address = address.parse().expect("an address");
            assert_eq!(websocket_url(address, ports), expected);
        }
    }
}
