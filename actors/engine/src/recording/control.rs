//! Call recording: start, pause, opt-out, reviews and legal hold. `recording_policy` decides which calls are recorded.
//!
//! Invariants: a call has one recording, even across a failover or transfer; a call is never recorded if its policy is
//! "never", or if a party has opted out, either in this call or in the call that the party was moved from; emergency
//! calls are never recorded. A conference room has its own recording (see `room`).

use strowger_model::call::CallRow;
use strowger_model::command::{RecordingChange, Rejection, Reply};
use strowger_model::ids::{CallId, LegId, QueueName, RecordingId, TenantId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Rows, Table};
use strowger_model::recording::{RecordingNotice, RecordingRow, Review};
use strowger_model::site::RecordRule;
use strowger_model::time::TimeMs;

use crate::Engine;

impl Engine {
    /// Re-applies the recording policy to a call that has changed.
    pub(crate) fn update_recording(&mut self, id: CallId) {
        let call = self.state.calls.get(&id).filter(|call| call.allows_recording());
        let Some(call) = call else { return };
        let is_recordable = call.is_recordable();
        if !is_recordable && !call.has_queue_position() {
            return;
        }
        let rule = self.recording_policy(call);
        let is_barred = rule == Some(RecordRule::Never) && call.recording.id.is_some();
        let is_changed = call.recording.is_barred != is_barred;
        let should_start = call.recording.id.is_none() && is_recordable;
        if rule == Some(RecordRule::Always) {
            self.announce_recording(id);
            if should_start {
                self.begin_recording(id);
            }
        }
        if is_changed && let Some(call) = self.state.calls.get_mut_untracked(&id) {
            call.recording.is_barred = is_barred;
        }
        let call = self.state.calls.get(&id).filter(|call| call.is_recordable() && call.recording.running().is_some());
        let queue =
            call.and_then(|call| self.recorded_queue(call).filter(|queue| !call.recording.queues.contains(*queue)));
        if let Some(queue) = queue.cloned() {
            self.add_recorded_queue(id, queue);
        }
    }

