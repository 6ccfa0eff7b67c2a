//! `[[target]]` and `[[canary]]` in a site file.

use strowger_model::limits::{CANARIES, CANARY_SAMPLE, TARGETS};
use strowger_model::site::{Script, Target};
use strowger_model::targets::canary::CanarySpec;
use strowger_model::targets::metric::{Driver, Metric};
use strowger_model::targets::{TargetSpec, percent_text};
use strowger_platform::fault::OperatorError;
use strowger_platform::mail_server;
use strowger_platform::toml_reader::Located;

use super::keys::{SiteKey, fill, one_of};
use super::read::{
    Part, SiteReader, check_reference, duplicate, invalid_value, read_name, value_error,
};
use super::words;

/// The length of an owner or process step, which alarms and table cells show.
const LABEL_CHARS: usize = 60;
/// Entries of `email`, `process` and `drivers`.
const LIST_MAX: usize = 20;

type TargetKey = SiteKey<TargetSpec>;
type CanaryKey = SiteKey<CanarySpec>;

pub(super) const TARGET: &[TargetKey] = &[
    TargetKey::manual("name", "\"abandons\"", "unique name").since(2).required(),
    TargetKey::enumeration("metric", "\"abandonment\"", "what is measured", |spec| &mut spec.goal.metric).since(2).required(),
    TargetKey::custom("percent", "5", "the goal, with up to one decimal: a maximum for abandonment, otherwise a minimum", |_, spec, part| {
        spec.goal.permille = part.permille("percent")?.unwrap_or_default();
        Ok(())
    }).since(2)
    .required()
    .display_with(|spec| percent_text(spec.goal.permille)),
    TargetKey::text("owner", "\"Anna Meyer\"", "the accountable person or team", |_, spec, text| {
        spec.owner = label(&text)?;
        Ok(())
    }).since(2)
    .required()
    .display_with(|spec| spec.owner.clone()),
    TargetKey::texts("email", "[\"anna@example.com\"]", "recipients of breach and rollback notices", |_, spec, texts| {
        spec.email = list(&texts, address)?;
        Ok(())
    }).since(2)
    .display_with(|spec| words::list(&spec.email)),
    TargetKey::texts("queues", "[\"main\"]", "queues that are measured together; all by default", |reading, spec, texts| {
        for text in texts {
            spec.goal.queues.insert(reading.queue_named(&text.value, &text.place)?);
        }
        Ok(())
    }).since(2)
    .display_with(|spec| words::list(&spec.goal.queues)),
    TargetKey::number("days", "7", 1..=31, "rolling window of each daily check", |spec| &mut spec.goal.days).since(2),
    TargetKey::number("min_sample", "50", 1..=CANARY_SAMPLE, "fewest calls, surveys or reviews that are judged", |spec| &mut spec.goal.min_sample).since(2),
    TargetKey::texts("process", "[\"Shift planning\"]", "process steps that influence the metric", |_, spec, texts| {
        spec.process = list(&texts, label)?;
        Ok(())
    }).since(2)
    .display_with(|spec| words::list(&spec.process)),
    TargetKey::texts("drivers", "[\"offered\", \"aht\"]", "statistics shown with each day: `offered`, `asa`, `aht`, `missed`, `transfers`, `overflowed`", |_, spec, texts| {
        spec.drivers = list(&texts, |text| one_of(text, "a driver", &Driver::ALL, Driver::as_str))?;
        Ok(())
    }).since(2)
    .display_with(|spec| words::list(spec.drivers.iter().map(|driver| driver.as_str()))),
];

