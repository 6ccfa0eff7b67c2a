//! Emergency calls, and per-extension call limits.

use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::stage::Stage;
use strowger_model::call::{Cause, Disposition, LegRole, ObservedLegState};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, Extension, TrunkName};
use strowger_model::ivr::speech::Language;
use strowger_model::limits;
use strowger_model::pbx::dial_pattern::DialPattern;
use strowger_model::pbx::dial_plan::{Destination, emergency_service, route};
use strowger_model::security::usage::UsageAnomaly;
use strowger_model::site::{
    AfterHoursAction, CallerId, ExtensionSpec, MailboxOwner, MailboxSpec, RouteSpec, Site, TrunkSpec, WeightedEntry,
};

use crate::harness::{Phone, World, caller, refused_by_one_address, says_nothing, site, tenant};
use crate::trunk::channels::restarts_equal;

const A: &str = "sip:112@127.0.0.81:5060";
const B: &str = "sip:112@127.0.0.82:5060";

/// Trunks `a` and `b` with `channels` channels each, and no routes.
fn no_route(channels: u32) -> Site {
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
fn unusual(world: &World, extension: &str) -> Option<UsageAnomaly> {
    let key = (tenant(), Extension::from(extension));
    let row = world.state(|state| state.usage.get(&key).cloned());
    row?.unusual.map(|(what, _)| what)
}

fn in_use(world: &World, name: &str) -> usize {
    world.state(|state| state.channels_in_use(&(tenant(), TrunkName::from(name))))
}

/// The URIs of the call's trunk legs, in dialling order.
fn rung(world: &World, call: CallId) -> Vec<String> {
    let legs = world.row(call).legs;
    let legs = legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)));
    legs.filter_map(|leg| Some(leg.target.as_ref()?.uri.clone())).collect()
}

#[test]
fn an_emergency_number_needs_no_route_and_wins_over_extensions() {
    let mut site = no_route(1);
    let line = ExtensionSpec { contact: None, qualify_s: Some(0), calls_out: Some(0), ..ExtensionSpec::default() };
    site.extensions.insert(Extension::from("112"), line.clone());
    site.extensions.insert(Extension::from("1001"), line);
    let mut world = World::with_site(site.clone());
    world.register("112", "desk", 3_600);
    for to in ["112", "0112"] {
        let call = world.call("1001", to);
        assert_eq!(rung(&world, call), [A], "{to}");
        world.leaves(call);
    }
    // Anonymous callers cannot place emergency calls through the PBX.
    let reply = world.invite_at(1, "anonymous", "112");
    assert_eq!(reply, Reply::CallRefused(Cause::FORBIDDEN));

    // With no trunk at all, fall back to the extension with that number.
    site.trunks.clear();
    let mut alone = World::with_site(site);
    alone.register("112", "desk", 3_600);
    let call = alone.call("1001", "112");
    assert_eq!(alone.word(call), "ringing");
    assert!(rung(&alone, call).is_empty());
}

#[test]
fn number_of_the_site_takes_emergencies_only_if_it_may() {
    let mut site = no_route(1);
    let desk = site.numbers["4010"].clone();
    site.numbers.insert("112".to_string(), desk);
    let mut world = World::with_site(site.clone());
    world.register("1008", "desk", 3_600);
    let call = world.call("1001", "112");
    assert_eq!(rung(&world, call), [A]);

    // An industrial plant with its own fire brigade.
    site.emergency_here.insert("112".to_string());
    let mut plant = World::with_site(site);
    plant.register("1008", "desk", 3_600);
    let call = plant.call("1001", "112");
    assert_eq!(plant.word(call), "ringing");
    assert!(rung(&plant, call).is_empty());
    let outside = plant.call("1001", "0112");
    assert_eq!(rung(&plant, outside), [A], "the trunk prefix reaches the public service");
}

