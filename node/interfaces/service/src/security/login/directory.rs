//! Users whom the identity provider manages: links or creates them at their first login, and sets their access from
//! their groups at every login. A user who was invited here is never matched by name.

use serde_json::Value;
use strowger_model::command::Command;
use strowger_model::security::access::TokenSpec;
use strowger_model::security::user::{Credential, DirectoryEntry, NewUser, UserChange, UserRow};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;

use super::{change, credentials};
use crate::NodeContext;
use crate::commit::{outcome_unknown, wait_applied};
use crate::error::ApiError;

/// True if logins need more claims than the subject.
pub(super) fn is_in_use(context: &NodeContext) -> bool {
    context.site().is_ok_and(|site| !site.role_mappings.is_empty())
        || context.state.read().users.values().any(|user| user.directory.is_some())
}

/// The user with this identity, ready to log in.
pub(super) async fn resolve(context: &NodeContext, identity: &Credential, claims: &Value) -> Result<UserRow, ApiError> {
    let (site, name) = (context.site().unwrap_or_default(), user_name(claims));
    let found = {
        let state = context.state.read();
        let linked = state.users.values().find(|user| user.credential.as_ref() == Some(identity));
        linked.or_else(|| state.users.values().find(|user| is_provisioned_as(user, claims))).cloned()
    };
    let user = match (found, name) {
        (Some(user), _) if user.directory.is_none() || user.is_disabled || site.role_mappings.is_empty() => {
            return Ok(user);
        }
        (Some(user), _) => update(context, &site, user, claims).await?,
        (None, Some(name)) if !site.role_mappings.is_empty() => create(context, &site, name, claims).await?,
        (None, _) => return Err(refusal("no user has this single sign-on identity")),
    };
    context.state.read().users.get(&user).cloned().ok_or_else(outcome_unknown)
}

/// An unverified address is whatever its user has typed.
fn user_name(claims: &Value) -> Option<&str> {
    claims["preferred_username"].as_str().or(claims["email"].as_str().filter(|_| claims["email_verified"] == true))
}

/// True for a user whom SCIM has created, and who has not logged in yet. Entra ID's `sub` differs by application, and
/// its `oid` does not.
fn is_provisioned_as(user: &UserRow, claims: &Value) -> bool {
    user.directory.as_ref().filter(|_| user.credential.is_none()).is_some_and(|entry| {
        entry.external_id.as_deref().is_some_and(|id| claims["sub"] == id || claims["oid"] == id)
            || user_name(claims).map(credentials::normalise_name) == Some(credentials::normalise_name(&entry.user_name))
    })
}

fn mapped_access(site: &Site, name: &str, claims: &Value) -> Result<TokenSpec, ApiError> {
    let has =
        |claim: &Value, group: &str| claim == group || claim.as_array().into_iter().flatten().any(|item| item == group);
    let mapping = site
        .role_mappings
        .values()
        .find(|mapping| ["groups", "roles"].iter().any(|claim| has(&claims[claim], &mapping.group)));
    let mapping = mapping.ok_or_else(|| refusal(&format!("no role mapping matches the groups of {name:.80}")))?;
    mapping.access(site, name).map_err(|reason| refusal(&reason))
}

async fn create(context: &NodeContext, site: &Site, user_name: &str, claims: &Value) -> Result<String, ApiError> {
    let name = credentials::normalise_name(user_name);
    credentials::check_name(&name).map_err(|error| refusal(&error.what))?;
    let directory = Some(DirectoryEntry { user_name: user_name.to_owned(), external_id: None });
    let new = NewUser { access: mapped_access(site, &name, claims)?, agent_number: None, directory };
    context.commit(&Command::UserAdd(Box::new(new))).await.map_err(as_refusal)?;
    wait_applied(context, |state| state.users.contains_key(&name)).await;
    Ok(name)
}

async fn update(context: &NodeContext, site: &Site, user: UserRow, claims: &Value) -> Result<String, ApiError> {
    let access = match mapped_access(site, user.name(), claims) {
        Ok(access) => access,
        Err(refusal) => {
            change(context, &user, UserChange::Logout).await?;
            return Err(refusal);
        }
    };
    let is_stale = context.state.read().stale_queue(&user).is_some();
    if is_stale || access != user.access {
        let agent_number = user.agent_number.clone().filter(|_| access.agent.is_some());
        let new = NewUser { access, agent_number, directory: None };
        change(context, &user, UserChange::Access(Box::new(new))).await.map_err(as_refusal)?;
    }
    Ok(user.access.name)
}

fn as_refusal(error: ApiError) -> ApiError {
    if error.0.code == code::REFUSED { refusal(&error.0.what) } else { error }
}

/// The login page shows only the code, so the cause is logged.
fn refusal(what: &str) -> ApiError {
    tracing::warn!(code = code::SSO_UNLINKED, reason = what, "single sign-on refused");
    ApiError::new(code::SSO_UNLINKED, what, "open your invitation link first, or ask for access")
}
