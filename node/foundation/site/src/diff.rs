//! Human-readable diff of two sites, and the objects it affects.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use strowger_model::ids::{AgentId, Extension, QueueName, WebhookName};
use strowger_model::keys::{account_secret, lookup_secret, webhook_secret};
use strowger_model::pbx::provisioning::PhoneSpec;
use strowger_model::site::{ClientSpec, DesktopSpec, RateSpec, SegmentSpec, Site};

use super::keys::SiteKey;
use super::{
    ParsedSite, acd, call_limits, cases, codes, contact, credential, crm_sync, desktop, display, external_crm, fax,
    hours, kinds, kpi, language, lookup, mailbox, network, paging, parking, privacy, provisioning, public, quality,
    range, read, report, ring_group, room, route, saved_report, script, secure_dtmf, segmentation, station, stream,
    tables, training, transcription, web, webhook,
};

/// Maximum diff length; further lines are only counted.
const LINES_MAX: usize = 400;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Difference {
    /// Diff lines, prefixed with `+` (added), `-` (removed) or `~` (changed).
    pub lines: Vec<String>,
    /// Extensions removed or changed.
    pub extensions: BTreeSet<Extension>,
    /// Agents removed or changed.
    pub agents: BTreeSet<AgentId>,
    /// Queues removed or changed.
    pub queues: BTreeSet<QueueName>,
    /// Conference rooms removed or changed.
    pub rooms: BTreeSet<String>,
    /// Trunks removed or changed.
    pub trunks: BTreeSet<strowger_model::ids::TrunkName>,
}

pub fn difference(old: Option<&Site>, new: &Site) -> Difference {
    let empty = Site::default();
    let before = old.unwrap_or(&empty);
    let mut diff = Diff { before, new, lines: Vec::new() };
    if old.is_none() {
        diff.lines.push(format!("+ tenant {}", new.tenant));
    } else {
        let keys = [tables::TENANT, &[read::CLUSTER]].concat();
        diff.singleton(&format!("tenant {}", new.tenant), &keys, |site| site);
        // Call barring changes implicitly if the old site was applied by a version without limits, or if the country is
        // newly set.
        let barring_state = |site: &Site| {
            let has_rules = !site.tariff.numbers.is_empty();
            (has_rules, site.numbering.country.is_empty())
        };
        if barring_state(before) != barring_state(new) && !new.routes.is_empty() {
            diff.lines.push(format!("~ now {}", call_limits::describe_allowed(new)));
        }
    }
    diff.set("service address", |site| &site.service_addresses);
    diff.set("routed network", |site| &site.routed_networks);
    diff.list("public address", &[public::PUBLIC], |site| site.public.as_slice(), |spec| spec.address.to_string());
    diff.section("network", &[network::NETWORK], |site| &site.networks);
    let extensions = diff.section("extension", tables::EXTENSION, |site| &site.extensions);
    merge_extension_lines(&mut diff.lines);
    diff.section("number", &[read::NUMBER], |site| &site.numbers);
    diff.section("fax line", &[fax::FAX], |site| &site.faxes);
    diff.section("bot", stream::BOT, |site| &site.bots);
    diff.section("stream", stream::STREAM, |site| &site.streams);
    diff.section("target", &[kpi::TARGET], |site| &site.targets);
    diff.section("canary", &[kpi::CANARY], |site| &site.canaries);
    diff.section("paging group", &[paging::PAGE], |site| &site.pages);
    diff.section("scorecard", &[quality::SCORECARD], |site| &site.quality.scorecards);
    diff.section("sampling rule", &[quality::SAMPLING], |site| &site.quality.sampling);
    diff.section("transcription", &[transcription::TRANSCRIPTION], |site| &site.transcription);
    diff.section("role mapping", &[crate::role_mapping::ROLE_MAPPING], |site| &site.role_mappings);
    diff.section("summary", &[crate::summary::SUMMARY], |site| &site.summaries);
    diff.section("translation", &[crate::translation::TRANSLATION], |site| &site.translations);
    diff.section("keyword rule", &[transcription::KEYWORD], |site| &site.keywords);
    diff.section("training scenario", &[training::TRAINING], |site| &site.training);
    diff.section("parking slot", &[parking::PARK], |site| &site.parking);
    let rooms = diff.section("conference room", &[room::ROOM], |site| &site.rooms);
    diff.map("hours", &before.hours, &new.hours, |spec| {
        let mut fields = fields(&[hours::HOURS], spec);
        fields.push(("holidays", hours::format_holidays(spec)));
        fields
    });
    let queues = diff.section("queue", tables::QUEUE, |site| &site.queues);
    diff.section("ring group", &[ring_group::RING_GROUP], |site| &site.ring_groups);
    diff.section("menu", &[script::MENU], |site| &site.menus);
    diff.section("flow", &[script::FLOW], |site| &site.flows);
    diff.section("lookup", &[lookup::LOOKUP], |site| &site.lookups);
    diff.map("prompt language", &before.prompt_sets, &new.prompt_sets, |prompts| {
        let hash = language::content_hash(prompts);
        vec![("content", display::audio_hash(Some(&hash)))]
    });
    diff_desktop(&mut diff);
    diff_crm(&mut diff);
    diff.map("client", &before.clients, &new.clients, client_fields);
    diff.section("saved report", &[saved_report::SAVED_REPORT], |site| &site.saved_reports);
    diff.section("report", &[report::REPORT], |site| &site.reports);
    diff.list("public name", &[web::WEB], |site| site.web.as_slice(), |spec| spec.name.clone());
    diff.section("TURN server", &[web::TURN], |site| &site.turn);
    diff.section("credential", &[credential::CREDENTIAL], |site| &site.credentials);
    diff_accounts(&mut diff);
    diff.section("webhook", &[webhook::WEBHOOK], |site| &site.webhooks);
    diff.section("mailbox", &[mailbox::MAILBOX], |site| &site.mailboxes.all);
    let agents = diff.section("agent", &[acd::AGENT], |site| &site.agents);
    let trunks = diff.section("trunk", tables::TRUNK, |site| &site.trunks);
    diff.singleton("provisioning", &[provisioning::PROVISIONING], |site| &site.provisioning);
    diff.singleton("feature_codes", &[codes::CODES], |site| &site.codes);
    diff.singleton("privacy", &[privacy::PRIVACY], |site| &site.privacy);
    diff.section("contact", &[contact::CONTACT], |site| &site.provisioning.contacts);
    let (old_models, new_models) = (&before.provisioning.models, &new.provisioning.models);
    diff.map("phone model", old_models, new_models, |model| {
        vec![("based_on", model.like.clone()), ("template", display::audio_hash(Some(&model.template)))]
    });
    if common_agent_order(before, new) != common_agent_order(new, before) {
        diff.lines.push("~ agents: reordered".to_owned());
    }
    diff_lists(&mut diff);
    Difference { lines: truncate_lines(diff.lines), extensions, agents, queues, rooms, trunks }
}

