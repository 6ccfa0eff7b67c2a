//! Sets up the same contact centre on Strowger and on Asterisk.

use std::fmt::Write as _;
use std::path::Path;
use std::time::Duration;

use strowger_tests::api::Api;
use strowger_tests::call_load::{CallLoad, Options, Pair};
use strowger_tests::cluster::Cluster;
use strowger_tests::deb_package::DebPackage;
use strowger_tests::network::Network;
use strowger_tests::phone::Login;
use strowger_tests::poll::eventually;
use tempfile::TempDir;

use super::desktop::{Desktops, OUTCOME};
use crate::compare::server::{self, Server};
use crate::extension;
use crate::workload::{SRTP, customer, login, trunk};

const QUEUE: &str = "4008";
const CUSTOMERS: u32 = 10_000;
const PHONES_NICE: i32 = -10;
const TIMEOUT: Duration = Duration::from_secs(60);

/// A server whose agents are ready. The fields are in drop order.
pub struct Centre {
    desktops: Desktops,
    pub phones: CallLoad,
    pub server: Server,
    recordings: Recordings,
}

enum Recordings {
    Api(Api),
    Spool(TempDir),
}

impl Centre {
    pub fn strowger(agents: u32) -> Self {
        let cluster = Cluster::start_with("figures.toml", |directory| write_site(directory, agents));
        import_customers(&cluster);
        let (desktops, recordings) = (Desktops::open(&cluster.apis(), agents), Recordings::Api(cluster.api(1)));
        Self::new(Server::Strowger(cluster), agents, desktops, recordings)
    }

    pub fn asterisk(package: &DebPackage, agents: u32) -> Self {
        const SDES: &str = "media_encryption = sdes\n";
        let network = Network::isolated();
        let spool = tempfile::tempdir().expect("a temporary directory");
        let asterisk = server::asterisk(package, agents, SDES, &server::asterisk_trunk(SDES));
        for module in ["format_wav", "app_mixmonitor"] {
            asterisk.command(&format!("module load {module}.so"));
        }
        let dialplan = format!(
            "exten => {QUEUE},1,MixMonitor({}/${{CALLERID(num)}}.wav,b)\nsame => n,Queue(main,r)\n",
            spool.path().display()
        );
        server::add_asterisk_queue(&asterisk, agents, "strategy = rrmemory\n", &dialplan);
        let server = Server::Asterisk { asterisk, _network: network };
        Self::new(server, agents, Desktops::default(), Recordings::Spool(spool))
    }

    fn new(server: Server, agents: u32, desktops: Desktops, recordings: Recordings) -> Self {
        // The phones' threads inherit this raised priority. If they were starved of CPU, they would send the server
        // less audio.
        let is_raised = rustix::process::nice(PHONES_NICE).is_ok();
        let phones = CallLoad::start(Options { number: None, srtp: Some((SRTP.key, SRTP.sender)) });
        if is_raised {
            rustix::process::nice(-PHONES_NICE).expect("priority can be lowered");
        }
        let agent = |n| Pair { server: server.balanced_address(n), caller: customer(n), callee: login(n) };
        phones.register(&(0..agents).map(agent).collect::<Vec<_>>());
        Self { desktops, phones, server, recordings }
    }

    /// Customer `n` calls the queue.
    pub fn dial(&mut self, n: u32) {
        self.phones.dial(&Pair {
            server: self.server.balanced_address(n),
            caller: customer(n),
            callee: Login::new(QUEUE, ""),
        });
    }

    /// The desktops' HTTP requests so far.
    pub fn requests(&self) -> u64 {
        self.desktops.requests()
    }

    /// Ends all calls, and returns the total length of the recordings of the first `calls` customers.
    pub fn finish(self, calls: u32) -> Duration {
        if matches!(self.server, Server::Strowger(_)) {
            self.desktops.assert_handled(calls);
        }
        drop(self.desktops);
        self.phones.hang_up_all();
        let length = |n| eventually(TIMEOUT, "the call is recorded", || self.recordings.length(&customer(n).name));
        (0..calls).map(length).sum()
    }
}

impl Recordings {
    /// The audio duration of a caller's finished recording.
    fn length(&self, caller: &str) -> Option<Duration> {
        let ms = match self {
            Self::Api(api) => {
                let found = api.list(&format!("/v1/recordings?number={}", caller.replace('+', "%2B")))?;
                let details = api.get(&format!("/v1/recordings/{}", found.first()?["id"].as_str()?)).ok()?.json;
                details["copies"].as_u64().filter(|copies| *copies >= 2)?;
                let gaps = details["gaps"].as_array()?.iter();
                let missing = gaps.filter_map(|gap| gap["missing_ms"].as_u64()).sum();
                details["length_ms"].as_u64()?.saturating_sub(missing)
            }
            Self::Spool(directory) => {
                let wav = hound::WavReader::open(directory.path().join(format!("{caller}.wav")));
                u64::from(wav.ok()?.duration()) / 8
            }
        };
        (ms > 0).then(|| Duration::from_millis(ms))
    }
}

fn write_site(directory: &Path, agents: u32) {
    let mut users = "extension,password\n".to_owned();
    users.extend((0..agents).map(login).map(|user| format!("{},{}\n", user.name, user.password)));
    std::fs::write(directory.join("users.csv"), users).expect("a temporary directory");
    let path = directory.join("figures.toml");
    let mut site = std::fs::read_to_string(&path).expect("the fixture was copied");
    let _ = writeln!(
        site,
        "secure = 'wanted'\n{}[[number]]\nnumber = '{QUEUE}'\ntarget = 'queue:main'\n\
         [[queue]]\nname = 'main'\nrecord = 'always'\n[[outcome]]\nname = '{OUTCOME}'",
        trunk()
    );
    for n in 0..agents {
        let _ = writeln!(
            site,
            "[[agent]]\nid = 'a{n}'\nextension = '{}'\nqueues = ['main']\nsigned_in = true",
            extension(n)
        );
    }
    std::fs::write(path, site).expect("a temporary directory");
}

fn import_customers(cluster: &Cluster) {
    let mut csv = "id,name,phone\n".to_owned();
    csv.extend((0..CUSTOMERS).map(|n| format!("C{n},Anna Meyer{n},{}\n", customer(n).name)));
    let path = cluster.dir().join("customers.csv");
    std::fs::write(&path, csv).expect("a temporary directory");
    let (code, _, error) = cluster.command(&["customer", "import", &path.to_string_lossy()]);
    assert_eq!(code, 0, "{error}");
}