#[test]
fn house_answers_emergencies_only_while_it_is_open() {
    let mut site = no_route(1);
    let mut desk = site.numbers["4010"].clone();
    desk.hours = Some(("office".into(), AfterHoursAction::Told(Language::default())));
    site.numbers.insert("112".to_string(), desk);
    site.emergency_here.insert("112".to_string());
    let leads_to = |is_open: bool| route(&site, |_| is_open, &caller("1001"), "112");
    assert_eq!(leads_to(true), Destination::Extension("1008".into()));
    let number = "112".to_string();
    assert_eq!(leads_to(false), Destination::Emergency { number });
}

#[test]
fn extension_1911_is_no_emergency_in_north_america() {
    let mut site = no_route(1);
    site.emergency = ["911".to_string()].into();
    for (trunk_prefix, to, service) in [("1", "911", Some("911")), ("1", "1911", None), ("0", "0911", Some("911"))] {
        site.numbering.trunk_prefix = trunk_prefix.to_string();
        assert_eq!(emergency_service(&site, to), service, "{to}");
    }
}

#[test]
fn the_prefix_of_a_route_may_stand_before_an_emergency_number() {
    let mut site = site();
    site.routes[0].prefix = "9".to_string();
    let mut world = World::with_site(site);
    for to in ["112", "9112"] {
        let call = world.call("1001", to);
        assert_eq!(rung(&world, call), ["sip:112@127.0.0.80:5080"], "{to}");
        world.leaves(call);
    }
    let reply = world.invite_at(1, "1001", "8112");
    assert_eq!(reply, Reply::CallRefused(Cause::UNKNOWN_NUMBER));
}

/// One route to trunk `a`, then the access code 9 to the carrier `b`.
fn beside_carrier(prefix: &str, pattern: Option<&str>) -> Site {
    let via = |trunk: &str, prefix: &str| RouteSpec {
        prefix: prefix.to_owned(),
        trunks: vec![WeightedEntry::unweighted(trunk.into())],
        ..RouteSpec::default()
    };
    let mut site = no_route(1);
    site.routes = vec![via("a", prefix), via("b", "9")];
    site.routes[0].pattern = pattern.map(|text| DialPattern::parse(text).expect("valid"));
    site.routes[1].strip = 1;
    site
}

#[test]
fn the_callers_carrier_precedes_tie_trunks_and_other_branches() {
    let mut other_branch = beside_carrier("0", None);
    other_branch.routes[0].extensions.insert("1002".into());
    let mut behind_us = beside_carrier("1", None);
    let pbx = behind_us.trunks.get_mut(&"a".into()).expect("a trunk");
    pbx.may_dial_out = true;
    for (site, order) in [
        (beside_carrier("", Some("2XXX")), [B, A]),
        (beside_carrier("", Some("[1-35-7]XX")), [B, A]),
        (beside_carrier("2", None), [B, A]),
        (other_branch, [B, A]),
        (behind_us, [B, A]),
        (beside_carrier("", Some("11[02]")), [A, B]),
        (beside_carrier("", Some("NXXXXXX")), [A, B]),
        (beside_carrier("1", None), [A, B]),
    ] {
        let label = site.routes[0].label();
        let mut world = World::with_site(site);
        world.phones.insert(order[0].into(), Phone::Silent);
        let call = world.call("1001", "112");
        let leg = world.far_leg(call);
        world.observe(call, vec![says_nothing(leg)]);
        world.run();
        assert_eq!(rung(&world, call), order, "{label}");
    }
}

#[test]
fn a_full_carrier_is_preempted_although_a_tie_trunk_is_free() {
    let mut world = World::with_site(beside_carrier("", Some("2XXX")));
    let first = world.call("via-b", "4008");
    let call = world.call("1001", "112");
    assert_eq!(world.cdr(first).cause, Cause::PREEMPTED);
    assert_eq!(rung(&world, call), [B]);
}

