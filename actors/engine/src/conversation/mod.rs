//! State transitions for conversations on digital channels (chat, e-mail, SMS and fax). Each transition modifies a copy
//! of the row and ends with `save_conversation`, which updates all derived state. Any rejection happens before the
//! first side effect.

mod actions;
mod addressing;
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
