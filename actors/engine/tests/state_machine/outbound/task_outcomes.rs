//! Outcomes of campaign calls: every call gets an outcome and opt-outs are honoured, even when nodes fail or commands
//! race.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::Cause;
use strowger_model::command::{Action, Command};
use strowger_model::desktop::notes::NONE_GIVEN;
use strowger_model::ids::AgentId;
use strowger_model::limits::DAY_MS;
use strowger_model::outbound::task::read_opt_out;

use crate::crm::customers::LEE;
use crate::harness::{ended, tenant};
use crate::outbound::tasks::{
    add, answer_agent_leg, check_counts, complete_call, customer_leg, set_outcome, start_task, task, world_with,
};

#[test]
fn outcome_is_required_despite_failover_at_hangup() {
    for signs_out in [false, true] {
        let mut world = world_with(|_, _| {});
        let id = add(&mut world, LEE);
        let call = start_task(&mut world, "amy");
        answer_agent_leg(&mut world, call, "1001");
        let leg = customer_leg(&world, call);
        world.answer_leg(call, leg);
        world.advance(60_000);
        if signs_out {
            let agent = AgentId::from("amy");
            world.act(Action::SignOut { agent });
        }
        // The owner fails after reporting the customer's hangup, before it reports the end of the agent's leg.
        let owner = world.row(call).owner.0;
        world.observe(call, vec![ended(leg, Cause::NORMAL)]);
        assert!(world.is_live(call));
        world.node_down(owner, 1);
        world.reconcile();
        assert!(!world.is_live(call));
        let outcome = if signs_out {
            assert_eq!(world.agent("amy"), AgentState::SignedOut);
            NONE_GIVEN
        } else {
            assert_eq!(world.agent("amy"), AgentState::WrapUp);
            set_outcome(&mut world, call, "order");
            "order"
        };
        assert_eq!(world.cdr(call).summary.outcome(), Some(outcome));
        let attempt = task(&world, id).attempts.pop().expect("one attempt");
        assert_eq!(attempt.outcome.as_deref(), Some(outcome));
        check_counts(&world);
    }
}

#[test]
fn late_opt_out_cancels_a_retry_in_progress() {
    let mut world = world_with(|_, _| {});
    let id = add(&mut world, LEE);
    let first = complete_call(&mut world);
    set_outcome(&mut world, first, "later");
    world.now += 2 * DAY_MS + 1_000;
    world.propose(Command::Tick);
    world.register("1002", "desk", 3_600);
    let second = start_task(&mut world, "bob");
    set_outcome(&mut world, first, "no interest");
    world.run();
    assert!(!world.is_live(second), "the phone stops ringing");
    assert_eq!(task(&world, id).state.as_str(), "never");
    let number = LEE.parse().expect("a number");
    assert!(read_opt_out(&world.replica.rows, &tenant(), number).is_some());
    check_counts(&world);
}
