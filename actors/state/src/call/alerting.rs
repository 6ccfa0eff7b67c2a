//! Distinctive ring and caller name prefixes. Only internal phones get them.

use strowger_model::call::{CallRow, LegRole};
use strowger_model::site::Alerting;

use crate::State;

impl State {
    pub fn alert_info(&self, call: &CallRow, role: &LegRole) -> Option<&str> {
        self.alerting(call, role, |alerting| alerting.alert_info.as_deref())
    }

    /// The text before the caller's name while a phone rings.
    pub fn name_prefix(&self, call: &CallRow, role: &LegRole) -> &str {
        self.alerting(call, role, |alerting| alerting.name_prefix.as_deref()).unwrap_or_default()
    }

    /// Looks up an alerting setting: first on the ring group, then on the number that the call was transferred to, then
    /// on the dialled number.
    fn alerting(&self, call: &CallRow, role: &LegRole, setting: fn(&Alerting) -> Option<&str>) -> Option<&str> {
        let is_called =
            matches!(role, LegRole::Extension(_) | LegRole::Agent(_)) && (call.is_ringing() || call.is_waiting());
        let site = self.site(&call.tenant).filter(|_| is_called)?;
        let group = call.ring_group().and_then(|group| site.ring_groups.get(&group.name));
        let transferred = call.last_effective_transfer().map(|last| &last.to);
        let numbers = transferred.into_iter().chain([&call.to]).filter_map(|number| site.numbers.get(number));
        group.map(|group| &group.alerting).into_iter().chain(numbers.map(|number| &number.alerting)).find_map(setting)
    }
}
