//! Single sign-on against the npm package `oidc-provider`.

use std::io::{BufRead, BufReader, Write};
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
        .stdout(Stdio::piped())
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
    groups_decide_access_until_scim_deactivates(&cluster, &mut provider);
    // `wait` closes the provider's stdin, which makes it exit.
    provider.wait().expect("the provider exits");
}

fn groups_decide_access_until_scim_deactivates(cluster: &Cluster, provider: &mut Child) {
    let [node1, node2, _] = base_urls(cluster);
    let mapping = |name: &str, role: &str| {
        format!("[[role_mapping]]\nname = \"{name}\"\ngroup = \"{name}\"\nrole = \"{role}\"\n")
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let directory = dir.path().join("site");
    stdout(cluster.client().args(["site", "show", "--to"]).arg(&directory));
    let file = directory.join("site.toml");
    let site = std::fs::read_to_string(&file).expect("the site file");
    std::fs::write(&file, [site, mapping("leads", "supervisor"), mapping("staff", "reader")].join("\n"))
        .expect("writable");
    stdout(cluster.client().args(["site", "apply"]).arg(&file));

    let mut echo = BufReader::new(provider.stdout.as_mut().expect("a pipe")).lines();
    let input = provider.stdin.as_mut().expect("a pipe");
    let mut log_in = |groups: &str| {
        let line = format!("kim {groups}");
        input.write_all(format!("{line}\n").as_bytes()).expect("the provider runs");
        echo.find(|echoed| echoed.as_ref().is_ok_and(|echoed| *echoed == line)).expect("an echo").expect("text");
        let (mut kim, callback) = authenticate(&node1, "kim", json!({}));
        let page = follow(&mut kim, &callback, "");
        let role = kim.call(&node1, "GET /v1/session", Value::Null)["role"].as_str().map(str::to_owned);
        (kim, role.unwrap_or(page))
    };
    assert!(log_in("other").1.starts_with("/login?error=SW0757"));
    assert_eq!(log_in("staff").1, "reader");
    let (mut supervisor, role) = log_in("staff leads");
    assert_eq!(role, "supervisor");
    assert!(log_in("other").1.starts_with("/login?error=SW0757"));
    supervisor.wait_for_session(&node2, None);

    let (mut kim, _) = log_in("staff");
    kim.wait_for_session(&node2, Some("kim@example.com"));
    let found = cluster.api(1).get("/scim/v2/Users?filter=userName+eq+%22kim@example.com%22").expect("a response").json;
    let url = format!("{node1}{}", found["Resources"][0]["meta"]["location"].as_str().expect("a location"));
    let bearer = format!("Bearer {}", cli(cluster, "token add --role admin --name scim"));
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/scim+json")];
    let patch = json!({"Operations": [{"op": "replace", "value": {"active": false}}]}).to_string();
    assert_eq!(WebClient::default().send("PATCH", &url, &headers, &patch).status(), 200);
    kim.wait_for_session(&node2, None);
    assert!(log_in("staff").1.starts_with("/login?error="));

    let export = dir.path().join("audit.jsonl");
    let verify = |text: &str, arguments: &[&str]| {
        std::fs::write(&export, text).expect("writable");
        binaries::run(cluster.client().args(["audit", "--verify"]).arg(&export).args(arguments)).0
    };
    let (log, verified) = (cli(cluster, "audit --export"), cli(cluster, "audit --verify"));
    let head = verified.rsplit(' ').next().expect("the latest hash");
    let mut lines = Vec::from_iter(log.lines());
    assert!(log.contains("single sign-on"), "{log}");
    assert_eq!([verify(&log, &["--contains", head]), verify(&log.replace("kim@", "tim@"), &[])], [0, 1]);
    assert_eq!(verify(&lines[..3].join("\n"), &["--contains", head]), 1);
    let mut stripped: serde_json::Value = serde_json::from_str(lines[lines.len() - 2]).expect("JSON");
    stripped["hash"] = json!(null);
    assert_eq!(verify(&format!("{stripped}\n{}", lines[lines.len() - 1]), &[]), 1);
    lines.remove(lines.len() - 2);
    assert_eq!(verify(&lines.join("\n"), &[]), 1);
}
