//! Outbound HTTP through tinyproxy with OAuth 2 and API keys, and SMTP with XOAUTH2.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use nix::sched::{CloneFlags, unshare};
use strowger_tests::binaries::{self, ip};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

/// A server process, killed when dropped.
pub(crate) struct Server(Child, PathBuf);

impl Server {
    /// Runs `script` in `dir` and waits until it listens on `address`.
    pub(crate) fn start(dir: &Path, script: &str, address: &str) -> Self {
        let path = dir.join(format!("{address}.log"));
        let log = File::create(&path).expect("writable");
        let child = shell(dir, &format!("exec {script} 2>&1")).stdout(log).spawn();
        let server = Self(child.expect("a shell"), path);
        eventually(DEADLINE, script, || TcpStream::connect(address).ok());
        server
    }

    fn log(&self) -> String {
        fs::read_to_string(&self.1).unwrap_or_default()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
        println!("{}", self.log());
    }
}

/// A shell in `dir`, without the host's proxy and CA settings.
pub(crate) fn shell(dir: &Path, script: &str) -> Command {
    let path = format!("{}:/usr/sbin:/usr/bin:/sbin:/bin", binaries::dir().display());
    let mut command = Command::new("/bin/sh");
    command.args(["-ec", script]).current_dir(dir).env_clear().env("PATH", path).env("HOME", dir);
    command
}

pub(crate) fn run_ok(command: &mut Command) -> String {
    let (code, out, err) = binaries::run(command);
    assert_eq!(code, 0, "{command:?}: {out}{err}");
    out
}

/// Writes the self-signed `NAME.pem` and `NAME.key`.
pub(crate) fn self_signed(dir: &Path, name: &str, alt_name: &str) {
    let script = format!(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
         -addext subjectAltName={alt_name} -addext basicConstraints=CA:FALSE -keyout {name}.key -out {name}.pem"
    );
    run_ok(&mut shell(dir, &script));
}

/// These tests add addresses and bind low ports, which they may do only in a network namespace.
pub(crate) fn enter_namespace() -> bool {
    unshare(CloneFlags::CLONE_NEWNET)
        .inspect_err(|reason| strowger_tests::prerequisite::missing(format!("root, for network namespaces ({reason})")))
        .is_ok()
}

/// Applies `basic.toml` with further sections.
pub(crate) fn apply(cluster: &Cluster, sections: &str) -> (i32, String, String) {
    let basic = fs::read_to_string(cluster.site_dir().join("basic.toml")).expect("copied");
    let path = cluster.site_dir().join("extended.toml");
    fs::write(&path, basic + sections).expect("writable");
    cluster.command(&["site", "apply", &path.to_string_lossy()])
}

/// Writes the files that the proxy and mock services need, and returns the nodes' environment.
fn prepare(dir: &Path) -> Vec<(String, String)> {
    for name in ["crm", "mail"] {
        self_signed(dir, name, "IP:192.0.2.80");
    }
    let proxy = "Port 3128\nListen 127.0.0.1\nBind 192.0.2.81\nTimeout 60\nBasicAuth pbx s3cret\nLogLevel Error\n";
    for (name, text) in [("shared.secret", "s3cret\n"), ("refresh.secret", "initial"), ("proxy.conf", proxy)] {
        fs::write(dir.join(name), text).expect("writable");
    }
    let variables = [
        ("SSL_CERT_FILE", "DIR/crm.pem"),
        ("STROWGER__PROXY__URL", "http://127.0.0.1:3128"),
        ("STROWGER__PROXY__USER", "pbx"),
        ("STROWGER__PROXY__PASSWORD_FILE", "DIR/shared.secret"),
        ("STROWGER__MAIL__SERVER", "smtp://192.0.2.80?tls=required"),
        ("STROWGER__MAIL__CA_FILE", "DIR/mail.pem"),
        ("STROWGER__MAIL__FROM", "pbx@example.com"),
        ("STROWGER__MAIL__ALARMS_TO", "ops@example.com"),
        ("STROWGER__MAIL__USER", "pbx@example.com"),
        ("STROWGER__MAIL__TOKEN_URL", "https://192.0.2.80/token"),
        ("STROWGER__MAIL__CLIENT_ID", "mail"),
        ("STROWGER__MAIL__PASSWORD_FILE", "DIR/shared.secret"),
    ];
    variables.map(|(name, value)| (name.to_owned(), value.replace("DIR", &dir.to_string_lossy()))).into()
}

