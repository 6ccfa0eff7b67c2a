//! Picking, labels, mentions, merges between colleagues, and drafts of new messages.

use strowger_model::conversation::{ComposeDraft, NoticeCause};
use strowger_model::ids::QueueName;
use strowger_model::limits::{COMPOSE_DRAFT_MS, CONVERSATION_LABELS, DAY_MS};
use strowger_model::ports::Table;

use super::*;
use crate::crm::customers::{profile, put, rows_of};
use crate::crm::erasure::{assert_not_mentioned, erase_as_previewed};

const ANN: &str = "ann@example.org";

fn notices(world: &World, agent: &str) -> Vec<(InteractionId, NoticeCause, String)> {
    let notices = world.state(|state| state.agents[&(tenant(), agent.into())].inbox.notices.clone());
    notices.into_iter().map(|notice| (notice.conversation, notice.cause, notice.by)).collect()
}

fn assert_refused(world: &mut World, id: InteractionId, agent: &str, action: Act, reason: &str) {
    let result = try_act(world, id, agent, action);
    assert!(result.as_ref().is_err_and(|cause| cause.contains(reason)), "{result:?}");
}

#[test]
fn only_one_member_of_the_queue_can_pick() {
    let mut world = staffed_world(&["amy", "bob", "dan"]);
    for agent in ["amy", "bob"] {
        world.act(Action::Pause { agent: agent.into(), reason: String::new() });
    }
    let id = receive_customer_message(&mut world, EMAIL, ANN);
    assert_refused(&mut world, id, "amy", Act::Pick, "does not allow picking");
    let mut site = with_accounts(site());
    site.queues.get_mut(&QueueName::from("support")).expect("the queue").allow_picking = true;
    configure(&mut world, site);
    assert_refused(&mut world, id, "dan", Act::Pick, "lacks its queue");
    act(&mut world, id, "amy", Act::Pick);
    assert!(act(&mut world, id, "amy", Act::Pick).duplicate);
    assert_refused(&mut world, id, "bob", Act::Pick, "no longer waiting");
    assert_eq!(status(&world, id), "active amy");
    let counters = queue_counters(&world, Medium::Email, "support");
    assert_eq!((counters.entered, counters.departures(), counters.abandoned), (1, 1, 0));
}

#[test]
fn labels_are_limited_and_survive_a_merge() {
    let mut world = staffed_world(&[]);
    let [source, target] = [(); 2].map(|()| receive_customer_message(&mut world, EMAIL, ANN));
    let label = |add: &[String], remove: &[String]| Act::Label { add: add.to_vec(), remove: remove.to_vec() };
    let names = Vec::from_iter((0..=CONVERSATION_LABELS).map(|n| format!("l{n}")));
    act(&mut world, target, "", label(&names[1..], &[]));
    assert_refused(&mut world, target, "", label(&names[..1], &[]), "remove one first");
    act(&mut world, source, "", label(&names[..1], &[]));
    act(&mut world, source, "", Act::Merge(target));
    assert_eq!(row(&world, target).labels.len(), names.len());
    act(&mut world, target, "", label(&[], &names[1..]));
    assert_eq!(Vec::from_iter(row(&world, target).labels), ["l0"]);
}

#[test]
fn mention_notifies_only_a_colleague_who_can_read_the_conversation() {
    let mut world = staffed_world(&["amy"]);
    let id = receive_customer_message(&mut world, EMAIL, ANN);
    act(&mut world, id, "amy", Act::Accept);
    let note = |agent: &str| Act::Send {
        sender: MessageSender::Note("amy".to_owned()),
        content: MessageContent { mentions: vec![agent.into()], ..MessageContent::text("Refund?") },
        dedup: None,
    };
    assert_refused(&mut world, id, "amy", note("dan"), "not in queue support");
    for _ in 0..2 {
        act(&mut world, id, "amy", note("bob"));
    }
    assert_eq!(notices(&world, "bob"), [(id, NoticeCause::Mention, "amy".to_owned())]);
    commit(&mut world, Change::DismissNotice("bob".into(), id));
    assert_eq!([notices(&world, "bob"), notices(&world, "dan")], [[], []]);
}

#[test]
fn merge_keeps_and_notifies_the_owner() {
    let mut world = staffed_world(&["bob"]);
    let target = receive_customer_message(&mut world, EMAIL, ANN);
    for action in [Act::Accept, reply("I will check."), Act::Pending] {
        act(&mut world, target, "bob", action);
    }
    world.act(Action::Pause { agent: "bob".into(), reason: String::new() });
    world.sign_in("amy");
    let source = receive_customer_message(&mut world, EMAIL, ANN);
    for action in [Act::Accept, Act::Draft(MessageContent::text("unsent"))] {
        act(&mut world, source, "amy", action);
    }
    assert_refused(&mut world, source, "amy", Act::Merge(target), "colleague's reply");
    for action in [Act::Draft(MessageContent::default()), Act::Merge(target)] {
        act(&mut world, source, "amy", action);
    }
    assert_eq!(row(&world, target).owner_id(), Some(&"bob".into()));
    assert!(!row(&world, target).is_parked(), "the new message needs a reply");
    assert_eq!(notices(&world, "bob"), [(target, NoticeCause::Merge, "amy".to_owned())]);
    assert_eq!(notices(&world, "amy"), []);
}

#[test]
fn compose_draft_ends_when_blank_erased_or_expired() {
    let mut world = staffed_world(&["amy"]);
    let mut ann = profile("ann", &[]);
    ann.fields.insert("email".to_owned(), ANN.to_owned());
    put(&mut world, ann);
    let save = |world: &mut World, text: &str| {
        let (to, text) = (format!("Ann <{ANN}>"), text.to_owned());
        let draft = ComposeDraft { account: EMAIL.into(), to, text, ..ComposeDraft::default() };
        commit(world, Change::SaveComposeDraft("amy".into(), Box::new(draft)));
    };
    let count = |world: &World| rows_of(&world.replica.rows, &[Table::ComposeDraft]).len();
    for (text, drafts) in [("Dear Ann", 1), (" ", 0), ("Dear Ann", 1)] {
        save(&mut world, text);
        assert_eq!(count(&world), drafts);
    }
    erase_as_previewed(&mut world, "ann");
    assert_not_mentioned(&world, &[b"Dear Ann"]);
    save(&mut world, "Hello");
    world.now += COMPOSE_DRAFT_MS;
    world.advance(DAY_MS);
    world.propose(Command::Tick);
    assert_eq!(count(&world), 0);
}
