//! The CPU of an idle cluster with 500 agents, beside the build in `STROWGER_FROM_DIR` if there is one.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::programs;

/// Covers the work after a start, and the first round of probes.
const WARM_UP: Duration = Duration::from_secs(35);
const MEASURED: Duration = Duration::from_secs(60);

/// Measures and writes the section.
pub fn measure(text: &mut String) {
    let from = std::env::var_os("STROWGER_FROM_DIR").filter(|folder| !folder.is_empty());
    // Each cluster has its own network namespace, so both run at once and see the same noise.
    let baseline = from.map(|folder| std::thread::spawn(move || load(Path::new(&folder))));
    let (percent, probes) = load(&programs::folder());
    let _ = write!(
        text,
        "## Idle cluster\n\nThree nodes, 500 signed-in agents and no calls, over one minute: {percent:.2} % of a \
         core in total, with {probes:.0} OPTIONS probes a second."
    );
    if let Some(baseline) = baseline {
        let (before, probes) = baseline.join().expect("the baseline runs");
        let name = std::env::var("FROM").unwrap_or_else(|_| "the baseline".to_owned());
        let _ = write!(
            text,
            " That is {:.2} of {name} ({before:.2} %, {probes:.0} probes).",
            percent / before
        );
    }
    text.push_str("\n\n");
}

/// Percent of one core, and probes per second.
fn load(programs: &Path) -> (f64, f64) {
    let cluster = Cluster::start_from(programs, "idle.toml", |_| Vec::new());
    let phones = Phone::at(
        SocketAddr::from(([127, 0, 0, 60], 6_060)),
        "agents",
        "",
        440,
    );
    std::thread::sleep(WARM_UP);
    let (cpu_ms, probes) = (cluster.cpu_ms(), phones.options_seen());
    std::thread::sleep(MEASURED);
    let seconds = MEASURED.as_secs_f64();
    (
        (cluster.cpu_ms() - cpu_ms) / seconds / 10.0,
        (phones.options_seen() - probes) as f64 / seconds,
    )
}
