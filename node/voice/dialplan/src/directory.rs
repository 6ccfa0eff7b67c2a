//! Per-call lookups, indexed once per site version: which of the site's numbers was dialled, and which static devices
//! are at an address.
//!
//! A site configures each number in one format, but users and carriers dial it in many. The state machine only compares
//! strings, so commands are proposed with the number as configured.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::call::Caller;
use strowger_model::ids::Extension;
use strowger_model::limits::KNOWN_AS;
use strowger_model::number::{DIGITS_MIN, E164};
use strowger_model::pbx::dial_plan::{
    Destination, FeatureCode, emergency_service, outbound_route, outbound_route_for, route,
};
use strowger_model::site::{CallerId, Site, TrunkSpec};
use strowger_sip::message::Uri;

use crate::numbering::{self, Subscriber};

/// The directory of one version of a site.
#[derive(Debug, Default)]
pub struct Directory {
    /// Numbers and extensions as configured, by E.164 number.
    written: HashMap<E164, String>,
    /// Extensions with a static contact and its port, by IP address.
    devices: HashMap<IpAddr, Vec<(Extension, u16)>>,
}

impl Directory {
    pub fn from_site(site: &Site) -> Self {
        let mut own = Self::default();
        let extensions = site.extensions.keys().map(Extension::as_str);
        for text in extensions.chain(site.numbers.keys().map(String::as_str)) {
            if let Some(number) = to_e164(site, text) {
                own.written.entry(number).or_insert_with(|| text.to_owned());
            }
        }
        for (text, number) in shown(site) {
            own.written.entry(number).or_insert_with(|| text.to_owned());
        }
        for (extension, spec) in &site.extensions {
            let contact = spec.contact.as_deref().and_then(Uri::parse);
            if let Some(device) = contact.and_then(|uri| uri.socket_address()) {
                let there = own.devices.entry(device.ip()).or_default();
                there.push((extension.clone(), device.port()));
            }
        }
        own
    }

    pub fn devices_at(&self, address: IpAddr) -> &[(Extension, u16)] {
        self.devices.get(&address).map(Vec::as_slice).unwrap_or_default()
    }

    /// The dialled number as configured in the site, or as dialled if the site has no such number. The destination
    /// after a call-forwarding code is resolved the same way.
    pub fn resolve(&self, site: &Site, dialled: &Subscriber) -> String {
        let dialled = &ended(site, dialled);
        if let Some(number) = site.codes.parse_follow_me(&dialled.text)
            && !is_here(site, &dialled.text)
            && outbound_route(site, &dialled.text).is_none()
            && let Some(number) = routable_number(site, number)
        {
            return format!("{}{number}", site.codes.follow_me);
        }
        match site.codes.parse_forward(&dialled.text) {
            Some((_, code, number)) if !number.is_empty() => {
                let to = Subscriber::without_context(number.to_owned());
                format!("{code}{}", self.number(site, &to))
            }
            _ => self.number(site, dialled),
        }
    }

    /// Like `resolve`, for a caller who may not dial out: an unknown number is left as dialled.
    pub fn resolve_internal(&self, site: &Site, dialled: &Subscriber) -> String {
        let own = self.own(site, &ended(site, dialled));
        own.unwrap_or_else(|digits| digits)
    }

    fn number(&self, site: &Site, dialled: &Subscriber) -> String {
        let digits = match self.own(site, dialled) {
            Ok(own) => return own,
            Err(digits) => digits,
        };
        let complete = dialled.in_context.is_some() || numbering::is_fully_qualified(&site.numbering, &digits);
        let way_out = outside(site, dialled, &digits).filter(|_| complete);
        // The caller is not known here; routing enforces a route's `extensions`.
        let mut owners = site.routes.iter().filter_map(|route| route.extensions.first());
        way_out
            .filter(|_| !site.has_route(&digits))
            .and_then(|number| {
                way_out_to(site, None, &digits, number).or_else(|| {
                    let mut tried = BTreeSet::new();
                    owners.find_map(|by| tried.insert(by).then(|| way_out_to(site, Some(by), &digits, number))?)
                })
            })
            .unwrap_or(digits)
    }

    /// The dialled number as configured, or the text unchanged if it is not a number.
    ///
    /// # Errors
    /// The bare digits, if the site has no such number.
    fn own(&self, site: &Site, dialled: &Subscriber) -> Result<String, String> {
        let text = &dialled.text;
        if is_here(site, text) {
            return Ok(text.clone());
        }
        let Some(digits) = numbering::strip_separators(text) else {
            return Ok(text.clone());
        };
        if is_here(site, &digits) {
            return Ok(digits);
        }
        // The site's own numbers take precedence, even if the digits could also be an external number.
        let bare = digits.trim_start_matches('+').trim_start_matches("00");
        let readings = [outside(site, dialled, &digits), E164::from_digits(bare)];
        let mut own = readings.iter().flatten();
        let own = own.find_map(|number| self.written.get(number));
        own.cloned().ok_or(digits)
    }
}

