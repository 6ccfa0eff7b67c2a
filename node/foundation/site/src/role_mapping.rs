//! `[[role_mapping]]`: roles and scopes by the groups of the identity provider.

use std::collections::BTreeSet;

use strowger_model::ids::TeamName;
use strowger_model::security::access::Role;
use strowger_model::security::user::RoleMapping;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::bind;
use super::credential::single_line;
use super::keys::SiteKey;
use super::read::{SiteReader, check_reference, insert_unique, read_name, value_error};

type Key = SiteKey<RoleMapping>;

pub(super) const ROLE_MAPPING: &[Key] = &[
    Key::manual("name", "\"supervisors\"", "name; of several matching sections, the first by name applies")
        .since(4)
        .required(),
    Key::bound("group", "\"pbx-supervisors\"", "value in the `groups` or `roles` claim", |spec| {
        bind::parsed(&mut spec.group, single_line)
    })
    .since(4)
    .details(
        "Entra ID sends a group's object ID, and no groups at all for a member of more than 200; use app roles then.",
    )
    .required(),
    Key::bound(
        "role",
        "\"supervisor\"",
        "`admin`, `supervisor`, `team_lead`, `agent`, `reader` or `auditor`",
        |spec| bind::verbatim(&mut spec.role),
    )
    .since(4)
    .details("An agent's ID must be the user name, with or without its domain.")
    .required(),
    Key::bound("queues", "[]", "queues to which a supervisor or reader is limited", |spec| {
        bind::queues(&mut spec.queues)
    })
    .since(4),
    Key::bound("teams", "[]", "teams of a team lead", |spec| {
        bind::list::<TeamName, BTreeSet<_>>(&mut spec.teams, |reader, name| {
            check_reference("team", &name.value, &name.location, reader.refs.teams.iter().map(TeamName::as_str))?;
            Ok(name.value.into())
        })
    })
    .since(4),
    Key::bound("client", "\"acme\"", "client to which the users are limited", |spec| bind::client(&mut spec.client))
        .since(4),
];

impl SiteReader<'_> {
    pub(super) fn role_mapping(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[ROLE_MAPPING], &mut section)?;
        let name = read_name(&mut section, "name")?;
        let problem = match spec.role == Role::Agent.as_str() {
            true => (!spec.queues.is_empty() || !spec.teams.is_empty())
                .then(|| "an agent has no `queues` or `teams` here".to_owned()),
            false => spec.access(&self.parsed.site, "user").err(),
        };
        if let Some(problem) = problem {
            let what = format!("role mapping {}: {}", name.value, strowger_api::reword(&problem));
            return Err(value_error(what, "see docs/operations/single-sign-on.md", name.location));
        }
        insert_unique(&mut self.parsed.site.role_mappings, "role mapping", &name, spec)
    }
}
