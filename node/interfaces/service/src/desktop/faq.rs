//! FAQ search. Text is tokenised into words, and scripts without word spacing, such as Chinese, into character bigrams.
//!
//! A site may have ten thousand entries, so searches use only an inverted index. An index is immutable and belongs to
//! one version of the FAQ.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};

use strowger_model::site::FaqEntry;

/// Maximum number of query terms, which bounds the cost of a long query.
const PARTS_MAX: usize = 32;

/// Longer words are truncated to this many characters.
const LETTERS_MAX: usize = 64;

/// Shorter terms match only whole words, since as substrings they would match almost everything.
const WITHIN_MIN: usize = 3;

/// The weight of a match in the keywords, the question and the answer.
const WEIGHTS: [u8; 3] = [6, 4, 1];

/// The index of an entry that contains a word, and the word's weight there.
type Place = (u32, u8);

/// A searchable FAQ, with its entries in site order.
#[derive(Debug, Default)]
pub struct FaqIndex {
    entries: Vec<FaqEntry>,
    /// The inverted index: sorted words, each with its postings.
    words: Vec<(String, Vec<Place>)>,
    /// A suffix array for substring matches: the word's index and the suffix's byte offset, sorted by suffix.
    ends: Vec<(u32, u32)>,
}

impl FaqIndex {
    /// Builds the index, which takes noticeable time for thousands of entries.
    pub fn new(entries: Vec<FaqEntry>) -> Self {
        let mut words: HashMap<String, Vec<Place>> = HashMap::new();
        for (place, entry) in (0..).zip(&entries) {
            let keywords = entry.keywords.join(" ");
            let texts = [keywords.as_str(), &entry.question, &entry.answer];
            for (text, weight) in texts.into_iter().zip(WEIGHTS) {
                for word in words_of(text) {
                    let places = words.entry(word).or_default();
                    // Fields are visited by descending weight, so the first posting is the best.
                    if places.last().is_none_or(|(last, _)| *last != place) {
                        places.push((place, weight));
                    }
                }
            }
        }
        let mut words: Vec<(String, Vec<Place>)> = words.into_iter().collect();
        words.sort_unstable_by(|one, other| one.0.cmp(&other.0));
        let mut index = Self { entries, words, ends: Vec::new() };
        let ends = (0..).zip(&index.words).flat_map(|(place, (word, _))| {
            let is_word = !word.starts_with(is_dense);
            let begins = word.char_indices().filter(move |_| is_word);
            begins.filter_map(move |(from, _)| Some((place, u32::try_from(from).ok()?)))
        });
        let mut ends: Vec<(u32, u32)> = ends.collect();
        ends.sort_unstable_by(|one, other| index.end(one).cmp(index.end(other)));
        index.ends = ends;
        index
    }

    /// All entries, in site order.
    pub fn entries(&self) -> &[FaqEntry] {
        &self.entries
    }

    fn end(&self, (word, from): &(u32, u32)) -> &str {
        let word = usize::try_from(*word).ok();
        let word = word.and_then(|word| self.words.get(word));
        let from = usize::try_from(*from).unwrap_or(usize::MAX);
        word.and_then(|(word, _)| word.get(from..)).unwrap_or_default()
    }

    /// The entries that match a question, best first. An empty query returns the first entries.
    pub fn find(&self, question: &str, limit: usize) -> Vec<&FaqEntry> {
        let parts = parts(question);
        if parts.is_empty() {
            return self.entries.iter().take(limit).collect();
        }
        let mut scores = vec![0_u32; self.entries.len()];
        for part in &parts {
            let mut own = vec![0_u8; scores.len()];
            for (place, weight) in self.places(part) {
                let place = usize::try_from(*place).ok();
                if let Some(best) = place.and_then(|place| own.get_mut(place)) {
                    *best = (*best).max(*weight);
                }
            }
            for (score, own) in scores.iter_mut().zip(own) {
                *score += u32::from(own);
            }
        }
        let found = scores.into_iter().zip(&self.entries);
        let mut found: Vec<(u32, &FaqEntry)> = found.filter(|(score, _)| *score > 0).collect();
        // The sort is stable, so ties keep site order.
        found.sort_by_key(|(score, _)| Reverse(*score));
        found.into_iter().take(limit).map(|(_, entry)| entry).collect()
    }

    /// The postings of a query term, possibly with duplicates.
    fn places<'i>(&'i self, part: &'i str) -> Box<dyn Iterator<Item = &'i Place> + 'i> {
        let from = self.words.partition_point(|(word, _)| word.as_str() < part);
        let words = self.words.iter().skip(from);
        if part.starts_with(is_dense) {
            let words = words.take_while(move |(word, _)| word.starts_with(part));
            return Box::new(words.flat_map(|(_, places)| places));
        }
        if part.chars().nth(WITHIN_MIN - 1).is_none() {
            let word = words.take(1).filter(move |(word, _)| word == part);
            return Box::new(word.flat_map(|(_, places)| places));
        }
        let from = self.ends.partition_point(|end| self.end(end) < part);
        let ends = self.ends.iter().skip(from);
        let ends = ends.take_while(move |end| self.end(end).starts_with(part));
        let words = ends.filter_map(move |(word, _)| self.words.get(usize::try_from(*word).ok()?));
        Box::new(words.flat_map(|(_, places)| places))
    }
}

/// Lower-cases a text and splits it into words and CJK runs.
fn pieces(text: &str) -> Vec<Vec<char>> {
    let text = text.to_lowercase();
    let mut pieces = Vec::new();
    for word in text.split(|letter: char| !letter.is_alphanumeric()) {
        let letters: Vec<char> = word.chars().collect();
        // A word may hold both: `iPhone保修`.
        let runs = letters.chunk_by(|one, next| is_dense(*one) == is_dense(*next));
        pieces.extend(runs.map(<[char]>::to_vec));
    }
    pieces
}

/// The tokens under which a text is indexed. A CJK run yields all its bigrams plus its last character, so that every
/// character starts a token.
fn words_of(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    for piece in pieces(text) {
        if piece.first().is_some_and(|first| is_dense(*first)) {
            words.extend(piece.windows(2).map(|pair| pair.iter().collect::<String>()));
            words.extend(piece.last().map(char::to_string));
        } else {
            words.push(piece.into_iter().take(LETTERS_MAX).collect());
        }
    }
    words
}

/// The distinct terms of a query: words and CJK bigrams.
fn parts(text: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    for piece in pieces(text) {
        let is_dense = piece.first().is_some_and(|first| is_dense(*first));
        if is_dense && piece.len() > 2 {
            parts.extend(piece.windows(2).map(|pair| pair.iter().collect::<String>()));
        } else {
            parts.push(piece.into_iter().take(LETTERS_MAX).collect());
        }
    }
    let mut known = BTreeSet::new();
    parts.retain(|part| known.insert(part.clone()));
    parts.truncate(PARTS_MAX);
    parts
}

/// True for Chinese and Japanese characters, which are written without word spacing.
fn is_dense(letter: char) -> bool {
    matches!(letter, '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}' | '\u{f900}'..='\u{faff}'
        | '\u{20000}'..='\u{3ffff}')
}

#[cfg(test)]
mod tests;
