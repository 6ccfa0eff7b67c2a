//! The difference between two sites, as lines for people, and the things it concerns.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Debug, Display};
use std::net::IpAddr;

use strowger_model::crm::FieldSpec;
use strowger_model::ids::{AgentId, Extension, QueueName, WebhookName};
use strowger_model::keys::{account_secret, lookup_secret, webhook_secret};
use strowger_model::pbx::provisioning::PhoneSpec;
use strowger_model::site::{
    DesktopSpec, NatSpec, PauseSpec, RateSpec, RouteSpec, SegmentSpec, Site, ValueSpec,
};

use super::keys::SiteKey;
use super::{
    ParsedSite, campaign, cases, centre, codes, copy, hours, kinds, language, limit, look_up,
    mailbox, own_crm, parking, privacy, provisioning, public, range, read, report, ring_group,
    room, script, secret, standing, tables, webhook, words, workplace,
};

/// Lines shown; further ones are only counted.
const LINES_MAX: usize = 400;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    /// Lines `+ …`, `- …`, `~ …`.
    pub lines: Vec<String>,
    /// Extensions removed or changed.
    pub extensions: BTreeSet<Extension>,
    /// Agents removed or changed.
    pub agents: BTreeSet<AgentId>,
    /// Queues removed or changed.
    pub queues: BTreeSet<QueueName>,
}

