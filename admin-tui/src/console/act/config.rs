//! Configuration from the console: opening and saving forms, inviting agents, and lending them to a queue.

use std::time::Instant;

use crossterm::event::KeyCode;
use serde_json::{Value, json};
use strowger_api::{Agent, SiteObjects, ops};

use super::{Plan, UserAction, WriteRequest, item};
use crate::cli::setting_text;
use crate::console::app::{App, Effect, Mode};
use crate::console::ask::{InputPrompt, PromptChoice, PromptPurpose};
use crate::console::form::job::{Job, Outcome};
use crate::console::form::layout::{self, Layout};
use crate::console::form::{Form, REMOVE};
use crate::console::keys::Verb;
use crate::console::target::{Target, TargetKind};
use crate::console::view::View;
use crate::console::views::{agent_label, target_name};
use crate::error::{self, Failure};
use crate::text;

const LOAN_S: u64 = 3_600;

/// What a configuration question asks for.
#[derive(Clone, Debug, PartialEq)]
pub enum Choice {
    /// The section to browse.
    Section,
    /// The section of a new object.
    NewIn,
    /// An object to edit; an empty answer creates one.
    Object(&'static Layout),
    /// The agent to lend to this queue.
    Loan(String),
    /// Confirmation of this agent's invitation.
    Invite(String),
}

impl App {
    /// Opens the form for a new object of the current view, or asks for the section.
    pub(super) fn plan_new(&self) -> Plan {
        let section = match self.view {
            View::Agents => "agent",
            View::Queues => "queue",
            View::Campaigns => "campaign",
            View::Phones => "extension",
            View::Mailboxes => "mailbox",
            _ => return self.plan_sections(Choice::NewIn),
        };
        self.plan_form(section, None)
    }

    pub(super) fn plan_sections(&self, choice: Choice) -> Plan {
        let words = self.translations();
        let items = layout::ALL
            .iter()
            .map(|layout| item(layout.section, words.translate(layout.title)));
        let text = if choice == Choice::NewIn {
            words.translate("create what?")
        } else {
            words.translate("settings")
        };
        ask(text.to_owned(), choice, items.collect())
    }

    pub(super) fn plan_config(&self, verb: Verb, target: &Target) -> Plan {
        let (words, id) = (self.translations(), target.id.clone());
        match (verb, target.kind) {
            (Verb::Lend, TargetKind::Queue) => Plan::Form(Job::Lend(id)),
            (Verb::Lend, _) => {
                let board = &self.model.board;
                let shown = board
                    .queue
                    .clone()
                    .filter(|_| board.callers.iter().any(|caller| caller.call == id));
                let queue = shown.or_else(|| self.model.call(&id)?.queue.clone());
                queue.map_or_else(|| self.no_plan(), |queue| Plan::Form(Job::Lend(queue)))
            }
            (Verb::Invite, _) => {
                let who = target_name(&self.model, target);
                let text = words.format(
                    "invite {who}? This resets an existing login",
                    &[("who", &who)],
                );
                ask(
                    text,
                    Choice::Invite(id),
                    vec![item("yes", words.translate("yes"))],
                )
            }
            (_, TargetKind::Agent) => self.plan_form("agent", Some(id)),
            (_, TargetKind::Queue) => self.plan_form("queue", Some(id)),
            (_, TargetKind::Campaign) => self.plan_form("campaign", Some(id)),
            (_, TargetKind::Hours) => self.plan_form("hours", Some(id)),
            (_, TargetKind::Mailbox) => self.plan_form("mailbox", Some(id)),
            (_, TargetKind::Phone) => {
                self.plan_form("extension", Some(target_name(&self.model, target)))
            }
            _ => self.no_plan(),
        }
    }

    fn plan_form(&self, section: &str, name: Option<String>) -> Plan {
        layout::for_section(section).map_or_else(
            || self.no_plan(),
            |layout| Plan::Form(Job::Open(layout, name)),
        )
    }

