//! Extracts the commands shown in `README.md` and under `docs/`, so that each binary's tests can check them against its
//! real argument parser.

use std::fs;
use std::path::Path;

/// A command found in the docs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Documented {
    /// Its `file:line`.
    pub place: String,
    /// Its arguments, starting with the program name.
    pub words: Vec<String>,
    /// True for inline code, which may omit arguments. Commands in code blocks must work as written.
    pub is_mention: bool,
}

/// Every documented command of `program`.
pub fn documented(program: &str) -> Vec<Documented> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent();
    let root = root.expect("the crate is inside the repository");
    let mut pages = vec![root.join("README.md"), root.join("ARCHITECTURE.md")];
    let folders = fs::read_dir(root.join("docs")).expect("readable docs directory").flatten();
    for folder in folders.filter(|entry| entry.path().is_dir()) {
        let files = fs::read_dir(folder.path()).expect("readable directory");
        let files = files.map(|file| file.expect("readable directory entry").path());
        pages.extend(files.filter(|file| file.extension().is_some_and(|end| end == "md")));
    }
    let mut found = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).expect("a page");
        let name = page.strip_prefix(root).unwrap_or(&page).display();
        for (line, code, is_mention) in code_of(&text) {
            if let Some(words) = words(&code, program) {
                found.push(Documented { place: format!("{name}:{line}"), words, is_mention });
            }
        }
    }
    found
}

/// Every code block line and inline code span, as (line number, code, is inline).
fn code_of(page: &str) -> Vec<(usize, String, bool)> {
    let mut found = Vec::new();
    let mut is_block = false;
    // An inline span may continue on the next line.
    let mut mention: Option<String> = None;
    for (place, line) in (1..).zip(page.replace("\\\n", " ").lines()) {
        if line.trim_start().starts_with("```") {
            is_block = !is_block;
        } else if is_block {
            let line = line.trim_start();
            let command = line.strip_prefix("$ ").unwrap_or(line);
            found.push((place, command.to_owned(), false));
        } else if line.trim().is_empty() {
            mention = None;
        } else {
            for (part, text) in line.split('`').enumerate() {
                if part > 0 {
                    match mention.take() {
                        Some(code) => found.push((place, code, true)),
                        None => mention = Some(String::new()),
                    }
                }
                if let Some(code) = &mut mention {
                    code.push_str(text);
                }
            }
            if let Some(code) = &mut mention {
                code.push(' ');
            }
        }
    }
    found
}

/// The arguments of a `program` command; `None` for other text. Placeholders such as FILE become 1, and `a|b` becomes
/// `a`.
fn words(code: &str, program: &str) -> Option<Vec<String>> {
    // Such as `target/release/strowger`, and `ExecStart=/usr/bin/strowgerd` in a unit.
    let first = code.split_whitespace().next()?;
    let first = first.strip_prefix("ExecStart=").unwrap_or(first);
    if first.rsplit('/').next() != Some(program) {
        return None;
    }
    // Markdown tables escape `|` with a backslash.
    let words = shlex::split(&code.replace("\\|", "|"));
    let words = words.unwrap_or_else(|| panic!("unterminated quote: {code}"));
    let is_own = |word: &String| !["|", ">", "&&", ";"].contains(&word.as_str());
    let words = words.into_iter().take_while(is_own).map(|word| {
        let word = word.trim_matches(['[', ']']);
        let word = word.split('|').next().unwrap_or_default();
        let is_placeholder = !word.is_empty() && word.bytes().all(|one| one.is_ascii_uppercase());
        let word = if is_placeholder { "1" } else { word };
        word.to_owned()
    });
    Some(words.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_found_in_blocks_and_sentences() {
        let page = "Say `strowger call\nshow CALL`, or `ls`:\n\n\
                    ```sh\n$ bin/strowger say \"a b\" > x # it\n```\n\
                    | `strowger figures [--queue\\|--agent [NAME]]` | `strowgerd run` |\n";
        let found = code_of(page).into_iter();
        let found =
            found.filter_map(|(line, code, is_mention)| Some((line, words(&code, "strowger")?.join(" "), is_mention)));
        let found: Vec<_> = found.collect();
        let wanted = [
            (2, "strowger call show 1", true),
            (5, "bin/strowger say a b", false),
            (7, "strowger figures --queue 1", true),
        ];
        let wanted = wanted.map(|(line, words, is_mention)| (line, words.to_owned(), is_mention));
        assert_eq!(found, wanted);
    }
}
