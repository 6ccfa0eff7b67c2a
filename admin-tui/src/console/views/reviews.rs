//! The review list, and one quality review.

use strowger_api::ReviewSummary;

use super::{Line, ViewContext, agent_label, heading, percent, wrapped};
use crate::cli::quality::{comment_line, ratings};
use crate::console::grid::{
    Cell, Column, Grid, Tone, left, optional_text_cell, priority_column, right, row, text_cell,
};
use crate::console::target::TargetKind;

pub static COLUMNS: [Column; 6] = [
    left("STARTED", 16),
    priority_column("AGENT", 12),
    left("QUEUE", 8),
    priority_column("STATE", 12),
    right("SCORE", 6),
    left("REASON", 10),
];

/// Disputes, then the latest reviews.
pub fn grid(ctx: &ViewContext<'_>) -> Grid {
    let rows = ctx.model.reviews.iter().map(|review| {
        let cells = vec![
            text_cell(&format!("{:.16}", ctx.model.local_time(&review.started_at))),
            text_cell(&agent_label(review.agent_name.as_deref(), &review.agent)),
            optional_text_cell(review.queue.as_deref()),
            review_state_cell(ctx, review),
            score_cell(review),
            text_cell(&review.origins.join(" ")),
        ];
        row(TargetKind::Review, &review.id, cells)
    });
    Grid::new(&COLUMNS, rows.collect(), ctx.translations)
}

fn review_state_cell(ctx: &ViewContext<'_>, review: &ReviewSummary) -> Cell {
    let tone = Tone::Warn.when(review.state == "disputed");
    text_cell(&ctx.scoped_state_label("review", &review.state)).tone(tone)
}

fn score_cell(review: &ReviewSummary) -> Cell {
    let Some(permille) = review.score_permille else {
        return optional_text_cell(None);
    };
    let (mark, tone) = if review.passed == Some(true) { ("", Tone::Good) } else { ("! ", Tone::Bad) };
    text_cell(&format!("{mark}{}", percent(permille))).tone(tone).with_sort_key(permille)
}

/// A review with its ratings, comments and replies.
pub fn detail(ctx: &ViewContext<'_>, id: &str) -> Vec<Line> {
    let Some(review) = ctx.model.review.as_ref().filter(|review| review.summary.id == id) else {
        return Vec::new();
    };
    let summary = &review.summary;
    let contact = ctx.field("interaction", text_cell(&summary.contact));
    let mut lines = vec![
        heading(&agent_label(summary.agent_name.as_deref(), &summary.agent)),
        ctx.field("state", review_state_cell(ctx, summary)),
        ctx.field("score", score_cell(summary)),
        match summary.contact.split_once('_') {
            Some(("call", _)) => contact.with_target(TargetKind::Cdr, &summary.contact),
            Some(("int", _)) => contact.with_target(TargetKind::Conversation, &summary.contact),
            _ => contact,
        },
        heading(&review.form.title),
    ];
    let criteria =
        review.form.criteria.iter().map(|criterion| format!("{}  {}", ratings(review, criterion), criterion.title));
    lines.extend(criteria.flat_map(|text| wrapped(text.trim())));
    let scores = review
        .evaluations
        .iter()
        .map(|evaluation| format!("{}: {} {}", evaluation.by, percent(evaluation.score_permille), evaluation.feedback));
    let replies = review
        .replies
        .iter()
        .map(|reply| format!("{} ({}) {}", reply.by, ctx.scoped_state_label("review", &reply.kind), reply.text));
    let feedback: Vec<String> = scores.chain(review.comments.iter().map(comment_line)).chain(replies).collect();
    if !feedback.is_empty() {
        lines.push(heading(ctx.translate("Feedback")));
    }
    lines.extend(feedback.iter().flat_map(|text| text.lines()).flat_map(wrapped));
    lines
}
