//! The Originate action, which starts a click-to-dial call, a customer-first call or call monitoring. Its result is
//! reported once the party in the `Channel` header stops ringing.

mod dial_string;
mod hints;
mod spy;

use std::time::Duration;

use strowger_api::Action;
use strowger_model::call::{DesiredLegState, LegRole};
use strowger_model::ids::Extension;
use strowger_model::limits::EXTENSION_RING_MS;
use strowger_platform::operator_error::code;
use tokio::time::Instant;

use self::dial_string::{external_number, second_party};
use self::hints::{Hints, split_caller_id};
use super::Manager;
use super::call_actions::all_channels;
use super::call_events::dial_status;
use super::channel::{INTERNAL, channels, or_unknown, parse_endpoint};
use super::filter::Class;
use super::message::{Request, parse_bool};
use super::response::{Outcome, Response};
use crate::view::Call;

const QUEUED: &str = "Originate successfully queued";

/// An Originate whose `Channel` is ringing.
pub(super) struct Originate {
    call: String,
    /// Below feature level 3, the session enforces `Timeout` itself. `None` once expired.
    pub(super) deadline: Option<Instant>,
    pub(super) is_async: bool,
    is_spy: bool,
    channel: String,
    channel_id: String,
    caller_id: Option<String>,
    /// `Context` and `Exten`, or `Application` and `Data`.
    destination: [(&'static str, String); 2],
    response: Response,
}

/// The `Reason` header of an OriginateResponse. The values are Asterisk's control frame types.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    Failed = 0,
    NoAnswer = 3,
    Answered = 4,
    Busy = 5,
    Congestion = 8,
}

impl Manager {
    pub(super) async fn originate(&mut self, request: &Request, response: &mut Response) -> Outcome {
        let mut originate = Originate::parse(request)?;
        let timeout: i64 = request.get("Timeout").unwrap_or("30000").parse().map_err(|_| "Invalid timeout")?;
        let timeout_ms = u64::try_from(timeout).ok().filter(|ms| (1..EXTENSION_RING_MS).contains(ms));
        let ringing = if originate.is_spy {
            self.spy(request, parse_endpoint(&originate.channel)).await?
        } else if self.cti.context.has_level(3) {
            Some(self.dial(request, &originate.channel, timeout_ms).await?)
        } else {
            originate.deadline = timeout_ms.map(|ms| Instant::now() + Duration::from_millis(ms));
            Some(self.dial(request, &originate.channel, None).await?)
        };
        if originate.is_async {
            response.done(QUEUED)?;
        }
        match ringing {
            Some(call) => self.originates.push(Originate { call, ..originate }),
            None => self.report_originate(originate, Reason::Answered, &mut response.text),
        }
        Ok(())
    }

    /// Places the call and returns its ID.
    async fn dial(&self, request: &Request, channel: &str, timeout_ms: Option<u64>) -> Outcome<String> {
        let (site, principal) = (self.cti.context.site()?, self.session.principal()?);
        let is_taken = |id: &str| all_channels(&self.session.calls()).any(|live| live.unique_id() == id);
        if request.get("ChannelId").is_some_and(is_taken) {
            return Err("Originate failed: a live channel has this ChannelId".into());
        }
        let (customer, second) = (external_number(&site, channel), second_party(&site, request)?);
        let (extension, to) = match customer {
            Some(number) => (second.as_str(), number),
            None => (parse_endpoint(channel), second.as_str()),
        };
        let hints = Hints::parse(request);
        let caller_id = hints.caller_ids.iter().rfind(|number| {
            self.cti.context.has_level(3)
                && principal.permitted_caller_id(&site, &Extension::from(extension), number).is_some()
        });
        let dial = |auto_answer| Action::CallDial {
            extension: extension.to_owned(),
            to: to.to_owned(),
            auto_answer,
            data: hints.data.clone(),
            caller_id: caller_id.cloned(),
            customer_first: customer.is_some(),
            timeout_ms,
        };
        let outcome = match self.session.command(dial(hints.auto_answer)).await {
            // Without the auto-answer permission, fall back to ringing the phone normally.
            Err(error) if hints.auto_answer && error.0.code == code::FORBIDDEN => {
                self.session.command(dial(false)).await
            }
            outcome => outcome,
        };
        Ok(outcome?.call.ok_or("Originate failed")?.into())
    }

