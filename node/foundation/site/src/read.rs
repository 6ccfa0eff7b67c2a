//! Reads the sections of a site file in dependency order: an object must be read before another section references it.

use std::collections::BTreeMap;
use std::rc::Rc;

use strowger_audio::speech::tts::static_prompts::Synthesizer;
use strowger_formats::table::pbx::User;
use strowger_model::ids::{BlobId, Extension, SpeechId, TenantId};
use strowger_model::ivr::spoken_value::ValueKind;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{AfterHoursAction, ExtensionSpec, NumberSpec, Script, Site, Target};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::acd::NameRefs;
use super::device::expand_contact;
use super::errors::{ErrorCollector, SiteErrors};
use super::global::{MONITORING, parse_digest_algorithms, parse_domain, parse_service_addresses};
use super::keys::{ExtensionKey, GlobalKey, NumberKey, check, read_into};
pub(super) use super::naming::{
    bounded_line, check_limit, check_name, check_reference, duplicate, expand_names, insert_unique, invalid_value,
    normalize_number, parse_email_address, parse_value, read_label, read_name, too_many, validate_name, value_error,
};
use super::{
    ParsedSite, bind, call_limits, client, desktop, display, emergency, encryption, hours, import, language, mailbox,
    numbering_plan, recording, script, tables, tts, typos, users,
};
use crate::limits;

pub(super) const CLUSTER: &[GlobalKey] = &[
    GlobalKey::texts(
        "service_addresses",
        "[\"192.0.2.10\", \"192.0.2.20\"]",
        "floating IPs that phones and trunks connect to: unused addresses in your network, which \
         move between nodes",
        |_, site, texts| {
            site.service_addresses = parse_service_addresses(&texts)?;
            Ok(())
        },
    )
    .since(1)
    .details(
        "Configure them only here, never on an interface. A floating IP is rejected if it is a node's own, a \
         broadcast address, outside the nodes' subnets or in use. For IPv6, list one address for each IPv4 \
         address, in the same order: each pair moves together, so its node can bridge the two families. Calls \
         between an unpaired IPv4 address and IPv6-only phones have no audio, and `site check` warns about this. A \
         node without IPv6 serves IPv4 and raises an alarm. IPv6-only sites work, but link-local addresses do not. \
         Provisioned phones get the IPv4 addresses.",
    )
    .required(),
    GlobalKey::enumeration(
        "takeover",
        "\"address\"",
        "failover mode: `address` moves the service address within a subnet, `routed` moves it by BGP \
         or an address hook, `reinvite` redirects phones to another service address",
        |site| site,
    )
    .since(1)
    .details(
        "With `routed`, the addresses lie outside every node's subnets, the holder puts them on `lo`, and calls \
         fail over as with floating IPs, including TLS and browser calls; see [multiple \
         sites](../operations/multi-site.md). With `reinvite`, the default of `strowger site new`, list the nodes' \
         own addresses. Each node declines those that its machine lacks (event `address.barred`), so restart it \
         after giving the machine another address. A failed node's address stays unserved, so give phones and \
         trunks all of them, through DNS SRV or multiple proxies. There is no failback in this mode.",
    ),
    super::global::ROUTED_NETWORKS,
    GlobalKey::custom(
        "preferred_zones",
        "{\"192.0.2.10\" = \"north\"}",
        "the [zone](../operations/multi-site.md#zones-and-failback) to which a service address fails back",
        |_, site, section| super::zones::read(site, section),
    )
    .since(3)
    .details(
        "An address returns once a node in that zone has been up, undrained and able to hold it for `failback_s`. \
         Connected, held, queued and IVR calls move with it. While a call is ringing, it waits up to 30 s for a \
         moment without one; then the phones ring again. It waits for the end of emergency calls, faxes, and calls \
         that a pickup or attended transfer has joined with a call at another of the holder's addresses. It also \
         waits for campaign and callback attempts, while new ones use the other addresses; with a single address, \
         the dialer pauses instead, for at most two minutes in ten. Load balancing never moves an address into or \
         out of its preferred zone, and a drain keeps it there if another node of the zone can hold it. Addresses \
         that move together share one preference.",
    )
    .display_with(|site| {
        let zones = site.preferred_zones.iter();
        display::list(zones.map(|(address, zone)| format!("{address}={zone}")))
    }),
    GlobalKey::seconds(
        "failback_s",
        "60",
        1..=86_400,
        "hold-down: how long the preferred zone must be available before a failback; 60 by default",
        |site| &mut site.failback_ms,
    )
    .since(3)
    .details(
        "`strowger cluster show` lists pending failbacks. To postpone one, drain the returning nodes or raise this \
         value, which restarts the timer. If the zone repeatedly fails to serve an address that it holds, as with \
         a flapping link, the hold-down doubles each time, up to 64-fold. Six hours without such a failure reset \
         it.",
    ),
];

