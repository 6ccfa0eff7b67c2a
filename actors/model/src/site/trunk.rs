//! Trunks of a site: where calls outside go, and how both sides know each other.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use super::{EncryptionPolicy, LimitSpec};
use crate::codec::Codec;

/// One entry of a list that is tried in order. Neighbours that carry a weight share one
/// turn: the first of them is drawn by weight, the rest follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Choice")]
pub struct WeightedEntry<T> {
    pub what: T,
    /// Its share among its weighted neighbours; 0 = has a turn of its own.
    pub weight: u32,
}

impl<T> WeightedEntry<T> {
    /// An entry with a turn of its own.
    pub fn unweighted(what: T) -> Self {
        Self { what, weight: 0 }
    }
}

/// The caller's number that a trunk's far end is shown.
#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallerId {
    /// Always this one, without a name.
    Fixed(String),
    /// The caller's own, with its beginning changed. With nothing removed and nothing put before,
    /// it is passed on as it is.
    #[default]
    Own {
        /// Leading characters removed.
        strip: usize,
        /// Put before the rest.
        prepend: String,
    },
}

named_enum! {
    /// How a trunk's far end and we know each other.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum TrunkAuth {
        /// By the addresses of both sides.
        #[default]
        Ip = "ip",
        /// By our registration: without it no call arrives, and calls out take the trunk last.
        Register = "register",
        /// In both ways; either suffices.
        Both = "both",
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "DialAs")]
pub enum DialFormat {
    /// As they were dialled, without what the route removes.
    #[default]
    AsDialled,
    /// With `+` and the country code.
    E164,
    /// As they are dialled inside the tenant's country.
    National,
    /// With the country code, but without `+`.
    E164NoPlus,
}

impl DialFormat {
    /// All, in the order documents list them.
    pub const ALL: [Self; 4] = [Self::AsDialled, Self::E164, Self::E164NoPlus, Self::National];

    /// The word in the site file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::AsDialled => "as-dialled",
            Self::E164 => "e164",
            Self::E164NoPlus => "e164-no-plus",
            Self::National => "national",
        }
    }
}

named_enum! {
    /// How key presses travel over a trunk, in both directions.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "KeysAs")]
    pub enum TrunkDtmfMode {
        /// As telephone events beside the audio (RFC 4733).
        #[default]
        Events = "events",
        Info = "info",
        /// As tones within the audio (ITU-T Q.23).
        Sound = "sound",
    }
}

named_enum! {
    /// The user in the From header of calls that go out over a trunk.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "FromAs")]
    pub enum FromUserMode {
        /// The caller's number.
        Caller = "caller",
        /// Our account there. The caller's number stands beside it (RFC 3325).
        Account = "account",
    }
}

/// Our account at a trunk's carrier. Its password is kept among the secrets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Account {
    /// The account's number or name: we register it.
    pub user: String,
    /// SIP URI of the registrar; `None` if the carrier knows our addresses.
    pub registrar: Option<String>,
    /// The realm whose challenges are answered; `None` = the registrar's host, and the realm it
    /// names in its first challenge.
    pub realm: Option<String>,
    /// Lifetime asked for when registering, s.
    #[default(300)]
    pub expires_s: u32,
    /// The name that answers challenges, if it is not `user`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub login: Option<String>,
}

impl Account {
    /// The name that answers challenges.
    pub fn login(&self) -> &str {
        self.login.as_deref().unwrap_or(&self.user)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct TrunkSpec {
    /// SIP URIs (without user) calls are sent to, in order.
    pub destinations: Vec<WeightedEntry<String>>,
    pub sources: Vec<ipnet::IpNet>,
    /// Channels, counted over the whole cluster and both directions.
    // Those of an E1.
    #[default(30)]
    pub channels: u32,
    /// Calls that may begin within any second, in both directions; 0 = no limit.
    pub cps: u32,
    /// Outbound calls that may begin within any second; 0 = no limit.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub cps_out: u32,
    /// The network whose service addresses it uses; `None` = by route.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub network: Option<String>,
    /// How long a destination may say nothing at all before the next one is tried, ms.
    #[default(3_000)]
    pub failover_ms: u64,
    pub caller_id: CallerId,
    /// A forwarded external call presents the original caller, not our own number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub forwards_original_caller: bool,
    /// Interval of OPTIONS checks, s; 0 = none.
    // With two silences in a row, a dead trunk is noticed within 15 s.
    #[default(10)]
    pub qualify_s: u32,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auth: TrunkAuth,
    /// Our account there.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub account: Option<Account>,
    /// SIP URI of the next hop for all its requests (RFC 3261 §8.1.2).
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outbound_proxy: Option<String>,
    /// How numbers are written there.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub dial_as: DialFormat,
    /// Callers who come over it may take the routes and reach emergency services, as extensions do.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub may_dial_out: bool,
    /// Codecs offered there and accepted from there, the preferred one first; without any, all but
    /// Opus, in the order of the other party.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub codecs: Vec<Codec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub keys: TrunkDtmfMode,
    /// Put before each number dialled there, but for emergency numbers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub dial_prefix: String,
    /// Whether its signalling and its sound are encrypted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub secure: EncryptionPolicy,
    /// Certificates in PEM that its far end may prove itself with, its own or those of authorities;
    /// without any, every authority that browsers know is trusted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub authorities: Option<String>,
    /// Its far end proves itself with a certificate when it connects to us, too. Without that, an address that
    /// is in `sources` proves nothing.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub shows_certificate: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub limits: LimitSpec,
    /// The user in From of calls that go out over it; `None` = see [`TrunkSpec::effective_from_user`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub from: Option<FromUserMode>,
}

impl TrunkSpec {
    /// The user in From of calls that go out over it.
    pub fn effective_from_user(&self) -> FromUserMode {
        let usual = match self.auth {
            // Asterisk and many carriers find the account by it.
            TrunkAuth::Register => FromUserMode::Account,
            TrunkAuth::Ip | TrunkAuth::Both => FromUserMode::Caller,
        };
        self.from.unwrap_or(usual)
    }

    /// The account that stands in From of calls out, in the place of the caller's number.
    pub fn account_in_from(&self) -> Option<&str> {
        let account = self.account.as_ref()?;
        (self.effective_from_user() == FromUserMode::Account).then_some(account.user.as_str())
    }

    pub fn registrar(&self) -> Option<&str> {
        self.account.as_ref()?.registrar.as_deref()
    }
}

/// The URI of a number at a destination, as the site writes that. What is written behind the host stays,
/// and so does `sips:`.
pub fn uri_at(destination: &str, number: &str) -> String {
    match destination.strip_prefix("sips:") {
        Some(host) => format!("sips:{number}@{host}"),
        None => format!("sip:{number}@{}", destination.trim_start_matches("sip:")),
    }
}
