//! Builds a human-readable summary of a site and its likely omissions, so that the author of a site file can review it.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api::{SiteReport, SiteTopic};
use strowger_dialplan::numbering;
use strowger_model::crm::case::CaseEffect;
use strowger_model::ids::{
    ClientName, Extension, FlowName, GroupName, HoursName, LookupName, MenuName, QueueName, ReportName, TrunkName,
    WebhookName,
};
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::site::{
    AfterHoursAction, AgentSpec, AttendantSpec, CallerId, ClientSpec, DialFormat, DigitRule, EncryptionPolicy,
    ExtensionSpec, FlowSpec, FlowStep, IvrTarget, MailboxOwner, MenuSpec, NumberSpec, QueueSpec, ReportSpec,
    RingGroupSpec, RingOrder, Script, Site, Target, TrunkSpec, WebhookSpec,
};

use super::{call_limits, campaign, display, external_crm, hours, kinds, range, segmentation};
use crate::warnings;

/// Agents listed by name per queue; the rest are only counted.
const AGENTS_LISTED_MAX: usize = 8;

const DAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

pub fn report(site: &Site) -> SiteReport {
    let topics = [
        ("Numbers", describe_numbers(site)),
        ("Queues", describe_queues(site)),
        ("Ring groups", site.ring_groups.iter().map(|group| describe_ring_group(site, group)).collect()),
        ("IVR menus", site.menus.iter().map(describe_menu).collect()),
        ("IVR flows", site.flows.iter().map(describe_flow).collect()),
        ("Voicemail", describe_mailboxes(site)),
        ("Phones", describe_phones(site)),
        ("Business hours", site.hours.iter().map(describe_business_hours).collect()),
        ("External calls", describe_external_calls(site)),
        ("Clients", site.clients.iter().map(describe_client).collect()),
        ("Customers and records", kinds::describe(site)),
        ("Customer segments", segmentation::describe(site)),
        ("Campaigns", campaign::describe(site)),
        ("Reports", site.reports.iter().map(describe_scheduled_report).collect()),
        ("Webhooks", site.webhooks.iter().map(describe_webhook).collect()),
        ("External CRMs", site.crms.iter().map(external_crm::describe).collect()),
    ];
    let topics = topics.into_iter().filter(|(_, lines)| !lines.is_empty());
    SiteReport {
        errors: Vec::new(),
        topics: topics.map(|(title, lines)| SiteTopic { title: title.to_owned(), lines }).collect(),
        missing: missing_settings(site),
        warnings: warnings::warnings(site),
    }
}

fn describe_client((name, spec): (&ClientName, &ClientSpec)) -> String {
    let queues: Vec<&str> = spec.queues.iter().map(QueueName::as_str).collect();
    let numbers: Vec<&str> = spec.numbers.iter().map(String::as_str).collect();
    let parts = [("queues", queues), ("numbers", numbers)];
    let parts = parts.into_iter().filter(|(_, names)| !names.is_empty());
    let parts: Vec<String> = parts.map(|(label, names)| format!("{label} {}", names.join(", "))).collect();
    match parts.as_slice() {
        [] => format!("{name}: no queues or numbers"),
        parts => format!("{name}: {}", parts.join("; ")),
    }
}

fn describe_scheduled_report((name, spec): (&ReportName, &ReportSpec)) -> String {
    let dir = spec.dir.as_ref();
    let dir = dir.map(|dir| format!("directory {dir}"));
    let recipients: Vec<String> = spec.email.iter().cloned().chain(dir).collect();
    let (subject, schedule) = (spec.subject.as_str(), spec.schedule.as_str());
    format!("{name} ({subject}): delivered to {} every {schedule}", recipients.join(", "))
}

fn describe_webhook((name, spec): (&WebhookName, &WebhookSpec)) -> String {
    let (events, url) = (spec.events.join(", "), &spec.url);
    if events.is_empty() {
        return format!("{name}: sends only case actions to {url}");
    }
    format!("{name}: sends {events} to {url}")
}