/// Strips the `#` that phones send to end dialling, unless it is part of one of the site's numbers.
fn ended(site: &Site, dialled: &Subscriber) -> Subscriber {
    let text = dialled.text.as_str();
    let has_it = site.numbers.contains_key(text) || site.extensions.contains_key(&Extension::from(text));
    let text = if has_it { text } else { numbering::strip_terminator(text) };
    Subscriber { text: text.to_owned(), in_context: dialled.in_context }
}

/// The dialled number in E.164 format.
fn outside(site: &Site, dialled: &Subscriber, digits: &str) -> Option<E164> {
    let number = dialled.in_context;
    number.or_else(|| numbering::e164(&site.numbering, digits))
}

/// Extensions and site numbers to which a trunk prepends digits, each with the resulting caller ID. Calls to that
/// caller ID reach them.
fn shown(site: &Site) -> impl Iterator<Item = (&str, E164)> {
    let puts_before = |trunk: &&TrunkSpec| match &trunk.caller_id {
        CallerId::Own { prepend, .. } => !prepend.is_empty(),
        CallerId::Fixed(_) => false,
    };
    let trunks = site.trunks.values().filter(puts_before);
    trunks.flat_map(move |trunk| {
        let extensions = site.extensions.keys().map(Extension::as_str);
        let own = extensions.chain(site.numbers.keys().map(String::as_str));
        own.filter_map(move |text| {
            let shown = trunk.caller_id.presented_number(text);
            let number = numbering::e164(&site.numbering, &shown);
            let number = number.filter(|_| numbering::is_fully_qualified(&site.numbering, &shown));
            Some((text, number?))
        })
    })
}

/// True if external callers reach this site at `number`.
pub fn is_own_number(site: &Site, number: E164) -> bool {
    let numbers = site.numbers.keys();
    let mut numbers = numbers.filter_map(|text| numbering::own_number(&site.numbering, text));
    numbers.any(|own| own == number) || shown(site).any(|(_, own)| own == number)
}

/// The E.164 number for a string from the site or a CDR; `None` for a short extension or a non-number.
pub fn to_e164(site: &Site, text: &str) -> Option<E164> {
    if site.numbers.contains_key(text) {
        return numbering::own_number(&site.numbering, text);
    }
    // Short extensions are never expanded: with the area code they would be another subscriber's number.
    let is_short = text.len() < DIGITS_MIN;
    let is_extension = is_short && site.extensions.contains_key(&Extension::from(text));
    numbering::e164(&site.numbering, text).filter(|_| !is_extension)
}

/// True if `text` is exactly one of the site's numbers or extensions. Emergency numbers such as 116117 count too, so
/// that they are neither expanded to a local number nor given an outside-line prefix.
fn is_here(site: &Site, text: &str) -> bool {
    emergency_service(site, text).is_some()
        || site.extensions.contains_key(&Extension::from(text))
        || site.numbers.contains_key(text)
        || site.is_parking(text)
        || site.room_at(text).is_some()
        || FeatureCode::for_site(site, text).is_some()
}

/// The dialled number in E.164 format, if the caller dialled an external number directly. The target of a site number
/// is not the caller's choice.
pub fn called_e164(site: &Site, from: &Caller, dialled: &str) -> Option<E164> {
    // Business hours are irrelevant: only site numbers have them.
    match route(site, |_| true, from, dialled) {
        Destination::Trunk { to, number } if to == dialled => numbering::e164(&site.numbering, &number),
        Destination::Trunk { .. }
        | Destination::Extension(_)
        | Destination::Emergency { .. }
        | Destination::Queue { .. }
        | Destination::Code(..)
        | Destination::Group(_)
        | Destination::Script(_)
        | Destination::Parking(_)
        | Destination::Room(_)
        | Destination::Closed(_)
        | Destination::Refused(_) => None,
    }
}

/// The external numbers of the calling extension, used to look up a customer there: the extension itself if it is a
/// full number, its configured caller ID, and the numbers that trunks derive from it.
pub fn external_numbers(site: &Site, from: &Caller) -> Vec<E164> {
    let Some(extension) = &from.extension else {
        return Vec::new();
    };
    let spec = site.extensions.get(extension);
    let given = spec.and_then(|spec| spec.caller_id.clone());
    let made = site.trunks.values().filter_map(|trunk| {
        let is_own = matches!(&trunk.caller_id, CallerId::Own { prepend, .. } if !prepend.is_empty());
        is_own.then(|| trunk.caller_id.presented_number(extension.as_str()))
    });
    let texts = std::iter::once(extension.to_string());
    let mut numbers = Vec::new();
    for text in texts.chain(given).chain(made) {
        let number = numbering::e164(&site.numbering, &text);
        numbers.extend(number.filter(|number| !numbers.contains(number)));
    }
    numbers.truncate(KNOWN_AS);
    numbers
}

