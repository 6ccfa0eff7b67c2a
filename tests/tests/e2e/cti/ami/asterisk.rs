//! Runs the same calls and AMI actions on Asterisk and on Strowger. Both must produce the event trace in
//! `fixtures/ami/trace.txt`.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::SocketAddr;

use strowger_tests::asterisk::Asterisk;
use strowger_tests::binaries::fixture;
use strowger_tests::deb_package::DebPackage;
use strowger_tests::poll::{DEADLINE, eventually};

use super::client::{Client, LIBRARIES, Message};
use super::{CALLER, Phones, dialplan, features, follower_address, headers, start};

/// The events whose overall order is compared, with their headers.
const ORDERED: [(&str, &str); 14] = [
    ("Newchannel", "channel channelstatedesc context exten uniqueid linkedid"),
    ("DialBegin", "channel calleridnum exten destchannel destcalleridnum destuniqueid destlinkedid dialstring"),
    ("DialEnd", "channel destchannel destcalleridnum dialstatus"),
    ("BlindTransfer", "result transfererchannel transfereechannel transfereelinkedid extension"),
    ("QueueCallerJoin", "channel calleridnum queue position count"),
    ("QueueCallerAbandon", "channel queue position originalposition"),
    ("QueueCallerLeave", "channel queue position count"),
    ("AgentCalled", "channel destchannel destconnectedlinenum queue interface membername"),
    ("AgentConnect", "channel connectedlinenum destchannel queue interface membername"),
    ("AgentComplete", "channel destchannel queue interface reason"),
    ("QueueMemberAdded", "queue interface membername paused status"),
    ("QueueMemberPause", "queue interface paused pausedreason"),
    ("QueueMemberRemoved", "queue interface"),
    ("VarSet", "channel value"),
];

#[test]
fn ami_events_match_the_asterisk_trace() {
    let cluster = start();
    let phones = Phones::of(&cluster);
    let mut client = Client::login(follower_address(&cluster), cluster.token());
    let mut messages = check_trace("Strowger", &mut client, &phones);
    let log = eventually(DEADLINE, "REMOVEMEMBER is logged", || {
        Some(cluster.command(&["queue", "log", "--from", "yesterday"]).1).filter(|log| log.contains("REMOVEMEMBER"))
    });
    let events = log.lines().map(|line| {
        let fields: Vec<&str> = line.split('|').skip(2).collect();
        let is_number = |field: &str| field.len() != 4 && field.starts_with(|first: char| first.is_ascii_digit());
        fields.iter().map(|&field| if is_number(field) { "#" } else { field }).collect::<Vec<_>>().join("|")
    });
    let enter = format!("main|NONE|ENTERQUEUE||{CALLER}|#");
    let expected = [
        enter.as_str(),
        "main|NONE|ABANDON|#|#|#",
        "main|PJSIP/1001|ADDMEMBER|",
        enter.as_str(),
        "main|PJSIP/1001|CONNECT|#|#|#",
        "main|PJSIP/1001|COMPLETECALLER|#|#|#",
        enter.as_str(),
        "main|PJSIP/1001|CONNECT|#|#|#",
        "main|PJSIP/1001|BLINDTRANSFER|1002|from-internal|#|#|#",
        "main|PJSIP/1001|PAUSE|lunch",
        "main|PJSIP/1001|UNPAUSE|",
        "main|PJSIP/1001|REMOVEMEMBER|",
    ];
    assert_eq!(events.collect::<Vec<_>>(), expected, "{log}");
    messages.extend(trigger_remaining_events(&mut client, &phones));
    messages.extend(features::exercise(&mut client, &phones));
    headers::check_strowger(&messages);
    dialplan::check_contexts(follower_address(&cluster), cluster.token(), &phones);
    assert!(cluster.panics().is_empty());
}

#[test]
#[ignore = "make test-long PART=interop"]
fn ami_libraries_get_identical_traces_from_asterisk_and_strowger() {
    let package = DebPackage::new("asterisk").expect("Asterisk");
    super::install_libraries();
    let cluster = start();
    let _asterisk = start_asterisk(package);
    let mut phones = Phones::of(&cluster);
    let asterisk = SocketAddr::from(([127, 0, 0, 52], 5060));
    for (name, server, secret) in [("Asterisk", asterisk, "secret"), ("Strowger", cluster.service(0), cluster.token())]
    {
        phones.register(server);
        for library in LIBRARIES {
            check_trace(
                &format!("{name} with {}", library.1),
                &mut Client::library(library, server.ip(), secret),
                &phones,
            );
        }
    }
}

