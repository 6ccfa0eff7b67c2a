//! How many agents a queue needs, by the formula of A. K. Erlang for callers who wait (Erlang C).

use crate::limits;

/// The calls of a queue, and the service that it is to give.
#[derive(Clone, Copy, Debug)]
pub struct Load {
    /// Callers who come in a second.
    pub calls_per_s: f64,
    /// How long an agent is busy with one of them, in seconds.
    pub handling_s: f64,
    /// Wait within which callers are to be answered, in seconds.
    pub target_s: f64,
    /// The share of callers for whom that is to succeed, from 0 to 1.
    pub goal: f64,
}

/// The number of agents at work with whom the goal is reached; `None` if nobody calls, or if no number would do.
pub fn needed(load: Load) -> Option<u64> {
    let busy = load.calls_per_s * load.handling_s;
    if !(busy > 0.0 && busy.is_finite()) {
        return None;
    }
    // The share of callers who would find all agents busy if nobody waited (Erlang B).
    let mut turned_away = 1.0;
    for agents in 1..=limits::AGENTS_NEEDED_MAX {
        let all = f64::from(agents);
        turned_away = busy * turned_away / (all + busy * turned_away);
        if all <= busy {
            continue;
        }
        let wait = turned_away / (1.0 - busy / all * (1.0 - turned_away));
        let late = wait * (-(all - busy) * load.target_s / load.handling_s).exp();
        if 1.0 - late >= load.goal {
            return Some(u64::from(agents));
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn textbook_load_needs_the_agents_of_the_textbook() {
        // 100 calls of three minutes in half an hour, and 80 % within 20 s.
        let load = |calls: f64| Load {
            calls_per_s: calls / 1_800.0,
            handling_s: 180.0,
            target_s: 20.0,
            goal: 0.8,
        };
        for (calls, agents) in [(100.0, Some(14)), (20.0, Some(4)), (0.0, None)] {
            assert_eq!(needed(load(calls)), agents, "{calls} calls");
        }
        assert_eq!(needed(load(1e9)), None, "more than any centre has");
    }
}
