//! The simulated phones that generate the demo's traffic: some act as agents, and the others call the queue and each
//! other. With the sample site, external customers call the queue instead.
//!
//! They are ordinary SIP phones with their own IP addresses, and know only the cluster's service addresses. The load is
//! a fraction of one core: at most ten phones and five external callers, each with one call at a time and pauses in
//! between.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::agent_desktop::DemoDesk;
use super::api_client::DemoClient;
use super::company::Company;
use super::output;
use super::pstn::SimulatedPstn;
use super::sip_phone::{Line, LineSpec, Outcome};
use super::site::DemoSite;

/// Extensions that the simulated phones use, if the site has them.
const SIMULATED_EXTENSIONS: Range<u16> = 1011..1021;
/// Maximum simulated agents. With more, callers would never queue.
const AGENTS_MAX: usize = 3;
/// Phones that call each other while customers call the queue.
const COLLEAGUES_MAX: usize = 3;
/// The last octet of the first phone's address, 127.0.0.111.
const FIRST_HOST: u8 = 111;
/// Each phone's tone in Hz, on a pentatonic scale.
const TONES: [u16; 10] = [262, 294, 330, 392, 440, 523, 587, 659, 784, 880];
/// Delay between phone starts, so that they do not all register at once.
const STAGGER: Duration = Duration::from_millis(250);
/// How often a phone re-registers. It is well below the registration expiry.
const REGISTER_INTERVAL: Duration = Duration::from_secs(45);
const REGISTER_RETRY_DELAY: Duration = Duration::from_secs(2);
/// An agent that gets no call for this long signs in and goes Ready again, in case an operator has paused it.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// Timeout for a feature code call, including its confirmation tone.
const FEATURE_CODE_TIMEOUT: Duration = Duration::from_secs(5);
/// Ranges for random durations, in milliseconds.
pub(super) const RING_TIME: Range<u64> = 800..2_500;
const TALK_TIME: Range<u64> = 5_000..14_000;
pub(super) const PATIENCE: Range<u64> = 25_000..60_000;
const PAUSE: Range<u64> = 3_000..12_000;
/// Idle time after which an agent dials a campaign task.
const IDLE_BEFORE_CAMPAIGN: Range<u64> = 20_000..60_000;

/// The running phones. They stop when this is dropped.
#[derive(Debug)]
pub(super) struct Traffic {
    extensions: BTreeSet<String>,
    _lines: JoinSet<()>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Role {
    Agent(String),
    /// Calls these queue numbers and these extensions.
    Caller(Vec<String>, Vec<String>),
}

impl Traffic {
    /// Starts a phone for each simulated extension that the site has. The agents' desktops use `apis`.
    pub(super) fn start(
        site: &DemoSite,
        phones: &BTreeMap<String, String>,
        servers: &[SocketAddr],
        apis: Vec<DemoClient>,
    ) -> Self {
        let urls = apis.iter().map(DemoClient::url).collect();
        let sample_api = apis.first().filter(|_| site.is_sample()).cloned();
        let company = Arc::new(Company::generate());
        let pstn = SimulatedPstn::for_site(site, &company, servers);
        let desk = pstn.as_ref().map(|_| DemoDesk::new(apis, company));
        let roles = assign_roles(site, phones, pstn.is_some());
        if roles.is_empty() || servers.is_empty() {
            output::print_note("no simulated calls: extensions 1011 to 1020 are not configured");
        }
        let mut lines = JoinSet::new();
        if let Some(desk) = &desk {
            let agents = roles.iter().filter_map(|(_, role)| match role {
                Role::Agent(id) => Some(id.clone()),
                Role::Caller(..) => None,
            });
            lines.spawn(super::chat::run(desk.clone(), agents.collect()));
        }
        if let Some(api) = sample_api {
            lines.spawn(super::operations::run(api));
            lines.spawn(super::visitor::run(urls));
        }
        for (index, (extension, role)) in roles.into_iter().enumerate() {
            let Some(spec) = spec(index, &extension, site, phones, servers) else {
                continue;
            };
            let delay = STAGGER * u32::try_from(index).unwrap_or_default();
            let desk = desk.clone();
            lines.spawn(async move {
                tokio::time::sleep(delay).await;
                run_phone(spec, role, desk).await;
            });
        }
        if let Some((pstn, desk)) = pstn.zip(desk) {
            lines.spawn(pstn.run());
            lines.spawn(desk.maintain_cases());
        }
        Self { extensions: simulated_extensions(phones).collect(), _lines: lines }
    }

