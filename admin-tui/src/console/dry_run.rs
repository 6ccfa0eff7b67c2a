//! Campaign dry run. The server evaluates a few thousand customers per request; the pages are accumulated here until
//! all have been evaluated.

use strowger_api::{CampaignDryRun, ops};

use crate::limits;

/// One page of a dry run.
#[derive(Clone, Debug, PartialEq)]
pub struct DryRunPage {
    /// The request path.
    pub path: String,
    pub result: CampaignDryRun,
}

#[derive(Clone, Debug, Default)]
pub struct DryRunProgress {
    pub campaign: String,
    /// Totals of all pages so far.
    pub totals: CampaignDryRun,
    /// The next page's path; `None` when complete.
    next: Option<String>,
}

impl DryRunProgress {
    pub fn for_campaign(campaign: &str) -> Self {
        let mut progress = Self { campaign: campaign.to_owned(), ..Self::default() };
        progress.next = Some(progress.path(None));
        progress
    }

    /// The next page's path; `None` once all customers have been evaluated.
    pub fn next_path(&self) -> Option<&str> {
        self.next.as_deref()
    }

    pub fn stop(&mut self) {
        self.next = None;
    }

    /// Accumulates a page, ignoring one from an earlier dry run. True if anything changed.
    pub fn add(&mut self, DryRunPage { path, result }: DryRunPage) -> bool {
        if self.next.as_deref() != Some(path.as_str()) {
            return false;
        }
        let totals = &mut self.totals;
        totals.customers += result.customers;
        totals.found += result.found;
        totals.callable += result.callable;
        totals.matches.extend(result.matches);
        self.next = result.next.map(|after| self.path(Some(&after)));
        true
    }

    fn path(&self, after: Option<&str>) -> String {
        let limit = limits::DRY_RUN_MATCHES_SHOWN.saturating_sub(self.totals.matches.len());
        let query = [("limit", Some(limit.to_string())), ("after", after.map(str::to_owned))];
        ops::campaign_preview(&self.campaign).params(&query).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_accumulated_until_the_last() {
        let mut progress = DryRunProgress::for_campaign("check");
        let respond = |progress: &mut DryRunProgress, next: Option<&str>| {
            let path = progress.next_path().expect("another page").to_owned();
            let result = CampaignDryRun {
                customers: 20_000,
                found: 3,
                callable: 2,
                next: next.map(str::to_owned),
                ..CampaignDryRun::default()
            };
            assert!(progress.add(DryRunPage { path: path.clone(), result: result.clone() }));
            assert!(!progress.add(DryRunPage { path, result }), "duplicate page");
        };
        respond(&mut progress, Some("4b31"));
        let next = "/v1/campaigns/check/try?limit=100&after=4b31";
        assert_eq!(progress.next_path(), Some(next));
        respond(&mut progress, None);
        assert_eq!(progress.next_path(), None);
        assert_eq!((progress.totals.customers, progress.totals.callable), (40_000, 4));
    }
}
