//! The reference of the site file, made from the tables of its keys.

use strowger_model::crm::case::appointment::StationSpec;
use strowger_model::crm::{CaseSpec, FieldSpec, KindSpec};
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::site::{
    AgentScriptSpec, AgentScriptStep, AgentSpec, CampaignSpec, ClientSpec, CrmSpec, ExtensionSpec,
    FeatureCodes, FlowSpec, LookupSpec, MailboxOwner, MailboxSpec, MenuSpec, NatSpec, NumberSpec,
    PauseSpec, Privacy, Provisioning, QueueSpec, RateSpec, RelaxStep, ReportSpec, RingGroupSpec,
    RoomSpec, RouteSpec, SecureDtmfSpec, SegmentSpec, Site, SyncSpec, Target, TrunkSpec, ValueSpec,
    WebhookSpec,
};

use super::edit::schema::Section;
use super::keys::{SiteKey, alternatives};
use super::{
    campaign, campaign_content, cases, centre, codes, copy, flow_test, hours, kinds, language,
    limit, look_up, mailbox, own_crm, parking, price, privacy, provisioning, public, read, report,
    ring_group, room, script, secret, standing, tables, webhook, words, workplace,
};

const HEAD: &str = "# Site file reference

The site file holds the site configuration. `strowger site apply FILE` applies it to all nodes at once;
`--dry-run` previews the changes. This page is generated from the parser's key tables, and its examples
together form one valid site file.

In the *Type* column, a *string* is a quoted TOML string and a *file* is a path relative to the site file.

An *audio* value names an [audio file](../operators/audio-files.md) of up to 30 minutes, played as
narrowband mono (up to 4 kHz). For [text-to-speech](../operators/text-to-speech.md) (TTS), use
`\"say: Thank you for calling.\"` instead of a file name. The prefix is optional for a sentence.
";

/// The whole reference, in Markdown: what `docs/reference/site-file.md` holds.
pub fn reference() -> String {
    build().page
}

/// The same sections and keys, for typed edits.
pub(crate) fn sections() -> Vec<Section> {
    build().sections
}

#[derive(Default)]
struct Reference {
    page: String,
    /// The feature level of each key, in the order of the page.
    #[cfg(test)]
    levels: Vec<u32>,
    sections: Vec<Section>,
}

impl Reference {
    fn push_str(&mut self, text: &str) {
        self.page.push_str(text);
    }
}

