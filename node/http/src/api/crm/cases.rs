//! Cases: lists and counts are read from rows, changes are proposed as commands.
//!
//! Times, numbers and the values of fields are normalised here, before they are proposed.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{CaseCountQuery, CaseQuery, VersionQuery};
use strowger_core::crm::case::{
    CaseChange, CaseEdit, CaseList, CaseOwner, CaseState, CountBy, NOBODY, NewCase, PLACE_BYTES,
    Search, StepTo, Term,
};
use strowger_core::crm::{Case, CaseSpec, HistoryOf};
use strowger_core::ids::{AgentId, CallId, CaseId, ClientName, CustomerId, KindName};
use strowger_core::limits::DAY_MS;
use strowger_core::site::Site;
use strowger_core::state::command::CrmChange;
use strowger_core::time::TimeMs;
use strowger_dialplan::phone;
use strowger_platform::masking::Mask;
use strowger_service::crm::customers::{bad, client_named, filled, page_limit};
use strowger_service::crm::fields;
use strowger_service::desktop::notes;
use strowger_service::error::{Body, Refused};
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::access_scope::{AccessScope, CaseSight};
use strowger_service::view;
use strowger_statistics::Of;

use super::records;
use crate::api::call::cdrs::moment;
use crate::limits;

/// Days that are counted unless a request says otherwise.
const COUNTED_DAYS: u64 = 30;

/// The filters of a list.
#[derive(Default)]
struct Filter {
    owners: Option<Vec<Option<CaseOwner>>>,
    kind: Option<KindName>,
    state: Option<CaseState>,
    is_over: Option<bool>,
    customer: Option<CustomerId>,
    client: Option<ClientName>,
    is_overdue: bool,
}

impl Filter {
    /// The lists that have all that is wanted, and as little else as can be.
    fn lists(&self, scope: &CaseSight) -> Vec<CaseList> {
        let customer = self.customer.clone().map(CaseList::Customer);
        let client = self.client.clone().map(CaseList::Client);
        let kind = self.kind.clone().map(CaseList::Kind);
        match (customer, &self.owners) {
            (Some(customer), _) => vec![customer],
            (None, Some(owners)) => owners.iter().cloned().map(CaseList::Owner).collect(),
            (None, None) => match client.or(kind) {
                Some(list) => vec![list],
                None => scope.lists(),
            },
        }
    }

    fn fits(&self, case: &Case) -> bool {
        let content = &case.content;
        let other_owner = self.owners.as_ref();
        let other_owner = other_owner.is_some_and(|owners| !owners.contains(&content.owner));
        let is_other = [
            other_owner,
            self.kind.as_ref().is_some_and(|kind| *kind != content.kind),
            self.state.is_some_and(|state| state != content.state),
            self.customer.is_some() && self.customer != content.customer,
            self.client.is_some() && self.client != content.client,
            self.is_overdue && !case.is_overdue(),
        ];
        !is_other.contains(&true)
    }
}

fn missing(id: impl std::fmt::Display) -> Refused {
    Refused::not_found(format!("case {id}"))
}

fn case_named(id: &str) -> Result<CaseId, Refused> {
    id.parse().map_err(|_| missing(id))
}

/// The owner that a text names: as the site writes it, or an agent by the id.
fn owner_named(site: &Site, text: &str) -> Result<CaseOwner, String> {
    let agent = AgentId::from(text.trim());
    if site.agents.contains_key(&agent) {
        return Ok(CaseOwner::Agent(agent));
    }
    CaseOwner::read(text).ok_or_else(|| {
        let told: String = text.chars().take(40).collect();
        format!("invalid owner \"{told}\": use agent:ID, team:NAME or queue:NAME")
    })
}

