//! Cases: lists and counts are read from rows; changes are proposed as commands.
//!
//! Times, phone numbers and field values are normalised here, before they are proposed.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query};
use jiff::tz::TimeZone;
use strowger_analytics::statistics::StatsGrouping;
use strowger_api as api;
use strowger_api::ops::{CaseCountQuery, CaseQuery, VersionQuery};
use strowger_dialplan::phone;
use strowger_model::command::CrmChange;
use strowger_model::crm::case::{
    CaseChange, CaseEdit, CaseList, CaseOwner, CaseProgress, CaseSearch, CaseState, CaseStepTarget, CountBy, NewCase,
    SORT_KEY_BYTES, SlaDuration, UNASSIGNED,
};
use strowger_model::crm::{Case, CaseSpec, HistorySubject};
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, KindName};
use strowger_model::limits::DAY_MS;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_service::crm::customers::{invalid_body, non_blank, page_limit, resolve_client};
use strowger_service::crm::fields;
use strowger_service::desktop::notes;
use strowger_service::error::{ApiError, Body};
use strowger_service::name_lookup::parse_id;
use strowger_service::reader::{Reader, Unscoped};
use strowger_service::security::access_scope::{AccessScope, CaseScope};
use strowger_service::view;

use super::records;
use crate::api::call::cdrs::parse_time;
use crate::limits;

/// The default period for case counts.
const DEFAULT_COUNT_DAYS: u64 = 30;

#[derive(Default)]
struct Filter {
    owners: Option<Vec<Option<CaseOwner>>>,
    kind: Option<KindName>,
    state: Option<CaseState>,
    is_closed: Option<bool>,
    customer: Option<CustomerId>,
    client: Option<ClientName>,
    is_overdue: bool,
    external_id: Option<String>,
}

