//! Measures audio gaps from a packet capture.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::poll::{DEADLINE, eventually};

/// The packets that arrived at one port of a phone.
pub struct Stream {
    /// The sender of the first packet.
    pub source: IpAddr,
    /// The longest interval between two packets, in ms.
    pub gap_ms: f64,
    /// When that gap ended, in ms after the fault.
    pub resumed_ms: f64,
}

/// A running capture of RTP over IPv4.
pub struct RtpCapture {
    dumpcap: Child,
    temp_dir: tempfile::TempDir,
}

impl RtpCapture {
    /// Captures the packets that match a pcap filter on an Ethernet interface.
    pub fn start(interface: &str, filter: &str) -> Self {
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let file = temp_dir.path().join("rtp.pcap");
        let dumpcap = Command::new("dumpcap")
            .args(["-q", "-P", "-i", interface, "-s", "64", "-B", "64", "-f", filter, "-w"])
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("dumpcap (Debian package wireshark-common) is installed");
        eventually(DEADLINE, "the capture starts", || {
            let written = file.metadata().is_ok_and(|file| file.len() > 0);
            written.then_some(())
        });
        Self { dumpcap, temp_dir }
    }

    /// Stops the capture and returns the streams by destination. `fault` is in Unix seconds.
    pub fn finish(mut self, fault: f64) -> BTreeMap<SocketAddr, Stream> {
        let pid = i32::try_from(self.dumpcap.id()).expect("a pid fits");
        kill(Pid::from_raw(pid), Signal::SIGINT).expect("dumpcap is running");
        self.dumpcap.wait().expect("our own child");
        read_streams(&self.temp_dir.path().join("rtp.pcap"), fault)
    }
}

impl Drop for RtpCapture {
    fn drop(&mut self) {
        let _ = self.dumpcap.kill();
        let _ = self.dumpcap.wait();
    }
}

/// The captured streams that started before the fault.
fn read_streams(file: &Path, fault: f64) -> BTreeMap<SocketAddr, Stream> {
    let bytes = std::fs::read(file).expect("the capture file exists");
    let read_u32 = |at: usize| u32::from_ne_bytes(bytes[at..at + 4].try_into().expect("four bytes"));
    let ticks_per_second = match read_u32(0) {
        0xa1b2_c3d4 => 1e6,
        0xa1b2_3c4d => 1e9,
        other => panic!("invalid pcap magic number {other:x}"),
    };
    let mut times: BTreeMap<SocketAddr, (IpAddr, Vec<f64>)> = BTreeMap::new();
    // A 24-byte file header, then records of a 16-byte header followed by Ethernet, IPv4 and UDP.
    let (mut at, mut end) = (24, fault);
    while at < bytes.len() {
        end = f64::from(read_u32(at)) + f64::from(read_u32(at + 4)) / ticks_per_second;
        let frame = &bytes[at + 16..];
        let host = [frame[30], frame[31], frame[32], frame[33]];
        let port = u16::from_be_bytes([frame[36], frame[37]]);
        let source = IpAddr::from([frame[26], frame[27], frame[28], frame[29]]);
        let (_, arrivals) = times.entry((host, port).into()).or_insert((source, Vec::new()));
        arrivals.push(end);
        at += 16 + read_u32(at + 8) as usize;
    }
    times.retain(|_, (_, times)| times[0] < fault);
    let streams = times.into_iter().filter_map(|(to, (source, mut times))| {
        // A stream that never resumes has a gap until the end of the capture.
        times.push(end);
        let gaps = times.windows(2).map(|pair| (pair[1] - pair[0], pair[1]));
        let (gap, resumed) = gaps.max_by(|left, right| left.0.total_cmp(&right.0))?;
        let stream = Stream { source, gap_ms: gap * 1_000.0, resumed_ms: (resumed - fault) * 1_000.0 };
        Some((to, stream))
    });
    streams.collect()
}
