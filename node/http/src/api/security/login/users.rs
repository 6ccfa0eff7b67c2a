//! User administration. Administrators manage every user, client administrators their client's, and supervisors
//! the agents in their scope.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::http::uri::Authority;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_core::ids::{NodeId, TenantId};
use strowger_core::limits::TOKEN_NAME_BYTES;
use strowger_core::security::access::{ADMIN, Role, TokenSpec};
use strowger_core::security::user::{Credential, INVITATION_MS, NewUser, UserChange, UserRow};
use strowger_core::state::State as Centre;
use strowger_core::state::command::Command;
use strowger_core::time::TimeMs;
use strowger_platform::config::oidc::is_loopback_host;
use strowger_platform::fault::{Fault, code};
use strowger_platform::secrets::{secret_hash, token_secret};
use strowger_service::clients::is_suspended;
use strowger_service::commit::{applied, commit};
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::Thing;
use strowger_service::security::login::{self, credentials};
use strowger_service::security::principal::{Bearer, about};
use strowger_service::{NodeContext, tenant};

use super::{Shared, cookie};
use crate::api::security::tokens;
use crate::api::site::versions::inactive_level;
use crate::limits;

const AGENT_NUMBER_DIGITS_MAX: usize = 10;
const OUT_OF_SCOPE: &str =
    "may manage only users within its scope, such as agents whose queues are all in it";

pub async fn list(State(context): Shared) -> Result<Json<Vec<api::User>>, Refused> {
    let (bearer, now) = (Bearer::present()?, context.now());
    let state = context.state.read();
    let mut sessions: BTreeMap<&str, u64> = BTreeMap::new();
    for row in state.tokens.values().filter(|row| row.is_session) {
        *sessions.entry(&row.spec.name).or_default() += 1;
    }
    let users = state
        .users
        .values()
        .filter(|user| may_manage(&state, &bearer, &user.access));
    let users = users.map(|user| view(user, sessions.get(user.name()).copied().unwrap_or(0), now));
    Ok(Json(users.collect()))
}

pub(super) fn view(user: &UserRow, sessions: u64, now: TimeMs) -> api::User {
    let login = match &user.credential {
        Some(Credential::Password(_)) => "password",
        Some(Credential::Oidc { .. }) => "sso",
        None if user.invitation.is_some_and(|(_, expiry)| now < expiry) => "invited",
        None => "expired",
    };
    let pin = if user.is_pin_locked(now) {
        "locked"
    } else {
        "set"
    };
    let access = &user.access;
    api::User {
        name: access.name.clone(),
        role: access.role_name().to_owned(),
        agent: access.agent.as_ref().map(ToString::to_string),
        queues: access.queues.iter().map(ToString::to_string).collect(),
        client: access.client.as_ref().map(ToString::to_string),
        login: login.to_owned(),
        disabled: user.is_disabled,
        totp: user.totp_step.is_some(),
        agent_number: user.agent_number.clone(),
        pin: user.pin.is_some().then(|| pin.to_owned()),
        sessions,
        last_login_at: user.last_login_at.map(TimeMs::rfc3339),
    }
}

pub async fn add(
    State(context): Shared,
    headers: HeaderMap,
    Body(request): Body<api::NewUser>,
) -> Result<Json<api::UserInvitation>, Refused> {
    let (bearer, secret) = (Bearer::present()?, token_secret());
    let tenant = tenant(&context.state.read()).unwrap_or_else(|| TenantId::from(""));
    let new = validate(request, tenant, &secret)?;
    authorise_new(&context, &bearer, &new.access)?;
    if !context.state.read().has_level(2) {
        return Err(Refused(Fault::new(
            code::REFUSED,
            "users need feature level 2",
            "finish upgrading all nodes",
        )));
    }
    let name = new.access.name.clone();
    about(&format!("{name} ({})", new.access.role_name()));
    commit(
        &context,
        &Command::UserAdd(Box::new(new)),
        limits::COMMIT_DEADLINE,
    )
    .await?;
    applied(&context, |state| state.users.contains_key(&name)).await;
    Ok(Json(invitation(&context, &headers, name, &secret)))
}

