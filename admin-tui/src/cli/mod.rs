//! The CLI commands: a directory per domain, and a file per command group.

mod acd;
mod args;
mod call;
mod cluster;
mod completions;
mod confirm;
mod conversation;
mod crm;
mod derived;
mod desktop;
#[cfg(test)]
mod documented_commands;
pub mod embedded_import;
mod fax;
mod grammar;
mod help;
mod ivr;
mod listing;
mod operations;
mod outbound;
mod pbx;
pub mod quality;
mod recording;
mod reject_file;
mod search;
mod security;
mod site;
mod statistics;
mod table_import;
mod targets;
mod training;
mod transcript;
mod trunk;
mod usage;
mod voicemail;

pub use self::operations::error_page::plain_text;
pub use self::recording::{create_recording_link, external_endpoint};
pub use self::site::edit::{edit_request, objects_request, setting_text};
pub use self::site::preview::rate_change;
pub(crate) use self::site::{PREVIEW_PENDING, retry_while_pending};

use std::cell::OnceCell;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::time::Duration;

use clap::{ArgMatches, FromArgMatches};
use jiff::tz::TimeZone;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_api::Action;
use strowger_api::ops::{self, Request};

use self::args::{Args, Verb};
use self::crm::customer::CustomerVerb;
use self::crm::record::RecordVerb;
use self::outbound::campaign::CampaignVerb;
use self::outbound::list::LeadListVerb;
use self::outbound::task::{OptOutVerb, TaskVerb};
use self::pbx::extension::ExtensionVerb;
use self::pbx::phone::PhoneVerb;
use self::recording::RecordingVerb;
use self::site::SiteVerb;
use self::voicemail::MailboxVerb;
use crate::client::Client;
use crate::credentials::{self, CredentialFiles};
use crate::endpoint::Access;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, shape};
use crate::spreadsheet::Sheet;
use crate::text::sanitise;
use crate::{console, discovery, limits};

pub struct Session {
    client: Client,
    output: Output,
}

/// Runs a command line and prints its result or error.
pub fn main(argv: impl Iterator<Item = OsString>) -> Exit {
    clap_complete::CompleteEnv::with_factory(completions::command).var(completions::VARIABLE).complete();
    let argv: Vec<OsString> = argv.collect();
    let (mut args, matches) = match parse(&argv) {
        Ok(parsed) => parsed,
        Err(error) => return usage::report(&error, &argv),
    };
    if args.json {
        args.output = Output::Json;
    }
    let output = args.output;
    match run(args, &argv, &matches) {
        Ok(exit) => exit,
        Err(failure) => report_failure(output, &failure),
    }
}

fn parse(argv: &[OsString]) -> Result<(Args, ArgMatches), clap::Error> {
    let matches = help::command_for(argv).try_get_matches_from(argv)?;
    Ok((Args::from_arg_matches(&matches)?, matches))
}

fn run(mut args: Args, argv: &[OsString], matches: &ArgMatches) -> Result<Exit, Failure> {
    if args.api.is_empty() {
        args.api = credentials::default_nodes();
    }
    if let Some(file) = &args.client_cert {
        crate::tls::use_client_certificate(file)?;
    }
    let (api, output) = (args.api, args.output);
    let timeout = timeout_for(&args.verb.0);
    let credentials = CredentialFiles { token: args.token_file, ca: args.ca_file };
    let today = || {
        let zone = open_session(&api, &credentials, (output, timeout))?.try_zone()?;
        Ok(jiff::Timestamp::now().to_zoned_datetime(zone).date())
    };
    if let Some(argv) = grammar::period::translate(argv, matches, today)? {
        args.verb = parse(&argv).map_err(|error| usage::failure(&error))?.0.verb;
    }
    let client = OnceCell::new();
    let result = dispatch(args.verb.0, (output, &credentials), || {
        let mut session = open_session(&api, &credentials, (output, timeout))?;
        session.client = session.client.with_reason(grammar::reason::value(matches));
        let _ = client.set(session.client.clone());
        Ok(session)
    });
    if let (Ok(_), Output::Table, Some(node)) = (&result, output, client.get().and_then(Client::stale_source)) {
        eprintln!("warning: {node} has no quorum, so this may be out of date");
    }
    // The output is already printed, so discovery does not delay it.
    if let (Ok(_), Some(client)) = (&result, client.get()) {
        discovery::discover_if_stale(client);
    }
    result
}

