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
use strowger_platform::fault::code;
use strowger_platform::rate_limit::{Buckets, source_of};
use strowger_platform::secrets::generate_password;
use strowger_site::phones::models::{PhoneVendor, RequestedFile, ResolvedModel, TemplateEscaping, find_model};
use strowger_site::phones::template::render;
use strowger_site::phones::{AUTHORITY, Ports, Settings, phonebook};
use strowger_supervisor::task;

use crate::NodeContext;
use crate::limits;

/// The common file of a Yealink model, which holds only the version header.
const SHARED: &str = "#!version:1.0.0.1\n";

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
struct Often {
    most: u32,
    sources: Mutex<Buckets<IpAddr>>,
}

impl Often {
    fn new(most: u32, forgiven_after: Duration) -> Self {
        let sources = Buckets::new(limits::GUESSERS_MAX, forgiven_after);
        Self { most, sources: Mutex::new(sources) }
    }

    /// True if the source is within its limit.
    fn has_room(&self, source: IpAddr) -> bool {
        let sources = self.sources.lock();
        sources.has_capacity(&source_of(source), self.most, Instant::now())
    }

    /// Counts one request from a source.
    fn count(&self, source: IpAddr) {
        let (source, now) = (source_of(source), Instant::now());
        let mut sources = self.sources.lock();
        if !sources.add(source, self.most, now) {
            sources.clear();
            sources.add(source, self.most, now);
        }
    }
}