    fn recorded_queue<'c>(&self, call: &'c CallRow) -> Option<&'c QueueName> {
        call.current_queue().filter(|_| call.queue_entry.is_some() || self.has_level(3))
    }

    fn save_recording(&mut self, id: CallId, ended_at: Option<TimeMs>) {
        let row = self.state.calls.get(&id).and_then(|call| self.attributed_recording(call, ended_at));
        self.state.batch.recordings.extend(row);
    }

    /// Adds a queue to the recording. Queues determine who may access it, even while the call is in progress.
    fn add_recorded_queue(&mut self, id: CallId, queue: QueueName) {
        if let Some(call) = self.state.calls.get_mut_untracked(&id) {
            call.recording.queues.insert(queue);
            self.save_recording(id, None);
        }
    }

    /// Permanently stops a call's recording, because parties are joining who have had no recording notice.
    pub(crate) fn disable_recording(&mut self, id: CallId) {
        let now = self.state.meta.now;
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.recording.is_ended = true;
            self.save_recording(id, Some(now));
        }
    }

    fn announce_recording(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| call.recording.notice.is_none());
        let site = call.and_then(|call| self.site(&call.tenant));
        let Some(audio) = site.and_then(|site| site.recordings.notice) else {
            return;
        };
        let since = self.state.meta.now;
        if let Some(call) = self.state.calls.get_mut_untracked(&id) {
            call.recording.notice = Some(RecordingNotice { audio, since });
        }
    }

    fn begin_recording(&mut self, id: CallId) {
        let (recording, now) = (RecordingId(self.mint_id()), self.state.meta.now);
        let queue = self.state.calls.get(&id).and_then(|call| self.recorded_queue(call)).cloned();
        let Some(call) = self.state.calls.get_mut_untracked(&id) else {
            return;
        };
        call.recording.id = Some(recording);
        call.recording.started_at = now;
        call.recording.queues.extend(queue);
        self.save_recording(id, None);
        let fields = [("recording", Value::from(recording.to_string()))];
        self.event("call.recorded", id, fields);
    }

    /// Starts, pauses or resumes a call's recording by command.
    pub(crate) fn record_by_command(&mut self, tenant: &TenantId, id: CallId, on: bool) -> Result<(), Rejection> {
        let call = self.state.calls.of_tenant(tenant, id)?;
        let has_begun = call.recording.id.is_some();
        let can_begin = call.is_recordable() || has_begun;
        let rule = self.recording_policy(call);
        let may_record = matches!(rule, Some(RecordRule::Always | RecordRule::OnDemand));
        let reason = if call.recording.is_refused {
            format!("a party of {id} is not to be recorded")
        } else if !call.allows_recording() || !can_begin {
            format!("there is no talk in {id} to record now")
        } else if on && self.exceeds_storage_quota(call) {
            format!("the client of {id} has used up its storage quota")
        } else if on && !may_record {
            format!("the site lets nobody record {id}; see its keys `record`")
        } else if !on && !has_begun {
            format!("{id} is not being recorded")
        } else {
            self.set_recording_active(id, on);
            return Ok(());
        };
        Err(Rejection::Conflict(reason))
    }

    fn set_recording_active(&mut self, id: CallId, on: bool) {
        let recording = self.state.calls.get(&id).map(|call| &call.recording);
        let Some(recording) = recording else { return };
        let is_new = recording.id.is_none();
        let is_change = recording.is_paused == on;
        if is_new {
            self.announce_recording(id);
            return self.begin_recording(id);
        }
        if !is_change {
            return;
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.recording.is_paused = !on;
        }
        let kind = if on { "call.recording_resumed" } else { "call.recording_paused" };
        self.event(kind, id, []);
    }

    /// Handles the record feature code, which starts, pauses or resumes the recording.
    pub(crate) fn toggle_recording(&mut self, id: CallId, leg: LegId) {
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| self.can_toggle_recording(call, leg));
        let is_running = call.map(|call| call.recording.running().is_some());
        if let Some(is_running) = is_running {
            self.set_recording_active(id, !is_running);
        }
    }

    /// Handles a DTMF digit from the caller. The opt-out digit deletes the recording so far.
    pub(crate) fn handle_recording_opt_out(&mut self, id: CallId, digit: DtmfDigit) -> bool {
        let call = self.state.calls.get(&id);
        let opts_out = call.is_some_and(|call| self.is_recording_opt_out_digit(call, digit));
        // `get_mut` marks the row as changed for any digit. Sealed feature levels depend on this, because the state
        // hash covers every write.
        self.state.calls.get_mut(&id).is_some() && opts_out && self.opt_out_of_recording(id)
    }

    /// Deletes a call's recording, and prevents another.
    pub(crate) fn opt_out_of_recording(&mut self, id: CallId) -> bool {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        call.recording.is_refused = true;
        let started = call.recording.id.take();
        self.state.batch.discarded_recordings.extend(started);
        self.event("call.recording_refused", id, []);
        true
    }

    /// Shows a recording's review on the desktops of its agents.
    fn show_review(&mut self, row: &RecordingRow) {
        for agent in &row.agents {
            let agent = (row.tenant.clone(), agent.clone());
            let Some(agent) = self.state.agents.get_mut_untracked(&agent) else {
                continue;
            };
            let reviewed = &mut agent.desktop.reviewed;
            reviewed.retain(|id| *id != row.id);
            if reviewed.len() >= limits::REVIEWS_PER_AGENT {
                reviewed.remove(0);
            }
            reviewed.push(row.id);
        }
    }

    /// Reviews or deletes a recording, or changes its legal hold.
    pub(crate) fn change_recording(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        id: RecordingId,
        change: RecordingChange,
    ) -> Reply {
        let key = id.0.to_be_bytes();
        let (now, by) = (self.state.meta.now, self.state.batch.author.clone().unwrap_or_default());
        // A recording of an erased data subject is retained only while under legal hold.
        let must_erase = change == RecordingChange::Hold(false) && self.is_erased_recording(&*rows, id);
        self.state.batch.needs_wipe |= must_erase;
        let mut writer = self.writer(rows);
        let row = writer.read::<RecordingRow>(Table::Recording, &key);
        let Some(mut row) = row.filter(|row| row.tenant == *tenant) else {
            return Reply::Refused(Rejection::NotFound(format!("recording {id}")));
        };
        match change {
            RecordingChange::Review { rating, text } => {
                let is_valid = (1..=5).contains(&rating) && text.len() <= limits::REVIEW_TEXT_BYTES;
                if !is_valid {
                    let reason = "a mark is from 1 to 5, and its sentence at most 1,024 bytes long";
                    return Reply::Refused(Rejection::Conflict(reason.to_owned()));
                }
                row.review = Some(Review { rating, text, by, at: now });
                writer.put(Table::Recording, &key, &row);
                self.show_review(&row);
                return Reply::Done;
            }
            RecordingChange::Hold(_) if must_erase => {
                writer.delete(Table::Recording, &key);
                self.release_flow_recording_quota(row.recorded_answer_ms());
                return Reply::Done;
            }
            RecordingChange::Hold(on) => {
                row.is_held = on;
                // Client retention may have skipped it while it was held.
                writer.update_storage(&row, |storage| {
                    storage.recordings_swept_to = storage.recordings_swept_to.min(id.0.saturating_sub(1));
                });
            }
            RecordingChange::Remove if row.is_held => {
                let reason = format!("{id} is held; let it go first");
                return Reply::Refused(Rejection::Conflict(reason));
            }
            RecordingChange::Remove if row.ended_at.is_none() => {
                let reason = format!("the call of {id} still goes on");
                return Reply::Refused(Rejection::Conflict(reason));
            }
            RecordingChange::Remove => {
                writer.delete(Table::Recording, &key);
                self.release_flow_recording_quota(row.recorded_answer_ms());
                return Reply::Done;
            }
        }
        writer.put(Table::Recording, &key, &row);
        Reply::Done
    }
}
