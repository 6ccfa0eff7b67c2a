//! RTP latching: selects the far end's source address. The SDP address is accepted immediately, any other after several
//! packets.
//!
//! This supports symmetric RTP (RFC 4961) behind NAT without letting a third party hijack the stream: media is
//! exchanged only with the hosts in [`AllowedHosts`], and only their port is learnt. A latched source stays until
//! signalling names a new remote, however long the far end is silent.
//!
//! There are two exceptions. The SDP address replaces a learnt source. And a NAT rebinding is followed: many
//! consecutive packets from a new port of the same host and none from the old port, or likewise from a new host that
//! signalling has moved to.
//!
//! For browsers, ICE connectivity checks alone select the address.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use nix::ifaddrs::{InterfaceAddress, getifaddrs};

use crate::limits;
use crate::types::{AllowedHosts, LegMedia};

#[derive(Debug)]
pub(crate) struct RtpLatch {
    /// The latest address from the far end's SDP.
    described: Option<SocketAddr>,
    /// The host that the leg's signalling comes from.
    signalling: Option<IpAddr>,
    /// The media host from before signalling moved. Media may stay there, as behind a dual-WAN router.
    former: Option<IpAddr>,
    reach: AllowedHosts,
    pinned: Option<SocketAddr>,
    /// The last host that sent RTP or RTCP, which proves that it takes part in the call.
    known: Option<IpAddr>,
    /// The latest unlatched source and its count of consecutive packets.
    candidate: Option<(SocketAddr, u32)>,
    /// The far end uses ICE and encrypts all its media.
    is_proved: bool,
    /// ICE has nominated the latched address.
    is_chosen: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LatchVerdict {
    /// From the latched source.
    Accept,
    /// This packet latched its source.
    Pinned,
    /// Not enough packets from this source yet: drop it, but do not count it as foreign.
    Wait,
    /// From a third party.
    Foreign,
}

impl RtpLatch {
    pub(crate) fn new() -> Self {
        Self {
            described: None,
            signalling: None,
            former: None,
            reach: AllowedHosts::Unconfirmed,
            pinned: None,
            known: None,
            candidate: None,
            is_proved: false,
            is_chosen: false,
        }
    }

    /// Switches to ICE: checks select the address, and only authenticated packets reach the latch.
    pub(crate) fn enable_ice(&mut self) {
        self.is_proved = true;
    }

    /// Handles a successful connectivity check. Until an address is nominated, the latest checked one is used: after a
    /// failover, some browsers never nominate again.
    pub(crate) fn on_ice_check(&mut self, source: SocketAddr, is_chosen: bool) {
        if is_chosen || !self.is_chosen {
            self.pinned = Some(canonical(source));
        }
        self.is_chosen |= is_chosen;
    }

    /// Applies the far end's SDP. Returns true if latching restarts.
    ///
    /// An SDP without an address (`c=0.0.0.0`, RFC 2543 hold) changes nothing: the far end may send music on hold, and
    /// later resumes from its old address.
    pub(crate) fn apply_sdp(&mut self, media: &LegMedia) -> bool {
        let signalling = media.signalling.map(|ip| ip.to_canonical());
        if signalling != self.signalling {
            self.former = self.pinned.map(|source| source.ip());
        }
        self.signalling = signalling;
        self.reach = media.reach;
        if self.is_proved {
            return false;
        }
        let remote = media.remote.map(canonical);
        let moved = remote.is_some() && remote != self.described;
        // The far end may be silent after a failover, and throttling it would cut off the audio of an established call.
        if media.goes_on && self.described.is_none() {
            self.known = remote.map(|known| known.ip());
        }
        self.described = remote.or(self.described);
        let barred = self.pinned.is_some_and(|source| !self.allows(source));
        if moved || barred {
            self.pinned = None;
            self.former = None;
            self.candidate = None;
        }
        moved || barred
    }

