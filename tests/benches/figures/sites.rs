//! The audio gap when one of two buildings fails, and at failback.

use std::fmt::Write as _;

use strowger_tests::bench::{maximum, percentile};
use strowger_tests::two_sites::{self, Fault};

const OUTBOUND_CALLS: usize = 100;
const ROUNDS: [(&str, Fault); 3] = [
    ("power cut, leader's building", Fault::LeaderPowerCut),
    ("power cut, follower's building", Fault::FollowerPowerCut),
    ("link between the buildings cut", Fault::LinkCut),
];

pub fn measure(text: &mut String) {
    let _ = write!(
        text,
        "## Audio gap across two sites\n\nTwo servers and a witness run on three routed subnets, 20 ms apart each way. The \
         office and carrier routers run BIRD with the shipped configuration, and reach both servers without delay. The \
         buildings share {OUTBOUND_CALLS} recorded trunk calls over UDP, three over TLS with SRTP, one to Chromium, and \
         four queued callers. A gap is a stream's longest interval between two RTP packets, captured at the phones and \
         the carrier; a lossless stream shows 20 ms. After a link cut, the old holder sends until it learns of its \
         successor, so a short silence within those packets is not counted. Each fault is injected once.\n\n\
         | Fault | Phase | Streams moved | Gap p50, ms | Max | Other building's streams | Their max gap, ms |\n|{}\n",
        "---|".repeat(7),
    );
    for (name, fault) in ROUNDS {
        // Each round gets its own thread, because it moves that thread into a network namespace.
        let round = std::thread::spawn(move || two_sites::run(fault, OUTBOUND_CALLS));
        let Some(phases) = round.join().expect("no call is lost") else {
            text.push_str("| – | not measured: a prerequisite is missing |\n");
            break;
        };
        for (phase, gaps) in ["failover", "failback"].into_iter().zip(phases) {
            let _ = writeln!(
                text,
                "| {name} | {phase} | {} | {:.0} | {:.0} | {} | {:.0} |",
                gaps.moved.len(),
                percentile(&gaps.moved, 50),
                maximum(&gaps.moved),
                gaps.other.len(),
                maximum(&gaps.other)
            );
        }
    }
    text.push('\n');
}
