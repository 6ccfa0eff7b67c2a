//! Per-extension rate limits on this node, which contain the damage from a stolen password or a spoofed address.
//!
//! Each extension has separate budgets for calls, emergency calls, registrations and subscriptions. Part of each is
//! reserved for sources with little recent activity, so that the legitimate owner of a stolen password can still call.
//! Registration refreshes have their own budget per phone. A static device is identified only by its source address,
//! which can be spoofed; a spoofed INVITE is never followed by an ACK, so its unacknowledged calls are capped. Trunks
//! have a similar, higher cap.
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
struct Allowance {
    burst: u32,
    by_extension: Buckets<TenantKey<Extension>>,
    by_source: Buckets<(TenantKey<Extension>, IpAddr)>,
}

impl Allowance {
    fn new(burst: u32, every: Duration) -> Self {
        let most = limits::EXTENSIONS_COUNTED_MAX;
        Self {
            burst,
            by_extension: Buckets::new(most, every),
            by_source: Buckets::new(most, every * limits::EXTENSION_SOURCES),
        }
    }

    fn take(&mut self, extension: &TenantKey<Extension>, source: IpAddr, now: Instant) -> bool {
        let own = (extension.clone(), source);
        let is_quiet = self.by_source.try_acquire(own, limits::EXTENSION_FEW, now);
        // Busy sources cannot take the last quarter, so the owner of a stolen password can still get through.
        let kept = if is_quiet { 0 } else { self.burst / 4 };
        let limit = self.burst - kept;
        self.by_extension.try_acquire(extension.clone(), limit, now)
    }
}

/// A peer identified only by its address, whose unacknowledged calls are counted together.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Device {
    /// All static devices on a host.
    AnyAt(IpAddr),
    /// One static device.
    At(IpAddr, Extension),
    Trunk(TenantKey<TrunkName>),
}

pub struct ExtensionLimits {
    calls: Mutex<Allowance>,
    emergency_calls: Mutex<Allowance>,
    registrations: Mutex<Allowance>,
    subscriptions: Mutex<Allowance>,
    /// Registration refreshes, by Call-ID.
    refreshes: Mutex<Buckets<(TenantKey<Extension>, String)>>,
    /// Recently refused calls.
    refused: Mutex<Buckets<TenantKey<Extension>>>,
    /// Unacknowledged calls from static devices and trunks.
    unconfirmed: Arc<Mutex<HashMap<Device, usize>>>,
    /// RTP port pairs in use, by extension.
    ports: Pairs,
    /// RTP port pairs in use by emergency calls, which have a separate quota.
    emergency_ports: Pairs,
    /// This node's capacity in RTP port pairs.
    pairs: usize,
    /// The per-extension quota in port pairs.
    ports_max: AtomicUsize,
}

/// RTP port pairs in use, by extension.
type Pairs = Arc<Mutex<HashMap<TenantKey<Extension>, usize>>>;

/// Maximum calls per trunk and node that are ringing or awaiting an ACK; excess calls get 503. Only spoofed calls reach
/// this number, unless the trunk has more channels. The limit is lower if RTP ports are scarce.
const UNCONFIRMED_PER_TRUNK: usize = 500;

/// RTP port pairs per call: one for the caller, one for the callee.
const PORTS_PER_CALL: usize = 2;

/// One extension's quota of these port pairs.
fn share_of(pairs: usize) -> usize {
    (pairs * limits::EXTENSION_PORTS_PERCENT / 100).max(PORTS_PER_CALL)
}

/// RTP port pairs reserved for an extension's call, released on drop.
pub struct RtpPortPermit {
    taken: Pairs,
    extension: TenantKey<Extension>,
    pairs: usize,
}

/// A slot for an unacknowledged call from a static device or trunk, released on drop.
pub struct UnackedPermit {
    calls: Arc<Mutex<HashMap<Device, usize>>>,
    devices: Vec<Device>,
}

