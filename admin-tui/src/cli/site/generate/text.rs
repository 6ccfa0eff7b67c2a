//! Renders a new site file, with comments for first-time users.

use super::carrier::{self, Carrier};
use super::{DEFAULT_NUMBERS, Plan, Template, office};
use crate::text::sanitise;

/// Number of initial agents. The file explains how to add more.
const AGENTS: usize = 3;

pub(super) fn render_site(plan: &Plan) -> String {
    let parts = [
        render_header(plan),
        render_cluster(plan),
        render_tenant(plan),
        render_extensions(plan),
        render_main_number(plan) + &render_dids(plan),
        render_queue(plan) + &plan.template.map(|template| template.render(plan)).unwrap_or_default(),
        render_agents(plan),
        if is_office(plan) { render_trunks(plan) } else { render_hours() + "\n" + &render_trunks(plan) },
    ];
    parts.join("\n")
}

fn is_office(plan: &Plan) -> bool {
    plan.template == Some(Template::Office)
}

fn render_header(plan: &Plan) -> String {
    let file = &plan.file;
    format!(
        "\
# Strowger site configuration for {name}. Edit as needed, then run:
#
#   strowger site check {file}             validate and summarise this file
#   strowger site apply {file} --dry-run   preview the changes
#   strowger site apply {file}             activate it on all nodes
#
# `strowger site explain ring_s` describes a key; docs/reference/site/README.md lists them all.
# Lines such as `# music = …` are optional settings: uncomment them to use them.
",
        name = plan.company
    )
}

/// Formats a TOML array of strings.
fn toml_array(texts: impl Iterator<Item = String>) -> String {
    let texts: Vec<String> = texts.map(|text| format!("\"{text}\"")).collect();
    format!("[{}]", texts.join(", "))
}

fn render_cluster(plan: &Plan) -> String {
    let addressing = &plan.addressing;
    let comment = if addressing.takeover == "address" {
        "\
# Service addresses (floating IPs) for phones and trunks. They fail over between nodes, so no other
# host may use them.
"
    } else {
        "\
# Service addresses for phones and trunks, set to the nodes' own IPs. If the nodes share a subnet,
# floating IPs give better failover: see docs/concepts/failover.md.
"
    };
    let addresses = toml_array(addressing.addresses.iter().cloned());
    let takeover = &addressing.takeover;
    format!("{comment}[cluster]\nservice_addresses = {addresses}\ntakeover = \"{takeover}\"\n")
}

fn render_tenant(plan: &Plan) -> String {
    let Plan { name, domain, .. } = plan;
    let mut text = format!(
        "\
# The company. Phones can use the domain as their SIP server if it resolves to a service address.
[tenant]
name = \"{name}\"
domain = \"{domain}\"
"
    );
    if is_office(plan) {
        let reception = office::reception(plan);
        text.push_str(&format!("voicemail_operator = \"extension:{reception}\"    # for callers who press 0\n"));
    }
    match &plan.timezone {
        Some(zone) => text.push_str(&format!("timezone = \"{zone}\"\n")),
        None => text.push_str("# timezone = \"Europe/Berlin\"\n"),
    }
    let Some(country) = &plan.country else {
        text.push_str("# country = \"49\"    # required to dial emergency numbers and numbers starting with + or 00\n");
        return text;
    };
    text.push_str(&format!("country = \"{}\"\n", country.code));
    if country.trunk_prefix != "0" {
        text.push_str(&format!("trunk_prefix = \"{}\"\n", country.trunk_prefix));
    }
    if country.international_prefix != "00" {
        text.push_str(&format!("international_prefix = \"{}\"\n", country.international_prefix));
    }
    text.push_str("# area = \"30\"       # your area code, for numbers dialled without one\n");
    text
}

fn render_extensions(plan: &Plan) -> String {
    let mut text = String::new();
    let ranges = &plan.roster.inline_ranges();
    if plan.roster.has_table() {
        let file = plan.extensions_file();
        text.push_str(&format!(
            "# Extensions with their existing passwords and settings.\n[[extension]]\nfile = \"{file}\"\n"
        ));
    }
    if !ranges.is_empty() {
        text.push_str("# Extensions. Passwords are generated and shown when this file is applied.\n");
    }
    for range in ranges {
        text.push_str(&format!("[[extension]]\nrange = \"{range}\"\n"));
        if let Some(name) = plan.roster.name_of(range) {
            text.push_str(&format!("name = {}\n", toml::Value::from(name)));
        }
    }
    text
}

fn render_main_number(plan: &Plan) -> String {
    let Plan { number, queue, .. } = plan;
    let (target, greeting) = match plan.template {
        Some(_) => ("menu:welcome".to_owned(), ""),
        None => (format!("queue:{queue}"), "# greeting = \"hello.wav\"\n"),
    };
    let hours = if is_office(plan) {
        format!("hours = \"office\"\nafter_hours = \"mailbox:{queue}\"")
    } else {
        "# hours = \"office\"  # see below".to_owned()
    };
    format!(
        "\
# Main DID. It must match the number the carrier sends; with `country` set, any format works.
[[number]]
number = \"{number}\"
target = \"{target}\"
public = true
{greeting}{hours}
"
    )
}

