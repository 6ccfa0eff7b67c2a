//! Configuration changes without a site file: `site get|set|add|remove`, their shorthands and queue membership.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine;
use serde_json::{Value, json};
use strowger_api::ops::{self, Request};
use strowger_api::site_spelling::Spelling;
use strowger_api::{EditOp, NewTemporaryAssignment, SITE_FILE_KEYS, SiteEdit, SiteEdits, SiteObjects};

use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::render::{self, Output, Shape, shape};
use crate::{limits, text};

/// Keys whose values are tables, so that a path can address a single entry, as in `agent.a1.skills.french`.
const TABLE_KEYS: [&str; 4] = ["skills", "capacity", "keys", "retry"];

const SETTING: Shape = Shape {
    table: &[("NAME", "name"), ("KEY", "key"), ("VALUE", "value")],
    csv: &["name", "key", "value"],
    sort_aliases: &[],
};

/// Options of every configuration change.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct ChangeOptions {
    /// Validate and show the diff without applying
    #[arg(long)]
    pub dry_run: bool,
    /// Replay the last seven days' calls against the change, and show its effect; apply it only after confirmation or
    /// with --yes
    #[arg(long)]
    pub preview: bool,
    /// Fail unless this configuration version is still active
    #[arg(long, value_name = "VERSION")]
    pub base: Option<u64>,
    /// Do not ask for confirmation of removals, or after a preview
    #[arg(long, short)]
    pub yes: bool,
}

/// An object and values for its keys.
#[derive(Debug, clap::Args)]
pub struct ObjectArgs {
    /// Name, ID or number; HOURS:DATE for a holiday
    name: String,
    /// Site file keys, such as queues=sales,support; an empty value restores the default
    #[arg(value_name = "KEY=VALUE", value_parser = parse_assignment)]
    values: Vec<(String, String)>,
    #[command(flatten)]
    options: ChangeOptions,
}

