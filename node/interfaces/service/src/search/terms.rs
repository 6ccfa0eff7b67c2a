//! The terms of a full-text search: parsing, matching and snippets.

use std::sync::Arc;

use strowger_analytics::search::{Query, Zone, digit_runs};
use strowger_dialplan::numbering::strip_separators;
use strowger_model::site::Site;
use strowger_model::transcript::phrase_match::{Phrase, mask_digits};
use strowger_model::transcript::{Speaker, Utterance};
use strowger_platform::masking::Mask;

use crate::call::cdr_search::facets;

/// Minimum number of digits for matching part of a number. Shorter terms match only whole words.
const PART_DIGITS_MIN: usize = 3;
/// The country code or trunk prefix is stripped from a number only if at least this many digits remain.
const NATIONAL_DIGITS_MIN: usize = 6;
/// Characters in a snippet, and how many of them precede the match.
const SNIPPET_CHARS: usize = 120;
const SNIPPET_LEAD_CHARS: usize = 30;

/// A word, a phrase or part of a number.
#[derive(Debug)]
pub struct SearchTerm {
    phrase: Phrase,
    digits: Option<String>,
    /// The equivalent term for a CDR search.
    pub(crate) cdr_term: facets::Term,
}

impl SearchTerm {
    /// Parses words and phrases in double quotes. A number that was typed in groups is one term.
    pub fn parse(text: &str, site: &Arc<Site>, mask: &Mask) -> Vec<Self> {
        let is_number = |word: &str| strip_separators(word).is_some();
        let mut parts = Vec::new();
        for (part, is_quoted) in text.split(['"', '“', '”']).zip([false, true].into_iter().cycle()) {
            let words: Vec<&str> = part.split_whitespace().collect();
            let groups = words.chunk_by(|word, next| is_quoted || is_number(word) && is_number(next));
            parts.extend(groups.map(|group| group.join(" ")));
        }
        let term = |part: &String| {
            let plain = part.trim_matches('*');
            let number = strip_separators(plain);
            Some(Self {
                phrase: Phrase::new(part)?,
                cdr_term: facets::terms(&[number.as_deref().unwrap_or(plain)], site, mask).pop()?,
                digits: number
                    .map(|number| significant_digits(site, &number))
                    .filter(|digits| digits.len() >= PART_DIGITS_MIN),
            })
        };
        parts.iter().filter_map(term).collect()
    }

    /// The index query for the rows that may contain this term in the given zone.
    pub(crate) fn index_query(&self, zone: Zone, mask: &Mask) -> Query {
        match &self.digits {
            _ if may_be_masked(&self.phrase, mask) => Query::Everything,
            Some(digits) => Query::digits(digits),
            None => Query::phrase(zone, &self.phrase),
        }
    }

    /// The text around the first match in any of the texts.
    pub(crate) fn snippet(&self, texts: &[String]) -> Option<String> {
        texts.iter().find_map(|text| {
            let at = match &self.digits {
                Some(digits) => digit_runs(text).iter().find(|(_, run)| run.contains(digits))?.0,
                None => self.phrase.find_in(text)?,
            };
            Some(excerpt(text, at))
        })
    }
}

/// The index query for the rows whose text may contain a phrase after this mask is applied.
pub fn phrase_query(phrase: &Phrase, mask: &Mask) -> Query {
    match may_be_masked(phrase, mask) {
        true => Query::Everything,
        false => Query::phrase(Zone::Text, phrase),
    }
}

/// True if the phrase may contain masked digits. It is then not looked up in the index: selecting candidates by masked
/// digits would leak them through cursors and response times.
fn may_be_masked(phrase: &Phrase, mask: &Mask) -> bool {
    if mask.shows_numbers() {
        return false;
    }
    let text = phrase.words().collect::<Vec<_>>().join(" ");
    let mut spoken = [Utterance { speaker: Speaker::Customer, start_ms: 0, end_ms: 0, text }];
    mask_digits(&mut spoken, 2);
    spoken[0].text.contains(|c: char| c == '*' || c.is_ascii_digit())
}

/// The digits that the national and international formats share.
fn significant_digits(site: &Site, number: &str) -> String {
    let plan = &site.numbering;
    let prefixes = [
        format!("+{}", plan.country),
        format!("{}{}", plan.international_prefix, plan.country),
        plan.international_prefix.clone(),
        plan.trunk_prefix.clone(),
    ];
    let mut stripped =
        prefixes.iter().filter(|prefix| !prefix.is_empty()).filter_map(|prefix| number.strip_prefix(prefix.as_str()));
    let national = stripped.find(|digits| digits.len() >= NATIONAL_DIGITS_MIN);
    national.unwrap_or(number).trim_start_matches('+').to_owned()
}

fn excerpt(text: &str, at: usize) -> String {
    let start = text[..at].char_indices().rev().nth(SNIPPET_LEAD_CHARS).map_or(0, |(start, _)| start);
    let rest = &text[start..];
    let end = rest.char_indices().nth(SNIPPET_CHARS).map_or(rest.len(), |(end, _)| end);
    let ellipsis = |is_truncated| if is_truncated { "…" } else { "" };
    let words: Vec<&str> = rest[..end].split_whitespace().collect();
    format!("{}{}{}", ellipsis(start > 0), words.join(" "), ellipsis(end < rest.len()))
}
