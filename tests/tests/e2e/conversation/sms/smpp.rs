//! SMPP: encodings, receipts, opt-outs, reports and failover.

use serde_json::json;
use strowger_tests::channel_failover::{self, CUSTOMERS, Remote};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{Smsc, cli, expect_alarm, expect_messages, send, start, texts};
use crate::outbound::agentless::{start_text_campaign, wait_for_task};

fn with_accounts(accounts: &[(&'static str, &str)]) -> (Cluster, Smsc) {
    start(|smsc| {
        let common = format!("url = 'smpp://127.0.0.1:{}'\nper_second = 200\nauto_accept = true", smsc.port);
        accounts.iter().map(|(name, settings)| (*name, format!("{common}\nuser = '{name}'\n{settings}"))).collect()
    })
}

#[test]
fn sms_is_exchanged_billed_and_survives_failover() {
    let (mut cluster, smsc) = with_accounts(&[
        ("main", ""),
        ("decimal", "receipt_ids = 'decimal'"),
        ("hex", "receipt_ids = 'hex'"),
        ("wrong", ""),
    ]);
    conversation_is_reported_and_billed(&cluster, &smsc);
    receipts_match_every_part_in_every_id_format(&cluster, &smsc);
    stop_keyword_blocks_sms_until_next_inbound_message(&cluster, &smsc);
    flow_sends_one_sms_to_the_caller(&cluster, &smsc);
    senders_are_normalised(&cluster, &smsc);
    failed_messages_are_listed_as_problems(&cluster, &smsc);
    campaign_sends_sms_to_its_leads(&cluster, &smsc);
    lost_bind_is_reestablished(&cluster, &smsc);

    let number = "+8613800138012";
    smsc.script_responses(number, &json!([0, 0x14]));
    let id = send(&cluster, "main", number, &"x".repeat(400));
    expect_alarm(&cluster, "part 2 of 3: message queue full");
    acknowledged_parts_survive_node_failure(&mut cluster, &smsc);
    smsc.script_responses(number, &json!([0]));
    eventually(DEADLINE, "sending resumes after failover", || {
        // If the node crashed while resending the message as a probe, its status is unknown and it needs a manual
        // retry. Otherwise this command is refused.
        cluster.command(&["interaction", "retry", &id, "1"]);
        (smsc.submitted("to", number).len() > 1).then_some(())
    });
    assert_each_part_arrives_once(&cluster, &smsc, number);

    let before = smsc.submitted("unbound", "main").len();
    cluster.stop();
    eventually(DEADLINE, "the node unbinds", || (smsc.submitted("unbound", "main").len() > before).then_some(()));
}

fn lost_bind_is_reestablished(cluster: &Cluster, smsc: &Smsc) {
    let (number, before) = ("+8613800138011", smsc.submitted("unbound", "main").len());
    smsc.script_responses(number, &json!([0, 0x04, 0]));
    send(cluster, "main", number, &"x".repeat(400));
    assert_each_part_arrives_once(cluster, smsc, number);
    assert_eq!(smsc.submitted("unbound", "main").len(), before + 1);
    smsc.script_responses("enquire_link", &json!([0x04]));
    cli(cluster, &["site", "set", "sms.hex.per_second=100"]);
    expect_alarm(cluster, "refused a keepalive: not bound");
    smsc.script_responses("enquire_link", &json!([0]));
}

fn assert_each_part_arrives_once(cluster: &Cluster, smsc: &Smsc, number: &str) {
    expect_messages(cluster, number, "status", &["delivered"]);
    let parts = smsc.submitted("to", number);
    assert_eq!(parts.iter().map(|part| part["part"].clone()).collect::<Vec<_>>(), [1, 2, 3]);
    assert!(parts[0]["validity_s"].as_u64() > Some(2 * 86_400));
}

fn campaign_sends_sms_to_its_leads(cluster: &Cluster, smsc: &Smsc) {
    let number = "+4915123456701";
    start_text_campaign(cluster, &["sms=main", "client=acme"], &format!("Mobile,Name\n{number},王伟\n"));
    let task = wait_for_task(cluster, number, |task| task["response"]["delivery"] == "delivered");
    assert_eq!(texts(&smsc.submitted("to", number)), ["Hello 王伟\nReply STOP to opt out."]);
    assert_eq!(cluster.command(&["task", "convert", task["id"].as_str().expect("an id")]).0, 0);
    wait_for_task(cluster, number, |task| task["response"]["converted"] == true);
    smsc.deliver("main", number, json!({ "text": "STOP", "data_coding": 0 }));
    assert_eq!(cluster.command(&["task", "add", "news", "--number", number, "--set", "name=Li"]).0, 1);
}

fn conversation_is_reported_and_billed(cluster: &Cluster, smsc: &Smsc) {
    let (number, api) = ("+8613800138000", cluster.api(1));
    cli(cluster, &["agent", "sign-in", "amy"]);
    smsc.deliver("main", number, json!({ "text": "5€ @ [ü]", "data_coding": 0 }));
    smsc.deliver("main", number, json!({ "message_payload": "你好 😀", "data_coding": 8 }));
    expect_messages(cluster, number, "text", &["5€ @ [ü]", "你好 😀"]);
    let list = cli(cluster, &["interaction", "list", "--channel", "sms", "--agent", "amy"]);
    let id = list[0]["id"].as_str().expect("assigned to amy");
    cli(cluster, &["interaction", "reply", id, &"€".repeat(81)]);
    expect_messages(cluster, number, "status", &["received", "received", "delivered"]);
    assert_eq!(texts(&smsc.submitted("to", number)), ["€".repeat(76), "€".repeat(5)]);
    cli(cluster, &["interaction", "close", id]);
    assert_eq!(cli(cluster, &["interaction", "show", id])["transcript"][1]["text"], "你好 😀");

    let stats = cli(cluster, &["stats", "--channel", "sms", "--queue", "ma", "--last", "1h"]);
    let fields = ["offered", "handled", "sl_permille", "messages_in", "messages_out", "sms_parts"];
    assert_eq!(fields.map(|field| stats[0][field].as_u64()), [1, 1, 1_000, 2, 1, 2].map(Some));
    let dashboard = api.get("/v1/board").expect("a response").json;
    assert_eq!(dashboard["channels"][0]["half_hour"]["sl_permille"], 1_000);
    assert_eq!(
        api.metric("strowger_sms_parts_total", &[("tenant", "demo"), ("queue", "main"), ("channel", "sms")]),
        Some(2.0)
    );
    assert_eq!(cli(cluster, &["statement", "show", "acme"])["total"], "2.10");
    assert!(api.get("/v1/reports/html?period=2d").expect("a response").text.contains("Conversations by agent"));
}

fn receipts_match_every_part_in_every_id_format(cluster: &Cluster, smsc: &Smsc) {
    // The emoji would straddle the part boundary after 67 UTF-16 code units.
    let parts = ["中".repeat(66), "😀文本结束".to_owned()];
    for (account, number) in [("main", "+8613800138001"), ("decimal", "+8613800138002"), ("hex", "+8613800138003")] {
        send(cluster, account, number, &parts.concat());
        expect_messages(cluster, number, "status", &["delivered"]);
        assert_eq!(texts(&smsc.submitted("to", number)), parts);
    }
}

fn stop_keyword_blocks_sms_until_next_inbound_message(cluster: &Cluster, smsc: &Smsc) {
    let number = "+8613800138004";
    smsc.deliver("main", number, json!({ "text": " Stop! " }));
    expect_messages(cluster, number, "status", &["received"]);
    assert_eq!(cli(cluster, &["dnc", "list"])[0]["number"], number);
    let (code, _, error) = cluster.command(&["interaction", "send", "sms:main", "Offer", "--to", number]);
    assert!(code == 1 && error.contains("do-not-call"), "{error}");
    smsc.deliver("main", number, json!({ "text": "Please stop my order" }));
    send(cluster, "main", number, "Done");
    expect_messages(cluster, number, "status", &["received", "received", "delivered"]);
}

fn flow_sends_one_sms_to_the_caller(cluster: &Cluster, smsc: &Smsc) {
    let number = "+4915112345675";
    let caller = Phone::at(([127, 0, 0, 50], 5070).into(), number, "", 440);
    assert!(caller.call(cluster.service(0), "4001").ended(DEADLINE).is_some());
    expect_messages(cluster, number, "status", &["delivered"]);
    assert_eq!(texts(&smsc.submitted("to", number)), [format!("Hello {number}")]);
}

fn senders_are_normalised(cluster: &Cluster, smsc: &Smsc) {
    for (sender, ton, address) in [
        ("14155550100", 0, "+14155550100"),
        ("015112345671", 0, "+4915112345671"),
        ("15112345672", 2, "+4915112345672"),
        ("Bank", 5, "Bank"),
    ] {
        smsc.deliver("main", sender, json!({ "text": "Hi", "source_addr_ton": ton }));
        expect_messages(cluster, address, "text", &["Hi"]);
    }
}

fn failed_messages_are_listed_as_problems(cluster: &Cluster, smsc: &Smsc) {
    smsc.deliver("main", "+8613800138006", json!({ "hex": "00ff", "data_coding": 4 }));
    expect_messages(cluster, "+8613800138006", "status", &["set_aside"]);
    for (number, status, error) in [
        ("+8613800138007", "failed", "undeliverable (carrier error 011)"),
        ("+8613800138008", "failed", "invalid destination address (SMPP status 0x0b)"),
        ("+8613800138009", "unknown", "the connection closed before the SMSC responded"),
    ] {
        let id = send(cluster, "hex", number, &"x".repeat(400));
        assert_eq!(expect_messages(cluster, number, "status", &[status])[0]["error"], error);
        assert_eq!(cli(cluster, &["interaction", "problems"]).as_array().map(Vec::len), Some(2));
        cli(cluster, &["interaction", "dismiss", &id, "1"]);
    }
    expect_alarm(cluster, "invalid password");
}

fn acknowledged_parts_survive_node_failure(cluster: &mut Cluster, smsc: &Smsc) {
    let number = "+8613800138010";
    let part = |index: u8, hex: &str| json!({ "udh": [6, 8, 4, 1, 2, 2, index], "hex": hex, "data_coding": 8 });
    smsc.deliver("main", number, part(2, "de006587"));
    let actors = cluster.command_list(&["actor", "list"]);
    let actor = actors.iter().find(|actor| actor["id"] == "sms:main").expect("a connector");
    cluster.kill(node_number(&actor["node"]).expect("the actor has a node"));
    for (index, hex) in [(1, "4e2dd83d"), (1, "4e2dd83d"), (2, "de006587")] {
        smsc.deliver("main", number, part(index, hex));
    }
    for (index, text) in [(1, "by "), (2, "TLV")] {
        smsc.deliver(
            "main",
            number,
            json!({ "text": text, "sar_msg_ref_num": 9, "sar_total_segments": 2, "sar_segment_seqnum": index }),
        );
    }
    expect_messages(cluster, number, "text", &["中😀文", "by TLV"]);
}

impl Remote for Smsc {
    /// Alternates between single-part messages with an id, and two-part messages without one.
    fn send(&mut self, n: usize, text: &str) -> Result<(), String> {
        let from = format!("+86138001{:04}0", n % CUSTOMERS);
        let is_acknowledged = if n.is_multiple_of(2) {
            self.try_deliver(
                "main",
                &from,
                json!({ "text": text, "data_coding": 8, "receipted_message_id": format!("m{n}") }),
            )
        } else {
            let (head, tail) = text.split_at(text.floor_char_boundary(text.len() / 2));
            [(1, head), (2, tail)].into_iter().all(|(index, text)| {
                self.try_deliver(
                    "main",
                    &from,
                    json!({ "text": text, "data_coding": 8, "udh": [5, 0, 3, n % 256, 2, index] }),
                )
            })
        };
        is_acknowledged.then_some(()).ok_or_else(|| "not acknowledged".to_owned())
    }

    fn received(&mut self) -> Vec<String> {
        texts(&self.submitted("user", "main")).into_iter().map(str::to_owned).collect()
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn thousand_sms_survive_node_kills() {
    let (mut cluster, smsc) = with_accounts(&[("main", "")]);
    channel_failover::run(&mut cluster, "sms", smsc);
}
