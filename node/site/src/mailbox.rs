//! Mailboxes of a site file.

use strowger_core::ids::Extension;
use strowger_core::site::{Callback, MailboxOwner, MailboxSpec};
use strowger_platform::fault::OperatorError;
use strowger_platform::mail_server;
use strowger_platform::toml_reader::Located;

use super::keys::{GlobalKey, SiteKey, fill};
use super::read::{Part, SiteReader, duplicate, expand_names, invalid_value};
use super::{range, words};
use crate::limits;

type MailboxKey = SiteKey<MailboxSpec>;

/// Digits of a PIN. A shorter one is soon guessed.
const PIN_LENGTH: std::ops::RangeInclusive<usize> = 4..=12;

pub(super) const DAYS: GlobalKey = GlobalKey::number(
    "mailbox_days",
    "30",
    1..=limits::RECORDS_DAYS_MAX,
    "[voicemail](../operators/voicemail.md) retention period",
    |site| &mut site.mailboxes.days,
)
.since(1);

pub(super) const MAILBOX: &[MailboxKey] = &[
    MailboxKey::manual(
        "extension",
        "\"1001\"",
        "extension whose unanswered calls go to this voicemail box. A range such as `1001-1020` \
         creates one box each",
    )
    .since(1),
    MailboxKey::manual(
        "queue",
        "\"main\"",
        "queue whose agents share this voicemail box and return its calls. Route to it with a \
         target such as `mailbox:main`, for example in the queue's `no_agents`",
    )
    .since(1)
    .alternative_to("extension"),
    MailboxKey::audio(
        "greeting",
        "\"hello.wav\"",
        "greeting, unless the owner has recorded one; defaults to the system prompt",
        |mailbox| &mut mailbox.greeting,
    )
    .since(1),
    MailboxKey::text(
        "pin",
        "\"4711\"",
        "PIN for retrieval from other phones, 4 to 12 digits; without it, only the extension's \
         own phones have access",
        |_, mailbox, text| {
            let fits = PIN_LENGTH.contains(&text.value.len());
            if !fits || !text.value.bytes().all(|byte| byte.is_ascii_digit()) {
                return Err(invalid_value(
                    &text,
                    "a valid PIN",
                    "use 4 to 12 digits, such as \"4711\"",
                ));
            }
            mailbox.pin = Some(text.value);
            Ok(())
        },
    )
    .since(1)
    .display_with(|mailbox| words::optional(mailbox.pin.as_ref())),
    MailboxKey::text(
        "language",
        "\"en\"",
        super::language::MEANING,
        |reading, mailbox, text| {
            mailbox.language = reading.prompt_language(&text)?;
            Ok(())
        },
    )
    .since(1)
    .display_with(|mailbox| mailbox.language.code()),
    MailboxKey::text(
        "email",
        "\"a@example.com\"",
        "address for [voicemail to e-mail](../operators/voicemail.md#voicemail-to-e-mail), with \
         the audio attached; `{id}` expands to the extension",
        |_, mailbox, text| {
            if !mail_server::is_address(&text.value) {
                let next = "use a value such as \"a@example.com\"";
                return Err(invalid_value(&text, "a valid e-mail address", next));
            }
            mailbox.email = Some(text.value);
            Ok(())
        },
    )
    .since(1)
    .display_with(|mailbox| words::optional(mailbox.email.as_ref())),
];

/// The names of the mailboxes in a section, which other sections may refer to before it is read.
pub(super) fn names_of(part: &Part<'_, '_>) -> Vec<String> {
    let extensions = part.peek("extension").map(range::expand);
    let extensions = extensions.and_then(Result::ok).unwrap_or_default();
    let queue = part.peek("queue").map(str::to_owned);
    extensions.into_iter().chain(queue).collect()
}

