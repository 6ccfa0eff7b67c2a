//! Encryption of calls, as a site file says it for extensions and trunks, and the web pages that may be
//! phones.

use std::net::Ipv6Addr;

use strowger_core::site::{Secure, TrunkSpec};
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;
use strowger_sip::message::Uri;
use strowger_sip::transport::Protocol;

use super::keys::{ExtensionKey, TrunkKey, WholeKey, one_of};
use super::look_up::{authority_words, certificates};
use super::read::{Part, wrong};
use super::words;
use crate::limits;

pub(super) const EXTENSION: ExtensionKey = ExtensionKey::text(
    "secure",
    "\"wanted\"",
    "encryption of its calls: `required`, nothing goes on in the clear, and phones log in over TLS only; \
     `wanted`, sound is encrypted with phones that can do it, and those that set themselves up use TLS too; \
     `off`, sound goes in the clear, and signalling as each phone likes",
    |_, extension, text| {
        extension.secure = secure(&text)?;
        if extension.secure == Secure::Required && extension.contact.is_some() {
            let next = "let the device register, or write secure = \"wanted\"";
            return Err(wrong(&text, "possible for a device with a fixed address", next));
        }
        Ok(())
    },
)
.shown(|extension| extension.secure.as_str().to_owned());

pub(super) const TRUNK: &[TrunkKey] = &[
    TrunkKey::word(
        "secure",
        "\"wanted\"",
        "encryption of its calls: `required`, nothing goes on in the clear; `wanted`, sound is encrypted if the \
         far end can do it; `off`, sound goes in the clear. Signalling is encrypted towards destinations with \
         `sips:` or `;transport=tls`",
        |trunk| &mut trunk.secure,
    ),
    TrunkKey::text(
        "ca_file",
        "\"company-ca.pem\"",
        "certificates (PEM) with which its servers prove who they are over TLS, their own or those of \
         authorities, instead of the usual authorities",
        |reading, trunk, path| {
            trunk.authorities = Some(certificates(&path, reading.attachment(&path)?)?);
            Ok(())
        },
    )
    .shown(|trunk| authority_words(trunk.authorities.as_ref())),
    TrunkKey::flag(
        "shows_certificate",
        "false",
        "whether its far end shows such a certificate also when it connects to us; without it, its calls are not \
         taken for those of the trunk",
        |trunk| &mut trunk.shows_certificate,
    ),
];

pub(super) const ORIGINS: WholeKey = WholeKey::texts(
    "origins",
    "[\"crm.example\"]",
    "hosts of web pages on which browsers may be phones, beside the exchange itself and its domain",
    |_, site, texts| {
        if let Some(text) = texts.get(limits::ORIGINS_MAX) {
            let next = format!("name at most {}", limits::ORIGINS_MAX);
            let fault = Fault::new(code::SITE_VALUE, "too many web pages", next);
            return Err(fault.at(text.place.clone()));
        }
        for text in texts {
            if !is_host(&text.value) {
                let next = "write the host alone, such as crm.example";
                return Err(wrong(&text, "the host of a web page", next));
            }
            site.origins.insert(text.value.to_ascii_lowercase());
        }
        Ok(())
    },
)
.shown(|site| words::list(&site.origins));

/// True for a host as browsers write it into an origin, without its port.
fn is_host(text: &str) -> bool {
    let inner = text
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'));
    let fits = |one: char| one.is_ascii_alphanumeric() || ".-".contains(one);
    match inner {
        Some(inner) => inner.parse::<Ipv6Addr>().is_ok(),
        None => (1..=253).contains(&text.len()) && text.chars().all(fits),
    }
}

fn secure(text: &At<String>) -> Result<Secure, Fault> {
    one_of(text, "a way of encryption", &Secure::ALL, Secure::as_str)
}

