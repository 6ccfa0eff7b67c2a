//! User login: verifies passwords, TOTP codes and invitations, and commits the session.

pub mod credentials;
mod directory;
mod id_token;
mod jws;
pub mod oidc;
mod throttle;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use smart_default::SmartDefault;
use strowger_api as api;
use strowger_model::command::{Command, Reply};
use strowger_model::security::access::{Author, TokenRow};
use strowger_model::security::user::{Credential, UserChange, UserRow};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::secrets::{generate_token_secret, secret_hash};
use strowger_supervisor::task;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use self::throttle::{Attempt, Throttle};
use super::principal::Principal;
use crate::commit::{commit, unexpected_reply, wait_applied};
use crate::error::ApiError;
use crate::{NodeContext, limits};

/// Concurrent password hashes. Each takes 19 MiB and a core, which calls need too.
const HASHES_MAX: usize = 2;
/// Tokens that one MD5 login tries besides the named one. Each costs a read and a decryption.
const AMI_CANDIDATES_MAX: usize = 32;
/// Maximum wait for a permit; after that the response is 503.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);

/// The login state of this node.
#[derive(SmartDefault)]
pub struct Logins {
    pub provider: OnceLock<Arc<oidc::Provider>>,
    #[default(Arc::new(Semaphore::new(HASHES_MAX)))]
    hashing: Arc<Semaphore>,
    throttle: Mutex<Throttle>,
}

/// Logs a user in with a password, and returns the session token.
pub async fn with_password(
    context: &Arc<NodeContext>,
    request: api::LoginRequest,
    source: IpAddr,
) -> Result<String, ApiError> {
    let name = credentials::normalise_name(&request.user);
    let api::LoginRequest { password, code, .. } = request;
    let second_factor = move |context: &NodeContext, user: &UserRow| totp_step(context, user, code.as_deref());
    let (user, step) = authenticate(context, (name, password), source, second_factor).await?;
    start_session(context, &user, source, step, None).await
}

/// Verifies the token of a CTI connection under the rate limits. Failures count per address and token id, so that one
/// misconfigured application does not lock out the others.
pub fn with_token(context: &NodeContext, token: &str, source: IpAddr) -> Result<Principal, ApiError> {
    let id = token.split_once('.').map_or("", |(id, _)| id);
    let attempt = Attempt::new(&format!("{source} {id}"), 0, source);
    let throttle = &context.logins.throttle;
    throttle.lock().check(attempt, Instant::now())?;
    context.authenticate(token).ok_or_else(|| {
        throttle.lock().count_failure(attempt, Instant::now());
        tracing::warn!(code = code::UNAUTHORIZED, %source, "CTI login failed");
        super::principal::unauthorized("invalid, expired or revoked token")
    })
}

/// Verifies the response to AMI's MD5 challenge. A user name that identifies no AMI token is tried against the newest ones.
pub fn with_ami_key(
    context: &NodeContext,
    user: &str,
    (challenge, key): (&str, &str),
    source: IpAddr,
) -> Result<Principal, ApiError> {
    let attempt = Attempt::new(&format!("{source} {user}"), 0, source);
    let throttle = &context.logins.throttle;
    throttle.lock().check(attempt, Instant::now())?;
    let candidates: Vec<TokenRow> = {
        let state = context.state.read();
        let tokens = || state.tokens.values().filter(|row| row.ami);
        let named = tokens().find(|row| row.spec.name == user || row.id.to_string() == user);
        named.into_iter().chain(tokens().rev().take(AMI_CANDIDATES_MAX)).cloned().collect()
    };
    let rows = context.cluster.rows();
    let token = candidates.iter().find(|row| context.vault.verify_ami_key(&*rows, row, challenge, key));
    token.and_then(|row| context.principal_for(Author::Token(row.id))).ok_or_else(|| {
throttle.lock().count_failure(attempt, Instant::now());
tracing::warn!(code = code::UNAUTHORIZED, %source, "AMI MD5 login failed; it needs a valid token created with --ami");
super::principal::unauthorized("invalid, expired or revoked token")
})
}

/// Confirms the password of the logged-in user before a change of credentials.
pub async fn reauthenticate(context: &Arc<NodeContext>, password: String, source: IpAddr) -> Result<UserRow, ApiError> {
    let name = current_user(context)?.access.name;
    let (user, _) = authenticate(context, (name, password), source, |_, _| Ok(None)).await?;
    Ok(user)
}

/// Verifies a password and a second factor under the rate limits. An unknown name takes as long as a wrong password.
async fn authenticate(
    context: &Arc<NodeContext>,
    (name, password): (String, String),
    source: IpAddr,
    second_factor: impl FnOnce(&NodeContext, &UserRow) -> Result<Option<u64>, ApiError> + Send + 'static,
) -> Result<(UserRow, Option<u64>), ApiError> {
    let user = context.state.read().users.get(&name).cloned();
    let attempt = Attempt::new(&name, user.as_ref().map_or(0, |user| user.revision), source);
    context.logins.throttle.lock().check(attempt, Instant::now())?;
    let permit = acquire_permit(&context.logins.hashing).await?;
    let context = Arc::clone(context);
    // Failures are counted inside the blocking task, so that a client cannot evade the limit by disconnecting.
    blocking(permit, move || {
        let throttle = &context.logins.throttle;
        throttle.lock().check(attempt, Instant::now())?;
        let is_valid = credentials::verify_password(&password, user.as_ref().and_then(|user| user.credential.as_ref()));
        let result = match &user {
            Some(user) if is_valid => second_factor(&context, user).map(|step| (user.clone(), step)),
            _ => Err(invalid_credentials("incorrect user name or password")),
        };
        if result.as_ref().is_err_and(|error| error.0.code == code::LOGIN_FAILED) {
            throttle.lock().count_failure(attempt, Instant::now());
            // Log only known user names, since an unknown one may be a password typed into the wrong field.
            tracing::warn!(%source, user = user.as_ref().map(UserRow::name), "login failed");
            if let Some(user) = user {
                let failure = UserChange::LoginFailed(source.to_string());
                task::spawn(async move { change(&context, &user, failure).await });
            }
        }
        result
    })
    .await
}

