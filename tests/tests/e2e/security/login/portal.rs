//! The user portal in Chromium.

use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{PASSWORD, cli};

fn submit(page: &mut Browser, selector: &str, text: &str) {
    page.fill(selector, text);
    page.press("Enter");
}

/// Waits until extension 1005 has this value at a JSON pointer.
fn await_setting(cluster: &Cluster, pointer: &str, expected: impl Into<serde_json::Value>) {
    let expected = expected.into();
    eventually(DEADLINE, pointer, || {
        let extensions = cluster.any_api().list("/v1/extensions")?;
        (extensions.first()?.pointer(pointer)? == &expected).then_some(())
    });
}

#[test]
#[ignore = "make test-long PART=browser"]
fn portal_features_work_until_user_is_disabled() {
    let chromium = browser::install().expect("Chromium");
    let mut cluster = Cluster::start("portal.toml");
    let [ben, colleague] = [("1006", 67), ("1007", 68)].map(|(number, host)| {
        let address = format!("127.0.0.{host}").parse().expect("an address");
        let phone = Phone::new(address, number, &cluster.password(number), 440);
        assert_eq!(phone.register(cluster.service(1), 600), Some(200));
        phone
    });
    let message = ben.call(cluster.service(1), "1005");
    let page = &mut Browser::start(&chromium, (1_366, 768));
    page.open(&cli(&cluster, "user add anna --extension 1005"));
    page.wait_for_text(DEADLINE, "New password");
    page.fill("#new-password", PASSWORD);
    submit(page, "#repeat-password", PASSWORD);
    page.wait_for_text(DEADLINE, "Anna Meyer · 1005");

    submit(page, "#forwarding_busy", "1007");
    await_setting(&cluster, "/forwards/busy", "1007");
    submit(page, "#follow_me_numbers", "1007");
    await_setting(&cluster, "/follow_me/numbers/0", "1007");
    // Wait for the voicemail greeting to play and a few seconds of the caller's tone to be recorded.
    std::thread::sleep(std::time::Duration::from_secs(14));
    message.hang_up();
    page.wait_for_text_in(DEADLINE, "#voicemail", "1006");
    page.wait_for_text_in(DEADLINE, "#history", "Missed");
    page.click("#voicemail [title=Keep]");
    page.wait_for_text_in(DEADLINE, "#voicemail", "kept");
    page.click("#voicemail [title=Play]");
    eventually(DEADLINE, "playback", || {
        (page.eval("document.querySelector('audio')?.currentTime > 0") == true).then_some(())
    });

    page.click("#phone-on");
    page.wait_for_text_in(DEADLINE, "#phone-state", "ready");
    submit(page, "#number", "1006");
    ben.incoming(1, DEADLINE).expect("the softphone's call").answer();
    page.wait_for_text_in(DEADLINE, ".call-bar", "Transfer");
    page.assert_accessible("portal");
    cluster.kill(1);
    page.wait_for_text(DEADLINE, "Reconnected");
    page.click("#do-hold");
    page.wait_for_text_in(DEADLINE, ".call-bar", "On hold");
    page.click("#do-transfer");
    submit(page, "#target", "1007");
    colleague.incoming(0, DEADLINE).expect("the transferred call").answer();

    page.resize((400, 700));
    page.assert_accessible("portal-narrow");
    eventually(DEADLINE, "the call bar disappears", || {
        (page.eval("!document.querySelector('.call-bar')") == true).then_some(())
    });
    page.click("#dnd");
    await_setting(&cluster, "/do_not_disturb", true);
    page.click("#voicemail [title=Delete]");
    page.click("#choice-1");
    page.wait_for_text(DEADLINE, "No messages.");
    cli(&cluster, "user disable anna");
    await_setting(&cluster, "/registrations", 0);
    page.wait_for_text(DEADLINE, "Forgot your password?");
}
