//! Transcripts: the job queue, deletion, matching and masking.

use strowger_model::command::{Command, Rejection, Reply};
use strowger_model::ids::{QueueName, RecordingId};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::Contact;
use strowger_model::quality::scorecard::SamplingRule;
use strowger_model::quality::store::reviews_of;
use strowger_model::site::{RecordRule, SummarySpec, TranscriptionSpec};
use strowger_model::transcript::card::mask_card_data;
use strowger_model::transcript::phrase_match::{Phrase, TranscriptTokens, mask_digits};
use strowger_model::transcript::summary::SummaryChange;
use strowger_model::transcript::{KeywordHits, Speaker, TranscriptChange, TranscriptRow, Utterance};
use strowger_state::tables::calls::RECORDING;

use crate::crm::erasure::{erasure_id, finish_erasure, request_erasure};
use crate::harness::{World, site};
use crate::quality::reviews::scorecard;

/// Parses a dialogue in which the speaker alternates between customer and agent at each `|`.
fn dialogue(text: &str) -> Vec<Utterance> {
    let turns = text.split('|').zip(Speaker::ALL.into_iter().cycle()).zip(0..);
    turns
        .map(|((text, speaker), at)| Utterance { speaker, start_ms: at, end_ms: at + 1, text: text.to_owned() })
        .collect()
}

fn finish(world: &mut World, id: RecordingId, text: &str) -> Reply {
    world.propose(Command::Transcript(
        id,
        TranscriptChange::Done { utterances: dialogue(text), keywords: KeywordHits::new() },
    ))
}

#[test]
fn transcripts_summaries_and_jobs_are_deleted_with_their_recordings() {
    let mut site = site();
    site.recordings.days = 1;
    site.queues.get_mut(&QueueName::from("support")).expect("the queue").record = Some(RecordRule::Always);
    site.transcription.insert("stt".into(), TranscriptionSpec::default());
    site.summaries.insert("llm".into(), SummarySpec { queues: ["support".into()].into(), ..SummarySpec::default() });
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let [erased, other, _] = ["+8613912345678", "+4930555002", "+4930555003"].map(|number| {
        let call = world.call(number, "4008");
        world.agent_answers(call);
        world.caller_hangs_up(call);
        world.advance(60_000);
        world.cdr(call).recording.expect("the call is recorded")
    });
    let counts = |world: &World| {
        [Table::Transcript, Table::TranscriptQueue].map(|table| world.replica.rows.scan(table, &[], None, 9).len())
    };
    assert_eq!(counts(&world), [3, 3]);
    for (change, pending) in [(TranscriptChange::Failed("HTTP 400".to_owned()), 2), (TranscriptChange::Request, 3)] {
        world.propose(Command::Transcript(other, change));
        assert_eq!(counts(&world), [3, pending]);
    }
    finish(&mut world, erased, "This is Anna");
    finish(&mut world, other, "Ring her on 139 1234 5678");
    assert_eq!(finish(&mut world, other, "late"), Reply::Refused(Rejection::Stale));
    let summaries = |world: &World| world.replica.rows.scan(Table::Summary, &[], None, 9).len();
    for id in [erased, other] {
        let call = RECORDING.read(&world.replica.rows, &id.0.to_be_bytes()).expect("stored").call;
        let change =
            SummaryChange::Generated { endpoint: "llm".into(), model: "m".into(), text: "x".into(), outcome: None };
        assert_eq!(world.propose(Command::Summary(Contact::Call(call), change)), Reply::Done);
    }
    let erasure = erasure_id(request_erasure(&mut world, None, Some("+8613912345678")));
    finish_erasure(&mut world, erasure);
    finish(&mut world, erased, "This is Anna");
    assert_eq!((counts(&world), summaries(&world)), ([2, 1], 1));
    let row = TranscriptRow::read(&world.replica.rows, other).expect("the other transcript remains");
    assert_eq!(row.utterances[0].text, "Ring her on [erased]");
    world.advance(2 * DAY_MS);
    world.propose(Command::Tick);
    assert_eq!((counts(&world), summaries(&world)), ([0, 0], 0));
}

#[test]
fn sampled_review_is_drafted_once_its_call_is_transcribed() {
    let mut site = site();
    site.queues.get_mut(&QueueName::from("support")).expect("the queue").record = Some(RecordRule::Always);
    site.transcription.insert("stt".into(), TranscriptionSpec::default());
    let summaries = SummarySpec { queues: ["support".into()].into(), draft_reviews: true, ..SummarySpec::default() };
    site.summaries.insert("llm".into(), summaries);
    site.quality.scorecards.insert("service".into(), scorecard());
    site.quality.sampling.insert("all".into(), SamplingRule { scorecard: "service".into(), ..SamplingRule::default() });
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let call = world.call("+4930555002", "4008");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    world.advance(60_000);
    let (contact, review) = (Contact::Call(call), reviews_of(&world.replica.rows, Contact::Call(call))[0].id);
    let drafted = SummaryChange::Drafted { endpoint: "llm".into(), model: "m".into(), review, ratings: Vec::new() };
    assert_eq!(world.propose(Command::Summary(contact, drafted.clone())), Reply::Refused(Rejection::Stale));
    let recording = world.cdr(call).recording.expect("the call is recorded");
    finish(&mut world, recording, "Hello|Good morning");
    assert_eq!(world.propose(Command::Summary(contact, drafted)), Reply::Done);
}

