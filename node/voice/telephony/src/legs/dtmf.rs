//! DTMF relay: each far end receives digits in its own DTMF mode.
//!
//! The RTP engine relays telephone events and in-band tones with the media when both legs use the same mode. All other
//! combinations are converted here.
//!
//! A phone may send each digit in two modes at once, in which case the first to arrive is used. Once a phone has sent a
//! digit both as a telephone event and as INFO, only its telephone events are used. During IVR and PIN entry, in-band
//! tones are accepted regardless of the negotiated mode.
//!
//! Feature codes must not reach the other party. The engine therefore holds back digits that may be part of one, and
//! each digit is queued here until the call actor has determined its recipient. The other party receives all remaining
//! digits exactly once, in order.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use strowger_actors::ports::DtmfRecipient;
use strowger_media::Digit;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::ids::LegId;
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::TrunkDtmfMode;
use tracing::debug;

use super::super::Shared;
use super::{LegEntry, dtmf_reports, early_media, on_media_received};
use crate::audio::playback::{self, leg_key};
use crate::audio::session::MediaSession;
use crate::signalling::info;

/// The same digit in another mode within this window is a duplicate.
const DUPLICATE_WINDOW: Duration = Duration::from_secs(2);
/// Maximum digits tracked per leg; more than a user can dial within the duplicate window.
const TRACKED_DIGITS_MAX: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DtmfPress {
    pub digit: Digit,
    pub ms: u32,
}

/// An accepted digit that has not been forwarded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PendingDigit {
    press: DtmfPress,
    mode: TrunkDtmfMode,
    /// The engine has not relayed it.
    is_held: bool,
}

impl PendingDigit {
    fn held(press: DtmfPress, mode: TrunkDtmfMode) -> Self {
        Self { press, mode, is_held: true }
    }
}

/// DTMF state for the digits received from a far end.
#[derive(Debug, Default)]
pub struct DtmfState {
    /// A digit has arrived both as a telephone event and as INFO, so INFO digits are redundant.
    sends_duplicates: bool,
    /// At least one digit arrived as INFO.
    uses_info: bool,
    /// Accepted digits that may still be duplicated in another mode, with their mode and arrival time.
    recent: Vec<(Digit, TrunkDtmfMode, Instant)>,
    /// Digits whose recipient is not yet known, oldest first.
    pending: VecDeque<PendingDigit>,
}

impl DtmfState {
    /// Records a digit. Returns false if it is a duplicate, or if its mode is ignored for this far end.
    fn accept(&mut self, digit: Digit, mode: TrunkDtmfMode, now: Instant) -> bool {
        self.uses_info |= mode == TrunkDtmfMode::Info;
        match mode {
            TrunkDtmfMode::Info | TrunkDtmfMode::Inband if self.sends_duplicates => return false,
            TrunkDtmfMode::Events if self.sends_duplicates => return true,
            TrunkDtmfMode::Events | TrunkDtmfMode::Info | TrunkDtmfMode::Inband => {}
        }
        let is_recent = |at: Instant| now.saturating_duration_since(at) < DUPLICATE_WINDOW;
        self.recent.retain(|(_, _, at)| is_recent(*at));
        let is_duplicate = |(other_digit, other_mode, _): &(Digit, TrunkDtmfMode, Instant)| {
            *other_digit == digit && *other_mode != mode
        };
        if let Some(index) = self.recent.iter().position(is_duplicate) {
            let (_, first_mode, _) = self.recent.remove(index);
            // An in-band duplicate does not latch: a gateway that converts tones may miss one, and then only the tone
            // arrives.
            self.sends_duplicates |= ![first_mode, mode].contains(&TrunkDtmfMode::Inband);
            return false;
        }
        if self.recent.len() < TRACKED_DIGITS_MAX {
            self.recent.push((digit, mode, now));
        }
        true
    }

    /// Queues a digit. Evicts and returns the oldest one if the queue is full.
    fn enqueue(&mut self, pending: PendingDigit) -> Option<PendingDigit> {
        self.pending.push_back(pending);
        let is_full = self.pending.len() > TRACKED_DIGITS_MAX;
        is_full.then(|| self.pending.pop_front()).flatten()
    }

