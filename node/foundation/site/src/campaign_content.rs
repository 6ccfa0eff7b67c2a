//! The `[[campaign]]` keys for agentless campaigns, surveys, AMD and A/B tests.

mod check;

use strowger_model::conversation::Medium;
use strowger_model::ids::AccountId;
use strowger_model::ivr::flow::lookup::CALLER;
use strowger_model::outbound::personalisation::BUILT_IN;
use strowger_model::site::{CampaignSpec, VariantSpec};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::call_limits::{format_amount, parse_money};
use super::keys::{SiteKey, read_into};
use super::naming::{validate_name, value_error};
use super::read::{SiteReader, bounded_line, check_reference, duplicate, invalid_value, read_name, too_many};
use super::{bind, display};

type CampaignKey = SiteKey<CampaignSpec>;
type VariantKey = SiteKey<VariantSpec>;

/// Maximum number of fields, questions or conversion goals, which are stored with each task.
const LIST_MAX: usize = 20;
/// Maximum number of quota cells, whose counters are stored in the campaign's row.
const QUOTAS_MAX: usize = 100;
/// Maximum length of a message template, in characters.
const TEXT_MAX: usize = 10_000;
/// Maximum length of a subject, offer or opt-out notice, in characters.
const LINE_MAX: usize = 200;

