//! BLF: extension state, subscriptions and notifications.

use std::collections::BTreeSet;

use strowger_model::call::Cause;
use strowger_model::command::codec::{decode_command, encode_command};
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, NodeId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::subscription::{Subscribe, SubscriptionRow};
use strowger_model::ports::{Proposal, RequestId};
use strowger_state::pbx::presence::ExtensionState::{Idle, InUse, Ringing};
use strowger_state::pbx::presence::{ExtensionActivity, ExtensionState};
use strowger_state::{State, Wake};

use crate::harness::{World, address, expect_rejection, tenant};
use crate::rows::Replica;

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
fn subscribe_request(tag: &str, watched: &str) -> Subscribe {
    Subscribe {
        tenant: tenant(),
        subscriber: Extension::from("1001"),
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
    world.propose(Command::Subscribe(subscribe_request(tag, watched)))
}

fn subscriptions(world: &World) -> Vec<SubscriptionRow> {
    world.state(|state| state.subscriptions.values().cloned().collect())
}

pub fn was_woken(world: &World, number: &str) -> bool {
    let (tenant, extension) = extension(number);
    let wakes = world.replica.wakes.take();
    wakes.contains(&Wake::Presence(tenant, extension))
}

#[test]
fn extension_state_follows_ringing_answer_and_hangup() {
    let mut world = World::with_agents(&[]);
    assert_eq!(states(&world, ["1003", "1004"]), [Idle, Idle]);
    let call = world.call("1003", "1004");
    assert_eq!(states(&world, ["1003", "1004"]), [InUse, Ringing]);
    assert_eq!(activity(&world, "1004").ringing, Some(world.far_leg(call)));
    world.agent_answers(call);
    assert_eq!(states(&world, ["1003", "1004"]), [InUse, InUse]);
    let is_initiator = ["1003", "1004"].map(|number| activity(&world, number).active);
    let is_initiator = is_initiator.map(|dialog| dialog.map(|dialog| dialog.is_initiator));
    assert_eq!(is_initiator, [Some(true), Some(false)]);
    // A second caller rings and then hangs up.
    let second = world.call("1002", "1004");
    assert_eq!(states(&world, ["1002", "1004"]), [InUse, InUse]);
    assert!(activity(&world, "1004").ringing.is_some());
    world.caller_hangs_up(second);
    assert!(activity(&world, "1004").ringing.is_none());
    world.caller_hangs_up(call);
    assert_eq!(states(&world, ["1003", "1004"]), [Idle, Idle]);
}

#[test]
fn phones_of_an_extension_share_one_state() {
    let mut world = World::with_agents(&[]);
    world.register("1004", "mobile", 3_600);
    let call = world.call("1003", "1004");
    let leg = world.leg_at(call, "sip:1004@mobile");
    assert_eq!(states(&world, ["1003", "1004"]), [InUse, Ringing]);
    world.answer_leg(call, leg);
    let current = activity(&world, "1004");
    assert_eq!(current.active.map(|dialog| dialog.leg), Some(leg));
    assert_eq!(current.ringing, None, "the other phone has stopped ringing");
}

#[test]
fn queue_offer_shows_on_the_agents_extension() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("+4930555001", "4008");
    assert_eq!(states(&world, ["1001", "1002"]), [Ringing, Idle]);
    world.agent_answers(call);
    assert_eq!(states(&world, ["1001", "1002"]), [InUse, Idle]);
    world.caller_hangs_up(call);
    assert_eq!(states(&world, ["1001", "1002"]), [Idle, Idle]);
}