/// Formats a target for display, such as `queue main`.
fn format_target(target: &Target) -> String {
    match target {
        Target::External(number) => format!("external number {number}"),
        Target::Group(group) => format!("ring group {group}"),
        _ => target.to_string().replacen(':', " ", 1),
    }
}

fn describe_numbers(site: &Site) -> Vec<String> {
    let is_remote = |(number, spec): &(&String, &NumberSpec)| {
        spec.hours.is_none() && spec.target == Target::External((*number).clone())
    };
    let line = |(number, spec): (&String, &NumberSpec)| {
        let mut line = format!("{number} routes to {}", format_target(&spec.target));
        if spec.greeting.is_some() {
            line.push_str(" after a greeting");
        }
        if let Some((hours, closed)) = &spec.hours {
            let otherwise = match closed {
                AfterHoursAction::To(target) => format!("otherwise to {}", format_target(target)),
                AfterHoursAction::Announce(_) => "otherwise plays the closed announcement".to_owned(),
            };
            line.push_str(&format!(" during business hours {hours}, {otherwise}"));
        }
        line.push_str(if spec.public {
            "; public (guest calls allowed)"
        } else {
            "; reachable from extensions and trunks"
        });
        line
    };
    let (remote, local): (Vec<_>, Vec<_>) = site.numbers.iter().partition(is_remote);
    let remote = range::collapse(remote.into_iter().map(|(number, _)| number.as_str()));
    let mut lines: Vec<String> = local.into_iter().map(line).collect();
    let parking = range::collapse(site.parking.keys().map(String::as_str));
    if !parking.is_empty() {
        let slots = parking.join(", ");
        lines.push(format!("{slots}: parking slots"));
    }
    let lots: BTreeSet<&String> = site.parking.values().filter_map(|slot| slot.lot.as_ref()).collect();
    lines.extend(lots.iter().map(|lot| format!("{lot}: parks in the first free slot")));
    lines.extend(site.rooms.iter().map(|(number, room)| {
        let others = room.numbers.iter().map(|other| format!(", {other}"));
        let others: String = others.collect();
        let pin = if room.pin.is_some() { " with a PIN" } else { "" };
        let moderated = room.moderator_pin.as_ref().map_or("", |_| "moderated ");
        format!("{number}{others}: {moderated}conference room{pin}")
    }));
    if !remote.is_empty() {
        let numbers = remote.join(", ");
        lines.push(format!("{numbers}: on another PBX, via outbound routes"));
    }
    lines
}

fn describe_mailboxes(site: &Site) -> Vec<String> {
    let owners = || site.mailboxes.all.values().map(|spec| &spec.owner);
    let extensions = owners().filter_map(|owner| match owner {
        MailboxOwner::Extension(extension) => Some(extension.as_str()),
        MailboxOwner::Queue(_) => None,
    });
    let extensions = range::collapse(extensions).join(", ");
    let mut lines = Vec::new();
    if !extensions.is_empty() {
        lines.push(format!("extensions {extensions}: voicemail on no answer"));
    }
    lines.extend(owners().filter_map(|owner| match owner {
        MailboxOwner::Queue(queue) => Some(format!("queue {queue}: shared voicemail box")),
        MailboxOwner::Extension(_) => None,
    }));
    let mut by_operator = std::collections::BTreeMap::<String, Vec<&str>>::new();
    for (name, spec) in &site.mailboxes.all {
        if !spec.members.is_empty() {
            let members = range::collapse(spec.members.iter().map(strowger_model::ids::Extension::as_str)).join(", ");
            lines.push(format!("box {name}: shared with {members}"));
        }
        if let Some(operator) = site.voicemail_operator(name) {
            by_operator.entry(operator.to_string()).or_default().push(name.as_str());
        }
    }
    for (operator, boxes) in by_operator {
        let boxes = range::collapse(boxes.iter().copied()).join(", ");
        lines.push(format!("boxes {boxes}: 0 routes to {operator}"));
    }
    lines
}

/// The agents of a queue, each with their extension.
fn agent_labels(site: &Site, queue: &QueueName) -> Vec<String> {
    let is_member = |spec: &AgentSpec| spec.queues.contains(queue);
    let agents = site.agents.iter().filter(|(_, spec)| is_member(spec));
    let agents = agents.map(|(id, spec)| match &spec.extension {
        Some(extension) => format!("{id} at {extension}"),
        None => id.to_string(),
    });
    agents.collect()
}

