//! Property tests over random contact centre workloads. After every entry the state invariants hold (the harness checks
//! them), and CDRs agree with the statistics. A restart at any point yields the same state. Lost and duplicated
//! wake-ups have no effect once the owners have reconciled.
//!
//! Proptest prints a failing case step by step and persists it for the next run; `PROPTEST_CASES` sets the number of
//! cases.

use std::collections::BTreeMap;

use proptest::prelude::*;
use strowger_model::acd::agent::AgentActivity;
use strowger_model::acd::membership::MembershipChange;
use strowger_model::acd::monitoring::MonitorMode;
use strowger_model::call::Cause;
use strowger_model::call::join::OtherLeg;
use strowger_model::call::reconcile::LegPhase;
use strowger_model::command::{Action, Command, Dial, Observation, Reply, SiteApply};
use strowger_model::ids::{AgentId, CallId, Extension, GroupName, HoursName, NodeId, QueueName};
use strowger_model::ivr::flow::IvrInput;
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes, Span};
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::ports::Machine;
use strowger_model::site::{
    CallbackOrder, FailoverMode, FlowSpec, FlowStep, IvrTarget, MailboxOwner, MailboxSpec, MenuSpec, NumberSpec,
    Prompt, RingGroupSpec, RingOrder, RoomSpec, Script, Site, Target,
};
use strowger_model::time::TimeMs;

use crate::harness::{Phone, START_MS, World, address, answered, ended, held, site};
use crate::proptest_config::cases;
use crate::rows::Replica;
use crate::statistics::consistency::check_invariants;

/// A random event. Its numeric fields index into the existing calls, legs and agents.
#[derive(Clone, Debug)]
enum Step {
    Call {
        at: u8,
        from: u8,
        to: u8,
    },
    /// A leg answers, whether it was ringing or not.
    Answer {
        call: u8,
        leg: u8,
    },
    /// A leg ends with this status.
    End {
        call: u8,
        leg: u8,
        status: u16,
    },
    Hold {
        call: u8,
        leg: u8,
        held: bool,
    },
    /// Blind transfer.
    Refer {
        call: u8,
        leg: u8,
        to: u8,
    },
    /// Attended transfer between two calls of the same party.
    Join {
        party: u8,
    },
    /// A party replaces its leg from another phone (INVITE with Replaces).
    Replace {
        party: u8,
    },
    /// A tone or prompt finishes playing to the caller.
    Confirm {
        call: u8,
    },
    Hangup {
        call: u8,
    },
    /// The caller presses a digit, to request a callback or select a menu option.
    Dtmf {
        call: u8,
    },
    CancelCallback {
        callback: u8,
    },
    Agent {
        agent: u8,
        action: u8,
    },
    Register {
        extension: u8,
        name: u8,
        expires_s: u32,
    },
    Phone {
        extension: u8,
        name: u8,
        behaviour: Phone,
    },
    Node {
        node: u8,
        up: bool,
    },
    Drain {
        node: u8,
        on: bool,
    },
    /// A node turns out to be unable to host a service address.
    BarAddress {
        node: u8,
        at: u8,
    },
    Site {
        wrap_ms: u64,
        removed_agent: u8,
        /// Fail over by re-INVITE, moving calls to the addresses of other nodes.
        reinvite: bool,
    },
    /// Overrides the business hours, or clears the override.
    Hours {
        open: Option<bool>,
        ms: u64,
    },
    Advance {
        ms: u64,
    },
    /// Click-to-call through the API.
    Dial {
        extension: u8,
        to: u8,
    },
    /// The API dials a customer first, then connects this destination.
    CustomerFirst {
        to: u8,
    },
    Redirect {
        call: u8,
        to: u8,
    },
    /// Adds the consulted party, or a newly dialled one, to the call as a conference.
    Conference {
        call: u8,
        to: u8,
    },
    /// A supervisor monitors a call in one of the monitor modes.
    Monitor {
        call: u8,
        at: u8,
        mode: u8,
    },
    /// An extension sets call forwarding or DND.
    Forward {
        extension: u8,
        when: u8,
        to: u8,
    },
    /// Time passes, but only one tick is proposed, late.
    LateTick {
        ms: u64,
    },
    /// The owner nodes reconcile the calls that have pending wake-ups.
    RunOwners,
}

