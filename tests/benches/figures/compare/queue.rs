//! The same queue on Strowger and on Asterisk. Callers arrive over a trunk, and an agent is always free.

use std::fmt::Write as _;

use strowger_tests::call_load::{CallLoad, Options, Pair};
use strowger_tests::cluster::Cluster;
use strowger_tests::network::Network;

use super::server::{self, Server, Subject};
use crate::workload::{customer, login, trunk};
use crate::{extension, write_users};

pub const NUMBER: &str = "4008";
pub const AGENTS: u32 = 150;
pub const WRAP_UP_S: u32 = 1;

/// Starts the server, and registers the agents' phones.
pub fn start(subject: &Subject) -> Server {
    let server = match subject {
        Subject::Strowger(bin_dir) => Server::Strowger(Cluster::start_with_binaries(bin_dir, "figures.toml", |dir| {
            write_users(dir);
            let path = dir.join("figures.toml");
            let site = std::fs::read_to_string(&path).expect("the fixture was copied") + &site_tables();
            std::fs::write(path, site).expect("a temporary directory");
            server::counter_settings()
        })),
        Subject::Asterisk(package) => {
            let network = Network::isolated();
            let asterisk = server::asterisk(package, AGENTS, "", &server::asterisk_trunk(""));
            let options = format!("strategy = leastrecent\nwrapuptime = {WRAP_UP_S}\n");
            server::add_asterisk_queue(&asterisk, AGENTS, &options, &format!("exten => {NUMBER},1,Queue(main,r)\n"));
            Server::Asterisk { asterisk, _network: network }
        }
        Subject::Kamailio(_) => panic!("Kamailio has no queues"),
    };
    let agent = |n| Pair { server: server.balanced_address(n), caller: customer(n), callee: login(n) };
    CallLoad::start(Options::default()).register(&Vec::from_iter((0..AGENTS).map(agent)));
    server
}

fn site_tables() -> String {
    // Asterisk does not probe its phones here either.
    let mut text = format!(
        "qualify_s = 0\n{}qualify_s = 0\n[[number]]\nnumber = '{NUMBER}'\ntarget = 'queue:main'\n\
         [[queue]]\nname = 'main'\nstrategy = 'longest-idle'\nwrap_s = {WRAP_UP_S}\n",
        trunk()
    );
    for n in 0..AGENTS {
        let extension = extension(n);
        let _ =
            writeln!(text, "[[agent]]\nid = 'a{n}'\nextension = '{extension}'\nqueues = ['main']\nsigned_in = true");
    }
    text
}