#[derive(Debug, SmartDefault)]
pub struct ProvisioningServer {
    ports: OnceLock<Ports>,
    answered: [AtomicU64; Outcome::ALL.len()],
    #[default(Often::new(limits::PHONE_REQUESTS, limits::PHONE_REQUEST_EVERY))]
    requests: Often,
    /// Limits requests for unknown phones.
    #[default(Often::new(limits::PHONE_GUESSES, limits::PHONE_GUESS_EVERY))]
    guesses: Often,
    /// When a rejection was last logged.
    noted: Mutex<Option<Instant>>,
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
        let counts = self.answered.iter().zip(Outcome::ALL);
        counts.map(|(count, (_, word))| (word, count.load(Ordering::Relaxed))).collect()
    }

    fn count(&self, outcome: Outcome) {
        let counts = self.answered.iter().zip(Outcome::ALL);
        let mut own = counts.filter(|(_, (one, _))| *one == outcome);
        if let Some((count, _)) = own.next() {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn note_refused(&self, source: IpAddr, why: &str) {
        let mut noted = self.noted.lock();
        if noted.is_none_or(|at| at.elapsed() >= limits::FULL_NOTE_INTERVAL) {
            *noted = Some(Instant::now());
            tracing::warn!(%source, why, "provisioning request rejected");
        }
    }
}

/// An error response.
struct Denied {
    outcome: Outcome,
    status: StatusCode,
    why: &'static str,
}

const fn denied(outcome: Outcome, status: StatusCode, why: &'static str) -> Denied {
    Denied { outcome, status, why }
}

const OUTSIDE: Denied =
    denied(Outcome::Refused, StatusCode::FORBIDDEN, "source address is outside the configured provisioning networks");
const TOO_MANY: Denied = denied(
    Outcome::Refused,
    StatusCode::TOO_MANY_REQUESTS,
    "rate limit exceeded: too many requests or unknown phones from this address",
);
const NO_FILE: Denied = denied(Outcome::Unknown, StatusCode::NOT_FOUND, "no such phone or file");
const ONLY_READ: Denied = denied(Outcome::Unknown, StatusCode::METHOD_NOT_ALLOWED, "provisioning files are read-only");
const LATER: Denied =
    denied(Outcome::Failed, StatusCode::SERVICE_UNAVAILABLE, "cannot issue a password now; try again later");
const BROKEN: Denied = denied(
    Outcome::Failed,
    StatusCode::INTERNAL_SERVER_ERROR,
    "invalid provisioning template for this model; see the log",
);

struct File {
    text: String,
    form: TemplateEscaping,
    outcome: Outcome,
}

/// The phone that makes a request.
struct Caller {
    spec: PhoneSpec,
    site: Arc<Site>,
    model: ResolvedModel,
    password: PasswordAction,
}

impl Caller {
    /// Renders the phone's configuration file.
    fn settings(&self, template: &str, ports: Ports, password: Option<String>) -> Result<String, Denied> {
        let (spec, model) = (&self.spec, self.model.model);
        let settings = Settings::for_phone(&self.site, spec, model, ports, password);
        let settings = settings.ok_or(NO_FILE)?;
        render(template, model.maker.escaping(), &settings).map_err(|(line, why)| {
            let (code, model) = (code::PHONE_TEMPLATE, &spec.model);
            tracing::error!(code, model, line, why, "provisioning template failed");
            BROKEN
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
    Again,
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
    let files = &context.phone_files;
    let found = file(context, method, path, source).await;
    let (outcome, status, text, kind) = match found {
        Ok(file) => {
            let kind = match file.form {
                TemplateEscaping::Lines => "text/plain; charset=utf-8",
                TemplateEscaping::Xml => "text/xml; charset=utf-8",
            };
            (file.outcome, StatusCode::OK, file.text, kind)
        }
        Err(denied) => {
            if denied.outcome == Outcome::Refused {
                files.note_refused(source, denied.why);
            }
            let text = format!("{}\n", denied.why);
            (denied.outcome, denied.status, text, "text/plain")
        }
    };
    files.count(outcome);
    tracing::debug!(%source, path, ?outcome, "provisioning request");
    let mut response = Response::new(Body::from(text));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if status == StatusCode::SERVICE_UNAVAILABLE {
        headers.insert(header::RETRY_AFTER, HeaderValue::from_static("10"));
    }
    if status == StatusCode::METHOD_NOT_ALLOWED {
        headers.insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
    }
    response
}

async fn file(context: &NodeContext, method: &Method, path: &str, source: IpAddr) -> Result<File, Denied> {
    if !is_allowed_source(context, source) {
        return Err(OUTSIDE);
    }
    if method != Method::GET && method != Method::HEAD {
        return Err(ONLY_READ);
    }
    let files = &context.phone_files;
    if !files.requests.has_room(source) || !files.guesses.has_room(source) {
        return Err(TOO_MANY);
    }
    files.requests.count(source);
    if path.rsplit('/').next() == Some(AUTHORITY) {
        return Ok(File {
            text: crate::cluster::ca::bare_bundle(context),
            form: TemplateEscaping::Lines,
            outcome: Outcome::Settings,
        });
    }
    if let Some(mac) = phonebook::requested_by(path) {
        let Caller { site, spec, model, .. } = caller(context, mac, source)?;
        return Ok(File {
            text: phonebook::document(&site, &spec, model.model.maker).ok_or(NO_FILE)?,
            form: TemplateEscaping::Xml,
            outcome: Outcome::Settings,
        });
    }
    let asked = RequestedFile::from_path(path).ok_or(NO_FILE)?;
    if asked.is_shared() {
        return Ok(File { text: SHARED.to_owned(), form: TemplateEscaping::Lines, outcome: Outcome::Settings });
    }
    let caller = caller(context, asked.mac, source)?;
    let maker = caller.model.model.maker;
    if !asked.is_device_config(maker) {
        return Err(NO_FILE);
    }
    // Poly phones reset what a file omits, so one without the password would log them out.
    if maker == PhoneVendor::Poly && matches!(caller.password, PasswordAction::None) {
        return Err(NO_FILE);
    }
    if let Some(text) = asked.master_file(maker) {
        return Ok(File { text, form: TemplateEscaping::Xml, outcome: Outcome::Settings });
    }
    let template = template(context, &caller).await?;
    let ports = files.ports();
    // Render first, so that a password is never issued for a file that cannot be delivered.
    let mut file = File {
        text: caller.settings(&template, ports, None)?,
        form: caller.model.model.maker.escaping(),
        outcome: Outcome::Settings,
    };
    // A HEAD request only checks that the file exists, and must not consume the password.
    let password = match caller.password {
        PasswordAction::New if method == Method::GET => give_password(context, &caller.spec, source).await?,
        PasswordAction::Again => {
            let (rows, phone) = (context.cluster.rows(), &caller.spec);
            context.vault.phone_password(&*rows, &phone.tenant, phone.mac)
        }
        PasswordAction::New | PasswordAction::None => None,
    };
    if password.is_some() {
        file.text = caller.settings(&template, ports, password)?;
        file.outcome = Outcome::Password;
    }
    Ok(file)
}

/// The phone with this MAC address, if the source may fetch its files.
fn caller(context: &NodeContext, mac: Mac, source: IpAddr) -> Result<Caller, Denied> {
    let state = context.state.read();
    let Some(row) = state.phones.get(&mac) else {
        drop(state);
        context.phone_files.guesses.count(source);
        return Err(NO_FILE);
    };
    let site = state.site(&row.spec.tenant).ok_or(NO_FILE)?;
    let networks = &site.provisioning.networks;
    if !networks.iter().any(|network| network.contains(&source)) {
        return Err(OUTSIDE);
    }
    let Some(model) = find_model(site, &row.spec.model) else {
        let (phone, model) = (mac, &row.spec.model);
        tracing::warn!(%phone, model, "phone model is no longer in the site configuration");
        return Err(BROKEN);
    };
    Ok(Caller {
        spec: row.spec.clone(),
        site: Arc::clone(site),
        model,
        password: match row.can_fetch_password(source, state.meta.now) {
            _ if row.is_due => PasswordAction::New,
            true => PasswordAction::Again,
            false => PasswordAction::None,
        },
    })
}

/// The template of a phone's model. A custom template may not have been replicated to this node yet.
async fn template(context: &NodeContext, caller: &Caller) -> Result<String, Denied> {
    if let Some(text) = caller.model.template() {
        return Ok(text.to_owned());
    }
    let blob = caller.model.own.ok_or(BROKEN)?;
    let blobs = Arc::clone(&context.blobs);
    let reading = task::spawn_blocking(move || blobs.store().read(blob));
    let bytes = reading.await.ok().flatten().ok_or(LATER)?;
    String::from_utf8(bytes).map_err(|_| BROKEN)
}

/// Commits a password issuance and returns the password: a new one, or the one that was just issued. `None` if another
/// device fetched it first.
async fn give_password(context: &NodeContext, phone: &PhoneSpec, source: IpAddr) -> Result<Option<String>, Denied> {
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
            password.map(Some).ok_or(LATER)
        }
        Ok(Reply::Refused(Rejection::NotFound(_))) => Err(NO_FILE),
        Ok(other) => {
            tracing::warn!(phone = %mac, reply = ?other, "phone password not issued");
            Err(LATER)
        }
        Err(why) => {
            tracing::warn!(phone = %mac, %why, "phone password cannot be issued yet");
            Err(LATER)
        }
    }
}