pub(super) const CONTENT: &[CampaignKey] = &[
    CampaignKey::bound("flow", "\"notice\"", "IVR flow that handles answered calls instead of an agent", |spec| {
        bind::flow(&mut spec.content.creative.flow)
    })
    .since(2),
    CampaignKey::bound("sms", "\"main\"", "`[[sms]]` account that sends `text`", |spec| {
        bind::resolved(&mut spec.content.account, |reader, text| reader.sending_account(Medium::Sms, &text))
    })
    .since(2)
    .requires("text")
    .display_with(|spec| account_name(spec, Medium::Sms)),
    CampaignKey::bound("email", "\"support\"", "`[[email]]` account that sends `subject` and `text`", |spec| {
        bind::resolved(&mut spec.content.account, |reader, text| reader.sending_account(Medium::Email, &text))
    })
    .since(2)
    .requires("subject")
    .display_with(|spec| account_name(spec, Medium::Email)),
    CampaignKey::bound("text", "\"Hello {name}\"", "message template", |spec| {
        bind::parsed(&mut spec.content.creative.text, parse_template)
    })
    .since(2)
    .display_with(|spec| quoted(spec.content.creative.text.as_deref())),
    CampaignKey::bound("subject", "\"Your order\"", "e-mail subject template", |spec| {
        bind::parsed(&mut spec.content.creative.subject, |text| bounded_line(text, LINE_MAX))
    })
    .since(2)
    .requires("text"),
    CampaignKey::bound("footer", "\"Text STOP to end\"", "opt-out notice that ends each message", |spec| {
        bind::parsed(&mut spec.content.footer, |text| bounded_line(text, LINE_MAX))
    })
    .since(2)
    .requires("text"),
    CampaignKey::bound(
        "message_cost",
        "\"0.08\"",
        "cost of a message, counted against the client's spending limits",
        |spec| bind::parsed(&mut spec.content.message_cost, |text| parse_money(&text)),
    )
    .since(2)
    .requires("text")
    .display_with(|spec| display::optional(spec.content.message_cost.map(format_amount))),
    CampaignKey::number("lines", "10", 1..=1_000, "maximum concurrent IVR calls", |spec| &mut spec.content.lines)
        .since(2)
        .requires("flow"),
    CampaignKey::number(
        "per_minute",
        "60",
        1..=1_200,
        "maximum agentless calls or messages started per minute",
        |spec| &mut spec.content.per_minute,
    )
    .since(2),
    CampaignKey::texts(
        "fields",
        "[\"doctor\"]",
        "lead columns or customer fields that become variables of flows and messages; agents see these columns first",
        |_, spec, texts| {
            spec.content.fields = parse_variables(texts)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| display::list(&spec.content.fields)),
    CampaignKey::seconds(
        "remind_s",
        "86400",
        60..=2_592_000,
        "how long before its `appointment` a reminder is due",
        |spec| &mut spec.content.remind_ms,
    )
    .since(2),
    CampaignKey::texts(
        "questions",
        "[\"age\", \"score\"]",
        "flow variables stored as answers; the last one completes a response",
        |_, spec, texts| {
            spec.content.questions = parse_variables(texts)?;
            Ok(())
        },
    )
    .since(2)
    .requires("flow")
    .display_with(|spec| display::list(&spec.content.questions)),
    CampaignKey::number(
        "quota",
        "400",
        1..=1_000_000,
        "response quota; dialling stops after this many complete responses",
        |spec| &mut spec.content.quota,
    )
    .since(2)
    .requires("questions"),
    CampaignKey::custom(
        "quotas",
        "{\"age=1\" = 100}",
        "maximum complete responses per answer or field value",
        |_, spec, section| {
            let cells = section.levels("quotas", 0..=1_000_000)?;
            check_entry_count(cells.iter().map(|(cell, _)| cell), QUOTAS_MAX)?;
            for (cell, quota) in cells {
                check::check_variable_value(&cell, spec.content.questions.iter().chain(&spec.content.fields))?;
                spec.content.quotas.insert(cell.value, quota);
            }
            Ok(())
        },
    )
    .since(2)
    .requires("questions")
    .display_with(|spec| display::list(spec.content.quotas.iter().map(|(cell, quota)| format!("{cell}: {quota}")))),
    CampaignKey::bound(
        "quota_flow",
        "\"thanks\"",
        "flow for respondents over quota; without it, the call ends",
        |spec| bind::flow(&mut spec.content.quota_flow),
    )
    .since(2),
    CampaignKey::flag("amd", "true", "answering-machine detection, in predictive and IVR campaigns", |spec| {
        &mut spec.content.amd
    })
    .since(2),
    CampaignKey::bound(
        "amd_flow",
        "\"message\"",
        "flow played after a machine's beep; without it, the task is retried",
        |spec| bind::flow(&mut spec.content.amd_flow),
    )
    .since(2),
    CampaignKey::custom(
        "variants",
        "[{name = \"a\"}, {name = \"b\", offer = \"10% off\"}]",
        "two to four arms of an A/B test; the first is the control",
        |reader, spec, section| {
            spec.content.variants = reader.campaign_variants(section)?;
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| display::list(spec.content.variants.iter().map(variant_summary))),
    CampaignKey::texts(
        "conversion",
        "[\"sale\"]",
        "outcomes, outcome groups or `question=answer` pairs that count as a conversion",
        |reader, spec, texts| {
            check_entry_count(texts.iter(), LIST_MAX)?;
            for goal in texts {
                if goal.value.contains('=') {
                    check::check_variable_value(&goal, spec.content.questions.iter())?;
                } else {
                    reader.check_outcome_or_group(spec, &goal)?;
                }
                spec.content.conversion.push(goal.value);
            }
            Ok(())
        },
    )
    .since(2)
    .display_with(|spec| display::list(&spec.content.conversion)),
];

pub(super) const VARIANT: &[VariantKey] = &[
    VariantKey::manual("name", "\"b\"", "variant name, used in statistics").since(2).required(),
    VariantKey::number("weight", "1", 1..=100, "relative share of the call list", |spec| &mut spec.weight).since(2),
    VariantKey::bound("script", "\"order\"", "agent script", |spec| bind::agent_script(&mut spec.script)).since(2),
    VariantKey::bound("offer", "\"10% off\"", "offer shown to the agent, or `{offer}` in a flow or message", |spec| {
        bind::parsed(&mut spec.offer, |text| bounded_line(text, LINE_MAX))
    })
    .since(2),
    VariantKey::bound("flow", "\"notice\"", "IVR flow", |spec| bind::flow(&mut spec.creative.flow)).since(2),
    VariantKey::bound("text", "\"Hi {name}\"", "message template", |spec| {
        bind::parsed(&mut spec.creative.text, parse_template)
    })
    .since(2)
    .display_with(|spec| quoted(spec.creative.text.as_deref())),
    VariantKey::bound("subject", "\"Last chance\"", "e-mail subject template", |spec| {
        bind::parsed(&mut spec.creative.subject, |text| bounded_line(text, LINE_MAX))
    })
    .since(2),
];

pub(super) fn default_variant() -> VariantSpec {
    VariantSpec { weight: 1, ..VariantSpec::default() }
}

impl SiteReader<'_> {
    pub(super) fn sending_account(&self, medium: Medium, name: &Located<String>) -> Result<AccountId, OperatorError> {
        let known = self.parsed.site.accounts.keys().filter(|id| id.medium() == medium);
        check_reference(medium.as_str(), &name.value, &name.location, known.map(AccountId::name))?;
        Ok(AccountId::new(medium, &name.value))
    }

    fn campaign_variants(&mut self, section: &mut Section<'_, '_>) -> Result<Vec<VariantSpec>, OperatorError> {
        let mut variants: Vec<VariantSpec> = Vec::new();
        for mut entry in section.sections("variants")? {
            let mut variant = default_variant();
            read_into(&[VARIANT], self, &mut entry, &mut variant)?;
            let name = read_name(&mut entry, "name")?;
            if variants.iter().any(|other| other.name == name.value) {
                return Err(duplicate("variant", &name));
            }
            variants.push(VariantSpec { name: name.value, ..variant });
        }
        Ok(variants)
    }
}

fn check_entry_count<'t>(
    mut entries: impl Iterator<Item = &'t Located<String>>,
    max: usize,
) -> Result<(), OperatorError> {
    entries.nth(max).map_or(Ok(()), |excess| Err(too_many("entries", max, &excess.location)))
}

