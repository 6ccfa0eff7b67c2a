//! Records a fixture: runs two days of a small contact centre on a release's binaries, and saves what they stored.

mod calls;
mod conversations;
mod responses;
mod servers;

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use nix::sched::{CloneFlags, unshare};
use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::cluster::{GREETING_HZ, MUSIC_HZ};
use strowger_tests::poll::poll_until;
use strowger_tests::{binaries, tone};

use super::cti::Protocol;
use super::fixture::{Fixture, USER_PASSWORD, response, send};
use super::interface::Interface;
use super::tables;

/// The two recorded days. A month ends between them, so that a billing statement is issued. They are in 2026, because
/// nodes treat an earlier clock as wrong.
const FRIDAY: &str = "2026-07-31T16:00:00+08:00";
const SATURDAY: &str = "2026-08-01T10:00:00+08:00";
/// Some background jobs run once a minute.
const JOB_TIMEOUT: Duration = Duration::from_secs(90);

const SITE_FILES: [(&str, &str); 8] = [
    (
        "users.csv",
        "extension,password\n1001,fixture-secret-1001\n1002,fixture-secret-1002\n\
         1003,fixture-secret-1003\n1004,fixture-secret-1004\n",
    ),
    ("imported.csv", "extension,password\n2001,fixture-secret-2001\n"),
    // The last line is rejected.
    (
        "customers.csv",
        "id,name,number,tier,city\nC1,Anna Meyer,62345678,vip,Köln\nC2,李娜,13800138000,,北京\n\
         C3,Nobody,not a number,,\n",
    ),
    ("faq.csv", "question,answer\nWhere is my order?,It ships today.\n"),
    ("shifts.csv", "agent,date,start,end,activity\na1,2026-08-03,08:00,16:30,\na1,2026-08-03,12:00,12:30,lunch\n"),
    ("leads.csv", "number,name,plan\n62340007,Wu,gold\n62340008,赵敏,basic\n"),
    ("shared.secret", "fixture-shared-secret-0123456789abcdef"),
    ("sms.secret", "fixture1"),
];

#[test]
#[ignore = "make record WHAT=fixtures"]
fn released_binaries_write_a_fixture() {
    let format = std::env::var("FORMAT").expect("FORMAT names the fixture");
    record(&format);
    super::assert_fixture(&format);
}

fn record(format: &str) {
    let mut fixture = Fixture::empty(format);
    assert!(!fixture.committed("").exists(), "a recorded fixture is never replaced");
    // RocksDB writes the host name into its SST files.
    unshare(CloneFlags::CLONE_NEWUTS).expect("recording needs permission to create namespaces");
    fixture.run("hostname", "fixture");
    servers::serve_http();
    fixture.set_clock(FRIDAY);
    first_day(&fixture);

    fixture.set_clock(SATURDAY);
    let node = fixture.start("n1");
    let api = node.api();
    second_day(&fixture, &api);
    let responses = format!("{:#}\n", responses::collect(&api));
    let interface = interface(&fixture, &api).to_string();
    back_up(&fixture, "backup --recordings --key-to backup.key");
    assert_eq!(node.terminate(), Some(0));
    // Rounded up, so that the clock never runs backwards.
    let now: Timestamp = fixture.run("date", "-uIseconds").trim().parse().expect("a time");
    fixture.write("stopped-at", &(now + SignedDuration::from_secs(1)).to_string());

    let names = tables::declared();
    let counts = tables::count_rows(&fixture, "n1", names.iter().map(String::as_str));
    tables::assert_populated(&counts, &tables::EMPTY_FROM_LEVEL_3);
    write_archive(&fixture);
    for (name, text) in
        [("responses.json", responses), ("interface.txt", interface), ("tables.txt", tables::to_text(&counts))]
    {
        std::fs::write(fixture.committed(name), text).expect("writable");
    }
}

/// Only the first day has an archive, so that a deletion from it on the second day stays pending.
fn first_day(fixture: &Fixture) {
    fixture.node_file("n1", 1);
    fixture.run("mkdir", "site n1/archive");
    fixture.run("strowgerd", "init --config n1/node.toml --name compat");
    let archive = [("STROWGER__ARCHIVE__DIRECTORY", "archive"), ("STROWGER__ARCHIVE__AFTER_DAYS", "0")];
    let node = fixture.start_with("n1", &archive);
    let api = node.api();
    configure(fixture);
    store_customers(fixture);
    calls::place_billed_calls(fixture, &api);
    for index in 0..2 {
        wait_for(&api, "recordings", &format!("/{index}/archived_as"));
    }
    wait_for(&api, "erasures", "/0/gone_at");
    assert_eq!(node.terminate(), Some(0));
}

fn second_day(fixture: &Fixture, api: &Api) {
    let archived = wait_for(api, "recordings", "/0/id");
    store_users(fixture);
    calls::place_all(fixture, api);
    store_review(fixture, api);
    conversations::store(fixture, api);
    wait_for(api, "reports", "/0/written_until_at");
    wait_for(api, "erasures", "/0/confirmed_at");
    run_all(
        fixture,
        &format!(
            "recording remove {archived}
             customer erase --number 62340006 --yes
             list import offer site/leads.csv --name march --paused
             shift import site/shifts.csv
             blocklist add 62346666 --reason spam
             ban add 198.51.100.0/24 --for 7d --reason scanner
             phone add 00:15:65:12:34:56 1003 --model yealink-t4x
             extension forward 1003 --busy 1002
             hours close office --for 1d
             outage start --file site/hello.wav --queue digital --for 7d
             alarm acknowledge SW0730"
        ),
    );
    command(api, json!({"type": "faq_opened", "question": "Where is my order?"}));
    // Time for recordings, transcripts and other background jobs to finish.
    std::thread::sleep(Duration::from_secs(10));
}

