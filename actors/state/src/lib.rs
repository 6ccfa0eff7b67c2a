//! The replicated state: in-memory tables that are written through to storage, and the queries on them. Only
//! `strowger-engine` mutates it.
//!
//! Invariants, checked by [`State::check_invariants`]: agents and calls agree on who is offered or connected to whom;
//! statistics add up; every waiting call is in a queue; every live call is owned by a node that is up.

pub mod acd;
pub mod breaker;
pub mod call;
pub mod change_journal;
mod clients;
pub mod cluster;
mod conversation;
pub mod crm;
mod deadline;
mod desktop;
pub mod divergence;
pub mod emergency;
mod fax;
mod indexes;
mod invariants;
mod ivr;
pub mod lead_preview;
pub mod operations;
pub mod outbound;
pub mod panic_isolation;
pub mod pbx;
pub mod quality;
mod recording;
mod row_keys;
pub mod security;
mod shared;
pub mod site_preview;
pub mod statistics;
pub mod step;
pub mod store;
pub mod table;
pub mod tables;
mod trunk;
pub mod voicemail;
pub mod wake;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::callback::{CallbackIndex, CallbackRow};
use strowger_model::acd::dispatch::Dispatch;
use strowger_model::acd::outage::OutageRow;
use strowger_model::acd::saved_position::SavedPositionRow;
use strowger_model::acd::waiting_line::QueuePriorityIndex;
use strowger_model::breaker::BreakerRow;
use strowger_model::call::CallRow;
use strowger_model::cluster::address::{AddressRow, NodeRow};
use strowger_model::cluster::meta::MetaRow;
use strowger_model::cluster::orphaned_leg::OrphanedLegRow;
use strowger_model::command::Rejection;
use strowger_model::conversation::index::ConversationIndex;
use strowger_model::conversation::sms::SmsPartsRow;
use strowger_model::conversation::{AccountRow, ConversationRow};
use strowger_model::crm::ErasureRow;
use strowger_model::crm::case_summary::CaseSummaryRow;
use strowger_model::deadline::Deadline;
use strowger_model::fax::FaxMailRow;
use strowger_model::ids::{
    AgentId, BlobId, CallId, Extension, HoursName, LegId, NodeId, QueueName, TenantId, TenantKey, TrunkName, mint,
};
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::dead_letter::DeadLetterRow;
use strowger_model::operations::job_cursor::JobCursor;
use strowger_model::operations::node_alarm::NodeAlarm;
use strowger_model::operations::quarantine::QuarantineRow;
use strowger_model::operations::removed_objects::RemovedRow;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::pbx::blocklist::BlockRow;
use strowger_model::pbx::business_hours::HoursRow;
use strowger_model::pbx::forwarding::ForwardingRow;
use strowger_model::pbx::phone::UnreachablePhoneRow;
use strowger_model::pbx::provisioning::PhoneRow;
use strowger_model::pbx::registration::RegistrationRow;
use strowger_model::pbx::subscription::SubscriptionRow;
use strowger_model::security::access::TokenRow;
use strowger_model::security::ban::BanRow;
use strowger_model::security::spending::{BillRow, SpendingRow};
use strowger_model::security::usage::UsageRow;
use strowger_model::security::user::UserRow;
use strowger_model::site::Site;
use strowger_model::site::row::SiteRow;
use strowger_model::statistics::counters::StatsRow;
use strowger_model::targets::TargetRow;
use strowger_model::targets::canary::CanaryRow;
use strowger_model::time::TimeMs;
use strowger_model::trunk::TrunkRow;
use strowger_model::voicemail::mailbox::VoicemailRow;

pub use self::shared::SharedState;
use self::table::{RowTable, StoredTable};
pub use self::wake::{NoopWakeSink, Wake, WakeSink};
use crate::pbx::blf;
use crate::statistics::intervals;

