//! Tests the agent and queue actors on virtual time, with a real state machine and fake side effects that the test
//! controls.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_actors::call::CallContext;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::context::{ActorContext, Alarm, BoxFuture, CancellationToken, Effects, Mode};
use strowger_actors::hint::{Envelope, Hint};
use strowger_actors::host::ActorHost;
use strowger_actors::placement::ActorId;
use strowger_actors::queue::window::Windows;
use strowger_actors::trunk::Registration;
use strowger_actors::wake::WakeHub;
use strowger_kit::site::{agent_key, site, tenant};
use strowger_kit::world::World;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::LegTarget;
use strowger_model::command::Command;
use strowger_model::command::codec::decode_command;
use strowger_model::encoding::encode_row;
use strowger_model::ids::{AgentId, CampaignName, NodeId, QueueName, TenantKey};
use strowger_model::ports::{Outcome, ProposeFuture, Proposer, RequestId};
use strowger_model::security::access::{Role, TokenSpec};
use strowger_model::time::TimeMs;
use strowger_state::WakeSink;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::call::fake_legs::FakeLegs;

const SECOND: Duration = Duration::from_secs(1);

/// A fake node. Each OPTIONS probe hands the test a responder, and panics if the test drops it without responding.
struct Node {
    world: Mutex<World>,
    wakes: WakeHub,
    probes: mpsc::UnboundedSender<oneshot::Sender<u16>>,
}

impl Node {
    fn change<T>(&self, change: impl FnOnce(&mut World) -> T) -> T {
        let mut world = self.world.lock();
        world.now += 1;
        let result = change(&mut world);
        self.wakes.clone().wake(world.replica.wakes.take());
        result
    }
}

impl Proposer for Node {
    fn propose(&self, command: Vec<u8>, _: Duration) -> ProposeFuture<'_> {
        let reply = self.change(|world| world.propose(decode_command(&command).expect("a command")));
        Box::pin(async move { Outcome::Committed(encode_row(&reply)) })
    }

    fn retry_proposal(&self, _: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        self.propose(command, deadline)
    }
}

impl Effects for Node {
    fn has_lease(&self) -> bool {
        true
    }
    fn now(&self) -> TimeMs {
        TimeMs(self.world.lock().now)
    }
    fn applied(&self) -> watch::Receiver<u64> {
        self.wakes.events()
    }
    fn send(&self, _: NodeId, _: &Envelope) {}
    fn set_alarm(&self, _: &str, _: &Alarm, _: bool) {}
    fn send_options(
        &self,
        _: Vec<(IpAddr, LegTarget)>,
        _: Option<TenantKey<strowger_model::ids::TrunkName>>,
    ) -> BoxFuture<'_, u16> {
        let (responder, response) = oneshot::channel();
        self.probes.send(responder).expect("the test holds the receiver");
        Box::pin(async { response.await.expect("a response") })
    }
    fn register(&self, _: Registration, unregister: CancellationToken) -> BoxFuture<'_, ()> {
        Box::pin(unregister.cancelled_owned())
    }
    fn next_task_due(&self, _: TenantKey<AgentId>, _: Vec<CampaignName>) -> BoxFuture<'_, Option<TimeMs>> {
        Box::pin(async { None })
    }
    fn load_windows(&self, _: Windows) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
    fn service_level(&self, _: &Windows, _: &TenantKey<QueueName>) -> Option<u64> {
        None
    }
}

struct Fixture {
    node: Arc<Node>,
    host: Arc<ActorHost>,
    probes: mpsc::UnboundedReceiver<oneshot::Sender<u16>>,
}

impl Fixture {
    /// Amy is signed in at a registered phone with the default probe interval.
    async fn start() -> Self {
        let (mut world, mut site) = (World::empty(), site());
        site.extensions.values_mut().for_each(|spec| spec.qualify_s = None);
        world.node_up(1, 1);
        world.apply_site(site, 0);
        world.register("1001", "desk", 3_600);
        world.sign_in("amy");
        let (state, wakes, (sender, probes)) =
            (world.replica.state.clone(), WakeHub::default(), mpsc::unbounded_channel());
        let node = Arc::new(Node { world: Mutex::new(world), wakes: wakes.clone(), probes: sender });
        let commands = CommandClient::new(node.clone());
        let calls = CallContext {
            state: state.clone(),
            commands: commands.clone(),
            legs: Arc::new(FakeLegs(mpsc::unbounded_channel().0)),
            node: NodeId(1),
        };
        let calls = CallRegistry::start(NodeId(1), calls).await.expect("the call registry starts");
        let context = ActorContext::new(NodeId(1), Mode::Replicated(1), state, commands, wakes, node.clone());
        let host = ActorHost::start(context, calls).await.expect("the actor host starts");
        tokio::spawn(Arc::clone(&host).run());
        Self { node, host, probes }
    }

