//! SCIM 2.0 (RFC 7644) for users. Groups are not provisioned: role mappings read them at login.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::{Path, Query};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde_json::{Value, json};
use strowger_api::ops::{self, JsonObject, ScimQuery};
use strowger_model::command::Command;
use strowger_model::security::access::{Role, TokenRow};
use strowger_model::security::user::{DirectoryEntry, NewUser, RoleMapping, UserChange, UserRow};
use strowger_platform::operator_error::code;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;
use strowger_service::security::login::credentials::{check_name, normalise_name};
use strowger_service::security::principal::{Principal, set_audit_target};

use crate::limits::PAGE_MAX;

const SCHEMAS: &str = "urn:ietf:params:scim:schemas:core:2.0";
const MESSAGES: &str = "urn:ietf:params:scim:api:messages:2.0";
/// Users are held in memory.
const ATTRIBUTE_BYTES_MAX: usize = 255;

type Outcome = Result<Response, ScimError>;

/// An error with its `scimType`.
pub struct ScimError(ApiError, Option<&'static str>);

impl From<ApiError> for ScimError {
    fn from(error: ApiError) -> Self {
        let kind = (error.0.code == code::BAD_REQUEST).then_some("invalidValue");
        Self(error, kind)
    }
}

impl IntoResponse for ScimError {
    fn into_response(self) -> Response {
        let detail = format!("{} {}; {}", self.0.0.code, self.0.0.what, self.0.0.next);
        let status = self.0.into_response().status();
        let mut body = json!({"schemas": [format!("{MESSAGES}:Error")], "status": status.as_str(), "detail": detail});
        if let Some(kind) = self.1 {
            body["scimType"] = json!(kind);
        }
        respond(status, body)
    }
}

fn respond(status: StatusCode, body: Value) -> Response {
    (status, [(header::CONTENT_TYPE, "application/scim+json")], Json(body)).into_response()
}

/// The attributes that are stored.
#[derive(Clone, PartialEq)]
struct Attributes {
    entry: DirectoryEntry,
    is_active: bool,
}

impl Attributes {
    fn of(user: &UserRow) -> Self {
        let local = || DirectoryEntry { user_name: user.name().to_owned(), external_id: None };
        Self { entry: user.directory.clone().unwrap_or_else(local), is_active: !user.is_disabled }
    }

    /// Names are case-insensitive and may have their schema as a prefix. Entra ID sends booleans as `"False"`.
    fn set(&mut self, name: &str, value: &Value) -> Result<(), ApiError> {
        let invalid = || ApiError::bad_request(format!("invalid `{name:.80}`"), "see RFC 7643 §4.1");
        let text = value
            .as_str()
            .filter(|text| (1..=ATTRIBUTE_BYTES_MAX).contains(&text.len()) && !text.contains(char::is_control));
        let plain = name.strip_prefix(SCHEMAS).and_then(|name| name.strip_prefix(":User:")).unwrap_or(name);
        match plain.to_ascii_lowercase().as_str() {
            "username" => text.ok_or_else(invalid)?.clone_into(&mut self.entry.user_name),
            "externalid" if value.is_null() || value == "" => self.entry.external_id = None,
            "externalid" => self.entry.external_id = Some(text.ok_or_else(invalid)?.to_owned()),
            "active" => {
                let parsed = value.as_bool().or_else(|| text?.to_ascii_lowercase().parse().ok());
                self.is_active = parsed.ok_or_else(invalid)?;
            }
            _ => {}
        }
        Ok(())
    }

    fn set_all<'v>(&mut self, values: impl IntoIterator<Item = (&'v String, &'v Value)>) -> Result<(), ApiError> {
        values.into_iter().try_for_each(|(name, value)| self.set(name, value))
    }
}

fn resource(user: &UserRow) -> Value {
    let (Attributes { entry, is_active }, id) = (Attributes::of(user), id_of(user));
    let mut resource = json!({
        "schemas": [format!("{SCHEMAS}:User")], "id": id, "userName": entry.user_name, "active": is_active,
        "meta": {"resourceType": "User", "location": ops::scim_show(&id).to_string()},
    });
    if let Some(external_id) = entry.external_id {
        resource["externalId"] = json!(external_id);
    }
    resource
}

/// Unlike a name, it is never reused.
fn id_of(user: &UserRow) -> String {
    format!("user-{:x}", user.id)
}

fn find(reader: &Reader, id: &str) -> Result<UserRow, ApiError> {
    let user = reader.list::<UserRow>().into_iter().find(|user| id_of(user) == id);
    user.ok_or_else(|| ApiError::not_found(format!("user {id:.80}")))
}

fn has_name(user: &UserRow, name: &str) -> bool {
    normalise_name(&Attributes::of(user).entry.user_name) == normalise_name(name)
}