fn build() -> Reference {
    let mut text = Reference {
        page: HEAD.to_owned(),
        ..Reference::default()
    };
    let site = Site::default();
    let into = &mut text;
    section(
        into,
        "[cluster]",
        "Service addresses and failover. See [high availability](../operators/high-availability.md).",
        &[read::CLUSTER],
        &site,
    );
    section(
        into,
        "[[network]]",
        "A [separate network](../operators/networks.md), such as a carrier circuit.",
        &[super::network::NETWORK],
        &Default::default(),
    );
    section(
        into,
        "[public]",
        "A NAT router in front of all service addresses. Omit it if carriers reach them directly. \
         See [NAT](../operators/nat.md).",
        &[public::PUBLIC],
        &NatSpec::default(),
    );
    section(
        into,
        "[web]",
        "One DNS name for pages, REST API and softphone. See [remote agents](../operators/remote-agents.md).",
        &[super::web::WEB],
        &Default::default(),
    );
    section(
        into,
        "[[turn]]",
        "A [TURN server](../operators/remote-agents.md#turn) for agents whose network blocks UDP.",
        &[super::web::TURN],
        &Default::default(),
    );
    section(
        into,
        "[tenant]",
        "Company-wide settings.",
        tables::TENANT,
        &site,
    );
    section(
        into,
        "[[extension]]",
        "Extensions and their credentials. See [extensions](../operators/extensions.md).",
        tables::EXTENSION,
        &ExtensionSpec::default(),
    );
    section(
        into,
        "[[number]]",
        "DIDs and internal numbers. See also [business hours](../operators/business-hours.md).",
        &[read::NUMBER],
        &NumberSpec::new(Target::Queue("main".into())),
    );
    section(
        into,
        "[[park]]",
        "Parking slots: transfer a call to a slot, then dial the slot from another phone to \
         retrieve it. See [call parking](../operators/call-features.md#call-parking).",
        &[parking::PARK],
        &ParkSpec::default(),
    );
    section(
        into,
        "[[chat]]",
        "Web chat accounts. See [web chat](../operators/web-chat.md).",
        &[super::account::ACCOUNT, super::chat::CHAT],
        &strowger_model::site::AccountSpec::new(strowger_model::conversation::Medium::Chat),
    );
    section(
        into,
        "[[page]]",
        "Paging groups. See [paging and intercom](../operators/paging.md).",
        &[super::paging::PAGE],
        &strowger_model::site::PageSpec::default(),
    );
    section(
        into,
        "[[transcription]]",
        "Speech-to-text endpoints. See [transcripts](../supervisors/transcripts.md).",
        &[super::transcription::TRANSCRIPTION],
        &strowger_model::site::TranscriptionSpec::default(),
    );
    section(
        into,
        "[[keyword]]",
        "Phrases that send a call to review. See [transcripts](../supervisors/transcripts.md).",
        &[super::transcription::KEYWORD],
        &strowger_model::site::KeywordSpec::default(),
    );
    section(
        into,
        "[[training]]",
        "Scripts of [training calls](../supervisors/training-calls.md).",
        &[super::training::TRAINING],
        &strowger_model::site::ScenarioSpec::default(),
    );
    section(
        into,
        "[[fax]]",
        "Fax lines. See [fax](../operators/fax.md).",
        &[super::fax::FAX],
        &strowger_model::site::FaxSpec::default(),
    );
    section(
        into,
        "[[room]]",
        "Dial-in conference rooms. See [conferences](../operators/conferences.md#conference-rooms).",
        &[room::ROOM],
        &RoomSpec::default(),
    );
    section(
        into,
        "[[queue]]",
        "Call queues. See [queues](../supervisors/queues.md) and [ACD routing](../supervisors/acd-routing.md).",
        tables::QUEUE,
        &QueueSpec::default(),
    );
    into.push_str("\nEach entry in `relax`:\n");
    table(into, &[centre::STEP], &RelaxStep::default());
    section(
        into,
        "[[client]]",
        "An outsourcer's client companies. See [clients](../supervisors/clients.md).",
        tables::CLIENT,
        &ClientSpec::default(),
    );
    into.push_str("\nEach entry in `price`:\n");
    table(into, &[price::PRICE], &price::Price::default());
    section(
        into,
        "[[ring_group]]",
        "Extensions that ring for one number. See [ring groups](../operators/call-features.md#ring-groups).",
        &[ring_group::RING_GROUP],
        &RingGroupSpec::default(),
    );
    section(
        into,
        "[[menu]]",
        "IVR menus (auto attendants). See [IVR](../operators/ivr.md).",
        &[script::MENU],
        &MenuSpec::default(),
    );
    section(
        into,
        "[[flow]]",
        "IVR flows, which collect input and branch before routing a call. See [flows](../operators/ivr.md#flows).",
        &[script::FLOW],
        &FlowSpec::default(),
    );
    into.push_str(
        "\n\
         Each entry in `steps` has one action (`play`, `say`, `ask`, `record`, `when`, `hours`, \
         `set`, `look_up`, `bot` or `go`):\n",
    );
    let steps = &[script::STEP, script::record::KEYS];
    table(into, steps, &script::FlowStepDraft::default());
    let server = strowger_model::site::StreamSpec::default();
    section(
        into,
        "[[bot]]",
        "[Voice bots](../integrators/voice-bots.md) for the `bot` step of a flow.",
        super::stream::BOT,
        &server,
    );
    section(
        into,
        "[[stream]]",
        "[Listen-only streams](../integrators/voice-bots.md#listen-only-streams) of recorded calls.",
        super::stream::STREAM,
        &server,
    );
    section(
        into,
        "[[language]]",
        "Prompt packs: system prompts, numbers, dates and times in another language. See \
         [prompt languages](../operators/prompt-languages.md).",
        &[language::LANGUAGE],
        &(),
    );
    section(
        into,
        "[[flow_test]]",
        "IVR tests with a simulated caller. The site file is rejected if a test fails. See \
         [testing](../operators/ivr.md#testing).",
        &[flow_test::FLOW_TEST],
        &flow_test::FlowTest::default(),
    );
    section(
        into,
        "[[look_up]]",
        "Lookups (data dips) for IVR flows. See [lookups](../integrators/lookups.md).",
        &[look_up::LOOK_UP],
        &LookupSpec::default(),
    );
    section(
        into,
        "[[copy]]",
        "Periodic customer imports. See [CRM sync](../integrators/crm-sync.md).",
        &[copy::COPY],
        &SyncSpec::default(),
    );
    section(
        into,
        "[[crm]]",
        "Caller identification from an external CRM, and call write-back. See [external \
         CRM](../integrators/external-crm.md).",
        &[own_crm::CRM],
        &CrmSpec::default(),
    );
    section(
        into,
        "[[mailbox]]",
        "Voicemail boxes. See [voicemail](../operators/voicemail.md).",
        &[mailbox::MAILBOX],
        &MailboxSpec::for_owner(MailboxOwner::Extension("1001".into())),
    );
    workplace(into);
    section(
        into,
        "[[target]]",
        "KPI goals that are checked daily. See [targets](../supervisors/targets.md).",
        &[super::kpi::TARGET],
        &strowger_model::targets::TargetSpec::default(),
    );
    section(
        into,
        "[[canary]]",
        "Gradual release of a menu or flow. See [IVR canaries](../operators/ivr-canary.md).",
        &[super::kpi::CANARY],
        &strowger_model::targets::canary::CanarySpec::default(),
    );
    section(
        into,
        "[[saved_report]]",
        "An SQL query with a chart. See [saved reports](../supervisors/sql.md#saved-reports).",
        &[super::saved_report::SAVED_REPORT],
        &strowger_model::site::SavedReportSpec::default(),
    );
    section(
        into,
        "[[report]]",
        "Scheduled reports. See [reports](../supervisors/reports.md#scheduled-reports).",
        &[report::REPORT],
        &ReportSpec::default(),
    );
    section(
        into,
        "[[webhook]]",
        "Event delivery over HTTP. See [webhooks](../integrators/webhooks.md).",
        &[webhook::WEBHOOK],
        &WebhookSpec::default(),
    );
    connectors(into);
    section(
        into,
        "[[credential]]",
        "API keys and OAuth 2. See [outbound authentication](../integrators/credentials.md).",
        &[super::credential::CREDENTIAL],
        &Default::default(),
    );
    let agent = AgentSpec::default();
    section(
        into,
        "[[agent]]",
        "Agents, with their queues and skills.",
        &[centre::AGENT],
        &agent,
    );
    section(
        into,
        "[[skill]]",
        "Valid agent skills. If none are declared, any skill name is accepted.",
        &[centre::SKILL],
        &(),
    );
    section(
        into,
        "[[team]]",
        "Valid teams. If none are declared, any team name is accepted.",
        &[centre::TEAM],
        &(),
    );
    section(
        into,
        "[[pause]]",
        "Not ready reason codes. If any are defined, agents must choose one.",
        &[centre::PAUSE],
        &PauseSpec::default(),
    );
    section(
        into,
        "[[hours]]",
        "Weekly schedules; omitted days are closed. See [business hours](../operators/business-hours.md).",
        &[hours::HOURS],
        &HoursSpec::default(),
    );
    section(
        into,
        "[[holiday]]",
        "Holidays and other exceptions to business hours.",
        &[crate::holiday::HOLIDAY],
        &(),
    );
    section(
        into,
        "[[trunk]]",
        "Trunks to carriers and other PBXs. See [SIP trunks](../operators/sip-trunks.md).",
        tables::TRUNK,
        &TrunkSpec::default(),
    );
    let route = RouteSpec::default();
    section(
        into,
        "[[route]]",
        "Outbound routes. See [outbound routing](../operators/outbound-routing.md).",
        &[super::route::ROUTE],
        &route,
    );
    into.push_str("\nA route for all callers:\n\n```toml\n[[route]]\nprefix = \"9\"\nstrip = 1\ntrunk = \"carrier\"\n```\n");
    section(
        into,
        "[[rate]]",
        "Outbound call rates, used for [spending limits](../operators/toll-fraud.md#minute-and-spending-limits).",
        &[limit::RATE],
        &RateSpec::default(),
    );
    customers(into);
    section(
        into,
        "[provisioning]",
        "Phone auto-provisioning. See [provisioning](../operators/provisioning.md).",
        &[provisioning::PROVISIONING],
        &Provisioning::default(),
    );
    section(
        into,
        "[[contact]]",
        "Shared contacts in the [phonebook](../operators/phonebook.md).",
        &[super::contact::CONTACT],
        &strowger_model::site::SharedContact::default(),
    );
    section(
        into,
        "[[phone_model]]",
        "Custom [provisioning templates](../operators/provisioning.md#custom-templates).",
        &[provisioning::PHONE_MODEL],
        &(),
    );
    section(
        into,
        "[codes]",
        "Feature codes; an empty string disables a code. See [call features](../operators/call-features.md).",
        &[codes::CODES],
        &FeatureCodes::default(),
    );
    section(
        into,
        "[privacy]",
        "Masking of external numbers and names by role. See [number \
         masking](../operators/gdpr.md#number-masking).",
        &[privacy::PRIVACY],
        &Privacy::default(),
    );
    text
}

