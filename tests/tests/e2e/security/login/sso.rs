//! Single sign-on against the npm package `oidc-provider`.

use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::programs;

use super::{Visitor, cli, nodes, secret_of, stdout};

const ISSUER: &str = "http://127.0.0.99:9400";

/// Follows one redirect, after posting `form` unless it is empty.
pub(super) fn follow(visitor: &mut Visitor, url: &str, form: &str) -> String {
    let url = if url.starts_with('/') { format!("{ISSUER}{url}") } else { url.to_owned() };
    let method = if form.is_empty() { "GET" } else { "POST" };
    let response = visitor.send(method, &url, &[("content-type", "application/x-www-form-urlencoded")], form);
    let location = response.headers().get("location").and_then(|value| value.to_str().ok());
    location.unwrap_or_else(|| panic!("{url}: {response:?}")).to_owned()
}

/// Begins a login and authenticates at the provider. Returns the browser and the callback URL.
pub(super) fn authenticate(base: &str, subject: &str, login: Value) -> (Visitor, String) {
    let mut visitor = Visitor::default();
    let begun = visitor.call(base, "POST /login/sso", login);
    let mut url = begun["url"].as_str().unwrap_or_else(|| panic!("{begun}")).to_owned();
    for form in ["", &format!("prompt=login&login={subject}&password=x"), "", "prompt=consent", ""] {
        url = follow(&mut visitor, &url, form);
    }
    (visitor, url)
}

/// A cluster that trusts the provider, and the path of the provider's module.
pub(super) fn start_cluster(nodes: u8, site: &str) -> (Cluster, String) {
    let module = stdout(Command::new(programs::repository().join("packaging/setup.sh")).arg("oidc"));
    let cluster = Cluster::sized_in(nodes, site, |folder| {
        let file = folder.join("oidc.secret");
        std::fs::write(&file, "s3:cr+et %\n").expect("a writable directory");
        let keys = [("ISSUER", ISSUER), ("CLIENT_ID", "pbx"), ("CLIENT_SECRET_FILE", file.to_str().expect("UTF-8"))];
        keys.map(|(key, value)| (format!("STROWGER__OIDC__{key}"), value.to_owned())).to_vec()
    });
    (cluster, module)
}

pub(super) fn start_provider(module: &str, base: &str) -> Child {
    let provider = Command::new("node")
        .arg(programs::repository().join("tests/fixtures/oidc-provider.mjs"))
        .args([module, "9400", &format!("{base}/login/callback")])
        .stdin(Stdio::piped())
        .spawn()
        .expect("Node is installed");
    eventually(DEADLINE, "the provider listens", || TcpStream::connect("127.0.0.99:9400").ok());

    provider
}

#[test]
fn an_invitation_links_the_identity_and_any_node_finishes_the_login() {
    let (cluster, module) = start_cluster(3, "basic.toml");
    let [one, two, _] = nodes(&cluster);
    assert_eq!(Visitor::default().outcome(&one, "POST /login/sso", json!({})), "SW0756");
    let mut provider = start_provider(&module, &one);

    let link = cli(&cluster, "user add sue --role supervisor");
    let (mut stale, callback) = authenticate(&one, "colleague", json!({"invitation": secret_of(&link)}));
    assert!(follow(&mut stale, &callback, "").starts_with("/invite?error=SW1030"));
    let (mut sue, callback) = authenticate(&one, "u-17", json!({"invitation": secret_of(&link)}));
    assert_eq!(follow(&mut sue, &callback, ""), "/");
    sue.becomes(&two, Some("sue"));

    let (mut namesake, callback) = authenticate(&one, "sue", json!({}));
    let (mut sue, own) = authenticate(&one, "u-17", json!({"next": "/wall"}));
    assert_eq!(follow(&mut namesake, &own, ""), "/login?error=SW0756", "another browser's state");
    assert!(follow(&mut namesake, &callback, "").starts_with("/login?error=SW0757"));
    let mut replay = sue.clone();
    assert_eq!(follow(&mut sue, &own.replacen(&one, &two, 1), ""), "/wall");
    sue.becomes(&one, Some("sue"));
    assert!(follow(&mut replay, &own, "").starts_with("/login?error=SW0756"));
    // `wait` closes the provider's stdin, which makes it exit.
    provider.wait().expect("the provider exits");
}
