//! Generates the site file reference from the key tables.

mod sections;

use self::sections::build;
use super::display;
use super::edit::schema::Section;
use super::keys::{SiteKey, alternatives};

/// The reference as one Markdown text, with a heading per section. `make record WHAT=docs` splits it into
/// `docs/reference/site`.
pub fn reference() -> String {
    build().page
}

/// The schema of every section and key, for typed edits.
pub(crate) fn sections() -> Vec<Section> {
    build().sections
}

#[derive(Default)]
struct Reference {
    page: String,
    /// The feature level of each key, in the order of the page.
    #[cfg(test)]
    levels: Vec<u32>,
    sections: Vec<Section>,
}

impl Reference {
    fn section<S: Clone + Default>(&mut self, name: &'static str, description: &str, keys: &[&[SiteKey<S>]]) {
        self.section_with(name, description, keys, &S::default());
    }

    fn table<S: Clone + Default>(&mut self, keys: &[&[SiteKey<S>]]) {
        self.table_with(keys, &S::default());
    }

    /// Adds a section with an example and its keys. `defaults` supplies the default values.
    fn section_with<S: Clone>(&mut self, name: &'static str, description: &str, keys: &[&[SiteKey<S>]], defaults: &S) {
        self.sections.push(Section::new(name, keys, defaults));
        self.push_str(&format!("\n## `{name}`\n\n{description}\n\n```toml\n{name}\n"));
        for key in keys.iter().copied().flatten() {
            let or = if key.alternative_to.is_some() { "# or " } else { "" };
            self.push_str(&format!("{or}{} = {}\n", key.name, key.example));
        }
        self.push_str("```\n\n| Key | Type | Default | Description |\n|---|---|---|---|\n");
        for key in keys.iter().copied().flatten() {
            let (type_name, default) = (key.describe_type(defaults), default_cell(keys, key, defaults));
            self.row(key, &[&type_name, &default, key.description]);
        }
    }

    /// Adds a table for the keys of a nested value, such as a step, each with its example.
    fn table_with<S: Clone>(&mut self, keys: &[&[SiteKey<S>]], defaults: &S) {
        self.push_str("\n| Key | Type | Default | Example | Description |\n|---|---|---|---|---|\n");
        for key in keys.iter().copied().flatten() {
            let example = format!("`{} = {}`", key.name, key.example);
            let (type_name, default) = (key.describe_type(defaults), default_cell(keys, key, defaults));
            self.row(key, &[&type_name, &default, &example, key.description]);
        }
    }

    fn row<S>(&mut self, key: &SiteKey<S>, cells: &[&str]) {
        #[cfg(test)]
        self.levels.push(key.level);
        let name = key.name;
        let cells = cells.iter().map(|cell| cell.replace('|', "\\|"));
        let cells = cells.collect::<Vec<_>>().join(" | ");
        let details = if key.details.is_empty() {
            String::new()
        } else {
            format!(".<br><br>{}", key.details.replace('|', "\\|"))
        };
        self.push_str(&format!("| `{name}` | {cells}{details} |\n"));
    }

    fn push_str(&mut self, text: &str) {
        self.page.push_str(text);
    }
}

