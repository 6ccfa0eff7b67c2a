//! Events on the legs of a call, as its owner saw them.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::breaker::dial::CarrierResponse;
use crate::call::hangup_prompt::HangupPrompt;
use crate::call::join::OtherLeg;
use crate::call::quality::LegQuality;
use crate::call::{Cause, Codec};
use crate::ids::{LegId, RecordingId};
use crate::ivr::flow::MenuAnswer;
use crate::ivr::flow::bot::{BotReport, BotStatus};
use crate::ivr::speech::DtmfDigit;
use crate::srtp::MediaKind;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Late")]
pub struct DelayedObservation {
    /// How long before, in milliseconds by the clock of the node that made it.
    pub age_ms: u64,
    pub observation: Observation,
}

/// An event on a leg, as its owner saw it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Observation {
    /// The far end answered (out), or everything is ready for our 200 (in).
    LegAnswered {
        leg: LegId,
        sip_call_id: String,
        /// Contact URI of the far end.
        remote: Option<String>,
        codec: Codec,
        /// The exported dialog.
        #[serde(with = "crate::encoding::bytes")]
        checkpoint: Vec<u8>,
        /// Its signalling is encrypted.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        is_secure: bool,
    },
    LegEnded {
        leg: LegId,
        sip_call_id: String,
        cause: Cause,
        /// Numbers to which a phone that did not answer sends the call, best first.
        forward: Vec<String>,
        /// The address that refused the call, if its host has others that this call has not tried.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        other_than: Option<SocketAddr>,
        /// How its sound arrived; `None` if nothing was measured.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        quality: Option<LegQuality>,
    },
    LegHeld {
        leg: LegId,
        held: bool,
        /// The codec agreed now; `None` if it is the same as before.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        codec: Option<Codec>,
        /// The exported dialog.
        #[serde(with = "crate::encoding::bytes")]
        checkpoint: Vec<u8>,
    },
    /// The confirmation tone of a feature code, or the announcement that ends a call, has been
    /// played.
    Confirmed {
        leg: LegId,
    },
    /// The far end pressed a key that means something where the call is.
    KeyPressed {
        leg: LegId,
        key: DtmfDigit,
    },
    /// The far end of an outgoing leg has said nothing at all for as long as its trunk
    /// allows.
    LegSilent {
        leg: LegId,
        /// The address that did not take the call, if its host has others that this call has not
        /// tried.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        other_than: Option<SocketAddr>,
    },
    Amd {
        leg: LegId,
        result: crate::amd::AmdResult,
    },
    /// The agent has heard the announcement: from now on agent and caller hear each other.
    Introduced {
        /// The agent's leg.
        leg: LegId,
    },
    /// The far end passes on the party it talks with (REFER).
    Referred {
        leg: LegId,
        /// Number of the request within the leg.
        request: u32,
        /// The number it names; empty when there is none.
        to: String,
        /// The far end's leg in its other call, if it is to be connected with the party there.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        joins: Option<OtherLeg>,
    },
    /// The far end has dialled something during a talk: a feature code, or the number of a party that
    /// it wants to ask.
    Dialled {
        leg: LegId,
        /// The digits. A number is written as the site writes it; an empty one is given up.
        digits: String,
    },
    /// The far end has typed the PIN of a conference room, or another one. The keys are not committed.
    PinTyped {
        leg: LegId,
        is_right: bool,
    },
    /// The caller has answered a prompt of a menu or flow, or has let it pass.
    MenuAnswered {
        leg: LegId,
        /// Number of the prompt. An answer to an earlier one changes nothing.
        prompt: u32,
        answer: MenuAnswer,
    },
    /// The caller has typed a part of the digits that answer a question of a flow. Secret ones are not
    /// committed.
    DigitsTyped {
        leg: LegId,
        prompt: u32,
        /// The digits so far.
        digits: String,
    },
    /// Something that the caller has spoken is on the disks of two nodes, or could not get there.
    SoundKept {
        leg: LegId,
        recording: RecordingId,
        /// Two nodes have it, or as many as there are.
        is_safe: bool,
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        is_silent: bool,
    },
    LegMedia {
        leg: LegId,
        media: MediaKind,
    },
    /// Something has come from a caller who has proved nothing: sound, a key, or a report about our sound. Or the ACK of
    /// our answer has come from a caller who is known by an address alone.
    LegHeard {
        leg: LegId,
    },
    /// A message, greeting or recording was to be played, and no node that is up has its sound.
    SoundMissing {
        leg: LegId,
        sound: RecordingId,
        /// No node of the exchange has it any more. Otherwise those that have it are only off.
        is_lost: bool,
    },
    /// A voice bot has responded, attached data, or ended its session.
    Bot {
        /// The caller's leg.
        leg: LegId,
        /// The prompt number of the bot step.
        prompt: u32,
        report: BotReport,
    },
    /// The owner holds the caller's INVITE, and will not reject it for a late commit.
    Admitted {
        /// The caller's leg.
        leg: LegId,
    },
    /// The carrier has responded to an automatic call.
    Carrier {
        /// The trunk leg.
        leg: LegId,
        response: CarrierResponse,
    },
    NewPin {
        leg: LegId,
        prompt: u32,
        hash: crate::security::user::PinHash,
    },
    ModeratorPinTyped {
        leg: LegId,
    },
    /// The caller has hung up in a queue or IVR. It precedes `LegEnded`.
    HungUpDuring {
        /// The caller's leg.
        leg: LegId,
        prompt: HangupPrompt,
    },
    AbandonMessageStarted {
        /// The callee's leg.
        leg: LegId,
        /// The time since the owner saw the answer or the AMD result; 0 if it saw neither.
        waited_ms: u64,
    },
    /// A phone's dialog did not survive a failover. `LegAnswered` reports its replacement.
    DialogLost {
        leg: LegId,
    },
}

