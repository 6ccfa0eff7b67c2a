//! The presence monitor's commands: inboxes and chat visitors disconnect and return.

use strowger_model::conversation::ConversationChange;
use strowger_model::limits::CONVERSATION_BATCH;
use strowger_state::State;

use crate::world::World;

/// Presence changes based on one node's rows, which may be stale. After the faults stop, all participants reconnect.
pub(super) fn choose(world: &mut World, state: &State) -> Option<ConversationChange> {
    if !state.has_level(3) || !state.uses_chat() || !world.chance.once_in(300) {
        return None;
    }
    let changes: Vec<_> = state
        .chat_participants()
        .filter(|(_, is_connected)| match is_connected {
            true => !world.calm && world.chance.once_in(30),
            false => world.chance.once_in(400),
        })
        .map(|(participant, is_connected)| (participant, !is_connected))
        .take(CONVERSATION_BATCH)
        .collect();
    (!changes.is_empty()).then_some(ConversationChange::Presence(changes))
}
