//! After a restore from backup, outbound work stays on hold until it is explicitly resumed. The conversation tests
//! cover this for messaging accounts and faxes.

use strowger_model::command::{Command, Reply, TaskChange};
use strowger_model::ids::MailboxName;
use strowger_model::operations::restore_hold::{HeldWork, RestoreHold, RestoreHoldChange};
use strowger_model::ports::FEATURE_LEVEL;
use strowger_model::time::TimeMs;
use strowger_state::operations::restore_commands;

use crate::acd::callback;
use crate::acd::callback::{current_attempt, request_callback, sign_in_bob};
use crate::crm::customers::LEE;
use crate::harness::{World, tenant};
use crate::outbound::{agentless, tasks};
use crate::voicemail::mailbox::{leave_message, voicemail_site};

/// Simulates a restore from backup into a single-node cluster.
pub fn restore(world: &mut World) {
    for command in restore_commands(TimeMs(world.now)) {
        assert_eq!(world.propose(command), Reply::Done);
    }
    world.node_up(1, 2);
    world.run();
}

fn held_work(world: &World) -> Vec<HeldWork> {
    world.state(|state| state.meta.restore_hold.work.iter().cloned().collect())
}

pub fn resume_all(world: &mut World) {
    let change = RestoreHoldChange::Resume(held_work(world));
    world.propose(Command::RestoreHold(change));
    assert!(world.state(|state| state.meta.restore_hold == RestoreHold::default()));
}

#[test]
fn campaign_dials_only_after_resuming() {
    let mut world = agentless::ivr_campaign(|_| {});
    tasks::add(&mut world, LEE);
    // The second restore simulates a backup that was taken while the first restore's hold was still active.
    for _ in 0..2 {
        restore(&mut world);
        assert_eq!(agentless::dial_round(&mut world), []);
    }
    resume_all(&mut world);
    assert_eq!(agentless::dial_round(&mut world).len(), 1);
}

#[test]
fn campaign_paused_by_a_user_stays_paused() {
    let mut world = agentless::ivr_campaign(|_| {});
    tasks::add(&mut world, LEE);
    restore(&mut world);
    let campaign = "check".into();
    tasks::change(&mut world, TaskChange::Pause { campaign, on: true });
    restore(&mut world);
    assert_eq!(world.state(|state| state.meta.restore_hold.work.len()), 1, "it is listed for review");
    resume_all(&mut world);
    assert_eq!(agentless::dial_round(&mut world), []);
}

#[test]
fn restore_holds_callbacks_at_every_feature_level() {
    let site = callback::world().state(|state| (*state.sites[&tenant()].site).clone());
    for (level, is_dialling) in (1..=FEATURE_LEVEL).flat_map(|level| [(level, false), (level, true)]) {
        let mut world = World::empty();
        world.node_up(1, 1);
        world.propose(Command::RaiseLevel { level });
        assert_eq!(world.apply_site(site.clone(), 0), Reply::Site { version: 1 });
        world.register("1005", "desk", 36_000);
        let origin = request_callback(&mut world, "1005");
        if is_dialling {
            sign_in_bob(&mut world);
        }
        restore(&mut world);
        sign_in_bob(&mut world);
        world.advance(300_000);
        let attempts = world.state(|state| state.callbacks[&origin].attempts);
        assert_eq!(attempts, u32::from(is_dialling), "level {level}");
        resume_all(&mut world);
        assert!(current_attempt(&world, origin).is_some(), "level {level}");
    }
}

#[test]
fn new_callbacks_are_neither_held_nor_discarded() {
    let mut world = callback::world();
    world.register("1005", "desk", 36_000);
    world.register("1006", "desk", 36_000);
    request_callback(&mut world, "1005");
    restore(&mut world);
    let new = request_callback(&mut world, "1006");
    sign_in_bob(&mut world);
    assert!(current_attempt(&world, new).is_some());
    world.propose(Command::RestoreHold(RestoreHoldChange::DiscardCallbacks));
    let remaining: Vec<_> = world.state(|state| state.callbacks.keys().copied().collect());
    assert_eq!((remaining, held_work(&world)), (vec![new], vec![]));
}

#[test]
fn only_voicemail_from_the_backup_is_held() {
    for (change, mailed) in
        [(RestoreHoldChange::Resume(vec![HeldWork::Notifications]), 2), (RestoreHoldChange::DiscardNotifications, 1)]
    {
        let mut site = voicemail_site();
        let mailbox = site.mailboxes.all.get_mut(&MailboxName::from("1002"));
        mailbox.expect("1002 has a mailbox").email = Some("anna@example.com".to_owned());
        let mut world = World::with_site(site);
        let due = |world: &World| world.state(|state| state.voicemails_to_email().count());
        world.register("1002", "desk", 36_000);
        leave_message(&mut world, "1005", "1002", 2_500);
        restore(&mut world);
        assert_eq!(due(&world), 0);
        leave_message(&mut world, "1005", "1002", 2_500);
        assert_eq!(due(&world), 1);
        world.propose(Command::RestoreHold(change));
        assert_eq!((due(&world), held_work(&world)), (mailed, vec![]));
    }
}

#[test]
fn site_without_outbound_work_has_no_hold() {
    let mut world = World::new();
    restore(&mut world);
    assert_eq!(held_work(&world), []);
}