pub(super) const TENANT: &[GlobalKey] = &[
    GlobalKey::manual("name", "\"demo\"", "tenant (company) name; it cannot be changed later").since(1).required(),
    GlobalKey::bound(
        "domain",
        "\"example.invalid\"",
        "SIP domain, which phones can use as their server",
        |site| bind::parsed(&mut site.domain, |text| parse_domain(&text)),
    ).since(1)
    .details("Changing it preserves the passwords, but the old name must resolve while phones use it.")
    .required(),
    GlobalKey::texts(
        "digest",
        "[\"SHA-256\", \"MD5\"]",
        "digest authentication algorithms, in the order offered; many phones support only MD5 and \
         reject multiple challenges",
        |_, site, texts| {
            site.digest = parse_digest_algorithms(&texts)?;
            Ok(())
        },
    ).since(1)
    .details(
        "If all your phones support SHA-256 (RFC 7616, RFC 8760), list it first or alone. Trunks and static \
         devices are identified by their source address or carrier registration. Anyone else gets 401 when \
         dialling a number that is not `public`, or when From names the cluster's domain or address. Unknown \
         accounts are challenged too, which prevents enumeration. The credentials determine the account, so From \
         may be `anonymous`, and provisioned phones authenticate as `phone-MAC`. The digest `uri` must match the \
         Request-URI, or the response is 400; the port, parameters, scheme, an omitted user and the choice of \
         cluster address or domain are ignored. A nonce is valid for five minutes, for one node and client \
         address, and is otherwise challenged again with `stale=true`. Each `nc`, or nonce without `qop`, is \
         accepted once, and only the latest 65,536 used nonces stay valid.",
    )
    .display_with(|site| display::list(site.digest.iter().map(|algorithm| algorithm.as_str()))),
    GlobalKey::bound(
        "timezone",
        "\"Asia/Shanghai\"",
        "IANA time zone for business hours and reports",
        |site| bind::parsed(&mut site.timezone, hours::parse_time_zone),
    ).since(1),
    GlobalKey::number(
        "cdr_retention_days",
        "180",
        1..=limits::RECORDS_DAYS_MAX,
        "CDR retention period",
        |site| &mut site.records_days,
    ).since(1)
    .details(
        "It also covers closed conversations with their attachments, the audit log and [other data](retention.md), \
         but a customer's contact history outlives the CDRs. Expired rows are deleted within minutes and are \
         absent from later backups, but remnants may stay on disk for weeks. After an outage or a clock jump, \
         expiry lags behind the date.",
    ),
    GlobalKey::number(
        "attempts_per_week",
        "7",
        1..=strowger_model::limits::ATTEMPTS_PER_WEEK_MAX,
        "maximum [attempts per person](../concepts/leads.md#contact-rules) within seven days, across all campaigns; unlimited by default",
        |site| &mut site.records.attempts_per_week,
    ).since(3),
    numbering_plan::COUNTRY,
    numbering_plan::AREA,
    numbering_plan::TRUNK_PREFIX,
    numbering_plan::INTERNATIONAL_PREFIX,
    emergency::EMERGENCY,
    emergency::LOCAL_EMERGENCY,
    GlobalKey::seconds(
        "max_call_s",
        "14400",
        0..=604_800,
        "maximum call duration, except for emergency calls; 0 = unlimited",
        |site| &mut site.max_call_ms,
    ).since(2)
    .details(
        "A warning tone plays 30 s before the end. The time counts from when each party was answered, including IVR, \
         queue and hold, and a transfer does not restart it. Conference parties are disconnected individually, \
         without a tone. A new or lower limit applies to new calls. Emergency callbacks are exempt too.",
    ),
    GlobalKey::enumeration(
        "failed_transfer",
        "\"voicemail\"",
        "whether an unanswered blind transfer first recalls the transferor, or goes to the target's voicemail",
        |site| &mut site.failed_transfer,
    ).since(3)
    .details(
        "A blind transfer fails if the target is busy, declines or does not answer within 30 s. With `recall`, the \
         caller returns, ringing the transferor's phone if it has hung up. If that goes unanswered, a queue caller is \
         requeued ahead of later arrivals; other callers reach the target's voicemail, else the transferor's, else an \
         announcement. With `voicemail`, a target's box answers instead of the recall, as for a direct call.",
    ),
    GlobalKey::seconds(
        "hold_reminder_s",
        "30",
        0..=3_600,
        "interval of the reminder tone for a user who keeps a call on hold; 0 = off",
        |site| &mut site.hold_reminder_ms,
    )
    .since(4)
    .details(
        "It is played when the call is held from the desktop or the API. A phone that holds with its own key accepts no \
         audio, so provisioning enables the phone's own reminder instead, where it has one.",
    )
    .display_with(|site| (site.hold_reminder_ms.unwrap_or(strowger_model::limits::HOLD_REMINDER_MS) / 1_000).to_string()),
    tts::VOICE,
    GlobalKey::audio(
        "music",
        "\"hold.wav\"",
        "music on hold for non-queue calls; defaults to that of the first queue, by name, that has music",
        |site| &mut site.music,
    ).since(1)
    .details(
        "Like every audio key, it takes WAV (PCM of 8 to 32 bits, float, G.711, MS and IMA ADPCM or GSM/WAV49, also \
         when written to a pipe), AIFF (PCM, float or G.711), M4A (mono or stereo AAC-LC, or ALAC), Ogg (Vorbis or \
         Opus), FLAC or MP3, identified by content. Asterisk's headerless formats are identified by extension: \
         `.ulaw`, `.ul`, `.ulw`, `.mu` and `.pcm` are µ-law; `.alaw`, `.al` and `.alw` are A-law; `.sln` and `.slin` \
         are 16-bit little-endian PCM at 8 kHz, and `.sln12` to `.sln192` at the rate in the name; `.g722` is G.722, \
         and `.gsm` is GSM 06.10. Convert anything else, such as G.729, HE-AAC, WMA or WebM. Music loops without a \
         gap, except that AAC, ADPCM and GSM keep their encoder padding. A file may last 30 minutes, or 10 s for \
         `agent_announcement`. A site's files may total 128 MiB as uploaded, which is 12 minutes of CD-quality WAV or \
         eleven times that at 8 kHz mono, and its audio 256 MiB as stored. PCM and G.711 WAV files of up to 32 MiB \
         are stored unchanged. Other audio is stored as 8 kHz WAV, at 55 MiB per hour, and `strowger site show --to \
         DIR` writes that WAV under the original name.",
    ),
    MONITORING,
    recording::DAYS,
    recording::NOTICE,
    recording::OPT_OUT_KEY,
    mailbox::DAYS,
    mailbox::OPERATOR,
    encryption::ORIGINS,
    encryption::EMBED_ORIGINS,
];

