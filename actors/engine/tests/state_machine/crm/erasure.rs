//! Data-subject erasure: no row still identifies the person, aggregates are preserved, and live calls end first.

use std::sync::Arc;

use strowger_model::call::cdr::CdrRow;
use strowger_model::cluster::host::HostReport;
use strowger_model::command::{
    Action, AuthoredCommand, Command, CrmChange, RecordingChange, Rejection, Reply, TaskChange,
};
use strowger_model::crm::case::{CaseChange, NewCase};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::erasure::{ManualAction, OriginalErasure};
use strowger_model::crm::sharing::{SharedAddresses, shared_addresses};
use strowger_model::crm::{DataSubject, EraseBatch, EraseRequest, ErasureMatch, ErasureRow, RecordContent};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, CustomerId, ErasureId, NodeId, QueueName, RecordingId};
use strowger_model::outbound::task::NewTask;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::recording::archive::ArchiveObject;
use strowger_model::security::access::{AuditRow, Author};
use strowger_model::site::{AgentScriptChoice, AgentScriptSpec, AgentScriptStep, CampaignSpec, RecordRule};
use strowger_model::time::TimeMs;
use strowger_state::crm::personal_data::{ErasureAction, SubjectScanner, searched_tables};

use crate::crm::customers::{LEE, crm, profile, put};
use crate::harness::{World, refusal, tenant};
use crate::outbound::tasks;
use crate::rows::Copy;
use crate::site::agent_key;
use crate::voicemail::mailbox::{house, leaves_message};

const ANNA: &str = "+8613912345678";
const ID: &str = "C-anna-7";

/// Amy is signed in. Her queue records calls, has a mailbox and offers callbacks.
fn world() -> World {
    let mut site = house();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("a configured queue").record = Some(RecordRule::Always);
    let campaigns = &mut site.records.campaigns;
    campaigns.insert("check".into(), CampaignSpec::default());
    let leads_on = AgentScriptChoice { label: "moves house".to_owned(), go: "why".to_owned() };
    let why = AgentScriptStep { id: "why".to_owned(), say: "Why do you leave us?".to_owned(), choices: vec![leads_on] };
    let steps = vec![why];
    let guides = &mut site.workplace.guides;
    guides.insert("leaving".to_owned(), AgentScriptSpec { steps });
    let mut world = World::with_site(site);
    world.register("1001", "desk", 36_000);
    world.sign_in("amy");
    let mut anna = profile(ID, &[ANNA]);
    anna.name = "Anna Quill".to_owned();
    put(&mut world, anna);
    world
}

/// Completes a one-minute call between Anna and Amy.
fn talk(world: &mut World) -> CallId {
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let note = Action::Note {
        call,
        agent: Some(agent_key("amy").1),
        text: "Anna Quill wants to be called at 139 1234 5678".to_owned(),
    };
    assert_eq!(world.act(note), Reply::Done);
    world.advance(60_000);
    world.leaves(call);
    world.advance(20_000);
    call
}

pub fn begins(world: &mut World, customer: Option<&str>, number: Option<&str>) -> Reply {
    let has_key = world.copy.rows.scan(Table::Secret, &[], None, usize::MAX);
    let has_key = has_key.iter().any(|(key, _)| key.ends_with(b"erased people"));
    let wish = EraseRequest {
        customer: customer.map(CustomerId::from),
        number: number.map(|number| number.parse().expect("a number")),
        marks: vec![[7; 16]],
        key: if has_key { Vec::new() } else { vec![1] },
        ..EraseRequest::default()
    };
    crm(world, CrmChange::Erase(wish))
}

pub fn begun(reply: Reply) -> ErasureId {
    match reply {
        Reply::Erasure { id } => id,
        other => panic!("erasure refused: {other:?}"),
    }
}

