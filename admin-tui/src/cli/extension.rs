//! `strowger extension …`: the list, imports from a CSV file, forwards and do not disturb.

use std::path::Path;

use strowger_api::{Action, ExtensionImport, ExtensionsImported};

use super::Session;
use super::args::{ExtensionVerb, ForwardArgs, Switch};
use super::listing;
use super::site::{invalid, read_limited};
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{Output, shape};

/// Runs a verb of extensions.
pub fn run(session: &Session, verb: ExtensionVerb) -> Result<Exit, Failure> {
    match verb {
        ExtensionVerb::List(asked) => {
            listing::any(session, ("/v1/extensions", &shape::EXTENSION), &asked)
        }
        ExtensionVerb::Show { name } => session.show("/v1/extensions", &name, &shape::EXTENSION),
        ExtensionVerb::Import {
            file,
            replace,
            dry_run,
        } => import(session, read(&file, replace, dry_run)?),
        ExtensionVerb::Forward(wish) => forward(session, wish),
        ExtensionVerb::Dnd { name, state } => session.act(Action::ExtensionDnd {
            extension: name,
            on: state == Switch::On,
        }),
    }
}

fn forward(session: &Session, wish: ForwardArgs) -> Result<Exit, Failure> {
    let numbers = [&wish.always, &wish.busy, &wish.no_answer, &wish.unreachable];
    let says_something = wish.none || wish.after_s.is_some();
    if !says_something && numbers.iter().all(|number| number.is_none()) {
        let what = "no forwarding rule specified".to_owned();
        let next = "add --always, --busy, --no-answer or --unreachable with a number, or --none";
        let next = next.to_owned();
        return Err(Failure::Usage { what, next });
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

fn read(path: &Path, replace: bool, dry_run: bool) -> Result<ExtensionImport, Failure> {
    let text = read_table(path)?;
    Ok(ExtensionImport {
        file: path.display().to_string(),
        text,
        replace,
        dry_run,
    })
}

/// The text of a CSV file.
pub(super) fn read_table(path: &Path) -> Result<String, Failure> {
    let not_utf8 = |_| "invalid UTF-8; save the file as CSV UTF-8".to_owned();
    read_limited(path, limits::EXTENSIONS_BYTES_MAX)
        .and_then(|bytes| String::from_utf8(bytes).map_err(not_utf8))
        .map_err(|why| Failure::Site {
            what: format!("cannot read the file: {why}"),
            place: path.display().to_string(),
        })
}

fn import(session: &Session, wanted: ExtensionImport) -> Result<Exit, Failure> {
    let answer: serde_json::Value = session
        .client
        .post("/v1/extensions/import", &wanted)
        .map_err(invalid)?;
    if session.output != Output::Table {
        return session.one(&shape::EXTENSIONS_IMPORTED, &answer);
    }
    let result: ExtensionsImported = serde_json::from_value(answer).map_err(|error| {
        let client = &session.client;
        Failure::Garbled {
            url: client.endpoint(client.attached()).to_string(),
            why: error.to_string(),
        }
    })?;
    session.print(&text(&result))
}

fn text(result: &ExtensionsImported) -> String {
    let what = if result.dry_run {
        "dry run, nothing changed; active:"
    } else {
        "active:"
    };
    format!(
        "{what} version {}; {} added, {} updated, {} unchanged, {} removed\n",
        result.version, result.added, result.updated, result.unchanged, result.removed
    )
}