pub(super) const EXTENSION: &[ExtensionKey] = &[
    ExtensionKey::manual("range", "\"1001-1020\"", "extension number or range; passwords are generated").since(1),
    ExtensionKey::manual(
        "file",
        "\"users.csv\"",
        "CSV file or workbook with `extension`, `password` and \
         [optional columns](site/extension.md). An empty password keeps the current one or generates one",
    )
    .since(1)
    .details(
        "To add an extension, add a row such as `1021,PASSWORD,Anna Meyer`. Every apply restores the passwords that \
         the file lists, except those that `strowger extension reset-password` has replaced.",
    )
    .alternative_to("range"),
    users::NAME,
    users::CALLER_ID,
    emergency::CALLER_ID,
    super::paging::INTERCOM,
    super::script::attendant::EXTENSION_DIRECT_DIAL,
    super::script::attendant::DIRECTORY_NAME,
    super::contact::UNLISTED,
    ExtensionKey::text(
        "contact",
        "\"sip:{id}@192.0.2.60:5080\"",
        "SIP URI of a static device, which has no registration or password; `{id}` expands to the extension",
        |_, extension, text| {
            extension.contact = Some(text.value);
            extension.calls_out = None;
            extension.limits.is_exempt = true;
            Ok(())
        },
    )
    .since(1)
    .display_with(|extension| display::optional(extension.contact.as_ref())),
    ExtensionKey::number(
        "qualify_s",
        "30",
        0..=3_600,
        "qualify (SIP OPTIONS) interval; 0 = off. By default, only signed-in agents' phones are qualified",
        |extension| &mut extension.qualify_s,
    )
    .since(1)
    .details(
        "Signed-in agents' phones are probed every 4 s by default. Two missed probes, or a 503 or no response to an \
         offered call, put the agent in `no_phone`. Offers resume when the phone responds.",
    )
    .display_with(|extension| match extension.qualify_s {
        Some(seconds) => seconds.to_string(),
        None => "usual".to_owned(),
    }),
    ExtensionKey::number(
        "calls_out",
        "4",
        0..=100_000,
        "maximum concurrent outbound calls, excluding emergency calls; static devices are unlimited by default",
        |extension| &mut extension.calls_out,
    )
    .since(1)
    .details(
        "0 bars them. Forwarded and transferred parties count until they hang up, but queue callbacks do not. \
         Excess calls get 403 with Q.850 cause 29, and `strowger site check` warns if one extension could fill a \
         trunk. Except for static devices, an extension is also limited to 100 live calls (403, cause 47) and 4 \
         queue calls, waiting or answered (403, cause 63). Each node accepts a burst of 100 calls from it and \
         then 2 per second (503), unless it is in the node file's `trusted_sources`. Even then, its calls and \
         ringing legs may use only a quarter of a node's RTP ports, which is under 100 calls with a low open-file \
         limit. See also [SW0304](../errors/SW0304.md).",
    )
    .display_with(|extension| match extension.calls_out {
        Some(calls) => calls.to_string(),
        None => "no limit".to_owned(),
    }),
    ExtensionKey::custom(
        "call_waiting",
        "true",
        "call waiting. When off, a second call gets busy or follows call forwarding on busy",
        |_, extension, section| {
            if let Some(is_enabled) = section.flag("call_waiting")? {
                extension.one_call = !is_enabled;
            }
            Ok(())
        },
    )
    .since(1)
    .display_with(|extension| (!extension.one_call).to_string()),
    ExtensionKey::bound(
        "pickup",
        "\"office\"",
        "pickup group: only its members can pick up each other's calls, with `*8`. Without a \
         group, any extension can, with `*8` and the extension number",
        |extension| bind::checked(&mut extension.pickup, validate_name),
    )
    .since(1)
    .details(
        "`*8` answers the group's longest-ringing call, which must have rung for a second. The other phones show it \
         as answered elsewhere, and the CDR and the `call.picked_up` event identify who answered. A queue call that \
         rings at an agent can be picked up too: the queue counts an answer, and that agent misses nothing. An agent \
         who picks it up gets the call's statistics and wrap-up, without the whisper announcement. Callback offers \
         cannot be picked up, nor can a queue call by an extension or agent that works only for other clients.",
    ),
    recording::EXTENSION,
    encryption::EXTENSION,
];

