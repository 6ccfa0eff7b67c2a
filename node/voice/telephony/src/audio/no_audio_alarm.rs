//! Raises an alarm when consecutive calls have no audio in either direction, as when a firewall drops all RTP. One-way
//! audio detection misses this, because both legs of each call are equally silent.
//!
//! A single silent call is not evidence of a fault: both phones may be muted, or a test tool may be exercising only the
//! signalling. The alarm therefore requires several silent calls from phones on several hosts, and any RTP that a node
//! receives resets its count. Phones are spread over several nodes, so every node tracks all calls in the cluster, and
//! the leader raises the alarm.
//!
//! The same alarm is raised for a trunk if consecutive calls have audio only from the internal party. Unlike the
//! per-call one-way audio alarm, it stays active until the carrier sends audio.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::call::quality::LiveQuality;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId, NodeId, TrunkName};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_sip::message::Uri;
use strowger_state::State;

use super::quality;
use crate::Shared;

/// Short, because people hang up quickly when they hear nothing.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Silent calls needed to raise the alarm.
const CALLS_MIN: usize = 3;
/// Distinct phone hosts needed among those calls. Signalling test tools run on only one or two.
const HOSTS_MIN: usize = 3;
/// The calls must fall within this window.
const WINDOW_MS: u64 = 600_000;
/// The alarm clears this long after the last silent call, even if no audio has been received.
const ALARM_TTL_MS: u64 = 86_400_000;
/// Only this many of the most recent calls are tracked.
const CALLS_MAX: usize = 64;
/// How long a carrier must be silent before its call counts. The delay allows time to detect whether the internal party
/// is silent too.
const CARRIER_SILENCE_MS: u64 = 3_000;
/// The key of the cluster-wide alarm.
const ALARM_KEY: &str = "talks";

/// A connected call in which neither far end ever sent audio.
struct SilentCall {
    node: NodeId,
    /// The Contact hosts of its phones.
    hosts: Vec<String>,
    last_seen: TimeMs,
}

/// A snapshot of the calls on all nodes.
#[derive(Default)]
struct Snapshot {
    silent: BTreeMap<CallId, SilentCall>,
    /// Nodes that have received RTP in the last few seconds.
    nodes_with_audio: BTreeSet<NodeId>,
    /// Connected trunk calls, each with whether the carrier sends audio. A call with a silent carrier is listed only if
    /// the internal party sends audio.
    trunk_calls: Vec<(TrunkName, CallId, bool)>,
}

/// Per trunk, the calls with no audio from the carrier since it last sent any, and when each was seen.
#[derive(Default)]
struct TrunkTracker(BTreeMap<TrunkName, BTreeMap<CallId, TimeMs>>);

impl TrunkTracker {
    fn update(&mut self, trunk_calls: &[(TrunkName, CallId, bool)], now: TimeMs) {
        for (name, call, _) in trunk_calls.iter().filter(|(.., has_audio)| !has_audio) {
            let calls = self.0.entry(name.clone()).or_default();
            calls.insert(*call, now);
            if calls.len() > CALLS_MAX {
                calls.pop_first();
            }
        }
        for (name, ..) in trunk_calls.iter().filter(|(.., has_audio)| *has_audio) {
            // Retain the entry, so that its alarm is cleared.
            self.0.entry(name.clone()).or_default().clear();
        }
        for calls in self.0.values_mut() {
            calls.retain(|_, at| now.distance(*at) < ALARM_TTL_MS);
        }
    }

    fn update_alarms(&self, alarms: &NodeAlarms, ports: &str, is_leader: bool) {
        for (name, calls) in &self.0 {
            if !is_leader || calls.len() < CALLS_MIN {
                alarms.clear(code::NO_AUDIO, name.as_str());
                continue;
            }
            let what = format!("the last {} calls on trunk {name} had no audio from the carrier", calls.len());
            let next = format!(
                "open {ports} (UDP) to the carrier in the firewall and forward them to the \
                 service addresses; behind NAT, set the public address under `[public]` in the \
                 site file"
            );
            alarms.critical(code::NO_AUDIO, name.as_str(), what, next);
        }
    }
}

/// Tracks silent calls. A node's calls are forgotten as soon as that node receives audio.
#[derive(Default)]
struct SilentCallTracker {
    calls: BTreeMap<CallId, SilentCall>,
}

impl SilentCallTracker {
    fn is_alarming(&self) -> bool {
        let hosts = self.calls.values().flat_map(|call| &call.hosts);
        let hosts: BTreeSet<&String> = hosts.collect();
        self.calls.len() >= CALLS_MIN && hosts.len() >= HOSTS_MIN
    }

