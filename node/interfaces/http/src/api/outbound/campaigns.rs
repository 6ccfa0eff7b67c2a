//! Campaigns: statistics, dry runs of their selection rules, and pausing.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::CampaignTestQuery;
use strowger_model::command::{CrmChange, TaskChange};
use strowger_model::ids::{CampaignName, CustomerId};
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::site::Site;
use strowger_platform::masking::HIDDEN;
use strowger_service::crm::customers::{non_blank, read_blocking};
use strowger_service::error::ApiError;
use strowger_service::outbound::campaign_rule::{CampaignScan, CandidateBatch, ScanLimits};
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::{Principal, scope};
use strowger_service::view;

use crate::limits;

pub(crate) fn visible_campaign(site: &Site, name: &str) -> Result<CampaignName, ApiError> {
    let own = scope();
    let visible = site.records.campaigns.keys().filter(|one| own.sees_campaign(site, one));
    let found = visible.clone().find(|one| one.as_str() == name).cloned();
    found.ok_or_else(|| ApiError::unknown_name("campaign", name, visible.map(CampaignName::as_str)))
}

pub async fn list(reader: Reader) -> Result<Json<Vec<api::Campaign>>, ApiError> {
    reader.campaigns(None).await.map(Json)
}

pub async fn show(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Campaign>, ApiError> {
    shown(&reader, &name).await
}

async fn shown(reader: &Reader, name: &str) -> Result<Json<api::Campaign>, ApiError> {
    let site = reader.site()?;
    let name = visible_campaign(&site, name)?;
    let told = reader.campaigns(Some(&name)).await?.pop();
    told.map(Json).ok_or_else(|| ApiError::not_found(format!("campaign {name}")))
}

pub async fn test_rule(
    Unscoped(context): Unscoped,
    Path(name): Path<String>,
    Query(trial): Query<CampaignTestQuery>,
) -> Result<Json<api::CampaignDryRun>, ApiError> {
    let site = context.site()?;
    let name = visible_campaign(&site, &name)?;
    let (now, mask) = (context.now(), Principal::current()?.mask);
    let after = non_blank(trial.after).map(|text| customer_at(&text));
    let after = after.transpose()?;
    let limit = trial.limit.unwrap_or(limits::CUSTOMERS_NAMED);
    let limit = limit.min(limits::CUSTOMERS_NAMED);
    let looking = read_blocking(&context, move |rows| {
        let look = CampaignScan::new(&site, &name, now)?;
        let most = ScanLimits {
            customers: limits::CUSTOMERS_TRIED,
            tasks: usize::MAX,
            time: limits::CUSTOMERS_TRY_TIME,
            named: limit,
            is_trial: true,
        };
        Some(look.next_batch(rows, after.as_ref(), &most))
    });
    let portion = looking.await?.ok_or_else(|| {
        let next = "add `when` to it in the site file, or import a call list with `strowger list import`";
        ApiError::bad_request("the campaign has no selection rule", next)
    })?;
    Ok(Json(tried(&portion, mask.hides_names())))
}

/// Parses a dry run's cursor. It is hex-encoded so that it never looks like a phone number, which would be masked for
/// some principals.
fn customer_at(text: &str) -> Result<CustomerId, ApiError> {
    let id = hex::decode(text).ok();
    let id = id.and_then(|id| String::from_utf8(id).ok());
    id.map(CustomerId::from).ok_or_else(|| {
        let next = "use `next` from the previous page";
        ApiError::bad_request("invalid `after` cursor", next)
    })
}

fn tried(portion: &CandidateBatch, hides_names: bool) -> api::CampaignDryRun {
    let people = portion.found.iter().map(view::outbound::tasks::candidate);
    let people = people.map(|mut person| {
        if hides_names {
            // The explanation contains customer data.
            person.name = HIDDEN.to_owned();
            person.why.clear();
        }
        person
    });
    let next = portion.after.as_ref().filter(|_| !portion.is_last);
    api::CampaignDryRun {
        customers: portion.looked_at,
        found: portion.about,
        callable: portion.callable,
        people: people.collect(),
        next: next.map(|id| hex::encode(id.as_str())),
    }
}

pub async fn pause(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Campaign>, ApiError> {
    turn(&reader, &name, true).await
}

pub async fn resume(reader: Reader, Path(name): Path<String>) -> Result<Json<api::Campaign>, ApiError> {
    turn(&reader, &name, false).await
}

async fn turn(reader: &Reader, name: &str, on: bool) -> Result<Json<api::Campaign>, ApiError> {
    let (tenant, site) = (reader.tenant(), reader.site()?);
    let campaign = visible_campaign(&site, name)?;
    let key = (tenant, campaign.clone());
    let change = TaskChange::Pause { campaign, on };
    reader.propose(None, CrmChange::Task(change)).await?;
    let is_paused = |row: &CampaignRow| row.is_paused;
    reader.wait_applied(&key, |row| row.is_some_and(is_paused) == on).await;
    shown(reader, name).await
}

#[cfg(test)]
mod tests {
    use strowger_model::site::PrivacyLevel;

    use super::*;
    use strowger_platform::masking::Mask;

    #[test]
    fn a_trial_goes_on_for_those_who_see_no_numbers() {
        let portion = CandidateBatch { after: Some("K10002345".into()), ..CandidateBatch::default() };
        let next = tried(&portion, false).next.expect("a next page");
        let answer = format!("{{\"next\":\"{next}\"}}");
        let mask = Mask::new(PrivacyLevel::LastFour, None);
        assert_eq!(mask.redact_json(answer.clone()), answer);
        assert_eq!(customer_at(&next).ok(), portion.after);
        assert!(customer_at("K1").is_err());
    }
}
