//! Finds the customers about whom the rule of a campaign is, in portions. Nothing is changed.

use std::time::{Duration, Instant};

use strowger_model::conversation::Medium;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::{ExplanationLine, Formula};
use strowger_model::crm::{Customer, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CampaignName, ClientName, CustomerId};
use strowger_model::limits::TASKS_OF_ONE;
use strowger_model::outbound::recipient::{address_key, campaign_email};
use strowger_model::outbound::task::{is_do_not_call, keys as task_keys, tasks_by_index};
use strowger_model::ports::{FEATURE_LEVEL, RowsRead, Table};
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;
use strowger_state::outbound::is_recently_listed;

/// Customers read at once.
const PAGE: usize = 250;

pub struct CampaignScan<'s> {
    site: &'s Site,
    name: &'s CampaignName,
    spec: &'s CampaignSpec,
    rule: &'s Formula,
    client: Option<&'s ClientName>,
    needs: RequiredFacts,
    now: TimeMs,
}

/// A customer about whom the rule is.
pub struct Candidate {
    pub customer: Customer,
    /// Why the rule holds.
    pub reasons: Vec<ExplanationLine>,
    /// Why there will be no task all the same.
    pub hindrance: Option<&'static str>,
}

/// Where a look ends for the time being.
pub struct ScanLimits {
    /// After so many customers.
    pub customers: usize,
    /// Once so many tasks would be made.
    pub tasks: usize,
    /// After this time, once the present page is looked through.
    pub time: Duration,
    /// So many customers are named; the others are only counted.
    pub named: usize,
    /// The look only tells who is called: it names those as well who would not get a task, and counts those who have
    /// one already.
    pub is_trial: bool,
}

/// A part of all customers.
#[derive(Default)]
pub struct CandidateBatch {
    pub looked_at: u64,
    /// Those about whom the rule is.
    pub about: u64,
    /// Those of them who would get a task; in a trial also those whose task is still open.
    pub callable: u64,
    /// The first ones about whom the rule is.
    pub found: Vec<Candidate>,
    /// The last one who was looked at; `None` if there was none.
    pub after: Option<CustomerId>,
    pub is_last: bool,
}

impl<'s> CampaignScan<'s> {
    /// A look for a campaign of a site; `None` if it has no rule, or there is none of this name.
    pub fn new(site: &'s Site, name: &'s CampaignName, now: TimeMs) -> Option<Self> {
        let spec = site.campaign(name)?;
        let rule = spec.when.as_ref()?;
        Some(Self {
            site,
            name,
            spec,
            rule,
            client: site.client_of_campaign(spec),
            needs: RequiredFacts::for_formulas(site, [rule]),
            now,
        })
    }

    /// Looks at the customers after one.
    pub fn next_batch(&self, rows: &dyn RowsRead, after: Option<&CustomerId>, most: &ScanLimits) -> CandidateBatch {
        let (begun, tenant) = (Instant::now(), &self.site.tenant);
        let prefix = keys::customers(tenant);
        let mut after = after.map(|id| keys::customer(tenant, id));
        let (mut portion, mut looked_at, mut tasks) = (CandidateBatch::default(), 0, 0);
        loop {
            let wanted = PAGE.min(most.customers - looked_at);
            let page = rows.scan(Table::Customer, &prefix, after.as_deref(), wanted);
            let is_full = page.len() == wanted;
            for (key, row) in page {
                looked_at += 1;
                portion.looked_at += 1;
                if let Some(customer) = decode_row::<Customer>(&row) {
                    portion.after = Some(customer.profile.id.clone());
                    tasks += usize::from(self.note(rows, customer, &mut portion, most));
                }
                after = Some(key);
                if tasks >= most.tasks {
                    break;
                }
            }
            portion.is_last = !is_full && tasks < most.tasks;
            let is_enough = looked_at >= most.customers || tasks >= most.tasks;
            if !is_full || is_enough || begun.elapsed() >= most.time {
                return portion;
            }
        }
    }

    /// Notes a customer if the rule is about this one. True if there would be a task.
    fn note(&self, rows: &dyn RowsRead, customer: Customer, portion: &mut CandidateBatch, most: &ScanLimits) -> bool {
        let Some(found) = self.judge(rows, customer, most.is_trial) else {
            return false;
        };
        let is_callable = found.hindrance.is_none();
        portion.about += 1;
        portion.callable += u64::from(is_callable);
        if (is_callable || most.is_trial) && portion.found.len() < most.named {
            portion.found.push(found);
        }
        is_callable
    }

    /// The customer, if the rule is about this one.
    fn judge(&self, rows: &dyn RowsRead, customer: Customer, is_trial: bool) -> Option<Candidate> {
        if !customer.is_visible_to(self.client) {
            return None;
        }
        let facts = CustomerFacts::load(rows, self.site, customer, &self.needs);
        let clock = self.site.clock(self.now);
        if !self.rule.matches(&facts, &clock) {
            return None;
        }
        let reasons = self.rule.explain(&facts, &clock);
        let customer = facts.customer;
        Some(Candidate { hindrance: self.hindrance(rows, &customer, is_trial), reasons, customer })
    }

    fn hindrance(&self, rows: &dyn RowsRead, customer: &Customer, is_trial: bool) -> Option<&'static str> {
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
        let is_listed = at.is_some_and(|at| is_recently_listed(self.spec, at, self.now));
        let is_left_out = is_listed && !(is_trial && self.has_open_task(rows, &profile.id));
        is_left_out.then_some("previously on the call list")
    }

    /// True if the customer is on the list, and is still to be called.
    fn has_open_task(&self, rows: &dyn RowsRead, customer: &CustomerId) -> bool {
        let tenant = &self.site.tenant;
        let own = task_keys::by_customer(tenant, customer);
        let tasks = tasks_by_index(rows, tenant, (&own, None), TASKS_OF_ONE);
        let mut tasks = tasks.iter();
        tasks.any(|task| task.campaign == *self.name && task.state.is_open())
    }
}
