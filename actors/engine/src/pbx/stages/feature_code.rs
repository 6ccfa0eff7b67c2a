//! Feature codes dialled from an extension. A tone signals success or failure, and an announcement gives the resulting
//! state, since the phone may be the agent's only interface.

use strowger_model::acd::agent::{AgentRow, AgentState, PhoneState};
use strowger_model::call::ConfirmationTone;
use strowger_model::call::stage::Stage;
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, CallId, Extension, TenantKey};
use strowger_model::ivr::feature_code_result::{FeatureCodeReport, ReportPhrase};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::FeatureCode;
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest};
use strowger_model::site::Site;

use crate::Engine;
use crate::call::stages::playback::PlaybackStage;

impl PlaybackStage for FeatureCodeReport {}

/// The operation and its value for the audit log, if the code changes anything. Night mode audits itself.
fn audited_as(code: &FeatureCode) -> Option<(&'static str, String)> {
    let switch = |on: bool| if on { "on" } else { "off" };
    Some(match code {
        FeatureCode::SignIn => ("agent sign-in", String::new()),
        FeatureCode::SignOut => ("agent sign-out", String::new()),
        FeatureCode::Pause(_) => ("agent pause", String::new()),
        FeatureCode::Ready => ("agent ready", String::new()),
        FeatureCode::ExtendWrapUp => ("agent extend-wrap-up", String::new()),
        FeatureCode::Outcome(_) => ("agent outcome", String::new()),
        FeatureCode::Help => ("agent help", String::new()),
        FeatureCode::Forward(when, to) => {
            ("extension forward", format!("{} {}", when.as_str(), to.as_deref().unwrap_or("off")))
        }
        FeatureCode::CancelForwarding => ("extension forward", "off".to_owned()),
        FeatureCode::DoNotDisturb(on) => ("extension dnd", switch(*on).to_owned()),
        FeatureCode::FollowMe { on, number } => {
            ("extension follow-me", number.as_deref().unwrap_or(switch(*on)).to_owned())
        }
        FeatureCode::Redial
        | FeatureCode::State
        | FeatureCode::Pickup(_)
        | FeatureCode::Intercom(_)
        | FeatureCode::Page(_)
        | FeatureCode::NightMode(_)
        | FeatureCode::EchoTest
        | FeatureCode::Voicemail(_)
        | FeatureCode::NextTask => return None,
    })
}

impl Engine {
    pub(crate) fn run_feature_code(&mut self, id: CallId, code: FeatureCode, station: &TenantKey<Extension>) {
        self.mark_phone_reachable(station);
        let agent = self.agent_at(station);
        let result = match agent.clone() {
            Some(agent) => self.run_agent_code(&code, &agent, station),
            None => Err(Rejection::NotFound(String::from("agent"))),
        };
        let result = self.run_extension_code(&code, station).unwrap_or(result);
        if let Some((operation, value)) = audited_as(&code) {
            let agent = agent.as_ref().filter(|_| operation.starts_with("agent"));
            let subject = agent.map_or(station.1.as_str(), |(_, agent)| agent.as_str());
            let (target, refused) =
                (format!("{subject} {value}").trim_end().to_owned(), result.as_ref().err().map(ToString::to_string));
            self.audit_without_token(format!("extension {}", station.1), operation, target, refused);
        }
        let report = FeatureCodeReport {
            language: self.agent_language(&station.0, agent.as_ref()),
            result: match result {
                Ok(()) => ConfirmationTone::Success,
                Err(_) => ConfirmationTone::Error,
            },
            phrases: self.result_phrases(&code, agent.as_ref(), result.is_ok()),
        };
        self.play_feature_result(id, report);
    }

    pub(crate) fn report_no_task(&mut self, id: CallId, station: &TenantKey<Extension>, reason: &Rejection) {
        let agent = self.agent_at(station);
        let row = agent.as_ref().and_then(|agent| self.state.agents.get(agent));
        let mut phrases = vec![ReportPhrase::Refused];
        match (reason, row) {
            (Rejection::CallersWaiting(waiting), _) => {
                phrases.push(ReportPhrase::Waiting(u16::try_from(*waiting).unwrap_or(u16::MAX)));
            }
            (_, Some(row)) => phrases.extend(self.state_phrases(row)),
            (_, None) => phrases.push(ReportPhrase::NoAgent),
        }
        let report = FeatureCodeReport {
            language: self.agent_language(&station.0, agent.as_ref()),
            result: ConfirmationTone::Error,
            phrases,
        };
        self.play_feature_result(id, report);
    }

