//! Actions on cases, campaigns, tasks and their customers.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strowger_api::{Case, Timestamp, ops};

use super::{Plan, UserAction, WriteRequest, item};
use crate::console::app::App;
use crate::console::ask::{CustomerAction, InputPrompt, PromptChoice, PromptPurpose};
use crate::console::keys::Verb;
use crate::console::model::Topic;
use crate::console::target::{Target, TargetKind};
use crate::console::views::{agent_label, owner_label, target_name};
use crate::console::words::english;
use crate::text;

/// Builds an action that edits a case.
fn change(what: &str, id: &str, wish: Value, back: Option<Value>) -> UserAction {
    let back = back.map(|wish| WriteRequest::send(ops::case_edit(id), wish));
    UserAction::new(what, WriteRequest::send(ops::case_edit(id), wish), back)
}

impl App {
    pub(super) fn plan_for_case(&self, verb: Verb, target: &Target) -> Plan {
        let words = self.translations();
        let who = target_name(&self.model, target);
        let with = |text: &str| words.format(text, &[("case", &who)]);
        let Some(case) = self.model.find_case(&target.id) else {
            return self.plan_to_know(target);
        };
        let id = target.id.clone();
        let is_closed = case.state == "closed";
        let choose = |text, action, items| Plan::Ask(InputPrompt::choice(text, PromptPurpose::Serve(action), items));
        let ask = |text, action| Plan::Ask(InputPrompt::free_text(text, PromptPurpose::Serve(action)));
        match verb {
            Verb::Dial => self.plan_to_dial(&who, case.call_back_to.clone(), None),
            Verb::List => self.plan_add_to_campaign(target),
            Verb::Assign => choose(with("assign {case} to whom?"), CustomerAction::Assign(id), self.owners()),
            Verb::Note => ask(with("note for {case}"), CustomerAction::Note(id)),
            Verb::Advance => self.plan_to_advance(case, &who),
            Verb::Date if case.call_back_at.is_some() && !is_closed => {
                let items =
                    [item("call", words.translate("callback time")), item("close", words.translate("case due date"))];
                let text = with("reschedule which date of {case}?");
                choose(text, CustomerAction::WhichDate(id), items.to_vec())
            }
            Verb::Date => self.plan_to_close_until(&id, &who),
            Verb::Settle if is_closed => Plan::No(with("{case} is already closed")),
            Verb::Settle => {
                let text = with("resolution note for {case} (Enter closes the case)");
                ask(text, CustomerAction::Settle(id))
            }
            Verb::Reopen if !is_closed => Plan::No(with("{case} is already open")),
            Verb::Reopen => {
                let (wish, back) = (json!({"state": "open"}), json!({"state": "closed"}));
                let what = with("reopen {case}");
                Plan::Now(change(&what, &id, wish, Some(back)))
            }
            _ => self.no_plan(),
        }
    }

    /// Prompts for a case's new due date.
    fn plan_to_close_until(&self, id: &str, who: &str) -> Plan {
        let text = self.translations().format("new due date for {case}, e.g. 3 days or 2026-11-27", &[("case", who)]);
        let then = PromptPurpose::Serve(CustomerAction::Date(id.to_owned()));
        Plan::Ask(InputPrompt::free_text(text, then))
    }

    /// Prompts for a new time for a task's call or a case's callback.
    pub(super) fn plan_reschedule(&self, target: &Target, then: CustomerAction) -> Plan {
        let with = self.formatter("who", target);
        let text = with("when to call {who}? E.g. now or 2026-11-27 10:00");
        Plan::Ask(InputPrompt::free_text(text, PromptPurpose::Serve(then)))
    }

    /// Prompts for a case's next step, listing the following step first.
    fn plan_to_advance(&self, case: &Case, who: &str) -> Plan {
        let words = self.translations();
        let with = |text: &str| words.format(text, &[("case", who)]);
        let mut kinds = self.model.case_kinds.iter();
        let kind = kinds.find(|kind| kind.name == case.kind);
        if kind.is_none() && !self.model.books.is_loaded(Topic::CaseKinds) {
            return self.plan_to_know(&Target::new(TargetKind::Case, &case.id));
        }
        let steps = kind.map_or(&[][..], |kind| &kind.steps[..]);
        let place = steps.iter().position(|step| Some(&step.title) == case.step.as_ref());
        let (before, after) = steps.split_at(place.map_or(0, |place| place + 1));
        if after.is_empty() {
            return Plan::No(with("{case} has no next step: press x to close it"));
        }
        // Omit the current step, which is the last of `before`.
        let before = before.split_last().map_or(&[][..], |(_, before)| before);
        let steps = after.iter().chain(before);
        let items = steps.map(|step| item(&step.title, &step.title)).collect();
        let then = PromptPurpose::Serve(CustomerAction::Advance(case.id.to_string()));
        let text = with("next step for {case}");
        Plan::Ask(InputPrompt::choice(text, then, items))
    }

