//! Appointments and on-site visits.

use strowger_model::command::{CrmChange, Rejection, Reply};
use strowger_model::crm::case::appointment::AppointmentChange::{Book, Cancel, Complete, NoShow, Reschedule};
use strowger_model::crm::case::appointment::{
    AppointmentChange, AppointmentError, AppointmentSlot, AppointmentState, StationSpec,
};
use strowger_model::crm::case::{CaseState, SlaDuration};
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::{Channel, Direction};
use strowger_model::ids::CaseId;
use strowger_model::time::TimeMs;

use crate::crm::cases::{self, case, case_for_lee, open, set_state};
use crate::crm::customers::{crm, timeline};
use crate::harness::{World, site};
use crate::rows::Replica;

const HOUR: u64 = 3_600_000;
const FULL: Result<(), AppointmentError> = Err(AppointmentError::SlotFull);

/// Sets up a service station with one appointment slot per hour, and three repair cases.
fn workshop_world() -> (World, [CaseId; 3]) {
    let mut site = site();
    let station = StationSpec {
        remind: Some(SlaDuration::hours(2)),
        no_show_after: Some(SlaDuration::hours(1)),
        ..StationSpec::default()
    };
    site.records.stations.insert("north".to_owned(), station);
    let mut world = cases::world(site);
    let ids = [(); 3].map(|()| open(&mut world, case_for_lee("repair")));
    (world, ids)
}

pub fn slot(start: u64) -> AppointmentSlot {
    AppointmentSlot { station: "north".to_owned(), start: TimeMs(start), local_start: String::new() }
}

fn change(world: &mut World, id: CaseId, change: AppointmentChange) -> Result<(), AppointmentError> {
    match crm(world, CrmChange::Appointment(id, change)) {
        Reply::Case { .. } => Ok(()),
        Reply::Refused(Rejection::Appointment(error)) => Err(error),
        other => panic!("{other:?}"),
    }
}

fn event_count(world: &World, kind: &str) -> usize {
    world.events().iter().filter(|event| event.kind == kind).count()
}

#[test]
fn slot_cannot_be_double_booked() {
    let (mut world, [a, b, _]) = workshop_world();
    let at = world.now + 5 * HOUR;
    for (id, request, expected) in [
        (a, Book(slot(world.now)), Err(AppointmentError::SlotStarted)),
        (a, Book(slot(at)), Ok(())),
        (a, Book(slot(at)), Ok(())),
        (a, Book(slot(at + HOUR)), Err(AppointmentError::AlreadyBooked)),
        (a, NoShow, Err(AppointmentError::NotStarted)),
        (b, Cancel, Err(AppointmentError::NotBooked)),
        (b, Book(slot(at)), FULL),
        (b, Book(slot(at + HOUR / 2)), FULL),
        (b, Book(slot(at - HOUR / 2)), FULL),
        (b, Book(slot(at + HOUR)), Ok(())),
        (b, Reschedule(slot(at)), FULL),
        (a, Reschedule(slot(at + HOUR)), FULL),
        (a, Reschedule(slot(at - HOUR)), Ok(())),
        (b, Reschedule(slot(at)), Ok(())),
        (b, Reschedule(slot(at + 24 * HOUR)), Ok(())),
        (b, Complete, Err(AppointmentError::NotStarted)),
    ] {
        assert_eq!(change(&mut world, id, request.clone()), expected, "{id} {request:?}");
    }
    assert_eq!(event_count(&world, "case.appointment_booked"), 2);
    assert_eq!(case(&world, a).appointments.len(), 1);
}

#[test]
fn cancelling_closing_and_deleting_free_the_slot() {
    let (mut world, [a, b, c]) = workshop_world();
    let book = Book(slot(world.now + HOUR));
    assert_eq!(change(&mut world, a, book.clone()), Ok(()));
    assert_eq!(change(&mut world, a, Cancel), Ok(()));
    assert_eq!(change(&mut world, b, book.clone()), Ok(()));
    set_state(&mut world, b, CaseState::Closed);
    assert_eq!(change(&mut world, b, book.clone()), Err(AppointmentError::CaseClosed));
    assert_eq!(change(&mut world, c, book.clone()), Ok(()));
    crm(&mut world, CrmChange::DeleteCase { case: c });
    assert_eq!(change(&mut world, a, book), Ok(()));
    assert_eq!(event_count(&world, "case.appointment_cancelled"), 2);
}

#[test]
fn reminder_and_no_show_follow_a_reschedule_and_a_failover() {
    let (mut world, [id, ..]) = workshop_world();
    let now = world.now;
    assert_eq!(change(&mut world, id, Book(slot(now + 3 * HOUR))), Ok(()));
    assert_eq!(change(&mut world, id, Reschedule(slot(now + 5 * HOUR))), Ok(()));
    world.advance(2 * HOUR);
    assert_eq!(event_count(&world, "case.appointment_reminder"), 0);
    world.replica = Replica::restored(&world.replica.rows);
    world.advance(HOUR);
    assert_eq!(event_count(&world, "case.appointment_reminder"), 1);
    world.advance(3 * HOUR);
    assert!(case(&world, id).booking().is_some());
    world.advance(HOUR);
    assert_eq!(case(&world, id).appointments[0].state, AppointmentState::NoShow);
    assert_eq!(event_count(&world, "case.appointment_no_show"), 1);
    for _ in 0..2 {
        assert_eq!(change(&mut world, id, Complete), Ok(()));
    }
    let channels: Vec<Channel> = timeline(&world, "lee").iter().map(|interaction| interaction.channel).collect();
    assert_eq!(channels, [Channel::Visit]);
}

#[test]
fn visit_with_a_known_reference_is_replaced() {
    let (mut world, _) = workshop_world();
    for (reference, ago, expected) in [("a", 9, 1), ("a", 5, 1), ("b", 5, 2)] {
        let visit = OnSiteVisit {
            customer: "lee".into(),
            reference: reference.to_owned(),
            at: TimeMs(world.now - ago),
            duration_ms: 0,
            direction: Direction::Out,
            agent: None,
            outcome: None,
            note: String::new(),
        };
        assert_eq!(crm(&mut world, CrmChange::Visit(Box::new(visit))), Reply::Done);
        assert_eq!(timeline(&world, "lee").len(), expected);
    }
}
