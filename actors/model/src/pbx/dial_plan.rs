//! The dial plan: resolves a dialled number for a caller, as a pure function of the site.
//!
//! The match order is feature codes, emergency numbers, extensions, parking slots, conference rooms, site numbers, and
//! then the first matching route. A site number takes emergency calls only if it is listed in [`Site::local_emergency`]
//! and is open. Guests reach only public numbers, and trunk callers may use routes only if the site allows it.
//!
//! Two PBXs may each route a number to the other. To prevent such loops, a number is never sent back over the trunk on
//! which it arrived ([`hairpin_trunk`]).

use crate::call::{Caller, Cause};
use crate::ids::{BlobId, Extension, GroupName, HoursName, QueueName, TrunkName};
use crate::ivr::announcement::Language;
use crate::pbx::forwarding::ForwardWhen;
use crate::site::{AfterHoursAction, NumberSpec, RouteSpec, Script, Site, Target};

/// Maximum digits of a dialled outcome index.
const OUTCOME_DIGITS: usize = 3;

/// A feature code dialled from an internal phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FeatureCode {
    /// `*11`
    SignIn,
    /// `*12`
    SignOut,
    /// `*13` for the site's first pause reason; `*131` to `*139` for the first to ninth.
    Pause(usize),
    /// `*14`
    Ready,
    /// `*15`
    ExtendWrapUp,
    /// `*16` plus a number: sets the call's outcome by its position in the site's list.
    Outcome(usize),
    /// `*17`: redials the agent's last caller. The node substitutes that number, if there is one.
    Redial,
    /// `*18`: requests a supervisor's help.
    Help,
    /// `*19`: announces the agent's state.
    State,
    /// `*71` to `*74` plus a number: sets that type of forwarding. Without a number, cancels it.
    Forward(ForwardWhen, Option<String>),
    /// `*70`: cancels all forwarding.
    CancelForwarding,
    /// `*78` and `*79`: turn DND on and off.
    DoNotDisturb(bool),
    /// `*21`: toggles Follow Me, or turns it on for the number that follows.
    FollowMe {
        /// The new state.
        on: bool,
        /// The number that replaces the list.
        number: Option<String>,
    },
    /// `*8`: group pickup, or directed pickup if an extension follows.
    Pickup(Option<Extension>),
    /// Calls this extension with auto-answer.
    Intercom(Extension),
    /// The number of a paging group. Like a feature code, it cannot be reached by transfer or forwarding, or from a
    /// trunk.
    Page(String),
    /// Toggles the night mode of these business hours.
    NightMode(HoursName),
    /// `*43`; see `State::or_echo_test`.
    EchoTest,
    /// `*97`: voicemail retrieval for the caller's extension, or for the one that follows.
    Voicemail(Option<Extension>),
    /// `*10`: the agent takes the next task of a campaign.
    NextTask,
}

impl FeatureCode {
    /// Parses a feature code, using the site's configured codes.
    pub fn for_site(site: &Site, digits: &str) -> Option<Self> {
        let codes = &site.codes;
        if site.pages.contains_key(digits) {
            return Some(Self::Page(digits.to_owned()));
        }
        // An empty code is disabled.
        let suffix_after = |code: &str| digits.strip_prefix(code).filter(|_| !code.is_empty());
        let extension = |suffix: &str| (!suffix.is_empty()).then(|| Extension::from(suffix));
        if let Some(to) = suffix_after(&codes.intercom) {
            return Some(Self::Intercom(to.into()));
        }
        if let Some((when, _, to)) = codes.parse_forward(digits) {
            let to = Some(to).filter(|to| !to.is_empty());
            return Some(Self::Forward(when, to.map(str::to_owned)));
        }
        if let Some(suffix) = suffix_after(&codes.pickup) {
            return Some(Self::Pickup(extension(suffix)));
        }
        if let Some(suffix) = suffix_after(&codes.messages) {
            return Some(Self::Voicemail(extension(suffix)));
        }
        match digits {
            "" => None,
            _ if digits == codes.forward_none => Some(Self::CancelForwarding),
            _ if digits == codes.dnd_on => Some(Self::DoNotDisturb(true)),
            _ if digits == codes.dnd_off => Some(Self::DoNotDisturb(false)),
            _ if digits == codes.next_task => Some(Self::NextTask),
            _ => Self::from_digits(digits).or_else(|| site.night_mode_hours(digits).cloned().map(Self::NightMode)),
        }
    }

