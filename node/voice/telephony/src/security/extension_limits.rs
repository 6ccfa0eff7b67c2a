//! Per-extension rate limits on this node, which contain the damage from a stolen password or a spoofed address.
//!
//! Each extension has separate budgets for calls, emergency calls, registrations and subscriptions. Part of each is
//! reserved for sources with little recent activity, so that the legitimate user can still call while an attacker
//! abuses the password. Registration refreshes have their own budget per phone.
//!
//! A static device is identified only by its source address, which can be spoofed. A spoofed INVITE is never followed
//! by an ACK, so a device's unacknowledged calls are capped. Trunks have a similar, higher cap.
//!
//! The node file's trusted networks are exempt, with one exception: an extension's RTP port quota applies regardless of
//! source.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use strowger_model::ids::{Extension, TenantKey, TrunkName};
use strowger_model::limits::EMERGENCY_CALLS;
use strowger_platform::rate_limit::{Buckets, source_of};

use crate::limits;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RateLimitedRequest {
    Call,
    EmergencyCall,
    /// A new or changed registration.
    Registration,
    /// A new or changed subscription.
    Subscription,
}

/// The rate limiter for one kind of request.
struct RateLimiter {
    burst: u32,
    by_extension: Buckets<TenantKey<Extension>>,
    by_source: Buckets<(TenantKey<Extension>, IpAddr)>,
}

impl RateLimiter {
    fn new(burst: u32, interval: Duration) -> Self {
        let max = limits::EXTENSIONS_TRACKED_MAX;
        Self {
            burst,
            by_extension: Buckets::new(max, interval),
            by_source: Buckets::new(max, interval * limits::EXTENSION_SOURCE_INTERVAL_FACTOR),
        }
    }

    fn try_acquire(&mut self, extension: &TenantKey<Extension>, source: IpAddr, now: Instant) -> bool {
        let key = (extension.clone(), source);
        let is_within_burst = self.by_source.try_acquire(key, limits::EXTENSION_SOURCE_BURST, now);
        // Busy sources cannot take the last quarter, so the owner of a stolen password can still get through.
        let reserved = if is_within_burst { 0 } else { self.burst / 4 };
        let limit = self.burst - reserved;
        self.by_extension.try_acquire(extension.clone(), limit, now)
    }
}

/// A peer identified only by its address, whose unacknowledged calls are counted together.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum UnackedSource {
    /// All static devices on a host.
    Host(IpAddr),
    /// One static device.
    Static(IpAddr, Extension),
    Trunk(TenantKey<TrunkName>),
}

pub struct ExtensionLimits {
    calls: Mutex<RateLimiter>,
    emergency_calls: Mutex<RateLimiter>,
    registrations: Mutex<RateLimiter>,
    subscriptions: Mutex<RateLimiter>,
    /// Registration refreshes, by Call-ID.
    refreshes: Mutex<Buckets<(TenantKey<Extension>, String)>>,
    /// Recently refused calls.
    refused: Mutex<Buckets<TenantKey<Extension>>>,
    /// Unacknowledged calls from static devices and trunks.
    unacked: Arc<Mutex<HashMap<UnackedSource, usize>>>,
    /// RTP port pairs in use, by extension.
    ports: PortUsage,
    /// RTP port pairs in use by emergency calls, which have a separate quota.
    emergency_ports: PortUsage,
    /// This node's capacity in RTP port pairs.
    capacity: usize,
    /// The per-extension quota in port pairs.
    ports_max: AtomicUsize,
}

/// RTP port pairs in use, by extension.
type PortUsage = Arc<Mutex<HashMap<TenantKey<Extension>, usize>>>;

/// Maximum calls per trunk and node that are ringing or awaiting an ACK; excess calls get 503. Only spoofed calls reach
/// this number, unless the trunk has more channels. The limit is lower if RTP ports are scarce.
const UNACKED_PER_TRUNK: usize = 500;

/// RTP port pairs per call: one for the caller, one for the callee.
const PORTS_PER_CALL: usize = 2;

/// The per-extension quota, given the total number of port pairs.
fn port_quota(pairs: usize) -> usize {
    (pairs * limits::EXTENSION_PORTS_PERCENT / 100).max(PORTS_PER_CALL)
}

