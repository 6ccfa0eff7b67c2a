//! The built-in system prompts, and phrases assembled from them.
//!
//! `node/sounds` has a directory per language, with recordings for the two built-in languages. Its `words` file gives
//! the text of each prompt.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::OnceLock;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_media::Clip;
use strowger_model::ids::BlobId;
use strowger_model::ivr::announcement::{Language, PromptToken};
use strowger_model::ivr::prompt_set::{CustomPromptSet, join_words};
use strowger_model::ivr::spoken_value::{self, ValueKind};
use strowger_model::ivr::tts_template::{TextPart, TextSpec};
use strowger_model::site::Site;
use tracing::warn;

use crate::speech::prompt_pack::Phrase;
use crate::speech::prompt_set;

/// Played in place of a value that could not be synthesised in time.
pub const NOT_SPOKEN: PromptToken = "not-spoken";

/// The recordings of one language: word and WAV file.
macro_rules! recordings {
    ($language:literal, $($word:literal)*) => {
        &[$((
            $word,
            include_bytes!(concat!("../../../../sounds/", $language, "/", $word, ".wav")).as_slice(),
        )),*]
    };
}

/// Lists a language's recordings: first the given words, which are used to speak numbers and other values, then the
/// system prompts.
macro_rules! with_system_prompts {
    ($language:literal, $($word:literal)*) => {
        recordings!($language, $($word)*
            "not-spoken" "position" "in-line" "wait" "less-than-a-minute" "minute" "minutes" "press"
            "for-callback" "for-adverts" "to-leave" "callback-kept" "caller-left" "closed"
            "pin-wrong" "pin-refused" "room-full" "mail-greeting" "mail-saved" "mail-unsaved"
            "mail-full" "mail-pin" "mail-nothing" "mail-you-have" "mail-new-message"
            "mail-new-messages" "mail-old-message" "mail-old-messages" "mail-from"
            "mail-from-unknown" "mail-choices" "mail-deleted" "mail-dial" "mail-passed-on"
            "mail-refused" "mail-no-more" "mail-speak" "mail-greeting-saved" "sound-missing"
            "not-called" "no-agent" "opt-out-offer" "opted-out" "agent-none" "agent-signed-out"
            "agent-ready" "agent-paused" "agent-wrap-up" "agent-choose-outcome" "agent-no-phone"
            "agent-in-call" "agent-afterwards" "agent-outcome" "agent-help-called"
            "agent-no-last-caller" "agent-caller-waits" "agent-callers-wait" "forwards-to"
            "forward-ended" "forwards-ended" "phone-silent" "phone-rings"
            // Optional in prompt packs.
            "mail-operator" "mail-silent" "mail-keep-choice" "mail-kept" "mail-options-choice"
            "mail-options" "mail-temporary-active" "mail-temporary-choice" "mail-new-pin"
            "mail-repeat-pin" "mail-pin-changed" "mail-pin-unchanged" "mail-shared" "night-on"
            "night-off" "park-slot" "echo-test" "room-waiting" "room-locked" "room-unlocked"
            "room-muted" "room-unmuted" "room-all-muted" "room-all-unmuted" "room-removed"
            "room-ended" "confirm-call" "follow-me-on" "follow-me-off" "room-moderator-pin"
            "party-busy" "party-unavailable" "call-failed" "try-later" "extension-invalid"
            "directory-first" "directory-last" "directory-both" "directory-choice"
            "directory-no-match" "directory-no-more"
        )
    };
}

/// The last prompt that every prompt pack must contain. Prompts listed after it are optional, so that adding a new one
/// does not invalidate existing sites.
const LAST_REQUIRED: PromptToken = "phone-rings";

