//! Finds the customers that match a campaign's rule, in batches. Read-only.

use std::time::{Duration, Instant};

use strowger_model::conversation::Medium;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::{ExplanationLine, Formula};
use strowger_model::crm::{Customer, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CampaignName, ClientName, CustomerId};
use strowger_model::limits::TASKS_SCANNED_PER_CONTACT;
use strowger_model::outbound::personalisation::{address_key, campaign_email};
use strowger_model::outbound::task::{is_do_not_call, keys as task_keys, tasks_by_index};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::was_recently_added;

/// Customers read per page.
const PAGE: usize = 250;

pub struct CampaignScan<'s> {
    site: &'s Site,
    name: &'s CampaignName,
    spec: &'s CampaignSpec,
    rule: &'s Formula,
    client: Option<&'s ClientName>,
    required_facts: RequiredFacts,
    now: TimeMs,
}

/// A customer that matches the rule.
pub struct Candidate {
    pub customer: Customer,
    /// Why the rule matches.
    pub reasons: Vec<ExplanationLine>,
    /// Why no task will be created despite the match.
    pub skip_reason: Option<&'static str>,
}

/// The limits at which a batch ends.
pub struct ScanLimits {
    /// Maximum customers scanned.
    pub customers: usize,
    /// Maximum tasks that would be created.
    pub tasks: usize,
    /// Time budget, checked after each page.
    pub time: Duration,
    /// Maximum candidates returned; the rest are only counted.
    pub listed: usize,
    /// A preview also lists customers who would get no task, and counts those who already have an open one as callable.
    pub is_preview: bool,
}

/// The result of scanning one batch of customers.
#[derive(Default)]
pub struct CandidateBatch {
    pub scanned: u64,
    /// Customers that match the rule.
    pub matched: u64,
    /// Matches that would get a task; in a preview, also those whose task is still open.
    pub callable: u64,
    /// The first matches.
    pub candidates: Vec<Candidate>,
    /// The last customer scanned, if any.
    pub after: Option<CustomerId>,
    pub is_last: bool,
}

impl<'s> CampaignScan<'s> {
    /// `None` if the campaign does not exist or has no rule.
    pub fn new(site: &'s Site, name: &'s CampaignName, now: TimeMs) -> Option<Self> {
        let spec = site.campaign(name)?;
        let rule = spec.when.as_ref()?;
        Some(Self {
            site,
            name,
            spec,
            rule,
            client: site.client_of_campaign(spec),
            required_facts: RequiredFacts::for_formulas(site, [rule]),
            now,
        })
    }

    /// Scans the next batch of customers, starting after `after`.
    pub fn next_batch(&self, rows: &dyn RowsRead, after: Option<&CustomerId>, limits: &ScanLimits) -> CandidateBatch {
        let (started, tenant) = (Instant::now(), &self.site.tenant);
        let prefix = keys::customers(tenant);
        let mut after = after.map(|id| keys::customer(tenant, id));
        let (mut batch, mut scanned, mut tasks) = (CandidateBatch::default(), 0, 0);
        loop {
            let page_size = PAGE.min(limits.customers - scanned);
            let page = rows.scan(Table::Customer, &prefix, after.as_deref(), page_size);
            let is_full = page.len() == page_size;
            for (key, row) in page {
                scanned += 1;
                batch.scanned += 1;
                if let Some(customer) = decode_row::<Customer>(&row) {
                    batch.after = Some(customer.profile.id.clone());
                    tasks += usize::from(self.collect(rows, customer, &mut batch, limits));
                }
                after = Some(key);
                if tasks >= limits.tasks {
                    break;
                }
            }
            batch.is_last = !is_full && tasks < limits.tasks;
            let is_at_limit = scanned >= limits.customers || tasks >= limits.tasks;
            if !is_full || is_at_limit || started.elapsed() >= limits.time {
                return batch;
            }
        }
    }

    /// Adds a matching customer to the batch. Returns true if a task would be created.
    fn collect(
        &self,
        rows: &dyn RowsRead,
        customer: Customer,
        batch: &mut CandidateBatch,
        limits: &ScanLimits,
    ) -> bool {
        let Some(candidate) = self.evaluate(rows, customer, limits.is_preview) else {
            return false;
        };
        let is_callable = candidate.skip_reason.is_none();
        batch.matched += 1;
        batch.callable += u64::from(is_callable);
        if (is_callable || limits.is_preview) && batch.candidates.len() < limits.listed {
            batch.candidates.push(candidate);
        }
        is_callable
    }

    /// Returns a candidate if the customer matches the rule.
    fn evaluate(&self, rows: &dyn RowsRead, customer: Customer, is_preview: bool) -> Option<Candidate> {
        if !customer.is_visible_to(self.client) {
            return None;
        }
        let facts = CustomerFacts::load(rows, self.site, customer, &self.required_facts);
        let clock = self.site.clock(self.now);
        if !self.rule.matches(&facts, &clock) {
            return None;
        }
        let reasons = self.rule.explain(&facts, &clock);
        let customer = facts.customer;
        Some(Candidate { skip_reason: self.skip_reason(rows, &customer, is_preview), reasons, customer })
    }

    fn skip_reason(&self, rows: &dyn RowsRead, customer: &Customer, is_preview: bool) -> Option<&'static str> {
        let (tenant, profile) = (&self.site.tenant, &customer.profile);
        let is_email = self.site.campaign(self.name).and_then(|spec| spec.content.medium()) == Some(Medium::Email);
        let address =
            match is_email.then(|| campaign_email(profile, FEATURE_LEVEL).and_then(|address| address_key(&address))) {
                Some(None) => return Some("no e-mail address"),
                address => address.flatten(),
            };
        let Some(number) = profile.numbers.first().or(address.as_ref()) else {
            return Some("no phone number");
        };
        if address.into_iter().chain([*number]).any(|key| is_do_not_call(rows, self.site, self.name, key)) {
            return Some("on the do-not-call list");
        }
        let listed = task_keys::last_listed(tenant, &profile.id, self.name);
        let listed = rows.get(Table::TaskIndex, &listed);
        let listed = listed.and_then(|at| <[u8; 8]>::try_from(at.as_slice()).ok());
        let at = listed.map(|at| TimeMs(u64::from_be_bytes(at)));
        let is_listed = at.is_some_and(|at| was_recently_added(self.spec, at, self.now));
        let is_skipped = is_listed && !(is_preview && self.has_open_task(rows, &profile.id));
        is_skipped.then_some("previously on the call list")
    }

    /// True if the customer has an open task in this campaign.
    fn has_open_task(&self, rows: &dyn RowsRead, customer: &CustomerId) -> bool {
        let tenant = &self.site.tenant;
        let prefix = task_keys::by_customer(tenant, customer);
        let tasks = tasks_by_index(rows, tenant, (&prefix, None), TASKS_SCANNED_PER_CONTACT);
        let mut tasks = tasks.iter();
        tasks.any(|task| task.campaign == *self.name && task.state.is_open())
    }
}