fn connectors(into: &mut Reference) {
    use strowger_model::conversation::Medium;
    use strowger_model::site::AccountSpec;
    section(
        into,
        "[[email]]",
        "Mailboxes whose mail is routed to a queue. See [e-mail](../operators/email.md).",
        &[super::account::ACCOUNT, super::email::EMAIL],
        &AccountSpec::new(Medium::Email),
    );
    into.push_str("\nEach entry in `rules`:\n");
    table(
        into,
        &[super::email_intake::RULE],
        &strowger_model::site::EmailRule::default(),
    );
    let (common, sms) = (super::account::ACCOUNT, AccountSpec::new(Medium::Sms));
    let (smpp, gateways) =
        super::sms::SMS.split_at(super::sms::SMS.len() - super::sms::GATEWAY_KEYS);
    section(
        into,
        "[[sms]]",
        "SMS accounts. See [SMS](../operators/sms.md).",
        &[common, smpp],
        &sms,
    );
    into.push_str("\nHTTP gateways take these instead of the SMPP keys:\n");
    table(into, &[gateways], &sms);
    // The example has one protocol; typed edits need the keys of all.
    into.sections.pop();
    into.sections
        .push(Section::new("[[sms]]", &[common, super::sms::SMS], &sms));
    section(
        into,
        "[[connector]]",
        "Bridges to other messengers. See the [connector API](../integrators/connector-api.md).",
        &[super::account::ACCOUNT, super::connector::CONNECTOR],
        &AccountSpec::new(Medium::Connector),
    );
}

