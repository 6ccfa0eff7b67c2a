//! The simulated phones that generate the demo's traffic: some act as agents, and the others call the queue and each
//! other. With the sample site, external customers call the queue instead.
//!
//! They are ordinary SIP phones with their own IP addresses, and know only the cluster's service addresses. There are
//! at most ten, each with one call at a time and pauses in between, plus five calling customers, so they use a fraction
//! of one core.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::clerk::DemoDesk;
use super::company::Company;
use super::http::DemoClient;
use super::line::{Line, LineSpec, Outcome};
use super::screen;
use super::site::DemoSite;
use super::town::SimulatedPstn;

/// Extensions that the simulated phones use, if the site has them.
const PLAYED: Range<u16> = 1011..1021;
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
/// Well below the registration expiry.
const REGISTER_EVERY: Duration = Duration::from_secs(45);
const REGISTER_AGAIN: Duration = Duration::from_secs(2);
/// An agent without a call for this long signs in again: an operator may have paused it.
const IDLE_MAX: Duration = Duration::from_secs(90);
/// Timeout for a feature code call, including its confirmation tone.
const CODE_MAX: Duration = Duration::from_secs(5);
/// Ranges for random durations, in milliseconds.
pub(super) const RINGING: Range<u64> = 800..2_500;
const TALK: Range<u64> = 5_000..14_000;
pub(super) const PATIENCE: Range<u64> = 25_000..60_000;
const PAUSE: Range<u64> = 3_000..12_000;
/// Idle time after which an agent dials a campaign task.
const LEISURE: Range<u64> = 20_000..60_000;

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
        let town = SimulatedPstn::for_site(site, &company, servers);
        let clerk = town.as_ref().map(|_| DemoDesk::new(apis, company));
        let cast = cast(site, phones, town.is_some());
        if cast.is_empty() || servers.is_empty() {
            screen::print_note("no simulated calls: extensions 1011 to 1020 are not configured");
        }
        let mut lines = JoinSet::new();
        if let Some(clerk) = &clerk {
            let agents = cast.iter().filter_map(|(_, role)| match role {
                Role::Agent(id) => Some(id.clone()),
                Role::Caller(..) => None,
            });
            lines.spawn(super::chat::run(clerk.clone(), agents.collect()));
        }
        if let Some(api) = sample_api {
            lines.spawn(super::operations::run(api));
            lines.spawn(super::visitor::run(urls));
        }
        for (at, (extension, role)) in cast.into_iter().enumerate() {
            let Some(spec) = spec(at, &extension, site, phones, servers) else {
                continue;
            };
            let wait = STAGGER * u32::try_from(at).unwrap_or_default();
            let clerk = clerk.clone();
            lines.spawn(async move {
                tokio::time::sleep(wait).await;
                live(spec, role, clerk).await;
            });
        }
        if let Some((town, clerk)) = town.zip(clerk) {
            lines.spawn(town.run());
            lines.spawn(clerk.maintain_cases());
        }
        Self { extensions: played(phones).collect(), _lines: lines }
    }

    /// The extensions in use by simulated phones.
    pub(super) fn extensions(&self) -> BTreeSet<String> {
        self.extensions.clone()
    }
}

fn played(phones: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    let numbers = PLAYED.map(|number| number.to_string());
    numbers.filter(move |extension| phones.contains_key(extension))
}

/// Assigns a role to each extension. If external customers call the queue, internal phones do not.
fn cast(site: &DemoSite, phones: &BTreeMap<String, String>, customers_call: bool) -> Vec<(String, Role)> {
    let agents = site.read.site.agents.iter();
    let staffed: BTreeMap<String, String> =
        agents.filter_map(|(id, agent)| Some((agent.extension.as_ref()?.to_string(), id.to_string()))).collect();
    let played: Vec<String> = played(phones).collect();
    let agents: Vec<(String, Role)> = played
        .iter()
        .filter_map(|extension| {
            let id = staffed.get(extension)?;
            Some((extension.clone(), Role::Agent(id.clone())))
        })
        .take(AGENTS_MAX)
        .collect();
    let (numbers, most) =
        if customers_call { (Vec::new(), COLLEAGUES_MAX) } else { (site.queue_numbers(), usize::MAX) };
    let callers: Vec<String> =
        played.into_iter().filter(|extension| !staffed.contains_key(extension)).take(most).collect();
    let callers_cast = callers.iter().map(|extension| {
        let others = callers.iter().filter(|other| *other != extension);
        let role = Role::Caller(numbers.clone(), others.cloned().collect());
        (extension.clone(), role)
    });
    agents.into_iter().chain(callers_cast).collect()
}

