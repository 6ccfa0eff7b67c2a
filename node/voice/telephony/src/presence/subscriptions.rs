//! SUBSCRIBE for BLF and MWI (RFC 6665). Every request is digest-authenticated, and the subscription is committed
//! before the response. The holder of the service address then sends the NOTIFYs (`blf_mwi`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{Extension, TenantId};
use strowger_model::pbx::subscription::{Subscribe, SubscriptionRow};
use strowger_model::{encoding, limits};
use strowger_sip::dialog::Dialog;
use strowger_sip::endpoint::IncomingRequest;
use strowger_sip::message::{HeaderName, Request, Response, response_to};
use strowger_sip::registrar::ExpiryBounds;
use strowger_sip::subscription::EventPackage;
use strowger_sip::token::LegToken;
use strowger_supervisor::task;

use super::blf_mwi;
use crate::Shared;
use crate::limits::PHONE_EXPIRES_S;
use crate::registrar::busy_response;
use crate::security::auth;
use crate::security::extension_limits::RateLimitedRequest;

/// Commit timeout for a SUBSCRIBE. The phone retries on failure.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(900);

/// The expiry range that we grant.
const BOUNDS: ExpiryBounds = ExpiryBounds {
    min_s: limits::SUBSCRIPTION_S_MIN,
    max_s: limits::SUBSCRIPTION_S_MAX,
    default_s: limits::SUBSCRIPTION_S_MAX,
};

/// The expiry range for self-provisioned phones. It is short, because a removed phone keeps receiving notifications
/// until its subscriptions expire.
const PHONE_BOUNDS: ExpiryBounds = ExpiryBounds { max_s: PHONE_EXPIRES_S, default_s: PHONE_EXPIRES_S, ..BOUNDS };

pub async fn serve(shared: Arc<Shared>, request: IncomingRequest) {
    let response = handle_subscribe(&shared, &request).await;
    request.respond(&response);
}

async fn handle_subscribe(shared: &Arc<Shared>, incoming: &IncomingRequest) -> Response {
    let request = incoming.request();
    let flow = incoming.flow();
    let event = request.headers.get(&HeaderName::Event).unwrap_or_default();
    let Some(package) = EventPackage::from_event(event) else {
        let rejection = incoming.response(489);
        return rejection.with_header(HeaderName::AllowEvents, EventPackage::allow_events());
    };
    if !shared.cluster.lease_valid() {
        return busy_response(incoming);
    }
    let Some((tenant, site)) = auth::tenant_of(shared, request) else {
        return incoming.response(404);
    };
    // Unknown extensions are challenged too, to prevent enumeration.
    let sender = match auth::authenticate(shared, &site, None, incoming) {
        Ok(sender) => sender,
        Err(rejection) => return rejection,
    };
    let (subscriber_key, source) = ((tenant, sender.extension), flow.remote.ip());
    let kind = RateLimitedRequest::Subscription;
    let extensions = &shared.extension_limits;
    if !shared.trusts(source) && !extensions.admit_request(kind, &subscriber_key, source, Instant::now()) {
        return busy_response(incoming);
    }
    if !package.is_accepted(request) {
        return incoming.response(406);
    }
    let bounds = if sender.is_provisioned { PHONE_BOUNDS } else { BOUNDS };
    let expires_s = match bounds.grant(request.headers.expires()) {
        Ok(expires_s) => expires_s,
        Err(reason) => return reason.add_headers(incoming.response(reason.status())),
    };
    let Some(params) = subscribe_params(shared, subscriber_key, incoming, expires_s) else {
        return incoming.response(481);
    };
    let is_watchable = shared.state.read().is_watchable(&site, &params.watched);
    let (tag, is_renewal) = (params.tag.clone(), params.is_renewal);
    let reply = if !is_watchable {
        return incoming.response(404);
    } else if expires_s == 0 && !is_renewal {
        // A one-off state fetch.
        task::spawn(blf_mwi::notify_once(Arc::clone(shared), params));
        Ok(Reply::Done)
    } else {
        shared.commands.propose(&Command::Subscribe(params), COMMIT_TIMEOUT).await
    };
    match reply {
        Ok(Reply::Done) => {
            let mut response = response_to(request, 200, "", Some(&tag))
                .with_header(HeaderName::Expires, expires_s.to_string())
                .with_header(HeaderName::Contact, incoming.contact());
            // Keep record-routing proxies on the path of in-dialog requests.
            for proxy in request.headers.get_all(&HeaderName::RecordRoute) {
                response.headers.push(HeaderName::RecordRoute, proxy);
            }
            response
        }
        Ok(Reply::Refused(Rejection::OutOfOrder)) => incoming.response(500),
        Ok(Reply::Refused(Rejection::NotFound(_))) if is_renewal => incoming.response(481),
        Ok(Reply::Refused(Rejection::NotFound(_))) => incoming.response(404),
        Ok(Reply::Refused(_)) => incoming.response(403),
        Ok(_) => incoming.response(500),
        Err(_) => busy_response(incoming),
    }
}

