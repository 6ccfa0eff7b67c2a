//! Resolves the two parties of an Originate.

use strowger_model::ids::Extension;
use strowger_model::site::{Site, Target};

use crate::ami::channel::parse_endpoint;
use crate::ami::message::Request;
use crate::ami::response::{Failure, Outcome};

/// The external number in a dial string, or `None` for an extension. The trunk is ignored, since the outbound routes
/// select it.
pub(super) fn external_number<'d>(site: &Site, dial: &'d str) -> Option<&'d str> {
    if site.extensions.contains_key(&Extension::from(parse_endpoint(dial))) {
        return None;
    }
    let (technology, resource) = dial.split_once('/')?;
    match resource.split_once('/') {
        _ if technology.eq_ignore_ascii_case("Local") => Some(parse_endpoint(dial)),
        Some((trunk, uri)) if !trunk.contains('@') => uri.trim_start_matches("sip:").split('@').next(),
        // A mistyped extension must not go out over a trunk.
        _ => resource.split_once('@').map(|(number, _)| number),
    }
}

/// The number that is called once `Channel` has answered.
pub(super) fn second_party(site: &Site, request: &Request) -> Outcome<String> {
    let Some(application) = request.get("Application") else {
        return Ok(request.get("Exten").ok_or("Extension does not exist.")?.to_owned());
    };
    let (argument, _) = arguments(request);
    match application.to_ascii_lowercase().as_str() {
        "dial" if argument.is_empty() || argument.contains('&') => {
            Err("Dial takes one destination; use a ring group for several".into())
        }
        "dial" => Ok(external_number(site, argument).unwrap_or_else(|| parse_endpoint(argument)).to_owned()),
        "queue" => {
            let target = Target::Queue(argument.into());
            let found = site.numbers.iter().find(|(number, spec)| spec.target == target || number.as_str() == argument);
            found
                .map(|(number, _)| number.clone())
                .ok_or_else(|| Failure(format!("No number routes to queue {argument}")))
        }
        _ => Err(Failure(format!("Application {application} is not supported; use Dial, Queue, ChanSpy or Exten"))),
    }
}

/// The first argument in `Data`, and the rest.
pub(super) fn arguments(request: &Request) -> (&str, &str) {
    let data = request.get("Data").unwrap_or_default();
    data.split_once([',', '|']).unwrap_or((data, ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_trunk_and_local_dial_strings_are_external() {
        let site = Site { extensions: [("1001".into(), Default::default())].into(), ..Site::default() };
        for dial in ["Local/030@any/n", "PJSIP/030@carrier", "SIP/carrier/030", "PJSIP/carrier/sip:030@host"] {
            assert_eq!(external_number(&site, dial), Some("030"), "{dial}");
        }
        for dial in ["Local/1001@any/n", "PJSIP/1001/sip:1001@host", "PJSIP/9999"] {
            assert_eq!(external_number(&site, dial), None, "{dial}");
        }
    }
}