pub fn difference(old: Option<&Site>, new: &Site) -> Difference {
    let empty = Site::default();
    let before = old.unwrap_or(&empty);
    let mut lines = Vec::new();
    if old.is_none() {
        lines.push(format!("+ tenant {}", new.tenant));
    } else {
        let own = |site| [fields(tables::TENANT, site), fields(&[read::CLUSTER], site)].concat();
        let name = format!("tenant {}", new.tenant);
        change(&mut lines, &name, &own(before), &own(new));
        // It was put in force by a version that did not know limits, or says only now in which country it is.
        let closes = |site: &Site| {
            let has_rules = !site.tariff.numbers.is_empty();
            (has_rules, site.numbering.country.is_empty())
        };
        if closes(before) != closes(new) && !new.routes.is_empty() {
            lines.push(format!("~ now {}", limit::describe_allowed(new)));
        }
    }
    set(
        &mut lines,
        "service address",
        &before.service_addresses,
        &new.service_addresses,
    );
    set(
        &mut lines,
        "routed network",
        &before.routed_networks,
        &new.routed_networks,
    );
    let all = &mut lines;
    let public = |site: &Site| -> BTreeMap<IpAddr, NatSpec> {
        let public = site.public.iter();
        public.map(|one| (one.address, one.clone())).collect()
    };
    map(
        all,
        "public address",
        &public(before),
        &public(new),
        |spec| fields(&[public::PUBLIC], spec),
    );
    map(all, "network", &before.networks, &new.networks, |spec| {
        fields(&[super::network::NETWORK], spec)
    });
    let extensions = map(
        all,
        "extension",
        &before.extensions,
        &new.extensions,
        |spec| fields(tables::EXTENSION, spec),
    );
    join_extensions(all);
    map(all, "number", &before.numbers, &new.numbers, |spec| {
        fields(&[read::NUMBER], spec)
    });
    map(all, "fax line", &before.faxes, &new.faxes, |spec| {
        fields(&[super::fax::FAX], spec)
    });
    map(all, "bot", &before.bots, &new.bots, |spec| {
        fields(super::stream::BOT, spec)
    });
    map(all, "stream", &before.streams, &new.streams, |spec| {
        fields(super::stream::STREAM, spec)
    });
    map(all, "target", &before.targets, &new.targets, |spec| {
        fields(&[super::kpi::TARGET], spec)
    });
    map(all, "canary", &before.canaries, &new.canaries, |spec| {
        fields(&[super::kpi::CANARY], spec)
    });
    map(all, "paging group", &before.pages, &new.pages, |spec| {
        fields(&[super::paging::PAGE], spec)
    });
    map(
        all,
        "scorecard",
        &before.quality.scorecards,
        &new.quality.scorecards,
        |spec| fields(&[super::quality::SCORECARD], spec),
    );
    map(
        all,
        "sampling rule",
        &before.quality.sampling,
        &new.quality.sampling,
        |spec| fields(&[super::quality::SAMPLING], spec),
    );
    map(
        all,
        "transcription",
        &before.transcription,
        &new.transcription,
        |spec| fields(&[super::transcription::TRANSCRIPTION], spec),
    );
    map(
        all,
        "keyword rule",
        &before.keywords,
        &new.keywords,
        |spec| fields(&[super::transcription::KEYWORD], spec),
    );
    map(
        all,
        "training scenario",
        &before.training,
        &new.training,
        |spec| fields(&[super::training::TRAINING], spec),
    );
    map(all, "parking slot", &before.parking, &new.parking, |spec| {
        fields(&[parking::PARK], spec)
    });
    map(all, "conference room", &before.rooms, &new.rooms, |spec| {
        fields(&[room::ROOM], spec)
    });
    map(all, "hours", &before.hours, &new.hours, |spec| {
        let mut fields = fields(&[hours::HOURS], spec);
        fields.push(("holidays", hours::format_holidays(spec)));
        fields
    });
    let queues = map(all, "queue", &before.queues, &new.queues, |spec| {
        fields(tables::QUEUE, spec)
    });
    map(
        all,
        "ring group",
        &before.ring_groups,
        &new.ring_groups,
        |spec| fields(&[ring_group::RING_GROUP], spec),
    );
    map(all, "menu", &before.menus, &new.menus, |spec| {
        fields(&[script::MENU], spec)
    });
    map(all, "flow", &before.flows, &new.flows, |spec| {
        fields(&[script::FLOW], spec)
    });
    map(all, "lookup", &before.look_ups, &new.look_ups, |spec| {
        fields(&[look_up::LOOK_UP], spec)
    });
    let (own, others) = (&before.own_words, &new.own_words);
    map(all, "prompt language", own, others, |own| {
        vec![(
            "content",
            words::audio_hash(Some(&language::content_hash(own))),
        )]
    });
    of_workplaces(all, before, new);
    of_customers(all, before, new);
    map(all, "client", &before.clients, &new.clients, |spec| {
        let mut fields = fields(tables::CLIENT, spec);
        fields.push(("queues", words::list(&spec.queues)));
        fields.push(("numbers", words::list(&spec.numbers)));
        let outcomes = spec
            .outcomes
            .iter()
            .map(|name| match spec.outcome_cases.get(name) {
                Some(kind) => format!("{name} (opens {kind})"),
                None => name.clone(),
            });
        fields.push(("outcomes", words::list(outcomes)));
        fields.push(("scripts", words::list(&spec.scripts)));
        fields
    });
    map(
        all,
        "saved report",
        &before.saved_reports,
        &new.saved_reports,
        |spec| fields(&[super::saved_report::SAVED_REPORT], spec),
    );
    map(all, "report", &before.reports, &new.reports, |spec| {
        fields(&[report::REPORT], spec)
    });
    let web =
        |site: &Site| BTreeMap::from_iter(site.web.clone().map(|web| (web.name.clone(), web)));
    map(all, "public name", &web(before), &web(new), |spec| {
        fields(&[super::web::WEB], spec)
    });
    map(all, "TURN server", &before.turn, &new.turn, |spec| {
        fields(&[super::web::TURN], spec)
    });
    map(
        all,
        "credential",
        &before.credentials,
        &new.credentials,
        |spec| fields(&[super::credential::CREDENTIAL], spec),
    );
    accounts(all, before, new);
    map(all, "webhook", &before.webhooks, &new.webhooks, |spec| {
        fields(&[webhook::WEBHOOK], spec)
    });
    let mailboxes = |site: &Site| site.mailboxes.all.clone();
    map(
        all,
        "mailbox",
        &mailboxes(before),
        &mailboxes(new),
        |spec| fields(&[mailbox::MAILBOX], spec),
    );
    let agents = map(all, "agent", &before.agents, &new.agents, |spec| {
        fields(&[centre::AGENT], spec)
    });
    map(all, "trunk", &before.trunks, &new.trunks, |spec| {
        fields(tables::TRUNK, spec)
    });
    let phones = |site: &Site| fields(&[provisioning::PROVISIONING], &site.provisioning);
    change(&mut lines, "provisioning", &phones(before), &phones(new));
    let own = |site: &Site| fields(&[codes::CODES], &site.codes);
    change(&mut lines, "codes", &own(before), &own(new));
    let own = |site: &Site| fields(&[privacy::PRIVACY], &site.privacy);
    change(&mut lines, "privacy", &own(before), &own(new));
    let (was, is) = (&before.provisioning.contacts, &new.provisioning.contacts);
    map(&mut lines, "contact", was, is, |spec| {
        fields(&[super::contact::CONTACT], spec)
    });
    let models = |site: &Site| site.provisioning.models.clone();
    map(
        &mut lines,
        "phone model",
        &models(before),
        &models(new),
        |own| {
            vec![
                ("like", own.like.clone()),
                ("template", words::audio_hash(Some(&own.template))),
            ]
        },
    );
    if order_of_agents(before, new) != order_of_agents(new, before) {
        lines.push("~ agents: reordered".to_owned());
    }
    of_lists(&mut lines, before, new);
    Difference {
        lines: shortened(lines),
        extensions,
        agents,
        queues,
    }
}

