//! SIP traces outside calls: the REGISTER and OPTIONS transactions of a trunk or extension.

use std::net::SocketAddr;

use axum::Json;
use axum::extract::Path;
use strowger_api as api;
use strowger_model::ids::{Extension, TrunkName};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::reader::Unscoped;
use strowger_sip::message::{Uri, escape_user};
use strowger_sip::trace::{account_trace_key, options_trace_key, phone_trace_key};

use crate::api::call::ladder::{collect_sip_messages, message_step};

/// The number of most recent messages shown per method.
const MESSAGES_MAX: usize = 40;

pub async fn trunk_trace(
    Unscoped(context): Unscoped,
    Path(name): Path<String>,
) -> Result<Json<api::SipTrace>, ApiError> {
    let key = TrunkName::from(name.as_str());
    let trunk = context.state.read().sites.values().find_map(|row| row.site.trunks.get(&key).cloned());
    let trunk = trunk.ok_or_else(|| ApiError::not_found(format!("trunk {name}")))?;
    let hosts = trunk.destinations.iter().map(|to| &to.value).chain(&trunk.outbound_proxy);
    let addresses = hosts.flat_map(|uri| context.facade.resolved_addresses(uri));
    let peers: Vec<SocketAddr> = addresses.filter_map(|address| address.split('/').next()?.parse().ok()).collect();
    let trace_key = trunk.account.as_ref().map(|account| account_trace_key(&escape_user(&account.user)));
    Ok(Json(trace(&context, trace_key, &peers).await))
}

pub async fn extension_trace(
    Unscoped(context): Unscoped,
    Path(number): Path<String>,
) -> Result<Json<api::SipTrace>, ApiError> {
    let peers = phone_addresses(&context, Extension::from(number.as_str()));
    let trace =
        trace(&context, Some(phone_trace_key(&escape_user(&number))), peers.as_deref().unwrap_or_default()).await;
    // A phone that registers with a mistyped extension also leaves a trace, so an unknown extension is an error only if
    // there is none.
    if peers.is_none() && trace.steps.is_empty() {
        return Err(ApiError::not_found(format!("extension {number}")));
    }
    Ok(Json(trace))
}

/// The addresses of an extension's phones; `None` for an unknown extension.
fn phone_addresses(context: &NodeContext, extension: Extension) -> Option<Vec<SocketAddr>> {
    let state = context.state.read();
    let tenant = strowger_service::tenant(&state)?;
    let contact = state.site(&tenant)?.extensions.get(&extension)?.contact.as_deref();
    let static_contact = contact.and_then(|uri| Uri::parse(uri)?.socket_address());
    let bindings = state.registrations.get(&(tenant, extension)).into_iter().flat_map(|row| &row.bindings);
    Some(bindings.map(|binding| binding.flow.remote).chain(static_contact).collect())
}

async fn trace(context: &NodeContext, register: Option<String>, peers: &[SocketAddr]) -> api::SipTrace {
    let options: Vec<String> = peers.iter().map(|peer| options_trace_key(peer.ip())).collect();
    let ((register, mut unresponsive), (mut options, options_unresponsive)) =
        tokio::join!(collect_sip_messages(context, Vec::from_iter(register)), collect_sip_messages(context, options));
    for (_, messages) in &mut options {
        messages.retain(|message| peers.contains(&message.remote));
    }
    let mut steps = Vec::new();
    for nodes in [register, options] {
        let all = nodes.into_iter().flat_map(|(node, messages)| {
            messages.into_iter().map(move |traced_message| message_step(node, traced_message))
        });
        let mut all: Vec<_> = all.collect();
        all.sort_by_key(|(at, _)| *at);
        steps.extend(all.split_off(all.len().saturating_sub(MESSAGES_MAX)));
    }
    steps.sort_by_key(|(at, _)| *at);
    unresponsive.extend(options_unresponsive);
    unresponsive.sort();
    unresponsive.dedup();
    api::SipTrace {
        steps: steps.into_iter().map(|(_, step)| step).collect(),
        unresponsive_nodes: unresponsive.iter().map(ToString::to_string).collect(),
    }
}