    /// Offers other queues' agents, longest idle first, then Ready members, who may only lack a skill.
    fn plan_loan(&self, queue: String, mut agents: Vec<Agent>) -> Plan {
        agents.retain(|agent| {
            agent.state == "ready" || agent.state != "signed_out" && !agent.queues.contains(&queue)
        });
        agents.sort_by_key(|agent| {
            (
                agent.queues.contains(&queue),
                agent.state != "ready",
                agent.since_at.clone(),
            )
        });
        let items = agents.iter().map(|agent| {
            let who = text::fit(&agent_label(agent.name.as_deref(), &agent.id), 24);
            let state = if agent.state == "ready" {
                self.translations().translate("ready")
            } else {
                self.translations().translate("unavailable")
            };
            item(
                &agent.id,
                &format!("{who} {} {}", text::fit(state, 12), agent.queues.join(", ")),
            )
        });
        let items: Vec<PromptChoice> = items.collect();
        let with = |text: &str| self.translations().format(text, &[("queue", &queue)]);
        if items.is_empty() {
            return Plan::No(with("no signed-in agent to lend to {queue}"));
        }
        let text = with("lend which agent to {queue} for one hour?");
        ask(text, Choice::Loan(queue), items)
    }

    pub(super) fn plan_choice(&self, choice: Choice, answer: String) -> Plan {
        match choice {
            Choice::Section => layout::for_section(&answer)
                .map_or_else(|| self.no_plan(), |layout| Plan::Form(Job::List(layout))),
            Choice::NewIn => self.plan_form(&answer, None),
            Choice::Object(layout) => Plan::Form(Job::Open(
                layout,
                Some(answer).filter(|name| !name.is_empty()),
            )),
            Choice::Invite(agent) => Plan::Form(Job::Invite(agent)),
            Choice::Loan(queue) => {
                let who = target_name(&self.model, &Target::new(TargetKind::Agent, &answer));
                Plan::Now(UserAction {
                    what: self.translations().format(
                        "lend {who} to {queue} for one hour",
                        &[("who", &who), ("queue", &queue)],
                    ),
                    order: WriteRequest::send(
                        ops::queue_add_agent(),
                        json!({ "queue": queue, "agent": answer, "for_s": LOAN_S }),
                    ),
                    back: Some(WriteRequest::call(ops::queue_remove_agent(&queue, &answer))),
                })
            }
        }
    }

    /// Handles a key in a form, or in the credentials shown after it.
    pub(in crate::console) fn form_key(&mut self, code: KeyCode) -> Vec<Effect> {
        match (&mut self.mode, code) {
            // The outcome may hold credentials that are shown only once.
            (Mode::Form(form), _) if form.is_saving => {}
            (_, KeyCode::Esc) => self.mode = Mode::Browse,
            (Mode::Form(form), KeyCode::Enter)
                if form.object.is_some() && form.edit().values.is_empty() =>
            {
                self.mode = Mode::Browse
            }
            (Mode::Form(form), KeyCode::Enter) if form.name().is_empty() => {
                form.focus = 0;
                form.error = Some(
                    self.languages
                        .current()
                        .translate("this field is required")
                        .to_owned(),
                );
            }
            (Mode::Form(form), KeyCode::Enter) => {
                (form.is_saving, form.error) = (true, None);
                return vec![Effect::Form(Job::Save(form.clone()))];
            }
            (Mode::Form(form), _) if code == REMOVE && form.object.is_some() => {
                let form = form.clone();
                let request = ops::site_remove(form.layout.section, &form.name());
                return self.follow(Plan::Sure(UserAction {
                    what: self
                        .translations()
                        .format("remove {object}", &[("object", &self.form_title(&form))]),
                    order: WriteRequest::call(request.param("base", form.version)),
                    back: Some(rollback(form.version + 1)),
                }));
            }
            (Mode::Form(form), _) => form.handle_key(code),
            _ => {}
        }
        Vec::new()
    }

    /// The kind and name of a form's object.
    pub(in crate::console) fn form_title(&self, form: &Form) -> String {
        format!(
            "{} {}",
            self.translations().translate(form.layout.title),
            form.name()
        )
    }

