//! Session timers (RFC 4028): negotiates the interval, sends refreshes when we are the refresher, and ends a session
//! whose refreshes stop.

use super::LegError;
use super::machine::{LegMachine, Phase};
use super::update::UpdatePurpose;
use crate::dialog::SessionTimer;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Method, Request, Response, SessionExpires};
use crate::timer::LegTimer;
use std::time::Duration;

/// Clamps a peer's session interval, in seconds, to the supported range. RFC 4028 §9 allows the UAS to shorten it.
fn clamp_interval(requested: u32) -> u32 {
    requested.clamp(limits::SESSION_INTERVAL_MIN_S, limits::SESSION_INTERVAL_MAX_S)
}

impl LegMachine {
    /// Reads the session timer of the peer's INVITE or UPDATE, and writes ours into the 2xx.
    pub(super) fn negotiate_session_timer(&mut self, core: &EndpointCore, request: &Request, ok: &mut Response) {
        let supported = request.headers.has_token(&HeaderName::Supported, "timer");
        let requested = request.headers.session_expires();
        // A peer without timer support would not understand a 422, and a UAS may not raise the interval (RFC 4028 §9),
        // so a too short one is ignored.
        let is_long_enough =
            |requested: &SessionExpires| supported || requested.seconds >= limits::SESSION_INTERVAL_MIN_S;
        let Some(requested) = requested.filter(is_long_enough) else {
            // A request without Session-Expires disables the session timer (RFC 4028 §9), unless we are the refresher.
            if self.dialog.session.is_some_and(|session| !session.we_refresh) {
                self.dialog.session = None;
            }
            return self.start_session_timer(core);
        };
        // The sender of a request is its UAC, whatever its role in the dialog. If a proxy inserted the header for a UAC
        // without timer support, we refresh (RFC 4028 §9, table 2).
        let peer_refreshes = supported && requested.refresher_uac.unwrap_or(true);
        let agreed = SessionExpires { seconds: clamp_interval(requested.seconds), refresher_uac: Some(peer_refreshes) };
        ok.headers.push(HeaderName::SessionExpires, agreed.to_string());
        if supported {
            ok.headers.push(HeaderName::Require, "timer");
        }
        self.dialog.session = Some(SessionTimer { interval_s: agreed.seconds, we_refresh: !peer_refreshes });
        self.start_session_timer(core);
    }

    /// Reads the session timer in the 2xx to our INVITE or UPDATE.
    pub(super) fn accept_session_timer(&mut self, core: &EndpointCore, response: &Response) {
        // A 2xx without Session-Expires disables the session timer (RFC 4028 §7.2).
        self.dialog.session = response.headers.session_expires().map(|agreed| SessionTimer {
            interval_s: clamp_interval(agreed.seconds),
            we_refresh: agreed.refresher_uac.unwrap_or(true),
        });
        self.start_session_timer(core);
    }

    /// Restarts the refresh or expiry timer.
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
            // RFC 4028 §10: expire early by the lesser of 32 s and a third of the interval.
            let margin = Duration::from_secs(32).min(interval / 3);
            self.arm(core, LegTimer::Expire, interval.saturating_sub(margin));
        }
    }

    /// Sends our refresh: an UPDATE if the peer supports it, otherwise a re-INVITE with the same
    /// SDP.
    pub(super) fn refresh_session(&mut self, core: &EndpointCore) {
        // An earlier refresh may be rejected after the call has ended.
        let session = self.dialog.session.filter(|_| self.phase == Phase::Up);
        let Some(session) = session else {
            return;
        };
        if self.is_busy() || self.pending_update.is_some() {
            // The transaction in progress will either refresh the session or finish soon.
            return self.arm(core, LegTimer::Refresh, core.intervals.t2);
        }
        // Leave time for another attempt in case this refresh fails.
        self.arm(core, LegTimer::Refresh, Duration::from_secs(u64::from(session.interval_s) / 4));
        self.send_refresh(core, session.interval_s, true);
    }

    /// Schedules another refresh after the peer rejected our UPDATE.
    pub(super) fn on_refresh_rejected(&mut self, core: &EndpointCore, response: &Response) {
        let session = self.dialog.session;
        if session.is_none_or(|session| !session.we_refresh) {
            return;
        }
        // Except after glare, fall back to re-INVITE: some phones advertise UPDATE but reject it.
        self.dialog.peer_allows_update &= response.status == 491;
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
            && self.pending_update.is_none()
        {
            self.send_refresh(core, session.interval_s, session.we_refresh);
        }
        Ok(())
    }

    fn send_refresh(&mut self, core: &EndpointCore, interval_s: u32, we_refresh: bool) {
        if self.dialog.peer_allows_update {
            let mut request = self.dialog.request(Method::Update);
            request.headers.push(HeaderName::Supported, "timer");
            self.request_session_interval(&mut request, interval_s, Some(we_refresh));
            self.pending_update = Some(UpdatePurpose::Refresh);
            return self.send_request(core, request);
        }
        // The unchanged `o=` version marks the offer as a pure refresh (RFC 4028 §7.4).
        let sdp = self.dialog.local_sdp.clone();
        self.start_reinvite(core, sdp, true);
    }

    /// Adds Session-Expires to our request, so that the session timer stays in effect.
    pub(super) fn add_session_expires(&self, request: &mut Request) {
        if let Some(session) = self.dialog.session {
            self.request_session_interval(request, session.interval_s, Some(session.we_refresh));
        }
    }

    /// Requests a session interval, never below the peer's Min-SE.
    fn request_session_interval(&self, request: &mut Request, seconds: u32, refresher_uac: Option<bool>) {
        let min_se = self.dialog.min_se_s;
        let requested = SessionExpires { seconds: seconds.max(min_se), refresher_uac };
        let headers = &mut request.headers;
        headers.set(HeaderName::SessionExpires, requested.to_string());
        if min_se > 0 {
            headers.set(HeaderName::MinSe, min_se.to_string());
        }
    }

    /// Learns the peer's Min-SE from a 422. Returns false unless it is a valid increase, since a retry would otherwise
    /// be rejected again (RFC 4028 §7.4).
    pub(super) fn learn_min_se(&mut self, response: &Response) -> bool {
        let min_se = response.headers.number(&HeaderName::MinSe).unwrap_or(0);
        let is_new = self.dialog.min_se_s.max(limits::SESSION_INTERVAL_MIN_S - 1) < min_se
            && min_se <= limits::SESSION_INTERVAL_MAX_S;
        if response.status != 422 || !is_new {
            return false;
        }
        self.dialog.min_se_s = min_se;
        if let Some(session) = &mut self.dialog.session {
            session.interval_s = session.interval_s.max(min_se);
        }
        true
    }

    /// Applies the interval from [`LegMachine::learn_min_se`] to a request being retried.
    pub(super) fn apply_min_se(&self, request: &mut Request) {
        let previous = request.headers.session_expires();
        let seconds = previous.map_or(0, |previous| previous.seconds);
        self.request_session_interval(request, seconds, previous.and_then(|previous| previous.refresher_uac));
    }
}