/// Converts an external number in any format to one that matches a route. `None` if no route matches.
pub fn routable_number(site: &Site, text: &str) -> Option<String> {
    let digits = numbering::strip_separators(text)?;
    let number = numbering::e164(&site.numbering, &digits);
    let number = number.filter(|_| numbering::is_fully_qualified(&site.numbering, &digits));
    match number {
        Some(number) => way_out_to(site, None, &digits, number),
        None => outbound_route(site, &digits).is_some().then_some(digits),
    }
}

/// A dial string for an external number that matches a route: as dialled, in another national format, or with the
/// outside-line access code prepended.
fn way_out_to(site: &Site, by: Option<&Extension>, digits: &str, number: E164) -> Option<String> {
    if outbound_route_for(site, by, digits).is_some() {
        return Some(digits.to_owned());
    }
    let routes = || site.routes.iter().filter(|route| route.permits(by));
    let ways = numbering::dial_formats(&site.numbering, number);
    let known = ways.into_iter().find(|way| {
        outbound_route_for(site, by, way).is_some_and(|(route, _)| route.is_plain() && !route.strips_access_code())
    });
    known
        .or_else(|| routes().filter(|route| !route.is_plain()).find_map(|route| site.dial_string_via(route, number)))
        .or_else(|| {
            let line = routes().find(|route| route.strips_access_code())?;
            Some(format!("{}{digits}", line.prefix))
        })
}

/// The active site's directory, cached until another site is applied.
#[derive(Debug, Default)]
pub struct DirectoryCache(Mutex<Option<(Arc<Site>, Arc<Directory>)>>);