/// The rows of `table` that mention the subject, as a node's scan finds them.
fn found(world: &World, id: ErasureId, table: Table) -> Vec<ErasureMatch> {
    let (person, site) = world.state(|state| {
        let person = state.erasures[&id].person.clone();
        let site = state.site(&tenant()).map(Arc::clone);
        (person.expect("erasure in progress"), site.expect("an applied site"))
    });
    let (tenant, rows) = (tenant(), &world.copy.rows);
    let traces = SubjectScanner::new(&tenant, &site, &person);
    let page = rows.scan(table, &[], None, usize::MAX).into_iter();
    let speaks = page.filter(|(key, value)| traces.action_for(rows, table, key, value) != ErasureAction::Stays);
    speaks.map(|(key, _)| ErasureMatch::new(table, key)).collect()
}

fn portion(erasure: ErasureId, found: &[ErasureMatch], is_last: bool) -> CrmChange {
    CrmChange::EraseOn(EraseBatch { erasure, found: found.to_vec(), next: found.last().filter(|_| !is_last).cloned() })
}

/// Advances the erasure until the customer record is deleted.
pub fn card_goes(world: &mut World, id: ErasureId) {
    while world.state(|state| !state.erasures[&id].is_card_gone) {
        assert_eq!(crm(world, portion(id, &[], true)), Reply::More);
    }
}

/// Drives an erasure to completion, as a node would.
pub fn goes_on(world: &mut World, id: ErasureId) {
    card_goes(world, id);
    for table in searched_tables() {
        for some in found(world, id, table).chunks(2) {
            assert_eq!(crm(world, portion(id, some, false)), Reply::More);
        }
    }
    assert_eq!(crm(world, portion(id, &[], true)), Reply::Done);
}

/// Erases a customer, and checks the receipt against the preview.
pub fn erase_as_previewed(world: &mut World, customer: &str) -> ErasureId {
    let (tenant, rows) = (tenant(), &world.copy.rows);
    let site = world.state(|state| Arc::clone(&state.sites[&tenant].site));
    let known = read_customer(rows, &tenant, &customer.into()).expect("a customer");
    let shared = shared_addresses(rows, &site, &known, SharedAddresses::new());
    let mut preview =
        SubjectScanner::new(&tenant, &site, &DataSubject::scoped(rows, &known, shared)).preview(rows).erased;
    crate::encoding::tables::assert_as_declared(&world.copy, "before the erasure");
    let id = begun(begins(world, Some(customer), None));
    goes_on(world, id);
    crate::encoding::tables::assert_as_declared(&world.copy, "after the erasure");
    let mut receipt = erasure(world, id).tables;
    // The erasure also redacts its own events.
    let [expected, events] = [&mut preview, &mut receipt].map(|all| all.remove("event").unwrap_or_default().redacted);
    assert!(expected < events);
    assert_eq!(receipt, preview);
    id
}

fn erasure(world: &World, id: ErasureId) -> ErasureRow {
    world.state(|state| state.erasures[&id].clone())
}

/// Each occurrence of one of `needles` in any row, with its table.
fn naming(world: &World, wanted: &[&[u8]]) -> Vec<(Table, String)> {
    let has = |bytes: &[u8], part: &[u8]| bytes.windows(part.len()).any(|place| place == part);
    let mut found = Vec::new();
    for table in Table::ALL {
        for (key, value) in world.copy.rows.scan(table, &[], None, usize::MAX) {
            let there = wanted.iter().filter(|part| has(&key, part) || has(&value, part));
            let there = there.map(|part| (table, String::from_utf8_lossy(part).into_owned()));
            found.extend(there);
        }
    }
    found
}