#[test]
fn on_full_trunks_the_youngest_other_call_makes_room() {
    let mut site = no_route(1);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    let first = world.call("via-a", "4008");
    let call = world.call("1001", "112");
    let cdr = world.cdr(first);
    assert_eq!(cdr.cause, Cause::PREEMPTED);
    assert_eq!(rung(&world, call), [A]);
    assert_eq!(in_use(&world, "a"), 1, "the channel limit is never exceeded");

    // An emergency call never preempts another: it is sent anyway, and the carrier decides.
    let second = world.call("1002", "112");
    world.advance(limits::EMERGENCY_WAIT_MS);
    assert!(world.is_live(call));
    assert_eq!(rung(&world, second), [A]);
}

#[test]
fn an_emergency_does_not_wait_for_the_call_that_makes_room() {
    let mut site = no_route(2);
    site.trunks.remove(&TrunkName::from("b"));
    site.trunks.get_mut(&TrunkName::from("a")).expect("a configured trunk").cps = 0;
    let mut world = World::with_site(site);
    world.register("1008", "desk", 3_600);
    world.phones.insert("sip:1008@desk".into(), Phone::Answers);
    let old = world.call("via-a", "4010");
    world.advance(5_000);
    let young = world.call("via-a", "4010");
    assert_eq!(world.word(young), "bridged");
    // The preempted call's owner is stalled.
    let reply = world.invite_at(1, "1001", "112");
    let Reply::Call { call, .. } = reply else { panic!("{reply:?}") };
    assert_eq!(world.row(young).stage, Stage::Clearing);
    assert!(rung(&world, call).is_empty());
    world.now += limits::EMERGENCY_WAIT_MS;
    world.propose(strowger_model::command::Command::Tick);
    assert_eq!(rung(&world, call), [A]);
    world.run();
    assert!(world.is_live(old));
    let cdr = world.cdr(young);
    assert_eq!(cdr.disposition, Disposition::Answered);
    assert_eq!((cdr.cause.status, cdr.cause.q850), (200, 8));
}

#[test]
fn without_ports_the_youngest_call_at_the_address_makes_room() {
    let mut world = World::with_site(no_route(5));
    let [old, young, youngest] = ["1002", "1003", "1005"].map(|from| world.call(from, "4008"));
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
        other_than: None,
        quality: None,
    };
    world.observe(call, vec![ended]);
    world.run();
    // Each queued call has one leg, and the emergency call needs ports for two.
    for ended in [young, youngest] {
        assert_eq!(world.cdr(ended).cause.q850, Cause::PREEMPTED.q850);
    }
    assert!(world.is_live(old) && world.is_live(elsewhere));
    world.advance(limits::EMERGENCY_WAIT_MS);
    assert_eq!(rung(&world, call), [A, B]);
    assert!(world.is_live(old), "no more calls are preempted than necessary");
}

