//! Leads that agents write down in talks, and the products to choose for them.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::ProductQuery;
use strowger_core::crm::lead::{self, ASKED, NEXT, OWNER, TalkLead, lead_in};
use strowger_core::crm::rules::customers::read_customer;
use strowger_core::desktop::rules::outcomes::record_of;
use strowger_core::ids::{CallId, ClientName, CustomerId, RecordId, TenantId};
use strowger_core::limits::DAY_MS;
use strowger_core::ports::RowsRead;
use strowger_core::site::Site;
use strowger_core::state::command::CrmChange;
use strowger_core::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_service::commit::stored;
use strowger_service::crm::customers::{bad, desk, propose, reading};
use strowger_service::crm::fields;
use strowger_service::error::Refused;
use strowger_service::security::principal::{Bearer, about};
use strowger_service::{NodeContext, view};

use crate::api::call::dial;
use crate::api::commands::call_named;
use crate::api::desktop::current_customer::customer_of;
use crate::api::desktop::session::{own_agent, permit_talk};
use crate::limits;

/// A text with at most so many days means in how many days, and not a year.
const DAYS_MOST: u64 = 999;

pub async fn products(
    State(context): State<Arc<NodeContext>>,
    Query(wanted): Query<ProductQuery>,
) -> Result<Json<Vec<api::DeskProduct>>, Refused> {
    let call = call_named(wanted.call)?;
    permit_talk(&context, call).await?;
    let (_, site) = desk(&context)?;
    let client = client_of(&context, call).await?;
    let words = wanted.q.unwrap_or_default();
    let most = wanted.limit.unwrap_or(limits::PRODUCTS_FOUND_MAX);
    let most = most.min(limits::PRODUCTS_FOUND_MAX);
    let found = reading(&context, move |rows| {
        view::crm::products(rows, &site, (words.as_str(), client.as_ref()), most)
    });
    found.await.map(Json)
}

/// The client company for which a call is answered. The call may be over.
async fn client_of(context: &NodeContext, call: CallId) -> Result<Option<ClientName>, Refused> {
    let live = {
        let state = context.state.read();
        let row = state.calls.get(&call).filter(|row| !row.recorded);
        row.map(|row| row.client.clone())
    };
    if let Some(client) = live {
        return Ok(client);
    }
    let record = reading(context, move |rows| record_of(rows, call)).await?;
    Ok(record.and_then(|record| record.client))
}

/// A talk in which a lead is written down.
#[derive(Clone)]
struct Talk {
    call: CallId,
    /// The customer, and when the call began; `None` for somebody unknown.
    with: Option<(CustomerId, TimeMs)>,
    /// The client company for which it is.
    client: Option<ClientName>,
    now: TimeMs,
}

impl Talk {
    /// The texts of its lead.
    fn texts(&self, rows: &dyn RowsRead, site: &Site) -> BTreeMap<String, String> {
        let customer = self.with.as_ref().map(|(customer, _)| customer);
        let began = self.with.as_ref().map_or(self.now, |(_, began)| *began);
        let talk = (self.call, customer, self.client.as_ref());
        let known = lead_in(rows, site, talk, (began, self.now));
        known.map(|known| known.content.fields).unwrap_or_default()
    }
}

/// The day that somebody means by a day, or by in how many days it is.
fn day(text: &str, (now, zone): (TimeMs, &TimeZone)) -> String {
    let days = text.trim().parse::<u64>().ok();
    let days = days.filter(|days| *days <= DAYS_MOST);
    days.map_or_else(
        || text.to_owned(),
        |days| strowger_statistics::written(now.plus(days * DAY_MS), zone, "%Y-%m-%d"),
    )
}

