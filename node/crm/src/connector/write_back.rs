//! Writes calls to companies' own systems, as soon as they are over and wrapped up.
//!
//! The state says which calls wait. The leader writes them one after the other, those of one party outside in their
//! order, and says which are taken. If it dies before that, the next leader writes the last few once more, with the
//! same ids. While a system is down, its calls wait; while it refuses the call of one party again and again, only
//! further calls of that party do.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use strowger_core::call::cdr::CdrRow;
use strowger_core::crm::{WriteBack, keys};
use strowger_core::ids::{CrmName, TenantId};
use strowger_core::limits::{DAY_MS, OWED_WRITTEN};
use strowger_core::operations::dead_letter::Delivery;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::site::CrmSpec;
use strowger_core::state::command::{Command, CrmChange};
use strowger_core::state::decode_row;
use strowger_core::state::engine::store::{lookup_secret, secret_key};
use strowger_core::time::TimeMs;
use strowger_delivery::dead_letters;
use strowger_delivery::http_post::{WebhookMessage, WebhookResponse};
use strowger_platform::alarms::Severity;
use strowger_platform::fault::code;
use strowger_service::NodeContext;
use strowger_service::call::cdr_search;
use strowger_service::recording::links::path_until;
use tokio::task::yield_now;
use tokio::time::{Instant, MissedTickBehavior, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::message::{self, message};
use super::retries::{PartyBackoff, WriteBackPass};
use super::target::WriteBackTarget;
use crate::limits;

/// A system of the site in force to which calls are written.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Target {
    tenant: TenantId,
    name: CrmName,
    spec: CrmSpec,
    /// `None` if no secret was committed for this address.
    secret: Option<String>,
}

/// Writes calls for ever, as long as this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let mut turns: Vec<(Target, AbortOnDropHandle<()>)> = Vec::new();
    let mut swept: Option<Instant> = None;
    let mut every = tokio::time::interval(limits::WEBHOOK_LOOK);
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        if turns.is_empty() {
            // The outbox of a removed CRM is still swept.
            let configured = context
                .until_configured(|site| site.crms.values().any(|spec| spec.calls.is_some()));
            let _ = tokio::time::timeout(limits::OWED_SWEEP, configured).await;
        }
        every.tick().await;
        let targets = targets(&context);
        if leads(&context) && swept.is_none_or(|at| at.elapsed() >= limits::OWED_SWEEP) {
            sweep(&context, &targets).await;
            swept = Some(Instant::now());
        }
        turns.retain(|(target, turn)| targets.contains(target) && !turn.is_finished());
        for target in targets {
            if turns.iter().any(|(own, _)| *own == target) {
                continue;
            }
            let (node, own) = (Arc::clone(&context), target.clone());
            let start = move || {
                let target = own.clone();
                Arc::clone(&node).run_job("crm-writes", move |context| {
                    Writer::new(context, target.clone()).run()
                })
            };
            let writer = strowger_supervisor::run(format!("crm:{}", target.name), start);
            let turn = AbortOnDropHandle::new(tokio::spawn(writer));
            turns.push((target, turn));
        }
    }
}

/// True while this node may write: no other one does.
fn leads(context: &NodeContext) -> bool {
    context.cluster.is_caught_up_leader() && context.cluster.lease_valid()
}

/// The systems to which this node writes.
fn targets(context: &NodeContext) -> Vec<Target> {
    if !leads(context) {
        return Vec::new();
    }
    let mut targets = Vec::new();
    for row in context.state.read().sites.values() {
        let written = row
            .site
            .crms
            .iter()
            .filter(|(_, spec)| spec.calls.is_some());
        targets.extend(written.map(|(name, spec)| Target {
            tenant: row.site.tenant.clone(),
            name: name.clone(),
            spec: spec.clone(),
            secret: None,
        }));
    }
    let rows = context.cluster.rows();
    for Target {
        tenant,
        name,
        spec,
        secret,
    } in &mut targets
    {
        let own = name.secret();
        let sealed = rows.get(Table::Secret, &secret_key(tenant, &lookup_secret(&own)));
        let host = spec.calls.as_ref().map(|calls| calls.host());
        *secret = sealed.zip(host).and_then(|(sealed, host)| {
            let vault = &context.vault;
            vault.open_lookup(tenant, (&own, &host), &sealed)
        });
    }
    targets
}

/// One writer for each system to which this node writes.
pub fn writers(context: &Arc<NodeContext>) -> Vec<Writer> {
    let targets = targets(context).into_iter();
    let writers = targets.map(|target| Writer::new(Arc::clone(context), target));
    writers.collect()
}

