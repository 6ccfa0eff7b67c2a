//! Data dips for IVR flows and screen pops: from the built-in CRM, over HTTP, or from a server that speaks the line
//! protocol.
//!
//! The node that carries the call sends the request. A call never waits longer than its flow's timeout, however the
//! host behaves: see [`circuit_breaker`]. When a host stops responding, callers fail fast while the node probes it
//! until it recovers.

pub mod answers;
pub mod circuit_breaker;
pub mod customers;
#[cfg(test)]
mod host_tests;
pub mod http;
pub mod limits;
pub mod line;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use strowger_api as api;
use strowger_cluster::Cluster;
use strowger_model::ids::{LookUpName, TenantId};
use strowger_model::ivr::flow::MenuAnswer;
use strowger_model::ivr::flow::lookup::LookupRequest;
use strowger_model::ivr::flow::secure_dtmf::SecretCheckRequest;
use strowger_model::keys::{lookup_secret, secret_key};
use strowger_model::ports::Table;
use strowger_model::site::{LookupSource, LookupSpec, Numbering};
use strowger_state::SharedState;
use strowger_supervisor::task;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::answers::LookupResult;
use self::circuit_breaker::{CircuitBreaker, LookupCircuit};
use self::customers::CustomerLookup;
use self::http::HttpLookup;
use self::line::LineLookup;
use crate::alarms::NodeAlarms;
use crate::failure::Backoff;
use crate::fault::code;
use crate::http_client::{Credential, parse_ca_certificates};
use crate::secrets::Vault;

