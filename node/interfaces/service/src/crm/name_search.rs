//! Customer search by name, ignoring case and Unicode normalisation forms.
//!
//! The index folds only ASCII, because `apply` must not depend on a Unicode version. A search
//! therefore walks the index like a trie, following only the spellings that exist: a few seeks per
//! character and spelling, however many customers there are.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Customer, keys};
use strowger_model::ids::{CustomerId, TenantId};
use strowger_model::ports::{RowsRead, Table};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::canonical_combining_class;

/// Ignored, so that the Turkish İ matches i.
const DOT_ABOVE: char = '\u{307}';
/// Only the Basic Multilingual Plane is folded, which keeps [`VARIANTS`] quick to build.
const FOLDED_MAX: char = '\u{ffff}';

/// The non-ASCII characters that folding changes, by the first character of the result.
static VARIANTS: LazyLock<BTreeMap<char, Vec<char>>> = LazyLock::new(|| {
    let mut variants: BTreeMap<char, Vec<char>> = BTreeMap::new();
    for c in '\u{80}'..=FOLDED_MAX {
        if let Some(first) = fold(c).first().copied().filter(|first| *first != c) {
            variants.entry(first).or_default().push(c);
        }
    }
    variants
});

/// Customers with a word in their name that starts with `query`, in index order. `after` is the last customer of the
/// previous page.
pub fn by_name(
    rows: &dyn RowsRead,
    tenant: &TenantId,
    query: &str,
    after: Option<&CustomerId>,
    limit: usize,
) -> Vec<Customer> {
    let prefixes = stored_spellings(rows, tenant, query);
    // A customer has one index key per word of the name. List the customer only at the first key that matches.
    let position = |customer: &Customer| {
        let keys = keys::by_names(tenant, &customer.profile.name, &customer.profile.id);
        keys.into_iter().find(|key| prefixes.iter().any(|prefix| key.starts_with(prefix)))
    };
    let last = after.and_then(|id| read_customer(rows, tenant, id));
    let start = last.as_ref().and_then(position);
    let mut found = Vec::new();
    for prefix in &prefixes {
        let mut cursor = start.clone().filter(|start| start > prefix);
        if cursor.as_ref().is_some_and(|key| !key.starts_with(prefix)) {
            continue;
        }
        while found.len() < limit {
            let page = rows.scan(Table::CustomerByName, prefix, cursor.as_deref(), limit);
            for (key, _) in &page {
                let customer = keys::id_from_name_key(key).and_then(|id| read_customer(rows, tenant, &id));
                found.extend(customer.filter(|customer| position(customer).as_ref() == Some(key)));
            }
            if page.len() < limit {
                break;
            }
            cursor = page.last().map(|(key, _)| key.clone());
        }
    }
    found.truncate(limit);
    found
}

pub fn to_nfc(text: &str) -> String {
    text.nfc().collect()
}

/// The key prefixes in the index that match a query: sorted, and none a prefix of another.
fn stored_spellings(rows: &dyn RowsRead, tenant: &TenantId, query: &str) -> Vec<Vec<u8>> {
    let folded: Vec<char> = query.chars().flat_map(fold).collect();
    let mut pending = vec![(keys::name(tenant, ""), folded)];
    let mut spellings = Vec::new();
    while let Some((prefix, rest)) = pending.pop() {
        if rest.is_empty() {
            spellings.push(prefix);
            continue;
        }
        // A seek returns the next existing key, so candidates that sort before that key need no seek of their own.
        let mut next_key: Vec<u8> = Vec::new();
        for (c, remainder) in candidates(&rest) {
            let mut longer = prefix.clone();
            longer.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
            if next_key < longer {
                let mut page = rows.scan(Table::CustomerByName, &prefix, Some(longer.as_slice()), 1);
                let Some((key, _)) = page.pop() else { break };
                next_key = key;
            }
            if next_key.starts_with(&longer) {
                pending.push((longer, remainder));
            }
        }
    }
    spellings.sort_unstable();
    spellings
}

