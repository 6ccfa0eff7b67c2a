//! A phone that moves from Wi-Fi to mobile data keeps its call, also across a failover.

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const ROAMING_PHONE_HZ: u32 = 440;
const DESK_HZ: u32 = 880;

/// The only request that the phone sends after its move.
#[derive(Clone, Copy, Debug)]
enum Signal {
    Reinvite,
    Update,
    Register,
}

struct MovedCall {
    case: String,
    roaming_call: Call,
    desk: Call,
    mobile: Phone,
    _desk_phone: Phone,
}

impl MovedCall {
    fn new(cluster: &Cluster, index: u8, signal: Signal, is_caller: bool) -> Self {
        let phone = |network: u8, first: u16, tone_hz| {
            let user = (first + u16::from(index)).to_string();
            Phone::new([127, 0, network, 10 + index].into(), &user, &cluster.password(&user), tone_hz)
        };
        let (wifi, mobile) = (phone(1, 1003, ROAMING_PHONE_HZ), phone(2, 1003, ROAMING_PHONE_HZ));
        let desk_phone = phone(3, 1013, DESK_HZ);
        // The callee registers on a node other than the call's owner, so its requests are relayed.
        let register = |phone: &Phone, is_caller: bool, cseq: &str| {
            let contact = format!("<sip:{}@{}>", phone.user(), phone.address());
            let headers = [("Contact", &*contact), ("Call-ID", phone.user()), ("CSeq", cseq)];
            phone.register_with_headers(cluster.service(usize::from(!is_caller)), &headers)?.status()
        };
        assert_eq!(register(&wifi, is_caller, "1 REGISTER"), Some(200));
        assert_eq!(register(&desk_phone, !is_caller, "1 REGISTER"), Some(200));
        let (from, to) = if is_caller { (&wifi, &desk_phone) } else { (&desk_phone, &wifi) };
        let outgoing = from.call(cluster.service(0), to.user());
        let incoming = to.incoming(0, DEADLINE).expect("it rings");
        incoming.answer();
        let (roaming_call, desk) = if is_caller { (outgoing, incoming) } else { (incoming, outgoing) };
        let case = format!("{signal:?}, caller: {is_caller}");
        assert_audio(&roaming_call, &desk, &case);
        let roaming_call = roaming_call.roam_to(&mobile);
        drop(wifi);
        let status = match signal {
            Signal::Reinvite => roaming_call.resume(),
            Signal::Update => roaming_call.update(),
            Signal::Register => register(&mobile, is_caller, "3 REGISTER"),
        };
        assert_eq!(status, Some(200), "{case}");
        assert_audio(&roaming_call, &desk, &case);
        Self { case, roaming_call, desk, mobile, _desk_phone: desk_phone }
    }

    fn assert_bye_arrives(&self) {
        self.desk.hang_up();
        assert!(self.roaming_call.ended(DEADLINE).is_some_and(|view| view.ended_by_peer), "{}", self.case);
    }
}

fn assert_audio(roaming_call: &Call, desk: &Call, case: &str) {
    roaming_call.audio().clear_samples();
    desk.audio().clear_samples();
    eventually(DEADLINE, &format!("two-way audio: {case}"), || {
        (roaming_call.audio().detects_tone(DESK_HZ) && desk.audio().detects_tone(ROAMING_PHONE_HZ)).then_some(())
    });
}

#[test]
fn audio_keepalives_and_bye_follow_a_phone_to_its_new_address() {
    let mut cluster = Cluster::start("basic.toml");
    let mut cases = vec![(Signal::Reinvite, false)];
    for signal in [Signal::Reinvite, Signal::Update, Signal::Register] {
        cases.extend([(signal, true), (signal, false)]);
    }
    let mut calls: Vec<MovedCall> = std::thread::scope(|scope| {
        let (cluster, mut threads) = (&cluster, Vec::new());
        for (index, (signal, is_caller)) in (0..).zip(cases) {
            threads.push(scope.spawn(move || MovedCall::new(cluster, index, signal, is_caller)));
        }
        threads.into_iter().map(|thread| thread.join().expect("the call moves")).collect()
    });
    let held = calls.remove(0);
    assert_eq!(held.roaming_call.hold(), Some(200));
    eventually(DEADLINE, "the holding phone is probed at its new address", || {
        (held.mobile.options_count() > 0).then_some(())
    });
    held.assert_bye_arrives();
    cluster.kill(cluster.holder(cluster.service(0)));
    for call in &calls {
        assert_audio(&call.roaming_call, &call.desk, &call.case);
        call.assert_bye_arrives();
    }
}
