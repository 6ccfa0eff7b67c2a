//! Access tokens: created, listed and revoked; and the file in which each node keeps the admin
//! token for operators' commands.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use strowger_api as api;
use strowger_core::ids::{AgentId, ClientName, QueueName, TenantId, TokenId};
use strowger_core::limits::{DAY_MS, TOKEN_MS_MAX, TOKEN_NAME_BYTES};
use strowger_core::security::access::{ADMIN, Author, Role, TokenRow, TokenSpec};
use strowger_core::state::State as Centre;
use strowger_core::state::command::{Command, Reply};
use strowger_core::time::TimeMs;
use strowger_platform::bootstrap;
use strowger_platform::fault::{Fault, code};
use strowger_platform::secrets::{secret_hash, token_secret};
use strowger_service::commit::{applied, commit, unexpected};
use strowger_service::error::{Body, Refused};
use strowger_service::security::principal::{Bearer, scope};
use strowger_service::{NodeContext, tenant};
use tokio::time::sleep;

use crate::limits;

type Shared = State<Arc<NodeContext>>;

pub async fn create(
    State(context): Shared,
    Body(mut wish): Body<api::TokenWish>,
) -> Result<Json<api::NewToken>, Refused> {
    let lasts_ms = lifetime(wish.days)?;
    if let Some(agent) = wish.agent.as_ref().filter(|_| wish.name.is_empty()) {
        wish.name = name_of(&context.state.read(), agent);
    }
    let secret = token_secret();
    let tenant = tenant(&context.state.read()).unwrap_or_else(|| TenantId::from(""));
    let spec = spec(wish, tenant, &secret, "see `strowger token create --help`")?;
    super::login::users::authorise_new(&context, &Bearer::present()?, &spec)?;
    if (spec.is_client_admin || spec.is_client_agent()) && !context.state.read().has_level(2) {
        let what = "a client's administrators and agents need feature level 2";
        return Err(Refused(Fault::new(
            code::REFUSED,
            what,
            "finish upgrading all nodes",
        )));
    }
    let command = Command::TokenCreate { spec, lasts_ms };
    match commit(&context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Token { token, ends_at } => {
            applied(&context, |state| state.tokens.contains_key(&token)).await;
            Ok(Json(api::NewToken {
                token: format!("{token}.{secret}"),
                id: token.to_string(),
                expires_at: ends_at.map(TimeMs::rfc3339),
            }))
        }
        other => Err(unexpected(&other)),
    }
}

/// The name for the token of an agent that was given none: the agent's id. If another token has it, a number follows.
/// Changes by the agent are signed with it.
fn name_of(state: &Centre, agent: &str) -> String {
    let is_taken = |name: &str| {
        let mut tokens = state.tokens.values();
        name == ADMIN || tokens.any(|row| !row.is_session && row.spec.name == name)
    };
    let names = (2..).map(|number| format!("{agent}-{number}"));
    let mut names = std::iter::once(agent.to_owned()).chain(names);
    let name = names.find(|name| !is_taken(name));
    let name = name.filter(|name| name.len() <= TOKEN_NAME_BYTES);
    name.unwrap_or_default()
}

/// For how long a token is valid, ms.
fn lifetime(days: Option<u64>) -> Result<Option<u64>, Refused> {
    let most = TOKEN_MS_MAX / DAY_MS;
    match days {
        Some(days) if days == 0 || days > most => {
            let what = format!("invalid token lifetime: {days} days");
            let next = format!("use 1 to {most} days, or omit it for no expiry");
            Err(Refused::bad_request(what, &next))
        }
        days => Ok(days.map(|days| days * DAY_MS)),
    }
}

