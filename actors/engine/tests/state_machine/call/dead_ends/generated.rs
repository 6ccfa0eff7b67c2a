//! Property test over generated sites: an answered caller never gets a silent BYE, and is never left in silence.
//!
//! The sites have no `hang_up`, and staff never hang up on a connected caller, so every BYE follows a failure. They
//! may contain routing loops that validation would reject. A failure prints its seed.

use std::collections::BTreeSet;

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, DesiredLegState, ObservedLegState};
use strowger_model::command::{Action, Observation, Reply};
use strowger_model::ids::{CallId, Extension, QueueName};
use strowger_model::ivr::flow::{ExpectedInput, MenuAnswer};
use strowger_model::ivr::speech::DtmfDigit;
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
use crate::ivr::menu::{answers, extension, flow, number, queue, sound};
use crate::pbx::transfer::{hangs_up, refer};

/// Default seed count; `STROWGER_SEEDS` overrides it.
const SEEDS: u64 = 100;
const STEPS: usize = 24;
const EXTENSIONS: [&str; 4] = ["1001", "1002", "1003", "1004"];
/// One for each of [`targets`].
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
        Target::Outside(MOBILE.into()),
        Target::Script(Script::Mailbox("1004".into())),
        extension("1001"),
        extension("1002"),
    ]
}

struct Dice(blake3::OutputReader);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        let mut byte = [0];
        self.0.fill(&mut byte);
        usize::from(byte[0]) % bound
    }

    fn one_in(&mut self, odds: usize) -> bool {
        self.below(odds) == 0
    }

    fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())].clone()
    }

    fn way(&mut self) -> IvrTarget {
        IvrTarget::To(self.pick(&targets()))
    }

    fn maybe_target(&mut self) -> Option<Target> {
        self.one_in(2).then(|| self.pick(&targets()))
    }

    fn number(&mut self) -> &'static str {
        let kind = self.pick(&[&EXTENSIONS[..], &NUMBERS[..], &OTHER_NUMBERS[..]]);
        self.pick(kind)
    }

    fn key(&mut self) -> DtmfDigit {
        DtmfDigit::parse(self.pick(&['0', '1', '2'])).expect("a digit")
    }
}

fn generate_site(dice: &mut Dice) -> Site {
    let mut site = site();
    site.failed_transfer = dice.pick(&FailedTransfer::ALL);
    site.numbers.extend(NUMBERS.map(String::from).into_iter().zip(targets().map(number)));
    let mut menu = MenuSpec {
        prompt: sound(10),
        keys: (0..4).map(|_| (dice.key(), dice.way())).collect(),
        tries: 1,
        otherwise: dice.way(),
        ..MenuSpec::default()
    };
    menu.attendant.direct_dial = dice.one_in(2);
    site.menus.insert("main".into(), menu);
    let variable = FlowStep::GoVariable(VariableTarget {
        template: dice.pick(&["extension:{n}", "mailbox:{n}"]).into(),
        candidates: Vec::new(),
        otherwise: dice.maybe_target().map(IvrTarget::To),
    });
    for (name, last) in [("fixed", FlowStep::Go(dice.way())), ("variable", variable)] {
        let mut steps = vec![FlowStep::Set { name: "n".into(), to: dice.number().into() }];
        steps.extend((!dice.one_in(3)).then(|| FlowStep::Play(sound(11))));
        steps.push(last);
        site.flows.insert(name.into(), FlowSpec::new(steps));
    }
    for spec in site.queues.values_mut() {
        spec.treatment.max_wait = Some((20_000, dice.pick(&targets())));
        spec.treatment.unstaffed = dice.maybe_target();
    }
    let group = RingGroupSpec {
        members: vec!["1002".into(), "1003".into()],
        outside: dice.one_in(2).then(|| (1, MOBILE.to_owned())).into_iter().collect(),
        confirm: dice.one_in(2),
        ring: dice.pick(&RingOrder::ALL),
        otherwise: dice.maybe_target(),
        ..RingGroupSpec::default()
    };
    site.ring_groups.insert("office".into(), group);
    for owner in ["1004", dice.pick(&EXTENSIONS)] {
        add_mailbox(&mut site, owner).operator = dice.maybe_target();
    }
    for trunk in site.trunks.values_mut() {
        trunk.channels = dice.pick(&[1, 10, 10]);
    }
    let slot = site.parking.entry("701".into()).or_default();
    (slot.return_ms, slot.lot) = (20_000, Some("700".into()));
    let room = site.rooms.entry("900".into()).or_default();
    room.pin = dice.one_in(2).then(|| "1234".into());
    room.wait_for_moderator = dice.one_in(2);
    room.moderator_pin = room.wait_for_moderator.then(|| "4321".into());
    site
}

