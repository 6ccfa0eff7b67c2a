//! The `[[queue]]` and `[[agent]]` sections, and what they reference: skills, teams and pause reasons.

use std::collections::{BTreeMap, BTreeSet};

use strowger_model::acd::skill::{LEVEL_MAX, SkillRule};
use strowger_model::crm::case::CaseOwner;
use strowger_model::ids::{AgentId, QueueName, SkillName, TeamName};
use strowger_model::limits as core_limits;
use strowger_model::site::{AgentSpec, RelaxStep};
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::toml_reader::{Located, Section};

use super::device::expand_contact;
use super::keys::{AgentKey, NameKey, PauseKey, QueueKey, StepKey, check};
use super::read::{
    SiteReader, check_reference, duplicate, expand_names, insert_unique, read_label, read_name, validate_name,
    value_error,
};
use super::{bind, client, desktop, display, recording, tables, treatment};
use crate::limits;

/// Declared names, and references that are checked once the whole site is read.
#[derive(Debug, Default)]
pub(super) struct NameRefs {
    /// Skills declared by `[[skill]]`. If there are none, agents may use any skill name.
    skills: BTreeSet<SkillName>,
    /// Teams declared by `[[team]]`. If there are none, agents may use any team name.
    pub(super) teams: BTreeSet<TeamName>,
    /// Skills referenced by skill expressions.
    rule_skills: Vec<Located<String>>,
    /// Queues and teams referenced by `relax` steps.
    step_queues: Vec<Located<String>>,
    step_teams: Vec<Located<String>>,
    /// Record kinds referenced by link fields.
    pub(super) links: Vec<Located<String>>,
    /// Owners referenced by case types, each with its source location.
    pub(super) owners: Vec<(CaseOwner, String)>,
    /// The case type and name of each case action.
    pub(super) case_actions: Vec<(strowger_model::ids::KindName, Located<String>)>,
    /// Campaigns referenced by case types.
    pub(super) campaigns: Vec<Located<String>>,
}

/// Key table for a section whose only key is `name`.
const NAME: &[NameKey] = &[NameKey::manual("name", "\"lang\"", "unique name").since(1).required()];

pub(super) const SKILL: &[NameKey] = NAME;

pub(super) const TEAM: &[NameKey] = &[NameKey::manual("name", "\"night\"", "unique name").since(1).required()];

pub(super) const PAUSE: &[PauseKey] = &[
    PauseKey::manual("reason", "\"lunch break\"", "reason code shown to agents").since(1).required(),
    PauseKey::seconds(
        "limit_s",
        "1800",
        1..=86_400,
        "time limit, unlimited by default; overruns are flagged to supervisors",
        |pause| &mut pause.limit_ms,
    )
    .since(1)
    .details("An overrun emits `agent.pause_overdue`, and does not change the agent's state."),
    PauseKey::flag("productive", "false", "whether the time counts as working time, as for training", |pause| {
        &mut pause.productive
    })
    .since(1)
    .details("Statistics count it separately from unproductive Not ready time."),
];

