//! The site config for the failover matrix.

use std::net::SocketAddr;

use strowger_tests::netns_cluster::site::{FailoverMode, Site};
use strowger_tests::netns_cluster::{floating, service};

/// Each queue's number, its only agent, and that agent's extension.
const QUEUES: [(&str, &str, &str); 6] = [
    ("4001", "a1", "1003"),
    ("4002", "a2", "1004"),
    ("4003", "a3", "1007"),
    ("4005", "a5", "1019"),
    ("4006", "a6", "1021"),
    ("4007", "a7", "1025"),
];

/// Site config keys for a queue with callbacks.
const CALLBACK_CONFIG: &str = "callback_key = \"1\"\ncallback_attempts = 3\n\
    callback_pause_s = 10\ncallback_first = \"FIRST\"\n";

/// A menu with a long DTMF timeout.
const MENU: &str = "[[extension]]\nrange = \"1090\"\n\n\
    [[number]]\nnumber = \"4011\"\ntarget = \"menu:main\"\npublic = true\n\n\
    [[menu]]\nname = \"main\"\nplay = \"hello.wav\"\nkeys = {1 = \"extension:1090\"}\n\
    wait_s = 60\ntries = 10\notherwise = \"hang_up\"\n";

/// The site with all queues, a menu, a parking slot, a conference room, a recorded number and opening hours.
pub(super) fn site(mode: FailoverMode) -> Site {
    let services: fn(u8) -> SocketAddr = match mode {
        FailoverMode::Address => floating,
        FailoverMode::Reinvite => service,
    };
    let mut site = Site::new(mode, (1..=3).map(services));
    for (number, agent, extension) in QUEUES {
        let (queue, callback_config) = (
            format!("q{number}"),
            match number {
                "4005" => CALLBACK_CONFIG.replace("FIRST", "customer"),
                "4006" => CALLBACK_CONFIG.replace("FIRST", "agent"),
                _ => String::new(),
            },
        );
        site = site
            .number(number, &queue)
            .append(&format!(
                "[[queue]]\nname = \"{queue}\"\nstrategy = \"longest-idle\"\nring_s = 60\n\
                 wrap_s = 1\nmissed_max = 3\nmusic = \"hold.wav\"\n{callback_config}"
            ))
            .agent(agent, extension, &queue);
    }
    let week: String = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
        .iter()
        .map(|day| format!("{day} = \"00:00-24:00\"\n"))
        .collect();
    site.append(MENU).append(&format!(
        "[[number]]\nnumber = \"4004\"\ntarget = \"queue:q4001\"\npublic = true\n\
         hours = \"office\"\n\n[[park]]\nrange = \"701\"\n\n\
         [[room]]\nnumber = \"7000\"\n\n\
         [[number]]\nnumber = \"4010\"\ntarget = \"extension:1040\"\nrecord = \"always\"\n\n\
         [[hours]]\nname = \"office\"\ntimezone = \"UTC\"\n{week}"
    ))
}
