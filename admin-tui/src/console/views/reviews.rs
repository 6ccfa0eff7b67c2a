//! The review list, and one quality review.

use strowger_api::ReviewSummary;

use super::{Line, Look, agent_label, field, heading, percent, wrapped};
use crate::cli::quality::{comment_line, ratings};
use crate::console::grid::{Cell, Column, Grid, Tone, left, maybe, right, row, vital, words};
use crate::console::target::Kind;

/// Columns of the list.
pub static COLUMNS: [Column; 6] = [
    left("STARTED", 11),
    vital("AGENT", 12),
    left("QUEUE", 8),
    vital("STATE", 12),
    right("SCORE", 6),
    left("REASON", 10),
];

/// Disputes, then the latest reviews.
pub fn grid(look: &Look<'_>) -> Grid {
    let rows = look.model.reviews.iter().map(|review| {
        let cells = vec![
            words(&look.model.moment(&review.started_at)),
            words(&agent_label(review.agent_name.as_deref(), &review.agent)),
            maybe(review.queue.as_deref()),
            state(look, review),
            score(review),
            words(&review.origins.join(" ")),
        ];
        row(Kind::Review, &review.id, cells)
    });
    Grid::new(&COLUMNS, rows.collect(), look.words)
}

fn state(look: &Look<'_>, review: &ReviewSummary) -> Cell {
    let tone = if review.state == "disputed" {
        Tone::Warn
    } else {
        Tone::Plain
    };
    words(&look.word("review", &review.state)).tone(tone)
}

fn score(review: &ReviewSummary) -> Cell {
    let Some(permille) = review.score_permille else {
        return maybe(None);
    };
    let (mark, tone) = if review.passed == Some(true) {
        ("", Tone::Good)
    } else {
        ("! ", Tone::Bad)
    };
    words(&format!("{mark}{}", percent(permille)))
        .tone(tone)
        .rank(permille)
}

/// A review with its ratings, comments and replies.
pub fn detail(look: &Look<'_>, id: &str) -> Vec<Line> {
    let Some(review) = look
        .model
        .review
        .as_ref()
        .filter(|review| review.summary.id == id)
    else {
        return Vec::new();
    };
    let summary = &review.summary;
    let contact = field(look.say("interaction"), words(&summary.contact));
    let mut lines = vec![
        heading(&agent_label(summary.agent_name.as_deref(), &summary.agent)),
        field(look.say("state"), state(look, summary)),
        field(look.say("score"), score(summary)),
        match summary.contact.split_once('_') {
            Some(("call", _)) => contact.of(Kind::Talk, &summary.contact),
            Some(("int", _)) => contact.of(Kind::Conversation, &summary.contact),
            _ => contact,
        },
        heading(&review.form.title),
    ];
    let criteria = review
        .form
        .criteria
        .iter()
        .map(|one| format!("{}  {}", ratings(review, one), one.title));
    lines.extend(criteria.flat_map(|text| wrapped(text.trim())));
    let scores = review.evaluations.iter().map(|one| {
        format!(
            "{}: {} {}",
            one.by,
            percent(one.score_permille),
            one.feedback
        )
    });
    let replies = review.replies.iter().map(|one| {
        format!(
            "{} ({}) {}",
            one.by,
            look.word("review", &one.kind),
            one.text
        )
    });
    let feedback: Vec<String> = scores
        .chain(review.comments.iter().map(comment_line))
        .chain(replies)
        .collect();
    if !feedback.is_empty() {
        lines.push(heading(look.say("Feedback")));
    }
    lines.extend(
        feedback
            .iter()
            .flat_map(|text| text.lines())
            .flat_map(wrapped),
    );
    lines
}
