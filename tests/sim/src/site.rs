//! The simulated site: queues with several strategies, agents with static contacts, extensions, and a trunk with a
//! customer behind each number.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use strowger_model::ids::{AgentId, BlobId, Extension, QueueName, TenantId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::{
    AgentSpec, Callback, CallbackOrder, CallerId, DigestAlgorithm, ExtensionSpec, FailoverMode, NumberSpec, Numbering,
    QueueSpec, RouteSpec, Site, Strategy, Target, Treatment, TrunkSpec, WeightedEntry,
};

use crate::plan::Plan;
use crate::{channels, customers};

/// The tenant.
pub fn tenant() -> TenantId {
    TenantId::from("acme")
}

/// A node's own address.
pub fn node_address(node: u64) -> IpAddr {
    IpAddr::from([127, 0, 0, u8::try_from(node).unwrap_or(255)])
}

/// Service addresses.
pub fn service_addresses() -> Vec<IpAddr> {
    (1..=6).map(|n| IpAddr::from([127, 0, 1, n])).collect()
}

/// The URI of an agent's phone.
pub fn agent_uri(n: u64) -> String {
    format!("sip:agent{n}@127.0.2.{n}")
}

/// Host of unreachable phones: registered, then powered off.
pub const UNREACHABLE_HOST: &str = "127.0.5.1";

/// The URIs of an agent's additional phones. Of every three agents, one has none, one a working phone, and one an
/// unreachable phone.
fn devices(n: u64) -> Vec<String> {
    match n % 3 {
        0 => Vec::new(),
        1 => vec![format!("sip:agent{n}@{UNREACHABLE_HOST}")],
        _ => vec![format!("sip:agent{n}@127.0.6.{n}")],
    }
}

/// The URI of a static extension's phone.
pub fn extension_uri(n: u64) -> String {
    format!("sip:line{n}@127.0.3.{n}")
}

/// The trunk's destinations.
pub const TRUNK: [&str; 2] = ["sip:127.0.4.1:5080", "sip:127.0.4.2:5080"];

/// The id of agent `n`.
pub fn agent_id(n: u64) -> AgentId {
    AgentId::from(format!("agent{n}"))
}

/// Number of directly dialled extensions.
pub const EXTENSIONS: u64 = 4;

fn queue(strategy: Strategy, ring_ms: u64, wrap_ms: u64, order: CallbackOrder) -> QueueSpec {
    QueueSpec {
        music: Some(BlobId([2; 32])),
        treatment: Treatment {
            announce_ms: 15_000,
            position: true,
            redial_ms: 60_000,
            advert: DtmfDigit::parse('2').map(|digit| (digit, BlobId([4; 32]))),
            max_wait: None,
            callback: DtmfDigit::parse('1').map(|digit| Callback {
                key: digit,
                after_ms: 0,
                attempts: 2,
                pause_ms: 10_000,
                prefix: "0".to_string(),
                hours: None,
                first: order,
                messages_only: false,
            }),
            ..Treatment::default()
        },
        ..QueueSpec::basic(strategy, ring_ms, wrap_ms, 3)
    }
}

/// An extension without a phone, present in every second site version.
pub const TEMP_EXTENSION: &str = "1999";

/// A run's site at a feature level. `version` varies only settings that may change while calls are active.
pub fn site(plan: &Plan, version: u64, level: u32) -> Site {
    let mut site = base_site(plan, version);
    if plan.customers > 0 {
        customers::site::extend(&mut site, plan, version);
    }
    if plan.channels && level >= channels::LEVEL {
        channels::extend(&mut site, level);
        customers::site::add_predictive_campaign(&mut site);
    }
    if plan.customers > 0 && level >= 3 {
        customers::leads::extend(&mut site);
        customers::case_actions::extend(&mut site);
        customers::appointments::extend(&mut site);
        for trunk in site.trunks.values_mut() {
            trunk.cps_out = crate::carrier::CPS_OUT;
        }
    }
    if level >= 3 {
        crate::voicemail::extend(&mut site);
        add_office_features(&mut site);
        crate::attendant::extend(&mut site);
    }
    if level >= 3 && plan.seed % 4 == 3 {
        crate::networks::extend(&mut site, version);
    }
    if level >= 3 && plan.zones {
        crate::zones::extend(&mut site);
    }
    // An agent ID and an extension that are removed and reused.
    if level >= 3 && version % 2 == 1 {
        let extension = Extension::from(TEMP_EXTENSION);
        site.extensions.insert(extension.clone(), ExtensionSpec::default());
        site.agents
            .insert("temp".into(), AgentSpec { extension: Some(extension), qualify_s: 0, ..AgentSpec::default() });
    }
    site
}

