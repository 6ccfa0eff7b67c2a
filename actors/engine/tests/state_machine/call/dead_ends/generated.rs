//! Property test over generated sites: once a call is answered, the PBX never hangs up without playing an explanation,
//! and never leaves the caller in silence.
//!
//! The sites contain no `hang_up` target, and staff never hang up on a connected caller, so every BYE results from a
//! failure. The sites may contain routing loops that validation would reject. A failing case prints its seed.

use std::collections::BTreeSet;

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, DesiredLegState, ObservedLegState};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, Extension, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::ivr::flow::{ExpectedInput, IvrInput};
use strowger_model::pbx::follow_me::FollowMeChange;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};
use strowger_model::pbx::transfer::FailedTransfer;
use strowger_model::site::{
    FlowSpec, FlowStep, IvrTarget, MenuSpec, RingGroupSpec, RingOrder, Script, Site, Target, VariableTarget,
};
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_model::voicemail::prompts::VoicemailPrompt;

use super::add_mailbox;
use crate::harness::{World, site};
use crate::ivr::menu::{answer_prompt, audio_prompt, extension, flow, number, queue};
use crate::pbx::transfer::{hang_up, refer};

/// Default seed count; `STROWGER_SEEDS` overrides it.
const SEEDS: u64 = 100;
const STEPS: usize = 24;
const EXTENSIONS: [&str; 4] = ["1001", "1002", "1003", "1004"];
/// The dialable number of each entry in [`targets`], in the same order.
const NUMBERS: [&str; 10] = ["50", "51", "52", "53", "54", "55", "56", "57", "58", "59"];
const OTHER_NUMBERS: [&str; 7] = ["700", "701", "900", "0301234", "*1002", "9999", "1008"];
const MOBILE: &str = "0171555";

fn targets() -> [Target; 10] {
    [
        Target::Script(Script::Menu("main".into())),
        flow("fixed"),
        flow("variable"),
        queue("support"),
        queue("sales"),
        Target::Group("office".into()),
        Target::External(MOBILE.into()),
        Target::Script(Script::Mailbox("1004".into())),
        extension("1001"),
        extension("1002"),
    ]
}

struct Rng(blake3::OutputReader);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        let mut byte = [0];
        self.0.fill(&mut byte);
        usize::from(byte[0]) % bound
    }

    fn one_in(&mut self, odds: usize) -> bool {
        self.below(odds) == 0
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    fn ivr_target(&mut self) -> IvrTarget {
        IvrTarget::To(self.pick(&targets()))
    }

    fn maybe_target(&mut self) -> Option<Target> {
        self.one_in(2).then(|| self.pick(&targets()))
    }

    fn number(&mut self) -> &'static str {
        let kind = self.pick(&[&EXTENSIONS[..], &NUMBERS[..], &OTHER_NUMBERS[..]]);
        self.pick(kind)
    }

    fn digit(&mut self) -> DtmfDigit {
        DtmfDigit::parse(self.pick(&['0', '1', '2'])).expect("a digit")
    }
}

fn generate_site(rng: &mut Rng) -> Site {
    let mut site = site();
    site.failed_transfer = rng.pick(&FailedTransfer::ALL);
    site.numbers.extend(NUMBERS.map(String::from).into_iter().zip(targets().map(number)));
    let mut menu = MenuSpec {
        prompt: audio_prompt(10),
        keys: (0..4).map(|_| (rng.digit(), rng.ivr_target())).collect(),
        tries: 1,
        otherwise: rng.ivr_target(),
        ..MenuSpec::default()
    };
    menu.attendant.direct_dial = rng.one_in(2);
    site.menus.insert("main".into(), menu);
    let variable = FlowStep::GoVariable(VariableTarget {
        template: rng.pick(&["extension:{n}", "mailbox:{n}"]).into(),
        candidates: Vec::new(),
        otherwise: rng.maybe_target().map(IvrTarget::To),
    });
    for (name, last) in [("fixed", FlowStep::Go(rng.ivr_target())), ("variable", variable)] {
        let mut steps = vec![FlowStep::Set { name: "n".into(), to: rng.number().into() }];
        steps.extend((!rng.one_in(3)).then(|| FlowStep::Play(audio_prompt(11))));
        steps.push(last);
        site.flows.insert(name.into(), FlowSpec::new(steps));
    }
    for spec in site.queues.values_mut() {
        spec.treatment.max_wait = Some((20_000, rng.pick(&targets())));
        spec.treatment.unstaffed = rng.maybe_target();
    }
    let group = RingGroupSpec {
        members: vec!["1002".into(), "1003".into()],
        external: rng.one_in(2).then(|| (1, MOBILE.to_owned())).into_iter().collect(),
        confirm: rng.one_in(2),
        ring: rng.pick(&RingOrder::ALL),
        otherwise: rng.maybe_target(),
        ..RingGroupSpec::default()
    };
    site.ring_groups.insert("office".into(), group);
    for owner in ["1004", rng.pick(&EXTENSIONS)] {
        add_mailbox(&mut site, owner).operator = rng.maybe_target();
    }
    for trunk in site.trunks.values_mut() {
        trunk.channels = rng.pick(&[1, 10, 10]);
    }
    let slot = site.parking.entry("701".into()).or_default();
    (slot.return_ms, slot.lot) = (20_000, Some("700".into()));
    let room = site.rooms.entry("900".into()).or_default();
    room.pin = rng.one_in(2).then(|| "1234".into());
    room.wait_for_moderator = rng.one_in(2);
    room.moderator_pin = room.wait_for_moderator.then(|| "4321".into());
    site
}

