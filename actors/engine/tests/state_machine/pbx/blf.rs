//! BLF: extension state, subscriptions and notifications.

use std::collections::BTreeSet;

use strowger_model::call::Cause;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, NodeId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::subscription::{Subscribe, SubscriptionRow};
use strowger_model::ports::{Proposal, RequestId};
use strowger_state::pbx::presence::ExtensionState::{Free, Rings, Talks};
use strowger_state::pbx::presence::{ExtensionActivity, ExtensionState};
use strowger_state::{State, Wake};

use crate::harness::{World, address, refusal, tenant};
use crate::rows::Copy;

fn extension(number: &str) -> TenantKey<Extension> {
    (tenant(), Extension::from(number))
}

fn activity(world: &World, number: &str) -> ExtensionActivity {
    world.state(|state| state.activity_of(&extension(number)))
}

fn states(world: &World, numbers: [&str; 2]) -> [ExtensionState; 2] {
    numbers.map(|number| activity(world, number).state())
}

/// A subscription from 1001 to `watched`, at the first service address.
fn wish(tag: &str, watched: &str) -> Subscribe {
    Subscribe {
        tenant: tenant(),
        by: Extension::from("1001"),
        tag: tag.to_string(),
        watched: Extension::from(watched),
        event: "dialog".to_string(),
        address: address(1),
        cseq: 1,
        expires_s: 600,
        dialog: vec![7],
        is_renewal: false,
    }
}

pub fn subscribe(world: &mut World, tag: &str, watched: &str) -> Reply {
    world.propose(Command::Subscribe(wish(tag, watched)))
}

fn rows(world: &World) -> Vec<SubscriptionRow> {
    world.state(|state| state.subscriptions.values().cloned().collect())
}

pub fn woken(world: &World, number: &str) -> bool {
    let (tenant, extension) = extension(number);
    let wakes = world.copy.wakes.take();
    wakes.contains(&Wake::Watched(tenant, extension))
}

#[test]
fn an_extension_rings_talks_and_is_free() {
    let mut world = World::at_work(&[]);
    assert_eq!(states(&world, ["1003", "1004"]), [Free, Free]);
    let call = world.call("1003", "1004");
    assert_eq!(states(&world, ["1003", "1004"]), [Talks, Rings]);
    assert_eq!(activity(&world, "1004").rings, Some(world.far_leg(call)));
    world.agent_answers(call);
    assert_eq!(states(&world, ["1003", "1004"]), [Talks, Talks]);
    let begun = ["1003", "1004"].map(|number| activity(&world, number).talks);
    let begun = begun.map(|talk| talk.map(|talk| talk.was_begun_there));
    assert_eq!(begun, [Some(true), Some(false)]);
    // A second caller rings and then hangs up.
    let second = world.call("1002", "1004");
    assert_eq!(states(&world, ["1002", "1004"]), [Talks, Talks]);
    assert!(activity(&world, "1004").rings.is_some());
    world.leaves(second);
    assert!(activity(&world, "1004").rings.is_none());
    world.leaves(call);
    assert_eq!(states(&world, ["1003", "1004"]), [Free, Free]);
}

#[test]
fn all_phones_of_an_extension_are_one() {
    let mut world = World::at_work(&[]);
    world.register("1004", "mobile", 3_600);
    let call = world.call("1003", "1004");
    let leg = world.leg_at(call, "sip:1004@mobile");
    assert_eq!(states(&world, ["1003", "1004"]), [Talks, Rings]);
    world.answers(call, leg);
    let now = activity(&world, "1004");
    assert_eq!(now.talks.map(|talk| talk.leg), Some(leg));
    assert_eq!(now.rings, None, "the other phone has stopped ringing");
}

#[test]
fn offers_of_queues_show_at_the_agents_extension() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("+4930555001", "4008");
    assert_eq!(states(&world, ["1001", "1002"]), [Rings, Free]);
    world.agent_answers(call);
    assert_eq!(states(&world, ["1001", "1002"]), [Talks, Free]);
    world.leaves(call);
    assert_eq!(states(&world, ["1001", "1002"]), [Free, Free]);
}