/// Adds the lines for sections that the site keeps in lists: each entry is known by its reason or prefix.
fn of_lists(all: &mut Vec<String>, before: &Site, new: &Site) {
    let pauses = |site: &Site| -> BTreeMap<String, PauseSpec> {
        let pauses = site.pauses.iter();
        pauses
            .map(|one| (one.reason.clone(), one.clone()))
            .collect()
    };
    map(all, "pause", &pauses(before), &pauses(new), |pause| {
        fields(&[centre::PAUSE], pause)
    });
    let routes = |site: &Site| -> BTreeMap<String, RouteSpec> {
        let routes = site.routes.iter();
        routes
            .map(|one| (super::route::title(one), one.clone()))
            .collect()
    };
    map(all, "route", &routes(before), &routes(new), |route| {
        fields(&[super::route::ROUTE], route)
    });
    let order = |site: &Site, other: &Site| -> Vec<String> {
        let (titles, kept) = (site.routes.iter().map(super::route::title), routes(other));
        titles.filter(|title| kept.contains_key(title)).collect()
    };
    if order(before, new) != order(new, before) {
        all.push(format!("~ route order: {}", order(new, new).join(", ")));
    }
    let rates = |site: &Site| -> BTreeMap<String, RateSpec> {
        let rates = site.tariff.rates.iter();
        rates.map(|one| (numbers_of(one), one.clone())).collect()
    };
    let [old_costs, new_costs] = [before, new].map(super::carrier_cost::prices_by_label);
    map(all, "cost", &old_costs, &new_costs, |price| {
        vec![("amount", limit::format_amount(*price))]
    });
    map(all, "rate", &rates(before), &rates(new), |rate| {
        fields(&[limit::RATE], rate)
    });
}

/// The numbers that a rate is for. Without a beginning they are all that no other rate has.
fn numbers_of(rate: &RateSpec) -> String {
    if rate.prefix.is_empty() {
        return "(default)".to_owned();
    }
    rate.prefix.clone()
}

/// Adds the lines for what agents see beside a call.
fn of_workplaces(all: &mut Vec<String>, before: &Site, new: &Site) {
    let (own, others) = (&before.workplace, &new.workplace);
    set(all, "outcome", &own.outcomes, &others.outcomes);
    map(
        all,
        "case type for outcome",
        &own.cases,
        &others.cases,
        |kind| vec![("kind", kind.to_string())],
    );
    map(all, "script", &own.guides, &others.guides, |spec| {
        fields(&[workplace::GUIDE], spec)
    });
    map(all, "secret", &own.secrets, &others.secrets, |spec| {
        fields(&[secret::SECRET], spec)
    });
    map(all, "city", &own.cities, &others.cities, |city| {
        vec![("name", city.clone())]
    });
    all.extend(usual_questions(own, others));
}

