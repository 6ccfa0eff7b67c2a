//! The chat widget on another website, and the agent's inbox, in Chromium.

use std::path::Path;

use nix::sys::signal::Signal;
use serde_json::json;
use strowger_tests::browser::{self, Browser, element};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{add_customer, get, sign_in, start};
use crate::desktop::shift::{await_state, open_desktop};

const MARKUP: &str = "<img src=x onerror=alert(1)> 洗衣机漏水";
const ATTACH: &str = "{ const transfer = new DataTransfer(), input = document.getElementById('files');
    transfer.items.add(new File(['two years'], '保修.txt'));
    input.files = transfer.files;
    input.dispatchEvent(new Event('change')); }";
const PASTE: &str = "{ const canvas = document.createElement('canvas'), clipboardData = new DataTransfer();
    canvas.getContext('2d').fillRect(20, 20, 260, 110);
    canvas.toBlob((blob) => {
      clipboardData.items.add(new File([blob], 'leak.png', { type: blob.type }));
      const text = document.getElementById('strowger-chat').shadowRoot.getElementById('text');
      text.dispatchEvent(new ClipboardEvent('paste', { clipboardData }));
    }); }";
/// Holds back the response to `accept`. `releaseAccept()` resolves once the page has handled it.
const HOLD_ACCEPT: &str = "{ const { promise: released, resolve: release } = Promise.withResolvers();
    const { promise: handled, resolve: finish } = Promise.withResolvers();
    window.releaseAccept = () => (release(), handled);
    const { src } = document.querySelector('script[type=module]');
    import(new URL('desk/thread.js', src)).then(({ Thread: { prototype } }) => {
      const { command } = prototype;
      prototype.command = async function (...words) {
        prototype.command = command;
        const result = await command.apply(this, words);
        await released;
        setTimeout(finish);
        return result;
      };
    }); }";

fn widget(selector: &str) -> String {
    format!("#strowger-chat >>> {selector}")
}

/// A website with a strict content security policy, which embeds the widget of node 1.
fn open_shop(chromium: &Path, language: &str) -> Browser {
    let html = format!(
        r#"<!doctype html><html lang="{language}"><title>Shop</title>
        <meta http-equiv="Content-Security-Policy"
          content="default-src 'none'; script-src http:; connect-src http: ws:; require-trusted-types-for 'script'">
        <script async src="http://127.0.0.1:8080/chat/widget.js" data-chat="support"></script><h1>Appliances</h1>"#
    );
    browser::serve_page("127.0.0.1:8099", &html);
    let mut visitor = Browser::start(chromium, (800, 760));
    visitor.open("http://127.0.0.1:8099/");
    visitor.wait_for_text(DEADLINE, "Appliances");
    visitor
}

fn submit(page: &mut Browser, field: &str, text: &str) {
    page.fill(field, text);
    page.press("Enter");
}

#[test]
fn visitor_and_agent_chat_across_a_node_failure() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let mut cluster = start("");
    let customer = add_customer(&cluster);
    let mut agent = open_desktop(&cluster, &chromium);
    agent.resize((1366, 680));
    sign_in(&cluster, "a1");
    let mut visitor = open_shop(&chromium, "en");
    visitor.click(&widget("#launcher"));
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "online");
    visitor.fill(&widget("#name"), "Anna");
    submit(&mut visitor, &widget("#text"), MARKUP);
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "number 1");
    agent.wait_for_text_in(DEADLINE, "#transcript", MARKUP);
    agent.wait_for_text_in(DEADLINE, "#claim", "Unverified: Anna");
    agent.assert_accessible("chat-offer");
    agent.click("#accept");
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "Li Na");
    agent.wait_for_text_in(DEADLINE, "#presence", "Page: http://127.0.0.1:8099/");
    reply_from_a_reloaded_draft(&mut agent);
    visitor.reload();
    for text in [MARKUP, "Hello.\nWe deliver", "保修.txt"] {
        visitor.wait_for_text_in(DEADLINE, &widget("#transcript"), text);
    }

    cluster.kill(1);
    submit(&mut visitor, &widget("#text"), "Still there?");
    submit(&mut agent, "#reply", "Anything else?");
    agent.wait_for_text_in(DEADLINE, "#transcript", "Still there?");
    for text in ["Still there?", "Anything else?"] {
        visitor.wait_for_text_in(DEADLINE, &widget("#transcript"), text);
    }
    assert_eq!(visitor.eval(&format!("{}.children.length", element(&widget("#transcript")))), 4);
    wrap_up(&mut agent);
    visitor.click(&widget("input[value='5']"));
    visitor.assert_accessible("chat-survey");
    visitor.click(&widget("#survey button"));
    visitor.wait_for_text_in(DEADLINE, &widget("#notice"), "Thank you");
    let row = eventually(DEADLINE, "the score", || {
        Some(get(&cluster, "/v1/interactions?state=closed")[0].clone()).filter(|row| row["score"] == 5)
    });
    assert_eq!(json!([row["customer"], row["outcome"], row["note"]]), json!([customer, "order", "Sent the terms"]));
    assert_eq!(get(&cluster, "/v1/cases")["cases"][0]["id"], row["case"]);
    transfer_chat(&cluster, &mut agent);
}

