//! The presence monitor's commands: inboxes and chat visitors disconnect and return.

use strowger_model::conversation::ConversationChange;
use strowger_model::limits::CONVERSATION_BATCH;
use strowger_state::State;

use crate::world::World;

/// Presence changes based on one node's rows, which may be stale. After the faults stop, all participants reconnect.
pub(super) fn choose(world: &mut World, state: &State) -> Option<ConversationChange> {
    if !state.has_level(3) || !state.uses_chat() || !world.rng.chance_per_mille(300) {
        return None;
    }
    let changes: Vec<_> = state
        .chat_participants()
        .filter(|(_, is_connected)| match is_connected {
            true => !world.is_settling && world.rng.chance_per_mille(30),
            false => world.rng.chance_per_mille(400),
        })
        .map(|(participant, is_connected)| (participant, !is_connected))
        .take(CONVERSATION_BATCH)
        .collect();
    (!changes.is_empty()).then_some(ConversationChange::Presence(changes))
}
