//! Warnings about risky settings in a valid site. They are reported when the site is checked or applied, and never
//! block it.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_dialplan::numbering;
use strowger_model::cluster::address::dual_stack_pairs;
use strowger_model::ids::Extension;
use strowger_model::pbx::dial_plan::emergency_service;
use strowger_model::site::{CallerId, DialFormat, RouteSpec, Site, TrunkSpec};

use super::{describe, limit, range, slips};

pub fn warnings(site: &Site) -> Vec<String> {
    let mut found: Vec<String> = unreachable(site).into_iter().collect();
    found.extend(helpless(site));
    let unanswered = site.emergency_here.iter();
    let unanswered = unanswered.filter(|number| !site.numbers.contains_key(*number));
    found.extend(unanswered.map(|number| {
        format!("emergency_here lists {number}, but no internal number answers it: calls go to emergency services")
    }));
    found.extend(unled(site));
    found.extend(super::script::attendant::directory_warning(site));
    found.extend(super::script::accept::survey_warnings(site));
    found.extend(not_called_back(site));
    found.extend(nowhere(site));
    found.extend(unaccompanied(site));
    found.extend(incomplete(site));
    let extensions = site.extensions.keys().map(Extension::as_str);
    let places = site.parking.keys().chain(site.rooms.keys());
    let numbers = site.numbers.keys().chain(places).map(String::as_str);
    found.extend(slips::typo_warnings(extensions.chain(numbers)));
    found
}

/// The warning for e-mail recipients, for use when the node file has no SMTP server.
pub fn missing_smtp_warning(site: &Site) -> Option<String> {
    let reports = site.reports.values().flat_map(|report| &report.email);
    let mailboxes = site.mailboxes.all.values();
    let mailboxes = mailboxes.filter_map(|mailbox| mailbox.email.as_ref());
    let owners = site.targets.values().flat_map(|target| &target.email);
    let all: BTreeSet<&str> = reports.chain(mailboxes).chain(owners).map(String::as_str).collect();
    let first = all.first()?;
    let others = match all.len() {
        1 => String::new(),
        count => format!(" and {} more", count - 1),
    };
    Some(format!(
        "cannot send e-mail to {first}{others}: no SMTP server is configured. Add [mail] to the \
         node file on every node"
    ))
}

/// Warns about a site with outbound trunks but no emergency numbers.
fn helpless(site: &Site) -> Option<String> {
    let mut trunks = site.trunks.values();
    let leads_out = trunks.any(|trunk| !trunk.destinations.is_empty());
    (leads_out && site.emergency.is_empty()).then(|| {
        "no emergency numbers are configured, so emergency calls may fail: set `country` or \
         `emergency` in [tenant]"
            .to_owned()
    })
}

/// Warns about unreachable ring groups. A group name cannot be dialled, even if it looks like a number.
fn unled(site: &Site) -> Vec<String> {
    let reached = describe::reachable_targets(site);
    let groups = site.ring_groups.keys();
    let unled = groups.filter(|name| !reached.contains(&format!("ring_group:{name}")));
    let told =
        unled.map(|name| format!("nothing routes to ring group {name}: set its `numbers`, or use it as a target"));
    told.collect()
}

/// Warns about queues with callbacks, by DTMF or for voicemail, that no outbound route can place.
fn not_called_back(site: &Site) -> Vec<String> {
    if site.trunks.is_empty() {
        return Vec::new();
    }
    let may_take = |route: &RouteSpec, beginning: &str| {
        route.permits(None) && (beginning.starts_with(&route.prefix) || route.prefix.starts_with(beginning))
    };
    let numbering = &site.numbering;
    let usual = ["+", &numbering.trunk_prefix, &numbering.international_prefix];
    let leads_out = site.routes.iter().any(|route| {
        route.permits(None) && route.strip >= route.prefix.len()
            || usual.iter().any(|beginning| may_take(route, beginning))
    });
    let told = site.queues.iter().filter_map(|(name, queue)| {
        let prefix = &queue.treatment.callback.as_ref()?.prefix;
        let why = if prefix.is_empty() {
            (!leads_out).then(|| "no outbound route matches their numbers. Add a [[route]]".to_owned())
        } else {
            let is_taken = site.routes.iter().any(|route| may_take(route, prefix));
            (!is_taken).then(|| {
                format!(
                    "no outbound route matches its callback_prefix {prefix}. Remove that key, or \
                     add a matching [[route]]"
                )
            })
        };
        Some(format!("queue {name} cannot call back external callers: {}", why?))
    });
    told.collect()
}