/// Writes the calls of one system.
pub struct Writer {
    context: Arc<NodeContext>,
    target: Target,
    place: Result<WriteBackTarget, String>,
    /// All calls up to this key are written.
    done: Option<Vec<u8>>,
    /// Calls that are written, which the state does not know yet.
    taken: BTreeSet<u64>,
    parties: PartyBackoff,
    /// The pause after a turn in which nothing was taken.
    pause: Duration,
}

impl Drop for Writer {
    fn drop(&mut self) {
        // If the fault is still there, the next leader finds it out.
        let name = self.target.name.as_str();
        self.context.conditions.clear(code::CALLS_UNWRITTEN, name);
    }
}

impl Writer {
    fn new(context: Arc<NodeContext>, target: Target) -> Self {
        let credential = context.credential(&target.tenant, format!("crm:{}", target.name));
        let place = WriteBackTarget::from_spec(
            &target.name,
            &target.spec,
            target.secret.as_deref(),
            credential,
        );
        Self {
            context,
            target,
            place,
            done: None,
            taken: BTreeSet::new(),
            parties: PartyBackoff::default(),
            pause: limits::WEBHOOK_REST,
        }
    }

    async fn run(mut self) {
        loop {
            let now = self.context.now();
            let rest = self.run_once(now).await;
            sleep(rest).await;
        }
    }

    /// Writes the calls that are due at the time `now`. Returns how long to rest then.
    pub async fn run_once(&mut self, now: TimeMs) -> Duration {
        let mut turn = WriteBackPass::default();
        let mut after = self.done.clone();
        while let Some(last) = self.page(after.take(), now, &mut turn).await {
            after = Some(last);
            // Many calls may be passed over without a pause, and this thread has other work.
            yield_now().await;
        }
        self.note().await;
        if turn.is_drained() {
            let name = self.target.name.as_str();
            self.context.conditions.clear(code::CALLS_UNWRITTEN, name);
        } else if let Some((since, why)) = &turn.oldest
            && now >= since.plus(limits::WEBHOOK_LATE_MS)
        {
            self.tell(why).await;
        }
        if !turn.has_failed() {
            self.pause = limits::WEBHOOK_REST;
            return self.pause;
        }
        let rest = self.pause;
        self.pause = rest.saturating_mul(2).min(limits::WEBHOOK_REST_MAX);
        rest
    }

    /// Writes some calls behind this key. Returns the last key if there may be more to write.
    async fn page(
        &mut self,
        after: Option<Vec<u8>>,
        now: TimeMs,
        turn: &mut WriteBackPass,
    ) -> Option<Vec<u8>> {
        let prefix = keys::write_backs(&self.target.tenant, &self.target.name);
        let rows = self.context.cluster.rows();
        let page = rows.scan(Table::Owed, &prefix, after.as_deref(), limits::OWED_PAGE);
        drop(rows);
        let is_full = page.len() == limits::OWED_PAGE;
        let mut last = None;
        for (key, value) in page {
            let parts = keys::parse_write_back(&key).zip(decode_row::<WriteBack>(&value));
            let Some(((.., number), owed)) = parts else {
                continue;
            };
            // Those behind it are younger.
            let is_due = owed.since.plus(limits::OWED_AFTER_MS) <= now;
            if !is_due || turn.is_over() || !leads(&self.context) {
                return None;
            }
            if self.taken.contains(&number) || self.try_write(&owed, turn).await {
                self.taken.insert(number);
                if turn.is_drained() {
                    self.done = Some(key.clone());
                }
                if self.taken.len() >= OWED_WRITTEN {
                    self.note().await;
                }
            }
            last = Some(key);
        }
        last.filter(|_| is_full)
    }

    /// Writes a call, unless an earlier one of the same party has to come first. True if it is taken.
    async fn try_write(&mut self, owed: &WriteBack, turn: &mut WriteBackPass) -> bool {
        if !self.parties.should_try(owed.party, turn) {
            return false;
        }
        let Err(why) = self.write(owed).await else {
            self.parties.on_success(owed.party, turn);
            return true;
        };
        tracing::debug!(
            crm = self.target.name.as_str(),
            why,
            "retrying CRM write-back"
        );
        self.parties.on_failure(owed.party, turn);
        turn.oldest.get_or_insert((owed.since, why));
        false
    }

    async fn write(&mut self, owed: &WriteBack) -> Result<(), String> {
        let record = cdr_search::find_by_call(&*self.context.cluster.rows(), owed.call);
        let Some((_, record)) = record else {
            // It is deleted by now, and nothing else is known of the call.
            return Ok(());
        };
        let message = self.message(&record);
        let place = self.place.as_mut().map_err(|why| why.clone())?;
        let WebhookResponse::Rejected(reason) = place.write(message).await? else {
            return Ok(());
        };
        let delivery = Delivery::Call {
            crm: self.target.name.clone(),
            call: record.call,
        };
        dead_letters::add(&self.context, &self.target.tenant, delivery, &reason).await
    }