/// Core queue keys: agent selection, caller priority and service level.
pub(super) const QUEUE: &[QueueKey] = &[
    QueueKey::manual("name", "\"main\"", "unique name").since(1).required(),
    QueueKey::enumeration(
        "strategy",
        "\"longest-idle\"",
        "[ring strategy](../concepts/agents.md#which-agent-gets-the-call): which agent is offered the call first",
        |queue| &mut queue.strategy,
    )
    .since(1)
    .details(
        "`longest-idle` chooses the agent who has been idle longest, and `round-robin` the one who was least \
         recently offered a call. `fewest-calls` and `least-talk` choose by answered calls or talk time since \
         sign-in. `linear` follows the order of the site file, `random` takes any eligible agent, and `ring-all` \
         rings up to 64 at once.",
    ),
    QueueKey::seconds("ring_s", "15", 1..=600, "ring timeout before the call is offered to the next agent", |queue| {
        &mut queue.ring_ms
    })
    .since(1)
    .details(
        "An offer rings all of the agent's phones and `devices`, and declining stops only that phone. After a miss \
         the caller keeps their position, and is not offered to that agent again while an untried, eligible agent \
         is on duty (signed in with a phone, in any state but Not ready). Forwarding configured on the phone counts \
         as a miss; the extension's call forwarding and DND do not affect offers. An agent who answers just after \
         the caller hung up, or loses a `ring-all` race, hears a prompt in the queue's language and is Ready within \
         five seconds, with nothing counted. If the answer came first, the call counts as answered; a hang-up \
         within 100 ms of it gives zero talk time and no wrap-up, and the agent keeps their turn.",
    ),
    QueueKey::seconds("wrap_s", "10", 0..=3_600, "wrap-up time, unless set on the agent", |queue| &mut queue.wrap_ms)
        .since(1)
        .details(
            "`*14` ends wrap-up early, unless a required outcome is missing. `*15` adds a minute, and `strowger agent \
         extend-wrap-up` adds any time up to an hour ahead.",
        ),
    QueueKey::number(
        "missed_max",
        "3",
        0..=1_000,
        "consecutive missed offers before the agent is set to Not ready; 0 = never",
        |queue| &mut queue.missed_max,
    )
    .since(1),
    QueueKey::seconds(
        "hold_max_s",
        "180",
        0..=3_600,
        "hold time after which the call is flagged to supervisors; 0 = no limit",
        |queue| &mut queue.hold_max_ms,
    )
    .since(1)
    .details(
        "It raises [SW0620](../errors/SW0620.md). The tenant's `hold_reminder_s` reminds the agent earlier.",
    )
    .display_with(|queue| {
        let max_ms = queue.hold_max_ms.unwrap_or(core_limits::HOLD_MAX_MS);
        (max_ms / 1_000).to_string()
    }),
    QueueKey::seconds(
        "hold_return_s",
        "600",
        0..=3_600,
        "hold timeout after which the caller is requeued, ahead of later callers; 0 = never",
        |queue| &mut queue.hold_return_ms,
    )
    .since(1)
    .details(
        "The agent's wrap-up then begins. An agent on a second call may be consulting, and therefore keeps the \
         caller.",
    ),
    QueueKey::audio("music", "\"hold.wav\"", "music on hold for waiting callers; silence by default", |queue| {
        &mut queue.music
    })
    .since(1)
    .details(
        "The file loops, and follows the number's greeting. Calls outside any queue use `music` of `[tenant]`, or \
         else that of the alphabetically first queue that has some.",
    ),
    QueueKey::text(
        "agent_announcement",
        "\"sales.wav\"",
        "whisper announcement played to the agent before the caller is connected; at most 10 s",
        |reader, queue, text| {
            let max_ms = limits::AGENT_ANNOUNCEMENT_MS_MAX;
            queue.agent_announcement = Some(reader.short_audio(&text, max_ms)?);
            Ok(())
        },
    )
    .since(1)
    .details(
        "The caller still hears music. The announcement counts as talk time, and any digit or a failover skips it. \
         If the agent hangs up during it, the caller keeps their position (`call.requeued`).",
    )
    .display_with(|queue| display::audio_hash(queue.agent_announcement.as_ref())),
    QueueKey::seconds("sl_s", "20", 1..=3_600, "service level threshold", |queue| &mut queue.sl_ms).since(1),
    QueueKey::number(
        "sl_percent",
        "80",
        1..=100,
        "service level goal; the console and wallboard highlight queues below it",
        |queue| &mut queue.sl_percent,
    )
    .since(1)
    .display_with(|queue| {
        let percent = queue.sl_percent.unwrap_or(core_limits::SL_PERCENT);
        percent.to_string()
    }),
    QueueKey::seconds(
        "short_abandon_s",
        "5",
        0..=600,
        "short abandon threshold: earlier hang-ups do not count against the service level",
        |queue| &mut queue.short_abandon_ms,
    )
    .since(1),
    QueueKey::enumeration(
        "sl_formula",
        "\"SL-C\"",
        "service level formula: calls answered within `sl_s`, divided by calls answered (`SL-A`), \
         offered (`SL-D`), or offered minus those abandoned within `short_abandon_s` (`SL-C`). \
         `SL-B` also counts calls abandoned within `sl_s`",
        |queue| &mut queue.sl_formula,
    )
    .since(1)
    .details(
        "`SL-B` divides calls answered or abandoned within `sl_s` by all calls answered or abandoned. In `SL-C` and \
         `SL-D`, a waiting caller is excluded until `sl_s` has passed, and then counts as a failure. Changes are \
         not retroactive. Screens name the formula, and JSON has all four.",
    ),
    QueueKey::number(
        "alarm_waiting",
        "0",
        0..=100_000,
        "alarm when this many calls and chats are waiting; 0 = never",
        |queue| &mut queue.thresholds.waiting,
    )
    .since(3)
    .details(
        "Those being offered count too, but e-mail and other asynchronous channels do not. Each `alarm_` threshold \
         raises [SW1223](../errors/SW1223.md), even with no console open. Supervisors can set them with `E` on the \
         queue in the console. The console rings its bell, unless the queue breached the same threshold in the last \
         30 seconds; `Z` toggles the bell, and `--no-bell` starts with it off.",
    ),
    QueueKey::seconds(
        "alarm_wait_s",
        "0",
        0..=86_400,
        "alarm when a call or chat has waited this long; 0 = never",
        |queue| &mut queue.thresholds.wait_ms,
    )
    .since(3),
    QueueKey::number(
        "alarm_sl_percent",
        "0",
        0..=100,
        "alarm when the 30-minute service level is below this; 0 = never",
        |queue| &mut queue.thresholds.sl_percent,
    )
    .since(3)
    .details("It covers calls only, and is judged once ten have been offered."),
    QueueKey::number(
        "alarm_abandon_percent",
        "0",
        0..=100,
        "alarm when the 30-minute abandon rate reaches this; 0 = never",
        |queue| &mut queue.thresholds.abandon_percent,
    )
    .since(3)
    .details("It covers calls only, and is judged once ten have been offered."),
    QueueKey::number("weight", "0", 0..=1_000_000, "base priority added to each caller's score", |queue| {
        &mut queue.weight
    })
    .since(1)
    .details(
        "See [how callers are ranked](../concepts/agents.md#which-caller-goes-first). Unauthenticated callers rank \
         last within their priority, and get only spare agents until they send audio.",
    ),
    QueueKey::number("ageing_rate", "1", 0..=10_000, "priority gained per second of waiting", |queue| &mut queue.slope)
        .since(1),
    QueueKey::seconds("age_max_s", "600", 0..=86_400, "wait time after which no later caller can overtake", |queue| {
        &mut queue.age_max_ms
    })
    .since(1),
    QueueKey::bound("skills", "\"lang>=2\"", "required skills, such as `lang>=2 & (tv | radio)`", |queue| {
        bind::resolved(&mut queue.skills, |reader, text| reader.skill_rule(&text))
    })
    .since(1)
    .details(
        "A skill or team exists once an agent has it, or `[[skill]]` or `[[team]]` declares it. A queue that names \
         an unknown one is rejected.",
    ),
    QueueKey::custom(
        "relax",
        "[{after_s = 20, skills = \"\"}]",
        "steps that widen the agent pool as the wait grows; see below",
        |reader, queue, section| {
            queue.relax = reader.relax_steps(section)?;
            Ok(())
        },
    )
    .since(1)
    .details(
        "There may be up to 8, in ascending order of `after_s`, and each emits `call.relaxed`. A step's `skills` \
         replace the previous requirement, while `queues` and `teams` accumulate.",
    )
    .display_with(|queue| display::list(queue.relax.iter().map(format_step))),
    QueueKey::seconds(
        "sticky_s",
        "0",
        0..=3_600,
        "how long a caller waits for a preferred agent, such as the customer's `owner`, before \
         any agent is eligible",
        |queue| &mut queue.sticky_ms,
    )
    .since(1),
    QueueKey::seconds(
        "route_wait_s",
        "0",
        0..=30,
        "how long a new caller waits for a [routing application](../integration/csta.md#route-calls-from-your-application) before agents ring",
        |queue| &mut queue.route_wait_ms,
    )
    .since(3),
    QueueKey::bound(
        "owner",
        "\"Anna Meyer\"",
        "who is responsible for the queue and its business process; `strowger doctor` lists queues without one",
        |queue| super::bind::verbatim(&mut queue.owner),
    )
    .since(4),
    QueueKey::flag(
        "allow_picking",
        "true",
        "whether agents may browse the waiting conversations and pick one",
        |queue| &mut queue.allow_picking,
    )
    .since(4)
    .details(
        "Offers continue as usual. An agent can pick while Not ready or at capacity, but needs the queue's skills. A \
         conversation that is offered to a colleague, or reserved for one, cannot be picked.",
    ),
    recording::QUEUE,
    QueueKey::bound(
        "survey",
        "\"order\"",
        "IVR flow run as a [post-call survey](../pbx/ivr.md#post-call-surveys) after the agent hangs up",
        |queue| bind::flow(&mut queue.survey),
    )
    .since(1),
    desktop::OUTCOME_RULE,
    QueueKey::texts(
        "required_fields",
        "[\"region\"]",
        "customer key fields that must be set or skipped before wrap-up ends",
        |reader, queue, names| {
            queue.required_fields = reader.key_fields_named(names)?;
            Ok(())
        },
    )
    .since(3)
    .details(
        "While the customer lacks one, the agent stays in wrap-up ([SW1294](../errors/SW1294.md)). The desktop and \
         the terminal ask for the values, or for a skip reason: `refused`, `unknown`, `disconnected` or \
         `not_applicable`. If the caller was not linked to a customer, the fields can only be skipped. Other \
         clients use `strowger agent skip-fields`. An agent with only a phone skips them by dialling an outcome or \
         `*14` in wrap-up. The reason is then `none_given`, as when the agent signs out, a supervisor ends wrap-up \
         or five minutes pass. Conversations and the outcome `answering machine` need no fields. Skips are stored \
         in the CDR (`skipped_fields`), emitted as `agent.fields_skipped`, and reported in `calls.skip_reason`.",
    )
    .display_with(|queue| display::list(&queue.required_fields)),
    desktop::SCRIPT,
    desktop::POP,
    client::QUEUE,
];

