//! An e-mail complaint that agents handle over three days, in Chromium. Each new day is simulated by restarting the
//! cluster with a later clock, because conversation timers ignore clock steps in a running cluster.

use std::path::Path;
use std::sync::LazyLock;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use strowger_tests::browser::{self, Browser, element};
use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use super::{ACCOUNT, PASSWORD, Provider, configure, field, post};

const SITE: &str = r#"signature = "{agent}\nAcme Support"
survey = "How did we do? Reply with a digit from 1 to 5."

[[client]]
name = "acme"
title = "Acme"
price = [{per = "email", amount = "2.50"}]

[[queue]]
name = "care"
client = "acme"

[[number]]
number = "4009"
target = "queue:care"
public = true

[[agent]]
id = "li"
name = "Li Na"
extension = "1003"
queues = ["care"]

[[agent]]
id = "tom"
name = "Tom Fuchs"
extension = "1004"
queues = ["care"]

[[trunk]]
name = "carrier"
destinations = ["sip:127.0.0.71:5070"]
sources = ["127.0.0.71/32"]
qualify_s = 0
"#;
const ANNA: &str = "anna@example.org";
const BEN: &str = "ben@example.org";
const SUPPLIER: &str = "parts@supplier.example";
const NUMBER: &str = "+493023125100";
const SUBJECT: &str = "Washing machine arrived with a cracked door";
const DRAFT: &str = "Dear Ms Meyer, good news:";
const PROMISE: &str = " we will fit a new door on Friday, free of charge.";
/// A browser script that draws a JPEG and returns it in Base64.
const PHOTO: &str = "{
    const canvas = Object.assign(document.createElement('canvas'), { width: 900, height: 600 });
    const pen = canvas.getContext('2d');
    for (const [colour, path] of [
        ['tan', 'M0 0H900V600H0'], ['white', 'M230 40H670V570H230'],
        ['slategray', 'M450 190a150 150 0 1 0 1 0'], ['white', 'M370 230l100 80-20 50 90 90-110-85 20-50'],
    ]) { pen.fillStyle = colour; pen.fill(new Path2D(path)); }
    canvas.toDataURL('image/jpeg').split(',')[1] }";
const DAY_S: u64 = 86_400;

/// The start of the scenario: 10:00 on the next day for which all three days fall in the same month, so that a single
/// monthly statement covers them.
static FIRST_DAY: LazyLock<UtcTime> = LazyLock::new(|| {
    let today = UtcTime { secs: UtcTime::now().secs / DAY_S * DAY_S + 10 * 3_600 };
    let mut days = (1..=3).map(|n| today.plus(n * DAY_S));
    days.find(|day| day.date()[..7] == day.plus(2 * DAY_S).date()[..7]).expect("a month is longer than three days")
});

#[test]
#[ignore = "make test-long PART=browser"]
fn three_day_complaint_is_one_conversation() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let (mut cluster, provider) = Provider::start_on(|site| {
        Cluster::start_with_env(site, |dir| FakeClock::starting_at(dir, *FIRST_DAY).environment().to_vec())
    });
    let account = ACCOUNT.replace("\"main\"", "\"care\"");
    configure(&cluster, &format!("{account}{PASSWORD}{SITE}"));
    let customer = json!({"name": "Anna Meyer", "numbers": [NUMBER], "fields": {"email": ANNA}});
    post(&cluster, "/v1/customers", &customer);

    let mut li = sign_in(&cluster, &chromium, "li");
    let photo = receive_complaint(&provider, &mut li);
    reply_and_forward(&provider, &mut li, &photo);
    snooze_with_a_draft(&mut li);
    sign_out(li, "#owned-snoozed");

    start_day(&mut cluster, 2, &[1, 2, 3]);
    let mut li = sign_in(&cluster, &chromium, "li");
    receive_supplier_reply(&provider, &mut li);
    reply_across_a_node_kill(&mut cluster, &provider, &mut li);
    handle_bounce(&provider, &mut li);
    sign_out(li, "#owned-pending");

    start_day(&mut cluster, 3, &[2, 3]);
    take_the_call(&cluster, &mut sign_in(&cluster, &chromium, "tom"));
    resend_and_close(&provider, &mut sign_in(&cluster, &chromium, "li"));
    answer_the_survey(&cluster, &provider);
    assert_counted_once(&cluster);
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

