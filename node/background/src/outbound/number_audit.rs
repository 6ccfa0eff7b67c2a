//! Audits stored phone numbers, and raises an alarm for those that cannot exist in the numbering plan. For such a
//! do-not-call (DNC) entry, it also blocks the corrected forms of the number.
//!
//! Every node checks the DNC list when it starts, before its dialers run, so that during a rolling upgrade the check
//! need not wait for an upgraded leader. The leader runs later audits and raises the alarms.

use std::sync::Arc;
use std::time::Duration;

use strowger_dialplan::phone;
use strowger_model::command::{CrmChange, NewOptOut, TaskChange};
use strowger_model::crm::keys as customer_keys;
use strowger_model::ids::NodeId;
use strowger_model::limits::OPT_OUTS_PER_COMMAND;
use strowger_model::number::E164;
use strowger_model::outbound::personalisation::is_address_key;
use strowger_model::outbound::task::keys;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::cluster::quorum::is_active_leader;
use strowger_service::crm::customers::{propose, read_blocking};
use strowger_service::error::ApiError;
use strowger_service::outbound::dnc_repair;
use tokio::time::{sleep, timeout};

use crate::outbound::{limits, sites};

/// The key, subject and remedy of each alarm, in the order of [`Audit::report`].
const ALARMS: [(&str, &str, &str); 3] = [
    (
        "customers",
        "impossible customer phone numbers",
        "correct them with `strowger customer set`, or import the customers again",
    ),
    (
        "dnc-corrected",
        "impossible DNC numbers whose corrected form is also blocked",
        "review them in `strowger dnc list`, then remove the impossible entries",
    ),
    (
        "dnc",
        "impossible DNC numbers that block no calls",
        "add the real numbers with `strowger dnc add`, then remove the impossible entries",
    ),
];

#[derive(Default)]
struct Audit {
    customers: Findings,
    corrected: Findings,
    uncorrected: Findings,
}

#[derive(Default)]
struct Findings {
    count: u64,
    examples: Vec<String>,
}

/// One page of a table whose keys have a number after their prefix.
struct Page {
    /// The impossible numbers, with their keys.
    impossible: Vec<(E164, Vec<u8>)>,
    /// `None` after the last page.
    cursor: Option<Vec<u8>>,
}

/// Checks the DNC list, allows this node's dialers to start, and then runs periodic audits while this node is the
/// leader.
pub async fn run(context: Arc<NodeContext>) {
    // Until this incarnation is registered in the state, the local rows may be stale.
    let (node, incarnation) = (NodeId(context.cluster.node()), context.cluster.incarnation());
    context.until(|state| state.nodes.get(&node).is_some_and(|row| row.incarnation == incarnation)).await;
    for site in sites(&context) {
        while Audit::default().check_dnc(&context, &site).await.is_err() {
            sleep(limits::DNC_CHECK_RETRY).await;
        }
    }
    if let Some(host) = context.facade.actors() {
        host.context.dnc_checked.send_replace(true);
    }
    let mut events = context.cluster.events();
    loop {
        let leader = context.cluster.leader();
        let pause = audit_if_leader(&context).await;
        let leader_changed = async {
            while context.cluster.leader() == leader {
                // Ignore lag errors: the missed events may include a leader change, so recheck in any case.
                let _ = events.recv().await;
            }
        };
        let _ = timeout(pause, leader_changed).await;
    }
}

/// Updates the alarms, and returns the time until the next audit.
async fn audit_if_leader(context: &NodeContext) -> Duration {
    let audit = match context.cluster.leader() == Some(context.cluster.node()) {
        false => Some(Audit::default()),
        true if is_active_leader(context) => Audit::run(context).await.ok(),
        true => None,
    };
    let Some(audit) = audit else {
        return limits::DNC_CHECK_RETRY;
    };
    audit.report(context);
    match audit.customers.count + audit.corrected.count + audit.uncorrected.count {
        0 => limits::NUMBER_AUDIT_INTERVAL,
        _ => limits::NUMBER_AUDIT_RECHECK,
    }
}

impl Audit {
    async fn run(context: &NodeContext) -> Result<Self, ApiError> {
        let mut audit = Self::default();
        for site in sites(context) {
            audit.check_dnc(context, &site).await?;
            audit.check_customers(context, &site).await?;
        }
        Ok(audit)
    }

    async fn check_dnc(&mut self, context: &NodeContext, site: &Arc<Site>) -> Result<(), ApiError> {
        let mut cursor = Some(keys::opt_outs(&site.tenant));
        while let Some(after) = cursor {
            let site_handle = Arc::clone(site);
            let (page, missing) = read_blocking(context, move |rows| {
                let page = Page::read(rows, Table::OptOut, &keys::opt_outs(&site_handle.tenant), &after);
                let missing: Vec<NewOptOut> = page
                    .impossible
                    .iter()
                    .flat_map(|(number, _)| dnc_repair::missing_entries(rows, &site_handle, *number))
                    .collect();
                (page, missing)
            })
            .await?;
            for batch in missing.chunks(OPT_OUTS_PER_COMMAND) {
                let change = CrmChange::Task(TaskChange::OptOut(batch.to_vec()));
                propose(context, None, change).await?;
            }
            for (number, _) in page.impossible {
                match phone::corrections(&site.numbering, number).is_empty() {
                    true => self.uncorrected.add(dnc_repair::abbreviated(number)),
                    false => self.corrected.add(dnc_repair::abbreviated(number)),
                }
            }
            cursor = page.cursor;
        }
        Ok(())
    }

    async fn check_customers(&mut self, context: &NodeContext, site: &Site) -> Result<(), ApiError> {
        let mut cursor = Some(customer_keys::customers(&site.tenant));
        while let Some(after) = cursor {
            let prefix = customer_keys::customers(&site.tenant);
            let page =
                read_blocking(context, move |rows| Page::read(rows, Table::CustomerByNumber, &prefix, &after)).await?;
            for (number, key) in page.impossible {
                let prefix_len = customer_keys::number(&site.tenant, number).len();
                if let Some(id) = customer_keys::id_after(&key, prefix_len) {
                    self.customers.add(id.to_string());
                }
            }
            cursor = page.cursor;
            sleep(limits::NUMBER_AUDIT_PAUSE).await;
        }
        Ok(())
    }

    fn report(&self, context: &NodeContext) {
        let all = [&self.customers, &self.corrected, &self.uncorrected];
        for (findings, (key, subject, next)) in all.into_iter().zip(ALARMS) {
            if findings.count == 0 {
                context.alarms.clear(code::IMPOSSIBLE_NUMBERS, key);
                continue;
            }
            let what = format!("{subject}: {}, including {}", findings.count, findings.examples.join(", "));
            context.alarms.warning(code::IMPOSSIBLE_NUMBERS, key, what, next);
        }
    }
}

impl Findings {
    fn add(&mut self, example: String) {
        self.count += 1;
        if self.examples.len() < limits::NUMBER_AUDIT_EXAMPLES {
            self.examples.push(example);
        }
    }
}

impl Page {
    fn read(rows: &dyn RowsRead, table: Table, prefix: &[u8], after: &[u8]) -> Self {
        let page = rows.scan(table, prefix, Some(after), limits::NUMBER_AUDIT_PAGE);
        let cursor = page.last().map(|(key, _)| key.clone());
        let numbers = page.into_iter().filter_map(|(key, _)| Some((dnc_repair::number_in_key(&key, prefix)?, key)));
        let impossible =
            numbers.filter(|(number, _)| !phone::is_possible(*number) && !is_address_key(*number)).collect();
        Self { impossible, cursor }
    }
}
