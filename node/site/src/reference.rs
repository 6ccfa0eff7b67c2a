//! The reference of the site file, made from the tables of its keys.

use strowger_core::crm::{CaseSpec, FieldSpec, KindSpec};
use strowger_core::pbx::business_hours::HoursSpec;
use strowger_core::pbx::parking::ParkSpec;
use strowger_core::site::{
    AgentSpec, CampaignSpec, ClientSpec, Codes, CopySpec, CrmSpec, ExtensionSpec, FlowSpec,
    GuideSpec, GuideStep, LookUpSpec, MailboxOwner, MailboxSpec, MenuSpec, NumberSpec, PauseSpec,
    Privacy, Provisioning, Public, QueueSpec, RateSpec, RelaxStep, ReportSpec, RingGroupSpec,
    RoomSpec, RouteSpec, SecretSpec, SegmentSpec, Site, Target, TrunkSpec, ValueSpec, WebhookSpec,
};

use super::keys::{SiteKey, others};
use super::{
    campaign, cases, centre, codes, copy, flow_test, hours, kinds, language, limit, look_up,
    mailbox, own_crm, parking, price, privacy, provisioning, public, read, report, ring_group,
    room, script, secret, standing, tables, trunk, webhook, words, workplace,
};

const HEAD: &str = "# Every key of the site file

The site file says what the exchange does: `strowger site apply FILE` puts it in force on all nodes
at once, `--dry-run` shows what would change. The examples of all sections together are one valid
file, so each line can be copied. This page is made from the tables that read the file.

The column *Value* says what can be written. A *text* stands in quotes, as in the example, and a *file* is
the name of one beside the site file. *Unless written* is what holds without the key.

