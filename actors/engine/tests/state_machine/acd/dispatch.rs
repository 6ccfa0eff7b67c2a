//! ACD dispatch: strategies, skills, relaxation steps, scores, preferred agents, ring-all, pauses, wrap-up, state times
//! and routing explanations.

use std::collections::BTreeMap;

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::explanation::{Exclusion, RoutingExplanation};
use strowger_model::acd::skill::SkillRule;
use strowger_model::call::{Cause, DesiredLegState};
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{AgentId, CallId, QueueName, SkillName, TeamName};
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{AgentSpec, PauseSpec, QueueSpec, RelaxStep, Site, Strategy};

use crate::harness::{Phone, World, agent_key, agent_spec, expect_rejection, site};

/// An agent with a static contact, signed in automatically.
fn static_agent(name: &str, position: u32, queues: &[&str]) -> (AgentId, AgentSpec) {
    let mut spec = agent_spec(None, queues, true);
    spec.contact = Some(format!("sip:{name}@127.0.0.91"));
    spec.position = position;
    (AgentId::from(name), spec)
}

/// A site whose agents have static contacts and serve `support`, adjusted by `configure`.
fn contact_centre(names: &[&str], configure: impl FnOnce(&mut Site)) -> World {
    let mut site = site();
    let numbered = (0u32..).zip(names);
    site.agents = numbered.map(|(position, name)| static_agent(name, position, &["support"])).collect();
    configure(&mut site);
    World::with_site(site)
}

fn queue<'s>(site: &'s mut Site, name: &str) -> &'s mut QueueSpec {
    site.queues.get_mut(&QueueName::from(name)).expect("the queue exists")
}

fn support(site: &mut Site) -> &mut QueueSpec {
    queue(site, "support")
}

fn agent(name: &str) -> AgentId {
    AgentId::from(name)
}

fn set_skills(site: &mut Site, name: &str, levels: &[(&str, u8)]) {
    let spec = site.agents.get_mut(&agent(name)).expect("the agent exists");
    let levels = levels.iter().map(|(skill, level)| (SkillName::from(*skill), *level));
    spec.skills = levels.collect();
}

fn rule(text: &str) -> SkillRule {
    SkillRule::parse(text).expect("a rule")
}

fn step(after_s: u64, skills: Option<&str>, queues: &[&str], teams: &[&str]) -> RelaxStep {
    RelaxStep {
        after_ms: after_s * 1_000,
        skills: skills.map(rule),
        queues: queues.iter().map(|name| QueueName::from(*name)).collect(),
        teams: teams.iter().map(|name| TeamName::from(*name)).collect(),
    }
}

/// Makes these agents' phones answer immediately.
fn auto_answer(world: &mut World, names: &[&str]) {
    for name in names {
        let uri = format!("sip:{name}@127.0.0.91");
        world.phones.insert(uri, Phone::Answers);
    }
}

fn explanations(world: &World, call: CallId) -> Vec<RoutingExplanation> {
    let key = call.0.to_be_bytes();
    let rows = world.replica.rows.scan(Table::Explanation, &key, None, usize::MAX);
    let rows = rows.iter().map(|(_, value)| decode_row(value));
    rows.map(|row| row.expect("a decodable row")).collect()
}

/// Serves callers in sequence with the given talk times. Returns the agents who answered.
fn serve_calls(world: &mut World, talk_times_ms: &[u64]) -> Vec<String> {
    let mut agents = Vec::new();
    for talk_ms in talk_times_ms {
        let call = world.call("anonymous", "4008");
        agents.push(world.row(call).agent.expect("answered").to_string());
        world.advance(*talk_ms);
        world.caller_hangs_up(call);
        world.advance(1_000);
    }
    agents
}