/// The replicated state. Fields may be read freely; only `apply` mutates them.
///
/// To add a row type, declare it in [`crate::tables`] and add a table here. The compiler then requires an entry in
/// `tables`.
#[derive(Debug, Default)]
pub struct State {
    /// Singleton values.
    pub meta: MetaRow,
    /// The latest state hash comparison.
    pub compare: divergence::CompareRow,
    pub nodes: RowTable<NodeRow>,
    pub addresses: RowTable<AddressRow>,
    /// The active site of each tenant.
    pub sites: RowTable<Arc<SiteRow>>,
    /// Registrations that have bindings.
    pub registrations: RowTable<RegistrationRow>,
    pub agents: RowTable<AgentRow>,
    /// Live calls.
    pub calls: RowTable<CallRow>,
    /// Open conversations.
    pub conversations: RowTable<ConversationRow>,
    /// Channel accounts that have been used.
    pub accounts: RowTable<AccountRow>,
    /// The parts of concatenated inbound SMS.
    pub sms_parts: RowTable<SmsPartsRow>,
    /// Live statistics of queues and agents.
    pub stats: RowTable<StatsRow>,
    /// The statistics counted by the log entry being applied, by 15-minute interval.
    pub intervals: intervals::Intervals,
    pub trunks: RowTable<TrunkRow>,
    /// Circuit breakers of trunks and bots.
    pub breakers: RowTable<BreakerRow>,
    /// Voicemail PINs that were set by phone.
    pub voicemail_pins: RowTable<strowger_model::voicemail::pin::VoicemailPinRow>,
    pub usage: RowTable<UsageRow>,
    /// Outbound calls, minutes and cost, for parties that have limits.
    pub spending: RowTable<SpendingRow>,
    /// Running charges of live trunk legs whose payer has limits.
    pub bills: RowTable<BillRow>,
    /// Banned sources.
    pub bans: RowTable<BanRow>,
    pub unreachable_phones: RowTable<UnreachablePhoneRow>,
    pub hours: RowTable<HoursRow>,
    /// Legs of lost calls whose far ends have yet to be hung up.
    pub orphaned_legs: RowTable<OrphanedLegRow>,
    /// Queue positions saved for callers who hung up.
    pub saved_positions: RowTable<SavedPositionRow>,
    /// Pending callbacks, by the call that requested each.
    pub callbacks: RowTable<CallbackRow>,
    /// Abandoned callers who have not been reached since, by their first abandoned call.
    pub abandoned_callers: RowTable<AbandonedCallerRow>,
    /// Access tokens that were not revoked.
    pub tokens: RowTable<TokenRow>,
    /// Users, by name.
    pub users: RowTable<UserRow>,
    /// Auto-provisioned phones.
    pub phones: RowTable<PhoneRow>,
    /// Call forwarding and DND, for extensions that have set them.
    pub forwarding: RowTable<ForwardingRow>,
    pub blocklist: RowTable<BlockRow>,
    /// Active outage notices.
    pub outages: RowTable<OutageRow>,
    /// The status of each checked target.
    pub targets: RowTable<TargetRow>,
    pub canaries: RowTable<CanaryRow>,
    /// Received faxes that wait to be e-mailed.
    pub fax_mail: RowTable<FaxMailRow>,
    /// Phones' subscriptions to extension state, such as BLF.
    pub subscriptions: RowTable<SubscriptionRow>,
    /// Voicemail messages and greetings.
    pub messages: RowTable<VoicemailRow>,
    /// Campaigns that have tasks, or have had some.
    pub campaigns: RowTable<CampaignRow>,
    pub lead_lists: RowTable<strowger_model::outbound::list::LeadList>,
    pub progress: RowTable<JobCursor>,
    /// Open and overdue cases, for each kind that has some.
    pub case_summaries: RowTable<CaseSummaryRow>,
    /// Erasures that are in progress, or not yet confirmed by every node.
    pub erasures: RowTable<ErasureRow>,
    /// Rows of removed site objects, retained for a rollback.
    pub removed: RowTable<RemovedRow>,
    /// Messages that a webhook or CRM has rejected, oldest first.
    pub dead_letters: RowTable<DeadLetterRow>,
    /// Summaries of the job rows on disk.
    pub job_queues: RowTable<strowger_model::operations::job::JobQueueRow>,
    /// Cluster-wide alarms for which `alarm.raised` was emitted, by code and cause.
    pub alarms: RowTable<NodeAlarm>,
    /// Acknowledgements of alarms, by code.
    pub acknowledgements: RowTable<AcknowledgementRow>,
    /// Commands and deadlines that panicked, by kind.
    pub quarantine: RowTable<QuarantineRow>,
    pub deadlines: BTreeSet<(TimeMs, Deadline)>,
    /// The calls of each extension. Derived from `calls`.
    pub extension_calls: BTreeMap<TenantKey<Extension>, BTreeSet<CallId>>,
    /// Subscriptions to each extension. Derived from `subscriptions`.
    pub watchers: blf::WatcherIndex,
    /// Derived from `callbacks`.
    pub callback_index: CallbackIndex,
    /// When opening hours next need to be evaluated. Derived from `hours`.
    pub hours_due: Option<TimeMs>,
    /// Each queue's waiting calls, by arrival order. Derived from `calls`.
    pub waiting: BTreeMap<TenantKey<QueueName>, BTreeMap<u64, CallId>>,
    /// Each queue's waiting calls, in priority order. Derived from `calls`.
    pub priority_indexes: BTreeMap<TenantKey<QueueName>, QueuePriorityIndex>,
    /// Legs that hold a channel of each trunk. Derived from `calls` and `orphaned_legs`.
    pub channels: BTreeMap<TenantKey<TrunkName>, BTreeSet<LegId>>,
    /// The trunk calls of each extension. Derived from `calls`.
    pub trunk_calls: BTreeMap<TenantKey<Extension>, BTreeSet<CallId>>,
    /// Live emergency calls. Derived from `calls`.
    pub emergencies: BTreeSet<CallId>,
    /// Emergency calls that have yet to be dialled. Derived from `calls`.
    pub undialled: BTreeSet<CallId>,
    /// Live calls that have moved to another node or address. Derived from `calls`.
    pub moved: BTreeSet<CallId>,
    /// Live legs that have moved from their original call to another. Derived from `calls`.
    pub joined: BTreeMap<LegId, CallId>,
    /// Agents by the extension they are logged in at. Derived from `agents`.
    pub stations: BTreeMap<TenantKey<Extension>, BTreeSet<AgentId>>,
    /// Which agents could serve which callers. Derived from `sites`, `agents`, `calls`,
    /// `registrations`.
    pub dispatch: Dispatch,
    /// Derived from `conversations` and the rows from which `dispatch` is derived.
    pub conversation_index: ConversationIndex,
    /// The progress of CDR pruning.
    pub pruned: crate::operations::PruneCursors,
    /// Everything that the entry being applied has touched.
    pub batch: store::Batch,
    /// The steps to skip when the current log entry is re-applied after a panic.
    pub isolation: panic_isolation::Isolation,
}

