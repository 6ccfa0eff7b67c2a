//! Inbound e-mail that is stored without being routed (spam and imported history), and the raw originals of e-mails.

use strowger_model::conversation::{Attachment, InboundRouting, MailImport};
use strowger_model::ports::Table;
use strowger_model::time::TimeMs;

use super::*;
use crate::crm::customers::{profile, put, rows_of};
use crate::crm::erasure::erase_as_previewed;

const ANNA: &str = "anna@example.org";

fn world_with_anna() -> World {
    let (mut world, mut anna) = (staffed_world(&[]), profile("C-1", &[]));
    anna.fields.insert("email".to_owned(), ANNA.to_owned());
    put(&mut world, anna);
    world
}

fn mail(text: &str, routing: InboundRouting) -> InboundMessage {
    InboundMessage {
        dedup: Some(text.to_owned()),
        thread: vec![text.to_owned(), "root".to_owned()],
        routing,
        ..inbound(EMAIL, ANNA, text)
    }
}

fn imported_mail(text: &str, at: TimeMs) -> InboundMessage {
    mail(text, InboundRouting::History { at, is_sent: false })
}

fn set_revision(world: &mut World, revision: u64) -> bool {
    let import = Box::new(MailImport { revision, ..MailImport::default() });
    try_commit(world, Change::MailImport(EMAIL.into(), import)).is_ok()
}

#[test]
fn imported_history_keeps_its_dates_and_has_no_side_effects() {
    let mut world = world_with_anna();
    assert!(set_revision(&mut world, 1));
    let [first, second] = [9_000, 5_000].map(|age| world.state(|state| TimeMs(state.meta.now.0 - age)));
    let id = receive(&mut world, imported_mail("STOP", second));
    for _ in 0..2 {
        assert_eq!(receive(&mut world, imported_mail("hello", first)), id);
    }
    let stored = row(&world, id);
    assert_eq!((stored.messages, stored.started_at, stored.updated_at), (2, first, second));
    assert_eq!(status(&world, id), "closed imported");
    assert_eq!(queue_counters(&world, Medium::Email, "support"), StatsCounters::default());
    assert_eq!([Table::Interaction, Table::OptOut].map(|table| rows_of(&world.replica.rows, &[table]).len()), [1, 0]);

    assert_eq!([1, 2].map(|revision| set_revision(&mut world, revision)), [false, true]);
    let import = world.state(|state| state.accounts.values().find_map(|row| row.mail_import.clone()));
    assert_eq!(import.expect("stored").imported, 2);

    assert_eq!(receive(&mut world, mail("any news?", InboundRouting::Queue)), id);
    assert_eq!(queue_counters(&world, Medium::Email, "support").entered, 1);
}

#[test]
fn imported_history_does_not_join_a_live_thread() {
    let mut world = world_with_anna();
    let live = receive(&mut world, mail("new", InboundRouting::Queue));
    let now = world.state(|state| state.meta.now);
    let [first, second] = ["one", "two"].map(|text| receive(&mut world, imported_mail(text, now)));
    assert!(first == second && first != live);
    assert_eq!(receive(&mut world, mail("newer", InboundRouting::Queue)), live);
}

#[test]
fn spam_is_counted_in_stats_only_after_moving_to_a_queue() {
    let mut world = world_with_anna();
    let id = receive(&mut world, InboundMessage { priority: 50, ..mail("STOP", InboundRouting::Spam) });
    assert_eq!(status(&world, id), "closed spam");
    assert_eq!(queue_counters(&world, Medium::Email, "support"), StatsCounters::default());
    assert!(rows_of(&world.replica.rows, &[Table::Interaction, Table::OptOut]).is_empty());
    act(&mut world, id, "", Act::ToQueue("support".into()));
    assert_eq!(row(&world, id).queue_entry().expect("queued").priority, 50);
    assert_eq!(queue_counters(&world, Medium::Email, "support").entered, 1);
}

#[test]
fn erasure_deletes_originals_that_mention_the_subject() {
    let mut world = world_with_anna();
    let files = [(ANNA, "hello"), ("bob@example.org", "ask anna@example.org"), ("carl@example.org", "hello")].map(
        |(from, text)| {
            let mut file = Attachment { bytes: 10, ..Attachment::default() };
            let upload = Change::Upload { file: file.clone(), conversation: None, offset: 0, bytes: vec![7; 10] };
            file.id = commit(&mut world, upload).attachment;
            let mut message = inbound(EMAIL, from, text);
            message.content.original = Some(file.clone());
            let id = receive(&mut world, message);
            act(&mut world, id, "", close());
            file.id
        },
    );
    erase_as_previewed(&mut world, "C-1");
    assert_eq!(files.map(|id| read::attachment(&world.replica.rows, id).is_some()), [false, false, true]);
    assert_eq!(world.state(|state| state.accounts.values().map(|row| row.attachment_bytes).sum::<u64>()), 10);
}
