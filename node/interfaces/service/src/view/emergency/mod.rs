//! Alarms for extensions that have called emergency services, so that staff can attend and meet the responders.

use strowger_model::limits::EMERGENCY_CALLBACK_WINDOW_MS;
use strowger_model::security::usage::UsageRow;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::operations::alarms::Finding;

/// One alarm per extension, for the duration of the emergency callback window.
pub(super) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let finding = |row: &UsageRow| {
        let at = row.emergency_at?;
        if now.since(at) >= EMERGENCY_CALLBACK_WINDOW_MS {
            return None;
        }
        let id = &row.extension;
        let site = state.site(&row.tenant);
        let spec = site.and_then(|site| site.extensions.get(id));
        let name = spec.and_then(|spec| spec.name.as_ref());
        let name = name.map_or_else(String::new, |name| format!(" ({name})"));
        let called = match row.emergencies {
            0 | 1 => "emergency services".to_owned(),
            times => format!("emergency services {times} times"),
        };
        let what = format!("extension {id}{name} called {called}");
        let next = "send someone to the caller, and someone to the entrance to meet the responders";
        Some(Finding::new(code::EMERGENCY_CALL, id, what, next).since(at))
    };
    state.usage.values().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarm_counts_repeated_emergency_calls() {
        let mut state = State::default();
        let started = TimeMs(7_000_000);
        let mut row = UsageRow::new("t".into(), "1001".into(), started);
        let mut alarm_after_call = |at: TimeMs| {
            row.begin_emergency(at);
            state.usage.insert(row.clone());
            let found = findings(&state, at).into_iter().next();
            found.map(|finding| finding.what).unwrap_or_default()
        };
        let once = "extension 1001 called emergency services";
        assert_eq!(alarm_after_call(started), once);
        let second = started.plus(60_000);
        assert_eq!(alarm_after_call(second), "extension 1001 called emergency services 2 times");
        assert_eq!(alarm_after_call(second.plus(EMERGENCY_CALLBACK_WINDOW_MS)), once);
    }

    #[test]
    fn emergency_alarm_lasts_an_hour() {
        let mut state = State::default();
        let started = TimeMs(7_000_000);
        for (extension, emergency_at) in [("1001", Some(started)), ("1002", None)] {
            let row = UsageRow::new("t".into(), extension.into(), started);
            state.usage.insert(UsageRow { emergency_at, ..row });
        }
        let alarms_after = |after: u64| {
            let found = findings(&state, started.plus(after));
            found.into_iter().map(|finding| finding.what).collect::<Vec<_>>()
        };
        let expected = "extension 1001 called emergency services";
        assert_eq!(alarms_after(0), [expected]);
        assert_eq!(alarms_after(EMERGENCY_CALLBACK_WINDOW_MS - 1), [expected]);
        assert!(alarms_after(EMERGENCY_CALLBACK_WINDOW_MS).is_empty());
    }
}