    /// Agents, teams and queues as owners of a case.
    fn owners(&self) -> Vec<PromptChoice> {
        let model = &self.model;
        let agents = model.agents.iter().map(|agent| {
            let label = agent_label(agent.name.as_deref(), &agent.id);
            item(&format!("agent:{}", agent.id), &label)
        });
        let teams = model.agents.iter().filter_map(|agent| agent.team.as_ref());
        let teams: BTreeSet<String> = teams.map(|team| format!("team:{team}")).collect();
        let queues = model.board.queues.iter();
        let queues = queues.map(|queue| format!("queue:{}", queue.name));
        let others = teams.into_iter().chain(queues).map(|owner| {
            let label = owner_label(model, self.translations(), &owner);
            item(&owner, &label)
        });
        agents.chain(others).collect()
    }

    /// Prompts for the campaign to add a customer, or a case's customer, to.
    pub(super) fn plan_add_to_campaign(&self, target: &Target) -> Plan {
        let (words, books) = (self.translations(), &self.model.books);
        // A case type may have its own campaign, so the types must be loaded.
        let is_known = target.kind != TargetKind::Case || books.is_loaded(Topic::CaseKinds);
        if !is_known || !books.is_loaded(Topic::Campaigns) {
            return self.plan_to_know(target);
        }
        let campaigns = self.model.campaigns.iter();
        let campaigns = campaigns.filter(|campaign| campaign.state != "over");
        let items =
            campaigns.map(|campaign| item(&campaign.name, text::non_empty(&campaign.title).unwrap_or(&campaign.name)));
        let items: Vec<PromptChoice> = items.collect();
        if items.is_empty() {
            return self.refuse(english("no active campaign"));
        }
        let who = target_name(&self.model, target);
        let text = words.format("add {who} to which campaign?", &[("who", &who)]);
        let then = PromptPurpose::Serve(CustomerAction::List(target.clone()));
        Plan::Ask(InputPrompt::choice(text, then, items))
    }

    pub(super) fn plan_customer_action(&self, service: CustomerAction, answer: &str) -> Plan {
        let answer = answer.trim();
        let id = match &service {
            CustomerAction::List(target) => return self.put_on_list(target, answer),
            CustomerAction::TaskTime(id) => return self.call_task_at(id, answer),
            CustomerAction::Assign(id)
            | CustomerAction::Note(id)
            | CustomerAction::Advance(id)
            | CustomerAction::Date(id)
            | CustomerAction::WhichDate(id)
            | CustomerAction::CallTime(id)
            | CustomerAction::Settle(id) => id.as_str(),
        };
        let (words, model) = (self.translations(), &self.model);
        let who = target_name(model, &Target::new(TargetKind::Case, id));
        let with = |text: &str, to: &str| words.format(text, &[("case", who.as_str()), ("to", to)]);
        let before = model.find_case(id);
        let is_ahead = |time: &&Timestamp| model.is_future(time);
        let deed = match &service {
            CustomerAction::Assign(_) => {
                let to = owner_label(model, words, answer);
                let owner = before.and_then(|case| case.owner.as_ref());
                let back = owner.map(|owner| json!({"owner": owner}));
                let what = with("assign {case} to {to}", &to);
                change(&what, id, json!({"owner": answer}), back)
            }
            CustomerAction::Note(_) | CustomerAction::Date(_) | CustomerAction::CallTime(_) if answer.is_empty() => {
                return self.refuse(english("no text entered"));
            }
            CustomerAction::Note(_) => {
                let what = with("add note to {case}", "");
                change(&what, id, json!({"note": answer}), None)
            }
            CustomerAction::Advance(_) => {
                let step = before.and_then(|case| case.step.as_ref());
                let back = step.map(|step| json!({"step": step}));
                let what = with("move {case} to step {to}", answer);
                change(&what, id, json!({"step": answer}), back)
            }
            CustomerAction::WhichDate(_) if answer == "close" => {
                return self.plan_to_close_until(id, &who);
            }
            CustomerAction::WhichDate(_) => {
                let case = Target::new(TargetKind::Case, id);
                return self.plan_reschedule(&case, CustomerAction::CallTime(id.to_owned()));
            }
            CustomerAction::CallTime(_) => {
                let time = before.and_then(|case| case.call_back_at.as_ref());
                let back = time.filter(is_ahead).map(|time| json!({"call_back": time}));
                let what = with("schedule callback for {case}: {to}", answer);
                change(&what, id, json!({"call_back": answer}), back)
            }
            CustomerAction::Date(_) => {
                // A past date cannot be restored.
                let due = before.and_then(|case| case.due_at.as_ref());
                let back = due.filter(is_ahead).map(|due| json!({"due": due}));
                let what = with("set due date of {case} to {to}", answer);
                change(&what, id, json!({"due": answer}), back)
            }
            CustomerAction::Settle(_) => {
                let back = before.map(|case| {
                    let mut back = json!({"state": case.state});
                    if let Some(time) = case.call_back_at.as_ref().filter(is_ahead) {
                        back["call_back"] = json!(time);
                    }
                    back
                });
                let mut wish = json!({"state": "closed"});
                if !answer.is_empty() {
                    wish["note"] = json!(answer);
                }
                change(&with("close {case}", ""), id, wish, back)
            }
            CustomerAction::List(_) | CustomerAction::TaskTime(_) => return self.no_plan(),
        };
        Plan::Now(deed)
    }

