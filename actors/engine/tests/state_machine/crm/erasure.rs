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
use strowger_model::crm::shared_address::{SharedAddresses, shared_addresses};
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
use crate::harness::{World, expect_rejection, tenant};
use crate::outbound::tasks;
use crate::rows::Replica;
use crate::site::agent_key;
use crate::voicemail::mailbox::{leave_message, voicemail_site};

const ANNA: &str = "+8613912345678";
const ID: &str = "C-anna-7";

/// Amy is signed in. Her queue records calls, has a mailbox and offers callbacks.
fn world() -> World {
    let mut site = voicemail_site();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("a configured queue").record = Some(RecordRule::Always);
    let campaigns = &mut site.records.campaigns;
    campaigns.insert("check".into(), CampaignSpec::default());
    let choice = AgentScriptChoice { label: "moves house".to_owned(), go: "why".to_owned() };
    let step = AgentScriptStep { id: "why".to_owned(), say: "Why do you leave us?".to_owned(), choices: vec![choice] };
    let steps = vec![step];
    let scripts = &mut site.desktop.agent_scripts;
    scripts.insert("leaving".to_owned(), AgentScriptSpec { steps });
    let mut world = World::with_site(site);
    world.register("1001", "desk", 36_000);
    world.sign_in("amy");
    let mut anna = profile(ID, &[ANNA]);
    anna.name = "Anna Quill".to_owned();
    put(&mut world, anna);
    world
}

/// Completes a one-minute call between Anna and Amy.
fn completed_call(world: &mut World) -> CallId {
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let note = Action::Note {
        call,
        agent: Some(agent_key("amy").1),
        text: "Anna Quill wants to be called at 139 1234 5678".to_owned(),
    };
    assert_eq!(world.act(note), Reply::Done);
    world.advance(60_000);
    world.caller_hangs_up(call);
    world.advance(20_000);
    call
}

pub fn request_erasure(world: &mut World, customer: Option<&str>, number: Option<&str>) -> Reply {
    let secrets = world.replica.rows.scan(Table::Secret, &[], None, usize::MAX);
    let has_key = secrets.iter().any(|(key, _)| key.ends_with(b"erased people"));
    let request = EraseRequest {
        customer: customer.map(CustomerId::from),
        number: number.map(|number| number.parse().expect("a number")),
        tombstones: vec![[7; 16]],
        key: if has_key { Vec::new() } else { vec![1] },
        ..EraseRequest::default()
    };
    crm(world, CrmChange::Erase(request))
}

pub fn erasure_id(reply: Reply) -> ErasureId {
    match reply {
        Reply::Erasure { id } => id,
        other => panic!("erasure refused: {other:?}"),
    }
}

/// The rows of `table` that mention the data subject, found with the same scanner that a node uses.
fn find_matches(world: &World, id: ErasureId, table: Table) -> Vec<ErasureMatch> {
    let (subject, site) = world.state(|state| {
        let subject = state.erasures[&id].subject.clone();
        let site = state.site(&tenant()).map(Arc::clone);
        (subject.expect("erasure in progress"), site.expect("an applied site"))
    });
    let (tenant, rows) = (tenant(), &world.replica.rows);
    let scanner = SubjectScanner::new(&tenant, &site, &subject);
    let page = rows.scan(table, &[], None, usize::MAX).into_iter();
    let matching = page.filter(|(key, value)| scanner.action_for(rows, table, key, value) != ErasureAction::Keep);
    matching.map(|(key, _)| ErasureMatch::new(table, key)).collect()
}

fn erase_batch(erasure: ErasureId, matches: &[ErasureMatch], is_last: bool) -> CrmChange {
    CrmChange::ContinueErasure(EraseBatch {
        erasure,
        matches: matches.to_vec(),
        next: matches.last().filter(|_| !is_last).cloned(),
    })
}

/// Advances the erasure until the customer record is deleted.
pub fn erase_customer_record(world: &mut World, id: ErasureId) {
    while world.state(|state| !state.erasures[&id].is_customer_deleted) {
        assert_eq!(crm(world, erase_batch(id, &[], true)), Reply::More);
    }
}

/// Drives an erasure to completion, as a node would.
pub fn finish_erasure(world: &mut World, id: ErasureId) {
    erase_customer_record(world, id);
    for table in searched_tables() {
        for chunk in find_matches(world, id, table).chunks(2) {
            assert_eq!(crm(world, erase_batch(id, chunk, false)), Reply::More);
        }
    }
    assert_eq!(crm(world, erase_batch(id, &[], true)), Reply::Done);
}