const CALLERS: [&str; 6] = ["anonymous", "1001", "1002", "1005", "1006", "1007"];
const DIALLED: [&str; 25] = [
    "4008", "4008", "5000", "4009", "7000", "1001", "1003", "1005", "1006", "*11", "*12", "9", "*8", "*81003", "701",
    "5001", "5002", "*97", "*161", "*162", "700", "7001", "7001", "*43", "*280",
];
const AGENTS: [&str; 5] = ["amy", "bob", "cat", "dan", "eve"];
const DEVICES: [&str; 2] = ["desk", "mobile"];

fn step() -> impl Strategy<Value = Step> {
    let phone = prop_oneof![
        3 => Just(Phone::Rings),
        3 => Just(Phone::Answers),
        1 => Just(Phone::Silent),
        1 => Just(Phone::RacesCancel),
        1 => prop_oneof![Just(486), Just(503), Just(603)].prop_map(Phone::Refuses),
    ];
    let status = prop_oneof![Just(200u16), Just(486), Just(487), Just(503), Just(404), Just(603)];
    prop_oneof![
        8 => (1..=6u8, 0..6u8, 0..25u8).prop_map(|(at, from, to)| Step::Call { at, from, to }),
        5 => (any::<u8>(), any::<u8>()).prop_map(|(call, leg)| Step::Answer { call, leg }),
        5 => (any::<u8>(), any::<u8>(), status)
            .prop_map(|(call, leg, status)| Step::End { call, leg, status }),
        1 => (any::<u8>(), any::<u8>(), any::<bool>())
            .prop_map(|(call, leg, held)| Step::Hold { call, leg, held }),
        3 => (any::<u8>(), any::<u8>(), 0..25u8)
            .prop_map(|(call, leg, to)| Step::Refer { call, leg, to }),
        4 => any::<u8>().prop_map(|party| Step::Join { party }),
        1 => any::<u8>().prop_map(|party| Step::Replace { party }),
        1 => any::<u8>().prop_map(|call| Step::Confirm { call }),
        1 => any::<u8>().prop_map(|call| Step::Hangup { call }),
        3 => any::<u8>().prop_map(|call| Step::Dtmf { call }),
        1 => any::<u8>().prop_map(|callback| Step::CancelCallback { callback }),
        7 => (0..5u8, prop_oneof![5 => 0..6u8, 2 => 6..16u8]).prop_map(|(agent, action)| Step::Agent { agent, action }),
        3 => (1..=8u8, 0..2u8, prop_oneof![Just(0u32), Just(60), Just(600)])
            .prop_map(|(extension, name, expires_s)| Step::Register { extension, name, expires_s }),
        2 => (1..=8u8, 0..2u8, phone)
            .prop_map(|(extension, name, behaviour)| Step::Phone { extension, name, behaviour }),
        1 => (1..=3u8, any::<bool>()).prop_map(|(node, up)| Step::Node { node, up }),
        1 => (1..=3u8, any::<bool>()).prop_map(|(node, on)| Step::Drain { node, on }),
        1 => (1..=3u8, 1..=6u8).prop_map(|(node, at)| Step::BarAddress { node, at }),
        1 => (prop_oneof![Just(0u64), Just(5_000)], 0..6u8, any::<bool>())
            .prop_map(|(wrap_ms, removed_agent, reinvite)| Step::Site { wrap_ms, removed_agent, reinvite }),
        1 => (any::<Option<bool>>(), 1..600_000u64)
            .prop_map(|(open, ms)| Step::Hours { open, ms }),
        2 => (1..=8u8, 0..12u8).prop_map(|(extension, to)| Step::Dial { extension, to }),
        2 => (0..9u8).prop_map(|to| Step::CustomerFirst { to }),
        3 => (any::<u8>(), 0..25u8).prop_map(|(call, to)| Step::Redirect { call, to }),
        2 => (any::<u8>(), 0..25u8).prop_map(|(call, to)| Step::Conference { call, to }),
        2 => (any::<u8>(), 5..=8u8, 0..4u8)
            .prop_map(|(call, at, mode)| Step::Monitor { call, at, mode }),
        3 => (1..=8u8, 0..6u8, 0..12u8)
            .prop_map(|(extension, when, to)| Step::Forward { extension, when, to }),
        4 => (0..20_000u64).prop_map(|ms| Step::Advance { ms }),
        1 => (0..2_000_000u64).prop_map(|ms| Step::Advance { ms }),
        1 => (0..90_000u64).prop_map(|ms| Step::LateTick { ms }),
        6 => Just(Step::RunOwners),
    ]
}

