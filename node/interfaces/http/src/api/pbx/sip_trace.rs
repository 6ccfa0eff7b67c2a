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
use strowger_sip::trace::{account_thread, options_thread, phone_thread};

use crate::api::call::ladder::{collect_sip_messages, message};

/// The number of most recent messages shown per method.
const MESSAGES_MAX: usize = 40;

pub async fn trunk_trace(
    Unscoped(context): Unscoped,
    Path(name): Path<String>,
) -> Result<Json<api::SipTrace>, ApiError> {
    let key = TrunkName::from(name.as_str());
    let trunk = context.state.read().sites.values().find_map(|row| row.site.trunks.get(&key).cloned());
    let trunk = trunk.ok_or_else(|| ApiError::not_found(format!("trunk {name}")))?;
    let hosts = trunk.destinations.iter().map(|to| &to.what).chain(&trunk.outbound_proxy);
    let addresses = hosts.flat_map(|uri| context.gauges.resolved_addresses(uri));
    let peers: Vec<SocketAddr> = addresses.filter_map(|shown| shown.split('/').next()?.parse().ok()).collect();
    let thread = trunk.account.as_ref().map(|account| account_thread(&escape_user(&account.user)));
    Ok(Json(trace(&context, thread, &peers).await))
}

pub async fn extension_trace(
    Unscoped(context): Unscoped,
    Path(number): Path<String>,
) -> Result<Json<api::SipTrace>, ApiError> {
    let peers = phones(&context, Extension::from(number.as_str()));
    let trace = trace(&context, Some(phone_thread(&escape_user(&number))), peers.as_deref().unwrap_or_default()).await;
    // A phone with a mistyped extension has a trace too.
    if peers.is_none() && trace.steps.is_empty() {
        return Err(ApiError::not_found(format!("extension {number}")));
    }
    Ok(Json(trace))
}

/// The addresses of an extension's phones; `None` for an unknown extension.
fn phones(context: &NodeContext, extension: Extension) -> Option<Vec<SocketAddr>> {
    let state = context.state.read();
    let tenant = strowger_service::tenant(&state)?;
    let contact = state.site(&tenant)?.extensions.get(&extension)?.contact.as_deref();
    let fixed = contact.and_then(|uri| Uri::parse(uri)?.socket_address());
    let bindings = state.registrations.get(&(tenant, extension)).into_iter().flat_map(|row| &row.bindings);
    Some(bindings.map(|binding| binding.flow.remote).chain(fixed).collect())
}

async fn trace(context: &NodeContext, register: Option<String>, peers: &[SocketAddr]) -> api::SipTrace {
    let options: Vec<String> = peers.iter().map(|peer| options_thread(peer.ip())).collect();
    let ((register, mut silent), (mut options, also_silent)) =
        tokio::join!(collect_sip_messages(context, Vec::from_iter(register)), collect_sip_messages(context, options));
    for (_, messages) in &mut options {
        messages.retain(|one| peers.contains(&one.remote));
    }
    let mut steps = Vec::new();
    for nodes in [register, options] {
        let all =
            nodes.into_iter().flat_map(|(node, messages)| messages.into_iter().map(move |one| message(node, one)));
        let mut all: Vec<_> = all.collect();
        all.sort_by_key(|(at, _)| *at);
        steps.extend(all.split_off(all.len().saturating_sub(MESSAGES_MAX)));
    }
    steps.sort_by_key(|(at, _)| *at);
    silent.extend(also_silent);
    silent.sort();
    silent.dedup();
    api::SipTrace {
        steps: steps.into_iter().map(|(_, step)| step).collect(),
        silent_nodes: silent.iter().map(ToString::to_string).collect(),
    }
}
