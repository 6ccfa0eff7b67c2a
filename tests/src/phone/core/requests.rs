//! Less common operations: registration with custom contacts, redirects, re-INVITEs, and moving RTP to another host.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::super::calls::{CallState, Retransmit};
use super::super::message::{Message, fax_sdp, response_to};
use super::super::transport::Link;
use super::Core;
use crate::rtp::{Audio, RtpPump};

impl Core {
    /// Sends a REGISTER with `headers` instead of the phone's Contact, retrying with credentials if challenged.
    pub fn register_with_headers(
        &self,
        server: SocketAddr,
        headers: &[(&str, &str)],
        timeout: Duration,
    ) -> Option<Message> {
        let uri = format!("sip:{}", self.host(server));
        let mut request = self.request("REGISTER", &uri, server);
        request.headers.retain(|(name, _)| name != "Contact");
        self.transact(request.overriding(headers), server, timeout)
    }

    /// Sends a request, retrying with credentials if challenged. Returns the final response.
    pub fn transact(&self, request: Message, server: SocketAddr, timeout: Duration) -> Option<Message> {
        let response = self.send_request(request.clone(), server, timeout)?;
        if response.status() != Some(401) {
            return Some(response);
        }
        let request = self.authorize(request, &response)?;
        let response = self.send_request(request.clone(), server, timeout)?;
        // RFC 7616 §3.3: a stale nonce calls for a retry, as after a service address has moved.
        if !response.header("WWW-Authenticate").is_some_and(|challenge| challenge.contains("stale=true")) {
            return Some(response);
        }
        self.send_request(self.authorize(request, &response)?, server, timeout)
    }

    /// The value of the Allow header.
    pub fn allowed_methods(&self) -> &'static str {
        if self.allows_update.load(Ordering::Relaxed) {
            "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, NOTIFY, UPDATE"
        } else {
            "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, NOTIFY"
        }
    }

    /// Redirects a new incoming call with a 302 (RFC 3261 §21.3.3).
    pub fn redirect(&self, call: &mut CallState, to: &str) {
        let Some(request) = &call.request else {
            return;
        };
        let contact = format!("<sip:{to}@{}>", self.host(call.server));
        let mut response = response_to(request, 302).with("Contact", contact);
        for (name, value) in &mut response.headers {
            if name == "To" {
                value.clone_from(&call.local_party);
            }
        }
        let bytes = response.bytes();
        self.send(&bytes, call.server);
        call.response = Some(bytes);
        call.end(Some(302), false);
    }

    /// Sends a re-INVITE for audio with this direction.
    pub fn reinvite(&self, call_id: &str, direction: &'static str) {
        self.send_reinvite(call_id, direction, |call| call.audio.local_sdp(direction, call.sdp_version));
    }

    /// Sends a re-INVITE for T.38 fax.
    pub fn offer_fax(&self, call_id: &str) {
        self.send_reinvite(call_id, "sendrecv", |call| fax_sdp(call.audio.address(), call.sdp_version));
    }

    fn send_reinvite(&self, call_id: &str, direction: &'static str, build_sdp: impl FnOnce(&CallState) -> String) {
        let mut state = self.lock();
        let Some(call) = state.calls.get_mut(call_id) else {
            return;
        };
        call.previous_direction = std::mem::replace(&mut call.direction, direction);
        call.sdp_version += 1;
        let sdp = build_sdp(call);
        let (request, to) = self.dialog_request(call, call_id, "INVITE");
        let request = request.with_sdp(sdp);
        let bytes = request.bytes();
        call.retransmit = Some(Retransmit::new(bytes.clone(), to));
        call.invite = Some(request);
        self.send(&bytes, to);
    }

    /// Moves a call's RTP socket to another host. The peer learns of it from the next re-INVITE.
    pub fn move_audio(&self, call_id: &str, host: IpAddr) {
        if let Some(call) = self.lock().calls.get_mut(call_id) {
            call.audio = self.audio_at(host);
        }
    }

    /// Takes over a dialog from another phone, and sends its audio from here.
    pub fn adopt(&self, from: &Self, call_id: &str) {
        let mut call = {
            let mut old = from.lock();
            old.order.retain(|id| id != call_id);
            old.calls.remove(call_id).expect("known Call-ID")
        };
        call.audio.set_remote(None);
        call.audio = self.audio_at(self.local.ip());
        call.connect_audio();
        let mut state = self.lock();
        state.order.push(call_id.to_owned());
        state.calls.insert(call_id.to_owned(), call);
    }

    /// Uses `pump` for RTP. Such a phone simulates hundreds of real ones, so its SIP socket also gets a larger receive
    /// buffer.
    pub fn use_rtp_pump(&self, pump: &RtpPump) {
        self.rtp_pump.get_or_init(|| pump.clone());
        if let Link::Udp(socket) = &self.link {
            let result = socket2::SockRef::from(socket).set_recv_buffer_size(4 << 20);
            result.expect("SO_RCVBUF succeeds");
        }
    }

    /// Omits the SDP offer from later INVITEs.
    pub fn use_late_offer(&self) {
        self.late_offer.store(true, Ordering::Relaxed);
    }

    /// Creates the RTP endpoint for a new call.
    pub fn audio_at(&self, host: IpAddr) -> Arc<Audio> {
        let audio = Audio::start_with(host, self.tone_hz, self.rtp_pump.get());
        if self.supports_g722.load(Ordering::Relaxed) {
            audio.enable_g722();
        }
        Arc::new(audio)
    }
}