fn parse_variables(texts: Vec<Located<String>>) -> Result<Vec<String>, OperatorError> {
    const LIST_COLUMNS: [&str; 10] =
        ["number", "customer", "id", "due", "agent", "why", "status", "do_not_call", "country_code", "area_code"];
    check_entry_count(texts.iter(), LIST_MAX)?;
    let mut names = Vec::new();
    for text in texts {
        validate_name(&text)?;
        let name = text.value.as_str();
        if BUILT_IN.contains(&name) || LIST_COLUMNS.contains(&name) || name == CALLER || name.starts_with('_') {
            return Err(invalid_value(
                &text,
                "available as a variable name",
                "it is built in or private; remove or rename it",
            ));
        }
        if names.contains(&text.value) {
            return Err(duplicate("variable", &text));
        }
        names.push(text.value);
    }
    Ok(names)
}

fn parse_template(text: Located<String>) -> Result<String, OperatorError> {
    let body = text.value.trim().replace("\r\n", "\n");
    if !(1..=TEXT_MAX).contains(&body.chars().count()) || body.contains(|c: char| c.is_control() && !"\n\t".contains(c))
    {
        let next = format!("use 1 to {TEXT_MAX} printable characters");
        return Err(value_error("invalid message `text`", next, text.location));
    }
    Ok(body)
}

fn quoted(text: Option<&str>) -> String {
    display::optional(text.map(|text| format!("{text:?}")))
}

fn account_name(spec: &CampaignSpec, medium: Medium) -> String {
    display::optional(spec.content.account.as_ref().filter(|id| id.medium() == medium).map(AccountId::name))
}

fn variant_summary(variant: &VariantSpec) -> String {
    let keys = VARIANT.iter().filter_map(|key| {
        Some(format!(" {}={}", key.name, key.format_value(variant).filter(|value| value != "none")?))
    });
    variant.name.clone() + &keys.collect::<String>()
}
