//! Route dry runs, using the same routing function as real calls.

use strowger_api as api;
use strowger_dialplan::business_hours::open_times;
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::{self, Subscriber};
use strowger_model::call::{Caller, Cause};
use strowger_model::ids::{Extension, HoursName, TrunkName};
use strowger_model::number::DIGITS_MIN;
use strowger_model::pbx::business_hours::OpenTimes;
use strowger_model::pbx::dial_plan::{
    Destination, FeatureCode, can_dial_out, hairpin_trunk, outbound_route, outbound_route_for, route,
};
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::site::{NumberSpec, Site, Target, TrunkSpec, WeightedEntry};
use strowger_model::time::TimeMs;
use strowger_site::range;
use strowger_state::State;

use super::destination;
use crate::view::acd::outages;
use crate::view::count;
use crate::view::security::limits;

/// A site's business hours at a past or future time.
pub struct HoursAt {
    at: TimeMs,
    /// The open intervals around that time.
    times: Vec<OpenTimes>,
}

impl HoursAt {
    /// Computes the hours at this time. Slow for a large site.
    pub fn new(site: &Site, at: TimeMs) -> Self {
        Self { at, times: open_times(site, at) }
    }

    /// True if these hours are open at that time, taking manual overrides into account.
    pub fn is_open(&self, state: &State, site: &Site, hours: &HoursName) -> bool {
        let row = state.hours.get(&(site.tenant.clone(), hours.clone()));
        let by_hand = row.and_then(|row| row.active_override(self.at));
        let known = self.times.iter().find(|known| known.name == *hours);
        let follows = || known.is_some_and(|known| known.is_open(self.at));
        by_hand.map_or_else(follows, |by_hand| by_hand.open)
    }
}

pub struct RouteDryRun {
    from: Caller,
    nobody: Option<String>,
    to: String,
    hours: HoursAt,
}

impl RouteDryRun {
    /// A call from `from` to `to` that starts at this time. Slow for a large site.
    pub fn new(site: &Site, from: &str, to: &str, at: TimeMs) -> Self {
        let dialled = Subscriber::without_context(to.to_owned());
        let (caller, directory) = (caller(site, from), Directory::from_site(site));
        let to = if can_dial_out(site, &caller) {
            directory.resolve(site, &dialled)
        } else {
            directory.resolve_internal(site, &dialled)
        };
        Self { from: caller, nobody: why_nobody(site, from), to, hours: HoursAt::new(site, at) }
    }

    /// Computes the route that the call would take.
    pub fn evaluate(&self, state: &State, site: &Site) -> api::RouteTest {
        let (from, to) = (&self.from, &self.to);
        if let Some(why) = &self.nobody {
            return self.by_nobody(why);
        }
        let is_open = |hours: &HoursName| self.hours.is_open(state, site, hours);
        let blocked = state.blocked_by(site, (from, to), self.hours.at);
        let destination = match blocked {
            Some(_) => Destination::Refused(Cause::BLOCKED),
            None => route(site, is_open, from, state.without_agent_number(to)),
        };
        let destination = state.or_direct_voicemail(site, from, to, destination);
        let destination = state.or_follow_me_code(site, from, to, destination);
        let destination = state.or_echo_test(site, (from, to), destination);
        let outage = outages::treatment(state, site, (from, to), &destination, self.hours.at);
        let happens = outage
            .into_iter()
            .chain(crate::view::targets::describe_split(state, site, &destination))
            .chain(destination::describe_treatment(state, site, &destination));
        let trunks = trunks(state, site, from, to, &destination);
        let hours = site.numbers.get(to).and_then(|number| number.hours.as_ref());
        let hours = hours.map(|(hours, _)| {
            let word = if is_open(hours) { "open" } else { "closed" };
            format!("{hours}: {word}")
        });
        api::RouteTest {
            from: match (&from.extension, &from.trunk) {
                (Some(extension), _) => format!("extension {extension}"),
                (None, Some(_)) => format!("{} (external, via trunk)", from.number),
                (None, None) => format!("{} (external)", from.number),
            },
            to: to.clone(),
            at: self.hours.at.into(),
            leads_to: leads_to(&destination),
            rule: blocked
                .map(|entry| format!("blocklist {}", entry.pattern))
                .or_else(|| rule(state, site, (from, to), &destination)),
            hours,
            refused: refused(state, site, (from, to), &destination, &trunks)
                .or_else(|| limits::rejection_reason(state, site, from, (&destination, &trunks), is_open)),
            happens: happens.reduce(|first, then| format!("{first}; then {then}")),
            trunks,
        }
    }

