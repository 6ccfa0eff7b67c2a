//! Audio quality monitoring: packet loss, jitter, round-trip time and MOS per leg, and one-way audio detection.
//!
//! The RTP engine always counts packets, and reports its counters every five seconds. This module turns them into
//! statistics for CDRs, metrics and the other nodes, which also display this node's calls. None of it is committed
//! before a leg ends.
//!
//! If a far end sends no RTP for two seconds while bridged to the other party, the call is flagged, and one-way audio
//! raises an alarm. So does a poor MOS across all phones or on a trunk.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strowger_actors::hint::Hint;
use strowger_actors::placement::ActorId;
use strowger_actors::trunk::health::QualitySample;
use strowger_analytics::statistics::mos::MosHistogram;
use strowger_cluster::beat;
use strowger_dialplan::party::party;
use strowger_media::LegStats;
use strowger_model::call::LegRole;
use strowger_model::call::quality::{
    LegQuality, LiveQuality, MeanAndWorst, QualityAccumulator, QualityInterval, RtcpReport,
};
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::{CallId, LegId, NodeId, TenantKey, TrunkName};
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::{code, printable};
use strowger_state::State;

use crate::Shared;
use crate::failover::peer_relay::{self, PeerRelayMessage};
use crate::legs::LegEntry;

/// How often silent legs are checked and new statistics are sent to the other nodes.
const LOOK: Duration = Duration::from_millis(200);
/// A far end is flagged as silent after this long without RTP.
const MISSED_AFTER: Duration = Duration::from_secs(2);
/// The timeout for a far end that has resumed after an earlier silence, since it may use silence suppression.
const PAUSE_MAX: Duration = Duration::from_secs(30);
/// By this time the other far end would have been flagged too if it were also silent.
const ONE_WAY_AFTER: Duration = Duration::from_millis(2_500);
/// Maximum concurrent per-call alarms. A node can report only a limited number of alarms, and others matter more.
const ONE_WAY_TOLD: usize = 8;
/// Two seconds of packets. A far end that reports none of this many as received has no audio.
const SENT_MIN: u32 = 100;
/// How long a peer's statistics stay valid. They are refreshed every five seconds.
const TOLD_FOR: Duration = Duration::from_secs(12);
/// Legs per peer message: less than 64 kB.
const LEGS_TOLD: usize = 128;
/// Maximum remote legs whose statistics are cached; more than the cluster can carry.
const ELSEWHERE_MAX: usize = 100_000;

/// How often the aggregate quality of the phones and of each trunk is evaluated.
const JUDGE_EVERY: Duration = Duration::from_secs(60);
/// Many users are dissatisfied below this MOS (ITU-T G.109), in hundredths.
const SCORE_BAD: u16 = 360;

/// The kinds of far end that have separate MOS histograms.
const KINDS: [&str; 2] = ["extension", "trunk"];

#[derive(Debug, Default)]
pub struct LegAudioMonitor {
    from: QualityAccumulator,
    to: QualityAccumulator,
    /// MOS over the last five seconds; 0 if unknown.
    score: u16,
    /// The counters five seconds ago, and at the far end's last RTCP report.
    counted: LegStats,
    reported: LegStats,
    rtcp_sent: Option<RtcpReport>,
    rtcp_received: Option<RtcpReport>,
    /// The single leg that this one is bridged to, and since when.
    partner: Option<(LegId, Instant)>,
    /// When RTP from the far end stopped.
    quiet_since: Option<Instant>,
    has_spoken: bool,
    /// RTP resumed after the leg was flagged as silent, which suggests silence suppression.
    makes_pauses: bool,
    /// The start of the current flagged silence, and the total of earlier ones.
    missed_since: Option<Instant>,
    missed: Duration,
    /// The far end's RTCP reports show that it receives no RTP.
    hears_nothing: bool,
    /// The statistics have changed since they were last sent to the other nodes.
    is_new: bool,
}

impl LegAudioMonitor {
    /// The monitor for a leg taken over from another node.
    pub fn resumed() -> Self {
        Self { has_spoken: true, ..Self::default() }
    }