fn generate_world(dice: &mut Dice) -> World {
    let mut world = World::with_site_unchecked(generate_site(dice));
    for number in EXTENSIONS {
        if !dice.one_in(4) {
            world.register(number, "desk", 3_600);
        }
        let extension = Extension::from(number);
        if dice.one_in(3) {
            let change = FollowMeChange {
                enabled: Some(true),
                numbers: Some(vec![MOBILE.into()]),
                delay_ms: Some(dice.pick(&[0, 5_000])),
                ring_ms: None,
                confirm: Some(dice.one_in(2)),
            };
            let extension = extension.clone();
            assert_eq!(world.act(Action::FollowMe { extension, change }), Reply::Done);
        }
        let change = ForwardChange { when: dice.pick(&ForwardWhen::ALL), to: Some(dice.number().into()) };
        let wish = ForwardRequest { changes: vec![change], ..ForwardRequest::default() };
        if dice.one_in(2) {
            world.act(Action::Forward { extension, wish });
        }
    }
    if dice.one_in(2) {
        world.sign_in("amy");
    }
    world
}

/// A site without the generated objects, the sales queue and one extension.
fn reduced_site() -> Site {
    let (mut site, sales) = (site(), QueueName::from("sales"));
    site.queues.remove(&sales);
    site.numbers.remove("4009");
    site.extensions.remove(&Extension::from("1002"));
    site.agents.clear();
    site
}

/// Performs one random action by the caller or the staff.
fn step(world: &mut World, call: CallId, dice: &mut Dice) {
    let row = world.row(call);
    let alerting = row.legs.iter().skip(1).find(|leg| leg.is_live() && leg.want == DesiredLegState::Alert);
    if let Some((prompt, _)) = row.prompt() {
        let expects = world.state(|state| state.expected_input(&row));
        let answer = match expects {
            Some(ExpectedInput::DirectDial(_)) if dice.one_in(2) => MenuAnswer::Digits(dice.number().into()),
            _ if dice.one_in(4) => MenuAnswer::Silence,
            _ => MenuAnswer::Key(dice.key()),
        };
        answers(world, call, prompt, answer);
    } else if let Some(staff) = row.peers(row.legs[0].id).next() {
        let can_transfer = world.state(|state| state.can_transfer(&row, staff.id));
        refer(world, call, staff.id, dice.number());
        if can_transfer && !dice.one_in(4) {
            hangs_up(world, call, staff.id);
        }
    } else if let Some(leg) = alerting.filter(|_| !dice.one_in(4)) {
        if dice.one_in(2) {
            world.ends(call, leg.id, Cause::from_status(dice.pick(&[404, 408, 480, 486, 503, 603])));
        } else if leg.seen == ObservedLegState::Fresh {
            world.answers(call, leg.id);
        } else {
            world.observe(call, vec![Observation::KeyPressed { leg: leg.id, key: dice.key() }]);
        }
    } else {
        world.advance(30_000);
    }
    world.run();
}

/// Runs one call. If the PBX hung up, returns the audio last played to the caller.
fn run(seed: u64) -> Option<Audio> {
    let mut dice = Dice(blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof());
    let mut world = generate_world(&mut dice);
    let Reply::Call { call, leg } = world.invite_at(1, "+4930555", dice.pick(&NUMBERS)) else {
        return None;
    };
    world.run();
    let (removal, failover) = (dice.below(STEPS / 2), dice.below(STEPS / 2));
    for turn in 0..STEPS {
        if !world.is_live(call) || world.row(call).is_over() {
            break;
        }
        let row = world.row(call);
        let is_silent = row.legs[0].answered_at.is_some() && row.steady_audio(&row.legs[0]) == Audio::Silence;
        assert!(!is_silent || row.mailbox().is_some(), "seed {seed}: silence in {row:#?}");
        if turn == removal {
            assert_eq!(world.apply_site(reduced_site(), 1), Reply::Site { version: 2 });
        } else if turn == failover {
            world.node_down(row.owner.0, 1);
        } else {
            step(&mut world, call, &mut dice);
        }
        world.reconcile();
        let broken = world.state(|state| state.check_invariants());
        assert!(broken.is_empty(), "seed {seed}: {broken:?}");
    }
    let heard = world.heard_before_bye.get(&leg)?;
    let is_explained = match heard {
        Audio::Say(_, what) => !what.is_pin_prompt(),
        Audio::Tone(_) => true,
        Audio::Mailbox(MailboxAudio::Words(_, words), _) => !words.contains(&VoicemailPrompt::Greeting),
        _ => false,
    };
    assert!(is_explained, "seed {seed}: BYE during {heard:?}: {:#?}", world.cdrs());
    Some(heard.clone())
}

#[test]
fn no_answered_caller_gets_a_silent_bye() {
    let seeds = std::env::var("STROWGER_SEEDS").map_or(SEEDS, |count| count.parse().expect("a number"));
    let endings: BTreeSet<String> = (0..seeds).filter_map(run).map(|heard| format!("{heard:?}")).collect();
    for expected in ["Busy", "Unavailable", "Other", "Mailbox"] {
        assert!(endings.iter().any(|heard| heard.contains(expected)), "no seed ends with {expected}");
    }
}