/// Adds the lines for customers and records: what is known of them, and where they come from.
fn of_customers(all: &mut Vec<String>, before: &Site, new: &Site) {
    let (own, others) = (standing::tiers(before), standing::tiers(new));
    map(all, "tier", &own, &others, |tier| {
        fields(&[standing::TIER], tier)
    });
    let own = |site: &Site| -> BTreeMap<String, FieldSpec> {
        let fields = site.records.customer_fields.iter();
        let named = fields.map(|field| (field.name.clone(), field.clone()));
        named.collect()
    };
    map(all, "field", &own(before), &own(new), |field| {
        fields(&[kinds::FIELD], field)
    });
    let (own, others) = (&before.records.kinds, &new.records.kinds);
    map(all, "record type", own, others, |kind| {
        fields(&[kinds::KIND], kind)
    });
    let (own, others) = (&before.records.cases, &new.records.cases);
    map(all, "case type", own, others, |kind| {
        fields(&[cases::CASE], kind)
    });
    let (own, others) = (&before.records.stations, &new.records.stations);
    map(all, "station", own, others, |station| {
        fields(&[super::station::STATION], station)
    });
    of_segments(all, before, new);
    let (own, others) = (&before.records.campaigns, &new.records.campaigns);
    map(all, "campaign", own, others, |spec| {
        fields(
            &[
                campaign::CAMPAIGN,
                super::dialer::DIALER,
                super::campaign_content::CONTENT,
            ],
            spec,
        )
    });
    map(all, "copy", &before.copies, &new.copies, |spec| {
        fields(&[copy::COPY], spec)
    });
    map(all, "crm", &before.crms, &new.crms, |spec| {
        fields(&[own_crm::CRM], spec)
    });
}

/// Adds the lines for values and segments of customers.
fn of_segments(all: &mut Vec<String>, before: &Site, new: &Site) {
    let values = |site: &Site| -> BTreeMap<String, ValueSpec> {
        let values = site.standing.values.iter();
        values.map(|one| (one.name.clone(), one.clone())).collect()
    };
    map(all, "value", &values(before), &values(new), |value| {
        fields(&[standing::VALUE], value)
    });
    let segments = |site: &Site| -> BTreeMap<String, SegmentSpec> {
        let segments = site.standing.segments.iter();
        segments
            .map(|one| (one.name.clone(), one.clone()))
            .collect()
    };
    let (own, others) = (segments(before), segments(new));
    map(all, "segment", &own, &others, |segment| {
        fields(&[standing::SEGMENT], segment)
    });
    // The first segment of a customer gives tier and offer.
    let order = |site: &Site, other: &BTreeMap<String, SegmentSpec>| -> Vec<String> {
        let names = site.standing.segments.iter().map(|one| one.name.clone());
        names.filter(|name| other.contains_key(name)).collect()
    };
    if order(before, &others) != order(new, &own) {
        all.push("~ segments: reordered".to_owned());
    }
}

/// Further lines: phones that set themselves up and lose extensions with the new site.
pub fn phone_changes<'p>(phones: impl Iterator<Item = &'p PhoneSpec>, new: &Site) -> Vec<String> {
    let line = |phone: &PhoneSpec| {
        let extensions = phone.extensions.iter();
        let left = extensions.filter(|one| new.extensions.contains_key(one));
        let left: Vec<&Extension> = left.collect();
        let (mac, before) = (phone.mac, words::list(&phone.extensions));
        match left.len() {
            0 => Some(format!("- phone {mac}")),
            count if count == phone.extensions.len() => None,
            _ => Some(format!(
                "~ phone {mac}: extensions {before} → {}",
                words::list(left)
            )),
        }
    };
    let phones = phones.filter(|phone| phone.tenant == new.tenant);
    shortened(phones.filter_map(line).collect())
}

