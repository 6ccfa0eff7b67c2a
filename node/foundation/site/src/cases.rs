//! The `[[case]]` section: case types with their steps, fields and owners.

use strowger_model::crm::CaseSpec;
use strowger_model::crm::case::{self, CaseOwner, CaseStep, SlaDuration, built_in_kinds};
use strowger_model::ids::{AgentId, CampaignName, KindName, QueueName, TeamName};
use strowger_model::limits as core_limits;
use strowger_model::site::Site;
use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::keys::{SiteKey, fill};
use super::kinds::{check_field_count, format_field, identifier, title};
use super::read::{
    Part, SiteReader, check_limit, check_reference, duplicate, insert_unique, invalid_value, value_error,
};
use super::{bind, words};
use crate::limits;

type CaseKey = SiteKey<CaseSpec>;
type StepKey = SiteKey<CaseStep>;

/// Owner keyword for the agent who opened the case.
const TAKER: &str = "taker";

pub(super) const CASE: &[CaseKey] = &[
    CaseKey::manual(
        "name",
        "\"complaint\"",
        "name used in commands, files and formulas: letters, digits and `_`. `complaint`, \
         `repair`, `appointment` and `enquiry` are built in; redeclaring one overrides the keys \
         you set and adds your fields",
    )
    .since(1)
    .required(),
    CaseKey::bound("title", "\"Complaint\"", "display title; defaults to the name", |kind| {
        bind::parsed(&mut kind.title, title)
    })
    .since(1),
    CaseKey::bound(
        "due",
        "\"2 days\"",
        "resolution deadline in minutes, hours or days. Without it, each case's due date is set manually",
        |kind| bind::parsed(&mut kind.due, |text| term(&text)),
    )
    .since(1),
    CaseKey::bound(
        "remind",
        "\"4 hours\"",
        "how long before the deadline to remind the owner, in the same format",
        |kind| bind::parsed(&mut kind.remind, |text| term(&text)),
    )
    .since(1),
    CaseKey::bound(
        "hours",
        "\"office\"",
        "business hours for deadlines: only open time counts, and a day ends at closing time. \
         Defaults to calendar time",
        |kind| bind::hours(&mut kind.hours),
    )
    .since(1),
    CaseKey::custom(
        "steps",
        "[{title = \"Look into it\", due = \"1 day\"}, {title = \"Answer\"}]",
        "ordered steps, each with a `title` and an optional deadline (`due`)",
        |reading, kind, part| {
            let steps = reading.steps_of_case(part)?;
            if !steps.is_empty() {
                kind.steps = steps;
            }
            Ok(())
        },
    )
    .since(1)
    .display_with(|kind| words::list(kind.steps.iter().map(step_words))),
    CaseKey::custom(
        "fields",
        "[{name = \"reason\", title = \"Reason\", form = \"choice\", choices = [\"late\", \"broken\"]}]",
        "custom fields, each with the keys of `[[field]]`",
        |reading, kind, part| reading.fields_of_case(part, kind),
    )
    .since(1)
    .display_with(|kind| words::list(kind.fields.iter().map(format_field))),
    CaseKey::text(
        "owner",
        "\"queue:main\"",
        "owner of new cases: `agent:ID`, `team:NAME`, `queue:NAME`, or `taker` for the agent who \
         opened the case. Also inherits the cases of owners removed from the site configuration",
        |reading, kind, text| {
            kind.owner = reading.owner_of_case(text)?;
            Ok(())
        },
    )
    .since(1)
    .display_with(|kind| {
        let owner = kind.owner.as_ref().map(ToString::to_string);
        owner.unwrap_or_else(|| TAKER.to_owned())
    }),
    CaseKey::text(
        "campaign",
        "\"heat-pump-check\"",
        "[campaign](../supervisors/campaigns.md) that dials promised callbacks, preferring the \
         case owner; by default the owner is only reminded",
        |reading, kind, text| {
            kind.campaign = Some(CampaignName::from(text.value.as_str()));
            reading.named.campaigns.push(text);
            Ok(())
        },
    )
    .since(1)
    .display_with(|kind| words::optional(kind.campaign.as_ref())),
    CaseKey::number(
        "priority",
        "20",
        0..=core_limits::PRIORITY_MAX.unsigned_abs(),
        "queue priority added to the tier weight for callers with an open case",
        |kind| &mut kind.priority,
    )
    .since(1),
    CaseKey::custom(
        "actions",
        "[{name = \"escalate\", on = \"overdue\", assign = \"queue:main\"}]",
        "[actions](../supervisors/case-actions.md) on a state change or missed deadline; see below",
        |reading, kind, part| {
            kind.actions = reading.actions_of_case(part)?;
            Ok(())
        },
    )
    .since(3)
    .display_with(|kind| words::list(kind.actions.iter().map(super::case_actions::summary))),
];