/// Asserts that no row contains any of `needles`.
pub fn is_unnamed(world: &World, wanted: &[&[u8]]) {
    let found = naming(world, wanted);
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn no_row_names_somebody_who_was_erased() {
    let mut world = world();
    let mut ben = profile("ben", &[LEE]);
    let words = "call 139 1234 5678 if nobody answers".to_owned();
    ben.fields.insert("sister".to_owned(), words);
    ben.name = "Ben, brother of 13912345678".to_owned();
    put(&mut world, ben);
    // An edit leaves a history version and an audit entry.
    let mut anna = profile(ID, &[ANNA]);
    anna.name = "Anna Quill-Lee".to_owned();
    let edit = CrmChange::Put { profile: anna, expected: None };
    world.propose(Command::Given(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        what: "customer edit".to_owned(),
        on: ID.to_owned(),
        command: Box::new(Command::Crm { id: String::new(), tenant: tenant(), change: edit }),
        reason: None,
        idempotency: None,
    }));
    let sold = RecordContent {
        kind: "purchase".into(),
        id: "P1".into(),
        customer: Some(ID.into()),
        client: None,
        fields: [("price".to_owned(), "499".to_owned())].into(),
    };
    let expected = None;
    let content = sold;
    let sold = crm(&mut world, CrmChange::PutRecord { content, expected });
    assert!(matches!(sold, Reply::Record { .. }), "{sold:?}");
    let (served, out) = (talk(&mut world), world.call("1005", &format!("0{ANNA}")));
    world.leaves(out);
    world.act(Action::SignOut { agent: agent_key("amy").1 });
    let gave_up = world.call(ANNA, "4008");
    world.advance(10_000);
    world.leaves(gave_up);
    leaves_message(&mut world, ANNA, "5000", 3_000);
    let kept = world.state(|state| {
        let (unreached, places) = (state.unreached.len(), state.places.len());
        (unreached, places, state.callbacks.len(), state.messages.len())
    });
    assert_eq!(kept, (1, 1, 1, 1), "each table has a row for her");

    let (before, figures) = (world.cdrs(), world.figure("support"));
    let id = erase_as_previewed(&mut world, ID);
    let number: u64 = ANNA[1..].parse().expect("digits");
    let wanted: [&[u8]; 6] =
        [ID.as_bytes(), b"Anna Quill", b"anna quill", b"13912345678", b"139 1234", &number.to_be_bytes()];
    let settings = naming(&world, &wanted).into_iter();
    let rest: Vec<_> = settings.filter(|(table, _)| *table != Table::Site).collect();
    assert!(rest.is_empty(), "{rest:?}");

    // Call counts, durations and costs are unchanged.
    let after = world.cdrs();
    let sums = |row: &CdrRow| (row.call, row.talk_ms, row.disposition, row.legs.len());
    assert_eq!(after.iter().map(sums).collect::<Vec<_>>(), before.iter().map(sums).collect::<Vec<_>>());
    assert_eq!(world.figure("support"), figures);
    let record = world.cdr(served);
    assert_eq!((record.from.as_str(), record.to.as_str()), ("", "4008"));
    let ben = read_customer(&world.copy.rows, &tenant(), &"ben".into()).expect("Ben is not erased");
    let words = "call [erased] if nobody answers";
    assert_eq!(ben.profile.fields["sister"], words);
    assert_eq!(ben.profile.name, "Ben, brother of [erased]");
    let audit = world.copy.rows.scan(Table::Audit, &[], None, usize::MAX);
    let audit: AuditRow = decode_row(&audit[0].1).expect("an entry");
    assert_eq!((audit.what.as_str(), audit.on.as_str()), ("customer edit", "[erased]"));
    let counts = erasure(&world, id).counts;
    assert_eq!((counts.calls, counts.recordings, counts.messages), (4, 1, 1));
}

#[test]
fn live_call_ends_first_and_later_words_are_not_kept() {
    let mut world = world();
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let id = begun(begins(&mut world, Some(ID), None));
    let refused = crm(&mut world, portion(id, &[], true));
    assert!(refusal(&refused).to_string().contains("waits for the end"));
    assert!(world.is_live(call), "the call is not dropped");
    world.leaves(call);
    goes_on(&mut world, id);
    let note = Action::Note { call, agent: Some(agent_key("amy").1), text: "Anna Quill is angry".to_owned() };
    world.act(note);
    is_unnamed(&world, &[b"Anna Quill", ID.as_bytes()]);
    let again = crm(&mut world, portion(id, &[], true));
    assert_eq!(again, Reply::Done, "a late batch is harmless");
}

