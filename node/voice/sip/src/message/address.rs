//! Structured header values: addresses, Via, CSeq, Reason, Session-Expires (RFC 3261 §20, §25).
//!
//! Each type is parsed from one value of a list (`split_list` separates lists) and can be written
//! back.

use super::text::{AsciiSet, BLANK, TOKEN, split_before, split_once, trim};
use super::uri::{Uri, UriRef, parse_hostport};
use crate::limits;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::fmt::{self, Write};
use std::net::SocketAddr;

/// A display name, a URI and header parameters, as in From, To, Contact and Route.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameAddr {
    /// Display name without its quotes, unescaped.
    pub display: Option<String>,
    pub uri: Uri,
    /// Header parameters as written, from the first `;`.
    pub params: String,
}

impl NameAddr {
    /// An address without display name or parameters.
    #[must_use]
    pub fn new(uri: Uri) -> Self {
        Self { display: None, uri, params: String::new() }
    }

    /// Parses one address leniently; `None` if it cannot be repaired. A long display name is truncated.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::parse_strict(text).or_else(|| Self::parse_strict(&super::repair::repair_address(text)?))
    }

    pub(super) fn parse_strict(text: &str) -> Option<Self> {
        let parts = NameAddrRef::parse(text)?;
        Some(Self {
            display: match parts.display {
                Display::None => None,
                Display::Tokens(tokens) => Some(truncate_display_name(tokens.to_owned())),
                Display::Quoted(inner) => Some(truncate_display_name(unquote(inner))),
            },
            uri: Uri::parse(parts.uri)?,
            params: normalise_params(parts.params),
        })
    }

    /// Length in bytes of the URI and the parameters of one well-formed address, without its
    /// display name. `None` for any other text.
    pub(super) fn len_without_name(text: &str) -> Option<usize> {
        let parts = NameAddrRef::parse(text)?;
        UriRef::parse(parts.uri)?;
        Some(parts.uri.len() + parts.params.len())
    }

    /// A header parameter: `None` if absent, `Some(None)` if it has no value.
    #[must_use]
    pub fn param(&self, name: &str) -> Option<Option<&str>> {
        param_of(&self.params, name)
    }

    #[must_use]
    pub fn tag(&self) -> Option<&str> {
        self.param("tag").flatten()
    }
}

impl fmt::Display for NameAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(display) = &self.display {
            f.write_str("\"")?;
            for c in display.chars().filter(|c| !c.is_control()) {
                if matches!(c, '"' | '\\') {
                    f.write_str("\\")?;
                }
                write!(f, "{c}")?;
            }
            f.write_str("\" ")?;
        }
        write!(f, "<{}>{}", self.uri, self.params)
    }
}

/// Truncates a display name to [`limits::DISPLAY_BYTES_MAX`] bytes at a character boundary.
fn truncate_display_name(mut name: String) -> String {
    name.truncate(name.floor_char_boundary(limits::DISPLAY_BYTES_MAX));
    name
}

enum Display<'a> {
    None,
    Tokens(&'a str),
    Quoted(&'a str),
}

/// The parts of an address, borrowed. The URI is not parsed.
struct NameAddrRef<'a> {
    display: Display<'a>,
    uri: &'a str,
    params: &'a str,
}

impl<'a> NameAddrRef<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let text = trim(text);
        let (display, rest) = if text.starts_with('"') {
            let (quoted, rest) = text.split_at_checked(quoted_end(text)?)?;
            let inner = quoted.get(1..quoted.len().checked_sub(1)?)?;
            (Display::Quoted(inner), rest.trim_start())
        } else {
            let (name, rest) = split_before(text, b'<');
            if rest.is_empty() {
                return Self::parse_bare(text);
            }
            let name = trim(name);
            if !name.bytes().all(|byte| TOKEN.contains(byte) || BLANK.contains(byte)) {
                return None;
            }
            let display = if name.is_empty() { Display::None } else { Display::Tokens(name) };
            (display, rest)
        };
        let (uri, tail) = split_once(rest.strip_prefix('<')?, b'>')?;
        let params = trim(tail);
        (params.is_empty() || valid_params(params)).then_some(Self { display, uri, params })
    }

    /// Parses an address without angle brackets. Then every parameter belongs to the header, and
    /// '?' and ',' are not allowed (RFC 3261 §20.10).
    fn parse_bare(text: &'a str) -> Option<Self> {
        let (uri, params) = split_before(text, b';');
        let uri = uri.trim_end();
        let is_valid = !uri.contains(['?', ',']) && (params.is_empty() || valid_params(params));
        is_valid.then_some(Self { display: Display::None, uri, params })
    }
}