// The `add`, `set` and `remove` shorthands for one site file section. This is not a doc comment, because clap would use
// it as the help text of every command that flattens this enum.
#[derive(Debug, clap::Subcommand)]
pub enum ObjectVerb {
    /// Add one to the site configuration
    Add(ObjectArgs),
    /// Change its settings
    Set(ObjectArgs),
    /// Remove one from the site configuration
    Remove {
        /// Name, ID or number
        name: String,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

#[derive(Debug, clap::Subcommand)]
pub enum EditVerb {
    /// Show the settings that you may change
    #[command(visible_alias = "list")]
    Get {
        /// Section, such as agent, extension, queue, number, hours, holiday or menu
        section: String,
        /// Only this object
        name: Option<String>,
    },
    /// Change settings, all in one new version
    Set {
        /// For example queue.main.ring_s=20; an empty value restores the default
        #[arg(value_name = "SECTION.NAME.KEY=VALUE", required = true, value_parser = parse_setting)]
        settings: Vec<SiteEdit>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Add an object, such as a holiday or an IVR menu
    Add {
        /// Site file section
        section: String,
        #[command(flatten)]
        object: ObjectArgs,
    },
    /// Remove an object
    Remove {
        /// Site file section
        section: String,
        /// Name, ID or number; HOURS:DATE for a holiday
        name: String,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

fn parse_assignment(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

/// Parses `SECTION.NAME.KEY=VALUE`. A name may contain dots.
fn parse_setting(text: &str) -> Result<SiteEdit, String> {
    let (path, value) = parse_assignment(text)?;
    let parts: Vec<&str> = path.split('.').collect();
    let (section, name, key) = match parts.as_slice() {
        [section, name @ .., table, entry] if !name.is_empty() && TABLE_KEYS.contains(table) => {
            (section, name, format!("{table}.{entry}"))
        }
        [section, name @ .., key] => (section, name, (*key).to_owned()),
        _ => {
            return Err("expected SECTION.NAME.KEY=VALUE, such as queue.main.ring_s=20".to_owned());
        }
    };
    Ok(edit(EditOp::Update, section, &name.join("."), vec![(key, value)]))
}

fn edit(op: EditOp, section: &str, name: &str, values: Vec<(String, String)>) -> SiteEdit {
    SiteEdit {
        op,
        section: section.to_owned(),
        name: name.to_owned(),
        values: values.into_iter().map(|(key, value)| (key, value.into())).collect(),
    }
}

pub(crate) fn run(session: &Session, verb: EditVerb) -> Result<Exit, Failure> {
    match verb {
        EditVerb::Get { section, name } => match section.split_once('.').filter(|_| name.is_none()) {
            Some((section, name)) => get(session, section, Some(name)),
            None => get(session, &section, name.as_deref()),
        },
        EditVerb::Set { settings, options } => send(session, settings, options),
        EditVerb::Add { section, object } => run_for_section(session, &section, ObjectVerb::Add(object)),
        EditVerb::Remove { section, name, options } => {
            run_for_section(session, &section, ObjectVerb::Remove { name, options })
        }
    }
}

pub(crate) fn run_for_section(session: &Session, section: &str, verb: ObjectVerb) -> Result<Exit, Failure> {
    let (op, object) = match verb {
        ObjectVerb::Add(object) => (EditOp::Create, object),
        ObjectVerb::Set(object) if object.values.is_empty() => {
            return Err(Failure::usage(
                "no KEY=VALUE specified",
                format!("`strowger site explain {section}` lists the keys"),
            ));
        }
        ObjectVerb::Set(object) => (EditOp::Update, object),
        ObjectVerb::Remove { name, options } => (EditOp::Delete, ObjectArgs { name, values: Vec::new(), options }),
    };
    send(session, vec![edit(op, section, &object.name, object.values)], object.options)
}

pub(crate) fn add_agent(session: &Session, queue: &str, agent: &str, for_s: Option<u64>) -> Result<Exit, Failure> {
    let Some(for_s) = for_s else {
        return change_membership(session, EditOp::AddItems, queue, agent);
    };
    let assignment = NewTemporaryAssignment { queue: queue.to_owned(), agent: agent.to_owned(), for_s };
    print_temporary_assignment(session, &session.client.send(ops::queue_add_agent().json(), &assignment)?)
}

/// Ends a temporary assignment, a permanent membership, or both.
pub(crate) fn remove_agent(session: &Session, queue: &str, agent: &str) -> Result<Exit, Failure> {
    let fetch = || session.client.call(ops::agent_show(agent));
    if fetch()?.temporary_assignments.contains_key(queue) {
        let response = session.client.call(ops::queue_remove_agent(queue, agent).json())?;
        match fetch() {
            Ok(agent) if agent.queues.iter().any(|name| name == queue) => {}
            // A 403 is expected here, because a temporarily assigned agent leaves the token's scope when the assignment
            // ends.
            Ok(_) | Err(Failure::Api { status: Some(403), .. }) => {
                return print_temporary_assignment(session, &response);
            }
            Err(failure) => return Err(failure),
        }
    }
    change_membership(session, EditOp::RemoveItems, queue, agent)
}

fn print_temporary_assignment(session: &Session, queue: &Value) -> Result<Exit, Failure> {
    session.print_summary(&shape::QUEUE, queue, "done\n")
}

fn change_membership(session: &Session, op: EditOp, queue: &str, agent: &str) -> Result<Exit, Failure> {
    let values = vec![("queues".to_owned(), queue.to_owned())];
    send(session, vec![edit(op, "agent", agent, values)], ChangeOptions::default())
}

fn send(session: &Session, edits: Vec<SiteEdit>, mut options: ChangeOptions) -> Result<Exit, Failure> {
    options.yes |= !options.preview && edits.iter().all(|edit| edit.op != EditOp::Delete);
    let client = session.client.fork(limits::APPLY_TIMEOUT)?;
    let mut request = edit_request(edits)?;
    super::apply_change(session, options, |options| {
        (request.dry_run, request.base, request.preview) = (options.dry_run, options.base, options.preview);
        client.send(ops::site_edit().json(), &request)
    })
}

/// Builds an edit request, attaching the local files that the values reference.
pub fn edit_request(edits: Vec<SiteEdit>) -> Result<SiteEdits, Failure> {
    // Nodes of older releases know only the stored spelling. The node reports a conflict.
    let edits: Vec<SiteEdit> = edits.into_iter().map(|edit| Spelling::Stored.edit(&edit).unwrap_or(edit)).collect();
    let mut attachments = BTreeMap::new();
    for (key, value) in edits.iter().flat_map(|edit| &edit.values) {
        let path = value.as_str().unwrap_or_default().trim();
        let paths = match key.as_str() {
            "words" if Path::new(path).is_dir() => super::prompt_sets::files(Path::new(""), path),
            key if SITE_FILE_KEYS.contains(&key) && Path::new(path).is_file() => [path.to_owned()].into(),
            _ => continue,
        };
        for path in &paths {
            let bytes = super::read_limited(Path::new(path), limits::ATTACHMENTS_BYTES_MAX);
            let bytes = bytes.map_err(|reason| Failure::Attachment {
                what: format!("cannot read {path}: {reason}"),
                location: key.clone(),
            })?;
            attachments.insert(path.to_owned(), base64::engine::general_purpose::STANDARD.encode(bytes));
        }
    }
    Ok(SiteEdits { edits, attachments, ..SiteEdits::default() })
}

/// The API path of a section, or of one of its objects.
pub fn objects_request(section: &str, name: Option<&str>) -> Request<SiteObjects> {
    let section = Spelling::Stored.section(section);
    name.map_or_else(|| ops::site_list(section), |name| ops::site_get(section, name))
}

/// Formats a value as it would be entered on the command line or in a form.
pub fn setting_text(value: &Value) -> String {
    let nested = |item: &Value| {
        if item.is_object() { item.to_string() } else { setting_text(item) }
    };
    match value {
        Value::Null => String::new(),
        Value::String(value) => text::sanitise(value).into_owned(),
        Value::Array(items) => items.iter().map(nested).collect::<Vec<_>>().join(", "),
        Value::Object(table) => {
            table.iter().map(|(key, item)| format!("{key}={}", nested(item))).collect::<Vec<_>>().join(", ")
        }
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// An object's values: in the standard spelling for a table, and otherwise as the API has them.
pub(super) fn shown_values(
    session: &Session,
    section: &str,
    values: &BTreeMap<String, Value>,
) -> BTreeMap<String, Value> {
    let spelling = if session.output == Output::Table { Spelling::Standard } else { Spelling::Stored };
    spelling.table(Spelling::Standard.section(section), values.clone()).unwrap_or_else(|_| values.clone())
}

pub(super) fn get(session: &Session, section: &str, name: Option<&str>) -> Result<Exit, Failure> {
    let response: SiteObjects = session.client.call(objects_request(section, name))?;
    if session.output == Output::Json {
        return session.print(&render::json(&json!(response)));
    }
    let mut rows = Vec::new();
    for object in &response.objects {
        if object.values.is_empty() {
            rows.push(json!({ "name": object.name }));
        }
        for (key, value) in &shown_values(session, section, &object.values) {
            rows.push(json!({ "name": object.name, "key": key, "value": setting_text(value) }));
        }
    }
    session.print_rows(&SETTING, &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_allow_dots_in_names() {
        for (text, name, key, value) in [
            ("queue.main.skills=lang>=2", "main", "skills", "lang>=2"),
            ("agent.j.doe.skills.french=3", "j.doe", "skills.french", "3"),
            ("queue.keys.ring_s=", "keys", "ring_s", ""),
            ("tenant.timezone=UTC", "", "timezone", "UTC"),
        ] {
            let edit = parse_setting(text).expect("valid");
            assert_eq!((edit.name.as_str(), &edit.values[key]), (name, &json!(value)));
        }
        assert!(parse_setting("ring_s=20").is_err());
    }
}
