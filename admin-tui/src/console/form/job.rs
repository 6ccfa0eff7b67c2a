//! Background jobs that perform the API requests of forms and pages.

use serde_json::{Value, json};
use strowger_api::site_spelling::Spelling;
use strowger_api::{
    Agent, EditOp, SiteChange, SiteEdits, SiteKeyInfo, SiteObjects, SitePreview, SiteSection, SiteVersion, ops,
};
use tokio::sync::mpsc::Sender;

use super::Form;
use super::layout::{LOGIN, SCHEDULE};
use super::site::{SiteForm, assumed_section};
use crate::cli::embedded_import::{self, ImportEvent, ImportRun};
use crate::cli::{objects_request, retry_while_pending};
use crate::client::Client;
use crate::console::app::Msg;
use crate::error::Failure;
use crate::limits;

/// Work for a background thread.
#[derive(Clone, Debug, PartialEq)]
pub enum Job {
    /// Lists the sections that the user may edit.
    Sections,
    /// Fetches the active site version, as the base of a bulk edit.
    BaseVersion,
    /// Loads a page of the configuration history, below this version.
    History(Option<u64>),
    /// Previews a rollback. Holds the version to restore and the active version.
    PreviewRollback(u64, u64),
    /// Performs a rollback. Holds the version to restore and the active version.
    Rollback(u64, u64),
    /// Lists the campaigns for a lead import. Holds the campaign to preselect, if any.
    Campaigns(Option<String>),
    /// Validates or imports a file.
    Import(ImportRun),
    /// Lists the objects of a section.
    List(String),
    /// Opens the form of an object, or an empty one.
    Open(String, Option<String>),
    /// Saves a form. A new agent is also invited.
    Save(Box<SiteForm>, Box<Form>),
    /// Creates a login for an agent, or resets the existing one.
    Invite(String),
    /// Fetches the agents' current states for a temporary assignment to this queue; the overview rarely refreshes them.
    AssignTemporarily(String),
}

#[derive(Debug)]
pub enum Outcome {
    /// The editable sections; `None` if the request failed.
    Sections(Option<Vec<SiteSection>>),
    /// The active site version; `None` if the request failed.
    BaseVersion(Option<u64>),
    /// A page of versions.
    History(Vec<SiteVersion>),
    /// The diff of a rollback to this version, if the node provides it.
    RollbackPreview(u64, Option<Vec<String>>),
    /// The restored version, and the site change.
    RolledBack(u64, Value),
    /// The campaigns for a lead import, and the preselected one.
    Campaigns(Vec<String>, Option<String>),
    ImportProgress(ImportEvent),
    /// The import has ended.
    Imported(Result<(), Failure>),
    /// The objects to choose from.
    Listed(SiteObjects),
    /// The data for a form: the section's keys and, unless a new object is being created, the object.
    Opened(SiteObjects),
    /// The object was changed concurrently; nothing was saved.
    Conflict(SiteObjects),
    /// The change would affect callers; nothing was saved.
    Previewed(SitePreview),
    /// The site change, and the invitation link of a new agent.
    Saved(Value, Option<Result<String, Failure>>),
    /// An invitation link.
    Invited(String),
    /// The queue for a temporary assignment, and the candidate agents.
    Candidates(String, Vec<Agent>),
}

/// Runs a job; its outcome becomes a message.
pub fn spawn(client: &Client, job: Job, tx: &Sender<Msg>) {
    let (client, tx) = (client.fork(limits::APPLY_TIMEOUT), tx.clone());
    tokio::task::spawn_blocking(move || {
        let outcome = client.and_then(|client| run(&client, job, &tx));
        // The console may have exited.
        let _ = tx.blocking_send(Msg::Form(Box::new(outcome)));
    });
}

