//! RTP latching: selects the far end's source address. The SDP address is accepted immediately, any other only after
//! several packets.
//!
//! This supports symmetric RTP (RFC 4961) behind NAT without letting a third party hijack the stream: media is
//! exchanged only with the hosts in [`AllowedHosts`], and only their port is learnt. A latched source is kept until
//! signalling provides a new remote address, however long the far end is silent.
//!
//! There are two exceptions. A packet from the SDP address replaces a learnt source. The latch also follows a NAT
//! rebinding, recognised by many consecutive packets from a new source and none from the old one. The new source must
//! be on the same host, or on the host that signalling has moved to.
//!
//! For browsers, only ICE connectivity checks select the address.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};

use crate::limits;
use crate::types::{AllowedHosts, LegMedia};

#[derive(Debug)]
pub(crate) struct RtpLatch {
    /// The latest address from the far end's SDP.
    sdp_address: Option<SocketAddr>,
    /// The host that the leg's signalling comes from.
    signalling: Option<IpAddr>,
    /// The latched host at the time when the signalling address changed. Media may keep coming from it, for example
    /// behind a dual-WAN router.
    previous_host: Option<IpAddr>,
    allowed_hosts: AllowedHosts,
    latched: Option<SocketAddr>,
    /// The last host that sent RTP or RTCP, which proves that it takes part in the call.
    verified_host: Option<IpAddr>,
    /// The latest unlatched source and its count of consecutive packets.
    candidate: Option<(SocketAddr, u32)>,
    /// The far end uses ICE and encrypts all its media.
    uses_ice: bool,
    /// ICE has nominated the latched address.
    is_nominated: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LatchVerdict {
    /// From the latched source.
    Accept,
    /// This packet latched its source.
    Latched,
    /// Not enough packets from this source yet: drop it, but do not count it as foreign.
    Wait,
    /// From a third party.
    Foreign,
}

impl RtpLatch {
    pub(crate) fn new() -> Self {
        Self {
            sdp_address: None,
            signalling: None,
            previous_host: None,
            allowed_hosts: AllowedHosts::Unconfirmed,
            latched: None,
            verified_host: None,
            candidate: None,
            uses_ice: false,
            is_nominated: false,
        }
    }

    /// Switches to ICE: checks select the address, and only authenticated packets reach the latch.
    pub(crate) fn enable_ice(&mut self) {
        self.uses_ice = true;
    }

    /// Handles a successful ICE connectivity check. Until an address is nominated, the most recently checked one is
    /// used, because some browsers never nominate again after a failover.
    pub(crate) fn on_ice_check(&mut self, source: SocketAddr, is_nominated: bool) {
        if is_nominated || !self.is_nominated {
            self.latched = Some(canonical(source));
        }
        self.is_nominated |= is_nominated;
    }

    /// Applies the far end's SDP. Returns true if latching restarts.
    ///
    /// An SDP without an address (`c=0.0.0.0`, RFC 2543 hold) changes nothing: the far end may send music on hold, and
    /// later resumes from its old address.
    pub(crate) fn apply_sdp(&mut self, media: &LegMedia) -> bool {
        let signalling = media.signalling.map(|ip| ip.to_canonical());
        if signalling != self.signalling {
            self.previous_host = self.latched.map(|source| source.ip());
        }
        self.signalling = signalling;
        self.allowed_hosts = media.allowed_hosts;
        if self.uses_ice {
            return false;
        }
        let remote = media.remote.map(canonical);
        let moved = remote.is_some() && remote != self.sdp_address;
        // The far end may be silent after a failover, and throttling it would cut off the audio of an established call.
        if media.is_resumed && self.sdp_address.is_none() {
            self.verified_host = remote.map(|address| address.ip());
        }
        self.sdp_address = remote.or(self.sdp_address);
        let disallowed = self.latched.is_some_and(|source| !self.allows(source));
        if moved || disallowed {
            self.latched = None;
            self.previous_host = None;
            self.candidate = None;
        }
        moved || disallowed
    }