fn validate(request: api::NewUser, tenant: TenantId, secret: &str) -> Result<NewUser, Refused> {
    let name = credentials::normalise_name(&request.name);
    let is_plain = name
        .chars()
        .all(|letter| letter.is_alphanumeric() || "._-@+".contains(letter));
    if !is_plain || !name.starts_with(char::is_alphanumeric) || name.len() > TOKEN_NAME_BYTES {
        let next = format!(
            "use up to {TOKEN_NAME_BYTES} bytes of letters, digits and . _ - @ +, starting with a letter or digit"
        );
        return Err(Refused::bad_request(
            format!("invalid user name \"{name:.80}\""),
            &next,
        ));
    }
    if name == ADMIN {
        return Err(Refused::bad_request(
            "the name admin is reserved for the admin token",
            "use the person's name",
        ));
    }
    let is_agent = request.role == Role::Agent.as_str();
    if let Some(number) = &request.agent_number {
        let is_number = (1..=AGENT_NUMBER_DIGITS_MAX).contains(&number.len())
            && number.bytes().all(|byte| byte.is_ascii_digit());
        if !is_number || !is_agent {
            let next = format!("use up to {AGENT_NUMBER_DIGITS_MAX} digits, and the role agent");
            return Err(Refused::bad_request(
                format!("invalid agent number \"{number:.20}\""),
                &next,
            ));
        }
    }
    let access = api::TokenWish {
        role: request.role,
        name,
        agent: request.agent.or(is_agent.then_some(request.name)),
        queues: request.queues,
        client: request.client,
        days: None,
    };
    let access = tokens::spec(access, tenant, secret, "see `strowger user add --help`")?;
    Ok(NewUser {
        access,
        agent_number: request.agent_number,
    })
}

pub async fn reset(
    State(context): Shared,
    Path(name): Path<String>,
    headers: HeaderMap,
) -> Result<Json<api::UserInvitation>, Refused> {
    let (user, secret) = (managed_user(&context, &name)?, token_secret());
    login::change(&context, &user, UserChange::Reset(secret_hash(&secret))).await?;
    Ok(Json(invitation(
        &context,
        &headers,
        user.access.name,
        &secret,
    )))
}