/// Warns about a site without a country, which bars every number with a country code and cannot recognise domestic
/// premium-rate numbers.
fn nowhere(site: &Site) -> Option<String> {
    let is_nowhere = site.numbering.country.is_empty() && !site.routes.is_empty();
    (is_nowhere && limit::custom_rules(site).is_empty()).then(|| {
        "extensions cannot call numbers starting with +, 00 or 011, but can call all others, \
         including premium-rate numbers: set `country` in [tenant] to allow domestic calls and \
         bar premium-rate numbers"
            .to_owned()
    })
}

/// Warns about caller IDs that cannot be converted to a trunk's `dial_as` format, because their country or area is
/// unknown.
fn incomplete(site: &Site) -> Vec<String> {
    let extensions = site.extensions.values();
    let own: BTreeSet<&String> = extensions.filter_map(|spec| spec.caller_id.as_ref()).collect();
    // A trunk without a caller ID rule connects to another internal PBX, and presents extension numbers.
    let wants = |trunk: &TrunkSpec| {
        let has_form = trunk.dial_as != DialFormat::AsDialled;
        has_form && !trunk.destinations.is_empty() && trunk.caller_id != CallerId::default()
    };
    let trunks = site.trunks.iter().filter(|(_, trunk)| wants(trunk));
    let told = trunks.filter_map(|(name, trunk)| {
        let fixed = match &trunk.caller_id {
            CallerId::Fixed(number) => Some(number),
            CallerId::Own { .. } => None,
        };
        let shown: BTreeSet<&String> = own.iter().copied().chain(fixed).collect();
        let complete = TrunkSpec { dial_as: DialFormat::E164, ..trunk.clone() };
        let whole = |number: &str| numbering::format_caller_id(site, &complete, number);
        let open = shown.into_iter().filter(|number| !whole(number).starts_with('+'));
        let open: Vec<&str> = open.map(String::as_str).collect();
        (!open.is_empty()).then(|| {
            format!(
                "trunk {name} sends caller ID {} unchanged, ignoring `dial_as`: give caller_id in \
                 E.164 format, with + and the country code",
                open.join(", ")
            )
        })
    });
    told.collect()
}

/// Warns about IPv4 service addresses without a paired IPv6 address. Their calls have no media address for IPv6-only
/// phones.
fn unaccompanied(site: &Site) -> Option<String> {
    let networks = site.addresses_by_network();
    let all = networks.first()?;
    let led: BTreeSet<IpAddr> = dual_stack_pairs(all).map(|(_, lead)| lead).collect();
    let alone = all.iter().filter(|one| one.is_ipv4() && !led.contains(*one));
    let alone: Vec<String> = alone.map(IpAddr::to_string).collect();
    let is_mixed = !led.is_empty() && !alone.is_empty();
    is_mixed.then(|| {
        format!(
            "no audio between IPv6-only phones and callers using {}: list as many IPv6 as IPv4 \
             addresses in service_addresses",
            alone.join(", ")
        )
    })
}

