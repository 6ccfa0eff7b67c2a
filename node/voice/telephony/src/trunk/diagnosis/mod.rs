//! `strowger trunk test`: checks a trunk step by step, and names the likely cause of each failure.
//!
//! Every step uses the code and the source address that calls use. A step that cannot measure its fact says so.

mod call;
mod causes;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::site::TrunkSpec;
use strowger_platform::alarms::wall;
use strowger_platform::egress::is_internal;
use strowger_platform::operator_error::{code, printable};
use strowger_platform::peer_rpc::CheckResult::{self, Failed, Unknown, Warning};
use strowger_platform::peer_rpc::{TrunkCheck, TrunkDiagnosis};
use strowger_sip::message::{Message, Response, Uri, format_host, parse};
use strowger_sip::trace::{account_trace_key, options_trace_key};
use strowger_sip::transport::{Flow, Protocol, connection_error};
use tokio::net::TcpSocket;
use tokio::time::{Instant, sleep, timeout};

use super::{carrier, dns, routing};
use crate::Shared;
use crate::legs::flows_to;
use crate::limits::ADDRESSES_PER_DESTINATION;
use crate::signalling::options;

/// How long to wait for the first DNS answer of a trunk that was just configured.
const DNS_WAIT: Duration = Duration::from_secs(7);
/// A REGISTER that is already in flight may time out before ours does.
const REGISTRATION_WAIT: Duration = Duration::from_secs(17);
const APPLY_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Older REGISTER messages are left out of the report.
const REGISTRATION_TRACE_MS: u64 = 600_000;

struct Test {
    shared: Arc<Shared>,
    trunk: TenantKey<TrunkName>,
    spec: TrunkSpec,
    /// The service address that the test is sent from.
    address: IpAddr,
    checks: Vec<TrunkCheck>,
    trace_keys: Vec<String>,
}

/// Tests a trunk, with a call to `number` if one is given.
pub(crate) async fn run(
    shared: &Arc<Shared>,
    trunk: &TenantKey<TrunkName>,
    number: Option<String>,
    caller_id: Option<String>,
) -> Option<TrunkDiagnosis> {
    let (spec, address) = {
        let state = shared.state.read();
        let held = state.addresses.values().filter(|row| row.holder == Some(shared.node)).map(|row| row.address);
        (state.trunk_spec(trunk)?.clone(), state.registration_address(trunk).into_iter().chain(held).next()?)
    };
    let started_us = wall().0 * 1_000;
    let (checks, trace_keys) = Default::default();
    let mut test = Test { shared: Arc::clone(shared), trunk: trunk.clone(), spec, address, checks, trace_keys };
    let servers = test.check_dns().await;
    let responses = test.check_transport(&servers).await;
    let is_registered = test.check_registration().await;
    let is_answered = match number {
        Some(number) => call::check(&mut test, &number, caller_id).await,
        None => {
            test.report("call", Unknown, "not tested, and nor are audio, DTMF and caller ID", "add --call NUMBER");
            false
        }
    };
    if is_registered || is_answered {
        test.excuse_ignored_options(&responses);
    }
    test.check_inbound(&servers);
    test.check_nat(responses.first().cloned().or_else(|| test.discarded_response(&servers, started_us)).as_ref());
    let endpoint = shared.endpoint()?;
    let mut messages = endpoint.traced_messages(&test.trace_keys);
    messages.retain(|message| message.at_us >= started_us);
    let account = test.spec.account.as_ref().map(|account| account_trace_key(&account.user));
    let mut registration = endpoint.traced_messages(account.as_slice());
    registration.retain(|message| message.at_us + REGISTRATION_TRACE_MS * 1_000 >= started_us);
    messages.extend(registration.into_iter().rev().take(4));
    messages.sort_by_key(|message| message.at_us);
    Some(TrunkDiagnosis { checks: test.checks, messages })
}

