//! Emergency calls, and per-extension call limits.

use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::stage::Stage;
use strowger_model::call::{Cause, Disposition, LegRole, ObservedLegState};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, Extension, TrunkName};
use strowger_model::ivr::announcement::Language;
use strowger_model::limits;
use strowger_model::pbx::dial_pattern::DialPattern;
use strowger_model::pbx::dial_plan::{Destination, emergency_service, route};
use strowger_model::security::usage::UsageAnomaly;
use strowger_model::site::{
    AfterHoursAction, CallerId, ExtensionSpec, MailboxOwner, MailboxSpec, RouteSpec, Site, TrunkSpec, WeightedEntry,
};

use crate::harness::{Phone, World, caller, no_response, refused_by_one_address, site, tenant};
use crate::trunk::channels::assert_restart_preserves_state;

const URI_A: &str = "sip:112@127.0.0.81:5060";
const URI_B: &str = "sip:112@127.0.0.82:5060";

/// Trunks `a` and `b` with `channels` channels each, and no routes.
fn site_without_routes(channels: u32) -> Site {
    let mut site = site();
    let trunk = |host: &str| TrunkSpec {
        destinations: vec![WeightedEntry::unweighted(format!("sip:{host}:5060"))],
        sources: Vec::new(),
        channels,
        cps: 1,
        failover_ms: 3_000,
        caller_id: CallerId::default(),
        qualify_s: 0,
        ..TrunkSpec::default()
    };
    site.trunks = [("a".into(), trunk("127.0.0.81")), ("b".into(), trunk("127.0.0.82"))].into();
    site.routes = Vec::new();
    site.numbering.trunk_prefix = "0".to_string();
    site
}

/// The extension's usage anomaly alarm, if any.
fn usage_anomaly(world: &World, extension: &str) -> Option<UsageAnomaly> {
    let key = (tenant(), Extension::from(extension));
    let row = world.state(|state| state.usage.get(&key).cloned());
    row?.anomaly.map(|(anomaly, _)| anomaly)
}

fn channels_in_use(world: &World, name: &str) -> usize {
    world.state(|state| state.channels_in_use(&(tenant(), TrunkName::from(name))))
}

/// The URIs of the call's trunk legs, in dialling order.
fn dialled_uris(world: &World, call: CallId) -> Vec<String> {
    let legs = world.row(call).legs;
    let legs = legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
    legs.filter_map(|leg| Some(leg.target.as_ref()?.uri.clone())).collect()
}

#[test]
fn emergency_number_needs_no_route_and_overrides_extensions() {
    let mut site = site_without_routes(1);
    let spec = ExtensionSpec { contact: None, qualify_s: Some(0), calls_out: Some(0), ..ExtensionSpec::default() };
    site.extensions.insert(Extension::from("112"), spec.clone());
    site.extensions.insert(Extension::from("1001"), spec);
    let mut world = World::with_site(site.clone());
    world.register("112", "desk", 3_600);
    for to in ["112", "0112"] {
        let call = world.call("1001", to);
        assert_eq!(dialled_uris(&world, call), [URI_A], "{to}");
        world.caller_hangs_up(call);
    }
    // Anonymous callers cannot place emergency calls through the PBX.
    let reply = world.invite_at(1, "anonymous", "112");
    assert_eq!(reply, Reply::CallRefused(Cause::FORBIDDEN));

    // With no trunk at all, fall back to the extension with that number.
    site.trunks.clear();
    let mut trunkless = World::with_site(site);
    trunkless.register("112", "desk", 3_600);
    let call = trunkless.call("1001", "112");
    assert_eq!(trunkless.call_state(call), "ringing");
    assert!(dialled_uris(&trunkless, call).is_empty());
}

