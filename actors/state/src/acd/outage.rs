//! The outage notice that applies to a call.

use strowger_model::acd::outage::{OutageRow, default_callback};
use strowger_model::call::Caller;
use strowger_model::ids::QueueName;
use strowger_model::ivr::announcement::Language;
use strowger_model::limits;
use strowger_model::pbx::blocklist::patterns_of;
use strowger_model::pbx::dial_plan::{Destination, emergency_service};
use strowger_model::site::{Site, Target};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// The outage that applies to an arriving call, with the dialled number's queue, even outside business hours.
    pub fn outage_at_number(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        destination: &Destination,
        at: TimeMs,
    ) -> Option<(&OutageRow, Option<QueueName>)> {
        if self.outages.is_empty() || matches!(destination, Destination::Refused(_) | Destination::Code(..)) {
            return None;
        }
        if matches!(destination, Destination::Extension(extension) if self.awaits_emergency_callback(&(site.tenant.clone(), extension.clone())))
        {
            return None;
        }
        // Direct lines, fax machines and internal groups get a notice only if it names their number.
        let (queue, is_service_number) = match &site.numbers.get(to)?.target {
            Target::Queue(queue) => (Some(queue), true),
            Target::Script(_) | Target::Group(_) => (None, from.extension.is_none()),
            Target::Extension(_) | Target::External(_) => (None, false),
        };
        let row = self.matching_outage(site, (from, to), (queue, is_service_number), at)?;
        Some((row, queue.cloned()))
    }

    /// Of the outages that match, the one with the most filters, and then the newest.
    pub fn matching_outage(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        (queue, is_service_number): (Option<&QueueName>, bool),
        at: TimeMs,
    ) -> Option<&OutageRow> {
        if self.outages.is_empty() || emergency_service(site, to).is_some() {
            return None;
        }
        let patterns = patterns_of(site, from);
        let matching = self.outages.values().filter(|row| {
            row.tenant == site.tenant
                && at < row.until
                && (row.queues.is_empty() || queue.is_some_and(|queue| row.queues.contains(queue)))
                && (row.numbers.is_empty() && is_service_number || row.numbers.contains(to))
                && (row.callers.is_empty() || patterns.iter().any(|pattern| row.callers.contains(pattern)))
        });
        matching.max_by_key(|row| {
            let sizes = [row.queues.len(), row.numbers.len(), row.callers.len()];
            (sizes.iter().filter(|size| **size > 0).count(), row.started_at)
        })
    }

    /// The language in which a caller is offered a callback; `None` if none can be offered.
    pub fn outage_callback_language(&self, row: &OutageRow, from: &Caller, queue: &QueueName) -> Option<Language> {
        let treatment = self.queue_treatment(&(row.tenant.clone(), queue.clone()))?;
        let rule = treatment.callback.clone().unwrap_or_else(default_callback);
        let is_possible = self.callbacks.len() < limits::CALLBACKS && self.is_caller_dialable(&row.tenant, from, &rule);
        (row.callback && is_possible).then_some(treatment.language)
    }
}
