//! Secrets are sealed before they are proposed, and opened only in memory.
//!
//! All keys are derived from the key of the cluster's founding CA, which every member has and which never enters the
//! log. An extension's secret is its digest HA1 for each algorithm (RFC 7616 §3.4.2, RFC 8760), not its password.
//! Passwords are stored only for trunk accounts, because the carrier's realm is unknown until it challenges, and for
//! provisioned phones, because a phone fetches its password again if the response was lost.
//!
//! Each recording has a random audio key, which is sealed like a secret and stored in the recording's row
//! ([`AudioKey`]).
//!
//! Sealed format: a version byte, a 24-byte nonce, and the value encrypted with XChaCha20-Poly1305. Tenant and name are
//! authenticated as associated data, so rows cannot be swapped.

mod login;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use sha2::Digest;
use strowger_cluster::identity::Keyring;
use strowger_model::encoding;
use strowger_model::ids::{Extension, LookupName, Mac, RecordingId, TenantId, TenantKey, TrunkName, WebhookName};
use strowger_model::keys::{
    account_secret, lookup_secret, phone_secret, secret_key, tombstone_secret, versioned_secret_prefix, webhook_secret,
};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{DigestAlgorithm, LookupSource};
use subtle::ConstantTimeEq;

use crate::limits;
use crate::tombstones::TombstoneKey;

const VERSION: u8 = 1;
const NONCE_BYTES: usize = 24;
/// The AEAD associated data for call leg checkpoints. It is a constant instead of a row key, because a new call has no
/// row yet.
const CHECKPOINT: &[u8] = b"checkpoint of a leg";
/// The associated data of DTMF that is sent by API.
const DTMF: &[u8] = b"dtmf";
/// Key derivation contexts, one per purpose.
const SEAL_CONTEXT: &str = "strowger 2026 seal of secrets";
const TOKEN_CONTEXT: &str = "strowger 2026 admin token";
const RENEWED_CONTEXT: &str = "strowger 2026 renewed admin tokens";
const SIP_CONTEXT: &str = "strowger 2026 sip tokens";

/// The digest secret of an extension.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The realm that the hashes were computed for.
    pub realm: String,
    /// HA1 = hash of `user:realm:password`, lower case hexadecimal, by algorithm.
    pub ha1: BTreeMap<DigestAlgorithm, String>,
}

/// The sealed form of [`Credentials`], with binary hashes because a site has thousands of them.
#[derive(Serialize, Deserialize)]
#[serde(rename = "Hashes")]
pub struct DigestHashes {
    realm: String,
    md5: [u8; 16],
    sha256: [u8; 32],
}

impl DigestHashes {
    fn compute(user: &str, realm: &str, password: &str) -> Self {
        let text = format!("{user}:{realm}:{password}");
        Self {
            realm: realm.to_owned(),
            md5: md5::Md5::digest(&text).into(),
            sha256: sha2::Sha256::digest(&text).into(),
        }
    }
}

impl From<DigestHashes> for Credentials {
    fn from(hashes: DigestHashes) -> Self {
        let ha1 = BTreeMap::from([
            (DigestAlgorithm::Md5, hex::encode(hashes.md5)),
            (DigestAlgorithm::Sha256, hex::encode(hashes.sha256)),
        ]);
        Self { realm: hashes.realm, ha1 }
    }
}

impl Credentials {
    /// Computes the hashes for every supported algorithm, so that a site can change its algorithm list.
    pub fn from_password(user: &str, realm: &str, password: &str) -> Self {
        DigestHashes::compute(user, realm, password).into()
    }
}

/// The exportable key to a cluster's sealed secrets. It cannot authenticate connections or sign anything.
pub struct SealKey(XChaCha20Poly1305);

const SEAL_KEY_PREFIX: &str = "swk1.";

impl SealKey {
    /// A key from derived key material.
    pub fn from_bytes(key: [u8; 32]) -> Self {
        Self(XChaCha20Poly1305::new(&key.into()))
    }