/// The filters that a request means.
async fn filter(reader: &Reader, wanted: &CaseQuery) -> Result<Filter, Refused> {
    let site = reader.site()?;
    let mut filter = Filter {
        is_overdue: wanted.overdue.unwrap_or(false),
        customer: reader.named_customer(wanted.customer.as_deref()).await?,
        client: reader
            .named(Of::Client, wanted.client.as_deref())?
            .map(ClientName::from),
        kind: wanted.kind.as_deref().map(KindName::from),
        ..Filter::default()
    };
    if let Some(kind) = &filter.kind
        && site.case_kind(kind).is_none()
    {
        let kinds = site.case_kinds();
        let known = kinds.keys().map(|name| name.as_str());
        return Err(Refused::unknown("case type", kind.as_str(), known));
    }
    match wanted.state.as_deref() {
        None => filter.is_over = Some(false),
        Some("all") => {}
        Some(word) => {
            filter.state = CaseState::named(word);
            filter.is_over = filter.state.map(|state| state == CaseState::Closed);
            if filter.state.is_none() {
                let what = format!("invalid case state \"{word}\"");
                return Err(Refused::bad_request(
                    what,
                    "use open, waiting, closed or all",
                ));
            }
        }
    }
    filter.owners = match (wanted.mine, wanted.owner.as_deref(), &reader.scope) {
        (Some(true), _, AccessScope::Agent(own, _)) => {
            let owners = site.owners_of(own).into_iter().map(Some);
            Some(owners.collect())
        }
        (Some(true), ..) => {
            let next = "specify an owner, such as owner=agent:ID";
            return Err(Refused::bad_request("`mine` requires an agent token", next));
        }
        (_, Some(NOBODY), _) => Some(vec![None]),
        (_, Some(word), _) => Some(vec![Some(match owner_named(&site, word) {
            Ok(owner) => owner,
            Err(_) => {
                let agent = reader.named(Of::Agent, Some(word))?;
                CaseOwner::Agent(AgentId::from(agent.unwrap_or_default()))
            }
        })]),
        (_, None, _) => None,
    };
    Ok(filter)
}

pub async fn list(
    reader: Reader,
    Query(wanted): Query<CaseQuery>,
) -> Result<Json<api::CasePage>, Refused> {
    let site = reader.site()?;
    let filter = filter(&reader, &wanted).await?;
    let after = filled(wanted.after).map(|after| {
        let place = hex::decode(&after).ok();
        let place = place.filter(|place| place.len() == PLACE_BYTES);
        place.ok_or_else(|| bad(format!("invalid case list cursor \"{after}\"")))
    });
    let search = Search {
        lists: filter.lists(reader.case_scope()),
        is_over: filter.is_over,
        after: after.transpose()?,
        most: page_limit(wanted.limit),
        look_at: limits::CASES_READ,
    };
    let page =
        reader.blocking(move |reader| reader.cases(&site, &search, |case| filter.fits(case)));
    page.await.map(Json)
}

pub async fn kinds(reader: Reader) -> Result<Json<Vec<api::CaseKind>>, Refused> {
    let site = reader.site()?;
    Ok(Json(view::crm::case_kinds(&site)))
}