#[test]
fn a_subscription_is_renewed_and_runs_out() {
    let mut world = World::new();
    assert_eq!(subscribe(&mut world, "a", "1002"), Reply::Done);
    let first = rows(&world).remove(0);
    world.advance(500_000);
    let renewal = |cseq: u32, expires_s: u32| {
        Command::Subscribe(Subscribe { cseq, expires_s, dialog: vec![8], is_renewal: true, ..wish("a", "1002") })
    };
    assert_eq!(world.propose(renewal(2, 600)), Reply::Done);
    let second = rows(&world).remove(0);
    assert_eq!((second.begun, &*second.dialog), (first.begun, &[8][..]));
    assert!(second.renewed > first.renewed);
    let late = world.propose(renewal(1, 0));
    assert_eq!(refusal(&late), &Rejection::OutOfOrder);
    world.advance(599_000);
    assert_eq!(rows(&world).len(), 1, "the refresh extended the subscription");
    // A refresh with a shorter expiry brings the deadline forward.
    world.propose(renewal(3, 60));
    world.copy.wakes.take();
    world.now += 60_000;
    world.propose(Command::Tick);
    assert_eq!(rows(&world), []);
    assert!(woken(&world, "1002"), "the phone is notified of the expiry");
    let gone = world.propose(renewal(4, 600));
    assert!(matches!(refusal(&gone), Rejection::NotFound(_)));
    subscribe(&mut world, "b", "1002");
    let end = Subscribe { expires_s: 0, cseq: 2, ..wish("b", "1002") };
    assert_eq!(world.propose(Command::Subscribe(end)), Reply::Done);
    assert_eq!(rows(&world), []);
}

#[test]
fn a_lost_phone_ends_only_the_subscription_it_had() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let lost = |world: &World| Command::SubscriptionLost {
        tenant: tenant(),
        by: Extension::from("1001"),
        tag: "a".to_string(),
        renewed: rows(world).remove(0).renewed,
    };
    let before = lost(&world);
    // The phone is back, and has subscribed again meanwhile.
    subscribe(&mut world, "a", "1002");
    let refused = world.propose(before);
    assert!(matches!(refusal(&refused), Rejection::NotFound(_)));
    let now = lost(&world);
    assert_eq!(world.propose(now), Reply::Done);
    assert_eq!(rows(&world), []);
}

#[test]
fn subscriptions_of_an_extension_are_bounded() {
    let mut world = World::new();
    let most = limits::SUBSCRIPTIONS_PER_EXTENSION;
    let all = (0..most).map(|n| Command::Subscribe(wish(&format!("{n:03}"), "1002")));
    let all: Vec<Command> = all.collect();
    // In two entries, so that one half is older.
    for half in all.chunks(most / 2) {
        assert!(world.propose_all(half).iter().all(|one| *one == Reply::Done));
    }
    let full = subscribe(&mut world, "x", "1003");
    assert!(matches!(refusal(&full), Rejection::Conflict(_)));
    assert_eq!(subscribe(&mut world, "x", "1002"), Reply::Done);
    let left: Vec<String> = rows(&world).into_iter().map(|row| row.tag).collect();
    assert_eq!(left.len(), most);
    assert!(!left.contains(&"000".to_string()), "the oldest is evicted");
    let mut other = wish("y", "1003");
    other.by = Extension::from("1002");
    assert_eq!(world.propose(Command::Subscribe(other)), Reply::Done);
    let mut long = wish("z", "1002");
    long.dialog = vec![0; limits::SUBSCRIPTION_DIALOG_BYTES + 1];
    let long = world.propose(Command::Subscribe(long));
    assert!(matches!(refusal(&long), Rejection::Conflict(_)));
}

#[test]
fn only_extensions_of_the_site_watch_and_are_watched() {
    let mut world = World::new();
    let unknown = subscribe(&mut world, "a", "4008");
    assert!(matches!(refusal(&unknown), Rejection::NotFound(_)));
    subscribe(&mut world, "a", "1002");
    subscribe(&mut world, "b", "1003");
    let mut site = crate::harness::site();
    site.extensions.remove(&Extension::from("1003"));
    world.apply_site(site, 1);
    let left: Vec<String> = rows(&world).into_iter().map(|row| row.tag).collect();
    assert_eq!(left, ["a"]);
    assert_eq!(world.propose(Command::Refounded), Reply::Done);
    assert_eq!(rows(&world), []);
}

