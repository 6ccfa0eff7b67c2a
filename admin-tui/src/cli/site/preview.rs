//! The table output of a preview.

use std::fmt::Write as _;

use serde_json::json;
use strowger_api::SitePreview;

use crate::cli::Session;
use crate::render::{self, Output, Shape};
use crate::text;

const QUEUE: Shape = Shape {
    table: &[("QUEUE", "name"), ("OFFERED", "volume"), ("SERVICE LEVEL", "level"), ("ABANDONED", "lost")],
    csv: &[],
    sort_aliases: &[],
};
/// Callers named per group; JSON has more.
const CALLERS_SHOWN: usize = 3;

/// A rate before and after, or only once if it stays.
pub fn rate_change(before: Option<u64>, after: Option<u64>) -> String {
    let [before, after] = [before, after].map(|permille| permille.map_or_else(|| "-".to_owned(), text::format_percent));
    change(before, &after)
}

fn change(before: String, after: &str) -> String {
    if before == after { before } else { format!("{before} → {after}") }
}

pub fn text(session: &Session, preview: &SitePreview) -> String {
    let zone = session.zone();
    let time = |at: &str| text::format_local_time(at, &zone);
    let mut out = format!(
        "\npreview: {} calls replayed, {} to {}\n",
        preview.replayed,
        time(&preview.from_at),
        time(&preview.to_at)
    );
    let queues = Vec::from_iter(preview.queues.iter().map(|queue| {
        let (before, after) = (&queue.before, &queue.after);
        json!({
            "name": queue.name,
            "volume": change(before.offered.to_string(), &after.offered.to_string()),
            "level": rate_change(before.service_level_permille, after.service_level_permille),
            "lost": rate_change(before.abandon_permille, after.abandon_permille),
        })
    }));
    if !queues.is_empty() {
        out += &render::list(Output::Table, &QUEUE, &queues);
    }
    let mut lines =
        Vec::from_iter((preview.replayed > 0).then(|| format!("{} calls would end up elsewhere", preview.rerouted)));
    for reroute in &preview.reroutes {
        let mut line = format!("  {}: {} → {}", reroute.count, reroute.before, reroute.after);
        for (label, value) in [("dialled", &reroute.dialled), ("options", &reroute.options)] {
            if !value.is_empty() {
                let _ = write!(line, ", {label} {value}");
            }
        }
        lines.push(line);
        let calls = reroute.calls.iter().take(CALLERS_SHOWN);
        lines.extend(calls.map(|call| format!("      {}  {}  {}", time(&call.started_at), call.call, call.from)));
    }
    lines.extend(preview.variants.iter().map(|variant| {
        let (offered, answered, abandoned) = (variant.offered, variant.answered, variant.abandoned);
        format!(
            "canary {}, {}: {offered} calls, {answered} answered, {abandoned} abandoned",
            variant.canary, variant.script
        )
    }));
    lines.extend(preview.notes.iter().map(|note| format!("note: {note}")));
    lines.iter().fold(out, |out, line| out + &text::sanitise(line) + "\n")
}
