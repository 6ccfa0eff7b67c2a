//! Actions on existing channels.

use std::sync::Arc;

use strowger_api::{Action, LegAction, ops};

use super::channel::{Channel, bridge_id, bridged, channels, live_channels, variables};
use super::message::{Request, boolean};
use super::response::{Failure, Outcome, Response};
use super::{Manager, unsupported};
use crate::view::Call;

impl Manager {
    pub(super) async fn hang_up(&self, request: &Request, response: &mut Response) -> Outcome {
        let calls = self.session.calls();
        let channel = named(&calls, request)?;
        let (call, leg) = (channel.call.id.to_string(), channel.leg.id.to_string());
        self.session
            .command(Action::CallLeg {
                call,
                leg,
                action: LegAction::Hangup,
            })
            .await?;
        response.done("Channel Hungup")
    }

    /// A blind transfer of the channel by its peer.
    pub(super) async fn redirect(&self, request: &Request, response: &mut Response) -> Outcome {
        unsupported(request, &["ExtraChannel"])?;
        let calls = self.session.calls();
        let channel = named(&calls, request)?;
        let peer = match *bridged(channel.call).as_slice() {
            [own, peer] | [peer, own] if own.leg.id == channel.leg.id => peer,
            _ => return Err("Redirect failed: the channel is not in a two-party call".into()),
        };
        self.transfer_by(peer, request, false).await?;
        response.done("Redirect successful")
    }

    pub(super) async fn transfer(&self, request: &Request, consult: bool) -> Outcome {
        let calls = self.session.calls();
        self.transfer_by(named(&calls, request)?, request, consult)
            .await
    }

    async fn transfer_by(&self, by: Channel<'_>, request: &Request, consult: bool) -> Outcome {
        let to = request.get("Exten").ok_or("No extension specified")?;
        // Clients end the number with # to skip Asterisk's digit timeout.
        let to = to.trim_end_matches('#').to_owned();
        if by.leg.extension.is_none() && by.leg.agent.is_none() {
            return Err(
                "Transfer failed: only the party that an extension talks to can be transferred"
                    .into(),
            );
        }
        if !self.session.can_transfer_as(by.leg)? {
            return Err("Permission denied".into());
        }
        let (call, by) = (
            by.call.id.to_string(),
            by.leg.extension.as_ref().map(ToString::to_string),
        );
        self.session
            .command(Action::CallTransfer {
                call,
                to,
                by,
                consult,
            })
            .await?;
        Ok(())
    }

    pub(super) async fn cancel_transfer(
        &self,
        request: &Request,
        response: &mut Response,
    ) -> Outcome {
        let call = named(&self.session.calls(), request)?.call.id.to_string();
        self.session.command(Action::CallReconnect { call }).await?;
        response.done("CancelAtxfer successfully queued")
    }

    pub(super) fn status(&self, request: &Request, response: &mut Response) -> Outcome {
        self.session.authorize(ops::call_list::OPERATION)?;
        let (calls, now) = (self.session.calls(), self.cti.context.now());
        let listed = match request.get("Channel") {
            Some(_) => vec![named(&calls, request)?],
            None => all(&calls).collect(),
        };
        let names: Vec<&str> = request
            .get("Variables")
            .into_iter()
            .flat_map(|names| names.split(','))
            .map(str::trim)
            .collect();
        if names.len() > strowger_core::limits::CALL_VARIABLES {
            return Err("Too many variables".into());
        }
        response.start_list("Channel status will follow");
        for channel in listed {
            let (application, argument) = application(channel);
            let mut item = response.item("Status");
            item.put("Privilege", "Call")
                .channel("", channel)
                .put("Type", "PJSIP")
                .put("DNID", &channel.call.dialled)
                .put("BridgeID", bridge_of(channel))
                .put("Application", application)
                .put("Data", argument)
                .put("Seconds", now.since(channel.leg.started_at) / 1_000);
            let values = match request.get("AllVariables").and_then(boolean) {
                Some(true) => variables(channel.call),
                _ => names
                    .iter()
                    .map(|&name| (name.to_owned(), variable(channel, name)))
                    .collect(),
            };
            for (name, value) in values {
                item.put("Variable", format!("{name}={value}"));
            }
        }
        response.end_list("StatusComplete")
    }

