//! Customers, records and cases.

use strowger_api as api;
use strowger_model::command::{CrmChange, Reply};
use strowger_model::crm::case::{CaseChange, CaseSearch, CountBy, count_cases, find_cases, read_case};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::merge::{canonical_id, merged_into};
use strowger_model::crm::record::{read_record, records_of, records_of_kind};
use strowger_model::crm::{Case, Customer, HistoricalContact, Interaction, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, CustomerId, KindName, RecordId};
use strowger_model::ports::Table;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;

use super::Reader;
use crate::commit::{outcome_unknown, unexpected_reply, wait_stored};
use crate::crm::customers::resolve_customer;
use crate::error::ApiError;
use crate::security::access_scope::{CaseScope, ScopedResource, current_customer, customers_in_inbox};
use crate::security::principal::Principal;
use crate::{filters, limits, view};

impl Reader {
    /// The current id of a customer who may have been merged.
    pub fn follow_merges(&self, id: &str) -> CustomerId {
        canonical_id(self.rows(), &self.tenant(), id.into())
    }

    /// Resolves a customer filter to an id.
    pub async fn resolve_customer_filter(&self, query: Option<&str>) -> Result<Option<CustomerId>, ApiError> {
        if query.is_some() && self.mask.redacts_content() {
            return Err(self.forbid("may not search by a masked field"));
        }
        filters::resolve_customer_filter(&self.context, query).await
    }

    /// The id of the customer with this id or number.
    pub fn resolve_customer(&self, site: &Site, text: &str) -> Result<CustomerId, String> {
        resolve_customer(self.rows(), site, text)
    }

    /// A customer, by the current or a former id.
    pub fn customer(&self, id: &str) -> Option<Customer> {
        self.can_view(ScopedResource::Customer(id)).then(|| self.any_customer(id))?
    }

    /// The customer of a visible case.
    pub fn customer_of_case(&self, case: &Case) -> Option<Customer> {
        self.any_customer(case.content.customer.as_ref()?.as_str())
    }

    pub(super) fn any_customer(&self, id: &str) -> Option<Customer> {
        read_customer(self.rows(), &self.tenant(), &self.follow_merges(id))
    }

    /// True for a customer in scope, or of the call that an agent is wrapping up.
    pub fn can_refer_to(&self, customer: &str) -> bool {
        let current = self.agent().and_then(|agent| current_customer(&self.state(), &agent));
        current.is_some_and(|(id, _)| id.as_str() == customer) || self.can_view(ScopedResource::Customer(customer))
    }

    /// The customers of an agent's active conversations, each with its client.
    pub fn inbox_customers(&self) -> Vec<(CustomerId, Option<ClientName>)> {
        self.agent().map_or_else(Vec::new, |agent| customers_in_inbox(&self.state(), &agent))
    }

    /// Renders a record, or refuses one that is out of scope.
    pub fn record(&self, kind: &KindName, id: &str) -> Result<api::Record, ApiError> {
        let row = read_record(self.rows(), &self.tenant(), kind, &id.into());
        let row = self.admit(row.ok_or_else(|| ApiError::not_found(format!("{kind} {id}")))?);
        let row = row.ok_or_else(|| self.forbid(&format!("has no access to {kind} {id}")))?;
        Ok(self.mask.redact_record(view::crm::record(&row)))
    }

    /// Renders a page of records. Blocks.
    pub fn records(
        &self,
        kind: &KindName,
        customer: Option<&str>,
        after: Option<RecordId>,
        limit: usize,
    ) -> Vec<api::Record> {
        let (rows, tenant) = (self.rows(), self.tenant());
        let found = match customer.map(|id| self.follow_merges(id)) {
            Some(customer) => {
                let last = after.and_then(|id| read_record(rows, &tenant, kind, &id));
                records_of(rows, &tenant, &customer, kind, last.as_ref(), limit)
            }
            None => records_of_kind(rows, &tenant, kind, after.as_ref(), limit),
        };
        let visible = found.into_iter().filter_map(|row| self.admit(row));
        visible.map(|row| self.mask.redact_record(view::crm::record(&row))).collect()
    }

    /// Commits an on-site visit, and renders its contact.
    pub async fn write_visit(&self, visit: OnSiteVisit) -> Result<api::Interaction, ApiError> {
        let (tenant, id) = (self.tenant(), HistoricalContact::id(&visit.reference));
        let key = keys::interaction(&tenant, &visit.customer, visit.at, id);
        let prefix = keys::timeline(&tenant, &visit.customer).len();
        self.propose(None, CrmChange::Visit(Box::new(visit))).await?;
        let found = wait_stored(&self.context, move |rows| {
            let contact: Interaction = decode_row(&rows.get(Table::Interaction, &key)?)?;
            Some(view::crm::interaction(key.get(prefix..)?, &contact))
        });
        found.await?.ok_or_else(outcome_unknown)
    }

    pub fn case_scope(&self) -> &CaseScope {
        self.cases.get_or_init(|| self.scope.case_scope(&self.state()))
    }

    /// Renders a page of the selected cases. Blocks.
    pub fn cases(&self, site: &Site, search: &CaseSearch, is_selected: impl Fn(&Case) -> bool) -> api::CasePage {
        let is_listed = |case: &Case| self.case_scope().can_view(case) && is_selected(case);
        let found = find_cases(self.rows(), &site.tenant, search, is_listed);
        let render = |case| redact_case(self, view::crm::listed_case(self.rows(), site, case));
        api::CasePage { cases: found.cases.iter().map(render).collect(), next: found.next.map(hex::encode) }
    }

