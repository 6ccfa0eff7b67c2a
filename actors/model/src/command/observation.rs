//! Leg events that a call's owner observes.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};

use crate::breaker::dial::CarrierResponse;
use crate::call::hangup_prompt::HangupPrompt;
use crate::call::join::OtherLeg;
use crate::call::quality::LegQuality;
use crate::call::{Cause, Codec};
use crate::ids::{LegId, RecordingId};
use crate::ivr::announcement::DtmfDigit;
use crate::ivr::flow::IvrInput;
use crate::ivr::flow::bot::{BotReport, BotStatus};
use crate::srtp::MediaKind;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Late")]
pub struct DelayedObservation {
    /// Its age, by the observing node's clock.
    pub age_ms: u64,
    pub observation: Observation,
}

/// A leg event, as observed by the call's owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Observation {
    /// Outbound: the far end answered. Inbound: we are ready to send 200.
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
        /// The forwarding targets of a phone that did not answer, in order of preference.
        forward: Vec<String>,
        /// The address that rejected the call, if its host resolves to others that this call has not tried.
        #[serde(rename = "other_than", default, skip_serializing_if = "crate::encoding::is_default")]
        failed_address: Option<SocketAddr>,
        /// Its media quality; `None` if not measured.
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        quality: Option<LegQuality>,
    },
    LegHeld {
        leg: LegId,
        held: bool,
        /// The renegotiated codec; `None` if unchanged.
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
    /// The far end sent a DTMF digit that is meaningful in the current stage.
    #[serde(rename = "KeyPressed")]
    Dtmf {
        leg: LegId,
        #[serde(rename = "key")]
        digit: DtmfDigit,
    },
    /// An outbound leg got no response within its trunk's timeout.
    #[serde(rename = "LegSilent")]
    LegTimedOut {
        leg: LegId,
        /// The address that failed, if its host resolves to others that this call has not tried.
        #[serde(rename = "other_than", default, skip_serializing_if = "crate::encoding::is_default")]
        failed_address: Option<SocketAddr>,
    },
    Amd {
        leg: LegId,
        result: crate::amd::AmdResult,
    },
    /// The whisper announcement has ended, so agent and caller are bridged.
    #[serde(rename = "Introduced")]
    WhisperEnded {
        /// The agent's leg.
        leg: LegId,
    },
    /// The far end requested a transfer (REFER).
    Referred {
        leg: LegId,
        /// The request's sequence number within the leg.
        request: u32,
        /// The transfer target; empty if there is none.
        to: String,
        /// For an attended transfer, the transferor's leg in the consultation call.
        #[serde(rename = "joins", default, skip_serializing_if = "crate::encoding::is_default")]
        replaces: Option<OtherLeg>,
    },
    /// The far end dialled a feature code, or a number to consult, during the call.
    Dialled {
        leg: LegId,
        /// The digits. A number is in site file format; an empty one cancels.
        digits: String,
    },
    /// The far end entered a conference room PIN. The digits are not committed.
    #[serde(rename = "PinTyped")]
    PinEntered {
        leg: LegId,
        #[serde(rename = "is_right")]
        is_correct: bool,
    },
    /// The caller responded to an IVR prompt, or it timed out.
    MenuAnswered {
        leg: LegId,
        /// The prompt number. Input for an earlier prompt is ignored.
        prompt: u32,
        answer: IvrInput,
    },
    /// Partial input for a flow's digit collection. Secure digits are not committed.
    #[serde(rename = "DigitsTyped")]
    DigitsEntered {
        leg: LegId,
        prompt: u32,
        /// The digits so far.
        digits: String,
    },
    /// The caller's recording is stored on two nodes, or replication failed.
    #[serde(rename = "SoundKept")]
    AudioStored {
        leg: LegId,
        recording: RecordingId,
        /// Two nodes have it, or all nodes if there are fewer.
        #[serde(rename = "is_safe")]
        is_replicated: bool,
        #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
        is_silent: bool,
    },
    LegMedia {
        leg: LegId,
        media: MediaKind,
    },
    /// A guest sent RTP, DTMF or an RTCP report; or a caller authenticated only by address acknowledged our answer.
    #[serde(rename = "LegHeard")]
    LegVerified {
        leg: LegId,
    },
    /// A message, greeting or recording could not be played, because no live node has its audio.
    #[serde(rename = "SoundMissing")]
    AudioMissing {
        leg: LegId,
        #[serde(rename = "sound")]
        recording: RecordingId,
        /// No node has it any more. Otherwise its nodes are only down.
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
    #[serde(rename = "ModeratorPinTyped")]
    ModeratorPinEntered {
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
    /// The state of an unanswered leg in this handover round. `None` withdraws an earlier report.
    Handover {
        leg: LegId,
        round: u64,
        report: Option<crate::cluster::handover::LegHandover>,
    },
}

impl Observation {
    /// A leg end for which only the cause is known.
    pub fn leg_ended(leg: LegId, cause: Cause) -> Self {
        Self::LegEnded {
            leg,
            sip_call_id: String::new(),
            cause,
            forward: Vec::new(),
            failed_address: None,
            quality: None,
        }
    }

    pub fn leg(&self) -> LegId {
        match self {
            Self::LegAnswered { leg, .. }
            | Self::LegEnded { leg, .. }
            | Self::LegHeld { leg, .. }
            | Self::Confirmed { leg }
            | Self::Dtmf { leg, .. }
            | Self::LegTimedOut { leg, .. }
            | Self::WhisperEnded { leg }
            | Self::Amd { leg, .. }
            | Self::Referred { leg, .. }
            | Self::Dialled { leg, .. }
            | Self::PinEntered { leg, .. }
            | Self::ModeratorPinEntered { leg }
            | Self::MenuAnswered { leg, .. }
            | Self::Bot { leg, .. }
            | Self::DigitsEntered { leg, .. }
            | Self::NewPin { leg, .. }
            | Self::HungUpDuring { leg, .. }
            | Self::AudioStored { leg, .. }
            | Self::LegMedia { leg, .. }
            | Self::Admitted { leg }
            | Self::DialogLost { leg }
            | Self::Handover { leg, .. }
            | Self::AbandonMessageStarted { leg, .. }
            | Self::Carrier { leg, .. }
            | Self::LegVerified { leg }
            | Self::AudioMissing { leg, .. } => *leg,
        }
    }

    /// True for observations that remain valid after the owner changes: hangups and DTMF input. Answers and holds
    /// belong to the new owner's dialogs, and a previous owner's timeouts and failures do not apply to legs that
    /// another node has resumed.
    pub fn outlives_owner(&self) -> bool {
        match self {
            Self::LegEnded { cause, .. } => ![Cause::NO_RESPONSE, Cause::FAILURE].contains(cause),
            Self::Dtmf { .. }
            | Self::WhisperEnded { .. }
            | Self::Amd { .. }
            | Self::Dialled { .. }
            | Self::NewPin { .. }
            | Self::HungUpDuring { .. }
            | Self::PinEntered { .. }
            | Self::ModeratorPinEntered { .. }
            | Self::Admitted { .. }
            | Self::LegVerified { .. } => true,
            // The bot may have closed the old connection because the new owner connected.
            Self::Bot { report, .. } => {
                matches!(report.status, BotStatus::Active | BotStatus::Handover(_))
            }
            // The new owner replays the prompt, and runs its own input timeout.
            Self::MenuAnswered { answer, .. } => *answer != IvrInput::NoInput,
            Self::LegAnswered { .. }
            | Self::LegHeld { .. }
            | Self::Confirmed { .. }
            | Self::LegTimedOut { .. }
            | Self::Carrier { .. }
            | Self::DialogLost { .. }
            | Self::Handover { .. }
            | Self::AbandonMessageStarted { .. }
            | Self::Referred { .. }
            | Self::DigitsEntered { .. }
            | Self::AudioStored { .. }
            | Self::LegMedia { .. }
            | Self::AudioMissing { .. } => false,
        }
    }
}
