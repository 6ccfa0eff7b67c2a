//! Warnings about risky settings in a valid site. They are reported when the site is checked or applied, and never
//! block it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_dialplan::numbering;
use strowger_model::call::Codec;
use strowger_model::cluster::address::dual_stack_pairs;
use strowger_model::ids::Extension;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{CallerId, DialFormat, RouteSpec, Site, TrunkSpec};

use super::{call_limits, describe, range, typos};

pub fn warnings(site: &Site) -> Vec<String> {
    let mut lines: Vec<String> = shadowed_extensions(site).into_iter().collect();
    lines.extend(missing_emergency_numbers(site));
    let unmatched = site.local_emergency.iter();
    let unmatched = unmatched.filter(|number| !site.numbers.contains_key(*number));
    lines.extend(unmatched.map(|number| {
        format!("emergency_here lists {number}, but no internal number matches it: calls go to emergency services")
    }));
    lines.extend(unreachable_ring_groups(site));
    lines.extend(super::script::attendant::directory_warning(site));
    lines.extend(super::script::accept::survey_warnings(site));
    lines.extend(unroutable_callbacks(site));
    lines.extend(missing_country(site));
    lines.extend(unpaired_ipv4_addresses(site));
    lines.extend(incomplete_caller_ids(site));
    lines.extend(foreign_caller_ids(site));
    lines.extend(site.trunks.iter().filter(|(_, trunk)| trunk.codecs == [Codec::G729]).map(|(name, _)| {
        format!("trunk {name} has only G.729, so its calls cannot use queues, IVR, voicemail or recording: add G.711")
    }));
    let extensions = site.extensions.keys().map(Extension::as_str);
    let slots_and_rooms = site.parking.keys().chain(site.rooms.keys());
    let numbers = site.numbers.keys().chain(slots_and_rooms).map(String::as_str);
    lines.extend(typos::typo_warnings(extensions.chain(numbers)));
    lines
}

/// Campaigns that have no number of their own to present instead of another client's.
fn foreign_caller_ids(site: &Site) -> impl Iterator<Item = String> {
    let unnumbered = site
        .records
        .campaigns
        .iter()
        .filter(|(_, spec)| spec.caller_id.is_none() && site.campaign_callback_number(spec).is_none());
    unnumbered.filter_map(|(name, spec)| {
        let number = site.trunks.values().find_map(|trunk| match &trunk.caller_id {
            CallerId::Fixed(number) => site.is_foreign_caller_id(spec, number).then_some(number),
            CallerId::Passthrough { .. } => None,
        })?;
        Some(format!("campaign {name} may present {number}, which is another client's: give it a `caller_id`"))
    })
}

/// The warning for e-mail recipients, for use when the node file has no SMTP server.
pub fn missing_smtp_warning(site: &Site) -> Option<String> {
    let reports = site.reports.values().flat_map(|report| &report.email);
    let mailboxes = site.mailboxes.all.values();
    let mailboxes = mailboxes.filter_map(|mailbox| mailbox.email.as_ref());
    let kpi_recipients = site.targets.values().flat_map(|target| &target.email);
    let recipients: BTreeSet<&str> = reports.chain(mailboxes).chain(kpi_recipients).map(String::as_str).collect();
    let first = recipients.first()?;
    let others = match recipients.len() {
        1 => String::new(),
        count => format!(" and {} more", count - 1),
    };
    Some(format!(
        "cannot send e-mail to {first}{others}: no SMTP server is configured. Add [mail] to the \
         node file on every node"
    ))
}

/// Warns about a site with outbound trunks but no emergency numbers.
fn missing_emergency_numbers(site: &Site) -> Option<String> {
    let mut trunks = site.trunks.values();
    let has_outbound = trunks.any(|trunk| !trunk.destinations.is_empty());
    (has_outbound && site.emergency.is_empty()).then(|| {
        "no emergency numbers are configured, so emergency calls may fail: set `country` or \
         `emergency` in [tenant]"
            .to_owned()
    })
}

/// Warns about unreachable ring groups. A group name cannot be dialled, even if it looks like a number.
fn unreachable_ring_groups(site: &Site) -> Vec<String> {
    let reachable = describe::reachable_targets(site);
    let groups = site.ring_groups.keys();
    let unreachable = groups.filter(|name| !reachable.contains(&format!("ring_group:{name}")));
    let lines = unreachable
        .map(|name| format!("nothing routes to ring group {name}: set its `numbers`, or use it as a target"));
    lines.collect()
}

