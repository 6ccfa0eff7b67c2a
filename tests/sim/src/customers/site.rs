//! The CRM part of a simulated site: the inbound trunk, outcomes, case types, campaigns and segments.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::crm::Profile;
use strowger_model::crm::case::{CaseOwner, CaseSpec, CaseStep, SlaDuration};
use strowger_model::crm::formula::Formula;
use strowger_model::ids::{CustomerId, Extension, KindName, QueueName, TrunkName};
use strowger_model::number::E164;
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes};
use strowger_model::site::{
    CampaignSpec, DiallingMode, ExtensionSpec, OutcomeRule, Retry, SegmentSpec, Site, TrunkSpec, ValueSpec, ValueType,
};
use strowger_model::time::TimeMs;

use crate::QUIESCE_TIMEOUT_MS;
use crate::plan::Plan;
use crate::site::agent_uri;

/// The trunk on which customers call in.
pub const INBOUND_TRUNK: &str = "town";
/// A campaign whose tasks are added manually.
pub const MANUAL_CAMPAIGN: &str = "check";
/// The campaign for case callbacks.
pub const CALLBACK_CAMPAIGN: &str = "call-backs";
/// The predictive campaign, paced by its queue's actor.
pub const PREDICTIVE: &str = "predictive";
/// The predictive campaign's abandon rate limit. At the default 3 %, a short run would never answer enough calls for
/// the pacer to dial more calls than there are free agents.
pub const ABANDON_PERCENT: u32 = 50;
/// The subject prefix of every conversation.
pub const SUBJECT: &str = "enquiry";
/// Maximum consecutive attempts to a customer who does not answer.
pub const ATTEMPTS: u32 = 2;
pub const POSTPONING_OUTCOME: &str = "later";
/// The ordinary outcomes.
pub const OUTCOMES: [&str; 3] = ["order", "later", "broken"];
/// The outcome that puts the number on the DNC list.
pub const DNC_OUTCOME: &str = "no more calls";
/// The queue that requires an outcome.
pub const OUTCOME_QUEUE: &str = "support";

/// The campaigns' calling hours.
const HOURS: &str = "calls";
/// The calling hours repeat with this period, in ms.
const PERIOD_MS: u64 = 60_000;
/// How long they are open in each period, in ms.
const OPEN_MS: u64 = 50_000;
/// The prefix of all customer numbers.
const PREFIX: &str = "4930";
/// The prefix of customer ids, followed by four digits.
const MARKER: &str = "pii";

/// The phone number of customer `n`, counted from 1.
pub fn number(n: u64) -> E164 {
    let digits = format!("{PREFIX}{n:07}");
    E164::from_digits(&digits).expect("eleven digits are a valid E.164 number")
}

/// The id of customer `n`, counted from 1. It appears in all text about the customer, so that a scan finds it.
pub fn id(n: u64) -> CustomerId {
    CustomerId::from(format!("{MARKER}{n:04}"))
}

/// The customer whose id occurs in a text.
pub fn customer_in(text: &str) -> Option<u64> {
    text.split_once(MARKER)?.1.get(..4)?.parse().ok()
}

/// The e-mail address of a customer.
pub fn email(n: u64) -> String {
    format!("{}@example.org", id(n))
}

/// The customer with this number.
pub fn customer_by_number(plan: &Plan, number: E164) -> Option<CustomerId> {
    let digits = number.to_string();
    let n = digits.strip_prefix('+')?.strip_prefix(PREFIX)?;
    let n: u64 = n.parse().ok()?;
    (1..=plan.customers).contains(&n).then(|| id(n))
}

/// The profile of customer `n`.
pub fn profile(n: u64) -> Profile {
    Profile {
        id: id(n),
        name: format!("Customer {}", id(n)),
        tier: None,
        tags: BTreeSet::new(),
        fields: [("email".to_owned(), email(n))].into(),
        numbers: vec![number(n)],
        owner: None,
        client: None,
    }
}

/// The site's opening times. Empty without customers.
pub fn times(plan: &Plan) -> Vec<OpenTimes> {
    if plan.customers == 0 {
        return Vec::new();
    }
    let periods = (plan.busy_ms + QUIESCE_TIMEOUT_MS) / PERIOD_MS + 5;
    let start_of = |n: u64| TimeMs(plan.start_ms + n * PERIOD_MS);
    let open = (0..periods).map(|n| (start_of(n), start_of(n).plus(OPEN_MS)));
    vec![OpenTimes { name: HOURS.into(), until: start_of(periods), open: open.collect() }]
}

/// True during the campaigns' calling hours.
pub fn is_open(plan: &Plan, at: TimeMs) -> bool {
    at.since(TimeMs(plan.start_ms)) % PERIOD_MS < OPEN_MS
}

/// Adds the CRM configuration. `version` varies the segmentation rules.
pub fn extend(site: &mut Site, plan: &Plan, version: u64) {
    assign_extensions(site, plan);
    let inbound = TrunkSpec { channels: 1_000, qualify_s: 0, ..TrunkSpec::default() };
    site.trunks.insert(INBOUND_TRUNK.into(), inbound);
    if let Some(out) = site.trunks.get_mut(&TrunkName::from("out")) {
        out.channels = 50;
    }
    site.hours.insert(HOURS.into(), HoursSpec::default());
    let outcomes = OUTCOMES.into_iter().chain([DNC_OUTCOME]);
    site.desktop.outcomes = outcomes.map(str::to_owned).collect();
    let opened = ("broken".to_owned(), KindName::from("repair"));
    site.desktop.cases = [opened].into();
    if let Some(queue) = site.queues.get_mut(&QueueName::from(OUTCOME_QUEUE)) {
        queue.outcome = OutcomeRule::Required;
    }
    site.records.cases = cases();
    site.records.campaigns = BTreeMap::from([
        (MANUAL_CAMPAIGN.into(), campaign(0, DiallingMode::Progressive)),
        (CALLBACK_CAMPAIGN.into(), campaign(1, DiallingMode::Preview)),
    ]);
    site.tiers = [("gold".to_owned(), 50), ("vip".to_owned(), 100)].into();
    site.segmentation.values = vec![ValueSpec {
        name: "talks".to_owned(),
        formula: formula("count(contact)"),
        form: ValueType::Number,
        ..ValueSpec::default()
    }];
    site.segmentation.segments = segments(version);
}

