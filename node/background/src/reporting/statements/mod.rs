//! Monthly client statements: the work that an outsourcer's agents did for each client, and its price.
//!
//! Totals come from the CDRs of calls that ended in the month, at the prices in effect when each ended.
//! `strowger_model::statistics::statement` defines how a CDR counts, for both the totals and their drill-down lists. A
//! statement is committed before it is sent, so that a new leader sends the same one after a failover, and later
//! differences can be reported.

mod channels;
mod labels;
mod page;
mod quality;
mod sheet;
pub mod signature;
mod view;

use std::path::Path;
use std::sync::Arc;

use strowger_analytics::statistics::billing::ChannelBilling;
use strowger_api as api;
use strowger_model::clients::storage::read_storage;
use strowger_model::command::Command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::NodeId;
use strowger_model::ivr::announcement::Language;
use strowger_model::named_enum;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::score::scores;
use strowger_model::security::ownership::OwnershipHistory;
use strowger_model::site::{ReportFormat, Site};
use strowger_model::statistics::statement::{BillingTerms, Statement, StatementBuilder, StatementRow, statement_key};
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use strowger_service::clients::billing::{BillingMonth, StatementCalls};
use strowger_state::State;
use strowger_supervisor::task;
use tokio::sync::Semaphore;

use crate::reporting::{limits, reports};

pub use self::view::StatementAudience;

/// Limits concurrency, since each statement reads a month of CDRs.
static PERMITS: Semaphore = Semaphore::const_new(limits::CONCURRENT_STATEMENTS);

/// Aggregates the selected calls. The result is empty if the client did not exist in that month.
fn aggregate(rows: &dyn RowsRead, ownership_history: &OwnershipHistory, calls: StatementCalls) -> Statement {
    let calls = Arc::new(calls);
    let Some(last) = calls.terms.last() else {
        return Statement::default();
    };
    let filter = CdrSearchFilter { statement: Some(Arc::clone(&calls)), ..CdrSearchFilter::default() };
    let mut scan = CdrScan::begin(filter, Order::OldestFirst(None), rows);
    let mut builder = StatementBuilder::default();
    let conversations = ChannelBilling {
        rows,
        ownership_history,
        tenant: &calls.tenant,
        client: &calls.client,
        month: (calls.from, calls.to),
        terms: &calls.terms,
    };
    conversations.add_to(&mut builder);
    loop {
        for (_, row) in scan.next_batch(rows, limits::PAGE_MAX) {
            if let Some(terms) = BillingTerms::effective_at(&calls.terms, row.ended_at) {
                builder.add(&row, terms);
            }
        }
        if scan.next_cursor().is_none() {
            let client_scores =
                scores(rows, calls.from, calls.to).filter(|score| score.client.as_ref() == Some(&calls.client));
            return Statement { quality: client_scores.collect(), ..builder.finish(last) };
        }
    }
}

/// A statement's current totals, and the version that was sent to the client, if any.
#[derive(Clone, Debug)]
pub struct GeneratedStatement {
    month: BillingMonth,
    /// The client's display name.
    title: String,
    /// The current site configuration, which supplies the issuer's and the client's postal addresses.
    site: Arc<Site>,
    /// The generation time and totals; `None` if CDRs of the month were deleted.
    current: Option<(TimeMs, Statement)>,
    /// The time up to which CDRs were deleted, if that affects this month.
    deleted_to: Option<TimeMs>,
    sent: Option<StatementRow>,
}

impl GeneratedStatement {
    /// The generation time and totals.
    ///
    /// # Errors
    /// Fails if CDRs of the month were deleted, because a client must not get a partial bill.
    fn totals(&self) -> Result<(TimeMs, Statement), String> {
        let error = "CDRs for this month were deleted by the retention policy";
        self.current.clone().ok_or_else(|| error.to_owned())
    }

    pub fn view(&self, audience: StatementAudience) -> api::Statement {
        view::statement(self, audience)
    }

    /// Writes the statement to a file. Blocking.
    pub fn write(&self, format: StatementFileFormat, audience: StatementAudience, path: &Path) -> Result<(), String> {
        let (statement, zone) = (self.view(audience), &self.month.zone);
        match format {
            StatementFileFormat::Html => {
                let page = page::render(&statement, audience.language, zone);
                let page = page.map_err(|error| error.to_string())?;
                std::fs::write(path, page).map_err(|error| error.to_string())
            }
            StatementFileFormat::Xlsx => {
                let written = sheet::write(&statement, audience.language, zone, path);
                written.map_err(|error| error.to_string())
            }
        }
    }
}

