//! Checks that the statistics stay consistent over simulated days that mix inbound calls, transfers, IVR sessions,
//! campaigns, manual calls and pauses.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Reply};
use strowger_model::ids::{BlobId, CallId};
use strowger_model::site::PricedUnit;
use strowger_model::statistics::counters::{StatsCounters, Subject};

use crate::clients::statements;
use crate::harness::{World, agent_key, tenant};
use crate::ivr::menu;
use crate::outbound::tasks;
use crate::recording::policy::answer_all;

const WRAP_MS: u64 = 10_000;
const OUTBOUND_WRAP_MS: u64 = 7_000;
const GREETING: BlobId = BlobId([77; 32]);

/// Amy serves Acme's queue `support` and its campaign; Dan serves `sales`.
fn world() -> World {
    let mut world = tasks::world_with(|site, campaign| {
        let hours = std::mem::take(&mut site.hours);
        *site = statements::outsourced(menu::menu_site());
        site.hours = hours;
        site.desktop.outcomes.push("question".into());
        let acme = site.clients.get_mut(&"acme".into()).expect("configured client");
        acme.numbers.insert("5000".into());
        acme.greeting = Some(GREETING);
        (campaign.client, campaign.wrap_ms) = (Some("acme".into()), OUTBOUND_WRAP_MS);
    });
    world.act(Action::SignOut { agent: "bob".into() });
    world.register("1004", "desk", 3_600);
    world.sign_in("dan");
    world
}

fn wait_and_talk(world: &mut World, call: CallId, (wait_ms, talk_ms): (u64, u64)) {
    world.advance(wait_ms);
    answer_all(world, call);
    world.advance(talk_ms);
}

pub fn set_outcome(world: &mut World, call: CallId, agent: Option<&str>, outcome: &str) {
    let (agent, outcome) = (agent.map(Into::into), outcome.into());
    assert_eq!(world.act(Action::Outcome { call, agent, outcome, note: None }), Reply::Done);
}

/// Amy takes an order and transfers the caller to Dan, who picks up after 2 s and sets the outcome `question`.
fn transferred_call(world: &mut World, from: &str, times: (u64, u64)) -> CallId {
    let call = world.call(from, "4008");
    wait_and_talk(world, call, times);
    set_outcome(world, call, Some("amy"), "order");
    world.act(Action::Transfer { call, to: "4009".into(), by: None });
    world.run();
    wait_and_talk(world, call, (2_000, 5_000));
    world.caller_hangs_up(call);
    set_outcome(world, call, Some("dan"), "question");
    call
}

/// The totals implied by the generated steps.
#[derive(Default)]
struct Expected {
    amy: StatsCounters,
    ivr: StatsCounters,
    campaign_calls: u64,
    orders: u64,
}

fn apply_step(world: &mut World, expected: &mut Expected, from: &str, (kind, wait_ms, ms): (u8, u64, u64)) {
    let Expected { amy, ivr, .. } = expected;
    match kind {
        0 => {
            transferred_call(world, from, (wait_ms, ms));
            expected.orders += 1;
        }
        1 => {
            let call = world.call(from, "5000");
            menu::enter_digits(world, call, "1");
            wait_and_talk(world, call, (wait_ms, ms));
            world.caller_hangs_up(call);
        }
        2 => {
            let call = world.call(from, "5000");
            menu::enter_digits(world, call, "3");
            world.caller_hangs_up(call);
            ivr.self_service += 1;
        }
        3 => {
            let call = world.call(from, "4008");
            world.advance(wait_ms);
            world.caller_hangs_up(call);
        }
        4 => {
            tasks::add(world, from);
            let call = tasks::start_task(world, "amy");
            wait_and_talk(world, call, (wait_ms, ms));
            set_outcome(world, call, Some("amy"), "order");
            world.caller_hangs_up(call);
            amy.outbound_wrap_ms += OUTBOUND_WRAP_MS;
            expected.campaign_calls += 1;
            expected.orders += 1;
        }
        5 => {
            let call = world.call("1001", "062345678");
            wait_and_talk(world, call, (wait_ms, ms));
            world.caller_hangs_up(call);
        }
        6 => {
            let call = world.call("1001", "062345678");
            world.end_leg(call, world.far_leg(call), Cause::BUSY);
        }
        _ => {
            let reason = if kind == 7 { "lunch" } else { "培训" };
            world.act(Action::Pause { agent: "amy".into(), reason: reason.into() });
            world.advance(ms);
            world.act(Action::Ready { agent: "amy".into() });
            amy.record_pause(reason, ms);
        }
    }
    ivr.ivr_calls += u64::from(matches!(kind, 1 | 2));
    amy.outbound += u64::from(matches!(kind, 4..=6));
    if matches!(kind, 0 | 1) {
        amy.answered += 1;
        amy.answered_wait_ms += wait_ms;
        amy.talk_ms += ms;
        amy.wrap_ms += WRAP_MS;
    } else if matches!(kind, 4 | 5) {
        amy.outbound_connected += 1;
        amy.outbound_talk_ms += ms;
    }
    world.advance(WRAP_MS);
}

/// The counters that derive from calls.
fn call_counters(counters: &StatsCounters) -> [u64; 11] {
    [
        counters.answered,
        counters.abandoned,
        counters.answered_wait_ms,
        counters.talk_ms,
        counters.wrap_ms,
        counters.outbound,
        counters.outbound_connected,
        counters.outbound_talk_ms,
        counters.outbound_wrap_ms,
        counters.ivr_calls,
        counters.self_service,
    ]
}

