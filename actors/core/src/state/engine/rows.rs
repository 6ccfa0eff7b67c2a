//! The kinds of rows that the state holds in memory: where each is stored, and under which key.

use std::net::IpAddr;
use std::sync::Arc;

use crate::acd::abandoned::UnreachedRow;
use crate::acd::agent::AgentRow;
use crate::acd::callback::CallbackRow;
use crate::acd::outage::OutageRow;
use crate::acd::saved_position::{PlaceKey, PlaceRow};
use crate::call::CallRow;
use crate::cluster::address::{AddressRow, NodeRow};
use crate::cluster::orphaned_leg::OrphanedLegRow;
use crate::conversation::sms::SmsPartsRow;
use crate::conversation::{AccountRow, ConversationRow};
use crate::crm::ErasureRow;
use crate::crm::case_sum::CaseSumRow;
use crate::fax::FaxMailRow;
use crate::ids::{
    AccountId, AgentId, CallId, CampaignName, ErasureId, Extension, HoursName, InteractionId,
    KindName, LegId, Mac, NodeId, TenantId, TokenId, TrunkName,
};
use crate::operations::alarm::AcknowledgementRow;
use crate::operations::condition::Condition;
use crate::operations::dead_letter::DeadLetterRow;
use crate::operations::progress::{Duty, ProgressRow};
use crate::operations::quarantine::QuarantineRow;
use crate::operations::removed::RemovedRow;
use crate::outbound::campaign::CampaignRow;
use crate::pbx::blocklist::BlockRow;
use crate::pbx::business_hours::HoursRow;
use crate::pbx::forwarding::ForwardingRow;
use crate::pbx::phone::{FailingRow, PhoneName};
use crate::pbx::provisioning::PhoneRow;
use crate::pbx::registration::RegistrationRow;
use crate::pbx::subscription::{SubscriptionKey, SubscriptionRow};
use crate::ports::Table;
use crate::security::access::TokenRow;
use crate::security::ban::{BanKey, BanRow};
use crate::security::spending::{BillRow, Payer, SpendingRow};
use crate::security::usage::UsageRow;
use crate::security::user::UserRow;
use crate::state::engine::store::{of_tenant, site_key};
use crate::state::engine::table::{RowKey, StateRow};
use crate::state::{Of, SiteRow};
use crate::statistics::tally::{FigureRow, Subject, figure_key};
use crate::targets::TargetRow;
use crate::targets::canary::CanaryRow;
use crate::trunk::TrunkRow;
use crate::voicemail::mailbox::{MessageKey, MessageRow};

/// Declares kinds of rows: the type, its table, the type of its key, and the key of a row.
macro_rules! rows {
    ($($row:ty: $table:ident, $key:ty, |$one:ident| $of:expr;)*) => { $(
        impl StateRow for $row {
            type Key = $key;
            const TABLE: Table = Table::$table;

            fn key(&self) -> $key {
                let $one = self;
                $of
            }
        }
    )* };
}