#[test]
fn erasure_waits_for_later_calls_until_the_customer_is_deleted() {
    let mut world = world();
    let id = begun(begins(&mut world, Some(ID), None));
    let linked = world.call(ANNA, "4008");
    let refused = crm(&mut world, portion(id, &[], true));
    assert!(refusal(&refused).to_string().contains("waits for the end"));
    world.leaves(linked);
    card_goes(&mut world, id);
    let new_caller = world.call(ANNA, "4008");
    goes_on(&mut world, id);
    world.leaves(new_caller);
    is_unnamed(&world, &[ID.as_bytes()]);
}

#[test]
fn nobody_is_dialled_while_the_erasure_searches() {
    let mut world = tasks::world_with(|_, _| {});
    tasks::add(&mut world, LEE);
    let id = begun(begins(&mut world, None, Some(LEE)));
    card_goes(&mut world, id);
    let next = TaskChange::Next { agent: "amy".into(), campaign: None, is_paced: false };
    let reply = tasks::change(&mut world, next);
    assert!(matches!(refusal(&reply), Rejection::NobodyDue(_)));
}

#[test]
fn answers_in_scripts_go_with_the_person() {
    let mut world = world();
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let way = || Action::Guide {
        call,
        agent: Some(agent_key("amy").1),
        guide: "leaving".to_owned(),
        answers: vec!["moves house".to_owned()],
    };
    assert_eq!(world.act(way()), Reply::Done);
    world.leaves(call);
    assert_eq!(world.cdr(call).summary.guides.len(), 1);
    let id = begun(begins(&mut world, Some(ID), None));
    goes_on(&mut world, id);
    assert!(world.cdr(call).summary.guides.is_empty());
    // The agent's desktop still shows the call and resubmits.
    assert_eq!(world.act(way()), Reply::Done);
    assert!(world.cdr(call).summary.guides.is_empty());
}

#[test]
fn merged_customer_is_erased_under_each_id() {
    let mut world = world();
    for (other, number) in [("C-quill-1", LEE), ("C-quill-2", "+8613800138000")] {
        put(&mut world, profile(other, &[number]));
        let call = world.call(number, "4008");
        world.leaves(call);
        let merged = crm(&mut world, CrmChange::Merge(other.into(), ID.into()));
        assert!(matches!(merged, Reply::Customer { .. }), "{merged:?}");
    }
    let id = begun(begins(&mut world, Some(ID), None));
    assert_eq!(crm(&mut world, portion(id, &[], true)), Reply::More);
    let again = begins(&mut world, Some(ID), None);
    assert_eq!(begun(again), id, "same erasure, although a former id is already deleted");
    goes_on(&mut world, id);
    is_unnamed(&world, &[ID.as_bytes(), b"C-quill", b"13800138000"]);
}

#[test]
fn held_recording_stays_until_it_is_released() {
    let mut world = world();
    let call = talk(&mut world);
    let recording = world.cdr(call).recording.expect("a recording");
    let change = |world: &mut World, change| world.propose(Command::Recording { tenant: tenant(), recording, change });
    let row = |world: &World, id: RecordingId| -> Option<RecordingRow> {
        let row = world.copy.rows.get(Table::Recording, &id.0.to_be_bytes());
        decode_row(&row?)
    };
    assert_eq!(change(&mut world, RecordingChange::Hold(true)), Reply::Done);
    let id = begun(begins(&mut world, Some(ID), None));
    goes_on(&mut world, id);
    assert_eq!(erasure(&world, id).held, [recording]);
    assert!(row(&world, recording).is_some());
    assert_eq!(change(&mut world, RecordingChange::Hold(false)), Reply::Done);
    assert_eq!(row(&world, recording), None);
}