/// Adds the predictive campaign. It gets dedicated agents, who would otherwise be kept busy by progressive calls.
pub fn add_predictive_campaign(site: &mut Site) {
    for other in site.records.campaigns.values_mut() {
        other.queue = Some("all".into());
    }
    let mut spec = campaign(2, DiallingMode::Predictive);
    spec.queue = Some("sales".into());
    spec.dialer.abandon_max_percent = ABANDON_PERCENT;
    site.records.campaigns.insert(PREDICTIVE.into(), spec);
}

/// Gives each agent an extension, which is required for taking tasks.
fn assign_extensions(site: &mut Site, plan: &Plan) {
    for (n, agent) in (1..=plan.agents).map(|n| (n, crate::site::agent_id(n))) {
        let extension = Extension::from(format!("20{n:02}"));
        let phone = ExtensionSpec {
            contact: Some(agent_uri(n)),
            qualify_s: Some(0),
            calls_out: None,
            ..ExtensionSpec::default()
        };
        site.extensions.insert(extension.clone(), phone);
        if let Some(agent) = site.agents.get_mut(&agent) {
            (agent.extension, agent.contact) = (Some(extension), None);
        }
    }
}

fn cases() -> BTreeMap<KindName, CaseSpec> {
    let step = |title: &str, due| CaseStep { title: title.to_owned(), due };
    let complaint = CaseSpec {
        title: "Complaint".to_owned(),
        due: SlaDuration::parse("5 minutes"),
        remind: SlaDuration::parse("1 minute"),
        steps: vec![step("ask", None), step("answer", SlaDuration::parse("2 minutes"))],
        campaign: Some(CALLBACK_CAMPAIGN.into()),
        priority: 20,
        ..CaseSpec::default()
    };
    let repair = CaseSpec {
        title: "Repair".to_owned(),
        due: SlaDuration::parse("10 minutes"),
        owner: Some(CaseOwner::Queue(OUTCOME_QUEUE.into())),
        campaign: Some(CALLBACK_CAMPAIGN.into()),
        ..CaseSpec::default()
    };
    BTreeMap::from([("complaint".into(), complaint), ("repair".into(), repair)])
}

pub(super) fn campaign(position: u32, mode: DiallingMode) -> CampaignSpec {
    let retry = [(POSTPONING_OUTCOME, Retry::After(30_000)), (DNC_OUTCOME, Retry::Never)];
    CampaignSpec {
        position,
        hours: HOURS.into(),
        attempts: ATTEMPTS,
        pause_ms: 20_000,
        retry: retry.map(|(outcome, next)| (outcome.to_owned(), next)).into(),
        calls_per_customer: 1_000_000,
        dialling_mode: mode,
        outcome: OutcomeRule::Required,
        wrap_ms: 1_000,
        ..CampaignSpec::default()
    }
}

/// The segment rules. None depends on time, so a customer without activity never changes segments.
fn segments(version: u64) -> Vec<SegmentSpec> {
    let segment = |name: &str, when: &str| SegmentSpec {
        name: name.to_owned(),
        title: name.to_owned(),
        when: Some(formula(when)),
        ..SegmentSpec::default()
    };
    let mut waiting = segment("waiting", "count(case, open) > 0");
    "Say how far the case is".clone_into(&mut waiting.offer);
    let listed = segment("listed", "count(task, open) > 0");
    let contacts = 3 + version % 2;
    let mut regular = segment("regular", &format!("count(contact) >= {contacts}"));
    regular.tier = Some("gold".to_owned());
    "Offer the warranty".clone_into(&mut regular.offer);
    let best = SegmentSpec {
        name: "best".to_owned(),
        title: "best".to_owned(),
        top_percent: Some(20),
        by: "talks".to_owned(),
        tier: Some("vip".to_owned()),
        ..SegmentSpec::default()
    };
    vec![waiting, listed, regular, best]
}

fn formula(text: &str) -> Formula {
    Formula::parse(text).expect("a valid formula")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn customers_are_looked_up_by_number() {
        let plan = Plan::with_customers(1);
        assert_eq!(customer_by_number(&plan, number(7)), Some(id(7)));
        assert_eq!(customer_by_number(&plan, number(plan.customers + 1)), None);
        assert_eq!(customer_by_number(&plan, number(0)), None);
    }

    #[test]
    fn is_open_matches_configured_hours() {
        let plan = Plan::with_customers(1);
        let times = times(&plan);
        for after in [0, OPEN_MS - 1, OPEN_MS, PERIOD_MS - 1, PERIOD_MS, 7 * PERIOD_MS + OPEN_MS] {
            let at = TimeMs(plan.start_ms + after);
            assert_eq!(times[0].is_open(at), is_open(&plan, at), "{after} ms");
        }
    }
}
