//! Circuit breakers for trunks and bots, refunds of dial attempts after a provider failure, and the outbound call rate
//! limit (`cps_out`).

mod late_failures;

use strowger_model::breaker::dial::CarrierResponse;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Caller, Cause, DesiredLegState, Disposition, LegRole};
use strowger_model::command::{Action, Command, Observation, Reply, TaskChange};
use strowger_model::conversation::{
    ConversationChange, ConversationParty, Medium, MessageContent, MessageSender, MessageStatus, OutboundMessage, read,
};
use strowger_model::fax::header;
use strowger_model::ids::{AccountId, CallId, LegId, TaskId, TrunkName};
use strowger_model::ivr::flow::bot::{BotFailure, BotReport, BotStatus};
use strowger_model::outbound::compliance::read_compliance;
use strowger_model::site::{
    AccountSpec, BotStep, CampaignSpec, DiallingMode, FaxSpec, FlowSpec, FlowStep, IvrTarget, Site, StreamSpec,
    WeightedEntry,
};
use strowger_model::time::TimeMs;
use strowger_model::trunk::UNREACHABLE;

use crate::acd::callback;
use crate::harness::{World, tenant};
use crate::outbound::tasks::{add, change, check_counts, task, world_with};

const NO_ROUTE: Cause = Cause { status: 404, q850: 3 };

const MODES: [DiallingMode; 4] =
    [DiallingMode::Preview, DiallingMode::Progressive, DiallingMode::Predictive, DiallingMode::Agentless];

/// Drives a campaign that allows one attempt per lead. In agentless mode, callees are connected to a bot.
struct Dialer {
    world: World,
    mode: DiallingMode,
    tasks: Vec<TaskId>,
    /// The time, trunk and number of each INVITE.
    invites: Vec<(u64, String, String)>,
}

impl Dialer {
    fn new(mode: DiallingMode, leads: u32, adjust: impl FnOnce(&mut Site)) -> Self {
        Self::with_campaign(mode, leads, |site, _| adjust(site))
    }

    fn with_campaign(mode: DiallingMode, leads: u32, adjust: impl FnOnce(&mut Site, &mut CampaignSpec)) -> Self {
        let mut world = world_with(|site, spec| {
            let bot = BotStep { bot: "ada".into(), handover: Vec::new(), otherwise: IvrTarget::HangUp };
            site.bots.insert("ada".into(), StreamSpec::default());
            site.flows.insert("talk".into(), FlowSpec::new(vec![FlowStep::Bot(bot), FlowStep::Go(IvrTarget::HangUp)]));
            (spec.dialling_mode, spec.attempts, spec.pause_ms) = (mode, 1, 60_000);
            if mode == DiallingMode::Agentless {
                (spec.content.lines, spec.content.per_minute) = (2, 1_200);
                spec.content.creative.flow = Some("talk".into());
            }
            adjust(site, spec);
        });
        let tasks = (0..leads).map(|n| add(&mut world, &format!("+86106234{n:04}"))).collect();
        Self { world, mode, tasks, invites: Vec::new() }
    }

    /// Advances 500 ms and requests new calls. Agents answer immediately.
    fn dial_round(&mut self) {
        let (world, key) = (&mut self.world, (tenant(), "check".into()));
        world.advance(500);
        let (now, is_auto_dialled) = (TimeMs(world.now), self.mode == DiallingMode::Progressive);
        let next = |agent: &str| TaskChange::Next { agent: agent.into(), campaign: None, is_auto_dialled };
        let requests = match self.mode {
            DiallingMode::Agentless => vec![TaskChange::Agentless("check".into())],
            DiallingMode::Predictive => {
                Vec::from_iter(world.state(|state| state.plan_pacing(&key, now)).map(TaskChange::Pacing))
            }
            DiallingMode::Preview | DiallingMode::Progressive => vec![next("amy"), next("bob")],
        };
        for request in requests {
            change(world, request);
        }
        for (call, leg, role) in ringing_legs(world) {
            if matches!(role, LegRole::Extension(_)) {
                world.answer_leg(call, leg);
            }
        }
    }

    /// Dials for `seconds`. `carrier` maps a trunk and number to the call's final cause.
    fn run(&mut self, seconds: u32, carrier: impl Fn(&str, &str) -> Cause) {
        for _ in 0..seconds * 2 {
            self.dial_round();
            while let Some((call, leg, LegRole::Trunk(trunk, number))) = ringing_legs(&self.world).into_iter().next() {
                let at = self.world.row(call).leg(leg).expect("ringing").started_at.0;
                self.world.end_leg(call, leg, carrier(trunk.as_str(), &number));
                self.invites.push((at, trunk.to_string(), number));
            }
        }
        check_counts(&self.world);
    }

