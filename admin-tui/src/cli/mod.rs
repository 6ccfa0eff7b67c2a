//! The operator's commands: one file per family of verbs.

mod actor;
mod agent;
mod alarm;
mod args;
mod atomic_import;
mod blocklist;
mod call;
mod campaign;
mod campaign_results;
mod case;
mod case_import;
mod cdr;
mod certificate;
mod clock;
mod customer;
mod customer_remove;
mod dead_letter;
mod dnc_import;
mod doctor;
#[cfg(test)]
mod documents;
mod error_page;
mod events;
mod explain;
mod export;
mod extension;
mod faq;
mod fax;
mod figures;
mod help;
mod hours;
mod import;
mod import_runs;
mod interaction;
mod ladder;
mod limit;
mod listing;
mod lists;
mod login;
mod mailbox;
mod merge;
mod node;
mod outage;
mod passing;
mod phone;
mod planning;
mod record;
mod recording;
mod rejected;
mod report;
mod restore_hold;
pub mod review;
mod rights;
mod say;
mod segments;
mod site;
mod site_edit;
mod site_folder;
mod site_new;
mod site_words;
mod statement;
mod sure;
mod table;
mod target;
mod task;
mod task_import;
mod token;
mod training;
mod transcript;
mod user;
mod why;

pub use self::recording::link_to_recording;
pub use self::site_edit::{edit_request, objects_path, setting_text};

use std::cell::OnceCell;
use std::ffi::OsString;
use std::time::Duration;

use clap::{CommandFactory, FromArgMatches};
use jiff::tz::TimeZone;
use serde_json::Value;
use strowger_api::{Action, Command};

use crate::client::{Client, segment};
use crate::endpoint::Access;
use crate::error::{Exit, Failure};
use crate::files::{self, Files};
use crate::render::{self, Output, shape};
use crate::{console, limits, nodes};
use args::{Args, ClusterVerb, ExtensionVerb, PhoneVerb, SiteVerb, Verb};
use campaign::CampaignVerb;
use customer::CustomerVerb;
use mailbox::MailboxVerb;
use record::RecordVerb;
use recording::RecordingVerb;
use task::{OptOutVerb, TaskVerb};

/// Everything a command needs.
struct Session {
    client: Client,
    output: Output,
}

/// Runs the command line; prints its answer or its failure.
pub fn main(line: impl Iterator<Item = OsString>) -> Exit {
    let line: Vec<OsString> = line.collect();
    let matches = help::command().try_get_matches_from(&line);
    let mut args = match matches.and_then(|matches| Args::from_arg_matches(&matches)) {
        Ok(args) => args,
        Err(error) if !error.use_stderr() => {
            return printed(render::print(&error.to_string()));
        }
        Err(error) => {
            let output = if wants_json(&line) {
                Output::Json
            } else {
                Output::Table
            };
            return failed(output, &misused(&error));
        }
    };
    if args.json {
        args.output = Output::Json;
    }
    let output = args.output;
    match run(args) {
        Ok(exit) => exit,
        Err(failure) => failed(output, &failure),
    }
}

fn run(mut args: Args) -> Result<Exit, Failure> {
    if args.api.is_empty() {
        args.api = files::usual_nodes();
    }
    let (api, output) = (args.api, args.output);
    let timeout = patience(&args.verb);
    let given = Files {
        token: args.token_file,
        ca: args.ca_file,
    };
    let client = OnceCell::new();
    let done = carry_out(args.verb, (output, &given), || {
        let session = session(&api, &given, (output, timeout))?;
        let _ = client.set(session.client.clone());
        Ok(session)
    });
    // The answer is out already.
    if let (Ok(_), Some(client)) = (&done, client.get()) {
        nodes::look_around(client);
    }
    done
}

