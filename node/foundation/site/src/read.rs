//! Reads the sections of a site file in dependency order: an object must be read before another section references it.

use std::collections::BTreeMap;
use std::rc::Rc;

use strowger_audio::speech::tts::of_site::Synthesizer;
use strowger_formats::table::pbx::User;
use strowger_model::ids::{BlobId, Extension, SpeechId, TenantId};
use strowger_model::ivr::value::ValueKind;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{AfterHoursAction, ExtensionSpec, NumberSpec, Script, Site, Target};
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::centre::NameRefs;
use super::device::expand_contact;
use super::keys::{ExtensionKey, GlobalKey, NumberKey, check, fill};
use super::mistakes::{ErrorCollector, SiteErrors};
pub(super) use super::naming::{
    bounded_line, check_limit, check_name, check_reference, duplicate, email_address, expand_names, insert_unique,
    invalid_value, normalize_number, parse_value, read_label, read_name, too_many, validate_name, value_error,
};
use super::whole::{LISTENING, digest_algorithms, domain, service_addresses};
use super::{
    ParsedSite, bind, client, crm, emergency, hours, import, language, limit, mailbox, recording, say, script, secure,
    slips, tables, users, words, workplace,
};
use crate::limits;

pub(super) type Part<'d, 't> = Section<'d, 't>;

pub(super) const CLUSTER: &[GlobalKey] = &[
    GlobalKey::texts(
        "service_addresses",
        "[\"192.0.2.10\", \"192.0.2.20\"]",
        "floating IPs that phones and trunks connect to: unused addresses in your network, which \
         move between nodes",
        |_, site, texts| {
            site.service_addresses = service_addresses(&texts)?;
            Ok(())
        },
    )
    .since(1)
    .required(),
    GlobalKey::enumeration(
        "takeover",
        "\"address\"",
        "failover mode: `address` moves the service address within a subnet, `routed` moves it by BGP \
         or an address hook, `reinvite` redirects phones to another service address",
        |site| site,
    )
    .since(1),
    super::whole::ROUTED_NETWORKS,
    GlobalKey::custom(
        "preferred_zones",
        "{\"192.0.2.10\" = \"north\"}",
        "the [zone](../operators/zones.md) to which a service address fails back",
        |_, site, part| super::zones::read(site, part),
    )
    .since(3)
    .display_with(|site| {
        let zones = site.preferred_zones.iter();
        words::list(zones.map(|(address, zone)| format!("{address}={zone}")))
    }),
    GlobalKey::seconds(
        "failback_s",
        "60",
        1..=86_400,
        "hold-down: how long the preferred zone must be available before a failback; 60 by default",
        |site| &mut site.failback_ms,
    )
    .since(3),
];