/// Dispatches a command. `session` connects on demand, since some commands run without a cluster.
fn dispatch(
    verb: Verb,
    (output, credentials): (Output, &CredentialFiles),
    session: impl Fn() -> Result<Session, Failure>,
) -> Result<Exit, Failure> {
    match verb {
        Verb::Login(login) => security::login::run(output, credentials, &login),
        Verb::Logout => security::login::logout(&session()?),
        Verb::User(verb) => security::user::run(&session()?, verb),
        Verb::Site(verb) => site::run(output, verb, session),
        Verb::Console(args) => console::run(session()?.client, &args).map(|()| Exit::Done),
        Verb::Events { from, limit } => operations::events::run(&session()?, &from, limit),
        Verb::Explain { code } => operations::error_page::run(output, &code),
        Verb::Completions { shell } => print(&completions::script(shell).map_err(write_failure)?),
        Verb::Manual { directory } => help::write_manual(&directory).map(|()| Exit::Done).map_err(write_failure),
        Verb::Number(verb) => site::section::run(&session()?, "number", None, verb),
        Verb::Doctor => operations::doctor::run(&session()?),
        Verb::Node(verb) => cluster::node::run(&session()?, verb),
        Verb::Agent { verb: None } => crate::agent::run(session()?.client).map(|()| Exit::Done),
        Verb::Agent { verb: Some(verb) } => acd::agent::run(&session()?, verb),
        Verb::Call(verb) => call::run(&session()?, verb),
        Verb::Recording(verb) => recording::run(&session()?, verb),
        Verb::Tts(args) => ivr::tts::run(&session()?, args),
        Verb::Mailbox(verb) => voicemail::run(&session()?, verb),
        Verb::Hours(verb) => pbx::hours::run(&session()?, verb),
        Verb::Ban(verb) => security::limit::ban(&session()?, verb),
        Verb::Customer(verb) => crm::customer::run(&session()?, verb),
        Verb::Segment(verb) => crm::segments::run(&session()?, verb),
        Verb::Campaign(verb) => outbound::campaign::run(&session()?, verb),
        Verb::LeadList(verb) => outbound::list::run(&session()?, verb),
        Verb::Task(verb) => outbound::task::run(&session()?, verb),
        Verb::Optout { verb, client } => outbound::task::opt_out(&session()?, verb, client),
        Verb::Statement(verb) => statistics::statement::run(&session()?, &verb),
        Verb::Record(verb) => crm::record::run(&session()?, verb),
        Verb::Appointment(verb) => crm::appointment::run(&session()?, verb),
        Verb::Case(verb) => crm::case::run(&session()?, verb),
        Verb::Faq { verb, client } => desktop::faq::run(&session()?, verb, client),
        Verb::Interaction(verb) => conversation::run(&session()?, verb),
        Verb::Why { call } => call::why::run(&session()?, &call),
        Verb::Extension(verb) => pbx::extension::run(&session()?, verb),
        Verb::Phone(verb) => pbx::phone::run(&session()?, verb),
        Verb::Token(verb) => security::token::run(&session()?, verb),
        Verb::Audit(args) => security::token::audit(&session()?, &args),
        Verb::Reporting(verb) => operations::reporting::run(&session()?, verb),
        Verb::Ca(verb) => cluster::ca::run(&session()?, verb),
        Verb::Cluster(verb) => cluster::drill::run(&session()?, verb),
        Verb::Clock(verb) => cluster::clock::run(&session()?, verb),
        Verb::Queue(verb) => acd::queue::queue(&session()?, verb),
        Verb::Callback(verb) => acd::callback::callback(&session()?, verb),
        Verb::Trunk(verb) => trunk::trunk(&session()?, verb),
        Verb::Route(verb) => pbx::route::route(&session()?, verb),
        Verb::Flow(verb) => ivr::flow::flow(&session()?, verb),
        Verb::LookUp(verb) => ivr::flow::run_lookup(&session()?, &verb),
        Verb::Actor(verb) => cluster::actor::run(&session()?, verb),
        Verb::Blocklist(verb) => pbx::blocklist::run(&session()?, verb),
        Verb::Fax(verb) => fax::run(&session()?, verb),
        Verb::Replay(args) => statistics::replay::run(&session()?, args),
        Verb::Search(args) => search::run(&session()?, *args),
        Verb::Transcript(verb) => transcript::run(&session()?, verb),
        Verb::Training(verb) => training::run(&session()?, verb),
        Verb::Outage(verb) => acd::outage::run(&session()?, verb),
        Verb::Target(verb) => targets::run(&session()?, verb),
        Verb::Canary(verb) => targets::canary(&session()?, verb),
        Verb::Certificate(verb) => security::certificate::run(&session()?, verb),
        Verb::Import(verb) => crm::import_runs::run(&session()?, verb),
        Verb::Restore(verb) => operations::restore_hold::run(&session()?, verb),
        Verb::Job(verb) => operations::job::run(&session()?, verb),
        Verb::Review(verb) => quality::run(&session()?, verb),
        Verb::Cdr { verb } => call::cdr::run(&session()?, &verb),
        Verb::Report(verb) => statistics::report::run(&session()?, verb),
        Verb::Query(args) => statistics::query::run(&session()?, args),
        Verb::Figures(args) => statistics::stats::run(&session()?, &args),
        Verb::Forecast(args) => acd::planning::forecast::run(output, &args, session),
        Verb::Staffing(args) => acd::planning::staffing::run(output, &args),
        Verb::Shift(verb) => acd::planning::shift::run(&session()?, verb),
        Verb::Derived(invocation) => invocation.run(&session()?),
        Verb::Alarm | Verb::DeadLetter | Verb::Limit | Verb::Registration => {
            unreachable!("these command groups have only derived subcommands")
        }
    }
}

