//! FAQ search. Text is tokenised into words, and scripts without word spacing, such as Chinese, into character bigrams.
//!
//! A site may have ten thousand entries, so searches use only an inverted index. An index is immutable and belongs to
//! one version of the FAQ.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use strowger_model::site::FaqEntry;

/// Maximum number of query terms, which bounds the cost of a long query.
const QUERY_TERMS_MAX: usize = 32;

/// Longer words are truncated to this many characters.
const WORD_CHARS_MAX: usize = 64;

/// Shorter terms match only whole words, since as substrings they would match almost everything.
const SUBSTRING_CHARS_MIN: usize = 3;

/// The weight of a match in the keywords, the question and the answer.
const WEIGHTS: [u8; 3] = [6, 4, 1];

/// The index of an entry that contains a word, and the word's weight there.
type Posting = (u32, u8);

/// A searchable FAQ, with its entries in site order.
#[derive(Debug, Default)]
pub struct FaqIndex {
    entries: Vec<FaqEntry>,
    /// The inverted index: sorted words, each with its postings.
    words: Vec<(String, Vec<Posting>)>,
    /// A suffix array for substring matches: the word's index and the suffix's byte offset, sorted by suffix.
    suffixes: Vec<(u32, u32)>,
}

impl FaqIndex {
    /// Builds the index, which takes noticeable time for thousands of entries.
    pub fn new(entries: Vec<FaqEntry>) -> Self {
        let mut words: HashMap<String, Vec<Posting>> = HashMap::new();
        for (position, entry) in (0..).zip(&entries) {
            let keywords = entry.keywords.join(" ");
            let texts = [keywords.as_str(), &entry.question, &entry.answer];
            for (text, weight) in texts.into_iter().zip(WEIGHTS) {
                for word in index_tokens(text) {
                    let postings = words.entry(word).or_default();
                    // Fields are visited by descending weight, so the first posting is the best.
                    if postings.last().is_none_or(|(last, _)| *last != position) {
                        postings.push((position, weight));
                    }
                }
            }
        }
        let mut words: Vec<(String, Vec<Posting>)> = words.into_iter().collect();
        words.sort_unstable_by(|a, b| a.0.cmp(&b.0));
        let mut index = Self { entries, words, suffixes: Vec::new() };
        let suffixes = (0..).zip(&index.words).flat_map(|(position, (word, _))| {
            let is_word = !word.starts_with(is_cjk);
            let offsets = word.char_indices().filter(move |_| is_word);
            offsets.filter_map(move |(from, _)| Some((position, u32::try_from(from).ok()?)))
        });
        let mut suffixes: Vec<(u32, u32)> = suffixes.collect();
        suffixes.sort_unstable_by(|a, b| index.suffix(a).cmp(index.suffix(b)));
        index.suffixes = suffixes;
        index
    }

    /// All entries, in site order.
    pub fn entries(&self) -> &[FaqEntry] {
        &self.entries
    }

    fn suffix(&self, (word, from): &(u32, u32)) -> &str {
        let word = usize::try_from(*word).ok();
        let word = word.and_then(|word| self.words.get(word));
        let from = usize::try_from(*from).unwrap_or(usize::MAX);
        word.and_then(|(word, _)| word.get(from..)).unwrap_or_default()
    }

    /// The entries that match a question, best first. An empty query returns the first entries.
    pub fn find(&self, question: &str, limit: usize) -> Vec<&FaqEntry> {
        let terms = query_terms(question);
        if terms.is_empty() {
            return self.entries.iter().take(limit).collect();
        }
        let mut scores = vec![0_u32; self.entries.len()];
        for term in &terms {
            let mut weights = vec![0_u8; scores.len()];
            for (position, weight) in self.postings(term) {
                let position = usize::try_from(*position).ok();
                if let Some(best) = position.and_then(|position| weights.get_mut(position)) {
                    *best = (*best).max(*weight);
                }
            }
            for (score, weight) in scores.iter_mut().zip(weights) {
                *score += u32::from(weight);
            }
        }
        let found = scores.into_iter().zip(&self.entries);
        let mut found: Vec<(u32, &FaqEntry)> = found.filter(|(score, _)| *score > 0).collect();
        // The sort is stable, so ties keep site order.
        found.sort_by_key(|(score, _)| Reverse(*score));
        found.into_iter().take(limit).map(|(_, entry)| entry).collect()
    }

    /// The postings of a query term, possibly with duplicates.
    fn postings<'i>(&'i self, term: &'i str) -> Box<dyn Iterator<Item = &'i Posting> + 'i> {
        let from = self.words.partition_point(|(word, _)| word.as_str() < term);
        let words = self.words.iter().skip(from);
        if term.starts_with(is_cjk) {
            let words = words.take_while(move |(word, _)| word.starts_with(term));
            return Box::new(words.flat_map(|(_, postings)| postings));
        }
        if term.chars().nth(SUBSTRING_CHARS_MIN - 1).is_none() {
            let word = words.take(1).filter(move |(word, _)| word == term);
            return Box::new(word.flat_map(|(_, postings)| postings));
        }
        let from = self.suffixes.partition_point(|suffix| self.suffix(suffix) < term);
        let suffixes = self.suffixes.iter().skip(from);
        let suffixes = suffixes.take_while(move |suffix| self.suffix(suffix).starts_with(term));
        let words = suffixes.filter_map(move |(word, _)| self.words.get(usize::try_from(*word).ok()?));
        Box::new(words.flat_map(|(_, postings)| postings))
    }
}

/// Lower-cases a text and splits it into words and CJK runs.
fn split_segments(text: &str) -> Vec<Vec<char>> {
    let text = text.to_lowercase();
    let mut segments = Vec::new();
    for word in text.split(|c: char| !c.is_alphanumeric()) {
        let chars: Vec<char> = word.chars().collect();
        // A word may hold both: `iPhone保修`.
        let runs = chars.chunk_by(|c, next| is_cjk(*c) == is_cjk(*next));
        segments.extend(runs.map(<[char]>::to_vec));
    }
    segments
}

/// The tokens under which a text is indexed. A CJK run yields all its bigrams plus its last character, so that every
/// character starts a token.
fn index_tokens(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    for segment in split_segments(text) {
        if segment.first().is_some_and(|first| is_cjk(*first)) {
            words.extend(segment.windows(2).map(|pair| pair.iter().collect::<String>()));
            words.extend(segment.last().map(char::to_string));
        } else {
            words.push(segment.into_iter().take(WORD_CHARS_MAX).collect());
        }
    }
    words
}

/// The distinct terms of a query: words and CJK bigrams.
fn query_terms(text: &str) -> Vec<String> {
    let mut terms: Vec<String> = Vec::new();
    for segment in split_segments(text) {
        let is_cjk_run = segment.first().is_some_and(|first| is_cjk(*first));
        if is_cjk_run && segment.len() > 2 {
            terms.extend(segment.windows(2).map(|pair| pair.iter().collect::<String>()));
        } else {
            terms.push(segment.into_iter().take(WORD_CHARS_MAX).collect());
        }
    }
    let mut seen = BTreeSet::new();
    terms.retain(|term| seen.insert(term.clone()));
    terms.truncate(QUERY_TERMS_MAX);
    terms
}

/// True for Chinese and Japanese characters, which are written without word spacing.
fn is_cjk(c: char) -> bool {
    matches!(c, '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' | '\u{f900}'..='\u{faff}'
        | '\u{20000}'..='\u{3ffff}')
}

#[cfg(test)]
mod tests;
