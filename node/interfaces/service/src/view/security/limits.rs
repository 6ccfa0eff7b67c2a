//! API views of outbound call limits and banned sources.

use strowger_api as api;
use strowger_model::call::Caller;
use strowger_model::ids::{HoursName, TenantId, TrunkName};
use strowger_model::limits::OUTBOUND_CALLS;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::security::ban::BanRow;
use strowger_model::security::spending::{Limit, LimitHit, Payer, PeriodSpend, SpendingRow};
use strowger_model::site::{LimitSpec, Site};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_site::call_limits::{barring_reason, format_amount};
use strowger_state::State;

use crate::view::count;
use crate::view::operations::alarms::Finding;

/// All payers of outbound calls, with their limits.
fn payers(site: &Site) -> impl Iterator<Item = (Payer, &LimitSpec)> {
    let extensions = site.extensions.iter();
    let extensions = extensions.map(|(name, spec)| (Payer::Extension(name.clone()), &spec.limits));
    let clients = site.clients.iter();
    let clients = clients.map(|(name, spec)| (Payer::Client(name.clone()), &spec.limits));
    let trunks = site.trunks.iter();
    let trunks = trunks.map(|(name, spec)| (Payer::Trunk(name.clone()), &spec.limits));
    extensions.chain(clients).chain(trunks)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LimitSelection {
    All,
    /// Limits that are explicitly configured or in use.
    ConfiguredOrInUse,
}

/// A payer's numeric limits.
fn payer_limits(
    state: &State,
    site: &Site,
    (payer, spec): (&Payer, &LimitSpec),
    (selection, now): (LimitSelection, TimeMs),
) -> Vec<api::Limit> {
    let key = (site.tenant.clone(), payer.clone());
    let row = state.spending.get(&key);
    let at = site.tariff.periods(now);
    let day = row.map_or(PeriodSpend::default(), |row| row.day.in_period(at.day));
    let month = row.map_or(PeriodSpend::default(), |row| row.month.in_period(at.month));
    let (calls, calls_max) = match payer {
        Payer::Extension(name) => {
            let configured = site.extensions.get(name).and_then(|configured| configured.calls_out);
            let calls = count(state.outbound_call_count(&(site.tenant.clone(), name.clone())));
            // Every extension has the default limit, so it is listed only while in use.
            let is_listed = |max: &u32| selection == LimitSelection::All || *max != OUTBOUND_CALLS || calls > 0;
            (calls, configured.filter(is_listed))
        }
        Payer::Client(_) | Payer::Trunk(_) => (row.map_or(0, |row| u64::from(row.calls)), spec.calls),
    };
    let started = row.map_or(0, |row| u64::from(row.calls_last_hour(now)));
    let reached_at = |limit: Limit| {
        let hits = row.into_iter().flat_map(|row| &row.hits);
        let mut matching = hits.filter(|hit| hit.limit == limit);
        matching.next_back().map(|hit| hit.at.into())
    };
    let render = |limit: Limit| {
        let (used, max) = match limit {
            Limit::Calls => (calls, calls_max.map(u64::from)),
            Limit::CallsPerHour => (started, spec.calls_per_hour.map(u64::from)),
            Limit::MinutesPerDay => (day.minutes, spec.minutes_per_day),
            Limit::MinutesPerMonth => (month.minutes, spec.minutes_per_month),
            Limit::CostPerDay => (day.cost, spec.cost_per_day),
            Limit::CostPerMonth => (month.cost, spec.cost_per_month),
            Limit::Numbers | Limit::Hours | Limit::Price => return None,
        };
        let is_money = matches!(limit, Limit::CostPerDay | Limit::CostPerMonth);
        let text = |number: u64| {
            if is_money { format_amount(number) } else { number.to_string() }
        };
        Some(api::Limit {
            subject: payer.to_string(),
            limit: limit.as_str().to_owned(),
            used: text(used),
            max: text(max?),
            reached_at: reached_at(limit),
        })
    };
    Limit::COUNTED.into_iter().filter_map(render).collect()
}

/// All outbound call limits that are explicitly configured or in use.
pub fn limits(state: &State, now: TimeMs) -> Vec<api::Limit> {
    let sites = state.sites.values().map(|row| &row.site);
    let all = sites.flat_map(|site| {
        payers(site).flat_map(move |(payer, spec)| {
            payer_limits(state, site, (&payer, spec), (LimitSelection::ConfiguredOrInUse, now))
        })
    });
    all.collect()
}

/// A payer's limits, with the calls that they rejected or disconnected. `None` if the site has no such payer.
pub fn limit_report(state: &State, tenant: &TenantId, payer: Payer, now: TimeMs) -> Option<api::LimitReport> {
    let site = state.site(tenant)?;
    let key = (tenant.clone(), payer);
    let spec = state.limits_of(&key)?;
    let hits = state.spending.get(&key).into_iter();
    let hits = hits.flat_map(|row| row.hits.iter().rev());
    let call = |hit: &LimitHit| api::LimitedCall {
        at: hit.at.into(),
        call: hit.call.into(),
        to: hit.to.clone(),
        limit: hit.limit.as_str().to_owned(),
        outcome: if hit.was_cut_off { "ended" } else { "refused" }.to_owned(),
    };
    Some(api::LimitReport {
        subject: key.1.to_string(),
        currency: site.tariff.currency.clone(),
        limits: payer_limits(state, site, (&key.1, spec), (LimitSelection::All, now)),
        calls: hits.map(call).collect(),
    })
}

fn payer_label(payer: &Payer) -> String {
    payer.to_string().replacen(':', " ", 1)
}

/// Findings for limits that have recently rejected or disconnected calls.
pub(crate) fn findings(state: &State, now: TimeMs) -> Vec<Finding> {
    let finding = |row: &SpendingRow| {
        let hits = row.alarming_hits(now);
        let (first, last) = (hits.first()?, hits.last()?);
        let what = format!(
            "{} {}; calls rejected or disconnected in the last hour: {}",
            payer_label(&row.payer),
            strowger_api::reword(last.limit.description()),
            hits.len()
        );
        let next = format!(
            "review the calls with `strowger limit show {}`; if they are unauthorised, change the \
             phone's password",
            row.payer
        );
        let finding = Finding::new(code::LIMIT_REACHED, &row.payer, what, &next);
        Some(finding.warning().since(first.at))
    };
    state.spending.values().filter_map(finding).collect()
}

/// Describes the limit that would reject an outbound call over these trunks. `is_open` evaluates business hours at the
/// time of the call.
pub(crate) fn rejection_reason(
    state: &State,
    site: &Site,
    from: &Caller,
    (destination, trunks): (&Destination, &[api::RouteTrunk]),
    is_open: impl Fn(&HoursName) -> bool,
) -> Option<String> {
    let Destination::Trunk { number, .. } = destination else {
        return None;
    };
    let extension = from.extension.as_ref();
    let extension = extension.and_then(|extension| site.extensions.get(extension));
    let hours = extension.and_then(|extension| extension.limits.hours.as_ref());
    if let Some(hours) = hours.filter(|hours| !is_open(hours)) {
        return Some(format!("the extension may not make outbound calls at this time (`outbound_hours`: {hours})"));
    }
    let describe = |payer: &Payer, limit: Limit| {
        let (name, description, key) = (payer_label(payer), strowger_api::reword(limit.description()), limit.as_str());
        if limit == Limit::Numbers {
            let reason = barring_reason(site, number);
            return format!("{name} may not call this number: {reason} (`{key}`)");
        }
        format!("{name} {description} (`{key}`)")
    };
    // Hours were checked above, for the requested time.
    let reached = state.predict_limit(&site.tenant, from, number);
    if let Some((payer, limit)) = reached.filter(|(_, limit)| *limit != Limit::Hours) {
        return Some(describe(&payer, limit));
    }
    let trunk_reason = |trunk: &api::RouteTrunk| {
        let key = (site.tenant.clone(), TrunkName::from(trunk.name.as_str()));
        let limit = state.trunk_limit(&key, number)?;
        Some(describe(&Payer::Trunk(key.1), limit))
    };
    let reached: Option<Vec<String>> = trunks.iter().map(trunk_reason).collect();
    reached.and_then(|reached| reached.into_iter().next())
}

pub fn bans(state: &State) -> Vec<api::Ban> {
    let ban = |row: &BanRow| api::Ban {
        source: row.name(),
        account: Some(row.account.clone()).filter(|account| !account.is_empty()),
        level: row.level.as_str().to_owned(),
        trigger: row.cause.as_str().to_owned(),
        reason: Some(row.reason.clone()).filter(|reason| !reason.is_empty()),
        count: row.count,
        node: row.node.into(),
        since_at: row.since.into(),
        until_at: row.until.into(),
    };
    state.bans.values().map(ban).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use jiff::tz::TimeZone;
    use strowger_model::site::row::SiteRow;

    use super::*;
    use crate::view::pbx::route::RouteDryRun;

    const SITE: &str = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
area = "30"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[extension]]
range = "1001"
minutes_per_day = 10
[[extension]]
range = "1002"
cost_per_day = "1.50"
[[extension]]
range = "1003"
hours_out = "office"
[[trunk]]
name = "telco"
destinations = ["sip:192.0.2.50:5060"]
countries = ["AT"]
[[route]]
prefix = "0"
trunk = "telco"
"#;

    const MONDAY: &str = "2026-11-23T12:00:00Z";

    fn parse_time(text: &str) -> TimeMs {
        strowger_analytics::statistics::parse_time(text, &TimeZone::UTC).expect("a time")
    }

    fn fixture() -> (State, Arc<Site>) {
        let read = strowger_site::read("site.toml", SITE, &BTreeMap::new());
        let site = Arc::new(read.expect("valid").site);
        let mut state = State::default();
        state.sites.insert(Arc::new(SiteRow {
            ownership_history: Arc::default(),
            delegated_routes: [].into(),
            preview: None,
            version: 1,
            applied_at: TimeMs(0),
            site: Arc::clone(&site),
            text: String::new(),
        }));
        (state, site)
    }

    #[test]
    fn route_test_names_the_rejecting_limit() {
        let (state, site) = fixture();
        for (from, to, at, expected) in [
            ("1001", "030123450", MONDAY, None),
            ("1001", "0043123456", MONDAY, Some("number: it is an international number (")),
            ("1001", "09001234567", MONDAY, Some("number: it is a premium-rate number (")),
            ("1002", "030123450", MONDAY, Some("[[rate]]")),
            ("1003", "030123450", MONDAY, None),
            ("1003", "030123450", "2026-11-24T12:00:00Z", Some("`outbound_hours`")),
        ] {
            let route = RouteDryRun::new(&site, from, to, parse_time(at)).evaluate(&state, &site);
            let rejection = route.rejection.unwrap_or_default();
            let is_match = expected.map_or(rejection.is_empty(), |expected| rejection.contains(expected));
            assert!(is_match, "{from} {to}: {rejection}");
        }
    }

    #[test]
    fn limits_are_listed_with_usage() {
        let (mut state, site) = fixture();
        let now = parse_time(MONDAY);
        let mut row = SpendingRow::new(site.tenant.clone(), Payer::Extension("1001".into()));
        row.day = PeriodSpend { period: site.tariff.periods(now).day, minutes: 3, cost: 0 };
        state.spending.insert(row);
        let all = limits(&state, now);
        let listed = all.iter().map(|limit| (&*limit.subject, &*limit.limit, &*limit.used, &*limit.max));
        let expected =
            [("extension:1001", "minutes_per_day", "3", "10"), ("extension:1002", "cost_per_day", "0.00", "1.50")];
        assert_eq!(listed.collect::<Vec<_>>(), expected);
        let payer = Payer::Extension("1003".into());
        let report = limit_report(&state, &site.tenant, payer, now).expect("an extension");
        let listed = report.limits.iter().map(|limit| (&*limit.limit, &*limit.max));
        assert_eq!(listed.collect::<Vec<_>>(), [("calls_out", "4")], "the default limit");
    }
}