fn recomputed(cdrs: &[CdrRow], subject: &Subject) -> StatsCounters {
    let mut counters = StatsCounters::default();
    for cdr in cdrs {
        let events = cdr.counted.iter().filter(|event| match subject {
            Subject::Client(client) => cdr.client.as_ref() == Some(client) && event.queue.is_none(),
            Subject::Ivr(_) => event.queue.is_none() && event.agent.is_none(),
            // Acme was assigned the queue before the first call, so all calls count under owner index 1.
            Subject::PerClient(_) => {
                event.queue.clone().is_some_and(|queue| Subject::Queue(queue).per_client_subject(1) == *subject)
            }
            _ => event.has_subject(subject),
        });
        events.for_each(|event| counters.record(event.event));
    }
    counters
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, rng_seed: RngSeed::Fixed(50), ..ProptestConfig::default() })]

    #[test]
    fn mixed_days_add_up(day in prop::collection::vec((0..9u8, 1..2_500u64, 1..90_000u64), 1..30)) {
        let (mut world, mut expected) = (world(), Expected::default());
        let started = world.now;
        for (n, step) in day.into_iter().enumerate() {
            apply_step(&mut world, &mut expected, &format!("+8610623400{n:02}"), step);
        }
        for agent in ["amy", "dan"] {
            world.act(Action::SignOut { agent: agent.into() });
            let states: u64 = world.state(|state| state.agents[&agent_key(agent)].times.iter().sum());
            prop_assert_eq!(states, world.now - started);
            prop_assert_eq!(world.agent_stats(agent).staffed_ms, states);
        }
        let (cdrs, amy) = (world.cdrs(), world.agent_stats("amy"));
        prop_assert_eq!(call_counters(&amy), call_counters(&expected.amy));
        prop_assert_eq!(&amy.pauses, &expected.amy.pauses);
        prop_assert_eq!(amy.paused_ms, amy.pauses.values().sum::<u64>());
        let attributed = cdrs.iter().filter(|cdr| cdr.attribution().has_agent("amy"));
        prop_assert_eq!(attributed.count() as u64, amy.answered + amy.outbound);

        let live: BTreeMap<Subject, StatsCounters> = world.state(|state| {
            state.stats.values().map(|row| (row.subject.clone(), row.counters.clone())).collect()
        });
        for (subject, counters) in &live {
            prop_assert_eq!(call_counters(counters), call_counters(&recomputed(&cdrs, subject)), "{}", subject);
            let mut intervals = StatsCounters::default();
            world.intervals(subject).iter().for_each(|(_, counters)| intervals.add(counters));
            prop_assert_eq!(counters, &intervals);
        }
        let stats_of = |subject| live.get(&subject).cloned().unwrap_or_default();
        prop_assert_eq!(stats_of(Subject::Ivr("menu:main".into())), expected.ivr);
        prop_assert_eq!(stats_of(Subject::Client("acme".into())).outbound, expected.campaign_calls);

        let terms = world.state(|state| statements::terms(0, state.site(&tenant()).expect("applied site")));
        let statement = statements::statement(&world, &[terms]);
        let support = world.queue_stats("support");
        prop_assert_eq!(statement.handling_ms(), support.aht_ms());
        prop_assert_eq!(&call_counters(&statement.counters())[..3], &call_counters(&support)[..3]);
        let orders = statement.charges.iter().find(|charge| matches!(charge.per, PricedUnit::Outcome(_)));
        prop_assert_eq!(orders.expect("an outcome charge").units, expected.orders);
    }
}

#[test]
fn transfer_keeps_first_wait_and_each_outcome() {
    let mut world = world();
    let call = transferred_call(&mut world, "+4930555", (12_000, 30_000));
    let cdr = world.cdr(call);
    assert_eq!((cdr.first_wait().expect("the call was queued").ms, cdr.total_wait_ms()), (12_000, 14_000));
    assert_eq!(cdr.first_answered_at(), Some(cdr.started_at.plus(12_000)));
    let outcomes = |world: &World| {
        let subjects = [
            Subject::Agent("amy".into()),
            Subject::Queue("support".into()),
            Subject::Agent("dan".into()),
            Subject::Queue("sales".into()),
        ];
        subjects.map(|subject| {
            let intervals = world.outcomes(&subject).into_iter();
            intervals.flat_map(|(_, counters)| counters.calls.into_keys()).collect::<String>()
        })
    };
    assert_eq!(outcomes(&world), ["order", "order", "question", "question"]);
    set_outcome(&mut world, call, None, "order");
    assert_eq!(outcomes(&world), ["", "", "order", "order"], "a supervisor overrides both");
}

#[test]
fn self_service_needs_an_input_and_no_queue() {
    let mut world = world();
    for (digits, disposition) in
        [("", Disposition::Abandoned), ("1", Disposition::Abandoned), ("3", Disposition::SelfService)]
    {
        let call = world.call("+4930555", "5000");
        if !digits.is_empty() {
            menu::enter_digits(&mut world, call, digits);
        }
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).disposition, disposition, "{digits}");
    }
}

#[test]
fn direct_call_names_the_agent_who_answered() {
    let mut world = world();
    let call = world.call("+4930555", "1001");
    wait_and_talk(&mut world, call, (0, 1_000));
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).agent, Some("amy".into()));
}

#[test]
fn client_greeting_is_played_after_the_ivr() {
    let mut world = world();
    let call = world.call("+4930555", "5000");
    menu::enter_digits(&mut world, call, "1");
    assert_eq!(world.row(call).greeting, Some(GREETING));
}