fn describe_queues(site: &Site) -> Vec<String> {
    let line = |(name, spec): (&QueueName, &QueueSpec)| {
        let agents = agent_labels(site, name);
        let omitted = agents.len().saturating_sub(AGENTS_LISTED_MAX);
        let listed = &agents[..agents.len() - omitted];
        let mut line = if listed.is_empty() {
            format!("{name}: no agents")
        } else {
            format!("{name}: agents {}", listed.join(", "))
        };
        if omitted > 0 {
            line.push_str(&format!(" and {omitted} more"));
        }
        let seconds = spec.ring_ms / 1_000;
        line.push_str(&format!("; ring timeout {seconds} s"));
        let treatment = &spec.treatment;
        if let Some(target) = &treatment.unstaffed {
            let target = format_target(target);
            line.push_str(&format!("; routes to {target} when unstaffed"));
        }
        if let Some((ms, target)) = &treatment.max_wait {
            let (seconds, target) = (ms / 1_000, format_target(target));
            line.push_str(&format!("; overflows to {target} after {seconds} s"));
        }
        line
    };
    site.queues.iter().map(line).collect()
}

fn describe_ring_group(site: &Site, (name, spec): (&GroupName, &RingGroupSpec)) -> String {
    let targets_group = |number: &&NumberSpec| number.target == Target::Group(name.clone());
    let numbers = site.numbers.iter();
    let numbers = numbers.filter(|(_, number)| targets_group(number));
    let numbers = range::collapse(numbers.map(|(number, _)| number.as_str())).join(", ");
    // A group name may look like a number, but cannot be dialled.
    let dialled = if numbers.is_empty() { "no number".to_owned() } else { format!("dial {numbers}") };
    let members = if spec.external.is_empty() {
        range::collapse(spec.members.iter().map(Extension::as_str)).join(", ")
    } else {
        let confirm = if spec.confirm { "with" } else { "without" };
        format!("{} ({confirm} answer confirmation)", display::list(spec.ring_order()))
    };
    let seconds = spec.ring_ms / 1_000;
    let strategy = match spec.ring {
        RingOrder::All => format!("ring simultaneously for {seconds} s"),
        RingOrder::Sequential => format!("ring sequentially for {seconds} s each"),
    };
    let no_answer = spec.otherwise.as_ref().map(format_target);
    let no_answer = no_answer.map_or("hangs up".to_owned(), |target| format!("routes to {target}"));
    format!("group {name} ({dialled}): {members} {strategy}; on no answer {no_answer}")
}

fn format_ivr_target(target: &IvrTarget) -> String {
    match target {
        IvrTarget::To(target) => format!("routes to {}", format_target(target)),
        IvrTarget::Repeat => "repeats the prompt".to_owned(),
        IvrTarget::Back => "goes back".to_owned(),
        IvrTarget::HangUp => "hangs up".to_owned(),
    }
}

fn describe_menu((name, spec): (&MenuName, &MenuSpec)) -> String {
    let keys = spec.keys.iter();
    let keys = keys.map(|(key, target)| format!("{} {}", key.as_char(), format_ivr_target(target)));
    let keys: Vec<String> = keys.collect();
    let (prompt, otherwise) = (&spec.prompt, format_ivr_target(&spec.otherwise));
    let keys = keys.join(", ");
    let direct_dial = direct_dial_suffix(&spec.attendant);
    format!("{name}: plays {prompt}; {keys}; on no input {otherwise}{direct_dial}")
}

fn direct_dial_suffix(spec: &AttendantSpec) -> &'static str {
    if spec.direct_dial { "; callers can dial extensions" } else { "" }
}

