//! Reconstructs the calls of SIPp-simulated agents from SIPp's message log.

use std::collections::{BTreeMap, BTreeSet};

/// An agent's idle time between two calls.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Gap {
    /// When the next INVITE arrived, in Unix seconds.
    pub at: f64,
    /// Seconds since the end of the previous call.
    pub seconds: f64,
}

/// A call offered to an agent who was already on one.
#[derive(Clone, Debug, PartialEq)]
pub struct DoubleOffer {
    /// When it arrived, in Unix seconds.
    pub at: f64,
    /// The agent.
    pub agent: String,
}

/// The agents' side of a run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AgentCalls {
    /// The time from each agent's BYE to the next INVITE for that agent.
    pub gaps: Vec<Gap>,
    /// Calls offered to a busy agent.
    pub double_offers: Vec<DoubleOffer>,
    /// INVITEs, excluding retransmissions.
    pub offers: usize,
}

impl AgentCalls {
    /// Parses the log of [`crate::sipp::Running::messages`].
    pub fn parse(messages: &str) -> Self {
        let mut agent_calls = Self::default();
        let mut agent_of: BTreeMap<&str, &str> = BTreeMap::new();
        let mut free_since: BTreeMap<&str, f64> = BTreeMap::new();
        let mut live: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for line in messages.lines() {
            let fields: Vec<&str> = line.split('\t').map(str::trim).collect();
            let [_, _, at, direction, call, _, start_line, ..] = fields.as_slice() else {
                continue;
            };
            let Ok(at) = at.parse::<f64>() else {
                continue;
            };
            let method = start_line.split(' ').next().unwrap_or_default();
            if (*direction, method) == ("R", "INVITE") {
                let user = start_line.split("sip:").nth(1);
                let Some(agent) = user.and_then(|rest| rest.split('@').next()) else {
                    continue;
                };
                if agent_of.insert(call, agent).is_some() {
                    // A retransmission.
                    continue;
                }
                agent_calls.offers += 1;
                let calls = live.entry(agent).or_default();
                if !calls.is_empty() {
                    let agent = agent.to_owned();
                    agent_calls.double_offers.push(DoubleOffer { at, agent });
                }
                calls.insert(call);
                if let Some(since) = free_since.remove(agent) {
                    let seconds = at - since;
                    agent_calls.gaps.push(Gap { at, seconds });
                }
            } else if matches!((*direction, method), (_, "BYE") | ("R", "CANCEL"))
                && let Some(agent) = agent_of.get(call)
            {
                if let Some(calls) = live.get_mut(agent) {
                    calls.remove(call);
                }
                if *direction == "S" {
                    free_since.entry(agent).or_insert(at);
                }
            }
        }
        agent_calls
    }
}

/// The `q` quantile of `values`; NaN if there are none.
pub fn quantile(values: &[f64], q: f64) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    let index = (sorted.len() as f64 * q) as usize;
    let last = sorted.len().saturating_sub(1);
    sorted.get(index.min(last)).copied().unwrap_or(f64::NAN)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(at: f64, direction: &str, call: &str, start_line: &str) -> String {
        format!("2026-01-01\t10:00:00\t{at}\t{direction}\t{call}\tCSeq:1 X\t{start_line}\n")
    }

    #[test]
    fn gaps_and_double_offers_are_detected() {
        let invite = |agent: &str| format!("INVITE sip:{agent}@127.0.0.60:6060 SIP/2.0");
        let log = [
            line(1.0, "R", "a", &invite("s001")),
            line(1.5, "R", "a", &invite("s001")),
            line(2.0, "S", "a", "BYE sip:127.0.0.1 SIP/2.0"),
            line(2.25, "R", "b", &invite("s001")),
            line(2.5, "R", "c", &invite("s002")),
            line(2.75, "R", "d", &invite("s001")),
            line(3.0, "R", "b", "CANCEL sip:s001@127.0.0.60 SIP/2.0"),
        ]
        .concat();
        let agent_calls = AgentCalls::parse(&log);
        assert_eq!(agent_calls.offers, 4);
        let gap = Gap { at: 2.25, seconds: 0.25 };
        assert_eq!(agent_calls.gaps, [gap]);
        let double = DoubleOffer { at: 2.75, agent: "s001".to_owned() };
        assert_eq!(agent_calls.double_offers, [double]);
    }

    #[test]
    fn quantile_picks_an_existing_sample() {
        let values: Vec<f64> = (1..=100).map(f64::from).rev().collect();
        assert!((quantile(&values, 0.5) - 51.0).abs() < f64::EPSILON);
        assert!((quantile(&values, 1.0) - 100.0).abs() < f64::EPSILON);
        assert!(quantile(&[], 0.5).is_nan());
    }
}
