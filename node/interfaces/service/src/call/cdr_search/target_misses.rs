//! Drill-down from a target or canary result to its calls.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use strowger_model::call::cdr::{CdrRow, read_cdr};
use strowger_model::ids::CallId;
use strowger_model::ports::RowsRead;
use strowger_model::quality::Contact;
use strowger_model::quality::score::scores;
use strowger_model::quality::store::read_review;
use strowger_model::site::Site;
use strowger_model::targets::Goal;
use strowger_model::targets::metric::Metric;
use strowger_model::time::TimeMs;

use super::CdrSearchFilter;
use crate::limits;

/// Selects calls that counted against a target.
#[derive(Debug)]
pub enum Misses {
    /// Selects by the events counted in a period.
    Counted(Arc<Site>, Goal, Range<TimeMs>),
    /// Calls with a review score below the goal.
    Reviewed(BTreeSet<CallId>),
    /// Calls routed to the candidate in this canary run that missed the named target, or any target.
    Canary(u64, Option<String>),
}

impl Misses {
    pub(super) fn matches(&self, row: &CdrRow) -> bool {
        match self {
            Self::Counted(site, goal, period) => row
                .counted
                .iter()
                .any(|counted| period.contains(&counted.at) && goal.sample_of(site, counted).misses > 0),
            Self::Reviewed(calls) => calls.contains(&row.call),
            Self::Canary(run, target) => {
                let marks = row.canaries.iter().filter(|mark| mark.is_candidate && mark.run == Some(*run));
                marks.flat_map(|mark| &mark.missed).any(|name| target.as_ref().is_none_or(|target| target == name))
            }
        }
    }
}

impl CdrSearchFilter {
    /// Narrows the filter to the calls that missed a goal. The filter's time range then applies to when a call was
    /// counted or scored.
    #[must_use]
    pub fn with_goal_misses(mut self, rows: &dyn RowsRead, site: Arc<Site>, goal: Goal, now: TimeMs) -> Self {
        let (from, to) = (self.from.unwrap_or_default(), self.to.unwrap_or(now.plus(1)));
        if goal.metric != Metric::Quality {
            self.from = Some(from.before(limits::CALL_MS_MAX));
            self.misses = Some(Misses::Counted(site, goal, from..to));
            return self;
        }
        let low =
            scores(rows, from, to).filter(|row| goal.covers(row.queue.as_ref()) && row.grade.permille < goal.permille);
        let (mut calls, mut first) = (BTreeSet::new(), to);
        for review in low.filter_map(|score| read_review(rows, score.review)) {
            if let Contact::Call(call) = review.work.contact
                && let Some(cdr) = read_cdr(rows, call)
            {
                calls.insert(call);
                first = first.min(cdr.started_at);
            }
        }
        (self.from, self.misses) = (Some(first), Some(Misses::Reviewed(calls)));
        self
    }
}
