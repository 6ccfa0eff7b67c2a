//! Supervisor reviews of the agent's recordings, shown between calls.

use ratatui::style::Style;
use strowger_api::Recording;

use super::super::app::App;
use super::super::words::Text;
use super::{AgentTheme, Row, folded, moment, rule};

/// The reviews, newest first.
pub(super) fn rows(app: &App, columns: usize, look: AgentTheme) -> Vec<Row> {
    let desk = &app.desk;
    let unread = desk.unread_reviews.filter(|count| *count > 0);
    if desk.call.is_some() || (desk.reviews.is_empty() && unread.is_none()) {
        return Vec::new();
    }
    let heading = rule(Text::Reviews.say(app.language), columns, look);
    let marks = desk.reviews.iter().filter_map(|one| told(app, one));
    let title = Text::UnreadReviews.say(app.language);
    let unread = unread.map(|count| format!("{title}: {count} (strowger review list)"));
    let lines = unread.into_iter().chain(marks).flat_map(|text| folded(&text, columns.saturating_sub(1)));
    let lines = lines.map(|line| Row::Line(format!(" {line}"), Style::new()));
    [heading].into_iter().chain(lines).collect()
}

/// A review's score and comment, and the call that it is about.
fn told(app: &App, recording: &Recording) -> Option<String> {
    let review = recording.review.as_ref()?;
    let when = moment(app, &recording.began_at).unwrap_or_default();
    let sentence = review.text.lines().collect::<Vec<_>>().join(" ");
    Some(format!("{}/5  {sentence}  ({when}, {}; {})", review.mark, recording.from, review.by))
}
