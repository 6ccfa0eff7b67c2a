//! First-day user scenarios: an office with one trunk, and a hotline with two queues.

use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::Path;

use serde_json::{Value, json};
use strowger_tests::clock::Clock;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phase, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::terminal::Terminal;
use strowger_tests::tone;

use crate::crm::customers::alike;
use crate::failover::reinvite::{answers, hears};
use crate::operations::alarms::{is_over, stands};

const CARRIER_HZ: u32 = 620;
const REPAIRS_HZ: u32 = 900;
/// A local PSTN number that does not belong to the office.
const OUTSIDE: &str = "030987650";
/// Two days, which exceeds the office's one-day CDR retention.
const LEAP_H: usize = 48;

/// An office in Berlin. Its trunk has capacity for four calls from one extension plus five from device 2001, which has
/// a static address.
const OFFICE: &str = r#"
[cluster]
service_addresses = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6"]

[tenant]
name = "demo"
domain = "demo.invalid"
country = "49"
area = "30"
emergency = ["116117"]
records_days = 1

[[extension]]
range = "1001-1004"

[[extension]]
range = "2001"
contact = "sip:{id}@127.0.0.60:5080"

[[number]]
number = "030555010"
target = "extension:1002"

[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
channels = 9
dial_as = "e164"
qualify_s = 0

[[route]]
prefix = "0"
trunk = "telco"
"#;

/// A hotline in Beijing: agent a1 serves one queue, a2 both. PSTN callers arrive over a trunk.
const HOTLINE: &str = r#"
[cluster]
service_addresses = ["127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6"]

[tenant]
name = "demo"
domain = "demo.invalid"
country = "86"
area = "10"

[[tier]]
name = "vip"
weight = 100

[[extension]]
range = "1001-1002"

[[number]]
number = "4008"
target = "queue:main"
public = true

[[number]]
number = "4009"
target = "queue:repairs"
public = true

[[queue]]
name = "main"
ring_s = 30
wrap_s = 0
sticky_s = 30
music = "hold.wav"

[[queue]]
name = "repairs"
ring_s = 30
wrap_s = 0
music = "repairs.wav"

[[agent]]
id = "a1"
extension = "1001"
queues = ["main"]

[[agent]]
id = "a2"
extension = "1002"
queues = ["main", "repairs"]

[[trunk]]
name = "town"
destinations = ["sip:127.0.0.71:5070"]
sources = ["127.0.0.71/32"]
qualify_s = 0
"#;

/// Starts a cluster with this site config. `prepare` adds files to the site directory and returns environment
/// variables.
fn start(site: &str, prepare: impl FnOnce(&Path) -> Vec<(String, String)>) -> Cluster {
    Cluster::start_in("first_day.toml", |folder| {
        std::fs::write(folder.join("first_day.toml"), site).expect("writable directory");
        prepare(folder)
    })
}

fn at(last: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last])
}

/// Connects a call from `from` to `number`, which `to` answers. Returns the caller's and the callee's leg.
fn talk(from: &Phone, server: SocketAddr, number: &str, to: &Phone) -> [Call; 2] {
    let before = to.calls().len();
    let call = from.call(server, number);
    assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
    let taken = to.incoming(before, DEADLINE);
    [call, taken.expect("the callee received the call")]
}

/// Connects `count` concurrent calls from one phone to the carrier, spread across the nodes.
fn talks(cluster: &Cluster, from: &Phone, carrier: &Phone, count: usize) -> Vec<Call> {
    let servers = cluster.sip().iter().cycle().take(count);
    let talking = servers.map(|server| {
        let [call, _] = talk(from, *server, OUTSIDE, carrier);
        call
    });
    talking.collect()
}

