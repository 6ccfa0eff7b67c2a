//! Call control by API command: customer-first calls (the customer is dialled before the extension), redirects, sending
//! DTMF, and the extension reported in call events.

use strowger_model::call::control::{ControlError, DtmfSequence};
use strowger_model::call::{Cause, Disposition, ExitCause, LegRole};
use strowger_model::command::{Action, Command, Dial, NewOptOut, Rejection, Reply, TaskChange};
use strowger_model::ids::{AgentId, CallId, Extension};
use strowger_model::operations::event::Value;

use crate::harness::{World, tenant};

const CUSTOMER: &str = "+4930123456";

pub fn customer_first(from: &str) -> Dial {
    let mut request = Dial::new(from.into(), "030123456".to_owned());
    request.called = CUSTOMER.parse().ok();
    request.options.customer_first = true;
    request
}

fn dial(world: &mut World, request: Dial) -> Reply {
    let reply = world.propose(Command::Dial { id: String::new(), tenant: tenant(), request });
    world.run();
    reply
}

pub fn place_call(world: &mut World, request: Dial) -> CallId {
    let reply = dial(world, request);
    let Reply::Call { call, .. } = reply else { panic!("{reply:?}") };
    call
}

fn control_rejection(error: ControlError) -> Reply {
    Reply::Refused(Rejection::CallControl(error))
}

pub fn answer_last_leg(world: &mut World, call: CallId) {
    world.answer_leg(call, world.far_leg(call));
}

fn last_leg_caller_id(world: &World, call: CallId) -> String {
    let (row, leg) = (world.row(call), world.leg(call, |_| true));
    world.state(|state| state.presented_caller_id(&row, &leg.role).number)
}

fn redirect(world: &mut World, call: CallId, to: &str) -> Reply {
    let reply = world.act(Action::Redirect { call, to: to.to_owned() });
    world.run();
    reply
}

/// The ringing and answer events of a call, with their extensions and agents.
fn party_events(world: &World, call: CallId) -> Vec<String> {
    let events = world.events().into_iter().filter(|event| {
        event.entity == call.to_string() && ["call.ringing", "call.answered"].contains(&event.kind.as_str())
    });
    events
        .map(|event| {
            event.fields.iter().skip(1).take(2).fold(event.kind.clone(), |line, (_, value)| match value {
                Value::Text(text) => format!("{line} {text}"),
                _ => line,
            })
        })
        .collect()
}

#[test]
fn customer_first_call_becomes_an_outbound_call_of_the_extension() {
    let mut world = World::with_agents(&["amy"]);
    let mut request = customer_first("1001");
    request.options.caller_id = "+4930555010".parse().ok();
    let call = place_call(&mut world, request);
    assert_eq!(last_leg_caller_id(&world, call), "+4930555010");
    assert!(party_events(&world, call).is_empty());
    answer_last_leg(&mut world, call);
    assert_eq!(last_leg_caller_id(&world, call), "30123456");
    answer_last_leg(&mut world, call);
    assert_eq!(party_events(&world, call), ["call.ringing 1001 amy", "call.answered 1001 amy"]);
    world.advance(5_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert!(cdr.is_outbound());
    assert_eq!((cdr.disposition, cdr.talk_ms, cdr.agent), (Disposition::Answered, 5_000, Some("amy".into())));
}

#[test]
fn customer_first_call_enters_a_queue() {
    let mut world = World::with_agents(&["amy"]);
    let call = place_call(&mut world, customer_first("4009"));
    let customer = world.far_leg(call);
    world.answer_leg(call, customer);
    world.agent_answers(call);
    world.end_leg(call, customer, Cause::NORMAL);
    let cdr = world.cdr(call);
    assert!(cdr.is_outbound());
    assert_eq!((cdr.disposition, cdr.queue), (Disposition::Answered, Some("sales".into())));
}

#[test]
fn cdr_disposition_reflects_why_customer_first_call_failed() {
    let mut world = World::with_agents(&[]);
    for expected in [Disposition::Busy, Disposition::NoAnswer, Disposition::Abandoned] {
        let mut request = customer_first("1001");
        request.options.timeout_ms = Some(2_000);
        let call = place_call(&mut world, request);
        let customer = world.far_leg(call);
        match expected {
            Disposition::Busy => world.end_leg(call, customer, Cause::BUSY),
            Disposition::NoAnswer => world.advance(2_000),
            _ => {
                world.answer_leg(call, customer);
                world.end_leg(call, customer, Cause::NORMAL);
            }
        }
        assert_eq!(world.cdr(call).disposition, expected);
    }
}

#[test]
fn customer_first_obeys_limits_and_the_dnc_list() {
    let mut site = crate::site::site();
    site.extensions.get_mut(&Extension::from("1001")).expect("a configured extension").calls_out = Some(1);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    for to in ["110", "0112", "*11", "1002"] {
        let request = Dial { to: to.to_owned(), ..customer_first("4008") };
        assert_eq!(dial(&mut world, request), control_rejection(ControlError::NotExternal), "{to}");
    }
    place_call(&mut world, customer_first("1001"));
    for (from, error) in [
        ("1001", ControlError::Limited),
        ("1002", ControlError::Unavailable("1002".to_owned())),
        ("0555", ControlError::NotInternal("0555".to_owned())),
    ] {
        assert_eq!(dial(&mut world, customer_first(from)), control_rejection(error));
    }
    let entry = NewOptOut { number: CUSTOMER.parse().expect("valid"), reason: String::new(), call: None };
    crate::outbound::tasks::change(&mut world, TaskChange::OptOut(vec![entry]));
    assert_eq!(dial(&mut world, customer_first("4008")), control_rejection(ControlError::DoNotCall));
}

#[test]
fn redirect_moves_queued_and_ringing_callers() {
    let mut world = World::with_agents(&["amy"]);
    world.register("1002", "soft", 3_600);
    let call = world.call(CUSTOMER, "4008");
    for (to, error) in [
        ("4008", ControlError::AlreadyThere("4008".to_owned())),
        ("1007", ControlError::Unavailable("1007".to_owned())),
        ("0555", ControlError::NotInternal("0555".to_owned())),
    ] {
        assert_eq!(redirect(&mut world, call, to), control_rejection(error));
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
    }
    for to in ["1002", "1003"] {
        assert_eq!(redirect(&mut world, call, to), Reply::Done);
    }
    answer_last_leg(&mut world, call);
    assert_eq!(
        party_events(&world, call),
        ["call.ringing 1001 amy", "call.ringing 1002", "call.ringing 1003", "call.answered 1003"]
    );
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.exits[0].cause), (Disposition::Answered, ExitCause::Redirect));
}

