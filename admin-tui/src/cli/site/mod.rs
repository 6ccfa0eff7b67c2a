//! `strowger site …`: uploads a site file with the files it references, and shows the diff.
//!
//! The server validates the file. The CLI parses it only to find the keys that reference files, such as `greeting` or
//! `music`, so that it can upload those too.

pub mod edit;
pub mod explain;
pub mod export;
pub mod generate;
pub mod history;
pub mod preview;
pub mod prompt_sets;
pub mod section;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read;
use std::ops::Range;
use std::path::{Path, PathBuf};

use base64::Engine;
use clap::Subcommand;
use serde_json::Value;
use strowger_api::site_spelling::Spelling;
use strowger_api::{SITE_FILE_KEYS, SITE_SECRET_KEYS, SITE_TTS_PREFIX, SiteChange, SiteReport, SiteUpload, ops};
use strowger_types::toml_error;
use toml::de::{DeTable, DeValue};

use self::edit::{ChangeOptions, EditVerb};
use self::generate::NewSite;
use super::{Session, confirm};
use crate::error::{self, Exit, Failure};
use crate::render::{self, Output, shape};
use crate::{limits, text};

/// Site configuration subcommands.
#[derive(Debug, Subcommand)]
pub enum SiteVerb {
    /// Generate a commented site file for a small company; prompts for missing values
    New(Box<NewSite>),
    /// Validate and summarise a site file without applying it
    Check {
        /// Site file (TOML)
        file: PathBuf,
    },
    /// Describe a site file key, such as `ring_s` or `queue.ring_s`, or a whole section
    Explain {
        /// Key or section name
        key: String,
    },
    /// Apply a site file and the files it references
    Apply {
        /// Site file (TOML)
        file: PathBuf,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Print the active site file, or export it with the files it references
    Show {
        /// Export to this new directory, ready for `site apply`. Passwords are not exported
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
    },
    #[command(flatten)]
    Edit(EditVerb),
    /// List configuration versions with author and changes, or show the diff of one
    History(history::HistoryArgs),
    /// Roll back to an earlier version
    Rollback {
        /// Version to restore; defaults to the previous one
        version: Option<u64>,
        /// Fail unless this configuration version is still active
        #[arg(long, value_name = "VERSION")]
        base: Option<u64>,
    },
}

/// Error code with which the server reports how many TTS prompts are still to be synthesised.
const TTS_PENDING: &str = "SW0231";
/// Likewise, how far a preview has got.
pub(crate) const PREVIEW_PENDING: &str = "SW0232";

/// Runs a site subcommand. `session` is lazy, because some subcommands work without a cluster.
pub fn run(
    output: Output,
    verb: SiteVerb,
    session: impl FnOnce() -> Result<Session, Failure>,
) -> Result<Exit, Failure> {
    match verb {
        SiteVerb::Explain { key } => explain::run(output, &key),
        SiteVerb::New(args) => generate::run(output, &args, session().ok().as_ref()),
        SiteVerb::Check { file } => check(&session()?, &file),
        SiteVerb::Edit(verb) => edit::run(&session()?, verb),
        SiteVerb::Apply { file, options } => {
            let session = session()?;
            let mut upload = read(&file, options.dry_run, OnMissing::Fail)?;
            apply_change(&session, options, |options| {
                (upload.dry_run, upload.base, upload.preview) = (options.dry_run, options.base, options.preview);
                session.client.send(ops::site_apply().json(), &upload)
            })
        }
        SiteVerb::Rollback { version, base } => {
            let session = session()?;
            let body = ops::Rollback { version, base };
            let change = session.client.send(ops::site_rollback().json(), &body)?;
            print_change(&session, &change)
        }
        SiteVerb::History(args) => history::run(&session()?, &args),
        SiteVerb::Show { to: None } => show(&session()?),
        SiteVerb::Show { to: Some(dir) } => export::write(&session()?, &dir),
    }
}

/// Applies a change by calling `post`. In a terminal, it first does a dry run and asks for confirmation
/// of any removals. The real change then succeeds only if the previewed version is still active.
pub(super) fn apply_change(
    session: &Session,
    mut options: ChangeOptions,
    mut post: impl FnMut(ChangeOptions) -> Result<Value, Failure>,
) -> Result<Exit, Failure> {
    let mut send = |options: ChangeOptions| {
        retry_while_pending(|| post(options), |progress| eprintln!("{}", text::sanitise(progress)))
            .map_err(as_invalid_file)
    };
    if options.preview {
        let response = send(ChangeOptions { dry_run: true, ..options })?;
        let change: SiteChange = session.client.decode(&response)?;
        let Some(preview) = &change.preview else {
            return Err(Failure::usage("this node cannot preview a change", "upgrade it, or use --dry-run"));
        };
        if options.dry_run || !(options.yes || confirm::is_interactive()) {
            return print_change(session, &response);
        }
        if !options.yes {
            eprint!("{}{}", change_text(&change), preview::text(session, preview));
            if !confirm::prompt_yes_no("Apply?")? {
                eprintln!("cancelled, nothing changed");
                return Ok(Exit::Refused);
            }
        }
        let mut applied = send(ChangeOptions { preview: false, base: Some(change.version), ..options })?;
        if options.yes {
            applied["preview"] = response["preview"].clone();
        }
        return print_change(session, &applied);
    }
    if !options.dry_run && !options.yes && confirm::is_interactive() {
        let preview: SiteChange = session.client.decode(&send(ChangeOptions { dry_run: true, ..options })?)?;
        options.base = Some(preview.version);
        if preview.diff.iter().any(|line| is_removal(line)) {
            let warnings = preview.warnings.iter().map(|warning| format!("warning: {warning}"));
            for line in fold_diff(&preview.diff).into_iter().chain(warnings) {
                eprintln!("{}", text::sanitise(&line));
            }
            let question = format!(
                "This removes configuration; {} calls, {} agents affected. Apply?",
                preview.calls_affected, preview.agents_affected
            );
            if !confirm::prompt_yes_no(&question)? {
                eprintln!("cancelled, nothing changed");
                return Ok(Exit::Refused);
            }
        }
    }
    print_change(session, &send(options)?)
}

/// True for a diff line that removes an object, a value or a list item, or that stands for omitted lines.
fn is_removal(line: &str) -> bool {
    let mut changes = line.split(", ").filter_map(|change| change.split_once(" → "));
    line.starts_with(['-', '…'])
        || changes
            .any(|(old, new)| matches!(new, "none" | "off") || old.matches(',').count() > new.matches(',').count())
}

/// Resends a site while TTS prompts or its preview are pending, which may take longer than one request.
/// Each progress message goes to `on_progress`. A repeated message means that no progress was made, and is returned as
/// the error.
pub(crate) fn retry_while_pending(
    mut send: impl FnMut() -> Result<Value, Failure>,
    mut on_progress: impl FnMut(&str),
) -> Result<Value, Failure> {
    let mut seen: Vec<String> = Vec::new();
    loop {
        match send() {
            Err(Failure::Api { problem, .. })
                if [TTS_PENDING, PREVIEW_PENDING].contains(&&*problem.code) && !seen.contains(&problem.what) =>
            {
                on_progress(&problem.what);
                seen.push(problem.what);
            }
            result => return result,
        }
    }
}

/// Prints the active site file in the standard spelling, so that it can be edited and reapplied.
fn show(session: &Session) -> Result<Exit, Failure> {
    let version = session.client.call(ops::site_show().json())?;
    if session.output != Output::Table {
        return session.print_item(&shape::SITE_VERSION, &version);
    }
    let site = version.get("text").and_then(Value::as_str).unwrap_or_default();
    session.print(&standard_text(site).lines().map(|line| format!("{}\n", clean_line(line))).collect::<String>())
}

fn standard_text(stored: &str) -> String {
    Spelling::Standard.text(stored).unwrap_or_else(|_| stored.to_owned())
}

/// Maps the server's rejection of a site to the exit code for an invalid file.
pub(super) fn as_invalid_file(failure: Failure) -> Failure {
    match failure {
        Failure::Api { status: status @ Some(400 | 413 | 422), problem, .. } => {
            Failure::Api { exit: Exit::InvalidFile, status, problem }
        }
        other => other,
    }
}

fn clean_line(line: &str) -> String {
    line.split('\t').map(text::sanitise).collect::<Vec<_>>().join("\t")
}

/// Validates and summarises a site file. Errors go to stderr, one per line.
fn check(session: &Session, file: &Path) -> Result<Exit, Failure> {
    // The server reports missing files along with the other errors.
    let upload = read(file, true, OnMissing::Skip)?;
    let response = session.client.send(ops::site_check().json(), &upload)?;
    let report: SiteReport = session.client.decode(&response)?;
    let is_valid = report.errors.is_empty();
    if session.output != Output::Table {
        session.print(&render::json(&response))?;
    } else if is_valid {
        session.print(&report_text(&report))?;
    } else {
        for problem in &report.errors {
            eprintln!("{}", error::format_problem(problem));
        }
    }
    Ok(if is_valid { Exit::Done } else { Exit::InvalidFile })
}

fn report_text(report: &SiteReport) -> String {
    let topics = report.topics.iter();
    let mut sections: Vec<(&str, &[String])> =
        topics.map(|topic| (topic.title.as_str(), topic.lines.as_slice())).collect();
    if !report.missing.is_empty() {
        sections.push(("Not configured (optional)", &report.missing));
    }
    // Print warnings last, so that they stay visible after long output.
    if !report.warnings.is_empty() {
        sections.push(("Warnings", &report.warnings));
    }
    let mut text = String::new();
    for (title, lines) in sections {
        text.push_str(&format!("{}\n", text::sanitise(title)));
        for line in lines {
            text.push_str(&format!("  {}\n", text::sanitise(line)));
        }
    }
    text
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OnMissing {
    /// Fail without uploading.
    Fail,
    /// Upload the site without the missing files.
    Skip,
}

/// Reads a site file and the files it references.
fn read(path: &Path, dry_run: bool, missing: OnMissing) -> Result<SiteUpload, Failure> {
    let file = path.display().to_string();
    let text = read_limited(path, limits::SITE_BYTES_MAX)
        .and_then(|bytes| String::from_utf8(bytes).map_err(|_| "invalid UTF-8".to_owned()))
        .map_err(|reason| Failure::Site {
            what: format!("cannot read the site file: {reason}"),
            location: file.clone(),
        })?;
    // Nodes of older releases know only the stored spelling. The node reports a conflict.
    let text = Spelling::Stored.text(&text).unwrap_or(text);
    let mut references = file_references(&file, &text)?;
    let dir = path.parent().unwrap_or(Path::new(""));
    for (prompt_dir, line) in prompt_sets::prompt_dirs(&text) {
        let files = prompt_sets::files(dir, &prompt_dir).into_iter();
        let is_secret = false;
        references.extend(files.map(|name| (name, FileReference { line, is_secret })));
    }
    check_sizes(&file, dir, &references)?;
    let mut attachments = BTreeMap::new();
    let mut total = 0_u64;
    for (name, FileReference { line, is_secret }) in references {
        let read_error = |reason: String| Failure::Attachment {
            what: format!("cannot read {name}: {reason}"),
            location: format!("{file}:{line}"),
        };
        let remaining = limits::ATTACHMENTS_BYTES_MAX.saturating_sub(total);
        let path = dir.join(&name);
        // A secret file may be missing locally: the cluster then uses its stored copy, or reports the missing file
        // itself.
        let is_optional = is_secret || strowger_api::is_sentence(&name) || missing == OnMissing::Skip;
        let bytes = match read_limited(&path, remaining) {
            Ok(bytes) => bytes,
            Err(_) if is_optional && !path.exists() => continue,
            Err(reason) => return Err(read_error(reason)),
        };
        total += bytes.len() as u64;
        let encoded = base64::engine::general_purpose::STANDARD.encode(bytes);
        attachments.insert(name, encoded);
    }
    Ok(SiteUpload { file, text, attachments, dry_run, base: None, preview: false })
}

/// Rejects an oversized upload before reading it, and names its largest file.
fn check_sizes(file: &str, dir: &Path, references: &BTreeMap<String, FileReference>) -> Result<(), Failure> {
    let sizes = references.iter().map(|(name, reference)| {
        let size = dir.join(name).metadata().map_or(0, |metadata| metadata.len());
        (size, name, reference.line)
    });
    let total = sizes.clone().map(|entry| entry.0).fold(0, u64::saturating_add);
    match sizes.max() {
        Some((size, name, line)) if total > limits::ATTACHMENTS_BYTES_MAX => {
            let [size, total, max] = [size, total, limits::ATTACHMENTS_BYTES_MAX].map(|bytes| bytes.div_ceil(1 << 20));
            let command = strowger_api::ffmpeg_command(name);
            let what = format!(
                "{name} is too large ({size} MiB): the site's files total {total} MiB, over the \
                 limit of {max} MiB; shrink audio with `{command}`"
            );
            let location = format!("{file}:{line}");
            Err(Failure::Attachment { what, location })
        }
        _ => Ok(()),
    }
}

pub(super) struct ReferencedFile {
    /// The path as written in the site file.
    pub(super) path: String,
    /// Span of the path in the site file, including its quotes.
    pub(super) span: Range<usize>,
    pub(super) is_secret: bool,
}

/// Location of a file reference in a site file.
#[derive(Debug)]
struct FileReference {
    line: usize,
    is_secret: bool,
}

/// The files referenced by a site file that the server has already accepted.
pub(super) fn referenced_files(text: &str) -> Vec<ReferencedFile> {
    let mut references = Vec::new();
    if let Ok(table) = DeTable::parse(text) {
        collect_references(table.get_ref(), &mut references);
    }
    references
}

/// Parses a site file and returns its file references by path.
fn file_references(file: &str, text: &str) -> Result<BTreeMap<String, FileReference>, Failure> {
    let line_at = |offset: usize| text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
    let table = DeTable::parse(text).map_err(|error| Failure::Site {
        what: toml_error::explain_toml_error(text, error.span().map(|span| span.start), error.message()),
        location: match error.span() {
            Some(span) => format!("{file}:{}", line_at(span.start)),
            None => file.to_owned(),
        },
    })?;
    let mut spans = Vec::new();
    collect_references(table.get_ref(), &mut spans);
    let to_entry = |file: ReferencedFile| {
        let line = line_at(file.span.start);
        let is_secret = file.is_secret;
        (file.path, FileReference { line, is_secret })
    };
    Ok(spans.into_iter().map(to_entry).collect())
}

fn collect_references(table: &DeTable<'_>, references: &mut Vec<ReferencedFile>) {
    for (key, value) in table {
        let key: &str = key.get_ref().as_ref();
        match value.get_ref() {
            DeValue::String(name) if SITE_FILE_KEYS.contains(&key) && !name.starts_with(SITE_TTS_PREFIX) => {
                references.push(ReferencedFile {
                    path: name.to_string(),
                    span: value.span(),
                    is_secret: SITE_SECRET_KEYS.contains(&key),
                });
            }
            DeValue::Table(inner) => collect_references(inner, references),
            DeValue::Array(items) => {
                for item in items.iter() {
                    if let DeValue::Table(inner) = item.get_ref() {
                        collect_references(inner, references);
                    }
                }
            }
            DeValue::String(_)
            | DeValue::Integer(_)
            | DeValue::Float(_)
            | DeValue::Boolean(_)
            | DeValue::Datetime(_) => {}
        }
    }
}

/// Reads a file of at most `limit` bytes.
pub(super) fn read_limited(path: &Path, limit: u64) -> Result<Vec<u8>, String> {
    let file = File::open(path).map_err(|error| error::describe_read_error(&error))?;
    let mut bytes = Vec::new();
    file.take(limit + 1).read_to_end(&mut bytes).map_err(|error| error::describe_read_error(&error))?;
    if bytes.len() as u64 > limit {
        return Err(format!("file exceeds {limit} bytes"));
    }
    Ok(bytes)
}

fn print_change(session: &Session, change: &Value) -> Result<Exit, Failure> {
    let text = match session.output {
        Output::Json => render::json(change),
        Output::Csv => {
            let secrets = change.get("generated").and_then(Value::as_array);
            render::list(Output::Csv, &shape::SECRET, secrets.map_or(&[], Vec::as_slice))
        }
        Output::Table => {
            let change: SiteChange = session.client.decode(change)?;
            change_text(&change) + &change.preview.map(|preview| preview::text(session, &preview)).unwrap_or_default()
        }
    };
    session.print(&text)
}

fn change_text(change: &SiteChange) -> String {
    let mut out: String = fold_diff(&change.diff).iter().map(|line| format!("{}\n", text::sanitise(line))).collect();
    let prefix = match (change.dry_run, change.diff.is_empty()) {
        (true, true) => "no changes; active:",
        (true, false) => "dry run, nothing changed; active:",
        (false, true) => "text changes only; active:",
        (false, false) => "active:",
    };
    out.push_str(&format!(
        "{prefix} version {}; {} calls, {} agents affected\n",
        change.version, change.calls_affected, change.agents_affected
    ));
    if !change.generated.is_empty() {
        out.push_str("\ngenerated passwords (shown only once)\n");
        let secrets: Vec<Value> = change.generated.iter().filter_map(|s| serde_json::to_value(s).ok()).collect();
        out.push_str(&render::list(Output::Table, &shape::SECRET, &secrets));
    }
    for warning in &change.warnings {
        out.push_str(&format!("warning: {}\n", text::sanitise(warning)));
    }
    out
}

/// Collapses lines with consecutive numbers: `+ extension 1001-1020 (20)`.
fn fold_diff(lines: &[String]) -> Vec<String> {
    let mut out: Vec<String> = Vec::new();
    let mut rest = lines;
    while let [first, after @ ..] = rest {
        let run = after.iter().zip(1..).take_while(|(line, step)| follows(first, line, *step)).count();
        match after.get(run.wrapping_sub(1)) {
            Some(last) => {
                let id = last.rsplit(' ').next().unwrap_or_default();
                out.push(format!("{first}-{id} ({})", run + 1));
            }
            None => out.push(first.clone()),
        }
        rest = after.get(run..).unwrap_or_default();
    }
    out
}

/// Whether `line` equals `first` with its trailing number incremented by `step`, at the same width.
fn follows(first: &str, line: &str, step: u64) -> bool {
    let stem = first.trim_end_matches(|c: char| c.is_ascii_digit());
    let digits = first.strip_prefix(stem).unwrap_or_default();
    // The number must be a word of its own, not part of a version or an address such as
    // `10.0.0.1`.
    if first.split(' ').count() != 3 || first.contains('.') {
        return false;
    }
    let Ok(number) = digits.parse::<u64>() else {
        return false;
    };
    let width = digits.len();
    line.strip_prefix(stem) == Some(&format!("{:0width$}", number.saturating_add(step)))
}

#[cfg(test)]
mod tests {
    use strowger_api::Problem;

    use super::*;

    #[test]
    fn consecutive_diff_lines_are_folded() {
        let lines = |lines: &[&str]| lines.iter().map(ToString::to_string).collect::<Vec<_>>();
        let diff = lines(&[
            "+ service address 127.0.0.1",
            "+ service address 127.0.0.2",
            "+ extension 1001",
            "+ extension 1002",
            "+ extension 1004",
            "- extension b098",
            "- extension b099",
            "- extension b100",
            "+ queue main",
        ]);
        let folded = [
            "+ service address 127.0.0.1",
            "+ service address 127.0.0.2",
            "+ extension 1001-1002 (2)",
            "+ extension 1004",
            "- extension b098-b100 (3)",
            "+ queue main",
        ];
        assert_eq!(fold_diff(&diff), lines(&folded));
        assert!(fold_diff(&[]).is_empty());
    }

    #[test]
    fn site_is_resent_while_tts_progresses() {
        let pending = |text: &str| {
            let problem = Problem { code: TTS_PENDING.to_owned(), what: text.to_owned(), location: None, next: None };
            Err(Failure::Api { exit: Exit::Refused, status: Some(422), problem })
        };
        // The count may rise again if the prompts do not fit in a node's memory.
        for (last, is_applied) in [(Ok(Value::Null), true), (pending("30 of 90"), false), (pending("62 of 90"), false)]
        {
            let mut responses = [pending("62 of 90"), pending("30 of 90"), last].into_iter();
            let mut reported = Vec::new();
            let result = retry_while_pending(
                || responses.next().expect("no further retry"),
                |progress| reported.push(progress.to_owned()),
            );
            assert_eq!(result.is_ok(), is_applied);
            assert_eq!(reported, ["62 of 90", "30 of 90"]);
        }
    }

    const SITE: &str = "[tenant]\nname = \"demo\"\n\n[[number]]\nnumber = \"4008\"\n\
        greeting = \"hello.wav\"\n\n[[queue]]\nname = \"main\"\nmusic = \"hold.wav\"\n\
        advert = \"say:No news\"\n[[extension]]\nfile = \"users.csv\"\n";

    #[test]
    fn referenced_files_are_uploaded_under_their_paths() {
        let dir = tempfile::tempdir().expect("temp dir");
        let site = dir.path().join("site.toml");
        std::fs::write(&site, SITE).expect("written");
        for name in ["hello.wav", "hold.wav", "users.csv"] {
            std::fs::write(dir.path().join(name), name).expect("written");
        }
        let upload = read(&site, true, OnMissing::Fail).expect("readable");
        assert_eq!(upload.text, SITE);
        assert!(upload.dry_run);
        let names: Vec<_> = upload.attachments.keys().collect();
        assert_eq!(names, ["hello.wav", "hold.wav", "users.csv"]);
        assert_eq!(upload.attachments["hold.wav"], "aG9sZC53YXY=");
    }

    #[test]
    fn missing_file_is_reported_with_its_line() {
        let dir = tempfile::tempdir().expect("temp dir");
        let site = dir.path().join("site.toml");
        std::fs::write(&site, SITE).expect("written");
        std::fs::write(dir.path().join("users.csv"), "").expect("written");
        std::fs::write(dir.path().join("hello.wav"), "").expect("written");
        let partial = read(&site, false, OnMissing::Skip).expect("readable");
        assert_eq!(partial.attachments.len(), 2);
        match read(&site, false, OnMissing::Fail) {
            Err(Failure::Attachment { what, location }) => {
                assert!(what.starts_with("cannot read hold.wav"), "{what}");
                assert!(location.ends_with("site.toml:10"), "{location}");
            }
            other => panic!("expected an error: {other:?}"),
        }
    }

    #[test]
    fn large_file_is_uploaded_and_oversized_file_rejected() {
        let dir = tempfile::tempdir().expect("temp dir");
        let site = dir.path().join("site.toml");
        std::fs::write(&site, SITE).expect("written");
        let song = File::create(dir.path().join("hold.wav")).expect("created");
        song.set_len(42_000_000).expect("resized");
        let upload = read(&site, true, OnMissing::Skip).expect("readable");
        assert_eq!(upload.attachments["hold.wav"].len(), 56_000_000);
        song.set_len(200 << 20).expect("resized");
        for missing in [OnMissing::Skip, OnMissing::Fail] {
            let problem = read(&site, true, missing).expect_err("too large").problem();
            assert!(problem.what.starts_with("hold.wav is too large (200 MiB)"));
        }
    }

    #[test]
    fn invalid_toml_is_reported_with_its_line() {
        match file_references("site.toml", "[tenant]\nname = demo\n") {
            Err(failure @ Failure::Site { .. }) => {
                assert_eq!(failure.exit(), Exit::InvalidFile);
                assert_eq!(failure.problem().location.as_deref(), Some("site.toml:2"));
            }
            other => panic!("expected an error: {other:?}"),
        }
    }
}