/// The Request-URI user part of the INVITE that `to` receives when `from` dials `number`.
fn sent(cluster: &Cluster, from: &Phone, number: &str, to: &Phone) -> String {
    let [call, taken] = talk(from, cluster.service(0), number, to);
    call.hang_up();
    quiet(cluster);
    let invite = taken.peer_message().start;
    let uri = invite.split(' ').nth(1).unwrap_or_default();
    let user = uri.trim_start_matches("sip:").split('@').next();
    user.unwrap_or_default().to_owned()
}

/// Waits until all calls have ended, so that subsequent calls find every channel free.
fn quiet(cluster: &Cluster) {
    eventually(DEADLINE, "all calls have ended", || {
        let calls = cluster.api(1).list("/v1/calls")?;
        calls.is_empty().then_some(())
    });
}

fn channels_in_use(cluster: &Cluster, wanted: usize) {
    eventually(DEADLINE, &format!("{wanted} channels are in use"), || {
        let trunks = cluster.api(1).list("/v1/trunks")?;
        (trunks.first()?["in_use"] == wanted).then_some(())
    });
}

/// Finds the active call or CDR that has a leg with this call's Call-ID.
fn row_of(rows: Vec<Value>, call: &Call) -> Option<Value> {
    let is_own = |leg: &Value| leg["sip_call_id"] == call.id();
    let has_own = |row: &Value| {
        let legs = row["legs"].as_array();
        legs.is_some_and(|legs| legs.iter().any(is_own))
    };
    rows.into_iter().find(has_own)
}

