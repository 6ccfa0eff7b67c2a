//! The invitation, account and login pages in Chromium.

use std::process::Command;

use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{PASSWORD, cli, stdout};

fn submit(page: &mut Browser, fields: &[(&str, &str)], result: &str) {
    for (selector, text) in fields {
        page.fill(selector, text);
    }
    page.press("Enter");
    page.wait_for_text(DEADLINE, result);
}

#[test]
fn user_accepts_invitation_enables_totp_and_logs_in() {
    let chromium = browser::install().expect("Chromium");
    browser::axe_source();
    let cluster = Cluster::single("basic.toml");
    let page = &mut Browser::start(&chromium, (1_366, 768));
    page.open(&cli(&cluster, "user add sue --role supervisor"));
    page.wait_for_text(DEADLINE, "New password");
    page.assert_accessible("invitation");
    submit(page, &[("#new-password", PASSWORD), ("#repeat-password", PASSWORD)], "Two-factor");
    assert_eq!(page.eval("document.cookie"), "");

    page.click("#totp-begin button");
    page.wait_for_text(DEADLINE, "Scan the QR code");
    page.assert_accessible("account");
    let secret = page.eval("document.querySelector('#secret').textContent");
    let code = |time| {
        stdout(Command::new("oathtool").args(["--totp", "--base32", "--now", time, secret.as_str().expect("a key")]))
    };
    submit(page, &[("#enable-password", PASSWORD), ("#code", &code("now"))], "login is on");
    page.click("#logout button");
    page.wait_for_text(DEADLINE, "Forgot your password?");

    page.select_language("zh");
    page.wait_for_text(DEADLINE, "用户名");
    submit(page, &[("#user", "sue"), ("#password", "wrong")], "用户名或密码不正确");
    page.assert_accessible("login-zh");
    // The wrong password is selected, so typing replaces it.
    page.type_text(PASSWORD);
    submit(page, &[], "验证码");
    submit(page, &[("#code", &code("30 seconds"))], "已开启");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn disabling_a_user_ends_the_session_and_the_softphone_registration() {
    let chromium = browser::install().expect("Chromium");
    let cluster = Cluster::single("customers.toml");
    let page = &mut Browser::start(&chromium, (1_366, 768));
    page.open(&cli(&cluster, "user add ann --role agent --agent a1"));
    page.wait_for_text(DEADLINE, "New password");
    let passwords = [("#new-password", PASSWORD), ("#repeat-password", PASSWORD)];
    submit(page, &passwords, "Signed out");
    page.click("#phone-on");
    let registrations = || cluster.any_api().list("/v1/registrations");
    eventually(DEADLINE, "the softphone registers", || registrations().filter(|rows| rows.len() == 1));
    cli(&cluster, "agent sign-in a1");
    let caller = Phone::new([127, 0, 0, 71].into(), "01020000010", "", 620);
    let call = caller.call(cluster.service(0), "4008");
    page.wait_for_text_in(DEADLINE, "#state", "Ringing");
    page.shortcut("Enter");
    page.wait_for_text_in(DEADLINE, "#state", "On call");

    cli(&cluster, "user disable ann");
    eventually(DEADLINE, "the caller is requeued", || {
        cluster.any_api().list("/v1/calls")?.pop().filter(|call| call["state"] == "queued")
    });
    assert_eq!(registrations(), Some(Vec::new()));
    page.wait_for_text(DEADLINE, "Forgot your password?");
    assert_eq!(registrations(), Some(Vec::new()));
    assert!(call.view().ended.is_none(), "{:?}", call.view());
}
