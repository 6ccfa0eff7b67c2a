//! Runs `strowgerd rehearse` on files in a temporary directory.

use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::binaries::{run, strowgerd};

/// A directory with `site.toml` and `calls.csv`.
pub struct Rehearsal(pub TempDir);

impl Rehearsal {
    /// Writes both files.
    pub fn new(site: &str, calls: &str) -> Self {
        let rehearsal = Self(tempfile::tempdir().expect("a temporary directory"));
        rehearsal.write("site.toml", site);
        rehearsal.write("calls.csv", calls);
        rehearsal
    }

    /// One queue, and a forecast with these calls per hour from midnight.
    pub fn for_queue(agents: u32, wrap_s: u32, hours: impl IntoIterator<Item = f64>) -> Self {
        let site = format!(
            "[cluster]\nservice_addresses = [\"127.0.0.1\"]\n[tenant]\nname = \"t\"\ndomain = \"t.invalid\"\n\
             [[number]]\nnumber = \"4000\"\ntarget = \"queue:main\"\n[[queue]]\nname = \"main\"\nwrap_s = {wrap_s}\n\
             [[agent]]\nrange = \"a0001-a{agents:04}\"\ncontact = \"sip:{{id}}@127.0.0.60\"\nqueues = [\"main\"]\n"
        );
        let rows = hours
            .into_iter()
            .enumerate()
            .map(|(hour, calls)| format!("2027-03-{:02}T{:02}:00,{calls:.2}\n", 1 + hour / 24, hour % 24));
        Self::new(&site, &format!("start,calls\n{}", rows.collect::<Vec<_>>().concat()))
    }

    /// Adds or replaces a file.
    pub fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).expect("a temporary directory");
    }

    /// The command with these extra arguments.
    pub fn command(&self, arguments: &str) -> Command {
        let mut command = strowgerd();
        let line = format!("rehearse --site site.toml --calls calls.csv --output json {arguments}");
        command.current_dir(self.0.path()).args(line.split_whitespace());
        command
    }

    /// Its JSON output.
    pub fn report(&self, arguments: &str) -> Value {
        let (code, out, err) = run(&mut self.command(arguments));
        assert_eq!(code, 0, "{err}");
        serde_json::from_str(&out).expect("JSON")
    }
}

/// The value and margin of a metric.
pub fn estimate(metric: &Value) -> [f64; 2] {
    ["value", "margin"].map(|field| metric[field].as_f64().expect("a number"))
}