fn describe_flow((name, spec): (&FlowName, &FlowSpec)) -> String {
    let steps = spec.steps.iter().map(|step| match step {
        FlowStep::Play(prompt) if prompt.text.is_some() => format!("says {prompt}"),
        FlowStep::Play(prompt) => format!("plays {prompt}"),
        FlowStep::Collect(collect) => {
            let input = match &collect.digits {
                DigitRule::Any { into, .. } => into.as_str(),
                DigitRule::Code(_) => "a PIN",
                DigitRule::Checked(_) => "secure DTMF digits",
            };
            let (prompt, otherwise) = (&collect.prompt, format_ivr_target(&collect.otherwise));
            let accepted = super::script::accept::suffix(collect);
            format!("collects {input}{accepted} with {prompt} (on no input {otherwise})")
        }
        FlowStep::When { name, is, go } => format!("{} if {name} is {is}", format_ivr_target(go)),
        FlowStep::During { hours, go } => format!("{} during business hours {hours}", format_ivr_target(go)),
        FlowStep::Assign(attribute) => format!("sets {attribute}"),
        FlowStep::Set { name, to } => format!("sets {name} to {to}"),
        FlowStep::Lookup(step) => {
            let (lookup, otherwise) = (&step.lookup, format_ivr_target(&step.otherwise));
            let not_found = format_ivr_target(step.not_found_target());
            format!("looks up {} in {lookup} (if not found {not_found}, on failure {otherwise})", step.key)
        }
        FlowStep::Record(step) => {
            let (into, prompt) = (&step.into, &step.prompt);
            let owner = step.owner.as_ref().map(|owner| format!(" for {owner}"));
            let (owner, otherwise) = (owner.unwrap_or_default(), format_ivr_target(&step.otherwise));
            format!("records {into} with {prompt}{owner} (on silence {otherwise})")
        }
        FlowStep::Bot(step) => {
            let handover = step.handover.iter().map(|target| format!("on request {}, ", format_ivr_target(target)));
            let (handover, otherwise) = (handover.collect::<String>(), format_ivr_target(&step.otherwise));
            format!("connects voice bot {} ({handover}on failure {otherwise})", step.bot)
        }
        FlowStep::Go(go) => format_ivr_target(go),
        FlowStep::GoVariable(step) => match &step.otherwise {
            Some(otherwise) => format!("routes to {} (if invalid {})", step.template, format_ivr_target(otherwise)),
            None => format!("routes to {}", step.template),
        },
        FlowStep::Directory(step) => {
            format!("offers dial-by-name (without a match {})", format_ivr_target(&step.otherwise))
        }
    });
    format!("{name}: {}{}", steps.collect::<Vec<_>>().join(", then "), direct_dial_suffix(&spec.attendant))
}

fn describe_phones(site: &Site) -> Vec<String> {
    let matching = |predicate: fn(&ExtensionSpec) -> bool| {
        let extensions = site.extensions.iter();
        let names = extensions.filter(|(_, spec)| predicate(spec));
        range::collapse(names.map(|(extension, _)| extension.as_str()))
    };
    let mut lines = Vec::new();
    let registered = matching(|spec| spec.contact.is_none());
    if !registered.is_empty() {
        let names = registered.join(", ");
        lines.push(format!("registering extensions: {names}"));
    }
    let static_devices = matching(|spec| spec.contact.is_some());
    if !static_devices.is_empty() {
        let names = static_devices.join(", ");
        lines.push(format!("static devices: {names}"));
    }
    let secure = matching(|spec| spec.secure == EncryptionPolicy::Required);
    if !secure.is_empty() {
        let names = secure.join(", ");
        lines.push(format!("TLS only: {names}"));
    }
    let default_network = site.addresses_by_network().into_iter().next().unwrap_or_default();
    let addresses = display::list(&default_network).replace(',', " or ");
    lines.push(format!("SIP server: {addresses}"));
    lines.extend(site.web.iter().map(|web| format!("agent desktop: {}/agent", web.origin())));
    if let Some(public) = &site.public {
        let ports = site.public_ports().map(|(_, port)| port);
        let servers = ports.map(|port| format!("{}:{port}", public.address));
        let servers = display::list(servers).replace(',', " or ");
        lines.push(format!("public SIP server: {servers}"));
    }
    let networks = &site.provisioning.networks;
    if !networks.is_empty() {
        let networks = display::list(networks).replace(',', ", ");
        lines.push(format!("provisioning allowed from {networks}"));
    }
    lines
}

