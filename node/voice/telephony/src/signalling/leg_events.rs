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
const QUEUED_MAX: usize = 128;

pub struct QueuedLegEvent {
    /// The leg it belongs to. An event that arrives after its leg has ended finds no entry.
    pub leg: LegId,
    pub token: LegToken,
    pub event: LegEvent,
    _slot: QueueSlot,
}

/// A slot in a leg's event queue, released when the event is consumed.
struct QueueSlot(Arc<AtomicUsize>);

impl QueueSlot {
    /// Takes a slot from `queued`. `None` if the queue is full and the event may be dropped.
    fn acquire(queued: &Arc<AtomicUsize>, event: &LegEvent) -> Option<Self> {
        let repeatable = matches!(
            event,
            LegEvent::Info { .. } | LegEvent::Ringing | LegEvent::Progress { .. } | LegEvent::EarlyMedia { .. }
        );
        if repeatable && queued.load(Ordering::Relaxed) >= QUEUED_MAX {
            return None;
        }
        queued.fetch_add(1, Ordering::Relaxed);
        Some(Self(Arc::clone(queued)))
    }
}

impl Drop for QueueSlot {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

pub fn sink(shared: &Arc<Shared>, leg: LegId) -> LegSink {
    let shared = Arc::downgrade(shared);
    let queued = Arc::new(AtomicUsize::new(0));
    Arc::new(move |token, event| {
        let Some(shared) = shared.upgrade() else {
            return;
        };
        let Some(slot) = QueueSlot::acquire(&queued, &event) else {
            let dropped = &shared.legs.events_dropped;
            dropped.fetch_add(1, Ordering::Relaxed);
            return;
        };
        let report = QueuedLegEvent { leg, token, event, _slot: slot };
        // The receiver lives as long as telephony.
        let _ = shared.leg_events.send(report);
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_queue_drops_only_repeatable_events() {
        let info = LegEvent::Info { content_type: String::new(), body: bytes::Bytes::new() };
        let queued = Arc::new(AtomicUsize::new(0));
        let slots: Vec<QueueSlot> = (0..1_000).filter_map(|_| QueueSlot::acquire(&queued, &info)).collect();
        assert_eq!(slots.len(), QUEUED_MAX);
        assert!(QueueSlot::acquire(&queued, &LegEvent::Ringing).is_none());
        assert!(QueueSlot::acquire(&queued, &LegEvent::Cancelled).is_some());
        let other = Arc::new(AtomicUsize::new(0));
        assert!(QueueSlot::acquire(&other, &info).is_some(), "the bound is per leg");
        drop(slots);
        assert_eq!(queued.load(Ordering::Relaxed), 0);
        assert!(QueueSlot::acquire(&queued, &info).is_some());
    }
}