#[test]
#[ignore = "make test-long PART=interop"]
fn asterisk_sends_the_recorded_headers() {
    let package = DebPackage::new("asterisk").expect("Asterisk");
    let cluster = start();
    let _asterisk = start_asterisk(package);
    let mut phones = Phones::of(&cluster);
    phones.register(SocketAddr::from(([127, 0, 0, 52], 5060)));
    let mut client = Client::login(phones.server.ip(), "secret");
    let mut messages = check_trace("Asterisk", &mut client, &phones);
    messages.extend(trigger_remaining_events(&mut client, &phones));
    messages.extend(features::exercise(&mut client, &phones));
    headers::check_asterisk(&messages);
}

fn start_asterisk(package: DebPackage) -> Asterisk {
    let names = ["manager.conf", "queues.conf", "extensions.conf", "pjsip.conf", "res_parking.conf", "confbridge.conf"];
    let files = names.map(|name| (name, read(name)));
    let asterisk = Asterisk::start_quiet(package, &files);
    let modules = "res_pjsip_refer res_manager_devicestate bridge_holding bridge_softmix res_parking app_confbridge";
    for module in modules.split(' ') {
        asterisk.command(&format!("module load {module}.so"));
    }
    asterisk
}

pub fn read(name: &str) -> String {
    std::fs::read_to_string(fixture("fixtures/ami").join(name)).expect("a fixture")
}

type Scenario = fn(&mut Client, &Phones);

/// Runs every scenario, compares the result with `trace.txt`, and returns all messages received.
fn check_trace(name: &str, client: &mut Client, phones: &Phones) -> Vec<Message> {
    let scenarios: [(&str, Scenario); 9] = [
        ("inbound, redirected", inbound_call),
        ("missed", missed_call),
        ("outbound", outbound_call),
        ("refused", rejected_calls),
        ("originated", originated_call),
        ("abandoned", abandoned_queue_call),
        ("queued", answered_queue_call),
        ("transferred", transferred_queue_call),
        ("pause", pause_and_remove_member),
    ];
    let (mut actual, mut log) = (String::new(), Vec::new());
    for (title, scenario) in scenarios {
        log.extend(client.take_log());
        scenario(client, phones);
        await_hangups(client);
        let _ = write!(actual, "# {title}\n{}", trace(&client.log));
    }
    assert!(actual == read("trace.txt"), "{name} differs from trace.txt:\n{actual}");
    log.extend(client.take_log());
    log
}

fn await_hangups(client: &mut Client) {
    let new_channels = client.log.iter().filter(|message| header(message, "event") == "Newchannel");
    for _ in 0..new_channels.count() {
        client.event("Hangup");
    }
}

/// Triggers the events that the trace does not cover. Their order differs from Asterisk's, so only their headers are
/// compared.
fn trigger_remaining_events(client: &mut Client, phones: &Phones) -> Vec<Message> {
    client.list("PJSIPShowEndpoints");
    client.list("ExtensionStateList");
    let call = phones.carrier.call(phones.server, "1001");
    phones.answer(client, "1001");
    let first = phones.desks[0].calls().pop().expect("a call");
    eventually(DEADLINE, "the hold is accepted", || first.hold().filter(|status| *status == 200));
    client.event("Hold");
    eventually(DEADLINE, "the resume is accepted", || first.resume().filter(|status| *status == 200));
    client.event("Unhold");
    let second = phones.desks[0].call(phones.server, "1002");
    phones.answer(client, "1002");
    assert!(second.answered(DEADLINE));
    assert_eq!(first.refer_replacing(&second), Some(202));
    client.event("AttendedTransfer");
    first.hang_up();
    call.hang_up();
    await_hangups(client);
    let mut log = client.take_log();

    client.ok("QueueAdd Queue=main Interface=PJSIP/1001");
    let call = phones.carrier.call(phones.server, "4000");
    assert!(call.answered(DEADLINE));
    let offer = phones.wait_for_ringing("1001");
    client.ok("QueuePause Interface=PJSIP/1001 Paused=true Reason=lunch");
    offer.reject(486);
    client.event("AgentRingNoAnswer");
    call.hang_up();
    await_hangups(client);
    log.extend(client.take_log());
    log
}

