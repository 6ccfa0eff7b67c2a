//! Actions on cases, campaigns, tasks and their customers.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strowger_api::{Case, Timestamp, ops};

use super::{Plan, UserAction, WriteRequest, prompt_choice};
use crate::console::app::App;
use crate::console::i18n::english;
use crate::console::keys::Verb;
use crate::console::model::Topic;
use crate::console::prompt::{CustomerAction, InputPrompt, PromptChoice, PromptPurpose};
use crate::console::target::{Target, TargetKind};
use crate::console::views::{agent_label, owner_label, target_name};
use crate::text;

/// Builds an action that edits a case.
fn edit_case(description: &str, id: &str, request: Value, undo: Option<Value>) -> UserAction {
    let undo = undo.map(|request| WriteRequest::send(ops::case_edit(id), request));
    UserAction::new(description, WriteRequest::send(ops::case_edit(id), request), undo)
}

impl App {
    pub(super) fn plan_for_case(&self, verb: Verb, target: &Target) -> Plan {
        let translations = self.translations();
        let name = target_name(&self.model, target);
        let format = |text: &str| translations.format(text, &[("case", &name)]);
        let Some(case) = self.model.find_case(&target.id) else {
            return self.plan_load_details(target);
        };
        let id = target.id.clone();
        let is_closed = case.state == "closed";
        let choose =
            |text, action, items| Plan::Prompt(InputPrompt::choice(text, PromptPurpose::Customer(action), items));
        let prompt = |text, action| Plan::Prompt(InputPrompt::free_text(text, PromptPurpose::Customer(action)));
        match verb {
            Verb::Dial => self.plan_dial(&name, case.call_back_to.clone(), None),
            Verb::AddToCampaign => self.plan_add_to_campaign(target),
            Verb::Assign => choose(format("assign {case} to whom?"), CustomerAction::Assign(id), self.owners()),
            Verb::Note => prompt(format("note for {case}"), CustomerAction::Note(id)),
            Verb::Advance => self.plan_advance(case, &name),
            Verb::Reschedule if case.call_back_at.is_some() && !is_closed => {
                let items = [
                    prompt_choice("call", translations.translate("callback time")),
                    prompt_choice("close", translations.translate("case due date")),
                ];
                let text = format("reschedule which date of {case}?");
                choose(text, CustomerAction::ChooseDate(id), items.to_vec())
            }
            Verb::Reschedule => self.plan_due_date(&id, &name),
            Verb::Resolve if is_closed => Plan::Refuse(format("{case} is already closed")),
            Verb::Resolve => {
                let text = format("resolution note for {case} (Enter closes the case)");
                prompt(text, CustomerAction::Close(id))
            }
            Verb::Reopen if !is_closed => Plan::Refuse(format("{case} is already open")),
            Verb::Reopen => {
                let (request, undo) = (json!({"state": "open"}), json!({"state": "closed"}));
                let description = format("reopen {case}");
                Plan::Run(edit_case(&description, &id, request, Some(undo)))
            }
            _ => self.refuse_unavailable(),
        }
    }

    /// Prompts for a case's new due date.
    fn plan_due_date(&self, id: &str, name: &str) -> Plan {
        let text = self.translations().format("new due date for {case}, e.g. 3 days or 2026-11-27", &[("case", name)]);
        let purpose = PromptPurpose::Customer(CustomerAction::DueDate(id.to_owned()));
        Plan::Prompt(InputPrompt::free_text(text, purpose))
    }

    /// Prompts for a new time for a task's call or a case's callback.
    pub(super) fn plan_reschedule(&self, target: &Target, purpose: CustomerAction) -> Plan {
        let format = self.formatter("who", target);
        let text = format("when to call {who}? E.g. now or 2026-11-27 10:00");
        Plan::Prompt(InputPrompt::free_text(text, PromptPurpose::Customer(purpose)))
    }

    /// Prompts for a case's next step, listing the following step first.
    fn plan_advance(&self, case: &Case, name: &str) -> Plan {
        let translations = self.translations();
        let format = |text: &str| translations.format(text, &[("case", name)]);
        let mut kinds = self.model.case_kinds.iter();
        let kind = kinds.find(|kind| kind.name == case.kind);
        if kind.is_none() && !self.model.scheduler.is_loaded(Topic::CaseKinds) {
            return self.plan_load_details(&Target::new(TargetKind::Case, &case.id));
        }
        let steps = kind.map_or(&[][..], |kind| &kind.steps[..]);
        let index = steps.iter().position(|step| Some(&step.title) == case.step.as_ref());
        let (before, after) = steps.split_at(index.map_or(0, |index| index + 1));
        if after.is_empty() {
            return Plan::Refuse(format("{case} has no next step: press x to close it"));
        }
        // Omit the current step, which is the last of `before`.
        let before = before.split_last().map_or(&[][..], |(_, before)| before);
        let steps = after.iter().chain(before);
        let items = steps.map(|step| prompt_choice(&step.title, &step.title)).collect();
        let purpose = PromptPurpose::Customer(CustomerAction::Advance(case.id.to_string()));
        let text = format("next step for {case}");
        Plan::Prompt(InputPrompt::choice(text, purpose, items))
    }