pub(super) const TENANT: &[GlobalKey] = &[
    GlobalKey::manual("name", "\"demo\"", "tenant (company) name").since(1).required(),
    GlobalKey::bound(
        "domain",
        "\"example.invalid\"",
        "SIP domain, which phones can use as their server",
        |site| bind::parsed(&mut site.domain, |text| domain(&text)),
    ).since(1)
    .required(),
    GlobalKey::texts(
        "digest",
        "[\"SHA-256\", \"MD5\"]",
        "digest authentication algorithms, in the order offered; many phones support only MD5 and \
         reject multiple challenges",
        |_, site, texts| {
            site.digest = digest_algorithms(&texts)?;
            Ok(())
        },
    ).since(1)
    .display_with(|site| words::list(site.digest.iter().map(|one| one.as_str()))),
    GlobalKey::bound(
        "timezone",
        "\"Asia/Shanghai\"",
        "IANA time zone for business hours and reports",
        |site| bind::parsed(&mut site.timezone, hours::zone_named),
    ).since(1),
    GlobalKey::number(
        "records_days",
        "180",
        1..=limits::RECORDS_DAYS_MAX,
        "CDR retention period",
        |site| &mut site.records_days,
    ).since(1),
    GlobalKey::number(
        "attempts_per_week",
        "7",
        1..=strowger_model::limits::ATTEMPTS_PER_WEEK_MAX,
        "maximum [attempts per person](../supervisors/dial-results.md#attempt-caps) within seven days, across all campaigns; unlimited by default",
        |site| &mut site.records.attempts_per_week,
    ).since(3),
    crm::COUNTRY,
    crm::AREA,
    crm::TRUNK_PREFIX,
    crm::INTERNATIONAL_PREFIX,
    emergency::EMERGENCY,
    emergency::HERE,
    GlobalKey::seconds(
        "max_call_s",
        "14400",
        0..=604_800,
        "maximum call duration, except for emergency calls; 0 = unlimited",
        |site| &mut site.max_call_ms,
    ).since(2),
    GlobalKey::enumeration(
        "failed_transfer",
        "\"voicemail\"",
        "whether an unanswered blind transfer first recalls the transferor, or goes to the target's voicemail",
        |site| &mut site.failed_transfer,
    ).since(3),
    say::VOICE,
    GlobalKey::audio(
        "music",
        "\"hold.wav\"",
        "music on hold for non-queue calls; defaults to that of the first queue, by name, that has music",
        |site| &mut site.music,
    ).since(1),
    LISTENING,
    recording::DAYS,
    recording::NOTICE,
    recording::REFUSE_KEY,
    mailbox::DAYS,
    mailbox::OPERATOR,
    secure::ORIGINS,
    secure::EMBED_ORIGINS,
];

pub(super) const EXTENSION: &[ExtensionKey] = &[
    ExtensionKey::manual(
        "range",
        "\"1001-1020\"",
        "extension number or range; passwords are generated",
    ).since(1),
    ExtensionKey::manual(
        "file",
        "\"users.csv\"",
        "CSV file or workbook with `extension`, `password` and \
         [optional columns](../operators/extensions.md#columns). An empty password keeps the current one or generates one",
    ).since(1)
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
            extension.limits.is_free = true;
            Ok(())
        },
    ).since(1)
    .display_with(|extension| words::optional(extension.contact.as_ref())),
    ExtensionKey::number(
        "qualify_s",
        "30",
        0..=3_600,
        "qualify (SIP OPTIONS) interval; 0 = off. By default, only signed-in agents' phones are qualified",
        |extension| &mut extension.qualify_s,
    ).since(1)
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
    ).since(1)
    .display_with(|extension| match extension.calls_out {
        Some(calls) => calls.to_string(),
        None => "no limit".to_owned(),
    }),
    ExtensionKey::custom(
        "call_waiting",
        "true",
        "call waiting. When off, a second call gets busy or follows call forwarding on busy",
        |_, extension, part| {
            if let Some(rings) = part.flag("call_waiting")? {
                extension.one_call = !rings;
            }
            Ok(())
        },
    ).since(1)
    .display_with(|extension| (!extension.one_call).to_string()),
    ExtensionKey::bound(
        "pickup",
        "\"office\"",
        "pickup group: only its members can pick up each other's calls, with `*8`. Without a \
         group, any extension can, with `*8` and the extension number",
        |extension| bind::checked(&mut extension.pickup, validate_name),
    ).since(1),
    recording::EXTENSION,
    secure::EXTENSION,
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
    .required()
    .display_with(|number| number.target.to_string()),
    NumberKey::flag(
        "public",
        "true",
        "whether to accept guest calls (unauthenticated and not from a trunk)",
        |number| &mut number.public,
    )
    .since(1),
    NumberKey::text(
        "greeting",
        "\"hello.wav\"",
        "greeting played on entering the queue; stops when an agent answers",
        |reading, number, text| {
            if !matches!(number.target, Target::Queue(_)) {
                let next = "remove it, or route the number to a queue";
                return Err(invalid_value(&text, "allowed: a greeting requires a queue target", next));
            }
            number.greeting = Some(reading.audio(&text)?);
            Ok(())
        },
    )
    .since(1)
    .display_with(|number| words::audio_hash(number.greeting.as_ref())),
    NumberKey::text(
        "hours",
        "\"office\"",
        "business hours (`[[hours]]`); `closed` applies outside them",
        |reading, number, text| {
            let told = AfterHoursAction::Told(Default::default());
            number.hours = Some((reading.hours_named(&text)?, told));
            Ok(())
        },
    )
    .since(1)
    .display_with(|number| words::optional(number.hours.as_ref().map(|(hours, _)| hours))),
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
    pub(super) worded: Vec<(String, ValueKind)>,
    pub(super) speaks: &'a dyn Synthesizer,
    pub(super) voice: Option<String>,
    /// The audio of the texts synthesised so far.
    pub(super) spoken: BTreeMap<SpeechId, BlobId>,
    /// Audio already loaded, with its duration in ms, by path.
    pub(super) sounds: BTreeMap<String, (BlobId, u64)>,
    pub(super) read: ParsedSite,
    pub(super) noted: ErrorCollector,
    /// References that can be checked only once the whole site is read.
    pub(super) named: NameRefs,
    /// Queues referenced by other queues' exit targets.
    pub(super) ways: Vec<Located<String>>,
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
    pub(super) shown: Vec<Located<String>>,
    /// Screen pop URLs, whose placeholders may name variables of flows.
    pub(super) pop_urls: Vec<Located<String>>,
    /// Outcomes referenced by client prices.
    pub(super) priced: Vec<Located<String>>,
    /// Agent scripts with their owning clients.
    pub(super) script_owners: Vec<(String, Located<String>)>,
}

