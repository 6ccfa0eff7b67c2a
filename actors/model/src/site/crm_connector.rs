//! External CRMs: the source of screen-pop data and the target of call write-back.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{LookupSource, Site};
use crate::ids::{ClientName, CrmName, CustomerId, LookUpName, QueueName};

/// An external CRM.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct CrmSpec {
    /// The lookup that finds a customer by phone number; `None` disables fetching.
    pub card: Option<LookUpName>,
    /// Maps customer fields to response fields. Unmapped response fields keep their names.
    pub fields: BTreeMap<String, String>,
    /// The cache TTL of a fetched customer record, in ms.
    #[default(3_600_000)]
    pub cache_ms: u64,
    /// How long routing of an unknown caller waits for the lookup, in ms; 0 does not wait.
    #[default(300)]
    pub wait_ms: u64,
    /// The write-back target for calls; `None` disables write-back.
    pub calls: Option<CallLogTarget>,
    /// Whether a secret is set. It is stored separately, encrypted.
    pub has_secret: bool,
    /// CA certificates (PEM); `None` uses the default roots.
    pub authorities: Option<String>,
    /// Allows a loopback or private address.
    pub inside: bool,
    /// The base URL of recording links; `None` omits them.
    pub links: Option<String>,
    /// The lifetime of a recording link, in days.
    #[default(30)]
    pub link_days: u32,
    /// Restricts the CRM to this client's callers.
    pub client: Option<ClientName>,
    /// Restricts the CRM to callers of these queues.
    pub queues: BTreeSet<QueueName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CallsTo")]
pub enum CallLogTarget {
    Url(String),
    /// A server at `HOST:PORT` that implements `docs/integrators/line-protocol.md`.
    Line(String),
}

impl CallLogTarget {
    /// The target as a lookup source.
    pub fn host(&self) -> LookupSource {
        match self {
            Self::Url(url) => LookupSource::Url(url.clone()),
            Self::Line(address) => LookupSource::Line(address.clone()),
        }
    }

    pub fn address(&self) -> &str {
        match self {
            Self::Url(address) | Self::Line(address) => address,
        }
    }
}

impl CrmSpec {
    /// True if it is restricted to a client or to queues. Customer ids may collide between scoped CRMs.
    pub fn is_scoped(&self) -> bool {
        self.client.is_some() || !self.queues.is_empty()
    }

    /// Pairs each customer field with its source field, for a response with these fields.
    pub fn columns<'s>(&'s self, answer: &'s [String]) -> Vec<(&'s str, &'s str)> {
        let named = self.fields.iter();
        let named = named.map(|(here, there)| (here.as_str(), there.as_str()));
        let named: Vec<(&str, &str)> = named.collect();
        let is_new = |one: &&str| !named.iter().any(|(_, there)| there == one);
        let others = answer.iter().map(String::as_str).filter(is_new);
        let others: Vec<(&str, &str)> = others.map(|one| (one, one)).collect();
        named.into_iter().chain(others).collect()
    }
}

impl CrmName {
    /// The name of the write-back secret in the lookup secret store. It cannot collide, since lookup names contain no
    /// spaces.
    pub fn secret(&self) -> LookUpName {
        LookUpName::from(format!("crm {self}"))
    }

    /// The local id of one of this CRM's customers.
    pub fn local_id(&self, spec: &CrmSpec, own: &str) -> CustomerId {
        if spec.is_scoped() { CustomerId::from(format!("{self}:{own}")) } else { CustomerId::from(own) }
    }
}

impl Site {
    fn find_crm(&self, is_meant: impl Fn(&CrmSpec) -> bool) -> Option<(&CrmName, &CrmSpec)> {
        let mut all = self.crms.iter();
        all.find(|one| is_meant(one.1))
    }