/// Warns about queues with callbacks, by DTMF or for voicemail, that no outbound route can place.
fn unroutable_callbacks(site: &Site) -> Vec<String> {
    if site.trunks.is_empty() {
        return Vec::new();
    }
    let may_match = |route: &RouteSpec, dial_prefix: &str| {
        route.permits(None) && (dial_prefix.starts_with(&route.prefix) || route.prefix.starts_with(dial_prefix))
    };
    let numbering = &site.numbering;
    let common_prefixes = ["+", &numbering.trunk_prefix, &numbering.international_prefix];
    let has_outbound = site.routes.iter().any(|route| {
        route.permits(None) && route.strip >= route.prefix.len()
            || common_prefixes.iter().any(|dial_prefix| may_match(route, dial_prefix))
    });
    let lines = site.queues.iter().filter_map(|(name, queue)| {
        let prefix = &queue.treatment.callback.as_ref()?.prefix;
        let reason = if prefix.is_empty() {
            (!has_outbound).then(|| "no outbound route matches their numbers. Add a [[route]]".to_owned())
        } else {
            let is_routable = site.routes.iter().any(|route| may_match(route, prefix));
            (!is_routable).then(|| {
                format!(
                    "no outbound route matches its callback_prefix {prefix}. Remove that key, or \
                     add a matching [[route]]"
                )
            })
        };
        Some(format!("queue {name} cannot call back external callers: {}", reason?))
    });
    lines.collect()
}

/// Warns about a site without a country, which bars every number with a country code and cannot recognise domestic
/// premium-rate numbers.
fn missing_country(site: &Site) -> Option<String> {
    let lacks_country = site.numbering.country.is_empty() && !site.routes.is_empty();
    (lacks_country && call_limits::custom_rules(site).is_empty()).then(|| {
        "extensions cannot call numbers starting with +, 00 or 011, but can call all others, \
         including premium-rate numbers: set `country` in [tenant] to allow domestic calls and \
         bar premium-rate numbers"
            .to_owned()
    })
}

/// Warns about caller IDs that cannot be converted to a trunk's `number_format` format, because their country or area is
/// unknown.
fn incomplete_caller_ids(site: &Site) -> Vec<String> {
    let extensions = site.extensions.values();
    let extension_ids: BTreeSet<&String> = extensions.filter_map(|spec| spec.caller_id.as_ref()).collect();
    // A trunk without a caller ID rule connects to another internal PBX, and presents extension numbers.
    let reformats = |trunk: &TrunkSpec| {
        let has_format = trunk.dial_as != DialFormat::AsDialled;
        has_format && !trunk.destinations.is_empty() && trunk.caller_id != CallerId::default()
    };
    let trunks = site.trunks.iter().filter(|(_, trunk)| reformats(trunk));
    let lines = trunks.filter_map(|(name, trunk)| {
        let fixed = match &trunk.caller_id {
            CallerId::Fixed(number) => Some(number),
            CallerId::Passthrough { .. } => None,
        };
        let caller_ids: BTreeSet<&String> = extension_ids.iter().copied().chain(fixed).collect();
        let e164_trunk = TrunkSpec { dial_as: DialFormat::E164, ..trunk.clone() };
        let to_e164 = |number: &str| numbering::format_caller_id(site, &e164_trunk, number);
        let incomplete = caller_ids.into_iter().filter(|number| !to_e164(number).starts_with('+'));
        let incomplete: Vec<&str> = incomplete.map(String::as_str).collect();
        (!incomplete.is_empty()).then(|| {
            format!(
                "trunk {name} sends caller ID {} unchanged, ignoring `number_format`: give caller_id in \
                 E.164 format, with + and the country code",
                incomplete.join(", ")
            )
        })
    });
    lines.collect()
}

