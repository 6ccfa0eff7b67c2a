//! Responds to provisioning requests.
//!
//! Requests are unauthenticated and the configuration may contain a password. So only the site's provisioning networks
//! are served, MAC address guessing is rate-limited, and a password is issued only once, after a commit. A phone that
//! requests its configuration again gets it without the password and keeps the one it has.

use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::body::Body;
use axum::http::{HeaderValue, Method, Response, StatusCode, header};
use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::Mac;
use strowger_model::pbx::provisioning::PhoneSpec;
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use strowger_platform::rate_limit::{Buckets, source_of};
use strowger_platform::secrets::generate_password;
use strowger_site::phones::models::{PhoneVendor, RequestedFile, ResolvedModel, TemplateEscaping, find_model};
use strowger_site::phones::template::render;
use strowger_site::phones::{CA_FILE, Ports, Settings, phonebook};
use strowger_supervisor::task;

use crate::NodeContext;
use crate::limits;

/// The common file of a Yealink model, which holds only the version header.
const YEALINK_COMMON_FILE: &str = "#!version:1.0.0.1\n";

/// The outcome of a request, used as a metric label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Settings with a password.
    Password,
    /// A file without a password.
    Settings,
    /// There is no such phone or file.
    Unknown,
    /// The source is outside the provisioning networks, or is rate-limited.
    Refused,
    /// The phone should retry later.
    Failed,
}

impl Outcome {
    const ALL: [(Self, &'static str); 5] = [
        (Self::Password, "password"),
        (Self::Settings, "settings"),
        (Self::Unknown, "unknown"),
        (Self::Refused, "refused"),
        (Self::Failed, "failed"),
    ];
}

/// A per-source rate limiter.
#[derive(Debug)]
struct SourceLimiter {
    burst: u32,
    sources: Mutex<Buckets<IpAddr>>,
}

impl SourceLimiter {
    fn new(burst: u32, refill_interval: Duration) -> Self {
        let sources = Buckets::new(limits::LOGIN_FAILURE_ENTRIES_MAX, refill_interval);
        Self { burst, sources: Mutex::new(sources) }
    }

    /// True if the source is within its limit.
    fn has_capacity(&self, source: IpAddr) -> bool {
        let sources = self.sources.lock();
        sources.has_capacity(&source_of(source), self.burst, Instant::now())
    }

    /// Counts one request from a source.
    fn count(&self, source: IpAddr) {
        let (source, now) = (source_of(source), Instant::now());
        let mut sources = self.sources.lock();
        if !sources.add(source, self.burst, now) {
            sources.clear();
            sources.add(source, self.burst, now);
        }
    }
}

#[derive(Debug, SmartDefault)]
pub struct ProvisioningServer {
    ports: OnceLock<Ports>,
    outcome_counts: [AtomicU64; Outcome::ALL.len()],
    #[default(SourceLimiter::new(limits::PROVISIONING_BURST, limits::PROVISIONING_REFILL))]
    requests: SourceLimiter,
    /// Limits requests for unknown phones.
    #[default(SourceLimiter::new(limits::UNKNOWN_PHONE_BURST, limits::UNKNOWN_PHONE_REFILL))]
    unknown_phones: SourceLimiter,
    /// When a rejection was last logged.
    last_logged: Mutex<Option<Instant>>,
}

impl ProvisioningServer {
    pub fn ports(&self) -> Ports {
        self.ports.get().copied().unwrap_or_default()
    }

    /// Sets the ports. Later calls have no effect.
    pub fn set_ports(&self, ports: Ports) {
        let _ = self.ports.set(ports);
    }

    /// Requests answered since the node started, by outcome.
    pub fn request_counts(&self) -> Vec<(&'static str, u64)> {
        let counts = self.outcome_counts.iter().zip(Outcome::ALL);
        counts.map(|(count, (_, label))| (label, count.load(Ordering::Relaxed))).collect()
    }