    fn by_nobody(&self, why: &str) -> api::RouteTest {
        api::RouteTest {
            from: format!("{} (unknown)", self.from.number),
            to: self.to.clone(),
            at: self.hours.at.into(),
            leads_to: "refused".to_owned(),
            refused: Some(why.to_owned()),
            ..api::RouteTest::default()
        }
    }
}

fn why_nobody(site: &Site, from: &str) -> Option<String> {
    let there =
        |names: Option<String>| names.map_or("none configured".to_owned(), |names| format!("available: {names}"));
    let trunk = from.rsplit_once('@').map(|(_, trunk)| trunk);
    // In a SIP address, the part after the @ is a domain rather than a trunk.
    let trunk = trunk.filter(|trunk| !trunk.contains('.') && !is_extension(site, from));
    if let Some(trunk) = trunk.filter(|trunk| !site.trunks.contains_key(&TrunkName::from(*trunk))) {
        let there = there(range::summarize(site.trunks.keys().map(TrunkName::as_str)));
        return Some(format!("unknown trunk {trunk}; {there}"));
    }
    is_nobody(site, from).then(|| {
        let there = there(range::summarize(site.extensions.keys().map(Extension::as_str)));
        format!("unknown extension {from}; {there}. For an external caller, include the area code or use {from}@TRUNK")
    })
}

fn is_extension(site: &Site, from: &str) -> bool {
    site.extensions.contains_key(&Extension::from(from))
}

/// True for a caller number that can only be an extension, but is not one. External callers have more digits, a prefix
/// or an `@TRUNK` suffix.
fn is_nobody(site: &Site, from: &str) -> bool {
    let trunk = from.rsplit_once('@').map(|(_, trunk)| TrunkName::from(trunk));
    let is_named = trunk.is_some_and(|trunk| site.trunks.contains_key(&trunk));
    let hides = from.eq_ignore_ascii_case("anonymous");
    if site.extensions.contains_key(&Extension::from(from)) || is_named || hides {
        return false;
    }
    let Some(digits) = numbering::strip_separators(from) else {
        return true;
    };
    let mut extensions = site.extensions.keys().map(Extension::as_str);
    let is_like_extension = extensions.any(|one| one.len() == digits.len());
    // The NANP prefix 1 also starts many extensions.
    let is_short = digits.len() < DIGITS_MIN && !digits.starts_with(['+', '0']);
    is_short && (is_like_extension || numbering::e164(&site.numbering, &digits).is_none())
}

/// The caller with this number: an extension, or an external caller on the first trunk, if any. `NUMBER@TRUNK` selects
/// the trunk.
fn caller(site: &Site, from: &str) -> Caller {
    let extension = Extension::from(from);
    if site.extensions.contains_key(&extension) {
        return Caller::from_extension(extension);
    }
    let (number, trunk) = from.rsplit_once('@').unwrap_or((from, ""));
    let named = site.trunks.get_key_value(&TrunkName::from(trunk));
    let (number, trunk) = match named {
        Some((trunk, _)) => (number, Some(trunk)),
        None => (from, site.trunks.keys().next()),
    };
    Caller {
        number: number.to_owned(),
        trunk: trunk.cloned(),
        e164: numbering::e164(&site.numbering, number),
        ..Caller::default()
    }
}

fn leads_to(destination: &Destination) -> String {
    match destination {
        Destination::Extension(extension) => format!("extension:{extension}"),
        Destination::Queue { queue, .. } => format!("queue:{queue}"),
        Destination::Trunk { .. } => "trunks".to_owned(),
        Destination::Emergency { number } => format!("emergency:{number}"),
        Destination::Code(..) => "code".to_owned(),
        Destination::Group(group) => format!("ring_group:{group}"),
        Destination::Script(script) => script.to_string(),
        Destination::Parking(place) => format!("parking:{place}"),
        Destination::Room(room) => format!("room:{room}"),
        Destination::Closed(_) => "closed".to_owned(),
        Destination::Refused(_) => "refused".to_owned(),
    }
}

