//! Keeps campaigns that supervisors manage within the administrator's limits.
//!
//! A new campaign inherits these limits from its peers, normally the same client's other campaigns. Invariant: no
//! sequence of supervisor edits can loosen the inherited limits.

use serde_json::Value;
use strowger_api::{EditOp, SiteEdit};
use strowger_platform::operator_error::OperatorError;

use super::forbidden;
use super::scope::Scope;
use crate::campaign_limits::{CampaignLimit, LIMITS, SUPERVISOR_LIMITS_KEY};
use crate::edit::{Draft, Files, Values, document, schema};

/// Keys that a campaign inherits besides [`LIMITS`].
const INHERITED: [&str; 3] = ["trunk", "record", "message_cost"];

/// The administrator-only keys that [`check`] verifies.
pub(super) fn keys() -> impl Iterator<Item = &'static str> {
    LIMITS.iter().map(|limit| limit.key).chain(INHERITED)
}

/// Applies a supervisor's edit. Limit values are redirected to `supervisor_limits`, and a new campaign inherits the
/// limits of its peers.
pub(super) fn apply(
    scope: &Scope<'_>,
    draft: &mut Draft,
    edit: &SiteEdit,
    uploads: &Files,
) -> Result<(), OperatorError> {
    let section = schema::section("campaign")?;
    for (key, value) in edit.values.iter().filter(|(key, _)| CampaignLimit::find(key).is_some()) {
        // A type error should name the key as the supervisor wrote it.
        section.key(key)?.0.coerce(None, value)?;
    }
    let values = edit.values.iter().map(|(key, value)| {
        let path = CampaignLimit::find(key).map_or_else(|| key.clone(), |_| format!("{SUPERVISOR_LIMITS_KEY}.{key}"));
        (path, value.clone())
    });
    draft.apply(&SiteEdit { values: values.collect(), ..edit.clone() }, uploads)?;
    if edit.op == EditOp::Delete {
        return Ok(());
    }
    let index = draft.isolate(section, &edit.name)?;
    let table = draft.table(section, index)?;
    // The default of `local_hours` depends on the dialling mode. Set it explicitly, so that a supervisor cannot turn it
    // off by choosing a mode.
    let old = scope.site.campaign(&edit.name.as_str().into());
    if !table.contains_key("local_hours")
        && old.is_none_or(|old| old.dialer.local_hours && edit.values.contains_key("pace"))
    {
        document::set(table, "local_hours", &Value::Bool(true));
    }
    if edit.op == EditOp::Create {
        let values = document::values(table);
        for (key, value) in inherited(&scope.peers(&scope.objects, &values), &values) {
            document::set(table, &key, &value);
        }
    }
    Ok(())
}

/// When an administrator edits a limit, removes the supervisor's value for that limit.
pub(super) fn clear_supervisor_limits(draft: &mut Draft, edit: &SiteEdit) -> Result<(), OperatorError> {
    if edit.section == "campaign" && edit.op == EditOp::Update {
        let section = schema::section("campaign")?;
        let index = draft.isolate(section, &edit.name)?;
        let table = draft.table(section, index)?;
        if let Some(Value::Object(mut limits)) = table.get(SUPERVISOR_LIMITS_KEY).map(document::to_json) {
            limits.retain(|key, _| !edit.values.contains_key(key));
            let value = if limits.is_empty() { Value::Null } else { limits.into() };
            document::set(table, SUPERVISOR_LIMITS_KEY, &value);
        }
    }
    Ok(())
}

/// Replaces each limit in `values` with its effective value, for display to a supervisor.
pub(super) fn show_effective(values: &mut Values) {
    for limit in &LIMITS {
        if let Some(value) = supervisor_limit(values, limit).filter(|value| *value <= ceiling(values, limit)) {
            values.insert(limit.key.to_owned(), value.into());
        }
    }
}

/// Checks a new or changed campaign. `old` is its previous version, or the settings that a new one inherits.
pub(super) fn check(
    name: &str,
    old: &Values,
    new: &Values,
    tenant_weekly_cap: Option<u32>,
) -> Result<(), OperatorError> {
    if let Some(key) = keys().find(|key| old.get(*key) != new.get(*key)) {
        return Err(forbidden(&format!("change the administrator's `{key}` of campaign {name}")));
    }
    for limit in &LIMITS {
        let tenant_cap = tenant_weekly_cap.filter(|_| limit.key == "attempts_per_week");
        let max = ceiling(new, limit).min(tenant_cap.map_or(u64::MAX, u64::from));
        if supervisor_limit(new, limit) > Some(max) && supervisor_limit(new, limit) != supervisor_limit(old, limit) {
            return Err(forbidden(&format!(
                "raise `{}` of campaign {name} above the administrator's limit of {max}",
                limit.key
            )));
        }
    }
    Ok(())
}

/// The administrator's settings that a campaign of this kind takes from its peers.
pub(super) fn inherited(peers: &[&Values], campaign: &Values) -> Values {
    let is_messaging = |values: &Values| values.contains_key("sms") || values.contains_key("email");
    let mut result = Values::new();
    for limit in LIMITS.iter().filter(|limit| limit.applies(campaign.contains_key("flow"), is_messaging(campaign))) {
        let strictest = peers.iter().map(|peer| ceiling(peer, limit)).min();
        if let Some(value) = strictest.filter(|value| *value < limit.default_value()) {
            result.insert(limit.key.to_owned(), value.into());
        }
    }
    let same_channel =
        peers.iter().filter(|peer| ["sms", "email"].iter().all(|key| peer.get(*key) == campaign.get(*key)));
    for key in INHERITED {
        let values: Vec<Option<&Value>> = same_channel.clone().map(|peer| peer.get(key)).collect();
        let first = values.first().copied().flatten();
        let value = match key {
            "message_cost" => {
                values.iter().flatten().copied().max_by(|value, other| amount(value).total_cmp(&amount(other)))
            }
            "trunk" => first.filter(|_| values.iter().all(Option::is_some)),
            _ => first.filter(|_| values.iter().all(|value| *value == first)),
        };
        result.extend(value.map(|value| (key.to_owned(), value.clone())));
    }
    result
}

fn amount(value: &Value) -> f64 {
    value.as_str().and_then(|text| text.parse().ok()).unwrap_or(0.0)
}

fn ceiling(values: &Values, limit: &CampaignLimit) -> u64 {
    values.get(limit.key).and_then(Value::as_u64).unwrap_or_else(|| limit.default_value())
}

fn supervisor_limit(values: &Values, limit: &CampaignLimit) -> Option<u64> {
    values.get(SUPERVISOR_LIMITS_KEY)?.get(limit.key)?.as_u64()
}