    /// Hangs up the Originates whose `Timeout` has expired.
    pub(super) async fn expire_originates(&mut self) {
        let now = Instant::now();
        for originate in &mut self.originates {
            let is_due = originate.deadline.take_if(|deadline| *deadline <= now).is_some();
            let id = originate.call.clone();
            if is_due && self.session.calls().iter().any(|call| call.row.is_originating() && call.id.to_string() == id)
            {
                // If this fails, the call's own ring timeout ends it.
                let _ = self.session.command(Action::CallHangup { call: id }).await;
            }
        }
    }

    /// Reports the results of this session's pending Originates for `call`.
    pub(super) fn finish_originate(&mut self, call: &Call, output: &mut String) {
        for mut originate in std::mem::take(&mut self.originates) {
            let reason = match originate.call == call.id.to_string() {
                true if originate.is_spy => originate.spy_result(call),
                true => Some(originate.take_dial_result(call)),
                false => None,
            };
            match reason {
                Some(reason) => self.report_originate(originate, reason, output),
                None => self.originates.push(originate),
            }
        }
    }

    fn report_originate(&self, originate: Originate, reason: Reason, output: &mut String) {
        let (mut response, is_answered) = (originate.response, reason == Reason::Answered);
        if originate.is_async {
            let (name, number) = split_caller_id(originate.caller_id.as_deref().unwrap_or_default());
            let [first, second] = originate.destination;
            response
                .begin("Event", "OriginateResponse")
                .put("Privilege", Class::Call.privilege())
                .put("Response", if is_answered { "Success" } else { "Failure" })
                .put("Channel", originate.channel)
                .put(first.0, first.1)
                .put(second.0, second.1)
                .put("Reason", reason as u8)
                .put("Uniqueid", or_unknown(&originate.channel_id))
                .put("CallerIDNum", or_unknown(number))
                .put("CallerIDName", or_unknown(name));
        } else if is_answered {
            response.success().put("Message", QUEUED);
        } else {
            response.error("Originate failed");
        }
        if !originate.is_async || self.filters.passes(Class::Call, &response.text) {
            output.push_str(&response.text);
        }
    }
}

impl Originate {
    fn parse(request: &Request) -> Outcome<Self> {
        let application = request.get("Application");
        let destination = match application {
            Some(_) => [("Application", ""), ("Data", "")],
            None => [("Context", INTERNAL), ("Exten", "")],
        };
        Ok(Self {
            call: String::new(),
            deadline: None,
            is_async: request.get("Async").and_then(parse_bool) == Some(true),
            is_spy: application
                .is_some_and(|name| name.eq_ignore_ascii_case("ChanSpy") || name.eq_ignore_ascii_case("ExtenSpy")),
            channel: request.get("Channel").ok_or("Channel not specified")?.to_owned(),
            channel_id: request.get("ChannelId").unwrap_or_default().to_owned(),
            caller_id: request.get("CallerID").map(str::to_owned),
            destination: destination.map(|(name, default)| (name, request.get(name).unwrap_or(default).to_owned())),
            response: Response::for_request(request),
        })
    }

    /// Determines the result of a dial, and records the name and ID of the channel that answered.
    fn take_dial_result(&mut self, call: &Call) -> Reason {
        let Some(first) = channels(call).next() else {
            return Reason::Failed;
        };
        self.caller_id.get_or_insert_with(|| format!("{} <{}>", first.leg.name, call.row.from.number));
        if first.row.role == LegRole::Caller || call.row.callee().is_some() {
            (self.channel, self.channel_id) = (first.name(), first.unique_id());
            return Reason::Answered;
        }
        // After a trunk failover, the last attempt determines the result.
        let last = channels(call).last().filter(|_| call.row.is_customer_first());
        match dial_status(last.unwrap_or(first)) {
            "BUSY" => Reason::Busy,
            "CONGESTION" => Reason::Congestion,
            "NOANSWER" | "CANCEL" => Reason::NoAnswer,
            _ => Reason::Failed,
        }
    }

    /// The result of a ChanSpy Originate; `None` while the supervisor's phone is still ringing.
    fn spy_result(&self, call: &Call) -> Option<Reason> {
        let supervisor = parse_endpoint(&self.channel);
        let has_leg = |desired: DesiredLegState| {
            let mut live = call.row.legs.iter().filter(|leg| leg.is_live() && !call.is_over);
            live.any(|leg| {
                leg.desired == desired
                    && matches!(&leg.role, LegRole::Supervisor(extension) | LegRole::Extension(extension) if extension.as_str() == supervisor)
            })
        };
        if has_leg(DesiredLegState::Answer) {
            return Some(Reason::Answered);
        }
        (!has_leg(DesiredLegState::Alert)).then_some(Reason::NoAnswer)
    }
}
