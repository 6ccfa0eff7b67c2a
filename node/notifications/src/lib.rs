//! Webhooks, voicemail-to-e-mail and alarm e-mail.

pub mod alarms;
pub mod limits;
pub mod voicemail;
pub mod webhooks;
