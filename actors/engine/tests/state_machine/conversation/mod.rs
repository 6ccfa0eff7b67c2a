//! Digital channels.

mod conversations;
mod sms;
