//! The kinds of jobs and campaigns that form the columns of the fault matrix, and their site configuration.

use std::net::SocketAddr;

use self::Protocol::{Bot, LanguageModel, Messenger, S3, Sip, Smpp, Smtp, SpeechToText, Twilio, Webhook};
use self::Source::{Campaign, Dialer, Job, Outbox};

/// The number of items of each kind: one that the fault hits, plus the three needed to attribute failures to the
/// provider rather than to an item.
pub const ITEMS: u8 = 4;
/// The prefix of every recipient number or address, followed by the item index.
pub const MARKER: &str = "49306234";
/// The last octet of the address of the mail server that is configured in the node file.
pub const RELAY: u8 = 104;
/// The source of case actions.
pub const CASE: Source = Job("case");
/// The name of the case action kind whose webhook does not deduplicate, so that it must be sent at most once.
pub const CASE_ONCE: &str = "case_once";

pub static KINDS: [Kind; 22] = [
    kind("ordered", Job("webhook"), Webhook, "SW0672", 101),
    kind("concurrent", Job("webhook"), Webhook, "SW0672", 102),
    kind("crm", Job("crm"), Webhook, "SW0665", 103),
    kind("voicemail", Job("voicemail"), Smtp, "SW0661", RELAY),
    kind("fax", Job("fax"), Smtp, "SW0842", RELAY),
    kind("report", Job("report"), Smtp, "SW0674", RELAY),
    kind("transcription", Job("transcription"), SpeechToText, "SW0790", 105),
    kind("archive", Job("archive"), S3, "SW0648", 106),
    kind("smtp", Outbox, Smtp, "SW0810", 107),
    kind("smpp", Outbox, Smpp, "SW0810", 108),
    kind("twilio", Outbox, Twilio, "SW0810", 109),
    kind("messenger", Outbox, Messenger, "SW0810", 110),
    kind("email-campaign", Campaign, Smtp, "SW0810", 111),
    kind("sms-campaign", Campaign, Smpp, "SW0810", 112),
    kind("ivr", Campaign, Sip, "SW0634", 113),
    kind("bot", Campaign, Bot, "SW0960", 114),
    kind("preview", Dialer, Sip, "SW0634", 115),
    kind("progressive", Dialer, Sip, "SW0634", 116),
    kind("predictive", Dialer, Sip, "SW0634", 117),
    kind("case_idempotent", CASE, Webhook, "SW1288", 118),
    kind(CASE_ONCE, CASE, Webhook, "SW1288", 119),
    kind("summary", Job("summary"), LanguageModel, "SW0791", 120),
];

pub struct Kind {
    /// The kind's name, which also names its sections in the site config.
    pub name: &'static str,
    pub source: Source,
    pub protocol: Protocol,
    /// The code of the alarm that is raised when the provider's circuit breaker opens.
    pub alarm: &'static str,
    /// The last octet of its provider's address.
    pub host: u8,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// A background job, by its `kind` in the API.
    Job(&'static str),
    Outbox,
    /// An agentless campaign.
    Campaign,
    /// A campaign with agents, named after its dialling mode.
    Dialer,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    Webhook,
    Messenger,
    SpeechToText,
    LanguageModel,
    S3,
    Twilio,
    Smtp,
    Smpp,
    Sip,
    Bot,
}

const fn kind(name: &'static str, source: Source, protocol: Protocol, alarm: &'static str, host: u8) -> Kind {
    Kind { name, source, protocol, alarm, host }
}

/// The digits that identify the recipient in a number, an address or a request.
pub fn recipient_in(text: &str) -> Option<String> {
    let digits = text[text.find(MARKER)?..].chars();
    Some(digits.take_while(char::is_ascii_digit).collect())
}

/// The number and tone of an inbound caller.
pub fn caller(item: u8) -> (String, u32) {
    (format!("{MARKER}000{item}"), 300 + 200 * u32::from(item))
}

impl Kind {
    pub fn address(&self) -> SocketAddr {
        ([127, 0, 0, self.host], 5070).into()
    }

    pub fn is_voice(&self) -> bool {
        matches!(self.protocol, Sip | Bot)
    }

    pub fn recipient(&self, item: u8) -> String {
        match self.protocol {
            Smtp => format!("{MARKER}{}{item}@{}.example", self.host, self.name),
            _ => format!("+{MARKER}{}{item}", self.host),
        }
    }

    /// The `target` that identifies this kind in the job list and in alarms. It is needed only if several kinds share
    /// an alarm code.
    pub fn target(&self) -> Option<String> {
        let prefix = match (self.source, self.protocol) {
            (Job("webhook"), _) | (_, Sip) => "",
            (CASE, _) => "webhook:",
            (Job(_), _) | (_, Bot) => return None,
            (_, Smtp) => "email:",
            (_, Messenger) => "connector:",
            _ => "sms:",
        };
        Some(format!("{prefix}{}", self.name))
    }