#[test]
fn local_number_takes_emergency_calls_only_if_declared() {
    let mut site = site_without_routes(1);
    let desk = site.numbers["4010"].clone();
    site.numbers.insert("112".to_string(), desk);
    let mut world = World::with_site(site.clone());
    world.register("1008", "desk", 3_600);
    let call = world.call("1001", "112");
    assert_eq!(dialled_uris(&world, call), [URI_A]);

    // A site that handles its own emergency calls, such as an industrial plant with a fire brigade.
    site.local_emergency.insert("112".to_string());
    let mut plant = World::with_site(site);
    plant.register("1008", "desk", 3_600);
    let call = plant.call("1001", "112");
    assert_eq!(plant.call_state(call), "ringing");
    assert!(dialled_uris(&plant, call).is_empty());
    let external_call = plant.call("1001", "0112");
    assert_eq!(dialled_uris(&plant, external_call), [URI_A], "the trunk prefix reaches the public service");
}

#[test]
fn local_emergency_number_applies_only_in_business_hours() {
    let mut site = site_without_routes(1);
    let mut desk = site.numbers["4010"].clone();
    desk.hours = Some(("office".into(), AfterHoursAction::Announce(Language::default())));
    site.numbers.insert("112".to_string(), desk);
    site.local_emergency.insert("112".to_string());
    let destination = |is_open: bool| route(&site, |_| is_open, &caller("1001"), "112");
    assert_eq!(destination(true), Destination::Extension("1008".into()));
    let number = "112".to_string();
    assert_eq!(destination(false), Destination::Emergency { number });
}

#[test]
fn extension_1911_is_not_an_emergency_in_north_america() {
    let mut site = site_without_routes(1);
    site.emergency = ["911".to_string()].into();
    for (trunk_prefix, to, service) in [("1", "911", Some("911")), ("1", "1911", None), ("0", "0911", Some("911"))] {
        site.numbering.trunk_prefix = trunk_prefix.to_string();
        assert_eq!(emergency_service(&site, to), service, "{to}");
    }
}

#[test]
fn emergency_number_accepts_a_route_prefix() {
    let mut site = site();
    site.routes[0].prefix = "9".to_string();
    let mut world = World::with_site(site);
    for to in ["112", "9112"] {
        let call = world.call("1001", to);
        assert_eq!(dialled_uris(&world, call), ["sip:112@127.0.0.80:5080"], "{to}");
        world.caller_hangs_up(call);
    }
    let reply = world.invite_at(1, "1001", "8112");
    assert_eq!(reply, Reply::CallRefused(Cause::UNKNOWN_NUMBER));
}

/// A site with two routes: `prefix` and `pattern` select trunk `a`, and the access code 9 selects the carrier trunk
/// `b`.
fn site_with_two_routes(prefix: &str, pattern: Option<&str>) -> Site {
    let via = |trunk: &str, prefix: &str| RouteSpec {
        prefix: prefix.to_owned(),
        trunks: vec![WeightedEntry::unweighted(trunk.into())],
        ..RouteSpec::default()
    };
    let mut site = site_without_routes(1);
    site.routes = vec![via("a", prefix), via("b", "9")];
    site.routes[0].pattern = pattern.map(|text| DialPattern::parse(text).expect("valid"));
    site.routes[1].strip = 1;
    site
}

#[test]
fn emergency_tries_carrier_before_tie_trunks_and_other_branches_trunks() {
    let mut other_branch = site_with_two_routes("0", None);
    other_branch.routes[0].extensions.insert("1002".into());
    let mut downstream_pbx = site_with_two_routes("1", None);
    let pbx = downstream_pbx.trunks.get_mut(&"a".into()).expect("a trunk");
    pbx.may_dial_out = true;
    for (site, order) in [
        (site_with_two_routes("", Some("2XXX")), [URI_B, URI_A]),
        (site_with_two_routes("", Some("[1-35-7]XX")), [URI_B, URI_A]),
        (site_with_two_routes("2", None), [URI_B, URI_A]),
        (other_branch, [URI_B, URI_A]),
        (downstream_pbx, [URI_B, URI_A]),
        (site_with_two_routes("", Some("11[02]")), [URI_A, URI_B]),
        (site_with_two_routes("", Some("NXXXXXX")), [URI_A, URI_B]),
        (site_with_two_routes("1", None), [URI_A, URI_B]),
    ] {
        let label = site.routes[0].label();
        let mut world = World::with_site(site);
        world.phones.insert(order[0].into(), Phone::Silent);
        let call = world.call("1001", "112");
        let leg = world.far_leg(call);
        world.observe(call, vec![no_response(leg)]);
        world.run();
        assert_eq!(dialled_uris(&world, call), order, "{label}");
    }
}

