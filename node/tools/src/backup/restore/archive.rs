//! `strowgerd restore` from the archive of a continuous backup.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use strowger_model::time::TimeMs;
use strowger_platform::config::NodeConfig;
use strowger_platform::object_store::Backend;
use strowger_platform::operator_error::{OperatorError, code};

use super::{
    RestoreOptions, Restored, bootstrap_cluster, configured_backend, missing_files, prepare_data_dir, print_check,
    read_keys, read_later, restore_error,
};
use crate::backup::continuous::{Catalog, Recovery, Repository, Target};
use crate::backup::later::Sources;
use crate::backup::scratch::Scratch;

/// Lists, verifies or restores the archive of the first key.
pub(super) fn restore(options: &RestoreOptions) -> Result<(), OperatorError> {
    let backend = match &options.from {
        Some(directory) => Some(Backend::Directory(directory.clone())),
        None => configured_backend(&NodeConfig::load(&options.config)?),
    };
    let next = "specify a backup with --from, or the destination of a continuous backup in [backup] of the node file";
    let backend = backend.ok_or_else(|| OperatorError::new(code::USAGE, "nothing to restore from", next))?;
    let keys = read_keys(options)?;
    let key = keys.first().ok_or_else(|| {
        OperatorError::new(code::BACKUP_KEY, "a continuous backup is encrypted", "specify the key with --key")
    })?;
    let catalog = Catalog::open(&Repository::new(backend.clone(), key), options.timeline)?;
    let (cluster, name, zone) = catalog.cluster();
    let target = match (&options.until, options.until_entry) {
        (Some(text), _) => Target::Time(parse_time(text, zone)?),
        (None, Some(index)) => Target::Entry(index),
        (None, None) => Target::Latest,
    };
    let is_audit = options.check && target == Target::Latest;
    if options.list || is_audit {
        catalog.print()?;
    }
    if options.list {
        return Ok(());
    }
    let config = (!options.check).then(|| NodeConfig::load(&options.config)).transpose()?;
    let data = config.as_ref().map(|config| config.data.as_path());
    data.map_or(Ok(()), prepare_data_dir)?;
    let scratch = Scratch::create(data)?;
    let (mut recovery, rows) = (Recovery::new(&catalog, &scratch.0), scratch.0.join("rows"));
    if is_audit {
        recovery.verify_objects()?;
    }
    let exported = recovery.export_rows(target, &rows)?;
    let manifest = exported.manifest(cluster, name, config.as_ref().map_or(1, |config| config.id));
    let mut sources = Sources::new(&manifest, &keys, &scratch.0);
    sources.add_restored_archive((&backend, key), &catalog, &mut recovery)?;
    let later = read_later(options, config.as_ref(), sources, &rows, |sources| sources.add_archives(&backend))?;
    // The files are staged, so that a failed download leaves the data directory ready for a retry.
    let (samples, losses) = recovery.fetch_files(&rows, &exported.blobs, data.map(|_| scratch.0.as_path()))?;
    let bytes = rows.metadata().map_err(restore_error)?.len();
    missing_files::accept(options, code::BACKUP_ARCHIVE_DAMAGED, &losses)?;
    let Some(config) = &config else {
        print_check(&manifest, bytes, &losses);
        later.descriptions().for_each(|line| println!("later {line}"));
        return Ok(());
    };
    for directory in ["blobs", "recordings", "attachments"].into_iter().filter(|name| scratch.0.join(name).exists()) {
        std::fs::rename(scratch.0.join(directory), config.data.join(directory)).map_err(restore_error)?;
    }
    bootstrap_cluster(config, Restored { manifest, rows, bytes, samples, later, old_key: Some(key.cipher()) })
}

/// Parses `--until`. A time without a UTC offset is interpreted in the site's time `zone`.
fn parse_time(text: &str, zone: &str) -> Result<TimeMs, OperatorError> {
    let local = || {
        let zone = if zone.is_empty() { TimeZone::UTC } else { TimeZone::get(zone).ok()? };
        // Reject a date without a time, which could mean the start or the end of the day.
        let time: DateTime = text.parse().ok().filter(|_| text.contains(':'))?;
        zone.to_ambiguous_timestamp(time).unambiguous().ok()
    };
    let time = text.parse::<Timestamp>().ok().or_else(local);
    time.and_then(|time| time.as_millisecond().try_into().ok()).map(TimeMs).ok_or_else(|| {
        let next =
            "use the site's local time, such as \"2026-03-01 14:30:00\", or add an offset: 2026-03-01T14:30:00+01:00";
        OperatorError::new(code::USAGE, format!("invalid or ambiguous time \"{text}\""), next)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_needs_offset_or_unambiguous_local_time() {
        let parse = |text: &str| parse_time(text, "Europe/Berlin").ok().map(TimeMs::rfc3339);
        for text in ["2026-03-01 14:30", "2026-03-01T13:30:00Z", "2026-03-01T21:30:00+08:00"] {
            assert_eq!(parse(text).as_deref(), Some("2026-03-01T13:30:00.000Z"), "{text}");
        }
        for text in ["2026-10-25 02:30", "2026-03-01", "yesterday", "1960-01-01T00:00:00Z"] {
            assert_eq!(parse(text), None, "{text}");
        }
    }
}
