//! A node's server certificates: one for HTTPS on its own address, and one for SIP over TLS on service addresses.
//!
//! Every node has the cluster CA's key, so it issues them itself. They are valid for a year. They are renewed monthly,
//! and immediately when the system clock is corrected, their names or the CA change, or an operator requests it. Open
//! connections keep their original certificate. Nothing is stored: a node issues new ones at startup, since its address
//! may have changed.
//!
//! Some phones match the server address only against DNS names, so the SIP certificate lists IPv4 addresses as both IP
//! and DNS SANs. The HTTPS certificate does not.
//!
//! For SIP, an operator may configure certificate files instead. They are reloaded when they change.
//!
//! Inter-node traffic uses separate certificates that never expire (`strowger_cluster::identity`).

use std::fmt;
use std::net::IpAddr;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use rustls::SignatureScheme;
use rustls::client::ResolvesClientCert;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use strowger_cluster::identity::{Keyring, SanFormat};
use strowger_model::time::TimeMs;
use x509_parser::prelude::{FromDer, X509Certificate};

use crate::alarms::{NodeAlarms, Severity, wall};
use crate::config::TlsFiles;
use crate::limits;
use crate::operator_error::code;

/// Issues a certificate for the current [`Source::inputs`], valid for the given range of Unix seconds.
type IssueFn = dyn Fn(&str, &Range<u64>) -> Result<CertifiedKey, String> + Send + Sync;

struct Source {
    /// The protocol name used in alarms.
    protocol: &'static str,
    /// Returns the inputs of the next certificate: its names, or the file metadata. A change triggers immediate
    /// renewal.
    inputs: Box<dyn Fn() -> String + Send + Sync>,
    issue: Box<IssueFn>,
    /// A new keyring generation also triggers renewal.
    keyring: Keyring,
    /// Issued by the cluster CA, which third parties rarely trust.
    is_private: bool,
    /// The remedy suggested to the operator when issuing fails.
    next: &'static str,
}

/// The active certificate and its renewal source.
pub struct Certificate {
    source: Source,
    /// The cluster CA, used until the operator's files first load successfully.
    fallback: Option<Source>,
    active: Mutex<ActiveCertificate>,
    /// The public DNS name and the certificate installed for it.
    public: Mutex<Option<(String, Arc<CertifiedKey>)>>,
}

#[derive(Clone, Debug, Default)]
pub struct Certificates {
    /// For HTTPS. Not needed where the API is served on loopback only.
    pub https: Option<Arc<Certificate>>,
    /// For the service addresses: SIP over TLS, secure WebSockets and `[web]`.
    pub sip: Option<Arc<Certificate>>,
}

struct ActiveCertificate {
    key: Arc<CertifiedKey>,
    inputs: String,
    generation: u64,
    issued_at: TimeMs,
    expires_at: TimeMs,
    is_private: bool,
}

impl fmt::Debug for Certificate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Certificate {{ ends: {:?} }}", self.expires_at())
    }
}

impl ResolvesServerCert for Certificate {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let Some((name, key)) = &*self.public.lock()
            && hello.server_name().is_some_and(|sni| sni.eq_ignore_ascii_case(name))
        {
            return Some(Arc::clone(key));
        }
        self.refresh_names();
        Some(Arc::clone(&self.active.lock().key))
    }
}

