//! Generates the business data in the synthetic history, for the standard reports: contact reasons, sales, surveys,
//! cases and leads.

use std::collections::VecDeque;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use strowger_model::acd::wait_reason::WaitReason;
use strowger_model::call::hangup_prompt::HangupPrompt;
use strowger_model::crm::CaseContent;
use strowger_model::crm::case::{CaseOwner, CaseState};
use strowger_model::demo::{SyntheticCall, SyntheticDetails, SyntheticLead};
use strowger_model::time::TimeMs;

use super::company::{CITIES, Company, PRODUCTS};

const HOUR_MS: u64 = 3_600_000;
/// Call outcomes, each with the probability that the caller calls again. An outcome is listed several times to make it
/// more likely.
const OUTCOMES: [(&str, f64); 8] = [
    ("question", 0.05),
    ("question", 0.05),
    ("question", 0.05),
    ("repair", 0.25),
    ("repair", 0.25),
    ("complaint", 0.35),
    ("appointment", 0.1),
    ("order", 0.02),
];
/// Each entry is a case type, the field that names the partner, the partner's id, the hours until the deadline, and the
/// longest resolution time in hours.
const PARTNERS: [(&str, &str, &str, u64, u64); 7] = [
    ("repair", "station", "S1", 120, 125),
    ("repair", "station", "S2", 120, 145),
    ("repair", "station", "S3", 120, 220),
    ("repair", "station", "S4", 120, 135),
    ("complaint", "dealer", "D1", 48, 52),
    ("complaint", "dealer", "D2", 48, 80),
    ("complaint", "dealer", "D3", 48, 60),
];
/// The maximum ring time. Longer waits get a wait reason.
const RING_MS: u32 = 7_000;
const LEADS_PER_DAY: usize = 6;