/// A contact centre with registered phones and two signed-in agents.
fn contact_centre() -> World {
    let mut world = World::with_agents(&["amy", "bob"]);
    apply_with_hours(&mut world, busy_site());
    crate::pbx::follow_me::set_follow_me(&mut world, "1003", &["0882", "1004"], 0);
    crate::pbx::follow_me::set_follow_me(&mut world, "1002", &["0883"], 3_000);
    world
}

/// A parking lot, night mode, and a moderated, recorded conference room.
fn add_office_features(site: &mut Site) {
    let slot = ParkSpec { lot: Some("700".into()), announce_call: true, ..ParkSpec::default() };
    site.parking.insert("702".into(), slot);
    for hours in site.hours.values_mut() {
        (hours.night.code, hours.night.extensions) = ("*280".into(), ["1001".into(), "1005".into()].into());
    }
    let room = RoomSpec {
        moderator_pin: Some("99".into()),
        wait_for_moderator: true,
        end_with_moderator: true,
        record: Some(strowger_model::site::RecordRule::Always),
        ..RoomSpec::default()
    };
    site.rooms.insert("7001".into(), room);
}

/// Extends the default site. Sales callbacks ring the agent first, and only during business hours.
fn busy_site() -> Site {
    let mut site = site();
    crate::ivr::secure_dtmf::add_card_capture(&mut site);
    site.agents.get_mut(&AgentId::from("bob")).expect("an agent").external.number = Some("0884".to_owned());
    site.desktop.outcomes = ["order", "question"].map(str::to_owned).to_vec();
    let spec = HoursSpec {
        timezone: "UTC".to_string(),
        week: std::array::from_fn(|_| vec![Span { from: 0, to: 5 }]),
        holidays: std::collections::BTreeMap::new(),
        ..HoursSpec::default()
    };
    site.hours.insert(HoursName::from("office"), spec);
    let members = (1_003..=1_006).map(|n: u32| Extension::from(n.to_string()));
    let group = RingGroupSpec {
        members: members.collect(),
        ring: RingOrder::Sequential,
        external: vec![(1, "0881".to_owned())],
        confirm: true,
        ring_ms: 5_000,
        otherwise: Some(Target::Queue(QueueName::from("sales"))),
        ..RingGroupSpec::default()
    };
    let name = GroupName::from("office");
    site.ring_groups.insert(name.clone(), group);
    let number = NumberSpec {
        target: Target::Group(name),
        public: true,
        greeting: None,
        hours: None,
        record: None,
        alerting: Default::default(),
    };
    site.numbers.insert("600".to_string(), number);
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let rule = sales.and_then(|spec| spec.treatment.callback.as_mut());
    let rule = rule.expect("sales has a callback rule");
    rule.first = CallbackOrder::Agent;
    rule.hours = Some(HoursName::from("office"));
    add_menus(&mut site);
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").survey = Some("office".into());
    for owner in [MailboxOwner::Extension(Extension::from("1005")), MailboxOwner::Queue(QueueName::from("sales"))] {
        let spec = MailboxSpec::for_owner(owner);
        site.mailboxes.all.insert(spec.owner.mailbox(), spec);
    }
    site.parking.insert("701".to_string(), ParkSpec::default());
    site.rooms.insert("7000".to_string(), RoomSpec::default());
    add_office_features(&mut site);
    for extension in ["1003", "1005", "1006"] {
        let spec = site.extensions.get_mut(&Extension::from(extension));
        spec.expect("configured extension").pickup = Some("office".to_string());
    }
    site
}

