//! `strowger extension …`: extension imports, SIP traces, call forwarding and DND.

use clap::Subcommand;
use strowger_api::{Action, ExtensionsImported, ops};
use strowger_formats::table::pbx;

use super::atomic_import::AtomicImport;
use crate::cli::Session;
use crate::cli::site::edit::ObjectVerb;
use crate::cli::table::TableArgs;
use crate::error::{Exit, Failure};
use crate::render::{Output, shape};
use crate::text::sanitise;

/// Extension subcommands.
#[derive(Debug, Subcommand)]
pub enum ExtensionVerb {
    /// Add or update extensions from a table (extension, password) or a FreePBX or 3CX export
    Import {
        /// The table, with the columns `extension` and `password`
        #[command(flatten)]
        table: crate::cli::table::TableArgs,
        /// Remove previously imported extensions that are not in this file
        #[arg(long)]
        replace: bool,
    },
    /// Show recent REGISTER and OPTIONS messages from all nodes
    Trace {
        /// Extension number
        name: String,
        #[command(flatten)]
        form: crate::cli::call::ladder::TraceArgs,
    },
    /// Set call forwarding; an empty number clears a rule
    Forward(ForwardArgs),
    /// Show or set Follow Me: other numbers ring with the extension's own phones
    FollowMe(super::follow_me::FollowMeArgs),
    /// Set do not disturb (DND): phones do not ring and callers get a busy signal
    Dnd {
        /// Extension number
        name: String,
        /// DND state
        state: OnOff,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

/// Call forwarding rules.
#[derive(Debug, clap::Args)]
pub struct ForwardArgs {
    /// Extension number
    pub name: String,
    /// Forward all calls to this number
    #[arg(long, value_name = "NUMBER")]
    pub always: Option<String>,
    /// Forward on busy
    #[arg(long, value_name = "NUMBER")]
    pub busy: Option<String>,
    /// Forward on no answer
    #[arg(long, value_name = "NUMBER")]
    pub no_answer: Option<String>,
    /// No-answer timeout in seconds (default 20)
    #[arg(long, value_name = "S")]
    pub after_s: Option<u64>,
    /// Forward when no phone is reachable
    #[arg(long, value_name = "NUMBER")]
    pub unreachable: Option<String>,
    /// Clear all forwarding rules not set by this command
    #[arg(long)]
    pub none: bool,
}

/// On or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum OnOff {
    /// Enable
    On,
    /// Disable
    Off,
}

pub fn run(session: &Session, verb: ExtensionVerb) -> Result<Exit, Failure> {
    match verb {
        ExtensionVerb::Edit(verb) => crate::cli::site::edit::run_in(session, "extension", verb),
        ExtensionVerb::Import { table, replace } => import(session, &table, replace),
        ExtensionVerb::Trace { name, form } => {
            crate::cli::call::ladder::show(session, ops::extension_trace(&name), &form)
        }
        ExtensionVerb::Forward(wish) => forward(session, wish),
        ExtensionVerb::FollowMe(args) => super::follow_me::run(session, args),
        ExtensionVerb::Dnd { name, state } => {
            session.act(Action::ExtensionDnd { extension: name, on: state == OnOff::On })
        }
    }
}

fn forward(session: &Session, wish: ForwardArgs) -> Result<Exit, Failure> {
    let numbers = [&wish.always, &wish.busy, &wish.no_answer, &wish.unreachable];
    let says_something = wish.none || wish.after_s.is_some();
    if !says_something && numbers.iter().all(|number| number.is_none()) {
        let next = "add --always, --busy, --no-answer or --unreachable with a number, or --none";
        return Err(Failure::usage("no forwarding rule specified", next));
    }
    session.act(Action::ExtensionForward {
        extension: wish.name,
        anew: wish.none,
        always: wish.always,
        busy: wish.busy,
        no_answer: wish.no_answer,
        unreachable: wish.unreachable,
        no_answer_s: wish.after_s,
    })
}

fn import(session: &Session, args: &TableArgs, replace: bool) -> Result<Exit, Failure> {
    let import = AtomicImport {
        request: ops::extension_import().cast(),
        schema: pbx::extensions(),
        require: pbx::require_extensions,
        replace,
    };
    let answer = import.run(session, args)?;
    let result: ExtensionsImported = session.client.decode(&answer)?;
    let passwords = result
        .generated
        .iter()
        .map(|one| format!("generated password for {}: {}\n", sanitise(&one.extension), sanitise(&one.password)));
    let passwords: String = passwords.collect();
    match session.output {
        Output::Table => return session.print(&(text(&result) + &passwords)),
        Output::Csv => eprint!("{passwords}"),
        Output::Json => {}
    }
    session.one(&shape::EXTENSIONS_IMPORTED, &answer)
}

fn text(result: &ExtensionsImported) -> String {
    let what = if result.dry_run { "dry run, nothing changed; active:" } else { "active:" };
    let disabled = match result.disabled {
        0 => String::new(),
        count => format!(", {count} disabled and skipped"),
    };
    format!(
        "{what} version {}; {} added, {} updated, {} unchanged, {} removed{disabled}\n",
        result.version, result.added, result.updated, result.unchanged, result.removed
    )
}