/// The Default column: the key's value in `defaults`, or its required alternatives.
fn default_cell<S: Clone>(keys: &[&[SiteKey<S>]], key: &SiteKey<S>, defaults: &S) -> String {
    let others = alternatives(keys, key.name);
    if !others.is_empty() {
        let others: Vec<String> = others.iter().map(|other| format!("`{other}`")).collect();
        return format!("required unless {} is set", display::join_or(&others));
    }
    match key.format_value(defaults) {
        _ if key.is_required => "required".to_owned(),
        Some(value) if !value.is_empty() => value,
        _ => "none".to_owned(),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeMap;

    use strowger_api::site_spelling::Spelling::Stored;

    use super::super::read;
    use super::*;

    /// The examples of all sections as one site file.
    pub(crate) fn example() -> String {
        let text = reference();
        let blocks = text.split("```toml\n").skip(1);
        blocks.filter_map(|rest| rest.split("```").next()).collect()
    }

    /// The files that the examples reference.
    pub(crate) fn files() -> BTreeMap<String, Vec<u8>> {
        let audio = super::super::tests::wav();
        let audio_names = ["hold.wav", "hello.wav", "news.wav", "sales.wav", "recorded.wav"];
        let mut files: BTreeMap<_, _> = audio_names.map(|name| (name.to_owned(), audio.clone())).into();
        let users = b"extension,password\n1001,geheim\n".to_vec();
        files.insert("users.csv".to_owned(), users);
        for secret in ["telco.secret", "orders.secret", "shop.secret"] {
            files.insert(secret.to_owned(), b"geheim\n".to_vec());
        }
        files.insert("bridge.secret".to_owned(), b"0123456789abcdef".to_vec());
        let ca_pem = super::super::lookup::tests::CA_PEM;
        files.insert("company-ca.pem".to_owned(), ca_pem.into());
        let faq = b"question,answer\nHow long?,Two years\n".to_vec();
        files.insert("faq.csv".to_owned(), faq);
        let calendar = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART:20990101\nEND:VEVENT\nEND:VCALENDAR";
        files.insert("holidays.ics".to_owned(), calendar.into());
        files.insert("nl.json".to_owned(), br#"{"name": "Nederlands"}"#.to_vec());
        files.insert("french/rules".to_owned(), b"%number: z\xc3\xa9ro; un;".to_vec());
        files.insert("french/words".to_owned(), b"z\xc3\xa9ro\nun\n".to_vec());
        files.insert("reception.cfg".to_owned(), b"user = {{ login }}\n".to_vec());
        files
    }

    /// The feature level of the first release whose interface inventory lists this key, or the upcoming release's level
    /// if none does.
    fn released_level(inventories: &[String], section: &str, key: &str) -> u32 {
        let scope = format!("site {section}:");
        let lacks = |inventory: &&String| {
            let keys = inventory.lines().find_map(|line| line.strip_prefix(&scope));
            !keys.is_some_and(|keys| keys.split(' ').any(|listed| listed == key))
        };
        1 + inventories.iter().take_while(lacks).count() as u32
    }

    #[test]
    fn key_levels_match_their_first_release() {
        let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/fixtures");
        let inventory = |level: u32| std::fs::read_to_string(format!("{fixtures}/level-{level}/interface.txt")).ok();
        let inventories: Vec<String> = (1..).map_while(inventory).collect();
        let Reference { page, levels, .. } = build();
        let (mut levels, mut section, mut top, mut path) = (levels.into_iter(), "", "", String::new());
        let mut keys = BTreeMap::new();
        for line in page.lines() {
            let name = line.split('`').nth(1).unwrap_or_default();
            if line.starts_with("## `") || line.starts_with("Each entry in `") {
                section = name.trim_matches(['[', ']']);
                let is_nested = line.starts_with("Each");
                top = if is_nested { top } else { section };
                path = if is_nested { format!("{top}.{section}") } else { top.to_owned() };
            } else if line.starts_with("| `") {
                let released = released_level(&inventories, Stored.section(section), Stored.key(&path, name));
                // Sections may share a key, whose level is that of its first use.
                let key = (name, line.rsplit(" | ").next(), levels.next());
                let first = keys.entry(key).or_insert((released, section));
                *first = (released, section).min(*first);
            }
        }
        assert!(keys.len() > 500, "only {} keys", keys.len());
        let mismatched = keys.iter().filter(|((.., stated), (released, _))| *stated != Some(*released));
        let mismatched: Vec<String> =
            mismatched.map(|((name, ..), (level, section))| format!("{section}.{name}: use .since({level})")).collect();
        assert!(mismatched.is_empty(), "{mismatched:#?}");
    }

    #[test]
    fn newest_key_is_reported_with_its_location() {
        let site = "[cluster]\nservice_addresses = [\"127.0.0.1\"]\n[tenant]\nname = \"a\"\ndomain = \"a.invalid\"\n";
        let newest =
            |text: &str| read("site.toml", text, &files()).expect("valid").newest_key.expect("at least one key");
        assert_eq!(newest(site).level, 1);
        let key = newest(&format!("{site}max_call_s = 600\n"));
        assert_eq!((key.name, key.level), ("max_call_s", 2));
        assert_eq!(key.location, "site.toml:6");
    }

    #[test]
    fn examples_form_a_valid_site() {
        let first = example();
        read("site.toml", &first, &files()).expect("valid");
        let mut other: Vec<&str> = Vec::new();
        for line in first.lines() {
            match line.strip_prefix("# or ") {
                Some(alternative) => {
                    other.pop();
                    other.push(alternative);
                }
                None => other.push(line),
            }
        }
        // Each of these groups of four keys is valid only with its section's first alternative key, so remove them.
        for first_key in ["items = ", "client_id = \"strowger\""] {
            let is_run = |run: &[&str]| {
                run[0].starts_with(first_key)
                    && (run[2].starts_with("next_page") || run[2].starts_with("refresh_token_file"))
            };
            let start = other.windows(4).position(is_run).expect(first_key);
            other.drain(start..start + 4);
        }
        let siprec = other.iter().position(|line| line.starts_with("siprec_trunk")).expect("a stream");
        assert!(other.remove(siprec + 1).starts_with("ca_file"), "it is valid only with `url`");
        read("site.toml", &other.join("\n"), &files()).expect("valid");
    }

    #[test]
    fn every_key_rejects_a_value_of_the_wrong_type() {
        let text = example();
        let lines: Vec<&str> = text.lines().collect();
        for (index, line) in lines.iter().enumerate() {
            let Some((key, _)) = line.trim_start_matches("# or ").split_once(" = ") else {
                continue;
            };
            // A TOML time is invalid for every key. Also remove the key's alternatives, which would conflict with it.
            let mut changed = lines.clone();
            let invalid = format!("{key} = 07:32:00");
            changed[index] = &invalid;
            let is_alternative = |before: &usize| lines[before + 1].starts_with("# or ");
            for before in (0..index).rev().take_while(is_alternative) {
                changed[before] = "";
            }
            let result = read("site.toml", &changed.join("\n"), &files());
            let error = result.map(|_| ()).expect_err(key).to_string();
            let expected = [format!("site.toml:{}:", index + 1), format!("`{key}`")];
            assert!(expected.iter().all(|fragment| error.contains(fragment)), "{error}");
        }
    }
}