/// The characters that can start a match of a folded query, each with the rest of the query.
fn candidates(query: &[char]) -> BTreeMap<char, Vec<char>> {
    let variants = query.first().and_then(|first| VARIANTS.get(first));
    let chars = leading_chars(query).chain(variants.into_iter().flatten().copied());
    let chars = chars.chain([DOT_ABOVE]);
    chars.filter_map(|c| Some((c, consume(query, c)?))).collect()
}

/// The rest of a folded query after a stored character; `None` if that does not match.
fn consume(query: &[char], c: char) -> Option<Vec<char>> {
    let mut rest = query.to_vec();
    for part in fold(c) {
        // A query may end partway through the expansion of ß or a ligature.
        if rest.is_empty() && part.is_ascii() {
            break;
        }
        let index = leading_chars(&rest).position(|next| next == part)?;
        rest.remove(index);
    }
    Some(rest)
}

/// The next character, or the next combining marks, which may be stored in any order.
fn leading_chars(query: &[char]) -> impl Iterator<Item = char> {
    // No script stacks more marks on a letter; the limit bounds the work for a junk query.
    const MARKS_MAX: usize = 4;
    let marks = query.iter().take(MARKS_MAX).take_while(|c| canonical_combining_class(**c) != 0);
    query.iter().copied().take(marks.count().max(1))
}

/// Decomposes and case-folds a character. The round trip through upper case unifies ß and ss,
/// ς and σ, and ı and i.
pub(crate) fn fold(c: char) -> Vec<char> {
    if c > FOLDED_MAX {
        return vec![c];
    }
    std::iter::once(c)
        .nfkd()
        .flat_map(char::to_lowercase)
        .flat_map(char::to_uppercase)
        .flat_map(char::to_lowercase)
        .filter(|part| *part != DOT_ABOVE)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_kit::rows::MemRows;
    use strowger_model::encoding::encode_row;

    use super::*;

    /// Searches customers with these names, one per page.
    fn search(names: &[&str], query: &str) -> Vec<String> {
        let (tenant, mut rows) = (TenantId::from("t"), MemRows::default());
        for (id, name) in names.iter().enumerate() {
            let customer = json!({
                "tenant": "t", "version": 1, "created_at": 0, "updated_at": 0,
                "profile": {"id": id.to_string(), "name": name, "tags": [], "fields": {}, "numbers": []},
            });
            let customer: Customer = serde_json::from_value(customer).expect("a customer");
            let id = &customer.profile.id;
            rows.replace(Table::Customer, &keys::customer(&tenant, id), encode_row(&customer));
            for key in keys::by_names(&tenant, name, id) {
                rows.replace(Table::CustomerByName, &key, Vec::new());
            }
        }
        let (mut found, mut after) = (Vec::new(), None);
        while let Some(customer) = by_name(&rows, &tenant, query, after.as_ref(), 1).pop() {
            found.push(customer.profile.name);
            after = Some(customer.profile.id);
        }
        found
    }

    #[test]
    fn case_and_unicode_forms_are_folded() {
        for (name, variant) in [
            ("Özdemir", "özdemir"),
            ("MÜLLER", "Mu\u{308}ller"),
            ("Strauß", "STRAUSS"),
            ("İpek Yılmaz", "ipek YILMAZ"),
            ("ИВАНОВА", "иванова"),
            ("Νίκος", "ΝΊΚΟΣ"),
            ("Vi\u{1ec7}t", "Vi\u{ea}\u{323}t"),
            ("ＡＣＭＥ", "acme"),
            ("김", "\u{1100}\u{1175}\u{11b7}"),
        ] {
            assert_eq!(search(&[name, "Miller"], variant), [name]);
            assert_eq!(search(&[variant, "Miller"], name), [variant]);
        }
    }

    #[test]
    fn pages_list_each_customer_once_across_spellings() {
        let names = ["Mu\u{308}ller", "Eva MÜLLER", "Müller-MÜLLER", "Muller", "Möller"];
        assert_eq!(search(&names, "müll"), names[..3]);
    }
}