pub(super) const NUMBER: &[NumberKey] = &[
    NumberKey::manual("number", "\"4008\"", "internal number, or DID as sent by the carrier").since(1),
    NumberKey::manual(
        "range",
        "\"4100-4199\"",
        "range of numbers with the same target, in which `{id}` expands to the number. Numbers \
         defined in other sections are skipped",
    )
    .since(1)
    .alternative_to("number"),
    NumberKey::manual(
        "target",
        "\"queue:main\"",
        "destination: `queue:NAME`, `extension:NUMBER`, `ring_group:NAME`, `menu:NAME`, \
         `flow:NAME`, `mailbox:NAME`, `fax:NAME`, or `outside:NUMBER` via an outbound route",
    )
    .since(1)
    .details(
        "You pay for calls to an `outside:` target, even those of guests, and they count towards a calling \
         extension's `calls_out`. The trunk's `caller_id` applies; for external callers, its `strip` and \
         `prepend` operate on the number that they dialled.",
    )
    .required()
    .display_with(|number| number.target.to_string()),
    NumberKey::flag(
        "public",
        "true",
        "whether to accept guest calls (unauthenticated and not from a trunk)",
        |number| &mut number.public,
    )
    .since(1)
    .details(
        "Calls from a trunk do not need it. \
         An IPv4 address or IPv6 /64 may have 5 concurrent calls cluster-wide, and a burst of 20, then one every 2 \
         s. A node accepts a burst of 200, of which 50 are reserved for new sources, then 2 a second. Guests may \
         use 10% of a service address's RTP ports. The excess gets 503, and an INVITE over 4,096 bytes gets 513. \
         Rejections count only in `strowger_refused_total`, without a CDR or log line. Because spoofed UDP could \
         exhaust these rates, a UDP caller that exceeds them gets a 302 with `;proof=…`; following it proves the \
         address, and draws on a separate, equal quota. A queue takes 50 guests, and at most half of `max_length`; \
         the rest go to `overflow` or are hung up. It serves authenticated callers before guests of equal \
         priority, until a guest has waited `age_max_s`. Guests become eligible once they send RTP, RTCP or DTMF. \
         Silent ones are offered one at a time per queue, after 2 s, to agents that no other caller can use. The \
         rest are dropped after 20 s, except the next in line while an agent is Ready. They get a CDR with Q.850 \
         cause 102, count as `no_sound`, and are not listed as abandoned. These queue rules exempt the node's own \
         machine, so that SIPp works there.",
    ),
    NumberKey::text(
        "greeting",
        "\"hello.wav\"",
        "greeting played on entering the queue; stops when an agent answers",
        |reader, number, text| {
            if !matches!(number.target, Target::Queue(_)) {
                let next = "remove it, or route the number to a queue";
                return Err(invalid_value(&text, "allowed: a greeting requires a queue target", next));
            }
            number.greeting = Some(reader.audio(&text)?);
            Ok(())
        },
    )
    .since(1)
    .display_with(|number| display::audio_hash(number.greeting.as_ref())),
    NumberKey::text(
        "hours",
        "\"office\"",
        "business hours (`[[hours]]`); `after_hours` applies outside them",
        |reader, number, text| {
            let announce = AfterHoursAction::Announce(Default::default());
            number.hours = Some((reader.hours_named(&text)?, announce));
            Ok(())
        },
    )
    .since(1)
    .display_with(|number| display::optional(number.hours.as_ref().map(|(hours, _)| hours))),
    hours::LANGUAGE,
    hours::CLOSED,
    super::ringing::NUMBER_ALERT_INFO,
    super::ringing::NUMBER_NAME_PREFIX,
    recording::NUMBER,
    client::NUMBER,
    super::carrier_cost::NUMBER,
];

pub(super) struct SiteReader<'a> {
    pub(super) attachments: &'a BTreeMap<String, Vec<u8>>,
    /// Prompt set sources, by language.
    pub(super) languages: BTreeMap<String, Rc<language::PromptSetSource>>,
    /// The languages and value kinds whose prompts are already prepared.
    pub(super) prepared_prompts: Vec<(String, ValueKind)>,
    pub(super) synthesizer: &'a dyn Synthesizer,
    pub(super) voice: Option<String>,
    /// The audio of the texts synthesised so far.
    pub(super) tts_cache: BTreeMap<SpeechId, BlobId>,
    /// Audio already loaded, with its duration in ms, by path.
    pub(super) audio_cache: BTreeMap<String, (BlobId, u64)>,
    pub(super) parsed: ParsedSite,
    pub(super) errors: ErrorCollector,
    /// References that can be checked only once the whole site is read.
    pub(super) refs: NameRefs,
    /// Queues referenced by other queues' exit targets.
    pub(super) exit_queues: Vec<Located<String>>,
    /// Forward declarations of ring groups, which other sections may reference before they are read.
    pub(super) groups: Vec<Located<String>>,
    /// Forward declarations of menus and flows.
    pub(super) scripts: Vec<Located<Script>>,
    /// Forward declarations of mailboxes.
    pub(super) mailboxes: Vec<String>,
    /// The tenant's `voicemail_operator`, until it can be resolved.
    pub(super) voicemail_operator: Option<Located<String>>,
    /// Forward declarations of fax lines.
    pub(super) faxes: Vec<Located<String>>,
    /// The extensions' outbound caller IDs.
    pub(super) caller_ids: Vec<Located<String>>,
    /// Screen pop URLs, whose placeholders may name variables of flows.
    pub(super) pop_urls: Vec<Located<String>>,
    /// Outcomes referenced by client prices.
    pub(super) priced_outcomes: Vec<Located<String>>,
    /// Agent scripts with their owning clients.
    pub(super) script_owners: Vec<(String, Located<String>)>,
    /// Clients that set no `sl_s`.
    pub(super) default_thresholds: Vec<String>,
}

