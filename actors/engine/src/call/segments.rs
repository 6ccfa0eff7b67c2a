//! Updates the timeline segments of the calls that a command changed.

use strowger_model::call::CallRow;
use strowger_model::call::segment::{Segment, SegmentKind};
use strowger_model::ids::{CallId, LegId};

use crate::Engine;

impl Engine {
    /// Closes a changed call's finished segments and opens its new ones.
    pub(crate) fn update_segments(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id);
        let Some(segments) = call.and_then(|call| call.updated_segments(now)) else {
            return;
        };
        for leg in call.map(|call| newly_ringing(call, &segments)).unwrap_or_default() {
            self.emit_party_event("call.ringing", id, leg);
        }
        if let Some(call) = self.state.calls.get_mut_untracked(&id) {
            call.segments = segments;
        }
    }
}

/// One leg for each party that has started ringing in `segments`.
fn newly_ringing(call: &CallRow, segments: &[Segment]) -> Vec<LegId> {
    let is_ringing = |segment: &Segment| segment.kind == SegmentKind::Ring && segment.to.is_none();
    segments
        .iter()
        .filter(|new| is_ringing(new) && !call.segments.iter().any(|old| is_ringing(old) && old.party == new.party))
        .filter_map(|new| call.legs.iter().rfind(|leg| leg.role == new.party))
        .map(|leg| leg.id)
        .collect()
}