    /// Parses an exported key: `swk1.` followed by 64 hex digits.
    pub fn parse(text: &str) -> Option<Self> {
        let mut key = [0; 32];
        hex::decode_to_slice(text.strip_prefix(SEAL_KEY_PREFIX)?, &mut key).ok()?;
        Some(Self(XChaCha20Poly1305::new(&key.into())))
    }

    /// Whether this key can decrypt the secret stored under `key` in [`Table::Secret`].
    pub fn opens_secret(&self, key: &[u8], sealed: &[u8]) -> bool {
        self.open_secret(key, sealed).is_some()
    }

    /// Decrypts the secret that is stored under `key`.
    pub fn open_secret(&self, key: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        open_with(&self.0, key, sealed)
    }

    pub fn seal_secret(&self, key: &[u8], plain: &[u8]) -> Vec<u8> {
        seal_with(&self.0, key, plain)
    }

    /// Whether this key can decrypt the recording's sealed audio key.
    pub fn opens_recording(&self, recording: RecordingId, sealed: &[u8]) -> bool {
        open_with(&self.0, recording.to_string().as_bytes(), sealed).is_some()
    }
}

/// The encryption key of one recording's audio.
pub struct AudioKey(XChaCha20Poly1305);

impl AudioKey {
    /// Bytes that sealing adds: version, nonce and authentication tag.
    pub const OVERHEAD: usize = 1 + NONCE_BYTES + 16;

    /// Seals audio, binding it to its position in the recording.
    ///
    /// Each invocation uses a random 24-byte nonce, which is long enough to rule out collisions. A counter could repeat
    /// after a failover, a restart or a clock step.
    pub fn seal(&self, position: &[u8], audio: &[u8]) -> Vec<u8> {
        seal_with(&self.0, position, audio)
    }

    /// Opens sealed audio. `None` if the key or position differs, or the data is corrupt.
    pub fn open(&self, position: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        open_with(&self.0, position, sealed)
    }
}

/// The cluster's derived keys. None of them is persisted.
pub struct Vault {
    seal: XChaCha20Poly1305,
    exported_key: String,
    /// The admin token before the first renewal.
    token: String,
    /// The key from which renewed admin tokens are derived.
    renewal_key: [u8; 32],
    /// Supplies the key that replaces `renewal_key` after a CA rotation.
    keyring: OnceLock<Keyring>,
    sip: [u8; 32],
    cache: RwLock<CredentialCache>,
    dummy_credentials: Arc<Credentials>,
}

/// Credentials decrypted since the sealed secrets last changed.
#[derive(Default)]
struct CredentialCache {
    /// See [`RowsRead::secrets_version`].
    version: u64,
    credentials: BTreeMap<TenantKey<Extension>, Arc<Credentials>>,
}

impl Vault {
    /// Derives each key from its context with `derive`, which comes from the cluster's identity.
    pub fn new(derive: impl Fn(&str) -> [u8; 32]) -> Self {
        let seal = derive(SEAL_CONTEXT);
        Self {
            exported_key: format!("{SEAL_KEY_PREFIX}{}", hex::encode(seal)),
            seal: XChaCha20Poly1305::new(&seal.into()),
            token: to_alphabet(&derive(TOKEN_CONTEXT)),
            renewal_key: derive(RENEWED_CONTEXT),
            keyring: OnceLock::new(),
            sip: derive(SIP_CONTEXT),
            cache: RwLock::default(),
            dummy_credentials: Arc::new(Credentials::from_password("", "", &generate_password())),
        }
    }

    /// Attaches the cluster's keyring, so that admin tokens issued after a CA rotation are derived from the new key.
    pub fn follow(&self, keyring: &Keyring) {
        self.keyring.get_or_init(|| keyring.clone());
    }

    /// Credentials that match no password. Requests for an unknown account are verified against these.
    pub fn dummy_credentials(&self) -> Arc<Credentials> {
        Arc::clone(&self.dummy_credentials)
    }

