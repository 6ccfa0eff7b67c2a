//! Telephony on this node: phones and trunks on one side, committed rows on the other.
//!
//! | module | what it does |
//! |---|---|
//! | [`handler`] | takes requests and messages for other nodes from the SIP endpoint |
//! | [`auth`] | determines who sent a request: by digest, by source address, or a stranger |
//! | [`carrier`] | calls to and from carriers: accounts, registered addresses, forms of numbers |
//! | [`house`] | tells phones of the house from the far end of a trunk whose network they are in |
//! | [`registrant`] | keeps our registrations at carriers |
//! | [`names`] | addresses of the hosts that trunks name |
//! | [`caller`] | the caller's number and name, as received and as shown to far ends |
//! | [`auto_answer`] | asks phones to answer by themselves |
//! | [`diversion`] | who forwarded a call, as far ends are told |
//! | [`logins`] | slows down and reports wrong passwords |
//! | [`page_phone`] | the login of an agent's page that is a phone |
//! | [`bans`] | holds back sources that guess passwords, on every node |
//! | [`unacknowledged`] | calls that may be forged: no ACK follows our answer |
//! | [`unanswered`] | reports phones that are asked for their password and do not answer |
//! | [`unknown`] | alarms about phones whose extension the site does not have |
//! | [`extensions`] | limits how much one extension may begin |
//! | [`strangers`] | limits the calls of callers who have proved nothing |
//! | [`proving`] | lets them prove that they are where they call from |
//! | [`refusals`] | alarms about carriers that refuse calls, or whose calls are refused |
//! | [`lost_callers`] | alarms about callers whom nobody can answer |
//! | [`no_account`] | an alarm about calls from addresses of no trunk that are asked for a password |
//! | [`phones_gone`] | an alarm when many phones lose their registration together |
//! | [`pushed_out`] | an alarm when somebody else ends the registration of a phone |
//! | [`bucket`] | leaky buckets for these limits |
//! | [`registrar`] | REGISTER |
//! | [`subscriptions`] | SUBSCRIBE: phones want to know what a colleague's phone does |
//! | [`lamps`] | tells them, so that they light their lamps |
//! | [`admission`] | a new INVITE becomes a call, or is refused |
//! | [`legs`] | signalling and media for the call actors |
//! | [`mod@info`] | INFO requests: key presses, and messages between the two ends |
//! | [`public`] | one public address in front of all service addresses |
//! | [`late_notice`] | tells agents who answered too late that the caller has left |
//! | [`replaces`] | the leg that a Replaces header names |
//! | [`reports`] | events of SIP legs, bounded for each leg |
//! | [`faces`] | the service address of a far end's own family, IPv4 or IPv6 |
//! | [`far_end`] | the hosts with which a leg may exchange audio |
//! | [`secure`] | TLS to carriers, and the web pages that may be phones |
//! | [`session`] | SDP offers and answers, and the RTP of one leg |
//! | [`terms`] | what the site says about the sound of a leg |
//! | [`security`] | whether that sound is encrypted, and which messages may carry its keys |
//! | [`checkpoint`] | the part of a leg from which another node resumes it |
//! | [`orphaned_legs`] | ends the orphaned legs of calls that were lost with their node |
//! | [`known`] | tells the transports which phones and trunks strangers must not crowd out |
//! | [`qualify`] | asks phones and trunks whether they are there |
//! | [`silence`] | asks far ends that send no audio whether they are still there |
//! | [`quality`] | how calls sound, and alarms about parties who are not heard |
//! | [`probes`] | an alarm when the service address of another node does not answer |
//! | [`no_route`] | an alarm when this machine has no route to a carrier that calls |
//! | [`soundless`] | an alarm when talk after talk has no sound in either direction |
//! | [`sound`] | prompts and music, and events of the RTP engine |
//! | [`speech`] | announcements, put together from recorded words |
//! | [`addresses`] | binds the service addresses that this node holds |
//! | [`interface`] | puts service addresses on the machine's interfaces |
//! | [`transports`] | the ports and protocols of SIP on this node |
//! | `neighbours` | the frames that announce an address to a network |
//! | `rivals` | other machines that use a service address of this node |
//! | [`stale`] | lets phones notice that their connection died with another node |
//! | [`ways`] | finds the registrations of a phone that is in a call |
//! | [`host`] | reports this machine's networks and disk to the other nodes |
//! | [`cluster_duties`] | node up and down, ticks, no SIP without a lease |
//! | [`survivability`] | emergency calls without quorum |
//! | [`forward`] | SIP messages between nodes |
//!
//! Nothing here decides what becomes of a call.

