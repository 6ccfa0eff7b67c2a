//! Extracts commands and files from the pages in `docs/`, so that tests follow the documented steps.

use crate::programs::repository;

/// The text of a page.
pub fn page(name: &str) -> String {
    let path = repository().join("docs").join(name);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The code blocks of `language`, such as `sh`, in the section under `heading`.
pub fn blocks(page: &str, heading: &str, kind: &str) -> Vec<String> {
    let mut found = Vec::new();
    // The current block's text, and whether it is selected.
    let mut block: Option<(String, bool)> = None;
    let mut is_meant = false;
    for line in page.lines() {
        if let Some((text, _)) = block.as_mut().filter(|_| line != "```") {
            *text += line;
            *text += "\n";
        } else if let Some((text, is_wanted)) = block.take() {
            found.extend(is_wanted.then_some(text));
        } else if let Some(title) = line.strip_prefix('#') {
            is_meant = title.trim_start_matches('#').trim() == heading;
        } else if let Some(own) = line.strip_prefix("```") {
            block = Some((String::new(), is_meant && own == kind));
        }
    }
    assert!(!found.is_empty(), "no {kind} block under \"{heading}\"");
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn units_on_the_page_are_those_of_the_package() {
        let folder = repository().join("packaging/dist/system");
        let names = ["strowgerd.service", "strowger-backup.service", "strowger-backup.timer"];
        let shown = blocks(&page("operators/systemd.md"), "Manual setup", "ini");
        assert_eq!(shown.len(), names.len());
        for (name, shown) in names.iter().zip(shown) {
            let unit = std::fs::read_to_string(folder.join(name)).expect("a unit");
            let lacks = |line: &&str| !unit.lines().any(|one| one == *line);
            assert_eq!(shown.lines().find(lacks), None, "{name}");
        }
    }

    #[test]
    fn only_blocks_of_the_part_and_kind_are_found() {
        let page = "## One\n```sh\n# first\nls\n```\n## Two\n```toml\n# a file\na = 1\n```\n```sh\npwd\n```\n";
        assert_eq!(blocks(page, "One", "sh"), ["# first\nls\n"]);
        assert_eq!(blocks(page, "Two", "sh"), ["pwd\n"]);
    }
}
