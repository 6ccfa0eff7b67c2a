//! Stores recording rows, and decides who may toggle a recording.

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::ports::Table;
use strowger_model::recording::RecordingRow;
use strowger_model::site::RecordRule;

use crate::State;
use crate::store::Writer;

impl Writer<'_> {
    /// Writes a recording's row, preserving the stored row's hold, review, key and replicas.
    pub fn put_recording(&mut self, recording: &RecordingRow) {
        let key = recording.id.0.to_be_bytes();
        let stored: Option<RecordingRow> = self.read(Table::Recording, &key);
        if let Some(stored) = &stored {
            self.count_storage(stored, u64::saturating_sub);
        }
        if let Some(row) = recording.merged_with(stored) {
            self.count_storage(&row, u64::saturating_add);
            self.put(Table::Recording, &key, &row);
        }
    }
}

impl State {
    /// True if a leg can toggle recording with a feature code: an internal party, or the moderator of a moderated room,
    /// in a call that may be recorded.
    pub fn can_toggle_recording(&self, call: &CallRow, leg: LegId) -> bool {
        let leg = call.connected_legs().find(|party| party.id == leg);
        let is_authorized = leg
            .is_some_and(|leg| matches!(leg.role, LegRole::Agent(_)) || self.party_at(call, leg).extension.is_some());
        let is_authorized = match call.moderation().zip(leg) {
            Some((room, leg)) => room.is_moderator(leg.id),
            None => is_authorized,
        };
        let is_allowed = is_authorized && call.allows_recording() && call.is_recordable();
        let rule = if is_allowed { self.recording_policy(call) } else { None };
        matches!(rule, Some(RecordRule::Always | RecordRule::OnDemand))
    }

    /// True if this digit opts the caller out of recording. Only external callers can, within a window after the
    /// notice, and not while digits are being collected.
    pub fn is_recording_opt_out_digit(&self, call: &CallRow, digit: DtmfDigit) -> bool {
        let now = self.meta.now;
        let opt_out_digit = self.site(&call.tenant).and_then(|site| site.recordings.opt_out_digit);
        let notice = call.recording.notice.filter(|_| opt_out_digit == Some(digit));
        let is_external = call.from.extension.is_none() && call.allows_recording();
        let is_allowed = is_external && call.room().is_none() && !call.is_collecting_digits();
        let Some(notice) = notice.filter(|_| is_allowed) else {
            return false;
        };
        let connected_at = call.answered_at.filter(|_| !call.has_queue_position());
        let since = connected_at.unwrap_or(now).max(notice.since);
        now.since(since) <= limits::RECORDING_OPT_OUT_MS
    }
}