#[test]
fn each_strategy_offers_in_its_own_order() {
    let names = ["c", "a", "b"];
    // Talk times of 4 s and 1 s; all agents start idle at the same instant.
    let talk_times = [4_000, 1_000, 1_000, 4_000, 1_000, 1_000];
    let table = [
        (Strategy::LongestIdle, ["a", "b", "c", "a", "b", "c"]),
        (Strategy::RoundRobin, ["a", "b", "c", "a", "b", "c"]),
        (Strategy::FewestCalls, ["a", "b", "c", "a", "b", "c"]),
        (Strategy::LeastTalk, ["a", "b", "c", "b", "c", "c"]),
        (Strategy::Linear, ["c", "c", "c", "c", "c", "c"]),
    ];
    for (strategy, expected) in table {
        let mut world = contact_centre(&names, |site| {
            support(site).strategy = strategy;
            support(site).wrap_ms = 0;
        });
        auto_answer(&mut world, &names);
        assert_eq!(serve_calls(&mut world, &talk_times), expected, "{strategy:?}");
    }
}

#[test]
fn round_robin_advances_past_a_missed_offer() {
    let mut world = contact_centre(&["a", "b", "c"], |site| {
        support(site).strategy = Strategy::RoundRobin;
        support(site).missed_max = 0;
    });
    let call = world.call("anonymous", "4008");
    let mut offered = Vec::new();
    for _ in 0..3 {
        offered.push(world.offered_to(call).expect("offered"));
        world.advance(15_000);
    }
    assert_eq!(offered, ["a", "b", "c"]);
}

#[test]
fn random_strategy_reaches_every_agent() {
    let names = ["a", "b", "c", "d"];
    let mut world = contact_centre(&names, |site| {
        support(site).strategy = Strategy::Random;
        support(site).wrap_ms = 0;
    });
    auto_answer(&mut world, &names);
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    for name in serve_calls(&mut world, &[1_000; 200]) {
        *counts.entry(name).or_default() += 1;
    }
    assert!(counts.len() == 4 && counts.values().all(|n| *n >= 20), "{counts:?}");
}

#[test]
fn fair_strategies_spread_equal_calls_evenly() {
    for strategy in [Strategy::LongestIdle, Strategy::RoundRobin, Strategy::FewestCalls] {
        let names = ["a", "b", "c", "d", "e"];
        let mut world = contact_centre(&names, |site| {
            support(site).strategy = strategy;
            support(site).wrap_ms = 3_000;
        });
        auto_answer(&mut world, &names);
        let mut counts: BTreeMap<String, u32> = BTreeMap::new();
        for name in serve_calls(&mut world, &[2_000; 203]) {
            *counts.entry(name).or_default() += 1;
        }
        let (min, max) = (counts.values().min(), counts.values().max());
        let spread = max.zip(min).map(|(max, min)| max - min);
        assert!(spread.is_some_and(|spread| spread <= 2), "{strategy:?} {counts:?}");
    }
}

#[test]
fn ring_all_offers_to_all_and_first_answer_wins() {
    let names = ["a", "b", "c"];
    let mut world = contact_centre(&names, |site| support(site).strategy = Strategy::RingAll);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to_all(call), names);
    let (a, b) = (world.leg_at(call, "sip:a@127.0.0.91"), world.leg_at(call, "sip:b@127.0.0.91"));
    let both = vec![crate::harness::answered(b), crate::harness::answered(a)];
    world.observe(call, both);
    let row = world.row(call);
    assert_eq!(row.agent, Some(agent("b")));
    for leg in row.legs.iter().skip(1).filter(|leg| leg.id != b) {
        assert_eq!(leg.desired, DesiredLegState::End(Cause::ANSWERED_ELSEWHERE), "{:?}", leg.role);
    }
    world.run();
    assert_eq!(world.agent("a"), AgentState::Ready);
    assert_eq!(world.agent("b"), AgentState::Talking);
    let missed = world.state(|state| state.agents.values().map(|agent| agent.missed).sum::<u32>());
    assert_eq!(missed, 0, "losing the race is not a missed offer");
    let calls = world.state(|state| state.agents[&agent_key("a")].calls);
    assert_eq!(calls, 0);
    let decisions = explanations(&world, call);
    assert_eq!(decisions.len(), 1, "one routing decision");
    assert_eq!(decisions[0].winners, names.map(AgentId::from));
}

