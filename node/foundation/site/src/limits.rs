//! Site configuration limits and their rationale, in addition to those shared with the daemon. Input that exceeds a
//! limit is rejected, unless noted otherwise.

pub use strowger_platform::limits::*;

/// Campaigns per site. The leader scans all customers for each campaign in turn.
pub const CAMPAIGNS_MAX: usize = 200;

/// Campaigns that a scoped supervisor may own, so that one client cannot exhaust the site's limit.
pub const SCOPED_CAMPAIGNS_MAX: usize = 20;

pub const KINDS_MAX: usize = 100;

/// Length of a kind name, which prefixes generated record IDs.
pub const KIND_BYTES_MAX: usize = 48;

pub const FIELD_CHOICES_MAX: usize = 200;

/// Length of the question for a missing field, which agents must read at a glance.
pub const QUESTION_CHARS_MAX: usize = 200;

pub const SITE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Errors reported per validation run; the rest appear once these are fixed.
pub const SITE_ERRORS_MAX: usize = 100;

/// IVR menus and flows per site. Every path through them is checked when the site is applied.
pub const SCRIPTS_MAX: usize = 500;

/// Flow variables per site. They are stored in the call's row.
pub const FLOW_VARIABLES_MAX: usize = 100;

/// Voice bots per site, and listen-only streams per site.
pub const STREAMS_MAX: usize = 100;

/// `fields` or `parameters` per bot or stream. A bot's fields are stored with the call.
pub const STREAM_VARIABLES_MAX: usize = 16;

pub const FLOW_STEPS_MAX: usize = 64;

/// Lookups per site. Each may hold a connection and cache a few hundred responses.
pub const LOOKUPS_MAX: usize = 16;

/// Secure DTMF inputs that agents can request, per site. Agents select one with a single digit.
pub const SECURE_DTMF_INPUTS_MAX: usize = 9;

/// Size of a CA bundle, which is stored in the site.
pub const CA_BUNDLE_BYTES_MAX: usize = 16 << 10;

/// Size of a phone template and of its output. Typical phone configurations are a few kilobytes.
pub const PHONE_FILE_BYTES: usize = 256 << 10;

/// Entries in one phone's phonebook, matching the capacity of common desk phones. Further entries are dropped with a
/// warning.
pub const PHONEBOOK_ENTRIES: usize = 1_000;

/// Extra output bytes and execution fuel that a template is allowed per phonebook entry, so that a large phonebook
/// cannot break provisioning.
pub const PHONEBOOK_ENTRY_BUDGET: usize = 1_024;

/// Execution fuel for a phone template: a few milliseconds.
pub const TEMPLATE_FUEL: u64 = 100_000;

/// Nesting depth of loops and conditionals in a phone template.
pub const TEMPLATE_DEPTH: usize = 50;

/// Largest WAV file that is stored unchanged; a larger one is transcoded to 8 kHz mono. Lowering
/// this changes blob ids, so an unchanged site would show a diff.
pub const VERBATIM_WAV_BYTES_MAX: usize = 32 << 20;

/// Total stored size of a site's audio: four and a half hours at 16 kB/s. A compressed file that would exceed it is
/// rejected.
pub const SITE_AUDIO_BYTES_MAX: usize = 256 << 20;

/// Extensions per import. Their secrets are replicated in a single log entry.
pub const EXTENSION_IMPORT_ROWS_MAX: usize = 20_000;

/// Parking slots per site. Each call to a slot scans the active calls.
pub const PARKING_SLOTS_MAX: usize = 1_000;

/// Conference rooms per site. Each new call scans them.
pub const ROOMS_MAX: usize = 100;

/// Entries in a range such as `1001-1020`.
pub const RANGE_MAX: usize = 20_000;

/// Limit for each of a site's queues, agents, numbers, trunks and routes.
pub const ENTRIES_MAX: usize = 20_000;

pub const WEIGHT_MAX: u32 = 1_000;

/// Highest CPS limit for a trunk, since the state stores the call start times of the last second.
pub const TRUNK_CPS_MAX: u64 = 1_000;

/// Maximum CDR retention: a century.
pub const RECORDS_DAYS_MAX: u64 = 36_500;

