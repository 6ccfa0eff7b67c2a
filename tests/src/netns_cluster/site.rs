//! A site file builder: a common base plus per-test additions.

use std::net::SocketAddr;

/// How calls survive the failure of their node.
#[derive(Clone, Copy, Debug)]
pub enum FailoverMode {
    /// Calls keep their service address, which moves to another node.
    Address,
    /// Calls move to another node's address by re-INVITE.
    Reinvite,
}

/// Builds a site file: extensions 1001 to 1040 register, with [`secret`]s.
#[derive(Clone, Debug)]
pub struct Site {
    text: String,
}

impl Site {
    /// A site with these service addresses.
    pub fn new(failover: FailoverMode, services: impl IntoIterator<Item = SocketAddr>) -> Self {
        let services = services.into_iter();
        let services: Vec<String> = services.map(|at| format!("\"{}\"", at.ip())).collect();
        let failover = match failover {
            FailoverMode::Address => "address",
            FailoverMode::Reinvite => "reinvite",
        };
        Self {
            text: format!(
                "[cluster]\nservice_addresses = [{}]\ntakeover = \"{failover}\"\n\n\
                 [tenant]\nname = \"apart\"\ndomain = \"apart.invalid\"\ndigest = [\"MD5\"]\n\n\
                 [[extension]]\nrange = \"1001-1040\"\n\n",
                services.join(", ")
            ),
        }
    }

    /// Starts from the text of an existing site file.
    pub fn from_text(text: String) -> Self {
        Self { text }
    }

    /// Appends TOML.
    pub fn append(mut self, text: &str) -> Self {
        self.text += text;
        self.text += "\n";
        self
    }

    /// Routes a range of extensions (`3001-3099`) to one static device.
    pub fn device(self, range: &str, at: SocketAddr) -> Self {
        self.append(&format!("[[extension]]\nrange = \"{range}\"\ncontact = \"sip:{{id}}@{at}\"\nqualify_s = 0\n"))
    }

    /// A queue with music. Its agents have `wrap_s` seconds of wrap-up, and are paused after this
    /// many missed offers (0: never).
    pub fn queue(self, name: &str, wrap_s: u32, missed_max: u32) -> Self {
        self.append(&format!(
            "[[queue]]\nname = \"{name}\"\nstrategy = \"longest-idle\"\nring_s = 10\n\
             wrap_s = {wrap_s}\nmissed_max = {missed_max}\nmusic = \"hold.wav\"\n"
        ))
    }

    /// A public number that plays a greeting and routes to the queue.
    pub fn number(self, number: &str, queue: &str) -> Self {
        self.append(&format!(
            "[[number]]\nnumber = \"{number}\"\ntarget = \"queue:{queue}\"\npublic = true\n\
             greeting = \"hello.wav\"\n"
        ))
    }

    /// An agent of the queue at an extension.
    pub fn agent(self, id: &str, extension: &str, queue: &str) -> Self {
        self.append(&format!("[[agent]]\nid = \"{id}\"\nextension = \"{extension}\"\nqueues = [\"{queue}\"]\n"))
    }

    /// Agents of the queue (`s001-s006`) at one device.
    pub fn agents(self, range: &str, at: SocketAddr, queue: &str, signed_in: bool) -> Self {
        self.append(&format!(
            "[[agent]]\nrange = \"{range}\"\ncontact = \"sip:{{id}}@{at}\"\n\
             queues = [\"{queue}\"]\nsigned_in = {signed_in}\nqualify_s = 0\n"
        ))
    }

    /// Callers of 4008 wait in `main` for agent a1 at extension 1001.
    pub fn with_one_agent(self) -> Self {
        self.number("4008", "main").queue("main", 1, 3).agent("a1", "1001", "main")
    }

    /// The TOML text.
    pub fn text(&self) -> &str {
        &self.text
    }
}

/// The password of an extension.
pub fn secret(extension: &str) -> String {
    format!("secret-{extension}")
}

/// The passwords of all extensions that register, for `strowger extension import`.
pub fn passwords() -> String {
    let rows = (1_001..=1_040).map(|extension: u32| format!("{extension},{}\n", secret(&extension.to_string())));
    std::iter::once("extension,password\n".to_owned()).chain(rows).collect()
}