impl Filter {
    /// The most selective index lists that cover all matching cases.
    fn lists(&self, scope: &CaseScope) -> Vec<CaseList> {
        if let Some(id) = &self.external_id {
            return vec![CaseList::External(id.clone())];
        }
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

    fn matches(&self, case: &Case) -> bool {
        let content = &case.content;
        let owner_mismatch = self.owners.as_ref();
        let owner_mismatch = owner_mismatch.is_some_and(|owners| !owners.contains(&content.owner));
        let mismatches = [
            owner_mismatch,
            self.kind.as_ref().is_some_and(|kind| *kind != content.kind),
            self.state.is_some_and(|state| state != content.state),
            self.customer.is_some() && self.customer != content.customer,
            self.client.is_some() && self.client != content.client,
            self.is_overdue && !case.is_overdue(),
        ];
        !mismatches.contains(&true)
    }
}

/// Parses an owner in site configuration syntax, or a bare agent id.
fn parse_owner(site: &Site, text: &str) -> Result<CaseOwner, String> {
    let agent = AgentId::from(text.trim());
    if site.agents.contains_key(&agent) {
        return Ok(CaseOwner::Agent(agent));
    }
    CaseOwner::parse(text).ok_or_else(|| format!("invalid owner \"{text:.40}\": use agent:ID, team:NAME or queue:NAME"))
}

async fn parse_filter(reader: &Reader, query: &CaseQuery) -> Result<Filter, ApiError> {
    let site = reader.site()?;
    let mut filter = Filter {
        external_id: strowger_service::crm::customers::identifier_filter("external_id", query.external_id.clone())?,
        is_overdue: query.overdue.unwrap_or(false),
        customer: reader.resolve_customer_filter(query.customer.as_deref()).await?,
        client: reader.resolve_filter(StatsGrouping::Client, query.client.as_deref())?.map(ClientName::from),
        kind: query.kind.as_deref().map(KindName::from),
        ..Filter::default()
    };
    if let Some(kind) = &filter.kind
        && site.case_kind(kind).is_none()
    {
        let kinds = site.case_kinds();
        let known = kinds.keys().map(|name| name.as_str());
        return Err(ApiError::unknown_name("case type", kind.as_str(), known));
    }
    match query.state.as_deref() {
        None => filter.is_closed = Some(false),
        Some("all") => {}
        Some(name) => {
            filter.state = CaseState::from_name(name);
            filter.is_closed = filter.state.map(|state| state == CaseState::Closed);
            if filter.state.is_none() {
                let what = format!("invalid case state \"{name}\"");
                return Err(ApiError::bad_request(what, "use open, waiting, closed or all"));
            }
        }
    }
    filter.owners = match (query.mine, query.owner.as_deref(), &reader.scope) {
        (Some(true), _, AccessScope::Agent(agent_id, _)) => {
            let owners = site.owners_of(agent_id).into_iter().map(Some);
            Some(owners.collect())
        }
        (Some(true), ..) => {
            let next = "specify an owner, such as owner=agent:ID";
            return Err(ApiError::bad_request("`mine` requires an agent token", next));
        }
        (_, Some(UNASSIGNED), _) => Some(vec![None]),
        (_, Some(name), _) => Some(vec![Some(match parse_owner(&site, name) {
            Ok(owner) => owner,
            Err(_) => {
                let agent = reader.resolve_filter(StatsGrouping::Agent, Some(name))?;
                CaseOwner::Agent(AgentId::from(agent.unwrap_or_default()))
            }
        })]),
        (_, None, _) => None,
    };
    Ok(filter)
}

pub async fn list(reader: Reader, Query(query): Query<CaseQuery>) -> Result<Json<api::CasePage>, ApiError> {
    let site = reader.site()?;
    let filter = parse_filter(&reader, &query).await?;
    let after = non_blank(query.after).map(|after| {
        let sort_key = hex::decode(&after).ok();
        let sort_key = sort_key.filter(|sort_key| sort_key.len() == SORT_KEY_BYTES);
        sort_key.ok_or_else(|| invalid_body(format!("invalid case list cursor \"{after}\"")))
    });
    let search = CaseSearch {
        lists: filter.lists(reader.case_scope()),
        is_closed: filter.is_closed,
        after: after.transpose()?,
        limit: page_limit(query.limit),
        scan_limit: limits::CASE_SCAN_MAX,
    };
    let page = reader.blocking(move |reader| reader.cases(&site, &search, |case| filter.matches(case)));
    page.await.map(Json)
}

pub async fn kinds(reader: Reader) -> Result<Json<Vec<api::CaseKind>>, ApiError> {
    let site = reader.site()?;
    Ok(Json(view::crm::case_kinds(&site)))
}

pub async fn count(reader: Reader, Query(query): Query<CaseCountQuery>) -> Result<Json<api::CaseCounts>, ApiError> {
    let name = query.by.as_deref().unwrap_or(CountBy::Kind.as_str());
    let group_by = CountBy::from_name(name);
    // A client must not learn about other clients' agents.
    let group_by = group_by.filter(|group_by| *group_by != CountBy::Owner || !reader.scope.is_client_scope());
    let group_by = group_by.ok_or_else(|| {
        let what = format!("cannot group cases by \"{name}\"");
        ApiError::invalid_choice(what, &CountBy::ALL.map(CountBy::as_str))
    })?;
    let zone = reader.zone();
    let to = parse_time(query.to.as_deref(), &zone)?.unwrap_or_else(|| reader.now().plus(1));
    let from = parse_time(query.from.as_deref(), &zone)?;
    let from = from.unwrap_or_else(|| to.before(DEFAULT_COUNT_DAYS * DAY_MS));
    let rows = reader.blocking(move |reader| reader.case_counts(group_by, (from, to))).await??;
    Ok(Json(api::CaseCounts { by: group_by.as_str().to_owned(), from_at: from.into(), to_at: to.into(), rows }))
}

pub async fn show(reader: Reader, Path(id): Path<String>) -> Result<Json<api::Case>, ApiError> {
    reader.case(reader.find(&id)?).await.map(Json)
}

pub async fn history(
    Unscoped(context): Unscoped,
    Path(id): Path<String>,
    Query(query): Query<VersionQuery>,
) -> Result<Json<Vec<api::HistoricalVersion>>, ApiError> {
    let subject = HistorySubject::Case(parse_id("case", &id)?);
    records::history(&context, subject, format!("case {id}"), query).await
}

struct CaseParser {
    site: Arc<Site>,
    zone: TimeZone,
    now: TimeMs,
    mask: Mask,
    /// The agent, for an agent token.
    agent: Option<AgentId>,
}

impl CaseParser {
    fn new(reader: &Reader) -> Result<Self, ApiError> {
        let site = reader.site()?;
        let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
        let agent = reader.agent();
        Ok(Self { site, zone, now: reader.now(), mask: reader.mask.clone(), agent })
    }

