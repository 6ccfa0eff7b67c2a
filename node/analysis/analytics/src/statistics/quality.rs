//! Quality scores by group, and in interval statistics.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use strowger_api::QualityScores;
use strowger_api::ops::ScoresBy;
use strowger_model::ports::RowsRead;
use strowger_model::quality::score::{ScoreRow, ScoreSum, scores};
use strowger_model::site::Site;
use strowger_model::statistics::counters::Subject;
use strowger_model::time::TimeMs;

use crate::statistics::visibility::scored_contact;
use crate::statistics::{IntervalSelection, StatsGrouping, StatsSource, format_time, period_bounds};

/// The totals of each group, by name.
pub fn totals_by_group(
    rows: impl Iterator<Item = ScoreRow>,
    by: ScoresBy,
    site: &Site,
    zone: &TimeZone,
) -> Vec<QualityScores> {
    let mut sums: BTreeMap<String, ScoreSum> = BTreeMap::new();
    for row in rows {
        let name = match by {
            ScoresBy::Agent => Some(row.agent.to_string()),
            ScoresBy::Team => {
                site.agents.get(&row.agent).and_then(|agent| agent.team.as_ref()).map(ToString::to_string)
            }
            ScoresBy::Queue => row.queue.map(|queue| queue.to_string()),
            ScoresBy::Client => row.client.map(|client| client.to_string()),
            ScoresBy::Channel => Some(row.channel),
            ScoresBy::Scorecard => Some(row.scorecard),
            ScoresBy::Reviewer => Some(row.reviewer),
            ScoresBy::Day => Some(format_time(row.at, zone, "%Y-%m-%d")),
            ScoresBy::Total => Some("total".to_owned()),
            ScoresBy::Criterion => {
                for (name, grade) in row.criteria {
                    sums.entry(format!("{}/{name}", row.scorecard)).or_default().count(grade);
                }
                continue;
            }
        };
        sums.entry(name.unwrap_or_default()).or_default().count(row.grade);
    }
    let totals = sums.into_iter().map(|(name, sum)| QualityScores {
        name,
        agent_name: None,
        reviews: sum.reviews,
        score_permille: sum.mean(),
        passed_permille: sum.pass_rate(),
        critical_errors: sum.critical,
    });
    totals.collect()
}

/// Loads quality scores for [`crate::statistics::intervals()`] to include. Live views skip this read.
pub fn with_scores(
    rows: &dyn RowsRead,
    mut sources: Vec<StatsSource>,
    selection: &IntervalSelection,
) -> Vec<StatsSource> {
    let Some(from) = sources.first().map(|first| period_bounds(selection.from, selection.by, &first.zone).0) else {
        return sources;
    };
    for score in scores(rows, from, selection.to) {
        for source in &mut sources {
            if selection.of == StatsGrouping::Tenant
                || source.group.parts.iter().any(|(subject, _)| {
                    score_belongs_to(&score, subject)
                        && source.client_counters.get(subject).is_none_or(|per_client| {
                            per_client.owner_index
                                == Some(per_client.owners.owner_index_at(scored_contact(rows, &score)))
                        })
                        && !source.is_hidden(subject, score.at)
                        && !source.hidden.get(subject).is_some_and(|hidden| hidden.is_score_hidden(rows, &score))
                })
            {
                source.grades.push((score.at, score.grade));
            }
        }
    }
    sources
}

fn score_belongs_to(score: &ScoreRow, subject: &Subject) -> bool {
    match subject {
        Subject::Queue(queue) => score.queue.as_ref() == Some(queue),
        Subject::Agent(agent) => score.agent == *agent,
        Subject::Client(client) => score.client.as_ref() == Some(client),
        Subject::ChannelQueue(medium, queue) => score.channel == medium.as_str() && score.queue.as_ref() == Some(queue),
        Subject::ChannelAgent(medium, agent) => score.channel == medium.as_str() && score.agent == *agent,
        Subject::Tier(_) | Subject::Ivr(_) | Subject::PerClient(_) => false,
    }
}

pub(crate) fn by_interval(
    source: &StatsSource,
    interval: impl Fn(TimeMs) -> (TimeMs, TimeMs),
) -> BTreeMap<(TimeMs, TimeMs), ScoreSum> {
    let mut sums: BTreeMap<_, ScoreSum> = BTreeMap::new();
    for (at, grade) in &source.grades {
        sums.entry(interval(*at)).or_default().count(*grade);
    }
    sums
}
