//! Campaigns: their figures, a trial of their rules, pauses, and lists of people who are to be called.

use axum::Json;
use axum::extract::{Path, Query};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::CampaignTestQuery;
use strowger_core::call::data::Variables;
use strowger_core::conversation::read::customers_at;
use strowger_core::crm::customer::Customer;
use strowger_core::crm::rules::customers::{customers_by_number, read_customer};
use strowger_core::ids::{AgentId, CampaignName, CustomerId};
use strowger_core::limits::TASKS_PER_COMMAND;
use strowger_core::outbound::campaign::CampaignRow;
use strowger_core::outbound::recipient::{APPOINTMENT, EMAIL, TaskData};
use strowger_core::outbound::task::NewTask;
use strowger_core::ports::RowsRead;
use strowger_core::site::Site;
use strowger_core::state::command::{CrmChange, Reply, TaskBatch, TaskChange, TaskReply};
use strowger_core::time::TimeMs;
use strowger_dialplan::phone;
use strowger_platform::masking::HIDDEN;
use strowger_service::commit::unexpected_reply;
use strowger_service::crm::customers::{non_blank, propose, read_blocking};
use strowger_service::error::{ApiError, Body};
use strowger_service::outbound::campaign_rule::{CampaignScan, CandidateBatch, ScanLimits};
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::principal::{Principal, scope};
use strowger_service::view;

use crate::limits;

/// The campaign with this name, if the bearer of the present request sees it.
pub(crate) fn visible_campaign(site: &Site, name: &str) -> Result<CampaignName, ApiError> {
    let own = scope();
    let campaigns = site.records.campaigns.keys();
    let campaigns = campaigns.filter(|one| own.sees_campaign(site, one));
    let campaigns: Vec<&CampaignName> = campaigns.collect();
    let found = campaigns.iter().find(|one| one.as_str() == name);
    found.map(|one| (*one).clone()).ok_or_else(|| {
        let known = campaigns.iter().map(|one| one.as_str());
        ApiError::unknown_name("campaign", name, known)
    })
}

pub async fn list(reader: Reader) -> Result<Json<Vec<api::Campaign>>, ApiError> {
    reader.campaigns(None).await.map(Json)
}

pub async fn show(
    reader: Reader,
    Path(name): Path<String>,
) -> Result<Json<api::Campaign>, ApiError> {
    shown(&reader, &name).await
}

async fn shown(reader: &Reader, name: &str) -> Result<Json<api::Campaign>, ApiError> {
    let site = reader.site()?;
    let name = visible_campaign(&site, name)?;
    let told = reader.campaigns(Some(&name)).await?.pop();
    told.map(Json)
        .ok_or_else(|| ApiError::not_found(format!("campaign {name}")))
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
        let next =
            "add `when` to it in the site file, or import a call list with `strowger task import`";
        ApiError::bad_request("the campaign has no selection rule", next)
    })?;
    Ok(Json(tried(&portion, mask.hides_names())))
}

/// The customer after whom a trial goes on. The place is written in such a way that it never looks like a telephone
/// number, which some are not shown.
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
            // The reasons have values of the customer.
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

pub async fn pause(
    reader: Reader,
    Path(name): Path<String>,
) -> Result<Json<api::Campaign>, ApiError> {
    turn(&reader, &name, true).await
}

pub async fn resume(
    reader: Reader,
    Path(name): Path<String>,
) -> Result<Json<api::Campaign>, ApiError> {
    turn(&reader, &name, false).await
}

async fn turn(reader: &Reader, name: &str, on: bool) -> Result<Json<api::Campaign>, ApiError> {
    let (tenant, site) = (reader.tenant(), reader.site()?);
    let campaign = visible_campaign(&site, name)?;
    let key = (tenant, campaign.clone());
    let change = TaskChange::Pause { campaign, on };
    reader.propose(None, CrmChange::Task(change)).await?;
    let is_paused = |row: &CampaignRow| row.is_paused;
    reader
        .wait_applied(&key, |row| row.is_some_and(is_paused) == on)
        .await;
    shown(reader, name).await
}

pub async fn import(
    Unscoped(context): Unscoped,
    Path(name): Path<String>,
    Body(upload): Body<api::TaskUpload>,
) -> Result<Json<api::TasksImported>, ApiError> {
    let site = context.site()?;
    let campaign = visible_campaign(&site, &name)?;
    if upload.rows.len() > limits::PAGE_MAX {
        let next = "send at most 1,000 rows per request";
        return Err(ApiError::bad_request("too many rows", next));
    }
    let skip_reached = !upload.recycle && context.has_level(3);
    let own = campaign.clone();
    let read = read_blocking(&context, move |rows| {
        let lines = upload.rows.into_iter();
        let read = lines.map(|line| (line.line, parse_task(rows, &site, &own, line)));
        read.collect::<Vec<_>>()
    });
    let mut taken = api::TasksImported::default();
    let mut wishes = Vec::new();
    for (line, wish) in read.await? {
        match wish {
            Ok(wish) => wishes.push((line, wish)),
            Err(reason) => taken.rejects.push(api::CustomerReject { line, reason }),
        }
    }
    for part in wishes.chunks(TASKS_PER_COMMAND) {
        let batch = TaskBatch {
            campaign: campaign.clone(),
            tasks: part.iter().map(|(_, wish)| wish.clone()).collect(),
            round: None,
            skip_reached,
        };
        let change = CrmChange::Task(TaskChange::List(batch));
        let reply = propose(&context, None, change).await?;
        let Reply::Task(TaskReply::Listed {
            made,
            known,
            refused,
            reached,
        }) = reply
        else {
            return Err(unexpected_reply(&reply));
        };
        (taken.made, taken.known) = (taken.made + made, taken.known + known);
        taken.reached += reached;
        let rejects = refused.into_iter().filter_map(|(place, reason)| {
            let (line, _) = part.get(usize::try_from(place).ok()?)?;
            Some(api::CustomerReject {
                line: *line,
                reason: strowger_api::reword(&reason),
            })
        });
        taken.rejects.extend(rejects);
    }
    taken.rejects.sort_by_key(|reject| reject.line);
    Ok(Json(taken))
}