    /// Parses an absolute time, a date (meaning the end of that day), or a duration from now.
    fn parse_time(&self, text: &str) -> Result<TimeMs, String> {
        let text = text.trim();
        if let Some(duration) = SlaDuration::parse(text) {
            return Ok(self.now.plus(duration.as_ms()));
        }
        let is_date = text.parse::<jiff::civil::Date>().is_ok() && text.len() == 10;
        let datetime = if is_date { format!("{text} 23:59") } else { text.to_owned() };
        strowger_analytics::statistics::parse_time(&datetime, &self.zone).ok_or_else(|| {
            format!("invalid time \"{text:.40}\": use a value such as 2026-11-22 09:00, 2026-11-22 or 3 days")
        })
    }

    /// Normalises field values to their stored form. An empty value removes the field.
    fn fields(
        &self,
        kind: &KindName,
        before: &BTreeMap<String, String>,
        input: BTreeMap<String, Option<String>>,
    ) -> Result<BTreeMap<String, String>, String> {
        let default_spec = CaseSpec::default();
        let spec = self.site.case_kind(kind).unwrap_or(&default_spec);
        let mut values = BTreeMap::new();
        for (name, text) in input {
            let old = before.get(&name);
            let is_known = spec.fields.iter().any(|field| field.name == name);
            if !is_known && old.is_none() {
                let known: Vec<&str> = spec.fields.iter().map(|field| field.name.as_str()).collect();
                let known = match known.as_slice() {
                    [] => "none".to_owned(),
                    known => known.join(", "),
                };
                return Err(format!("case type {kind} has no field {name:.40}; available: {known}"));
            }
            let text = text.unwrap_or_default();
            let old = old.map_or("", String::as_str);
            values.insert(name, self.mask.restore_masked(&text, old));
        }
        let names: Vec<String> = values.keys().cloned().collect();
        let mut normalised = fields::normalise_fields(&self.site, &spec.fields, before, values)?;
        for name in names {
            normalised.entry(name).or_default();
        }
        Ok(normalised)
    }

