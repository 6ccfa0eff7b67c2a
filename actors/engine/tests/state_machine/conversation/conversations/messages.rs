//! Threading, the outbox, wrap-up, retention and erasure.

use strowger_model::command::CrmChange;
use strowger_model::conversation::{Attachment, InboundRouting, MessageId, MessageStatus, OutboundMessage, SendResult};
use strowger_model::crm::case::read_case;
use strowger_model::limits::DAY_MS;
use strowger_model::ports::Table;

use super::*;
use crate::crm::customers::{LEE, crm, profile, put, rows_of, timeline};
use crate::crm::{cases, erasure};
use crate::operations::restore_hold;

pub(super) const TABLES: [Table; 8] = [
    Table::Conversation,
    Table::ClosedConversation,
    Table::ConversationMessage,
    Table::ConversationIndex,
    Table::ConversationDraft,
    Table::Attachment,
    Table::AttachmentChunk,
    Table::Explanation,
];

fn send(world: &mut World, account: &str, to: &str) -> MessageId {
    let to = ConversationParty { address: to.to_owned(), ..ConversationParty::default() };
    commit(
        world,
        Change::Start(OutboundMessage {
            account: account.into(),
            to,
            content: MessageContent::text("news"),
            ..OutboundMessage::default()
        }),
    )
    .message
}

pub(super) fn claim(world: &mut World, account: &str) -> Vec<MessageId> {
    commit(world, Change::Claim { account: account.into(), max: 10, lease_ms: 1_000, resend: false }).claimed
}

fn delivery_status(world: &World, id: MessageId) -> MessageStatus {
    read::message(&world.replica.rows, id).expect("stored").status
}

pub(super) fn mail_with_attachment(world: &mut World, from: &str) -> InboundMessage {
    let mut file = Attachment { bytes: 20_000, ..Attachment::default() };
    file.id =
        commit(world, Change::Upload { file: file.clone(), conversation: None, offset: 0, bytes: vec![7; 20_000] })
            .attachment;
    let mut message = inbound(EMAIL, from, "see the file");
    message.content.attachments.push(file);
    message
}

#[test]
fn duplicate_message_only_advances_the_cursor() {
    let mut world = staffed_world(&[]);
    let replies = ["1", "2"].map(|cursor| {
        let message = InboundMessage {
            dedup: Some("id".to_owned()),
            cursor: Some(cursor.to_owned()),
            ..mail_with_attachment(&mut world, "a@example.org")
        };
        commit(&mut world, Change::Receive(message))
    });
    assert_eq!((replies[1].message, replies[0].duplicate, replies[1].duplicate), (replies[0].message, false, true));
    assert_eq!(
        world.state(|state| state.accounts[&(tenant(), AccountId::from(EMAIL))].cursor.clone()).as_deref(),
        Some("2")
    );
    assert_eq!(rows_of(&world.replica.rows, &[Table::Attachment]).len(), 1);
}

#[test]
fn only_the_original_recipient_reopens_a_thread() {
    let mut world = staffed_world(&["amy", "bob"]);
    let sent = send(&mut world, EMAIL, "a@example.org");
    claim(&mut world, EMAIL);
    commit(&mut world, Change::Settle(EMAIL.into(), sent, SendResult::Sent(vec!["<1>".to_owned()])));
    let answer = |from| InboundMessage { thread: vec!["<1>".to_owned()], ..inbound(EMAIL, from, "re") };
    let id = receive(&mut world, InboundMessage { routing: InboundRouting::Store, ..answer("A@example.org") });
    assert_eq!((id, status(&world, id).as_str()), (sent.conversation, "closed automatic"));
    for _ in 0..2 {
        assert_eq!(receive(&mut world, answer("a@example.org")), id);
        act(&mut world, id, "amy", Act::Accept);
        act(&mut world, id, "amy", close());
    }
    assert_ne!(receive(&mut world, answer("b@example.org")), id);
    world.now += 31 * DAY_MS;
    assert_ne!(receive(&mut world, answer("a@example.org")), id);
}

#[test]
fn message_status_is_unknown_after_claim_expires_until_retried() {
    let mut world = staffed_world(&[]);
    let id = send(&mut world, SMS, LEE);
    assert_eq!((claim(&mut world, SMS), claim(&mut world, SMS)), (vec![id], vec![]));
    world.advance(1_000);
    assert_eq!((claim(&mut world, SMS), delivery_status(&world, id)), (vec![], MessageStatus::Unknown));
    assert_eq!(read::problems(&world.replica.rows, None, 9), [id]);
    act(&mut world, id.conversation, "", Act::Retry(1));
    assert_eq!(claim(&mut world, SMS), [id]);
    commit(&mut world, Change::Settle(SMS.into(), id, SendResult::Sent(vec!["a".to_owned(), "b".to_owned()])));
    for (part, expected) in [("a", MessageStatus::Sent), ("a", MessageStatus::Sent), ("b", MessageStatus::Delivered)] {
        commit(&mut world, Change::Receipt { account: SMS.into(), part: part.to_owned(), error: None });
        assert_eq!(delivery_status(&world, id), expected);
    }
    let account = world.state(|state| state.accounts[&(tenant(), AccountId::from(SMS))].clone());
    assert_eq!((account.outbox, account.problems, account.next_due), (0, 0, None));
    assert_eq!(queue_counters(&world, Medium::Sms, "support").message_parts, 2);
}

