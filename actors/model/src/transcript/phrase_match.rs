//! Phrase matching and digit masking in transcripts. Neither runs in the replicated state machine.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{KeywordHits, Speaker, Utterance};
use crate::ids::QueueName;
use crate::site::Site;

const ONE_DIGIT: &str = "zero oh one two three four five six seven eight nine double o nought \
    零 〇 一 幺 二 两 兩 三 四 五 六 七 八 九 十 洞 拐 壹 贰 貳 叁 參 肆 伍 陆 陸 柒 捌 玖 \
    null eins zwei zwo drei vier fünf sechs sieben acht neun zéro un deux trois quatre cinq sept huit neuf \
    cero uno dos tres cuatro cinco seis siete ocho nueve um dois três quatro sete oito nove";
const TWO_DIGITS: &str = "ten eleven twelve thirteen fourteen fifteen sixteen seventeen eighteen nineteen \
    twenty thirty forty fifty sixty seventy eighty ninety hundred triple";
/// Words that do not end a dictated number.
pub(super) const FILLERS: &str = "and then dash hyphen space thousand uh um er erm ah mm hmm ok okay yes yeah yep right sorry \
    百 千 嗯 啊 呃 哦 对 對 好 是 的 然 后 後";

/// Chinese sentence terminators. Chinese has no spaces, so without these a phrase could match across two sentences.
const SENTENCE_ENDS: [char; 4] = ['。', '！', '？', '；'];

/// The words to mask: maps (utterance index, start offset) to (end offset, number of asterisks).
pub(super) type Masks = BTreeMap<(usize, usize), (usize, usize)>;

/// A word or phrase. Case, punctuation and character width are ignored; a trailing `*` matches any word ending.
#[derive(Clone, Debug)]
pub struct Phrase {
    pattern: String,
    spans_sentences: bool,
}

impl Phrase {
    /// `None` if the text has no letter or digit.
    pub fn new(text: &str) -> Option<Self> {
        let mut pattern = format!(" {}", normalise(text));
        if text.ends_with('*') {
            pattern.pop();
        }
        (pattern.len() > 1).then_some(Self { pattern, spans_sentences: text.contains(SENTENCE_ENDS) })
    }

    /// The phrase's normalised words.
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.pattern.split(' ').filter(|word| !word.is_empty())
    }

    /// True if the last word is matched as a prefix, because the phrase ended in `*`.
    pub fn is_prefix(&self) -> bool {
        !self.pattern.ends_with(' ')
    }

    /// The byte offset of its first occurrence in a text.
    pub fn find_in(&self, text: &str) -> Option<usize> {
        let normalised = format!(" {}", normalise(text));
        if !normalised.contains(&self.pattern) {
            return None;
        }
        let words = tokens(text);
        let mut starts = normalised.match_indices(' ').zip(words.windows(self.words().count()));
        starts.find_map(|((at, _), span)| {
            let (start, end) = (span.first()?.start, span.last()?.end);
            let is_match = normalised[at..].starts_with(&self.pattern)
                && (self.spans_sentences || !text[start..end].contains(SENTENCE_ENDS));
            is_match.then_some(start)
        })
    }

    /// The terms of a search: words, and phrases in double quotes.
    pub fn terms(query: &str) -> Vec<Self> {
        let parts = query.split(['"', '“', '”']).zip([false, true].into_iter().cycle());
        parts
            .flat_map(|(part, is_quoted)| part.split(move |c: char| !is_quoted && c.is_whitespace()))
            .filter_map(Self::new)
            .collect()
    }
}

/// A transcript, prepared for matching. A phrase may span a pause, but not two speakers.
#[derive(Debug)]
pub struct TranscriptTokens<'u> {
    /// The normalised tokens, each delimited by spaces.
    text: String,
    /// Each utterance, with its end offset in `text`.
    ends: Vec<(usize, &'u Utterance)>,
}

impl<'u> TranscriptTokens<'u> {
    /// The tokens of one speaker, or of both.
    pub fn from_utterances(utterances: &'u [Utterance], only: Option<Speaker>) -> Self {
        let (mut text, mut ends) = (String::new(), Vec::new());
        for speaker in Speaker::ALL.into_iter().filter(|speaker| only.is_none_or(|only| only == *speaker)) {
            text.push(' ');
            for utterance in utterances.iter().filter(|utterance| utterance.speaker == speaker) {
                text.push_str(&normalise(&utterance.text));
                ends.push((text.len(), utterance));
            }
        }
        Self { text, ends }
    }

