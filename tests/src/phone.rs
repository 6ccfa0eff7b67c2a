//! The scripted SIP user agent of the tests: it registers, calls, answers, holds, and records when each thing happened.
//! A BLF key ([`lamp`]) and a carrier ([`carrier`]) are scripts on it.
//!
//! Each phone has one socket and one thread. It follows RFC 3261 as far as tests need it (transactions, retransmission,
//! digest, CANCEL, re-INVITE), and is written separately from the product's signalling, so that the two cannot share a
//! mistake.

pub mod carrier;
pub mod lamp;
pub mod message;

mod calls;
mod core;
mod link;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub use calls::{Phase, View};
use core::Core;
pub use core::{Changes, Policy};
pub use message::Login;
use message::Message;

use crate::poll::within_time;
use crate::rtp::{Audio, Light};

/// A request without an answer is given up after this time. (Timer F of RFC 3261 is 32 s; tests
/// should fail sooner.)
const ANSWER_MAX: Duration = Duration::from_secs(8);

/// A phone.
pub struct Phone {
    core: Arc<Core>,
}

/// One call of a phone, made or received.
#[derive(Clone)]
pub struct Call {
    core: Arc<Core>,
    call_id: String,
}

impl Phone {
    /// A phone at `address` (a free port of it) that sends a tone of `tone_hz`.
    pub fn new(address: IpAddr, user: &str, password: &str, tone_hz: u32) -> Self {
        Self::at((address, 0).into(), user, password, tone_hz)
    }

    /// The same at a fixed port, for devices whose contact is in the site.
    pub fn at(address: SocketAddr, user: &str, password: &str, tone_hz: u32) -> Self {
        Self { core: Core::start(address, user, Login::new(user, password), tone_hz) }
    }

    /// A phone at `address` that answers challenges by another name than that of its user.
    pub fn with_login(address: IpAddr, user: &str, login: Login) -> Self {
        Self { core: Core::start((address, 0).into(), user, login, 440) }
    }

    /// A phone at `address` that registers over TCP, and again whenever it has lost its connection.
    pub fn over_tcp(address: IpAddr, server: SocketAddr, user: &str, password: &str) -> Self {
        Self { core: Core::start_tcp(address, server, Login::new(user, password)) }
    }

    /// How often a phone [over TCP](Self::over_tcp) has registered.
    pub fn registrations(&self) -> usize {
        self.core.lock().registrations
    }

    /// `script` sees each incoming request first. If it returns a response, the phone sends that instead of its own.
    pub fn set_script(&self, script: impl FnMut(&Message) -> Option<Message> + Send + 'static) {
        self.core.lock().script = Some(Box::new(script));
    }

    /// The same phone, whose audio this thread serves for little processor time.
    #[must_use]
    pub fn served_by(self, light: &Light) -> Self {
        self.core.stand_for_many(light);
        self
    }

    /// The address and port at which the phone listens.
    pub fn address(&self) -> SocketAddr {
        self.core.local
    }

    /// The tone that the phone sends.
    pub fn tone_hz(&self) -> u32 {
        self.core.tone_hz
    }

    /// The phone's user name.
    pub fn user(&self) -> &str {
        &self.core.user
    }

    /// From now on the phone names its server by this domain in requests, not by its address.
    ///
    /// # Panics
    /// If it has a domain already.
    pub fn use_domain(&self, domain: &str) {
        let set = self.core.domain.set(domain.to_owned());
        set.expect("a phone has one domain");
    }

    /// From now on the phone answers only MD5 challenges, as older phones do. Before, it answers
    /// the first challenge that is MD5 or SHA-256.
    pub fn speak_md5_only(&self) {
        self.core.speak_md5_only();
    }

    /// Sets the behaviour for incoming calls from now on. Before, the phone rings.
    pub fn set_policy(&self, policy: Policy) {
        self.core.lock().policy = policy;
    }

    /// While `withheld`, the phone acknowledges no answer, as if each ACK were lost.
    pub fn withhold_acks(&self, withheld: bool) {
        self.core.withhold_acks(withheld);
    }

    /// From now on calls begin without an SDP offer, and the ACK answers the offer of the exchange.
    pub fn offer_late(&self) {
        self.core.offer_late();
    }

    /// From now on the phone says that it takes UPDATE in the calls it makes.
    pub fn allow_update(&self) {
        let allows = &self.core.allows_update;
        allows.store(true, std::sync::atomic::Ordering::Relaxed);
    }