fn spec(
    at: usize,
    extension: &str,
    site: &DemoSite,
    phones: &BTreeMap<String, String>,
    servers: &[SocketAddr],
) -> Option<LineSpec> {
    let host = FIRST_HOST.checked_add(u8::try_from(at).ok()?)?;
    let mut servers = servers.to_vec();
    let preferred = at.checked_rem(servers.len())?;
    servers.rotate_left(preferred);
    Some(LineSpec {
        ip: IpAddr::V4(Ipv4Addr::new(127, 0, 0, host)),
        hz: *TONES.get(at)?,
        extension: extension.to_owned(),
        password: phones.get(extension)?.clone(),
        domain: site.read.site.domain.clone(),
        servers,
    })
}

async fn live(spec: LineSpec, role: Role, clerk: Option<DemoDesk>) {
    let extension = spec.extension.clone();
    match Line::open(spec).await {
        Ok(line) => match role {
            Role::Agent(agent) => work(line, &agent, clerk).await,
            Role::Caller(numbers, colleagues) => call(line, &numbers, &colleagues).await,
        },
        Err(error) => screen::print_note(&format!("cannot simulate extension {extension}: {error}")),
    }
}

/// Runs an agent's phone: stays registered and signed in, and answers offered calls. With a desk, the agent also
/// submits wrap-ups and dials campaign tasks.
async fn work(mut line: Line, agent: &str, clerk: Option<DemoDesk>) {
    let mut clock = Clock::new();
    let mut sign_in_at = Instant::now();
    let mut call_at = Instant::now() + random_duration(LEISURE);
    loop {
        clock.keep_registered(&mut line).await;
        if clock.registered && Instant::now() >= sign_in_at {
            line.dial("*11", CODE_MAX).await;
            line.dial("*14", CODE_MAX).await;
            sign_in_at = Instant::now() + IDLE_MAX;
        }
        if let Some(clerk) = clerk.as_ref().filter(|_| Instant::now() >= call_at) {
            clerk.call_next(agent).await;
            call_at = Instant::now() + random_duration(LEISURE);
        }
        let until = clock.register_at.min(sign_in_at.max(clock.soon()));
        let until = clerk.as_ref().map_or(until, |_| until.min(call_at));
        if let Some(invite) = line.next_invite(until).await {
            let outcome = line.answer(invite, random_duration(RINGING), random_duration(TALK)).await;
            if let Some(clerk) = clerk.as_ref().filter(|_| outcome == Outcome::Talked) {
                clerk.wrap_up(agent).await;
            }
            sign_in_at = Instant::now() + IDLE_MAX;
            call_at = Instant::now() + random_duration(LEISURE);
        }
    }
}

/// Runs a caller's phone: calls the queue or a colleague, answers colleagues, and pauses in between.
async fn call(mut line: Line, numbers: &[String], colleagues: &[String]) {
    let mut clock = Clock::new();
    let mut call_at = Instant::now() + random_duration(PAUSE);
    loop {
        clock.keep_registered(&mut line).await;
        if clock.registered && Instant::now() >= call_at {
            let queue = rand::random_range(0..10) < 6 || colleagues.is_empty();
            let outcome = match (queue, pick_random(numbers), pick_random(colleagues)) {
                (true, Some(number), _) => line.dial(number, random_duration(PATIENCE)).await,
                (_, _, Some(colleague)) => line.dial(colleague, random_duration(TALK)).await,
                (_, _, None) => Outcome::Unanswered(None),
            };
            tracing::trace!(?outcome, "call ended");
            call_at = Instant::now() + random_duration(PAUSE);
        }
        let until = clock.register_at.min(call_at.max(clock.soon()));
        if let Some(invite) = line.next_invite(until).await {
            line.answer(invite, random_duration(RINGING), random_duration(PATIENCE)).await;
            call_at = Instant::now() + random_duration(PAUSE);
        }
    }
}