mod actors;
pub mod addresses;
pub mod admission;
pub mod again;
pub mod auth;
pub mod auto_answer;
pub mod bans;
pub mod caller;
pub mod carrier;
pub mod checkpoint;
pub mod cluster_duties;
pub mod diversion;
pub mod extensions;
pub mod faces;
pub mod far_end;
pub mod forward;
pub mod handler;
pub mod host;
pub mod house;
pub mod info;
pub mod interface;
pub mod known;
pub mod lamps;
pub mod late_notice;
pub mod legs;
pub mod logins;
pub mod lost_callers;
pub mod names;
mod neighbours;
pub mod no_account;
pub mod no_route;
pub mod orphaned_legs;
pub mod phones_gone;
pub mod probes;
pub mod proving;
pub mod public;
pub mod pushed_out;
pub mod qualify;
pub mod quality;
pub mod refusals;
pub mod registrant;
pub mod registrar;
pub mod replaces;
pub mod reports;
mod rivals;
pub mod secure;
pub mod security;
pub mod session;
pub mod silence;
pub mod sound;
pub mod soundless;
pub mod stale;
pub mod strangers;
pub mod subscriptions;
pub mod survivability;
mod tasks;
pub mod terms;
pub mod transports;
pub mod unacknowledged;
pub mod unanswered;
pub mod unknown;
pub mod ways;

#[cfg(test)]
use strowger_site as site;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use strowger_actors::arrivals::Arrivals;
use strowger_actors::call::CallContext;
use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::host::ActorHost;
pub use strowger_actors::wake;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_base::{
    alarms, backup_note, directory, disk, fault, limits, look_up, networks, notify, numbering,
    opening, outside, party, phone_login, privacy, recordings, scores, secrets, sounds, voice,
};
pub use strowger_base::{bucket, page_login as page_phone, speech};
use strowger_cluster::Cluster;
use strowger_core::ids::{LegId, NodeId};
use strowger_core::ports::SharedProposer;
use strowger_core::state::SharedState;
use strowger_media::{Engine, EngineConfig, Recorder};
use strowger_sip::digest::Verifier;
use strowger_sip::endpoint::{Endpoint, EndpointConfig};
use tokio::sync::mpsc;
use tracing::info;

use self::alarms::Conditions;
use self::directory::Directories;
use self::disk::DiskWatch;
use self::handler::SipHandler;
use self::legs::LegTable;
use self::look_up::LookUps;
use self::recordings::archive::Archive;
use self::recordings::catalog::Catalog;
use self::recordings::copies;
use self::recordings::keep::{self, Recordings};
use self::secrets::Vault;
use self::sound::Sounds;
use self::speech::Speech;
use self::survivability::Survivor;
use self::survivability::log::LocalLog;
pub use self::transports::SipPorts;
use self::voice::Voices;
use self::wake::WakeHub;

/// Everything that telephony needs at its start.
pub struct Parts {
    /// This node.
    pub node: NodeId,
    /// Address of its API and cluster ports, as announced.
    pub address: IpAddr,
    /// Agreement and storage.
    pub cluster: Cluster,
    /// The replicated state.
    pub state: SharedState,
    /// Wake-ups of the state.
    pub wakes: WakeHub,
    /// The alarms of this node.
    pub conditions: Conditions,
    /// Keys and credentials.
    pub vault: Arc<Vault>,
    /// Prompts and music.
    pub sounds: Arc<Sounds>,
    /// Speaks texts.
    pub voices: Arc<Voices>,
    /// SIP endpoint settings.
    pub sip: EndpointConfig,
    /// RTP engine settings.
    pub media: EngineConfig,
    /// SIP ports bound on every service address.
    pub ports: SipPorts,
    /// The certificate shown to carriers that ask for one.
    pub shown: secure::Shown,
    /// The disk of the node's data.
    pub disk: Arc<DiskWatch>,
    /// Name servers that are asked for the hosts of trunks; those of the machine if none are given.
    pub name_servers: Vec<SocketAddr>,
    /// The node votes, but carries no calls or recordings.
    pub witness: bool,
    /// The archive of recordings.
    pub archive: Option<Arc<Archive>>,
}

