//! The late-answer notice, played before hangup to an agent who answers after the caller has hung up, or after another
//! agent won a ring-all.
//!
//! Invariants: only that leg's teardown waits for the notice. The wait is no longer than the prompt, and never longer
//! than 5 s. A leg that cannot receive audio is ended immediately.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_audio::speech::prompt_pack::Phrase;
use strowger_media::Repeat;
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause, LegRole};
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_sip::leg::Leg;
use strowger_state::State;
use strowger_supervisor::task;
use tokio::sync::Notify;
use tracing::debug;

use crate::Shared;
use crate::audio::playback::{leg_key, system_prompt};
use crate::legs::{accept_sdp, report_event};

/// The notice is cut off after this time.
const DURATION_MAX: Duration = Duration::from_secs(5);
/// Grace period for the engine to report the end of the notice.
const COMPLETION_GRACE: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(crate) struct LateNotice {
    /// Its language; `None` if this leg gets no notice.
    pub language: Option<Language>,
    /// Our hangup cause, once we have started to end the leg.
    pub hangup_cause: Option<Cause>,
    /// The playback deadline, while the notice is playing.
    deadline: Option<Instant>,
    /// Wakes the task that waits for the end of the notice.
    finished: Arc<Notify>,
}

/// The language of the late-answer notice for a leg: that of the agent's queue. `None` for
/// other parties.
pub fn language(state: &State, call: &CallRow, role: &LegRole) -> Option<Language> {
    let queue_entry = call.queue_entry.as_ref();
    let queue_entry = queue_entry.filter(|_| matches!(role, LegRole::Agent(_)))?;
    let spec = state.site(&call.tenant)?.queues.get(&queue_entry.queue)?;
    Some(spec.treatment.language)
}

/// Called before a leg is ended. Returns true if its far end has just answered and gets the notice first; the hangup
/// then follows automatically.
pub fn play_before_hangup(shared: &Arc<Shared>, leg: LegId, cause: Cause) -> bool {
    let snapshot = shared.legs.with_entry(leg, |entry| {
        let is_repeat = entry.late_notice.hangup_cause.replace(cause).is_some();
        let is_negotiated = entry.is_negotiated();
        let sip = entry.sip.clone().filter(|_| !is_repeat);
        sip.filter(|_| entry.late_notice.language.is_some()).map(|sip| (sip, is_negotiated))
    });
    let Some((sip, is_negotiated)) = snapshot.flatten() else {
        return false;
    };
    // Only an unacknowledged answer can have crossed our hangup.
    if !should_play(shared, leg, cause) || sip.ack(None).is_err() {
        return false;
    }
    // If the SDP answer has not been applied yet, the answer event is still on its way to `on_crossed_answer`, which
    // plays the notice.
    !is_negotiated || play_notice(shared, leg, sip)
}

/// Handles an answer on a leg that we have already ended. A carrier's answer is reported even though it gets no notice,
/// because it is billed as a minute.
pub fn on_crossed_answer(shared: &Arc<Shared>, leg: LegId, sdp: Option<&str>) {
    let snapshot = shared.legs.with_entry(leg, |entry| {
        let hangup_cause = entry.late_notice.hangup_cause.unwrap_or(Cause::NORMAL);
        let is_playing = entry.late_notice.deadline.is_some();
        entry.sip.clone().map(|sip| (sip, hangup_cause, is_playing))
    });
    // The entry is gone; the SIP leg times out on its own.
    let Some((sip, hangup_cause, is_playing)) = snapshot.flatten() else {
        return;
    };
    let is_sdp_accepted = sdp.is_some_and(|sdp| accept_sdp(shared, leg, sdp).is_ok());
    let is_playing = is_playing
        || is_sdp_accepted && should_play(shared, leg, hangup_cause) && play_notice(shared, leg, sip.clone());
    let details = shared.legs.with_entry(leg, |entry| {
        let notice = &entry.late_notice;
        let is_billed = notice.language.is_none() && notice.hangup_cause.is_some();
        (is_playing || is_billed).then(|| entry.answer_details(&shared.vault))
    });
    if let Some(details) = details.flatten() {
        report_event(shared, leg, LegEvent::Answered(details));
    }
    if !is_playing {
        send_bye(leg, &sip, hangup_cause);
    }
}

