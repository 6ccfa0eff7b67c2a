//! A drain is lossless: no ringing, answering or established call notices it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::rng::SeededRng;

fn phone(cluster: &Cluster, extension: u16) -> Phone {
    let (user, host) = (extension.to_string(), u8::try_from(extension - 920).expect("an extension of the fixture"));
    let phone = Phone::new([127, 0, 0, host].into(), &user, &cluster.password(&user), 440);
    assert_eq!(phone.register(cluster.service(0), 3_600), Some(200));
    phone
}

fn run(cluster: &Cluster, arguments: &[&str]) -> String {
    let (code, out, err) = cluster.command(arguments);
    assert_eq!(code, 0, "{arguments:?}: {out}{err}");
    out
}

/// Drains the holder of one service address repeatedly, while two extensions and an agent are called without pause.
fn drain_under_calls(drains: usize) {
    let cluster = Cluster::start("basic.toml");
    let (service, is_done) = (cluster.service(0), AtomicBool::new(false));
    let lines = [(1011, "1003", 1003), (1012, "1004", 1004), (1013, "4008", 1001)];
    let lines = lines.map(|(caller, number, callee)| (phone(&cluster, caller), number, phone(&cluster, callee)));
    run(&cluster, &["agent", "sign-in", "a1"]);
    let call_repeatedly = |seed, (caller, number, callee): &(Phone, &str, Phone)| {
        let (mut rng, mut count) = (SeededRng::new(seed), 0);
        while !is_done.load(Ordering::Relaxed) {
            // Short ring times put many answers right at the moment of a move.
            callee.set_policy(Policy::Answer { after: Duration::from_millis(rng.between(0, 600)), talk_time: None });
            let call = caller.call(service, number);
            let answered = callee.incoming(count, DEADLINE).unwrap_or_else(|| panic!("{number}: {:?}", call.view()));
            assert!(call.answered(DEADLINE) && answered.answered(DEADLINE), "{:?} {:?}", call.view(), answered.view());
            let has_audio = answered.wait(DEADLINE, |view| view.ended.is_some() || answered.audio().detects_tone(440));
            assert!(has_audio.is_some_and(|view| view.ended.is_none()), "{:?} {:?}", call.view(), answered.view());
            call.hang_up();
            assert!(answered.ended(DEADLINE).is_some_and(|view| view.byes > 0), "{:?}", answered.view());
            count += 1;
            assert_eq!(callee.calls().len(), count, "{number} was rung again");
        }
        count
    };
    let calls: usize = std::thread::scope(|scope| {
        let callers =
            Vec::from_iter((1..).zip(&lines).map(|(seed, line)| scope.spawn(move || call_repeatedly(seed, line))));
        let drained = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            let mut rng = SeededRng::new(9);
            for _ in (0..drains).take_while(|_| callers.iter().all(|caller| !caller.is_finished())) {
                std::thread::sleep(Duration::from_millis(rng.between(100, 700)));
                let node = cluster.holder(service);
                run(&cluster, &["node", "drain", &node.to_string()]);
                assert!(cluster.leader() != node && cluster.holder(service) != node);
                run(&cluster, &["node", "undrain", &node.to_string()]);
            }
        }));
        is_done.store(true, Ordering::Relaxed);
        let calls = callers.into_iter().map(|caller| caller.join().expect("no call is harmed")).sum();
        drained.expect("every drain succeeds");
        calls
    });
    let cdrs =
        eventually(DEADLINE, "every call has a CDR", || cluster.any_api().cdrs().filter(|cdrs| cdrs.len() == calls));
    let is_clean =
        |cdr: &&Value| cdr["disposition"] == "answered" && cdr["legs"].as_array().is_some_and(|legs| legs.len() == 2);
    assert_eq!(cdrs.iter().find(|cdr| !is_clean(cdr)), None);
    println!("{calls} calls through {drains} drains");
}

#[test]
fn drains_drop_and_redial_nobody() {
    drain_under_calls(5);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn hundred_drains_drop_and_redial_nobody() {
    drain_under_calls(100);
}

#[test]
fn drill_reports_moved_calls_and_refuses_without_redundancy() {
    let mut cluster = Cluster::start("basic.toml");
    let (caller, callee) = (phone(&cluster, 1011), phone(&cluster, 1003));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let calls: Vec<Call> = [(0, "1003"), (1, "4008"), (2, "4008")]
        .map(|(index, number)| caller.call(cluster.service(index), number))
        .into();
    eventually(DEADLINE, "one call is connected and two wait", || {
        let waiting = cluster.any_api().list("/v1/calls")?.iter().filter(|call| call["position"].is_u64()).count();
        (waiting == 2 && calls[0].view().answered.is_some()).then_some(())
    });
    let rows = cluster.command_list(&["cluster", "drill"]);
    let column = |name: &str| Vec::from_iter(rows.iter().map(|row| row[name].as_u64()));
    assert_eq!(column("calls_lost"), [Some(0); 3], "{rows:?}");
    assert_eq!((column("waiting"), column("positions_kept")), (vec![Some(2); 3], vec![Some(2); 3]), "{rows:?}");
    assert!(column("calls_moved").into_iter().flatten().sum::<u64>() >= 3, "{rows:?}");
    assert!(rows.iter().all(|row| (row["calls_moved"] == 0) == row["audio_gap_ms"].is_null()), "{rows:?}");
    assert!(calls.iter().all(|call| call.view().ended.is_none()));
    assert!(cluster.command_list(&["node", "list"]).iter().all(|node| node["state"] == "up"));

    cluster.kill(3);
    let (code, _, err) = cluster.command(&["cluster", "drill"]);
    assert!(code == 1 && err.contains("SW0914") && err.contains("node_3"), "{err}");
}
