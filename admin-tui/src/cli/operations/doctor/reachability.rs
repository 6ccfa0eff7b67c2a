//! Reachability checks, based on node alarms: registrations, call audio and inbound calls.

use strowger_api::{Alarm, CallAudioQuality};

use super::{Check, Outcome, check, with_remedy};

/// Reports a mass loss of registrations, and phones whose service address is gone.
pub(super) fn check_registrations(alarms: &[Alarm]) -> Check {
    let fine = "no mass loss of registrations";
    told_in(alarms, &["SW0645", "SW0647"], ("phones stay registered", fine))
}

/// Reports calls with one-way or no audio. Those that raise no alarm, such as calls from a single host, are a warning.
pub(super) fn check_call_audio(alarms: &[Alarm], calls: &[CallAudioQuality]) -> Check {
    let (name, fine) = ("talks have sound", "no calls with missing audio");
    let told = told_in(alarms, &["SW0644", "SW0636"], (name, fine));
    let lacks = |call: &&CallAudioQuality| !call.no_sound_from.is_empty() || !call.no_sound_to.is_empty();
    let silent = calls.iter().filter(lacks).count();
    if told.outcome != Outcome::Fine || silent == 0 {
        return told;
    }
    let all = calls.len();
    let what = format!("one-way or no audio on {silent} of {all} active calls; see `strowger call list`");
    check(name, &[what], String::new()).counts_as(Outcome::Warning)
}

/// Reports inbound calls that are rejected, usually because the site lacks a carrier's address or number, or that get
/// no response at a service address. A node without quorum or with a full disk also rejects them.
pub(super) fn check_inbound_calls(alarms: &[Alarm]) -> Check {
    let codes = ["SW0654", "SW0655", "SW0646", "SW0635", "SW0623", "SW0605", "SW0126"];
    let fine = "no recent rejections";
    told_in(alarms, &codes, ("callers reach your numbers", fine))
}

/// Builds a check from the alarms with these codes. It fails if one is critical, and is a warning otherwise.
fn told_in(alarms: &[Alarm], codes: &[&str], (name, fine): (&'static str, &str)) -> Check {
    let is_critical = |alarm: &Alarm| codes.contains(&alarm.code.as_str()) && alarm.severity != "warning";
    let told: Vec<String> = codes.iter().flat_map(|code| with_remedy(alarms, code)).collect();
    let found = check(name, &told, fine.to_owned());
    if alarms.iter().any(is_critical) { found } else { found.counts_as(Outcome::Warning) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_that_fail_without_a_trace_are_found() {
        let found = |check: fn(&[Alarm]) -> Check, code: &str, severity: &str| {
            let alarm = Alarm {
                severity: severity.to_owned(),
                code: code.to_owned(),
                what: "it fails".to_owned(),
                next: "mend it".to_owned(),
                ..Alarm::default()
            };
            let fine = check(&[]).outcome;
            let found = check(&[alarm]);
            (fine, found.outcome, found.detail)
        };
        let told = |outcome| (Outcome::Fine, outcome, "it fails; mend it".to_owned());
        let (warning, wrong) = (told(Outcome::Warning), told(Outcome::Wrong));
        let sound = |alarms: &[Alarm]| check_call_audio(alarms, &[]);
        assert_eq!(found(sound, "SW0644", "critical"), wrong);
        assert_eq!(found(sound, "SW0636", "warning"), warning);
        assert_eq!(found(check_registrations, "SW0645", "critical"), wrong);
        assert_eq!(found(check_registrations, "SW0645", "warning"), warning);
        assert_eq!(found(check_inbound_calls, "SW0646", "warning"), warning);
    }

    #[test]
    fn silent_call_is_a_warning_without_an_alarm() {
        let mut calls = [CallAudioQuality::default(), CallAudioQuality::default()];
        assert_eq!(check_call_audio(&[], &calls).outcome, Outcome::Fine);
        calls[1].no_sound_from.push("2000".to_owned());
        let found = check_call_audio(&[], &calls);
        assert_eq!(found.outcome, Outcome::Warning);
        assert!(found.detail.contains("1 of 2"), "{}", found.detail);
    }
}
