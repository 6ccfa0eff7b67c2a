//! The tables of agents, queues, campaigns and their statistics.

use strowger_model::acd::abandoned::AbandonedCallerRow;
use strowger_model::acd::agent::AgentRow;
use strowger_model::acd::agent_span::AgentSpanRow;
use strowger_model::acd::callback::CallbackRow;
use strowger_model::acd::last_contact::{LastContactRow, contact_period};
use strowger_model::acd::outage::OutageRow;
use strowger_model::acd::saved_position::{SavedPositionKey, SavedPositionRow};
use strowger_model::acd::shift::ShiftRow;
use strowger_model::conversation::Medium;
use strowger_model::crm::ownership::SubjectIdentity;
use strowger_model::desktop::faq::FaqRow;
use strowger_model::ids::{AgentId, CallId, CampaignName, ClientName, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::attempt_log::{AttemptLogRow, week_prefix};
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::compliance::ComplianceRow;
use strowger_model::outbound::import_journal::{LeadChange, LeadJournalRow};
use strowger_model::outbound::list::{LeadList, ListKey};
use strowger_model::outbound::personalisation::EMAIL;
use strowger_model::outbound::task::{OptOut, Task, keys};
use strowger_model::ports::Table;
use strowger_model::statistics::counted_event::OutcomeCounters;
use strowger_model::statistics::counters::{self, StatsCounters, StatsRow};
use strowger_model::statistics::statement::StatementRow;
use strowger_model::targets::TargetRow;
use strowger_model::targets::canary::CanaryRow;

use super::{Age, Client, Context, Declaration, Erasure, Key, OnRestore, Period, Retention, Subject};

register! {
    AGENT<AgentRow, TenantKey<AgentId>> in agents,
    AGENT_SPAN,
    SHIFT,
    QUEUE,
    CALLBACK<CallbackRow, CallId> in callbacks,
    ABANDONED_CALLER<AbandonedCallerRow, CallId> in abandoned_callers,
    SAVED_POSITION<SavedPositionRow, SavedPositionKey> in saved_positions,
    LAST_CONTACT,
    OUTAGE<OutageRow, String> in outages,
    TARGET<TargetRow, TenantKey<String>> in targets,
    CANARY<CanaryRow, TenantKey<String>> in canaries,
    FAQ,
    CAMPAIGN<CampaignRow, TenantKey<CampaignName>> in campaigns,
    LEAD_LIST<LeadList, ListKey> in lead_lists,
    TASK,
    TASK_INDEX,
    OPT_OUT,
    COMPLIANCE,
    ATTEMPT_LOG,
    LEAD_JOURNAL,
    STATS<StatsRow, TenantKey<counters::Subject>> in stats,
    INTERVAL,
    INTERVAL_OUTCOME,
    STATEMENT,
}

pub const AGENT: Declaration<AgentRow, TenantKey<AgentId>> = Declaration {
    table: Table::Agent,
    level: 1,
    contents: "An agent's last call, draft case, help request and supervisor messages",
    key: Key::memory(|row: &AgentRow| (row.tenant.clone(), row.id.clone())),
    client: Client::None,
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| scanner.redact_agent(row))),
    parent: None,
    retention: Retention::Until("the next call, acknowledgement or sign-out"),
    on_restore: OnRestore::Rewind,
};

pub const AGENT_SPAN: Declaration<AgentSpanRow> = Declaration {
    table: Table::AgentSpan,
    level: 3,
    contents: "Agent state history, with pause reasons",
    key: Key::Disk(|row| row.id.to_be_bytes().to_vec()),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::AppendOnly(Period::Records, |age, row| age.since(Some(&row.tenant), Some(row.id), row.to)),
    on_restore: OnRestore::Rewind,
};

pub const SHIFT: Declaration<ShiftRow> = Declaration {
    table: Table::Shift,
    level: 2,
    contents: "Agents' shifts",
    key: Key::Disk(|row| ShiftRow::key_of(&row.tenant, &row.agent, row.day)),
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Swept(Period::Records, |age, row| {
        Age::expired_if(u64::from(row.day) < ShiftRow::first_retained_day(age.cutoff()))
    }),
    on_restore: OnRestore::Rewind,
};

pub const QUEUE: Declaration<()> = Declaration::system(Table::Queue, 1, Key::Raw(|_, _| Some(())));

pub const CALLBACK: Declaration<CallbackRow, CallId> = Declaration {
    table: Table::Callback,
    level: 1,
    contents: "Callbacks",
    key: Key::memory(|row: &CallbackRow| row.id),
    client: Client::Own(|ctx, row| ctx.queue_client(&row.queue)),
    subject: Subject::Own(
        |_, row| SubjectIdentity::new(&row.tenant, row.customer.as_ref()).with_caller(&row.from),
        Erasure::Delete,
    ),
    parent: None,
    retention: Retention::Until("reached, given up or cancelled"),
    on_restore: OnRestore::Rewind,
};

