//! The process-wide HTTP proxy. Only a running node installs one; tools that call the cluster connect directly.

use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use ipnet::IpNet;
use ureq::config::Config;
use ureq::http::Uri;
use ureq::unversioned::resolver::{DefaultResolver, Resolver};
use ureq::unversioned::transport::NextTimeout;
use ureq::{Proxy, ProxyProtocol};

use crate::egress::is_internal;

/// The timeout for checking whether a host is private. A host that takes longer to resolve is reached through the
/// proxy.
const DNS_TIMEOUT: Duration = Duration::from_secs(1);

static INSTALLED: OnceLock<ProxySettings> = OnceLock::new();

/// The proxy for each URL scheme, and the exceptions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProxySettings {
    pub(crate) http: Option<Proxy>,
    pub(crate) https: Option<Proxy>,
    /// Domains, addresses and networks that are reached directly.
    pub(crate) no_proxy: Vec<String>,
    /// True if the settings come from environment variables. Those may be meant for other programs, so private hosts
    /// then bypass the proxy.
    pub(crate) is_inherited: bool,
}

/// Installs the node file's settings, or else those of the environment. Only the first call counts.
pub fn install(configured: Option<ProxySettings>) {
    let environment = || ProxySettings::from_variables(|name| std::env::var(name).ok());
    INSTALLED.get_or_init(|| configured.unwrap_or_else(environment));
}

/// The proxy for a `ws` or `wss` URL, using the `http` or `https` setting respectively. May block on DNS.
pub fn for_websocket(url: &str) -> Option<Proxy> {
    let uri = url.replacen("ws", "http", 1).parse().ok()?;
    select(&uri, &Config::builder().proxy(None).build())
}

pub(super) fn select(uri: &Uri, config: &Config) -> Option<Proxy> {
    let settings = INSTALLED.get()?;
    let proxy = settings.select(uri)?;
    let is_direct = settings.is_inherited && is_private(uri, config);
    (!is_direct).then(|| proxy.clone())
}

fn is_private(uri: &Uri, config: &Config) -> bool {
    let timeout =
        NextTimeout { after: DNS_TIMEOUT.into(), reason: ureq::Timeout::Resolve, per_read: None, per_write: None };
    let found = DefaultResolver::default().resolve(uri, config, timeout);
    found.is_ok_and(|found| found.iter().any(|address| is_internal(address.ip())))
}

/// Parses the URL of a CONNECT proxy.
pub(crate) fn parse(url: &str) -> Option<Proxy> {
    let proxy = Proxy::new(url).ok()?;
    // ureq would replace an invalid port with the default.
    url::Url::parse(&proxy.uri().to_string()).ok()?;
    // Tunnel plain HTTP too, so that a proxy's refusal is not mistaken for the server's response.
    let mut tunnel = Proxy::builder(proxy.protocol()).host(proxy.host()).port(proxy.port()).force_tunnel(true);
    if let Some(username) = proxy.username() {
        tunnel = tunnel.username(username).password(proxy.password().unwrap_or_default());
    }
    tunnel.build().ok().filter(|_| matches!(proxy.protocol(), ProxyProtocol::Http | ProxyProtocol::Https))
}

impl ProxySettings {
    fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let read =
            |name: &str| variable(name).or_else(|| variable(&name.to_uppercase())).filter(|value| !value.is_empty());
        let proxy = |name: &str| {
            let proxy = parse(&read(name)?);
            if proxy.is_none() {
                tracing::warn!("ignoring {name}: it is not the URL of an HTTP proxy");
            }
            proxy
        };
        let no_proxy = read("no_proxy").unwrap_or_default();
        Self {
            http: proxy("http_proxy"),
            https: proxy("https_proxy"),
            is_inherited: true,
            no_proxy: no_proxy.split([',', ' ']).filter(|rule| !rule.is_empty()).map(str::to_owned).collect(),
        }
    }

    fn select(&self, uri: &Uri) -> Option<&Proxy> {
        let host = uri.host()?.trim_matches(['[', ']']).to_ascii_lowercase();
        let mut rules = self.no_proxy.iter().map(String::as_str).chain(["localhost", "127.0.0.0/8", "::1"]);
        match uri.scheme_str() {
            _ if rules.any(|rule| matches_rule(rule, &host)) => None,
            Some("https") => self.https.as_ref(),
            _ => self.http.as_ref(),
        }
    }
}

/// Matches as curl does: a domain includes its subdomains, and networks match only literal addresses.
fn matches_rule(rule: &str, host: &str) -> bool {
    if rule == "*" {
        return true;
    }
    if let Ok(address) = host.parse::<IpAddr>() {
        return rule.parse::<IpAddr>() == Ok(address)
            || rule.parse::<IpNet>().is_ok_and(|network| network.contains(&address));
    }
    let domain = rule.trim_start_matches(['*', '.']).to_ascii_lowercase();
    host.strip_suffix(domain.as_str()).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_is_selected_by_scheme_and_no_proxy() {
        let settings = ProxySettings::from_variables(|name| match name {
            "HTTPS_PROXY" => Some("proxy.example:3128".to_owned()),
            "no_proxy" => Some(".Corp.example, 10.0.0.0/8,2001:db8::1".to_owned()),
            _ => None,
        });
        for (url, port) in [
            ("https://crm.example/", Some(3128)),
            ("https://othercorp.example/", Some(3128)),
            ("https://192.0.2.1/", Some(3128)),
            ("http://crm.example/", None),
            ("https://corp.example/", None),
            ("https://ERP.corp.example:8443/", None),
            ("https://10.1.2.3/", None),
            ("https://[2001:db8::1]/", None),
            ("https://127.0.0.9/", None),
        ] {
            assert_eq!(settings.select(&url.parse().expect(url)).map(Proxy::port), port, "{url}");
        }
        assert_eq!(parse("socks5://proxy.example"), None);
        assert_eq!(parse("http://proxy.example:99999"), None);
    }

    #[test]
    fn private_hosts_are_recognised() {
        for (url, expected) in
            [("https://10.1.2.3/", true), ("http://[fd00::1]:81/", true), ("https://192.0.2.1/", false)]
        {
            assert_eq!(is_private(&url.parse().expect(url), &Config::default()), expected, "{url}");
        }
    }
}
