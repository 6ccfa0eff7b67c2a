//! Billing periods of clients, and the CDRs that belong to them.

pub mod terms;

use jiff::tz::TimeZone;
use strowger_analytics::statistics::StatsInterval;
use strowger_model::call::cdr::CdrRow;
use strowger_model::ids::{ClientName, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::statistics::statement::{BillingTerms, StatementEntry, StatementStat};
use strowger_model::time::TimeMs;
use strowger_state::State;

#[derive(Clone, Debug)]
pub struct BillingMonth {
    pub tenant: TenantId,
    pub client: ClientName,
    /// The current site version.
    pub version: u64,
    pub zone: TimeZone,
    pub from: TimeMs,
    /// The end, exclusive.
    pub to: TimeMs,
}

impl BillingMonth {
    pub fn containing(state: &State, client: &ClientName, at: TimeMs) -> Option<Self> {
        let (tenant, site) = state.sites.iter().next()?;
        let zone = strowger_analytics::statistics::tenant_zone(state, tenant);
        let (from, to) = strowger_analytics::statistics::period_bounds(at, StatsInterval::Month, &zone);
        Some(Self { tenant: tenant.clone(), client: client.clone(), version: site.version, zone, from, to })
    }

    /// Parses a month such as `2026-11`, or `now`.
    pub fn parse(state: &State, client: &ClientName, text: &str, now: TimeMs) -> Option<Self> {
        if text == "now" {
            return Self::containing(state, client, now);
        }
        let (year, month) = text.split_once('-')?;
        let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        let is_month = year.len() == 4 && month.len() == 2 && is_number(year) && is_number(month);
        let tenant = state.sites.keys().next().filter(|_| is_month)?;
        let first = strowger_analytics::statistics::parse_time(
            &format!("{text}-01"),
            &strowger_analytics::statistics::tenant_zone(state, tenant),
        )?;
        Self::containing(state, client, first)
    }

    /// The month's name, such as `2026-11`.
    pub fn name(&self) -> String {
        strowger_analytics::statistics::format_time(self.from, &self.zone, "%Y-%m")
    }

    pub fn client_title(&self, state: &State) -> String {
        let site = state.site(&self.tenant);
        let spec = site.and_then(|site| site.clients.get(&self.client));
        spec.map_or_else(|| self.client.to_string(), |spec| spec.title.clone())
    }
}

/// The calls of a statement, or those that count towards one of its statistics.
#[derive(Clone, Debug)]
pub struct StatementCalls {
    pub tenant: TenantId,
    pub client: ClientName,
    /// Inclusive lower bound on the end of the call.
    pub from: TimeMs,
    /// Exclusive upper bound on the end of the call.
    pub to: TimeMs,
    /// The prices and targets that were in force.
    pub terms: Vec<BillingTerms>,
    stat: Option<StatementStat>,
}

impl StatementCalls {
    /// Selects the month's calls that count towards `stat`, or all of them. Reads the site versions in force during
    /// that month.
    pub fn read(rows: &dyn RowsRead, month: &BillingMonth, stat: Option<StatementStat>) -> Self {
        Self {
            tenant: month.tenant.clone(),
            client: month.client.clone(),
            from: month.from,
            to: month.to,
            terms: terms::read(rows, month),
            stat,
        }
    }

    pub fn contains(&self, row: &CdrRow) -> bool {
        let is_in_scope = row.client.as_ref() == Some(&self.client) && (self.from..self.to).contains(&row.ended_at);
        let terms = BillingTerms::effective_at(&self.terms, row.ended_at).filter(|_| is_in_scope);
        terms.is_some_and(|terms| match self.stat {
            None => true,
            Some(stat) => StatementEntry::from_cdr(row, terms).counts_toward(stat),
        })
    }
}
