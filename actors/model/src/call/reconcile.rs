//! The reconcile plan: what remains to be done so that the legs of a call match its row.
//!
//! [`reconcile_plan`] is the only place that works it out. It compares a call's row with the legs as
//! its owner sees them, and returns effects. It runs on every wake-up, after every event of a leg,
//! and at intervals. Running it twice without a change in between returns nothing new, because the
//! call actor notes each effect in the observed state as soon as it carries it out.

use std::collections::{BTreeMap, BTreeSet};

use crate::call::{CallRow, Cause, ConfirmationTone, DesiredLegState, LegRole, LegRow, ObservedLegState};
use crate::ids::{BlobId, LegId, RecordingId};
use crate::ivr::feature_code_result::FeatureCodeReport;
use crate::ivr::speech::{Announcement, Language};
use crate::ivr::text::SpokenText;
use crate::pbx::transfer::TransferReport;
use crate::recording::RecordedLegs;
use crate::voicemail::mailbox::MailboxAudio;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LegPhase {
    /// Nothing done yet. An incoming leg: its INVITE is held, 100 sent.
    #[default]
    Fresh,
    /// Out: INVITE sent.
    Calling,
    /// Out: it rings there. In: we sent 180 or 183.
    Alerting,
    /// In: ready to answer, proposed. Out: it answered, proposed.
    Proposed,
    /// Our 200 or ACK is out; audio may flow.
    Up,
    /// We sent CANCEL, BYE or a final answer and wait for its completion.
    Ending,
    Gone,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Audio {
    #[default]
    Silence,
    /// The other leg, which hears this one as well.
    Bridge(LegId),
    /// These legs, added up. None of them need hear this one. The leg itself, alone, is an echo.
    Mix(BTreeSet<LegId>),
    /// A prompt, once.
    Prompt(BlobId),
    /// Words of the exchange itself, once.
    Say(Language, Announcement),
    /// An advert the caller asked for, once.
    Advert(BlobId),
    /// An announcement to the agent alone, before agent and caller hear each other, once.
    Whisper(BlobId),
    /// The announcement that the call is recorded, once.
    Informs(BlobId),
    /// A recording from so many milliseconds on, once. The last number rises each time that it begins
    /// anew.
    Replay(RecordingId, u64, u32),
    /// A prompt of a menu or flow, once. The number tells it from those before; 0 for an outage notice.
    MenuPrompt(BlobId, u32),
    /// A text with values, once. The number is that of the prompt, or 0 outside of menus and flows.
    Text(SpokenText, u32),
    /// A sound in a mailbox, once. The number tells it from those before.
    Mailbox(MailboxAudio, u32),
    /// Silence, while answering-machine detection analyses the leg.
    Amd(crate::amd::AmdPhase),
    /// Music, without end.
    Music(BlobId),
    /// A confirmation tone, once.
    Tone(ConfirmationTone),
    /// The report on a feature code, once.
    Report(FeatureCodeReport),
    /// The fax modem, until its T.30 session ends.
    Fax,
    /// A voice bot, which hears the leg as well. The number is that of the prompt.
    Bot(u32),
    /// A tone in a conference room, once: the party has come ([`ConfirmationTone::Done`]) or gone that the
    /// number counts.
    Notice(ConfirmationTone, u32),
    /// The ringing tone, until something else is heard.
    Ringing,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LegObserved {
    /// It was resumed from its checkpoint.
    pub known: bool,
    pub phase: LegPhase,
    pub audio: Audio,
    /// The leg of a caller was told that it rings after a far end had begun to send audio.
    pub told_early: bool,
    /// The last report to it on the transfer it asked for.
    pub told: Option<TransferReport>,
    /// The announcement before the bridge has been played to it, was cut short by key, or may have
    /// been before the leg was resumed.
    pub announced: bool,
    /// The last party that has come to the conference room or gone, as far as the leg has heard a tone
    /// for it.
    pub noticed: u32,
    /// It was told that a supervisor listens.
    pub overheard: bool,
    /// It has heard that the call is recorded.
    pub informed: bool,
}

/// A call as its owner sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CallObserved {
    pub legs: BTreeMap<LegId, LegObserved>,
    /// The greeting has been played to its end.
    pub greeted: bool,
    /// The outgoing leg that sends early media, if any.
    pub early: Option<LegId>,
    /// The announcement for a waiting caller now; kept on this node only, because a new owner
    /// begins anew.
    pub say: Option<(Language, Announcement)>,
    /// Adverts played of those the caller asked for.
    pub adverts: u32,
    /// The far ends that are being recorded.
    pub tape: Option<RecordedLegs>,
    /// The prompt of a menu, flow or mailbox that the caller is answering, or has answered: it is heard no
    /// more.
    pub answering: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Resume a leg that another owner has left: an unanswered caller, or a dialog. Or take one that
    /// rings from another call of this node, or continue the INVITE of a former owner.
    Resume(LegId),
    Invite(LegId),
    /// Tell the caller that it rings.
    Alert(LegId),
    /// Make the caller's leg ready and propose its answer.
    BuildAnswer(LegId),
    /// The caller's answer is committed: send 200.
    Answer(LegId),
    /// The far end's answer is committed: send ACK.
    Confirm(LegId),
    /// End a leg: reject, CANCEL or BYE, whichever its phase asks for.
    End(LegId, Cause),
    /// Change what a leg hears.
    Hear(LegId, Audio),
    /// Tell the far end how the transfer goes that it asked for.
    Report(LegId, TransferReport),
    /// Tell the far end whether a supervisor listens.
    Overheard(LegId, bool),
    /// Record these far ends from now on, and no others of the call; `None` = none at all.
    Record(Option<RecordedLegs>),
    /// Forget a leg that is over and of no interest any more.
    Drop(LegId),
}

/// The effects that bring the legs in line with `row`. `None` means that the call is over, so the
/// legs that this node still has are ended.
pub fn reconcile_plan(row: Option<&CallRow>, observed: &CallObserved) -> Vec<Effect> {
    let mut effects = Vec::new();
    let tape = row.and_then(|row| row.recorded_legs(observed));
    if tape != observed.tape {
        effects.push(Effect::Record(tape));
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
    let rings = observed.early.is_some()
        || row.legs.iter().any(|leg| {
            leg.role != LegRole::Caller
                && observed
                    .legs
                    .get(&leg.id)
                    .is_some_and(|seen| seen.phase == LegPhase::Alerting || leg.is_confirming())
        });
    // A node can send from the call's address once it has resumed the caller's leg, or called the
    // caller itself.
    let taken_up = !row.moved
        || row.is_ringing_first_party()
        || row.caller().is_none_or(|caller| {
            let seen = observed.legs.get(&caller.id);
            seen.is_some_and(|seen| seen.known || seen.phase > LegPhase::Fresh)
        });
    // The caller has left, which is being committed: no further phone is rung.
    let caller = row.caller().filter(|leg| row.is_served_leg(leg));
    let left = caller.and_then(|caller| observed.legs.get(&caller.id)).is_some_and(|seen| seen.phase == LegPhase::Gone);
    for leg in &row.legs {
        let seen = observed.legs.get(&leg.id).cloned().unwrap_or_default();
        let step = leg_step(row, leg, &seen, (rings, observed.early.is_some()));
        // A phone that is let go with the party it has passed on learns first that this worked.
        let ends = matches!(step, Some(Effect::End(..)));
        let report =
            row.transfer_report_for(leg.id).filter(|report| seen.phase == LegPhase::Up && seen.told != Some(*report));
        let report = report.map(|report| Effect::Report(leg.id, report));
        effects.extend(report.clone().filter(|_| ends));
        let early = matches!(step, Some(Effect::Invite(_))) && (left || !taken_up);
        effects.extend(step.filter(|_| !early));
        let audio = row.audio(leg, observed);
        if seen.phase < LegPhase::Ending && audio != seen.audio && hears(&seen, &audio) {
            effects.push(Effect::Hear(leg.id, audio));
        }
        effects.extend(report.filter(|_| !ends && leg.want == DesiredLegState::Answer));
        let overheard = row.shows_monitoring(leg);
        if seen.phase == LegPhase::Up && seen.overheard != overheard {
            effects.push(Effect::Overheard(leg.id, overheard));
        }
    }
    effects
}

/// The next step of a leg. `rings` says whether a far end rings, `early` whether one sends audio
/// before it answers.
fn leg_step(row: &CallRow, leg: &LegRow, seen: &LegObserved, (rings, early): (bool, bool)) -> Option<Effect> {
    // A customer called back is a caller whom we have dialled, and somebody who took up a call has
    // dialled us.
    let incoming = leg.target.is_none();
    // Another node had it, or another call.
    let moved = row.moved || leg.epochs > 0;
    match (leg.want, seen.phase) {
        (_, LegPhase::Gone | LegPhase::Ending) => None,
        (_, LegPhase::Fresh)
            if moved
                && !seen.known
                && leg.is_live()
                && (incoming || leg.seen == ObservedLegState::Answered || leg.has_inherited_invite()) =>
        {
            Some(Effect::Resume(leg.id))
        }
        // The former owner has reported its end, after this one had retransmitted the INVITE.
        (_, LegPhase::Calling | LegPhase::Alerting | LegPhase::Proposed)
            if leg.invite_epoch.is_some() && !leg.is_live() =>
        {
            Some(Effect::End(leg.id, Cause::NORMAL))
        }
        // This includes a leg that was never sent: the call actor then reports that it has ended.
        (DesiredLegState::End(cause), _) if leg.is_live() => Some(Effect::End(leg.id, cause)),
        (DesiredLegState::Alert | DesiredLegState::Answer, LegPhase::Fresh)
            if !incoming
                && leg.seen == ObservedLegState::Fresh
                && !row.has_live_predecessor(leg)
                && !leg.rings_from_other_call() =>
        {
            Some(Effect::Invite(leg.id))
        }
        (DesiredLegState::Alert, LegPhase::Fresh) if incoming && rings && row.is_ringing() => {
            Some(Effect::Alert(leg.id))
        }
        // The first far end that rang sent no audio, and now one does.
        (DesiredLegState::Alert, LegPhase::Alerting) if incoming && early && !seen.told_early && row.is_ringing() => {
            Some(Effect::Alert(leg.id))
        }
        (DesiredLegState::Answer, LegPhase::Fresh | LegPhase::Alerting)
            if incoming && leg.seen == ObservedLegState::Fresh =>
        {
            Some(Effect::BuildAnswer(leg.id))
        }
        (DesiredLegState::Alert, LegPhase::Proposed) if leg.is_confirming() => Some(Effect::Confirm(leg.id)),
        // The new dialog is not committed yet.
        (_, LegPhase::Proposed) if leg.is_recovering() => None,
        (DesiredLegState::Answer, LegPhase::Proposed) if leg.seen == ObservedLegState::Answered => {
            Some(if incoming { Effect::Answer(leg.id) } else { Effect::Confirm(leg.id) })
        }
        _ => None,
    }
}

/// The announcement that an agent is to hear before the caller, or while the customer is dialled;
/// `None` once it has been played.
pub fn whisper_to_play(row: &CallRow, observed: &CallObserved) -> Option<BlobId> {
    let (agent, announcement) = row.pending_whisper()?;
    let seen = observed.legs.get(&agent);
    (!seen.is_some_and(|leg| leg.announced)).then_some(announcement)
}

/// True when a leg that has come this far can be made to hear this.
fn hears(seen: &LegObserved, audio: &Audio) -> bool {
    match audio {
        // Prompts and tones start when the far end can hear their first word.
        Audio::Prompt(_)
        | Audio::Say(..)
        | Audio::Advert(_)
        | Audio::Whisper(_)
        | Audio::Informs(_)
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
        | Audio::Notice(..)
        | Audio::Mix(_) => seen.phase == LegPhase::Up,
        Audio::Ringing => seen.phase == LegPhase::Up || seen.told_early,
        Audio::Silence | Audio::Bridge(_) => seen.phase >= LegPhase::Alerting,
    }
}
