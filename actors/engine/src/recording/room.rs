//! Recording of conference rooms, where each participant gets the notice and an opt-out period on joining.

use strowger_model::ids::CallId;
use strowger_model::recording::{Recording, RoomRecording};
use strowger_model::site::RecordRule;

use crate::Engine;

impl Engine {
    /// Ends the recording of the call that opens a room, and prepares the room's own if it has a policy.
    pub(crate) fn prepare_room_recording(&mut self, id: CallId, name: &str) -> Option<()> {
        self.disable_recording(id);
        let call = self.state.calls.get(&id)?;
        self.site(&call.tenant)?.room(name)?.record.filter(|rule| *rule != RecordRule::Never)?;
        let room = RoomRecording { name: name.to_owned(), earlier: call.recording.id, ..RoomRecording::default() };
        let is_refused = self.forbids_recording(call);
        self.state.calls.get_mut(&id)?.recording =
            Recording { is_refused, room: Some(Box::new(room)), ..Recording::default() };
        Some(())
    }

    /// A joining party's opt-out stops the room's recording.
    pub(crate) fn carry_opt_out(&mut self, from: CallId, room: CallId) -> Option<()> {
        self.state.calls.get(&room)?.recording.room.as_ref()?;
        let is_refused = self.forbids_recording(self.state.calls.get(&from)?);
        self.state.calls.get_mut(&room)?.recording.is_refused |= is_refused;
        Some(())
    }

    /// Tracks when each participant was first included in the running recording, which is when their recording notice
    /// starts.
    pub(crate) fn track_room_notices(&mut self, id: CallId) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let previous = &call.recording.room.as_ref()?.notified;
        let notice_start = call.recording.running().filter(|_| call.is_recordable()).map(|_| self.state.meta.now);
        let notified = call
            .connected_legs()
            .filter_map(|leg| Some((leg.id, previous.get(&leg.id).copied().or(notice_start.filter(|_| !leg.held))?)))
            .collect();
        self.state.calls.get_mut_untracked(&id)?.recording.room.as_mut()?.notified = notified;
        Some(())
    }
}
