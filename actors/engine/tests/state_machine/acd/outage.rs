//! Outage mode: affected callers hear an outage notice and are offered a callback.

use strowger_model::acd::outage::OutageRow;
use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Command, Observation, Reply};
use strowger_model::ids::{BlobId, CallId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::site::{RingGroupSpec, Target};

use crate::harness::{World, site, tenant};
use crate::pbx::transfer::leg_audio;

const NOTICE: BlobId = BlobId([9; 32]);

/// Starts a one-minute outage that applies to callers with a Berlin number (+4930).
fn start_outage(world: &mut World, queue: Option<&str>) {
    let now = world.state(|state| state.meta.now);
    let row = OutageRow {
        id: "outage_1".into(),
        tenant: tenant(),
        queues: queue.into_iter().map(Into::into).collect(),
        numbers: [].into(),
        callers: ["+4930*".to_owned()].into(),
        notice: NOTICE,
        label: String::new(),
        callback: true,
        started_by: "admin".into(),
        started_at: now,
        until: now.plus(60_000),
        calls: 0,
        callbacks: 0,
    };
    assert_eq!(world.propose(Command::OutageStart(Box::new(row))), Reply::Done);
}

fn play_notice(world: &mut World, call: CallId) {
    let leg = world.caller_leg(call);
    assert_eq!(leg_audio(world, call, leg), Audio::MenuPrompt(NOTICE, 0));
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.run();
}

#[test]
fn only_matching_callers_hear_the_notice_until_it_expires() {
    let mut world = World::new();
    start_outage(&mut world, Some("support"));
    for (from, to) in [("+4940555001", "4008"), ("+4930555001", "4009")] {
        let call = world.call(from, to);
        assert_eq!(world.call_state(call), "queued");
    }
    let notified = world.call("+4930555002", "4008");
    world.caller_hangs_up(notified);
    assert_eq!(world.cdr(notified).disposition, Disposition::SelfService);
    world.advance(60_000);
    assert!(world.state(|state| state.outages.is_empty()));
}

#[test]
fn caller_queued_via_ring_group_gets_notice_and_callback_offer_once() {
    let mut site = site();
    let group = RingGroupSpec { otherwise: Some(Target::Queue("support".into())), ..RingGroupSpec::default() };
    site.ring_groups.insert("front".into(), group);
    site.numbers.insert("600".into(), crate::ivr::menu::number(Target::Group("front".into())));
    for queue in [None, Some("support")] {
        let mut world = World::with_site(site.clone());
        start_outage(&mut world, queue);
        let call = world.call("+4930555001", "600");
        play_notice(&mut world, call);
        assert!(matches!(leg_audio(&world, call, world.caller_leg(call)), Audio::Say(..)));
        world.advance(limits::OUTAGE_OFFER_MS);
        assert_eq!(world.call_state(call), "queued");
        assert_eq!(world.state(|state| state.outages["outage_1"].calls), 1);
    }
}

#[test]
fn outage_callback_retries_without_queue_callback_settings() {
    let mut site = site();
    site.queues.entry("support".into()).or_default().treatment.callback = None;
    let mut world = World::with_site(site.clone());
    start_outage(&mut world, None);
    let call = world.call("+4930555001", "4008");
    let (leg, digit) = (world.caller_leg(call), DtmfDigit::parse('1').expect("a DTMF digit"));
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::CallbackTaken);
    site.records_days += 1;
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    world.register("1002", "desk", 3_600);
    world.sign_in("bob");
    for (after_ms, attempts) in [(0, 0), (limits::OUTAGE_CALLBACK_DELAY_MS, 1), (900_000, 2)] {
        world.advance(after_ms);
        assert_eq!(world.state(|state| state.callbacks[&call].attempts), attempts);
    }
}

#[test]
fn outage_can_be_ended_early() {
    let mut world = World::new();
    start_outage(&mut world, Some("support"));
    assert_eq!(world.propose(Command::OutageEnd("outage_1".into())), Reply::Done);
    let call = world.call("+4930555002", "4008");
    assert_eq!(world.call_state(call), "queued");
}
