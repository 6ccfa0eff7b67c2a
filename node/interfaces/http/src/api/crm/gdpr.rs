//! GDPR data export and erasure for an external party.
//!
//! An erasure requires confirmation while the person has open items, since afterwards there is no way to contact them.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::PersonQuery;
use strowger_background::gdpr::manual_actions::manual_actions;
use strowger_background::gdpr::subject::{Subject, conversations_of, unindexed_shared_emails};
use strowger_dialplan::{directory, numbering};
use strowger_model::command::{Command, CrmChange, Reply};
use strowger_model::conversation::read::customers_at;
use strowger_model::conversation::{ConversationAction, ConversationChange};
use strowger_model::crm::case::{CaseList, CaseSearch, find_cases};
use strowger_model::crm::customer::{customers_by_number, read_customer};
use strowger_model::crm::erasure::ManualAction;
use strowger_model::crm::field::is_email;
use strowger_model::crm::merge::canonical_id;
use strowger_model::crm::ownership::own_emails;
use strowger_model::crm::shared_address::{SharedAddresses, shared_addresses};
use strowger_model::crm::{DataSubject, EraseRequest, ErasureRow, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{ClientName, CustomerId, ErasureId, TenantId};
use strowger_model::limits::{ERASURE_TOMBSTONES, ERASURES};
use strowger_model::number::E164;
use strowger_model::outbound::task::{Task, tasks_of_person};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::scan::scan_all;
use strowger_model::security::access::Role;
use strowger_model::site::Site;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::tombstones::TombstoneKey;
use strowger_service::commit::{audit_request, unexpected_reply, wait_applied};
use strowger_service::crm::customers::{invalid_body, non_blank, read_blocking, tenant_and_site};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency;
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::{Principal, set_audit_target};
use strowger_service::{NodeContext, view};
use strowger_state::tables::acd::{CALLBACK, TASK};
use strowger_state::tables::conversations::CONVERSATION;
use strowger_state::tables::crm::CASE;
use strowger_state::tables::pbx::VOICEMAIL;
use tokio::sync::OwnedSemaphorePermit;

use crate::limits;

const CUSTOMER_ADDRESS_HINT: &str =
    "specify the customer instead, or add \"unlinked\" (--unlinked) for the rows that are linked to no customer";

/// Resolves the data subject of a request. `is_scoped` separates the subject's rows from those of other people who
/// share an address; erasures support this only from feature level 3.
async fn find_subject(context: &NodeContext, query: PersonQuery, is_scoped: bool) -> Result<Subject, ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let (customer, number) = (non_blank(query.customer), non_blank(query.number));
    let has_conversations = !context.state.read().accounts.is_empty();
    let is_unlinked = query.unlinked == Some(true);
    let mut person = match (customer, number) {
        (None, Some(address)) if is_unlinked => {
            if !is_scoped {
                context.require_level(3, "an erasure of unlinked rows")?;
            }
            unlinked_subject(&site, &address, query.client.as_deref())?
        }
        _ if is_unlinked || query.client.is_some() => {
            return Err(ApiError::bad_request(
                "\"unlinked\" requires a number or address, and \"client\" requires \"unlinked\"".to_owned(),
                "specify \"number\" with \"unlinked\", or only a customer",
            ));
        }
        (Some(id), None) => {
            set_audit_target(&id);
            let (tenant_id, customer) = (tenant.clone(), CustomerId::from(id.as_str()));
            let site = Arc::clone(&site);
            let found = read_blocking(context, move |rows| {
                let found = read_customer(rows, &tenant_id, &canonical_id(rows, &tenant_id, customer))?;
                if !is_scoped {
                    return Some(DataSubject::from_customer(rows, &found));
                }
                let known = match has_conversations {
                    true => unindexed_shared_emails(rows, &site, &found),
                    false => SharedAddresses::new(),
                };
                Some(DataSubject::scoped(rows, &found, shared_addresses(rows, &site, &found, known)))
            });
            let found = found.await?;
            found.ok_or_else(|| ApiError::not_found(format!("customer {id}")))?
        }
        (None, Some(address)) if address.contains('@') => subject_by_email(context, address).await?,
        (None, Some(text)) => {
            let number = external_number(&site, &text)?;
            let tenant_id = tenant.clone();
            let owner = read_blocking(context, move |rows| {
                let owners = customers_by_number(rows, &tenant_id, number);
                owners.first().map(|owner| owner.profile.id.clone())
            });
            if let Some(id) = owner.await? {
                let what = format!("{number} belongs to customer {id}");
                return Err(ApiError::bad_request(what, CUSTOMER_ADDRESS_HINT));
            }
            DataSubject::from_number(number)
        }
        _ => {
            let what = "specify either a customer or a non-customer's phone number".to_owned();
            return Err(invalid_body(what));
        }
    };
    if is_scoped {
        person.scope.get_or_insert_default();
    }
    Ok(Subject { tenant, site, person, can_access_all_voicemail: Principal::current()?.role == Role::Admin })
}

