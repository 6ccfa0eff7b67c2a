//! Voicemail deposit and retrieval. A message confirmed as saved survives an immediate node failure, and is delivered
//! by e-mail.

use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::lamp::Lamp;
use strowger_tests::phone::message::Message;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::cluster::damage::overwrite;
use crate::recording::failover::stored;

/// Shorter than the timeout after which the caller is warned that the message may be lost.
const SAVED: Duration = Duration::from_secs(8);
/// The caller's tone.
const VOICE_HZ: u32 = 440;

const SITE: &str = r#"
[[mailbox]]
extension = "1004"
email = "anna@example.com"

[[number]]
number = "4000"
target = "mailbox:1004"
public = true
"#;

/// Waits for an MWI NOTIFY that contains `expected`.
fn shows(lamp: &mut Lamp, wanted: &str) {
    let says = |report: &Message| report.body.contains(wanted);
    assert!(lamp.wait(0, DEADLINE, says).is_some(), "{:?}", lamp.reports());
}

/// Serves an SMTP session and sends each message's lines to `inbox`.
fn take(stream: TcpStream, inbox: &Sender<Vec<String>>) -> std::io::Result<()> {
    let mut writer = stream.try_clone()?;
    writer.write_all(b"220 ready\r\n")?;
    let (mut letter, mut is_letter) = (Vec::new(), false);
    for line in BufReader::new(stream).lines() {
        let line = line?;
        if is_letter && line != "." {
            letter.push(line);
            continue;
        }
        if is_letter {
            // The test may already have dropped the receiver.
            let _ = inbox.send(std::mem::take(&mut letter));
        }
        is_letter = line == "DATA";
        let answer = if is_letter { "354 go on" } else { "250 fine" };
        writer.write_all(format!("{answer}\r\n").as_bytes())?;
        if line == "QUIT" {
            break;
        }
    }
    Ok(())
}

/// Starts a mock SMTP server. Returns its URL and the messages that it receives.
pub fn mail_server() -> (String, Receiver<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.85:0").expect("a port");
    let address = listener.local_addr().expect("bound");
    (format!("smtp://{address}"), serve(listener))
}

fn serve(listener: TcpListener) -> Receiver<Vec<String>> {
    let (sender, letters) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let sender = sender.clone();
            std::thread::spawn(move || take(stream, &sender));
        }
    });
    letters
}

/// Adds the mailbox to the site, and returns the nodes' environment.
fn configure(folder: &Path, mail_server: String) -> Vec<(String, String)> {
    let file = folder.join("basic.toml");
    let text = std::fs::read_to_string(&file).expect("readable site file");
    std::fs::write(&file, text + SITE).expect("writable site file");
    let from = "exchange@example.com".to_owned();
    vec![("STROWGER__MAIL__SERVER".to_owned(), mail_server), ("STROWGER__MAIL__FROM".to_owned(), from)]
}