    /// The cluster's admin token after this many renewals. It cannot be derived from earlier tokens.
    pub fn admin_token(&self, renewals: u64) -> String {
        if renewals == 0 {
            return self.token.clone();
        }
        let rotated = self.keyring.get().and_then(|keyring| keyring.admin_key(renewals));
        let hash = blake3::keyed_hash(&rotated.unwrap_or(self.renewal_key), &renewals.to_be_bytes());
        to_alphabet(hash.as_bytes())
    }

    /// Exports the key to this cluster's secrets, in the format that [`SealKey`] parses.
    pub fn export_key(&self) -> String {
        self.exported_key.clone()
    }

    /// Re-encrypts the secret named `from` for the name `to`; `None` if it cannot be opened.
    pub fn rename(&self, tenant: &TenantId, (from, to): (&Extension, &Extension), sealed: &[u8]) -> Option<Vec<u8>> {
        let plain = self.open_named(tenant, from, sealed)?;
        Some(self.seal_named(tenant, to, &plain))
    }

    /// Whether two sealed secrets, each given with its name, have the same plaintext.
    pub fn has_same_plaintext(&self, tenant: &TenantId, left: (&Extension, &[u8]), right: (&Extension, &[u8])) -> bool {
        let open = |(name, sealed)| self.open_named(tenant, name, sealed);
        open(left).is_some_and(|plain| open(right) == Some(plain))
    }

    fn reseal_as(&self, old: &SealKey, name: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let plain = open_with(&old.0, name, sealed)?;
        Some(seal_with(&self.seal, name, &plain))
    }

    /// Generates a recording's audio key, and seals it for the log.
    pub fn new_audio_key(&self, recording: RecordingId) -> Vec<u8> {
        let key: [u8; 32] = rand::random();
        seal_with(&self.seal, recording.to_string().as_bytes(), &key)
    }

    /// Opens the audio key stored in a recording's row.
    pub fn open_audio_key(&self, recording: RecordingId, sealed: &[u8]) -> Option<AudioKey> {
        let key = open_with(&self.seal, recording.to_string().as_bytes(), sealed)?;
        let key: [u8; 32] = key.try_into().ok()?;
        Some(AudioKey(XChaCha20Poly1305::new(&key.into())))
    }

    /// Re-encrypts an audio key that was sealed under `old`; `None` if it cannot be opened.
    pub fn reseal_audio_key(&self, old: &SealKey, recording: RecordingId, sealed: &[u8]) -> Option<Vec<u8>> {
        self.reseal_as(old, recording.to_string().as_bytes(), sealed)
    }

    /// Seals the checkpoint of a leg that has SRTP keys.
    pub fn seal_checkpoint(&self, plain: &[u8]) -> Vec<u8> {
        seal_with(&self.seal, CHECKPOINT, plain)
    }

    /// Opens a sealed checkpoint. `None` if it was not sealed.
    pub fn open_checkpoint(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        open_with(&self.seal, CHECKPOINT, sealed)
    }

    pub fn seal_dtmf(&self, digits: &str) -> Vec<u8> {
        seal_with(&self.seal, DTMF, digits.as_bytes())
    }

    pub fn open_dtmf(&self, sealed: &[u8]) -> Option<String> {
        String::from_utf8(open_with(&self.seal, DTMF, sealed)?).ok()
    }

    /// Compares `presented` with the admin token after this many renewals, in constant time.
    pub fn is_admin(&self, presented: &str, renewals: u64) -> bool {
        let expected = blake3::hash(self.admin_token(renewals).as_bytes());
        verify_secret(presented, expected.as_bytes())
    }

    /// The MAC key for SIP tags, Call-IDs and branches.
    pub fn sip_key(&self) -> [u8; 32] {
        self.sip
    }

    /// The private key that signs clients' statements; the same on every node.
    pub fn statement_key(&self) -> [u8; 32] {
        blake3::derive_key("strowger statement signature", &self.sip)
    }

    /// Derives a name for `purpose` that is the same on every node, and unguessable outside the cluster.
    pub fn derive_name(&self, purpose: &str) -> String {
        let hash = blake3::keyed_hash(&self.sip, purpose.as_bytes());
        let bytes = hash.as_bytes().get(..limits::PASSWORD_CHARS);
        to_alphabet(bytes.unwrap_or_default())
    }