pub async fn list(reader: Reader, Query(query): Query<ScimQuery>) -> Outcome {
    let mut users = reader.list::<UserRow>();
    if let Some(filter) = &query.filter {
        let words = Vec::from_iter(filter.trim().splitn(3, ' '));
        let parsed = match words[..] {
            [name, operator, value] if operator.eq_ignore_ascii_case("eq") => {
                serde_json::from_str::<String>(value).ok().map(|value| (name.to_ascii_lowercase(), value))
            }
            _ => None,
        };
        match parsed {
            Some((name, value)) if name == "username" => users.retain(|user| has_name(user, &value)),
            Some((name, value)) if name == "externalid" => {
                users.retain(|user| Attributes::of(user).entry.external_id.as_ref() == Some(&value));
            }
            _ => {
                let error = ApiError::bad_request("unsupported filter", "use userName eq \"…\" or externalId eq \"…\"");
                return Err(ScimError(error, Some("invalidFilter")));
            }
        }
    }
    users.sort_by_key(|user| user.id);
    let start = query.start_index.map_or(1, |index| usize::try_from(index).unwrap_or(1).max(1));
    let count = query.count.map_or(PAGE_MAX, |count| usize::try_from(count).unwrap_or(0).min(PAGE_MAX));
    let page = Vec::from_iter(users.iter().skip(start - 1).take(count).map(resource));
    Ok(list_response(&page, start, users.len()))
}

