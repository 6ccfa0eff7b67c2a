//! Case counts by type, product, owner or client, which show what drives call volume.

use std::collections::BTreeMap;

use jiff::civil;
use strowger_types::named_enum;

use super::index::{CaseSubset, for_each_case};
use super::{Case, UNASSIGNED};
use crate::crm::customer::text_of;
use crate::ports::RowsRead;
use crate::site::Site;
use crate::time::TimeMs;

named_enum! {
    /// The dimension by which cases are grouped.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
    pub enum CountBy {
        #[default]
        Kind = "kind",
        /// The linked product.
        Product = "product",
        Owner = "owner",
        Client = "client",
    }
}

impl CountBy {
    /// The group that a case is counted in; empty if it has none.
    fn group_key(self, site: &Site, case: &Case) -> String {
        let content = &case.content;
        match self {
            Self::Kind => content.kind.to_string(),
            Self::Product => {
                let spec = site.case_kind(&content.kind);
                let product = spec.and_then(|spec| case.product(spec));
                product.unwrap_or_default().to_owned()
            }
            Self::Owner => {
                let owner = content.owner.as_ref();
                owner.map_or_else(|| UNASSIGNED.to_owned(), ToString::to_string)
            }
            Self::Client => text_of(content.client.as_ref()),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DayCount {
    pub opened: u64,
    pub closed: u64,
}

/// The counts of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CaseCount {
    pub open: u64,
    pub overdue: u64,
    /// Cases opened and closed during the period, by day.
    pub days: BTreeMap<civil::Date, DayCount>,
}

/// Counts open cases, and those opened or closed in `from..to`. Returns `None` if that would scan more than `max`
/// cases.
pub fn count_cases(
    rows: &(impl RowsRead + ?Sized),
    site: &Site,
    by: CountBy,
    (from, to): (TimeMs, TimeMs),
    max: usize,
    predicate: impl Fn(&Case) -> bool,
) -> Option<BTreeMap<String, CaseCount>> {
    let mut groups: BTreeMap<String, CaseCount> = BTreeMap::new();
    let clock = site.clock(to);
    let mut budget = max;
    for subset in [CaseSubset::Open, CaseSubset::Opened(from, to), CaseSubset::Closed(from, to)] {
        let mut is_within_budget = true;
        for_each_case(rows, &site.tenant, subset, |case| {
            is_within_budget = budget > 0;
            budget = budget.saturating_sub(1);
            if !is_within_budget || !predicate(case) {
                return is_within_budget;
            }
            let counts = groups.entry(by.group_key(site, case)).or_default();
            let time = match subset {
                CaseSubset::Open => {
                    counts.open += 1;
                    counts.overdue += u64::from(case.is_overdue());
                    None
                }
                CaseSubset::Opened(..) => Some(case.opened_at),
                CaseSubset::Closed(..) => case.closed_at,
            };
            if let Some(day) = time.and_then(|time| clock.calendar_day(time)) {
                let count = counts.days.entry(day).or_default();
                match subset {
                    CaseSubset::Closed(..) => count.closed += 1,
                    CaseSubset::Open | CaseSubset::Opened(..) => count.opened += 1,
                }
            }
            true
        });
        if !is_within_budget {
            return None;
        }
    }
    Some(groups)
}
