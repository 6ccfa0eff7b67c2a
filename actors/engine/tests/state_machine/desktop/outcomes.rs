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
use strowger_model::statistics::tally::{Fact, Subject, quarter_of};
use strowger_model::time::TimeMs;

use crate::harness::{World, refusal, site, tenant};
use crate::pbx::transfer::refer;

const LEE: &str = "+861062345678";

fn amy() -> AgentId {
    AgentId::from("amy")
}

/// A script with two questions. The answer "again" leads back to the first one.
pub(crate) fn guide() -> AgentScriptSpec {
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
    site.workplace.outcomes = outcomes.map(str::to_owned).to_vec();
    site.workplace.guides = [("order".to_owned(), guide())].into();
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
    let made = world.propose(Command::Crm {
        id: String::new(),
        tenant: tenant(),
        change: CrmChange::Put { profile, expected: None },
    });
    assert!(matches!(made, Reply::Customer { .. }), "{made:?}");
    world
}

/// Completes a one-minute call between Lee and Amy.
fn talked(world: &mut World) -> CallId {
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.advance(60_000);
    world.leaves(call);
    assert!(!world.is_live(call));
    call
}

fn chosen(call: CallId, outcome: &str) -> Action {
    Action::Outcome { call, agent: Some(amy()), outcome: outcome.to_owned(), note: None }
}

fn noted(call: CallId, text: &str) -> Action {
    Action::Note { call, agent: Some(amy()), text: text.to_owned() }
}

fn recorded(world: &World, call: CallId) -> Option<String> {
    world.cdr(call).summary.outcome().map(str::to_owned)
}

fn contact(world: &World) -> Interaction {
    let prefix = keys::timeline(&tenant(), &CustomerId::from("lee"));
    let rows = world.copy.rows.scan(Table::Interaction, &prefix, None, 1);
    let first = rows.first().and_then(|(_, row)| decode_row(row));
    first.expect("Lee has called")
}

#[test]
fn forced_wrap_up_lasts_until_an_outcome_is_chosen() {
    let mut world = world(OutcomeRule::Forced);
    let call = talked(&mut world);
    world.advance(30_000);
    assert_eq!(world.agent("amy"), AgentState::WrapUp, "the timer does not end it");
    for early in [Action::Ready { agent: amy() }, Action::EndWrapUp { agent: amy() }] {
        let reply = world.act(early);
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    }
    let next = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(next), None);
    let unknown = world.act(chosen(call, "complaint"));
    assert!(matches!(refusal(&unknown), Rejection::NotFound(_)));
    assert_eq!(world.act(chosen(call, "order")), Reply::Done);
    world.run();
    assert_eq!(world.offered_to(next).as_deref(), Some("amy"));
    assert_eq!(recorded(&world, call).as_deref(), Some("order"));
    assert_eq!(contact(&world).outcome.as_deref(), Some("order"));
}

#[test]
fn outcome_in_time_leaves_wrap_up_its_length() {
    for during_the_talk in [true, false] {
        let mut world = world(OutcomeRule::Forced);
        let call = world.call(LEE, "4008");
        world.agent_answers(call);
        if during_the_talk {
            assert_eq!(world.act(chosen(call, "order")), Reply::Done);
        }
        world.leaves(call);
        if !during_the_talk {
            assert_eq!(world.act(chosen(call, "order")), Reply::Done);
        }
        assert_eq!(recorded(&world, call).as_deref(), Some("order"));
        world.advance(9_999);
        assert_eq!(world.agent("amy"), AgentState::WrapUp);
        world.advance(1);
        assert_eq!(world.agent("amy"), AgentState::Ready);
    }
}

#[test]
fn agent_who_chooses_nothing_is_not_lost_for_ever() {
    let mut world = world(OutcomeRule::Forced);
    let call = talked(&mut world);
    world.advance(10_000 + limits::OUTCOME_WAIT_MS - 1);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(1);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(recorded(&world, call).as_deref(), Some(NONE_GIVEN));
    let events = world.events();
    let told = events.iter().filter(|one| one.kind == "agent.outcome_missing");
    assert_eq!(told.count(), 1);
    // An outcome can still be set later, and the history is kept.
    world.advance(1_000);
    assert_eq!(world.act(chosen(call, "order")), Reply::Done);
    let outcomes = world.cdr(call).summary.outcomes;
    let names: Vec<&str> = outcomes.iter().map(|one| one.name.as_str()).collect();
    assert_eq!(names, [NONE_GIVEN, "order"]);
    assert!(outcomes[0].at < outcomes[1].at);
    assert_eq!(outcomes[1].by, "amy");
}

/// Outcome stats for a queue or agent: (15-minute interval, outcome, calls).
fn counted(world: &World, subject: &Subject) -> Vec<(TimeMs, String, u64)> {
    let quarters = world.outcomes(subject).into_iter();
    let all = quarters.flat_map(|(quarter, tally)| {
        let calls = tally.calls.into_iter();
        calls.map(move |(name, calls)| (TimeMs(quarter), name, calls))
    });
    all.collect()
}

