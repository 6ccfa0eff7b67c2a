//! Digital channels: customers write by chat, e-mail, SMS and messenger, and agents reply through the outbox. Only runs
//! with [`Plan::channels`](crate::plan::Plan::channels) have them.

pub mod connector;
mod desktop;
mod presence;
pub mod providers;
mod teamwork;

use strowger_model::command::Command;
use strowger_model::conversation::sms::SmsChange;
use strowger_model::conversation::{ConversationChange, Medium};
use strowger_model::ids::AccountId;
use strowger_model::site::{AccountSpec, Site};
use strowger_state::State;

use crate::operators::change_site;
use crate::site::tenant;
use crate::world::{Event, Sim, World};

/// The feature level of conversations and predictive pacing.
pub const LEVEL: u32 = 2;
/// The site has one account per medium.
const MEDIA: [Medium; 4] = [Medium::Chat, Medium::Email, Medium::Sms, Medium::Connector];
/// The longest interval between two steps, ms.
const STEP_MS_MAX: u64 = 800;

/// Adds the channel accounts to a site.
pub fn extend(site: &mut Site, level: u32) {
    if level >= 4 {
        teamwork::extend(site);
    }
    for medium in MEDIA {
        let spec = AccountSpec {
            queue: "support".into(),
            auto_accept: medium == Medium::Connector,
            // Short enough for offers to time out during a fault.
            accept_ms: 10_000,
            ..AccountSpec::new(medium)
        };
        site.accounts.insert(account(medium), spec);
    }
}

/// Performs one customer, agent or supervisor action, and schedules the next.
pub fn step(sim: &Sim) {
    {
        let mut world = sim.world();
        let pause = world.rng.range(1, STEP_MS_MAX);
        world.schedule(pause, Event::ChannelAction);
    }
    sim.propose_at_any_node(|world, _, state| presence::choose(world, state).map(command));
    sim.propose_at_any_node(|world, node, state| {
        if state.site(&tenant())?.accounts.is_empty() {
            // The accounts are added only once the rolling upgrade has completed.
            return state.has_level(LEVEL).then(|| change_site(world, state))?;
        }
        if !world.is_settling && world.rng.chance_per_mille(250) {
            return world.generate_inbound_message(state).map(command);
        }
        if !world.is_settling && state.has_level(3) && world.rng.chance_per_mille(20) {
            // These numbers opted out in calls, which STOP and START must not undo.
            let listed: Vec<_> = world.oracle.opted_out.keys().copied().collect();
            let (sms, number) = (account(Medium::Sms), *world.rng.pick(&listed)?);
            let change = match world.rng.chance_per_mille(500) {
                true => SmsChange::Stop(sms, number),
                false => SmsChange::Start(sms, number),
            };
            return Some(command(ConversationChange::Sms(change)));
        }
        if !world.is_settling && state.has_level(4) && world.rng.chance_per_mille(150) {
            return teamwork::choose(world, node, state);
        }
        desktop::choose(world, node, state)
    });
}

impl World {
    /// True once all inbound messages are fetched, all conversations closed and all outboxes empty.
    pub fn are_channels_idle(&self, state: &State) -> bool {
        self.providers.backlog.is_empty()
            && state.conversations.is_empty()
            && state.accounts.values().all(|row| row.outbox == 0)
    }
}

fn account(medium: Medium) -> AccountId {
    AccountId::new(medium, "support")
}

fn command(change: ConversationChange) -> Command {
    Command::Conversation { tenant: tenant(), change: Box::new(change) }
}
