//! Scorecards and sampling rules in a site file.

use std::collections::BTreeSet;

use strowger_model::conversation::Medium;
use strowger_model::crm::Direction;
use strowger_model::ids::{AgentId, TeamName};
use strowger_model::limits::{SCORECARD_CRITERIA, SCORECARD_SCALE};
use strowger_model::quality::review::VOICE;
use strowger_model::quality::scorecard::{Criterion, SamplingRule, Scorecard};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::keys::{SiteKey, non_default_values, one_of};
use super::naming::{check_reference, duplicate, value_error};
use super::read::{SiteReader, check_limit, insert_unique, read_name};
use super::{bind, display};

type ScorecardKey = SiteKey<Scorecard>;
type CriterionKey = SiteKey<Criterion>;
type RuleKey = SiteKey<SamplingRule>;

/// Maximum length of a title or help text, which is copied into every review.
const TEXT_CHARS_MAX: usize = 300;

pub(super) const SCORECARD: &[ScorecardKey] =
    &[
        ScorecardKey::manual("name", "\"service\"", "name of the scorecard").since(2).required(),
        ScorecardKey::bound("title", "\"Customer service\"", "display name", |scorecard| {
            bind::parsed(&mut scorecard.title, short_text)
        })
        .since(2),
        ScorecardKey::bound(
            "client",
            "\"acme\"",
            "restricts the scorecard to this client's contacts; shared by default",
            |scorecard| bind::client(&mut scorecard.client),
        )
        .since(2),
        ScorecardKey::number("pass_percent", "85", 0..=100, "minimum passing score", |scorecard| {
            &mut scorecard.pass_percent
        })
        .since(2),
        ScorecardKey::flag("agent_playback", "false", "whether agents may play their reviewed calls", |scorecard| {
            &mut scorecard.agent_playback
        })
        .since(2),
        ScorecardKey::custom(
            "criteria",
            "[{name = \"solution\", weight = 3, scale = 5}, {name = \"identity\", critical = true}]",
            "1 to 50 questions; see below",
            |reader, scorecard, section| {
                scorecard.criteria = reader.criteria(section)?;
                Ok(())
            },
        )
        .since(2)
        .required()
        .display_with(|scorecard| {
            display::list(scorecard.criteria.iter().map(|criterion| {
                format!("{} ({})", criterion.name, non_default_values(CRITERION, criterion).join(", "))
            }))
        }),
    ];

pub(super) const CRITERION: &[CriterionKey] = &[
    CriterionKey::manual("name", "\"solution\"", "unique within the scorecard").since(2).required(),
    CriterionKey::bound("title", "\"Solves the problem\"", "the question; defaults to the name", |criterion| {
        bind::parsed(&mut criterion.title, short_text)
    })
    .since(2),
    CriterionKey::bound("help", "\"5 = solved and confirmed\"", "guidance for reviewers", |criterion| {
        bind::parsed(&mut criterion.help, short_text)
    })
    .since(2),
    CriterionKey::number("weight", "3", 0..=1_000, "relative weight", |criterion| &mut criterion.weight).since(2),
    CriterionKey::number(
        "scale",
        "5",
        1..=SCORECARD_SCALE as u64,
        "maximum rating on a scale from 0; 1 = yes/no",
        |criterion| &mut criterion.scale,
    )
    .since(2),
    CriterionKey::flag("critical", "true", "a rating of 0 fails the review with a score of 0", |criterion| {
        &mut criterion.critical
    })
    .since(2),
    CriterionKey::flag("optional", "true", "allows N/A, which removes its weight", |criterion| &mut criterion.optional)
        .since(2),
];