#[test]
fn an_office_calls_and_is_called_on_its_first_day() {
    let mut clock = None;
    let cluster = start(OFFICE, |folder| {
        let own = Clock::real(folder);
        let environment = own.environment().to_vec();
        clock = Some(own);
        environment
    });
    let clock = clock.expect("created during startup");
    let carrier = Phone::at((at(50), 5_070).into(), "+4930123450", "", CARRIER_HZ);
    let phone = |user: &str, hz| Phone::new(at(65), user, &cluster.password(user), hz);
    let (first, second) = (phone("1001", 440), phone("1002", 500));
    let (third, fourth) = (phone("1003", 560), phone("1004", 700));
    for one in [&carrier, &second, &fourth] {
        answers(one);
    }

    println!("emergency services need neither a route nor a registered phone");
    for number in ["110", "112", "116117"] {
        assert_eq!(sent(&cluster, &third, number, &carrier), number);
    }
    println!("the TLS and WSS signalling ports are open");
    for port in [5_061, 5_443] {
        let at = SocketAddr::new(cluster.service(1).ip(), port);
        eventually(DEADLINE, "the port accepts connections", || TcpStream::connect(at).ok());
    }

    println!("a phone with the SIP domain `localhost` registers, and makes and receives calls");
    let local = SocketAddr::from((at(1), 5_060));
    fourth.use_domain("localhost");
    assert_eq!(fourth.register(local, 600), Some(200));
    assert_eq!(second.register(cluster.service(1), 600), Some(200));
    let [call, taken] = talk(&fourth, local, "1002", &second);
    hears(&call, 500, "the caller");
    hears(&taken, 700, "the callee");
    call.hang_up();
    assert_eq!(sent(&cluster, &second, "1004", &fourth), "1004");

    println!("it transfers a caller to a number in that domain");
    let [call, taken] = talk(&second, cluster.service(1), "1004", &fourth);
    hears(&call, 700, "the caller");
    let before = carrier.calls().len();
    assert_eq!(taken.refer(OUTSIDE), Some(202));
    carrier.incoming(before, DEADLINE).expect("the transfer reaches the carrier");
    call.hang_up();
    quiet(&cluster);

    println!("outbound and inbound numbers are normalised from every format");
    for number in ["+4930987650", "004930987650", OUTSIDE] {
        let told = sent(&cluster, &fourth, number, &carrier);
        assert_eq!(told, "+4930987650", "{number}");
    }
    for number in ["+4930555010", "004930555010", "030555010"] {
        let rung = sent(&cluster, &carrier, number, &second);
        assert_eq!(rung, "1002", "{number}");
    }

    let talking = calls_out_are_bounded(&cluster, &first, &carrier);
    emergency_call_takes_a_channel(&cluster, &second, &carrier, &talking);
    old_records_go_everywhere(&cluster, &clock);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// An extension is limited to four outbound calls; further ones are refused and raise an alarm. Returns the four calls.
fn calls_out_are_bounded(cluster: &Cluster, phone: &Phone, carrier: &Phone) -> Vec<Call> {
    println!("a fifth outbound call is refused on every attempt");
    let talking = talks(cluster, phone, carrier, 4);
    for _ in 0..5 {
        let refused = phone.call(cluster.service(4), OUTSIDE);
        refused.ended(DEADLINE).expect("the call is refused");
        let answer = refused.peer_message().start;
        assert_eq!(answer, "SIP/2.0 403 Too many calls over trunks");
    }
    let alarm = stands(cluster, 3, "SW0304");
    assert_eq!(alarm["about"], json!(["1001"]), "{alarm}");
    assert_eq!(alarm["severity"], "warning", "{alarm}");

    println!("an emergency call bypasses the limit");
    let [help, _] = talk(phone, cluster.service(5), "112", carrier);
    help.hang_up();
    channels_in_use(cluster, 4);
    talking
}

/// A static device fills the remaining channels. An emergency call then preempts its newest call.
fn emergency_call_takes_a_channel(cluster: &Cluster, phone: &Phone, carrier: &Phone, talking: &[Call]) {
    println!("a static device may exceed four outbound calls, and fills the trunk");
    let device = Phone::at((at(60), 5_080).into(), "2001", "", 800);
    let lines = talks(cluster, &device, carrier, 5);
    channels_in_use(cluster, 9);

    println!("an emergency call preempts the newest call");
    let [help, _] = talk(phone, cluster.service(2), "110", carrier);
    let (youngest, others) = lines.split_last().expect("five calls");
    let view = youngest.ended(DEADLINE).expect("the call is preempted");
    assert!(view.ended_by_peer, "{view:?}");
    let left = || talking.iter().chain(others).chain([&help]);
    for call in left() {
        assert_eq!(call.view().phase, Phase::Up, "{:?}", call.view());
    }
    let oldest = talking.first().expect("four calls");
    oldest.audio().forget();
    hears(oldest, CARRIER_HZ, "the oldest call");
    let record =
        eventually(DEADLINE, "the preempted call has a CDR", || row_of(cluster.api(2).cdrs()?, youngest));
    assert_eq!(record["q850"], 8, "preemption: {record:#}");
    left().for_each(Call::hang_up);
    quiet(cluster);
}

/// Jumps every node's clock past the CDR retention period.
fn old_records_go_everywhere(cluster: &Cluster, clock: &Clock) {
    println!("two days later the CDRs are purged on every node");
    for node in 1..=3 {
        let records = cluster.api(node).cdrs().expect("a response");
        assert!(!records.is_empty(), "node {node} has today's CDRs");
    }
    for node in 1..=3 {
        clock.leap(cluster.pid(node), LEAP_H);
    }
    crate::cluster::wrong_clock::confirm_date(cluster, LEAP_H as u64 * 3_600);
    for node in 1..=3 {
        eventually(DEADLINE, &format!("node {node} has no CDRs left"), || {
            cluster.api(node).cdrs()?.is_empty().then_some(())
        });
        // The alarm's one-hour window uses monotonic time, so a wall-clock jump does not clear it.
        stands(cluster, node, "SW0304");
    }
    alike(cluster);
}

/// Hotline callers. The last two spoof another caller's number in the From header.
struct Callers {
    regular: Phone,
    other: Phone,
    customer: Phone,
    false_regular: Phone,
    false_customer: Phone,
}

impl Callers {
    fn new() -> Self {
        let (town, elsewhere) = (at(71), at(90));
        let phone = |place, number| Phone::new(place, number, "", 440);
        Self {
            regular: phone(town, "13800138001"),
            other: phone(town, "13800138002"),
            customer: phone(town, "13800138000"),
            false_regular: phone(elsewhere, "13800138001"),
            false_customer: phone(elsewhere, "13800138000"),
        }
    }
}

/// Calls the queue at `number` and waits until the call is answered.
fn waits(cluster: &Cluster, phone: &Phone, number: &str) -> Call {
    let call = phone.call(cluster.service(0), number);
    assert!(call.answered(DEADLINE), "{number}: {:?}", call.view());
    call
}

/// Waits until the caller has this queue position. Returns the call's row.
fn is_at(cluster: &Cluster, call: &Call, place: u64) -> Value {
    eventually(DEADLINE, &format!("the caller is at position {place}"), || {
        let row = row_of(cluster.api(1).list("/v1/calls")?, call)?;
        (row["position"] == place).then_some(row)
    })
}

fn all_ready(cluster: &Cluster) {
    eventually(DEADLINE, "both agents are ready", || {
        let agents = cluster.api(1).list("/v1/agents")?;
        let mut states = agents.iter().map(|agent| &agent["state"]);
        states.all(|state| state == "ready").then_some(())
    });
}

#[test]
fn a_hotline_knows_its_customers_on_its_first_day() {
    let cluster = start(HOTLINE, |folder| {
        tone::write_wav(&folder.join("repairs.wav"), REPAIRS_HZ, 3);
        Vec::new()
    });
    println!("the country's emergency numbers apply");
    for number in ["110", "119", "120", "122"] {
        let path = format!("/v1/route?from=1001&to={number}");
        let way = cluster.api(1).get(&path).expect("a response").json;
        assert_eq!(way["leads_to"], format!("emergency:{number}"), "{way:#}");
    }
    let known = ["name=Lee", "number=13800138000", "tier=vip", "owner=a2"];
    let edit = [&["customer", "edit", "C1", "--new"], &known[..]].concat();
    let (code, _, err) = cluster.command(&edit);
    assert_eq!(code, 0, "{err}");

    let callers = Callers::new();
    false_numbers_have_no_place_or_priority(&cluster, &callers);
    let agents = [("1001", 620), ("1002", 700)].map(|(user, hz)| {
        let phone = Phone::new(at(81), user, &cluster.password(user), hz);
        assert_eq!(phone.register(cluster.service(1), 600), Some(200));
        phone
    });
    for agent in ["a1", "a2"] {
        let (code, _, err) = cluster.command(&["agent", "sign-in", agent]);
        assert_eq!(code, 0, "{err}");
    }
    all_ready(&cluster);
    let talking = own_agent_is_for_the_customer(&cluster, &callers, &agents);
    callers_wait_while_everybody_talks(&cluster, &callers);
    talking.iter().for_each(Call::hang_up);
    quiet(&cluster);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// No agent is signed in, so all callers stay queued and their positions can be checked.
fn false_numbers_have_no_place_or_priority(cluster: &Cluster, callers: &Callers) {
    println!("a repeat caller regains their position, but only with a verified number");
    let left = waits(cluster, &callers.regular, "4008");
    is_at(cluster, &left, 1);
    let stays = waits(cluster, &callers.other, "4008");
    is_at(cluster, &stays, 2);
    left.hang_up();
    is_at(cluster, &stays, 1);
    let false_regular = waits(cluster, &callers.false_regular, "4008");
    is_at(cluster, &false_regular, 2);
    let back = waits(cluster, &callers.regular, "4008");
    is_at(cluster, &back, 1);
    is_at(cluster, &stays, 2);

    println!("customer match and priority also require a verified number");
    let false_customer = waits(cluster, &callers.false_customer, "4008");
    let row = is_at(cluster, &false_customer, 4);
    let known = (&row["customer"], &row["priority"]);
    assert_eq!(known, (&Value::Null, &json!(0)));
    let customer = waits(cluster, &callers.customer, "4008");
    let row = is_at(cluster, &customer, 1);
    let known = (&row["customer"], &row["priority"]);
    assert_eq!(known, (&json!("C1"), &json!(100)));
    for call in [stays, false_regular, back, false_customer, customer] {
        call.hang_up();
    }
    quiet(cluster);
}

/// The customer is offered to their owner, a2, and other callers to a1, who has been idle longer. Both agents then
/// answer a call, one from each queue, and put it on hold. Returns these calls.
fn own_agent_is_for_the_customer(cluster: &Cluster, callers: &Callers, [first, second]: &[Phone; 2]) -> [Call; 2] {
    println!("the customer's owner is preferred only for a verified number");
    let call = waits(cluster, &callers.customer, "4008");
    let offer = second.incoming(0, DEADLINE).expect("a2 is the owner");
    call.hang_up();
    offer.ended(DEADLINE).expect("the offer is cancelled");
    quiet(cluster);
    all_ready(cluster);
    let call = waits(cluster, &callers.false_customer, "4008");
    let offer = first.incoming(0, DEADLINE).expect("a1 has been idle longest");
    offer.answer();
    hears(&call, first.tone_hz(), "the caller connected to a1");

    println!("held callers get their queue's music on hold");
    let repair = waits(cluster, &callers.other, "4009");
    let other = second.incoming(1, DEADLINE).expect("a2 serves that queue");
    other.answer();
    hears(&repair, second.tone_hz(), "the caller connected to a2");
    let held = [(&offer, &call, MUSIC_HZ), (&other, &repair, REPAIRS_HZ)];
    for (agent, caller, music_hz) in held {
        caller.audio().forget();
        assert_eq!(agent.hold(), Some(200));
        hears(caller, music_hz, "the caller on hold");
    }
    [call, repair]
}

/// The queue's only agent is busy, and two more callers arrive.
fn callers_wait_while_everybody_talks(cluster: &Cluster, callers: &Callers) {
    println!("two callers wait with no agent available: one alarm, until they hang up");
    let waiting = [&callers.regular, &callers.customer].map(|phone| waits(cluster, phone, "4009"));
    for node in 1..=3 {
        let alarm = stands(cluster, node, "SW0619");
        let what = alarm["what"].as_str().unwrap_or_default();
        for words in ["queue repairs: 2 waiting", "no agent available", "1 busy"] {
            assert!(what.contains(words), "{words}: {alarm}");
        }
    }

    println!("the service level excludes waiting callers who are still within the threshold");
    let figures = cluster.api(1).list("/v1/figures").expect("a list");
    let row = figures.iter().find(|row| row["queue"] == "repairs");
    let row = row.expect("the queue has stats");
    let counted = ["answered", "waiting", "sl_permille"].map(|name| row[name].as_u64());
    assert_eq!(counted, [Some(1), Some(2), Some(1_000)], "{row:#}");
    let mut command = cluster.client();
    command.args(["console", "--language", "en"]);
    let mut console = Terminal::start(&command, 24, 80);
    console.send("2");
    let is_shown = |line: &str| {
        // Strip the markers of the selected row and of rows that need attention.
        let row = line.trim_start_matches(['▸', '!', ' ']);
        let words: Vec<&str> = row.split_whitespace().collect();
        words.starts_with(&["repairs", "2"]) && words.get(6) == Some(&"100%")
    };
    let shown = console.wait(DEADLINE, |text| text.lines().any(is_shown));
    assert!(shown.is_some(), "{}", console.text());
    console.send("q");
    assert_eq!(console.ended(DEADLINE), Some(0), "q quits the console");

    waiting.iter().for_each(Call::hang_up);
    for node in 1..=3 {
        is_over(cluster, node, "SW0619");
    }
}