#[test]
fn integrations_authenticate_through_a_proxy_across_failover() {
    if !enter_namespace() {
        return;
    }
    let mut servers = None;
    let mut cluster = Cluster::start_with_env("basic.toml", |dir| {
        for host in [80, 81] {
            ip(&format!("address add 192.0.2.{host}/32 dev lo")).expect("our namespace");
        }
        let environment = prepare(dir);
        let services = format!("python3 '{}'", binaries::fixture("company/services.py").display());
        servers = Some((
            Server::start(dir, "tinyproxy -d -c proxy.conf", "127.0.0.1:3128"),
            Server::start(dir, &services, "192.0.2.80:443"),
        ));
        environment
    });
    let (_proxy, services) = servers.expect("started");
    let site = include_str!("../../../company/integrations.toml");
    let applied = apply(&cluster, site);
    assert_eq!(applied.0, 0, "{applied:?}");
    eventually(DEADLINE, "both pages are synced", || {
        let (_, list, _) = cluster.command(&["customer", "list"]);
        (list.contains("Anna") && list.contains("王伟")).then_some(())
    });
    let lookup = |cluster: &Cluster, key: &str| {
        let (_, out, err) = cluster.command(&["lookup", "test", "orders", key]);
        assert!(out.contains("sent"), "{out}{err}");
    };
    lookup(&cluster, "revoke");
    lookup(&cluster, "revoke");

    // If a secret file is missing, the stored secret is reused, but only if it would still be sent to the same address.
    fs::remove_file(cluster.site_dir().join("refresh.secret")).expect("written");
    assert_eq!(apply(&cluster, &site.replace("alarm.*", "alarm.raised")).0, 0);
    for (from, to, error) in [
        ("80/orders", "81/orders", "belongs to a different address"),
        ("https://192.0.2.80/orders", "http://192.0.2.80/orders", "credential unencrypted"),
        ("webhook:shop", "webhook:shoq", "not an integration"),
        ("webhook:shop", "copy:people", "already has a credential"),
        ("X-API-Key", "X API", "not a header name"),
    ] {
        let (code, _, err) = apply(&cluster, &site.replace(from, to));
        assert!(code != 0 && err.contains(error), "{to}: {err}");
    }

    // Node 1 refreshed the token last, so its successor needs the rotated refresh token.
    cluster.kill(1);
    let host = fs::read_to_string("/proc/sys/kernel/hostname").expect("Linux");
    for line in ["webhook s3cret True\n".to_owned(), format!("mail {host}")] {
        eventually(DEADLINE, &line, || services.log().contains(&line).then_some(()));
    }
    lookup(&cluster, "1");
    lookup(&cluster, "2");
    assert_eq!(services.log().matches("grant refresh_token").count(), 3);
}

#[test]
fn sql_connector_reads_an_idle_wal_database_on_a_read_only_mount() {
    if !enter_namespace() {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let script = r#"
        mkdir db; echo s3cret >secret
        python3 -c "import sqlite3; c = sqlite3.connect('db/a'); c.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT 4711 AS n'); c.close()"
        printf '[strowger-sql]\nlisten=127.0.0.1:4780\nsecret_file=secret\n[t]\nsqlite=db/a\nquery=SELECT n FROM t WHERE {key}\n' >sql.ini
        unshare -m sh -ec 'mount --bind -o ro db db; "$CONNECTOR" sql.ini t 1'"#;
    let connector = binaries::repository().join("packaging/dist/sql/strowger-sql");
    let row = run_ok(shell(dir.path(), script).env("CONNECTOR", connector));
    assert!(row.contains("4711"), "{row}");
}