/// One Via value (RFC 3261 §20.42, RFC 3581).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Via {
    /// `UDP`, `TCP`, `TLS` … in upper case.
    pub transport: String,
    /// Host of sent-by.
    pub host: String,
    /// Port of sent-by.
    pub port: Option<u16>,
    /// Parameters as written, from the first `;`.
    pub params: String,
}

impl Via {
    /// Parses one Via value; `None` if malformed.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let via = ViaRef::split(text).filter(ViaRef::has_valid_params)?;
        Some(Self {
            transport: via.transport.to_ascii_uppercase(),
            host: via.host.into_owned(),
            port: via.port,
            params: normalise_params(via.params),
        })
    }

    /// True when the text is one well-formed Via value.
    pub(super) fn is_valid(text: &str) -> bool {
        ViaRef::split(text).is_some_and(|via| via.has_valid_params())
    }

    #[must_use]
    pub fn branch(&self) -> Option<&str> {
        self.param("branch").flatten()
    }

    /// A parameter: `None` if absent, `Some(None)` if it has no value.
    #[must_use]
    pub fn param(&self, name: &str) -> Option<Option<&str>> {
        param_of(&self.params, name)
    }
}

/// The parts of a Via value, borrowed.
pub(crate) struct ViaRef<'a> {
    transport: &'a str,
    /// Host of sent-by, without white space.
    pub(crate) host: Cow<'a, str>,
    /// Port of sent-by.
    pub(crate) port: Option<u16>,
    params: &'a str,
}

impl<'a> ViaRef<'a> {
    /// Splits one value into its parts. Does not validate the parameters; message parsing already has.
    pub(super) fn split(text: &'a str) -> Option<Self> {
        let (name, rest) = split_once(trim(text), b'/')?;
        let (version, rest) = split_once(rest, b'/')?;
        if !trim(name).eq_ignore_ascii_case("SIP") || trim(version) != "2.0" {
            return None;
        }
        let (transport, rest) = BLANK.split_before(trim(rest));
        if transport.is_empty() || !TOKEN.matches_all(transport) {
            return None;
        }
        let (sent_by, params) = split_before(rest, b';');
        let (host, port) = if let Some((host, port)) = parse_hostport(trim(sent_by)) {
            (Cow::Borrowed(host), port)
        } else {
            let joined: String = sent_by.split_whitespace().collect();
            let (host, port) = parse_hostport(&joined)?;
            (Cow::Owned(host.to_owned()), port)
        };
        Some(Self { transport, host, port, params })
    }

    fn has_valid_params(&self) -> bool {
        self.params.is_empty() || valid_params(self.params)
    }

    pub(crate) fn branch(&self) -> Option<&'a str> {
        param_of(self.params, "branch").flatten()
    }

    /// True if the sender asks for responses at its source port (RFC 3581).
    pub(crate) fn has_rport(&self) -> bool {
        param_of(self.params, "rport").is_some()
    }

    /// Appends the value with the real source of the request: `received` always, `rport` if the sender asked for
    /// it (RFC 3261 §18.2.1, RFC 3581 §4).
    pub(crate) fn write_with_received(&self, source: SocketAddr, out: &mut String) {
        out.push_str("SIP/2.0/");
        out.extend(self.transport.chars().map(|c| c.to_ascii_uppercase()));
        out.extend([" ", &self.host]);
        // Writing to a string cannot fail.
        if let Some(port) = self.port {
            let _ = write!(out, ":{port}");
        }
        let mut has_rport = false;
        for (name, value) in params_iter(self.params) {
            if name.eq_ignore_ascii_case("rport") {
                has_rport = true;
            } else if !name.eq_ignore_ascii_case("received") {
                push_param(out, name, value);
            }
        }
        let _ = write!(out, ";received={}", source.ip());
        if has_rport {
            let _ = write!(out, ";rport={}", source.port());
        }
    }
}

