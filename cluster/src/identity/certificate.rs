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
pub const NO_EXPIRY: Range<u64> = 0..253_402_300_799;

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

fn certificate_error(error: rcgen::Error) -> IdentityError {
    IdentityError::Certificate(error.to_string())
}

fn set_validity(params: &mut CertificateParams, validity: &Range<u64>) {
    // Clamp to the latest encodable date, in case the system clock is wrong.
    let date = |seconds: u64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds.min(NO_EXPIRY.end));
    params.not_before = date(validity.start);
    params.not_after = date(validity.end);
}

/// The expiry of a certificate (DER) in ms since 1970; `None` if it never expires.
pub fn expires_ms(certificate: &[u8]) -> Option<u64> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let end = u64::try_from(certificate.validity().not_after.timestamp()).ok()?;
    (end < NO_EXPIRY.end).then_some(end * 1_000)
}

/// P-256, because rcgen's default of P-384 makes each TLS handshake many times as expensive.
fn generate_key() -> Result<KeyPair, IdentityError> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(certificate_error)
}

/// Generates a CA that expires `days` after `now_ms`. It is valid from 1970, for clients whose clock is behind.
/// `version` makes its subject unique, because many trust stores hold one certificate per subject.
pub fn generate_ca(cluster: ClusterId, name: &str, version: u64, now_ms: u64, days: u32) -> Result<Ca, IdentityError> {
    let key = generate_key()?;
    let mut params = CertificateParams::default();
    set_validity(&mut params, &(0..now_ms / 1_000 + u64::from(days) * 86_400));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params.distinguished_name.push(DnType::OrganizationName, name);
    params.distinguished_name.push(DnType::CommonName, format!("ca{version}.{cluster}.{SUFFIX}"));
    let certificate = params.self_signed(&key).map_err(certificate_error)?;
    Ok(Ca { certificate: certificate.der().to_vec(), key: key.serialize_der() })
}

/// A node's private key, which is generated locally and never leaves the node.
pub struct NodeKey(KeyPair);

impl NodeKey {
    pub fn generate() -> Result<Self, IdentityError> {
        generate_key().map(Self)
    }

    /// A CSR (DER). The signer ignores the name in it.
    pub fn csr(&self, cluster: ClusterId) -> Result<Vec<u8>, IdentityError> {
        let params = CertificateParams::new(vec![name_of(0, cluster)]).map_err(certificate_error)?;
        Ok(params.serialize_request(&self.0).map_err(certificate_error)?.der().to_vec())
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
    Standard,
    /// Also as `dNSName` entries, because phones that use Mbed TLS before 3.5, such as linphone, match the server
    /// address only against those.
    AlsoAsDnsNames,
}

/// IPv4 addresses as `dNSName` entries. These are non-standard (RFC 9525), and most clients ignore them. But some, such
/// as Firefox, stop matching at the first invalid name, so these must come last. IPv6 addresses are omitted, because
/// more clients reject colons.
fn ipv4_dns_names(addresses: &[String]) -> Result<Vec<SanType>, rcgen::Error> {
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
    csr: &[u8],
    names: &[String],
    san_format: SanFormat,
    validity: &Range<u64>,
) -> Result<Vec<u8>, IdentityError> {
    let csr = CertificateSigningRequestDer::from(csr.to_vec());
    // Parsing also checks the signature, which proves that the sender holds the key.
    let mut csr = CertificateSigningRequestParams::from_der(&csr).map_err(certificate_error)?;
    let all_names: Vec<String> = std::iter::once(name_of(node, cluster)).chain(names.iter().cloned()).collect();
    let mut params = CertificateParams::new(all_names).map_err(certificate_error)?;
    if san_format == SanFormat::AlsoAsDnsNames {
        let dns_names = ipv4_dns_names(names).map_err(certificate_error)?;
        params.subject_alt_names.extend(dns_names);
    }
    set_validity(&mut params, validity);
    params.distinguished_name.push(DnType::CommonName, name_of(node, cluster));
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    // RFC 5280 §4.2.1.1 requires it, and Python 3.13 enforces that.
    params.use_authority_key_identifier_extension = true;
    // Replace everything that the CSR requested, so that a joining node cannot choose its own name or extensions.
    csr.params = params;
    let key = KeyPair::try_from(&PrivatePkcs8KeyDer::from(ca.key.clone())).map_err(certificate_error)?;
    let ca_certificate = CertificateDer::from(ca.certificate.clone());
    let issuer = Issuer::from_ca_cert_der(&ca_certificate, key).map_err(certificate_error)?;
    Ok(csr.signed_by(&issuer).map_err(certificate_error)?.der().to_vec())
}

#[cfg(test)]
mod tests {
    use x509_parser::time::ASN1Time;

    use super::*;

    #[test]
    fn keys_are_p256() {
        assert_eq!(NodeKey::generate().expect("a key").0.algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    }

    #[test]
    fn member_certificates_never_expire() {
        let cluster = ClusterId([7; 16]);
        let ca = generate_ca(cluster, "lab", 0, 0, 1).expect("CA");
        let csr = NodeKey::generate().and_then(|key| key.csr(cluster));
        let csr = csr.expect("CSR");
        let signed =
            |validity: &Range<u64>| sign(&ca, cluster, 1, &csr, &[], SanFormat::Standard, validity).expect("signed");
        let is_valid = |certificate: &[u8], at: i64| {
            let (_, certificate) = X509Certificate::from_der(certificate).expect("valid certificate");
            let at = ASN1Time::from_timestamp(at).expect("valid timestamp");
            certificate.validity().is_valid_at(at)
        };
        let far_future = 253_402_300_000;
        let unexpiring = signed(&NO_EXPIRY);
        assert!(is_valid(&unexpiring, 0) && is_valid(&unexpiring, far_future));
        assert_eq!(expires_ms(&unexpiring), None);
        let year = signed(&(1_000..32_000_000));
        assert!(!is_valid(&year, 999) && is_valid(&year, 1_000) && !is_valid(&year, 32_000_001));
    }

    #[test]
    fn foreign_certificate_names_are_not_parsed() {
        let cluster = ClusterId([7; 16]);
        assert_eq!(parse_name(&name_of(42, cluster)), Some((42, cluster)));
        for name in ["n1.strowger", "x1.00.strowger", "n1.zz.strowger", "", "n-1.07.strowger"] {
            assert_eq!(parse_name(name), None, "{name}");
        }
    }
}
