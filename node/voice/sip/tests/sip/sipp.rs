//! SIPp as an independent phone, in both directions. Skipped where SIPp is not installed.

use crate::common::{Events, SDP, sdp, test_ua, test_ua_with};
use std::process::{Command, Stdio};
use strowger_sip::leg::{Leg, LegEvent};
use strowger_sip::timer::Intervals;

fn is_sipp_installed() -> bool {
    Command::new("sipp")
        .arg("-v")
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status()
        .inspect_err(|_| strowger_tests::prerequisite::missing("SIPp"))
        .is_ok()
}

async fn drive_call(leg: Leg, mut events: Events) {
    loop {
        match events.next().await {
            LegEvent::Ended { .. } => return,
            LegEvent::Answered { .. } => {
                leg.ack(None).unwrap();
                leg.bye(Some(16)).unwrap();
            }
            LegEvent::Failed { status, .. } => panic!("failed with {status}"),
            _ => {}
        }
    }
}

#[tokio::test]
async fn inbound_calls_from_sipp() {
    if !is_sipp_installed() {
        return;
    }
    let ua = test_ua_with(false, |config| config.intervals = Intervals::default());
    let dir = std::env::temp_dir();
    let mut sipp = tokio::process::Command::new("sipp")
        .args(["-sn", "uac", "-i", "127.0.0.1", "-m", "60", "-r", "60", "-d", "20"])
        .args(["-timeout", "12s", "-timeout_error", "-nostdin"])
        .arg(ua.address.to_string())
        .current_dir(dir)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let serve = async {
        loop {
            let (leg, events) = ua.incoming().await;
            leg.ring(180, None).unwrap();
            leg.answer(sdp(2)).unwrap();
            tokio::spawn(drive_call(leg, events));
        }
    };
    tokio::select! {
        () = serve => {}
        status = sipp.wait() => assert!(status.unwrap().success(), "every call must succeed"),
    }
}

#[tokio::test]
async fn outbound_calls_to_sipp() {
    if !is_sipp_installed() {
        return;
    }
    let ua = test_ua();
    let probe = crate::common::ScriptedPeer::new().await;
    let address = probe.address();
    drop(probe);
    let mut sipp = tokio::process::Command::new("sipp")
        .args(["-sn", "uas", "-i", "127.0.0.1", "-p", &address.port().to_string()])
        .args(["-m", "20", "-timeout", "12s", "-timeout_error", "-nostdin"])
        .current_dir(std::env::temp_dir())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let calls = async {
        // SIPp takes a moment to start listening; the INVITE is retransmitted until then.
        for _ in 0..20 {
            let (leg, events) = ua.call(address, Some(SDP.to_owned()));
            drive_call(leg, events).await;
        }
    };
    calls.await;
    assert!(sipp.wait().await.unwrap().success());
}