    /// The CRM for a call: the queue's, else the client's, else the unscoped one.
    pub fn crm_of(&self, queue: Option<&QueueName>, client: Option<&ClientName>) -> Option<(&CrmName, &CrmSpec)> {
        let of_queue = queue.and_then(|queue| self.find_crm(|spec| spec.queues.contains(queue)));
        let of_client = || {
            let client = client?;
            self.find_crm(|spec| spec.client.as_ref() == Some(client))
        };
        let of_all = || self.find_crm(|spec| !spec.is_scoped());
        of_queue.or_else(of_client).or_else(of_all)
    }

    /// A customer's id in this CRM; `None` for another company's customer, whose id could match a different person
    /// there. Without a CRM, an unprefixed id is returned unchanged.
    pub fn external_id<'c>(&self, crm: Option<&CrmName>, id: &'c CustomerId) -> Option<&'c str> {
        let whole = id.as_str();
        let told = whole.split_once(':').filter(|(from, _)| {
            let spec = self.crms.get(&CrmName::from(*from));
            spec.is_some_and(CrmSpec::is_scoped)
        });
        if let Some((from, own)) = told {
            let is_theirs = crm.is_some_and(|crm| crm.as_str() == from);
            return is_theirs.then_some(own);
        }
        // A scoped CRM with a customer lookup prefixes all its ids, so an unprefixed id belongs elsewhere.
        let spec = crm.and_then(|crm| self.crms.get(crm));
        let is_others = spec.is_some_and(|spec| spec.is_scoped() && spec.card.is_some());
        (!is_others).then_some(whole)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site() -> Site {
        let mut site = Site::default();
        let all = CrmSpec::default();
        let acme = CrmSpec { card: Some("people".into()), client: Some("acme".into()), ..CrmSpec::default() };
        let sales = CrmSpec { queues: [QueueName::from("sales")].into(), ..CrmSpec::default() };
        for (name, spec) in [("all", all), ("of-acme", acme), ("of-sales", sales)] {
            site.crms.insert(name.into(), spec);
        }
        site
    }

    #[test]
    fn queue_counts_before_client_and_client_before_all() {
        let mut site = site();
        let name = |site: &Site, queue: Option<&str>, client: Option<&str>| {
            let (queue, client) = (queue.map(QueueName::from), client.map(ClientName::from));
            let found = site.crm_of(queue.as_ref(), client.as_ref());
            found.map(|(name, _)| name.to_string())
        };
        for (queue, client, wanted) in [
            (Some("sales"), Some("acme"), "of-sales"),
            (Some("main"), Some("acme"), "of-acme"),
            (None, Some("zeta"), "all"),
            (None, None, "all"),
        ] {
            let found = name(&site, queue, client);
            assert_eq!(found.as_deref(), Some(wanted), "{queue:?} {client:?}");
        }
        site.crms.remove(&CrmName::from("all"));
        assert_eq!(name(&site, Some("main"), Some("zeta")), None);
    }

    #[test]
    fn equal_ids_of_two_companies_stay_apart() {
        let site = site();
        let there = |crm: &str, id: &str| {
            let id = CustomerId::from(id);
            let own = site.external_id(Some(&CrmName::from(crm)), &id);
            own.map(str::to_owned)
        };
        for (name, here) in [("all", "7"), ("of-acme", "of-acme:7")] {
            let crm = CrmName::from(name);
            assert_eq!(crm.local_id(&site.crms[&crm], "7").as_str(), here);
            assert_eq!(there(name, here).as_deref(), Some("7"));
        }
        for (name, id) in [("all", "of-acme:7"), ("of-sales", "of-acme:7"), ("of-acme", "7")] {
            assert_eq!(there(name, id), None, "{id} may be a different customer in {name}");
        }
        let id = there("all", "all:7");
        assert_eq!(id.as_deref(), Some("all:7"), "only a scoped CRM's name is a prefix");
    }

    #[test]
    fn fields_keep_their_names_unless_the_site_gives_others() {
        let spec = CrmSpec { fields: [("tier".to_owned(), "level".to_owned())].into(), ..CrmSpec::default() };
        let answer = ["id", "level", "city"].map(str::to_owned);
        let columns = [("tier", "level"), ("id", "id"), ("city", "city")];
        assert_eq!(spec.columns(&answer), columns);
    }
}
