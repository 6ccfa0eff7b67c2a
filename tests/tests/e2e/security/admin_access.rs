//! `[admin] restricted`, with certificates from OpenSSL.

use std::path::Path;

use strowger_tests::binaries::run;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::standalone_host::{HOST_ADDRESS, StandaloneHost};

const CERTIFICATES: &str = "new() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=$1 -keyout $1.key -out $1.crt $2 && cat $1.crt $1.key > $1.pem; }
    leaf='-addext basicConstraints=CA:FALSE'
    new ca && new amy \"$leaf -CA ca.crt -CAkey ca.key\" && new stranger \"$leaf\"";

#[test]
fn administrators_need_loopback_or_a_client_certificate() {
    let Some(mut host) = StandaloneHost::create() else {
        return;
    };
    let (code, _, err) = run(host.command(Path::new("sh"), &["-c", CERTIFICATES]).current_dir(host.path("")));
    assert_eq!(code, 0, "{err}");
    let file = host.path("node.toml");
    let text =
        std::fs::read_to_string(&file).expect("the node file") + "[admin]\nrestricted = true\nca_file = 'ca.crt'\n";
    std::fs::write(&file, text).expect("writable");
    assert_eq!(host.run("strowgerd", &["init", "--config", &file]).0, 0);
    host.start();
    let cli = |api: &str, token: &str, rest: &[&str]| {
        let (token, ca) = (host.path(token), host.path("data/ca.pem"));
        host.run("strowger", &[&["--api", api, "--token-file", &token, "--ca-file", &ca], rest].concat())
    };
    let (local, remote, admin) = ("http://127.0.0.1:8080", &format!("https://{HOST_ADDRESS}:8080"), "data/admin.token");
    eventually(DEADLINE, "loopback is admitted", || (cli(local, admin, &["node", "list"]).0 == 0).then_some(()));
    let (code, _, err) = cli(remote, admin, &["node", "list"]);
    assert!(code == 1 && err.contains("without a client certificate"), "{err}");
    let with = |name: &str| cli(remote, admin, &["node", "list", "--client-cert", &host.path(name)]);
    assert_eq!(with("amy.pem").0, 0, "{:?}", with("amy.pem"));
    assert_ne!(with("stranger.pem").0, 0);

    let site = host.path("site.toml");
    std::fs::write(
        &site,
        "[cluster]\nservice_addresses = ['192.0.2.10']\n[tenant]\nname = 't'\ndomain = 't.invalid'\n",
    )
    .expect("writable");
    assert_eq!(cli(local, admin, &["site", "apply", &site]).0, 0);
    std::fs::write(host.path("reader.token"), cli(local, admin, &["token", "add", "--role", "reader"]).1)
        .expect("writable");
    assert_eq!(cli(remote, "reader.token", &["queue", "list"]).0, 0, "other roles need no certificate");
    let (code, _, err) = host.run("strowgerd", &["backup", "--config", &file, "--to", &host.path("backup")]);
    assert_eq!(code, 0, "{err}");
}
