//! Stores recording rows, and decides who may toggle a recording.

use strowger_model::call::{CallRow, LegRole};
use strowger_model::ids::LegId;
use strowger_model::ivr::speech::DtmfDigit;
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
        let known: Option<RecordingRow> = self.read(Table::Recording, &key);
        if let Some(known) = &known {
            self.count_storage(known, u64::saturating_sub);
        }
        if let Some(row) = recording.merged_with(known) {
            self.count_storage(&row, u64::saturating_add);
            self.put(Table::Recording, &key, &row);
        }
    }
}

impl State {
    /// True if a leg can toggle recording with a feature code: an internal party, or the moderator of a moderated room,
    /// in a call that may be recorded.
    pub fn can_toggle_recording(&self, call: &CallRow, leg: LegId) -> bool {
        let leg = call.connected_legs().find(|one| one.id == leg);
        let is_ours = leg
            .is_some_and(|leg| matches!(leg.role, LegRole::Agent(_)) || self.party_at(call, leg).extension.is_some());
        let is_ours = match call.moderation().zip(leg) {
            Some((room, leg)) => room.is_moderator(leg.id),
            None => is_ours,
        };
        let is_open = is_ours && call.is_open_to_recording() && call.is_recordable();
        let rule = if is_open { self.recording_policy(call) } else { None };
        matches!(rule, Some(RecordRule::Always | RecordRule::OnDemand))
    }

    /// True if this digit opts the caller out of recording. Only external callers can, within a window after the
    /// notice, and not while digits are being collected.
    pub fn is_recording_opt_out_digit(&self, call: &CallRow, key: DtmfDigit) -> bool {
        let now = self.meta.now;
        let refuses = self.site(&call.tenant).and_then(|site| site.recordings.refuse_key);
        let notice = call.recording.notice.filter(|_| refuses == Some(key));
        let is_outside = call.from.extension.is_none() && call.is_open_to_recording();
        let may = is_outside && call.room().is_none() && !call.is_collecting_digits();
        let Some(notice) = notice.filter(|_| may) else {
            return false;
        };
        let talks_since = call.answered_at.filter(|_| !call.has_queue_position());
        let since = talks_since.unwrap_or(now).max(notice.since);
        now.since(since) <= limits::RECORDING_REFUSED_MS
    }
}
