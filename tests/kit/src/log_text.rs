//! Log entries as text: `entry INDEX STAMP`, then `NODE/INCARNATION/SEQUENCE HEX` for each proposal.

use std::io::Write;
use std::path::Path;

use strowger_model::ports::{EntryMeta, Proposal, RequestId};

/// If this environment variable is set, each test saves its log entries in the directory that it names, as a candidate
/// for a golden log.
pub const CAPTURE: &str = "STROWGER_CAPTURE_LOGS";
/// Longer logs are repetitive, so they are truncated at this size.
const CAPTURE_BYTES_MAX: u64 = 400_000;

pub(crate) fn capture(meta: EntryMeta, batch: &[Proposal]) {
    let Some(directory) = std::env::var_os(CAPTURE) else {
        return;
    };
    let path = Path::new(&directory).join(std::thread::current().name().unwrap_or("unnamed"));
    if path.metadata().is_ok_and(|file| file.len() > CAPTURE_BYTES_MAX) {
        return;
    }
    let mut line = format!("entry {} {}", meta.index, meta.stamp_ms);
    for Proposal { request, command } in batch {
        let RequestId { node, incarnation, sequence } = request;
        line += &format!(" {node}/{incarnation}/{sequence} {}", hex::encode(command));
    }
    let file = std::fs::File::options().create(true).append(true).open(path);
    file.and_then(|mut file| writeln!(file, "{line}")).expect("a writable directory");
}

pub fn parse(line: &str) -> (EntryMeta, Vec<Proposal>) {
    let number = |text: &str| text.parse::<u64>().expect("a number");
    let fields: Vec<&str> = line.split(' ').collect();
    let ["entry", index, stamp, proposals @ ..] = fields.as_slice() else {
        panic!("not a log entry: {line}");
    };
    let batch = proposals.chunks(2).map(|pair| {
        let id: Vec<u64> = pair[0].split('/').map(number).collect();
        Proposal {
            request: RequestId { node: id[0], incarnation: id[1], sequence: id[2] },
            command: hex::decode(pair[1]).expect("hexadecimal digits"),
        }
    });
    (EntryMeta { index: number(index), stamp_ms: number(stamp) }, batch.collect())
}