#[test]
fn phrases_match_words_and_chinese_characters() {
    let utterances = dialogue("Cancellation! I'll call my|Sorry|LAWYER.|您的ＶＩＰ退 款到了");
    let tokens = TranscriptTokens::from_utterances(&utterances, None);
    for (query, turn) in [
        ("cancel", None),
        ("cancel*", Some(0)),
        ("\"my lawyer\"", Some(0)),
        ("lawyer", Some(2)),
        ("\"lawyer sorry\"", None),
        ("vip退款", Some(3)),
        ("款退", None),
    ] {
        assert_eq!(tokens.find(&Phrase::terms(query)[0]).map(|utterance| utterance.start_ms), turn, "{query}");
    }
    assert!(Phrase::terms("* ?").is_empty());
}

#[test]
fn card_numbers_are_masked_however_they_are_spoken() {
    for (spoken, stored) in [
        ("It is 4111-1111-1111-1111, order 52", "It is ****-****-****-****, order 52"),
        ("4111 1111|Go on|and forty two, oh nine", "**** ****|Go on|and ** *, * *"),
        ("卡号六二二二，零二幺幺３４５６。", "卡号****，********。"),
        ("6222，然后0211，對，三十四56", "****，然后****，對，*****"),
        ("4111, yeah, 1111, 2 o 22", "****, yeah, ****, * * **"),
        ("one order of 2026 for 49.90", "one order of 2026 for 49.90"),
    ] {
        let mut utterances = dialogue(spoken);
        mask_digits(&mut utterances, 12);
        assert_eq!(utterances, dialogue(stored));
    }
}

#[test]
fn expiry_dates_and_security_codes_are_masked() {
    for (spoken, stored) in [
        (
            "4111 1111 1111 1111, expiry 12/29, security code 737",
            "**** **** **** ****, expiry **/**, security code ***",
        ),
        ("4111111111111111, December 2029, 737", "****************, ** ****, ***"),
        ("When does the card expire?|One moment. May twenty nine", "When does the card expire?|One moment. ** ** *"),
        ("The CVV2?|seven|Go on|three seven|So that is 737. May I?", "The CVV2?|*|Go on|* *|So that is ***. May I?"),
        ("Expiry and CVC?|12/29, the other is 737, no, 738", "Expiry and CVC?|**/**, the other is ***, no, ***"),
        ("Kreditkarte, gültig bis: 12/29, Prüfnummer: 737", "Kreditkarte, gültig bis: **/**, Prüfnummer: ***"),
        ("Le cryptogramme ?|trois deux un", "Le cryptogramme ?|* * *"),
        ("El código de seguridad es 321, pedido 4711", "El código de seguridad es ***, pedido 4711"),
        ("O código de segurança é 654", "O código de segurança é ***"),
        ("My card is 4111 1111, next is 1111 1111", "My card is **** ****, next is **** ****"),
        (
            "Die Kartennummer?|4111 und dann 1111|Weiter|dann 1111 und zuletzt 1111",
            "Die Kartennummer?|**** und dann ****|Weiter|dann **** und zuletzt ****",
        ),
        ("737 is the security code", "*** is the security code"),
        ("My card expires 12/29. Come on 5 March", "My card expires **/**. Come on 5 March"),
        ("信用卡有效期？|二九年十二月|背面后三位？|七三七", "信用卡有效期？|**年**月|背面后三位？|***"),
        ("安全码是７３７，请在3月15日送货", "安全码是***，请在3月15日送货"),
    ] {
        let mut utterances = dialogue(spoken);
        mask_card_data(&mut utterances, 12);
        assert_eq!(utterances, dialogue(stored));
    }
}

#[test]
fn ordinary_dates_and_numbers_are_not_masked() {
    for (text, digits_min) in [
        ("It expires on 12/29", 12),
        ("Orders 4711 and also 4712, then maybe 4713", 12),
        ("I paid by card on 12/29, 737 euros", 12),
        ("I pay by card.|Fine. Your contract expires in March 2027", 12),
        ("We never ask for the security code. Your order is 4711", 12),
        ("我刷卡。|合同有效期到2027年3月", 12),
        ("security code 737", 0),
    ] {
        let mut utterances = dialogue(text);
        mask_card_data(&mut utterances, digits_min);
        assert_eq!(utterances, dialogue(text));
    }
}

#[test]
fn phrases_fold_sharp_s_and_stay_within_a_chinese_sentence() {
    for (query, text, offset) in [
        ("strasse", "die Straße", Some(4)),
        ("Straße", "STRASSE", Some(0)),
        ("退款", "不退。款到", None),
        ("退款", "退。款退款", Some(9)),
        ("退。款", "不退。款到", Some(3)),
    ] {
        assert_eq!(Phrase::terms(query)[0].find_in(text), offset, "{text}");
    }
}