/// Reads a whole site, continuing past errors. A misspelt section is reported on its own, without the unknown
/// references that it causes.
pub(super) fn read_site(
    mut root: Part<'_, '_>,
    attachments: &BTreeMap<String, Vec<u8>>,
    imported: &import::ImportedExtensions,
    speaks: &dyn Synthesizer,
) -> Result<ParsedSite, SiteErrors> {
    let place = root.location();
    let cluster = root.section("cluster")?;
    let tenant = root.section("tenant")?;
    let mut parts = |key| several(&mut root, key);
    let (extensions, numbers) = (parts("extension")?, parts("number")?);
    let (queues, agents) = (parts("queue")?, parts("agent")?);
    let (skills, teams, pauses) = (parts("skill")?, parts("team")?, parts("pause")?);
    let (trunks, routes, tiers) = (parts("trunk")?, parts("route")?, parts("tier")?);
    let (hours, holidays) = (parts("hours")?, parts("holiday")?);
    let (phone_models, ring_groups) = (parts("phone_model")?, parts("ring_group")?);
    let (parks, rooms, pages) = (parts("park")?, parts("room")?, parts("page")?);
    let (menus, flows, look_ups) = (parts("menu")?, parts("flow")?, parts("look_up")?);
    let (mailboxes, flow_tests) = (parts("mailbox")?, parts("flow_test")?);
    let (targets, canaries) = (parts("target")?, parts("canary")?);
    let languages = parts("language")?;
    let (scorecards, sampling) = (parts("scorecard")?, parts("sampling")?);
    let (chats, networks) = (parts("chat")?, parts("network")?);
    let faxes = parts("fax")?;
    let (bots, streams) = (parts("bot")?, parts("stream")?);
    let (outcomes, guides) = (parts("outcome")?, parts("script")?);
    let (faq, cities, secrets) = (parts("faq")?, parts("city")?, parts("secret")?);
    let (copies, rates, crms) = (parts("copy")?, parts("rate")?, parts("crm")?);
    let sms = parts("sms")?;
    let (transcription, keywords) = (parts("transcription")?, parts("keyword")?);
    let (training, stations) = (parts("training")?, parts("station")?);
    let (emails, connectors) = (parts("email")?, parts("connector")?);
    let (credentials, turn) = (parts("credential")?, parts("turn")?);
    let (fields, kinds, cases) = (parts("field")?, parts("kind")?, parts("case")?);
    let (values, segments) = (parts("value")?, parts("segment")?);
    let (campaigns, contacts) = (parts("campaign")?, parts("contact")?);
    let (clients, reports, webhooks) = (parts("client")?, parts("report")?, parts("webhook")?);
    let saved_reports = parts("saved_report")?;
    let provisioning = root.section("provisioning")?;
    let (codes, privacy) = (root.section("codes")?, root.section("privacy")?);
    let (public, web) = (root.section("public")?, root.section("web")?);
    root.finish()?;

    let mut reading = SiteReader {
        attachments,
        languages: language::built_in_prompt_sets(),
        worded: Vec::new(),
        speaks,
        voice: None,
        spoken: BTreeMap::new(),
        sounds: BTreeMap::new(),
        read: ParsedSite::default(),
        noted: ErrorCollector::default(),
        named: NameRefs::default(),
        ways: Vec::new(),
        groups: ring_groups.iter().filter_map(name_of).collect(),
        scripts: script::declared_scripts(&menus, &flows),
        mailboxes: mailboxes.iter().flat_map(mailbox::names_of).collect(),
        voicemail_operator: None,
        faxes: faxes.iter().filter_map(name_of).collect(),
        shown: Vec::new(),
        pop_urls: Vec::new(),
        priced: Vec::new(),
        script_owners: Vec::new(),
    };
    let read = reading.whole(cluster, tenant, &place);
    reading.noted.add_section_result("tenant", None, read);
    reading.read_sections("public", public, SiteReader::public);
    reading.read_sections("network", networks, SiteReader::network);
    reading.read_sections("language", languages, SiteReader::language);
    reading.read_sections("web", web, SiteReader::web);
    reading.read_sections("turn", turn, SiteReader::turn);
    reading.read_sections("tier", tiers, SiteReader::tier);
    let night_modes = reading.hours(hours, holidays);
    reading.fields_and_kinds(fields, kinds, cases);
    reading.read_sections("script", guides, SiteReader::agent_script);
    reading.read_sections("client", clients, SiteReader::client);
    reading.read_sections("station", stations, SiteReader::service_station);
    reading.read_sections("rate", rates, SiteReader::rate);
    reading.read_sections("extension", extensions, SiteReader::extension);
    let carried = reading.carry_over(imported);
    reading.noted.add_section_result("extension", None, carried);
    reading.read_sections("skill", skills, SiteReader::skill);
    reading.read_sections("team", teams, SiteReader::team);
    reading.read_sections("pause", pauses, SiteReader::pause);
    reading.read_sections("trunk", trunks, SiteReader::trunk);
    reading.read_sections("route", routes, SiteReader::route);
    super::route::sort(&mut reading.read.site.routes);
    // After the routes, since an emergency number can be dialled with a route prefix and no parking slot may shadow it.
    reading.read_sections("park", parks, SiteReader::park);
    reading.read_sections("room", rooms, SiteReader::room);
    reading.read_sections("outcome", outcomes, SiteReader::outcome);
    reading.read_sections("faq", faq, SiteReader::faq);
    reading.read_sections("city", cities, SiteReader::city);
    reading.read_sections("queue", queues, SiteReader::queue);
    reading.read_sections("mailbox", mailboxes, SiteReader::mailbox);
    reading.read_sections("ring_group", ring_groups, SiteReader::ring_group);
    reading.read_sections("fax", faxes, SiteReader::fax);
    reading.read_sections("look_up", look_ups, SiteReader::lookup);
    reading.read_sections("bot", bots, SiteReader::bot);
    reading.read_sections("stream", streams, SiteReader::stream);
    reading.read_sections("copy", copies, SiteReader::crm_sync);
    reading.read_sections("crm", crms, SiteReader::crm);
    reading.read_sections("sms", sms, SiteReader::sms);
    reading.read_sections("menu", menus, SiteReader::menu);
    reading.read_sections("flow", flows, SiteReader::flow);
    reading.read_sections("target", targets, SiteReader::kpi_target);
    reading.read_sections("canary", canaries, SiteReader::canary);
    // Ranges come last, since they skip numbers that other sections define.
    let (ranges, numbers): (Vec<_>, Vec<_>) =
        numbers.into_iter().partition(|part| part.key_location("range").is_some());
    reading.read_sections("number", numbers, SiteReader::number);
    reading.read_sections("number", ranges, SiteReader::number);
    reading.read_sections("agent", agents, SiteReader::agent);
    reading.read_sections("scorecard", scorecards, SiteReader::scorecard);
    reading.read_sections("sampling", sampling, SiteReader::sampling);
    reading.read_sections("email", emails, SiteReader::email_account);
    reading.read_sections("connector", connectors, SiteReader::connector_account);
    reading.read_sections("saved report", saved_reports, SiteReader::saved_report);
    reading.read_sections("report", reports, SiteReader::report);
    reading.read_sections("webhook", webhooks, SiteReader::webhook);
    reading.read_sections("transcription", transcription, SiteReader::transcription);
    reading.read_sections("keyword", keywords, SiteReader::keyword_rule);
    reading.read_sections("training", training, SiteReader::training_scenario);
    reading.read_sections("credential", credentials, SiteReader::credential);
    // Their formulas may reference anything defined by the preceding sections.
    reading.read_sections("value", values, SiteReader::customer_value);
    reading.read_sections("segment", segments, SiteReader::customer_segment);
    reading.read_sections("campaign", campaigns, SiteReader::campaign);
    super::script::accept::apply_survey_defaults(&mut reading.read.site);
    let names = [reading.resolve_voicemail_operator(), reading.check_queue_references(), reading.check_exit_targets()];
    let more = [
        reading.check_group_cycles(),
        reading.check_caller_ids(),
        reading.check_email_logins(),
        reading.check_email_rules(),
        reading.check_case_owners(),
        reading.check_case_campaigns(),
        reading.check_case_actions(),
    ];
    let names = names.into_iter().chain(more).chain([
        reading.check_scripts(),
        reading.check_priced_outcomes().and_then(|()| reading.resolve_client_content()),
    ]);
    let unknown = names.filter_map(Result::err);
    unknown.for_each(|fault| reading.noted.add(fault));
    reading.read_sections("codes", codes, SiteReader::codes);
    reading.read_sections("page", pages, SiteReader::paging_group);
    reading.resolve_night_modes(&night_modes);
    reading.read_sections("secret", secrets, SiteReader::secret);
    reading.read_sections("chat", chats, SiteReader::chat);
    reading.read_sections("privacy", privacy, SiteReader::privacy);
    reading.read_sections("provisioning", provisioning, SiteReader::provisioning);
    reading.read_sections("phone_model", phone_models, SiteReader::phone_model);
    reading.read_sections("contact", contacts, SiteReader::shared_contact);
    reading.flow_tests(flow_tests);
    let (read, noted) = reading.finished();
    noted.finish().map_or(Ok(read), Err)
}

