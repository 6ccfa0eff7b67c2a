//! `[[transcription]]` and `[[keyword]]`: speech-to-text endpoints, and the phrases that send a call to review.

use std::collections::BTreeSet;

use strowger_model::ids::QueueName;
use strowger_model::site::{KeywordSpec, TranscriptionSpec};
use strowger_model::transcript::Speaker;
use strowger_model::transcript::text::Phrase;
use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::credential::single_line;
use super::keys::{SiteKey, fill, one_of};
use super::look_up::{ca_fingerprint, certificates, is_cleartext};
use super::read::{Part, SiteReader, duplicate, invalid_value, read_name, value_error};
use super::webhook::{check_url, rejection_reason};
use super::words;

/// Each phrase of a rule costs one pass over each transcript.
const PHRASES_MAX: usize = 200;
const PHRASE_BYTES: usize = 200;

type EndpointKey = SiteKey<TranscriptionSpec>;
type KeywordKey = SiteKey<KeywordSpec>;

pub(super) const TRANSCRIPTION: &[EndpointKey] = &[
    EndpointKey::manual("name", "\"whisper\"", "name shown in alarms")
        .since(2)
        .required(),
    EndpointKey::text(
        "url",
        "\"https://stt.example/v1/audio/transcriptions\"",
        "request URL; a base URL that ends in `/v1` is completed",
        |_, spec, text| {
            check_url(&text)?;
            let base = text.value.trim_end_matches('/');
            spec.url = match base.ends_with("/v1") {
                true => format!("{base}/audio/transcriptions"),
                false => text.value.clone(),
            };
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| spec.url.clone()),
    EndpointKey::text(
        "model",
        "\"whisper-large-v3\"",
        "model name; `whisper-1` by default",
        |_, spec, text| {
            spec.model = single_line(text)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| spec.model.clone()),
    EndpointKey::text(
        "language",
        "\"en\"",
        "ISO 639-1 code; by default, the engine decides for each utterance",
        |_, spec, text| {
            if !(2..=8).contains(&text.value.len())
                || !text.value.bytes().all(|byte| byte.is_ascii_lowercase())
            {
                return Err(invalid_value(
                    &text,
                    "a language code",
                    "use a code such as en or zh",
                ));
            }
            spec.language = Some(text.value);
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| words::optional(spec.language.as_ref())),
    EndpointKey::text(
        "prompt",
        "\"Acme, SEPA\"",
        "vocabulary and spelling hint for the engine",
        |_, spec, text| {
            spec.prompt = Some(single_line(text)?);
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| words::optional(spec.prompt.as_ref())),
    EndpointKey::texts(
        "queues",
        "[\"main\"]",
        "queues whose calls it transcribes; by default, all remaining recorded calls",
        |reading, spec, texts| {
            spec.queues = queues(reading, &texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| words::list(&spec.queues)),
    EndpointKey::number(
        "mask_digits",
        "12",
        0..=32,
        "runs of at least this many digits are masked before storage; 0 = never",
        |spec| &mut spec.mask_digits,
    )
    .since(2),
    EndpointKey::number("concurrency", "1", 1..=16, "requests at a time", |spec| {
        &mut spec.concurrency
    })
    .since(2),
    EndpointKey::manual(
        "secret_file",
        "\"shop.secret\"",
        "file containing only the API key, sent as a bearer token; stored encrypted",
    )
    .since(2)
    .display_with(|spec| words::secret(spec.has_secret)),
    EndpointKey::flag(
        "inside",
        "false",
        "whether the URL may use `http:`, or a loopback or private address",
        |spec| &mut spec.inside,
    )
    .since(2),
    EndpointKey::text(
        "ca_file",
        "\"company-ca.pem\"",
        "CA certificates (PEM) that replace the default trust store",
        |reading, spec, text| {
            spec.authorities = Some(certificates(&text, reading.attachment(&text)?)?);
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| ca_fingerprint(spec.authorities.as_ref())),
];

pub(super) const KEYWORD: &[KeywordKey] = &[
    KeywordKey::manual("name", "\"churn\"", "name shown in reviews and transcripts")
        .since(2)
        .required(),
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
    .display_with(|spec| words::list(&spec.phrases)),
    KeywordKey::text(
        "speaker",
        "\"customer\"",
        "`customer` or `agent`; by default, either",
        |_, spec, text| {
            spec.speaker = Some(one_of(&text, "a speaker", &Speaker::ALL, Speaker::as_str)?);
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| words::optional(spec.speaker.map(Speaker::as_str))),
    KeywordKey::texts(
        "queues",
        "[\"main\"]",
        "queues that it applies to; by default, all calls",
        |reading, spec, texts| {
            spec.queues = queues(reading, &texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| words::list(&spec.queues)),
    KeywordKey::text(
        "scorecard",
        "\"service\"",
        "scorecard of the review",
        |reading, spec, text| {
            spec.scorecard = Some(reading.scorecard_named(&text)?);
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| words::optional(spec.scorecard.as_ref())),
];

fn queues(
    reading: &SiteReader<'_>,
    texts: &[Located<String>],
) -> Result<BTreeSet<QueueName>, OperatorError> {
    texts
        .iter()
        .map(|text| reading.queue_named(&text.value, &text.place))
        .collect()
}

impl SiteReader<'_> {
    pub(super) fn transcription(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = TranscriptionSpec::default();
        fill(&[TRANSCRIPTION], self, &mut part, &mut spec)?;
        let name = read_name(&mut part, "name")?;
        let url = part.location_of("url");
        if let Some((what, _)) = rejection_reason(&spec.url, spec.inside) {
            return Err(value_error(
                what,
                "use a public https URL, or add inside = true",
                url,
            ));
        }
        if let Some(path) = part.text("secret_file")? {
            if is_cleartext(&spec.url) {
                return Err(value_error(
                    "the API key would be sent unencrypted",
                    "use an https URL",
                    url,
                ));
            }
            self.store_secret(TranscriptionSpec::secret(&name.value), &path)?;
            spec.has_secret = true;
        }
        let all = &mut self.read.site.transcription;
        if let Some((other, _)) = all.iter().find(|(_, other)| {
            other.queues == spec.queues || !other.queues.is_disjoint(&spec.queues)
        }) {
            let what = format!(
                "transcription {} covers the same calls as {other}",
                name.value
            );
            return Err(value_error(
                what,
                "give them different `queues`",
                name.place,
            ));
        }
        all.insert(name.value.clone(), spec)
            .map_or(Ok(()), |_| Err(duplicate("transcription", &name)))
    }

    /// Reads `[[keyword]]`, after the endpoints and scorecards.
    pub(super) fn keyword_rule(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = KeywordSpec::default();
        fill(&[KEYWORD], self, &mut part, &mut spec)?;
        let (name, site) = (read_name(&mut part, "name")?, &mut self.read.site);
        let (what, next) = if !(1..=PHRASES_MAX).contains(&spec.phrases.len()) {
            (
                format!("has {} phrases", spec.phrases.len()),
                format!("list 1 to {PHRASES_MAX}"),
            )
        } else if site.transcription.is_empty() {
            (
                "needs transcripts".to_owned(),
                "add a valid [[transcription]] section".to_owned(),
            )
        } else {
            return site
                .keywords
                .insert(name.value.clone(), spec)
                .map_or(Ok(()), |_| Err(duplicate("keyword rule", &name)));
        };
        Err(value_error(
            format!("keyword rule {} {what}", name.value),
            next,
            name.place,
        ))
    }
}
