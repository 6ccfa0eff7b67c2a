//! Indexes for two per-call lookups: which of the site's numbers was dialled, and which static devices are at an IP
//! address. They are built once per site version.
//!
//! A site configures each number in one format, but users and carriers dial it in many. The state machine only compares
//! strings, so a dialled number is converted to its configured form before the command is proposed.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use strowger_model::call::Caller;
use strowger_model::ids::Extension;
use strowger_model::limits::EXTERNAL_ALIASES;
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
    configured: HashMap<E164, String>,
    /// Extensions with a static contact and its port, by IP address.
    devices: HashMap<IpAddr, Vec<(Extension, u16)>>,
}

impl Directory {
    pub fn from_site(site: &Site) -> Self {
        let mut directory = Self::default();
        let extensions = site.extensions.keys().map(Extension::as_str);
        for text in extensions.chain(site.numbers.keys().map(String::as_str)) {
            if let Some(number) = to_e164(site, text) {
                directory.configured.entry(number).or_insert_with(|| text.to_owned());
            }
        }
        for (text, number) in presented_numbers(site) {
            directory.configured.entry(number).or_insert_with(|| text.to_owned());
        }
        for (extension, spec) in &site.extensions {
            let contact = spec.contact.as_deref().and_then(Uri::parse);
            if let Some(device) = contact.and_then(|uri| uri.socket_address()) {
                let devices = directory.devices.entry(device.ip()).or_default();
                devices.push((extension.clone(), device.port()));
            }
        }
        directory
    }

    pub fn devices_at(&self, address: IpAddr) -> &[(Extension, u16)] {
        self.devices.get(&address).map(Vec::as_slice).unwrap_or_default()
    }

    /// The dialled number as configured in the site, or as dialled if the site has no such number. The destination
    /// after a call-forwarding code is resolved the same way.
    pub fn resolve(&self, site: &Site, dialled: &Subscriber) -> String {
        let dialled = &without_terminator(site, dialled);
        if let Some(number) = site.codes.parse_follow_me(&dialled.text)
            && !is_exact_match(site, &dialled.text)
            && outbound_route(site, &dialled.text).is_none()
            && let Some(number) = routable_number(site, number)
        {
            return format!("{}{number}", site.codes.follow_me);
        }
        match site.codes.parse_forward(&dialled.text) {
            Some((_, code, number)) if !number.is_empty() => {
                let to = Subscriber::without_context(number.to_owned());
                format!("{code}{}", self.resolve_number(site, &to))
            }
            _ => self.resolve_number(site, dialled),
        }
    }

    /// Like `resolve`, for a caller who may not dial out: an unknown number is left as dialled.
    pub fn resolve_internal(&self, site: &Site, dialled: &Subscriber) -> String {
        let resolved = self.find_configured(site, &without_terminator(site, dialled));
        resolved.unwrap_or_else(|digits| digits)
    }

    fn resolve_number(&self, site: &Site, dialled: &Subscriber) -> String {
        let digits = match self.find_configured(site, dialled) {
            Ok(configured) => return configured,
            Err(digits) => digits,
        };
        let is_complete = dialled.in_context.is_some() || numbering::is_fully_qualified(&site.numbering, &digits);
        let external = dialled_e164(site, dialled, &digits).filter(|_| is_complete);
        // The caller is not known here; routing enforces a route's `extensions`.
        let mut route_extensions = site.routes.iter().filter_map(|route| route.extensions.first());
        external
            .filter(|_| !site.has_route(&digits))
            .and_then(|number| {
                routable_dial_string(site, None, &digits, number).or_else(|| {
                    let mut tried = BTreeSet::new();
                    route_extensions.find_map(|extension| {
                        tried.insert(extension).then(|| routable_dial_string(site, Some(extension), &digits, number))?
                    })
                })
            })
            .unwrap_or(digits)
    }

