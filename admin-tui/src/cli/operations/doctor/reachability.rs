//! Reachability checks, based on node alarms: registrations, call audio and inbound calls.

use strowger_api::{Alarm, CallAudioQuality};

use super::{Check, Outcome, alarms_with_remedy, check, unknown};

/// Reports a mass loss of registrations, and phones whose service address is gone.
pub(super) fn check_registrations(alarms: &[Alarm]) -> Check {
    let ok_detail = "no mass loss of registrations";
    check_alarm_codes(alarms, &["SW0645", "SW0647"], ("phones stay registered", ok_detail))
}

/// Reports calls with one-way or no audio. Those that raise no alarm, such as calls from a single host, are a warning.
pub(super) fn check_call_audio(alarms: &[Alarm], calls: Option<&[CallAudioQuality]>) -> Check {
    let (name, ok_detail) = ("talks have sound", "no calls with missing audio");
    let from_alarms = check_alarm_codes(alarms, &["SW0644", "SW0636"], (name, ok_detail));
    let lacks_audio = |call: &&CallAudioQuality| !call.no_audio_from.is_empty() || !call.no_audio_to.is_empty();
    if from_alarms.outcome != Outcome::Passed {
        return from_alarms;
    }
    let Some(calls) = calls else {
        return unknown(name, "this token may not list calls".to_owned());
    };
    let silent = calls.iter().filter(lacks_audio).count();
    if silent == 0 {
        return from_alarms;
    }
    let total = calls.len();
    let warning = format!("one-way or no audio on {silent} of {total} active calls; see `strowger call list`");
    check(name, &[warning], String::new()).with_severity(Outcome::Warning)
}

/// Reports inbound calls that are rejected, usually because the site lacks a carrier's address or number, or that get
/// no response at a service address. A node also rejects them without quorum, with a full disk or under overload.
pub(super) fn check_inbound_calls(alarms: &[Alarm]) -> Check {
    let codes = ["SW0654", "SW0655", "SW0646", "SW0635", "SW0623", "SW0605", "SW0126", "SW0649"];
    let ok_detail = "no recent rejections";
    check_alarm_codes(alarms, &codes, ("callers reach your numbers", ok_detail))
}

/// Builds a check from the alarms with these codes. It fails if one is critical, and is a warning otherwise.
pub(super) fn check_alarm_codes(alarms: &[Alarm], codes: &[&str], (name, ok_detail): (&'static str, &str)) -> Check {
    let is_critical = |alarm: &Alarm| codes.contains(&alarm.code.as_str()) && alarm.severity != "warning";
    let problems: Vec<String> = codes.iter().flat_map(|code| alarms_with_remedy(alarms, code)).collect();
    let result = check(name, &problems, ok_detail.to_owned());
    if alarms.iter().any(is_critical) { result } else { result.with_severity(Outcome::Warning) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alarm_severity_determines_check_outcome() {
        let run = |check: fn(&[Alarm]) -> Check, code: &str, severity: &str| {
            let alarm = Alarm {
                severity: severity.to_owned(),
                code: code.to_owned(),
                what: "it fails".to_owned(),
                next: "mend it".to_owned(),
                ..Alarm::default()
            };
            let baseline = check(&[]).outcome;
            let result = check(&[alarm]);
            (baseline, result.outcome, result.detail)
        };
        let expected = |outcome| (Outcome::Passed, outcome, "it fails; mend it".to_owned());
        let (warning, failed) = (expected(Outcome::Warning), expected(Outcome::Failed));
        let audio = |alarms: &[Alarm]| check_call_audio(alarms, Some(&[]));
        assert_eq!(run(audio, "SW0644", "critical"), failed);
        assert_eq!(run(audio, "SW0636", "warning"), warning);
        assert_eq!(run(check_registrations, "SW0645", "critical"), failed);
        assert_eq!(run(check_registrations, "SW0645", "warning"), warning);
        assert_eq!(run(check_inbound_calls, "SW0646", "warning"), warning);
    }

    #[test]
    fn silent_call_is_a_warning_without_an_alarm() {
        let mut calls = [CallAudioQuality::default(), CallAudioQuality::default()];
        assert_eq!(check_call_audio(&[], Some(&calls)).outcome, Outcome::Passed);
        calls[1].no_audio_from.push("2000".to_owned());
        let result = check_call_audio(&[], Some(&calls));
        assert_eq!(result.outcome, Outcome::Warning);
        assert!(result.detail.contains("1 of 2"), "{}", result.detail);
    }
}
