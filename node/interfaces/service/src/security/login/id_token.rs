//! ID token validation (OpenID Connect Core §3.1.3.7).

use serde_json::Value;

use super::jws::verified_claims;

/// Tolerated clock offset of the provider.
const LEEWAY_S: f64 = 60.0;
/// The maximum length of the `sub` claim (OpenID Connect Core §2).
const SUBJECT_BYTES_MAX: usize = 255;

pub(super) struct ExpectedClaims<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
    pub nonce: &'a str,
    pub now_s: u64,
}

/// What a valid token asserts.
pub(super) struct Identity {
    pub subject: String,
    /// Time from authentication to token issue, by the provider's clock; `None` without `auth_time`.
    pub auth_age_s: Option<f64>,
    pub claims: Value,
}

/// Returns the identity in a valid token, or the name of the part that is invalid.
pub(super) fn validate(token: &str, jwks: &Value, expected: &ExpectedClaims<'_>) -> Result<Identity, &'static str> {
    let claims = verified_claims(token, jwks).ok_or("signature (RS256, PS256 or ES256)")?;
    let (client, now) = (expected.client_id, expected.now_s as f64);
    let audiences = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
    let subject = claims["sub"].as_str().unwrap_or_default();
    let checks = [
        ("iss", claims["iss"] == expected.issuer),
        ("aud", audiences.iter().any(|audience| audience == client)),
        ("azp", claims["azp"] == client || claims["azp"].is_null() && audiences.len() == 1),
        ("nonce", claims["nonce"] == expected.nonce),
        ("exp", claims["exp"].as_f64().is_some_and(|expiry| now < expiry + LEEWAY_S)),
        ("nbf", claims["nbf"].as_f64().is_none_or(|start| start <= now + LEEWAY_S)),
        ("auth_time", claims["auth_time"].is_null() || claims["auth_time"].is_number()),
        ("sub", (1..=SUBJECT_BYTES_MAX).contains(&subject.len())),
    ];
    match checks.into_iter().find(|(_, is_valid)| !is_valid) {
        Some((claim, _)) => Err(claim),
        None => Ok(Identity {
            subject: subject.to_owned(),
            auth_age_s: claims["auth_time"].as_f64().map(|at| claims["iat"].as_f64().unwrap_or(now) - at),
            claims,
        }),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
    use serde_json::json;

    use super::*;

    /// A token signed with a new key, and that key's JWKS.
    fn signed(algorithm: &str, claims: &Value) -> (String, Value) {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ES256, &random).expect("a key");
        let key = EcdsaKeyPair::from_pkcs8(&ES256, key.as_ref(), &random).expect("a key");
        let encode = |bytes: &[u8]| URL_SAFE_NO_PAD.encode(bytes);
        let message =
            [&json!({"alg": algorithm, "ver": 2}), claims].map(|part| encode(part.to_string().as_bytes())).join(".");
        let signature = key.sign(&random, message.as_bytes()).expect("a signature");
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        (format!("{message}.{}", encode(signature.as_ref())), json!({"keys": [{"x": encode(x), "y": encode(y)}]}))
    }

    #[test]
    fn signature_and_all_claims_are_checked() {
        let expected = ExpectedClaims { issuer: "idp", client_id: "pbx", nonce: "n", now_s: 1_000 };
        let check =
            |(token, jwks): (String, Value)| validate(&token, &jwks, &expected).map(|identity| identity.subject);
        let valid = json!({"iss": "idp", "aud": ["pbx"], "nonce": "n", "exp": 1_100, "sub": "u1"});
        assert_eq!(check(signed("ES256", &valid)), Ok("u1".to_owned()));
        for algorithm in ["none", "HS256", "RS256", "ES384"] {
            assert!(check(signed(algorithm, &valid)).is_err(), "{algorithm}");
        }
        assert!(check((signed("ES256", &valid).0, signed("ES256", &valid).1)).is_err());
        let invalid = json!({"iss": "x", "aud": "x", "azp": "x", "nonce": null, "exp": 900, "nbf": 1_090, "sub": ""});
        for (claim, value) in invalid.as_object().expect("an object") {
            let mut claims = valid.clone();
            claims[claim] = value.clone();
            assert_eq!(check(signed("ES256", &claims)), Err(claim.as_str()));
        }
    }
}
