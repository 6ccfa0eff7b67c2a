//! Outbound call limits are never exceeded, across nodes and through failover.

use std::collections::BTreeMap;

use proptest::prelude::*;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, ConfirmationTone, DesiredLegState};
use strowger_model::command::{Action, CallArrived, Command, Observation, Reply};
use strowger_model::ids::{CallId, Extension, HoursName, LegId, TrunkName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::pbx::business_hours::{HoursSpec, Span};
use strowger_model::security::spending::{Limit, Payer, SpendingRow};
use strowger_model::site::{ClientSpec, ExtensionSpec, LimitSpec, NumberRule, RateSpec, Site};
use strowger_model::time::TimeMs;

use crate::harness::{Phone, World, caller, expect_rejection, redirected};
use crate::pbx::transfer::{establish_call, refer};
use crate::proptest_config::cases;
use crate::site::{address, site, tenant};
use crate::trunk::channels::{
    A1, Step, apply_step, assert_restart_preserves_state, is_trunk_leg, last_target, refused_with, step, two_trunks,
};

/// A world with trunks `a` and `b`; `change` sets the limits.
fn world_with_limits(change: impl FnOnce(&mut Site)) -> World {
    let mut site = two_trunks(60);
    change(&mut site);
    World::with_site(site)
}

fn extension<'s>(site: &'s mut Site, name: &str) -> &'s mut ExtensionSpec {
    let spec = site.extensions.get_mut(&Extension::from(name));
    spec.expect("configured extension")
}

/// The limits of extension 1001.
fn caller_limits(site: &mut Site) -> &mut LimitSpec {
    &mut extension(site, "1001").limits
}

fn trunk_limits<'s>(site: &'s mut Site, name: &str) -> &'s mut LimitSpec {
    let spec = site.trunks.get_mut(&TrunkName::from(name));
    &mut spec.expect("configured trunk").limits
}

fn payer(extension: &str) -> Payer {
    Payer::Extension(extension.into())
}

fn spending(world: &World, payer: Payer) -> SpendingRow {
    let key = (tenant(), payer);
    let row = world.state(|state| state.spending.get(&key).cloned());
    row.unwrap_or_else(|| SpendingRow::new(key.0, key.1))
}

/// Each limit that has been hit, with the payer (extension, trunk or client) that it applies to.
fn hits(world: &World) -> Vec<(Payer, Limit)> {
    world.state(|state| {
        let rows = state.spending.values();
        let hits = rows.flat_map(|row| {
            let hits = row.hits.iter();
            hits.map(move |hit| (row.payer.clone(), hit.limit))
        });
        hits.collect()
    })
}

/// A test case: the site change that sets a limit, the payer that it applies to, and the limit.
type LimitCase = (fn(&mut Site), Payer, Limit);

#[test]
fn each_limit_refuses_the_third_call() {
    let cases: [LimitCase; 8] = [
        (|site| trunk_limits(site, "a").calls = Some(2), Payer::Trunk("a".into()), Limit::Calls),
        (|site| trunk_limits(site, "a").minutes_per_day = Some(2), Payer::Trunk("a".into()), Limit::MinutesPerDay),
        (|site| caller_limits(site).calls_per_hour = Some(2), payer("1001"), Limit::CallsPerHour),
        (|site| caller_limits(site).minutes_per_day = Some(2), payer("1001"), Limit::MinutesPerDay),
        (|site| caller_limits(site).minutes_per_month = Some(2), payer("1001"), Limit::MinutesPerMonth),
        (|site| caller_limits(site).cost_per_day = Some(89), payer("1001"), Limit::CostPerDay),
        (|site| caller_limits(site).cost_per_month = Some(89), payer("1001"), Limit::CostPerMonth),
        (
            |site| {
                let mut spec = ClientSpec::default();
                spec.limits.calls = Some(2);
                site.clients.insert("shop".into(), spec);
                extension(site, "1001").client = Some("shop".into());
            },
            Payer::Client("shop".into()),
            Limit::Calls,
        ),
    ];
    for (change, payer, limit) in cases {
        let mut world = world_with_limits(|site| {
            site.tariff.rates = vec![RateSpec { prefix: String::new(), per_minute: 30 }];
            change(site);
        });
        let first = world.call("1001", "85550");
        world.call("1001", "85550");
        let third = world.invite_at(2, "1001", "85550");
        assert_eq!(refused_with(&third), limit.cause(), "{limit:?}");
        assert_eq!(hits(&world), [(payer.clone(), limit)]);
        let predicted = world.state(|state| state.predict_rejection(&tenant(), &caller("1001"), "85550"));
        assert!(predicted.is_some(), "{limit:?}");
        if matches!(payer, Payer::Extension(_)) {
            world.call("1002", "85550");
        }
        // The first call was never answered.
        world.caller_hangs_up(first);
        let retry = world.invite_at(2, "1001", "85550");
        let is_admitted = matches!(retry, Reply::Call { .. });
        assert_eq!(is_admitted, limit != Limit::CallsPerHour, "{limit:?}");
        assert_restart_preserves_state(&world);
    }
}