pub(super) const CANARY: &[CanaryKey] = &[
    CanaryKey::manual("name", "\"order-first\"", "unique name")
        .since(2)
        .required(),
    CanaryKey::text(
        "baseline",
        "\"menu:main\"",
        "the existing menu or flow",
        |reading, spec, text| {
            spec.baseline = reading.canary_version(&text)?;
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| spec.baseline.to_string()),
    CanaryKey::text(
        "candidate",
        "\"flow:order\"",
        "the new menu or flow",
        |reading, spec, text| {
            spec.candidate = reading.canary_version(&text)?;
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| spec.candidate.to_string()),
    CanaryKey::number(
        "percent",
        "10",
        0..=100,
        "the candidate's share of calls",
        |spec| &mut spec.percent,
    )
    .since(2)
    .required(),
    CanaryKey::flag(
        "sticky",
        "true",
        "give each caller ID the same version on every call",
        |spec| &mut spec.is_sticky,
    )
    .since(2),
    CanaryKey::texts(
        "targets",
        "[\"abandons\"]",
        "targets whose breach by the candidate's calls rolls it back",
        |reading, spec, texts| {
            for text in texts {
                reading.check_guard(spec, &text)?;
                spec.targets.insert(text.value);
            }
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| words::list(&spec.targets)),
];

impl SiteReader<'_> {
    /// Reads `[[target]]`, after the queues.
    pub(super) fn kpi_target(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = TargetSpec::default();
        fill(&[TARGET], self, &mut part, &mut spec)?;
        let name = read_name(&mut part, "name")?;
        let targets = &mut self.read.site.targets;
        if targets.len() >= TARGETS {
            return Err(too_many("targets", TARGETS, &name));
        }
        targets
            .insert(name.value.clone(), spec)
            .map_or(Ok(()), |_| Err(duplicate("target", &name)))
    }

    /// Reads `[[canary]]`, after the targets and before the check for routing loops.
    pub(super) fn canary(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = CanarySpec::default();
        fill(&[CANARY], self, &mut part, &mut spec)?;
        let name = read_name(&mut part, "name")?;
        let invalid = |what: &str, next: &str| {
            Err(value_error(
                format!("canary {} {what}", name.value),
                next,
                &name.place,
            ))
        };
        if spec.baseline == spec.candidate {
            return invalid(
                "has the same baseline and candidate",
                "define the new version under its own name",
            );
        }
        if spec.targets.is_empty() {
            return invalid(
                "has no target, so it could never roll back",
                "list a [[target]] in `targets`",
            );
        }
        let canaries = &mut self.read.site.canaries;
        if canaries.len() >= CANARIES {
            return Err(too_many("canaries", CANARIES, &name));
        }
        canaries
            .insert(name.value.clone(), spec)
            .map_or(Ok(()), |_| Err(duplicate("canary", &name)))
    }

    fn canary_version(&self, text: &Located<String>) -> Result<Script, OperatorError> {
        let is_ivr = matches!(text.value.split_once(':'), Some(("menu" | "flow", _)));
        let Some(Target::Script(script)) = is_ivr.then(|| self.target(text)).transpose()? else {
            return Err(invalid_value(
                text,
                "an IVR menu or flow",
                "use menu:NAME or flow:NAME",
            ));
        };
        let mut others = self.read.site.canaries.iter();
        match others.find(|(_, other)| other.baseline == script || other.candidate == script) {
            Some((name, _)) => {
                let what = format!("{script} is already part of canary {name}");
                Err(value_error(
                    what,
                    "run one canary at a time for it",
                    &text.place,
                ))
            }
            None => Ok(script),
        }
    }

    fn check_guard(
        &self,
        canary: &CanarySpec,
        name: &Located<String>,
    ) -> Result<(), OperatorError> {
        let targets = &self.read.site.targets;
        check_reference(
            "target",
            &name.value,
            &name.place,
            targets.keys().map(String::as_str),
        )?;
        let next = match targets.get(&name.value).map(|spec| spec.goal.metric) {
            Some(Metric::Quality) => "reviews score agents, not the IVR; use another metric",
            Some(Metric::Fcr) if !canary.is_sticky => {
                "add sticky = true, so that a repeat call gets the same version"
            }
            _ => return Ok(()),
        };
        Err(invalid_value(
            name,
            "a target that this canary can measure",
            next,
        ))
    }
}

fn list<T>(
    texts: &[Located<String>],
    read: fn(&Located<String>) -> Result<T, OperatorError>,
) -> Result<Vec<T>, OperatorError> {
    match texts.get(LIST_MAX) {
        Some(extra) => Err(too_many("entries", LIST_MAX, extra)),
        None => texts.iter().map(read).collect(),
    }
}

fn too_many(things: &str, most: usize, at: &Located<String>) -> OperatorError {
    value_error(
        format!("too many {things}"),
        format!("use at most {most}"),
        &at.place,
    )
}

fn label(text: &Located<String>) -> Result<String, OperatorError> {
    let label = text.value.trim();
    if !(1..=LABEL_CHARS).contains(&label.chars().count()) || label.contains(char::is_control) {
        let next = format!("use one line of 1 to {LABEL_CHARS} characters");
        return Err(value_error(
            "invalid owner or process step",
            next,
            &text.place,
        ));
    }
    Ok(label.to_owned())
}

fn address(text: &Located<String>) -> Result<String, OperatorError> {
    if !mail_server::is_address(&text.value) {
        return Err(invalid_value(
            text,
            "a valid e-mail address",
            "use a value such as \"anna@example.com\"",
        ));
    }
    Ok(text.value.clone())
}
