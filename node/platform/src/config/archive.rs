//! The `[archive]` section of the node file.

use std::path::Path;

use rusty_s3::{Bucket, Credentials, UrlStyle};

use crate::fault::{Fault, code};
use crate::http_client::authorities;
use crate::object_store::{Archive, Backend, S3};
use crate::toml_reader::{At, Section};

const AFTER_DAYS: u64 = 30;
const S3_KEYS: [&str; 5] = [
    "bucket",
    "region",
    "access_key",
    "secret_key_file",
    "ca_file",
];

fn invalid(place: &str, what: &str, next: &str) -> Fault {
    Fault::new(code::NODE_FILE_VALUE, format!("[archive]: {what}"), next).at(place.to_owned())
}

pub(super) fn read(section: &mut Section<'_, '_>, folder: &Path) -> Result<Option<Archive>, Fault> {
    let after_days = section
        .number("after_days", 0..=36_500)?
        .map_or(AFTER_DAYS, |days| days.value);
    let mut text = |key| Ok::<_, Fault>(section.text(key)?.filter(|text| !text.value.is_empty()));
    let (directory, endpoint) = (text("directory")?, text("endpoint")?);
    let mut s3 = S3_KEYS.map(|_| None);
    for (value, key) in s3.iter_mut().zip(S3_KEYS) {
        *value = text(key)?;
    }
    // A misspelt key explains more than the missing one.
    section.only([])?;
    let has_s3_keys = s3.iter().any(Option::is_some);
    let backend = match (directory, endpoint) {
        (None, None) if !has_s3_keys && after_days == AFTER_DAYS => return Ok(None),
        (Some(directory), None) if !has_s3_keys => Backend::Directory(folder.join(directory.value)),
        (None, Some(endpoint)) => Backend::S3(Box::new(read_s3(&endpoint, s3, folder)?)),
        _ => {
            let next = "set either `directory`, or `endpoint` with the S3 keys";
            return Err(invalid(
                &section.place(),
                "exactly one archive destination is required",
                next,
            ));
        }
    };
    Ok(Some(Archive {
        backend,
        after_days,
    }))
}

fn read_s3(
    endpoint: &At<String>,
    keys: [Option<At<String>>; 5],
    folder: &Path,
) -> Result<S3, Fault> {
    let [
        Some(bucket),
        region,
        Some(access_key),
        Some(secret_file),
        ca_file,
    ] = keys
    else {
        return Err(invalid(
            &endpoint.place,
            "S3 keys are missing",
            "set `bucket`, `access_key` and `secret_key_file`",
        ));
    };
    let content = |file: &At<String>| {
        let unreadable = |why| {
            invalid(
                &file.place,
                &format!("cannot read {}: {why}", file.value),
                "make it readable by the daemon's user",
            )
        };
        std::fs::read_to_string(folder.join(&file.value)).map_err(unreadable)
    };
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "-._".contains(letter);
    if !bucket.value.chars().all(is_allowed) {
        return Err(invalid(
            &bucket.place,
            "invalid bucket name",
            "use the bucket name without a path",
        ));
    }
    let region = region.map_or_else(|| "us-east-1".to_owned(), |region| region.value);
    let url = format!("{}/", endpoint.value.trim_end_matches('/'))
        .parse()
        .ok();
    let bucket = url.and_then(|url| Bucket::new(url, UrlStyle::Path, bucket.value, region).ok());
    let roots = ca_file.map(|file| {
        let roots = authorities(&content(&file)?)
            .ok()
            .filter(|roots| !roots.is_empty());
        roots.ok_or_else(|| {
            invalid(
                &file.place,
                "`ca_file` has no certificate",
                "specify a PEM file",
            )
        })
    });
    Ok(S3 {
        bucket: bucket.ok_or_else(|| {
            invalid(
                &endpoint.place,
                "`endpoint` is not an HTTP or HTTPS URL",
                "use a URL such as \"https://s3.example.com\"",
            )
        })?,
        credentials: Credentials::new(
            access_key.value,
            content(&secret_file)?.trim_start_matches('\u{feff}').trim(),
        ),
        roots: roots.transpose()?.unwrap_or_default(),
    })
}
