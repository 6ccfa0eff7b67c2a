//! The predictive dialer's live statistics and compliance report.

use strowger_api as api;
use strowger_model::ids::{CampaignName, TenantKey};
use strowger_model::limits::{COMPLIANCE_DAYS, DAY_MS};
use strowger_model::outbound::compliance::ComplianceRow;
use strowger_model::site::DiallingMode;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::view::count;
use crate::view::operations::alarms::Finding;

/// The live statistics of a predictive campaign.
pub(crate) fn live_stats(state: &State, key: &TenantKey<CampaignName>, today: u32) -> Option<api::Dialer> {
    let spec = state.campaign_spec(key).filter(|spec| spec.dialling_mode == DiallingMode::Predictive)?;
    let dialer = state.campaigns.get(key).map(|row| &row.dialer);
    let (answered, abandoned) = dialer.map_or((0, 0), |dialer| dialer.counts_on(today));
    Some(api::Dialer {
        ringing: dialer.map_or(0, |dialer| count(dialer.overdial.len())),
        surplus_allowed: state.overdial_budget(key),
        ready_agents: count(state.ready_for_campaign(key).len()),
        answered,
        abandoned,
        abandon_percent: percent(abandoned, answered),
        abandon_max_percent: spec.dialer.abandon_max_percent.into(),
    })
}

/// Campaigns above their abandon limit, and lists that are held for their invalid numbers.
pub(crate) fn findings(state: &State) -> Vec<Finding> {
    let mut found = Vec::new();
    for (key, row) in state.campaigns.iter() {
        let Some((site, spec)) = state.site(&key.0).zip(state.campaign_spec(key)) else {
            continue;
        };
        let (answered, abandoned) = row.dialer.counts_on(site.tariff.periods(state.meta.now).day);
        let (name, limit) = (&key.1, spec.dialer.abandon_max_percent);
        if abandoned * 100 > answered * u64::from(limit) {
            let what = format!(
                "campaign {name} has abandoned {abandoned} of {answered} answered calls, above its limit of {limit}%"
            );
            let next = "it dials progressively until the rate is within the limit; see `strowger campaign compliance`";
            found.push(Finding::new(code::ABANDON_LIMIT_EXCEEDED, name, what, next).warning());
        }
    }
    for (id, open) in state.held_lists() {
        if let Some(list) = state.lead_lists.values().find(|list| list.id == id && list.counts.tasks.remaining() > 0) {
            let what = format!("list {} of campaign {} is held: {}", list.name, list.campaign, open.reason);
            let next = "check the list's numbers; if they are valid, contact the carrier";
            found.push(Finding::new(code::LIST_HELD, &list.campaign, what, next).since(open.since).warning());
        }
    }
    found
}

/// The compliance report for these days: by period, or else by day.
pub fn compliance(days: &[ComplianceRow], is_daily: bool) -> Vec<api::Compliance> {
    let groups = days.chunk_by(|compliance, next| !is_daily && compliance.period == next.period);
    let lines = groups.map(|days| {
        let mut sum = ComplianceRow::default();
        for day in days {
            sum += *day;
        }
        let (first, last) = if is_daily { (sum.day, sum.day) } else { (sum.period, sum.period + COMPLIANCE_DAYS - 1) };
        let is_within = sum.abandoned * 100 <= sum.answered * u64::from(sum.limit_percent);
        api::Compliance {
            first_day: date(first),
            last_day: date(last),
            dialled: sum.dialled,
            answered: sum.answered,
            abandoned: sum.abandoned,
            abandon_percent: percent(sum.abandoned, sum.answered),
            abandon_max_percent: sum.limit_percent.into(),
            within_limit: (!is_daily).then_some(is_within),
            messages: sum.messages,
            interrupted: sum.interrupted,
            machines: sum.machines,
        }
    });
    lines.collect()
}

/// A percentage, rounded up so that an exceeded limit never appears to be met.
pub(super) fn percent(part: u64, total: u64) -> Option<f64> {
    let hundredths = (total > 0).then(|| (part * 10_000).div_ceil(total))?;
    Some(f64::from(u32::try_from(hundredths).ok()?) / 100.0)
}

fn date(day: u32) -> String {
    let mut text = TimeMs(u64::from(day) * DAY_MS).rfc3339();
    text.truncate("2026-01-01".len());
    text
}

#[cfg(test)]
mod tests {
    use strowger_kit::site::{site, tenant};
    use strowger_kit::world::World;
    use strowger_model::outbound::campaign::CampaignRow;
    use strowger_model::site::CampaignSpec;

    use super::*;

    #[test]
    fn abandon_rate_above_the_limit_raises_an_alarm() {
        let (mut site, mut spec) = (site(), CampaignSpec::default());
        spec.dialer.abandon_max_percent = 25;
        site.records.campaigns.insert("offer".into(), spec);
        let site_row = World::with_site(site).state(|state| state.first_site().cloned()).expect("a site");
        for (answered, expected) in [(4, None), (3, Some(code::ABANDON_LIMIT_EXCEEDED))] {
            let (mut state, mut row) = (State::default(), CampaignRow::new(tenant(), "offer".into()));
            (row.dialer.answered, row.dialer.abandoned) = (answered, 1);
            state.sites.insert(site_row.clone());
            state.campaigns.insert(row);
            assert_eq!(findings(&state).first().map(|finding| finding.code.as_str()), expected);
        }
    }
}