#[test]
fn number_of_two_customers_stays_with_the_other_one() {
    let mut world = world();
    put(&mut world, profile("zoe", &[ANNA]));
    let called = |world: &mut World, customer: &str| {
        let call = world.call(ANNA, "4008");
        let attach = CrmChange::Attach { call, customer: Some(customer.into()) };
        assert_eq!(crm(world, attach), Reply::Done);
        world.leaves(call);
        call
    };
    let (hers, others) = (called(&mut world, ID), called(&mut world, "zoe"));
    let taken = begins(&mut world, None, Some(ANNA));
    let words = refusal(&taken).to_string();
    assert!(words.contains("belongs to the customer"), "{words}");
    let id = begun(begins(&mut world, Some(ID), None));
    goes_on(&mut world, id);
    assert_eq!(world.cdr(hers).from, "");
    assert_eq!(world.cdr(others).from, ANNA);
    is_unnamed(&world, &[ID.as_bytes()]);
}

#[test]
fn somebody_who_is_no_customer_is_erased_by_number() {
    let mut world = world();
    let call = world.call(LEE, "4008");
    world.leaves(call);
    let nobody = begins(&mut world, None, None);
    assert!(matches!(refusal(&nobody), Rejection::Conflict(_)));
    let unknown = begins(&mut world, Some("zoe"), None);
    assert!(matches!(refusal(&unknown), Rejection::NotFound(_)));
    let id = begun(begins(&mut world, None, Some(LEE)));
    assert_eq!(begun(begins(&mut world, None, Some(LEE))), id, "the request is idempotent");
    goes_on(&mut world, id);
    is_unnamed(&world, &[&LEE.as_bytes()[1..]]);
    assert!(!naming(&world, &[ID.as_bytes()]).is_empty(), "other customers are untouched");
}

#[test]
fn cases_and_tasks_for_a_number_go_with_it() {
    let mut world = world();
    let number = LEE.parse().ok();
    let open = |customer: Option<&str>| {
        let new = NewCase {
            customer: customer.map(CustomerId::from),
            number,
            subject: format!("call {LEE}"),
            ..NewCase::new("complaint".into())
        };
        CrmChange::Case(Box::new(CaseChange::Open(new)))
    };
    let task = TaskChange::Add(NewTask {
        campaign: "check".into(),
        customer: None,
        number,
        due: None,
        case: None,
        agent: None,
        why: String::new(),
        data: Default::default(),
    });
    for change in [open(None), open(Some(ID)), CrmChange::Task(task)] {
        let reply = crm(&mut world, change);
        assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
    }
    let id = begun(begins(&mut world, None, Some(LEE)));
    goes_on(&mut world, id);
    let digits: u64 = LEE[1..].parse().expect("digits");
    is_unnamed(&world, &[&LEE.as_bytes()[1..], &digits.to_be_bytes()]);
    let left = |table: Table| world.copy.rows.scan(table, &[], None, usize::MAX).len();
    assert_eq!(left(Table::Case), 1, "Anna's case remains");
    assert_eq!((left(Table::Task), left(Table::TaskIndex)), (0, 0));
}

#[test]
fn another_node_goes_on_after_a_death() {
    let mut world = world();
    talk(&mut world);
    let id = begun(begins(&mut world, Some(ID), None));
    card_goes(&mut world, id);
    let calls = found(&world, id, Table::Cdr);
    assert_eq!(crm(&mut world, portion(id, &calls, false)), Reply::More);
    let (from, mut copy) = (world.log.len(), Copy::restored(&world.copy.rows));
    assert_eq!(erasure(&world, id).searched.as_ref(), calls.last());
    goes_on(&mut world, id);
    for (meta, batch) in &world.log[from..] {
        copy.apply(*meta, batch);
    }
    assert_eq!(copy.words(), world.copy.words());
    assert!(copy.rows == world.copy.rows);
}

