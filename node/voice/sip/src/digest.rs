//! Digest authentication (RFC 7616, RFC 8760; MD5 as in RFC 2617 for older phones).
//!
//! Server: a nonce is a time and a MAC for one source address, under a key that this process drew
//! when it started. So an answer is valid only at the node that sent the challenge, until that
//! process ends, and only from the challenged address; in any other case the phone is challenged
//! once more. Used answers are remembered here, up to a limit, so that none is accepted twice.
//! Secrets are passed in as HA1. Client: one answer to one challenge; which challenges are answered
//! is decided in [`crate::credentials`].
//!
//! The `uri` of an answer is hashed as given. It must name the same resource as the Request-URI
//! (RFC 7616 §3.4.6), in any form that phones write it: [`DigestResponse::matches_uri`].

use crate::limits;
use crate::message::text::{split_once, trim};
use crate::message::{HeaderName, Uri};
use hmac::{Hmac, KeyInit, Mac};
use md5::Md5;
use parking_lot::Mutex;
use sha2::{Digest, Sha256, Sha512_256};
use std::collections::{HashMap, VecDeque};
use std::fmt::Write;
use std::net::IpAddr;
use std::time::{SystemTime, UNIX_EPOCH};
use subtle::ConstantTimeEq;

/// Length of our nonces: time, chance and MAC.
const NONCE_BYTES: usize = 8 + 1 + 8 + 1 + 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Algorithm {
    /// `SHA-512-256`. We answer it, and offer it to no phone.
    Sha512_256,
    Sha256,
    Md5,
}

impl Algorithm {
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Sha512_256 => "SHA-512-256",
            Self::Sha256 => "SHA-256",
            Self::Md5 => "MD5",
        }
    }

    /// The algorithm of this name, in any case.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Sha512_256, Self::Sha256, Self::Md5]
            .into_iter()
            .find(|algorithm| algorithm.as_str().eq_ignore_ascii_case(name))
    }

    /// The hash of these parts with colons between them.
    fn hash(self, parts: &[&str]) -> Hex {
        match self {
            Self::Sha512_256 => hash_with::<Sha512_256>(parts),
            Self::Sha256 => hash_with::<Sha256>(parts),
            Self::Md5 => hash_with::<Md5>(parts),
        }
    }
}

fn hash_with<D: Digest>(parts: &[&str]) -> Hex {
    let mut digest = D::new();
    for (place, part) in parts.iter().enumerate() {
        if place > 0 {
            digest.update(":");
        }
        digest.update(part);
    }
    Hex::of(&digest.finalize())
}

/// A hash of at most 32 bytes in lower case hexadecimal, which needs no memory of its own.
struct Hex {
    digits: [u8; 64],
    length: usize,
}

impl Hex {
    fn of(hash: &[u8]) -> Self {
        let (mut digits, length) = ([0; 64], 2 * hash.len());
        hex::encode_to_slice(hash, &mut digits[..length]).expect("two digits for each byte");
        Self { digits, length }
    }

    fn as_str(&self) -> &str {
        str::from_utf8(&self.digits[..self.length]).expect("digits are ASCII")
    }

    /// Compares in constant time.
    fn is(&self, text: &str) -> bool {
        self.digits[..self.length].ct_eq(text.as_bytes()).into()
    }
}

/// H(user:realm:password) in hex; stored instead of a password.
#[must_use]
pub fn ha1(algorithm: Algorithm, user: &str, realm: &str, password: &str) -> String {
    algorithm.hash(&[user, realm, password]).as_str().to_owned()
}

/// The challenges a server sends, best algorithm first.
#[derive(Debug, Clone)]
pub struct Challenge {
    /// The realm, which is part of HA1.
    pub realm: String,
    /// Algorithms in the order they are offered.
    pub algorithms: Vec<Algorithm>,
}

impl Challenge {
    /// The values of the WWW-Authenticate (or Proxy-Authenticate) headers of one response to
    /// `source`.
    #[must_use]
    pub fn header_values(&self, verifier: &Verifier, source: IpAddr, now: SystemTime, stale: bool) -> Vec<String> {
        let nonce = verifier.nonce(&self.realm, source, now);
        let stale = if stale { ", stale=true" } else { "" };
        let realm = self.realm.replace(['"', '\\'], "");
        self.algorithms
            .iter()
            .map(|algorithm| {
                let scheme = ["Digest realm=\"", &realm, "\", nonce=\"", &nonce];
                let choices = ["\", algorithm=", algorithm.as_str(), ", qop=\"auth\"", stale];
                [scheme, choices].as_flattened().concat()
            })
            .collect()
    }
}

