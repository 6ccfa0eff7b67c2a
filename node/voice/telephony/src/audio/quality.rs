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
use strowger_cluster::ticker;
use strowger_dialplan::party::party;
use strowger_media::LegStats;
use strowger_model::call::LegRole;
use strowger_model::call::quality::{
    LegQuality, LiveQuality, MeanAndWorst, QualityAccumulator, QualityInterval, RtcpReport,
};
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::{CallId, LegId, NodeId, TenantKey, TrunkName};
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::{code, printable};
use strowger_state::State;

use crate::Shared;
use crate::failover::peer_relay::{self, PeerRelayMessage};
use crate::legs::LegEntry;

/// How often silent legs are checked and new statistics are sent to the other nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A far end is flagged as silent after this long without RTP.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for a far end that has resumed after an earlier silence, since it may use silence suppression.
const DTX_SILENCE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a silence must last to count as one-way audio. The delay allows time to detect whether the other far end is
/// silent too.
const ONE_WAY_AFTER: Duration = Duration::from_millis(2_500);
/// Maximum concurrent per-call alarms. A node can report only a limited number of alarms, and others matter more.
const ONE_WAY_ALARMS_MAX: usize = 8;
/// Two seconds' worth of packets. If we send at least this many between two RTCP reports and the far end receives none,
/// it is considered to have no audio.
const PACKETS_SENT_MIN: u32 = 100;
/// How long a peer's statistics stay valid. They are refreshed every five seconds.
const PEER_REPORT_TTL: Duration = Duration::from_secs(12);
/// Legs per peer message: less than 64 kB.
const LEGS_PER_MESSAGE: usize = 128;
/// Maximum remote legs whose statistics are cached; more than the cluster can carry.
const REMOTE_LEGS_MAX: usize = 100_000;

/// How often the aggregate quality of the phones and of each trunk is evaluated.
const EVALUATION_INTERVAL: Duration = Duration::from_secs(60);
/// Many users are dissatisfied below this MOS (ITU-T G.109), in hundredths.
const POOR_MOS: u16 = 360;

/// The kinds of far end that have separate MOS histograms.
const KINDS: [&str; 2] = ["extension", "trunk"];

#[derive(Debug, Default)]
pub struct LegAudioMonitor {
    received: QualityAccumulator,
    sent: QualityAccumulator,
    /// MOS over the last five seconds; 0 if unknown.
    mos: u16,
    /// The counters five seconds ago, and at the far end's last RTCP report.
    last_stats: LegStats,
    last_report_stats: LegStats,
    rtcp_sent: Option<RtcpReport>,
    rtcp_received: Option<RtcpReport>,
    /// The single leg that this one is bridged to, and since when.
    partner: Option<(LegId, Instant)>,
    /// When RTP from the far end stopped.
    rtp_stopped_at: Option<Instant>,
    has_received_rtp: bool,
    /// RTP resumed after the leg was flagged as silent, which suggests silence suppression.
    uses_dtx: bool,
    /// The start of the current flagged silence, and the total of earlier ones.
    silent_since: Option<Instant>,
    silent_total: Duration,
    /// The far end's RTCP reports show that it receives no RTP.
    receives_nothing: bool,
    /// The statistics have changed since they were last sent to the other nodes.
    is_dirty: bool,
}

impl LegAudioMonitor {
    /// The monitor for a leg taken over from another node.
    pub fn resumed() -> Self {
        Self { has_received_rtp: true, ..Self::default() }
    }