#[test]
fn sms_retry_preserves_per_recipient_order() {
    let mut world = staffed_world(&[]);
    let [first, second, other] = [LEE, LEE, "+8613900000000"].map(|to| send(&mut world, SMS, to));
    let settle = |world: &mut World, id, result| commit(world, Change::Settle(SMS.into(), id, result));
    assert_eq!(claim(&mut world, SMS), [first, other]);
    let retry = SendResult::Retry { after_ms: 5_000, error: "busy".to_owned() };
    settle(&mut world, first, retry);
    settle(&mut world, other, SendResult::Sent(Vec::new()));
    world.advance(2_000);
    assert_eq!(claim(&mut world, SMS), []);
    world.advance(3_000);
    assert_eq!(claim(&mut world, SMS), [first]);
    settle(&mut world, first, SendResult::Failed("barred".to_owned()));
    assert_eq!(claim(&mut world, SMS), [second]);
}

#[test]
fn restore_does_not_resend_the_outbox() {
    let mut world = staffed_world(&[]);
    let id = send(&mut world, SMS, LEE);
    restore_hold::restore(&mut world);
    assert_eq!(delivery_status(&world, id), MessageStatus::Unknown);
    let new = send(&mut world, SMS, LEE);
    assert_eq!(claim(&mut world, SMS), []);
    restore_hold::resume_all(&mut world);
    assert_eq!(claim(&mut world, SMS), [new]);
}

#[test]
fn restore_hold_preserves_the_rewound_cursor() {
    let mut world = staffed_world(&[]);
    let is_rewound =
        |world: &World| world.state(|state| state.accounts[&(tenant(), AccountId::from(EMAIL))].is_rewound);
    let cursor = || Change::Cursor(EMAIL.into(), "7".to_owned());
    restore_hold::restore(&mut world);
    let polled = InboundMessage { cursor: Some("7".to_owned()), ..inbound(EMAIL, "lee@example.org", "again") };
    assert!(try_commit(&mut world, Change::Receive(polled)).is_err());
    assert!(try_commit(&mut world, cursor()).is_err());
    receive_customer_message(&mut world, SMS, LEE);
    restore_hold::resume_all(&mut world);
    assert!(is_rewound(&world));
    commit(&mut world, cursor());
    assert!(!is_rewound(&world));
}

#[test]
fn close_records_outcome_case_and_survey_once() {
    let (mut world, mut site) = (World::with_agents(&["amy"]), with_accounts(cases::site_with_outcomes()));
    site.accounts.values_mut().for_each(|spec| spec.survey = Some("1 to 5?".to_owned()));
    configure(&mut world, site);
    put(&mut world, profile("lee", &[LEE]));
    let id = receive_customer_message(&mut world, SMS, LEE);
    for action in
        [Act::Accept, reply("sorry"), Act::Close { outcome: Some("complaint".to_owned()), note: "broken".to_owned() }]
    {
        assert!(try_act(&mut world, id, "amy", close()).is_err());
        assert!(!act(&mut world, id, "amy", action.clone()).duplicate);
        assert!(act(&mut world, id, "amy", action).duplicate);
    }
    receive(&mut world, inbound(SMS, LEE, " 5 "));
    assert_eq!((status(&world, id).as_str(), row(&world, id).messages), ("closed resolved", 4));
    let case = read_case(&world.replica.rows, &tenant(), row(&world, id).case.expect("linked")).expect("opened");
    assert_eq!(case.content.customer, Some("lee".into()));
    let entries = timeline(&world, "lee");
    assert_eq!((entries.len(), entries[0].channel.as_str(), entries[0].survey["score"].as_str()), (1, "sms", "5"));
    assert_eq!(world.outcomes(&Subject::ChannelQueue(Medium::Sms, "support".into()))[0].1.calls["complaint"], 1);
}

#[test]
fn retention_leaves_no_row_behind() {
    let mut world = staffed_world(&["amy"]);
    let message = mail_with_attachment(&mut world, "a@example.org");
    let id = receive(&mut world, message.clone());
    assert!(
        try_commit(&mut world, Change::Receive(message)).is_err(),
        "the attachment already belongs to a conversation"
    );
    mail_with_attachment(&mut world, "never sent");
    receive(
        &mut world,
        InboundMessage { routing: InboundRouting::SetAside("broken".to_owned()), ..inbound(EMAIL, "", "") },
    );
    act(&mut world, id, "", close());
    for (days, remaining) in [(179, 2), (2, 0)] {
        world.now += days * DAY_MS;
        world.advance(1_000);
        assert_eq!(rows_of(&world.replica.rows, &[Table::ClosedConversation]).len(), remaining);
    }
    assert_eq!(rows_of(&world.replica.rows, &TABLES), Vec::new());
}