/// Erases a customer, and checks the receipt against the preview.
pub fn erase_as_previewed(world: &mut World, customer: &str) -> ErasureId {
    let (tenant, rows) = (tenant(), &world.replica.rows);
    let site = world.state(|state| Arc::clone(&state.sites[&tenant].site));
    let stored = read_customer(rows, &tenant, &customer.into()).expect("a customer");
    let shared = shared_addresses(rows, &site, &stored, SharedAddresses::new());
    let mut preview =
        SubjectScanner::new(&tenant, &site, &DataSubject::scoped(rows, &stored, shared)).preview(rows).erased;
    crate::encoding::tables::assert_as_declared(&world.replica, "before the erasure");
    let id = erasure_id(request_erasure(world, Some(customer), None));
    finish_erasure(world, id);
    crate::encoding::tables::assert_as_declared(&world.replica, "after the erasure");
    let mut receipt = erasure(world, id).tables;
    // The erasure also redacts the events that it emits itself, so the receipt counts more events than the preview.
    let [expected, events] =
        [&mut preview, &mut receipt].map(|tables| tables.remove("event").unwrap_or_default().redacted);
    assert!(expected < events);
    assert_eq!(receipt, preview);
    id
}

fn erasure(world: &World, id: ErasureId) -> ErasureRow {
    world.state(|state| state.erasures[&id].clone())
}

/// Searches all rows for `needles`, and returns the table and the needle of each match.
fn find_mentions(world: &World, needles: &[&[u8]]) -> Vec<(Table, String)> {
    let contains = |bytes: &[u8], needle: &[u8]| bytes.windows(needle.len()).any(|window| window == needle);
    let mut found = Vec::new();
    for table in Table::ALL {
        for (key, value) in world.replica.rows.scan(table, &[], None, usize::MAX) {
            let hits = needles.iter().filter(|needle| contains(&key, needle) || contains(&value, needle));
            let hits = hits.map(|needle| (table, String::from_utf8_lossy(needle).into_owned()));
            found.extend(hits);
        }
    }
    found
}

/// Asserts that no row contains any of `needles`.
pub fn assert_not_mentioned(world: &World, needles: &[&[u8]]) {
    let found = find_mentions(world, needles);
    assert!(found.is_empty(), "{found:?}");
}

#[test]
fn no_row_mentions_an_erased_person() {
    let mut world = world();
    let mut ben = profile("ben", &[LEE]);
    let text = "call 139 1234 5678 if nobody answers".to_owned();
    ben.fields.insert("sister".to_owned(), text);
    ben.name = "Ben, brother of 13912345678".to_owned();
    put(&mut world, ben);
    // An edit leaves a history version and an audit entry.
    let mut anna = profile(ID, &[ANNA]);
    anna.name = "Anna Quill-Lee".to_owned();
    let edit = CrmChange::Put { profile: anna, expected: None };
    world.propose(Command::Authored(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        operation: "customer edit".to_owned(),
        target: ID.to_owned(),
        command: Box::new(Command::Crm { id: String::new(), tenant: tenant(), change: edit }),
        reason: None,
        idempotency: None,
    }));
    let purchase = RecordContent {
        kind: "purchase".into(),
        id: "P1".into(),
        customer: Some(ID.into()),
        client: None,
        fields: [("price".to_owned(), "499".to_owned())].into(),
    };
    let expected = None;
    let content = purchase;
    let purchase = crm(&mut world, CrmChange::PutRecord { content, expected });
    assert!(matches!(purchase, Reply::Record { .. }), "{purchase:?}");
    let (served, outbound) = (completed_call(&mut world), world.call("1005", &format!("0{ANNA}")));
    world.caller_hangs_up(outbound);
    world.act(Action::SignOut { agent: agent_key("amy").1 });
    let abandoned = world.call(ANNA, "4008");
    world.advance(10_000);
    world.caller_hangs_up(abandoned);
    leave_message(&mut world, ANNA, "5000", 3_000);
    let counts_before = world.state(|state| {
        let (abandoned_count, positions) = (state.abandoned_callers.len(), state.saved_positions.len());
        (abandoned_count, positions, state.callbacks.len(), state.messages.len())
    });
    assert_eq!(counts_before, (1, 1, 1, 1), "each table has a row for her");

    let (before, stats) = (world.cdrs(), world.queue_stats("support"));
    let id = erase_as_previewed(&mut world, ID);
    let number: u64 = ANNA[1..].parse().expect("digits");
    let needles: [&[u8]; 6] =
        [ID.as_bytes(), b"Anna Quill", b"anna quill", b"13912345678", b"139 1234", &number.to_be_bytes()];
    let mentions = find_mentions(&world, &needles).into_iter();
    let remaining: Vec<_> = mentions.filter(|(table, _)| *table != Table::Site).collect();
    assert!(remaining.is_empty(), "{remaining:?}");

    // Call counts, durations and costs are unchanged.
    let after = world.cdrs();
    let sums = |row: &CdrRow| (row.call, row.talk_ms, row.disposition, row.legs.len());
    assert_eq!(after.iter().map(sums).collect::<Vec<_>>(), before.iter().map(sums).collect::<Vec<_>>());
    assert_eq!(world.queue_stats("support"), stats);
    let cdr = world.cdr(served);
    assert_eq!((cdr.from.as_str(), cdr.to.as_str()), ("", "4008"));
    let ben = read_customer(&world.replica.rows, &tenant(), &"ben".into()).expect("Ben is not erased");
    let text = "call [erased] if nobody answers";
    assert_eq!(ben.profile.fields["sister"], text);
    assert_eq!(ben.profile.name, "Ben, brother of [erased]");
    let audit = world.replica.rows.scan(Table::Audit, &[], None, usize::MAX);
    let audit: AuditRow = decode_row(&audit[0].1).expect("an entry");
    assert_eq!((audit.operation.as_str(), audit.target.as_str()), ("customer edit", "[erased]"));
    let counts = erasure(&world, id).counts;
    assert_eq!((counts.calls, counts.recordings, counts.messages), (4, 1, 1));
}