#[test]
fn erasure_is_over_when_every_node_has_confirmed_it() {
    let mut world = world();
    let id = begun(begins(&mut world, Some(ID), None));
    goes_on(&mut world, id);
    let index = erasure(&world, id).index;
    assert!(index > 0 && erasure(&world, id).person.is_none());
    let mut wiped = |node: u64, wiped: u64, awaits_postgres: bool| {
        let host = HostReport { awaits_postgres, wiped, ..HostReport::default() };
        let told = world.propose(Command::HostTold { node: NodeId(node), incarnation: 1, host });
        assert_eq!(told, Reply::Done);
        let rows = &world.copy.rows;
        let over = rows.scan(Table::Erased, &[], None, usize::MAX).len();
        (world.state(|state| state.erasures.len()), over)
    };
    for (node, upto, awaits_postgres, wanted) in [
        (1, index, false, (1, 0)),
        (2, index - 1, false, (1, 0)),
        (3, index + 9, false, (1, 0)),
        (2, index, true, (1, 0)),
        (2, index, false, (0, 1)),
    ] {
        assert_eq!(wiped(node, upto, awaits_postgres), wanted, "node {node}");
    }
}

#[test]
fn help_requests_and_command_errors_lose_the_name_and_id() {
    let mut world = world();
    let (agent, text) = (agent_key("amy").1, "ANNA QUILL is shouting".to_owned());
    assert_eq!(world.act(Action::Help { agent, text }), Reply::Done);
    let change = CrmChange::Put { profile: profile(ID, &[]), expected: Some(9) };
    let reply = world.propose(Command::Crm { id: "stale".to_owned(), tenant: tenant(), change });
    assert!(refusal(&reply).to_string().contains(ID));
    erase_as_previewed(&mut world, ID);
    is_unnamed(&world, &[b"QUILL", ID.as_bytes()]);
}

#[test]
fn reapplied_erasure_keeps_its_id_requester_and_client() {
    let mut world = world();
    let original =
        OriginalErasure { id: ErasureId(7), asked_at: TimeMs(5), by: "sue".to_owned(), client: Some("acme".into()) };
    let wish = EraseRequest {
        number: LEE.parse().ok(),
        marks: vec![[7; 16]],
        key: vec![1],
        original: Some(Box::new(original.clone())),
        ..EraseRequest::default()
    };
    let id = begun(crm(&mut world, CrmChange::Erase(wish)));
    let row = erasure(&world, id);
    assert_eq!(
        (row.original_id, row.asked_at, row.by, row.client),
        (Some(original.id), original.asked_at, original.by, original.client)
    );
}

#[test]
fn confirmation_waits_only_for_the_persons_archive_objects() {
    let mut world = world();
    let call = talk(&mut world);
    let own = world.cdr(call).recording.expect("a recording");
    for (recording, name) in [(own, "own"), (RecordingId(1), "earlier")] {
        let object = ArchiveObject {
            name: name.to_owned(),
            blake3: String::new(),
            bytes: 1,
            samples: 1,
            gaps: Vec::new(),
            is_verified: false,
        };
        world.propose(Command::RecordingArchived { recording, object });
    }
    let id = begun(begins(&mut world, Some(ID), None));
    goes_on(&mut world, id);
    let wiped = erasure(&world, id).index;
    for node in [1, 2, 3].map(NodeId) {
        let host = HostReport { wiped, ..HostReport::default() };
        world.propose(Command::HostTold { node, incarnation: 1, host });
    }
    assert_eq!(erasure(&world, id).archive_objects, ["own"]);
    world.propose(Command::ArchivePurged(vec!["own".to_owned()]));
    let receipts = world.copy.rows.scan(Table::Erased, &[], None, 1);
    let receipt: ErasureRow = decode_row(&receipts[0].1).expect("a receipt");
    assert_eq!(receipt.manual_actions, [ManualAction::ArchiveBacklog]);
}
