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
use crate::fault::code;
use crate::limits;

/// Issues a certificate for the current [`Source::inputs`], valid for the given range of Unix seconds.
type Make = dyn Fn(&str, &Range<u64>) -> Result<CertifiedKey, String> + Send + Sync;

struct Source {
    /// The protocol name used in alarms.
    protocol: &'static str,
    /// Returns the inputs of the next certificate: its names, or the file metadata. A change triggers immediate
    /// renewal.
    now: Box<dyn Fn() -> String + Send + Sync>,
    make: Box<Make>,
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
    served: Mutex<Served>,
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

struct Served {
    key: Arc<CertifiedKey>,
    made_of: String,
    generation: u64,
    made: TimeMs,
    ends: TimeMs,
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
        self.follow_names();
        Some(Arc::clone(&self.served.lock().key))
    }
}

/// Some carriers and PBXs request a client certificate. A certificate from the cluster CA is presented only to servers
/// that list that CA as acceptable, because others would abort the handshake.
impl ResolvesClientCert for Certificate {
    fn resolve(&self, authorities: &[&[u8]], _schemes: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        self.follow_names();
        let served = self.served.lock();
        let is_known = || authorities.iter().any(|name| is_issuer(&served.key, name));
        let is_shown = !served.is_private || is_known();
        is_shown.then(|| Arc::clone(&served.key))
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
            now: Box::new(move || names.clone()),
            make: by_cluster(keyring.clone(), SanFormat::Usual),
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
        let ours = Source {
            protocol: PROTOCOL,
            now: Box::new(names),
            make: by_cluster(keyring.clone(), SanFormat::AlsoAsNames),
            keyring: keyring.clone(),
            is_private: true,
            next: "restart this node when it has no calls",
        };
        let Some(tls) = tls else {
            return Self::new(ours, wall()).map(Arc::new);
        };
        let changed = tls.clone();
        let theirs = Source {
            protocol: PROTOCOL,
            now: Box::new(move || state_of(&changed)),
            make: Box::new(move |_, _| read(&tls)),
            keyring,
            is_private: false,
            next: "check the files set under [tls] in the node file",
        };
        // The first check finds that the fallback's inputs differ, and reports why the files failed to load.
        let served = serve(&theirs, wall()).or_else(|_| serve(&ours, wall()))?;
        Ok(Arc::new(Self {
            source: theirs,
            fallback: Some(ours),
            served: Mutex::new(served),
            public: Mutex::default(),
        }))
    }

    fn new(source: Source, now: TimeMs) -> Result<Self, String> {
        let served = Mutex::new(serve(&source, now)?);
        Ok(Self { source, fallback: None, served, public: Mutex::default() })
    }

    /// Sets the certificate for clients that request the public DNS name by SNI. Others are unaffected.
    pub fn set_public(&self, public: Option<(String, Arc<CertifiedKey>)>) {
        *self.public.lock() = public;
    }

    pub fn expires_at(&self) -> TimeMs {
        self.served.lock().ends
    }

    /// Runs the renewal loop. A failed renewal raises an alarm and is retried.
    pub async fn run_renewal(self: Arc<Self>, conditions: NodeAlarms) {
        let keyring = &self.source.keyring;
        let mut generation = keyring.generation();
        loop {
            let _ = tokio::time::timeout(limits::CERTIFICATE_LOOK, keyring.changed_since(generation)).await;
            generation = keyring.generation();
            self.look(wall(), &conditions);
        }
    }

    fn look(&self, now: TimeMs, conditions: &NodeAlarms) {
        let protocol = self.source.protocol;
        if let Err(why) = self.renew(now) {
            let action = if self.source.is_private { "renewed" } else { "loaded" };
            return self.tell(now, conditions, &format!("cannot be {action}: {why}"));
        }
        if self.expires_at().since(now) < limits::CERTIFICATE_ENDS_MS {
            self.tell(now, conditions, "has not been renewed yet");
        } else {
            conditions.clear(code::CERTIFICATE, protocol);
        }
    }

    /// Renews the certificate if it is due.
    fn renew(&self, now: TimeMs) -> Result<(), String> {
        let is_private = self.served.lock().is_private;
        if let Some(fallback) = self.fallback.as_ref().filter(|_| is_private) {
            self.renew_from(fallback, now)?;
        }
        self.renew_from(&self.source, now)
    }

    fn renew_from(&self, source: &Source, now: TimeMs) -> Result<(), String> {
        if self.is_to_be_replaced(source, now) {
            let served = serve(source, now)?;
            let until = served.ends;
            *self.served.lock() = served;
            let protocol = self.source.protocol;
            tracing::info!(%until, "loaded a new certificate for {protocol}");
        }
        Ok(())
    }