/// CSeq (RFC 3261 §20.16).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CSeq {
    /// Sequence number, below 2^31.
    pub number: u32,
    pub method: super::Method,
}

impl CSeq {
    /// Parses a CSeq value; `None` if it is malformed or the number is too large.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut tokens = text.split_ascii_whitespace();
        let number = tokens.next()?;
        let method = tokens.next()?;
        if tokens.next().is_some() || !number.bytes().all(|b| b.is_ascii_digit()) {
            return None;
        }
        let number: u32 = number.parse().ok()?;
        (number < 1 << 31).then(|| Self { number, method: super::Method::from_name(method) })
    }
}

/// One Reason value (RFC 3326).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReasonValue {
    /// `SIP`, `Q.850` …
    pub protocol: String,
    pub cause: Option<u16>,
}

impl ReasonValue {
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (protocol, params) = split_before(text, b';');
        Some(Self {
            protocol: protocol.trim().to_owned(),
            cause: param_of(params, "cause").flatten().and_then(|v| v.parse().ok()),
        })
    }

    /// The header value for a Q.850 cause. For a call answered elsewhere, phones understand only
    /// the SIP cause (RFC 3326 §2); without it they list a missed call.
    #[must_use]
    pub fn q850(cause: u16) -> String {
        match cause {
            26 => String::from("SIP;cause=200;text=\"Call completed elsewhere\""),
            8 => String::from("Q.850;cause=8;text=\"Preemption\""),
            _ => format!("Q.850;cause={cause}"),
        }
    }
}

/// Session-Expires (RFC 4028 §4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionExpires {
    pub seconds: u32,
    /// The refresher: `Some(true)` for the UAC, `Some(false)` for the UAS, `None` if unspecified.
    pub refresher_uac: Option<bool>,
}

impl SessionExpires {
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (seconds, params) = split_before(text, b';');
        let refresher_uac =
            param_of(params, "refresher").flatten().map(|refresher| refresher.eq_ignore_ascii_case("uac"));
        Some(Self { seconds: seconds.trim().parse().ok()?, refresher_uac })
    }
}

impl fmt::Display for SessionExpires {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.seconds)?;
        match self.refresher_uac {
            Some(true) => f.write_str(";refresher=uac"),
            Some(false) => f.write_str(";refresher=uas"),
            None => Ok(()),
        }
    }
}

/// Splits a comma-separated list; commas in quotes and angle brackets do not separate.
pub fn split_list(value: &str) -> impl Iterator<Item = &str> {
    let mut rest = Some(value);
    std::iter::from_fn(move || {
        let text = rest?;
        let end = list_end(text);
        let (item, tail) = text.split_at_checked(end).unwrap_or((text, ""));
        rest = tail.strip_prefix(',');
        Some(trim(item))
    })
}

fn list_end(text: &str) -> usize {
    const DELIMITERS: AsciiSet = AsciiSet::new(",<>\"");
    let (mut rest, mut depth) = (text, 0_u32);
    if memchr::memchr(b',', text.as_bytes()).is_none() {
        return text.len();
    }
    loop {
        rest = DELIMITERS.split_before(rest).1;
        match rest.as_bytes().first() {
            Some(b'<') => depth += 1,
            Some(b'>') => depth = depth.saturating_sub(1),
            Some(b',') if depth == 0 => return text.len() - rest.len(),
            Some(_) => {}
            None => return text.len(),
        }
        rest = skip_delimiter(rest).unwrap_or("");
    }
}