    pub fn site_sections(&self) -> String {
        self.provider_sections() + &self.campaign_sections() + &self.case_section()
    }

    fn case_section(&self) -> String {
        if self.source != CASE {
            return String::new();
        }
        let (name, idempotent) = (self.name, self.name != CASE_ONCE);
        let effect = format!("webhook = '{name}', idempotent = {idempotent}");
        self.section("case", &format!("actions = [{{name = 'order', on = 'opened', {effect}}}]"))
    }

    fn provider_sections(&self) -> String {
        let (name, address) = (self.name, self.address());
        let endpoint = format!("'http://{address}/v1'; allow_private = true; secret_file = 'secret'");
        let account = "queue = 'main'; password_file = 'password'";
        let sms = format!("{account}; user = '{name}'; from = '10690'");
        let trunk = format!(
            "destinations = ['sip:{address}']; sources = ['{}/32']; qualify_s = 0; dial_as = 'e164'",
            address.ip()
        );
        let (section, settings) = match (self.source, self.protocol) {
            (Job("webhook"), _) => {
                let concurrency = if name == "concurrent" { "concurrency = 8" } else { "" };
                ("webhook", format!("url = {endpoint}; events = ['mailbox.message']; {concurrency}"))
            }
            (Job("voicemail"), _) => {
                return "[[mailbox]]\nextension = '1001-1004'\ngreeting = 'hello.wav'\nemail = '{id}@voicemail.example'\n".to_owned();
            }
            (Job("fax"), _) => ("fax", "email = ['in@fax.example']; channels = 8".to_owned()),
            (Job("report"), _) => ("report", "every = 'day'; format = 'csv'; email = ['in@report.example']".to_owned()),
            (CASE, _) => ("webhook", format!("url = {endpoint}; events = []")),
            (_, S3) => return String::new(),
            (_, Webhook) => ("crm", format!("calls = {endpoint}; queues = ['main']")),
            (_, SpeechToText) => ("transcription", format!("url = {endpoint}")),
            (_, LanguageModel) => {
                return self.section("summary", &format!("url = {endpoint}; model = 'any'; queues = ['{name}']"))
                    + &self.section("connector", &format!("url = {endpoint}; queue = '{name}'"))
                    + &self.section("queue", "wrap_s = 0")
                    + &format!(
                        "[[extension]]\nrange = '2120'\n[[agent]]\nid = '{name}'\nqueues = ['{name}']\nextension = '2120'\nsigned_in = true\n"
                    );
            }
            (_, Messenger) => ("connector", format!("url = {endpoint}; queue = 'main'")),
            (_, Smtp) => ("email", format!("{account}; smtp = 'smtp://{address}'; address = '{name}@example.com'")),
            (_, Smpp) => ("sms", format!("{sms}; url = 'smpp://{address}'")),
            (_, Twilio) => (
                "sms",
                format!(
                    "{sms}; protocol = 'twilio'; url = 'http://{address}/v1'; inside = true; \
                     callback_url = 'http://127.0.0.1:8080'"
                ),
            ),
            (_, Sip | Bot) => ("trunk", trunk),
        };
        self.section(section, &settings)
    }

    fn campaign_sections(&self) -> String {
        let name = self.name;
        // Allow only one attempt, so that the task is visibly closed if a provider fault consumes it.
        let voice = format!(
            "trunk = '{name}'; caller_id = '+49305554000'; attempts = 1; pause_s = 60; calls_per_customer = 20"
        );
        let text = "text = 'Hello'; per_minute = 300";
        let settings = match (self.source, self.protocol) {
            (Job(_) | Outbox, _) => return String::new(),
            (Dialer, _) => format!("{voice}; queue = '{name}'; pace = '{name}'; wrap_s = 0"),
            (Campaign, Smtp) => format!("{text}; email = '{name}'; subject = 'News'"),
            (Campaign, Smpp) => format!("{text}; sms = '{name}'"),
            (Campaign, _) => format!("{voice}; flow = '{name}'"),
        };
        let mut sections = self.section("campaign", &format!("hours = 'always'; {settings}"));
        if self.source == Dialer {
            sections += &self.section("queue", "wrap_s = 0");
            sections += &format!(
                "[[extension]]\nrange = '2{0}'\ncontact = 'sip:2{0}@127.0.0.60:6060'\nqualify_s = 0\n\
                 [[agent]]\nid = '{name}'\nqueues = ['{name}']\nextension = '2{0}'\nsigned_in = true\n",
                self.host
            );
        }
        if self.protocol == Bot {
            sections += &self.section("bot", &format!("url = 'ws://{}/'", self.address()));
            sections += &self.section("flow", "steps = [{bot = 'bot', otherwise = 'hang_up'}, {go = 'hang_up'}]");
        }
        sections
    }

    /// Renders a TOML section named after this kind. `settings` are separated by semicolons.
    fn section(&self, section: &str, settings: &str) -> String {
        format!("[[{section}]]\nname = '{}'\n{}\n", self.name, settings.replace("; ", "\n"))
    }
}