fn reply_from_a_reloaded_draft(agent: &mut Browser) {
    agent.fill("#reply", "Hello.");
    agent.click("#canned");
    agent.type_text("deliver");
    agent.click("#tool details[open] button");
    agent.eval(ATTACH);
    agent.wait_for_text_in(DEADLINE, "#editor", "保修.txt");
    agent.wait_for_text_in(DEADLINE, "#editor", "Saved");
    agent.reload();
    agent.wait_for_text_in(DEADLINE, "#editor", "保修.txt");
    agent.click("#send");
}

fn wrap_up(agent: &mut Browser) {
    agent.click("#thread-find");
    submit(agent, "#customer-search", "Meyer");
    agent.click("#tool li button");
    agent.wait_for_text_in(DEADLINE, "h1", "Anna Meyer");
    agent.click("#thread-case");
    agent.click("#choice-2");
    submit(agent, "#subject", "It leaks");
    agent.wait_for_text_in(DEADLINE, "#thread-wrap-up", "Complaint: It leaks");
    agent.fill("#thread-note", "Sent the terms");
    agent.eval("document.getElementById('thread-outcome').focus()");
    agent.press("o");
    agent.select_language("zh");
    await_state(agent, "会话中");
    agent.assert_accessible("chat-zh");
    agent.select_language("en");
    agent.click("#thread-close");
}

fn transfer_chat(cluster: &Cluster, agent: &mut Browser) {
    sign_in(cluster, "a2");
    let mut visitor = Visitor::new(cluster.api(2).base(), 1);
    visitor.send_message("My invoice is wrong");
    // The response to `accept` arrives while the agent is typing the note.
    agent.eval(HOLD_ACCEPT);
    agent.click(".offered .go");
    agent.fill("#thread-note", "Charged");
    agent.eval("releaseAccept()");
    agent.type_text(" twice");
    agent.click("#thread-transfer");
    agent.wait_for_text_in(DEADLINE, "dialog", "Tom Fuchs");
    agent.assert_accessible("chat-transfer");
    agent.click("dialog [value=a2]");
    visitor.read_until(|frame| frame["agent"] == "Tom Fuchs").expect("transferred");
    assert_eq!(get(cluster, &format!("{}/messages", visitor.path()))[1]["text"], "Charged twice");
    assert_eq!(visitor.messages.len(), 1, "the note is internal");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn typing_images_and_presence_reach_the_other_side() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let cluster = start("");
    let mut agent = open_desktop(&cluster, &chromium);
    agent.resize((1366, 680));
    sign_in(&cluster, "a1");
    let mut visitor = open_shop(&chromium, "en");
    visitor.click(&widget("#launcher"));
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "online");
    visitor.eval(PASTE);
    visitor.wait_for_text_in(DEADLINE, &widget("#notice"), "with your first message");
    submit(&mut visitor, &widget("#text"), "It leaks");
    visitor.wait_for_text_in(DEADLINE, &widget("#activity"), "Waiting time: 0:");
    agent.wait_for_text_in(DEADLINE, "#presence", "Waiting for a reply");
    agent.click("#accept");
    let preview = format!("{}?.width", element(&widget("canvas")));
    eventually(DEADLINE, "both sides see the image", || {
        (visitor.eval(&preview) == 240 && agent.eval("document.querySelector('#transcript img')?.naturalWidth") == 300)
            .then_some(())
    });

    visitor.eval("document.body = document.body.cloneNode(true); history.pushState(null, '', '/cart?token=1')");
    agent.wait_for_text_in(DEADLINE, "#presence", "8099/cart");
    agent.fill("#reply", "One mo");
    visitor.wait_for_text_in(DEADLINE, &widget("#activity"), "Li Na is typing");
    visitor.assert_accessible("chat-picture");
    visitor.fill(&widget("#text"), "Also");
    agent.wait_for_text_in(DEADLINE, "#typing", "is typing");
    agent.assert_accessible("chat-presence");
    drop(visitor);
    agent.wait_for_text_in(DEADLINE, "#presence", "Visitor has left");
}

#[test]
#[ignore = "make test-long PART=browser"]
fn widget_never_blocks_the_page() {
    let Some(chromium) = browser::install() else {
        return;
    };
    browser::axe_source();
    let mut cluster = start("");
    cluster.signal(1, Signal::SIGSTOP);
    let mut visitor = open_shop(&chromium, "zh-CN");
    cluster.signal(1, Signal::SIGCONT);
    visitor.wait_for_text_in(DEADLINE, &widget("#launcher"), "在线客服");
    assert_eq!(visitor.eval("localStorage.length + sessionStorage.length"), 0, "idle until clicked");

    cluster.kill(1);
    visitor.click(&widget("#launcher"));
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "正在重试");
    visitor.fill(&widget("#text"), "请回复我");
    cluster.restart(1);
    visitor.reload();
    visitor.wait_for_text_in(DEADLINE, &widget("#status"), "请留言");
    visitor.assert_accessible("chat-offline");
    submit(&mut visitor, &widget("#email"), "wang@example.com");
    visitor.wait_for_text_in(DEADLINE, &widget("#transcript"), "请回复我");
    visitor.click(&widget("#callback"));
    submit(&mut visitor, &widget("#number"), "030 23125100");
    visitor.wait_for_text_in(DEADLINE, &widget("#notice"), "给您回电");
    assert_eq!(get(&cluster, "/v1/interactions")[0]["claimed"], "wang@example.com");
}