fn external_number(site: &Site, text: &str) -> Result<E164, ApiError> {
    set_audit_target(text);
    let number = numbering::e164(&site.numbering, text);
    let number = number.ok_or_else(|| invalid_body(format!("invalid phone number \"{text}\"")))?;
    if directory::is_own_number(site, number) {
        // It would match nearly every call, as the dialled number.
        return Err(invalid_body(format!("{number} is one of the PBX's own numbers")));
    }
    Ok(number)
}

fn unlinked_subject(site: &Site, address: &str, client: Option<&str>) -> Result<DataSubject, ApiError> {
    let client = client.map(ClientName::from);
    if let Some(name) = &client
        && !site.clients.contains_key(name)
    {
        return Err(ApiError::not_found(format!("client {name}")));
    }
    match address.contains('@') {
        true if is_email(&address.to_lowercase()) => Ok(DataSubject::unlinked(address, client)),
        true => Err(invalid_body(format!("invalid e-mail address \"{address}\""))),
        false => Ok(DataSubject::unlinked(&external_number(site, address)?.to_string(), client)),
    }
}

/// Resolves a non-customer by e-mail address. The address is not written to the audit log, because an erasure would not
/// find it there.
async fn subject_by_email(context: &NodeContext, address: String) -> Result<DataSubject, ApiError> {
    let tenant = context.level_2_site("a request by e-mail address")?.tenant.clone();
    if !is_email(&address.to_lowercase()) {
        return Err(invalid_body(format!("invalid e-mail address \"{address}\"")));
    }
    let person = DataSubject::from_email(&address);
    match read_blocking(context, move |rows| {
        customers_at(rows, &tenant, &address)
            .into_iter()
            .find(|customer| own_emails(&customer.profile).contains(&address.to_lowercase()))
    })
    .await?
    {
        Some(owner) => Err(ApiError::bad_request(
            format!("the address belongs to customer {}", owner.profile.id),
            CUSTOMER_ADDRESS_HINT,
        )),
        None => Ok(person),
    }
}

pub async fn export_data(Unscoped(context): Unscoped, Query(query): Query<PersonQuery>) -> Result<Response, ApiError> {
    let principal = Principal::current()?;
    if !principal.mask.shows_numbers() {
        // A masked export would be useless.
        return Err(context.forbid(&principal, "has no access to unmasked numbers"));
    }
    let subject = find_subject(&context, query, true).await?;
    let permit = scan_permit(&context)?;
    audit_request(&context).await?;
    let (chunks, producer) = strowger_background::gdpr::export::spawn_export(context, subject, permit);
    let headers = [(header::CONTENT_TYPE, "application/zip"), (header::CACHE_CONTROL, "no-store")];
    Ok((headers, crate::api::readiness_gate::streamed(chunks, producer)).into_response())
}

fn scan_permit(context: &NodeContext) -> Result<OwnedSemaphorePermit, OperatorError> {
    Arc::clone(&context.personal_data_exports).try_acquire_owned().map_err(|_| {
        let what = "too many personal data exports are running on this node";
        OperatorError::new(code::BUSY, what, "wait for them to finish, or try another node")
    })
}

pub async fn preview(
    Unscoped(context): Unscoped,
    Query(query): Query<PersonQuery>,
) -> Result<Json<api::ErasurePreview>, ApiError> {
    let is_scoped = context.has_level(3);
    let subject = Arc::new(find_subject(&context, query, is_scoped).await?);
    let permit = scan_permit(&context)?;
    let open = open_items(&context, Arc::clone(&subject)).await?;
    let analytics = Arc::clone(&context.analytics);
    read_blocking(&context, move |rows| {
        let rows = &subject.rows(rows, &analytics);
        let preview = subject.scanner().preview(rows);
        let actions = manual_actions(&subject, Some(rows));
        drop(permit);
        Json(api::ErasurePreview {
            tables: view::crm::erased_tables(&preview.erased),
            retained: preview.retained,
            open,
            manual_locations: actions.into_iter().map(|(_, text)| text).collect(),
        })
    })
    .await
}