/// Reads a whole site, continuing past errors. A misspelt section name is reported alone, without the unknown-reference
/// errors that it would cause.
pub(super) fn read_site(
    mut root: Section<'_, '_>,
    attachments: &BTreeMap<String, Vec<u8>>,
    imported: &import::ImportedExtensions,
    synthesizer: &dyn Synthesizer,
) -> Result<ParsedSite, SiteErrors> {
    let location = root.location();
    let cluster = root.section("cluster")?;
    let tenant = root.section("tenant")?;
    let mut sections = |key| section_list(&mut root, key);
    let (extensions, numbers) = (sections("extension")?, sections("number")?);
    let (queues, agents) = (sections("queue")?, sections("agent")?);
    let (skills, teams, pauses) = (sections("skill")?, sections("team")?, sections("pause")?);
    let (trunks, routes, tiers) = (sections("trunk")?, sections("route")?, sections("tier")?);
    let (hours, holidays) = (sections("hours")?, sections("holiday")?);
    let (phone_models, ring_groups) = (sections("phone_model")?, sections("ring_group")?);
    let (parks, rooms, pages) = (sections("park")?, sections("room")?, sections("page")?);
    let (menus, flows, lookups) = (sections("menu")?, sections("flow")?, sections("lookup")?);
    let (mailboxes, flow_tests) = (sections("mailbox")?, sections("flow_test")?);
    let (targets, canaries) = (sections("target")?, sections("canary")?);
    let languages = sections("language")?;
    let (scorecards, sampling) = (sections("scorecard")?, sections("sampling")?);
    let (chats, networks) = (sections("chat")?, sections("network")?);
    let faxes = sections("fax")?;
    let (bots, streams) = (sections("bot")?, sections("stream")?);
    let (outcomes, agent_scripts) = (sections("outcome")?, sections("script")?);
    let (faq, cities, secrets) = (sections("faq")?, sections("city")?, sections("secure_dtmf")?);
    let (crm_syncs, rates, crms) = (sections("crm_sync")?, sections("rate")?, sections("crm")?);
    let sms = sections("sms")?;
    let (transcription, keywords) = (sections("transcription")?, sections("keyword")?);
    let role_mappings = sections("role_mapping")?;
    let (summaries, translations) = (sections("summary")?, sections("translation")?);
    let (training, stations) = (sections("training")?, sections("station")?);
    let (emails, connectors) = (sections("email")?, sections("connector")?);
    let (credentials, turn) = (sections("credential")?, sections("turn")?);
    let (fields, kinds, cases) = (sections("field")?, sections("record_type")?, sections("case")?);
    let (values, segments) = (sections("computed_value")?, sections("segment")?);
    let (campaigns, contacts) = (sections("campaign")?, sections("contact")?);
    let (clients, reports, webhooks) = (sections("client")?, sections("report")?, sections("webhook")?);
    let saved_reports = sections("saved_report")?;
    let provisioning = root.section("provisioning")?;
    let (codes, privacy) = (root.section("feature_codes")?, root.section("privacy")?);
    let (public, web) = (root.section("nat")?, root.section("web")?);
    root.finish()?;

    let mut reader = SiteReader {
        attachments,
        languages: language::built_in_prompt_sets(),
        prepared_prompts: Vec::new(),
        synthesizer,
        voice: None,
        tts_cache: BTreeMap::new(),
        audio_cache: BTreeMap::new(),
        parsed: ParsedSite::default(),
        errors: ErrorCollector::default(),
        refs: NameRefs::default(),
        exit_queues: Vec::new(),
        groups: ring_groups.iter().filter_map(name_of).collect(),
        scripts: script::declared_scripts(&menus, &flows),
        mailboxes: mailboxes.iter().flat_map(mailbox::names_of).collect(),
        voicemail_operator: None,
        faxes: faxes.iter().filter_map(name_of).collect(),
        caller_ids: Vec::new(),
        pop_urls: Vec::new(),
        priced_outcomes: Vec::new(),
        script_owners: Vec::new(),
        default_thresholds: Vec::new(),
    };
    let result = reader.read_global_sections(cluster, tenant, &location);
    reader.errors.add_section_result("tenant", None, result);
    reader.read_sections("nat", public, SiteReader::public);
    reader.read_sections("network", networks, SiteReader::network);
    reader.read_sections("language", languages, SiteReader::language);
    reader.read_sections("web", web, SiteReader::web);
    reader.read_sections("turn", turn, SiteReader::turn);
    reader.read_sections("tier", tiers, SiteReader::tier);
    let night_modes = reader.hours(hours, holidays);
    reader.fields_and_kinds(fields, kinds, cases);
    reader.read_sections("script", agent_scripts, SiteReader::agent_script);
    reader.read_sections("client", clients, SiteReader::client);
    reader.read_sections("station", stations, SiteReader::service_station);
    reader.read_sections("rate", rates, SiteReader::rate);
    reader.read_sections("extension", extensions, SiteReader::extension);
    let result = reader.carry_over(imported);
    reader.errors.add_section_result("extension", None, result);
    reader.read_sections("skill", skills, SiteReader::skill);
    reader.read_sections("team", teams, SiteReader::team);
    reader.read_sections("pause", pauses, SiteReader::pause);
    reader.read_sections("trunk", trunks, SiteReader::trunk);
    reader.read_sections("route", routes, SiteReader::route);
    super::route::sort(&mut reader.parsed.site.routes);
    // Read these after the routes: an emergency number can be dialled with a route prefix, and no parking slot may
    // shadow that form.
    reader.read_sections("park", parks, SiteReader::park);
    reader.read_sections("room", rooms, SiteReader::room);
    reader.read_sections("outcome", outcomes, SiteReader::outcome);
    reader.read_sections("faq", faq, SiteReader::faq);
    reader.read_sections("city", cities, SiteReader::city);
    reader.read_sections("queue", queues, SiteReader::queue);
    reader.read_sections("mailbox", mailboxes, SiteReader::mailbox);
    reader.read_sections("ring_group", ring_groups, SiteReader::ring_group);
    reader.read_sections("fax", faxes, SiteReader::fax);
    reader.read_sections("lookup", lookups, SiteReader::lookup);
    reader.read_sections("bot", bots, SiteReader::bot);
    reader.read_sections("stream", streams, SiteReader::stream);
    reader.read_sections("crm_sync", crm_syncs, SiteReader::crm_sync);
    reader.read_sections("crm", crms, SiteReader::crm);
    reader.read_sections("sms", sms, SiteReader::sms);
    reader.read_sections("menu", menus, SiteReader::menu);
    reader.read_sections("flow", flows, SiteReader::flow);
    reader.read_sections("target", targets, SiteReader::kpi_target);
    reader.read_sections("canary", canaries, SiteReader::canary);
    // Ranges come last, since they skip numbers that other sections define.
    let (ranges, numbers): (Vec<_>, Vec<_>) =
        numbers.into_iter().partition(|section| section.key_location("range").is_some());
    reader.read_sections("number", numbers, SiteReader::number);
    reader.read_sections("number", ranges, SiteReader::number);
    reader.read_sections("agent", agents, SiteReader::agent);
    reader.read_sections("scorecard", scorecards, SiteReader::scorecard);
    reader.read_sections("sampling", sampling, SiteReader::sampling);
    reader.read_sections("email", emails, SiteReader::email_account);
    reader.read_sections("connector", connectors, SiteReader::connector_account);
    reader.read_sections("saved report", saved_reports, SiteReader::saved_report);
    reader.read_sections("report", reports, SiteReader::report);
    reader.read_sections("webhook", webhooks, SiteReader::webhook);
    reader.read_sections("transcription", transcription, SiteReader::transcription);
    reader.read_sections("role_mapping", role_mappings, SiteReader::role_mapping);
    reader.read_sections("summary", summaries, SiteReader::summary);
    reader.read_sections("translation", translations, SiteReader::translation);
    reader.read_sections("keyword", keywords, SiteReader::keyword_rule);
    reader.read_sections("training", training, SiteReader::training_scenario);
    reader.read_sections("credential", credentials, SiteReader::credential);
    // The formulas in these sections may reference anything defined by the preceding ones.
    reader.read_sections("computed_value", values, SiteReader::customer_value);
    reader.read_sections("segment", segments, SiteReader::customer_segment);
    reader.read_sections("campaign", campaigns, SiteReader::campaign);
    super::script::accept::apply_survey_defaults(&mut reader.parsed.site);
    let target_checks =
        [reader.resolve_voicemail_operator(), reader.check_queue_references(), reader.check_exit_targets()];
    let cross_checks = [
        reader.check_group_cycles(),
        reader.check_caller_ids(),
        reader.check_email_logins(),
        reader.check_email_rules(),
        reader.check_case_owners(),
        reader.check_case_campaigns(),
        reader.check_case_actions(),
    ];
    let checks = target_checks
        .into_iter()
        .chain(cross_checks)
        .chain([reader.check_scripts(), reader.check_priced_outcomes().and_then(|()| reader.resolve_client_content())]);
    let failures = checks.filter_map(Result::err);
    failures.for_each(|error| reader.errors.add(error));
    reader.inherit_thresholds();
    reader.read_sections("feature_codes", codes, SiteReader::codes);
    reader.read_sections("page", pages, SiteReader::paging_group);
    reader.resolve_night_modes(&night_modes);
    reader.read_sections("secure_dtmf", secrets, SiteReader::secure_dtmf);
    reader.read_sections("chat", chats, SiteReader::chat);
    reader.read_sections("privacy", privacy, SiteReader::privacy);
    reader.read_sections("provisioning", provisioning, SiteReader::provisioning);
    reader.read_sections("phone_model", phone_models, SiteReader::phone_model);
    reader.read_sections("contact", contacts, SiteReader::shared_contact);
    reader.flow_tests(flow_tests);
    let (parsed, errors) = reader.finish();
    errors.finish().map_or(Ok(parsed), Err)
}

