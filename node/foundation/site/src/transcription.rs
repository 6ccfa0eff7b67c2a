//! `[[transcription]]` and `[[keyword]]`: speech-to-text endpoints, and the phrases that send a call to review.

use strowger_model::ids::LookupName;
use strowger_model::site::{KeywordSpec, TranscriptionSpec};
use strowger_model::transcript::Speaker;
use strowger_model::transcript::phrase_match::Phrase;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::credential::single_line;
use super::keys::{SiteKey, one_of};
use super::lookup::is_cleartext;
use super::read::{SiteReader, insert_unique, invalid_value, read_name, value_error};
use super::webhook::{check_url, rejection_reason};
use super::{bind, display};

/// Maximum phrases per rule, since each one requires a scan of every transcript.
const PHRASES_MAX: usize = 200;
const PHRASE_BYTES: usize = 200;

type EndpointKey = SiteKey<TranscriptionSpec>;
type KeywordKey = SiteKey<KeywordSpec>;

pub(super) const TRANSCRIPTION: &[EndpointKey] = &[
    EndpointKey::manual("name", "\"whisper\"", "name shown in alarms").since(2).required(),
    EndpointKey::text(
        "url",
        "\"https://stt.example/v1/audio/transcriptions\"",
        "request URL; `/audio/transcriptions` is appended to a base URL that ends in `/v1`",
        |_, spec, text| {
            spec.url = endpoint_url(&text, "audio/transcriptions")?;
            Ok(())
        },
    )
    .since(2)
    .details(
        "Every node must be able to reach it. To keep audio on your own network, run whisper.cpp's `whisper-server \
         --inference-path /v1/audio/transcriptions`, and set `allow_private = true`.",
    )
    .required()
    .display_with(|spec| spec.url.clone()),
    EndpointKey::bound("model", "\"whisper-large-v3\"", "model name; `whisper-1` by default", |spec| {
        bind::parsed(&mut spec.model, single_line)
    })
    .since(2),
    EndpointKey::text(
        "language",
        "\"en\"",
        "ISO 639-1 code; by default, auto-detected per utterance",
        |_, spec, text| {
            if !(2..=8).contains(&text.value.len()) || !text.value.bytes().all(|byte| byte.is_ascii_lowercase()) {
                return Err(invalid_value(&text, "a language code", "use a code such as en or zh"));
            }
            spec.language = Some(text.value);
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| display::optional(spec.language.as_ref())),
    EndpointKey::bound("prompt", "\"Acme, SEPA\"", "vocabulary and spelling hint for the engine", |spec| {
        bind::parsed(&mut spec.prompt, single_line)
    })
    .since(2)
    .details("Searches treat simplified and traditional Chinese as distinct, so write it in the script that you want."),
    EndpointKey::bound(
        "queues",
        "[\"main\"]",
        "queues whose calls it transcribes; by default, all remaining recorded calls",
        |spec| bind::queues(&mut spec.queues),
    )
    .since(2)
    .details(
        "Use several sections for different languages or clients. A call goes to a section that lists any of its \
         queues. Failing that, a client's call that entered no queue goes to a section that lists one of the \
         client's queues. The rest go to the section without `queues`, if there is one.",
    ),
    EndpointKey::number(
        "mask_digits",
        "12",
        0..=32,
        "runs of at least this many digits are masked before storage; 0 = never",
        |spec| &mut spec.mask_digits,
    )
    .since(2)
    .details(
        "Figures, English or Chinese number words, and German, French, Spanish or Portuguese digit words become `*`, \
         also across pauses. The cues below are known in these languages. This depends on correct \
         recognition, and the audio still has them. Unless this is 0, expiry dates and security codes are masked \
         too, with their corrections and read-backs: after a card number, or within 40 words of a cue from either \
         speaker, such as \"CVV\", \"expires\" or 安全码. An expiry cue counts only within 150 words of the mention of \
         a card. A number that directly follows may be masked with them.",
    ),
    EndpointKey::number("concurrency", "1", 1..=16, "maximum concurrent requests", |spec| &mut spec.concurrency)
        .since(2),
    EndpointKey::manual(
        "secret_file",
        "\"shop.secret\"",
        "file containing only the API key, sent as a bearer token; stored encrypted",
    )
    .since(2)
    .details("For other authentication, apply a `[[credential]]` to `transcription:NAME`.")
    .display_with(|spec| display::secret(spec.has_secret)),
    EndpointKey::flag(
        "allow_private",
        "false",
        "whether the URL may use `http:`, or a loopback or private address",
        |spec| &mut spec.allow_private,
    )
    .since(2),
    EndpointKey::bound(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) that replace the default trust store",
        |spec| bind::ca_file(&mut spec.ca_certs),
    )
    .since(2),
];

