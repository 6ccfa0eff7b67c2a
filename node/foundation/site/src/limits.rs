//! The limits of this crate, each with its reason, beside those that the daemon shares.

pub use strowger_platform::limits::*;

/// Campaigns that a site may have; more are refused. The leader looks at all customers for one after the other.
pub const CAMPAIGNS_MAX: usize = 200;

/// Campaigns up to which a scoped supervisor may create more, so that one client cannot exhaust the site's limit.
pub const SCOPED_CAMPAIGNS_MAX: usize = 20;

pub const KINDS_MAX: usize = 100;

/// Bytes of the name of a kind: ids that the exchange gives to records begin with it.
pub const KIND_BYTES_MAX: usize = 48;

pub const FIELD_CHOICES_MAX: usize = 200;

/// Letters of the question for a missing field; agents read it at a glance.
pub const ASK_LETTERS_MAX: usize = 200;

pub const SITE_TEXT_BYTES_MAX: usize = 4 << 20;

/// Mistakes of a site file that are told at once; the others follow when these are corrected.
pub const SITE_MISTAKES_MAX: usize = 100;

/// Menus and flows of a site; more are refused. Each way through them is followed when the site is
/// applied.
pub const SCRIPTS_MAX: usize = 500;

/// Values that the flows of a site may set; more are refused. The row of a call has them.
pub const VALUES_MAX: usize = 100;

/// Voice bots of a site, and its listen-only streams.
pub const STREAMS_MAX: usize = 100;

/// `fields` or `parameters` of each. A bot's fields are stored with the call.
pub const STREAM_VARIABLES_MAX: usize = 16;

pub const FLOW_STEPS_MAX: usize = 64;

/// Places where the flows of a site may look something up; more are refused. Each may keep a connection
/// and some hundred answers.
pub const LOOK_UPS_MAX: usize = 16;

/// Secret digits for which the agents of a site can ask; more are refused. Agents choose one by its digit.
pub const SECRETS_MAX: usize = 9;

/// Bytes of the certificates that a look-up may name; more are refused. They are part of the site.
pub const AUTHORITY_BYTES_MAX: usize = 16 << 10;

/// Bytes of a template for phones, and of the file it makes; larger ones are refused. Settings of
/// phones have some thousand bytes.
pub const PHONE_FILE_BYTES: usize = 256 << 10;

/// Entries in one phone's phonebook, which is what common desk phones store. Further ones are left out, with a warning.
pub const PHONEBOOK_ENTRIES: usize = 1_000;

/// The output bytes and fuel that a template gains per phonebook entry, so that no phonebook breaks provisioning.
pub const PHONEBOOK_ENTRY_BUDGET: usize = 1_024;

/// Work that a template for phones may do: some milliseconds.
pub const TEMPLATE_FUEL: u64 = 100_000;

/// Loops and conditions within each other in a template for phones.
pub const TEMPLATE_DEPTH: usize = 50;

/// Largest WAV file that is stored unchanged; a larger one is transcoded to 8 kHz mono. Lowering
/// this changes blob ids, so an unchanged site would show a diff.
pub const VERBATIM_WAV_BYTES_MAX: usize = 32 << 20;

/// Bytes of all sounds of one site, as the nodes store them; a compressed one that does not fit beside
/// the others is refused. At 16 kB a second these are four and a half hours.
pub const SITE_SOUNDS_BYTES_MAX: usize = 256 << 20;

/// Extensions in one import; more are refused. Their secrets travel in one log entry.
pub const EXTENSION_IMPORT_ROWS_MAX: usize = 20_000;

/// Parking places of one site; more are refused. Each phone that dials one looks through the calls.
pub const PARKING_PLACES_MAX: usize = 1_000;

/// Conference rooms of one site; more are refused. Each new call looks through them.
pub const ROOMS_MAX: usize = 100;

/// Entries of one range such as `1001-1020`; more are refused.
pub const RANGE_MAX: usize = 20_000;

/// Queues, agents, numbers, trunks and routes of one site, each.
pub const ENTRIES_MAX: usize = 20_000;

pub const WEIGHT_MAX: u32 = 1_000;

/// Largest limit of calls per second for a trunk: the state stores the start times of the last
/// second.
pub const TRUNK_CPS_MAX: u64 = 1_000;

/// Longest time for which call records may be kept, days: a century.
pub const RECORDS_DAYS_MAX: u64 = 36_500;