#[test]
fn barred_numbers_closed_hours_and_unknown_rates_refuse_calls() {
    let mut world = world_with_limits(|site| {
        site.tariff.numbers = vec![NumberRule::deny("+"), NumberRule::deny("118")];
        extension(site, "1002").limits.numbers = vec![NumberRule::allow("+44")];
        extension(site, "1090").limits.is_exempt = true;
        extension(site, "1003").limits.cost_per_day = Some(1_000);
        extension(site, "1004").limits.hours = Some(HoursName::from("office"));
        let spec = HoursSpec {
            timezone: "UTC".to_string(),
            week: std::array::from_fn(|_| vec![Span { from: 60, to: 240 }]),
            holidays: BTreeMap::new(),
            ..HoursSpec::default()
        };
        site.hours.insert(HoursName::from("office"), spec);
    });
    let override_hours = |open| Action::OverrideHours {
        hours: HoursName::from("office"),
        open: Some(open),
        until: TimeMs(crate::harness::START_MS + 3_600_000),
    };
    world.act(override_hours(false));
    for (from, to, cause) in [
        ("1001", "800442071234567", Some(Cause::NUMBER_BARRED)),
        ("1001", "8+442071234567", Some(Cause::NUMBER_BARRED)),
        ("1001", "811833", Some(Cause::NUMBER_BARRED)),
        ("1001", "85550", None),
        ("1002", "800442071234567", None),
        ("1002", "80033142345678", Some(Cause::NUMBER_BARRED)),
        ("1090", "80033142345678", None),
        ("1003", "85550", Some(Cause::LIMIT)),
        ("1004", "85550", Some(Cause::HOURS_BARRED)),
    ] {
        let reply = world.invite_at(1, from, to);
        let refused = match reply {
            Reply::CallRefused(cause) => Some(cause),
            _ => None,
        };
        assert_eq!(refused, cause, "{from} {to}");
    }
    world.act(override_hours(true));
    world.call("1004", "85550");
}

#[test]
fn call_is_cut_after_a_warning_tone_when_minutes_run_out() {
    let mut world = world_with_limits(|site| caller_limits(site).minutes_per_day = Some(2));
    let call = world.call("1001", "85550");
    let leg = world.far_leg(call);
    world.answer_leg(call, leg);
    let mut tones = Vec::new();
    for step in 1..240_u64 {
        world.advance(500);
        if !world.is_live(call) {
            break;
        }
        let row = world.row(call);
        let caller = row.caller().expect("the caller's leg");
        if row.steady_audio(caller) == Audio::Tone(ConfirmationTone::Error) {
            tones.push(step * 500);
        }
    }
    assert_eq!(tones, [110_000, 110_500, 111_000]);
    assert_eq!(world.cdr(call).talk_ms, 118_000);
    assert_eq!(hits(&world), [(payer("1001"), Limit::MinutesPerDay)]);
    let next = world.invite_at(1, "1001", "85550");
    assert_eq!(refused_with(&next), Cause::LIMIT);
    // It is afternoon, so ten hours later the daily quota has reset.
    world.advance(10 * 3_600_000);
    world.call("1001", "85550");
}

#[test]
fn unused_reserved_minutes_are_refunded() {
    let mut world = world_with_limits(|site| caller_limits(site).minutes_per_day = Some(100));
    let mut total = 0;
    for (talk_ms, minutes) in [(None, 0), (Some(1_000), 1), (Some(55_000), 1), (Some(61_000), 2), (Some(200_000), 4)] {
        let call = world.call("1001", "85550");
        if let Some(talk_ms) = talk_ms {
            let leg = world.far_leg(call);
            world.answer_leg(call, leg);
            world.advance(talk_ms);
        }
        world.caller_hangs_up(call);
        total += minutes;
        let row = spending(&world, payer("1001"));
        assert_eq!((row.day.minutes, row.month.minutes), (total, total));
        assert_eq!(row.calls, 0, "after {talk_ms:?}");
    }
}

