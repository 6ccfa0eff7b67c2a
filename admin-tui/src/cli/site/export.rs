//! `strowger site show --to DIR`: exports the active site with the files it references, ready for `site apply`.
//!
//! Passwords are not exported. Nothing is written outside the directory: files referenced from elsewhere are relocated
//! into it, and the site file is rewritten to match.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::path::{Component, Path};

use base64::Engine;
use strowger_api::ops;

use super::{ReferencedFile, prompt_sets, referenced_files};
use crate::cli::Session;
use crate::error::{Exit, Failure};
use crate::text;

/// Subdirectory for files referenced from outside the site's directory.
const ELSEWHERE: &str = "elsewhere";

/// Exports the active site to a new directory.
pub(crate) fn write(session: &Session, folder: &Path) -> Result<Exit, Failure> {
    let shown = session.client.call(ops::site_show())?;
    let site = shown.text.unwrap_or_default();
    let mut named = referenced_files(&site);
    named.retain(|one| shown.files.contains(&one.path) || !strowger_api::is_sentence(&one.path));
    let mut places = places(&named);
    let words = prompt_sets::stored_files(&site, &shown.files).into_iter();
    places.extend(words.filter(|file| is_inside(file)).map(|file| (file.clone(), file.clone())));
    let unwritten = |error: std::io::Error| Failure::Unwritten {
        what: folder.display().to_string(),
        why: error.to_string(),
        next: "choose a directory that does not exist yet".to_owned(),
    };
    std::fs::create_dir(folder).map_err(unwritten)?;
    let known: BTreeSet<&String> = shown.files.iter().collect();
    let mut missing = Vec::new();
    for (path, place) in &places {
        if !known.contains(path) {
            missing.push(path);
            continue;
        }
        let part = session.client.call(ops::site_show().param("file", path))?;
        let content = part.content.unwrap_or_default();
        let bytes = base64::engine::general_purpose::STANDARD.decode(content);
        let bytes = bytes.map_err(|error| Failure::Garbled {
            url: session.client.endpoint(session.client.attached()).to_string(),
            why: error.to_string(),
        })?;
        put(&folder.join(place), &bytes).map_err(unwritten)?;
    }
    let file = folder.join("site.toml");
    put(&file, moved(&site, &named, &places).as_bytes()).map_err(unwritten)?;
    for path in &missing {
        let path = text::sanitise(path);
        eprintln!("{path} is not stored in the cluster: copy it into the directory manually");
    }
    if crate::cli::confirm::is_interactive() {
        eprintln!("apply it with --base {} to protect changes made in the meantime", shown.version);
    }
    session.print(&format!("{}\n", file.display()))
}

/// Creates a file and its parent directories. Fails if the file exists.
fn put(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)?;
    }
    std::fs::File::create_new(path)?.write_all(bytes)
}

/// Maps the path of each non-secret file in the site to its path in the export directory.
fn places(named: &[ReferencedFile]) -> BTreeMap<String, String> {
    let mut places = BTreeMap::new();
    let mut taken: BTreeSet<String> = BTreeSet::from(["site.toml".to_owned()]);
    let files: BTreeSet<&String> = named.iter().filter(|one| !one.is_secret).map(|one| &one.path).collect();
    let (inside, outside): (Vec<&String>, Vec<&String>) = files.into_iter().partition(|path| is_inside(path));
    for path in inside.into_iter().chain(outside) {
        let mut place = path.clone();
        if !is_inside(path) {
            let name = Path::new(path).file_name().and_then(|name| name.to_str());
            place = format!("{ELSEWHERE}/{}", name.unwrap_or("file"));
        }
        // Files from different directories may have the same name.
        while !taken.insert(place.clone()) {
            place = format!("{ELSEWHERE}/{place}");
        }
        places.insert(path.clone(), place);
    }
    places
}

/// Whether the path stays within the site file's directory.
fn is_inside(path: &str) -> bool {
    let mut parts = Path::new(path).components().peekable();
    parts.peek().is_some() && parts.all(|part| matches!(part, Component::Normal(_)))
}

/// Rewrites the paths of relocated files in the site text.
fn moved(site: &str, named: &[ReferencedFile], places: &BTreeMap<String, String>) -> String {
    let mut text = site.to_owned();
    let mut others: Vec<(&ReferencedFile, &String)> = named
        .iter()
        .filter_map(|one| Some((one, places.get(&one.path)?)))
        .filter(|(one, place)| !one.is_secret && one.path != **place)
        .collect();
    // Replace back to front, so that earlier spans stay valid.
    others.sort_by_key(|(one, _)| std::cmp::Reverse(one.span.start));
    for (one, place) in others {
        // A JSON string is also a valid TOML string.
        let quoted = serde_json::Value::from(place.as_str()).to_string();
        text.replace_range(one.span.clone(), &quoted);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_from_elsewhere_get_a_place_in_the_folder() {
        let site = "[tenant]\nmusic = \"/srv/hold.wav\"\n[[extension]]\nfile = 'lists/people.csv'\n\
            [[queue]]\nmusic = \"../hold.wav\"\n[[trunk]]\npassword_file = \"/etc/telco.secret\"\n";
        let named = referenced_files(site);
        let places = places(&named);
        let told: Vec<(&str, &str)> = places.iter().map(|(path, place)| (path.as_str(), place.as_str())).collect();
        let wanted = [
            ("../hold.wav", "elsewhere/hold.wav"),
            ("/srv/hold.wav", "elsewhere/elsewhere/hold.wav"),
            ("lists/people.csv", "lists/people.csv"),
        ];
        assert_eq!(told, wanted);
        let text = moved(site, &named, &places);
        let wanted =
            site.replace("/srv/hold.wav", "elsewhere/elsewhere/hold.wav").replace("../hold.wav", "elsewhere/hold.wav");
        assert_eq!(text, wanted);
    }
}
