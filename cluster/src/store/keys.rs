//! On-disk keys: the group (4 bytes, big-endian), then the key within the column family.
//!
//! Table 0 of `state` is the cluster's internal table (applied position, join tokens, removed nodes); the state
//! machine's tables start at 1.

use strowger_port::Table;

use super::Family;

/// Identifies a Raft group. There is only one, but every key includes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The only group.
    pub const FIRST: Self = Self(1);
}

/// Key in `local` for this node's incarnation counter.
pub const INCARNATION: &[u8] = b"incarnation";

/// Key in `local` that exists while a snapshot is being installed.
pub const INSTALLING: &[u8] = b"installing";

/// Key in `local` that exists once peers have detected that this node lost acknowledged data.
pub const DATA_LOST: &[u8] = b"forgot";

/// Key in `local` for the first and last log index that the latest forced recovery skipped.
pub const SKIPPED: &[u8] = b"skipped";

/// Key in `local` for the log index up to which deleted data has been erased from this node's disk.
pub const WIPED: &[u8] = b"wiped";

/// Key in `local` that an idle node rewrites to measure its disk.
pub const DISK_PROBE: &[u8] = b"disk-probe";

/// Key prefix in `local` for wipe markers, each of which names a row whose old versions must be erased.
pub const WIPE_MARKER_PREFIX: &[u8] = b"remains/";

/// Key of the wipe marker for row `key` of `family`. An empty key means the whole family.
pub fn wipe_marker(family: Family, key: &[u8]) -> Vec<u8> {
    [WIPE_MARKER_PREFIX, family.name().as_bytes(), b"/", key].concat()
}

/// The inverse of [`wipe_marker`].
pub fn parse_wipe_marker(marker: &[u8]) -> Option<(Family, &[u8])> {
    let marker = marker.strip_prefix(WIPE_MARKER_PREFIX)?;
    Family::ALL.into_iter().find_map(|family| {
        let rest = marker.strip_prefix(family.name().as_bytes())?;
        Some((family, rest.strip_prefix(b"/")?))
    })
}

/// Key of the last known position of a peer, in `local`.
pub fn peer_position(node: u64) -> Vec<u8> {
    [b"witness/".as_slice(), &node.to_be_bytes()].concat()
}

/// The cluster's internal table in `state`.
pub const INTERNAL_TABLE: u8 = 0;

pub fn log(group: GroupId, index: u64) -> [u8; 13] {
    let mut key = [0; 13];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4] = b'l';
    key[5..].copy_from_slice(&index.to_be_bytes());
    key
}

/// Key of a log metadata value: `v` vote, `p` purged, `c` committed.
pub fn log_meta(group: GroupId, which: u8) -> [u8; 5] {
    let mut key = [0; 5];
    key[..4].copy_from_slice(&group.0.to_be_bytes());
    key[4] = which;
    key
}

pub fn row(group: GroupId, table: Table, key: &[u8]) -> Vec<u8> {
    in_table(group, table as u8, key)
}

/// Like [`row`], overwriting the buffer `full`.
pub fn row_into(group: GroupId, table: Table, key: &[u8], full: &mut Vec<u8>) {
    write_in_table(group, table as u8, key, full);
}

/// The inverse of [`row`]. `None` for rows of other groups, internal rows, and tables that this version does not know.
pub fn parse_row(group: GroupId, full: &[u8]) -> Option<(Table, &[u8])> {
    let parts = full.strip_prefix(&group.0.to_be_bytes())?;
    let (&number, key) = parts.split_first()?;
    Some((Table::from_number(number)?, key))
}

/// Key of an internal row, in `state`.
pub fn internal_row(group: GroupId, key: &[u8]) -> Vec<u8> {
    in_table(group, INTERNAL_TABLE, key)
}

/// Length of the prefix (group and table) that precedes the state machine's key in a row key.
pub const ROW_PREFIX: usize = 5;

fn in_table(group: GroupId, table: u8, key: &[u8]) -> Vec<u8> {
    let mut full = Vec::with_capacity(ROW_PREFIX + key.len());
    write_in_table(group, table, key, &mut full);
    full
}

fn write_in_table(group: GroupId, table: u8, key: &[u8], full: &mut Vec<u8>) {
    full.clear();
    full.extend_from_slice(&group.0.to_be_bytes());
    full.push(table);
    full.extend_from_slice(key);
}

pub fn family_of(table: Table) -> Family {
    match table {
        Table::CdrByCall
        | Table::CustomerByNumber
        | Table::CustomerByName
        | Table::RecordByCustomer
        | Table::CaseIndex
        | Table::TaskIndex
        | Table::HistoryByAge
        | Table::CustomerBySegment => Family::CrmIdx,
        table if table.is_history() => Family::Crm,
        _ => Family::State,
    }
}

/// The first key after all keys that start with `prefix`; `None` when there is none.
pub fn after_prefix(prefix: &[u8]) -> Option<Vec<u8>> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            return Some(end);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_on_disk_never_change() {
        let group = GroupId::FIRST;
        assert_eq!(hex::encode(log(group, 258)), "000000016c0000000000000102");
        assert_eq!(hex::encode(row(group, Table::Call, b"k")), "00000001066b");
        assert_eq!(hex::encode(internal_row(group, b"k")), "00000001006b");
    }

    #[test]
    fn wipe_marker_round_trips() {
        for family in Family::ALL {
            let marker = wipe_marker(family, b"crm/k");
            assert_eq!(parse_wipe_marker(&marker), Some((family, b"crm/k".as_slice())));
        }
        assert_eq!(parse_wipe_marker(INCARNATION), None);
    }

    #[test]
    fn prefix_upper_bound_skips_0xff_bytes() {
        assert_eq!(after_prefix(&[1, 255]), Some(vec![2]));
        assert_eq!(after_prefix(&[255, 255]), None);
    }
}
