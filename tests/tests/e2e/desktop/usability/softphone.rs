//! A softphone call survives page reloads and tab changes.

use std::time::Duration;

use serde_json::Value;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::poll::{DEADLINE, eventually};

use super::{LATENCY, await_true};
use crate::desktop::shift::{await_state, open_desktop, start_softphone, wait_for_two_way_audio};

fn only_call(cluster: &Cluster) -> Value {
    eventually(DEADLINE, "one call", || cluster.any_api().list("/v1/calls").filter(|calls| calls.len() == 1)?.pop())
}

#[test]
#[ignore = "make test-long PART=browser"]
fn call_survives_reloads_and_moves_between_tabs() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let mut cluster = Cluster::start("desktop.toml");
    let mut caller = Baresip::start(&Account {
        address: [127, 0, 0, 67].into(),
        port: 0,
        server: Some(cluster.service(1)),
        user: "1004",
        password: &cluster.password("1004"),
        transport: "udp",
        tone_hz: 440,
        auto_answer: false,
    });
    assert!(caller.wait_registered(DEADLINE), "{}", caller.log());
    let mut first = open_desktop(&cluster, &chromium);
    start_softphone(&mut first);
    first.shortcut("i");
    await_state(&mut first, "Ready");
    let mut second = first.new_tab();
    let url = first.eval("`${location.href}#token=${sessionStorage.token}`");
    second.open(url.as_str().expect("a URL"));
    second.wait_for_text(DEADLINE, "Use here");
    second.assert_accessible("second-tab");

    caller.dial(&format!("sip:4008@{}", cluster.service(1).ip()));
    first.wait_for_text_in(DEADLINE, "#phone-state", "ringing");
    first.click("#do-answer");
    wait_for_two_way_audio(&mut first, &caller);
    let call = only_call(&cluster);
    first.click("#do-mute");
    first.click("#do-hold");
    first.wait_for_text(DEADLINE, "Resume");
    first.reload();
    first.wait_for_text_in(DEADLINE, "#phone-state", "on call");
    first.click("#do-unmute");
    first.click("#do-resume");
    wait_for_two_way_audio(&mut first, &caller);

    start_softphone(&mut second);
    first.wait_for_text(DEADLINE, "Use here");
    wait_for_two_way_audio(&mut second, &caller);
    second.open("about:blank");
    first.wait_for_text_in(DEADLINE, "#phone-state", "on call");
    wait_for_two_way_audio(&mut first, &caller);

    first.set_latency(LATENCY);
    first.reload();
    first.wait_for_text_in(DEADLINE, "#phone-state", "on call");
    wait_for_two_way_audio(&mut first, &caller);
    assert_eq!(only_call(&cluster)["id"], call["id"]);

    first.set_latency(Duration::ZERO);
    first.open("about:blank");
    eventually(DEADLINE, "the caller is requeued", || (only_call(&cluster)["state"] != call["state"]).then_some(()));
    first.open(url.as_str().expect("a URL"));
    resumed_call_survives_failover(&mut cluster, &mut first, &mut caller);
}

fn resumed_call_survives_failover(cluster: &mut Cluster, page: &mut Browser, caller: &mut Baresip) {
    await_true(
        page,
        "document.querySelector('#do-ready, #do-done')?.click(); document.getElementById('phone-state')?.innerText == 'ringing'",
    );
    page.click("#do-answer");
    wait_for_two_way_audio(page, caller);
    page.reload();
    wait_for_two_way_audio(page, caller);
    let owner = only_call(cluster)["node"].clone();
    cluster.kill(node_number(&owner).expect("a node"));
    eventually(DEADLINE, "the call fails over", || (only_call(cluster)["node"] != owner).then_some(()));
    wait_for_two_way_audio(page, caller);
    caller.hang_up();
    page.wait_for_text_in(DEADLINE, "#phone-state", "ready");
}