    /// The first utterance in which the phrase begins; the customer's before the agent's.
    pub fn find(&self, phrase: &Phrase) -> Option<&'u Utterance> {
        let start = self.text.find(&phrase.pattern)? + 1;
        self.ends.iter().find(|(end, _)| *end > start).map(|(_, utterance)| *utterance)
    }
}

pub fn matching_rules(site: &Site, queues: &BTreeSet<QueueName>, utterances: &[Utterance]) -> KeywordHits {
    let rules = site.keywords.iter().filter(|(_, rule)| rule.queues.is_empty() || !rule.queues.is_disjoint(queues));
    let matching = rules.filter_map(|(name, rule)| {
        let words = TranscriptTokens::from_utterances(utterances, rule.speaker);
        let hits =
            rule.phrases.iter().filter_map(|text| Some((words.find(&Phrase::new(text)?)?.start_ms, text.clone())));
        let hits: Vec<_> = hits.collect();
        (!hits.is_empty()).then(|| (name.clone(), hits))
    });
    matching.collect()
}

/// Masks each run of at least `digits_min` digits, as numerals or as English or Chinese words; 0 masks none. A run
/// continues in the speaker's next utterance, because people dictate numbers in groups.
pub fn mask_digits(utterances: &mut [Utterance], digits_min: usize) {
    if digits_min > 0 {
        apply_masks(digit_runs(utterances, digits_min), utterances);
    }
}

pub(super) fn digit_runs(utterances: &[Utterance], digits_min: usize) -> Masks {
    let mut masked = Vec::new();
    for speaker in Speaker::ALL {
        let (mut run, mut length) = (Vec::new(), 0);
        for (index, utterance) in utterances.iter().enumerate().filter(|(_, utterance)| utterance.speaker == speaker) {
            for token in tokens(&utterance.text) {
                let word: String = fold(&utterance.text[token.clone()]).collect();
                match digits_in(&word) {
                    0 if is_listed(FILLERS, &word) => {}
                    0 => (run, length) = (Vec::new(), 0),
                    digits => {
                        length += digits;
                        run.push(((index, token.start), (token.end, digits)));
                    }
                }
                if length >= digits_min {
                    masked.append(&mut run);
                }
            }
        }
    }
    masked.into_iter().collect()
}

pub(super) fn apply_masks(masks: Masks, utterances: &mut [Utterance]) {
    for ((index, start), (end, digits)) in masks.into_iter().rev() {
        utterances[index].text.replace_range(start..end, &"*".repeat(digits));
    }
}

pub(super) fn digits_in(word: &str) -> usize {
    if is_listed(ONE_DIGIT, word) {
        1
    } else if is_listed(TWO_DIGITS, word) {
        2
    } else {
        word.chars().filter(|c| c.is_numeric()).count()
    }
}

pub(super) fn is_listed(list: &str, word: &str) -> bool {
    list.split(' ').any(|item| item == word)
}

/// The byte ranges of the words in a text. In scripts without spaces (Thai, kana, Han), each character counts as a
/// word.
pub(super) fn tokens(text: &str) -> Vec<Range<usize>> {
    let (mut tokens, mut is_in_word) = (Vec::<Range<usize>>::new(), false);
    for (at, c) in text.char_indices() {
        let is_unspaced = matches!(c, '\u{e00}'..='\u{eff}' | '\u{3000}'..='\u{9fff}' | '\u{20000}'..='\u{3ffff}');
        let (joins, end) = (c.is_alphanumeric() && !is_unspaced, at + c.len_utf8());
        if let Some(last) = tokens.last_mut().filter(|_| joins && is_in_word) {
            last.end = end;
        } else if c.is_alphanumeric() {
            tokens.push(at..end);
        }
        is_in_word = joins;
    }
    tokens
}

/// Lower case, with full-width forms as ASCII and `ß` as `ss`.
pub(super) fn fold(word: &str) -> impl Iterator<Item = char> {
    let narrow = word.chars().map(|c| match c {
        '！'..='～' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        _ => c,
    });
    narrow.flat_map(char::to_lowercase).flat_map(|c| match c {
        'ß' => std::iter::repeat_n('s', 2),
        _ => std::iter::repeat_n(c, 1),
    })
}

/// The folded tokens, each followed by a space.
pub fn normalise(text: &str) -> String {
    tokens(text).into_iter().flat_map(|token| fold(&text[token]).chain([' '])).collect()
}
