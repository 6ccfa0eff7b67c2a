//! In-call DTMF: the actor routes each digit to the other party or to the PBX.

use std::sync::atomic::Ordering;

use strowger_actors::limits::{FEATURE_DIGIT_TIMEOUT, INTER_DIGIT_TIMEOUT, RETRY_DELAY, SECURE_DTMF_GUARD};
use strowger_actors::ports::LegEvent;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Action, Command};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language};
use strowger_model::site::{RoomSpec, SecureDtmfCheck, SecureDtmfSpec};
use strowger_state::Wake;
use tokio::time::{Instant, sleep};

use super::{Fixture, answer, site};

fn press(fixture: &Fixture, (call, leg): (CallId, LegId), digits: &str) {
    for digit in digits.chars() {
        let digit = DtmfDigit::parse(digit).expect("valid DTMF digit");
        fixture.event(call, leg, LegEvent::Dtmf(digit));
    }
}

#[tokio::test(start_paused = true)]
async fn dtmf_is_relayed_unless_it_is_a_feature_code() {
    let mut fixture = Fixture::new().await;
    let (call, caller, _) = fixture.bridged().await;
    let (source, c) = ((call, caller), caller.n());
    // A feature code is not recognised right after another digit.
    press(&fixture, source, "5*2");
    let per_digit = ["5", "*", "2"].map(|digit| format!("keys {c} {digit} OtherParty"));
    fixture.expect(&per_digit.each_ref().map(String::as_str)).await;
    sleep(INTER_DIGIT_TIMEOUT).await;
    press(&fixture, source, "*9");
    let together = format!("keys {c} *9 OtherParty");
    fixture.expect(&[&together]).await;
    // A digit that may start a feature code is buffered briefly.
    sleep(INTER_DIGIT_TIMEOUT).await;
    let pressed_at = Instant::now();
    press(&fixture, source, "*");
    fixture.expect(&[&format!("keys {c} * OtherParty")]).await;
    let waited = pressed_at.elapsed();
    assert!((FEATURE_DIGIT_TIMEOUT..FEATURE_DIGIT_TIMEOUT * 2).contains(&waited));
    // The feature code is still recognised.
    press(&fixture, source, "2");
    fixture.expect(&[&format!("keys {c} 2 Pbx")]).await;
}

/// Commits an API action and wakes the actor.
fn act(fixture: &Fixture, call: CallId, action: Action) {
    fixture.commit(&Command::Act { id: String::new(), tenant: site::tenant(), action });
    fixture.call_registry.wake(&Wake::Call(call));
}

#[tokio::test(start_paused = true)]
async fn trailing_secure_digits_are_suppressed_after_cancel() {
    let mut site = site::site();
    let card = SecureDtmfSpec {
        check: SecureDtmfCheck { min: 12, max: 19, has_check_digit: true, lookup: None },
        ..SecureDtmfSpec::default()
    };
    site.desktop.secrets.insert(String::from("card"), card);
    let mut fixture = Fixture::with(site).await;
    let (call, caller, far) = fixture.bridged().await;
    let (source, c, f) = ((call, caller), caller.n(), far.n());
    let capture = Action::CaptureSecureDtmf { call, secret: None, agent: None };
    act(&fixture, call, capture);
    let capturing = [format!("hear {c} menu"), format!("hear {f} music")];
    fixture.expect(&capturing.each_ref().map(String::as_str)).await;
    press(&fixture, source, "411");
    fixture.expect(&[&format!("hear {c} silence")]).await;
    // The capture is cancelled, but the caller keeps typing.
    act(&fixture, call, Action::Reconnect { call });
    for digit in ["7", "8"] {
        sleep(SECURE_DTMF_GUARD / 2).await;
        press(&fixture, source, digit);
        fixture.expect(&[&format!("keys {c} {digit} Pbx")]).await;
    }
    let pressed_at = Instant::now();
    let bridged = [format!("hear {c} bridge"), format!("hear {f} bridge")];
    fixture.expect(&bridged.each_ref().map(String::as_str)).await;
    assert!(pressed_at.elapsed() >= SECURE_DTMF_GUARD);
    press(&fixture, source, "5");
    fixture.expect(&[&format!("keys {c} 5 OtherParty")]).await;
}

#[tokio::test(start_paused = true)]
async fn wrong_conference_pins_play_the_rejection_before_hangup() {
    let mut site = site::site();
    let room = RoomSpec { pin: Some(String::from("12")), ..RoomSpec::default() };
    site.rooms.insert(String::from("7000"), room);
    let mut fixture = Fixture::with(site).await;
    let (call, caller) = fixture.call("7000").await;
    let (source, c) = ((call, caller), caller.n());
    fixture.expect(&[&format!("build_answer {c}")]).await;
    fixture.event(call, caller, answer());
    let announcement = format!("hear {c} words");
    fixture.expect(&[&format!("answer {c}"), &announcement]).await;
    for pin in ["91", "92"] {
        press(&fixture, source, pin);
        fixture.expect(&[&announcement]).await;
    }
    // The prompt ends before the last PIN is committed. That must not cut off the next announcement.
    fixture.cluster.no_quorum.store(true, Ordering::Release);
    press(&fixture, source, "93");
    let pin_prompt = Audio::Say(Language::En, Announcement::PinWrong(2));
    fixture.event(call, caller, LegEvent::Played(pin_prompt));
    sleep(RETRY_DELAY * 3).await;
    fixture.cluster.no_quorum.store(false, Ordering::Release);
    fixture.expect(&[&announcement]).await;
    let refused = Audio::Say(Language::En, Announcement::PinRefused);
    fixture.event(call, caller, LegEvent::Played(refused));
    fixture.expect(&[&format!("end {c} 403")]).await;
}
