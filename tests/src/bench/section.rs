//! The result of one benchmark. The page stores it, with its metrics and its build in a comment.

use std::fmt;

use serde_json::{Value, from_value, json};

use super::SectionResults;
use super::conditions::{Build, IDLE_PERCENT};

pub(super) const MARKER: &str = "<!-- section ";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Section {
    /// Its name, as passed to `make bench ONLY=…`.
    pub name: String,
    /// Markdown, beginning with its heading.
    pub text: String,
    pub results: SectionResults,
    /// The [`Build::description`] that it measured.
    pub build: String,
    pub hardware: String,
}

impl Section {
    /// The inverse of `to_string`.
    pub fn parse(text: &str) -> Option<Self> {
        let (json, text) = text.strip_prefix(MARKER)?.split_once(" -->\n")?;
        let json: Value = serde_json::from_str(json).ok()?;
        let (metrics, bars, blockers) = from_value(json["results"].clone()).ok()?;
        let [name, build, hardware] = ["name", "build", "hardware"].map(|key| json[key].as_str().map(str::to_owned));
        let results = SectionResults { metrics, bars, blockers };
        Some(Self { name: name?, text: text.trim().to_owned(), results, build: build?, hardware: hardware? })
    }

    pub fn is_from(&self, build: &Build) -> bool {
        self.build == build.description && self.hardware == build.hardware
    }

    /// Adds the line that names its commit and machine. `after` is the build as inspected after the measurement.
    ///
    /// # Errors
    /// Why the section must not be published.
    pub fn attributed(self, build: &Build, after: &Build, background_percent: f64) -> Result<Self, String> {
        let mut blockers = self.results.blockers.clone();
        blockers.extend(build.blockers.iter().chain(&after.blockers).cloned());
        if after.description != build.description || after.binaries != build.binaries {
            blockers.insert("the commit or the binaries changed during the run".to_owned());
        }
        if background_percent > IDLE_PERCENT {
            blockers.insert(format!("the machine was not idle ({background_percent:.0} % of a core)"));
        }
        if self.text.split(|c: char| !c.is_alphabetic()).any(|word| matches!(word, "NaN" | "inf")) {
            blockers.insert("a result is not a finite number".to_owned());
        }
        if !blockers.is_empty() {
            return Err(Vec::from_iter(blockers).join("; "));
        }
        let (heading, body) = self.text.split_once('\n').unwrap_or((&self.text, ""));
        let (build, hardware) = (build.description.clone(), build.hardware.clone());
        let text = format!(
            "{heading}\n\n`make bench ONLY={}`: {build}, on {hardware}; background load {background_percent:.0} %.\n\n{}",
            self.name,
            body.trim()
        );
        Ok(Self { text, build, hardware, ..self })
    }
}

impl fmt::Display for Section {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let SectionResults { metrics, bars, blockers } = &self.results;
        let json = json!({
            "name": self.name, "build": self.build, "hardware": self.hardware, "results": [metrics, bars, blockers],
        });
        writeln!(out, "{MARKER}{json} -->\n\n{}", self.text.trim())
    }
}