#[test]
fn ring_all_continues_when_one_agent_declines() {
    let mut world = contact_centre(&["a", "b"], |site| support(site).strategy = Strategy::RingAll);
    let call = world.call("anonymous", "4008");
    let a = world.leg_at(call, "sip:a@127.0.0.91");
    world.end_leg(call, a, Cause::BUSY);
    assert_eq!(world.offered_to_all(call), ["b"]);
    assert_eq!(world.agent("a"), AgentState::Ready);
    world.advance(15_000);
    assert_eq!(world.offered_to_all(call), ["a"], "b missed last");
}

#[test]
fn agents_without_matching_skills_get_no_offer() {
    let mut world = contact_centre(&["a", "b", "c"], |site| {
        support(site).skills = rule("lang>=2 & (tv | radio>=3)");
        set_skills(site, "a", &[("lang", 1), ("tv", 9)]);
        set_skills(site, "b", &[("lang", 2)]);
        set_skills(site, "c", &[("lang", 3), ("radio", 3)]);
    });
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(first).as_deref(), Some("c"));
    assert_eq!(world.offered_to(second), None);
}

#[test]
fn relax_steps_widen_eligibility_and_emit_events() {
    let mut world = contact_centre(&["a", "b", "c"], |site| {
        let spec = support(site);
        spec.skills = rule("lang>=3");
        spec.relax = vec![
            step(20, Some("lang>=1"), &[], &[]),
            step(40, None, &["sales"], &[]),
            step(60, Some(""), &[], &["night"]),
        ];
        set_skills(site, "a", &[("lang", 1)]);
        for (name, queues, team, levels) in
            [("b", "sales", None, &[("lang", 1)][..]), ("c", "other", Some("night"), &[])]
        {
            let spec = site.agents.get_mut(&agent(name)).expect("the agent exists");
            spec.queues = [QueueName::from(queues)].into();
            spec.team = team.map(TeamName::from);
            set_skills(site, name, levels);
        }
    });
    let calls: Vec<CallId> = (0..3).map(|_| world.call("anonymous", "4008")).collect();
    let offered = |world: &World| -> Vec<Option<String>> { calls.iter().map(|call| world.offered_to(*call)).collect() };
    let some = |name: &str| Some(name.to_string());
    world.advance(19_999);
    assert_eq!(offered(&world), [None, None, None]);
    world.advance(1);
    assert_eq!(offered(&world), [some("a"), None, None]);
    world.agent_answers(calls[0]);
    world.advance(20_000);
    assert_eq!(offered(&world), [None, some("b"), None]);
    world.agent_answers(calls[1]);
    world.advance(20_000);
    assert_eq!(offered(&world), [None, None, some("c")]);
    let events: Vec<_> = world.events().into_iter().filter(|e| e.kind == "call.relaxed").collect();
    assert_eq!(events.len(), 3 + 2 + 1, "one event per waiting caller and step");
    let steps: Vec<u32> = calls.iter().map(|call| explanations(&world, *call)[0].step).collect();
    assert_eq!(steps, [1, 2, 3]);
}

#[test]
fn aged_caller_beats_score_and_scores_compare_across_queues() {
    let mut world = contact_centre(&["a"], |site| {
        support(site).weight = 30;
        support(site).wrap_ms = 0;
        queue(site, "sales").slope = 3;
        queue(site, "sales").wrap_ms = 0;
        let both = ["support", "sales"].map(QueueName::from);
        site.agents.get_mut(&agent("a")).expect("the agent exists").queues = both.into();
    });
    world.act(Action::Pause { agent: agent("a"), reason: "coffee".into() });
    let sales = world.call("1002", "4009");
    world.advance(2_000);
    let support = world.call("anonymous", "4008");
    world.advance(2_000);
    let vip = world.call("anonymous", "4008");
    let prioritize = |call, weight| Action::Prioritize { call, weight };
    assert_eq!(world.act(prioritize(vip, 1_000)), Reply::Done);
    let serve_next = |world: &mut World| {
        world.act(Action::Ready { agent: agent("a") });
        world.run();
        let mut all = [sales, support, vip].into_iter();
        let call = all.find(|call| world.is_live(*call) && world.offered_to(*call).is_some());
        let call = call.expect("a call is offered");
        world.act(Action::Pause { agent: agent("a"), reason: "coffee".into() });
        world.agent_answers(call);
        world.caller_hangs_up(call);
        world.run();
        call
    };
    assert_eq!(serve_next(&mut world), vip);
    // Support scores 30 + 2 and sales 3 × 4; ten seconds later they would score 30 + 12 and 3 × 14.
    assert_eq!(serve_next(&mut world), support);
    let other = world.call("anonymous", "4008");
    world.act(prioritize(other, 100_000));
    world.advance(600_000);
    let aged = serve_next(&mut world);
    assert_eq!(aged, sales, "an aged caller can no longer be overtaken");
}

