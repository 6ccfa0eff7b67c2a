//! Drives rtpengine, the media relay for SIP proxies such as Kamailio, over its ng protocol: datagrams with a cookie
//! and a bencoded dictionary.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::load::cpu_time;

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 77, 3));
const CONTROL_PORT: u16 = 2_223;
/// Timeout for startup and for each command.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A running rtpengine: user space and single-threaded, like the engine under test.
pub struct Rtpengine {
    process: Child,
    control: UdpSocket,
    cookie: u32,
}

/// The installed version, if any.
pub fn version() -> Option<String> {
    let output = Command::new("rtpengine").arg("--version").output().ok()?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let version = text.split_whitespace().last()?;
    Some(version.to_owned())
}

impl Rtpengine {
    pub fn start() -> Self {
        let process = Command::new("rtpengine")
            .args(["--config-file=none", "--foreground", "--log-stderr"])
            .args(["--log-level=1", "--table=-1", "--num-threads=1"])
            .arg(format!("--interface={HOST}"))
            .arg(format!("--listen-ng={HOST}:{CONTROL_PORT}"))
            .arg(format!("--listen-cli={HOST}:{}", CONTROL_PORT + 1))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("rtpengine is installed");
        let control = UdpSocket::bind((HOST, 0)).expect("binds");
        control.connect((HOST, CONTROL_PORT)).expect("connects");
        let wait = Duration::from_millis(100);
        control.set_read_timeout(Some(wait)).expect("sets the read timeout");
        let mut engine = Self { process, control, cookie: 0 };
        let deadline = Instant::now() + TIMEOUT;
        while engine.request(&[("command", "ping")]).is_none() {
            assert!(Instant::now() < deadline, "rtpengine does not answer");
            std::thread::sleep(wait);
        }
        // It is up, but may reply slowly on a busy machine.
        let control = &engine.control;
        control.set_read_timeout(Some(TIMEOUT)).expect("sets the read timeout");
        engine
    }

    /// Sets up a relayed call between two phones at the same address. Returns the addresses they send to.
    pub fn call(&mut self, number: u64, phones: SocketAddr) -> [SocketAddr; 2] {
        let (ip, port) = (phones.ip(), phones.port());
        let sdp = format!(
            "v=0\r\no=- {number} 1 IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
             m=audio {port} RTP/AVP 0\r\na=rtpmap:0 PCMU/8000\r\n"
        );
        let id = format!("call-{number}");
        let caller = [("call-id", id.as_str()), ("from-tag", "a"), ("sdp", sdp.as_str())];
        let offer = [&caller[..], &[("command", "offer")]].concat();
        let answer = [&caller[..], &[("command", "answer"), ("to-tag", "b")]].concat();
        [offer, answer].map(|command| {
            let reply = self.request(&command).expect("rtpengine answers");
            let port = port_of(&reply).unwrap_or_else(|| panic!("no port in {reply}"));
            SocketAddr::new(HOST, port)
        })
    }

    /// CPU time used so far by all its threads.
    pub fn cpu_time(&self) -> Duration {
        cpu_time(&self.process.id().to_string(), "")
    }

    /// Sends a command and returns the reply; `None` on timeout.
    fn request(&mut self, command: &[(&str, &str)]) -> Option<String> {
        self.cookie += 1;
        let cookie = format!("{} ", self.cookie);
        let text = |text: &str| format!("{}:{text}", text.len());
        let pairs = command.iter().flat_map(|(key, value)| [text(key), text(value)]);
        let message = format!("{cookie}d{}e", pairs.collect::<String>());
        self.control.send(message.as_bytes()).ok()?;
        let mut bytes = [0; 4_096];
        loop {
            let length = self.control.recv(&mut bytes).ok()?;
            let reply = String::from_utf8_lossy(&bytes[..length]);
            // Skip late replies to earlier commands.
            if let Some(reply) = reply.strip_prefix(&cookie) {
                return Some(reply.to_owned());
            }
        }
    }
}

impl Drop for Rtpengine {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The port in the SDP `m=audio` line.
fn port_of(reply: &str) -> Option<u16> {
    let (_, media) = reply.split_once("m=audio ")?;
    media.split(' ').next()?.parse().ok()
}