fn start_day(cluster: &mut Cluster, day: u64, running: &[u64]) {
    for node in running {
        cluster.kill(*node);
    }
    let variables = FakeClock::starting_at(&cluster.dir(), FIRST_DAY.plus((day - 1) * DAY_S)).environment();
    cluster.restart_all_with(&variables.each_ref().map(|(name, value)| (name.as_str(), value.as_str())));
    println!("day {day}");
}

/// Signs an agent in with a fresh browser profile, so any state that survives between shifts must come from the
/// cluster.
fn sign_in(cluster: &Cluster, chromium: &Path, agent: &str) -> Browser {
    let (code, token, error) = cluster.command(&["token", "create", "--role", "agent", "--agent", agent]);
    assert_eq!(code, 0, "{error}");
    let mut page = Browser::start(chromium, (1366, 680));
    page.resize((1366, 680));
    page.open(&format!("{}/agent#token={}", cluster.api(1).base(), token.trim()));
    page.click("#do-sign_in");
    page.wait_for_text(DEADLINE, "Sign out");
    page
}

fn sign_out(mut page: Browser, list: &str) {
    page.wait_for_text_in(DEADLINE, list, SUBJECT);
    page.click("#do-sign_out");
    page.wait_for_text_in(DEADLINE, "#state", "Signed out");
    page.wait_for_text_in(DEADLINE, list, SUBJECT);
}

/// Waits for a property of an element to have a value.
pub(super) fn await_property(page: &mut Browser, selector: &str, property: &str, value: impl Into<Value>) {
    let (script, value) = (format!("{}?.{property}", element(selector)), value.into());
    eventually(DEADLINE, &format!("{script} is {value}"), || (page.eval(&script) == value).then_some(()));
}

/// Waits until the top of an element is on screen, without scrolling to it.
fn await_in_view(page: &mut Browser, selector: &str) {
    let script = format!(
        "{{ const one = {}, {{ x, y }} = one.getBoundingClientRect(); one.contains(document.elementFromPoint(x + 9, y + 9)) }}",
        element(selector)
    );
    eventually(DEADLINE, &format!("{selector} is in view"), || (page.eval(&script) == true).then_some(()));
}

/// Builds a reply to a sent e-mail, with `text` above the quoted original.
fn reply_to(from: &str, parent: &Value, text: &str) -> String {
    format!(
        "From: {from}\nTo: support@example.com\nSubject: Re: {SUBJECT}\nMessage-ID: <{}@example.org>\n\
         In-Reply-To: {}\nContent-Type: text/plain; charset=utf-8\n\n\
         {text}\n\nOn Monday, Acme Support <support@example.com> wrote:\n> {}\n",
        field(parent, "queue_id"),
        field(parent, "message-id"),
        field(parent, "text").lines().collect::<Vec<_>>().join("\n> ")
    )
}

fn receive_complaint(provider: &Provider, li: &mut Browser) -> Vec<u8> {
    let photo = li.eval(PHOTO);
    let photo = photo.as_str().expect("Base64");
    let quotation = "> Terms of delivery\n".repeat(60);
    provider.deliver(format!(
        "From: Anna Meyer <{ANNA}>\nTo: support@example.com\nCc: Ben Meyer <{BEN}>\nSubject: {SUBJECT}\n\
         Message-ID: <complaint@example.org>\nContent-Type: multipart/mixed; boundary=b\n\n\
         --b\n\nOrder 4711 came today, and the glass of the door is cracked. Please see the photo.\n\
         My husband is in copy.\n\nOn Friday, Acme Shop <shop@example.com> wrote:\n{quotation}\
         --b\nContent-Type: image/jpeg\nContent-Disposition: attachment; filename=door.jpg\n\
         Content-Transfer-Encoding: base64\n\n{photo}\n--b--\n"
    ));
    li.click("#accept");
    await_property(li, ":focus", "id", "reply");
    await_property(li, "#reply-cc", "value", BEN);
    await_property(li, "#transcript img", "naturalWidth", 900);
    await_in_view(li, "#transcript .prose");
    li.wait_for_text_in(DEADLINE, ".mail-head", &format!("Cc: {BEN}"));
    assert!(!li.text().contains("Terms of delivery"));
    li.assert_accessible("complaint-1-mail");
    li.click(".fold");
    li.wait_for_text(DEADLINE, "Terms of delivery");
    li.click(".fold");
    BASE64_STANDARD.decode(photo).expect("Base64")
}