/// Warns about extensions that are shadowed by emergency numbers. This is not an error: their phones otherwise work,
/// and ranges such as 100-199 include some.
fn unreachable(site: &Site) -> Option<String> {
    let extensions = site.extensions.keys().map(Extension::as_str);
    let taken = extensions.filter(|extension| emergency_service(site, extension).is_some());
    let taken = range::collapse(taken).join(", ");
    let once = if site.trunks.is_empty() { ", once a trunk is configured" } else { "" };
    (!taken.is_empty()).then(|| {
        format!("calls to {taken} reach emergency services instead of the extension{once}: renumber the extension")
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::site::ReportSpec;

    use super::super::read;
    use super::*;

    fn told(range: &str, tenant: &str) -> String {
        told_with(range, tenant, "")
    }

    fn told_with(range: &str, tenant: &str, more: &str) -> String {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\ncountry = \"49\"\n{tenant}\n[[extension]]\nrange = \"{range}\"\n{more}"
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
    fn extensions_that_are_emergency_numbers_are_told() {
        assert_eq!(told("1001-1020", ""), "");
        let hotel = told("100-119", "");
        assert!(hotel.starts_with("calls to 110, 112 reach"), "{hotel}");
        assert!(hotel.contains("once a trunk is configured"), "{hotel}");
        let one = told("112", "");
        assert!(one.starts_with("calls to 112 reach"), "{one}");
    }

    #[test]
    fn a_site_without_emergency_numbers_is_told() {
        let trunk = "[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50:5060\"]\n\
                     sources = [\"192.0.2.50/32\"]\n";
        for (tenant, trunk, is_told) in [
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
            let told = warnings(&site.expect("valid").site).join("\n");
            let has_told = told.contains("no emergency number");
            assert_eq!(has_told, is_told, "{text}{told}");
        }
    }

    #[test]
    fn a_ring_group_that_nobody_can_call_is_told() {
        let group = "[[ring_group]]\nname = \"112\"\nmembers = [\"1001\"]\n";
        let alone = told_with("1001", "", group);
        assert!(alone.contains("nothing routes to ring group 112"), "{alone}");
        let dialled = format!("{group}numbers = [\"600\"]\n");
        assert_eq!(told_with("1001", "", &dialled), "");
    }

    #[test]
    fn a_queue_that_cannot_call_back_is_told() {
        let (key, mailbox) = ("callback_key = \"1\"\n", "[[mailbox]]\nqueue = \"main\"\n");
        let prefixed = |prefix: &str| format!("{key}callback_prefix = \"{prefix}\"\n");
        let (line, inside) = ("prefix = \"9\"\nstrip = 1", "prefix = \"2\"");
        for (queue, route, is_told) in [
            (key, line, false),
            (mailbox, line, false),
            (key, "prefix = \"0\"", false),
            (prefixed("9").as_str(), line, false),
            (prefixed("8").as_str(), line, true),
            (key, inside, true),
            (mailbox, inside, true),
            ("", inside, false),
        ] {
            let more = format!(
                "[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50\"]\n\
                 [[route]]\n{route}\ntrunk = \"telco\"\n[[queue]]\nname = \"main\"\n{queue}"
            );
            let told = told_with("1001", "", &more);
            let has_told = told.contains("queue main cannot call back");
            assert_eq!(has_told, is_told, "{more}{told}");
        }
    }

    #[test]
    fn site_that_does_not_say_its_country_is_told() {
        for (country, is_told) in [("", true), ("country = \"49\"\n", false), ("countries = [\"DE\"]\n", false)] {
            let text = format!(
                "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
                 domain = \"t.example\"\n{country}[[extension]]\nrange = \"1001\"\n\
                 [[trunk]]\nname = \"telco\"\ndestinations = [\"sip:198.51.100.5\"]\n\
                 [[route]]\nprefix = \"0\"\ntrunk = \"telco\"\n"
            );
            let site = read("site.toml", &text, &BTreeMap::new());
            let told = warnings(&site.expect("valid").site).join("\n");
            let found = told.contains("cannot call numbers starting with +");
            assert_eq!(found, is_told, "{told}");
        }
    }

    #[test]
    fn addresses_without_one_of_ipv6_are_told() {
        let addresses = |all: &[&str]| Site {
            service_addresses: all.iter().map(|one| one.parse().expect(one)).collect(),
            ..Site::default()
        };
        let pairs = ["192.0.2.1", "192.0.2.2", "fd00::1", "fd00::2"];
        for fine in [&pairs[..], &pairs[..2], &pairs[2..]] {
            assert_eq!(unaccompanied(&addresses(fine)), None, "{fine:?}");
        }
        let told = unaccompanied(&addresses(&pairs[..3])).expect("a warning");
        assert!(told.contains("callers using 192.0.2.2:"), "{told}");
    }

    #[test]
    fn own_numbers_that_stay_incomplete_are_told() {
        let told = |tenant: &str, shown: &str| {
            let trunk = format!(
                "caller_id = \"{shown}\"\n[[trunk]]\nname = \"telco\"\ndestinations = [\"sip:192.0.2.50\"]\n\
                 dial_as = \"e164\"\ncaller_id = \"{shown}\"\n\
                 [[trunk]]\nname = \"branch\"\ndestinations = [\"sip:192.0.2.60\"]\ndial_as = \"e164\"\n"
            );
            told_with("1001", tenant, &trunk)
        };
        for fine in ["+4930123450", "030 123450", "0049 30 123450"] {
            assert_eq!(told("", fine), "", "{fine}");
        }
        assert_eq!(told("area = \"30\"", "1234567"), "");
        let open = told("", "1234567");
        let one = "trunk telco sends caller ID 1234567 unchanged";
        assert!(open.starts_with(one) && !open.contains("branch"), "{open}");
    }

    #[test]
    fn readers_who_get_no_mail_are_told() {
        let mut site = Site::default();
        assert_eq!(missing_smtp_warning(&site), None);
        let readers = ["boss@a.example", "accounts@a.example"];
        let report = ReportSpec { email: readers.map(str::to_owned).to_vec(), ..ReportSpec::default() };
        site.reports.insert("bill".into(), report);
        let told = missing_smtp_warning(&site).expect("a warning");
        assert!(told.contains("accounts@a.example and 1 more"), "{told}");
    }

    #[test]
    fn odd_names_and_idle_rules_are_told() {
        let odd = told("10S0", "");
        assert!(odd.contains("did you mean 1050?"), "{odd}");
        let idle = told("1001", "emergency_here = [\"112\"]");
        assert!(idle.contains("emergency_here lists 112"), "{idle}");
    }
}