#[test]
fn emergency_preempts_on_a_full_carrier_trunk_despite_a_free_tie_trunk() {
    let mut world = World::with_site(site_with_two_routes("", Some("2XXX")));
    let first = world.call("via-b", "4008");
    let call = world.call("1001", "112");
    assert_eq!(world.cdr(first).cause, Cause::PREEMPTED);
    assert_eq!(dialled_uris(&world, call), [URI_B]);
}

#[test]
fn emergency_preempts_the_newest_call_on_a_full_trunk() {
    let mut site = site_without_routes(1);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    let first = world.call("via-a", "4008");
    let call = world.call("1001", "112");
    let cdr = world.cdr(first);
    assert_eq!(cdr.cause, Cause::PREEMPTED);
    assert_eq!(dialled_uris(&world, call), [URI_A]);
    assert_eq!(channels_in_use(&world, "a"), 1, "the channel limit is never exceeded");

    // An emergency call never preempts another: it is sent anyway, and the carrier decides.
    let second = world.call("1002", "112");
    world.advance(limits::EMERGENCY_WAIT_MS);
    assert!(world.is_live(call));
    assert_eq!(dialled_uris(&world, second), [URI_A]);
}

#[test]
fn emergency_waits_only_briefly_for_the_preempted_call() {
    let mut site = site_without_routes(2);
    site.trunks.remove(&TrunkName::from("b"));
    site.trunks.get_mut(&TrunkName::from("a")).expect("a configured trunk").cps = 0;
    let mut world = World::with_site(site);
    world.register("1008", "desk", 3_600);
    world.phones.insert("sip:1008@desk".into(), Phone::Answers);
    let older = world.call("via-a", "4010");
    world.advance(5_000);
    let newer = world.call("via-a", "4010");
    assert_eq!(world.call_state(newer), "bridged");
    // The preempted call's owner is stalled.
    let reply = world.invite_at(1, "1001", "112");
    let Reply::Call { call, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(world.row(newer).stage, Stage::Clearing);
    assert!(dialled_uris(&world, call).is_empty());
    world.now += limits::EMERGENCY_WAIT_MS;
    world.propose(strowger_model::command::Command::Tick);
    assert_eq!(dialled_uris(&world, call), [URI_A]);
    world.run();
    assert!(world.is_live(older));
    let cdr = world.cdr(newer);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!((cdr.cause.status, cdr.cause.q850), (200, 8));
}

#[test]
fn port_exhaustion_preempts_the_newest_calls_at_the_address() {
    let mut world = World::with_site(site_without_routes(5));
    let [oldest, newer, newest] = ["1002", "1003", "1005"].map(|from| world.call(from, "4008"));
    let Reply::Call { call: elsewhere, .. } = world.invite_at(2, "1004", "4008") else {
        panic!("not admitted");
    };
    world.run();
    let call = world.call("1001", "112");
    // The node had no RTP ports to send the INVITE.
    let leg = world.far_leg(call);
    world.set_phase(call, leg, LegPhase::Gone);
    let ended = Observation::LegEnded {
        leg,
        sip_call_id: String::new(),
        cause: Cause::CONGESTION,
        forward: Vec::new(),
        failed_address: None,
        quality: None,
    };
    world.observe(call, vec![ended]);
    world.run();
    // Each queued call has one leg, and the emergency call needs ports for two.
    for ended in [newer, newest] {
        assert_eq!(world.cdr(ended).cause.q850, Cause::PREEMPTED.q850);
    }
    assert!(world.is_live(oldest) && world.is_live(elsewhere));
    world.advance(limits::EMERGENCY_WAIT_MS);
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_B]);
    assert!(world.is_live(oldest), "no more calls are preempted than necessary");
}

