//! Creating, listing and revoking access tokens, and each node's admin token file for the CLI.

use std::sync::Arc;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::command::{Command, Reply};
use strowger_model::ids::{AgentId, ClientName, Extension, QueueName, TeamName, TenantId};
use strowger_model::limits::{DAY_MS, TOKEN_MS_MAX};
use strowger_model::security::access::{Author, Role, TEAM_LEAD, TokenOptions, TokenRow, TokenSpec};
use strowger_platform::bootstrap;
use strowger_platform::secrets::{generate_token_secret, secret_hash};
use strowger_service::NodeContext;
use strowger_service::commit::{unexpected_reply, wait_applied};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::{Principal, scope};
use strowger_supervisor::task;
use tokio::time::sleep;

use crate::limits;

pub async fn create(
    reader: Reader,
    Body(mut request): Body<api::TokenRequest>,
) -> Result<Json<api::NewToken>, ApiError> {
    let ttl_ms = lifetime_ms(request.days)?;
    if let Some(agent) = request.agent.as_ref().filter(|_| request.name.is_empty()) {
        request.name = reader.default_token_name(agent);
    }
    let secret = idempotency::pinned("secret", generate_token_secret());
    let tenant = reader.tenant();
    let (ami, auto_answer) = (request.ami, request.auto_answer);
    let spec = token_spec(request, tenant, &secret, "see `strowger token add --help`")?;
    reader.authorise_new(&spec)?;
    if (spec.is_client_admin || spec.is_client_agent()) && !reader.has_level(2) {
        let what = "a client's administrators and agents need feature level 2";
        return Err(ApiError::upgrade_pending(what));
    }
    if auto_answer && reader.role != Role::Admin {
        return Err(reader.forbid("may not grant auto-answer"));
    }
    if auto_answer && !matches!(spec.role, Role::Admin | Role::Supervisor) {
        let what = format!("the role {} cannot have the auto-answer grant", spec.role_name());
        return Err(ApiError::bad_request(what, "use the role supervisor"));
    }
    if (ami || auto_answer) && !reader.has_level(3) {
        let what = "AMI tokens and the auto-answer grant need feature level 3";
        return Err(ApiError::upgrade_pending(what));
    }
    let options = TokenOptions { ami_secret: ami.then(|| reader.seal_ami_secret(&spec, &secret)), auto_answer };
    let command = Command::TokenCreate { spec, ttl_ms, options };
    match reader.commit(&command).await? {
        Reply::Token { token, ends_at } => {
            reader.wait_applied::<TokenRow>(&token, |row| row.is_some()).await;
            Ok(Json(api::NewToken {
                token: format!("{token}.{secret}"),
                id: token.into(),
                expires_at: ends_at.map(Into::into),
            }))
        }
        other => Err(unexpected_reply(&other)),
    }
}

/// Validates a token lifetime in days and converts it to ms.
fn lifetime_ms(days: Option<u64>) -> Result<Option<u64>, ApiError> {
    let max_days = TOKEN_MS_MAX / DAY_MS;
    match days {
        Some(days) if days == 0 || days > max_days => {
            let what = format!("invalid token lifetime: {days} days");
            let next = format!("use 1 to {max_days} days, or omit it for no expiry");
            Err(ApiError::bad_request(what, &next))
        }
        days => Ok(days.map(|days| days * DAY_MS)),
    }
}

/// Validates the name, role and scope of a token or user. `next` is the hint attached to errors.
pub(crate) fn token_spec(
    request: api::TokenRequest,
    tenant: TenantId,
    secret: &str,
    next: &str,
) -> Result<TokenSpec, ApiError> {
    let is_team_lead = request.role == TEAM_LEAD;
    let role = Role::from_name(&request.role).or(is_team_lead.then_some(Role::Supervisor)).ok_or_else(|| {
        let what = format!("invalid role \"{}\"", request.role);
        ApiError::bad_request(what, "use admin, supervisor, team_lead, agent, reader, auditor or user")
    })?;
    if is_team_lead == request.teams.is_empty() {
        let what = "the role team_lead requires a team; other roles cannot have one";
        return Err(ApiError::bad_request(what, next));
    }
    if (role == Role::User) != request.extension.is_some() {
        let what = "the role user requires an extension; other roles cannot have one";
        return Err(ApiError::bad_request(what, next));
    }
    let client = request.client.map(ClientName::from).or_else(|| scope().client().cloned());
    let is_client_admin = role == Role::Admin && client.is_some();
    let spec = TokenSpec {
        tenant,
        name: request.name,
        role: if is_client_admin { Role::Supervisor } else { role },
        agent: request.agent.map(AgentId::from),
        queues: request.queues.into_iter().map(QueueName::from).collect(),
        teams: request.teams.into_iter().map(TeamName::from).collect(),
        hash: secret_hash(secret),
        client,
        is_client_admin,
        extension: request.extension.map(Extension::from),
    };
    spec.validate().map_err(|what| ApiError::bad_request(strowger_api::reword(&what), next))?;
    Ok(spec)
}

