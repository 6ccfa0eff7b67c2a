//! Actions on the selected row. Each is planned first: a harmless, reversible action runs immediately, and any other
//! asks for confirmation.

mod agent;
mod alarm;
pub mod bulk;
mod caller;
pub mod config;
mod conversation;
mod hours;
pub mod menu;
mod page;
mod recording;
mod resource;
mod service;
mod team;

use std::time::Instant;

use serde_json::{Value, json};
use strowger_api::ops::{self, Request};
use strowger_api::{Action, Agent};

use super::app::{App, Effect, Mode};
use super::ask::{CustomerAction, InputPrompt, PhoneAction, PromptChoice, PromptInputMode, PromptPurpose, PromptReply};
use super::keys::{ConsoleKeyAction, Verb};
use super::resource::invocation::{Invocation, OperationRequest};
use super::target::{Target, TargetKind};
use super::views::{agent_label, breadcrumb, target_name};
use super::words::english;
use crate::error::Failure;
use crate::text;

/// The highest priority; the server clamps it to its maximum.
const FIRST: i64 = i64::MAX;

#[derive(Clone, Debug, PartialEq)]
pub enum WriteRequest {
    Command(Action),
    /// Method, target and body of any other request.
    Request(&'static str, String, Value),
    /// A generic action, whose response is shown.
    Operation(Box<OperationRequest>),
}

impl WriteRequest {
    fn send<R, B>(request: Request<R, B>, body: Value) -> Self {
        Self::Request(request.method(), request.to_string(), body)
    }