    async fn probe(&mut self) -> oneshot::Sender<u16> {
        timeout(10 * SECOND, self.probes.recv()).await.ok().flatten().expect("a probe")
    }

    /// Responds to the next probe, and returns Amy's state afterwards.
    async fn respond(&mut self, status: u16) -> AgentState {
        self.probe().await.send(status).expect("the probe awaits a response");
        sleep(Duration::from_millis(1)).await;
        self.node.world.lock().agent("amy")
    }
}

#[tokio::test(start_paused = true)]
async fn failed_phone_is_probed_immediately_on_registration() {
    let mut fixture = Fixture::start().await;
    assert_eq!([fixture.respond(408).await, fixture.respond(408).await], [AgentState::Ready, AgentState::NoPhone]);
    let (outdated, registered) = (fixture.probe().await, Instant::now());
    fixture.node.change(|world| world.register("1001", "desk", 3_600));
    assert_eq!(fixture.respond(200).await, AgentState::Ready);
    assert!(outdated.is_closed() && registered.elapsed() < SECOND);
}

#[tokio::test(start_paused = true)]
async fn probe_sent_before_reregistration_does_not_count_as_failure() {
    let mut fixture = Fixture::start().await;
    let outdated = fixture.probe().await;
    fixture.node.change(|world| world.register("1001", "desk", 3_600));
    outdated.send(408).expect("the probe awaits a response");
    assert_eq!(fixture.respond(408).await, AgentState::Ready);
}

#[tokio::test(start_paused = true)]
async fn panic_in_an_effect_restarts_only_its_actor() {
    let mut fixture = Fixture::start().await;
    drop(fixture.probe().await);
    assert_eq!(fixture.respond(200).await, AgentState::Ready);
    let mut actors = fixture.host.list();
    actors.retain(|(_, restarts)| *restarts > 0);
    assert_eq!(actors, [(ActorId::Agent(agent_key("amy")), 1)]);
}

#[tokio::test(start_paused = true)]
async fn desktop_presence_expires_without_heartbeats() {
    let (fixture, amy) = (Fixture::start().await, agent_key("amy"));
    let spec = TokenSpec {
        tenant: tenant(),
        name: "amy".to_owned(),
        role: Role::Agent,
        agent: Some("amy".into()),
        queues: [].into(),
        hash: [1; 32],
        client: None,
        teams: [].into(),
        is_client_admin: false,
        extension: None,
    };
    fixture
        .node
        .change(|world| world.propose(Command::TokenCreate { spec, ttl_ms: None, options: Default::default() }));
    for (is_reported, seconds, expected) in
        [(false, 1, true), (false, 20, false), (true, 10, true), (true, 10, true), (false, 10, false)]
    {
        if is_reported {
            fixture.host.hint(ActorId::Agent(amy.clone()), Hint::DesktopSeen);
        }
        sleep(seconds * SECOND).await;
        assert_eq!(fixture.host.context.may_have_desktop(&amy), expected);
        assert!(!fixture.host.context.lacks_desktop(&amy));
    }
    sleep(11 * SECOND).await;
    assert!(fixture.host.context.lacks_desktop(&amy), "31 s after the last report");
}

#[tokio::test(start_paused = true)]
async fn queue_signals_when_a_wait_exceeds_its_target() {
    let fixture = Fixture::start().await;
    fixture.node.change(|world| ["1007", "1008"].map(|from| world.call(from, "4008")));
    let exceeded = || timeout(5 * SECOND, fixture.host.context.threshold_exceeded.notified());
    assert!(exceeded().await.is_err());
    fixture.node.world.lock().now += 60_000;
    assert!(exceeded().await.is_ok());
    assert!(exceeded().await.is_err(), "once");
}
