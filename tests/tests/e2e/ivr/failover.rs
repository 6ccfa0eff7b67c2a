//! A node is killed with a caller at every kind of IVR step: each prompt is replayed, and no entered digits or recorded
//! speech are lost.

use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

/// The longest allowed wait for a prompt to be replayed. Detection and failover take a second; the rest is margin for
/// the test machine.
const OUTAGE_MAX: Duration = Duration::from_secs(2);

const MENU_HZ: u32 = 700;
const NEWS_HZ: u32 = 850;
const ASK_HZ: u32 = 1_000;
const AGAIN_HZ: u32 = 1_200;
const DONE_HZ: u32 = 1_400;
const SURVEY_HZ: u32 = 1_600;
/// The site's audio files, with their tones and lengths in seconds. The long ones are still playing when the node dies.
const PROMPTS: &[(&str, u32, u32)] = &[
    ("menu", MENU_HZ, 60),
    ("news", NEWS_HZ, 60),
    ("ask", ASK_HZ, 1),
    ("again", AGAIN_HZ, 1),
    ("done", DONE_HZ, 60),
    ("survey", SURVEY_HZ, 60),
];

const SITE: &str = r#"
[[number]]
number = "4001"
target = "menu:main"
[[number]]
number = "4002"
target = "flow:typed"
[[number]]
number = "4003"
target = "flow:looked"
[[number]]
number = "4004"
target = "flow:news"
[[number]]
number = "4005"
target = "flow:said"
[[number]]
number = "4006"
target = "mailbox:1005"
[[number]]
number = "4007"
target = "mailbox:1004"
[[mailbox]]
extension = "1004-1005"

[[menu]]
name = "main"
play = "menu.wav"
keys = {1 = "queue:main"}
wait_s = 60
otherwise = "hang_up"
[[menu]]
name = "done"
play = "done.wav"
keys = {1 = "queue:main"}
wait_s = 60
otherwise = "hang_up"

[[flow]]
name = "typed"
steps = [
  {play = "ask.wav", digits = "4", into = "order", wait_s = 60, otherwise = "hang_up"},
  {when = "order", is = "1234", go = "menu:done"},
  {go = "hang_up"},
]
[[flow]]
name = "looked"
steps = [
  {play = "ask.wav"},
  {set = "order", to = "1"},
  {look_up = "orders", key = "{order}", timeout_ms = 5000, otherwise = "hang_up"},
  {go = "menu:done"},
]
[[flow]]
name = "news"
steps = [{play = "news.wav"}, {go = "hang_up"}]
[[flow]]
name = "said"
steps = [
  {play = "ask.wav", record = "name", again = "again.wav", wait_s = 60, otherwise = "hang_up"},
  {go = "hang_up"},
]
[[flow]]
name = "how"
steps = [
  {play = "survey.wav", digits = "1", into = "score", wait_s = 60, otherwise = "hang_up"},
  {go = "hang_up"},
]
"#;

/// A mock lookup server that leaves the first request unanswered. The receiver reports every request.
fn lookup_server() -> (SocketAddr, Receiver<()>) {
    let listener = TcpListener::bind("127.0.0.86:0").expect("a port");
    let address = listener.local_addr().expect("bound");
    let (sender, requests) = channel();
    std::thread::spawn(move || {
        let mut hanging = None;
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.take_while(|line| !line.is_empty()).for_each(drop);
            if hanging.is_none() {
                hanging = Some(stream);
            } else {
                let head = "HTTP/1.1 200 OK\r\nContent-Length: 16\r\nConnection: close\r\n\r\n";
                // The test may already have ended.
                let _ = write!(stream, "{head}{{\"state\":\"sent\"}}");
            }
            let _ = sender.send(());
        }
    });
    (address, requests)
}

/// A caller at one kind of step.
struct Caller {
    step: &'static str,
    _phone: Phone,
    call: Call,
    /// The tone expected after the failover; `None` accepts any audio.
    expected_hz: Option<u32>,
}

