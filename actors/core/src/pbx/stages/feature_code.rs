//! A phone of the house has dialled a feature code. A tone says whether it was carried out, and words say what
//! holds now: an agent may have no other means than the phone.

use crate::acd::agent::{AgentRow, AgentState, PhoneState};
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::Stage;
use crate::call::stages::playback::Announces;
use crate::call::{CallRow, Confirmation, Desired};
use crate::ids::{AgentId, CallId, Extension};
use crate::ivr::feature_code_result::{Report, Said};
use crate::ivr::speech::Language;
use crate::limits;
use crate::pbx::dial_plan::FeatureCode;
use crate::pbx::forwarding::{ForwardChange, ForwardWish};
use crate::site::Site;
use crate::state::command::Refusal;
use crate::state::{Of, State};

impl Announces for Report {
    fn sound(&self, _call: &CallRow, _observed: &CallObserved) -> Audio {
        Audio::Report(self.clone())
    }
}

impl State {
    /// Carries out a feature code for this extension, or for the agent who works there.
    pub(crate) fn feature_code(&mut self, id: CallId, code: FeatureCode, station: &Of<Extension>) {
        self.phone_heard(station);
        let agent = self.agent_at(station);
        let result = match agent.clone() {
            Some(agent) => self.agents_code(&code, &agent, station),
            None => Err(Refusal::NotFound(String::from("agent"))),
        };
        let result = self.phones_code(&code, station).unwrap_or(result);
        let report = Report {
            language: self.language_of(station, agent.as_ref()),
            result: match result {
                Ok(()) => Confirmation::Done,
                Err(_) => Confirmation::Refused,
            },
            said: self.said_after(&code, agent.as_ref(), result.is_ok()),
        };
        self.report(id, report);
    }

    /// Tells the phone that has dialled the code for the next task why there is none.
    pub(crate) fn report_no_task(&mut self, id: CallId, station: &Of<Extension>, why: &Refusal) {
        let agent = self.agent_at(station);
        let row = agent.as_ref().and_then(|agent| self.agents.get(agent));
        let mut said = vec![Said::Refused];
        match (why, row) {
            (Refusal::CallersWait(waiting), _) => {
                said.push(Said::Waiting(u16::try_from(*waiting).unwrap_or(u16::MAX)));
            }
            (_, Some(row)) => said.extend(self.state_said(row)),
            (_, None) => said.push(Said::NoAgent),
        }
        let report = Report {
            language: self.language_of(station, agent.as_ref()),
            result: Confirmation::Refused,
            said,
        };
        self.report(id, report);
    }