    fn count(&self, outcome: Outcome) {
        let counts = self.outcome_counts.iter().zip(Outcome::ALL);
        let mut matching = counts.filter(|(_, (candidate, _))| *candidate == outcome);
        if let Some((count, _)) = matching.next() {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn log_rejection(&self, source: IpAddr, reason: &str) {
        let mut last_logged = self.last_logged.lock();
        if last_logged.is_none_or(|at| at.elapsed() >= limits::OVERLOAD_LOG_INTERVAL) {
            *last_logged = Some(Instant::now());
            tracing::warn!(%source, reason, "provisioning request rejected");
        }
    }
}

/// An error response.
struct Denied {
    outcome: Outcome,
    status: StatusCode,
    reason: &'static str,
}

const fn denied(outcome: Outcome, status: StatusCode, reason: &'static str) -> Denied {
    Denied { outcome, status, reason }
}

const FORBIDDEN_SOURCE: Denied =
    denied(Outcome::Refused, StatusCode::FORBIDDEN, "source address is outside the configured provisioning networks");
const RATE_LIMITED: Denied = denied(
    Outcome::Refused,
    StatusCode::TOO_MANY_REQUESTS,
    "rate limit exceeded: too many requests or unknown phones from this address",
);
const NOT_FOUND: Denied = denied(Outcome::Unknown, StatusCode::NOT_FOUND, "no such phone or file");
const READ_ONLY: Denied = denied(Outcome::Unknown, StatusCode::METHOD_NOT_ALLOWED, "provisioning files are read-only");
const RETRY_LATER: Denied =
    denied(Outcome::Failed, StatusCode::SERVICE_UNAVAILABLE, "cannot issue a password now; try again later");
const INVALID_TEMPLATE: Denied = denied(
    Outcome::Failed,
    StatusCode::INTERNAL_SERVER_ERROR,
    "invalid provisioning template for this model; see the log",
);

struct File {
    text: String,
    escaping: TemplateEscaping,
    outcome: Outcome,
}

/// The phone that makes a request.
struct RequestingPhone {
    spec: PhoneSpec,
    site: Arc<Site>,
    model: ResolvedModel,
    password: PasswordAction,
}

impl RequestingPhone {
    /// Renders the phone's configuration file.
    fn settings(&self, template: &str, ports: Ports, password: Option<String>) -> Result<String, Denied> {
        let (spec, model) = (&self.spec, self.model.model);
        let settings = Settings::for_phone(&self.site, spec, model, ports, password);
        let settings = settings.ok_or(NOT_FOUND)?;
        render(template, model.vendor.escaping(), &settings).map_err(|(line, reason)| {
            let (code, model) = (code::PHONE_TEMPLATE, &spec.model);
            tracing::error!(code, model, line, reason, "provisioning template failed");
            INVALID_TEMPLATE
        })
    }
}

/// Which password to include in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PasswordAction {
    /// None: the phone already has one.
    None,
    /// Issue a new password.
    New,
    /// Resend the password that was just issued.
    Resend,
}

pub(super) fn is_allowed_source(context: &NodeContext, source: IpAddr) -> bool {
    let state = context.state.read();
    let sites = state.sites.values();
    let mut networks = sites.flat_map(|row| &row.site.provisioning.networks);
    networks.any(|network| network.contains(&source))
}

pub(super) async fn handle_request(
    context: &NodeContext,
    method: &Method,
    path: &str,
    source: IpAddr,
) -> Response<Body> {
    let server = &context.provisioning;
    let result = resolve_file(context, method, path, source).await;
    let (outcome, status, text, content_type) = match result {
        Ok(file) => {
            let content_type = match file.escaping {
                TemplateEscaping::Lines => "text/plain; charset=utf-8",
                TemplateEscaping::Xml => "text/xml; charset=utf-8",
            };
            (file.outcome, StatusCode::OK, file.text, content_type)
        }
        Err(denied) => {
            if denied.outcome == Outcome::Refused {
                server.log_rejection(source, denied.reason);
            }
            let text = format!("{}\n", denied.reason);
            (denied.outcome, denied.status, text, "text/plain")
        }
    };
    server.count(outcome);
    tracing::debug!(%source, path, ?outcome, "provisioning request");
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if status == StatusCode::SERVICE_UNAVAILABLE {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("10"));
    }
    if status == StatusCode::METHOD_NOT_ALLOWED {
        headers.insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    response
}

async fn resolve_file(context: &NodeContext, method: &Method, path: &str, source: IpAddr) -> Result<File, Denied> {
    if !is_allowed_source(context, source) {
        return Err(FORBIDDEN_SOURCE);
    }
    if method != Method::GET && method != Method::HEAD {
        return Err(READ_ONLY);
    }
    let server = &context.provisioning;
    if !server.requests.has_capacity(source) || !server.unknown_phones.has_capacity(source) {
        return Err(RATE_LIMITED);
    }
    server.requests.count(source);
    if path.rsplit('/').next() == Some(CA_FILE) {
        return Ok(File {
            text: crate::cluster::ca::bare_bundle(context),
            escaping: TemplateEscaping::Lines,
            outcome: Outcome::Settings,
        });
    }
    if let Some(mac) = phonebook::mac_from_path(path) {
        let RequestingPhone { site, spec, model, .. } = find_phone(context, mac, source)?;
        // Settings are served regardless, so that a phone that reboots can still place emergency calls.
        if context.is_stale() {
            return Err(denied(Outcome::Failed, StatusCode::SERVICE_UNAVAILABLE, "no quorum; try again later"));
        }
        return Ok(File {
            text: phonebook::render(&site, &spec, model.model.vendor).ok_or(NOT_FOUND)?,
            escaping: TemplateEscaping::Xml,
            outcome: Outcome::Settings,
        });
    }
    let requested = RequestedFile::from_path(path).ok_or(NOT_FOUND)?;
    if requested.is_shared() {
        return Ok(File {
            text: YEALINK_COMMON_FILE.to_owned(),
            escaping: TemplateEscaping::Lines,
            outcome: Outcome::Settings,
        });
    }
    let requester = find_phone(context, requested.mac, source)?;
    let vendor = requester.model.model.vendor;
    if !requested.is_device_config(vendor) {
        return Err(NOT_FOUND);
    }
    // Poly phones reset any setting that the file omits, so a file without the password would log them out.
    if vendor == PhoneVendor::Poly && matches!(requester.password, PasswordAction::None) {
        return Err(NOT_FOUND);
    }
    if let Some(text) = requested.master_file(vendor) {
        return Ok(File { text, escaping: TemplateEscaping::Xml, outcome: Outcome::Settings });
    }
    let template = template(context, &requester).await?;
    let ports = server.ports();
    // Render first, so that a password is never issued for a file that cannot be delivered.
    let mut file = File {
        text: requester.settings(&template, ports, None)?,
        escaping: requester.model.model.vendor.escaping(),
        outcome: Outcome::Settings,
    };
    // A HEAD request only checks that the file exists, and must not consume the password.
    let password = match requester.password {
        PasswordAction::New if method == Method::GET => issue_password(context, &requester.spec, source).await?,
        PasswordAction::Resend => {
            let (rows, phone) = (context.cluster.rows(), &requester.spec);
            context.vault.phone_password(&*rows, &phone.tenant, phone.mac)
        }
        PasswordAction::New | PasswordAction::None => None,
    };
    if password.is_some() {
        file.text = requester.settings(&template, ports, password)?;
        file.outcome = Outcome::Password;
    }
    Ok(file)
}

/// The phone with this MAC address, if the source may fetch its files.
fn find_phone(context: &NodeContext, mac: Mac, source: IpAddr) -> Result<RequestingPhone, Denied> {
    let state = context.state.read();
    let Some(row) = state.phones.get(&mac) else {
        drop(state);
        context.provisioning.unknown_phones.count(source);
        return Err(NOT_FOUND);
    };
    let site = state.site(&row.spec.tenant).ok_or(NOT_FOUND)?;
    let networks = &site.provisioning.networks;
    if !networks.iter().any(|network| network.contains(&source)) {
        return Err(FORBIDDEN_SOURCE);
    }
    let Some(model) = find_model(site, &row.spec.model) else {
        let (phone, model) = (mac, &row.spec.model);
        tracing::warn!(%phone, model, "phone model is no longer in the site configuration");
        return Err(INVALID_TEMPLATE);
    };
    Ok(RequestingPhone {
        spec: row.spec.clone(),
        site: Arc::clone(site),
        model,
        password: match row.can_fetch_password(source, state.meta.now) {
            _ if row.is_password_due => PasswordAction::New,
            true => PasswordAction::Resend,
            false => PasswordAction::None,
        },
    })
}

/// The template of a phone's model. A custom template may not have been replicated to this node yet.
async fn template(context: &NodeContext, requester: &RequestingPhone) -> Result<String, Denied> {
    if let Some(text) = requester.model.template() {
        return Ok(text.to_owned());
    }
    let blob = requester.model.custom_template.ok_or(INVALID_TEMPLATE)?;
    let blobs = Arc::clone(&context.blobs);
    let reading = task::spawn_blocking(move || blobs.store().read(blob));
    let bytes = reading.await.ok().flatten().ok_or(RETRY_LATER)?;
    String::from_utf8(bytes).map_err(|_| INVALID_TEMPLATE)
}

/// Commits a password issuance and returns the password: a new one, or the one that was just issued. `None` if another
/// device fetched it first.
async fn issue_password(context: &NodeContext, phone: &PhoneSpec, source: IpAddr) -> Result<Option<String>, Denied> {
    let (tenant, mac) = (&phone.tenant, phone.mac);
    let command = Command::PhoneFetch {
        phone: mac,
        from: source,
        secret: context.vault.seal_phone(tenant, mac, &generate_password()),
    };
    match context.commands.propose(&command, limits::COMMIT_DEADLINE).await {
        Ok(Reply::PhoneSettings { secret: None }) => Ok(None),
        Ok(Reply::PhoneSettings { secret: Some(sealed) }) => {
            let password = context.vault.open_phone(tenant, mac, &sealed);
            tracing::info!(phone = %mac, %source, "phone password issued");
            password.map(Some).ok_or(RETRY_LATER)
        }
        Ok(Reply::Refused(Rejection::NotFound(_))) => Err(NOT_FOUND),
        Ok(other) => {
            tracing::warn!(phone = %mac, reply = ?other, "phone password not issued");
            Err(RETRY_LATER)
        }
        Err(error) => {
            tracing::warn!(phone = %mac, %error, "phone password cannot be issued yet");
            Err(RETRY_LATER)
        }
    }
}
