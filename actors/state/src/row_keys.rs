//! The on-disk encoding of in-memory rows' keys.

use std::net::IpAddr;
use std::sync::Arc;

use strowger_model::acd::saved_position::SavedPositionKey;
use strowger_model::breaker::CallProvider;
use strowger_model::ids::{
    AccountId, AgentId, CallId, CampaignName, ErasureId, Extension, HoursName, InteractionId, KindName, LegId, Mac,
    NodeId, TenantId, TenantKey, TokenId, TrunkName,
};
use strowger_model::keys::{site_key, tenant_key};
use strowger_model::operations::job_cursor::ClusterJob;
use strowger_model::outbound::list::ListKey;
use strowger_model::pbx::phone::PhoneName;
use strowger_model::pbx::subscription::SubscriptionKey;
use strowger_model::ports::Table;
use strowger_model::security::ban::BanKey;
use strowger_model::security::spending::Payer;
use strowger_model::site::row::SiteRow;
use strowger_model::statistics::counters::{Subject, stats_key};
use strowger_model::voicemail::mailbox::VoicemailKey;

use crate::State;
use crate::table::{RowKey, RowTable, StateRow};

/// The active site. Earlier versions stay on disk.
impl StateRow for Arc<SiteRow> {
    type Key = TenantId;
    const TABLE: Table = Table::Site;

    fn key(&self) -> TenantId {
        self.site.tenant.clone()
    }

    fn table(state: &State) -> &RowTable<Self> {
        &state.sites
    }

    fn table_mut(state: &mut State) -> &mut RowTable<Self> {
        &mut state.sites
    }

    fn stored_key(&self) -> Vec<u8> {
        site_key(&self.site.tenant, self.version)
    }
}

/// Implements `RowKey` for each type, given its on-disk encoding.
macro_rules! keys {
    ($($key:ty: |$this:ident| $bytes:expr;)*) => { $(
        impl RowKey for $key {
            fn bytes(&self) -> Vec<u8> {
                let $this = self;
                $bytes
            }
        }
    )* };
}

keys! {
    Vec<u8>: |key| key.clone();
    strowger_model::operations::job::QueueId: |key| key.prefix();
    String: |key| key.as_bytes().to_vec();
    (String, String): |key| [key.0.as_bytes(), key.1.as_bytes()].join(&0);
    u64: |id| id.to_be_bytes().to_vec();
    NodeId: |id| id.0.to_be_bytes().to_vec();
    CallId: |id| id.0.to_be_bytes().to_vec();
    InteractionId: |id| id.0.to_be_bytes().to_vec();
    TenantKey<AccountId>: |key| tenant_key(&key.0, key.1.as_str());
    LegId: |id| id.0.to_be_bytes().to_vec();
    TokenId: |id| id.0.to_be_bytes().to_vec();
    ErasureId: |id| id.0.to_be_bytes().to_vec();
    Mac: |mac| mac.0.to_vec();
    IpAddr: |address| address.to_string().into_bytes();
    TenantId: |tenant| tenant_key(tenant, "");
    TenantKey<Extension>: |key| tenant_key(&key.0, key.1.as_str());
    TenantKey<AgentId>: |key| tenant_key(&key.0, key.1.as_str());
    TenantKey<TrunkName>: |key| tenant_key(&key.0, key.1.as_str());
    TenantKey<HoursName>: |key| tenant_key(&key.0, key.1.as_str());
    TenantKey<KindName>: |key| tenant_key(&key.0, key.1.as_str());
    TenantKey<CampaignName>: |key| tenant_key(&key.0, key.1.as_str());
    ListKey: |key| strowger_model::outbound::task::keys::list(&key.0, &key.1, key.2);
    TenantKey<CallProvider>: |key| tenant_key(&key.0, &key.1.to_string());
    TenantKey<Payer>: |key| tenant_key(&key.0, &key.1.to_string());
    BanKey: |key| format!("{}\0{}", key.0, key.1).into_bytes();
    TenantKey<PhoneName>: |key| tenant_key(&key.0, &key.1.to_string());
    TenantKey<ClusterJob>: |key| tenant_key(&key.0, &key.1.to_string());
    TenantKey<String>: |key| tenant_key(&key.0, &key.1);
    TenantKey<Subject>: |key| stats_key(&key.0, &key.1);
    SavedPositionKey: |key| tenant_key(&key.0, &format!("{}\0{}", key.1, key.2));
    SubscriptionKey: |key| tenant_key(&key.0, &format!("{}\0{}", key.1, key.2));
    VoicemailKey: |key| tenant_key(&key.0, &format!("{}\0{}", key.1, key.2));
}