/// The site file sections that route a number, in order.
fn rule(state: &State, site: &Site, (from, to): (&Caller, &str), destination: &Destination) -> Option<String> {
    match destination {
        Destination::Code(FeatureCode::Page(number), _) => {
            return Some(format!("[[page]] {number}"));
        }
        Destination::Code(FeatureCode::Intercom(to), _) => {
            return Some(format!("intercom to {to}"));
        }
        Destination::Code(FeatureCode::NightMode(hours), _) => {
            return Some(format!("night mode of [[hours]] {hours}"));
        }
        Destination::Code(FeatureCode::EchoTest, _) => return Some("echo test".to_owned()),
        Destination::Code(..) => return Some("feature code".to_owned()),
        Destination::Emergency { number } => return Some(format!("emergency number {number}")),
        Destination::Parking(place) => return Some(format!("[[park]] {place}")),
        Destination::Room(room) => return Some(format!("[[room]] {room}")),
        _ => {}
    }
    if let (Destination::Group(group), Some(spec)) = (destination, site.numbers.get(to))
        && is_of_group(spec)
    {
        return Some(format!("[[ring_group]] {group}, number {to}"));
    }
    let number = site.numbers.contains_key(to);
    let number = number.then(|| format!("[[number]] {to}"));
    let next = match destination {
        Destination::Extension(extension) => {
            let key = (site.tenant.clone(), extension.clone());
            let row = state.forwarding.get(&key);
            let forward = row.and_then(|row| row.target_for(ForwardWhen::Always));
            let forward = forward.map(|to| format!(", which forwards all calls to {to}"));
            let follow_me =
                state.follow_me_of(&key).map(|one| format!(", with Follow Me to {}", one.numbers.join(", ")));
            let forward = forward.or(follow_me).unwrap_or_default();
            Some(format!("[[extension]] {extension}{forward}"))
        }
        Destination::Group(group) => Some(format!("[[ring_group]] {group}")),
        Destination::Trunk { to: way, .. } => route_of(site, from, way),
        _ if site.extensions.contains_key(&Extension::from(to)) => Some(format!("[[extension]] {to}")),
        _ if number.is_none() => route_of(site, from, to),
        _ => None,
    };
    let rules: Vec<String> = number.into_iter().chain(next).collect();
    (!rules.is_empty()).then(|| rules.join(", then "))
}

/// True for a number generated from a ring group's `numbers`, as opposed to its own `[[number]]` section.
fn is_of_group(spec: &NumberSpec) -> bool {
    let is_plain = spec.greeting.is_none() && spec.hours.is_none() && spec.record.is_none();
    matches!(spec.target, Target::Group(_)) && is_plain && !spec.public
}

/// True if the site defines this number, or an outbound route matches it.
fn has(site: &Site, to: &str) -> bool {
    site.extensions.contains_key(&Extension::from(to))
        || site.numbers.contains_key(to)
        || site.is_parking(to)
        || site.room_at(to).is_some()
        || outbound_route(site, to).is_some()
}

fn route_of(site: &Site, from: &Caller, to: &str) -> Option<String> {
    let (route, _) = outbound_route_for(site, from.extension.as_ref(), to)?;
    let kind = if route.pattern.is_some() { "pattern" } else { "prefix" };
    let parts = [
        route.name.clone(),
        Some(format!("{kind} {}", route.label())),
        (route.strip > 0).then(|| format!("strip {}", route.strip)),
        (!route.prepend.is_empty()).then(|| format!("prepend {}", route.prepend)),
    ];
    let parts: Vec<String> = parts.into_iter().flatten().collect();
    Some(format!("[[route]] {}", parts.join(", ")))
}

/// The state label of a disabled trunk.
const OFF: &str = "off";