    /// Agents, teams and queues as owners of a case.
    fn owners(&self) -> Vec<PromptChoice> {
        let model = &self.model;
        let agents = model.agents.iter().map(|agent| {
            let label = agent_label(agent.name.as_deref(), &agent.id);
            prompt_choice(&format!("agent:{}", agent.id), &label)
        });
        let teams = model.agents.iter().filter_map(|agent| agent.team.as_ref());
        let teams: BTreeSet<String> = teams.map(|team| format!("team:{team}")).collect();
        let queues = model.dashboard.queues.iter();
        let queues = queues.map(|queue| format!("queue:{}", queue.name));
        let others = teams.into_iter().chain(queues).map(|owner| {
            let label = owner_label(model, self.translations(), &owner);
            prompt_choice(&owner, &label)
        });
        agents.chain(others).collect()
    }

    /// Prompts for the campaign to add a customer, or a case's customer, to.
    pub(super) fn plan_add_to_campaign(&self, target: &Target) -> Plan {
        let (translations, scheduler) = (self.translations(), &self.model.scheduler);
        // A case type may have its own campaign, so the types must be loaded.
        let has_kinds = target.kind != TargetKind::Case || scheduler.is_loaded(Topic::CaseKinds);
        if !has_kinds || !scheduler.is_loaded(Topic::Campaigns) {
            return self.plan_load_details(target);
        }
        let campaigns = self.model.campaigns.iter();
        let campaigns = campaigns.filter(|campaign| campaign.state != "over");
        let items = campaigns
            .map(|campaign| prompt_choice(&campaign.name, text::non_empty(&campaign.title).unwrap_or(&campaign.name)));
        let items: Vec<PromptChoice> = items.collect();
        if items.is_empty() {
            return self.refuse(english("no active campaign"));
        }
        let name = target_name(&self.model, target);
        let text = translations.format("add {who} to which campaign?", &[("who", &name)]);
        let purpose = PromptPurpose::Customer(CustomerAction::AddToCampaign(target.clone()));
        Plan::Prompt(InputPrompt::choice(text, purpose, items))
    }

    pub(super) fn plan_customer_action(&self, customer_action: CustomerAction, answer: &str) -> Plan {
        let answer = answer.trim();
        let id = match &customer_action {
            CustomerAction::AddToCampaign(target) => return self.add_to_campaign(target, answer),
            CustomerAction::TaskTime(id) => return self.reschedule_task(id, answer),
            CustomerAction::Assign(id)
            | CustomerAction::Note(id)
            | CustomerAction::Advance(id)
            | CustomerAction::DueDate(id)
            | CustomerAction::ChooseDate(id)
            | CustomerAction::CallbackTime(id)
            | CustomerAction::Close(id) => id.as_str(),
        };
        let (translations, model) = (self.translations(), &self.model);
        let name = target_name(model, &Target::new(TargetKind::Case, id));
        let format = |text: &str, to: &str| translations.format(text, &[("case", name.as_str()), ("to", to)]);
        let before = model.find_case(id);
        let is_future = |time: &&Timestamp| model.is_future(time);
        let action = match &customer_action {
            CustomerAction::Assign(_) => {
                let to = owner_label(model, translations, answer);
                let owner = before.and_then(|case| case.owner.as_ref());
                let undo = owner.map(|owner| json!({"owner": owner}));
                let description = format("assign {case} to {to}", &to);
                edit_case(&description, id, json!({"owner": answer}), undo)
            }
            CustomerAction::Note(_) | CustomerAction::DueDate(_) | CustomerAction::CallbackTime(_)
                if answer.is_empty() =>
            {
                return self.refuse(english("no text entered"));
            }
            CustomerAction::Note(_) => {
                let description = format("add note to {case}", "");
                edit_case(&description, id, json!({"note": answer}), None)
            }
            CustomerAction::Advance(_) => {
                let step = before.and_then(|case| case.step.as_ref());
                let undo = step.map(|step| json!({"step": step}));
                let description = format("move {case} to step {to}", answer);
                edit_case(&description, id, json!({"step": answer}), undo)
            }
            CustomerAction::ChooseDate(_) if answer == "close" => {
                return self.plan_due_date(id, &name);
            }
            CustomerAction::ChooseDate(_) => {
                let case = Target::new(TargetKind::Case, id);
                return self.plan_reschedule(&case, CustomerAction::CallbackTime(id.to_owned()));
            }
            CustomerAction::CallbackTime(_) => {
                let time = before.and_then(|case| case.call_back_at.as_ref());
                let undo = time.filter(is_future).map(|time| json!({"call_back": time}));
                let description = format("schedule callback for {case}: {to}", answer);
                edit_case(&description, id, json!({"call_back": answer}), undo)
            }
            CustomerAction::DueDate(_) => {
                // A past date cannot be restored.
                let due = before.and_then(|case| case.due_at.as_ref());
                let undo = due.filter(is_future).map(|due| json!({"due": due}));
                let description = format("set due date of {case} to {to}", answer);
                edit_case(&description, id, json!({"due": answer}), undo)
            }
            CustomerAction::Close(_) => {
                let undo = before.map(|case| {
                    let mut undo = json!({"state": case.state});
                    if let Some(time) = case.call_back_at.as_ref().filter(is_future) {
                        undo["call_back"] = json!(time);
                    }
                    undo
                });
                let mut request = json!({"state": "closed"});
                if !answer.is_empty() {
                    request["note"] = json!(answer);
                }
                edit_case(&format("close {case}", ""), id, request, undo)
            }
            CustomerAction::AddToCampaign(_) | CustomerAction::TaskTime(_) => return self.refuse_unavailable(),
        };
        Plan::Run(action)
    }

