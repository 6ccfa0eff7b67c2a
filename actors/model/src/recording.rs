//! Recordings of calls: what the row of a live call says of its own, and the row that stays.
//!
//! A recording has its id from the commit with which it begins, and its row stands from then on. So
//! neither the death of a node nor a transfer can part a recording from its call. The sound itself is in
//! files of the nodes, sealed with a key that only the row has. So with the row the sound is gone, and the
//! nodes delete the files later.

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
    /// Since when the parties are to hear it.
    pub since: TimeMs,
}

/// The recording of a live call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recording {
    /// Its id, once it has begun.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub id: Option<RecordingId>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub began_at: TimeMs,
    /// The announcement, from when on the parties are to hear it.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<RecordingNotice>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_paused: bool,
    /// A party takes part who is never to be recorded.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_barred: bool,
    /// A party does not want it, or has come from a call that is never recorded.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_refused: bool,
    /// It is over before the call is: the call has come to a conference room, where others know nothing
    /// of it.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub is_over: bool,
    /// The queues whose talks are heard in it.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The rule of an earlier route or ring group, or one that a party brought from another call.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub inherited: Option<RecordRule>,
    /// Set in a conference room that may be recorded.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub room: Option<Box<RoomRecording>>,
}

/// The recording of a conference room, which is separate from what its first participant's call had before.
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

    /// Its state in one word; `None` if there is nothing to say.
    pub fn state(&self) -> Option<&'static str> {
        match self.id {
            _ if self.is_refused => Some("refused"),
            Some(_) if self.running().is_some() => Some("on"),
            Some(_) if !self.is_over && !self.is_barred => Some("paused"),
            Some(_) | None => None,
        }
    }
}

/// The far ends that are recorded now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedLegs {
    pub recording: RecordingId,
    /// The epoch of the call. It tells the sound of one owner from that of the next.
    pub epoch: u32,
    pub began_at: TimeMs,
    /// Legs on the first channel: the customer.
    pub customers: BTreeSet<LegId>,
    /// Legs on the second channel: everybody else.
    pub others: BTreeSet<LegId>,
    /// The silence that ends what a single caller speaks, ms; `None` in a talk.
    pub silence_ms: Option<u64>,
    /// A prompt that starts now, and is recorded on the first channel.
    pub prompt: Option<BlobId>,
}

/// A mark and a sentence that a supervisor has left on a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// From 1, the worst, to 5.
    pub mark: u8,
    pub text: String,
    /// The name of the supervisor's token.
    pub by: String,
    pub at: TimeMs,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingRow {
    /// Its id; also its place in the list, since ids rise with the log.
    pub id: RecordingId,
    pub call: CallId,
    pub tenant: TenantId,
    pub from: String,
    pub to: String,
    /// The last queue of the call.
    pub queue: Option<QueueName>,
    /// All queues whose talks are heard in it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The one of them that the call belongs to only through its campaign.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub campaign_queue: Option<QueueName>,
    /// The agents who talked.
    pub agents: BTreeSet<AgentId>,
    pub began_at: TimeMs,
    /// When its call ended, or came to a conference room.
    pub ended_at: Option<TimeMs>,
    /// It is kept until somebody says otherwise.
    pub is_held: bool,
    /// The mark and the sentence that a supervisor has left on it.
    pub review: Option<Review>,
    /// The key of its sound, itself sealed with a key of the cluster. Empty before the first sound is
    /// written.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default", with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
    /// The nodes that have noted that all of its sound is on their disks. Nodes that were removed since
    /// may be among them: `State::replica_nodes` leaves these out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub copies: BTreeSet<NodeId>,
    /// Samples that each of these copies has.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub samples: u64,
    /// It is a message in a mailbox, or a greeting of one. The mailbox says how long it is kept, and for whom.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_message: bool,
    /// The value that it stands for, if a caller has said it in a flow.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answers: Option<String>,
    /// The client company for which the call was answered.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    /// Its object in the archive, from just before the upload on.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub archive: Option<ArchiveObject>,
    /// Set for a training call.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub training: Option<Box<crate::training::Training>>,
}

/// A new key for the sound of a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedKey {
    pub recording: RecordingId,
    /// The key, drawn by the node that proposes it, and sealed with a key of the cluster.
    #[serde(with = "crate::encoding::bytes")]
    pub key: Vec<u8>,
}

/// The sound of a recording that a node has on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SoundCopy")]
pub struct AudioReplica {
    pub recording: RecordingId,
    /// Samples that are there, each undamaged. `None` if a copy that was whole is damaged or missing.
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

    /// The row of something that the caller has spoken alone.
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

    /// How much of the room for words in flows it takes, ms.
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

    /// The row as it is to be written over the one that is there: that has the key, and people may have
    /// left something on it. `None` if it was deleted while the call went on.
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
    /// True for a call that is never recorded, whatever the site says: one to an emergency service, and
    /// one in a conference room without a policy.
    pub fn is_private(&self) -> bool {
        self.emergency.is_some() || self.room().is_some() && self.recording.room.is_none()
    }

    /// True while two at least talk with each other, so that there is something to record. Nobody talks
    /// while one of two holds the other.
    pub fn is_recordable(&self) -> bool {
        let is_up = |leg: &&LegRow| leg.is_live() && leg.answered_at.is_some();
        let talks =
            self.connected_legs().filter(is_up).count() > 1 && self.moderation().is_none_or(|room| !room.is_waiting);
        talks && self.whisper_leg().is_none() && !self.is_held() && !self.is_private()
    }

    /// True for a party that knows that it is recorded: it has heard the announcement. Agents do not hear
    /// that with each caller: they know the rules of their queues.
    fn knows_of_recording(&self, leg: &LegRow, observed: &CallObserved) -> bool {
        let seen = observed.legs.get(&leg.id);
        let is_agents = matches!(leg.role, LegRole::Agent(_));
        is_agents || self.recording.notice.is_none() || seen.is_none_or(|seen| seen.informed)
    }

    /// The announcement that this leg is to hear now, instead of `own`, because the call is to be
    /// recorded. A caller hears it while waiting for an agent. In a talk, each party hears it that does not
    /// know, and so do those who could talk with nobody else meanwhile.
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

    /// Since when the far end of a leg has been able to hear the announcement, at the latest.
    pub fn notice_audible_since(&self, leg: LegId) -> Option<TimeMs> {
        let notice = self.recording.notice?;
        if let Some(room) = &self.recording.room {
            return room.notified.get(&leg).copied();
        }
        let answered_at = self.leg(leg)?.answered_at?;
        // It may have come from another call. The time of a transfer is noted as earlier by up to this.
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

    /// The caller who speaks into a mailbox or for a flow now.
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

    /// The far ends to be recorded now: those who are connected, do not hold, and know that they are
    /// recorded; or the caller who speaks into a mailbox or for a flow.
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
            // Of two in the house, or two outside, the first has the first channel.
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
    /// Notes how much sound a node has. If that is more than the others have, their copies are not whole.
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