#[test]
#[ignore = "make test-long PART=providers"]
fn unreadable_audio_is_not_emailed_as_silence() {
    let mut listener = None;
    let cluster = Cluster::start_in("basic.toml", |folder| {
        let bound = listener.insert(TcpListener::bind("127.0.0.85:0").expect("a port"));
        configure(folder, format!("smtp://{}", bound.local_addr().expect("bound")))
    });
    let caller = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", VOICE_HZ);
    let call = caller.call(cluster.service(0), "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.audio().dial("#");
    // The length of the message.
    std::thread::sleep(Duration::from_secs(5));
    call.hang_up();
    let replicas = eventually(DEADLINE, "the message is replicated", || {
        let messages = cluster.command_list(&["mailbox", "show", "1004"]);
        let id = messages.first()?["id"].as_str()?;
        let files: Vec<_> = (1..=3).filter_map(|node| stored(&cluster, node, id)).collect();
        (files.len() >= 2).then_some(files)
    });
    let invert = || replicas.iter().for_each(|file| overwrite(file, 1_000));
    invert();

    // The audio is read only after the server's greeting.
    let letters = serve(listener.expect("a listener"));
    eventually(DEADLINE, "the job reports unreadable audio", || {
        let jobs = cluster.any_api().list("/v1/jobs")?;
        jobs.into_iter().find(|job| job["error"].to_string().contains("unreadable"))
    });
    assert!(letters.try_recv().is_err());
    invert();
    letters.recv_timeout(DEADLINE).expect("a retry delivers it");
}

#[test]
fn a_saved_message_is_heard_though_a_node_dies() {
    let mut letters = None;
    let mut cluster = Cluster::start_in("basic.toml", |folder| {
        let (server, taken) = mail_server();
        letters = Some(taken);
        configure(folder, server)
    });
    let local = |last: u8| IpAddr::from([127, 0, 0, last]);
    let (server, password) = (cluster.service(0), cluster.password("1004"));
    let owner = Phone::new(local(83), "1004", &password, 700);
    assert_eq!(owner.register(server, 600), Some(200));
    let mut lamp = Lamp::new(local(84), Login::new("1004", &password), server);
    let granted = lamp.subscribe("1004", "message-summary", 600);
    assert_eq!(granted.status(), Some(200), "{granted:?}");
    shows(&mut lamp, "Messages-Waiting: no");

    let caller = Phone::new(local(82), "5550001", "", VOICE_HZ);
    let call = caller.call(server, "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the greeting, then record for a while.
    call.audio().dial("#");
    std::thread::sleep(Duration::from_millis(3_500));
    call.audio().forget();
    call.audio().dial("#");
    shows(&mut lamp, "Voice-Message: 1/0");
    let words = call.wait(SAVED, |_| {
        let heard = call.audio().heard(Duration::from_millis(200));
        heard.iter().any(|sample| sample.unsigned_abs() > 2_000)
    });
    assert!(words.is_some(), "no confirmation prompt was played");
    let leader = cluster.leader();
    cluster.kill(leader);

    let messages = owner.call(server, "*97");
    assert!(messages.answered(DEADLINE), "{:?}", messages.view());
    // Skip the message count and the caller's number.
    messages.audio().dial("11");
    let heard = messages.wait(DEADLINE, |_| messages.audio().hears(VOICE_HZ));
    assert!(heard.is_some(), "{:?}", messages.audio().counts());
    messages.hang_up();
    let letters = letters.expect("mail server started");
    let letter = letters.recv_timeout(DEADLINE).expect("the voicemail is e-mailed");
    for wanted in ["To: anna@example.com", "Content-Type: audio/wav"] {
        assert!(letter.iter().any(|line| line == wanted), "{wanted}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_shared_box_drops_silence_keeps_a_message_and_takes_a_new_pin() {
    const PIN: &str = "90817263";
    let cluster = Cluster::single_with("basic.toml", |folder| {
        let file = folder.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let shared = "\n[[mailbox]]\nextension = \"1004\"\nmembers = [\"1003\"]\noperator = \"extension:1003\"\n";
        std::fs::write(&file, text + shared).expect("writable site file");
    });
    let (server, local) = (cluster.service(0), IpAddr::from([127, 0, 0, 86]));
    let phone = |user: &str, hz| Phone::new(local, user, &cluster.password(user), hz);
    let dial = |phone: &Phone, number: &str, digits: &str| {
        let call = phone.call(server, number);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        call.audio().dial(digits);
        call
    };
    let eventually = |path: &str, field: &str, value: serde_json::Value, count: usize| {
        let deadline = std::time::Instant::now() + DEADLINE;
        loop {
            let rows = cluster.api(1).list(path).unwrap_or_default();
            if rows.iter().filter(|row| row[field] == value).count() == count {
                return rows;
            }
            assert!(std::time::Instant::now() < deadline, "{field}: {rows:?}");
            std::thread::sleep(Duration::from_millis(100));
        }
    };
    let mut lamp = Lamp::new(local, Login::new("1003", &cluster.password("1003")), server);
    assert_eq!(lamp.subscribe("1003", "message-summary", 600).status(), Some(200));

    let (mute, caller) = (phone("1001", 0), phone("1002", VOICE_HZ));
    let [hangs_up, confirms, no_rtp] = [(); 3].map(|()| dial(&mute, "*1004", "#"));
    let short = dial(&caller, "*1004", "#");
    std::thread::sleep(Duration::from_millis(1_500));
    short.hang_up();
    no_rtp.audio().set_muted(true);
    std::thread::sleep(Duration::from_secs(2));
    hangs_up.hang_up();
    confirms.audio().dial("#");
    assert!(no_rtp.ended(DEADLINE).is_some(), "the silence timeout ends the call");
    shows(&mut lamp, "Voice-Message: 1/0");
    // By now, a message without a silence check result would have been delivered.
    std::thread::sleep(Duration::from_secs(8));
    let messages = eventually("/v1/mailboxes/1004", "kept", false.into(), 1);
    assert_eq!(messages[0]["from"], "1002");
    let id = messages[0]["id"].as_str().expect("an id");
    for (verb, kept) in [("keep", true), ("unkeep", false)] {
        assert_eq!(cluster.command(&["voicemail", verb, id]).0, 0);
        eventually("/v1/mailboxes/1004", "kept", kept.into(), 1);
    }

    let owner = phone("1004", 700);
    let options = dial(&owner, "*97", &format!("05{PIN}#"));
    std::thread::sleep(Duration::from_secs(4));
    options.audio().dial(&format!("{PIN}#"));
    eventually("/v1/mailboxes", "pin_changed", true.into(), 1);
    let remote = dial(&mute, "*971004", &format!("{PIN}#"));
    assert!(remote.wait(DEADLINE, |_| remote.audio().hears(VOICE_HZ)).is_some());
    shows(&mut lamp, "Voice-Message: 0/1");
    assert!(!format!("{:?}", cluster.log(1)).contains(PIN));
    assert_eq!(cluster.command(&["voicemail", "reset-pin", "1004"]).0, 0);
    eventually("/v1/mailboxes", "pin_changed", true.into(), 0);

    let operator = phone("1003", 700);
    assert_eq!(operator.register(server, 600), Some(200));
    let _call = dial(&caller, "*1004", "0");
    assert!(operator.incoming(0, DEADLINE).is_some());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