/// The wish for a task in a row of a file, or of a request.
///
/// # Errors
/// The fault, in words.
pub(crate) fn parse_task(
    rows: &dyn RowsRead,
    site: &Site,
    campaign: &CampaignName,
    line: api::TaskLine,
) -> Result<NewTask, String> {
    let told = |text: &str| text.chars().take(40).collect::<String>();
    let number = non_blank(line.number).map(|text| phone::parse(&site.numbering, &text));
    let number = number.transpose()?;
    let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
    let due = non_blank(line.due).map(|text| {
        let due: Option<TimeMs> = strowger_statistics::parse_time(&text, &zone);
        due.ok_or_else(|| format!("invalid time \"{}\"", told(&text)))
    });
    let customer = non_blank(line.customer).map(CustomerId::from);
    let id = non_blank(line.id).map(CustomerId::from).filter(|id| {
        let owner = read_customer(rows, &site.tenant, id);
        owner
            .zip(number)
            .is_some_and(|(owner, number)| owner.profile.numbers.contains(&number))
    });
    let data = task_data(line.data, &zone)?;
    let known = || {
        let found = match number {
            Some(number) => customers_by_number(rows, &site.tenant, number),
            None => customers_at(rows, &site.tenant, data.values.get(EMAIL)?),
        };
        only_customer(site, campaign, found)
    };
    let task = NewTask {
        campaign: campaign.clone(),
        customer: customer.or(id).or_else(known),
        number,
        due: due.transpose()?,
        case: None,
        agent: non_blank(line.agent).map(AgentId::from),
        why: non_blank(line.why).unwrap_or_default(),
        data,
    };
    if let Some(spec) = site.campaign(campaign) {
        spec.content.check_recipient(
            rows,
            &site.tenant,
            &task,
            strowger_platform::alarms::wall(),
            strowger_core::ports::FEATURE_LEVEL,
        )?;
    }
    Ok(task)
}

/// Drops empty values, and normalises the e-mail address and the appointment.
fn task_data(values: Variables, zone: &TimeZone) -> Result<TaskData, String> {
    let values = values
        .into_iter()
        .filter_map(|(name, value)| Some((name, non_blank(Some(value))?)));
    let mut data = TaskData {
        appointment: None,
        values: values.collect(),
    };
    if let Some(address) = data.values.get_mut(EMAIL) {
        *address = address.trim().to_lowercase();
    }
    if let Some(text) = data.values.get_mut(APPOINTMENT) {
        data.appointment =
            strowger_statistics::parse_time(text, zone).filter(|_| text.contains(':'));
        let local = text
            .parse::<jiff::civil::DateTime>()
            .or_else(|_| text.parse().map(|utc| zone.to_datetime(utc)));
        let local = local.ok().filter(|_| data.appointment.is_some());
        let local = local.ok_or_else(|| {
            format!(
                "invalid appointment \"{text:.40}\": use a date and time such as 2027-03-01 09:30"
            )
        })?;
        *text = local.strftime("%Y-%m-%d %H:%M").to_string();
    }
    Ok(data)
}

/// The customer among these, if there is only one for the client company of the campaign.
fn only_customer(
    site: &Site,
    campaign: &CampaignName,
    mut found: Vec<Customer>,
) -> Option<CustomerId> {
    let spec = site.campaign(campaign);
    let client = spec.and_then(|spec| site.client_of_campaign(spec));
    found.retain(|one| one.is_visible_to(client));
    let [only] = found.as_slice() else {
        return None;
    };
    Some(only.profile.id.clone())
}

#[cfg(test)]
mod tests {
    use strowger_core::site::PrivacyLevel;

    use super::*;
    use strowger_platform::masking::Mask;

    #[test]
    fn a_trial_goes_on_for_those_who_see_no_numbers() {
        let portion = CandidateBatch {
            after: Some("K10002345".into()),
            ..CandidateBatch::default()
        };
        let next = tried(&portion, false).next.expect("customers follow");
        let answer = format!("{{\"next\":\"{next}\"}}");
        let mask = Mask::new(PrivacyLevel::LastFour, None);
        assert_eq!(mask.redact_json(answer.clone()), answer);
        assert_eq!(customer_at(&next).ok(), portion.after);
        assert!(customer_at("K1").is_err());
    }
}
