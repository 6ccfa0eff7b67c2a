//! State transitions for conversations on digital channels (chat, e-mail, SMS and fax). Each transition modifies a copy
//! of the row and ends with `save_conversation`, which updates all derived state. Any rejection happens before the
//! first side effect.
//!
//! An open conversation has one row in memory. Closed conversations, messages, drafts and the metadata of attachments
//! are history rows on disk. Deduplication ids, threading keys and provider ids are hashed *aliases* that lead to a
//! message, and are deleted with its conversation.
//!
//! A pending or snoozed conversation is in no pool, and has only a deadline. An assignment is a queue entry with a long
//! reservation. `routing` makes the offers, and `outbox` tracks outbound messages for the connectors in
//! `node/background/src/channels`.

mod actions;
mod addressing;
mod agent_work;
mod assignment;
mod attachments;
mod channel_pools;
mod counters;
mod email_index;
mod intake;
mod lifecycle;
mod merge;
mod outbox;
mod outbox_order;
mod participant_erasure;
mod presence;
mod retention;
mod routing;
pub(crate) mod save;
mod sms;
mod sms_consent;
mod sms_policy;
mod snooze;
pub(crate) mod threading;
mod undelivered;
mod unrouted;