pub async fn list(reader: Reader) -> Json<Vec<api::Token>> {
    let tokens = reader.list::<TokenRow>();
    let tokens = tokens.iter().filter(|row| !row.is_session);
    Json(tokens.map(token_view).collect())
}

fn token_view(row: &TokenRow) -> api::Token {
    let spec = &row.spec;
    api::Token {
        id: row.id.into(),
        name: spec.name.clone(),
        role: spec.role_name().to_owned(),
        tenant: spec.tenant.to_string(),
        agent: spec.agent.as_ref().map(ToString::to_string),
        extension: spec.extension.as_ref().map(ToString::to_string),
        teams: spec.teams.iter().map(ToString::to_string).collect(),
        queues: spec.queues.iter().map(ToString::to_string).collect(),
        client: spec.client.as_ref().map(ToString::to_string),
        created_at: row.created_at.into(),
        created_by: row.created_by.clone(),
        ami: row.ami,
        auto_answer: row.auto_answer,
        expires_at: row.ends_at.map(Into::into),
    }
}

pub async fn revoke(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let matches_id = |row: &&TokenRow| row.id.to_string() == id || !row.is_session && row.spec.name == id;
    let token = reader.list().iter().find(matches_id).map(|row| row.id);
    let token = token.filter(|_| !id.is_empty());
    let token = token.ok_or_else(|| ApiError::not_found(format!("token {id}")))?;
    let command = Command::TokenRevoke { token };
    idempotency::prepare_response(&serde_json::json!({ "id": token.to_string() }));
    reader.commit(&command).await?;
    reader.wait_applied::<TokenRow>(&token, |row| row.is_none()).await;
    Ok(Json(serde_json::json!({ "id": token.to_string() })))
}

pub async fn renew_admin(Unscoped(context): Unscoped) -> Result<Json<api::AdminToken>, ApiError> {
    let principal = Principal::current()?;
    match context.commit(&Command::AdminRenew).await? {
        Reply::AdminRenewed { renewals } => {
            wait_applied(&context, |state| state.meta.admin_renewals >= renewals).await;
            Ok(Json(api::AdminToken {
                token: context.vault.admin_token(renewals),
                was_used: matches!(principal.author, Author::Admin { .. }),
            }))
        }
        other => Err(unexpected_reply(&other)),
    }
}

/// Keeps this node's token file in sync with the current admin token until shutdown.
pub(crate) async fn sync_admin_token_file(context: Arc<NodeContext>) {
    let Some(data) = context.facade.data_dir() else {
        return;
    };
    let renewals = || context.state.read().meta.admin_renewals;
    let mut applied = context.cluster.applied();
    let mut last_error = None;
    loop {
        let current_renewals = renewals();
        let (dir, token) = (data.clone(), context.vault.admin_token(current_renewals));
        let write = task::spawn_blocking(move || bootstrap::write_token(&dir, &token));
        let reason = match write.await {
            Ok(written) => written.err().map(|error| error.to_string()),
            Err(error) => Some(error.to_string()),
        };
        if let Some(reason) = reason.as_ref().filter(|_| reason != last_error) {
            tracing::warn!(reason, "failed to write the admin token file");
        }
        last_error = reason;
        let renewed = async {
            while renewals() == current_renewals && applied.changed().await.is_ok() {
                sleep(limits::TOKEN_FILE_DEBOUNCE).await;
            }
        };
        tokio::select! {
            () = context.stop.cancelled() => return,
            () = renewed => {}
            () = sleep(limits::TOKEN_FILE_CHECK_INTERVAL) => {}
        }
    }
}