impl ExtensionLimits {
    /// `capacity` is the number of legs that this node can carry media for.
    pub fn new(pairs: usize) -> Self {
        let allowance = |burst, every| Mutex::new(Allowance::new(burst, every));
        let most = limits::EXTENSIONS_COUNTED_MAX;
        Self {
            calls: allowance(limits::EXTENSION_CALLS_BURST, limits::EXTENSION_CALL_EVERY),
            emergency_calls: allowance(limits::EXTENSION_CALLS_BURST, limits::EXTENSION_CALL_EVERY),
            registrations: allowance(limits::EXTENSION_REGISTERS_BURST, limits::EXTENSION_REGISTER_EVERY),
            subscriptions: allowance(limits::EXTENSION_SUBSCRIBES_BURST, limits::EXTENSION_SUBSCRIBE_EVERY),
            refreshes: Mutex::new(Buckets::new(most, limits::EXTENSION_REGISTER_EVERY * limits::EXTENSION_SOURCES)),
            refused: Mutex::new(Buckets::new(most, limits::REFUSED_FORGOTTEN_AFTER)),
            unconfirmed: Arc::default(),
            ports: Arc::default(),
            emergency_ports: Arc::default(),
            pairs,
            ports_max: AtomicUsize::new(share_of(pairs)),
        }
    }

    /// Sets the number of RTP port pairs per service address.
    pub fn set_port_pairs(&self, port_pairs: usize) {
        let most = share_of(port_pairs.min(self.pairs));
        self.ports_max.store(most, Ordering::Relaxed);
    }

    /// Counts a request against an extension's rate limit. Returns false if it is exceeded.
    pub fn admit_request(
        &self,
        begins: RateLimitedRequest,
        extension: &TenantKey<Extension>,
        source: IpAddr,
        now: Instant,
    ) -> bool {
        let allowance = match begins {
            RateLimitedRequest::Call => &self.calls,
            RateLimitedRequest::EmergencyCall => &self.emergency_calls,
            RateLimitedRequest::Registration => &self.registrations,
            RateLimitedRequest::Subscription => &self.subscriptions,
        };
        allowance.lock().take(extension, source_of(source), now)
    }

    /// Counts a refresh against the rate limit of one existing registration. Returns false if it is exceeded. The limit
    /// is separate so that others who register as the extension cannot make this phone's registration lapse.
    pub fn admit_refresh(&self, extension: &TenantKey<Extension>, call_id: &str, now: Instant) -> bool {
        let own = (extension.clone(), call_id.to_owned());
        let mut refreshes = self.refreshes.lock();
        refreshes.try_acquire(own, limits::EXTENSION_FEW, now)
    }

    /// Reserves RTP ports for another call from an extension with `live_calls` calls. `None` if that would exceed its
    /// quota. The ports count immediately, because many calls may arrive before the first is committed.
    pub fn admit_call(&self, extension: &TenantKey<Extension>, begun: usize) -> Option<RtpPortPermit> {
        let most = self.ports_max.load(Ordering::Relaxed);
        // Calls that failed over from another node hold no permit here, so the replicated count is checked too.
        let leaves_ports = (begun + 1) * PORTS_PER_CALL <= most;
        let ports = leaves_ports.then(|| self.reserve_ports(extension, PORTS_PER_CALL));
        ports.flatten()
    }

    /// Reserves RTP ports for an emergency call. The first [`EMERGENCY_CALLS`] on this node always get them; further
    /// ones are subject to the quota, so that a stolen password cannot exhaust the ports.
    pub fn admit_emergency(&self, extension: &TenantKey<Extension>) -> Option<RtpPortPermit> {
        let most = self.ports_max.load(Ordering::Relaxed);
        let most = most.max(EMERGENCY_CALLS * PORTS_PER_CALL);
        take(&self.emergency_ports, extension, (PORTS_PER_CALL, most))
    }

    /// Reserves additional RTP port pairs for an extension's call.
    pub fn reserve_ports(&self, extension: &TenantKey<Extension>, pairs: usize) -> Option<RtpPortPermit> {
        let most = self.ports_max.load(Ordering::Relaxed);
        take(&self.ports, extension, (pairs, most))
    }

    /// Counts a refused call that produced a CDR.
    pub fn record_rejection(&self, extension: TenantKey<Extension>, now: Instant) {
        let mut refused = self.refused.lock();
        refused.add(extension, limits::REFUSED_RECORDED, now);
    }

    /// Whether an extension has had so many calls refused that further ones need no CDR.
    pub fn is_rejected_often(&self, extension: &TenantKey<Extension>, now: Instant) -> bool {
        let refused = self.refused.lock();
        !refused.has_capacity(extension, limits::REFUSED_RECORDED, now)
    }

    /// Reserves a slot for a static device's call until its ACK. `None` at the limit.
    pub fn reserve_unacked_device(&self, host: IpAddr, device: &Extension) -> Option<UnackedPermit> {
        let own = Device::At(host, device.clone());
        self.await_ack_of(&[(Device::AnyAt(host), limits::UNCONFIRMED_PER_HOST), (own, limits::UNCONFIRMED_PER_DEVICE)])
    }

