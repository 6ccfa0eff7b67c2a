//! Campaign limits that only an administrator can raise.
//!
//! A supervisor's lower value is stored separately, in `supervisor_limits`, so that the administrator's value is
//! preserved.

use strowger_model::limits::ATTEMPTS_PER_WEEK_MAX;
use strowger_model::site::CampaignSpec;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use crate::read::invalid_value;

pub(crate) const SUPERVISOR_LIMITS_KEY: &str = "supervisor_limits";

pub(crate) struct CampaignLimit {
    pub(crate) key: &'static str,
    /// Returns the limit; `None` means unlimited.
    get: fn(&CampaignSpec) -> Option<u32>,
    set: fn(&mut CampaignSpec, u32),
}

#[rustfmt::skip]
pub(crate) static LIMITS: [CampaignLimit; 6] = [
    CampaignLimit { key: "abandon_max_percent", get: |spec| Some(spec.dialer.abandon_max_percent), set: |spec, n| spec.dialer.abandon_max_percent = n },
    CampaignLimit { key: "calls_per_customer", get: |spec| Some(spec.calls_per_customer), set: |spec, n| spec.calls_per_customer = n },
    CampaignLimit { key: "attempts_per_week", get: |spec| spec.attempts_per_week, set: |spec, n| spec.attempts_per_week = Some(n) },
    CampaignLimit { key: "calls_per_day", get: |spec| spec.calls_per_day, set: |spec, n| spec.calls_per_day = Some(n) },
    CampaignLimit { key: "lines", get: |spec| Some(spec.content.lines), set: |spec, n| spec.content.lines = n },
    CampaignLimit { key: "per_minute", get: |spec| Some(spec.content.per_minute), set: |spec, n| spec.content.per_minute = n },
];

impl CampaignLimit {
    pub(crate) fn find(key: &str) -> Option<&'static Self> {
        LIMITS.iter().find(|limit| limit.key == key)
    }

    /// The limit that applies when the key is unset; `u64::MAX` means unlimited.
    pub(crate) fn default_value(&self) -> u64 {
        (self.get)(&CampaignSpec::default()).map_or(u64::MAX, u64::from)
    }

    /// Whether the limit applies to this kind of campaign.
    pub(crate) fn applies(&self, has_flow: bool, is_messaging: bool) -> bool {
        match self.key {
            "abandon_max_percent" => !has_flow && !is_messaging,
            "lines" => has_flow,
            "per_minute" => has_flow || is_messaging,
            _ => true,
        }
    }
}

/// Lowers a campaign's limits to its `supervisor_limits`.
pub(crate) fn apply_supervisor_limits(
    spec: &mut CampaignSpec,
    section: &mut Section<'_, '_>,
) -> Result<(), OperatorError> {
    let (has_flow, is_messaging) = (spec.content.creative.flow.is_some(), spec.content.account.is_some());
    for (key, value) in section.levels(SUPERVISOR_LIMITS_KEY, 1..=1_000_000)? {
        let applicable = LIMITS.iter().filter(|limit| limit.applies(has_flow, is_messaging));
        let Some(limit) = applicable.clone().find(|limit| limit.key == key.value) else {
            let keys: Vec<&str> = applicable.map(|limit| limit.key).collect();
            return Err(invalid_value(
                &key,
                "a valid limit for this campaign type",
                &format!("use {}", keys.join(", ")),
            ));
        };
        if limit.key == "attempts_per_week" && value > ATTEMPTS_PER_WEEK_MAX {
            return Err(invalid_value(&key, "within the allowed range", &format!("use 1 to {ATTEMPTS_PER_WEEK_MAX}")));
        }
        let value = u32::try_from(value).unwrap_or(u32::MAX);
        let lowest = (limit.get)(spec).map_or(value, |current| current.min(value));
        (limit.set)(spec, lowest);
    }
    Ok(())
}
