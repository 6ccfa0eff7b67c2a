//! Generates and parses X.509 certificates (RFC 5280).

use std::net::Ipv4Addr;
use std::ops::Range;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, SanType,
};
use rustls_pki_types::{CertificateDer, CertificateSigningRequestDer, PrivatePkcs8KeyDer};
use strowger_port::NodeNumber;
use x509_parser::extensions::GeneralName;
use x509_parser::prelude::{FromDer, X509Certificate};

use super::{Ca, ClusterId};
use crate::error::IdentityError;

const SUFFIX: &str = "strowger";

/// The validity period of a certificate that never expires, in seconds since 1970: until the last second of the year
/// 9999, per RFC 5280 §4.1.2.5. It is valid at any clock setting.
pub const ENDLESS: Range<u64> = 0..253_402_300_799;

/// The name in the certificate of `node` in `cluster`.
pub fn name_of(node: NodeNumber, cluster: ClusterId) -> String {
    format!("n{node}.{cluster}.{SUFFIX}")
}

/// Node and cluster named by a certificate (DER); `None` when it is not one of ours.
pub fn subject_of(certificate: &[u8]) -> Option<(NodeNumber, ClusterId)> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let names = certificate.subject_alternative_name().ok()??;
    names.value.general_names.iter().find_map(|name| match name {
        GeneralName::DNSName(name) => parse_name(name),
        _ => None,
    })
}

fn parse_name(name: &str) -> Option<(NodeNumber, ClusterId)> {
    let mut parts = name.split('.');
    let node = parts.next()?.strip_prefix('n')?.parse().ok()?;
    let mut cluster = [0; 16];
    hex::decode_to_slice(parts.next()?, &mut cluster).ok()?;
    (parts.next() == Some(SUFFIX) && parts.next().is_none()).then_some((node, ClusterId(cluster)))
}

/// The hash with which a join token pins the CA.
pub fn fingerprint(bytes: &[u8]) -> [u8; 32] {
    *blake3::hash(bytes).as_bytes()
}

fn failed(error: rcgen::Error) -> IdentityError {
    IdentityError::Certificate(error.to_string())
}

fn set_validity(params: &mut CertificateParams, valid: &Range<u64>) {
    // Clamp to the latest encodable date, in case the system clock is wrong.
    let date = |seconds: u64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds.min(ENDLESS.end));
    params.not_before = date(valid.start);
    params.not_after = date(valid.end);
}

/// The expiry of a certificate (DER) in ms since 1970; `None` if it never expires.
pub fn expires_ms(certificate: &[u8]) -> Option<u64> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let end = u64::try_from(certificate.validity().not_after.timestamp()).ok()?;
    (end < ENDLESS.end).then_some(end * 1_000)
}

/// Generates a CA that expires `days` after `now_ms`. It is valid from 1970, for clients whose clock is behind.
/// `version` makes its subject unique, because many trust stores hold one certificate per subject.
pub fn generate_ca(cluster: ClusterId, name: &str, version: u64, now_ms: u64, days: u32) -> Result<Ca, IdentityError> {
    let key = KeyPair::generate().map_err(failed)?;
    let mut params = CertificateParams::default();
    set_validity(&mut params, &(0..now_ms / 1_000 + u64::from(days) * 86_400));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.distinguished_name.push(DnType::OrganizationName, name);
    params.distinguished_name.push(DnType::CommonName, format!("ca{version}.{cluster}.{SUFFIX}"));
    let certificate = params.self_signed(&key).map_err(failed)?;
    Ok(Ca { certificate: certificate.der().to_vec(), key: key.serialize_der() })
}

/// A node's private key, which is generated locally and never leaves the node.
pub struct NodeKey(KeyPair);

impl NodeKey {
    pub fn generate() -> Result<Self, IdentityError> {
        KeyPair::generate().map(Self).map_err(failed)
    }

    /// A CSR (DER). The signer ignores the name in it.
    pub fn csr(&self, cluster: ClusterId) -> Result<Vec<u8>, IdentityError> {
        let params = CertificateParams::new(vec![name_of(0, cluster)]).map_err(failed)?;
        Ok(params.serialize_request(&self.0).map_err(failed)?.der().to_vec())
    }

    /// The key, PKCS #8 DER.
    pub fn into_der(self) -> Vec<u8> {
        self.0.serialize_der()
    }
}

