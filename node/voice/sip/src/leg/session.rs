//! Session timers (RFC 4028): agrees on an interval, sends refreshes if that is our part, and
//! ends a session whose refreshes stop.

use super::LegError;
use super::machine::{LegMachine, Phase};
use super::update::UpdatePurpose;
use crate::dialog::SessionTimer;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Method, Request, Response, SessionExpires};
use crate::timer::LegTimer;
use std::time::Duration;

/// The session interval in seconds that we agree to, given the one a peer named. The answering
/// side may shorten it (RFC 4028 §9), and none of our timers runs longer than the maximum.
fn interval(named: u32) -> u32 {
    named.clamp(limits::SESSION_INTERVAL_MIN_S, limits::SESSION_INTERVAL_MAX_S)
}

impl LegMachine {
    /// Reads the session timer of the peer's INVITE or UPDATE, and writes ours into the 2xx.
    pub(super) fn negotiate_session_timer(&mut self, core: &EndpointCore, request: &Request, ok: &mut Response) {
        let supported = request.headers.has_token(&HeaderName::Supported, "timer");
        let asked = request.headers.session_expires();
        let is_long_enough = |asked: &SessionExpires| supported || asked.seconds >= limits::SESSION_INTERVAL_MIN_S;
        let Some(asked) = asked.filter(is_long_enough) else {
            // A request without Session-Expires ends the agreement (RFC 4028 §9), unless we send
            // the refreshes.
            if self.dialog.session.is_some_and(|session| !session.we_refresh) {
                self.dialog.session = None;
            }
            return self.start_session_timer(core);
        };
        // The sender of a request is its UAC, whatever its role in the dialog. If a proxy has asked
        // for a sender that knows no timers, we refresh (RFC 4028 §9, table 2).
        let peer_refreshes = supported && asked.refresher_uac.unwrap_or(true);
        let agreed = SessionExpires { seconds: interval(asked.seconds), refresher_uac: Some(peer_refreshes) };
        ok.headers.push(HeaderName::SessionExpires, agreed.to_string());
        if supported {
            ok.headers.push(HeaderName::Require, "timer");
        }
        self.dialog.session = Some(SessionTimer { interval_s: agreed.seconds, we_refresh: !peer_refreshes });
        self.start_session_timer(core);
    }

    /// Reads the session timer in the 2xx to our INVITE or UPDATE.
    pub(super) fn accept_session_timer(&mut self, core: &EndpointCore, response: &Response) {
        self.dialog.session = response.headers.session_expires().map(|agreed| SessionTimer {
            interval_s: interval(agreed.seconds),
            we_refresh: agreed.refresher_uac.unwrap_or(true),
        });
        self.start_session_timer(core);
    }

    /// Restarts the timers of the agreement.
    pub(super) fn start_session_timer(&mut self, core: &EndpointCore) {
        self.disarm(LegTimer::Refresh);
        self.disarm(LegTimer::Expire);
        let Some(session) = self.dialog.session else {
            return;
        };
        let interval = Duration::from_secs(u64::from(session.interval_s));
        if session.we_refresh {
            self.arm(core, LegTimer::Refresh, interval / 2);
        } else {
            // RFC 4028 §10: end it the lesser of 32 s and a third of the interval early.
            let margin = Duration::from_secs(32).min(interval / 3);
            self.arm(core, LegTimer::Expire, interval.saturating_sub(margin));
        }
    }

    /// Sends our refresh: an UPDATE if the peer supports it, otherwise a re-INVITE with the same
    /// SDP.
    pub(super) fn refresh_session(&mut self, core: &EndpointCore) {
        // The refusal of an earlier refresh may come after the end of the call.
        let session = self.dialog.session.filter(|_| self.phase == Phase::Up);
        let Some(session) = session else {
            return;
        };
        if self.is_busy() || self.updating.is_some() {
            // The exchange under way refreshes the session, or ends soon.
            return self.arm(core, LegTimer::Refresh, core.intervals.t2);
        }
        // If this refresh brings no new agreement, there is time for another one.
        self.arm(core, LegTimer::Refresh, Duration::from_secs(u64::from(session.interval_s) / 4));
        self.send_refresh(core, session.interval_s, true);
    }

    /// The peer has refused our UPDATE, and the session has to be refreshed all the same.
    pub(super) fn on_refresh_rejected(&mut self, core: &EndpointCore, response: &Response) {
        let session = self.dialog.session;
        if session.is_none_or(|session| !session.we_refresh) {
            return;
        }
        // Unless it collided with another change, a re-INVITE follows: some phones list UPDATE and
        // do not take it.
        self.dialog.peer_updates &= response.status == 491;
        let wait = self.retry_delay(core, response);
        self.arm(core, LegTimer::Refresh, wait);
    }

    /// Sends a refresh early, even if the peer is the refresher; see [`super::Leg::probe`].
    pub(super) fn probe(&mut self, core: &EndpointCore) -> Result<(), LegError> {
        if self.phase != Phase::Up {
            return Err(LegError::WrongState);
        }
        if let Some(session) = self.dialog.session
            && !self.is_busy()
            && self.updating.is_none()
        {
            self.send_refresh(core, session.interval_s, session.we_refresh);
        }
        Ok(())
    }

    fn send_refresh(&mut self, core: &EndpointCore, interval_s: u32, we_refresh: bool) {
        if self.dialog.peer_updates {
            let mut request = self.dialog.request(Method::Update);
            request.headers.push(HeaderName::Supported, "timer");
            self.ask_session(&mut request, interval_s, Some(we_refresh));
            self.updating = Some(UpdatePurpose::Refresh);
            return self.send_request(core, request);
        }
        let sdp = self.dialog.local_sdp.clone();
        self.start_reinvite(core, sdp, true);
    }

    /// Adds Session-Expires to our own re-INVITE, so that it keeps the agreement.
    pub(super) fn add_session_expires(&self, request: &mut Request) {
        if let Some(session) = self.dialog.session {
            self.ask_session(request, session.interval_s, Some(session.we_refresh));
        }
    }

    /// Asks for an interval, never below the minimum that the peer has named.
    fn ask_session(&self, request: &mut Request, seconds: u32, refresher_uac: Option<bool>) {
        let least = self.dialog.min_se_s;
        let wanted = SessionExpires { seconds: seconds.max(least), refresher_uac };
        let headers = &mut request.headers;
        headers.set(HeaderName::SessionExpires, wanted.to_string());
        if least > 0 {
            headers.set(HeaderName::MinSe, least.to_string());
        }
    }

    /// Learns the peer's minimum interval from its 422. False when the 422 names nothing new,
    /// because asking again would be refused again (RFC 4028 §7.4).
    pub(super) fn learn_min_se(&mut self, response: &Response) -> bool {
        let least = response.headers.number(&HeaderName::MinSe).unwrap_or(0);
        let new = self.dialog.min_se_s.max(limits::SESSION_INTERVAL_MIN_S - 1) < least
            && least <= limits::SESSION_INTERVAL_MAX_S;
        if response.status != 422 || !new {
            return false;
        }
        self.dialog.min_se_s = least;
        if let Some(session) = &mut self.dialog.session {
            session.interval_s = session.interval_s.max(least);
        }
        true
    }

    /// Writes the interval learnt by [`LegMachine::learn_min_se`] into a request that is sent again.
    pub(super) fn apply_min_se(&self, request: &mut Request) {
        let before = request.headers.session_expires();
        let seconds = before.map_or(0, |before| before.seconds);
        self.ask_session(request, seconds, before.and_then(|before| before.refresher_uac));
    }
}