    /// Dequeues these digits, along with any older ones that a failed actor left unresolved.
    fn resolve(&mut self, digits: &str) -> Vec<PendingDigit> {
        let mut resolved = Vec::new();
        for digit in digits.chars() {
            let is_match = |pending: &PendingDigit| pending.press.digit.as_char() == digit;
            if let Some(index) = self.pending.iter().position(is_match) {
                resolved.extend(self.pending.drain(..=index));
            }
        }
        resolved
    }
}

/// How a digit is delivered to a far end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Delivery {
    /// Relayed with the media. Mixed audio never carries DTMF.
    Relayed,
    /// Regenerated by the RTP engine.
    Generated,
    /// Sent in a SIP INFO request.
    SipInfo,
}

fn delivery(source_mode: TrunkDtmfMode, target_mode: TrunkDtmfMode) -> Delivery {
    match (source_mode, target_mode) {
        (_, TrunkDtmfMode::Info) => Delivery::SipInfo,
        (TrunkDtmfMode::Events, TrunkDtmfMode::Events) | (TrunkDtmfMode::Inband, TrunkDtmfMode::Inband) => {
            Delivery::Relayed
        }
        (_, TrunkDtmfMode::Events | TrunkDtmfMode::Inband) => Delivery::Generated,
    }
}

/// Whether a leg may dial in-call feature codes: it is an internal phone, and the site defines such codes.
pub(super) fn can_dial_feature_codes(shared: &Shared, leg: LegId) -> bool {
    let can_dial = shared.with_call(leg, |state, call| {
        let is_internal = call.is_extension_or_agent(call.leg(leg)?.transport_role());
        let site = state.site(&call.tenant)?;
        let in_call_codes = [&site.codes.transfer, &site.codes.join, &site.codes.record].into_iter();
        let secrets = site.desktop.secrets.values().map(|spec| &spec.code);
        Some(is_internal && in_call_codes.chain(secrets).any(|code| !code.is_empty()))
    });
    can_dial == Some(true)
}

/// Records a digit from a leg. Returns false if it duplicates one sent in another mode.
fn accept_digit(shared: &Shared, leg: LegId, digit: Digit, mode: TrunkDtmfMode) -> bool {
    let accept = |entry: &mut LegEntry| {
        // A re-INVITE may have removed telephone events.
        entry.dtmf.sends_duplicates &=
            entry.session.as_ref().map(MediaSession::dtmf_mode) == Some(TrunkDtmfMode::Events);
        entry.dtmf.accept(digit, mode, Instant::now())
    };
    shared.legs.with_entry(leg, accept) != Some(false)
}

/// Handles a digit that the RTP engine received from a leg and either held back or relayed.
pub fn on_rtp_dtmf(shared: &Shared, leg: LegId, press: DtmfPress, is_held: bool) {
    let dtmf_mode = |entry: &mut LegEntry| entry.session.as_ref().map(MediaSession::dtmf_mode);
    if let Some(mode) = shared.legs.with_entry(leg, dtmf_mode).flatten() {
        let pending = PendingDigit { press, mode, is_held };
        on_digit(shared, leg, pending);
    }
}

/// Handles an in-band digit from a leg that negotiated another DTMF mode.
pub fn on_inband_dtmf(shared: &Shared, leg: LegId, press: DtmfPress) {
    on_digit(shared, leg, PendingDigit::held(press, TrunkDtmfMode::Inband));
}

pub fn on_info_dtmf(shared: &Shared, leg: LegId, press: DtmfPress) {
    on_media_received(shared, leg);
    on_digit(shared, leg, PendingDigit::held(press, TrunkDtmfMode::Info));
}

/// Sends a digit from an API command to a far end.
pub(super) fn send(shared: &Shared, leg: LegId, digit: DtmfDigit, ms: u32) {
    if !generated_digit(digit, ms).is_some_and(|pending| deliver(shared, leg, pending)) {
        debug!(%leg, "cannot send DTMF digit");
        return;
    }
    dtmf_reports::publish(shared, DtmfReport { leg, digit: digit.as_char(), duration_ms: ms, is_sent: true });
}

