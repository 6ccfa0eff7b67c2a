//! The voice bot flow step: routing on the bot's result, the data that it returns, failover and configuration changes.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::CallId;
use strowger_model::ivr::flow::bot::{BotFailure, BotReport, BotStatus};
use strowger_model::site::{BotStep, FlowSpec, FlowStep, IvrTarget, Site, StreamSpec};

use crate::harness::World;
use crate::ivr::menu::{audio_prompt, destination, extension, flow, number, queue, world};

fn site() -> Site {
    let mut site = crate::site::site();
    site.bots.insert("ada".into(), StreamSpec { fields: ["intent".into()].into(), ..StreamSpec::default() });
    let bot = BotStep {
        bot: "ada".into(),
        handover: vec![IvrTarget::To(queue("support"))],
        otherwise: IvrTarget::To(queue("sales")),
    };
    let steps = vec![FlowStep::Bot(bot), FlowStep::Go(IvrTarget::To(extension("1001")))];
    site.flows.insert("front".into(), FlowSpec::new(steps));
    site.numbers.insert("5001".into(), number(flow("front")));
    site
}

fn call_to_bot() -> (World, CallId) {
    let mut world = world(site());
    let call = world.call("+4930555", "5001");
    (world, call)
}

fn report(world: &mut World, call: CallId, prompt: u32, status: BotStatus) {
    let data = [("intent".into(), "billing".into()), ("verstat".into(), "passed".into())].into();
    let (leg, report) = (world.caller_leg(call), BotReport { data, status, error: String::new() });
    world.observe(call, vec![Observation::Bot { leg, prompt, report }]);
}

#[test]
fn bot_result_routes_the_call_and_only_declared_fields_are_kept() {
    for (status, expected) in [
        (BotStatus::Completed, "extension 1001"),
        (BotStatus::Handover("queue:support".into()), "queue support"),
        (BotStatus::Handover("extension:1002".into()), "queue sales"),
        (BotStatus::Failed(BotFailure::Timeout), "queue sales"),
    ] {
        let (mut world, call) = call_to_bot();
        report(&mut world, call, 0, BotStatus::Completed);
        report(&mut world, call, 1, status);
        assert_eq!(destination(&world, call), expected);
        assert_eq!(Vec::from_iter(world.row(call).data.variables.keys()), ["intent"]);
    }
}

#[test]
fn session_survives_failover_and_an_edit_of_its_flow() {
    let (mut world, call) = call_to_bot();
    report(&mut world, call, 1, BotStatus::Active);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.reconcile();
    let row = world.row(call);
    assert_ne!(row.owner, owner);
    assert_eq!(row.steady_audio(&row.legs[0]), Audio::Bot(1));
    assert_eq!(row.ivr().expect("in the flow").run.values["intent"], "billing");
    let mut edited = site();
    for flow in edited.flows.values_mut() {
        flow.steps.insert(0, FlowStep::Play(audio_prompt(21)));
    }
    world.apply_site(edited.clone(), 1);
    world.state(|state| assert_eq!(state.site(&row.tenant).expect("a site").flows, edited.flows));
    report(&mut world, call, 1, BotStatus::Completed);
    assert_eq!(destination(&world, call), "extension 1001");
}

#[test]
fn hangup_is_self_service_only_after_the_bot_responded() {
    for (status, expected) in
        [(BotStatus::Connecting, Disposition::Abandoned), (BotStatus::Active, Disposition::SelfService)]
    {
        let (mut world, call) = call_to_bot();
        report(&mut world, call, 1, status);
        world.caller_hangs_up(call);
        assert_eq!(world.cdr(call).disposition, expected);
    }
}

#[test]
fn bot_call_can_be_transferred_or_hung_up() {
    for (to, expected) in [("support", "queue support"), ("queue:sales", "queue sales"), ("1001", "extension 1001")] {
        let (mut world, call) = call_to_bot();
        let transfer = |to: &str| Action::Transfer { call, to: to.to_owned(), by: None };
        assert_ne!(world.act(transfer("0123456")), Reply::Done);
        assert_eq!(world.act(transfer(to)), Reply::Done);
        assert_eq!(destination(&world, call), expected);
        let (mut world, call) = call_to_bot();
        let to = to.to_owned();
        assert_eq!(world.act(Action::Redirect { call, to }), Reply::Done);
        assert_eq!(destination(&world, call), expected);
    }
    let (mut world, call) = call_to_bot();
    report(&mut world, call, 1, BotStatus::Active);
    world.act(Action::Hangup { call });
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::SelfService);
}
