//! Conversation lifecycle: ownership, parking (pending or snoozed), bounces, assignment, merges and spam. Each
//! conversation must be counted exactly once in the stats.

use strowger_model::conversation::{MessageId, ReopenCause, SendResult};
use strowger_model::encoding::encode_row;
use strowger_model::ids::AgentId;
use strowger_model::limits::{
    ASSIGNMENT_MS, DAY_MS, OPEN_CONVERSATIONS, PARKED_CONVERSATIONS, PENDING_MS, REOPENED_CONVERSATIONS,
};
use strowger_model::ports::Table;
use strowger_model::site::AfterHoursAction;

use super::messages::{TABLES, claim, mail_with_attachment};
use super::*;
use crate::crm::customers::{profile, put, rows_of, timeline};
use crate::crm::{cases, erasure};
use crate::pbx::hours;

const ANN: &str = "ann@example.org";
const HOUR_MS: u64 = 3_600_000;

fn receive_mail(world: &mut World, from: &str, thread: &str) -> InteractionId {
    let message = InboundMessage { thread: vec![thread.to_owned()], ..inbound(EMAIL, from, "Where is my order?") };
    receive(world, message)
}

/// Creates an e-mail conversation that Amy has accepted and replied to.
fn answered_mail(world: &mut World) -> InteractionId {
    let id = receive_mail(world, ANN, "order");
    act(world, id, "amy", Act::Accept);
    act(world, id, "amy", reply("I will ask the warehouse."));
    id
}

fn sign_out(world: &mut World, agent: &str) {
    world.act(Action::SignOut { agent: agent.into() });
}

/// Advances the clock by `ms` without running the intermediate ticks.
fn skip_time(world: &mut World, ms: u64) {
    world.now += ms;
    world.advance(1_000);
}

fn settle_next(world: &mut World, result: SendResult) -> MessageId {
    let id = claim(world, EMAIL)[0];
    commit(world, Change::Settle(EMAIL.into(), id, result));
    id
}

fn bounce(world: &mut World, part: &str) {
    commit(world, Change::Receipt { account: EMAIL.into(), part: part.to_owned(), error: Some("550".to_owned()) });
}

fn draft(world: &World, id: InteractionId) -> Option<String> {
    read::draft(&world.replica.rows, id).map(|draft| draft.text)
}

/// The support queue's e-mail counters: offered, answered within the target time, abandoned and handled. Also asserts
/// that the interval stats add up to the live totals.
fn counts(world: &World) -> [u64; 4] {
    let mut sum = StatsCounters::default();
    for (_, interval) in world.intervals(&Subject::ChannelQueue(Medium::Email, "support".into())) {
        sum.add(&interval);
    }
    let live = queue_counters(world, Medium::Email, "support");
    sum.wait_max_ms = live.wait_max_ms;
    assert_eq!(sum, live);
    [sum.entered, sum.answered_in_target, sum.abandoned, sum.handled]
}

fn add_ann(world: &mut World) {
    let mut ann = profile("ann", &[]);
    ann.fields.insert("email".to_owned(), ANN.to_owned());
    put(world, ann);
}

#[test]
fn conversation_spanning_three_days_counts_once() {
    let mut world = staffed_world(&["amy", "bob"]);
    let id = answered_mail(&mut world);
    settle_next(&mut world, SendResult::Sent(vec!["<1>".to_owned()]));
    let until = TimeMs(world.now + DAY_MS);
    act(&mut world, id, "amy", Act::Snooze(until));
    skip_time(&mut world, DAY_MS);
    assert_eq!(row(&world, id).reopened, Some(ReopenCause::Snooze));
    act(&mut world, id, "amy", Act::Accept);
    sign_out(&mut world, "amy");
    skip_time(&mut world, DAY_MS);
    assert_eq!(row(&world, id).state(), "pending");
    assert_eq!(row(&world, id).owner_id(), Some(&"amy".into()));
    assert_eq!(receive_mail(&mut world, ANN, "order"), id);
    act(&mut world, id, "bob", Act::Accept);
    act(&mut world, id, "bob", close());
    world.sign_in("amy");
    bounce(&mut world, "<1>");
    assert_eq!(status(&world, id), "offered bob");
    assert_eq!(row(&world, id).reopened, Some(ReopenCause::Bounce));
    act(&mut world, id, "bob", close());
    assert_eq!(counts(&world), [1, 1, 0, 1]);
    assert!(row(&world, id).handle_ms < 60_000);
}

