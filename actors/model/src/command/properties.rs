//! Properties of commands: their urgency, and the feature level they need.

use super::{Command, Observation};
use crate::levels;
use crate::ports::FEATURE_LEVEL;
use crate::site::{DialFormat, DialerSpec, DiallingMode, FlowStep, Site};

impl Command {
    /// True if the command tolerates a few milliseconds of commit delay. Nobody waits for a tick, a leg's end or
    /// partial DTMF input, recorded audio is buffered in memory, and a registering phone allows half a second for the response.
    pub fn is_deferrable(&self) -> bool {
        match self {
            Self::Tick | Self::Register(_) | Self::RecordingKeys { .. } | Self::RecordingCopies { .. } => true,
            Self::CallObserved { observations, .. } => observations.iter().all(|observation| {
                matches!(observation, Observation::LegEnded { .. } | Observation::DigitsEntered { .. })
            }),
            _ => false,
        }
    }

    /// True for one batch of an import.
    pub fn is_bulk(&self) -> bool {
        use super::CrmChange::{Import, ImportWithDnc, Task};
        matches!(self, Self::Crm { change: Import(_) | ImportWithDnc(..) | Task(super::TaskChange::Import { .. }), .. })
    }

    /// True if calls have no audio until the command commits.
    pub fn is_urgent(&self) -> bool {
        matches!(self, Self::NodeDown { .. })
    }

    /// The lowest feature level at which it may be proposed. Below that, every node rejects it as unreadable, since
    /// some may be unable to decode it.
    pub fn feature_level(&self) -> u32 {
        match levels::required_by(self) {
            level @ levels::FIRST_DERIVED.. => level,
            _ => self.sealed_level(),
        }
    }

    /// True if the command may be applied at feature level `active`. Outside an upgrade, this costs one comparison.
    pub fn is_allowed_at(&self, active: u32) -> bool {
        active >= FEATURE_LEVEL || self.feature_level() <= active
    }

    /// The level (1 or 2) that the command needs. This must match the level-2 release exactly.
    fn sealed_level(&self) -> u32 {
        match self {
            Self::SiteRollback { .. }
            | Self::AgentTemporaryAssignment { .. }
            | Self::Conversation { .. }
            | Self::RecordingArchived { .. }
            | Self::Transcript(..)
            | Self::TrainingCall(..)
            | Self::ArchivePurged(_)
            | Self::SecretSet { .. }
            | Self::UserAdd(_)
            | Self::UserChange { .. }
            | Self::Alarms { .. }
            | Self::Acknowledge(_)
            | Self::DeadLetters(_)
            | Self::Block(_)
            | Self::Review(_)
            | Self::Unblock(..)
            | Self::Shifts(_)
            | Self::WebCallback(_)
            | Self::OutageStart(_)
            | Self::OutageEnd(_)
            | Self::Target(..)
            | Self::SyntheticDay(_)
            | Self::Fax(..)
            | Self::LocalCallEnded(_)
            | Self::NodeUp { witness: true, .. } => 2,
            Self::SiteApply(apply) if apply.site.level_2_key().is_some() => 2,
            Self::Crm {
                change:
                    super::CrmChange::Task(
                        super::TaskChange::Preview { .. }
                        | super::TaskChange::Pacing(_)
                        | super::TaskChange::Agentless(_)
                        | super::TaskChange::Convert { .. }
                        | super::TaskChange::Blend { .. }
                        | super::TaskChange::ClientOptOut { .. }
                        | super::TaskChange::ClientOptIn { .. },
                    ),
                ..
            } => 2,
            Self::Crm { change: super::CrmChange::Erase(request), .. } if request.email.is_some() => 2,
            Self::CallArrived(arrived) if !arrived.data.is_empty() => 2,
            Self::Dial { request, .. } if !request.data.is_empty() => 2,
            Self::TokenCreate { spec, .. } if spec.is_client_admin || spec.is_client_agent() => 2,
            Self::Act {
                action: super::Action::SetData { .. } | super::Action::Leg { .. } | super::Action::Connect { .. },
                ..
            } => 2,
            Self::HostStatus { host, .. } if !host.pinned.is_empty() => 2,
            Self::Statement(row) if row.statement.inbound.is_some() => 2,
            Self::Authored(authored) => authored.command.sealed_level(),
            _ => 1,
        }
    }
}

impl Site {
    /// A key of this site that needs feature level 2, if it has one.
    pub fn level_2_key(&self) -> Option<&'static str> {
        if let Some(key) = self.level_2_report_key() {
            return Some(key);
        }
        if let Some(key) = self.level_2_client_key() {
            return Some(key);
        }
        if self.records.campaigns.values().any(|spec| !crate::encoding::is_default(&spec.content)) {
            return Some("an agentless campaign, `amd`, `variants` or `conversion`");
        }
        if !self.quality.scorecards.is_empty() {
            return Some("`[[scorecard]]`");
        }
        if !self.targets.is_empty() || !self.canaries.is_empty() {
            return Some("`[[target]]` or `[[canary]]`");
        }
        if self.uses_prompt_pack() {
            return Some("`language` with a prompt pack");
        }
        let mut steps = self.flows.values().flat_map(|flow| &flow.steps);
        if steps.any(|step| matches!(step, FlowStep::Assign(_))) {
            return Some("`customer`, `skill` or `priority` of a flow step");
        }
        if self.trunks.values().any(|trunk| trunk.dial_as == DialFormat::E164NoPlus) {
            return Some("`dial_as = \"e164-no-plus\"`");
        }
        if self.trunks.values().any(|trunk| trunk.forwards_original_caller) {
            return Some("`forwarded_caller_id` of a trunk");
        }
        if let Some(key) = self.level_2_pbx_key() {
            return Some(key);
        }
        if self.trunks.values().any(|trunk| trunk.outbound_proxy.is_some()) {
            return Some("`outbound_proxy` of a trunk");
        }
        if !self.bots.is_empty() || !self.streams.is_empty() {
            return Some("`[[bot]]` or `[[stream]]`");
        }
        if !self.faxes.is_empty() {
            return Some("`[[fax]]`");
        }
        if let Some(key) = self.level_2_network_key() {
            return Some(key);
        }
        if self
            .records
            .campaigns
            .values()
            .any(|spec| spec.dialling_mode == DiallingMode::Predictive || spec.dialer != DialerSpec::default())
        {
            return Some("predictive pacing, `preview_s`, `local_hours` or blending of a campaign");
        }
        if !self.accounts.is_empty() {
            return Some("`[[chat]]`, `[[email]]`, `[[sms]]` or `[[connector]]`");
        }
        if self.agents.values().any(|agent| !agent.capacity.is_empty()) {
            return Some("`capacity` of an agent");
        }
        if self.agents.values().any(|agent| agent.name.is_some()) {
            return Some("`name` of an agent");
        }
        let mut campaigns = self.records.campaigns.values();
        let is_set = campaigns.any(|spec| spec.record.is_some());
        is_set.then_some("`record` of a campaign")
    }
}
