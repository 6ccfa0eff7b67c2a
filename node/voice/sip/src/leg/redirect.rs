//! Follows a trunk's redirect to another of its servers (RFC 3261 §8.1.3.4).
//!
//! A redirect to another number is left to the leg's owner, since it would bypass call barring and spending limits.

use super::machine::LegMachine;
use crate::endpoint::EndpointCore;
use crate::limits;
use crate::message::{HeaderName, Response, Uri};
use crate::registrar::redirect_targets;
use crate::transport::Flow;

/// The target set of an INVITE.
#[derive(Clone, Default, serde::Serialize, serde::Deserialize)]
pub(super) struct Redirects {
    targets: Vec<(Uri, Flow)>,
    tried: usize,
}

impl LegMachine {
    /// Sends the INVITE to the next target after a redirect or a server failure. False if there is none.
    pub(super) fn follow_redirect(&mut self, core: &EndpointCore, response: &Response) -> bool {
        let (Some(router), Some(invite)) = (&self.router, &mut self.uac_invite) else {
            return false;
        };
        if invite.cancelled || !matches!(response.status, 300..=302 | 408 | 500..=599) {
            return false;
        }
        let (dialog, redirects) = (&mut self.dialog, &mut invite.redirects);
        for mut uri in redirect_targets(response) {
            uri.headers.clear();
            uri.user = uri.user.or_else(|| dialog.remote_target.user.clone());
            let is_new = uri != dialog.remote_target && redirects.targets.iter().all(|(known, _)| *known != uri);
            if is_new
                && redirects.targets.len() < limits::REDIRECTS_MAX
                && is_same_number(&uri, &dialog.remote.uri)
                && let Some(flow) = router(&uri, &dialog.flow)
            {
                redirects.targets.push((uri, flow));
            }
        }
        let next = redirects.targets.get(redirects.tried).cloned();
        let Some(((uri, flow), mut request)) = next.zip(invite.request.clone()) else {
            return false;
        };
        redirects.tried += 1;
        // With a route set, the first hop is still the proxy.
        if dialog.route_set.is_empty() {
            dialog.flow = flow;
        }
        dialog.remote_target = uri.clone();
        request.uri = uri;
        // A digest covers the Request-URI, and our Contact depends on the flow.
        for name in [HeaderName::Authorization, HeaderName::ProxyAuthorization, HeaderName::Contact] {
            request.headers.remove(&name);
        }
        self.retry_invite(core, request);
        true
    }
}

/// True if the numbers differ only by a country code, routing prefix or parameters such as `;npdi` (RFC 4694).
fn is_same_number(uri: &Uri, other: &Uri) -> bool {
    let [number, other] = [uri, other].map(|uri| {
        let user = uri.user_text().unwrap_or_default();
        user.split(';').next().unwrap_or("").trim_start_matches(['+', '0']).to_owned()
    });
    number == other || number.len().min(other.len()) >= 7 && (number.ends_with(&other) || other.ends_with(&number))
}
