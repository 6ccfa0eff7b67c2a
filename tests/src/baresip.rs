//! baresip, a real softphone run without a sound card: it plays a tone and records what it receives.

use std::io::{Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use serde_json::{Value, json};

use crate::netstring;
use crate::poll::{DEADLINE, eventually, poll_until};
use crate::tone;

/// Debian's module directory.
const MODULES: &str = "/usr/lib/baresip/modules";
/// The length of the tone file, in seconds.
const TONE_S: u32 = 120;

/// A running baresip; killed when dropped.
pub struct Baresip {
    child: Child,
    temp_dir: tempfile::TempDir,
    control: TcpStream,
    buffer: Vec<u8>,
    inbox: Vec<Value>,
    last_token: u64,
}

/// The settings of one baresip instance.
#[derive(Clone, Debug)]
pub struct Account<'a> {
    /// Its local address.
    pub address: IpAddr,
    /// Its SIP port, 0 for any.
    pub port: u16,
    /// Its registrar; `None` if it does not register.
    pub server: Option<SocketAddr>,
    /// Its user name.
    pub user: &'a str,
    /// Its password.
    pub password: &'a str,
    /// `udp`, `tcp` or `tls`. The server's certificate is not verified.
    pub transport: &'a str,
    /// The frequency it sends.
    pub tone_hz: u32,
    /// Whether it answers calls automatically.
    pub auto_answer: bool,
}

impl Baresip {
    /// Starts a phone and connects to its control port.
    pub fn start(account: &Account<'_>) -> Self {
        Self::launch(account, false)
    }

    /// As [`Self::start`], with optional SRTP.
    pub fn start_encrypted(account: &Account<'_>) -> Self {
        Self::launch(account, true)
    }

    fn launch(account: &Account<'_>, srtp: bool) -> Self {
        let temp_dir = tempfile::tempdir().expect("temporary directory");
        let control_port = std::net::TcpListener::bind((account.address, 0))
            .and_then(|listener| listener.local_addr())
            .expect("a free port")
            .port();
        tone::write_wav(&temp_dir.path().join("tone.wav"), account.tone_hz, TONE_S);
        std::fs::create_dir(temp_dir.path().join("heard")).expect("writable directory");
        write_configuration(temp_dir.path(), (account, srtp), control_port);
        let log = std::fs::File::create(temp_dir.path().join("log")).expect("writable directory");
        let mut child = Command::new("baresip")
            .arg("-s")
            .arg("-f")
            .arg(temp_dir.path())
            .stdin(Stdio::null())
            .stdout(log.try_clone().expect("clonable file handle"))
            .stderr(log)
            .spawn()
            .unwrap_or_else(|error| panic!("baresip (Debian package baresip-core): {error}"));
        let control = poll_until(DEADLINE, || TcpStream::connect((account.address, control_port)).ok());
        let Some(control) = control else {
            let _ = child.kill();
            let _ = child.wait();
            let log = std::fs::read_to_string(temp_dir.path().join("log")).unwrap_or_default();
            panic!("baresip opened no control port; its log:\n{log}");
        };
        control.set_read_timeout(Some(Duration::from_millis(50))).expect("non-zero timeout");
        Self { child, temp_dir, control, buffer: Vec::new(), inbox: Vec::new(), last_token: 0 }
    }

    /// Sends a menu command and returns the response text.
    pub fn command(&mut self, name: &str, parameters: &str) -> String {
        self.last_token += 1;
        let token = self.last_token.to_string();
        let request = json!({"command": name, "params": parameters, "token": token});
        self.control.write_all(&netstring::encode(&request.to_string())).expect("the control connection is open");
        eventually(Duration::from_secs(5), &format!("baresip responds to {name}"), || {
            self.read();
            let index = self.inbox.iter().position(|value| value["token"] == token.as_str())?;
            Some(self.inbox.remove(index)["data"].as_str().unwrap_or_default().to_owned())
        })
    }

    /// Dials a number or URI.
    pub fn dial(&mut self, target: &str) {
        self.command("dial", target);
    }

    /// Ends the current call.
    pub fn hang_up(&mut self) {
        self.command("hangup", "");
    }

    /// Puts the other end on hold.
    pub fn hold(&mut self) {
        self.command("hold", "");
    }

    /// Resumes a held call.
    pub fn resume(&mut self) {
        self.command("resume", "");
    }

    /// The types of the events so far (`CALL_ESTABLISHED` and others).
    pub fn events(&mut self) -> Vec<String> {
        self.read();
        let kinds = self.inbox.iter().filter(|value| value["event"] == true);
        kinds.filter_map(|value| value["type"].as_str().map(str::to_owned)).collect()
    }

    /// Waits for an event of a type.
    pub fn wait_for(&mut self, kind: &str, timeout: Duration) -> bool {
        poll_until(timeout, || self.events().iter().any(|event| event == kind).then_some(())).is_some()
    }

    /// Waits until the account is registered. The event may predate the control connection, so the log is checked too.
    pub fn wait_registered(&mut self, timeout: Duration) -> bool {
        let log = self.temp_dir.path().join("log");
        poll_until(timeout, || {
            let is_logged =
                std::fs::read_to_string(&log).is_ok_and(|log| log.contains(" binding]") || log.contains(" bindings]"));
            let has_event = self.events().iter().any(|event| event == "REGISTER_OK");
            (is_logged || has_event).then_some(())
        })
        .is_some()
    }