    pub(crate) fn play_feature_result(&mut self, id: CallId, report: FeatureCodeReport) {
        self.answer_in_stage(id, Stage::FeatureCodeResult(report));
    }

    fn run_agent_code(
        &mut self,
        code: &FeatureCode,
        agent: &TenantKey<AgentId>,
        station: &TenantKey<Extension>,
    ) -> Result<(), Rejection> {
        match code {
            FeatureCode::SignIn => self.sign_in(agent, Some(station.1.clone())),
            FeatureCode::SignOut => self.sign_out(agent),
            FeatureCode::Pause(position) => {
                let reason = self.pause_reason(&station.0, *position);
                let reason = reason.ok_or_else(|| Rejection::NotFound(String::from("reason")))?;
                self.pause(agent, reason)
            }
            FeatureCode::Ready => {
                self.waive_required_fields(agent)?;
                self.set_ready(agent)
            }
            FeatureCode::ExtendWrapUp => self.extend_wrap_up(agent, limits::WRAP_EXTENSION_MS),
            FeatureCode::Outcome(position) => {
                self.dial_outcome(agent, *position)?;
                self.waive_required_fields(agent)
            }
            FeatureCode::Help => self.request_help(agent, String::new()),
            FeatureCode::State => Ok(()),
            // The node found no number to substitute for the code.
            FeatureCode::Redial => Err(Rejection::NotFound(String::from("last caller"))),
            // Handled at the end of the command.
            FeatureCode::NextTask => Err(Rejection::NotFound(String::from("task"))),
            FeatureCode::Forward(..)
            | FeatureCode::CancelForwarding
            | FeatureCode::DoNotDisturb(_)
            | FeatureCode::FollowMe { .. }
            | FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::NightMode(_)
            | FeatureCode::EchoTest
            | FeatureCode::Pickup(_)
            | FeatureCode::Voicemail(_) => Ok(()),
        }
    }

    /// Runs an extension feature code; `None` for an agent code.
    fn run_extension_code(
        &mut self,
        code: &FeatureCode,
        station: &TenantKey<Extension>,
    ) -> Option<Result<(), Rejection>> {
        Some(match code {
            FeatureCode::Forward(when, to) => {
                let changes = vec![ForwardChange { when: *when, to: to.clone() }];
                let request = ForwardRequest { changes, ..ForwardRequest::default() };
                self.set_forwards(station, request)
            }
            FeatureCode::CancelForwarding => {
                let request = ForwardRequest { replace_all: true, ..ForwardRequest::default() };
                self.set_forwards(station, request)
            }
            FeatureCode::FollowMe { on, number } => {
                let change = FollowMeChange {
                    enabled: Some(*on),
                    numbers: number.clone().map(|number| vec![number]),
                    ..FollowMeChange::default()
                };
                self.set_follow_me(station, change)
            }
            FeatureCode::DoNotDisturb(on) => self.set_do_not_disturb(station, *on),
            // Handled on call arrival.
            FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::NightMode(_)
            | FeatureCode::EchoTest
            | FeatureCode::Pickup(_)
            | FeatureCode::Voicemail(_) => Err(Rejection::NotFound(String::from("call"))),
            FeatureCode::SignIn
            | FeatureCode::SignOut
            | FeatureCode::Pause(_)
            | FeatureCode::Ready
            | FeatureCode::ExtendWrapUp
            | FeatureCode::Outcome(_)
            | FeatureCode::Redial
            | FeatureCode::NextTask
            | FeatureCode::Help
            | FeatureCode::State => return None,
        })
    }

