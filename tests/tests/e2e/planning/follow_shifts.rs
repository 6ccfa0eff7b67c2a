//! Agents whom the shift plan signs in and out.

use strowger_tests::clock::UtcTime;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

#[test]
fn a_shift_signs_in_only_agents_who_follow_it() {
    let cluster = Cluster::single("basic.toml");
    assert_eq!(cluster.command(&["site", "set", "agent.a1.follow_shifts=true"]).0, 0);
    // Two days, in case midnight passes.
    let days = [0, 86_400].map(|seconds| UtcTime::now().plus(seconds).date());
    let rows = ["a1", "a2"].map(|agent| days.each_ref().map(|day| format!("{agent},{day},00:00,24:00\n")).concat());
    let file = cluster.dir().join("shifts.csv");
    std::fs::write(&file, format!("agent,date,start,end\n{}", rows.concat())).expect("writable");
    let (code, _, err) = cluster.command(&["shift", "import", &file.to_string_lossy()]);
    assert_eq!(code, 0, "{err}");
    eventually(DEADLINE, "a1 is signed in", || {
        let agents = cluster.command_list(&["agent", "list"]);
        assert_eq!(agents[1]["state"], "signed_out");
        (agents[0]["state"] != "signed_out").then_some(())
    });
}
