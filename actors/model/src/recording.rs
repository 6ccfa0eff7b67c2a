//! Call recordings: the recording state in a live call's row, and the persistent recording row.
//!
//! A recording gets its id and row in the commit that starts it, so neither a node failure nor a transfer can separate
//! it from its call. The audio is stored in files on the nodes, encrypted with a key that only the row holds. Deleting
//! the row therefore destroys the audio, and the nodes remove the files later.

pub mod archive;
mod calls;
pub mod stages;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::call::reconcile::{Audio, CallObserved, LegPhase};
use crate::call::{CallRow, Codec, LegRole, LegRow};
use crate::ids::{AgentId, BlobId, CallId, ClientName, LegId, NodeId, QueueName, RecordingId, TenantId};
use crate::limits;
use crate::recording::archive::ArchiveObject;
use crate::site::RecordRule;
use crate::time::TimeMs;
use crate::voicemail::mailbox::CallerRecording;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingNotice {
    #[serde(rename = "sound")]
    pub audio: BlobId,
    /// When the notice became due.
    pub since: TimeMs,
}

/// The recording of a live call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recording {
    /// Set once recording has started.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub id: Option<RecordingId>,
    #[serde(rename = "began_at", skip_serializing_if = "crate::encoding::is_default")]
    pub started_at: TimeMs,
    /// The recording notice, once it is due.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<RecordingNotice>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_paused: bool,
    /// A party that must never be recorded is in the call.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_barred: bool,
    /// A party has opted out, or came from a call that is never recorded.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_refused: bool,
    /// The recording ended before the call did, because the call entered a conference room whose participants were not
    /// notified.
    #[serde(rename = "is_over", skip_serializing_if = "crate::encoding::is_default")]
    pub is_ended: bool,
    /// The queues whose calls it contains.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// A recording rule inherited from an earlier route or ring group, or from another call that a party came from.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub inherited: Option<RecordRule>,
    /// Set in a conference room that may be recorded.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub room: Option<Box<RoomRecording>>,
    /// The epochs of owners that lost the call while nothing was being recorded.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub paused_epochs: BTreeSet<u32>,
}

/// A conference room's recording, separate from any earlier recording of its first participant's call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomRecording {
    pub name: String,
    pub earlier: Option<RecordingId>,
    /// For each participant, the time from which they could hear the recording notice.
    pub notified: BTreeMap<LegId, TimeMs>,
}

impl Recording {
    /// The call's first recording, which its CDR names.
    pub fn first_id(&self) -> Option<RecordingId> {
        self.room.as_ref().and_then(|room| room.earlier).or(self.id)
    }

    pub fn running(&self) -> Option<RecordingId> {
        let is_stopped = self.is_paused || self.is_barred || self.is_refused || self.is_ended;
        self.id.filter(|_| !is_stopped)
    }

    /// The state as a keyword; `None` if there is no recording to report.
    pub fn state(&self) -> Option<&'static str> {
        match self.id {
            _ if self.is_refused => Some("refused"),
            Some(_) if self.running().is_some() => Some("on"),
            Some(_) if !self.is_ended && !self.is_barred => Some("paused"),
            Some(_) | None => None,
        }
    }
}

/// The legs that are currently being recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedLegs {
    pub recording: RecordingId,
    /// The call's epoch, which distinguishes audio written by successive owners.
    pub epoch: u32,
    pub started_at: TimeMs,
    /// Legs on the first channel: the customer.
    pub customers: BTreeSet<LegId>,
    /// Legs on the second channel: all other parties.
    pub others: BTreeSet<LegId>,
    /// Silence timeout when a caller is recorded alone, ms; `None` for a conversation.
    pub silence_ms: Option<u64>,
    /// A prompt that starts now, and is recorded on the first channel.
    pub prompt: Option<BlobId>,
}