/// The business data generator. It has its own RNG, so that it does not affect the generated traffic.
pub(super) struct Business<'c> {
    company: &'c Company,
    rng: StdRng,
    /// The callers who will call again, each with the outcome of their earlier call.
    unresolved: VecDeque<(String, (&'static str, f64))>,
}

impl<'c> Business<'c> {
    pub(super) fn new(company: &'c Company) -> Self {
        Self { company, rng: StdRng::seed_from_u64(1), unresolved: VecDeque::new() }
    }

    /// Adds the business details to a call. Most callers get a number that is not in the CRM, since its few customers
    /// would otherwise call every day.
    pub(super) fn add_details(&mut self, call: &mut SyntheticCall) {
        let mut outcome = *self.pick(&OUTCOMES);
        // Canary calls keep their caller number, because it determines their cohort.
        if call.canary.is_none() {
            if call.is_repeat
                && let Some(earlier) = self.unresolved.pop_front()
            {
                (call.from, outcome) = earlier;
            } else if self.rng.random_bool(0.85) {
                call.from = self.unknown_number();
            }
        }
        let has_waited = call.wait_ms > RING_MS;
        let was_missed = has_waited && call.agent.is_some() && self.rng.random_bool(0.15);
        let mut details = SyntheticDetails {
            customer: self.company.customer_by_number(&call.from).map(Into::into),
            wait_reason: (has_waited && !was_missed).then_some(WaitReason::AllBusy),
            was_missed,
            ..SyntheticDetails::default()
        };
        if call.agent.is_some() {
            self.add_answered_details(call, outcome.0, &mut details);
            if self.rng.random_bool(outcome.1) {
                self.unresolved.push_back((call.from.clone(), outcome));
            }
        } else {
            details.hangup_prompt = Some(match call.wait_ms {
                ..15_000 => HangupPrompt::Greeting,
                ms if ms % 60_000 < 15_000 => HangupPrompt::Announcement,
                _ => HangupPrompt::Music,
            });
        }
        call.details = Some(details);
    }

    fn add_answered_details(&mut self, call: &SyntheticCall, outcome: &str, details: &mut SyntheticDetails) {
        let product = self.pick(match outcome {
            // Heat pumps are sold at an on-site appointment, not by phone.
            "order" => &PRODUCTS[..4],
            "appointment" => &PRODUCTS[4..],
            "repair" | "complaint" => &PRODUCTS[..2],
            _ => &PRODUCTS[1..3],
        });
        let city = CITIES.iter().find(|(.., prefix)| call.from.starts_with(prefix));
        details.outcome = Some(outcome.to_owned());
        details.data.insert("product".to_owned(), product.id.to_owned());
        details.data.extend(city.map(|(_, region, _)| ("region".to_owned(), (*region).to_owned())));
        details.data.extend((outcome == "order").then(|| ("amount".to_owned(), product.price.to_string())));
        if let Some(is_satisfied) = call.is_satisfied {
            let (score, nps) = if is_satisfied { (4..=5_u8, 7..=10) } else { (1..=3, 0..=6) };
            details.answers = [("score", score), ("nps", nps)]
                .map(|(name, range)| (name.to_owned(), self.rng.random_range(range).to_string()))
                .into();
        }
    }

    /// Generates the cases that were closed on the day with the opening time `opens`.
    pub(super) fn cases(&mut self, opens: TimeMs, calls: &[SyntheticCall]) -> Vec<(CaseContent, TimeMs, TimeMs)> {
        let mut cases = Vec::new();
        for (kind, field, partner, due_h, slowest_h) in PARTNERS {
            if self.rng.random_bool(0.3) {
                continue;
            }
            let after = opens.plus(self.rng.random_range(0..8 * HOUR_MS));
            let closing = calls.iter().find(|call| {
                call.at > after && call.details.as_ref().is_some_and(|details| details.outcome.as_deref() == Some(kind))
            });
            let closed_at = closing.map_or(after, SyntheticCall::ended_at);
            let opened_at = closed_at.before(self.rng.random_range(4..slowest_h) * HOUR_MS);
            let product = self.pick(&PRODUCTS);
            let content = CaseContent {
                kind: kind.into(),
                subject: format!("{} (synthetic)", self.pick(&product.faults)),
                state: CaseState::Closed,
                owner: Some(CaseOwner::Queue("main".into())),
                step: String::new(),
                due: Some(opened_at.plus(due_h * HOUR_MS)),
                call_back: None,
                customer: None,
                client: None,
                number: self.unknown_number().parse().ok(),
                fields: [(field, partner), ("product", product.id)]
                    .map(|(name, text)| (name.to_owned(), text.to_owned()))
                    .into(),
            };
            cases.push((content, opened_at, closed_at));
        }
        cases
    }

    /// Generates the leads dialled on the day with the opening time `opens`. A few are dropped without any attempt.
    pub(super) fn leads(&mut self, opens: TimeMs) -> Vec<SyntheticLead> {
        let leads = (0..LEADS_PER_DAY).filter_map(|_| {
            let (mut attempts, mut outcome) = (Vec::new(), None);
            let limit = if self.rng.random_bool(0.08) { 0 } else { 3 };
            for round in 0..limit {
                let at = opens.plus(3 * round * HOUR_MS + self.rng.random_range(0..HOUR_MS));
                outcome = self.rng.random_bool(0.35).then(|| *self.pick(&["order", "question", "settled"]));
                attempts.push((at, (*self.pick(&["d1", "d2"])).into(), outcome.map(str::to_owned)));
                if outcome.is_some() {
                    break;
                }
            }
            Some(SyntheticLead {
                campaign: "warranty-offer".into(),
                number: self.unknown_number().parse().ok()?,
                at: opens,
                attempts,
                is_converted: outcome == Some("order"),
            })
        });
        leads.collect()
    }

    /// A fictitious number outside the range used by customers.
    fn unknown_number(&mut self) -> String {
        let (.., prefix) = *self.pick(&CITIES);
        format!("{prefix}{}", self.rng.random_range(300..1_000_u32))
    }

    fn pick<'i, T>(&mut self, items: &'i [T]) -> &'i T {
        &items[self.rng.random_range(0..items.len())]
    }
}
