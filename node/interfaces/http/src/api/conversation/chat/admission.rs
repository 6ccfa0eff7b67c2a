//! Resolves a request's chat, checks its origin, and determines the client address for rate limiting.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, FromRequestParts, Query};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, Uri, header};
use ipnet::IpNet;
use serde::Deserialize;
use strowger_model::conversation::Medium;
use strowger_model::ids::{AccountId, TenantId};
use strowger_model::site::{AccountSpec, Site};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::conversation::chat_limits::Rate;
use strowger_service::error::ApiError;
use strowger_service::reader::{ApiState, Bypass};

use crate::api::listen::Peer;
use crate::api::pages;

/// An admitted request for a configured chat.
pub(super) struct Client {
    pub context: Arc<NodeContext>,
    pub tenant: TenantId,
    pub account: AccountId,
    pub address: IpAddr,
}

#[derive(Deserialize)]
struct ChatQuery {
    #[serde(default)]
    name: String,
}

impl FromRequestParts<ApiState> for Client {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &ApiState) -> Result<Self, ApiError> {
        let Ok(Bypass(context)) = Bypass::from_request_parts(parts, state).await;
        let Query(ChatQuery { name }) = Query::try_from_uri(&parts.uri)
            .map_err(|error| ApiError::bad_request(error.body_text(), "use ?name=CHAT"))?;
        let site = context.site().map_err(|_| unknown_chat(&name))?;
        let mut chats = site
            .accounts
            .iter()
            .filter(|(id, _)| id.medium() == Medium::Chat && (name.is_empty() || id.name() == name));
        let (Some((account, spec)), None) = (chats.next(), chats.next()) else {
            return Err(unknown_chat(&name));
        };
        // Apps and kiosks send no origin. The check only stops other websites from embedding the chat.
        if let Some(origin) = parts.headers.get(header::ORIGIN) {
            let origin = String::from_utf8_lossy(origin.as_bytes());
            if !spec.chat.allows_origin(&origin) && !is_hosted_page(&context, &site, &parts.headers) {
                let what = format!("origin {origin:.200} may not use chat {}", account.name());
                return Err(ApiError::new(code::CHAT_NOT_ENABLED, what, "add it to `origins` under [[chat]]"));
            }
        }
        let peer = parts.extensions.get::<ConnectInfo<Peer>>();
        let peer = peer.map_or(IpAddr::from([0, 0, 0, 0]), |ConnectInfo(Peer(address))| address.ip());
        Ok(Self {
            context,
            tenant: site.tenant.clone(),
            account: account.clone(),
            address: client_address(peer, &parts.headers, &spec.chat.proxies),
        })
    }
}

impl Client {
    pub(super) fn site(&self) -> Result<Arc<Site>, ApiError> {
        self.context.site().map_err(|_| unknown_chat(self.account.name()))
    }

    /// The chat's current settings. Fails if a site change has removed the chat.
    pub(super) fn spec(&self) -> Result<AccountSpec, ApiError> {
        self.site()?.accounts.get(&self.account).cloned().ok_or_else(|| unknown_chat(self.account.name()))
    }

    /// The maximum number of images per chat. It is zero below feature level 3, where the site configuration cannot
    /// disable uploads and files would pass through the Raft log.
    pub(super) fn images_per_chat(&self) -> Result<usize, ApiError> {
        let count = self.spec()?.chat.pictures_per_chat;
        Ok(if self.context.state.read().has_level(3) { count } else { 0 })
    }

    pub(super) fn check_rate_limit(&self, rate: Rate) -> Result<(), ApiError> {
        Ok(self.context.chat.count(self.address, rate)?)
    }

    pub(super) fn count_request(&self) -> Result<(), ApiError> {
        self.check_rate_limit(Rate::Requests(self.spec()?.chat.messages_per_minute))
    }
}

fn unknown_chat(name: &str) -> ApiError {
    let next = "name a [[chat]] of the site file in data-chat or ?name=";
    ApiError::new(code::CHAT_NOT_ENABLED, format!("no chat named \"{name:.100}\""), next)
}

/// The last hop that is not a trusted proxy. Earlier X-Forwarded-For entries are client-controlled.
fn client_address(peer: IpAddr, headers: &HeaderMap, proxies: &[IpNet]) -> IpAddr {
    let lines = headers.get_all("x-forwarded-for").iter();
    let mut hops = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b',')).map(|hop| {
        let hop = std::str::from_utf8(hop).ok()?.trim();
        hop.parse::<IpAddr>().or_else(|_| hop.parse::<SocketAddr>().map(|with_port| with_port.ip())).ok()
    });
    let mut address = peer.to_canonical();
    while proxies.iter().any(|network| network.contains(&address))
        && let Some(Some(hop)) = hops.next_back()
    {
        address = hop.to_canonical();
    }
    address
}

fn header_uri(headers: &HeaderMap, name: HeaderName) -> Option<Uri> {
    headers.get(name)?.to_str().ok()?.parse().ok()
}

fn host_ip(uri: &Uri) -> Option<IpAddr> {
    uri.host()?.trim_matches(['[', ']']).replace("localhost", "127.0.0.1").parse().ok()
}

/// True if the request's origin is the `/chat` page that any of the nodes hosts.
fn is_hosted_page(context: &NodeContext, site: &Site, headers: &HeaderMap) -> bool {
    let origin = header_uri(headers, header::ORIGIN).filter(|origin| origin.port_u16() == pages::request_port(headers));
    origin.is_some_and(|origin| match host_ip(&origin) {
        Some(address) => {
            address.is_loopback()
                || site.service_addresses.contains(&address)
                || pages::node_addresses(context).contains(&address)
        }
        None => site.web.as_ref().is_some_and(|web| origin.host() == Some(web.name.as_str())),
    })
}

/// The node addresses to fail over to, if the client connected directly to a node's IP address. Visitors who use a DNS
/// name get failover from DNS, so internal addresses are not disclosed to them.
pub(super) fn failover_nodes(context: &NodeContext, headers: &HeaderMap) -> Vec<IpAddr> {
    let nodes = pages::node_addresses(context);
    let host = header_uri(headers, header::HOST).as_ref().and_then(host_ip);
    let is_direct = host.is_some_and(|host| nodes.contains(&host)) && !headers.contains_key("x-forwarded-for");
    if is_direct { nodes } else { Vec::new() }
}

/// The base URLs of [`failover_nodes`].
pub(super) fn failover_urls(context: &NodeContext, headers: &HeaderMap) -> Vec<String> {
    let url = |node: IpAddr| {
        let (scheme, port) = if node.is_loopback() { ("http", 80) } else { ("https", 443) };
        format!("{scheme}://{}", SocketAddr::new(node, pages::request_port(headers).unwrap_or(port)))
    };
    failover_nodes(context, headers).into_iter().map(url).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwarded_for_is_honoured_only_from_trusted_proxies() {
        let proxies: [IpNet; 1] = ["10.0.0.0/8".parse().expect("a network")];
        for (peer, forwarded, client) in [
            ("192.0.2.1", "198.51.100.1", "192.0.2.1"),
            ("10.0.0.1", "198.51.100.1, 192.0.2.1, 10.0.0.2", "192.0.2.1"),
            ("10.0.0.1", "[2001:db8::1]:4711", "2001:db8::1"),
            ("10.0.0.1", "198.51.100.1, unknown", "10.0.0.1"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", forwarded.parse().expect("a header"));
            assert_eq!(client_address(peer.parse().expect("an address"), &headers, &proxies).to_string(), client);
        }
    }
}