/// A menu at 5000, a flow at 5001 that routes to it after hours, and a mailbox at 5002.
fn add_menus(site: &mut Site) {
    let menu = Target::Script(Script::Menu("main".into()));
    let flow = Target::Script(Script::Flow("office".into()));
    let support = IvrTarget::To(Target::Queue(QueueName::from("support")));
    let digit = strowger_model::ivr::announcement::DtmfDigit::parse('1').expect("valid DTMF digit");
    let main = MenuSpec {
        keys: [(digit, support.clone())].into(),
        tries: 2,
        otherwise: IvrTarget::To(Target::Group(GroupName::from("office"))),
        ..MenuSpec::default()
    };
    site.menus.insert("main".into(), main);
    let steps = vec![
        FlowStep::Play(Prompt::default()),
        FlowStep::During { hours: HoursName::from("office"), go: support },
        FlowStep::Go(IvrTarget::To(menu.clone())),
    ];
    site.flows.insert("office".into(), FlowSpec::new(steps));
    let mailbox = Target::Script(Script::Mailbox("sales".into()));
    for (number, target) in [("5000", menu), ("5001", flow), ("5002", mailbox)] {
        let spec = NumberSpec {
            target,
            public: true,
            greeting: None,
            hours: None,
            record: None,
            alerting: Default::default(),
        };
        site.numbers.insert(number.to_string(), spec);
    }
}

/// Answers the call's active prompt, or returns `fallback` if there is none.
fn answer_prompt_or(world: &World, call: CallId, answer: IvrInput, fallback: Observation) -> Observation {
    let row = world.row(call);
    match (row.prompt(), row.prompted_leg()) {
        (Some((prompt, _)), Some(leg)) => Observation::MenuAnswered { leg, prompt, answer },
        _ => fallback,
    }
}

/// Applies a site whose hours are open five minutes of every ten on the first day.
fn apply_with_hours(world: &mut World, site: Site) {
    let base = world.state(|state| state.sites[&crate::harness::tenant()].version);
    let begin = |n: u64| TimeMs(START_MS + n * 600_000);
    let open = (0..144).map(|n| (begin(n), begin(n).plus(300_000)));
    world.propose(Command::SiteApply(SiteApply {
        site: site.into(),
        text: "text".to_string(),
        base,
        secrets: Vec::new(),
        times: vec![OpenTimes { name: HoursName::from("office"), until: begin(144), open: open.collect() }],
    }));
}

fn pick<T: Clone>(all: &[T], n: u8) -> Option<T> {
    all.get(usize::from(n) % all.len().max(1)).cloned()
}

fn live_call(world: &World, n: u8) -> Option<CallId> {
    let all: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
    pick(&all, n)
}

/// The live legs of each extension, over all calls.
fn parties(world: &World) -> BTreeMap<String, Vec<OtherLeg>> {
    let mut parties: BTreeMap<String, Vec<OtherLeg>> = BTreeMap::new();
    world.state(|state| {
        for call in state.calls.values() {
            for leg in call.legs.iter().filter(|leg| leg.is_live()) {
                if let Some(extension) = state.party_at(call, leg).extension {
                    let (call, leg) = (call.id, leg.id);
                    let legs = parties.entry(extension.to_string()).or_default();
                    legs.push(OtherLeg { call, leg });
                }
            }
        }
    });
    parties
}

