//! The job queues of case actions: lookups, webhooks, and retries of internal actions.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use strowger_model::call::data::Variables;
use strowger_model::command::{Command, CrmChange, Rejection, Reply};
use strowger_model::crm::case::action::{WEBHOOK_TARGET, case_variables, render_case_template};
use strowger_model::crm::case::{Case, CaseAction, CaseEffect, CaseSpec, read_case};
use strowger_model::crm::field::{Decimal, FieldType};
use strowger_model::ids::{CaseId, TenantId, WebhookName};
use strowger_model::operations::job::QueueId;
use strowger_model::site::{LookupSpec, Site, WebhookSpec};
use strowger_platform::lookup::result::LookupResult;
use strowger_platform::masking::Mask;
use strowger_service::crm::fields::normalise_value;
use strowger_service::{NodeContext, view};

use crate::crm::limits;
use crate::delivery::http_post::{WebhookClient, WebhookMessage};
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict};

/// Runs case actions while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    crate::jobs::run_on_leader(context, targets, ActionQueue::new).await;
}

#[derive(Clone, PartialEq, Eq)]
struct Target {
    tenant: TenantId,
    id: QueueId,
    /// A webhook's settings and secret.
    webhook: Option<(WebhookSpec, Option<String>)>,
}

fn targets(context: &NodeContext) -> Vec<Target> {
    let Ok(site) = context.site() else {
        return Vec::new();
    };
    let queues: BTreeSet<QueueId> = site.case_actions().map(|action| action.effect.queue()).collect();
    let webhook = |id: &QueueId| {
        let name = WebhookName::from(id.target.strip_prefix(WEBHOOK_TARGET)?);
        let spec = site.webhooks.get(&name)?;
        let secret = context.vault.webhook_secret(&*context.cluster.rows(), &site.tenant, (&name, spec.url.as_str()));
        Some((spec.clone(), secret))
    };
    let targets = queues.into_iter().map(|id| Target { tenant: site.tenant.clone(), webhook: webhook(&id), id });
    targets.collect()
}

struct ActionQueue {
    context: Arc<NodeContext>,
    id: QueueId,
    webhook: Result<(WebhookSpec, Arc<WebhookClient>), String>,
}

impl Queue for ActionQueue {
    fn spec(&self) -> Spec {
        let target = self.id.target.as_str();
        let alarm = format!("case actions are waiting for {target}");
        Spec {
            concurrency: limits::CASE_ACTION_CONCURRENCY,
            ..Spec::new(JobKind::Case, target, alarm, "check its server; the actions are retried automatically")
        }
    }

    /// Every job has a row, which the runner loads itself.
    async fn fetch(&self, _: Fetch<'_>) -> Result<Batch, Failure> {
        Ok(Batch::default())
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let site = self.context.site().unwrap_or_default();
        let Some(case) = self.pending_case(&site, job) else {
            return Ok(Outcome::Obsolete);
        };
        let (spec, action) = site
            .case_kind(&case.content.kind)
            .and_then(|spec| Some((spec, spec.action_of(&self.id, job)?)))
            .ok_or_else(|| Failure::permanent("the action was removed, or its target has changed"))?;
        let response = match &action.effect {
            _ if site.is_foreign_action(action, &case) => None,
            CaseEffect::Lookup(name) => Some(self.lookup((&site, &case), action, name.as_str()).await?),
            CaseEffect::Webhook(_) => Some(self.post((&site, &case), action, (job, attempt)).await?),
            CaseEffect::Assign(_)
            | CaseEffect::Step(_)
            | CaseEffect::State(_)
            | CaseEffect::Message(_)
            | CaseEffect::Task(_) => None,
        };
        let fields = match response {
            Some(response) => stored_fields((&site, spec), action, &response)?,
            None => Variables::new(),
        };
        let change = CrmChange::CaseJob(self.id.clone(), job.item.clone(), fields);
        match attempt.complete(&Command::crm(site.tenant.clone(), change)).await {
            Reply::Refused(Rejection::Stale) => Ok(Outcome::Obsolete),
            Reply::Refused(error) => Err(Failure::permanent(error.to_string())),
            _ => Ok(Outcome::Delivered),
        }
    }

    async fn settle(&self, _: &Job, _: &Verdict) -> bool {
        true
    }
}

impl ActionQueue {
    fn new(context: Arc<NodeContext>, target: Target) -> Self {
        let Target { tenant, id, webhook } = target;
        let webhook = webhook.ok_or_else(|| "the webhook was removed".to_owned()).and_then(|(spec, secret)| {
            let credential = context.credential(&tenant, id.target.clone());
            let client = WebhookClient::from_spec(&spec, secret.as_deref())?;
            Ok((spec, Arc::new(client.with_credential(credential))))
        });
        Self { context, id, webhook }
    }

    /// `None` if the job is done, or its case was deleted.
    fn pending_case(&self, site: &Site, job: &Job) -> Option<Case> {
        let rows = self.context.cluster.rows();
        self.id.row(&*rows, &job.item)?;
        read_case(&*rows, &site.tenant, job.entity.parse::<CaseId>().ok()?)
    }