#[test]
fn unservable_caller_does_not_block_others() {
    let mut world = contact_centre(&["a", "b"], |site| {
        support(site).skills = rule("lang");
        let spec = site.agents.get_mut(&agent("b")).expect("the agent exists");
        spec.queues = [QueueName::from("sales")].into();
    });
    let stuck = world.call("anonymous", "4008");
    let served = world.call("1002", "4009");
    assert_eq!(world.offered_to(stuck), None);
    assert_eq!(world.offered_to(served).as_deref(), Some("b"));
}

#[test]
fn single_log_entry_dispatches_all_possible_offers() {
    let names: Vec<String> = (0..9).map(|n| format!("a{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let mut staffed_site = None;
    let mut world = contact_centre(&names, |site| {
        staffed_site = Some(site.clone());
        site.agents.values_mut().for_each(|agent| agent.queues.clear());
    });
    let calls: Vec<CallId> = (0..12).map(|_| world.call("anonymous", "4008")).collect();
    let entry = world.index;
    world.apply_site(staffed_site.expect("the site was captured"), 1);
    assert_eq!(world.index, entry + 1);
    let offered: Vec<Option<String>> = calls.iter().map(|call| world.offered_to(*call)).collect();
    assert!(offered[..9].iter().all(Option::is_some), "{offered:?}");
    assert!(offered[9..].iter().all(Option::is_none), "{offered:?}");
}

fn prefer(world: &mut World, call: CallId, name: &str) -> Reply {
    let agent = agent(name);
    world.act(Action::Prefer { call, agent })
}

#[test]
fn caller_waits_for_preferred_agent_then_for_any() {
    let setup = || {
        let mut world = contact_centre(&["a", "b"], |site| support(site).sticky_ms = 20_000);
        let first = world.call("anonymous", "4008");
        let second = world.call("anonymous", "4008");
        world.agent_answers(first);
        world.agent_answers(second);
        let call = world.call("anonymous", "4008");
        assert_eq!(prefer(&mut world, call, "b"), Reply::Done);
        // The other agent becomes free first, but gets no offer.
        world.caller_hangs_up(first);
        world.advance(10_000);
        assert_eq!(world.agent("a"), AgentState::Ready);
        assert_eq!(world.offered_to(call), None);
        (world, second, call)
    };
    let (mut world, second, call) = setup();
    world.caller_hangs_up(second);
    world.act(Action::Ready { agent: agent("b") });
    assert_eq!(world.offered_to(call).as_deref(), Some("b"));
    let explanation = explanations(&world, call).pop().expect("explained");
    assert!(explanation.is_reserved);
    assert!(explanation.excluded.contains(&(agent("a"), Exclusion::ReservedForOther)), "{explanation:?}");
    let (mut world, _, call) = setup();
    world.advance(9_999);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("a"), "after the timeout");
    let (mut world, _, call) = setup();
    let reason = "coffee".to_string();
    let agent = agent("b");
    world.act(Action::Pause { agent, reason });
    assert_eq!(world.offered_to(call).as_deref(), Some("a"), "b is paused");
}

#[test]
fn reservation_ends_when_the_agent_becomes_ineligible() {
    let mut world = contact_centre(&["a", "b"], |site| {
        set_skills(site, "b", &[("lang", 1)]);
        let queue = support(site);
        queue.sticky_ms = 60_000;
        queue.relax = vec![step(10, Some("lang"), &[], &[])];
    });
    let first = world.call("anonymous", "4008");
    world.agent_answers(first);
    let other = world.call("anonymous", "4008");
    world.agent_answers(other);
    let call = world.call("anonymous", "4008");
    assert_eq!(prefer(&mut world, call, "a"), Reply::Done);
    world.advance(10_000);
    world.caller_hangs_up(first);
    world.act(Action::Ready { agent: agent("a") });
    assert_eq!(world.offered_to(call), None, "a lacks the skill");
    world.caller_hangs_up(other);
    world.act(Action::Ready { agent: agent("b") });
    assert_eq!(world.offered_to(call).as_deref(), Some("b"));
}

#[test]
fn prefer_rejects_unavailable_agents_and_unknown_calls() {
    let mut world = contact_centre(&["a", "b"], |_| {});
    world.act(Action::SignOut { agent: agent("a") });
    world.act(Action::SignOut { agent: agent("b") });
    let call = world.call("anonymous", "4008");
    let reply = prefer(&mut world, call, "a");
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "signed out");
    world.sign_in("a");
    let reply = prefer(&mut world, call, "a");
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "the reservation is refused");
    let unknown = CallId::from_parts(1, 9);
    let reply = prefer(&mut world, unknown, "a");
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
}