/// Some carriers and PBXs request a client certificate. A certificate from the cluster CA is presented only to servers
/// that list that CA as acceptable, because others would abort the handshake.
impl ResolvesClientCert for Certificate {
    fn resolve(&self, authorities: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.refresh_names();
        let active = self.active.lock();
        let is_trusted = || authorities.iter().any(|name| is_issuer(&active.key, name));
        let should_present = !active.is_private || is_trusted();
        should_present.then(|| Arc::clone(&active.key))
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl Certificate {
    /// Creates the HTTPS certificate for a node that listens on `addresses`.
    pub fn for_https(keyring: impl Into<Keyring>, addresses: &[IpAddr]) -> Result<Arc<Self>, String> {
        let names: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        let names = names.join(" ");
        let keyring: Keyring = keyring.into();
        let source = Source {
            protocol: "HTTPS",
            inputs: Box::new(move || names.clone()),
            issue: cluster_issuer(keyring.clone(), SanFormat::Standard),
            keyring,
            is_private: true,
            next: "restart this node when it has no calls",
        };
        Self::new(source, wall()).map(Arc::new)
    }

    /// Creates the certificate for SIP over TLS and secure WebSockets. `names` returns the space-separated addresses
    /// and host names that phones use to reach the PBX. Falls back to the cluster CA until the files in `tls` are
    /// usable.
    pub fn for_sip(
        keyring: impl Into<Keyring>,
        names: impl Fn() -> String + Send + Sync + 'static,
        tls: Option<TlsFiles>,
    ) -> Result<Arc<Self>, String> {
        const PROTOCOL: &str = "SIP over TLS";
        let keyring: Keyring = keyring.into();
        let ca_source = Source {
            protocol: PROTOCOL,
            inputs: Box::new(names),
            issue: cluster_issuer(keyring.clone(), SanFormat::AlsoAsDnsNames),
            keyring: keyring.clone(),
            is_private: true,
            next: "restart this node when it has no calls",
        };
        let Some(tls) = tls else {
            return Self::new(ca_source, wall()).map(Arc::new);
        };
        let files = tls.clone();
        let file_source = Source {
            protocol: PROTOCOL,
            inputs: Box::new(move || files_version(&files)),
            issue: Box::new(move |_, _| load_files(&tls)),
            keyring,
            is_private: false,
            next: "check the files set under [tls] in the node file",
        };
        // If the files fail to load, start with the cluster CA. The first periodic check retries the files and reports
        // the error.
        let active = obtain(&file_source, wall()).or_else(|_| obtain(&ca_source, wall()))?;
        Ok(Arc::new(Self {
            source: file_source,
            fallback: Some(ca_source),
            active: Mutex::new(active),
            public: Mutex::default(),
        }))
    }

    fn new(source: Source, now: TimeMs) -> Result<Self, String> {
        let active = Mutex::new(obtain(&source, now)?);
        Ok(Self { source, fallback: None, active, public: Mutex::default() })
    }

    /// Sets the certificate for clients that request the public DNS name by SNI. Others are unaffected.
    pub fn set_public(&self, public: Option<(String, Arc<CertifiedKey>)>) {
        *self.public.lock() = public;
    }

    pub fn expires_at(&self) -> TimeMs {
        self.active.lock().expires_at
    }

    /// Runs the renewal loop. A failed renewal raises an alarm and is retried.
    pub async fn run_renewal(self: Arc<Self>, alarms: NodeAlarms) {
        let keyring = &self.source.keyring;
        let mut generation = keyring.generation();
        loop {
            let _ = tokio::time::timeout(limits::CERTIFICATE_CHECK_INTERVAL, keyring.changed_since(generation)).await;
            generation = keyring.generation();
            self.check(wall(), &alarms);
        }
    }

    fn check(&self, now: TimeMs, alarms: &NodeAlarms) {
        let protocol = self.source.protocol;
        if let Err(reason) = self.renew(now) {
            let action = if self.source.is_private { "renewed" } else { "loaded" };
            return self.raise_alarm(now, alarms, &format!("cannot be {action}: {reason}"));
        }
        if self.expires_at().since(now) < limits::CERTIFICATE_EXPIRY_WARNING_MS {
            self.raise_alarm(now, alarms, "has not been renewed yet");
        } else {
            alarms.clear(code::CERTIFICATE, protocol);
        }
    }

    /// Renews the certificate if it is due.
    fn renew(&self, now: TimeMs) -> Result<(), String> {
        let is_private = self.active.lock().is_private;
        if let Some(fallback) = self.fallback.as_ref().filter(|_| is_private) {
            self.renew_from(fallback, now)?;
        }
        self.renew_from(&self.source, now)
    }

    fn renew_from(&self, source: &Source, now: TimeMs) -> Result<(), String> {
        if self.needs_renewal(source, now) {
            let active = obtain(source, now)?;
            let until = active.expires_at;
            *self.active.lock() = active;
            let protocol = self.source.protocol;
            tracing::info!(%until, "loaded a new certificate for {protocol}");
        }
        Ok(())
    }

    /// Reissues the certificate if its names have changed. This runs for each connection, because a phone that connects
    /// by a newly added name would reject a certificate without it. Operator-supplied files are left to the periodic
    /// check, since reading them could block.
    fn refresh_names(&self) {
        if self.source.is_private {
            // On failure the active certificate stays in use, and the next check reports the error.
            let _ = self.renew(wall());
        }
    }

    fn needs_renewal(&self, source: &Source, now: TimeMs) -> bool {
        let inputs = (source.inputs)();
        let active = self.active.lock();
        let clock_went_back = active.issued_at.since(now) >= limits::CERTIFICATE_BACKDATE_MS / 2;
        let is_old = now.since(active.issued_at) >= limits::CERTIFICATE_RENEWAL_MS;
        is_old || clock_went_back || active.inputs != inputs || active.generation != source.keyring.generation()
    }

    fn raise_alarm(&self, now: TimeMs, alarms: &NodeAlarms, reason: &str) {
        let (expires_at, protocol) = (self.expires_at(), self.source.protocol);
        let severity =
            if expires_at.since(now) < limits::CERTIFICATE_RENEWAL_MS { Severity::Critical } else { Severity::Warning };
        let what = format!("the certificate for {protocol} {reason}; the one in use expires {expires_at}");
        let next = self.source.next;
        alarms.raise(code::CERTIFICATE, protocol, severity, what, next);
    }
}

fn obtain(source: &Source, now: TimeMs) -> Result<ActiveCertificate, String> {
    // Backdated for clients whose clock is slow.
    let from = now.before(limits::CERTIFICATE_BACKDATE_MS);
    let expires_at = now.plus(limits::CERTIFICATE_VALID_MS);
    let inputs = (source.inputs)();
    let generation = source.keyring.generation();
    let key = (source.issue)(&inputs, &(from.0 / 1_000..expires_at.0 / 1_000))?;
    Ok(ActiveCertificate {
        expires_at: expiry(&key)?,
        key: Arc::new(key),
        inputs,
        generation,
        issued_at: now,
        is_private: source.is_private,
    })
}

/// Whether `name` (DER) is the certificate's issuer.
fn is_issuer(key: &CertifiedKey, name: &[u8]) -> bool {
    let leaf = key.cert.first();
    let leaf = leaf.map(|leaf| X509Certificate::from_der(leaf.as_ref()));
    let leaf = leaf.and_then(Result::ok);
    leaf.is_some_and(|(_, leaf)| leaf.issuer().as_raw() == name)
}

fn expiry(key: &CertifiedKey) -> Result<TimeMs, String> {
    let leaf = key.cert.first().ok_or("no certificate found")?;
    let (_, leaf) = X509Certificate::from_der(leaf.as_ref()).map_err(|error| error.to_string())?;
    let expires_at = u64::try_from(leaf.validity().not_after.timestamp()).unwrap_or_default();
    Ok(TimeMs(expires_at.saturating_mul(1_000)))
}

/// Returns an issuer that signs certificates for space-separated names with the cluster CA.
fn cluster_issuer(keyring: Keyring, san_format: SanFormat) -> Box<IssueFn> {
    Box::new(move |names, valid| {
        let names: Vec<String> = names.split(' ').map(ToOwned::to_owned).collect();
        let names: Vec<String> = names.into_iter().filter(|name| !name.is_empty()).collect();
        let identity = keyring.identity();
        let issued = identity.issue_server_certificate(&names, san_format, valid);
        let (certificate, key) = issued.map_err(|error| error.to_string())?;
        let chain = [certificate, identity.ca_certificate().to_vec()];
        let key = PrivatePkcs8KeyDer::from(key).into();
        certified_key(chain.map(Into::into).to_vec(), key)
    })
}

fn load_files(files: &TlsFiles) -> Result<CertifiedKey, String> {
    let with_path = |file: &std::path::Path, reason: String| format!("{}: {reason}", file.display());
    let read = |file: &std::path::Path| {
        let length = std::fs::metadata(file).map(|metadata| metadata.len());
        match length {
            Ok(length) if length > limits::CERTIFICATE_BYTES_MAX => Err(with_path(file, "file too large".to_owned())),
            Ok(_) => std::fs::read(file).map_err(|error| with_path(file, error.to_string())),
            Err(error) => Err(with_path(file, error.to_string())),
        }
    };
    let (chain, key) = (read(&files.certificate)?, read(&files.key)?);
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&chain).collect();
    let chain = chain.map_err(|error| with_path(&files.certificate, error.to_string()))?;
    if chain.is_empty() {
        return Err(with_path(&files.certificate, "no certificate found".to_owned()));
    }
    let key = PrivateKeyDer::from_pem_slice(&key);
    let key = key.map_err(|error| with_path(&files.key, error.to_string()))?;
    certified_key(chain, key)
}

/// A string that changes whenever the files do.
fn files_version(files: &TlsFiles) -> String {
    let times = [&files.certificate, &files.key].map(|file| {
        let metadata = std::fs::metadata(file);
        metadata.map(|metadata| (metadata.len(), metadata.modified().ok())).ok()
    });
    format!("{times:?}")
}

fn certified_key(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<CertifiedKey, String> {
    let provider = strowger_types::tls_provider!();
    CertifiedKey::from_der(chain, key, &provider).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use rustls::RootCertStore;
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier;
    use rustls_pki_types::{ServerName, UnixTime};
    use strowger_cluster::identity::{self, Identity};
    use x509_parser::extensions::GeneralName;

    use super::*;

    const DAY_MS: u64 = 86_400_000;

    /// Returns a certificate issued on day 1,000, and a flag that makes renewals fail.
    fn certificate() -> (Certificate, Arc<AtomicBool>) {
        let keyring = Keyring::from(identity());
        let issue = cluster_issuer(keyring.clone(), SanFormat::Standard);
        let fails = Arc::new(AtomicBool::new(false));
        let is_failing = Arc::clone(&fails);
        let fallible_issue = move |names: &str, valid: &Range<u64>| {
            if is_failing.load(Ordering::Relaxed) {
                return Err("no randomness".to_owned());
            }
            issue(names, valid)
        };
        let source = Source {
            protocol: "HTTPS",
            inputs: Box::new(String::new),
            issue: Box::new(fallible_issue),
            keyring,
            is_private: true,
            next: "wait",
        };
        let certificate = Certificate::new(source, TimeMs(1_000 * DAY_MS));
        (certificate.expect("certificate is issued"), fails)
    }

    fn key(certificate: &Certificate) -> Arc<CertifiedKey> {
        Arc::clone(&certificate.active.lock().key)
    }

    #[test]
    fn renews_monthly_and_after_backward_clock_step() {
        let (certificate, _) = certificate();
        let alarms = NodeAlarms::default();
        let first = key(&certificate);
        certificate.check(TimeMs(1_029 * DAY_MS), &alarms);
        certificate.check(TimeMs(1_000 * DAY_MS - 3_600_000), &alarms);
        assert!(Arc::ptr_eq(&first, &key(&certificate)), "too early");
        certificate.check(TimeMs(1_030 * DAY_MS), &alarms);
        let second = key(&certificate);
        assert!(!Arc::ptr_eq(&first, &second));
        assert_eq!(certificate.expires_at(), TimeMs((1_030 + 365) * DAY_MS));
        certificate.check(TimeMs(900 * DAY_MS), &alarms);
        assert_eq!(certificate.expires_at(), TimeMs((900 + 365) * DAY_MS));
        assert!(alarms.list().is_empty());
    }

    #[test]
    fn failed_renewal_raises_alarm_before_expiry() {
        let (certificate, fails) = certificate();
        let alarms = NodeAlarms::default();
        let severity = || alarms.list().first().map(|alarm| alarm.severity);
        fails.store(true, Ordering::Relaxed);
        certificate.check(TimeMs(1_030 * DAY_MS), &alarms);
        assert_eq!(severity(), Some(Severity::Warning));
        certificate.check(TimeMs(1_340 * DAY_MS), &alarms);
        assert_eq!(severity(), Some(Severity::Critical));
        fails.store(false, Ordering::Relaxed);
        certificate.check(TimeMs(1_340 * DAY_MS), &alarms);
        assert_eq!(severity(), None);
    }

    fn names(certificate: &Certificate) -> String {
        let key = key(certificate);
        let (_, leaf) = X509Certificate::from_der(key.cert[0].as_ref()).expect("a certificate");
        let names = leaf.subject_alternative_name().expect("valid SAN extension").expect("SAN extension is present");
        format!("{:?}", names.value.general_names)
    }

    fn identity() -> Identity {
        identity::new("lab", 1, ([127, 0, 0, 1], 7_400).into()).expect("identity is created")
    }

    #[test]
    fn new_host_name_is_added_to_certificate() {
        let configured = Arc::new(Mutex::new("192.0.2.10".to_owned()));
        let shared = Arc::clone(&configured);
        let certificate = Certificate::for_sip(identity(), move || shared.lock().clone(), None);
        let certificate = certificate.expect("certificate is issued");
        assert!(!names(&certificate).contains("pbx.example"));
        configured.lock().push_str(" pbx.example");
        certificate.check(wall(), &NodeAlarms::default());
        assert!(names(&certificate).contains("pbx.example"));
    }

    #[test]
    fn sip_certificate_lists_ipv4_addresses_as_dns_sans() {
        let cluster = identity();
        let host = cluster.certificate_name();
        let names = || "192.0.2.10 2001:db8::10 pbx.example".to_owned();
        let sip = Certificate::for_sip(cluster.clone(), names, None).expect("certificate is issued");
        assert_eq!(
            host_names(&sip),
            [&*host, "pbx.example", "192.0.2.10"],
            "addresses come last, because some clients ignore later names"
        );
        for server in ["192.0.2.10", "2001:db8::10", "pbx.example"] {
            assert!(verifies(&cluster, &sip, server), "{server}");
        }
        assert!(!verifies(&cluster, &sip, "192.0.2.11"));
        let https = Certificate::for_https(cluster, &[IpAddr::from([192, 0, 2, 10])]).expect("certificate is issued");
        assert_eq!(host_names(&https), [&*host]);
    }

    /// The DNS SANs of the active certificate, in order.
    fn host_names(certificate: &Certificate) -> Vec<String> {
        let key = key(certificate);
        let (_, leaf) = X509Certificate::from_der(key.cert[0].as_ref()).expect("a certificate");
        let names = leaf.subject_alternative_name().expect("valid SAN extension").expect("SAN extension is present");
        let names = names.value.general_names.iter();
        let hosts = names.filter_map(|name| match name {
            GeneralName::DNSName(host) => Some((*host).to_owned()),
            _ => None,
        });
        hosts.collect()
    }

    /// Whether a rustls client that trusts `authority` accepts the certificate for `server`.
    fn verifies(authority: &Identity, certificate: &Certificate, server: &str) -> bool {
        let mut roots = RootCertStore::empty();
        let authority = authority.ca_certificate().to_vec();
        roots.add(authority.into()).expect("valid CA certificate");
        let provider = Arc::new(strowger_types::tls_provider!());
        let verifier = WebPkiServerVerifier::builder_with_provider(roots.into(), provider);
        let verifier = verifier.build().expect("non-empty root store");
        let server = ServerName::try_from(server).expect("a name");
        let presented = key(certificate);
        verifier.verify_server_cert(&presented.cert[0], &presented.cert[1..], &server, &[], UnixTime::now()).is_ok()
    }

    #[test]
    fn handshake_picks_up_new_name_immediately() {
        let cluster = identity();
        let authority = cluster.ca_certificate().to_vec();
        let (_, authority) = X509Certificate::from_der(&authority).expect("a certificate");
        let configured = Arc::new(Mutex::new(String::new()));
        let shared = Arc::clone(&configured);
        let certificate = Certificate::for_sip(cluster, move || shared.lock().clone(), None);
        let certificate = certificate.expect("certificate is issued");
        configured.lock().push_str("pbx.example");
        let trusted = [authority.subject().as_raw()];
        let presented = ResolvesClientCert::resolve(&*certificate, &trusted, &[]);
        assert!(presented.is_some_and(|presented| Arc::ptr_eq(&presented, &key(&certificate))));
        assert!(names(&certificate).contains("pbx.example"));
    }

    #[test]
    fn client_certificate_is_presented_only_if_ca_is_accepted() {
        let cluster = identity();
        let authority = cluster.ca_certificate().to_vec();
        let (_, authority) = X509Certificate::from_der(&authority).expect("a certificate");
        let certificate = Certificate::for_sip(cluster, String::new, None).expect("certificate is issued");
        let is_presented =
            |authorities: &[&[u8]]| ResolvesClientCert::resolve(&*certificate, authorities, &[]).is_some();
        assert!(is_presented(&[b"another", authority.subject().as_raw()]));
        assert!(!is_presented(&[b"another"]) && !is_presented(&[]));
    }

    #[test]
    fn operator_certificate_is_served_once_files_are_valid() {
        let dir = tempfile::tempdir().expect("temp dir");
        let tls = TlsFiles { certificate: dir.path().join("sip.pem"), key: dir.path().join("sip.key") };
        let write = |name: &str, cluster: &Identity| {
            let valid = 0..wall().0 / 1_000 + 90 * 86_400;
            let (leaf, key) = cluster
                .issue_server_certificate(&[name.to_owned()], SanFormat::Standard, &valid)
                .expect("certificate is issued");
            std::fs::write(&tls.certificate, crate::bootstrap::pem(&leaf)).expect("written");
            let key = crate::bootstrap::pem(&key).replace("CERTIFICATE", "PRIVATE KEY");
            std::fs::write(&tls.key, key).expect("written");
        };
        let configured = || "192.0.2.10".to_owned();
        let certificate = Certificate::for_sip(identity(), configured, Some(tls.clone()));
        let certificate = certificate.expect("falls back to the cluster CA");
        let alarms = NodeAlarms::default();
        certificate.check(wall(), &alarms);
        let raised = alarms.list();
        assert!(raised[0].what.contains("sip.pem"), "{raised:?}");
        write("pbx.example", &identity());
        certificate.check(wall(), &alarms);
        assert!(names(&certificate).contains("pbx.example"));
        assert!(alarms.list().is_empty());
        certificate.check(wall().plus(80 * DAY_MS), &alarms);
        let raised = alarms.list();
        assert!(raised[0].what.contains("has not been renewed yet"), "{raised:?}");
    }
}