#[test]
fn erasure_waits_for_a_live_call_and_drops_later_notes() {
    let mut world = world();
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    let refused = crm(&mut world, erase_batch(id, &[], true));
    assert!(expect_rejection(&refused).to_string().contains("waits for the end"));
    assert!(world.is_live(call), "the call is not dropped");
    world.caller_hangs_up(call);
    finish_erasure(&mut world, id);
    let note = Action::Note { call, agent: Some(agent_key("amy").1), text: "Anna Quill is angry".to_owned() };
    world.act(note);
    assert_not_mentioned(&world, &[b"Anna Quill", ID.as_bytes()]);
    let repeated = crm(&mut world, erase_batch(id, &[], true));
    assert_eq!(repeated, Reply::Done, "a late batch is harmless");
}

#[test]
fn erasure_waits_for_later_calls_until_the_customer_is_deleted() {
    let mut world = world();
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    let linked = world.call(ANNA, "4008");
    let refused = crm(&mut world, erase_batch(id, &[], true));
    assert!(expect_rejection(&refused).to_string().contains("waits for the end"));
    world.caller_hangs_up(linked);
    erase_customer_record(&mut world, id);
    let new_caller = world.call(ANNA, "4008");
    finish_erasure(&mut world, id);
    world.caller_hangs_up(new_caller);
    assert_not_mentioned(&world, &[ID.as_bytes()]);
}

#[test]
fn subject_is_not_dialled_during_erasure() {
    let mut world = tasks::world_with(|_, _| {});
    tasks::add(&mut world, LEE);
    let id = erasure_id(request_erasure(&mut world, None, Some(LEE)));
    let assert_not_dialled = |world: &mut World| {
        let next = TaskChange::Next { agent: "amy".into(), campaign: None, is_auto_dialled: false };
        assert!(matches!(expect_rejection(&tasks::change(world, next)), Rejection::NoTaskDue(_)));
    };
    assert_not_dialled(&mut world);
    erase_customer_record(&mut world, id);
    assert_not_dialled(&mut world);
    tasks::add(&mut world, LEE);
    assert_not_dialled(&mut world);
}

#[test]
fn erasure_removes_agent_script_answers() {
    let mut world = world();
    let call = world.call(ANNA, "4008");
    world.agent_answers(call);
    let submit_answers = || Action::AgentScript {
        call,
        agent: Some(agent_key("amy").1),
        script: "leaving".to_owned(),
        answers: vec!["moves house".to_owned()],
    };
    assert_eq!(world.act(submit_answers()), Reply::Done);
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).summary.script_paths.len(), 1);
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    finish_erasure(&mut world, id);
    assert!(world.cdr(call).summary.script_paths.is_empty());
    // The agent's desktop still shows the call and resubmits.
    assert_eq!(world.act(submit_answers()), Reply::Done);
    assert!(world.cdr(call).summary.script_paths.is_empty());
}