/// A section's `name`, with the location of the section.
pub(super) fn name_of(part: &Part<'_, '_>) -> Option<Located<String>> {
    Some(Located { value: part.peek("name")?.to_owned(), place: part.location() })
}

/// The `[[key]]` sections, up to the entry limit.
fn several<'d, 't>(root: &mut Part<'d, 't>, key: &'static str) -> Result<Vec<Part<'d, 't>>, OperatorError> {
    let place = root.location();
    let parts = root.sections(key)?;
    if parts.len() > limits::ENTRIES_MAX {
        let what = format!("too many [[{key}]] sections ({})", parts.len());
        let next = format!("use at most {}", limits::ENTRIES_MAX);
        return Err(value_error(what, next, place));
    }
    Ok(parts)
}

impl<'a> SiteReader<'a> {
    /// Reads all sections of one kind, continuing past errors.
    pub(super) fn read_sections<'d, 't>(
        &mut self,
        kind: &'static str,
        parts: impl IntoIterator<Item = Part<'d, 't>>,
        read: fn(&mut Self, Part<'d, 't>) -> Result<(), OperatorError>,
    ) {
        for part in parts {
            let name = part.peek("name");
            let read = read(self, part);
            self.noted.add_section_result(kind, name, read);
        }
    }

    /// Reads `[cluster]` and `[tenant]`.
    fn whole(
        &mut self,
        cluster: Option<Part<'_, '_>>,
        tenant: Option<Part<'_, '_>>,
        place: &str,
    ) -> Result<(), OperatorError> {
        let mut site = Site::default();
        let missing = |place: String| {
            let what = "`service_addresses` is missing";
            let next = "add [cluster] with service_addresses = [\"192.0.2.10\"]";
            value_error(what, next, place)
        };
        // The tenant is read regardless, so that the errors of both sections are reported.
        let read = match cluster {
            None => Err(missing(place.to_owned())),
            Some(mut cluster) => {
                let read = fill(&[CLUSTER], self, &mut cluster, &mut site);
                let is_empty = site.service_addresses.is_empty();
                read.and(if is_empty { Err(missing(cluster.location())) } else { Ok(()) })
            }
        };
        self.noted.add_section_result("cluster", None, read);
        let mut tenant = tenant.ok_or_else(|| {
            let next = "add [tenant] with name and domain";
            value_error("[tenant] is missing", next, place.to_owned())
        })?;
        let read = fill(tables::TENANT, self, &mut tenant, &mut site);
        // Trunks depend on the numbering plan, so set it even on error to avoid follow-on errors.
        self.read.site.numbering = site.numbering.clone();
        read?;
        site.tenant = TenantId::from(read_name(&mut tenant, "name")?.value);
        self.read.site = site;
        Ok(())
    }

