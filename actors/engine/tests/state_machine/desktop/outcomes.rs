//! Wrap-up: optional and required outcomes, notes, and where they are stored.

use strowger_model::acd::agent::AgentState;
use strowger_model::command::{Action, AuthoredCommand, Command, CrmChange, Rejection, Reply};
use strowger_model::crm::{Interaction, Profile, keys};
use strowger_model::desktop::notes::NONE_GIVEN;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, CustomerId, QueueName, TenantId};
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::{AuditRow, Author};
use strowger_model::site::{AgentScriptChoice, AgentScriptSpec, AgentScriptStep, OutcomeRule};
use strowger_model::statistics::counters::{StatsEvent, Subject, interval_start};
use strowger_model::time::TimeMs;

use crate::harness::{World, expect_rejection, site, tenant};
use crate::pbx::transfer::refer;

const LEE: &str = "+861062345678";

fn amy() -> AgentId {
    AgentId::from("amy")
}

/// A script with two questions. The answer "again" leads back to the first one.
pub(crate) fn agent_script() -> AgentScriptSpec {
    let step = |id: &str, choices: &[(&str, &str)]| {
        let choices =
            choices.iter().map(|(label, go)| AgentScriptChoice { label: (*label).to_owned(), go: (*go).to_owned() });
        AgentScriptStep { id: id.to_owned(), say: id.to_owned(), choices: choices.collect() }
    };
    let steps = vec![
        step("hello", &[("new", "how"), ("known", "end")]),
        step("how", &[("by post", "end"), ("again", "hello")]),
        step("end", &[]),
    ];
    AgentScriptSpec { steps }
}

/// Three outcomes, an agent script and a customer. Amy is signed in, with a 10 s wrap-up.
fn world(rule: OutcomeRule) -> World {
    let mut site = site();
    let outcomes = ["order", "complaint/broken", "complaint/late delivery"];
    site.desktop.outcomes = outcomes.map(str::to_owned).to_vec();
    site.desktop.agent_scripts = [("order".to_owned(), agent_script())].into();
    for queue in site.queues.values_mut() {
        queue.outcome = rule;
    }
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let profile = Profile {
        id: CustomerId::from("lee"),
        name: "Lee".to_owned(),
        tier: None,
        tags: [].into(),
        fields: [].into(),
        numbers: vec![LEE.parse().expect("a number")],
        owner: None,
        client: None,
    };
    let reply = world.propose(Command::Crm {
        id: String::new(),
        tenant: tenant(),
        change: CrmChange::Put { profile, expected: None },
    });
    assert!(matches!(reply, Reply::Customer { .. }), "{reply:?}");
    world
}

/// Completes a one-minute call between Lee and Amy.
fn completed_call(world: &mut World) -> CallId {
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.advance(60_000);
    world.caller_hangs_up(call);
    assert!(!world.is_live(call));
    call
}

fn outcome_action(call: CallId, outcome: &str) -> Action {
    Action::Outcome { call, agent: Some(amy()), outcome: outcome.to_owned(), note: None }
}

fn note_action(call: CallId, text: &str) -> Action {
    Action::Note { call, agent: Some(amy()), text: text.to_owned() }
}

fn cdr_outcome(world: &World, call: CallId) -> Option<String> {
    world.cdr(call).summary.outcome().map(str::to_owned)
}

fn last_interaction(world: &World) -> Interaction {
    let prefix = keys::timeline(&tenant(), &CustomerId::from("lee"));
    let rows = world.replica.rows.scan(Table::Interaction, &prefix, None, 1);
    let first = rows.first().and_then(|(_, row)| decode_row(row));
    first.expect("Lee has called")
}

#[test]
fn forced_wrap_up_lasts_until_an_outcome_is_chosen() {
    let mut world = world(OutcomeRule::Required);
    let call = completed_call(&mut world);
    world.advance(30_000);
    assert_eq!(world.agent("amy"), AgentState::WrapUp, "the timer does not end it");
    for early in [Action::Ready { agent: amy() }, Action::EndWrapUp { agent: amy() }] {
        let reply = world.act(early);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    }
    let next = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(next), None);
    let unknown = world.act(outcome_action(call, "complaint"));
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    assert_eq!(world.act(outcome_action(call, "order")), Reply::Done);
    world.run();
    assert_eq!(world.offered_to(next).as_deref(), Some("amy"));
    assert_eq!(cdr_outcome(&world, call).as_deref(), Some("order"));
    assert_eq!(last_interaction(&world).outcome.as_deref(), Some("order"));
}