    fn update(&mut self, snapshot: Snapshot, now: TimeMs) {
        let retention_ms = if self.is_alarming() { ALARM_TTL_MS } else { WINDOW_MS };
        self.calls.extend(snapshot.silent);
        self.calls.retain(|_, call| {
            !snapshot.nodes_with_audio.contains(&call.node) && now.distance(call.last_seen) < retention_ms
        });
        while self.calls.len() > CALLS_MAX {
            // Later calls have higher ids.
            self.calls.pop_first();
        }
    }

    fn update_alarm(&self, alarms: &NodeAlarms, ports: &str, is_leader: bool) {
        if !is_leader || !self.is_alarming() {
            return alarms.clear(code::NO_AUDIO, ALARM_KEY);
        }
        let nodes: BTreeSet<NodeId> = self.calls.values().map(|call| call.node).collect();
        let nodes: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
        let what =
            format!("no audio in either direction on the last {} calls on {}", self.calls.len(), nodes.join(", "));
        let next =
            format!("open {ports} (UDP) in the firewall, to and from the service addresses, for phones and carriers");
        alarms.critical(code::NO_AUDIO, ALARM_KEY, what, next);
    }
}

/// Describes the RTP port range for an alarm.
fn describe_ports(ports: Option<RangeInclusive<u16>>) -> String {
    ports.map_or_else(
        || "the `[listen] rtp` ports".to_owned(),
        |ports| format!("ports {} to {}", ports.start(), ports.end()),
    )
}

/// The trunk that carries a leg, if any.
fn trunk_of<'c>(call: &'c CallRow, leg: &'c LegRow) -> Option<&'c TrunkName> {
    match leg.transport_role() {
        LegRole::Trunk(name, _) => Some(name),
        LegRole::Caller => call.from.trunk.as_ref(),
        LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => None,
    }
}

fn contact_host(contact: &str) -> Option<String> {
    Uri::parse(contact).map(|uri| uri.host)
}

fn take_snapshot(state: &State, qualities: &HashMap<LegId, LiveQuality>) -> Snapshot {
    let mut snapshot = Snapshot::default();
    for call in state.calls.values() {
        let mut silent_legs = Vec::new();
        let (mut carriers, mut has_internal_party, mut is_internal_silent) = (Vec::new(), false, false);
        for leg in call.legs.iter().filter(|leg| leg.ended_at.is_none()) {
            let trunk = trunk_of(call, leg);
            has_internal_party |= trunk.is_none() && leg.answered_at.is_some();
            let Some(quality) = qualities.get(&leg.id) else {
                continue;
            };
            let cumulative = &quality.cumulative;
            let is_silent = cumulative.no_audio && cumulative.silent_ms >= CARRIER_SILENCE_MS;
            match trunk {
                Some(name) if cumulative.received.is_known() => carriers.push((name, true)),
                Some(name) if is_silent => carriers.push((name, false)),
                Some(_) => {}
                None => is_internal_silent |= quality.is_silent,
            }
            if quality.mos > 0 {
                snapshot.nodes_with_audio.insert(call.owner);
            } else if quality.is_silent && quality.cumulative.no_audio {
                silent_legs.push(leg);
            }
        }
        // If the internal party is silent too, this may be a signalling test.
        let should_report = |has_audio: bool| has_audio || has_internal_party && !is_internal_silent;
        let carriers = carriers.into_iter().filter(|(_, has_audio)| should_report(*has_audio));
        let trunk_calls = carriers.map(|(name, has_audio)| (name.clone(), call.id, has_audio));
        snapshot.trunk_calls.extend(trunk_calls);
        if silent_legs.len() < 2 {
            continue;
        }
        let contacts = silent_legs.iter().filter_map(|leg| leg.remote.as_deref());
        let silent_call = SilentCall {
            node: call.owner,
            hosts: contacts.filter_map(contact_host).collect(),
            last_seen: state.meta.now,
        };
        snapshot.silent.insert(call.id, silent_call);
    }
    snapshot
}