#[test]
fn limits_hold_across_failover() {
    let mut world = world_with_limits(|site| {
        trunk_limits(site, "a").calls = Some(1);
        caller_limits(site).minutes_per_day = Some(3);
        caller_limits(site).calls_per_hour = Some(2);
    });
    let call = world.call("1001", "85550");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    // The redial counts as the same concurrent call, but the lost attempt has used one minute.
    let leg = world.leg(call, is_trunk_leg).id;
    assert_eq!(spending(&world, payer("1001")).calls, 1);
    let other = world.invite_at(2, "1002", "85550");
    assert_eq!(refused_with(&other), Cause::LIMIT);
    world.answer_leg(call, leg);
    world.advance(30_000);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    world.advance(87_000);
    assert!(world.is_live(call));
    let other = world.invite_at(2, "1002", "85550");
    assert_eq!(refused_with(&other), Cause::LIMIT);
    world.advance(2_000);
    assert!(!world.is_live(call), "the two minutes are used up");
    world.call("1002", "85550");
    assert_restart_preserves_state(&world);
}

/// An outbound call from 1001, arriving at service address `at`.
fn outbound_arrival(world: &World, at: u8) -> Command {
    let row = world.state(|state| state.addresses[&address(at)].clone());
    Command::CallArrived(CallArrived {
        tenant: tenant(),
        address: address(at),
        node: row.holder.unwrap_or_default(),
        epoch: row.epoch,
        from: caller("1001"),
        to: "85550".to_string(),
        sip_call_id: format!("many-{at}"),
        remote: None,
        called: None,
        checkpoint: Some(b"invite".to_vec()),
        replaces: None,
        external_numbers: Vec::new(),
        data: Default::default(),
        is_guest: false,
        received_at: None,
        source: None,
        ack: Default::default(),
    })
}

#[test]
fn ambiguous_numbers_are_not_routed() {
    for (number, is_routed) in [
        ("85550", true),
        ("8*31#5550#", true),
        ("800442071234567;x=+4930", false),
        ("800442071234567+5550", false),
        ("85%3550", false),
        ("85\u{ff05}3550", false),
        ("809*00123456", false),
        ("80#0442071234567", false),
    ] {
        let site = two_trunks(60);
        let route = strowger_model::pbx::dial_plan::outbound_route(&site, number);
        assert_eq!(route.is_some(), is_routed, "{number}");
    }
}

#[test]
fn attempt_lost_in_failover_counts_as_a_call() {
    let cases: [fn(&mut Site); 2] =
        [|site| caller_limits(site).calls_per_hour = Some(1), |site| caller_limits(site).minutes_per_day = Some(1)];
    for change in cases {
        let mut world = world_with_limits(change);
        let call = world.call("1001", "85550");
        let owner = world.row(call).owner;
        world.node_down(owner.0, 1);
        world.run();
        assert!(!world.is_live(call), "the carrier gets no second call");
        let row = spending(&world, payer("1001"));
        let started = row.calls_last_hour(TimeMs(world.now));
        assert_eq!((row.calls, started, row.day.minutes), (0, 1, 1));
        assert_restart_preserves_state(&world);
    }
}

#[test]
fn calls_batched_in_one_entry_respect_limits() {
    let changes: [fn(&mut Site); 4] = [
        |site| caller_limits(site).calls_per_hour = Some(5),
        |site| caller_limits(site).minutes_per_day = Some(5),
        |site| trunk_limits(site, "a").calls = Some(5),
        |site| extension(site, "1001").calls_out = Some(5),
    ];
    for change in changes {
        let mut world = world_with_limits(change);
        let calls: Vec<Command> = (0..20).map(|n| outbound_arrival(&world, n % 6 + 1)).collect();
        let replies = world.propose_all(&calls);
        let admitted = replies.iter();
        let admitted = admitted.filter(|reply| matches!(reply, Reply::Call { .. }));
        assert_eq!(admitted.count(), 5);
    }
}