#[test]
fn the_new_holder_of_the_address_tells_the_phone() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let teller = |world: &World| {
        let row = rows(world).remove(0);
        let number = row.cseq_at(world.index);
        let notifier = world.state(|state| state.notifier(&row));
        (notifier, number.expect("CSeq within range"))
    };
    let (before, first) = teller(&world);
    assert_eq!(before, Some((NodeId(1), address(1))));
    world.node_down(1, 1);
    let (after, next) = teller(&world);
    let (node, at) = after.expect("the address has a holder");
    assert!(node != NodeId(1) && at == address(1));
    assert!(next > first, "the CSeq keeps increasing");
    let restarted = Copy::restored(&world.copy.rows);
    assert_eq!(restarted.words(), world.copy.words());
}

#[test]
fn numbers_of_reports_rise_until_none_is_left() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let row = rows(&world).remove(0);
    let at = |entries: u64| row.cseq_at(row.begun + entries);
    assert_eq!((at(0), at(1)), (Some(1), Some(2)));
    assert_eq!(at((1 << 31) - 2), Some((1 << 31) - 1));
    assert_eq!(at((1 << 31) - 1), None);
    assert_eq!(row.cseq_at(row.begun - 1), None);
}

#[test]
fn nobody_is_woken_for_extensions_that_nobody_watches() {
    let mut world = World::at_work(&[]);
    subscribe(&mut world, "a", "1002");
    assert!(woken(&world, "1002"), "a new subscription is notified immediately");
    world.invite_at(1, "1003", "1004");
    let wakes = world.copy.wakes.take();
    let watched = wakes.iter().filter(|wake| matches!(wake, Wake::Watched(..)));
    assert_eq!(watched.count(), 0);
    world.run();
    // A single-leg call starts in one entry and ends in one entry.
    world.invite_at(1, "1002", "4008");
    assert!(woken(&world, "1002"));
    let call = *world.arrived.last().expect("the call was admitted");
    let leg = world.caller_leg(call);
    world.observe(call, vec![crate::harness::ended(leg, Cause::CANCELLED)]);
    assert!(!world.is_live(call));
    assert!(woken(&world, "1002"));
}

/// Covers calls, queues, agents and node failure.
#[test]
fn each_change_of_activity_wakes() {
    let world = crate::machine::log::short_day();
    let numbers: Vec<String> = (1001..=1008).map(|n: u32| n.to_string()).collect();
    let now = |state: &State| -> Vec<ExtensionActivity> {
        let all = numbers.iter();
        all.map(|number| state.activity_of(&extension(number))).collect()
    };
    let (mut copy, mut changes) = (Copy::new(), 0);
    let mut before = now(&copy.state.read());
    for (meta, batch) in &world.log {
        let mut batch = batch.clone();
        let is_site = |one: &Proposal| matches!(decode_command(&one.command), Some(Command::SiteApply(_)));
        if copy.state.read().subscriptions.is_empty() && batch.iter().any(is_site) {
            let wishes = (1u64..).zip(&numbers).map(|(sequence, number)| Proposal {
                request: RequestId { node: 9, incarnation: meta.index, sequence },
                command: encode_command(&Command::Subscribe(wish(number, number))),
            });
            batch.extend(wishes);
        }
        copy.apply(*meta, &batch);
        let wakes: BTreeSet<Wake> = copy.wakes.take().into_iter().collect();
        let state = copy.state.read();
        let after = now(&state);
        for ((number, before), after) in numbers.iter().zip(&before).zip(&after) {
            let key = extension(number);
            if before != after && state.watchers(&key).next().is_some() {
                changes += 1;
                let wake = Wake::Watched(key.0, key.1);
                assert!(wakes.contains(&wake), "{number} at entry {}", meta.index);
            }
        }
        before = after;
    }
    assert!(changes > 10, "{changes}");
}