/// Loads the token and CA certificate, and creates a client for the nodes at `api`.
fn open_session(
    api: &[String],
    credentials: &CredentialFiles,
    (output, timeout): (Output, Duration),
) -> Result<Session, Failure> {
    let files = credentials.clone().with_defaults(api);
    let access = Access::read(api, files.token.as_deref(), files.ca.as_deref())?;
    let client = Client::new(access, timeout)?;
    discovery::load_cached(&client);
    Ok(Session { client, output })
}

/// The request timeout for a command.
fn timeout_for(verb: &Verb) -> Duration {
    match verb {
        Verb::Site(SiteVerb::Apply { .. } | SiteVerb::Check { .. })
        | Verb::Customer(CustomerVerb::Import(_))
        | Verb::Record(RecordVerb::Import { .. })
        | Verb::Extension(ExtensionVerb::Import { .. })
        | Verb::Phone(PhoneVerb::Import { .. })
        | Verb::Campaign(CampaignVerb::Preview { .. })
        | Verb::LeadList(LeadListVerb::Import { .. } | LeadListVerb::Export { .. })
        | Verb::Task(TaskVerb::Import { .. } | TaskVerb::Export { .. })
        | Verb::Optout { verb: OptOutVerb::Import { .. }, .. } => limits::APPLY_TIMEOUT,
        Verb::Recording(RecordingVerb::Export { .. })
        | Verb::Interaction(conversation::InteractionVerb::Download { .. })
        | Verb::Report(statistics::report::ReportVerb::Html(_))
        | Verb::Mailbox(MailboxVerb::Export { .. })
        | Verb::Customer(CustomerVerb::GdprExport { .. }) => limits::AUDIO_TIMEOUT,
        Verb::Tts(_) | Verb::Outage(_) | Verb::Statement(_) => limits::APPLY_TIMEOUT,
        Verb::Query(_) | Verb::Report(statistics::report::ReportVerb::Run { .. }) => limits::QUERY_TIMEOUT,
        Verb::Figures(args) if args.file.is_some() => limits::APPLY_TIMEOUT,
        Verb::Forecast(_) | Verb::Shift(_) => limits::APPLY_TIMEOUT,
        Verb::Console(_) | Verb::Agent { verb: None } => limits::CONSOLE_TIMEOUT,
        _ => limits::RESPONSE_TIMEOUT,
    }
}

impl Session {
    fn list<T>(&self, request: Request<Vec<T>>, shape: &render::Shape) -> Result<Exit, Failure> {
        self.print_sorted(shape, self.client.call(request.json_items())?)
    }

    /// Prints items. Tables are sorted by name in natural order, with times in the site's time zone.
    fn print_sorted(&self, shape: &render::Shape, mut items: Vec<Value>) -> Result<Exit, Failure> {
        listing::sort_names(self.output, shape, &mut items);
        self.localise(shape, &mut items);
        self.print_rows(shape, &items)
    }

    /// Prints items without sorting or localising them.
    fn print_rows(&self, shape: &render::Shape, items: &[Value]) -> Result<Exit, Failure> {
        self.print(&render::list(self.output, shape, items))
    }

    fn show<T>(&self, request: Request<T>, shape: &render::Shape) -> Result<Exit, Failure> {
        self.print_item(shape, &self.client.call(request.json())?)
    }

