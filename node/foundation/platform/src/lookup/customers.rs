//! Lookups in the built-in CRM.

use std::cmp::Reverse;

use async_trait::async_trait;
use strowger_cluster::Cluster;
use strowger_dialplan::numbering;
use strowger_model::crm::Customer;
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::ports::RowsRead;
use strowger_model::site::{LookupSpec, Numbering};
use strowger_supervisor::task;
use tokio::time::Instant;

use super::result::{Fields, LookupResult};
use crate::lookup::circuit_breaker::LookupBackend;

pub struct CustomerLookup {
    pub cluster: Cluster,
    pub tenant: TenantId,
    pub numbering: Numbering,
    /// Specifies the fields to return.
    pub spec: LookupSpec,
}

#[async_trait]
impl LookupBackend for CustomerLookup {
    async fn query(&self, key: &str, _until: Instant) -> Result<LookupResult, String> {
        let (rows, tenant) = (self.cluster.rows(), self.tenant.clone());
        let (numbering, key) = (self.numbering.clone(), key.to_owned());
        let task = task::spawn_blocking(move || find(&*rows, &tenant, &numbering, &key));
        let found = task.await.map_err(|reason| reason.to_string())?;
        let fields = found.map(fields).unwrap_or_default();
        Ok(LookupResult::from_fields(&self.spec, &fields))
    }
}

/// Finds the customer with this id or number. If several share the number, picks the most recently contacted.
fn find(rows: &dyn RowsRead, tenant: &TenantId, numbering: &Numbering, key: &str) -> Option<Customer> {
    let by_id = read_customer(rows, tenant, &CustomerId::from(key));
    by_id.or_else(|| {
        let number = numbering::e164(numbering, key)?;
        let found = customers_by_number(rows, tenant, number).into_iter();
        found.min_by_key(|customer| Reverse(customer.last_contact_at))
    })
}

/// A customer's fields, named like import columns.
fn fields(customer: Customer) -> Fields {
    let profile = customer.profile;
    let tags: Vec<String> = profile.tags.into_iter().collect();
    let owner = profile.owner.map(|owner| owner.to_string());
    let number = profile.numbers.first().map(ToString::to_string);
    let mut fields = profile.fields;
    let builtin = [
        ("id", Some(profile.id.to_string())),
        ("name", Some(profile.name)),
        ("tier", profile.tier),
        ("tags", Some(tags.join(";")).filter(|tags| !tags.is_empty())),
        ("owner", owner),
        ("number", number),
    ];
    let builtin = builtin.into_iter();
    fields.extend(builtin.filter_map(|(name, text)| Some((name.to_owned(), text?))));
    fields
}