    /// The dialled number as configured, or the text unchanged if it is not a number.
    ///
    /// # Errors
    /// The bare digits, if the site has no such number.
    fn find_configured(&self, site: &Site, dialled: &Subscriber) -> Result<String, String> {
        let text = &dialled.text;
        if is_exact_match(site, text) {
            return Ok(text.clone());
        }
        let Some(digits) = numbering::strip_separators(text) else {
            return Ok(text.clone());
        };
        if is_exact_match(site, &digits) {
            return Ok(digits);
        }
        // The site's own numbers take precedence, even if the digits could also be an external number.
        let bare = digits.trim_start_matches('+').trim_start_matches("00");
        let candidates = [dialled_e164(site, dialled, &digits), E164::from_digits(bare)];
        let mut numbers = candidates.iter().flatten();
        let configured = numbers.find_map(|number| self.configured.get(number));
        configured.cloned().ok_or(digits)
    }
}

/// Strips the `#` that phones send to end dialling, unless it is part of one of the site's numbers.
fn without_terminator(site: &Site, dialled: &Subscriber) -> Subscriber {
    let text = dialled.text.as_str();
    let is_configured = site.numbers.contains_key(text) || site.extensions.contains_key(&Extension::from(text));
    let text = if is_configured { text } else { numbering::strip_terminator(text) };
    Subscriber { text: text.to_owned(), in_context: dialled.in_context }
}

/// The dialled number in E.164 format.
fn dialled_e164(site: &Site, dialled: &Subscriber, digits: &str) -> Option<E164> {
    let number = dialled.in_context;
    number.or_else(|| numbering::e164(&site.numbering, digits))
}

/// Extensions and site numbers to which a trunk prepends digits, each with the resulting caller ID. Calls to that
/// caller ID reach them.
fn presented_numbers(site: &Site) -> impl Iterator<Item = (&str, E164)> {
    let prepends = |trunk: &&TrunkSpec| match &trunk.caller_id {
        CallerId::Passthrough { prepend, .. } => !prepend.is_empty(),
        CallerId::Fixed(_) => false,
    };
    let trunks = site.trunks.values().filter(prepends);
    trunks.flat_map(move |trunk| {
        let extensions = site.extensions.keys().map(Extension::as_str);
        let internal = extensions.chain(site.numbers.keys().map(String::as_str));
        internal.filter_map(move |text| {
            let presented = trunk.caller_id.presented_number(text);
            let number = numbering::e164(&site.numbering, &presented);
            let number = number.filter(|_| numbering::is_fully_qualified(&site.numbering, &presented));
            Some((text, number?))
        })
    })
}

