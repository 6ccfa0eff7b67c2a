//! Middleware that makes requests linearizable: before one is authorised, this node applies every acknowledged write.
//!
//! A live view may ask for a local read instead. A node without quorum serves only its status, marked as stale.

use std::sync::Arc;

use axum::extract::{MatchedPath, Request, State};
use axum::http::HeaderValue;
use axum::middleware::Next;
use axum::response::Response;
use strowger_api::ops::{self, Flag};
use strowger_api::{LOG_INDEX_HEADER, PREFER_LOCAL_READ, STALE_HEADER};
use strowger_model::security::access::Author;
use strowger_model::site::PrivacyLevel;
use strowger_platform::masking::Mask;
use strowger_service::NodeContext;
use strowger_service::error::ApiError;
use strowger_service::security::permissions;
use strowger_service::security::principal::Principal;

/// What an operator needs while a restored cluster is still reapplying erasures.
const OPERATIONAL_PATHS: [&str; 6] =
    ["/v1/alarms", "/v1/cluster", "/v1/nodes", "/v1/quarantine", "/v1/restore-holds", "/v1/site"];

/// Marks a status request that is served without quorum. It holds the error for callers who may not make one.
#[derive(Clone)]
pub struct StaleRead(strowger_platform::operator_error::OperatorError);

impl StaleRead {
    /// Admits only the cluster's admin token, since any login may have been revoked, and hides personal data, since it
    /// may have been erased.
    pub fn admit(&self, context: &NodeContext, principal: Option<Principal>) -> Result<Principal, ApiError> {
        let principal = principal.filter(|principal| matches!(principal.author, Author::Admin { .. }));
        let principal = principal.ok_or_else(|| self.0.clone())?;
        let mask = Mask::for_role(&context.state.read(), principal.role);
        Ok(Principal { mask: mask.at_most(PrivacyLevel::Hidden).hiding_content(true), ..principal })
    }
}

pub async fn gate(
    State(context): State<Arc<NodeContext>>,
    mut request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    // Monitoring matters most without quorum, and metrics describe only this node.
    if request.uri().path() == ops::metrics::OPERATION.path {
        return Ok(next.run(request).await);
    }
    let is_read = request.method().is_safe();
    // A node that has just lost its lease may be cut off, so only a read index can tell what it may serve.
    let may_read_locally = || context.has_quorum() && context.check_erasures_reapplied().is_ok();
    let barrier = if is_read && prefers_local_read(&request) && may_read_locally() {
        Ok(())
    } else if OPERATIONAL_PATHS.iter().any(|path| request.uri().path().starts_with(path)) {
        context.wait_for_read_index().await
    } else {
        context.read_barrier().await
    };
    let is_stale = barrier.is_err();
    match barrier {
        Err(ApiError(error)) if is_status(&request) => drop(request.extensions_mut().insert(StaleRead(error))),
        barrier => barrier?,
    }
    let applied = context.cluster.applied();
    let index_before = *applied.borrow();
    let mut response = next.run(request).await;
    if is_read && !is_stale {
        // A long poll may have outlasted the quorum.
        context.check_not_stale()?;
    }
    let index = if is_read { index_before } else { *applied.borrow() };
    response.headers_mut().insert(LOG_INDEX_HEADER, index.into());
    if is_stale {
        response.headers_mut().insert(STALE_HEADER, HeaderValue::from_static("true"));
    }
    Ok(response)
}

fn prefers_local_read(request: &Request) -> bool {
    let lists = request.headers().get_all("prefer").iter().filter_map(|list| list.to_str().ok());
    let mut preferences = lists.flat_map(|list| list.split(','));
    // A backup is named after the time at which it is taken, so it must have every earlier write.
    request.uri().path() != ops::backup::OPERATION.path
        && preferences.any(|preference| preference.trim().eq_ignore_ascii_case(PREFER_LOCAL_READ))
}

fn is_status(request: &Request) -> bool {
    let path = request.extensions().get::<MatchedPath>().map_or("", MatchedPath::as_str);
    permissions::for_request(request.method().as_str(), path).any(|operation| operation.flags.contains(&Flag::Status))
}