    /// Counts the cases of a period. Blocks.
    pub fn case_counts(&self, by: CountBy, period: (TimeMs, TimeMs)) -> Result<Vec<api::CaseCount>, ApiError> {
        let (site, max) = (self.site()?, limits::CASES_COUNT_MAX);
        let is_visible = |case: &Case| self.case_scope().can_view(case);
        let counts = count_cases(self.rows(), &site, by, period, max, is_visible).ok_or_else(|| {
            let what = format!("more than {max} cases in this period");
            ApiError::bad_request(what, "choose a shorter period")
        })?;
        Ok(view::crm::case_counts(self.rows(), &site, by, counts))
    }

    pub async fn case(&self, case: Case) -> Result<api::Case, ApiError> {
        let site = self.site()?;
        self.blocking(move |reader| reader.render_case(&site, &case)).await
    }

    /// Blocks.
    pub fn render_case(&self, site: &Site, case: &Case) -> api::Case {
        let call_possible_at = view::crm::earliest_call_time(&self.state(), site, case).map(Into::into);
        redact_case(self, api::Case { call_possible_at, ..view::crm::case(self.rows(), site, case) })
    }

    /// Renders a customer record, with a page of the timeline. Blocks.
    pub fn customer_details(&self, id: &str, after: Option<Vec<u8>>, limit: usize) -> Option<api::CustomerDetails> {
        let (customer, site) = (self.customer(id)?, self.site().ok()?);
        let (rows, tenant, mask) = (self.rows(), self.tenant(), &self.mask);
        let customer_id = &customer.profile.id;
        let timeline = keys::timeline(&tenant, customer_id);
        let mut records = match after {
            None => view::desktop::records_of_customer(rows, &site, customer_id, None),
            Some(_) => Vec::new(),
        };
        if mask.redacts_names() {
            view::desktop::redact_records(&mut records);
        }
        let merged = merged_into(rows, &tenant, customer_id).into_iter();
        let after = after.map(|cursor| [timeline.as_slice(), &cursor].concat());
        let contacts = rows.scan(Table::Interaction, &timeline, after.as_deref(), limit);
        let interactions = contacts.iter().filter_map(|(key, row)| {
            let cursor = key.get(timeline.len()..).unwrap_or_default();
            let contact: Interaction = decode_row(row)?;
            let summary = view::quality::summary::timeline_summary(rows, &contact).filter(|_| !mask.redacts_names());
            Some(api::Interaction { summary, ..view::crm::interaction(cursor, &contact) })
        });
        let mut segmentation = view::crm::customer_profile(&site, &customer);
        mask.redact_profile(&mut segmentation);
        Some(api::CustomerDetails {
            segmentation,
            interactions: interactions.collect(),
            records,
            merged: merged.map(|merged| merged.from.to_string()).collect(),
            customer: mask.redact_customer(view::crm::customer(&customer)),
        })
    }

    /// Commits a change, waits until the stored case has at least `notes` notes, and renders it even if the change
    /// moved it out of scope.
    pub async fn write_case(
        &self,
        command: Option<String>,
        change: CaseChange,
        notes: usize,
    ) -> Result<api::Case, ApiError> {
        let reply = self.propose(command, CrmChange::Case(Box::new(change))).await?;
        self.committed_case(reply, notes).await
    }

    /// Renders the case that a commit returned, once this node has stored that version with at least `notes` notes.
    pub async fn committed_case(&self, reply: Reply, notes: usize) -> Result<api::Case, ApiError> {
        let tenant = self.tenant();
        let Reply::Case { id, version } = reply else {
            return Err(unexpected_reply(&reply));
        };
        let found = wait_stored(&self.context, move |rows| {
            let found = read_case(rows, &tenant, id);
            found.filter(|case| case.version >= version && case.notes.len() >= notes)
        });
        let found = found.await?.ok_or_else(outcome_unknown)?;
        self.case(found).await
    }
}

/// Redacts a case for a principal. The name and primary number come from the customer record, which clients may not see
/// because the customer may also call other clients.
fn redact_case(reader: &Principal, mut case: api::Case) -> api::Case {
    if reader.scope.is_client_scope() {
        case.name = None;
        case.call_back_to.clone_from(&case.number);
        // A provider's error may quote the customer's address.
        case.actions.iter_mut().for_each(|run| run.detail = None);
    }
    reader.mask.redact_case(case)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use strowger_model::security::access::{Author, Role};
    use strowger_platform::masking::Mask;

    use super::*;
    use crate::security::access_scope::{AccessScope, ClientScope};

    #[test]
    fn client_scope_hides_customer_names() {
        let acme = AccessScope::Client(ClientScope {
            is_admin: false,
            history: Arc::default(),
            name: "acme".into(),
            queues: BTreeSet::new(),
        });
        for (scope, expected) in [(AccessScope::Everything, Some("Ann")), (acme, None)] {
            let reader = Principal {
                author: Author::Admin { renewals: 0 },
                name: String::new(),
                role: Role::Reader,
                scope,
                mask: Mask::default(),
            };
            let case = api::Case { name: Some("Ann".to_owned()), ..api::Case::default() };
            assert_eq!(redact_case(&reader, case).name.as_deref(), expected);
        }
    }
}