/// Further lines: trunks and extensions that stay and get another password. `is_other` says so for
/// the name under which a password is kept. The passwords themselves are never shown.
pub fn password_changes(
    old: &Site,
    new: &ParsedSite,
    is_other: impl Fn(&Extension) -> bool,
) -> Vec<String> {
    let trunks = new.accounts.keys();
    let trunks = trunks.filter(|name| old.trunks.contains_key(*name));
    let trunks = trunks.filter(|name| is_other(&account_secret(name)));
    let mut lines: Vec<String> = trunks
        .map(|name| format!("~ password of trunk {name} changed"))
        .collect();
    let look_ups = new.look_ups.keys();
    // With another address the same secret is sealed anew.
    let look_ups = look_ups.filter(|name| old.host_of(name) == new.site.host_of(name));
    let look_ups = look_ups.filter(|name| is_other(&lookup_secret(name)));
    lines.extend(look_ups.map(|name| {
        // That of a copy, or of a company's own system, has a name that says so.
        let kind = if new.site.look_ups.contains_key(name) {
            "lookup "
        } else {
            ""
        };
        format!("~ secret of {kind}{name} changed")
    }));
    let webhooks = new.webhooks.keys();
    let url = |site: &Site, name: &WebhookName| Some(site.webhooks.get(name)?.url.clone());
    let webhooks = webhooks.filter(|name| url(old, name) == url(&new.site, name));
    let webhooks = webhooks.filter(|name| is_other(&webhook_secret(name)));
    lines.extend(webhooks.map(|name| format!("~ secret of webhook {name} changed")));
    let extensions = new.passwords.keys();
    let extensions = extensions.filter(|one| old.extensions.contains_key(*one));
    let extensions = extensions.filter(|one| is_other(one));
    let extensions = range::collapse(extensions.map(Extension::as_str)).join(", ");
    if !extensions.is_empty() {
        lines.push(format!("~ passwords of extensions {extensions} changed"));
    }
    lines
}

fn shortened(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LINES_MAX {
        let more = lines.len() - LINES_MAX;
        lines.truncate(LINES_MAX);
        lines.push(format!("… and {more} more"));
    }
    lines
}

type Fields = Vec<(&'static str, String)>;

/// The keys of a section that are shown, with their values.
fn fields<S: Clone>(keys: &[&[SiteKey<S>]], spec: &S) -> Fields {
    let all = keys.iter().copied().flatten();
    let mut copy = None;
    all.filter_map(|key| Some((key.name, key.format_with(spec, &mut copy)?)))
        .collect()
}

/// Agents of `site` that `other` has too, in the order of the file.
fn order_of_agents<'s>(site: &'s Site, other: &Site) -> Vec<&'s AgentId> {
    let agents = site.agents.iter();
    let mut common: Vec<_> = agents
        .filter(|(id, _)| other.agents.contains_key(*id))
        .map(|(id, spec)| (spec.place, id))
        .collect();
    common.sort_unstable();
    common.into_iter().map(|(_, id)| id).collect()
}

/// The line for usual questions. They are thousands, in a file of their own.
fn usual_questions(old: &DesktopSpec, new: &DesktopSpec) -> Option<String> {
    let count = |spec: &DesktopSpec| {
        let file = spec.questions.map(|file| file.count);
        let own = u64::try_from(spec.faq.len()).unwrap_or(u64::MAX);
        file.unwrap_or(own)
    };
    let is_same = old.questions == new.questions && old.faq == new.faq;
    match (count(old), count(new)) {
        _ if is_same => None,
        (0, new) => Some(format!("+ {new} FAQ entries")),
        (old, 0) => Some(format!("- {old} FAQ entries")),
        (old, new) => Some(format!("~ FAQ entries changed: {old} → {new}")),
    }
}

fn accounts(lines: &mut Vec<String>, old: &Site, new: &Site) {
    for medium in strowger_model::conversation::Medium::ALL {
        let [old, new] = [old, new].map(|site| {
            let accounts = site.accounts.iter().filter(|(id, _)| id.medium() == medium);
            let keys = [super::account::ACCOUNT, super::account::keys(medium)];
            accounts
                .map(|(id, spec)| (id.name(), fields(&keys, spec)))
                .collect::<BTreeMap<_, _>>()
        });
        map(lines, medium.as_str(), &old, &new, Fields::clone);
    }
}

