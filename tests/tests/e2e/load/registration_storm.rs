//! A large company's phones all re-register at once after a power cut, while other calls are in progress.

use std::net::SocketAddr;
use std::path::Path;

use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::storm::Storm;
use strowger_tests::talks::Talks;

const PHONES: usize = 10_000;
/// Every phone must be registered again within this time.
const BACK_MAX_S: f64 = 30.0;
const CALLS: usize = 20;
/// The longest tolerated audio gap on connected calls. The phones and the nodes share this machine's cores.
const GAP_MAX_MS: f64 = 500.0;

fn logins() -> Vec<Login> {
    let login = |n: usize| Login::new(&n.to_string(), &format!("p{n}"));
    (20_000..20_000 + PHONES).map(login).collect()
}

/// Adds the phones to the site.
fn write_users(folder: &Path) {
    let logins = logins();
    let rows = logins.iter();
    let rows = rows.map(|login| format!("{},{}\n", login.name, login.password));
    let text = format!("extension,password\n{}", rows.collect::<String>());
    std::fs::write(folder.join("users.csv"), text).expect("writable temp directory");
    let file = folder.join("takeover.toml");
    let site = std::fs::read_to_string(&file).expect("readable site file");
    let site = format!("{site}\n[[extension]]\nfile = \"users.csv\"\n");
    std::fs::write(file, site).expect("writable temp directory");
}

#[test]
#[ignore = "make test-long PART=load"]
fn ten_thousand_phones_are_back_in_half_a_minute() {
    let cluster = Cluster::start_with("takeover.toml", write_users);
    let logins = logins();
    let authority = cluster.dir().join("n1/data/ca.pem");
    let device: SocketAddr = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", 620);
    let caller = "127.0.0.9".parse().expect("an address");
    let caller = Phone::new(caller, "1001", &cluster.password("1001"), 440);
    let talks = Talks::begin(cluster.service(0), vec![caller], device, 3_001, CALLS);
    for (over, authority) in [("UDP", None), ("TLS", Some(authority.as_path()))] {
        let before = Storm::begin(cluster.sip(), &logins, authority);
        println!("{PHONES} phones are registered over {over}");
        // A power cut: the phones disappear without unregistering.
        drop(before);
        talks.ends.iter().for_each(|end| end.audio().reset());
        let back = Storm::begin(cluster.sip(), &logins, authority);
        let (gaps, took) = (talks.gaps(), &back.took_s);
        println!(
            "re-registered over {over}: half after {:.1} s, all after {:.1} s; {} were told to retry \
             later; longest audio gap on connected calls {:.0} ms",
            quantile(took, 0.5),
            quantile(took, 1.0),
            back.refused,
            quantile(&gaps, 1.0)
        );
        assert_eq!(took.len(), PHONES);
        assert!(quantile(took, 1.0) <= BACK_MAX_S, "too slow over {over}");
        assert!(quantile(&gaps, 1.0) <= GAP_MAX_MS, "audio gap on connected calls is too long over {over}");
    }
    talks.end();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
