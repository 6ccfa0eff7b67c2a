//! In-call DTMF: the actor routes each digit to the other party or to the PBX.

use std::sync::atomic::Ordering;

use strowger_actors::limits::{CODE_AWAITED, DIALLING_PAUSE, RETRY, SECRET_REST};
use strowger_actors::ports::LegEvent;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Action, Command};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::speech::{Announcement, DtmfDigit, Language};
use strowger_model::site::{RoomSpec, SecureDtmfCheck, SecureDtmfSpec};
use strowger_state::Wake;
use tokio::time::{Instant, sleep};

use super::{Bench, answer, site};

fn press(bench: &Bench, (call, leg): (CallId, LegId), keys: &str) {
    for key in keys.chars() {
        let key = DtmfDigit::parse(key).expect("valid DTMF digit");
        bench.event(call, leg, LegEvent::Key(key));
    }
}

#[tokio::test(start_paused = true)]
async fn keys_go_to_the_other_party_unless_they_are_a_code() {
    let mut bench = Bench::new().await;
    let (call, caller, _) = bench.bridged().await;
    let (place, c) = ((call, caller), caller.n());
    // A feature code is not recognised right after another digit.
    press(&bench, place, "5*2");
    let each = ["5", "*", "2"].map(|key| format!("keys {c} {key} OtherParty"));
    bench.expect(&each.each_ref().map(String::as_str)).await;
    sleep(DIALLING_PAUSE).await;
    press(&bench, place, "*9");
    let both = format!("keys {c} *9 OtherParty");
    bench.expect(&[&both]).await;
    // A digit that may start a feature code is buffered briefly.
    sleep(DIALLING_PAUSE).await;
    let pressed_at = Instant::now();
    press(&bench, place, "*");
    bench.expect(&[&format!("keys {c} * OtherParty")]).await;
    let waited = pressed_at.elapsed();
    assert!((CODE_AWAITED..CODE_AWAITED * 2).contains(&waited));
    // The feature code is still recognised.
    press(&bench, place, "2");
    bench.expect(&[&format!("keys {c} 2 Pbx")]).await;
}

/// Commits an API action and wakes the actor.
fn act(bench: &Bench, call: CallId, action: Action) {
    bench.commit(&Command::Act { id: String::new(), tenant: site::tenant(), action });
    bench.call_registry.wake(&Wake::Call(call));
}

#[tokio::test(start_paused = true)]
async fn nobody_hears_the_rest_of_secret_digits() {
    let mut site = site::site();
    let card = SecureDtmfSpec {
        check: SecureDtmfCheck { least: 12, most: 19, has_check_digit: true, look_up: None },
        ..SecureDtmfSpec::default()
    };
    site.workplace.secrets.insert(String::from("card"), card);
    let mut bench = Bench::with(site).await;
    let (call, caller, far) = bench.bridged().await;
    let (place, c, f) = ((call, caller), caller.n(), far.n());
    let asks = Action::AskForSecret { call, secret: None, agent: None };
    act(&bench, call, asks);
    let asked = [format!("hear {c} menu"), format!("hear {f} music")];
    bench.expect(&asked.each_ref().map(String::as_str)).await;
    press(&bench, place, "411");
    bench.expect(&[&format!("hear {c} silence")]).await;
    // The capture is cancelled, but the caller keeps typing.
    act(&bench, call, Action::Reconnect { call });
    for key in ["7", "8"] {
        sleep(SECRET_REST / 2).await;
        press(&bench, place, key);
        bench.expect(&[&format!("keys {c} {key} Pbx")]).await;
    }
    let pressed_at = Instant::now();
    let talk = [format!("hear {c} bridge"), format!("hear {f} bridge")];
    bench.expect(&talk.each_ref().map(String::as_str)).await;
    assert!(pressed_at.elapsed() >= SECRET_REST);
    press(&bench, place, "5");
    bench.expect(&[&format!("keys {c} 5 OtherParty")]).await;
}

#[tokio::test(start_paused = true)]
async fn caller_is_told_why_a_room_stays_closed() {
    let mut site = site::site();
    let room = RoomSpec { pin: Some(String::from("12")), ..RoomSpec::default() };
    site.rooms.insert(String::from("7000"), room);
    let mut bench = Bench::with(site).await;
    let (call, caller) = bench.call("7000").await;
    let (place, c) = ((call, caller), caller.n());
    bench.expect(&[&format!("build_answer {c}")]).await;
    bench.event(call, caller, answer());
    let told = format!("hear {c} words");
    bench.expect(&[&format!("answer {c}"), &told]).await;
    for wrong in ["91", "92"] {
        press(&bench, place, wrong);
        bench.expect(&[&told]).await;
    }
    // The prompt ends before the last PIN is committed. That must not cut off the next announcement.
    bench.exchange.cut_off.store(true, Ordering::Release);
    press(&bench, place, "93");
    let question = Audio::Say(Language::En, Announcement::PinWrong(2));
    bench.event(call, caller, LegEvent::Played(question));
    sleep(RETRY * 3).await;
    bench.exchange.cut_off.store(false, Ordering::Release);
    bench.expect(&[&told]).await;
    let refused = Audio::Say(Language::En, Announcement::PinRefused);
    bench.event(call, caller, LegEvent::Played(refused));
    bench.expect(&[&format!("end {c} 403")]).await;
}