pub async fn generate(context: &Arc<NodeContext>, month: BillingMonth) -> Result<GeneratedStatement, String> {
    let permit = PERMITS.acquire().await.map_err(|error| error.to_string())?;
    let context = Arc::clone(context);
    let handle = task::spawn_blocking(move || {
        let generated = generate_blocking(&context, month);
        drop(permit);
        generated
    });
    handle.await.map_err(|error| error.to_string())
}

fn generate_blocking(context: &NodeContext, month: BillingMonth) -> GeneratedStatement {
    let (rows, generated_at) = (context.cluster.rows(), context.now());
    let calls = StatementCalls::read(&*rows, &month, None);
    let ownership_history = context.state.read().ownership_history(&month.tenant);
    let totals = aggregate(&*rows, &ownership_history, calls);
    let sent = read_sent(&*rows, &month);
    // Checked last, so that a deletion during the scan is detected.
    let state = context.state.read();
    let client_deleted_to = read_storage(&*rows, &month.tenant, &month.client).records_deleted_to;
    let deleted_to = state.meta.records_deleted_to.max(client_deleted_to);
    let deleted_to = Some(deleted_to).filter(|deleted_to| *deleted_to >= month.from);
    GeneratedStatement {
        title: month.client_title(&state),
        site: state.site(&month.tenant).cloned().unwrap_or_default(),
        current: deleted_to.is_none().then_some((generated_at, totals)),
        deleted_to,
        sent,
        month,
    }
}

/// The stored statement of a month, if it was sent.
fn read_sent(rows: &dyn RowsRead, month: &BillingMonth) -> Option<StatementRow> {
    let key = statement_key(&month.tenant, &month.client, month.from);
    decode_row(&rows.get(Table::Statement, &key)?)
}

/// The stored statement for resending, without recalculation.
fn load_sent(context: &NodeContext, month: &BillingMonth) -> Option<GeneratedStatement> {
    let sent = read_sent(&*context.cluster.rows(), month)?;
    let state = context.state.read();
    Some(GeneratedStatement {
        title: month.client_title(&state),
        site: state.site(&month.tenant).cloned().unwrap_or_default(),
        current: Some((sent.created_at, sent.statement.clone())),
        deleted_to: None,
        sent: Some(sent),
        month: month.clone(),
    })
}

/// Generates the statement to send, and commits it. An already committed statement takes precedence.
///
/// # Errors
/// Fails if the statement cannot be generated or committed, for example because CDRs of the month were deleted.
pub async fn finalise(context: &Arc<NodeContext>, month: BillingMonth) -> Result<GeneratedStatement, String> {
    // Avoid rescanning the CDRs, since the caller retries repeatedly while the mail server is down.
    if let Some(generated) = load_sent(context, &month) {
        return Ok(generated);
    }
    let mut generated = generate(context, month).await?;
    if generated.sent.is_none() {
        let (created_at, mut statement) = generated.totals()?;
        statement.inbound.take_if(|_| !context.state.read().has_level(2));
        let row = StatementRow {
            tenant: generated.month.tenant.clone(),
            client: generated.month.client.clone(),
            from: generated.month.from,
            created_at,
            node: NodeId(context.cluster.node()),
            statement,
        };
        let command = Command::Statement(row.clone());
        let proposal = context.commands.propose(&command, limits::COMMIT_DEADLINE);
        proposal.await.map_err(|error| error.to_string())?;
        // Another node may have committed first.
        generated.sent = read_sent(&*context.cluster.rows(), &generated.month).or(Some(row));
    }
    let sent = generated.sent.as_ref();
    generated.current = sent.map(|sent| (sent.created_at, sent.statement.clone()));
    Ok(generated)
}

named_enum! {
    /// A statement's file format. The name is also the file extension.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum StatementFileFormat {
        /// Printable HTML.
        Html = "html",
        /// An Excel workbook.
        Xlsx = "xlsx",
    }
}

impl StatementFileFormat {
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Html => "text/html; charset=utf-8",
            Self::Xlsx => reports::content_type(ReportFormat::Xlsx),
        }
    }
}

/// The site's language, derived from its country code.
pub fn site_language(state: &State) -> Language {
    let mut sites = state.sites.values();
    match sites.next() {
        Some(row) if row.site.numbering.country == "86" => Language::Zh,
        _ => Language::En,
    }
}

#[cfg(test)]
mod tests;
