//! The customer timeline: voicemail, campaign calls and imported contacts.

use strowger_model::command::{CrmChange, ImportBatch, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::Formula;
use strowger_model::crm::{Channel, Direction, Interaction, PastContact};
use strowger_model::ids::CampaignName;
use strowger_model::limits::DAY_MS;
use strowger_model::ports::Table;
use strowger_model::site::SegmentSpec;

use crate::crm::cases;
use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of, timeline};
use crate::harness::{World, site, tenant};
use crate::outbound::tasks::{add, choose, talked, world_with};
use crate::voicemail::mailbox::{house, leaves_message};

#[test]
fn message_in_a_mailbox_is_a_contact_of_its_own() {
    let mut world = World::with_site(house());
    put(&mut world, profile("lee", &[LEE]));
    // Too short for a message.
    leaves_message(&mut world, LEE, "5000", 200);
    let call = leaves_message(&mut world, LEE, "5000", 3_000);
    let contacts = timeline(&world, "lee");
    let channels: Vec<Channel> = contacts.iter().map(|one| one.channel).collect();
    assert_eq!(channels, [Channel::Message, Channel::Call], "newest first");
    assert_eq!(contacts[0].call, Some(call));
    assert!(contacts[0].message.is_some() && contacts[1].message.is_none());
}

#[test]
fn call_for_a_campaign_names_the_campaign() {
    let mut world = world_with(|_, _| {});
    put(&mut world, profile("lee", &[LEE]));
    add(&mut world, LEE);
    let call = talked(&mut world);
    choose(&mut world, call, "order");
    let contacts = timeline(&world, "lee");
    assert_eq!(contacts.len(), 1);
    let contact = &contacts[0];
    assert_eq!((contact.channel, contact.direction), (Channel::Campaign, Direction::Out));
    assert_eq!(contact.campaign, Some(CampaignName::from("check")));
    assert_eq!(contact.outcome.as_deref(), Some("order"));
}

#[test]
fn imported_contact_counts_for_segments_and_in_no_figure() {
    let mut site = site();
    site.standing.segments = vec![SegmentSpec {
        name: "often".to_owned(),
        when: Some(Formula::parse("count(contact) > 1").expect("a formula")),
        ..SegmentSpec::default()
    }];
    let mut world = cases::world(site);
    cases::talked(&mut world);
    let lee = |world: &World| read_customer(&world.copy.rows, &tenant(), &"lee".into());
    let before = lee(&world).expect("the customer exists");
    assert!(before.standing.segments.is_empty());
    let counted = [Table::Cdr, Table::Figure, Table::Interval];
    let figures = rows_of(&world.copy.rows, &counted);
    let of_call = timeline(&world, "lee").remove(0);
    let past = Interaction { id: PastContact::id("7"), at: of_call.at.before(DAY_MS), call: None, ..of_call.clone() };
    let file = |contact: &Interaction| ImportBatch {
        count: 1,
        restart: true,
        contacts: vec![PastContact { contact: contact.clone(), moved_from: None }],
        ..batch(0, &[], true)
    };
    assert_eq!(import(&mut world, file(&past)).created, 1);
    assert_eq!(import(&mut world, file(&past)).unchanged, 1);
    let forged = crm(&mut world, CrmChange::Import(file(&of_call)));
    assert!(matches!(forged, Reply::Refused(_)), "{forged:?}");
    assert_eq!(timeline(&world, "lee"), [of_call, past]);
    let after = lee(&world).expect("the customer exists");
    assert!(after.standing.segments.contains("often"));
    assert_eq!(after.last_contact_at, before.last_contact_at);
    assert_eq!(rows_of(&world.copy.rows, &counted), figures);
}
