//! The tables of the cluster, its configuration, access control and logs.

use std::net::IpAddr;

use strowger_model::call::cdr::read_cdr;
use strowger_model::clients::storage::ClientStorageRow;
use strowger_model::cluster::address::{AddressRow, NodeRow};
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::crm::case::case_key;
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode;
use strowger_model::ids::{ClientName, NodeId, RecordingId, TenantKey, TokenId, mint};
use strowger_model::keys::site_key;
use strowger_model::limits;
use strowger_model::operations::alarm::AcknowledgementRow;
use strowger_model::operations::change_log::{ChangeLogRow, Changed};
use strowger_model::operations::dead_letter::{DeadLetterRow, Delivery};
use strowger_model::operations::event::{EventRow, event_position};
use strowger_model::operations::idempotency::{IdempotencyRow, live_index_entries};
use strowger_model::operations::job::{JobQueueRow, JobRow, QueueId};
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::operations::node_alarm::NodeAlarm;
use strowger_model::operations::quarantine::QuarantineRow;
use strowger_model::operations::removed_objects::RemovedRow;
use strowger_model::ports::Table;
use strowger_model::security::access::{AuditRow, TokenRow};
use strowger_model::security::ban::{BanKey, BanRow};
use strowger_model::security::user::UserRow;
use strowger_model::site::row::SiteRow;

use super::{Client, Context, Declaration, Erasure, Key, OnRestore, Period, Retention, Subject};
use crate::divergence::CompareRow;
use crate::store::decode_deadline_key;

register! {
    META,
    NODE<NodeRow, NodeId> in nodes,
    ADDRESS<AddressRow, IpAddr> in addresses,
    BLOB,
    PROGRESS<JobCursor, TenantKey<ClusterJob>> in progress,
    ALARM<NodeAlarm, (String, String)> in alarms,
    ACKNOWLEDGEMENT<AcknowledgementRow, String> in acknowledgements,
    QUARANTINE<QuarantineRow, String> in quarantine,
    SITE,
    REMOVED<RemovedRow, u64> in removed,
    TIMER,
    REPLY,
    IDEMPOTENCY,
    IDEMPOTENCY_INDEX,
    EVENT,
    CHANGE_LOG,
    AUDIT,
    DEAD_LETTER<DeadLetterRow, u64> in dead_letters,
    JOB,
    JOB_QUEUE<JobQueueRow, QueueId> in job_queues,
    CLIENT_STORAGE,
    TOKEN<TokenRow, TokenId> in tokens,
    USER<UserRow, String> in users,
    SECRET,
    BAN<BanRow, BanKey> in bans,
}

pub const META: Declaration<()> = Declaration::system(
    Table::Meta,
    1,
    Key::Raw(|key, value| match key == META_KEY {
        true => decode::<MetaRow>(value).map(drop).ok(),
        false => decode::<CompareRow>(value).map(drop).ok(),
    }),
);

pub const NODE: Declaration<NodeRow, NodeId> = Declaration::system(Table::Node, 1, Key::memory(|row: &NodeRow| row.id));

pub const ADDRESS: Declaration<AddressRow, IpAddr> =
    Declaration::system(Table::Address, 1, Key::memory(|row: &AddressRow| row.address));

pub const BLOB: Declaration<()> = Declaration::system(Table::Blob, 1, Key::Raw(|_, _| Some(())));

pub const PROGRESS: Declaration<JobCursor, TenantKey<ClusterJob>> =
    Declaration::system(Table::JobCursor, 1, Key::memory(JobCursor::key));

pub const ALARM: Declaration<NodeAlarm, (String, String)> = Declaration {
    table: Table::Alarm,
    level: 2,
    contents: "Active alarms, with the text of help requests",
    key: Key::memory(|row: &NodeAlarm| (row.code.clone(), row.key.clone())),
    client: Client::None,
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| {
        Some(NodeAlarm { what: scanner.redact_mentions(&row.what)?, ..row.clone() })
    })),
    parent: None,
    retention: Retention::Until("cleared"),
    on_restore: OnRestore::Rewind,
};

pub const ACKNOWLEDGEMENT: Declaration<AcknowledgementRow, String> =
    Declaration::system(Table::Acknowledgement, 2, Key::memory(|row: &AcknowledgementRow| row.code.clone()));

pub const QUARANTINE: Declaration<QuarantineRow, String> =
    Declaration::system(Table::Quarantine, 3, Key::memory(|row: &QuarantineRow| row.kind.clone()));

