//! Runs SQL on this node's reporting database, with viewer restrictions, admission control and warnings about
//! incomplete results.

use std::sync::Arc;

use smart_default::SmartDefault;
use strowger_analytics::query::{self, Job, Masking, QueryError, Rows, Viewer, limits, process};
use strowger_analytics::tables::{Scope, Sensitivity, TableDecl, Type};
use strowger_api::{QueryResult, ops};
use strowger_model::ports::Table;
use strowger_model::security::access::Role;
use strowger_model::site::PrivacyLevel;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::OperatorError;
use strowger_state::State;
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::access_scope::AccessScope;
use crate::security::permissions::Permissions;

/// Separate pools, so that runaway ad hoc queries cannot block reports.
#[derive(SmartDefault)]
pub struct QuerySlots {
    #[default(Arc::new(Semaphore::new(limits::CONCURRENCY)))]
    ad_hoc: Arc<Semaphore>,
    #[default(Arc::new(Semaphore::new(limits::CONCURRENCY)))]
    saved: Arc<Semaphore>,
}

/// Where a statement comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryKind {
    /// `strowger query`.
    AdHoc,
    /// `strowger query`, allowed even during a backfill.
    AdHocIncomplete,
    Saved,
}

/// The login's view of the reporting tables, which exposes no more than the rest of the API.
pub fn viewer(state: &State, role: Role, scope: &AccessScope, mask: &Mask) -> Viewer {
    let may_list = |source: &Table| match source {
        Table::Customer | Table::Interaction => ops::customer_list::OPERATION.permits(role, scope),
        Table::Record => ops::record_list::OPERATION.permits(role, scope),
        Table::Case => ops::case_list::OPERATION.permits(role, scope),
        Table::Task => ops::task_list::OPERATION.permits(role, scope),
        _ => true,
    };
    let is_scoped = !scope.is_unrestricted();
    let hidden = query::tables()
        .filter(|table| is_scoped && table.scope == Scope::Unscoped || !table.sources.iter().all(may_list));
    let own_numbers = state.first_site().into_iter().flat_map(|row| {
        let numbers = row.site.numbers.keys().map(ToString::to_string);
        numbers.chain(row.site.extensions.keys().map(ToString::to_string))
    });
    let redacts_content = mask.redacts_names() || mask.redacts_content();
    Viewer {
        filters: Vec::from_iter(scope.row_filter(state)),
        hidden_tables: hidden.map(|table| table.name.to_owned()).collect(),
        redacts_customers: is_scoped,
        masking: Masking {
            numbers: match (mask.shows_numbers(), mask.redacts_names()) {
                (true, _) => PrivacyLevel::Full,
                (false, false) => PrivacyLevel::LastFour,
                (false, true) => PrivacyLevel::Hidden,
            },
            own_numbers: own_numbers.collect(),
            redacts_names: mask.redacts_names() || role == Role::Reader || scope.is_client_scope(),
            redacts_ids: mask.redacts_content(),
            redacts_text: redacts_content,
            redacts_fields: redacts_content,
        },
    }
}

impl NodeContext {
    /// An unrestricted query with a period's parameters.
    pub fn sql_job(&self, sql: &str, period: (TimeMs, TimeMs)) -> Job {
        Job::new(self.analytics.path(), sql).with_period(period, self.now(), &self.zone())
    }

    /// Runs a query on everything that this node has applied. Dropping the future kills its process.
    /// `has_period` says that the user chose the period.
    pub async fn run_sql(&self, job: Job, kind: QueryKind, has_period: bool) -> Result<QueryResult, ApiError> {
        let slots = match kind {
            QueryKind::AdHoc | QueryKind::AdHocIncomplete => &self.query_slots.ad_hoc,
            QueryKind::Saved => &self.query_slots.saved,
        };
        let Ok(Ok(slot)) = tokio::time::timeout(limits::SLOT_WAIT, Arc::clone(slots).acquire_owned()).await else {
            return Err(query_unavailable_error(format!(
                "this node is already running {} queries",
                limits::CONCURRENCY
            )));
        };
        let (analytics, cancel) = (Arc::clone(&self.analytics), self.stop.child_token());
        let _on_drop = cancel.clone().drop_guard();
        let running = task::spawn_blocking(move || -> Result<QueryResult, ApiError> {
            let _slot = slot;
            let wait = if analytics.progress().pending.is_empty() { limits::CATCH_UP } else { limits::BACKFILL_WAIT };
            let progress = analytics.catch_up_for_query(&job.sql, wait).map_err(OperatorError::from)?;
            if kind != QueryKind::AdHocIncomplete {
                progress.require_complete().map_err(OperatorError::from)?;
            }
            let rows = process::run(&job, &|| cancel.is_cancelled()).map_err(|error| {
                if error == QueryError::Corrupt
                    && let Err(failure) = analytics.rebuild()
                {
                    return ApiError(failure.into());
                }
                if cancel.is_cancelled() {
                    query_unavailable_error("the node is shutting down")
                } else {
                    ApiError(error.into())
                }
            })?;
            if rows.is_partial && kind != QueryKind::AdHocIncomplete {
                return Err(query_unavailable_error("the reporting database is being rebuilt"));
            }
            let mut warnings = Vec::new();
            if rows.is_partial || !progress.is_complete() {
                warnings
                    .push(format!("incomplete result: the reporting database is catching up ({} %)", progress.percent));
            }
            if progress.skipped > 0 {
                warnings.push(format!(
                    "incomplete result: the reporting database lacks {} unreadable rows",
                    progress.skipped
                ));
            }
            let complete = warnings.is_empty();
            warnings.extend(query::dialect_warnings(&job.sql));
            if has_period && !rows.uses_period {
                warnings.push("the period has no effect: the SQL uses neither :from nor :to".to_owned());
            }
            warnings.extend(query::tables().filter_map(|table| restriction_warning(table, &job.viewer, &rows)));
            Ok(QueryResult { columns: rows.columns, rows: rows.rows, complete, warnings })
        });
        running.await?
    }
}

/// A warning if a restriction changes a query's results in a way that the viewer would not expect.
fn restriction_warning(table: &TableDecl, viewer: &Viewer, rows: &Rows) -> Option<String> {
    let (name, read) = (table.name, rows.reads.get(table.name)?);
    if viewer.hidden_tables.contains(name) {
        return Some(format!("table {name} is hidden from this login"));
    }
    if viewer.redacts_customers && table.scope == Scope::Customer {
        return Some(format!("customers' {name} are hidden from this login"));
    }
    let masked = table.columns.iter().find(|column| {
        viewer.masking.redacts_fields
            && (column.kind, column.sensitivity) == (Type::Json, Sensitivity::Content)
            && read.contains(column.name)
    })?;
    Some(format!("{name}.{} is masked for this login", masked.name))
}

fn query_unavailable_error(reason: impl Into<String>) -> ApiError {
    ApiError(QueryError::Unavailable(reason.into()).into())
}