fn client_fields(spec: &ClientSpec) -> Fields {
    let mut fields = fields(tables::CLIENT, spec);
    fields.push(("queues", display::list(&spec.queues)));
    fields.push(("numbers", display::list(&spec.numbers)));
    let outcomes = spec.outcomes.iter().map(|name| match spec.outcome_cases.get(name) {
        Some(kind) => format!("{name} (opens {kind})"),
        None => name.clone(),
    });
    fields.push(("outcomes", display::list(outcomes)));
    fields.push(("scripts", display::list(&spec.scripts)));
    fields
}

/// Diffs the sections that are stored as lists, matching entries by reason or prefix.
fn diff_lists(diff: &mut Diff<'_>) {
    let (before, new) = (diff.before, diff.new);
    diff.list("pause", &[acd::PAUSE], |site| &site.pauses, |pause| pause.reason.clone());
    diff.list("route", &[route::ROUTE], |site| &site.routes, route::title);
    if is_reordered(&before.routes, &new.routes, route::title) {
        let titles: Vec<String> = new.routes.iter().map(route::title).collect();
        diff.lines.push(format!("~ route order: {}", titles.join(", ")));
    }
    let [old_costs, new_costs] = [before, new].map(super::carrier_cost::prices_by_label);
    diff.map("cost", &old_costs, &new_costs, |price| vec![("amount", call_limits::format_amount(*price))]);
    diff.list("rate", &[call_limits::RATE], |site| &site.tariff.rates, rate_label);
}

/// Labels a rate by its prefix. The rate without a prefix is the default.
fn rate_label(rate: &RateSpec) -> String {
    if rate.prefix.is_empty() {
        return "(default)".to_owned();
    }
    rate.prefix.clone()
}

