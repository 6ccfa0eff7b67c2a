//! A person outside gets all data, or is erased.
//!
//! If something is still to be done for somebody, that is asked for once: afterwards nobody knows whom to call.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::PersonQuery;
use strowger_core::conversation::read::{customers_at, is_with};
use strowger_core::crm::case::{CaseList, Search, find_cases};
use strowger_core::crm::field::is_email;
use strowger_core::crm::merge::present_id;
use strowger_core::crm::rules::customers::{customers_with, read_customer};
use strowger_core::crm::{EraseWish, ErasureRow, Person, keys};
use strowger_core::encoding::{encode, retold};
use strowger_core::ids::{CustomerId, ErasureId, TenantId};
use strowger_core::limits::ERASURE_MARKS;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::security::access::Role;
use strowger_core::site::Site;
use strowger_core::state::command::{Command, CrmChange, Reply};
use strowger_core::state::{State as Centre, decode_row};
use strowger_dialplan::{directory, numbering};
use strowger_gdpr::export::Subject;
use strowger_platform::erasure_marks::MarksKey;
use strowger_platform::fault::{Fault, code};
use strowger_service::commit::{applied, commit, note, unexpected};
use strowger_service::crm::customers::{bad, desk, filled, reading};
use strowger_service::error::{Body, Refused};
use strowger_service::security::principal::{Bearer, about};
use strowger_service::{NodeContext, view};

use crate::limits;

type Shared = State<Arc<NodeContext>>;

/// Finds the person whom somebody has named.
async fn find(context: &NodeContext, whom: PersonQuery) -> Result<Subject, Refused> {
    let (tenant, site) = desk(context)?;
    let (customer, number) = (filled(whom.customer), filled(whom.number));
    let person = match (customer, number) {
        (Some(id), None) => {
            about(&id);
            let (of, customer) = (tenant.clone(), CustomerId::from(id.as_str()));
            let found = reading(context, move |rows| {
                let found = read_customer(rows, &of, &present_id(rows, &of, customer))?;
                Some(Person::of(rows, &found))
            });
            let found = found.await?;
            found.ok_or_else(|| Refused::not_found(format!("customer {id}")))?
        }
        (None, Some(address)) if address.contains('@') => by_email(context, address).await?,
        (None, Some(text)) => {
            about(&text);
            let number = numbering::e164(&site.numbering, &text);
            let number = number.ok_or_else(|| bad(format!("invalid phone number \"{text}\"")))?;
            if directory::is_own(&site, number) {
                // Nearly every call is with somebody who has dialled it.
                return Err(bad(format!("{number} is one of the PBX's own numbers")));
            }
            let of = tenant.clone();
            let owner = reading(context, move |rows| {
                let owners = customers_with(rows, &of, number);
                owners.first().map(|owner| owner.profile.id.clone())
            });
            if let Some(id) = owner.await? {
                let what = format!("{number} belongs to customer {id}");
                return Err(Refused::bad_request(what, "specify the customer instead"));
            }
            Person::at(number)
        }
        _ => {
            let what = "specify either a customer or a non-customer's phone number".to_owned();
            return Err(bad(what));
        }
    };
    Ok(Subject {
        tenant,
        site,
        person,
        hears_all: Bearer::present()?.role == Role::Admin,
    })
}

/// The address stays out of the audit log, where an erasure would not find it.
async fn by_email(context: &NodeContext, address: String) -> Result<Person, Refused> {
    let tenant = crate::api::pbx::blocklist::level_2_site(context, "a request by e-mail address")?
        .tenant
        .clone();
    if !is_email(&address.to_lowercase()) {
        return Err(bad(format!("invalid e-mail address \"{address}\"")));
    }
    let person = Person::with_email(&address);
    match reading(context, move |rows| {
        customers_at(rows, &tenant, &address).pop()
    })
    .await?
    {
        Some(owner) => Err(Refused::bad_request(
            format!("the address belongs to customer {}", owner.profile.id),
            "specify the customer instead",
        )),
        None => Ok(person),
    }
}

