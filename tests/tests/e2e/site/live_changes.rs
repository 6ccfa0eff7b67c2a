//! Site changes do not disrupt registered phones.

use std::net::IpAddr;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// A trunk whose source network also contains the phones.
const TRUNK: &str = "\n[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:127.0.0.50:5070\"]\n\
    sources = [\"127.0.0.0/25\"]\nqualify_s = 0\n";

/// Applies `text` as the site file. Returns the command's stdout.
fn apply(cluster: &Cluster, text: &str) -> String {
    let file = cluster.site_dir().join("corrected.toml");
    std::fs::write(&file, text).expect("writable directory");
    let file = file.display().to_string();
    let (code, out, err) = cluster.command(&["site", "apply", &file]);
    assert_eq!(code, 0, "{out}{err}");
    out
}

fn wait_for_registration(cluster: &Cluster, phone: &Phone) {
    let user = phone.user();
    eventually(DEADLINE, user, || (phone.register(cluster.service(1), 600) == Some(200)).then_some(()));
}

#[test]
fn phones_register_and_call_after_each_site_change() {
    let cluster = Cluster::single("basic.toml");
    let phone = |user: &str| {
        let address = IpAddr::from([127, 0, 0, 67]);
        Phone::new(address, user, &cluster.password(user), 440)
    };
    let (first, last) = (phone("1001"), phone("1020"));
    wait_for_registration(&cluster, &first);
    wait_for_registration(&cluster, &last);
    let text = std::fs::read_to_string(cluster.site_dir().join("basic.toml"));
    let text = text.expect("readable site file") + TRUNK;

    let out = apply(&cluster, &text);
    assert!(out.contains("registered phones (1001, 1020)"), "{out}");
    // Another PBX uses the same extension numbers, without our credentials.
    let remote = Phone::new(IpAddr::from([127, 0, 0, 50]), "1003", "none", 620);
    let call = remote.call(cluster.service(1), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    let feature_call = first.call(cluster.service(1), "*11");
    assert!(feature_call.answered(DEADLINE), "the phone's calls are not treated as trunk calls");

    let text = text.replace("demo.invalid", "corrected.invalid");
    let out = apply(&cluster, &text);
    assert!(!out.contains("generated passwords"), "{out}");
    wait_for_registration(&cluster, &first);

    apply(&cluster, &text.replace("1001-1020", "1001-1019"));
    let (code, out, err) = cluster.command(&["site", "rollback"]);
    assert_eq!(code, 0, "{out}{err}");
    assert!(!out.contains("generated passwords"), "{out}");
    wait_for_registration(&cluster, &last);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
