//! Admission control: join tokens and removed nodes, stored in the cluster's internal table.
//!
//! The commands are applied from the log, so a token is single-use across all nodes and restarts. Certificates are
//! handled by [`crate::identity`], and Raft membership by [`crate::membership`].

use std::collections::BTreeSet;

use rocksdb::WriteBatch;
use serde::{Deserialize, Serialize};
use strowger_port::NodeNumber;

use crate::error::StoreError;
use crate::limits;
use crate::raft::{InternalCommand, InternalReply};
use crate::store::keys::{self, GroupId};
use crate::store::{Family, Store, decode, encode};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Token")]
pub(crate) struct JoinTokenRow {
    /// The node number, if it was fixed when the token was created.
    node: Option<NodeNumber>,
    expires_ms: u64,
    /// The key hash and assigned number of the node that redeemed the token.
    used: Option<([u8; 32], NodeNumber)>,
}

/// Expired tokens are retained for a day, so that a late join fails with a specific error.
const EXPIRED_RETENTION_MS: u64 = 24 * 3_600_000;

/// Applies `command`, adding its writes to `batch`.
pub fn apply(
    store: &Store,
    group: GroupId,
    batch: &mut WriteBatch,
    stamp_ms: u64,
    command: &InternalCommand,
    members: &BTreeSet<NodeNumber>,
) -> Result<InternalReply, StoreError> {
    let mut admission = Admission { store, group, batch, members };
    match command {
        InternalCommand::Invite { secret_hash, node, expires_ms } => {
            let token = JoinTokenRow { node: *node, expires_ms: *expires_ms, used: None };
            admission.invite(stamp_ms, secret_hash, token)
        }
        InternalCommand::Admit { secret_hash, key_hash, node } => {
            admission.admit(stamp_ms, secret_hash, key_hash, *node)
        }
        InternalCommand::Remove { node } => {
            admission.put(&removed_key(group, *node), &encode(&stamp_ms));
            Ok(InternalReply::Done)
        }
    }
}

/// Whether a join token with this hash exists, used or not.
pub fn is_known_token(store: &Store, group: GroupId, hash: &[u8; 32]) -> Result<bool, StoreError> {
    Ok(store.read(Family::State, &token_key(group, hash))?.is_some())
}

pub fn is_removed(store: &Store, group: GroupId, node: NodeNumber) -> Result<bool, StoreError> {
    Ok(store.read(Family::State, &removed_key(group, node))?.is_some())
}

/// Nodes that were admitted but never started, and so are not in `members`. Each is listed until its token's retention
/// ends.
pub fn pending_joins(
    store: &Store,
    group: GroupId,
    now_ms: u64,
    members: &BTreeSet<NodeNumber>,
) -> Result<Vec<NodeNumber>, StoreError> {
    let mut pending = Vec::new();
    for (_, token) in tokens(store, group)? {
        let is_retained = token.expires_ms.saturating_add(EXPIRED_RETENTION_MS) >= now_ms;
        if let Some((_, node)) = token.used
            && is_retained
            && !members.contains(&node)
            && !is_removed(store, group, node)?
        {
            pending.push(node);
        }
    }
    pending.sort_unstable();
    Ok(pending)
}

/// A join token row with its store key.
type TokenEntry = (Vec<u8>, JoinTokenRow);

fn tokens(store: &Store, group: GroupId) -> Result<Vec<TokenEntry>, StoreError> {
    let prefix = keys::internal_row(group, b"token/");
    let mut options = rocksdb::ReadOptions::default();
    if let Some(end) = keys::after_prefix(&prefix) {
        options.set_iterate_upper_bound(end);
    }
    let rows = store.scan(Family::State, options, &prefix, rocksdb::Direction::Forward);
    rows.map(|row| row.and_then(|(key, value)| Ok((key, decode("join token", &value)?)))).collect()
}

