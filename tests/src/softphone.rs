//! Third-party softphones (linphone and PJSIP), run without a sound card. They are driven by console commands, play a
//! tone and record what they receive.
//!
//! `packaging/setup.sh transfers` installs them. The PJSIP wrapper mimics linphone's console commands and output, so
//! one type drives both.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fs::File;
use std::io::Write;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::binaries;
use crate::phone::Phase;
use crate::tone;

/// The length of the tone file, in seconds.
const TONE_S: u32 = 120;
/// The WAV header length of a recording, in bytes. Samples follow at [`tone::RATE`] Hz.
const WAV_HEADER_BYTES: usize = 44;

/// The installed softphones.
pub struct Softphones {
    /// The Python interpreter that has PJSIP.
    python: PathBuf,
}

/// A softphone's address and SIP account.
#[derive(Clone, Copy, Debug)]
pub struct SoftphoneConfig<'a> {
    /// The phone's local address.
    pub address: IpAddr,
    /// The PBX's address.
    pub server: IpAddr,
    /// Its user name.
    pub user: &'a str,
    /// Its password.
    pub password: &'a str,
    /// The frequency it sends.
    pub tone_hz: u32,
    /// The PBX's CA certificate, which enables TLS and SRTP; without it the phone uses UDP. linphone verifies the
    /// server's address against it; PJSIP does not.
    pub ca_file: Option<&'a Path>,
}

/// A running phone, killed when dropped.
pub struct Softphone {
    child: Child,
    temp_dir: TempDir,
}

impl Softphones {
    /// Installs any missing softphones. Reports a skip and returns `None` if that fails.
    pub fn install() -> Option<Self> {
        let mut setup = Command::new(binaries::repository().join("packaging/setup.sh"));
        let installed = setup.arg("transfers").stderr(Stdio::inherit()).output();
        let installed = installed.expect("setup.sh runs");
        if !installed.status.success() {
            crate::prerequisite::missing("Linphone and PJSIP");
            return None;
        }
        let python = String::from_utf8_lossy(&installed.stdout);
        Some(Self { python: PathBuf::from(python.trim()) })
    }

    /// Starts linphone.
    pub fn linphone(&self, config: &SoftphoneConfig<'_>) -> Softphone {
        let dir = tone_dir(config);
        let path = |name: &str| dir.path().join(name);
        std::fs::write(path("settings"), linphone_settings(config)).expect("writable directory");
        // linphone does not create its database directory.
        std::fs::create_dir_all(path(".local/share/linphone")).expect("writable directory");
        let mut command = killed_with_parent(OsStr::new("linphonec"));
        command
            .arg("-c")
            .arg(path("settings"))
            .env("HOME", dir.path())
            .env_remove("XDG_CONFIG_HOME")
            .env_remove("XDG_DATA_HOME");
        let setup_commands = [
            "soundcard use files".to_owned(),
            format!("play {}", path("tone.wav").display()),
            format!("record {}", path("heard.wav").display()),
        ];
        let mut phone = Softphone::start(&mut command, dir);
        setup_commands.iter().for_each(|command| phone.command(command));
        phone
    }

    /// Starts a PJSIP phone.
    pub fn pjsip(&self, config: &SoftphoneConfig<'_>) -> Softphone {
        let dir = tone_dir(config);
        let mut command = killed_with_parent(self.python.as_os_str());
        command
            .arg(binaries::fixture("phones/pjsip.py"))
            .args([config.address.to_string(), config.server.to_string()])
            .args([config.user, config.password])
            .arg(dir.path().join("tone.wav"))
            .arg(dir.path().join("heard.wav"))
            .arg(config.ca_file.map_or("udp", |_| "tls"));
        Softphone::start(&mut command, dir)
    }
}

impl Softphone {
    fn start(command: &mut Command, temp_dir: TempDir) -> Self {
        let log = File::create(temp_dir.path().join("log")).expect("writable directory");
        let child = command
            .stdin(Stdio::piped())
            .stdout(log.try_clone().expect("clonable file handle"))
            .stderr(log)
            .spawn()
            .expect("installed by packaging/setup.sh");
        Self { child, temp_dir }
    }

    /// Sends a console command.
    pub fn command(&mut self, line: &str) {
        let input = self.child.stdin.as_mut().expect("stdin is piped");
        let written = input.write_all(format!("{line}\n").as_bytes());
        written.expect("the phone is running");
    }

    /// Calls a URI.
    pub fn dial(&mut self, uri: &str) {
        self.command(&format!("call {uri}"));
    }

    /// Answers the ringing call.
    pub fn answer(&mut self) {
        let [.., call] = self.in_phase(Phase::Ringing)[..] else {
            panic!("no ringing call: {}", self.log());
        };
        self.command(&format!("answer {call}"));
    }

    /// Puts the other end on hold.
    pub fn hold(&mut self) {
        self.command("pause");
    }

    /// Blind-transfers the other end to a URI.
    pub fn blind_transfer(&mut self, uri: &str) {
        let call = self.active_call();
        self.command(&format!("transfer {call} {uri}"));
    }

    /// Completes an attended transfer between the two connected calls.
    pub fn attended_transfer(&mut self) {
        let [first, second] = self.in_phase(Phase::Up)[..] else {
            panic!("expected two connected calls: {}", self.log());
        };
        self.command(&format!("transfer {first} --to-call {second}"));
    }

    /// Hangs up.
    pub fn hang_up(&mut self) {
        let call = self.active_call();
        self.command(&format!("terminate {call}"));
    }

    /// The phases of all calls so far, oldest first.
    pub fn phases(&self) -> Vec<Phase> {
        parse_phases(&self.log()).into_values().collect()
    }

