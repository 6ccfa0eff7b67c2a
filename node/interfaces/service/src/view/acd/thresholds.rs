//! Live queue thresholds. The dashboard and the alarm share one evaluation.

use strowger_analytics::statistics::rolling::{ActiveCallStarts, RollingStats, Span, TenantQueue};
use strowger_api as api;
use strowger_model::conversation::Medium;
use strowger_model::site::QueueThresholds;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use crate::limits;
use crate::security::access_scope::AccessScope;
use crate::view::call::summary::format_duration;
use crate::view::count;
use crate::view::operations::alarms::Finding;

/// The longest current wait of a call or chat.
pub(super) fn longest_wait_ms(state: &State, key: &TenantQueue, now: TimeMs) -> u64 {
    let calls = state.waiting_calls(key).filter_map(|call| Some(call.queue_entry.as_ref()?.entered_at));
    let oldest = calls.chain(state.chats_waiting_since(key)).min();
    oldest.map_or(0, |entered| now.since(entered))
}

/// The API name and the description of each threshold that is reached.
pub(super) fn breaches(
    limit: QueueThresholds,
    waiting: u64,
    wait_ms: u64,
    half_hour: Option<&api::DashboardStats>,
) -> Vec<(&'static str, String)> {
    let mut breaches = Vec::new();
    if (1..=waiting).contains(&limit.waiting) {
        breaches.push(("waiting", format!("{waiting} waiting (threshold {})", limit.waiting)));
    }
    if (1..=wait_ms).contains(&limit.wait_ms) {
        let [wait, threshold] = [wait_ms, limit.wait_ms].map(format_duration);
        breaches.push(("wait", format!("longest wait {wait} (threshold {threshold})")));
    }
    // The texts omit the rates, which may include calls of the queue's previous owner.
    let Some(recent) = half_hour.filter(|recent| recent.offered >= limits::SAMPLE_CALLS_MIN) else {
        return breaches;
    };
    if let Some(level) = recent.sl_permille.map(|permille| permille / 10)
        && level < limit.sl_percent
    {
        breaches.push(("service_level", format!("service level below {}%", limit.sl_percent)));
    }
    let rate = recent.abandoned_permille.unwrap_or(0) / 10;
    if (1..=rate).contains(&limit.abandon_percent) {
        breaches.push(("abandons", format!("abandon rate at least {}%", limit.abandon_percent)));
    }
    breaches
}

/// One finding for each queue that has reached a threshold.
pub(crate) fn findings(state: &State, recent: &RollingStats, now: TimeMs) -> Vec<Finding> {
    let (mut found, talk_starts) = (Vec::new(), ActiveCallStarts::new());
    for (tenant, row) in &state.sites {
        for (queue, spec) in &row.site.queues {
            if spec.thresholds == QueueThresholds::default() {
                continue;
            }
            let key = (tenant.clone(), queue.clone());
            let keys = std::slice::from_ref(&key);
            let half_hour =
                recent.service_stats(state, keys, Span::HalfHour, now, &talk_starts, &AccessScope::Everything);
            let waiting = state.waiting_count(&key) + count(state.conversations_waiting(&key, Medium::Chat));
            let breached = breaches(spec.thresholds, waiting, longest_wait_ms(state, &key, now), half_hour.as_ref());
            if breached.is_empty() {
                continue;
            }
            let texts: Vec<String> = breached.into_iter().map(|(_, text)| text).collect();
            let what = format!("queue {queue}: {}", texts.join(", "));
            let next = "ask agents to go Ready, or lend agents to the queue";
            found.push(Finding::new(code::QUEUE_THRESHOLD, queue, what, next).warning());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_trip_at_their_boundary_and_rates_need_enough_calls() {
        let set = QueueThresholds { waiting: 3, wait_ms: 60_000, sl_percent: 70, abandon_percent: 10 };
        for (limit, [waiting, wait_ms, offered, level, rate], expected) in [
            (set, [2, 59_999, 10, 700, 99], ""),
            (set, [3, 60_000, 10, 699, 100], "waiting wait service_level abandons"),
            (set, [3, 0, 9, 0, 1_000], "waiting"),
            (QueueThresholds::default(), [99, 999_000, 99, 0, 1_000], ""),
        ] {
            let recent = api::DashboardStats {
                offered,
                sl_permille: Some(level),
                abandoned_permille: Some(rate),
                ..api::DashboardStats::default()
            };
            let names: Vec<&str> =
                breaches(limit, waiting, wait_ms, Some(&recent)).into_iter().map(|(name, _)| name).collect();
            assert_eq!(names.join(" "), expected);
        }
    }
}
