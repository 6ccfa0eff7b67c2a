//! Alarm events, for per-node and cluster-wide alarms.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::event::Value;
use strowger_model::operations::node_alarm::NodeAlarm;
use strowger_model::operations::quarantine::QUARANTINE_ALARM;

use crate::Engine;

impl Engine {
    /// Replaces a node's alarms. An alarm that was already raised keeps its start time.
    pub(crate) fn node_alarms_reported(&mut self, id: NodeId, incarnation: u64, reported: Vec<NodeAlarm>) -> Reply {
        let now = self.state.meta.now;
        let Some(node) = self.state.nodes.get(&id) else {
            return Reply::Refused(Rejection::NotFound(id.to_string()));
        };
        if !node.up || node.incarnation != incarnation {
            return Reply::Refused(Rejection::Stale);
        }
        let before = node.alarms.clone();
        let mut after: Vec<NodeAlarm> = Vec::new();
        for alarm in reported.into_iter().take(limits::NODE_ALARMS_MAX) {
            let mut alarm = alarm.truncated();
            if after.iter().any(|known| known.has_same_key(&alarm)) {
                continue;
            }
            let known = before.iter().find(|known| known.has_same_key(&alarm));
            alarm.since = known.map_or(now, |known| known.since);
            after.push(alarm);
        }
        if after == before {
            return Reply::Done;
        }
        if let Some(node) = self.state.nodes.get_mut(&id) {
            node.alarms.clone_from(&after);
        }
        let contains = |list: &[NodeAlarm], alarm: &NodeAlarm| list.iter().any(|other| other.has_same_key(alarm));
        let reports_severity = self.has_level(2);
        let is_known = |alarm: &NodeAlarm| {
            before
                .iter()
                .any(|other| other.has_same_key(alarm) && (other.severity == alarm.severity || !reports_severity))
        };
        for alarm in after.iter().filter(|alarm| !is_known(alarm)) {
            self.emit_alarm_event("alarm.raised", id, alarm);
        }
        for alarm in before.iter().filter(|alarm| !contains(&after, alarm)) {
            self.emit_alarm_event("alarm.cleared", id, alarm);
        }
        Reply::Done
    }

    /// Raises and clears cluster-wide alarms. Each transition emits one event, however often it is reported.
    pub(crate) fn change_alarms(
        &mut self,
        node: NodeId,
        raised: Vec<NodeAlarm>,
        cleared: &[(String, String)],
    ) -> Reply {
        for alarm in raised.into_iter().map(NodeAlarm::truncated) {
            let known = self.state.alarms.get(&(alarm.code.clone(), alarm.key.clone()));
            if known.is_none_or(|known| known.severity != alarm.severity) {
                self.emit_alarm_event("alarm.raised", node, &alarm);
                self.state.alarms.insert(alarm);
            }
        }
        for key in cleared {
            if let Some(alarm) = self.state.alarms.remove(key) {
                self.emit_alarm_event("alarm.cleared", node, &alarm);
            }
        }
        Reply::Done
    }

    pub(crate) fn acknowledge_alarms(&mut self, mut row: AcknowledgementRow) -> Reply {
        row.by = self.state.batch.author.clone().unwrap_or_default();
        let fields = [("code", row.code.as_str().into()), ("by", row.by.as_str().into())];
        self.event("alarm.acknowledged", &row.code, fields);
        if row.code == QUARANTINE_ALARM {
            self.clear_quarantine();
        }
        self.state.acknowledgements.insert(row);
        Reply::Done
    }

    fn emit_alarm_event(&mut self, kind: &str, id: NodeId, alarm: &NodeAlarm) {
        let fields = [
            ("code", Value::from(alarm.code.clone())),
            ("severity", alarm.severity.as_str().to_owned().into()),
            ("what", alarm.what.clone().into()),
        ];
        if !self.has_level(2) {
            return self.event(kind, id, fields);
        }
        let [code, severity, what] = fields;
        let (cause, since) = (("cause", alarm.key.as_str().into()), ("since_at", alarm.since.rfc3339().into()));
        self.event(kind, id, [code, severity, what, cause, since]);
    }
}