    /// From now on the phone has G.722 too and prefers it, in the calls that begin then.
    pub fn speak_g722(&self) {
        let speaks = &self.core.speaks_g722;
        speaks.store(true, std::sync::atomic::Ordering::Relaxed);
    }

    /// The same, and the phone refuses calls that do not offer G.722.
    pub fn need_g722(&self) {
        self.speak_g722();
        let needs = &self.core.needs_g722;
        needs.store(true, std::sync::atomic::Ordering::Relaxed);
    }

    /// Sets the behaviour for re-INVITEs from now on. Before, they are accepted.
    pub fn set_changes(&self, changes: Changes) {
        self.core.lock().changes = changes;
    }

    /// How many re-INVITEs have arrived, without repetitions.
    pub fn changes_seen(&self) -> usize {
        self.core.lock().changes_seen
    }

    /// How many OPTIONS have arrived and were answered.
    pub fn options_seen(&self) -> usize {
        self.core.lock().options_seen
    }

    /// Registers at `server`. Returns the final status, or `None` without an answer.
    pub fn register(&self, server: SocketAddr, expires_s: u32) -> Option<u16> {
        self.core.register(server, expires_s, ANSWER_MAX)?.status()
    }

    /// Registers with these headers in the place of the phone's Contact; without any it only asks
    /// which contacts there are (RFC 3261 §10.2.3). Returns the response, which lists them.
    pub fn register_as(&self, server: SocketAddr, headers: &[(&str, &str)]) -> Option<Message> {
        self.core.register_as(server, headers, ANSWER_MAX)
    }

    /// Sends OPTIONS. Returns the status.
    pub fn options(&self, server: SocketAddr) -> Option<u16> {
        let request = self.core.request("OPTIONS", &format!("sip:{server}"), server);
        self.core.exchange(request, server, ANSWER_MAX)?.status()
    }

    /// Calls `number` through `server`.
    pub fn call(&self, server: SocketAddr, number: &str) -> Call {
        self.call_with_headers(server, number, &[])
    }

    /// Calls `number` with additional or overriding headers in the INVITE.
    pub fn call_with_headers(&self, server: SocketAddr, number: &str, headers: &[(&str, &str)]) -> Call {
        let call_id = self.core.invite(server, number, headers);
        Call { core: Arc::clone(&self.core), call_id }
    }

    /// Calls `number` in the place of another dialog, as [`Call::dialog`] names it.
    pub fn call_for(&self, server: SocketAddr, number: &str, dialog: &str) -> Call {
        self.call_with_headers(server, number, &[("Replaces", dialog)])
    }

    /// Every call so far, oldest first.
    pub fn calls(&self) -> Vec<Call> {
        let ids = self.core.lock().order.clone();
        ids.into_iter().map(|call_id| Call { core: Arc::clone(&self.core), call_id }).collect()
    }

    /// Deletes calls that ended this long ago, with their audio, for phones with many calls. Their
    /// [`Call`]s must not be used any more.
    pub fn forget_ended(&self, ago: Duration) {
        self.core.forget_ended(ago);
    }

    /// Waits for the next incoming call after the first `after` calls.
    pub fn incoming(&self, after: usize, within: Duration) -> Option<Call> {
        within_time(within, || self.calls().into_iter().nth(after))
    }
}

impl Drop for Phone {
    fn drop(&mut self) {
        self.core.lock().closed = true;
    }
}

impl Call {
    /// The present state of the call.
    pub fn view(&self) -> View {
        self.core.view(&self.call_id)
    }

    /// The Call-ID of the dialog.
    pub fn id(&self) -> &str {
        &self.call_id
    }

    /// The phone's side of the audio.
    pub fn audio(&self) -> Arc<Audio> {
        self.core.audio(&self.call_id)
    }

    /// Waits until the state satisfies `fits`.
    pub fn wait(&self, within: Duration, fits: impl Fn(&View) -> bool) -> Option<View> {
        within_time(within, || Some(self.view()).filter(&fits))
    }

    /// Waits for the answer. False if the call ended or nothing arrived.
    pub fn answered(&self, within: Duration) -> bool {
        self.wait(within, |view| matches!(view.phase, Phase::Up | Phase::Ended))
            .is_some_and(|view| view.phase == Phase::Up)
    }

    /// Waits for the end. Returns the state then.
    pub fn ended(&self, within: Duration) -> Option<View> {
        self.wait(within, |view| view.phase == Phase::Ended)
    }

    /// Hangs up: CANCEL for an outgoing call that rings, BYE for an established one, 603 for an
    /// incoming one.
    pub fn hang_up(&self) {
        self.core.hang_up(&self.call_id);
    }