pub(super) const SAMPLING: &[RuleKey] = &[
    RuleKey::manual("name", "\"weekly\"", "name of the rule").since(2).required(),
    RuleKey::bound("scorecard", "\"service\"", "scorecard of its reviews", |rule| bind::scorecard(&mut rule.scorecard))
        .since(2)
        .required(),
    RuleKey::number("percent", "5", 1..=100, "share of the matching contacts", |rule| &mut rule.percent).since(2),
    RuleKey::number("max_per_agent", "3", 1..=1_000, "maximum reviews per agent within `days`", |rule| {
        &mut rule.max_per_agent
    })
    .since(2),
    RuleKey::number("days", "30", 1..=366, "rolling window of `max_per_agent`", |rule| &mut rule.days)
        .since(2)
        .requires("max_per_agent"),
    RuleKey::bound("queues", "[\"main\"]", "only these queues", |rule| bind::queues(&mut rule.queues)).since(2),
    RuleKey::texts("agents", "[\"a1\"]", "only these agents", |reader, rule, texts| {
        rule.agents = resolve_names("agent", texts, reader.parsed.site.agents.keys().map(AgentId::as_str))?;
        Ok(())
    })
    .since(2)
    .display_with(|rule| display::list(&rule.agents)),
    RuleKey::texts("teams", "[\"night\"]", "only these teams", |reader, rule, texts| {
        let used = reader.parsed.site.agents.values().filter_map(|agent| agent.team.as_ref());
        rule.teams = resolve_names("team", texts, used.chain(&reader.refs.teams).map(TeamName::as_str))?;
        Ok(())
    })
    .since(2)
    .display_with(|rule| display::list(&rule.teams)),
    RuleKey::texts(
        "channels",
        "[\"voice\", \"chat\"]",
        "only these of `voice`, `chat`, `sms`, `connector`, `email` and `fax`",
        |_, rule, texts| {
            let all: Vec<&'static str> = [VOICE].into_iter().chain(Medium::ALL.map(Medium::as_str)).collect();
            for text in texts {
                rule.channels.insert(one_of(&text, "a channel", &all, |name| name)?.to_owned());
            }
            Ok(())
        },
    )
    .since(2)
    .display_with(|rule| display::list(&rule.channels)),
    RuleKey::text("direction", "\"in\"", "only inbound (`in`) or outbound (`out`) contacts", |_, rule, text| {
        rule.direction = Some(one_of(&text, "a direction", &[Direction::In, Direction::Out], Direction::as_str)?);
        Ok(())
    })
    .since(2)
    .display_with(|rule| display::optional(rule.direction.map(Direction::as_str))),
    RuleKey::texts("outcomes", "[\"complaint\"]", "only these outcomes or outcome groups", |reader, rule, texts| {
        let names = reader.parsed.site.all_outcomes().map(String::as_str);
        let groups = names.clone().filter_map(|name| name.split_once('/').map(|(group, _)| group));
        rule.outcomes = resolve_names("outcome", texts, names.chain(groups))?;
        Ok(())
    })
    .since(2)
    .display_with(|rule| display::list(&rule.outcomes)),
    RuleKey::seconds("min_duration_s", "30", 0..=86_400, "minimum talk or handle time", |rule| {
        &mut rule.min_duration_ms
    })
    .since(2),
    RuleKey::number("max_survey_score", "2", 1..=5, "only contacts with a survey score up to this", |rule| {
        &mut rule.max_survey_score
    })
    .since(2),
    RuleKey::flag("unrecorded", "true", "also samples calls without a recording", |rule| &mut rule.unrecorded).since(2),
];

fn short_text(text: Located<String>) -> Result<String, OperatorError> {
    let length = text.value.chars().count();
    if length > TEXT_CHARS_MAX {
        let what = format!("the text has {length} characters");
        return Err(value_error(what, format!("use at most {TEXT_CHARS_MAX}"), text.location));
    }
    Ok(text.value)
}

/// Checks that each name references an object of this `kind`.
fn resolve_names<'k, T: Ord + From<String>>(
    kind: &str,
    texts: Vec<Located<String>>,
    names: impl Iterator<Item = &'k str> + Clone,
) -> Result<BTreeSet<T>, OperatorError> {
    for text in &texts {
        check_reference(kind, &text.value, &text.location, names.clone())?;
    }
    Ok(texts.into_iter().map(|text| T::from(text.value)).collect())
}

impl SiteReader<'_> {
    pub(super) fn scorecard(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let scorecard = self.read_keys(&[SCORECARD], &mut section)?;
        let name = read_name(&mut section, "name")?;
        insert_unique(&mut self.parsed.site.quality.scorecards, "scorecard", &name, scorecard)
    }

    fn criteria(&mut self, scorecard: &mut Section<'_, '_>) -> Result<Vec<Criterion>, OperatorError> {
        let mut criteria: Vec<Criterion> = Vec::new();
        for mut section in scorecard.sections("criteria")? {
            check_limit(criteria.len(), SCORECARD_CRITERIA, "criteria", &section.location())?;
            let mut criterion = self.read_keys(&[CRITERION], &mut section)?;
            let name = read_name(&mut section, "name")?;
            if criteria.iter().any(|other| other.name == name.value) {
                return Err(duplicate("criterion", &name));
            }
            criterion.name = name.value;
            criteria.push(criterion);
        }
        if criteria.iter().all(|criterion| criterion.weight == 0) {
            let next = "add a criterion with a `weight` above 0";
            return Err(value_error("the scorecard has no weighted criteria", next, scorecard.location()));
        }
        Ok(criteria)
    }

    /// Checks that the scorecard exists, and returns its name.
    pub(super) fn scorecard_named(&self, text: &Located<String>) -> Result<String, OperatorError> {
        let names = self.parsed.site.quality.scorecards.keys().map(String::as_str);
        check_reference("scorecard", &text.value, &text.location, names)?;
        Ok(text.value.clone())
    }

    pub(super) fn sampling(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let rule = self.read_keys(&[SAMPLING], &mut section)?;
        let name = read_name(&mut section, "name")?;
        let site = &mut self.parsed.site;
        if let Some(scorecard) = site.quality.scorecards.get(&rule.scorecard)
            && let Some(queue) = rule.queues.iter().find(|queue| !scorecard.applies_to(site.client_of_queue(queue)))
        {
            let what = format!("queue {queue} does not belong to the client of scorecard {}", rule.scorecard);
            return Err(value_error(what, "remove the queue, or use a shared scorecard", section.location()));
        }
        insert_unique(&mut site.quality.sampling, "sampling rule", &name, rule)
    }
}
