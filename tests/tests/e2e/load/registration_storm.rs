//! A large company's phones all re-register at once after a power cut, while other calls are in progress.

use std::net::SocketAddr;
use std::path::Path;

use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::phone::{Login, Phone};
use strowger_tests::registration_storm::RegistrationStorm;

const PHONES: usize = 10_000;
/// Every phone must be registered again within this time.
const RECOVERY_MAX_S: f64 = 30.0;
const CALLS: usize = 20;
/// The longest tolerated audio gap on connected calls. The phones and the nodes share this machine's cores.
const GAP_MAX_MS: f64 = 500.0;

fn logins() -> Vec<Login> {
    let login = |n: usize| Login::new(&n.to_string(), &format!("p{n}"));
    (20_000..20_000 + PHONES).map(login).collect()
}

/// Adds the phones to the site.
fn write_users(dir: &Path) {
    let logins = logins();
    let rows = logins.iter();
    let rows = rows.map(|login| format!("{},{}\n", login.name, login.password));
    let text = format!("extension,password\n{}", rows.collect::<String>());
    std::fs::write(dir.join("users.csv"), text).expect("writable temp directory");
    let file = dir.join("takeover.toml");
    let site = std::fs::read_to_string(&file).expect("readable site file");
    let site = format!("{site}\n[[extension]]\nfile = \"users.csv\"\n");
    std::fs::write(file, site).expect("writable temp directory");
}

#[test]
#[ignore = "make test-long PART=load"]
fn ten_thousand_phones_reregister_within_thirty_seconds() {
    let cluster = Cluster::start_with("takeover.toml", write_users);
    let logins = logins();
    let ca_file = cluster.dir().join("n1/data/ca.pem");
    let device: SocketAddr = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", 620);
    let caller = "127.0.0.9".parse().expect("an address");
    let caller = Phone::new(caller, "1001", &cluster.password("1001"), 440);
    let active_calls = ConcurrentCalls::establish(cluster.service(0), vec![caller], device, 3_001, CALLS);
    for (transport, ca_file) in [("UDP", None), ("TLS", Some(ca_file.as_path()))] {
        let initial = RegistrationStorm::run(cluster.sip(), &logins, ca_file);
        println!("{PHONES} phones are registered over {transport}");
        // A power cut: the phones disappear without unregistering.
        drop(initial);
        active_calls.legs.iter().for_each(|leg| leg.audio().reset());
        let storm = RegistrationStorm::run(cluster.sip(), &logins, ca_file);
        let (gaps, durations) = (active_calls.gaps(), &storm.durations_s);
        println!(
            "re-registered over {transport}: half after {:.1} s, all after {:.1} s; {} were told to \
             retry later; longest audio gap on connected calls {:.0} ms",
            quantile(durations, 0.5),
            quantile(durations, 1.0),
            storm.rejections,
            quantile(&gaps, 1.0)
        );
        assert_eq!(durations.len(), PHONES);
        assert!(quantile(durations, 1.0) <= RECOVERY_MAX_S, "too slow over {transport}");
        assert!(quantile(&gaps, 1.0) <= GAP_MAX_MS, "audio gap on connected calls is too long over {transport}");
    }
    active_calls.hang_up_all();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
