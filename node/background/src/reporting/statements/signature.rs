//! Detached Ed25519 signatures, in the formats that OpenSSL reads.

use base64::Engine as _;
use ring::signature::{Ed25519KeyPair, KeyPair};
use strowger_platform::secrets::Vault;

/// The DER of a SubjectPublicKeyInfo up to the key (RFC 8410 §4).
const KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

fn key_pair(vault: &Vault) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&vault.statement_key()).expect("any 32 bytes are a seed")
}

pub fn sign(vault: &Vault, file: &[u8]) -> Vec<u8> {
    key_pair(vault).sign(file).as_ref().to_vec()
}

/// In PEM.
pub fn public_key(vault: &Vault) -> String {
    let der = [KEY_PREFIX, key_pair(vault).public_key().as_ref()].concat();
    format!(
        "-----BEGIN PUBLIC KEY-----\n{}\n-----END PUBLIC KEY-----\n",
        base64::engine::general_purpose::STANDARD.encode(der)
    )
}