    /// Adds the settings derived from the whole site.
    fn finished(self) -> (ParsedSite, ErrorCollector) {
        let mut read = self.read;
        workplace::extract_faqs(&mut read);
        let size = |bytes: &Vec<u8>| u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        let site = &mut read.site;
        site.blobs = read.blobs.iter().map(|(id, bytes)| (*id, size(bytes))).collect();
        site.spoken = self.spoken;
        // Keys that start with NUL are TTS audio, not files.
        let files = self.sounds.into_iter();
        let files = files.filter(|(path, _)| !path.starts_with('\0'));
        site.files = files.map(|(path, (id, _))| (path, id)).collect();
        let of_a_queue = || site.queues.values().find_map(|queue| queue.music);
        site.music = site.music.or_else(of_a_queue);
        limit::apply_defaults(site);
        read.ineffective.extend(super::contact::warnings(site));
        (read, self.noted)
    }

    fn extension(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(tables::EXTENSION, &mut part)?;
        let mut named: Vec<(Located<String>, Option<User>)> = Vec::new();
        if let Some(range) = part.text("range")? {
            let place = || range.place.clone();
            let name = |value| (Located { value, place: place() }, None);
            named.extend(expand_names(&range)?.into_iter().map(name));
        } else if let Some(file) = part.text("file")? {
            let users = self.users(&file)?;
            named.extend(users.into_iter().map(|user| {
                let name = Located { value: user.extension.clone(), place: format!("{}:{}", file.value, user.line) };
                (name, Some(user))
            }));
        }
        let place = part.key_location("contact");
        for (name, user) in named {
            let contact = spec.contact.as_ref();
            let contact = contact.map(|contact| expand_contact(contact, &name.value, place.as_ref()));
            let mut own = ExtensionSpec { contact: contact.transpose()?, ..spec.clone() };
            if let Some(user) = &user {
                self.apply_user_row(user, &name.place, &mut own)?;
            }
            let extension = self.add_extension(&name, own)?;
            if let Some(password) = user.and_then(|user| user.password) {
                self.read.passwords.insert(extension, password);
            } else if spec.contact.is_none() {
                self.read.generated.insert(extension);
            }
        }
        Ok(())
    }