impl State {
    /// Every table, in the order in which changes are written. The hash of the state depends on
    /// this order.
    pub fn tables(&mut self) -> [&mut dyn StoredTable; 46] {
        // Exhaustive, so that a new field cannot be forgotten.
        let Self {
            nodes,
            addresses,
            sites,
            registrations,
            agents,
            calls,
            conversations,
            accounts,
            sms_parts,
            stats,
            intervals,
            trunks,
            breakers,
            voicemail_pins,
            usage,
            spending,
            bills,
            bans,
            unreachable_phones,
            hours,
            orphaned_legs,
            saved_positions,
            callbacks,
            abandoned_callers,
            tokens,
            users,
            phones,
            forwarding,
            blocklist,
            outages,
            targets,
            canaries,
            fax_mail,
            subscriptions,
            messages,
            campaigns,
            progress,
            case_summaries,
            erasures,
            removed,
            dead_letters,
            alarms,
            acknowledgements,
            quarantine,
            job_queues,
            lead_lists,
            // Persisted separately.
            meta: _,
            compare: _,
            deadlines: _,
            batch: _,
            isolation: _,
            // Derived from rows.
            extension_calls: _,
            watchers: _,
            callback_index: _,
            hours_due: _,
            waiting: _,
            priority_indexes: _,
            channels: _,
            trunk_calls: _,
            emergencies: _,
            undialled: _,
            moved: _,
            joined: _,
            stations: _,
            dispatch: _,
            conversation_index: _,
            pruned: _,
        } = self;
        [
            nodes,
            addresses,
            sites,
            registrations,
            agents,
            calls,
            conversations,
            accounts,
            sms_parts,
            stats,
            intervals,
            trunks,
            breakers,
            voicemail_pins,
            usage,
            spending,
            bills,
            bans,
            unreachable_phones,
            hours,
            orphaned_legs,
            saved_positions,
            callbacks,
            abandoned_callers,
            tokens,
            users,
            phones,
            forwarding,
            blocklist,
            outages,
            targets,
            canaries,
            fax_mail,
            subscriptions,
            messages,
            campaigns,
            progress,
            case_summaries,
            erasures,
            removed,
            dead_letters,
            alarms,
            acknowledgements,
            quarantine,
            job_queues,
            lead_lists,
        ]
    }

