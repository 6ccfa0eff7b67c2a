//! The `office` template, whose numbers depend on the site's extensions.

use super::Plan;

const PARKING_SLOTS: u64 = 8;

/// The reception extension, which is the site's first extension.
pub(super) fn reception(plan: &Plan) -> String {
    let first = plan.roster.first(1).pop();
    first.map(|(extension, _)| extension).unwrap_or_default()
}

pub(super) fn render(plan: &Plan) -> String {
    let is_taken = |number: u64| {
        let number = number.to_string();
        plan.roster.contains(&number) || plan.roster.dids.contains_key(&number) || plan.number == number
    };
    // The parking number, its slots and the conference room are consecutive.
    let room = |park| park + PARKING_SLOTS + 1;
    let mut park: u64 = 700;
    while (park..=room(park)).any(is_taken) {
        park *= 10;
    }
    let mut text = include_str!("templates/office.toml")
        .replace("$reception", &reception(plan))
        .replace("$park", &park.to_string())
        .replace("$slots", &format!("{}-{}", park + 1, park + PARKING_SLOTS))
        .replace("$room", &room(park).to_string())
        .replace("$queue", &plan.queue);
    // Only inline ranges need mailboxes here; the extension table has its own voicemail settings.
    for range in plan.roster.inline_ranges() {
        text.push_str(&format!("\n[[mailbox]]\nextension = \"{range}\"\n"));
    }
    text
}