/// Builds the subscribe command; `None` if the request refreshes an unknown subscription.
fn subscribe_params(
    shared: &Shared,
    (tenant, subscriber): (TenantId, Extension),
    incoming: &IncomingRequest,
    expires_s: u32,
) -> Option<Subscribe> {
    let (request, flow) = (incoming.request(), incoming.flow());
    let headers = &request.headers;
    let event = headers.get(&HeaderName::Event).unwrap_or_default();
    let (tag, watched, stored) = match headers.to_tag() {
        Some(tag) => {
            let key = (tenant.clone(), subscriber.clone(), tag.to_owned());
            let row = shared.state.read().subscriptions.get(&key).cloned()?;
            let stored = dialog_of(&row).filter(|stored| is_in_dialog(stored, request))?;
            (key.2, row.watched, Some(stored))
        }
        None => {
            let target_user = request.uri.user_text().unwrap_or_default();
            // Some phones put the voicemail access code in the URI. MWI always covers the subscriber's own mailbox.
            let is_mwi = EventPackage::from_event(event) == Some(EventPackage::MessageSummary);
            let watched = if is_mwi { subscriber.to_string() } else { target_user };
            let from_tag = headers.from_tag().unwrap_or_default();
            let parts = [headers.call_id(), from_tag, &watched, event];
            // Derived from the request, so that a SUBSCRIBE retransmitted to another node finds the same subscription.
            let tag = shared.endpoint()?.token_key().subscription_tag(&parts);
            (tag, Extension::from(watched), None)
        }
    };
    let mut dialog = Dialog::from_invite(request, NO_LEG, tag.clone(), flow);
    let is_renewal = stored.is_some();
    if let Some(stored) = stored {
        // The route set is fixed when the dialog is created (RFC 3261 §12.2).
        dialog.route_set = stored.route_set;
        if headers.contact_uri().is_none() {
            dialog.remote_target = stored.remote_target;
        }
    }
    Some(Subscribe {
        tenant,
        subscriber,
        tag,
        watched,
        event: event.to_owned(),
        address: flow.local.ip(),
        cseq: headers.cseq().map_or(0, |cseq| cseq.number),
        expires_s,
        dialog: encoding::encode(&dialog),
        is_renewal,
    })
}

/// Subscription dialogs have no leg.
const NO_LEG: LegToken = LegToken { index: 0, n: 0, epoch: 0 };

pub(crate) fn dialog_of(row: &SubscriptionRow) -> Option<Dialog> {
    encoding::decode(&row.dialog).ok()
}

/// Whether a request belongs to this dialog. The To tag has already been matched.
fn is_in_dialog(dialog: &Dialog, request: &Request) -> bool {
    let from_tag = request.headers.from_tag().unwrap_or_default();
    dialog.call_id == request.headers.call_id() && dialog.remote_tag == from_tag
}