    fn message(&self, record: &CdrRow) -> WebhookMessage {
        let (context, name, spec) = (&self.context, &self.target.name, &self.target.spec);
        let site = context.state.read().site(&self.target.tenant).cloned();
        let ends_at = context.now().plus(u64::from(spec.link_days) * DAY_MS);
        let body = message(
            &site.unwrap_or_default(),
            (name, spec),
            record,
            |recording, links| {
                let path = path_until(context, recording, ends_at);
                (format!("{links}{path}"), ends_at)
            },
        );
        WebhookMessage {
            id: message::id(record),
            body: body.to_string(),
        }
    }

    /// Tells the state which calls are written. If that fails, it is told later.
    async fn note(&mut self) {
        let calls: Vec<u64> = self.taken.iter().take(OWED_WRITTEN).copied().collect();
        if calls.is_empty() {
            return;
        }
        let change = CrmChange::Written {
            crm: self.target.name.clone(),
            calls: calls.clone(),
        };
        let tenant = self.target.tenant.clone();
        if propose(&self.context, tenant, change).await {
            for call in calls {
                self.taken.remove(&call);
            }
        }
    }

    /// Raises the alarm, which says how many calls wait.
    async fn tell(&mut self, why: &str) {
        let prefix = keys::write_backs(&self.target.tenant, &self.target.name);
        let (rows, done) = (self.context.cluster.rows(), self.done.clone());
        let counting = strowger_supervisor::blocking(move || waiting(&*rows, &prefix, done));
        let count = counting.await;
        let count = match count {
            limits::OWED_COUNTED.. => format!("{} or more calls are waiting", limits::OWED_COUNTED),
            1 => "1 call is waiting".to_owned(),
            count => format!("{count} calls are waiting"),
        };
        let why = why.replace(char::is_control, " ");
        let name = self.target.name.as_str();
        let what = format!("{count} for write-back to CRM {name}: {why}");
        let next = "run `strowger explain` with this code; write-back is retried automatically";
        let conditions = &self.context.conditions;
        conditions.raise(code::CALLS_UNWRITTEN, name, Severity::Warning, what, next);
    }
}

/// How many calls wait behind this key, at most [`limits::OWED_COUNTED`].
fn waiting(rows: &dyn RowsRead, prefix: &[u8], mut after: Option<Vec<u8>>) -> usize {
    let mut count = 0;
    while count < limits::OWED_COUNTED {
        let page = rows.scan(Table::Owed, prefix, after.as_deref(), limits::OWED_PAGE);
        count += page.len();
        match page.into_iter().next_back() {
            Some((last, _)) => after = Some(last),
            None => break,
        }
    }
    count
}

async fn propose(context: &NodeContext, tenant: TenantId, change: CrmChange) -> bool {
    let command = Command::Crm {
        id: String::new(),
        tenant,
        change,
    };
    let proposing = context.commands.propose(&command, limits::COMMIT_DEADLINE);
    proposing.await.is_ok()
}

/// Forgets the calls of systems to which nothing is written any more, once their records are deleted. Until then
/// the site may get such a system back.
async fn sweep(context: &NodeContext, targets: &[Target]) {
    let mut after: Option<Vec<u8>> = None;
    loop {
        let first = context.cluster.rows();
        let first = first.scan(Table::Owed, &[], after.as_deref(), 1);
        let first = first
            .first()
            .and_then(|(key, _)| keys::parse_write_back(key));
        let Some((tenant, crm, _)) = first else {
            return;
        };
        let prefix = keys::write_backs(&tenant, &crm);
        // Behind all of its calls: a number has eight bytes.
        after = Some([prefix.as_slice(), &[u8::MAX; 9]].concat());
        let is_written = |one: &Target| one.tenant == tenant && one.name == crm;
        if targets.iter().any(is_written) {
            continue;
        }
        let calls = gone(&*context.cluster.rows(), &prefix);
        if !calls.is_empty() {
            propose(context, tenant, CrmChange::Written { crm, calls }).await;
        }
    }
}

/// The oldest calls whose records are deleted.
fn gone(rows: &dyn RowsRead, prefix: &[u8]) -> Vec<u64> {
    let page = rows.scan(Table::Owed, prefix, None, OWED_WRITTEN);
    let gone = page.iter().filter_map(|(key, value)| {
        let owed: WriteBack = decode_row(value)?;
        let is_there = cdr_search::find_by_call(rows, owed.call).is_some();
        let (.., number) = keys::parse_write_back(key)?;
        (!is_there).then_some(number)
    });
    gone.collect()
}
