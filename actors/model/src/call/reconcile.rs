//! Reconciliation: the effects that make a call's legs match its row.
//!
//! [`reconcile_plan`] is the only place that computes them, by comparing the row with the owner's observed legs. It
//! runs on every wake-up, after every leg event, and periodically. It is idempotent, because the call actor records
//! each effect in the observed state as soon as it executes it.

use std::collections::{BTreeMap, BTreeSet};

use crate::call::{CallRow, Cause, ConfirmationTone, DesiredLegState, LegRole, LegRow, ObservedLegState};
use crate::ids::{BlobId, LegId, RecordingId};
use crate::ivr::announcement::{Announcement, Language};
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::ivr::tts_template::SpokenText;
use crate::pbx::transfer::TransferReport;
use crate::recording::RecordedLegs;
use crate::voicemail::mailbox::MailboxAudio;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LegPhase {
    /// The initial phase. Inbound: the INVITE is held, 100 sent.
    #[default]
    Fresh,
    /// Outbound: INVITE sent.
    Calling,
    /// Outbound: the far end is ringing. Inbound: 180 or 183 sent.
    Alerting,
    /// The answer has been proposed. Inbound: ready to send 200. Outbound: the far end has answered.
    Proposed,
    /// Our 200 or ACK is sent, and media may flow.
    Up,
    /// CANCEL, BYE or a final response is sent, and its transaction is pending.
    Ending,
    Gone,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Audio {
    #[default]
    Silence,
    /// A two-way bridge to another leg.
    Bridge(LegId),
    /// A one-way mix of these legs. A mix of only the leg itself is an echo.
    Mix(BTreeSet<LegId>),
    /// A prompt, once.
    Prompt(BlobId),
    /// A system announcement, once.
    Say(Language, Announcement),
    /// A requested advert, once.
    Advert(BlobId),
    /// A whisper announcement to the agent before bridging, once.
    Whisper(BlobId),
    /// The recording notice, once.
    RecordingNotice(BlobId),
    /// A recording from an offset in ms, once. The last field increases with each restart.
    Replay(RecordingId, u64, u32),
    /// An IVR prompt, once. The number distinguishes it from earlier prompts; 0 for an outage notice.
    MenuPrompt(BlobId, u32),
    /// Text with substituted values, spoken once. The number is the prompt number, or 0 outside the IVR.
    Text(SpokenText, u32),
    /// Voicemail audio, once. The number distinguishes it from earlier prompts.
    Mailbox(MailboxAudio, u32),
    /// Silence, while answering-machine detection analyses the leg.
    Amd(crate::amd::AmdPhase),
    /// Looped music.
    Music(BlobId),
    /// A confirmation tone, once.
    Tone(ConfirmationTone),
    /// The result of a feature code, once.
    Report(FeatureCodeReport),
    /// The fax modem, until its T.30 session ends.
    Fax,
    /// A two-way stream to a voice bot, with the prompt number.
    Bot(u32),
    /// A conference entry ([`ConfirmationTone::Success`]) or exit tone, once. The number counts entries and exits.
    ConferenceTone(ConfirmationTone, u32),
    /// Ringback, until the audio changes.
    Ringing,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LegObserved {
    pub is_resumed: bool,
    pub phase: LegPhase,
    pub audio: Audio,
    /// The caller was sent a provisional response for early media.
    pub sent_early_media: bool,
    /// The last transfer progress report sent on it.
    pub last_transfer_report: Option<TransferReport>,
    /// Its whisper announcement has been played or skipped by DTMF, or may have been before the leg was resumed.
    pub announced: bool,
    /// The number of the last conference entry or exit tone played to it.
    pub last_conference_tone: u32,
    /// It has been notified of monitoring.
    pub shows_monitoring: bool,
    /// The recording notice has been played to it.
    pub played_recording_notice: bool,
}

/// The owner's node-local view of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallObserved {
    pub legs: BTreeMap<LegId, LegObserved>,
    /// The greeting has been played to its end.
    pub greeted: bool,
    /// The outgoing leg that sends early media, if any.
    pub early: Option<LegId>,
    /// The current queue announcement. It is node-local, because a new owner restarts the announcements.
    pub announcement: Option<(Language, Announcement)>,
    /// The number of requested adverts played.
    pub adverts: u32,
    /// The legs being recorded.
    pub recorded_legs: Option<RecordedLegs>,
    /// The IVR or voicemail prompt that the caller is answering or has answered, which stops its playback.
    pub interrupted_prompt: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Resume a previous owner's leg: an unanswered caller, a dialog or a pending INVITE. Also adopts a ringing leg
    /// from another call on this node.
    Resume(LegId),
    Invite(LegId),
    /// Send 180 or 183 to the caller.
    Alert(LegId),
    /// Prepare the caller's leg, and propose its answer.
    BuildAnswer(LegId),
    /// The caller's answer is committed: send 200.
    Answer(LegId),
    /// The far end's answer is committed: send ACK.
    Confirm(LegId),
    /// End a leg by rejection, CANCEL or BYE, depending on its phase.
    End(LegId, Cause),
    /// Change a leg's audio.
    SetAudio(LegId, Audio),
    /// Notify the transferor of the transfer's progress.
    ReportTransfer(LegId, TransferReport),
    /// Notify the far end that monitoring has started or stopped.
    ShowMonitoring(LegId, bool),
    /// Record exactly these legs from now on; `None` stops recording.
    Record(Option<RecordedLegs>),
    /// Discard an ended leg.
    Drop(LegId),
}

/// The effects that bring the legs in line with `row`. Without a row the call is over, so any remaining local legs are
/// ended.
pub fn reconcile_plan(row: Option<&CallRow>, observed: &CallObserved) -> Vec<Effect> {
    let mut effects = Vec::new();
    let recorded_legs = row.and_then(|row| row.recorded_legs(observed));
    if recorded_legs != observed.recorded_legs {
        effects.push(Effect::Record(recorded_legs));
    }
    let Some(row) = row else {
        for (id, leg) in &observed.legs {
            match leg.phase {
                LegPhase::Gone => effects.push(Effect::Drop(*id)),
                LegPhase::Ending => {}
                _ => effects.push(Effect::End(*id, Cause::NORMAL)),
            }
        }
        return effects;
    };
    let is_ringing = observed.early.is_some()
        || row.legs.iter().any(|leg| {
            leg.role != LegRole::Caller
                && observed
                    .legs
                    .get(&leg.id)
                    .is_some_and(|local| local.phase == LegPhase::Alerting || leg.is_confirming())
        });
    // After a failover, defer new INVITEs until this node can send from the call's address. That is the case once it
    // has resumed the caller's leg, or if it dials the caller itself.
    let can_send = !row.moved
        || row.is_ringing_first_party()
        || row.caller().is_none_or(|caller| {
            let local = observed.legs.get(&caller.id);
            local.is_some_and(|local| local.is_resumed || local.phase > LegPhase::Fresh)
        });
    // Once the caller has hung up, ring no more phones while that is being committed.
    let caller = row.caller().filter(|leg| row.is_served_leg(leg));
    let has_caller_left =
        caller.and_then(|caller| observed.legs.get(&caller.id)).is_some_and(|local| local.phase == LegPhase::Gone);
    for leg in &row.legs {
        let local = observed.legs.get(&leg.id).cloned().unwrap_or_default();
        let step = leg_step(row, leg, &local, (is_ringing, observed.early.is_some()));
        // A transferor that is being released must first get the transfer's final report.
        let ends = matches!(step, Some(Effect::End(..)));
        let report = row
            .transfer_report_for(leg.id)
            .filter(|report| local.phase == LegPhase::Up && local.last_transfer_report != Some(*report));
        let report = report.map(|report| Effect::ReportTransfer(leg.id, report));
        effects.extend(report.clone().filter(|_| ends));
        let defers_invite =
            matches!(step, Some(Effect::Invite(_))) && (has_caller_left || !can_send || row.handover_round.is_some());
        effects.extend(step.filter(|_| !defers_invite));
        let audio = row.audio(leg, observed);
        if local.phase < LegPhase::Ending && audio != local.audio && can_play(&local, &audio) {
            effects.push(Effect::SetAudio(leg.id, audio));
        }
        effects.extend(report.filter(|_| !ends && leg.desired == DesiredLegState::Answer));
        let shows_monitoring = row.shows_monitoring(leg);
        if local.phase == LegPhase::Up && local.shows_monitoring != shows_monitoring {
            effects.push(Effect::ShowMonitoring(leg.id, shows_monitoring));
        }
    }
    effects
}

/// The next signalling effect for a leg. `is_ringing` is true if any far end rings, and `has_early_media` if one sends
/// early media.
fn leg_step(
    row: &CallRow,
    leg: &LegRow,
    local: &LegObserved,
    (is_ringing, has_early_media): (bool, bool),
) -> Option<Effect> {
    // The role does not give the direction: we dial a callback's caller, and a party that picks up a call dials us.
    let incoming = leg.target.is_none();
    // The leg was taken over from another node, or moved here from another call.
    let moved = row.moved || leg.epoch_offset > 0;
    match (leg.desired, local.phase) {
        (_, LegPhase::Gone | LegPhase::Ending) => None,
        (_, LegPhase::Fresh)
            if moved
                && !local.is_resumed
                && leg.is_live()
                && (incoming || leg.observed == ObservedLegState::Answered || leg.has_inherited_invite()) =>
        {
            Some(Effect::Resume(leg.id))
        }
        // The previous owner reported that the leg ended, but this node had already retransmitted the INVITE.
        (_, LegPhase::Calling | LegPhase::Alerting | LegPhase::Proposed)
            if leg.invite_epoch.is_some() && !leg.is_live() =>
        {
            Some(Effect::End(leg.id, Cause::NORMAL))
        }
        // This includes a leg that was never sent: the call actor then reports that it has ended.
        (DesiredLegState::End(cause), _) if leg.is_live() => Some(Effect::End(leg.id, cause)),
        (DesiredLegState::Alert | DesiredLegState::Answer, LegPhase::Fresh)
            if !incoming
                && leg.observed == ObservedLegState::Fresh
                && !row.has_live_predecessor(leg)
                && !leg.rings_from_other_call() =>
        {
            Some(Effect::Invite(leg.id))
        }
        (DesiredLegState::Alert, LegPhase::Fresh) if incoming && is_ringing && row.is_ringing() => {
            Some(Effect::Alert(leg.id))
        }
        // Early media has started after we sent 180.
        (DesiredLegState::Alert, LegPhase::Alerting)
            if incoming && has_early_media && !local.sent_early_media && row.is_ringing() =>
        {
            Some(Effect::Alert(leg.id))
        }
        (DesiredLegState::Answer, LegPhase::Fresh | LegPhase::Alerting)
            if incoming && leg.observed == ObservedLegState::Fresh =>
        {
            Some(Effect::BuildAnswer(leg.id))
        }
        (DesiredLegState::Alert, LegPhase::Proposed) if leg.is_confirming() => Some(Effect::Confirm(leg.id)),
        // The new dialog is not committed yet.
        (_, LegPhase::Proposed) if leg.is_recovering() => None,
        (DesiredLegState::Answer, LegPhase::Proposed) if leg.observed == ObservedLegState::Answered => {
            Some(if incoming { Effect::Answer(leg.id) } else { Effect::Confirm(leg.id) })
        }
        _ => None,
    }
}

/// The whisper announcement for an agent, before bridging or while the customer is dialled; `None` once played.
pub fn whisper_to_play(row: &CallRow, observed: &CallObserved) -> Option<BlobId> {
    let (agent, announcement) = row.pending_whisper()?;
    let local = observed.legs.get(&agent);
    (!local.is_some_and(|leg| leg.announced)).then_some(announcement)
}

/// True if the leg's phase allows this audio.
fn can_play(local: &LegObserved, audio: &Audio) -> bool {
    match audio {
        // Prompts and tones wait for the answer, so that their start is not clipped.
        Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::RecordingNotice(_)
        | Audio::Amd(_)
        | Audio::Replay(..)
        | Audio::MenuPrompt(..)
        | Audio::Text(..)
        | Audio::Mailbox(..)
        | Audio::Music(_)
        | Audio::Tone(_)
        | Audio::Report(_)
        | Audio::Fax
        | Audio::Bot(_)
        | Audio::ConferenceTone(..)
        | Audio::Mix(_) => local.phase == LegPhase::Up,
        Audio::Ringing => local.phase == LegPhase::Up || local.sent_early_media,
        Audio::Silence | Audio::Bridge(_) => local.phase >= LegPhase::Alerting,
    }
}
