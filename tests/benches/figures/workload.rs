//! Helpers shared by the call workloads: profiling overrides, SRTP, and target checks.

use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use strowger_media::srtp::{SrtpReceiver, SrtpSender};
use strowger_media::{MasterKey, Suite};
use strowger_tests::bench::{MetricValue, numeric_setting, setting};
use strowger_tests::call_load::{Encrypt, SIP};
use strowger_tests::phone::Login;
use strowger_tests::rtp::{Decrypt, Srtp};

use crate::extension;

pub const SRTP: Srtp = Srtp { key: "a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5a2V5", sender, receiver };

/// The choices listed in a comma-separated environment variable, or all of them if it is unset.
pub fn selected<T: Copy>(variable: &str, choices: &[(&str, T)]) -> Vec<T> {
    let names: Vec<&str> = choices.iter().map(|(name, _)| *name).collect();
    let list = setting(variable).unwrap_or_else(|| names.join(","));
    let find = |name| match names.iter().position(|known| *known == name) {
        Some(index) => choices[index].1,
        None => panic!("unknown {variable}={name}: choose from {names:?}"),
    };
    list.split(',').map(find).collect()
}

/// Whether `SERVERS` includes this server. The build under test always runs.
pub fn includes(server: &str) -> bool {
    let servers = ["strowger", "from", "asterisk", "kamailio"];
    selected("SERVERS", &servers.map(|name| (name, name))).contains(&server)
}

/// A count multiplied by `SCALE`.
pub fn scaled(count: u32) -> u32 {
    (f64::from(count) * numeric_setting("SCALE", 1.0)).ceil() as u32
}

/// A duration multiplied by `SCALE`.
pub fn scaled_seconds(seconds: u32) -> Duration {
    Duration::from_secs(scaled(seconds).into())
}

/// Reports on stderr whether a result is within its target.
pub fn check_target(name: &str, result: impl Into<MetricValue>, limit: f64) {
    let result = result.into();
    let verdict = match result.value() {
        Some(value) if value <= limit => "met",
        Some(_) => "MISSED",
        None => "undecided",
    };
    eprintln!("target {verdict}: {name}: {result:.2}, limit {limit}");
}

/// The credentials of the site's `n`th extension.
pub fn login(n: u32) -> Login {
    Login::new(&extension(n), &format!("p{}", extension(n)))
}

/// The `n`th external caller.
pub fn customer(n: u32) -> Login {
    Login::new(&format!("+49171{n:07}"), "")
}

/// The site file's trunk for external callers.
pub fn trunk() -> String {
    format!(
        "[[trunk]]\nname = 'carrier'\ndestinations = ['sip:{SIP}']\nsources = ['{}/32']\nchannels = 2000\n\
         secure = 'wanted'\n",
        SIP.ip()
    )
}

fn master_key(base64: &str) -> MasterKey {
    let bytes = BASE64_STANDARD.decode(base64).expect("base64");
    MasterKey::new(Suite::AesCm80, &bytes).expect("30 bytes")
}

fn sender() -> Encrypt {
    let mut stream = SrtpSender::new(&master_key(SRTP.key));
    Box::new(move |buffer, length| {
        stream.protect_rtp(buffer, length).expect("a new RTP packet");
    })
}

fn receiver(key: &str) -> Decrypt {
    let mut stream = SrtpReceiver::new(&master_key(key), 0);
    Box::new(move |packet| stream.unprotect_rtp(packet).ok())
}
