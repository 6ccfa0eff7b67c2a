//! Less common operations: registration with custom contacts, redirects, re-INVITEs, and moving RTP to another host.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::super::calls::{Record, Repeat};
use super::super::link::Link;
use super::super::message::{Message, fax_description, response_to};
use super::Core;
use crate::rtp::{Audio, Light};

impl Core {
    /// Sends a REGISTER with `headers` instead of the phone's Contact, retrying with credentials if challenged.
    pub fn register_as(&self, server: SocketAddr, headers: &[(&str, &str)], within: Duration) -> Option<Message> {
        let uri = format!("sip:{}", self.host(server));
        let mut request = self.request("REGISTER", &uri, server);
        request.headers.retain(|(name, _)| name != "Contact");
        self.transact(request.overriding(headers), server, within)
    }

    /// Sends a request, retrying once with credentials if challenged. Returns the final response.
    pub fn transact(&self, request: Message, server: SocketAddr, within: Duration) -> Option<Message> {
        let answer = self.exchange(request.clone(), server, within)?;
        if answer.status() != Some(401) {
            return Some(answer);
        }
        let request = self.authorize(request, &answer)?;
        self.exchange(request, server, within)
    }

    /// The value of the Allow header.
    pub fn allowed(&self) -> &'static str {
        if self.allows_update.load(Ordering::Relaxed) {
            "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, NOTIFY, UPDATE"
        } else {
            "INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, NOTIFY"
        }
    }

    /// Redirects a new incoming call with a 302 (RFC 3261 §21.3.3).
    pub fn redirect(&self, record: &mut Record, to: &str) {
        let Some(request) = &record.request else {
            return;
        };
        let contact = format!("<sip:{to}@{}>", self.host(record.server));
        let mut response = response_to(request, 302).with("Contact", contact);
        for (name, value) in &mut response.headers {
            if name == "To" {
                value.clone_from(&record.own);
            }
        }
        let bytes = response.bytes();
        self.send(&bytes, record.server);
        record.response = Some(bytes);
        record.end(Some(302), false);
    }

    /// Sends a re-INVITE for audio with this direction.
    pub fn reinvite(&self, call_id: &str, direction: &'static str) {
        self.change(call_id, direction, |record| record.audio.description(direction, record.sdp_version));
    }

    /// Sends a re-INVITE for T.38 fax.
    pub fn offer_fax(&self, call_id: &str) {
        self.change(call_id, "sendrecv", |record| fax_description(record.audio.address(), record.sdp_version));
    }

    fn change(&self, call_id: &str, direction: &'static str, describe: impl FnOnce(&Record) -> String) {
        let mut state = self.lock();
        let Some(record) = state.calls.get_mut(call_id) else {
            return;
        };
        record.direction_before = std::mem::replace(&mut record.direction, direction);
        record.sdp_version += 1;
        let sdp = describe(record);
        let (request, to) = self.dialog_request(record, call_id, "INVITE");
        let request = request.with_sdp(sdp);
        let bytes = request.bytes();
        record.repeat = Some(Repeat::new(bytes.clone(), to));
        record.invite = Some(request);
        self.send(&bytes, to);
    }

    /// Moves a call's RTP socket to another host. The peer learns of it from the next re-INVITE.
    pub fn move_audio(&self, call_id: &str, host: IpAddr) {
        if let Some(record) = self.lock().calls.get_mut(call_id) {
            record.audio = self.audio_at(host);
        }
    }

    /// Takes over a dialog from another phone, and sends its audio from here.
    pub fn adopt(&self, from: &Self, call_id: &str) {
        let mut record = {
            let mut old = from.lock();
            old.order.retain(|id| id != call_id);
            old.calls.remove(call_id).expect("known Call-ID")
        };
        record.audio.set_remote(None);
        record.audio = self.audio_at(self.local.ip());
        record.connect_audio();
        let mut state = self.lock();
        state.order.push(call_id.to_owned());
        state.calls.insert(call_id.to_owned(), record);
    }

    /// Uses `pump` for RTP. Such a phone stands in for hundreds, so it also gets a larger SIP receive buffer.
    pub fn stand_for_many(&self, light: &Light) {
        self.light.get_or_init(|| light.clone());
        if let Link::Udp(socket) = &self.link {
            let room = socket2::SockRef::from(socket).set_recv_buffer_size(4 << 20);
            room.expect("SO_RCVBUF succeeds");
        }
    }

    /// Omits the SDP offer from later INVITEs.
    pub fn offer_late(&self) {
        self.offers_late.store(true, Ordering::Relaxed);
    }

    /// Creates the RTP endpoint for a new call.
    pub fn audio_at(&self, host: IpAddr) -> Arc<Audio> {
        let audio = Audio::start_with(host, self.tone_hz, self.light.get());
        if self.speaks_g722.load(Ordering::Relaxed) {
            audio.speak_g722();
        }
        Arc::new(audio)
    }
}