fn diff_desktop(diff: &mut Diff<'_>) {
    let (old, new) = (&diff.before.desktop, &diff.new.desktop);
    diff.set("outcome", |site| &site.desktop.outcomes);
    diff.map("case type for outcome", &old.cases, &new.cases, |kind| vec![("kind", kind.to_string())]);
    diff.section("script", &[desktop::AGENT_SCRIPT], |site| &site.desktop.agent_scripts);
    diff.section("secure_dtmf", &[secure_dtmf::SECURE_DTMF], |site| &site.desktop.secrets);
    diff.map("city", &old.cities, &new.cities, |city| vec![("name", city.clone())]);
    diff.lines.extend(diff_faq(old, new));
}

/// Diffs the CRM sections: schema, segmentation, campaigns and data sources.
fn diff_crm(diff: &mut Diff<'_>) {
    let (before, new) = (diff.before, diff.new);
    let (old_tiers, new_tiers) = (segmentation::tiers(before), segmentation::tiers(new));
    diff.map("tier", &old_tiers, &new_tiers, |tier| fields(&[segmentation::TIER], tier));
    diff.list("field", &[kinds::FIELD], |site| &site.records.customer_fields, |field| field.name.clone());
    diff.section("record type", &[kinds::KIND], |site| &site.records.kinds);
    diff.section("case type", &[cases::CASE], |site| &site.records.cases);
    diff.section("station", &[station::STATION], |site| &site.records.stations);
    diff.list("computed_value", &[segmentation::VALUE], |site| &site.segmentation.values, |value| value.name.clone());
    let name = |segment: &SegmentSpec| segment.name.clone();
    diff.list("segment", &[segmentation::SEGMENT], |site| &site.segmentation.segments, name);
    // Order matters: a customer's first segment determines the tier and offer.
    if is_reordered(&before.segmentation.segments, &new.segmentation.segments, name) {
        diff.lines.push("~ segments: reordered".to_owned());
    }
    diff.section("campaign", tables::CAMPAIGN, |site| &site.records.campaigns);
    diff.section("crm_sync", &[crm_sync::CRM_SYNC], |site| &site.syncs);
    diff.section("crm", &[external_crm::CRM], |site| &site.crms);
}

/// True if the entries that both lists have are in a different order.
fn is_reordered<V>(old: &[V], new: &[V], name: fn(&V) -> String) -> bool {
    let common = |entries: &[V], others: &[V]| -> Vec<String> {
        let others: BTreeSet<String> = others.iter().map(name).collect();
        entries.iter().map(name).filter(|name| others.contains(name)).collect()
    };
    common(old, new) != common(new, old)
}

/// Extra diff lines for provisioned phones that lose extensions under the new site.
pub fn phone_changes<'p>(phones: impl Iterator<Item = &'p PhoneSpec>, new: &Site) -> Vec<String> {
    let line = |phone: &PhoneSpec| {
        let extensions = phone.extensions.iter();
        let remaining = extensions.filter(|extension| new.extensions.contains_key(extension));
        let remaining: Vec<&Extension> = remaining.collect();
        let (mac, before) = (phone.mac, display::list(&phone.extensions));
        match remaining.len() {
            0 => Some(format!("- phone {mac}")),
            count if count == phone.extensions.len() => None,
            _ => Some(format!("~ phone {mac}: extensions {before} → {}", display::list(remaining))),
        }
    };
    let phones = phones.filter(|phone| phone.tenant == new.tenant);
    truncate_lines(phones.filter_map(line).collect())
}

/// Extra diff lines for existing trunks, integrations and extensions whose secret changes. `has_changed` takes the name
/// under which a secret is stored. The secrets themselves are never shown.
pub fn password_changes(old: &Site, new: &ParsedSite, has_changed: impl Fn(&Extension) -> bool) -> Vec<String> {
    let trunks = new.accounts.keys();
    let trunks = trunks.filter(|name| old.trunks.contains_key(*name));
    let trunks = trunks.filter(|name| has_changed(&account_secret(name)));
    let mut lines: Vec<String> = trunks.map(|name| format!("~ password of trunk {name} changed")).collect();
    let lookups = new.lookups.keys();
    // Skip secrets whose host has changed: they are re-encrypted, and so would appear changed even if they are not.
    let lookups = lookups.filter(|name| old.host_of(name) == new.site.host_of(name));
    let lookups = lookups.filter(|name| has_changed(&lookup_secret(name)));
    lines.extend(lookups.map(|name| {
        // The secret names of CRM syncs and external CRMs already include their kind.
        let kind = if new.site.lookups.contains_key(name) { "lookup " } else { "" };
        format!("~ secret of {kind}{name} changed")
    }));
    let webhooks = new.webhooks.keys();
    let url = |site: &Site, name: &WebhookName| Some(site.webhooks.get(name)?.url.clone());
    let webhooks = webhooks.filter(|name| url(old, name) == url(&new.site, name));
    let webhooks = webhooks.filter(|name| has_changed(&webhook_secret(name)));
    lines.extend(webhooks.map(|name| format!("~ secret of webhook {name} changed")));
    let extensions = new.passwords.keys();
    let extensions = extensions.filter(|extension| old.extensions.contains_key(*extension));
    let extensions = extensions.filter(|extension| has_changed(extension));
    let extensions = range::collapse(extensions.map(Extension::as_str)).join(", ");
    if !extensions.is_empty() {
        lines.push(format!("~ passwords of extensions {extensions} changed"));
    }
    lines
}

