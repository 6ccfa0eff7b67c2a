//! Configuration from the console: opening and saving forms, inviting agents, and temporarily assigning them to a
//! queue.

use std::time::Instant;

use crossterm::event::KeyCode;
use serde_json::{Value, json};
use strowger_api::{Agent, SiteObjects, SiteSection, ops};

use super::{Plan, UserAction, WriteRequest, prompt_choice};
use crate::cli::setting_text;
use crate::console::app::{App, Effect, Mode};
use crate::console::form::job::{Job, Outcome};
use crate::console::form::site::{self, SiteForm};
use crate::console::form::{Form, Purpose, Question, REMOVE, label, layout};
use crate::console::i18n::english;
use crate::console::keys::Verb;
use crate::console::page::Page;
use crate::console::page::history::HistoryPage;
use crate::console::prompt::{InputPrompt, PromptChoice, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::view::View;
use crate::console::views::{agent_label, target_name};
use crate::error::Failure;
use crate::text;

const TEMPORARY_ASSIGNMENT_S: u64 = 3_600;
const HISTORY: &str = "@history";
const LEADS: &str = "@leads";
const CUSTOMERS: &str = "@customers";

/// What a configuration prompt asks for.
#[derive(Clone, Debug, PartialEq)]
pub enum Choice {
    /// The section to browse.
    Section,
    /// The section of a new object.
    NewIn,
    /// An object of this section to edit; an empty answer creates one.
    Object(String),
    /// The agent to assign temporarily to this queue.
    TemporaryAssignment(String),
    /// Confirmation of this agent's invitation.
    Invite(String),
}

/// The site section that configures a kind of row.
pub(super) fn section_of(kind: TargetKind) -> Option<&'static str> {
    Some(match kind {
        TargetKind::Agent => "agent",
        TargetKind::Queue => "queue",
        TargetKind::Campaign => "campaign",
        TargetKind::Trunk => "trunk",
        TargetKind::Hours => "hours",
        TargetKind::Mailbox => "mailbox",
        TargetKind::Phone => "extension",
        _ => return None,
    })
}

impl App {
    /// Opens the form for a new object of the current view, or asks for the section.
    pub(super) fn plan_new(&self) -> Plan {
        let section = match self.view {
            View::Agents => "agent",
            View::Queues => "queue",
            View::Campaigns => "campaign",
            View::Trunks => "trunk",
            View::Phones => "extension",
            View::Mailboxes => "mailbox",
            _ => return self.plan_sections(Choice::NewIn),
        };
        self.plan_form(section, None)
    }

    pub(super) fn plan_sections(&self, choice: Choice) -> Plan {
        let translations = self.translations();
        let sections = self.editable_sections();
        let offered = sections.iter().filter(|section| section.can_add || choice == Choice::Section);
        let mut items: Vec<PromptChoice> =
            offered.map(|section| prompt_choice(&section.name, &layout::title(&section.name, translations))).collect();
        if choice == Choice::Section {
            items.push(prompt_choice(HISTORY, translations.translate("Configuration history")));
        }
        let text = if choice == Choice::NewIn {
            translations.translate("create what?")
        } else {
            translations.translate("settings")
        };
        choice_prompt(text.to_owned(), choice, items)
    }

    /// The site sections that the user may edit, most commonly used first.
    fn editable_sections(&self) -> Vec<SiteSection> {
        let assumed = || {
            let names = layout::ALL.iter().map(|layout| layout.section);
            names
                .filter(|name| self.may_configure(name, false))
                .map(|name| SiteSection { can_add: self.may_configure(name, true), ..site::assumed_section(name) })
                .collect()
        };
        let mut sections = self.site_sections.clone().unwrap_or_else(assumed);
        sections.sort_by_cached_key(|section| {
            let position = layout::ALL.iter().position(|layout| layout.section == section.name);
            (position.unwrap_or(usize::MAX), section.name.clone())
        });
        sections
    }

    /// The palette's entries for the history, imports and each editable section.
    pub(in crate::console) fn config_commands(&self) -> Vec<PromptChoice> {
        let (translations, sections) = (self.translations(), self.editable_sections());
        let pages = [
            (HISTORY, english("Configuration history")),
            (LEADS, english("Import leads")),
            (CUSTOMERS, english("Import customers")),
        ];
        let pages = pages.map(|(name, title)| (name, title, translations.translate(title).to_owned()));
        let forms = sections.iter().map(|section| {
            let title = layout::title(&section.name, translations);
            (section.name.as_str(), "Settings", translations.format("Settings: {section}", &[("section", &title)]))
        });
        pages
            .into_iter()
            .chain(forms)
            .filter(|(name, ..)| !sections.is_empty() && (!self.is_read_only || *name == HISTORY))
            .filter(|(name, ..)| *name != CUSTOMERS || self.model.permissions.allows(ops::customer_import::OPERATION))
            .map(|(name, english, label)| prompt_choice(&format!("site:{name}  {english}"), &label))
            .collect()
    }

