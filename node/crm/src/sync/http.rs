//! Syncs customers over HTTP: a table file or a JSON API, page by page.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use rustls_pki_types::CertificateDer;
use serde_json::{Map, Value};
use strowger_core::site::JsonSource;
use strowger_lookup::answers::field;
use strowger_platform::http_client::{Client, Destinations, Response, describe_error, parse_json};
use url::Url;

use super::import::{SyncAbort, SyncImporter};
use super::pagination::{items, next_link, next_page, resolve};
use super::sources::{JsonRows, download, import_file};
use crate::limits;

/// Imports all pages. A single file is requested only if it has changed (RFC 9110 §13.1).
pub(super) fn sync(
    mut taking: SyncImporter<'_>,
    url: &str,
    secret: Option<&str>,
    authorities: &[CertificateDer<'_>],
) -> Result<(), SyncAbort> {
    let (job, deadline) = (taking.job, Instant::now() + limits::COPY_TIME);
    let (source, is_json) = (&job.spec.json, job.spec.json.items.is_some());
    let mut client = Client::new(authorities, Destinations::Any);
    client.authenticate(
        taking
            .context
            .credential(&job.tenant, format!("copy:{}", job.name)),
    );
    let bearer = secret.map(|secret| format!("Bearer {secret}"));
    let accept = if is_json {
        "application/json"
    } else {
        "text/csv, */*;q=0.1"
    };
    let mut url =
        Url::parse(url).map_err(|why| SyncAbort::Failed(format!("invalid URL: {why}")))?;
    let (mut rows, mut count, mut visited) = (JsonRows::new(), 0, HashSet::new());
    for page in 1..=limits::COPY_PAGES {
        let failed = |why: String| {
            SyncAbort::Failed(if page == 1 {
                why
            } else {
                format!("page {page}: {why}")
            })
        };
        if !visited.insert(blake3::hash(url.as_str().as_bytes())) {
            return Err(failed(
                "the pagination leads back to an earlier page".to_owned(),
            ));
        }
        let is_whole_file = page == 1 && !is_json;
        let previous = job.mark().filter(|_| is_whole_file);
        let mut headers = vec![("Accept", accept)];
        headers.extend(bearer.as_deref().map(|bearer| ("Authorization", bearer)));
        headers.extend(previous.and_then(|mark| mark.split_once(' ')));
        let mut response = fetch(&taking, || {
            let timeout = deadline.saturating_duration_since(Instant::now());
            client
                .send(url.as_str(), &headers, None, timeout)
                .map_err(failed)
        })?;
        match (response.status().as_u16(), previous) {
            (200, _) => {}
            (204, _) if is_json => return taking.finish("", None),
            (304, Some(mark)) => return taking.finish(mark, None),
            (status @ 300..=399, _) => {
                return Err(failed(format!("redirect not followed (HTTP {status})")));
            }
            (status, _) => return Err(failed(format!("the server returned HTTP {status}"))),
        }
        // One page's validator says nothing about the others.
        let mark = validator(&response).filter(|_| is_whole_file);
        let mut next = response
            .headers()
            .get_all("link")
            .iter()
            .find_map(|header| next_link(&String::from_utf8_lossy(header.as_bytes())));
        if is_json {
            let body = read_json(&mut response).map_err(failed)?;
            for item in items(source, &body).map_err(failed)? {
                count += 1;
                rows.import(&mut taking, count, &columns(source, item))?;
            }
            next = next_page(source, &url, &body, next).map_err(failed)?;
        } else {
            let file = download(taking.context, response.into_body().into_reader());
            import_file(&mut taking, file.map_err(|why| failed(why.to_string()))?)?;
        }
        match next {
            Some(next) => url = resolve(&url, &next).map_err(failed)?,
            None => return taking.finish(&mark.unwrap_or_default(), None),
        }
    }
    Err(SyncAbort::Failed(format!(
        "the source has more than {} pages",
        limits::COPY_PAGES
    )))
}

/// Waits out rate limits: a sync that restarted instead would hit the limit at the same page again.
fn fetch(
    taking: &SyncImporter<'_>,
    send: impl Fn() -> Result<Response, SyncAbort>,
) -> Result<Response, SyncAbort> {
    if taking.context.stop.is_cancelled() {
        return Err(SyncAbort::Left);
    }
    for attempt in 0..limits::COPY_PAGE_RETRIES {
        let response = send()?;
        if response.status().as_u16() != 429 {
            return Ok(response);
        }
        let seconds = header(&response, "retry-after").and_then(|seconds| seconds.parse().ok());
        let pause = Duration::from_secs(seconds.unwrap_or(2 << attempt));
        if pause >= limits::COPY_SILENCE {
            return Ok(response);
        }
        taking.block_on_source(limits::COPY_SILENCE, async {
            tokio::time::sleep(pause).await;
            Ok(())
        })?;
    }
    send()
}

fn header<'r>(response: &'r Response, name: &str) -> Option<&'r str> {
    response.headers().get(name)?.to_str().ok()
}

/// The name and value of the header that makes the next request conditional.
fn validator(response: &Response) -> Option<String> {
    [
        ("etag", "If-None-Match"),
        ("last-modified", "If-Modified-Since"),
    ]
    .into_iter()
    .find_map(|(name, condition)| Some(format!("{condition} {}", header(response, name)?)))
}

fn read_json(response: &mut Response) -> Result<Value, String> {
    let body = response
        .body_mut()
        .with_config()
        .limit(limits::COPY_PAGE_BYTES)
        .read_to_vec();
    parse_json(&body.map_err(|why| describe_error(&why))?)
}

/// The mapped fields of an item, or all of them without a mapping. A mistyped path must not clear a column.
fn columns(source: &JsonSource, item: &Value) -> Map<String, Value> {
    if source.fields.is_empty() {
        return item.as_object().cloned().unwrap_or_default();
    }
    source
        .fields
        .iter()
        .filter_map(|(column, path)| Some((column.clone(), field(item, path)?.clone())))
        .collect()
}
