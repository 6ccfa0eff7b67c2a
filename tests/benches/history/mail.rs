//! Call setup on three nodes while large e-mails arrive by IMAP.

use std::fs;
use std::process::Command;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::process::Process;
use strowger_tests::single_node::timed;

use crate::{SITE, calls};

const BYTES: usize = 20_000_000;
const INTERVAL: Duration = Duration::from_millis(2_500);
const TIMEOUT: Duration = Duration::from_secs(120);
/// A shell script that prepares Dovecot's configuration. Under root it picks the user `nobody`, because Dovecot refuses
/// to access mail as root.
const PREPARE: &str = r#"
    user=$(id -un); [ "$user" != root ] || user=nobody
    sed "s|@DIR@|$PWD|g; s|@USER@|$user|; s|@GROUP@|$(id -gn "$user")|; s|^ssl_.*|ssl = no|" "$0" >dovecot.conf
    echo 'introspection_url = http://127.0.0.1:1580/me' >oauth2.conf
    mkdir -p Maildir/cur Maildir/new Maildir/tmp
    chown -R "$user:" Maildir; chmod 755 ."#;
const ACCOUNT: &str = "[[email]]\nname = 'support'\nqueue = 'chat'\naddress = 'support@example.com'\n\
    imap = 'imap://127.0.0.1:1143'\nsmtp = 'smtp://127.0.0.1:1587'\npassword_file = 'mail.secret'\n";

/// The setup p99 in ms with and without the e-mails.
pub fn measure() -> [f64; 2] {
    let cluster = Cluster::start_with(SITE, |dir| {
        let site = fs::read_to_string(dir.join(SITE)).expect("the fixture");
        fs::write(dir.join(SITE), site + ACCOUNT).expect("writable");
        fs::write(dir.join("mail.secret"), "s3cret").expect("writable");
    });
    let directory = tempfile::tempdir().expect("a directory");
    let (home, template) = (directory.path(), binaries::fixture("fixtures/dovecot.conf"));
    timed(Command::new("sh").args(["-ec", PREPARE]).arg(template).current_dir(home));
    let mut dovecot = Command::new("/usr/sbin/dovecot");
    dovecot.args(["-F", "-c"]).arg(home.join("dovecot.conf"));
    let mut dovecot = Process::spawn(&dovecot);
    // Without a Message-ID, each link to this file is a new e-mail.
    fs::write(home.join("message"), message()).expect("writable");
    let (root, mut delivered) = (cluster.dir(), 0);
    let replicas = |node: u64| {
        let files = fs::read_dir(root.join(format!("n{node}/data/attachments/00000000")));
        files.into_iter().flatten().flatten().filter(|file| file.path().extension().is_none()).count()
    };
    let mut deliver = || {
        delivered += 1;
        let name = format!("Maildir/new/{}.bench", 1_000_000_000 + delivered);
        fs::hard_link(home.join("message"), home.join(name)).expect("a Maildir");
        eventually(TIMEOUT, "every node has the attachment and the original", || {
            (1..=3).all(|node| replicas(node) == 2 * delivered).then_some(())
        });
    };
    deliver();
    calls::place_calls(calls::count().div_ceil(4));
    let p99 = calls::p99_under_load(INTERVAL, deliver);
    eprintln!("{delivered} e-mails stored");
    dovecot.terminate();
    p99
}

fn message() -> String {
    let mut content = vec![0; BYTES];
    blake3::Hasher::new().finalize_xof().fill(&mut content);
    let lines: Vec<String> = content.chunks(57).map(|line| STANDARD.encode(line)).collect();
    format!(
        "From: anna@example.org\r\nSubject: Scan\r\nMIME-Version: 1.0\r\nContent-Type: application/pdf\r\n\
         Content-Disposition: attachment; filename=scan.pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n{}\r\n",
        lines.join("\r\n")
    )
}
