//! A scriptable DNS server over UDP.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::rdata::SRV;
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};

/// How often the server thread checks for shutdown.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// An SRV target: priority, weight, port and host name.
pub type SrvTarget<'a> = (u16, u16, u16, &'a str);

#[derive(Default)]
struct Zone {
    closed: bool,
    is_failing: bool,
    records: BTreeMap<(String, u16), Vec<Record>>,
    queries: usize,
}

/// A DNS server, stopped on drop.
pub struct NameServer {
    address: SocketAddr,
    zone: Arc<Mutex<Zone>>,
}

fn lock(zone: &Mutex<Zone>) -> MutexGuard<'_, Zone> {
    zone.lock().unwrap_or_else(PoisonError::into_inner)
}

fn fqdn(name: &str) -> Name {
    let name = format!("{name}.");
    name.parse().expect("valid DNS name")
}

impl NameServer {
    /// Starts serving an empty zone.
    pub fn start(at: SocketAddr) -> Self {
        let socket = UdpSocket::bind(at).expect("the name server's address is free");
        let timeout = socket.set_read_timeout(Some(POLL_INTERVAL));
        timeout.expect("non-zero timeout");
        let address = socket.local_addr().expect("a bound socket has an address");
        let zone = Arc::<Mutex<Zone>>::default();
        let shared = Arc::clone(&zone);
        std::thread::spawn(move || run(&socket, &shared));
        Self { address, zone }
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets a name's A and AAAA records, with a TTL in seconds.
    pub fn set_host(&self, name: &str, ttl: u32, addresses: &[&str]) {
        let addresses = addresses.iter().map(|address| -> IpAddr { address.parse().expect("valid IP address") });
        let (v4, v6): (Vec<IpAddr>, Vec<IpAddr>) = addresses.partition(IpAddr::is_ipv4);
        for (kind, addresses) in [(RecordType::A, v4), (RecordType::AAAA, v6)] {
            let values = addresses.into_iter().map(RData::from).collect();
            self.set(name, kind, ttl, values);
        }
    }

    /// Sets the SRV records of a name such as `_sip._udp.carrier.test`, with a TTL in seconds.
    pub fn set_srv(&self, name: &str, ttl: u32, servers: &[SrvTarget<'_>]) {
        let servers = servers
            .iter()
            .map(|(priority, weight, port, target)| RData::SRV(SRV::new(*priority, *weight, *port, fqdn(target))));
        self.set(name, RecordType::SRV, ttl, servers.collect());
    }

    fn set(&self, name: &str, kind: RecordType, ttl: u32, values: Vec<RData>) {
        let owner = fqdn(name);
        let values = values.into_iter();
        let records = values.map(|value| Record::from_rdata(owner.clone(), ttl, value));
        let key = (owner.to_string(), kind.into());
        lock(&self.zone).records.insert(key, records.collect());
    }

    /// Removes all records.
    pub fn clear(&self) {
        lock(&self.zone).records.clear();
    }

    /// While `failing`, every query gets SERVFAIL.
    pub fn set_failing(&self, failing: bool) {
        lock(&self.zone).is_failing = failing;
    }

    /// The number of queries received.
    pub fn query_count(&self) -> usize {
        lock(&self.zone).queries
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        lock(&self.zone).closed = true;
    }
}

fn run(socket: &UdpSocket, zone: &Mutex<Zone>) {
    let mut buffer = [0; 4_096];
    while !lock(zone).closed {
        let Ok((length, from)) = socket.recv_from(&mut buffer) else {
            continue;
        };
        let request = buffer.get(..length).map(Message::from_vec);
        let response = request.and_then(|request| resolve(&mut lock(zone), request.ok()?));
        if let Some(response) = response.and_then(|response| response.to_vec().ok()) {
            // The client may be gone.
            let _ = socket.send_to(&response, from);
        }
    }
}

fn resolve(zone: &mut Zone, request: Message) -> Option<Message> {
    zone.queries += 1;
    let query = request.queries.first()?;
    let name = query.name().to_lowercase().to_string();
    let code = if zone.is_failing {
        ResponseCode::ServFail
    } else if zone.records.keys().any(|(known, _)| *known == name) {
        ResponseCode::NoError
    } else {
        ResponseCode::NXDomain
    };
    let found = zone.records.get(&(name, query.query_type().into()));
    let found = found.filter(|_| !zone.is_failing).cloned();
    let mut response = request.into_response();
    response.metadata.response_code = code;
    response.insert_answers(found.unwrap_or_default());
    Some(response)
}
