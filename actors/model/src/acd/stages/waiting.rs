//! The audio and call state of a caller who is waiting in a queue.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow, QueueEntry};
use crate::call_state::CallState;

/// The caller is queued. The row's queue entry has the queue and the current offers.
pub struct Waiting;

impl StageView for Waiting {
    fn state(&self, call: &CallRow) -> CallState {
        let entry = call.queue_entry.as_ref();
        if entry.is_some_and(|entry| !entry.offers.is_empty()) { CallState::Offered } else { CallState::Queued }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if call.is_caller_leg(leg) { waiting_audio(call, observed) } else { Audio::Silence }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }
}

/// The audio for a waiting caller: the greeting, then the queue's audio.
pub(crate) fn waiting_audio(row: &CallRow, observed: &CallObserved) -> Audio {
    match (row.greeting, &row.queue_entry) {
        (Some(greeting), _) if !observed.greeted => Audio::Prompt(greeting),
        (_, Some(entry)) => queue_audio(row, entry, observed),
        (_, None) => Audio::Silence,
    }
}

/// A queue's audio for a caller: a requested advert, an announcement, or music. A queue without music is silent until
/// an agent rings, except for a transferred caller.
fn queue_audio(row: &CallRow, entry: &QueueEntry, observed: &CallObserved) -> Audio {
    match (entry.advert, observed.announcement) {
        (Some(advert), _) if observed.adverts < entry.adverts => Audio::Advert(advert),
        (_, Some((language, announcement))) => Audio::Say(language, announcement),
        _ => match entry.music {
            Some(music) => Audio::Music(music),
            None if !row.transfers.is_empty() => row.hold_audio(),
            None if entry.offers.is_empty() => Audio::Silence,
            None => Audio::Ringing,
        },
    }
}