    /// Checks the source of a valid RTP packet.
    pub(crate) fn check_source(&mut self, source: SocketAddr, latch_packets: u32) -> LatchVerdict {
        let source = canonical(source);
        if self.pinned == Some(source) {
            // The latched port is still in use, so packets from another port are not a NAT rebinding.
            self.candidate = None;
            return LatchVerdict::Accept;
        }
        if self.is_proved {
            // After a failover, media arrives before the next check.
            return match self.pinned {
                Some(_) => LatchVerdict::Accept,
                None => self.pin(source),
            };
        }
        if !self.allows(source) {
            return LatchVerdict::Foreign;
        }
        if self.described.is_some_and(|known| is_same(known, source)) {
            return self.pin(source);
        }
        let (needed, until_then) = match self.pinned {
            Some(pinned) if pinned.ip() != source.ip() && self.former.is_none() => {
                return LatchVerdict::Foreign;
            }
            Some(_) => (limits::MOVED_PORT_PACKETS, LatchVerdict::Foreign),
            None => (latch_packets, LatchVerdict::Wait),
        };
        let count = match self.candidate {
            Some((candidate, count)) if candidate == source => count.saturating_add(1),
            _ => 1,
        };
        if count >= needed {
            return self.pin(source);
        }
        self.candidate = Some((source, count));
        until_then
    }

    /// The outbound destination: the latched source, or else the SDP address.
    pub(crate) fn target(&self) -> Option<SocketAddr> {
        let described = self.described.filter(|known| self.is_host(known.ip()));
        let known = self.pinned.or(described);
        known.filter(|_| !self.is_unconfirmed())
    }

    pub(crate) fn latched_source(&self) -> Option<SocketAddr> {
        self.pinned
    }

    /// True while nothing may be sent because the caller has not acknowledged our answer.
    pub(crate) fn is_unconfirmed(&self) -> bool {
        self.reach == AllowedHosts::Unconfirmed
    }

    /// True while media goes to an SDP address from which nothing has been received.
    pub(crate) fn is_target_unverified(&self) -> bool {
        let named = self.described.map(|known| known.ip());
        let is_only_named = self.pinned.is_none() && !self.is_proved;
        let is_known = named == self.signalling || named == self.known;
        self.reach == AllowedHosts::Claimed && is_only_named && !is_known
    }

    /// Marks the sender of an RTCP report as verified.
    pub(crate) fn on_rtcp(&mut self, host: IpAddr) {
        self.known = Some(host.to_canonical());
    }

    /// A pre-check of the source that does not update the latch.
    pub(crate) fn is_allowed_source(&self, source: SocketAddr) -> bool {
        let source = canonical(source);
        self.is_proved || self.pinned == Some(source) || self.allows(source)
    }

    /// True for a source that the far end may use.
    fn allows(&self, source: SocketAddr) -> bool {
        self.is_host(source.ip()) || self.is_unbound(source)
    }

    /// True for a host that this leg may exchange media with.
    fn is_host(&self, ip: IpAddr) -> bool {
        self.hosts().any(|host| host == ip)
    }

    /// True for a local process that advertises one of this host's addresses in its SDP without binding to it. Its
    /// packets come from 127.0.0.1, with the SDP's port.
    fn is_unbound(&self, source: SocketAddr) -> bool {
        let port = self.described.map(|known| known.port());
        source.ip() == IpAddr::V4(Ipv4Addr::LOCALHOST) && port == Some(source.port()) && self.hosts().any(is_here)
    }

    fn hosts(&self) -> impl Iterator<Item = IpAddr> {
        let counts = matches!(self.reach, AllowedHosts::Described | AllowedHosts::Claimed);
        let described = self.described.filter(|_| counts);
        let former = self.former.filter(|_| counts);
        [self.signalling, former, described.map(|known| known.ip())].into_iter().flatten()
    }