    /// Runs an entry of [`App::config_commands`].
    pub(in crate::console) fn plan_config_command(&self, value: &str) -> Plan {
        match value.trim_start_matches("site:").split("  ").next().unwrap_or_default() {
            HISTORY => Plan::Form(Job::History(None)),
            LEADS => Plan::Form(Job::Campaigns(None)),
            CUSTOMERS => self.plan_customer_import(),
            section => Plan::Form(Job::List(section.to_owned())),
        }
    }

    pub(super) fn plan_config(&self, verb: Verb, target: &Target) -> Plan {
        let (translations, id) = (self.translations(), target.id.clone());
        match (verb, target.kind) {
            (Verb::AssignTemporarily, TargetKind::Queue) => Plan::Form(Job::AssignTemporarily(id)),
            (Verb::AssignTemporarily, _) => {
                let dashboard = &self.model.dashboard;
                let dashboard_queue =
                    dashboard.queue.clone().filter(|_| dashboard.callers.iter().any(|caller| caller.call == id));
                let queue = dashboard_queue.or_else(|| self.model.call(&id)?.queue.clone());
                queue.map_or_else(|| self.refuse_unavailable(), |queue| Plan::Form(Job::AssignTemporarily(queue)))
            }
            (Verb::Invite, _) => {
                let who = target_name(&self.model, target);
                let text = translations.format("invite {who}? This resets an existing login", &[("who", who)]);
                choice_prompt(text, Choice::Invite(id), vec![prompt_choice("yes", translations.translate("yes"))])
            }
            (_, TargetKind::Phone) => self.plan_form("extension", Some(target_name(&self.model, target))),
            (_, kind) => {
                section_of(kind).map_or_else(|| self.refuse_unavailable(), |section| self.plan_form(section, Some(id)))
            }
        }
    }

    /// Opens the form of an object, or of a new one.
    pub(in crate::console) fn plan_form(&self, section: &str, name: Option<String>) -> Plan {
        if !self.may_configure(section, name.is_none()) {
            return self.refuse(english("this setting needs an administrator"));
        }
        Plan::Form(Job::Open(section.to_owned(), name))
    }

    /// Whether the user may edit a section or add to it, as far as is known.
    pub(in crate::console) fn may_configure(&self, section: &str, is_new: bool) -> bool {
        let Some(sections) = &self.site_sections else {
            // Until the node has listed the sections, the role decides.
            let needs_admin = matches!((section, is_new), ("trunk" | "route", _) | ("number", true));
            return !needs_admin || self.model.permissions.allows(ops::site_apply::OPERATION);
        };
        sections.iter().any(|site_section| site_section.name == section && (site_section.can_add || !is_new))
    }

    /// Prompts for an agent to assign temporarily to a queue. Agents of other queues come first, longest idle first.
    /// The queue's own Ready members follow, because they may merely lack a required skill.
    fn plan_temporary_assignment(&self, queue: String, mut agents: Vec<Agent>) -> Plan {
        agents.retain(|agent| agent.state == "ready" || agent.state != "signed_out" && !agent.queues.contains(&queue));
        agents.sort_by_key(|agent| (agent.queues.contains(&queue), agent.state != "ready", agent.since_at.clone()));
        let items = agents.iter().map(|agent| {
            let name = text::fit(&agent_label(agent.name.as_deref(), &agent.id), 24);
            let state = if agent.state == "ready" { english("ready") } else { english("unavailable") };
            let state = self.translations().translate(state);
            prompt_choice(&agent.id, &format!("{name} {} {}", text::fit(state, 12), agent.queues.join(", ")))
        });
        let items: Vec<PromptChoice> = items.collect();
        let format = |text: &str| self.translations().format(text, &[("queue", &queue)]);
        if items.is_empty() {
            return Plan::Refuse(format("no signed-in agent to lend to {queue}"));
        }
        let text = format("lend which agent to {queue} for one hour?");
        choice_prompt(text, Choice::TemporaryAssignment(queue), items)
    }

    pub(super) fn plan_choice(&self, choice: Choice, answer: String) -> Plan {
        match choice {
            Choice::Section => self.plan_config_command(&answer),
            Choice::NewIn => self.plan_form(&answer, None),
            Choice::Object(section) => Plan::Form(Job::Open(section, Some(answer).filter(|name| !name.is_empty()))),
            Choice::Invite(agent) => Plan::Form(Job::Invite(agent)),
            Choice::TemporaryAssignment(queue) => {
                let name = target_name(&self.model, &Target::new(TargetKind::Agent, &answer));
                Plan::Run(UserAction {
                    description: self
                        .translations()
                        .format("lend {who} to {queue} for one hour", &[("who", &name), ("queue", &queue)]),
                    request: WriteRequest::send(
                        ops::queue_add_agent(),
                        json!({ "queue": queue, "agent": answer, "for_s": TEMPORARY_ASSIGNMENT_S }),
                    ),
                    undo: Some(WriteRequest::call(ops::queue_remove_agent(&queue, &answer))),
                })
            }
        }
    }

