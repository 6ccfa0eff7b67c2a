//! Quality reviews: scoring, sampling, disputes, calibration, retention and erasure.

use strowger_model::call::LegRole;
use strowger_model::command::{Action, AuthoredCommand, Command, Reply};
use strowger_model::ids::{CallId, ReviewId};
use strowger_model::limits::{DAY_MS, REVIEW_REPLIES};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::score::scores;
use strowger_model::quality::scorecard::{Criterion, CriterionRatings, SamplingRule, Scorecard};
use strowger_model::quality::store::reviews_of;
use strowger_model::quality::{
    Contact, Origin, ReviewAction as Act, ReviewChange, ReviewRequest, ReviewRow, ReviewState,
};
use strowger_model::security::access::{Author, Role};
use strowger_model::site::{RecordRule, Site};
use strowger_model::time::TimeMs;

use crate::crm::erasure;
use crate::harness::{World, site, tenant};
use crate::pbx::transfer;
use crate::security::access;

const CALLER: &str = "+8613912345678";
const ADMIN: Author = Author::Admin { renewals: 0 };
const NA: u8 = u8::MAX;

pub fn scorecard() -> Scorecard {
    let criteria = [("greeting", 1, 1), ("solution", 3, 3), ("hold", 1, 1), ("identity", 0, 1)];
    let criteria = criteria.map(|(name, weight, scale)| Criterion {
        name: name.to_owned(),
        weight,
        scale,
        optional: name == "hold",
        critical: name == "identity",
        ..Criterion::default()
    });
    Scorecard { criteria: criteria.into(), ..Scorecard::default() }
}

fn answers(ratings: &[u8]) -> CriterionRatings {
    let names = scorecard().criteria.into_iter().map(|criterion| criterion.name).chain(["extra".to_owned()]);
    names.zip(ratings.iter().map(|rating| (*rating != NA).then_some(*rating))).collect()
}

fn score(ratings: &[u8], revises: bool) -> Act {
    Act::Score { answers: answers(ratings), feedback: "很好".to_owned(), revises }
}

fn configure(world: &mut World, change: impl FnOnce(&mut Site, &mut SamplingRule)) {
    let (mut site, mut rule) = (site(), SamplingRule { scorecard: "service".to_owned(), ..SamplingRule::default() });
    site.queues.get_mut(&"support".into()).expect("configured").record = Some(RecordRule::Always);
    site.quality.scorecards.insert("service".to_owned(), scorecard());
    site.desktop.outcomes = vec!["complaint/late".to_owned()];
    change(&mut site, &mut rule);
    site.quality.sampling.insert("weekly".to_owned(), rule);
    let base = world.state(|state| state.sites[&tenant()].version);
    assert_eq!(world.apply_site(site, base), Reply::Site { version: base + 1 });
}

fn staffed_world(change: impl FnOnce(&mut Site, &mut SamplingRule)) -> World {
    let mut world = World::with_agents(&["amy"]);
    configure(&mut world, change);
    world
}

fn complete_call(world: &mut World) -> CallId {
    let call = world.call(CALLER, "4008");
    world.agent_answers(call);
    world.advance(60_000);
    world.caller_hangs_up(call);
    world.advance(20_000);
    call
}

fn reviews(world: &World, call: CallId) -> Vec<ReviewRow> {
    reviews_of(&world.replica.rows, Contact::Call(call))
}

fn is_sampled(world: &mut World) -> bool {
    let call = complete_call(world);
    !reviews(world, call).is_empty()
}

fn submit(world: &mut World, author: Author, change: ReviewChange) -> Option<ReviewId> {
    let command = Box::new(Command::Review(change));
    match world.propose(Command::Authored(AuthoredCommand {
        author,
        operation: "review".to_owned(),
        target: String::new(),
        command,
        reason: None,
        idempotency: None,
    })) {
        Reply::Review(id) => Some(id),
        _ => None,
    }
}

fn act(world: &mut World, author: Author, id: ReviewId, action: Act) -> bool {
    submit(world, author, ReviewChange::Act(id, action)).is_some()
}

fn open(world: &mut World, call: CallId, origin: Origin) -> Option<ReviewId> {
    let markers = vec![(1_000, "refund".to_owned())];
    submit(
        world,
        ADMIN,
        ReviewChange::Open(ReviewRequest {
            contact: Contact::Call(call),
            agent: None,
            scorecard: None,
            origin,
            markers,
        }),
    )
}

