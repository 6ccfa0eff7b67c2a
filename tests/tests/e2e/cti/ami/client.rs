//! An AMI client for tests. It uses either a plain socket or a third-party AMI library, driven by a script.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{IpAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};

use serde_json::Value;
use strowger_tests::binaries::fixture;
use strowger_tests::poll::{DEADLINE, eventually};

/// Headers by lower-case name.
pub type Message = BTreeMap<String, String>;

/// The interpreter and driver script for each third-party library: panoramisk and asterisk-manager.
pub const LIBRARIES: [(&str, &str); 2] = [("python3", "client.py"), ("node", "client.mjs")];

pub struct Client {
    output: Box<dyn Write>,
    input: Receiver<Message>,
    child: Option<Child>,
    /// Received messages that `wait_for` has not consumed yet.
    unmatched: Vec<Message>,
    /// Everything received.
    pub log: Vec<Message>,
}

impl Client {
    pub fn connect(host: IpAddr) -> Self {
        let stream = eventually(DEADLINE, "the AMI port is open", || TcpStream::connect((host, 5038)).ok());
        let lines = BufReader::new(stream.try_clone().expect("a socket")).lines();
        let (sender, input) = channel();
        std::thread::spawn(move || {
            let mut message = Message::new();
            for line in lines.map_while(Result::ok).skip(1) {
                match line.split_once(": ") {
                    Some((name, value)) => drop(message.insert(name.to_lowercase(), value.to_owned())),
                    None => drop(sender.send(std::mem::take(&mut message))),
                }
            }
        });
        Self { output: Box::new(stream), input, child: None, unmatched: Vec::new(), log: Vec::new() }
    }

    pub fn login(host: IpAddr, secret: &str) -> Self {
        let mut client = Self::connect(host);
        client.ok(&format!("Login Username=crm Secret={secret}"));
        client
    }

    pub fn library((interpreter, script): (&str, &str), host: IpAddr, secret: &str) -> Self {
        let directory = super::install_libraries();
        let mut command = Command::new(interpreter);
        command.arg(fixture("fixtures/ami").join(script)).arg(directory.trim()).arg(host.to_string()).arg(secret);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("installed");
        let lines = BufReader::new(child.stdout.take().expect("piped")).lines();
        let (sender, input) = channel::<Message>();
        std::thread::spawn(move || {
            // asterisk-manager logs its reconnects to stdout.
            for object in lines
                .map_while(Result::ok)
                .filter_map(|line| serde_json::from_str::<BTreeMap<String, Value>>(&line).ok())
            {
                let _ = sender.send(
                    object
                        .iter()
                        .map(|(name, value)| {
                            (name.to_lowercase(), value.as_str().map_or_else(|| value.to_string(), str::to_owned))
                        })
                        .collect(),
                );
            }
        });
        let output = Box::new(child.stdin.take().expect("piped"));
        let mut client = Self { output, input, child: Some(child), unmatched: Vec::new(), log: Vec::new() };
        client.event("FullyBooted");
        client
    }

    /// Sends `Action Name=value …`. On a plain socket, a tab in a value stands for a space.
    pub fn send(&mut self, action: &str) {
        let headers = action.split(' ').map(|word| word.split_once('=').unwrap_or(("Action", word)));
        let text = match self.child {
            Some(_) => serde_json::to_string(&headers.collect::<BTreeMap<_, _>>()).expect("strings"),
            None => headers.map(|(name, value)| [name, ": ", value, "\r\n"].concat().replace('\t', " ")).collect(),
        };
        self.output.write_all(format!("{text}\r\n").as_bytes()).expect("connected");
    }

    pub fn response(&mut self) -> Message {
        // Asterisk ends some responses with a second blank line.
        self.wait_for("a response", |message| !message.is_empty() && !message.contains_key("event"))
    }

    pub fn ok(&mut self, action: &str) -> Message {
        self.send(action);
        let response = self.response();
        assert_eq!(response["response"], "Success", "{action}: {response:?}");
        response
    }

    pub fn fails(&mut self, action: &str, text: &str) {
        self.send(action);
        let response = self.response();
        assert!(response["response"] == "Error" && response["message"].contains(text), "{action}: {response:?}");
    }

    /// Sends a list action, and returns its items.
    pub fn list(&mut self, action: &str) -> Vec<Message> {
        let response = self.ok(&format!("{action}{}", if self.child.is_some() { "" } else { " ActionID=list" }));
        let items = std::iter::repeat_with(|| {
            self.wait_for(action, |message| message.get("actionid") == response.get("actionid"))
        });
        items.take_while(|item| !item.contains_key("eventlist")).collect()
    }

    /// Waits for an event that matches `pattern`: the event name, followed by `header=prefix` pairs.
    pub fn event(&mut self, pattern: &str) -> Message {
        self.wait_for(pattern, |message| {
            pattern.split(' ').all(|word| match word.split_once('=') {
                Some((name, prefix)) => message.get(name).is_some_and(|value| value.starts_with(prefix)),
                None => message.get("event").is_some_and(|event| event == word),
            })
        })
    }

    /// Takes the log and discards unmatched events.
    pub fn take_log(&mut self) -> Vec<Message> {
        self.unmatched.clear();
        std::mem::take(&mut self.log)
    }

    pub fn is_disconnected(&mut self) -> bool {
        loop {
            match self.input.recv_timeout(DEADLINE) {
                Ok(message) => self.log.push(message),
                Err(error) => return error == RecvTimeoutError::Disconnected,
            }
        }
    }

    fn wait_for(&mut self, what: &str, matches: impl Fn(&Message) -> bool) -> Message {
        loop {
            if let Some(index) = self.unmatched.iter().position(&matches) {
                return self.unmatched.remove(index);
            }
            let message = self
                .input
                .recv_timeout(DEADLINE)
                .unwrap_or_else(|error| panic!("{what}: {error}\n{}", super::asterisk::trace(&self.log)));
            self.log.push(message.clone());
            self.unmatched.push(message);
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        if let Some(child) = &mut self.child {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
