//! Decodes the Raft log and backup chunks in the postcard format. Postcard encodes a struct like a tuple, so plain
//! tuples replace the structs whose content is not needed.

use std::collections::BTreeMap;

use serde::Deserialize;
use strowger_cluster::online_copy::CopyPosition;

use super::decode;

/// Term, leader and index.
type LogId = (u64, u64, u64);
/// Voter sets, and each member's address.
type Membership = (Vec<Vec<u64>>, BTreeMap<u64, String>);

/// The variant numbers of the commands that store user data: `SiteApply`, `CallArrived`,
/// `CallObserved`, `Act`, `Crm` and `CallObservedLate`.
const USER_COMMANDS: [u8; 6] = [3, 5, 6, 7, 8, 17];

#[derive(Deserialize)]
enum EntryPayload {
    Blank,
    Normal(Payload),
    Membership,
}

#[derive(Deserialize)]
enum Payload {
    Batch {
        _stamp_ms: u64,
        proposals: Vec<Proposal>,
    },
    #[serde(rename = "Own")]
    Internal,
}

#[derive(Deserialize)]
struct Proposal {
    _request: (u64, u64, u64),
    command: Vec<u8>,
}

/// Decodes the last applied log position, and the members' addresses at that position.
pub fn decode_applied(bytes: &[u8]) -> Result<(CopyPosition, BTreeMap<u64, String>), String> {
    let (last, _, (_, members)): (Option<LogId>, Option<LogId>, Membership) = decode(bytes)?;
    let (term, leader, index) = last.ok_or("the node has applied no log entry")?;
    Ok((CopyPosition { term, leader, index }, members))
}

/// Counts the commands in a log entry that store user data.
pub fn count_user_commands(entry: &[u8]) -> Result<usize, String> {
    let (_, payload): (LogId, EntryPayload) = postcard::from_bytes(entry).map_err(|error| error.to_string())?;
    let EntryPayload::Normal(Payload::Batch { proposals, .. }) = payload else {
        return Ok(0);
    };
    // A command starts with a version byte and its variant number.
    let variants = proposals.iter().filter_map(|proposal| proposal.command.get(1));
    Ok(variants.filter(|variant| USER_COMMANDS.contains(variant)).count())
}

/// Decodes one chunk of a backup into stored keys and values.
pub fn decode_chunk(bytes: &[u8]) -> Result<Vec<strowger_model::ports::Row>, String> {
    let (_family, rows): (u32, _) = decode(bytes)?;
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_with_user_data_are_counted() {
        let entry = |commands: &[&[u8]]| {
            let proposals: Vec<_> = commands.iter().map(|bytes| ((1, 1, 1), bytes)).collect();
            let (normal, batch) = (1_u8, 0_u8);
            postcard::to_vec(&((2, 1, 40), normal, batch, 0, proposals)).expect("encodes")
        };
        let (tick, crm): (&[u8], &[u8]) = (&[1, 0], &[1, 8, 0]);
        assert_eq!(count_user_commands(&entry(&[tick])), Ok(0));
        assert_eq!(count_user_commands(&entry(&[crm, tick, crm])), Ok(2));
        assert!(count_user_commands(&[2, 1]).is_err());
    }
}