/// Deletes the conversations that are linked to the customer only by id, and would otherwise be orphaned.
pub(super) async fn delete_conversations(context: &NodeContext, id: CustomerId) -> Result<(), ApiError> {
    let (tenant, site) = tenant_and_site(context)?;
    let analytics = Arc::clone(&context.analytics);
    let linked = read_blocking(context, move |rows| {
        let mut person = DataSubject::scoped(rows, &read_customer(rows, &tenant, &id)?, SharedAddresses::new());
        (person.numbers, person.emails) = (Vec::new(), Vec::new());
        let subject = Subject { tenant, site, person, can_access_all_voicemail: false };
        Some(conversations_of(&subject.rows(rows, &analytics), &subject.scanner()))
    });
    for row in linked.await?.unwrap_or_default() {
        let change = Box::new(ConversationChange::Act { id: row.id, agent: None, action: ConversationAction::Delete });
        context.commit(&Command::Conversation { tenant: row.tenant, change }).await?;
    }
    Ok(())
}

/// Describes the person's open items.
async fn open_items(context: &NodeContext, subject: Arc<Subject>) -> Result<Vec<String>, ApiError> {
    let shared_state = context.state.clone();
    read_blocking(context, move |rows| {
        let (cases, scanner, state) = (open_cases(rows, &subject), subject.scanner(), shared_state.read());
        let calls =
            state.calls.values().filter(|call| call.tenant == subject.tenant && subject.person.is_in_call(call));
        let callbacks = state.callbacks.values().filter(|row| scanner.owns(rows, &CALLBACK, row));
        let unheard =
            state.messages.values().filter(|row| row.played_at.is_none() && scanner.owns(rows, &VOICEMAIL, row));
        let conversations = state.conversations.values().filter(|row| scanner.owns(rows, &CONVERSATION, row));
        calls
            .map(|call| format!("{} is in progress", call.id))
            .chain(callbacks.map(|row| format!("{} has a pending callback", row.queue)))
            .chain(unheard.map(|row| format!("unheard voicemail in {}", row.mailbox)))
            .chain(cases)
            .chain(conversations.map(|row| format!("{} is open", row.id)))
            .collect()
    })
    .await
}

/// Describes the person's open cases, up to a limit.
fn open_cases(rows: &dyn RowsRead, subject: &Subject) -> Vec<String> {
    let (list, scanner) = (subject.person.customer.clone(), subject.scanner());
    let search = CaseSearch {
        lists: vec![list.map_or(CaseList::All, CaseList::Customer)],
        is_closed: Some(false),
        limit: limits::DESK_CASES,
        scan_limit: limits::CASE_SCAN_MAX,
        ..CaseSearch::default()
    };
    let found = find_cases(rows, &subject.tenant, &search, |case| scanner.owns(rows, &CASE, case));
    let cases = found.cases.iter();
    let cases = cases.map(|case| format!("{} ({}) is open", case.id, case.content.kind));
    cases.collect()
}

pub async fn erase(
    Unscoped(context): Unscoped,
    Body(request): Body<api::ErasureRequest>,
) -> Result<Json<api::Erasure>, ApiError> {
    // On a retry, the person may already have been erased.
    if let Some(Reply::Erasure { id }) = idempotency::committed_reply() {
        let (Json(receipts), id) = (list(Unscoped(context)).await?, id.to_string());
        let receipt = receipts.into_iter().find(|erasure| erasure.id == id);
        return receipt.map(Json).ok_or_else(|| ApiError::not_found(format!("erasure {id}")));
    }
    let query = PersonQuery {
        customer: request.customer,
        number: request.number,
        unlinked: request.unlinked,
        client: request.client,
    };
    let is_scoped = context.has_level(3);
    let subject = Arc::new(find_subject(&context, query, is_scoped).await?);
    // The audit log records the erasure, but not its subject.
    set_audit_target("");
    let open = open_items(&context, Arc::clone(&subject)).await?;
    if !request.force && !open.is_empty() {
        let what = format!("this person has open items: {}", open.join("; "));
        let next = "resolve them first, or repeat the request with \"sure\" (--yes)";
        return Err(ApiError::new(code::ERASURE_BLOCKED, what, next));
    }
    let (mut actions, manual_locations): (Vec<_>, Vec<_>) = manual_actions(&subject, None).into_iter().unzip();
    actions.dedup();
    let id = start_erasure(&context, &subject, if is_scoped { actions } else { Vec::new() }).await?;
    wait_applied(&context, |state| state.erasures.contains_key(&id)).await;
    let state = context.state.read();
    let row = state.erasures.get(&id);
    let row = row.ok_or_else(|| ApiError::not_found(format!("erasure {id}")))?;
    Ok(Json(api::Erasure { manual_locations, ..view::crm::erasure(&state, row) }))
}

/// The leads that an erasure deletes.
fn leads_of(rows: &dyn RowsRead, subject: &Subject) -> Vec<Task> {
    let (person, scanner) = (&subject.person, subject.scanner());
    let numbers = person.numbers.iter().chain(&person.shared);
    let tasks = numbers.flat_map(|number| tasks_of_person(rows, &subject.tenant, *number, person.customer.as_ref()));
    tasks.filter(|task| scanner.owns(rows, &TASK, task)).collect()
}

