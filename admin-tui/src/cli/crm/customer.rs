//! `strowger customer …`: customers, their timeline and history, edits, and external CRM lookups.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde_json::Value;
use strowger_api::name_match::{NameCandidate, NameMatch, format_candidates};
use strowger_api::{CustomerPatch, CustomerProfile, DeskRecord, ops};

use super::export::{self, ExportArgs};
use super::gdpr;
use super::import::{self, CustomerImportArgs};
use super::merge::{self, MergeArgs};
use super::record::{fetch_kind, history, parse_assignment};
use super::segments::{format_profile, print_funnel};
use crate::cli::listing::{PagedList, TimeRange, print_paged};
use crate::cli::{Session, command_id};
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::text::sanitise;

/// The record kind under which the server lists customer fields.
pub const CUSTOMER: &str = "customer";

/// Customer subcommands.
#[derive(Debug, clap::Subcommand)]
pub enum CustomerVerb {
    /// Import customers from a file with the columns id, name, tier, tags, number, owner, client; other columns
    /// become custom fields. Rejected rows are skipped and cause exit code 1. For contact history, see `record
    /// import contact`
    Import(CustomerImportArgs),
    /// Export all customers to a re-importable .xlsx or .csv file
    Export(ExportArgs),
    /// List the rows a CRM sync rejected, with reasons, 1,000 per page
    SyncErrors {
        /// CRM sync name
        name: String,
        /// Start after this row number
        #[arg(long, value_name = "ROW")]
        after: Option<u64>,
    },
    /// Look up a number in an external CRM and show the parsed response, without storing it
    CrmLookup {
        /// Phone number
        number: String,
        /// External CRM name, if several are configured
        #[arg(long, value_name = "NAME")]
        crm: Option<String>,
    },
    /// Show the customer funnel: key fields complete, segmented, valued, with an offer
    Funnel {
        /// Filter by client
        #[arg(long, value_name = "NAME")]
        client: Option<String>,
    },
    /// List customers
    List {
        /// Filter by phone number
        #[arg(long, value_name = "N", alias = "phone")]
        number: Option<String>,
        /// Filter by e-mail address
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Filter by the prefix of any word in the name, or any substring of a Chinese name
        #[arg(long, value_name = "TEXT")]
        name: Option<String>,
        /// Filter by segment
        #[arg(long, value_name = "NAME", conflicts_with_all = ["number", "name"])]
        segment: Option<String>,
        /// Start after this customer ID
        #[arg(long, value_name = "ID")]
        after: Option<String>,
        /// Maximum rows (default 100)
        #[arg(long, value_name = "N")]
        limit: Option<usize>,
    },
    /// Show a customer and their recent contacts
    Show {
        /// Customer ID or name
        id: String,
    },
    /// Add a customer
    Add {
        /// Customer ID
        id: String,
        /// Fields, such as name="Anna Meyer" number=62345678
        #[arg(value_name = "KEY=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Edit a customer: name, tier, tags, number, owner, client or a custom field
    #[command(name = "set", alias = "edit")]
    Edit {
        /// Customer ID
        id: String,
        /// Create a new customer
        #[arg(long, hide = true)]
        new: bool,
        /// Update only if the current version matches
        #[arg(long, value_name = "N", conflicts_with = "new")]
        version: Option<u64>,
        /// Fields to set; an empty value removes a field
        #[arg(value_name = "KEY=VALUE", required = true)]
        changes: Vec<String>,
    },
    /// Show a customer's change history
    History {
        /// Customer ID
        id: String,
        /// Show the customer as of this time: 2026-11-22, "2026-11-22 09:00", or 10m for ten minutes ago
        #[arg(long, value_name = "TIME", conflicts_with_all = ["from", "to"])]
        at: Option<String>,
        #[command(flatten)]
        period: TimeRange,
    },
    /// Merge duplicate customers: numbers, contacts, purchases, cases, campaign tasks and history move to the
    /// second, and the first ID redirects to it
    Merge(MergeArgs),
    /// Record an on-site visit in a customer's contact history
    Visit(super::visit::VisitArgs),
    /// Delete a customer with their timeline, records, cases and history. The confirmation lists open cases
    Remove {
        /// Customer ID
        id: String,
        /// Skip confirmation; implied without a terminal
        #[arg(long)]
        yes: bool,
    },
    /// Export a person's data (GDPR access request) as a ZIP file: a readable page, machine-readable data and
    /// recordings
    #[command(allow_missing_positional = true)]
    GdprExport {
        #[command(flatten)]
        person: gdpr::PersonArgs,
        /// Output file; overwritten if it exists
        #[arg(value_name = "FILE.zip")]
        file: PathBuf,
    },
    /// Permanently erase a person (GDPR): from the database within minutes, from all nodes' disks within a day.
    /// CDRs are anonymised
    Erase {
        #[command(flatten)]
        person: gdpr::PersonArgs,
        /// Skip confirmation and erase even if work is pending for this person; required without a terminal
        #[arg(long)]
        yes: bool,
        /// Only count what would be erased, by table
        #[arg(long, visible_alias = "preview")]
        dry_run: bool,
    },
    /// Show erasure progress: node confirmations and backups that still hold the data. Fully confirmed erasures are
    /// limited to the latest 100
    Erasures,
}

pub fn run(session: &Session, verb: CustomerVerb) -> Result<Exit, Failure> {
    match verb {
        CustomerVerb::List { number, email, name, segment, after, limit } => {
            let list = PagedList {
                request: list_request(session, email)?
                    .params(&[("number", number), ("name", name), ("segment", segment)])
                    .json_items(),
                cursor: "id",
                after,
                limit,
            };
            print_paged(session, list, &shape::CUSTOMER)
        }
        CustomerVerb::Funnel { client } => print_funnel(session, client),
        CustomerVerb::CrmLookup { number, crm } => fetch(session, number, crm),
        CustomerVerb::Show { id } => with_customer(session, &id, |id| show(session, id)),
        CustomerVerb::Add { id, changes } => edit(session, &id, true, None, &changes),
        CustomerVerb::Edit { id, new, version, changes } => edit(session, &id, new, version, &changes),
        CustomerVerb::Remove { id, yes } => super::customer_remove::run(session, &id, yes),
        CustomerVerb::Visit(args) => super::visit::run(session, args),
        CustomerVerb::Merge(args) => merge::run(session, &args),
        CustomerVerb::Import(CustomerImportArgs { args, include_erased }) => {
            import::run(session, &fetch_kind(session, CUSTOMER)?, &args, include_erased)
        }
        CustomerVerb::Export(args) => export::run(session, &fetch_kind(session, CUSTOMER)?, &args),
        CustomerVerb::History { id, at, period } => with_customer(session, &id, |id| {
            history(session, ops::customer_history(id).params(&period.query()), at.clone())
        }),
        CustomerVerb::GdprExport { person, file } => gdpr::export_data(session, person, &file),
        CustomerVerb::Erase { person, dry_run: true, .. } => gdpr::preview(session, person),
        CustomerVerb::Erase { person, yes, .. } => gdpr::erase(session, person, yes),
        CustomerVerb::Erasures => gdpr::erasures(session),
        CustomerVerb::SyncErrors { name, after } => {
            let import = format!("copy:{name}");
            let list = PagedList {
                request: ops::import_rejects(&import).json_items(),
                cursor: "line",
                after: after.map(|row| row.to_string()),
                limit: Some(usize::MAX),
            };
            print_paged(session, list, &shape::REJECTED_ROW)
        }
    }
}

/// Builds the customer list request. With `email`, fails if the node is too old to support that filter, since it would
/// list every customer.
fn list_request(
    session: &Session,
    email: Option<String>,
) -> Result<ops::Request<Vec<strowger_api::Customer>>, Failure> {
    let Some(email) = email.map(|text| text.trim().to_lowercase()) else {
        return Ok(ops::customer_list());
    };
    let request = ops::customer_list().param("email", &email);
    let is_match = |value: &String| value.trim().to_lowercase() == email;
    let customers = session.client.call(request.clone())?;
    match customers.iter().all(|customer| customer.fields.values().any(is_match)) {
        true => Ok(request),
        false => Err(Failure::usage("the node does not support --email", "upgrade all nodes first")),
    }
}

/// Looks up a number in an external CRM. The exit code reports the outcome, for scripts.
fn fetch(session: &Session, number: String, crm: Option<String>) -> Result<Exit, Failure> {
    let request = ops::customer_fetch().params(&[("number", Some(number)), ("crm", crm)]);
    let (test, mut json) = session.client.call_with_json(request)?;
    let warnings = json.as_object_mut().filter(|_| session.output == Output::Table);
    let warnings = warnings.and_then(|json| json.remove("doubts"));
    session.print_item(&shape::CRM_LOOKUP_TEST, &json)?;
    if let Some(Value::Array(warnings)) = warnings {
        for warning in &warnings {
            session.print(&format!("warning: {}\n", render::cell("", warning)))?;
        }
    }
    Ok(match test.outcome.as_str() {
        "no_answer" => Exit::Unreachable,
        "unknown" => Exit::NotFound,
        "unusable" => Exit::Refused,
        _ => Exit::Done,
    })
}

/// Runs a command with a customer ID. If the ID is unknown, retries it as a name or unique name prefix.
fn with_customer(
    session: &Session,
    id_or_name: &str,
    run: impl Fn(&str) -> Result<Exit, Failure>,
) -> Result<Exit, Failure> {
    let failure = match run(id_or_name) {
        Err(failure) if failure.exit() == Exit::NotFound => failure,
        other => return other,
    };
    let request = ops::customer_list().params(&[("name", Some(id_or_name.to_owned()))]);
    let customers = session.client.call(request.json_items()).unwrap_or_default();
    match resolve_name(&customers, id_or_name)? {
        Some(id) => run(&id),
        None => Err(failure),
    }
}

/// Resolves a name to a customer ID; `None` if there is no match.
///
/// # Errors
/// The name is ambiguous.
fn resolve_name(customers: &[Value], query: &str) -> Result<Option<String>, Failure> {
    let candidates = customers.iter().map(|customer| NameCandidate {
        id: customer["id"].as_str().unwrap_or_default(),
        name: customer["name"].as_str().filter(|name| !name.is_empty()),
    });
    match NameMatch::resolve(query, candidates) {
        NameMatch::Unique(id) => Ok(Some(id.to_owned())),
        NameMatch::NotFound => Ok(None),
        NameMatch::Ambiguous(matches) => Err(Failure::usage(
            format!("{} customers match \"{}\"", matches.len(), sanitise(query)),
            format!(
                "specify an ID: {}; `strowger customer list --name` lists all matches",
                sanitise(&format_candidates(&matches))
            ),
        )),
    }
}

fn show(session: &Session, id: &str) -> Result<Exit, Failure> {
    let mut customer = session.client.call(ops::customer_show(id).param("limit", 20).json())?;
    if session.output != Output::Table {
        return session.print_item(&shape::CUSTOMER, &customer);
    }
    session.localise(&shape::CUSTOMER, std::slice::from_mut(&mut customer));
    // These are rendered as separate sections.
    let [contacts, profile, records] =
        ["interactions", "standing", "records"].map(|field| customer.as_object_mut()?.remove(field));
    let mut text = render::item(Output::Table, &shape::CUSTOMER, &customer);
    if let Some(Ok(profile)) = profile.map(serde_json::from_value) {
        text.push_str(&format!("\n{}", format_profile(&profile)));
    }
    if let Some(Ok(records)) = records.map(serde_json::from_value::<Vec<DeskRecord>>) {
        text.push_str(&format_records(&records));
    }
    if let Some(Value::Array(contacts)) = contacts.filter(|value| *value != Value::Array(Vec::new())) {
        text.push_str("\nlatest contacts\n");
        text.push_str(&render::list(Output::Table, &shape::INTERACTION, &contacts));
    }
    session.print(&text)
}

/// Formats a customer's latest purchases, leads and other records, one per line.
fn format_records(records: &[DeskRecord]) -> String {
    let mut text = String::new();
    for record in records {
        if text.is_empty() {
            text.push_str("\nlatest purchases, leads and other records\n");
        }
        let fields = record.fields.iter();
        let fields: Vec<String> = fields.map(|field| format!("{}: {}", field.title, field.value)).collect();
        let DeskRecord { day, title, id, .. } = record;
        let line = format!("{day}  {title} {id}  {}", fields.join("; "));
        text.push_str(&render::cell("", &line.into()));
        text.push('\n');
    }
    text
}

fn edit(session: &Session, id: &str, new: bool, version: Option<u64>, changes: &[String]) -> Result<Exit, Failure> {
    let mut patch = CustomerPatch { command: Some(command_id()), version, ..CustomerPatch::default() };
    for change in changes {
        let (key, text) = parse_assignment(change, "tier=vip")?;
        patch.set(key, text);
    }
    let customer = if new {
        let body = new_customer(patch);
        session.client.send(ops::customer_replace(id).json(), &body)?
    } else {
        session.client.send(ops::customer_edit(id).json(), &patch)?
    };
    session.print_item(&shape::CUSTOMER, &customer)
}

/// Builds a new customer from the patch alone.
fn new_customer(patch: CustomerPatch) -> CustomerProfile {
    let fields = patch.fields.into_iter();
    let fields: BTreeMap<String, String> = fields.filter_map(|(name, text)| Some((name, text?))).collect();
    CustomerProfile {
        command: patch.command,
        name: patch.name.unwrap_or_default(),
        tier: patch.tier,
        tags: patch.tags.unwrap_or_default(),
        fields,
        numbers: patch.numbers.unwrap_or_default(),
        owner: patch.owner,
        client: patch.client,
        version: Some(0),
    }
}