#[test]
fn subscription_is_refreshed_and_expires() {
    let mut world = World::new();
    assert_eq!(subscribe(&mut world, "a", "1002"), Reply::Done);
    let first = subscriptions(&world).remove(0);
    world.advance(500_000);
    let renewal = |cseq: u32, expires_s: u32| {
        Command::Subscribe(Subscribe {
            cseq,
            expires_s,
            dialog: vec![8],
            is_renewal: true,
            ..subscribe_request("a", "1002")
        })
    };
    assert_eq!(world.propose(renewal(2, 600)), Reply::Done);
    let second = subscriptions(&world).remove(0);
    assert_eq!((second.created_index, &*second.dialog), (first.created_index, &[8][..]));
    assert!(second.refreshed_index > first.refreshed_index);
    let late = world.propose(renewal(1, 0));
    assert_eq!(expect_rejection(&late), &Rejection::OutOfOrder);
    world.advance(599_000);
    assert_eq!(subscriptions(&world).len(), 1, "the refresh extended the subscription");
    // A refresh with a shorter expiry brings the deadline forward.
    world.propose(renewal(3, 60));
    world.replica.wakes.take();
    world.now += 60_000;
    world.propose(Command::Tick);
    assert_eq!(subscriptions(&world), []);
    assert!(was_woken(&world, "1002"), "the phone is notified of the expiry");
    let gone = world.propose(renewal(4, 600));
    assert!(matches!(expect_rejection(&gone), Rejection::NotFound(_)));
    subscribe(&mut world, "b", "1002");
    let end = Subscribe { expires_s: 0, cseq: 2, ..subscribe_request("b", "1002") };
    assert_eq!(world.propose(Command::Subscribe(end)), Reply::Done);
    assert_eq!(subscriptions(&world), []);
}

#[test]
fn stale_loss_report_does_not_remove_a_refreshed_subscription() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let lost = |world: &World| Command::SubscriptionLost {
        tenant: tenant(),
        by: Extension::from("1001"),
        tag: "a".to_string(),
        renewed: subscriptions(world).remove(0).refreshed_index,
    };
    let stale = lost(&world);
    // The phone is back, and has subscribed again meanwhile.
    subscribe(&mut world, "a", "1002");
    let refused = world.propose(stale);
    assert!(matches!(expect_rejection(&refused), Rejection::NotFound(_)));
    let current = lost(&world);
    assert_eq!(world.propose(current), Reply::Done);
    assert_eq!(subscriptions(&world), []);
}

#[test]
fn subscriptions_per_extension_are_bounded() {
    let mut world = World::new();
    let max = limits::SUBSCRIPTIONS_PER_EXTENSION;
    let all = (0..max).map(|n| Command::Subscribe(subscribe_request(&format!("{n:03}"), "1002")));
    let all: Vec<Command> = all.collect();
    // Subscribe in two log entries, so that the first half of the subscriptions is older than the second.
    for half in all.chunks(max / 2) {
        assert!(world.propose_all(half).iter().all(|reply| *reply == Reply::Done));
    }
    let full = subscribe(&mut world, "x", "1003");
    assert!(matches!(expect_rejection(&full), Rejection::Conflict(_)));
    assert_eq!(subscribe(&mut world, "x", "1002"), Reply::Done);
    let remaining: Vec<String> = subscriptions(&world).into_iter().map(|row| row.tag).collect();
    assert_eq!(remaining.len(), max);
    assert!(!remaining.contains(&"000".to_string()), "the oldest is evicted");
    let mut other = subscribe_request("y", "1003");
    other.subscriber = Extension::from("1002");
    assert_eq!(world.propose(Command::Subscribe(other)), Reply::Done);
    let mut long = subscribe_request("z", "1002");
    long.dialog = vec![0; limits::SUBSCRIPTION_DIALOG_BYTES + 1];
    let long = world.propose(Command::Subscribe(long));
    assert!(matches!(expect_rejection(&long), Rejection::Conflict(_)));
}

#[test]
fn subscriptions_require_configured_extensions() {
    let mut world = World::new();
    let unknown = subscribe(&mut world, "a", "4008");
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    subscribe(&mut world, "a", "1002");
    subscribe(&mut world, "b", "1003");
    let mut site = crate::harness::site();
    site.extensions.remove(&Extension::from("1003"));
    world.apply_site(site, 1);
    let remaining: Vec<String> = subscriptions(&world).into_iter().map(|row| row.tag).collect();
    assert_eq!(remaining, ["a"]);
    assert_eq!(world.propose(Command::Restored), Reply::Done);
    assert_eq!(subscriptions(&world), []);
}