/// A section's `name`, with the location of the section.
pub(super) fn name_of(section: &Section<'_, '_>) -> Option<Located<String>> {
    Some(Located { value: section.peek("name")?.to_owned(), location: section.location() })
}

/// The `[[key]]` sections, up to the entry limit.
fn section_list<'d, 't>(root: &mut Section<'d, 't>, key: &'static str) -> Result<Vec<Section<'d, 't>>, OperatorError> {
    let location = root.location();
    let sections = root.sections(key)?;
    if sections.len() > limits::ENTRIES_MAX {
        let what = format!("too many [[{key}]] sections ({})", sections.len());
        let next = format!("use at most {}", limits::ENTRIES_MAX);
        return Err(value_error(what, next, location));
    }
    Ok(sections)
}

impl<'a> SiteReader<'a> {
    /// Reads all sections of one kind, continuing past errors.
    pub(super) fn read_sections<'d, 't>(
        &mut self,
        kind: &'static str,
        sections: impl IntoIterator<Item = Section<'d, 't>>,
        read: fn(&mut Self, Section<'d, 't>) -> Result<(), OperatorError>,
    ) {
        for section in sections {
            let name = section.peek("name");
            let result = read(self, section);
            self.errors.add_section_result(kind, name, result);
        }
    }

    /// Reads `[cluster]` and `[tenant]`.
    fn read_global_sections(
        &mut self,
        cluster: Option<Section<'_, '_>>,
        tenant: Option<Section<'_, '_>>,
        location: &str,
    ) -> Result<(), OperatorError> {
        let mut site = Site::default();
        let missing = |location: String| {
            let what = "`service_addresses` is missing";
            let next = "add [cluster] with service_addresses = [\"192.0.2.10\"]";
            value_error(what, next, location)
        };
        // The tenant is read regardless, so that the errors of both sections are reported.
        let result = match cluster {
            None => Err(missing(location.to_owned())),
            Some(mut cluster) => {
                let result = read_into(&[CLUSTER], self, &mut cluster, &mut site);
                let is_empty = site.service_addresses.is_empty();
                result.and(if is_empty { Err(missing(cluster.location())) } else { Ok(()) })
            }
        };
        self.errors.add_section_result("cluster", None, result);
        let mut tenant = tenant.ok_or_else(|| {
            let next = "add [tenant] with name and domain";
            value_error("[tenant] is missing", next, location.to_owned())
        })?;
        let result = read_into(tables::TENANT, self, &mut tenant, &mut site);
        // Trunks depend on the numbering plan, so set it even on error to avoid follow-on errors.
        self.parsed.site.numbering = site.numbering.clone();
        result?;
        site.tenant = TenantId::from(read_name(&mut tenant, "name")?.value);
        self.parsed.site = site;
        Ok(())
    }

