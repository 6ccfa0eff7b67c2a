//! Host-level checks. They reject unsafe service addresses, and reject writes while disk space is low.

use std::net::IpAddr;

use axum::extract::{MatchedPath, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use strowger_api::ops::{Flag, Operation};
use strowger_model::cluster::host::AddressBarReason;
use strowger_model::site::{FailoverMode, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::security::permissions;

#[derive(Clone, Copy)]
pub(crate) struct UploadedSiteFile<'a> {
    pub file: &'a str,
    pub text: &'a str,
}

impl UploadedSiteFile<'_> {
    /// The file name and the number of the first line that mentions `address`.
    fn location(self, address: IpAddr) -> String {
        let quoted = [format!("\"{address}\""), format!("'{address}'")];
        let mentions = |line: &str| quoted.iter().any(|text| line.contains(text.as_str()));
        match (1..).zip(self.text.lines()).find(|(_, line)| mentions(line)) {
            Some((number, _)) => format!("{}:{number}", self.file),
            None => self.file.to_owned(),
        }
    }
}

/// Checks the service addresses of a site against the nodes and their networks, before the site
/// is applied.
pub(crate) async fn check_service_addresses(
    context: &NodeContext,
    site: &Site,
    source: Option<UploadedSiteFile<'_>>,
) -> Result<(), OperatorError> {
    let address_error = |address: IpAddr, what: String| {
        let next = "correct service_addresses in [cluster]";
        let error = OperatorError::new(code::SITE_ADDRESS, what, next);
        match source {
            Some(source) => error.at(source.location(address)),
            None => error,
        }
    };
    context.facade.wait_networks_reported().await;
    let new: Vec<IpAddr> = {
        let state = context.state.read();
        for address in &site.service_addresses {
            if let Some(reason) = state.address_error_in(site, *address) {
                let mut error = address_error(*address, strowger_api::reword(&reason));
                let all_routed = Site { routed_networks: vec![(*address).into()], ..Site::default() };
                if site.is_routed(*address) {
                    error.next += ", or list only the other addresses in routed_networks";
                } else if state.service_address_error(*address, strowger_model::site::FailoverMode::Reinvite).is_none()
                {
                    error.next += ", or set takeover = \"reinvite\" there to use the nodes' own addresses";
                } else if state.address_error_in(&all_routed, *address).is_none() {
                    error.next += ", or set takeover = \"routed\" or routed_networks to move it by BGP or a hook";
                }
                return Err(error);
            }
        }
        let configured = site.service_addresses.iter();
        configured.filter(|address| !state.addresses.contains_key(address)).copied().collect()
    };
    if site.failover != FailoverMode::Address {
        return Ok(());
    }
    match context.facade.find_address_conflict(new).await {
        None => Ok(()),
        Some((address, mac)) => {
            let reason = strowger_api::reword(&AddressBarReason::Conflict(mac).to_string());
            let what = format!("{address}: {reason}; a service address must be an unused IP address");
            Err(address_error(address, what))
        }
    }
}

/// Rejects bulky writes, such as site files, imports and customers, while disk space is low. Agent, call and node
/// commands and new admin tokens are still allowed: they are small, and operators need them.
pub async fn require_disk_space(
    State(context): State<std::sync::Arc<NodeContext>>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Response {
    let is_write = matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH);
    let is_essential = |operation: &Operation| operation.flags.contains(&Flag::Essential);
    if is_write
        && !context.facade.has_disk_space()
        && !permissions::for_request(request.method().as_str(), path.as_str()).any(is_essential)
    {
        let what = "the nodes' disks are nearly full, so new data is rejected";
        let next = "free disk space; `strowger doctor` lists the affected nodes";
        return ApiError::new(code::DISK_FULL, what, next).into_response();
    }
    next.run(request).await
}
