//! Node and cluster alarms.

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::condition::{NodeAlarm, Severity};
use strowger_model::time::TimeMs;

use crate::harness::World;
use crate::rows::Copy;

fn condition(key: &str, what: &str) -> NodeAlarm {
    NodeAlarm {
        code: "SW0107".to_owned(),
        key: key.to_owned(),
        severity: Severity::Critical,
        what: what.to_owned(),
        next: "look".to_owned(),
        since: TimeMs(1),
    }
}

fn tell(world: &mut World, incarnation: u64, conditions: Vec<NodeAlarm>) -> Reply {
    world.propose(Command::Conditions { node: NodeId(1), incarnation, conditions })
}

fn told(world: &World) -> Vec<NodeAlarm> {
    world.state(|state| state.nodes[&NodeId(1)].conditions.clone())
}

#[test]
fn conditions_keep_their_time_and_end_when_the_node_restarts() {
    let mut world = World::empty();
    world.node_up(1, 1);
    assert_eq!(tell(&mut world, 1, vec![condition("a", "x")]), Reply::Done);
    let since = told(&world)[0].since;
    assert!(since > TimeMs(1), "stamped with log time");
    world.advance(5_000);
    let list = vec![condition("a", "worse"), condition("b", "x")];
    tell(&mut world, 1, list);
    let now = told(&world);
    assert_eq!((now[0].since, now[0].what.as_str()), (since, "worse"));
    assert!(now[1].since > since);
    let again = Copy::restored(&world.copy.rows);
    assert_eq!(again.words(), world.copy.words());
    world.node_down(1, 1);
    assert_eq!(told(&world).len(), 2, "alarms are kept to explain the failure");
    assert_eq!(tell(&mut world, 1, Vec::new()), Reply::Refused(Rejection::Stale));
    world.node_up(1, 2);
    assert_eq!(told(&world), Vec::new());
    assert_eq!(
        tell(&mut world, 1, vec![condition("a", "x")]),
        Reply::Refused(Rejection::Stale),
        "stale incarnation"
    );
}

#[test]
fn conditions_are_bounded_and_only_changes_are_events() {
    let mut world = World::empty();
    world.node_up(1, 1);
    let many: Vec<NodeAlarm> = (0..1_000).map(|n| condition(&n.to_string(), &"ü".repeat(1_000))).collect();
    tell(&mut world, 1, many.clone());
    let now = told(&world);
    assert_eq!(now.len(), limits::CONDITIONS_MAX);
    let longest = now.iter().map(|one| one.what.len()).max();
    assert!(longest <= Some(limits::CONDITION_TEXT_BYTES));
    let raised = |world: &World| {
        let events = world.events();
        let raised = events.iter().filter(|event| event.kind == "alarm.raised");
        raised.count()
    };
    let before = raised(&world);
    tell(&mut world, 1, many);
    assert_eq!(raised(&world), before);
    tell(&mut world, 1, Vec::new());
    let events = world.events();
    let cleared = events.iter().filter(|event| event.kind == "alarm.cleared");
    assert_eq!(cleared.count(), limits::CONDITIONS_MAX);
}

#[test]
fn a_cluster_alarm_is_raised_once_acknowledged_and_cleared() {
    let mut world = World::new();
    let (node, alarm) = (NodeId(1), condition("a", "x"));
    for _ in 0..2 {
        world.propose(Command::Alarms { node, raised: vec![alarm.clone()], cleared: Vec::new() });
    }
    world.propose(Command::Acknowledge(AcknowledgementRow {
        code: alarm.code.clone(),
        by: String::new(),
        at: TimeMs(world.now),
        faults: [1].into(),
    }));
    world.propose(Command::Alarms { node, raised: Vec::new(), cleared: vec![(alarm.code, alarm.key)] });
    let kinds = world.events().into_iter().map(|event| event.kind);
    let kinds: Vec<_> = kinds.filter(|kind| kind.starts_with("alarm.")).collect();
    assert_eq!(kinds, ["alarm.raised", "alarm.acknowledged", "alarm.cleared"]);
}
