//! DTMF relay.
//!
//! Key presses on their way to the other party: each far end gets them in its own way.
//!
//! Telephone events go on to a far end that takes them, and tones to one that listens for them,
//! with the audio that the RTP engine relays. Every other way begins here.
//!
//! A phone may send each key in two ways. The first one counts; once it has doubled a telephone event by INFO,
//! only its events do. In IVR and PIN entry, in-band tones count whatever was negotiated.
//!
//! Keys of a code are for the exchange alone. So the engine holds back those that may belong to one, and each
//! press waits here until the call's actor has said for whom it is. The other party gets every other key once,
//! in the order in which they were pressed.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use strowger_actors::ports::DtmfRecipient;
use strowger_media::Digit;
use strowger_model::ids::LegId;
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::site::TrunkDtmfMode;
use tracing::debug;

use super::super::Shared;
use super::{LegEntry, early_media, on_media_received};
use crate::audio::playback::{self, leg_key};
use crate::audio::session::MediaSession;
use crate::signalling::info;

/// The same key comes in the other way within this time.
const SENT_TWICE: Duration = Duration::from_secs(2);
/// Presses that are remembered for this. Nobody presses more keys within that time.
const REMEMBERED: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DtmfPress {
    pub digit: Digit,
    pub ms: u32,
}

/// A press that counts, on its way to the other party.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Waiting {
    press: DtmfPress,
    came: TrunkDtmfMode,
    /// The engine has not relayed it.
    is_held: bool,
}

impl Waiting {
    fn held(press: DtmfPress, came: TrunkDtmfMode) -> Self {
        Self { press, came, is_held: true }
    }
}

/// How a far end sends its keys.
#[derive(Debug, Default)]
pub struct DtmfState {
    /// A digit has come both as a telephone event and as INFO, so an INFO says nothing new.
    is_doubled: bool,
    /// Some came as INFO.
    as_info: bool,
    /// Presses that have counted, and may still come in another way: the key, its way, and when it came.
    counted: Vec<(Digit, TrunkDtmfMode, Instant)>,
    /// Presses of which it is not known yet for whom they are, the oldest first.
    waiting: VecDeque<Waiting>,
}

impl DtmfState {
    /// Notes a press. False if it has counted already, or counts only in another way.
    fn note(&mut self, digit: Digit, came: TrunkDtmfMode, now: Instant) -> bool {
        self.as_info |= came == TrunkDtmfMode::Info;
        match came {
            TrunkDtmfMode::Info | TrunkDtmfMode::Sound if self.is_doubled => return false,
            TrunkDtmfMode::Events if self.is_doubled => return true,
            TrunkDtmfMode::Events | TrunkDtmfMode::Info | TrunkDtmfMode::Sound => {}
        }
        let is_young = |at: Instant| now.saturating_duration_since(at) < SENT_TWICE;
        self.counted.retain(|(_, _, at)| is_young(*at));
        let is_same = |(key, way, _): &(Digit, TrunkDtmfMode, Instant)| *key == digit && *way != came;
        if let Some(place) = self.counted.iter().position(is_same) {
            let (_, first, _) = self.counted.remove(place);
            self.is_doubled |= ![first, came].contains(&TrunkDtmfMode::Sound);
            return false;
        }
        if self.counted.len() < REMEMBERED {
            self.counted.push((digit, came, now));
        }
        true
    }

    /// Lets a press wait. Returns the oldest one if too many do.
    fn wait(&mut self, one: Waiting) -> Option<Waiting> {
        self.waiting.push_back(one);
        let is_full = self.waiting.len() > REMEMBERED;
        is_full.then(|| self.waiting.pop_front()).flatten()
    }

    /// Takes out the presses of these keys. Older ones, about which an actor that has failed said nothing, come
    /// with them.
    fn settle(&mut self, keys: &str) -> Vec<Waiting> {
        let mut settled = Vec::new();
        for key in keys.chars() {
            let is_it = |one: &Waiting| one.press.digit.as_char() == key;
            if let Some(place) = self.waiting.iter().position(is_it) {
                settled.extend(self.waiting.drain(..=place));
            }
        }
        settled
    }
}

/// How a press gets to a far end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    /// With the audio, by itself. A mix never holds keys.
    Relayed,
    /// The RTP engine makes it anew.
    Made,
    /// In an INFO request.
    Told,
}

fn way(came: TrunkDtmfMode, goes: TrunkDtmfMode) -> Way {
    match (came, goes) {
        (_, TrunkDtmfMode::Info) => Way::Told,
        (TrunkDtmfMode::Events, TrunkDtmfMode::Events) | (TrunkDtmfMode::Sound, TrunkDtmfMode::Sound) => Way::Relayed,
        (_, TrunkDtmfMode::Events | TrunkDtmfMode::Sound) => Way::Made,
    }
}