    /// Records what is played to the far end from now on.
    pub fn set_audio(&mut self, audio: &Audio, now: Instant) {
        let other = match audio {
            Audio::Bridge(other) => Some(*other),
            Audio::Mix(others) if others.len() == 1 => others.first().copied(),
            // The tone is short, and the mix resumes after it.
            Audio::Notice(..) => return,
            Audio::Mix(_)
            | Audio::Silence
            | Audio::Prompt(_)
            | Audio::Say(..)
            | Audio::Advert(_)
            | Audio::Whisper(_)
            | Audio::Informs(_)
            | Audio::Replay(..)
            | Audio::MenuPrompt(..)
            | Audio::Text(..)
            | Audio::Mailbox(..)
            | Audio::Music(_)
            | Audio::Tone(_)
            | Audio::Report(_)
            | Audio::Fax
            | Audio::Bot(_)
            | Audio::Amd(_)
            | Audio::Ringing => None,
        };
        if self.partner() != other {
            self.partner = other.map(|other| (other, now));
        }
    }

    /// The leg that this one may be in conversation with.
    pub fn partner(&self) -> Option<LegId> {
        self.partner.map(|(leg, _)| leg)
    }

    /// Processes the engine's counters, and returns the receive statistics since the last call.
    fn measure(&mut self, stats: &LegStats) -> Option<QualityInterval> {
        let from = received(&self.counted, stats);
        self.counted = *stats;
        let mut to = None;
        if stats.remote_reports != self.reported.remote_reports {
            to = delivered(&self.reported, stats);
            self.reported = *stats;
            self.hears_nothing = to.is_some_and(|one| one.lost == one.packets);
        }
        if let Some(stretch) = &from {
            self.from.add(stretch);
            self.rtcp_sent = Some(RtcpReport::after(self.rtcp_sent, stretch, narrow(stats.packets_lost)));
        }
        if let Some(stretch) = &to {
            self.to.add(stretch);
            self.rtcp_received = Some(RtcpReport::after(self.rtcp_received, stretch, stats.remote_lost));
        }
        let scores = [from, to].map(|one| one.map(|one| one.mos()));
        self.score = scores.into_iter().flatten().min().unwrap_or_default();
        self.is_new = true;
        from
    }

    /// Discards the counters for a period of fax transmission.
    fn pass_over(&mut self, stats: &LegStats) {
        (self.counted, self.reported) = (*stats, *stats);
        self.hears_nothing = false;
    }

    pub fn on_rtp_stopped(&mut self, quiet: Duration, packets_before: u64, now: Instant) {
        self.quiet_since = Some(now.checked_sub(quiet).unwrap_or(now));
        self.has_spoken |= packets_before > 0;
    }

    pub fn on_rtp_resumed(&mut self, now: Instant) {
        self.makes_pauses |= self.missed_since.is_some();
        self.is_missed_no_more(now);
        self.quiet_since = None;
        self.has_spoken = true;
    }

    /// True if the leg needs periodic checks.
    pub fn needs_check(&self) -> bool {
        self.is_quiet() || self.missed_since.is_some() || self.hears_nothing
    }

    pub fn is_quiet(&self) -> bool {
        self.quiet_since.is_some()
    }

    /// True while the far end's RTCP reports show that it receives no RTP.
    pub fn reports_no_audio(&self) -> bool {
        self.hears_nothing
    }

    /// True if the far end has been silent for long enough to rule out a timing coincidence.
    pub fn is_no_audio_confirmed(&self, now: Instant) -> bool {
        let missed = self.missed_since;
        missed.is_some_and(|since| now.saturating_duration_since(since) >= ONE_WAY_AFTER)
    }

    /// Flags the far end as silent if its RTP has stopped for too long. `is_connected` says whether it is in
    /// conversation with its partner.
    pub fn check_no_audio(&mut self, talk: bool, now: Instant) {
        if !talk {
            self.is_missed_no_more(now);
            // Silence before the conversation starts does not count.
            self.partner = self.partner.map(|(leg, _)| (leg, now));
            return;
        }
        let (Some(quiet), Some((_, hears))) = (self.quiet_since, self.partner) else {
            return;
        };
        let began = quiet.max(hears);
        let patience = if self.makes_pauses { PAUSE_MAX } else { MISSED_AFTER };
        let is_missed = now.saturating_duration_since(began) >= patience;
        if is_missed && self.missed_since.is_none() {
            self.missed_since = Some(began);
            self.is_new = true;
        }
    }