fn describe_business_hours((name, spec): (&HoursName, &HoursSpec)) -> String {
    let mut days: Vec<(usize, usize)> = Vec::new();
    for (day, spans) in spec.week.iter().enumerate() {
        match days.last_mut() {
            Some((_, last)) if spec.week[*last] == *spans => *last = day,
            _ => days.push((day, day)),
        }
    }
    let days = days.into_iter().map(|(first, last)| {
        let spans = hours::format_spans(&spec.week[first]);
        if first == last {
            format!("{} {spans}", DAYS[first])
        } else {
            format!("{}-{} {spans}", DAYS[first], DAYS[last])
        }
    });
    let days: Vec<String> = days.collect();
    let mut line = format!("{name} ({}): {}", spec.timezone, days.join(", "));
    match spec.holidays.len() {
        0 => {}
        1 => line.push_str("; 1 holiday"),
        count => line.push_str(&format!("; {count} holidays")),
    }
    if !spec.night.code.is_empty() {
        line.extend(["; night mode with ", &spec.night.code]);
    }
    line
}

fn describe_external_calls(site: &Site) -> Vec<String> {
    let mut lines = Vec::new();
    for route in &site.routes {
        let trunks = display::list(route.trunks.iter().map(display::weighted)).replace(',', ", then ");
        let stripped = match route.strip {
            0 => String::new(),
            1 => " (strip 1 digit)".to_owned(),
            count => format!(" (strip {count} digits)"),
        };
        let kind = if route.pattern.is_some() { "pattern" } else { "prefix" };
        let mut parts = vec![format!("{kind} \"{}\" routes via {trunks}{stripped}", route.label())];
        if !route.prepend.is_empty() {
            parts.push(format!("prepends {}", route.prepend));
        }
        let members = range::summarize(route.extensions.iter().map(strowger_model::ids::Extension::as_str));
        parts.extend(members.map(|members| format!("only for {members}")));
        lines.push(parts.join("; "));
    }
    if !site.routes.is_empty() {
        lines.push(call_limits::describe_allowed(site));
        lines.extend(call_limits::describe_exceptions(site));
    }
    if !site.trunks.is_empty() && !site.emergency.is_empty() {
        let numbers = display::list(&site.emergency).replace(',', ", ");
        let hint = if site.trunks.len() > 1 { "; check their order with `strowger route test`" } else { "" };
        lines.push(format!("emergency calls to {numbers} use any trunk{hint}"));
    }
    for (name, trunk) in &site.trunks {
        let sources = match trunk.registrar() {
            Some(registrar) if trunk.sources.is_empty() => registrar.to_owned(),
            _ => display::list(&trunk.sources).replace(',', ", "),
        };
        let channels = trunk.channels;
        let transit = if trunk.may_dial_out { "; trunk-to-trunk calls allowed" } else { "" };
        lines.push(format!("trunk {name}: channel limit {channels}; inbound calls from {sources}{transit}"));
    }
    let mut by_caller_id: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (extension, spec) in &site.extensions {
        if let Some(number) = &spec.caller_id {
            by_caller_id.entry(number).or_default().push(extension.as_str());
        }
    }
    lines.extend(by_caller_id.into_iter().map(|(number, extensions)| {
        let extensions = range::collapse(extensions.into_iter()).join(", ");
        format!("caller ID for {extensions}: {number}")
    }));
    lines
}

