//! The `[[campaign]]` section: outbound calling campaigns.

use jiff::tz::TimeZone;
use strowger_model::crm::formula::Formula;
use strowger_model::ids::{AgentId, TrunkName};
use strowger_model::limits::{ATTEMPTS_PER_WEEK_MAX, CALLER_IDS, TASK_TEXT_BYTES};
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::site::{CampaignSpec, Retry, Site};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::keys::SiteKey;
use super::read::{
    SiteReader, bounded_line, check_limit, check_reference, insert_unique, invalid_value, read_name, value_error,
};
use super::{bind, display, tables};
use crate::limits;

type CampaignKey = SiteKey<CampaignSpec>;

const DAY_MS: u64 = 24 * 3_600_000;

/// Units of time in `retry`, with their lengths in ms.
const UNITS: [(&str, u64); 3] = [("minute", 60_000), ("hour", 3_600_000), ("day", DAY_MS)];

/// Keys for the call list, agents and dialling rules.
pub(super) const CAMPAIGN: &[CampaignKey] = &[
    CampaignKey::manual("name", "\"heat-pump-check\"", "campaign name").since(1).required(),
    CampaignKey::bound(
        "title",
        "\"Check before winter\"",
        "title shown to agents; defaults to the name",
        |campaign| bind::parsed(&mut campaign.title, |text| bounded_line(text, limits::NAME_CHARS_MAX)),
    ).since(1),
    CampaignKey::bound(
        "client",
        "\"acme\"",
        "client that the calls are attributed to; defaults to the queue's client",
        |campaign| bind::client(&mut campaign.client),
    ).since(1),
    CampaignKey::bound(
        "queue",
        "\"main\"",
        "queue whose agents make the calls; its waiting callers take priority",
        |campaign| bind::queue(&mut campaign.queue),
    ).since(1)
    .details(
        "The calls are attributed to this queue, unless another client owns it, and to any queue that they enter. \
         Its supervisors get their CDRs, recordings and reviews, and its sampling, keyword, transcription and CRM \
         settings apply. Outcomes of connected calls count for the queue and the client, but the calls do not \
         affect the queue's offered and answered calls, service level or AHT. Moving the campaign to another queue \
         does not move its history. A call stored without a queue keeps its campaign, client and agents; \
         queue-scoped tokens do not see it, and its outcome is in the client's statement but not in `stats \
         --client`.",
    ),
    CampaignKey::enumeration(
        "record",
        "\"on-demand\"",
        "recording policy; defaults to the queue's, then the client's",
        |campaign| &mut campaign.record,
    ).since(2),
    CampaignKey::texts(
        "agents",
        "[\"a1\"]",
        "additional agents; without `queue` and `agents`, all agents are eligible",
        |reader, campaign, texts| {
            for text in texts {
                let known = reader.parsed.site.agents.keys().map(AgentId::as_str);
                check_reference("agent", &text.value, &text.location, known)?;
                campaign.agents.insert(AgentId::from(text.value));
            }
            Ok(())
        },
    ).since(1)
    .display_with(|campaign| display::list(&campaign.agents)),
    CampaignKey::bound(
        "skills",
        "\"lang>=2\"",
        "required skills, as in `[[queue]]`",
        |campaign| bind::resolved(&mut campaign.skills, |reader, text| reader.skill_rule(&text)),
    ).since(1),
    CampaignKey::text(
        "when",
        "'last_purchase < today - 2 years'",
        "[formula](formulas.md) that selects customers, who are added to the call list daily. \
         Without it, tasks are added manually, from files or from cases",
        |reader, campaign, text| {
            let check = |formula: &Formula, site: &Site| formula.check_condition(site);
            campaign.when = Some(reader.parse_formula("when", &text, check)?);
            Ok(())
        },
    ).since(1)
    .details(
        "It also runs after each customer import. A matching customer gets one task, or another after \
         `repeat_days`. To review the list before anyone is called, set a future `from` date and run `strowger \
         campaign preview`.",
    )
    .display_with(|campaign| display::optional(campaign.when.as_ref())),
    CampaignKey::bound(
        "hours",
        "\"office\"",
        "[business hours](../pbx/hours.md) during which calls are allowed",
        |campaign| bind::hours(&mut campaign.hours),
    ).since(1)
    .details(
        "A task outside its hours is rescheduled for their opening. Closing the hours manually stops calls to all \
         time zones, but opening them does not extend `local_hours`.",
    )
    .required(),
    CampaignKey::custom(
        "hours_by_prefix",
        "{\"+1\" = \"office\"}",
        "calling hours by number prefix, for other time zones",
        |reader, campaign, section| {
            for (prefix, hours) in section.named_texts("hours_by_prefix")? {
                let digits = prefix.value.strip_prefix('+').unwrap_or_default();
                if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
                    let next = "use + and the country code, such as \"+1\"";
                    return Err(invalid_value(&prefix, "a valid number prefix", next));
                }
                let hours = reader.hours_named(&hours)?;
                campaign.abroad.insert(prefix.value, hours);
            }
            Ok(())
        },
    ).since(1)
    .details(
        "An entry overrides `hours` for a prefix or a whole number.",
    )
    .display_with(|campaign| {
        let abroad = campaign.abroad.iter();
        display::list(abroad.map(|(prefix, hours)| format!("{prefix}={hours}")))
    }),
    CampaignKey::number(
        "attempts",
        "3",
        1..=20,
        "maximum consecutive unanswered attempts, across all numbers of a lead",
        |campaign| &mut campaign.attempts,
    ).since(1)
    .details(
        "A lead has up to three numbers. Each retry takes the next one, a callback goes to the number that was \
         answered, and an SMS to the first. An invalid number leaves the rotation, and the next is due at once. \
         Hours, routes and spending limits apply to the number being dialled: the lead waits for that number's \
         hours, and skips one without a route. If the agent does not answer or no channel is free, the task is \
         reassigned without an attempt. A carrier outage or bot failure costs no attempt and follows no `redial` \
         rule, and neither does a node failure while the callee rings, up to three times; but a call that may have \
         rung counts towards `calls_per_customer` and waits for `retry_s`. If a trunk's circuit breaker opens \
         because every call gets a 404, those attempts become `failed` and each number is redialled once; a second \
         404 makes it invalid. CDRs and reports keep the carrier's response.",
    ),
    CampaignKey::seconds(
        "retry_s",
        "14400",
        60..=2_592_000,
        "retry interval for results that `redial` does not list. If unset, `busy` waits 15 minutes, and `machine` and `rejected` a day",
        |campaign| &mut campaign.pause_ms,
    ).since(1)
    .details(
        "It never applies to `invalid_number`.",
    ),
    CampaignKey::custom(
        "retry",
        "{\"complaint/late delivery\" = \"retry in 2 days\"}",
        "action for each `[[outcome]]` or outcome group: `done`, `retry in 2 days` (or minutes, \
         hours), or `dnc`, which also adds the number to the do-not-call (DNC) list. By \
         default, an outcome named like `do not call` or `DNC` means `dnc`, and any other completes the task",
        |reader, campaign, section| {
            for (outcome, next) in section.named_texts("retry")? {
                reader.check_outcome_or_group(campaign, &outcome)?;
                campaign.retry.insert(outcome.value, parse_retry(&next)?);
            }
            Ok(())
        },
    ).since(1)
    .details(
        "A `dnc` outcome takes precedence over a time agreed with the customer, which takes precedence over these \
         rules, and then come `redial` and `retry_s`. Unless they have a rule here, outcomes and groups named like \
         \"Do Not Call\", \"DNC\", \"opt-out\", \"unsubscribe\" or \"blacklist\" mean `dnc`; restricted ones such \
         as \"do not call before 5\" or \"email opt-out\" do not. After a transfer, the task follows the latest \
         outcome, but any agent's opt-out wins, and the campaign's client determines the DNC list. The outcome of \
         a returned call, manual call or conversation acts on one of the person's leads, preferably an open one of \
         the campaign whose caller ID or queue was called: a `conversion` or `done` closes it, a delay postpones \
         it, and other outcomes leave it unchanged. A callback agreed in that contact takes precedence. Correcting \
         the outcome reverts its effect, except for DNC entries.",
    )
    .display_with(|campaign| {
        let rules = campaign.retry.iter();
        display::list(rules.map(|(outcome, next)| format!("{outcome}={}", format_retry(*next))))
    }),
    CampaignKey::custom(
        "redial",
        "{busy = \"retry in 5 minutes\", machine = \"done\"}",
        "action for each unsuccessful [dial result](../concepts/leads.md#dial-results-and-retries): `done`, or a delay \
         as in `retry`",
        |_, campaign, section| {
            for (result, action) in section.named_texts("redial")? {
                campaign.redial.extend([parse_redial_rule(&result, &action)?]);
            }
            Ok(())
        },
    ).since(3)
    .details(
        "The results are `busy` (SIP 486 or 600, Q.850 cause 17), `no_answer` (`ring_s` expired, 408 or 480, \
         causes 18 to 20), `machine` (AMD or an agent's mark), `invalid_number` (404, 410, 484 or 604, cause 1, 22 \
         or 28), `rejected` (403, 603, 607 or 608, cause 21), `cancelled` (by an agent, a supervisor or a DNC \
         entry before an answer), `abandoned` and `failed` (any other response, or a bot or node failure). A \
         specific Q.850 cause in the `Reason` header wins over the SIP status. The result is in `strowger task \
         show`, exports, the `task.*` events and the CDR's `dial_result`.",
    )
    .display_with(|campaign| {
        let rules = campaign.redial.iter();
        display::list(rules.map(|(result, next)| format!("{}={}", result.as_str(), format_retry(*next))))
    }),
    CampaignKey::number(
        "attempts_per_week",
        "7",
        1..=ATTEMPTS_PER_WEEK_MAX,
        "defers a contact who has had this many attempts from any campaign within seven days; the \
         tenant's cap also applies",
        |campaign| &mut campaign.attempts_per_week,
    ).since(3)
    .details(
        "The lower cap applies. Like `calls_per_customer`, it counts the calls and messages of all campaigns and \
         clients to any of the person's numbers, but restrains only this campaign, so set a legal limit in \
         `[tenant]`. A capped lead waits, even for an agreed callback, and is released when the cap is raised or \
         removed. Calls that were refunded before they could ring do not count. Recycling or reloading a list \
         resets no cap, because the times are stored under hashed numbers for up to two weeks; only an erasure of \
         the number or customer removes them earlier.",
    ),
    CampaignKey::number(
        "weight",
        "2",
        1..=100,
        "relative share of calls when agents are shared with other campaigns; 1 by default",
        |campaign| &mut campaign.weight,
    ).since(3)
    .details(
        "With 3, the campaign dials three leads for each of another's; talk time then follows each list's answer \
         rate. An agent's promised callbacks come first, then the priority leads of any campaign. A campaign that \
         is paused, closed, blocked or out of due leads leaves its share to the others, and does not catch up \
         later. Automatic calls are shared among progressive and predictive campaigns; an agent's request is \
         shared among all the agent's campaigns, unless it names one. Each predictive campaign keeps its own \
         abandon limit. Calls of a progressive campaign, or of a predictive one without allowance, reserve an \
         agent, which lowers the whole team's occupancy.",
    ),
    CampaignKey::number(
        "calls_per_day",
        "200",
        1..=1_000_000,
        "maximum calls per day; unlimited by default",
        |campaign| &mut campaign.calls_per_day,
    ).since(1),
    CampaignKey::number(
        "calls_per_customer",
        "2",
        1..=20,
        "maximum calls per customer per day, across all campaigns",
        |campaign| &mut campaign.calls_per_customer,
    ).since(1)
    .details(
        "The day is the calendar day in the tenant's time zone. Messages count too; see `attempts_per_week`.",
    ),
    CampaignKey::manual(
        "supervisor_limits",
        "{calls_per_day = 150}",
        "[supervisor-set limits](site/campaign.md); each entry can only lower the campaign setting of the same name",
    ).since(3)
    .details(
        "It covers `abandon_max_percent`, `calls_per_customer`, `attempts_per_week`, `calls_per_day`, `lines` and \
         `per_minute`, which apply to each campaign separately, whereas spending limits and the tenant's \
         `attempts_per_week` cover all campaigns together. A supervisor can choose any value up to the \
         administrator's, or else the default, and an administrator's `campaign set` of that key replaces it. A \
         supervisor's new campaign inherits the administrator's strictest values among its peers, but nothing \
         above the defaults. It also inherits a `trunk` if they all have one, `record` if they agree, and the \
         account's highest `message_cost`. A supervisor cannot remove the last campaign that has such a setting: \
         pause it, or add a replacement first.",
    ),
    CampaignKey::number(
        "max_open_tasks",
        "1000",
        1..=100_000,
        "call list size at which `when` stops adding customers",
        |campaign| &mut campaign.open_max,
    ).since(1),
    CampaignKey::custom(
        "repeat_days",
        "365",
        "days before `when` can add the same customer again; never by default",
        |_, campaign, section| {
            let days = section.number("repeat_days", 1..=3_660)?;
            campaign.repeat_ms = days.map(|days| days.value * DAY_MS);
            Ok(())
        },
    ).since(1)
    .requires("when")
    .display_with(|campaign| display::optional(campaign.repeat_ms.map(|ms| ms / DAY_MS))),
    CampaignKey::text(
        "trunk",
        "\"carrier\"",
        "trunk for all campaign calls; defaults to the outbound route's trunks",
        |reader, campaign, text| {
            let known = reader.parsed.site.trunks.keys().map(TrunkName::as_str);
            check_reference("trunk", &text.value, &text.location, known)?;
            campaign.trunk = Some(TrunkName::from(text.value));
            Ok(())
        },
    ).since(1)
    .display_with(|campaign| display::optional(campaign.trunk.as_ref())),
    CampaignKey::bound(
        "caller_id",
        "\"+4930123450\"",
        "outbound caller ID, such as `+4930123450`; one of your own numbers, so that customers \
         can call back. Defaults to the agent's normal caller ID, or to the queue's number if that would be \
         a bare extension or another client's number",
        |campaign| bind::caller_id(&mut campaign.caller_id),
    ).since(1)
    .details(
        "If the queue has no number, another `[[number]]` is used, preferably a public one and never another \
         client's.",
    ),
    CampaignKey::texts(
        "caller_ids",
        "[\"+4930123450\"]",
        "a [pool](../outbound/campaigns.md#caller-id-and-local-presence) of up to 100 of your own numbers in international format; replaces `caller_id`",
        |reader, campaign, texts| {
            for text in texts {
                let number = reader.external_caller_id(text.clone())?.parse();
                let number = number.map_err(|_| invalid_value(&text, "in international format", "use a number such as +4930123450"))?;
                let pool = &mut campaign.caller_ids.numbers;
                check_limit(pool.len(), CALLER_IDS, "caller IDs", &text.location)?;
                if !pool.contains(&number) {
                    pool.push(number);
                }
            }
            Ok(())
        },
    ).since(4)
    .details(
        "Give each a `[[number]]` that targets a queue. A lead who calls it back goes instead to the `queue` of \
         the campaign that last called them and has the number in its pool, if both queues have the same client. \
         Other targets and after-hours routing are unaffected.",
    )
    .display_with(|campaign| display::list(&campaign.caller_ids.numbers)),
    CampaignKey::enumeration(
        "caller_id_selection",
        "\"area_code\"",
        "`rotation`: the number with the fewest calls today. `area_code`: one in the callee's area first",
        |campaign| &mut campaign.caller_ids.selection,
    ).since(4)
    .details(
        "A number is in the area if it shares at least its first four digits with the callee's, including the \
         country code.",
    )
    .requires("caller_ids"),
    CampaignKey::number(
        "calls_per_caller_id",
        "80",
        1..=1_000_000,
        "daily cap on the calls with each number of `caller_ids`, counted across campaigns; unlimited by default",
        |campaign| &mut campaign.caller_ids.calls_per_day,
    ).since(4)
    .details(
        "Once every number is capped, the campaign waits for the next day.",
    )
    .requires("caller_ids"),
    CampaignKey::bound(
        "script",
        "\"order\"",
        "agent script (`[[script]]`) shown during the call; `NAME@VERSION` pins a version",
        |campaign| bind::agent_script(&mut campaign.agent_script),
    ).since(1),
    CampaignKey::bound(
        "screen_pop_url",
        "\"https://crm.example/leads/{external_id}\"",
        "screen pop URL as in `[[queue]]`, which may also use any [lead column](../outbound/lead-lists.md#lead-columns-in-screen-pops-and-scripts); defaults to the queue's, then the client's",
        |campaign| bind::parsed(&mut campaign.pop, super::desktop::parse_pop_url),
    ).since(3)
    .details(
        "Values are URL-escaped, an empty cell is left blank, and built-in placeholders take precedence. The URL \
         of a queue or client can use only the columns in `fields`.",
    ),
    CampaignKey::enumeration(
        "dial_mode",
        "\"preview\"",
        "dialer mode. `preview`: the agent requests each call. `progressive`: one call is dialled \
         automatically for each Ready agent. `predictive`: more calls than Ready agents, within \
         `abandon_max_percent`",
        |campaign| &mut campaign.dialling_mode,
    ).since(1)
    .details(
        "Two agents never get the same customer. In automatic modes, an agent who misses three calls in a row is \
         set to Not ready. Twice a second, the predictive dialer forecasts free agents from recent ring and talk \
         times and running wrap-ups. An agent's first call after sign-in is progressive, and only agents whose \
         phone answers within a second get overdial calls, which have no reserved agent. The spending limits of \
         trunks and clients apply to overdial calls, but those of extensions do not. Overdial calls can take all \
         channels of a trunk.",
    ),
    CampaignKey::enumeration(
        "outcome",
        "\"required\"",
        "whether an `[[outcome]]` is `optional` or `required` after the call, if any are defined",
        |campaign| &mut campaign.outcome,
    ).since(1)
    .details(
        "Campaign calls also have the built-in outcome `answering machine`, numbered after the site's own; an \
         `[[outcome]]` of that name has the same effect. It changes the result to `machine`, so the call no longer \
         counts as reached, and the compliance report moves it from `answered` to `machines`. Choosing another \
         outcome reverses that.",
    ),
    CampaignKey::texts(
        "required_fields",
        "[\"region\"]",
        "customer key fields that must be set or skipped before wrap-up ends",
        |reader, campaign, names| {
            campaign.required_fields = reader.key_fields_named(names)?;
            Ok(())
        },
    ).since(3)
    .display_with(|campaign| display::list(&campaign.required_fields)),
    CampaignKey::seconds(
        "wrap_s",
        "30",
        0..=3_600,
        "wrap-up time, unless set on the agent",
        |campaign| &mut campaign.wrap_ms,
    ).since(1),
    CampaignKey::bound(
        "consent",
        "\"Agreed to on the order form, box 3\"",
        "consent basis for the calls, stored with each task as proof",
        |campaign| bind::parsed(&mut campaign.consent, |text| bounded_line(text, TASK_TEXT_BYTES / 4)),
    ).since(1),
    CampaignKey::bound(
        "from",
        "\"2026-09-01\"",
        "start date (YYYY-MM-DD)",
        |campaign| bind::resolved(&mut campaign.from, |reader, text| reader.parse_date(&text)),
    ).since(1),
    CampaignKey::text(
        "until",
        "\"2036-10-31\"",
        "end date, inclusive (YYYY-MM-DD)",
        |reader, campaign, text| {
            campaign.until = Some(reader.parse_date(&text)?.plus(DAY_MS));
            Ok(())
        },
    ).since(1)
    .display_with(|campaign| display::optional(campaign.until)),
];