    pub(crate) fn report(&mut self, id: CallId, report: Report) {
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Reporting(report);
            if let Some(leg) = call.legs.first_mut() {
                leg.want = Desired::Answer;
            }
        }
    }

    /// Carries out a code that concerns the agent at a phone.
    fn agents_code(
        &mut self,
        code: &FeatureCode,
        agent: &Of<AgentId>,
        station: &Of<Extension>,
    ) -> Result<(), Refusal> {
        match code {
            FeatureCode::SignIn => self.sign_in(agent, Some(station.1.clone())),
            FeatureCode::SignOut => self.sign_out(agent),
            FeatureCode::Pause(place) => {
                let reason = self.pause_reason(&station.0, *place);
                let reason = reason.ok_or_else(|| Refusal::NotFound(String::from("reason")))?;
                self.pause(agent, reason)
            }
            FeatureCode::Ready => self.ready(agent),
            FeatureCode::ExtendWrapUp => self.extend_wrap_up(agent, limits::WRAP_EXTENSION_MS),
            FeatureCode::Outcome(place) => self.dial_outcome(agent, *place),
            FeatureCode::Help => self.call_for_help(agent, String::new()),
            FeatureCode::State => Ok(()),
            // The node has found no number to put in its place.
            FeatureCode::CallAgain => Err(Refusal::NotFound(String::from("last caller"))),
            // Carried out by the end of the command.
            FeatureCode::NextTask => Err(Refusal::NotFound(String::from("task"))),
            FeatureCode::Forward(..)
            | FeatureCode::ForwardNone
            | FeatureCode::DoNotDisturb(_)
            | FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::PickUp(_)
            | FeatureCode::Messages(_) => Ok(()),
        }
    }

    /// Carries out a code that concerns an extension; `None` if it concerns the agent there.
    fn phones_code(
        &mut self,
        code: &FeatureCode,
        station: &Of<Extension>,
    ) -> Option<Result<(), Refusal>> {
        Some(match code {
            FeatureCode::Forward(when, to) => {
                let changes = vec![ForwardChange {
                    when: *when,
                    to: to.clone(),
                }];
                let wish = ForwardWish {
                    changes,
                    ..ForwardWish::default()
                };
                self.set_forwards(station, wish)
            }
            FeatureCode::ForwardNone => {
                let wish = ForwardWish {
                    anew: true,
                    ..ForwardWish::default()
                };
                self.set_forwards(station, wish)
            }
            FeatureCode::DoNotDisturb(on) => self.set_do_not_disturb(station, *on),
            // Carried out where the call arrives.
            FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::PickUp(_)
            | FeatureCode::Messages(_) => Err(Refusal::NotFound(String::from("call"))),
            FeatureCode::SignIn
            | FeatureCode::SignOut
            | FeatureCode::Pause(_)
            | FeatureCode::Ready
            | FeatureCode::ExtendWrapUp
            | FeatureCode::Outcome(_)
            | FeatureCode::CallAgain
            | FeatureCode::NextTask
            | FeatureCode::Help
            | FeatureCode::State => return None,
        })
    }

    /// The words after the tone.
    fn said_after(
        &self,
        code: &FeatureCode,
        agent: Option<&Of<AgentId>>,
        is_done: bool,
    ) -> Vec<Said> {
        let refused = (!is_done).then_some(Said::Refused);
        let of_phone = match code {
            FeatureCode::Forward(_, Some(to)) => {
                vec![Said::ForwardsTo, Said::Digits(to.clone())]
            }
            FeatureCode::Forward(_, None) => vec![Said::ForwardEnded],
            FeatureCode::ForwardNone => vec![Said::ForwardsEnded],
            FeatureCode::DoNotDisturb(true) => vec![Said::Silent],
            FeatureCode::DoNotDisturb(false) => vec![Said::Rings],
            FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::PickUp(_)
            | FeatureCode::Messages(_) => Vec::new(),
            FeatureCode::CallAgain => vec![Said::NoLastCaller],
            FeatureCode::SignIn
            | FeatureCode::SignOut
            | FeatureCode::Pause(_)
            | FeatureCode::Ready
            | FeatureCode::ExtendWrapUp
            | FeatureCode::Outcome(_)
            | FeatureCode::NextTask
            | FeatureCode::Help
            | FeatureCode::State => {
                let row = agent.and_then(|key| self.agents.get(key));
                let Some(row) = row else {
                    return vec![Said::NoAgent];
                };
                let first = match code {
                    FeatureCode::Outcome(place) if is_done => self.outcome_said(row, *place),
                    FeatureCode::Help if is_done => return vec![Said::HelpCalled],
                    FeatureCode::State => self.waiting_for(row).into_iter().collect(),
                    _ => Vec::new(),
                };
                let state = self.state_said(row);
                return refused.into_iter().chain(first).chain(state).collect();
            }
        };
        match (refused, code) {
            (Some(_), FeatureCode::CallAgain) | (None, _) => of_phone,
            (Some(refused), _) => vec![refused],
        }
    }

    fn outcome_said(&self, agent: &AgentRow, place: usize) -> Vec<Said> {
        let name = self.outcome_at(&(agent.tenant.clone(), agent.id.clone()), place);
        let name = name.map(|(_, name)| named(&name.replace('/', ", "), place));
        [Said::Outcome].into_iter().chain(name).collect()
    }

    /// The callers who wait in the queues of an agent, if there are any.
    fn waiting_for(&self, agent: &AgentRow) -> Option<Said> {
        let site = self.site(&agent.tenant)?;
        let queues = site.agents.get(&agent.id)?.queues.iter();
        let waiting = queues.map(|queue| {
            let key = (agent.tenant.clone(), queue.clone());
            self.waiting_count(&key)
        });
        let waiting: u64 = waiting.sum();
        let waiting = u16::try_from(waiting).unwrap_or(u16::MAX);
        (waiting > 0).then_some(Said::Waiting(waiting))
    }

    /// The state of an agent in words, and what follows a call or wrap-up.
    fn state_said(&self, agent: &AgentRow) -> Vec<Said> {
        let phone = match self.phone_state(agent) {
            // It is busy with this very call, unless a pause waits for the end of another one.
            PhoneState::Busy if agent.next_pause().is_none() => PhoneState::Free,
            other => other,
        };
        let paused = |reason: Option<&str>| {
            let site = self.site(&agent.tenant);
            let name = reason.and_then(|reason| reason_named(site?, reason));
            [Said::Paused].into_iter().chain(name)
        };
        let mut said = match agent.state(phone) {
            AgentState::SignedOut => return vec![Said::SignedOut],
            AgentState::Ready => return vec![Said::Ready],
            AgentState::NoPhone => return vec![Said::NoPhone],
            AgentState::Paused => return paused(agent.paused.as_deref()).collect(),
            AgentState::Offered | AgentState::Talking | AgentState::Held => vec![Said::InCall],
            AgentState::WrapUp => vec![Said::WrapUp],
        };
        said.extend(agent.awaits_outcome().then_some(Said::ChooseOutcome));
        if !agent.signed_in {
            said.extend([Said::Afterwards, Said::SignedOut]);
        } else if let Some(reason) = agent.next_pause() {
            said.push(Said::Afterwards);
            said.extend(paused(Some(reason)));
        }
        said
    }

    /// The language that a phone hears: that of the first queue of its agent, or else of the site.
    pub(crate) fn language_of(
        &self,
        station: &Of<Extension>,
        agent: Option<&Of<AgentId>>,
    ) -> Language {
        let Some(site) = self.site(&station.0) else {
            return Language::default();
        };
        let spec = agent.and_then(|(_, agent)| site.agents.get(agent));
        let own = spec.and_then(|spec| spec.queues.iter().find_map(|name| site.queues.get(name)));
        let queue = own.or_else(|| site.queues.values().next());
        queue.map_or_else(Language::default, |queue| queue.treatment.language)
    }

    /// The number of the party with whom the agent at a phone has talked last.
    pub fn last_caller(&self, station: &Of<Extension>) -> Option<&str> {
        let agent = self.agents.get(&self.agent_at(station)?)?;
        let last = agent.workplace.last.as_ref()?;
        Some(last.number.as_str()).filter(|number| !number.is_empty())
    }
}

fn named(text: &str, place: usize) -> Said {
    Said::Name {
        text: text.to_owned(),
        place: u16::try_from(place).unwrap_or(u16::MAX),
    }
}

/// The reason of a pause, if the site lists it.
fn reason_named(site: &Site, reason: &str) -> Option<Said> {
    let mut pauses = site.pauses.iter();
    let place = pauses.position(|pause| pause.reason == reason)?;
    Some(named(reason, place + 1))
}
