//! Syncs customers over HTTP: a table file or a JSON API, page by page.

use std::collections::HashSet;
use std::fs::File;
use std::time::Instant;

use rustls_pki_types::CertificateDer;
use serde_json::{Map, Value};
use strowger_model::site::JsonSource;
use strowger_platform::external_error::{Backoff, Failure, Scope};
use strowger_platform::http_client::{Client, Destinations, Response, describe_error, parse_json};
use strowger_platform::lookup::result::field;
use url::Url;

use super::import::{SyncAbort, SyncImporter};
use super::pagination::{check_last_page, items, next_link, next_page, resolve};
use super::sources::{JsonRows, download, import_file};
use crate::crm::limits;

const PAGE_BACKOFF: Backoff = Backoff::from_millis(500, 32_000);

/// Imports all pages. A single file is requested only if it has changed (RFC 9110 §13.1).
pub(super) fn sync(
    mut importer: SyncImporter<'_>,
    url: &str,
    secret: Option<&str>,
    authorities: &[CertificateDer<'_>],
) -> Result<(), SyncAbort> {
    let (job, deadline) = (importer.job, Instant::now() + limits::SYNC_TIMEOUT);
    let (source, is_json) = (&job.spec.json, job.spec.json.items.is_some());
    let mut client = Client::new(authorities, Destinations::Any);
    client.authenticate(importer.context.credential(&job.tenant, format!("copy:{}", job.name)));
    let bearer = secret.map(|secret| format!("Bearer {secret}"));
    let accept = if is_json { "application/json" } else { "text/csv, */*;q=0.1" };
    let mut url = Url::parse(url).map_err(|reason| SyncAbort::Failed(format!("invalid URL: {reason}")))?;
    let (mut rows, mut count, mut visited) = (JsonRows::new(), 0, HashSet::new());
    for page in 1..=limits::SYNC_MAX_PAGES {
        let failed =
            |reason: String| SyncAbort::Failed(if page == 1 { reason } else { format!("page {page}: {reason}") });
        if !visited.insert(blake3::hash(url.as_str().as_bytes())) {
            return Err(failed("the pagination loops back to an earlier page".to_owned()));
        }
        let is_whole_file = page == 1 && !is_json;
        let previous = job.watermark().filter(|_| is_whole_file);
        let mut headers = vec![("Accept", accept)];
        headers.extend(bearer.as_deref().map(|bearer| ("Authorization", bearer)));
        headers.extend(previous.and_then(|watermark| watermark.split_once(' ')));
        let is_numbered = source.page_parameter.is_some() && source.next_page.is_none();
        let (response, body) = fetch(&importer, page, || {
            let timeout = deadline.saturating_duration_since(Instant::now());
            let mut response = client.send_as(url.as_str(), &headers, None, timeout)?;
            let body = match response.status().as_u16() {
                200 => read_body(&importer, &mut response, is_json)?,
                // A page that the previous page links to must have content.
                204 if is_json && (page == 1 || is_numbered) => Body::None,
                304 if previous.is_some() => Body::None,
                _ => return Err(classify(&response)),
            };
            Ok((response, body))
        })?
        .map_err(failed)?;
        // Keep the HTTP validator only for a single file, since one page's validator does not cover the other pages.
        let watermark = validator(&response).filter(|_| is_whole_file);
        let mut next = response
            .headers()
            .get_all("link")
            .iter()
            .find_map(|header| next_link(&String::from_utf8_lossy(header.as_bytes())));
        match body {
            Body::None => return importer.finish(previous.unwrap_or_default(), None),
            Body::File(file) => import_file(&mut importer, file)?,
            Body::Json(body) => {
                let items = items(source, &body).map_err(failed)?;
                for item in items {
                    count += 1;
                    rows.import(&mut importer, count, &columns(source, item))?;
                }
                next = next_page(source, &url, &body, next).map_err(failed)?;
                if next.is_none() {
                    check_last_page(&body, items.len(), page == 1).map_err(failed)?;
                }
            }
        }
        match next {
            Some(next) => url = resolve(&url, &next).map_err(failed)?,
            None => return importer.finish(&watermark.unwrap_or_default(), None),
        }
    }
    Err(SyncAbort::Failed(format!("the source has more than {} pages", limits::SYNC_MAX_PAGES)))
}

/// A page, read completely before any of it is imported.
enum Body {
    None,
    File(File),
    Json(Value),
}

/// Fetches a page, retrying transient errors: a sync that restarted instead might never get past a rate limit or a
/// flaky proxy. The inner error is a failure of the source.
fn fetch<T>(
    importer: &SyncImporter<'_>,
    page: usize,
    attempt: impl Fn() -> Result<T, Failure>,
) -> Result<Result<T, String>, SyncAbort> {
    let mut retries = 0;
    while !importer.context.stop.is_cancelled() {
        let failure = match attempt() {
            Ok(fetched) => return Ok(Ok(fetched)),
            Err(failure) => failure,
        };
        let max_retries = match failure.scope {
            Scope::Permanent => 0,
            scope if page > 1 || scope == Scope::Temporary => limits::SYNC_PAGE_RETRIES,
            _ => limits::SYNC_FIRST_PAGE_RETRIES,
        };
        let pause = failure.retry_after.unwrap_or(PAGE_BACKOFF.delay(retries));
        if retries >= max_retries || pause >= limits::SYNC_IDLE_TIMEOUT {
            return Ok(Err(failure.message));
        }
        importer.block_on_source(limits::SYNC_IDLE_TIMEOUT, async {
            tokio::time::sleep(pause).await;
            Ok(())
        })?;
        retries += 1;
    }
    Err(SyncAbort::Interrupted)
}

/// A rate limit is temporary. Errors that an operator has to correct are permanent for this sync.
fn classify(response: &Response) -> Failure {
    let failure = Failure::from_http(response, "");
    let status = response.status().as_u16();
    let scope = match status {
        _ if status == 429 || failure.retry_after.is_some() => Scope::Temporary,
        200..=299 | 408 | 423 | 500.. => Scope::Provider,
        _ => Scope::Permanent,
    };
    Failure { scope, ..failure }
}

fn header<'r>(response: &'r Response, name: &str) -> Option<&'r str> {
    response.headers().get(name)?.to_str().ok()
}

/// The name and value of the header that makes the next request conditional.
fn validator(response: &Response) -> Option<String> {
    [("etag", "If-None-Match"), ("last-modified", "If-Modified-Since")]
        .into_iter()
        .find_map(|(name, condition)| Some(format!("{condition} {}", header(response, name)?)))
}

fn read_body(importer: &SyncImporter<'_>, response: &mut Response, is_json: bool) -> Result<Body, Failure> {
    if !is_json {
        return download(importer.context, response.body_mut().as_reader())
            .map(Body::File)
            .map_err(|reason| Failure::provider(reason.to_string()));
    }
    let body = response.body_mut().with_config().limit(limits::SYNC_MAX_PAGE_BYTES).read_to_vec();
    body.map_err(|reason| describe_error(&reason))
        .and_then(|body| parse_json(&body))
        .map(Body::Json)
        .map_err(Failure::provider)
}

/// The mapped fields of an item, or all of its fields if there is no mapping. A path that matches nothing is omitted,
/// so that a typo cannot clear a column.
fn columns(source: &JsonSource, item: &Value) -> Map<String, Value> {
    if source.fields.is_empty() {
        return item.as_object().cloned().unwrap_or_default();
    }
    source.fields.iter().filter_map(|(column, path)| Some((column.clone(), field(item, path)?.clone()))).collect()
}