#[test]
fn merged_customer_is_erased_under_each_id() {
    let mut world = world();
    for (other, number) in [("C-quill-1", LEE), ("C-quill-2", "+8613800138000")] {
        put(&mut world, profile(other, &[number]));
        let call = world.call(number, "4008");
        world.caller_hangs_up(call);
        let merged = crm(&mut world, CrmChange::Merge(other.into(), ID.into()));
        assert!(matches!(merged, Reply::Customer { .. }), "{merged:?}");
    }
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    assert_eq!(crm(&mut world, erase_batch(id, &[], true)), Reply::More);
    let repeated = request_erasure(&mut world, Some(ID), None);
    assert_eq!(erasure_id(repeated), id, "same erasure, although a former id is already deleted");
    finish_erasure(&mut world, id);
    assert_not_mentioned(&world, &[ID.as_bytes(), b"C-quill", b"13800138000"]);
}

#[test]
fn recording_on_legal_hold_is_erased_on_release() {
    let mut world = world();
    let call = completed_call(&mut world);
    let recording = world.cdr(call).recording.expect("a recording");
    let change = |world: &mut World, change| world.propose(Command::Recording { tenant: tenant(), recording, change });
    let row = |world: &World, id: RecordingId| -> Option<RecordingRow> {
        let row = world.replica.rows.get(Table::Recording, &id.0.to_be_bytes());
        decode_row(&row?)
    };
    assert_eq!(change(&mut world, RecordingChange::Hold(true)), Reply::Done);
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    finish_erasure(&mut world, id);
    assert_eq!(erasure(&world, id).held, [recording]);
    assert!(row(&world, recording).is_some());
    assert_eq!(change(&mut world, RecordingChange::Hold(false)), Reply::Done);
    assert_eq!(row(&world, recording), None);
}

#[test]
fn shared_number_is_kept_for_the_other_customer() {
    let mut world = world();
    put(&mut world, profile("zoe", &[ANNA]));
    let call_as = |world: &mut World, customer: &str| {
        let call = world.call(ANNA, "4008");
        let attach = CrmChange::Attach { call, customer: Some(customer.into()) };
        assert_eq!(crm(world, attach), Reply::Done);
        world.caller_hangs_up(call);
        call
    };
    let (annas_call, zoes_call) = (call_as(&mut world, ID), call_as(&mut world, "zoe"));
    let reply = request_erasure(&mut world, None, Some(ANNA));
    let reason = expect_rejection(&reply).to_string();
    assert!(reason.contains("belongs to the customer"), "{reason}");
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    finish_erasure(&mut world, id);
    assert_eq!(world.cdr(annas_call).from, "");
    assert_eq!(world.cdr(zoes_call).from, ANNA);
    assert_not_mentioned(&world, &[ID.as_bytes()]);
}

#[test]
fn non_customer_is_erased_by_number() {
    let mut world = world();
    let call = world.call(LEE, "4008");
    world.caller_hangs_up(call);
    let no_subject = request_erasure(&mut world, None, None);
    assert!(matches!(expect_rejection(&no_subject), Rejection::Conflict(_)));
    let unknown = request_erasure(&mut world, Some("zoe"), None);
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    let id = erasure_id(request_erasure(&mut world, None, Some(LEE)));
    assert_eq!(erasure_id(request_erasure(&mut world, None, Some(LEE))), id, "the request is idempotent");
    finish_erasure(&mut world, id);
    assert_not_mentioned(&world, &[&LEE.as_bytes()[1..]]);
    assert!(!find_mentions(&world, &[ID.as_bytes()]).is_empty(), "other customers are untouched");
}

#[test]
fn erasing_a_number_deletes_its_cases_and_tasks() {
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
        reason: String::new(),
        data: Default::default(),
    });
    for change in [open(None), open(Some(ID)), CrmChange::Task(task)] {
        let reply = crm(&mut world, change);
        assert!(!matches!(reply, Reply::Refused(_)), "{reply:?}");
    }
    let id = erasure_id(request_erasure(&mut world, None, Some(LEE)));
    finish_erasure(&mut world, id);
    let digits: u64 = LEE[1..].parse().expect("digits");
    assert_not_mentioned(&world, &[&LEE.as_bytes()[1..], &digits.to_be_bytes()]);
    let row_count = |table: Table| world.replica.rows.scan(table, &[], None, usize::MAX).len();
    assert_eq!(row_count(Table::Case), 1, "Anna's case remains");
    assert_eq!((row_count(Table::Task), row_count(Table::TaskIndex)), (0, 0));
}