pub const ACCOUNT_PASSWORD_CHARS_MAX: usize = 128;

/// Size of an API key or token, matching the header limit of web servers.
pub const API_TOKEN_BYTES: usize = 8_192;

/// TURN URIs per site. Browsers allocate a relay on each for every call.
pub const TURN_URLS_MAX: usize = 8;

pub const REALM_CHARS_MAX: usize = 128;

/// Length of the agent whisper announcement, during which the caller keeps waiting.
pub const AGENT_ANNOUNCEMENT_MS_MAX: u64 = 10_000;

/// Web origins that a site may allow for browser phones.
pub const ORIGINS_MAX: usize = 64;

pub const CRM_SYNCS_MAX: usize = 16;

pub const SKILLS_PER_AGENT_MAX: usize = 64;

/// Business hours time ranges per day.
pub const SPANS_PER_DAY_MAX: usize = 8;

/// Holidays per schedule.
pub const HOLIDAYS_MAX: usize = 1_000;

/// Years ahead for which recurring holidays are expanded. This allows about 80 holidays a year within [`HOLIDAYS_MAX`].
pub const HOLIDAY_YEARS_AHEAD: i16 = 10;

/// Size of an iCalendar file, checked before parsing.
pub const CALENDAR_BYTES_MAX: usize = 2 << 20;

/// Shared outcomes, and outcomes per client. A longer list would be unusable for agents.
pub const OUTCOMES_MAX: usize = 200;

/// Nesting depth of a `/`-separated outcome.
pub const OUTCOME_LEVELS_MAX: usize = 3;

pub const AGENT_SCRIPT_STEPS_MAX: usize = 100;

/// Choices per agent script step.
pub const AGENT_SCRIPT_CHOICES_MAX: usize = 10;

/// Length of the text of an agent script step.
pub const AGENT_SCRIPT_TEXT_BYTES_MAX: usize = 2_000;

/// FAQ entries per site. Each node holds an ordered index of their words in memory.
pub const FAQ_MAX: usize = 10_000;

/// Total size of the FAQ texts, which are stored as a file on every node.
pub const FAQ_BYTES_MAX: usize = 8 << 20;

/// Length of a screen pop URL.
pub const POP_URL_BYTES_MAX: usize = 1_000;

pub const CLIENTS_MAX: usize = 1_000;

/// E-mail recipients per report.
pub const REPORT_RECIPIENTS_MAX: usize = 20;

pub const PRICES_MAX: usize = 100;

/// Lines of an address or footer on a statement; more would crowd out the charges.
pub const STATEMENT_LINES_MAX: usize = 10;

pub const STATEMENT_LINE_CHARS_MAX: usize = 200;

/// Minimum CDR retention if statements are sent: the longest month, plus time for another node to take over an
/// unfinished run.
pub const STATEMENT_RECORDS_DAYS: u32 = 35;

pub const WEBHOOKS_MAX: usize = 32;

/// Objects that a client administrator may have in a section, so that one client cannot exhaust the site's limit.
pub const CLIENT_OBJECTS_MAX: [(&str, usize); 3] = [("webhook", 2), ("script", 50), ("scorecard", 20)];

/// Event types per webhook.
pub const WEBHOOK_EVENTS_MAX: usize = 64;

pub const WEBHOOK_URL_BYTES: usize = 1_024;

/// External CRMs per site.
pub const CRMS_MAX: usize = 100;

/// Size of each text file in a language directory. The rules are stored in the site.
pub const LANGUAGE_FILE_BYTES_MAX: usize = 64 << 10;

pub const CUSTOMER_SEGMENTS_MAX: usize = 50;

pub const CUSTOMER_VALUES_MAX: usize = 30;

/// Length of an offer, which agents must read at a glance.
pub const OFFER_CHARS_MAX: usize = 200;

/// Length of a dial pattern, which is interpreted for every outbound call.
pub const DIAL_PATTERN_BYTES_MAX: usize = 128;

/// Pairs of a route pattern and an extension, each of which is stored in the site.
pub const ROUTE_MEMBERS_MAX: usize = 100_000;