    /// The announcement that follows the tone.
    fn result_phrases(
        &self,
        code: &FeatureCode,
        agent: Option<&TenantKey<AgentId>>,
        succeeded: bool,
    ) -> Vec<ReportPhrase> {
        let refused = (!succeeded).then_some(ReportPhrase::Refused);
        let extension_phrases = match code {
            FeatureCode::Forward(_, Some(to)) => {
                vec![ReportPhrase::ForwardsTo, ReportPhrase::Digits(to.clone())]
            }
            FeatureCode::Forward(_, None) => vec![ReportPhrase::ForwardEnded],
            FeatureCode::CancelForwarding => vec![ReportPhrase::ForwardsEnded],
            FeatureCode::FollowMe { on, number } => {
                let digits = number.clone().map(ReportPhrase::Digits);
                [ReportPhrase::FollowMe(*on)].into_iter().chain(digits).collect()
            }
            FeatureCode::DoNotDisturb(true) => vec![ReportPhrase::DndOn],
            FeatureCode::DoNotDisturb(false) => vec![ReportPhrase::DndOff],
            FeatureCode::Intercom(_)
            | FeatureCode::Page(_)
            | FeatureCode::NightMode(_)
            | FeatureCode::EchoTest
            | FeatureCode::Pickup(_)
            | FeatureCode::Voicemail(_) => Vec::new(),
            FeatureCode::Redial => vec![ReportPhrase::NoLastCaller],
            FeatureCode::SignIn
            | FeatureCode::SignOut
            | FeatureCode::Pause(_)
            | FeatureCode::Ready
            | FeatureCode::ExtendWrapUp
            | FeatureCode::Outcome(_)
            | FeatureCode::NextTask
            | FeatureCode::Help
            | FeatureCode::State => {
                let row = agent.and_then(|key| self.state.agents.get(key));
                let Some(row) = row else {
                    return vec![ReportPhrase::NoAgent];
                };
                let details = match code {
                    FeatureCode::Outcome(position) if succeeded => self.outcome_phrases(row, *position),
                    FeatureCode::Help if succeeded => return vec![ReportPhrase::HelpRequested],
                    FeatureCode::State => self.waiting_phrase(row).into_iter().collect(),
                    _ => Vec::new(),
                };
                let state = self.state_phrases(row);
                return refused.into_iter().chain(details).chain(state).collect();
            }
        };
        match (refused, code) {
            (Some(_), FeatureCode::Redial) | (None, _) => extension_phrases,
            (Some(refused), _) => vec![refused],
        }
    }

    fn outcome_phrases(&self, agent: &AgentRow, position: usize) -> Vec<ReportPhrase> {
        let name = self.outcome_at(&(agent.tenant.clone(), agent.id.clone()), position);
        let name = name.map(|(_, name)| name_phrase(&name.replace('/', ", "), position));
        [ReportPhrase::Outcome].into_iter().chain(name).collect()
    }

    /// Announces the number of callers waiting in the agent's queues, if any.
    fn waiting_phrase(&self, agent: &AgentRow) -> Option<ReportPhrase> {
        let site = self.site(&agent.tenant)?;
        let queues = site.agents.get(&agent.id)?.queues.iter();
        let waiting = queues.map(|queue| {
            let key = (agent.tenant.clone(), queue.clone());
            self.waiting_count(&key)
        });
        let waiting: u64 = waiting.sum();
        let waiting = u16::try_from(waiting).unwrap_or(u16::MAX);
        (waiting > 0).then_some(ReportPhrase::Waiting(waiting))
    }

    /// Announces the agent's state, and the state that will follow the call or wrap-up.
    fn state_phrases(&self, agent: &AgentRow) -> Vec<ReportPhrase> {
        let phone = match self.phone_state(agent) {
            // The phone is busy only with this feature code call, unless a pause is pending on another call.
            PhoneState::Busy if agent.next_pause().is_none() => PhoneState::Free,
            other => other,
        };
        let paused = |reason: Option<&str>| {
            let site = self.site(&agent.tenant);
            let name = reason.and_then(|reason| pause_reason_phrase(site?, reason));
            [ReportPhrase::Paused].into_iter().chain(name)
        };
        let mut phrases = match agent.state(phone) {
            AgentState::SignedOut => return vec![ReportPhrase::SignedOut],
            AgentState::Ready => return vec![ReportPhrase::Ready],
            AgentState::NoPhone => return vec![ReportPhrase::NoPhone],
            AgentState::Paused => return paused(agent.paused.as_deref()).collect(),
            AgentState::Offered | AgentState::Talking | AgentState::Held => {
                vec![ReportPhrase::InCall]
            }
            AgentState::WrapUp => vec![ReportPhrase::WrapUp],
        };
        phrases.extend(agent.awaits_outcome().then_some(ReportPhrase::ChooseOutcome));
        if !agent.signed_in {
            phrases.extend([ReportPhrase::Afterwards, ReportPhrase::SignedOut]);
        } else if let Some(reason) = agent.next_pause() {
            phrases.push(ReportPhrase::Afterwards);
            phrases.extend(paused(Some(reason)));
        }
        phrases
    }
}

fn name_phrase(text: &str, position: usize) -> ReportPhrase {
    ReportPhrase::Name { text: text.to_owned(), position: u16::try_from(position).unwrap_or(u16::MAX) }
}

/// Announces a pause reason, if the site lists it.
fn pause_reason_phrase(site: &Site, reason: &str) -> Option<ReportPhrase> {
    let mut pauses = site.pauses.iter();
    let position = pauses.position(|pause| pause.reason == reason)?;
    Some(name_phrase(reason, position + 1))
}