/// Settings that most sites need and this one lacks.
fn missing_settings(site: &Site) -> Vec<String> {
    let mut missing = Vec::new();
    let mut warn_if = |is_missing: bool, message: &str| {
        if is_missing {
            missing.push(message.to_owned());
        }
    };
    let (has_trunk, routes) = (!site.trunks.is_empty(), &site.routes);
    warn_if(site.extensions.is_empty(), "no [[extension]]: no phone can register");
    warn_if(!has_trunk, "no [[trunk]]: no inbound or outbound calls, including emergency calls");
    warn_if(has_trunk && routes.is_empty(), "no [[route]]: outbound calls are limited to emergency numbers");
    warn_if(has_trunk && site.numbers.is_empty(), "no [[number]]: inbound calls can only reach extensions");
    warn_if(
        site.numbering.country.is_empty(),
        "no country in [tenant]: emergency numbers are unknown and phone numbers are not normalised",
    );
    let reformats_numbers = |trunk: &TrunkSpec| trunk.dial_as != DialFormat::AsDialled;
    warn_if(
        !numbering::is_area_known(&site.numbering) && site.trunks.values().any(reformats_numbers),
        "no area in [tenant]: local numbers are sent to carriers without an area code",
    );
    warn_if(site.timezone == "UTC", "no timezone in [tenant]: business hours, reports and displayed times use UTC");
    missing.extend(call_limits::missing_prerequisites(site));
    missing.extend(incomplete_objects(site));
    missing.extend(unused_lookups(site));
    missing.extend(super::stream::warnings(site));
    missing.extend(saturable_trunks(site));
    missing.extend(campaign::missing_setting_warnings(site));
    missing
}

/// Warns about queues, menus, business hours and trunks that are unused or incomplete.
fn incomplete_objects(site: &Site) -> Vec<String> {
    let mut lines = Vec::new();
    let reachable = reachable_targets(site);
    for (name, queue) in &site.queues {
        if agent_labels(site, name).is_empty() && queue.relax.is_empty() {
            lines.push(format!("queue {name} has no agents"));
        }
        if !reachable.contains(&format!("queue:{name}")) {
            // A queue for digital channels alone needs neither a route nor music.
            if site.accounts.values().any(|spec| spec.queue == *name) {
                continue;
            }
            lines.push(format!("nothing routes to queue {name}"));
        }
        if queue.music.is_none() {
            lines.push(format!("queue {name} has no music on hold: callers wait in silence"));
        }
    }
    for script in site.scripts().map(Target::Script) {
        if !reachable.contains(&script.to_string()) {
            lines.push(format!("nothing routes to {}", format_target(&script)));
        }
    }
    let steps: Vec<&FlowStep> = site.flows.values().flat_map(|flow| &flow.steps).collect();
    for name in site.hours.keys() {
        let in_flow = |step: &&FlowStep| matches!(step, FlowStep::During { hours, .. } if hours == name);
        let mut accounts = site.accounts.values();
        if steps.iter().any(in_flow) || accounts.any(|spec| spec.hours.as_ref() == Some(name)) {
            continue;
        }
        let numbers = site.numbers.values();
        let mut used = numbers.filter_map(|number| number.hours.as_ref());
        let in_callbacks = site.queues.values().any(|queue| {
            let callback = queue.treatment.callback.as_ref();
            callback.and_then(|callback| callback.hours.as_ref()) == Some(name)
        });
        let in_limits = call_limits::all_limits(site).any(|limits| limits.hours.as_ref() == Some(name));
        let mut campaigns = site.records.campaigns.values();
        let in_campaigns = campaigns.any(|campaign| campaign.all_hours().any(|hours| hours == name));
        let mut cases = site.records.cases.values();
        let in_cases = cases.any(|kind| kind.hours.as_ref() == Some(name));
        let is_used = in_callbacks || in_limits || in_campaigns || in_cases;
        if !is_used && !used.any(|(hours, _)| hours == name) {
            lines.push(format!("business hours {name} are unused"));
        }
    }
    // Emergency calls can use any trunk.
    let is_outbound = |name: &TrunkName| {
        let mut trunks = site.routes.iter().flat_map(|route| &route.trunks);
        !site.emergency.is_empty() || trunks.any(|entry| entry.value == *name)
    };
    for (name, trunk) in &site.trunks {
        if trunk.sources.is_empty() && trunk.registrar().is_none() {
            lines.push(format!("trunk {name} has no sources: it accepts no inbound calls"));
        }
        if trunk.destinations.is_empty() {
            lines.push(format!("trunk {name} has no destinations: it cannot place outbound calls"));
        } else if trunk.caller_id == CallerId::default() && is_outbound(name) {
            lines.push(format!(
                "trunk {name} has no caller_id: called parties, including emergency services, see \
                 an extension number and cannot call back"
            ));
        }
    }
    lines
}

