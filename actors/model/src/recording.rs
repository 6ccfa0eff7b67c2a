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
use crate::call::{CallRow, LegRole, LegRow};
use crate::ids::{AgentId, BlobId, CallId, ClientName, LegId, NodeId, QueueName, RecordingId, TenantId};
use crate::limits;
use crate::recording::archive::ArchiveObject;
use crate::site::RecordRule;
use crate::time::TimeMs;
use crate::voicemail::mailbox::CallerRecording;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingNotice {
    pub sound: BlobId,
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
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub began_at: TimeMs,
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
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_over: bool,
    /// The queues whose calls it contains.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The rule of an earlier route or ring group, or one that a party brought from another call.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub inherited: Option<RecordRule>,
    /// Set in a conference room that may be recorded.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub room: Option<Box<RoomRecording>>,
}

/// A conference room's recording, separate from any earlier recording of its first participant's call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoomRecording {
    pub name: String,
    pub earlier: Option<RecordingId>,
    /// Since when each participant has been able to hear the notice.
    pub notified: BTreeMap<LegId, TimeMs>,
}

impl Recording {
    /// The call's first recording, which its CDR names.
    pub fn first_id(&self) -> Option<RecordingId> {
        self.room.as_ref().and_then(|room| room.earlier).or(self.id)
    }

    pub fn running(&self) -> Option<RecordingId> {
        let stops = self.is_paused || self.is_barred || self.is_refused || self.is_over;
        self.id.filter(|_| !stops)
    }

