//! The operations that the user is permitted. The node enforces permissions; the console only uses them to hide
//! forbidden operations.

use std::collections::BTreeSet;

use strowger_api::ops::{self, Access, Grant, Operation};

use crate::client::Client;
use crate::error::Failure;

/// The ids of the permitted operations; until they are known, everything is offered.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Permissions(Option<BTreeSet<String>>);

impl Permissions {
    /// Queries the node. A node on the previous release reports only the role.
    pub fn fetch(client: &Client) -> Result<Self, Failure> {
        match client.call(ops::session_permissions()) {
            Ok(ids) => Ok(Self(Some(ids.into_iter().collect()))),
            Err(failure) if matches!(failure.status(), Some(403 | 404)) => {
                Ok(Self::of_role(&client.call(ops::session_show())?.role))
            }
            Err(failure) => Err(failure),
        }
    }

    /// The operations granted to a role, regardless of scope.
    pub fn of_role(role: &str) -> Self {
        let granted = ops::all().chain(ops::COMMANDS).filter(|operation| match (role, operation.access) {
            ("supervisor", Access::Roles([grant, _, _]))
            | ("reader", Access::Roles([_, grant, _]))
            | ("agent", Access::Roles([_, _, grant])) => grant != Grant::No,
            _ => role == "admin",
        });
        Self(Some(granted.map(Operation::id).collect()))
    }

    /// True if the operation is permitted for at least one object.
    pub fn allows(&self, operation: &Operation) -> bool {
        self.0.as_ref().is_none_or(|ids| ids.contains(&operation.id()))
    }
}