    /// Reschedules a task's call.
    fn reschedule_task(&self, id: &str, answer: &str) -> Plan {
        if answer.is_empty() {
            return self.refuse(english("no text entered"));
        }
        let name = target_name(&self.model, &Target::new(TargetKind::Task, id));
        let values = [("who", name.as_str()), ("to", answer)];
        let description = self.translations().format("schedule call to {who}: {to}", &values);
        let edit = |due: &str| WriteRequest::send(ops::task_edit(id), json!({"due": due}));
        // A past time cannot be restored.
        let before = self.model.find_task(id).map(|task| &task.due_at);
        let undo = before.filter(|due| self.model.is_future(due));
        Plan::Run(UserAction::new(&description, edit(answer), undo.map(|due| edit(due))))
    }

    fn add_to_campaign(&self, target: &Target, campaign: &str) -> Plan {
        let name = target_name(&self.model, target);
        let values = [("who", name.as_str()), ("campaign", campaign)];
        let description = self.translations().format("add {who} to campaign {campaign}", &values);
        let case = self.model.find_case(&target.id);
        let case = case.filter(|_| target.kind == TargetKind::Case);
        let mut kinds = self.model.case_kinds.iter();
        let kind = kinds.find(|kind| case.is_some_and(|case| case.kind == kind.name));
        if kind.is_some_and(|kind| kind.campaign.as_deref() == Some(campaign)) {
            // Schedule it as the case's callback, which links each call to the case and stops the calls once the case
            // is closed.
            let request = json!({"call_back": "now"});
            // The undo restores any callback time promised earlier.
            let before = case.and_then(|case| case.call_back_at.as_deref());
            let before = before.filter(|time| self.model.is_future(time));
            let undo = json!({"call_back": before.unwrap_or_default()});
            return Plan::Run(edit_case(&description, &target.id, request, Some(undo)));
        }
        let request = match case {
            None => json!({"campaign": campaign, "customer": target.id}),
            Some(case) => {
                // A case without a customer has only a number.
                let number = case.call_back_to.as_ref();
                let number = number.filter(|_| case.customer.is_none());
                let reason = text::non_empty(&case.subject).unwrap_or(&case.title);
                json!({"campaign": campaign, "customer": case.customer, "number": number,
                    "why": reason})
            }
        };
        let write_request = WriteRequest::send(ops::task_add(), request);
        Plan::Run(UserAction::new(&description, write_request, None))
    }

    pub(super) fn plan_for_campaign(&self, verb: Verb, target: &Target) -> Plan {
        let format = self.formatter("campaign", target);
        let pause = WriteRequest::call(ops::campaign_pause(&target.id));
        let resume = WriteRequest::call(ops::campaign_resume(&target.id));
        match verb {
            Verb::PauseDialling => {
                let description = format("pause campaign {campaign}");
                Plan::Run(UserAction::new(&description, pause, Some(resume)))
            }
            Verb::Resume => {
                let description = format("resume campaign {campaign}");
                Plan::Run(UserAction::new(&description, resume, Some(pause)))
            }
            Verb::DryRun => Plan::Show(Target::new(TargetKind::DryRun, &target.id)),
            _ => self.refuse_unavailable(),
        }
    }

    /// Pauses or resumes a lead list.
    pub(super) fn plan_for_lead_list(&self, verb: Verb, target: &Target) -> Plan {
        let Some(list) = self.model.lead_list(&target.id) else {
            return self.refuse_unavailable();
        };
        let set =
            |paused: bool| WriteRequest::send(ops::list_set(&list.campaign, &list.name), json!({"paused": paused}));
        let format = |text: &str| self.translations().format(text, &[("list", &list.name)]);
        let description = match verb {
            Verb::PauseDialling => format("pause list {list}"),
            Verb::Resume => format("resume list {list}"),
            _ => return self.refuse_unavailable(),
        };
        Plan::Run(UserAction::new(&description, set(verb == Verb::PauseDialling), Some(set(list.state == "paused"))))
    }

    pub(super) fn plan_remove_task(&self, target: &Target) -> Plan {
        let format = self.formatter("who", target);
        let request = WriteRequest::call(ops::task_drop(&target.id));
        Plan::Confirm(UserAction::new(&format("remove {who} from the call list"), request, None))
    }
}