#[test]
fn new_address_holder_becomes_the_notifier() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let notifier_and_cseq = |world: &World| {
        let row = subscriptions(world).remove(0);
        let cseq = row.cseq_at(world.index);
        let notifier = world.state(|state| state.notifier(&row));
        (notifier, cseq.expect("CSeq within range"))
    };
    let (before, first) = notifier_and_cseq(&world);
    assert_eq!(before, Some((NodeId(1), address(1))));
    world.node_down(1, 1);
    let (after, next) = notifier_and_cseq(&world);
    let (node, at) = after.expect("the address has a holder");
    assert!(node != NodeId(1) && at == address(1));
    assert!(next > first, "the CSeq keeps increasing");
    let restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
}

#[test]
fn notify_cseq_increases_until_exhausted() {
    let mut world = World::new();
    subscribe(&mut world, "a", "1002");
    let row = subscriptions(&world).remove(0);
    let cseq_after = |entries: u64| row.cseq_at(row.created_index + entries);
    assert_eq!((cseq_after(0), cseq_after(1)), (Some(1), Some(2)));
    assert_eq!(cseq_after((1 << 31) - 2), Some((1 << 31) - 1));
    assert_eq!(cseq_after((1 << 31) - 1), None);
    assert_eq!(row.cseq_at(row.created_index - 1), None);
}

#[test]
fn unwatched_extensions_cause_no_wakeups() {
    let mut world = World::with_agents(&[]);
    subscribe(&mut world, "a", "1002");
    assert!(was_woken(&world, "1002"), "a new subscription is notified immediately");
    world.invite_at(1, "1003", "1004");
    let wakes = world.replica.wakes.take();
    let watched = wakes.iter().filter(|wake| matches!(wake, Wake::Presence(..)));
    assert_eq!(watched.count(), 0);
    world.run();
    // A call with a single leg is created by one log entry and ended by another, and each must wake the notifier.
    world.invite_at(1, "1002", "4008");
    assert!(was_woken(&world, "1002"));
    let call = *world.arrived.last().expect("the call was admitted");
    let leg = world.caller_leg(call);
    world.observe(call, vec![crate::harness::ended(leg, Cause::CANCELLED)]);
    assert!(!world.is_live(call));
    assert!(was_woken(&world, "1002"));
}

/// The replayed workload covers calls, queues, agents and a node failure.
#[test]
fn every_activity_change_wakes_the_notifier() {
    let world = crate::machine::log::short_workload();
    let numbers: Vec<String> = (1001..=1008).map(|n: u32| n.to_string()).collect();
    let activities = |state: &State| -> Vec<ExtensionActivity> {
        let all = numbers.iter();
        all.map(|number| state.activity_of(&extension(number))).collect()
    };
    let (mut replica, mut changes) = (Replica::new(), 0);
    let mut before = activities(&replica.state.read());
    for (meta, batch) in &world.log {
        let mut batch = batch.clone();
        let is_site = |proposal: &Proposal| matches!(decode_command(&proposal.command), Some(Command::SiteApply(_)));
        if replica.state.read().subscriptions.is_empty() && batch.iter().any(is_site) {
            let subscribes = (1u64..).zip(&numbers).map(|(sequence, number)| Proposal {
                request: RequestId { node: 9, incarnation: meta.index, sequence },
                command: encode_command(&Command::Subscribe(subscribe_request(number, number))),
            });
            batch.extend(subscribes);
        }
        replica.apply(*meta, &batch);
        let wakes: BTreeSet<Wake> = replica.wakes.take().into_iter().collect();
        let state = replica.state.read();
        let after = activities(&state);
        for ((number, before), after) in numbers.iter().zip(&before).zip(&after) {
            let key = extension(number);
            if before != after && state.watchers(&key).next().is_some() {
                changes += 1;
                let wake = Wake::Presence(key.0, key.1);
                assert!(wakes.contains(&wake), "{number} at entry {}", meta.index);
            }
        }
        before = after;
    }
    assert!(changes > 10, "{changes}");
}