fn incarnation(world: &World, node: u8) -> Option<(u64, bool)> {
    let node = NodeId(u64::from(node));
    world.state(|state| state.nodes.get(&node).map(|row| (row.incarnation, row.up)))
}

/// Executes one step, skipping it if it does not apply to the current state.
fn apply_step(world: &mut World, step: &Step) {
    match *step {
        Step::Call { at, from, to } => {
            let from = CALLERS[usize::from(from)];
            world.invite_at(at, from, DIALLED[usize::from(to)]);
        }
        Step::Answer { call, leg } => report(world, call, leg, LegPhase::Proposed, answered),
        Step::End { call, leg, status } => {
            let cause = Cause::from_status(status);
            report(world, call, leg, LegPhase::Gone, |leg| ended(leg, cause));
        }
        Step::Hold { call, leg, held: on } => {
            report(world, call, leg, LegPhase::Up, |leg| held(leg, on));
        }
        Step::Refer { call, leg, to } => {
            // A call must not enter a queue twice in the same millisecond.
            world.advance(1);
            let request = u32::try_from(world.index).unwrap_or(u32::MAX);
            if let Some(call) = live_call(world, call).filter(|_| request.is_multiple_of(3)) {
                // Use a DTMF feature code instead of REFER.
                return match to % 4 {
                    0 => crate::ivr::secure_dtmf::dial_capture_code(world, call, leg),
                    _ => crate::pbx::consult::dial_consultation(world, call, leg, DIALLED[usize::from(to)]),
                };
            }
            report(world, call, leg, LegPhase::Up, |leg| Observation::Referred {
                leg,
                request,
                to: DIALLED[usize::from(to)].to_string(),
                replaces: None,
            });
        }
        Step::Join { party } => {
            let pairs = parties(world).into_iter().flat_map(|(extension, legs)| {
                let others = legs.clone();
                let pairs =
                    legs.into_iter().flat_map(move |leg| others.clone().into_iter().map(move |other| (leg, other)));
                pairs.map(move |pair| (extension.clone(), pair))
            });
            let pairs: Vec<_> = pairs.filter(|(_, (leg, other))| leg.call != other.call).collect();
            let Some((_, (transferor, other))) = pick(&pairs, party) else {
                return;
            };
            world.advance(1);
            let request = u32::try_from(world.index).unwrap_or(u32::MAX);
            world.observe(
                transferor.call,
                vec![Observation::Referred { leg: transferor.leg, request, to: String::new(), replaces: Some(other) }],
            );
        }
        Step::Replace { party } => {
            let legs = parties(world).into_iter();
            let legs = legs.flat_map(|(extension, legs)| legs.into_iter().map(move |leg| (extension.clone(), leg)));
            let legs: Vec<_> = legs.collect();
            if let Some((extension, leg)) = pick(&legs, party) {
                world.invite(2, &extension, "1003", Some(leg));
            }
        }
        Step::Confirm { call } => {
            if let Some(call) = live_call(world, call) {
                let leg = world.row(call).legs[0].id;
                let observation = Observation::Confirmed { leg };
                let observation = answer_prompt_or(world, call, IvrInput::NoInput, observation);
                world.observe(call, vec![observation]);
            }
        }
        Step::Dtmf { call } => {
            if let Some(call) = live_call(world, call) {
                let legs = world.row(call).legs;
                let leg = legs.iter().find(|leg| leg.is_confirming()).unwrap_or(&legs[0]).id;
                let digit = strowger_model::ivr::announcement::DtmfDigit::parse('1').expect("valid DTMF digit");
                let pressed = Observation::Dtmf { leg, digit };
                let pressed = answer_prompt_or(world, call, IvrInput::Digit(digit), pressed);
                let digits = format!("*{}", 1 + world.index % 5);
                let control = world.row(call).moderation().map(|_| Observation::Dialled { leg, digits });
                world.observe(call, vec![pressed, control.unwrap_or(Observation::ModeratorPinEntered { leg })]);
            }
        }
        Step::CancelCallback { callback } => {
            let all: Vec<CallId> = world.state(|state| state.callbacks.keys().copied().collect());
            if let Some(callback) = pick(&all, callback) {
                world.act(Action::CancelCallback { callback });
            }
        }
        Step::Hangup { call } => {
            if let Some(call) = live_call(world, call) {
                world.act(Action::Hangup { call });
            }
        }
        Step::Agent { agent, action } => {
            world.act(agent_action(AGENTS[usize::from(agent)], action));
        }
        Step::Register { extension, name, expires_s } => {
            let extension = (1_000 + u32::from(extension)).to_string();
            world.register(&extension, DEVICES[usize::from(name)], expires_s);
        }
        Step::Phone { extension, name, behaviour } => {
            let uri = format!("sip:{}@{}", 1_000 + u32::from(extension), DEVICES[usize::from(name)]);
            world.phones.insert(uri, behaviour);
        }
        Step::Node { node, up } => set_node_up(world, node, up),
        Step::Drain { node, on } => {
            let node = NodeId(u64::from(node));
            world.act(Action::Drain { node, on });
        }
        Step::Dial { extension, to } => {
            let reply = world.propose(Command::Dial {
                id: String::new(),
                tenant: crate::harness::tenant(),
                request: Dial {
                    extension: Extension::from((1_000 + u32::from(extension)).to_string()),
                    to: DIALLED[usize::from(to)].to_string(),
                    called: None,
                    auto_answer: false,
                    recording: None,
                    text: None,
                    data: Default::default(),
                    options: Default::default(),
                },
            });
            if let Reply::Call { call, .. } = reply {
                world.arrived.push(call);
            }
        }
        Step::CustomerFirst { to } => {
            let before = world.cdrs().len();
            let request = crate::call::call_control::customer_first(DIALLED[usize::from(to)]);
            let reply = world.propose(Command::Dial { id: String::new(), tenant: crate::harness::tenant(), request });
            if let Reply::Call { call, .. } = reply {
                world.arrived.push(call);
            } else {
                let cdrs = world.cdrs();
                world.refused +=
                    cdrs[before..].iter().filter(|cdr| cdr.legs.is_empty() && cdr.callback.is_none()).count();
            }
        }
        Step::Redirect { call, to } => {
            if let Some(call) = live_call(world, call) {
                let to = DIALLED[usize::from(to)].to_string();
                world.act(Action::Redirect { call, to });
            }
        }
        Step::Conference { call, to } => {
            if let Some(call) = live_call(world, call) {
                let to = DIALLED[usize::from(to)].to_string();
                world.act(Action::Conference { call, to: Some(to).filter(|to| !to.starts_with('*')), by: None });
            }
        }
        Step::Monitor { call, at, mode } => {
            if let Some(call) = live_call(world, call) {
                let extension = Extension::from((1_000 + u32::from(at)).to_string());
                let mode = MonitorMode::ALL[usize::from(mode)];
                world.act(Action::Monitor { call, extension, mode, whisper_to: None });
            }
        }
        Step::Forward { extension, when, to } => {
            let extension = Extension::from((1_000 + u32::from(extension)).to_string());
            let to = Some(DIALLED[usize::from(to)].to_string());
            world.act(match ForwardWhen::ALL.get(usize::from(when)).copied() {
                None => Action::DoNotDisturb { extension, on: when == 4 },
                Some(when) => Action::Forward {
                    extension,
                    request: ForwardRequest {
                        replace_all: false,
                        changes: vec![ForwardChange { when, to }],
                        no_answer_ms: None,
                    },
                },
            });
        }
        Step::BarAddress { node, at } => world.bar_address(address(at), &[u64::from(node)]),
        Step::Site { wrap_ms, removed_agent, reinvite } => {
            let mut next = busy_site();
            if reinvite {
                next.failover = FailoverMode::Reinvite;
            }
            next.queues.values_mut().for_each(|queue| queue.wrap_ms = wrap_ms);
            if let Some(name) = AGENTS.get(usize::from(removed_agent)) {
                next.agents.remove(&AgentId::from(*name));
            }
            apply_with_hours(world, next);
        }
        Step::Hours { open, ms } => {
            let until = TimeMs(world.now + ms);
            world.act(Action::OverrideHours { hours: HoursName::from("office"), open, until });
        }
        Step::Advance { ms } => world.advance(ms),
        Step::LateTick { ms } => {
            world.now += ms;
            world.propose(Command::Tick);
        }
        Step::RunOwners => world.run(),
    }
}