/// A phone's registration state and refresh time.
struct Clock {
    registered: bool,
    register_at: Instant,
}

impl Clock {
    fn new() -> Self {
        Self { registered: false, register_at: Instant::now() }
    }

    async fn keep_registered(&mut self, line: &mut Line) {
        if Instant::now() < self.register_at {
            return;
        }
        self.registered = line.register().await;
        let pause = if self.registered { REGISTER_EVERY } else { REGISTER_AGAIN };
        self.register_at = Instant::now() + pause;
    }

    /// The earliest moment for a call: now, or after the next registration.
    fn soon(&self) -> Instant {
        if self.registered { Instant::now() } else { self.register_at }
    }
}

/// A random duration from a range in milliseconds.
pub(super) fn random_duration(range: Range<u64>) -> Duration {
    Duration::from_millis(rand::random_range(range))
}

pub(super) fn pick_random(texts: &[String]) -> Option<&String> {
    let at = rand::random_range(0..texts.len().max(1));
    texts.get(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn phones(range: Range<u16>) -> BTreeMap<String, String> {
        range.map(|n| (n.to_string(), format!("p{n}"))).collect()
    }

    #[test]
    fn three_play_agents_and_seven_call_the_queue_and_each_other() {
        let site = DemoSite::sample().expect("valid");
        let cast = cast(&site, &phones(1001..1021), false);
        let agents: Vec<_> = cast.iter().filter(|(_, role)| matches!(role, Role::Agent(_))).collect();
        assert_eq!((cast.len(), agents.len()), (10, 3));
        assert_eq!(agents[0].1, Role::Agent("d1".to_owned()));
        let Some((extension, Role::Caller(numbers, colleagues))) = cast.last() else {
            panic!("the last is a caller");
        };
        assert_eq!(numbers, &["4008"]);
        assert_eq!(colleagues.len(), 6);
        assert!(!colleagues.contains(extension));
        assert!(cast.iter().all(|(extension, _)| extension.as_str() > "1010"));
    }

    #[test]
    fn colleagues_leave_the_queue_to_the_customers() {
        let site = DemoSite::sample().expect("valid");
        let cast = cast(&site, &phones(1001..1021), true);
        assert_eq!(cast.len(), AGENTS_MAX + COLLEAGUES_MAX);
        let Some((_, Role::Caller(numbers, colleagues))) = cast.last() else {
            panic!("the last is a caller");
        };
        assert_eq!((numbers.len(), colleagues.len()), (0, COLLEAGUES_MAX - 1));
    }

    #[test]
    fn phones_have_own_addresses_and_spread_over_servers() {
        let site = DemoSite::sample().expect("valid");
        let servers: Vec<SocketAddr> = (1..=6).map(|n| SocketAddr::from(([127, 0, 0, n], 5060))).collect();
        let phones = phones(1011..1021);
        let specs: Vec<LineSpec> = phones
            .keys()
            .enumerate()
            .filter_map(|(at, extension)| spec(at, extension, &site, &phones, &servers))
            .collect();
        assert_eq!(specs.len(), 10);
        let own: BTreeSet<IpAddr> = specs.iter().map(|spec| spec.ip).collect();
        assert_eq!(own.len(), 10);
        assert_eq!(specs[1].servers[0], servers[1]);
        assert_eq!(specs[6].servers[0], servers[0]);
        assert!(specs.iter().all(|spec| spec.servers.len() == 6));
        assert!(spec(0, "1011", &site, &phones, &[]).is_none());
    }

    #[test]
    fn without_extensions_nobody_plays() {
        let site = DemoSite::sample().expect("valid");
        assert!(cast(&site, &phones(1001..1011), false).is_empty());
    }
}