/// The texts in the forms in which they are kept. An empty one is to be removed.
fn kept(
    site: &Site,
    mask: &Mask,
    before: &BTreeMap<String, String>,
    mut written: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, String> {
    for (name, text) in &mut written {
        let before = before.get(name).map_or("", String::as_str);
        *text = mask.restored(text, before);
    }
    let names: Vec<String> = written.keys().cloned().collect();
    let spec = site.kind(&lead::kind());
    let spec = spec.map_or(&[][..], |spec| spec.fields.as_slice());
    let mut kept = fields::kept(site, spec, before, written)?;
    for name in names {
        kept.entry(name).or_default();
    }
    Ok(kept)
}

/// Writes down what somebody has learned in a talk: texts for the fields in [`ASKED`], in that order, and the owner.
pub(crate) async fn write(
    context: &NodeContext,
    id: String,
    call: CallId,
    texts: [Option<String>; 5],
) -> Result<(), Refused> {
    permit_talk(context, call).await?;
    let (tenant, site) = desk(context)?;
    let (now, zone) = (
        context.now(),
        strowger_statistics::zone_of(&context.state.read(), &tenant),
    );
    let names = ASKED.into_iter().chain([OWNER]);
    let written = names.zip(texts).filter_map(|(name, text)| {
        let text = text?;
        let text = match name {
            NEXT => day(&text, (now, &zone)),
            _ => text,
        };
        Some((name.to_owned(), text))
    });
    let written: BTreeMap<String, String> = written.collect();
    let with = customer_of(context, call).await?;
    let client = client_of(context, call).await?;
    let talk = Talk {
        call,
        with,
        client,
        now,
    };
    let (own, mask, same) = (Arc::clone(&site), Bearer::present()?.mask, talk.clone());
    let kept = reading(context, move |rows| {
        kept(&own, &mask, &same.texts(rows, &own), written)
    });
    let fields = kept.await?.map_err(bad)?;
    let lead = TalkLead {
        call,
        agent: own_agent(),
        fields: fields.clone(),
    };
    propose(context, Some(id), CrmChange::Lead(Box::new(lead))).await?;
    // An older lead keeps its texts, and only leaves the list.
    let is_left_out = ASKED
        .iter()
        .all(|name| fields.get(*name).is_some_and(String::is_empty));
    // The next look at the desk of this node is to have it.
    let is_there = move |rows: &dyn RowsRead| {
        let now = talk.texts(rows, &site);
        let has = |(name, text): (&String, &String)| {
            now.get(name).map_or("", String::as_str) == text.as_str()
        };
        let is_done = fields.iter().all(has) || is_left_out && !now.contains_key(NEXT);
        is_done.then_some(())
    };
    stored(context, is_there).await.map(drop)
}

/// Calls the customer of a lead that is on the agent's list, from the phone of the agent.
pub(crate) async fn call(
    context: &NodeContext,
    (id, tenant): (String, TenantId),
    lead: String,
) -> Result<Option<CallId>, Refused> {
    about(&lead);
    let agent = own_agent().ok_or_else(|| {
        let what = "only an agent can place this call";
        Refused::bad_request(what, "use the agent's token")
    })?;
    let station = {
        let state = context.state.read();
        let row = state.agents.get(&(tenant.clone(), agent.clone()));
        row.and_then(|row| row.extension.clone())
    };
    let station =
        station.ok_or_else(|| bad("the agent is not signed in at an extension".to_owned()))?;
    let station = station.to_string();
    // An agent's token begins no calls at the phone of somebody else.
    let place = [("extension", station.as_str())].into_iter();
    context.permit_things(&Bearer::present()?, place)?;
    let ((_, site), now) = (desk(context)?, context.now());
    let wanted = RecordId::from(lead.as_str());
    let scope = Bearer::present()?.scope;
    let number = reading(context, move |rows| {
        let due = scope.due_leads(rows, &site, &agent, now);
        let mut due = due.into_iter().map(|lead| lead.content);
        let lead = due.find(|lead| lead.id == wanted)?;
        let customer = read_customer(rows, &site.tenant, &lead.customer?)?;
        customer.profile.numbers.first().copied()
    });
    let number = number.await?.ok_or_else(|| {
        let what = format!("lead {lead} is not on your list, or its customer has no number");
        Refused::bad_request(what, "see `leads` in /v1/desk")
    })?;
    let begun = dial::dial(
        context,
        (id, tenant),
        (station, number.to_string()),
        true,
        Default::default(),
    )
    .await?;
    Ok(begun.0.call.and_then(|call| call.parse().ok()))
}