struct Admission<'a> {
    store: &'a Store,
    group: GroupId,
    batch: &'a mut WriteBatch,
    members: &'a BTreeSet<NodeNumber>,
}

impl Admission<'_> {
    fn invite(&mut self, stamp_ms: u64, hash: &[u8; 32], token: JoinTokenRow) -> Result<InternalReply, StoreError> {
        if let Some(node) = token.node
            && self.is_taken(node)?
        {
            return Ok(InternalReply::NodeTaken(node));
        }
        if self.count_after_sweep(stamp_ms)? >= limits::TOKENS_MAX {
            return Ok(InternalReply::TooMany);
        }
        let key = token_key(self.group, hash);
        // A retried `Invite` must not reset a token that has been redeemed meanwhile.
        if self.store.read(Family::State, &key)?.is_none() {
            self.put(&key, &encode(&token));
        }
        Ok(InternalReply::Done)
    }

    fn admit(
        &mut self,
        stamp_ms: u64,
        hash: &[u8; 32],
        key_hash: &[u8; 32],
        requested: Option<NodeNumber>,
    ) -> Result<InternalReply, StoreError> {
        let key = token_key(self.group, hash);
        let Some(mut token) = self.store.load::<JoinTokenRow>(Family::State, &key, "join token")? else {
            return Ok(InternalReply::UnknownToken);
        };
        if let Some((used_by, node)) = token.used {
            // A retry by the same node after a lost response is idempotent.
            let same = used_by == *key_hash;
            return Ok(if same { InternalReply::Admitted(node) } else { InternalReply::Used });
        }
        if stamp_ms >= token.expires_ms {
            return Ok(InternalReply::Expired);
        }
        if let (Some(node), Some(requested)) = (token.node, requested)
            && node != requested
        {
            return Ok(InternalReply::OtherNode(node));
        }
        let node = match token.node.or(requested) {
            Some(node) if self.is_taken(node)? => return Ok(InternalReply::NodeTaken(node)),
            Some(node) => node,
            None => self.free_number()?,
        };
        token.used = Some((*key_hash, node));
        self.put(&key, &encode(&token));
        // Expired token rows are deleted, so a separate row keeps the node number reserved.
        self.put(&number_key(self.group, node), &[]);
        Ok(InternalReply::Admitted(node))
    }

    /// Node numbers are never reused, even if the node never started or was removed.
    fn is_taken(&self, node: NodeNumber) -> Result<bool, StoreError> {
        let is_assigned = self.store.read(Family::State, &number_key(self.group, node))?.is_some();
        Ok(is_assigned || self.members.contains(&node) || is_removed(self.store, self.group, node)?)
    }

    fn free_number(&self) -> Result<NodeNumber, StoreError> {
        let mut node = 1;
        while self.is_taken(node)? {
            node += 1;
        }
        Ok(node)
    }

    /// Deletes tokens past their retention and counts the remaining unused ones.
    fn count_after_sweep(&mut self, stamp_ms: u64) -> Result<usize, StoreError> {
        let family = self.store.family(Family::State);
        let mut count = 0;
        for (key, token) in tokens(self.store, self.group)? {
            if token.expires_ms.saturating_add(EXPIRED_RETENTION_MS) < stamp_ms {
                self.batch.delete_cf(family, &key);
            } else if token.used.is_none() {
                count += 1;
            }
        }
        Ok(count)
    }

    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.store.put(self.batch, Family::State, key, value);
    }
}

fn token_key(group: GroupId, hash: &[u8; 32]) -> Vec<u8> {
    keys::internal_row(group, &[b"token/".as_slice(), hash].concat())
}

fn removed_key(group: GroupId, node: NodeNumber) -> Vec<u8> {
    keys::internal_row(group, &[b"removed/".as_slice(), &node.to_be_bytes()].concat())
}

fn number_key(group: GroupId, node: NodeNumber) -> Vec<u8> {
    keys::internal_row(group, &[b"number/".as_slice(), &node.to_be_bytes()].concat())
}
