//! Menus and flows: DTMF routing, failover and routing loops.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, Extension, FlowName, MenuName, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::IvrInput;
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::limits;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::site::{
    AfterHoursAction, CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, MenuSpec, NumberSpec, Prompt, RecordRule,
    RingGroupSpec, Script, Site, Target, find_routing_loop,
};

use crate::harness::World;
use crate::pbx::transfer::{establish_call, leg_audio, refer};
use crate::site::site;

// Prompts, identified by the first byte of their blob ID.
const MENU: u8 = 10;
const HELLO: u8 = 20;
const ORDER: u8 = 21;
const CODE: u8 = 22;

const SECRET: &str = "864209";

fn menu(name: &str) -> Target {
    Target::Script(Script::Menu(name.into()))
}

pub fn flow(name: &str) -> Target {
    Target::Script(Script::Flow(name.into()))
}

pub fn queue(name: &str) -> Target {
    Target::Queue(QueueName::from(name))
}

pub fn extension(number: &str) -> Target {
    Target::Extension(Extension::from(number))
}

pub fn audio_prompt(byte: u8) -> Prompt {
    Prompt { audio: BlobId([byte; 32]), file: String::new(), text: None }
}

fn collect_step(byte: u8, digits: DigitRule, otherwise: IvrTarget) -> FlowStep {
    FlowStep::Collect(CollectSpec {
        accept: Vec::new(),
        prompt: audio_prompt(byte),
        digits,
        wait_ms: 5_000,
        tries: 2,
        otherwise,
    })
}

pub fn number(target: Target) -> NumberSpec {
    NumberSpec { target, public: true, greeting: None, hours: None, record: None, alerting: Default::default() }
}

/// The menu `main` at 5000, and the flow `order` at 5001.
pub fn menu_site() -> Site {
    let mut site = site();
    let keys = [
        ('1', IvrTarget::To(queue("support"))),
        ('2', IvrTarget::To(extension("1002"))),
        ('3', IvrTarget::To(flow("order"))),
        ('9', IvrTarget::Repeat),
        ('*', IvrTarget::Back),
    ];
    let keys = keys.into_iter();
    let main = MenuSpec {
        prompt: audio_prompt(MENU),
        keys: keys.filter_map(|(key, target)| Some((DtmfDigit::parse(key)?, target))).collect(),
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::To(queue("sales")),
        ..MenuSpec::default()
    };
    site.menus.insert("main".into(), main);
    let order = DigitRule::Any { min: 2, max: 4, into: "order".to_string() };
    let steps = vec![
        FlowStep::Play(audio_prompt(HELLO)),
        collect_step(ORDER, order, IvrTarget::Back),
        FlowStep::When { name: "order".to_string(), is: "77".to_string(), go: IvrTarget::To(extension("1002")) },
        collect_step(CODE, DigitRule::Code(SECRET.to_string()), IvrTarget::HangUp),
        FlowStep::Set { name: "language".to_string(), to: "en".to_string() },
        FlowStep::Go(IvrTarget::To(queue("support"))),
    ];
    site.flows.insert("order".into(), FlowSpec::new(steps));
    site.numbers.insert("5000".into(), number(menu("main")));
    site.numbers.insert("5001".into(), number(flow("order")));
    site
}

pub fn world(site: Site) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1002"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

/// The prompt being played, as the first byte of its blob ID. Asserts that the call's owner node is playing the prompt
/// that the call row specifies.
fn current_prompt(world: &World, call: CallId) -> u8 {
    let row = world.row(call);
    let (ivr, caller) = (row.ivr(), row.caller());
    let ivr = ivr.expect("the caller is in a menu or flow");
    let audio = Audio::MenuPrompt(ivr.prompt, ivr.run.prompt);
    let caller = caller.expect("there is a caller").id;
    assert_eq!(leg_audio(world, call, caller), audio);
    ivr.prompt.0[0]
}