#[test]
fn erasure_resumes_on_another_node_after_a_crash() {
    let mut world = world();
    completed_call(&mut world);
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    erase_customer_record(&mut world, id);
    let calls = find_matches(&world, id, Table::Cdr);
    assert_eq!(crm(&mut world, erase_batch(id, &calls, false)), Reply::More);
    let (from, mut replica) = (world.log.len(), Replica::restored(&world.replica.rows));
    assert_eq!(erasure(&world, id).cursor.as_ref(), calls.last());
    finish_erasure(&mut world, id);
    for (meta, batch) in &world.log[from..] {
        replica.apply(*meta, batch);
    }
    assert_eq!(replica.dump(), world.replica.dump());
    assert!(replica.rows == world.replica.rows);
}

#[test]
fn erasure_completes_once_every_node_confirms() {
    let mut world = world();
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    finish_erasure(&mut world, id);
    let index = erasure(&world, id).index;
    assert!(index > 0 && erasure(&world, id).subject.is_none());
    let mut report_wiped = |node: u64, wiped: u64, awaits_postgres: bool| {
        let host = HostReport { awaits_postgres, wiped, ..HostReport::default() };
        let reply = world.propose(Command::HostStatus { node: NodeId(node), incarnation: 1, host });
        assert_eq!(reply, Reply::Done);
        let rows = &world.replica.rows;
        let completed = rows.scan(Table::Erased, &[], None, usize::MAX).len();
        (world.state(|state| state.erasures.len()), completed)
    };
    for (node, wiped, awaits_postgres, expected) in [
        (1, index, false, (1, 0)),
        (2, index - 1, false, (1, 0)),
        (3, index + 9, false, (1, 0)),
        (2, index, true, (1, 0)),
        (2, index, false, (0, 1)),
    ] {
        assert_eq!(report_wiped(node, wiped, awaits_postgres), expected, "node {node}");
    }
}

#[test]
fn help_requests_and_command_errors_are_redacted() {
    let mut world = world();
    let (agent, text) = (agent_key("amy").1, "ANNA QUILL is shouting".to_owned());
    assert_eq!(world.act(Action::Help { agent, text }), Reply::Done);
    let change = CrmChange::Put { profile: profile(ID, &[]), expected: Some(9) };
    let reply = world.propose(Command::Crm { id: "stale".to_owned(), tenant: tenant(), change });
    assert!(expect_rejection(&reply).to_string().contains(ID));
    erase_as_previewed(&mut world, ID);
    assert_not_mentioned(&world, &[b"QUILL", ID.as_bytes()]);
}

#[test]
fn reapplied_erasure_keeps_its_id_requester_and_client() {
    let mut world = world();
    let original = OriginalErasure {
        id: ErasureId(7),
        requested_at: TimeMs(5),
        by: "sue".to_owned(),
        client: Some("acme".into()),
    };
    let request = EraseRequest {
        number: LEE.parse().ok(),
        tombstones: vec![[7; 16]],
        key: vec![1],
        original: Some(Box::new(original.clone())),
        ..EraseRequest::default()
    };
    let id = erasure_id(crm(&mut world, CrmChange::Erase(request)));
    let row = erasure(&world, id);
    assert_eq!(
        (row.original_id, row.requested_at, row.by, row.client),
        (Some(original.id), original.requested_at, original.by, original.client)
    );
}

#[test]
fn erasure_completion_waits_only_for_the_subjects_archive_objects() {
    let mut world = world();
    let call = completed_call(&mut world);
    let annas_recording = world.cdr(call).recording.expect("a recording");
    for (recording, name) in [(annas_recording, "own"), (RecordingId(1), "earlier")] {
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
    let id = erasure_id(request_erasure(&mut world, Some(ID), None));
    finish_erasure(&mut world, id);
    let wiped = erasure(&world, id).index;
    for node in [1, 2, 3].map(NodeId) {
        let host = HostReport { wiped, ..HostReport::default() };
        world.propose(Command::HostStatus { node, incarnation: 1, host });
    }
    assert_eq!(erasure(&world, id).archive_objects, ["own"]);
    world.propose(Command::ArchivePurged(vec!["own".to_owned()]));
    let receipts = world.replica.rows.scan(Table::Erased, &[], None, 1);
    let receipt: ErasureRow = decode_row(&receipts[0].1).expect("a receipt");
    assert_eq!(receipt.manual_actions, [ManualAction::ArchiveBacklog]);
}
