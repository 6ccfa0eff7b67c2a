//! The routes from numbers, queues and IVR menus to extensions, which supervisors can configure.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::ids::{Extension, MenuName, QueueName};
use crate::site::{AfterHoursAction, IvrTarget, Script, Site, Target};

/// The object whose destination is an extension.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RouteSource {
    /// A number's open-hours or after-hours target.
    Number(String),
    /// A queue's exit or overflow.
    Queue(QueueName),
    Menu(MenuName),
}

/// A destination that is an extension.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ExtensionRoute {
    pub source: RouteSource,
    pub extension: Extension,
}

impl Site {
    pub fn extension_routes(&self) -> BTreeSet<ExtensionRoute> {
        let mut routes = BTreeSet::new();
        let mut add = |source: RouteSource, target: &Target| {
            if let Target::Extension(extension) = target {
                routes.insert(ExtensionRoute { source, extension: extension.clone() });
            }
        };
        for (number, spec) in &self.numbers {
            add(RouteSource::Number(number.clone()), &spec.target);
            if let Some((_, AfterHoursAction::To(target))) = &spec.hours {
                add(RouteSource::Number(number.clone()), target);
            }
        }
        for (name, spec) in &self.queues {
            let treatment = &spec.treatment;
            let targets = [
                treatment.exit.as_ref().map(|(_, target)| target),
                treatment.max_wait.as_ref().map(|(_, target)| target),
                treatment.max_length.as_ref().map(|(_, target)| target),
                treatment.unstaffed.as_ref(),
            ];
            for target in targets.into_iter().flatten() {
                add(RouteSource::Queue(name.clone()), target);
            }
        }
        for name in self.menus.keys() {
            for ivr_target in self.targets_from(&Script::Menu(name.clone())) {
                if let IvrTarget::To(target) = ivr_target {
                    add(RouteSource::Menu(name.clone()), target);
                }
            }
        }
        routes
    }
}
