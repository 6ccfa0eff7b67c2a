//! Alarm events, for per-node and cluster-wide alarms.

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::NodeId;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::condition::NodeAlarm;
use strowger_model::operations::event::Value;
use strowger_model::operations::quarantine::QUARANTINE_ALARM;

use crate::Engine;

impl Engine {
    /// Replaces a node's alarms. An alarm that was already raised keeps its start time.
    pub(crate) fn node_alarms_reported(&mut self, id: NodeId, incarnation: u64, told: Vec<NodeAlarm>) -> Reply {
        let now = self.state.meta.now;
        let Some(node) = self.state.nodes.get(&id) else {
            return Reply::Refused(Rejection::NotFound(id.to_string()));
        };
        if !node.up || node.incarnation != incarnation {
            return Reply::Refused(Rejection::Stale);
        }
        let before = node.conditions.clone();
        let mut after: Vec<NodeAlarm> = Vec::new();
        for one in told.into_iter().take(limits::CONDITIONS_MAX) {
            let mut one = one.truncated();
            if after.iter().any(|known| known.has_same_key(&one)) {
                continue;
            }
            let known = before.iter().find(|known| known.has_same_key(&one));
            one.since = known.map_or(now, |known| known.since);
            after.push(one);
        }
        if after == before {
            return Reply::Done;
        }
        if let Some(node) = self.state.nodes.get_mut(&id) {
            node.conditions.clone_from(&after);
        }
        let is_in = |list: &[NodeAlarm], one: &NodeAlarm| list.iter().any(|it| it.has_same_key(one));
        let reports_severity = self.has_level(2);
        let is_known = |one: &NodeAlarm| {
            before.iter().any(|it| it.has_same_key(one) && (it.severity == one.severity || !reports_severity))
        };
        for one in after.iter().filter(|one| !is_known(one)) {
            self.condition_event("alarm.raised", id, one);
        }
        for one in before.iter().filter(|one| !is_in(&after, one)) {
            self.condition_event("alarm.cleared", id, one);
        }
        Reply::Done
    }

    /// Emits each transition once, however often it is reported.
    pub(crate) fn change_alarms(
        &mut self,
        node: NodeId,
        raised: Vec<NodeAlarm>,
        cleared: &[(String, String)],
    ) -> Reply {
        for alarm in raised.into_iter().map(NodeAlarm::truncated) {
            let known = self.state.alarms.get(&(alarm.code.clone(), alarm.key.clone()));
            if known.is_none_or(|known| known.severity != alarm.severity) {
                self.condition_event("alarm.raised", node, &alarm);
                self.state.alarms.insert(alarm);
            }
        }
        for key in cleared {
            if let Some(alarm) = self.state.alarms.remove(key) {
                self.condition_event("alarm.cleared", node, &alarm);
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

    fn condition_event(&mut self, kind: &str, id: NodeId, one: &NodeAlarm) {
        let fields = [
            ("code", Value::from(one.code.clone())),
            ("severity", one.severity.as_str().to_owned().into()),
            ("what", one.what.clone().into()),
        ];
        if !self.has_level(2) {
            return self.event(kind, id, fields);
        }
        let [code, severity, what] = fields;
        let (cause, since) = (("cause", one.key.as_str().into()), ("since_at", one.since.rfc3339().into()));
        self.event(kind, id, [code, severity, what, cause, since]);
    }
}