    /// Seals a trunk's carrier password for the log.
    pub fn seal_account(&self, tenant: &TenantId, trunk: &TrunkName, password: &str) -> Vec<u8> {
        self.seal_named(tenant, &account_secret(trunk), password.as_bytes())
    }

    pub fn seal_phone(&self, tenant: &TenantId, phone: Mac, password: &str) -> Vec<u8> {
        self.seal_named(tenant, &phone_secret(phone), password.as_bytes())
    }

    pub fn open_phone(&self, tenant: &TenantId, phone: Mac, sealed: &[u8]) -> Option<String> {
        String::from_utf8(self.open_named(tenant, &phone_secret(phone), sealed)?).ok()
    }

    pub fn phone_password(&self, rows: &dyn RowsRead, tenant: &TenantId, phone: Mac) -> Option<String> {
        let sealed = rows.get(Table::Secret, &secret_key(tenant, &phone_secret(phone)))?;
        self.open_phone(tenant, phone, &sealed)
    }

    pub fn phone_credentials(
        &self,
        rows: &dyn RowsRead,
        (tenant, phone): (&TenantId, Mac),
        login: &str,
        realm: &str,
    ) -> Option<Credentials> {
        let password = self.phone_password(rows, tenant, phone)?;
        Some(Credentials::from_password(login, realm, &password))
    }

    /// A trunk's committed carrier password.
    pub fn account_password(&self, rows: &dyn RowsRead, tenant: &TenantId, trunk: &TrunkName) -> Option<String> {
        String::from_utf8(self.named_secret(rows, tenant, &account_secret(trunk))?).ok()
    }

    /// Seals a value for `Command::SecretSet`.
    pub fn seal_named(&self, tenant: &TenantId, name: &Extension, plain: &[u8]) -> Vec<u8> {
        seal_with(&self.seal, &secret_key(tenant, name), plain)
    }

    fn open_named(&self, tenant: &TenantId, name: &Extension, sealed: &[u8]) -> Option<Vec<u8>> {
        open_with(&self.seal, &secret_key(tenant, name), sealed)
    }

    /// Reads a value that `Command::SecretSet` has stored.
    pub fn named_secret(&self, rows: &dyn RowsRead, tenant: &TenantId, name: &Extension) -> Option<Vec<u8>> {
        let key = secret_key(tenant, name);
        open_with(&self.seal, &key, &rows.get(Table::Secret, &key)?)
    }

    /// Reads a secret that the site uses to authenticate to an external host. `None` unless it was stored for the host
    /// that is currently configured.
    pub fn host_secret(
        &self,
        rows: &dyn RowsRead,
        site: &strowger_model::site::Site,
        name: &LookupName,
    ) -> Option<String> {
        let key = secret_key(&site.tenant, &lookup_secret(name));
        let sealed = rows.get(Table::Secret, &key)?;
        self.open_lookup(&site.tenant, (name, &site.host_of(name)?), &sealed)
    }

    /// Seals a lookup's secret, binding it to the lookup's address.
    pub fn seal_lookup(
        &self,
        tenant: &TenantId,
        (lookup, from): (&LookupName, &LookupSource),
        secret: &str,
    ) -> Vec<u8> {
        let plain = format!("{}\n{secret}", from.address());
        self.seal_named(tenant, &lookup_secret(lookup), plain.as_bytes())
    }

    /// Opens a lookup's secret. `None` also if it was sealed for another address, so that a site rollback cannot send
    /// it to a former host.
    pub fn open_lookup(
        &self,
        tenant: &TenantId,
        (lookup, from): (&LookupName, &LookupSource),
        sealed: &[u8],
    ) -> Option<String> {
        let plain = String::from_utf8(self.open_named(tenant, &lookup_secret(lookup), sealed)?).ok()?;
        let secret = plain.strip_prefix(from.address())?.strip_prefix('\n')?;
        Some(secret.to_owned())
    }

