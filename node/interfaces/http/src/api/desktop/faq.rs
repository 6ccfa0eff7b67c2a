//! The FAQ search and list.

use axum::extract::Query;
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::FaqQuery;
use strowger_platform::masking::MaskExempt;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;

use crate::limits;

/// A longer question is truncated to this many characters.
const QUESTION_MAX: usize = 300;
/// The default number of results.
const DEFAULT_LIMIT: usize = 10;

pub async fn faq(
    reader: Reader,
    Query(search): Query<FaqQuery>,
) -> Result<(Extension<MaskExempt>, Json<Vec<api::Faq>>), ApiError> {
    let Ok(site) = reader.site() else {
        return Ok((Extension(MaskExempt), Json(Vec::new())));
    };
    let question = search.q.unwrap_or_default();
    let question: String = question.chars().take(QUESTION_MAX).collect();
    let limit = search.limit.unwrap_or(DEFAULT_LIMIT);
    let (skip, limit) = match question.trim().is_empty() {
        true => (search.skip.unwrap_or(0), limit.min(limits::PAGE_MAX)),
        false => (0, limit.min(limits::FAQ_RESULTS_MAX)),
    };
    let client = reader.requested_client(&site, search.client.as_deref())?;
    let found = reader.faq(question, client, skip, limit);
    Ok((Extension(MaskExempt), Json(found.await?)))
}
