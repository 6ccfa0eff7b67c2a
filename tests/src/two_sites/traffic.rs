//! The calls of a two-site scenario: outbound from UDP phones, and inbound to TLS phones, a browser and its queue.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;

use super::{NORTH, SOUTH, TwoSites, carrier_address, office_address};
use crate::baresip::{Account, Baresip};
use crate::browser::Browser;
use crate::cluster::MUSIC_HZ;
use crate::concurrent_calls::ConcurrentCalls;
use crate::netns_cluster::site::secret;
use crate::phone::{Call, Phone};
use crate::poll::{DEADLINE, eventually};
use crate::rtp::RtpPump;
use crate::tone;

const PHONES: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 75, 9, 1));
pub(super) const SBC: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 9, 0, 1));
pub(super) const CALLER_HZ: u32 = 440;
pub(super) const PHONE_HZ: u32 = 620;
const QUEUE: &str = "4008";
/// An extension, the building where it registers, and the building that receives its call.
const TLS_CALLS: [(&str, u8, u8); 3] = [("1031", NORTH, NORTH), ("1032", SOUTH, SOUTH), ("1033", NORTH, SOUTH)];
/// An extension that registers at the north site, and is first called during the outage.
const IDLE_EXTENSION: &str = "1034";

pub(super) struct Traffic {
    outbound: ConcurrentCalls,
    carrier: Phone,
    tls: Vec<(Call, Baresip)>,
    idle: Baresip,
    desktop: Browser,
    agent_call: Call,
    queued: Vec<Call>,
    positions: BTreeMap<String, Option<u64>>,
}

impl Traffic {
    pub(super) fn start(sites: &TwoSites, chromium: &Path, outbound_calls: usize) -> Self {
        let mut desktop = sign_in(sites, chromium);
        let carrier = sites.on("sbc", || Phone::new(SBC, "030555010", "", CALLER_HZ));
        let agent_call = dial(sites, &carrier, NORTH, QUEUE);
        answer(&mut desktop);
        let queued = [NORTH, SOUTH, NORTH, SOUTH].map(|building| {
            let call = dial(sites, &carrier, building, QUEUE);
            assert_tone(&call, MUSIC_HZ);
            call
        });
        let pump = RtpPump::start();
        let callers =
            ["1002", "1003"].map(|user| Phone::new(PHONES, user, &secret(user), PHONE_HZ).with_rtp_pump(&pump));
        let gateway = sites.on("sbc", || Phone::at((SBC, 5060).into(), "gateway", "", CALLER_HZ).with_rtp_pump(&pump));
        let servers = [NORTH, SOUTH].map(office_address);
        let outbound = ConcurrentCalls::establish_across(&servers, callers.into(), gateway, 9_555_000, outbound_calls);
        let idle = tls_phone(IDLE_EXTENSION, NORTH);
        let tls = TLS_CALLS.map(|(extension, registrar, building)| {
            let phone = tls_phone(extension, registrar);
            let call = dial(sites, &carrier, building, &format!("5{extension}"));
            assert_tone(&call, PHONE_HZ);
            (call, phone)
        });
        let positions = positions(sites);
        assert_eq!(positions.values().flatten().count(), queued.len());
        let mut traffic =
            Self { outbound, carrier, tls: tls.into(), idle, desktop, agent_call, queued: queued.into(), positions };
        traffic.assert_intact(sites);
        traffic
    }

    /// The number of RTP streams that the nodes send.
    pub(super) fn streams(&self) -> usize {
        2 * self.positions.len() - self.queued.len()
    }

    /// Every call still exists, has its queue position, and has audio in both directions.
    pub(super) fn assert_intact(&mut self, sites: &TwoSites) {
        self.outbound.gaps();
        for (call, phone) in &self.tls {
            assert_two_way_audio(call, phone);
        }
        assert_agent_audio(&self.agent_call, &mut self.desktop);
        for call in &self.queued {
            assert_tone(call, MUSIC_HZ);
        }
        assert_eq!(positions(sites), self.positions);
    }

    /// Calls the idle phone during the outage. baresip does not reconnect after a TCP reset, so the call rings until
    /// its next registration refresh, at most 27 s later.
    pub(super) fn call_idle_phone(&mut self, sites: &TwoSites) {
        let call = dial(sites, &self.carrier, NORTH, &format!("5{IDLE_EXTENSION}"));
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        eprintln!("a call during the outage was answered after {:?}", call.view().started.elapsed());
        assert_two_way_audio(&call, &self.idle);
        call.hang_up();
        assert!(self.idle.wait_for("CALL_CLOSED", DEADLINE));
    }