fn report(
    world: &mut World,
    call: u8,
    leg: u8,
    phase: LegPhase,
    observation: impl Fn(strowger_model::ids::LegId) -> strowger_model::command::Observation,
) {
    let Some(call) = live_call(world, call) else {
        return;
    };
    let legs: Vec<_> = world.row(call).legs.iter().map(|leg| leg.id).collect();
    if let Some(leg) = pick(&legs, leg) {
        world.set_phase(call, leg, phase);
        world.observe(call, vec![observation(leg)]);
    }
}

fn agent_action(name: &str, action: u8) -> Action {
    let agent = AgentId::from(name);
    let sign_in_at = |extension: &str| Action::SignIn { agent: agent.clone(), extension: Some(extension.into()) };
    match action {
        0 | 1 => Action::SignIn { agent, extension: None },
        2 => Action::SignOut { agent },
        3 => Action::Pause { agent, reason: "lunch".to_string() },
        4 => Action::Ready { agent },
        5 => sign_in_at("1005"),
        _ => {
            let queue = QueueName::from(["support", "sales"][usize::from(action % 2)]);
            let change = match action / 2 {
                3 => MembershipChange::Join(queue, Box::default()),
                4 => MembershipChange::Leave(queue),
                5 => MembershipChange::Pause(Some(queue), "lunch".into()),
                6 => MembershipChange::Unpause(Some(queue)),
                _ => MembershipChange::Penalty(Some(queue), 1),
            };
            Action::Membership(agent, change)
        }
    }
}