#[test]
fn early_outcome_does_not_shorten_wrap_up() {
    for during_call in [true, false] {
        let mut world = world(OutcomeRule::Required);
        let call = world.call(LEE, "4008");
        world.agent_answers(call);
        if during_call {
            assert_eq!(world.act(outcome_action(call, "order")), Reply::Done);
        }
        world.caller_hangs_up(call);
        if !during_call {
            assert_eq!(world.act(outcome_action(call, "order")), Reply::Done);
        }
        assert_eq!(cdr_outcome(&world, call).as_deref(), Some("order"));
        world.advance(9_999);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        world.advance(1);
        assert_eq!(world.agent("amy"), AgentState::Ready);
    }
}

#[test]
fn required_outcome_times_out() {
    let mut world = world(OutcomeRule::Required);
    let call = completed_call(&mut world);
    world.advance(10_000 + limits::OUTCOME_WAIT_MS - 1);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(1);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(cdr_outcome(&world, call).as_deref(), Some(NONE_GIVEN));
    let events = world.events();
    let missing = events.iter().filter(|event| event.kind == "agent.outcome_missing");
    assert_eq!(missing.count(), 1);
    // An outcome can still be set later, and the history is kept.
    world.advance(1_000);
    assert_eq!(world.act(outcome_action(call, "order")), Reply::Done);
    let outcomes = world.cdr(call).summary.outcomes;
    let names: Vec<&str> = outcomes.iter().map(|outcome| outcome.name.as_str()).collect();
    assert_eq!(names, [NONE_GIVEN, "order"]);
    assert!(outcomes[0].at < outcomes[1].at);
    assert_eq!(outcomes[1].by, "amy");
}

/// The outcome stats of a queue or agent, as (start of the 15-minute interval, outcome, call count) tuples.
fn outcome_stats(world: &World, subject: &Subject) -> Vec<(TimeMs, String, u64)> {
    let intervals = world.outcomes(subject).into_iter();
    let entries = intervals.flat_map(|(interval, counters)| {
        let calls = counters.calls.into_iter();
        calls.map(move |(name, calls)| (TimeMs(interval), name, calls))
    });
    entries.collect()
}

fn queue(name: &str) -> Subject {
    Subject::Queue(QueueName::from(name))
}

#[test]
fn stats_count_only_the_latest_outcome() {
    let mut world = world(OutcomeRule::Optional);
    let subjects = [queue("support"), Subject::Agent(amy())];
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.act(outcome_action(call, "order"));
    for subject in &subjects {
        assert!(outcome_stats(&world, subject).is_empty(), "the call is still live");
    }
    world.caller_hangs_up(call);
    // The outcome counts in the interval in which the call ended, whenever it is chosen.
    let interval = interval_start(world.cdr(call).ended_at);
    for outcome in ["order", "complaint/broken"] {
        world.act(outcome_action(call, outcome));
        for subject in &subjects {
            let expected = [(interval, outcome.to_owned(), 1)];
            assert_eq!(outcome_stats(&world, subject), expected, "{subject}");
        }
        world.advance(1_800_000);
    }
}

#[test]
fn transferred_call_counts_one_outcome_per_agent() {
    let mut world = world(OutcomeRule::Optional);
    world.register("1004", "desk", 3_600);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.act(outcome_action(call, "order"));
    let leg = world.far_leg(call);
    refer(&mut world, call, leg, "4009");
    world.advance(limits::TRANSFER_GRACE_MS);
    world.sign_in("dan");
    world.agent_answers(call);
    let dan = AgentId::from("dan");
    let by_dan = Action::Outcome { call, agent: Some(dan.clone()), outcome: "complaint/broken".to_owned(), note: None };
    assert_eq!(world.act(by_dan), Reply::Done);
    world.caller_hangs_up(call);
    let interval = interval_start(world.cdr(call).ended_at);
    for subject in [queue("support"), Subject::Agent(amy())] {
        let expected = [(interval, "order".to_owned(), 1)];
        assert_eq!(outcome_stats(&world, &subject), expected, "{subject}");
    }
    for subject in [queue("sales"), Subject::Agent(dan)] {
        let expected = [(interval, "complaint/broken".to_owned(), 1)];
        assert_eq!(outcome_stats(&world, &subject), expected, "{subject}");
    }
}