/// RTP port pairs reserved for an extension's call, released on drop.
pub struct RtpPortPermit {
    usage: PortUsage,
    extension: TenantKey<Extension>,
    pairs: usize,
}

/// A slot for an unacknowledged call from a static device or trunk, released on drop.
pub struct UnackedPermit {
    calls: Arc<Mutex<HashMap<UnackedSource, usize>>>,
    devices: Vec<UnackedSource>,
}

impl ExtensionLimits {
    /// `capacity` is the number of legs that this node can carry media for.
    pub fn new(capacity: usize) -> Self {
        let limiter = |burst, interval| Mutex::new(RateLimiter::new(burst, interval));
        let max = limits::EXTENSIONS_TRACKED_MAX;
        Self {
            calls: limiter(limits::EXTENSION_CALLS_BURST, limits::EXTENSION_CALL_INTERVAL),
            emergency_calls: limiter(limits::EXTENSION_CALLS_BURST, limits::EXTENSION_CALL_INTERVAL),
            registrations: limiter(limits::EXTENSION_REGISTERS_BURST, limits::EXTENSION_REGISTER_INTERVAL),
            subscriptions: limiter(limits::EXTENSION_SUBSCRIBES_BURST, limits::EXTENSION_SUBSCRIBE_INTERVAL),
            refreshes: Mutex::new(Buckets::new(
                max,
                limits::EXTENSION_REGISTER_INTERVAL * limits::EXTENSION_SOURCE_INTERVAL_FACTOR,
            )),
            refused: Mutex::new(Buckets::new(max, limits::REFUSED_CDR_INTERVAL)),
            unacked: Arc::default(),
            ports: Arc::default(),
            emergency_ports: Arc::default(),
            capacity,
            ports_max: AtomicUsize::new(port_quota(capacity)),
        }
    }

    /// Sets the number of RTP port pairs per service address.
    pub fn set_port_pairs(&self, port_pairs: usize) {
        let max = port_quota(port_pairs.min(self.capacity));
        self.ports_max.store(max, Ordering::Relaxed);
    }

    /// Counts a request against an extension's rate limit. Returns false if it is exceeded.
    pub fn admit_request(
        &self,
        kind: RateLimitedRequest,
        extension: &TenantKey<Extension>,
        source: IpAddr,
        now: Instant,
    ) -> bool {
        let limiter = match kind {
            RateLimitedRequest::Call => &self.calls,
            RateLimitedRequest::EmergencyCall => &self.emergency_calls,
            RateLimitedRequest::Registration => &self.registrations,
            RateLimitedRequest::Subscription => &self.subscriptions,
        };
        limiter.lock().try_acquire(extension, source_of(source), now)
    }

    /// Counts a refresh against the rate limit of one existing registration. Returns false if it is exceeded. The limit
    /// is separate so that others who register as the extension cannot make this phone's registration lapse.
    pub fn admit_refresh(&self, extension: &TenantKey<Extension>, call_id: &str, now: Instant) -> bool {
        let key = (extension.clone(), call_id.to_owned());
        let mut refreshes = self.refreshes.lock();
        refreshes.try_acquire(key, limits::EXTENSION_SOURCE_BURST, now)
    }

    /// Reserves RTP ports for another call from an extension with `live_calls` calls. `None` if that would exceed its
    /// quota. The ports count immediately, because many calls may arrive before the first is committed.
    pub fn admit_call(&self, extension: &TenantKey<Extension>, live_calls: usize) -> Option<RtpPortPermit> {
        let max = self.ports_max.load(Ordering::Relaxed);
        // Calls that failed over from another node hold no permit here, so the replicated count is checked too.
        let is_within_quota = (live_calls + 1) * PORTS_PER_CALL <= max;
        let ports = is_within_quota.then(|| self.reserve_ports(extension, PORTS_PER_CALL));
        ports.flatten()
    }

