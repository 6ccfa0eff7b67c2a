//! Normalises the numbers in commands: they are entered in any common format, and interpreted as if the extension had
//! dialled them.

use strowger_api::Action;
use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_service::reader::Reader;
use strowger_supervisor::task;

/// Normalises the numbers in a command to the site's format. Can be slow on a large site.
pub async fn normalise_action(reader: &Reader, mut action: Action) -> Action {
    if let Action::ExtensionFollowMe { numbers: Some(numbers), .. } = &mut action {
        *numbers = normalise_numbers(reader, std::mem::take(numbers)).await;
    }
    let Action::ExtensionForward { always, busy, no_answer, unreachable, .. } = &mut action else {
        return action;
    };
    let mut numbers = [always, busy, no_answer, unreachable];
    let entered: Vec<String> = numbers.iter().filter_map(|number_slot| (**number_slot).clone()).collect();
    let mut normalised = normalise_numbers(reader, entered).await.into_iter();
    for number in numbers.iter_mut().filter(|number_slot| number_slot.is_some()) {
        **number = normalised.next();
    }
    action
}

/// Normalises numbers to the site's format; without a site they are returned unchanged.
pub(crate) async fn normalise_numbers(reader: &Reader, numbers: Vec<String>) -> Vec<String> {
    let site = reader.site().ok();
    let Some(site) = site.filter(|_| numbers.iter().any(|number| !number.is_empty())) else {
        return numbers;
    };
    let original = numbers.clone();
    let resolve_task = task::spawn_blocking(move || {
        let directory = Directory::from_site(&site);
        let resolved = numbers.into_iter().map(|text| {
            let dialled = Subscriber::without_context(text);
            directory.resolve(&site, &dialled)
        });
        resolved.collect()
    });
    resolve_task.await.unwrap_or(original)
}

/// Builds the forwarding change for a command. The numbers are in the order of [`ForwardWhen::ALL`]; an empty one
/// cancels that forward.
pub fn forward_request(replace_all: bool, to: [Option<String>; 4], no_answer_s: Option<u64>) -> ForwardRequest {
    let changes = ForwardWhen::ALL.into_iter().zip(to);
    let changes = changes.filter_map(|(when, to)| {
        let to = Some(to?).filter(|to| !to.is_empty());
        Some(ForwardChange { when, to })
    });
    ForwardRequest {
        replace_all,
        changes: changes.collect(),
        no_answer_ms: no_answer_s.map(|seconds| seconds.saturating_mul(1_000)),
    }
}
