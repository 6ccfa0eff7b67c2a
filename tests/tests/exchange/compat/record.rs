//! Records a fixture: runs a few calls on the programs of a released commit, and saves what they stored.

use std::time::Duration;

use serde_json::{Map, Value};
use strowger_tests::api::Api;
use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ};
use strowger_tests::daemon::Daemon;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::eventually;
use strowger_tests::tone;

use super::fixture::{Fixture, SERVER, SOON, registered, response};
use super::interface::Interface;

/// The last line is rejected.
const CUSTOMERS: &str = "id,name,number,tier,city\nC1,Anna Meyer,62345678,vip,Köln\n\
                         C2,李娜,13800138000,,北京\nC3,Nobody,not a number,,\n";

/// Fields of lists that depend on the time of the request.
const VOLATILE: [(&str, &[&str]); 2] = [
    ("/v1/extensions", &["registrations"]),
    ("/v1/campaigns", &["state", "hours_change_at", "held_up"]),
];

#[test]
#[ignore = "writes tests/fixtures; make fixtures runs it"]
fn released_programs_write_a_fixture() {
    let format = std::env::var("FORMAT").expect("FORMAT names the fixture");
    let is_postcard = format == "postcard";
    let fixture = Fixture::empty(&format);
    std::fs::create_dir(fixture.committed("")).expect("a recorded fixture is never replaced");
    let file = fixture.node_file("n1", 1);
    fixture.run("strowgerd", "init --config n1/node.toml --name compat");
    let mut nodes = vec![Daemon::run(&file, 1)];
    let api = nodes[0].api();
    configure(&fixture, is_postcard);
    if is_postcard {
        // A migration has to leave other members behind. Level 1 data has to start alone.
        nodes.extend([2, 3].map(|number| fixture.join("n1", number)));
    } else {
        store_level_1(&fixture);
    }
    place_calls(&fixture, &api);
    // Time for recordings and background jobs to finish.
    std::thread::sleep(Duration::from_secs(5));
    let responses = Value::from(responses(&api, is_postcard));
    std::fs::write(
        fixture.committed("responses.json"),
        format!("{responses:#}\n"),
    )
    .expect("writable");
    if !is_postcard {
        std::fs::write(
            fixture.committed("interface.txt"),
            Interface::of(&api).to_string(),
        )
        .expect("writable");
    }
    fixture.run(
        "strowgerd",
        "backup --config n1/node.toml --to backup --key-to backup.key",
    );
    for node in nodes {
        assert_eq!(node.end(), Some(0));
    }
    // The reserve is 64 MB of padding, and RocksDB's info log names the machine.
    let excluded = "--exclude=reserve --exclude=LOG* --exclude=log --exclude=n2 --exclude=n3";
    let archive = fixture.committed("stored.tar.gz");
    fixture.run(
        "tar",
        &format!(
            "-czf '{}' --owner=0 --group=0 {excluded} .",
            archive.display()
        ),
    );
}

fn configure(fixture: &Fixture, is_postcard: bool) {
    std::fs::create_dir(fixture.path("site")).expect("a temporary folder");
    tone::write_wav(&fixture.path("site/hello.wav"), GREETING_HZ, 1);
    tone::write_wav(&fixture.path("site/hold.wav"), MUSIC_HZ, 1);
    let passwords = |extensions: &[u32]| {
        let lines: Vec<_> = extensions
            .iter()
            .map(|number| format!("{number},fixture-secret-{number}\n"))
            .collect();
        format!("extension,password\n{}", lines.concat())
    };
    fixture.write("site/users.csv", &passwords(&[1001, 1002, 1003]));
    fixture.write("site/imported.csv", &passwords(&[2001]));
    fixture.write("site/customers.csv", CUSTOMERS);
    let site = include_str!("site.toml").replace("\n#+", if is_postcard { "\n#" } else { "\n" });
    for text in [site.clone(), site.replace("ring_s = 15", "ring_s = 20")] {
        fixture.write("site/site.toml", &text);
        fixture.cli("n1", "site apply site/site.toml");
    }
    fixture.cli("n1", "extension import site/imported.csv");
    // The rejected line makes the exit code non-zero; the edit shows that the others were stored.
    fixture.try_run(
        "strowger",
        "--token-file n1/data/admin.token customer import site/customers.csv",
    );
    fixture.cli("n1", "customer edit C1 city=Bonn");
}

fn trunk_caller(number: &str) -> Phone {
    Phone::new([127, 0, 0, 50].into(), number, "", 440)
}

fn wait_to_hear(call: &Call, hz: u32) {
    assert!(
        call.wait(SOON, |_| call.audio().hears(hz)).is_some(),
        "{:?}",
        call.view()
    );
}