impl DirectoryCache {
    pub fn for_site(&self, site: &Arc<Site>) -> Arc<Directory> {
        let mut kept = self.0.lock();
        match &*kept {
            Some((of, directory)) if Arc::ptr_eq(of, site) => Arc::clone(directory),
            _ => {
                let directory = Arc::new(Directory::from_site(site));
                *kept = Some((Arc::clone(site), Arc::clone(&directory)));
                directory
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// A site in Berlin with these routes.
    fn site(routes: &str) -> Site {
        let text = format!(
            r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
area = "30"
[[extension]]
range = "1001-1002"
[[extension]]
range = "10001-10002"
[[extension]]
range = "d1-d2"
contact = "sip:{{id}}@192.0.2.60:5080"
[[queue]]
name = "main"
[[number]]
number = "+4930123450"
target = "queue:main"
public = true
[[number]]
number = "030123451"
target = "queue:main"
[[number]]
number = "4008"
target = "queue:main"
[[trunk]]
name = "out"
destinations = ["sip:192.0.2.50:5060"]
sources = ["192.0.2.50/32"]
auth = "ip"
{routes}"#
        );
        let read = strowger_site::read("site.toml", &text, &BTreeMap::new());
        read.expect("a valid site").site
    }

    fn route(prefix: &str, strip: usize) -> String {
        format!("[[route]]\nprefix = \"{prefix}\"\nstrip = {strip}\ntrunk = \"out\"\n")
    }

    fn found(site: &Site, user: &str) -> String {
        let uri = Uri::parse(&format!("sip:{user}@192.0.2.1")).expect(user);
        Directory::from_site(site).resolve(site, &Subscriber::from_uri(&uri).expect(user))
    }

    #[test]
    fn a_number_of_the_site_is_found_however_it_is_written() {
        let site = site("");
        for (own, ways) in [
            (
                "+4930123450",
                &[
                    "+4930123450",
                    "004930123450",
                    "4930123450",
                    "030123450",
                    "123450",
                    "+49%20(30)%20123-450",
                    "%2B4930123450",
                    "030123450;phone-context=+49",
                    "123450;phone-context=+4930;isub=1",
                ][..],
            ),
            ("030123451", &["+4930123451", "4930123451", "123451"]),
            ("4008", &["4008", "+49304008", "0049304008", "49304008", "0304008"]),
            ("1001", &["1001", "1001;phone-context=t.example", "10-01"]),
            ("d1", &["d1"]),
            ("*11", &["*11"]),
        ] {
            for way in ways {
                assert_eq!(found(&site, way), own, "{way}");
            }
        }
        // A short extension is not expanded to a local number, and an unknown name is left unchanged.
        assert_eq!(found(&site, "+493010001"), "+493010001");
        assert_eq!(found(&site, "nobody"), "nobody");
    }

    #[test]
    fn a_hash_at_the_end_is_no_part_of_what_was_dialled() {
        let mut site = site(&route("0", 0));
        for (way, meant) in [
            ("*711002%23", "*711002"),
            ("*72+4930555001%23", "*72030555001"),
            ("*71%23", "*71"),
            ("*81002%23", "*81002"),
            ("*163%23", "*163"),
            ("*11%23", "*11"),
            ("1002%23", "1002"),
            ("030555001%23", "030555001"),
            ("112%23", "112"),
            ("nobody%23", "nobody#"),
            ("0*21*555001%23", "0*21*555001#"),
            ("0*100%23", "0*100#"),
        ] {
            assert_eq!(found(&site, way), meant, "{way}");
        }
        let own = site.numbers["4008"].clone();
        site.numbers.insert("4009#".to_owned(), own);
        assert_eq!(found(&site, "4009%23"), "4009#", "a site number keeps its `#`");
    }

    #[test]
    fn emergency_number_is_no_local_number() {
        let mut site = site(&route("9", 1));
        let own = site.numbers["4008"].clone();
        site.numbers.insert("+4930116117".to_owned(), own);
        assert_eq!(found(&site, "116117"), "+4930116117");
        site.emergency.insert("116117".to_owned());
        for way in ["116117", "9116117", "0116117", "+49116117"] {
            assert_eq!(found(&site, way), way);
        }
    }

    #[test]
    fn an_extension_is_found_by_the_number_that_callers_see() {
        let mut site = site(&route("0", 0));
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Own { strip: 0, prepend: "+493055".to_owned() };
        for way in ["+4930551001", "030551001", "4930551001", "551001"] {
            assert_eq!(found(&site, way), "1001", "{way}");
        }
        assert_eq!(found(&site, "+4930554008"), "4008");
        assert_eq!(found(&site, "030551009"), "030551009");
    }

    #[test]
    fn a_customer_at_an_extension_has_its_outside_numbers() {
        let mut site = site(&route("0", 0));
        let numbers = |site: &Site| -> Vec<String> {
            let known = external_numbers(site, &Caller::from_extension("1001".into()));
            known.iter().map(ToString::to_string).collect()
        };
        assert!(numbers(&site).is_empty(), "1001 is not an external number");
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Own { strip: 0, prepend: "+493055".to_owned() };
        assert_eq!(numbers(&site), ["+4930551001"]);
        let spec = site.extensions.get_mut(&Extension::from("1001"));
        spec.expect("the extension").caller_id = Some("030123459".to_owned());
        assert_eq!(numbers(&site), ["+4930123459", "+4930551001"]);
    }

    #[test]
    fn numbers_at_which_the_site_is_called_are_its_own() {
        let mut site = site("");
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Own { strip: 0, prepend: "+493055".to_owned() };
        let is_own = |text: &str| is_own_number(&site, text.parse().expect(text));
        for text in ["+4930123450", "+4930123451", "+49304008", "+4930551001"] {
            assert!(is_own(text), "{text}");
        }
        assert!(!is_own("+4930123452"));
    }

    #[test]
    fn numbers_outside_go_the_way_that_a_route_takes() {
        let foreign = ["+33123456789", "0033123456789"];
        let town = ["+4930555001", "004930555001", "4930555001", "030555001"];
        for (routes, ways, sent) in [
            (route("0", 0), &town[..], "030555001"),
            (route("+", 0), &town[..], "+4930555001"),
            (route("0", 0), &foreign[..], "0033123456789"),
            (route("+49", 0), &town[..], "+4930555001"),
        ] {
            let site = site(&routes);
            for way in ways {
                let to = found(&site, way);
                let literal = outbound_route(&site, way).is_some();
                assert_eq!(to, if literal { way } else { sent }, "{way} by\n{routes}");
            }
        }
        let nine = site(&route("9", 1));
        assert_eq!(found(&nine, "9030555001"), "9030555001");
        assert_eq!(found(&nine, "+4930555001"), "9+4930555001");
        assert_eq!(found(&nine, "030555001"), "9030555001");
        let uri = Uri::parse("sip:+4930555001@192.0.2.1").expect("a URI");
        let dialled = Subscriber::from_uri(&uri).expect("a number");
        let by_carrier = Directory::from_site(&nine).resolve_internal(&nine, &dialled);
        assert_eq!(by_carrier, "+4930555001", "inbound calls get no access code");
        // A misdialled extension does not become an outbound call.
        assert_eq!(found(&nine, "100234"), "100234");
    }

    #[test]
    fn fixed_devices_are_found_by_their_address() {
        let directory = Directory::from_site(&site(""));
        let at = |text: &str| directory.devices_at(text.parse().expect(text)).len();
        assert_eq!((at("192.0.2.60"), at("192.0.2.61")), (2, 0));
    }
}
