//! The workload of a contact centre, beside Asterisk: calls are queued, recorded and SRTP on both legs.

use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use strowger_media::srtp::SrtpSender;
use strowger_media::{MasterKey, Suite};
use strowger_tests::cluster::Cluster;
use strowger_tests::light_talks::{Encrypt, LightTalks, Options, Pair};
use strowger_tests::network::Network;
use strowger_tests::phone::Login;
use strowger_tests::poll::eventually;
use strowger_tests::unpacked::Unpacked;

use crate::compare::server::{self, Server};
use crate::{extension, write_users};

const CALLS: u32 = 100;
const TALK: Duration = Duration::from_secs(30);
/// The shortest recording that counts as complete. `MixMonitor()` drops frames under load.
const RECORDED: Duration = Duration::from_secs(25);
const QUEUE: &str = "4008";
const KEY: &[u8; 30] = b"keykeykeykeykeykeykeykeykeykey";
const KEY_BASE64: &str = "a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5";

/// Measures and writes the section.
pub fn measure(text: &mut String) {
    let package = Unpacked::new("asterisk");
    let _ = writeln!(
        text,
        "## Queued and recorded calls with SRTP\n\n{CALLS} callers enter a queue, talk to agents for {} s and hang up. \
         Both legs use G.711 with SDES-SRTP, signalled over UDP. The measurement covers everything from the agents' \
         registration to the finished recordings. Strowger records in stereo, encrypted and replicated; Asterisk uses \
         `Queue()` and `MixMonitor()` with a mono WAV file, and nearly saturates a two-core machine.\n\n\
         | Server | % of a core per call | The same, whole machine | Total memory (PSS), MiB | Packets lost |\n\
         |---|---|---|---|---|",
        TALK.as_secs()
    );
    let own = strowger(text);
    let _ = match package.map(|package| asterisk(text, &package)) {
        Some(peer) => writeln!(
            text,
            "\nStrowger uses {:.2} of Asterisk's CPU.\n",
            own / peer
        ),
        None => writeln!(text, "\nAsterisk is not available on this machine.\n"),
    };
}

fn strowger(text: &mut String) -> f64 {
    let cluster = Cluster::start_with("figures.toml", write_site);
    let api = cluster.api(1);
    row(text, "Strowger", &Server::Strowger(cluster), &|| {
        let recordings = api.list("/v1/recordings?limit=1000").unwrap_or_default();
        let durations = recordings
            .iter()
            .filter(|one| one["ended_at"].is_string())
            .filter_map(|one| {
                api.get(&format!("/v1/recordings/{}", one["id"].as_str()?))
                    .ok()
            })
            .filter_map(|details| details.json["length_ms"].as_u64());
        durations
            .filter(|ms| Duration::from_millis(*ms) >= RECORDED)
            .count()
    })
}

fn write_site(directory: &Path) {
    write_users(directory);
    let path = directory.join("figures.toml");
    let mut site = std::fs::read_to_string(&path).expect("the fixture was copied");
    let _ = writeln!(
        site,
        "secure = 'wanted'\n[[number]]\nnumber = '{QUEUE}'\ntarget = 'queue:main'\n\
         [[queue]]\nname = 'main'\nrecord = 'always'"
    );
    for agent in (0..CALLS).map(extension) {
        let _ = writeln!(
            site,
            "[[agent]]\nid = 'a{agent}'\nextension = '{agent}'\nqueues = ['main']\nsigned_in = true"
        );
    }
    std::fs::write(path, site).expect("a temporary directory");
}

fn asterisk(text: &mut String, package: &Unpacked) -> f64 {
    let network = Network::own();
    let spool = tempfile::tempdir().expect("a temporary directory");
    let asterisk = server::asterisk(package, "media_encryption = sdes\n");
    let mut queue =
        "[general]\nautofill = yes\n[main]\nstrategy = rrmemory\nringinuse = no\nretry = 1\n"
            .to_owned();
    queue.extend((0..CALLS).map(|n| format!("member => PJSIP/{}\n", extension(n))));
    asterisk.write("queues.conf", &queue);
    let dialplan = format!(
        "[phones]\nexten => {QUEUE},1,MixMonitor({}/${{UNIQUEID}}.wav,b)\nsame => n,Queue(main,r)\n",
        spool.path().display()
    );
    asterisk.write("extensions.conf", &dialplan);
    for module in ["app_queue", "format_wav", "app_mixmonitor"] {
        asterisk.command(&format!("module load {module}.so"));
    }
    asterisk.command("queue reload all");
    asterisk.command("dialplan reload");
    let server = Server::Asterisk {
        asterisk,
        _network: network,
    };
    row(text, "Asterisk", &server, &|| {
        let files = std::fs::read_dir(spool.path()).expect("a temporary directory");
        let files = files.filter_map(|file| hound::WavReader::open(file.ok()?.path()).ok());
        files
            .filter(|wav| u64::from(wav.duration()) >= 8_000 * RECORDED.as_secs())
            .count()
    })
}

/// Runs the calls, and returns the server's percent of a core per call. `recorded` counts complete recordings.
fn row(text: &mut String, name: &str, server: &Server, recorded: &dyn Fn() -> usize) -> f64 {
    let login = |n: u32| Login::new(&extension(n), &format!("p{}", extension(n)));
    let pair = |n: u32| Pair {
        server: server.address(),
        caller: login(CALLS + n),
        called: login(n),
    };
    let options = Options {
        number: Some(QUEUE),
        srtp: Some((KEY_BASE64, cipher)),
    };
    let (before, began) = (server.reading(), Instant::now());
    let calls = LightTalks::begin_with(&(0..CALLS).map(pair).collect::<Vec<_>>(), options);
    std::thread::sleep(TALK);
    let (heard, memory_mib) = (
        calls.heard(),
        server.reading().since(&before, 1.0).memory_mib,
    );
    calls.end();
    let call_seconds = f64::from(CALLS) * began.elapsed().as_secs_f64();
    eventually(TALK, "every call is recorded", || {
        (recorded() == CALLS as usize).then_some(())
    });
    let used = server.reading().since(&before, call_seconds);
    let (percent, machine) = (used.cpu_ms / 10.0, used.machine_cpu_ms / 10.0);
    let _ = writeln!(
        text,
        "| {name} | {percent:.3} | {machine:.3} | {memory_mib:.0} | {} |",
        heard.lost
    );
    percent
}

fn cipher() -> Encrypt {
    let mut stream = SrtpSender::new(&MasterKey::new(Suite::Counter80, KEY).expect("30 bytes"));
    Box::new(move |buffer, length| {
        stream
            .protect_rtp(buffer, length)
            .expect("a new RTP packet");
    })
}
