//! Digest authentication (RFC 7616, RFC 8760; MD5 as in RFC 2617 for older phones).
//!
//! Server: a nonce is a timestamp and a MAC bound to one source address, under a random per-process key. So a response
//! is valid only on the process that sent the challenge, and only from the challenged address; otherwise the phone is
//! challenged again. A bounded replay cache ensures that no response is accepted twice. Secrets are passed in as HA1.
//! Client: computes the response to one challenge; [`crate::credentials`] decides which challenges are answered.
//!
//! The `uri` of a response is hashed as given. It must identify the same resource as the Request-URI (RFC 7616 §3.4.6),
//! in any form that phones use: see [`DigestResponse::matches_uri`].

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

/// Length of our nonces: timestamp, salt and MAC.
const NONCE_BYTES: usize = 8 + 1 + 8 + 1 + 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, serde::Serialize, serde::Deserialize)]
pub enum Algorithm {
    /// `SHA-512-256`: supported as a client, but never offered to phones.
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

    /// Parses an algorithm name, case-insensitively.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        [Self::Sha512_256, Self::Sha256, Self::Md5]
            .into_iter()
            .find(|algorithm| algorithm.as_str().eq_ignore_ascii_case(name))
    }

    /// The hash of `parts`, joined with colons.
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
    for (index, part) in parts.iter().enumerate() {
        if index > 0 {
            digest.update(":");
        }
        digest.update(part);
    }
    Hex::encode(&digest.finalize())
}

/// A hash of at most 32 bytes in lower-case hex, stored inline to avoid an allocation.
struct Hex {
    digits: [u8; 64],
    length: usize,
}

impl Hex {
    fn encode(hash: &[u8]) -> Self {
        let (mut digits, length) = ([0; 64], 2 * hash.len());
        hex::encode_to_slice(hash, &mut digits[..length]).expect("buffer holds two hex digits per byte");
        Self { digits, length }
    }

    fn as_str(&self) -> &str {
        str::from_utf8(&self.digits[..self.length]).expect("digits are ASCII")
    }

    /// Compares in constant time.
    fn ct_matches(&self, text: &str) -> bool {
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
                let options = ["\", algorithm=", algorithm.as_str(), ", qop=\"auth\"", stale];
                [scheme, options].as_flattened().concat()
            })
            .collect()
    }
}

/// A parsed Authorization header value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DigestResponse {
    /// User name that the sender claims.
    pub user: String,
    pub realm: String,
    /// MD5 if unspecified.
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
    Valid,
    /// The nonce is expired, already used, or was not issued by this process for this source. Challenge again with
    /// `stale=true`, so that the phone does not prompt for the password.
    Stale,
    /// The sender does not know the secret.
    Invalid,
}

impl DigestResponse {
    /// Parses an Authorization or Proxy-Authorization value; `None` for other schemes or if a required parameter is
    /// missing.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let params = DigestParams::parse(value)?;
        let algorithm = params.algorithm()?;
        if algorithm == Algorithm::Sha512_256 {
            // We never offer this algorithm.
            return None;
        }
        Some(Self {
            user: params.value("username")?,
            realm: params.value("realm")?,
            algorithm,
            nonce: params.value("nonce")?,
            uri: params.value("uri")?,
            response: params.value("response")?,
            qop: params.value("qop"),
            nc: params.value("nc").unwrap_or_default(),
            cnonce: params.value("cnonce").unwrap_or_default(),
        })
    }

    /// Whether the digest `uri` identifies the same resource as the Request-URI `target`.
    ///
    /// The comparison ignores the port, parameters, `sips` versus `sip`, and the escaping of the user part. Hosts may
    /// differ if `is_ours` accepts both. The user may be missing, because tools such as SIPp send only the server
    /// address. A non-SIP URI must be identical.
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

    /// The first digest response for `realm` in a request's Authorization and Proxy-Authorization headers.
    #[must_use]
    pub fn from_request(request: &crate::message::Request, realm: &str) -> Option<Self> {
        request
            .headers
            .get_all(&HeaderName::Authorization)
            .chain(request.headers.get_all(&HeaderName::ProxyAuthorization))
            .filter_map(Self::parse)
            .find(|auth| auth.realm == realm)
    }
}