/// Parses an outcome action: `done`, `dnc` or `retry in N units`.
fn parse_retry(text: &Located<String>) -> Result<Retry, OperatorError> {
    let parse_delay = || {
        let (count, unit) = text.value.strip_prefix("retry in ")?.split_once(' ')?;
        let unit = unit.strip_suffix('s').unwrap_or(unit);
        let (_, ms) = UNITS.iter().find(|(name, _)| *name == unit)?;
        let count = count.parse::<u64>().ok()?;
        let after_ms = count.checked_mul(*ms)?;
        (60_000..=366 * DAY_MS).contains(&after_ms).then_some(Retry::After(after_ms))
    };
    match text.value.as_str() {
        "done" => Ok(Retry::Done),
        "dnc" => Ok(Retry::Never),
        _ => parse_delay().ok_or_else(|| {
            let next = "use \"done\", \"dnc\" or a delay of up to a year, such as \"retry in 2 days\"";
            invalid_value(text, "a valid outcome action", next)
        }),
    }
}

/// Parses one entry of `redial`. `dnc` is not allowed, since a network response is not an opt-out.
fn parse_redial_rule(result: &Located<String>, action: &Located<String>) -> Result<(DialResult, Retry), OperatorError> {
    let is_unanswered = |result: &DialResult| *result != DialResult::Answered;
    let dial_result = DialResult::from_name(&result.value).filter(is_unanswered).ok_or_else(|| {
        let names: Vec<&str> = DialResult::ALL.into_iter().filter(is_unanswered).map(DialResult::as_str).collect();
        let next = format!("use {}; outcomes belong in `retry`", names.join(", "));
        invalid_value(result, "a dial result that can be redialled", &next)
    })?;
    let rule = parse_retry(action).ok().filter(|rule| *rule != Retry::Never).ok_or_else(|| {
        let next = "use \"done\" or a delay of up to a year, such as \"retry in 15 minutes\"";
        invalid_value(action, "a valid redial action", next)
    })?;
    Ok((dial_result, rule))
}