    /// Reschedules a task's call.
    fn call_task_at(&self, id: &str, answer: &str) -> Plan {
        if answer.is_empty() {
            return self.refuse(english("no text entered"));
        }
        let who = target_name(&self.model, &Target::new(TargetKind::Task, id));
        let values = [("who", who.as_str()), ("to", answer)];
        let what = self.translations().format("schedule call to {who}: {to}", &values);
        let edit = |due: &str| WriteRequest::send(ops::task_edit(id), json!({"due": due}));
        // A past time cannot be restored.
        let before = self.model.find_task(id).map(|task| &task.due_at);
        let back = before.filter(|due| self.model.is_future(due));
        Plan::Now(UserAction::new(&what, edit(answer), back.map(|due| edit(due))))
    }

    fn put_on_list(&self, target: &Target, campaign: &str) -> Plan {
        let who = target_name(&self.model, target);
        let values = [("who", who.as_str()), ("campaign", campaign)];
        let what = self.translations().format("add {who} to campaign {campaign}", &values);
        let case = self.model.find_case(&target.id);
        let case = case.filter(|_| target.kind == TargetKind::Case);
        let mut kinds = self.model.case_kinds.iter();
        let kind = kinds.find(|kind| case.is_some_and(|case| case.kind == kind.name));
        if kind.is_some_and(|kind| kind.campaign.as_deref() == Some(campaign)) {
            // Going through the case links each call to it, and stops the calls once it is closed.
            let wish = json!({"call_back": "now"});
            // The undo restores any callback time promised earlier.
            let before = case.and_then(|case| case.call_back_at.as_deref());
            let before = before.filter(|time| self.model.is_future(time));
            let back = json!({"call_back": before.unwrap_or_default()});
            return Plan::Now(change(&what, &target.id, wish, Some(back)));
        }
        let wish = match case {
            None => json!({"campaign": campaign, "customer": target.id}),
            Some(case) => {
                // A case without a customer has only a number.
                let number = case.call_back_to.as_ref();
                let number = number.filter(|_| case.customer.is_none());
                let why = text::non_empty(&case.subject).unwrap_or(&case.title);
                json!({"campaign": campaign, "customer": case.customer, "number": number,
                    "why": why})
            }
        };
        let order = WriteRequest::send(ops::task_add(), wish);
        Plan::Now(UserAction::new(&what, order, None))
    }

    pub(super) fn plan_for_campaign(&self, verb: Verb, target: &Target) -> Plan {
        let with = self.formatter("campaign", target);
        let pause = WriteRequest::call(ops::campaign_pause(&target.id));
        let resume = WriteRequest::call(ops::campaign_resume(&target.id));
        match verb {
            Verb::Halt => {
                let what = with("pause campaign {campaign}");
                Plan::Now(UserAction::new(&what, pause, Some(resume)))
            }
            Verb::Resume => {
                let what = with("resume campaign {campaign}");
                Plan::Now(UserAction::new(&what, resume, Some(pause)))
            }
            Verb::DryRun => Plan::Show(Target::new(TargetKind::Trial, &target.id)),
            _ => self.no_plan(),
        }
    }

    /// Pauses or resumes a lead list.
    pub(super) fn plan_for_lead_list(&self, verb: Verb, target: &Target) -> Plan {
        let Some(list) = self.model.lead_list(&target.id) else {
            return self.no_plan();
        };
        let set =
            |paused: bool| WriteRequest::send(ops::list_set(&list.campaign, &list.name), json!({"paused": paused}));
        let with = |text: &str| self.translations().format(text, &[("list", &list.name)]);
        let what = match verb {
            Verb::Halt => with("pause list {list}"),
            Verb::Resume => with("resume list {list}"),
            _ => return self.no_plan(),
        };
        Plan::Now(UserAction::new(&what, set(verb == Verb::Halt), Some(set(list.state == "paused"))))
    }

    pub(super) fn plan_drop_task(&self, target: &Target) -> Plan {
        let with = self.formatter("who", target);
        let order = WriteRequest::call(ops::task_drop(&target.id));
        Plan::Sure(UserAction::new(&with("remove {who} from the call list"), order, None))
    }
}