#[test]
fn feature_code_selects_an_outcome_by_position() {
    let mut world = world(OutcomeRule::Required);
    let call = completed_call(&mut world);
    for invalid in ["*160", "*164"] {
        let code_call = world.call("1001", invalid);
        assert!(!world.is_live(code_call), "the call ends after the error tone");
        assert_eq!(cdr_outcome(&world, call), None);
    }
    world.call("1001", "*163");
    let expected = "complaint/late delivery";
    assert_eq!(cdr_outcome(&world, call).as_deref(), Some(expected));
    world.advance(10_000);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    // After wrap-up, the feature code still applies to the last call.
    world.call("1001", "*161");
    assert_eq!(cdr_outcome(&world, call).as_deref(), Some("order"));
}

#[test]
fn optional_outcome_does_not_extend_wrap_up() {
    let mut world = world(OutcomeRule::Optional);
    let call = completed_call(&mut world);
    world.advance(10_000);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(cdr_outcome(&world, call), None);
}

#[test]
fn latest_note_wins_without_flooding_the_audit_log() {
    let mut world = world(OutcomeRule::Optional);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let save_note = |world: &mut World, text: &str| {
        let command = Command::Authored(AuthoredCommand {
            author: Author::Admin { renewals: 0 },
            operation: "call note".to_owned(),
            target: call.to_string(),
            command: Box::new(Command::Act { id: String::new(), tenant: tenant(), action: note_action(call, text) }),
            reason: None,
            idempotency: None,
        });
        assert_eq!(world.propose(command), Reply::Done);
    };
    save_note(&mut world, "wants");
    save_note(&mut world, "wants a new");
    world.caller_hangs_up(call);
    assert_eq!(last_interaction(&world).note, "wants a new");
    save_note(&mut world, "wants a new parcel\nby Friday");
    save_note(&mut world, "wants a new parcel\nby Friday");
    let note = "wants a new parcel\nby Friday";
    assert_eq!(world.cdr(call).summary.joined_notes(), note);
    assert_eq!(last_interaction(&world).note, note);
    let audit_log = world.replica.rows.scan(Table::Audit, &[], None, usize::MAX);
    let audit_log: Vec<AuditRow> = audit_log.iter().filter_map(|(_, row)| decode_row(row)).collect();
    assert_eq!(audit_log.len(), 1, "{audit_log:?}");
    let long = "x".repeat(limits::NOTE_BYTES + 1);
    let reply = world.act(note_action(call, &long));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}

#[test]
fn agents_can_annotate_only_their_own_calls() {
    let mut world = world(OutcomeRule::Optional);
    let call = completed_call(&mut world);
    world.register("1002", "desk", 3_600);
    world.sign_in("bob");
    let other = Some(AgentId::from("bob"));
    let outcome = Action::Outcome { call, agent: other.clone(), outcome: "order".to_owned(), note: None };
    let note = Action::Note { call, agent: other, text: "mine".to_owned() };
    for action in [outcome, note] {
        let reply = world.act(action);
        assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{reply:?}");
    }
    assert_eq!(world.cdr(call).summary.joined_notes(), "");
}