fn reply_and_forward(provider: &Provider, li: &mut Browser, photo: &[u8]) {
    li.fill("#reply", "I am sorry about that. I will ask our supplier for a new door.");
    li.click("#send");
    let reply = provider.expect_sent("I am sorry");
    assert_eq!(reply["rcpt_to"], json!([ANNA, BEN]));
    for part in ["Li Na\r\nAcme Support", "> Order 4711"] {
        assert!(field(&reply, "text").contains(part), "{reply}");
    }

    li.click("#mode-forward");
    li.type_text(SUPPLIER);
    li.fill("#reply", "Can you send a new door, and at what price?");
    li.wait_for_text_in(DEADLINE, "#audience", "Not to the customer");
    li.wait_for_text_in(DEADLINE, "#editor", "Saved");
    li.reload();
    await_property(li, "#reply-to", "value", SUPPLIER);
    li.wait_for_text_in(DEADLINE, "#reply-source", "door.jpg");
    li.assert_accessible("complaint-2-forward");
    li.click("#send");
    let forward = provider.expect_sent("Can you send");
    assert_eq!(forward["rcpt_to"], json!([SUPPLIER]));
    assert_eq!(forward["files"], json!({"door.jpg": hex::encode(photo)}));
    li.wait_for_text_in(DEADLINE, ".side .delivery", "Sent");
}

fn snooze_with_a_draft(li: &mut Browser) {
    li.fill("#reply", DRAFT);
    li.wait_for_text_in(DEADLINE, "#editor", "Saved");
    li.click("#thread-snooze");
    li.wait_for_text_in(DEADLINE, "#choice-3", "Tomorrow");
    li.assert_accessible("complaint-3-snooze");
    li.click("#choice-3");
    li.wait_for_text_in(DEADLINE, "#owned-snoozed", "09:00");
    li.assert_accessible("complaint-4-snoozed");
}

fn receive_supplier_reply(provider: &Provider, li: &mut Browser) {
    li.wait_for_text_in(DEADLINE, ".offered", "Snooze ended");
    li.click("#accept");
    await_property(li, "#reply", "value", DRAFT);
    let forward = provider.expect_sent("Can you send");
    provider.deliver(reply_to(
        &format!("Parts Desk <{SUPPLIER}>"),
        &forward,
        "It ships today. Your trade price is 38 euros.",
    ));
    li.wait_for_text_in(DEADLINE, ".customer.side", "trade price");
    await_in_view(li, ".customer.side .prose");
    await_property(li, "#reply-to", "value", ANNA);
    li.assert_accessible("complaint-5-supplier");
}

fn reply_across_a_node_kill(cluster: &mut Cluster, provider: &Provider, li: &mut Browser) {
    cluster.kill(1);
    li.fill("#reply", PROMISE);
    li.click("#send-pending");
    li.wait_for_text_in(DEADLINE, "#owned-pending", SUBJECT);
    let reply = provider.expect_sent(&format!("{DRAFT}{PROMISE}"));
    assert_eq!(reply["rcpt_to"], json!([ANNA, BEN]));
    for secret in [SUPPLIER, "price"] {
        assert!(!reply.to_string().contains(secret), "{reply}");
    }
}

fn handle_bounce(provider: &Provider, li: &mut Browser) {
    provider.deliver(format!(
        "From: MAILER-DAEMON\nContent-Type: multipart/report; report-type=delivery-status; boundary=b\n\n\
         --b\n\nSorry\n--b\nContent-Type: message/delivery-status\n\nReporting-MTA: dns; example.org\n\n\
         Final-Recipient: rfc822; {ANNA}\nAction: failed\nStatus: 5.2.2\nDiagnostic-Code: smtp; 552 mailbox full\n\
         --b\nContent-Type: text/rfc822-headers\n\nMessage-ID: {}\n--b--\n",
        field(&provider.expect_sent(DRAFT), "message-id")
    ));
    li.wait_for_text_in(DEADLINE, ".offered", "Delivery failed");
    li.click("#accept");
    li.wait_for_text_in(DEADLINE, "#transcript .error", &format!("Not delivered to {ANNA}"));
    await_in_view(li, "#transcript .resend");
    li.assert_accessible("complaint-6-bounce");
    li.fill("#thread-note", "Her mailbox is full. I will resend tomorrow.");
    li.click("#thread-pending");
}

