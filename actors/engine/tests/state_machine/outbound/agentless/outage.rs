//! Message campaigns during a provider outage.

use strowger_model::command::{SiteApply, TaskBatch};
use strowger_model::conversation::{ConversationAction, OutboundMessage};

use super::*;

fn queue_messages<const N: usize>(subscribers: [u32; N]) -> (World, [TaskId; N]) {
    let mut world = email_campaign(|_, _| {});
    let tasks = subscribers.map(|n| try_add(&mut world, subscriber(n)).expect("added"));
    dial_round(&mut world);
    (world, tasks)
}

/// Claims the next outbox message and reports `result` as the outcome of sending it.
fn attempt_send(world: &mut World, result: SendResult) -> MessageId {
    world.advance(10);
    let claim = ConversationChange::Claim { account: account(), max: 1, lease_ms: HOUR, resend: false };
    let id = apply_conversation_change(world, claim)[0];
    apply_conversation_change(world, ConversationChange::Settle(account(), id, result));
    id
}

fn over_quota() -> SendResult {
    SendResult::Released { after_ms: 0, error: "550 5.4.5".to_owned() }
}

fn act(world: &mut World, message: MessageId, action: ConversationAction) {
    let id = message.conversation;
    apply_conversation_change(world, ConversationChange::Act { id, agent: None, action });
}

#[test]
fn task_is_open_while_its_message_is_in_the_outbox() {
    let (mut world, [id]) = queue_messages([0]);
    let progress = |world: &World| {
        let counts = check_counts(world);
        (counts.due, counts.done, counts.reached)
    };
    let message = attempt_send(&mut world, over_quota());
    assert_eq!(read::message(&world.replica.rows, message).expect("stored").attempts, 0);
    assert_eq!(try_add(&mut world, subscriber(0)), Some(id));
    dial_round(&mut world);
    assert_eq!(progress(&world), (1, 0, 0));
    attempt_send(&mut world, SendResult::Failed("554".to_owned()));
    assert_eq!(progress(&world), (0, 1, 0));
    act(&mut world, message, ConversationAction::Retry(message.seq));
    assert_eq!(progress(&world), (1, 0, 0));
    attempt_send(&mut world, SendResult::Sent(Vec::new()));
    assert_eq!(progress(&world), (0, 1, 1));
    assert_eq!(claim(&mut world), []);
}

/// Imports three subscribers. Returns how many were new, already had an open task, and had already been reached.
fn reimport(world: &mut World, skip_reached: bool) -> (u64, u64, u64) {
    let batch =
        TaskBatch { campaign: "check".into(), tasks: (0..3).map(subscriber).collect(), scan: None, skip_reached };
    match change(world, TaskChange::List(batch)) {
        Reply::Task(TaskReply::Listed { created, known, reached, .. }) => (created, known, reached),
        other => panic!("{other:?}"),
    }
}

#[test]
fn reimport_skips_reached_contacts_unless_recycled() {
    let (mut world, _) = queue_messages([0, 1, 2]);
    attempt_send(&mut world, SendResult::Sent(Vec::new()));
    attempt_send(&mut world, SendResult::Failed("554".to_owned()));
    assert_eq!(reimport(&mut world, true), (1, 1, 1));
    assert_eq!(reimport(&mut world, false), (1, 2, 0));
}

#[test]
fn retry_does_not_duplicate_a_newer_task() {
    let (mut world, [old]) = queue_messages([0]);
    let message = attempt_send(&mut world, SendResult::Failed("554".to_owned()));
    try_add(&mut world, subscriber(0)).expect("added");
    act(&mut world, message, ConversationAction::Retry(message.seq));
    assert_eq!(claim(&mut world), []);
    assert_eq!(task(&world, old).note, "the recipient has a newer task");
    dial_round(&mut world);
    assert_eq!(claim(&mut world).len(), 1);
}

#[test]
fn deleting_an_unsent_message_closes_its_task() {
    let (mut world, [id]) = queue_messages([0]);
    let message = attempt_send(&mut world, over_quota());
    act(&mut world, message, ConversationAction::Delete);
    let task = task(&world, id);
    assert_eq!((task.state, task.note.as_str()), (TaskState::Done, "the message was deleted"));
}

#[test]
fn replies_precede_campaign_mail_but_outage_probes_rotate_recipients() {
    let (mut world, _) = queue_messages([0, 1, 2]);
    let reply = OutboundMessage {
        account: account(),
        to: ConversationParty { address: "lee@example.org".to_owned(), ..ConversationParty::default() },
        content: MessageContent::text("reply"),
        ..OutboundMessage::default()
    };
    apply_conversation_change(&mut world, ConversationChange::Start(reply));
    let sent = || SendResult::Sent(Vec::new());
    let recipients = [over_quota(), over_quota(), sent(), sent()].map(|result| {
        let id = attempt_send(&mut world, result).conversation;
        read::conversation(&world.replica.rows, id).expect("stored").party.address
    });
    assert_eq!(recipients, ["lee@example.org", "user0@example.com", "user1@example.com", "lee@example.org"]);
}

#[test]
fn deferred_recipients_do_not_block_the_list() {
    let (mut world, tasks) = queue_messages::<26>(std::array::from_fn(|n| u32::try_from(n).expect("small")));
    attempt_send(&mut world, over_quota());
    dial_round(&mut world);
    dial_round(&mut world);
    assert_eq!(counts(&world).messages["queued"], 20);
    for _ in 0..20 {
        attempt_send(&mut world, SendResult::Retry { after_ms: HOUR / 2, error: "450 4.1.2".to_owned() });
    }
    dial_round(&mut world);
    assert_eq!(claim(&mut world).len(), 6);
    assert_eq!(task(&world, tasks[0]).note, "450 4.1.2");
    world.advance(HOUR / 2);
    attempt_send(&mut world, SendResult::Sent(Vec::new()));
    assert_eq!(counts(&world).deferred, 19);
}

#[test]
fn queued_messages_get_the_corrected_content() {
    let (mut world, [_, second]) = queue_messages([0, 1]);
    let correct = |world: &mut World, base: u64, text: &str| {
        let mut site = world.state(|state| Site::clone(state.site(&tenant()).expect("a site")));
        for spec in site.records.campaigns.values_mut() {
            spec.content.creative.text = Some(text.to_owned());
            spec.content.creative.subject = Some(text.to_owned());
        }
        let reply = world.propose(Command::SiteApply(SiteApply {
            site: site.into(),
            text: String::new(),
            base,
            secrets: Vec::new(),
            times: vec![crate::outbound::tasks::office_hours()],
        }));
        assert_eq!(reply, Reply::Site { version: base + 1 });
    };
    correct(&mut world, 2, "Price 99");
    let id = attempt_send(&mut world, SendResult::Sent(Vec::new()));
    let message = read::message(&world.replica.rows, id).expect("stored");
    let row = read::conversation(&world.replica.rows, id.conversation).expect("stored");
    assert!(message.content.text.starts_with("Price 99"));
    assert_eq!(row.subject, "Price 99");
    correct(&mut world, 3, "Price {amount}");
    assert_eq!(claim(&mut world), []);
    assert!(task(&world, second).note.contains("amount"));
}
