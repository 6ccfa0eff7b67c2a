//! Raises an alarm when consecutive calls have no audio in either direction, as when a firewall drops all RTP. One-way
//! audio detection does not catch this, because no single call looks wrong.
//!
//! One such call proves nothing: both phones may be muted, or a test tool may be exercising only the signalling. The
//! alarm therefore needs several calls from phones on several hosts, with no RTP received on the same node since.
//! Phones use the addresses of several nodes, so every node tracks all calls in the cluster; the leader raises the
//! alarm.
//!
//! A trunk gets the same alarm if consecutive calls have audio only from the internal party. A single such call raises
//! the one-way audio alarm while it lasts; this alarm stays until the carrier sends audio.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::call::quality::LiveQuality;
use strowger_model::call::{CallRow, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId, NodeId, TrunkName};
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::code;
use strowger_sip::message::Uri;
use strowger_state::State;

use super::quality;
use crate::Shared;

/// Short, because people hang up quickly when they hear nothing.
const LOOK: Duration = Duration::from_secs(2);
/// Silent calls needed to raise the alarm.
const TALKS_MIN: usize = 3;
/// Distinct phone hosts needed among those calls. Signalling test tools run on only one or two.
const HOSTS_MIN: usize = 3;
/// The calls must fall within this window.
const WITHIN_MS: u64 = 600_000;
/// The alarm clears this long after the last silent call, even if no audio has been received.
const STANDS_MS: u64 = 86_400_000;
/// Only this many of the most recent calls are tracked.
const TALKS_MAX: usize = 64;
/// After this long without audio from a carrier, silence from the other party would have been detected too.
const MISSED_MS: u64 = 3_000;
/// The key of the cluster-wide alarm.
const KEY: &str = "talks";

/// A connected call in which neither far end ever sent audio.
struct Talk {
    node: NodeId,
    /// The Contact hosts of its phones.
    phones: Vec<String>,
    at: TimeMs,
}

/// A snapshot of the calls on all nodes.
#[derive(Default)]
struct Seen {
    silent: BTreeMap<CallId, Talk>,
    /// Nodes that have received RTP in the last few seconds.
    heard: BTreeSet<NodeId>,
    /// Connected trunk calls, each with whether the carrier sends audio. If it does not, the internal party does.
    over: Vec<(TrunkName, CallId, bool)>,
}

/// Per trunk, the calls with no audio from the carrier since it last sent any, and when each was seen.
#[derive(Default)]
struct Carriers(BTreeMap<TrunkName, BTreeMap<CallId, TimeMs>>);

impl Carriers {
    fn note(&mut self, over: &[(TrunkName, CallId, bool)], now: TimeMs) {
        for (name, call, _) in over.iter().filter(|(.., is_heard)| !is_heard) {
            let talks = self.0.entry(name.clone()).or_default();
            talks.insert(*call, now);
            if talks.len() > TALKS_MAX {
                talks.pop_first();
            }
        }
        for (name, ..) in over.iter().filter(|(.., is_heard)| *is_heard) {
            // Retain the entry, so that its alarm is cleared.
            self.0.entry(name.clone()).or_default().clear();
        }
        for talks in self.0.values_mut() {
            talks.retain(|_, at| now.distance(*at) < STANDS_MS);
        }
    }

    fn tell(&self, conditions: &NodeAlarms, ports: &str, leads: bool) {
        for (name, talks) in &self.0 {
            if !leads || talks.len() < TALKS_MIN {
                conditions.clear(code::NO_SOUND, name.as_str());
                continue;
            }
            let what = format!("the last {} calls on trunk {name} had no audio from the carrier", talks.len());
            let next = format!(
                "open {ports} (UDP) to the carrier in the firewall and forward them to the \
                 service addresses; behind NAT, set the public address under `[public]` in the \
                 site file"
            );
            conditions.critical(code::NO_SOUND, name.as_str(), what, next);
        }
    }
}

/// Silent calls since their node last received audio.
#[derive(Default)]
struct Soundless {
    talks: BTreeMap<CallId, Talk>,
}

