//! Menus and flows: DTMF routing, failover and routing loops.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, LegRole};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{BlobId, CallId, Extension, FlowName, MenuName, QueueName};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::dtmf::{CollectedInput, DigitCollector};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::site::{
    AfterHoursAction, CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, MenuSpec, NumberSpec, Prompt, RecordRule,
    RingGroupSpec, Script, Site, Target, find_routing_loop,
};

use crate::harness::World;
use crate::pbx::transfer::{hears, refer, talk};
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

pub fn sound(byte: u8) -> Prompt {
    Prompt { sound: BlobId([byte; 32]), file: String::new(), text: None }
}

fn ask(byte: u8, digits: DigitRule, otherwise: IvrTarget) -> FlowStep {
    FlowStep::Ask(CollectSpec { accept: Vec::new(), prompt: sound(byte), digits, wait_ms: 5_000, tries: 2, otherwise })
}

pub fn number(target: Target) -> NumberSpec {
    NumberSpec { target, public: true, greeting: None, hours: None, record: None, alerting: Default::default() }
}

/// The menu `main` at 5000, and the flow `order` at 5001.
pub fn house() -> Site {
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
        prompt: sound(MENU),
        keys: keys.filter_map(|(key, way)| Some((DtmfDigit::parse(key)?, way))).collect(),
        wait_ms: 5_000,
        tries: 2,
        otherwise: IvrTarget::To(queue("sales")),
        ..MenuSpec::default()
    };
    site.menus.insert("main".into(), main);
    let order = DigitRule::Any { least: 2, most: 4, into: "order".to_string() };
    let steps = vec![
        FlowStep::Play(sound(HELLO)),
        ask(ORDER, order, IvrTarget::Back),
        FlowStep::When { name: "order".to_string(), is: "77".to_string(), go: IvrTarget::To(extension("1002")) },
        ask(CODE, DigitRule::Code(SECRET.to_string()), IvrTarget::HangUp),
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

/// The prompt being played. Asserts that the row and the owner agree on it.
fn heard(world: &World, call: CallId) -> u8 {
    let row = world.row(call);
    let (guided, caller) = (row.ivr(), row.caller());
    let guided = guided.expect("the caller is in a menu or flow");
    let audio = Audio::MenuPrompt(guided.sound, guided.run.prompt);
    let caller = caller.expect("there is a caller").id;
    assert_eq!(hears(world, call, caller), audio);
    guided.sound.0[0]
}

pub fn answers(world: &mut World, call: CallId, prompt: u32, answer: MenuAnswer) {
    let leg = world.row(call).caller().expect("there is a caller").id;
    let answered = Observation::MenuAnswered { leg, prompt, answer };
    world.observe(call, vec![answered]);
    world.run();
}

/// Enters DTMF digits, then lets the inter-digit timeout expire if needed.
pub fn types(world: &mut World, call: CallId, keys: &str) {
    let expects = world.state(|state| state.expected_input(&state.calls[&call]));
    let expects = expects.expect("the caller is in a menu or flow");
    let mut answering = DigitCollector::default();
    let mut answer = None;
    for key in keys.chars().filter_map(DtmfDigit::parse) {
        answer = answering.push_digit(key, Some(&expects));
    }
    let answer = answer.or_else(|| answering.on_timeout(&expects));
    let prompt = world.row(call).ivr().expect("the caller is in the IVR").run.prompt;
    match answer.expect("the timeout completes the input") {
        CollectedInput::Answer(answer) => answers(world, call, prompt, answer),
        CollectedInput::Secret(digits) => panic!("{digits:?} must be validated first"),
    }
}

/// The queue or extension that the call has reached.
pub fn place(world: &World, call: CallId) -> String {
    let row = world.row(call);
    match (&row.visit, row.legs.last().map(|leg| &leg.role)) {
        (Some(visit), _) => format!("queue {}", visit.queue),
        (None, Some(LegRole::Extension(extension))) => format!("extension {extension}"),
        (None, other) => format!("{} {other:?}", world.word(call)),
    }
}

/// Dialled number, digits entered at each prompt, expected destination.
const WAYS: &[(&str, &[&str], &str)] = &[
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
fn keys_lead_where_the_site_says() {
    for (number, keys, wanted) in WAYS {
        let mut world = world(house());
        let call = world.call("+4930555", number);
        for keys in *keys {
            assert_eq!(world.word(call), "menu");
            heard(&world, call);
            types(&mut world, call, keys);
        }
        assert_eq!(place(&world, call), *wanted, "{number} {keys:?}");
    }
}

#[test]
fn another_node_asks_again_and_keeps_earlier_digits() {
    let mut world = world(house());
    let begin = world.log.len();
    let call = world.call("+4930555", "5001");
    assert_eq!(heard(&world, call), HELLO);
    types(&mut world, call, "");
    assert_eq!(heard(&world, call), ORDER);
    types(&mut world, call, "1234");
    let before = world.row(call);
    world.node_down(before.owner.0, 1);
    world.reconcile();
    let row = world.row(call);
    assert_ne!(row.owner, before.owner);
    assert_eq!(heard(&world, call), CODE);
    let run = &row.ivr().expect("the caller is in the IVR").run;
    assert_eq!(run.values["order"], "1234");
    types(&mut world, call, SECRET);
    assert_eq!(place(&world, call), "queue support");
    world.leaves(call);
    let cdr = world.cdr(call);
    let [visit] = &cdr.menus[..] else {
        panic!("{cdr:?}");
    };
    assert_eq!(visit.script.to_string(), "flow:order");
    assert_eq!(visit.keys, ["1234"]);
    assert!(visit.to.is_some());
    // The secret code must not appear in the CDR, the events or the log.
    let told = format!("{cdr:?} {:?}", world.events());
    assert!(!told.contains(SECRET));
    assert!(!is_logged(&world, begin, SECRET));
}

#[test]
fn digits_of_half_an_answer_outlive_the_node() {
    let mut world = world(house());
    let call = world.call("+4930555", "5001");
    types(&mut world, call, "");
    assert_eq!(heard(&world, call), ORDER);
    let typed = |world: &World| {
        let row = world.row(call);
        row.ivr().map(|guided| guided.typed.clone())
    };
    let row = world.row(call);
    let half = Observation::DigitsTyped {
        leg: row.caller().expect("there is a caller").id,
        prompt: row.ivr().expect("the caller is in the IVR").run.prompt,
        digits: "12".to_string(),
    };
    world.observe(call, vec![half.clone()]);
    world.node_down(row.owner.0, 1);
    world.reconcile();
    assert_eq!(heard(&world, call), ORDER);
    assert_eq!(typed(&world).as_deref(), Some("12"));
    types(&mut world, call, "1234");
    assert_eq!(heard(&world, call), CODE);
    // A late report for the previous prompt is ignored.
    world.observe(call, vec![half]);
    assert_eq!(typed(&world).as_deref(), Some(""));
}

/// Whether any command logged from `log_start` onwards contains `digits`.
fn is_logged(world: &World, begin: usize, digits: &str) -> bool {
    let mut since = world.log[begin..].iter().flat_map(|(_, batch)| batch);
    since.any(|proposal| {
        let mut parts = proposal.command.windows(digits.len());
        parts.any(|part| part == digits.as_bytes())
    })
}

#[test]
fn callers_go_on_when_the_site_changes() {
    let mut world = world(house());
    let renamed = world.call("+4930555", "5000");
    let secret = world.call("+4930556", "5001");
    types(&mut world, secret, "");
    types(&mut world, secret, "7777");
    assert_eq!(heard(&world, secret), CODE);
    let mut site = house();
    let main = site.menus.remove(&MenuName::from("main"));
    site.menus.insert("welcome".into(), main.expect("configured menu"));
    site.numbers.insert("5000".into(), number(menu("welcome")));
    let order = site.flows.get_mut(&FlowName::from("order"));
    let open = DigitRule::Any { least: 1, most: 8, into: "order".to_string() };
    order.expect("configured flow").steps[3] = ask(ORDER, open, IvrTarget::HangUp);
    assert_eq!(world.apply_site(site, 1), Reply::Site { version: 2 });
    let begin = world.log.len();
    types(&mut world, secret, SECRET);
    assert!(!is_logged(&world, begin, SECRET), "the digits were entered as a secret code");
    assert_eq!(heard(&world, secret), HELLO, "the flow restarts");
    types(&mut world, renamed, "1");
    assert_eq!(heard(&world, renamed), MENU, "rerouted to the number's new target");
    types(&mut world, renamed, "1");
    assert_eq!(place(&world, renamed), "queue support");
}

#[test]
fn keys_of_a_menu_do_not_refuse_the_recording() {
    let mut site = house();
    site.recordings.notice = Some(BlobId([9; 32]));
    site.recordings.refuse_key = DtmfDigit::parse('9');
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").record = Some(RecordRule::Always);
    let mut world = world(site);
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let nine = DtmfDigit::parse('9').expect("valid DTMF digit");
    let means = |world: &World| world.state(|state| state.accepts_dtmf(&state.calls[&call], nine));
    assert!(means(&world), "while bridged");
    let amy = world.far_leg(call);
    refer(&mut world, call, amy, "5000");
    assert_eq!(heard(&world, call), MENU);
    assert!(!means(&world));
}

#[test]
fn answer_to_an_earlier_prompt_changes_nothing() {
    let mut world = world(house());
    let call = world.call("+4930555", "5000");
    types(&mut world, call, "9");
    let one = DtmfDigit::parse('1').map(MenuAnswer::Key).expect("valid DTMF digit");
    answers(&mut world, call, 1, one.clone());
    assert_eq!(heard(&world, call), MENU);
    answers(&mut world, call, 2, one);
    assert_eq!(place(&world, call), "queue support");
}

#[test]
fn callers_who_leave_or_are_let_go_have_a_record() {
    let mut world = world(house());
    let call = world.call("+4930555", "5000");
    world.advance(3_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    let stay = |visit: &strowger_model::ivr::flow::MenuVisit| visit.to.map(|to| to.since(visit.from));
    assert_eq!(cdr.menus.first().and_then(stay), Some(3_000));
    let call = world.call("+4930555", "5001");
    for keys in ["", "7777", "1", "2"] {
        types(&mut world, call, keys);
    }
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::SelfService);
    let events = world.events().into_iter();
    let kinds = events.map(|event| event.kind).collect::<Vec<_>>();
    let count = |kind: &str| kinds.iter().filter(|one| *one == kind).count();
    assert_eq!((count("call.menu"), count("call.menu_answered")), (2, 1));
}

/// Adds after-hours, unstaffed-queue and ring-group routes to the menu.
fn house_with_ways() -> Site {
    let mut site = house();
    site.hours.insert("office".into(), Default::default());
    let support = site.numbers.get_mut("4008").expect("configured number");
    support.hours = Some(("office".into(), AfterHoursAction::To(menu("main"))));
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("configured queue").treatment.unstaffed = Some(menu("main"));
    let nobody = RingGroupSpec {
        members: vec![Extension::from("1005")],
        otherwise: Some(menu("main")),
        ..RingGroupSpec::default()
    };
    site.ring_groups.insert("office".into(), nobody);
    let group = Target::Group("office".into());
    site.numbers.insert("600".into(), number(group));
    site
}

fn forwards_all(world: &mut World, extension: &str, to: &str) {
    let change = ForwardChange { when: ForwardWhen::Always, to: Some(to.to_owned()) };
    let wish = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
    let extension = Extension::from(extension);
    assert_eq!(world.act(Action::Forward { extension, wish }), Reply::Done);
}

#[test]
fn hours_queues_groups_and_forwards_lead_to_menus() {
    let mut world = world(house_with_ways());
    forwards_all(&mut world, "1003", "5000");
    for number in ["4008", "4009", "600", "1003"] {
        let call = world.call("1001", number);
        assert_eq!(heard(&world, call), MENU, "{number}");
        types(&mut world, call, "1");
        assert_eq!(place(&world, call), "queue support", "{number}");
        world.leaves(call);
    }
}

/// Routes menu digit 4 to the sales queue; `change` routes the queue back to the menu.
fn house_with_a_circle(change: impl FnOnce(&mut Site)) -> World {
    let mut site = house();
    let main = site.menus.get_mut(&MenuName::from("main"));
    let sales = DtmfDigit::parse('4').map(|key| (key, IvrTarget::To(queue("sales"))));
    main.expect("configured menu").keys.extend(sales);
    change(&mut site);
    world(site)
}

#[test]
fn callers_are_asked_anew_each_time_a_queue_leads_back() {
    let mut world = house_with_a_circle(|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        sales.expect("configured queue").treatment.unstaffed = Some(menu("main"));
    });
    let call = world.call("+4930555", "5000");
    let mut before = 0;
    for _ in 0..limits::PROMPTS_PER_CALL {
        // The owner distinguishes a call's prompts only by their numbers.
        let prompt = world.row(call).ivr().map(|guided| guided.run.prompt);
        assert!(prompt > Some(before), "{prompt:?} after {before}");
        before = prompt.unwrap_or_default();
        world.advance(1);
        types(&mut world, call, "4");
    }
    assert!(!world.is_live(call), "the prompt limit ends an automated caller's loop");
}

#[test]
fn callers_keep_their_turn_on_the_way_through_a_menu() {
    let mut world = house_with_a_circle(|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        let sales = sales.expect("configured queue");
        sales.treatment.max_wait = Some((60_000, menu("main")));
    });
    let first = world.call("1001", "4009");
    world.advance(30_000);
    let second = world.call("1002", "4009");
    world.advance(30_000);
    assert_eq!(heard(&world, first), MENU);
    types(&mut world, first, "4");
    let position = |call: CallId| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((position(first), position(second)), (Some(1), Some(2)));
}