    fn open(&self, reader: &Reader, request: api::CaseRequest) -> Result<NewCase, String> {
        let site = &self.site;
        let kind = non_blank(request.kind).ok_or("missing case type (`kind`), such as complaint")?;
        let kind = KindName::from(kind);
        if site.case_kind(&kind).is_none() {
            let known = site.case_kinds().into_keys();
            let known: Vec<&str> = known.map(KindName::as_str).collect();
            let known = known.join(", ");
            return Err(format!("unknown case type {kind}; available: {known}"));
        }
        let accepts_external_id = self.agent.is_none() && reader.require_level(3, "external IDs").is_ok();
        let external_id = non_blank(request.external_id).filter(|_| accepts_external_id);
        let progress = CaseProgress {
            state: request.state.as_deref().map(parse_state).transpose()?,
            step: request.step,
            opened_at: self.optional_time(request.opened)?,
            closed_at: self.optional_time(request.closed)?,
        };
        let progress = (progress != CaseProgress::default()).then(|| Box::new(progress));
        if progress.is_some() && external_id.is_none() {
            return Err(
                "setting a new case's state, step, opening time or closing time requires an external ID".to_owned()
            );
        }
        let no_fields = BTreeMap::new();
        let mut fields = self.fields(&kind, &no_fields, request.fields)?;
        fields.retain(|_, text| !text.is_empty());
        let customer = non_blank(request.customer);
        let customer = customer.map(|text| reader.resolve_customer(site, &text));
        let number = non_blank(request.number).map(|text| phone::parse(&site.numbering, &text));
        let owner = non_blank(request.owner).map(|text| parse_owner(site, &text));
        // Default to the token's first team as the owner, since a team lead cannot see an unowned case.
        let team = reader
            .scope
            .teams()
            .and_then(|teams| teams.names.first())
            .filter(|_| site.case_kind(&kind).is_some_and(|spec| spec.owner.is_none()))
            .cloned()
            .map(CaseOwner::Team);
        // Below feature level 3, no case type has actions and `skip_actions` must stay unset.
        let has_actions = site.case_kind(&kind).is_some_and(|spec| !spec.actions.is_empty());
        Ok(NewCase {
            external_id,
            progress,
            skip_actions: has_actions && self.agent.is_none() && request.skip_actions == Some(true),
            subject: non_blank(request.subject).unwrap_or_default(),
            customer: customer.transpose()?,
            client: resolve_client(site, request.client, None)?,
            number: number.transpose()?,
            owner: owner.transpose()?.or(team),
            due: self.optional_time(request.due)?,
            call_back: self.callback_time(request.call_back)?,
            note: request.note.unwrap_or_default(),
            call: parse_call(request.call)?,
            agent: self.agent.clone(),
            fields,
            ..NewCase::new(kind)
        })
    }

    fn optional_time(&self, text: Option<String>) -> Result<Option<TimeMs>, String> {
        non_blank(text).map(|text| self.parse_time(&text)).transpose()
    }

    /// Parses the time of a promised callback, which may be `now`.
    fn callback_time(&self, text: Option<String>) -> Result<Option<TimeMs>, String> {
        match text {
            // The time must still be in the future when the change is committed.
            Some(text) if text.trim() == "now" => Ok(Some(self.now.plus(limits::CALL_BACK_NOW_MS))),
            text => self.optional_time(text),
        }
    }

    fn edit(&self, reader: &Reader, before: &Case, request: api::CaseRequest) -> Result<CaseEdit, String> {
        let (site, content) = (&self.site, &before.content);
        let (immutable, id) = ([&request.kind, &request.client, &request.number], before.id);
        if immutable.into_iter().any(Option::is_some) {
            return Err("a case's type, client and number cannot be changed".to_owned());
        }
        let state = request.state.as_deref().map(parse_state);
        let step = request.step.map(|title| match title.trim() {
            "" => CaseStepTarget::Next,
            title => CaseStepTarget::Named(title.to_owned()),
        });
        let customer = non_blank(request.customer);
        let customer = customer.map(|text| reader.resolve_customer(site, &text));
        let owner = non_blank(request.owner).map(|text| parse_owner(site, &text));
        let call_back = match request.call_back {
            // An empty value clears the callback: it was made or cancelled.
            Some(text) if text.trim().is_empty() => Some(TimeMs(0)),
            text => self.callback_time(text)?,
        };
        let subject = request.subject;
        Ok(CaseEdit {
            case: id,
            expected: request.version,
            state: state.transpose()?,
            step,
            owner: owner.transpose()?,
            subject: subject.map(|text| self.mask.restore_masked(text.trim(), &content.subject)),
            fields: self.fields(&content.kind, &content.fields, request.fields)?,
            customer: customer.transpose()?,
            due: self.optional_time(request.due)?,
            call_back,
            note: request.note.unwrap_or_default(),
            call: parse_call(request.call)?,
        })
    }
}

fn parse_state(name: &str) -> Result<CaseState, &'static str> {
    CaseState::from_name(&name.trim().to_lowercase()).ok_or("invalid case state: use open, waiting or closed")
}