const EN: &[(PromptToken, &[u8])] = with_system_prompts!("en",
    "0" "1" "2" "3" "4" "5" "6" "7" "8" "9" "10" "11" "12" "13" "14" "15" "16" "17" "18" "19" "20"
    "30" "40" "50" "60" "70" "80" "90" "hundred" "thousand" "million" "billion" "and" "minus"
    "point" "first" "second" "third" "fourth" "fifth" "sixth" "seventh" "eighth" "ninth" "tenth"
    "eleventh" "twelfth" "thirteenth" "fourteenth" "fifteenth" "sixteenth" "seventeenth"
    "eighteenth" "nineteenth" "twentieth" "thirtieth" "january" "february" "march" "april" "may"
    "june" "july" "august" "september" "october" "november" "december" "oh" "am" "pm" "dollar"
    "dollars" "euro" "euros" "yuan" "cent" "cents" "a" "b" "c" "d" "e" "f" "g" "h" "i" "j" "k" "l"
    "m" "n" "o" "p" "q" "r" "s" "t" "u" "v" "w" "x" "y" "z");

const ZH: &[(PromptToken, &[u8])] = with_system_prompts!("zh",
    "0" "1" "2" "3" "4" "5" "6" "7" "8" "9" "10" "two" "hundred" "thousand" "ten-thousand"
    "hundred-million" "minus" "point" "month" "day" "night" "morning" "noon" "afternoon" "evening"
    "yuan" "jiao" "fen" "dollars" "cents" "euros" "euro-cents" "a" "b" "c" "d" "e" "f" "g" "h" "i"
    "j" "k" "l" "m" "n" "o" "p" "q" "r" "s" "t" "u" "v" "w" "x" "y" "z");

/// The names of the system prompts, which are the entries after `NOT_SPOKEN` in the list of recordings.
pub(crate) fn names() -> impl Iterator<Item = PromptToken> {
    EN.iter().map(|(word, _)| *word).skip_while(|word| *word != NOT_SPOKEN).skip(1)
}

/// The system prompt of this name, if it is optional in a prompt pack.
pub(crate) fn optional(name: &str) -> Option<PromptToken> {
    names().skip_while(|word| *word != LAST_REQUIRED).skip(1).find(|word| *word == name)
}

fn recordings_for(language: Language) -> &'static [(PromptToken, &'static [u8])] {
    match language {
        Language::En | Language::Pack(_) => EN,
        Language::Zh => ZH,
    }
}

fn prompt_text(language: Language, word: PromptToken) -> Option<&'static str> {
    let files = prompt_set::built_in_files(language.as_str())?;
    let mut words = prompt_set::parse_words(files.words);
    words.find_map(|(name, text)| (name == word).then_some(text))
}

/// Converts a date or time to `timezone`, since it may carry a different offset.
fn localize<'v>(kind: ValueKind, value: &'v str, timezone: &str) -> Cow<'v, str> {
    if !matches!(kind, ValueKind::Date | ValueKind::Time) {
        return value.into();
    }
    let timestamp: Option<Timestamp> = value.trim().parse().ok();
    match timestamp.zip(TimeZone::get(timezone).ok()) {
        Some((timestamp, zone)) => timestamp.to_zoned_datetime(zone).datetime().to_string().into(),
        None => value.into(),
    }
}

/// The built-in prompts for a value in this time zone. `None` if it needs TTS.
pub fn value_prompts(
    language: Option<Language>,
    (kind, value): (ValueKind, &str),
    timezone: &str,
) -> Option<Vec<PromptToken>> {
    spoken_value::value_prompts(language?, kind, &localize(kind, value, timezone))
}

/// The audio for a value from a site's prompt set, in this time zone. `None` if it needs TTS.
pub fn custom_value_prompts(
    prompt_set: &CustomPromptSet,
    (kind, value): (ValueKind, &str),
    timezone: &str,
) -> Option<Vec<BlobId>> {
    prompt_set.audio_for(kind, &localize(kind, value, timezone))
}

/// The transcript of what is played to a caller with these values.
pub fn render_text(text: &TextSpec, values: &BTreeMap<String, String>, timezone: &str) -> String {
    transcript(text, values, (timezone, None))
}

pub fn render_site_text(site: &Site, text: &TextSpec, values: &BTreeMap<String, String>) -> String {
    let language = text.prompt_set.as_ref();
    let prompt_set = language.and_then(|language| site.prompt_sets.get(language));
    transcript(text, values, (&site.timezone, prompt_set))
}