/// Refuses a trunk whose calls have to be encrypted and would be sent in the clear, and one whose far end could show
/// no certificate.
pub(super) fn check_trunk(part: &Part<'_, '_>, spec: &TrunkSpec) -> Result<(), Fault> {
    let has_host = spec.registrar().is_some() || !spec.destinations.is_empty();
    if spec.shows_certificate && !(has_host && spec.secure == Secure::Required) {
        let what = "`shows_certificate` needs a host that the certificate is for, and calls that are all encrypted";
        let next = "write destinations = [\"sips:HOST\"] and secure = \"required\" as well";
        let place = part.written("shows_certificate");
        let fault = Fault::new(code::SITE_VALUE, what, next);
        return Err(fault.at(place.unwrap_or_else(|| part.place())));
    }
    if spec.secure != Secure::Required {
        return Ok(());
    }
    let destinations = spec
        .destinations
        .iter()
        .map(|to| ("destinations", to.what.as_str()));
    let registrar = spec.registrar().map(|registrar| ("registrar", registrar));
    let is_open = |(_, uri): &(&str, &str)| {
        let uri = Uri::parse(uri);
        uri.is_some_and(|uri| Protocol::of(&uri) != Some(Protocol::Tls))
    };
    match registrar.into_iter().chain(destinations).find(is_open) {
        None => Ok(()),
        Some((key, uri)) => {
            let what = format!("`secure` is \"required\", and {uri} is called in the clear");
            let next = format!("write it as sips:HOST or with ;transport=tls in `{key}`");
            let place = part.written(key).or_else(|| part.written("secure"));
            let place = place.unwrap_or_else(|| part.place());
            Err(Fault::new(code::SITE_VALUE, what, next).at(place))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::look_up::tests::AUTHORITY;
    use super::super::{SiteRead, read};
    use super::*;

    fn site(rest: &str) -> Result<SiteRead, Fault> {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\n\
             domain = \"t.example\"\n{rest}"
        );
        let files = BTreeMap::from([("ca.pem".to_owned(), AUTHORITY.into())]);
        read("site.toml", &text, &files)
    }

    #[test]
    fn encryption_is_read_for_extensions_trunks_and_pages() {
        let rest = "origins = [\"CRM.example\"]\n[[extension]]\nrange = \"1001-1002\"\n\
                    secure = \"required\"\n[[extension]]\nrange = \"1003\"\n\
                    [[trunk]]\nname = \"telco\"\ndestinations = [\"sips:sbc.example\", \
                    \"sip:192.0.2.9;transport=TLS\"]\nsecure = \"required\"\nca_file = \"ca.pem\"\n\
                    shows_certificate = true\n";
        let site = site(rest).expect("valid").site;
        let secure = site.extensions.values().map(|spec| spec.secure);
        let expected = [Secure::Required, Secure::Required, Secure::Off];
        assert_eq!(Vec::from_iter(secure), expected);
        let trunk = site.trunks.values().next().expect("there");
        assert_eq!(trunk.secure, Secure::Required);
        assert_eq!(trunk.authorities.as_deref(), Some(AUTHORITY));
        assert!(trunk.shows_certificate);
        assert!(site.origins.contains("crm.example"));
    }

    #[test]
    fn what_cannot_be_encrypted_is_refused() {
        let extension = "[[extension]]\nrange = \"1001\"\n";
        let trunk = "[[trunk]]\nname = \"telco\"\nsecure = \"required\"\n";
        for (rest, words) in [
            (
                format!("{extension}secure = \"yes\"\n"),
                "\"off\", \"wanted\"",
            ),
            (
                format!("{extension}contact = \"sip:a@192.0.2.7\"\nsecure = \"required\"\n"),
                "fixed address",
            ),
            (
                format!("{extension}contact = \"sip:a@192.0.2.7;transport=tls\"\n"),
                "let the device register",
            ),
            (
                format!("{trunk}destinations = [\"sip:sbc.example\"]\n"),
                "called in the clear",
            ),
            (
                format!("{trunk}shows_certificate = true\n"),
                "a host that the certificate is for",
            ),
            (
                "[[trunk]]\nname = \"telco\"\ndestinations = [\"sips:sbc.example\"]\n\
                 shows_certificate = true\n"
                    .to_owned(),
                "calls that are all encrypted",
            ),
            (
                "origins = [\"https://crm.example/\"]\n".to_owned(),
                "the host alone",
            ),
            (
                "origins = [\"crm.example:8443\"]\n".to_owned(),
                "the host alone",
            ),
        ] {
            let fault = site(&rest).map(drop).expect_err(&rest).to_string();
            assert!(fault.contains(words), "{fault} says {words}");
        }
    }
}
