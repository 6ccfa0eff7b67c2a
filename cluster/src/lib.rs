//! Consensus and durability, independent of telephony.
//!
//! A cluster of equal nodes replicates one Raft log, applies it to a [`strowger_port::Machine`] and stores the rows in
//! RocksDB. Commands are opaque to this crate.
//!
//! | Module | Content |
//! |---|---|
//! | [`config`], [`error`], [`event`], [`limits`] | settings, errors, events and limits for callers |
//! | [`ticker`] | timer coalescing for periodic work |
//! | [`cluster`] | [`Cluster`], the crate's public handle |
//! | [`identity`] | node identity: CA, certificates, join tokens |
//! | `core`, `server`, `propose` | shared node state, peer RPC handlers, proposals |
//! | `store` | the database: column families, checksums, rows, the write-behind buffer |
//! | `raft` | the openraft integration |
//! | `transport` | mutually authenticated QUIC between the nodes |
//! | `liveness` | crash detector, leases, forced elections, clock offsets |
//! | `health` | compares this node's latencies with its peers' |
//! | `read_index` | linearizable reads |
//! | `pre_auth` | limits unauthenticated connections |
//! | `clock` | cluster time |
//! | [`commit_latency`] | commit latency histogram |
//! | `admission`, `membership` | which nodes may join, which nodes vote |
//! | `ca_rotation` | staged rotation of the cluster CA |
//! | `compatibility` | which builds may share a cluster |
//! | `amnesia` | fences nodes that have lost acknowledged data |
//! | `availability` | whether a node is fenced or catching up |
//! | [`scrub`], [`repair`] | detect corruption, and replace a corrupt store with the leader's |
//! | [`online_copy`] | online copy of all rows as of one entry |
//! | [`log_copy`] | reads committed entries for a continuous backup |
//! | [`journal`] | the keys of changed rows, for derived copies |
//! | `wipe` | physically erases deleted data |
//! | [`offline`] | inspects, bootstraps and recovers a stopped node's data |

mod admission;
mod amnesia;
mod availability;
mod ca_rotation;
mod change_watch;
mod clock;
pub mod cluster;
pub mod commit_latency;
mod compatibility;
pub mod config;
mod core;
mod cpu_load;
pub mod error;
pub mod event;
#[cfg(test)]
mod frozen;
mod health;
pub mod identity;
pub mod journal;
pub mod limits;
mod liveness;
pub mod log_copy;
mod membership;
pub mod offline;
pub mod online_copy;
mod pre_auth;
mod proposal_queue;
mod propose;
mod raft;
mod read_index;
pub mod repair;
pub mod scrub;
mod server;
mod store;
pub mod ticker;
mod transport;
mod wipe;

pub use availability::Unavailable;
pub use ca_rotation::CaVersions;
pub use cluster::{Cluster, PeerHandler, RequestPriority};
pub use compatibility::Build;
pub use config::{ClusterConfig, Timing};
pub use error::{CaError, CallError, IdentityError, JoinError, MemberError, OpenError, StoreError};
pub use event::{ClusterEvent, ClusterStats, FenceReason, Liveness, Member, Role};
pub use store::WritePressure;
pub use strowger_lease::{Degradation, Symptom, Vitals};
