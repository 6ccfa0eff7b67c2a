//! Measures call setup latency with microsecond resolution, using calls without audio at a fixed rate.
//!
//! SIPp is too coarse for this: its clock advances in 4 ms steps, and its callee adds scheduling delay. Here the callee
//! answers immediately, and arrival times are kernel timestamps. The load is open-loop: new calls do not wait for
//! earlier responses, so a server stall shows up in the results.

use std::collections::HashMap;
use std::net::UdpSocket;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use super::{Options, Pair, Request, SIP, T1, accept, ack_for, authorize, in_dialog, set_header, unique_invite};
use crate::phone::message::{Message, response_to};
use crate::poll::DEADLINE;
use crate::rx_timestamp;

/// The setup of one call.
#[derive(Clone, Copy, Debug)]
pub struct Setup {
    /// When the INVITE was first sent; after a challenge, the authenticated one.
    pub invited: Instant,
    /// When both the caller had received its 200 and the callee its INVITE. Both are needed, because a queue may answer
    /// before it has found an agent.
    pub connected: Instant,
}

impl Setup {
    /// The setup time in milliseconds.
    pub fn ms(&self) -> f64 {
        (self.connected - self.invited).as_secs_f64() * 1_000.0
    }
}

struct Call<'p> {
    request: Request<'p>,
    /// When to send or retransmit the request.
    due: Instant,
    invited: Instant,
    answered: Option<Instant>,
}

struct Callers<'p> {
    socket: Arc<UdpSocket>,
    talk_time: Duration,
    /// By Call-ID.
    calls: HashMap<String, Call<'p>>,
    /// When the callee got its INVITE, by the caller's number.
    offers: HashMap<String, Instant>,
    completed: Vec<Setup>,
}

/// Makes one call per pair, `rate` per second, and returns those that were connected and cleared. Concurrent calls need
/// different callers.
pub fn run(pairs: &[Pair], rate: u32, talk_time: Duration) -> Vec<Setup> {
    let socket = Arc::new(UdpSocket::bind(SIP).expect("the port is free"));
    rx_timestamp::enable_timestamps(&socket);
    socket.set_read_timeout(Some(Duration::from_millis(100))).expect("non-zero timeout");
    let (sender, received) = channel();
    let weak = Arc::downgrade(&socket);
    let responder = std::thread::spawn(move || respond(&weak, &sender));
    let interval = Duration::from_secs(1) / rate;
    let mut callers = Callers {
        socket,
        // Offset hangups by half an interval, so that they are not always batched into the same Raft commit as a new
        // call.
        talk_time: talk_time + interval / 2,
        calls: HashMap::new(),
        offers: HashMap::new(),
        completed: Vec::new(),
    };
    let started = Instant::now();
    let mut arrivals = (0..).map(|n| started + interval * n).zip(pairs).peekable();
    loop {
        if let Some((_, pair)) = arrivals.next_if(|(due, _)| *due <= Instant::now()) {
            callers.dial(pair);
        }
        callers.send_due();
        let timers = callers.calls.values().map(|call| call.due);
        let Some(next) = timers.chain(arrivals.peek().map(|(due, _)| *due)).min() else {
            break;
        };
        if let Ok((message, at)) = received.recv_timeout(next - Instant::now()) {
            callers.handle(&message, at);
        }
    }
    drop(callers.socket);
    responder.join().expect("the responder does not panic");
    callers.completed
}

impl<'p> Callers<'p> {
    fn dial(&mut self, pair: &'p Pair) {
        self.offers.remove(&pair.caller.name);
        let (request, now) = (unique_invite(pair, Options::default()), Instant::now());
        let call = Call { request, due: now, invited: now, answered: None };
        self.calls.insert(call.request.message.call_id(), call);
    }

    fn send_due(&mut self) {
        let now = Instant::now();
        self.calls.retain(|_, call| now < call.invited + self.talk_time + DEADLINE);
        for call in self.calls.values_mut().filter(|call| call.due <= now) {
            let sent = self.socket.send_to(&call.request.message.bytes(), call.request.server);
            sent.expect("loopback send succeeds");
            call.due = now + T1;
        }
    }