impl Caller {
    /// Calls `number` from extension 10XX, where XX is `index`.
    fn new(
        cluster: &Cluster,
        server: SocketAddr,
        (index, number): (u8, &str),
        (step, expected_hz): (&'static str, Option<u32>),
    ) -> Self {
        let extension = format!("10{index:02}");
        let address = IpAddr::from([127, 0, 0, 100 + index]);
        let phone = Phone::new(address, &extension, &cluster.password(&extension), 440);
        assert_eq!(phone.register(server, 600), Some(200), "{step}");
        let call = phone.call(server, number);
        assert!(call.answered(DEADLINE), "{step}: {:?}", call.view());
        Self { step, _phone: phone, call, expected_hz }
    }

    fn is_prompt_playing(&self) -> bool {
        let audio = self.call.audio();
        self.expected_hz.map_or_else(
            || {
                let samples = audio.recent_samples(Duration::from_millis(200));
                // The earlier samples may be from the dead node.
                let latest = samples.get(800..1_600).unwrap_or_default();
                latest.iter().any(|sample| sample.unsigned_abs() > 2_000)
            },
            |hz| audio.detects_tone(hz),
        )
    }

    fn wait_for_tone(&self, hz: u32) {
        let detected = self.call.wait(DEADLINE, |_| self.call.audio().detects_tone(hz));
        let (step, counts) = (self.step, self.call.audio().counts());
        assert!(detected.is_some(), "{step}: {hz} Hz: {counts:?}");
    }
}

/// Starts a cluster with all these steps, and the lookup server that one of them queries.
fn start() -> (Cluster, Receiver<()>) {
    let mut requests = None;
    let cluster = Cluster::start_with("basic.toml", |dir| {
        let (address, receiver) = lookup_server();
        requests = Some(receiver);
        for (name, hz, secs) in PROMPTS {
            tone::write_wav(&dir.join(format!("{name}.wav")), *hz, *secs);
        }
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let queue = "[[queue]]\nname = \"main\"\n";
        let text = text.replace(queue, &format!("{queue}survey = \"how\"\n"));
        let lookup =
            format!("[[look_up]]\nname = \"orders\"\nurl = \"http://{address}/{{key}}\"\nfields = [\"state\"]\n");
        std::fs::write(&file, text + SITE + &lookup).expect("writable directory");
    });
    (cluster, requests.expect("the lookup server was started"))
}

/// The number of messages in a mailbox.
fn message_count(cluster: &Cluster, mailbox: &str) -> usize {
    cluster.command_list(&["mailbox", "show", mailbox]).len()
}

/// Leaves a voicemail for extension 1004.
fn leave_message(cluster: &Cluster, server: SocketAddr) {
    let caller = Caller::new(cluster, server, (6, "4007"), ("a message", None));
    caller.call.audio().send_dtmf("#");
    std::thread::sleep(Duration::from_secs(8));
    caller.call.hang_up();
    eventually(DEADLINE, "the voicemail is stored", || (message_count(cluster, "1004") == 1).then_some(()));
}

/// Signs in an agent who answers immediately and hangs up after a second.
fn agent(cluster: &Cluster, server: SocketAddr) -> Phone {
    let (address, password) = (IpAddr::from([127, 0, 0, 99]), cluster.password("1001"));
    let agent = Phone::new(address, "1001", &password, 500);
    assert_eq!(agent.register(server, 600), Some(200));
    agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_secs(1)) });
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    agent
}

/// Waits until every caller's interrupted prompt is replayed.
fn wait_for_replay(mut silent: Vec<&Caller>, killed_at: Instant) {
    silent.iter().for_each(|caller| caller.call.audio().clear_samples());
    while !silent.is_empty() && killed_at.elapsed() < OUTAGE_MAX {
        silent.retain(|caller| {
            let is_playing = caller.is_prompt_playing();
            if is_playing {
                let outage = killed_at.elapsed().as_millis();
                println!("{}: prompt replayed {outage} ms after the kill", caller.step);
            }
            !is_playing
        });
        std::thread::sleep(Duration::from_millis(10));
    }
    let silent: Vec<&str> = silent.iter().map(|caller| caller.step).collect();
    assert!(silent.is_empty(), "no prompt was replayed at: {silent:?}");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn every_ivr_step_resumes_after_failover() {
    let (mut cluster, requests) = start();
    let victim = cluster.leader();
    let mut addresses = cluster.sip().iter();
    let victim_address = addresses.find(|address| cluster.holder(**address) == victim);
    let victim_address = *victim_address.expect("every node holds an address");
    leave_message(&cluster, victim_address);
    let _agent = agent(&cluster, victim_address);
    let caller = |dial, step| Caller::new(&cluster, victim_address, dial, step);
    let survey = caller((7, "4008"), ("survey", Some(SURVEY_HZ)));
    survey.wait_for_tone(SURVEY_HZ);
    let menu = caller((8, "4001"), ("menu", Some(MENU_HZ)));
    menu.wait_for_tone(MENU_HZ);
    let news = caller((9, "4004"), ("sound", Some(NEWS_HZ)));
    news.wait_for_tone(NEWS_HZ);
    let collecting = caller((10, "4002"), ("digit collection", Some(ASK_HZ)));
    collecting.wait_for_tone(ASK_HZ);
    let recording = caller((11, "4005"), ("recording in a flow", None));
    recording.wait_for_tone(ASK_HZ);
    let depositing = caller((12, "4006"), ("voicemail deposit", None));
    depositing.call.audio().send_dtmf("#");
    let retrieving = caller((4, "*97"), ("mailbox", None));
    // Let two callers record for a while, and the mailbox owner start playing the message.
    std::thread::sleep(Duration::from_secs(4));
    let lookup = caller((13, "4003"), ("look-up", Some(DONE_HZ)));
    requests.recv_timeout(DEADLINE).expect("the lookup request arrives");
    // Enter half of the number, and wait for it to commit.
    collecting.call.audio().send_dtmf("12");
    std::thread::sleep(Duration::from_millis(1_200));

    let killed_at = cluster.kill(victim);
    let silent = vec![&survey, &menu, &news, &collecting, &retrieving, &lookup];
    wait_for_replay(silent, killed_at);
    collecting.call.audio().send_dtmf("34");
    collecting.wait_for_tone(DONE_HZ);
    recording.call.audio().send_dtmf("#");
    recording.wait_for_tone(AGAIN_HZ);
    depositing.call.audio().send_dtmf("#");
    eventually(DEADLINE, "the voicemail is stored", || (message_count(&cluster, "1005") == 1).then_some(()));
    survey.call.audio().send_dtmf("5");
    let ended = survey.call.ended(DEADLINE);
    assert!(ended.is_some(), "{:?}", survey.call.view());
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
