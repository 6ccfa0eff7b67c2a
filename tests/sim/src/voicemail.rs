//! Voicemail. There is no audio, so silence check results are random, and may be late, repeated or missing.

use strowger_model::command::{Command, VoicemailChange};
use strowger_model::site::{MailboxOwner, MailboxSpec, NumberSpec, Script, Site, Target};
use strowger_state::State;

use crate::site::tenant;
use crate::world::World;

/// The mailbox's number.
pub const NUMBER: &str = "4090";
const OWNER: &str = "1001";

/// Adds a shared mailbox with an operator.
pub fn extend(site: &mut Site) {
    let spec = MailboxSpec {
        operator: Some(Target::Queue("support".into())),
        members: ["1002".into()].into(),
        ..MailboxSpec::for_owner(MailboxOwner::Extension(OWNER.into()))
    };
    site.mailboxes.all.insert(OWNER.into(), spec);
    let number = NumberSpec { target: Target::Script(Script::Mailbox(OWNER.into())), ..site.numbers["4002"].clone() };
    site.numbers.insert(NUMBER.into(), number);
}

/// A random voicemail command: reports a silence check result for the latest message, toggles its saved flag, or resets
/// the PIN.
pub fn change(world: &mut World, state: &State) -> Option<Command> {
    let row = state.messages.values().next_back()?;
    let (tenant, message) = (tenant(), row.id);
    Some(match world.rng.range(0, 5) {
        0 => Command::VoicemailPinReset { tenant, extension: OWNER.into() },
        1 => Command::Voicemail { tenant, message, change: VoicemailChange::Keep(!row.is_kept) },
        draw => Command::VoicemailSilenceChecked { message, is_silent: draw > 3 },
    })
}