/// A supervisor's rating and comment on a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// From 1 (worst) to 5.
    #[serde(rename = "mark")]
    pub rating: u8,
    pub text: String,
    /// The name of the supervisor's token.
    pub by: String,
    pub at: TimeMs,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingRow {
    /// Also the sort key, since ids increase with the log index.
    pub id: RecordingId,
    pub call: CallId,
    pub tenant: TenantId,
    pub from: String,
    pub to: String,
    /// The call's last queue.
    pub queue: Option<QueueName>,
    /// All queues whose calls it contains.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The queue in `queues` that the call never entered, and belongs to only through its campaign.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub campaign_queue: Option<QueueName>,
    /// The agents who took part.
    pub agents: BTreeSet<AgentId>,
    #[serde(rename = "began_at")]
    pub started_at: TimeMs,
    /// When its call ended or entered a conference room.
    pub ended_at: Option<TimeMs>,
    /// Under legal hold: retained until the hold is released.
    pub is_held: bool,
    /// A supervisor's rating and comment.
    pub review: Option<Review>,
    /// The audio encryption key, wrapped with a cluster key. Empty until the first audio is written.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
    /// Nodes that have reported a complete replica. May include removed nodes, which `State::replica_nodes` filters
    /// out.
    #[serde(rename = "copies", default, skip_serializing_if = "crate::encoding::is_default")]
    pub replicas: BTreeSet<NodeId>,
    /// The length of each replica, in samples.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub samples: u64,
    /// A voicemail message or greeting, whose mailbox governs retention and access.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_message: bool,
    /// The flow variable that it belongs to, if it is a recorded IVR answer.
    #[serde(rename = "answers", default, skip_serializing_if = "crate::encoding::is_default")]
    pub variable: Option<String>,
    /// The client for which the call was answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Its archive object, set just before the upload.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub archive: Option<ArchiveObject>,
    /// Set for a training call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub training: Option<Box<crate::training::Training>>,
    /// The gap after the audio of these epochs is a pause, although it spans a failover.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub paused_epochs: BTreeSet<u32>,
    /// A party stayed on G.729, which is recorded as silence.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_silent: bool,
}

/// A new encryption key for a recording's audio.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedKey {
    pub recording: RecordingId,
    /// Generated by the proposing node, and wrapped with a cluster key.
    #[serde(with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
}

/// A node's local replica of a recording's audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SoundCopy")]
pub struct AudioReplica {
    pub recording: RecordingId,
    /// The number of intact samples. `None` if a previously complete replica is corrupt or missing.
    pub samples: Option<u64>,
}

impl RecordingRow {
    pub fn empty(id: RecordingId, call: CallId, tenant: TenantId, started_at: TimeMs) -> Self {
        Self { id, call, tenant, started_at, ..Self::default() }
    }

    /// Its object in the archive, once that is verified.
    pub fn archived(&self) -> Option<&ArchiveObject> {
        self.archive.as_ref().filter(|object| object.is_verified)
    }

    /// Builds the row for a caller-only recording, such as a voicemail or IVR answer.
    pub fn new(capture: CallerRecording, call: &CallRow, ended_at: Option<TimeMs>) -> Self {
        Self {
            from: call.from.number.clone(),
            to: call.to.clone(),
            ended_at,
            training: call.training.clone(),
            client: call.client.clone(),
            ..Self::empty(capture.recording, call.id, call.tenant.clone(), capture.since)
        }
    }

    /// The duration in ms that counts against the storage quota for recorded IVR answers; 0 for any other recording.
    pub fn recorded_answer_ms(&self) -> u64 {
        let ended_at = self.ended_at.filter(|_| self.variable.is_some());
        ended_at.map_or(0, |end| end.since(self.started_at))
    }