pub fn answer_prompt(world: &mut World, call: CallId, prompt: u32, answer: IvrInput) {
    let leg = world.row(call).caller().expect("there is a caller").id;
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

/// Enters DTMF digits, then lets the inter-digit timeout expire if needed.
pub fn enter_digits(world: &mut World, call: CallId, digits: &str) {
    let expected = world.state(|state| state.expected_input(&state.calls[&call]));
    let expected = expected.expect("the caller is in a menu or flow");
    let mut collector = DigitCollector::default();
    let mut answer = None;
    for digit in digits.chars().filter_map(DtmfDigit::parse) {
        answer = collector.push_digit(digit, Some(&expected));
    }
    let answer = answer.or_else(|| collector.on_timeout(&expected));
    let prompt = world.row(call).ivr().expect("the caller is in the IVR").run.prompt;
    match answer.expect("the timeout completes the input") {
        CollectedInput::Answer(answer) => answer_prompt(world, call, prompt, answer),
        CollectedInput::SecureDtmf(digits) => panic!("{digits:?} must be validated first"),
    }
}

/// The queue or extension that the call has reached.
pub fn destination(world: &World, call: CallId) -> String {
    let row = world.row(call);
    match (&row.queue_entry, row.legs.last().map(|leg| &leg.role)) {
        (Some(entry), _) => format!("queue {}", entry.queue),
        (None, Some(LegRole::Extension(extension))) => format!("extension {extension}"),
        (None, other) => format!("{} {other:?}", world.call_state(call)),
    }
}

/// Each case holds the dialled number, the digits entered at each prompt, and the expected destination.
const ROUTING_CASES: &[(&str, &[&str], &str)] = &[
    ("5000", &["1"], "queue support"),
    ("5000", &["2"], "extension 1002"),
    ("5000", &["9", "9", "1"], "queue support"),
    ("5000", &["", ""], "queue sales"),
    ("5000", &["5", "4"], "queue sales"),
    ("5000", &["5", "1"], "queue support"),
    ("5000", &["", "9", "", "1"], "queue support"),
    ("5000", &["*", "1"], "queue support"),
    ("5000", &["3", "", "77"], "extension 1002"),
    ("5000", &["3", "", "7", "", "1"], "queue support"),
    ("5001", &["", "7777", SECRET], "queue support"),
    ("5001", &["", "77#"], "extension 1002"),
];

#[test]
fn dtmf_routes_to_the_configured_target() {
    for (number, digits, expected) in ROUTING_CASES {
        let mut world = world(menu_site());
        let call = world.call("+4930555", number);
        for digits in *digits {
            assert_eq!(world.call_state(call), "menu");
            current_prompt(&world, call);
            enter_digits(&mut world, call, digits);
        }
        assert_eq!(destination(&world, call), *expected, "{number} {digits:?}");
    }
}

#[test]
fn failover_replays_the_prompt_and_keeps_collected_digits() {
    let mut world = world(menu_site());
    let log_start = world.log.len();
    let call = world.call("+4930555", "5001");
    assert_eq!(current_prompt(&world, call), HELLO);
    enter_digits(&mut world, call, "");
    assert_eq!(current_prompt(&world, call), ORDER);
    enter_digits(&mut world, call, "1234");
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.reconcile();
    let row = world.row(call);
    assert_ne!(row.owner, before.owner);
    assert_eq!(current_prompt(&world, call), CODE);
    let run = &row.ivr().expect("the caller is in the IVR").run;
    assert_eq!(run.values["order"], "1234");
    enter_digits(&mut world, call, SECRET);
    assert_eq!(destination(&world, call), "queue support");
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    let [session] = &cdr.menus[..] else {
        panic!("{cdr:?}");
    };
    assert_eq!(session.script.to_string(), "flow:order");
    assert_eq!(session.inputs, ["1234"]);
    assert!(session.to.is_some());
    // The secret code must not appear in the CDR, the events or the log.
    let output = format!("{cdr:?} {:?}", world.events());
    assert!(!output.contains(SECRET));
    assert!(!is_logged(&world, log_start, SECRET));
}

#[test]
fn partial_digits_survive_failover() {
    let mut world = world(menu_site());
    let call = world.call("+4930555", "5001");
    enter_digits(&mut world, call, "");
    assert_eq!(current_prompt(&world, call), ORDER);
    let buffered_digits = |world: &World| {
        let row = world.row(call);
        row.ivr().map(|ivr| ivr.digits.clone())
    };
    let row = world.row(call);
    let partial = Observation::DigitsEntered {
        leg: row.caller().expect("there is a caller").id,
        prompt: row.ivr().expect("the caller is in the IVR").run.prompt,
        digits: "12".to_string(),
    };
    world.observe(call, vec![partial.clone()]);
    world.node_down(row.owner.0, 1);
    world.reconcile();
    assert_eq!(current_prompt(&world, call), ORDER);
    assert_eq!(buffered_digits(&world).as_deref(), Some("12"));
    enter_digits(&mut world, call, "1234");
    assert_eq!(current_prompt(&world, call), CODE);
    // A late report for the previous prompt is ignored.
    world.observe(call, vec![partial]);
    assert_eq!(buffered_digits(&world).as_deref(), Some(""));
}

/// Whether any command logged from `log_start` onwards contains `digits`.
fn is_logged(world: &World, log_start: usize, digits: &str) -> bool {
    let mut proposals = world.log[log_start..].iter().flat_map(|(_, batch)| batch);
    proposals.any(|proposal| {
        let mut windows = proposal.command.windows(digits.len());
        windows.any(|part| part == digits.as_bytes())
    })
}

#[test]
fn ivr_calls_survive_a_config_change() {
    let mut world = world(menu_site());
    let renamed = world.call("+4930555", "5000");
    let secret = world.call("+4930556", "5001");
    enter_digits(&mut world, secret, "");
    enter_digits(&mut world, secret, "7777");
    assert_eq!(current_prompt(&world, secret), CODE);
    let mut site = menu_site();
    let main = site.menus.remove(&MenuName::from("main"));
    site.menus.insert("welcome".into(), main.expect("configured menu"));
    site.numbers.insert("5000".into(), number(menu("welcome")));
    let order = site.flows.get_mut(&FlowName::from("order"));
    let plain_digits = DigitRule::Any { min: 1, max: 8, into: "order".to_string() };
    order.expect("configured flow").steps[3] = collect_step(ORDER, plain_digits, IvrTarget::HangUp);
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    let log_start = world.log.len();
    enter_digits(&mut world, secret, SECRET);
    assert!(!is_logged(&world, log_start, SECRET), "the digits were entered as a secret code");
    assert_eq!(current_prompt(&world, secret), HELLO, "the flow restarts");
    enter_digits(&mut world, renamed, "1");
    assert_eq!(current_prompt(&world, renamed), MENU, "rerouted to the number's new target");
    enter_digits(&mut world, renamed, "1");
    assert_eq!(destination(&world, renamed), "queue support");
}

#[test]
fn menu_digits_do_not_opt_out_of_recording() {
    let mut site = menu_site();
    site.recordings.notice = Some(BlobId([9; 32]));
    site.recordings.opt_out_digit = DtmfDigit::parse('9');
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").record = Some(RecordRule::Always);
    let mut world = world(site);
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let nine = DtmfDigit::parse('9').expect("valid DTMF digit");
    let accepts_opt_out = |world: &World| world.state(|state| state.accepts_dtmf(&state.calls[&call], nine));
    assert!(accepts_opt_out(&world), "while bridged");
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "5000");
    assert_eq!(current_prompt(&world, call), MENU);
    assert!(!accepts_opt_out(&world));
}