    fn attempts_used(&self) -> u32 {
        self.tasks.iter().map(|id| task(&self.world, *id).tries).sum()
    }

    fn blocked_by(&self) -> String {
        let reason = self.world.state(|state| state.campaign_blocked_by(state.site(&tenant())?, &"check".into()));
        reason.unwrap_or_default()
    }

    fn is_breaker_open(&self) -> bool {
        self.world.state(|state| state.trunk_outage(&(tenant(), "out".into())).is_some())
    }

    /// Answers the first ringing call and reports `status` for its bot.
    fn answer_with_bot(&mut self, status: BotStatus) -> CallId {
        let (call, leg, _) = ringing_legs(&self.world).remove(0);
        self.world.answer_leg(call, leg);
        self.report_bot_status(call, status);
        call
    }

    fn report_bot_status(&mut self, call: CallId, status: BotStatus) {
        let leg = self.world.row(call).legs[0].id;
        let (prompt, report) = (
            self.world.row(call).prompts,
            BotReport { status, error: "insufficient_quota".to_owned(), ..BotReport::default() },
        );
        self.world.observe(call, vec![Observation::Bot { leg, prompt, report }]);
        self.world.run();
    }
}

fn ringing_legs(world: &World) -> Vec<(CallId, LegId, LegRole)> {
    world.state(|state| {
        let legs = state.calls.values().flat_map(|call| call.legs.iter().map(|leg| (call.id, leg)));
        legs.filter(|(_, leg)| leg.is_live() && leg.target.is_some() && leg.desired == DesiredLegState::Alert)
            .map(|(call, leg)| (call, leg.id, leg.role.clone()))
            .collect()
    })
}

fn add_backup(site: &mut Site) {
    let spec = site.trunks[&TrunkName::from("out")].clone();
    site.trunks.insert("backup".into(), spec);
}

fn customer() -> Caller {
    Caller {
        number: "13800138000".to_owned(),
        display: String::new(),
        extension: None,
        trunk: Some("out".into()),
        e164: "+8613800138000".parse().ok(),
        hidden: false,
    }
}

#[test]
fn trunk_outage_consumes_no_attempts_in_any_mode() {
    let causes = [503, 407, 402, 403, 500, 480].map(Cause::from_status);
    for cause in causes.into_iter().chain([Cause::NO_RESPONSE, UNREACHABLE, NO_ROUTE]) {
        for mode in MODES {
            let (mut dialer, case) = (Dialer::new(mode, 6, |_| {}), format!("{mode:?} {cause:?}"));
            dialer.run(12, |_, _| cause);
            assert_eq!(dialer.attempts_used(), 0, "{case}");
            assert!(dialer.invites.len() <= 6, "{case}: {:?}", dialer.invites);
            assert!(dialer.blocked_by().contains("trunk out to recover"), "{case}");
            if mode == DiallingMode::Predictive {
                let days = read_compliance(&dialer.world.replica.rows, &(tenant(), "check".into()));
                let day = days.first().copied().unwrap_or_default();
                let dials: u64 = dialer.world.cdrs().iter().map(CdrRow::dials).sum();
                assert_eq!((day.dialled, day.answered), (dials, 0), "{case}");
            }
            dialer.invites.clear();
            dialer.run(15, |_, _| Cause::BUSY);
            assert_eq!(
                (dialer.attempts_used(), dialer.invites.len(), dialer.is_breaker_open()),
                (6, 6, false),
                "{case}"
            );
        }
    }
}

#[test]
fn one_bad_number_does_not_open_the_breaker() {
    let unallocated = Cause { status: 503, q850: 1 };
    for (cause, calls) in [(Cause::FAILURE, 3..=4), (Cause::FORBIDDEN, 1..=1), (unallocated, 1..=1)] {
        for mode in MODES {
            let mut dialer = Dialer::new(mode, 4, |_| {});
            for _ in 0..12 {
                dialer.run(1, |_, number| if number.ends_with("0000") { cause } else { Cause::BUSY });
                assert!(!dialer.is_breaker_open(), "{mode:?} {cause:?}");
            }
            assert_eq!(dialer.attempts_used(), 4, "{mode:?} {cause:?}");
            assert!(calls.contains(&(dialer.invites.len() - 3)), "{:?}", dialer.invites);
        }
    }
}

