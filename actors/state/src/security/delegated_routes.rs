//! Delegated routes: routes to an extension that a supervisor, rather than an administrator, has configured.
//!
//! Supervisors may not route calls to external numbers or to other clients. A call that takes a delegated route must
//! therefore not reach those through the extension's call forwarding either.

use std::collections::BTreeSet;

use strowger_model::call::{Caller, ForwardInfo};
use strowger_model::ids::{CallId, Extension};
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::security::access::Role;
use strowger_model::security::extension_route::{ExtensionRoute, RouteSource};
use strowger_model::site::{Script, Site};

use crate::State;

/// Where calls to a number can end up through call forwarding.
#[derive(Debug, Default)]
pub struct ForwardingChain {
    /// The extensions in the chain.
    pub extensions: BTreeSet<Extension>,
    /// True if a branch ends at a trunk.
    pub is_external: bool,
}

impl State {
    /// Follows a number that extension `by` dials through every kind of forwarding.
    pub fn forwarding_chain(&self, site: &Site, by: &Extension, to: &str) -> ForwardingChain {
        let mut chain = ForwardingChain::default();
        let mut pending = vec![(by.clone(), to)];
        while let Some((by, to)) = pending.pop() {
            let destination = if by.as_str() == to {
                Destination::Extension(by)
            } else {
                let from = Caller::from_extension(by);
                let routed = route(site, |_| true, &from, to);
                let direct = self.or_direct_voicemail(site, &from, to, routed.clone());
                if direct != routed
                    && let Destination::Script(Script::Mailbox(owner)) = &direct
                {
                    chain.extensions.insert(owner.as_str().into());
                }
                direct
            };
            chain.is_external |= matches!(destination, Destination::Trunk { .. });
            if let Destination::Extension(next) = destination
                && chain.extensions.insert(next.clone())
                && let Some(row) = self.forwarding.get(&(site.tenant.clone(), next.clone()))
            {
                let numbers = ForwardWhen::ALL
                    .into_iter()
                    .filter_map(|when| row.target_for(when))
                    .chain(row.follow_me.active_numbers().iter().map(String::as_str));
                pending.extend(numbers.map(|to| (next.clone(), to)));
            }
        }
        chain
    }

    /// The delegated routes once the current command has applied `site`.
    pub fn delegated_routes_after(&self, site: &Site) -> BTreeSet<ExtensionRoute> {
        let Some(active) = self.sites.get(&site.tenant).filter(|_| self.has_level(3)) else {
            return BTreeSet::new();
        };
        let author = self.batch.token.and_then(|id| self.tokens.get(&id));
        let is_delegate = author.is_some_and(|token| token.spec.role != Role::Admin);
        let (existing, mut routes) = (active.site.extension_routes(), site.extension_routes());
        routes.retain(|route| active.delegated_routes.contains(route) || is_delegate && !existing.contains(route));
        routes
    }

    /// True if the call took a delegated route, and forwarding it to `to` would reach a destination that supervisors
    /// may not route to: a trunk or another client's queue.
    pub fn exceeds_delegation(&self, id: CallId, forwarded: &ForwardInfo, to: &Destination) -> bool {
        let call = self.calls.get(&id);
        let Some((call, active)) = call.and_then(|call| Some((call, self.sites.get(&call.tenant)?))) else {
            return false;
        };
        let was_used = |route: &ExtensionRoute| {
            let is_from_source = match &route.source {
                RouteSource::Number(number) => call.to == *number,
                RouteSource::Queue(queue) => call.exits.iter().any(|exit| exit.queue == *queue),
                RouteSource::Menu(menu) => call.menus.iter().any(|entry| entry.script == Script::Menu(menu.clone())),
            };
            is_from_source && forwarded.forwarders().iter().any(|step| step.by == route.extension)
        };
        let is_foreign_queue = || {
            let Destination::Queue { queue, .. } = to else {
                return false;
            };
            // A call to an extension's number may have no client, so also allow queues that the forwarding extension's
            // agent serves.
            let mut members = active.site.agents.values().filter(|spec| spec.queues.contains(queue));
            call.client.as_ref() != active.site.client_of_queue(queue)
                && !members.any(|spec| spec.extension.as_ref() == Some(&forwarded.by))
        };
        active.delegated_routes.iter().any(was_used) && (matches!(to, Destination::Trunk { .. }) || is_foreign_queue())
    }
}
