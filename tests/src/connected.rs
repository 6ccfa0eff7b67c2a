//! A phone that registers over TCP and waits for calls. It sends nothing by itself, so that it notices a
//! lost connection only when the system tells it; then it connects and registers anew. If it is refused, it
//! waits for half a minute, as many phones do.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use socket2::{Domain, Socket, Type};

use crate::phone::message::{Algorithm, Login, Message, authorization, response_to};

/// How long it waits for a message before it looks whether the test is over.
const WAIT: Duration = Duration::from_millis(100);
/// How long it waits after a server has refused its connection.
const REFUSED: Duration = Duration::from_secs(30);

/// The phone. It ends when dropped.
pub struct ConnectedPhone {
    seen: Arc<Seen>,
}

#[derive(Default)]
struct Seen {
    registrations: AtomicUsize,
    calls: AtomicUsize,
    is_free: AtomicBool,
    is_over: AtomicBool,
}

/// Where it is, and its account.
struct Account {
    own: IpAddr,
    server: SocketAddr,
    login: Login,
}

impl ConnectedPhone {
    /// A phone at `own` that registers at `server`.
    pub fn start(own: IpAddr, server: SocketAddr, user: &str, password: &str) -> Self {
        let seen = Arc::new(Seen::default());
        let login = Login::new(user, password);
        let (account, told) = (Account { own, server, login }, Arc::clone(&seen));
        std::thread::spawn(move || {
            let mut sent = 0;
            while !told.is_over.load(Ordering::Relaxed) {
                let pause = match account.serve(&told, &mut sent) {
                    Ok(()) => Duration::ZERO,
                    Err(why) if why.kind() == ErrorKind::ConnectionRefused => REFUSED,
                    // For example, no node has the address.
                    Err(_) => WAIT,
                };
                std::thread::sleep(pause);
            }
        });
        Self { seen }
    }

    /// How often it has registered.
    pub fn registrations(&self) -> usize {
        self.seen.registrations.load(Ordering::Relaxed)
    }

    /// The next call rings until it is cancelled, and the phone is busy for others meanwhile. After a CANCEL it is free again.
    pub fn free(&self) {
        self.seen.is_free.store(true, Ordering::Relaxed);
    }

    /// How many calls have come. Unless it is free, it refuses each as busy.
    pub fn calls(&self) -> usize {
        self.seen.calls.load(Ordering::Relaxed)
    }
}

impl Drop for ConnectedPhone {
    fn drop(&mut self) {
        self.seen.is_over.store(true, Ordering::Relaxed);
    }
}

impl Account {
    /// Connects, registers, and answers until the connection is lost. `sent` counts the requests.
    fn serve(&self, seen: &Seen, sent: &mut u32) -> io::Result<()> {
        let socket = Socket::new(Domain::for_address(self.server), Type::STREAM, None)?;
        socket.bind(&SocketAddr::new(self.own, 0).into())?;
        socket.connect(&self.server.into())?;
        let mut stream = TcpStream::from(socket);
        stream.set_read_timeout(Some(WAIT))?;
        stream.write_all(&self.register(sent, None).bytes())?;
        let (mut buffer, mut chunk) = (Vec::new(), [0; 4_096]);
        while !seen.is_over.load(Ordering::Relaxed) {
            match stream.read(&mut chunk) {
                Ok(0) => return Ok(()),
                Ok(length) => buffer.extend_from_slice(&chunk[..length]),
                Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
                Err(error) => return Err(error),
            }
            while let Some(message) = take_message(&mut buffer) {
                if let Some(answer) = self.answer(&message, seen, sent) {
                    stream.write_all(&answer.bytes())?;
                }
            }
        }
        Ok(())
    }

    fn answer(&self, message: &Message, seen: &Seen, sent: &mut u32) -> Option<Message> {
        match (message.status(), message.method()) {
            (Some(401), _) => Some(self.register(sent, Some(message))),
            (Some(status), _) => {
                let is_registered = usize::from(status == 200);
                seen.registrations
                    .fetch_add(is_registered, Ordering::Relaxed);
                None
            }
            (None, Some("INVITE")) => {
                seen.calls.fetch_add(1, Ordering::Relaxed);
                let rings = seen.is_free.swap(false, Ordering::Relaxed);
                let mut answer = response_to(message, if rings { 180 } else { 486 });
                let mut headers = answer.headers.iter_mut();
                if let Some((_, to)) = headers.find(|(name, _)| name == "To") {
                    to.push_str(";tag=connected");
                }
                Some(answer)
            }
            (None, Some("CANCEL")) => {
                seen.is_free.store(true, Ordering::Relaxed);
                Some(response_to(message, 200))
            }
            (None, Some("ACK")) => None,
            (None, _) => Some(response_to(message, 200)),
        }
    }

    /// A REGISTER, with the answer to a challenge.
    fn register(&self, sent: &mut u32, challenged: Option<&Message>) -> Message {
        *sent += 1;
        let Self { own, server, login } = self;
        let (user, host) = (&login.name, server.ip());
        let (uri, address) = (format!("sip:{host}"), format!("<sip:{user}@{host}>"));
        let request = Message::new(format!("REGISTER {uri} SIP/2.0"))
            .with("Via", format!("SIP/2.0/TCP {own};branch=z9hG4bKc{sent}"))
            .with("Max-Forwards", "70")
            .with("From", format!("{address};tag=connected"))
            .with("To", address)
            .with("Call-ID", format!("connected-{user}"))
            .with("CSeq", format!("{sent} REGISTER"))
            .with("Contact", format!("<sip:{user}@{own};transport=tcp>"))
            .with("Expires", "600");
        let known = [Algorithm::Md5, Algorithm::Sha256];
        let answer = challenged.and_then(|challenged| {
            let mut challenges = challenged.all("WWW-Authenticate");
            challenges.find_map(|one| {
                authorization(one, &known, ("REGISTER", uri.as_str()), login.pair())
            })
        });
        match answer {
            Some(answer) => request.with("Authorization", answer),
            None => request,
        }
    }
}

/// Takes the first whole message out of what has arrived.
fn take_message(buffer: &mut Vec<u8>) -> Option<Message> {
    let end = buffer.windows(4).position(|four| four == b"\r\n\r\n")? + 4;
    let head = Message::parse(&buffer[..end])?;
    let body: usize = head.header("Content-Length")?.parse().ok()?;
    let message = Message::parse(buffer.get(..end + body)?)?;
    buffer.drain(..end + body);
    Some(message)
}
