//! Limits of quality reviews. A review is one row, rewritten on each change; input beyond a limit is refused.

/// Criteria of a scorecard.
pub const SCORECARD_CRITERIA: usize = 50;

/// The highest rating of a criterion.
pub const SCORECARD_SCALE: u16 = 10;

/// Reviews of one call or conversation, which are all deleted in one commit.
pub const REVIEWS_PER_CONTACT: usize = 16;

/// Revisions of a score, or reviewers in a calibration.
pub const REVIEW_EVALUATIONS: usize = 20;

/// Comments on a review. Keyword markers take at most half of them.
pub const REVIEW_COMMENTS: usize = 100;

/// Replies between the agent and reviewers.
pub const REVIEW_REPLIES: usize = 20;

/// Characters of a comment, reply or feedback.
pub const REVIEW_TEXT_CHARS: usize = 2_000;