    pub fn for_call(call: &CallRow, ended_at: Option<TimeMs>) -> Option<Self> {
        let id = call.recording.id?;
        let attribution = call.attribution();
        let campaign_queue = attribution.campaign_queue.filter(|queue| {
            call.recording.queues.contains(*queue) && attribution.routed_queues().all(|routed| routed != *queue)
        });
        let (from, to) = call.calling_and_called();
        let is_undecodable = |leg: &LegRow| {
            let was_recorded =
                leg.answered_at.is_some() && leg.ended_at.is_none_or(|at| at > call.recording.started_at);
            was_recorded && leg.codec == Some(Codec::G729)
        };
        Some(Self {
            paused_epochs: call.recording.paused_epochs.clone(),
            // When a recording starts, G.729 is yet to be renegotiated.
            is_silent: ended_at.is_some() && call.legs.iter().any(is_undecodable),
            from: from.to_owned(),
            to: to.to_owned(),
            queue: attribution.queue().cloned(),
            queues: call.recording.queues.clone(),
            campaign_queue: campaign_queue.cloned(),
            agents: attribution.primary_agents().cloned().collect(),
            ended_at,
            training: call.training.clone(),
            client: call.client.clone(),
            ..Self::empty(id, call.id, call.tenant.clone(), call.recording.started_at)
        })
    }

    /// Merges this row with the stored one, preserving its key, replicas, hold and review. `None` if the stored row was
    /// deleted during the call.
    pub fn merged_with(&self, stored: Option<Self>) -> Option<Self> {
        match stored {
            Some(stored) => Some(Self {
                is_held: stored.is_held,
                review: stored.review,
                ended_at: stored.ended_at.or(self.ended_at),
                key: stored.key,
                replicas: stored.replicas,
                samples: stored.samples,
                archive: stored.archive,
                is_silent: if stored.ended_at.is_some() { stored.is_silent } else { self.is_silent },
                ..self.clone()
            }),
            None => self.ended_at.is_none().then(|| self.clone()),
        }
    }
}

impl CallRow {
    /// True for a call that is never recorded, regardless of the site: an emergency call, or one in a conference room
    /// without a recording policy.
    pub fn is_private(&self) -> bool {
        self.emergency.is_some() || self.room().is_some() && self.recording.room.is_none()
    }

    /// True while at least two parties are in conversation. A two-party call on hold is not recordable.
    pub fn is_recordable(&self) -> bool {
        let is_up = |leg: &&LegRow| leg.is_live() && leg.answered_at.is_some();
        let is_connected =
            self.connected_legs().filter(is_up).count() > 1 && self.moderation().is_none_or(|room| !room.is_waiting);
        is_connected && self.whisper_leg().is_none() && !self.is_held() && !self.is_private()
    }

    /// True if the party has heard the recording notice, or needs none. Agents do not get it on each call, since they
    /// know their queues' policy.
    fn is_notified(&self, leg: &LegRow, observed: &CallObserved) -> bool {
        let observed_leg = observed.legs.get(&leg.id);
        let is_agent_leg = matches!(leg.role, LegRole::Agent(_));
        is_agent_leg
            || self.recording.notice.is_none()
            || observed_leg.is_none_or(|observed_leg| observed_leg.played_recording_notice)
    }

    /// The recording notice to play to this leg instead of `audio`, if any. A queued caller hears it while waiting. In
    /// a conversation, it plays to each party that has not heard it yet, and also to a party whose peers are all still
    /// hearing it.
    pub(crate) fn recording_notice_for(&self, leg: &LegRow, audio: &Audio, observed: &CallObserved) -> Option<BlobId> {
        let is_off = self.recording.is_refused || self.recording.is_ended;
        let notice = self.recording.notice.filter(|_| !is_off)?;
        let is_notified = |party: &LegRow| self.is_notified(party, observed);
        let should_play = match audio {
            Audio::Bridge(_) | Audio::Mix(_) if self.recording.running().is_some() => {
                let is_connected = self.connected_legs().any(|party| party.id == leg.id);
                is_connected && (!is_notified(leg) || !self.peers(leg.id).any(is_notified))
            }
            Audio::Music(_) | Audio::Silence | Audio::Ringing | Audio::Say(..) => {
                self.has_queue_position() && self.is_caller_leg(leg) && !leg.held && !is_notified(leg)
            }
            _ => false,
        };
        should_play.then_some(notice.audio)
    }