    /// Converts times to the site's time zone for tables. Machine-readable output stays in UTC.
    fn localise(&self, shape: &render::Shape, items: &mut [Value]) {
        if self.output != Output::Table || !items.iter().any(|item| shape.has_times(item)) {
            return;
        }
        let zone = self.zone();
        items.iter_mut().for_each(|item| render::localise(item, &zone));
    }

    /// The site's time zone, falling back to UTC if the request fails.
    fn zone(&self) -> TimeZone {
        self.try_zone().unwrap_or(TimeZone::UTC)
    }

    fn try_zone(&self) -> Result<TimeZone, Failure> {
        let response = match self.client.call(ops::cluster_show().json()) {
            // Agents are not allowed to read the cluster status, so fall back to their session.
            Err(failure) if failure.status() == Some(403) => self.client.call(ops::session_show().json()),
            other => other,
        };
        let body = response?;
        let zone = body.get("timezone").and_then(Value::as_str);
        let zone = zone.and_then(|name| TimeZone::get(name).ok());
        Ok(zone.unwrap_or(TimeZone::UTC))
    }

    fn print_item(&self, shape: &render::Shape, item: &Value) -> Result<Exit, Failure> {
        let mut item = item.clone();
        self.localise(shape, std::slice::from_mut(&mut item));
        self.print(&render::item(self.output, shape, &item))
    }

    /// Prints `text` in table mode, and the full item in JSON or CSV mode.
    fn print_summary(&self, shape: &render::Shape, item: &Value, text: &str) -> Result<Exit, Failure> {
        match self.output {
            Output::Table => self.print(text),
            Output::Json | Output::Csv => self.print_item(shape, item),
        }
    }

    /// In table mode, prints only one field, so that a secret or link can be piped. Other modes print the full item.
    fn field(&self, shape: &render::Shape, item: &Value, field: &str) -> Result<Exit, Failure> {
        let text = security::token::text_field(item, field);
        self.print_summary(shape, item, &format!("{text}\n"))
    }

    /// Completes an export file, and prints how many `unit` it has, followed by `note`.
    fn finish_export(&self, sheet: Sheet, unit: &str, note: &str) -> Result<Exit, Failure> {
        let (file, zone) = (sheet.path.display().to_string(), sheet.zone.clone());
        let count = sheet.finish()?;
        let summary = json!({ "file": file, "records": count, "timezone": zone.iana_name().unwrap_or("UTC") });
        self.print_summary(
            &shape::EXPORTED,
            &summary,
            &format!("exported {count} {unit} to {}{note}\n", sanitise(&file)),
        )
    }

    /// Sends a request, and prints "done" regardless of the output format.
    fn submit<R: DeserializeOwned, B: Serialize>(&self, request: Request<R, B>, body: &B) -> Result<Exit, Failure> {
        self.client.send(request, body)?;
        self.print("done\n")
    }

    /// Sends a command and prints its result.
    fn run_action(&self, action: Action) -> Result<Exit, Failure> {
        let outcome = self.send(action)?;
        self.print_outcome(&outcome)
    }

    /// Sends a command and returns its result.
    fn send(&self, action: Action) -> Result<Value, Failure> {
        self.client.command(action)
    }

    fn print_outcome(&self, outcome: &Value) -> Result<Exit, Failure> {
        if self.output == Output::Table {
            let is_deferred = outcome["later"] == true;
            return self.print(if is_deferred {
                "done: takes effect after the agent's current call or wrap-up\n"
            } else {
                "done\n"
            });
        }
        self.print_item(&shape::OUTCOME, outcome)
    }

    fn print(&self, text: &str) -> Result<Exit, Failure> {
        print(text)
    }
}

fn print(text: &str) -> Result<Exit, Failure> {
    render::print(text)
        .map(|()| Exit::Done)
        .map_err(|error| Failure::terminal(format!("cannot write to stdout: {error}")))
}

fn write_failure(error: std::io::Error) -> Failure {
    Failure::terminal(format!("cannot write the output: {error}"))
}

/// A command id that is unique on this machine.
pub fn command_id() -> String {
    use std::sync::atomic::{AtomicU64, Ordering};
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let now = jiff::Timestamp::now().as_microsecond();
    let next = NEXT.fetch_add(1, Ordering::Relaxed);
    format!("cmd_{now:x}_{:x}_{next}", std::process::id())
}

fn report_failure(output: Output, failure: &Failure) -> Exit {
    eprint!("{}", render::failure(output, failure));
    if output == Output::Table && std::io::stderr().is_terminal() && failure.exit() != Exit::Usage {
        eprintln!("More: strowger explain {}", sanitise(&failure.problem().code));
    }
    failure.exit()
}