/// True if the phone of a leg may dial codes while it talks: one of the house, if the site has such codes.
pub(super) fn can_dial_feature_codes(shared: &Shared, leg: LegId) -> bool {
    let can_dial = shared.with_call(leg, |state, call| {
        let is_ours = call.is_extension_or_agent(call.leg(leg)?.transport_role());
        let site = state.site(&call.tenant)?;
        let in_talk = [&site.codes.transfer, &site.codes.join, &site.codes.record].into_iter();
        let secrets = site.workplace.secrets.values().map(|spec| &spec.code);
        Some(is_ours && in_talk.chain(secrets).any(|code| !code.is_empty()))
    });
    can_dial == Some(true)
}

/// Notes a press of a leg. False if the far end sends the same press in another way too, and it counts
/// there.
fn counts(shared: &Shared, leg: LegId, digit: Digit, came: TrunkDtmfMode) -> bool {
    let note = |entry: &mut LegEntry| {
        // A re-INVITE may have removed telephone events.
        entry.keys_sent.is_doubled &=
            entry.session.as_ref().map(MediaSession::dtmf_mode) == Some(TrunkDtmfMode::Events);
        entry.keys_sent.note(digit, came, Instant::now())
    };
    shared.legs.with_entry(leg, note) != Some(false)
}

/// Takes in a press that the RTP engine has received from a leg, and held back or relayed.
pub fn on_rtp_dtmf(shared: &Shared, leg: LegId, press: DtmfPress, is_held: bool) {
    let keys = |entry: &mut LegEntry| entry.session.as_ref().map(MediaSession::dtmf_mode);
    if let Some(came) = shared.legs.with_entry(leg, keys).flatten() {
        let one = Waiting { press, came, is_held };
        take(shared, leg, one);
    }
}

/// Takes in an in-band digit from a leg with another DTMF mode.
pub fn on_inband_dtmf(shared: &Shared, leg: LegId, press: DtmfPress) {
    take(shared, leg, Waiting::held(press, TrunkDtmfMode::Sound));
}

pub fn on_info_dtmf(shared: &Shared, leg: LegId, press: DtmfPress) {
    on_media_received(shared, leg);
    take(shared, leg, Waiting::held(press, TrunkDtmfMode::Info));
}

/// Sends a digit of a command to a far end.
pub(super) fn send(shared: &Shared, leg: LegId, digit: DtmfDigit, ms: u32) {
    if !generated(digit, ms).is_some_and(|one| pass(shared, leg, one)) {
        debug!(%leg, "cannot send DTMF digit");
    }
}

/// Handles a digit of a command as the far end's own.
pub(super) fn inject(shared: &Shared, leg: LegId, digit: DtmfDigit, ms: u32) {
    if let Some(one) = generated(digit, ms) {
        report(shared, leg, one);
    }
}

/// Like one in an INFO, such a digit is not in the audio.
fn generated(digit: DtmfDigit, ms: u32) -> Option<Waiting> {
    let digit = Digit::from_char(digit.as_char())?;
    Some(Waiting::held(DtmfPress { digit, ms }, TrunkDtmfMode::Info))
}

fn take(shared: &Shared, leg: LegId, one: Waiting) {
    if counts(shared, leg, one.press.digit, one.came) {
        report(shared, leg, one);
    }
}

/// Passes a press to the call, whose actor says for whom it is.
fn report(shared: &Shared, leg: LegId, one: Waiting) {
    let digit = one.press.digit;
    let wait = |entry: &mut LegEntry| entry.keys_sent.wait(one);
    if let Some(oldest) = shared.legs.with_entry(leg, wait).flatten() {
        pass_on(shared, leg, oldest);
    }
    let key = DtmfDigit::parse(digit.as_char());
    if !key.is_some_and(|key| playback::report_dtmf(shared, leg, key)) {
        resolve_digits(shared, leg, &digit.to_string(), DtmfRecipient::OtherParty);
    }
}

/// It is known for whom these keys of a leg are. Those for the other party go on to it.
pub(super) fn resolve_digits(shared: &Shared, leg: LegId, keys: &str, party: DtmfRecipient) {
    let settle = |entry: &mut LegEntry| entry.keys_sent.settle(keys);
    let settled = shared.legs.with_entry(leg, settle).unwrap_or_default();
    if party == DtmfRecipient::OtherParty {
        for one in settled {
            pass_on(shared, leg, one);
        }
    }
}