#[test]
fn emergency_call_cycles_through_all_trunks_with_backoff() {
    let mut world = World::with_site(site_without_routes(5));
    world.phones.insert(URI_A.into(), Phone::Refuses(404));
    world.phones.insert(URI_B.into(), Phone::Refuses(486));
    let call = world.call("1001", "112");
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_B]);
    world.advance(limits::EMERGENCY_RETRY_MS);
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_B, URI_A, URI_B]);
    world.advance(limits::EMERGENCY_RETRY_MS);
    assert_eq!(dialled_uris(&world, call).len(), 4, "the backoff has grown");
    world.phones.insert(URI_B.into(), Phone::Answers);
    world.advance(limits::EMERGENCY_RETRY_MS);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn refused_emergency_call_is_retried_at_a_bounded_rate() {
    let mut site = site_without_routes(5);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(URI_A.into(), Phone::Refuses(503));
    let call = world.call("1001", "112");
    world.advance(limits::EMERGENCY_RING_MS - 1);
    assert!(world.is_live(call), "still retrying");
    let attempts = dialled_uris(&world, call).len();
    assert!((50..70).contains(&attempts), "{attempts}");
}

/// A site whose only outbound trunk is `a`, with `channels` channels.
fn single_trunk_site(channels: u32) -> Site {
    let mut site = site_without_routes(channels);
    for (name, trunk) in &mut site.trunks {
        trunk.cps = 0;
        if name.as_str() == "b" {
            trunk.destinations.clear();
        }
    }
    site
}

#[test]
fn emergency_flood_is_admitted_but_preemption_is_capped() {
    let mut world = World::with_site(single_trunk_site(4));
    let ordinary: Vec<CallId> = (0..4).map(|_| world.call("via-a", "4008")).collect();
    let live = |world: &World| ordinary.iter().filter(|call| world.is_live(**call)).count();
    let flood: Vec<CallId> = (0..6).map(|_| world.call("1001", "112")).collect();
    for emergency in &flood {
        assert_eq!(dialled_uris(&world, *emergency), [URI_A]);
    }
    assert_eq!(live(&world), ordinary.len() - limits::EMERGENCY_CALLS);
    assert_eq!(usage_anomaly(&world, "1001"), Some(UsageAnomaly::Emergencies));

    // Other extensions can still preempt, even when only emergency calls remain.
    let others = ["1002", "1003"].map(|from| {
        let emergency = world.call(from, "112");
        world.advance(limits::EMERGENCY_WAIT_MS);
        assert_eq!(dialled_uris(&world, emergency), [URI_A], "{from}");
        emergency
    });
    assert_eq!(live(&world), 0);
    let (last, first) = flood.split_last().expect("six calls");
    assert_eq!(world.cdr(*last).cause, Cause::PREEMPTED);
    let mut survivors = first.iter().chain(&others);
    assert!(survivors.all(|emergency| world.is_live(*emergency)));
    world.advance(limits::USAGE_WINDOW_MS);
    assert_eq!(usage_anomaly(&world, "1001"), None, "the alarm clears");
}

#[test]
fn connected_emergency_calls_are_never_preempted() {
    let mut world = World::with_site(single_trunk_site(4));
    world.phones.insert(URI_A.into(), Phone::Answers);
    let connected: Vec<CallId> = (0..4).map(|_| world.call("1001", "112")).collect();
    let emergency = world.call("1002", "112");
    assert_eq!(dialled_uris(&world, emergency), [URI_A], "sent anyway; the carrier decides");
    assert!(connected.iter().all(|call| world.call_state(*call) == "bridged"));
}

