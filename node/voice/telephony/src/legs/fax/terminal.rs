//! T.38 negotiation for a leg that terminates at the built-in fax modem.
//!
//! The modem starts on audio, so nothing is lost if the far end rejects T.38. It then follows the negotiated session.

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_model::call::Codec;
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::LegId;
use strowger_sip::sdp::T38Params;
use strowger_supervisor::task;

use super::{LegEntry, ReofferReason, accept_pending_offer, report_event, send_offer};
use crate::Shared;
use crate::audio::playback::leg_key;
use crate::audio::session::MediaSession;
use crate::audio::session::modem::t38_parameters;
use crate::fax::FaxTransfer;

/// Delay between attempts. A re-INVITE cannot be sent before the ACK, or while another one is in progress.
const RETRY_DELAY: Duration = Duration::from_millis(500);
const ATTEMPTS_MAX: u32 = 6;
/// The receiver usually offers T.38, so a sender waits this long before offering it.
const SENDER_DELAY: Duration = Duration::from_millis(1_500);

#[derive(Clone, Copy, Debug)]
pub(super) struct FaxTerminal {
    allows_t38: bool,
}

pub(super) fn for_leg(shared: &Shared, leg: LegId) -> Option<FaxTerminal> {
    shared.legs.with_entry(leg, |entry| entry.negotiation.terminal).flatten()
}

/// Starts a leg's fax transfer, once. Completion is reported like that of a prompt.
pub(super) fn start(shared: &Arc<Shared>, leg: LegId) {
    if for_leg(shared, leg).is_some() {
        return;
    }
    let Some(transfer) = shared.legs.call_of(leg).and_then(|call| FaxTransfer::for_call(shared, call)) else {
        return report_event(shared, leg, LegEvent::Played(Audio::Fax));
    };
    let terminal = FaxTerminal { allows_t38: transfer.allows_t38() };
    shared.legs.with_entry(leg, |entry| entry.negotiation.terminal = Some(terminal));
    task::spawn(negotiate(Arc::clone(shared), leg, terminal, transfer.is_sending()));
    let shared = Arc::clone(shared);
    task::spawn_blocking(move || {
        transfer.run(&shared, |link| attach(&shared, leg, link));
        report_event(&shared, leg, LegEvent::Played(Audio::Fax));
    });
}

/// Connects the modem to the leg's session and to the RTP engine. False if the leg has ended in the meantime.
fn attach(shared: &Shared, leg: LegId, link: &Arc<UnixDatagram>) -> bool {
    let attach_modem =
        |entry: &mut LegEntry| entry.session.as_mut().map(|session| session.attach_modem(Arc::clone(link)));
    shared.legs.with_entry(leg, attach_modem).flatten().is_some()
        && shared.engine.attach_modem(leg_key(leg), Arc::clone(link)).is_ok()
}

async fn negotiate(shared: Arc<Shared>, leg: LegId, terminal: FaxTerminal, is_sending: bool) {
    if is_sending {
        tokio::time::sleep(SENDER_DELAY).await;
    }
    for _ in 0..ATTEMPTS_MAX {
        tokio::time::sleep(RETRY_DELAY).await;
        if super::has_fax(&shared, leg) == Some(true) {
            return;
        }
        if !terminal.may_switch(&shared, leg) {
            return fall_back(&shared, leg);
        }
        if send_offer(&shared, leg, ReofferReason::Terminal, |session| session.propose_fax(t38_parameters(None))) {
            return;
        }
    }
}

impl FaxTerminal {
    fn may_switch(self, shared: &Shared, leg: LegId) -> bool {
        let is_possible = |entry: &mut LegEntry| entry.session.as_ref().is_some_and(MediaSession::allows_t38);
        self.allows_t38 && shared.legs.with_entry(leg, is_possible) == Some(true)
    }

    /// Accepts the far end's T.38 offer, or returns the status that rejects it.
    pub(super) fn accept(self, shared: &Shared, leg: LegId, offered: &T38Params) -> Result<(), u16> {
        if !self.may_switch(shared, leg) {
            return Err(488);
        }
        if shared.legs.with_entry(leg, |entry| entry.check_change_rate_limit(Instant::now())) != Some(true) {
            return Err(500);
        }
        accept_pending_offer(shared, leg, Some(t38_parameters(Some(offered)))).then_some(()).ok_or(488)
    }
}

/// Falls back to G.711 passthrough when T.38 is unavailable. Only a leg on a wideband codec, as after a transfer, needs
/// renegotiating.
pub(super) fn fall_back(shared: &Shared, leg: LegId) {
    let is_wideband = |entry: &mut LegEntry| {
        entry.session.as_ref().is_some_and(|session| session.fax().is_none() && session.codec().is_wideband())
    };
    if shared.legs.with_entry(leg, is_wideband) == Some(true) {
        offer_g711(shared, leg);
    }
}

pub(super) fn offer_g711(shared: &Shared, leg: LegId) {
    send_offer(shared, leg, ReofferReason::Audio, |session| {
        session.propose_audio(session.filter_allowed_codecs(&Codec::G711))
    });
}