    /// Discards the events so far.
    pub fn clear_events(&mut self) {
        self.read();
        self.inbox.clear();
    }

    /// Its recordings of the far end, oldest first.
    pub fn recordings(&self) -> Vec<PathBuf> {
        let mut files: Vec<PathBuf> = std::fs::read_dir(self.temp_dir.path().join("heard"))
            .expect("created at startup")
            .flatten()
            .map(|entry| entry.path())
            .filter(|path| path.to_string_lossy().ends_with("dec.wav"))
            .collect();
        files.sort();
        files
    }

    /// The number of 100 ms windows that contain the tone, across all recordings.
    pub fn tone_windows(&self, hz: u32) -> usize {
        self.recordings()
            .iter()
            .filter_map(|path| tone::read_wav(path))
            .map(|(rate, samples)| tone::tone_windows(&samples, rate, hz))
            .sum()
    }

    /// The number of non-silent 100 ms windows, across all recordings.
    pub fn audible_windows(&self) -> usize {
        let recordings = self.recordings();
        let recordings = recordings.iter().filter_map(|path| tone::read_wav(path));
        recordings.map(|(rate, samples)| tone::audible_windows(&samples, rate)).sum()
    }

    /// Its latest send and receive bit rates, from the status line that it prints every 3 s.
    pub fn bit_rates(&self) -> Option<(u32, u32)> {
        let log = self.log();
        let (sent, received) = log.rsplit("audio=").next()?.split_once('/')?;
        let received = received.split(' ').next()?;
        Some((sent.parse().ok()?, received.parse().ok()?))
    }

    /// Its log, for assertion messages.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.temp_dir.path().join("log")).unwrap_or_default()
    }

    fn read(&mut self) {
        let mut chunk = [0u8; 4_096];
        // Drain the socket; the read times out after 50 ms.
        while let Ok(length) = self.control.read(&mut chunk) {
            if length == 0 {
                break;
            }
            self.buffer.extend(&chunk[..length]);
            while let Ok(Some(text)) = netstring::decode(&mut self.buffer) {
                self.inbox.extend(serde_json::from_str::<Value>(&text));
            }
            if length < chunk.len() {
                break;
            }
        }
    }
}

impl Drop for Baresip {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.log();
            // The log includes the SIP trace. Skip the periodic status line.
            for line in log.lines().filter(|line| !line.contains("(bit/s)")) {
                eprintln!("baresip: {line}");
            }
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn write_configuration(temp_dir: &Path, (account, srtp): (&Account<'_>, bool), control_port: u16) {
    let (module, option) = match srtp {
        true => ("module srtp.so\n", ";mediaenc=srtp"),
        false => ("", ""),
    };
    let dir = temp_dir.display();
    let Account { address, port, .. } = account;
    let configuration = format!(
        "poll_method epoll\n\
         sip_listen {address}:{port}\n\
         net_interface {address}\n\
         call_max_calls 4\n\
         call_local_timeout 120\n\
         audio_path {dir}\n\
         audio_player aufile,{dir}/played.wav\n\
         audio_source aufile,{dir}/tone.wav\n\
         audio_alert aufile,{dir}/alert.wav\n\
         audio_srate 8000-8000\n\
         audio_channels 1-1\n\
         ausrc_srate 8000\n\
         auplay_srate 8000\n\
         rtp_tos 184\n\
         rtcp_mux no\n\
         module_path {MODULES}\n\
         module g711.so\n\
         module aufile.so\n\
         module sndfile.so\n\
         {module}\
         module_tmp account.so\n\
         module_app menu.so\n\
         module_app ctrl_tcp.so\n\
         ctrl_tcp_listen {address}:{control_port}\n\
         snd_path {dir}/heard\n"
    );
    let Account { user, password, transport, .. } = account;
    let answer = if account.auto_answer { "auto" } else { "manual" };
    let account_line = match account.server {
        Some(server) => format!(
            "<sip:{user}@{};transport={transport}>;auth_user={user};auth_pass={password};\
             regint=60;answermode={answer};audio_codecs=PCMU/8000/1{option}\n",
            server.ip()
        ),
        None => format!("<sip:{user}@{address}>;regint=0;answermode={answer};audio_codecs=PCMU/8000/1{option}\n"),
    };
    for (name, text) in [("config", configuration), ("accounts", account_line), ("contacts", String::new())] {
        std::fs::write(temp_dir.join(name), text).expect("writable directory");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_phones_have_two_way_audio() {
        let account = Account {
            address: "127.0.0.71".parse().expect("an address"),
            port: 6081,
            server: None,
            user: "b",
            password: "",
            transport: "udp",
            tone_hz: 620,
            auto_answer: true,
        };
        let mut b = Baresip::start(&account);
        let mut a = Baresip::start(&Account {
            address: "127.0.0.72".parse().expect("an address"),
            port: 6082,
            user: "a",
            tone_hz: 440,
            auto_answer: false,
            ..account
        });
        a.dial("sip:b@127.0.0.71:6081");
        assert!(a.wait_for("CALL_ESTABLISHED", Duration::from_secs(10)), "{:?}", a.events());
        eventually(Duration::from_secs(10), "each records the other's tone", || {
            (a.tone_windows(620) >= 5 && b.tone_windows(440) >= 5).then_some(())
        });
        assert_eq!(a.tone_windows(440), 0, "a does not hear itself");
        a.hang_up();
        assert!(b.wait_for("CALL_CLOSED", Duration::from_secs(5)), "{:?}", b.events());
    }
}