    fn pin(&mut self, source: SocketAddr) -> LatchVerdict {
        // Once media has followed signalling, the old host must not be able to take the stream back.
        self.former.take_if(|host| *host != source.ip());
        self.pinned = Some(source);
        self.known = Some(source.ip());
        self.candidate = None;
        LatchVerdict::Pinned
    }
}

/// True for an address of this host.
fn is_here(host: IpAddr) -> bool {
    let own = |interface: InterfaceAddress| {
        let address = interface.address?;
        Some(IpAddr::V4(address.as_sockaddr_in()?.ip()))
    };
    let mut interfaces = getifaddrs().into_iter().flatten();
    host.is_ipv4() && (host.is_loopback() || interfaces.any(|one| own(one) == Some(host)))
}

/// Converts an IPv4-mapped IPv6 address to IPv4.
fn canonical(address: SocketAddr) -> SocketAddr {
    match address.ip() {
        IpAddr::V6(ip) if ip.to_ipv4_mapped().is_some() => SocketAddr::new(address.ip().to_canonical(), address.port()),
        _ => address,
    }
}

/// Compares host and port only: an IPv6 source may have a scope ID, which SDP lacks.
fn is_same(one: SocketAddr, other: SocketAddr) -> bool {
    (one.ip(), one.port()) == (other.ip(), other.port())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::Codec;

    const LATCH: u32 = 5;

    fn at(host: u8, port: u16) -> SocketAddr {
        SocketAddr::from(([192, 0, 2, host], port))
    }

    /// A leg signalled by host 1 whose SDP names `remote`.
    fn media(remote: SocketAddr, reach: AllowedHosts) -> LegMedia {
        LegMedia { signalling: Some(at(1, 0).ip()), reach, ..LegMedia::new(remote, Codec::Pcmu) }
    }

    fn pin(remote: SocketAddr, reach: AllowedHosts) -> RtpLatch {
        let mut pin = RtpLatch::new();
        assert!(pin.apply_sdp(&media(remote, reach)));
        pin
    }

    /// The verdict on the last of `packets` packets.
    fn judge(pin: &mut RtpLatch, source: SocketAddr, packets: u32) -> LatchVerdict {
        let verdicts = (0..packets).map(|_| pin.check_source(source, LATCH));
        verdicts.last().expect("packets")
    }

    #[test]
    fn described_source_is_pinned_at_once_and_others_are_foreign() {
        let mut pin = pin(at(9, 1), AllowedHosts::Described);
        assert_eq!(pin.target(), Some(at(9, 1)));
        assert_eq!(judge(&mut pin, at(9, 1), 1), LatchVerdict::Pinned);
        assert_eq!(judge(&mut pin, at(9, 1), 1), LatchVerdict::Accept);
        assert_eq!(judge(&mut pin, at(9, 2), 10), LatchVerdict::Foreign);
        assert_eq!(judge(&mut pin, at(1, 1), 100), LatchVerdict::Foreign);
        let again = media(at(9, 1), AllowedHosts::Described);
        assert!(!pin.apply_sdp(&again), "the same remote changes nothing");
        assert_eq!(judge(&mut pin, at(9, 1), 1), LatchVerdict::Accept);
    }

    #[test]
    fn third_host_is_never_accepted_even_if_the_phone_is_silent() {
        for reach in [AllowedHosts::Described, AllowedHosts::Signalling, AllowedHosts::Unconfirmed] {
            for remote in [at(1, 7), at(9, 7), "192.168.1.5:4000".parse().expect("valid address")] {
                let mut pin = pin(remote, reach);
                assert_eq!(judge(&mut pin, at(66, 7), 1_000), LatchVerdict::Foreign);
                assert_ne!(pin.target(), Some(at(66, 7)));
            }
        }
    }

    #[test]
    fn only_another_host_that_sent_nothing_is_unheard() {
        assert!(!pin(at(1, 7), AllowedHosts::Claimed).is_target_unverified());
        assert!(!pin(at(9, 7), AllowedHosts::Described).is_target_unverified());
        let mut elsewhere = pin(at(9, 7), AllowedHosts::Claimed);
        assert!(elsewhere.is_target_unverified());
        assert_eq!(elsewhere.target(), Some(at(9, 7)));
        judge(&mut elsewhere, at(9, 7), 1);
        assert!(!elsewhere.is_target_unverified());
        elsewhere.apply_sdp(&media(at(9, 8), AllowedHosts::Claimed));
        assert!(!elsewhere.is_target_unverified(), "only the port changed");
        elsewhere.apply_sdp(&media(at(66, 7), AllowedHosts::Claimed));
        assert!(elsewhere.is_target_unverified(), "the SDP host changed");
        elsewhere.on_rtcp(at(9, 7).ip());
        assert!(elsewhere.is_target_unverified(), "RTCP from another host");
        elsewhere.on_rtcp(at(66, 8).ip());
        assert!(!elsewhere.is_target_unverified(), "RTCP verifies a receive-only host");
    }

    #[test]
    fn silent_far_end_goes_on_hearing_after_a_takeover() {
        let mut taken_over = RtpLatch::new();
        let goes_on = |remote| LegMedia { goes_on: true, ..media(remote, AllowedHosts::Claimed) };
        taken_over.apply_sdp(&goes_on(at(9, 7)));
        assert!(!taken_over.is_target_unverified());
        taken_over.apply_sdp(&goes_on(at(66, 7)));
        assert!(taken_over.is_target_unverified(), "the SDP host changed");
    }

    #[test]
    fn port_behind_a_nat_is_learnt_by_five_packets_in_a_row() {
        let mut pin = pin("192.168.1.5:4000".parse().expect("valid address"), AllowedHosts::Described);
        assert_eq!(judge(&mut pin, at(1, 2), 4), LatchVerdict::Wait);
        assert_eq!(judge(&mut pin, at(1, 3), 1), LatchVerdict::Wait, "the count restarts");
        assert_eq!(judge(&mut pin, at(1, 2), 4), LatchVerdict::Wait);
        assert_eq!(judge(&mut pin, at(1, 2), 1), LatchVerdict::Pinned);
        assert_eq!(pin.target(), Some(at(1, 2)));
    }

    #[test]
    fn phone_that_gets_another_port_in_a_call_is_followed() {
        let mut pin = pin(at(1, 1), AllowedHosts::Described);
        judge(&mut pin, at(1, 1), 3);
        let many = limits::MOVED_PORT_PACKETS;
        assert_eq!(judge(&mut pin, at(1, 2), many - 1), LatchVerdict::Foreign);
        assert_eq!(judge(&mut pin, at(1, 1), 1), LatchVerdict::Accept);
        assert_eq!(judge(&mut pin, at(1, 2), many - 1), LatchVerdict::Foreign);
        assert_eq!(judge(&mut pin, at(1, 2), 1), LatchVerdict::Pinned);
        assert_eq!(pin.target(), Some(at(1, 2)));
    }

    #[test]
    fn audio_follows_signalling_once_it_leaves_the_old_host() {
        for described in [at(1, 1), at(9, 1)] {
            let mut pin = pin(described, AllowedHosts::Claimed);
            judge(&mut pin, at(1, 1), LATCH);
            pin.apply_sdp(&LegMedia { signalling: Some(at(2, 0).ip()), ..media(described, AllowedHosts::Claimed) });
            let many = limits::MOVED_PORT_PACKETS;
            assert_eq!(judge(&mut pin, at(1, 1), 1), LatchVerdict::Accept);
            assert_eq!(judge(&mut pin, at(66, 1), many), LatchVerdict::Foreign);
            assert_eq!(judge(&mut pin, at(2, 7), many), LatchVerdict::Pinned);
            assert_eq!(judge(&mut pin, at(1, 2), many), LatchVerdict::Foreign);
        }
    }

    #[test]
    fn described_address_wins_and_new_remote_reopens_learning() {
        let mut pin = pin(at(1, 1), AllowedHosts::Described);
        assert_eq!(judge(&mut pin, at(1, 2), LATCH), LatchVerdict::Pinned);
        assert_eq!(judge(&mut pin, at(1, 1), 1), LatchVerdict::Pinned);
        assert_eq!(judge(&mut pin, at(1, 2), 1), LatchVerdict::Foreign);
        assert!(pin.apply_sdp(&media(at(1, 4), AllowedHosts::Described)));
        assert_eq!(pin.target(), Some(at(1, 4)));
        assert_eq!(judge(&mut pin, at(1, 1), 1), LatchVerdict::Wait);
        assert_eq!(judge(&mut pin, at(1, 4), 1), LatchVerdict::Pinned);
    }

    #[test]
    fn stranger_is_sent_nothing_before_ack() {
        let mut victim = pin(at(66, 1), AllowedHosts::Unconfirmed);
        assert_eq!(victim.target(), None);
        victim.apply_sdp(&media(at(66, 1), AllowedHosts::Signalling));
        assert_eq!(victim.target(), None);
        assert_eq!(judge(&mut victim, at(66, 1), 9), LatchVerdict::Foreign);
        assert_eq!(judge(&mut victim, at(1, 5), LATCH), LatchVerdict::Pinned);
        assert_eq!(victim.target(), Some(at(1, 5)));
        let mut honest = pin(at(1, 1), AllowedHosts::Unconfirmed);
        assert_eq!(judge(&mut honest, at(1, 1), 1), LatchVerdict::Pinned);
        assert_eq!(honest.target(), None);
        assert!(!honest.apply_sdp(&media(at(1, 1), AllowedHosts::Signalling)));
        assert_eq!(honest.target(), Some(at(1, 1)));
    }

    #[test]
    fn hold_without_an_address_keeps_the_source() {
        let mut pin = pin(at(9, 1), AllowedHosts::Described);
        judge(&mut pin, at(9, 1), 1);
        let held = LegMedia { remote: None, send: false, ..media(at(9, 1), AllowedHosts::Described) };
        assert!(!pin.apply_sdp(&held));
        assert_eq!(judge(&mut pin, at(9, 1), 1), LatchVerdict::Accept);
        assert!(!pin.apply_sdp(&media(at(9, 1), AllowedHosts::Described)));
        assert_eq!(pin.target(), Some(at(9, 1)));
    }

    #[test]
    fn program_of_this_machine_that_binds_no_address_is_heard() {
        let loopback = |host: u8, port: u16| SocketAddr::from(([127, 0, 0, host], port));
        let mut pin = RtpLatch::new();
        pin.apply_sdp(&LegMedia::new(loopback(71, 4_000), Codec::Pcmu));
        assert_eq!(judge(&mut pin, loopback(66, 4_000), 99), LatchVerdict::Foreign);
        assert_eq!(judge(&mut pin, loopback(1, 4_002), 99), LatchVerdict::Foreign);
        assert_eq!(judge(&mut pin, loopback(1, 4_000), LATCH), LatchVerdict::Pinned);
    }

    #[test]
    fn browser_is_sent_sound_where_it_wants_it() {
        let mut pin = RtpLatch::new();
        pin.enable_ice();
        let browser = LegMedia { remote: None, ..media(at(1, 1), AllowedHosts::Claimed) };
        assert!(!pin.apply_sdp(&browser));
        assert!(!pin.is_target_unverified(), "ICE verifies the address");
        // After a failover, media arrives before any check.
        assert!(pin.is_allowed_source(at(8, 1)));
        assert_eq!(judge(&mut pin, at(8, 1), 1), LatchVerdict::Pinned);
        for (source, is_chosen, target) in [
            (at(7, 2), false, at(7, 2)),
            (at(7, 3), true, at(7, 3)),
            (at(7, 4), false, at(7, 3)),
            (at(7, 5), true, at(7, 5)),
        ] {
            pin.on_ice_check(source, is_chosen);
            assert_eq!(pin.target(), Some(target));
        }
        assert_eq!(judge(&mut pin, at(7, 4), 1), LatchVerdict::Accept);
    }

    #[test]
    fn ipv4_source_is_known_through_a_socket_of_ipv6() {
        let mut pin = pin(at(1, 1), AllowedHosts::Signalling);
        let mapped = "[::ffff:192.0.2.1]:1".parse().expect("valid address");
        assert_eq!(judge(&mut pin, mapped, 1), LatchVerdict::Pinned);
        assert_eq!(judge(&mut pin, at(1, 1), 1), LatchVerdict::Accept);
    }
}
