//! Night mode: a feature code that toggles the override of business hours.

use strowger_model::call::ConfirmationTone;
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, HoursName, TenantKey};
use strowger_model::ivr::feature_code_result::{FeatureCodeReport, ReportPhrase};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::business_hours::{HoursRow, Override};
use strowger_model::security::access::AuditRow;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Toggles night mode if the extension is authorised, audits the attempt, and announces the resulting state.
    pub(crate) fn toggle_night_mode(&mut self, id: CallId, station: &TenantKey<Extension>, hours: &HoursName) {
        let (now, key) = (self.state.meta.now, (station.0.clone(), hours.clone()));
        let spec = self.site(&key.0).and_then(|site| site.hours.get(hours));
        let spec = spec.filter(|spec| spec.night.extensions.contains(&station.1));
        let change =
            spec.zip(self.state.hours.get(&key)).map(|(spec, row)| toggled_override(row, spec.night.is_sticky, now));
        let was_open = self.is_open(&key.0, hours);
        let audit = AuditRow {
            at: now,
            by: format!("extension {}", station.1),
            token: None,
            operation: String::from(if was_open { "night mode on" } else { "night mode off" }),
            target: hours.to_string(),
            refused: change.is_none().then(|| String::from("not in night_extensions")),
            reason: None,
            link: None,
        };
        let audit_id = self.mint_id();
        self.state.batch.audits.push((audit_id, audit));
        let (result, mut phrases) = if let Some(change) = change {
            self.store_hours_override(&key, change);
            // Schedule an immediate hours check, which suspends or resumes callbacks.
            self.state.set_deadline(now, Deadline::Hours(key.0.clone(), hours.clone()));
            (ConfirmationTone::Success, Vec::new())
        } else {
            (ConfirmationTone::Error, vec![ReportPhrase::Refused])
        };
        phrases.push(if self.is_open(&key.0, hours) { ReportPhrase::NightModeOff } else { ReportPhrase::NightModeOn });
        let language = self.station_language(station);
        self.play_feature_result(id, FeatureCodeReport { language, result, phrases });
    }

    /// Sets or cancels an override, and makes the hours due for a check.
    pub(crate) fn store_hours_override(&mut self, key: &TenantKey<HoursName>, change: Option<Override>) {
        if let Some(row) = self.state.hours.get_mut(key) {
            (row.manual_override, row.check_at) = (change, self.state.meta.now);
            self.state.hours_due = Some(self.state.meta.now);
        }
        let state = match change.map(|change| change.open) {
            Some(true) => "open",
            Some(false) => "closed",
            None => "as_scheduled",
        };
        let until = change.map(|change| change.until.rfc3339());
        self.event("hours.override", &key.1, [("state", Value::from(state)), ("until", Value::from(until))]);
    }
}

/// The override that toggles between open and closed; `None` if clearing the current override has that effect. Forcing
/// the office open is never sticky, so that an employee who arrives early does not leave it open all night.
fn toggled_override(row: &HoursRow, is_sticky: bool, now: TimeMs) -> Option<Override> {
    let (open, max_until) = (!row.is_open(now), now.plus(limits::OVERRIDE_MAX_MS));
    if is_sticky && !open {
        return Some(Override { open, until: max_until });
    }
    let schedule = HoursRow { manual_override: None, ..row.clone() };
    let until = if open { schedule.next_check_at(now) } else { schedule.next_change(now).unwrap_or(max_until) };
    (schedule.is_open(now) != open).then_some(Override { open, until })
}