    /// Seals a webhook's signing secret, binding it to the URL.
    pub fn seal_webhook(&self, tenant: &TenantId, (webhook, url): (&WebhookName, &str), secret: &str) -> Vec<u8> {
        self.seal_named(tenant, &webhook_secret(webhook), format!("{url}\n{secret}").as_bytes())
    }

    /// A webhook's committed secret. `None` also if it was sealed for another URL.
    pub fn webhook_secret(
        &self,
        rows: &dyn RowsRead,
        tenant: &TenantId,
        (webhook, url): (&WebhookName, &str),
    ) -> Option<String> {
        let plain = self.named_secret(rows, tenant, &webhook_secret(webhook))?;
        let plain = String::from_utf8(plain).ok()?;
        let secret = plain.strip_prefix(url)?.strip_prefix('\n')?;
        Some(secret.to_owned())
    }

    /// Seals a tenant's tombstone key.
    pub fn seal_tombstone_key(&self, tenant: &TenantId, key: &TombstoneKey) -> Vec<u8> {
        self.seal_named(tenant, &tombstone_secret(), &key.0)
    }

    pub fn open_tombstone_key(&self, tenant: &TenantId, sealed: &[u8]) -> Option<TombstoneKey> {
        let key = self.open_named(tenant, &tombstone_secret(), sealed)?;
        Some(TombstoneKey(key.try_into().ok()?))
    }

    /// A tenant's committed tombstone key; `None` before its first erasure.
    pub fn tombstone_key(&self, rows: &dyn RowsRead, tenant: &TenantId) -> Option<TombstoneKey> {
        let sealed = rows.get(Table::Secret, &secret_key(tenant, &tombstone_secret()))?;
        self.open_tombstone_key(tenant, &sealed)
    }

    /// Computes an extension's credentials and seals them for the log.
    pub fn seal_credentials(&self, tenant: &TenantId, extension: &Extension, realm: &str, password: &str) -> Vec<u8> {
        let plain = encoding::encode(&DigestHashes::compute(extension.as_str(), realm, password));
        self.seal_named(tenant, extension, &plain)
    }

    /// Opens sealed credentials. `None` if they were sealed by another cluster, or are corrupt.
    pub fn open_credentials(&self, tenant: &TenantId, extension: &Extension, sealed: &[u8]) -> Option<Credentials> {
        let plain = self.open_named(tenant, extension, sealed)?;
        let hashes: DigestHashes = encoding::decode(&plain).ok()?;
        Some(Credentials::from(hashes))
    }

    /// An extension's committed credentials. They are cached until any secret changes.
    pub fn credentials(
        &self,
        rows: &dyn RowsRead,
        tenant: &TenantId,
        extension: &Extension,
    ) -> Option<Arc<Credentials>> {
        // Read the version before the row. If a secret changes concurrently, the entry is then cached under the old
        // version and is invalidated.
        let version = rows.secrets_version();
        let key = (tenant.clone(), extension.clone());
        {
            let cache = self.cache.read();
            if version == Some(cache.version)
                && let Some(cached) = cache.credentials.get(&key)
            {
                return Some(Arc::clone(cached));
            }
        }
        let sealed = rows.get(Table::Secret, &secret_key(tenant, extension))?;
        let credentials = Arc::new(self.open_credentials(tenant, extension, &sealed)?);
        let mut cache = self.cache.write();
        if let Some(version) = version.filter(|version| *version >= cache.version) {
            if version > cache.version || cache.credentials.len() >= limits::EXTENSIONS_MAX {
                cache.version = version;
                cache.credentials.clear();
            }
            cache.credentials.insert(key, Arc::clone(&credentials));
        }
        Some(credentials)
    }

