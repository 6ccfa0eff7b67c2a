//! Checks an imported Follow Me list against the dial plan, so that a dry run reports the numbers that would be
//! dropped.

use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_formats::table::pbx::User;
use strowger_model::call::Caller;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::follow_me::{FollowMe, FollowMeChange};
use strowger_model::site::Site;

pub(super) fn to_change(site: &Site, directory: &Directory, user: &mut User) -> Option<FollowMeChange> {
    let columns = user.follow_me.take()?;
    let from = Caller::from_extension(user.extension.as_str().into());
    let mut numbers = Vec::new();
    for entry in &columns.numbers {
        let to = directory.resolve(site, &Subscriber::without_context(entry.clone()));
        let destination = route(site, |_| true, &from, &to);
        if !matches!(&destination, Destination::Trunk { .. })
            && !matches!(&destination, Destination::Extension(other) if other.as_str() != user.extension)
        {
            user.notes
                .push(format!("Follow Me number \"{entry:.40}\" ignored: it matches no other extension and no route"));
        } else if matches!(&destination, Destination::Trunk { number, .. } if is_barred(site, &from, number)) {
            user.notes.push(format!("Follow Me number \"{entry:.40}\" ignored: it is barred"));
        } else if !numbers.contains(&to) {
            numbers.push(to);
        }
    }
    if numbers.is_empty() && !columns.numbers.is_empty() {
        return None;
    }
    let to_ms = |seconds: u64| seconds.saturating_mul(1_000);
    let change = FollowMeChange {
        enabled: columns.enabled,
        numbers: Some(numbers),
        delay_ms: columns.delay_s.map(to_ms),
        ring_ms: columns.ring_s.map(to_ms),
        confirm: columns.confirm,
    };
    if let Err(error) = FollowMe::default().with_change(change.clone()) {
        user.notes.push(format!("Follow Me ignored: {error}"));
        return None;
    }
    Some(change)
}

fn is_barred(site: &Site, from: &Caller, number: &str) -> bool {
    let Some(spec) = from.extension.as_ref().and_then(|extension| site.extensions.get(extension)) else {
        return false;
    };
    let (rules, number) = (&site.tariff.numbers, site.normalize_number(number));
    let client = spec.client.as_ref().and_then(|name| site.clients.get(name));
    !spec.limits.allows_number(rules, &number, true)
        || client.is_some_and(|client| !client.limits.allows_number(rules, &number, false))
}