#[test]
fn a_party_is_passed_on_to_a_menu() {
    let mut world = world(house());
    let (call, caller, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "5000");
    assert_eq!(heard(&world, call), MENU);
    assert_eq!(world.row(call).caller().map(|leg| leg.id), Some(caller));
}

#[test]
fn a_party_comes_back_whom_a_flow_leads_to_nobody() {
    let mut site = house();
    let steps = vec![FlowStep::Go(IvrTarget::To(extension("1008")))];
    site.flows.insert("direct".into(), FlowSpec::new(steps));
    site.numbers.insert("5002".into(), number(flow("direct")));
    let mut world = world(site);
    let (call, _, called) = talk(&mut world, "1001", "1002");
    refer(&mut world, call, called, "5002");
    assert_eq!(world.word(call), "bridged", "the target has no registered phone");
}

#[test]
fn call_that_would_go_in_circles_ends() {
    let mut site = house();
    let steps = vec![FlowStep::Go(IvrTarget::To(extension("1003")))];
    site.flows.insert("round".into(), FlowSpec::new(steps));
    site.numbers.insert("5002".into(), number(flow("round")));
    let mut world = world(site);
    forwards_all(&mut world, "1003", "5002");
    world.invite_at(1, "1001", "5002");
    world.run();
    assert_eq!(world.state(|state| state.calls.keys().count()), 0);
    // An automated caller could press the same digit forever.
    let call = world.call("+4930555", "5000");
    for _ in 0..limits::PROMPTS_PER_CALL {
        types(&mut world, call, "9");
    }
    assert_eq!(world.cdr(call).cause, Cause::NORMAL);
}

