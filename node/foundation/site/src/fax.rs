//! Fax lines in a site file.

use strowger_model::site::FaxSpec;
use strowger_platform::fault::OperatorError;
use strowger_platform::mail_server;

use super::keys::{SiteKey, fill};
use super::read::{Part, SiteReader, duplicate, invalid_value, validate_name};
use super::words;

type FaxKey = SiteKey<FaxSpec>;

/// The room in the modem's header line.
const HEADER_MAX: usize = 50;

pub(super) const FAX: &[FaxKey] = &[
    FaxKey::manual(
        "name",
        "\"office\"",
        "name of the line; route a number to it with `fax:NAME`",
    )
    .since(2)
    .required(),
    FaxKey::text(
        "queue",
        "\"main\"",
        "queue whose agents get received faxes and may send",
        |reading, fax, text| {
            fax.queue = Some(reading.queue_named(&text.value, &text.place)?);
            Ok(())
        },
    )
    .since(2)
    .display_with(|fax| words::optional(fax.queue.as_ref())),
    FaxKey::texts(
        "email",
        "[\"fax@example.com\"]",
        "addresses that get received faxes as PDF",
        |_, fax, texts| {
            if let Some(text) = texts
                .iter()
                .find(|text| !mail_server::is_address(&text.value))
            {
                return Err(invalid_value(
                    text,
                    "a valid e-mail address",
                    "use a value such as \"fax@example.com\"",
                ));
            }
            fax.email = texts.into_iter().map(|text| text.value).collect();
            Ok(())
        },
    )
    .since(2)
    .display_with(|fax| words::list(&fax.email)),
    FaxKey::text(
        "caller_id",
        "\"+4930123450\"",
        "outbound caller ID and station ID; defaults to the number that leads to this line",
        |reading, fax, text| {
            fax.caller_id = Some(reading.external_caller_id(text)?);
            Ok(())
        },
    )
    .since(2)
    .display_with(|fax| words::optional(fax.caller_id.as_ref())),
    FaxKey::text(
        "header",
        "\"Example Ltd\"",
        "adds a line above each sent page, with this text, the time, station ID and page number",
        |_, fax, text| {
            if text.value.len() > HEADER_MAX
                || !text.value.bytes().all(|byte| (b' '..=b'~').contains(&byte))
            {
                return Err(invalid_value(
                    &text,
                    "a valid fax header",
                    "use at most 50 ASCII characters",
                ));
            }
            fax.header = text.value;
            Ok(())
        },
    )
    .since(2)
    .display_with(|fax| fax.header.clone()),
    FaxKey::flag(
        "t38",
        "false",
        "whether to offer and accept T.38; otherwise G.711 is used",
        |fax| &mut fax.t38,
    )
    .since(2),
    FaxKey::number(
        "channels",
        "2",
        1..=32,
        "concurrent calls in each direction",
        |fax| &mut fax.channels,
    )
    .since(2),
    FaxKey::number(
        "attempts",
        "5",
        1..=10,
        "calls before an outbound fax fails",
        |fax| &mut fax.attempts,
    )
    .since(2),
    FaxKey::seconds(
        "retry_s",
        "60",
        1..=3_600,
        "pause between attempts",
        |fax| &mut fax.retry_ms,
    )
    .since(2),
];

impl SiteReader<'_> {
    pub(super) fn fax(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = FaxSpec::default();
        fill(&[FAX], self, &mut part, &mut spec)?;
        let name = part.required("name")?;
        validate_name(&name)?;
        match self.read.site.faxes.insert(name.value.clone(), spec) {
            Some(_) => Err(duplicate("fax line", &name)),
            None => Ok(()),
        }
    }
}