    fn handle(&mut self, message: &Message, at: Instant) {
        let Some(status) = message.status() else {
            self.offers.entry(message.user("From")).or_insert(at);
            return;
        };
        let id = message.call_id();
        let call = self.calls.get_mut(&id);
        let Some(call) = call.filter(|call| call.request.message.cseq() == message.cseq()) else {
            return;
        };
        match (status, call.request.login.take(), call.answered) {
            (401, Some(login), None) => {
                authorize(&mut call.request.message, message, login);
                call.invited = Instant::now();
                call.due = call.invited;
            }
            (200, _, None) => {
                call.request.message = in_dialog(message, "BYE", 3);
                (call.answered, call.due) = (Some(at), at + self.talk_time);
            }
            (200, _, Some(answered)) => {
                let offered = self.offers.remove(&message.user("From"));
                self.completed
                    .extend(offered.map(|offered| Setup { invited: call.invited, connected: answered.max(offered) }));
                self.calls.remove(&id);
            }
            _ => {
                eprintln!("{}: {}", call.request.message.start_line, message.start_line);
                self.calls.remove(&id);
            }
        }
    }
}

/// Acts as the callees and sends the ACKs, until the callers drop the socket. Forwards INVITEs and final responses.
fn respond(socket: &Weak<UdpSocket>, callers: &Sender<(Message, Instant)>) {
    let mut buffer = [0; 8_192];
    while let Some(socket) = socket.upgrade() {
        let Some(arrival) = rx_timestamp::receive(&socket, &mut buffer) else {
            continue;
        };
        let Some(message) = Message::parse(&buffer[..arrival.length]) else {
            continue;
        };
        let send = |reply: Message| drop(socket.send_to(&reply.bytes(), arrival.from));
        match (message.status(), message.cseq()) {
            (Some(..200), _) | (None, Some((_, "ACK"))) => continue,
            (Some(_), Some((cseq, "INVITE"))) => send(ack_for(&message, cseq)),
            (Some(_), _) => {}
            (None, Some((_, "INVITE"))) if message.tag("To").is_none() => {
                let answer = accept(&message, Options::default());
                let mut ringing = response_to(&message, 180).with("Contact", format!("<sip:{SIP}>"));
                set_header(&mut ringing, "To", answer.header("To").unwrap_or_default().to_owned());
                send(ringing);
                send(answer);
            }
            (None, _) => {
                send(accept(&message, Options::default()));
                continue;
            }
        }
        let _ = callers.send((message, arrival.at));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::Network;
    use crate::phone::Login;

    #[test]
    fn setup_time_includes_server_delay_and_omits_rejected_calls() {
        const DELAY: Duration = Duration::from_millis(30);
        let _network = Network::isolated();
        let proxy = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        proxy.set_read_timeout(Some(DEADLINE)).expect("non-zero timeout");
        let server = proxy.local_addr().expect("bound");
        std::thread::spawn(move || {
            let mut buffer = [0; 8_192];
            while let Ok(length) = proxy.recv(&mut buffer) {
                let mut message = Message::parse(&buffer[..length]).expect("SIP");
                match (message.method(), message.user("From").as_str()) {
                    (Some("INVITE"), "barred") => message = response_to(&message, 403),
                    (Some("INVITE"), _) => std::thread::sleep(DELAY),
                    _ => {}
                }
                proxy.send_to(&message.bytes(), SIP).expect("loopback send succeeds");
            }
        });
        let pairs = ["1001", "barred", "1003"].map(|caller| Pair {
            server,
            caller: Login::new(caller, ""),
            callee: Login::new("2000", ""),
        });
        let setups = run(&pairs, 50, Duration::ZERO);
        assert_eq!(setups.len(), 2);
        assert!(setups.iter().all(|setup| setup.ms() >= 29.0), "{setups:?}");
    }
}
