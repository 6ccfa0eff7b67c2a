//! The requests behind the configuration forms.

use serde_json::{Value, json};
use strowger_api::{Agent, SiteKeyInfo, SiteObjects, ops};
use tokio::sync::mpsc::Sender;

use super::Form;
use super::layout::{LOGIN, Layout, SCHEDULE};
use crate::cli::{edit_request, objects_request};
use crate::client::Client;
use crate::console::app::Msg;
use crate::error::Failure;
use crate::limits;

/// Work for a background thread.
#[derive(Clone, Debug, PartialEq)]
pub enum Job {
    /// Lists the objects of a section.
    List(&'static Layout),
    /// Opens the form of an object, or an empty one.
    Open(&'static Layout, Option<String>),
    /// Saves a form. A new agent is also invited.
    Save(Box<Form>),
    /// Creates a login for an agent, or resets the existing one.
    Invite(String),
    /// Fetches the agents' current states for a loan to this queue; the overview rarely refreshes them.
    Lend(String),
}

/// The result of a [`Job`].
#[derive(Debug)]
pub enum Outcome {
    /// The objects to choose from.
    Listed(&'static Layout, SiteObjects),
    /// The form to show.
    Opened(Box<Form>),
    /// Somebody else has changed the object; nothing was saved.
    Conflict(SiteObjects),
    /// The site change, and the invitation link of a new agent.
    Saved(Value, Option<Result<String, Failure>>),
    /// An invitation link.
    Invited(String),
    /// The queue of a loan, and the agents.
    Candidates(String, Vec<Agent>),
}

/// Runs a job; its outcome becomes a message.
pub fn spawn(client: &Client, job: Job, to: &Sender<Msg>) {
    let (client, to) = (client.fork(limits::APPLY_TIMEOUT), to.clone());
    tokio::task::spawn_blocking(move || {
        let outcome = client.and_then(|client| run(&client, job));
        // The console may have exited.
        let _ = to.blocking_send(Msg::Form(Box::new(outcome)));
    });
}

fn run(client: &Client, job: Job) -> Result<Outcome, Failure> {
    match job {
        Job::List(layout) => Ok(Outcome::Listed(
            layout,
            client.call(objects_request(layout.section, None))?,
        )),
        Job::Open(layout, name) => {
            let mut loaded: SiteObjects =
                client.call(objects_request(layout.section, name.as_deref()))?;
            if layout.section == "holiday" && name.is_none() {
                let hours: SiteObjects = client.call(objects_request("hours", None))?;
                loaded.keys.push(SiteKeyInfo {
                    name: SCHEDULE.to_owned(),
                    choices: hours
                        .objects
                        .into_iter()
                        .map(|object| object.name)
                        .collect(),
                    ..SiteKeyInfo::default()
                });
            }
            let object = name.and(loaded.objects.pop());
            Ok(Outcome::Opened(Box::new(Form::new(
                layout, &loaded, object,
            ))))
        }
        Job::Lend(queue) => Ok(Outcome::Candidates(queue, client.call(ops::agent_list())?)),
        Job::Save(form) => save(client, &form),
        Job::Invite(agent) => {
            let users = client.call(ops::user_list())?;
            let user = users
                .iter()
                .find(|user| user.agent.as_ref() == Some(&agent));
            let link = match user {
                Some(user) => client.call(ops::user_reset(&user.name))?.link,
                None => invite(client, &agent, "")?,
            };
            Ok(Outcome::Invited(link))
        }
    }
}

fn save(client: &Client, form: &Form) -> Result<Outcome, Failure> {
    let mut request = edit_request(vec![form.edit()])?;
    if let Some(object) = &form.object {
        // Changes to other objects since the form was opened are no conflict.
        let latest: SiteObjects =
            client.call(objects_request(form.layout.section, Some(&object.name)))?;
        if latest.objects.first() != Some(object) {
            return Ok(Outcome::Conflict(latest));
        }
        request.base = Some(latest.version);
    }
    let change = client.send(ops::site_edit().json(), &request)?;
    let is_hired = form.object.is_none() && form.layout.section == "agent";
    Ok(Outcome::Saved(
        change,
        is_hired.then(|| invite(client, &form.name(), form.value(LOGIN))),
    ))
}

fn invite(client: &Client, agent: &str, login: &str) -> Result<String, Failure> {
    let name = if login.is_empty() { agent } else { login };
    let user = json!({ "name": name, "role": "agent", "agent": agent });
    let invitation: strowger_api::UserInvitation = client.send(ops::user_add().cast(), &user)?;
    Ok(invitation.link)
}