/// Carries out a command. Some need no `session`, since there may be no cluster yet.
fn carry_out(
    verb: Verb,
    (output, given): (Output, &Files),
    session: impl Fn() -> Result<Session, Failure>,
) -> Result<Exit, Failure> {
    match verb {
        Verb::Login(login) => login::run(output, given, &login),
        Verb::Logout => login::logout(&session()?),
        Verb::User { verb } => user::run(&session()?, verb),
        Verb::Site { verb } => site::run(output, verb, session),
        Verb::Console(wanted) => console::run(session()?.client, &wanted).map(|()| Exit::Done),
        Verb::Events { from, limit } => events::run(&session()?, &from, limit),
        Verb::Explain { code } => error_page::run(output, &code),
        Verb::Doctor => doctor::run(&session()?),
        Verb::Node { verb } => node::run(&session()?, verb),
        Verb::Agent { verb: None } => crate::agent::run(session()?.client).map(|()| Exit::Done),
        Verb::Agent { verb: Some(verb) } => agent::run(&session()?, verb),
        Verb::Call { verb } => call::run(&session()?, verb),
        Verb::Recording { verb } => recording::run(&session()?, verb),
        Verb::Say(wanted) => say::run(&session()?, wanted),
        Verb::Mailbox { verb } => mailbox::run(&session()?, verb),
        Verb::Hours { verb } => hours::run(&session()?, verb),
        Verb::Limit { verb } => limit::run(&session()?, verb),
        Verb::Ban { verb } => limit::ban(&session()?, verb),
        Verb::Customer { verb } => customer::run(&session()?, verb),
        Verb::Segment { verb } => segments::run(&session()?, verb),
        Verb::Campaign { verb } => campaign::run(&session()?, verb),
        Verb::Task { verb } => task::run(&session()?, verb),
        Verb::Optout { verb, client } => task::opt_out(&session()?, verb, client),
        Verb::Statement { verb } => statement::run(&session()?, &verb),
        Verb::Record { verb } => record::run(&session()?, verb),
        Verb::Case { verb } => case::run(&session()?, verb),
        Verb::Faq { verb, client } => faq::run(&session()?, verb, client),
        Verb::Interaction { verb } => interaction::run(&session()?, verb),
        Verb::Why { call } => why::run(&session()?, &call),
        Verb::Extension { verb } => extension::run(&session()?, verb),
        Verb::Phone { verb } => phone::run(&session()?, verb),
        Verb::Token { verb } => token::run(&session()?, verb),
        Verb::Audit(asked) => token::audit(&session()?, &asked),
        Verb::Cluster {
            verb: ClusterVerb::Show,
        } => lists::cluster(&session()?),
        Verb::Clock { verb } => clock::run(&session()?, verb),
        Verb::Registration { verb } => lists::registrations(&session()?, &verb),
        Verb::Queue { verb } => listing::queue(&session()?, verb),
        Verb::Callback { verb } => lists::callback(&session()?, verb),
        Verb::Trunk { verb } => lists::trunk(&session()?, verb),
        Verb::Route { verb } => lists::route(&session()?, verb),
        Verb::Flow { verb } => lists::flow(&session()?, verb),
        Verb::LookUp { verb } => lists::look_up(&session()?, &verb),
        Verb::Alarm { verb } => alarm::run(&session()?, &verb),
        Verb::Actor { verb } => actor::run(&session()?, verb),
        Verb::Blocklist { verb } => blocklist::run(&session()?, verb),
        Verb::Fax { verb } => fax::run(&session()?, verb),
        Verb::Transcript { verb } => transcript::run(&session()?, verb),
        Verb::Training { verb } => training::run(&session()?, verb),
        Verb::Outage { verb } => outage::run(&session()?, verb),
        Verb::Target { verb } => target::run(&session()?, verb),
        Verb::Canary { verb } => target::canary(&session()?, verb),
        Verb::Certificate { verb } => certificate::run(&session()?, verb),
        Verb::Import { verb } => import_runs::run(&session()?, verb),
        Verb::Restore { verb } => restore_hold::run(&session()?, verb),
        Verb::DeadLetter { verb } => dead_letter::run(&session()?, verb),
        Verb::Review { verb } => review::run(&session()?, verb),
        Verb::Cdr { verb } => cdr::run(&session()?, &verb),
        Verb::Report { verb } => report::run(&session()?, verb),
        Verb::Figures(asked) => figures::run(&session()?, &asked),
        Verb::Forecast(args) => planning::forecast::run(output, &args, session),
        Verb::Staffing(args) => planning::staffing::run(output, &args),
        Verb::Shift { verb } => planning::shift::run(&session()?, verb),
    }
}

/// Finds token and certificate, and prepares the way to the nodes at `api`.
fn session(
    api: &[String],
    given: &Files,
    (output, timeout): (Output, Duration),
) -> Result<Session, Failure> {
    let files = given.clone().find(api);
    let access = Access::read(api, files.token.as_deref(), files.ca.as_deref())?;
    let client = Client::new(access, timeout)?;
    nodes::recall(&client);
    Ok(Session { client, output })
}