#[test]
fn answer_to_a_stale_prompt_is_ignored() {
    let mut world = world(menu_site());
    let call = world.call("+4930555", "5000");
    enter_digits(&mut world, call, "9");
    let answer = DtmfDigit::parse('1').map(IvrInput::Digit).expect("valid DTMF digit");
    answer_prompt(&mut world, call, 1, answer.clone());
    assert_eq!(current_prompt(&world, call), MENU);
    answer_prompt(&mut world, call, 2, answer);
    assert_eq!(destination(&world, call), "queue support");
}

#[test]
fn abandoned_and_self_service_calls_get_a_cdr() {
    let mut world = world(menu_site());
    let call = world.call("+4930555", "5000");
    world.advance(3_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    let duration = |session: &strowger_model::ivr::flow::IvrSession| session.to.map(|to| to.since(session.from));
    assert_eq!(cdr.menus.first().and_then(duration), Some(3_000));
    let call = world.call("+4930555", "5001");
    for digits in ["", "7777", "1", "2"] {
        enter_digits(&mut world, call, digits);
    }
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::SelfService);
    let events = world.events().into_iter();
    let kinds = events.map(|event| event.kind).collect::<Vec<_>>();
    let count = |kind: &str| kinds.iter().filter(|other| *other == kind).count();
    assert_eq!((count("call.menu"), count("call.menu_answered")), (2, 1));
}