fn list_response(page: &[Value], start: usize, total: usize) -> Response {
    let body = json!({
        "schemas": [format!("{MESSAGES}:ListResponse")],
        "totalResults": total, "startIndex": start, "itemsPerPage": page.len(), "Resources": page,
    });
    respond(StatusCode::OK, body)
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Outcome {
    Ok(respond(StatusCode::OK, resource(&find(&reader, &id)?)))
}

pub async fn create(reader: Reader, Body(body): Body<JsonObject>) -> Outcome {
    reader.require_level(4, "SCIM")?;
    let mut wanted =
        Attributes { entry: DirectoryEntry { user_name: String::new(), external_id: None }, is_active: true };
    wanted.set_all(&body)?;
    let (name, site) = (normalise_name(&wanted.entry.user_name), reader.site()?);
    check_name(&name).map_err(ApiError)?;
    if reader.get::<UserRow>(&name).is_some() {
        return Err(taken(&name));
    }
    check_unique(&reader, &wanted, None)?;
    // If the site has role mappings, they replace this role before the first session.
    let with_role =
        |role: Role| RoleMapping { role: role.as_str().to_owned(), ..RoleMapping::default() }.access(&site, &name);
    let access = with_role(Role::Agent).or_else(|_| with_role(Role::Reader));
    let access =
        access.map_err(|what| ApiError::bad_request(strowger_api::reword(&what), "choose another user name"))?;
    set_audit_target(&format!("{name} ({})", access.role_name()));
    let new = NewUser { access, agent_number: None, directory: Some(wanted.entry.clone()) };
    reader.commit(&Command::UserAdd(Box::new(new))).await?;
    reader.wait_applied::<UserRow>(&name, |row| row.is_some()).await;
    let created = store(&reader, reader.managed_user(&name, None)?, wanted).await?;
    let location = created["meta"]["location"].as_str().unwrap_or_default().to_owned();
    Ok(([(header::LOCATION, location)], respond(StatusCode::CREATED, created)).into_response())
}

pub async fn replace(reader: Reader, Path(id): Path<String>, Body(body): Body<JsonObject>) -> Outcome {
    let user = find(&reader, &id)?;
    let mut wanted = Attributes::of(&user);
    wanted.set_all(&body)?;
    Ok(respond(StatusCode::OK, store(&reader, user, wanted).await?))
}

pub async fn patch(reader: Reader, Path(id): Path<String>, Body(body): Body<JsonObject>) -> Outcome {
    let user = find(&reader, &id)?;
    let mut wanted = Attributes::of(&user);
    let invalid =
        || ScimError(ApiError::bad_request("invalid `Operations`", "see RFC 7644 §3.5.2"), Some("invalidSyntax"));
    let operations = body.iter().find(|(name, _)| name.eq_ignore_ascii_case("operations"));
    for operation in operations.and_then(|(_, operations)| operations.as_array()).ok_or_else(invalid)? {
        let verb = operation["op"].as_str().unwrap_or_default().to_ascii_lowercase();
        match (verb.as_str(), operation["path"].as_str(), &operation["value"]) {
            ("add" | "replace", Some(path), value) => wanted.set(path, value)?,
            ("add" | "replace", None, Value::Object(values)) => wanted.set_all(values)?,
            ("remove", Some(path), _) => wanted.set(path, &Value::Null)?,
            _ => return Err(invalid()),
        }
    }
    Ok(respond(StatusCode::OK, store(&reader, user, wanted).await?))
}

pub async fn remove(reader: Reader, Path(id): Path<String>) -> Outcome {
    let user = find(&reader, &id)?;
    // Deactivated first, so that the provider's retry finds the user if revoking a token fails.
    store(&reader, user.clone(), Attributes { is_active: false, ..Attributes::of(&user) }).await?;
    set_audit_target(user.name());
    reader.change_user(&find(&reader, &id)?, UserChange::Remove).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Commits the differences, and returns the resource.
async fn store(reader: &Reader, mut user: UserRow, wanted: Attributes) -> Result<Value, ScimError> {
    let (id, current) = (id_of(&user), Attributes::of(&user));
    // First, so that a leaver is logged out even if the rest is refused.
    if wanted.is_active != current.is_active {
        let (change, state) =
            if wanted.is_active { (UserChange::Enable, "enabled") } else { (UserChange::Disable, "disabled") };
        set_audit_target(&format!("{} ({state})", user.name()));
        reader.change_user(&user, change).await?;
        user = find(reader, &id)?;
    }
    if !wanted.is_active {
        revoke_tokens(reader, &user).await?;
    }
    if wanted.entry != current.entry {
        reader.require_level(4, "SCIM")?;
        check_unique(reader, &wanted, Some(user.id))?;
        set_audit_target(&format!("{} (as {})", user.name(), wanted.entry.user_name));
        reader.change_user(&user, UserChange::Directory(wanted.entry)).await?;
        user = find(reader, &id)?;
    }
    Ok(resource(&user))
}

/// Revokes the tokens that a leaver may hold: those in their name or for their agent or extension, and those that they
/// created, also through other tokens. Colleagues' phones and the provider's own token are spared.
async fn revoke_tokens(reader: &Reader, user: &UserRow) -> Result<(), ApiError> {
    let (own, mut creators) = (Principal::current()?.name, BTreeSet::from([user.name().to_owned()]));
    let mut tokens = reader.list::<TokenRow>();
    tokens.sort_by_key(|token| token.id);
    for token in tokens.iter().filter(|token| !token.is_session && token.label() != own) {
        let is_held = match (&token.spec.agent, &token.spec.extension) {
            (None, None) => {
                token.spec.name == user.name() || token.id.0 > user.id && creators.contains(&token.created_by)
            }
            (agent, extension) => (agent, extension) == (&user.access.agent, &user.access.extension),
        };
        if is_held {
            creators.insert(token.label());
            set_audit_target(&format!("{} (token {} revoked)", user.name(), token.label()));
            reader.commit(&Command::TokenRevoke { token: token.id }).await?;
            reader.wait_applied::<TokenRow>(&token.id, |row| row.is_none()).await;
        }
    }
    Ok(())
}

fn check_unique(reader: &Reader, wanted: &Attributes, own: Option<u64>) -> Result<(), ScimError> {
    let name = &wanted.entry.user_name;
    let is_taken = reader.list::<UserRow>().iter().any(|other| Some(other.id) != own && has_name(other, name));
    if is_taken { Err(taken(name)) } else { Ok(()) }
}

fn taken(name: &str) -> ScimError {
    let error =
        ApiError::new(code::REFUSED, format!("user {name} already exists"), "choose another name, or remove that user");
    ScimError(error, Some("uniqueness"))
}

pub async fn config() -> Response {
    let no = json!({"supported": false});
    let body = json!({
        "schemas": [format!("{SCHEMAS}:ServiceProviderConfig")],
        "patch": {"supported": true},
        "filter": {"supported": true, "maxResults": PAGE_MAX},
        "bulk": {"supported": false, "maxOperations": 0, "maxPayloadSize": 0},
        "changePassword": no, "sort": no, "etag": no,
        "authenticationSchemes": [{"type": "oauthbearertoken", "name": "Bearer token", "description": "An admin token."}],
    });
    respond(StatusCode::OK, body)
}

/// Entra ID requests this when its configuration is saved.
pub async fn schemas() -> Response {
    let attributes =
        [("userName", "string", "server"), ("active", "boolean", "none")].map(|(name, kind, uniqueness)| {
            json!({
                "name": name, "type": kind, "multiValued": false, "required": name == "userName", "caseExact": false,
                "mutability": "readWrite", "returned": "default", "uniqueness": uniqueness,
            })
        });
    let user = json!({"schemas": [format!("{SCHEMAS}:Schema")], "id": format!("{SCHEMAS}:User"), "name": "User", "attributes": attributes});
    list_response(&[user], 1, 1)
}
