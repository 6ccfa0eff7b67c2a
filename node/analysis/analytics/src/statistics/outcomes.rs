//! Call counts by outcome, as a two-level tree.

use std::collections::BTreeMap;

use strowger_api::OutcomeCount;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted::OutcomeCounters;
use strowger_model::statistics::tally::Subject;
use strowger_model::time::TimeMs;

use super::{Group, StatsGrouping, StatsSource, TooManyIntervals, scan};

/// Start and end of an interval.
type Interval = (TimeMs, TimeMs);

/// The number of calls by outcome.
type Calls = BTreeMap<String, u64>;

/// The subjects whose outcomes a group aggregates. A tenant uses its agents, because every call counts for exactly one
/// agent, even if it bypassed the queues.
pub(super) fn subjects(of: StatsGrouping, group: &Group) -> Vec<Subject> {
    let all = group.parts.iter().map(|(subject, _)| subject);
    let own = all.filter(|subject| of != StatsGrouping::Tenant || matches!(subject, Subject::Agent(_)));
    own.cloned().collect()
}

/// Reads the outcomes of calls that ended in `range`, by interval. Empty intervals are omitted.
pub(super) fn read(
    rows: &dyn RowsRead,
    source: &StatsSource,
    times: Interval,
    left: &mut usize,
    interval: impl Fn(TimeMs) -> Interval,
) -> Result<BTreeMap<Interval, Calls>, TooManyIntervals> {
    let mut sums: BTreeMap<Interval, Calls> = BTreeMap::new();
    for subject in &source.outcomes_of {
        let of = (Table::IntervalOutcome, &source.group.tenant, subject);
        scan(rows, of, times, left, |quarter, tally: OutcomeCounters| {
            let Some(tally) = source.visible(rows, subject, quarter, tally) else {
                return;
            };
            let sum = sums.entry(interval(quarter)).or_default();
            for (name, calls) in tally.calls {
                let all = sum.entry(name).or_default();
                *all = all.saturating_add(calls);
            }
        })?;
    }
    Ok(sums)
}

/// Builds a two-level outcome tree, most frequent first.
pub(super) fn tree(outcomes: &Calls) -> Vec<OutcomeCount> {
    let mut groups: BTreeMap<&str, OutcomeCount> = BTreeMap::new();
    for (name, calls) in outcomes {
        let first = name.split('/').next().unwrap_or(name);
        let group = groups.entry(first).or_default();
        group.calls = group.calls.saturating_add(*calls);
        if first != name {
            group.below.push(OutcomeCount { outcome: name.clone(), calls: *calls, below: Vec::new() });
        }
    }
    let groups = groups.into_iter().map(|(name, mut group)| {
        name.clone_into(&mut group.outcome);
        sort(&mut group.below);
        group
    });
    let mut groups: Vec<OutcomeCount> = groups.collect();
    sort(&mut groups);
    groups
}

/// The input is ordered by name, and the stable sort keeps that order for ties.
fn sort(outcomes: &mut [OutcomeCount]) {
    outcomes.sort_by_key(|one| std::cmp::Reverse(one.calls));
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;
    use strowger_model::encoding::encode_row;
    use strowger_model::ids::TenantId;
    use strowger_model::ports::Row;
    use strowger_model::statistics::tally::{QUARTER_MS, interval_key};

    use super::super::{IntervalSelection, Rule, StatsInterval, intervals};
    use super::*;

    fn told(all: &[OutcomeCount]) -> Vec<(&str, u64)> {
        let all = all.iter();
        all.map(|one| (one.outcome.as_str(), one.calls)).collect()
    }

    #[test]
    fn a_group_has_the_sum_of_all_below_it() {
        let counted = [("complaint/broken", 2), ("complaint/late/by post", 3), ("order", 4)];
        let counted = counted.map(|(name, calls)| (name.to_owned(), calls));
        let tree = tree(&counted.into());
        assert_eq!(told(&tree), [("complaint", 5), ("order", 4)]);
        let below = [("complaint/late/by post", 3), ("complaint/broken", 2)];
        assert_eq!(told(&tree[0].below), below);
        assert!(tree[1].below.is_empty());
    }

    /// A store that holds only outcome rows.
    struct Rows(BTreeMap<Vec<u8>, Vec<u8>>);

    impl RowsRead for Rows {
        fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
            None
        }

        fn scan(&self, of: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let all = self.0.iter().filter(|(key, _)| {
                let is_next = after.is_none_or(|after| key.as_slice() > after);
                of == Table::IntervalOutcome && key.starts_with(prefix) && is_next
            });
            let all = all.map(|(key, value)| (key.clone(), value.clone()));
            all.take(limit).collect()
        }
    }

    #[test]
    fn outcomes_of_a_tenant_are_those_of_its_agents() {
        let tenant = TenantId::from("t");
        let queue = Subject::Queue("main".into());
        let agent = Subject::Agent("a1".into());
        let row = |subject: &Subject, quarter: u64, name: &str| {
            let mut tally = OutcomeCounters::default();
            tally.adjust(name, 1);
            let at = TimeMs(quarter * QUARTER_MS);
            (interval_key(&tenant, subject, at), encode_row(&tally))
        };
        let rows = [row(&queue, 4, "order"), row(&agent, 4, "order"), row(&agent, 9, "question")];
        let rows = Rows(rows.into());
        let group = Group {
            tenant: tenant.clone(),
            name: "t".to_owned(),
            rule: Rule::shared(None),
            parts: vec![(queue.clone(), false), (agent.clone(), true)],
        };
        let source = StatsSource {
            outcomes_of: subjects(StatsGrouping::Tenant, &group),
            grades: Vec::new(),
            hidden: BTreeMap::new(),
            shares: BTreeMap::new(),
            group,
            zone: TimeZone::UTC,
            running: Vec::new(),
            in_time: Vec::new(),
            waiting: Vec::new(),
        };
        let wanted = IntervalSelection {
            of: StatsGrouping::Tenant,
            name: None,
            by: StatsInterval::Hour,
            from: TimeMs(4 * QUARTER_MS),
            to: TimeMs(12 * QUARTER_MS),
        };
        let list = intervals(&rows, vec![source], &wanted).expect("within the query limit");
        let outcomes: Vec<_> = list.iter().map(|one| told(&one.outcomes)).collect();
        assert_eq!(outcomes, [[("order", 1)], [("question", 1)]]);
    }
}