/// Keys of one `relax` step, which widens the agent pool after a given wait time.
pub(super) const STEP: &[StepKey] = &[
    StepKey::seconds("after_s", "20", 1..=86_400, "wait time at which the step takes effect", |step| {
        &mut step.after_ms
    })
    .since(1)
    .required(),
    StepKey::bound("skills", "\"lang\"", "replaces the required `skills`; an empty string requires none", |step| {
        bind::resolved(&mut step.skills, |reader, text| reader.skill_rule(&text))
    })
    .since(1),
    StepKey::texts("queues", "[\"main\"]", "queues whose agents also become eligible", |reader, step, texts| {
        step.queues = texts.iter().map(|text| QueueName::from(&*text.value)).collect();
        reader.refs.step_queues.extend(texts);
        Ok(())
    })
    .since(1),
    StepKey::texts("teams", "[\"night\"]", "teams whose agents also become eligible", |reader, step, texts| {
        step.teams = texts.iter().map(|text| TeamName::from(&*text.value)).collect();
        reader.refs.step_teams.extend(texts);
        Ok(())
    })
    .since(1),
];

pub(super) const AGENT: &[AgentKey] = &[
    AgentKey::manual("id", "\"a1\"", "agent ID, without spaces").since(1),
    AgentKey::manual("range", "\"a1-a9\"", "range of agent IDs with the same settings").since(1).alternative_to("id"),
    AgentKey::custom("name", "\"Anna Meyer\"", "display name; defaults to the extension's", |_, agent, section| {
        if section.key_location("name").is_some() {
            agent.name = Some(read_label(section, "name")?.value);
        }
        Ok(())
    })
    .since(2)
    .display_with(|agent| display::optional(agent.name.as_ref())),
    AgentKey::bound("extension", "\"1001\"", "default extension, used unless the agent signs in at another", |agent| {
        bind::resolved(&mut agent.extension, |reader, text| reader.extension_named(&text.value, &text.location))
    })
    .since(1),
    AgentKey::bound(
        "contact",
        "\"sip:{id}@192.0.2.61:5060\"",
        "SIP URI of a static device; `{id}` expands to the agent ID",
        |agent| bind::verbatim(&mut agent.contact),
    )
    .since(1),
    AgentKey::texts(
        "devices",
        "[\"sip:{id}@192.0.2.62:5060\"]",
        "additional static devices, rung simultaneously",
        |_, agent, texts| {
            if let Some(text) = texts.get(core_limits::FORKS_PER_CALL - 1) {
                let what = format!("an agent has {} devices", texts.len());
                let next = format!("use fewer than {}", core_limits::FORKS_PER_CALL);
                return Err(value_error(what, next, &text.location));
            }
            agent.devices = texts.into_iter().map(|text| text.value).collect();
            Ok(())
        },
    )
    .since(1)
    .display_with(|agent| display::list(&agent.devices)),
    super::ringing::AGENT_EXTERNAL,
    super::ringing::AGENT_CONFIRM,
    AgentKey::bound("queues", "[\"main\"]", "queues that the agent is a member of", |agent| {
        bind::queues(&mut agent.queues)
    })
    .since(1),
    AgentKey::custom("skills", "{lang = 3}", "skills and proficiency levels, 1 to 10", |reader, agent, section| {
        agent.skills = reader.skill_levels(section.levels("skills", 1..=u64::from(LEVEL_MAX))?)?;
        Ok(())
    })
    .since(1)
    .display_with(|agent| {
        let skills = agent.skills.iter();
        display::list(skills.map(|(skill, level)| format!("{skill}={level}")))
    }),
    AgentKey::bound("team", "\"night\"", "the agent's team", |agent| {
        bind::resolved(&mut agent.team, |reader, text| reader.resolve_team(&text))
    })
    .since(1),
    AgentKey::seconds("wrap_s", "20", 0..=3_600, "wrap-up time; overrides the queue's `wrap_s`", |agent| {
        &mut agent.wrap_ms
    })
    .since(1),
    AgentKey::flag("signed_in", "false", "whether the agent is signed in when the site file is applied", |agent| {
        &mut agent.signed_in
    })
    .since(1),
    AgentKey::number(
        "qualify_s",
        "4",
        0..=3_600,
        "qualify (SIP OPTIONS) interval for static devices; 0 = off",
        |agent| &mut agent.qualify_s,
    )
    .since(1),
    AgentKey::flag("auto_answer", "false", "whether to request auto-answer for queue calls", |agent| {
        &mut agent.auto_answer
    })
    .since(1),
    AgentKey::flag(
        "follow_shifts",
        "true",
        "whether the [shift plan](../contact-centre/planning.md) signs the agent in and out",
        |agent| &mut agent.follows_shifts,
    )
    .since(4)
    .details(
        "It does so within ten seconds of the start and end of each period for calls, so also for breaks. A call in \
         progress continues. An agent who signs in or out by hand stays so until the next such time, and one whose \
         user is disabled is not signed in.",
    ),
    super::account::CAPACITY,
    AgentKey::flag(
        "assume_inbox",
        "true",
        "offers chats even without a connected inbox, for an integration that acts for the agent",
        |agent| &mut agent.assume_inbox,
    )
    .since(3),
    recording::AGENT,
];