pub async fn run(shared: Arc<Shared>) {
    let (mut tracker, mut trunks) = (SilentCallTracker::default(), TrunkTracker::default());
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let qualities = quality::live_qualities(&shared);
        let (snapshot, now) = {
            let state = shared.state.read();
            (take_snapshot(&state, &qualities), state.meta.now)
        };
        trunks.update(&snapshot.trunk_calls, now);
        tracker.update(snapshot, now);
        let ports = describe_ports(shared.engine.port_partition(0, 1));
        let is_leader = shared.cluster.is_caught_up_leader();
        tracker.update_alarm(&shared.alarms, &ports, is_leader);
        trunks.update_alarms(&shared.alarms, &ports, is_leader);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000;

    /// A snapshot with one silent call between these hosts on a node.
    fn silent(call: u64, node: u64, hosts: [&str; 2], last_seen: TimeMs) -> Snapshot {
        let silent_call = SilentCall { node: NodeId(node), hosts: hosts.map(str::to_owned).to_vec(), last_seen };
        Snapshot { silent: [(CallId(call), silent_call)].into(), ..Snapshot::default() }
    }

    fn audio_on(node: u64) -> Snapshot {
        Snapshot { nodes_with_audio: [NodeId(node)].into(), ..Snapshot::default() }
    }

    fn raised_alarms(tracker: &SilentCallTracker) -> Vec<String> {
        let alarms = NodeAlarms::default();
        tracker.update_alarm(&alarms, &describe_ports(Some(20_000..=29_999)), true);
        let list = alarms.list().into_iter();
        list.map(|alarm| format!("{} {}; {}", alarm.code, alarm.what, alarm.next)).collect()
    }

    #[test]
    fn silent_calls_raise_an_alarm_until_audio_is_received() {
        let mut tracker = SilentCallTracker::default();
        for (call, node, hosts) in [(1, 1, ["a", "b"]), (2, 2, ["a", "c"]), (3, 1, ["b", "c"])] {
            assert!(raised_alarms(&tracker).is_empty(), "before call {call}");
            let at = TimeMs(call * 60 * SECOND);
            tracker.update(silent(call, node, hosts, at), at);
        }
        let night = TimeMs(10 * 3_600 * SECOND);
        tracker.update(Snapshot::default(), night);
        let all = raised_alarms(&tracker).join("\n");
        let what = "SW0644 no audio in either direction on the last 3 calls on node_1, node_2;";
        assert!(all.starts_with(what), "{all}");
        assert!(all.contains("ports 20000 to 29999 (UDP)"), "{all}");
        tracker.update(audio_on(3), night);
        assert_eq!(raised_alarms(&tracker).len(), 1, "audio on another node does not clear the alarm");
        tracker.update(audio_on(1), night);
        assert!(raised_alarms(&tracker).is_empty());
    }

    #[test]
    fn silent_carrier_raises_an_alarm_until_it_sends_audio() {
        let mut trunks = TrunkTracker::default();
        let alarms = NodeAlarms::default();
        let mut alarm_after = |call: u64, has_audio: bool| {
            let trunk_calls = [(TrunkName::from("telco"), CallId(call), has_audio)];
            trunks.update(&trunk_calls, TimeMs(call * 60 * SECOND));
            // The call has ended.
            trunks.update(&[], TimeMs(call * 61 * SECOND));
            trunks.update_alarms(&alarms, "ports 20000 to 29999", true);
            alarms.list().into_iter().next().map(|alarm| alarm.what)
        };
        assert_eq!([1, 2].map(|call| alarm_after(call, false)), [None, None]);
        let what = "the last 3 calls on trunk telco had no audio from the carrier";
        assert_eq!(alarm_after(3, false).as_deref(), Some(what));
        assert_eq!(alarm_after(4, true), None);
        assert_eq!(alarm_after(5, false), None, "the count starts over");
    }

    #[test]
    fn sporadic_silence_and_signalling_tests_raise_no_alarm() {
        let mut tracker = SilentCallTracker::default();
        for call in 1..=200 {
            let at = TimeMs(call * SECOND);
            tracker.update(silent(call, 1, ["caller", "called"], at), at);
        }
        assert!(raised_alarms(&tracker).is_empty(), "only two hosts");
        assert_eq!(tracker.calls.len(), CALLS_MAX);

        let mut tracker = SilentCallTracker::default();
        for (call, hosts) in [(1, ["a", "b"]), (2, ["c", "d"]), (3, ["e", "f"])] {
            let at = TimeMs(call * SECOND);
            tracker.update(silent(call, 1, hosts, at), at);
            tracker.update(audio_on(1), at);
        }
        assert!(raised_alarms(&tracker).is_empty(), "other calls had audio in between");
        for (call, hosts) in [(4, ["a", "b"]), (5, ["c", "d"]), (6, ["e", "f"])] {
            let at = TimeMs(call * WINDOW_MS);
            tracker.update(silent(call, 1, hosts, at), at);
        }
        assert!(raised_alarms(&tracker).is_empty(), "the calls are too far apart");
    }
}
