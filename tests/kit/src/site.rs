//! The site every test starts from.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use strowger_model::ids::{AgentId, BlobId, Extension, QueueName, TenantId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::site::{
    AgentSpec, Callback, CallbackOrder, CallerId, DigestAlgorithm, ExtensionSpec, FailoverMode, NumberSpec, Numbering,
    QueueSpec, RouteSpec, Site, Strategy, Target, Treatment, TrunkSpec, WeightedEntry,
};

pub fn tenant() -> TenantId {
    TenantId::from("acme")
}

pub fn queue_key(name: &str) -> (TenantId, QueueName) {
    (tenant(), QueueName::from(name))
}

pub fn agent_key(name: &str) -> (TenantId, AgentId) {
    (tenant(), AgentId::from(name))
}

pub fn address(n: u8) -> IpAddr {
    IpAddr::from([127, 0, 1, n])
}

pub fn agent_spec(extension: Option<&str>, queues: &[&str], signed_in: bool) -> AgentSpec {
    AgentSpec {
        follows_shifts: false,
        name: None,
        extension: extension.map(Extension::from),
        contact: None,
        devices: Vec::new(),
        skills: BTreeMap::new(),
        team: None,
        wrap_ms: None,
        position: 0,
        queues: queues.iter().map(|name| QueueName::from(*name)).collect(),
        signed_in,
        qualify_s: 0,
        auto_answer: false,
        capacity: Default::default(),
        assume_inbox: false,
        record: None,
        external: Default::default(),
    }
}

fn queue_spec(ring_ms: u64, wrap_ms: u64, missed_max: u32) -> QueueSpec {
    QueueSpec {
        music: Some(BlobId([2; 32])),
        treatment: Treatment {
            redial_ms: 60_000,
            callback: DtmfDigit::parse('1').map(|key| Callback {
                key,
                after_ms: 0,
                attempts: 2,
                pause_ms: 30_000,
                prefix: "0".to_string(),
                hours: None,
                first: CallbackOrder::default(),
                messages_only: false,
            }),
            ..Treatment::default()
        },
        ..QueueSpec::basic(Strategy::LongestIdle, ring_ms, wrap_ms, missed_max)
    }
}

fn number(target: Target, public: bool, greeting: Option<u8>) -> NumberSpec {
    NumberSpec {
        target,
        public,
        greeting: greeting.map(|byte| BlobId([byte; 32])),
        hours: None,
        record: None,
        alerting: Default::default(),
    }
}

/// Eight extensions, a static device, two queues, a trunk and five agents: `amy`, `bob`, `cat` and `dan` at 1001 to
/// 1004, and `eve` at a static contact.
pub fn site() -> Site {
    let dynamic = (1001..=1008).map(|n: u32| (n.to_string(), None));
    let fixed = ("1090".to_string(), Some("sip:door@127.0.0.90".to_string()));
    let extensions = dynamic.chain([fixed]).map(|(number, contact)| {
        (
            Extension::from(number),
            ExtensionSpec { contact, qualify_s: Some(0), calls_out: None, ..ExtensionSpec::default() },
        )
    });
    let queue = |name: &str| Target::Queue(QueueName::from(name));
    let mut eve = agent_spec(None, &["support"], false);
    eve.contact = Some("sip:eve@127.0.0.91".to_string());
    Site {
        tenant: tenant(),
        domain: "acme.example".to_string(),
        timezone: "UTC".to_string(),
        records_days: 180,
        digest: vec![DigestAlgorithm::Sha256, DigestAlgorithm::Md5],
        numbering: Numbering::default(),
        emergency: BTreeSet::from(["110".to_string(), "112".to_string()]),
        music: Some(BlobId([3; 32])),
        tiers: BTreeMap::from([("gold".to_string(), 50), ("vip".to_string(), 100)]),
        service_addresses: (1..=6).map(address).collect(),
        failover: FailoverMode::Address,
        extensions: extensions.collect(),
        imported: BTreeSet::new(),
        numbers: BTreeMap::from([
            ("4008".into(), number(queue("support"), true, Some(1))),
            ("4009".into(), number(queue("sales"), false, None)),
            ("4010".into(), number(Target::Extension(Extension::from("1008")), true, None)),
        ]),
        queues: BTreeMap::from([
            (QueueName::from("support"), queue_spec(15_000, 10_000, 2)),
            (QueueName::from("sales"), queue_spec(10_000, 0, 0)),
        ]),
        agents: BTreeMap::from([
            (AgentId::from("amy"), agent_spec(Some("1001"), &["support", "sales"], false)),
            (AgentId::from("bob"), agent_spec(Some("1002"), &["support"], false)),
            (AgentId::from("cat"), agent_spec(Some("1003"), &["support", "sales"], false)),
            (AgentId::from("dan"), agent_spec(Some("1004"), &["sales"], false)),
            (AgentId::from("eve"), eve),
        ]),
        pauses: Vec::new(),
        hours: BTreeMap::new(),
        trunks: BTreeMap::from([(
            "out".into(),
            TrunkSpec {
                destinations: vec![WeightedEntry::unweighted("sip:127.0.0.80:5080".to_string())],
                sources: Vec::new(),
                channels: 10,
                cps: 0,
                failover_ms: 3_000,
                caller_id: CallerId::default(),
                qualify_s: 0,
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
