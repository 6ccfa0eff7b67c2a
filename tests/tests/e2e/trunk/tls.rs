//! Trunks to Asterisk and Kamailio over mutual TLS with SRTP, with connections opened from either side. A test phone
//! sits behind Asterisk and baresip behind Kamailio. They call each other, and the call survives the failure of its
//! node.

mod all_vendors;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use rcgen::{BasicConstraints, Certificate, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use serde_json::Value;
use strowger_tests::asterisk::Asterisk;
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::deb_package::DebPackage;
use strowger_tests::kamailio::Kamailio;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use tempfile::TempDir;

use crate::failover::reinvite::{assert_tone, auto_answer};

/// Both destinations are probed with OPTIONS every ten seconds.
const QUALIFY_TIMEOUT: Duration = Duration::from_secs(40);

const ASTERISK: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 40));
const KAMAILIO: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 41));
/// The phones behind Kamailio (as set in `tests/machines/proxy.cfg`) and Asterisk.
const BEHIND_KAMAILIO: &str = "127.0.0.84";
const BEHIND_ASTERISK: &str = "127.0.0.86:5060";

/// Asterisk's PJSIP config, in which `SYNC_DIR` stands for the certificate directory. It accepts calls from any service
/// address. It sets `method`, because Asterisk otherwise offers only TLS 1.0, which the cluster refuses.
const PJSIP: &str = "[udp]
type = transport
protocol = udp
bind = 127.0.0.40:5060

[tls]
type = transport
protocol = tls
method = tlsv1_2
bind = 127.0.0.40:5061
cert_file = FOLDER/own.pem
priv_key_file = FOLDER/own.key
ca_list_file = FOLDER/exchange-ca.pem
verify_server = yes
verify_client = yes
require_client_cert = yes

[exchange]
type = endpoint
transport = tls
context = from-exchange
disallow = all
allow = ulaw,alaw
media_encryption = sdes
direct_media = no
aors = exchange

[exchange]
type = aor
contact = sip:127.0.0.1:5061\\;transport=tls

[exchange]
type = identify
endpoint = exchange
match = 127.0.0.0/29

[desk]
type = endpoint
transport = udp
context = from-desk
disallow = all
allow = ulaw,alaw
direct_media = no
aors = desk

[desk]
type = aor
contact = sip:2001@127.0.0.86:5060

[desk]
type = identify
endpoint = desk
match = 127.0.0.86
";
const DIALPLAN: &str = "[from-exchange]
exten => 2001,1,Dial(PJSIP/desk)

[from-desk]
exten => _[35]XXX,1,Dial(PJSIP/${EXTEN}@exchange)
";

/// The CA that signs both far ends' certificates.
struct TestCa {
    certificate: Certificate,
    issuer: Issuer<'static, KeyPair>,
}

impl TestCa {
    fn new() -> Self {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let name = &mut params.distinguished_name;
        name.push(DnType::CommonName, "authority of the far ends");
        let certificate = params.self_signed(&key).expect("signed");
        let issuer = Issuer::new(params, key);
        Self { certificate, issuer }
    }

    /// Issues a certificate for the far end at `address`. Returns a directory with the certificate, its key and the CA
    /// to trust.
    fn issue(&self, address: IpAddr, trusted: &Path) -> TempDir {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(vec![address.to_string()]).expect("an address");
        let name = &mut params.distinguished_name;
        name.push(DnType::CommonName, address.to_string());
        let certificate = params.signed_by(&key, &self.issuer).expect("signed");
        let dir = tempfile::tempdir().expect("temp dir");
        let write = |name: &str, text: String| {
            std::fs::write(dir.path().join(name), text).expect("writable directory");
        };
        write("own.pem", certificate.pem());
        write("own.key", key.serialize_pem());
        let trusted = std::fs::read_to_string(trusted).expect("readable cluster CA");
        write("exchange-ca.pem", trusted);
        dir
    }
}

/// The phones behind the far ends.
struct Phones {
    desk: Phone,
    baresip: Baresip,
}

impl Phones {
    /// Waits for fresh two-way audio. `call` is the desk phone's leg.
    fn assert_two_way_audio(&self, call: &Call, what: &str) {
        let before = self.baresip.tone_windows(440);
        call.audio().clear_samples();
        assert_tone(call, 620, what);
        eventually(DEADLINE, what, || (self.baresip.tone_windows(440) >= before + 10).then_some(()));
        println!("  {what}: two-way audio");
    }
}

