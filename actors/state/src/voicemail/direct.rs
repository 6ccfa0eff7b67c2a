//! Direct to voicemail: `*1001` and `mailbox:1001` reach an extension's box without ringing it.

use strowger_model::call::{Caller, Cause};
use strowger_model::ids::MailboxName;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::site::{MailboxOwner, Script, Site};

use crate::State;

impl State {
    /// Returns the voicemail box if an extension dialled one directly and the dial plan has no other use for the
    /// number; otherwise `routed`.
    pub fn or_direct_voicemail(&self, site: &Site, from: &Caller, to: &str, routed: Destination) -> Destination {
        let named = to.strip_prefix("mailbox:");
        // Only an explicitly configured prefix overrides an outbound route, since the default `*` would capture a
        // carrier's star codes.
        let is_explicit = named.is_some() || site.codes.voicemail.is_some();
        let is_unclaimed = routed == Destination::Refused(Cause::UNKNOWN_NUMBER)
            || is_explicit && matches!(&routed, Destination::Trunk { to: dialled, .. } if dialled == to);
        if !is_unclaimed || from.extension.is_none() || !self.has_level(3) {
            return routed;
        }
        let prefix = site.codes.voicemail_prefix();
        let name = named.or_else(|| to.strip_prefix(prefix).filter(|_| !prefix.is_empty()));
        let spec = name.and_then(|name| site.mailboxes.all.get(&MailboxName::from(name)));
        match spec.map(|spec| &spec.owner) {
            Some(owner @ MailboxOwner::Extension(_)) => Destination::Script(Script::Mailbox(owner.mailbox())),
            Some(MailboxOwner::Queue(_)) | None => routed,
        }
    }
}
