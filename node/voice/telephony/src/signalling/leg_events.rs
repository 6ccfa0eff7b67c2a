//! The queue of SIP leg events.
//!
//! A SIP leg emits events while it is locked and must not block, so the channel is unbounded. Instead, the number of
//! queued events is bounded per leg, however slow the consumer is.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use strowger_model::ids::LegId;
use strowger_sip::leg::{LegEvent, LegSink};
use strowger_sip::token::LegToken;

use crate::Shared;

/// Maximum queued events per leg. Beyond it, events that the far end can repeat at will (INFO, provisional responses)
/// are dropped and counted. All others occur only a few times per leg, and are never dropped.
const WAITING_MAX: usize = 128;

pub struct QueuedLegEvent {
    /// The leg it belongs to. An event that arrives after its leg has ended finds no entry.
    pub leg: LegId,
    pub token: LegToken,
    pub event: LegEvent,
    _place: Place,
}

/// A slot in a leg's event queue, released when the event is consumed.
struct Place(Arc<AtomicUsize>);

impl Place {
    /// Takes a slot from `queued`. `None` if the queue is full and the event may be dropped.
    fn of(waiting: &Arc<AtomicUsize>, event: &LegEvent) -> Option<Self> {
        let repeatable = matches!(
            event,
            LegEvent::Info { .. } | LegEvent::Ringing | LegEvent::Progress { .. } | LegEvent::EarlyMedia { .. }
        );
        if repeatable && waiting.load(Ordering::Relaxed) >= WAITING_MAX {
            return None;
        }
        waiting.fetch_add(1, Ordering::Relaxed);
        Some(Self(Arc::clone(waiting)))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

pub fn sink(shared: &Arc<Shared>, leg: LegId) -> LegSink {
    let shared = Arc::downgrade(shared);
    let waiting = Arc::new(AtomicUsize::new(0));
    Arc::new(move |token, event| {
        let Some(shared) = shared.upgrade() else {
            return;
        };
        let Some(place) = Place::of(&waiting, &event) else {
            let dropped = &shared.legs.reports_dropped;
            dropped.fetch_add(1, Ordering::Relaxed);
            return;
        };
        let report = QueuedLegEvent { leg, token, event, _place: place };
        // The receiver lives as long as telephony.
        let _ = shared.reports.send(report);
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waiting_events_are_bounded_but_end_of_leg_gets_through() {
        let info = LegEvent::Info { content_type: String::new(), body: bytes::Bytes::new() };
        let waiting = Arc::new(AtomicUsize::new(0));
        let places: Vec<Place> = (0..1_000).filter_map(|_| Place::of(&waiting, &info)).collect();
        assert_eq!(places.len(), WAITING_MAX);
        assert!(Place::of(&waiting, &LegEvent::Ringing).is_none());
        assert!(Place::of(&waiting, &LegEvent::Cancelled).is_some());
        let other = Arc::new(AtomicUsize::new(0));
        assert!(Place::of(&other, &info).is_some(), "the bound is per leg");
        drop(places);
        assert_eq!(waiting.load(Ordering::Relaxed), 0);
        assert!(Place::of(&waiting, &info).is_some());
    }
}
