//! Decides which rows belong to a data subject. Each table declares the identifiers in its rows, and
//! `SubjectScanner::is_subject` matches them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::shared_address::SharedAddresses;
use super::{Customer, DataSubject, Profile};
use crate::call::Caller;
use crate::conversation::read::emails;
use crate::desktop::session::LastCall;
use crate::ids::{ClientName, CustomerId, TenantId};
use crate::ports::RowsRead;
use crate::site::Site;

/// The words allowed in the name of a field that holds the customer's own e-mail address. A name qualifies if only
/// digits and punctuation remain after these words are removed, in this order.
const OWN_EMAIL_WORDS: &str = "alternative alternate secondary business customer personal courriel address adresse contact \
    primary private correo office other home email main mail work alt 电子 邮箱 邮件 地址 工作 个人 备用 客户 联系";

/// Restrictions on matching a data subject, from feature level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "PersonScope")]
pub struct SubjectScope {
    /// The customer's client. Rows of other clients match only by customer ID.
    pub client: Option<ClientName>,
    /// Numbers and addresses that another customer has too. Where ambiguous, their rows match only by customer ID.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shared: SharedAddresses,
    /// Other people's addresses in the customer's fields. Their rows never match.
    pub third_parties: Vec<String>,
    /// The request is for the rows of the address in `shared` that are linked to no customer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unlinked: bool,
}

/// A customer's own addresses: those in fields such as `email` or `work_email`, but not `dealer_email`.
pub fn own_emails(profile: &Profile) -> BTreeSet<String> {
    let is_own = |name: &str| {
        let letters = name.to_ascii_lowercase().replace(|c: char| c.is_ascii() && !c.is_ascii_alphabetic(), "");
        ["mail", "courriel", "correo", "邮"].iter().any(|word| letters.contains(word))
            && OWN_EMAIL_WORDS.split(' ').fold(letters, |rest, word| rest.replace(word, "")).is_empty()
    };
    let mut filtered = profile.clone();
    filtered.fields.retain(|name, _| is_own(name));
    emails(&filtered)
}

pub fn third_parties(profile: &Profile) -> Vec<String> {
    (&emails(profile) - &own_emails(profile)).into_iter().collect()
}

impl DataSubject {
    pub fn scoped(rows: &dyn RowsRead, customer: &Customer, shared: SharedAddresses) -> Self {
        let profile = &customer.profile;
        let (shared_numbers, numbers) =
            profile.numbers.iter().copied().partition(|number| shared.contains_key(&number.to_string()));
        Self {
            numbers,
            shared: shared_numbers,
            emails: own_emails(profile).into_iter().filter(|address| !shared.contains_key(address)).collect(),
            scope: Some(SubjectScope {
                client: profile.client.clone(),
                shared,
                third_parties: third_parties(profile),
                is_unlinked: false,
            }),
            ..Self::from_customer(rows, customer)
        }
    }

    /// The client that the subject is scoped to.
    pub fn client(&self) -> Option<&ClientName> {
        self.scope.as_ref()?.client.as_ref()
    }

    /// True if an agent's last call was with the subject.
    pub fn matches_last_call(&self, site: &Site, last: &LastCall) -> bool {
        let client = || last.client.as_ref().or_else(|| site.client_of_queue(last.queue.as_ref()?)).cloned();
        self.is_customer(last.customer.as_ref())
            || self.matches_shared_number(&last.number, last.customer.as_ref(), client().as_ref())
            || self.owns_number(&last.number) && self.covers_client(client)
    }

    /// False for the data of another client.
    pub fn covers_client(&self, client: impl FnOnce() -> Option<ClientName>) -> bool {
        self.client().is_none_or(|scope| client().is_none_or(|client| client == *scope))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectIdentity {
    pub tenant: TenantId,
    pub customer: Option<CustomerId>,
    /// The other party's phone numbers, in any format.
    pub numbers: Vec<String>,
    /// The other party's e-mail addresses.
    pub emails: Vec<String>,
}

impl SubjectIdentity {
    pub fn new(tenant: &TenantId, customer: Option<&CustomerId>) -> Self {
        Self { tenant: tenant.clone(), customer: customer.cloned(), numbers: Vec::new(), emails: Vec::new() }
    }

    pub fn with_numbers<N: ToString>(mut self, numbers: impl IntoIterator<Item = N>) -> Self {
        self.numbers.extend(numbers.into_iter().map(|number| number.to_string()));
        self
    }

    pub fn with_caller(self, from: &Caller) -> Self {
        self.with_numbers([&from.number]).with_numbers(from.e164)
    }
}