/// The sections about what is known of customers.
fn customers(into: &mut Reference) {
    section(
        into,
        "[[tier]]",
        "Queue treatment by customer tier. See [VIP tiers](../supervisors/segments.md#vip-tiers).",
        &[standing::TIER],
        &standing::Tier::default(),
    );
    section(
        into,
        "[[field]]",
        "Custom customer fields. See [fields](../supervisors/customers.md#fields).",
        &[kinds::FIELD],
        &FieldSpec::default(),
    );
    section(
        into,
        "[[kind]]",
        "Custom record types. See [record types](../supervisors/customers.md#record-types).",
        &[kinds::KIND],
        &KindSpec::default(),
    );
    section(
        into,
        "[[case]]",
        "Case types, such as complaints. See [cases](../supervisors/cases.md).",
        &[cases::CASE],
        &CaseSpec::default(),
    );
    into.push_str("\nEach entry in `actions`:\n");
    table(into, &[super::case_actions::ACTION], &Default::default());
    section(
        into,
        "[[station]]",
        "Service stations with bookable slots. See [appointments](../supervisors/appointments.md).",
        &[super::station::STATION],
        &StationSpec::default(),
    );
    section(
        into,
        "[[value]]",
        "Per-customer metrics, such as total spend. See [computed \
         values](../supervisors/segments.md#computed-values).",
        &[standing::VALUE],
        &ValueSpec::default(),
    );
    section(
        into,
        "[[segment]]",
        "Customer segments. See [segments](../supervisors/segments.md).",
        &[standing::SEGMENT],
        &SegmentSpec::default(),
    );
    section(
        into,
        "[[campaign]]",
        "Outbound campaigns. See [campaigns](../supervisors/campaigns.md).",
        &[campaign::CAMPAIGN, super::dialer::DIALER],
        &CampaignSpec::default(),
    );
    // These keys exclude each other, so they are no part of the section's example.
    let keys = [
        campaign::CAMPAIGN,
        super::dialer::DIALER,
        campaign_content::CONTENT,
    ];
    into.sections.pop();
    into.sections.push(Section::new(
        "[[campaign]]",
        &keys,
        &CampaignSpec::default(),
    ));
    into.push_str("\nFor [agentless campaigns](../supervisors/agentless-campaigns.md), [AMD](../supervisors/amd.md) and [A/B tests](../supervisors/ab-testing.md):\n");
    table(into, &[campaign_content::CONTENT], &CampaignSpec::default());
    into.push_str("\nEach entry in `variants`:\n");
    table(
        into,
        &[campaign_content::VARIANT],
        &campaign_content::default_variant(),
    );
}

