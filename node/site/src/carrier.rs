//! Keys of a trunk whose carrier wants a registration or a password, and how numbers are written
//! there.

use strowger_core::ids::TrunkName;
use strowger_core::site::{Choice, DialAs, TrunkAuth, TrunkSpec};
use strowger_platform::fault::{Fault, code};
use strowger_platform::toml_reader::At;
use strowger_sip::message::{Scheme, Uri};

use super::keys::{TrunkKey, one_of};
use super::read::{Part, Reading, wrong};
use super::words;
use crate::limits;

pub(super) const ACCOUNT: &[TrunkKey] = &[
    TrunkKey::word(
        "auth",
        "\"both\"",
        "how the far end and we know each other: `ip`, by the addresses of both; `register`, by \
         our registration; `both`, either suffices",
        |trunk| &mut trunk.auth,
    ),
    TrunkKey::text(
        "registrar",
        "\"sip:192.0.2.50:5060\"",
        "where we register: a host name, looked up as RFC 3263 says, or an address",
        |_, trunk, text| {
            check_host(&text)?;
            trunk.account.get_or_insert_default().registrar = Some(text.value);
            Ok(())
        },
    )
    .needs("user")
    .shown(|trunk| words::optional(trunk.registrar())),
    TrunkKey::text(
        "user",
        "\"co1\"",
        "our account number or name at the carrier, which we register",
        |_, trunk, text| {
            trunk.account.get_or_insert_default().user = user_name(text)?;
            Ok(())
        },
    )
    .needs("password_file")
    .shown(|trunk| words::optional(trunk.account.as_ref().map(|account| &account.user))),
    TrunkKey::text(
        "login",
        "\"acme-7\"",
        "the name that belongs to the password, if the carrier gave one besides the account number; \
         unless written, `user`",
        |_, trunk, text| {
            trunk.account.get_or_insert_default().login = Some(user_name(text)?);
            Ok(())
        },
    )
    .needs("user")
    .shown(|trunk| words::optional(trunk.account.as_ref().and_then(|own| own.login.as_ref()))),
    TrunkKey::apart(
        "password_file",
        "\"telco.secret\"",
        "a file that holds the password for it and nothing else; the exchange keeps the password \
         sealed and shows it nowhere",
    )
    .needs("user"),
    TrunkKey::text(
        "realm",
        "\"telco.example\"",
        "the realm whose challenges are answered; unless written, the registrar's host and the \
         realm that it names in its first challenge",
        |_, trunk, text| {
            let length = (1..=limits::REALM_LETTERS_MAX).contains(&text.value.chars().count());
            if !length || text.value.chars().any(char::is_control) {
                return Err(wrong(&text, "a realm", "write it as the challenge does"));
            }
            trunk.account.get_or_insert_default().realm = Some(text.value);
            Ok(())
        },
    )
    .needs("user")
    .shown(|trunk| words::optional(trunk.account.as_ref().and_then(|own| own.realm.as_ref()))),
    TrunkKey::number(
        "expires_s",
        "300",
        60..=86_400,
        "lifetime of the registration that we ask for, in seconds; it is refreshed after half \
         of it",
        |trunk| &mut trunk.account.get_or_insert_default().expires_s,
    )
    .needs("registrar"),
    TrunkKey::text(
        "dial_as",
        "\"e164\"",
        "how numbers are written there: `as-dialled`, `e164` (`+4930123450`) or `national` \
         (`030123450`, abroad `0033…`)",
        |reading, trunk, text| {
            let all = &DialAs::ALL;
            trunk.dial_as = one_of(&text, "a form of numbers", all, DialAs::as_str)?;
            let country = &reading.read.site.numbering.country;
            if trunk.dial_as != DialAs::AsDialled && country.is_empty() {
                let what = "`dial_as` needs to know the tenant's country";
                let next = "add country = \"49\" to [tenant]";
                return Err(Fault::new(code::SITE_VALUE, what, next).at(text.place));
            }
            Ok(())
        },
    )
    .shown(|trunk| trunk.dial_as.as_str().to_owned()),
    TrunkKey::text(
        "dial_prefix",
        "\"0\"",
        "digits put before each number that is dialled there, such as the 0 with which an old exchange \
         gets a line; emergency numbers stay as they are",
        |_, trunk, text| {
            let fits = |one: char| one.is_ascii_digit() || "+*#".contains(one);
            let length = (1..=limits::NAME_LETTERS_MAX).contains(&text.value.len());
            if !length || !text.value.chars().all(fits) {
                return Err(wrong(&text, "a prefix", "use digits"));
            }
            trunk.dial_prefix = text.value;
            Ok(())
        },
    )
    .shown(|trunk| words::optional(Some(&trunk.dial_prefix).filter(|own| !own.is_empty()))),
    TrunkKey::word(
        "from",
        "\"account\"",
        "the user in From when we call: `caller`, the caller's number; `account`, our `user`, with \
         the caller's number in P-Asserted-Identity and P-Preferred-Identity. Unless written, \
         `account` with `auth = \"register\"`",
        |trunk| &mut trunk.from,
    )
    .needs("user")
    .shown(|trunk| trunk.calls_as().as_str().to_owned()),
];