fn truncate_lines(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LINES_MAX {
        let omitted = lines.len() - LINES_MAX;
        lines.truncate(LINES_MAX);
        lines.push(format!("… and {omitted} more"));
    }
    lines
}

type Fields = Vec<(&'static str, String)>;

/// The displayable keys of a section, with their formatted values.
fn fields<S: Clone>(keys: &[&[SiteKey<S>]], spec: &S) -> Fields {
    let all = keys.iter().copied().flatten();
    let mut scratch = None;
    all.filter_map(|key| Some((key.name, key.format_with(spec, &mut scratch)?))).collect()
}

/// The agents that `site` shares with `other`, in file order.
fn common_agent_order<'s>(site: &'s Site, other: &Site) -> Vec<&'s AgentId> {
    let agents = site.agents.iter();
    let mut common: Vec<_> =
        agents.filter(|(id, _)| other.agents.contains_key(*id)).map(|(id, spec)| (spec.position, id)).collect();
    common.sort_unstable();
    common.into_iter().map(|(_, id)| id).collect()
}

/// Summarises FAQ changes in one line, since there can be thousands of entries in a separate file.
fn diff_faq(old: &DesktopSpec, new: &DesktopSpec) -> Option<String> {
    let count = |spec: &DesktopSpec| {
        let file = spec.faq_file.map(|file| file.count);
        let inline = u64::try_from(spec.faq.len()).unwrap_or(u64::MAX);
        file.unwrap_or(inline)
    };
    let is_same = old.faq_file == new.faq_file && old.faq == new.faq;
    match (count(old), count(new)) {
        _ if is_same => None,
        (0, new) => Some(format!("+ {new} FAQ entries")),
        (old, 0) => Some(format!("- {old} FAQ entries")),
        (old, new) => Some(format!("~ FAQ entries changed: {old} → {new}")),
    }
}

fn diff_accounts(diff: &mut Diff<'_>) {
    for medium in strowger_model::conversation::Medium::ALL {
        let [old, new] = [diff.before, diff.new].map(|site| {
            let accounts = site.accounts.iter().filter(|(id, _)| id.medium() == medium);
            let keys = [super::account::ACCOUNT, super::account::keys(medium)];
            accounts.map(|(id, spec)| (id.name(), fields(&keys, spec))).collect::<BTreeMap<_, _>>()
        });
        diff.map(medium.as_str(), &old, &new, Fields::clone);
    }
}

/// The two sites being compared, and the diff lines so far.
struct Diff<'s> {
    before: &'s Site,
    new: &'s Site,
    lines: Vec<String>,
}