/// Night mode and a pattern route, both for the first extension only.
fn add_office_features(site: &mut Site) {
    let extensions = BTreeSet::from([Extension::from("1001")]);
    let night = &mut site.hours.entry("reception".into()).or_default().night;
    (night.code, night.extensions) = ("*280".into(), extensions.clone());
    let route = RouteSpec {
        pattern: strowger_model::pbx::dial_pattern::DialPattern::parse("7XX").ok(),
        prepend: "5".into(),
        extensions,
        ..site.routes[0].clone()
    };
    site.routes.insert(0, route);
}

/// The site without its CRM configuration.
fn base_site(plan: &Plan, version: u64) -> Site {
    let extensions = (1..=EXTENSIONS).map(|n| {
        let spec = ExtensionSpec {
            contact: Some(extension_uri(n)),
            qualify_s: Some(0),
            calls_out: None,
            ..ExtensionSpec::default()
        };
        (Extension::from(format!("10{n:02}")), spec)
    });
    let to = |name: &str, greeting: Option<u8>| NumberSpec {
        target: Target::Queue(QueueName::from(name)),
        public: true,
        greeting: greeting.map(|byte| BlobId([byte; 32])),
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    let agents = (1..=plan.agents).map(|n| {
        let queues: &[&str] = match n % 3 {
            0 => &["sales"],
            1 => &["support", "sales"],
            _ => &["support", "all"],
        };
        let spec = AgentSpec {
            follows_shifts: false,
            name: None,
            extension: None,
            contact: Some(agent_uri(n)),
            devices: devices(n),
            skills: BTreeMap::new(),
            team: None,
            wrap_ms: None,
            position: u32::try_from(n).unwrap_or(0),
            queues: queues.iter().map(|name| QueueName::from(*name)).collect(),
            signed_in: true,
            qualify_s: 20,
            auto_answer: false,
            capacity: Default::default(),
            assume_inbox: false,
            record: None,
            external: Default::default(),
        };
        (agent_id(n), spec)
    });
    let mut sales = queue(Strategy::RoundRobin, 12_000 + version * 1_000, 0, CallbackOrder::Agent);
    sales.agent_announcement = Some(BlobId([3; 32]));
    let strategy = if version.is_multiple_of(2) { Strategy::LongestIdle } else { Strategy::FewestCalls };
    Site {
        tenant: tenant(),
        domain: "acme.example".to_string(),
        timezone: "UTC".to_string(),
        records_days: 180,
        digest: vec![DigestAlgorithm::Sha256],
        numbering: Numbering::default(),
        emergency: BTreeSet::new(),
        music: Some(BlobId([2; 32])),
        tiers: BTreeMap::new(),
        service_addresses: service_addresses(),
        failover: FailoverMode::Address,
        extensions: extensions.collect(),
        imported: BTreeSet::new(),
        numbers: BTreeMap::from([
            ("4001".into(), to("support", Some(1))),
            ("4002".into(), to("sales", None)),
            ("4003".into(), to("all", None)),
            (
                "4004".into(),
                NumberSpec {
                    target: Target::Extension(Extension::from("1001")),
                    public: true,
                    greeting: None,
                    hours: None,
                    record: None,
                    alerting: Default::default(),
                },
            ),
        ]),
        queues: BTreeMap::from([
            (QueueName::from("support"), queue(strategy, 15_000, 3_000, CallbackOrder::Customer)),
            (QueueName::from("sales"), sales),
            (QueueName::from("all"), queue(Strategy::RingAll, 10_000, 1_000, CallbackOrder::Customer)),
        ]),
        agents: agents.collect(),
        pauses: Vec::new(),
        hours: BTreeMap::new(),
        trunks: BTreeMap::from([(
            "out".into(),
            TrunkSpec {
                destinations: TRUNK.map(|uri| WeightedEntry::unweighted(uri.to_string())).to_vec(),
                sources: Vec::new(),
                channels: 5,
                cps: 0,
                failover_ms: 3_000,
                caller_id: CallerId::default(),
                qualify_s: 20,
                ..TrunkSpec::default()
            },
        )]),
        routes: vec![RouteSpec {
            prefix: "0".to_string(),
            strip: 1,
            trunks: vec![WeightedEntry::unweighted("out".into())],
            ..RouteSpec::default()
        }],
        blobs: BTreeMap::new(),
        ..Site::default()
    }
}
