//! Stores the finished benchmark sections of a commit, so that an interrupted run can resume.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, from_value, json};

use super::SectionResults;
use super::conditions::{Build, IDLE_PERCENT};

/// The parent directory of all result stores. It is not in `.gitignore`, so that partial results can be committed and
/// the run resumed on another machine.
pub const RESULTS: &str = "tests/benches/results";

/// The result of one benchmark.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Section {
    /// Its name, as passed to `make bench ONLY=…`.
    pub name: String,
    /// Markdown, beginning with its heading.
    pub text: String,
    /// Its metrics and publication blockers.
    pub results: SectionResults,
    /// The machine's CPU load before it started, in percent of one core.
    pub background_percent: f64,
    /// How many earlier results of this section in the same run it replaced. The benchmarks page reports this.
    pub replaced: u64,
    /// The [`Build::binaries`] that it measured.
    pub binaries: String,
    /// The [`Build::boot`] in which it ran.
    pub boot: String,
}

impl Section {
    /// `None` if the file is missing or incomplete.
    pub fn read(path: &Path) -> Option<Self> {
        let mut json: Value = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
        let mut field = |name: &str| json.get_mut(name).map(Value::take);
        Some(Self {
            name: from_value(field("name")?).ok()?,
            text: from_value(field("text")?).ok()?,
            results: SectionResults {
                metrics: from_value(field("figures")?).ok()?,
                blockers: from_value(field("objections")?).ok()?,
            },
            background_percent: field("background_percent")?.as_f64()?,
            replaced: field("replaced")?.as_u64()?,
            binaries: from_value(field("binaries")?).ok()?,
            boot: from_value(field("boot")?).ok()?,
        })
    }

    /// Replaces the file atomically.
    pub fn write(&self, path: &Path) {
        let json = json!({
            "name": self.name,
            "text": self.text,
            "figures": self.results.metrics,
            "objections": self.results.blockers,
            "background_percent": self.background_percent,
            "replaced": self.replaced,
            "binaries": self.binaries,
            "boot": self.boot,
        });
        let partial = path.with_extension("part");
        fs::write(&partial, format!("{json:#}\n"))
            .and_then(|()| fs::rename(partial, path))
            .unwrap_or_else(|error| panic!("cannot write {}: {error}", path.display()));
    }
}

/// The stored results of one build. Only publishable sections are accepted.
pub struct Store<'b> {
    directory: PathBuf,
    build: &'b Build,
}

impl<'b> Store<'b> {
    /// The store of this build, in a subdirectory of `parent`.
    pub fn new(parent: &Path, build: &'b Build) -> Self {
        let directory = parent.join(&build.key);
        Self { directory, build }
    }

    /// The sections that have yet to be measured.
    pub fn missing<'n>(&self, names: &[&'n str]) -> Vec<&'n str> {
        let names = names.iter().copied();
        names.filter(|name| self.get(name).is_none()).collect()
    }

    /// The sections in this order, unless one is missing.
    pub fn complete(&self, names: &[&str]) -> Option<Vec<Section>> {
        names.iter().map(|name| self.get(name)).collect()
    }

    /// Stores a section. `after` is the build as inspected after the measurement.
    ///
    /// # Errors
    /// Why the section must not be published. An earlier result is kept.
    pub fn insert(&self, mut section: Section, after: &Build) -> Result<(), String> {
        let mut blockers = section.results.blockers.clone();
        blockers.extend(self.build.blockers.iter().chain(&after.blockers).cloned());
        if after.key != self.build.key || after.binaries != self.build.binaries {
            blockers.insert("the commit or the binaries changed during the run".to_owned());
        }
        if section.background_percent > IDLE_PERCENT {
            blockers.insert(format!("the machine was not idle ({:.0} % of a core)", section.background_percent));
        }
        if section.text.split(|c: char| !c.is_alphabetic()).any(|word| matches!(word, "NaN" | "inf")) {
            blockers.insert("a result is not a finite number".to_owned());
        }
        if !blockers.is_empty() {
            return Err(Vec::from_iter(blockers).join("; "));
        }
        section.replaced = self.get(&section.name).map_or(0, |old| old.replaced + 1);
        section.binaries.clone_from(&self.build.binaries);
        section.boot.clone_from(&self.build.boot);
        fs::create_dir_all(&self.directory).expect("the checkout is writable");
        section.write(&self.path(&section.name));
        Ok(())
    }

    fn get(&self, name: &str) -> Option<Section> {
        Section::read(&self.path(name))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.join(format!("{name}.json"))
    }
}
