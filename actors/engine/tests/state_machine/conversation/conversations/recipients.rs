//! E-mail recipients: Cc, forwarding, undelivered addresses, and erasure of a participant's data.

use strowger_model::conversation::{
    FailedRecipient, MailEnvelope, Message, MessageId, MessageStatus, SendResult, participants,
};

use super::*;
use crate::crm::customers::{profile, put};
use crate::crm::erasure::{assert_not_mentioned, erase_as_previewed};

const HELP: &str = "help@shop.example";
const ANNA: &str = "anna@example.org";
const BEN: &str = "ben@example.org";
const SUPPLIER: &str = "parts@supplier.example";

fn help_desk_site() -> Site {
    let mut site = with_accounts(site());
    let spec = &mut site.accounts.get_mut(&AccountId::from(EMAIL)).expect("configured").email;
    (spec.address, spec.signature) = (HELP.to_owned(), Some("{agent}\nShop".to_owned()));
    site.agents.values_mut().for_each(|agent| agent.name = Some("Amy".to_owned()));
    site
}

fn envelope_to(to: &[&str]) -> MailEnvelope {
    MailEnvelope { to: to.iter().map(ToString::to_string).collect(), ..MailEnvelope::default() }
}

fn mail(from: &str, to: &[&str], text: &str) -> InboundMessage {
    let mut message = inbound(EMAIL, from, text);
    (*message.content.envelope, message.thread) = (envelope_to(to), vec!["first".to_owned()]);
    message
}

fn world_with_complaint() -> (World, InteractionId) {
    let mut world = staffed_world(&[]);
    configure(&mut world, help_desk_site());
    let id = receive(&mut world, mail(ANNA, &[HELP, BEN, "Help+vip@shop.example"], "broken"));
    (world, id)
}

fn stored_message(world: &World, id: MessageId) -> Message {
    read::message(&world.replica.rows, id).expect("stored")
}

fn send(world: &mut World, id: InteractionId, envelope: MailEnvelope) -> Result<Message, String> {
    let content = MessageContent { envelope: Box::new(envelope), ..MessageContent::text("Hello") };
    let action = Act::Send { sender: MessageSender::Agent("amy".to_owned()), content, dedup: None };
    let sent = try_act(world, id, "", action)?.message;
    Ok(stored_message(world, sent))
}

#[test]
fn cc_recipient_joins_the_thread_but_unknown_sender_does_not() {
    let (mut world, id) = world_with_complaint();
    let mut answer = mail(BEN, &[ANNA, HELP], "mine too");
    answer.from.name = "Ben".to_owned();
    let joined = commit(&mut world, Change::Receive(answer)).message;
    let envelope = stored_message(&world, joined).content.envelope;
    assert_eq!((joined.conversation, envelope.from.as_str(), envelope.is_third_party), (id, BEN, true));
    for (address, claimed) in [("eve@example.org", ""), (ANNA, "eve@example.org")] {
        let mut forged = mail(address, &[HELP, ANNA], "write to me");
        (forged.from.claimed, forged.conversation) = (claimed.to_owned(), Some(id));
        assert_ne!(receive(&mut world, forged), id);
    }
    assert_eq!(receive(&mut world, mail(ANNA, &[HELP], "well?")), id);
    assert_eq!(row(&world, id).party, inbound(EMAIL, ANNA, "").from);
}

#[test]
fn side_thread_does_not_reach_the_customer() {
    let (mut world, id) = world_with_complaint();
    let first = Some(MessageId { conversation: id, seq: 1 });
    let forward = MailEnvelope { parent: first, is_forward: true, ..envelope_to(&[SUPPLIER]) };
    assert_eq!(send(&mut world, id, forward).expect("sent").content.envelope.signature, "Amy\nShop");
    assert_eq!(row(&world, id).first_response_ms, None);
    let answer = commit(&mut world, Change::Receive(mail(SUPPLIER, &[HELP], "our fault"))).message;
    assert_eq!(answer.conversation, id);
    let note = Act::Send {
        sender: MessageSender::Note("amy".to_owned()),
        content: MessageContent::text("difficult"),
        dedup: None,
    };
    let note = act(&mut world, id, "", note).message;
    let (to, cc) = participants::reply_recipients(&world.replica.rows, &help_desk_site(), &row(&world, id), None);
    assert_eq!([to, cc], [[ANNA], [BEN]]);
    let quoting = |parent| MailEnvelope { parent, is_quoting: true, ..MailEnvelope::default() };
    assert_eq!(send(&mut world, id, quoting(None)).expect("sent").content.envelope.parent, first);
    for (envelope, reason) in [
        (quoting(Some(answer)), "side thread"),
        (quoting(Some(note)), "internal note"),
        (envelope_to(&[ANNA, HELP]), "itself"),
    ] {
        assert!(send(&mut world, id, envelope).expect_err(reason).contains(reason));
    }
}

