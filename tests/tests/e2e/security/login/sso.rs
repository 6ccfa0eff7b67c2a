//! Single sign-on against the npm package `oidc-provider`.

use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{WebClient, base_urls, cli, invitation_secret, stdout};

const ISSUER: &str = "http://127.0.0.99:9400";

/// Follows one redirect, after posting `form` unless it is empty.
pub(super) fn follow(client: &mut WebClient, url: &str, form: &str) -> String {
    let url = if url.starts_with('/') { format!("{ISSUER}{url}") } else { url.to_owned() };
    let method = if form.is_empty() { "GET" } else { "POST" };
    let response = client.send(method, &url, &[("content-type", "application/x-www-form-urlencoded")], form);
    let location = response.headers().get("location").and_then(|value| value.to_str().ok());
    location.unwrap_or_else(|| panic!("{url}: {response:?}")).to_owned()
}

/// Begins a login and authenticates at the provider. Returns the browser and the callback URL.
pub(super) fn authenticate(base: &str, subject: &str, login: Value) -> (WebClient, String) {
    let mut client = WebClient::default();
    let started = client.call(base, "POST /login/sso", login);
    let mut url = started["url"].as_str().unwrap_or_else(|| panic!("{started}")).to_owned();
    for form in ["", &format!("prompt=login&login={subject}&password=x"), "", "prompt=consent", ""] {
        url = follow(&mut client, &url, form);
    }
    (client, url)
}

/// Starts a cluster that is configured for the OIDC provider. Also returns the path of the provider's npm module.
pub(super) fn start_cluster(nodes: u8, site: &str) -> (Cluster, String) {
    let module = stdout(Command::new(binaries::repository().join("packaging/setup.sh")).arg("oidc"));
    let cluster = Cluster::sized_with_env(nodes, site, |dir| {
        let file = dir.join("oidc.secret");
        std::fs::write(&file, "s3:cr+et %\n").expect("a writable directory");
        let settings =
            [("ISSUER", ISSUER), ("CLIENT_ID", "pbx"), ("CLIENT_SECRET_FILE", file.to_str().expect("UTF-8"))];
        settings.map(|(key, value)| (format!("STROWGER__OIDC__{key}"), value.to_owned())).to_vec()
    });
    (cluster, module)
}

pub(super) fn start_provider(module: &str, base: &str) -> Child {
    let provider = Command::new("node")
        .arg(binaries::repository().join("tests/fixtures/oidc-provider.mjs"))
        .args([module, "9400", &format!("{base}/login/callback")])
        .stdin(Stdio::piped())
        .spawn()
        .expect("Node is installed");
    eventually(DEADLINE, "the provider listens", || TcpStream::connect("127.0.0.99:9400").ok());

    provider
}

#[test]
fn invitation_links_identity_and_any_node_completes_sso() {
    let (cluster, module) = start_cluster(3, "basic.toml");
    let [node1, node2, _] = base_urls(&cluster);
    assert_eq!(WebClient::default().outcome(&node1, "POST /login/sso", json!({})), "SW0756");
    let mut provider = start_provider(&module, &node1);

    let link = cli(&cluster, "user add sue --role supervisor");
    let (mut stale, callback) = authenticate(&node1, "colleague", json!({"invitation": invitation_secret(&link)}));
    assert!(follow(&mut stale, &callback, "").starts_with("/invite?error=SW1030"));
    let (mut sue, callback) = authenticate(&node1, "u-17", json!({"invitation": invitation_secret(&link)}));
    assert_eq!(follow(&mut sue, &callback, ""), "/");
    sue.wait_for_session(&node2, Some("sue"));

    let (mut same_name_user, callback) = authenticate(&node1, "sue", json!({}));
    let (mut sue, sue_callback) = authenticate(&node1, "u-17", json!({"next": "/wall"}));
    assert_eq!(follow(&mut same_name_user, &sue_callback, ""), "/login?error=SW0756", "another browser's state");
    assert!(follow(&mut same_name_user, &callback, "").starts_with("/login?error=SW0757"));
    let mut replay = sue.clone();
    assert_eq!(follow(&mut sue, &sue_callback.replacen(&node1, &node2, 1), ""), "/wall");
    sue.wait_for_session(&node1, Some("sue"));
    assert!(follow(&mut replay, &sue_callback, "").starts_with("/login?error=SW0756"));
    // `wait` closes the provider's stdin, which makes it exit.
    provider.wait().expect("the provider exits");
}
