//! Detects machine-generated mail: auto-replies (RFC 3834), bulk mail and bounces (RFC 3464).

use mail_parser::{Message, MimeHeaders};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    Person,
    /// A notification, list mail or bounce. It is routed to an agent, but never auto-answered.
    Machine,
    /// An out-of-office notice or read receipt, which is only stored.
    AutoReply,
}

impl Origin {
    pub fn classify(header: &Message<'_>, address: &str) -> Self {
        let value = |name: &str| {
            let found = header.headers_raw().find(|(field, _)| field.eq_ignore_ascii_case(name));
            found.map(|(_, value)| value.trim().to_ascii_lowercase())
        };
        let is = |name: &str, prefixes: &[&str]| {
            value(name).is_some_and(|value| prefixes.iter().any(|prefix| value.starts_with(prefix)))
        };
        let has = |names: &[&str]| names.iter().any(|name| value(name).is_some());
        let local = address.split('@').next().unwrap_or_default().replace(['-', '_', '.'], "");
        let report = header.content_type().and_then(|media| media.attribute("report-type"));
        if report == Some("delivery-status") || ["mailerdaemon", "postmaster"].contains(&local.as_str()) {
            return Self::Machine;
        }
        // Microsoft Exchange marks out-of-office notices as auto-generated, but so do ticket systems that relay a
        // person's reply.
        let is_generated = has(&["Auto-Submitted"]) && !is("Auto-Submitted", &["no"]);
        if is("Auto-Submitted", &["auto-replied"])
            || is("Precedence", &["auto_reply"])
            || has(&["X-Autoreply", "X-Autorespond"])
            || (is_generated && is("Return-Path", &["<>"]) && has(&["In-Reply-To"]))
            || report == Some("disposition-notification")
        {
            return Self::AutoReply;
        }
        let is_machine = is_generated
            || is("Precedence", &["bulk", "list", "junk"])
            || is("Return-Path", &["<>"])
            || has(&["List-Id", "List-Unsubscribe", "X-Auto-Response-Suppress"])
            || !address.contains('@')
            || local.contains("noreply")
            || local.contains("donotreply");
        if is_machine { Self::Machine } else { Self::Person }
    }
}
