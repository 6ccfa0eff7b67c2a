//! Fake legs that report each request to the test.

use std::collections::BTreeMap;
use std::time::Duration;

use strowger_actors::ports::{DtmfRecipient, Legs, LookupFuture};
use strowger_model::call::reconcile::Audio;
use strowger_model::call::{CallRow, Cause};
use strowger_model::ids::{BlobId, CallId, LegId, TenantId};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecureDtmfLookupRequest;
use strowger_model::pbx::transfer::TransferReport;
use strowger_model::time::TimeMs;
use tokio::sync::mpsc;

/// Prefix of requests that report a committed leg end.
pub const END_COMMITTED: &str = "end committed";

/// The wall clock of the node.
pub const NOW: TimeMs = TimeMs(1_000_000);

/// Prefix of DTMF routing requests.
const DTMF: &str = "keys";

/// Whether this is one of the requests that the actor sends after every leg end or DTMF digit. Most tests ignore these.
pub fn is_routine(request: &str) -> bool {
    request.starts_with(END_COMMITTED) || request.starts_with(DTMF)
}

/// A lookup key that never gets a response. All others are found.
pub const HANGING_KEY: &str = "hangs";

/// The only valid PIN.
pub const PIN: &str = "4711";

// Sends a text description of each request to the test.
pub struct FakeLegs(pub mpsc::UnboundedSender<String>);

impl FakeLegs {
    fn record(&self, text: String) {
        self.0.send(text).expect("the receiver outlives the legs");
    }
}

impl Legs for FakeLegs {
    fn prepare_handover(&self, _leg: LegId) -> Option<strowger_model::cluster::handover::LegHandover> {
        None
    }

    fn resume(&self, _call: &CallRow, leg: LegId, _patient: bool) -> bool {
        self.record(format!("resume {}", leg.n()));
        true
    }
    fn invite(&self, _call: &CallRow, leg: LegId) {
        self.record(format!("invite {}", leg.n()));
    }
    fn alert(&self, leg: LegId, _early: Option<LegId>) {
        self.record(format!("alert {}", leg.n()));
    }
    fn build_answer(&self, _call: &CallRow, leg: LegId) {
        self.record(format!("build_answer {}", leg.n()));
    }
    fn answer(&self, leg: LegId) {
        self.record(format!("answer {}", leg.n()));
    }
    fn send_ack(&self, leg: LegId) {
        self.record(format!("confirm {}", leg.n()));
    }
    fn answer_reinvite(&self, leg: LegId, accept: bool) {
        self.record(format!("agree {} {accept}", leg.n()));
    }
    fn notify_transfer(&self, leg: LegId, report: TransferReport) {
        self.record(format!("report {} {}", leg.n(), report.status));
    }
    fn end(&self, leg: LegId, cause: Cause) {
        self.record(format!("end {} {}", leg.n(), cause.status));
    }
    fn wall_clock(&self) -> TimeMs {
        NOW
    }
    fn can_signal(&self) -> bool {
        true
    }
    fn audio_duration(&self, _audio: BlobId) -> Duration {
        Duration::ZERO
    }
    fn set_audio(&self, _call: CallId, leg: LegId, audio: Audio) {
        let kind = match audio {
            Audio::Silence => "silence",
            Audio::Bridge(_) => "bridge",
            Audio::Mix(_) => "mix",
            Audio::Prompt(_) => "prompt",
            Audio::Say(..) => "words",
            Audio::Advert(_) => "advert",
            Audio::Whisper(_) => "whisper",
            Audio::RecordingNotice(_) => "notice",
            Audio::Replay(..) => "recording",
            Audio::MenuPrompt(..) => "menu",
            Audio::Text(..) => "text",
            Audio::Mailbox(..) => "mailbox",
            Audio::Music(_) => "music",
            Audio::Tone(_) | Audio::Report(_) | Audio::ConferenceTone(..) => "tone",
            Audio::Fax => "fax",
            Audio::Bot(_) => "bot",
            Audio::Amd(_) => "amd",
            Audio::Ringing => "ringing",
        };
        self.record(format!("hear {} {kind}", leg.n()));
    }
    fn route_dtmf(&self, leg: LegId, digits: &str, recipient: DtmfRecipient) {
        self.record(format!("{DTMF} {} {digits} {recipient:?}", leg.n()));
    }
    fn lookup(&self, _tenant: &TenantId, request: &LookupRequest) -> LookupFuture {
        self.record(format!("look up {}", request.key));
        if request.key == HANGING_KEY {
            return Box::pin(std::future::pending::<IvrInput>());
        }
        Box::pin(std::future::ready(IvrInput::Found(BTreeMap::new())))
    }
    fn verify_secure_dtmf(&self, _tenant: &TenantId, request: &SecureDtmfLookupRequest) -> LookupFuture {
        self.record(format!("check {}", request.lookup));
        let is_valid = request.key.reveal() == PIN;
        Box::pin(std::future::ready(if is_valid { IvrInput::Found(BTreeMap::new()) } else { IvrInput::NotFound }))
    }
    fn relinquish(&self, leg: LegId) {
        self.discard(leg);
    }
    fn end_committed(&self, leg: LegId) {
        self.record(format!("{END_COMMITTED} {}", leg.n()));
    }
    fn discard(&self, leg: LegId) {
        self.record(format!("forget {}", leg.n()));
    }
}
