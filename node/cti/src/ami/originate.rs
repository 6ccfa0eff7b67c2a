//! Originate, as click-to-dial. Its result is known once the extension stops ringing.

use std::time::Duration;

use strowger_api::Action;
use strowger_core::call::LegRole;
use strowger_core::call::data::Variables;
use strowger_core::limits::EXTENSION_RING_MS;
use tokio::time::Instant;

use super::call_actions::stored_name;
use super::call_events::dial_status;
use super::channel::{INTERNAL, channels, endpoint_in, or_unknown};
use super::filter::Class;
use super::message::{Request, boolean};
use super::response::{Failure, Outcome, Response};
use super::{Manager, unsupported};
use crate::view::Call;

/// An Originate whose extension is ringing.
pub(super) struct Originate {
    call: String,
    /// `None` once it has passed.
    pub(super) deadline: Option<Instant>,
    is_async: bool,
    /// `Channel`, `Context` and `Exten` of the request.
    headers: [String; 3],
    response: Response,
}

impl Manager {
    pub(super) async fn originate(
        &mut self,
        request: &Request,
        response: &mut Response,
    ) -> Outcome {
        unsupported(request, &["Application", "ChannelId", "OtherChannelId"])?;
        let channel = request.get("Channel").ok_or("Channel not specified")?;
        let to = request.get("Exten").ok_or("Extension does not exist.")?;
        let timeout_ms: u64 = request
            .get("Timeout")
            .unwrap_or("30000")
            .parse()
            .map_err(|_| "Invalid timeout")?;
        let (data, auto_answer) = variables(request)?;
        let dial = Action::CallDial {
            extension: endpoint_in(channel).to_owned(),
            to: to.to_owned(),
            auto_answer,
            data,
            caller_id: None,
            customer_first: false,
            timeout_ms: None,
        };
        let call = self
            .session
            .command(dial)
            .await?
            .call
            .ok_or("Originate failed")?;
        let is_async = request.get("Async").and_then(boolean) == Some(true);
        self.originates.push(Originate {
            call,
            deadline: (1..EXTENSION_RING_MS)
                .contains(&timeout_ms)
                .then(|| Instant::now() + Duration::from_millis(timeout_ms)),
            is_async,
            headers: [channel, request.get("Context").unwrap_or(INTERNAL), to].map(str::to_owned),
            response: Response::for_request(request),
        });
        if is_async {
            response.done(QUEUED)
        } else {
            Ok(())
        }
    }

    /// Hangs up those whose `Timeout` has passed.
    pub(super) async fn expire_originates(&mut self) {
        let now = Instant::now();
        for originate in &mut self.originates {
            let is_due = originate
                .deadline
                .take_if(|deadline| *deadline <= now)
                .is_some();
            let id = originate.call.clone();
            if is_due
                && self
                    .session
                    .calls()
                    .iter()
                    .any(|call| call.row.is_originating() && call.id.to_string() == id)
            {
                // If this fails, the call's own ring timeout ends it.
                let _ = self.session.command(Action::CallHangup { call: id }).await;
            }
        }
    }

    /// Reports the result, if this session originated the call.
    pub(super) fn finish_originate(&mut self, call: &Call, output: &mut String) {
        let Some(index) = self
            .originates
            .iter()
            .position(|originate| originate.call == call.id.to_string())
        else {
            return;
        };
        let Originate {
            is_async,
            headers: [channel, context, exten],
            mut response,
            ..
        } = self.originates.swap_remove(index);
        let first = channels(call).next();
        let answered = first.filter(|first| first.row.role == LegRole::Caller);
        if is_async {
            // Asterisk's control frame types.
            let reason = match first.map(dial_status) {
                _ if answered.is_some() => 4,
                Some("BUSY") => 5,
                Some("CONGESTION") => 8,
                Some("NOANSWER" | "CANCEL") => 3,
                _ => 0,
            };
            response
                .begin("Event", "OriginateResponse")
                .put("Privilege", Class::Call.privilege())
                .put(
                    "Response",
                    if answered.is_some() {
                        "Success"
                    } else {
                        "Failure"
                    },
                )
                .put("Channel", answered.map_or(channel, |own| own.name()))
                .put("Context", context)
                .put("Exten", exten)
                .put("Reason", reason)
                .put(
                    "Uniqueid",
                    or_unknown(&answered.map(|own| own.unique_id()).unwrap_or_default()),
                )
                .put("CallerIDNum", &call.row.from.number)
                .put(
                    "CallerIDName",
                    or_unknown(first.map_or("", |own| own.leg.name.as_str())),
                );
        } else if answered.is_some() {
            response.success().put("Message", QUEUED);
        } else {
            response.error("Originate failed");
        }
        if !is_async || self.filters.passes(Class::Call, &response.text) {
            output.push_str(&response.text);
        }
    }
}

const QUEUED: &str = "Originate successfully queued";

/// The call data in the `Variable` headers, and whether one of them asks for auto-answer.
fn variables(request: &Request) -> Outcome<(Variables, bool)> {
    let (mut data, mut auto_answer) = (Variables::new(), false);
    for assignment in request.all("Variable").flat_map(assignments) {
        let (name, value) = assignment
            .split_once('=')
            .ok_or_else(|| Failure(format!("Invalid variable {assignment}: use NAME=VALUE")))?;
        let name = name.trim();
        if (name.contains("PJSIP_HEADER(") || name.contains("SIPADDHEADER"))
            && value.to_ascii_lowercase().contains("answer")
        {
            auto_answer = true;
        } else if !value.is_empty()
            && !name.starts_with("CALLERID(")
            && !name.starts_with("CONNECTEDLINE(")
        {
            data.insert(stored_name(name)?, value.to_owned());
        }
    }
    Ok((data, auto_answer))
}

/// Splits at commas outside brackets and quotes, and removes the quotes and backslash escapes.
fn assignments(header: &str) -> Vec<String> {
    let (mut parts, mut part) = (Vec::new(), String::new());
    let (mut letters, mut depth, mut is_quoted) = (header.chars(), 0_i32, false);
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => part.extend(letters.next()),
            '"' => is_quoted = !is_quoted,
            ',' if depth <= 0 && !is_quoted => parts.push(std::mem::take(&mut part)),
            _ => {
                depth +=
                    i32::from(matches!(letter, '(' | '[')) - i32::from(matches!(letter, ')' | ']'));
                part.push(letter);
            }
        }
    }
    parts.push(part);
    parts.retain(|part| !part.is_empty());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_separate_variables_unless_protected() {
        assert_eq!(
            assignments(r#"a=1|2,F(add,X)=y,b="3,4",c=5\,6,"#),
            ["a=1|2", "F(add,X)=y", "b=3,4", "c=5,6"]
        );
    }
}