    /// Reserves RTP ports for an emergency call. The first [`EMERGENCY_CALLS`] on this node always get them; further
    /// ones are subject to the quota, so that a stolen password cannot exhaust the ports.
    pub fn admit_emergency(&self, extension: &TenantKey<Extension>) -> Option<RtpPortPermit> {
        let max = self.ports_max.load(Ordering::Relaxed);
        let max = max.max(EMERGENCY_CALLS * PORTS_PER_CALL);
        reserve_pairs(&self.emergency_ports, extension, (PORTS_PER_CALL, max))
    }

    /// Reserves additional RTP port pairs for an extension's call.
    pub fn reserve_ports(&self, extension: &TenantKey<Extension>, pairs: usize) -> Option<RtpPortPermit> {
        let max = self.ports_max.load(Ordering::Relaxed);
        reserve_pairs(&self.ports, extension, (pairs, max))
    }

    /// Counts a refused call that produced a CDR.
    pub fn record_rejection(&self, extension: TenantKey<Extension>, now: Instant) {
        let mut refused = self.refused.lock();
        refused.add(extension, limits::REFUSED_CDRS_BURST, now);
    }

    /// Whether an extension has had so many calls refused that further ones need no CDR.
    pub fn is_rejected_often(&self, extension: &TenantKey<Extension>, now: Instant) -> bool {
        let refused = self.refused.lock();
        !refused.has_capacity(extension, limits::REFUSED_CDRS_BURST, now)
    }

    /// Reserves a slot for a static device's call until its ACK. `None` at the limit.
    pub fn reserve_unacked_device(&self, host: IpAddr, device: &Extension) -> Option<UnackedPermit> {
        let device_key = UnackedSource::Static(host, device.clone());
        self.reserve_unacked(&[
            (UnackedSource::Host(host), limits::UNCONFIRMED_PER_HOST),
            (device_key, limits::UNCONFIRMED_PER_DEVICE),
        ])
    }

    /// Reserves a slot for a trunk call until its ACK. A carrier never has more calls than `channels`.
    pub fn reserve_unacked_trunk(&self, trunk: TenantKey<TrunkName>, channels: u32) -> Option<UnackedPermit> {
        self.reserve_unacked(&[(UnackedSource::Trunk(trunk), self.trunk_unacked_limit(channels))])
    }

    /// The unacknowledged call limit for a trunk with this many channels.
    fn trunk_unacked_limit(&self, channels: u32) -> usize {
        let channels = usize::try_from(channels).unwrap_or(usize::MAX);
        let ports = self.ports_max.load(Ordering::Relaxed);
        channels.max(UNACKED_PER_TRUNK.min(ports))
    }

    /// Whether a trunk is above two thirds of its unacknowledged call limit.
    pub fn is_near_unacked_limit(&self, trunk: &TenantKey<TrunkName>, channels: u32) -> bool {
        let calls = self.unacked.lock();
        let live = calls.get(&UnackedSource::Trunk(trunk.clone()));
        live.is_some_and(|live| 3 * live > 2 * self.trunk_unacked_limit(channels))
    }

    /// Reserves a slot under each `(device, limit)`, or none if any is at its limit.
    fn reserve_unacked(&self, devices: &[(UnackedSource, usize)]) -> Option<UnackedPermit> {
        let mut calls = self.unacked.lock();
        let has_room = |(device, max): &(UnackedSource, usize)| calls.get(device).is_none_or(|live| live < max);
        if !devices.iter().all(has_room) {
            return None;
        }
        let devices: Vec<UnackedSource> = devices.iter().map(|(device, _)| device.clone()).collect();
        for device in &devices {
            *calls.entry(device.clone()).or_default() += 1;
        }
        drop(calls);
        let calls = Arc::clone(&self.unacked);
        Some(UnackedPermit { calls, devices })
    }
}

/// Reserves port pairs for an extension, unless its total would exceed `max`.
fn reserve_pairs(
    usage: &PortUsage,
    extension: &TenantKey<Extension>,
    (pairs, max): (usize, usize),
) -> Option<RtpPortPermit> {
    let mut counts = usage.lock();
    let total = counts.get(extension).copied().unwrap_or_default() + pairs;
    if total > max {
        return None;
    }
    counts.insert(extension.clone(), total);
    drop(counts);
    Some(RtpPortPermit { usage: Arc::clone(usage), extension: extension.clone(), pairs })
}