    /// The extensions in use by simulated phones.
    pub(super) fn extensions(&self) -> BTreeSet<String> {
        self.extensions.clone()
    }
}

fn simulated_extensions(phones: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    let numbers = SIMULATED_EXTENSIONS.map(|number| number.to_string());
    numbers.filter(move |extension| phones.contains_key(extension))
}

/// Assigns a role to each extension. If external customers call the queue, internal phones do not.
fn assign_roles(site: &DemoSite, phones: &BTreeMap<String, String>, customers_call: bool) -> Vec<(String, Role)> {
    let agents = site.parsed.site.agents.iter();
    let agent_by_extension: BTreeMap<String, String> =
        agents.filter_map(|(id, agent)| Some((agent.extension.as_ref()?.to_string(), id.to_string()))).collect();
    let simulated: Vec<String> = simulated_extensions(phones).collect();
    let agents: Vec<(String, Role)> = simulated
        .iter()
        .filter_map(|extension| {
            let id = agent_by_extension.get(extension)?;
            Some((extension.clone(), Role::Agent(id.clone())))
        })
        .take(AGENTS_MAX)
        .collect();
    let (numbers, max_callers) =
        if customers_call { (Vec::new(), COLLEAGUES_MAX) } else { (site.queue_numbers(), usize::MAX) };
    let callers: Vec<String> = simulated
        .into_iter()
        .filter(|extension| !agent_by_extension.contains_key(extension))
        .take(max_callers)
        .collect();
    let caller_roles = callers.iter().map(|extension| {
        let others = callers.iter().filter(|other| *other != extension);
        let role = Role::Caller(numbers.clone(), others.cloned().collect());
        (extension.clone(), role)
    });
    agents.into_iter().chain(caller_roles).collect()
}

fn spec(
    index: usize,
    extension: &str,
    site: &DemoSite,
    phones: &BTreeMap<String, String>,
    servers: &[SocketAddr],
) -> Option<LineSpec> {
    let host = FIRST_HOST.checked_add(u8::try_from(index).ok()?)?;
    let mut servers = servers.to_vec();
    let preferred = index.checked_rem(servers.len())?;
    servers.rotate_left(preferred);
    Some(LineSpec {
        ip: IpAddr::V4(Ipv4Addr::new(127, 0, 0, host)),
        hz: *TONES.get(index)?,
        extension: extension.to_owned(),
        password: phones.get(extension)?.clone(),
        domain: site.parsed.site.domain.clone(),
        servers,
    })
}

async fn run_phone(spec: LineSpec, role: Role, desk: Option<DemoDesk>) {
    let extension = spec.extension.clone();
    match Line::open(spec).await {
        Ok(line) => match role {
            Role::Agent(agent) => run_agent(line, &agent, desk).await,
            Role::Caller(numbers, colleagues) => run_caller(line, &numbers, &colleagues).await,
        },
        Err(error) => output::print_note(&format!("cannot simulate extension {extension}: {error}")),
    }
}

/// Runs an agent's phone: stays registered and signed in, and answers offered calls. With a desk, the agent also
/// submits wrap-ups and dials campaign tasks.
async fn run_agent(mut line: Line, agent: &str, desk: Option<DemoDesk>) {
    let mut registration = Registration::new();
    let mut sign_in_at = Instant::now();
    let mut call_at = Instant::now() + random_duration(IDLE_BEFORE_CAMPAIGN);
    loop {
        registration.refresh_if_due(&mut line).await;
        if registration.registered && Instant::now() >= sign_in_at {
            line.dial("*11", FEATURE_CODE_TIMEOUT).await;
            line.dial("*14", FEATURE_CODE_TIMEOUT).await;
            sign_in_at = Instant::now() + IDLE_MAX;
        }
        if let Some(desk) = desk.as_ref().filter(|_| Instant::now() >= call_at) {
            desk.call_next(agent).await;
            call_at = Instant::now() + random_duration(IDLE_BEFORE_CAMPAIGN);
        }
        let until = registration.register_at.min(sign_in_at.max(registration.earliest_call_time()));
        let until = desk.as_ref().map_or(until, |_| until.min(call_at));
        if let Some(invite) = line.next_invite(until).await {
            let outcome = line.answer(invite, random_duration(RING_TIME), random_duration(TALK_TIME)).await;
            if let Some(desk) = desk.as_ref().filter(|_| outcome == Outcome::Answered) {
                desk.wrap_up(agent).await;
            }
            sign_in_at = Instant::now() + IDLE_MAX;
            call_at = Instant::now() + random_duration(IDLE_BEFORE_CAMPAIGN);
        }
    }
}

/// Runs a caller's phone: calls the queue or a colleague, answers colleagues, and pauses in between.
async fn run_caller(mut line: Line, numbers: &[String], colleagues: &[String]) {
    let mut registration = Registration::new();
    let mut call_at = Instant::now() + random_duration(PAUSE);
    loop {
        registration.refresh_if_due(&mut line).await;
        if registration.registered && Instant::now() >= call_at {
            let calls_queue = rand::random_range(0..10) < 6 || colleagues.is_empty();
            let outcome = match (calls_queue, pick_random(numbers), pick_random(colleagues)) {
                (true, Some(number), _) => line.dial(number, random_duration(PATIENCE)).await,
                (_, _, Some(colleague)) => line.dial(colleague, random_duration(TALK_TIME)).await,
                (_, _, None) => Outcome::Unanswered(None),
            };
            tracing::trace!(?outcome, "call ended");
            call_at = Instant::now() + random_duration(PAUSE);
        }
        let until = registration.register_at.min(call_at.max(registration.earliest_call_time()));
        if let Some(invite) = line.next_invite(until).await {
            line.answer(invite, random_duration(RING_TIME), random_duration(PATIENCE)).await;
            call_at = Instant::now() + random_duration(PAUSE);
        }
    }
}

/// A phone's registration state and refresh time.
struct Registration {
    registered: bool,
    register_at: Instant,
}

impl Registration {
    fn new() -> Self {
        Self { registered: false, register_at: Instant::now() }
    }

