//! IP addresses that are banned manually or after failed authentication.

use std::net::IpAddr;

use axum::Json;
use axum::extract::{ConnectInfo, Path};
use ipnet::IpNet;
use strowger_api as api;
use strowger_model::command::{Command, Rejection};
use strowger_model::ids::NodeId;
use strowger_model::limits::{BAN_REASON_BYTES, DAY_MS, MANUAL_BAN_MAX_MS};
use strowger_model::security::ban::{BanRow, NewBan, banned_network, source_of};
use strowger_service::commit::wait_applied;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::set_audit_target;
use strowger_service::view;

use crate::api::listen::Peer;

pub async fn bans(Unscoped(context): Unscoped) -> Json<Vec<api::Ban>> {
    Json(view::security::limits::bans(&context.state.read()))
}

fn parse_network(source: &str) -> Result<IpNet, ApiError> {
    let address = source.parse::<IpAddr>().map(IpNet::from);
    address.or_else(|_| source.parse()).map_err(|_| {
        let what = format!("invalid IP address or network \"{source}\"");
        ApiError::bad_request(what, "use a value such as 198.51.100.7 or 198.51.100.0/24")
    })
}

pub async fn ban(
    Unscoped(context): Unscoped,
    ConnectInfo(peer): ConnectInfo<Peer>,
    Body(request): Body<api::NewBan>,
) -> Result<Json<api::ManualBan>, ApiError> {
    let network = banned_network(parse_network(&request.source)?);
    set_audit_target(&network.to_string());
    let for_s = request.for_s.unwrap_or(DAY_MS / 1_000);
    let duration_ms = for_s.saturating_mul(1_000);
    if !(1_000..=MANUAL_BAN_MAX_MS).contains(&duration_ms) {
        let what = format!("invalid ban duration: {for_s} seconds");
        return Err(ApiError::bad_request(what, "use 1 second to 365 days"));
    }
    let reason = request.reason.unwrap_or_default();
    if reason.len() > BAN_REASON_BYTES {
        let next = format!("use at most {BAN_REASON_BYTES} bytes");
        return Err(ApiError::bad_request("the reason is too long", &next));
    }
    let client_address = peer.0.ip().to_canonical();
    if network.contains(&client_address) {
        let what = format!("{client_address} is your own address");
        return Err(ApiError::from_rejection(&Rejection::Conflict(what)));
    }
    let new = NewBan { network, duration_ms, reason, node: NodeId(context.cluster.node()) };
    context.commit(&Command::BanAdd(new)).await?;
    let key = (source_of(network.addr()), String::new());
    wait_applied(&context, |state| state.bans.contains_key(&key)).await;
    let state = context.state.read();
    let bindings = state.registrations.values().flat_map(|row| &row.bindings);
    let phones = bindings.filter(|phone| network.contains(&phone.flow.remote.ip().to_canonical()));
    Ok(Json(api::ManualBan {
        source: state.bans.get(&key).map(BanRow::name).unwrap_or_default(),
        phones: u64::try_from(phones.count()).unwrap_or(u64::MAX),
    }))
}

pub async fn unban(
    Unscoped(context): Unscoped,
    Path(source): Path<String>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let address = parse_network(&source)?.network();
    let command = Command::BanLift { source: address };
    context.commit(&command).await?;
    let lifted = source_of(address);
    let is_lifted = |state: &strowger_state::State| {
        let mut bans = state.bans.keys();
        bans.all(|(banned, _)| *banned != lifted)
    };
    wait_applied(&context, is_lifted).await;
    Ok(Json(serde_json::json!({ "source": lifted.to_string() })))
}
