//! A local mail provider for tests, made up of Dovecot, an SMTP server and an OAuth 2 server.

use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::atomic::{AtomicU32, Ordering};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use tempfile::TempDir;

use crate::operations::http_proxy::{Server, run_ok, self_signed, shell};

/// A shell script that sets up Dovecot's config and a Maildir with the subfolder 客服. It selects a non-root user,
/// because Dovecot refuses to access mail as root.
const PREPARE: &str = r#"
    user=$(id -un); [ "$user" != root ] || user=nobody
    sed "s|@DIR@|$PWD|g; s|@USER@|$user|; s|@GROUP@|$(id -gn "$user")|" "$TEMPLATE" >dovecot.conf
    printf 'introspection_mode = auth\nintrospection_url = http://127.0.0.1:1580/me\n' >oauth2.conf
    for part in cur new tmp; do mkdir -p Maildir/$part 'Maildir/.&W6JnDQ-'/$part; done
    chown -R "$user:" Maildir; chmod 755 .
    cp mail.pem "$SITE"; echo s3cret >"$SITE/mail.secret""#;

pub struct Provider {
    dovecot: Option<Child>,
    _smtp: Server,
    directory: TempDir,
    delivered: AtomicU32,
}

impl Provider {
    /// Starts a three-node cluster, and the mail servers in the cluster's network namespace.
    pub fn start() -> (Cluster, Self) {
        Self::start_on(Cluster::start)
    }

    /// Like [`Self::start`], with another cluster constructor.
    pub fn start_on(cluster: fn(&str) -> Cluster) -> (Cluster, Self) {
        run_ok(Command::new(binaries::repository().join("packaging/setup.sh")).arg("imap"));
        let cluster = cluster("basic.toml");
        let provider = Self::listen(&cluster.site_dir(), "127.0.0.1");
        (cluster, provider)
    }

    /// Starts the servers on 127.0.0.1, with a certificate for `ip`. Writes `mail.pem` and `mail.secret` to `site`.
    pub fn listen(site: &Path, ip: &str) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        self_signed(directory.path(), "mail", &format!("IP:{ip}"));
        let template = binaries::fixture("fixtures/dovecot.conf");
        run_ok(shell(directory.path(), PREPARE).env("TEMPLATE", template).env("SITE", site));
        let script = format!("python3 '{}'", binaries::fixture("fixtures/mail-provider.py").display());
        let _smtp = Server::start(directory.path(), &script, "127.0.0.1:1580");
        let mut provider = Self { dovecot: None, _smtp, directory, delivered: AtomicU32::new(0) };
        provider.start_imap();
        provider
    }

    pub fn start_imap(&mut self) {
        let child =
            shell(self.directory.path(), r#"exec setsid setpriv --pdeathsig TERM dovecot -F -c "$PWD/dovecot.conf""#)
                .spawn();
        self.dovecot = Some(child.expect("a shell"));
        eventually(DEADLINE, "Dovecot listens", || TcpStream::connect("127.0.0.1:1143").ok());
    }

    /// Starts the IMAP proxy on port 1144 that injects faults.
    pub(super) fn start_proxy(&self) -> Server {
        let script = binaries::fixture("fixtures/imap-faults.py");
        let command = format!("python3 '{}'", script.display());
        Server::start(self.directory.path(), &command, "127.0.0.1:1144")
    }

    /// Kills Dovecot and its sessions.
    pub fn stop_imap(&mut self) {
        if let Some(mut child) = self.dovecot.take() {
            let _ = killpg(Pid::from_raw(child.id().cast_signed()), Signal::SIGKILL);
            let _ = child.wait();
        }
    }

    pub fn run(&self, script: &str) {
        run_ok(&mut shell(self.directory.path(), script));
    }

    pub fn deliver(&self, raw: impl AsRef<[u8]>) {
        self.store("new/NAME", raw);
    }

    /// Writes a message to a path in the Maildir, where `NAME` stands for a unique name.
    pub fn store(&self, path: &str, raw: impl AsRef<[u8]>) {
        let name = format!("{}.test", 1_000_000_000 + self.delivered.fetch_add(1, Ordering::Relaxed));
        let maildir: PathBuf = self.directory.path().join("Maildir");
        let temporary = maildir.join("tmp").join(&name);
        fs::write(&temporary, raw).expect("writable");
        fs::rename(temporary, maildir.join(path.replace("NAME", &name))).expect("a Maildir");
    }

    /// The messages that the SMTP server has accepted.
    pub fn sent(&self) -> Vec<Value> {
        let lines = fs::read_to_string(self.directory.path().join("sent.jsonl")).unwrap_or_default();
        lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
    }

    /// Waits for the sent message that begins with `text`.
    pub fn expect_sent(&self, text: &str) -> Value {
        let matches = |sent: &Value| sent["text"].as_str().is_some_and(|body| body.starts_with(text));
        eventually(DEADLINE, text, || self.sent().into_iter().find(matches))
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.stop_imap();
    }
}