/// The sections about what agents see beside a call.
fn workplace(into: &mut Reference) {
    section(
        into,
        "[[outcome]]",
        "Call outcomes (disposition codes). See [outcomes](../supervisors/outcomes.md).",
        &[workplace::OUTCOME],
        &(),
    );
    section(
        into,
        "[[script]]",
        "Scripts that guide agents through a call. See [agent scripts](../supervisors/agent-scripts.md).",
        &[workplace::GUIDE],
        &AgentScriptSpec::default(),
    );
    into.push_str(
        "\nEach entry in `steps` (its `choices` each have a `label` and the next step in `go`):\n",
    );
    table(into, &[workplace::GUIDE_STEP], &AgentScriptStep::default());
    section(
        into,
        "[[scorecard]]",
        "Evaluation forms for [quality reviews](../supervisors/quality.md).",
        &[super::quality::SCORECARD],
        &Default::default(),
    );
    into.push_str("\nEach entry in `criteria`:\n");
    table(into, &[super::quality::CRITERION], &Default::default());
    section(
        into,
        "[[sampling]]",
        "Rules that [select contacts for review](../supervisors/quality.md#sampling).",
        &[super::quality::SAMPLING],
        &Default::default(),
    );
    section(
        into,
        "[[faq]]",
        "A searchable [FAQ](../supervisors/agent-scripts.md#faq) for agents.",
        &[workplace::FAQ],
        &(),
    );
    section(
        into,
        "[[secret]]",
        "Sensitive input, such as a card number, that agents can request during a call. See \
         [secure DTMF capture](../supervisors/secure-dtmf.md).",
        &[secret::SECRET],
        &SecureDtmfSpec::default(),
    );
    section(
        into,
        "[[city]]",
        "City names by number prefix. Major cities in China and Germany are built in.",
        &[workplace::CITY],
        &(),
    );
}

/// A section with an example and its keys. `usual` has what holds unless written.
fn section<S: Clone>(
    text: &mut Reference,
    name: &'static str,
    meaning: &str,
    keys: &[&[SiteKey<S>]],
    usual: &S,
) {
    text.sections.push(Section::new(name, keys, usual));
    text.push_str(&format!("\n## `{name}`\n\n{meaning}\n\n```toml\n{name}\n"));
    for key in keys.iter().copied().flatten() {
        let or = if key.instead_of.is_some() {
            "# or "
        } else {
            ""
        };
        text.push_str(&format!("{or}{} = {}\n", key.name, key.example));
    }
    text.push_str("```\n\n| Key | Type | Default | Description |\n|---|---|---|---|\n");
    for key in keys.iter().copied().flatten() {
        let (form, without) = (key.describe_type(usual), unless_written(keys, key, usual));
        row(text, key, &[&form, &without, key.meaning]);
    }
}