/// Brings a node up or down. The last running node is never taken down, because no other node would be left to report
/// its failure.
fn set_node_up(world: &mut World, node: u8, up: bool) {
    let others = (1..=3).filter(|other| *other != node);
    let others_up = others.filter_map(|other| incarnation(world, other)).any(|(_, up)| up);
    let Some((current, is_up)) = incarnation(world, node) else {
        return;
    };
    if up {
        world.node_up(u64::from(node), if is_up { current } else { current + 1 });
    } else if others_up {
        world.node_down(u64::from(node), current);
    }
}

/// Hangs up all remaining calls and lets the owners finish.
fn hang_up_all(world: &mut World) {
    world.reconcile();
    // Callbacks keep dialling while agents are signed in.
    for agent in AGENTS {
        world.act(Action::SignOut { agent: AgentId::from(agent) });
    }
    let remaining: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
    for call in remaining {
        world.act(Action::Hangup { call });
    }
    world.reconcile();
    world.advance(60_000);
}

/// Excerpts around the first difference, since the full texts run to pages.
fn first_difference(left: &str, right: &str) -> Option<[String; 2]> {
    (left != right).then(|| {
        let pairs = left.chars().zip(right.chars());
        let common_prefix = pairs.take_while(|(a, b)| a == b).count();
        let from = common_prefix.saturating_sub(200);
        [left, right].map(|text| text.chars().skip(from).take(400).collect())
    })
}