    /// An extension's credentials from earlier site versions, at most [`limits::FORMER_PASSWORDS`]. They never
    /// authenticate a request.
    pub fn former_credentials(
        &self,
        rows: &dyn RowsRead,
        tenant: &TenantId,
        extension: &Extension,
    ) -> Vec<Credentials> {
        let prefix = secret_key(tenant, &versioned_secret_prefix(extension));
        let stored = rows.scan(Table::Secret, &prefix, None, limits::FORMER_PASSWORDS);
        let opened = stored.iter().filter_map(|(name, sealed)| {
            let plain = open_with(&self.seal, name, sealed)?;
            let hashes: DigestHashes = encoding::decode(&plain).ok()?;
            Some(Credentials::from(hashes))
        });
        opened.collect()
    }
}

pub fn generate_token_secret() -> String {
    to_alphabet(&rand::random::<[u8; limits::TOKEN_CHARS]>())
}

/// The stored hash of an access token's secret.
pub fn secret_hash(secret: &str) -> [u8; 32] {
    *blake3::hash(secret.as_bytes()).as_bytes()
}

/// Compares `presented` with the secret that has this hash, in constant time.
pub fn verify_secret(presented: &str, hash: &[u8; 32]) -> bool {
    secret_hash(presented).ct_eq(hash).into()
}

/// Seals `plain` for the row `name`.
fn seal_with(cipher: &XChaCha20Poly1305, name: &[u8], plain: &[u8]) -> Vec<u8> {
    let nonce: [u8; NONCE_BYTES] = rand::random();
    let payload = Payload { msg: plain, aad: name };
    let sealed = cipher
        .encrypt(&XNonce::from(nonce), payload)
        .expect("secrets and audio are far below the cipher's limit of 256 GiB");
    [[VERSION].as_slice(), &nonce, &sealed].concat()
}

/// Opens a value that was sealed for the row `name`.
fn open_with(cipher: &XChaCha20Poly1305, name: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
    let (version, rest) = sealed.split_first()?;
    let (nonce, body) = rest.split_first_chunk::<NONCE_BYTES>()?;
    let payload = Payload { msg: body, aad: name };
    (*version == VERSION).then(|| cipher.decrypt(&XNonce::from(*nonce), payload).ok()).flatten()
}

/// Generates a password of 100 random bits, from an alphabet without look-alike characters.
pub fn generate_password() -> String {
    to_alphabet(&rand::random::<[u8; limits::PASSWORD_CHARS]>())
}

