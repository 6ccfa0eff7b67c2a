//! Simulates client retries on any node that race for the same idempotency key, and checks the `idempotency` invariant.

use std::collections::BTreeSet;

use strowger_model::command::{AuthoredCommand, Command};
use strowger_model::encoding::decode_row;
use strowger_model::operations::idempotency::{IdempotencyRow, KeyedRequest, KeyedResponse, KeyedStep};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::{AuditRow, Author};

use crate::world::World;

/// How long clients reuse one key, in ms.
const KEY_MS: u64 = 15_000;
const OPERATION: &str = "keyed step";

/// A random command under the current idempotency key: one of the request's two steps, or its final response. Each step
/// that runs leaves an audit entry, which is how the check observes it.
pub fn retry(world: &mut World) -> Command {
    let author = Author::Admin { renewals: 0 };
    let request = KeyedRequest {
        key: u128::from(world.now() / KEY_MS).to_be_bytes(),
        fingerprint: [0; 16],
        execution: world.rng.range(0, 3) / 3,
    };
    match world.rng.range(0, 2) {
        2 => {
            Command::CompleteRequest(Box::new(KeyedResponse { author, request, steps: 1, status: 200, response: None }))
        }
        id => Command::Authored(AuthoredCommand {
            author,
            operation: OPERATION.to_owned(),
            target: label(request, id),
            command: Box::new(Command::Tick),
            reason: None,
            idempotency: Some(Box::new(KeyedStep { request, id, checkpoint: None })),
        }),
    }
}

fn label(request: KeyedRequest, step: u64) -> String {
    format!("step {step} of key {}", u128::from_be_bytes(request.key))
}

impl World {
    /// Checks that no step ran twice or after the response was stored, and that every step in the idempotency journal
    /// really ran.
    pub fn check_idempotency(&mut self, disk: &impl RowsRead) {
        let values = |table| disk.scan(table, &[], None, usize::MAX).into_iter().map(|(_, value)| value);
        let mut effects = BTreeSet::new();
        for entry in values(Table::Audit).filter_map(|value| decode_row::<AuditRow>(&value)) {
            if entry.operation == OPERATION && !effects.insert(entry.target.clone()) {
                self.record_violation("idempotency", format!("{} ran twice", entry.target));
            }
        }
        for row in values(Table::Idempotency).filter_map(|value| decode_row::<IdempotencyRow>(&value)) {
            self.count("idempotency keys");
            let is_lost = row.steps.iter().any(|step| !effects.contains(&label(row.request, step.id)));
            if is_lost || row.status.is_some() && row.steps.len() > 1 {
                self.record_violation("idempotency", format!("the journal contradicts the effects: {row:?}"));
            }
        }
    }
}
