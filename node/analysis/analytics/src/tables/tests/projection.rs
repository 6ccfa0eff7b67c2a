//! Checks that the reporting tables match their declarations and the statistics, and reflect customer merges.

use strowger_kit::world::held;
use strowger_model::conversation::{
    ConversationAction, ConversationChange, ConversationParty, InboundMessage, Medium, MessageContent,
};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::AccountSpec;

use super::*;
use crate::tables::{Projector, SOURCES, Type, Value, dependents, is_projected};

/// Asserts that every projected value has its column's declared type. SQLite would store a mismatch, but PostgreSQL
/// rejects it.
pub(super) fn assert_declared_types(centre: &Centre) {
    let (projector, rows) = (Projector::new(&site()), &centre.0.replica.rows);
    for source in SOURCES {
        for (key, value) in rows.scan(*source, &[], None, usize::MAX) {
            for row in projector.project(rows, *source, &key, &value).expect("readable") {
                assert!(row.table.sources.contains(source) && is_projected(*source, &key));
                for (column, value) in row.table.columns.iter().zip(&row.values) {
                    let kind = match value {
                        Value::Null => column.kind,
                        Value::Text(_) => Type::Text,
                        Value::Integer(_) => Type::Integer,
                        Value::Real(_) => Type::Real,
                        Value::Boolean(_) => Type::Boolean,
                        Value::Time(_) => Type::Time,
                        Value::Date(_) => Type::Date,
                        Value::Json(_) => Type::Json,
                    };
                    assert_eq!(kind, column.kind, "{}.{}", row.table.name, column.name);
                }
            }
        }
    }
}

#[test]
fn a_transferred_call_agrees_with_the_statistics() {
    let mut site = site();
    let sales = site.queues.get_mut(&"sales".into()).expect("the queue");
    sales.treatment.max_wait = Some((4_000, Target::Queue("support".into())));
    let mut centre = Centre::new(site);
    centre.0.sign_in("bob");
    let call = centre.0.call(ANN, "4009");
    centre.0.advance(6_000);
    centre.0.agent_answers(call);
    for (is_held, ms) in [(false, 20_000), (true, 7_000), (false, 3_000)] {
        centre.0.observe(call, vec![held(centre.0.far_leg(call), is_held)]);
        centre.0.advance(ms);
    }
    centre.0.sign_in("amy");
    centre.act(Action::Transfer { call, to: "4008".to_owned(), by: None });
    centre.0.advance(1_000);
    centre.0.agent_answers(call);
    centre.0.advance(40_000);
    centre.0.caller_hangs_up(call);
    centre.0.advance(60_000);
    assert_eq!(
        centre.query("SELECT started_at, local_date, local_hour, local_weekday, customer_number, wait_s, talk_s, hold_s, wrap_up_s, transfers FROM calls"),
        [format!("2026-09-21 16:00:00.000|2026-09-22|0|2|{ANN}|7|63|7|20|1")]
    );
    assert_eq!(
        centre.query("SELECT queue, result, overflow_reason, agent, wait_s, talk_s, hold_s, wrap_up_s FROM queue_visits ORDER BY sequence"),
        ["sales|overflowed|max_wait||4|0|0|0", "support|answered||bob|2|23|7|10", "support|answered||amy|1|40|0|10"]
    );
    for agent in ["amy", "bob"] {
        centre.sign_out(agent);
        let counters = centre.0.agent_stats(agent);
        for (source, ms) in [
            ("duration_s) FROM agent_states WHERE", counters.staffed_ms),
            ("duration_s) FROM agent_states WHERE state <> 'ready' AND", counters.busy_ms),
            ("duration_s) FROM call_segments WHERE kind = 'talk' AND", counters.talk_ms),
            ("staffed_s) FROM agent_intervals WHERE", counters.staffed_ms),
            ("talk_s + hold_s + wrap_up_s) FROM queue_visits WHERE", counters.handling_ms()),
        ] {
            let sql = format!("SELECT 1000 * sum({source} agent = '{agent}'");
            assert_eq!(centre.query(&sql), [ms.to_string()], "{sql}");
        }
    }
    assert_declared_types(&centre);
}

#[test]
fn agent_states_expire_with_the_cdrs() {
    let mut centre = Centre::new(Site { records_days: 1, ..site() });
    centre.0.sign_in("amy");
    for (reason, ms) in [("lunch", 5_000), ("培训", 2_500)] {
        centre.act(Action::Pause { agent: "amy".into(), reason: reason.to_owned() });
        centre.0.advance(ms);
    }
    centre.sign_out("amy");
    let sql = "SELECT state, reason, duration_s FROM agent_states ORDER BY started_at";
    centre.skip_to(23);
    assert_eq!(centre.query(sql), ["paused|lunch|5", "paused|培训|2.5"]);
    centre.0.advance(DAY_MS / 20);
    assert!(centre.query(sql).is_empty());
    assert_eq!(centre.query("SELECT paused_s FROM agent_intervals"), ["7.5"]);
}

#[test]
fn closed_conversation_reflects_customer_merge_and_unmerge() {
    let mut site = site();
    site.accounts.insert("sms:main".into(), AccountSpec { queue: "support".into(), ..AccountSpec::new(Medium::Sms) });
    let mut centre = Centre::new(site);
    let mut commit = |change| centre.commit(Command::Conversation { tenant: tenant(), change: Box::new(change) });
    let Reply::Conversation(reply) = commit(ConversationChange::Receive(InboundMessage {
        account: "sms:main".into(),
        from: ConversationParty { address: BEN.to_owned(), ..ConversationParty::default() },
        content: MessageContent::text("你好"),
        ..InboundMessage::default()
    })) else {
        panic!("no conversation");
    };
    let action = ConversationAction::Close { outcome: Some("order".to_owned()), note: String::new() };
    commit(ConversationChange::Act { id: reply.message.conversation, agent: None, action });
    centre.crm(CrmChange::Merge("ben".into(), "ann".into()));
    let sql = "SELECT c.customer_id, merged_from, o.customer_id FROM conversations c, outcomes o";
    assert_eq!(centre.query(sql), ["ann|ben|ann"]);
    assert_declared_types(&centre);

    let merged = centre.0.replica.rows.scan(Table::Merged, &[], None, usize::MAX);
    let selected = |centre: &Centre| -> usize {
        let all = merged.iter().flat_map(|(key, _)| dependents(Table::Merged, key));
        all.map(|dependency| {
            centre
                .query(&format!(
                    "SELECT 1 FROM {} WHERE {} = '{}'",
                    dependency.table.name, dependency.column, dependency.value
                ))
                .len()
        })
        .sum()
    };
    assert_eq!(selected(&centre), 1);
    centre.add_customer("ben", "", "");
    assert_eq!(centre.query(sql), ["ben||ben"]);
    assert_eq!(selected(&centre), 1);
}

#[test]
fn private_variables_and_old_site_versions_are_excluded() {
    let mut centre = Centre::new(site());
    centre.handle_call("amy", ANN, "order", "_pin=1234 ref=a\0b score=5 nps=9");
    assert_eq!(centre.query("SELECT call_data, transfers FROM calls"), ["{\"ref\":\"a\u{fffd}b\"}|0"]);
    centre.0.apply_site(site(), 1);
    assert_eq!(centre.query("SELECT version, channels FROM site, trunks"), ["2|10"]);
    assert_declared_types(&centre);
}