fn transcript(
    text: &TextSpec,
    values: &BTreeMap<String, String>,
    (timezone, prompt_set): (&str, Option<&CustomPromptSet>),
) -> String {
    let spell_out = |kind: ValueKind, value: &str| {
        let custom = prompt_set.and_then(|custom| custom.spell_out(kind, &localize(kind, value, timezone)));
        custom.or_else(|| {
            let words = value_prompts(text.language, (kind, value), timezone)?.into_iter();
            let language = text.language.unwrap_or_default();
            Some(join_words(words.map(|word| prompt_text(language, word).unwrap_or(word))))
        })
    };
    let part = |part: &TextPart| match part {
        TextPart::Fixed { text, .. } => text.clone(),
        TextPart::Value { name, kind } => {
            let value = values.get(name).map_or("", String::as_str);
            spell_out(*kind, value).unwrap_or_else(|| value.to_owned())
        }
    };
    text.parts.iter().map(part).collect()
}

/// The built-in recordings. Each is decoded on first use, so that decoding prompts that may never be played does not
/// delay calls at node startup.
pub struct SystemPrompts {
    recordings: HashMap<(Language, PromptToken), Recording>,
}

struct Recording {
    wav: &'static [u8],
    /// Holds `None` if the file cannot be decoded.
    decoded: OnceLock<Option<Clip>>,
}

impl SystemPrompts {
    /// Indexes the recordings of all languages.
    pub fn load() -> Self {
        let mut recordings = HashMap::new();
        for language in Language::ALL {
            for &(word, wav) in recordings_for(language) {
                let decoded = OnceLock::new();
                recordings.insert((language, word), Recording { wav, decoded });
            }
        }
        Self { recordings }
    }

    fn clip(&self, language: Language, word: PromptToken) -> Option<&Clip> {
        let recording = self.recordings.get(&(language, word))?;
        let decode = || {
            Clip::from_wav(recording.wav)
                .inspect_err(|reason| warn!(?language, word, %reason, "cannot read system prompt"))
                .ok()
        };
        recording.decoded.get_or_init(decode).as_ref()
    }

    /// Renders a phrase in a built-in language to PCM.
    pub fn render_phrase(&self, language: Language, phrase: Phrase<'_>) -> Vec<i16> {
        self.render_words(language, &phrase.prompt_names(language))
    }

