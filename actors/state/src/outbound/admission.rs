//! Admission control for campaign tasks: media CPU, lines, the outbox and the rate limit.

use strowger_model::acd::stages::callback_dial::Anchor;
use strowger_model::breaker::CallProvider;
use strowger_model::breaker::dial::{DialHold, HoldCause};
use strowger_model::command::Rejection;
use strowger_model::conversation::MessageStatus;
use strowger_model::ids::{AccountId, CampaignName, NodeId, TenantKey};
use strowger_model::limits;
use strowger_model::operations::node_alarm::{CONNECTOR_DOWN, MEDIA_CPU, MEDIA_CPU_KEY, NodeAlarm};
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::site::{CampaignSpec, ContentSpec, Site};
use strowger_model::time::TimeMs;

use crate::State;

const OVERLOADED: &str = "no node has media CPU to spare (SW0725)";
const FAILING_BACK: &str = "the service address is failing back to its preferred zone";

impl State {
    /// The service address and node for a new campaign call. Campaign calls can wait, so a node with a media CPU alarm
    /// gets none.
    pub fn campaign_source_address(&self) -> Option<Anchor> {
        self.pick_source_address_where(|node| !self.is_media_overloaded(node))
    }

    fn is_media_overloaded(&self, node: NodeId) -> bool {
        let mut alarms = self.nodes.get(&node).into_iter().flat_map(|row| &row.alarms);
        self.has_level(2) && alarms.any(|alarm| alarm.code == MEDIA_CPU && alarm.key == MEDIA_CPU_KEY)
    }

    /// True while only media load keeps campaign calls from starting.
    pub fn lacks_media_cpu(&self) -> bool {
        self.nodes.keys().any(|node| self.is_media_overloaded(*node))
            && self.campaign_source_address().is_none()
            && self.pick_source_address().is_some()
    }

    /// Why campaign calls are currently paused cluster-wide.
    fn dialer_pause(&self) -> Option<&'static str> {
        if self.meta.failbacks.pauses_dialer() {
            return Some(FAILING_BACK);
        }
        self.lacks_media_cpu().then_some(OVERLOADED)
    }

    /// Refuses a campaign call while the dialer is paused.
    pub fn admit_campaign_call(&self) -> Result<(), Rejection> {
        self.dialer_pause().map_or(Ok(()), |reason| Err(Rejection::Conflict(reason.to_owned())))
    }

    /// True if this is an agentless campaign that may start a task at `now`.
    pub fn has_agentless_capacity(&self, site: &Site, name: &CampaignName, now: TimeMs) -> bool {
        let spec = site.campaign(name).filter(|spec| spec.content.is_agentless());
        let row = self.campaigns.get(&(site.tenant.clone(), name.clone()));
        spec.zip(row).is_some_and(|(spec, row)| {
            row.counts.remaining() > row.counts.dialling
                && row.counts.dialling < u64::from(spec.content.lines)
                && row.throttle.next_at <= now
                && row.hold.as_ref().is_none_or(|hold| hold.until <= now)
                && self.bot_hold(site, &spec.content).is_none()
                && self.bottleneck(&spec.content, row).is_none()
                && self.is_campaign_active(site, name, spec)
        })
    }

    /// The earliest time at which to request a campaign's next call again.
    pub fn campaign_held_until(&self, key: &TenantKey<CampaignName>) -> TimeMs {
        let hold = self.campaigns.get(key).and_then(|row| row.hold.as_ref());
        hold.map(|hold| hold.until).unwrap_or_default()
    }

    /// The trunk or bot that a voice campaign is waiting for. An outage of all its trunks is reported even if no call
    /// is requested.
    fn campaign_hold(&self, site: &Site, row: &CampaignRow) -> Option<DialHold> {
        let spec = site.campaign(&row.name).filter(|spec| spec.content.account.is_none())?;
        let mut routed = site.routes.iter().flat_map(|route| &route.trunks);
        let outage = routed.find_map(|entry| {
            let open = self.trunk_outage(&(site.tenant.clone(), entry.value.clone()))?;
            let is_needed =
                spec.trunk.as_ref().map_or_else(|| !self.has_healthy_route(site), |only| *only == entry.value);
            is_needed.then(|| DialHold {
                provider: CallProvider::Trunk(entry.value.clone()),
                cause: HoldCause::Open(open.reason.clone()),
                until: open.probe_at,
            })
        });
        let recent = row.hold.clone().filter(|hold| self.meta.now.since(hold.until) < limits::PROBE_TIMEOUT_MS);
        self.bot_hold(site, &spec.content).or(outage).or(recent)
    }

    /// Describes what is blocking a campaign's tasks, other than its own settings or a lack of agents.
    pub fn campaign_blocked_by(&self, site: &Site, name: &CampaignName) -> Option<String> {
        let row = self.campaigns.get(&(site.tenant.clone(), name.clone()))?;
        let content = &site.campaign(name)?.content;
        if let Some(hold) = self.campaign_hold(site, row) {
            return Some(hold.to_string());
        }
        if let Some(alarm) = content.account.as_ref().and_then(|id| self.outbox_alarm(id)) {
            return Some(format!("{} ({CONNECTOR_DOWN})", alarm.what));
        }
        if self.are_caller_ids_capped(site, site.campaign(name)?) {
            return Some(super::CALLER_IDS_CAPPED.to_owned());
        }
        let refused = row.throttle.blocked.as_deref().filter(|_| content.is_agentless());
        self.bottleneck(content, row).or(refused).map(str::to_owned)
    }

    pub(super) fn are_caller_ids_capped(&self, site: &Site, spec: &CampaignSpec) -> bool {
        let (pool, today) = (&spec.caller_ids, || site.tariff.periods(self.meta.now).day);
        let calls_today = |number| self.calls_with_caller_id(&site.tenant, number, today());
        pool.numbers.first().is_some_and(|any| pool.select(*any, calls_today).is_none())
    }

    /// The alarm of an account that cannot send. Its key is the account and the protocol.
    fn outbox_alarm(&self, account: &AccountId) -> Option<&NodeAlarm> {
        let nodes = self.nodes.values().filter(|node| node.up);
        nodes.flat_map(|node| &node.alarms).find(|alarm| {
            let protocol = alarm.key.strip_prefix(account.as_str()).unwrap_or_default();
            alarm.code == CONNECTOR_DOWN && protocol.starts_with(' ') && protocol != " IMAP"
        })
    }

    fn bottleneck(&self, content: &ContentSpec, row: &CampaignRow) -> Option<&'static str> {
        if self.meta.clock.is_unconfirmed() {
            return Some("the date is unconfirmed (SW0450)");
        }
        let Some(account) = &content.account else {
            return self.dialer_pause();
        };
        let queued = row.responses.messages.get(MessageStatus::Queued.as_str()).unwrap_or(&0);
        // An erased message leaves the outbox without a final status, so the campaign's counts can be too high. Cap
        // them at the outbox size.
        let outbox = self.accounts.get(&(row.tenant.clone(), account.clone()))?.outbox;
        let deferred = row.responses.deferred;
        if outbox.min(deferred) >= limits::CAMPAIGN_DEFERRED {
            return Some("too many messages are deferred; see `strowger job list`");
        }
        (outbox.min(queued.saturating_sub(deferred)) >= limits::CAMPAIGN_BACKLOG || outbox >= limits::OUTBOX_MESSAGES)
            .then_some("the account has not sent the previous messages yet")
    }
}