/// Makes the menu the fallback for after-hours calls, an unstaffed queue and an unanswered ring group.
fn site_with_menu_fallbacks() -> Site {
    let mut site = menu_site();
    site.hours.insert("office".into(), Default::default());
    let support = site.numbers.get_mut("4008").expect("configured number");
    support.hours = Some(("office".into(), AfterHoursAction::To(menu("main"))));
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("configured queue").treatment.unstaffed = Some(menu("main"));
    let unreachable_group = RingGroupSpec {
        members: vec![Extension::from("1005")],
        otherwise: Some(menu("main")),
        ..RingGroupSpec::default()
    };
    site.ring_groups.insert("office".into(), unreachable_group);
    let group = Target::Group("office".into());
    site.numbers.insert("600".into(), number(group));
    site
}

fn forward_unconditionally(world: &mut World, extension: &str, to: &str) {
    let change = ForwardChange { when: ForwardWhen::Always, to: Some(to.to_owned()) };
    let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
    let extension = Extension::from(extension);
    assert_eq!(world.act(Action::Forward { extension, request }), Reply::Done);
}

#[test]
fn hours_queues_groups_and_forwards_route_to_menus() {
    let mut world = world(site_with_menu_fallbacks());
    forward_unconditionally(&mut world, "1003", "5000");
    for number in ["4008", "4009", "600", "1003"] {
        let call = world.call("1001", number);
        assert_eq!(current_prompt(&world, call), MENU, "{number}");
        enter_digits(&mut world, call, "1");
        assert_eq!(destination(&world, call), "queue support", "{number}");
        world.caller_hangs_up(call);
    }
}

/// Routes menu digit 4 to the sales queue; `change` routes the queue back to the menu.
fn world_with_menu_loop(change: impl FnOnce(&mut Site)) -> World {
    let mut site = menu_site();
    let main = site.menus.get_mut(&MenuName::from("main"));
    let sales = DtmfDigit::parse('4').map(|digit| (digit, IvrTarget::To(queue("sales"))));
    main.expect("configured menu").keys.extend(sales);
    change(&mut site);
    world(site)
}

#[test]
fn menu_prompts_again_on_each_return_from_a_queue() {
    let mut world = world_with_menu_loop(|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        sales.expect("configured queue").treatment.unstaffed = Some(menu("main"));
    });
    let call = world.call("+4930555", "5000");
    let mut before = 0;
    for _ in 0..limits::PROMPTS_PER_CALL {
        // The owner distinguishes a call's prompts only by their numbers.
        let prompt = world.row(call).ivr().map(|ivr| ivr.run.prompt);
        assert!(prompt > Some(before), "{prompt:?} after {before}");
        before = prompt.unwrap_or_default();
        world.advance(1);
        enter_digits(&mut world, call, "4");
    }
    assert!(!world.is_live(call), "the prompt limit ends an automated caller's loop");
}

