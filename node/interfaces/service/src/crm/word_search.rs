//! Customer search that tolerates any word order and any spelling of umlauts.
//!
//! The index stores each name verbatim, with one entry starting at each of its words. A search therefore looks up every
//! spelling of one word, and filters the results by the other words.

use strowger_model::crm::Customer;
use strowger_model::ids::TenantId;
use strowger_model::ports::RowsRead;

use crate::crm::name_search::{by_name, to_nfc};
use crate::limits;

/// Letters, and their spellings on keyboards that lack them.
const SPELLINGS: [(&str, &[&str]); 4] = [("ä", &["ae", "a"]), ("ö", &["oe", "o"]), ("ü", &["ue", "u"]), ("ß", &["ss"])];
/// Maximum number of spellings searched per word.
const SPELLINGS_MAX: usize = 16;

/// Customers whose names match `text`, verbatim matches first. May contain duplicates.
pub fn by_words(rows: &dyn RowsRead, tenant: &TenantId, text: &str, limit: usize) -> Vec<Customer> {
    let text = &to_nfc(text);
    let mut found = by_name(rows, tenant, text, None, limit);
    let typed: Vec<&str> = words(text).collect();
    let longest = typed.iter().max_by_key(|word| word.len());
    let Some(longest) = longest.filter(|_| found.len() < limit) else {
        return found;
    };
    let mut scan_limit = limit;
    if typed.len() > 1 {
        // Also try the reversed word order, so that "Anna Meyer" finds "Meyer, Anna" however many Meyers there are.
        let reversed: Vec<&str> = typed.iter().rev().copied().collect();
        found.extend(by_name(rows, tenant, &reversed.join(" "), None, limit));
        scan_limit = limits::PAGE_MAX;
    }
    for spelling in spellings(longest) {
        let candidates = by_name(rows, tenant, &spelling, None, scan_limit).into_iter();
        found.extend(candidates.filter(|customer| name_matches(&customer.profile.name, text)));
    }
    found
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| !word.is_empty())
}

/// The word, plus each variant with one umlaut respelled.
fn spellings(word: &str) -> Vec<String> {
    let word = word.to_lowercase();
    let mut all = vec![word.clone()];
    for (letter, others) in SPELLINGS {
        let pairs = others.iter().flat_map(|other| [(letter, *other), (*other, letter)]);
        for (from, to) in pairs {
            for (at, _) in word.match_indices(from) {
                let (before, rest) = word.split_at(at);
                all.push(format!("{before}{}", rest.replacen(from, to, 1)));
            }
        }
    }
    all.truncate(SPELLINGS_MAX);
    all
}

/// Lower-cases a string and reduces each umlaut to its shortest spelling.
fn normalise(text: &str) -> String {
    let mut text = to_nfc(text).to_lowercase();
    for (letter, others) in SPELLINGS {
        let shortest = others.last().copied().unwrap_or(letter);
        for from in std::iter::once(&letter).chain(others) {
            text = text.replace(from, shortest);
        }
    }
    text
}

/// True if every word of `text` is a prefix of a word in the name.
pub(super) fn name_matches(name: &str, text: &str) -> bool {
    let (name, text) = (normalise(name), normalise(text));
    words(&text).all(|word| words(&name).any(|name_word| name_word.starts_with(word)))
}