#[test]
fn site_that_leads_silent_callers_in_circles_is_found() {
    let way = |change: &dyn Fn(&mut Site)| {
        let mut site = house();
        change(&mut site);
        let way = find_routing_loop(&site)?;
        let names: Vec<String> = way.iter().map(ToString::to_string).collect();
        Some(names.join(" "))
    };
    let leads = |site: &mut Site, otherwise: IvrTarget| {
        let main = site.menus.get_mut(&MenuName::from("main"));
        main.expect("configured menu").otherwise = otherwise;
    };
    assert_eq!(way(&|_| {}), None, "a loop that needs DTMF input is allowed");
    let to_itself = way(&|site| leads(site, IvrTarget::To(menu("main"))));
    assert_eq!(to_itself.as_deref(), Some("menu:main menu:main"));
    let through_queue = way(&|site| {
        let sales = site.queues.get_mut(&QueueName::from("sales"));
        sales.expect("configured queue").treatment.max_wait = Some((60_000, menu("main")));
    });
    let named = Some("menu:main queue:sales menu:main");
    assert_eq!(through_queue.as_deref(), named);
    let through_back = way(&|site| leads(site, IvrTarget::To(flow("order"))));
    let named = Some("menu:main flow:order menu:main");
    assert_eq!(through_back.as_deref(), named);
}
