//! Describes a service level formula in words, for reports to print beside the value. Companies use different
//! denominators, so a reader might otherwise assume the wrong formula.

use strowger_model::statistics::counters::Formula;

use super::ServiceLevelRule;

/// Formats as seconds, with a fraction only if needed.
fn seconds(ms: u64) -> String {
    match ms % 1_000 {
        0 => format!("{} s", ms / 1_000),
        rest => format!("{}.{rest:03} s", ms / 1_000),
    }
}

/// Describes the numerator and denominator.
pub(super) fn service_level(rule: ServiceLevelRule) -> String {
    let within = rule
        .target_ms
        .map_or_else(|| "within the queue's target".to_owned(), |target| format!("within {}", seconds(target)));
    let short = rule
        .short_ms
        .map_or_else(|| "within the short-abandon threshold".to_owned(), |short| format!("within {}", seconds(short)));
    match rule.formula {
        Formula::A => format!("answered {within}, divided by all answered"),
        Formula::B => {
            format!("answered or abandoned {within}, divided by all answered or abandoned")
        }
        Formula::C => {
            format!("answered {within}, divided by all offered except those abandoned {short}")
        }
        Formula::D => format!("answered {within}, divided by all offered"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn description_names_numerator_and_denominator() {
        let rule = |formula, target_ms, short_ms| ServiceLevelRule { formula, target_ms, short_ms };
        for (rule, expected) in [
            (
                rule(Formula::C, Some(20_000), Some(5_000)),
                "answered within 20 s, divided by all offered except those abandoned within 5 s",
            ),
            (rule(Formula::D, None, None), "answered within the queue's target, divided by all offered"),
            (rule(Formula::A, Some(1_500), None), "answered within 1.500 s, divided by all answered"),
        ] {
            assert_eq!(service_level(rule), expected);
        }
    }
}