/// Handles a digit from an API command as if the far end had sent it.
pub(super) fn inject(shared: &Shared, leg: LegId, digit: DtmfDigit, ms: u32) {
    if let Some(pending) = generated_digit(digit, ms) {
        report(shared, leg, pending);
    }
}

/// A digit from an API command. It is treated like an INFO digit, because neither is in the media stream.
fn generated_digit(digit: DtmfDigit, ms: u32) -> Option<PendingDigit> {
    let digit = Digit::from_char(digit.as_char())?;
    Some(PendingDigit::held(DtmfPress { digit, ms }, TrunkDtmfMode::Info))
}

fn on_digit(shared: &Shared, leg: LegId, pending: PendingDigit) {
    if accept_digit(shared, leg, pending.press.digit, pending.mode) {
        report(shared, leg, pending);
    }
}

/// Reports a digit to the call actor, which determines its recipient.
fn report(shared: &Shared, leg: LegId, pending: PendingDigit) {
    let digit = pending.press.digit;
    let enqueue = |entry: &mut LegEntry| entry.dtmf.enqueue(pending);
    if let Some(oldest) = shared.legs.with_entry(leg, enqueue).flatten() {
        // The queue is full, so the oldest digit is forwarded unresolved instead of being lost.
        forward(shared, leg, oldest);
    }
    let parsed = DtmfDigit::parse(digit.as_char());
    if !parsed.is_some_and(|parsed| playback::report_dtmf(shared, leg, parsed)) {
        resolve_digits(shared, leg, &digit.to_string(), DtmfRecipient::OtherParty);
    }
}

/// Applies the call actor's decision about pending digits.
pub(super) fn route(shared: &Shared, leg: LegId, digits: &str, recipient: DtmfRecipient) {
    for DtmfPress { digit, ms } in resolve_digits(shared, leg, digits, recipient) {
        dtmf_reports::publish(shared, DtmfReport { leg, digit: digit.as_char(), duration_ms: ms, is_sent: false });
    }
}

/// Resolves the recipient of these pending digits. If it is the other party, forwards and returns them.
pub(super) fn resolve_digits(shared: &Shared, leg: LegId, digits: &str, recipient: DtmfRecipient) -> Vec<DtmfPress> {
    let resolve = |entry: &mut LegEntry| entry.dtmf.resolve(digits);
    let mut resolved = shared.legs.with_entry(leg, resolve).unwrap_or_default();
    resolved.retain(|_| recipient == DtmfRecipient::OtherParty);
    let presses = resolved.iter().map(|pending| pending.press).collect();
    resolved.into_iter().for_each(|pending| forward(shared, leg, pending));
    presses
}

/// Forwards a digit to the peers of a leg.
fn forward(shared: &Shared, leg: LegId, pending: PendingDigit) {
    let mut peers = info::peers(shared, leg);
    if peers.is_empty() {
        peers.extend(early_media::source_for(shared, leg));
    }
    for other in peers {
        if !deliver(shared, other, pending) {
            debug!(leg = %other, "cannot relay DTMF digit");
        }
    }
}

/// The DTMF mode for sending to a far end. One that lacks telephone events gets INFO if it sends INFO itself.
fn outbound_mode(entry: &LegEntry) -> Option<TrunkDtmfMode> {
    let session = entry.session.as_ref()?;
    let use_info = session.lacks_telephone_event() && entry.dtmf.uses_info;
    Some(if use_info { TrunkDtmfMode::Info } else { session.dtmf_mode() })
}