fn take_the_call(cluster: &Cluster, tom: &mut Browser) {
    let phone = Phone::new([127, 0, 0, 67].into(), "1004", &cluster.password("1004"), 440);
    phone.set_policy(Policy::Ring);
    assert_eq!(phone.register(cluster.service(1), 600), Some(200));
    let anna = Phone::new([127, 0, 0, 71].into(), NUMBER, "", 620);
    let call = anna.call(cluster.service(1), "4009");
    let ringing = phone.incoming(0, DEADLINE).expect("the phone rings");
    ringing.answer();
    tom.wait_for_text_in(DEADLINE, "#state", "On call");
    tom.wait_for_text_in(DEADLINE, "#contacts", SUBJECT);
    tom.assert_accessible("complaint-7-call");
    tom.click("#contacts .past");
    for text in ["Order 4711", "trade price", PROMISE, "Internal note · Li Na", "I will resend tomorrow"] {
        tom.wait_for_text_in(DEADLINE, "#viewer", text);
    }
    assert!(!tom.text().contains("Resend"), "the viewer is read-only");
    tom.assert_accessible("complaint-8-history");
    tom.click("#viewer .preview");
    await_property(tom, "#viewer img", "naturalWidth", 900);
    call.hang_up();
    ringing.ended(DEADLINE).expect("the call ends");
}

fn resend_and_close(provider: &Provider, li: &mut Browser) {
    li.click("#owned-pending .item");
    await_property(li, ":focus", "id", "reply");
    li.wait_for_text_in(DEADLINE, "#transcript", "mailbox full");
    li.select_language("zh");
    li.assert_accessible("complaint-9-pending-zh");
    li.select_language("en");
    li.click("#thread-resume");
    await_property(li, "#thread-resume", "id", Value::Null);
    li.click("#transcript .resend");
    await_property(li, "#transcript .resend", "type", Value::Null);
    li.fill("#reply", "As agreed by phone, our fitter comes at ten.");
    li.click("#send-close");
    li.wait_for_text(DEADLINE, "None active");
    provider.expect_sent("As agreed");
}

fn answer_the_survey(cluster: &Cluster, provider: &Provider) {
    let survey = provider.expect_sent("How did we do?");
    provider.deliver(reply_to(ANNA, &survey, "5\n\nSent from my iPhone"));
    let conversations = eventually(DEADLINE, "the score is recorded", || {
        let conversations = cluster.any_api().list("/v1/interactions?state=all")?;
        conversations.iter().any(|conversation| conversation["score"] == 5).then_some(conversations)
    });
    assert_eq!(conversations.len(), 1, "{conversations:?}");
    assert_eq!(conversations[0]["close_reason"], "resolved");
    let recipients: Value = provider.sent().iter().map(|message| message["rcpt_to"].clone()).collect();
    // The reply, the forward, the bounced reply and its retry, the last reply, and one survey.
    assert_eq!(recipients, json!([[ANNA, BEN], [SUPPLIER], [ANNA, BEN], [ANNA], [ANNA, BEN], [ANNA]]));
}

fn assert_counted_once(cluster: &Cluster) {
    let stats = cluster.command_list(&["stats", "--channel", "email", "--queue", "care", "--last", "4d"]);
    assert_eq!(stats.len(), 1, "{stats:?}");
    for name in ["offered", "answered", "handled"] {
        assert_eq!(stats[0][name], 1, "{name} in {stats:?}");
    }
    let statement = cluster.any_api().get("/v1/clients/acme/statements/now").expect("a response").json;
    let charge = &statement["prices"][0];
    assert_eq!(json!([charge["per"], charge["units"], statement["total"]]), json!(["email", 1, "2.50"]), "{statement}");
}
