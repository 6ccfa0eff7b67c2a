//! Verifies signed JWTs with the `jsonwebtoken` crate, using `ring` as its crypto provider.

use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind, Validation};
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};
use serde_json::Value;

static RING: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::InvalidAlgorithm.into()),
    verifier_factory: |algorithm, key| Ok(Box::new(RingVerifier(*algorithm, key.clone()))),
    key_utils: KeyUtils::new_unimplemented(),
};

/// The claims of a token that a key of `jwks` signed with RS256, PS256 or ES256. The caller checks them, since the
/// library would use the system clock instead of cluster time.
pub(super) fn verified_claims(token: &str, jwks: &Value) -> Option<Value> {
    // Fails only if a provider is already installed.
    let _ = RING.install_default();
    let mut validation = Validation::new(jsonwebtoken::decode_header(token).ok()?.alg);
    validation.required_spec_claims.clear();
    (validation.validate_exp, validation.validate_aud) = (false, false);
    let mut keys = jwks["keys"].as_array()?.iter().filter_map(signing_key);
    keys.find_map(|key| Some(jsonwebtoken::decode(token, &key, &validation).ok()?.claims))
}

fn signing_key(jwk: &Value) -> Option<DecodingKey> {
    let part = |name: &str| Some(jwk[name].as_str()?.trim_end_matches('='));
    match part("n") {
        _ if jwk["use"] == "enc" => None,
        Some(modulus) => DecodingKey::from_rsa_components(modulus, part("e")?).ok(),
        None => DecodingKey::from_ec_components(part("x")?, part("y")?).ok(),
    }
}

struct RingVerifier(Algorithm, DecodingKey);

impl JwtVerifier for RingVerifier {
    fn algorithm(&self) -> Algorithm {
        self.0
    }
}

impl Verifier<Vec<u8>> for RingVerifier {
    fn verify(&self, message: &[u8], signature_bytes: &Vec<u8>) -> Result<(), Error> {
        let verified = match (self.0, self.1.kind()) {
            (Algorithm::ES256, DecodingKeyKind::SecretOrDer(point)) => {
                UnparsedPublicKey::new(&signature::ECDSA_P256_SHA256_FIXED, point).verify(message, signature_bytes)
            }
            (Algorithm::RS256 | Algorithm::PS256, DecodingKeyKind::RsaModulusExponent { n, e }) => {
                let padding = match self.0 {
                    Algorithm::RS256 => &signature::RSA_PKCS1_2048_8192_SHA256,
                    _ => &signature::RSA_PSS_2048_8192_SHA256,
                };
                // Some providers prefix the modulus with a zero byte (RFC 7518 §6.3.1.1).
                let n: Vec<u8> = n.iter().copied().skip_while(|byte| *byte == 0).collect();
                RsaPublicKeyComponents { n: &n, e }.verify(padding, message, signature_bytes)
            }
            _ => return Err(Error::new()),
        };
        verified.map_err(|_| Error::new())
    }
}
