//! Serves pages and the REST API under the public DNS name, on the service addresses that this node holds.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use strowger_model::ids::NodeId;
use strowger_model::site::Web;
use strowger_platform::alarms::{Severity, wall};
use strowger_platform::certificate::Certificate;
use strowger_platform::limits::{CERTIFICATE_CHECK_INTERVAL, CERTIFICATE_EXPIRY_WARNING_MS};
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_supervisor::task;
use tokio_util::sync::DropGuard;

use super::listen::{ApiListener, ConnectionBudget};
use super::security::certificate::installed;

/// The subject of the certificate alarm and the listener alarm.
const SUBJECT: &str = "web";

/// Everything that the listeners and the certificate depend on.
#[derive(PartialEq)]
struct Desired {
    web: Option<Web>,
    addresses: BTreeSet<SocketAddr>,
    secrets_version: Option<u64>,
}

pub(super) fn configured(context: &NodeContext) -> Option<Web> {
    context.state.read().sites.values().find_map(|row| row.site.web.clone())
}

fn desired(context: &NodeContext) -> Desired {
    let (web, node) = (configured(context), NodeId(context.cluster.node()));
    let secrets_version = context.cluster.rows().secrets_version();
    let state = context.state.read();
    let held = state.addresses.values().filter(|row| row.holder == Some(node));
    let addresses = held.filter_map(|row| Some(SocketAddr::new(row.address, web.as_ref()?.port))).collect();
    Desired { web, addresses, secrets_version }
}

/// Reconciles the listeners with the site, the service addresses and the installed certificate.
pub(super) async fn run(context: Arc<NodeContext>, budget: ConnectionBudget) {
    let Some(resolver) = context.certificates.sip.clone() else {
        return std::future::pending().await;
    };
    let mut listeners: BTreeMap<SocketAddr, DropGuard> = BTreeMap::new();
    loop {
        let current = desired(&context);
        match load_certificate(&context, &resolver, current.web.as_ref()) {
            Some((severity, what)) => {
                let next = "renew it, and run `strowger certificate install`";
                context.alarms.raise(code::PUBLIC_CERTIFICATE, SUBJECT, severity, what, next);
            }
            None => {
                context.alarms.clear(code::PUBLIC_CERTIFICATE, SUBJECT);
            }
        }
        listeners.retain(|address, _| current.addresses.contains(address));
        let mut failure = None;
        for address in &current.addresses {
            if listeners.contains_key(address) {
                continue;
            }
            match ApiListener::bind_floating(*address, Arc::clone(&resolver), budget.clone()) {
                Ok(listener) => {
                    let stop = context.stop.child_token();
                    task::spawn(listener.serve(super::router(Arc::clone(&context)), stop.clone()));
                    listeners.insert(*address, stop.drop_guard());
                }
                Err(error) => failure = Some(format!("cannot serve HTTPS on {address}: {error}")),
            }
        }
        if let Some(what) = failure {
            let next = "free the port, grant CAP_NET_BIND_SERVICE, or change `port` under [web]";
            context.alarms.critical(code::WEB_LISTENER, SUBJECT, what, next);
        } else {
            context.alarms.clear(code::WEB_LISTENER, SUBJECT);
        }
        if current.web.is_none() {
            context.until_configured(|site| site.web.is_some()).await;
        }
        // The timeout retries failed binds and rechecks the expiry.
        let changed = context.cluster.wait_until(|| desired(&context) != current);
        let _ = tokio::time::timeout(CERTIFICATE_CHECK_INTERVAL, changed).await;
    }
}

/// Serves the installed certificate if it covers the name. Returns the alarm to raise, if any.
fn load_certificate(context: &NodeContext, resolver: &Certificate, web: Option<&Web>) -> Option<(Severity, String)> {
    let Some((Web { name, .. }, certificate)) = web.zip(installed(context)) else {
        resolver.set_public(None);
        return None;
    };
    resolver.set_public(certificate.covers(name).then(|| (name.clone(), Arc::clone(&certificate.key))));
    if let Some(what) = certificate.rejection_reason(name, wall()) {
        return Some((Severity::Critical, what));
    }
    // ACME clients renew with a third of the lifetime left, which may be less than the usual two-week warning. Cap the
    // margin so that routine renewals raise no alarm.
    let expiry = certificate.validity.end;
    let margin_ms = CERTIFICATE_EXPIRY_WARNING_MS.min(expiry.since(certificate.validity.start) / 4);
    (expiry.since(wall()) < margin_ms)
        .then(|| (Severity::Warning, format!("the certificate for {name} expires {expiry}")))
}