#[test]
fn pending_mail_frees_capacity_and_expires_only_if_answered() {
    let mut world = staffed_world(&["amy"]);
    let first = answered_mail(&mut world);
    let second = receive_mail(&mut world, ANN, "invoice");
    skip_time(&mut world, HOUR_MS);
    assert_eq!(row(&world, first).state(), "pending");
    act(&mut world, second, "amy", Act::Accept);
    act(&mut world, second, "amy", Act::Pending);
    assert_eq!(world.state(|state| state.open_conversations(&tenant(), &EMAIL.into())), 0);
    skip_time(&mut world, PENDING_MS);
    assert_eq!([first, second].map(|id| status(&world, id)), ["closed idle", "offered amy"]);
    assert_eq!(counts(&world), [2, 2, 0, 1]);
}

#[test]
fn parking_a_chat_or_an_invalid_snooze_is_refused() {
    let mut world = staffed_world(&["amy"]);
    let (id, chat) = (answered_mail(&mut world), receive_customer_message(&mut world, CHAT, "visitor"));
    assert!(try_act(&mut world, chat, "", Act::Pending).is_err());
    for until in [1, u64::MAX] {
        assert!(try_act(&mut world, id, "amy", Act::Snooze(TimeMs(until))).is_err());
    }
    assert_eq!(status(&world, id), "active amy");
}

#[test]
fn only_a_reply_deletes_the_draft() {
    let mut world = staffed_world(&["amy", "bob"]);
    let id = answered_mail(&mut world);
    act(&mut world, id, "amy", Act::Draft(MessageContent::text("Dear Ann")));
    let note = Act::Send {
        sender: MessageSender::Note("amy".to_owned()),
        content: MessageContent::text("urgent"),
        dedup: None,
    };
    let mut content = MessageContent::text("Can you replace it?");
    content.envelope.to.push("parts@supplier.example".to_owned());
    let sender = MessageSender::Agent("amy".to_owned());
    act(&mut world, id, "amy", Act::Send { sender, content, dedup: None });
    skip_time(&mut world, HOUR_MS);
    for action in [note, close(), Act::Resume, Act::ToAgent("bob".into())] {
        act(&mut world, id, "amy", action);
    }
    sign_out(&mut world, "bob");
    act(&mut world, id, "amy", Act::Accept);
    assert_eq!(draft(&world, id).as_deref(), Some("Dear Ann"));
    act(&mut world, id, "amy", reply("Dear Ann"));
    assert_eq!(draft(&world, id), None);
}

#[test]
fn assigned_conversation_waits_for_its_owner_but_not_indefinitely() {
    type Event = fn(&mut World);
    let events: [(Event, &str); 4] = [
        (|world| drop(world.sign_in("bob")), "offered bob"),
        (|world| skip_time(world, ASSIGNMENT_MS), "offered amy"),
        (
            |world| {
                receive_mail(world, ANN, "order");
            },
            "offered amy",
        ),
        (
            |world| {
                let mut smaller = with_accounts(site());
                smaller.agents.remove(&AgentId::from("bob"));
                configure(world, smaller);
            },
            "offered amy",
        ),
    ];
    for (event, expected) in events {
        let mut world = staffed_world(&["amy"]);
        let id = answered_mail(&mut world);
        act(&mut world, id, "amy", Act::Assign("bob".into()));
        skip_time(&mut world, DAY_MS);
        assert_eq!(row(&world, id).state(), "assigned");
        assert!(try_act(&mut world, id, "amy", Act::Resume).is_err());
        event(&mut world);
        assert_eq!(status(&world, id), expected);
        assert_eq!(counts(&world), [1, 1, 0, 0]);
    }
}

#[test]
fn rejected_reply_reopens_but_rejected_survey_does_not() {
    let (mut world, mut site) = (World::with_agents(&["amy"]), with_accounts(site()));
    for spec in site.accounts.values_mut() {
        spec.survey = Some("1 to 5?".to_owned());
    }
    configure(&mut world, site);
    let (id, rejected) = (answered_mail(&mut world), || SendResult::Failed("550".to_owned()));
    world.advance(100);
    let seq = settle_next(&mut world, rejected()).seq;
    assert!(try_act(&mut world, id, "amy", close()).is_err_and(|reason| reason.contains("just failed")));
    act(&mut world, id, "amy", Act::Retry(seq));
    act(&mut world, id, "amy", close());
    settle_next(&mut world, rejected());
    assert_eq!(status(&world, id), "offered amy");
    act(&mut world, id, "", Act::Retry(seq));
    assert_eq!(row(&world, id).state(), "pending");
    settle_next(&mut world, SendResult::Sent(Vec::new()));
    act(&mut world, id, "amy", close());
    assert_eq!(settle_next(&mut world, rejected()).seq, seq + 1);
    assert_eq!(status(&world, id), "closed resolved");
}

