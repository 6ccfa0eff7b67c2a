//! Monthly client statements: the work that an outsourcer's agents did for each client, and its price.
//!
//! Totals come from the CDRs of calls that ended in the month, at the prices in effect when each ended.
//! `strowger_model::statistics::statement` defines how a CDR counts, for both the totals and their drill-down lists. A
//! statement is committed before it is sent, so that a new leader sends the same one after a failover, and later
//! differences can be reported.

mod channels;
mod page;
mod quality;
mod sheet;
mod shown;
mod words;

use std::path::Path;
use std::sync::Arc;

use strowger_analytics::statistics::billing::ChannelBilling;
use strowger_api as api;
use strowger_model::clients::storage::read_storage;
use strowger_model::command::Command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::NodeId;
use strowger_model::ivr::speech::Language;
use strowger_model::named_enum;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::score::scores;
use strowger_model::security::tenure::Tenures;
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

pub use self::shown::StatementAudience;

/// Limits concurrency, since each statement reads a month of CDRs.
static MAKING: Semaphore = Semaphore::const_new(limits::STATEMENTS_AT_ONCE);

/// Aggregates the selected calls. The result is empty if the client did not exist in that month.
fn reckon(rows: &dyn RowsRead, tenures: &Tenures, excerpt: StatementCalls) -> Statement {
    let excerpt = Arc::new(excerpt);
    let Some(last) = excerpt.terms.last() else {
        return Statement::default();
    };
    let filter = CdrSearchFilter { statement: Some(Arc::clone(&excerpt)), ..CdrSearchFilter::default() };
    let mut search = CdrScan::begin(filter, Order::OldestFirst(None), rows);
    let mut sums = StatementBuilder::default();
    let conversations = ChannelBilling {
        rows,
        tenures,
        tenant: &excerpt.tenant,
        client: &excerpt.client,
        month: (excerpt.from, excerpt.to),
        terms: &excerpt.terms,
    };
    conversations.add_to(&mut sums);
    loop {
        for (_, row) in search.next_batch(rows, limits::PAGE_MAX) {
            if let Some(terms) = BillingTerms::effective_at(&excerpt.terms, row.ended_at) {
                sums.add(&row, terms);
            }
        }
        if search.next_cursor().is_none() {
            let own =
                scores(rows, excerpt.from, excerpt.to).filter(|score| score.client.as_ref() == Some(&excerpt.client));
            return Statement { quality: own.collect(), ..sums.finish(last) };
        }
    }
}

/// A statement's current totals, with the version that was sent.
#[derive(Clone, Debug)]
pub struct GeneratedStatement {
    month: BillingMonth,
    /// The client's display name.
    title: String,
    /// The current site, for the addresses.
    site: Arc<Site>,
    /// The generation time and totals; `None` if CDRs of the month were deleted.
    now: Option<(TimeMs, Statement)>,
    /// The time up to which CDRs were deleted, if that affects this month.
    deleted_to: Option<TimeMs>,
    sent: Option<StatementRow>,
}

impl GeneratedStatement {
    /// The generation time and totals.
    ///
    /// # Errors
    /// CDRs of the month were deleted, and a client must not get a partial bill.
    fn counted(&self) -> Result<(TimeMs, Statement), String> {
        let gone = "CDRs for this month were deleted by the retention policy";
        self.now.clone().ok_or_else(|| gone.to_owned())
    }

    pub fn view(&self, reader: StatementAudience) -> api::Statement {
        shown::statement(self, reader)
    }

    /// Writes the statement to a file. Blocking.
    pub fn write(&self, form: StatementFileFormat, reader: StatementAudience, path: &Path) -> Result<(), String> {
        let (statement, zone) = (self.view(reader), &self.month.zone);
        match form {
            StatementFileFormat::Page => {
                let page = page::render(&statement, reader.language, zone);
                let page = page.map_err(|why| why.to_string())?;
                std::fs::write(path, page).map_err(|why| why.to_string())
            }
            StatementFileFormat::Sheet => {
                let written = sheet::write(&statement, reader.language, zone, path);
                written.map_err(|why| why.to_string())
            }
        }
    }
}

