//! The desktop shows an agent why an outgoing call was not answered.

use strowger_model::call::Cause;
use strowger_model::command::{Action, Command, Dial, Reply};
use strowger_model::desktop::session::UnansweredCall;
use strowger_model::ids::{CallId, Extension};
use strowger_model::limits;

use crate::harness::{Phone, World, agent_key, tenant};

/// Click-to-dial from Amy's extension; she answers her own leg.
fn calls(world: &mut World, to: &str) -> CallId {
    let reply = world.propose(Command::Dial {
        id: String::new(),
        tenant: tenant(),
        wish: Dial {
            extension: Extension::from("1001"),
            to: to.to_owned(),
            called: None,
            auto_answer: false,
            plays: None,
            says: None,
            data: Default::default(),
            options: Default::default(),
        },
    });
    let Reply::Call { call, .. } = reply else {
        panic!("{to}: {reply:?}");
    };
    world.run();
    let own = world.leg_at(call, "sip:1001@desk");
    world.answers(call, own);
    call
}

fn told(world: &World) -> Option<UnansweredCall> {
    let amy = agent_key("amy");
    world.state(|state| state.agents[&amy].workplace.unanswered.clone())
}

#[test]
fn agent_is_told_why_nobody_has_answered() {
    let busy = Phone::Refuses(486);
    for (phone, wait_ms, cause) in [(busy, 0, Cause::BUSY), (Phone::Rings, limits::EXTENSION_RING_MS, Cause::NO_ANSWER)]
    {
        let mut world = World::at_work(&["amy"]);
        world.phones.insert("sip:1002@desk".into(), phone);
        let call = calls(&mut world, "1002");
        world.advance(wait_ms);
        let told = told(&world).expect("a reason");
        assert_eq!((told.call, told.cause), (call, cause));
    }
}

#[test]
fn agent_who_ends_the_call_or_talks_is_told_nothing() {
    for answers in [false, true] {
        let mut world = World::at_work(&["amy"]);
        let call = calls(&mut world, "1002");
        if answers {
            let far = world.leg_at(call, "sip:1002@desk");
            world.answers(call, far);
        }
        world.act(Action::Hangup { call });
        world.run();
        assert_eq!(told(&world), None, "answered: {answers}");
    }
}

#[test]
fn agent_is_told_why_a_colleague_cannot_be_asked() {
    let mut world = World::at_work(&["amy"]);
    let busy = Phone::Refuses(486);
    world.phones.insert("sip:1002@desk".into(), busy);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let asks = Action::Consult { call, to: "1002".to_owned(), by: None };
    assert_eq!(world.act(asks), Reply::Done);
    world.run();
    assert_eq!(told(&world).map(|told| told.cause), Some(Cause::BUSY));
}