impl Soundless {
    fn stands(&self) -> bool {
        let phones = self.talks.values().flat_map(|talk| &talk.phones);
        let phones: BTreeSet<&String> = phones.collect();
        self.talks.len() >= TALKS_MIN && phones.len() >= HOSTS_MIN
    }

    fn note(&mut self, seen: Seen, now: TimeMs) {
        let kept_ms = if self.stands() { STANDS_MS } else { WITHIN_MS };
        self.talks.extend(seen.silent);
        self.talks.retain(|_, talk| !seen.heard.contains(&talk.node) && now.distance(talk.at) < kept_ms);
        while self.talks.len() > TALKS_MAX {
            // Later calls have higher ids.
            self.talks.pop_first();
        }
    }

    fn tell(&self, conditions: &NodeAlarms, ports: &str, leads: bool) {
        if !leads || !self.stands() {
            return conditions.clear(code::NO_SOUND, KEY);
        }
        let nodes: BTreeSet<NodeId> = self.talks.values().map(|talk| talk.node).collect();
        let nodes: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
        let what =
            format!("no audio in either direction on the last {} calls on {}", self.talks.len(), nodes.join(", "));
        let next =
            format!("open {ports} (UDP) in the firewall, to and from the service addresses, for phones and carriers");
        conditions.critical(code::NO_SOUND, KEY, what, next);
    }
}

