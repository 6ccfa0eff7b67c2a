//! Drafts, merge, assignment, spam and bulk commands in the agent's inbox, in Chromium.

use serde_json::{Value, json};
use strowger_tests::browser::{self, Browser};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::complaint::await_property;
use super::{ACCOUNT, PASSWORD, Provider, configure, expect_received, mail, path, post};
use crate::desktop::shift::open_desktop;

struct Shift {
    page: Browser,
    provider: Provider,
    cluster: Cluster,
}

#[test]
#[ignore = "make test-long PART=browser"]
fn agent_triages_mail_without_losing_input() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let (cluster, provider) = Provider::start_on(Cluster::single);
    configure(&cluster, &format!("{ACCOUNT}{PASSWORD}"));
    let mut page = open_desktop(&cluster, &chromium);
    page.resize((1366, 680));
    page.click("#do-sign_in");
    let mut shift = Shift { page, provider, cluster };
    shift.merge_and_assign();
    shift.undo_spam_and_recover_a_note();
    shift.correct_a_recipient();
    shift.dismiss_and_close_in_bulk();
}

impl Shift {
    fn accept(&mut self, from: &str, text: &str) -> Value {
        self.provider.deliver(mail(from, "", text));
        self.page.click(".offered .go");
        self.page.wait_for_text_in(DEADLINE, "#transcript", text);
        await_property(&mut self.page, "#reply-to", "value", format!("{from}@example.org"));
        expect_received(&self.cluster, text)
    }

    fn await_field(&self, path: &str, name: &str, value: &str) {
        eventually(DEADLINE, &format!("{name} of {path} is {value}"), || {
            (self.cluster.any_api().get(path).ok()?.json[name] == value).then_some(())
        });
    }

    fn merge_and_assign(&mut self) {
        let first = self.accept("anna", "first question");
        self.page.click("#thread-pending");
        self.accept("anna", "second question");
        self.page.press_each("ok, one moment");
        self.page.click("#thread-merge");
        self.page.click("#destinations .item");
        self.page.click("#choice-1");
        for text in ["first question", "second question"] {
            self.page.wait_for_text_in(DEADLINE, "#transcript", text);
        }
        await_property(&mut self.page, "#reply", "value", "ok, one moment");
        self.page.click("#discard");
        self.page.click("#choice-1");
        self.await_field(&path(&first, "/draft"), "text", "");
        self.page.click("#thread-assign");
        self.page.wait_for_text_in(DEADLINE, "dialog [value=a2]", "Signed out");
        self.page.assert_accessible("inbox-assign");
        self.page.click("dialog [value=a2]");
        self.await_field(&path(&first, ""), "owner", "a2");
    }

    fn undo_spam_and_recover_a_note(&mut self) {
        let offer = self.accept("shop", "special offer");
        self.page.click("#thread-spam");
        self.page.click("#choice-1");
        self.await_field(&path(&offer, ""), "close_reason", "spam");
        self.page.wait_for_text(DEADLINE, "None active");
        self.page.click("#tab-history");
        self.page.click(&format!("#tool .past[value={}]", offer["interaction"]));
        self.page.click("#viewer-open");
        self.page.fill("#thread-note", "They are our supplier");
        post(&self.cluster, &path(&offer, "/commands"), &json!({"type": "assign", "agent": "a2"}));
        self.page.click(".recovered button");
        await_property(&mut self.page, "dialog textarea", "value", "They are our supplier");
        self.page.press("Escape");
    }

    fn correct_a_recipient(&mut self) {
        self.accept("bob", "invoice please");
        self.page.fill("#reply-cc", "\"Lee, Carol\" <mistyped@example.org>; dan");
        self.page.fill("#reply", "Here it is");
        self.page.click("#send");
        self.page.wait_for_text_in(DEADLINE, "#notice", "invalid e-mail address \"dan\"");
        await_property(&mut self.page, "#reply", "value", "Here it is");
        self.page.eval("document.getElementById('reply-cc').focus()");
        self.page.type_text("@example.org");
        self.page.click("#send");
        self.page.click("#transcript .correct");
        self.page.select_dialog_field();
        self.page.type_text("carol@example.org");
        self.page.click("#submit");
        let expected = json!([["bob@example.org", "dan@example.org"], ["carol@example.org"]]);
        eventually(DEADLINE, "each recipient has one copy", || {
            let sent: Value = self.provider.sent().iter().map(|message| message["rcpt_to"].clone()).collect();
            (sent == expected).then_some(())
        });
        self.page.click("#thread-pending");
    }

    fn dismiss_and_close_in_bulk(&mut self) {
        self.accept("rejected", "any news");
        let page = &mut self.page;
        page.fill("#reply", "Not yet");
        page.click("#send");
        page.wait_for_text_in(DEADLINE, "#transcript .error", "No such user");
        page.click("#show-overview");
        page.click("#view-problems");
        page.click("#overview input");
        page.click("#bulk-dismiss");
        page.wait_for_text(DEADLINE, "1 of 1 done");
        assert_eq!(self.cluster.any_api().list("/v1/message-problems"), Some(Vec::new()));
        page.click("#view-open");
        page.click("#bulk-all");
        page.assert_accessible("inbox-overview");
        page.click("#bulk-close");
        page.wait_for_text(DEADLINE, "2 of 2 done");
        page.wait_for_text(DEADLINE, "None active");
    }
}
