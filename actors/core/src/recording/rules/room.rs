//! Recording of conference rooms, where each participant gets the notice and an opt-out period on joining.

use crate::call::CallRow;
use crate::ids::{CallId, LegId};
use crate::limits;
use crate::recording::{Recording, RoomRecording};
use crate::site::RecordRule;
use crate::state::State;

impl State {
    /// Ends the recording of the call that opens a room, and prepares the room's own if it has a policy.
    pub(crate) fn prepare_room_recording(&mut self, id: CallId, name: &str) -> Option<()> {
        self.disable_recording(id);
        let call = self.calls.get(&id)?;
        self.site(&call.tenant)?
            .room(name)?
            .record
            .filter(|rule| *rule != RecordRule::Never)?;
        let room = RoomRecording {
            name: name.to_owned(),
            earlier: call.recording.id,
            ..RoomRecording::default()
        };
        let is_refused = self.forbids_recording(call);
        self.calls.get_mut(&id)?.recording = Recording {
            is_refused,
            room: Some(Box::new(room)),
            ..Recording::default()
        };
        Some(())
    }

    /// A joining party's opt-out stops the room's recording.
    pub(crate) fn carry_opt_out(&mut self, from: CallId, room: CallId) -> Option<()> {
        self.calls.get(&room)?.recording.room.as_ref()?;
        let is_refused = self.forbids_recording(self.calls.get(&from)?);
        self.calls.get_mut(&room)?.recording.is_refused |= is_refused;
        Some(())
    }

    /// Notes when each participant is first exposed to the running recording, and so to its notice.
    pub(crate) fn track_room_notices(&mut self, id: CallId) -> Option<()> {
        let call = self.calls.get(&id)?;
        let known = &call.recording.room.as_ref()?.notified;
        let now = call
            .recording
            .running()
            .filter(|_| call.is_recordable())
            .map(|_| self.meta.now);
        let notified = call
            .connected_legs()
            .filter_map(|leg| {
                Some((
                    leg.id,
                    known.get(&leg.id).copied().or(now.filter(|_| !leg.held))?,
                ))
            })
            .collect();
        self.calls
            .get_mut_quietly(&id)?
            .recording
            .room
            .as_mut()?
            .notified = notified;
        Some(())
    }

    /// The digit with which an external participant can opt out now.
    pub(crate) fn room_opt_out_digit(&self, call: &CallRow, leg: LegId) -> Option<String> {
        let since = *call.recording.room.as_ref()?.notified.get(&leg)?;
        let digit = self.site(&call.tenant)?.recordings.refuse_key?;
        let may = call.recording.id.is_some()
            && call.is_from_outside(call.leg(leg)?)
            && self.meta.now.since(since) <= limits::RECORDING_REFUSED_MS;
        may.then(|| digit.as_char().to_string())
    }
}