    /// Records what is played to the far end from now on.
    pub fn set_audio(&mut self, audio: &Audio, now: Instant) {
        let partner = match audio {
            Audio::Bridge(other) => Some(*other),
            Audio::Mix(others) if others.len() == 1 => others.first().copied(),
            // The tone is short, and the mix resumes after it.
            Audio::ConferenceTone(..) => return,
            Audio::Mix(_)
            | Audio::Silence
            | Audio::Prompt(_)
            | Audio::Say(..)
            | Audio::Advert(_)
            | Audio::Whisper(_)
            | Audio::RecordingNotice(_)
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
        if self.partner() != partner {
            self.partner = partner.map(|other| (other, now));
        }
    }

    /// The leg that this one may be in conversation with.
    pub fn partner(&self) -> Option<LegId> {
        self.partner.map(|(leg, _)| leg)
    }

    /// Processes the engine's counters, and returns the receive statistics since the previous measurement.
    fn measure(&mut self, stats: &LegStats) -> Option<QualityInterval> {
        let inbound = inbound_interval(&self.last_stats, stats);
        self.last_stats = *stats;
        let mut outbound = None;
        if stats.remote_reports != self.last_report_stats.remote_reports {
            outbound = outbound_interval(&self.last_report_stats, stats);
            self.last_report_stats = *stats;
            self.receives_nothing = outbound.is_some_and(|interval| interval.lost == interval.packets);
        }
        if let Some(interval) = &inbound {
            self.received.add(interval);
            self.rtcp_sent = Some(RtcpReport::after(self.rtcp_sent, interval, saturating_u32(stats.packets_lost)));
        }
        if let Some(interval) = &outbound {
            self.sent.add(interval);
            self.rtcp_received = Some(RtcpReport::after(self.rtcp_received, interval, stats.remote_lost));
        }
        let scores = [inbound, outbound].map(|direction| direction.map(|interval| interval.mos()));
        self.mos = scores.into_iter().flatten().min().unwrap_or_default();
        self.is_dirty = true;
        inbound
    }

    /// Discards the counters for a period of fax transmission.
    fn skip_stats(&mut self, stats: &LegStats) {
        (self.last_stats, self.last_report_stats) = (*stats, *stats);
        self.receives_nothing = false;
    }

    pub fn on_rtp_stopped(&mut self, silence: Duration, packets_before: u64, now: Instant) {
        self.rtp_stopped_at = Some(now.checked_sub(silence).unwrap_or(now));
        self.has_received_rtp |= packets_before > 0;
    }

    pub fn on_rtp_resumed(&mut self, now: Instant) {
        self.uses_dtx |= self.silent_since.is_some();
        self.end_silence(now);
        self.rtp_stopped_at = None;
        self.has_received_rtp = true;
    }

    /// True if the leg needs periodic checks.
    pub fn needs_check(&self) -> bool {
        self.is_rtp_stopped() || self.silent_since.is_some() || self.receives_nothing
    }

    pub fn is_rtp_stopped(&self) -> bool {
        self.rtp_stopped_at.is_some()
    }

    /// True while the far end's RTCP reports show that it receives no RTP.
    pub fn reports_no_audio(&self) -> bool {
        self.receives_nothing
    }

    /// True if the far end has been silent for long enough to rule out a timing coincidence.
    pub fn is_no_audio_confirmed(&self, now: Instant) -> bool {
        let silent_since = self.silent_since;
        silent_since.is_some_and(|since| now.saturating_duration_since(since) >= ONE_WAY_AFTER)
    }

    /// Flags the far end as silent if its RTP has stopped for too long. `is_connected` says whether it is in
    /// conversation with its partner.
    pub fn check_no_audio(&mut self, is_connected: bool, now: Instant) {
        if !is_connected {
            self.end_silence(now);
            // Silence before the conversation starts does not count.
            self.partner = self.partner.map(|(leg, _)| (leg, now));
            return;
        }
        let (Some(stopped_at), Some((_, bridged_at))) = (self.rtp_stopped_at, self.partner) else {
            return;
        };
        let started = stopped_at.max(bridged_at);
        let timeout = if self.uses_dtx { DTX_SILENCE_TIMEOUT } else { SILENCE_TIMEOUT };
        let is_silent = now.saturating_duration_since(started) >= timeout;
        if is_silent && self.silent_since.is_none() {
            self.silent_since = Some(started);
            self.is_dirty = true;
        }
    }

    fn end_silence(&mut self, now: Instant) {
        if let Some(since) = self.silent_since.take() {
            self.silent_total += now.saturating_duration_since(since);
            self.is_dirty = true;
        }
    }

    /// Cumulative quality of the leg; `None` if nothing was measured.
    pub fn quality(&self, now: Instant) -> Option<LegQuality> {
        let silence = self.silent_since;
        let silence = silence.map_or(Duration::ZERO, |since| now.saturating_duration_since(since));
        let silence = self.silent_total + silence;
        let round_trips = [&self.received, &self.sent].map(QualityAccumulator::round_trip_ms);
        let mut round_trips = round_trips.into_iter().filter(|round_trip| *round_trip != MeanAndWorst::default());
        let quality = LegQuality {
            received: self.received.quality(),
            sent: self.sent.quality(),
            round_trip_ms: round_trips.next().unwrap_or_default(),
            silent_ms: u64::try_from(silence.as_millis()).unwrap_or(u64::MAX),
            no_audio: !silence.is_zero() && !self.has_received_rtp,
        };
        (quality != LegQuality::default()).then_some(quality)
    }

    /// The leg's current quality; `None` if nothing was measured.
    pub fn live_quality(&self, now: Instant) -> Option<LiveQuality> {
        let cumulative = self.quality(now)?;
        Some(LiveQuality {
            cumulative,
            mos: self.mos,
            is_silent: self.silent_since.is_some(),
            receives_nothing: self.receives_nothing && self.partner.is_some(),
            rtcp_sent: self.rtcp_sent,
            rtcp_received: self.rtcp_received,
        })
    }

    /// Like `live_quality`, but only if it has changed since it was last taken.
    pub fn take_update(&mut self, now: Instant) -> Option<LiveQuality> {
        let is_dirty = std::mem::take(&mut self.is_dirty);
        is_dirty.then(|| self.live_quality(now)).flatten()
    }
}

fn saturating_u32(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Receive statistics between two counter samples; `None` if no packets arrived.
fn inbound_interval(before: &LegStats, now: &LegStats) -> Option<QualityInterval> {
    let arrived = now.packets_received.saturating_sub(before.packets_received);
    let lost = now.packets_lost.saturating_sub(before.packets_lost);
    (arrived > 0).then(|| QualityInterval {
        packets: saturating_u32(arrived + lost),
        lost: saturating_u32(lost),
        jitter_us: now.jitter_us,
        round_trip_us: now.round_trip_us,
    })
}

/// The far end's receive statistics between two of its RTCP reports; `None` before the second report.
fn outbound_interval(before: &LegStats, now: &LegStats) -> Option<QualityInterval> {
    let expected = i64::from(now.remote_highest) - i64::from(before.remote_highest);
    let sent = saturating_u32(now.sent_when_reported.saturating_sub(before.sent_when_reported));
    let lost = now.remote_lost.saturating_sub(before.remote_lost);
    let (packets, lost) = match u32::try_from(expected) {
        _ if before.remote_reports == 0 => return None,
        Ok(0) if sent >= PACKETS_SENT_MIN => (sent, sent),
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
    pub affected: LegId,
}

/// Aggregate audio quality on this node, and the quality of legs on other nodes.
#[derive(Default)]
pub struct AudioQualityTracker {
    counts: Mutex<Counts>,
    remote_legs: Mutex<HashMap<LegId, (Instant, LiveQuality)>>,
}

#[derive(Default)]
struct Counts {
    /// Since startup, by kind of far end.
    scores: [MosHistogram; KINDS.len()],
    one_way: usize,
    /// The legs seen and the quality sampled in the current minute, by trunk. The `None` key covers all phones.
    minute: BTreeMap<Option<TenantKey<TrunkName>>, (BTreeSet<LegId>, QualitySample)>,
    has_phone_alarm: bool,
}

impl AudioQualityTracker {
    /// Counts five seconds of audio from a trunk, or else from a phone.
    fn count(&self, trunk: Option<TenantKey<TrunkName>>, leg: LegId, interval: &QualityInterval) {
        strowger_platform::resource_usage::count_rtp(interval.packets, interval.lost);
        let mos = interval.mos();
        let mut counts = self.counts.lock();
        let kind = usize::from(trunk.is_some());
        if let Some(histogram) = counts.scores.get_mut(kind) {
            histogram.add(interval, mos);
        }
        let (legs, sample) = counts.minute.entry(trunk).or_default();
        sample.legs += u32::from(legs.insert(leg));
        sample.intervals += 1;
        sample.poor += u32::from(mos < POOR_MOS);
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
    fn evaluate(&self, alarms: &NodeAlarms) -> Vec<(TenantKey<TrunkName>, QualitySample)> {
        let mut counts = self.counts.lock();
        let minute = std::mem::take(&mut counts.minute);
        let poor = minute.get(&None).and_then(|(_, sample)| sample.alarm_percent(counts.has_phone_alarm));
        counts.has_phone_alarm = poor.is_some();
        if let Some(percent) = poor {
            let what = format!("poor audio quality from phones: {percent} % of the last minute");
            let next = "check the network between the phones and this node, and the node's load";
            alarms.warning(code::POOR_AUDIO, "", what, next);
        } else {
            alarms.clear(code::POOR_AUDIO, "");
        }
        minute.into_iter().filter_map(|(trunk, (_, sample))| Some((trunk?, sample))).collect()
    }

    fn is_idle(&self) -> bool {
        let counts = self.counts.lock();
        counts.one_way == 0 && counts.minute.is_empty() && !counts.has_phone_alarm
    }

    pub fn merge_peer_reports(&self, legs: Vec<PeerQualityReport>, now: Instant) {
        let mut remote_legs = self.remote_legs.lock();
        for report in legs {
            if remote_legs.len() < REMOTE_LEGS_MAX || remote_legs.contains_key(&report.leg) {
                remote_legs.insert(report.leg, (now, report.quality));
            }
        }
    }

    fn evict_expired(&self, now: Instant) {
        let is_fresh = |at: Instant| now.saturating_duration_since(at) < PEER_REPORT_TTL;
        self.remote_legs.lock().retain(|_, (at, _)| is_fresh(*at));
    }
}

pub fn live_qualities(shared: &Shared) -> HashMap<LegId, LiveQuality> {
    let now = Instant::now();
    shared.quality.evict_expired(now);
    let remote_legs = shared.quality.remote_legs.lock();
    let mut all: HashMap<LegId, LiveQuality> = remote_legs.iter().map(|(leg, (_, quality))| (*leg, *quality)).collect();
    drop(remote_legs);
    all.extend(shared.legs.live_qualities(now));
    all
}

pub fn on_leg_stats(shared: &Shared, leg: LegId, stats: &LegStats) {
    let measure = |entry: &mut LegEntry| {
        if entry.has_fax() == Some(true) {
            entry.monitor.skip_stats(stats);
            return None;
        }
        entry.monitor.measure(stats)
    };
    let interval = shared.legs.with_entry(leg, measure).flatten();
    let Some((interval, call)) = interval.zip(shared.legs.call_of(leg)) else {
        return;
    };
    let trunk = {
        let state = shared.state.read();
        let call = state.calls.get(&call);
        call.and_then(|call| State::trunk_of(call, call.leg(leg)?))
    };
    // An agent's static device has an unnamed trunk.
    let trunk = trunk.filter(|(_, name)| !name.as_str().is_empty());
    shared.quality.count(trunk, leg, &interval);
}

/// Detects one-way audio, updates the alarms, and sends quality reports to the other nodes.
pub async fn run(shared: Arc<Shared>) {
    let mut interval = ticker::aligned_interval(POLL_INTERVAL);
    let mut alarmed = BTreeSet::new();
    let mut evaluated_at = Instant::now();
    loop {
        if shared.quality.is_idle() {
            shared.legs.wait_non_empty().await;
        }
        interval.tick().await;
        let now = Instant::now();
        let one_way = shared.legs.detect_one_way_audio(now);
        shared.quality.counts.lock().one_way = one_way.len();
        update_alarms(&shared, &one_way, &mut alarmed);
        broadcast_reports(&shared, &shared.legs.take_quality_updates(now));
        if now.saturating_duration_since(evaluated_at) >= EVALUATION_INTERVAL {
            evaluated_at = now;
            for (trunk, sample) in shared.quality.evaluate(&shared.alarms) {
                shared.send_hint(ActorId::Trunk(trunk), Hint::Quality(shared.node, sample));
            }
            shared.quality.evict_expired(now);
        }
    }
}

/// Raises an alarm for each call with one-way audio, and clears those that have recovered or ended.
fn update_alarms(shared: &Shared, one_way: &[OneWayAudio], alarmed: &mut BTreeSet<CallId>) {
    let alarms = &shared.alarms;
    alarmed.retain(|call| {
        let is_active = one_way.iter().any(|audio| audio.call == *call);
        if !is_active {
            alarms.clear(code::ONE_WAY_AUDIO, &call.to_string());
        }
        is_active
    });
    for audio in one_way {
        if alarmed.len() >= ONE_WAY_ALARMS_MAX {
            return;
        }
        if alarmed.contains(&audio.call) {
            continue;
        }
        let Some(what) = describe(&shared.state.read(), audio) else {
            continue;
        };
        alarmed.insert(audio.call);
        let call = audio.call.to_string();
        let next = format!("check whether the phone is muted; `strowger call show {call}`");
        alarms.warning(code::ONE_WAY_AUDIO, call, what, next);
    }
}

fn describe(state: &State, audio: &OneWayAudio) -> Option<String> {
    let call = state.calls.get(&audio.call)?;
    let name = |leg: LegId| {
        let leg = call.leg(leg)?;
        let mut party = party(&call.from.number, &leg.role);
        // Operators know an agent by name and extension, not by ID.
        if matches!(leg.role, LegRole::Agent(_)) {
            let endpoint = state.endpoint_at(call, leg);
            match (endpoint.name.as_str(), endpoint.number.as_str()) {
                (_, "") => {}
                ("", number) => number.clone_into(&mut party),
                (name, number) => party = format!("{name} ({number})"),
            }
        }
        Some(printable(&party))
    };
    let affected = name(audio.affected)?;
    Some(match audio.silent {
        Some(silent) => format!("no audio from {}: {affected} hears nothing", name(silent)?),
        None => format!("{affected} hears nothing: no audio reaches that phone"),
    })
}

fn broadcast_reports(shared: &Shared, legs: &[PeerQualityReport]) {
    if legs.is_empty() {
        return;
    }
    let peers: Vec<NodeId> = {
        let state = shared.state.read();
        let peers = state.nodes.values();
        let peers = peers.filter(|node| node.up && node.id != shared.node);
        peers.map(|node| node.id).collect()
    };
    for batch in legs.chunks(LEGS_PER_MESSAGE) {
        let message = PeerRelayMessage::Quality { legs: batch.to_vec() };
        for node in &peers {
            peer_relay::send(shared, *node, &message);
        }
    }
}

#[cfg(test)]
mod tests;
