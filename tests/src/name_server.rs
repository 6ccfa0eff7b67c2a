//! A scriptable DNS server over UDP.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hickory_resolver::proto::op::{Message, ResponseCode};
use hickory_resolver::proto::rr::rdata::SRV;
use hickory_resolver::proto::rr::{Name, RData, Record, RecordType};

/// How often the server thread checks for shutdown.
const TICK: Duration = Duration::from_millis(20);

/// An SRV target: priority, weight, port and host name.
pub type Service<'a> = (u16, u16, u16, &'a str);

#[derive(Default)]
struct Zone {
    closed: bool,
    is_broken: bool,
    records: BTreeMap<(String, u16), Vec<Record>>,
    questions: usize,
}

/// A DNS server, stopped on drop.
pub struct NameServer {
    address: SocketAddr,
    zone: Arc<Mutex<Zone>>,
}

fn lock(zone: &Mutex<Zone>) -> MutexGuard<'_, Zone> {
    zone.lock().unwrap_or_else(PoisonError::into_inner)
}

fn complete(name: &str) -> Name {
    let name = format!("{name}.");
    name.parse().expect("valid DNS name")
}

impl NameServer {
    /// Starts serving an empty zone.
    pub fn start(at: SocketAddr) -> Self {
        let socket = UdpSocket::bind(at).expect("the name server's address is free");
        let timeout = socket.set_read_timeout(Some(TICK));
        timeout.expect("non-zero timeout");
        let address = socket.local_addr().expect("a bound socket has an address");
        let zone = Arc::<Mutex<Zone>>::default();
        let own = Arc::clone(&zone);
        std::thread::spawn(move || run(&socket, &own));
        Self { address, zone }
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sets a name's A and AAAA records, with a TTL in seconds.
    pub fn host(&self, name: &str, ttl: u32, addresses: &[&str]) {
        let addresses =
            addresses.iter().map(|address| -> IpAddr { address.parse().expect("valid IP address") });
        let (four, six): (Vec<IpAddr>, Vec<IpAddr>) = addresses.partition(IpAddr::is_ipv4);
        for (kind, addresses) in [(RecordType::A, four), (RecordType::AAAA, six)] {
            let values = addresses.into_iter().map(RData::from).collect();
            self.set(name, kind, ttl, values);
        }
    }

    /// Sets the SRV records of a name such as `_sip._udp.carrier.test`, with a TTL in seconds.
    pub fn service(&self, name: &str, ttl: u32, servers: &[Service<'_>]) {
        let servers = servers
            .iter()
            .map(|(priority, weight, port, target)| RData::SRV(SRV::new(*priority, *weight, *port, complete(target))));
        self.set(name, RecordType::SRV, ttl, servers.collect());
    }

    fn set(&self, name: &str, kind: RecordType, ttl: u32, values: Vec<RData>) {
        let owner = complete(name);
        let values = values.into_iter();
        let records = values.map(|value| Record::from_rdata(owner.clone(), ttl, value));
        let key = (owner.to_string(), kind.into());
        lock(&self.zone).records.insert(key, records.collect());
    }

    /// Removes all records.
    pub fn forget(&self) {
        lock(&self.zone).records.clear();
    }

    /// While `failing`, every query gets SERVFAIL.
    pub fn be_broken(&self, broken: bool) {
        lock(&self.zone).is_broken = broken;
    }

    /// The number of queries received.
    pub fn questions(&self) -> usize {
        lock(&self.zone).questions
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
        let question = buffer.get(..length).map(Message::from_vec);
        let answer = question.and_then(|question| answer(&mut lock(zone), question.ok()?));
        if let Some(answer) = answer.and_then(|answer| answer.to_vec().ok()) {
            // The client may be gone.
            let _ = socket.send_to(&answer, from);
        }
    }
}

fn answer(zone: &mut Zone, question: Message) -> Option<Message> {
    zone.questions += 1;
    let query = question.queries.first()?;
    let name = query.name().to_lowercase().to_string();
    let code = if zone.is_broken {
        ResponseCode::ServFail
    } else if zone.records.keys().any(|(known, _)| *known == name) {
        ResponseCode::NoError
    } else {
        ResponseCode::NXDomain
    };
    let found = zone.records.get(&(name, query.query_type().into()));
    let found = found.filter(|_| !zone.is_broken).cloned();
    let mut answer = question.into_response();
    answer.metadata.response_code = code;
    answer.insert_answers(found.unwrap_or_default());
    Some(answer)
}
