//! Detects machine-generated mail: auto-replies (RFC 3834), bulk mail and bounces (RFC 3464).

use mail_parser::Message;

use super::mime::raw_text;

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
        let value =
            |name: &str| header.headers().all(name).next().map(|field| raw_text(field).trim().to_ascii_lowercase());
        let starts_with_any = |name: &str, prefixes: &[&str]| {
            value(name).is_some_and(|value| prefixes.iter().any(|prefix| value.starts_with(prefix)))
        };
        let has_any = |names: &[&str]| names.iter().any(|name| value(name).is_some());
        let local = address.split('@').next().unwrap_or_default().replace(['-', '_', '.'], "");
        let report = header.content_type().and_then(|media| media.attribute("report-type"));
        if report == Some("delivery-status") || ["mailerdaemon", "postmaster"].contains(&local.as_str()) {
            return Self::Machine;
        }
        // Microsoft Exchange marks out-of-office notices as auto-generated, but so do ticket systems that relay a
        // person's reply.
        let is_generated = has_any(&["Auto-Submitted"]) && !starts_with_any("Auto-Submitted", &["no"]);
        if starts_with_any("Auto-Submitted", &["auto-replied"])
            || starts_with_any("Precedence", &["auto_reply"])
            || has_any(&["X-Autoreply", "X-Autorespond"])
            || (is_generated && starts_with_any("Return-Path", &["<>"]) && has_any(&["In-Reply-To"]))
            || report == Some("disposition-notification")
        {
            return Self::AutoReply;
        }
        let is_machine = is_generated
            || starts_with_any("Precedence", &["bulk", "list", "junk"])
            || starts_with_any("Return-Path", &["<>"])
            || has_any(&["List-Id", "List-Unsubscribe", "X-Auto-Response-Suppress"])
            || !address.contains('@')
            || local.contains("noreply")
            || local.contains("donotreply");
        if is_machine { Self::Machine } else { Self::Person }
    }
}
