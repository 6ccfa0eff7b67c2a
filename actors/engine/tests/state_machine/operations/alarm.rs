//! Node and cluster alarms.

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::node_alarm::{NodeAlarm, Severity};
use strowger_model::time::TimeMs;

use crate::harness::World;
use crate::rows::Replica;

fn node_alarm(key: &str, what: &str) -> NodeAlarm {
    NodeAlarm {
        code: "SW0107".to_owned(),
        key: key.to_owned(),
        severity: Severity::Critical,
        what: what.to_owned(),
        next: "look".to_owned(),
        since: TimeMs(1),
    }
}

fn report_alarms(world: &mut World, incarnation: u64, alarms: Vec<NodeAlarm>) -> Reply {
    world.propose(Command::NodeAlarms { node: NodeId(1), incarnation, alarms })
}

fn stored_alarms(world: &World) -> Vec<NodeAlarm> {
    world.state(|state| state.nodes[&NodeId(1)].alarms.clone())
}

#[test]
fn alarms_keep_their_start_time_and_clear_on_restart() {
    let mut world = World::empty();
    world.node_up(1, 1);
    assert_eq!(report_alarms(&mut world, 1, vec![node_alarm("a", "x")]), Reply::Done);
    let since = stored_alarms(&world)[0].since;
    assert!(since > TimeMs(1), "stamped with log time");
    world.advance(5_000);
    let list = vec![node_alarm("a", "worse"), node_alarm("b", "x")];
    report_alarms(&mut world, 1, list);
    let current = stored_alarms(&world);
    assert_eq!((current[0].since, current[0].what.as_str()), (since, "worse"));
    assert!(current[1].since > since);
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.dump(), world.replica.dump());
    world.node_down(1, 1);
    assert_eq!(stored_alarms(&world).len(), 2, "alarms are kept to explain the failure");
    assert_eq!(report_alarms(&mut world, 1, Vec::new()), Reply::Refused(Rejection::Stale));
    world.node_up(1, 2);
    assert_eq!(stored_alarms(&world), Vec::new());
    assert_eq!(
        report_alarms(&mut world, 1, vec![node_alarm("a", "x")]),
        Reply::Refused(Rejection::Stale),
        "stale incarnation"
    );
}

#[test]
fn alarms_are_bounded_and_only_changes_emit_events() {
    let mut world = World::empty();
    world.node_up(1, 1);
    let many: Vec<NodeAlarm> = (0..1_000).map(|n| node_alarm(&n.to_string(), &"ü".repeat(1_000))).collect();
    report_alarms(&mut world, 1, many.clone());
    let current = stored_alarms(&world);
    assert_eq!(current.len(), limits::NODE_ALARMS_MAX);
    let longest = current.iter().map(|alarm| alarm.what.len()).max();
    assert!(longest <= Some(limits::ALARM_TEXT_BYTES));
    let raised = |world: &World| {
        let events = world.events();
        let raised = events.iter().filter(|event| event.kind == "alarm.raised");
        raised.count()
    };
    let before = raised(&world);
    report_alarms(&mut world, 1, many);
    assert_eq!(raised(&world), before);
    report_alarms(&mut world, 1, Vec::new());
    let events = world.events();
    let cleared = events.iter().filter(|event| event.kind == "alarm.cleared");
    assert_eq!(cleared.count(), limits::NODE_ALARMS_MAX);
}

#[test]
fn cluster_alarm_is_raised_once_acknowledged_and_cleared() {
    let mut world = World::new();
    let (node, alarm) = (NodeId(1), node_alarm("a", "x"));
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
