//! When a call has already been answered and its destination then fails, the caller is sent to voicemail, returned to
//! the IVR menu or played an announcement.

mod generated;
mod stranded;

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::ids::MenuName;
use strowger_model::ivr::announcement::{Announcement, CallFailure, Language};
use strowger_model::pbx::transfer::FailedTransfer;
use strowger_model::site::{IvrTarget, MailboxOwner, MailboxSpec, Site};

use crate::harness::{Phone, site};
use crate::ivr::attendant::{attendant_site, notice};
use crate::ivr::menu::{destination, enter_digits, extension, world};
use crate::pbx::transfer::{establish_call, hang_up, refer};

fn failure_announcement(failure: CallFailure) -> Audio {
    Audio::Say(Language::En, Announcement::CallFailed(failure))
}

fn add_mailbox<'s>(site: &'s mut Site, extension: &str) -> &'s mut MailboxSpec {
    let spec = MailboxSpec::for_owner(MailboxOwner::Extension(extension.into()));
    site.mailboxes.all.entry(extension.into()).or_insert(spec)
}

#[test]
fn busy_target_of_a_flow_is_announced_across_a_failover() {
    let mut world = world(attendant_site());
    let call = world.call("+4930555", "5001");
    let caller = world.caller_leg(call);
    enter_digits(&mut world, call, "");
    enter_digits(&mut world, call, "77");
    let busy = crate::harness::ended(world.far_leg(call), Cause::BUSY);
    world.observe(call, vec![busy]);
    world.node_down(world.row(call).owner.0, 1);
    world.reconcile();
    assert_eq!(world.audio_before_bye[&caller], failure_announcement(CallFailure::Busy));
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
}

#[test]
fn failed_target_returns_to_menu_with_latest_reason() {
    let mut world = world(attendant_site());
    world.phones.insert("sip:1002@desk".into(), Phone::Refuses(486));
    let call = world.call("+4930555", "5000");
    enter_digits(&mut world, call, "1001");
    world.advance(100);
    world.end_leg(call, world.far_leg(call), Cause::BUSY);
    assert_eq!(notice(&world, call), Some(Announcement::TargetFailed(CallFailure::Busy)));
    enter_digits(&mut world, call, "1001");
    world.end_leg(call, world.far_leg(call), Cause::NO_ANSWER);
    assert_eq!(notice(&world, call), Some(Announcement::TargetFailed(CallFailure::Unavailable)));
    enter_digits(&mut world, call, "2");
    enter_digits(&mut world, call, "1");
    assert_eq!(destination(&world, call), "queue support");
}

#[test]
fn failed_menu_target_counts_as_failed_and_timeouts_do_not_loop() {
    let mut site = attendant_site();
    let menu = site.menus.entry(MenuName::from("main")).or_default();
    menu.otherwise = IvrTarget::To(extension("1008"));
    menu.attendant.language = Some(Language::Zh);
    let mut world = world(site);
    let call = world.call("+4930555", "5000");
    enter_digits(&mut world, call, "1008");
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).disposition, Disposition::Failed);
    let call = world.call("+4930555", "5000");
    let caller = world.caller_leg(call);
    for digits in ["1008", "", ""] {
        enter_digits(&mut world, call, digits);
    }
    let expected = Audio::Say(Language::Zh, Announcement::CallFailed(CallFailure::Unavailable));
    assert_eq!(world.audio_before_bye[&caller], expected);
}

#[test]
fn failed_transfer_reaches_voicemail_before_the_call_ends() {
    use FailedTransfer::{Recall, Voicemail};
    for (setting, mailboxes, recalls, expected) in [
        (Recall, &["1001", "1002"][..], true, Some("mailbox:1002")),
        (Recall, &["1001"][..], true, Some("mailbox:1001")),
        (Recall, &[][..], true, None),
        (Voicemail, &["1002"][..], false, Some("mailbox:1002")),
        (Voicemail, &["1001"][..], true, Some("mailbox:1001")),
    ] {
        let mut site = site();
        site.failed_transfer = setting;
        for owner in mailboxes {
            add_mailbox(&mut site, owner);
        }
        let mut world = world(site);
        let (call, caller, reception) = establish_call(&mut world, "+4930555", "1001");
        refer(&mut world, call, reception, "1002");
        hang_up(&mut world, call, reception);
        world.end_leg(call, world.leg_at(call, "sip:1002@desk"), Cause::BUSY);
        if recalls {
            world.end_leg(call, world.leg_at(call, "sip:1001@desk"), Cause::BUSY);
        }
        match expected {
            Some(mailbox) => assert_eq!(world.row(call).menus[0].script.to_string(), mailbox),
            None => assert_eq!(world.audio_before_bye[&caller], failure_announcement(CallFailure::Busy)),
        }
    }
}