#[test]
fn limits_apply_to_transfers_forwards_and_conferences() {
    let mut world = world_with_limits(|site| extension(site, "1002").limits.calls_per_hour = Some(0));
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    let hit_count = |world: &World| spending(world, payer("1002")).hits.len();
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "85550");
    let after_transfer = hit_count(&world);
    assert!(after_transfer > 0);
    let by = Some(Extension::from("1002"));
    let to = Some("85550".to_string());
    let reply = world.act(Action::Conference { call, to, by });
    let reason = format!("{:?}", expect_rejection(&reply));
    assert!(reason.contains("a limit for calls outside"), "{reason}");
    let after_conference = hit_count(&world);
    assert!(after_conference > after_transfer);
    let legs = world.row(call).legs;
    assert!(legs.iter().all(|leg| !is_trunk_leg(&leg.role)));
    world.caller_hangs_up(call);
    let call = world.call("1001", "1002");
    let leg = world.leg_at(call, "sip:1002@desk");
    world.observe(call, vec![redirected(leg, &["85550"])]);
    assert!(hit_count(&world) > after_conference);
}

#[test]
fn callback_counts_against_the_agent() {
    for max in [0, 1] {
        let mut site = site();
        extension(&mut site, "1002").limits.calls_per_hour = Some(max);
        let mut world = World::with_site(site);
        let call = world.call("+4930123456", "4008");
        let leg = world.caller_leg(call);
        let digit = DtmfDigit::parse('1').expect("valid DTMF digit");
        world.observe(call, vec![Observation::Dtmf { leg, digit }]);
        world.run();
        world.register("1002", "desk", 3_600);
        world.sign_in("bob");
        world.run();
        let row = spending(&world, payer("1002"));
        let max = usize::try_from(max).expect("a small number");
        assert_eq!((row.calls > 0, row.hits.is_empty()), (max > 0, max > 0));
    }
}

#[test]
fn emergency_calls_bypass_every_limit() {
    let bar_all = |site: &mut Site| {
        site.tariff.numbers = vec![NumberRule::deny("")];
        caller_limits(site).calls_per_hour = Some(0);
        caller_limits(site).minutes_per_day = Some(0);
        for name in ["a", "b"] {
            trunk_limits(site, name).calls = Some(0);
        }
    };
    let mut world = world_with_limits(bar_all);
    let regular = world.invite_at(1, "1001", "85550");
    assert_eq!(refused_with(&regular), Cause::NUMBER_BARRED);
    let call = world.call("1001", "112");
    let leg = world.leg(call, is_trunk_leg).id;
    world.answer_leg(call, leg);
    let mut site = two_trunks(60);
    bar_all(&mut site);
    world.apply_site(site, 1);
    world.advance(600_000);
    assert!(world.is_live(call));
}

#[test]
fn new_limits_apply_to_calls_in_progress() {
    // Covers a trunk that had no limit before, and one whose earlier limit already counted the call.
    for before in [None, Some(5)] {
        let mut world = world_with_limits(|site| trunk_limits(site, "a").calls = before);
        let call = world.call("1001", "85550");
        let leg = world.far_leg(call);
        world.answer_leg(call, leg);
        world.advance(300_000);
        let mut site = two_trunks(60);
        caller_limits(&mut site).minutes_per_day = Some(2);
        trunk_limits(&mut site, "a").calls = Some(1);
        world.apply_site(site, 1);
        let other = world.invite_at(2, "1002", "85550");
        assert_eq!(refused_with(&other), Cause::LIMIT);
        world.advance(100_000);
        assert!(world.is_live(call));
        world.advance(20_000);
        assert!(!world.is_live(call));
        world.call("1002", "85550");
    }
}

#[test]
fn busy_external_target_frees_the_channel_for_the_next() {
    let mut world = world_with_limits(|site| trunk_limits(site, "a").calls = Some(1));
    world.register("1002", "desk", 3_600);
    world.phones.insert(A1.into(), Phone::Refuses(486));
    let call = world.call("1001", "1002");
    let leg = world.leg_at(call, "sip:1002@desk");
    world.observe(call, vec![redirected(leg, &["85550", "85551"])]);
    world.run();
    let target = last_target(&world, call);
    assert!(target.starts_with("sip:5551@"), "{target}");
    assert!(hits(&world).is_empty());
}