    /// Handles the outcome of a [`Job`].
    pub(in crate::console) fn form_outcome(
        &mut self,
        outcome: Result<Outcome, Failure>,
        now: Instant,
    ) -> Vec<Effect> {
        match (outcome, &mut self.mode) {
            (Ok(Outcome::Listed(layout, loaded)), Mode::Browse) => {
                return self.follow(self.plan_objects(layout, &loaded));
            }
            (Ok(Outcome::Candidates(queue, agents)), Mode::Browse) => {
                return self.follow(self.plan_loan(queue, agents));
            }
            (Ok(Outcome::Opened(form)), Mode::Browse) => self.mode = Mode::Form(form),
            (Ok(Outcome::Conflict(latest)), Mode::Form(form)) => {
                form.rebase(&latest);
                form.error = Some(self.languages.current().translate("not saved: someone else changed this. Review the values and save again").to_owned());
            }
            (Ok(Outcome::Saved(change, invitation)), Mode::Form(form)) => {
                let form = form.clone();
                let version = change["version"]
                    .as_u64()
                    .filter(|_| change["dry_run"] == false);
                let deed = UserAction {
                    what: self
                        .translations()
                        .format("save {object}", &[("object", &self.form_title(&form))]),
                    order: WriteRequest::send(ops::site_edit(), json!({ "edits": [form.edit()] })),
                    back: version.map(rollback),
                };
                self.show_result(deed, Ok(()), now);
                self.model.books.invalidate(&[]);
                return self.show_credentials(&change, invitation);
            }
            (Ok(Outcome::Invited(link)), _) => {
                return self.show_credentials(&Value::Null, Some(Ok(link)));
            }
            (Err(failure), Mode::Form(form)) => {
                let mut problem = failure.problem();
                let place = problem.place.take().unwrap_or_default();
                let field = form
                    .fields
                    .iter()
                    .position(|field| place == format!("{}.{}", form.layout.section, field.key));
                form.focus = field.unwrap_or(form.focus);
                form.fields.iter_mut().for_each(|field| field.cursor = None);
                let text = self.languages.current().format(
                    "not saved: {why}",
                    &[("why", &error::format_problem_short(&problem))],
                );
                (form.is_saving, form.error) = (false, Some(text));
            }
            (Err(failure), _) => {
                return self.follow(Plan::No(error::format_problem_short(&failure.problem())));
            }
            // The user has moved on.
            (Ok(_), _) => {}
        }
        Vec::new()
    }

    fn plan_objects(&self, layout: &'static Layout, loaded: &SiteObjects) -> Plan {
        let objects = loaded.objects.iter().map(|object| {
            let detail = object.values.get("name").or(object.values.get("target"));
            item(
                &object.name,
                &format!(
                    "{}  {}",
                    object.name,
                    detail.map(setting_text).unwrap_or_default()
                ),
            )
        });
        let items = objects.chain([item("", self.translations().translate("+ new"))]);
        ask(
            self.translations().translate(layout.title).to_owned(),
            Choice::Object(layout),
            items.collect(),
        )
    }

    fn show_credentials(
        &mut self,
        change: &Value,
        invitation: Option<Result<String, Failure>>,
    ) -> Vec<Effect> {
        let words = self.translations();
        let (mut lines, mut effects) = (Vec::new(), Vec::new());
        match invitation {
            Some(Ok(link)) => {
                lines.push(
                    words
                        .translate("Send this invitation link to the agent:")
                        .to_owned(),
                );
                lines.push(link.clone());
                lines.push(
                    words
                        .translate("Copied to the clipboard, if your terminal allows it.")
                        .to_owned(),
                );
                effects.push(Effect::Copy(link));
            }
            Some(Err(failure)) => lines.push(words.format(
                "Agent saved, but not invited: {why}. Press I on the agent to retry.",
                &[("why", &error::format_problem_short(&failure.problem()))],
            )),
            None => {}
        }
        for secret in change["generated"].as_array().into_iter().flatten() {
            let values = ["extension", "password"]
                .map(|key| (key, secret[key].as_str().unwrap_or_default()));
            lines.push(words.format(
                "SIP password of {extension}, shown only once: {password}",
                &values,
            ));
        }
        lines.extend(
            change["warnings"]
                .as_array()
                .into_iter()
                .flatten()
                .map(setting_text),
        );
        self.mode = if lines.is_empty() {
            Mode::Browse
        } else {
            Mode::Credentials(lines)
        };
        effects
    }
}

fn ask(text: String, choice: Choice, items: Vec<PromptChoice>) -> Plan {
    Plan::Ask(InputPrompt::choice(
        text,
        PromptPurpose::Config(choice),
        items,
    ))
}

/// Reverts `version`, unless a later change would be lost with it.
fn rollback(version: u64) -> WriteRequest {
    WriteRequest::send(ops::site_rollback(), json!({ "base": version }))
}
