//! The audit trail: which commands people and programs gave, newest first.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Query, State};
use jiff::tz::TimeZone;
use strowger_api as api;
use strowger_api::ops::AuditQuery;
use strowger_core::ports::{RowsRead, Table};
use strowger_core::security::access::AuditRow;
use strowger_core::state::decode_row;
use strowger_core::time::TimeMs;
use strowger_platform::fault::{Fault, code};
use strowger_service::error::Refused;
use strowger_service::{NodeContext, tenant};

use crate::api::call::cdrs::{cursor, moment};
use crate::api::reverse_scan::Backward;
use crate::limits;

/// The conditions that an entry must meet.
struct Wanted {
    count: usize,
    from: Option<TimeMs>,
    to: Option<TimeMs>,
    by: Option<String>,
}

impl Wanted {
    fn fits(&self, row: &AuditRow) -> bool {
        let is_by = |by: &String| {
            let id = row.token.map(|token| token.to_string());
            row.by == *by || id.as_ref() == Some(by)
        };
        self.to.is_none_or(|to| row.at < to) && self.by.as_ref().is_none_or(is_by)
    }
}

pub async fn list(
    State(context): State<Arc<NodeContext>>,
    Query(asked): Query<AuditQuery>,
) -> Result<Json<Vec<api::AuditEntry>>, Refused> {
    let zone = {
        let state = context.state.read();
        let tenant = tenant(&state);
        tenant.map_or(TimeZone::UTC, |tenant| {
            strowger_statistics::zone_of(&state, &tenant)
        })
    };
    let count = asked.last.unwrap_or(limits::PAGE_DEFAULT);
    let wanted = Wanted {
        count: count.min(limits::PAGE_MAX),
        from: moment(asked.from.as_deref(), &zone)?,
        to: moment(asked.to.as_deref(), &zone)?,
        by: asked.by,
    };
    let end = strowger_core::ids::mint(context.cluster.figures().applied + 1, 0);
    let before = cursor(asked.before.as_deref())?.unwrap_or(u64::MAX);
    let rows = context.cluster.rows();
    let reading = tokio::task::spawn_blocking(move || read(&*rows, &wanted, before.min(end)));
    let list = reading.await.map_err(|error| {
        let next = "check this node's log";
        Refused(Fault::new(code::START, error.to_string(), next))
    });
    list.map(Json)
}

fn read(rows: &dyn RowsRead, wanted: &Wanted, before: u64) -> Vec<api::AuditEntry> {
    let mut pages = Backward::new(Table::Audit, before);
    let mut list = Vec::new();
    loop {
        let page = pages.page(rows);
        if page.is_empty() {
            return list;
        }
        for (key, value) in page {
            let Some(row) = decode_row::<AuditRow>(&value) else {
                continue;
            };
            // The trail is in the order of time.
            if list.len() >= wanted.count || wanted.from.is_some_and(|from| row.at < from) {
                return list;
            }
            if wanted.fits(&row) {
                list.push(shown(&key, row));
            }
        }
    }
}

fn shown(key: &[u8], row: AuditRow) -> api::AuditEntry {
    let outcome = if row.refused.is_none() {
        "done"
    } else {
        "refused"
    };
    api::AuditEntry {
        cursor: hex::encode(key),
        at: row.at.rfc3339(),
        by: row.by,
        token: row.token.map(|token| token.to_string()),
        what: row.what,
        on: row.on,
        outcome: outcome.to_owned(),
        error: row.refused.as_deref().map(strowger_api::reword),
    }
}