/// Issues nonces, verifies responses, and tracks the nonce counts (`nc`) used.
pub struct Verifier {
    /// An HMAC initialised with the nonce key.
    hmac: Hmac<Sha256>,
    replay_cache: Mutex<ReplayCache>,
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
struct ReplayCache {
    /// Per nonce: the highest nonce count used, and a bitmap that marks which of the last 64 counts were used.
    counts: HashMap<NonceId, (u32, u64)>,
    /// Nonces in the order of their first use.
    order: VecDeque<NonceId>,
    /// Issue time of the newest nonce that was evicted early because the cache was full. A nonce that old or older is
    /// accepted only if it is still cached.
    evicted_s: Option<u64>,
}

/// Identifies a nonce. Two nonces from the same second collide with a probability of 1 in 2^32.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct NonceId {
    /// Issue time, in seconds since 1970.
    issued_s: u64,
    salt: u32,
}

impl NonceId {
    fn is_expired(self, now_s: u64) -> bool {
        now_s.saturating_sub(self.issued_s) > limits::NONCE_AGE_MAX.as_secs()
    }
}

impl Verifier {
    /// A verifier with a fresh random key, so nonces from earlier processes are invalid.
    #[must_use]
    pub fn new() -> Self {
        let hmac = Hmac::new_from_slice(&rand::random::<[u8; 32]>());
        Self { hmac: hmac.expect("HMAC takes a key of any length"), replay_cache: Mutex::default() }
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

    /// Verifies a response from `source` against the user's HA1 for its algorithm.
    #[must_use]
    pub fn verify(
        &self,
        auth: &DigestResponse,
        source: IpAddr,
        method: &str,
        ha1: &str,
        now: SystemTime,
    ) -> DigestVerdict {
        // Check the nonce before the password, so that a node that did not issue it cannot be used as a password
        // oracle.
        let Some(nonce) = self.parse_nonce(auth, source) else {
            return DigestVerdict::Stale;
        };
        let expected = response_hash(auth, method, ha1);
        let actual = auth.response.to_ascii_lowercase();
        if !expected.ct_matches(&actual) {
            return DigestVerdict::Invalid;
        }
        let now_s = seconds(now);
        if nonce.is_expired(now_s) {
            return DigestVerdict::Stale;
        }
        let count = match &auth.qop {
            Some(_) => match u32::from_str_radix(&auth.nc, 16) {
                Ok(count) => NonceUse::Count(count),
                Err(_) => return DigestVerdict::Stale,
            },
            None => NonceUse::Once,
        };
        if self.replay_cache.lock().record(nonce, count, now_s) { DigestVerdict::Valid } else { DigestVerdict::Stale }
    }

    /// Authenticates and parses the response's nonce; `None` unless this verifier issued it for `source`.
    fn parse_nonce(&self, auth: &DigestResponse, source: IpAddr) -> Option<NonceId> {
        let (signed, mac) = auth.nonce.rsplit_once('-')?;
        let is_authentic = self.mac(signed, &auth.realm, source).ct_matches(mac);
        let (issued, salt) = signed.split_once('-')?;
        let id = NonceId { issued_s: u64::from_str_radix(issued, 16).ok()?, salt: u32::from_str_radix(salt, 16).ok()? };
        is_authentic.then_some(id)
    }

    fn mac(&self, signed: &str, realm: &str, source: IpAddr) -> Hex {
        let source = match source {
            IpAddr::V4(source) => source.to_ipv6_mapped(),
            IpAddr::V6(source) => source,
        };
        let mut mac = self.hmac.clone();
        for part in [&source.octets(), signed.as_bytes(), b"|", realm.as_bytes()] {
            mac.update(part);
        }
        let full = mac.finalize().into_bytes();
        Hex::encode(full.get(..12).unwrap_or_default())
    }
}

/// Which use of a nonce a response represents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum NonceUse {
    /// The `nc` parameter.
    Count(u32),
    /// A response without `qop` is always the same, so the nonce is single-use.
    Once,
}

