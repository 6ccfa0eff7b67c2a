//! Voicemail deposit and retrieval. A message confirmed as saved survives an immediate node failure, and is delivered
//! by e-mail.

use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, TcpListener, TcpStream};
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::blf::BlfPhone;
use strowger_tests::phone::message::Message;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::cluster::corruption::corrupt_bytes;
use crate::recording::failover::stored_path;

/// The deadline for the save confirmation. It is shorter than the timeout after which the caller is warned that the
/// message may be lost.
const SAVE_DEADLINE: Duration = Duration::from_secs(8);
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
fn wait_for_mwi(mwi: &mut BlfPhone, expected: &str) {
    let is_match = |notify: &Message| notify.body.contains(expected);
    assert!(mwi.wait(0, DEADLINE, is_match).is_some(), "{:?}", mwi.notifications());
}

/// Serves an SMTP session and sends each message's lines to `inbox`.
fn smtp_session(stream: TcpStream, inbox: &Sender<Vec<String>>) -> std::io::Result<()> {
    let mut writer = stream.try_clone()?;
    writer.write_all(b"220 ready\r\n")?;
    let (mut mail, mut in_data) = (Vec::new(), false);
    for line in BufReader::new(stream).lines() {
        let line = line?;
        if in_data && line != "." {
            mail.push(line);
            continue;
        }
        if in_data {
            // The test may already have dropped the receiver.
            let _ = inbox.send(std::mem::take(&mut mail));
        }
        in_data = line == "DATA";
        let reply = if in_data { "354 go on" } else { "250 fine" };
        writer.write_all(format!("{reply}\r\n").as_bytes())?;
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
    let (sender, inbox) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let sender = sender.clone();
            std::thread::spawn(move || smtp_session(stream, &sender));
        }
    });
    inbox
}

/// Adds the mailbox to the site, and returns the nodes' environment.
fn configure(dir: &Path, mail_server: String) -> Vec<(String, String)> {
    let file = dir.join("basic.toml");
    let text = std::fs::read_to_string(&file).expect("readable site file");
    std::fs::write(&file, text + SITE).expect("writable site file");
    let from = "exchange@example.com".to_owned();
    vec![("STROWGER__MAIL__SERVER".to_owned(), mail_server), ("STROWGER__MAIL__FROM".to_owned(), from)]
}