/// Shared by all parts of telephony on this node.
pub struct Shared {
    /// This node.
    pub node: NodeId,
    /// Address of its API and cluster ports, as announced.
    pub address: IpAddr,
    /// Agreement and storage.
    pub cluster: Cluster,
    /// The replicated state.
    pub state: SharedState,
    /// Proposes commands.
    pub commands: CommandClient,
    /// The conditions of this node that operators are to know.
    pub conditions: Conditions,
    /// Keys and credentials.
    pub vault: Arc<Vault>,
    /// Prompts and music.
    pub sounds: Arc<Sounds>,
    /// Speaks texts.
    pub voices: Arc<Voices>,
    /// The announcements that are part of the program.
    pub speech: Speech,
    /// RTP.
    pub engine: Engine,
    /// Records calls.
    pub recorder: Recorder,
    /// The recordings of this node.
    pub recordings: Arc<Recordings>,
    /// The call limiter.
    pub limiter: CallLimiter,
    /// New calls that wait for their commit.
    pub arriving: Arrivals,
    /// The same for registrations, so that neither crowds out the other.
    pub registering: Arrivals,
    /// Replay protection of digest answers.
    pub verifier: Verifier,
    /// Failed logins.
    pub logins: logins::Logins,
    /// Sources that guess passwords or search for accounts.
    pub suspects: bans::Suspects,
    /// Phones that do not answer when they are asked for their password.
    pub unanswered: unanswered::Unanswered,
    /// Phones whose extension the site does not have.
    pub unknown: unknown::Unknown,
    /// Calls of callers who have proved nothing.
    pub strangers: strangers::Strangers,
    /// Lets them prove where they are.
    pub proving: proving::Proving,
    /// Answers to calls over trunks that nobody has acknowledged.
    pub unacknowledged: unacknowledged::Unacknowledged,
    /// The routes to carriers that are to be checked.
    pub routes: no_route::Routes,
    /// Calls refused by carriers, and to them.
    pub refusals: refusals::Refusals,
    /// Callers whom nobody can answer.
    pub lost_callers: lost_callers::LostCallers,
    /// Callers from addresses of no trunk who gave no account.
    pub no_account: no_account::NoAccount,
    /// Phones that have lost their registration.
    pub phones_gone: phones_gone::PhonesGone,
    /// Phones whose registration was ended from another host.
    pub pushed_out: pushed_out::PushedOut,
    /// The limits of each extension.
    pub extensions: extensions::Extensions,
    /// Numbers and devices of a site, indexed for the look-ups of each call.
    pub directories: Directories,
    /// Addresses of the hosts that trunks name.
    pub names: Arc<names::Names>,
    /// Answers what flows look up.
    pub look_ups: Arc<LookUps>,
    /// SIP ports.
    pub ports: SipPorts,
    /// The certificate shown to carriers that ask for one.
    pub shown: secure::Shown,
    /// The legs of this node.
    pub legs: LegTable,
    /// Legs whose far ends send no audio.
    pub silent: silence::Silent,
    /// How calls sound.
    pub quality: quality::Quality,
    /// Events of SIP legs. The sender may not wait, so the channel has no bound of its own: the
    /// events of each leg are bounded, and so is the number of legs.
    pub reports: mpsc::UnboundedSender<reports::Report>,
    /// Orphaned legs whose far ends have given a final answer. The rows bound their number.
    pub released: mpsc::Sender<LegId>,
    /// Orphaned legs that this node has told, as long as their rows exist.
    pub told: parking_lot::Mutex<std::collections::BTreeSet<LegId>>,
    /// The disk of the node's data.
    pub disk: Arc<DiskWatch>,
    /// Service addresses this process put on the machine's interfaces.
    pub interfaces: Arc<interface::Interfaces>,
    /// The runtime of telephony. A connection opened on another one would end with that one.
    pub runtime: tokio::runtime::Handle,
    /// Set when telephony stops, so that no address is bound again.
    pub stopped: std::sync::atomic::AtomicBool,
    /// Signalling; set right after it has started, before any address is bound.
    endpoint: std::sync::OnceLock<Endpoint>,
    /// Call actors; set before any address is bound.
    call_registry: std::sync::OnceLock<CallRegistry>,
    /// True for the telephony of [`survivability`], whose state and commands are private to this node.
    is_local: bool,
    /// Set in the other one, before any address is bound.
    survivor: std::sync::OnceLock<Survivor>,
    /// The recordings of the cluster.
    pub catalog: Catalog,
    /// Set together with the call actors.
    actors: std::sync::OnceLock<Arc<ActorHost>>,
    register_cseqs: registrant::SequenceNumbers,
}

impl Shared {
    /// Signalling.
    pub fn endpoint(&self) -> Option<&Endpoint> {
        self.endpoint.get()
    }

    /// All actors of this node.
    pub fn actors(&self) -> Option<&Arc<ActorHost>> {
        self.actors.get()
    }

    /// Call actors.
    pub fn call_registry(&self) -> Option<&CallRegistry> {
        self.call_registry.get()
    }