fn inbound_call(client: &mut Client, phones: &Phones) {
    let call = phones.carrier.call(phones.server, "1001");
    let channel = phones.answer(client, "1001")["channel"].clone();
    client.ok(&format!("Setvar Channel={channel} Variable=TICKET Value=crm-工单"));
    client.event("VarSet value=crm-");
    assert_eq!(client.ok(&format!("Getvar Channel={channel} Variable=TICKET"))["value"], "crm-工单");
    assert_eq!(client.ok("ExtensionState Exten=1001 Context=from-internal")["status"], "1");
    assert_eq!(client.list("CoreShowChannels").len(), 2);
    let status = client.list(&format!("Status Channel={channel}")).remove(0);
    assert_eq!(
        ["calleridnum", "connectedlinenum", "application", "data"].map(|name| header(&status, name)),
        [CALLER, "1001", "Dial", "PJSIP/1001"]
    );
    client.ok(&format!("Redirect Channel={channel} Exten=1002 Context=from-internal Priority=1"));
    phones.answer(client, "1002");
    // Only Strowger reports a Redirect as a transfer.
    client.log.retain(|message| header(message, "event") != "BlindTransfer");
    call.hang_up();
}

fn missed_call(client: &mut Client, phones: &Phones) {
    let call = phones.carrier.call(phones.server, "1002");
    phones.wait_for_ringing("1002");
    client.event("DialState");
    call.hang_up();
}

fn outbound_call(client: &mut Client, phones: &Phones) {
    let call = phones.desks[0].call(phones.server, "0305550");
    phones.answer(client, "carrier");
    assert!(call.answered(DEADLINE));
    call.hang_up();
}

fn rejected_calls(client: &mut Client, phones: &Phones) {
    for status in [486, 480, 503] {
        let call = phones.carrier.call(phones.server, "1002");
        let ringing = phones.wait_for_ringing("1002");
        client.event("DialState");
        ringing.reject(status);
        assert!(call.ended(DEADLINE).is_some());
    }
}

fn originated_call(client: &mut Client, phones: &Phones) {
    client.send("Originate Channel=PJSIP/1001 Exten=0305550 Context=from-internal Priority=1 CallerID=1001 Async=true Account=lead-17 Variable=LEAD=crm-7|x");
    let agent_leg = phones.wait_for_ringing("1001");
    client.event("Newstate channelstate=5");
    agent_leg.answer();
    client.response();
    let result = client.event("OriginateResponse response=Success reason=4");
    assert_eq!(phones.answer(client, "carrier")["linkedid"], result["uniqueid"]);
    client.ok(&format!("Hangup Channel={}", result["channel"]));
    client.fails("Hangup Channel=PJSIP/none", "No such channel");
}

fn abandoned_queue_call(client: &mut Client, phones: &Phones) {
    let call = phones.carrier.call(phones.server, "4000");
    let joined = client.event("QueueCallerJoin");
    let status = client.list("QueueStatus Queue=main");
    assert_eq!(["calls", "strategy"].map(|name| header(&status[0], name)), ["1", "leastrecent"]);
    assert_eq!(status[1]["uniqueid"], joined["uniqueid"]);
    assert!(call.answered(DEADLINE));
    call.hang_up();
    client.event("QueueCallerLeave");
}

fn answered_queue_call(client: &mut Client, phones: &Phones) {
    client.ok("QueueAdd Queue=main Interface=PJSIP/1001");
    client.fails("QueueAdd Queue=main Interface=PJSIP/1001", "Already there");
    let call = phones.carrier.call(phones.server, "4000");
    phones.answer(client, "1001");
    assert!(call.answered(DEADLINE));
    call.hang_up();
    client.event("AgentComplete");
}

fn transferred_queue_call(client: &mut Client, phones: &Phones) {
    let call = phones.carrier.call(phones.server, "4000");
    assert!(call.answered(DEADLINE));
    let agent = phones.answer(client, "1001")["destchannel"].clone();
    client.ok(&format!("BlindTransfer Channel={agent} Exten=1002 Context=from-internal"));
    phones.answer(client, "1002");
    call.hang_up();
}