    fn call<R>(request: Request<R>) -> Self {
        Self::send(request, json!({}))
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct UserAction {
    /// Translated description.
    pub what: String,
    pub order: WriteRequest,
    /// The request that reverses it, if any.
    pub back: Option<WriteRequest>,
}

impl UserAction {
    fn new(what: &str, order: WriteRequest, back: Option<WriteRequest>) -> Self {
        let what = text::sanitise(what).into_owned();
        Self { what, order, back }
    }
}

/// The effect of a key.
pub(super) enum Plan {
    /// Run immediately.
    Now(UserAction),
    /// Run after confirmation.
    Sure(UserAction),
    /// Preview a bulk action.
    Bulk(Box<bulk::BulkRun>),
    /// Prompt for input first.
    Ask(InputPrompt),
    /// Start a generic action.
    Invoke(Box<Invocation>),
    /// Open this target.
    Show(Target),
    /// Open this form.
    Fill(Box<super::form::Form>),
    /// Run a form's background job.
    Form(super::form::job::Job),
    /// Create a link to this call's recording.
    Link(String),
    /// Refuse, with this reason.
    No(String),
}

impl Plan {
    fn confirm_if(needs_confirmation: bool, action: UserAction) -> Self {
        if needs_confirmation { Self::Sure(action) } else { Self::Now(action) }
    }
}

fn deed(what: String, action: Action, back: Option<Action>) -> UserAction {
    let back = back.map(WriteRequest::Command);
    UserAction::new(&what, WriteRequest::Command(action), back)
}

/// Whether a command needs confirmation even as an undo.
fn is_harmful(order: &WriteRequest) -> bool {
    matches!(
        order,
        WriteRequest::Command(
            Action::AgentSignOut { .. } | Action::NodeDrain { .. } | Action::TrunkUse { on: false, .. }
        )
    )
}

impl App {
    /// Handles a key action that needs a target or user input.
    pub(super) fn plan_for(&mut self, act: ConsoleKeyAction, now: Instant) -> Vec<Effect> {
        let plan = match act {
            ConsoleKeyAction::Command => Plan::Ask(self.palette(now)),
            ConsoleKeyAction::Team => self.plan_team_filter(),
            ConsoleKeyAction::Phone => Plan::Ask(self.phone_question(None)),
            ConsoleKeyAction::New if self.listing().is_some() => self.plan_new_resource(),
            ConsoleKeyAction::New => self.plan_new(),
            ConsoleKeyAction::Import => self.plan_import(self.intended_target(now)),
            ConsoleKeyAction::Settings => self.plan_sections(config::Choice::Section),
            ConsoleKeyAction::Menu => self.plan_action_menu(now),
            ConsoleKeyAction::Do(verb) => match self.intended_target(now) {
                Some(target)
                    if matches!(
                        (verb, target.kind),
                        (_, TargetKind::Resource) | (Verb::Edit, TargetKind::Customer)
                    ) =>
                {
                    self.plan_for_resource(verb, &target)
                }
                Some(target) if verb == Verb::NightMode => self.plan_night_mode(&target, now),
                Some(target) if verb == Verb::Move => self.plan_move_prompt(&target),
                Some(target) if self.is_bulk(verb, target.kind) => self.plan_marked(verb, None),
                Some(target) => self.plan(verb, &target),
                None => return Vec::new(),
            },
            _ => return Vec::new(),
        };
        self.follow(plan)
    }

    fn follow(&mut self, plan: Plan) -> Vec<Effect> {
        self.mode = Mode::Browse;
        match plan {
            Plan::Now(deed) => return vec![Effect::Do(Box::new(deed))],
            Plan::Sure(deed) => self.mode = Mode::Confirm(Box::new(deed)),
            Plan::Bulk(run) => return self.preview_bulk(run),
            Plan::Ask(question) => self.mode = Mode::Ask(question),
            Plan::Fill(form) => self.mode = Mode::Form(form),
            Plan::Form(job) => return vec![Effect::Form(job)],
            Plan::Invoke(invocation) => return self.invoke(*invocation),
            Plan::Show(target) => self.open_page(target),
            Plan::Link(call) => return vec![Effect::Link(call)],
            Plan::No(text) => self.show_error(text::sanitise(&text).into_owned()),
        }
        Vec::new()
    }

    /// Handles the result of a key press in a prompt.
    pub(super) fn on_reply(&mut self, reply: PromptReply, now: Instant) -> Vec<Effect> {
        let (answer, place) = match reply {
            PromptReply::NotYet => return Vec::new(),
            PromptReply::Nothing => {
                self.mode = Mode::Browse;
                return Vec::new();
            }
            PromptReply::Given(answer, place) => (answer, place),
        };
        let Mode::Ask(question) = std::mem::replace(&mut self.mode, Mode::Browse) else {
            return Vec::new();
        };
        match question.then {
            PromptPurpose::Command(acts) => {
                let act = place.and_then(|place| acts.into_iter().nth(place));
                act.map_or_else(Vec::new, |act| self.run_menu_command(act, now))
            }
            PromptPurpose::Phone(wanted) => {
                self.phone = Some(answer).filter(|answer| !answer.is_empty());
                wanted.map_or_else(Vec::new, |wanted| self.follow(self.at_phone(wanted)))
            }
            PromptPurpose::Time(view) => {
                self.go_to_time(view, &answer);
                Vec::new()
            }
            PromptPurpose::Team => {
                self.show_team(&answer);
                Vec::new()
            }
            then => self.follow(self.answered(then, answer)),
        }
    }

    pub(super) fn undo(&mut self, now: Instant) -> Vec<Effect> {
        if let Some(run) = self.marks.undo.clone() {
            return self.follow(Plan::Bulk(run));
        }
        // Confirm an undo once the action has left the status line.
        let is_forgotten = self.recent_action(now).is_none();
        let last = self.last.take();
        let back = last.as_ref().and_then(|last| last.back.clone());
        let (Some(last), Some(back)) = (last, back) else {
            return self.follow(self.refuse(english("nothing to undo")));
        };
        let values = [("deed", last.what.as_str())];
        let what = self.translations().format("undo: {deed}", &values);
        let is_harmful = is_harmful(&back) || is_forgotten;
        let undoing = UserAction::new(&what, back, None);
        if is_harmful {
            // Keep it undoable in case the user declines.
            self.last = Some(last);
            return self.follow(Plan::Sure(undoing));
        }
        self.follow(Plan::Now(undoing))
    }

    pub(super) fn show_result(&mut self, deed: UserAction, outcome: Result<(), Failure>, now: Instant) {
        match outcome {
            Ok(()) => (self.last, self.done_at, self.marks.undo) = (Some(deed), Some(now), None),
            Err(failure) => self.show_error(format!("{}: {}", deed.what, failure.summary())),
        }
    }

    fn plan(&self, verb: Verb, target: &Target) -> Plan {
        match target.kind {
            _ if verb == Verb::Acknowledge => self.plan_to_acknowledge(target),
            _ if matches!(verb, Verb::Edit | Verb::Lend | Verb::Invite) => self.plan_config(verb, target),
            TargetKind::Agent => self.plan_for_agent(verb, target),
            TargetKind::Call => self.plan_for_call(verb, target),
            TargetKind::Customer if verb == Verb::List => self.plan_add_to_campaign(target),
            TargetKind::Unreached | TargetKind::Customer | TargetKind::Callback => self.plan_for_customer(verb, target),
            TargetKind::Talk if verb == Verb::Hear => self.at_phone(PhoneAction::Recording(target.id.clone())),
            TargetKind::Talk if verb == Verb::Mark => self.plan_rating_prompt(target),
            TargetKind::Talk if verb == Verb::Link => Plan::Link(target.id.clone()),
            TargetKind::Talk if verb == Verb::Review => self.plan_review(target),
            TargetKind::Review => Plan::Link(target.id.clone()),
            TargetKind::Case => self.plan_for_case(verb, target),
            TargetKind::Campaign => self.plan_for_campaign(verb, target),
            TargetKind::LeadList => self.plan_for_lead_list(verb, target),
            TargetKind::Task if verb == Verb::Drop => self.plan_drop_task(target),
            TargetKind::Task if verb == Verb::Date => {
                self.plan_reschedule(target, CustomerAction::TaskTime(target.id.clone()))
            }
            TargetKind::Message => self.plan_for_message(verb, &target.id),
            TargetKind::Phone | TargetKind::Node | TargetKind::Trunk | TargetKind::Hours => {
                self.plan_for_machine(verb, target)
            }
            TargetKind::Conversation | TargetKind::MessageProblem => self.plan_for_conversation(verb, target),
            TargetKind::Resource
            | TargetKind::Channel
            | TargetKind::Alarm
            | TargetKind::Queue
            | TargetKind::Mailbox
            | TargetKind::Talk
            | TargetKind::Past
            | TargetKind::Ladder
            | TargetKind::Talks
            | TargetKind::Cases
            | TargetKind::Tasks
            | TargetKind::Task
            | TargetKind::Trial
            | TargetKind::Step
            | TargetKind::Segment
            | TargetKind::Document
            | TargetKind::List => self.no_plan(),
        }
    }

    fn refuse(&self, why: &str) -> Plan {
        Plan::No(self.translations().translate(why).to_owned())
    }

    /// Returns a closure that translates a text and substitutes the target's name for `{placeholder}`.
    fn formatter(&self, placeholder: &'static str, target: &Target) -> impl Fn(&str) -> String {
        let name = target_name(&self.model, target);
        move |text| self.translations().format(text, &[(placeholder, &name)])
    }

    fn no_plan(&self) -> Plan {
        self.refuse(english("action not available here"))
    }

    fn plan_for_call(&self, verb: Verb, target: &Target) -> Plan {
        let (call, with) = (target.id.clone(), self.formatter("call", target));
        match verb {
            Verb::First => {
                let waits = self.model.board.callers.iter().find(|one| one.call == call);
                let known = self.model.call(&call).and_then(|one| one.priority);
                let weight = waits.map(|one| one.priority).or(known);
                let back = weight.map(|weight| Action::CallPrioritize { call: call.clone(), weight });
                let what = with("prioritise {call}");
                Plan::Now(deed(what, Action::CallPrioritize { call, weight: FIRST }, back))
            }
            Verb::Prefer => {
                let text = with("reserve {call} for which agent?");
                let items = self.agents(|one| one.state != "signed_out", |one| one.id.clone());
                Plan::Ask(InputPrompt::choice(text, PromptPurpose::Prefer(call), items))
            }
            Verb::HangUp => Plan::Sure(deed(with("hang up {call}"), Action::CallHangup { call }, None)),
            Verb::Listen | Verb::Whisper | Verb::Barge | Verb::TakeOver => {
                let mode = match verb {
                    Verb::Whisper => "whisper",
                    Verb::Barge => "join",
                    Verb::TakeOver => "take_over",
                    _ => "listen",
                };
                self.at_phone(PhoneAction::Listen { call, mode })
            }
            Verb::Hear => self.at_phone(PhoneAction::Recording(call)),
            Verb::Link => Plan::Link(call),
            Verb::PassOn | Verb::AskFirst => {
                let consult = verb == Verb::AskFirst;
                let text = if consult {
                    with("consult on {call}: which number?")
                } else {
                    with("transfer {call} to which number?")
                };
                let items = self.agents(|one| one.state == "ready", extension_of);
                let then = PromptPurpose::PassOn { call, consult };
                Plan::Ask(InputPrompt::new(text, then, items, PromptInputMode::Number))
            }
            Verb::Connect => {
                let what = with("complete transfer of {call}");
                Plan::Sure(deed(what, Action::CallComplete { call }, None))
            }
            Verb::TakeBack => {
                let what = with("retrieve held party in {call}");
                Plan::Now(deed(what, Action::CallReconnect { call }, None))
            }
            Verb::JoinAll => {
                let (to, by) = (None, None);
                let what = with("merge {call} into a conference");
                Plan::Sure(deed(what, Action::CallJoin { call, to, by }, None))
            }
            Verb::Park => {
                let (place, by) = (None, None);
                Plan::Sure(deed(with("park {call}"), Action::CallPark { call, place, by }, None))
            }
            Verb::Record => {
                let known = self.model.call(&call);
                let is_on = known.is_some_and(|one| one.recording.as_deref() == Some("on"));
                let what = if is_on { with("pause recording of {call}") } else { with("record {call}") };
                let record = |on| Action::CallRecord { call: call.clone(), on };
                Plan::Now(deed(what, record(!is_on), Some(record(is_on))))
            }
            _ => self.no_plan(),
        }
    }

    /// Plans an action on the user's phone, prompting for the extension the first time.
    fn at_phone(&self, wanted: PhoneAction) -> Plan {
        let words = self.translations();
        let Some(at) = self.phone.clone() else {
            return Plan::Ask(self.phone_question(Some(wanted)));
        };
        let name = |kind, id: &str| target_name(&self.model, &Target::new(kind, id));
        match wanted {
            PhoneAction::Listen { call, mode } => {
                let text = match mode {
                    "whisper" => english("whisper on {call} from {at}"),
                    "join" => english("barge into {call} from {at}"),
                    "take_over" => english("take over {call} from extension {at}"),
                    _ => english("listen to {call} from {at}"),
                };
                let who = name(TargetKind::Call, &call);
                let what = words.format(text, &[("at", at.as_str()), ("call", who.as_str())]);
                let action = Action::CallListen { call, at, mode: Some(mode.to_owned()), whisper_to: None };
                // The customer will hear the supervisor, and a takeover drops the agent.
                let is_heard = matches!(mode, "join" | "take_over");
                Plan::confirm_if(is_heard, deed(what, action, None))
            }
            PhoneAction::Recording(call) => {
                let who = name(TargetKind::Call, &call);
                let what =
                    words.format("play recording of {call} on {at}", &[("call", who.as_str()), ("at", at.as_str())]);
                Plan::Now(play(what, ops::recording_play(&call), &at))
            }
            PhoneAction::Message(id) => {
                let who = breadcrumb(&self.model, words, &Target::new(TargetKind::Message, &id));
                let what = words.format("play {message} on {at}", &[("message", who.as_str()), ("at", at.as_str())]);
                Plan::Now(play(what, ops::mailbox_play(&id), &at))
            }
        }
    }

    fn phone_question(&self, wanted: Option<PhoneAction>) -> InputPrompt {
        let text = self.translations().translate("what is your extension?").to_owned();
        InputPrompt::free_text(text, PromptPurpose::Phone(wanted))
    }

    fn plan_for_customer(&self, verb: Verb, target: &Target) -> Plan {
        let words = self.translations();
        let who = target_name(&self.model, target);
        let with = |text: &str| words.format(text, &[("who", &who)]);
        let id = target.id.clone();
        match (target.kind, verb) {
            (TargetKind::Callback, Verb::Cancel) => {
                let action = Action::CallbackCancel { callback: id };
                Plan::Sure(deed(with("cancel callback to {who}"), action, None))
            }
            (TargetKind::Unreached, Verb::CallBack) => {
                if let Some(no) = self.check_callback(&id, &who) {
                    return no;
                }
                let back = Action::CallbackCancel { callback: id.clone() };
                let action = Action::CallbackTake { caller: id };
                let what = with("queue a callback to {who}");
                Plan::Now(deed(what, action, Some(back)))
            }
            (TargetKind::Customer, Verb::Dial) if self.model.customer(&id).is_none() => self.plan_to_know(target),
            (kind, Verb::Dial) => {
                let unreached = self.model.unreached.iter().find(|one| one.id == id);
                let to = match kind {
                    TargetKind::Unreached => unreached.and_then(|one| one.dial.clone()),
                    _ => self.number_of_customer(&id),
                };
                let queue = unreached.map(|one| one.queue.as_str());
                self.plan_to_dial(&who, to, queue)
            }
            _ => self.no_plan(),
        }
    }

    /// Prompts for the extension to dial out from, offering ready agents who serve `queue`, if given.
    fn plan_to_dial(&self, who: &str, to: Option<String>, queue: Option<&str>) -> Plan {
        let with = |text: &str| self.translations().format(text, &[("who", who)]);
        let Some(to) = to else {
            // Only abandoned callers have a queue here.
            return self.plan_no_route(who, queue.is_none());
        };
        let items = self.agents(
            |one| {
                let serves = queue.is_none_or(|queue| one.queues.iter().any(|own| own == queue));
                one.state == "ready" && one.extension.is_some() && serves
            },
            extension_of,
        );
        let text = with("call {who} from which extension? It rings first");
        let then = PromptPurpose::Dial(to);
        Plan::Ask(InputPrompt::new(text, then, items, PromptInputMode::FirstOrNumber))
    }

    fn number_of_customer(&self, id: &str) -> Option<String> {
        self.model.customer(id)?.numbers.first().cloned()
    }

    /// Opens a target to load the details that an action needs. The same key then works on its page.
    fn plan_to_know(&self, target: &Target) -> Plan {
        let open = self.opened.last().map(|page| &page.target);
        if open == Some(target) {
            return self.refuse(english("loading…"));
        }
        Plan::Show(target.clone())
    }

    fn plan_for_message(&self, verb: Verb, id: &str) -> Plan {
        let words = self.translations();
        let who = breadcrumb(&self.model, words, &Target::new(TargetKind::Message, id));
        match verb {
            Verb::Hear => self.at_phone(PhoneAction::Message(id.to_owned())),
            Verb::Give => {
                let text = words.format("assign {message} to whom?", &[("message", &who)]);
                let items = self.model.mailboxes.iter().map(|mailbox| {
                    let mut agents = self.model.agents.iter();
                    let owner = agents.find(|one| one.extension.as_ref() == Some(&mailbox.name));
                    let owner = owner.map(|one| agent_label(one.name.as_deref(), &one.id));
                    let owner = owner.unwrap_or_default();
                    item(&mailbox.name, format!("{} {owner}", mailbox.name).trim_end())
                });
                let then = PromptPurpose::Give(id.to_owned());
                Plan::Ask(InputPrompt::choice(text, then, items.collect()))
            }
            Verb::Delete => {
                let what = words.format("delete {message}", &[("message", &who)]);
                let order = WriteRequest::call(ops::mailbox_delete(id));
                Plan::Sure(UserAction::new(&what, order, None))
            }
            _ => self.no_plan(),
        }
    }

    fn plan_for_machine(&self, verb: Verb, target: &Target) -> Plan {
        let words = self.translations();
        let id = target.id.clone();
        let who = target_name(&self.model, target);
        let with = |text: &str| words.format(text, &[("who", &who)]);
        match (target.kind, verb) {
            (TargetKind::Phone, Verb::Forward) => {
                let text = with("forward {who} to which number? Leave empty to clear all");
                Plan::Ask(InputPrompt::free_text(text, PromptPurpose::Forward(who)))
            }
            (TargetKind::Phone, Verb::Silence | Verb::Ring) => {
                let silent = |on| Action::ExtensionDnd { extension: who.clone(), on };
                let on = verb == Verb::Silence;
                let what = if on { with("enable DND for {who}") } else { with("disable DND for {who}") };
                Plan::Now(deed(what, silent(on), Some(silent(!on))))
            }
            (TargetKind::Node, Verb::TakeOut) => {
                let back = Action::NodeUndrain { node: id.clone() };
                let what = with("drain {who} (no new calls)");
                Plan::Sure(deed(what, Action::NodeDrain { node: id }, Some(back)))
            }
            (TargetKind::Node, Verb::PutBack) => {
                let back = Action::NodeDrain { node: id.clone() };
                let what = with("return {who} to service");
                Plan::Now(deed(what, Action::NodeUndrain { node: id }, Some(back)))
            }
            (TargetKind::Trunk, Verb::TakeOut | Verb::PutBack) => {
                let using = |on| Action::TrunkUse { trunk: id.clone(), on };
                if verb == Verb::PutBack {
                    return Plan::Now(deed(with("return {who} to service"), using(true), Some(using(false))));
                }
                let what = with("disable outbound calls on {who}");
                Plan::Sure(deed(what, using(false), Some(using(true))))
            }
            (TargetKind::Hours, Verb::Open | Verb::Close) => {
                let open = verb == Verb::Open;
                let text = if open {
                    with("open {who} for how long? E.g. 30m or 2h")
                } else {
                    with("close {who} for how long? E.g. 30m or 2h")
                };
                let then = PromptPurpose::Hours { hours: id, open };
                Plan::Ask(InputPrompt::free_text(text, then))
            }
            (TargetKind::Hours, Verb::Follow) => {
                let mut known = self.model.hours.iter();
                let known = known.find(|one| one.name == id);
                let by_hand = known.is_some_and(|one| one.overridden_until_at.is_some());
                let deed = deed(with("clear override of {who}"), follow_site(id), None);
                Plan::confirm_if(by_hand, deed)
            }
            _ => self.no_plan(),
        }
    }

    /// Plans the action that a prompt's answer completes.
    fn answered(&self, then: PromptPurpose, answer: String) -> Plan {
        let words = self.translations();
        let name = |kind, id: &str| target_name(&self.model, &Target::new(kind, id));
        match then {
            PromptPurpose::Pause(agent) => Plan::Now(self.pause(&agent, &answer)),
            PromptPurpose::Bulk(verb) => self.plan_marked(verb, Some(&answer)),
            PromptPurpose::Move(agents) => self.plan_move(agents, &answer),
            PromptPurpose::NewTeam(agents) => self.plan_new_team(agents, &answer),
            PromptPurpose::Prefer(call) => {
                let who = name(TargetKind::Call, &call);
                let agent = name(TargetKind::Agent, &answer);
                let what =
                    words.format("reserve {call} for {agent}", &[("call", who.as_str()), ("agent", agent.as_str())]);
                let action = Action::CallPrefer { call, agent: answer };
                Plan::Now(deed(what, action, None))
            }
            PromptPurpose::PassOn { call, consult } => {
                let who = name(TargetKind::Call, &call);
                let text = if consult { english("consult {to} on {call}") } else { english("transfer {call} to {to}") };
                let what = words.format(text, &[("call", who.as_str()), ("to", answer.as_str())]);
                let action = Action::CallTransfer { call, to: answer, by: None, consult };
                Plan::Now(deed(what, action, None))
            }
            PromptPurpose::Forward(extension) => {
                let number = Some(answer).filter(|number| !number.is_empty());
                let to = number.clone().unwrap_or_else(|| "-".to_owned());
                let what = words.format("forward {who} to {to}", &[("who", extension.as_str()), ("to", to.as_str())]);
                let ends_all = number.is_none();
                let action = Action::ExtensionForward {
                    extension,
                    anew: ends_all,
                    always: number,
                    busy: None,
                    no_answer: None,
                    unreachable: None,
                    no_answer_s: None,
                };
                // Confirm, because an empty answer is easy to submit by accident and the cleared numbers are lost.
                Plan::confirm_if(ends_all, deed(what, action, None))
            }
            PromptPurpose::Give(message) => {
                let who = name(TargetKind::Message, &message);
                let what =
                    words.format("assign {message} to {to}", &[("message", who.as_str()), ("to", answer.as_str())]);
                let order = WriteRequest::send(ops::mailbox_forward(&message), json!({ "to": answer }));
                Plan::Now(UserAction::new(&what, order, None))
            }
            PromptPurpose::Message(_) if answer.trim().is_empty() => self.refuse(english("no text entered")),
            PromptPurpose::Message(agent) => {
                let who = name(TargetKind::Agent, &agent);
                let what = words.format("send message to {who}", &[("who", who)]);
                let text = answer;
                Plan::Now(deed(what, Action::Message { agent, text }, None))
            }
            PromptPurpose::TransferConversation(id) => self.transfer_conversation(&id, &answer),
            PromptPurpose::Mark(call) => self.plan_rating(&call, &answer),
            PromptPurpose::Dial(to) => {
                let what = words.format("call {to} from {at}", &[("to", to.as_str()), ("at", answer.as_str())]);
                let action = Action::CallDial {
                    extension: answer,
                    to,
                    auto_answer: false,
                    data: Default::default(),
                    caller_id: None,
                    customer_first: false,
                    timeout_ms: None,
                };
                Plan::Now(deed(what, action, None))
            }
            PromptPurpose::Hours { hours, open } => match text::duration_s(&answer) {
                Err(_) => self.refuse(english("invalid duration: use e.g. 30m, 2h or 1d")),
                Ok(seconds) => {
                    let text =
                        if open { english("open {hours} for {time}") } else { english("close {hours} for {time}") };
                    let what = words.format(text, &[("hours", hours.as_str()), ("time", answer.as_str())]);
                    let mut known = self.model.hours.iter();
                    let known = known.find(|one| one.name == hours);
                    let by_site = known.is_some_and(|one| one.overridden_until_at.is_none());
                    let back = by_site.then(|| follow_site(hours.clone()));
                    let action = Action::HoursOverride { hours, open: Some(open), for_s: Some(seconds) };
                    Plan::Now(deed(what, action, back))
                }
            },
            PromptPurpose::Config(choice) => self.plan_choice(choice, answer),
            PromptPurpose::Serve(service) => self.plan_customer_action(service, &answer),
            PromptPurpose::Team | PromptPurpose::Time(_) | PromptPurpose::Phone(_) | PromptPurpose::Command(_) => {
                self.no_plan()
            }
        }
    }

    /// Agents as prompt choices, longest in their current state first.
    fn agents(&self, is_meant: impl Fn(&Agent) -> bool, value: impl Fn(&Agent) -> String) -> Vec<PromptChoice> {
        let agents = self.model.agents.iter().filter(|one| is_meant(one));
        let mut agents: Vec<_> = agents.collect();
        agents.sort_by(|one, other| one.since_at.cmp(&other.since_at));
        let items = agents.into_iter().map(|one| {
            let value = value(one);
            let who = agent_label(one.name.as_deref(), &one.id);
            let label = if value == one.id { who } else { format!("{value} {who}") };
            item(&value, &label)
        });
        items.filter(|item| !item.value.is_empty()).collect()
    }
}

fn item(value: &str, label: &str) -> PromptChoice {
    PromptChoice { value: value.to_owned(), label: text::sanitise(label).into_owned() }
}

fn extension_of(agent: &Agent) -> String {
    agent.extension.clone().unwrap_or_default()
}

fn follow_site(hours: String) -> Action {
    Action::HoursOverride { hours, open: None, for_s: None }
}

fn play(what: String, request: Request<Value, ops::PlaybackTarget>, at: &str) -> UserAction {
    let order = WriteRequest::send(request, json!({ "at": at }));
    UserAction::new(&what, order, None)
}