fn parse_call(text: Option<String>) -> Result<Option<CallId>, String> {
    let call = non_blank(text).map(|text| text.parse::<CallId>());
    call.transpose().map_err(|error| error.to_string())
}

/// Rejects references to a customer or call outside the token's scope, since the case would expose their details.
fn permit(reader: &Reader, request: &api::CaseRequest) -> Result<(), ApiError> {
    let call = parse_call(request.call.clone()).map_err(invalid_body)?;
    if let Some(call) = call {
        reader.permit_call_write(call)?;
    }
    if let Some(client) = non_blank(request.client.clone()) {
        reader.permit_client(&client.into(), call)?;
    }
    let Some(customer) = non_blank(request.customer.clone()) else {
        return Ok(());
    };
    if reader.can_refer_to(&customer) {
        return Ok(());
    }
    Err(reader.forbid(&format!("has no access to customer {customer:.40}")))
}

/// Builds the change for a request. `before` is the case being edited, or `None` to open a new one.
pub(crate) async fn build_change(
    reader: &Reader,
    mut request: api::CaseRequest,
    before: Option<Case>,
) -> Result<CaseChange, ApiError> {
    permit(reader, &request)?;
    let note = request.note.take().map(|note| notes::sanitise(&note));
    request.note = note.transpose()?;
    let parser = CaseParser::new(reader)?;
    let owner = request.owner.as_ref().and_then(|text| parse_owner(&parser.site, text.trim()).ok());
    let current = before.as_ref().and_then(|case| case.content.owner.as_ref());
    if let Some(owner) = owner.filter(|owner| Some(owner) != current) {
        reader.permit_owner(&owner)?;
    }
    let change = reader.blocking(move |reader| match &before {
        Some(before) => parser.edit(reader, before, request).map(CaseChange::Edit),
        None => parser.open(reader, request).map(CaseChange::Open),
    });
    change.await?.map_err(invalid_body)
}

/// The number of notes the case will have once the request is applied.
fn expected_note_count(before: Option<&Case>, request: &api::CaseRequest) -> usize {
    let adds_note = request.note.as_ref().is_some_and(|note| !note.trim().is_empty());
    before.map_or(0, |before| before.notes.len()) + usize::from(adds_note)
}

pub async fn create(reader: Reader, Body(mut request): Body<api::CaseRequest>) -> Result<Json<api::Case>, ApiError> {
    if request.client.is_none() && request.call.is_none() {
        // A case opened from a conversation inherits the conversation's client, just as a case opened from a call does.
        let mut inbox_customers = reader.inbox_customers();
        inbox_customers.retain(|(customer, _)| request.customer.as_deref() == Some(customer.as_str()));
        inbox_customers.dedup();
        if let [(_, Some(client))] = inbox_customers.as_slice() {
            request.client = Some(client.to_string());
        }
    }
    reader.check_rate_limit()?;
    let (command, notes) = (request.command.clone(), expected_note_count(None, &request));
    let change = build_change(&reader, request, None).await?;
    reader.write_case(command, change, notes).await.map(Json)
}

pub async fn patch(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::CaseRequest>,
) -> Result<Json<api::Case>, ApiError> {
    reader.check_rate_limit()?;
    let before = reader.find(&id)?;
    let (command, notes) = (request.command.clone(), expected_note_count(Some(&before), &request));
    let change = build_change(&reader, request, Some(before)).await?;
    reader.write_case(command, change, notes).await.map(Json)
}

pub async fn remove(reader: Reader, Path(id): Path<String>) -> Result<Json<serde_json::Value>, ApiError> {
    let case = parse_id("case", &id)?;
    reader.propose(None, CrmChange::DeleteCase { case }).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

/// Builds the case change submitted with a call's wrap-up.
pub(crate) async fn wrap_up_change(reader: &Reader, request: api::CaseRequest) -> Result<CaseChange, ApiError> {
    let before = match non_blank(request.case.clone()) {
        Some(id) => Some(reader.find(&id)?),
        None => None,
    };
    build_change(reader, request, before).await
}