    pub(super) fn show_channels(&self, response: &mut Response) -> Outcome {
        self.session.authorize(ops::call_list::OPERATION)?;
        let (calls, now) = (self.session.calls(), self.cti.context.now());
        response.start_list("Channels will follow");
        for channel in all(&calls) {
            let (application, argument) = application(channel);
            let seconds = now.since(channel.leg.started_at) / 1_000;
            let duration = format!(
                "{:02}:{:02}:{:02}",
                seconds / 3_600,
                seconds / 60 % 60,
                seconds % 60
            );
            response
                .item("CoreShowChannel")
                .channel("", channel)
                .put("Application", application)
                .put("ApplicationData", argument)
                .put("Duration", duration)
                .put("BridgeId", bridge_of(channel));
        }
        response.end_list("CoreShowChannelsComplete")
    }

    pub(super) fn get_variable(&self, request: &Request, response: &mut Response) -> Outcome {
        self.session.authorize(ops::call_list::OPERATION)?;
        let name = request.get("Variable").ok_or("No variable specified")?;
        let value = variable(named(&self.session.calls(), request)?, name);
        response.success().put("Variable", name).put("Value", value);
        Ok(())
    }

    pub(super) async fn set_variable(&self, request: &Request, response: &mut Response) -> Outcome {
        let name = stored_name(request.get("Variable").ok_or("No variable specified")?)?;
        let call = named(&self.session.calls(), request)?.call.id.to_string();
        let data = [(name, request.get("Value").unwrap_or_default().to_owned())].into();
        self.session
            .command(Action::CallData { call, data })
            .await?;
        response.done("Variable Set")
    }
}

/// The name in the call data. That belongs to the whole call, so the underscores that ask for inheritance are dropped.
pub(super) fn stored_name(name: &str) -> Outcome<String> {
    if name.contains('(') && !name.starts_with("CDR(") {
        return Err(Failure(format!(
            "Dialplan function {name} is not supported"
        )));
    }
    Ok(name.trim_start_matches('_').to_owned())
}

fn all(calls: &[Arc<Call>]) -> impl Iterator<Item = Channel<'_>> {
    calls.iter().flat_map(|call| live_channels(call))
}

/// The channel with the name or `Uniqueid` in the `Channel` header.
fn named<'c>(calls: &'c [Arc<Call>], request: &Request) -> Outcome<Channel<'c>> {
    let name = request.get("Channel").ok_or("No channel specified")?;
    let found = all(calls)
        .find(|channel| channel.name().eq_ignore_ascii_case(name) || channel.unique_id() == name);
    found.ok_or_else(|| "No such channel".into())
}

fn is_bridged(channel: Channel<'_>) -> bool {
    bridged(channel.call)
        .iter()
        .any(|other| other.leg.id == channel.leg.id)
}

fn bridge_of(channel: Channel<'_>) -> String {
    if is_bridged(channel) {
        bridge_id(channel.call)
    } else {
        String::new()
    }
}

/// The dialplan application that Asterisk would be running, with its argument.
fn application(channel: Channel<'_>) -> (&'static str, String) {
    let is_first = channels(channel.call)
        .next()
        .is_some_and(|first| first.leg.id == channel.leg.id);
    let callee = live_channels(channel.call)
        .filter(|other| other.leg.id != channel.leg.id)
        .last();
    match (&channel.call.row.visit, callee) {
        _ if channel.leg.agent.is_some() => ("AppQueue", "(Outgoing Line)".to_owned()),
        _ if !is_first || channel.is_ringing() => ("AppDial", "(Outgoing Line)".to_owned()),
        (Some(visit), _) => ("Queue", visit.queue.to_string()),
        (None, Some(callee)) => ("Dial", format!("PJSIP/{}", callee.dial_string())),
        (None, None) => ("", String::new()),
    }
}

fn variable(channel: Channel<'_>, name: &str) -> String {
    match name {
        "CHANNEL" | "CHANNEL(name)" => channel.name(),
        "UNIQUEID" | "CHANNEL(uniqueid)" | "CDR(uniqueid)" => channel.unique_id(),
        "CHANNEL(linkedid)" | "CDR(linkedid)" => channel.linked_id(),
        "CALLERID(num)" | "CALLERID(number)" => channel.leg.number.clone(),
        "CALLERID(name)" => channel.leg.name.clone(),
        "CALLERID(dnid)" | "FROM_DID" => channel.call.dialled.clone(),
        "EXTEN" => channel.exten.to_owned(),
        "CONTEXT" => channel.context().to_owned(),
        "BRIDGEPEER" => channel
            .peer()
            .filter(|_| is_bridged(channel))
            .map(Channel::name)
            .unwrap_or_default(),
        "STROWGER_CALL" => channel.call.id.to_string(),
        _ => variables(channel.call)
            .remove(name.trim_start_matches('_'))
            .unwrap_or_default(),
    }
}