pub async fn generate(context: &Arc<NodeContext>, month: BillingMonth) -> Result<GeneratedStatement, String> {
    let permit = MAKING.acquire().await.map_err(|why| why.to_string())?;
    let context = Arc::clone(context);
    let making = task::spawn_blocking(move || {
        let made = make_now(&context, month);
        drop(permit);
        made
    });
    making.await.map_err(|why| why.to_string())
}

fn make_now(context: &NodeContext, month: BillingMonth) -> GeneratedStatement {
    let (rows, made_at) = (context.cluster.rows(), context.now());
    let excerpt = StatementCalls::read(&*rows, &month, None);
    let tenures = context.state.read().tenures(&month.tenant);
    let sums = reckon(&*rows, &tenures, excerpt);
    let sent = kept(&*rows, &month);
    // Checked last, so that a deletion during the scan is detected.
    let state = context.state.read();
    let own = read_storage(&*rows, &month.tenant, &month.client).records_deleted_to;
    let deleted_to = state.meta.records_deleted_to.max(own);
    let deleted_to = Some(deleted_to).filter(|deleted_to| *deleted_to >= month.from);
    GeneratedStatement {
        title: month.client_title(&state),
        site: state.site(&month.tenant).cloned().unwrap_or_default(),
        now: deleted_to.is_none().then_some((made_at, sums)),
        deleted_to,
        sent,
        month,
    }
}

/// The stored statement of a month, if it was sent.
fn kept(rows: &dyn RowsRead, month: &BillingMonth) -> Option<StatementRow> {
    let key = statement_key(&month.tenant, &month.client, month.from);
    decode_row(&rows.get(Table::Statement, &key)?)
}

/// The stored statement for resending, without recalculation.
fn again(context: &NodeContext, month: &BillingMonth) -> Option<GeneratedStatement> {
    let sent = kept(&*context.cluster.rows(), month)?;
    let state = context.state.read();
    Some(GeneratedStatement {
        title: month.client_title(&state),
        site: state.site(&month.tenant).cloned().unwrap_or_default(),
        now: Some((sent.made_at, sent.statement.clone())),
        deleted_to: None,
        sent: Some(sent),
        month: month.clone(),
    })
}

/// Generates the statement to send, and commits it. An already committed statement takes precedence.
///
/// # Errors
/// It cannot be generated or committed, for example because CDRs of the month were deleted.
pub async fn finalise(context: &Arc<NodeContext>, month: BillingMonth) -> Result<GeneratedStatement, String> {
    // This is retried repeatedly while the mail server is down.
    if let Some(made) = again(context, &month) {
        return Ok(made);
    }
    let mut made = generate(context, month).await?;
    if made.sent.is_none() {
        let (made_at, mut statement) = made.counted()?;
        statement.inbound.take_if(|_| !context.state.read().has_level(2));
        let row = StatementRow {
            tenant: made.month.tenant.clone(),
            client: made.month.client.clone(),
            from: made.month.from,
            made_at,
            node: NodeId(context.cluster.node()),
            statement,
        };
        let command = Command::Statement(row.clone());
        let keeping = context.commands.propose(&command, limits::COMMIT_DEADLINE);
        keeping.await.map_err(|why| why.to_string())?;
        // Another node may have committed first.
        made.sent = kept(&*context.cluster.rows(), &made.month).or(Some(row));
    }
    let sent = made.sent.as_ref();
    made.now = sent.map(|sent| (sent.made_at, sent.statement.clone()));
    Ok(made)
}

named_enum! {
    /// A statement's file format. The name is also the file extension.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum StatementFileFormat {
        /// Printable HTML.
        Page = "html",
        /// An Excel workbook.
        Sheet = "xlsx",
    }
}

impl StatementFileFormat {
    pub fn content_type(self) -> &'static str {
        match self {
            Self::Page => "text/html; charset=utf-8",
            Self::Sheet => reports::content_type(ReportFormat::Xlsx),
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