fn queue(name: &str) -> Subject {
    Subject::Queue(QueueName::from(name))
}

#[test]
fn figures_count_the_outcome_that_holds() {
    let mut world = world(OutcomeRule::Asked);
    let subjects = [queue("support"), Subject::Agent(amy())];
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.act(chosen(call, "order"));
    for subject in &subjects {
        assert!(counted(&world, subject).is_empty(), "the call is still live");
    }
    world.leaves(call);
    // The outcome counts in the interval in which the call ended, whenever it is chosen.
    let quarter = quarter_of(world.cdr(call).ended_at);
    for outcome in ["order", "complaint/broken"] {
        world.act(chosen(call, outcome));
        for subject in &subjects {
            let wanted = [(quarter, outcome.to_owned(), 1)];
            assert_eq!(counted(&world, subject), wanted, "{subject}");
        }
        world.advance(1_800_000);
    }
}

#[test]
fn transferred_call_counts_one_outcome_per_agent() {
    let mut world = world(OutcomeRule::Asked);
    world.register("1004", "desk", 3_600);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    world.act(chosen(call, "order"));
    let leg = world.far_leg(call);
    refer(&mut world, call, leg, "4009");
    world.advance(limits::TRANSFER_LEFT_MS);
    world.sign_in("dan");
    world.agent_answers(call);
    let dan = AgentId::from("dan");
    let by_dan = Action::Outcome { call, agent: Some(dan.clone()), outcome: "complaint/broken".to_owned(), note: None };
    assert_eq!(world.act(by_dan), Reply::Done);
    world.leaves(call);
    let quarter = quarter_of(world.cdr(call).ended_at);
    for subject in [queue("support"), Subject::Agent(amy())] {
        let wanted = [(quarter, "order".to_owned(), 1)];
        assert_eq!(counted(&world, &subject), wanted, "{subject}");
    }
    for subject in [queue("sales"), Subject::Agent(dan)] {
        let wanted = [(quarter, "complaint/broken".to_owned(), 1)];
        assert_eq!(counted(&world, &subject), wanted, "{subject}");
    }
}

#[test]
fn phone_chooses_an_outcome_by_its_place() {
    let mut world = world(OutcomeRule::Forced);
    let call = talked(&mut world);
    for wrong in ["*160", "*164"] {
        let code = world.call("1001", wrong);
        assert!(!world.is_live(code), "the call ends after the error tone");
        assert_eq!(recorded(&world, call), None);
    }
    world.call("1001", "*163");
    let wanted = "complaint/late delivery";
    assert_eq!(recorded(&world, call).as_deref(), Some(wanted));
    world.advance(10_000);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    // After wrap-up, the feature code still applies to the last call.
    world.call("1001", "*161");
    assert_eq!(recorded(&world, call).as_deref(), Some("order"));
}

#[test]
fn queue_that_only_asks_lets_the_agent_go() {
    let mut world = world(OutcomeRule::Asked);
    let call = talked(&mut world);
    world.advance(10_000);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(recorded(&world, call), None);
}

#[test]
fn last_note_holds_and_fills_no_trail() {
    let mut world = world(OutcomeRule::Asked);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let type_in = |world: &mut World, text: &str| {
        let given = Command::Given(AuthoredCommand {
            author: Author::Admin { renewals: 0 },
            what: "call note".to_owned(),
            on: call.to_string(),
            command: Box::new(Command::Act { id: String::new(), tenant: tenant(), action: noted(call, text) }),
            reason: None,
            idempotency: None,
        });
        assert_eq!(world.propose(given), Reply::Done);
    };
    type_in(&mut world, "wants");
    type_in(&mut world, "wants a new");
    world.leaves(call);
    assert_eq!(contact(&world).note, "wants a new");
    type_in(&mut world, "wants a new parcel\nby Friday");
    type_in(&mut world, "wants a new parcel\nby Friday");
    let note = "wants a new parcel\nby Friday";
    assert_eq!(world.cdr(call).summary.joined_notes(), note);
    assert_eq!(contact(&world).note, note);
    let trail = world.copy.rows.scan(Table::Audit, &[], None, usize::MAX);
    let trail: Vec<AuditRow> = trail.iter().filter_map(|(_, row)| decode_row(row)).collect();
    assert_eq!(trail.len(), 1, "{trail:?}");
    let long = "x".repeat(limits::NOTE_BYTES + 1);
    let reply = world.act(noted(call, &long));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
}