/// Skips the first character, or a leading quoted string. `None` if the quote is unterminated.
fn skip_delimiter(text: &str) -> Option<&str> {
    if text.starts_with('"') { text.get(quoted_end(text)?..) } else { text.get(1..) }
}

/// Splits `a=b;c` into the first parameter and the rest, starting at `;`. `None` on an unterminated quote.
fn first_param(text: &str) -> Option<(&str, &str)> {
    const DELIMITERS: AsciiSet = AsciiSet::new(";\"");
    let mut rest = DELIMITERS.split_before(text).1;
    while rest.starts_with('"') {
        rest = DELIMITERS.split_before(skip_delimiter(rest)?).1;
    }
    text.split_at_checked(text.len() - rest.len())
}

/// Name and value of `a=b` or `a`.
fn name_and_value(param: &str) -> (&str, Option<&str>) {
    match split_once(param, b'=') {
        Some((name, value)) => (trim(name), Some(trim(value))),
        None => (trim(param), None),
    }
}

/// Index just past the closing quote of a string that starts with a quote.
pub(crate) fn quoted_end(text: &str) -> Option<usize> {
    let mut at = 1;
    loop {
        at += memchr::memchr2(b'"', b'\\', text.as_bytes().get(at..)?)?;
        if text.as_bytes().get(at) == Some(&b'"') {
            return Some(at + 1);
        }
        at += 2;
    }
}

pub(crate) fn unquote(inner: &str) -> String {
    if memchr::memchr(b'\\', inner.as_bytes()).is_none() {
        return inner.to_owned();
    }
    let mut out = String::with_capacity(inner.len());
    let mut escaped = false;
    for c in inner.chars() {
        if c == '\\' && !escaped {
            escaped = true;
        } else {
            out.push(c);
            escaped = false;
        }
    }
    out
}

/// The parameters of `;a=b;c`, values still quoted.
pub(crate) fn params_iter(params: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    let mut rest = params;
    std::iter::from_fn(move || {
        loop {
            let text = trim(rest).strip_prefix(';')?;
            let (param, tail) = first_param(text).unwrap_or((text, ""));
            rest = tail;
            let (name, value) = name_and_value(param);
            if !name.is_empty() {
                return Some((name, value));
            }
            if rest.is_empty() {
                return None;
            }
        }
    })
}

/// Looks up a parameter in `;a=b;c`: `None` if absent, `Some(None)` if it has no value.
pub(crate) fn param_of<'a>(params: &'a str, name: &str) -> Option<Option<&'a str>> {
    params_iter(params).find(|(n, _)| n.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

pub(super) fn push_param(out: &mut String, name: &str, value: Option<&str>) {
    out.push(';');
    out.push_str(name);
    if let Some(value) = value {
        out.push('=');
        out.push_str(value);
    }
}

/// Parameters without the white space around `;` and `=`.
fn normalise_params(params: &str) -> String {
    if !BLANK.matches_any(params) {
        return params.to_owned();
    }
    let mut out = String::with_capacity(params.len());
    for (name, value) in params_iter(params) {
        push_param(&mut out, name, value);
    }
    out
}

/// Checks `;name[=value]…`: no empty parameter, names are tokens, quotes closed.
pub(super) fn valid_params(params: &str) -> bool {
    let mut rest = trim(params);
    while let Some((param, tail)) = rest.strip_prefix(';').and_then(first_param) {
        if !valid_param(param) {
            return false;
        }
        if tail.is_empty() {
            return true;
        }
        rest = tail;
    }
    false
}

fn valid_param(param: &str) -> bool {
    const QUOTED_ONLY: AsciiSet = AsciiSet::new(" \t,<>\"");
    let (name, value) = name_and_value(param);
    let is_valid_value = value.is_none_or(|v| !v.is_empty() && (v.starts_with('"') || !QUOTED_ONLY.matches_any(v)));
    !name.is_empty() && TOKEN.matches_all(name) && is_valid_value
}