#[test]
fn single_bad_number_has_bounded_retries() {
    let mut dialer = Dialer::new(DiallingMode::Agentless, 1, |_| {});
    for _ in 0..30 {
        dialer.world.advance(400_000);
        dialer.run(1, |_, _| Cause::FAILURE);
    }
    assert_eq!((dialer.attempts_used(), dialer.invites.len(), dialer.is_breaker_open()), (1, 21, false));
}

#[test]
fn retry_after_blocks_automatic_calls_and_ringing_response_closes_breaker() {
    let mut dialer = Dialer::new(DiallingMode::Agentless, 1, |_| {});
    dialer.dial_round();
    let (call, leg, _) = ringing_legs(&dialer.world).remove(0);
    let response = CarrierResponse::Final("503 Overloaded".to_owned(), Some(20));
    dialer.world.observe(call, vec![Observation::Carrier { leg, response }]);
    dialer.world.end_leg(call, leg, Cause::FAILURE);
    dialer.run(19, |_, _| panic!("dialled before Retry-After"));
    assert!(dialer.blocked_by().ends_with("503 Overloaded"));
    let manual = dialer.world.call("1001", "0123456");
    assert_eq!(ringing_legs(&dialer.world).len(), 1);
    dialer.world.caller_hangs_up(manual);
    dialer.world.advance(2_000);
    dialer.dial_round();
    let ((call, leg, _), response) = (ringing_legs(&dialer.world).remove(0), CarrierResponse::Ringing);
    dialer.world.observe(call, vec![Observation::Carrier { leg, response }]);
    assert!(dialer.is_breaker_open());
    dialer.world.advance(1_000);
    assert!(!dialer.is_breaker_open());
}

#[test]
fn dialling_fails_over_to_a_healthy_trunk() {
    let mut dialer = Dialer::new(DiallingMode::Progressive, 16, |site| {
        add_backup(site);
        site.routes[0].trunks.push(WeightedEntry::unweighted("backup".into()));
    });
    dialer.run(5, |trunk, _| if trunk == "out" { Cause::FORBIDDEN } else { Cause::BUSY });
    let invites_via = |name: &str| dialer.invites.iter().filter(|invite| invite.1 == name).count();
    assert_eq!((dialer.attempts_used(), invites_via("backup"), invites_via("out")), (16, 16, 5));
    assert!(dialer.is_breaker_open() && dialer.blocked_by().is_empty());
}

#[test]
fn cps_out_paces_outbound_calls_only() {
    for mode in MODES {
        let mut dialer = Dialer::new(mode, 5, |site| {
            site.trunks.get_mut(&TrunkName::from("out")).expect("a trunk").cps_out = 1;
        });
        dialer.dial_round();
        let inbound = callback::trunk_call(&mut dialer.world, customer());
        dialer.world.caller_hangs_up(inbound);
        dialer.world.call("1005", "0123456");
        dialer.run(10, |_, _| Cause::BUSY);
        assert_eq!((dialer.attempts_used(), dialer.invites.len()), (5, 6), "{mode:?}");
        assert!(dialer.invites.windows(2).all(|pair| pair[1].0 >= pair[0].0 + 1_000), "{:?}", dialer.invites);
    }
}

#[test]
fn node_failure_loses_no_leads() {
    for mode in MODES {
        let mut dialer = Dialer::new(mode, 1, |_| {});
        dialer.dial_round();
        let owner = dialer.world.row(ringing_legs(&dialer.world)[0].0).owner;
        dialer.world.node_down(owner.0, 1);
        dialer.world.reconcile();
        assert_eq!(dialer.attempts_used(), 0);
        dialer.world.advance(58_000);
        dialer.run(1, |_, _| panic!("dialled twice in a row"));
        dialer.run(2, |_, _| Cause::BUSY);
        assert_eq!((dialer.attempts_used(), dialer.invites.len()), (1, 1), "{mode:?}");
    }
}