#[test]
fn agent_who_missed_a_call_is_skipped_while_others_are_signed_in() {
    let mut world = contact_centre(&["a", "b"], |site| support(site).missed_max = 0);
    let other = world.call("anonymous", "4008");
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("b"));
    world.agent_answers(other);
    world.advance(15_000);
    // Agent a is still talking; b has missed the call and is not offered it again.
    world.advance(60_000);
    assert_eq!(world.offered_to(call), None);
    assert_eq!(world.agent("b"), AgentState::Ready);
    world.act(Action::SignOut { agent: agent("a") });
    assert_eq!(world.offered_to(call).as_deref(), Some("b"), "no other agent is signed in");
}

fn pauses() -> Vec<PauseSpec> {
    let pause = |reason: &str, limit_ms, productive| PauseSpec { reason: reason.into(), limit_ms, productive };
    vec![pause("lunch", Some(60_000), false), pause("training", None, true)]
}

#[test]
fn pause_needs_a_listed_reason_and_can_become_overdue() {
    let mut world = contact_centre(&["a"], |site| site.pauses = pauses());
    let pause = |reason: &str| Action::Pause { agent: agent("a"), reason: reason.into() };
    let reply = world.act(pause("coffee"));
    let Rejection::Conflict(reason) = expect_rejection(&reply) else {
        panic!("{reply:?}");
    };
    assert!(reason.contains("lunch, training"), "{reason}");
    assert_eq!(world.act(pause("")), Reply::Done);
    let paused = world.state(|state| state.agents[&agent_key("a")].paused.clone());
    assert_eq!(paused.as_deref(), Some("lunch"), "the first one listed");
    assert_eq!(world.act(pause("lunch")), Reply::Done);
    let overdue = |world: &World| {
        let events = world.events().into_iter().filter(|e| e.kind == "agent.pause_overdue").count();
        (events, world.state(|state| state.agents[&agent_key("a")].overdue))
    };
    world.advance(59_999);
    assert_eq!(overdue(&world), (0, false));
    world.advance(1);
    assert_eq!(overdue(&world), (1, true));
    world.advance(30_000);
    assert_eq!(world.agent("a"), AgentState::Paused, "an overdue pause continues");
    assert_eq!(world.act(pause("training")), Reply::Done);
    world.advance(600_000);
    assert_eq!(overdue(&world), (1, false), "each reason has its own limit");
    world.act(Action::Ready { agent: agent("a") });
    let row = world.state(|state| state.agents[&agent_key("a")].clone());
    assert_eq!(row.times[AgentState::Paused.slot()], 690_000);
    assert_eq!(row.unproductive_ms, 90_000);
}

#[test]
fn feature_codes_select_the_pause_reason_by_index() {
    let table = [("*13", Some("lunch")), ("*132", Some("training")), ("*133", None)];
    for (code, reason) in table {
        let mut site = site();
        site.pauses = pauses();
        let mut world = World::with_site(site);
        world.register("1002", "desk", 3_600);
        world.sign_in("bob");
        world.call("1002", code);
        world.run();
        let paused = world.state(|state| state.agents[&agent_key("bob")].paused.clone());
        assert_eq!(paused.as_deref(), reason, "{code}");
    }
}

