//! Fake legs that report each request to the test.

use std::collections::BTreeMap;
use std::time::Duration;

use strowger_actors::ports::{DtmfRecipient, Legs, LookupFuture};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause};
use strowger_model::ids::{BlobId, CallId, LegId, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecretCheckRequest;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::time::TimeMs;
use tokio::sync::mpsc;

/// Prefix of requests that report a committed leg end.
pub const KNOWN: &str = "end committed";

/// The wall clock of the node.
pub const NOW: TimeMs = TimeMs(1_000_000);

/// Prefix of DTMF routing requests.
const KEYS: &str = "keys";

/// Whether a request follows every leg end or digit. Most tests ignore these.
pub fn is_common(told: &str) -> bool {
    told.starts_with(KNOWN) || told.starts_with(KEYS)
}

/// A lookup key that never gets a response. All others are found.
pub const HANGS: &str = "hangs";

/// The only valid PIN.
pub const PIN: &str = "4711";

/// Reports each request it gets.
pub struct Told(pub mpsc::UnboundedSender<String>);

impl Told {
    fn say(&self, text: String) {
        self.0.send(text).expect("the receiver outlives the legs");
    }
}

impl Legs for Told {
    fn resume(&self, _call: &CallRow, leg: LegId, _patient: bool) -> bool {
        self.say(format!("resume {}", leg.n()));
        true
    }
    fn invite(&self, _call: &CallRow, leg: LegId) {
        self.say(format!("invite {}", leg.n()));
    }
    fn alert(&self, leg: LegId, _early: Option<LegId>) {
        self.say(format!("alert {}", leg.n()));
    }
    fn build_answer(&self, _call: &CallRow, leg: LegId) {
        self.say(format!("build_answer {}", leg.n()));
    }
    fn answer(&self, leg: LegId) {
        self.say(format!("answer {}", leg.n()));
    }
    fn send_ack(&self, leg: LegId) {
        self.say(format!("confirm {}", leg.n()));
    }
    fn answer_reinvite(&self, leg: LegId, yes: bool) {
        self.say(format!("agree {} {yes}", leg.n()));
    }
    fn notify_transfer(&self, leg: LegId, report: TransferReport) {
        self.say(format!("report {} {}", leg.n(), report.status));
    }
    fn end(&self, leg: LegId, cause: Cause) {
        self.say(format!("end {} {}", leg.n(), cause.status));
    }
    fn wall_clock(&self) -> TimeMs {
        NOW
    }
    fn can_signal(&self) -> bool {
        true
    }
    fn audio_duration(&self, _sound: BlobId) -> Duration {
        Duration::ZERO
    }
    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        let what = match audio {
            Audio::Silence => "silence",
            Audio::Bridge(_) => "bridge",
            Audio::Mix(_) => "mix",
            Audio::Prompt(_) => "prompt",
            Audio::Say(..) => "words",
            Audio::Advert(_) => "advert",
            Audio::Whisper(_) => "whisper",
            Audio::Informs(_) => "notice",
            Audio::Replay(..) => "recording",
            Audio::MenuPrompt(..) => "menu",
            Audio::Text(..) => "text",
            Audio::Mailbox(..) => "mailbox",
            Audio::Music(_) => "music",
            Audio::Tone(_) | Audio::Report(_) | Audio::Notice(..) => "tone",
            Audio::Fax => "fax",
            Audio::Bot(_) => "bot",
            Audio::Amd(_) => "amd",
            Audio::Ringing => "ringing",
        };
        self.say(format!("hear {} {what}", leg.n()));
    }
    fn route_dtmf(&self, leg: LegId, keys: &str, party: DtmfRecipient) {
        self.say(format!("{KEYS} {} {keys} {party:?}", leg.n()));
    }
    fn lookup(&self, _tenant: &TenantId, question: &LookupRequest) -> LookupFuture {
        self.say(format!("look up {}", question.key));
        if question.key == HANGS {
            return Box::pin(std::future::pending::<MenuAnswer>());
        }
        Box::pin(std::future::ready(MenuAnswer::Found(BTreeMap::new())))
    }
    fn verify_secure_dtmf(&self, _tenant: &TenantId, question: &SecretCheckRequest) -> LookupFuture {
        self.say(format!("check {}", question.look_up));
        let is_right = question.key.reveal() == PIN;
        Box::pin(std::future::ready(if is_right { MenuAnswer::Found(BTreeMap::new()) } else { MenuAnswer::Unknown }))
    }
    fn relinquish(&self, leg: LegId) {
        self.discard(leg);
    }
    fn end_committed(&self, leg: LegId) {
        self.say(format!("{KNOWN} {}", leg.n()));
    }
    fn discard(&self, leg: LegId) {
        self.say(format!("forget {}", leg.n()));
    }
}
