//! rtpengine, which relays calls for SIP proxies such as Kamailio. It is asked by its own protocol:
//! datagrams with a cookie and a dictionary.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use crate::load::processor_time;

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 77, 3));
const CONTROL: u16 = 2_223;
/// Longest time until it serves, and until it answers.
const PATIENCE: Duration = Duration::from_secs(10);

/// A running rtpengine. It works in user space and with one thread, as the engine does here.
pub struct Rtpengine {
    process: Child,
    control: UdpSocket,
    cookie: u32,
}

/// The version that is installed, if one is.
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
            .arg(format!("--listen-ng={HOST}:{CONTROL}"))
            .arg(format!("--listen-cli={HOST}:{}", CONTROL + 1))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("rtpengine is installed");
        let control = UdpSocket::bind((HOST, 0)).expect("binds");
        control.connect((HOST, CONTROL)).expect("connects");
        let wait = Duration::from_millis(100);
        control.set_read_timeout(Some(wait)).expect("sets");
        let mut engine = Self { process, control, cookie: 0 };
        let give_up = Instant::now() + PATIENCE;
        while engine.ask(&[("command", "ping")]).is_none() {
            assert!(Instant::now() < give_up, "rtpengine does not answer");
            std::thread::sleep(wait);
        }
        // From now on it answers, if late on a busy machine.
        let control = &engine.control;
        control.set_read_timeout(Some(PATIENCE)).expect("sets");
        engine
    }

    /// Has a call relayed between two phones that have the same address. Returns the ports to which
    /// they send.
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
            let reply = self.ask(&command).expect("rtpengine answers");
            let port = port_of(&reply).unwrap_or_else(|| panic!("no port in {reply}"));
            SocketAddr::new(HOST, port)
        })
    }

    /// Processor time of all its threads so far.
    pub fn used(&self) -> Duration {
        processor_time(&self.process.id().to_string(), "")
    }

    /// The answer to a command; `None` if there is none in time.
    fn ask(&mut self, command: &[(&str, &str)]) -> Option<String> {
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
            // An answer to an earlier question came too late.
            if let Some(reply) = reply.strip_prefix(&cookie) {
                return Some(reply.to_owned());
            }
        }
    }
}

impl Drop for Rtpengine {
    fn drop(&mut self) {
        // If it has ended already, there is nothing to end.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The port in the description of the sound.
fn port_of(reply: &str) -> Option<u16> {
    let (_, media) = reply.split_once("m=audio ")?;
    media.split(' ').next()?.parse().ok()
}
