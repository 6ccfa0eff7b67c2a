//! Companies' own systems in which customers stay: where the card of a caller comes from, and where each call
//! is written when it is over.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{LookupSource, Site};
use crate::ids::{ClientName, CrmName, CustomerId, LookUpName, QueueName};

/// A company's own system that keeps customers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct CrmSpec {
    /// The look-up that tells which customer has a number; `None` = no cards are fetched.
    pub card: Option<LookUpName>,
    /// Fields of a customer, and the field of the answer from which each is taken. Further fields of the
    /// answer keep their names.
    pub fields: BTreeMap<String, String>,
    /// How long a fetched card counts as new, ms.
    #[default(3_600_000)]
    pub cache_ms: u64,
    /// How long a caller who is not known here is offered to no agent while the answer is awaited, ms;
    /// 0 = not at all.
    #[default(300)]
    pub wait_ms: u64,
    /// Where calls are written; `None` = nowhere.
    pub calls: Option<CallLogTarget>,
    /// Whether the exchange has a secret for it, which is kept apart, sealed.
    pub has_secret: bool,
    /// Certificates of the authorities that may vouch for the host, in PEM; `None` = the usual ones.
    pub authorities: Option<String>,
    /// The address may lie on the machine of a node, or in a private network.
    pub inside: bool,
    /// The beginning of links to recordings; `None` = without links.
    pub links: Option<String>,
    /// How long such a link works, in days.
    #[default(30)]
    pub link_days: u32,
    /// Only for callers of this client company.
    pub client: Option<ClientName>,
    /// Only for callers of these queues.
    pub queues: BTreeSet<QueueName>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CallsTo")]
pub enum CallLogTarget {
    Url(String),
    /// A program at `HOST:PORT` that speaks the line protocol of `docs/integrators/line-protocol.md`.
    Line(String),
}

impl CallLogTarget {
    /// The host, as look-ups name it.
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
    /// True if it is only for some callers. Two such systems may have customers with the same id.
    pub fn is_scoped(&self) -> bool {
        self.client.is_some() || !self.queues.is_empty()
    }

    /// The fields of a customer that an answer with these fields tells, each with the field of the answer.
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
    /// The name under which the secret of the place for calls is kept among those of look-ups. No look-up can
    /// have it, because names have no blanks.
    pub fn secret(&self) -> LookUpName {
        LookUpName::from(format!("crm {self}"))
    }

    /// The id that a customer of this system has here.
    pub fn local_id(&self, spec: &CrmSpec, own: &str) -> CustomerId {
        if spec.is_scoped() { CustomerId::from(format!("{self}:{own}")) } else { CustomerId::from(own) }
    }
}

impl Site {
    fn find_crm(&self, is_meant: impl Fn(&CrmSpec) -> bool) -> Option<(&CrmName, &CrmSpec)> {
        let mut all = self.crms.iter();
        all.find(|one| is_meant(one.1))
    }

    /// The company's own system for a call of this queue and this client company: that of the queue, or else
    /// of the client company, or else the one for everybody.
    pub fn crm_of(&self, queue: Option<&QueueName>, client: Option<&ClientName>) -> Option<(&CrmName, &CrmSpec)> {
        let of_queue = queue.and_then(|queue| self.find_crm(|spec| spec.queues.contains(queue)));
        let of_client = || {
            let client = client?;
            self.find_crm(|spec| spec.client.as_ref() == Some(client))
        };
        let of_all = || self.find_crm(|spec| !spec.is_scoped());
        of_queue.or_else(of_client).or_else(of_all)
    }

    /// The id by which this system knows a customer; `None` for a customer of another company, whose id may be
    /// somebody else's there. Without a system, the id that was written here.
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
        // If such a system tells who calls, its customers have its name before their ids.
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
            assert_eq!(there(name, id), None, "{name} may have another {id}");
        }
        let id = there("all", "all:7");
        assert_eq!(id.as_deref(), Some("all:7"), "a colon alone says nothing");
    }

    #[test]
    fn fields_keep_their_names_unless_the_site_gives_others() {
        let spec = CrmSpec { fields: [("tier".to_owned(), "level".to_owned())].into(), ..CrmSpec::default() };
        let answer = ["id", "level", "city"].map(str::to_owned);
        let columns = [("tier", "level"), ("id", "id"), ("city", "city")];
        assert_eq!(spec.columns(&answer), columns);
    }
}
