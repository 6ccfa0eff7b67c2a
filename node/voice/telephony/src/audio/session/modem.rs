//! Support for sessions that terminate at the built-in fax modem: builds our T.38 parameters, and notifies the modem of
//! the negotiated transport.

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;

use strowger_media::fax::link::{Message, T38};
use strowger_sip::sdp::{self, ErrorCorrection, RateManagement, T38Params};

use super::{MediaSession, Offer, shared_codecs};

const BIT_RATE: u16 = 14_400;
const DATAGRAM_BYTES: u16 = 400;

/// Dropped with the session, which signals the hangup to the modem.
#[derive(Debug)]
pub(super) struct ModemLink(Arc<UnixDatagram>);

impl Drop for ModemLink {
    fn drop(&mut self) {
        let _ = Message::Hangup.send(&self.0);
    }
}

/// Our T.38 offer, or our answer to `offered`.
pub(crate) fn t38_parameters(offered: Option<&T38Params>) -> T38Params {
    let theirs = transport(&offered.cloned().unwrap_or_default());
    T38Params {
        version: Some(0),
        bit_rate: Some(theirs.bit_rate.into()),
        // T.38 §8.2 requires it for UDP.
        rate_management: Some(RateManagement::Transferred),
        max_datagram: Some(DATAGRAM_BYTES.into()),
        error_correction: Some(if theirs.redundancy { ErrorCorrection::Redundancy } else { ErrorCorrection::NoEc }),
        ..T38Params::default()
    }
}

fn transport(theirs: &T38Params) -> T38 {
    let in_range_or_max = |value: Option<u32>, min: u16, max: u16| {
        let value = value.and_then(|value| u16::try_from(value).ok());
        value.filter(|value| (min..=max).contains(value)).unwrap_or(max)
    };
    T38 {
        datagram_bytes: in_range_or_max(theirs.max_datagram, 1, DATAGRAM_BYTES),
        bit_rate: in_range_or_max(theirs.bit_rate, 2_400, BIT_RATE),
        redundancy: theirs.error_correction != Some(ErrorCorrection::NoEc),
    }
}

impl Offer {
    /// The caller's T.38 parameters, if it offers no usable audio. Only a fax line can answer that.
    pub(crate) fn t38_only(&self) -> Option<T38Params> {
        let offer = sdp::parse(self.sdp.as_deref().filter(|text| text.contains("m=image"))?).ok()?;
        let lacks_audio = offer.audio().is_none_or(|audio| shared_codecs(audio).is_empty());
        offer.fax().filter(|_| lacks_audio)?.fax.clone()
    }
}

impl MediaSession {
    /// Prepares to answer a first INVITE that offers only T.38.
    pub(crate) fn allow_t38_only(&mut self, offer: &Offer) {
        self.local.fax = offer.t38_only().map(|offered| t38_parameters(Some(&offered)));
    }

    pub(crate) fn attach_modem(&mut self, link: Arc<UnixDatagram>) {
        self.modem = Some(ModemLink(link));
        self.update_modem();
    }

    /// Sends the negotiated transport to the modem. The modem ignores it if it is unchanged, so a session refresh does
    /// not disturb a fax.
    pub(super) fn update_modem(&self) {
        let (Some(ModemLink(link)), Some(negotiated)) = (&self.modem, &self.negotiated) else {
            return;
        };
        let theirs = || sdp::parse(self.remote_sdp.as_deref()?).ok()?.fax()?.fax.clone();
        let t38 = negotiated.fax.as_ref().map(|_| transport(&theirs().unwrap_or_default()));
        let _ = Message::Transport(t38).send(link);
    }
}
