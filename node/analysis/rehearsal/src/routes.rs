//! Maps the numbers, queues and priorities in the call file to those of a site.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::ids::{Extension, QueueName};
use strowger_model::site::{NumberSpec, Site, Target};
use strowger_platform::operator_error::{OperatorError, code};

use crate::RehearseOptions;
use crate::calls::Profile;
use crate::input::list;
use crate::ivr::Navigator;

/// The number that a caller dials, and the path through its IVR.
#[derive(Clone)]
pub struct Route {
    pub number: String,
    pub navigator: Arc<Navigator>,
}

pub struct Routes {
    /// For each call profile, its explicit route, if any, and its priority.
    profiles: Vec<(Option<Route>, i64)>,
    /// The weighted routes for calls without an explicit route.
    defaults: Vec<(Route, u32)>,
    pub warnings: Vec<String>,
}

impl Routes {
    /// Resolves a route for each profile. If no number leads to a target queue, one is added to the site.
    pub fn new(site: &mut Site, profiles: &[Profile], options: &RehearseOptions) -> Result<Self, OperatorError> {
        let mut resolver = Resolver {
            directory: Directory::from_site(site),
            site,
            navigators: BTreeMap::new(),
            unmatched: BTreeMap::new(),
        };
        let mut mapped = BTreeMap::new();
        for (value, destination) in &options.route {
            mapped.insert(value, resolver.destination(destination)?);
            if !profiles.iter().any(|profile| profile.queue == *value || profile.number == *value) {
                resolver.note("--route matches no call", value);
            }
        }
        let mut routes = Self { profiles: Vec::new(), defaults: Vec::new(), warnings: Vec::new() };
        for profile in profiles {
            let route = mapped.get(&profile.queue).or(mapped.get(&profile.number)).cloned();
            let route = route.or_else(|| resolver.route(profile, !options.to.is_empty()));
            routes.profiles.push((route, resolver.priority(&profile.priority)));
        }
        for (destination, weight) in &options.to {
            routes.defaults.push((resolver.destination(destination)?, *weight));
        }
        let needs_default = routes.profiles.iter().any(|(route, _)| route.is_none());
        if needs_default && routes.defaults.is_empty() {
            routes.defaults.push((resolver.default_route()?, 1));
        } else if !needs_default && !routes.defaults.is_empty() {
            routes.warnings.push("--to has no effect, because every call names a destination; use --route".to_owned());
        }
        let unmatched = resolver.unmatched.iter();
        routes
            .warnings
            .extend(unmatched.map(|(what, names)| format!("{what}: {}", list(names.iter().map(String::as_str)))));
        Ok(routes)
    }

    /// Every caller dials the recorded number, even if the site no longer has it.
    pub fn as_dialled(site: &Site, profiles: &[Profile]) -> Self {
        let mut navigators = BTreeMap::new();
        let routes = profiles.iter().map(|profile| {
            let queue = Some(QueueName::from(profile.queue.as_str())).filter(|queue| site.queues.contains_key(queue));
            let navigator = navigators.entry(queue.clone()).or_insert_with(|| Arc::new(Navigator::new(site, queue)));
            let route = Route { number: profile.number.clone(), navigator: Arc::clone(navigator) };
            (Some(route), site.tiers.get(&profile.priority).copied().unwrap_or(0))
        });
        Self { profiles: routes.collect(), defaults: Vec::new(), warnings: Vec::new() }
    }

    /// The route and priority of a caller.
    pub fn select(&self, profile: usize, draw: f64) -> (&Route, i64) {
        let (explicit, priority) = &self.profiles[profile];
        let route = explicit.as_ref().unwrap_or_else(|| {
            let mut remaining = draw * self.defaults.iter().map(|(_, weight)| f64::from(*weight)).sum::<f64>();
            let chosen = self.defaults.iter().position(|(_, weight)| {
                remaining -= f64::from(*weight);
                remaining < 0.0
            });
            &self.defaults[chosen.unwrap_or(0)].0
        });
        (route, *priority)
    }
}

struct Resolver<'s> {
    site: &'s mut Site,
    directory: Directory,
    navigators: BTreeMap<Option<QueueName>, Arc<Navigator>>,
    unmatched: BTreeMap<&'static str, BTreeSet<String>>,
}