#[test]
fn one_extension_cannot_flood_the_emergency_service() {
    let max = limits::EMERGENCY_CALLS_OUT;
    let mut world = World::with_site(single_trunk_site(100));
    let calls: Vec<CallId> = (0..=max).map(|_| world.call("1001", "112")).collect();
    let is_dialled = |world: &World, call: &CallId| !dialled_uris(world, *call).is_empty();
    assert_eq!(calls.iter().filter(|call| is_dialled(&world, call)).count(), max);
    let other_call = world.call("1002", "112");
    assert!(is_dialled(&world, &other_call));
    // The excess call is not refused: it is dialled once one of the others ends.
    world.caller_hangs_up(calls[0]);
    world.advance(limits::EMERGENCY_RETRY_MS);
    assert!(is_dialled(&world, &calls[max]));
}

#[test]
fn downstream_pbx_emergencies_preempt_within_a_budget() {
    let mut site = single_trunk_site(1);
    let downstream = site.trunks.get_mut(&TrunkName::from("b"));
    downstream.expect("a configured trunk").may_dial_out = true;
    let mut world = World::with_site(site);
    let preempts = |world: &mut World| {
        let ordinary = world.call("via-a", "4008");
        let emergency = world.call("via-b", "112");
        let ended = !world.is_live(ordinary);
        world.caller_hangs_up(emergency);
        if !ended {
            world.caller_hangs_up(ordinary);
        }
        ended
    };
    let preemptions = (0..10).filter(|_| preempts(&mut world)).count();
    assert_eq!(preemptions, limits::EMERGENCY_PREEMPTIONS as usize);
    assert_restart_preserves_state(&world);
    world.advance(limits::USAGE_WINDOW_MS);
    assert!(preempts(&mut world), "after an hour");
}

#[test]
fn sequential_emergencies_have_a_preemption_budget() {
    let mut site = site_without_routes(1);
    let device = site.extensions.get(&Extension::from("1090")).cloned();
    let device = device.expect("a fixed device");
    site.extensions.insert("1003".into(), device);
    site.trunks.remove(&TrunkName::from("b"));
    site.trunks.get_mut(&TrunkName::from("a")).expect("a configured trunk").cps = 0;
    let mut world = World::with_site(site);
    let preempts = |world: &mut World, from: &str| {
        let ordinary = world.call("via-a", "4008");
        let emergency = world.call(from, "112");
        let ended = !world.is_live(ordinary);
        world.caller_hangs_up(emergency);
        if !ended {
            world.caller_hangs_up(ordinary);
        }
        ended
    };
    let by_extension = (0..10).filter(|_| preempts(&mut world, "1001")).count();
    assert_eq!(by_extension, limits::EMERGENCY_PREEMPTIONS as usize);
    assert!(preempts(&mut world, "1002"), "other extensions have their own budget");
    let devices = ["1090", "1003"].into_iter().cycle().take(10);
    let by_devices = devices.filter(|device| preempts(&mut world, device)).count();
    assert_eq!(by_devices, limits::EMERGENCY_PREEMPTIONS as usize, "fixed devices share one budget");
    world.advance(limits::USAGE_WINDOW_MS);
    assert!(preempts(&mut world, "1001"), "after an hour");
}

