//! Keys of customers and their dependent rows. Names are NUL-terminated and cannot contain NUL, so that no key is a
//! prefix of another tenant's or customer's.

use super::history::HistorySubject;
use crate::ids::{CrmName, CustomerId, ErasureId, ImportRunId, InteractionId, KindName, RecordId, TenantId};
use crate::keys::{append, index_prefix, tagged_key, terminated};
use crate::limits;
use crate::number::E164;
use crate::time::TimeMs;

/// Prefix of a tenant's customers.
pub fn customers(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

pub fn customer(tenant: &TenantId, id: &CustomerId) -> Vec<u8> {
    append(customers(tenant), id.as_str())
}

/// Prefix of a number's index rows.
pub fn number(tenant: &TenantId, number: E164) -> Vec<u8> {
    append(terminated(&[tenant.as_str()]), number.to_be_bytes())
}

pub fn by_number(tenant: &TenantId, e164: E164, id: &CustomerId) -> Vec<u8> {
    append(number(tenant, e164), id.as_str())
}

/// Prefix of the index rows of all names that start with `prefix`.
pub fn name(tenant: &TenantId, prefix: &str) -> Vec<u8> {
    let mut key = terminated(&[tenant.as_str()]);
    // Only ASCII is lower-cased: other case mappings differ between Unicode versions, and all nodes must write the same
    // key.
    key.extend(prefix.bytes().map(|byte| byte.to_ascii_lowercase()));
    key
}

pub fn by_name(tenant: &TenantId, text: &str, id: &CustomerId) -> Vec<u8> {
    let mut key = name(tenant, text);
    key.push(0);
    key.extend_from_slice(id.as_str().as_bytes());
    key
}

/// The index keys of a customer's name: the full name and each searchable suffix, at most
/// [`limits::CUSTOMER_NAME_SUFFIXES`].
pub fn by_names(tenant: &TenantId, text: &str, id: &CustomerId) -> Vec<Vec<u8>> {
    let suffixes = search_suffixes(text).take(limits::CUSTOMER_NAME_SUFFIXES);
    suffixes.map(|suffix| by_name(tenant, suffix, id)).collect()
}

/// The full name, and its suffixes from each later word and from each Chinese or Japanese character, since those
/// scripts use no spaces. The character ranges are hard-coded, so that all nodes agree.
fn search_suffixes(name: &str) -> impl Iterator<Item = &str> {
    let is_separator = |c: char| {
        let is_ascii_separator = c.is_ascii() && !c.is_ascii_alphanumeric();
        is_ascii_separator || matches!(c, '\u{a0}' | '\u{b7}' | '\u{3000}')
    };
    let is_cjk = |c: char| {
        matches!(c, '\u{3040}'..='\u{30ff}' | '\u{3400}'..='\u{9fff}'
            | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}')
    };
    let mut previous = ' ';
    let offsets = name.char_indices().filter_map(move |(at, c)| {
        let follows_separator = is_separator(std::mem::replace(&mut previous, c));
        let starts_word = is_cjk(c) || (follows_separator && !is_separator(c));
        (at > 0 && starts_word).then_some(at)
    });
    let suffixes = offsets.filter_map(move |at| name.get(at..));
    std::iter::once(name).chain(suffixes)
}

/// The customer id that follows the first `prefix_len` bytes of an index key.
pub fn id_after(key: &[u8], prefix_len: usize) -> Option<CustomerId> {
    let id = key.get(prefix_len..)?;
    std::str::from_utf8(id).ok().map(CustomerId::from)
}

/// The customer id at the end of a name index key.
pub fn id_from_name_key(key: &[u8]) -> Option<CustomerId> {
    let terminator = key.iter().rposition(|byte| *byte == 0)?;
    id_after(key, terminator + 1)
}

pub fn timeline(tenant: &TenantId, customer: &CustomerId) -> Vec<u8> {
    terminated(&[tenant.as_str(), customer.as_str()])
}

/// Key of a timeline entry. The time is inverted, so that the newest sorts first.
pub fn interaction(tenant: &TenantId, customer: &CustomerId, at: TimeMs, id: InteractionId) -> Vec<u8> {
    append(contacts_at(tenant, customer, at), (!id.0).to_be_bytes())
}

/// Prefix of a customer's contacts that started at this time.
pub fn contacts_at(tenant: &TenantId, customer: &CustomerId, at: TimeMs) -> Vec<u8> {
    append(timeline(tenant, customer), (!at.0).to_be_bytes())
}

/// Prefix of a tenant's imports.
pub fn imports(tenant: &TenantId) -> Vec<u8> {
    tagged_key(tenant, b'i', "")
}

pub fn import(tenant: &TenantId, id: &str) -> Vec<u8> {
    append(imports(tenant), id)
}

/// Prefix of a tenant's import runs, oldest first.
pub fn import_runs(tenant: &TenantId) -> Vec<u8> {
    [tenant.as_str().as_bytes(), b"\0u"].concat()
}

pub fn import_run(tenant: &TenantId, id: ImportRunId) -> Vec<u8> {
    [import_runs(tenant).as_slice(), &id.0.to_be_bytes()].concat()
}

/// Prefix of a run's undo journal.
pub fn journal(tenant: &TenantId, id: ImportRunId) -> Vec<u8> {
    [tenant.as_str().as_bytes(), b"\0j", &id.0.to_be_bytes()].concat()
}

pub fn journal_entry(tenant: &TenantId, id: ImportRunId, seq: u64) -> Vec<u8> {
    [journal(tenant, id).as_slice(), &seq.to_be_bytes()].concat()
}

/// Prefix of an import's rejected lines.
pub fn rejects(tenant: &TenantId, import: &str) -> Vec<u8> {
    index_prefix(tenant, b'r', import)
}

pub fn reject(tenant: &TenantId, import: &str, line: u64) -> Vec<u8> {
    append(rejects(tenant, import), line.to_be_bytes())
}

/// Prefix of an external CRM's write-back outbox.
pub fn write_backs(tenant: &TenantId, crm: &CrmName) -> Vec<u8> {
    terminated(&[tenant.as_str(), crm.as_str()])
}

/// Key of a write-back outbox entry. The sequence number increases with the log, so the oldest sorts first.
pub fn write_back(tenant: &TenantId, crm: &CrmName, seq: u64) -> Vec<u8> {
    append(write_backs(tenant, crm), seq.to_be_bytes())
}

pub fn parse_write_back(key: &[u8]) -> Option<(TenantId, CrmName, u64)> {
    let (names, seq) = key.split_at_checked(key.len().checked_sub(8)?)?;
    let names = std::str::from_utf8(names).ok()?;
    let (tenant, crm) = names.strip_suffix('\0')?.split_once('\0')?;
    let seq = u64::from_be_bytes(seq.try_into().ok()?);
    Some((TenantId::from(tenant), CrmName::from(crm), seq))
}

/// Prefix of a tenant's erasures that all nodes have confirmed.
pub fn completed_erasures(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

/// Key of a completed erasure. The id increases with the log, so the oldest sorts first.
pub fn completed_erasure(tenant: &TenantId, id: ErasureId) -> Vec<u8> {
    append(completed_erasures(tenant), id.0.to_be_bytes())
}

/// Prefix of the records of a kind.
pub fn records(tenant: &TenantId, kind: &KindName) -> Vec<u8> {
    terminated(&[tenant.as_str(), kind.as_str()])
}

pub fn record(tenant: &TenantId, kind: &KindName, id: &RecordId) -> Vec<u8> {
    append(records(tenant, kind), id.as_str())
}

/// Prefix of the index rows of a customer's records.
pub fn customer_records(tenant: &TenantId, customer: &CustomerId) -> Vec<u8> {
    terminated(&[tenant.as_str(), customer.as_str()])
}

/// Prefix of the index rows of a customer's records of one kind.
pub fn customer_records_of_kind(tenant: &TenantId, customer: &CustomerId, kind: &KindName) -> Vec<u8> {
    terminated(&[tenant.as_str(), customer.as_str(), kind.as_str()])
}

/// Index key of a customer's record. The creation time is inverted, so that the newest sorts first.
pub fn customer_record(
    tenant: &TenantId,
    customer: &CustomerId,
    kind: &KindName,
    created_at: TimeMs,
    id: &RecordId,
) -> Vec<u8> {
    let mut key = customer_records_of_kind(tenant, customer, kind);
    key.extend_from_slice(&(!created_at.0).to_be_bytes());
    key.extend_from_slice(id.as_str().as_bytes());
    key
}

/// Parses the record kind and id from a [`customer_record`] key.
pub fn parse_customer_record(key: &[u8]) -> Option<(KindName, RecordId)> {
    // Split only after the tenant, customer and kind: the eight time bytes before the id may contain NUL.
    let mut parts = key.splitn(4, |byte| *byte == 0).skip(2);
    let (kind, rest) = (parts.next()?, parts.next()?);
    let id = rest.get(8..)?;
    let text = |bytes| std::str::from_utf8(bytes).ok();
    Some((KindName::from(text(kind)?), RecordId::from(text(id)?)))
}

/// Prefix of an entity's previous versions.
pub fn history(tenant: &TenantId, subject: &HistorySubject) -> Vec<u8> {
    match subject {
        HistorySubject::Customer(id) => terminated(&[tenant.as_str(), "customer", id.as_str()]),
        HistorySubject::Record(kind, id) => terminated(&[tenant.as_str(), "record", kind.as_str(), id.as_str()]),
        HistorySubject::Case(id) => terminated(&[tenant.as_str(), "case", &id.to_string()]),
    }
}

/// Key of a previous version. The number is inverted, so that the newest sorts first.
pub fn version(tenant: &TenantId, subject: &HistorySubject, number: u64) -> Vec<u8> {
    append(history(tenant, subject), (!number).to_be_bytes())
}

/// Key in the age index for the version with key `version`, which was superseded at `until`.
pub fn by_age(until: TimeMs, version: &[u8]) -> Vec<u8> {
    [until.0.to_be_bytes().as_slice(), version].concat()
}

/// Parses the tenant, time and version key from a [`by_age`] key.
pub fn parse_by_age(key: &[u8]) -> Option<(TenantId, TimeMs, &[u8])> {
    let (until, version) = key.split_at_checked(8)?;
    let until = TimeMs(u64::from_be_bytes(until.try_into().ok()?));
    let tenant = version.split(|byte| *byte == 0).next()?;
    let tenant = std::str::from_utf8(tenant).ok()?;
    Some((TenantId::from(tenant), until, version))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_keys_sort_newest_first() {
        let (tenant, customer) = (TenantId::from("t"), CustomerId::from("c"));
        let key = |at, id| interaction(&tenant, &customer, TimeMs(at), InteractionId(id));
        assert!(key(2, 1) < key(1, 9) && key(1, 9) < key(1, 8));
        assert!(key(1, 1).starts_with(&timeline(&tenant, &customer)));
        assert!(!key(1, 1).starts_with(&timeline(&tenant, &CustomerId::from("c1"))));
    }

    #[test]
    fn write_back_keys_sort_and_round_trip() {
        let (tenant, crm) = (TenantId::from("t"), CrmName::from("own"));
        // Sequence numbers contain NUL bytes, which also terminate names.
        for seq in [0, 1, 256, u64::MAX] {
            let key = write_back(&tenant, &crm, seq);
            assert!(key.starts_with(&write_backs(&tenant, &crm)));
            let parts = Some((tenant.clone(), crm.clone(), seq));
            assert_eq!(parse_write_back(&key), parts);
        }
        assert!(write_back(&tenant, &crm, 255) < write_back(&tenant, &crm, 256));
        assert_eq!(parse_write_back(b"t"), None);
    }

    #[test]
    fn index_keys_end_with_customer_id() {
        let (tenant, id) = (TenantId::from("t"), CustomerId::from("7"));
        assert_eq!(id_from_name_key(&by_name(&tenant, "Amy Lee", &id)), Some(id.clone()));
        let number = E164::from_digits("861062345678").expect("valid number");
        let prefix_len = super::number(&tenant, number).len();
        let key = by_number(&tenant, number, &id);
        assert_eq!(id_after(&key, prefix_len), Some(id));
        assert!(by_name(&tenant, "Amy", &CustomerId::from("1")).starts_with(&name(&tenant, "aM")));
    }

    #[test]
    fn names_are_indexed_by_word_and_cjk_character() {
        for (name, expected) in [
            ("Anna Meyer", &["Anna Meyer", "Meyer"][..]),
            ("李娜娜", &["李娜娜", "娜娜", "娜"]),
            ("Meyer-Lüdenscheidt (Köln)", &["Meyer-Lüdenscheidt (Köln)", "Lüdenscheidt (Köln)", "Köln)"]),
            ("", &[""]),
        ] {
            assert_eq!(search_suffixes(name).collect::<Vec<_>>(), expected);
        }
        let (tenant, id) = (TenantId::from("t"), CustomerId::from("7"));
        let long = by_names(&tenant, &"客".repeat(80), &id);
        assert_eq!(long.len(), limits::CUSTOMER_NAME_SUFFIXES);
    }

    #[test]
    fn record_and_version_index_keys_round_trip() {
        let (tenant, customer) = (TenantId::from("t"), CustomerId::from("c"));
        let (kind, id) = (KindName::from("purchase"), RecordId::from("P1"));
        // Cover times with and without NUL bytes.
        for at in [0, 256, u64::MAX, u64::MAX - 255] {
            let key = customer_record(&tenant, &customer, &kind, TimeMs(at), &id);
            let parsed = parse_customer_record(&key);
            assert_eq!(parsed, Some((kind.clone(), id.clone())), "{at}");
        }
        let subject = HistorySubject::Record(kind, id);
        let version = super::version(&tenant, &subject, 3);
        assert!(version < super::version(&tenant, &subject, 2), "newest first");
        let key = by_age(TimeMs(7), &version);
        assert_eq!(parse_by_age(&key), Some((tenant, TimeMs(7), version.as_slice())));
    }
}