impl ReplayCache {
    /// Records a use of a nonce; false if it is a replay.
    fn record(&mut self, nonce: NonceId, count: NonceUse, now_s: u64) -> bool {
        if let Some((highest, seen)) = self.counts.get_mut(&nonce) {
            let NonceUse::Count(count) = count else {
                return false;
            };
            if count > *highest {
                *seen = seen.checked_shl(count - *highest).unwrap_or(0) | 1;
                *highest = count;
                return true;
            }
            // Requests may be reordered, so lower counts are allowed. One outside the window may have been used, and
            // counts as a replay.
            let bit = 1_u64.checked_shl(*highest - count).unwrap_or(0);
            let fresh = bit != 0 && *seen & bit == 0;
            *seen |= bit;
            return fresh;
        }
        if self.evicted_s.is_some_and(|until| nonce.issued_s <= until) {
            return false;
        }
        while let Some(oldest) = self.order.front().copied()
            && (oldest.is_expired(now_s) || self.order.len() >= limits::NONCES_MAX)
        {
            self.order.pop_front();
            self.counts.remove(&oldest);
            if !oldest.is_expired(now_s) {
                self.evicted_s = self.evicted_s.max(Some(oldest.issued_s));
            }
        }
        self.order.push_back(nonce);
        let used = match count {
            NonceUse::Count(count) => (count, 1),
            // Mark every count as used, so that the nonce cannot be reused with `qop` either.
            NonceUse::Once => (u32::MAX, u64::MAX),
        };
        self.counts.insert(nonce, used);
        true
    }
}

fn response_hash(auth: &DigestResponse, method: &str, ha1: &str) -> Hex {
    let algorithm = auth.algorithm;
    let ha2 = algorithm.hash(&[method, &auth.uri]);
    let nonce = &auth.nonce;
    match &auth.qop {
        Some(qop) => {
            let (nc, cnonce) = (&auth.nc, &auth.cnonce);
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
    /// MD5 if unspecified.
    pub algorithm: Algorithm,
    pub nonce: String,
    /// The server rejected the last response only because its nonce had expired.
    pub stale: bool,
    opaque: Option<String>,
    qop: bool,
}

impl ClientChallenge {
    /// Parses a WWW-Authenticate or Proxy-Authenticate value; `None` if it is unsupported.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        let params = DigestParams::parse(value)?;
        let algorithm = params.algorithm()?;
        let qop = params.value("qop");
        let offers_auth = qop.as_deref().is_some_and(|list| list.split(',').any(|option| option.trim() == "auth"));
        if qop.is_some() && !offers_auth {
            return None;
        }
        Some(Self {
            realm: params.value("realm")?,
            algorithm,
            nonce: params.value("nonce")?,
            stale: params.value("stale").is_some_and(|stale| stale.eq_ignore_ascii_case("true")),
            opaque: params.value("opaque"),
            qop: offers_auth,
        })
    }
}

/// The Authorization value that answers a challenge.
#[must_use]
pub fn authorize(challenge: &ClientChallenge, user: &str, password: &str, method: &str, uri: &str) -> String {
    let algorithm = challenge.algorithm;
    let mut auth = DigestResponse {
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
    auth.response = response_hash(&auth, method, &secret).as_str().to_owned();
    let mut out = format!(
        "Digest username=\"{}\", realm=\"{}\", nonce=\"{}\", uri=\"{uri}\", \
         response=\"{}\", algorithm={}",
        escape_quoted(user),
        escape_quoted(&auth.realm),
        escape_quoted(&auth.nonce),
        auth.response,
        algorithm.as_str()
    );
    if challenge.qop {
        out.push_str(&format!(", qop=auth, nc={}, cnonce=\"{}\"", auth.nc, auth.cnonce));
    }
    if let Some(opaque) = &challenge.opaque {
        out.push_str(&format!(", opaque=\"{}\"", escape_quoted(opaque)));
    }
    out
}

/// Escapes `text` for a quoted-string (RFC 3261 §25.1). The hash is computed over the unescaped text.
fn escape_quoted(text: &str) -> String {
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
        // A response has about nine parameters.
        let mut pairs = Vec::with_capacity(12);
        let parsed = crate::message::split_list(rest).filter_map(|pair| split_once(pair, b'='));
        pairs.extend(parsed.map(|(name, value)| (trim(name), trim(value))));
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