/// True once we have begun to end this leg.
pub fn is_ended(shared: &Shared, leg: LegId) -> bool {
    let ended = |entry: &mut crate::legs::LegEntry| {
        entry.late_notice.hangup_cause.is_some() && entry.late_notice.language.is_some()
    };
    shared.legs.with_entry(leg, ended).unwrap_or(false)
}

pub fn on_played(shared: &Shared, leg: LegId) {
    let finished = shared.legs.with_entry(leg, |entry| entry.late_notice.finished.clone());
    if let Some(finished) = finished {
        finished.notify_one();
    }
}

pub fn time_left(shared: &Shared, leg: LegId) -> Option<Duration> {
    let deadline = shared.legs.with_entry(leg, |entry| entry.late_notice.deadline);
    let deadline = deadline.flatten()?;
    Some(deadline.saturating_duration_since(Instant::now()))
}

/// Whether the notice is accurate, and this node may still signal for the call. An agent who answered on another of
/// their own phones gets no notice, nor does one who is being redialled with auto-answer.
fn should_play(shared: &Shared, leg: LegId, cause: Cause) -> bool {
    let is_fenced = shared.endpoint().is_none_or(|endpoint| endpoint.is_fenced());
    if is_fenced || !matches!(cause, Cause::NORMAL | Cause::ANSWERED_ELSEWHERE) {
        return false;
    }
    let is_late = shared.with_call(leg, |_, call| {
        let LegRole::Agent(agent) = call.leg(leg)?.transport_role() else {
            return None;
        };
        Some(call.agent.as_ref() != Some(agent) && !call.is_auto_answer_redial(leg))
    });
    is_late == Some(true)
}

/// Plays the notice and then ends the leg. Returns false if it cannot be played.
fn play_notice(shared: &Arc<Shared>, leg: LegId, sip: Leg) -> bool {
    let language = shared.legs.with_entry(leg, |entry| entry.late_notice.language);
    let Some(language) = language.flatten() else {
        return false;
    };
    let clip = system_prompt(shared, language, Phrase::Announcement(&Announcement::CallerLeft));
    let length = Duration::from_millis(clip.duration_ms());
    if length.is_zero() {
        return false;
    }
    let timeout = (length + COMPLETION_GRACE).min(DURATION_MAX);
    let audio = Audio::Say(language, Announcement::CallerLeft);
    let finished = shared.legs.with_entry(leg, |entry| {
        entry.late_notice.deadline = Some(Instant::now() + timeout);
        entry.late_notice.finished.clone()
    });
    let Some((token, finished)) = shared.legs.begin_play(leg, audio).zip(finished) else {
        return false;
    };
    let key = leg_key(leg);
    // The leg may still be bridged for early media.
    let _ = shared.engine.unbridge(key);
    if let Err(reason) = shared.engine.play(key, clip, Repeat::Once, token) {
        debug!(%leg, %reason, "cannot notify an agent who answered too late");
        shared.legs.with_entry(leg, |entry| entry.late_notice.deadline = None);
        return false;
    }
    let shared = Arc::clone(shared);
    task::spawn(async move {
        let _ = tokio::time::timeout(timeout, finished.notified()).await;
        let hangup_cause = shared.legs.with_entry(leg, |entry| {
            entry.late_notice.deadline = None;
            entry.late_notice.hangup_cause
        });
        send_bye(leg, &sip, hangup_cause.flatten().unwrap_or(Cause::NORMAL));
    });
    true
}

fn send_bye(leg: LegId, sip: &Leg, cause: Cause) {
    if let Err(reason) = sip.bye(Some(cause.q850)) {
        // The far end has ended the leg already.
        debug!(%leg, %reason, "cannot send BYE");
    }
}