/// The trunks to try, in site order. An emergency call tries its route's trunks first, then all others.
fn trunks(state: &State, site: &Site, from: &Caller, dialled: &str, destination: &Destination) -> Vec<api::RouteTrunk> {
    let (to, number, back) = match destination {
        Destination::Trunk { to: way, number } => (way.as_str(), number, hairpin_trunk(from, dialled, way)),
        Destination::Emergency { number } => (dialled, number, from.trunk.as_ref()),
        _ => return Vec::new(),
    };
    let rule = match destination {
        Destination::Emergency { .. } => site.emergency_route(from.extension.as_ref(), to, number),
        _ => site.route_for(from.extension.as_ref(), to),
    };
    let mut all: Vec<WeightedEntry<TrunkName>> = rule.map(|rule| rule.trunks.clone()).unwrap_or_default();
    if matches!(destination, Destination::Emergency { .. }) {
        for name in site.trunks.keys() {
            if !all.iter().any(|choice| choice.what == *name) {
                all.push(WeightedEntry::unweighted(name.clone()));
            }
        }
        if state.has_level(3) {
            let by = from.extension.as_ref();
            all.sort_by_key(|choice| site.emergency_rank(&choice.what, by, to, number));
        }
    }
    all.retain(|choice| Some(&choice.what) != back);
    // As for a real call, see `State::presented_caller_id`.
    let is_sent_on = matches!(destination, Destination::Trunk { to: way, .. } if way != dialled);
    let is_foreign = is_sent_on && from.e164.is_some();
    let shown = |spec: &TrunkSpec| {
        if is_foreign && spec.caller_id.rewrites_numbers() { dialled } else { from.number.as_str() }
    };
    // Emergency calls also use disabled trunks.
    let is_usual = matches!(destination, Destination::Trunk { .. });
    let emergency_id = from.extension.as_ref().filter(|_| !is_usual).and_then(|own| site.emergency_caller_id(own));
    let known = all.iter().filter_map(|choice| {
        let spec = site.trunks.get(&choice.what)?;
        let key = (site.tenant.clone(), choice.what.clone());
        let is_off = is_usual && state.trunks.get(&key).is_some_and(|row| row.is_off);
        let in_use = count(state.channels_in_use(&key));
        Some(api::RouteTrunk {
            name: choice.what.to_string(),
            weight: u64::from(choice.weight),
            number: numbering::format_for_trunk(site, spec, number),
            caller: numbering::format_caller_id(
                site,
                spec,
                &emergency_id.cloned().unwrap_or_else(|| site.outbound_caller_id(spec, shown(spec))),
            ),
            state: match state.trunk_state(&key) {
                _ if is_off => OFF.to_owned(),
                known => known.as_str().to_owned(),
            },
            free: u64::from(spec.channels).saturating_sub(in_use),
            // Known to the node, not to the state.
            addresses: Vec::new(),
        })
    });
    known.collect()
}

fn auto_answer_refusal(cause: Cause) -> &'static str {
    match cause {
        Cause::FORBIDDEN => "this extension may not use this paging group or intercom",
        Cause::UNKNOWN_NUMBER => "unknown extension",
        _ => "every target is busy, on DND or unregistered",
    }
}