const STEP: &[StepKey] = &[
    StepKey::bound("title", "\"Answer\"", "display title", |step| bind::parsed(&mut step.title, title))
        .since(1)
        .required(),
    StepKey::bound("due", "\"1 day\"", "deadline for the step", |step| bind::parsed(&mut step.due, |text| term(&text)))
        .since(1),
];

fn step_words(step: &CaseStep) -> String {
    match step.due {
        Some(due) => format!("{} ({due})", step.title),
        None => step.title.clone(),
    }
}

pub(super) fn term(text: &Located<String>) -> Result<SlaDuration, OperatorError> {
    SlaDuration::parse(&text.value).ok_or_else(|| {
        let days = core_limits::CASE_TERM_MS / core_limits::DAY_MS;
        let wanted = format!("a duration of up to {days} days");
        let next = "use a value such as \"2 days\", \"4 hours\" or \"30 minutes\"";
        invalid_value(text, &wanted, next)
    })
}

impl SiteReader<'_> {
    pub(super) fn case(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let known = part.peek("name").map(KindName::from);
        let known = known.and_then(|name| built_in_kinds().get(&name));
        let mut spec = known.cloned().unwrap_or_default();
        fill(&[CASE], self, &mut part, &mut spec)?;
        let name = identifier(&mut part)?;
        if name.value.len() > limits::KIND_BYTES_MAX {
            return Err(invalid_value(&name, "within the length limit", "use a shorter name"));
        }
        check_field_count(&spec.fields, &name)?;
        if spec.title.is_empty() {
            spec.title.clone_from(&name.value);
        }
        let kind = KindName::from(name.value.as_str());
        self.fields_agree(&kind, &spec, &name)?;
        let cases = &mut self.read.site.records.cases;
        check_limit(cases.len(), limits::KINDS_MAX, "case types", &name.place)?;
        insert_unique(cases, "case type", &name, spec)
    }

    /// Rejects a field whose type differs in another case type, since formulas see the cases of all types as one
    /// collection.
    fn fields_agree(&self, kind: &KindName, spec: &CaseSpec, name: &Located<String>) -> Result<(), OperatorError> {
        let kinds = self.read.site.case_kinds();
        for (other, known) in kinds.into_iter().filter(|(other, _)| *other != kind) {
            let differs = known.fields.iter().find(|known| {
                let mut own = spec.fields.iter();
                own.any(|field| field.name == known.name && field.form != known.form)
            });
            if let Some(field) = differs {
                let what = format!("field {} has a different type in {other}", field.name);
                let next = "use the same `form` and `choices`, or rename the field";
                return Err(value_error(what, next, &name.place));
            }
        }
        Ok(())
    }

    fn steps_of_case(&mut self, part: &mut Part<'_, '_>) -> Result<Vec<CaseStep>, OperatorError> {
        let mut steps: Vec<CaseStep> = Vec::new();
        for mut part in part.sections("steps")? {
            let step = self.read_keys(&[STEP], &mut part)?;
            let place = part.location();
            if steps.iter().any(|known| known.title == step.title) {
                let value = step.title;
                return Err(duplicate("step", &Located { value, place }));
            }
            check_limit(steps.len(), core_limits::CASE_STEPS, "steps", &place)?;
            steps.push(step);
        }
        Ok(steps)
    }

    /// Merges the section's fields into the case type, replacing those with the same name.
    fn fields_of_case(&mut self, part: &mut Part<'_, '_>, kind: &mut CaseSpec) -> Result<(), OperatorError> {
        let mut written: Vec<String> = Vec::new();
        for mut part in part.sections("fields")? {
            let (name, field) = self.field_spec(&mut part, &[])?;
            if case::OWN_FIELDS.contains(&name.value.as_str()) {
                let next = "use another name: this field is built in";
                return Err(invalid_value(&name, "allowed as a case field name", next));
            }
            if written.contains(&name.value) {
                return Err(duplicate("field", &name));
            }
            written.push(name.value);
            let mut known = kind.fields.iter_mut();
            match known.find(|known| known.name == field.name) {
                Some(known) => *known = field,
                None => kind.fields.push(field),
            }
        }
        Ok(())
    }

    /// Parses a case owner. The reference is checked once the whole site is read.
    pub(super) fn owner_of_case(&mut self, text: Located<String>) -> Result<Option<CaseOwner>, OperatorError> {
        if text.value == TAKER {
            return Ok(None);
        }
        let owner = CaseOwner::parse(&text.value).ok_or_else(|| {
            let next = "use agent:ID, team:NAME, queue:NAME or taker";
            invalid_value(&text, "a valid case owner", next)
        })?;
        self.named.owners.push((owner.clone(), text.place));
        Ok(Some(owner))
    }

    /// Checks the owner references of case types, once all sections are read.
    pub(super) fn check_case_owners(&self) -> Result<(), OperatorError> {
        let site = &self.read.site;
        let mut owners = self.named.owners.iter();
        let Some((owner, place)) = owners.find(|(owner, _)| !site.has_owner(owner)) else {
            return Ok(());
        };
        match owner {
            CaseOwner::Agent(agent) => {
                let known = site.agents.keys().map(AgentId::as_str);
                check_reference("agent", agent.as_str(), place, known)
            }
            CaseOwner::Queue(queue) => {
                let known = site.queues.keys().map(QueueName::as_str);
                check_reference("queue", queue.as_str(), place, known)
            }
            CaseOwner::Team(team) => {
                let teams = site.agents.values().filter_map(|spec| spec.team.as_ref());
                let known = teams.map(TeamName::as_str);
                check_reference("team", team.as_str(), place, known)
            }
        }
    }

    /// Checks the campaign references of case types, once all sections are read.
    pub(super) fn check_case_campaigns(&self) -> Result<(), OperatorError> {
        let known = self.read.site.records.campaigns.keys();
        let known = known.map(CampaignName::as_str);
        let mut named = self.named.campaigns.iter();
        named.try_for_each(|one| check_reference("campaign", &one.value, &one.place, known.clone()))
    }
}