/// How long a command waits for an answer.
fn patience(verb: &Verb) -> Duration {
    match verb {
        Verb::Site {
            verb: SiteVerb::Apply { .. } | SiteVerb::Check { .. },
        }
        | Verb::Customer {
            verb: CustomerVerb::Import(_),
        }
        | Verb::Record {
            verb: RecordVerb::Import { .. },
        }
        | Verb::Extension {
            verb: ExtensionVerb::Import { .. },
        }
        | Verb::Phone {
            verb: PhoneVerb::Import { .. },
        }
        | Verb::Campaign {
            verb: CampaignVerb::Try { .. },
        }
        | Verb::Task {
            verb: TaskVerb::Import { .. } | TaskVerb::Export { .. },
        }
        | Verb::Optout {
            verb: OptOutVerb::Import { .. },
            ..
        } => limits::APPLY_TIMEOUT,
        Verb::Recording {
            verb: RecordingVerb::Export { .. },
        }
        | Verb::Interaction {
            verb: interaction::InteractionVerb::Download { .. },
        }
        | Verb::Report {
            verb: report::ReportVerb::Html(_),
        }
        | Verb::Mailbox {
            verb: MailboxVerb::Export { .. },
        }
        | Verb::Customer {
            verb: CustomerVerb::Data { .. },
        } => limits::SOUND_TIMEOUT,
        Verb::Say(_) | Verb::Outage { .. } | Verb::Statement { .. } => limits::APPLY_TIMEOUT,
        Verb::Figures(asked) if asked.file.is_some() => limits::APPLY_TIMEOUT,
        Verb::Forecast(_) | Verb::Shift { .. } => limits::APPLY_TIMEOUT,
        Verb::Console(_) | Verb::Agent { verb: None } => limits::CONSOLE_TIMEOUT,
        _ => limits::ANSWER_TIMEOUT,
    }
}

impl Session {
    /// Prints the list at `path`.
    fn list(&self, path: &str, shape: &render::Shape) -> Result<Exit, Failure> {
        let mut items: Vec<Value> = self.client.get(path)?;
        self.localise(shape, &mut items);
        self.print(&render::list(self.output, shape, &items))
    }

    /// Prints the item `id` of the list at `path`.
    fn show(&self, path: &str, id: &str, shape: &render::Shape) -> Result<Exit, Failure> {
        let item: Value = self.client.get(&format!("{path}/{}", segment(id)))?;
        self.one(shape, &item)
    }

    /// Gives times the site's clock if people are to read them. Programs get UTC.
    fn localise(&self, shape: &render::Shape, items: &mut [Value]) {
        if self.output != Output::Table || items.is_empty() || !shape.has_times() {
            return;
        }
        let zone = self.zone();
        items
            .iter_mut()
            .for_each(|item| render::localise(item, &zone));
    }

    /// The time zone of the site. Without an answer times stay in UTC, and say so.
    fn zone(&self) -> TimeZone {
        let cluster = self.client.get::<Value>("/v1/cluster").unwrap_or_default();
        let zone = cluster.get("timezone").and_then(Value::as_str);
        let zone = zone.and_then(|name| TimeZone::get(name).ok());
        zone.unwrap_or(TimeZone::UTC)
    }

    /// Prints one item.
    fn one(&self, shape: &render::Shape, item: &Value) -> Result<Exit, Failure> {
        let mut item = item.clone();
        self.localise(shape, std::slice::from_mut(&mut item));
        self.print(&render::one(self.output, shape, &item))
    }

    /// Sends a command and prints its result.
    fn act(&self, action: Action) -> Result<Exit, Failure> {
        let outcome = self.send(action)?;
        self.outcome(&outcome)
    }

    /// Sends a command and returns its result.
    fn send(&self, action: Action) -> Result<Value, Failure> {
        let command = Command {
            id: command_id(),
            action,
        };
        self.client.post("/v1/commands", &command)
    }

    fn outcome(&self, outcome: &Value) -> Result<Exit, Failure> {
        if self.output == Output::Table {
            let is_later = outcome["later"] == true;
            return self.print(if is_later {
                "done: takes effect after the agent's current call or wrap-up\n"
            } else {
                "done\n"
            });
        }
        self.one(&shape::OUTCOME, outcome)
    }