    /// Concatenates the recordings of these words, skipping any that have none.
    pub fn render_words(&self, language: Language, words: &[PromptToken]) -> Vec<i16> {
        let clips = words.iter().filter_map(|word| self.clip(language, word));
        clips.flat_map(Clip::pcm).copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ivr::announcement::{Announcement, DtmfDigit, QueueAnnouncement, announcement_prompts};
    use strowger_model::ivr::feature_code_result::{ReportPhrase, report_prompts};
    use strowger_model::ivr::numerals::number;
    use strowger_model::voicemail::prompts::{VoicemailPrompt, voicemail_prompt_names};

    use super::*;

    fn value(language: Language, kind: &str, value: &str) -> Vec<PromptToken> {
        let kind = ValueKind::parse(kind).expect(kind);
        value_prompts(Some(language), (kind, value), "UTC").expect("words")
    }

    /// The prompts for the `n`th day of a year or minute of a day.
    fn value_at(language: Language, kind: &str, n: i64) -> Vec<PromptToken> {
        let unit = if kind == "date" { 86_400 } else { 60 };
        // The year 2028 has 366 days.
        let timestamp = Timestamp::from_second(1_830_297_600 - 86_400 + n * unit);
        value(language, kind, &timestamp.expect("valid timestamp").to_string())
    }

    fn voicemail_prompts() -> Vec<VoicemailPrompt> {
        let count = |new, old| VoicemailPrompt::Count { new, old };
        vec![
            VoicemailPrompt::Greeting,
            VoicemailPrompt::Saved,
            VoicemailPrompt::Unsaved,
            VoicemailPrompt::Full,
            VoicemailPrompt::Pin,
            count(0, 0),
            count(1, 1),
            count(2, 2),
            VoicemailPrompt::From("1002".to_owned()),
            VoicemailPrompt::From(String::new()),
            VoicemailPrompt::Choices,
            VoicemailPrompt::Deleted,
            VoicemailPrompt::Dial,
            VoicemailPrompt::Forwarded,
            VoicemailPrompt::Refused,
            VoicemailPrompt::NoMore,
            VoicemailPrompt::RecordGreeting,
            VoicemailPrompt::GreetingSaved,
            VoicemailPrompt::Missing,
        ]
    }

    fn feature_code_phrases() -> Vec<ReportPhrase> {
        vec![
            ReportPhrase::Refused,
            ReportPhrase::NoAgent,
            ReportPhrase::SignedOut,
            ReportPhrase::Ready,
            ReportPhrase::Paused,
            ReportPhrase::WrapUp,
            ReportPhrase::ChooseOutcome,
            ReportPhrase::NoPhone,
            ReportPhrase::InCall,
            ReportPhrase::Afterwards,
            ReportPhrase::Outcome,
            ReportPhrase::HelpRequested,
            ReportPhrase::NoLastCaller,
            ReportPhrase::Waiting(1),
            ReportPhrase::Waiting(2),
            ReportPhrase::ForwardsTo,
            ReportPhrase::ForwardEnded,
            ReportPhrase::ForwardsEnded,
            ReportPhrase::DndOn,
            ReportPhrase::DndOff,
        ]
    }

    #[test]
    fn every_word_has_a_recording_in_every_language() {
        let prompts = SystemPrompts::load();
        for language in Language::ALL {
            for (word, _) in recordings_for(language) {
                let ms = prompts.clip(language, word).map(Clip::duration_ms);
                let is_short = ms.is_some_and(|ms| (100..20_000).contains(&ms));
                assert!(is_short, "{language:?} {word}: {ms:?}");
            }
        }
        let full = QueueAnnouncement {
            position: Some(1),
            wait_min: Some(1),
            callback: DtmfDigit::parse('1'),
            advert: DtmfDigit::parse('2'),
            exit: DtmfDigit::parse('3'),
        };
        let soon = QueueAnnouncement { wait_min: Some(0), ..QueueAnnouncement::default() };
        let later = QueueAnnouncement { wait_min: Some(2), ..QueueAnnouncement::default() };
        let announcements = [
            Announcement::Waiting(full),
            Announcement::Waiting(soon),
            Announcement::Waiting(later),
            Announcement::CallbackConfirmed,
            Announcement::CallerLeft,
            Announcement::Closed,
            Announcement::PinPrompt,
            Announcement::PinWrong(1),
            Announcement::PinRefused,
            Announcement::ConferenceFull,
            Announcement::AudioMissing,
            Announcement::CallbackSkipped,
            Announcement::NoAgent,
            Announcement::OptOutOffer,
            Announcement::OptedOut,
        ];
        for language in Language::ALL {
            let numbers = (0..=1_000).map(|n| n * n * n * 999);
            let numbers = (0..=999).chain(numbers).flat_map(|n| number(language, n));
            let announcement_words =
                announcements.iter().flat_map(|announcement| announcement_prompts(language, announcement));
            let days = (1..=366).flat_map(|day| value_at(language, "date", day));
            let times = (0..1_440).flat_map(|minute| value_at(language, "time", minute));
            let amounts = ["$1.01", "€2.30", "€1", "¥3.45", "-7.5"];
            let amounts = amounts.into_iter().flat_map(|text| value(language, "money", text));
            let letters = value(language, "digits", "abcdefghijklmnopqrstuvwxyz");
            let voicemail = voicemail_prompts();
            let voicemail = voicemail.iter().flat_map(|prompt| voicemail_prompt_names(language, prompt));
            let all = numbers.chain(announcement_words).chain(days).chain(times);
            let feature_codes = feature_code_phrases();
            let feature_codes = feature_codes.iter().flat_map(|phrase| report_prompts(language, phrase));
            let all = all.chain(amounts).chain(letters).chain(voicemail);
            let all = all.chain(feature_codes);
            for word in all.chain([NOT_SPOKEN]) {
                let is_recorded = prompts.recordings.contains_key(&(language, word));
                assert!(is_recorded, "{language:?} {word}");
                assert!(prompt_text(language, word).is_some(), "{language:?} {word}");
            }
        }
        let duration_ms = prompts.render_phrase(Language::En, Phrase::Announcement(&announcements[0])).len() / 8;
        assert!((3_000..20_000).contains(&duration_ms), "{duration_ms} ms");
    }

    #[test]
    fn each_text_has_a_recording_and_each_prompt_a_translation() {
        for (code, files) in prompt_set::BUILT_IN_SETS {
            let texts: BTreeMap<_, _> = prompt_set::parse_words(files.words).collect();
            assert_eq!(names().find(|name| !texts.contains_key(name)), None, "{code}");
            if let Some(language) = Language::parse(code) {
                let recordings: BTreeMap<_, _> = recordings_for(language).iter().copied().collect();
                assert!(texts.keys().eq(recordings.keys()), "{code}");
            }
        }
    }

    #[test]
    fn outage_callback_offer_leaves_time_for_dtmf() {
        for language in Language::ALL {
            let offer = SystemPrompts::load().render_words(language, &["press", "7", "for-callback"]);
            let ms = Clip::from_pcm(offer).duration_ms();
            assert!(ms + 2_000 < strowger_model::limits::OUTAGE_OFFER_MS, "{language:?}: {ms}");
        }
    }

    /// Kind, value, and its spoken form in English and Chinese.
    const SPOKEN_FORMS: &[(&str, &str, &str, &str)] = &[
        ("number", "0", "zero", "零"),
        ("number", "2", "two", "二"),
        ("number", "12", "twelve", "十二"),
        ("number", "205", "two hundred and five", "两百零五"),
        ("number", "1,250", "one thousand two hundred and fifty", "一千二百五十"),
        ("number", "2005", "two thousand and five", "两千零五"),
        ("number", "-3.05", "minus three point zero five", "负三点零五"),
        ("number", "12,5", "twelve point five", "十二点五"),
        ("number", "34000", "thirty four thousand", "三万四千"),
        ("number", "1200000", "one million two hundred thousand", "一百二十万"),
        ("number", "300000000", "three hundred million", "三亿"),
        ("digits", "8-02 K", "eight zero two K", "八零二K"),
        ("text", "4711", "four seven one one", "四七一一"),
        ("text", "Anna", "Anna", "Anna"),
        ("money", "$12.50", "twelve dollars and fifty cents", "十二美元五十美分"),
        ("money", "1 USD", "one dollar", "一美元"),
        ("money", "2.05 €", "two euros and five cents", "两欧元零五欧分"),
        ("money", "€0.01", "one cent", "一欧分"),
        ("money", "¥320.50", "three hundred and twenty point five yuan", "三百二十元五角"),
        ("money", "¥12.05", "twelve point zero five yuan", "十二元零五分"),
        ("money", "¥12.02", "twelve point zero two yuan", "十二元零二分"),
        ("money", "$-5", "minus five dollars", "负五美元"),
        ("cny", "2", "two yuan", "两元"),
        ("eur", "1,000.00", "one thousand euros", "一千欧元"),
        ("usd", "$0", "zero dollars", "零美元"),
        ("date", "2026-12-24", "December twenty fourth", "十二月二十四号"),
        ("date", "2026-03-01", "March first", "三月一号"),
        ("date", "2026-12-24T20:00:00Z", "December twenty fifth", "十二月二十五号"),
        ("date", "2026/10/31", "October thirty first", "十月三十一号"),
        ("time", "15:30", "three thirty p.m.", "下午三点三十分"),
        ("time", "00:05", "twelve oh five a.m.", "夜里零点零五分"),
        ("time", "2026-12-24 14:00", "two p.m.", "下午两点"),
        ("time", "2026-12-24T01:10:00Z", "nine ten a.m.", "上午九点十分"),
    ];

    #[test]
    fn values_render_in_natural_spoken_form() {
        for (kind, value, english, chinese) in SPOKEN_FORMS {
            let values = BTreeMap::from([("it".to_owned(), (*value).to_owned())]);
            for (language, expected) in [(Language::En, english), (Language::Zh, chinese)] {
                let text = TextSpec {
                    voice: None,
                    language: Some(language),
                    prompt_set: None,
                    parts: vec![TextPart::Value { name: "it".to_owned(), kind: ValueKind::parse(kind).expect(kind) }],
                };
                let rendered = render_text(&text, &values, "Asia/Shanghai");
                assert_eq!(rendered, *expected, "{kind} {value}");
            }
        }
    }
}