fn run(client: &Client, job: Job, tx: &Sender<Msg>) -> Result<Outcome, Failure> {
    let history = || ops::site_history().param("diff", true);
    match job {
        Job::Sections => Ok(Outcome::Sections(match client.call(ops::site_sections()) {
            Err(failure) if failure.status() == Some(403) => Some(Vec::new()),
            sections => sections.ok(),
        })),
        Job::BaseVersion => {
            let versions = client.call(ops::site_history().param("limit", 1));
            Ok(Outcome::BaseVersion(versions.ok().and_then(|all| Some(all.first()?.version))))
        }
        Job::History(before) => {
            let request = history().params(&[("before", before.map(|version| version.to_string()))]);
            Ok(Outcome::History(client.call(request)?))
        }
        Job::PreviewRollback(version, base) => {
            let request = history().param("before", version + 1).param("base", base).param("limit", 1);
            Ok(Outcome::RollbackPreview(version, client.call(request)?.pop().and_then(|found| found.diff)))
        }
        Job::Rollback(version, base) => {
            let body = ops::Rollback { version: Some(version), base: Some(base) };
            Ok(Outcome::RolledBack(version, client.send(ops::site_rollback().json(), &body)?))
        }
        Job::Campaigns(selected) => {
            let campaigns = client.call(ops::campaign_list())?.into_iter();
            Ok(Outcome::Campaigns(campaigns.map(|campaign| campaign.name).collect(), selected))
        }
        Job::Import(import) => {
            let tx = tx.clone();
            let observer = move |event| drop(tx.blocking_send(Msg::Form(Box::new(Ok(Outcome::ImportProgress(event))))));
            Ok(Outcome::Imported(embedded_import::run(client, import, observer)))
        }
        Job::List(section) => {
            let loaded = load(client, &section, None)?;
            Ok(if loaded.section.singleton { Outcome::Opened(loaded) } else { Outcome::Listed(loaded) })
        }
        Job::Open(section, name) => {
            let mut loaded = load(client, &section, name.as_deref())?;
            if section == "holiday" && name.is_none() {
                let hours = load(client, "hours", None)?.objects.into_iter();
                loaded.keys.push(SiteKeyInfo {
                    name: SCHEDULE.to_owned(),
                    choices: hours.map(|object| object.name).collect(),
                    ..SiteKeyInfo::default()
                });
            }
            if name.is_none() && !loaded.section.singleton {
                loaded.objects.clear();
            }
            Ok(Outcome::Opened(loaded))
        }
        Job::AssignTemporarily(queue) => Ok(Outcome::Candidates(queue, client.call(ops::agent_list())?)),
        Job::Save(site, form) => save(client, &site, &form),
        Job::Invite(agent) => {
            let users = client.call(ops::user_list())?;
            let user = users.iter().find(|user| user.agent.as_ref() == Some(&agent));
            let link = match user {
                Some(user) => client.call(ops::user_reset(&user.name))?.link,
                None => invite(client, &agent, "")?,
            };
            Ok(Outcome::Invited(link))
        }
    }
}

fn load(client: &Client, section: &str, name: Option<&str>) -> Result<SiteObjects, Failure> {
    let mut loaded = client.call(objects_request(section, name.filter(|name| !name.is_empty())))?;
    if loaded.section.name.is_empty() {
        loaded.section = assumed_section(section);
    }
    Ok(loaded)
}

fn save(client: &Client, site: &SiteForm, form: &Form) -> Result<Outcome, Failure> {
    let mut request = site.request(form)?;
    if site.name(form).starts_with('#') {
        // The object is identified by its position, which may refer to a different object in another version.
        request.base = Some(site.version);
    } else if let Some(object) = &site.object {
        // Concurrent changes to other objects are not a conflict.
        let latest = load(client, &site.section.name, Some(&object.name))?;
        if latest.objects.first() != Some(object) {
            return Ok(Outcome::Conflict(latest));
        }
        request.base = Some(latest.version);
    }
    if form.preview.is_none()
        && let Some(preview) = predicted_effect(client, &request)?
    {
        return Ok(Outcome::Previewed(preview));
    }
    let change = client.send(ops::site_edit().json(), &request)?;
    let is_new_agent = site.object.is_none() && site.section.name == "agent";
    Ok(Outcome::Saved(change, is_new_agent.then(|| invite(client, &site.name(form), form.value(LOGIN)))))
}

/// Previews an edit that may change routing; `None` if it would have changed nothing for last week's callers.
fn predicted_effect(client: &Client, request: &SiteEdits) -> Result<Option<SitePreview>, Failure> {
    let may_reroute = request.edits.iter().any(|edit| match Spelling::Standard.section(&edit.section) {
        "canary" => true,
        // Nothing leads to a new object yet.
        _ if edit.op == EditOp::Create => false,
        "agent" => ["queues", "skills", "team"].iter().any(|key| edit.values.keys().any(|path| path.starts_with(key))),
        section => ["queue", "number", "menu", "flow", "hours", "ring_group"].contains(&section),
    });
    if !may_reroute {
        return Ok(None);
    }
    let request = SiteEdits { dry_run: true, preview: true, ..request.clone() };
    let change: SiteChange = match retry_while_pending(|| client.send(ops::site_edit().json(), &request), |_| {}) {
        // An older node refuses the field.
        Err(failure) if failure.status() == Some(400) => return Ok(None),
        // The replay gets no CPU on an overloaded node, which is when an edit may be most urgent.
        Err(Failure::Api { problem, .. }) if problem.code == crate::cli::PREVIEW_PENDING => return Ok(None),
        response => client.decode(&response?)?,
    };
    Ok(change
        .preview
        .filter(|preview| preview.rerouted > 0 || preview.queues.iter().any(|queue| queue.before != queue.after)))
}

fn invite(client: &Client, agent: &str, login: &str) -> Result<String, Failure> {
    let name = if login.is_empty() { agent } else { login };
    let user = json!({ "name": name, "role": "agent", "agent": agent });
    let invitation: strowger_api::UserInvitation = client.send(ops::user_add().cast(), &user)?;
    Ok(invitation.link)
}