impl Diff<'_> {
    /// Compares a `[section]`.
    fn singleton<V: Clone>(&mut self, name: &str, keys: &[&[SiteKey<V>]], spec: fn(&Site) -> &V) {
        let [old, new] = [self.before, self.new].map(|site| fields(keys, spec(site)));
        push_change(&mut self.lines, name, &old, &new);
    }

    /// Compares a `[[section]]` that is stored by name. Returns the names that were removed or changed.
    fn section<K: Ord + Clone + Display, V: Clone + PartialEq>(
        &mut self,
        label: &str,
        keys: &[&[SiteKey<V>]],
        objects: fn(&Site) -> &BTreeMap<K, V>,
    ) -> BTreeSet<K> {
        let (old, new) = (objects(self.before), objects(self.new));
        self.map(label, old, new, |spec| fields(keys, spec))
    }

    /// Compares a `[[section]]` that is stored as a list, matching its entries by `name`.
    fn list<V: Clone + PartialEq>(
        &mut self,
        label: &str,
        keys: &[&[SiteKey<V>]],
        entries: fn(&Site) -> &[V],
        name: fn(&V) -> String,
    ) {
        let [old, new] = [self.before, self.new]
            .map(|site| BTreeMap::from_iter(entries(site).iter().map(|spec| (name(spec), spec))));
        self.map(label, &old, &new, |spec| fields(keys, *spec));
    }

    fn set<T: PartialEq + Display>(&mut self, label: &str, items: fn(&Site) -> &Vec<T>) {
        let (old, new) = (items(self.before), items(self.new));
        let removed = old.iter().filter(|item| !new.contains(item));
        self.lines.extend(removed.map(|item| format!("- {label} {item}")));
        let added = new.iter().filter(|item| !old.contains(item));
        self.lines.extend(added.map(|item| format!("+ {label} {item}")));
    }

    /// Adds the lines for two maps. Returns the keys that were removed or changed.
    fn map<K: Ord + Clone + Display, V: PartialEq>(
        &mut self,
        label: &str,
        old: &BTreeMap<K, V>,
        new: &BTreeMap<K, V>,
        fields: impl Fn(&V) -> Fields,
    ) -> BTreeSet<K> {
        let mut touched = BTreeSet::new();
        for (key, old_value) in old {
            match new.get(key) {
                None => self.lines.push(format!("- {label} {key}")),
                Some(new_value) if new_value != old_value && fields(new_value) != fields(old_value) => {
                    push_change(&mut self.lines, &format!("{label} {key}"), &fields(old_value), &fields(new_value));
                }
                Some(_) => continue,
            }
            touched.insert(key.clone());
        }
        let added = new.keys().filter(|key| !old.contains_key(key));
        self.lines.extend(added.map(|key| format!("+ {label} {key}")));
        touched
    }
}

/// Merges consecutive lines that report the same change for several extensions.
fn merge_extension_lines(lines: &mut Vec<String>) {
    // Pairs of a change and the extensions that it applies to. An entry without extensions is some other line, which is
    // passed through unchanged.
    let mut merged: Vec<(String, Vec<String>)> = Vec::new();
    for line in lines.drain(..) {
        let change = line.strip_prefix("~ extension ");
        let Some((name, change)) = change.and_then(|change| change.split_once(": ")) else {
            merged.push((line, Vec::new()));
            continue;
        };
        match merged.last_mut() {
            Some((last, names)) if !names.is_empty() && last.as_str() == change => {
                names.push(name.to_owned());
            }
            _ => merged.push((change.to_owned(), vec![name.to_owned()])),
        }
    }
    lines.extend(merged.into_iter().map(|(text, names)| match names.as_slice() {
        [] => text,
        [name] => format!("~ extension {name}: {text}"),
        names => {
            let names = range::collapse(names.iter().map(String::as_str)).join(", ");
            format!("~ extensions {names}: {text}")
        }
    }));
}

fn push_change(lines: &mut Vec<String>, name: &str, old: &Fields, new: &Fields) {
    let changes: Vec<String> = old
        .iter()
        .zip(new)
        .filter(|(before, after)| before.1 != after.1)
        // Diffs reach supervisors and the audit log.
        .map(|((field, before), (_, after))| match field.rsplit('_').next() {
            Some("pin") => format!("{field} changed"),
            _ => format!("{field} {before} → {after}"),
        })
        .collect();
    if !changes.is_empty() {
        lines.push(format!("~ {name}: {}", changes.join(", ")));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identical_extension_changes_merge_into_one_line() {
        let site = |extra: &str| {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.10\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.invalid\"\ncountry = \"DE\"\n[[extension]]\nrange = \"1001-1020\"\n{extra}"
            );
            let parsed = super::super::read("site.toml", &text, &BTreeMap::new());
            parsed.expect("valid").site
        };
        let (old, new) = (site(""), site("countries = [\"AT\"]\n"));
        let lines = difference(Some(&old), &new).lines;
        assert_eq!(lines, ["~ extensions 1001-1020: countries none → AT"]);
    }

    #[test]
    fn password_changes_are_reported_without_values() {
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
            ["~ password of trunk telco changed", "~ passwords of extensions 1001-1002 changed"]
        );
        let before = Site::default();
        assert!(password_changes(&before, &new, changed).is_empty(), "new passwords are not changes");
    }
}