fn configure(fixture: &Fixture) {
    tone::write_wav(&fixture.path("site/hello.wav"), GREETING_HZ, 1);
    tone::write_wav(&fixture.path("site/hold.wav"), MUSIC_HZ, 1);
    for (name, text) in SITE_FILES {
        fixture.write(&format!("site/{name}"), text);
    }
    let site = input("site.toml");
    for text in [site.clone(), site.replace("ring_s = 15", "ring_s = 20")] {
        fixture.write("site/site.toml", &text);
        fixture.cli("n1", "site apply site/site.toml");
    }
    fixture.cli("n1", "extension import site/imported.csv");
}

fn store_customers(fixture: &Fixture) {
    // The rejected line makes the exit code non-zero; the edit shows that the others were stored.
    fixture.try_run("strowger", "--token-file n1/data/admin.token customer import site/customers.csv");
    run_all(
        fixture,
        "customer edit C1 city=Bonn
         customer edit C4 --new name=Quill number=62340004
         customer erase C4 --yes
         customer edit C5 --new name=Anna number=62340005 email=anna@example.com
         customer merge C5 C1
         record set product WM-7 model=Washer
         record set purchase P1 customer=C1 product=WM-7 date=2026-07-02 price=499
         case open complaint --customer C1 '漏水: it leaks' --due 2099-01-01
         task add check --customer C1 --why 'wants an offer'
         optout add +861062347777 --why letter",
    );
}

/// Invited and provisioned users, a token, and a removed agent's token that a rollback would restore.
fn store_users(fixture: &Fixture) {
    let provisioned = json!({"userName": "a2@example.com", "externalId": "0a21"});
    send("POST", "/scim/v2/Users", Some(&fixture.read("n1/data/admin.token")), &provisioned);
    let link = fixture.cli("n1", "user add sue --role supervisor");
    let (_, invitation) = link.trim().split_once("/invite#").expect("a link");
    let accept = json!({"invitation": invitation, "password": USER_PASSWORD});
    send("POST", "/v1/login/invitation", None, &accept);
    let reader = fixture.cli("n1", "token create --role reader --name wallboard");
    fixture.write("reader.token", &reader);
    run_all(
        fixture,
        "user add amy --agent a1
         site add agent a9 extension=1002 queues=sales
         token create --role agent --agent a9 --name leaver
         site remove agent a9 --yes",
    );
}

fn store_review(fixture: &Fixture, api: &Api) {
    let review = wait_for(api, "reviews?agent=a1", "/0/id");
    run_all(
        fixture,
        &format!(
            "review comment {review} 'Explain the fee first.'
             review score {review} solution=4 --feedback Friendly."
        ),
    );
}

fn interface(fixture: &Fixture, api: &Api) -> Interface {
    let mut interface = Interface::of(api);
    let token = fixture.read("n1/data/admin.token");
    for protocol in Protocol::ALL {
        let documented = protocol.documented();
        interface.add_requests(protocol, token.trim(), &documented);
        assert_eq!(interface.names(protocol.scope()), documented);
    }
    interface
}

/// Takes a backup. The node stores the backup's absolute path, so it is written through `/proc/self/cwd`, which is the
/// same on every machine.
fn back_up(fixture: &Fixture, arguments: &str) {
    let command = format!("backup --config n1/node.toml --to /proc/self/cwd/{arguments}");
    fixture.run("strowgerd", &command);
}

fn write_archive(fixture: &Fixture) {
    // Exclude the disk reserve file, which is 64 MB of padding, and the logs, which contain the machine's name.
    let excluded = "--exclude=reserve --exclude=LOG* --exclude=log --exclude=archive";
    let members = "n1 site backup busy-backup backup.key reader.token stopped-at";
    fixture.run("tar", &format!("-cf stored.tar --owner=0 --group=0 --sort=name {excluded} {members}"));
    let dir = fixture.path("");
    let (_, paths, _) = fixture.try_run("grep", &format!("-ao '{}[[:graph:]]*' stored.tar", dir.display()));
    assert_eq!(paths, "", "the fixture contains paths of this machine");
    fixture.run("gzip", "-9n stored.tar");
    std::fs::create_dir(fixture.committed("")).expect("writable");
    std::fs::copy(fixture.path("stored.tar.gz"), fixture.committed("stored.tar.gz")).expect("writable");
}

/// A data file of the recorder.
fn input(name: &str) -> String {
    let file = binaries::fixture("tests/e2e/compat/releases/record").join(name);
    std::fs::read_to_string(file).expect("in the repository")
}

/// Runs one CLI command per line.
fn run_all(fixture: &Fixture, commands: &str) {
    for command in commands.lines() {
        fixture.cli("n1", command);
    }
}

fn command(api: &Api, mut body: Value) {
    body["id"] = json!("fixture");
    let response = api.post("/v1/commands", &body).expect("the node runs");
    assert_eq!(response.status, 200, "{body}: {}", response.text);
}

/// Waits for a string at a JSON pointer into `GET /v1/PATH`. It polls slowly, because some reads are audited.
fn wait_for(api: &Api, path: &str, pointer: &str) -> String {
    let mut body = Value::Null;
    let found = poll_until(JOB_TIMEOUT, || {
        std::thread::sleep(Duration::from_millis(500));
        body = response(api, &format!("/v1/{path}"));
        body.pointer(pointer)?.as_str().map(str::to_owned)
    });
    found.unwrap_or_else(|| panic!("{path} has no {pointer}: {body}"))
}