#[test]
fn retention_spares_a_queued_message() {
    let mut world = staffed_world(&["amy"]);
    let id = send(&mut world, EMAIL, "a@example.org");
    world.now += 181 * DAY_MS;
    world.advance(1_000);
    assert_eq!(delivery_status(&world, id), MessageStatus::Queued);
}

#[test]
fn erasure_follows_a_merge_and_finds_unlinked_conversations() {
    let mut world = staffed_world(&["amy"]);
    let message = mail_with_attachment(&mut world, "lee@example.org");
    let unlinked = receive(&mut world, message);
    act(&mut world, unlinked, "", close());
    let mut lee = profile("lee", &[]);
    lee.fields.insert("email".to_owned(), "lee@example.org".to_owned());
    put(&mut world, lee);
    put(&mut world, profile("old", &[LEE]));
    let (sent, chat) = (send(&mut world, SMS, LEE).conversation, receive_customer_message(&mut world, CHAT, "v"));
    for action in [
        Act::Accept,
        Act::Link { customer: Some("old".into()), case: None },
        Act::Draft(MessageContent::text("Dear Lee")),
    ] {
        act(&mut world, chat, "amy", action);
    }
    crm(&mut world, CrmChange::Merge("old".into(), "lee".into()));
    assert_eq!([sent, chat].map(|id| row(&world, id).customer), [Some("lee".into()), Some("lee".into())]);
    let other = send(&mut world, EMAIL, "other@example.org").conversation;
    erasure::erase_as_previewed(&mut world, "lee");
    act(&mut world, other, "", Act::Delete);
    assert_eq!(rows_of(&world.replica.rows, &TABLES), Vec::new());
}

#[test]
fn erasure_deletes_conversations_opened_while_it_runs() {
    let mut world = staffed_world(&["amy"]);
    let number = "+8613912345678";
    let id = erasure::erasure_id(erasure::request_erasure(&mut world, None, Some(number)));
    let late = receive_customer_message(&mut world, SMS, number);
    erasure::erase_customer_record(&mut world, id);
    assert!(world.state(|state| !state.conversations.contains_key(&late)));
}

#[test]
fn erasure_deletes_the_case_of_an_unidentified_sender() {
    let mut world = World::with_agents(&["amy"]);
    configure(&mut world, with_accounts(cases::site_with_outcomes()));
    let id = receive_customer_message(&mut world, EMAIL, "lee@example.org");
    act(&mut world, id, "amy", Act::Accept);
    let (outcome, note) = (Some("complaint".to_owned()), "broken".to_owned());
    act(&mut world, id, "amy", Act::Close { outcome, note });
    let case = row(&world, id).case.expect("opened");
    let mut lee = profile("lee", &[]);
    lee.fields.insert("email".to_owned(), "lee@example.org".to_owned());
    put(&mut world, lee);
    erasure::erase_as_previewed(&mut world, "lee");
    assert!(read_case(&world.replica.rows, &tenant(), case).is_none());
}

#[test]
fn erasure_collects_addresses_even_without_messages() {
    for mut world in [staffed_world(&["amy"]), World::with_agents(&["amy"])] {
        let mut lee = profile("lee", &[]);
        lee.fields.insert("email".to_owned(), "lee@example.org".to_owned());
        put(&mut world, lee);
        let id = erasure::erasure_id(erasure::request_erasure(&mut world, Some("lee"), None));
        let subject = world.state(|state| state.erasures[&id].subject.clone());
        assert_eq!(subject.expect("in progress").emails.len(), 1);
    }
}

#[test]
fn dismissed_delivery_problem_is_not_resent() {
    let mut world = staffed_world(&[]);
    let id = send(&mut world, SMS, LEE);
    claim(&mut world, SMS);
    world.advance(1_000);
    claim(&mut world, SMS);
    act(&mut world, id.conversation, "", Act::Dismiss(1));
    assert_eq!(read::problems(&world.replica.rows, None, 9), []);
    assert_eq!(claim(&mut world, SMS), []);
}

#[test]
fn mailbox_cursor_survives_a_restart() {
    let mut world = staffed_world(&[]);
    commit(&mut world, Change::Cursor(EMAIL.into(), "7:42".to_owned()));
    world.replica = Replica::restored(&world.replica.rows);
    let cursor = world.state(|state| state.accounts[&(tenant(), EMAIL.into())].cursor.clone());
    assert_eq!(cursor.as_deref(), Some("7:42"));
}

#[test]
fn chat_can_be_rated_once_after_closing() {
    let (mut world, mut site) = (staffed_world(&["amy"]), with_accounts(site()));
    site.accounts.get_mut(&CHAT.into()).expect("an account").survey = Some("How did we do?".to_owned());
    configure(&mut world, site);
    let id = receive_customer_message(&mut world, CHAT, "visitor");
    for action in [Act::Accept, reply("Hello"), close()] {
        assert!(try_act(&mut world, id, "", Act::Rate(1)).is_err());
        act(&mut world, id, "amy", action);
    }
    act(&mut world, id, "", Act::Rate(4));
    assert!(try_act(&mut world, id, "", Act::Rate(1)).is_err());
    assert_eq!(row(&world, id).score, Some(4));
}