#[test]
fn manual_wrap_up_starts_after_the_call_and_lasts_until_state_change() {
    let mut world = contact_centre(&["bob"], |site| support(site).wrap_ms = 0);
    let wrap_up = || Action::StartWrapUp { agent: agent("bob") };
    let last_call =
        |world: &World| world.state(|state| Some(state.agents[&agent_key("bob")].desktop.last.as_ref()?.call));
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let waiting = world.call("anonymous", "4008");
    assert_eq!(world.act(wrap_up()), Reply::Done);
    world.advance(5_000);
    assert_eq!(world.agent("bob"), AgentState::Talking);
    world.caller_hangs_up(call);
    assert_eq!(world.offered_to(waiting), None);
    world.caller_hangs_up(waiting);
    world.advance(600_000);
    assert_eq!((world.agent("bob"), last_call(&world)), (AgentState::WrapUp, Some(call)));
    world.act(Action::Pause { agent: agent("bob"), reason: String::new() });
    assert_eq!(world.agent("bob"), AgentState::Paused);

    world.act(wrap_up());
    assert_eq!((world.agent("bob"), last_call(&world)), (AgentState::WrapUp, None));
    world.advance(limits::WRAP_MAX_MS);
    assert_eq!(world.agent("bob"), AgentState::Ready);

    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.act(wrap_up());
    world.act(Action::Ready { agent: agent("bob") });
    world.caller_hangs_up(call);
    assert_eq!(world.agent("bob"), AgentState::Ready);
}

#[test]
fn route_wait_ends_by_command_or_timeout() {
    let mut world = contact_centre(&["amy", "bob"], |site| support(site).route_wait_ms = 3_000);
    let [first, second] = [(); 2].map(|()| world.call("anonymous", "4008"));
    world.advance(2_000);
    assert_eq!(world.offered_to(second), None);
    assert_eq!(world.act(Action::Distribute { call: second }), Reply::Done);
    assert!(world.offered_to(second).is_some());
    assert_eq!(world.offered_to(first), None);
    world.advance(1_000);
    assert!(world.offered_to(first).is_some());
}

#[test]
fn scores_choose_among_the_ready_agents() {
    let mut world = contact_centre(&["amy", "bob"], |site| support(site).route_wait_ms = 3_000);
    // The reference dispatcher knows only the queue's strategy.
    world.check_every = 0;
    for expected in ["bob", "amy"] {
        let call = world.call("anonymous", "4008");
        assert_eq!(world.act(Action::RankAgents { call, agents: vec![agent("nobody"), agent("bob")] }), Reply::Done);
        assert_eq!(world.offered_to(call).map(|offered| offered.to_string()).as_deref(), Some(expected));
    }
}

#[test]
fn per_agent_wrap_up_can_be_extended_by_command_or_feature_code() {
    let mut world = World::with_site({
        let mut site = site();
        let spec = site.agents.get_mut(&agent("bob")).expect("the agent exists");
        spec.wrap_ms = Some(30_000);
        site
    });
    world.register("1002", "desk", 7_200);
    world.sign_in("bob");
    let extend = |by_ms| Action::ExtendWrapUp { agent: agent("bob"), by_ms };
    let reply = world.act(extend(1_000));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "not in wrap-up");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    world.advance(20_000);
    assert_eq!(world.agent("bob"), AgentState::WrapUp, "30 s, not the queue's 10");
    assert_eq!(world.act(extend(5_000)), Reply::Done);
    let base = world.state(|state| state.sites[&crate::harness::tenant()].version);
    world.apply_site(site(), base);
    world.call("1002", "*15");
    world.advance(10_000 + 5_000 + limits::WRAP_EXTENSION_MS - 1);
    let waiting = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(waiting), None, "a configuration change does not end wrap-up");
    world.advance(1);
    assert_eq!(world.offered_to(waiting).as_deref(), Some("bob"));
    world.agent_answers(waiting);
    world.caller_hangs_up(waiting);
    world.act(extend(u64::MAX));
    world.advance(limits::WRAP_MAX_MS);
    assert_eq!(world.agent("bob"), AgentState::Ready, "an hour at most");
}