/// One lookup's counters on this node, since startup or its last configuration change.
#[derive(Clone, Debug)]
pub struct LookupCounts {
    pub name: String,
    pub outcomes: [(&'static str, u64); 5],
    /// Total latency of the requests.
    pub took_ms: u64,
}

#[derive(Clone, PartialEq)]
struct Made {
    spec: LookupSpec,
    sealed: Option<Vec<u8>>,
    numbering: Numbering,
}

type Key = (TenantId, LookUpName);

const GONE: &str = "the lookup is not configured";

pub struct Lookups {
    cluster: Cluster,
    state: SharedState,
    vault: Arc<Vault>,
    conditions: NodeAlarms,
    known: Mutex<BTreeMap<Key, (Made, Arc<CircuitBreaker>)>>,
    /// Limits concurrent requests across all remote hosts.
    all: Arc<Semaphore>,
    /// The call runtime. All requests run on it, because they share pooled connections.
    runtime: Handle,
}

impl Lookups {
    /// Serves the lookups of the sites in `state`. Requests run on the runtime that calls this.
    pub fn new(cluster: Cluster, state: SharedState, vault: Arc<Vault>, conditions: NodeAlarms) -> Arc<Self> {
        Arc::new(Self {
            cluster,
            state,
            vault,
            conditions,
            known: Mutex::default(),
            all: Arc::new(Semaphore::new(limits::LOOK_UPS_UNDER_WAY)),
            runtime: Handle::current(),
        })
    }

    /// Performs a flow's lookup.
    pub async fn query(self: Arc<Self>, tenant: TenantId, question: LookupRequest) -> MenuAnswer {
        let until = Instant::now() + Duration::from_millis(question.timeout_ms);
        let runtime = self.runtime.clone();
        // Spawned to outlive a caller who hangs up, so that an unresponsive host is still detected.
        let asking = runtime.spawn(async move { self.ask((tenant, question), until).await });
        asking.await.map_or(MenuAnswer::Silence, for_flow)
    }

    /// Verifies secure DTMF digits: the result is `Found` if they are correct. Nothing is cached.
    pub async fn query_secret(self: Arc<Self>, tenant: TenantId, question: SecretCheckRequest) -> MenuAnswer {
        let until = Instant::now() + Duration::from_millis(question.timeout_ms);
        let runtime = self.runtime.clone();
        let asking = runtime.spawn(async move {
            let key = (tenant, question.look_up);
            let look_up = self.look_up(&key).ok_or(GONE)?;
            let answer = look_up.query_secret(question.key.reveal(), until).await;
            self.follow(key, question.timeout_ms, look_up, &answer);
            answer
        });
        asking.await.map_or(MenuAnswer::Silence, for_flow)
    }

    async fn ask(
        self: Arc<Self>,
        (tenant, question): (TenantId, LookupRequest),
        until: Instant,
    ) -> Result<LookupResult, String> {
        let key = (tenant, question.look_up);
        let look_up = self.look_up(&key).ok_or(GONE)?;
        let answer = look_up.query_cached(&question.key, until).await;
        self.follow(key, question.timeout_ms, look_up, &answer);
        answer
    }

    /// Updates the alarms from a result, and starts probing the host if the breaker trips.
    fn follow(
        self: Arc<Self>,
        key: Key,
        timeout_ms: u64,
        look_up: Arc<CircuitBreaker>,
        answer: &Result<LookupResult, String>,
    ) {
        self.tell_refusals(&key.1, &look_up, answer);
        if let Err(why) = answer
            && look_up.try_trip()
        {
            self.tell(&key.1, why);
            task::spawn(self.watch(key, timeout_ms, look_up));
        }
    }

    /// Queries a key, bypassing the cache and an open breaker.
    pub async fn query_uncached(&self, tenant: &TenantId, name: &str, key: &str) -> Result<LookupResult, String> {
        let look_up = self.look_up(&(tenant.clone(), LookUpName::from(name))).ok_or(GONE)?;
        let (asked, wanted) = (Arc::clone(&look_up), key.to_owned());
        let until = Instant::now() + limits::LOOK_UP_TEST;
        let asking = async move { asked.query(&wanted, until).await };
        let answer = self.runtime.spawn(asking).await;
        let answer = answer.unwrap_or_else(|why| Err(why.to_string()));
        self.tell_refusals(&LookUpName::from(name), &look_up, &answer);
        answer
    }

    /// Runs an uncached query for a lookup test. `None` if the site has no such lookup.
    pub async fn test(&self, tenant: &TenantId, name: &str, key: &str) -> Option<api::LookupTest> {
        self.look_up(&(tenant.clone(), LookUpName::from(name)))?;
        let begun = Instant::now();
        let answer = self.query_uncached(tenant, name, key).await;
        let (outcome, fields, why) = match answer {
            Ok(LookupResult::Found(fields)) => ("found", fields, None),
            Ok(LookupResult::Unknown) => ("unknown", BTreeMap::new(), None),
            Ok(LookupResult::Refused(why)) | Err(why) => ("no_answer", BTreeMap::new(), Some(why)),
        };
        Some(api::LookupTest {
            name: name.to_owned(),
            key: key.to_owned(),
            outcome: outcome.to_owned(),
            why,
            took_ms: u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX),
            fields,
        })
    }

    /// Request counters, for metrics.
    pub fn counts(&self) -> Vec<LookupCounts> {
        let known = self.known.lock();
        let counts = known.iter().map(|((_, name), (_, look_up))| LookupCounts {
            name: name.to_string(),
            outcomes: look_up.outcomes(),
            took_ms: look_up.total_latency_ms(),
        });
        counts.collect()
    }

    /// Raises the alarm if a host rejects many consecutive keys, and clears it once the host returns a result again.
    fn tell_refusals(&self, name: &LookUpName, look_up: &CircuitBreaker, answer: &Result<LookupResult, String>) {
        match answer {
            Ok(LookupResult::Refused(why)) if look_up.is_rejecting_all() => self.tell(name, why),
            Ok(_) if look_up.take_recovered() => {
                self.conditions.clear(code::LOOK_UP_DOWN, name.as_str());
            }
            Ok(_) | Err(_) => {}
        }
    }

    fn tell(&self, name: &LookUpName, why: &str) {
        let what = format!("lookup {name} is failing: {why}");
        let next = "check its server with `strowger lookup test`. Meanwhile, calls are routed to `otherwise`";
        let conditions = &self.conditions;
        conditions.warning(code::LOOK_UP_DOWN, name.as_str(), what, next);
    }

    /// Probes a failed host, with backoff, until it responds.
    async fn watch(self: Arc<Self>, key: Key, timeout_ms: u64, look_up: Arc<CircuitBreaker>) {
        let (name, outage) = (&key.1, look_up.outages());
        let backoff = Backoff::new(limits::LOOK_UP_REST, limits::LOOK_UP_REST_MAX);
        let mut probes = 0;
        while look_up.is_down() {
            tokio::time::sleep(backoff.delay(probes)).await;
            if look_up.outages() != outage {
                // The host recovered and failed again; the new outage has its own probe task.
                return;
            }
            match self.look_up(&key) {
                Some(present) if Arc::ptr_eq(&present, &look_up) => {}
                // The lookup was reconfigured. Any active alarm belongs to the new breaker.
                Some(present) if present.is_down() => return,
                // An in-flight request may have raised the alarm again after the change.
                Some(_) | None => break,
            }
            let until = Instant::now() + Duration::from_millis(timeout_ms);
            // The host may fail for one key only, so probes use the most recent key rather than a fixed one.
            if let Err(why) = look_up.probe(until).await {
                self.tell(name, &why);
            }
            probes += 1;
        }
        self.conditions.clear(code::LOOK_UP_DOWN, name.as_str());
    }

    /// Returns the lookup's breaker, rebuilding it if its configuration has changed.
    fn look_up(&self, key: &Key) -> Option<Arc<CircuitBreaker>> {
        let (tenant, name) = key;
        let site = self.state.read().site(tenant).cloned();
        let spec = site.as_ref().and_then(|site| site.look_ups.get(name));
        let Some((site, spec)) = site.as_ref().zip(spec) else {
            self.known.lock().remove(key);
            return None;
        };
        let rows = self.cluster.rows();
        let secret = secret_key(tenant, &lookup_secret(name));
        let made = Made {
            spec: spec.clone(),
            sealed: rows.get(Table::Secret, &secret).filter(|_| spec.has_secret),
            numbering: site.numbering.clone(),
        };
        let mut known = self.known.lock();
        if let Some((before, look_up)) = known.get(key)
            && *before == made
        {
            return Some(Arc::clone(look_up));
        }
        let all = match spec.from {
            // Built-in CRM lookups use no connection, and must not queue behind unresponsive hosts.
            LookupSource::Customers => Arc::new(Semaphore::new(limits::LOOK_UPS_UNDER_WAY)),
            LookupSource::Url(_) | LookupSource::Line(_) => Arc::clone(&self.all),
        };
        let source = self.source(key, &made);
        let look_up = Arc::new(CircuitBreaker::new(source, spec, all));
        self.conditions.clear(code::LOOK_UP_DOWN, name.as_str());
        // Drop removed lookups, along with their cached results and secrets.
        known.retain(|(of, name), _| of != tenant || site.look_ups.contains_key(name));
        known.insert(key.clone(), (made, Arc::clone(&look_up)));
        Some(look_up)
    }

    fn source(&self, (tenant, name): &Key, made: &Made) -> Box<dyn LookupCircuit> {
        let spec = &made.spec;
        let sealed = made.sealed.as_deref();
        let place = (name, &spec.from);
        let secret = sealed.and_then(|sealed| self.vault.open_lookup(tenant, place, sealed));
        if spec.has_secret && secret.is_none() {
            let why = "secret missing; reapply the site file with its secret files";
            return Box::new(Unusable(why.to_owned()));
        }
        let authorities = match parse_ca_certificates(spec.authorities.as_deref().unwrap_or_default()) {
            Ok(authorities) => authorities,
            Err(why) => return Box::new(Unusable(why)),
        };
        match &spec.from {
            LookupSource::Customers => Box::new(CustomerLookup {
                cluster: self.cluster.clone(),
                tenant: tenant.clone(),
                numbering: made.numbering.clone(),
                spec: spec.clone(),
            }),
            LookupSource::Url(url) => {
                let http = HttpLookup::new(url, spec, secret.as_deref(), &authorities);
                Box::new(http.with_credential(Credential {
                    cluster: self.cluster.clone(),
                    state: self.state.clone(),
                    vault: Arc::clone(&self.vault),
                    tenant: tenant.clone(),
                    integration: format!("look_up:{name}"),
                }))
            }
            LookupSource::Line(address) => {
                let secret = secret.unwrap_or_default();
                match LineLookup::new(address, name, spec, &secret, &authorities) {
                    Ok(line) => Box::new(line),
                    Err(why) => Box::new(Unusable(why)),
                }
            }
        }
    }
}

/// Converts a result into the flow's input.
fn for_flow(answer: Result<LookupResult, String>) -> MenuAnswer {
    match answer {
        Ok(LookupResult::Found(found)) => MenuAnswer::Found(found),
        Ok(LookupResult::Unknown) => MenuAnswer::Unknown,
        Ok(LookupResult::Refused(_)) | Err(_) => MenuAnswer::Silence,
    }
}

/// A misconfigured source, which fails every query with this reason.
struct Unusable(String);

#[async_trait]
impl LookupCircuit for Unusable {
    async fn query(&self, _key: &str, _until: Instant) -> Result<LookupResult, String> {
        Err(self.0.clone())
    }
}