    /// The tenant of a SIP domain, which may also be the tenant's original domain, a service address or the public
    /// address.
    pub fn tenant_of(&self, domain: &str) -> Option<&Arc<SiteRow>> {
        let by_name = self.sites.values().find(|row| {
            let domains = [row.site.domain.as_str(), row.site.realm()];
            domains.iter().any(|name| name.eq_ignore_ascii_case(domain))
        });
        by_name.or_else(|| {
            let address = domain.trim_matches(['[', ']']).parse::<IpAddr>().ok()?;
            let is_public = |row: &&Arc<SiteRow>| {
                let public = row.site.public.as_ref();
                public.is_some_and(|public| public.address == address)
            };
            let by_public_address = self.sites.values().find(is_public);
            by_public_address.or_else(|| self.addresses.get(&address).and_then(|_| self.first_site()))
        })
    }

    /// True once this feature level is active. Until then `apply` must write exactly what the previous release writes.
    pub fn has_level(&self, level: u32) -> bool {
        self.meta.feature_level >= level
    }

    /// The current time, excluding clock jumps that neither elapsed running time nor an operator has confirmed.
    /// Retention uses only this clock.
    pub fn retention_now(&self) -> TimeMs {
        let clock = &self.meta.clock;
        self.meta.now.before(clock.lag_ms).before(clock.unconfirmed_ms)
    }

    /// The age in ms, by the retention clock, of a row with timestamp `at`. Pass the row's `id` if that was minted at
    /// the same time.
    pub fn retention_age(&self, id: Option<u64>, at: TimeMs) -> u64 {
        self.retention_now().since(self.written_at(id, at))
    }

    /// See [`strowger_model::cluster::clock::ClockRow::written_at`].
    pub fn written_at(&self, id: Option<u64>, at: TimeMs) -> TimeMs {
        let clock = &self.meta.clock;
        if self.has_level(4) { clock.written_at(id, at) } else { clock.written_at_level_3(id, at) }
    }

    /// The site of the first tenant, for callers that have no tenant of their own.
    pub fn first_site(&self) -> Option<&Arc<SiteRow>> {
        self.sites.values().next()
    }

    pub fn site(&self, tenant: &TenantId) -> Option<&Arc<Site>> {
        self.sites.get(tenant).map(|row| &row.site)
    }

