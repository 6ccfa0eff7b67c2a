//! The recording rule that applies to a call.

use strowger_model::call::{CallRow, Cause, ForwardInfo, LegRow};
use strowger_model::pbx::transfer::TransferProgress;
use strowger_model::site::{RecordRule, Site};

use crate::State;

impl State {
    /// The current recording rule of a call. `never` overrides `always`, which overrides `on-demand`.
    pub fn recording_policy(&self, call: &CallRow) -> Option<RecordRule> {
        if self.exceeds_storage_quota(call) {
            return None;
        }
        let site = self.site(&call.tenant)?;
        let agents = call.connected_legs().filter_map(|leg| self.agent_of_leg(call, leg));
        let agents = agents.filter_map(|agent| site.agents.get(&agent)?.record);
        let legs = call.connected_legs().filter_map(|leg| self.leg_rule(site, call, leg));
        let rule = agents.chain(legs).chain(self.recording_rule_without_agents(call)).max()?;
        // Checked last, because it scans all agents of the site.
        let has_unrecorded_agent = || call.connected_legs().any(|leg| self.is_unrecorded_agent_extension(call, leg));
        let is_never = rule == RecordRule::Never || has_unrecorded_agent();
        Some(if is_never { RecordRule::Never } else { rule })
    }

    /// The strictest rule of a leg's extension, of those that forwarded the call to it, and of its route or ring group.
    fn leg_rule(&self, site: &Site, call: &CallRow, leg: &LegRow) -> Option<RecordRule> {
        let forwarders = leg.forwarded.iter().flat_map(ForwardInfo::forwarders);
        let extensions = forwarders.map(|forwarder| forwarder.by).chain(self.party_at(call, leg).extension);
        extensions.filter_map(|extension| site.extensions.get(&extension)?.record).chain(leg.record).max()
    }

    pub fn recording_rule_without_agents(&self, call: &CallRow) -> Option<RecordRule> {
        let site = self.site(&call.tenant)?;
        if let Some(room) = &call.recording.room {
            return site.room(&room.name).and_then(|spec| spec.record).or(Some(RecordRule::Never));
        }
        let queues = call.attribution().inbound_queues();
        let mut queues = queues.map(|queue| site.queues.get(queue)?.record);
        let numbers = number_rule(site, call);
        if !self.has_level(2) {
            return numbers.max(queues.next().flatten());
        }
        // If the latest queue has no rule, the rule of the previous queue still applies.
        let specific = numbers.max(queues.flatten().next()).max(campaign_rule(site, call));
        let client_rule = || {
            let client = self.client_in_queue(call, None)?;
            site.clients.get(&client)?.record
        };
        specific.or_else(client_rule).max(call.recording.inherited)
    }

    /// True if the leg is at the home extension of an agent who must never be recorded, and no agent is signed in
    /// there. That agent may be using the phone without signing in.
    fn is_unrecorded_agent_extension(&self, call: &CallRow, leg: &LegRow) -> bool {
        let home = self.party_at(call, leg).extension;
        if home.is_none() || self.agent_of_leg(call, leg).is_some() {
            return false;
        }
        let site = self.site(&call.tenant);
        let mut agents = site.into_iter().flat_map(|site| site.agents.values());
        agents.any(|agent| agent.record == Some(RecordRule::Never) && agent.extension == home)
    }
}

/// The strictest rule of the dialled number and of the numbers to which the call was transferred.
fn number_rule(site: &Site, call: &CallRow) -> Option<RecordRule> {
    let completed = [Cause::NORMAL, Cause::JOINED].map(TransferProgress::Finished);
    let transfers = call.transfers.iter().filter(|transfer| completed.contains(&transfer.progress));
    let dialled = transfers.map(|transfer| &transfer.to).chain([&call.to]);
    dialled.filter_map(|to| site.numbers.get(to)?.record).max()
}

/// The rule of the call's campaign, which defaults to that of the campaign's queue.
fn campaign_rule(site: &Site, call: &CallRow) -> Option<RecordRule> {
    let campaign = site.campaign(call.attribution().campaign?)?;
    campaign.record.or_else(|| site.queues.get(campaign.queue.as_ref()?)?.record)
}