/// An Authorization value as sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DigestResponse {
    /// User name that the sender claims.
    pub user: String,
    pub realm: String,
    /// Algorithm; MD5 when not named.
    pub algorithm: Algorithm,
    nonce: String,
    uri: String,
    response: String,
    qop: Option<String>,
    nc: String,
    cnonce: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DigestVerdict {
    /// The sender knows the secret.
    Good,
    /// The answer cannot be judged: the nonce is too old, was used before, or was not made here
    /// for this source. Challenge again with `stale=true`, so that the phone does not ask its
    /// user for the password.
    Stale,
    /// The sender does not know the secret.
    Bad,
}

impl DigestResponse {
    /// Reads an Authorization or Proxy-Authorization value; `None` for other schemes and for
    /// values that lack a part.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let fields = DigestParams::parse(value)?;
        let algorithm = fields.algorithm()?;
        if algorithm == Algorithm::Sha512_256 {
            // Nobody was asked for it.
            return None;
        }
        Some(Self {
            user: fields.value("username")?,
            realm: fields.value("realm")?,
            algorithm,
            nonce: fields.value("nonce")?,
            uri: fields.value("uri")?,
            response: fields.value("response")?,
            qop: fields.value("qop"),
            nc: fields.value("nc").unwrap_or_default(),
            cnonce: fields.value("cnonce").unwrap_or_default(),
        })
    }

    /// True when the `uri` of the answer names the same resource as the Request-URI `target`.
    /// These differences do not matter: port and parameters, `sips` instead of `sip`, another
    /// spelling of the user, another host if `is_ours` holds for both, and a missing user,
    /// because testers such as SIPp write only the server. Another user, another host or a URI
    /// that is no SIP URI does not match.
    #[must_use]
    pub fn matches_uri(&self, target: &Uri, is_ours: impl Fn(&str) -> bool) -> bool {
        let Some(uri) = Uri::parse(&self.uri).filter(Uri::is_sip) else {
            // `tel:` has no host, so compare the text.
            return self.uri == target.to_string();
        };
        let user = uri.user_text().filter(|user| !user.is_empty());
        let same_user = user.is_none() || user == target.user_text();
        let same_host = uri.host.eq_ignore_ascii_case(&target.host) || (is_ours(&uri.host) && is_ours(&target.host));
        same_user && same_host
    }

    /// The first Digest answer for this realm among a request's Authorization headers.
    #[must_use]
    pub fn from_request(request: &crate::message::Request, realm: &str) -> Option<Self> {
        request
            .headers
            .get_all(&HeaderName::Authorization)
            .chain(request.headers.get_all(&HeaderName::ProxyAuthorization))
            .filter_map(Self::parse)
            .find(|answer| answer.realm == realm)
    }
}

/// Makes nonces, verifies answers, and remembers which counts (`nc`) of each nonce were used.
pub struct Verifier {
    /// Has taken in the key of the nonces.
    keyed: Hmac<Sha256>,
    used: Mutex<Used>,
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Verifier(..)")
    }
}

impl Default for Verifier {
    fn default() -> Self {
        Self::new()
    }
}

#[derive(Debug, Default)]
struct Used {
    /// The highest count used, and which of the 64 counts up to it.
    counts: HashMap<Stamp, (u32, u64)>,
    /// Nonces in the order of their first use.
    order: VecDeque<Stamp>,
    /// Creation time of the youngest nonce that was forgotten early because the table was full. A
    /// nonce as old as that, or older, is accepted only if it is still remembered.
    forgotten_s: Option<u64>,
}

/// Identifies a nonce. Two nonces of the same second are equal with a probability of 1 in 2^32.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Stamp {
    /// When the nonce was made, s since 1970.
    made_s: u64,
    chance: u32,
}

impl Stamp {
    fn is_old(self, now_s: u64) -> bool {
        now_s.saturating_sub(self.made_s) > limits::NONCE_AGE_MAX.as_secs()
    }
}

impl Verifier {
    /// A verifier that knows no nonce yet. Nonces made before this process started are not valid.
    #[must_use]
    pub fn new() -> Self {
        let keyed = Hmac::new_from_slice(&rand::random::<[u8; 32]>());
        Self { keyed: keyed.expect("HMAC takes a key of any length"), used: Mutex::default() }
    }