/// Proposes the erasure of a person.
async fn start_erasure(
    context: &NodeContext,
    subject: &Arc<Subject>,
    actions: Vec<ManualAction>,
) -> Result<ErasureId, ApiError> {
    let (tenant, person) = (&subject.tenant, &subject.person);
    let existing_key = context.vault.tombstone_key(&*context.cluster.rows(), tenant);
    let (key, sealed) = match existing_key {
        Some(key) => (key, Vec::new()),
        None => {
            let key = TombstoneKey::generate();
            let sealed = context.vault.seal_tombstone_key(tenant, &key);
            (key, sealed)
        }
    };
    // Tombstones used to scrub lists and logs. Numbers shared with other people and the PBX's own numbers are retained.
    let numbers = person.numbers.iter();
    let numbers = numbers.filter(|number| !directory::is_own_number(&subject.site, **number));
    let numbers = numbers.map(|number| key.hash_number(*number));
    let ids = person.ids().map(|id| key.hash_customer(id));
    let scope = person.scope.clone().unwrap_or_default();
    let mut unlinked_tombstones = Vec::new();
    for (address, clients) in &scope.shared {
        unlinked_tombstones.extend(clients.iter().map(|client| key.hash_unlinked(address, Some(client))));
        unlinked_tombstones.extend(scope.is_unlinked.then(|| key.hash_unlinked(address, person.client())));
    }
    let owner = Arc::clone(subject);
    let leads = read_blocking(context, move |rows| leads_of(rows, &owner)).await?;
    let lead_numbers = leads.iter().flat_map(Task::known_numbers).filter(|number| !person.numbers.contains(number));
    let accounts = leads.iter().filter_map(|task| key.hash_account(&task.lead));
    let lead_tombstones: BTreeSet<_> =
        lead_numbers.map(|number| key.hash_lead_number(number)).chain(accounts).collect();
    let request = EraseRequest {
        customer: person.customer.clone(),
        number: match person.customer {
            Some(_) => None,
            None => person.numbers.first().or(person.shared.first()).copied(),
        },
        email: person
            .emails
            .first()
            .or_else(|| person.attributable_addresses().find(|address| address.contains('@')))
            .filter(|_| person.customer.is_none())
            .cloned(),
        tombstones: ids
            .chain(numbers)
            .chain(person.emails.iter().map(|address| key.hash_email(address)))
            .chain(unlinked_tombstones)
            .chain(lead_tombstones)
            .take(ERASURE_TOMBSTONES)
            .collect(),
        key: sealed,
        shared: scope.shared,
        is_unlinked: scope.is_unlinked,
        client: scope.client.filter(|_| scope.is_unlinked),
        manual_actions: actions,
        original: None,
    };
    let command = Command::crm(tenant.clone(), CrmChange::Erase(request));
    match context.commit(&command).await? {
        Reply::Erasure { id } => Ok(id),
        other => Err(unexpected_reply(&other)),
    }
}

/// The newest erasures that all nodes have confirmed. More than a page is returned, because a reapplied erasure may be
/// stored as several rows.
fn confirmed_erasures(rows: &dyn RowsRead, tenant: &TenantId) -> Vec<ErasureRow> {
    let mut newest = VecDeque::new();
    for (_, row) in scan_all(rows, Table::Erased, keys::completed_erasures(tenant), None) {
        newest.push_front(row);
        newest.truncate(limits::PAGE_DEFAULT + ERASURES);
    }
    newest.iter().filter_map(|row| decode_row(row)).collect()
}

pub async fn list(Unscoped(context): Unscoped) -> Result<Json<Vec<api::Erasure>>, ApiError> {
    let (tenant, _) = tenant_and_site(&context)?;
    let shared_state = context.state.clone();
    let listing = read_blocking(&context, move |rows| {
        let pending: Vec<ErasureRow> = {
            let state = shared_state.read();
            let pending = state.erasures.values().filter(|row| row.tenant == tenant);
            pending.rev().cloned().collect()
        };
        let all = view::crm::receipts(pending.into_iter().chain(confirmed_erasures(rows, &tenant)));
        let (pending, done): (Vec<_>, Vec<_>) = all.into_iter().partition(|row| row.confirmed_at.is_none());
        let all = pending.into_iter().chain(done.into_iter().take(limits::PAGE_DEFAULT));
        // Lock per row: there may be a thousand, and holding the state lock blocks call processing.
        all.map(|row| view::crm::erasure(&shared_state.read(), &row)).collect()
    });
    Ok(Json(listing.await?))
}
