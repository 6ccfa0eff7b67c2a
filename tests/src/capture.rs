//! Independent capture of SIP over UDP on loopback, with dumpcap and tshark, where they are installed and permitted.

use std::net::IpAddr;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::poll::poll_until;

/// How long dumpcap may take to start or stop.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The tshark fields extracted from each message.
const FIELDS: [&str; 6] = ["frame.time_epoch", "ip.src", "ip.dst", "sip.Method", "sip.Status-Code", "sip.CSeq.method"];

/// A running capture; stopped when dropped.
pub struct Capture {
    dumpcap: Child,
    temp_dir: tempfile::TempDir,
}

/// A captured message.
#[derive(Clone, Debug, PartialEq)]
pub struct CapturedMessage {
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
    pub cseq_method: String,
}

impl Capture {
    /// Starts capturing UDP to and from `port`; `None` if that is not possible.
    pub fn start(port: u16) -> Option<Self> {
        let temp_dir = tempfile::tempdir().ok()?;
        let file = temp_dir.path().join("sip.pcapng");
        let dumpcap = Command::new("dumpcap")
            .args(["-q", "-i", "lo", "-f", &format!("udp port {port}"), "-w"])
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .ok()?;
        let mut capture = Self { dumpcap, temp_dir };
        let started = poll_until(TIMEOUT, || {
            let ended = capture.dumpcap.try_wait().ok().flatten().is_some();
            (ended || file.metadata().is_ok_and(|file| file.len() > 0)).then_some(!ended)
        });
        (started == Some(true)).then_some(capture)
    }

    /// Stops the capture. Returns all SIP messages in order.
    pub fn finish(mut self) -> Option<Vec<CapturedMessage>> {
        // Let the last packets arrive.
        std::thread::sleep(Duration::from_millis(300));
        self.stop();
        let mut tshark = Command::new("tshark");
        tshark.arg("-n").arg("-r");
        tshark.arg(self.temp_dir.path().join("sip.pcapng"));
        tshark.args(["-Y", "sip", "-T", "fields", "-E", "separator=|"]);
        for field in FIELDS {
            tshark.args(["-e", field]);
        }
        let output = tshark.stdin(Stdio::null()).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        Some(text.lines().filter_map(parse_line).collect())
    }

    fn stop(&mut self) {
        if let Ok(id) = i32::try_from(self.dumpcap.id()) {
            let _ = kill(Pid::from_raw(id), Signal::SIGINT);
        }
        let ended = poll_until(TIMEOUT, || self.dumpcap.try_wait().ok().flatten());
        if ended.is_none() {
            let _ = self.dumpcap.kill();
            let _ = self.dumpcap.wait();
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        if self.dumpcap.try_wait().ok().flatten().is_none() {
            self.stop();
        }
    }
}

fn parse_line(line: &str) -> Option<CapturedMessage> {
    let mut fields = line.split('|');
    let mut next = || fields.next().filter(|text| !text.is_empty());
    let at = next()?.parse().ok()?;
    let from = next()?.parse().ok()?;
    let to = next()?.parse().ok()?;
    let method = next().map(str::to_owned);
    let status = next().and_then(|text| text.parse().ok());
    let cseq_method = next()?.to_owned();
    Some(CapturedMessage { at, from, to, method, status, cseq_method })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tshark_lines_are_parsed() {
        let cancel = parse_line("1795334400.250000000|127.0.0.1|127.0.0.62|CANCEL||CANCEL");
        let cancel = cancel.expect("a request");
        assert!((cancel.at - 1_795_334_400.25).abs() < 1e-6);
        assert_eq!(cancel.method.as_deref(), Some("CANCEL"));
        let response = parse_line("1.0|127.0.0.62|127.0.0.1||200|INVITE").expect("a response");
        assert_eq!((response.status, response.cseq_method.as_str()), (Some(200), "INVITE"));
        assert_eq!(parse_line("Capturing on 'Loopback'"), None);
    }
}
