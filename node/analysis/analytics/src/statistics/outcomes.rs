//! Call counts by outcome, as a two-level tree.

use std::collections::BTreeMap;

use strowger_api::OutcomeCount;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::Subject;
use strowger_model::time::TimeMs;

use super::{Group, StatsGrouping, StatsSource, TooManyIntervals, scan};

/// Start and end of an interval.
type Interval = (TimeMs, TimeMs);

/// The number of calls by outcome.
type Calls = BTreeMap<String, u64>;

/// The subjects whose outcomes a group aggregates. A tenant uses its agents, because every call counts for exactly one
/// agent, even if it bypassed the queues.
pub(super) fn subjects(grouping: StatsGrouping, group: &Group) -> Vec<Subject> {
    let all = group.parts.iter().map(|(subject, _)| subject);
    let selected = all.filter(|subject| grouping != StatsGrouping::Tenant || matches!(subject, Subject::Agent(_)));
    selected.cloned().collect()
}

/// Reads the outcomes of calls that ended in `range`, by interval. Empty intervals are omitted.
pub(super) fn read(
    rows: &dyn RowsRead,
    source: &StatsSource,
    range: Interval,
    budget: &mut usize,
    interval: impl Fn(TimeMs) -> Interval,
) -> Result<BTreeMap<Interval, Calls>, TooManyIntervals> {
    let mut sums: BTreeMap<Interval, Calls> = BTreeMap::new();
    for subject in &source.outcome_subjects {
        let key = (Table::IntervalOutcome, &source.group.tenant, subject);
        scan(rows, key, range, budget, |start, counters: OutcomeCounters| {
            let Some(counters) = source.visible(rows, subject, start, counters) else {
                return;
            };
            let sum = sums.entry(interval(start)).or_default();
            for (name, calls) in counters.calls {
                let total = sum.entry(name).or_default();
                *total = total.saturating_add(calls);
            }
        })?;
    }
    Ok(sums)
}

/// Builds a two-level outcome tree, most frequent first.
pub(super) fn tree(outcomes: &Calls) -> Vec<OutcomeCount> {
    let mut groups: BTreeMap<&str, OutcomeCount> = BTreeMap::new();
    for (name, calls) in outcomes {
        let top_level = name.split('/').next().unwrap_or(name);
        let group = groups.entry(top_level).or_default();
        group.calls = group.calls.saturating_add(*calls);
        if top_level != name {
            group.children.push(OutcomeCount { outcome: name.clone(), calls: *calls, children: Vec::new() });
        }
    }
    let groups = groups.into_iter().map(|(name, mut group)| {
        name.clone_into(&mut group.outcome);
        sort(&mut group.children);
        group
    });
    let mut groups: Vec<OutcomeCount> = groups.collect();
    sort(&mut groups);
    groups
}

/// The input is ordered by name, and the stable sort keeps that order for ties.
fn sort(outcomes: &mut [OutcomeCount]) {
    outcomes.sort_by_key(|count| std::cmp::Reverse(count.calls));
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;
    use strowger_model::encoding::encode_row;
    use strowger_model::ids::TenantId;
    use strowger_model::ports::Row;
    use strowger_model::statistics::counters::{STATS_INTERVAL_MS, interval_key};

    use super::super::{IntervalSelection, ServiceLevelRule, StatsInterval, intervals};
    use super::*;

    fn counts(all: &[OutcomeCount]) -> Vec<(&str, u64)> {
        let all = all.iter();
        all.map(|count| (count.outcome.as_str(), count.calls)).collect()
    }

    #[test]
    fn parent_outcome_sums_its_children() {
        let counted = [("complaint/broken", 2), ("complaint/late/by post", 3), ("order", 4)];
        let counted = counted.map(|(name, calls)| (name.to_owned(), calls));
        let tree = tree(&counted.into());
        assert_eq!(counts(&tree), [("complaint", 5), ("order", 4)]);
        let children = [("complaint/late/by post", 3), ("complaint/broken", 2)];
        assert_eq!(counts(&tree[0].children), children);
        assert!(tree[1].children.is_empty());
    }

    /// A store that holds only outcome rows.
    struct Rows(BTreeMap<Vec<u8>, Vec<u8>>);

    impl RowsRead for Rows {
        fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
            None
        }

        fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let all = self.0.iter().filter(|(key, _)| {
                let is_next = after.is_none_or(|after| key.as_slice() > after);
                table == Table::IntervalOutcome && key.starts_with(prefix) && is_next
            });
            let all = all.map(|(key, value)| (key.clone(), value.clone()));
            all.take(limit).collect()
        }
    }

    #[test]
    fn tenant_outcomes_come_from_its_agents() {
        let tenant = TenantId::from("t");
        let queue = Subject::Queue("main".into());
        let agent = Subject::Agent("a1".into());
        let row = |subject: &Subject, interval: u64, name: &str| {
            let mut counters = OutcomeCounters::default();
            counters.adjust(name, 1);
            let at = TimeMs(interval * STATS_INTERVAL_MS);
            (interval_key(&tenant, subject, at), encode_row(&counters))
        };
        let rows = [row(&queue, 4, "order"), row(&agent, 4, "order"), row(&agent, 9, "question")];
        let rows = Rows(rows.into());
        let group = Group {
            tenant: tenant.clone(),
            name: "t".to_owned(),
            rule: ServiceLevelRule::shared(None),
            parts: vec![(queue.clone(), false), (agent.clone(), true)],
        };
        let source = StatsSource {
            outcome_subjects: subjects(StatsGrouping::Tenant, &group),
            grades: Vec::new(),
            hidden: BTreeMap::new(),
            client_counters: BTreeMap::new(),
            group,
            zone: TimeZone::UTC,
            in_progress: Vec::new(),
            within_target: Vec::new(),
            waiting: Vec::new(),
        };
        let selection = IntervalSelection {
            of: StatsGrouping::Tenant,
            name: None,
            by: StatsInterval::Hour,
            from: TimeMs(4 * STATS_INTERVAL_MS),
            to: TimeMs(12 * STATS_INTERVAL_MS),
        };
        let list = intervals(&rows, vec![source], &selection).expect("within the query limit");
        let outcomes: Vec<_> = list.iter().map(|stats| counts(&stats.outcomes)).collect();
        assert_eq!(outcomes, [[("order", 1)], [("question", 1)]]);
    }
}