    /// Reserves a slot for a trunk call until its ACK. A carrier never has more calls than `channels`.
    pub fn reserve_unacked_trunk(&self, trunk: TenantKey<TrunkName>, channels: u32) -> Option<UnackedPermit> {
        self.await_ack_of(&[(Device::Trunk(trunk), self.places_over(channels))])
    }

    /// The unacknowledged call limit for a trunk with this many channels.
    fn places_over(&self, channels: u32) -> usize {
        let channels = usize::try_from(channels).unwrap_or(usize::MAX);
        let ports = self.ports_max.load(Ordering::Relaxed);
        channels.max(UNCONFIRMED_PER_TRUNK.min(ports))
    }

    /// Whether a trunk is above two thirds of its unacknowledged call limit.
    pub fn is_near_unacked_limit(&self, trunk: &TenantKey<TrunkName>, channels: u32) -> bool {
        let calls = self.unconfirmed.lock();
        let live = calls.get(&Device::Trunk(trunk.clone()));
        live.is_some_and(|live| 3 * live > 2 * self.places_over(channels))
    }

    /// Reserves a slot under each `(device, limit)`, or none if any is at its limit.
    fn await_ack_of(&self, devices: &[(Device, usize)]) -> Option<UnackedPermit> {
        let mut calls = self.unconfirmed.lock();
        let has_room = |(device, most): &(Device, usize)| calls.get(device).is_none_or(|live| live < most);
        if !devices.iter().all(has_room) {
            return None;
        }
        let devices: Vec<Device> = devices.iter().map(|(device, _)| device.clone()).collect();
        for device in &devices {
            *calls.entry(device.clone()).or_default() += 1;
        }
        drop(calls);
        let calls = Arc::clone(&self.unconfirmed);
        Some(UnackedPermit { calls, devices })
    }
}

/// Reserves port pairs for an extension, unless its total would exceed `max`.
fn take(all: &Pairs, extension: &TenantKey<Extension>, (pairs, most): (usize, usize)) -> Option<RtpPortPermit> {
    let mut taken = all.lock();
    let own = taken.get(extension).copied().unwrap_or_default() + pairs;
    if own > most {
        return None;
    }
    taken.insert(extension.clone(), own);
    drop(taken);
    Some(RtpPortPermit { taken: Arc::clone(all), extension: extension.clone(), pairs })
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
        release(&mut self.taken.lock(), &self.extension, self.pairs);
    }
}

