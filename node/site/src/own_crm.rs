//! Customers who stay in a company's own system, as a site file says it: where their cards come from, and where
//! calls are written.

use strowger_api::CustomerColumns;
use strowger_core::ids::{CrmName, LookUpName};
use strowger_core::site::{AnswersFrom, CallsTo, CrmSpec};
use strowger_platform::egress::signing_key;
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::{At, nearest};

use super::carrier::password;
use super::keys::{SiteKey, fill};
use super::look_up::{authority_words, certificates, check_address};
use super::read::{Part, Reading, duplicate, named, referred};
use super::webhook::{check_url, refusal};
use super::words;
use crate::limits;
use crate::record_kind::customer_kind;

type CrmKey = SiteKey<CrmSpec>;

pub(super) const CRM: &[CrmKey] = &[
    CrmKey::apart("name", "\"own\"", "its name in commands and alarms").needed(),
    CrmKey::text(
        "card",
        "\"orders\"",
        "the `[[look_up]]` that is asked who calls, with the caller's number such as +861062345678 as key. \
         Its fields are those of the customer, named as in a [file of customers](customers.md#files)",
        |reading, crm, text| {
            let known = reading.read.site.look_ups.keys();
            let known = known.map(LookUpName::as_str);
            referred("look_up", &text.value, &text.place, known)?;
            crm.card = Some(LookUpName::from(text.value));
            Ok(())
        },
    )
    .shown(|crm| words::optional(crm.card.as_ref())),
    CrmKey::own(
        "fields",
        "{tier = \"state\"}",
        "fields that your system names otherwise: here the tier of a customer is its field `state`",
        |_, crm, part| {
            let fields = part.named_texts("fields")?.into_iter();
            crm.fields = fields.map(|(here, there)| (here.value, there.value)).collect();
            Ok(())
        },
    )
    .needs("card")
    .shown(|crm| {
        let fields = crm.fields.iter();
        words::list(fields.map(|(here, there)| format!("{here}={there}")))
    }),
    CrmKey::seconds(
        "cache_s",
        "3600",
        0..=2_592_000,
        "how long the copy of a card counts as new: so long your system is not asked about this customer \
         again",
        |crm| &mut crm.cache_ms,
    ),
    CrmKey::number(
        "wait_ms",
        "300",
        0..=2_000,
        "how long the phones of agents wait for the card of a caller who is not known here, so that tier and \
         owner count from the first ring; the caller hears ringing or music meanwhile. 0 = not at all",
        |crm| &mut crm.wait_ms,
    ),
    CrmKey::text(
        "calls",
        "\"https://crm.example/calls\"",
        "where each call is written when it is over and wrapped up: an address, or host and port of a program \
         that speaks the [line protocol](enquiries.md#the-line-protocol)",
        |_, crm, text| {
            crm.calls = Some(if text.value.contains("://") {
                check_url(&text)?;
                CallsTo::Url(text.value)
            } else {
                check_address(&text)?;
                CallsTo::Line(text.value)
            });
            Ok(())
        },
    )
    .shown(|crm| words::optional(crm.calls.as_ref().map(CallsTo::address))),
    CrmKey::apart(
        "secret_file",
        "\"shop.secret\"",
        "a file that holds a secret and nothing else. By it the place in `calls` knows who writes; the \
         exchange keeps it sealed and shows it nowhere",
    )
    .needs("calls")
    .shown(|crm| words::secret(crm.has_secret)),
    CrmKey::text(
        "ca_file",
        "\"company-ca.pem\"",
        "certificates (PEM) of the authorities that vouch for the host in `calls`, instead of the usual ones",
        |reading, crm, path| {
            crm.authorities = Some(certificates(&path, reading.attachment(&path)?)?);
            Ok(())
        },
    )
    .needs("calls")
    .shown(|crm| authority_words(crm.authorities.as_ref())),
    CrmKey::flag(
        "inside",
        "false",
        "whether an address in `calls` may be one of the node's own machine or of a private network, and may \
         begin with `http:`",
        |crm| &mut crm.inside,
    ),
    CrmKey::text(
        "links",
        "\"https://pbx.example:8080\"",
        "where people who use your system reach the exchange: links to recordings begin with it. Without it \
         they are told the id of a recording only",
        |_, crm, text| {
            check_url(&text)?;
            crm.links = Some(text.value.trim_end_matches('/').to_owned());
            Ok(())
        },
    )
    .needs("calls")
    .shown(|crm| words::optional(crm.links.as_ref())),
    CrmKey::number(
        "link_days",
        "30",
        1..=3_650,
        "how long such a link works, for everybody who has it",
        |crm| &mut crm.link_days,
    ),
    CrmKey::text(
        "client",
        "\"acme\"",
        "only for callers of this client company",
        |reading, crm, text| {
            crm.client = Some(reading.client_named(&text)?);
            Ok(())
        },
    )
    .shown(|crm| words::optional(crm.client.as_ref())),
    CrmKey::texts(
        "queues",
        "[\"main\"]",
        "only for callers of these queues. A queue counts before its client company, and that before a \
         system for everybody",
        |reading, crm, texts| {
            let queues = texts.iter();
            let queues = queues.map(|text| reading.queue_named(&text.value, &text.place));
            crm.queues = queues.collect::<Result<_, _>>()?;
            Ok(())
        },
    )
    .shown(|crm| words::list(&crm.queues)),
];

