//! Actions on existing channels.

use std::sync::Arc;

use strowger_api::{Action, LegAction};

use super::channel::{ACCOUNT_CODE, Channel, bridged, live_channels};
use super::message::{Request, parse_bool};
use super::response::{Failure, Outcome, Response};
use super::{Manager, reject_unsupported};
use crate::view::Call;

impl Manager {
    pub(super) async fn hang_up(&self, request: &Request, response: &mut Response) -> Outcome {
        let calls = self.session.calls();
        let channel = requested_channel(&calls, request)?;
        let (call, leg) = (channel.call.id.to_string(), channel.leg.id.to_string());
        self.session.command(Action::CallLeg { call, leg, action: LegAction::Hangup }).await?;
        response.done("Channel Hungup")
    }

    /// Handles `Redirect`. A caller who is not yet connected is redirected directly; for a bridged channel, the other
    /// party performs a blind transfer.
    pub(super) async fn redirect(&self, request: &Request, response: &mut Response) -> Outcome {
        reject_unsupported(request, &["ExtraChannel"])?;
        let calls = self.session.calls();
        let channel = requested_channel(&calls, request)?;
        let peer = match *bridged(channel.call).as_slice() {
            [this, peer] | [peer, this] if this.leg.id == channel.leg.id => peer,
            [] => {
                let to = request.get("Exten").ok_or("Exten not specified")?.to_owned();
                let call = channel.call.id.to_string();
                self.session.command(Action::CallRedirect { call, to }).await?;
                return response.done("Redirect successful");
            }
            _ => return Err("Redirect failed: the channel is not in a two-party call".into()),
        };
        self.transfer_by(peer, request, false).await?;
        response.done("Redirect successful")
    }

    pub(super) async fn play_dtmf(&self, request: &Request, response: &mut Response) -> Outcome {
        let calls = self.session.calls();
        let channel = requested_channel(&calls, request).map_err(|_| "Channel not found")?;
        let digit = request.get("Digit").ok_or("No digit specified")?;
        let duration = request.get("Duration").map(str::parse::<u32>).transpose();
        let duration = duration.map_err(|_| "Could not convert Duration parameter")?;
        let dtmf = Action::CallDtmf {
            call: channel.call.id.to_string(),
            digits: digit.chars().take(1).collect(),
            leg: Some(channel.leg.id.to_string()),
            // Clamp between Asterisk's minimum DTMF duration and our maximum.
            duration_ms: duration.map(|ms| ms.clamp(100, 2_000)),
            receive: request.get("Receive").and_then(parse_bool) == Some(true),
        };
        self.session.command(dtmf).await?;
        response.done("DTMF successfully queued")
    }

    /// Handles `MixMonitorMute` by pausing or resuming the recording in both directions, ignoring `Direction`. Unmuting
    /// never starts a new recording.
    pub(super) async fn mute_recording(&self, request: &Request, response: &mut Response) -> Outcome {
        let on = parse_bool(request.get("State").ok_or("No state specified")?) == Some(false);
        let calls = self.session.calls();
        let channel = requested_channel(&calls, request)?;
        if channel.call.row.recording.id.is_none() {
            return Err("Cannot set mute flag".into());
        }
        let call = channel.call.id.to_string();
        self.session.command(Action::CallRecord { call, on }).await?;
        response.success();
        Ok(())
    }

    pub(super) async fn transfer(&self, request: &Request, consult: bool) -> Outcome {
        let calls = self.session.calls();
        self.transfer_by(requested_channel(&calls, request)?, request, consult).await
    }

    async fn transfer_by(&self, transferor: Channel<'_>, request: &Request, consult: bool) -> Outcome {
        let to = request.get("Exten").ok_or("No extension specified")?;
        // Clients end the number with # to skip Asterisk's digit timeout.
        let to = to.trim_end_matches('#').to_owned();
        if transferor.leg.extension.is_none() && transferor.leg.agent.is_none() {
            return Err("Transfer failed: only a party connected to an extension can be transferred".into());
        }
        if !self.session.can_transfer_as(transferor.leg)? {
            return Err("Permission denied".into());
        }
        let (call, transferor) =
            (transferor.call.id.to_string(), transferor.leg.extension.as_ref().map(ToString::to_string));
        self.session.command(Action::CallTransfer { call, to, by: transferor, consult }).await?;
        Ok(())
    }

    pub(super) async fn cancel_transfer(&self, request: &Request, response: &mut Response) -> Outcome {
        let call = requested_channel(&self.session.calls(), request)?.call.id.to_string();
        self.session.command(Action::CallReconnect { call }).await?;
        response.done("CancelAtxfer successfully queued")
    }

    pub(super) async fn set_variable(&self, request: &Request, response: &mut Response) -> Outcome {
        let name = call_data_key(request.get("Variable").ok_or("No variable specified")?)?;
        let call = requested_channel(&self.session.calls(), request)?.call.id.to_string();
        let data = [(name, request.get("Value").unwrap_or_default().to_owned())].into();
        self.session.command(Action::CallData { call, data }).await?;
        response.done("Variable Set")
    }
}

/// Maps a channel variable name to its call data key. Call data is shared by all legs, so the inheritance prefixes
/// (`_`, `__`) are dropped.
pub(super) fn call_data_key(name: &str) -> Outcome<String> {
    if name == "CHANNEL(accountcode)" {
        return Ok(ACCOUNT_CODE.to_owned());
    }
    if name.contains('(') && !name.starts_with("CDR(") {
        return Err(Failure(format!("Dialplan function {name} is not supported")));
    }
    Ok(name.trim_start_matches('_').to_owned())
}

pub(super) fn all_channels(calls: &[Arc<Call>]) -> impl Iterator<Item = Channel<'_>> {
    calls.iter().flat_map(|call| live_channels(call))
}

/// Looks up the channel whose name or `Uniqueid` matches the `Channel` header.
pub(super) fn requested_channel<'c>(calls: &'c [Arc<Call>], request: &Request) -> Outcome<Channel<'c>> {
    let name = request.get("Channel").ok_or("No channel specified")?;
    let found =
        all_channels(calls).find(|channel| channel.name().eq_ignore_ascii_case(name) || channel.unique_id() == name);
    found.ok_or_else(|| "No such channel".into())
}