impl Resolver<'_> {
    fn note(&mut self, what: &'static str, name: &str) {
        if !name.is_empty() {
            self.unmatched.entry(what).or_default().insert(name.to_owned());
        }
    }

    /// `None` if the default route applies.
    fn route(&mut self, profile: &Profile, has_default: bool) -> Option<Route> {
        let (number, queue) = (self.number(&profile.number), self.queue(&profile.queue));
        if queue.is_none() && !has_default {
            self.note("call types that match no queue (assign them with --route TYPE=QUEUE)", &profile.queue);
        }
        if let Some(number) = number {
            return Some(self.dial(number, queue));
        }
        if let Some(queue) = self.queue(&profile.number) {
            return Some(self.route_to_queue(queue));
        }
        self.note("dialled numbers not defined in the site (assign them with --route NUMBER=QUEUE)", &profile.number);
        match queue {
            Some(queue) => Some(self.route_to_queue(queue)),
            None if profile.number.is_empty() || has_default => None,
            None => Some(self.dial(profile.number.clone(), None)),
        }
    }

    fn destination(&mut self, name: &str) -> Result<Route, OperatorError> {
        match (self.number(name), self.queue(name)) {
            (Some(number), _) => Ok(self.dial(number, None)),
            (None, Some(queue)) => Ok(self.route_to_queue(queue)),
            (None, None) => Err(self.unknown_destination_error(format!("no queue or number \"{name}\""))),
        }
    }

    fn default_route(&mut self) -> Result<Route, OperatorError> {
        let route = match (self.navigator(None).entry(self.site), self.site.queues.keys().next().cloned()) {
            (Some(number), _) => self.dial(number, None),
            (None, Some(queue)) => self.route_to_queue(queue),
            (None, None) => {
                return Err(self.unknown_destination_error("no queue for calls without a destination".to_owned()));
            }
        };
        if self.site.queues.len() > 1 || self.site.numbers.len() > 1 {
            self.note("calls without a destination all dial one number (distribute them with --to)", &route.number);
        }
        Ok(route)
    }

    fn unknown_destination_error(&self, what: String) -> OperatorError {
        let names = self.site.queues.keys().map(QueueName::as_str).chain(self.site.numbers.keys().map(String::as_str));
        OperatorError::new(code::USAGE, what, format!("--to and --route accept: {}", list(names)))
    }

    fn number(&self, text: &str) -> Option<String> {
        let number = self.directory.resolve_internal(self.site, &Subscriber::without_context(text.to_owned()));
        let is_known = self.site.numbers.contains_key(&number)
            || self.site.rooms.contains_key(&number)
            || self.site.extensions.contains_key(&Extension::from(number.as_str()));
        is_known.then_some(number)
    }

    fn queue(&self, text: &str) -> Option<QueueName> {
        let text = text.strip_prefix("queue:").unwrap_or(text);
        let matches = self.site.queues.keys().filter(|name| name.as_str().eq_ignore_ascii_case(text));
        matches.max_by_key(|name| name.as_str() == text).cloned()
    }

    fn priority(&mut self, text: &str) -> i64 {
        let weight = self.site.tiers.get(text).copied().or_else(|| text.parse().ok());
        if weight.is_none() {
            self.note("priorities that are neither a tier nor a number count as 0", text);
        }
        weight.unwrap_or(0)
    }

    fn navigator(&mut self, queue: Option<QueueName>) -> Arc<Navigator> {
        let site: &Site = self.site;
        Arc::clone(
            self.navigators.entry(queue).or_insert_with_key(|queue| Arc::new(Navigator::new(site, queue.clone()))),
        )
    }

    fn dial(&mut self, number: String, queue: Option<QueueName>) -> Route {
        Route { number, navigator: self.navigator(queue) }
    }

    fn route_to_queue(&mut self, queue: QueueName) -> Route {
        let navigator = self.navigator(Some(queue.clone()));
        let number = navigator.entry(self.site).unwrap_or_else(|| {
            self.note("queues without an inbound number are entered directly", queue.as_str());
            let target = Target::Queue(queue);
            let number = target.to_string();
            self.site.numbers.insert(number.clone(), NumberSpec { public: true, ..NumberSpec::new(target) });
            number
        });
        Route { number, navigator }
    }
}