    fn print(&self, text: &str) -> Result<Exit, Failure> {
        print(text)
    }
}

/// Prints the answer of a command.
fn print(text: &str) -> Result<Exit, Failure> {
    render::print(text)
        .map(|()| Exit::Done)
        .map_err(|error| Failure::Terminal {
            why: format!("cannot write to stdout: {error}"),
        })
}

/// A command id that is unique on this machine.
pub fn command_id() -> String {
    use std::sync::atomic::{AtomicU64, Ordering};
    static NEXT: AtomicU64 = AtomicU64::new(0);
    let now = jiff::Timestamp::now().as_microsecond();
    let next = NEXT.fetch_add(1, Ordering::Relaxed);
    format!("cmd_{now:x}_{:x}_{next}", std::process::id())
}

fn printed(result: std::io::Result<()>) -> Exit {
    match result {
        Ok(()) => Exit::Done,
        Err(_) => Exit::Refused,
    }
}

fn failed(output: Output, failure: &Failure) -> Exit {
    eprint!("{}", render::failure(output, failure));
    failure.exit()
}

/// Converts an error of clap to one line.
fn misused(error: &clap::Error) -> Failure {
    let text = error.to_string();
    let what: Vec<&str> = text
        .lines()
        .map(str::trim)
        .take_while(|line| !line.starts_with("Usage:") && !line.starts_with("For more"))
        .filter(|line| !line.is_empty())
        .collect();
    let what = what.join(" ");
    let what = what.strip_prefix("error: ").unwrap_or(&what);
    let next = match text.lines().find(|line| line.starts_with("Usage:")) {
        Some(usage) => {
            let usage = own_usage(usage).replace("Usage:", "usage:");
            format!("{usage}, see --help")
        }
        None => "strowger --help lists the commands".to_owned(),
    };
    if text.starts_with("error:") {
        Failure::Usage {
            what: what.to_owned(),
            next,
        }
    } else {
        // The subcommand is missing; clap would print its help.
        Failure::Usage {
            what: "missing subcommand".to_owned(),
            next,
        }
    }
}

/// The usage of a command without the options that every command has: they hide what it needs itself.
fn own_usage(usage: &str) -> String {
    let command = Args::command();
    let everywhere = command.get_arguments().filter(|one| one.is_global_set());
    let everywhere: Vec<(String, bool)> = everywhere
        .filter_map(|one| Some((format!("--{}", one.get_long()?), one)))
        .map(|(name, one)| (name, one.get_action().takes_values()))
        .collect();
    let mut words = Vec::new();
    let mut is_value = false;
    for word in usage.split(' ') {
        if std::mem::take(&mut is_value) {
            continue;
        }
        match everywhere.iter().find(|(name, _)| name == word) {
            Some((_, has_value)) => is_value = *has_value,
            None => words.push(word),
        }
    }
    words.join(" ")
}

/// True if the command line asks for JSON. It is searched word by word, because it cannot be
/// parsed.
fn wants_json(line: &[OsString]) -> bool {
    line.iter()
        .any(|word| word == "--output=json" || word == "-ojson" || word == "--json")
        || line
            .windows(2)
            .any(|pair| (pair[0] == "--output" || pair[0] == "-o") && pair[1] == "json")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_names_what_the_command_needs() {
        for (usage, wanted) in [
            (
                "Usage: strowger call hangup --api <URL,…> --token-file <FILE> <ID>",
                "Usage: strowger call hangup <ID>",
            ),
            (
                "Usage: strowger call hangup --json <ID>",
                "Usage: strowger call hangup <ID>",
            ),
            (
                "Usage: strowger call hangup [OPTIONS] <ID>",
                "Usage: strowger call hangup [OPTIONS] <ID>",
            ),
        ] {
            assert_eq!(own_usage(usage), wanted);
        }
    }

    #[test]
    fn options_of_every_command_stand_apart_in_the_help() {
        let command = Args::command();
        let global = command.get_arguments().filter(|one| one.is_global_set());
        let headings: Vec<Option<&str>> = global.map(clap::Arg::get_help_heading).collect();
        assert_eq!(headings, [Some(args::EVERYWHERE); 5]);
    }
}
