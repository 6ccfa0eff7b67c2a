//! Making and reading certificates (X.509, RFC 5280).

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

/// The validity of a certificate without an end, in seconds since 1970: to the last second of the
/// year 9999, as RFC 5280 §4.1.2.5 has it. It holds for every clock.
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

/// The hash with which a join token pins the authority.
pub fn fingerprint(bytes: &[u8]) -> [u8; 32] {
    *blake3::hash(bytes).as_bytes()
}

fn failed(error: rcgen::Error) -> IdentityError {
    IdentityError::Certificate(error.to_string())
}

fn set_validity(params: &mut CertificateParams, valid: &Range<u64>) {
    // No date is later, whatever the machine's clock says.
    let date = |seconds: u64| rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(seconds.min(ENDLESS.end));
    params.not_before = date(valid.start);
    params.not_after = date(valid.end);
}

/// The end of a certificate (DER) in ms since 1970; `None` if it has none.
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

/// A key that a node makes for itself; it never leaves the node.
pub struct NodeKey(KeyPair);

impl NodeKey {
    pub fn generate() -> Result<Self, IdentityError> {
        KeyPair::generate().map(Self).map_err(failed)
    }

    /// A signing request (DER). The signer ignores the name in it and chooses another.
    pub fn csr(&self, cluster: ClusterId) -> Result<Vec<u8>, IdentityError> {
        let params = CertificateParams::new(vec![name_of(0, cluster)]).map_err(failed)?;
        Ok(params.serialize_request(&self.0).map_err(failed)?.der().to_vec())
    }

    /// The key, PKCS #8 DER.
    pub fn into_der(self) -> Vec<u8> {
        self.0.serialize_der()
    }
}

/// The form in which a certificate names IPv4 addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SanFormat {
    /// As addresses (RFC 5280 §4.2.1.6).
    Usual,
    /// The same, and once more as if they were host names. Some phones compare the address of their server
    /// with nothing else: those with Mbed TLS before 3.5, such as linphone.
    AlsoAsNames,
}

/// IPv4 addresses as host names. By the standards no certificate has such names (RFC 9525), and other clients pass
/// over them. But some, such as Firefox, end their search at the first name that cannot be one. So these come last,
/// behind all that anybody may look for. More programs refuse colons, so that IPv6 addresses are left out.
fn as_names(addresses: &[String]) -> Result<Vec<SanType>, rcgen::Error> {
    let addresses = addresses.iter();
    let addresses = addresses.filter(|address| address.parse::<Ipv4Addr>().is_ok());
    addresses.map(|address| Ok(SanType::DnsName(address.as_str().try_into()?))).collect()
}

/// Signs `request` (DER) for `node`, whose clients may also use these addresses and host names. Only
/// the public key is taken from the request. The validity is in seconds since 1970.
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
        let ca = generate_ca(cluster, "lab", 0, 0, 1).expect("made");
        let request = NodeKey::generate().and_then(|key| key.csr(cluster));
        let request = request.expect("made");
        let signed =
            |valid: &Range<u64>| sign(&ca, cluster, 1, &request, &[], SanFormat::Usual, valid).expect("signed");
        let holds = |certificate: &[u8], at: i64| {
            let (_, certificate) = X509Certificate::from_der(certificate).expect("ours");
            let at = ASN1Time::from_timestamp(at).expect("a time");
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