/// Why a call would be refused now.
fn refused(
    state: &State,
    site: &Site,
    (from, to): (&Caller, &str),
    destination: &Destination,
    trunks: &[api::RouteTrunk],
) -> Option<String> {
    let own = from.extension.clone();
    let own = own.map(|extension| (site.tenant.clone(), extension));
    let turned_away = state.unlogged_limit_rejection(&site.tenant, from, destination);
    if turned_away.is_some() {
        return Some("the extension has reached its concurrent call limit".to_owned());
    }
    let why = match destination {
        Destination::Refused(Cause::BLOCKED) => "the caller is on the blocklist",
        Destination::Code(FeatureCode::Page(number), _) => {
            auto_answer_refusal(state.page_members(&own?, number).err()?)
        }
        Destination::Code(FeatureCode::Intercom(to), _) => auto_answer_refusal(state.intercom_rejection(&own?, to)?),
        Destination::Code(FeatureCode::NightMode(hours), by)
            if !site.hours.get(hours)?.night.extensions.contains(by) =>
        {
            "the extension is not in `night_extensions`"
        }
        Destination::Refused(Cause::UNKNOWN_NUMBER)
            if site.has_route(to) && site.route_for(from.extension.as_ref(), to).is_none() =>
        {
            "every matching outbound route is restricted to other extensions"
        }
        Destination::Refused(_) if !has(site, to) => "unknown number: no extension, DID or outbound route matches",
        Destination::Refused(cause) if *cause == Cause::FORBIDDEN => {
            "unauthenticated callers can only reach public numbers"
        }
        Destination::Refused(Cause::NOT_HERE) => "the number belongs to the PBX that sent the call",
        Destination::Refused(_) if from.extension.is_none() && outbound_route(site, to).is_some() => {
            "calls from this trunk may not dial out (`may_dial_out`), or the only route loops back"
        }
        Destination::Refused(_) => "this caller is not allowed to reach the destination",
        Destination::Group(group) if state.is_group_unavailable(&site.tenant, group) => {
            let spec = site.ring_groups.get(group);
            if spec.is_some_and(|spec| spec.otherwise.is_some()) {
                return None;
            }
            "no ring group member is reachable"
        }
        Destination::Extension(extension) => {
            match state.extension_rejection(&(site.tenant.clone(), extension.clone())) {
                Some(Cause::BUSY) => "the extension is busy or on DND",
                Some(_) => "no phone is registered at the extension",
                None => return None,
            }
        }
        Destination::Trunk { .. } => {
            let spec = own.as_ref().and_then(|own| site.extensions.get(&own.1));
            let most = spec.and_then(|spec| spec.calls_out);
            let has = own.as_ref().map_or(0, |own| count(state.outbound_call_count(own)));
            if most.is_some_and(|most| has >= u64::from(most)) {
                "the extension has reached its concurrent outbound call limit (`calls_out`)"
            } else if trunks.iter().all(|trunk| trunk.state == OFF) {
                "all trunks are disabled (enable one with `strowger trunk on`)"
            } else if trunks.iter().all(|one| one.free == 0 || one.state == OFF) {
                "all trunks are full"
            } else {
                return None;
            }
        }
        _ => return None,
    };
    Some(why.to_owned())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use strowger_model::trunk::TrunkRow;

    use super::*;

    const SITE: &str = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
area = "30"
timezone = "Europe/Berlin"
[[extension]]
range = "1001"
[[extension]]
range = "1002"
caller_id = "4008"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[queue]]
name = "main"
[[queue]]
name = "sales"
no_agents = "extension:1001"
[[queue]]
name = "help"
overflow = "queue:main"
max_wait_s = 60
exit = "extension:1002"
exit_key = "0"
[[ring_group]]
name = "door"
members = ["1001-1002"]
numbers = ["600"]
otherwise = "queue:main"
[[number]]
number = "4001"
target = "queue:sales"
[[number]]
number = "4002"
target = "queue:help"
[[number]]
number = "4003"
target = "ring_group:door"
public = true
[[number]]
number = "4008"
target = "queue:main"
public = true
hours = "office"
[[number]]
number = "4100"
target = "outside:901711234567"
[[trunk]]
name = "telco"
destinations = ["sip:192.0.2.50:5060"]
sources = ["192.0.2.50/32"]
caller_id = "fixed:+49305554000"
dial_as = "e164"
[[trunk]]
name = "reserve"
destinations = ["sip:192.0.2.60:5060"]
sources = ["192.0.2.60/32"]
[[route]]
prefix = "9"
strip = 1
trunks = ["telco", "reserve"]
"#;

    fn test(from: &str, to: &str, at: &str) -> api::RouteTest {
        let site = strowger_site::read("site.toml", SITE, &BTreeMap::new()).expect("valid");
        let at = strowger_analytics::statistics::parse_time(at, &jiff::tz::TimeZone::UTC).expect("a time");
        RouteDryRun::new(&site.site, from, to, at).evaluate(&State::default(), &site.site)
    }

    const MONDAY: &str = "2026-11-23T12:00:00Z";

    #[test]
    fn a_call_outside_shows_trunks_and_numbers_in_order() {
        let found = test("1001", "9030123450", MONDAY);
        assert_eq!(found.leads_to, "trunks");
        assert_eq!(found.rule.as_deref(), Some("[[route]] prefix 9, strip 1"));
        assert_eq!(found.refused, None);
        let trunks = found.trunks.iter();
        let trunks = trunks.map(|one| (&*one.name, &*one.number, &*one.caller));
        let wanted = [("telco", "+4930123450", "+49305554000"), ("reserve", "030123450", "1001")];
        assert_eq!(trunks.collect::<Vec<_>>(), wanted);
        let own = test("1002", "9030123450", MONDAY).trunks;
        let shown = own.iter().map(|one| one.caller.as_str());
        assert_eq!(shown.collect::<Vec<_>>(), ["4008", "1002"]);
        let by_number = test("1001", "4100", MONDAY).rule;
        let both = "[[number]] 4100, then [[route]] prefix 9, strip 1";
        assert_eq!(by_number.as_deref(), Some(both));
        let emergency = test("1001", "112", MONDAY);
        assert_eq!(emergency.leads_to, "emergency:112");
        assert_eq!(emergency.trunks.len(), 2);
        assert_eq!(emergency.trunks[0].number, "112");
    }

    #[test]
    fn trunk_out_of_use_is_left_to_emergency_calls() {
        let site = strowger_site::read("site.toml", SITE, &BTreeMap::new()).expect("valid");
        let at = strowger_analytics::statistics::parse_time(MONDAY, &jiff::tz::TimeZone::UTC).expect("a time");
        let mut state = State::default();
        for name in site.site.trunks.keys() {
            let row = TrunkRow::new(site.site.tenant.clone(), name.clone());
            state.trunks.insert(TrunkRow { is_off: true, ..row });
        }
        for (to, is_off) in [("9030123450", true), ("112", false)] {
            let way = RouteDryRun::new(&site.site, "1001", to, at).evaluate(&state, &site.site);
            assert_eq!(way.refused.is_some(), is_off, "{to}");
            assert!(way.trunks.iter().all(|one| (one.state == OFF) == is_off));
        }
    }

    #[test]
    fn hours_are_those_of_the_time_asked_for() {
        for (at, leads_to, hours) in [
            (MONDAY, "queue:main", "office: open"),
            ("2026-11-23T18:00:00Z", "closed", "office: closed"),
            ("2027-06-07T15:30:00Z", "closed", "office: closed"),
            ("2027-06-07T14:30:00Z", "queue:main", "office: open"),
        ] {
            let found = test("+4930555001", "4008", at);
            assert_eq!(found.leads_to, leads_to, "{at}");
            assert_eq!(found.hours.as_deref(), Some(hours), "{at}");
        }
    }

    #[test]
    fn the_wait_in_a_queue_is_told() {
        for (to, words) in [
            ("4008", "no agents signed in: the caller waits in silence until"),
            ("4001", "no agents signed in: the call is routed to extension:1001, which is currently unavailable"),
            ("4002", "after 60 s the call is routed to queue:main"),
            ("4002", "on DTMF 0 the call is routed to extension:1002"),
            ("600", "no member is reachable: the call is routed to queue:main"),
        ] {
            let found = test("1001", to, MONDAY);
            assert_eq!(found.refused, None, "{to}");
            let happens = found.happens.expect(to);
            assert!(happens.contains(words), "{to}: {happens}");
        }
    }

    #[test]
    fn rule_names_the_section_that_has_the_number() {
        for (to, rule) in [
            ("600", "[[ring_group]] door, number 600"),
            ("4003", "[[number]] 4003, then [[ring_group]] door"),
            ("4001", "[[number]] 4001"),
        ] {
            assert_eq!(test("1001", to, MONDAY).rule.as_deref(), Some(rule));
        }
    }

    #[test]
    fn caller_whom_nobody_knows_is_no_caller_outside() {
        for from in ["1021", "anna", "10"] {
            let found = test(from, "4008", MONDAY);
            assert!(found.from.contains("(unknown)"), "{}", found.from);
            let why = found.refused.expect("refused");
            assert!(why.contains("available: 1001-1002"), "{why}");
        }
        let found = test("+491701234567@nosuch", "4008", MONDAY);
        let why = found.refused.expect("refused");
        assert_eq!(why, "unknown trunk nosuch; available: reserve, telco");
        for from in ["+4930555001", "030555001", "1021@telco", "anonymous"] {
            let found = test(from, "4008", MONDAY);
            assert_eq!(found.leads_to, "queue:main", "{from}");
        }
        let american = SITE.replace("country = \"49\"\narea = \"30\"", "country = \"US\"");
        let american = strowger_site::read("site.toml", &american, &BTreeMap::new());
        assert!(is_nobody(&american.expect("valid").site, "1021"));
    }

    #[test]
    fn a_refusal_says_why() {
        for (from, to, words) in [
            ("1001", "1002", "no phone"),
            ("1001", "1021", "unknown number"),
            ("1001", "777", "no extension"),
            ("+4930555001", "777", "no extension"),
            ("1005@telco", "9030123450", "`may_dial_out`"),
        ] {
            let refused = test(from, to, MONDAY).refused;
            assert!(refused.is_some_and(|why| why.contains(words)), "{from} {to}");
        }
    }
}
