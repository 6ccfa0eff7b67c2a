//! Pickup of calls that a queue offers to an agent.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::call::join::OtherLeg;
use strowger_model::command::Reply;
use strowger_model::ids::{AgentId, CallId};

use crate::harness::{World, site};

/// Sets up a queue call that has been ringing at Amy's phone for 2 s. Every extension except 1006 is in her pickup
/// group, and 1007 belongs to an outsourcing client.
fn world_with_offered_call() -> (World, CallId) {
    let mut site = site();
    site.clients.insert("other".into(), Default::default());
    for (number, spec) in &mut site.extensions {
        spec.pickup = (number.as_str() != "1006").then(|| "office".to_owned());
        spec.client = (number.as_str() == "1007").then(|| "other".into());
    }
    let mut world = World::with_site(site);
    for (agent, extension) in [("amy", "1001"), ("bob", "1002")] {
        world.register(extension, "desk", 3_600);
        world.sign_in(agent);
        world.advance(10);
    }
    let call = world.call("+4930555", "4008");
    world.advance(2_000);
    (world, call)
}

#[test]
fn pickup_counts_as_answered_not_missed() {
    for (from, agent) in [("1002", Some("bob")), ("1001", Some("amy")), ("1005", None)] {
        for to in ["*8", "*81001", "1001"] {
            let (mut world, call) = world_with_offered_call();
            let replaces = (to == "1001").then(|| OtherLeg { call, leg: world.far_leg(call) });
            world.invite(2, from, to, replaces);
            world.run();
            assert_eq!(world.call_state(call), "bridged", "{from} {to}");
            world.advance(20_000);
            world.caller_hangs_up(call);
            for name in ["amy", "bob"] {
                let (state, answered) =
                    if agent == Some(name) { (AgentState::WrapUp, 1) } else { (AgentState::Ready, 0) };
                assert_eq!((world.agent(name), world.agent_stats(name).answered), (state, answered), "{from} {to}");
            }
            let (queue, cdr) = (world.queue_stats("support"), world.cdr(call));
            assert_eq!((queue.answered, queue.missed, queue.abandoned), (1, 0, 0));
            assert_eq!((cdr.wait_ms(), cdr.talk_ms), (Some(2_000), 20_000));
            assert_eq!(cdr.agent, agent.map(AgentId::from));
        }
    }
}

#[test]
fn other_groups_and_clients_cannot_pick_up() {
    let (mut world, call) = world_with_offered_call();
    let leg = world.far_leg(call);
    for from in ["1006", "1007"] {
        assert_eq!(world.invite_at(2, from, "*81001"), Reply::CallRefused(Cause::NO_CALL_TO_PICK_UP));
        assert_eq!(world.invite(2, from, "1001", Some(OtherLeg { call, leg })), Reply::CallRefused(Cause::FORBIDDEN));
    }
}