/// Delivers a digit to one far end. Returns false if it cannot be delivered.
fn deliver(shared: &Shared, to: LegId, pending: PendingDigit) -> bool {
    let PendingDigit { press, mode, is_held } = pending;
    let target = shared.legs.with_entry(to, |entry| {
        let outbound = outbound_mode(entry)?;
        Some((entry.sip.clone()?, outbound, entry.mixed))
    });
    let Some((sip, target_mode, mixed)) = target.flatten() else {
        return false;
    };
    match delivery(mode, target_mode) {
        Delivery::Relayed if !mixed && !is_held => true,
        Delivery::Relayed | Delivery::Generated => {
            let engine = &shared.engine;
            let sent = engine.send_digit(leg_key(to), press.digit, press.ms);
            sent.is_ok()
        }
        Delivery::SipInfo => {
            let sent = sip.send_info(info::DTMF_CONTENT_TYPE, info::dtmf_body(press));
            if let Err(reason) = sent {
                debug!(leg = %to, %reason, "cannot send DTMF digit");
            }
            true
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digit_sent_in_two_modes_counts_once() {
        use TrunkDtmfMode::{Events, Inband, Info};
        for presses in [
            vec![
                ('5', Info, 0, true),
                ('5', Events, 100, false),
                ('5', Info, 300, false),
                ('5', Events, 400, true),
                ('6', Events, 500, true),
                ('6', Info, 600, false),
            ],
            vec![('5', Info, 0, true), ('5', Info, 200, true)],
            vec![('5', Events, 0, true), ('5', Events, 200, true)],
            // The sender changes its method.
            vec![('5', Events, 0, true), ('6', Info, 300, true), ('7', Events, 600, true)],
            // The far end has switched to another phone in the meantime.
            vec![('5', Info, 0, true), ('5', Events, 9_000, true)],
            // INFO is sent when a digit starts; a tone is reported when it ends.
            vec![
                ('5', Info, 0, true),
                ('5', Info, 200, true),
                ('5', Inband, 210, false),
                ('5', Inband, 400, false),
                ('7', Inband, 600, true),
                ('7', Info, 610, false),
                ('7', Inband, 900, true),
            ],
            // A gateway converts tones without removing them, and misses one.
            vec![
                ('5', Inband, 0, true),
                ('5', Events, 150, false),
                ('5', Events, 400, true),
                ('6', Events, 600, true),
                ('5', Inband, 700, false),
                ('7', Inband, 900, true),
            ],
            vec![('5', Info, 0, true), ('5', Events, 50, false), ('6', Inband, 300, false), ('6', Events, 400, true)],
            // A falsely detected tone does not suppress the next digit.
            vec![('5', Inband, 0, true), ('6', Info, 100, true)],
            vec![('5', Inband, 0, true), ('5', Info, 3_000, true)],
        ] {
            let (mut state, start) = (DtmfState::default(), Instant::now());
            for (symbol, mode, after_ms, is_accepted) in presses {
                let digit = Digit::from_char(symbol).expect("valid digit");
                let now = start + Duration::from_millis(after_ms);
                assert_eq!(state.accept(digit, mode, now), is_accepted, "{symbol} {after_ms}");
            }
        }
    }

    #[test]
    fn digits_are_queued_in_order_until_resolved() {
        let mut state = DtmfState::default();
        let enqueue = |state: &mut DtmfState, digits: &str| {
            let overflow = digits.chars().filter_map(|symbol| {
                let digit = Digit::from_char(symbol).expect("valid digit");
                state.enqueue(PendingDigit {
                    press: DtmfPress { digit, ms: 100 },
                    mode: TrunkDtmfMode::Events,
                    is_held: true,
                })
            });
            digit_string(&overflow.collect::<Vec<_>>())
        };
        assert_eq!(enqueue(&mut state, "*275"), "");
        assert_eq!(digit_string(&state.resolve("*2")), "*2");
        // The 7 was never resolved.
        assert_eq!(digit_string(&state.resolve("5")), "75");
        assert_eq!(digit_string(&state.resolve("5")), "");
        let many = "123456789".repeat(4);
        assert_eq!(enqueue(&mut state, &many), "1234", "the oldest digits are evicted");
    }

    fn digit_string(digits: &[PendingDigit]) -> String {
        digits.iter().map(|pending| pending.press.digit.as_char()).collect()
    }

    #[test]
    fn delivery_depends_on_both_dtmf_modes() {
        use Delivery::{Generated, Relayed, SipInfo};
        use TrunkDtmfMode::{Events, Inband, Info};
        for (mode, expected) in [
            (Events, [Relayed, SipInfo, Generated]),
            (Info, [Generated, SipInfo, Generated]),
            (Inband, [Generated, SipInfo, Relayed]),
        ] {
            let found = TrunkDtmfMode::ALL.map(|target_mode| delivery(mode, target_mode));
            assert_eq!(found, expected, "{mode:?}");
        }
    }
}