pub async fn logout(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<Value>, Refused> {
    let user = managed_user(&context, &name)?;
    login::change(&context, &user, UserChange::Logout).await?;
    applied(&context, |state| state.sessions_of(user.name()).is_empty()).await;
    Ok(Json(json!({"name": user.name()})))
}

pub async fn disable(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<Value>, Refused> {
    switch(&context, &name, UserChange::Disable).await
}

pub async fn enable(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<Value>, Refused> {
    switch(&context, &name, UserChange::Enable).await
}

async fn switch(
    context: &NodeContext,
    name: &str,
    change: UserChange,
) -> Result<Json<Value>, Refused> {
    let user = managed_user(context, name)?;
    if !context.state.read().has_level(3) {
        return Err(inactive_level("disabling or enabling a user", 3).into());
    }
    login::change(context, &user, change).await?;
    Ok(Json(json!({"name": user.name()})))
}

pub async fn remove(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<Value>, Refused> {
    let user = managed_user(&context, &name)?;
    login::change(&context, &user, UserChange::Remove).await?;
    Ok(Json(json!({"name": user.name()})))
}

pub async fn set_pin(
    State(context): Shared,
    Path(name): Path<String>,
    Body(request): Body<api::AgentPin>,
) -> Result<Json<api::AgentPin>, Refused> {
    let user = managed_user(&context, &name)?;
    store_pin(&context, &user, request).await
}

pub(super) async fn store_pin(
    context: &NodeContext,
    user: &UserRow,
    request: api::AgentPin,
) -> Result<Json<api::AgentPin>, Refused> {
    if user.agent_number.is_none() {
        return Err(Refused::bad_request(
            format!("user {} is not an agent", user.name()),
            "only agents have a PIN",
        ));
    }
    let is_generated = request.pin.is_none();
    let (pin, hash) = credentials::new_pin(request.pin)?;
    login::change(context, user, UserChange::Pin(hash)).await?;
    Ok(Json(api::AgentPin {
        pin: is_generated.then_some(pin),
    }))
}

fn managed_user(context: &NodeContext, name: &str) -> Result<UserRow, Refused> {
    let user = context
        .state
        .read()
        .users
        .get(&credentials::normalise_name(name))
        .cloned();
    let client = Bearer::present()?.scope.client().cloned();
    let user = user.filter(|user| client.is_none() || user.access.client == client);
    let user = user.ok_or_else(|| Refused::not_found(format!("user {name:.80}")))?;
    authorise(context, &Bearer::present()?, &user.access)?;
    Ok(user)
}

/// Checks that the bearer may create this user or token.
pub(in crate::api) fn authorise_new(
    context: &NodeContext,
    bearer: &Bearer,
    access: &TokenSpec,
) -> Result<(), Refused> {
    authorise(context, bearer, access)?;
    let state = context.state.read();
    if is_suspended(&state, access) {
        return Err(context.forbid(
            bearer,
            "may not give a client the login of an agent who also serves another",
        ));
    }
    let Some(client) = bearer.scope.client() else {
        return Ok(());
    };
    let tokens = state
        .tokens
        .values()
        .filter(|row| !row.is_session)
        .map(|row| &row.spec);
    let users = state.users.values().map(|user| &user.access);
    // Command outcomes and audit entries are attributed by name.
    if tokens.clone().chain(users.clone()).any(|other| {
        !other.name.is_empty() && other.name == access.name && other.client != access.client
    }) {
        return Err(Refused::bad_request(
            format!("the name {} is taken", access.name),
            "choose another name",
        ));
    }
    let owned = tokens
        .chain(users.filter(|user| user.agent.is_none()))
        .filter(|other| other.client.as_ref() == Some(client));
    let most = limits::CLIENT_CREDENTIALS_MAX;
    if owned.count() >= most {
        return Err(context.forbid(
            bearer,
            &format!("may not exceed {most} tokens and non-agent users"),
        ));
    }
    Ok(())
}

fn authorise(context: &NodeContext, bearer: &Bearer, access: &TokenSpec) -> Result<(), Refused> {
    if !may_manage(&context.state.read(), bearer, access) {
        return Err(context.forbid(bearer, OUT_OF_SCOPE));
    }
    context.count_change(bearer)
}

/// Whoever holds an invitation can act as its user, so a shared queue or a loan is not enough.
fn may_manage(state: &Centre, bearer: &Bearer, access: &TokenSpec) -> bool {
    if bearer.scope.is_clients() && bearer.scope.client() != access.client.as_ref() {
        return false;
    }
    let Some(agent) = &access.agent else {
        return bearer.role == Role::Admin || bearer.scope.is_client_admin();
    };
    let spec = state
        .site(&access.tenant)
        .and_then(|site| site.agents.get(agent));
    let row = state.agents.get(&(access.tenant.clone(), agent.clone()));
    let loans = row.into_iter().flat_map(|row| row.loans.keys());
    let mut queues = spec.into_iter().flat_map(|spec| &spec.queues).chain(loans);
    (bearer.scope.is_everything() || spec.is_some_and(|spec| !spec.queues.is_empty()))
        && queues.all(|queue| bearer.scope.sees(state, Thing::Queue(queue.as_str())))
}

fn invitation(
    context: &NodeContext,
    headers: &HeaderMap,
    user: String,
    secret: &str,
) -> api::UserInvitation {
    // A fragment is not sent, so proxies do not log it and mail scanners do not use it up.
    let link = format!("{}/invite#{secret}", origin(context, headers));
    let expires_at = context.now().plus(INVITATION_MS).rfc3339();
    let agent_number = context
        .state
        .read()
        .users
        .get(&user)
        .and_then(|row| row.agent_number.clone());
    api::UserInvitation {
        user,
        link,
        expires_at,
        agent_number,
    }
}

/// The origin under which other people reach the cluster.
fn origin(context: &NodeContext, headers: &HeaderMap) -> String {
    let state = context.state.read();
    if let Some(web) = state.sites.values().find_map(|row| row.site.web.as_ref()) {
        return web.origin();
    }
    let host = cookie::text(headers, "host").and_then(|host| host.parse::<Authority>().ok());
    let host = host.unwrap_or_else(|| Authority::from_static("localhost"));
    if !is_loopback_host(host.host()) {
        return format!("https://{host}");
    }
    let node = state.nodes.get(&NodeId(context.cluster.node()));
    match node
        .filter(|node| !node.address.is_loopback())
        .zip(host.port_u16())
    {
        Some((node, port)) => format!("https://{}", SocketAddr::new(node.address, port)),
        None => format!("http://{host}"),
    }
}