pub(super) const KEYWORD: &[KeywordKey] = &[
    KeywordKey::manual("name", "\"churn\"", "name shown in reviews and transcripts").since(2).required(),
    KeywordKey::texts(
        "phrases",
        "[\"cancel*\", \"my lawyer\"]",
        "words or phrases, any of which matches; a trailing `*` matches any word ending",
        |_, spec, texts| {
            for text in texts {
                if text.value.len() > PHRASE_BYTES || Phrase::new(&text.value).is_none() {
                    return Err(invalid_value(
                        &text,
                        "a phrase",
                        &format!("use words of at most {PHRASE_BYTES} bytes in total"),
                    ));
                }
                spec.phrases.push(text.value);
            }
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| display::list(&spec.phrases)),
    KeywordKey::text("speaker", "\"customer\"", "`customer` or `agent`; by default, either", |_, spec, text| {
        spec.speaker = Some(one_of(&text, "a speaker", &Speaker::ALL, Speaker::as_str)?);
        Ok(())
    })
    .since(2)
    .display_with(|spec| display::optional(spec.speaker.map(Speaker::as_str))),
    KeywordKey::bound("queues", "[\"main\"]", "queues that it applies to; by default, all calls", |spec| {
        bind::queues(&mut spec.queues)
    })
    .since(2),
    KeywordKey::bound("scorecard", "\"service\"", "scorecard of the review", |spec| {
        bind::scorecard(&mut spec.scorecard)
    })
    .since(2)
    .required(),
];

/// The URL of an OpenAI-compatible operation, given that or the base URL.
pub(super) fn endpoint_url(text: &Located<String>, operation: &str) -> Result<String, OperatorError> {
    check_url(text)?;
    let base = text.value.trim_end_matches('/');
    Ok(if base.ends_with("/v1") { format!("{base}/{operation}") } else { text.value.clone() })
}

impl SiteReader<'_> {
    /// Checks an endpoint's URL, and stores its API key. True if it has one.
    pub(super) fn endpoint_secret(
        &mut self,
        section: &mut Section<'_, '_>,
        url: &str,
        allow_private: bool,
        secret: LookupName,
    ) -> Result<bool, OperatorError> {
        let url_location = section.location_of("url");
        if let Some((what, _)) = rejection_reason(url, allow_private) {
            return Err(value_error(what, "use a public https URL, or add allow_private = true", url_location));
        }
        let Some(path) = section.text("secret_file")? else {
            return Ok(false);
        };
        if is_cleartext(url) {
            return Err(value_error("the API key would be sent unencrypted", "use an https URL", url_location));
        }
        self.store_secret(secret, &path)?;
        Ok(true)
    }

    pub(super) fn transcription(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[TRANSCRIPTION], &mut section)?;
        let name = read_name(&mut section, "name")?;
        spec.has_secret =
            self.endpoint_secret(&mut section, &spec.url, spec.allow_private, TranscriptionSpec::secret(&name.value))?;
        let endpoints = &mut self.parsed.site.transcription;
        if let Some((other, _)) =
            endpoints.iter().find(|(_, other)| other.queues == spec.queues || !other.queues.is_disjoint(&spec.queues))
        {
            let what = format!("transcription {} covers the same calls as {other}", name.value);
            return Err(value_error(what, "give them different `queues`", name.location));
        }
        insert_unique(endpoints, "transcription", &name, spec)
    }

    /// Reads `[[keyword]]`, after the endpoints and scorecards.
    pub(super) fn keyword_rule(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[KEYWORD], &mut section)?;
        let (name, site) = (read_name(&mut section, "name")?, &mut self.parsed.site);
        let (what, next) = if !(1..=PHRASES_MAX).contains(&spec.phrases.len()) {
            (format!("has {} phrases", spec.phrases.len()), format!("list 1 to {PHRASES_MAX}"))
        } else if site.transcription.is_empty() {
            ("requires transcription".to_owned(), "add a valid [[transcription]] section".to_owned())
        } else {
            return insert_unique(&mut site.keywords, "keyword rule", &name, spec);
        };
        Err(value_error(format!("keyword rule {} {what}", name.value), next, name.location))
    }
}