    /// A new nonce that only `source` can use.
    fn nonce(&self, realm: &str, source: IpAddr, now: SystemTime) -> String {
        let mut nonce = String::with_capacity(NONCE_BYTES);
        // Writing to a string cannot fail.
        let _ = write!(nonce, "{:x}-{:08x}", seconds(now), rand::random::<u32>());
        let mac = self.mac(&nonce, realm, source);
        nonce.extend(["-", mac.as_str()]);
        nonce
    }

    /// Judges an answer that came from `source` against the HA1 of its user for its algorithm.
    #[must_use]
    pub fn verify(
        &self,
        answer: &DigestResponse,
        source: IpAddr,
        method: &str,
        ha1: &str,
        now: SystemTime,
    ) -> DigestVerdict {
        let Some(stamp) = self.stamp_of(answer, source) else {
            return DigestVerdict::Stale;
        };
        let expected = response_hash(answer, method, ha1);
        let given = answer.response.to_ascii_lowercase();
        if !expected.is(&given) {
            return DigestVerdict::Bad;
        }
        let now_s = seconds(now);
        if stamp.is_old(now_s) {
            return DigestVerdict::Stale;
        }
        let count = match &answer.qop {
            Some(_) => match u32::from_str_radix(&answer.nc, 16) {
                Ok(count) => Count::Of(count),
                Err(_) => return DigestVerdict::Stale,
            },
            None => Count::Only,
        };
        if self.used.lock().take(stamp, count, now_s) { DigestVerdict::Good } else { DigestVerdict::Stale }
    }

    /// Reads the identity of the answer's nonce; `None` when the nonce was not made here for this
    /// source.
    fn stamp_of(&self, answer: &DigestResponse, source: IpAddr) -> Option<Stamp> {
        let (signed, mac) = answer.nonce.rsplit_once('-')?;
        let ours = self.mac(signed, &answer.realm, source).is(mac);
        let (made, chance) = signed.split_once('-')?;
        let stamp =
            Stamp { made_s: u64::from_str_radix(made, 16).ok()?, chance: u32::from_str_radix(chance, 16).ok()? };
        ours.then_some(stamp)
    }

    fn mac(&self, signed: &str, realm: &str, source: IpAddr) -> Hex {
        let source = match source {
            IpAddr::V4(source) => source.to_ipv6_mapped(),
            IpAddr::V6(source) => source,
        };
        let mut mac = self.keyed.clone();
        for part in [&source.octets(), signed.as_bytes(), b"|", realm.as_bytes()] {
            mac.update(part);
        }
        let full = mac.finalize().into_bytes();
        Hex::of(full.get(..12).unwrap_or_default())
    }
}

/// The use of a nonce that an answer stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Count {
    /// Its `nc`.
    Of(u32),
    /// An answer without `qop` is the same each time, so the nonce can be used once only.
    Only,
}

impl Used {
    /// Marks one use of a nonce as taken; false when it was taken before.
    fn take(&mut self, nonce: Stamp, count: Count, now_s: u64) -> bool {
        if let Some((highest, seen)) = self.counts.get_mut(&nonce) {
            let Count::Of(count) = count else {
                return false;
            };
            if count > *highest {
                *seen = seen.checked_shl(count - *highest).unwrap_or(0) | 1;
                *highest = count;
                return true;
            }
            let bit = 1_u64.checked_shl(*highest - count).unwrap_or(0);
            let fresh = bit != 0 && *seen & bit == 0;
            *seen |= bit;
            return fresh;
        }
        if self.forgotten_s.is_some_and(|until| nonce.made_s <= until) {
            return false;
        }
        while let Some(oldest) = self.order.front().copied()
            && (oldest.is_old(now_s) || self.order.len() >= limits::NONCES_MAX)
        {
            self.order.pop_front();
            self.counts.remove(&oldest);
            if !oldest.is_old(now_s) {
                self.forgotten_s = self.forgotten_s.max(Some(oldest.made_s));
            }
        }
        self.order.push_back(nonce);
        let used = match count {
            Count::Of(count) => (count, 1),
            Count::Only => (u32::MAX, u64::MAX),
        };
        self.counts.insert(nonce, used);
        true
    }
}