    /// Adds the settings derived from the whole site.
    fn finish(self) -> (ParsedSite, ErrorCollector) {
        let mut parsed = self.parsed;
        desktop::extract_faqs(&mut parsed);
        let size = |bytes: &Vec<u8>| u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        let site = &mut parsed.site;
        site.blobs = parsed.blobs.iter().map(|(id, bytes)| (*id, size(bytes))).collect();
        site.tts_cache = self.tts_cache;
        // Keys that start with NUL are TTS audio, not files.
        let files = self.audio_cache.into_iter();
        let files = files.filter(|(path, _)| !path.starts_with('\0'));
        site.files = files.map(|(path, (id, _))| (path, id)).collect();
        let queue_music = || site.queues.values().find_map(|queue| queue.music);
        site.music = site.music.or_else(queue_music);
        call_limits::apply_defaults(site);
        parsed.ineffective.extend(super::contact::warnings(site));
        (parsed, self.errors)
    }

    fn extension(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(tables::EXTENSION, &mut section)?;
        let mut entries: Vec<(Located<String>, Option<User>)> = Vec::new();
        if let Some(range) = section.text("range")? {
            let location = || range.location.clone();
            let name = |value| (Located { value, location: location() }, None);
            entries.extend(expand_names(&range)?.into_iter().map(name));
        } else if let Some(file) = section.text("file")? {
            let users = self.read_users(&file)?;
            entries.extend(users.into_iter().map(|user| {
                let name = Located { value: user.extension.clone(), location: format!("{}:{}", file.value, user.line) };
                (name, Some(user))
            }));
        }
        let location = section.key_location("contact");
        for (name, user) in entries {
            let contact = spec.contact.as_ref();
            let contact = contact.map(|contact| expand_contact(contact, &name.value, location.as_ref()));
            let mut extension_spec = ExtensionSpec { contact: contact.transpose()?, ..spec.clone() };
            if let Some(user) = &user {
                self.apply_user_row(user, &name.location, &mut extension_spec)?;
            }
            let extension = self.add_extension(&name, extension_spec)?;
            if let Some(password) = user.and_then(|user| user.password) {
                self.parsed.passwords.insert(extension, password);
            } else if spec.contact.is_none() {
                self.parsed.generated.insert(extension);
            }
        }
        Ok(())
    }

