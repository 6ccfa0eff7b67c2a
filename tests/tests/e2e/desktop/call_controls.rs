//! The agent desktop's screen pop URL, secure DTMF capture and conference, in Chromium.

use std::time::Duration;

use strowger_tests::browser;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::desktop::shift::{await_state, open_desktop};

const CARD_NUMBER: &str = "4111111111111111";

#[test]
#[ignore = "make test-long PART=browser"]
fn desktop_supports_screen_pop_secure_dtmf_and_conference() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = Cluster::start("call-controls.toml");
    let crm = browser::serve_page("127.0.0.1:8099", "<script>window.close()</script>");
    let [agent, colleague, customer] =
        [(67, "1001", 440), (68, "1002", 620), (69, "1003", 800)].map(|(host, extension, hz)| {
            let phone = Phone::new([127, 0, 0, host].into(), extension, &cluster.password(extension), hz);
            assert_eq!(phone.register(cluster.service(1), 600), Some(200));
            phone
        });
    agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let mut page = open_desktop(&cluster, &chromium);
    page.click("#do-sign_in");
    let call = customer.call(cluster.service(1), "4008");
    assert_eq!(crm.recv_timeout(DEADLINE).as_deref(), Ok("GET /crm?phone=1003&queue=main HTTP/1.1"));

    page.click("#do-secret");
    await_state(&mut page, "Secure DTMF");
    for digit in CARD_NUMBER.chars() {
        let body = format!("Signal={digit}\r\nDuration=100\r\n");
        assert_eq!(call.info("application/dtmf-relay", &body), Some(200));
    }
    assert!(!page.wait_for_text(DEADLINE, "Card number: valid").contains(CARD_NUMBER));

    page.click("#do-conference");
    page.fill("#destination", "1002");
    page.press("Enter");
    let third = colleague.incoming(0, DEADLINE).expect("the colleague's phone rings");
    page.wait_for_text_in(DEADLINE, "#conference", "1002 · Ringing");
    third.answer();
    await_state(&mut page, "In conference");
    page.assert_accessible("conference");
    page.click("#do-hang_up");
    eventually(DEADLINE, "the other two parties stay connected", || {
        (call.audio().detects_tone(620) && third.audio().detects_tone(800)).then_some(())
    });
}