    async fn lookup(
        &self,
        (site, case): (&Site, &Case),
        action: &CaseAction,
        name: &str,
    ) -> Result<Variables, Failure> {
        let values = case_variables(&*self.context.cluster.rows(), site, case);
        let key = render_case_template(&action.key, &values).map_err(Failure::permanent)?;
        let lookups = self.context.facade.lookups().ok_or_else(|| Failure::temporary("the node is starting"))?;
        match lookups.query_uncached(&site.tenant, name, &key).await {
            Ok(LookupResult::Found(fields)) => Ok(fields),
            Ok(LookupResult::Unknown) => {
                Err(Failure::permanent("the lookup found nothing; correct the case and retry"))
            }
            Ok(LookupResult::Refused(error)) => Err(Failure::unclassified(error)),
            // A 500 may be caused by this one key, so it does not prove a provider outage.
            Err(error) if error.ends_with("HTTP 500") => Err(Failure::unclassified(error)),
            Err(error) => Err(Failure::provider(error)),
        }
    }

    async fn post(
        &self,
        (site, case): (&Site, &Case),
        action: &CaseAction,
        (job, attempt): (&Job, &Attempt),
    ) -> Result<Variables, Failure> {
        let obsolete = action.obsolete_reason(&*self.context.cluster.rows(), (site, case), &job.item);
        if let Some(reason) = obsolete {
            return Err(Failure::permanent(reason));
        }
        let (spec, client) = self.webhook.clone().map_err(Failure::provider)?;
        let mask = Mask::new(spec.privacy, self.context.site().ok());
        let mut case_view = view::crm::listed_case(&*self.context.cluster.rows(), site, case);
        // As in the API, a client sees nothing from the customer's profile.
        if spec.client.is_some() {
            case_view.name = None;
            case_view.call_back_to.clone_from(&case_view.number);
        }
        // Stable across retries, and a valid header value regardless of the action's name.
        let seed = format!("{} {} {}", case.id, case.opened_at.0, job.item);
        let id = format!("act_{:.32}", blake3::hash(seed.as_bytes()).to_hex().as_str());
        let body = json!({"type": "case.action_request", "id": id, "action": action.name, "case": mask.redact_case(case_view)});
        let message = WebhookMessage { id, body: mask.redact_json(body.to_string()) };
        if !action.is_idempotent {
            attempt.claim().await?;
        }
        let response = strowger_supervisor::blocking(move || client.request(&message))
            .await
            .map_err(|failure| classify(action, failure))?;
        let lookup_spec = LookupSpec { fields: action.store.values().cloned().collect(), ..LookupSpec::default() };
        let response: Value = serde_json::from_slice(&response).unwrap_or_default();
        Ok(match LookupResult::from_json(&lookup_spec, &response) {
            LookupResult::Found(fields) => fields,
            LookupResult::Unknown | LookupResult::Refused(_) => Variables::new(),
        })
    }
}

/// A server or gateway error can occur after the receiver has committed. Only 503 guarantees that the request was not
/// processed.
fn classify(action: &CaseAction, failure: Failure) -> Failure {
    let is_ambiguous = failure.message.starts_with("HTTP 5") && !failure.message.starts_with("HTTP 503");
    if is_ambiguous && !action.is_idempotent {
        return Failure::unknown_outcome(failure.message).with_retry_after(failure.retry_after);
    }
    failure
}

/// Converts a response to case fields. Omitted fields are cleared, so that a stale value cannot satisfy a condition.
fn stored_fields(
    (site, spec): (&Site, &CaseSpec),
    action: &CaseAction,
    response: &Variables,
) -> Result<Variables, Failure> {
    let unusable = |what: String| Failure::permanent(format!("the request succeeded, but {what}"));
    if let Some(first) = action.store.values().next()
        && !action.store.values().any(|name| response.contains_key(name))
    {
        return Err(unusable(format!("its response has no field `{first}`")));
    }
    let mut fields = Variables::new();
    for field in &spec.fields {
        let Some(source) = action.store.get(&field.name) else {
            continue;
        };
        let text = response.get(source).map_or("", String::as_str);
        let value = match field.field_type {
            _ if text.is_empty() => Some(String::new()),
            // JSON has a decimal point, whatever the site's locale is.
            FieldType::Number | FieldType::Money => {
                let digits = text.strip_prefix('-').unwrap_or(text);
                let (integer, fraction) = digits.split_once('.').unwrap_or((digits, ""));
                Decimal::from_digits(digits != text, integer, fraction).map(|number| number.to_string())
            }
            _ => normalise_value(site, &field.field_type, text).ok(),
        };
        let invalid = || unusable(format!("`{source}` is not {}", field.field_type.expected_format()));
        fields.insert(field.name.clone(), value.ok_or_else(invalid)?);
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_errors_are_retried_only_for_idempotent_webhooks() {
        for (message, is_idempotent, is_unknown) in [
            ("HTTP 500: oops", false, true),
            ("HTTP 502", false, true),
            ("HTTP 503", false, false),
            ("HTTP 429", false, false),
            ("HTTP 500", true, false),
        ] {
            let action = CaseAction { is_idempotent, ..CaseAction::default() };
            let failure = classify(&action, Failure::provider(message));
            assert_eq!(failure == Failure::unknown_outcome(message), is_unknown, "{message}");
        }
    }
}