rows! {
    NodeRow: Node, NodeId, |row| row.id;
    AddressRow: Address, IpAddr, |row| row.address;
    RegistrationRow: Registration, Of<Extension>, |row| (row.tenant.clone(), row.extension.clone());
    AgentRow: Agent, Of<AgentId>, |row| (row.tenant.clone(), row.id.clone());
    CallRow: Call, CallId, |row| row.id;
    ConversationRow: Conversation, InteractionId, |row| row.id;
    SmsPartsRow: SmsParts, u64, |row| row.id;
    AccountRow: Account, Of<AccountId>, |row| (row.tenant.clone(), row.id.clone());
    FigureRow: Figure, Of<Subject>, |row| (row.tenant.clone(), row.subject.clone());
    TrunkRow: Trunk, Of<TrunkName>, |row| (row.tenant.clone(), row.name.clone());
    UsageRow: Usage, Of<Extension>, |row| (row.tenant.clone(), row.extension.clone());
    SpendingRow: Spending, Of<Payer>, |row| (row.tenant.clone(), row.payer.clone());
    BillRow: Bill, LegId, |row| row.leg;
    BanRow: Ban, BanKey, |row| BanRow::key(row);
    FailingRow: Failing, Of<PhoneName>, |row| (row.tenant.clone(), row.phone.clone());
    HoursRow: Hours, Of<HoursName>, |row| (row.tenant.clone(), row.times.name.clone());
    OrphanedLegRow: Leftover, LegId, |row| row.leg;
    PlaceRow: Place, PlaceKey, |row| PlaceRow::key(row);
    CallbackRow: Callback, CallId, |row| row.id;
    UnreachedRow: Unreached, CallId, |row| row.id;
    TokenRow: Token, TokenId, |row| row.id;
    UserRow: User, String, |row| row.access.name.clone();
    PhoneRow: Phone, Mac, |row| row.spec.mac;
    ForwardingRow: Forwarding, Of<Extension>, |row| (row.tenant.clone(), row.extension.clone());
    BlockRow: Blocklist, (String, String), |row| BlockRow::key_of(&row.tenant, &row.pattern);
    OutageRow: Outage, String, |row| row.id.clone();
    TargetRow: Target, Of<String>, |row| (row.tenant.clone(), row.name.clone());
    CanaryRow: Canary, Of<String>, |row| (row.tenant.clone(), row.name.clone());
    FaxMailRow: FaxMail, u64, |row| row.id.0;
    SubscriptionRow: Subscription, SubscriptionKey, |row| SubscriptionRow::key(row);
    CampaignRow: Campaign, Of<CampaignName>, |row| (row.tenant.clone(), row.name.clone());
    MessageRow: Message, MessageKey, |row| MessageRow::key(row);
    ProgressRow: Progress, Of<Duty>, |row| ProgressRow::key(row);
    CaseSumRow: CaseSum, Of<KindName>, |row| (row.tenant.clone(), row.kind.clone());
    ErasureRow: Erasure, ErasureId, |row| row.id;
    AcknowledgementRow: Acknowledgement, String, |row| row.code.clone();
    Condition: Alarm, (String, String), |row| (row.code.clone(), row.key.clone());
    QuarantineRow: Quarantine, String, |row| row.kind.clone();
    DeadLetterRow: DeadLetter, u64, |row| row.id;
    RemovedRow: Removed, u64, |row| row.id;
}

/// The site in force. Earlier versions stay on disk.
impl StateRow for Arc<SiteRow> {
    type Key = TenantId;
    const TABLE: Table = Table::Site;

    fn key(&self) -> TenantId {
        self.site.tenant.clone()
    }

    fn stored_key(&self) -> Vec<u8> {
        site_key(&self.site.tenant, self.version)
    }
}

/// Declares keys: the type, and its bytes on disk.
macro_rules! keys {
    ($($key:ty: |$one:ident| $bytes:expr;)*) => { $(
        impl RowKey for $key {
            fn bytes(&self) -> Vec<u8> {
                let $one = self;
                $bytes
            }
        }
    )* };
}

keys! {
    String: |key| key.as_bytes().to_vec();
    (String, String): |key| [key.0.as_bytes(), key.1.as_bytes()].join(&0);
    u64: |id| id.to_be_bytes().to_vec();
    NodeId: |id| id.0.to_be_bytes().to_vec();
    CallId: |id| id.0.to_be_bytes().to_vec();
    InteractionId: |id| id.0.to_be_bytes().to_vec();
    Of<AccountId>: |key| of_tenant(&key.0, key.1.as_str());
    LegId: |id| id.0.to_be_bytes().to_vec();
    TokenId: |id| id.0.to_be_bytes().to_vec();
    ErasureId: |id| id.0.to_be_bytes().to_vec();
    Mac: |mac| mac.0.to_vec();
    IpAddr: |address| address.to_string().into_bytes();
    TenantId: |tenant| of_tenant(tenant, "");
    Of<Extension>: |key| of_tenant(&key.0, key.1.as_str());
    Of<AgentId>: |key| of_tenant(&key.0, key.1.as_str());
    Of<TrunkName>: |key| of_tenant(&key.0, key.1.as_str());
    Of<HoursName>: |key| of_tenant(&key.0, key.1.as_str());
    Of<KindName>: |key| of_tenant(&key.0, key.1.as_str());
    Of<CampaignName>: |key| of_tenant(&key.0, key.1.as_str());
    Of<Payer>: |key| of_tenant(&key.0, &key.1.to_string());
    BanKey: |key| format!("{}\0{}", key.0, key.1).into_bytes();
    Of<PhoneName>: |key| of_tenant(&key.0, &key.1.to_string());
    Of<Duty>: |key| of_tenant(&key.0, &key.1.to_string());
    Of<String>: |key| of_tenant(&key.0, &key.1);
    Of<Subject>: |key| figure_key(&key.0, &key.1);
    PlaceKey: |key| of_tenant(&key.0, &format!("{}\0{}", key.1, key.2));
    SubscriptionKey: |key| of_tenant(&key.0, &format!("{}\0{}", key.1, key.2));
    MessageKey: |key| of_tenant(&key.0, &format!("{}\0{}", key.1, key.2));
}