impl SiteReader<'_> {
    /// Reads `[[mailbox]]`.
    pub(super) fn mailbox(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = MailboxSpec::for_owner(MailboxOwner::Extension(Extension::from("")));
        fill(&[MAILBOX], self, &mut part, &mut spec)?;
        let place = part.location();
        for owner in self.owners(&mut part)? {
            let mailbox = owner.mailbox();
            let name = Located {
                value: mailbox.to_string(),
                place: place.clone(),
            };
            let email = spec.email.as_ref();
            let own = MailboxSpec {
                owner,
                email: email.map(|email| email.replace("{id}", mailbox.as_str())),
                ..spec.clone()
            };
            let known = self.read.site.mailboxes.all.insert(mailbox, own);
            if known.is_some() {
                return Err(duplicate("voicemail box", &name));
            }
        }
        Ok(())
    }

    fn owners(&mut self, part: &mut Part<'_, '_>) -> Result<Vec<MailboxOwner>, OperatorError> {
        let mut owners = Vec::new();
        if let Some(text) = part.text("extension")? {
            for name in expand_names(&text)? {
                let extension = self.extension_named(&name, &text.place)?;
                owners.push(MailboxOwner::Extension(extension));
            }
        } else if let Some(text) = part.text("queue")? {
            let queue = self.queue_named(&text.value, &text.place)?;
            // Its agents call back, also where waiting callers cannot ask for that.
            if let Some(spec) = self.read.site.queues.get_mut(&queue) {
                let callback = &mut spec.treatment.callback;
                callback.get_or_insert_with(Callback::for_voicemail);
            }
            owners.push(MailboxOwner::Queue(queue));
        }
        Ok(owners)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_core::ids::MailboxName;
    use strowger_core::site::{Script, Target};

    use super::super::read;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
        [tenant]\nname = \"t\"\ndomain = \"t.example\"\nmailbox_days = 7\n\
        [[extension]]\nrange = \"1001-1003\"\n\
        [[queue]]\nname = \"main\"\nno_agents = \"mailbox:main\"\n";

    #[test]
    fn extensions_and_queues_have_mailboxes() {
        let boxes = "[[mailbox]]\nextension = \"1001-1002\"\npin = \"4711\"\n\
            email = \"{id}@example.com\"\n[[mailbox]]\nqueue = \"main\"\n\
            [[number]]\nnumber = \"4000\"\ntarget = \"mailbox:1002\"\n";
        let text = format!("{SITE}{boxes}");
        let site = read("site.toml", &text, &BTreeMap::new())
            .expect("valid")
            .site;
        let owners = site.mailboxes.all.values();
        let owners: Vec<String> = owners.map(|spec| spec.owner.to_string()).collect();
        assert_eq!(owners, ["extension:1001", "extension:1002", "queue:main"]);
        assert_eq!(site.mailboxes.days, 7);
        let callback = site.queues.values().next();
        let callback = callback.and_then(|queue| queue.treatment.callback.as_ref());
        assert!(callback.is_some_and(|rule| rule.messages_only));
        let email = site.mailboxes.all[&MailboxName::from("1002")]
            .email
            .as_deref();
        assert_eq!(email, Some("1002@example.com"));
        let target = &site.numbers["4000"].target;
        let wanted = Target::Script(Script::Mailbox("1002".into()));
        assert_eq!(*target, wanted);
    }

    #[test]
    fn mistakes_in_mailboxes_are_told_with_their_line() {
        let main = "[[mailbox]]\nqueue = \"main\"\n";
        for (rest, line, words) in [
            ("", 11, "unknown mailbox `main`"),
            ("pin = \"12\"", 14, "is not a valid PIN"),
            ("email = \"anna\"", 14, "is not a valid e-mail address"),
            ("[[mailbox]]\nqueue = \"main\"", 14, "already exists"),
            ("[[mailbox]]\nextension = \"1009\"", 15, "unknown extension"),
        ] {
            let main = if rest.is_empty() { "" } else { main };
            let text = format!("{SITE}{main}{rest}\n");
            let fault = read("site.toml", &text, &BTreeMap::new()).map(drop);
            let fault = fault.expect_err(rest).to_string();
            assert!(fault.contains(&format!("site.toml:{line}")), "{fault}");
            assert!(fault.contains(words), "{fault}");
        }
    }
}