/// Maps the low five bits of each byte to a character.
fn to_alphabet(bytes: &[u8]) -> String {
    const ALPHABET: &[u8; 32] = b"abcdefghjkmnpqrstuvwxyz023456789";
    bytes.iter().filter_map(|byte| ALPHABET.get(usize::from(byte & 31))).map(|byte| char::from(*byte)).collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::keys::versioned_secret;
    use strowger_model::ports::Row;

    use super::*;

    fn vault(seed: u8) -> Vault {
        Vault::new(move |context| blake3::derive_key(context, &[seed; 32]))
    }

    #[test]
    fn ha1_is_the_hash_of_user_realm_password() {
        let credentials = Credentials::from_password("Mufasa", "http-auth@example.org", "Circle of Life");
        // RFC 7616 §3.9.1 lists the digest responses; these are the underlying HA1 values.
        let md5 = credentials.ha1.get(&DigestAlgorithm::Md5).map(String::as_str);
        assert_eq!(md5, Some("3d78807defe7de2157e2b0b6573a855f"));
        let sha = credentials.ha1.get(&DigestAlgorithm::Sha256).map(String::as_str);
        assert_eq!(sha, Some("7987c64c30e25f1b74be53f966b49b90f2808aa92faf9a00262392d7b4794232"));
    }

    #[test]
    fn sealed_secret_opens_only_under_its_name_and_key() {
        let (tenant, extension) = (TenantId::from("t"), Extension::from("1001"));
        let secret = Credentials::from_password("1001", "r", "p");
        let sealed = vault(1).seal_credentials(&tenant, &extension, "r", "p");
        assert!(vault(1).open_credentials(&tenant, &extension, &sealed) == Some(secret));
        assert!(vault(2).open_credentials(&tenant, &extension, &sealed).is_none());
        assert!(vault(1).open_credentials(&tenant, &Extension::from("1002"), &sealed).is_none());
        for offset in 0..sealed.len() {
            let mut corrupted = sealed.clone();
            if let Some(byte) = corrupted.get_mut(offset) {
                *byte ^= 1;
            }
            assert!(vault(1).open_credentials(&tenant, &extension, &corrupted).is_none(), "byte {offset}");
        }
    }

    /// Sealed secrets, and their version.
    struct Rows(BTreeMap<Vec<u8>, Vec<u8>>, Option<u64>);

    impl RowsRead for Rows {
        fn get(&self, _: Table, key: &[u8]) -> Option<Vec<u8>> {
            self.0.get(key).cloned()
        }

        fn scan(&self, _: Table, prefix: &[u8], _: Option<&[u8]>, limit: usize) -> Vec<Row> {
            let matching = self.0.iter().filter(|(key, _)| key.starts_with(prefix));
            let matching = matching.map(|(key, value)| (key.clone(), value.clone()));
            matching.take(limit).collect()
        }

        fn secrets_version(&self) -> Option<u64> {
            self.1
        }
    }

    #[test]
    fn credentials_are_cached_until_secrets_change() {
        let (vault, tenant, extension) = (vault(1), TenantId::from("t"), Extension::from("1001"));
        for (stored, version, expected_password) in [
            (Some("first"), Some(0), Some("first")),
            (Some("not read"), Some(0), Some("first")),
            (Some("second"), Some(1), Some("second")),
            // A stale reader that started before the change.
            (Some("first"), Some(0), Some("first")),
            (Some("not read"), Some(1), Some("second")),
            (Some("uncounted"), None, Some("uncounted")),
            (None, Some(2), None),
        ] {
            let sealed = stored.map(|password| vault.seal_credentials(&tenant, &extension, "r", password));
            let row = sealed.map(|sealed| (secret_key(&tenant, &extension), sealed));
            let rows = Rows(row.into_iter().collect(), version);
            let expected =
                expected_password.map(|password| Arc::new(Credentials::from_password("1001", "r", password)));
            assert!(vault.credentials(&rows, &tenant, &extension) == expected, "{stored:?} {version:?}");
        }
    }

    #[test]
    fn former_credentials_are_listed_per_extension() {
        let (vault, tenant) = (vault(1), TenantId::from("t"));
        let [extension, other] = ["1001", "10012"].map(Extension::from);
        let row = |name: &Extension, version, password| {
            let sealed = vault.seal_credentials(&tenant, name, "r", password);
            let versioned = versioned_secret(name, version);
            let sealed = vault.rename(&tenant, (name, &versioned), &sealed);
            (secret_key(&tenant, &versioned), sealed.expect("secret decrypts"))
        };
        let current = (secret_key(&tenant, &extension), vault.seal_credentials(&tenant, &extension, "r", "new"));
        let rows = [row(&extension, 1, "first"), row(&extension, 12, "second"), row(&other, 1, "x"), current];
        let former = vault.former_credentials(&Rows(rows.into(), None), &tenant, &extension);
        let expected = ["first", "second"].map(|password| Credentials::from_password("1001", "r", password));
        assert!(former == expected);
    }

    #[test]
    fn exported_key_opens_only_its_cluster_secrets() {
        let (tenant, extension) = (TenantId::from("t"), Extension::from("1001"));
        let sealed = vault(1).seal_credentials(&tenant, &extension, "r", "p");
        let key = SealKey::parse(&vault(1).export_key()).expect("a key");
        let wrong = SealKey::parse(&vault(3).export_key()).expect("a key");
        let name = secret_key(&tenant, &extension);
        assert!(key.opens_secret(&name, &sealed) && !wrong.opens_secret(&name, &sealed));
        assert!(SealKey::parse("swk1.00").is_none());
    }

    #[test]
    fn phone_password_is_bound_to_its_mac() {
        let (tenant, phone) = (TenantId::from("t"), Mac([2, 0, 0, 0, 0, 1]));
        let sealed = vault(1).seal_phone(&tenant, phone, "p");
        let open = |phone| vault(1).open_phone(&tenant, phone, &sealed);
        assert_eq!(open(phone).as_deref(), Some("p"));
        assert_eq!(open(Mac([2, 0, 0, 0, 0, 2])), None);
        let trunk = TrunkName::from("phone 020000000001");
        assert_ne!(account_secret(&trunk), phone_secret(phone));
    }

    #[test]
    fn lookup_secret_is_bound_to_its_host() {
        let (tenant, lookup) = (TenantId::from("t"), LookupName::from("orders"));
        let url = |host: &str| LookupSource::Url(format!("https://{host}/{{key}}"));
        let sealed = vault(1).seal_lookup(&tenant, (&lookup, &url("crm.example")), "p");
        let open = |from: &LookupSource| vault(1).open_lookup(&tenant, (&lookup, from), &sealed);
        assert_eq!(open(&url("crm.example")).as_deref(), Some("p"));
        assert_eq!(open(&url("old.example")), None);
        assert_eq!(open(&LookupSource::Customers), None);
    }

    #[test]
    fn audio_opens_only_with_its_recording_key() {
        let (recording, other) = (RecordingId(7), RecordingId(8));
        let sealed_key = vault(1).new_audio_key(recording);
        let key = |seed, id| vault(seed).open_audio_key(id, &sealed_key);
        assert!(key(2, recording).is_none() && key(1, other).is_none());
        let key = key(1, recording).expect("any node of the cluster can decrypt it");
        let [sealed, second] = [0, 1].map(|_| key.seal(b"place", b"sound"));
        assert_ne!(sealed, second, "nonces are unique");
        assert_eq!(sealed.len(), b"sound".len() + AudioKey::OVERHEAD);
        assert_eq!(key.open(b"place", &sealed).as_deref(), Some(&b"sound"[..]));
        assert_eq!(key.open(b"elsewhere", &sealed), None);
        let new_key = vault(1).new_audio_key(recording);
        let new_key = vault(1).open_audio_key(recording, &new_key).expect("a key");
        assert_eq!(new_key.open(b"place", &sealed), None);

        let old = SealKey::parse(&vault(1).export_key()).expect("a key");
        let resealed = vault(2).reseal_audio_key(&old, recording, &sealed_key);
        let resealed = resealed.expect("the old key opens it");
        let restored = vault(2).open_audio_key(recording, &resealed).expect("a key");
        assert_eq!(restored.open(b"place", &sealed).as_deref(), Some(&b"sound"[..]));
    }

    #[test]
    fn derived_name_is_stable_within_a_cluster() {
        let alias = vault(1).derive_name("line telco");
        assert_eq!(alias.len(), limits::PASSWORD_CHARS);
        assert_eq!(vault(1).derive_name("line telco"), alias);
        assert_ne!(vault(1).derive_name("line other"), alias);
        assert_ne!(vault(2).derive_name("line telco"), alias);
    }

    #[test]
    fn every_node_derives_the_same_token() {
        let (first, second) = (vault(1), vault(1));
        let tokens = [0, 1, 2].map(|renewals| first.admin_token(renewals));
        for (renewals, token) in (0..).zip(&tokens) {
            assert!(second.is_admin(token, renewals));
            assert!(!second.is_admin(token, renewals + 1), "renewal revokes the token");
            assert!(!vault(2).is_admin(token, renewals));
        }
        assert!(!first.is_admin("", 0));
    }

    #[test]
    fn token_secrets_are_verified_by_hash() {
        let (secret, other) = (generate_token_secret(), generate_token_secret());
        assert_eq!(secret.len(), limits::TOKEN_CHARS);
        let hash = secret_hash(&secret);
        assert!(verify_secret(&secret, &hash) && !verify_secret(&other, &hash));
    }

    #[test]
    fn generated_passwords_are_random_with_fixed_length() {
        assert_eq!(generate_password().len(), limits::PASSWORD_CHARS);
        assert_ne!(generate_password(), generate_password());
    }
}
