//! Cases: lists and counts are read from rows, changes are proposed as commands.
//!
//! Times, numbers and the values of fields are normalised here, before they are proposed.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, Query, State};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::{CaseCountQuery, CaseQuery, VersionQuery};
use strowger_core::crm::case::{
    CaseChange, CaseEdit, CaseList, CaseOwner, CaseState, CountBy, NOBODY, NewCase, PLACE_BYTES,
    Search, StepTo, Term, count_cases, find_cases, read_case,
};
use strowger_core::crm::{Case, CaseSpec, HistoryOf};
use strowger_core::ids::{AgentId, CallId, CaseId, ClientName, CustomerId, KindName};
use strowger_core::limits::DAY_MS;
use strowger_core::ports::RowsRead;
use strowger_core::site::Site;
use strowger_core::state::command::{CrmChange, Reply};
use strowger_core::time::TimeMs;
use strowger_dialplan::phone;
use strowger_platform::masking::Mask;
use strowger_service::commit::{stored, unexpected};
use strowger_service::crm::customers::{
    bad, client_named, desk, filled, page_limit, propose, reading,
};
use strowger_service::crm::fields;
use strowger_service::desktop::notes;
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::{
    AccessScope, CaseSight, Thing, customer_at_hand, customers_in_inbox,
};
use strowger_service::security::principal::Bearer;
use strowger_service::{NodeContext, filters, view};
use strowger_statistics::Of;

use super::records;
use crate::api::call::cdrs::moment;
use crate::api::desktop::session;
use crate::limits;

type Shared = State<Arc<NodeContext>>;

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
    scope: CaseSight,
}

impl Filter {
    /// The lists that have all that is wanted, and as little else as can be.
    fn lists(&self) -> Vec<CaseList> {
        let customer = self.customer.clone().map(CaseList::Customer);
        let client = self.client.clone().map(CaseList::Client);
        let kind = self.kind.clone().map(CaseList::Kind);
        match (customer, &self.owners) {
            (Some(customer), _) => vec![customer],
            (None, Some(owners)) => owners.iter().cloned().map(CaseList::Owner).collect(),
            (None, None) => match client.or(kind) {
                Some(list) => vec![list],
                None => self.scope.lists(),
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
        !is_other.contains(&true) && self.scope.sees(case)
    }
}

/// The cases that the bearer of the present request sees.
fn seen(context: &NodeContext, bearer: &Bearer) -> CaseSight {
    bearer.scope.of_cases(&context.state.read())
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
async fn filter(context: &NodeContext, wanted: &CaseQuery) -> Result<Filter, Refused> {
    let (_, site) = desk(context)?;
    let bearer = Bearer::present()?;
    let mut filter = Filter {
        scope: seen(context, &bearer),
        is_overdue: wanted.overdue.unwrap_or(false),
        customer: filters::customer(context, wanted.customer.as_deref()).await?,
        client: context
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
    filter.owners = match (wanted.mine, wanted.owner.as_deref(), &bearer.scope) {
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
                let agent = context.named(Of::Agent, Some(word))?;
                CaseOwner::Agent(AgentId::from(agent.unwrap_or_default()))
            }
        })]),
        (_, None, _) => None,
    };
    Ok(filter)
}

pub async fn list(
    State(context): Shared,
    Query(wanted): Query<CaseQuery>,
) -> Result<Json<api::CasePage>, Refused> {
    let (tenant, site) = desk(&context)?;
    let bearer = Bearer::present()?;
    let filter = filter(&context, &wanted).await?;
    let after = filled(wanted.after).map(|after| {
        let place = hex::decode(&after).ok();
        let place = place.filter(|place| place.len() == PLACE_BYTES);
        place.ok_or_else(|| bad(format!("invalid case list cursor \"{after}\"")))
    });
    let search = Search {
        lists: filter.lists(),
        is_over: filter.is_over,
        after: after.transpose()?,
        most: page_limit(wanted.limit),
        look_at: limits::CASES_READ,
    };
    let page = reading(&context, move |rows| {
        let found = find_cases(rows, &tenant, &search, |case| filter.fits(case));
        let cases = found.cases.iter();
        let cases = cases.map(|one| told(&bearer, view::crm::listed_case(rows, &site, one)));
        api::CasePage {
            cases: cases.collect(),
            next: found.next.map(hex::encode),
        }
    });
    page.await.map(Json)
}

pub async fn kinds(State(context): Shared) -> Result<Json<Vec<api::CaseKind>>, Refused> {
    let (_, site) = desk(&context)?;
    Ok(Json(view::crm::case_kinds(&site)))
}