fn pause_and_remove_member(client: &mut Client, _: &Phones) {
    client.ok("QueuePause Interface=PJSIP/1001 Paused=true Reason=lunch");
    let summary = client.list("QueueSummary Queue=main").remove(0);
    assert_eq!(["loggedin", "available", "callers"].map(|name| header(&summary, name)), ["1", "0", "0"]);
    let member = client.list("QueueStatus Queue=main").remove(1);
    assert_eq!(["location", "callstaken", "paused"].map(|name| header(&member, name)), ["PJSIP/1001", "2", "1"]);
    client.ok("QueuePause Interface=PJSIP/1001 Paused=false");
    client.ok("QueueRemove Queue=main Interface=PJSIP/1001");
    client.event("QueueMemberRemoved");
}

fn header<'m>(message: &'m Message, name: &str) -> &'m str {
    message.get(name).map(String::as_str).filter(|value| !value.is_empty()).unwrap_or("-")
}

/// Renders the ordered events, each channel's lifecycle and the response messages, with IDs replaced by indices.
/// Asterisk runs a thread per channel, so state, bridge and hangup events have no fixed order across channels.
pub fn trace(log: &[Message]) -> String {
    let channels: Vec<&Message> = log.iter().filter(|message| header(message, "event") == "Newchannel").collect();
    let alias = |value: &str| match channels
        .iter()
        .position(|channel| channel["channel"] == value || channel["uniqueid"] == value)
    {
        Some(index) => format!("{}#{index}", value.rsplit_once('-').unwrap_or_default().0),
        None => value.to_owned(),
    };
    let mut text = String::new();
    for message in log {
        let Some((event, names)) = ORDERED.into_iter().find(|(event, _)| *event == header(message, "event")) else {
            continue;
        };
        if event != "VarSet" || header(message, "value").starts_with("crm-") {
            let values: Vec<String> = names.split(' ').map(|name| alias(header(message, name))).collect();
            let _ = writeln!(text, "{event} {}", values.join(" "));
        }
    }
    for channel in &channels {
        let channel_events: Vec<&Message> =
            log.iter().filter(|message| message.get("channel") == channel.get("channel")).collect();
        let steps: Vec<String> = channel_events.iter().copied().filter_map(lifecycle_step).collect();
        let details: BTreeSet<String> = channel_events.iter().copied().filter_map(unordered_detail).collect();
        let _ = writeln!(
            text,
            "{}: {}; {}",
            alias(channel["channel"].as_str()),
            steps.join(", "),
            Vec::from_iter(details).join(", ")
        );
    }
    for response in log.iter().filter(|message| !message.contains_key("event")) {
        let _ = writeln!(text, "{}: {}", header(response, "response"), header(response, "message"));
    }
    text
}

fn lifecycle_step(message: &Message) -> Option<String> {
    match header(message, "event") {
        "Newstate" => Some(message["channelstatedesc"].clone()),
        event @ ("BridgeEnter" | "BridgeLeave" | "AgentConnect" | "HangupRequest") => Some(event.to_owned()),
        "Hangup" => Some(format!("Hangup {} ({})", message["cause"], message["cause-txt"])),
        _ => None,
    }
}

/// Summarises an event that Asterisk may repeat and sends in no fixed order, so that such events can be compared as a
/// set.
fn unordered_detail(message: &Message) -> Option<String> {
    let [event, variable, value, caller_id, connected_line] =
        ["event", "variable", "value", "calleridnum", "connectedlinenum"].map(|name| header(message, name));
    match (event, variable) {
        // Only Asterisk shows an Originate's `CallerID` as the connected line.
        ("NewConnectedLine", _) if connected_line != caller_id => Some(format!("{event} {connected_line}")),
        ("NewCallerid", _) => Some(format!("{event} {caller_id}")),
        ("NewAccountCode", _) => Some(format!("{event} {}", header(message, "accountcode"))),
        ("DialState" | "SoftHangupRequest", _) => Some(event.to_owned()),
        ("VarSet", "DIALSTATUS" | "ABANDONED") if value != "-" => Some(format!("{variable}={value}")),
        ("VarSet", "ANSWEREDTIME" | "DIALEDTIME") if value != "-" => Some(variable.to_owned()),
        _ => None,
    }
}
