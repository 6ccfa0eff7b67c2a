//! The customer timeline: voicemail, campaign calls and imported contacts.

use strowger_model::command::{CrmChange, ImportBatch, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::Formula;
use strowger_model::crm::{Channel, Direction, HistoricalContact, Interaction};
use strowger_model::ids::CampaignName;
use strowger_model::limits::DAY_MS;
use strowger_model::ports::Table;
use strowger_model::site::SegmentSpec;

use crate::crm::cases;
use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of, timeline};
use crate::harness::{World, site, tenant};
use crate::outbound::tasks::{add, complete_call, set_outcome, world_with};
use crate::voicemail::mailbox::{leave_message, voicemail_site};

#[test]
fn voicemail_has_its_own_timeline_channel() {
    let mut world = World::with_site(voicemail_site());
    put(&mut world, profile("lee", &[LEE]));
    // Too short for a message.
    leave_message(&mut world, LEE, "5000", 200);
    let call = leave_message(&mut world, LEE, "5000", 3_000);
    let contacts = timeline(&world, "lee");
    let channels: Vec<Channel> = contacts.iter().map(|interaction| interaction.channel).collect();
    assert_eq!(channels, [Channel::Voicemail, Channel::Call], "newest first");
    assert_eq!(contacts[0].call, Some(call));
    assert!(contacts[0].voicemail.is_some() && contacts[1].voicemail.is_none());
}

#[test]
fn campaign_call_records_its_campaign() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    add(&mut world, LEE);
    let call = complete_call(&mut world);
    set_outcome(&mut world, call, "order");
    let contacts = timeline(&world, "lee");
    assert_eq!(contacts.len(), 1);
    let contact = &contacts[0];
    assert_eq!((contact.channel, contact.direction), (Channel::Campaign, Direction::Out));
    assert_eq!(contact.campaign, Some(CampaignName::from("check")));
    assert_eq!(contact.outcome.as_deref(), Some("order"));
}

#[test]
fn imported_contact_affects_segments_but_not_stats() {
    let mut site = site();
    site.segmentation.segments = vec![SegmentSpec {
        name: "often".to_owned(),
        when: Some(Formula::parse("count(contact) > 1").expect("a formula")),
        ..SegmentSpec::default()
    }];
    let mut world = cases::world(site);
    cases::completed_call(&mut world);
    let lee = |world: &World| read_customer(&world.replica.rows, &tenant(), &"lee".into());
    let before = lee(&world).expect("the customer exists");
    assert!(before.derived.segments.is_empty());
    let stats_tables = [Table::Cdr, Table::Stats, Table::Interval];
    let stats = rows_of(&world.replica.rows, &stats_tables);
    let from_call = timeline(&world, "lee").remove(0);
    let past = Interaction {
        id: HistoricalContact::id("7"),
        at: from_call.at.before(DAY_MS),
        call: None,
        ..from_call.clone()
    };
    let file = |contact: &Interaction| ImportBatch {
        count: 1,
        restart: true,
        contacts: vec![HistoricalContact { contact: contact.clone(), moved_from: None }],
        ..batch(0, &[], true)
    };
    assert_eq!(import(&mut world, file(&past)).created, 1);
    assert_eq!(import(&mut world, file(&past)).unchanged, 1);
    let forged = crm(&mut world, CrmChange::Import(file(&from_call)));
    assert!(matches!(forged, Reply::Refused(_)), "{forged:?}");
    assert_eq!(timeline(&world, "lee"), [from_call, past]);
    let after = lee(&world).expect("the customer exists");
    assert!(after.derived.segments.contains("often"));
    assert_eq!(after.last_contact_at, before.last_contact_at);
    assert_eq!(rows_of(&world.replica.rows, &stats_tables), stats);
}