/// Formats a `relax` step, such as `20s lang>=1 +queue other`.
fn format_step(step: &RelaxStep) -> String {
    let mut text = format!("{}s", step.after_ms / 1_000);
    if let Some(rule) = &step.skills {
        text.push_str(&format!(" {rule}"));
    }
    for queue in &step.queues {
        text.push_str(&format!(" +queue {queue}"));
    }
    for team in &step.teams {
        text.push_str(&format!(" +team {team}"));
    }
    text
}

impl SiteReader<'_> {
    pub(super) fn skill(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        check(&[SKILL], self, &mut section)?;
        let name = read_name(&mut section, "name")?;
        if self.refs.skills.insert(SkillName::from(&*name.value)) {
            return Ok(());
        }
        Err(duplicate("skill", &name))
    }

    pub(super) fn team(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        check(&[TEAM], self, &mut section)?;
        let name = read_name(&mut section, "name")?;
        if self.refs.teams.insert(TeamName::from(&*name.value)) {
            return Ok(());
        }
        Err(duplicate("team", &name))
    }

    pub(super) fn pause(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(&[PAUSE], &mut section)?;
        let reason = read_label(&mut section, "reason")?;
        let pauses = &mut self.parsed.site.pauses;
        if pauses.iter().any(|pause| pause.reason == reason.value) {
            return Err(duplicate("reason code", &reason));
        }
        spec.reason = reason.value;
        pauses.push(spec);
        Ok(())
    }

    pub(super) fn queue(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(tables::QUEUE, &mut section)?;
        treatment::check(&spec, &section)?;
        self.parsed.ineffective.extend(treatment::ineffective_key_warnings(&spec, &section));
        recording::check(&self.parsed.site, &spec, &section)?;
        let name = read_name(&mut section, "name")?;
        self.assign_queue_client(&mut section, &name.value, &mut spec)?;
        insert_unique(&mut self.parsed.site.queues, "queue", &name, spec)
    }

    /// Reads a queue's `relax` steps, which widen the agent pool as the wait grows.
    fn relax_steps(&mut self, section: &mut Section<'_, '_>) -> Result<Vec<RelaxStep>, OperatorError> {
        let steps = section.sections("relax")?;
        if steps.len() > core_limits::RELAX_STEPS {
            let what = format!("`relax` has {} steps", steps.len());
            let next = format!("use at most {}", core_limits::RELAX_STEPS);
            return Err(value_error(what, next, section.location()));
        }
        let mut relax: Vec<RelaxStep> = Vec::with_capacity(steps.len());
        for step in steps {
            let previous_ms = relax.last().map_or(0, |step| step.after_ms);
            relax.push(self.relax_step(step, previous_ms)?);
        }
        Ok(relax)
    }

    pub(super) fn skill_rule(&mut self, text: &Located<String>) -> Result<SkillRule, OperatorError> {
        let rule = SkillRule::parse(&text.value).map_err(|reason| {
            let what = format!("invalid skill expression \"{}\": {reason}", text.value);
            let next = "use an expression such as lang>=2 & (tv | radio)";
            value_error(what, next, &text.location)
        })?;
        for skill in rule.names() {
            self.refs.rule_skills.push(text.with_value(skill.to_string()));
        }
        Ok(rule)
    }

    /// Reads one `relax` step, which must take effect after `previous_ms`.
    fn relax_step(&mut self, mut section: Section<'_, '_>, previous_ms: u64) -> Result<RelaxStep, OperatorError> {
        let step = self.read_keys(&[STEP], &mut section)?;
        let fail = |what: String, next: &str| Err(value_error(what, next, section.location()));
        if step.after_ms <= previous_ms {
            let seconds = step.after_ms / 1_000;
            let what = format!("the `relax` step at {seconds} s is out of order");
            return fail(what, "list the steps in ascending order of `after_s`");
        }
        if step.skills.is_none() && step.queues.is_empty() && step.teams.is_empty() {
            let what = "a `relax` step has no effect".to_owned();
            return fail(what, "add skills, queues or teams");
        }
        Ok(step)
    }

    pub(super) fn agent(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[AGENT], &mut section)?;
        let ids = match section.text("range")? {
            Some(range) => (expand_names(&range)?, range.location),
            None => {
                let id = section.required("id")?;
                (vec![id.value], id.location)
            }
        };
        for name in ids.0 {
            let name = Located { value: name, location: ids.1.clone() };
            validate_name(&name)?;
            let expand =
                |contact: &String, key| expand_contact(contact, &name.value, section.key_location(key).as_ref());
            let contact = spec.contact.as_ref().map(|contact| expand(contact, "contact"));
            let devices = spec.devices.iter().map(|device| expand(device, "devices"));
            let agents = &mut self.parsed.site.agents;
            let spec = AgentSpec {
                contact: contact.transpose()?,
                devices: devices.collect::<Result<_, _>>()?,
                position: u32::try_from(agents.len()).unwrap_or(u32::MAX),
                ..spec.clone()
            };
            let previous = agents.insert(AgentId::from(name.value.as_str()), spec);
            if previous.is_some() {
                return Err(duplicate("agent", &name));
            }
        }
        Ok(())
    }

    fn skill_levels(&self, levels: Vec<(Located<String>, u64)>) -> Result<BTreeMap<SkillName, u8>, OperatorError> {
        if levels.len() > limits::SKILLS_PER_AGENT_MAX {
            let what = format!("an agent has {} skills", levels.len());
            let next = format!("use at most {}", limits::SKILLS_PER_AGENT_MAX);
            let error = OperatorError::new(code::SITE_VALUE, what, next);
            return Err(match levels.first() {
                Some((name, _)) => error.at(name.location.clone()),
                None => error,
            });
        }
        let mut skills = BTreeMap::new();
        for (name, level) in levels {
            validate_name(&name)?;
            if !self.refs.skills.is_empty() {
                let known = self.refs.skills.iter().map(SkillName::as_str);
                check_reference("skill", &name.value, &name.location, known)?;
            }
            let level = u8::try_from(level).unwrap_or(LEVEL_MAX);
            skills.insert(SkillName::from(name.value), level);
        }
        Ok(skills)
    }

    fn resolve_team(&self, team: &Located<String>) -> Result<TeamName, OperatorError> {
        validate_name(team)?;
        if !self.refs.teams.is_empty() {
            let known = self.refs.teams.iter().map(TeamName::as_str);
            check_reference("team", &team.value, &team.location, known)?;
        }
        Ok(TeamName::from(&*team.value))
    }

    /// Checks the skills, teams and queues referenced by queues, once all sections are read.
    pub(super) fn check_queue_references(&self) -> Result<(), OperatorError> {
        let site = &self.parsed.site;
        let agents = || site.agents.values();
        let skills: BTreeSet<&str> =
            agents().flat_map(|agent| agent.skills.keys()).chain(&self.refs.skills).map(SkillName::as_str).collect();
        for skill in &self.refs.rule_skills {
            check_reference("skill", &skill.value, &skill.location, skills.iter().copied())?;
        }
        for queue in &self.refs.step_queues {
            self.queue_named(&queue.value, &queue.location)?;
        }
        let teams: BTreeSet<&str> =
            agents().filter_map(|agent| agent.team.as_ref()).chain(&self.refs.teams).map(TeamName::as_str).collect();
        for team in &self.refs.step_teams {
            check_reference("team", &team.value, &team.location, teams.iter().copied())?;
        }
        Ok(())
    }
}