    /// A place for a stranger's call; `is_there` if the source has proved where it is. `None` for a source in a trusted
    /// network: no limit applies there.
    ///
    /// # Errors
    /// Why there is no place.
    pub fn stranger_at(
        &self,
        (source, is_there): (IpAddr, bool),
        address: IpAddr,
    ) -> Result<Option<strangers::Place>, strangers::Refused> {
        if self.trusts(source) {
            return Ok(None);
        }
        let now = std::time::Instant::now();
        let place = self.strangers.enter((source, is_there), address, now);
        place.map(Some)
    }

    /// True for a source in a trusted network of the node file.
    pub fn trusts(&self, source: IpAddr) -> bool {
        let endpoint = self.endpoint();
        endpoint.is_some_and(|endpoint| endpoint.trusts(source))
    }

    /// Whether this node holds a service address now, and at which epoch.
    pub fn held_epoch(&self, address: IpAddr) -> Option<u32> {
        let state = self.state.read();
        let row = state.addresses.get(&address)?;
        (row.holder == Some(self.node)).then_some(row.epoch)
    }
}

/// Telephony of this node, running. Cheap to clone.
#[derive(Clone)]
pub struct Telephony {
    shared: Arc<Shared>,
}

/// Why telephony did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The RTP engine refused.
    #[error("the RTP engine cannot start: {0}")]
    Media(#[from] strowger_media::StartError),
    /// A thread for recordings could not be started.
    #[error("the recorder cannot start: {0}")]
    Recorder(#[from] std::io::Error),
    /// The actor system refused.
    #[error("the call actors cannot start: {0}")]
    Actors(#[from] Box<ractor::SpawnErr>),
}

impl Telephony {
    /// Starts telephony. An address is bound only after the state says that this node is up and
    /// holds it.
    ///
    /// # Errors
    /// [`StartError`].
    pub async fn start(parts: Parts) -> Result<Self, StartError> {
        let port_pairs = parts.media.ports.len() / 2;
        let pairs_max = parts.media.pairs_max;
        let (engine, media_events) = Engine::start(parts.media)?;
        let catalog =
            Catalog::new(&parts.cluster, &parts.vault).with_archive(parts.archive.clone());
        let recordings = Recordings::new(Arc::clone(&parts.disk), parts.witness);
        let (conditions, wakes) = (&parts.conditions, &parts.wakes);
        let recorder = keep::begin(
            &engine,
            recordings.clone(),
            catalog.clone(),
            conditions,
            wakes.deletions(),
        )?;
        copies::begin(
            catalog.clone(),
            recordings.clone(),
            parts.state.clone(),
            conditions,
            wakes.copies(),
        );
        let (released, answers) = mpsc::channel(limits::RELEASES_WAITING_MAX);
        let look_ups = LookUps::new(
            parts.cluster.clone(),
            parts.state.clone(),
            Arc::clone(&parts.vault),
            conditions.clone(),
        );
        let (names, interfaces) = (Arc::default(), Arc::default());
        let build = |state: SharedState, log: SharedProposer, is_local: bool| {
            let (reports, reported) = mpsc::unbounded_channel();
            let shared = Arc::new(Shared {
                node: parts.node,
                address: parts.address,
                commands: CommandClient::new(log),
                cluster: parts.cluster.clone(),
                state,
                conditions: conditions.clone(),

                vault: parts.vault.clone(),
                catalog: catalog.clone(),
                sounds: parts.sounds.clone(),
                voices: parts.voices.clone(),
                speech: Speech::load(),
                engine: engine.clone(),
                recorder: recorder.clone(),
                recordings: recordings.clone(),
                limiter: CallLimiter::new(strowger_actors::limits::CALLS_MAX),
                arriving: Arrivals::default(),
                registering: Arrivals::default(),
                verifier: Verifier::new(),
                logins: logins::Logins::default(),
                suspects: bans::Suspects::default(),
                unanswered: unanswered::Unanswered::default(),
                unknown: unknown::Unknown::default(),
                strangers: strangers::Strangers::new(port_pairs, pairs_max),
                proving: proving::Proving::default(),
                unacknowledged: unacknowledged::Unacknowledged::default(),
                routes: no_route::Routes::default(),
                refusals: refusals::Refusals::default(),
                lost_callers: lost_callers::LostCallers::default(),
                no_account: no_account::NoAccount::default(),
                phones_gone: phones_gone::PhonesGone::default(),
                pushed_out: pushed_out::PushedOut::default(),
                extensions: extensions::Extensions::new(port_pairs.min(pairs_max)),
                directories: Directories::default(),
                names: Arc::clone(&names),
                look_ups: look_ups.clone(),
                ports: parts.ports,
                shown: parts.shown.clone(),
                legs: LegTable::default(),
                silent: silence::Silent::default(),
                quality: quality::Quality::default(),
                reports,
                released: released.clone(),
                told: parking_lot::Mutex::default(),
                disk: parts.disk.clone(),
                interfaces: Arc::clone(&interfaces),
                runtime: tokio::runtime::Handle::current(),
                stopped: std::sync::atomic::AtomicBool::new(false),
                endpoint: std::sync::OnceLock::new(),
                call_registry: std::sync::OnceLock::new(),
                is_local,
                survivor: std::sync::OnceLock::new(),
                actors: std::sync::OnceLock::new(),
                register_cseqs: registrant::SequenceNumbers::default(),
            });
            strowger_supervisor::spawn_consumer(
                &shared.task_name("leg-events"),
                &shared,
                reported,
                legs::run,
            );
            shared
        };
        let shared = build(parts.state, Arc::new(parts.cluster.clone()), false);
        let log = LocalLog::new(parts.node);
        let local = build(log.state.clone(), log.clone(), true);
        let endpoint = Endpoint::start(parts.sip, Arc::new(SipHandler::new(Arc::clone(&shared))));
        start_calls(&local, endpoint.clone(), log.wakes.clone()).await?;
        let _ = shared.survivor.set(Survivor::start(&shared, local, log));
        start_calls(&shared, endpoint, parts.wakes.clone()).await?;
        sound::pump(Arc::clone(&shared), media_events);
        strowger_supervisor::spawn_consumer("leg-release", &shared, answers, orphaned_legs::report);
        cluster_duties::start(&shared, wakes, parts.witness);
        tasks::start(&shared, wakes, parts.name_servers);
        Ok(Self { shared })
    }

    /// Shared by all parts; for metrics and status.
    pub fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// True if every service address that the state gives this node is bound.
    pub fn serves(&self) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return false;
        };
        let bound = endpoint.bound();
        let state = self.shared.state.read();
        state
            .addresses
            .values()
            .filter(|row| row.holder == Some(self.shared.node))
            .all(|row| bound.contains(&row.address))
    }

    /// Takes in a message from another node. False when it is not a telephony message.
    pub fn take_in(&self, body: &[u8]) -> bool {
        forward::take_in(&self.shared, body) || actors::receive(&self.shared, body)
    }

    /// Closes every socket.
    pub async fn stop(&self) {
        self.shared
            .stopped
            .store(true, std::sync::atomic::Ordering::SeqCst);
        let mut vacated = Vec::new();
        if let Some(endpoint) = self.shared.endpoint() {
            for address in endpoint.bound() {
                vacated.extend(endpoint.unbind(address).await);
            }
            endpoint.shutdown().await;
        }
        self.shared.engine.stop();
        self.shared.interfaces.lower_all().await;
        // Phones that connect again at once are not refused until the addresses are off the interfaces.
        drop(vacated);
        info!("telephony has stopped");
    }
}