fn response_hash(answer: &DigestResponse, method: &str, ha1: &str) -> Hex {
    let algorithm = answer.algorithm;
    let ha2 = algorithm.hash(&[method, &answer.uri]);
    let nonce = &answer.nonce;
    match &answer.qop {
        Some(qop) => {
            let (nc, cnonce) = (&answer.nc, &answer.cnonce);
            algorithm.hash(&[ha1, nonce, nc, cnonce, qop, ha2.as_str()])
        }
        None => algorithm.hash(&[ha1, nonce, ha2.as_str()]),
    }
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// A challenge as a client sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientChallenge {
    pub realm: String,
    /// Algorithm; MD5 when not named.
    pub algorithm: Algorithm,
    pub nonce: String,
    /// The server says that only the nonce of the last answer was wrong, because it was too old.
    pub stale: bool,
    opaque: Option<String>,
    qop: bool,
}

impl ClientChallenge {
    /// Reads a WWW-Authenticate or Proxy-Authenticate value; `None` when it cannot be answered.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let fields = DigestParams::parse(value)?;
        let algorithm = fields.algorithm()?;
        let qop = fields.value("qop");
        let offers_auth = qop.as_deref().is_some_and(|list| list.split(',').any(|one| one.trim() == "auth"));
        if qop.is_some() && !offers_auth {
            return None;
        }
        Some(Self {
            realm: fields.value("realm")?,
            algorithm,
            nonce: fields.value("nonce")?,
            stale: fields.value("stale").is_some_and(|stale| stale.eq_ignore_ascii_case("true")),
            opaque: fields.value("opaque"),
            qop: offers_auth,
        })
    }
}

/// The Authorization value that answers a challenge.
#[must_use]
pub fn authorize(challenge: &ClientChallenge, user: &str, password: &str, method: &str, uri: &str) -> String {
    let algorithm = challenge.algorithm;
    let mut answer = DigestResponse {
        user: user.to_owned(),
        realm: challenge.realm.clone(),
        algorithm,
        nonce: challenge.nonce.clone(),
        uri: uri.to_owned(),
        response: String::new(),
        qop: challenge.qop.then(|| "auth".to_owned()),
        nc: "00000001".to_owned(),
        cnonce: format!("{:016x}", rand::random::<u64>()),
    };
    let secret = ha1(algorithm, user, &challenge.realm, password);
    answer.response = response_hash(&answer, method, &secret).as_str().to_owned();
    let mut out = format!(
        "Digest username=\"{}\", realm=\"{}\", nonce=\"{}\", uri=\"{uri}\", \
         response=\"{}\", algorithm={}",
        quotable(user),
        quotable(&answer.realm),
        quotable(&answer.nonce),
        answer.response,
        algorithm.as_str()
    );
    if challenge.qop {
        out.push_str(&format!(", qop=auth, nc={}, cnonce=\"{}\"", answer.nc, answer.cnonce));
    }
    if let Some(opaque) = &challenge.opaque {
        out.push_str(&format!(", opaque=\"{}\"", quotable(opaque)));
    }
    out
}

/// A text as it stands between quotes (RFC 3261 §25.1). The hash is made of the text itself.
fn quotable(text: &str) -> String {
    text.replace('\\', "\\\\").replace('"', "\\\"")
}

/// The `name=value` pairs of a Digest header.
pub(crate) struct DigestParams<'a> {
    pairs: Vec<(&'a str, &'a str)>,
}

impl<'a> DigestParams<'a> {
    pub(crate) fn parse(value: &'a str) -> Option<Self> {
        let value = value.trim();
        let (scheme, rest) = value.split_once(char::is_whitespace)?;
        if !scheme.eq_ignore_ascii_case("Digest") {
            return None;
        }
        // An answer has about nine.
        let mut pairs = Vec::with_capacity(12);
        let listed = crate::message::split_list(rest).filter_map(|pair| split_once(pair, b'='));
        pairs.extend(listed.map(|(name, value)| (trim(name), trim(value))));
        Some(Self { pairs })
    }

    /// MD5 if the parameter is absent; `None` if the algorithm is unknown.
    fn algorithm(&self) -> Option<Algorithm> {
        let name = self.value("algorithm");
        name.map_or(Some(Algorithm::Md5), |name| Algorithm::from_name(&name))
    }

    pub(crate) fn value(&self, name: &str) -> Option<String> {
        let (_, value) = self.pairs.iter().find(|(n, _)| n.eq_ignore_ascii_case(name))?;
        let inner = value.strip_prefix('"').and_then(|v| v.strip_suffix('"'));
        Some(match inner {
            Some(inner) => crate::message::unquote(inner),
            None => (*value).to_owned(),
        })
    }
}

#[cfg(test)]
mod tests;