A *sound* is the name of a WAV, FLAC, MP3 or Ogg file (with Vorbis or Opus) of up to half an hour. It is
played as telephones sound, with one channel and without tones above 4 kHz. In the place of a file,
`\"say: Welcome to our house.\"` is a text that the exchange [speaks](menus.md#texts).
";

/// The whole reference, in Markdown: what `docs/site.md` holds.
pub fn reference() -> String {
    let mut text = HEAD.to_owned();
    let site = Site::default();
    let into = &mut text;
    section(
        into,
        "[cluster]",
        "The cluster, seen from outside.",
        &[read::CLUSTER],
        &site,
    );
    section(
        into,
        "[public]",
        "A router in front of all service addresses. Leave it out where carriers reach these. See also \
         [behind one public address](trunks.md#behind-one-public-address).",
        &[public::PUBLIC],
        &Public::default(),
    );
    section(
        into,
        "[tenant]",
        "The company whose exchange this is.",
        tables::TENANT,
        &site,
    );
    section(
        into,
        "[[extension]]",
        "Phones of the house and who may use them.",
        tables::EXTENSION,
        &ExtensionSpec::default(),
    );
    section(
        into,
        "[[number]]",
        "Further numbers, inside and outside. See also [opening hours](hours.md).",
        &[read::NUMBER],
        &NumberSpec {
            target: Target::Queue("main".into()),
            public: false,
            greeting: None,
            hours: None,
            record: None,
        },
    );
    section(
        into,
        "[[park]]",
        "Parking places: pass a caller on to one, and dial it at another phone to go on. See also \
         [what a phone can do to a call](calls.md).",
        &[parking::PARK],
        &ParkSpec::default(),
    );
    section(
        into,
        "[[room]]",
        "Conference rooms: all who dial the number of one talk with each other. See also \
         [several people in one call](calls.md#several-people-in-one-call).",
        &[room::ROOM],
        &RoomSpec::default(),
    );
    section(
        into,
        "[[queue]]",
        "Callers who wait for an agent. See also [who is offered which caller](dispatch.md) and \
         [what callers hear](queues.md).",
        tables::QUEUE,
        &QueueSpec::default(),
    );
    into.push_str("\nA step of `relax`:\n");
    table(into, &[centre::STEP], &RelaxStep::default());
    section(
        into,
        "[[client]]",
        "Companies for which the agents answer calls. See also [client companies](clients.md).",
        tables::CLIENT,
        &ClientSpec::default(),
    );
    into.push_str("\nA price of `price`:\n");
    table(into, &[price::PRICE], &price::Price::default());
    section(
        into,
        "[[ring_group]]",
        "Extensions that ring for one number. See also [calls](calls.md#ring-groups).",
        &[ring_group::RING_GROUP],
        &RingGroupSpec::default(),
    );
    section(
        into,
        "[[menu]]",
        "A prompt, and keys that lead on. See also [menus and flows](menus.md).",
        &[script::MENU],
        &MenuSpec::default(),
    );
    section(
        into,
        "[[flow]]",
        "Questions and decisions before a call goes on. See also [menus and flows](menus.md#flows).",
        &[script::FLOW],
        &FlowSpec::default(),
    );
    into.push_str(
        "\nA step of `steps` does one thing. It has `play`, `say`, `ask`, `record`, `when`, `hours`, `set`, \
         `look_up` or `go`:\n",
    );
    let steps = &[script::STEP, script::record::KEYS];
    table(into, steps, &script::Draft::default());
    section(
        into,
        "[[language]]",
        "A language whose voices read no dates and times, or with recordings of your own for its words. See also \
         [words of your own](languages.md).",
        &[language::LANGUAGE],
        &(),
    );
    section(
        into,
        "[[flow_test]]",
        "An imaginary caller, to test menus and flows. If the caller comes elsewhere, the site is refused. See also \
         [tests in the site](menus.md#tests-in-the-site).",
        &[flow_test::FLOW_TEST],
        &flow_test::FlowTest::default(),
    );
    section(
        into,
        "[[look_up]]",
        "Where flows look something up while a caller waits. See also [enquiries](enquiries.md).",
        &[look_up::LOOK_UP],
        &LookUpSpec::default(),
    );
    section(
        into,
        "[[copy]]",
        "Tables of customers that the exchange copies by itself. See also \
         [enquiries](enquiries.md#by-periodic-copy).",
        &[copy::COPY],
        &CopySpec::default(),
    );
    section(
        into,
        "[[crm]]",
        "Customers who stay in a company's own system: it tells who calls, and gets each call. See also \
         [enquiries](enquiries.md#customers-who-stay-in-your-own-system).",
        &[own_crm::CRM],
        &CrmSpec::default(),
    );
    section(
        into,
        "[[mailbox]]",
        "Where callers leave messages. See also [mailboxes](mailboxes.md).",
        &[mailbox::MAILBOX],
        &MailboxSpec::of(MailboxOwner::Extension("1001".into())),
    );
    workplace(into);
    section(
        into,
        "[[report]]",
        "Reports that the exchange writes by itself. See also [reports](reports.md#reports-by-themselves).",
        &[report::REPORT],
        &ReportSpec::default(),
    );
    section(
        into,
        "[[webhook]]",
        "Other programs that are told what happens. See also [webhooks](webhooks.md).",
        &[webhook::WEBHOOK],
        &WebhookSpec::default(),
    );
    let agent = AgentSpec::default();
    section(
        into,
        "[[agent]]",
        "People who take calls.",
        &[centre::AGENT],
        &agent,
    );
    section(
        into,
        "[[skill]]",
        "Skills that agents may have. Without any such section each agent's are taken as they are.",
        &[centre::SKILL],
        &(),
    );
    section(
        into,
        "[[team]]",
        "Teams, in the same way.",
        &[centre::TEAM],
        &(),
    );
    section(
        into,
        "[[pause]]",
        "Reasons for a pause. When there are any, agents must give one.",
        &[centre::PAUSE],
        &PauseSpec::default(),
    );
    section(
        into,
        "[[hours]]",
        "Opening hours. Days that are left out are closed. See also [opening hours](hours.md).",
        &[hours::HOURS],
        &HoursSpec::default(),
    );
    section(
        into,
        "[[holiday]]",
        "Days that differ.",
        &[hours::HOLIDAY],
        &(),
    );
    section(
        into,
        "[[trunk]]",
        "Lines to carriers and other exchanges. See also [trunks](trunks.md).",
        tables::TRUNK,
        &TrunkSpec::default(),
    );
    let route = RouteSpec::default();
    section(
        into,
        "[[route]]",
        "Which numbers take which trunk.",
        &[trunk::ROUTE],
        &route,
    );
    section(
        into,
        "[[rate]]",
        "What calls outside cost, for limits of money. See also [limits](limits.md#money).",
        &[limit::RATE],
        &RateSpec::default(),
    );
    customers(into);
    section(
        into,
        "[provisioning]",
        "Phones that set themselves up. See also [phones](phones.md#phones-set-themselves-up).",
        &[provisioning::PROVISIONING],
        &Provisioning::default(),
    );
    section(
        into,
        "[[phone_model]]",
        "Templates of your own for such phones.",
        &[provisioning::PHONE_MODEL],
        &(),
    );
    section(
        into,
        "[codes]",
        "What phones dial to forward their calls, and to pass them on. An empty text switches a code \
         off. See also [calls](calls.md#forwarding).",
        &[codes::CODES],
        &Codes::default(),
    );
    section(
        into,
        "[privacy]",
        "How much of people outside each role is shown. See also \
         [privacy](retention.md#numbers-that-not-everybody-sees).",
        &[privacy::PRIVACY],
        &Privacy::default(),
    );
    text
}

/// The sections about what is known of customers.
fn customers(into: &mut String) {
    section(
        into,
        "[[tier]]",
        "How the customers of a tier are served. See also [segments](segments.md#service-by-worth).",
        &[standing::TIER],
        &standing::Tier::default(),
    );
    section(
        into,
        "[[field]]",
        "What you want to know of customers. See also [customers](customers.md#fields).",
        &[kinds::FIELD],
        &FieldSpec::default(),
    );
    section(
        into,
        "[[kind]]",
        "Things you keep records of, beside customers. See also [customers](customers.md#records).",
        &[kinds::KIND],
        &KindSpec::default(),
    );
    section(
        into,
        "[[case]]",
        "Things for which customers wait, such as the answer to a complaint. See also [cases](cases.md).",
        &[cases::CASE],
        &CaseSpec::default(),
    );
    section(
        into,
        "[[value]]",
        "What a customer is worth to you. See also [segments](segments.md#values).",
        &[standing::VALUE],
        &ValueSpec::default(),
    );
    section(
        into,
        "[[segment]]",
        "Customers who have something in common. See also [segments](segments.md).",
        &[standing::SEGMENT],
        &SegmentSpec::default(),
    );
    section(
        into,
        "[[campaign]]",
        "Lists of calls that agents make. See also [campaigns](campaigns.md).",
        &[campaign::CAMPAIGN],
        &CampaignSpec::default(),
    );
}

/// The sections about what agents see beside a call.
fn workplace(into: &mut String) {
    section(
        into,
        "[[outcome]]",
        "How talks end, for agents to choose from. See also [agents](agents.md#outcomes).",
        &[workplace::OUTCOME],
        &(),
    );
    section(
        into,
        "[[script]]",
        "What agents say in a talk. See also [agents](agents.md#scripts-and-usual-questions).",
        &[workplace::GUIDE],
        &GuideSpec::default(),
    );
    into.push_str(
        "\nA step of `steps`. Each of its `choices` has a `label` and, in `go`, the step that follows:\n",
    );
    table(into, &[workplace::GUIDE_STEP], &GuideStep::default());
    section(
        into,
        "[[faq]]",
        "Usual questions with their answers, which agents search.",
        &[workplace::FAQ],
        &(),
    );
    section(
        into,
        "[[secret]]",
        "Secret digits for which agents can ask in a talk, such as the number of a card. See also \
         [agents](agents.md#secret-digits).",
        &[secret::SECRET],
        &SecretSpec::default(),
    );
    section(
        into,
        "[[city]]",
        "Cities of numbers, beside the large ones of China and Germany that the exchange knows.",
        &[workplace::CITY],
        &(),
    );
}

/// A section with an example and its keys. `usual` has what holds unless written.
fn section<S: Clone>(
    text: &mut String,
    name: &str,
    meaning: &str,
    keys: &[&[SiteKey<S>]],
    usual: &S,
) {
    text.push_str(&format!("\n## `{name}`\n\n{meaning}\n\n```toml\n{name}\n"));
    for key in keys.iter().copied().flatten() {
        let or = if key.instead_of.is_some() {
            "# or "
        } else {
            ""
        };
        text.push_str(&format!("{or}{} = {}\n", key.name, key.example));
    }
    text.push_str("```\n\n| Key | Value | Unless written | Meaning |\n|---|---|---|---|\n");
    for key in keys.iter().copied().flatten() {
        let (form, without) = (key.form(usual), unless_written(keys, key, usual));
        row(text, key.name, &[&form, &without, key.meaning]);
    }
}

/// The keys of a part of a value, such as a step, each with its example.
fn table<S: Clone>(text: &mut String, keys: &[&[SiteKey<S>]], usual: &S) {
    text.push_str(
        "\n| Key | Value | Unless written | Example | Meaning |\n|---|---|---|---|---|\n",
    );
    for key in keys.iter().copied().flatten() {
        let example = format!("`{} = {}`", key.name, key.example);
        let (form, without) = (key.form(usual), unless_written(keys, key, usual));
        row(text, key.name, &[&form, &without, &example, key.meaning]);
    }
}

fn row(text: &mut String, name: &str, cells: &[&str]) {
    let cells = cells.iter().map(|cell| cell.replace('|', "\\|"));
    let cells = cells.collect::<Vec<_>>().join(" | ");
    text.push_str(&format!("| `{name}` | {cells} |\n"));
}

/// The value that holds without this key, which `usual` has, or the keys that must be there then.
fn unless_written<S: Clone>(keys: &[&[SiteKey<S>]], key: &SiteKey<S>, usual: &S) -> String {
    let others = others(keys, key.name);
    if !others.is_empty() {
        let others: Vec<String> = others.iter().map(|other| format!("`{other}`")).collect();
        return format!("{} must be there", words::either(&others));
    }
    match key.show(usual) {
        _ if key.needed => "must be there".to_owned(),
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
        let authority = super::super::look_up::tests::AUTHORITY;
        files.insert("company-ca.pem".to_owned(), authority.into());
        let faq = b"question,answer\nHow long?,Two years\n".to_vec();
        files.insert("faq.csv".to_owned(), faq);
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
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/site.md");
        if std::env::var_os("STROWGER_RECORD").is_some() {
            std::fs::write(path, reference()).expect("the repository is writable");
        }
        let page = std::fs::read_to_string(path).expect("the page");
        assert!(
            page == reference(),
            "docs/site.md is old: STROWGER_RECORD=1 cargo test -p strowger-site the_page_is_made"
        );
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