/// Adds the lines for two maps. Returns the keys that were removed or changed.
fn map<K: Ord + Clone + Display, V: PartialEq>(
    lines: &mut Vec<String>,
    word: &str,
    old: &BTreeMap<K, V>,
    new: &BTreeMap<K, V>,
    fields: fn(&V) -> Fields,
) -> BTreeSet<K> {
    let mut touched = BTreeSet::new();
    for (key, was) in old {
        match new.get(key) {
            None => lines.push(format!("- {word} {key}")),
            Some(is) if is != was && fields(is) != fields(was) => {
                change(lines, &format!("{word} {key}"), &fields(was), &fields(is));
            }
            Some(_) => continue,
        }
        touched.insert(key.clone());
    }
    let added = new.keys().filter(|key| !old.contains_key(key));
    lines.extend(added.map(|key| format!("+ {word} {key}")));
    touched
}

/// Makes one line of those that say the same about several extensions in a row.
fn join_extensions(lines: &mut Vec<String>) {
    // The change and its extensions; without any, a line as it is.
    let mut joined: Vec<(String, Vec<String>)> = Vec::new();
    for line in lines.drain(..) {
        let change = line.strip_prefix("~ extension ");
        let Some((name, change)) = change.and_then(|change| change.split_once(": ")) else {
            joined.push((line, Vec::new()));
            continue;
        };
        match joined.last_mut() {
            Some((last, names)) if !names.is_empty() && last.as_str() == change => {
                names.push(name.to_owned());
            }
            _ => joined.push((change.to_owned(), vec![name.to_owned()])),
        }
    }
    lines.extend(
        joined
            .into_iter()
            .map(|(text, names)| match names.as_slice() {
                [] => text,
                [name] => format!("~ extension {name}: {text}"),
                names => {
                    let names = range::collapse(names.iter().map(String::as_str)).join(", ");
                    format!("~ extensions {names}: {text}")
                }
            }),
    );
}

fn set<T: PartialEq + Display + Debug>(lines: &mut Vec<String>, word: &str, old: &[T], new: &[T]) {
    let gone = old.iter().filter(|item| !new.contains(item));
    lines.extend(gone.map(|item| format!("- {word} {item}")));
    let added = new.iter().filter(|item| !old.contains(item));
    lines.extend(added.map(|item| format!("+ {word} {item}")));
}

fn change(lines: &mut Vec<String>, name: &str, old: &Fields, new: &Fields) {
    let changes: Vec<String> = old
        .iter()
        .zip(new)
        .filter(|(was, is)| was.1 != is.1)
        .map(|((field, was), (_, is))| format!("{field} {was} → {is}"))
        .collect();
    if !changes.is_empty() {
        lines.push(format!("~ {name}: {}", changes.join(", ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_of_many_extensions_is_one_line() {
        let site = |more: &str| {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.10\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.invalid\"\ncountry = \"DE\"\n[[extension]]\nrange = \"1001-1020\"\n{more}"
            );
            let read = super::super::read("site.toml", &text, &BTreeMap::new());
            read.expect("valid").site
        };
        let (old, new) = (site(""), site("countries = [\"AT\"]\n"));
        let lines = difference(Some(&old), &new).lines;
        assert_eq!(lines, ["~ extensions 1001-1020: countries none → AT"]);
    }

    #[test]
    fn changed_passwords_are_named_and_not_shown() {
        let text = r#"[cluster]
service_addresses = ["192.0.2.10"]
[tenant]
name = "t"
domain = "t.invalid"
[[extension]]
file = "users.csv"
[[trunk]]
name = "telco"
auth = "register"
registrar = "sip:192.0.2.50"
user = "co1"
password_file = "telco.secret"
"#;
        let users = "extension,password\n1001,precious1\n1002,precious2\n1003,precious3\n";
        let files = [("users.csv", users), ("telco.secret", "precious0\n")];
        let files = files.map(|(name, text)| (name.to_owned(), text.as_bytes().to_vec()));
        let new = super::super::read("site.toml", text, &BTreeMap::from(files)).expect("valid");
        let changed = |name: &Extension| name.as_str() != "1003";
        assert_eq!(
            password_changes(&new.site, &new, changed),
            [
                "~ password of trunk telco changed",
                "~ passwords of extensions 1001-1002 changed"
            ]
        );
        let before = Site::default();
        assert!(
            password_changes(&before, &new, changed).is_empty(),
            "all are new"
        );
    }
}
