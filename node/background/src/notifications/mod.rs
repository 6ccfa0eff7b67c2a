//! Webhooks, voicemail-to-e-mail, fax-to-e-mail and alarm e-mail.

pub mod alarms;
pub mod fax;
pub mod limits;
mod otlp;
pub mod voicemail;
pub mod webhooks;