    /// Checks the source of a valid RTP packet.
    pub(crate) fn check_source(&mut self, source: SocketAddr, latch_packets: u32) -> LatchVerdict {
        let source = canonical(source);
        if self.latched == Some(source) {
            // The latched port is still in use, so packets from another port are not a NAT rebinding.
            self.candidate = None;
            return LatchVerdict::Accept;
        }
        if self.uses_ice {
            // After a failover, media arrives before the next check.
            return match self.latched {
                Some(_) => LatchVerdict::Accept,
                None => self.latch(source),
            };
        }
        if !self.allows(source) {
            return LatchVerdict::Foreign;
        }
        if self.sdp_address.is_some_and(|address| is_same_address(address, source)) {
            return self.latch(source);
        }
        let (needed, verdict) = match self.latched {
            Some(latched) if latched.ip() != source.ip() && self.previous_host.is_none() => {
                return LatchVerdict::Foreign;
            }
            Some(_) => (limits::NAT_REBIND_PACKETS, LatchVerdict::Foreign),
            None => (latch_packets, LatchVerdict::Wait),
        };
        let count = match self.candidate {
            Some((candidate, count)) if candidate == source => count.saturating_add(1),
            _ => 1,
        };
        if count >= needed {
            return self.latch(source);
        }
        self.candidate = Some((source, count));
        verdict
    }

    /// The outbound destination: the latched source, or else the SDP address.
    pub(crate) fn target(&self) -> Option<SocketAddr> {
        let sdp_address = self.sdp_address.filter(|address| self.is_allowed_host(address.ip()));
        let address = self.latched.or(sdp_address);
        address.filter(|_| !self.is_unconfirmed())
    }

    pub(crate) fn latched_source(&self) -> Option<SocketAddr> {
        self.latched
    }

    /// True while nothing may be sent because the caller has not acknowledged our answer.
    pub(crate) fn is_unconfirmed(&self) -> bool {
        self.allowed_hosts == AllowedHosts::Unconfirmed
    }

    /// True while media goes to an SDP address from which nothing has been received.
    pub(crate) fn is_target_unverified(&self) -> bool {
        let sdp_host = self.sdp_address.map(|address| address.ip());
        let is_unlatched = self.latched.is_none() && !self.uses_ice;
        let is_verified = sdp_host == self.signalling || sdp_host == self.verified_host;
        self.allowed_hosts == AllowedHosts::UnverifiedSdp && is_unlatched && !is_verified
    }

    /// Marks the sender of an RTCP report as verified.
    pub(crate) fn on_rtcp(&mut self, host: IpAddr) {
        self.verified_host = Some(host.to_canonical());
    }

    /// A pre-check of the source that does not update the latch.
    pub(crate) fn is_allowed_source(&self, source: SocketAddr) -> bool {
        let source = canonical(source);
        self.uses_ice || self.latched == Some(source) || self.allows(source)
    }

    /// True for a source that the far end may use.
    fn allows(&self, source: SocketAddr) -> bool {
        self.is_allowed_host(source.ip()) || self.is_unbound_local_socket(source)
    }

    /// True for a host that this leg may exchange media with.
    fn is_allowed_host(&self, ip: IpAddr) -> bool {
        self.hosts().any(|host| host == ip)
    }

    /// True for a local process that advertises one of this host's addresses in its SDP without binding to it. Its
    /// packets come from 127.0.0.1, with the SDP's port.
    fn is_unbound_local_socket(&self, source: SocketAddr) -> bool {
        let port = self.sdp_address.map(|address| address.port());
        source.ip() == IpAddr::V4(Ipv4Addr::LOCALHOST)
            && port == Some(source.port())
            && self.hosts().any(is_local_address)
    }

    fn hosts(&self) -> impl Iterator<Item = IpAddr> {
        let trusts_sdp = matches!(self.allowed_hosts, AllowedHosts::Sdp | AllowedHosts::UnverifiedSdp);
        let sdp_address = self.sdp_address.filter(|_| trusts_sdp);
        let previous_host = self.previous_host.filter(|_| trusts_sdp);
        [self.signalling, previous_host, sdp_address.map(|address| address.ip())].into_iter().flatten()
    }

