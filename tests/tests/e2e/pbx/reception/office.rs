//! The test fixture: a cluster, Asterisk as its carrier, and four baresip phones. Each phone sends its own tone.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use strowger_tests::asterisk::Asterisk;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::deb_package::DebPackage;
use strowger_tests::phone::Login;
use strowger_tests::phone::blf::BlfPhone;
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::tone;

const PHONE_HZ: [u32; 4] = [620, 1_000, 1_800, 2_100];
const RINGBACK_HZ: u32 = 425;

/// Asterisk's config. It makes Asterisk transcode, so Asterisk discards RTP whose sequence numbers jump backwards on
/// failover.
const PJSIP: &str = "
[udp]
type = transport
protocol = udp
bind = 127.0.0.52:5070
[line](!)
type = endpoint
context = pstn
direct_media = no
media_address = 127.0.0.52
bind_rtp_to_media_address = yes
[pbx](line)
allow = alaw
[pbx]
type = identify
endpoint = pbx
match = 127.0.0.0/30
[subscriber](line)
allow = ulaw
[subscriber]
type = identify
endpoint = subscriber
match = 127.0.0.64/26
";

const DIALPLAN: &str = "
[pstn]
exten => _0305554XXX,1,Dial(PJSIP/pbx/sip:+49${EXTEN:1}@127.0.0.1)
exten => +491715550123,1,Dial(PJSIP/subscriber/sip:01715550123@127.0.0.74:5080)
";

pub struct Office {
    pub reception: TestPhone,
    pub colleague: TestPhone,
    /// Behind the carrier.
    pub customer: TestPhone,
    /// The colleague's mobile, behind the carrier.
    pub mobile: TestPhone,
    _carrier: Asterisk,
    pub cluster: Cluster,
    with_failover: bool,
    killed_node: Option<u64>,
}

impl Office {
    pub fn set_up(with_failover: bool) -> Option<Self> {
        let package = DebPackage::new("asterisk")?;
        let cluster = Cluster::start("reception.toml");
        let files = [("pjsip.conf", PJSIP.to_owned()), ("extensions.conf", DIALPLAN.to_owned())];
        Some(Self {
            _carrier: Asterisk::start(package, &files),
            reception: TestPhone::new(0, "1001", Some(&cluster)),
            colleague: TestPhone::new(1, "1002", Some(&cluster)),
            customer: TestPhone::new(2, "0405550100", None),
            mobile: TestPhone::new(3, "01715550123", None),
            cluster,
            with_failover,
            killed_node: None,
        })
    }

    /// If failover is enabled, kills the node that owns the calls. They all arrive at the first service address.
    pub fn failover(&mut self) {
        if self.with_failover {
            let service = self.cluster.service(0);
            let owner = self.cluster.holder(service);
            self.cluster.kill(owner);
            self.killed_node = Some(owner);
            eventually(DEADLINE, "the address moves", || (self.cluster.holder(service) != owner).then_some(()));
        }
    }

    /// Waits until no call is left, and restarts the killed node.
    pub fn settle(&mut self) {
        eventually(DEADLINE, "all calls end", || self.cluster.any_api().list("/v1/calls").filter(Vec::is_empty));
        if let Some(node) = self.killed_node.take() {
            self.cluster.restart(node);
        }
        for phone in self.phones() {
            phone.clear_events();
        }
    }

    pub fn phones(&mut self) -> [&mut TestPhone; 4] {
        [&mut self.reception, &mut self.colleague, &mut self.customer, &mut self.mobile]
    }

    pub fn call_menu(&mut self) {
        self.customer.call("0305554000");
        self.customer.expect_tone(GREETING_HZ);
    }

    pub fn call_reception(&mut self) {
        self.call_menu();
        self.customer.send_dtmf("0");
        self.reception.answer();
        self.customer.assert_two_way_audio(&self.reception);
    }

    /// Subscribes to BLF or MWI as the reception phone.
    pub fn subscribe(&self, number: &str, event: &str) -> BlfPhone {
        let login = Login::new("1001", &self.cluster.password("1001"));
        let mut watcher = BlfPhone::new([127, 0, 0, 75].into(), login, self.cluster.service(0));
        assert_eq!(watcher.subscribe(number, event, 600).status(), Some(200));
        watcher
    }
}