impl Reading<'_> {
    /// Checks which keys of an account fit together, reads its password, and sends calls to the
    /// registrar unless the site says where else.
    pub(super) fn account(
        &mut self,
        part: &mut Part<'_, '_>,
        name: &At<String>,
        spec: &mut TrunkSpec,
    ) -> Result<(), Fault> {
        let fault = |what: &str, next: &str, place: String| {
            Err(Fault::new(code::SITE_VALUE, what, next).at(place))
        };
        let registers = spec.auth != TrunkAuth::Ip;
        match part.written("registrar") {
            None if registers => {
                let place = part.written("auth").unwrap_or_else(|| part.place());
                let next = "add registrar = \"sip:HOST\" with user and password_file";
                return fault("a trunk that registers lacks `registrar`", next, place);
            }
            Some(place) if !registers => {
                let what = "`registrar` says nothing with auth = \"ip\"";
                return fault(what, "write auth = \"register\" or auth = \"both\"", place);
            }
            _ => {}
        }
        if let Some(place) = part.written("user")
            && !registers
            && part.written("realm").is_none()
        {
            let what = "without a registrar nobody says which realm may ask for the password";
            return fault(what, "add realm = \"…\" as the carrier names it", place);
        }
        if let Some(path) = part.text("password_file")? {
            let password = password(&path, self.attachment(&path)?)?;
            let trunk = TrunkName::from(name.value.as_str());
            self.read.accounts.insert(trunk, password);
        }
        let registrar = spec.registrar().map(str::to_owned);
        if spec.destinations.is_empty() {
            spec.destinations.extend(registrar.map(Choice::plain));
        }
        Ok(())
    }
}

/// A name of ours at a carrier. It becomes part of addresses, and stands between quotes.
fn user_name(text: At<String>) -> Result<String, Fault> {
    let fits = |one: char| !one.is_control() && !"\"\\<> ".contains(one);
    let length = (1..=limits::NAME_LETTERS_MAX).contains(&text.value.chars().count());
    if length && text.value.chars().all(fits) {
        return Ok(text.value);
    }
    let next = "write it as the carrier does, without blanks and quotes";
    Err(wrong(&text, "a user name", next))
}

/// The password in a file: its only line.
pub(super) fn password(path: &At<String>, bytes: &[u8]) -> Result<String, Fault> {
    let text = std::str::from_utf8(bytes).ok();
    let text = text.map(|text| text.trim_end_matches(['\r', '\n']));
    let fits = |text: &&str| {
        let length = (1..=limits::ACCOUNT_PASSWORD_LETTERS_MAX).contains(&text.chars().count());
        length && !text.chars().any(char::is_control)
    };
    text.filter(fits).map(str::to_owned).ok_or_else(|| {
        let what = format!("the file \"{}\" does not hold a password", path.value);
        let next = "write the password alone into it, on one line";
        Fault::new(code::SITE_ATTACHMENT, what, next).at(path.place.clone())
    })
}

/// Checks the SIP URI of another exchange: an address or a host name, without a user.
pub(super) fn check_host(text: &At<String>) -> Result<(), Fault> {
    let uri = Uri::parse(&text.value).filter(|uri| {
        let is_name = || {
            let last = uri.host.trim_end_matches('.').rsplit('.').next();
            last.is_some_and(|last| last.chars().any(char::is_alphabetic))
        };
        let is_reachable = uri.socket_address().is_some() || is_name();
        let is_sip = matches!(uri.scheme, Scheme::Sip | Scheme::Sips);
        is_sip && uri.user.is_none() && uri.headers.is_empty() && is_reachable
    });
    let protocols = ["udp", "tcp", "tls"];
    if let Some(other) = uri.as_ref().and_then(Uri::transport)
        && !protocols.iter().any(|one| other.eq_ignore_ascii_case(one))
    {
        let next = "write ;transport=tls, ;transport=tcp, ;transport=udp, or none";
        return Err(wrong(text, "an exchange that can be called", next));
    }
    if uri.is_some() && text.value.len() <= 255 {
        return Ok(());
    }
    let next = "write sip:HOST or sip:ADDRESS:PORT, such as sip:192.0.2.50:5060";
    Err(wrong(text, "the SIP URI of an exchange", next))
}