pub const SITE: Declaration<SiteRow> = Declaration {
    table: Table::Site,
    level: 1,
    contents: "Site file versions, with their audio files",
    key: Key::Disk(|row| site_key(&row.site.tenant, row.version)),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const REMOVED: Declaration<RemovedRow, u64> = Declaration {
    table: Table::Removed,
    level: 2,
    contents: "Settings, users and tokens of removed site objects, for a rollback",
    key: Key::memory(|row: &RemovedRow| row.id),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Swept(Period::Fixed(limits::REMOVED_RETENTION_MS), |age, row| {
        age.since(None, None, row.removal.at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const TIMER: Declaration<Deadline> = Declaration {
    table: Table::Timer,
    level: 1,
    contents: "Deadlines",
    key: Key::Raw(|key, value| Some(decode_deadline_key(key).filter(|_| value.is_empty())?.1)),
    client: Client::None,
    subject: Subject::Derived,
    parent: None,
    retention: Retention::Until("due"),
    on_restore: OnRestore::Rewind,
};

pub const REPLY: Declaration<()> = Declaration {
    table: Table::Reply,
    level: 1,
    contents: "Replies to the latest commands, for retries",
    key: Key::Raw(|_, _| Some(())),
    client: Client::None,
    subject: Subject::Derived,
    parent: None,
    retention: Retention::Until("replaced"),
    on_restore: OnRestore::Rewind,
};

pub const IDEMPOTENCY: Declaration<IdempotencyRow> = Declaration {
    table: Table::Idempotency,
    level: 3,
    contents: "Encrypted responses to requests with an idempotency key",
    key: Key::Disk(|row| row.id.to_be_bytes().to_vec()),
    client: Client::None,
    subject: Subject::Cached(Erasure::Edit(|scanner, row| scanner.redact_idempotency_row(row))),
    parent: None,
    retention: Retention::AppendOnly(Period::Fixed(limits::IDEMPOTENCY_MS), |age, row| {
        age.since(None, Some(row.id), row.at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const IDEMPOTENCY_INDEX: Declaration<[u8; 8]> = Declaration {
    table: Table::IdempotencyIndex,
    level: 3,
    contents: "The index of idempotency keys",
    key: Key::Raw(|_, id| id.try_into().ok()),
    client: Client::None,
    subject: Subject::None,
    parent: Some(|_, id| Some((Table::Idempotency, id.to_vec()))),
    retention: Retention::Cascade(&[(Table::Idempotency, live_index_entries)]),
    on_restore: OnRestore::Rewind,
};

pub const EVENT: Declaration<EventRow> = Declaration {
    table: Table::Event,
    level: 1,
    contents: "Events, with numbers, help requests and supervisor messages",
    key: Key::Raw(|key, value| event_position(key).and(decode(value).ok())),
    client: Client::Own(event_client),
    subject: Subject::Mentioned(Erasure::Custom(|scanner, _, value| scanner.scan_event(value))),
    parent: None,
    retention: Retention::Swept(Period::Fixed(limits::EVENTS_RETENTION_MS), |age, row| {
        let id = event_position(age.key).map(|(index, _)| mint(index, u16::MAX));
        age.since(None, id, row.at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const CHANGE_LOG: Declaration<ChangeLogRow> = Declaration {
    table: Table::ChangeLog,
    level: 4,
    contents: "The IDs of changed customers, cases and conversations; an erased customer's only as a hash",
    key: Key::External,
    client: Client::None,
    subject: Subject::Cached(Erasure::Edit(|scanner, row| {
        let changed = row.changed.iter().map(|changed| match changed {
            Changed::Customer(id) if scanner.is_customer(id.as_str()) => Changed::erased(id),
            _ => changed.clone(),
        });
        Some(ChangeLogRow { at: row.at, changed: changed.collect() }).filter(|edited| edited != row)
    })),
    parent: None,
    retention: Retention::Swept(Period::Fixed(limits::CHANGE_LOG_MS), |age, row| {
        age.since(None, age.key.first_chunk().map(|index| mint(u64::from_be_bytes(*index), u16::MAX)), row.at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const AUDIT: Declaration<AuditRow> = Declaration {
    table: Table::Audit,
    level: 1,
    contents: "Audit log",
    key: Key::External,
    client: Client::None,
    subject: Subject::Mentioned(Erasure::Custom(|scanner, _, value| scanner.scan_audit(value))),
    parent: None,
    retention: Retention::AppendOnly(Period::Records, |age, row| {
        age.since(None, age.key.first_chunk().copied().map(u64::from_be_bytes), row.at)
    }),
    on_restore: OnRestore::Reapply,
};

pub const DEAD_LETTER: Declaration<DeadLetterRow, u64> = Declaration {
    table: Table::DeadLetter,
    level: 2,
    contents: "Dead letters of webhooks and CRM write-backs",
    key: Key::memory(|row: &DeadLetterRow| row.id),
    client: Client::Own(|ctx, row| match &row.delivery {
        Delivery::Event { client, event, .. } => client.clone().or_else(|| event_client(ctx, event)),
        Delivery::Call { call, .. } => read_cdr(ctx.rows, *call)?.client,
    }),
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| scanner.redact_dead_letter(row))),
    parent: None,
    retention: Retention::Swept(Period::Records, |age, row| age.since(Some(&row.tenant), None, row.at)),
    on_restore: OnRestore::Rewind,
};

pub const JOB: Declaration<JobRow> = Declaration {
    table: Table::Job,
    level: 3,
    contents: "Failed and delayed jobs, with the provider's error and a webhook's event",
    key: Key::Disk(JobRow::key),
    client: Client::Own(job_client),
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| scanner.redact_job(row))),
    parent: None,
    retention: Retention::Rule(Period::Records),
    on_restore: OnRestore::Rewind,
};

pub const JOB_QUEUE: Declaration<JobQueueRow, QueueId> =
    Declaration::system(Table::JobQueue, 3, Key::memory(|row: &JobQueueRow| row.id.clone()));

pub const CLIENT_STORAGE: Declaration<ClientStorageRow> = Declaration {
    table: Table::ClientStorage,
    level: 2,
    contents: "Clients' storage use",
    key: Key::External,
    client: Client::Own(|ctx, _| ctx.name(1).map(ClientName::from)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("replaced"),
    on_restore: OnRestore::Rewind,
};

pub const TOKEN: Declaration<TokenRow, TokenId> = Declaration {
    table: Table::Token,
    level: 1,
    contents: "Tokens and sessions",
    key: Key::memory(|row: &TokenRow| row.id),
    client: Client::Own(|_, row| row.spec.client.clone()),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("they expire or are revoked"),
    on_restore: OnRestore::KeepRevoked,
};

pub const USER: Declaration<UserRow, String> = Declaration {
    table: Table::User,
    level: 2,
    contents: "Users, with their last login",
    key: Key::memory(|row: &UserRow| row.access.name.clone()),
    client: Client::Own(|_, row| row.access.client.clone()),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("removed"),
    on_restore: OnRestore::KeepRevoked,
};

pub const SECRET: Declaration<()> = Declaration {
    table: Table::Secret,
    level: 1,
    contents: "Passwords and keys",
    key: Key::Raw(|_, _| Some(())),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Until(
        "their phone, account or token is removed; those of earlier site versions stay, for rollback",
    ),
    on_restore: OnRestore::KeepRevoked,
};

pub const BAN: Declaration<BanRow, BanKey> = Declaration {
    table: Table::Ban,
    level: 1,
    contents: "Banned IP addresses",
    key: Key::memory(BanRow::key),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("the ban ends"),
    on_restore: OnRestore::Rewind,
};

fn job_client(ctx: &Context<'_>, row: &JobRow) -> Option<ClientName> {
    if let Some(event) = &row.event {
        return event_client(ctx, event).or_else(|| row.client.clone());
    }
    let entity = &row.status.job.entity;
    let recording = |id: RecordingId| (Table::Recording, id.0.to_be_bytes().to_vec());
    let (table, key) = entity
        .parse()
        .map(|id| ctx.call(id))
        .or_else(|_| entity.parse().map(|id| ctx.conversation(id)))
        .or_else(|_| entity.parse().map(recording))
        .or_else(|_| entity.parse().map(|id| (Table::Case, case_key(&ctx.site.tenant, id))))
        .ok()?;
    super::declaration(table).client(ctx, &ctx.rows.get(table, &key)?)
}

fn event_client(ctx: &Context<'_>, row: &EventRow) -> Option<ClientName> {
    let call_client = || {
        let call = row.entity.parse().ok().or_else(|| row.text("call")?.parse().ok());
        let (table, key) = ctx.call(call?);
        super::declaration(table).client(ctx, &ctx.rows.get(table, &key)?)
    };
    let entity_client = || match row.kind.split_once('.')?.0 {
        "mailbox" => ctx.mailbox_client(&row.entity.as_str().into()),
        "extension" => ctx.extension_client(&row.entity.as_str().into()),
        "limit" => ctx.payer_client(&row.entity.parse().ok()?),
        _ => None,
    };
    row.text("client")
        .map(ClientName::from)
        .or_else(call_client)
        .or_else(entity_client)
        .or_else(|| ctx.queue_client(&row.text("queue")?.into()))
        .or_else(|| ctx.campaign_client(&row.text("campaign")?.into()))
}