#[test]
fn repeated_redirects_are_not_an_overflow_loop() {
    let mut world = World::with_agents(&[]);
    let call = world.call(CUSTOMER, "4008");
    for to in ["queue:sales", "4008"].repeat(20) {
        assert_eq!(redirect(&mut world, call, to), Reply::Done);
    }
    assert!(world.row(call).is_waiting());
}

#[test]
fn external_redirect_is_charged_to_the_ringing_extension() {
    let mut world = World::with_agents(&[]);
    let call = world.call(CUSTOMER, "1002");
    assert_ne!(redirect(&mut world, call, "110"), Reply::Done);
    assert_eq!(redirect(&mut world, call, "0555"), Reply::Done);
    let leg = world.leg(call, |role| matches!(role, LegRole::Trunk(..)));
    assert_eq!(leg.forwarded.map(|forward| forward.by), Some("1002".into()));
    answer_last_leg(&mut world, call);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn dtmf_goes_to_the_connected_remote_party() {
    let mut world = World::with_agents(&["amy", "bob"]);
    let call = world.call(CUSTOMER, "1001");
    let send = |agent: Option<&str>| Action::SendDtmf {
        call,
        leg: None,
        sequence: DtmfSequence { digits: "1w".repeat(32), duration_ms: 100, ..DtmfSequence::default() },
        agent: agent.map(AgentId::from),
    };
    assert_eq!(world.act(send(None)), control_rejection(ControlError::NoDtmfLeg));
    answer_last_leg(&mut world, call);
    assert_eq!(world.act(send(Some("bob"))), control_rejection(ControlError::NoDtmfLeg));
    assert_eq!([None, Some("amy")].map(|agent| world.act(send(agent))), [Reply::Done, Reply::Done]);
    assert!(world.row(call).dtmf.iter().all(|dtmf| dtmf.leg == world.caller_leg(call)));
    assert_eq!(world.act(send(None)), control_rejection(ControlError::DtmfBacklog));
    world.advance(60_000);
    assert_eq!(world.act(send(None)), Reply::Done);
    assert_eq!(world.row(call).dtmf.len(), 1);
}

pub fn click_to_dial() -> Dial {
    Dial::new("1001".into(), "030123456".to_owned())
}

#[test]
fn hangup_by_command_cancels_an_unanswered_outbound_call() {
    let mut world = World::with_agents(&[]);
    for (request, has_first_answered) in
        [(click_to_dial(), false), (click_to_dial(), true), (customer_first("1001"), false)]
    {
        let call = place_call(&mut world, request);
        if has_first_answered {
            answer_last_leg(&mut world, call);
        }
        assert_eq!(world.act(Action::Hangup { call }), Reply::Done);
        world.run();
        let cdr = world.cdr(call);
        assert_eq!((cdr.disposition, cdr.cause), (Disposition::Abandoned, Cause::CANCELLED));
        assert_eq!(cdr.direction().as_str(), "out");
    }
}

#[test]
fn click_to_dial_records_a_busy_extension() {
    let mut world = World::with_agents(&[]);
    let call = place_call(&mut world, click_to_dial());
    let extension_leg = world.far_leg(call);
    world.end_leg(call, extension_leg, Cause::BUSY);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.cause), (Disposition::Busy, Cause::BUSY));
    assert_eq!((cdr.direction().as_str(), cdr.calling_and_called().1), ("out", "30123456"));
}

#[test]
fn dialled_customer_is_not_a_repeat_caller() {
    let mut world = World::with_agents(&["amy"]);
    for _ in 0..2 {
        let call = place_call(&mut world, customer_first("4009"));
        let customer = world.far_leg(call);
        world.answer_leg(call, customer);
        world.agent_answers(call);
        world.end_leg(call, customer, Cause::NORMAL);
        world.advance(60_000);
    }
    let sales = world.queue_stats("sales");
    assert_eq!((sales.answered, sales.repeat_calls), (2, 0));
}

#[test]
fn sent_digits_stay_out_of_events_and_diagnostics() {
    let mut world = World::with_agents(&[]);
    let call = place_call(&mut world, click_to_dial());
    answer_last_leg(&mut world, call);
    answer_last_leg(&mut world, call);
    let sequence = DtmfSequence { digits: "47*11".to_owned(), duration_ms: 100, ..DtmfSequence::default() };
    assert_eq!(world.act(Action::SendDtmf { call, leg: None, sequence, agent: None }), Reply::Done);
    let row = world.row(call);
    world.caller_hangs_up(call);
    let text = format!("{row:?} {:?} {:?}", world.cdr(call), world.events());
    assert!(!text.contains("47*11"), "{text}");
}