pub const ACCOUNT_PASSWORD_LETTERS_MAX: usize = 128;

/// Size of an API key or token, as web servers limit a header; longer ones are refused.
pub const API_TOKEN_BYTES: usize = 8_192;

/// TURN URIs of a site. Browsers allocate a relay at each for every call; more are refused.
pub const TURN_URLS_MAX: usize = 8;

pub const REALM_LETTERS_MAX: usize = 128;

/// Length in ms of the announcement that an agent hears before being connected to the caller. A
/// longer one is refused, since the caller waits for its end.
pub const AGENT_ANNOUNCEMENT_MS_MAX: u64 = 10_000;

/// Hosts of web pages that a site may name for browsers as phones.
pub const ORIGINS_MAX: usize = 64;

pub const COPIES_MAX: usize = 16;

pub const SKILLS_PER_AGENT_MAX: usize = 64;

/// Spans of opening hours on one day; more are refused with their line.
pub const SPANS_PER_DAY_MAX: usize = 8;

/// Holidays of one of the hours; more are refused with their line.
pub const HOLIDAYS_MAX: usize = 1_000;

/// Years ahead for which recurring holidays are expanded. About 80 days a year then fit [`HOLIDAYS_MAX`].
pub const HOLIDAY_YEARS_AHEAD: i16 = 10;

/// Bytes of an iCalendar file; a larger one is refused unparsed.
pub const CALENDAR_BYTES_MAX: usize = 2 << 20;

/// Shared outcomes, and those of one client; more are refused. Nobody finds the right one among more.
pub const OUTCOMES_MAX: usize = 200;

/// Levels of an outcome, with `/` between them.
pub const OUTCOME_LEVELS_MAX: usize = 3;

pub const GUIDE_STEPS_MAX: usize = 100;

/// Answers that lead on from one of its steps; more are refused.
pub const GUIDE_CHOICES_MAX: usize = 10;

/// Bytes of what the agent says in one step; a longer text is refused.
pub const GUIDE_TEXT_BYTES_MAX: usize = 2_000;

/// Usual questions of a site; more are refused. Each node keeps their words in memory, in their order.
pub const FAQ_MAX: usize = 10_000;

/// Bytes of all their texts together; more are refused. They are a file on every node.
pub const FAQ_BYTES_MAX: usize = 8 << 20;

/// Bytes of the address of another program's page; a longer one is refused.
pub const POP_BYTES_MAX: usize = 1_000;

pub const CLIENTS_MAX: usize = 1_000;

/// Addresses that get one report by e-mail; more are refused.
pub const REPORT_READERS_MAX: usize = 20;

pub const PRICES_MAX: usize = 100;

/// Lines of an address or footer on a statement; more would crowd out the charges.
pub const STATEMENT_LINES_MAX: usize = 10;

pub const STATEMENT_LINE_LETTERS_MAX: usize = 200;

/// Days for which call records have to be kept where statements are sent: the longest month, and the time in
/// which a node goes on that another one has left.
pub const STATEMENT_RECORDS_DAYS: u32 = 35;

/// Addresses to which a site may have its events sent; more are refused.
pub const WEBHOOKS_MAX: usize = 32;

/// Objects that a client administrator may have in a section, so that one client cannot exhaust the site's limit.
pub const CLIENT_OBJECTS_MAX: [(&str, usize); 3] = [("webhook", 2), ("script", 50), ("scorecard", 20)];

/// Types of events that one of them may name; more are refused.
pub const WEBHOOK_EVENTS_MAX: usize = 64;

pub const WEBHOOK_URL_BYTES: usize = 1_024;

/// Companies' own systems with customers that a site may name; more are refused.
pub const CRMS_MAX: usize = 100;

/// Bytes of each text in a folder of words; a larger one is refused. The rules are part of the site.
pub const WORD_FILE_BYTES_MAX: usize = 64 << 10;

pub const CUSTOMER_SEGMENTS_MAX: usize = 50;

pub const CUSTOMER_VALUES_MAX: usize = 30;

/// Letters of an offer; agents read it at a glance.
pub const OFFER_LETTERS_MAX: usize = 200;

/// Length of a dial pattern, which is interpreted for every outbound call.
pub const DIAL_PATTERN_BYTES_MAX: usize = 128;

/// Pairs of a route pattern and an extension, each of which is stored in the site.
pub const ROUTE_MEMBERS_MAX: usize = 100_000;