    fn is_missed_no_more(&mut self, now: Instant) {
        if let Some(since) = self.missed_since.take() {
            self.missed += now.saturating_duration_since(since);
            self.is_new = true;
        }
    }

    /// Cumulative quality of the leg; `None` if nothing was measured.
    pub fn quality(&self, now: Instant) -> Option<LegQuality> {
        let missed = self.missed_since;
        let missed = missed.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        let missed = self.missed + missed;
        let trips = [&self.from, &self.to].map(QualityAccumulator::round_trip_ms);
        let mut trips = trips.into_iter().filter(|trip| *trip != MeanAndWorst::default());
        let quality = LegQuality {
            from: self.from.quality(),
            to: self.to.quality(),
            round_trip_ms: trips.next().unwrap_or_default(),
            silent_ms: u64::try_from(missed.as_millis()).unwrap_or(u64::MAX),
            no_sound: !missed.is_zero() && !self.has_spoken,
        };
        (quality != LegQuality::default()).then_some(quality)
    }

    /// The leg's current quality; `None` if nothing was measured.
    pub fn live_quality(&self, now: Instant) -> Option<LiveQuality> {
        let so_far = self.quality(now)?;
        Some(LiveQuality {
            so_far,
            mos: self.score,
            is_silent: self.missed_since.is_some(),
            hears_nothing: self.hears_nothing && self.partner.is_some(),
            rtcp_sent: self.rtcp_sent,
            rtcp_received: self.rtcp_received,
        })
    }

    /// Like `live_quality`, but only if it has changed since the last call.
    pub fn take_update(&mut self, now: Instant) -> Option<LiveQuality> {
        let is_new = std::mem::take(&mut self.is_new);
        is_new.then(|| self.live_quality(now)).flatten()
    }
}