#[test]
fn queue_pickup_by_a_non_agent_preserves_invariants() {
    let mut world = contact_centre();
    let call = |at, from, to| Step::Call { at, from, to };
    for step in [
        Step::Agent { agent: 2, action: 0 },
        Step::Agent { agent: 0, action: 7 },
        call(5, 1, 21),
        call(6, 5, 3),
        call(4, 1, 10),
        Step::Advance { ms: 19_997 },
        Step::CustomerFirst { to: 0 },
        Step::Advance { ms: 17_229 },
        Step::Advance { ms: 18_966 },
        Step::Advance { ms: 8_424 },
        call(6, 3, 12),
        Step::RunOwners,
    ] {
        world.now += 1;
        apply_step(&mut world, &step);
        check_invariants(&world);
    }
    hang_up_all(&mut world);
    check_invariants(&world);
    let mut cdrs = world.cdrs();
    cdrs.retain(|cdr| cdr.queue.is_some() && cdr.answered_at.is_some());
    assert!(matches!(&cdrs[..], [cdr] if cdr.agent.is_none()), "{cdrs:#?}");
}

proptest! {
    #![proptest_config(cases(30))]

    #[test]
    fn random_workload_preserves_invariants(steps in prop::collection::vec(step(), 1..80)) {
        let mut world = contact_centre();
        for step in &steps {
            // Advance the clock, because the invariant check tells a call's queue entries apart by their start time.
            world.now += 1;
            apply_step(&mut world, step);
            check_invariants(&world);
        }
        hang_up_all(&mut world);
        check_invariants(&world);
        prop_assert!(world.state(|state| state.calls.is_empty()));
        let busy = world.state(|state| {
            let agents = state.agents.values();
            agents.filter(|agent| !matches!(agent.activity, AgentActivity::Idle)).count()
        });
        prop_assert_eq!(busy, 0, "agents are free when all calls are over");
    }

    #[test]
    fn restart_at_any_step_yields_the_same_state(
        steps in prop::collection::vec(step(), 1..60),
    ) {
        let mut world = contact_centre();
        for step in &steps {
            apply_step(&mut world, step);
            let restarted = Replica::restored(&world.replica.rows);
            prop_assert_eq!(first_difference(&restarted.dump(), &world.replica.dump()), None);
        }
        let mut other = Replica::new();
        for (meta, batch) in &world.log {
            other.apply(*meta, batch);
        }
        prop_assert_eq!(other.machine.state_hash(), world.replica.machine.state_hash());
        prop_assert!(other.rows == world.replica.rows);
    }

    #[test]
    fn lost_or_duplicated_wakeups_have_no_effect(
        steps in prop::collection::vec(step(), 1..60),
        faults in prop::collection::vec(0..3u8, 60),
    ) {
        let baseline = run_with_faults(&steps, &[]);
        let faulty = run_with_faults(&steps, &faults);
        prop_assert_eq!(baseline, faulty);
    }
}

/// Runs the steps, reconciling after each, and returns a summary of the final state. `faults` says whether each step's
/// wake-ups are delivered (0), lost (1) or duplicated (2).
fn run_with_faults(steps: &[Step], faults: &[u8]) -> String {
    let mut world = contact_centre();
    for (n, step) in steps.iter().enumerate() {
        apply_step(&mut world, step);
        match faults.get(n) {
            Some(1) => drop(world.replica.wakes.take()),
            Some(2) => {
                let all: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
                for call in all {
                    world.step(call);
                    world.step(call);
                }
            }
            _ => world.run(),
        }
        world.reconcile();
    }
    let cdrs = world.cdrs().into_iter();
    let records: Vec<_> =
        cdrs.map(|cdr| (cdr.from, cdr.to, cdr.disposition, cdr.cause, cdr.agent, cdr.legs.len())).collect();
    world.state(|state| {
        let stats: Vec<_> = state.stats.values().collect();
        let calls: Vec<_> = state
            .calls
            .values()
            .map(|call| (call.state().as_str(), call.queue_entry.as_ref().map(|v| v.offers.clone())))
            .collect();
        let agents: Vec<_> = state.agents.values().map(|agent| agent.reported_state).collect();
        format!("{records:#?} {stats:#?} {calls:#?} {agents:#?}")
    })
}
