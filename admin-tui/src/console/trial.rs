//! Campaign dry run. The server evaluates a few thousand customers per request; the pages are accumulated here until
//! all have been evaluated.

use strowger_api::{CampaignDryRun, ops};

use crate::limits;

/// One page of a dry run.
#[derive(Clone, Debug, PartialEq)]
pub struct DryRunPage {
    /// The request path.
    pub path: String,
    pub part: CampaignDryRun,
}

#[derive(Clone, Debug, Default)]
pub struct DryRunProgress {
    pub campaign: String,
    /// Totals of all pages so far.
    pub sum: CampaignDryRun,
    /// The next page's path; `None` when complete.
    next: Option<String>,
}

impl DryRunProgress {
    pub fn for_campaign(campaign: &str) -> Self {
        let mut trial = Self { campaign: campaign.to_owned(), ..Self::default() };
        trial.next = Some(trial.path(None));
        trial
    }

    /// The next page's path; `None` once all customers have been evaluated.
    pub fn next_path(&self) -> Option<&str> {
        self.next.as_deref()
    }

    pub fn stop(&mut self) {
        self.next = None;
    }

    /// Accumulates a page, ignoring one from an earlier dry run. True if anything changed.
    pub fn add(&mut self, DryRunPage { path, part }: DryRunPage) -> bool {
        if self.next.as_deref() != Some(path.as_str()) {
            return false;
        }
        let sum = &mut self.sum;
        sum.customers += part.customers;
        sum.found += part.found;
        sum.callable += part.callable;
        sum.people.extend(part.people);
        self.next = part.next.map(|after| self.path(Some(&after)));
        true
    }

    fn path(&self, after: Option<&str>) -> String {
        let limit = limits::PEOPLE_NAMED.saturating_sub(self.sum.people.len());
        let query = [("limit", Some(limit.to_string())), ("after", after.map(str::to_owned))];
        ops::campaign_try(&self.campaign).params(&query).to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_added_up_until_there_is_none() {
        let mut trial = DryRunProgress::for_campaign("check");
        let answer = |trial: &mut DryRunProgress, next: Option<&str>| {
            let path = trial.next_path().expect("another page").to_owned();
            let part = CampaignDryRun {
                customers: 20_000,
                found: 3,
                callable: 2,
                next: next.map(str::to_owned),
                ..CampaignDryRun::default()
            };
            assert!(trial.add(DryRunPage { path: path.clone(), part: part.clone() }));
            assert!(!trial.add(DryRunPage { path, part }), "duplicate page");
        };
        answer(&mut trial, Some("4b31"));
        let next = "/v1/campaigns/check/try?limit=100&after=4b31";
        assert_eq!(trial.next_path(), Some(next));
        answer(&mut trial, None);
        assert_eq!(trial.next_path(), None);
        assert_eq!((trial.sum.customers, trial.sum.callable), (40_000, 4));
    }
}