    /// Parses an agent feature code. These are not configurable.
    fn from_digits(digits: &str) -> Option<Self> {
        match digits {
            "*11" => Some(Self::SignIn),
            "*12" => Some(Self::SignOut),
            "*13" => Some(Self::Pause(0)),
            "*14" => Some(Self::Ready),
            "*15" => Some(Self::ExtendWrapUp),
            "*17" => Some(Self::Redial),
            "*18" => Some(Self::Help),
            "*19" => Some(Self::State),
            _ => {
                if let Some(index) = digits.strip_prefix("*16") {
                    let is_valid = (1..=OUTCOME_DIGITS).contains(&index.len())
                        && index.bytes().all(|digit| digit.is_ascii_digit());
                    return Some(Self::Outcome(index.parse().ok().filter(|_| is_valid)?));
                }
                let index = digits.strip_prefix("*13")?;
                ["1", "2", "3", "4", "5", "6", "7", "8", "9"].iter().position(|digit| *digit == index).map(Self::Pause)
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Destination {
    Extension(Extension),
    Queue {
        queue: QueueName,
        /// Prompt played once.
        greeting: Option<BlobId>,
        music: Option<BlobId>,
    },
    /// Outbound, over a trunk of the route that [`outbound_route`] finds.
    Trunk {
        /// The number that the route matched: the dialled one, or its external target.
        to: String,
        /// The number sent to the trunk, after rewriting.
        number: String,
    },
    /// An emergency service, over any trunk that accepts the call.
    Emergency {
        number: String,
    },
    /// A feature code dialled from this extension.
    Code(FeatureCode, Extension),
    Group(GroupName),
    /// A menu, flow or mailbox.
    Script(Script),
    /// A parking slot, to retrieve a call from or to park one in.
    Parking(String),
    /// The conference room with this number.
    Room(String),
    /// Outside business hours; the announcement plays in this language.
    Closed(Language),
    /// Rejected with this cause.
    Refused(Cause),
}

/// Resolves the number `to`, dialled by `from`. `is_open` evaluates business hours.
pub fn route(site: &Site, is_open: impl Fn(&HoursName) -> bool, from: &Caller, to: &str) -> Destination {
    if let (Some(code), Some(extension)) = (FeatureCode::for_site(site, to), &from.extension) {
        return Destination::Code(code, extension.clone());
    }
    if let Some(number) = emergency(site, &is_open, from, to) {
        return Destination::Emergency { number };
    }
    let trusted = from.is_authenticated();
    let extension = Extension::from(to);
    if site.extensions.contains_key(&extension) {
        return if trusted { Destination::Extension(extension) } else { Destination::Refused(Cause::FORBIDDEN) };
    }
    if site.is_parking(to) && from.extension.is_some() {
        return Destination::Parking(to.to_owned());
    }
    if let Some(room) = site.room_at(to).filter(|_| trusted) {
        // Callers without an extension would all share one personal room, and overhear each other.
        let is_personal = site.rooms.get(room).is_some_and(|spec| spec.personal);
        return if is_personal && from.extension.is_none() {
            Destination::Refused(Cause::FORBIDDEN)
        } else {
            Destination::Room(room.clone())
        };
    }
    if let Some(number) = site.numbers.get(to) {
        return to_number(site, is_open, from, (to, number));
    }
    let refused = Destination::Refused(if trusted { Cause::UNKNOWN_NUMBER } else { Cause::FORBIDDEN });
    let outbound = can_dial_out(site, from).then(|| to_trunk(site, from, (to, to)));
    outbound.flatten().unwrap_or(refused)
}

/// True if the caller may use outbound routes and reach emergency services: an extension, or a caller on a trunk that
/// allows it.
pub fn can_dial_out(site: &Site, from: &Caller) -> bool {
    let trunk = || site.trunks.get(from.trunk.as_ref()?);
    from.extension.is_some() || trunk().is_some_and(|trunk| trunk.may_dial_out)
}

/// The trunk that must not carry this call: the one it arrived on, if `to` is the number dialled there.
pub fn hairpin_trunk<'c>(from: &'c Caller, dialled: &str, to: &str) -> Option<&'c TrunkName> {
    from.trunk.as_ref().filter(|_| dialled == to)
}

/// True if guests may dial `to`.
pub fn is_public(site: &Site, to: &str) -> bool {
    !site.extensions.contains_key(&Extension::from(to)) && site.numbers.get(to).is_some_and(|number| number.public)
}

/// The emergency number that `to` reaches, either bare or after an outside-line, national or international prefix. It
/// takes precedence over any extension or number in the site, except a site number that is configured to take emergency
/// calls and is open. Returns `None` if no trunk is usable, so that `to` is routed like any other number.
///
/// The trunk on which the call arrived is not usable, since its far end routed the call to us.
fn emergency(site: &Site, is_open: impl Fn(&HoursName) -> bool, from: &Caller, to: &str) -> Option<String> {
    if !can_dial_out(site, from) {
        return None;
    }
    let service = emergency_service(site, to)?;
    let mut trunks = site.trunks.iter();
    let has_trunk = trunks.any(|(name, trunk)| {
        let is_other = from.trunk.as_ref() != Some(name);
        is_other && !trunk.destinations.is_empty()
    });
    let local = site.numbers.get(to);
    let local = local.filter(|_| site.local_emergency.contains(to));
    let local = local.is_some_and(|local| local.hours.as_ref().is_none_or(|(hours, _)| is_open(hours)));
    (has_trunk && !local).then(|| service.to_owned())
}

/// The emergency number in `to`, after any dialling prefix. The national trunk prefix counts only if it starts with 0,
/// which is also a common outside-line digit. In North America it is 1, and 1911 is an ordinary extension.
pub fn emergency_service<'s>(site: &'s Site, to: &str) -> Option<&'s str> {
    let numbering = &site.numbering;
    let (trunk, international) = (&numbering.trunk_prefix, &numbering.international_prefix);
    site.emergency.iter().map(String::as_str).find(|service| {
        let Some(prefix) = to.strip_suffix(service) else {
            return false;
        };
        let mut stripping_routes = site.routes.iter().filter(|route| route.strip > 0);
        let country = &numbering.country;
        prefix.is_empty()
            || stripping_routes.any(|route| route.prefix.get(..route.strip) == Some(prefix))
            || prefix == trunk.as_str() && prefix.starts_with('0')
            || !country.is_empty()
                && [format!("+{country}"), format!("{international}{country}")]
                    .iter()
                    .any(|national| national == prefix)
    })
}

