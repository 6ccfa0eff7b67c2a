//! What an editor may read: the objects in scope, their editable keys, and suggested values for forms.

use strowger_api::{SiteKeyInfo, SiteObject, SiteObjects};
use strowger_core::site::Target;
use strowger_platform::fault::OperatorError;

use super::client_admin::is_owned;
use super::scope::Scope;
use super::{Editor, TARGET_KEYS, forbidden, is_delegated};
use crate::edit::schema::{self, Key};
use crate::edit::{Draft, identity, not_found};

/// Suggestions per key; other values can still be entered.
const CHOICES_MAX: usize = 200;

impl Editor {
    /// Lists a section of `version`, or only the object `name`.
    ///
    /// # Errors
    /// The section or object is unknown or out of scope.
    pub fn list(
        &self,
        draft: &Draft,
        version: u64,
        section: &str,
        name: Option<&str>,
    ) -> Result<SiteObjects, OperatorError> {
        let section = schema::section(section)?;
        let client = self.administered_client(section.name);
        if !self.is_admin && !is_delegated(section.name) && client.is_none() {
            return Err(forbidden(&format!("read {} settings", section.name)));
        }
        let scope = Scope::new(self, draft)?;
        let wanted = name
            .map(|name| identity::normalise(section, &self.qualified_name(section.name, name)))
            .transpose()?;
        let mut objects = Vec::new();
        for (name, mut values) in draft.objects(section)? {
            if wanted.as_ref().is_none_or(|wanted| *wanted == name)
                && client.map_or_else(
                    || scope.is_visible(section.name, &name),
                    |client| is_owned(client, section.name, &name, &values),
                )
            {
                if !self.is_admin {
                    super::campaign_limits::show_effective(&mut values);
                }
                values.retain(|key, _| self.may_set(section.name, key));
                objects.push(SiteObject { name, values });
            }
        }
        if let Some(name) = wanted.filter(|_| objects.is_empty()) {
            let is_in_scope = scope.is_visible(section.name, &name);
            return Err(if is_in_scope {
                not_found(section.name, &name)
            } else {
                forbidden(&format!("change {} {name}", section.name))
            });
        }
        let keys = section.keys.iter().filter(|key| {
            self.may_set(section.name, key.name) && !section.identity_keys().contains(&key.name)
        });
        let keys = keys.map(|key| SiteKeyInfo {
            name: key.name.to_owned(),
            kind: key.kind.clone(),
            default: key.default.clone(),
            choices: if section.name == "campaign" {
                let names = scope
                    .campaign_choices(key.name)
                    .unwrap_or_else(|| key.choices());
                names.into_iter().take(CHOICES_MAX).collect()
            } else if is_delegated(section.name) {
                choices(&scope, key)
            } else {
                key.choices()
            },
        });
        Ok(SiteObjects {
            version,
            keys: keys.collect(),
            objects,
        })
    }
}

fn choices(scope: &Scope<'_>, key: &Key) -> Vec<String> {
    let site = &scope.site;
    let all: Vec<String> = match key.name {
        "queues" => site.queues.keys().map(ToString::to_string).collect(),
        "language" => vec!["en".to_owned(), "zh".to_owned()],
        "hours" | "callback_hours" => site.hours.keys().map(ToString::to_string).collect(),
        "extension" => {
            let spare = site
                .extensions
                .keys()
                .map(ToString::to_string)
                .filter(|name| scope.is_spare(name));
            next_extension(scope).into_iter().chain(spare).collect()
        }
        name if TARGET_KEYS.contains(&name) => {
            let special: &[&str] = match name {
                "keys" => &["repeat", "back", "hang_up"],
                "otherwise" => &["back", "hang_up"],
                _ => &[],
            };
            let queues = site.queues.keys().cloned().map(Target::Queue);
            let targets = queues
                .chain(site.scripts().map(Target::Script))
                .map(|target| target.to_string());
            let mailboxes = site
                .mailboxes
                .all
                .keys()
                .map(|name| format!("mailbox:{name}"));
            targets
                .chain(special.iter().map(ToString::to_string))
                .chain(mailboxes)
                .collect()
        }
        _ => key.choices(),
    };
    all.into_iter()
        .filter(|value| scope.can_refer(key.name, value))
        .take(CHOICES_MAX)
        .collect()
}

/// The first unused number above the agents' extensions.
fn next_extension(scope: &Scope<'_>) -> Option<String> {
    let stations = scope
        .site
        .agents
        .values()
        .filter_map(|agent| agent.extension.as_ref());
    let highest = stations
        .filter_map(|number| number.as_str().parse::<u32>().ok())
        .max()
        .unwrap_or(1_000);
    let mut numbers = (highest..highest.saturating_add(1_000)).map(|number| number.to_string());
    numbers.find(|number| !scope.exists("extension", number) && scope.is_free_number(number))
}