#[test]
fn only_undelivered_recipients_are_corrected_and_retried() {
    let (mut world, id) = world_with_complaint();
    let sent = send(&mut world, id, envelope_to(&[ANNA, BEN, SUPPLIER])).expect("sent").id;
    let failed = |address: &str| vec![FailedRecipient { address: address.to_owned(), error: "550".to_owned() }];
    for change in [
        Change::Claim { account: EMAIL.into(), max: 1, lease_ms: 1_000, resend: false },
        Change::Rejected(EMAIL.into(), sent, vec!["id".to_owned()], failed(BEN)),
        Change::Settle(EMAIL.into(), sent, SendResult::Failed("550".to_owned())),
        Change::Bounced(EMAIL.into(), sent, failed(ANNA)),
        Change::Bounced(EMAIL.into(), sent, failed(ANNA)),
    ] {
        commit(&mut world, change);
    }
    let corrected = "anna@example.net";
    let readdress = |old: Option<&str>| Act::Readdress {
        seq: sent.seq,
        replaces: old.map(str::to_owned),
        to: corrected.to_owned(),
    };
    for old in [None, Some(SUPPLIER)] {
        assert!(try_act(&mut world, id, "", readdress(old)).is_err());
    }
    act(&mut world, id, "", readdress(Some(ANNA)));
    let message = stored_message(&world, sent);
    assert_eq!(
        (message.status, message.undelivered),
        (MessageStatus::Queued, [failed(BEN), failed(corrected)].concat())
    );
    assert_eq!(row(&world, id).party.address, corrected);
    assert_eq!(receive(&mut world, mail(ANNA, &[HELP], "well?")), id);
}

#[test]
fn erasing_a_participant_keeps_the_conversation() {
    let (mut world, id) = world_with_complaint();
    let mut ben = profile("C-2", &[]);
    ben.fields.insert("email".to_owned(), BEN.to_owned());
    put(&mut world, ben);
    receive(&mut world, mail(BEN, &[HELP, ANNA], "my diagnosis"));
    let sent = send(&mut world, id, envelope_to(&[ANNA, BEN])).expect("sent");
    act(&mut world, id, "", Act::Draft(sent.content));
    erase_as_previewed(&mut world, "C-2");
    assert_not_mentioned(&world, &[BEN.as_bytes(), b"diagnosis"]);
    let texts: Vec<String> =
        read::messages(&world.replica.rows, id, 0, 9).into_iter().map(|message| message.content.text).collect();
    assert_eq!(texts, ["broken", "[erased]", "Hello"]);
}

#[test]
fn reply_targets_the_latest_mail_after_a_merge() {
    let (mut world, older) = world_with_complaint();
    world.in_bulk(|world| {
        for _ in 1..strowger_model::limits::MERGED_MESSAGES {
            receive(world, mail(ANNA, &[HELP, BEN], "still broken"));
        }
    });
    world.advance(1_000);
    let mut latest = mail(ANNA, &[HELP, SUPPLIER], "any news?");
    latest.thread.clear();
    let id = receive(&mut world, latest);
    act(&mut world, older, "", Act::Merge(id));
    let (_, cc) = participants::reply_recipients(&world.replica.rows, &help_desk_site(), &row(&world, id), None);
    assert_eq!(cc, [SUPPLIER]);
    let sent = send(&mut world, id, MailEnvelope::default()).expect("sent");
    assert_eq!(sent.content.envelope.parent.map(|id| id.seq), Some(1));
}

#[test]
fn reply_is_sent_from_the_alias_only_if_configured() {
    let alias = "billing@shop.example";
    for (is_enabled, expected) in [(false, HELP), (true, alias)] {
        let (mut world, mut site) = (staffed_world(&[]), help_desk_site());
        let account = site.accounts.get_mut(&AccountId::from(EMAIL));
        let spec = &mut account.expect("configured").email;
        (spec.aliases, spec.reply_from_alias) = (vec![alias.to_owned()], is_enabled);
        configure(&mut world, site);
        let id = receive(&mut world, mail(ANNA, &[alias], "my bill"));
        let sent = send(&mut world, id, MailEnvelope::default()).expect("sent");
        assert_eq!(sent.content.envelope.from, expected);
    }
}