#[test]
fn merge_moves_messages_files_drafts_and_threads() {
    let mut world = staffed_world(&["amy"]);
    add_ann(&mut world);
    let target = answered_mail(&mut world);
    settle_next(&mut world, SendResult::Sent(Vec::new()));
    act(&mut world, target, "amy", Act::Draft(MessageContent::text("one")));
    act(&mut world, target, "amy", Act::Pending);
    let message = InboundMessage { thread: vec!["photo".to_owned()], ..mail_with_attachment(&mut world, ANN) };
    let file = message.content.attachments[0].id;
    let source = receive(&mut world, message);
    for action in [Act::Accept, reply("Thanks"), Act::Draft(MessageContent::text("two")), Act::Merge(target)] {
        act(&mut world, source, "amy", action);
    }
    assert!(act(&mut world, source, "amy", Act::Merge(target)).duplicate);
    assert!(try_act(&mut world, target, "", Act::Merge(source)).is_err());
    assert!(try_act(&mut world, source, "", Act::Resume).is_err());
    assert_eq!([source, target].map(|id| status(&world, id)), ["closed merged", "active amy"]);
    assert_eq!(draft(&world, target).as_deref(), Some("one\n\ntwo"));
    assert_eq!(read::attachment(&world.replica.rows, file).expect("stored").conversation, Some(target));
    assert_eq!(claim(&mut world, EMAIL), [MessageId { conversation: target, seq: 4 }]);
    assert_eq!(["order", "photo"].map(|thread| receive_mail(&mut world, ANN, thread)), [target; 2]);
    let by_token = InboundMessage { conversation: Some(source), ..inbound(EMAIL, ANN, "Hello?") };
    assert_eq!(receive(&mut world, by_token), target);
    act(&mut world, target, "amy", close());
    assert_eq!((counts(&world), timeline(&world, "ann").len()), ([1, 1, 0, 1], 1));
    erasure::erase_as_previewed(&mut world, "ann");
    assert_eq!(rows_of(&world.replica.rows, &TABLES), Vec::new());
}

#[test]
fn merge_requires_the_same_customer_and_client() {
    let (mut world, mut site) = (World::with_agents(&[]), with_accounts(site()));
    let beta = site.clients.entry("beta".into()).or_default();
    beta.queues = ["sales".into()].into();
    configure(&mut world, site);
    add_ann(&mut world);
    let [target, private, foreign] = [(ANN, "a"), ("ann@home.example", "b"), (ANN, "c")]
        .map(|(from, thread)| receive_mail(&mut world, from, thread));
    act(&mut world, foreign, "", Act::ToQueue("sales".into()));
    for (id, reason) in [(private, "addresses differ"), (foreign, "different clients")] {
        assert!(try_act(&mut world, id, "", Act::Merge(target)).is_err_and(|cause| cause.contains(reason)));
    }
    act(&mut world, private, "", Act::Link { customer: Some("ann".into()), case: None });
    act(&mut world, private, "", Act::Merge(target));
    assert_eq!(receive_mail(&mut world, "ann@home.example", "b"), target);
}

#[test]
fn spam_is_excluded_from_stats_until_restored() {
    let mut world = staffed_world(&["amy"]);
    add_ann(&mut world);
    let id = receive_mail(&mut world, ANN, "offer");
    act(&mut world, id, "amy", Act::Accept);
    act(&mut world, id, "amy", Act::Spam);
    assert_eq!((counts(&world), timeline(&world, "ann").len()), ([0; 4], 0));
    act(&mut world, id, "amy", Act::Resume);
    skip_time(&mut world, HOUR_MS);
    assert_eq!(status(&world, id), "active amy");
    act(&mut world, id, "amy", close());
    assert_eq!((counts(&world), timeline(&world, "ann").len()), ([1, 1, 0, 1], 1));
}

