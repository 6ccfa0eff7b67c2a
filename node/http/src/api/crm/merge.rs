//! Making one customer of two who are the same person.
//!
//! Somebody who asks first is told by the same plan by which the command is carried out.

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_core::crm::case::{CaseList, Search, find_cases};
use strowger_core::crm::merge::{LeftOut, Plan, former_of, plan, read_merged};
use strowger_core::crm::rules::customers::read_customer;
use strowger_core::crm::{Customer, keys};
use strowger_core::ids::{CustomerId, TenantId};
use strowger_core::number::E164;
use strowger_core::outbound::task::{keys as task_keys, read_opt_out};
use strowger_core::ports::{RowsRead, Table};
use strowger_core::site::Site;
use strowger_core::state::command::{CrmChange, Refusal, Reply};
use strowger_platform::masking::HIDDEN;
use strowger_service::NodeContext;
use strowger_service::commit::{stored, unexpected};
use strowger_service::crm::customers::{bad, desk, filled, propose, reading, resolve_customer};
use strowger_service::error::{Body, Refused};
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::{Bearer, about};

use crate::limits;

/// The answer to a request about a customer who is not there, or is another one now.
pub(crate) async fn missing(context: &NodeContext, id: &str) -> Refused {
    let not_found = || Refused::not_found(format!("customer {id}"));
    let Ok((tenant, _)) = desk(context) else {
        return not_found();
    };
    let named = CustomerId::from(id);
    let merged = reading(context, move |rows| read_merged(rows, &tenant, &named)).await;
    match merged {
        Ok(Some(row)) => {
            let what = format!(
                "customer {id} was merged into {}: edit that customer instead",
                row.into
            );
            Refused::by_state(&Refusal::Conflict(what))
        }
        Ok(None) => not_found(),
        Err(refused) => refused,
    }
}

/// Adds to the versions of a customer who was merged into that one, and when; and unless only one version is meant, the
/// versions of these.
pub(crate) async fn with_former(
    context: &NodeContext,
    customer: CustomerId,
    (mut shown, is_one): (Vec<api::PastVersion>, bool),
) -> Result<Json<Vec<api::PastVersion>>, Refused> {
    let (tenant, _) = desk(context)?;
    let read = reading(context, move |rows| {
        let versions = match is_one {
            true => Vec::new(),
            false => strowger_service::view::crm::merged_history(rows, &tenant, &customer),
        };
        (former_of(rows, &tenant, &customer), versions)
    });
    let (merged, versions) = read.await?;
    for one in merged {
        let taken_in = shown
            .iter_mut()
            .find(|version| version.version == one.taken_with);
        if let Some(version) = taken_in {
            version.merged.push(one.from.to_string());
        }
    }
    let mask = Bearer::present()?.mask;
    shown.extend(versions.into_iter().map(|one| mask.version(one)));
    Ok(Json(shown))
}

pub async fn merge(
    Unscoped(context): Unscoped,
    Path(from): Path<String>,
    Body(wish): Body<api::MergeWish>,
) -> Result<Json<api::CustomerMerge>, Refused> {
    let into = filled(Some(wish.into)).ok_or_else(|| {
        let what = "missing merge target".to_owned();
        bad(what)
    })?;
    about(&format!("{from} {into}"));
    let (tenant, site) = desk(&context)?;
    let found = reading(&context, move |rows| {
        let read = |text: &str| {
            let id = resolve_customer(rows, &site, text).map_err(bad)?;
            let found = read_customer(rows, &site.tenant, &id);
            found.ok_or_else(|| Refused::not_found(format!("customer {id}")))
        };
        if let Some(merged) = read_merged(rows, &site.tenant, &from.as_str().into()) {
            let what = format!("customer {from} was already merged into {}", merged.into);
            return Err(Refused::by_state(&Refusal::Conflict(what)));
        }
        preview(rows, &site, &read(&from)?, &read(&into)?)
            .map_err(|why| Refused::by_state(&Refusal::Conflict(why)))
    });
    let mut told = found.await??;
    if Bearer::present()?.mask.hides_names() {
        for one in &mut told.left_out {
            HIDDEN.clone_into(&mut one.stays);
            HIDDEN.clone_into(&mut one.goes);
        }
    }
    if wish.dry_run {
        return Ok(Json(told));
    }
    let of = |id: &String| CustomerId::from(id.as_str());
    let change = CrmChange::Merge(of(&told.customer), of(&told.into));
    let reply = propose(&context, wish.command, change).await?;
    let Reply::Customer { id, version } = reply else {
        return Err(unexpected(&reply));
    };
    let read = move |rows: &dyn RowsRead| {
        let found = read_customer(rows, &tenant, &id);
        found.filter(|found| found.version >= version)
    };
    if let Some(now) = stored(&context, read).await? {
        told.numbers = texts(&now.profile.numbers);
    }
    told.done = true;
    Ok(Json(told))
}

fn texts(numbers: &[E164]) -> Vec<String> {
    numbers.iter().map(ToString::to_string).collect()
}

/// Everything that happens if two customers are merged.
fn preview(
    rows: &dyn RowsRead,
    site: &Site,
    from: &Customer,
    into: &Customer,
) -> Result<api::CustomerMerge, String> {
    let (tenant, id) = (&site.tenant, &from.profile.id);
    let Plan { profile, left_out } = plan(from, into)?;
    let refuses = |number: &&E164| read_opt_out(rows, tenant, **number).is_some();
    let (refused, others): (Vec<&E164>, Vec<&E164>) = profile.numbers.iter().partition(refuses);
    let opted_out = others.into_iter().filter(|_| !refused.is_empty());
    let count = |table: Table, prefix: &[u8]| {
        let page = rows.scan(table, prefix, None, limits::PAGE_MAX);
        u64::try_from(page.len()).unwrap_or(u64::MAX)
    };
    let left_out = left_out.into_iter();
    let left_out =
        left_out.map(|LeftOut { name, stays, goes }| api::LeftOutText { name, stays, goes });
    Ok(api::CustomerMerge {
        customer: id.to_string(),
        into: into.profile.id.to_string(),
        done: false,
        numbers: texts(&profile.numbers),
        left_out: left_out.collect(),
        opted_out: opted_out.map(ToString::to_string).collect(),
        contacts: count(Table::Interaction, &keys::timeline(tenant, id)),
        records: count(Table::RecordByCustomer, &keys::all_of_customer(tenant, id)),
        cases: cases_of(rows, tenant, id),
        tasks: count(Table::TaskIndex, &task_keys::of_customer(tenant, id)),
    })
}

fn cases_of(rows: &dyn RowsRead, tenant: &TenantId, customer: &CustomerId) -> u64 {
    let search = Search {
        lists: vec![CaseList::Customer(customer.clone())],
        most: limits::PAGE_MAX,
        look_at: limits::PAGE_MAX,
        ..Search::default()
    };
    let found = find_cases(rows, tenant, &search, |_| true);
    u64::try_from(found.cases.len()).unwrap_or(u64::MAX)
}
