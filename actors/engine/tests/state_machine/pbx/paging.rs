//! Paging and intercom.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::Reply;
use strowger_model::ids::Extension;
use strowger_model::limits;
use strowger_model::site::PageSpec;

use crate::harness::{World, site};
use crate::pbx::transfer::{establish_call, leg_audio};

/// 1004 is on DND, 1005 is in a call, and 1003 opts out of intercom.
fn world_with_paging() -> World {
    let members = ["1001", "1002", "1003", "1004", "1005"];
    let mut site = site();
    let mut page = PageSpec { members: members.map(Extension::from).into(), ..PageSpec::default() };
    site.pages.insert("650".into(), page.clone());
    page.callers.insert("1002".into());
    site.pages.insert("651".into(), page);
    site.codes.intercom = "*60".into();
    site.extensions.entry("1003".into()).or_default().no_intercom = true;
    let mut world = World::with_site(site);
    for extension in members {
        world.register(extension, "desk", 3_600);
    }
    world.call("1004", "*78");
    establish_call(&mut world, "+4930555001", "1005");
    world
}

#[test]
fn page_is_one_way_and_skips_busy_phones() {
    let mut world = world_with_paging();
    let call = world.call("1001", "650");
    assert_eq!(world.row(call).legs.len(), 3);
    let (pager, phone) = (world.caller_leg(call), world.leg_at(call, "sip:1002@desk"));
    world.answer_leg(call, phone);
    assert_eq!(world.call_state(call), "ringing", "still waiting for 1003");
    world.advance(limits::PAGE_RING_MS);
    assert_eq!(leg_audio(&world, call, phone), Audio::Mix([pager].into()));
    assert_eq!(leg_audio(&world, call, pager), Audio::Mix([].into()));
    assert!(!world.row(call).legs[2].is_live());
    world.advance(limits::PAGE_MS);
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
    let unanswered = world.call("1002", "651");
    world.advance(limits::PAGE_RING_MS);
    assert_eq!(world.cdr(unanswered).disposition, Disposition::NoAnswer);
}

#[test]
fn auto_answer_needs_permission_and_an_idle_phone() {
    let mut world = world_with_paging();
    for (from, to, cause) in [
        ("1001", "651", Cause::FORBIDDEN),
        ("1090", "650", Cause::FORBIDDEN),
        ("1090", "*601002", Cause::FORBIDDEN),
        ("+4930555002", "650", Cause::UNKNOWN_NUMBER),
        ("+4930555002", "*601002", Cause::UNKNOWN_NUMBER),
        ("1001", "*601004", Cause::BUSY),
        ("1001", "*601005", Cause::BUSY),
    ] {
        assert_eq!(world.invite_at(1, from, to), Reply::CallRefused(cause), "{from} {to}");
    }
    for (to, is_automatic) in [("*601002", true), ("*601003", false)] {
        let call = world.call("1001", to);
        assert_eq!(world.row(call).legs[1].auto_answer, is_automatic);
    }
}