/// One human-readable summary line per declared case type.
pub(super) fn describe(site: &Site) -> Vec<String> {
    let kinds = site.records.cases.iter();
    let line = |(name, kind): (&KindName, &CaseSpec)| {
        let due = match (kind.due, &kind.hours) {
            (Some(due), Some(hours)) => format!("due in {due} (business hours {hours})"),
            (Some(due), None) => format!("due in {due}"),
            (None, _) => "due date set manually".to_owned(),
        };
        let owner = match &kind.owner {
            Some(owner) => owner.to_string(),
            None => "the agent who opens it".to_owned(),
        };
        format!("case type {name}: {due}, assigned to {owner}")
    };
    kinds.map(line).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::read;
    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
        [tenant]\nname = \"t\"\ndomain = \"t.example\"\n";

    #[test]
    fn site_changes_kinds_of_case_and_adds_others() {
        let text = format!(
            "{SITE}[[queue]]\nname = \"main\"\n[[hours]]\nname = \"office\"\nmon = \"09:00-17:00\"\n\
             [[case]]\nname = \"complaint\"\ndue = \"4 hours\"\nhours = \"office\"\nowner = \"queue:main\"\n\
             fields = [{{name = \"reason\"}}]\n[[case]]\nname = \"recall\"\n\
             steps = [{{title = \"Write\", due = \"1 day\"}}, {{title = \"Collect\"}}]\n\
             [[outcome]]\nname = \"complaint\"\ncase = \"complaint\"\n"
        );
        let site = read("site.toml", &text, &BTreeMap::new()).expect("valid").site;
        let complaint = site.case_kind(&"complaint".into()).expect("built-in case type");
        assert_eq!(complaint.title, "Complaint");
        assert_eq!(complaint.due, Some(SlaDuration::hours(4)));
        assert!(complaint.remind.is_some(), "the built-in reminder is preserved");
        let fields = complaint.fields.iter().map(|field| field.name.as_str());
        assert_eq!(fields.collect::<Vec<_>>(), ["product", "reason"]);
        let recall = site.case_kind(&"recall".into()).expect("custom case type");
        assert_eq!(recall.steps[0].due, Some(SlaDuration::days(1)));
        assert_eq!(recall.owner, None);
        assert_eq!(site.workplace.cases["complaint"].as_str(), "complaint");
        let lines = describe(&site);
        assert!(lines[0].contains("due in 4 hours (business hours office)"), "{lines:?}");
    }

    #[test]
    fn mistakes_about_cases_are_told_with_their_line() {
        for (lines, place, words) in [
            ("due = \"2\"", 8, "a duration"),
            ("due = \"9999 days\"", 8, "up to 400 days"),
            ("hours = \"office\"", 8, "unknown hours"),
            ("owner = \"main\"", 8, "a valid case owner"),
            ("owner = \"queue:main\"", 8, "unknown queue"),
            ("owner = \"team:night\"", 8, "unknown team"),
            (
                "campaign = \"chek\"\n[[hours]]\nname = \"office\"\nmon = \"09:00-17:00\"\n\
                 [[campaign]]\nname = \"check\"\nhours = \"office\"",
                8,
                "did you mean `check`",
            ),
            ("fields = [{name = \"owner\"}]", 8, "a case field name"),
            ("fields = [{name = \"product\", form = \"date\"}]", 7, "different type"),
            ("steps = [{title = \"a\"}, {title = \"a\"}]", 8, "already"),
            ("[[outcome]]\nname = \"a\"\ncase = \"complant\"", 10, "did you mean `complaint`"),
        ] {
            let text = format!("{SITE}[[case]]\nname = \"recall\"\n{lines}\n");
            let fault = read("site.toml", &text, &BTreeMap::new()).map(drop);
            let fault = fault.expect_err(lines).to_string();
            let place = format!("site.toml:{place}:");
            assert!(fault.contains(&place) && fault.contains(words), "{lines}: {fault}");
        }
    }
}