#[test]
#[ignore = "make test-long PART=providers"]
fn unreadable_audio_is_not_emailed_as_silence() {
    let mut listener = None;
    let cluster = Cluster::start_with_env("basic.toml", |dir| {
        let bound = listener.insert(TcpListener::bind("127.0.0.85:0").expect("a port"));
        configure(dir, format!("smtp://{}", bound.local_addr().expect("bound")))
    });
    let caller = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", VOICE_HZ);
    let call = caller.call(cluster.service(0), "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.audio().send_dtmf("#");
    // Record the message.
    std::thread::sleep(Duration::from_secs(5));
    call.hang_up();
    let replicas = eventually(DEADLINE, "the message is replicated", || {
        let messages = cluster.command_list(&["mailbox", "show", "1004"]);
        let id = messages.first()?["id"].as_str()?;
        let files: Vec<_> = (1..=3).filter_map(|node| stored_path(&cluster, node, id)).collect();
        (files.len() >= 2).then_some(files)
    });
    let invert = || replicas.iter().for_each(|file| corrupt_bytes(file, 1_000));
    invert();

    // Start the SMTP server only now: the node reads the audio after it receives the server's greeting.
    let inbox = serve(listener.expect("a listener"));
    eventually(DEADLINE, "the job reports unreadable audio", || {
        let jobs = cluster.any_api().list("/v1/jobs")?;
        jobs.into_iter().find(|job| job["error"].to_string().contains("unreadable"))
    });
    assert!(inbox.try_recv().is_err());
    invert();
    inbox.recv_timeout(DEADLINE).expect("a retry delivers it");
}

#[test]
fn saved_voicemail_survives_node_failure() {
    let mut inbox = None;
    let mut cluster = Cluster::start_with_env("basic.toml", |dir| {
        let (server, messages) = mail_server();
        inbox = Some(messages);
        configure(dir, server)
    });
    let loopback = |octet: u8| IpAddr::from([127, 0, 0, octet]);
    let (server, password) = (cluster.service(0), cluster.password("1004"));
    let owner = Phone::new(loopback(83), "1004", &password, 700);
    assert_eq!(owner.register(server, 600), Some(200));
    let mut mwi = BlfPhone::new(loopback(84), Login::new("1004", &password), server);
    let granted = mwi.subscribe("1004", "message-summary", 600);
    assert_eq!(granted.status(), Some(200), "{granted:?}");
    wait_for_mwi(&mut mwi, "Messages-Waiting: no");

    let caller = Phone::new(loopback(82), "5550001", "", VOICE_HZ);
    let call = caller.call(server, "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the greeting, then record for a while.
    call.audio().send_dtmf("#");
    std::thread::sleep(Duration::from_millis(3_500));
    call.audio().clear_samples();
    call.audio().send_dtmf("#");
    wait_for_mwi(&mut mwi, "Voice-Message: 1/0");
    let confirmation = call.wait(SAVE_DEADLINE, |_| {
        let samples = call.audio().recent_samples(Duration::from_millis(200));
        samples.iter().any(|sample| sample.unsigned_abs() > 2_000)
    });
    assert!(confirmation.is_some(), "no confirmation prompt was played");
    let leader = cluster.leader();
    cluster.kill(leader);

    let retrieval = owner.call(server, "*97");
    assert!(retrieval.answered(DEADLINE), "{:?}", retrieval.view());
    // Skip the message count and the caller's number.
    retrieval.audio().send_dtmf("11");
    let played = retrieval.wait(DEADLINE, |_| retrieval.audio().detects_tone(VOICE_HZ));
    assert!(played.is_some(), "{:?}", retrieval.audio().counts());
    retrieval.hang_up();
    let inbox = inbox.expect("mail server started");
    let mail = inbox.recv_timeout(DEADLINE).expect("the voicemail is e-mailed");
    for expected in ["To: anna@example.com", "Content-Type: audio/wav"] {
        assert!(mail.iter().any(|line| line == expected), "{expected}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn shared_mailbox_discards_silence_saves_messages_and_changes_pin() {
    const PIN: &str = "90817263";
    let cluster = Cluster::single_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let shared = "\n[[mailbox]]\nextension = \"1004\"\nmembers = [\"1003\"]\noperator = \"extension:1003\"\n";
        std::fs::write(&file, text + shared).expect("writable site file");
    });
    let (server, local) = (cluster.service(0), IpAddr::from([127, 0, 0, 86]));
    let phone = |user: &str, hz| Phone::new(local, user, &cluster.password(user), hz);
    let dial = |phone: &Phone, number: &str, digits: &str| {
        let call = phone.call(server, number);
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        call.audio().send_dtmf(digits);
        call
    };
    let wait_for_rows = |path: &str, field: &str, value: serde_json::Value, count: usize| {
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
    let mut mwi = BlfPhone::new(local, Login::new("1003", &cluster.password("1003")), server);
    assert_eq!(mwi.subscribe("1003", "message-summary", 600).status(), Some(200));

    let (silent, caller) = (phone("1001", 0), phone("1002", VOICE_HZ));
    let [hangup_call, confirmed_call, muted_call] = [(); 3].map(|()| dial(&silent, "*1004", "#"));
    let short = dial(&caller, "*1004", "#");
    std::thread::sleep(Duration::from_millis(1_500));
    short.hang_up();
    muted_call.audio().set_muted(true);
    std::thread::sleep(Duration::from_secs(2));
    hangup_call.hang_up();
    confirmed_call.audio().send_dtmf("#");
    assert!(muted_call.ended(DEADLINE).is_some(), "the silence timeout ends the call");
    wait_for_mwi(&mut mwi, "Voice-Message: 1/0");
    // Wait long enough that a message would be delivered even without a result from the silence check.
    std::thread::sleep(Duration::from_secs(8));
    let messages = wait_for_rows("/v1/mailboxes/1004", "kept", false.into(), 1);
    assert_eq!(messages[0]["from"], "1002");
    let id = messages[0]["id"].as_str().expect("an id");
    for (verb, kept) in [("keep", true), ("unkeep", false)] {
        assert_eq!(cluster.command(&["voicemail", verb, id]).0, 0);
        wait_for_rows("/v1/mailboxes/1004", "kept", kept.into(), 1);
    }

    let owner = phone("1004", 700);
    let options = dial(&owner, "*97", &format!("05{PIN}#"));
    std::thread::sleep(Duration::from_secs(4));
    options.audio().send_dtmf(&format!("{PIN}#"));
    wait_for_rows("/v1/mailboxes", "pin_changed", true.into(), 1);
    let remote = dial(&silent, "*971004", &format!("{PIN}#"));
    assert!(remote.wait(DEADLINE, |_| remote.audio().detects_tone(VOICE_HZ)).is_some());
    wait_for_mwi(&mut mwi, "Voice-Message: 0/1");
    assert!(!format!("{:?}", cluster.log(1)).contains(PIN));
    assert_eq!(cluster.command(&["voicemail", "reset-pin", "1004"]).0, 0);
    wait_for_rows("/v1/mailboxes", "pin_changed", true.into(), 0);

    let operator = phone("1003", 700);
    assert_eq!(operator.register(server, 600), Some(200));
    let _call = dial(&caller, "*1004", "0");
    assert!(operator.incoming(0, DEADLINE).is_some());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
