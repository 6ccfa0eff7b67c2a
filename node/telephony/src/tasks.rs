//! The supervised background tasks of telephony.

use std::net::SocketAddr;
use std::sync::Arc;

use crate::wake::WakeHub;
use crate::{
    Shared, addresses, bans, host, known, lamps, legs, logins, names, no_route, orphaned_legs,
    probes, quality, refusals, silence, sound, soundless,
};

impl Shared {
    /// Tasks of the instance that carries emergency calls without quorum have names of their own.
    pub(crate) fn task_name(&self, name: &str) -> String {
        let prefix = if self.is_local { "emergency-" } else { "" };
        format!("{prefix}{name}")
    }

    pub(crate) fn spawn<F>(
        self: &Arc<Self>,
        name: &str,
        start: impl Fn(Arc<Self>) -> F + Send + 'static,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        strowger_supervisor::spawn(&self.task_name(name), self, start);
    }

    /// Spawns a task that follows changes of the state.
    pub(crate) fn spawn_woken<F>(
        self: &Arc<Self>,
        name: &str,
        wakes: &WakeHub,
        start: impl Fn(Arc<Self>, WakeHub) -> F + Send + 'static,
    ) where
        F: Future<Output = ()> + Send + 'static,
    {
        let wakes = wakes.clone();
        self.spawn(name, move |shared| start(shared, wakes.clone()));
    }
}

pub(crate) fn start(shared: &Arc<Shared>, wakes: &WakeHub, name_servers: Vec<SocketAddr>) {
    shared.spawn_woken("dns", wakes, move |shared, wakes| {
        names::keep(shared, wakes, name_servers.clone())
    });
    shared.spawn_woken("service-addresses", wakes, addresses::keep);
    shared.spawn_woken("orphaned-legs", wakes, orphaned_legs::keep);
    shared.spawn_woken("blf", wakes, lamps::keep);
    shared.spawn_woken("bans", wakes, bans::keep);
    shared.spawn("prompts", sound::keep);
    shared.spawn("host-status", host::keep);
    shared.spawn("rtp-timeout", silence::keep);
    shared.spawn("caller-probes", legs::watch_callers);
    shared.spawn("dialog-rerouting", legs::watch_detours);
    shared.spawn("failover-preparation", legs::foresee);
    shared.spawn("srtp-keys", legs::watch_keys);
    shared.spawn("call-quality", quality::keep);
    shared.spawn("address-probes", probes::keep);
    shared.spawn("route-checks", no_route::keep);
    shared.spawn("one-way-audio", soundless::keep);
    shared.spawn("call-rejections", refusals::keep);
    shared.spawn("known-peers", known::keep);
    shared.spawn("failed-logins", logins::report);
    shared.spawn("address-retry", addresses::reconsider);
    shared.spawn("address-conflicts", addresses::judge);
}