#[test]
fn rejections_can_be_predicted_without_a_proposal() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1001"));
    spec.expect("a configured extension").calls_out = Some(1);
    let out = site.trunks.get_mut(&TrunkName::from("out"));
    out.expect("a configured trunk").channels = 2;
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    let predicted = |world: &World, from: &str, to: &str| {
        world.state(|state| state.predict_rejection(&tenant(), &caller(from), to))
    };
    for to in ["05550", "4008", "1090", "112"] {
        assert_eq!(predicted(&world, "1001", to), None, "{to}");
    }
    world.call("1001", "05550");
    world.call("1002", "05550");
    for (from, to, cause) in [
        ("1001", "7777", Cause::UNKNOWN_NUMBER),
        ("1001", "1005", Cause::NOT_REGISTERED),
        ("1001", "1001", Cause::BUSY),
        ("1001", "05550", Cause::OUTBOUND_CALL_LIMIT),
        ("1003", "05550", Cause::CONGESTION),
    ] {
        assert_eq!(predicted(&world, from, to), Some(cause), "{from} to {to}");
        let reply = world.invite_at(1, from, to);
        assert_eq!(reply, Reply::CallRefused(cause), "{from} to {to}");
    }
}

#[test]
fn leg_to_unresponsive_address_stays_open_while_next_address_is_tried() {
    let mut site = site_without_routes(5);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(URI_A.into(), Phone::Silent);
    let call = world.call("1001", "112");
    let leg = world.far_leg(call);
    let failed_address = Some(([192, 0, 2, 1], 5_060).into());
    world.observe(call, vec![Observation::LegTimedOut { leg, failed_address }]);
    world.run();
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_A]);
    let first = world.row(call).leg(leg).map(|leg| leg.observed);
    assert_eq!(first, Some(ObservedLegState::Fresh));
}

#[test]
fn emergency_retry_reuses_its_own_channel() {
    let mut site = site_without_routes(2);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(URI_A.into(), Phone::Silent);
    let other = world.call("via-a", "4008");
    let call = world.call("1001", "112");
    let leg = world.far_leg(call);
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![refused_by_one_address(leg)]);
    world.run();
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_A], "the host's next address");
    assert!(world.is_live(other), "no call is preempted");
}

#[test]
fn leg_to_unresponsive_trunk_stays_open_while_next_trunk_is_tried() {
    let mut world = World::with_site(site_without_routes(5));
    world.phones.insert(URI_A.into(), Phone::Silent);
    let call = world.call("1001", "112");
    let silent = world.far_leg(call);
    world.observe(call, vec![no_response(silent)]);
    world.run();
    assert_eq!(dialled_uris(&world, call), [URI_A, URI_B]);
    assert_eq!(world.row(call).leg(silent).map(|leg| leg.observed), Some(ObservedLegState::Fresh));
    world.set_phase(call, silent, LegPhase::Proposed);
    world.answer_leg(call, silent);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn emergency_callback_bypasses_dnd_and_voicemail() {
    let mut site = site();
    let mailbox = MailboxSpec::for_owner(MailboxOwner::Extension("1001".into()));
    site.mailboxes.all.insert("1001".into(), mailbox);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 36_000);
    let keeps_ringing = |world: &mut World, from: &str| {
        let call = world.call(from, "1001");
        world.advance(limits::NO_ANSWER_MS + 1_000);
        let is_ringing = world.call_state(call) == "ringing";
        world.caller_hangs_up(call);
        is_ringing
    };
    assert!(!keeps_ringing(&mut world, "+4930555"), "the call goes to voicemail");
    let emergency = world.call("1001", "112");
    world.caller_hangs_up(emergency);
    for on in [false, true] {
        let extension = Extension::from("1001");
        world.act(Action::DoNotDisturb { extension, on });
        assert!(keeps_ringing(&mut world, "+4930555"), "do not disturb: {on}");
        assert!(!keeps_ringing(&mut world, "1002"), "internal calls are not exempt");
    }
    world.advance(limits::EMERGENCY_CALLBACK_WINDOW_MS);
    assert!(!keeps_ringing(&mut world, "+4930555"), "after an hour");
}

#[test]
fn emergency_call_survives_failover() {
    let mut world = World::with_site(site_without_routes(1));
    let call = world.call("1001", "112");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(world.call_state(call), "ringing");
    let row = world.row(call);
    assert!(row.legs.iter().skip(1).any(|leg| leg.is_live()), "{row:?}");
}