/// A company's own system in words.
pub(super) fn described((name, spec): (&CrmName, &CrmSpec)) -> String {
    let card = spec.card.as_ref();
    let card = card.map(|card| format!("the look-up {card} tells who calls"));
    let calls = spec.calls.as_ref().map(CallsTo::address);
    let calls = calls.map(|place| format!("calls are written to {place}"));
    let both: Vec<String> = card.into_iter().chain(calls).collect();
    let client = spec.client.iter().map(|client| format!("client {client}"));
    let queues = spec.queues.iter().map(|queue| format!("queue {queue}"));
    let some: Vec<String> = client.chain(queues).collect();
    let of = if some.is_empty() {
        "all calls".to_owned()
    } else {
        some.join(", ")
    };
    format!("{name} ({of}): {}", both.join("; "))
}

fn fault(what: impl Into<String>, next: impl Into<String>, place: String) -> Fault {
    Fault::new(code::SITE_VALUE, what, next).at(place)
}

impl Reading<'_> {
    /// Reads `[[crm]]`.
    pub(super) fn crm(&mut self, mut part: Part<'_, '_>) -> Result<(), Fault> {
        let mut spec = CrmSpec::default();
        fill(&[CRM], self, &mut part, &mut spec)?;
        let name = named(&mut part, "name")?;
        if spec.card.is_none() && spec.calls.is_none() {
            let next = "add `card`, `calls` or both";
            return Err(fault(
                "the system is asked nothing and told nothing",
                next,
                name.place,
            ));
        }
        self.check_card(&spec, &mut part)?;
        let own = CrmName::from(name.value.as_str());
        self.secret_of_crm(&own, &mut spec, &mut part)?;
        let crms = &mut self.read.site.crms;
        let is_same = |other: &CrmSpec| {
            let is_clients = spec.client.is_some() && spec.client == other.client;
            let is_queues = spec.queues.iter().any(|one| other.queues.contains(one));
            is_clients || is_queues || (!spec.is_for_some() && !other.is_for_some())
        };
        if let Some((other, _)) = crms.iter().find(|one| is_same(one.1) && *one.0 != own) {
            let what = format!("the same calls belong to {other} already");
            let next = "name other queues, or another client";
            return Err(fault(what, next, name.place));
        }
        if crms.len() >= limits::CRMS_MAX {
            let next = format!("use at most {}", limits::CRMS_MAX);
            return Err(fault("too many systems with customers", next, name.place));
        }
        let known = crms.insert(own, spec);
        known.map_or(Ok(()), |_| Err(duplicate("crm", &name)))
    }

    /// Refuses a card that would never become a customer.
    fn check_card(&self, spec: &CrmSpec, part: &mut Part<'_, '_>) -> Result<(), Fault> {
        let look_up = spec.card.as_ref();
        let look_up = look_up.and_then(|name| self.read.site.look_ups.get(name));
        let Some(look_up) = look_up else {
            return Ok(());
        };
        let place = part.written("card").unwrap_or_else(|| part.place());
        if look_up.from == AnswersFrom::Customers {
            let what = "this look-up asks the customers of the exchange itself";
            return Err(fault(what, "name one with `url` or `line`", place));
        }
        for (_, At { value, place }) in part.named_texts("fields")? {
            if !look_up.fields.contains(&value) {
                let what = format!("the look-up has no field `{value}`");
                let known = look_up.fields.iter().map(String::as_str);
                let next = match nearest(&value, known) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => format!("it has {}", look_up.fields.join(", ")),
                };
                return Err(fault(what, next, place));
            }
        }
        let columns = spec.columns(&look_up.fields);
        let columns = columns.iter().map(|(here, _)| here.as_bytes());
        let headings = customer_kind(&self.read.site).headings();
        CustomerColumns::of(columns, &headings)
            .map(drop)
            .map_err(|why| {
                let what = format!("the answer is no customer: {why}");
                let next =
                    "name the fields as a customer has them, such as fields = {id = \"number\"}";
                fault(what, next, place)
            })
    }

    /// Takes the secret by which the place for calls knows the exchange.
    fn secret_of_crm(
        &mut self,
        name: &CrmName,
        spec: &mut CrmSpec,
        part: &mut Part<'_, '_>,
    ) -> Result<(), Fault> {
        let Some(calls) = &spec.calls else {
            return Ok(());
        };
        let place = part.written("calls").unwrap_or_else(|| part.place());
        let is_url = matches!(calls, CallsTo::Url(_));
        if let Some((what, next)) = refusal(calls.address(), spec.inside).filter(|_| is_url) {
            return Err(fault(what, next, place));
        }
        let Some(path) = part.text("secret_file")? else {
            let what = "the place in `calls` has to know who writes";
            let next = "add secret_file, and give your system the same secret";
            return Err(fault(what, next, place));
        };
        let secret = password(&path, self.attachment(&path)?)?;
        if is_url && signing_key(&secret).is_none() {
            let what = format!("the secret in \"{}\" is not complete", path.value);
            let next = "copy it again: after whsec_ comes base64";
            return Err(Fault::new(code::SITE_ATTACHMENT, what, next).at(path.place));
        }
        self.read.look_ups.insert(name.secret(), secret);
        spec.has_secret = true;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::{SiteRead, read};
    use super::*;

    /// A site with a system that has these lines.
    fn site(lines: &str) -> Result<SiteRead, Fault> {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\n[[client]]\nname = \"acme\"\n[[queue]]\nname = \"main\"\n\
             [[look_up]]\nname = \"people\"\nurl = \"https://crm.example/{{key}}\"\n\
             fields = [\"number\", \"level\", \"person.name\"]\n\
             [[look_up]]\nname = \"here\"\nfrom = \"customers\"\nfields = [\"id\"]\n\
             [[crm]]\nname = \"own\"\n{lines}"
        );
        let files = BTreeMap::from([("s".to_owned(), b"geheim\n".to_vec())]);
        read("site.toml", &text, &files)
    }

    const CARD: &str = "card = \"people\"\nfields = {id = \"number\", name = \"person.name\"}\n";

    #[test]
    fn a_system_is_asked_and_told() {
        let lines = format!("{CARD}calls = \"192.0.2.70:4780\"\nsecret_file = \"s\"");
        let read = site(&lines).expect("valid");
        let name = CrmName::from("own");
        let spec = &read.site.crms[&name];
        let calls = CallsTo::Line("192.0.2.70:4780".to_owned());
        assert_eq!(spec.calls, Some(calls));
        assert_eq!(spec.card, Some(LookUpName::from("people")));
        assert!(spec.has_secret && read.look_ups.contains_key(&name.secret()));
        assert_eq!(read.site.hosts_with_secret().len(), 1);
        let words = described((&name, spec));
        assert!(words.contains("all calls"), "{words}");
    }

    #[test]
    fn a_card_that_is_no_customer_is_refused_when_the_site_is() {
        for (lines, words) in [
            ("", "asked nothing"),
            ("card = \"poeple\"", "did you mean `people`"),
            ("card = \"here\"", "the exchange itself"),
            ("card = \"people\"", "no column is named id"),
            (
                "card = \"people\"\nfields = {id = \"numbr\"}",
                "did you mean `number`",
            ),
            (
                "card = \"people\"\nfields = {id = \"number\", ID = \"level\"}",
                "there twice",
            ),
            (
                "calls = \"https://crm.example/calls\"",
                "has to know who writes",
            ),
            (
                "calls = \"http://crm.example/calls\"\nsecret_file = \"s\"",
                "on the way",
            ),
            (
                "calls = \"https://10.0.0.4/calls\"\nsecret_file = \"s\"",
                "inside = true",
            ),
            ("calls = \"crm.example\"", "not a host with its port"),
            (
                "card = \"people\"\nlinks = \"https://pbx\"",
                "without `calls`",
            ),
        ] {
            let told = site(lines).map(|_| ()).expect_err(lines).to_string();
            assert!(told.contains(words), "{lines}: {told}");
        }
    }

    #[test]
    fn each_call_belongs_to_one_system() {
        let other =
            |lines: &str| format!("{CARD}client = \"acme\"\n[[crm]]\nname = \"b\"\n{CARD}{lines}");
        assert!(site(&other("queues = [\"main\"]")).is_ok());
        let told = site(&other("client = \"acme\"")).map(|_| ());
        let told = told.expect_err("twice").to_string();
        assert!(told.contains("belong to own already"), "{told}");
    }
}
