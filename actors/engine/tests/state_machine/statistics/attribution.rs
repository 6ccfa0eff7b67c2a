//! Attribution in statistics and billing: which queue a campaign call counts for, how the recipient of a transfer is
//! credited, and how outcomes set through the API are counted.

use std::collections::BTreeSet;

use strowger_model::acd::agent::AgentState;
use strowger_model::call::LegRole;
use strowger_model::command::{Action, Reply};
use strowger_model::crm::case::{CaseOwner, NewCase};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits::OUTCOME_WAIT_MS;
use strowger_model::outbound::task::{dnc_entries, read_opt_out};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::Contact;
use strowger_model::quality::scorecard::SamplingRule;
use strowger_model::quality::store::reviews_of;
use strowger_model::recording::RecordingRow;
use strowger_model::site::{CampaignSpec, ClientSpec, OutcomeRule, RecordRule, Site, TranscriptionSpec};
use strowger_model::statistics::counters::{StatsCounters, Subject};
use strowger_model::transcript::TranscriptRow;

use crate::call::attended_transfer;
use crate::clients::statements;
use crate::crm::cases;
use crate::harness::{World, tenant};
use crate::outbound::{agentless, tasks};
use crate::pbx::transfer::{establish_call, hang_up, refer};
use crate::quality::reviews;
use crate::recording::policy::answer_all;
use crate::statistics::mixed_days::set_outcome;

const CUSTOMER: &str = "+861062345678";

/// Amy and Bob serve Acme's queue `support` and its campaign. Dan serves only Zeta's `sales`.
pub fn world_with(change: impl FnOnce(&mut Site, &mut CampaignSpec)) -> World {
    let mut world = tasks::world_with(|site, campaign| {
        let outcomes = site.desktop.outcomes.clone();
        *site = statements::outsourced(site.clone());
        site.desktop.outcomes = outcomes;
        let zeta = ClientSpec { queues: ["sales".into()].into(), ..ClientSpec::default() };
        site.clients.insert("zeta".into(), zeta);
        let support = site.queues.get_mut(&"support".into()).expect("configured");
        (support.outcome, support.record) = (OutcomeRule::Required, Some(RecordRule::Always));
        (campaign.record, campaign.wrap_ms) = (Some(RecordRule::Always), 10_000);
        site.transcription.insert("default".into(), TranscriptionSpec::default());
        for (name, queue) in [("acme", "support"), ("zeta", "sales")] {
            let spec = TranscriptionSpec { queues: [queue.into()].into(), ..TranscriptionSpec::default() };
            site.transcription.insert(name.into(), spec);
        }
        site.quality.scorecards.insert("service".into(), reviews::scorecard());
        let rule =
            SamplingRule { scorecard: "service".into(), queues: ["support".into()].into(), ..SamplingRule::default() };
        site.quality.sampling.insert("all".into(), rule);
        change(site, campaign);
    });
    world.register("1004", "desk", 3_600);
    world.sign_in("dan");
    world
}

/// Connects a customer to Amy for a minute. Returns the call, the customer's leg and hers.
pub fn connect(world: &mut World, is_campaign: bool) -> (CallId, LegId, LegId) {
    let call = if is_campaign {
        tasks::add(world, CUSTOMER);
        tasks::start_task(world, "amy")
    } else {
        world.call(CUSTOMER, "4008")
    };
    answer_all(world, call);
    world.advance(60_000);
    let legs: Vec<LegId> = world.row(call).connected_legs().map(|leg| leg.id).collect();
    (call, legs[usize::from(is_campaign)], legs[usize::from(!is_campaign)])
}

fn act(world: &mut World, call: CallId, action: Action) {
    assert_eq!(world.act(action), Reply::Done);
    answer_all(world, call);
}

/// Acme's order count, according to its statistics and to its statement.
fn orders(world: &World) -> (u64, u64) {
    let subjects = [Subject::Queue("support".into()), Subject::Client("acme".into())];
    let intervals = subjects.iter().flat_map(|subject| world.outcomes(subject));
    let counted = intervals.filter_map(|(_, counters)| counters.calls.get("order").copied());
    let terms = world.state(|state| statements::terms(0, state.site(&tenant()).expect("applied")));
    let billed = statements::statement(world, &[terms]).outcomes;
    (counted.sum(), billed.get("order").copied().unwrap_or(0))
}

fn recording(world: &World, call: CallId) -> RecordingRow {
    let id = world.cdr(call).recording.expect("recorded");
    let row = world.replica.rows.get(Table::Recording, &id.0.to_be_bytes());
    decode_row(&row.expect("stored")).expect("a recording")
}

fn reviewed_agents(world: &World, call: CallId) -> Vec<String> {
    let reviews = reviews_of(&world.replica.rows, Contact::Call(call));
    let agents: BTreeSet<_> = reviews.iter().map(|review| review.work.agent.to_string()).collect();
    agents.into_iter().collect()
}