#[test]
fn outbound_call_limit_is_cluster_wide() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1001"));
    spec.expect("a configured extension").calls_out = Some(2);
    let mut world = World::with_site(site);
    let calls: Vec<CallId> = (0..2)
        .map(|n| {
            let reply = world.invite_at(1 + 2 * n, "1001", "05550");
            world.run();
            let Reply::Call { call, .. } = reply else { panic!("{reply:?}") };
            call
        })
        .collect();
    let third = world.invite_at(5, "1001", "05550");
    assert_eq!(third, Reply::CallRefused(Cause::OUTBOUND_CALL_LIMIT));
    let colleague = world.call("1002", "05550");
    assert!(world.is_live(colleague), "others have their own limit");
    let emergency = world.call("1001", "0112");
    assert!(world.is_live(emergency), "emergency calls have no limit");
    world.caller_hangs_up(emergency);
    world.caller_hangs_up(calls[0]);
    let retry = world.call("1001", "05550");
    assert!(world.is_live(retry));
    // Whether a failed node's calls are lost or fail over, the count matches the live calls.
    world.node_down(1, 1);
    world.run();
    let key = (tenant(), Extension::from("1001"));
    let live = [calls[1], retry].iter().filter(|call| world.is_live(**call)).count();
    assert_eq!(world.state(|state| state.outbound_call_count(&key)), live);
}

#[test]
fn live_call_limit_applies_and_refusal_cdrs_are_capped() {
    let mut world = World::new();
    world.register("1007", "desk", 3_600);
    let invite = |world: &mut World, from: &str, to: &str| {
        let reply = world.invite_at(1, from, to);
        world.run();
        reply
    };
    world.in_bulk(|world| {
        for _ in 0..limits::CALLS_PER_EXTENSION {
            let reply = invite(world, "1001", "1007");
            assert!(matches!(reply, Reply::Call { .. }), "{reply:?}");
        }
    });
    let refused = |world: &mut World, times: u32| {
        world.in_bulk(|world| {
            for _ in 0..times {
                let reply = invite(world, "1001", "1007");
                assert_eq!(reply, Reply::CallRefused(Cause::CALL_LIMIT));
            }
        });
        (world.cdrs().len(), world.events().len())
    };
    let recorded = refused(&mut world, limits::OVER_LIMIT_CDRS);
    assert_eq!(recorded.0, limits::OVER_LIMIT_CDRS as usize);
    assert_eq!(refused(&mut world, 50), recorded, "further refusals are only counted");
    let alarms = world.events().into_iter();
    let alarms = alarms.filter(|event| event.kind == "extension.unusual" && event.entity == "1001");
    assert_eq!(alarms.count(), 1);
    assert_eq!(usage_anomaly(&world, "1001"), Some(UsageAnomaly::LiveCallLimit));

    let emergency = invite(&mut world, "1001", "112");
    assert!(matches!(emergency, Reply::Call { .. }), "emergency calls are exempt");
    let colleague = invite(&mut world, "1002", "4008");
    assert!(matches!(colleague, Reply::Call { .. }), "the limit is per extension");
    world.in_bulk(|world| {
        for _ in 0..=limits::CALLS_PER_EXTENSION {
            let reply = invite(world, "1090", "4008");
            let is_admitted = matches!(reply, Reply::Call { .. });
            assert!(is_admitted, "a fixed device has no limit: {reply:?}");
        }
    });
    let first = world.arrived[0];
    world.caller_hangs_up(first);
    let emergency = world.arrived[limits::CALLS_PER_EXTENSION];
    world.caller_hangs_up(emergency);
    let retry = invite(&mut world, "1001", "1007");
    assert!(matches!(retry, Reply::Call { .. }), "{retry:?}");
}