    async fn refresh_if_due(&mut self, line: &mut Line) {
        if Instant::now() < self.register_at {
            return;
        }
        self.registered = line.register().await;
        let pause = if self.registered { REGISTER_INTERVAL } else { REGISTER_RETRY_DELAY };
        self.register_at = Instant::now() + pause;
    }

    /// The earliest moment for a call: now, or after the next registration.
    fn earliest_call_time(&self) -> Instant {
        if self.registered { Instant::now() } else { self.register_at }
    }
}

/// A random duration from a range in milliseconds.
pub(super) fn random_duration(range: Range<u64>) -> Duration {
    Duration::from_millis(rand::random_range(range))
}

pub(super) fn pick_random(candidates: &[String]) -> Option<&String> {
    let index = rand::random_range(0..candidates.len().max(1));
    candidates.get(index)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn phones(range: Range<u16>) -> BTreeMap<String, String> {
        range.map(|n| (n.to_string(), format!("p{n}"))).collect()
    }

    #[test]
    fn roles_are_three_agents_and_seven_callers() {
        let site = DemoSite::sample().expect("valid");
        let roles = assign_roles(&site, &phones(1001..1021), false);
        let agents: Vec<_> = roles.iter().filter(|(_, role)| matches!(role, Role::Agent(_))).collect();
        assert_eq!((roles.len(), agents.len()), (10, 3));
        assert_eq!(agents[0].1, Role::Agent("d1".to_owned()));
        let Some((extension, Role::Caller(numbers, colleagues))) = roles.last() else {
            panic!("the last is a caller");
        };
        assert_eq!(numbers, &["4008"]);
        assert_eq!(colleagues.len(), 6);
        assert!(!colleagues.contains(extension));
        assert!(roles.iter().all(|(extension, _)| extension.as_str() > "1010"));
    }

    #[test]
    fn internal_callers_skip_queue_when_customers_call() {
        let site = DemoSite::sample().expect("valid");
        let roles = assign_roles(&site, &phones(1001..1021), true);
        assert_eq!(roles.len(), AGENTS_MAX + COLLEAGUES_MAX);
        let Some((_, Role::Caller(numbers, colleagues))) = roles.last() else {
            panic!("the last is a caller");
        };
        assert_eq!((numbers.len(), colleagues.len()), (0, COLLEAGUES_MAX - 1));
    }

    #[test]
    fn phones_have_unique_addresses_and_spread_over_servers() {
        let site = DemoSite::sample().expect("valid");
        let servers: Vec<SocketAddr> = (1..=6).map(|n| SocketAddr::from(([127, 0, 0, n], 5060))).collect();
        let phones = phones(1011..1021);
        let specs: Vec<LineSpec> = phones
            .keys()
            .enumerate()
            .filter_map(|(index, extension)| spec(index, extension, &site, &phones, &servers))
            .collect();
        assert_eq!(specs.len(), 10);
        let addresses: BTreeSet<IpAddr> = specs.iter().map(|spec| spec.ip).collect();
        assert_eq!(addresses.len(), 10);
        assert_eq!(specs[1].servers[0], servers[1]);
        assert_eq!(specs[6].servers[0], servers[0]);
        assert!(specs.iter().all(|spec| spec.servers.len() == 6));
        assert!(spec(0, "1011", &site, &phones, &[]).is_none());
    }

    #[test]
    fn no_roles_without_simulated_extensions() {
        let site = DemoSite::sample().expect("valid");
        assert!(assign_roles(&site, &phones(1001..1011), false).is_empty());
    }
}
