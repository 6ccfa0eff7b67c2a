//! Checks that the cluster would survive the loss of any one zone.

use strowger_api::{Alarm, Node, Zone, ops};

use super::{Check, Outcome, alarms_with_remedy, check, list_if_permitted, unknown};
use crate::cli::Session;

const NAME: &str = "zones";

/// Returns `None` if the cluster has no zones, or the token's scope forbids listing them.
pub(super) fn run(session: &Session, nodes: &[Node], alarms: &[Alarm]) -> Option<Check> {
    let unzoned = nodes.iter().filter(|node| node.zone.is_none());
    let mut problems: Vec<String> = unzoned.map(|node| format!("{} has no zone", node.id)).collect();
    if problems.len() == nodes.len() {
        return None;
    }
    problems.extend(alarms_with_remedy(alarms, "SW1239"));
    Some(match list_if_permitted(session, ops::zone_list()) {
        Ok(zones) => assess(&zones?, problems).needs_leader(nodes).needs_quorum(alarms),
        Err(failure) => unknown(NAME, failure.to_string()),
    })
}

fn assess(zones: &[Zone], problems: Vec<String>) -> Check {
    let findings: Vec<String> = zones.iter().filter_map(loss_impact).chain(problems).collect();
    if !findings.is_empty() {
        return check(NAME, &[findings.join("; ")], String::new()).with_severity(Outcome::Warning);
    }
    if zones.iter().any(|zone| zone.recordings_at_risk.is_none() || zone.attachments_at_risk.is_none()) {
        let reason = "quorum and service survive the loss of any one zone; the file replica count timed out";
        return unknown(NAME, reason.to_owned());
    }
    let names: Vec<&str> = zones.iter().map(|zone| zone.name.as_str()).collect();
    let names = names.join(", ");
    check(NAME, &[], format!("the cluster survives the loss of any one of {names}"))
}

/// Describes the impact of losing a zone, if any.
fn loss_impact(zone: &Zone) -> Option<String> {
    let mut losses = Vec::new();
    if zone.loses_quorum {
        losses.push(format!("quorum ({} of {} voters left)", zone.voters_left, zone.voters));
    }
    if !zone.addresses_at_risk.is_empty() {
        losses.push(format!("service ({})", zone.addresses_at_risk.join(", ")));
    }
    let files = [
        ("recordings", zone.recordings_at_risk),
        ("voicemails", zone.voicemails_at_risk),
        ("attachments and faxes", zone.attachments_at_risk),
    ];
    let files: Vec<String> = files
        .iter()
        .filter_map(|(kind, count)| Some(format!("{kind}: {}", count.filter(|count| *count > 0)?)))
        .collect();
    if !files.is_empty() {
        losses.push(format!("data ({})", files.join(", ")));
    }
    (!losses.is_empty()).then(|| format!("losing {} would cost {}", zone.name, losses.join(" and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_zones_at_risk_are_reported() {
        let safe = |name: &str| Zone {
            name: name.to_owned(),
            recordings_at_risk: Some(0),
            attachments_at_risk: Some(0),
            ..Zone::default()
        };
        let assess_with_south = |north| assess(&[north, safe("south")], Vec::new());
        assert_eq!(assess_with_south(safe("north")).outcome, Outcome::Passed);
        let uncounted = Zone { recordings_at_risk: None, ..safe("north") };
        assert_eq!(assess_with_south(uncounted).outcome, Outcome::Unknown);
        let result = assess_with_south(Zone {
            voters: 3,
            voters_left: 1,
            loses_quorum: true,
            voicemails_at_risk: Some(4),
            ..safe("north")
        });
        assert_eq!(result.outcome, Outcome::Warning);
        assert_eq!(result.detail, "losing north would cost quorum (1 of 3 voters left) and data (voicemails: 4)");
    }
}