#[test]
fn campaign_calls_are_attributed_to_their_queue_and_client() {
    for (queue, attributed) in
        [(Some("support"), Some("support")), (Some("shared"), Some("shared")), (Some("sales"), None), (None, None)]
    {
        let mut world = world_with(|site, campaign| {
            let spec = site.queues[&"sales".into()].clone();
            site.queues.insert("shared".into(), spec);
            (campaign.queue, campaign.client) = (queue.map(Into::into), Some("acme".into()));
            campaign.agents.insert("amy".into());
        });
        let (call, customer, _) = connect(&mut world, true);
        hang_up(&mut world, call, customer);
        set_outcome(&mut world, call, Some("amy"), "order");
        world.advance(10_000);
        let (cdr, recording) = (world.cdr(call), recording(&world, call));
        for attribution in [cdr.attribution(), recording.attribution()] {
            assert_eq!(attribution.queue().map(|queue| queue.as_str()), attributed);
            assert_eq!(attribution.routed_queues().count(), 0, "not shared");
        }
        let transcript = TranscriptRow::read(&world.replica.rows, recording.id).expect("queued");
        assert_eq!(transcript.pending_at.as_deref(), Some("acme"), "{queue:?}");
        assert_eq!(reviewed_agents(&world, call).len(), usize::from(queue == Some("support")));
        assert_eq!(orders(&world), (1, 1), "{queue:?}");
        assert_eq!(world.queue_stats("support"), StatsCounters::default());
        set_outcome(&mut world, call, None, "later");
        assert_eq!(orders(&world), (0, 0), "{queue:?}");
    }
}

#[test]
fn sale_that_two_agents_record_counts_once() {
    let mut world = world_with(|_, campaign| campaign.content.conversion = vec!["order".to_owned()]);
    let (call, customer, amy) = connect(&mut world, true);
    refer(&mut world, call, amy, "1002");
    answer_all(&mut world, call);
    set_outcome(&mut world, call, Some("amy"), "order");
    hang_up(&mut world, call, customer);
    set_outcome(&mut world, call, Some("bob"), "order");
    assert_eq!(orders(&world), (1, 1));
    set_outcome(&mut world, call, Some("bob"), "later");
    assert_eq!(orders(&world), (1, 1), "Amy's sale stands");
}