/// Warns about IPv4 service addresses without a paired IPv6 address. Their calls have no media address for IPv6-only
/// phones.
fn unpaired_ipv4_addresses(site: &Site) -> Option<String> {
    let networks = site.addresses_by_network();
    let all = networks.first()?;
    let paired: BTreeSet<IpAddr> = dual_stack_pairs(all).map(|(_, primary)| primary).collect();
    let unpaired = all.iter().filter(|address| address.is_ipv4() && !paired.contains(*address));
    let unpaired: Vec<String> = unpaired.map(IpAddr::to_string).collect();
    let is_mixed = !paired.is_empty() && !unpaired.is_empty();
    is_mixed.then(|| {
        format!(
            "no audio between IPv6-only phones and callers using {}: list as many IPv6 as IPv4 \
             addresses in service_addresses",
            unpaired.join(", ")
        )
    })
}

/// Warns about extensions that are shadowed by emergency numbers. This is not an error: their phones otherwise work,
/// and ranges such as 100-199 include some.
fn shadowed_extensions(site: &Site) -> Option<String> {
    let extensions = site.extensions.keys().map(Extension::as_str);
    let shadowed = extensions.filter(|extension| emergency_service(site, extension).is_some());
    let shadowed = range::collapse(shadowed).join(", ");
    let condition = if site.trunks.is_empty() { ", once a trunk is configured" } else { "" };
    (!shadowed.is_empty()).then(|| {
        format!(
            "calls to {shadowed} reach emergency services instead of the extension{condition}: renumber the extension"
        )
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::site::ReportSpec;

    use super::super::read;
    use super::*;

    fn warnings_for(range: &str, tenant: &str) -> String {
        warnings_with(range, tenant, "")
    }

    fn warnings_with(range: &str, tenant: &str, extra: &str) -> String {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\ncountry = \"49\"\n{tenant}\n[[extension]]\nrange = \"{range}\"\n{extra}"
        );
        let site = read("site.toml", &text, &BTreeMap::new());
        warnings(&site.expect("valid").site).join("\n")
    }

    #[test]
    fn queue_keys_without_effect_are_reported() {
        let ineffective = |keys: &str| {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\ndomain = \"t.example\"\n\
                 [[extension]]\nrange = \"1001\"\n[[queue]]\nname = \"main\"\n{keys}"
            );
            read("site.toml", &text, &BTreeMap::new()).expect("valid").ineffective
        };
        for (key, needed) in [
            ("announce_position = true", "announce_s"),
            ("announce_wait = true", "announce_s"),
            ("overflow = \"extension:1001\"", "max_length"),
        ] {
            let warning = ineffective(key).concat();
            assert!(warning.starts_with("site.toml:10") && warning.contains(needed), "{key}: {warning}");
            assert!(ineffective(&format!("{key}\n{needed} = 30")).is_empty(), "{key}");
        }
    }

    #[test]
    fn warns_about_extensions_shadowed_by_emergency_numbers() {
        assert_eq!(warnings_for("1001-1020", ""), "");
        let hotel = warnings_for("100-119", "");
        assert!(hotel.starts_with("calls to 110, 112 reach"), "{hotel}");
        assert!(hotel.contains("once a trunk is configured"), "{hotel}");
        let single = warnings_for("112", "");
        assert!(single.starts_with("calls to 112 reach"), "{single}");
    }

    #[test]
    fn warns_about_missing_emergency_numbers() {
        let trunk = "[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50:5060\"]\n\
                     sources = [\"192.0.2.50/32\"]\n";
        for (tenant, trunk, expects_warning) in [
            ("", trunk, true),
            ("", "", false),
            ("country = \"49\"\n", trunk, false),
            ("emergency = [\"112\"]\n", trunk, false),
        ] {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.example\"\n{tenant}[[extension]]\nrange = \"1001\"\n{trunk}"
            );
            let site = read("site.toml", &text, &BTreeMap::new());
            let lines = warnings(&site.expect("valid").site).join("\n");
            let has_warning = lines.contains("no emergency number");
            assert_eq!(has_warning, expects_warning, "{text}{lines}");
        }
    }

    #[test]
    fn warns_about_unreachable_ring_group() {
        let group = "[[ring_group]]\nname = \"112\"\nmembers = [\"1001\"]\n";
        let unrouted = warnings_with("1001", "", group);
        assert!(unrouted.contains("nothing routes to ring group 112"), "{unrouted}");
        let dialled = format!("{group}numbers = [\"600\"]\n");
        assert_eq!(warnings_with("1001", "", &dialled), "");
    }

    #[test]
    fn warns_about_unroutable_callbacks() {
        let (key, mailbox) = ("callback_key = \"1\"\n", "[[mailbox]]\nqueue = \"main\"\n");
        let prefixed = |prefix: &str| format!("{key}callback_prefix = \"{prefix}\"\n");
        let (outbound, internal) = ("prefix = \"9\"\nstrip = 1", "prefix = \"2\"");
        for (queue, route, expects_warning) in [
            (key, outbound, false),
            (mailbox, outbound, false),
            (key, "prefix = \"0\"", false),
            (prefixed("9").as_str(), outbound, false),
            (prefixed("8").as_str(), outbound, true),
            (key, internal, true),
            (mailbox, internal, true),
            ("", internal, false),
        ] {
            let extra = format!(
                "[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50\"]\n\
                 [[route]]\n{route}\ntrunk = \"telco\"\n[[queue]]\nname = \"main\"\n{queue}"
            );
            let lines = warnings_with("1001", "", &extra);
            let has_warning = lines.contains("queue main cannot call back");
            assert_eq!(has_warning, expects_warning, "{extra}{lines}");
        }
    }

    #[test]
    fn warns_about_missing_country() {
        for (country, expects_warning) in [("", true), ("country = \"49\"\n", false), ("countries = [\"DE\"]\n", false)]
        {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.example\"\n{country}[[extension]]\nrange = \"1001\"\n\
                 [[trunk]]\nname = \"telco\"\ndestinations = [\"sip:198.51.100.5\"]\n\
                 [[route]]\nprefix = \"0\"\ntrunk = \"telco\"\n"
            );
            let site = read("site.toml", &text, &BTreeMap::new());
            let lines = warnings(&site.expect("valid").site).join("\n");
            let found = lines.contains("cannot call numbers starting with +");
            assert_eq!(found, expects_warning, "{lines}");
        }
    }

    #[test]
    fn warns_about_unpaired_ipv4_service_address() {
        let addresses = |all: &[&str]| Site {
            service_addresses: all.iter().map(|address| address.parse().expect(address)).collect(),
            ..Site::default()
        };
        let pairs = ["192.0.2.1", "192.0.2.2", "fd00::1", "fd00::2"];
        for valid in [&pairs[..], &pairs[..2], &pairs[2..]] {
            assert_eq!(unpaired_ipv4_addresses(&addresses(valid)), None, "{valid:?}");
        }
        let warning = unpaired_ipv4_addresses(&addresses(&pairs[..3])).expect("a warning");
        assert!(warning.contains("callers using 192.0.2.2:"), "{warning}");
    }

    #[test]
    fn warns_about_incomplete_caller_ids() {
        let warnings_of = |tenant: &str, caller_id: &str| {
            let trunk = format!(
                "caller_id = \"{caller_id}\"\n[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50\"]\n\
                 dial_as = \"e164\"\ncaller_id = \"{caller_id}\"\n\
                 [[trunk]]\nname = \"branch\"\ndestinations = [\"sip:192.0.2.60\"]\ndial_as = \"e164\"\n"
            );
            warnings_with("1001", tenant, &trunk)
        };
        for complete in ["+4930123450", "030 123450", "0049 30 123450"] {
            assert_eq!(warnings_of("", complete), "", "{complete}");
        }
        assert_eq!(warnings_of("area = \"30\"", "1234567"), "");
        let incomplete = warnings_of("", "1234567");
        let expected = "trunk telco sends caller ID 1234567 unchanged";
        assert!(incomplete.starts_with(expected) && !incomplete.contains("branch"), "{incomplete}");
    }

    #[test]
    fn warns_about_recipients_without_smtp_server() {
        let mut site = Site::default();
        assert_eq!(missing_smtp_warning(&site), None);
        let recipients = ["boss@a.example", "accounts@a.example"];
        let report = ReportSpec { email: recipients.map(str::to_owned).to_vec(), ..ReportSpec::default() };
        site.reports.insert("bill".into(), report);
        let warning = missing_smtp_warning(&site).expect("a warning");
        assert!(warning.contains("accounts@a.example and 1 more"), "{warning}");
    }

    #[test]
    fn warns_about_typos_and_unmatched_local_emergency_numbers() {
        let typo = warnings_for("10S0", "");
        assert!(typo.contains("did you mean 1050?"), "{typo}");
        let unmatched = warnings_for("1001", "emergency_here = [\"112\"]");
        assert!(unmatched.contains("emergency_here lists 112"), "{unmatched}");
    }
}