/// Passes a press on to those with whom the far end of a leg talks.
fn pass_on(shared: &Shared, leg: LegId, one: Waiting) {
    let mut peers = info::peers(shared, leg);
    if peers.is_empty() {
        peers.extend(early_media::source_for(shared, leg));
    }
    for other in peers {
        if !pass(shared, other, one) {
            debug!(leg = %other, "cannot relay DTMF digit");
        }
    }
}

/// How a far end takes its keys. One that knows no telephone events gets them as it sends them.
fn taken_as(entry: &LegEntry) -> Option<TrunkDtmfMode> {
    let session = entry.session.as_ref()?;
    let by_info = session.lacks_telephone_event() && entry.keys_sent.as_info;
    Some(if by_info { TrunkDtmfMode::Info } else { session.dtmf_mode() })
}

/// Passes a press on to one far end. False if that has no way for it.
fn pass(shared: &Shared, to: LegId, one: Waiting) -> bool {
    let Waiting { press, came, is_held } = one;
    let far = shared.legs.with_entry(to, |entry| {
        let keys = taken_as(entry)?;
        Some((entry.sip.clone()?, keys, entry.mixed))
    });
    let Some((sip, goes, mixed)) = far.flatten() else {
        return false;
    };
    match way(came, goes) {
        Way::Relayed if !mixed && !is_held => true,
        Way::Relayed | Way::Made => {
            let engine = &shared.engine;
            let made = engine.send_digit(leg_key(to), press.digit, press.ms);
            made.is_ok()
        }
        Way::Told => {
            let told = sip.send_info(info::KEY_TYPE, info::dtmf_body(press));
            if let Err(why) = told {
                debug!(leg = %to, %why, "cannot send DTMF digit");
            }
            true
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_that_comes_in_two_ways_counts_once() {
        use TrunkDtmfMode::{Events, Info, Sound};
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
            // Another phone has come to the far end meanwhile.
            vec![('5', Info, 0, true), ('5', Events, 9_000, true)],
            // An INFO comes when a key is pressed, and a tone is known at its end.
            vec![
                ('5', Info, 0, true),
                ('5', Info, 200, true),
                ('5', Sound, 210, false),
                ('5', Sound, 400, false),
                ('7', Sound, 600, true),
                ('7', Info, 610, false),
                ('7', Sound, 900, true),
            ],
            // A gateway converts tones without removing them, and misses one.
            vec![
                ('5', Sound, 0, true),
                ('5', Events, 150, false),
                ('5', Events, 400, true),
                ('6', Events, 600, true),
                ('5', Sound, 700, false),
                ('7', Sound, 900, true),
            ],
            vec![('5', Info, 0, true), ('5', Events, 50, false), ('6', Sound, 300, false), ('6', Events, 400, true)],
            // A tone that was none does not keep the next key from counting.
            vec![('5', Sound, 0, true), ('6', Info, 100, true)],
            vec![('5', Sound, 0, true), ('5', Info, 3_000, true)],
        ] {
            let (mut sent, start) = (DtmfState::default(), Instant::now());
            for (key, came, after_ms, counts) in presses {
                let digit = Digit::from_char(key).expect("a key");
                let now = start + Duration::from_millis(after_ms);
                assert_eq!(sent.note(digit, came, now), counts, "{key} {after_ms}");
            }
        }
    }

    #[test]
    fn keys_wait_in_their_order_until_they_are_settled() {
        let mut sent = DtmfState::default();
        let wait = |sent: &mut DtmfState, keys: &str| {
            let overflow = keys.chars().filter_map(|key| {
                let digit = Digit::from_char(key).expect("a key");
                sent.wait(Waiting { press: DtmfPress { digit, ms: 100 }, came: TrunkDtmfMode::Events, is_held: true })
            });
            names(&overflow.collect::<Vec<_>>())
        };
        assert_eq!(wait(&mut sent, "*275"), "");
        assert_eq!(names(&sent.settle("*2")), "*2");
        // Nobody has said anything about the 7.
        assert_eq!(names(&sent.settle("5")), "75");
        assert_eq!(names(&sent.settle("5")), "");
        let many = "123456789".repeat(4);
        assert_eq!(wait(&mut sent, &many), "1234", "the oldest go on");
    }

    fn names(all: &[Waiting]) -> String {
        all.iter().map(|one| one.press.digit.as_char()).collect()
    }

    #[test]
    fn each_far_end_gets_keys_in_its_own_way() {
        use TrunkDtmfMode::{Events, Info, Sound};
        use Way::{Made, Relayed, Told};
        for (came, ways) in
            [(Events, [Relayed, Told, Made]), (Info, [Made, Told, Made]), (Sound, [Made, Told, Relayed])]
        {
            let found = TrunkDtmfMode::ALL.map(|goes| way(came, goes));
            assert_eq!(found, ways, "{came:?}");
        }
    }
}
