//! Idempotency keys: the journal of commands (steps) executed for a request, its limits, and erasure of personal data
//! from stored responses.

use strowger_model::command::{AuthoredCommand, Command, CrmChange, Dial, Reply};
use strowger_model::limits::{EVENTS_PRUNE_INTERVAL_MS, IDEMPOTENCY_KEYS, IDEMPOTENCY_MS};
use strowger_model::operations::idempotency::{IdempotencyRow, KeyedRequest, KeyedResponse, KeyedStep, SealedPayload};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::Author;

use crate::crm::customers::{customer, profile};
use crate::crm::erasure::{assert_not_mentioned, erase_as_previewed};
use crate::harness::{World, tenant};

const ADMIN: Author = Author::Admin { renewals: 0 };

fn request(key: u32) -> KeyedRequest {
    KeyedRequest { key: u128::from(key).to_be_bytes(), fingerprint: [0; 16], execution: 1 }
}

fn step(request: KeyedRequest, id: u64, command: Command) -> Command {
    Command::Authored(AuthoredCommand {
        author: ADMIN,
        operation: "customer create".to_owned(),
        target: String::new(),
        command: Box::new(command),
        reason: None,
        idempotency: Some(Box::new(KeyedStep { request, id, checkpoint: None })),
    })
}

fn complete(author: Author, key: u32, steps: u64, is_personal: bool) -> Command {
    let response = Some(SealedPayload { bytes: vec![1], is_personal });
    Command::CompleteRequest(Box::new(KeyedResponse { author, request: request(key), steps, status: 200, response }))
}

fn dial() -> Command {
    Command::Dial { id: String::new(), tenant: tenant(), request: Dial::new("1001".into(), "1002".to_owned()) }
}

fn row(world: &World, key: u32) -> Option<IdempotencyRow> {
    IdempotencyRow::by_key(&world.replica.rows, &request(key).key)
}

fn is_key_taken(world: &mut World, command: Command) -> bool {
    matches!(world.propose(command), Reply::KeyTaken { .. })
}

#[test]
fn keyed_step_runs_once_and_concurrent_executions_are_refused() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    let first = step(request(1), 0, dial());
    let replies = world.propose_all(&[first.clone(), first.clone()]);
    assert!(matches!(replies[0], Reply::Call { .. }), "{replies:?}");
    assert_eq!(replies[0], replies[1]);
    for other in [KeyedRequest { execution: 2, ..request(1) }, KeyedRequest { fingerprint: [1; 16], ..request(1) }] {
        assert!(is_key_taken(&mut world, step(other, 0, dial())));
    }
    assert!(is_key_taken(&mut world, complete(ADMIN, 1, 0, false)), "the step count does not match");
    assert_eq!(world.propose(complete(ADMIN, 1, 1, false)), Reply::Done);
    assert!(is_key_taken(&mut world, complete(ADMIN, 1, 1, false)));
    assert!(is_key_taken(&mut world, step(request(1), 1, dial())));
    assert_eq!(world.propose(first), replies[0]);
    assert_eq!(world.state(|state| state.calls.len()), 1);
}

#[test]
fn expired_keys_are_deleted_with_their_index_rows() {
    let mut world = World::new();
    world.propose_all(&[complete(ADMIN, 1, 0, false), complete(ADMIN, 2, 0, false)]);
    world.advance(IDEMPOTENCY_MS - 1);
    assert!(row(&world, 1).is_some());
    world.advance(2 * EVENTS_PRUNE_INTERVAL_MS);
    for table in [Table::Idempotency, Table::IdempotencyIndex] {
        assert!(world.replica.rows.scan(table, &[], None, 1).is_empty(), "{table:?}");
    }
}

#[test]
#[ignore = "make test-long PART=core"]
fn author_at_the_limit_evicts_only_its_own_oldest_key() {
    let mut world = World::new();
    world.propose(complete(Author::Admin { renewals: 1 }, 0, 0, false));
    let commands: Vec<_> = (1..=IDEMPOTENCY_KEYS + 1).map(|key| complete(ADMIN, key, 0, false)).collect();
    world.in_bulk(|world| {
        for batch in commands.chunks(1_000) {
            world.propose_all(batch);
        }
    });
    assert_eq!([0, 1, 2, IDEMPOTENCY_KEYS + 1].map(|key| row(&world, key).is_some()), [true, false, true, true]);
}

#[test]
fn erasure_drops_the_response_but_keeps_the_key() {
    let mut world = World::new();
    let put = CrmChange::Put { profile: profile("C-anna-7", &[]), expected: None };
    let create = step(request(1), 0, Command::crm(tenant(), put));
    world.propose_all(&[create.clone(), complete(ADMIN, 1, 1, true), complete(ADMIN, 2, 0, false)]);
    erase_as_previewed(&mut world, "C-anna-7");
    assert_not_mentioned(&world, &[b"C-anna-7"]);
    assert_eq!([1, 2].map(|key| row(&world, key).expect("retained").response.is_some()), [false, true]);
    assert!(is_key_taken(&mut world, create));
    assert!(customer(&world, "C-anna-7").is_none());
}
