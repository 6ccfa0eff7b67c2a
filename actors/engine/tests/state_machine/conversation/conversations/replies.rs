//! Opt-outs, survey answers and late replies.

use strowger_model::conversation::{SendResult, keywords};
use strowger_model::limits::DAY_MS;
use strowger_model::outbound::personalisation::address_key;
use strowger_model::outbound::task::dnc_entries;

use super::*;
use crate::crm::customers::LEE;

const ANNA: &str = "anna@example.org";

fn help_desk_world() -> World {
    let (mut world, mut site) = (staffed_world(&["amy"]), with_accounts(site()));
    let spec = site.accounts.get_mut(&AccountId::from(EMAIL)).expect("configured");
    (spec.survey, spec.email.auto_reply) = (Some("Rate us".to_owned()), Some("Received".to_owned()));
    configure(&mut world, site);
    world
}

fn texts(world: &World, id: InteractionId) -> Vec<String> {
    read::messages(&world.replica.rows, id, 0, 99).into_iter().map(|message| message.content.text).collect()
}

fn resolve(world: &mut World, id: InteractionId, text: &str) {
    for action in [Act::Accept, reply(text), close()] {
        act(world, id, "amy", action);
    }
}

#[test]
fn opt_out_without_other_text_closes_without_auto_reply() {
    for (subject, text, is_queued, is_listed) in [
        ("Unsubscribe", "", false, true),
        ("", "STOP\n\nSent from my iPhone", false, true),
        ("Unsubscribe", "Cancel my contract.", true, true),
        ("", "Unsubscribe\nand refund this:", true, true),
        ("Please stop order 4711", "STOP!", true, false),
    ] {
        let mut world = help_desk_world();
        let id = receive(
            &mut world,
            InboundMessage { subject: subject.to_owned(), acknowledge: true, ..inbound(EMAIL, ANNA, text) },
        );
        let entries = dnc_entries(&world.replica.rows, &tenant(), address_key(ANNA).expect("valid"));
        let row = row(&world, id);
        assert_eq!(
            (row.closed().is_none(), row.messages == 2, !entries.is_empty()),
            (is_queued, is_queued, is_listed),
            "{text}"
        );
    }
}

#[test]
fn survey_is_sent_once_and_a_comment_reopens_the_conversation() {
    for (text, score, reopens) in [
        ("5\n\nSent from my iPhone", Some(5), false),
        ("2\nWhere is my refund?", Some(2), true),
        ("2 items are missing", None, true),
    ] {
        let mut world = help_desk_world();
        let id = receive_customer_message(&mut world, EMAIL, ANNA);
        resolve(&mut world, id, "Done");
        receive(&mut world, InboundMessage { conversation: Some(id), ..inbound(EMAIL, ANNA, text) });
        let row = row(&world, id);
        assert_eq!((row.score, row.closed().is_none()), (score, reopens), "{text}");
        if reopens {
            resolve(&mut world, id, "Sorry");
        }
        assert_eq!(texts(&world, id).iter().filter(|text| *text == "Rate us").count(), 1);
    }
}

#[test]
fn late_sms_reply_includes_the_preceding_question() {
    let mut world = help_desk_world();
    let first = receive_customer_message(&mut world, SMS, LEE);
    assert!(!keywords::awaits_answer(&world.replica.rows, &row(&world, first)));
    resolve(&mut world, first, "Keep or cancel?");
    assert!(keywords::awaits_answer(&world.replica.rows, &row(&world, first)));
    let claim = Change::Claim { account: SMS.into(), max: 1, lease_ms: 1_000, resend: false };
    let sent = commit(&mut world, claim.clone()).claimed[0];
    commit(&mut world, Change::Settle(SMS.into(), sent, SendResult::Sent(Vec::new())));
    world.now += 4 * DAY_MS;
    let late = receive(&mut world, inbound(SMS, LEE, "Keep"));
    assert_eq!(texts(&world, late), ["Keep or cancel?", "Keep"]);
    assert!(commit(&mut world, claim).claimed.is_empty());
}