fn format_retry(retry: Retry) -> String {
    let Retry::After(after_ms) = retry else {
        let keyword = if retry == Retry::Done { "done" } else { "dnc" };
        return keyword.to_owned();
    };
    let mut units = UNITS.iter().rev();
    let unit = units.find(|(_, ms)| after_ms.is_multiple_of(*ms));
    let (name, ms) = unit.copied().unwrap_or(("ms", 1));
    format!("retry in {} {name}s", after_ms / ms)
}

impl SiteReader<'_> {
    pub(super) fn campaign(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = self.read_keys(tables::CAMPAIGN, &mut section)?;
        super::campaign_limits::apply_supervisor_limits(&mut spec, &mut section)?;
        self.check_campaign_content(&mut spec, &section)?;
        self.finalise_dialer(&mut spec, &section)?;
        let name = read_name(&mut section, "name")?;
        if spec.title.is_empty() {
            spec.title.clone_from(&name.value);
        }
        if let (Some(from), Some(until)) = (spec.from, spec.until)
            && until <= from
        {
            let what = format!("campaign {} ends before it starts", name.value);
            let location = section.location_of("until");
            let next = "set `until` to a later date";
            return Err(value_error(what, next, location));
        }
        let campaigns = &mut self.parsed.site.records.campaigns;
        check_limit(campaigns.len(), limits::CAMPAIGNS_MAX, "campaigns", &name.location)?;
        spec.position = u32::try_from(campaigns.len()).unwrap_or(u32::MAX);
        insert_unique(campaigns, "campaign", &name, spec)
    }

    /// Checks that `name` is a known outcome or outcome group.
    pub(super) fn check_outcome_or_group(
        &self,
        campaign: &CampaignSpec,
        name: &Located<String>,
    ) -> Result<(), OperatorError> {
        let site = &self.parsed.site;
        let outcomes = site.outcomes_for(site.client_of_campaign(campaign));
        let known = outcomes.flat_map(|outcome| {
            let ends = outcome.match_indices('/').map(|(end, _)| end);
            let ends = ends.chain([outcome.len()]);
            ends.filter_map(move |end| outcome.get(..end))
        });
        let known: Vec<&str> = known.collect();
        check_reference("outcome", &name.value, &name.location, known.into_iter())
    }

    /// Parses a date as midnight in the site's time zone.
    fn parse_date(&self, text: &Located<String>) -> Result<TimeMs, OperatorError> {
        let zone = TimeZone::get(&self.parsed.site.timezone).unwrap_or(TimeZone::UTC);
        let is_date = text.value.len() == "2026-09-01".len();
        let day = strowger_analytics::statistics::parse_time(&text.value, &zone).filter(|_| is_date);
        day.ok_or_else(|| invalid_value(text, "a valid date", "use YYYY-MM-DD, such as \"2026-09-01\""))
    }
}