fn to_number(
    site: &Site,
    is_open: impl Fn(&HoursName) -> bool,
    from: &Caller,
    (dialled, number): (&str, &NumberSpec),
) -> Destination {
    if !number.public && !from.is_authenticated() {
        return Destination::Refused(Cause::FORBIDDEN);
    }
    let to_target = |target: &Target, greeting| match target {
        Target::Extension(extension) => Destination::Extension(extension.clone()),
        Target::Queue(queue) => Destination::Queue {
            queue: queue.clone(),
            greeting,
            music: site.queues.get(queue).and_then(|spec| spec.music),
        },
        Target::Group(group) => Destination::Group(group.clone()),
        Target::Script(script) => Destination::Script(script.clone()),
        Target::External(to) => to_trunk(site, from, (dialled, to)).unwrap_or(Destination::Refused(Cause::NO_ROUTE)),
    };
    match &number.hours {
        Some((hours, closed)) if !is_open(hours) => match closed {
            // The greeting applies only to the open-hours target.
            AfterHoursAction::To(target) => to_target(target, None),
            AfterHoursAction::Announce(language) => Destination::Closed(*language),
        },
        _ => to_target(&number.target, number.greeting),
    }
}

/// The first route for `to` that is not restricted to particular extensions, and the rewritten number to send to its
/// trunks.
pub fn outbound_route<'s>(site: &'s Site, to: &str) -> Option<(&'s RouteSpec, String)> {
    outbound_route_for(site, None, to)
}

/// Like [`outbound_route`], but also considers routes that are restricted to the extension `by`.
pub fn outbound_route_for<'s>(site: &'s Site, by: Option<&Extension>, to: &str) -> Option<(&'s RouteSpec, String)> {
    let rule = site.route_for(by, to)?;
    Some((rule, rule.rewrite(to)?))
}

/// Routes `to` outbound, unless the only trunk would hairpin the call.
fn to_trunk(site: &Site, from: &Caller, (dialled, to): (&str, &str)) -> Option<Destination> {
    let (rule, number) = outbound_route_for(site, from.extension.as_ref(), to)?;
    let hairpin = hairpin_trunk(from, dialled, to);
    let mut trunks = rule.trunks.iter();
    let has_trunk = trunks.any(|trunk| Some(&trunk.value) != hairpin);
    // A number that the route rewrites to an emergency number is an emergency call, exempt from limits.
    if has_trunk && !rule.is_plain() && site.emergency.contains(&number) {
        return (dialled == to && can_dial_out(site, from)).then_some(Destination::Emergency { number });
    }
    let to = to.to_owned();
    has_trunk.then_some(Destination::Trunk { to, number })
}