#[test]
fn queue_position_survives_a_menu_detour() {
    let mut world = world_with_menu_loop(|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        let sales = sales.expect("configured queue");
        sales.treatment.max_wait = Some((60_000, menu("main")));
    });
    let first = world.call("1001", "4009");
    world.advance(30_000);
    let second = world.call("1002", "4009");
    world.advance(30_000);
    assert_eq!(current_prompt(&world, first), MENU);
    enter_digits(&mut world, first, "4");
    let position = |call: CallId| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((position(first), position(second)), (Some(1), Some(2)));
}

#[test]
fn blind_transfer_reaches_a_menu() {
    let mut world = world(menu_site());
    let (call, caller, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "5000");
    assert_eq!(current_prompt(&world, call), MENU);
    assert_eq!(world.row(call).caller().map(|leg| leg.id), Some(caller));
}

#[test]
fn transfer_to_a_dead_end_flow_restores_the_call() {
    let mut site = menu_site();
    let steps = vec![FlowStep::Go(IvrTarget::To(extension("1008")))];
    site.flows.insert("direct".into(), FlowSpec::new(steps));
    site.numbers.insert("5002".into(), number(flow("direct")));
    let mut world = world(site);
    let (call, _, callee) = establish_call(&mut world, "1001", "1002");
    refer(&mut world, call, callee, "5002");
    assert_eq!(world.call_state(call), "bridged", "the target has no registered phone");
}

#[test]
fn looping_call_is_terminated() {
    let mut site = menu_site();
    let steps = vec![FlowStep::Go(IvrTarget::To(extension("1003")))];
    site.flows.insert("round".into(), FlowSpec::new(steps));
    site.numbers.insert("5002".into(), number(flow("round")));
    let mut world = world(site);
    forward_unconditionally(&mut world, "1003", "5002");
    world.invite_at(1, "1001", "5002");
    world.run();
    assert_eq!(world.state(|state| state.calls.keys().count()), 0);
    // An automated caller could press the same digit forever.
    let call = world.call("+4930555", "5000");
    for _ in 0..limits::PROMPTS_PER_CALL {
        enter_digits(&mut world, call, "9");
    }
    assert_eq!(world.cdr(call).cause, Cause::NORMAL);
}

#[test]
fn no_input_routing_loop_is_detected() {
    let find_loop = |change: &dyn Fn(&mut Site)| {
        let mut site = menu_site();
        change(&mut site);
        let path = find_routing_loop(&site)?;
        let names: Vec<String> = path.iter().map(ToString::to_string).collect();
        Some(names.join(" "))
    };
    let set_fallback = |site: &mut Site, otherwise: IvrTarget| {
        let main = site.menus.get_mut(&MenuName::from("main"));
        main.expect("configured menu").otherwise = otherwise;
    };
    assert_eq!(find_loop(&|_| {}), None, "a loop that needs DTMF input is allowed");
    let to_itself = find_loop(&|site| set_fallback(site, IvrTarget::To(menu("main"))));
    assert_eq!(to_itself.as_deref(), Some("menu:main menu:main"));
    let through_queue = find_loop(&|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        sales.expect("configured queue").treatment.max_wait = Some((60_000, menu("main")));
    });
    let expected = Some("menu:main queue:sales menu:main");
    assert_eq!(through_queue.as_deref(), expected);
    let through_back = find_loop(&|site| set_fallback(site, IvrTarget::To(flow("order"))));
    let expected = Some("menu:main flow:order menu:main");
    assert_eq!(through_back.as_deref(), expected);
}