/// Polls until there is a value, for at most `limit`.
async fn wait_for<T>(limit: Duration, mut poll: impl FnMut() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + limit;
    loop {
        let value = poll();
        if value.is_some() || Instant::now() >= deadline {
            return value;
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn describe(flow: &Flow) -> String {
    format!("{} over {}", flow.remote, flow.protocol.as_str())
}

impl Test {
    fn report(&mut self, step: &str, result: CheckResult, what: impl AsRef<str>, next: impl Into<String>) {
        let next = Some(next.into()).filter(|next| !next.is_empty());
        self.checks.push(TrunkCheck {
            step: step.to_owned(),
            result,
            what: printable(what.as_ref()).to_string(),
            next,
        });
    }

    fn pass(&mut self, step: &str, what: impl AsRef<str>) {
        self.report(step, CheckResult::Ok, what, "");
    }

    fn has_passed(&self, step: &str) -> bool {
        self.checks.iter().any(|check| check.step == step && check.result == CheckResult::Ok)
    }

    /// Returns each server's flow, with the URI that requests to it name.
    async fn check_dns(&mut self) -> Vec<(Uri, Flow)> {
        let proxy = routing::outbound_proxy(&self.spec);
        let mut domains: Vec<Uri> = dns::domains(&self.spec).collect();
        domains.dedup();
        domains.truncate(if proxy.is_some() { 1 } else { usize::MAX });
        if domains.is_empty() {
            self.report("dns", Unknown, "the trunk only receives calls", "set `destinations` to place calls");
        }
        let (mut servers, deadline) = (Vec::<(Uri, Flow)>::new(), Instant::now() + DNS_WAIT);
        for domain in domains {
            let (shared, hop) = (&self.shared, proxy.as_ref().unwrap_or(&domain));
            let lookup = || {
                let flows = flows_to(shared, hop, (self.address, Some(&self.trunk)), 0);
                let error = shared.dns_cache.last_error(hop);
                (!flows.is_empty() || error.is_some() || hop.socket_address().is_some()).then_some((flows, error))
            };
            let (flows, error) = wait_for(deadline.duration_since(Instant::now()), lookup).await.unwrap_or_default();
            let (host, found) = (&hop.host, Vec::from_iter(flows.iter().map(describe)).join(", "));
            let next = "check the host in `destinations`, `registrar` or `outbound_proxy`, and this node's DNS servers";
            match error {
                Some(reason) if flows.is_empty() => {
                    self.report("dns", Failed, format!("cannot resolve {host}: {reason}"), next)
                }
                Some(reason) => self.report("dns", Warning, format!("{host}: {reason}; still using {found}"), next),
                None if flows.is_empty() => {
                    let what = format!("{host} has no address that a service address can reach");
                    self.report("dns", Failed, what, format!("{next}, and the trunk's `network`"));
                }
                None if hop.socket_address().is_some() => self.pass("dns", format!("{host} needs no lookup")),
                None => self.pass("dns", format!("{host} is {found}")),
            }
            for flow in flows.into_iter().take(ADDRESSES_PER_DESTINATION) {
                if servers.iter().all(|(_, other)| *other != flow) {
                    servers.push((domain.clone(), flow));
                }
            }
        }
        servers
    }

    /// Sends OPTIONS to every server, and returns the responses.
    async fn check_transport(&mut self, servers: &[(Uri, Flow)]) -> Vec<(Flow, Response)> {
        let probes = servers.iter().map(async |(uri, flow)| match self.probe(uri, *flow).await {
            Ok(response) => Ok(response),
            Err(error) => Err((error, self.other_transport(uri, *flow).await)),
        });
        let results = join_all(probes).await;
        let failure = if results.iter().any(Result::is_ok) { Warning } else { Failed };
        let mut responses = Vec::new();
        for ((_, flow), result) in servers.iter().zip(results) {
            self.trace_keys.push(options_trace_key(flow.remote.ip()));
            let (server, source) = (describe(flow), self.advertised(flow).ip());
            match result {
                Ok(response) => {
                    let what = format!(
                        "{server} answers OPTIONS from {source} with {} {}",
                        response.status,
                        response.error_text()
                    );
                    match causes::of_options(&self.spec, response.status, source) {
                        Some(next) => self.report("transport", Warning, what, next),
                        None => self.pass("transport", what),
                    }
                    responses.push((*flow, response));
                }
                Err((error, other)) => {
                    let (what, next) = causes::of_transport(error.as_deref(), other, source);
                    self.report("transport", failure, format!("{server}: {what}"), next);
                }
            }
        }
        responses
    }

    /// The response to an OPTIONS, or the connection error if there was one.
    async fn probe(&self, uri: &Uri, flow: Flow) -> Result<Response, Option<String>> {
        let route = Vec::from_iter(routing::outbound_proxy(&self.spec).as_ref().map(routing::loose_route));
        let send = || options::send(&self.shared, uri.clone(), &route, (flow, self.spec.contact_host.as_deref()));
        let mut response = send().await;
        // A TCP or TLS handshake with a distant server can outlast one probe.
        if response.is_none() {
            response = send().await;
        }
        let response = response.ok_or(None)?;
        connection_error(&response).map(|error| Some(error.to_owned())).map_or(Ok(response), Err)
    }

    /// Another transport on which the server listens. For TLS, an open port must suffice, since the site does not say how
    /// to verify it.
    async fn other_transport(&self, uri: &Uri, failed: Flow) -> Option<Protocol> {
        let plain_port =
            if failed.protocol.is_secure() && failed.remote.port() == 5_061 { 5_060 } else { failed.remote.port() };
        for protocol in [Protocol::Udp, Protocol::Tcp].into_iter().filter(|protocol| *protocol != failed.protocol) {
            let local = SocketAddr::new(failed.local.ip(), self.shared.ports.port(protocol));
            let flow = Flow::new(protocol, local, SocketAddr::new(failed.remote.ip(), plain_port));
            let response = options::send(&self.shared, uri.clone(), &[], (flow, None)).await;
            if response.is_some_and(|response| connection_error(&response).is_none()) {
                return Some(protocol);
            }
        }
        let socket = if failed.local.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }.ok()?;
        socket.bind(SocketAddr::new(failed.local.ip(), 0)).ok().filter(|()| !failed.protocol.is_secure())?;
        timeout(CONNECT_TIMEOUT, socket.connect(SocketAddr::new(failed.remote.ip(), 5_061))).await.ok()?.ok()?;
        Some(Protocol::Tls)
    }

    /// A carrier that registers us or connects the call is reachable, even if it ignores OPTIONS.
    fn excuse_ignored_options(&mut self, responses: &[(Flow, Response)]) {
        let is_qualified = self.spec.qualify_s > 0;
        for check in self.checks.iter_mut().filter(|check| check.step == "transport" && responses.is_empty()) {
            check.what.push_str("; the carrier works, but ignores OPTIONS");
            (check.result, check.next) = match is_qualified {
                true => (Failed, Some("set qualify_s = 0, or the trunk counts as down".to_owned())),
                false => (CheckResult::Ok, None),
            };
        }
    }

    /// Has the trunk register once now, and reports the result.
    async fn check_registration(&mut self) -> bool {
        let Some(registrar) = self.spec.registrar().map(str::to_owned) else {
            self.pass("registration", "not needed: the carrier authenticates by IP address");
            return false;
        };
        let progress = self.shared.register_progress.of(&self.trunk);
        let before = progress.probed.lock().0;
        progress.probe.notify_one();
        let probed =
            wait_for(REGISTRATION_WAIT, || Some(progress.probed.lock().clone()).filter(|last| last.0 != before));
        let stored = || self.shared.state.read().trunks.get(&self.trunk).and_then(|row| row.registration.clone());
        let registration = match probed.await {
            // The result may be committed before this node has applied it.
            Some((_, result)) => {
                let applied = || {
                    stored().filter(|row| {
                        (row.is_up, row.failing_since.is_some()) == (result.is_registered, result.is_failing)
                            && result.last_result.starts_with(&row.answer)
                    })
                };
                wait_for(APPLY_WAIT, applied).await
            }
            None => stored().filter(|row| row.failing_since.is_some()),
        };
        let Some(registration) = registration else {
            self.report(
                "registration",
                Failed,
                format!("{registrar} has not responded yet"),
                "see the transport check",
            );
            return false;
        };
        let is_working = registration.is_up && registration.failing_since.is_none();
        if is_working {
            let server = registration.server.map_or(registrar, |server| server.to_string());
            self.pass("registration", format!("registered at {server} since {}", registration.since));
        } else {
            let what = format!("REGISTER at {registrar} fails: {}", registration.answer);
            self.report("registration", Failed, what, causes::of_registration(&registration.answer));
        }
        is_working
    }

    /// Checks that calls from the carrier would be recognised, and repeats this node's alarms about refused ones.
    fn check_inbound(&mut self, servers: &[(Uri, Flow)]) {
        let mut addresses = servers.iter().map(|(_, flow)| flow.remote.ip());
        let unlisted = addresses.find(|address| !carrier::is_source(&self.spec, *address));
        if let Some(address) = unlisted.filter(|_| self.spec.registrar().is_none()) {
            let what = format!("calls from {address} would be refused, because it is not in `sources`");
            self.report(
                "inbound",
                Warning,
                what,
                "add the carrier's signalling addresses to `sources`, if it sends you calls",
            );
        }
        let name = format!("trunk {}", self.trunk.1);
        for alarm in self.shared.alarms.list() {
            let is_about_trunk = alarm.what.split(&name).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric));
            if alarm.code == code::INBOUND_UNAUTHENTICATED || alarm.code == code::UNKNOWN_DID && is_about_trunk {
                self.report("inbound", Warning, alarm.what, alarm.next);
            }
        }
    }

    fn advertised(&self, flow: &Flow) -> SocketAddr {
        self.shared.endpoint().map_or(flow.local, |endpoint| endpoint.advertised_address(flow.remote.ip(), flow.local))
    }

    /// A response to our OPTIONS that arrived, but that the SIP stack discarded, as it does if the Via is not ours.
    fn discarded_response(&self, servers: &[(Uri, Flow)], since_us: u64) -> Option<(Flow, Response)> {
        servers.iter().find_map(|(_, flow)| {
            let messages = self.shared.endpoint()?.traced_messages(&[options_trace_key(flow.remote.ip())]);
            let mut received = messages.iter().filter(|message| !message.is_sent && message.at_us >= since_us);
            received.find_map(|message| match parse(message.text.as_bytes()).ok()? {
                Message::Response(response)
                    if response.headers.via()?.host != format_host(self.advertised(flow).ip()) =>
                {
                    Some((*flow, response))
                }
                Message::Response(_) | Message::Request(_) => None,
            })
        })
    }

    /// Compares the Via that the carrier returned with the one that we sent (RFC 3581).
    fn check_nat(&mut self, response: Option<&(Flow, Response)>) {
        let Some((flow, via)) = response.and_then(|(flow, response)| Some((flow, response.headers.via()?))) else {
            return self.report("nat", Unknown, "no response shows the address that the carrier sees", "");
        };
        let sent = self.advertised(flow);
        let received =
            via.param("received").flatten().and_then(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
        let rport = via.param("rport").flatten().and_then(|port| port.parse::<u16>().ok());
        // Many carriers compensate for NAT.
        let severity = if self.has_passed("audio_in") && self.has_passed("audio_out") { Warning } else { Failed };
        let disable_alg = "turn off SIP ALG on the router, or use TLS, which it cannot rewrite";
        if via.host != format_host(sent.ip()) || via.port != Some(sent.port()) {
            let what = format!(
                "a SIP ALG rewrites our messages: Via {sent} came back as {}:{}",
                via.host,
                via.port.unwrap_or(5_060)
            );
            self.report("nat", severity, what, disable_alg);
        } else if let Some(seen) = received.filter(|seen| *seen != sent.ip()) {
            let what = format!("we advertise {}, but the carrier sees {seen}: there is NAT in between", sent.ip());
            self.report(
                "nat",
                severity,
                what,
                format!("set address = \"{seen}\" under [nat], and forward the SIP and RTP ports"),
            );
        } else if is_internal(sent.ip()) && !is_internal(flow.remote.ip()) {
            let what =
                format!("we advertise the private address {}, and a SIP ALG may be hiding the translation", sent.ip());
            self.report("nat", Warning, what, format!("set `address` under [nat], and {disable_alg}"));
        } else if let Some(port) = rport.filter(|port| flow.protocol == Protocol::Udp && *port != sent.port()) {
            let what = format!("the router translates our port {} to {port}", sent.port());
            self.report("nat", Warning, what, "forward the SIP port without changing it, or inbound calls may fail");
        } else if received.is_none() && rport.is_none() {
            self.report("nat", Unknown, "the carrier does not report the address that it sees", "");
        } else {
            self.pass("nat", format!("the carrier sees {}, as advertised", sent.ip()));
        }
    }
}