pub struct TestPhone {
    phone: Baresip,
    server: &'static str,
    pub hz: u32,
}

impl TestPhone {
    /// Starts a phone. It registers as an extension if `pbx` is given, and is otherwise a subscriber of the carrier.
    fn new(index: u8, user: &str, pbx: Option<&Cluster>) -> Self {
        let hz = PHONE_HZ[usize::from(index)];
        let mut phone = Baresip::start(&Account {
            address: [127, 0, 0, 71 + index].into(),
            port: 5080,
            server: pbx.map(|pbx| pbx.service(0)),
            user,
            password: &pbx.map(|pbx| pbx.password(user)).unwrap_or_default(),
            transport: "udp",
            tone_hz: hz,
            auto_answer: false,
        });
        assert!(pbx.is_none() || phone.wait_registered(DEADLINE));
        let server = pbx.map_or("127.0.0.52:5070", |_| "127.0.0.1");
        Self { phone, server, hz }
    }

    pub fn call(&mut self, number: &str) {
        self.phone.clear_events();
        self.phone.dial(&format!("sip:{number}@{}", self.server));
    }

    /// Dials a feature code, and waits until the PBX has confirmed it and hung up.
    #[track_caller]
    pub fn dial_code(&mut self, code: &str) {
        self.call(code);
        self.expect_event("CALL_ESTABLISHED");
        self.expect_hangup();
    }

    #[track_caller]
    pub fn answer(&mut self) {
        self.expect_event("CALL_INCOMING");
        self.phone.clear_events();
        self.phone.command("accept", "");
        self.expect_event("CALL_ESTABLISHED");
    }

    pub fn transfer(&mut self, number: &str) {
        self.phone.command("transfer", &format!("sip:{number}@{}", self.server));
    }

    pub fn send_dtmf(&mut self, digits: &str) {
        for digit in digits.chars() {
            self.phone.command("sndcode", &digit.to_string());
            std::thread::sleep(Duration::from_millis(300));
        }
    }

    #[track_caller]
    pub fn expect_event(&mut self, event: &str) {
        assert!(self.phone.wait_for(event, DEADLINE), "no {event} in {:?}", self.phone.events());
    }

    #[track_caller]
    pub fn expect_hangup(&mut self) {
        self.expect_event("CALL_CLOSED");
        self.phone.clear_events();
    }

    #[track_caller]
    pub fn assert_two_way_audio(&self, other: &Self) {
        self.expect_tone(other.hz);
        other.expect_tone(self.hz);
    }

    #[track_caller]
    pub fn expect_tone(&self, hz: u32) {
        assert!(self.wait_for_audio(3, |audio| tone::detect(audio, tone::RATE, &[hz]).is_some()), "no {hz} Hz");
    }

    /// Waits for a spoken prompt, which is recognised as audio that matches none of the known tones.
    #[track_caller]
    pub fn expect_speech(&self) {
        let tones = [&PHONE_HZ[..], &[GREETING_HZ, MUSIC_HZ, RINGBACK_HZ]].concat();
        let is_speech = |audio: &[i16]| tone::is_audible(audio) && tone::detect(audio, tone::RATE, &tones).is_none();
        assert!(self.wait_for_audio(6, is_speech), "no speech");
    }

    /// Waits until this many new 100 ms windows of received audio match.
    fn wait_for_audio(&self, windows: usize, predicate: impl Fn(&[i16]) -> bool) -> bool {
        let latest = || {
            let path = self.phone.recordings().pop()?;
            Some((tone::read_wav(&path)?.1, path))
        };
        let before = latest();
        let found = poll_until(DEADLINE, || {
            std::thread::sleep(Duration::from_millis(100));
            let (audio, path) = latest()?;
            let old = before.as_ref().filter(|(_, old)| *old == path);
            let new = audio.get(old.map_or(0, |(audio, _)| audio.len())..)?;
            (new.as_chunks::<800>().0.iter().filter(|window| predicate(*window)).count() >= windows).then_some(())
        });
        found.is_some()
    }
}

impl Deref for TestPhone {
    type Target = Baresip;

    fn deref(&self) -> &Baresip {
        &self.phone
    }
}

impl DerefMut for TestPhone {
    fn deref_mut(&mut self) -> &mut Baresip {
        &mut self.phone
    }
}
