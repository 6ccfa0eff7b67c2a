//! Sections whose keys are split across several tables by topic. The parser, diffs and the reference all use these
//! lists.

use strowger_model::site::{CampaignSpec, ClientSpec};

use super::keys::{ExtensionKey, GlobalKey, QueueKey, SiteKey, TrunkKey};
use super::{
    campaign, campaign_content, carrier, carrier_cost, centre, client, dialer, limit, price, read, secure, treatment,
    trunk,
};

pub(super) const TENANT: &[&[GlobalKey]] = &[read::TENANT, limit::TENANT, price::TENANT];

pub(super) const EXTENSION: &[&[ExtensionKey]] = &[read::EXTENSION, limit::EXTENSION];

pub(super) const QUEUE: &[&[QueueKey]] = &[centre::QUEUE, treatment::TREATMENT];

pub(super) const CAMPAIGN: &[&[SiteKey<CampaignSpec>]] =
    &[campaign::CAMPAIGN, dialer::DIALER, campaign_content::CONTENT];
pub(super) const CLIENT: &[&[SiteKey<ClientSpec>]] = &[client::CLIENT, price::CLIENT, limit::CLIENT];

pub(super) const TRUNK: &[&[TrunkKey]] =
    &[trunk::TRUNK, carrier::ACCOUNT, secure::TRUNK, limit::TRUNK, carrier_cost::TRUNK];