    /// The time by which the recording notice had certainly become audible on this leg.
    pub fn notice_audible_since(&self, leg: LegId) -> Option<TimeMs> {
        let notice = self.recording.notice?;
        if let Some(room) = &self.recording.room {
            return room.notified.get(&leg).copied();
        }
        let answered_at = self.leg(leg)?.answered_at?;
        // The leg may have come from another call. A transfer's time may be backdated by up to the grace period.
        let transferred_at = self.transfers.last();
        let transferred_at = transferred_at.map(|last| last.since.plus(limits::TRANSFER_GRACE_MS));
        let since = notice.since.max(answered_at);
        Some(since.max(transferred_at.unwrap_or_default()))
    }

    pub fn is_external_leg(&self, leg: &LegRow) -> bool {
        match leg.role {
            LegRole::Trunk(..) => true,
            LegRole::Caller => self.from.extension.is_none(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
        }
    }

    /// The caller's leg, while it is recording a voicemail or IVR answer.
    fn caller_recorded_legs(&self, observed: &CallObserved) -> Option<RecordedLegs> {
        let capture = self.caller_recording()?;
        let caller = self.caller().filter(|leg| leg.is_live() && !leg.held)?;
        let observed_leg = observed.legs.get(&caller.id)?;
        (observed_leg.phase == LegPhase::Up).then(|| RecordedLegs {
            recording: capture.recording,
            epoch: self.epoch,
            started_at: capture.since,
            customers: BTreeSet::from([caller.id]),
            others: BTreeSet::new(),
            silence_ms: Some(self.silence_timeout_ms()),
            prompt: None,
        })
    }

    /// The legs to record now: those that are connected, not on hold and notified; or a caller who is recording a
    /// voicemail or IVR answer.
    pub(crate) fn recorded_legs(&self, observed: &CallObserved) -> Option<RecordedLegs> {
        if self.is_training() {
            return self.training_recorded_legs(observed);
        }
        if self.caller_recording().is_some() {
            return self.caller_recorded_legs(observed);
        }
        let recording = self.recording.running().filter(|_| self.is_recordable())?;
        let is_up = |leg: &&LegRow| {
            let observed_leg = observed.legs.get(&leg.id);
            leg.is_live() && observed_leg.is_some_and(|observed_leg| observed_leg.phase == LegPhase::Up)
        };
        let connected: Vec<&LegRow> = self.connected_legs().filter(is_up).collect();
        let external = connected.iter().filter(|leg| self.is_external_leg(leg));
        let mut customers: BTreeSet<LegId> = external.map(|leg| leg.id).collect();
        if customers.is_empty() || customers.len() == connected.len() {
            // If all parties are internal, or all external, the first one takes the first channel.
            customers = connected.first().map(|leg| leg.id).into_iter().collect();
        }
        let is_recorded = |leg: &&LegRow| !leg.held && self.is_notified(leg, observed);
        let recorded = connected.into_iter().filter(is_recorded).map(|leg| leg.id);
        let is_conversation = recorded.clone().count() > 1;
        let recorded = recorded.filter(|leg| self.moderation().is_none_or(|room| room.is_audible(*leg)));
        let (customers, others): (BTreeSet<LegId>, BTreeSet<LegId>) = recorded.partition(|leg| customers.contains(leg));
        (is_conversation && customers.len() + others.len() > 0).then_some(RecordedLegs {
            recording,
            epoch: self.epoch,
            started_at: self.recording.started_at,
            customers,
            others,
            silence_ms: None,
            prompt: None,
        })
    }
}

impl RecordingRow {
    /// Records the length of a node's replica. A longer replica makes the shorter ones incomplete.
    pub fn record_replica(&mut self, node: NodeId, samples: Option<u64>) {
        let Some(samples) = samples else {
            self.replicas.remove(&node);
            return;
        };
        if self.replicas.is_empty() || samples > self.samples {
            self.replicas.clear();
            self.samples = samples;
        }
        if samples == self.samples {
            self.replicas.insert(node);
        }
    }
}