/// Decrements a count, and removes it at zero so that the table does not grow.
pub(super) fn release<K: Eq + std::hash::Hash>(counts: &mut HashMap<K, usize>, key: &K, amount: usize) {
    if let Some(count) = counts.get_mut(key) {
        *count -= amount;
        if *count == 0 {
            counts.remove(key);
        }
    }
}

impl Drop for RtpPortPermit {
    fn drop(&mut self) {
        release(&mut self.usage.lock(), &self.extension, self.pairs);
    }
}

impl UnackedPermit {
    /// The call's trunk; `None` for a static device.
    pub fn trunk(&self) -> Option<&TenantKey<TrunkName>> {
        self.devices.iter().find_map(|device| match device {
            UnackedSource::Trunk(trunk) => Some(trunk),
            UnackedSource::Host(_) | UnackedSource::Static(..) => None,
        })
    }
}

impl Drop for UnackedPermit {
    fn drop(&mut self) {
        let mut calls = self.calls.lock();
        for device in &self.devices {
            release(&mut calls, device, 1);
        }
    }
}

#[cfg(test)]
mod tests {
    use strowger_model::ids::TenantId;

    use super::*;

    fn extension(name: &str) -> TenantKey<Extension> {
        (TenantId::from("t"), Extension::from(name))
    }

    fn host(last: u8) -> IpAddr {
        IpAddr::from([192, 0, 2, last])
    }

    #[test]
    fn stolen_password_is_rate_limited_without_blocking_the_owner() {
        let extensions = ExtensionLimits::new(10_000);
        let start = Instant::now();
        for kind in [RateLimitedRequest::Call, RateLimitedRequest::EmergencyCall, RateLimitedRequest::Registration] {
            let admit = |name: &str, from, after_s| {
                let now = start + Duration::from_secs(after_s);
                extensions.admit_request(kind, &extension(name), host(from), now)
            };
            let burst = (0..1_000).filter(|_| admit("1001", 66, 0)).count();
            assert!((5..100).contains(&burst), "{kind:?}: {burst}");
            assert!(admit("1001", 1, 0), "{kind:?} from the owner");
            assert!(admit("1002", 66, 0), "{kind:?} from another extension");
            let later = (0..1_000).filter(|_| admit("1001", 66, 10)).count();
            assert!((1..=20).contains(&later), "{kind:?}: {later}");
        }
    }

    #[test]
    fn refreshes_are_rate_limited_per_registration() {
        let (extensions, key, now) = (ExtensionLimits::new(10_000), extension("1001"), Instant::now());
        let register = |from| extensions.admit_request(RateLimitedRequest::Registration, &key, host(from), now);
        let admitted = (1..=100).filter(|from| register(*from)).count();
        assert_eq!(admitted, limits::EXTENSION_REGISTERS_BURST as usize);
        let refresh = |call_id: &str| extensions.admit_refresh(&key, call_id, now);
        let thief = (0..100).filter(|_| refresh("thief")).count();
        assert_eq!(thief, limits::EXTENSION_SOURCE_BURST as usize);
        assert!(refresh("owner"));
    }

    #[test]
    fn unacked_calls_are_capped_per_device_and_host() {
        let extensions = ExtensionLimits::new(10_000);
        let call = |device: &str| extensions.reserve_unacked_device(host(60), &Extension::from(device));
        let mut held: Vec<_> = (0..100).filter_map(|_| call("b000")).collect();
        assert_eq!(held.len(), limits::UNCONFIRMED_PER_DEVICE);
        held.pop();
        held.extend(call("b000"));
        assert_eq!(held.len(), limits::UNCONFIRMED_PER_DEVICE, "after an ACK");
        held.extend((1..100).filter_map(|n| call(&format!("b{n:03}"))));
        assert_eq!(held.len(), limits::UNCONFIRMED_PER_HOST);
        let elsewhere = extensions.reserve_unacked_device(host(61), &Extension::from("b000"));
        assert!(elsewhere.is_some());
        held.clear();
        drop(elsewhere);
        assert!(extensions.unacked.lock().is_empty());
    }

