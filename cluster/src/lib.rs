//! Agreement and durability, ignorant of telephony.
//!
//! A cluster of equal nodes agrees on one log, applies it to a
//! [`strowger_port::Machine`] and keeps the rows in RocksDB. This crate never
//! learns what a command means.
//!
//! | Module | Content |
//! |---|---|
//! | [`config`], [`error`], [`event`], [`limits`] | settings, errors, events and limits for callers |
//! | [`beat`] | common moments for regular work |
//! | [`cluster`] | [`Cluster`], the handle to everything here |
//! | [`identity`] | identity of a node: authority, certificates, join tokens |
//! | `core`, `server`, `propose` | shared state of a node, answers to peers, proposals |
//! | `store` | the database: families, checksums, rows, the overlay of a batch |
//! | `raft` | the only place that names the Raft library |
//! | `transport` | mutually authenticated QUIC between the nodes |
//! | `liveness` | death watch, leases, forced elections, clock offsets |
//! | `lobby` | limits connections that have not proved membership |
//! | `clock` | cluster time |
//! | [`commits`] | how long commands take to be committed |
//! | `admission`, `membership` | which nodes may enter, which nodes vote |
//! | `ca_rotation` | replaces the cluster CA in steps |
//! | `compatibility` | which builds may share a cluster |
//! | `amnesia` | keeps out nodes that have lost data they had acknowledged |
//! | `availability` | whether a node is fenced or catching up |
//! | [`scrub`], [`repair`] | find corruption, and replace a damaged store with the leader's |
//! | [`copy`] | copies all rows at one entry while the node runs |
//! | [`log_copy`] | reads committed entries for a continuous backup |
//! | [`journal`] | the keys of changed rows, for derived copies |
//! | `wipe` | makes deleted data leave the disk |
//! | [`offline`] | examines, founds and recovers the data of a stopped node |

mod admission;
mod amnesia;
mod availability;
pub mod beat;
mod ca_rotation;
mod changes;
mod clock;
pub mod cluster;
pub mod commits;
mod compatibility;
pub mod config;
pub mod copy;
mod core;
mod cpu_load;
pub mod error;
pub mod event;
#[cfg(test)]
mod frozen;
pub mod identity;
mod intake;
pub mod journal;
pub mod limits;
mod liveness;
mod lobby;
pub mod log_copy;
mod membership;
pub mod offline;
mod propose;
mod raft;
pub mod repair;
pub mod scrub;
mod server;
mod store;
mod transport;
mod wipe;

pub use availability::Unavailable;
pub use ca_rotation::CaVersions;
pub use cluster::{Cluster, PeerHandler, RequestPriority};
pub use compatibility::Build;
pub use config::{ClusterConfig, Timing};
pub use error::{CaError, CallError, IdentityError, JoinError, MemberError, OpenError, StoreError};
pub use event::{ClusterEvent, ClusterStats, FenceReason, Liveness, Member, Role};