/// Validates the name, role and scope of a token or user. `next` is the advice of an error.
pub(crate) fn spec(
    wish: api::TokenWish,
    tenant: TenantId,
    secret: &str,
    next: &str,
) -> Result<TokenSpec, Refused> {
    let role = Role::named(&wish.role).ok_or_else(|| {
        let what = format!("invalid role \"{}\"", wish.role);
        Refused::bad_request(what, "use admin, supervisor, agent or reader")
    })?;
    let client = wish
        .client
        .map(ClientName::from)
        .or_else(|| scope().client().cloned());
    let is_client_admin = role == Role::Admin && client.is_some();
    let spec = TokenSpec {
        tenant,
        name: wish.name,
        role: if is_client_admin {
            Role::Supervisor
        } else {
            role
        },
        agent: wish.agent.map(AgentId::from),
        queues: wish.queues.into_iter().map(QueueName::from).collect(),
        hash: secret_hash(secret),
        client,
        is_client_admin,
    };
    spec.check()
        .map_err(|what| Refused::bad_request(strowger_api::reword(&what), next))?;
    Ok(spec)
}

pub async fn list(State(context): Shared) -> Json<Vec<api::Token>> {
    let state = context.state.read();
    Json(
        state
            .tokens
            .values()
            .filter(|row| !row.is_session && is_in_scope(row))
            .map(shown)
            .collect(),
    )
}

/// A client administrator sees only the client's tokens.
fn is_in_scope(row: &TokenRow) -> bool {
    scope()
        .client()
        .is_none_or(|client| row.spec.client.as_ref() == Some(client))
}

fn shown(row: &TokenRow) -> api::Token {
    let spec = &row.spec;
    api::Token {
        id: row.id.to_string(),
        name: spec.name.clone(),
        role: spec.role_name().to_owned(),
        tenant: spec.tenant.to_string(),
        agent: spec.agent.as_ref().map(ToString::to_string),
        queues: spec.queues.iter().map(ToString::to_string).collect(),
        client: spec.client.as_ref().map(ToString::to_string),
        created_at: row.created_at.rfc3339(),
        created_by: row.created_by.clone(),
        expires_at: row.ends_at.map(TimeMs::rfc3339),
    }
}

pub async fn revoke(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let named =
        |row: &&TokenRow| row.id.to_string() == id || !row.is_session && row.spec.name == id;
    let token: Option<TokenId> = {
        let state = context.state.read();
        let mut tokens = state.tokens.values();
        tokens
            .find(named)
            .filter(|row| !id.is_empty() && is_in_scope(row))
            .map(|row| row.id)
    };
    let token = token.ok_or_else(|| Refused::not_found(format!("token {id}")))?;
    let command = Command::TokenRevoke { token };
    commit(&context, &command, limits::COMMIT_DEADLINE).await?;
    applied(&context, |state| !state.tokens.contains_key(&token)).await;
    Ok(Json(serde_json::json!({ "id": token.to_string() })))
}

pub async fn renew_admin(State(context): Shared) -> Result<Json<api::AdminToken>, Refused> {
    let bearer = Bearer::present()?;
    match commit(&context, &Command::AdminRenew, limits::COMMIT_DEADLINE).await? {
        Reply::AdminRenewed { renewals } => {
            applied(&context, |state| state.meta.admin_renewals >= renewals).await;
            Ok(Json(api::AdminToken {
                token: context.vault.admin_token(renewals),
                was_used: matches!(bearer.author, Author::Admin { .. }),
            }))
        }
        other => Err(unexpected(&other)),
    }
}

/// Keeps the admin token in force in the file of this node, until the node ends.
pub(crate) async fn keep_file(context: Arc<NodeContext>) {
    let Some(data) = context.gauges.data() else {
        return;
    };
    let renewals = || context.state.read().meta.admin_renewals;
    let mut entries = context.cluster.applied();
    let mut trouble = None;
    loop {
        let known = renewals();
        let (folder, token) = (data.clone(), context.vault.admin_token(known));
        let writing = tokio::task::spawn_blocking(move || bootstrap::write_token(&folder, &token));
        let why = match writing.await {
            Ok(written) => written.err().map(|fault| fault.to_string()),
            Err(error) => Some(error.to_string()),
        };
        if let Some(why) = why.as_ref().filter(|_| why != trouble) {
            tracing::warn!(why, "failed to write the admin token file");
        }
        trouble = why;
        let renewed = async {
            while renewals() == known && entries.changed().await.is_ok() {
                sleep(limits::TOKEN_FILE_REST).await;
            }
        };
        tokio::select! {
            () = context.stop.cancelled() => return,
            () = renewed => {}
            () = sleep(limits::TOKEN_FILE_LOOK) => {}
        }
    }
}