    fn add_extension(&mut self, name: &Located<String>, spec: ExtensionSpec) -> Result<Extension, OperatorError> {
        slips::check_typo(name)?;
        if let Err(why) = check_name(&name.value) {
            // An invalid name in a CSV row is reported as a CSV error.
            let in_table = !name.place.is_empty() && name.place.contains(".csv:");
            let code = if in_table { code::SITE_CSV } else { code::SITE_VALUE };
            let next = "use letters, digits and . - _ + * #";
            return Err(OperatorError::new(code, why, next).at(name.place.clone()));
        }
        let extension = Extension::from(name.value.as_str());
        let extensions = &mut self.read.site.extensions;
        check_limit(extensions.len(), limits::EXTENSIONS_MAX, "extensions", &name.place)?;
        if extensions.insert(extension.clone(), spec).is_some() {
            return Err(duplicate("extension", name));
        }
        Ok(extension)
    }

    fn number(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        check(&[NUMBER], self, &mut part)?;
        let target = part.required("target")?;
        let range = part.text("range")?;
        let mut numbers = match &range {
            Some(range) => expand_names(range)?,
            None => vec![normalize_number(part.required("number")?)?.value],
        };
        let site = &self.read.site;
        let is_extension = |number: &str| site.extensions.contains_key(&Extension::from(number));
        if range.is_some() {
            numbers.retain(|number| {
                let is_written = is_extension(number) || site.numbers.contains_key(number);
                let is_other = emergency_service(site, number).is_some() || site.is_parking(number);
                !is_written && !is_other && site.room_at(number).is_none()
            });
        }
        let targets =
            numbers.iter().map(|number| self.target(&target.with_value(target.value.replace("{id}", number))));
        let targets = targets.collect::<Result<Vec<_>, _>>()?;
        let first = targets.first().cloned();
        // The other keys are validated even if no number remains in the range.
        let mut spec = NumberSpec::new(first.unwrap_or_else(|| Target::Outside(String::new())));
        fill(&[NUMBER], self, &mut part, &mut spec)?;
        let cost = part.text("cost_per_minute")?;
        let cost = cost.as_ref().map(limit::parse_money).transpose()?;
        let client = part.text("client")?;
        let place = part.location_of("number");
        for (number, target) in numbers.into_iter().zip(targets) {
            let mut own = NumberSpec { target, ..spec.clone() };
            self.assign_number_client(client.as_ref(), &number, &mut own)?;
            let inbound = &mut self.read.site.tariff.inbound;
            inbound.extend(cost.map(|cost| (number.clone(), cost)));
            let place = place.clone();
            self.add_number(&Located { value: number, place }, own)?;
        }
        Ok(())
    }