pub async fn count(
    State(context): Shared,
    Query(counted): Query<CaseCountQuery>,
) -> Result<Json<api::CaseCounts>, Refused> {
    let (tenant, site) = desk(&context)?;
    let bearer = Bearer::present()?;
    let word = counted.by.as_deref().unwrap_or(CountBy::Kind.as_str());
    let by = CountBy::named(word);
    // A client company does not know the agents of others.
    let by = by.filter(|by| *by != CountBy::Owner || !bearer.scope.is_clients());
    let by = by.ok_or_else(|| {
        let what = format!("cannot group cases by \"{word}\"");
        let all = CountBy::ALL.map(CountBy::as_str).join(", ");
        Refused::bad_request(what, &format!("use one of {all}"))
    })?;
    let zone = strowger_statistics::zone_of(&context.state.read(), &tenant);
    let to = moment(counted.to.as_deref(), &zone)?.unwrap_or_else(|| context.now().plus(1));
    let from = moment(counted.from.as_deref(), &zone)?;
    let from = from.unwrap_or_else(|| to.before(COUNTED_DAYS * DAY_MS));
    let scope = seen(&context, &bearer);
    let rows = reading(&context, move |rows| {
        let sees = |case: &Case| scope.sees(case);
        let counts = count_cases(rows, &site, by, (from, to), limits::CASES_COUNTED, sees)?;
        Some(view::crm::case_counts(rows, &site, by, counts))
    });
    let rows = rows.await?.ok_or_else(|| {
        let most = limits::CASES_COUNTED;
        let what = format!("more than {most} cases in this period");
        Refused::bad_request(what, "choose a shorter period")
    })?;
    Ok(Json(api::CaseCounts {
        by: by.as_str().to_owned(),
        from_at: from.rfc3339(),
        to_at: to.rfc3339(),
        rows,
    }))
}

/// A case that the bearer of the present request sees.
pub(crate) async fn read(context: &NodeContext, id: &str) -> Result<Case, Refused> {
    let (tenant, _) = desk(context)?;
    let case = case_named(id)?;
    let scope = seen(context, &Bearer::present()?);
    let found = reading(context, move |rows| read_case(rows, &tenant, case)).await?;
    let found = found.filter(|found| scope.sees(found));
    found.ok_or_else(|| missing(id))
}

/// A case as its reader may see it. Name and main number come from the card of the customer, which a client company
/// does not see: the customer may call others too.
fn told(reader: &Bearer, mut case: api::Case) -> api::Case {
    if reader.scope.is_clients() {
        case.name = None;
        case.call_back_to.clone_from(&case.number);
    }
    reader.mask.case(case)
}

async fn shown(context: &NodeContext, case: Case) -> Result<Json<api::Case>, Refused> {
    let (_, site) = desk(context)?;
    let reader = Bearer::present()?;
    let possible = view::crm::call_possible(&context.state.read(), &site, &case);
    let shown = reading(context, move |rows| {
        let shown = api::Case {
            call_possible_at: possible.map(TimeMs::rfc3339),
            ..view::crm::case(rows, &site, &case)
        };
        told(&reader, shown)
    });
    shown.await.map(Json)
}