    /// # Errors
    ///
    /// [`Rejection::NotFound`] if the tenant has no site.
    pub fn known_site(&self, tenant: &TenantId) -> Result<&Arc<Site>, Rejection> {
        self.site(tenant).ok_or_else(|| Rejection::NotFound(format!("tenant {tenant}")))
    }

    /// The sites of all tenants, cloned so that they outlive the borrow of the state.
    pub fn all_sites(&self) -> Vec<Arc<Site>> {
        let rows = self.sites.values();
        rows.map(|row| Arc::clone(&row.site)).collect()
    }

    /// The blobs that every node and every backup needs.
    pub fn needed_blobs(&self) -> BTreeSet<BlobId> {
        let site_blobs = self.sites.values().flat_map(|row| row.site.blobs.keys().copied());
        site_blobs.chain(self.outages.values().map(|row| row.notice)).collect()
    }

    pub fn holder(&self, address: IpAddr) -> Option<NodeId> {
        self.addresses.get(&address).and_then(|row| row.holder)
    }

    /// The service addresses that a node holds, followed by its node address.
    pub fn listen_addresses(&self, node: NodeId, node_address: IpAddr) -> impl Iterator<Item = IpAddr> {
        let rows = self.addresses.values();
        let held = rows.filter(move |row| row.holder == Some(node));
        // In the demo, node addresses are service addresses too.
        let node_address = (!self.addresses.contains_key(&node_address)).then_some(node_address);
        held.map(|row| row.address).chain(node_address)
    }

    pub fn next_deadline(&self) -> Option<TimeMs> {
        self.deadlines.first().map(|(due, _)| *due)
    }

    /// The calls waiting in a queue, in arrival order.
    pub fn waiting_calls(&self, queue: &TenantKey<QueueName>) -> impl Iterator<Item = &CallRow> {
        let ids = self.waiting.get(queue).into_iter().flat_map(BTreeMap::values);
        let calls = ids.filter_map(|call| self.calls.get(call));
        calls.filter(|call| call.is_waiting())
    }

    /// The number of calls that hold a queue position: waiting calls, and those whose agent has answered but is still
    /// hearing the whisper announcement.
    pub fn waiting_count(&self, queue: &TenantKey<QueueName>) -> u64 {
        let count = self.waiting.get(queue).map_or(0, BTreeMap::len);
        u64::try_from(count).unwrap_or(u64::MAX)
    }

    pub fn calls_of(&self, node: NodeId) -> impl Iterator<Item = &CallRow> {
        self.calls.values().filter(move |call| call.owner == node)
    }

    /// Live calls that have moved to another node or address. Empty until a node fails or is drained.
    pub fn moved_calls(&self) -> impl Iterator<Item = &CallRow> {
        self.moved.iter().filter_map(|call| self.calls.get(call))
    }

    /// True if the extension has a live binding or a static contact.
    pub fn is_reachable(&self, extension: &TenantKey<Extension>) -> bool {
        let now = self.meta.now;
        let registered = self.registrations.get(extension);
        registered.is_some_and(|row| row.bindings.iter().any(|binding| binding.expires_at > now))
            || self.has_static_contact(extension)
    }

    /// True when this extension is a device that does not register.
    pub(crate) fn has_static_contact(&self, extension: &TenantKey<Extension>) -> bool {
        self.site(&extension.0)
            .and_then(|site| site.extensions.get(&extension.1))
            .is_some_and(|spec| spec.contact.is_some())
    }

    /// Allocates a new id, derived from the index of the log entry being applied.
    pub fn mint_id(&mut self) -> u64 {
        let n = self.batch.minted;
        self.batch.minted = n.saturating_add(1);
        mint(self.meta.index, n)
    }

    pub fn is_open(&self, tenant: &TenantId, hours: &HoursName) -> bool {
        let row = self.hours.get(&(tenant.clone(), hours.clone()));
        row.is_some_and(|row| row.is_open(self.meta.now))
    }
}