pub const ABANDONED_CALLER: Declaration<AbandonedCallerRow, CallId> = Declaration {
    table: Table::AbandonedCaller,
    level: 1,
    contents: "Abandoned callers who have not been reached: number, name, queue and waits",
    key: Key::memory(|row: &AbandonedCallerRow| row.id),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(
        |_, row| SubjectIdentity::new(&row.tenant, row.customer.as_ref()).with_caller(&row.from),
        Erasure::Delete,
    ),
    parent: None,
    retention: Retention::Swept(Period::Fixed(limits::ABANDONED_RETENTION_MS), |age, row| {
        age.since(None, None, row.last_at).unordered()
    }),
    on_restore: OnRestore::Rewind,
};

pub const SAVED_POSITION: Declaration<SavedPositionRow, SavedPositionKey> = Declaration {
    table: Table::SavedPosition,
    level: 1,
    contents: "Saved queue positions",
    key: Key::memory(SavedPositionRow::key),
    client: Client::Own(|ctx, row| ctx.queue_client(&row.queue)),
    subject: Subject::Own(
        |_, row| SubjectIdentity::new(&row.tenant, None).with_numbers([&row.number]),
        Erasure::Delete,
    ),
    parent: None,
    retention: Retention::Until("`redial_s` has passed"),
    on_restore: OnRestore::Rewind,
};

pub const LAST_CONTACT: Declaration<LastContactRow> = Declaration {
    table: Table::LastContact,
    level: 1,
    contents: "Hashed numbers for repeat-call detection, from the end of their week",
    key: Key::External,
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, row| Some(ctx.call(row.call))),
    retention: Retention::AppendOnly(Period::Fixed(limits::FCR_WINDOW_MS), |age, _| {
        Age::expired_if(age.key < contact_period(age.cutoff()).as_slice())
    }),
    on_restore: OnRestore::Rewind,
};

pub const OUTAGE: Declaration<OutageRow, String> =
    Declaration::system(Table::Outage, 2, Key::memory(|row: &OutageRow| row.id.clone()));

pub const TARGET: Declaration<TargetRow, TenantKey<String>> =
    Declaration::system(Table::Target, 2, Key::memory(|row: &TargetRow| (row.tenant.clone(), row.name.clone())));

pub const CANARY: Declaration<CanaryRow, TenantKey<String>> =
    Declaration::system(Table::Canary, 2, Key::memory(|row: &CanaryRow| (row.tenant.clone(), row.name.clone())));

pub const FAQ: Declaration<FaqRow> = Declaration {
    table: Table::Faq,
    level: 1,
    contents: "FAQ view counts, from the last view; pruned as new questions are viewed",
    key: Key::External,
    client: Client::None,
    subject: Subject::None,
    parent: None,
    retention: Retention::Rule(Period::Fixed(limits::FAQ_RETENTION_MS)),
    on_restore: OnRestore::Rewind,
};

pub const CAMPAIGN: Declaration<CampaignRow, TenantKey<CampaignName>> = Declaration {
    table: Table::Campaign,
    level: 1,
    contents: "Campaign counters, and the position of the list rule",
    key: Key::memory(|row: &CampaignRow| (row.tenant.clone(), row.name.clone())),
    client: Client::Own(|ctx, row| ctx.campaign_client(&row.name)),
    subject: Subject::Mentioned(Erasure::Edit(|scanner, row| scanner.redact_campaign(row))),
    parent: None,
    retention: Retention::Until("replaced"),
    on_restore: OnRestore::Rewind,
};

