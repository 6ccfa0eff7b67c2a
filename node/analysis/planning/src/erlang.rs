//! Steady-state queueing models: Erlang B (blocking), Erlang C (waiting) and Erlang A (waiting and abandonment).

use crate::limits::{BACKLOG_MAX, SERVERS_MAX};

/// Absorbs binary rounding errors before a head count is rounded.
const EPSILON: f64 = 1e-9;

#[derive(Clone, Copy, Debug)]
pub struct Load {
    pub calls_per_s: f64,
    /// The average handling time (AHT).
    pub handling_s: f64,
    /// The service level threshold.
    pub target_s: f64,
    /// The callers' mean patience for Erlang A; `None` for Erlang C.
    pub patience_s: Option<f64>,
}

/// The service achieved with a given number of agents. Ratios are of offered calls, from 0 to 1.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Service {
    /// Agents taking calls.
    pub agents: u32,
    /// Calls that find all agents busy.
    pub wait_probability: f64,
    /// Calls answered within the threshold.
    pub service_level: f64,
    /// Calls abandoned.
    pub abandoned: f64,
    /// The mean wait of all calls; `None` if the queue grows without bound.
    pub mean_wait_s: Option<f64>,
    /// The fraction of the agents' time spent on calls.
    pub occupancy: f64,
}

impl Load {
    pub fn erlangs(self) -> f64 {
        self.calls_per_s * self.handling_s
    }

    /// The service at the minimum staffing that meets the service level `goal`; `None` beyond [`SERVERS_MAX`].
    pub fn required_service(self, goal: f64) -> Option<Service> {
        min_servers(|agents| self.service(agents).service_level >= goal).map(|agents| self.service(agents))
    }

    pub fn service(self, agents: u32) -> Service {
        let (erlangs, servers) = (self.erlangs(), f64::from(agents));
        let idle = Service {
            agents,
            wait_probability: 0.0,
            service_level: 1.0,
            abandoned: 0.0,
            mean_wait_s: Some(0.0),
            occupancy: 0.0,
        };
        if erlangs <= 0.0 {
            return idle;
        }
        if let Some(patience_s) = self.patience_s {
            return self.with_abandonment(agents, patience_s);
        }
        if servers <= erlangs + EPSILON {
            return Service { wait_probability: 1.0, service_level: 0.0, mean_wait_s: None, occupancy: 1.0, ..idle };
        }
        let (blocked, occupancy) = (blocking(agents, erlangs), erlangs / servers);
        let wait_probability = blocked / (1.0 - occupancy * (1.0 - blocked));
        let drain_rate = (servers - erlangs) / self.handling_s;
        Service {
            wait_probability,
            service_level: 1.0 - wait_probability * (-drain_rate * self.target_s).exp(),
            mean_wait_s: Some(wait_probability / drain_rate),
            occupancy,
            ..idle
        }
    }

    /// Erlang A. Sums over the queue position of an arriving caller, with time in units of the mean patience.
    ///
    /// A caller at position k is answered with probability `capacity / (capacity + k)`, after exponential stages with
    /// the rates `capacity + 1` to `capacity + k`. The number of stages completed within the threshold has a negative
    /// binomial distribution.
    fn with_abandonment(self, agents: u32, patience_s: f64) -> Service {
        let capacity = f64::from(agents) * patience_s / self.handling_s;
        let (arrivals, threshold) = (self.calls_per_s * patience_s, self.target_s / patience_s);
        let mut weight = blocking(agents, self.erlangs());
        let (mut immediate, mut queued, mut lost, mut in_time) = (1.0 - weight, 0.0, 0.0, 0.0);
        let (mut log_mass, mut late) = (-(capacity + 1.0) * threshold, 0.0_f64);
        for position in (1..=2 * BACKLOG_MAX).map(f64::from) {
            let rate = capacity + position;
            late += log_mass.exp();
            queued += weight;
            lost += weight * position / rate;
            in_time += weight * capacity / rate * (1.0 - late).max(0.0);
            log_mass += (rate / position * -(-threshold).exp_m1()).ln();
            weight *= arrivals / rate;
            if weight <= queued * 1e-17 {
                break;
            }
            // Under overload the unnormalised weights would overflow.
            if weight > 1e100 {
                for sum in [&mut weight, &mut immediate, &mut queued, &mut lost, &mut in_time] {
                    *sum *= 1e-100;
                }
            }
        }
        let total = immediate + queued;
        let abandoned = lost / total;
        Service {
            agents,
            wait_probability: queued / total,
            service_level: (immediate + in_time) / total,
            abandoned,
            mean_wait_s: Some(abandoned * patience_s),
            occupancy: (self.erlangs() * (1.0 - abandoned) / f64::from(agents.max(1))).min(1.0),
        }
    }
}

/// Erlang B: the fraction of calls that find all channels busy.
pub fn blocking(channels: u32, erlangs: f64) -> f64 {
    if erlangs <= 0.0 {
        return 0.0;
    }
    (1..=channels).fold(1.0, |blocked, channel| erlangs * blocked / (f64::from(channel) + erlangs * blocked))
}

/// Binary search for the fewest servers that satisfy the monotonic `suffices`; `None` beyond [`SERVERS_MAX`].
pub fn min_servers(suffices: impl Fn(u32) -> bool) -> Option<u32> {
    let (mut low, mut high) = (0, 1);
    while !suffices(high) {
        if high == SERVERS_MAX {
            return None;
        }
        (low, high) = (high + 1, (2 * high).min(SERVERS_MAX));
    }
    while low < high {
        let middle = low + (high - low) / 2;
        if suffices(middle) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Some(high)
}

/// The agents to schedule so that `available` remain after shrinkage, a fraction below 1.
pub fn before_shrinkage(available: u32, shrinkage: f64) -> u32 {
    (f64::from(available) / (1.0 - shrinkage) - EPSILON).ceil() as u32
}

/// The agents available after shrinkage, rounded down.
pub fn after_shrinkage(scheduled: f64, shrinkage: f64) -> u32 {
    (scheduled * (1.0 - shrinkage) + EPSILON) as u32
}