#[test]
fn only_the_last_outcome_counts() {
    let (mut world, site) = (World::with_agents(&["amy"]), with_accounts(cases::site_with_outcomes()));
    let names: Vec<String> = site.outcomes_for(None).cloned().collect();
    configure(&mut world, site);
    for name in [&names[0], &names[1], &names[1]] {
        let id = receive_mail(&mut world, ANN, "order");
        act(&mut world, id, "amy", Act::Accept);
        act(&mut world, id, "amy", Act::Close { outcome: Some(name.clone()), note: String::new() });
    }
    let counted = world.outcomes(&Subject::ChannelQueue(Medium::Email, "support".into()));
    let calls = &counted[0].1.calls;
    assert_eq!((calls[&names[1]], calls.values().sum::<u64>()), (1, 1));
}

#[test]
fn first_response_time_counts_only_business_hours() {
    let mut world = World::with_agents(&["amy"]);
    let mut site = with_accounts(hours::site_with(AfterHoursAction::Announce(Default::default())));
    for spec in site.accounts.values_mut() {
        (spec.hours, spec.auto_accept, spec.reply_ms) = (Some("office".into()), true, 0);
    }
    hours::apply(&mut world, site, 1, vec![hours::open_times(2)]);
    let id = receive_mail(&mut world, ANN, "order");
    // Of these six hours, the first and the fifth are outside business hours.
    world.advance(6 * HOUR_MS);
    act(&mut world, id, "amy", reply("Sorry"));
    let counted = queue_counters(&world, Medium::Email, "support").first_response_ms;
    assert!(counted.abs_diff(4 * HOUR_MS) < 60_000, "{counted}");
    assert_eq!(row(&world, id).first_response_ms, Some(counted));
}

/// Transfers the conversation to Amy, who closes it with an outcome.
fn resolve(world: &mut World, id: InteractionId) {
    let outcome = cases::site_with_outcomes().outcomes_for(None).next().cloned();
    act(world, id, "", Act::ToAgent("amy".into()));
    act(world, id, "amy", Act::Close { outcome, note: String::new() });
}

fn outcome_count(world: &World) -> u64 {
    let intervals = world.outcomes(&Subject::ChannelQueue(Medium::Email, "support".into()));
    intervals.iter().flat_map(|(_, counters)| counters.calls.values()).sum()
}

#[test]
fn merged_mails_count_once_in_either_direction() {
    for (resolved, source) in [(0, 0), (0, 1), (1, 0), (1, 1), (2, 0), (2, 1)] {
        let mut world = World::with_agents(&["amy"]);
        configure(&mut world, with_accounts(cases::site_with_outcomes()));
        let ids = [0, 1].map(|n| {
            let id = receive_mail(&mut world, ANN, &n.to_string());
            if n < resolved {
                resolve(&mut world, id);
                skip_time(&mut world, HOUR_MS);
            }
            id
        });
        let target = ids[1 - source];
        act(&mut world, ids[source], "", Act::Merge(target));
        assert_eq!(counts(&world)[0], 1);
        resolve(&mut world, target);
        assert_eq!((counts(&world), outcome_count(&world)), ([1, 1, 0, 1], 1));
        let intervals = world.intervals(&Subject::ChannelQueue(Medium::Email, "support".into()));
        assert_eq!((intervals[0].1.entered, intervals[0].1.handled), (1, 1));
        act(&mut world, target, "", Act::Spam);
        assert_eq!((counts(&world), outcome_count(&world)), ([0; 4], 0));
    }
}

#[test]
fn queued_spam_is_neither_offered_nor_abandoned() {
    let mut world = staffed_world(&[]);
    let id = receive_mail(&mut world, ANN, "offer");
    skip_time(&mut world, HOUR_MS);
    act(&mut world, id, "", Act::Spam);
    assert_eq!(counts(&world), [0; 4]);
    act(&mut world, id, "", Act::Resume);
    assert_eq!(counts(&world), [1, 0, 0, 0]);
}