    fn latch(&mut self, source: SocketAddr) -> LatchVerdict {
        // Once media has followed signalling, the old host must not be able to take the stream back.
        self.previous_host.take_if(|host| *host != source.ip());
        self.latched = Some(source);
        self.verified_host = Some(source.ip());
        self.candidate = None;
        LatchVerdict::Latched
    }
}

/// True for an address of this host.
fn is_local_address(host: IpAddr) -> bool {
    let ipv4_of = |interface: InterfaceAddress| {
        let address = interface.address?;
        Some(IpAddr::V4(address.as_sockaddr_in()?.ip()))
    };
    let mut interfaces = getifaddrs().into_iter().flatten();
    host.is_ipv4() && (host.is_loopback() || interfaces.any(|address| ipv4_of(address) == Some(host)))
}

/// Converts an IPv4-mapped IPv6 address to IPv4.
fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some() => SocketAddr::new(address.ip().to_canonical(), address.port()),
        _ => address,
    }
}

/// Compares host and port only: an IPv6 source may have a scope ID, which SDP lacks.
fn is_same_address(address: SocketAddr, other: SocketAddr) -> bool {
    (address.ip(), address.port()) == (other.ip(), other.port())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Codec;

    const LATCH: u32 = 5;

    fn addr(host: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, host], port))
    }

    /// A leg signalled by host 1 whose SDP names `remote`.
    fn media(remote: SocketAddr, allowed_hosts: AllowedHosts) -> LegMedia {
        LegMedia { signalling: Some(addr(1, 0).ip()), allowed_hosts, ..LegMedia::new(remote, Codec::Pcmu) }
    }

    fn new_latch(remote: SocketAddr, allowed_hosts: AllowedHosts) -> RtpLatch {
        let mut latch = RtpLatch::new();
        assert!(latch.apply_sdp(&media(remote, allowed_hosts)));
        latch
    }

    /// The verdict on the last of `packets` packets.
    fn check(latch: &mut RtpLatch, source: SocketAddr, packets: u32) -> LatchVerdict {
        let verdicts = (0..packets).map(|_| latch.check_source(source, LATCH));
        verdicts.last().expect("packets")
    }

    #[test]
    fn sdp_source_latches_immediately_and_others_are_foreign() {
        let mut latch = new_latch(addr(9, 1), AllowedHosts::Sdp);
        assert_eq!(latch.target(), Some(addr(9, 1)));
        assert_eq!(check(&mut latch, addr(9, 1), 1), LatchVerdict::Latched);
        assert_eq!(check(&mut latch, addr(9, 1), 1), LatchVerdict::Accept);
        assert_eq!(check(&mut latch, addr(9, 2), 10), LatchVerdict::Foreign);
        assert_eq!(check(&mut latch, addr(1, 1), 100), LatchVerdict::Foreign);
        let unchanged = media(addr(9, 1), AllowedHosts::Sdp);
        assert!(!latch.apply_sdp(&unchanged), "the same remote changes nothing");
        assert_eq!(check(&mut latch, addr(9, 1), 1), LatchVerdict::Accept);
    }

    #[test]
    fn third_party_host_is_never_accepted() {
        for allowed_hosts in [AllowedHosts::Sdp, AllowedHosts::Signalling, AllowedHosts::Unconfirmed] {
            for remote in [addr(1, 7), addr(9, 7), "192.168.1.5:4000".parse().expect("valid address")] {
                let mut latch = new_latch(remote, allowed_hosts);
                assert_eq!(check(&mut latch, addr(66, 7), 1_000), LatchVerdict::Foreign);
                assert_ne!(latch.target(), Some(addr(66, 7)));
            }
        }
    }

    #[test]
    fn sdp_host_is_unverified_until_it_sends() {
        assert!(!new_latch(addr(1, 7), AllowedHosts::UnverifiedSdp).is_target_unverified());
        assert!(!new_latch(addr(9, 7), AllowedHosts::Sdp).is_target_unverified());
        let mut latch = new_latch(addr(9, 7), AllowedHosts::UnverifiedSdp);
        assert!(latch.is_target_unverified());
        assert_eq!(latch.target(), Some(addr(9, 7)));
        check(&mut latch, addr(9, 7), 1);
        assert!(!latch.is_target_unverified());
        latch.apply_sdp(&media(addr(9, 8), AllowedHosts::UnverifiedSdp));
        assert!(!latch.is_target_unverified(), "only the port changed");
        latch.apply_sdp(&media(addr(66, 7), AllowedHosts::UnverifiedSdp));
        assert!(latch.is_target_unverified(), "the SDP host changed");
        latch.on_rtcp(addr(9, 7).ip());
        assert!(latch.is_target_unverified(), "RTCP from another host");
        latch.on_rtcp(addr(66, 8).ip());
        assert!(!latch.is_target_unverified(), "RTCP verifies a receive-only host");
    }

    #[test]
    fn silent_far_end_stays_verified_after_failover() {
        let mut latch = RtpLatch::new();
        let resumed = |remote| LegMedia { is_resumed: true, ..media(remote, AllowedHosts::UnverifiedSdp) };
        latch.apply_sdp(&resumed(addr(9, 7)));
        assert!(!latch.is_target_unverified());
        latch.apply_sdp(&resumed(addr(66, 7)));
        assert!(latch.is_target_unverified(), "the SDP host changed");
    }

    #[test]
    fn nat_port_latches_after_five_consecutive_packets() {
        let mut latch = new_latch("192.168.1.5:4000".parse().expect("valid address"), AllowedHosts::Sdp);
        assert_eq!(check(&mut latch, addr(1, 2), 4), LatchVerdict::Wait);
        assert_eq!(check(&mut latch, addr(1, 3), 1), LatchVerdict::Wait, "the count restarts");
        assert_eq!(check(&mut latch, addr(1, 2), 4), LatchVerdict::Wait);
        assert_eq!(check(&mut latch, addr(1, 2), 1), LatchVerdict::Latched);
        assert_eq!(latch.target(), Some(addr(1, 2)));
    }

    #[test]
    fn mid_call_nat_rebinding_is_followed() {
        let mut latch = new_latch(addr(1, 1), AllowedHosts::Sdp);
        check(&mut latch, addr(1, 1), 3);
        let threshold = limits::NAT_REBIND_PACKETS;
        assert_eq!(check(&mut latch, addr(1, 2), threshold - 1), LatchVerdict::Foreign);
        assert_eq!(check(&mut latch, addr(1, 1), 1), LatchVerdict::Accept);
        assert_eq!(check(&mut latch, addr(1, 2), threshold - 1), LatchVerdict::Foreign);
        assert_eq!(check(&mut latch, addr(1, 2), 1), LatchVerdict::Latched);
        assert_eq!(latch.target(), Some(addr(1, 2)));
    }

    #[test]
    fn audio_follows_signalling_once_it_leaves_the_old_host() {
        for sdp_address in [addr(1, 1), addr(9, 1)] {
            let mut latch = new_latch(sdp_address, AllowedHosts::UnverifiedSdp);
            check(&mut latch, addr(1, 1), LATCH);
            latch.apply_sdp(&LegMedia {
                signalling: Some(addr(2, 0).ip()),
                ..media(sdp_address, AllowedHosts::UnverifiedSdp)
            });
            let threshold = limits::NAT_REBIND_PACKETS;
            assert_eq!(check(&mut latch, addr(1, 1), 1), LatchVerdict::Accept);
            assert_eq!(check(&mut latch, addr(66, 1), threshold), LatchVerdict::Foreign);
            assert_eq!(check(&mut latch, addr(2, 7), threshold), LatchVerdict::Latched);
            assert_eq!(check(&mut latch, addr(1, 2), threshold), LatchVerdict::Foreign);
        }
    }

    #[test]
    fn sdp_address_wins_and_new_remote_restarts_latching() {
        let mut latch = new_latch(addr(1, 1), AllowedHosts::Sdp);
        assert_eq!(check(&mut latch, addr(1, 2), LATCH), LatchVerdict::Latched);
        assert_eq!(check(&mut latch, addr(1, 1), 1), LatchVerdict::Latched);
        assert_eq!(check(&mut latch, addr(1, 2), 1), LatchVerdict::Foreign);
        assert!(latch.apply_sdp(&media(addr(1, 4), AllowedHosts::Sdp)));
        assert_eq!(latch.target(), Some(addr(1, 4)));
        assert_eq!(check(&mut latch, addr(1, 1), 1), LatchVerdict::Wait);
        assert_eq!(check(&mut latch, addr(1, 4), 1), LatchVerdict::Latched);
    }

    #[test]
    fn guest_is_sent_nothing_before_ack() {
        let mut victim = new_latch(addr(66, 1), AllowedHosts::Unconfirmed);
        assert_eq!(victim.target(), None);
        victim.apply_sdp(&media(addr(66, 1), AllowedHosts::Signalling));
        assert_eq!(victim.target(), None);
        assert_eq!(check(&mut victim, addr(66, 1), 9), LatchVerdict::Foreign);
        assert_eq!(check(&mut victim, addr(1, 5), LATCH), LatchVerdict::Latched);
        assert_eq!(victim.target(), Some(addr(1, 5)));
        let mut legitimate = new_latch(addr(1, 1), AllowedHosts::Unconfirmed);
        assert_eq!(check(&mut legitimate, addr(1, 1), 1), LatchVerdict::Latched);
        assert_eq!(legitimate.target(), None);
        assert!(!legitimate.apply_sdp(&media(addr(1, 1), AllowedHosts::Signalling)));
        assert_eq!(legitimate.target(), Some(addr(1, 1)));
    }

    #[test]
    fn hold_without_an_address_keeps_the_source() {
        let mut latch = new_latch(addr(9, 1), AllowedHosts::Sdp);
        check(&mut latch, addr(9, 1), 1);
        let held = LegMedia { remote: None, send: false, ..media(addr(9, 1), AllowedHosts::Sdp) };
        assert!(!latch.apply_sdp(&held));
        assert_eq!(check(&mut latch, addr(9, 1), 1), LatchVerdict::Accept);
        assert!(!latch.apply_sdp(&media(addr(9, 1), AllowedHosts::Sdp)));
        assert_eq!(latch.target(), Some(addr(9, 1)));
    }

    #[test]
    fn local_process_with_unbound_socket_is_accepted() {
        let loopback = |host: u8, port: u16| SocketAddr::from(([127, 0, 0, host], port));
        let mut latch = RtpLatch::new();
        latch.apply_sdp(&LegMedia::new(loopback(71, 4_000), Codec::Pcmu));
        assert_eq!(check(&mut latch, loopback(66, 4_000), 99), LatchVerdict::Foreign);
        assert_eq!(check(&mut latch, loopback(1, 4_002), 99), LatchVerdict::Foreign);
        assert_eq!(check(&mut latch, loopback(1, 4_000), LATCH), LatchVerdict::Latched);
    }

    #[test]
    fn ice_selects_the_browser_target() {
        let mut latch = RtpLatch::new();
        latch.enable_ice();
        let browser = LegMedia { remote: None, ..media(addr(1, 1), AllowedHosts::UnverifiedSdp) };
        assert!(!latch.apply_sdp(&browser));
        assert!(!latch.is_target_unverified(), "ICE verifies the address");
        // After a failover, media arrives before any check.
        assert!(latch.is_allowed_source(addr(8, 1)));
        assert_eq!(check(&mut latch, addr(8, 1), 1), LatchVerdict::Latched);
        for (source, is_nominated, target) in [
            (addr(7, 2), false, addr(7, 2)),
            (addr(7, 3), true, addr(7, 3)),
            (addr(7, 4), false, addr(7, 3)),
            (addr(7, 5), true, addr(7, 5)),
        ] {
            latch.on_ice_check(source, is_nominated);
            assert_eq!(latch.target(), Some(target));
        }
        assert_eq!(check(&mut latch, addr(7, 4), 1), LatchVerdict::Accept);
    }

    #[test]
    fn ipv4_mapped_source_matches_ipv4_address() {
        let mut latch = new_latch(addr(1, 1), AllowedHosts::Signalling);
        let mapped = "[::ffff:192.0.2.1]:1".parse().expect("valid address");
        assert_eq!(check(&mut latch, mapped, 1), LatchVerdict::Latched);
        assert_eq!(check(&mut latch, addr(1, 1), 1), LatchVerdict::Accept);
    }
}
