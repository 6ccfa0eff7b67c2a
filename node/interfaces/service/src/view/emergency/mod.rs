//! Alarms for extensions that have called emergency services, so that staff can attend and meet the responders.

use strowger_model::limits::EMERGENCY_CALLED_BACK_MS;
use strowger_model::security::usage::UsageRow;
use strowger_model::time::TimeMs;
use strowger_platform::fault::code;
use strowger_state::State;

use super::operations::alarms::Finding;

/// One alarm per extension, for the duration of the emergency callback window.
pub(super) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let found = |row: &UsageRow| {
        let at = row.emergency_at?;
        if now.since(at) >= EMERGENCY_CALLED_BACK_MS {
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
    state.usage.values().filter_map(found).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarm_says_how_often_help_was_called() {
        let mut state = State::default();
        let begun = TimeMs(7_000_000);
        let mut row = UsageRow::new("t".into(), "1001".into(), begun);
        let mut told = |at: TimeMs| {
            row.begin_emergency(at);
            state.usage.insert(row.clone());
            let found = findings(&state, at).into_iter().next();
            found.map(|one| one.what).unwrap_or_default()
        };
        let once = "extension 1001 called emergency services";
        assert_eq!(told(begun), once);
        let again = begun.plus(60_000);
        assert_eq!(told(again), "extension 1001 called emergency services 2 times");
        assert_eq!(told(again.plus(EMERGENCY_CALLED_BACK_MS)), once);
    }

    #[test]
    fn call_for_help_is_shown_for_an_hour() {
        let mut state = State::default();
        let begun = TimeMs(7_000_000);
        for (extension, emergency_at) in [("1001", Some(begun)), ("1002", None)] {
            let row = UsageRow::new("t".into(), extension.into(), begun);
            state.usage.insert(UsageRow { emergency_at, ..row });
        }
        let shown = |after: u64| {
            let found = findings(&state, begun.plus(after));
            found.into_iter().map(|one| one.what).collect::<Vec<_>>()
        };
        let wanted = "extension 1001 called emergency services";
        assert_eq!(shown(0), [wanted]);
        assert_eq!(shown(EMERGENCY_CALLED_BACK_MS - 1), [wanted]);
        assert!(shown(EMERGENCY_CALLED_BACK_MS).is_empty());
    }
}