/// The keys of a part of a value, such as a step, each with its example.
fn table<S: Clone>(text: &mut Reference, keys: &[&[SiteKey<S>]], usual: &S) {
    text.push_str("\n| Key | Type | Default | Example | Description |\n|---|---|---|---|---|\n");
    for key in keys.iter().copied().flatten() {
        let example = format!("`{} = {}`", key.name, key.example);
        let (form, without) = (key.describe_type(usual), unless_written(keys, key, usual));
        row(text, key, &[&form, &without, &example, key.meaning]);
    }
}

fn row<S>(text: &mut Reference, key: &SiteKey<S>, cells: &[&str]) {
    #[cfg(test)]
    text.levels.push(key.level);
    let name = key.name;
    let cells = cells.iter().map(|cell| cell.replace('|', "\\|"));
    let cells = cells.collect::<Vec<_>>().join(" | ");
    text.push_str(&format!("| `{name}` | {cells} |\n"));
}

/// The value that holds without this key, which `usual` has, or the keys that must be there then.
fn unless_written<S: Clone>(keys: &[&[SiteKey<S>]], key: &SiteKey<S>, usual: &S) -> String {
    let others = alternatives(keys, key.name);
    if !others.is_empty() {
        let others: Vec<String> = others.iter().map(|other| format!("`{other}`")).collect();
        return format!("required unless {} is set", words::join_or(&others));
    }
    match key.format_value(usual) {
        _ if key.needed => "required".to_owned(),
        Some(shown) if !shown.is_empty() => shown,
        _ => "none".to_owned(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use super::super::read;
    use super::*;

    /// The examples of all sections as one site file.
    pub(crate) fn example() -> String {
        let text = reference();
        let blocks = text.split("```toml\n").skip(1);
        blocks.filter_map(|rest| rest.split("```").next()).collect()
    }

    /// The files that the examples name.
    pub(crate) fn files() -> BTreeMap<String, Vec<u8>> {
        let sound = super::super::tests::wav();
        let sounds = [
            "hold.wav",
            "hello.wav",
            "news.wav",
            "sales.wav",
            "recorded.wav",
        ];
        let mut files: BTreeMap<_, _> = sounds.map(|name| (name.to_owned(), sound.clone())).into();
        let users = b"extension,password\n1001,geheim\n".to_vec();
        files.insert("users.csv".to_owned(), users);
        for secret in ["telco.secret", "orders.secret", "shop.secret"] {
            files.insert(secret.to_owned(), b"geheim\n".to_vec());
        }
        files.insert("bridge.secret".to_owned(), b"0123456789abcdef".to_vec());
        let authority = super::super::look_up::tests::AUTHORITY;
        files.insert("company-ca.pem".to_owned(), authority.into());
        let faq = b"question,answer\nHow long?,Two years\n".to_vec();
        files.insert("faq.csv".to_owned(), faq);
        let calendar = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20990101\nEND:VEVENT\nEND:VCALENDAR";
        files.insert("holidays.ics".to_owned(), calendar.into());
        files.insert(
            "french/rules".to_owned(),
            b"%number: z\xc3\xa9ro; un;".to_vec(),
        );
        files.insert("french/words".to_owned(), b"z\xc3\xa9ro\nun\n".to_vec());
        files.insert("reception.cfg".to_owned(), b"user = {{ login }}\n".to_vec());
        files
    }

    #[test]
    fn the_page_is_made_from_the_tables() {
        let path = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../docs/reference/site-file.md"
        );
        if std::env::var_os("STROWGER_RECORD").is_some() {
            std::fs::write(path, reference()).expect("the repository is writable");
        }
        let page = std::fs::read_to_string(path).expect("the page");
        assert!(
            page == reference(),
            "the page is stale: STROWGER_RECORD=1 cargo test -p strowger-site the_page_is_made"
        );
    }

    /// The level of the first release whose interface inventory has this key, else the open level.
    fn released_level(inventories: &[String], section: &str, key: &str) -> u32 {
        let scope = format!("site {section}:");
        let lacks = |inventory: &&String| {
            let keys = inventory.lines().find_map(|line| line.strip_prefix(&scope));
            !keys.is_some_and(|keys| keys.split(' ').any(|one| one == key))
        };
        1 + inventories.iter().take_while(lacks).count() as u32
    }

    #[test]
    fn keys_state_the_level_of_their_first_release() {
        let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/fixtures");
        let inventory = |level: u32| {
            std::fs::read_to_string(format!("{fixtures}/level-{level}/interface.txt")).ok()
        };
        let inventories: Vec<String> = (1..).map_while(inventory).collect();
        let Reference { page, levels, .. } = build();
        let (mut levels, mut section) = (levels.into_iter(), "");
        let mut keys = BTreeMap::new();
        for line in page.lines() {
            let name = line.split('`').nth(1).unwrap_or_default();
            if line.starts_with("## `") || line.starts_with("Each entry in `") {
                section = name.trim_matches(['[', ']']);
            } else if line.starts_with("| `") {
                let released = released_level(&inventories, section, name);
                // Sections may share a key; it is as old as its first use.
                let key = (name, line.rsplit(" | ").next(), levels.next());
                let first = keys.entry(key).or_insert((released, section));
                *first = (released, section).min(*first);
            }
        }
        assert!(keys.len() > 500, "only {} keys", keys.len());
        let wrong = keys
            .iter()
            .filter(|((.., stated), (released, _))| *stated != Some(*released));
        let wrong: Vec<String> = wrong
            .map(|((name, ..), (level, section))| format!("{section}.{name}: use .since({level})"))
            .collect();
        assert!(wrong.is_empty(), "{wrong:#?}");
    }

    #[test]
    fn the_newest_key_is_reported_with_its_place() {
        let site = "[cluster]\nservice_addresses = [\"127.0.0.1\"]\n[tenant]\nname = \"a\"\ndomain = \"a.invalid\"\n";
        let newest = |text: &str| {
            read("site.toml", text, &files())
                .expect("valid")
                .newest_key
                .expect("it has keys")
        };
        assert_eq!(newest(site).level, 1);
        let key = newest(&format!("{site}max_call_s = 600\n"));
        assert_eq!((key.name, key.level), ("max_call_s", 2));
        assert_eq!(key.place, "site.toml:6");
    }

    #[test]
    fn examples_make_one_valid_site() {
        let first = example();
        read("site.toml", &first, &files()).expect("valid");
        let mut other: Vec<&str> = Vec::new();
        for line in first.lines() {
            match line.strip_prefix("# or ") {
                Some(instead) => {
                    other.pop();
                    other.push(instead);
                }
                None => other.push(line),
            }
        }
        // These runs of four keys apply only to the first alternative of their sections.
        for first_key in ["items = ", "client_id = \"strowger\""] {
            let is_run = |run: &[&str]| {
                run[0].starts_with(first_key)
                    && (run[2].starts_with("next_page") || run[2].starts_with("refresh_token_file"))
            };
            let start = other.windows(4).position(is_run).expect(first_key);
            other.drain(start..start + 4);
        }
        read("site.toml", &other.join("\n"), &files()).expect("valid");
    }

    #[test]
    fn every_key_refuses_a_value_of_another_kind() {
        let text = example();
        let lines: Vec<&str> = text.lines().collect();
        for (place, line) in lines.iter().enumerate() {
            let Some((key, _)) = line.trim_start_matches("# or ").split_once(" = ") else {
                continue;
            };
            // No key takes a time. What may be written instead of it is left out.
            let mut changed = lines.clone();
            let wrong = format!("{key} = 07:32:00");
            changed[place] = &wrong;
            let is_other = |before: &usize| lines[before + 1].starts_with("# or ");
            for before in (0..place).rev().take_while(is_other) {
                changed[before] = "";
            }
            let read = read("site.toml", &changed.join("\n"), &files());
            let fault = read.map(|_| ()).expect_err(key).to_string();
            let wanted = [format!("site.toml:{}:", place + 1), format!("`{key}`")];
            assert!(wanted.iter().all(|words| fault.contains(words)), "{fault}");
        }
    }
}