fn render_dids(plan: &Plan) -> String {
    let sections = plan.roster.dids.iter().map(|(number, extensions)| {
        let target = match extensions.as_slice() {
            [only] => format!("extension:{only}"),
            _ => format!("queue:{}", plan.queue),
        };
        format!("\n# DID from an outbound caller ID. Check its target.\n[[number]]\nnumber = \"{number}\"\ntarget = \"{target}\"\n")
    });
    sections.collect()
}

fn render_queue(plan: &Plan) -> String {
    let queue = &plan.queue;
    let first = plan.roster.first(1);
    let first = first.first().map(|(extension, _)| extension);
    let (formula, meaning) = plan.service_level.formula();
    let unstaffed = first.map_or_else(String::new, |extension| {
        format!("no_agents = \"extension:{extension}\"    # overflow target when no agent is signed in\n")
    });
    format!(
        "\
# ACD queue. Calls wait here for the next available agent.
[[queue]]
name = \"{queue}\"
ring_s = 15
sl_s = 20    # service level target: answer within 20 seconds
sl_formula = \"{formula}\"    # service level: {meaning}
{unstaffed}# music = \"hold.wav\"  # music on hold, relative to this file; the default is silence
"
    )
}

fn render_agents(plan: &Plan) -> String {
    let queue = &plan.queue;
    let mut text = String::from(
        "\
# Agents, one section each. Feature codes: *11 sign in, *12 sign out, *13 Not ready, *14 Ready.
",
    );
    for (extension, name) in plan.roster.first(AGENTS) {
        let name = if name.is_empty() { String::new() } else { format!("    # {}", sanitise(name)) };
        text.push_str(&format!(
            "\n[[agent]]\nid = \"a{extension}\"{name}\nextension = \"{extension}\"\n\
             queues = [\"{queue}\"]\n"
        ));
    }
    text
}

fn render_hours() -> String {
    "\
# Business hours. After hours, callers hear a closed announcement.
# [[hours]]
# name = \"office\"
# mon = \"09:00-17:00\"
# tue = \"09:00-17:00\"
# wed = \"09:00-17:00\"
# thu = \"09:00-17:00\"
# fri = \"09:00-17:00\"
"
    .to_owned()
}

fn render_trunks(plan: &Plan) -> String {
    let has_trunks = !plan.trunks.is_empty();
    let trunks = if has_trunks { plan.trunks.clone() } else { vec![Carrier::example()] };
    let commented_out = match trunks.len() {
        1 => "SIP trunk",
        _ => "SIP trunks",
    };
    let comment = if trunks.iter().all(|carrier| carrier.account.is_some()) {
        format!(
            "\
# The {commented_out}, with outbound registration. Dial external numbers with the prefix 9, or in full.
"
        )
    } else {
        format!(
            "\
# The {commented_out}. The carrier must accept calls from the addresses in [cluster]. Dial external
# numbers with the prefix 9, or in full.
"
        )
    };
    // An internal number is useless as an outbound caller ID.
    let is_internal = DEFAULT_NUMBERS.contains(&plan.number.as_str());
    let (comment_prefix, number) = match (is_internal, has_trunks) {
        (false, _) => ("", plan.number.as_str()),
        (true, true) => ("# ", "+4930123450"),
        (true, false) => ("", "+4930123450"),
    };
    let mut text = String::new();
    for (name, carrier) in carrier::with_trunk_names(&trunks) {
        text.push_str(&format!(
            "\
[[trunk]]
name = \"{name}\"
{peer_keys}channels = 30
{comment_prefix}caller_id = \"fixed:{number}\"    # outbound caller ID

",
            peer_keys = connection_keys(&name, carrier)
        ));
    }
    let names: Vec<String> = carrier::with_trunk_names(&trunks).map(|(name, _)| name).collect();
    let trunk_key = match names.as_slice() {
        [only] => format!("trunk = \"{only}\""),
        _ => format!("trunks = {}    # failover order", toml_array(names.iter().cloned())),
    };
    text.push_str(&format!("[[route]]\nprefix = \"9\"\nstrip = 1\n{trunk_key}\n"));
    if has_trunks {
        return format!("{comment}{text}");
    }
    let commented_out = text.lines().filter(|line| !line.is_empty());
    let commented_out: String = commented_out.map(|line| format!("# {line}\n")).collect();
    format!("{comment}{commented_out}")
}

/// A trunk's addressing and authentication keys.
fn connection_keys(name: &str, carrier: &Carrier) -> String {
    if let Some(keys) = &carrier.preset {
        return keys.replace(super::presets::SECRET, &carrier::secret_file(name));
    }
    let servers = &carrier.servers;
    let Some(account) = &carrier.account else {
        let (servers, sources) = (servers.iter().cloned(), carrier.sources.iter().cloned());
        return format!("destinations = {}\nsources = {}\n", toml_array(servers), toml_array(sources));
    };
    let (registrar, secret) = (servers.concat(), carrier::secret_file(name));
    format!(
        "\
auth = \"register\"
registrar = \"{registrar}\"
user = \"{account}\"
password_file = \"{secret}\"    # relative to this file; contains only the password
# number_format = \"e164\"    # if the carrier requires E.164, such as +4930123450
"
    )
}
