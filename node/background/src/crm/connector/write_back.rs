//! CRM write-back: a job queue over the calls that have been wrapped up, ordered per customer.
//!
//! A new leader repeats the writes that were in progress, with the same ids.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Command, CrmChange};
use strowger_model::crm::{WriteBack, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CrmName, TenantId};
use strowger_model::keys::{lookup_secret, secret_key};
use strowger_model::limits::DAY_MS;
use strowger_model::operations::dead_letter::Delivery;
use strowger_model::operations::job::{EXPIRED, QueueId};
use strowger_model::ports::Table;
use strowger_model::scan::scan_all;
use strowger_model::site::CrmSpec;
use strowger_service::NodeContext;
use strowger_service::call::cdr_search;
use strowger_service::recording::links::path_until;

use super::destination::WriteBackTarget;
use super::message::{self, message};
use crate::crm::limits;
use crate::delivery::dead_letters;
use crate::delivery::http_post::WebhookMessage;
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};

/// Writes calls while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    crate::jobs::run_on_leader(context, crms, WriteBackQueue::new).await;
}

#[derive(Clone, PartialEq, Eq)]
struct Crm {
    tenant: TenantId,
    name: CrmName,
    spec: CrmSpec,
    /// `None` if no secret was committed for this host.
    secret: Option<String>,
}

fn crms(context: &NodeContext) -> Vec<Crm> {
    let Ok(site) = context.site() else {
        return Vec::new();
    };
    let crms = site.crms.iter().filter_map(|(name, spec)| {
        let (host, secret_name) = (spec.calls.as_ref()?.host(), name.secret());
        let sealed = context.cluster.rows().get(Table::Secret, &secret_key(&site.tenant, &lookup_secret(&secret_name)));
        Some(Crm {
            tenant: site.tenant.clone(),
            name: name.clone(),
            spec: spec.clone(),
            secret: sealed.and_then(|sealed| context.vault.open_lookup(&site.tenant, (&secret_name, &host), &sealed)),
        })
    });
    crms.collect()
}

struct WriteBackQueue {
    context: Arc<NodeContext>,
    crm: Crm,
    target: Result<WriteBackTarget, String>,
    /// The key of the last fetched row.
    cursor: Mutex<Option<Vec<u8>>>,
}

impl Queue for WriteBackQueue {
    fn spec(&self) -> Spec {
        let name = self.crm.name.as_str();
        let alarm = format!("calls are waiting for write-back to CRM {name}");
        Spec {
            concurrency: self.target.as_ref().map_or(1, WriteBackTarget::concurrency),
            ..Spec::new(JobKind::Crm, name, alarm, "check the CRM; write-back is retried automatically")
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let (rows, now) = (self.context.cluster.rows(), self.context.now());
        let (mut batch, mut cursor) = (Batch::default(), self.cursor.lock());
        let prefix = keys::write_backs(&self.crm.tenant, &self.crm.name);
        for (key, value) in scan_all(&*rows, Table::WriteBack, prefix, cursor.clone()).take(fetch.limit) {
            if let Some(((.., number), row)) = keys::parse_write_back(&key).zip(decode_row::<WriteBack>(&value)) {
                // A timestamp far in the future means that the clock has stepped back since the row was written.
                let wait_ms = row.since.plus(limits::WRITE_BACK_DELAY_MS).since(now);
                if (1..=2 * limits::WRITE_BACK_DELAY_MS).contains(&wait_ms) {
                    batch.next_fetch_in = Some(Duration::from_millis(wait_ms));
                    break;
                }
                batch.jobs.push(Job::for_write_back(number, &row));
            }
            *cursor = Some(key);
        }
        Ok(batch)
    }

    async fn run(&self, job: &Job, _: &Attempt) -> Result<Outcome, Failure> {
        let record =
            job.entity.parse().ok().and_then(|call| cdr_search::find_by_call(&*self.context.cluster.rows(), call));
        let (_, record) = record.ok_or_else(|| Failure::permanent(EXPIRED))?;
        if record.is_erased {
            return Ok(Outcome::Obsolete);
        }
        let target = self.target.as_ref().map_err(Failure::provider)?;
        target.write(self.message(&record)).await?;
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, verdict: &Verdict) -> bool {
        let Crm { tenant, name, .. } = &self.crm;
        if let (Verdict::Failed(reason), Ok(call)) = (verdict, job.entity.parse()) {
            if QueueId::new(JobKind::Crm, name.as_str()).row(&*self.context.cluster.rows(), &job.item).is_some() {
                return true;
            }
            let delivery = Delivery::Call { crm: name.clone(), call };
            if !dead_letters::add(&self.context, tenant, delivery, reason).await {
                return false;
            }
        }
        let change = CrmChange::AckWriteBacks { crm: name.clone(), calls: Vec::from_iter(job.write_back_number()) };
        commit(&self.context, &Command::crm(tenant.clone(), change)).await
    }
}

impl WriteBackQueue {
    fn new(context: Arc<NodeContext>, crm: Crm) -> Self {
        let credential = context.credential(&crm.tenant, format!("crm:{}", crm.name));
        Self {
            target: WriteBackTarget::from_spec(&crm.name, &crm.spec, crm.secret.as_deref(), credential),
            context,
            crm,
            cursor: Mutex::default(),
        }
    }

    fn message(&self, record: &CdrRow) -> WebhookMessage {
        let (context, Crm { name, spec, .. }) = (&self.context, &self.crm);
        let ends_at = context.now().plus(u64::from(spec.link_days) * DAY_MS);
        let body = message(&context.site().unwrap_or_default(), (name, spec), record, |recording, links| {
            let path = path_until(context, recording, ends_at);
            (format!("{links}{path}"), ends_at)
        });
        WebhookMessage { id: message::id(record), body: body.to_string() }
    }
}