impl UnackedPermit {
    /// The call's trunk; `None` for a static device.
    pub fn trunk(&self) -> Option<&TenantKey<TrunkName>> {
        self.devices.iter().find_map(|device| match device {
            Device::Trunk(trunk) => Some(trunk),
            Device::AnyAt(_) | Device::At(..) => None,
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
    fn a_stolen_password_begins_little_and_its_owner_can_call() {
        let extensions = ExtensionLimits::new(10_000);
        let start = Instant::now();
        for begins in [RateLimitedRequest::Call, RateLimitedRequest::EmergencyCall, RateLimitedRequest::Registration] {
            let begin = |name: &str, from, after_s| {
                let now = start + Duration::from_secs(after_s);
                extensions.admit_request(begins, &extension(name), host(from), now)
            };
            let at_once = (0..1_000).filter(|_| begin("1001", 66, 0)).count();
            assert!((5..100).contains(&at_once), "{begins:?}: {at_once}");
            assert!(begin("1001", 1, 0), "{begins:?} from the owner");
            assert!(begin("1002", 66, 0), "{begins:?} from another extension");
            let later = (0..1_000).filter(|_| begin("1001", 66, 10)).count();
            assert!((1..=20).contains(&later), "{begins:?}: {later}");
        }
    }

    #[test]
    fn refreshes_have_an_allowance_for_each_registration() {
        let (extensions, own, now) = (ExtensionLimits::new(10_000), extension("1001"), Instant::now());
        let register = |from| extensions.admit_request(RateLimitedRequest::Registration, &own, host(from), now);
        let begun = (1..=100).filter(|from| register(*from)).count();
        assert_eq!(begun, limits::EXTENSION_REGISTERS_BURST as usize);
        let refresh = |call_id: &str| extensions.admit_refresh(&own, call_id, now);
        let thief = (0..100).filter(|_| refresh("thief")).count();
        assert_eq!(thief, limits::EXTENSION_FEW as usize);
        assert!(refresh("owner"));
    }

    #[test]
    fn a_forged_device_holds_few_calls() {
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
        assert!(extensions.unconfirmed.lock().is_empty());
    }

    #[test]
    fn trunk_has_as_many_calls_without_ack_as_channels_or_more() {
        let extensions = ExtensionLimits::new(10_000);
        let trunk = |name: &str| (TenantId::from("t"), TrunkName::from(name));
        for (name, channels, most) in [("small", 30, UNCONFIRMED_PER_TRUNK), ("large", 900, 900)] {
            let calls = (0..2_000).map_while(|_| extensions.reserve_unacked_trunk(trunk(name), channels));
            let calls: Vec<_> = calls.collect();
            assert_eq!(calls.len(), most, "{name}");
        }
        assert!(extensions.unconfirmed.lock().is_empty());
        let few_ports = ExtensionLimits::new(180);
        let calls = (0..2_000).map_while(|_| few_ports.reserve_unacked_trunk(trunk("small"), 30));
        assert_eq!(calls.collect::<Vec<_>>().len(), 45);
    }

    #[test]
    fn refused_calls_are_recorded_until_there_were_many() {
        let extensions = ExtensionLimits::new(10_000);
        let (own, now) = (extension("1001"), Instant::now());
        let recorded = (0..100).take_while(|_| {
            let needs_record = !extensions.is_rejected_often(&own, now);
            extensions.record_rejection(own.clone(), now);
            needs_record
        });
        assert_eq!(recorded.count(), limits::REFUSED_RECORDED as usize);
        let later = now + Duration::from_secs(3_600);
        assert!(!extensions.is_rejected_often(&own, later));
    }

    #[test]
    fn an_extension_leaves_ports_where_few_files_may_be_open() {
        let own = extension("1001");
        let begun = |pairs| {
            let extensions = ExtensionLimits::new(pairs);
            let calls = (0..100).map_while(|_| extensions.admit_call(&own, 0));
            let calls: Vec<_> = calls.collect();
            assert!(extensions.admit_call(&extension("1002"), 0).is_some());
            calls.len()
        };
        // None of them is committed yet.
        assert_eq!([begun(180), begun(5_000), begun(4)], [22, 100, 1]);
        // Calls that failed over from another node count too.
        assert!(ExtensionLimits::new(180).admit_call(&own, 21).is_some());
        assert!(ExtensionLimits::new(180).admit_call(&own, 22).is_none());
    }

    #[test]
    fn an_extension_has_fewer_calls_where_ports_are_divided() {
        let (extensions, own) = (ExtensionLimits::new(180), extension("1001"));
        extensions.set_port_pairs(40);
        let calls = (0..100).map_while(|_| extensions.admit_call(&own, 0));
        assert_eq!(calls.collect::<Vec<_>>().len(), 5);
        extensions.set_port_pairs(5_000);
        assert!(extensions.admit_call(&own, 21).is_some(), "as before");
        assert!(extensions.admit_call(&own, 22).is_none());
    }

    #[test]
    fn many_emergency_calls_of_one_extension_leave_ports_to_others() {
        let extensions = ExtensionLimits::new(180);
        let begin = |name: &str| extensions.admit_emergency(&extension(name));
        // Ordinary calls do not use the emergency quota.
        let talks = (0..100).map_while(|_| extensions.admit_call(&extension("1001"), 0));
        let talks: Vec<_> = talks.collect();
        let calls: Vec<_> = (0..100).map_while(|_| begin("1001")).collect();
        assert_eq!((talks.len(), calls.len()), (22, 22));
        assert!(begin("1002").is_some());
        let few = ExtensionLimits::new(4);
        let calls = (0..100).map_while(|_| few.admit_emergency(&extension("1001")));
        assert_eq!(calls.collect::<Vec<_>>().len(), EMERGENCY_CALLS);
    }

    #[test]
    fn phones_that_ring_together_take_ports_too() {
        let (extensions, own) = (ExtensionLimits::new(180), extension("1001"));
        let call = extensions.admit_call(&own, 0);
        let phones: Vec<_> = (0..100).map_while(|_| extensions.reserve_ports(&own, 1)).collect();
        assert_eq!(phones.len(), 43);
        assert!(extensions.admit_call(&own, 1).is_none());
        drop(phones);
        assert!(extensions.admit_call(&own, 1).is_some());
        drop(call);
        assert!(extensions.ports.lock().is_empty());
    }
}