#[test]
fn agentless_calls_belong_to_the_campaigns_queue() {
    let mut world = agentless::ivr_campaign(|_| {});
    tasks::add(&mut world, CUSTOMER);
    let call = agentless::dial_round(&mut world)[0];
    let customer = tasks::customer_leg(&world, call);
    world.answer_leg(call, customer);
    hang_up(&mut world, call, customer);
    assert!(world.cdr(call).attribution().has_queue("support"));
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Handover {
    Refer,
    Desktop,
    Consult,
    SecondLine,
    SecondLineReversed,
    MergeAndLeave,
    AddAndLeave,
    AddAndStay,
}

fn hand_to_dan(world: &mut World, call: CallId, amy: LegId, handover: Handover) {
    let (to, by) = ("1004".to_owned(), Some("1001".into()));
    match handover {
        Handover::Refer => {
            refer(world, call, amy, &to);
            answer_all(world, call);
        }
        Handover::Desktop => act(world, call, Action::Transfer { call, to, by }),
        Handover::Consult => {
            act(world, call, Action::Consult { call, to, by });
            act(world, call, Action::CompleteTransfer { call });
        }
        Handover::SecondLine => {
            let (other, line, _) = establish_call(world, "1001", &to);
            attended_transfer::attended_transfer(world, (call, amy), (other, line));
        }
        Handover::SecondLineReversed => {
            let (other, line, _) = establish_call(world, "1001", &to);
            attended_transfer::attended_transfer(world, (other, line), (call, amy));
        }
        Handover::MergeAndLeave => {
            act(world, call, Action::Consult { call, to, by });
            act(world, call, Action::Conference { call, to: None, by: None });
        }
        Handover::AddAndLeave | Handover::AddAndStay => act(world, call, Action::Conference { call, to: Some(to), by }),
    }
    world.advance(5_000);
    if matches!(handover, Handover::MergeAndLeave | Handover::AddAndLeave) {
        hang_up(world, call, amy);
    }
    world.advance(15_000);
}

#[test]
fn transfer_recipient_gets_wrap_up_statistics_and_a_review() {
    use Handover as H;
    for handover in [
        H::Refer,
        H::Desktop,
        H::Consult,
        H::SecondLine,
        H::SecondLineReversed,
        H::MergeAndLeave,
        H::AddAndLeave,
        H::AddAndStay,
    ] {
        for is_campaign in [false, true] {
            println!("{handover:?}, campaign: {is_campaign}");
            let mut world = world_with(|_, _| {});
            let (call, customer, amy) = connect(&mut world, is_campaign);
            hand_to_dan(&mut world, call, amy, handover);
            hang_up(&mut world, call, customer);
            if handover == H::AddAndStay {
                hang_up(&mut world, call, amy);
            }
            world.advance(30_000);
            for (agent, outcome) in [("dan", "order"), ("amy", "later")] {
                assert_eq!(world.agent(agent), AgentState::WrapUp, "{agent}");
                set_outcome(&mut world, call, Some(agent), outcome);
                assert_eq!(world.agent(agent), AgentState::Ready, "{agent}");
            }
            let dan = world.agent_stats("dan");
            assert_eq!((dan.answered, dan.talk_ms, dan.wrap_ms + dan.outbound_wrap_ms), (1, 20_000, 30_000));
            assert!(world.cdr(call).attribution().has_agent("dan"));
            assert!(recording(&world, call).attribution().has_agent("dan"));
            assert_eq!(reviewed_agents(&world, call), ["amy", "dan"]);
            assert_eq!(orders(&world), (1, 1));
            assert!(!world.cdr(call).attribution().has_queue("sales"));
            let support = world.queue_stats("support");
            assert_eq!(support.answered, u64::from(!is_campaign));
            assert_eq!(support == StatsCounters::default(), is_campaign);
        }
    }
}

#[test]
fn transfer_chain_bills_one_sale_and_reviews_each_agent() {
    for is_campaign in [false, true] {
        let mut world = world_with(|_, _| {});
        let (call, customer, amy) = connect(&mut world, is_campaign);
        hand_to_dan(&mut world, call, amy, Handover::Refer);
        let dan = world.leg(call, |role| *role == LegRole::Agent("dan".into()));
        refer(&mut world, call, dan.id, "1002");
        answer_all(&mut world, call);
        world.advance(20_000);
        hang_up(&mut world, call, customer);
        for agent in ["amy", "dan", "bob"] {
            assert_eq!(world.agent(agent), AgentState::WrapUp, "{agent}");
            set_outcome(&mut world, call, Some(agent), "order");
        }
        assert_eq!(orders(&world), (1, 1));
        assert_eq!(reviewed_agents(&world, call), ["amy", "bob", "dan"]);
    }
}

#[test]
fn busy_transfer_recipient_is_attributed() {
    let mut world = world_with(|_, _| {});
    let (call, customer, amy) = connect(&mut world, false);
    let other = world.call("1005", "4009");
    world.agent_answers(other);
    hand_to_dan(&mut world, call, amy, Handover::Desktop);
    world.caller_hangs_up(other);
    hang_up(&mut world, call, customer);
    assert_eq!(world.agent("dan"), AgentState::WrapUp);
    assert_eq!(world.agent_stats("dan").answered, 2);
    assert_eq!(reviewed_agents(&world, call), ["amy", "dan"]);
}

#[test]
fn api_outcome_is_kept_and_ends_forced_wrap_up() {
    for (is_campaign, is_live) in [(false, false), (false, true), (true, false), (true, true)] {
        let mut world = world_with(|_, _| {});
        let (call, customer, _) = connect(&mut world, is_campaign);
        if is_live {
            set_outcome(&mut world, call, None, "order");
        }
        hang_up(&mut world, call, customer);
        world.advance(10_000);
        if !is_live {
            set_outcome(&mut world, call, None, "order");
        }
        assert_eq!(world.agent("amy"), AgentState::Ready);
        assert_eq!(orders(&world), (1, 1));
    }
}

#[test]
fn api_outcome_survives_a_transfer() {
    let mut world = world_with(|_, _| {});
    let (call, customer, amy) = connect(&mut world, false);
    set_outcome(&mut world, call, None, "order");
    hand_to_dan(&mut world, call, amy, Handover::Desktop);
    hang_up(&mut world, call, customer);
    world.advance(20_000);
    assert_eq!((world.agent("amy"), world.agent("dan")), (AgentState::Ready, AgentState::WrapUp));
    world.advance(OUTCOME_WAIT_MS);
    assert_eq!(world.cdr(call).summary.outcome(), Some("order"));
    set_outcome(&mut world, call, Some("dan"), "later");
    assert_eq!(orders(&world), (1, 1));
}

#[test]
fn opt_out_by_transfer_recipient_overrides_a_later_outcome() {
    let mut world = world_with(|_, _| {});
    let (call, customer, amy) = connect(&mut world, true);
    hand_to_dan(&mut world, call, amy, Handover::Desktop);
    set_outcome(&mut world, call, Some("dan"), "no interest");
    set_outcome(&mut world, call, Some("amy"), "later");
    hang_up(&mut world, call, customer);
    let number = CUSTOMER.parse().expect("a number");
    assert!(read_opt_out(&world.replica.rows, &tenant(), number).is_some());
}

#[test]
fn incoming_transfer_preserves_campaign_wrap_up() {
    for campaign_ends_first in [false, true] {
        let mut world = world_with(|_, _| {});
        let (campaign, customer, _) = connect(&mut world, true);
        let (inbound, _, bob) = establish_call(&mut world, "1005", "4008");
        refer(&mut world, inbound, bob, "1001");
        answer_all(&mut world, inbound);
        if !campaign_ends_first {
            world.caller_hangs_up(inbound);
        }
        hang_up(&mut world, campaign, customer);
        world.advance(OUTCOME_WAIT_MS + 10_000);
        assert_eq!(world.cdr(campaign).summary.outcome(), Some("none given"));
    }
}

#[test]
fn outcome_stays_with_the_client_when_its_queue_is_reassigned() {
    for (is_live, owner) in [(true, Some("zeta")), (true, None), (false, Some("zeta"))] {
        let mut world = world_with(|_, _| {});
        let (call, customer, _) = connect(&mut world, false);
        if !is_live {
            hang_up(&mut world, call, customer);
        }
        let row = world.state(|state| state.sites[&tenant()].clone());
        let mut site = Site::clone(&row.site);
        for (name, spec) in &mut site.clients {
            spec.queues = (Some(name.as_str()) == owner).then(|| "support".into()).into_iter().collect();
        }
        world.apply_site(site.clone(), row.version);
        if is_live {
            hang_up(&mut world, call, customer);
        }
        set_outcome(&mut world, call, Some("amy"), "order");
        // Per-client counters are indexed by the queue's successive owners. The queue started without a client, so Acme
        // is index 1 and Zeta index 2.
        let per_client_counters = |world: &World| {
            [1, 2].map(|owner_index| {
                let intervals = world.outcomes(&Subject::Queue("support".into()).per_client_subject(owner_index));
                intervals.iter().map(|(_, counters)| counters.calls["order"]).sum::<u64>()
            })
        };
        assert_eq!(per_client_counters(&world), [1, 0]);
        assert_eq!(orders(&world).0, 1);
        if is_live {
            let terms = statements::terms(0, &site).excluding(site.clients.values().cloned());
            assert_eq!(statements::statement(&world, &[terms]).outcomes["order"], 1);
        }
        let (next, customer, _) = connect(&mut world, false);
        hang_up(&mut world, next, customer);
        set_outcome(&mut world, next, None, "order");
        assert_eq!(per_client_counters(&world), [1, u64::from(owner.is_some())]);
    }
}

#[test]
fn repeating_an_api_outcome_is_not_billed_twice() {
    for is_campaign in [false, true] {
        let mut world = world_with(|_, _| {});
        let (call, customer, amy) = connect(&mut world, is_campaign);
        hand_to_dan(&mut world, call, amy, Handover::Desktop);
        set_outcome(&mut world, call, None, "order");
        set_outcome(&mut world, call, Some("amy"), "order");
        hang_up(&mut world, call, customer);
        assert_eq!(orders(&world), (1, 1));
        set_outcome(&mut world, call, Some("dan"), "later");
        assert_eq!(orders(&world), (1, 1));
    }
}

#[test]
fn case_opened_by_another_clients_agent_goes_to_the_calls_queue() {
    for is_campaign in [false, true] {
        let mut world = world_with(|_, _| {});
        let (call, customer, amy) = connect(&mut world, is_campaign);
        hand_to_dan(&mut world, call, amy, Handover::Desktop);
        hang_up(&mut world, call, customer);
        for (agent, owner) in [("dan", CaseOwner::Queue("support".into())), ("amy", CaseOwner::Agent("amy".into()))] {
            let new = NewCase { call: Some(call), agent: Some(agent.into()), ..NewCase::new("complaint".into()) };
            let id = cases::open(&mut world, new);
            assert_eq!(cases::case(&world, id).content.owner, Some(owner));
        }
    }
}

#[test]
fn opt_out_in_another_clients_queue_goes_on_the_campaign_clients_dnc_list() {
    let mut world = world_with(|site, _| {
        for client in site.clients.values_mut() {
            client.own_dnc = true;
        }
    });
    let (call, customer, amy) = connect(&mut world, true);
    refer(&mut world, call, amy, "4009");
    answer_all(&mut world, call);
    hang_up(&mut world, call, customer);
    assert!(world.cdr(call).attribution().has_queue("sales"));
    set_outcome(&mut world, call, Some("dan"), "no interest");
    let entries = dnc_entries(&world.replica.rows, &tenant(), CUSTOMER.parse().expect("a number"));
    let lists: Vec<_> = entries.into_iter().map(|entry| entry.client).collect();
    assert_eq!(lists, [Some("acme".into())]);
}