impl Observation {
    /// The end of a leg of which only the cause is known.
    pub fn leg_ended(leg: LegId, cause: Cause) -> Self {
        Self::LegEnded { leg, sip_call_id: String::new(), cause, forward: Vec::new(), other_than: None, quality: None }
    }

    pub fn leg(&self) -> LegId {
        match self {
            Self::LegAnswered { leg, .. }
            | Self::LegEnded { leg, .. }
            | Self::LegHeld { leg, .. }
            | Self::Confirmed { leg }
            | Self::KeyPressed { leg, .. }
            | Self::LegSilent { leg, .. }
            | Self::Introduced { leg }
            | Self::Amd { leg, .. }
            | Self::Referred { leg, .. }
            | Self::Dialled { leg, .. }
            | Self::PinTyped { leg, .. }
            | Self::ModeratorPinTyped { leg }
            | Self::MenuAnswered { leg, .. }
            | Self::Bot { leg, .. }
            | Self::DigitsTyped { leg, .. }
            | Self::NewPin { leg, .. }
            | Self::HungUpDuring { leg, .. }
            | Self::SoundKept { leg, .. }
            | Self::LegMedia { leg, .. }
            | Self::Admitted { leg }
            | Self::DialogLost { leg }
            | Self::AbandonMessageStarted { leg, .. }
            | Self::Carrier { leg, .. }
            | Self::LegHeard { leg }
            | Self::SoundMissing { leg, .. } => *leg,
        }
    }

    /// True for observations that hold even if another node owns the call by now: far ends that
    /// left and keys that were pressed. Answers and holds belong to the dialogs of the new owner,
    /// and the timeouts and failures of a former owner say nothing about legs that another node has
    /// resumed.
    pub fn outlives_owner(&self) -> bool {
        match self {
            Self::LegEnded { cause, .. } => ![Cause::SILENCE, Cause::FAILURE].contains(cause),
            Self::KeyPressed { .. }
            | Self::Introduced { .. }
            | Self::Amd { .. }
            | Self::Dialled { .. }
            | Self::NewPin { .. }
            | Self::HungUpDuring { .. }
            | Self::PinTyped { .. }
            | Self::ModeratorPinTyped { .. }
            | Self::Admitted { .. }
            | Self::LegHeard { .. } => true,
            // The bot may have closed the old connection because the new owner connected.
            Self::Bot { report, .. } => {
                matches!(report.status, BotStatus::Active | BotStatus::Handover(_))
            }
            // The next owner plays the prompt again, and then waits for a key itself.
            Self::MenuAnswered { answer, .. } => *answer != MenuAnswer::Silence,
            Self::LegAnswered { .. }
            | Self::LegHeld { .. }
            | Self::Confirmed { .. }
            | Self::LegSilent { .. }
            | Self::Carrier { .. }
            | Self::DialogLost { .. }
            | Self::AbandonMessageStarted { .. }
            | Self::Referred { .. }
            | Self::DigitsTyped { .. }
            | Self::SoundKept { .. }
            | Self::LegMedia { .. }
            | Self::SoundMissing { .. } => false,
        }
    }
}