/// One human-readable summary line per campaign.
pub(super) fn describe(site: &Site) -> Vec<String> {
    let campaigns = site.records.campaigns.iter();
    let lines = campaigns.map(|(name, spec)| {
        let agents = match (&spec.queue, spec.agents.is_empty()) {
            (Some(queue), true) => format!("agents of {queue}"),
            (Some(queue), false) => format!("agents of {queue}, {}", display::list(&spec.agents)),
            (None, false) => display::list(&spec.agents),
            (None, true) => "all agents".to_owned(),
        };
        let targets = match &spec.when {
            Some(rule) => format!("customers matching {rule}"),
            None => "its call list".to_owned(),
        };
        let flow = spec.content.creative.flow.as_ref().map(|flow| format!("flow:{flow}"));
        if let Some(source) = flow.or(spec.content.account.as_ref().map(ToString::to_string)) {
            return format!("{name}: {source} contacts {targets} during business hours {}", spec.hours);
        }
        format!("{name}: {agents} dial {targets} during business hours {}", spec.hours)
    });
    lines.collect()
}

/// Warnings about missing campaign settings, such as the consent basis.
pub(super) fn missing_setting_warnings(site: &Site) -> Vec<String> {
    let campaigns = site.records.campaigns.iter();
    let without_consent = campaigns.filter(|(_, spec)| spec.consent.is_empty());
    let lines = without_consent
        .map(|(name, _)| format!("campaign {name} has no `consent`: its tasks carry no proof of consent"));
    lines.chain(super::dialer::warnings(site)).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::super::read;
    use super::*;

    const SITE: &str = "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n\
        [tenant]\nname = \"t\"\ndomain = \"t.example\"\n\
        [[hours]]\nname = \"office\"\nmon = \"09:00-17:00\"\n\
        [[outcome]]\nname = \"later/spring\"\n[[campaign]]\nname = \"check\"\nhours = \"office\"\n";

    fn campaign(keys: &str) -> Result<CampaignSpec, String> {
        let parsed = read("site.toml", &format!("{SITE}{keys}"), &BTreeMap::new());
        let site = parsed.map_err(|errors| errors.to_string())?.site;
        Ok(site.campaign(&"check".into()).cloned().unwrap_or_default())
    }

    #[test]
    fn variant_cannot_use_another_clients_script() {
        let keys = r#"variants = [{name = "a"}, {name = "b", script = "pitch"}]
[[client]]
name = "acme"
[[script]]
name = "pitch"
client = "acme"
steps = [{id = "start", say = "Hello"}]
"#;
        let error = campaign(keys).expect_err("a foreign script");
        assert!(error.contains("campaign check uses it"), "{error}");
    }

    #[test]
    fn caller_id_pool_takes_only_the_sites_own_numbers() {
        let own = "[[queue]]\nname = \"main\"\n[[number]]\nnumber = \"+4930123450\"\ntarget = \"queue:main\"\n";
        let pool = |keys: &str| campaign(&format!("{keys}\n{own}")).map(|spec| spec.caller_ids);
        let parsed = pool("caller_ids = [\"+49 30 123450\"]\ncalls_per_caller_id = 80").expect("valid");
        assert_eq!((parsed.numbers.len(), parsed.calls_per_day), (1, Some(80)));
        for (keys, error) in
            [("caller_ids = [\"+4930123459\"]", "unknown number"), ("calls_per_caller_id = 8", "caller_ids")]
        {
            assert!(pool(keys).is_err_and(|text| text.contains(error)), "{keys}");
        }
    }

    #[test]
    fn parses_campaign_rules() {
        let keys = "when = 'last_purchase < today - 2 years'\nrepeat_days = 365\n\
            retry = {later = \"again in 2 days\", \"later/spring\" = \"never\"}\n\
            abroad = {\"+1\" = \"office\"}\nfrom = \"2026-09-01\"\nuntil = \"2026-09-01\"\n";
        let spec = campaign(keys).expect("valid");
        assert_eq!(spec.title, "check");
        assert_eq!(spec.retry_after("later/spring"), Some(Retry::Never));
        assert_eq!(spec.retry_after("later/autumn"), Some(Retry::After(2 * DAY_MS)));
        assert_eq!(spec.until, spec.from.map(|from| from.plus(DAY_MS)));
        assert_eq!(spec.repeat_ms, Some(365 * DAY_MS));
        assert!(spec.when.is_some() && spec.abroad.contains_key("+1"));
        assert_eq!(format_retry(Retry::After(2 * DAY_MS)), "retry in 2 days");
    }

    #[test]
    fn explicit_pause_overrides_default_redial_delays() {
        for (keys, minutes) in
            [("", 15), ("pause_s = 14400", 240), ("pause_s = 60\nredial = {busy = \"again in 5 minutes\"}", 5)]
        {
            let spec = campaign(keys).expect("valid");
            assert_eq!(spec.redial_after(DialResult::Busy), Retry::After(minutes * 60_000));
            assert_eq!(spec.redial_after(DialResult::InvalidNumber), Retry::Done);
        }
    }

    #[test]
    fn campaign_errors_report_location_and_hint() {
        for (keys, expected) in [
            ("when = 'last_purchas < today'", "last_purchas"),
            ("when = 'last_purchase <'", "character"),
            ("retry = {sooner = \"done\"}", "unknown outcome"),
            ("retry = {later = \"tomorrow\"}", "retry in 2 days"),
            ("abroad = {1 = \"office\"}", "valid number prefix"),
            ("from = \"2026-09-02\"\nuntil = \"2026-09-01\"", "ends before"),
            ("pace = \"power\"", "predictive"),
            ("pace = \"predictive\"", "needs a queue"),
            ("repeat_days = 30", "when"),
            ("redial = {answered = \"done\"}", "busy, no_answer, machine"),
            ("redial = {busy = \"never\"}", "valid redial action"),
        ] {
            let error = campaign(keys).expect_err(keys);
            assert!(error.contains(expected) && error.contains("site.toml:"), "{error}");
        }
    }
}
