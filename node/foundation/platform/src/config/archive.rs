//! The `[archive]` and `[backup]` sections of the node file, which both name a directory or an S3 bucket.

use std::path::Path;
use std::time::Duration;

use rusty_s3::{Bucket, Credentials, UrlStyle};
use url::Url;

use super::{invalid, outbound, parse_roots, read_file};
use crate::continuous_backup::Settings;
use crate::object_store::{Archive, Backend, S3};
use crate::operator_error::OperatorError;
use crate::toml_reader::{Located, Section};

const AFTER_DAYS: u64 = 30;
const RETAIN_DAYS: u64 = 7;
/// The default and maximum interval between backups of the log. A failover of the backup writer takes up to four
/// intervals, which must fit into the RPO of 60 s.
const INTERVAL_S: u64 = 10;
/// Alibaba OSS and Tencent COS, which refuse path-style requests.
const VIRTUAL_HOST_DOMAINS: [&str; 2] = [".aliyuncs.com", ".myqcloud.com"];
const S3_KEYS: [&str; 6] = ["bucket", "region", "access_key", "secret_key_file", "ca_file", "addressing_style"];

pub(super) fn read(section: &mut Section<'_, '_>, dir: &Path) -> Result<Option<Archive>, OperatorError> {
    let after_days = section.number("after_days", 0..=36_500)?.map_or(AFTER_DAYS, |days| days.value);
    let backend = read_backend("archive", section, dir, after_days != AFTER_DAYS)?;
    Ok(backend.map(|backend| Archive { backend, after_days }))
}

pub(super) fn read_backup(section: &mut Section<'_, '_>, dir: &Path) -> Result<Option<Settings>, OperatorError> {
    let retain_days = section.number("retain_days", 1..=90)?.map_or(RETAIN_DAYS, |days| days.value);
    let interval_s = section.number("interval_s", 1..=INTERVAL_S)?.map_or(INTERVAL_S, |seconds| seconds.value);
    let is_required = (retain_days, interval_s) != (RETAIN_DAYS, INTERVAL_S);
    let backend = read_backend("backup", section, dir, is_required)?;
    Ok(backend.map(|backend| Settings { backend, retain_days, interval: Duration::from_secs(interval_s) }))
}

fn read_backend(
    name: &str,
    section: &mut Section<'_, '_>,
    dir: &Path,
    is_required: bool,
) -> Result<Option<Backend>, OperatorError> {
    let mut text = |key| outbound::text(section, key);
    let (directory, endpoint) = (text("directory")?, text("endpoint")?);
    let mut s3 = S3_KEYS.map(|_| None);
    for (value, key) in s3.iter_mut().zip(S3_KEYS) {
        *value = text(key)?;
    }
    // Report a misspelt key first: that is more helpful than reporting the missing one.
    section.allow_only([])?;
    let has_s3_keys = s3.iter().any(Option::is_some);
    let backend = match (directory, endpoint) {
        (None, None) if !has_s3_keys && !is_required => return Ok(None),
        (Some(directory), None) if !has_s3_keys => Backend::Directory(dir.join(directory.value)),
        (None, Some(endpoint)) => Backend::S3(Box::new(read_s3(name, &endpoint, s3, dir)?)),
        _ => {
            let next = "set either `directory`, or `endpoint` with the S3 keys";
            return Err(invalid(
                name,
                &section.location(),
                &format!("exactly one {name} destination is required"),
                next,
            ));
        }
    };
    Ok(Some(backend))
}

fn read_s3(
    name: &str,
    endpoint: &Located<String>,
    keys: [Option<Located<String>>; 6],
    dir: &Path,
) -> Result<S3, OperatorError> {
    let invalid = |location: &str, what: &str, next: &str| invalid(name, location, what, next);
    let [Some(bucket), region, Some(access_key), Some(secret_file), ca_file, style] = keys else {
        return Err(invalid(
            &endpoint.location,
            "S3 keys are missing",
            "set `bucket`, `access_key` and `secret_key_file`",
        ));
    };
    let content = |file: &Located<String>| read_file(name, file, dir);
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
    if !bucket.value.chars().all(is_allowed) {
        return Err(invalid(&bucket.location, "invalid bucket name", "use the bucket name without a path"));
    }
    let region = region.map_or_else(|| "us-east-1".to_owned(), |region| region.value);
    let url: Option<Url> = format!("{}/", endpoint.value.trim_end_matches('/')).parse().ok();
    let style = read_style(name, style, url.as_ref())?;
    let bucket = url.and_then(|url| Bucket::new(url, style, bucket.value, region).ok());
    let roots = ca_file.map(|file| parse_roots(name, &file, &content(&file)?));
    Ok(S3 {
        bucket: bucket.ok_or_else(|| {
            invalid(
                &endpoint.location,
                "`endpoint` is not an HTTP or HTTPS URL",
                "use a URL such as \"https://s3.example.com\"",
            )
        })?,
        credentials: Credentials::new(access_key.value, content(&secret_file)?.trim_start_matches('\u{feff}').trim()),
        roots: roots.transpose()?.unwrap_or_default(),
    })
}

fn read_style(name: &str, style: Option<Located<String>>, endpoint: Option<&Url>) -> Result<UrlStyle, OperatorError> {
    let domain = endpoint.and_then(Url::domain).unwrap_or_default();
    let Some(style) = style else {
        let is_virtual = VIRTUAL_HOST_DOMAINS.iter().any(|suffix| domain.ends_with(suffix));
        return Ok(if is_virtual { UrlStyle::VirtualHost } else { UrlStyle::Path });
    };
    let (what, next) = match style.value.as_str() {
        "path" => return Ok(UrlStyle::Path),
        "virtual" if !domain.is_empty() => return Ok(UrlStyle::VirtualHost),
        "virtual" => (
            "virtual-hosted style needs a URL with a host name in `endpoint`".to_owned(),
            "use the store's DNS name, or \"path\"",
        ),
        other => (format!("invalid `addressing_style` {other:?}"), "use \"path\" or \"virtual\""),
    };
    Err(invalid(name, &style.location, &what, next))
}