fn unused_lookups(site: &Site) -> Vec<String> {
    let steps = site.flows.values().flat_map(|flow| &flow.steps);
    let used = steps.filter_map(|step| match step {
        FlowStep::Lookup(step) => Some(&step.lookup),
        FlowStep::Collect(collect) => match &collect.digits {
            DigitRule::Checked(check) => Some(&check.lookup.as_ref()?.lookup),
            DigitRule::Any { .. } | DigitRule::Code(_) => None,
        },
        _ => None,
    });
    let screen_pops = site.crms.values().filter_map(|crm| crm.customer_lookup.as_ref());
    let secure_inputs = site.desktop.secrets.values();
    let secure_inputs = secure_inputs.filter_map(|spec| Some(&spec.check.lookup.as_ref()?.lookup));
    let actions = site.case_actions().filter_map(|action| match &action.effect {
        CaseEffect::Lookup(name) => Some(name),
        _ => None,
    });
    let used: BTreeSet<&LookupName> = used.chain(screen_pops).chain(secure_inputs).chain(actions).collect();
    let unused = site.lookups.keys().filter(|name| !used.contains(name));
    let unused = unused.map(|name| format!("lookup {name} is unused"));
    unused.collect()
}

/// Warns about trunks that a single extension can saturate. Single-channel trunks are skipped, since no limit would
/// help.
fn saturable_trunks(site: &Site) -> Vec<String> {
    let mut lines = Vec::new();
    for (name, trunk) in &site.trunks {
        let channels = trunk.channels;
        let mut routed_trunks = site.routes.iter().flat_map(|route| &route.trunks);
        if channels < 2 || !routed_trunks.any(|entry| entry.value == *name) {
            continue;
        }
        let can_saturate = |spec: &ExtensionSpec| spec.calls_out.is_some_and(|max| max >= channels);
        let extensions = site.extensions.iter().filter(|(_, spec)| can_saturate(spec));
        let names = range::collapse(extensions.map(|(extension, _)| extension.as_str()));
        if !names.is_empty() {
            let names = names.join(", ");
            lines.push(format!(
                "trunk {name} has {channels} channels, and one extension can use them all \
                 ({names}): reduce calls_out"
            ));
        }
    }
    lines
}

/// Targets that a number or another target routes to.
pub(super) fn reachable_targets(site: &Site) -> BTreeSet<String> {
    let mut targets = Vec::new();
    for number in site.numbers.values() {
        targets.push(&number.target);
        if let Some((_, AfterHoursAction::To(target))) = &number.hours {
            targets.push(target);
        }
    }
    let groups = site.ring_groups.values();
    targets.extend(groups.filter_map(|group| group.otherwise.as_ref()));
    targets.extend(site.mailboxes.operators());
    for queue in site.queues.values() {
        let treatment = &queue.treatment;
        targets.extend(treatment.exit.as_ref().map(|(_, target)| target));
        targets.extend(treatment.max_wait.as_ref().map(|(_, target)| target));
        targets.extend(treatment.max_length.as_ref().map(|(_, target)| target));
        targets.extend(treatment.unstaffed.as_ref());
    }
    for script in site.scripts() {
        let current = Target::Script(script.clone());
        let ivr_targets = site.targets_from(&script).into_iter();
        targets.extend(ivr_targets.filter_map(|ivr_target| match ivr_target {
            IvrTarget::To(target) if *target != current => Some(target),
            IvrTarget::To(_) | IvrTarget::Repeat | IvrTarget::Back | IvrTarget::HangUp => None,
        }));
    }
    let surveys = site
        .queues
        .values()
        .filter_map(|queue| queue.survey.as_ref())
        .chain(site.records.campaigns.values().flat_map(|spec| spec.content.entry_flows()));
    let surveys = surveys.map(|flow| Target::Script(Script::Flow(flow.clone())).to_string());
    let targets = targets.into_iter().map(ToString::to_string);
    let candidates = site.canaries.values().map(|spec| spec.candidate.to_string());
    targets.chain(surveys).chain(candidates).collect()
}

#[cfg(test)]
mod tests;
