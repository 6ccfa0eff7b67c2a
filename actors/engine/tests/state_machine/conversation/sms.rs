//! SMS: redelivered parts, opt-outs and limits.

use strowger_model::command::{Command, CrmChange, NewOptOut, Reply, TaskChange};
use strowger_model::conversation::sms::{Reassembly, SmsChange, SmsEnvelope, SmsPart};
use strowger_model::conversation::{
    ConversationChange, ConversationParty, Medium, MessageContent, MessageStatus, OutboundMessage, SendResult, read,
};
use strowger_model::limits::SMS_REDELIVERY_MS;
use strowger_model::outbound::task::read_opt_out;
use strowger_model::site::AccountSpec;

use crate::harness::{World, expect_rejection, site, tenant};

const ACCOUNT: &str = "sms:main";
const NUMBER: &str = "+4915112345670";

fn world() -> World {
    let (mut site, mut spec) = (site(), AccountSpec::new(Medium::Sms));
    spec.queue = "support".into();
    spec.sms.destinations = vec!["+49".to_owned()];
    site.accounts.insert(ACCOUNT.into(), spec);
    World::with_site(site)
}

fn change(world: &mut World, change: ConversationChange) -> Reply {
    world.propose(Command::Conversation { tenant: tenant(), change: Box::new(change) })
}

/// Stores `parts` of a two-part SMS, and returns the text of each message whose reassembly is still pending.
fn store(world: &mut World, parts: &[(u8, &str)]) -> Vec<Vec<u8>> {
    for &(number, text) in parts {
        let envelope = SmsEnvelope { to: None, account: ACCOUNT.into(), from: NUMBER.into(), reference: 1, total: 2 };
        change(
            world,
            ConversationChange::Sms(SmsChange::Part(envelope, number, SmsPart { coding: 0, data: text.into() })),
        );
    }
    world.state(|state| {
        let pending = state.sms_parts.values().filter(|row| row.state == Reassembly::Pending);
        pending.map(|row| row.parts.values().flat_map(|part| part.data.clone()).collect()).collect()
    })
}

fn send(world: &mut World, to: &str, length: usize) -> Reply {
    let (to, content) = (
        ConversationParty { address: to.into(), ..ConversationParty::default() },
        MessageContent::text("中".repeat(length)),
    );
    change(
        world,
        ConversationChange::Start(OutboundMessage {
            account: ACCOUNT.into(),
            to,
            content,
            ..OutboundMessage::default()
        }),
    )
}

#[test]
fn redelivered_part_is_dropped_but_reused_reference_is_accepted() {
    let mut world = world();
    assert_eq!(store(&mut world, &[(2, "b"), (2, "b"), (1, "a")]), [b"ab"]);
    let id = world.state(|state| *state.sms_parts.keys().next().expect("stored"));
    change(&mut world, ConversationChange::Sms(SmsChange::Finished(id)));
    assert!(store(&mut world, &[(1, "a"), (2, "b")]).is_empty());
    assert_eq!(store(&mut world, &[(1, "a"), (2, "c")]), [b"ac"]);
    world.advance(2 * SMS_REDELIVERY_MS);
    assert_eq!(store(&mut world, &[]), [b"ac"]);
    assert_eq!(world.state(|state| state.sms_parts.len()), 1);
}

#[test]
fn opt_out_also_blocks_queued_messages() {
    let mut world = world();
    let Reply::Conversation(queued) = send(&mut world, NUMBER, 1_600) else {
        panic!("expected the message to be queued")
    };
    change(&mut world, ConversationChange::Sms(SmsChange::Stop(ACCOUNT.into(), NUMBER.parse().expect("a number"))));
    change(&mut world, ConversationChange::Claim { account: ACCOUNT.into(), max: 1, lease_ms: 1_000, resend: false });
    assert_eq!(
        read::message(&world.replica.rows, queued.message).map(|message| message.status),
        Some(MessageStatus::Failed)
    );
    for (to, length, reason) in
        [(NUMBER, 1, "do-not-call"), ("+4915112345671", 1_601, "limit is 1600"), ("+8613800138000", 1, "destinations")]
    {
        assert!(expect_rejection(&send(&mut world, to, length)).to_string().contains(reason), "{reason}");
    }
}

#[test]
fn start_keyword_only_undoes_a_stop_keyword() {
    let number = NUMBER.parse().expect("a number");
    for (steps, is_listed) in [
        ("start", false),
        ("stop stop start", false),
        ("stop start stop", true),
        ("letter stop start", true),
        ("stop letter start", true),
        ("stop start-other", true),
        ("stop stop-other start", true),
        ("stop stop-other start start-other", false),
    ] {
        let mut world = world();
        for step in steps.split(' ') {
            let (verb, name) = step.split_once('-').unwrap_or((step, "main"));
            let account = format!("sms:{name}").as_str().into();
            match verb {
                "stop" => change(&mut world, ConversationChange::Sms(SmsChange::Stop(account, number))),
                "start" => change(&mut world, ConversationChange::Sms(SmsChange::Start(account, number))),
                _ => crate::crm::customers::crm(
                    &mut world,
                    CrmChange::Task(TaskChange::OptOut(vec![NewOptOut {
                        number,
                        reason: verb.to_owned(),
                        call: None,
                    }])),
                ),
            };
        }
        let entry = read_opt_out(&world.replica.rows, &tenant(), number);
        assert_eq!(entry.is_some(), is_listed, "{steps}");
    }
}

#[test]
fn accepted_parts_and_receipts_survive_a_retry() {
    let claim = || ConversationChange::Claim { account: ACCOUNT.into(), max: 1, lease_ms: 1_000, resend: false };
    let receipt = |part: &str, error: Option<&str>| ConversationChange::Receipt {
        account: ACCOUNT.into(),
        part: part.to_owned(),
        error: error.map(str::to_owned),
    };
    for (error, status) in [(None, MessageStatus::Delivered), (Some("expired"), MessageStatus::Failed)] {
        let mut world = world();
        let Reply::Conversation(queued) = send(&mut world, NUMBER, 100) else {
            panic!("expected the message to be queued")
        };
        let id = queued.message;
        let stored = |world: &World| read::message(&world.replica.rows, id).expect("stored");
        let settle = |result| ConversationChange::Settle(ACCOUNT.into(), id, result);
        let accepted = SmsChange::Accepted(ACCOUNT.into(), id, vec!["a".to_owned()]);
        let retry = SendResult::Retry { after_ms: 0, error: "throttled".to_owned() };
        for step in [claim(), ConversationChange::Sms(accepted), settle(retry)] {
            change(&mut world, step);
        }
        assert_eq!(stored(&world).accepted, ["a"]);
        change(&mut world, receipt("a", error));
        assert_eq!(stored(&world).due.is_some(), error.is_none());
        let sent = SendResult::Sent(vec!["a".to_owned(), "b".to_owned()]);
        for step in [claim(), settle(sent), receipt("b", None)] {
            change(&mut world, step);
        }
        assert_eq!((stored(&world).status, stored(&world).accepted.len()), (status, 0));
    }
}