#[test]
fn state_times_add_up_to_signed_in_time() {
    let mut world = World::with_agents(&["bob"]);
    let started = world.now - 10;
    let call = world.call("anonymous", "4008");
    world.advance(3_000);
    world.agent_answers(call);
    world.advance(7_000);
    world.act(Action::SignOut { agent: agent("bob") });
    world.advance(2_000);
    world.caller_hangs_up(call);
    let ended = world.now;
    world.advance(50_000);
    let row = world.state(|state| state.agents[&agent_key("bob")].clone());
    let time = |state: AgentState| row.times[state.slot()];
    assert_eq!(time(AgentState::Offered), 3_000);
    assert_eq!(time(AgentState::Talking), 9_000, "until the call ends");
    assert_eq!(row.times.iter().sum::<u64>(), ended - started);
    assert_eq!(row.signed_in_ms, ended - started);
}

#[test]
fn assignment_explanations_are_persistent_and_compact() {
    let mut world = contact_centre(&["a", "b", "c", "d"], |site| {
        support(site).weight = 5;
        support(site).skills = rule("lang");
        for name in ["a", "b", "c"] {
            set_skills(site, name, &[("lang", 2)]);
        }
    });
    world.act(Action::Pause { agent: agent("c"), reason: "coffee".into() });
    world.advance(4_000);
    let call = world.call("anonymous", "4008");
    world.advance(15_000);
    world.agent_answers(call);
    world.caller_hangs_up(call);
    assert!(!world.is_live(call));
    let decisions = explanations(&world, call);
    assert_eq!(decisions.len(), 2);
    let (first, second) = (&decisions[0], &decisions[1]);
    assert_eq!((first.winners.as_slice(), second.winners.as_slice()), (&[agent("a")][..], &[agent("b")][..]));
    let candidates: Vec<&AgentId> = first.candidates.iter().map(|agent| &agent.agent).collect();
    assert_eq!(candidates, [&agent("a"), &agent("b")]);
    assert_eq!(first.candidates[0].idle_ms, 4_000);
    assert_eq!(first.excluded, [(agent("c"), Exclusion::State(AgentState::Paused)), (agent("d"), Exclusion::Skills),]);
    assert_eq!(second.excluded[0], (agent("a"), Exclusion::Missed));
    assert_eq!((second.waited_ms, second.score), (15_000, 20_000));
    assert_eq!(second.weight, 5);
    assert_eq!(first.counts.members, 3);
    assert!(decisions.iter().all(|explanation| encode_row(explanation).len() <= limits::EXPLANATION_BYTES));
    assert_eq!(first.index, first.leg.index());
}

#[test]
fn all_devices_of_an_agent_ring() {
    let mut world = contact_centre(&["a"], |site| {
        let spec = site.agents.get_mut(&agent("a")).expect("the agent exists");
        spec.devices = vec!["sip:mobile@127.0.0.92".into()];
    });
    let call = world.call("anonymous", "4008");
    world.leg_at(call, "sip:a@127.0.0.91");
    let mobile = world.leg_at(call, "sip:mobile@127.0.0.92");
    world.answer_leg(call, mobile);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn priority_is_clamped_and_only_for_waiting_callers() {
    let mut world = contact_centre(&["a"], |_| {});
    let talking = world.call("anonymous", "4008");
    world.agent_answers(talking);
    let call = world.call("anonymous", "4008");
    let prioritize = |call, weight| Action::Prioritize { call, weight };
    let reply = world.act(prioritize(talking, 1));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    assert_eq!(world.act(prioritize(call, i64::MAX)), Reply::Done);
    let priority = world.row(call).queue_entry.map(|queue_entry| queue_entry.priority);
    assert_eq!(priority, Some(limits::PRIORITY_MAX));
    let reply =
        world.propose(Command::Act { id: String::new(), tenant: "elsewhere".into(), action: prioritize(call, 1) });
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)), "another tenant's call");
}