    /// Handles a key in a form, or in the credentials shown after it.
    pub(in crate::console) fn handle_form_key(&mut self, code: KeyCode) -> Vec<Effect> {
        match (&mut self.mode, code) {
            // Ignore keys while saving: the response may contain credentials that are shown only once.
            (Mode::Form(form), _) if form.is_saving => {}
            (Mode::Form(form), _) if form.question.is_some() => match (code, form.question) {
                (KeyCode::Char('y' | 'Y'), Some(Question::Discard)) => self.mode = Mode::Browse,
                (KeyCode::Char('y' | 'Y'), _) => {
                    let form = form.clone();
                    return self.submit_form(form);
                }
                (KeyCode::Char('n' | 'N') | KeyCode::Esc, _) => form.question = None,
                _ => {}
            },
            (Mode::Form(form), KeyCode::Esc) if form.is_mutating() && form.has_input() => {
                form.question = Some(Question::Discard);
            }
            (_, KeyCode::Esc) => self.mode = Mode::Browse,
            (Mode::Form(form), KeyCode::Enter) => {
                let translations = self.languages.current();
                if !form.validate(translations) {
                    return Vec::new();
                }
                if form.is_mutating() && !form.removals(translations).is_empty() {
                    form.question = Some(Question::Remove);
                    return Vec::new();
                }
                let form = form.clone();
                return self.submit_form(form);
            }
            (Mode::Form(form), _) if code == REMOVE => {
                let form = form.clone();
                if let Some(site) = form.site().filter(|site| site.is_removable()) {
                    return self.execute_plan(self.plan_removal(site, &form));
                }
            }
            (Mode::Form(form), _) => form.handle_key(code),
            _ => {}
        }
        Vec::new()
    }

    fn submit_form(&mut self, mut form: Box<Form>) -> Vec<Effect> {
        form.preview.take_if(|_| form.question != Some(Question::Effect));
        (form.error, form.question) = (None, None);
        match form.purpose.clone() {
            Purpose::Site(site) if site.object.is_some() && form.changes().is_empty() => {
                self.mode = Mode::Browse;
                Vec::new()
            }
            Purpose::Site(site) => {
                form.is_saving = true;
                self.mode = Mode::Form(form.clone());
                vec![Effect::Form(Job::Save(site, form))]
            }
            Purpose::Operation(invocation) => self.submit_operation(&invocation, form),
            Purpose::Import(kind) => self.start_import(kind, *form, None),
        }
    }

    fn object_name(&self, site: &SiteForm, form: &Form) -> String {
        format!("{} {}", layout::noun(&site.section.name, self.translations()), site.name(form))
    }

    fn plan_removal(&self, site: &SiteForm, form: &Form) -> Plan {
        let edit = json!({ "op": "delete", "section": site.section.name, "name": site.name(form) });
        let description = self.translations().format("remove {object}", &[("object", self.object_name(site, form))]);
        let request = WriteRequest::send(ops::site_edit(), json!({ "edits": [edit], "base": site.version }));
        Plan::Confirm(UserAction::new(&description, request, Some(rollback(site.version + 1))))
    }