/// Starts the call actors for the state of `shared`.
async fn start_calls(
    shared: &Arc<Shared>,
    endpoint: Endpoint,
    wakes: WakeHub,
) -> Result<(), StartError> {
    let _ = shared.endpoint.set(endpoint);
    let context = CallContext {
        state: shared.state.clone(),
        commands: shared.commands.clone(),
        legs: Arc::new(legs::NodeLegs::new(Arc::clone(shared))),
        node: shared.node,
    };
    let call_registry = CallRegistry::start(shared.node, context)
        .await
        .map_err(Box::new)?;
    let dispatcher = WakeDispatcher {
        node: shared.node,
        incarnation: shared.cluster.incarnation(),
        state: shared.state.clone(),
        call_registry: call_registry.clone(),
        limiter: shared.limiter.clone(),
    };
    let host = actors::start(shared, &wakes, call_registry.clone()).await;
    let _ = shared.actors.set(host.map_err(Box::new)?);
    let _ = shared.call_registry.set(call_registry);
    shared.spawn("stored-calls", legs::pass_on_stored);
    strowger_supervisor::spawn(
        &shared.task_name("call-wakeups"),
        &dispatcher,
        move |dispatcher| {
            // A crash may have dropped a batch of wake-ups.
            dispatcher
                .call_registry
                .wake(&strowger_core::state::Wake::All);
            dispatcher.dispatch(wakes.clone())
        },
    );
    strowger_supervisor::spawn(
        &shared.task_name("call-sweep"),
        &dispatcher,
        WakeDispatcher::sweep,
    );
    Ok(())
}