    fn add_extension(&mut self, name: &Located<String>, spec: ExtensionSpec) -> Result<Extension, OperatorError> {
        typos::check_typo(name)?;
        if let Err(reason) = check_name(&name.value) {
            // An invalid name in a CSV row is reported as a CSV error.
            let is_csv_row = !name.location.is_empty() && name.location.contains(".csv:");
            let code = if is_csv_row { code::SITE_CSV } else { code::SITE_VALUE };
            let next = "use letters, digits and . - _ + * #";
            return Err(OperatorError::new(code, reason, next).at(name.location.clone()));
        }
        let extension = Extension::from(name.value.as_str());
        let extensions = &mut self.parsed.site.extensions;
        check_limit(extensions.len(), limits::EXTENSIONS_MAX, "extensions", &name.location)?;
        if extensions.insert(extension.clone(), spec).is_some() {
            return Err(duplicate("extension", name));
        }
        Ok(extension)
    }

    fn number(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        check(&[NUMBER], self, &mut section)?;
        let target = section.required("target")?;
        let range = section.text("range")?;
        let mut numbers = match &range {
            Some(range) => expand_names(range)?,
            None => vec![normalize_number(section.required("number")?)?.value],
        };
        let site = &self.parsed.site;
        let is_extension = |number: &str| site.extensions.contains_key(&Extension::from(number));
        if range.is_some() {
            numbers.retain(|number| {
                let is_defined = is_extension(number) || site.numbers.contains_key(number);
                let is_reserved = emergency_service(site, number).is_some() || site.is_parking(number);
                !is_defined && !is_reserved && site.room_at(number).is_none()
            });
        }
        let targets =
            numbers.iter().map(|number| self.target(&target.with_value(target.value.replace("{id}", number))));
        let targets = targets.collect::<Result<Vec<_>, _>>()?;
        let first = targets.first().cloned();
        // The other keys are validated even if no number remains in the range.
        let mut spec = NumberSpec::new(first.unwrap_or_else(|| Target::External(String::new())));
        read_into(&[NUMBER], self, &mut section, &mut spec)?;
        let cost = section.text("cost_per_minute")?;
        let cost = cost.as_ref().map(call_limits::parse_money).transpose()?;
        let client = section.text("client")?;
        let location = section.location_of("number");
        for (number, target) in numbers.into_iter().zip(targets) {
            let mut number_spec = NumberSpec { target, ..spec.clone() };
            self.assign_number_client(client.as_ref(), &number, &mut number_spec)?;
            let inbound = &mut self.parsed.site.tariff.inbound;
            inbound.extend(cost.map(|cost| (number.clone(), cost)));
            let location = location.clone();
            self.add_number(&Located { value: number, location }, number_spec)?;
        }
        Ok(())
    }

    pub(super) fn add_number(&mut self, number: &Located<String>, spec: NumberSpec) -> Result<(), OperatorError> {
        validate_name(number)?;
        typos::check_typo(number)?;
        if let Some(error) = import::check_number(number, &self.parsed.site.imported) {
            return Err(error);
        }
        let site = &mut self.parsed.site;
        if !site.local_emergency.contains(&number.value) {
            emergency::check_conflict(site, number)?;
        }
        check_limit(site.numbers.len(), limits::EXTENSIONS_MAX, "numbers", &number.location)?;
        let extension = Extension::from(&*number.value);
        if site.extensions.contains_key(&extension) {
            return Err(duplicate("extension", number));
        }
        if site.is_parking(&number.value) {
            return Err(duplicate("parking slot", number));
        }
        if site.room_at(&number.value).is_some() {
            return Err(duplicate("conference room", number));
        }
        let previous = site.numbers.insert(number.value.clone(), spec);
        previous.map_or(Ok(()), |_| Err(duplicate("number", number)))
    }

    pub(super) fn attachment(&self, path: &Located<String>) -> Result<&'a [u8], OperatorError> {
        let attachment_error =
            |what: String, next: &str| OperatorError::new(code::SITE_ATTACHMENT, what, next).at(path.location.clone());
        let bytes = self.attachments.get(&path.value).ok_or_else(|| {
            let next = "create the file or correct the path, which is relative to the site file";
            attachment_error(format!("file \"{}\" not found", path.value), next)
        })?;
        if bytes.len() > limits::SITE_ATTACHMENT_BYTES_MAX {
            let max = limits::SITE_ATTACHMENT_BYTES_MAX >> 20;
            let what = format!("file \"{}\" is too large (over {max} MiB)", path.value);
            let command = strowger_api::ffmpeg_command(&path.value);
            return Err(attachment_error(what, &format!("shrink it; for audio: {command}")));
        }
        Ok(bytes)
    }
}