    /// The number of 100 ms windows of the recording that contain the tone.
    pub fn tone_windows(&self, hz: u32) -> usize {
        // linphone only writes the header when the call ends, so skip it.
        let bytes = std::fs::read(self.temp_dir.path().join("heard.wav")).unwrap_or_default();
        let samples = bytes.as_chunks::<2>().0.iter().skip(WAV_HEADER_BYTES / 2);
        let samples = samples.map(|sample| i16::from_le_bytes(*sample));
        tone::tone_windows(&samples.collect::<Vec<_>>(), tone::RATE, hz)
    }

    /// Its console output so far.
    pub fn log(&self) -> String {
        let output = std::fs::read(self.temp_dir.path().join("log")).unwrap_or_default();
        String::from_utf8_lossy(&output).into_owned()
    }

    /// The ID of the newest connected call.
    fn active_call(&self) -> u32 {
        let call = self.in_phase(Phase::Up).pop();
        call.unwrap_or_else(|| panic!("no connected call: {}", self.log()))
    }

    /// The IDs of the calls in this phase, oldest first.
    fn in_phase(&self, phase: Phase) -> Vec<u32> {
        let calls = parse_phases(&self.log()).into_iter();
        let matching = calls.filter(|(_, current)| *current == phase);
        matching.map(|(id, _)| id).collect()
    }
}

impl Drop for Softphone {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log());
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A command that is killed when the test dies. An orphaned linphone would keep a core busy.
fn killed_with_parent(program: &OsStr) -> Command {
    let mut command = Command::new("setpriv");
    command.args(["--pdeathsig", "KILL"]).arg(program);
    command
}

/// A temporary directory with the phone's tone file.
fn tone_dir(config: &SoftphoneConfig<'_>) -> TempDir {
    let dir = tempfile::tempdir().expect("temporary directory");
    tone::write_wav(&dir.path().join("tone.wav"), config.tone_hz, TONE_S);
    dir
}

fn linphone_settings(config: &SoftphoneConfig<'_>) -> String {
    let SoftphoneConfig { address, server, user, password, ca_file, .. } = config;
    let (transport, ports, encryption) = match ca_file {
        Some(ca_file) => (
            "tls",
            "sip_port=0\nsip_tcp_port=0\nsip_tls_port=-1",
            format!(
                "media_encryption=srtp\nroot_ca={}\nverify_server_certs=1\nverify_server_cn=1\n",
                ca_file.display()
            ),
        ),
        None => ("udp", "sip_port=-1\nsip_tcp_port=0\nsip_tls_port=0", String::new()),
    };
    // These settings override two defaults: linphone considers itself offline and does not register when only loopback
    // exists, and Opus would give its recording a different sample rate.
    format!(
        "[sip]\nbind_address={address}\n{ports}\nuse_ipv6=0\n{encryption}\
         auto_net_state_mon=0\nregister_only_when_network_is_up=0\ndefault_proxy=0\n\
         [rtp]\nbind_address={address}\n\
         [proxy_0]\nreg_proxy=<sip:{server};transport={transport}>\nreg_identity=sip:{user}@{server}\n\
         reg_expires=600\nreg_sendregister=1\npublish=0\n\
         [audio_codec_0]\nmime=opus\nrate=48000\nchannels=2\nenabled=0\n\
         [auth_info_0]\nusername={user}\npasswd={password}\nrealm=*\n"
    )
}

/// Parses the phase of each call, by ID, from a phone's console output.
fn parse_phases(output: &str) -> BTreeMap<u32, Phase> {
    let mut phases = BTreeMap::new();
    for line in output.lines() {
        let started = line.split_once("assigned id ");
        if let Some(id) = started.and_then(|(_, id)| id.trim().parse().ok()) {
            let is_incoming = line.contains("new incoming call");
            let phase = if is_incoming { Phase::Ringing } else { Phase::Calling };
            phases.insert(id, phase);
        }
        // The console prompt may precede this text.
        let event = line.rsplit_once("Call ");
        let Some((id, event)) = event.and_then(|(_, event)| event.split_once(' ')) else {
            continue;
        };
        let phase = if event.contains("connected.") {
            Phase::Up
        } else if event.contains("ended (") || event.contains("error.") {
            Phase::Ended
        } else {
            continue;
        };
        if let Ok(id) = id.parse() {
            phases.insert(id, phase);
        }
    }
    phases
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phases_are_parsed_from_linphone_and_pjsip_output() {
        let linphone = "linphonec> Receiving new incoming call from sip:1@h, assigned id 1\n\
                        linphonec> Call 1 with sip:1@h connected.\n\
                        Call 1 with sip:1@h is now paused.\n\
                        Establishing call id to sip:2@h, assigned id 2\n\
                        Call 2 to sip:2@h ringing.\n\
                        Establishing call id to sip:3@h, assigned id 3\n\
                        linphonec> Call 3 with sip:3@h error.\n\
                        Performing attended transfer of call 1 to call 2linphonec> The distant \
                        endpoint sip:1@h of call 1 has been transfered\n";
        let pjsip = "Receiving new incoming call, assigned id 1\n\
                     Call 1 connected.\n\
                     Establishing call to sip:2@h, assigned id 2\n\
                     Receiving new incoming call, assigned id 3\n\
                     Call 3 ended (Decline).\n";
        let expected = [(1, Phase::Up), (2, Phase::Calling), (3, Phase::Ended)];
        for output in [linphone, pjsip] {
            assert_eq!(parse_phases(output), BTreeMap::from(expected), "{output}");
        }
    }
}