#[test]
fn other_tenants_cannot_annotate_a_call() {
    let mut world = world(OutcomeRule::Optional);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let write = |world: &mut World, tenant: TenantId, call: CallId, text: &str| {
        world.propose(Command::Act {
            id: String::new(),
            tenant,
            action: Action::Note { call, agent: None, text: text.to_owned() },
        })
    };
    for has_ended in [false, true] {
        if has_ended {
            world.caller_hangs_up(call);
        }
        let reply = write(&mut world, TenantId::from("other"), call, "theirs");
        assert_eq!(expect_rejection(&reply), &Rejection::NotFound(call.to_string()));
        assert_eq!(write(&mut world, tenant(), call, "ours"), Reply::Done);
    }
    let reply = write(&mut world, tenant(), CallId(u64::MAX), "ours");
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{reply:?}");
    assert_eq!(world.cdr(call).summary.joined_notes(), "ours");
}

#[test]
fn late_note_does_not_overwrite_the_second_agents_note() {
    let mut world = world(OutcomeRule::Optional);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let amy_leg = world.far_leg(call);
    world.register("1002", "desk", 3_600);
    world.sign_in("bob");
    world.advance(10_000);
    assert_eq!(world.act(note_action(call, "wants a")), Reply::Done);
    refer(&mut world, call, amy_leg, "1002");
    let bob_leg = world.leg_at(call, "sip:1002@desk");
    world.answer_leg(call, bob_leg);
    let note = Action::Note { call, agent: Some(AgentId::from("bob")), text: "gets it".to_owned() };
    assert_eq!(world.act(note), Reply::Done);
    assert_eq!(world.act(note_action(call, "wants a new parcel")), Reply::Done);
    world.caller_hangs_up(call);
    assert_eq!(world.act(note_action(call, "wants a new parcel!")), Reply::Done);
    let summary = world.cdr(call).summary;
    let notes = summary.notes.iter().map(|note| note.text.as_str());
    let notes: Vec<&str> = notes.collect();
    assert_eq!(notes, ["wants a new parcel!", "gets it"]);
    assert_eq!(last_interaction(&world).note, "wants a new parcel!\n\ngets it");
}

#[test]
fn script_path_is_stored_with_the_interaction() {
    let mut world = world(OutcomeRule::Optional);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let submit_path = |script: &str, answers: &[&str]| Action::AgentScript {
        call,
        agent: Some(amy()),
        script: script.to_owned(),
        answers: answers.iter().map(|answer| (*answer).to_owned()).collect(),
    };
    assert_eq!(world.act(submit_path("order", &["new"])), Reply::Done);
    let too_long = ["new", "again"].repeat(limits::AGENT_SCRIPT_ANSWERS);
    for invalid in [&["by post"][..], &["new", "new"], &["known", "new"], &too_long[..]] {
        let reply = world.act(submit_path("order", invalid));
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    }
    let reply = world.act(submit_path("repair", &["new"]));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "{reply:?}");
    world.caller_hangs_up(call);
    assert_eq!(last_interaction(&world).script_paths, "order: new");
    // The last answer may arrive after the caller has hung up.
    assert_eq!(world.act(submit_path("order", &["new", "by post"])), Reply::Done);
    let expected = "order: new → by post";
    assert_eq!(world.cdr(call).summary.joined_script_paths(), expected);
    assert_eq!(last_interaction(&world).script_paths, expected);
}

#[test]
fn wrap_up_time_excludes_a_cluster_stall() {
    let max_ms = limits::EVENTS_PRUNE_INTERVAL_MS;
    for (rule, max_ms) in [(OutcomeRule::default(), 10_000), (OutcomeRule::Required, max_ms)] {
        let mut world = world(rule);
        let call = completed_call(&mut world);
        // Simulate a stall: no tick is committed for half an hour, and the first log entry afterwards is not a tick
        // either.
        world.now += 1_800_000;
        world.act(outcome_action(call, "order"));
        world.advance(1);
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let stats = world.agent_stats("amy");
        assert!(stats.wrap_ms <= max_ms, "{rule:?}: {stats:?}");
        assert!(stats.busy_ms <= 60_000 + max_ms, "{rule:?}: {stats:?}");
        assert_eq!(world.queue_stats("support").wrap_ms, stats.wrap_ms);
        let counted = world.cdr(call).counted;
        let recorded = counted.iter().map(|entry| match entry.event {
            StatsEvent::WrapUpTime(ms) => ms,
            _ => 0,
        });
        assert_eq!(recorded.sum::<u64>(), stats.wrap_ms);
    }
}
