//! The fax outbox, and per-line channel limits.

use strowger_model::call::Cause;
use strowger_model::conversation::{MessageId, MessageStatus, OutboundMessage};
use strowger_model::fax::{FaxAttempt, FaxChange, header};
use strowger_model::ids::CallId;
use strowger_model::limits::{FAX_LEASE_MS, FAX_RESULT_MS};
use strowger_model::site::{FaxSpec, Script, Target};

use super::*;

const RETRY_MS: u64 = 10_000;

fn site_with_fax_line() -> Site {
    let mut site = site();
    site.faxes
        .insert("office".to_owned(), FaxSpec { channels: 1, attempts: 2, retry_ms: RETRY_MS, ..FaxSpec::default() });
    site.numbers.get_mut("4010").expect("a number").target = Target::Script(Script::Fax("office".to_owned()));
    site
}

fn world_with_fax() -> (World, MessageId) {
    let mut world = World::with_agents(&[]);
    configure(&mut world, site_with_fax_line());
    let fax = submit(&mut world);
    (world, fax)
}

fn submit(world: &mut World) -> MessageId {
    let mut fax = OutboundMessage {
        account: "fax:office".into(),
        content: MessageContent::text("pages"),
        ..OutboundMessage::default()
    };
    fax.to.address = "1004".to_owned();
    fax.content.headers.insert(header::DIAL.to_owned(), "1004".to_owned());
    let id = commit(world, Change::Start(fax)).message;
    world.advance(1);
    id
}

fn only_call(world: &World) -> (CallId, FaxAttempt) {
    let calls: Vec<_> =
        world.state(|state| state.calls.values().filter_map(|call| Some((call.id, call.fax()?.attempt?))).collect());
    assert_eq!(calls.len(), 1);
    calls[0]
}

/// Simulates a fax call that the recipient answers and then ends after several lease periods. Returns the attempt.
fn transmit(world: &mut World) -> FaxAttempt {
    let (call, attempt) = only_call(world);
    let leg = world.far_leg(call);
    world.answer_leg(call, leg);
    world.advance(3 * FAX_LEASE_MS);
    world.end_leg(call, leg, Cause::NORMAL);
    assert_eq!(world.cdr(call).direction, strowger_model::crm::Direction::Out);
    attempt
}

fn report(world: &mut World, attempt: FaxAttempt, error: Option<&str>) {
    let change = FaxChange::Transmitted { attempt, details: Vec::new(), error: error.map(str::to_owned) };
    assert_eq!(world.propose(Command::Fax(tenant(), change)), Reply::Done);
}

fn progress(world: &World, id: MessageId) -> (MessageStatus, u32) {
    read::message(&world.replica.rows, id).map(|message| (message.status, message.attempts)).expect("stored")
}

#[test]
fn failed_fax_is_retried_until_attempts_run_out() {
    let (mut world, fax) = world_with_fax();
    for (failures, status) in [(0, MessageStatus::Queued), (1, MessageStatus::Failed)] {
        let attempt = transmit(&mut world);
        report(&mut world, attempt, Some("training failed"));
        assert_eq!((attempt.failures, progress(&world, fax)), (failures, (status, failures + 1)));
        world.advance(RETRY_MS);
    }
}

#[test]
fn fax_status_is_unknown_until_a_late_result_arrives() {
    let (mut world, fax) = world_with_fax();
    let first = transmit(&mut world);
    world.advance(FAX_RESULT_MS);
    world.advance(RETRY_MS);
    let (call, _) = only_call(&world);
    world.end_leg(call, world.far_leg(call), Cause::BUSY);
    assert_eq!(progress(&world, fax), (MessageStatus::Unknown, 2));
    report(&mut world, first, None);
    assert_eq!(progress(&world, fax), (MessageStatus::Sent, 2));
}

#[test]
fn full_line_queues_outbound_faxes_and_is_busy_for_callers() {
    let (mut world, _) = world_with_fax();
    let second = submit(&mut world);
    assert_eq!(progress(&world, second), (MessageStatus::Queued, 0));
    world.call("1001", "4010");
    assert_eq!(world.invite_at(1, "1002", "4010"), Reply::CallRefused(Cause::BUSY));
    transmit(&mut world);
    assert_eq!(only_call(&world).1.message, second);
}

#[test]
fn fax_on_removed_line_fails_and_is_retryable_after_rollback() {
    let (mut world, _) = world_with_fax();
    let second = submit(&mut world);
    configure(&mut world, site());
    transmit(&mut world);
    assert_eq!(progress(&world, second), (MessageStatus::Failed, 0));
    configure(&mut world, site_with_fax_line());
    act(&mut world, second.conversation, "", Act::Retry(1));
    world.advance(1);
    assert_eq!(progress(&world, second), (MessageStatus::Sending, 1));
}

#[test]
fn received_fax_stays_pending_until_emailed() {
    let mut site = site_with_fax_line();
    site.faxes.get_mut("office").expect("a line").email = vec!["fax@example.org".to_owned()];
    let mut world = World::with_site(site);
    let fax = Box::new(inbound("fax:office", "+4930555001", "1 page"));
    world.propose(Command::Fax(tenant(), FaxChange::Received(fax)));
    let due = |world: &World| world.state(|state| state.fax_mail.values().next().map(|row| row.id));
    let id = due(&world).expect("a pending fax e-mail");
    world.propose(Command::Fax(tenant(), FaxChange::Mailed(id)));
    assert_eq!(due(&world), None);
}

#[test]
fn restore_does_not_redial_faxes() {
    let (mut world, ringing) = world_with_fax();
    let queued = submit(&mut world);
    crate::operations::restore_hold::restore(&mut world);
    world.advance(3 * FAX_LEASE_MS);
    assert_eq!(progress(&world, ringing), (MessageStatus::Unknown, 1));
    assert_eq!(progress(&world, queued), (MessageStatus::Unknown, 0));
}
