//! Agent script versions. Each version is stored as a separate script named `NAME@VERSION`, so recorded answers also
//! identify the version.

use strowger_model::site::{AgentScriptSpec, CampaignSpec, Site};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::Section;

use super::keys::{NameKey, check};
use super::read::{SiteReader, value_error};

const VERSION_MAX: u64 = 1_000_000;

const PREVIOUS: &[NameKey] = &[
    NameKey::manual("version", "1", "version number").since(3).required(),
    NameKey::manual("steps", "[{id = \"hello\", say = \"Hello\"}]", "its steps").since(3).required(),
];

impl SiteReader<'_> {
    /// The numbered versions of a `[[script]]`, including the current one, by their stored names.
    pub(super) fn script_versions(
        &mut self,
        section: &mut Section<'_, '_>,
        name: &str,
        current: &AgentScriptSpec,
    ) -> Result<Vec<(String, AgentScriptSpec)>, OperatorError> {
        let number = section.number("version", 1..=VERSION_MAX)?;
        let mut versions = Vec::from_iter(number.map(|number| (format!("{name}@{}", number.value), current.clone())));
        for mut section in section.sections("previous")? {
            check(&[PREVIOUS], self, &mut section)?;
            let number = section.number("version", 1..=VERSION_MAX)?.map_or(0, |number| number.value);
            let versioned = format!("{name}@{number}");
            if versions.iter().any(|(existing, _)| *existing == versioned) {
                return Err(value_error(
                    format!("script {versioned} already exists"),
                    "give each version its own number",
                    section.location(),
                ));
            }
            versions.push((versioned, AgentScriptSpec { steps: self.script_steps(&mut section)? }));
        }
        Ok(versions)
    }
}

/// Checks that script versions pinned by a campaign in both sites are unchanged.
///
/// # Errors
/// A pinned version has changed.
pub fn check_pinned_scripts(before: &Site, new: &Site) -> Result<(), OperatorError> {
    for (name, campaign) in &new.records.campaigns {
        let Some(old) = before.campaign(name) else {
            continue;
        };
        for script in pinned_scripts(campaign).filter(|script| pinned_scripts(old).any(|pinned| pinned == *script)) {
            if before.desktop.agent_scripts.get(script) != new.desktop.agent_scripts.get(script) {
                return Err(OperatorError::new(
                    code::SCRIPT_PINNED,
                    format!("cannot change script {script}: campaign {name} pins it"),
                    "raise the script's `version`, and keep the old steps in `previous` or pin the new version",
                ));
            }
        }
    }
    Ok(())
}

fn pinned_scripts(campaign: &CampaignSpec) -> impl Iterator<Item = &String> {
    let variants = campaign.content.variants.iter().filter_map(|variant| variant.script.as_ref());
    campaign.agent_script.iter().chain(variants).filter(|script| script.contains('@'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(pin: &str, say: &str, versions: &str) -> Result<Site, OperatorError> {
        let text = format!(
            "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\ndomain = \"t.example\"\n\
             [[hours]]\nname = \"h\"\nmon = \"09:00-17:00\"\n[[campaign]]\nname = \"c\"\nhours = \"h\"\nscript = \"{pin}\"\n\
             [[script]]\nname = \"s\"\nsteps = [{{id = \"a\", say = \"{say}\"}}]\n{versions}"
        );
        crate::read("site.toml", &text, &Default::default()).map(|parsed| parsed.site)
    }

    #[test]
    fn pinned_script_version_neither_changes_nor_disappears() -> Result<(), OperatorError> {
        let first = site("s@1", "Old", "version = 1")?;
        assert!(check_pinned_scripts(&first, &site("s@1", "New", "version = 1")?).is_err());
        assert!(site("s@1", "New", "version = 2").is_err());
        let both = "version = 2\nprevious = [{version = 1, steps = [{id = \"a\", say = \"Old\"}]}]";
        let second = site("s@1", "New", both)?;
        let say = |name: &str| second.desktop.agent_scripts[name].steps[0].say.clone();
        assert_eq!(["s", "s@1", "s@2"].map(say), ["New", "Old", "New"]);
        check_pinned_scripts(&first, &second)?;
        check_pinned_scripts(&first, &site("s@2", "New", "version = 2")?)
    }
}