    pub(super) fn add_number(&mut self, number: &Located<String>, spec: NumberSpec) -> Result<(), OperatorError> {
        validate_name(number)?;
        slips::check_typo(number)?;
        if let Some(fault) = import::check_number(number, &self.read.site.imported) {
            return Err(fault);
        }
        let site = &mut self.read.site;
        if !site.emergency_here.contains(&number.value) {
            emergency::check_conflict(site, number)?;
        }
        check_limit(site.numbers.len(), limits::EXTENSIONS_MAX, "numbers", &number.place)?;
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
        let known = site.numbers.insert(number.value.clone(), spec);
        known.map_or(Ok(()), |_| Err(duplicate("number", number)))
    }

    pub(super) fn attachment(&self, path: &Located<String>) -> Result<&'a [u8], OperatorError> {
        let fault =
            |what: String, next: &str| OperatorError::new(code::SITE_ATTACHMENT, what, next).at(path.place.clone());
        let bytes = self.attachments.get(&path.value).ok_or_else(|| {
            let next = "create the file or correct the path, which is relative to the site file";
            fault(format!("file \"{}\" not found", path.value), next)
        })?;
        if bytes.len() > limits::SITE_ATTACHMENT_BYTES_MAX {
            let max = limits::SITE_ATTACHMENT_BYTES_MAX >> 20;
            let what = format!("file \"{}\" is too large (over {max} MiB)", path.value);
            let command = strowger_api::ffmpeg_command(&path.value);
            return Err(fault(what, &format!("shrink it; for audio: {command}")));
        }
        Ok(bytes)
    }
}