fn generate_world(rng: &mut Rng) -> World {
    let mut world = World::with_site_unchecked(generate_site(rng));
    for number in EXTENSIONS {
        if !rng.one_in(4) {
            world.register(number, "desk", 3_600);
        }
        let extension = Extension::from(number);
        if rng.one_in(3) {
            let change = FollowMeChange {
                enabled: Some(true),
                numbers: Some(vec![MOBILE.into()]),
                delay_ms: Some(rng.pick(&[0, 5_000])),
                ring_ms: None,
                confirm: Some(rng.one_in(2)),
            };
            let extension = extension.clone();
            assert_eq!(world.act(Action::FollowMe { extension, change }), Reply::Done);
        }
        let change = ForwardChange { when: rng.pick(&ForwardWhen::ALL), to: Some(rng.number().into()) };
        let request = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
        if rng.one_in(2) {
            world.act(Action::Forward { extension, request });
        }
    }
    if rng.one_in(2) {
        world.sign_in("amy");
    }
    world
}

/// The default site, which has none of the generated objects, with the sales queue, extension 1002 and all agents
/// removed as well.
fn reduced_site() -> Site {
    let (mut site, sales) = (site(), QueueName::from("sales"));
    site.queues.remove(&sales);
    site.numbers.remove("4009");
    site.extensions.remove(&Extension::from("1002"));
    site.agents.clear();
    site
}

/// Performs one random action by the caller or the staff.
fn step(world: &mut World, call: CallId, rng: &mut Rng) {
    let row = world.row(call);
    let alerting = row.legs.iter().skip(1).find(|leg| leg.is_live() && leg.desired == DesiredLegState::Alert);
    if let Some((prompt, _)) = row.prompt() {
        let expected_input = world.state(|state| state.expected_input(&row));
        let answer = match expected_input {
            Some(ExpectedInput::DirectDial(_)) if rng.one_in(2) => IvrInput::Digits(rng.number().into()),
            _ if rng.one_in(4) => IvrInput::NoInput,
            _ => IvrInput::Digit(rng.digit()),
        };
        answer_prompt(world, call, prompt, answer);
    } else if let Some(staff) = row.peers(row.legs[0].id).next() {
        let can_transfer = world.state(|state| state.can_transfer(&row, staff.id));
        refer(world, call, staff.id, rng.number());
        if can_transfer && !rng.one_in(4) {
            hang_up(world, call, staff.id);
        }
    } else if let Some(leg) = alerting.filter(|_| !rng.one_in(4)) {
        if rng.one_in(2) {
            world.end_leg(call, leg.id, Cause::from_status(rng.pick(&[404, 408, 480, 486, 503, 603])));
        } else if leg.observed == ObservedLegState::Fresh {
            world.answer_leg(call, leg.id);
        } else {
            world.observe(call, vec![Observation::Dtmf { leg: leg.id, digit: rng.digit() }]);
        }
    } else {
        world.advance(30_000);
    }
    world.run();
}

/// Runs one call. If the PBX hung up, returns the audio last played to the caller.
fn simulate_call(seed: u64) -> Option<Audio> {
    let mut rng = Rng(blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof());
    let mut world = generate_world(&mut rng);
    let Reply::Call { call, leg } = world.invite_at(1, "+4930555", rng.pick(&NUMBERS)) else {
        return None;
    };
    world.run();
    let (removal, failover) = (rng.below(STEPS / 2), rng.below(STEPS / 2));
    for step_index in 0..STEPS {
        if !world.is_live(call) || world.row(call).is_over() {
            break;
        }
        let row = world.row(call);
        let is_silent = row.legs[0].answered_at.is_some() && row.steady_audio(&row.legs[0]) == Audio::Silence;
        assert!(!is_silent || row.mailbox().is_some(), "seed {seed}: silence in {row:#?}");
        if step_index == removal {
            assert_eq!(world.apply_site(reduced_site(), 1), Reply::Site { version: 2 });
        } else if step_index == failover {
            world.node_down(row.owner.0, 1);
        } else {
            step(&mut world, call, &mut rng);
        }
        world.reconcile();
        let violations = world.state(|state| state.check_invariants());
        assert!(violations.is_empty(), "seed {seed}: {violations:?}");
    }
    let last_audio = world.audio_before_bye.get(&leg)?;
    let is_explained = match last_audio {
        Audio::Say(_, announcement) => !announcement.is_pin_prompt(),
        Audio::Tone(_) => true,
        Audio::Mailbox(MailboxAudio::Prompts(_, prompts), _) => !prompts.contains(&VoicemailPrompt::Greeting),
        _ => false,
    };
    assert!(is_explained, "seed {seed}: BYE during {last_audio:?}: {:#?}", world.cdrs());
    Some(last_audio.clone())
}

#[test]
fn answered_caller_is_never_disconnected_without_explanation() {
    let seeds = std::env::var("STROWGER_SEEDS").map_or(SEEDS, |count| count.parse().expect("a number"));
    let endings: BTreeSet<String> =
        (0..seeds).filter_map(simulate_call).map(|last_audio| format!("{last_audio:?}")).collect();
    for expected in ["Busy", "Unavailable", "Other", "Mailbox"] {
        assert!(endings.iter().any(|last_audio| last_audio.contains(expected)), "no seed ends with {expected}");
    }
}