/// The time step of a valid, unused code; `None` if the user has no TOTP.
fn totp_step(context: &NodeContext, user: &UserRow, entered: Option<&str>) -> Result<Option<u64>, ApiError> {
    let Some(last) = user.totp_step else {
        return Ok(None);
    };
    let entered = entered.ok_or_else(|| {
        OperatorError::new(code::TOTP_REQUIRED, "a TOTP code is required", "enter the code from your authenticator app")
    })?;
    let key = context.vault.totp_key(&*context.cluster.rows(), user);
    let key = key.ok_or_else(|| invalid_credentials("the TOTP key was lost in a restore"))?;
    let step = credentials::check_totp(key, entered, context.now()).filter(|step| *step > last);
    step.map(Some).ok_or_else(|| invalid_credentials("incorrect or already used TOTP code"))
}

fn invalid_credentials(what: &str) -> ApiError {
    ApiError::new(code::LOGIN_FAILED, what, "try again, or ask for a reset (`strowger user reset`)")
}

pub fn invited_user(context: &NodeContext, secret: &str) -> Result<UserRow, ApiError> {
    let (hash, now) = (secret_hash(secret), context.now());
    let state = context.state.read();
    let user = state
        .users
        .values()
        .find(|user| user.invitation.is_some_and(|(stored_hash, expiry)| stored_hash == hash && now < expiry));
    user.cloned().ok_or_else(|| {
        ApiError::new(
            code::INVITATION_INVALID,
            "the invitation is invalid, expired or already used",
            "ask for a new link (`strowger user reset`)",
        )
    })
}

/// Checks a new password against the policy, and hashes it.
pub async fn hash_new_password(context: &NodeContext, user: &UserRow, password: String) -> Result<String, ApiError> {
    credentials::check_password(&password, user.name())?;
    let permit = acquire_permit(&context.logins.hashing).await?;
    blocking(permit, move || credentials::hash_password(&password)).await
}

/// Commits a session for an authenticated user, and returns its token.
pub async fn start_session(
    context: &NodeContext,
    user: &UserRow,
    source: IpAddr,
    totp_step: Option<u64>,
    enrol: Option<Credential>,
) -> Result<String, ApiError> {
    if user.is_disabled {
        let what = format!("user {} is disabled", user.name());
        return Err(ApiError::new(
            code::USER_DISABLED,
            what,
            "ask a supervisor or administrator (`strowger user enable`)",
        ));
    }
    let secret = generate_token_secret();
    let login = UserChange::Login { hash: secret_hash(&secret), source: source.to_string(), totp_step, enrol };
    match change(context, user, login).await? {
        Reply::Token { token, .. } => {
            wait_applied(context, |state| state.tokens.contains_key(&token)).await;
            Ok(format!("{token}.{secret}"))
        }
        other => Err(unexpected_reply(&other)),
    }
}

/// Commits a change unless the user's credentials have changed since `user` was read, and waits until this node has it.
pub async fn change(context: &NodeContext, user: &UserRow, change: UserChange) -> Result<Reply, ApiError> {
    let changes_row = !matches!(change, UserChange::LoginFailed(_) | UserChange::Logout);
    let command = Command::UserChange { name: user.name().to_owned(), revision: user.revision, change };
    let reply = commit(context, &command, limits::COMMIT_DEADLINE).await?;
    wait_applied(context, |state| !changes_row || state.users.get(user.name()) != Some(user)).await;
    Ok(reply)
}

/// The user whose session made the current request.
pub fn current_user(context: &NodeContext) -> Result<UserRow, ApiError> {
    let state = context.state.read();
    let session = match Principal::current()?.author {
        Author::Token(id) => state.tokens.get(&id).filter(|row| row.is_session),
        Author::Admin { .. } => None,
    };
    let user = session.and_then(|row| state.users.get(&row.spec.name));
    user.cloned().ok_or_else(|| ApiError::bad_request("an access token has no account", "log in as a user"))
}

async fn acquire_permit(slots: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, ApiError> {
    match tokio::time::timeout(QUEUE_TIMEOUT, Arc::clone(slots).acquire_owned()).await {
        Ok(Ok(permit)) => Ok(permit),
        _ => Err(ApiError::new(code::BUSY, "too many concurrent logins", "try again")),
    }
}

/// Runs blocking work, which holds the permit even if the request is cancelled.
async fn blocking<T: Send + 'static>(
    permit: OwnedSemaphorePermit,
    work: impl FnOnce() -> Result<T, ApiError> + Send + 'static,
) -> Result<T, ApiError> {
    let task = task::spawn_blocking(move || {
        let _permit = permit;
        work()
    });
    task.await?
}