pub async fn data(
    State(context): Shared,
    Query(whom): Query<PersonQuery>,
) -> Result<Response, Refused> {
    let bearer = Bearer::present()?;
    if !bearer.mask.is_open() {
        // The file would lack what it is for.
        return Err(context.forbid(&bearer, "has no access to unmasked numbers"));
    }
    let subject = find(&context, whom).await?;
    let place = Arc::clone(&context.person_files).try_acquire_owned();
    let place = place.map_err(|_| {
        let what = "too many personal data exports are running on this node";
        Fault::new(
            code::BUSY,
            what,
            "wait for them to finish, or try another node",
        )
    })?;
    note(&context).await?;
    let (pieces, producer) = strowger_gdpr::export::begin(context, subject, place);
    let headers = [
        (header::CONTENT_TYPE, "application/zip"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((
        headers,
        crate::api::availability::streamed(pieces, producer),
    )
        .into_response())
}

/// Things that are still to be done for a person, in words.
fn open(centre: &Centre, subject: &Subject) -> Vec<String> {
    let (own, person) = (&subject.tenant, &subject.person);
    let calls = centre.calls.values();
    let calls = calls.filter(|call| call.tenant == *own && person.is_in(call));
    let callbacks = centre
        .callbacks
        .values()
        .filter(|row| row.tenant == *own && person.is(row.customer.as_ref(), &row.from));
    let unheard = centre.messages.values().filter(|row| {
        let is_theirs = row.tenant == *own && person.is(row.customer.as_ref(), &row.from);
        is_theirs && row.is_message() && row.heard_at.is_none()
    });
    let calls = calls.map(|call| format!("{} is in progress", call.id));
    let callbacks = callbacks.map(|row| format!("{} has a pending callback", row.queue));
    let unheard = unheard.map(|row| format!("unheard voicemail in {}", row.mailbox));
    calls.chain(callbacks).chain(unheard).collect()
}

fn open_conversations(context: &NodeContext, subject: &Subject) -> Vec<String> {
    let (rows, state) = (context.cluster.rows(), context.state.read());
    let theirs = state
        .conversations
        .values()
        .filter(|row| is_with(&*rows, row, &subject.person));
    theirs.map(|row| format!("{} is open", row.id)).collect()
}

/// The cases that wait for a person, in words; of many, the first.
fn open_cases(rows: &dyn RowsRead, tenant: &TenantId, person: &Person) -> Vec<String> {
    let list = person.customer.clone();
    let search = Search {
        lists: vec![list.map_or(CaseList::All, CaseList::Customer)],
        is_over: Some(false),
        most: limits::DESK_CASES,
        look_at: limits::CASES_READ,
        ..Search::default()
    };
    let found = find_cases(rows, tenant, &search, |case| {
        let content = &case.content;
        let number = content.number.filter(|_| content.customer.is_none());
        let is_theirs = number.is_some_and(|number| person.numbers.contains(&number));
        person.customer.is_some() || is_theirs
    });
    let cases = found.cases.iter();
    let cases = cases.map(|case| format!("{} ({}) is open", case.id, case.content.kind));
    cases.collect()
}

/// Places of which only people can take care, in words.
fn elsewhere(site: &Site, person: &Person) -> Vec<String> {
    let mut found = Vec::new();
    let is_named = retold(&encode(site), |_, text| person.without(text)).is_some();
    if is_named {
        let what = "the site file contains the number: remove it and apply the file";
        found.push(what.to_owned());
    }
    if person.customer.is_none() {
        return found;
    }
    for name in site.copies.keys() {
        let what = format!(
            "CRM sync {name} will re-import the customer unless you first delete them at the source"
        );
        found.push(what);
    }
    for name in site.crms.keys() {
        found.push(format!("external CRM {name} retains its own data"));
    }
    found
}

pub async fn erase(
    State(context): Shared,
    Body(wish): Body<api::ErasureWish>,
) -> Result<Json<api::Erasure>, Refused> {
    let whom = PersonQuery {
        customer: wish.customer,
        number: wish.number,
    };
    let subject = find(&context, whom).await?;
    // The audit trail says that somebody was erased, and not whom.
    about("");
    let mut open = open(&context.state.read(), &subject);
    let (tenant, person) = (subject.tenant.clone(), subject.person.clone());
    let cases = reading(&context, move |rows| open_cases(rows, &tenant, &person));
    open.extend(cases.await?);
    open.extend(open_conversations(&context, &subject));
    if !wish.sure && !open.is_empty() {
        let what = format!("this person has open items: {}", open.join("; "));
        let next = "resolve them first, or repeat the request with \"sure\" (--yes)";
        return Err(Refused(Fault::new(code::ERASURE_OPEN, what, next)));
    }
    let id = begin(&context, &subject).await?;
    applied(&context, |centre| centre.erasures.contains_key(&id)).await;
    let centre = context.state.read();
    let row = centre.erasures.get(&id);
    let row = row.ok_or_else(|| Refused::not_found(format!("erasure {id}")))?;
    Ok(Json(api::Erasure {
        elsewhere: elsewhere(&subject.site, &subject.person),
        ..view::crm::erasure(&centre, row)
    }))
}

/// Proposes to erase a person.
async fn begin(context: &NodeContext, subject: &Subject) -> Result<ErasureId, Refused> {
    let (tenant, person) = (&subject.tenant, &subject.person);
    let known = context.vault.marks_key(&*context.cluster.rows(), tenant);
    let (key, sealed) = match known {
        Some(key) => (key, Vec::new()),
        None => {
            let key = MarksKey::draw();
            let sealed = context.vault.seal_marks_key(tenant, &key);
            (key, sealed)
        }
    };
    // By these, lists and logs are cleaned. They keep the numbers of others who share one, and those of the house.
    let numbers = person.numbers.iter();
    let numbers = numbers.filter(|number| !directory::is_own(&subject.site, **number));
    let numbers = numbers.map(|number| key.of_number(*number));
    let ids = person.ids().map(|id| key.of_customer(id));
    let wish = EraseWish {
        customer: person.customer.clone(),
        number: match person.customer {
            Some(_) => None,
            None => person.numbers.first().copied(),
        },
        email: person
            .emails
            .first()
            .filter(|_| person.customer.is_none())
            .cloned(),
        marks: ids
            .chain(numbers)
            .chain(person.emails.iter().map(|address| key.of_email(address)))
            .take(ERASURE_MARKS)
            .collect(),
        key: sealed,
    };
    let command = Command::Crm {
        id: String::new(),
        tenant: tenant.clone(),
        change: CrmChange::Erase(wish),
    };
    match commit(context, &command, limits::COMMIT_DEADLINE).await? {
        Reply::Erasure { id } => Ok(id),
        other => Err(unexpected(&other)),
    }
}

/// The newest erasures that all nodes have confirmed, newest first.
fn confirmed(rows: &dyn RowsRead, tenant: &TenantId) -> Vec<ErasureRow> {
    let prefix = keys::all_erased(tenant);
    let (mut newest, mut after) = (Vec::new(), None::<Vec<u8>>);
    loop {
        let page = rows.scan(Table::Erased, &prefix, after.as_deref(), limits::PAGE_MAX);
        let Some((end, _)) = page.last() else { break };
        after = Some(end.clone());
        newest.extend(
            page.iter()
                .filter_map(|(_, row)| decode_row::<ErasureRow>(row)),
        );
        let old = newest.len().saturating_sub(limits::PAGE_DEFAULT);
        newest.drain(..old);
    }
    newest.reverse();
    newest
}

pub async fn list(State(context): Shared) -> Result<Json<Vec<api::Erasure>>, Refused> {
    let (tenant, _) = desk(&context)?;
    let shared = context.state.clone();
    let listing = reading(&context, move |rows| {
        let open: Vec<ErasureRow> = {
            let centre = shared.read();
            let open = centre.erasures.values().filter(|row| row.tenant == tenant);
            open.rev().cloned().collect()
        };
        let all = open.into_iter().chain(confirmed(rows, &tenant));
        // There may be a thousand, and calls wait while the state is read.
        all.map(|row| view::crm::erasure(&shared.read(), &row))
            .collect()
    });
    Ok(Json(listing.await?))
}