fn counted_scores(world: &World) -> Vec<u64> {
    scores(&world.replica.rows, TimeMs(0), TimeMs(u64::MAX)).map(|row| row.grade.permille).collect()
}

fn supervisor(world: &mut World) -> Author {
    Author::Token(access::create_token(world, access::spec(Role::Supervisor, "sue"), None))
}

#[test]
fn score_is_weighted_mean_unless_a_critical_criterion_fails() {
    let grade = |ratings: &[u8]| {
        scorecard().grade(&answers(ratings)).map(|grade| (grade.permille, grade.passed, grade.critical))
    };
    assert_eq!(grade(&[1, 3, 1, 1]), Ok((1_000, true, false)));
    assert_eq!(grade(&[1, 2, 1, 1]), Ok((800, true, false)));
    assert_eq!(grade(&[1, 2, NA, 1]), Ok((750, false, false)));
    assert_eq!(grade(&[1, 3, 1, 0]), Ok((0, false, true)));
    for (ratings, error) in [
        (&[1, 4, 1, 1][..], "`solution` needs a rating from 0 to 3"),
        (&[1, 3, 1, NA], "`identity` needs"),
        (&[1, 3], "no rating for hold, identity"),
        (&[1, 3, 1, 1, 1], "unknown criterion `extra`"),
    ] {
        assert!(grade(ratings).expect_err(error).contains(error));
    }
}

#[test]
fn sampling_rules_are_independent_and_match_their_percentage() {
    let rule = SamplingRule { percent: 20, ..SamplingRule::default() };
    let sampled = (0..10_000_u64).map(|index| index << 16).filter(|id| rule.is_sampled("a", *id));
    assert!((1_880..2_120).contains(&sampled.clone().count()));
    assert!((340..460).contains(&sampled.filter(|id| rule.is_sampled("b", *id)).count()));
}

#[test]
fn each_filter_narrows_the_sample() {
    let samples = |change: fn(&mut SamplingRule)| is_sampled(&mut staffed_world(|_, rule| change(rule)));
    assert!(samples(|rule| rule.queues = ["support".into()].into()));
    assert!(samples(|rule| rule.min_duration_ms = 59_000));
    assert!(!samples(|rule| rule.min_duration_ms = 62_000));
    assert!(!samples(|rule| rule.queues = ["sales".into()].into()));
    assert!(!samples(|rule| rule.agents = ["bob".into()].into()));
    assert!(!samples(|rule| rule.teams = ["other".into()].into()));
    assert!(!samples(|rule| rule.channels = ["chat".to_owned()].into()));
    assert!(!samples(|rule| rule.direction = Some(strowger_model::crm::Direction::Out)));
    assert!(!samples(|rule| rule.max_survey_score = Some(5)));
    for unrecorded in [false, true] {
        let mut world = staffed_world(|site, rule| {
            site.queues.values_mut().for_each(|queue| queue.record = None);
            rule.unrecorded = unrecorded;
        });
        assert_eq!(is_sampled(&mut world), unrecorded);
    }
}

#[test]
fn outcome_set_after_the_call_triggers_sampling() {
    let mut world = staffed_world(|_, rule| rule.outcomes = ["complaint".to_owned()].into());
    let call = complete_call(&mut world);
    assert_eq!(reviews(&world, call), []);
    let outcome = Action::Outcome { call, agent: Some("amy".into()), outcome: "complaint/late".to_owned(), note: None };
    assert_eq!(world.act(outcome), Reply::Done);
    assert_eq!(reviews(&world, call).len(), 1);
}

#[test]
fn sampling_quota_uses_a_rolling_window() {
    let mut world = staffed_world(|_, rule| (rule.max_per_agent, rule.days) = (Some(2), 1));
    assert_eq!([(); 3].map(|()| is_sampled(&mut world)), [true, true, false]);
    world.advance(DAY_MS);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    assert!(is_sampled(&mut world));
}

#[test]
fn each_agent_of_a_transferred_call_is_reviewed_for_their_queue() {
    let mut world = World::with_agents(&["amy", "dan"]);
    configure(&mut world, |_, _| {});
    let call = world.call(CALLER, "4008");
    world.agent_answers(call);
    let leg =
        world.state(|state| state.calls[&call].legs.iter().find(|leg| leg.role != LegRole::Caller).map(|leg| leg.id));
    transfer::refer(&mut world, call, leg.expect("the agent's leg"), "4009");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    world.advance(60_000);
    let parts: Vec<_> = reviews(&world, call).into_iter().map(|row| (row.work.agent, row.work.queue)).collect();
    assert_eq!(parts, [("dan".into(), Some("sales".into())), ("amy".into(), Some("support".into()))]);
}