#[test]
fn trunk_failover_does_not_count_as_another_call() {
    let mut world = world_with_limits(|site| {
        caller_limits(site).calls_per_hour = Some(1);
        caller_limits(site).minutes_per_day = Some(1);
    });
    world.phones.insert(A1.into(), Phone::Refuses(503));
    let call = world.call("1001", "95550");
    assert_ne!(last_target(&world, call), A1);
    let row = spending(&world, payer("1001"));
    let started = row.calls_last_hour(TimeMs(world.now));
    assert_eq!((row.calls, started, row.day.minutes), (1, 1, 1));
    // The next destination does not respond.
    let leg = world.leg(call, is_trunk_leg).id;
    world.observe(call, vec![crate::harness::no_response(leg)]);
    assert_ne!(world.leg(call, is_trunk_leg).id, leg);
    let row = spending(&world, payer("1001"));
    assert_eq!((row.calls, row.day.minutes), (1, 1));
}

/// A random event of the property test.
#[derive(Clone, Debug)]
enum Event {
    Step(Step),
    Talk { ms: u64 },
    Burst { calls: u8 },
}

fn event() -> impl Strategy<Value = Event> {
    prop_oneof![
        8 => step().prop_map(Event::Step),
        2 => (1_000..90_000_u64).prop_map(|ms| Event::Talk { ms }),
        1 => (2..9_u8).prop_map(|calls| Event::Burst { calls }),
    ]
}

/// The calls as a carrier would bill them. For each answered trunk leg: its call, and its start, answer and end time
/// (the current time if it is still up).
#[derive(Default)]
struct CarrierBill(BTreeMap<LegId, (CallId, TimeMs, TimeMs, TimeMs)>);

impl CarrierBill {
    /// Records all trunk legs. Returns whether no trunk has more than `max` live ones.
    fn observe(&mut self, world: &World, max: usize) -> bool {
        world.state(|state| {
            let mut calls: BTreeMap<String, usize> = BTreeMap::new();
            for call in state.calls.values() {
                for leg in call.legs.iter().filter(|leg| is_trunk_leg(&leg.role)) {
                    if leg.is_live() && !matches!(leg.desired, DesiredLegState::End(_)) {
                        *calls.entry(format!("{:?}", leg.role)).or_default() += 1;
                    }
                    if let Some(answered_at) = leg.answered_at.filter(|_| !leg.answered_late) {
                        let until = leg.ended_at.unwrap_or(TimeMs(world.now));
                        let entry = (call.id, leg.started_at, answered_at, until);
                        self.0.insert(leg.id, entry);
                    }
                }
            }
            calls.values().all(|count| *count <= max)
        })
    }

    fn minutes(&self) -> u64 {
        let entries = self.0.values();
        let minutes = entries.map(|(.., from, until)| until.since(*from).div_ceil(60_000).max(1));
        minutes.sum()
    }

    fn calls_last_hour(&self, now: TimeMs) -> usize {
        let entries = self.0.values();
        let recent = entries.filter(|(_, started, ..)| now.since(*started) < 3_600_000);
        recent.count()
    }
}

proptest! {
    #![proptest_config(cases(25))]

    #[test]
    fn limits_are_never_exceeded(
        events in prop::collection::vec(event(), 1..100),
        (calls, per_hour, minutes) in (1..4_u32, 2..12_u32, 2..12_u64),
    ) {
        let mut world = world_with_limits(|site| {
            caller_limits(site).calls_per_hour = Some(per_hour);
            caller_limits(site).minutes_per_day = Some(minutes);
            for name in ["a", "b"] {
                trunk_limits(site, name).calls = Some(calls);
            }
        });
        let mut bill = CarrierBill::default();
        let to_usize = |max: u32| usize::try_from(max).unwrap_or(0);
        for event in &events {
            match event {
                Event::Step(step) => apply_step(&mut world, step),
                Event::Talk { ms } => world.advance(*ms),
                Event::Burst { calls } => {
                    let calls = (0..*calls).map(|n| outbound_arrival(&world, n % 6 + 1));
                    let calls: Vec<Command> = calls.collect();
                    world.propose_all(&calls);
                }
            }
            prop_assert!(bill.observe(&world, to_usize(calls)), "concurrent calls");
            prop_assert!(bill.minutes() <= minutes, "{} minutes", bill.minutes());
            let started = bill.calls_last_hour(TimeMs(world.now));
            prop_assert!(started <= to_usize(per_hour), "{started} calls within an hour");
        }
        assert_restart_preserves_state(&world);
    }
}