/// Describes the RTP port range for an alarm.
fn named(ports: Option<RangeInclusive<u16>>) -> String {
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

fn host(contact: &str) -> Option<String> {
    Uri::parse(contact).map(|uri| uri.host)
}

fn look(state: &State, sounds: &HashMap<LegId, LiveQuality>) -> Seen {
    let mut seen = Seen::default();
    for call in state.calls.values() {
        let mut unheard = Vec::new();
        let (mut carriers, mut house, mut is_quiet) = (Vec::new(), false, false);
        for leg in call.legs.iter().filter(|leg| leg.ended_at.is_none()) {
            let trunk = trunk_of(call, leg);
            house |= trunk.is_none() && leg.answered_at.is_some();
            let Some(sound) = sounds.get(&leg.id) else {
                continue;
            };
            let so_far = &sound.so_far;
            let is_missed = so_far.no_sound && so_far.silent_ms >= MISSED_MS;
            match trunk {
                Some(name) if so_far.from.is_known() => carriers.push((name, true)),
                Some(name) if is_missed => carriers.push((name, false)),
                Some(_) => {}
                None => is_quiet |= sound.is_silent,
            }
            if sound.mos > 0 {
                seen.heard.insert(call.owner);
            } else if sound.is_silent && sound.so_far.no_sound {
                unheard.push(leg);
            }
        }
        // If the internal party is silent too, this may be a signalling test.
        let is_told = |is_heard: bool| is_heard || house && !is_quiet;
        let carriers = carriers.into_iter().filter(|(_, is_heard)| is_told(*is_heard));
        let over = carriers.map(|(name, is_heard)| (name.clone(), call.id, is_heard));
        seen.over.extend(over);
        if unheard.len() < 2 {
            continue;
        }
        let contacts = unheard.iter().filter_map(|leg| leg.remote.as_deref());
        let talk = Talk { node: call.owner, phones: contacts.filter_map(host).collect(), at: state.meta.now };
        seen.silent.insert(call.id, talk);
    }
    seen
}

pub async fn run(shared: Arc<Shared>) {
    let (mut soundless, mut carriers) = (Soundless::default(), Carriers::default());
    loop {
        tokio::time::sleep(LOOK).await;
        let sounds = quality::live_qualities(&shared);
        let (seen, now) = {
            let state = shared.state.read();
            (look(&state, &sounds), state.meta.now)
        };
        carriers.note(&seen.over, now);
        soundless.note(seen, now);
        let ports = named(shared.engine.port_partition(0, 1));
        let leads = shared.cluster.is_caught_up_leader();
        soundless.tell(&shared.conditions, &ports, leads);
        carriers.tell(&shared.conditions, &ports, leads);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000;

    /// A snapshot with one silent call between these hosts on a node.
    fn silent(call: u64, node: u64, phones: [&str; 2], at: TimeMs) -> Seen {
        let talk = Talk { node: NodeId(node), phones: phones.map(str::to_owned).to_vec(), at };
        Seen { silent: [(CallId(call), talk)].into(), ..Seen::default() }
    }

    fn heard(node: u64) -> Seen {
        Seen { heard: [NodeId(node)].into(), ..Seen::default() }
    }

    fn told(soundless: &Soundless) -> Vec<String> {
        let conditions = NodeAlarms::default();
        soundless.tell(&conditions, &named(Some(20_000..=29_999)), true);
        let list = conditions.list().into_iter();
        list.map(|one| format!("{} {}; {}", one.code, one.what, one.next)).collect()
    }

    #[test]
    fn talks_without_any_sound_are_told_until_somebody_is_heard() {
        let mut soundless = Soundless::default();
        for (call, node, phones) in [(1, 1, ["a", "b"]), (2, 2, ["a", "c"]), (3, 1, ["b", "c"])] {
            assert!(told(&soundless).is_empty(), "before call {call}");
            let at = TimeMs(call * 60 * SECOND);
            soundless.note(silent(call, node, phones, at), at);
        }
        let night = TimeMs(10 * 3_600 * SECOND);
        soundless.note(Seen::default(), night);
        let all = told(&soundless).join("\n");
        let what = "SW0644 no audio in either direction on the last 3 calls on node_1, node_2;";
        assert!(all.starts_with(what), "{all}");
        assert!(all.contains("ports 20000 to 29999 (UDP)"), "{all}");
        soundless.note(heard(3), night);
        assert_eq!(told(&soundless).len(), 1, "audio on another node does not clear the alarm");
        soundless.note(heard(1), night);
        assert!(told(&soundless).is_empty());
    }

    #[test]
    fn silent_carrier_is_told_until_it_is_heard() {
        let mut carriers = Carriers::default();
        let conditions = NodeAlarms::default();
        let mut told = |call: u64, is_heard: bool| {
            let over = [(TrunkName::from("telco"), CallId(call), is_heard)];
            carriers.note(&over, TimeMs(call * 60 * SECOND));
            // The call has ended.
            carriers.note(&[], TimeMs(call * 61 * SECOND));
            carriers.tell(&conditions, "ports 20000 to 29999", true);
            conditions.list().into_iter().next().map(|one| one.what)
        };
        assert_eq!([1, 2].map(|call| told(call, false)), [None, None]);
        let what = "the last 3 calls on trunk telco had no audio from the carrier";
        assert_eq!(told(3, false).as_deref(), Some(what));
        assert_eq!(told(4, true), None);
        assert_eq!(told(5, false), None, "the count starts over");
    }

    #[test]
    fn odd_silent_talks_and_tests_of_signalling_are_not_told() {
        let mut soundless = Soundless::default();
        for call in 1..=200 {
            let at = TimeMs(call * SECOND);
            soundless.note(silent(call, 1, ["caller", "called"], at), at);
        }
        assert!(told(&soundless).is_empty(), "only two hosts");
        assert_eq!(soundless.talks.len(), TALKS_MAX);

        let mut soundless = Soundless::default();
        for (call, phones) in [(1, ["a", "b"]), (2, ["c", "d"]), (3, ["e", "f"])] {
            let at = TimeMs(call * SECOND);
            soundless.note(silent(call, 1, phones, at), at);
            soundless.note(heard(1), at);
        }
        assert!(told(&soundless).is_empty(), "other calls had audio in between");
        for (call, phones) in [(4, ["a", "b"]), (5, ["c", "d"]), (6, ["e", "f"])] {
            let at = TimeMs(call * WITHIN_MS);
            soundless.note(silent(call, 1, phones, at), at);
        }
        assert!(told(&soundless).is_empty(), "the calls are too far apart");
    }
}
