//! Phones that get their settings from the exchange, as rows.
//!
//! Each of them has a login of its own. So other phones of the same extension keep their passwords,
//! and a phone that is removed cannot log in any more. Its password is made when the phone fetches
//! its settings, and is given out once.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, Mac, TenantId};
use crate::limits;
use crate::site::{Site, Target};
use crate::time::TimeMs;

/// A phone as an administrator describes it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneSpec {
    pub mac: Mac,
    pub tenant: TenantId,
    /// The extensions of its lines, in order.
    pub extensions: Vec<Extension>,
    /// Its model, which decides about the form of its settings.
    pub model: String,
    /// The name of the person or place; may be empty.
    pub label: String,
    /// The targets of its lamp keys; none means those of the site.
    pub lamps: Vec<Target>,
    /// It answers every call by itself.
    pub auto_answer: bool,
}

impl PhoneSpec {
    /// Checks what can be checked without the site.
    pub fn validate(&self) -> Result<(), String> {
        let mac = self.mac;
        let (lines, most) = (self.extensions.len(), limits::PHONE_LINES);
        if lines == 0 || lines > most {
            return Err(format!("phone {mac} needs 1 to {most} extensions"));
        }
        let mut extensions = self.extensions.iter().enumerate();
        let is_double = |(place, one): &(usize, &Extension)| {
            let mut before = self.extensions.iter().take(*place);
            before.any(|other| other == *one)
        };
        if let Some((_, double)) = extensions.find(is_double) {
            return Err(format!("phone {mac} has extension {double} twice"));
        }
        if self.lamps.len() > limits::PHONE_LAMPS {
            let most = limits::PHONE_LAMPS;
            return Err(format!("phone {mac} has more than {most} lamps"));
        }
        let texts = [("label", &self.label), ("model", &self.model)];
        for (what, text) in texts {
            let most = limits::PHONE_TEXT_BYTES;
            if text.len() > most {
                return Err(format!("the {what} of phone {mac} has more than {most} bytes"));
            }
            if text.chars().any(char::is_control) || text.trim() != text {
                let why = "has control characters or blanks around it";
                return Err(format!("the {what} of phone {mac} {why}"));
            }
        }
        Ok(())
    }

    /// The first extension or lamp that is not in the site, as a refusal names it.
    pub fn unknown_reference(&self, site: &Site) -> Option<String> {
        let is_known = |one: &Extension| site.extensions.contains_key(one);
        let lamps = self.lamps.iter().filter_map(|lamp| match lamp {
            Target::Extension(extension) => (!is_known(extension)).then(|| format!("extension {extension}")),
            Target::Queue(queue) => (!site.queues.contains_key(queue)).then(|| format!("queue {queue}")),
            Target::Group(group) => (!site.ring_groups.contains_key(group)).then(|| format!("ring group {group}")),
            Target::Script(script) => {
                let is_there = match script.mailbox() {
                    Some(mailbox) => site.mailboxes.all.contains_key(mailbox),
                    None => site.scripts().any(|one| one == *script),
                };
                (!is_there).then(|| script.to_string())
            }
            Target::Outside(_) => None,
        });
        let mut extensions = self.extensions.iter();
        let extension = extensions.find(|extension| !is_known(extension));
        let extension = extension.map(|extension| format!("extension {extension}"));
        extension.or_else(|| lamps.into_iter().next())
    }
}

/// A phone that gets its settings from the exchange.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneRow {
    pub spec: PhoneSpec,
    pub added_at: TimeMs,
    /// The name of the token with which it was added.
    pub added_by: String,
    /// It gets a new password with the settings it fetches next.
    pub is_due: bool,
    /// When it last got a password.
    pub fetched: Option<PasswordFetch>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fetch")]
pub struct PasswordFetch {
    pub at: TimeMs,
    pub from: IpAddr,
}

impl PhoneRow {
    /// True if an address gets the password at `now`: it is due, or this address got it a moment
    /// ago, and the answer may have been lost.
    pub fn can_fetch_password(&self, from: IpAddr, now: TimeMs) -> bool {
        let got = self.fetched.filter(|fetch| fetch.from == from);
        let got_just_now = got.is_some_and(|fetch| now < fetch.at.plus(limits::PHONE_REFETCH_MS));
        self.is_due || got_just_now
    }
}
