//! Independent capture of SIP over UDP on loopback, with dumpcap and tshark, where they are installed and permitted.

use std::net::IpAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::poll::within_time;

/// How long dumpcap may take to start or stop.
const PATIENCE: Duration = Duration::from_secs(5);
/// The tshark fields extracted from each message.
const FIELDS: [&str; 6] = ["frame.time_epoch", "ip.src", "ip.dst", "sip.Method", "sip.Status-Code", "sip.CSeq.method"];

/// A running capture; stopped when dropped.
pub struct Capture {
    dumpcap: Child,
    folder: tempfile::TempDir,
}

/// A captured message.
#[derive(Clone, Debug, PartialEq)]
pub struct Sent {
    /// The time, in seconds since 1970.
    pub at: f64,
    /// The sender.
    pub from: IpAddr,
    /// The receiver.
    pub to: IpAddr,
    /// The method of a request.
    pub method: Option<String>,
    /// The status of a response.
    pub status: Option<u16>,
    /// The method in CSeq.
    pub of: String,
}

impl Capture {
    /// Starts capturing UDP to and from `port`; `None` if that is not possible.
    pub fn start(port: u16) -> Option<Self> {
        let folder = tempfile::tempdir().ok()?;
        let file = folder.path().join("sip.pcapng");
        let dumpcap = Command::new("dumpcap")
            .args(["-q", "-i", "lo", "-f", &format!("udp port {port}"), "-w"])
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .ok()?;
        let mut capture = Self { dumpcap, folder };
        let began = within_time(PATIENCE, || {
            let ended = capture.dumpcap.try_wait().ok().flatten().is_some();
            (ended || file.metadata().is_ok_and(|file| file.len() > 0)).then_some(!ended)
        });
        (began == Some(true)).then_some(capture)
    }

    /// Stops the capture. Returns all SIP messages in order.
    pub fn finish(mut self) -> Option<Vec<Sent>> {
        // Let the last packets arrive.
        std::thread::sleep(Duration::from_millis(300));
        self.end();
        let mut tshark = Command::new("tshark");
        tshark.arg("-n").arg("-r");
        tshark.arg(self.folder.path().join("sip.pcapng"));
        tshark.args(["-Y", "sip", "-T", "fields", "-E", "separator=|"]);
        for field in FIELDS {
            tshark.args(["-e", field]);
        }
        let output = tshark.stdin(Stdio::null()).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        Some(text.lines().filter_map(read).collect())
    }

    fn end(&mut self) {
        if let Ok(id) = i32::try_from(self.dumpcap.id()) {
            let _ = kill(Pid::from_raw(id), Signal::SIGINT);
        }
        let ended = within_time(PATIENCE, || self.dumpcap.try_wait().ok().flatten());
        if ended.is_none() {
            let _ = self.dumpcap.kill();
            let _ = self.dumpcap.wait();
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        if self.dumpcap.try_wait().ok().flatten().is_none() {
            self.end();
        }
    }
}

fn read(line: &str) -> Option<Sent> {
    let mut fields = line.split('|');
    let mut next = || fields.next().filter(|text| !text.is_empty());
    let at = next()?.parse().ok()?;
    let from = next()?.parse().ok()?;
    let to = next()?.parse().ok()?;
    let method = next().map(str::to_owned);
    let status = next().and_then(|text| text.parse().ok());
    let of = next()?.to_owned();
    Some(Sent { at, from, to, method, status, of })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_tshark_are_read() {
        let cancel = read("1795334400.250000000|127.0.0.1|127.0.0.62|CANCEL||CANCEL");
        let cancel = cancel.expect("a request");
        assert!((cancel.at - 1_795_334_400.25).abs() < 1e-6);
        assert_eq!(cancel.method.as_deref(), Some("CANCEL"));
        let answer = read("1.0|127.0.0.62|127.0.0.1||200|INVITE").expect("a response");
        assert_eq!((answer.status, answer.of.as_str()), (Some(200), "INVITE"));
        assert_eq!(read("Capturing on 'Loopback'"), None);
    }
}