    /// Ends the calls, serves the queue in order, and checks the CDRs and recordings.
    pub(super) fn finish(mut self, sites: &TwoSites) {
        for (call, phone) in &mut self.tls {
            call.hang_up();
            assert!(phone.wait_for("CALL_CLOSED", DEADLINE), "the TLS phone gets the BYE");
        }
        self.outbound.hang_up_all();
        self.agent_call.hang_up();
        for call in &self.queued {
            answer(&mut self.desktop);
            eventually(DEADLINE, "the next caller's music stops", || {
                (!call.audio().detects_tone(MUSIC_HZ)).then_some(())
            });
            assert_agent_audio(call, &mut self.desktop);
            call.hang_up();
        }
        let (api, calls) = (sites.api(), self.outbound.count + self.carrier.calls().len());
        let cdrs = eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|cdrs| cdrs.len() >= calls));
        assert_eq!(cdrs.len(), calls);
        for id in self.positions.keys() {
            let cdr = cdrs.iter().find(|cdr| cdr["call"] == id.as_str()).expect("the call has a CDR");
            assert_eq!(cdr["disposition"], "answered", "{cdr}");
            let path = format!("/v1/recordings/{}", cdr["recordings"][0].as_str().expect("a recording"));
            let recording = eventually(2 * DEADLINE, "both buildings have the recording", || {
                Some(api.get(&path).ok()?.json).filter(|recording| recording["copies"] == 2)
            });
            // A power cut loses the audio that was not yet replicated.
            let padded_length_ms = recording["length_ms"].as_u64().map(|ms| ms + 3_000);
            assert!(padded_length_ms >= cdr["talk_ms"].as_u64(), "{recording}\n{cdr}");
        }
    }
}

/// The queue position of each live call, by its ID.
fn positions(sites: &TwoSites) -> BTreeMap<String, Option<u64>> {
    let calls = eventually(DEADLINE, "the call list", || sites.api().list("/v1/calls"));
    calls.iter().map(|call| (call["id"].as_str().expect("an ID").to_owned(), call["position"].as_u64())).collect()
}

fn dial(sites: &TwoSites, carrier: &Phone, building: u8, number: &str) -> Call {
    sites.on("sbc", || carrier.call(carrier_address(building), number))
}

fn tls_phone(extension: &str, building: u8) -> Baresip {
    let mut phone = Baresip::start_encrypted(&Account {
        address: PHONES,
        port: 0,
        server: Some(office_address(building)),
        user: extension,
        password: &secret(extension),
        transport: "tls",
        tone_hz: PHONE_HZ,
        auto_answer: true,
    });
    assert!(phone.wait_registered(DEADLINE));
    phone
}

/// Opens the agent desktop on the north node and signs in. The softphone also registers there, at the first service
/// address.
fn sign_in(sites: &TwoSites, chromium: &Path) -> Browser {
    let (code, token, error) = sites.cluster.command(&["token", "create", "--role", "agent", "--agent", "a1"]);
    assert_eq!(code, 0, "{error}");
    let mut desktop = Browser::start(chromium, (1024, 700));
    desktop.open(&format!("{}/agent#token={}", sites.cluster.api(NORTH).base(), token.trim()));
    desktop.wait_for_text(DEADLINE, "Signed out");
    desktop.disable_audio_processing();
    desktop.click("#phone-on");
    desktop.wait_for_text_in(DEADLINE, "#phone-state", "ready");
    desktop.shortcut("i");
    desktop.wait_for_text_in(DEADLINE, "#state", "Ready");
    desktop
}

fn answer(desktop: &mut Browser) {
    desktop.wait_for_text_in(DEADLINE, "#phone-state", "ringing");
    desktop.wait_for_text_in(DEADLINE, "#state", "Ringing");
    desktop.click("#do-answer");
    desktop.wait_for_text_in(DEADLINE, "#state", "On call");
}

#[track_caller]
pub(super) fn assert_tone(call: &Call, hz: u32) {
    call.audio().clear_samples();
    let detected = call.wait(DEADLINE, |_| call.audio().detects_tone(hz));
    assert!(detected.is_some(), "no {hz} Hz tone: {:?}", call.view());
}

#[track_caller]
fn assert_two_way_audio(call: &Call, phone: &Baresip) {
    let before = phone.audible_windows();
    assert_tone(call, PHONE_HZ);
    eventually(DEADLINE, "the TLS phone hears the caller", || (phone.audible_windows() >= before + 3).then_some(()));
}

fn assert_agent_audio(call: &Call, desktop: &mut Browser) {
    call.audio().clear_samples();
    eventually(DEADLINE, "the caller hears the agent", || {
        let samples = call.audio().recent_samples(Duration::from_secs(2));
        (tone::audible_windows(&samples, tone::RATE) > 0).then_some(())
    });
    eventually(DEADLINE, "the agent hears the caller", || {
        let level = desktop.eval("document.getElementById('heard')?.value");
        level.as_f64().filter(|level| *level > 0.02)
    });
}