/// Returns the only call, after asserting that its signalling and media are encrypted.
fn encrypted_call(cluster: &Cluster) -> Value {
    let call = eventually(DEADLINE, "exactly one call is live", || {
        let mut calls = cluster.any_api().list("/v1/calls")?;
        calls.pop().filter(|_| calls.is_empty())
    });
    let legs = call["legs"].as_array().expect("a list");
    assert_eq!(legs.len(), 2, "{legs:#?}");
    assert_eq!(call["encrypted"], true, "{call:#}");
    for leg in legs {
        assert_eq!(leg["media"], "srtp", "{leg:#}");
        assert_eq!(leg["secure_signalling"], true, "{leg:#}");
    }
    call
}

/// Starts the cluster, with `extra_sections` appended to its site, and both far ends. Runs `test` once the trunks are
/// up.
fn with_trunks(extra_sections: &str, test: impl FnOnce(&mut Cluster, Phones)) {
    // Fetch packages before the cluster starts, because its network is isolated.
    let Some(asterisk) = DebPackage::new("asterisk") else {
        return;
    };
    let Some(kamailio) = DebPackage::from_release("kamailio-tls-modules", "bookworm") else {
        return;
    };
    let ca = TestCa::new();
    let mut cluster = Cluster::start_with("secure.toml", |dir| {
        let file = dir.join("secure.toml");
        let site = std::fs::read_to_string(&file).expect("readable site file");
        std::fs::write(file, site + extra_sections).expect("writable site file");
        let ca_pem = ca.certificate.pem();
        std::fs::write(dir.join("peers.pem"), ca_pem).expect("writable directory");
    });
    let cluster_ca = cluster.dir().join("n1/data/ca.pem");
    let cert_dirs = [ASTERISK, KAMAILIO].map(|address| ca.issue(address, &cluster_ca));
    let dir = cert_dirs[0].path().display().to_string();
    let files = [
        ("pjsip.conf", PJSIP.replace("FOLDER", &dir)),
        ("extensions.conf", DIALPLAN.to_owned()),
        ("queues.conf", String::new()),
    ];
    let _asterisk = Asterisk::start(asterisk, &files);
    let kamailio_address = SocketAddr::new(KAMAILIO, 5_061);
    let _kamailio = Kamailio::start(&kamailio, cert_dirs[1].path(), kamailio_address);
    let desk = BEHIND_ASTERISK.parse().expect("an address");
    let phones = Phones {
        desk: Phone::at(desk, "2001", "", 440),
        baresip: Baresip::start_encrypted(&Account {
            address: BEHIND_KAMAILIO.parse().expect("an address"),
            port: 5_060,
            server: None,
            user: "3001",
            password: "",
            transport: "udp",
            tone_hz: 620,
            auto_answer: true,
        }),
    };
    auto_answer(&phones.desk);
    eventually(QUALIFY_TIMEOUT, "both trunks answer OPTIONS over TLS", || {
        let trunks = cluster.any_api().list("/v1/trunks")?;
        let are_up = trunks.iter().all(|trunk| trunk["state"] == "up");
        (trunks.len() == 2 && are_up).then_some(())
    });
    println!("Asterisk and Kamailio are up and mutually authenticated");
    test(&mut cluster, phones);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=interop"]
fn calls_over_tls_trunks_survive_failover() {
    with_trunks("", call_and_fail_over);
}

fn call_and_fail_over(cluster: &mut Cluster, mut phones: Phones) {
    let asterisk = SocketAddr::new(ASTERISK, 5_060);
    println!("2001 behind Asterisk calls 3001 behind Kamailio:");
    let call = phones.desk.call(asterisk, "3001");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    phones.assert_two_way_audio(&call, "after answer");
    encrypted_call(cluster);
    call.hang_up();
    let is_closed = phones.baresip.wait_for("CALL_CLOSED", DEADLINE);
    assert!(is_closed, "{}", phones.baresip.log());

    println!("3001 calls 2001:");
    phones.baresip.dial(&format!("sip:2001@{KAMAILIO}"));
    let incoming = phones.desk.incoming(1, DEADLINE).expect("the desk phone rings");
    phones.assert_two_way_audio(&incoming, "after answer");
    let node = node_number(&encrypted_call(cluster)["node"]).expect("an owning node");
    cluster.kill(node);
    println!("  killed node {node}, which owned the call");
    phones.assert_two_way_audio(&incoming, "afterwards");
    phones.baresip.hang_up();
    incoming.ended(DEADLINE).expect("the BYE reaches the phone behind Asterisk");

    println!("2001 calls 3001 through a surviving node:");
    let call = phones.desk.call(asterisk, "3001");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    phones.assert_two_way_audio(&call, "after answer");
    encrypted_call(cluster);
    call.hang_up();
}
