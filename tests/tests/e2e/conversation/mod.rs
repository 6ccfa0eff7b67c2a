//! Digital channels.

mod attachments;
mod chat;
pub(crate) mod connector_api;
pub(crate) mod email;
mod rest;
pub(crate) mod sms;