/// How a certificate's SAN lists IPv4 addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SanFormat {
    /// As `iPAddress` entries (RFC 5280 §4.2.1.6).
    Usual,
    /// Also as `dNSName` entries. Some phones match the server address only against those: the ones with Mbed TLS
    /// before 3.5, such as linphone.
    AlsoAsNames,
}

/// IPv4 addresses as `dNSName` entries. These are non-standard (RFC 9525), and most clients ignore them. But some, such
/// as Firefox, stop matching at the first invalid name, so these must come last. IPv6 addresses are omitted, because
/// more clients reject colons.
fn as_names(addresses: &[String]) -> Result<Vec<SanType>, rcgen::Error> {
    let addresses = addresses.iter();
    let addresses = addresses.filter(|address| address.parse::<Ipv4Addr>().is_ok());
    addresses.map(|address| Ok(SanType::DnsName(address.as_str().try_into()?))).collect()
}

/// Signs `csr` (DER) for `node`, with `names` as additional addresses and host names. Only the public key is taken from
/// the CSR. `validity` is in seconds since 1970.
pub fn sign(
    ca: &Ca,
    cluster: ClusterId,
    node: NodeNumber,
    request: &[u8],
    names: &[String],
    addresses: SanFormat,
    valid: &Range<u64>,
) -> Result<Vec<u8>, IdentityError> {
    let request = CertificateSigningRequestDer::from(request.to_vec());
    // Parsing also checks the signature, which proves that the sender holds the key.
    let mut request = CertificateSigningRequestParams::from_der(&request).map_err(failed)?;
    let own: Vec<String> = std::iter::once(name_of(node, cluster)).chain(names.iter().cloned()).collect();
    let mut params = CertificateParams::new(own).map_err(failed)?;
    if addresses == SanFormat::AlsoAsNames {
        let written = as_names(names).map_err(failed)?;
        params.subject_alt_names.extend(written);
    }
    set_validity(&mut params, valid);
    params.distinguished_name.push(DnType::CommonName, name_of(node, cluster));
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    // RFC 5280 §4.2.1.1 requires it, and Python 3.13 enforces that.
    params.use_authority_key_identifier_extension = true;
    // Replace everything that the CSR requested, so that a joining node cannot choose its own name or extensions.
    request.params = params;
    let key = KeyPair::try_from(&PrivatePkcs8KeyDer::from(ca.key.clone())).map_err(failed)?;
    let authority = CertificateDer::from(ca.certificate.clone());
    let issuer = Issuer::from_ca_cert_der(&authority, key).map_err(failed)?;
    Ok(request.signed_by(&issuer).map_err(failed)?.der().to_vec())
}

#[cfg(test)]
mod tests {
    use x509_parser::time::ASN1Time;

    use super::*;

    #[test]
    fn members_certificates_are_valid_by_any_clock() {
        let cluster = ClusterId([7; 16]);
        let ca = generate_ca(cluster, "lab", 0, 0, 1).expect("CA");
        let request = NodeKey::generate().and_then(|key| key.csr(cluster));
        let request = request.expect("CSR");
        let signed =
            |valid: &Range<u64>| sign(&ca, cluster, 1, &request, &[], SanFormat::Usual, valid).expect("signed");
        let holds = |certificate: &[u8], at: i64| {
            let (_, certificate) = X509Certificate::from_der(certificate).expect("valid certificate");
            let at = ASN1Time::from_timestamp(at).expect("valid timestamp");
            certificate.validity().is_valid_at(at)
        };
        let far = 253_402_300_000;
        let endless = signed(&ENDLESS);
        assert!(holds(&endless, 0) && holds(&endless, far));
        assert_eq!(expires_ms(&endless), None);
        let year = signed(&(1_000..32_000_000));
        assert!(!holds(&year, 999) && holds(&year, 1_000) && !holds(&year, 32_000_001));
    }

    #[test]
    fn only_our_names_are_read() {
        let cluster = ClusterId([7; 16]);
        assert_eq!(parse_name(&name_of(42, cluster)), Some((42, cluster)));
        for name in ["n1.strowger", "x1.00.strowger", "n1.zz.strowger", "", "n-1.07.strowger"] {
            assert_eq!(parse_name(name), None, "{name}");
        }
    }
}