fn narrow(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Receive statistics between two counter samples; `None` if no packets arrived.
fn received(before: &LegStats, now: &LegStats) -> Option<QualityInterval> {
    let arrived = now.packets_received.saturating_sub(before.packets_received);
    let lost = now.packets_lost.saturating_sub(before.packets_lost);
    (arrived > 0).then(|| QualityInterval {
        packets: narrow(arrived + lost),
        lost: narrow(lost),
        jitter_us: now.jitter_us,
        round_trip_us: now.round_trip_us,
    })
}

/// The far end's receive statistics between two of its RTCP reports; `None` before the second report.
fn delivered(before: &LegStats, now: &LegStats) -> Option<QualityInterval> {
    let passed = i64::from(now.remote_highest) - i64::from(before.remote_highest);
    let sent = narrow(now.sent_when_reported.saturating_sub(before.sent_when_reported));
    let lost = now.remote_lost.saturating_sub(before.remote_lost);
    let (packets, lost) = match u32::try_from(passed) {
        _ if before.remote_reports == 0 => return None,
        Ok(0) if sent >= SENT_MIN => (sent, sent),
        Ok(packets) if packets > 0 => (packets, lost.min(packets)),
        // Nothing was sent, or the far end reset its counters.
        Ok(_) | Err(_) => return None,
    };
    Some(QualityInterval { packets, lost, jitter_us: now.remote_jitter_us, round_trip_us: now.round_trip_us })
}

/// A leg's quality, as its node reports it to the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "ToldSound")]
pub struct PeerQualityReport {
    pub leg: LegId,
    pub quality: LiveQuality,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OneWayAudio {
    pub call: CallId,
    /// The leg that sends no RTP; `None` if the audio is lost on its way to the other leg.
    pub silent: Option<LegId>,
    /// The leg whose far end receives no audio.
    pub deaf: LegId,
}

/// Aggregate audio quality on this node, and the quality of legs on other nodes.
#[derive(Default)]
pub struct AudioQualityTracker {
    counts: Mutex<Counts>,
    elsewhere: Mutex<HashMap<LegId, (Instant, LiveQuality)>>,
}

#[derive(Default)]
struct Counts {
    /// Since startup, by kind of far end.
    scores: [MosHistogram; KINDS.len()],
    one_way: usize,
    /// The current minute's legs and sample for each trunk, and under `None` for all phones.
    minute: BTreeMap<Option<TenantKey<TrunkName>>, (BTreeSet<LegId>, QualitySample)>,
    has_phone_alarm: bool,
}

impl AudioQualityTracker {
    /// Counts five seconds of audio from a trunk, or else from a phone.
    fn count(&self, trunk: Option<TenantKey<TrunkName>>, leg: LegId, stretch: &QualityInterval) {
        strowger_platform::usage::count_rtp(stretch.packets, stretch.lost);
        let score = stretch.mos();
        let mut counts = self.counts.lock();
        let kind = usize::from(trunk.is_some());
        if let Some(own) = counts.scores.get_mut(kind) {
            own.add(stretch, score);
        }
        let (legs, sample) = counts.minute.entry(trunk).or_default();
        sample.legs += u32::from(legs.insert(leg));
        sample.intervals += 1;
        sample.poor += u32::from(score < SCORE_BAD);
    }

    /// MOS histograms since startup, by kind of far end.
    pub fn scores(&self) -> [(&'static str, MosHistogram); KINDS.len()] {
        let scores = self.counts.lock().scores;
        std::array::from_fn(|kind| (KINDS[kind], scores[kind]))
    }

    pub fn one_way_calls(&self) -> u64 {
        u64::try_from(self.counts.lock().one_way).unwrap_or(u64::MAX)
    }

    /// Closes the current minute: updates the alarm for this node's phones, and returns the samples for the trunk
    /// actors.
    fn judge(&self, conditions: &NodeAlarms) -> Vec<(TenantKey<TrunkName>, QualitySample)> {
        let mut counts = self.counts.lock();
        let minute = std::mem::take(&mut counts.minute);
        let poor = minute.get(&None).and_then(|(_, sample)| sample.alarming_percent(counts.has_phone_alarm));
        counts.has_phone_alarm = poor.is_some();
        if let Some(percent) = poor {
            let what = format!("poor audio quality from phones: {percent} % of the last minute");
            let next = "check the network between the phones and this node, and the node's load";
            conditions.warning(code::SOUNDS_BAD, "", what, next);
        } else {
            conditions.clear(code::SOUNDS_BAD, "");
        }
        minute.into_iter().filter_map(|(trunk, (_, sample))| Some((trunk?, sample))).collect()
    }

    fn is_idle(&self) -> bool {
        let counts = self.counts.lock();
        counts.one_way == 0 && counts.minute.is_empty() && !counts.has_phone_alarm
    }

    pub fn merge_peer_reports(&self, legs: Vec<PeerQualityReport>, now: Instant) {
        let mut known = self.elsewhere.lock();
        for one in legs {
            if known.len() < ELSEWHERE_MAX || known.contains_key(&one.leg) {
                known.insert(one.leg, (now, one.quality));
            }
        }
    }

    fn forget_old(&self, now: Instant) {
        let is_new = |at: Instant| now.saturating_duration_since(at) < TOLD_FOR;
        self.elsewhere.lock().retain(|_, (at, _)| is_new(*at));
    }
}

pub fn live_qualities(shared: &Shared) -> HashMap<LegId, LiveQuality> {
    let now = Instant::now();
    shared.quality.forget_old(now);
    let elsewhere = shared.quality.elsewhere.lock();
    let mut all: HashMap<LegId, LiveQuality> = elsewhere.iter().map(|(leg, (_, quality))| (*leg, *quality)).collect();
    drop(elsewhere);
    all.extend(shared.legs.live_qualities(now));
    all
}

pub fn on_leg_stats(shared: &Shared, leg: LegId, stats: &LegStats) {
    let measure = |entry: &mut LegEntry| {
        if entry.has_fax() == Some(true) {
            entry.sound.pass_over(stats);
            return None;
        }
        entry.sound.measure(stats)
    };
    let stretch = shared.legs.with_entry(leg, measure).flatten();
    let Some((stretch, call)) = stretch.zip(shared.legs.call_of(leg)) else {
        return;
    };
    let trunk = {
        let state = shared.state.read();
        let call = state.calls.get(&call);
        call.and_then(|call| State::trunk_of(call, call.leg(leg)?))
    };
    // An agent's static device has an unnamed trunk.
    let trunk = trunk.filter(|(_, name)| !name.as_str().is_empty());
    shared.quality.count(trunk, leg, &stretch);
}

/// Detects one-way audio, updates the alarms, and sends quality reports to the other nodes.
pub async fn run(shared: Arc<Shared>) {
    let mut every = beat::aligned_interval(LOOK);
    let mut told = BTreeSet::new();
    let mut judged = Instant::now();
    loop {
        if shared.quality.is_idle() {
            shared.legs.wait_non_empty().await;
        }
        every.tick().await;
        let now = Instant::now();
        let one_way = shared.legs.detect_one_way_audio(now);
        shared.quality.counts.lock().one_way = one_way.len();
        alarm(&shared, &one_way, &mut told);
        tell(&shared, &shared.legs.take_quality_updates(now));
        if now.saturating_duration_since(judged) >= JUDGE_EVERY {
            judged = now;
            for (trunk, sample) in shared.quality.judge(&shared.conditions) {
                shared.send_hint(ActorId::Trunk(trunk), Hint::Quality(shared.node, sample));
            }
            shared.quality.forget_old(now);
        }
    }
}

/// Raises an alarm for each call with one-way audio, and clears those that have recovered or ended.
fn alarm(shared: &Shared, one_way: &[OneWayAudio], told: &mut BTreeSet<CallId>) {
    let conditions = &shared.conditions;
    told.retain(|call| {
        let stands = one_way.iter().any(|one| one.call == *call);
        if !stands {
            conditions.clear(code::ONE_WAY, &call.to_string());
        }
        stands
    });
    for one in one_way {
        if told.len() >= ONE_WAY_TOLD {
            return;
        }
        if told.contains(&one.call) {
            continue;
        }
        let Some(what) = in_words(&shared.state.read(), one) else {
            continue;
        };
        told.insert(one.call);
        let call = one.call.to_string();
        let next = format!("check whether the phone is muted; `strowger call show {call}`");
        conditions.warning(code::ONE_WAY, call, what, next);
    }
}

fn in_words(state: &State, one: &OneWayAudio) -> Option<String> {
    let call = state.calls.get(&one.call)?;
    let name = |leg: LegId| {
        let leg = call.leg(leg)?;
        let mut party = party(&call.from.number, &leg.role);
        // Operators know an agent by name and extension, not by ID.
        if matches!(leg.role, LegRole::Agent(_)) {
            let end = state.endpoint_at(call, leg);
            match (end.name.as_str(), end.number.as_str()) {
                (_, "") => {}
                ("", number) => number.clone_into(&mut party),
                (name, number) => party = format!("{name} ({number})"),
            }
        }
        Some(printable(&party))
    };
    let deaf = name(one.deaf)?;
    Some(match one.silent {
        Some(silent) => format!("no audio from {}: {deaf} hears nothing", name(silent)?),
        None => format!("{deaf} hears nothing: no audio reaches that phone"),
    })
}

fn tell(shared: &Shared, legs: &[PeerQualityReport]) {
    if legs.is_empty() {
        return;
    }
    let others: Vec<NodeId> = {
        let state = shared.state.read();
        let others = state.nodes.values();
        let others = others.filter(|node| node.up && node.id != shared.node);
        others.map(|node| node.id).collect()
    };
    for part in legs.chunks(LEGS_TOLD) {
        let message = PeerRelayMessage::Sound { legs: part.to_vec() };
        for node in &others {
            peer_relay::send(shared, *node, &message);
        }
    }
}

#[cfg(test)]
mod tests;
