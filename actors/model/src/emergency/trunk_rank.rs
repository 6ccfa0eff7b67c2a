//! The order in which an emergency call tries the trunks, from feature level 3.
//!
//! Responders locate a caller by the carrier and caller ID. A call that leaves through another PBX or another
//! branch's carrier may send them to the wrong address.

use crate::ids::{Extension, TrunkName};
use crate::site::{RouteSpec, Site};

/// A longer number may be a local PSTN number.
const EXTENSION_DIGITS_MAX: usize = 6;

/// Lower ranks are tried first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum TrunkRank {
    /// It belongs to the route that was dialled.
    Dialled,
    /// It carries the caller's external calls, with the positions of the route and of the trunk in it.
    Outbound(usize, usize),
    /// The trunk is on no route, or only on routes for other extensions.
    Other,
    /// Its routes lead only to the extensions of another PBX.
    Tie,
}

impl Site {
    /// The rank of a trunk for a call to the emergency number `number`.
    pub fn emergency_rank(
        &self,
        trunk: &TrunkName,
        caller: Option<&Extension>,
        dialled: &str,
        number: &str,
    ) -> TrunkRank {
        let position = |route: &RouteSpec| route.trunks.iter().position(|entry| entry.value == *trunk);
        let uses = |route: &&RouteSpec| position(route).is_some();
        let is_internal = |route: &RouteSpec| self.is_extension_range(route, number);
        let mut routes = self.routes.iter().filter(uses).peekable();
        let is_tie = routes.peek().is_some() && routes.all(is_internal);
        if let Some(route) = self.emergency_route(caller, dialled, number).filter(uses) {
            // A route with the prefix 1 may be intended to cover 112, so trust it, unless the PBX at the far end relies
            // on us for its external calls.
            let is_downstream = self.trunks.get(trunk).is_some_and(|spec| spec.may_dial_out);
            if !is_tie || (route.is_plain() && !is_downstream) {
                return TrunkRank::Dialled;
            }
        }
        if is_tie {
            return TrunkRank::Tie;
        }
        self.routes
            .iter()
            .enumerate()
            .filter(|(_, route)| route.permits(caller) && !is_internal(route))
            .find_map(|(index, route)| Some(TrunkRank::Outbound(index, position(route)?)))
            .unwrap_or(TrunkRank::Other)
    }

    /// True for a route such as `2XXX`, or the prefix 2 without `strip`.
    fn is_extension_range(&self, route: &RouteSpec, emergency: &str) -> bool {
        let unstripped = route.prefix.chars().skip(route.strip);
        let start: String = route.prepend.chars().chain(unstripped).collect();
        if let Some(pattern) = &route.pattern {
            let digits = pattern.range_digits();
            return digits.is_some_and(|digits| start.len() + digits <= EXTENSION_DIGITS_MAX);
        }
        let plan = &self.numbering;
        let is_public =
            ["+", "0", plan.trunk_prefix.as_str(), plan.international_prefix.as_str(), plan.country.as_str()]
                .into_iter()
                .any(|prefix| !prefix.is_empty() && start.starts_with(prefix));
        let is_emergency_prefix = start.len() > 1 && emergency.starts_with(&start);
        route.is_plain() && !start.is_empty() && !is_public && !is_emergency_prefix
    }
}
