//! The call actions that the AMI and CSTA interfaces use: per-leg control, setting call data and joining two calls.

use strowger_model::call::DesiredLegState;
use strowger_model::command::{Action, LegAction, Reply};
use strowger_model::ids::{CallId, LegId};

use crate::harness::World;

fn control(world: &mut World, call: CallId, leg: LegId, action: LegAction) {
    assert_eq!(world.act(Action::Leg { call, leg, action, agent: None }), Reply::Done);
}

fn connected_call(world: &mut World, from: &str, to: &str) -> (CallId, LegId) {
    let call = world.call(from, to);
    let leg = world.far_leg(call);
    world.answer_leg(call, leg);
    (call, leg)
}

#[test]
fn answer_action_redials_the_phone_with_auto_answer() {
    let mut world = World::with_agents(&[]);
    let call = world.call("1001", "1002");
    let leg = world.far_leg(call);
    control(&mut world, call, leg, LegAction::Answer);
    assert!(world.row(call).legs.iter().any(|new| new.auto_answer && new.predecessor == Some(leg)));
}

#[test]
fn leg_can_be_held_resumed_and_hung_up() {
    let mut world = World::with_agents(&[]);
    let (call, leg) = connected_call(&mut world, "1001", "1002");
    for (action, is_held) in [(LegAction::Hold, true), (LegAction::Resume, false)] {
        control(&mut world, call, leg, action);
        assert_eq!(world.row(call).leg(leg).map(|row| row.held), Some(is_held));
    }
    control(&mut world, call, leg, LegAction::Hangup);
    assert!(matches!(world.row(call).leg(leg).expect("live").desired, DesiredLegState::End(_)));
}

#[test]
fn call_data_is_merged_and_an_empty_value_deletes() {
    let mut world = World::with_agents(&[]);
    let (call, _) = connected_call(&mut world, "1001", "1002");
    for (name, value) in [("order", "7"), ("draft", "x"), ("draft", "")] {
        let data = [(name.to_owned(), value.to_owned())].into();
        world.act(Action::SetData { call, data });
    }
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).data, [("order".to_owned(), "7".to_owned())].into());
}

#[test]
fn only_the_common_party_can_join_two_calls() {
    let mut world = World::with_agents(&[]);
    let (call, _) = connected_call(&mut world, "1001", "1002");
    let (consult, _) = connected_call(&mut world, "1002", "1003");
    for (by, is_accepted) in [("1001", false), ("1002", true)] {
        let reply = world.act(Action::Connect { call, consult, by: by.into() });
        assert_eq!(reply == Reply::Done, is_accepted, "{by}: {reply:?}");
        world.run();
    }
}
