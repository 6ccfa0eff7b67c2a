//! Numbers that commands name: written as people write them, and meant as if the extension
//! concerned dialled them.

use std::sync::Arc;

use strowger_api::Action;
use strowger_core::ids::Extension;
use strowger_core::pbx::forwarding::{ForwardChange, ForwardWhen, ForwardWish};
use strowger_core::security::access::Role;
use strowger_core::security::extension_route::{ExtensionRoute, RouteSource};
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_service::error::Refused;
use strowger_service::security::principal::Bearer;
use strowger_service::{NodeContext, tenant};

/// The same command, with its numbers as the site writes them. Takes some time with a large site.
pub async fn dialled(context: &NodeContext, mut action: Action) -> Action {
    let Action::ExtensionForward {
        always,
        busy,
        no_answer,
        unreachable,
        ..
    } = &mut action
    else {
        return action;
    };
    let mut numbers = [always, busy, no_answer, unreachable];
    let given: Vec<String> = numbers.iter().filter_map(|one| (**one).clone()).collect();
    let mut found = as_written(context, given).await.into_iter();
    for number in numbers.iter_mut().filter(|one| one.is_some()) {
        **number = found.next();
    }
    action
}

/// Numbers as the site writes them; without a site as they are.
pub(crate) async fn as_written(context: &NodeContext, numbers: Vec<String>) -> Vec<String> {
    let site = {
        let state = context.state.read();
        let tenant = tenant(&state);
        tenant.and_then(|tenant| state.site(&tenant).map(Arc::clone))
    };
    let Some(site) = site.filter(|_| numbers.iter().any(|number| !number.is_empty())) else {
        return numbers;
    };
    let given = numbers.clone();
    let finding = tokio::task::spawn_blocking(move || {
        let directory = Directory::of(&site);
        let found = numbers.into_iter().map(|text| {
            let dialled = Subscriber {
                text,
                in_context: None,
            };
            directory.find(&site, &dialled)
        });
        found.collect()
    });
    finding.await.unwrap_or(given)
}

/// The change that a command asks for. The numbers are in the order of [`ForwardWhen::ALL`]; an
/// empty one ends the forward.
pub fn wish(anew: bool, to: [Option<String>; 4], no_answer_s: Option<u64>) -> ForwardWish {
    let changes = ForwardWhen::ALL.into_iter().zip(to);
    let changes = changes.filter_map(|(when, to)| {
        let to = Some(to?).filter(|to| !to.is_empty());
        Some(ForwardChange { when, to })
    });
    ForwardWish {
        anew,
        changes: changes.collect(),
        no_answer_ms: no_answer_s.map(|seconds| seconds.saturating_mul(1_000)),
    }
}

/// Refuses a forward that would make a route end at an external number, which only administrators may configure.
pub fn permit(context: &NodeContext, action: &Action) -> Result<(), Refused> {
    let Action::ExtensionForward {
        extension,
        always,
        busy,
        no_answer,
        unreachable,
        ..
    } = action
    else {
        return Ok(());
    };
    let (bearer, extension) = (Bearer::present()?, Extension::from(extension.as_str()));
    let state = context.state.read();
    let Some(active) = state
        .sites
        .values()
        .next()
        .filter(|_| bearer.role != Role::Admin)
    else {
        return Ok(());
    };
    let chain = |by: &Extension, to: &str| state.forwarding_chain(&active.site, by, to);
    let is_diverted = |route: &ExtensionRoute| {
        let is_overflow =
            bearer.role == Role::Supervisor && matches!(route.source, RouteSource::Queue(_));
        (is_overflow || active.delegated_routes.contains(route))
            && chain(&route.extension, route.extension.as_str())
                .extensions
                .contains(&extension)
    };
    let mut numbers = [always, busy, no_answer, unreachable].into_iter().flatten();
    if numbers.any(|to| !to.is_empty() && chain(&extension, to).is_external)
        && active.site.extension_routes().iter().any(is_diverted)
    {
        let why = format!(
            "may not forward {extension} to an external number while a queue, number or IVR menu routes calls to it"
        );
        let mut refused = context.forbid(&bearer, &why);
        "remove that destination, or ask an administrator for an `outside:` destination"
            .clone_into(&mut refused.0.next);
        return Err(refused);
    }
    Ok(())
}