    /// Rejects a call that rings here.
    pub fn refuse(&self, status: u16) {
        self.core.refuse(&self.call_id, status);
    }

    /// Answers a call that rings here.
    pub fn answer(&self) {
        self.core.answer(&self.call_id);
    }

    /// Puts the other end on hold. Returns the status of the re-INVITE.
    pub fn hold(&self) -> Option<u16> {
        self.reinvite("sendonly")
    }

    /// Ends the hold. Returns the status of the re-INVITE.
    pub fn resume(&self) -> Option<u16> {
        self.reinvite("sendrecv")
    }

    /// Moves the phone's audio to another host. Returns the status of the re-INVITE that says so.
    pub fn move_audio(&self, host: IpAddr) -> Option<u16> {
        self.core.move_audio(&self.call_id, host);
        self.reinvite("sendrecv")
    }

    /// Continues the call at the address of `phone`, as after a network change, without any signalling.
    #[must_use]
    pub fn roam_to(self, phone: &Phone) -> Self {
        phone.core.adopt(&self.core, &self.call_id);
        Self { core: Arc::clone(&phone.core), call_id: self.call_id }
    }

    /// Sends an UPDATE without SDP. Returns the status.
    pub fn update(&self) -> Option<u16> {
        let (request, server) = self.core.in_dialog(&self.call_id, "UPDATE")?;
        self.core.exchange(request, server, ANSWER_MAX)?.status()
    }

    /// Asks for fax in the place of sound (ITU-T T.38). Returns the status of the re-INVITE.
    pub fn offer_fax(&self) -> Option<u16> {
        self.change(|| self.core.offer_fax(&self.call_id))
    }

    /// Asks for sound after fax. Returns the status of the re-INVITE.
    pub fn end_fax(&self) -> Option<u16> {
        self.audio().speak_sound();
        self.resume()
    }

    fn reinvite(&self, direction: &'static str) -> Option<u16> {
        self.change(|| self.core.reinvite(&self.call_id, direction))
    }

    /// Sends a re-INVITE. Returns its final status.
    fn change(&self, ask: impl FnOnce()) -> Option<u16> {
        let before = self.view().history.len();
        ask();
        let view = self.wait(ANSWER_MAX, |view| view.history.iter().skip(before).any(|&(_, status)| status >= 200))?;
        view.history.iter().skip(before).find(|&&(_, status)| status >= 200).map(|h| h.1)
    }

    /// Passes the other end on to a number (REFER). Returns the status.
    pub fn refer(&self, number: &str) -> Option<u16> {
        let (request, server) = self.core.in_dialog(&self.call_id, "REFER")?;
        let to = format!("<sip:{number}@{}>", self.core.host(server));
        let request = request.with("Refer-To", to);
        self.core.exchange(request, server, ANSWER_MAX)?.status()
    }

    /// The dialog as a Replaces header names it (RFC 3891).
    pub fn dialog(&self) -> Option<String> {
        let (request, _) = self.core.in_dialog(&self.call_id, "OPTIONS")?;
        let (to, from) = (request.tag("To")?, request.tag("From")?);
        Some(format!("{};to-tag={to};from-tag={from}", self.call_id))
    }

    /// Connects the other end with that of another call (REFER with Replaces). Returns the status.
    pub fn refer_to(&self, other: &Self) -> Option<u16> {
        let dialog = other.dialog()?.replace(';', "%3B").replace('=', "%3D");
        let (request, server) = self.core.in_dialog(&self.call_id, "REFER")?;
        let to = format!("<sip:{}@{}?Replaces={dialog}>", other.view().peer, server.ip());
        let request = request.with("Refer-To", to);
        self.core.exchange(request, server, ANSWER_MAX)?.status()
    }

    /// Sends an INFO with a body. Returns the status.
    pub fn info(&self, content_type: &str, body: &str) -> Option<u16> {
        let (request, server) = self.core.in_dialog(&self.call_id, "INFO")?;
        let mut request = request.with("Content-Type", content_type);
        request.body = body.to_owned();
        self.core.exchange(request, server, ANSWER_MAX)?.status()
    }

    /// When a status first arrived; `None` if it did not.
    pub fn status_at(&self, status: u16) -> Option<Instant> {
        self.view().history.iter().find(|&&(_, seen)| seen == status).map(|&(at, _)| at)
    }

    /// The message with which the other end set up the call.
    pub fn peer_message(&self) -> Message {
        self.core.peer_message(&self.call_id)
    }
}

#[cfg(test)]
mod tests;