    /// Called for each connection, because a phone that connects by a newly added name would reject a certificate
    /// without it. Files are left to the periodic check, since reading them could block.
    fn follow_names(&self) {
        if self.source.is_private {
            // On failure the active certificate stays in use, and the next check reports the error.
            let _ = self.renew(wall());
        }
    }

    fn is_to_be_replaced(&self, source: &Source, now: TimeMs) -> bool {
        let made_of = (source.now)();
        let served = self.served.lock();
        let was_set_back = served.made.since(now) >= limits::CERTIFICATE_BEFORE_MS / 2;
        let is_old = now.since(served.made) >= limits::CERTIFICATE_RENEWAL_MS;
        is_old || was_set_back || served.made_of != made_of || served.generation != source.keyring.generation()
    }

    fn tell(&self, now: TimeMs, conditions: &NodeAlarms, why: &str) {
        let (ends, protocol) = (self.expires_at(), self.source.protocol);
        let severity =
            if ends.since(now) < limits::CERTIFICATE_RENEWAL_MS { Severity::Critical } else { Severity::Warning };
        let what = format!("the certificate for {protocol} {why}; the one in use expires {ends}");
        let next = self.source.next;
        conditions.raise(code::CERTIFICATE, protocol, severity, what, next);
    }
}

fn serve(source: &Source, now: TimeMs) -> Result<Served, String> {
    // Backdated for clients whose clock is slow.
    let from = now.before(limits::CERTIFICATE_BEFORE_MS);
    let ends = now.plus(limits::CERTIFICATE_VALID_MS);
    let made_of = (source.now)();
    let generation = source.keyring.generation();
    let key = (source.make)(&made_of, &(from.0 / 1_000..ends.0 / 1_000))?;
    Ok(Served {
        ends: end_of(&key)?,
        key: Arc::new(key),
        made_of,
        generation,
        made: now,
        is_private: source.is_private,
    })
}

/// Whether `name` (DER) is the certificate's issuer.
fn is_issuer(key: &CertifiedKey, name: &[u8]) -> bool {
    let own = key.cert.first();
    let own = own.map(|own| X509Certificate::from_der(own.as_ref()));
    let own = own.and_then(Result::ok);
    own.is_some_and(|(_, own)| own.issuer().as_raw() == name)
}

fn end_of(key: &CertifiedKey) -> Result<TimeMs, String> {
    let own = key.cert.first().ok_or("no certificate found")?;
    let (_, own) = X509Certificate::from_der(own.as_ref()).map_err(|error| error.to_string())?;
    let ends = u64::try_from(own.validity().not_after.timestamp()).unwrap_or_default();
    Ok(TimeMs(ends.saturating_mul(1_000)))
}

/// Returns an issuer that signs certificates for space-separated names with the cluster CA.
fn by_cluster(keyring: Keyring, addresses: SanFormat) -> Box<Make> {
    Box::new(move |names, valid| {
        let names: Vec<String> = names.split(' ').map(ToOwned::to_owned).collect();
        let names: Vec<String> = names.into_iter().filter(|name| !name.is_empty()).collect();
        let identity = keyring.identity();
        let made = identity.issue_server_certificate(&names, addresses, valid);
        let (certificate, key) = made.map_err(|error| error.to_string())?;
        let chain = [certificate, identity.ca_certificate().to_vec()];
        let key = PrivatePkcs8KeyDer::from(key).into();
        certified(chain.map(Into::into).to_vec(), key)
    })
}

fn read(files: &TlsFiles) -> Result<CertifiedKey, String> {
    let named = |file: &std::path::Path, why: String| format!("{}: {why}", file.display());
    let text = |file: &std::path::Path| {
        let length = std::fs::metadata(file).map(|about| about.len());
        match length {
            Ok(length) if length > limits::CERTIFICATE_BYTES_MAX => Err(named(file, "file too large".to_owned())),
            Ok(_) => std::fs::read(file).map_err(|error| named(file, error.to_string())),
            Err(error) => Err(named(file, error.to_string())),
        }
    };
    let (chain, key) = (text(&files.certificate)?, text(&files.key)?);
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&chain).collect();
    let chain = chain.map_err(|error| named(&files.certificate, error.to_string()))?;
    if chain.is_empty() {
        return Err(named(&files.certificate, "no certificate found".to_owned()));
    }
    let key = PrivateKeyDer::from_pem_slice(&key);
    let key = key.map_err(|error| named(&files.key, error.to_string()))?;
    certified(chain, key)
}

