//! The rules and algorithms for login names, passwords (Argon2id), TOTP (RFC 6238) and PINs.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use argon2::Argon2;
use argon2::password_hash::phc::PasswordHash;
use argon2::password_hash::{PasswordHasher, PasswordVerifier};
use qrcodegen::{QrCode, QrCodeEcc};
use strowger_api as api;
use strowger_model::limits::TOKEN_NAME_BYTES;
use strowger_model::security::access::ADMIN;
use strowger_model::security::user::{Credential, PinHash};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::{OperatorError, code};
use totp_rs::{Builder, Secret};
use unicode_normalization::UnicodeNormalization;

use crate::commit::internal_error;
use crate::error::ApiError;
use crate::idempotency::pinned;

const PASSWORD_CHARS: RangeInclusive<usize> = 12..=256;
/// Distinct characters that a password needs besides the user name.
const DISTINCT_CHARS_MIN: usize = 5;
/// A password may not be a part of these keyboard and alphabet runs.
const RUNS: &str = "0123456789012345678901234567890qwertyuiopasdfghjklzxcvbnm abcdefghijklmnopqrstuvwxyz 1q2w3e4r5t6y7u8i 1qaz2wsx3edc4rfv";
const PIN_DIGITS: RangeInclusive<usize> = 4..=12;
/// The key length that RFC 4226 §4 recommends.
const TOTP_KEY_BYTES: usize = 20;

/// The stored form of a login name.
pub fn normalise_name(name: &str) -> String {
    nfkc(name.trim()).to_lowercase()
}

/// Checks a normalised login name.
pub fn check_name(name: &str) -> Result<(), OperatorError> {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "._-@+'#".contains(c));
    if !is_plain || !name.starts_with(char::is_alphanumeric) || name.len() > TOKEN_NAME_BYTES {
        let next = format!(
            "use up to {TOKEN_NAME_BYTES} bytes of letters, digits and . _ - @ + ' #, starting with a letter or digit"
        );
        return Err(OperatorError::new(code::BAD_REQUEST, format!("invalid user name \"{name:.80}\""), next));
    }
    if name == ADMIN {
        return Err(OperatorError::new(
            code::BAD_REQUEST,
            "the name admin is reserved for the admin token",
            "use the person's name",
        ));
    }
    Ok(())
}

/// Input methods produce different code points for the same text, such as full-width digits.
fn nfkc(text: &str) -> String {
    text.nfkc().collect()
}

pub(super) fn check_password(password: &str, name: &str) -> Result<(), OperatorError> {
    let password = nfkc(password).to_lowercase();
    let rest = password.replace("password", "").replace(name, "");
    let what = if !PASSWORD_CHARS.contains(&password.chars().count()) {
        "the password must have 12 to 256 characters"
    } else if RUNS.contains(&rest) || rest.chars().collect::<BTreeSet<_>>().len() < DISTINCT_CHARS_MIN {
        "the password is too easy to guess"
    } else {
        return Ok(());
    };
    Err(OperatorError::new(code::WEAK_PASSWORD, what, "use several unrelated words"))
}

/// Hashes with OWASP's parameters, which are the library's defaults.
pub(super) fn hash_password(password: &str) -> Result<String, ApiError> {
    let hash = Argon2::default().hash_password(nfkc(password).as_bytes());
    Ok(hash.map_err(|error| internal_error(&error))?.to_string())
}

/// Takes the time of one hash even if there is no stored password.
pub(super) fn verify_password(password: &str, stored: Option<&Credential>) -> bool {
    let Some(Credential::Password(hash)) = stored else {
        let _ = std::hint::black_box(hash_password(password));
        return false;
    };
    PasswordHash::new(hash)
        .is_ok_and(|hash| Argon2::default().verify_password(nfkc(password).as_bytes(), &hash).is_ok())
}

/// Generates a TOTP key for an authenticator app.
pub fn new_totp_key(name: &str) -> Result<api::TotpKey, ApiError> {
    let builder = Builder::new().with_secret(rand::random::<[u8; TOTP_KEY_BYTES]>());
    let totp = builder
        .with_issuer(Some("Strowger"))
        .with_account_name(name)
        .build()
        .map_err(|error| internal_error(&error))?;
    let uri = totp.to_url().map_err(|error| internal_error(&error))?;
    let qr = QrCode::encode_text(&uri, QrCodeEcc::Medium).map_err(|error| internal_error(&error))?;
    let row = |y| (0..qr.size()).map(|x| if qr.get_module(x, y) { '1' } else { '0' }).collect::<String>();
    Ok(api::TotpKey { secret: totp.secret().to_base32(), qr: (0..qr.size()).map(row).collect(), uri })
}

/// Decodes a new TOTP key, and returns it with the time step of the code that confirms it.
pub fn confirm_totp_key(secret: &str, entered: &str, now: TimeMs) -> Result<(Vec<u8>, u64), ApiError> {
    let key = Secret::try_from_base32(secret).ok().map(|key| key.as_bytes().to_vec());
    let key = key.filter(|key| key.len() == TOTP_KEY_BYTES);
    let key = key.ok_or_else(|| ApiError::bad_request("invalid TOTP key", "use one from POST /v1/session/totp"))?;
    let step = check_totp(key.clone(), entered, now);
    let step = step.ok_or_else(|| {
        OperatorError::new(
            code::TOTP_REQUIRED,
            "incorrect TOTP code",
            "check the device's clock, and enter the current code",
        )
    })?;
    Ok((key, step))
}

/// The time step of a code, which may be one step early or late.
pub(super) fn check_totp(key: Vec<u8>, entered: &str, now: TimeMs) -> Option<u64> {
    let totp = Builder::new().with_secret(key).with_skew(1).build_noncompliant();
    totp.check(&nfkc(entered).replace(' ', ""), now.0 / 1_000)
}

/// Validates and hashes a PIN, or generates one of six digits.
pub fn new_pin(chosen: Option<String>) -> Result<(String, PinHash), ApiError> {
    let pin = chosen.unwrap_or_else(|| pinned("pin", format!("{:06}", rand::random_range(0..1_000_000_u32))));
    if !PIN_DIGITS.contains(&pin.len()) || !pin.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(ApiError::bad_request("invalid PIN", "use 4 to 12 digits"));
    }
    let hash = PinHash::new(&pin, rand::random());
    Ok((pin, hash))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_normalised_and_hashed_with_argon2id() {
        let hash = hash_password("春眠不觉晓，１２３").expect("a hash");
        assert!(hash.starts_with("$argon2id$v=19$m=19456,t=2,p=1$"), "{hash}");
        let stored = Credential::Password(hash);
        assert!(verify_password("春眠不觉晓,123", Some(&stored)));
        assert!(!verify_password("春眠不觉晓,124", Some(&stored)));
        assert!(!verify_password("", None));
    }

    #[test]
    fn guessable_passwords_are_refused() {
        for weak in ["short", "abababababab", "123456789012", "Password123456", "Margarethe2026"] {
            assert!(check_password(weak, "margarethe").is_err(), "{weak}");
        }
        assert!(check_password("violet tram ladder", "a").is_ok());
    }
}