#[test]
fn failed_bot_blocks_campaign_until_a_probe_succeeds() {
    let mut dialer = Dialer::new(DiallingMode::Agentless, 3, |_| {});
    dialer.dial_round();
    let call = dialer.answer_with_bot(BotStatus::Failed(BotFailure::Unreachable));
    assert_eq!(dialer.world.cdr(call).disposition, Disposition::Failed);
    dialer.run(60, |_, _| panic!("dialled without a bot"));
    assert!(dialer.attempts_used() == 0 && dialer.blocked_by().contains("bot ada"));
    assert!(!task(&dialer.world, dialer.tasks[0]).is_reached);
    dialer.world.propose(Command::BotRecovered(tenant(), "ada".into()));
    for _ in 0..3 {
        dialer.dial_round();
        let call = dialer.answer_with_bot(BotStatus::Active);
        dialer.world.act(Action::Hangup { call });
        dialer.world.run();
        assert_eq!(dialer.world.cdr(call).disposition, Disposition::Answered);
    }
    assert!(dialer.tasks.iter().all(|id| task(&dialer.world, *id).is_reached));
}

#[test]
fn repeated_rejection_by_healthy_bot_consumes_the_attempt() {
    let mut dialer = Dialer::with_campaign(DiallingMode::Agentless, 2, |_, spec| {
        (spec.calls_per_customer, spec.content.lines) = (2, 1);
    });
    let next_session = |dialer: &mut Dialer, status| {
        (0..200)
            .find(|_| {
                dialer.dial_round();
                !ringing_legs(&dialer.world).is_empty()
            })
            .expect("a task is dialled");
        dialer.answer_with_bot(status)
    };
    let rejection = BotStatus::Failed(BotFailure::Disconnected);
    next_session(&mut dialer, rejection.clone());
    dialer.world.propose(Command::BotRecovered(tenant(), "ada".into()));
    let call = next_session(&mut dialer, BotStatus::Active);
    dialer.world.act(Action::Hangup { call });
    dialer.world.run();
    next_session(&mut dialer, rejection);
    assert!(dialer.attempts_used() == 2 && !dialer.blocked_by().contains("bot ada"));
}

#[test]
fn three_hangups_without_audio_open_the_bot_breaker() {
    let mut dialer = Dialer::new(DiallingMode::Agentless, 3, |_| {});
    for _ in 0..3 {
        dialer.dial_round();
        let (call, leg, _) = ringing_legs(&dialer.world).remove(0);
        dialer.world.answer_leg(call, leg);
        dialer.world.end_leg(call, leg, Cause::NORMAL);
    }
    assert!(dialer.attempts_used() == 0 && dialer.blocked_by().contains("no audio"));
}

#[test]
fn callback_survives_a_trunk_outage() {
    let mut dialer = Dialer::new(DiallingMode::Agentless, 0, |_| {});
    dialer.world = callback::world();
    let origin = callback::trunk_call(&mut dialer.world, customer());
    dialer.world.advance(6_000);
    callback::press_callback_key(&mut dialer.world, origin);
    callback::sign_in_bob(&mut dialer.world);
    let attempts = |world: &World| world.state(|state| state.callbacks[&origin].attempts);
    dialer.run(20, |_, _| Cause::FAILURE);
    assert_eq!((attempts(&dialer.world), dialer.invites.len()), (0, 5));
    dialer.run(15, |_, _| Cause::BUSY);
    assert_eq!((attempts(&dialer.world), dialer.is_breaker_open()), (1, false));
}

#[test]
fn fax_survives_a_trunk_outage() {
    let account = AccountId::new(Medium::Fax, "office");
    let mut dialer = Dialer::new(DiallingMode::Agentless, 0, |site| {
        site.accounts.insert(account.clone(), AccountSpec::new(Medium::Fax));
        site.faxes.insert("office".into(), FaxSpec { attempts: 1, ..FaxSpec::default() });
    });
    let mut content = MessageContent::text("page".to_owned());
    content.headers.insert(header::DIAL.to_owned(), "0123456".to_owned());
    let fax = OutboundMessage {
        account,
        to: ConversationParty { address: "+8610123456".to_owned(), ..ConversationParty::default() },
        subject: String::new(),
        content,
        sender: MessageSender::Automatic,
        dedup: None,
        customer: None,
        case: None,
        campaign: None,
        queue: None,
    };
    let change = Box::new(ConversationChange::Start(fax));
    let Reply::Conversation(sent) = dialer.world.propose(Command::Conversation { tenant: tenant(), change }) else {
        panic!("the fax was refused");
    };
    let status = |world: &World| read::message(&world.replica.rows, sent.message).map(|fax| (fax.status, fax.attempts));
    dialer.run(20, |_, _| Cause::FAILURE);
    assert_eq!((status(&dialer.world), dialer.invites.len()), (Some((MessageStatus::Queued, 0)), 5));
    dialer.run(15, |_, _| Cause::BUSY);
    assert_eq!(status(&dialer.world), Some((MessageStatus::Failed, 1)));
}
