//! Tests across all keys: diffs report every change, the CLI uploads referenced files, and documented examples are
//! valid.

use std::collections::{BTreeMap, BTreeSet};

use strowger_api::SITE_FILE_KEYS;

use super::diff::difference;
use super::read;
use super::reference::reference;
use super::reference::tests::{example, files};

/// Removes each key and section of the example site in turn. If that changes the site, `site apply --dry-run` must
/// report it.
#[test]
fn every_key_change_appears_in_the_diff() {
    let (text, files) = (example(), files());
    let site = |lines: &[&str]| {
        let parsed = read("site.toml", &lines.join("\n"), &files);
        parsed.map(|parsed| parsed.site)
    };
    let lines: Vec<&str> = text.lines().collect();
    let full = site(&lines).expect("valid");
    let mut checked = 0;
    for (first, line) in lines.iter().enumerate() {
        if line.is_empty() || line.starts_with("# or ") {
            continue;
        }
        let length = if line.starts_with('[') {
            let rest = lines.iter().skip(first + 1);
            1 + rest.take_while(|line| !line.starts_with('[')).count()
        } else {
            1
        };
        let mut modified = lines.clone();
        modified.drain(first..first + length);
        // Many keys and sections cannot be removed, because they are required or referenced elsewhere.
        let Ok(mut other) = site(&modified) else {
            continue;
        };
        if line.starts_with("[[language]]") {
            // Nothing uses that language, so only the stored files change.
            (other.blobs, other.files) = (full.blobs.clone(), full.files.clone());
        }
        if other != full {
            let mut changes = difference(Some(&full), &other).lines;
            // The example may equal the default, so that removing it shows no diff. In that case, changing the number
            // by one must show up instead.
            let number = line.split_once(" = ").and_then(|(key, number)| {
                let number: u64 = number.parse().ok()?;
                Some([number + 1, number - 1].map(|number| format!("{key} = {number}")))
            });
            let is_diff_empty = changes.is_empty();
            for changed in number.iter().flatten().filter(|_| is_diff_empty) {
                let mut modified = lines.clone();
                modified[first] = changed;
                if let Ok(other) = site(&modified) {
                    changes = difference(Some(&full), &other).lines;
                    break;
                }
            }
            let next = "add `.display_with(…)` to the key, or its section to diff.rs";
            assert!(!changes.is_empty(), "the diff omits {line}: {next}");
            checked += 1;
        }
    }
    assert!(checked > 50, "only {checked} of the examples can be removed");
}

/// The voicemail and caller ID examples can be copied verbatim into a new site.
#[test]
fn documented_examples_are_valid_in_a_new_site() {
    let docs = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs");
    let page = |name: &str| std::fs::read_to_string(format!("{docs}/{name}")).expect(name);
    for (name, heading) in
        [("operators/voicemail.md", "# Voicemail"), ("operators/outbound-routing.md", "## Caller ID")]
    {
        let text = page(name);
        let (_, rest) = text.split_once(heading).expect(heading);
        let example = rest.split("```toml\n").nth(1).expect("an example");
        let example = example.split("```").next().unwrap_or_default();
        let site = format!("{}\n{example}", page("small-company.toml"));
        read("site.toml", &site, &BTreeMap::new()).expect(name);
    }
}

/// `strowger site apply` finds the files to upload by their keys.
#[test]
fn site_file_keys_lists_every_key_that_names_a_file() {
    let (text, files) = (example(), files());
    let lines = text.lines().map(|line| line.trim_start_matches("# or "));
    let pairs = lines.filter_map(|line| line.split_once(" = "));
    let file_keys = pairs.filter(|(_, value)| files.contains_key(value.trim_matches('"')));
    let file_keys: BTreeSet<&str> = file_keys.map(|(key, _)| key).collect();
    for key in &file_keys {
        let is_known = SITE_FILE_KEYS.contains(key);
        assert!(is_known, "add `{key}` to SITE_FILE_KEYS in node/interfaces/api/src/sites.rs");
    }
    let page = reference();
    for key in SITE_FILE_KEYS {
        let row = format!("| `{key}` |");
        assert!(page.contains(&row), "no section has `{key}`");
    }
}