#[test]
fn an_emergency_call_tries_every_way_and_begins_again() {
    let mut world = World::with_site(no_route(5));
    world.phones.insert(A.into(), Phone::Refuses(404));
    world.phones.insert(B.into(), Phone::Refuses(486));
    let call = world.call("1001", "112");
    assert_eq!(rung(&world, call), [A, B]);
    world.advance(limits::EMERGENCY_AGAIN_MS);
    assert_eq!(rung(&world, call), [A, B, A, B]);
    world.advance(limits::EMERGENCY_AGAIN_MS);
    assert_eq!(rung(&world, call).len(), 4, "the backoff has grown");
    world.phones.insert(B.into(), Phone::Answers);
    world.advance(limits::EMERGENCY_AGAIN_MS);
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn a_refused_emergency_call_goes_on_with_few_attempts() {
    let mut site = no_route(5);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(A.into(), Phone::Refuses(503));
    let call = world.call("1001", "112");
    world.advance(limits::EMERGENCY_RING_MS - 1);
    assert!(world.is_live(call), "still retrying");
    let attempts = rung(&world, call).len();
    assert!((50..70).contains(&attempts), "{attempts}");
}

/// A site whose only outbound trunk is `a`, with `channels` channels.
fn one_way_out(channels: u32) -> Site {
    let mut site = no_route(channels);
    for (name, trunk) in &mut site.trunks {
        trunk.cps = 0;
        if name.as_str() == "b" {
            trunk.destinations.clear();
        }
    }
    site
}

#[test]
fn no_emergency_call_is_refused_but_only_the_first_end_others() {
    let mut world = World::with_site(one_way_out(4));
    let talks: Vec<CallId> = (0..4).map(|_| world.call("via-a", "4008")).collect();
    let live = |world: &World| talks.iter().filter(|talk| world.is_live(**talk)).count();
    let own: Vec<CallId> = (0..6).map(|_| world.call("1001", "112")).collect();
    for help in &own {
        assert_eq!(rung(&world, *help), [A]);
    }
    assert_eq!(live(&world), talks.len() - limits::EMERGENCY_CALLS);
    assert_eq!(unusual(&world, "1001"), Some(UsageAnomaly::Emergencies));

    // Other extensions can still preempt, even when only emergency calls remain.
    let others = ["1002", "1003"].map(|from| {
        let help = world.call(from, "112");
        world.advance(limits::EMERGENCY_WAIT_MS);
        assert_eq!(rung(&world, help), [A], "{from}");
        help
    });
    assert_eq!(live(&world), 0);
    let (last, first) = own.split_last().expect("six calls");
    assert_eq!(world.cdr(*last).cause, Cause::PREEMPTED);
    let mut stay = first.iter().chain(&others);
    assert!(stay.all(|help| world.is_live(*help)));
    world.advance(limits::USAGE_WINDOW_MS);
    assert_eq!(unusual(&world, "1001"), None, "the alarm clears");
}

#[test]
fn nobody_is_cut_off_who_talks_with_an_emergency_service() {
    let mut world = World::with_site(one_way_out(4));
    world.phones.insert(A.into(), Phone::Answers);
    let talks: Vec<CallId> = (0..4).map(|_| world.call("1001", "112")).collect();
    let help = world.call("1002", "112");
    assert_eq!(rung(&world, help), [A], "sent anyway; the carrier decides");
    assert!(talks.iter().all(|talk| world.word(*talk) == "bridged"));
}

#[test]
fn stolen_password_does_not_occupy_the_whole_emergency_service() {
    let most = limits::EMERGENCY_CALLS_OUT;
    let mut world = World::with_site(one_way_out(100));
    let calls: Vec<CallId> = (0..=most).map(|_| world.call("1001", "112")).collect();
    let is_out = |world: &World, call: &CallId| !rung(world, *call).is_empty();
    assert_eq!(calls.iter().filter(|call| is_out(&world, call)).count(), most);
    let others = world.call("1002", "112");
    assert!(is_out(&world, &others));
    // The excess call is not refused: it is dialled once one of the others ends.
    world.leaves(calls[0]);
    world.advance(limits::EMERGENCY_AGAIN_MS);
    assert!(is_out(&world, &calls[most]));
}

#[test]
fn callers_of_another_exchange_find_room_for_help_too() {
    let mut site = one_way_out(1);
    let old = site.trunks.get_mut(&TrunkName::from("b"));
    old.expect("a configured trunk").may_dial_out = true;
    let mut world = World::with_site(site);
    let finds_room = |world: &mut World| {
        let talk = world.call("via-a", "4008");
        let help = world.call("via-b", "112");
        let ended = !world.is_live(talk);
        world.leaves(help);
        if !ended {
            world.leaves(talk);
        }
        ended
    };
    let found = (0..10).filter(|_| finds_room(&mut world)).count();
    assert_eq!(found, limits::EMERGENCY_ROOM as usize);
    restarts_equal(&world);
    world.advance(limits::USAGE_WINDOW_MS);
    assert!(finds_room(&mut world), "after an hour");
}

#[test]
fn emergencies_one_after_the_other_end_few_calls() {
    let mut site = no_route(1);
    let device = site.extensions.get(&Extension::from("1090")).cloned();
    let device = device.expect("a fixed device");
    site.extensions.insert("1003".into(), device);
    site.trunks.remove(&TrunkName::from("b"));
    site.trunks.get_mut(&TrunkName::from("a")).expect("a configured trunk").cps = 0;
    let mut world = World::with_site(site);
    let ended = |world: &mut World, from: &str| {
        let talk = world.call("via-a", "4008");
        let help = world.call(from, "112");
        let ended = !world.is_live(talk);
        world.leaves(help);
        if !ended {
            world.leaves(talk);
        }
        ended
    };
    let by_one = (0..10).filter(|_| ended(&mut world, "1001")).count();
    assert_eq!(by_one, limits::EMERGENCY_ROOM as usize);
    assert!(ended(&mut world, "1002"), "other extensions have their own budget");
    let devices = ["1090", "1003"].into_iter().cycle().take(10);
    let by_devices = devices.filter(|device| ended(&mut world, device)).count();
    assert_eq!(by_devices, limits::EMERGENCY_ROOM as usize, "fixed devices share one budget");
    world.advance(limits::USAGE_WINDOW_MS);
    assert!(ended(&mut world, "1001"), "after an hour");
}

#[test]
fn refusals_are_foreseen_so_that_they_need_no_record() {
    let mut site = site();
    let spec = site.extensions.get_mut(&Extension::from("1001"));
    spec.expect("a configured extension").calls_out = Some(1);
    let out = site.trunks.get_mut(&TrunkName::from("out"));
    out.expect("a configured trunk").channels = 2;
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    let foreseen = |world: &World, from: &str, to: &str| {
        world.state(|state| state.predict_rejection(&tenant(), &caller(from), to))
    };
    for to in ["05550", "4008", "1090", "112"] {
        assert_eq!(foreseen(&world, "1001", to), None, "{to}");
    }
    world.call("1001", "05550");
    world.call("1002", "05550");
    for (from, to, cause) in [
        ("1001", "7777", Cause::UNKNOWN_NUMBER),
        ("1001", "1005", Cause::NOT_REGISTERED),
        ("1001", "1001", Cause::BUSY),
        ("1001", "05550", Cause::CALLS_OUT),
        ("1003", "05550", Cause::CONGESTION),
    ] {
        assert_eq!(foreseen(&world, from, to), Some(cause), "{from} to {to}");
        let reply = world.invite_at(1, from, to);
        assert_eq!(reply, Reply::CallRefused(cause), "{from} to {to}");
    }
}

#[test]
fn a_silent_address_is_left_ringing_while_the_next_is_tried() {
    let mut site = no_route(5);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(A.into(), Phone::Silent);
    let call = world.call("1001", "112");
    let leg = world.far_leg(call);
    let other_than = Some(([192, 0, 2, 1], 5_060).into());
    world.observe(call, vec![Observation::LegSilent { leg, other_than }]);
    world.run();
    assert_eq!(rung(&world, call), [A, A]);
    let first = world.row(call).leg(leg).map(|leg| leg.seen);
    assert_eq!(first, Some(ObservedLegState::Fresh));
}

#[test]
fn emergency_call_goes_on_over_its_own_channel() {
    let mut site = no_route(2);
    site.trunks.remove(&TrunkName::from("b"));
    let mut world = World::with_site(site);
    world.phones.insert(A.into(), Phone::Silent);
    let other = world.call("via-a", "4008");
    let call = world.call("1001", "112");
    let leg = world.far_leg(call);
    world.set_phase(call, leg, LegPhase::Gone);
    world.observe(call, vec![refused_by_one_address(leg)]);
    world.run();
    assert_eq!(rung(&world, call), [A, A], "the host's next address");
    assert!(world.is_live(other), "no call is preempted");
}

#[test]
fn a_silent_way_is_left_ringing_while_the_next_is_tried() {
    let mut world = World::with_site(no_route(5));
    world.phones.insert(A.into(), Phone::Silent);
    let call = world.call("1001", "112");
    let silent = world.far_leg(call);
    world.observe(call, vec![says_nothing(silent)]);
    world.run();
    assert_eq!(rung(&world, call), [A, B]);
    assert_eq!(world.row(call).leg(silent).map(|leg| leg.seen), Some(ObservedLegState::Fresh));
    world.set_phase(call, silent, LegPhase::Proposed);
    world.answers(call, silent);
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn emergency_service_that_calls_back_rings_through_for_an_hour() {
    let mut site = site();
    let mailbox = MailboxSpec::for_owner(MailboxOwner::Extension("1001".into()));
    site.mailboxes.all.insert("1001".into(), mailbox);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 36_000);
    let is_rung = |world: &mut World, from: &str| {
        let call = world.call(from, "1001");
        world.advance(limits::NO_ANSWER_MS + 1_000);
        let is_rung = world.word(call) == "ringing";
        world.leaves(call);
        is_rung
    };
    assert!(!is_rung(&mut world, "+4930555"), "the call goes to voicemail");
    let help = world.call("1001", "112");
    world.leaves(help);
    for on in [false, true] {
        let extension = Extension::from("1001");
        world.act(Action::DoNotDisturb { extension, on });
        assert!(is_rung(&mut world, "+4930555"), "do not disturb: {on}");
        assert!(!is_rung(&mut world, "1002"), "internal calls are not exempt");
    }
    world.advance(limits::EMERGENCY_CALLED_BACK_MS);
    assert!(!is_rung(&mut world, "+4930555"), "after an hour");
}

#[test]
fn an_emergency_call_goes_on_when_its_node_dies() {
    let mut world = World::with_site(no_route(1));
    let call = world.call("1001", "112");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    assert_eq!(world.word(call), "ringing");
    let row = world.row(call);
    assert!(row.legs.iter().skip(1).any(|leg| leg.is_live()), "{row:?}");
}

#[test]
fn the_limit_of_calls_outside_holds_for_the_whole_cluster() {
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
    assert_eq!(third, Reply::CallRefused(Cause::CALLS_OUT));
    let colleague = world.call("1002", "05550");
    assert!(world.is_live(colleague), "others have their own limit");
    let help = world.call("1001", "0112");
    assert!(world.is_live(help), "emergency calls have no limit");
    world.leaves(help);
    world.leaves(calls[0]);
    let again = world.call("1001", "05550");
    assert!(world.is_live(again));
    // Whether a failed node's calls are lost or fail over, the count matches the live calls.
    world.node_down(1, 1);
    world.run();
    let key = (tenant(), Extension::from("1001"));
    let live = [calls[1], again].iter().filter(|call| world.is_live(**call)).count();
    assert_eq!(world.state(|state| state.outbound_call_count(&key)), live);
}

#[test]
fn live_calls_have_a_limit_and_refusals_fill_no_disk() {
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
                assert_eq!(reply, Reply::CallRefused(Cause::CROWDED));
            }
        });
        (world.cdrs().len(), world.events().len())
    };
    let recorded = refused(&mut world, limits::CROWDED_RECORDED);
    assert_eq!(recorded.0, limits::CROWDED_RECORDED as usize);
    assert_eq!(refused(&mut world, 50), recorded, "further refusals are only counted");
    let told = world.events().into_iter();
    let told = told.filter(|event| event.kind == "extension.unusual" && event.entity == "1001");
    assert_eq!(told.count(), 1);
    assert_eq!(unusual(&world, "1001"), Some(UsageAnomaly::Crowded));

    let help = invite(&mut world, "1001", "112");
    assert!(matches!(help, Reply::Call { .. }), "emergency calls are exempt");
    let colleague = invite(&mut world, "1002", "4008");
    assert!(matches!(colleague, Reply::Call { .. }), "the limit is per extension");
    world.in_bulk(|world| {
        for _ in 0..=limits::CALLS_PER_EXTENSION {
            let reply = invite(world, "1090", "4008");
            let is_taken = matches!(reply, Reply::Call { .. });
            assert!(is_taken, "a fixed device has no limit: {reply:?}");
        }
    });
    let first = world.arrived[0];
    world.leaves(first);
    let emergency = world.arrived[limits::CALLS_PER_EXTENSION];
    world.leaves(emergency);
    let again = invite(&mut world, "1001", "1007");
    assert!(matches!(again, Reply::Call { .. }), "{again:?}");
}
