//! The desktop shows an agent why an outgoing call was not answered.

use strowger_model::call::Cause;
use strowger_model::command::{Action, Command, Dial, Reply};
use strowger_model::desktop::session::UnansweredCall;
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits;

use crate::harness::{Phone, World, agent_key, tenant};

/// Click-to-dial from Amy's extension; she answers her own leg.
fn originate(world: &mut World, to: &str) -> CallId {
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        request: Dial {
            extension: Extension::from("1001"),
            to: to.to_owned(),
            called: None,
            auto_answer: false,
            recording: None,
            text: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, .. } = reply else {
        panic!("{to}: {reply:?}");
    };
    world.run();
    let agent_leg = world.leg_at(call, "sip:1001@desk");
    world.answer_leg(call, agent_leg);
    call
}

fn unanswered_call(world: &World) -> Option<UnansweredCall> {
    let amy = agent_key("amy");
    world.state(|state| state.agents[&amy].desktop.unanswered.clone())
}

#[test]
fn unanswered_call_reports_its_cause() {
    let busy = Phone::Refuses(486);
    for (phone, wait_ms, cause) in [(busy, 0, Cause::BUSY), (Phone::Rings, limits::EXTENSION_RING_MS, Cause::NO_ANSWER)]
    {
        let mut world = World::with_agents(&["amy"]);
        world.phones.insert("sip:1002@desk".into(), phone);
        let call = originate(&mut world, "1002");
        world.advance(wait_ms);
        let unanswered = unanswered_call(&world).expect("a reason");
        assert_eq!((unanswered.call, unanswered.cause), (call, cause));
    }
}

#[test]
fn cancelled_or_answered_call_reports_no_cause() {
    for is_answered in [false, true] {
        let mut world = World::with_agents(&["amy"]);
        let call = originate(&mut world, "1002");
        if is_answered {
            let far = world.leg_at(call, "sip:1002@desk");
            world.answer_leg(call, far);
        }
        world.act(Action::Hangup { call });
        world.run();
        assert_eq!(unanswered_call(&world), None, "answered: {is_answered}");
    }
}

#[test]
fn failed_consultation_reports_its_cause() {
    let mut world = World::with_agents(&["amy"]);
    let busy = Phone::Refuses(486);
    world.phones.insert("sip:1002@desk".into(), busy);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let consult = Action::Consult { call, to: "1002".to_owned(), by: None };
    assert_eq!(world.act(consult), Reply::Done);
    world.run();
    assert_eq!(unanswered_call(&world).map(|unanswered| unanswered.cause), Some(Cause::BUSY));
}
