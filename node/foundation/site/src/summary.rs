//! `[[summary]]`: language model endpoints that summarise contacts and draft reviews.

use std::collections::BTreeSet;

use strowger_model::ids::ClientName;
use strowger_model::site::SummarySpec;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::credential::single_line;
use super::keys::SiteKey;
use super::read::{SiteReader, insert_unique, read_name, value_error};
use super::transcription::endpoint_url;
use super::{bind, display};

type Key = SiteKey<SummarySpec>;

pub(super) const SUMMARY: &[Key] = &[
    Key::manual("name", "\"llm\"", "name shown in alarms").since(4).required(),
    Key::text(
        "url",
        "\"https://llm.example/v1\"",
        "request URL; `/chat/completions` is appended to a base URL that ends in `/v1`",
        |_, spec, text| {
            spec.url = endpoint_url(&text, "chat/completions")?;
            Ok(())
        },
    )
    .since(4)
    .details("It must support `response_format` with a JSON schema, as OpenAI, llama.cpp, vLLM and Ollama do.")
    .required()
    .display_with(|spec| spec.url.clone()),
    Key::bound("model", "\"qwen3-8b\"", "model name", |spec| bind::parsed(&mut spec.model, single_line))
        .since(4)
        .required(),
    Key::bound("queues", "[\"main\"]", "queues whose contacts it summarises", |spec| bind::queues(&mut spec.queues))
        .since(4)
        .details(
            "A transferred contact is summarised only if one section covers all its queues, and they belong to one \
             client. If several sections do, the first by name is used.",
        ),
    Key::bound("clients", "[\"acme\"]", "clients whose contacts it summarises, in all their queues", |spec| {
        bind::list::<ClientName, BTreeSet<_>>(&mut spec.clients, |reader, name| reader.client_named(&name))
    })
    .since(4),
    Key::bound("language", "\"German\"", "language of the summaries; by default, that of the contact", |spec| {
        bind::parsed(&mut spec.language, single_line)
    })
    .since(4),
    Key::flag("draft_reviews", "true", "whether it also drafts the scorecard of each new review", |spec| {
        &mut spec.draft_reviews
    })
    .since(4)
    .details("An answer is kept only if its quotation occurs in the transcript. Calibrations get no draft."),
    Key::number(
        "max_characters",
        "24000",
        1_000..=500_000,
        "maximum transcript per request; the middle of a longer one is omitted",
        |spec| &mut spec.max_characters,
    )
    .since(4),
    Key::number("concurrency", "1", 1..=16, "maximum concurrent requests", |spec| &mut spec.concurrency).since(4),
    Key::manual(
        "secret_file",
        "\"shop.secret\"",
        "file containing only the API key, sent as a bearer token; stored encrypted",
    )
    .since(4)
    .details("For other authentication, apply a `[[credential]]` to `summary:NAME`.")
    .display_with(|spec| display::secret(spec.has_secret)),
    Key::flag("allow_private", "false", "whether the URL may use `http:`, or a loopback or private address", |spec| {
        &mut spec.allow_private
    })
    .since(4),
    Key::bound("ca_file", "\"company-ca.pem\"", "CA certificates (PEM) that replace the default trust store", |spec| {
        bind::ca_file(&mut spec.ca_certs)
    })
    .since(4),
];

impl SiteReader<'_> {
    pub(super) fn summary(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[SUMMARY], &mut section)?;
        let name = read_name(&mut section, "name")?;
        spec.has_secret =
            self.endpoint_secret(&mut section, &spec.url, spec.allow_private, SummarySpec::secret(&name.value))?;
        if spec.queues.is_empty() && spec.clients.is_empty() {
            let what = format!("summary {} covers no contacts", name.value);
            return Err(value_error(what, "list its `queues` or `clients`", name.location));
        }
        insert_unique(&mut self.parsed.site.summaries, "summary", &name, spec)
    }
}