    pub(in crate::console) fn on_form_outcome(
        &mut self,
        outcome: Result<Outcome, Failure>,
        now: Instant,
    ) -> Vec<Effect> {
        let translations = self.languages.current();
        match (outcome, &mut self.mode) {
            (Ok(Outcome::Sections(sections)), _) => self.site_sections = sections.or(self.site_sections.take()),
            (Ok(Outcome::BaseVersion(version)), Mode::Bulk(run)) => run.pin(version),
            (Ok(Outcome::Listed(loaded)), Mode::Browse) => {
                return self.execute_plan(self.plan_objects(&loaded));
            }
            (Ok(Outcome::Candidates(queue, agents)), Mode::Browse) => {
                return self.execute_plan(self.plan_temporary_assignment(queue, agents));
            }
            (Ok(Outcome::Campaigns(all, selected)), Mode::Browse) => {
                return self.execute_plan(self.plan_lead_import(all, selected));
            }
            (Ok(Outcome::Opened(loaded)), Mode::Browse) => {
                self.mode = Mode::Form(Box::new(site::form(&loaded, translations)))
            }
            (Ok(Outcome::History(versions)), Mode::Browse) if versions.first().is_some_and(|first| first.current) => {
                let page = HistoryPage { versions, ..HistoryPage::default() };
                (self.mode, self.help_scroll) = (Mode::Page(Page::History(Box::new(page))), 0);
            }
            (Ok(Outcome::Conflict(latest)), Mode::Form(form)) => {
                site::rebase(form, &latest, translations);
                let text = english("not saved: someone else changed this. Review the values and save again");
                form.error = Some(translations.translate(text).to_owned());
            }
            (Ok(Outcome::Previewed(preview)), Mode::Form(form)) => {
                (form.preview, form.question, form.is_saving) = (Some(preview), Some(Question::Effect), false);
            }
            (Ok(Outcome::Saved(change, invitation)), Mode::Form(form)) => {
                let object = form
                    .site()
                    .map(|site| format!("{} {}", layout::noun(&site.section.name, translations), site.name(form)));
                let description = translations.format("save {object}", &[("object", &object.unwrap_or_default())]);
                self.record_change(&description, &change, now);
                return self.show_credentials(&change, invitation);
            }
            (Ok(Outcome::RolledBack(version, change)), _) => {
                let description = translations.format("roll back to version {n}", &[("n", version)]);
                self.record_change(&description, &change, now);
                return self.show_credentials(&change, None);
            }
            (Ok(Outcome::Invited(link)), _) => {
                return self.show_credentials(&Value::Null, Some(Ok(link)));
            }
            (outcome, Mode::Page(_)) => self.on_page_outcome(outcome),
            (Err(failure), Mode::Form(form)) => form.fail(&failure, translations),
            (Err(failure), _) => {
                return self.execute_plan(Plan::Refuse(failure.summary()));
            }
            // The user has since left the screen that requested this.
            (Ok(_), _) => {}
        }
        Vec::new()
    }

    /// Shows a committed site change on the status line, with its undo.
    fn record_change(&mut self, description: &str, change: &Value, now: Instant) {
        let version = change["version"].as_u64().filter(|_| change["dry_run"] == false);
        // Store the request without its body, which may contain secrets; it is never sent again.
        let request = WriteRequest::send(ops::site_edit(), Value::Null);
        let action = UserAction::new(description.trim_end(), request, version.map(rollback));
        self.show_result(action, Ok(()), now);
        self.model.scheduler.invalidate(&[]);
    }

    fn plan_objects(&self, loaded: &SiteObjects) -> Plan {
        let (translations, section) = (self.translations(), &loaded.section);
        let width = loaded.objects.iter().map(|object| text::width(&object.name)).max().unwrap_or(0);
        let keys = loaded.keys.iter().filter(|key| !site::is_secret(&key.name) && !key.kind.contains("table"));
        let objects = loaded.objects.iter().map(|object| {
            let values = keys.clone().filter_map(|key| {
                Some(format!("{}: {}", label(&key.name), setting_text(object.values.get(&key.name)?)))
            });
            let summary = values.take(3).collect::<Vec<_>>().join("  ");
            prompt_choice(&object.name, &format!("{}  {summary}", text::fit(&object.name, width)))
        });
        let new = section.can_add.then(|| prompt_choice("", translations.translate("+ new")));
        choice_prompt(
            layout::title(&section.name, translations),
            Choice::Object(section.name.clone()),
            objects.chain(new).collect(),
        )
    }

    fn show_credentials(&mut self, change: &Value, invitation: Option<Result<String, Failure>>) -> Vec<Effect> {
        let translations = self.translations();
        let (mut lines, mut effects) = (Vec::new(), Vec::new());
        match invitation {
            Some(Ok(link)) => {
                let send = translations.translate("Send this invitation link to the agent:");
                let copied = translations.translate("Copied to the clipboard, if your terminal allows it.");
                lines.extend([send, link.as_str(), copied].map(str::to_owned));
                effects.push(Effect::Copy(link));
            }
            Some(Err(failure)) => lines.push(translations.format(
                "Agent saved, but not invited: {why}. Press I on the agent to retry.",
                &[("why", &failure.summary())],
            )),
            None => {}
        }
        for secret in change["generated"].as_array().into_iter().flatten() {
            let values = ["extension", "password"].map(|key| (key, secret[key].as_str().unwrap_or_default()));
            lines.push(translations.format("SIP password of {extension}, shown only once: {password}", &values));
        }
        lines.extend(change["warnings"].as_array().into_iter().flatten().map(setting_text));
        self.mode = if lines.is_empty() { Mode::Browse } else { Mode::Credentials(lines) };
        effects
    }
}

fn choice_prompt(text: String, choice: Choice, items: Vec<PromptChoice>) -> Plan {
    Plan::Prompt(InputPrompt::choice(text, PromptPurpose::Config(choice), items))
}

/// Builds a request that rolls back `version`. It fails if there is a later version, which would otherwise be lost too.
fn rollback(version: u64) -> WriteRequest {
    WriteRequest::send(ops::site_rollback(), json!({ "base": version }))
}
