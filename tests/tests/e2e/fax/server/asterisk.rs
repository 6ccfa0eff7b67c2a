//! Interoperability with Asterisk's `SendFAX` and `ReceiveFAX`. Asterisk has its own SIP and UDPTL implementations, but
//! uses SpanDSP for T.30 as we do.

use std::fs;

use strowger_tests::asterisk::Asterisk;
use strowger_tests::deb_package::DebPackage;
use strowger_tests::poll::{DEADLINE, eventually};

use super::{pages, send, start, verify_received_faxes};

const PJSIP: &str = "[udp]
type = transport
protocol = udp
bind = 127.0.0.51:5060

[strowger]
type = endpoint
context = fax
allow = !all,alaw
media_address = 127.0.0.51
bind_rtp_to_media_address = yes
t38_bind_udptl_to_media_address = yes
t38_udptl = yes
t38_udptl_ec = redundancy

[strowger]
type = identify
endpoint = strowger
match = 127.0.0.0/29
";

/// The last digit of the extension turns ECM on or off.
const DIAL_PLAN: &str = "[fax]
exten => _0X.,1,Answer()
 same => n,Set(FAXOPT(ecm)=${EXTEN:-1})
 same => n,ReceiveFAX(DIRECTORY/${EXTEN}.tiff,f)
exten => _9X,1,Set(FAXOPT(ecm)=${EXTEN:-1})
 same => n,SendFAX(DIRECTORY/fax.tiff,f)
";

#[test]
#[ignore = "make test-long PART=interop"]
fn pages_are_pixel_identical_both_ways() {
    let package = DebPackage::new("asterisk").expect("Asterisk");
    let (cluster, _) = start(1, "libspandsp.so.2");
    let bitmaps = pages::bitmaps(2, 1_000);
    fs::write(cluster.dir().join("fax.tiff"), pages::tiff(&bitmaps)).expect("written");
    let dial_plan = DIAL_PLAN.replace("DIRECTORY", &cluster.dir().display().to_string());
    let asterisk = Asterisk::start(package, &[("pjsip.conf", PJSIP.to_owned()), ("extensions.conf", dial_plan)]);
    for module in ["res_fax", "res_fax_spandsp", "res_pjsip_t38", "res_clioriginate"] {
        asterisk.command(&format!("module load {module}.so"));
    }
    let mut sent = Vec::new();
    for (line, number, transport) in [("office", 4900, "t38"), ("audio", 4901, "g711")] {
        for ecm in 0..2 {
            asterisk.command(&format!(
                "channel originate PJSIP/strowger/sip:{number}@{} extension 9{ecm}@fax",
                cluster.service(0)
            ));
            let to = format!("03055{number}{ecm}");
            sent.push((send(&cluster, &format!("51{to}"), &["--line", line]).1, to, transport));
        }
    }
    assert_eq!(verify_received_faxes(&cluster, 4, &bitmaps), ["g711", "g711", "t38", "t38"]);
    eventually(2 * DEADLINE, "all calls end", || cluster.any_api().list("/v1/calls").filter(Vec::is_empty));
    let faxes = cluster.any_api().list("/v1/faxes").expect("a list");
    for (fax, to, transport) in sent {
        let fax = faxes.iter().find(|row| row["id"] == fax["id"]).expect("listed");
        assert_eq!(super::outcome(fax), serde_json::json!(["sent", 1, transport]), "{fax}");
        let tiff = fs::read(cluster.dir().join(format!("{to}.tiff"))).expect("received");
        let pdf = pages::filter("tiffcp -c g4 -f msb2lsb -r -1 in g4; tiff2pdf -o out g4", &tiff);
        assert!(pages::from_pdf(&pdf) == bitmaps, "{fax}");
    }
}