/// A callback request; then an answered, an abandoned and an outbound call, with a backup during them.
fn place_calls(fixture: &Fixture, api: &Api) {
    let [anna, li, stranger] = ["62345678", "13800138000", "62349999"].map(trunk_caller);
    let [agent, colleague] = ["1001", "1002"].map(registered);
    let callback = li.call(SERVER, "4009");
    wait_to_hear(&callback, MUSIC_HZ);
    callback.audio().dial("1");
    callback.ended(SOON).expect("the callback is confirmed");

    let abandoned = stranger.call(SERVER, "4009");
    wait_to_hear(&abandoned, MUSIC_HZ);
    let carrier = Phone::at(([127, 0, 0, 50], 5070).into(), "carrier", "", 440);
    let outbound = colleague.call(SERVER, "962340001");
    carrier.incoming(0, SOON).expect("the trunk rings").answer();
    wait_to_hear(&outbound, 440);
    fixture.cli("n1", "agent sign-in a1");
    let answered = anna.call(SERVER, "4008");
    agent.incoming(0, SOON).expect("the agent rings").answer();
    wait_to_hear(&answered, 700);
    std::thread::sleep(Duration::from_secs(1));

    fixture.run("strowgerd", "backup --config n1/node.toml --to busy-backup");
    for call in [answered, abandoned, outbound] {
        call.hang_up();
    }
    eventually(SOON, "all calls have ended", || {
        api.list("/v1/calls").filter(Vec::is_empty)
    });
    fixture.cli("n1", "agent sign-out a1");
}

/// The data that the postcard format did not have, except for the call recording.
fn store_level_1(fixture: &Fixture) {
    for command in [
        "case open complaint --customer C1 '漏水: it leaks' --due 2099-01-01",
        "task add check --customer C1 --why 'wants an offer'",
        "optout add +861062347777 --why letter",
    ] {
        fixture.cli("n1", command);
    }
    fixture.write(
        "reader.token",
        &fixture.cli("n1", "token create --role reader --name wallboard"),
    );
    let caller = trunk_caller("62345678");
    let voicemail = caller.call(SERVER, "4000");
    assert!(voicemail.answered(SOON), "{:?}", voicemail.view());
    voicemail.audio().dial("#");
    std::thread::sleep(Duration::from_secs(4));
    voicemail.hang_up();
    voicemail.ended(SOON).expect("the call ends");
}

fn responses(api: &Api, is_postcard: bool) -> Map<String, Value> {
    let first = |path: &str, pointer: &str| {
        let body = response(api, path);
        let found = body.pointer(pointer).and_then(Value::as_str);
        found
            .unwrap_or_else(|| panic!("{path} has no {pointer}: {body}"))
            .to_owned()
    };
    let cdrs = api.cdrs().expect("the node runs");
    let answered = cdrs.iter().find(|cdr| cdr["agent"] == "a1");
    let call = answered
        .and_then(|cdr| cdr["call"].as_str())
        .expect("a CDR");
    let day = &first("/v1/cdrs", "/0/started_at")[..10];
    let period = format!(
        "by=quarter&from={day}T00:00:00Z&to={}",
        first("/v1/cdrs", "/0/ended_at")
    );
    let import = first("/v1/imports", "/0/id");
    let mut paths = format!(
        "site site/history extensions agents hours/office/days/2027-01-04 customers customers/C1 customers/C2 \
         customers?number=62345678 customers?name=anna imports imports/{import}/rejects callbacks cdrs \
         calls/{call}/why figures figures/intervals?{period} figures/intervals?of=agent&{period}"
    );
    if !is_postcard {
        let case = first("/v1/cases", "/cases/0/id");
        let recording = first("/v1/recordings", "/0/id");
        let message = first("/v1/mailboxes/1002", "/0/id");
        // Downloading a voicemail marks it as heard, so the mailbox is read afterwards.
        paths += &format!(
            " customers/C1/history cases/{case} campaigns tasks?campaign=check optouts tokens recordings \
             recordings/{recording}/sound messages/{message}/sound mailboxes/1002"
        );
    }
    let read = |path: &str| {
        let path = format!("/v1/{path}");
        let mut body = response(api, &path);
        assert!(
            body.get("error").is_none() && body != Value::Array(Vec::new()),
            "{path}: {body}"
        );
        remove_volatile(&path, &mut body);
        (path, body)
    };
    paths.split(' ').map(read).collect()
}

fn remove_volatile(path: &str, body: &mut Value) {
    for (_, names) in VOLATILE.iter().filter(|(list, _)| *list == path) {
        for row in body
            .as_array_mut()
            .into_iter()
            .flatten()
            .filter_map(Value::as_object_mut)
        {
            row.retain(|name, _| !names.contains(&name.as_str()));
        }
    }
}
