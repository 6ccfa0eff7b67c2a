//! Checks that each trunk is reachable from a service address.

use std::collections::BTreeSet;

use strowger_api::{Trunk, ops};

use super::{Check, Outcome, check};
use crate::cli::Session;

/// Queries every endpoint, since each node has its own routing table. `None` if there is nothing to report.
pub(super) fn run(session: &Session) -> Option<Check> {
    let lists = (0..session.client.access().endpoints.len())
        .filter_map(|index| session.client.get_from::<Vec<Trunk>>(index, ops::trunk_list().target()).ok());
    let warnings: BTreeSet<String> = lists.flatten().filter_map(|trunk| trunk.unreachable).collect();
    let warnings: Vec<String> = warnings.into_iter().collect();
    (!warnings.is_empty()).then(|| check("trunk routes", &warnings, String::new()).with_severity(Outcome::Warning))
}
