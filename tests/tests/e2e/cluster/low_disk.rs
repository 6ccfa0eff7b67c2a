//! Voicemail, recordings and health checks on a single node whose disk fills up.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::netns_cluster::host_faults::Disk;
use strowger_tests::network::Network;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const SITE: &str = r#"
cluster = { service_addresses = ["127.0.0.1"] }
tenant = { name = "t", domain = "t.invalid", country = "49" }
trunk = [{ name = "out", destinations = ["sip:127.0.0.50:5070"], sources = ["127.0.0.50/32"], qualify_s = 0 }]
extension = [{ range = "1001", contact = "sip:1001@127.0.0.60:5080", qualify_s = 0 }]
mailbox = [{ extension = "1001" }]
number = [
    { number = "4000", target = "mailbox:1001", public = true },
    { number = "4001", target = "extension:1001", public = true, record = "always" },
]
"#;

fn leave_voicemail(call: &Call) {
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.audio().send_dtmf("#");
    std::thread::sleep(Duration::from_secs(4));
    call.hang_up();
}

#[test]
fn audio_is_stored_until_disk_is_critical_then_marked_lost() {
    let _network = Network::isolated();
    let dir = tempfile::tempdir().expect("temp dir");
    let mount_point = dir.path().join("disk");
    let Some(disk) = Disk::mount(&mount_point, 400) else {
        return;
    };
    let file = node_file(&mount_point, 1);
    assert_eq!(run_subcommand("init", &file, &[]).0, 0);
    let node = Daemon::run(&file, 1);
    let api = node.api();
    let cli = |arguments: &[&str]| {
        let mut command = binaries::strowger();
        command.env("STROWGER_API", api.base()).env("STROWGER_TOKEN_FILE", mount_point.join("data/admin.token"));
        binaries::run(command.current_dir(&dir).args(arguments))
    };
    std::fs::write(dir.path().join("site.toml"), SITE).expect("writable");
    let (code, _, err) = cli(&["site", "apply", "site.toml"]);
    assert_eq!(code, 0, "{err}");
    let fill = |free_mb: u64, code: &str| {
        disk.fill_leaving(free_mb);
        eventually(DEADLINE, code, || api.list("/v1/alarms")?.into_iter().find(|alarm| alarm["code"] == code));
    };
    let server = SocketAddr::from(([127, 0, 0, 1], 5060));
    let caller = Phone::new([127, 0, 0, 82].into(), "5550001", "", 440);
    eventually(DEADLINE, "the address is served", || caller.options(server));

    fill(80, "SW0122");
    leave_voicemail(&caller.call(server, "4000"));
    eventually(DEADLINE, "two seconds of voicemail can be exported", || {
        let message = api.list("/v1/mailboxes/1001")?.pop()?;
        let audio = api.download(&format!("/v1/messages/{}/sound", message["id"].as_str()?));
        audio.ok().filter(|wav| wav.len() > 32_000)
    });

    let device = Phone::at(([127, 0, 0, 60], 5080).into(), "1001", "", 700);
    let call = caller.call(server, "4001");
    let ringing = device.incoming(0, DEADLINE).expect("it rings");
    fill(30, "SW0126");
    ringing.answer();
    call.wait(DEADLINE, |_| call.audio().detects_tone(700)).expect("the call has audio");
    std::thread::sleep(Duration::from_secs(2));
    call.hang_up();
    eventually(DEADLINE, "the recording is marked as lost", || {
        api.list("/v1/recordings")?.pop().filter(|recording| recording["lost"] == true)
    });
    assert_eq!(api.list("/v1/mailboxes/1001").expect("a list")[0]["lost"], false);

    let checks: Vec<Value> = serde_json::from_str(&cli(&["--output", "json", "doctor"]).1).expect("JSON");
    for (name, result) in [
        ("callers reach your numbers", "wrong"),
        ("recordings have their sound", "note"),
        ("recordings are on two nodes", "note"),
    ] {
        assert!(checks.iter().any(|check| check["check"] == name && check["result"] == result), "{name}: {checks:#?}");
    }
    let (_, route, _) = cli(&["route", "test", "1001", "4000"]);
    assert!(route.contains("SW0126"), "{route}");

    let psap = Phone::at(([127, 0, 0, 50], 5070).into(), "+4930555001", "", 620);
    let refused = psap.call(server, "4000").ended(DEADLINE);
    assert_eq!(refused.and_then(|view| view.status), Some(503));
    let emergency = device.call(server, "112");
    psap.incoming(1, DEADLINE).expect("an emergency call goes out");
    emergency.hang_up();
    psap.call(server, "4000");
    device.incoming(2, DEADLINE).expect("the callback rings");
}
