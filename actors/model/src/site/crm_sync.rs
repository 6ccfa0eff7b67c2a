//! Tables of customers that the exchange copies by itself, again and again.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{CallLogTarget, LookupSource, Site};
use crate::ids::{CopyName, LookUpName};

/// A table of customers at a place of the company.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(rename = "CopySpec")]
pub struct SyncSpec {
    #[default(SyncSource::Url(String::new()))]
    pub from: SyncSource,
    /// Whether the exchange has a secret for it, which is kept apart, sealed.
    pub has_secret: bool,
    /// Certificates of the authorities that may vouch for the host, in PEM; `None` = the usual ones.
    pub authorities: Option<String>,
    /// The time from the end of one copy to the beginning of the next, ms.
    #[default(900_000)]
    pub every_ms: u64,
    /// The layout of a JSON API.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub json: super::JsonSource,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "CopyFrom")]
pub enum SyncSource {
    /// A CSV file at an HTTP address.
    Url(String),
    /// A CSV file of this name in a folder that every machine has for them.
    File(String),
    /// A program at `HOST:PORT` that speaks the line protocol of `docs/integrators/line-protocol.md`.
    Line(String),
}

impl SyncSource {
    /// The host that is asked, as look-ups name it. A file has none.
    pub fn host(&self) -> LookupSource {
        match self {
            Self::Url(url) => LookupSource::Url(url.clone()),
            Self::File(_) => LookupSource::Customers,
            Self::Line(address) => LookupSource::Line(address.clone()),
        }
    }
}

impl CopyName {
    /// Begins the ids of its imports.
    const IMPORT: &'static str = "copy:";

    /// The id of its import among those of the customers.
    pub fn import_id(&self) -> String {
        format!("{}{self}", Self::IMPORT)
    }

    /// True for the id of an import that is a periodic copy.
    pub fn is_import_id(id: &str) -> bool {
        id.starts_with(Self::IMPORT)
    }

    /// The name under which its secret is kept among those of look-ups. No look-up can have it, because
    /// names have no blanks.
    pub fn secret(&self) -> LookUpName {
        LookUpName::from(format!("copy {self}"))
    }
}

impl Site {
    /// The host that gets the secret of this name; `None` if the site has no such look-up, copy or system of
    /// a company.
    pub fn host_of(&self, secret: &LookUpName) -> Option<LookupSource> {
        let mut copies = self.copies.iter();
        let mut crms = self.crms.iter();
        match self.look_ups.get(secret) {
            Some(look_up) => Some(look_up.from.clone()),
            None => {
                let copy = copies.find(|(name, _)| name.secret() == *secret);
                let crm = crms.find(|(name, _)| name.secret() == *secret);
                let calls = crm.and_then(|(_, spec)| spec.calls.as_ref());
                let copy = copy.map(|(_, spec)| spec.from.host());
                copy.or_else(|| calls.map(CallLogTarget::host)).or_else(|| self.network_secrets().remove(secret))
            }
        }
    }

    /// The hosts that are asked with a secret, by the name under which that is kept: those of look-ups, of
    /// copies, and of companies' own systems.
    pub fn hosts_with_secret(&self) -> BTreeMap<LookUpName, LookupSource> {
        let look_ups = self.look_ups.iter().filter(|(_, spec)| spec.has_secret);
        let look_ups = look_ups.map(|(name, spec)| (name.clone(), spec.from.clone()));
        let copies = self.copies.iter().filter(|(_, spec)| spec.has_secret);
        let copies = copies.map(|(name, spec)| (name.secret(), spec.from.host()));
        let crms = self.crms.iter().filter(|(_, spec)| spec.has_secret);
        let crms = crms.filter_map(|(name, spec)| Some((name.secret(), spec.calls.as_ref()?.host())));
        look_ups.chain(copies).chain(crms).chain(self.network_secrets()).collect()
    }
}