    /// The state as a keyword; `None` if there is no recording to report.
    pub fn state(&self) -> Option<&'static str> {
        match self.id {
            _ if self.is_refused => Some("refused"),
            Some(_) if self.running().is_some() => Some("on"),
            Some(_) if !self.is_over && !self.is_barred => Some("paused"),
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
    pub began_at: TimeMs,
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
    pub mark: u8,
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
    /// The entry of `queues` that the call belongs to only through its campaign.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub campaign_queue: Option<QueueName>,
    /// The agents who took part.
    pub agents: BTreeSet<AgentId>,
    pub began_at: TimeMs,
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
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub copies: BTreeSet<NodeId>,
    /// The length of each replica, in samples.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub samples: u64,
    /// A voicemail message or greeting, whose mailbox governs retention and access.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_message: bool,
    /// The flow variable that it belongs to, if it is a recorded IVR answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answers: Option<String>,
    /// The client for which the call was answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Its archive object, set just before the upload.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub archive: Option<ArchiveObject>,
    /// Set for a training call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub training: Option<Box<crate::training::Training>>,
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
    pub fn empty(id: RecordingId, call: CallId, tenant: TenantId, began_at: TimeMs) -> Self {
        Self { id, call, tenant, began_at, ..Self::default() }
    }

    /// Its object in the archive, once that is verified.
    pub fn archived(&self) -> Option<&ArchiveObject> {
        self.archive.as_ref().filter(|object| object.is_verified)
    }

    /// Builds the row for a caller-only recording, such as a voicemail or IVR answer.
    pub fn new(spoken: CallerRecording, call: &CallRow, ended_at: Option<TimeMs>) -> Self {
        Self {
            from: call.from.number.clone(),
            to: call.to.clone(),
            ended_at,
            training: call.training.clone(),
            client: call.client.clone(),
            ..Self::empty(spoken.recording, call.id, call.tenant.clone(), spoken.since)
        }
    }

    /// Its duration if it is a recorded IVR answer, which counts against their storage quota, ms.
    pub fn spoken_ms(&self) -> u64 {
        let ended_at = self.ended_at.filter(|_| self.answers.is_some());
        ended_at.map_or(0, |end| end.since(self.began_at))
    }

    pub fn for_call(call: &CallRow, ended_at: Option<TimeMs>) -> Option<Self> {
        let id = call.recording.id?;
        let attribution = call.attribution();
        let campaign_queue = attribution.campaign_queue.filter(|queue| {
            call.recording.queues.contains(*queue) && attribution.routed_queues().all(|routed| routed != *queue)
        });
        let (from, to) = call.calling_and_called();
        Some(Self {
            from: from.to_owned(),
            to: to.to_owned(),
            queue: attribution.queue().cloned(),
            queues: call.recording.queues.clone(),
            campaign_queue: campaign_queue.cloned(),
            agents: attribution.primary_agents().cloned().collect(),
            ended_at,
            training: call.training.clone(),
            client: call.client.clone(),
            ..Self::empty(id, call.id, call.tenant.clone(), call.recording.began_at)
        })
    }

    /// Merges this row with the stored one, preserving its key, replicas, hold and review. `None` if the stored row was
    /// deleted during the call.
    pub fn merged_with(&self, known: Option<Self>) -> Option<Self> {
        match known {
            Some(known) => Some(Self {
                is_held: known.is_held,
                review: known.review,
                ended_at: known.ended_at.or(self.ended_at),
                key: known.key,
                copies: known.copies,
                samples: known.samples,
                archive: known.archive,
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
        let talks =
            self.connected_legs().filter(is_up).count() > 1 && self.moderation().is_none_or(|room| !room.is_waiting);
        talks && self.whisper_leg().is_none() && !self.is_held() && !self.is_private()
    }

    /// True if the party has heard the recording notice, or needs none. Agents do not get it on each call, since they
    /// know their queues' policy.
    fn knows_of_recording(&self, leg: &LegRow, observed: &CallObserved) -> bool {
        let seen = observed.legs.get(&leg.id);
        let is_agents = matches!(leg.role, LegRole::Agent(_));
        is_agents || self.recording.notice.is_none() || seen.is_none_or(|seen| seen.informed)
    }

    /// The recording notice to play to this leg instead of `audio`, if any. A queued caller hears it while waiting. In
    /// a conversation it plays to each party that has not been notified, and to any party left with no notified peer.
    pub(crate) fn recording_notice_for(&self, leg: &LegRow, own: &Audio, observed: &CallObserved) -> Option<BlobId> {
        let is_off = self.recording.is_refused || self.recording.is_over;
        let notice = self.recording.notice.filter(|_| !is_off)?;
        let knows = |one: &LegRow| self.knows_of_recording(one, observed);
        let is_free = match own {
            Audio::Bridge(_) | Audio::Mix(_) if self.recording.running().is_some() => {
                let talks = self.connected_legs().any(|one| one.id == leg.id);
                talks && (!knows(leg) || !self.peers(leg.id).any(knows))
            }
            Audio::Music(_) | Audio::Silence | Audio::Ringing | Audio::Say(..) => {
                self.has_queue_position() && self.is_caller_leg(leg) && !leg.held && !knows(leg)
            }
            _ => false,
        };
        is_free.then_some(notice.sound)
    }

    /// The latest time from which this leg has been able to hear the notice.
    pub fn notice_audible_since(&self, leg: LegId) -> Option<TimeMs> {
        let notice = self.recording.notice?;
        if let Some(room) = &self.recording.room {
            return room.notified.get(&leg).copied();
        }
        let answered_at = self.leg(leg)?.answered_at?;
        // The leg may have come from another call. A transfer's time may be backdated by up to the grace period.
        let passed_on = self.transfers.last();
        let passed_on = passed_on.map(|last| last.since.plus(limits::TRANSFER_LEFT_MS));
        let since = notice.since.max(answered_at);
        Some(since.max(passed_on.unwrap_or_default()))
    }

    pub fn is_from_outside(&self, leg: &LegRow) -> bool {
        match leg.role {
            LegRole::Trunk(..) => true,
            LegRole::Caller => self.from.extension.is_none(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => false,
        }
    }

    /// The caller's leg, while it is recording a voicemail or IVR answer.
    fn own_tape(&self, observed: &CallObserved) -> Option<RecordedLegs> {
        let spoken = self.caller_recording()?;
        let caller = self.caller().filter(|leg| leg.is_live() && !leg.held)?;
        let seen = observed.legs.get(&caller.id)?;
        (seen.phase == LegPhase::Up).then(|| RecordedLegs {
            recording: spoken.recording,
            epoch: self.epoch,
            began_at: spoken.since,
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
            return self.own_tape(observed);
        }
        let recording = self.recording.running().filter(|_| self.is_recordable())?;
        let is_up = |leg: &&LegRow| {
            let seen = observed.legs.get(&leg.id);
            leg.is_live() && seen.is_some_and(|seen| seen.phase == LegPhase::Up)
        };
        let talk: Vec<&LegRow> = self.connected_legs().filter(is_up).collect();
        let outside = talk.iter().filter(|leg| self.is_from_outside(leg));
        let mut customers: BTreeSet<LegId> = outside.map(|leg| leg.id).collect();
        if customers.is_empty() || customers.len() == talk.len() {
            // If all parties are internal, or all external, the first one takes the first channel.
            customers = talk.first().map(|leg| leg.id).into_iter().collect();
        }
        let is_heard = |leg: &&LegRow| !leg.held && self.knows_of_recording(leg, observed);
        let heard = talk.into_iter().filter(is_heard).map(|leg| leg.id);
        let has_listener = heard.clone().count() > 1;
        let heard = heard.filter(|leg| self.moderation().is_none_or(|room| room.is_audible(*leg)));
        let (customers, others): (BTreeSet<LegId>, BTreeSet<LegId>) = heard.partition(|leg| customers.contains(leg));
        (has_listener && customers.len() + others.len() > 0).then_some(RecordedLegs {
            recording,
            epoch: self.epoch,
            began_at: self.recording.began_at,
            customers,
            others,
            silence_ms: None,
            prompt: None,
        })
    }
}

impl RecordingRow {
    /// Records the length of a node's replica. A longer replica makes the shorter ones incomplete.
    pub fn note_copy(&mut self, node: NodeId, samples: Option<u64>) {
        let Some(samples) = samples else {
            self.copies.remove(&node);
            return;
        };
        if self.copies.is_empty() || samples > self.samples {
            self.copies.clear();
            self.samples = samples;
        }
        if samples == self.samples {
            self.copies.insert(node);
        }
    }
}