/// A string that changes whenever the files do.
fn state_of(files: &TlsFiles) -> String {
    let times = [&files.certificate, &files.key].map(|file| {
        let about = std::fs::metadata(file);
        about.map(|about| (about.len(), about.modified().ok())).ok()
    });
    format!("{times:?}")
}

fn certified(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<CertifiedKey, String> {
    let provider = rustls::crypto::ring::default_provider();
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
        let made = by_cluster(keyring.clone(), SanFormat::Usual);
        let fails = Arc::new(AtomicBool::new(false));
        let is_failing = Arc::clone(&fails);
        let make = move |names: &str, valid: &Range<u64>| {
            if is_failing.load(Ordering::Relaxed) {
                return Err("no randomness".to_owned());
            }
            made(names, valid)
        };
        let source = Source {
            protocol: "HTTPS",
            now: Box::new(String::new),
            make: Box::new(make),
            keyring,
            is_private: true,
            next: "wait",
        };
        let made = Certificate::new(source, TimeMs(1_000 * DAY_MS));
        (made.expect("certificate is issued"), fails)
    }

    fn key(certificate: &Certificate) -> Arc<CertifiedKey> {
        Arc::clone(&certificate.served.lock().key)
    }

    #[test]
    fn replaced_monthly_and_when_the_clock_was_set_back() {
        let (certificate, _) = certificate();
        let conditions = NodeAlarms::default();
        let first = key(&certificate);
        certificate.look(TimeMs(1_029 * DAY_MS), &conditions);
        certificate.look(TimeMs(1_000 * DAY_MS - 3_600_000), &conditions);
        assert!(Arc::ptr_eq(&first, &key(&certificate)), "too early");
        certificate.look(TimeMs(1_030 * DAY_MS), &conditions);
        let second = key(&certificate);
        assert!(!Arc::ptr_eq(&first, &second));
        assert_eq!(certificate.expires_at(), TimeMs((1_030 + 365) * DAY_MS));
        certificate.look(TimeMs(900 * DAY_MS), &conditions);
        assert_eq!(certificate.expires_at(), TimeMs((900 + 365) * DAY_MS));
        assert!(conditions.list().is_empty());
    }

    #[test]
    fn failed_renewal_is_an_alarm_long_before_the_end() {
        let (certificate, fails) = certificate();
        let conditions = NodeAlarms::default();
        let severity = || conditions.list().first().map(|one| one.severity);
        fails.store(true, Ordering::Relaxed);
        certificate.look(TimeMs(1_030 * DAY_MS), &conditions);
        assert_eq!(severity(), Some(Severity::Warning));
        certificate.look(TimeMs(1_340 * DAY_MS), &conditions);
        assert_eq!(severity(), Some(Severity::Critical));
        fails.store(false, Ordering::Relaxed);
        certificate.look(TimeMs(1_340 * DAY_MS), &conditions);
        assert_eq!(severity(), None);
    }

    fn names(certificate: &Certificate) -> String {
        let key = key(certificate);
        let (_, own) = X509Certificate::from_der(key.cert[0].as_ref()).expect("a certificate");
        let names = own.subject_alternative_name().expect("valid SAN extension").expect("SAN extension is present");
        format!("{:?}", names.value.general_names)
    }

    fn identity() -> Identity {
        identity::new("lab", 1, ([127, 0, 0, 1], 7_400).into()).expect("identity is created")
    }

    #[test]
    fn a_new_name_of_the_exchange_gets_into_its_certificate() {
        let known = Arc::new(Mutex::new("192.0.2.10".to_owned()));
        let read = Arc::clone(&known);
        let certificate = Certificate::for_sip(identity(), move || read.lock().clone(), None);
        let certificate = certificate.expect("certificate is issued");
        assert!(!names(&certificate).contains("pbx.example"));
        known.lock().push_str(" pbx.example");
        certificate.look(wall(), &NodeAlarms::default());
        assert!(names(&certificate).contains("pbx.example"));
    }

    #[test]
    fn phones_find_addresses_among_the_host_names_too() {
        let ours = identity();
        let host = ours.certificate_name();
        let known = || "192.0.2.10 2001:db8::10 pbx.example".to_owned();
        let phones = Certificate::for_sip(ours.clone(), known, None).expect("certificate is issued");
        assert_eq!(
            host_names(&phones),
            [&*host, "pbx.example", "192.0.2.10"],
            "addresses come last, because some clients ignore later names"
        );
        for server in ["192.0.2.10", "2001:db8::10", "pbx.example"] {
            assert!(is_proved(&ours, &phones, server), "{server}");
        }
        assert!(!is_proved(&ours, &phones, "192.0.2.11"));
        let programs = Certificate::for_https(ours, &[IpAddr::from([192, 0, 2, 10])]).expect("certificate is issued");
        assert_eq!(host_names(&programs), [&*host]);
    }

    /// The DNS SANs of the active certificate, in order.
    fn host_names(certificate: &Certificate) -> Vec<String> {
        let key = key(certificate);
        let (_, own) = X509Certificate::from_der(key.cert[0].as_ref()).expect("a certificate");
        let names = own.subject_alternative_name().expect("valid SAN extension").expect("SAN extension is present");
        let names = names.value.general_names.iter();
        let hosts = names.filter_map(|name| match name {
            GeneralName::DNSName(host) => Some((*host).to_owned()),
            _ => None,
        });
        hosts.collect()
    }

    /// Whether a rustls client that trusts `authority` accepts the certificate for `server`.
    fn is_proved(authority: &Identity, certificate: &Certificate, server: &str) -> bool {
        let mut roots = RootCertStore::empty();
        let authority = authority.ca_certificate().to_vec();
        roots.add(authority.into()).expect("valid CA certificate");
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let judge = WebPkiServerVerifier::builder_with_provider(roots.into(), provider);
        let judge = judge.build().expect("non-empty root store");
        let server = ServerName::try_from(server).expect("a name");
        let shown = key(certificate);
        judge.verify_server_cert(&shown.cert[0], &shown.cert[1..], &server, &[], UnixTime::now()).is_ok()
    }

    #[test]
    fn a_connection_need_not_wait_for_a_new_name() {
        let ours = identity();
        let authority = ours.ca_certificate().to_vec();
        let (_, authority) = X509Certificate::from_der(&authority).expect("a certificate");
        let known = Arc::new(Mutex::new(String::new()));
        let read = Arc::clone(&known);
        let certificate = Certificate::for_sip(ours, move || read.lock().clone(), None);
        let certificate = certificate.expect("certificate is issued");
        known.lock().push_str("pbx.example");
        let trusted = [authority.subject().as_raw()];
        let shown = ResolvesClientCert::resolve(&*certificate, &trusted, &[]);
        assert!(shown.is_some_and(|shown| Arc::ptr_eq(&shown, &key(&certificate))));
        assert!(names(&certificate).contains("pbx.example"));
    }

    #[test]
    fn own_authority_is_shown_only_to_those_who_know_it() {
        let ours = identity();
        let authority = ours.ca_certificate().to_vec();
        let (_, authority) = X509Certificate::from_der(&authority).expect("a certificate");
        let certificate = Certificate::for_sip(ours, String::new, None).expect("certificate is issued");
        let shown = |authorities: &[&[u8]]| ResolvesClientCert::resolve(&*certificate, authorities, &[]).is_some();
        assert!(shown(&[b"another", authority.subject().as_raw()]));
        assert!(!shown(&[b"another"]) && !shown(&[]));
    }

    #[test]
    fn an_operators_certificate_is_served_once_its_files_are_right() {
        let folder = tempfile::tempdir().expect("temp dir");
        let tls = TlsFiles { certificate: folder.path().join("sip.pem"), key: folder.path().join("sip.key") };
        let write = |name: &str, cluster: &Identity| {
            let valid = 0..wall().0 / 1_000 + 90 * 86_400;
            let (own, key) =
                cluster.issue_server_certificate(&[name.to_owned()], SanFormat::Usual, &valid).expect("certificate is issued");
            std::fs::write(&tls.certificate, crate::bootstrap::pem(&own)).expect("written");
            let key = crate::bootstrap::pem(&key).replace("CERTIFICATE", "PRIVATE KEY");
            std::fs::write(&tls.key, key).expect("written");
        };
        let ours = || "192.0.2.10".to_owned();
        let certificate = Certificate::for_sip(identity(), ours, Some(tls.clone()));
        let certificate = certificate.expect("falls back to the cluster CA");
        let conditions = NodeAlarms::default();
        certificate.look(wall(), &conditions);
        let told = conditions.list();
        assert!(told[0].what.contains("sip.pem"), "{told:?}");
        write("pbx.example", &identity());
        certificate.look(wall(), &conditions);
        assert!(names(&certificate).contains("pbx.example"));
        assert!(conditions.list().is_empty());
        certificate.look(wall().plus(80 * DAY_MS), &conditions);
        let told = conditions.list();
        assert!(told[0].what.contains("has not been renewed yet"), "{told:?}");
    }
}