#[test]
fn revision_uses_the_original_scorecard_and_replaces_the_score() {
    let mut world = staffed_world(|_, _| {});
    let (call, sue) = (complete_call(&mut world), supervisor(&mut world));
    let id = reviews(&world, call)[0].id;
    assert_eq!(open(&mut world, call, Origin::Keyword("churn".to_owned())), Some(id));
    assert_eq!(reviews(&world, call)[0].comments[0].by, "keyword:churn");
    assert!(!act(&mut world, sue, id, Act::DeleteComment(1)));
    assert!(act(&mut world, sue, id, score(&[1, 1, 1, 1], false)));
    assert!(!act(&mut world, ADMIN, id, score(&[1, 3, 1, 1], false)), "two reviewers raced");
    configure(&mut world, |site, _| {
        site.quality.scorecards.values_mut().for_each(|scorecard| scorecard.criteria.truncate(1))
    });
    assert_eq!(counted_scores(&world), [600]);

    let disputes = (0..=REVIEW_REPLIES).filter(|_| act(&mut world, sue, id, Act::Dispute("no".to_owned())));
    assert_eq!(disputes.count(), REVIEW_REPLIES);
    world.advance(1_000);
    assert!(act(&mut world, sue, id, score(&[1, 2, 1, 1], true)));
    assert!(act(&mut world, sue, id, Act::Acknowledge(String::new())));
    assert_eq!((counted_scores(&world), reviews(&world, call)[0].state), (vec![800], ReviewState::Acknowledged));

    assert!(!act(&mut world, sue, id, Act::Delete));
    assert!(act(&mut world, ADMIN, id, Act::Delete));
    assert!(counted_scores(&world).is_empty());
}

#[test]
fn calibration_needs_two_reviewers_and_is_excluded_from_scores() {
    let mut world = staffed_world(|_, _| {});
    let (call, sue) = (complete_call(&mut world), supervisor(&mut world));
    let id = open(&mut world, call, Origin::Calibration).expect("opened");
    for (author, closes) in [(sue, false), (sue, false), (ADMIN, true)] {
        assert!(act(&mut world, author, id, score(&[1, 2, 1, 1], false)));
        assert_eq!(act(&mut world, sue, id, Act::Close), closes);
    }
    assert!(!act(&mut world, sue, id, score(&[1, 3, 1, 1], true)));
    assert!(counted_scores(&world).is_empty());
}

#[test]
fn retention_and_erasure_delete_the_review_but_keep_its_score() {
    for erases in [false, true] {
        let mut world = staffed_world(|site, _| site.records_days = 1);
        let call = complete_call(&mut world);
        let id = reviews(&world, call)[0].id;
        assert!(act(&mut world, ADMIN, id, score(&[1, 2, 1, 1], false)));
        if erases {
            let started = erasure::erasure_id(erasure::request_erasure(&mut world, None, Some(CALLER)));
            erasure::finish_erasure(&mut world, started);
        } else {
            world.advance(DAY_MS + 120_000);
        }
        assert_eq!(open(&mut world, call, Origin::Manual), None);
        for table in [Table::Review, Table::ReviewIndex] {
            assert_eq!(world.replica.rows.scan(table, &[], None, 1), []);
        }
        assert_eq!(counted_scores(&world), [800]);
    }
}

#[test]
fn reviewer_edits_comments_and_answers_a_dispute() {
    let mut world = staffed_world(|_, _| {});
    let (call, sue) = (complete_call(&mut world), supervisor(&mut world));
    let id = open(&mut world, call, Origin::Manual).expect("opened");
    assert!(act(&mut world, sue, id, Act::Comment(Some(2_000), "typo".to_owned())));
    let comment = reviews(&world, call)[0].last_comment;
    for action in [
        Act::DeleteComment(comment),
        score(&[1, 1, 1, 1], false),
        Act::Dispute("too low".to_owned()),
        Act::Respond("it stands".to_owned()),
    ] {
        assert!(act(&mut world, sue, id, action));
    }
    let review = &reviews(&world, call)[0];
    assert!(review.comments.iter().all(|comment| comment.text != "typo"));
    assert_eq!((review.state, review.replies.len()), (ReviewState::Scored, 2));
}