    #[test]
    fn trunk_unacked_limit_is_at_least_its_channel_count() {
        let extensions = ExtensionLimits::new(10_000);
        let trunk = |name: &str| (TenantId::from("t"), TrunkName::from(name));
        for (name, channels, max) in [("small", 30, UNACKED_PER_TRUNK), ("large", 900, 900)] {
            let calls = (0..2_000).map_while(|_| extensions.reserve_unacked_trunk(trunk(name), channels));
            let calls: Vec<_> = calls.collect();
            assert_eq!(calls.len(), max, "{name}");
        }
        assert!(extensions.unacked.lock().is_empty());
        let few_ports = ExtensionLimits::new(180);
        let calls = (0..2_000).map_while(|_| few_ports.reserve_unacked_trunk(trunk("small"), 30));
        assert_eq!(calls.collect::<Vec<_>>().len(), 45);
    }

    #[test]
    fn cdrs_for_refused_calls_are_rate_limited() {
        let extensions = ExtensionLimits::new(10_000);
        let (key, now) = (extension("1001"), Instant::now());
        let recorded = (0..100).take_while(|_| {
            let needs_record = !extensions.is_rejected_often(&key, now);
            extensions.record_rejection(key.clone(), now);
            needs_record
        });
        assert_eq!(recorded.count(), limits::REFUSED_CDRS_BURST as usize);
        let later = now + Duration::from_secs(3_600);
        assert!(!extensions.is_rejected_often(&key, later));
    }

    #[test]
    fn port_quota_scales_with_node_capacity() {
        let key = extension("1001");
        let admitted = |pairs| {
            let extensions = ExtensionLimits::new(pairs);
            let calls = (0..100).map_while(|_| extensions.admit_call(&key, 0));
            let calls: Vec<_> = calls.collect();
            assert!(extensions.admit_call(&extension("1002"), 0).is_some());
            calls.len()
        };
        // None of them is committed yet.
        assert_eq!([admitted(180), admitted(5_000), admitted(4)], [22, 100, 1]);
        // Calls that failed over from another node count too.
        assert!(ExtensionLimits::new(180).admit_call(&key, 21).is_some());
        assert!(ExtensionLimits::new(180).admit_call(&key, 22).is_none());
    }

    #[test]
    fn port_quota_shrinks_when_ports_are_partitioned() {
        let (extensions, key) = (ExtensionLimits::new(180), extension("1001"));
        extensions.set_port_pairs(40);
        let calls = (0..100).map_while(|_| extensions.admit_call(&key, 0));
        assert_eq!(calls.collect::<Vec<_>>().len(), 5);
        extensions.set_port_pairs(5_000);
        assert!(extensions.admit_call(&key, 21).is_some(), "as before");
        assert!(extensions.admit_call(&key, 22).is_none());
    }

    #[test]
    fn emergency_calls_have_a_separate_port_quota() {
        let extensions = ExtensionLimits::new(180);
        let admit = |name: &str| extensions.admit_emergency(&extension(name));
        // Ordinary calls do not use the emergency quota.
        let ordinary = (0..100).map_while(|_| extensions.admit_call(&extension("1001"), 0));
        let ordinary: Vec<_> = ordinary.collect();
        let calls: Vec<_> = (0..100).map_while(|_| admit("1001")).collect();
        assert_eq!((ordinary.len(), calls.len()), (22, 22));
        assert!(admit("1002").is_some());
        let few = ExtensionLimits::new(4);
        let calls = (0..100).map_while(|_| few.admit_emergency(&extension("1001")));
        assert_eq!(calls.collect::<Vec<_>>().len(), EMERGENCY_CALLS);
    }

    #[test]
    fn forked_legs_count_against_the_port_quota() {
        let (extensions, key) = (ExtensionLimits::new(180), extension("1001"));
        let call = extensions.admit_call(&key, 0);
        let phones: Vec<_> = (0..100).map_while(|_| extensions.reserve_ports(&key, 1)).collect();
        assert_eq!(phones.len(), 43);
        assert!(extensions.admit_call(&key, 1).is_none());
        drop(phones);
        assert!(extensions.admit_call(&key, 1).is_some());
        drop(call);
        assert!(extensions.ports.lock().is_empty());
    }
}
