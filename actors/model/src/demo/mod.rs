//! Synthetic call history for the demo.
//!
//! Synthetic calls get ids minted from log index 0, which no real entry uses. They therefore sort before all real CDRs,
//! as searches by time require, and can be recognised by their id.

mod call_details;

use std::num::NonZeroU16;

use serde::{Deserialize, Serialize};

use crate::acd::agent_span::AgentSpanRow;
use crate::acd::wait_reason::WaitReason;
use crate::call::cdr::CdrRow;
use crate::call::data::Variables;
use crate::call::hangup_prompt::HangupPrompt;
use crate::crm::CaseContent;
use crate::ids::{AgentId, CallId, CampaignName, CustomerId, QueueName, RecordingId};
use crate::ivr::flow::IvrSession;
use crate::number::E164;
use crate::quality::{ReviewAction, ReviewRequest};
use crate::statistics::counters::{StatsCounters, Subject};
use crate::time::TimeMs;
use crate::transcript::Utterance;

/// Only a site with this reserved domain accepts synthetic history.
pub const DOMAIN: &str = "demo.invalid";

impl CdrRow {
    pub fn is_synthetic(&self) -> bool {
        self.id.index() == 0 && self.data.contains_key("synthetic")
    }
}

/// The synthetic history loaded by one command, usually one day's worth.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticDay {
    pub queue: QueueName,
    /// Its calls, in the order in which they ended.
    pub calls: Vec<SyntheticCall>,
    /// Signed-in intervals: agent, start, and busy milliseconds or `None` for a break.
    pub staffing: Vec<(AgentId, TimeMs, Option<u32>)>,
    /// The history is complete, so targets are checked again.
    pub is_last: bool,
    /// Closed cases, with the times of opening and closing. A call that ends at the closing is linked to the case.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cases: Vec<(CaseContent, TimeMs, TimeMs)>,
    /// Finished campaign leads.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub leads: Vec<SyntheticLead>,
    /// Agent state spans. Their ids are minted from log index 0, and increase with the end time.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub states: Vec<AgentSpanRow>,
    /// Statistics without CDRs: chats and pause reasons.
    #[serde(rename = "tallies", default, skip_serializing_if = "crate::encoding::is_default")]
    pub interval_counters: Vec<(Subject, TimeMs, StatsCounters)>,
}

/// A generated call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticCall {
    /// Its id, rising with the end time.
    pub number: NonZeroU16,
    pub from: String,
    pub to: String,
    /// The arrival.
    pub at: TimeMs,
    /// The time to the answer or the abandon.
    pub wait_ms: u32,
    pub agent: Option<AgentId>,
    pub talk_ms: u32,
    /// The survey result.
    pub is_satisfied: Option<bool>,
    /// It counts against FCR.
    pub is_repeat: bool,
    /// The IVR canary that the call reached, and whether the caller hangs up in its candidate version.
    pub canary: Option<(String, bool)>,
    /// The scenario, if it is a training call.
    pub training: Option<String>,
    /// A call with a transcript has a recording.
    pub transcript: Vec<Utterance>,
    /// Its review, and the actions on it by author.
    pub review: Option<(ReviewRequest, Vec<(String, ReviewAction)>)>,
    /// The data that the standard reports need.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub details: Option<SyntheticDetails>,
}

/// The business data of a synthetic call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticDetails {
    pub customer: Option<CustomerId>,
    pub outcome: Option<String>,
    pub answers: Variables,
    pub data: Variables,
    /// Why the caller waited.
    pub wait_reason: Option<WaitReason>,
    /// The agent missed a first offer.
    pub was_missed: bool,
    /// The prompt that was playing when the caller abandoned.
    pub hangup_prompt: Option<HangupPrompt>,
    /// The IVR session before the queue. If it lasts to the end of the call, the call is self-service.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ivr: Option<IvrSession>,
}

/// A finished lead. Each attempt is linked to the CDR of the day's call that has the same number and time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SyntheticLead {
    pub campaign: CampaignName,
    pub number: E164,
    /// When it was added.
    pub at: TimeMs,
    /// The time and agent of each attempt, and the outcome if it was answered.
    pub attempts: Vec<(TimeMs, AgentId, Option<String>)>,
    pub is_converted: bool,
}

impl SyntheticCall {
    pub fn call_id(&self) -> CallId {
        CallId(self.number.get().into())
    }

    pub fn recording_id(&self) -> Option<RecordingId> {
        (!self.transcript.is_empty()).then_some(RecordingId(self.call_id().0))
    }

    pub fn left_at(&self) -> TimeMs {
        self.at.plus(self.wait_ms.into())
    }

    pub fn ended_at(&self) -> TimeMs {
        self.left_at().plus(self.talk_ms.into())
    }
}