#[test]
fn agents_write_about_their_own_talks_alone() {
    let mut world = world(OutcomeRule::Asked);
    let call = talked(&mut world);
    world.register("1002", "desk", 3_600);
    world.sign_in("bob");
    let other = Some(AgentId::from("bob"));
    let outcome = Action::Outcome { call, agent: other.clone(), outcome: "order".to_owned(), note: None };
    let note = Action::Note { call, agent: other, text: "mine".to_owned() };
    for action in [outcome, note] {
        let reply = world.act(action);
        assert!(matches!(refusal(&reply), Rejection::NotFound(_)), "{reply:?}");
    }
    assert_eq!(world.cdr(call).summary.joined_notes(), "");
}

#[test]
fn nobody_writes_about_calls_of_another_tenant() {
    let mut world = world(OutcomeRule::Asked);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let write = |world: &mut World, tenant: TenantId, call: CallId, text: &str| {
        world.propose(Command::Act {
            id: String::new(),
            tenant,
            action: Action::Note { call, agent: None, text: text.to_owned() },
        })
    };
    for is_over in [false, true] {
        if is_over {
            world.leaves(call);
        }
        let reply = write(&mut world, TenantId::from("other"), call, "theirs");
        assert_eq!(refusal(&reply), &Rejection::NotFound(call.to_string()));
        assert_eq!(write(&mut world, tenant(), call, "ours"), Reply::Done);
    }
    let reply = write(&mut world, tenant(), CallId(u64::MAX), "ours");
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)), "{reply:?}");
    assert_eq!(world.cdr(call).summary.joined_notes(), "ours");
}

#[test]
fn late_words_of_the_first_agent_leave_the_second_note() {
    let mut world = world(OutcomeRule::Asked);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let amys = world.far_leg(call);
    world.register("1002", "desk", 3_600);
    world.sign_in("bob");
    world.advance(10_000);
    assert_eq!(world.act(noted(call, "wants a")), Reply::Done);
    refer(&mut world, call, amys, "1002");
    let bobs = world.leg_at(call, "sip:1002@desk");
    world.answers(call, bobs);
    let note = Action::Note { call, agent: Some(AgentId::from("bob")), text: "gets it".to_owned() };
    assert_eq!(world.act(note), Reply::Done);
    assert_eq!(world.act(noted(call, "wants a new parcel")), Reply::Done);
    world.leaves(call);
    assert_eq!(world.act(noted(call, "wants a new parcel!")), Reply::Done);
    let summary = world.cdr(call).summary;
    let notes = summary.notes.iter().map(|one| one.text.as_str());
    let notes: Vec<&str> = notes.collect();
    assert_eq!(notes, ["wants a new parcel!", "gets it"]);
    assert_eq!(contact(&world).note, "wants a new parcel!\n\ngets it");
}

#[test]
fn way_through_a_script_is_kept_with_the_contact() {
    let mut world = world(OutcomeRule::Asked);
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    let way = |script: &str, answers: &[&str]| Action::Guide {
        call,
        agent: Some(amy()),
        guide: script.to_owned(),
        answers: answers.iter().map(|one| (*one).to_owned()).collect(),
    };
    assert_eq!(world.act(way("order", &["new"])), Reply::Done);
    let circles = ["new", "again"].repeat(limits::GUIDE_ANSWERS);
    for wrong in [&["by post"][..], &["new", "new"], &["known", "new"], &circles[..]] {
        let reply = world.act(way("order", wrong));
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    }
    let reply = world.act(way("repair", &["new"]));
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)), "{reply:?}");
    world.leaves(call);
    assert_eq!(contact(&world).guides, "order: new");
    // The last answer may arrive after the caller has hung up.
    assert_eq!(world.act(way("order", &["new", "by post"])), Reply::Done);
    let wanted = "order: new → by post";
    assert_eq!(world.cdr(call).summary.joined_script_paths(), wanted);
    assert_eq!(contact(&world).guides, wanted);
}

#[test]
fn wrap_up_is_not_counted_while_the_exchange_stands_still() {
    let most_ms = limits::EVENTS_PRUNE_EVERY_MS;
    for (rule, most_ms) in [(OutcomeRule::default(), 10_000), (OutcomeRule::Forced, most_ms)] {
        let mut world = world(rule);
        let call = talked(&mut world);
        // No tick for half an hour, and the first entry afterwards is not a tick either.
        world.now += 1_800_000;
        world.act(chosen(call, "order"));
        world.advance(1);
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let figure = world.agent_figure("amy");
        assert!(figure.wrap_ms <= most_ms, "{rule:?}: {figure:?}");
        assert!(figure.busy_ms <= 60_000 + most_ms, "{rule:?}: {figure:?}");
        assert_eq!(world.figure("support").wrap_ms, figure.wrap_ms);
        let counted = world.cdr(call).counted;
        let recorded = counted.iter().map(|one| match one.fact {
            Fact::Wrapped(ms) => ms,
            _ => 0,
        });
        assert_eq!(recorded.sum::<u64>(), figure.wrap_ms);
    }
}