/// True if external callers reach this site at `number`.
pub fn is_own_number(site: &Site, number: E164) -> bool {
    let numbers = site.numbers.keys();
    let mut numbers = numbers.filter_map(|text| numbering::own_number(&site.numbering, text));
    numbers.any(|candidate| candidate == number) || presented_numbers(site).any(|(_, candidate)| candidate == number)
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
fn is_exact_match(site: &Site, text: &str) -> bool {
    emergency_service(site, text).is_some()
        || site.extensions.contains_key(&Extension::from(text))
        || site.numbers.contains_key(text)
        || site.is_parking(text)
        || site.room_at(text).is_some()
        || FeatureCode::for_site(site, text).is_some()
}

/// The dialled number in E.164 format, if the caller dialled an external number directly. `None` if a site number
/// forwards to an external one, because the caller did not choose that destination.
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

/// The external numbers of the calling extension, used to find the caller's customer record: the extension itself if it
/// is a full number, its configured caller ID, and the numbers that trunks derive from it.
pub fn external_numbers(site: &Site, from: &Caller) -> Vec<E164> {
    let Some(extension) = &from.extension else {
        return Vec::new();
    };
    let spec = site.extensions.get(extension);
    let configured = spec.and_then(|spec| spec.caller_id.clone());
    let derived = site.trunks.values().filter_map(|trunk| {
        let prepends = matches!(&trunk.caller_id, CallerId::Passthrough { prepend, .. } if !prepend.is_empty());
        prepends.then(|| trunk.caller_id.presented_number(extension.as_str()))
    });
    let texts = std::iter::once(extension.to_string());
    let mut numbers = Vec::new();
    for text in texts.chain(configured).chain(derived) {
        let number = numbering::e164(&site.numbering, &text);
        numbers.extend(number.filter(|number| !numbers.contains(number)));
    }
    numbers.truncate(EXTERNAL_ALIASES);
    numbers
}

/// Converts an external number in any format to one that matches a route. `None` if no route matches.
pub fn routable_number(site: &Site, text: &str) -> Option<String> {
    let digits = numbering::strip_separators(text)?;
    let number = numbering::e164(&site.numbering, &digits);
    let number = number.filter(|_| numbering::is_fully_qualified(&site.numbering, &digits));
    match number {
        Some(number) => routable_dial_string(site, None, &digits, number),
        None => outbound_route(site, &digits).is_some().then_some(digits),
    }
}

/// A dial string for an external number that matches a route: as dialled, in another national format, or with the
/// outside-line access code prepended.
fn routable_dial_string(site: &Site, extension: Option<&Extension>, digits: &str, number: E164) -> Option<String> {
    if outbound_route_for(site, extension, digits).is_some() {
        return Some(digits.to_owned());
    }
    let routes = || site.routes.iter().filter(|route| route.permits(extension));
    let formats = numbering::dial_formats(&site.numbering, number);
    let matching = formats.into_iter().find(|format| {
        outbound_route_for(site, extension, format)
            .is_some_and(|(route, _)| route.is_plain() && !route.strips_access_code())
    });
    matching
        .or_else(|| routes().filter(|route| !route.is_plain()).find_map(|route| site.dial_string_via(route, number)))
        .or_else(|| {
            let access_route = routes().find(|route| route.strips_access_code())?;
            Some(format!("{}{digits}", access_route.prefix))
        })
}

/// The active site's directory, cached until another site is applied.
#[derive(Debug, Default)]
pub struct DirectoryCache(Mutex<Option<(Arc<Site>, Arc<Directory>)>>);

impl DirectoryCache {
    pub fn for_site(&self, site: &Arc<Site>) -> Arc<Directory> {
        let mut cached = self.0.lock();
        match &*cached {
            Some((cached_site, directory)) if Arc::ptr_eq(cached_site, site) => Arc::clone(directory),
            _ => {
                let directory = Arc::new(Directory::from_site(site));
                *cached = Some((Arc::clone(site), Arc::clone(&directory)));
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
        let loaded = strowger_site::read("site.toml", &text, &BTreeMap::new());
        loaded.expect("a valid site").site
    }

    fn route(prefix: &str, strip: usize) -> String {
        format!("[[route]]\nprefix = \"{prefix}\"\nstrip = {strip}\ntrunk = \"out\"\n")
    }

    fn resolve(site: &Site, user: &str) -> String {
        let uri = Uri::parse(&format!("sip:{user}@192.0.2.1")).expect(user);
        Directory::from_site(site).resolve(site, &Subscriber::from_uri(&uri).expect(user))
    }

    #[test]
    fn site_number_resolves_in_any_format() {
        let site = site("");
        for (configured, inputs) in [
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
            for input in inputs {
                assert_eq!(resolve(&site, input), configured, "{input}");
            }
        }
        // A short extension is not expanded to a local number, and an unknown name is left unchanged.
        assert_eq!(resolve(&site, "+493010001"), "+493010001");
        assert_eq!(resolve(&site, "nobody"), "nobody");
    }

    #[test]
    fn trailing_hash_is_stripped() {
        let mut site = site(&route("0", 0));
        for (input, expected) in [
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
            assert_eq!(resolve(&site, input), expected, "{input}");
        }
        let spec = site.numbers["4008"].clone();
        site.numbers.insert("4009#".to_owned(), spec);
        assert_eq!(resolve(&site, "4009%23"), "4009#", "a site number keeps its `#`");
    }

    #[test]
    fn emergency_number_is_not_expanded_to_a_local_number() {
        let mut site = site(&route("9", 1));
        let spec = site.numbers["4008"].clone();
        site.numbers.insert("+4930116117".to_owned(), spec);
        assert_eq!(resolve(&site, "116117"), "+4930116117");
        site.emergency.insert("116117".to_owned());
        for input in ["116117", "9116117", "0116117", "+49116117"] {
            assert_eq!(resolve(&site, input), input);
        }
    }

    #[test]
    fn extension_resolves_by_presented_caller_id() {
        let mut site = site(&route("0", 0));
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Passthrough { strip: 0, prepend: "+493055".to_owned() };
        for input in ["+4930551001", "030551001", "4930551001", "551001"] {
            assert_eq!(resolve(&site, input), "1001", "{input}");
        }
        assert_eq!(resolve(&site, "+4930554008"), "4008");
        assert_eq!(resolve(&site, "030551009"), "030551009");
    }

    #[test]
    fn external_numbers_include_configured_and_derived_caller_ids() {
        let mut site = site(&route("0", 0));
        let numbers = |site: &Site| -> Vec<String> {
            let external = external_numbers(site, &Caller::from_extension("1001".into()));
            external.iter().map(ToString::to_string).collect()
        };
        assert!(numbers(&site).is_empty(), "1001 is not an external number");
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Passthrough { strip: 0, prepend: "+493055".to_owned() };
        assert_eq!(numbers(&site), ["+4930551001"]);
        let spec = site.extensions.get_mut(&Extension::from("1001"));
        spec.expect("the extension").caller_id = Some("030123459".to_owned());
        assert_eq!(numbers(&site), ["+4930123459", "+4930551001"]);
    }

    #[test]
    fn inbound_numbers_are_own_numbers() {
        let mut site = site("");
        let trunk = site.trunks.values_mut().next().expect("the trunk");
        trunk.caller_id = CallerId::Passthrough { strip: 0, prepend: "+493055".to_owned() };
        let is_own = |text: &str| is_own_number(&site, text.parse().expect(text));
        for text in ["+4930123450", "+4930123451", "+49304008", "+4930551001"] {
            assert!(is_own(text), "{text}");
        }
        assert!(!is_own("+4930123452"));
    }

    #[test]
    fn external_numbers_are_reformatted_to_match_a_route() {
        let foreign = ["+33123456789", "0033123456789"];
        let local = ["+4930555001", "004930555001", "4930555001", "030555001"];
        for (routes, inputs, expected) in [
            (route("0", 0), &local[..], "030555001"),
            (route("+", 0), &local[..], "+4930555001"),
            (route("0", 0), &foreign[..], "0033123456789"),
            (route("+49", 0), &local[..], "+4930555001"),
        ] {
            let site = site(&routes);
            for input in inputs {
                let to = resolve(&site, input);
                let literal = outbound_route(&site, input).is_some();
                assert_eq!(to, if literal { input } else { expected }, "{input} by\n{routes}");
            }
        }
        let nine = site(&route("9", 1));
        assert_eq!(resolve(&nine, "9030555001"), "9030555001");
        assert_eq!(resolve(&nine, "+4930555001"), "9+4930555001");
        assert_eq!(resolve(&nine, "030555001"), "9030555001");
        let uri = Uri::parse("sip:+4930555001@192.0.2.1").expect("a URI");
        let dialled = Subscriber::from_uri(&uri).expect("a number");
        let inbound = Directory::from_site(&nine).resolve_internal(&nine, &dialled);
        assert_eq!(inbound, "+4930555001", "inbound calls get no access code");
        // A misdialled extension does not become an outbound call.
        assert_eq!(resolve(&nine, "100234"), "100234");
    }

    #[test]
    fn static_devices_are_found_by_address() {
        let directory = Directory::from_site(&site(""));
        let at = |text: &str| directory.devices_at(text.parse().expect(text)).len();
        assert_eq!((at("192.0.2.60"), at("192.0.2.61")), (2, 0));
    }
}