pub async fn count(
    reader: Reader,
    Query(counted): Query<CaseCountQuery>,
) -> Result<Json<api::CaseCounts>, Refused> {
    let word = counted.by.as_deref().unwrap_or(CountBy::Kind.as_str());
    let by = CountBy::named(word);
    // A client company does not know the agents of others.
    let by = by.filter(|by| *by != CountBy::Owner || !reader.scope.is_clients());
    let by = by.ok_or_else(|| {
        let what = format!("cannot group cases by \"{word}\"");
        let all = CountBy::ALL.map(CountBy::as_str).join(", ");
        Refused::bad_request(what, &format!("use one of {all}"))
    })?;
    let zone = reader.zone();
    let to = moment(counted.to.as_deref(), &zone)?.unwrap_or_else(|| reader.now().plus(1));
    let from = moment(counted.from.as_deref(), &zone)?;
    let from = from.unwrap_or_else(|| to.before(COUNTED_DAYS * DAY_MS));
    let rows = reader
        .blocking(move |reader| reader.case_counts(by, (from, to)))
        .await??;
    Ok(Json(api::CaseCounts {
        by: by.as_str().to_owned(),
        from_at: from.rfc3339(),
        to_at: to.rfc3339(),
        rows,
    }))
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Case>, Refused> {
    reader.case(reader.find(&id)?).await.map(Json)
}

pub async fn history(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(past): Query<VersionQuery>,
) -> Result<Json<Vec<api::PastVersion>>, Refused> {
    let of = HistoryOf::Case(case_named(&id)?);
    records::history(&context, of, format!("case {id}"), past).await
}

/// All that is needed to understand what somebody writes about a case.
struct Desk {
    site: Arc<Site>,
    zone: TimeZone,
    now: TimeMs,
    mask: Mask,
    /// The agent whose token it is.
    agent: Option<AgentId>,
}

impl Desk {
    fn of(reader: &Reader) -> Result<Self, Refused> {
        let site = reader.site()?;
        let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
        let agent = reader.agent();
        Ok(Self {
            site,
            zone,
            now: reader.now(),
            mask: reader.mask.clone(),
            agent,
        })
    }

    /// The time that a text means: a time, the end of a day, or so long from now on.
    fn time(&self, text: &str) -> Result<TimeMs, String> {
        let text = text.trim();
        if let Some(term) = Term::read(text) {
            return Ok(self.now.plus(term.ms()));
        }
        let is_day = text.parse::<jiff::civil::Date>().is_ok() && text.len() == 10;
        let whole = if is_day {
            format!("{text} 23:59")
        } else {
            text.to_owned()
        };
        strowger_statistics::moment(&whole, &self.zone).ok_or_else(|| {
            let told: String = text.chars().take(40).collect();
            format!("invalid time \"{told}\": use a value such as 2026-11-22 09:00, 2026-11-22 or 3 days")
        })
    }

    /// The values of fields in the form in which they are kept. Those that are to be removed are empty.
    fn fields(
        &self,
        kind: &KindName,
        before: &BTreeMap<String, String>,
        written: BTreeMap<String, Option<String>>,
    ) -> Result<BTreeMap<String, String>, String> {
        let unknown = CaseSpec::default();
        let spec = self.site.case_kind(kind).unwrap_or(&unknown);
        let mut texts = BTreeMap::new();
        for (name, text) in written {
            let old = before.get(&name);
            let is_known = spec.fields.iter().any(|field| field.name == name);
            if !is_known && old.is_none() {
                let known: Vec<&str> = spec.fields.iter().map(|one| one.name.as_str()).collect();
                let name: String = name.chars().take(40).collect();
                let known = match known.as_slice() {
                    [] => "none".to_owned(),
                    known => known.join(", "),
                };
                return Err(format!(
                    "case type {kind} has no field {name}; available: {known}"
                ));
            }
            let text = text.unwrap_or_default();
            let old = old.map_or("", String::as_str);
            texts.insert(name, self.mask.restored(&text, old));
        }
        let names: Vec<String> = texts.keys().cloned().collect();
        let mut kept = fields::kept(&self.site, &spec.fields, before, texts)?;
        for name in names {
            kept.entry(name).or_default();
        }
        Ok(kept)
    }

    /// A new case as somebody wishes it.
    fn open(&self, reader: &Reader, wish: api::CaseWish) -> Result<NewCase, String> {
        let site = &self.site;
        let kind = filled(wish.kind).ok_or("missing case type (`kind`), such as complaint")?;
        let kind = KindName::from(kind);
        if site.case_kind(&kind).is_none() {
            let known = site.case_kinds().into_keys();
            let known: Vec<&str> = known.map(KindName::as_str).collect();
            let known = known.join(", ");
            return Err(format!("unknown case type {kind}; available: {known}"));
        }
        if wish.state.is_some() || wish.step.is_some() {
            return Err(
                "cannot set the state or step of a new case: it opens at its first step".to_owned(),
            );
        }
        let none = BTreeMap::new();
        let mut fields = self.fields(&kind, &none, wish.fields)?;
        fields.retain(|_, text| !text.is_empty());
        let customer = filled(wish.customer);
        let customer = customer.map(|text| reader.resolve_customer(site, &text));
        let number = filled(wish.number).map(|text| phone::parse(&site.numbering, &text));
        let owner = filled(wish.owner).map(|text| owner_named(site, &text));
        Ok(NewCase {
            subject: filled(wish.subject).unwrap_or_default(),
            customer: customer.transpose()?,
            client: client_named(site, wish.client, None)?,
            number: number.transpose()?,
            owner: owner.transpose()?,
            due: self.optional(wish.due)?,
            call_back: self.call_back(wish.call_back)?,
            note: wish.note.unwrap_or_default(),
            call: call_of(wish.call)?,
            agent: self.agent.clone(),
            fields,
            ..NewCase::of(kind)
        })
    }

    fn optional(&self, text: Option<String>) -> Result<Option<TimeMs>, String> {
        filled(text).map(|text| self.time(&text)).transpose()
    }

    /// The time of a promised call, which may be `now`.
    fn call_back(&self, text: Option<String>) -> Result<Option<TimeMs>, String> {
        match text {
            // The time has to lie ahead when the change is committed.
            Some(text) if text.trim() == "now" => Ok(Some(self.now.plus(limits::CALL_BACK_NOW_MS))),
            text => self.optional(text),
        }
    }

    /// Changes of a case as somebody wishes them.
    fn edit(
        &self,
        reader: &Reader,
        before: &Case,
        wish: api::CaseWish,
    ) -> Result<CaseEdit, String> {
        let (site, content) = (&self.site, &before.content);
        let (of_new, id) = ([&wish.kind, &wish.client, &wish.number], before.id);
        if of_new.into_iter().any(Option::is_some) {
            return Err("a case's type, client and number cannot be changed".to_owned());
        }
        let state = wish.state.map(|word| {
            let state = CaseState::named(word.trim());
            state.ok_or("invalid case state: use open, waiting or closed")
        });
        let step = wish.step.map(|title| match title.trim() {
            "" => StepTo::Next,
            title => StepTo::Named(title.to_owned()),
        });
        let customer = filled(wish.customer);
        let customer = customer.map(|text| reader.resolve_customer(site, &text));
        let owner = filled(wish.owner).map(|text| owner_named(site, &text));
        let call_back = match wish.call_back {
            // It is made, or not promised any more.
            Some(text) if text.trim().is_empty() => Some(TimeMs(0)),
            text => self.call_back(text)?,
        };
        let subject = wish.subject;
        Ok(CaseEdit {
            case: id,
            expected: wish.version,
            state: state.transpose()?,
            step,
            owner: owner.transpose()?,
            subject: subject.map(|text| self.mask.restored(text.trim(), &content.subject)),
            fields: self.fields(&content.kind, &content.fields, wish.fields)?,
            customer: customer.transpose()?,
            due: self.optional(wish.due)?,
            call_back,
            note: wish.note.unwrap_or_default(),
            call: call_of(wish.call)?,
        })
    }
}

fn call_of(text: Option<String>) -> Result<Option<CallId>, String> {
    let call = filled(text).map(|text| text.parse::<CallId>());
    call.transpose().map_err(|error| error.to_string())
}

/// Refuses somebody who would name a customer or a call that the own token does not show: the case would tell more of
/// them.
fn permit(reader: &Reader, wish: &api::CaseWish) -> Result<(), Refused> {
    let call = call_of(wish.call.clone()).map_err(bad)?;
    if let Some(call) = call {
        reader.permit_talk(call)?;
    }
    if let Some(client) = filled(wish.client.clone()) {
        reader.permit_client(&client.into(), call)?;
    }
    let Some(customer) = filled(wish.customer.clone()) else {
        return Ok(());
    };
    if reader.may_refer_to(&customer) {
        return Ok(());
    }
    let customer: String = customer.chars().take(40).collect();
    Err(reader.forbid(&format!("has no access to customer {customer}")))
}

/// The change that a wish means. `before` is the case that it changes, if it opens none.
pub(crate) async fn change(
    reader: &Reader,
    mut wish: api::CaseWish,
    before: Option<Case>,
) -> Result<CaseChange, Refused> {
    permit(reader, &wish)?;
    let note = wish.note.take().map(|note| notes::cleaned(&note));
    wish.note = note.transpose()?;
    let desk = Desk::of(reader)?;
    let owner = wish
        .owner
        .as_ref()
        .and_then(|text| owner_named(&desk.site, text.trim()).ok());
    let current = before.as_ref().and_then(|case| case.content.owner.as_ref());
    if let Some(owner) = owner.filter(|owner| Some(owner) != current) {
        reader.permit_owner(&owner)?;
    }
    let change = reader.blocking(move |reader| match &before {
        Some(before) => desk.edit(reader, before, wish).map(CaseChange::Edit),
        None => desk.open(reader, wish).map(CaseChange::Open),
    });
    change.await?.map_err(bad)
}

/// How many notes a case has once a wish is written.
fn notes_with(before: Option<&Case>, wish: &api::CaseWish) -> usize {
    let is_written = wish
        .note
        .as_ref()
        .is_some_and(|note| !note.trim().is_empty());
    before.map_or(0, |before| before.notes.len()) + usize::from(is_written)
}

pub async fn create(
    reader: Reader,
    Body(mut wish): Body<api::CaseWish>,
) -> Result<Json<api::Case>, Refused> {
    if wish.client.is_none() && wish.call.is_none() {
        // A case from a conversation belongs to its client, like one from a call.
        let mut held = reader.inbox_customers();
        held.retain(|(customer, _)| wish.customer.as_deref() == Some(customer.as_str()));
        held.dedup();
        if let [(_, Some(client))] = held.as_slice() {
            wish.client = Some(client.to_string());
        }
    }
    reader.count_change()?;
    let (command, notes) = (wish.command.clone(), notes_with(None, &wish));
    let change = change(&reader, wish, None).await?;
    reader.write_case(command, change, notes).await.map(Json)
}

pub async fn patch(
    reader: Reader,
    Path(id): Path<String>,
    Body(wish): Body<api::CaseWish>,
) -> Result<Json<api::Case>, Refused> {
    reader.count_change()?;
    let before = reader.find(&id)?;
    let (command, notes) = (wish.command.clone(), notes_with(Some(&before), &wish));
    let change = change(&reader, wish, Some(before)).await?;
    reader.write_case(command, change, notes).await.map(Json)
}

pub async fn remove(
    reader: Reader,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let case = case_named(&id)?;
    reader.propose(None, CrmChange::DeleteCase { case }).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

/// The change of a case that somebody wants to write with the end of a talk.
pub(crate) async fn of_talk(reader: &Reader, wish: api::CaseWish) -> Result<CaseChange, Refused> {
    let before = match filled(wish.case.clone()) {
        Some(id) => Some(reader.find(&id)?),
        None => None,
    };
    change(reader, wish, before).await
}
