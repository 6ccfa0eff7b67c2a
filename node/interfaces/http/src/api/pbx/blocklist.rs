//! The caller blocklist.

use std::collections::BTreeSet;

use axum::Json;
use axum::extract::Path;
use serde_json::{Value, json};
use strowger_api as api;
use strowger_dialplan::numbering;
use strowger_model::command::Command;
use strowger_model::pbx::blocklist::{ANONYMOUS, BlockRow};
use strowger_model::site::Site;
use strowger_service::commit::{LABEL_CHARS_MAX, wait_applied};
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::{Principal, set_audit_target};
use strowger_service::view::pbx::blocklist::blocked_caller;

/// Maximum caller patterns per request, so that its log entry does not delay calls.
const PATTERNS_MAX: usize = 1_000;

pub async fn list(Unscoped(context): Unscoped) -> Json<Vec<api::BlockedCaller>> {
    Json(context.state.read().blocklist.values().map(blocked_caller).collect())
}

pub async fn add(
    Unscoped(context): Unscoped,
    Body(new): Body<api::NewBlock>,
) -> Result<Json<Vec<api::BlockedCaller>>, ApiError> {
    let site = context.level_2_site("the blocklist")?;
    let patterns = Vec::from_iter(parse_caller_patterns(&site, &new.callers)?);
    if patterns.is_empty() {
        return Err(ApiError::bad_request("`callers` is empty", "give at least one caller"));
    }
    if new.reason.as_ref().is_some_and(|text| text.chars().count() > LABEL_CHARS_MAX || text.contains(char::is_control))
    {
        return Err(ApiError::bad_request(
            "invalid reason",
            &format!("use one line of at most {LABEL_CHARS_MAX} characters"),
        ));
    }
    set_audit_target(&patterns.join(" "));
    let (added_by, added_at) = (Principal::current()?.name, context.now());
    let keys: Vec<_> = patterns.iter().map(|pattern| BlockRow::key_of(&site.tenant, pattern)).collect();
    let entry = |pattern| BlockRow {
        tenant: site.tenant.clone(),
        pattern,
        reason: new.reason.clone(),
        added_by: added_by.clone(),
        added_at,
        calls: 0,
    };
    let entries: Vec<BlockRow> = patterns.into_iter().map(entry).collect();
    context.commit(&Command::Block(entries.clone())).await?;
    wait_applied(&context, |state| {
        keys.iter().all(|key| state.blocklist.get(key).is_some_and(|row| row.added_at == added_at))
    })
    .await;
    let state = context.state.read();
    let stored = keys.iter().zip(&entries).map(|(key, entry)| state.blocklist.get(key).unwrap_or(entry));
    Ok(Json(stored.map(blocked_caller).collect()))
}

pub async fn remove(Unscoped(context): Unscoped, Path(caller): Path<String>) -> Result<Json<Value>, ApiError> {
    let site = context.level_2_site("the blocklist")?;
    // Try the literal pattern first, since the site's numbering plan may have changed since the entry was added.
    let is_listed = context.state.read().blocklist.contains_key(&BlockRow::key_of(&site.tenant, &caller));
    let caller = if is_listed { caller } else { parse_caller_pattern(&site, &caller)? };
    let key = BlockRow::key_of(&site.tenant, &caller);
    context.commit(&Command::Unblock(site.tenant.clone(), caller)).await?;
    wait_applied(&context, |state| !state.blocklist.contains_key(&key)).await;
    Ok(Json(json!({ "caller": key.1 })))
}

pub(crate) fn parse_caller_patterns(site: &Site, texts: &[String]) -> Result<BTreeSet<String>, ApiError> {
    if texts.len() > PATTERNS_MAX {
        return Err(ApiError::bad_request(
            format!("too many callers ({})", texts.len()),
            &format!("give at most {PATTERNS_MAX} at a time"),
        ));
    }
    texts.iter().map(|text| parse_caller_pattern(site, text)).collect()
}

fn parse_caller_pattern(site: &Site, text: &str) -> Result<String, ApiError> {
    let text = text.trim();
    if text.eq_ignore_ascii_case(ANONYMOUS) {
        return Ok(ANONYMOUS.to_owned());
    }
    let pattern = match text.strip_suffix('*') {
        Some(prefix) => numbering::strip_separators(prefix).map(|digits| site.normalize_number(&digits) + "*"),
        None => numbering::e164(&site.numbering, text)
            .map(|number| number.to_string())
            .or_else(|| numbering::strip_separators(text)),
    };
    pattern.filter(|pattern| pattern.bytes().any(|byte| byte.is_ascii_digit())).ok_or_else(|| {
        let what = format!("invalid caller \"{}\"", strowger_formats::table::cell::excerpt(text));
        ApiError::bad_request(what, "use a number, a prefix such as '+49900*', or anonymous")
    })
}