#[test]
fn conversations_that_span_the_upgrade_count_once() {
    let mut world = world_at_level_2();
    let closed = receive_mail(&mut world, ANN, "old");
    act(&mut world, closed, "amy", Act::Accept);
    world.advance(1_000);
    act(&mut world, closed, "amy", close());
    let active = answered_mail(&mut world);
    let [waiting, spam, duplicate] = ["a", "b", "c"].map(|thread| receive_mail(&mut world, ANN, thread));
    assert!(try_act(&mut world, active, "amy", Act::Pending).is_err());
    world.propose(Command::RaiseLevel { level: 3 });
    act(&mut world, spam, "", Act::Spam);
    act(&mut world, duplicate, "amy", Act::Merge(active));
    act(&mut world, active, "amy", Act::Pending);
    assert_eq!(row(&world, active).owner_id(), Some(&"amy".into()));
    for (id, thread) in [(waiting, "a"), (active, "order"), (closed, "old")] {
        assert_eq!(receive_mail(&mut world, ANN, thread), id);
        act(&mut world, id, "amy", Act::Accept);
        act(&mut world, id, "amy", close());
    }
    assert_eq!(counts(&world), [3, 3, 0, 3]);
}

#[test]
fn reused_agent_id_inherits_no_conversations() {
    let mut world = staffed_world(&["amy"]);
    let draft = || Act::Draft(MessageContent::text("Dear Ann"));
    let [closed, pending, unfinished] = [("a", close()), ("b", Act::Pending), ("c", draft())].map(|(thread, last)| {
        let id = receive_mail(&mut world, ANN, thread);
        for action in [Act::Accept, reply("Soon"), last] {
            act(&mut world, id, "amy", action);
        }
        id
    });
    let mut smaller = with_accounts(site());
    smaller.agents.remove(&AgentId::from("amy"));
    configure(&mut world, smaller);
    assert_eq!([pending, unfinished].map(|id| row(&world, id).state()), ["pending", "waiting"]);
    configure(&mut world, with_accounts(site()));
    world.sign_in("amy");
    for (id, thread) in [(closed, "a"), (pending, "b")] {
        for action in [Act::Resume, draft()] {
            assert!(try_act(&mut world, id, "amy", action).is_err());
        }
        receive_mail(&mut world, ANN, thread);
        assert_eq!(status(&world, id), "waiting nobody_free");
        assert_eq!(row(&world, id).owner, None);
    }
}

/// Writes `copies` copies of a conversation directly to the store and restarts the replica. This is much faster than
/// receiving that many messages.
fn store_copies(world: &mut World, id: InteractionId, copies: usize) {
    let mut copy = row(world, id);
    (copy.agent, copy.owner, copy.due) = (None, None, None);
    copy.counts = Default::default();
    let first = world.state(|state| state.conversations.len()) as u64 + (1 << 60);
    for n in (first..).take(copies) {
        copy.id = InteractionId(n);
        world.replica.rows.replace(Table::Conversation, &n.to_be_bytes(), encode_row(&copy));
    }
    (world.replica, world.check_every) = (Replica::restored(&world.replica.rows), 0);
}

#[test]
fn open_conversation_limit_refuses_new_mail_first_and_then_reopening_replies() {
    let mut world = staffed_world(&["amy"]);
    for (thread, action) in [("a", close()), ("b", close()), ("parked", Act::Pending)] {
        let id = receive_mail(&mut world, ANN, thread);
        act(&mut world, id, "", action);
    }
    let id = answered_mail(&mut world);
    store_copies(&mut world, id, OPEN_CONVERSATIONS + REOPENED_CONVERSATIONS - 2);
    let admitted = ["new", "a", "b", "parked", "order"].map(|thread| {
        let mut message = inbound(EMAIL, ANN, "Hello?");
        message.thread.push(thread.to_owned());
        try_commit(&mut world, Change::Receive(message)).is_ok()
    });
    assert_eq!(admitted, [false, true, false, true, true]);
}

#[test]
fn at_parked_limit_new_mail_is_accepted_and_drafts_are_requeued() {
    let mut world = staffed_world(&["amy"]);
    let parked = receive_mail(&mut world, ANN, "parked");
    act(&mut world, parked, "", Act::Pending);
    store_copies(&mut world, parked, PARKED_CONVERSATIONS - 1);
    let (id, until) = (answered_mail(&mut world), TimeMs(world.now + DAY_MS));
    assert!(try_act(&mut world, id, "amy", Act::Pending).is_err_and(|reason| reason.contains("close some")));
    act(&mut world, parked, "", Act::Snooze(until));
    act(&mut world, id, "amy", Act::Draft(MessageContent::text("Dear Ann")));
    sign_out(&mut world, "amy");
    assert_eq!(row(&world, id).state(), "waiting");
    act(&mut world, parked, "", close());
    act(&mut world, id, "", Act::Pending);
}
