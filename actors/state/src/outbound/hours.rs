//! Campaign calling hours, overall and per number.

use strowger_model::ids::CampaignName;
use strowger_model::limits;
use strowger_model::number::E164;
use strowger_model::outbound::calling_hours::{is_open_anywhere, next_closing_in, next_opening_in};
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::site::{CampaignSpec, Site};
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// True while a campaign is under its daily cap, and some of its calling hours are open.
    pub fn is_campaign_active(&self, site: &Site, name: &CampaignName, spec: &CampaignSpec) -> bool {
        let now = self.meta.now;
        let row = self.campaigns.get(&(site.tenant.clone(), name.clone()));
        let today = site.tariff.periods(now).day;
        let calls = row.map_or(0, |row| row.calls_on(today));
        let mut hours = spec.all_hours();
        spec.is_valid_at(now)
            && !self.meta.clock.is_unconfirmed()
            && !row.is_some_and(|row| row.is_paused || row.responses.is_quota_met(&spec.content))
            && spec.calls_per_day.is_none_or(|max| calls < max)
            && (hours.any(|hours| self.is_open(&site.tenant, hours))
                || self.local_hours(site, spec).is_some_and(|hours| is_open_anywhere(hours, now)))
    }

    /// When to retry a lead that is outside the calling hours of its number or its own `zones`; `None` if it may be called now.
    pub fn calling_hours_open_at(
        &self,
        site: &Site,
        spec: &CampaignSpec,
        number: E164,
        zones: &[String],
    ) -> Option<TimeMs> {
        let now = self.meta.now;
        let zone_opens_at = local_schedule(site, spec).and_then(|hours| next_opening_in(hours, zones, now));
        self.number_opens_at(site, spec, number).max(zone_opens_at.filter(|opens| *opens > now))
    }

    fn number_opens_at(&self, site: &Site, spec: &CampaignSpec, number: E164) -> Option<TimeMs> {
        let now = self.meta.now;
        if let Some(hours) = self.local_hours(site, spec)
            && spec.international_hours(number).is_none()
            && let Some(opens) = site.records.callee_zones.next_opening(hours, number, now)
        {
            return (opens > now).then_some(opens);
        }
        let hours = spec.hours_of(number);
        if self.is_open(&site.tenant, hours) {
            return None;
        }
        let row = self.hours.get(&(site.tenant.clone(), hours.clone()));
        let opens = row.and_then(|row| row.next_change(now));
        Some(opens.unwrap_or(now.plus(limits::TASK_RETRY_MS)))
    }

    /// When a lead's calling hours close or the campaign ends, or `limit` if that is sooner.
    pub fn calling_hours_close_at(
        &self,
        site: &Site,
        spec: &CampaignSpec,
        number: E164,
        zones: &[String],
        limit: TimeMs,
    ) -> TimeMs {
        let (now, limit) = (self.meta.now, spec.until.map_or(limit, |end| end.min(limit)));
        let limit =
            local_schedule(site, spec).and_then(|hours| next_closing_in(hours, zones, now, limit)).unwrap_or(limit);
        if let Some(hours) = self.local_hours(site, spec)
            && spec.international_hours(number).is_none()
            && let Some(closes) = site.records.callee_zones.next_closing(hours, number, now, limit)
        {
            return closes;
        }
        self.hours
            .get(&(site.tenant.clone(), spec.hours_of(number).clone()))
            .filter(|row| row.is_open(now))
            .map_or(now, |row| row.next_change(now).map_or(limit, |closes| closes.min(limit)))
    }

    /// The schedule to evaluate in each callee's time zone. A manual override can close it in all zones, but cannot
    /// open it outside local hours.
    fn local_hours<'s>(&self, site: &'s Site, spec: &CampaignSpec) -> Option<&'s HoursSpec> {
        let hours = local_schedule(site, spec)?;
        let row = self.hours.get(&(site.tenant.clone(), spec.hours.clone()))?;
        row.active_override(self.meta.now).is_none_or(|manual_override| manual_override.open).then_some(hours)
    }
}

fn local_schedule<'s>(site: &'s Site, spec: &CampaignSpec) -> Option<&'s HoursSpec> {
    site.hours.get(&spec.hours).filter(|_| spec.dialer.local_hours)
}