pub const LEAD_LIST: Declaration<LeadList, ListKey> = Declaration {
    table: Table::LeadList,
    level: 3,
    contents: "Lead lists: settings, headings and counters",
    key: Key::memory(LeadList::list_key),
    client: Client::Own(|ctx, row| ctx.campaign_client(&row.campaign)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Until("deleted, or past the retention of their last lead"),
    on_restore: OnRestore::Rewind,
};

pub const TASK: Declaration<Task> = Declaration {
    table: Table::Task,
    level: 1,
    contents: "Campaign tasks and leads, from their completion: numbers, columns, customer, consent and calls",
    key: Key::Disk(|row| keys::task(&row.tenant, row.id)),
    client: Client::Own(|ctx, row| ctx.campaign_client(&row.campaign)),
    subject: Subject::Own(task_identity, Erasure::Custom(|scanner, ctx, value| scanner.scan_task(ctx, value))),
    parent: Some(|ctx, row| Some(ctx.customer(row.customer.as_ref()?))),
    retention: Retention::Rule(Period::Tasks),
    on_restore: OnRestore::Rewind,
};

pub const TASK_INDEX: Declaration<bool> = Declaration {
    table: Table::TaskIndex,
    level: 1,
    contents: "Indexes",
    key: Key::Raw(|_, value| matches!(value.len(), 0 | 8).then_some(value.is_empty())),
    client: Client::Inherited,
    subject: Subject::Derived,
    parent: Some(|ctx, is_task| {
        // Entries with a timestamp value record when a rule added a customer to a campaign, and have no parent task.
        let id = keys::id_of(ctx.key).filter(|_| *is_task)?;
        Some((Table::Task, keys::task(&ctx.site.tenant, id)))
    }),
    retention: Retention::Cascade(&[(Table::Task, |rows, key| {
        TASK.read(rows, key).map_or_else(Vec::new, |task| keys::index_rows(&task))
    })]),
    on_restore: OnRestore::Rewind,
};

pub const OPT_OUT: Declaration<OptOut> = Declaration {
    table: Table::OptOut,
    level: 1,
    contents: "DNC entries and their reasons",
    key: Key::Disk(|row| keys::dnc_entry(&row.tenant, row.client.as_ref(), row.number)),
    client: Client::Own(|_, row| row.client.clone()),
    subject: Subject::Own(|_, row| SubjectIdentity::new(&row.tenant, None).with_numbers([&row.number]), Erasure::Keep),
    parent: None,
    retention: Retention::Until("`strowger dnc remove`"),
    on_restore: OnRestore::KeepAdded,
};

pub const COMPLIANCE: Declaration<ComplianceRow> = Declaration {
    table: Table::Compliance,
    level: 2,
    contents: "Daily call counts of predictive campaigns",
    key: Key::External,
    client: Client::Own(|ctx, _| ctx.campaign_client(&ctx.name(1)?.into())),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const ATTEMPT_LOG: Declaration<AttemptLogRow> = Declaration {
    table: Table::AttemptLog,
    level: 3,
    contents: "Hashed numbers for campaigns' attempt caps, from the end of their week",
    key: Key::External,
    client: Client::None,
    subject: Subject::Derived,
    parent: None,
    retention: Retention::AppendOnly(Period::Fixed(limits::ATTEMPT_WINDOW_MS), |age, _| {
        Age::expired_if(age.key < week_prefix(age.cutoff()).as_slice())
    }),
    on_restore: OnRestore::Rewind,
};

pub const LEAD_JOURNAL: Declaration<LeadJournalRow> = Declaration {
    table: Table::LeadJournal,
    level: 4,
    contents: "Undo journals of lead imports: added DNC numbers, and the previous rows of changed leads",
    key: Key::Disk(LeadJournalRow::key),
    client: Client::Own(|ctx, row| ctx.campaign_client(&row.campaign)),
    subject: Subject::Own(
        journal_identity,
        Erasure::Custom(|scanner, ctx, value| scanner.scan_lead_journal(ctx, value)),
    ),
    parent: None,
    retention: Retention::Swept(Period::Fixed(limits::IMPORT_UNDO_MS), |age, row| {
        age.since(Some(&row.tenant), None, row.at)
    }),
    on_restore: OnRestore::Rewind,
};

pub const STATS: Declaration<StatsRow, TenantKey<counters::Subject>> = Declaration {
    table: Table::Stats,
    level: 1,
    contents: "Queue and agent statistics, which reveal working times",
    key: Key::memory(|row: &StatsRow| (row.tenant.clone(), row.subject.clone())),
    client: Client::Own(|ctx, _| statistics_client(ctx)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const INTERVAL: Declaration<StatsCounters> = Declaration {
    table: Table::Interval,
    level: 1,
    contents: "Queue and agent statistics, which reveal working times",
    key: Key::External,
    client: Client::Own(|ctx, _| statistics_client(ctx)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const INTERVAL_OUTCOME: Declaration<OutcomeCounters> = Declaration {
    table: Table::IntervalOutcome,
    level: 1,
    contents: "Queue and agent statistics, which reveal working times",
    key: Key::External,
    client: Client::Own(|ctx, _| statistics_client(ctx)),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

pub const STATEMENT: Declaration<StatementRow> = Declaration {
    table: Table::Statement,
    level: 1,
    contents: "Monthly statements (totals only)",
    key: Key::Disk(StatementRow::key),
    client: Client::Own(|_, row| Some(row.client.clone())),
    subject: Subject::None,
    parent: None,
    retention: Retention::Forever,
    on_restore: OnRestore::Rewind,
};

fn task_identity(_: &Context<'_>, row: &Task) -> SubjectIdentity {
    let mut identity = SubjectIdentity::new(&row.tenant, row.customer.as_ref()).with_numbers(row.known_numbers());
    // Use the address only for a task without a customer, since another customer may share it.
    let address = row.data.values.get(EMAIL).filter(|_| row.customer.is_none());
    identity.emails.extend(address.cloned());
    identity.emails.extend_from_slice(&row.lead.emails);
    identity
}

fn journal_identity(ctx: &Context<'_>, row: &LeadJournalRow) -> SubjectIdentity {
    let nobody = SubjectIdentity::new(&row.tenant, None);
    match &row.change {
        LeadChange::Dnc { number, .. } => nobody.with_numbers([number]),
        LeadChange::Task(task) => task_identity(ctx, task),
        LeadChange::Marked(_) => nobody,
    }
}

/// The client of a statistics row, derived from its key: the tenant, the subject kind and the subject name.
fn statistics_client(ctx: &Context<'_>) -> Option<ClientName> {
    let (kind, name) = (ctx.name(1)?, ctx.name(2)?);
    let is_queue = kind == "queue" || Medium::ALL.iter().any(|medium| medium.subject_kinds().0 == kind);
    match is_queue {
        true => ctx.queue_client(&name.into()),
        false => (kind == "client").then(|| name.into()),
    }
}
