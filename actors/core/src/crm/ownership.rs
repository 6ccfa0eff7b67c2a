//! Which rows belong to a person. Each table declares how its rows identify somebody, and [`SubjectScanner::is_subject`] decides.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::customer::read_customer;
use super::merge::canonical_id;
use super::personal_data::SubjectScanner;
use super::sharing::SharedAddresses;
use super::{Customer, DataSubject, Profile};
use crate::acd::abandoned::is_same_number;
use crate::call::Caller;
use crate::conversation::read::emails;
use crate::desktop::session::LastTalk;
use crate::ids::{ClientName, CustomerId, TenantId};
use crate::ports::{RowsRead, Table};
use crate::site::Site;

/// The name of a field with the customer's own address consists of these, digits and punctuation.
/// They are removed in this order.
const OWN_EMAIL_WORDS: &str = "alternative alternate secondary business customer personal courriel address adresse contact \
    primary private correo office other home email main mail work alt 电子 邮箱 邮件 地址 工作 个人 备用 客户 联系";

/// What limits the match of a person, from feature level 3.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PersonScope {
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
        let letters = name.to_ascii_lowercase().replace(
            |sign: char| sign.is_ascii() && !sign.is_ascii_alphabetic(),
            "",
        );
        ["mail", "courriel", "correo", "邮"]
            .iter()
            .any(|word| letters.contains(word))
            && OWN_EMAIL_WORDS
                .split(' ')
                .fold(letters, |rest, word| rest.replace(word, ""))
                .is_empty()
    };
    let mut own = profile.clone();
    own.fields.retain(|name, _| is_own(name));
    emails(&own)
}

pub(crate) fn third_parties(profile: &Profile) -> Vec<String> {
    (&emails(profile) - &own_emails(profile))
        .into_iter()
        .collect()
}

impl DataSubject {
    /// A customer with their scope.
    pub fn scoped(rows: &dyn RowsRead, customer: &Customer, shared: SharedAddresses) -> Self {
        let profile = &customer.profile;
        let (shared_numbers, numbers) = profile
            .numbers
            .iter()
            .copied()
            .partition(|number| shared.contains_key(&number.to_string()));
        Self {
            numbers,
            shared: shared_numbers,
            emails: own_emails(profile)
                .into_iter()
                .filter(|address| !shared.contains_key(address))
                .collect(),
            scope: Some(PersonScope {
                client: profile.client.clone(),
                shared,
                third_parties: third_parties(profile),
                is_unlinked: false,
            }),
            ..Self::from_customer(rows, customer)
        }
    }

    /// The client that the person is confined to.
    pub fn client(&self) -> Option<&ClientName> {
        self.scope.as_ref()?.client.as_ref()
    }

    /// True for an agent's last call with the person.
    pub(crate) fn matches_last_talk(&self, site: &Site, last: &LastTalk) -> bool {
        let client = || {
            last.client
                .as_ref()
                .or_else(|| site.client_of_queue(last.queue.as_ref()?))
                .cloned()
        };
        self.is_customer(last.customer.as_ref())
            || self.claims(&last.number, last.customer.as_ref(), client().as_ref())
            || self.owns_number(&last.number) && self.covers_client(client)
    }

    /// False for the data of another client.
    pub fn covers_client(&self, client: impl FnOnce() -> Option<ClientName>) -> bool {
        self.client()
            .is_none_or(|own| client().is_none_or(|client| client == *own))
    }
}

/// How a row identifies its data subject.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SubjectIdentity {
    /// The row's tenant.
    pub tenant: TenantId,
    /// The customer that it is linked to.
    pub customer: Option<CustomerId>,
    /// The other party's phone numbers, in any format.
    pub numbers: Vec<String>,
    /// The other party's e-mail addresses.
    pub emails: Vec<String>,
}

impl SubjectIdentity {
    pub(crate) fn new(tenant: &TenantId, customer: Option<&CustomerId>) -> Self {
        Self {
            tenant: tenant.clone(),
            customer: customer.cloned(),
            numbers: Vec::new(),
            emails: Vec::new(),
        }
    }

    pub(crate) fn with_numbers<N: ToString>(
        mut self,
        numbers: impl IntoIterator<Item = N>,
    ) -> Self {
        self.numbers
            .extend(numbers.into_iter().map(|number| number.to_string()));
        self
    }

    pub(crate) fn with_caller(self, from: &Caller) -> Self {
        self.with_numbers([&from.number]).with_numbers(from.e164)
    }
}

impl SubjectScanner<'_> {
    /// True if a row belongs to the person: it is linked to them, or it has a number or address that only they have
    /// within its client, and belongs to no other customer or client.
    pub fn is_subject(
        &self,
        rows: &dyn RowsRead,
        table: Table,
        row: &SubjectIdentity,
        client: &dyn Fn() -> Option<ClientName>,
    ) -> bool {
        let (tenant, person) = (self.tenant, self.person);
        let Some(scope) = &person.scope else {
            return self.is_subject_when_sealed(rows, table, row);
        };
        let is_from = |addresses: &[String]| {
            row.emails
                .iter()
                .any(|address| addresses.contains(&address.to_ascii_lowercase()))
        };
        if row.tenant != *tenant {
            return false;
        }
        // A dealer's mail is linked to the customer whose field has that address, but remains the dealer's.
        if person.is_customer(row.customer.as_ref()) {
            return !is_from(&scope.third_parties);
        }
        let numbers = self
            .own
            .iter()
            .filter(|own| row.numbers.iter().any(|number| is_same_number(own, number)));
        let emails = self
            .emails
            .iter()
            .filter(|own| is_from(std::slice::from_ref(*own)));
        let matches: Vec<&String> = numbers.chain(emails).collect();
        if matches.is_empty() {
            return false;
        }
        let client = client();
        let is_mislinked = |other: Customer| {
            is_from(&third_parties(&other.profile))
                || person.customer.is_some() && !other.is_visible_to(client.as_ref())
        };
        matches
            .iter()
            .any(|own| !person.is_ambiguous(own, client.as_ref()))
            && self
                .other_customer(rows, row.customer.clone())
                .is_none_or(is_mislinked)
            && person.covers_client(|| client.clone())
    }

    /// The decision of feature levels 1 and 2.
    fn is_subject_when_sealed(
        &self,
        rows: &dyn RowsRead,
        table: Table,
        row: &SubjectIdentity,
    ) -> bool {
        let (tenant, person) = (self.tenant, self.person);
        let has_number = |number: &String| match table {
            Table::Cdr | Table::Recording | Table::Case | Table::Task => {
                self.matches_number(number)
            }
            _ => person.owns_number(number),
        };
        let is_other = |id: &CustomerId| match table {
            Table::Case => true,
            Table::Cdr | Table::Recording => read_customer(rows, tenant, id).is_some(),
            Table::Conversation | Table::ClosedConversation => {
                read_customer(rows, tenant, &canonical_id(rows, tenant, id.clone())).is_some()
            }
            _ => false,
        };
        let has_address = row.numbers.iter().any(has_number)
            || row
                .emails
                .iter()
                .any(|address| person.emails.contains(address));
        row.tenant == *tenant
            && (person.is_customer(row.customer.as_ref())
                || has_address && !row.customer.as_ref().is_some_and(is_other))
    }
}