pub async fn show(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<api::Case>, Refused> {
    let case = read(&context, &id).await?;
    shown(&context, case).await
}

pub async fn history(
    State(context): Shared,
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
    fn of(context: &NodeContext, bearer: &Bearer) -> Result<Self, Refused> {
        let (_, site) = desk(context)?;
        let zone = TimeZone::get(&site.timezone).unwrap_or(TimeZone::UTC);
        let agent = match &bearer.scope {
            AccessScope::Agent(own, _) => Some(own.clone()),
            AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) => None,
        };
        Ok(Self {
            site,
            zone,
            now: context.now(),
            mask: bearer.mask.clone(),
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
    fn open(&self, rows: &dyn RowsRead, wish: api::CaseWish) -> Result<NewCase, String> {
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
        let customer = customer.map(|text| records::owner(rows, site, &text));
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
        rows: &dyn RowsRead,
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
        let customer = customer.map(|text| records::owner(rows, site, &text));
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
async fn permit(context: &NodeContext, wish: &api::CaseWish) -> Result<(), Refused> {
    let bearer = Bearer::present()?;
    if let Some(call) = call_of(wish.call.clone()).map_err(bad)? {
        session::permit_talk(context, call).await?;
    }
    let Some(customer) = filled(wish.customer.clone()) else {
        return Ok(());
    };
    let is_seen = {
        let state = context.state.read();
        match &bearer.scope {
            AccessScope::Everything => true,
            AccessScope::Agent(own, _) => {
                let at_hand = customer_at_hand(&state, own);
                at_hand.is_some_and(|(at_hand, _)| at_hand.as_str() == customer)
                    || bearer.scope.sees(&state, Thing::Customer(&customer))
            }
            scope => scope.sees(&state, Thing::Customer(&customer)),
        }
    };
    if is_seen {
        return Ok(());
    }
    let customer: String = customer.chars().take(40).collect();
    Err(context.forbid(&bearer, &format!("has no access to customer {customer}")))
}

/// The change that a wish means. `before` is the case that it changes, if it opens none.
pub(crate) async fn change(
    context: &NodeContext,
    mut wish: api::CaseWish,
    before: Option<Case>,
) -> Result<CaseChange, Refused> {
    permit(context, &wish).await?;
    let note = wish.note.take().map(|note| notes::cleaned(&note));
    wish.note = note.transpose()?;
    let desk = Desk::of(context, &Bearer::present()?)?;
    let change = reading(context, move |rows| match &before {
        Some(before) => desk.edit(rows, before, wish).map(CaseChange::Edit),
        None => desk.open(rows, wish).map(CaseChange::Open),
    });
    change.await?.map_err(bad)
}

/// Writes a change and returns the case as stored.
async fn write(
    context: &NodeContext,
    command: Option<String>,
    change: CaseChange,
    notes: usize,
) -> Result<Json<api::Case>, Refused> {
    let (tenant, _) = desk(context)?;
    let reply = propose(context, command, CrmChange::Case(Box::new(change))).await?;
    let Reply::Case { id, version } = reply else {
        return Err(unexpected(&reply));
    };
    let found = stored(context, move |rows| {
        let found = read_case(rows, &tenant, id);
        found.filter(|one| one.version >= version && one.notes.len() >= notes)
    });
    let found = found.await?.ok_or_else(|| missing(id))?;
    shown(context, found).await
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
    State(context): Shared,
    Body(mut wish): Body<api::CaseWish>,
) -> Result<Json<api::Case>, Refused> {
    if let (AccessScope::Agent(agent, _), None, None) =
        (Bearer::present()?.scope, &wish.client, &wish.call)
    {
        // A case from a conversation belongs to its client, like one from a call.
        let mut held = customers_in_inbox(&context.state.read(), &agent);
        held.retain(|(customer, _)| wish.customer.as_deref() == Some(customer.as_str()));
        held.dedup();
        if let [(_, Some(client))] = held.as_slice() {
            wish.client = Some(client.to_string());
        }
    }
    context.count_change(&Bearer::present()?)?;
    let (command, notes) = (wish.command.clone(), notes_with(None, &wish));
    let change = change(&context, wish, None).await?;
    write(&context, command, change, notes).await
}

pub async fn patch(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<api::CaseWish>,
) -> Result<Json<api::Case>, Refused> {
    context.count_change(&Bearer::present()?)?;
    let before = read(&context, &id).await?;
    let (command, notes) = (wish.command.clone(), notes_with(Some(&before), &wish));
    let change = change(&context, wish, Some(before)).await?;
    write(&context, command, change, notes).await
}

pub async fn remove(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let case = case_named(&id)?;
    propose(&context, None, CrmChange::DeleteCase { case }).await?;
    Ok(Json(serde_json::json!({ "id": id })))
}

/// The change of a case that somebody wants to write with the end of a talk.
pub(crate) async fn of_talk(
    context: &NodeContext,
    wish: api::CaseWish,
) -> Result<CaseChange, Refused> {
    let before = match filled(wish.case.clone()) {
        Some(id) => Some(read(context, &id).await?),
        None => None,
    };
    change(context, wish, before).await
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use strowger_core::security::access::{Author, Role};

    use super::*;
    use strowger_service::security::access_scope::ClientPart;

    #[test]
    fn client_company_learns_no_names_of_customers() {
        let acme = AccessScope::Client(ClientPart {
            is_admin: false,
            history: Arc::default(),
            name: "acme".into(),
            queues: BTreeSet::new(),
        });
        for (scope, wanted) in [(AccessScope::Everything, Some("Ann")), (acme, None)] {
            let reader = Bearer {
                author: Author::Admin { renewals: 0 },
                name: String::new(),
                role: Role::Reader,
                scope,
                mask: Mask::default(),
            };
            let case = api::Case {
                name: Some("Ann".to_owned()),
                ..api::Case::default()
            };
            assert_eq!(told(&reader, case).name.as_deref(), wanted);
        }
    }
}
