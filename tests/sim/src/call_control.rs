//! Simulates a CRM that controls calls through the API: it redirects callers, sends DTMF, and places calls that ring
//! the customer first.

use strowger_model::call::control::DtmfSequence;
use strowger_model::command::{Action, Command, Dial};
use strowger_state::State;

use crate::operators::act;
use crate::site;
use crate::world::World;

/// A random command, which may race with an answer or a failover.
pub fn command(world: &mut World, state: &State) -> Option<Command> {
    let to = *world.rng.pick(&["1001", "4001", "4003"])?;
    let unconnected = state.calls.values().filter(|call| call.is_waiting() || call.is_ringing());
    let calls: Vec<_> = unconnected.map(|call| call.id).collect();
    match (world.rng.range(0, 3), world.rng.pick(&calls).copied()) {
        (0 | 1, Some(call)) => act(Action::Redirect { call, to: to.to_owned() }),
        (2, Some(call)) => {
            let sequence = DtmfSequence { digits: "1w2".to_owned(), duration_ms: 100, ..DtmfSequence::default() };
            act(Action::SendDtmf { call, leg: None, sequence, agent: None })
        }
        _ => {
            let mut request = Dial::new(to.into(), "0770".to_owned());
            request.options.customer_first = true;
            Some(Command::Dial { id: String::new(), tenant: site::tenant(), request })
        }
    }
}

/// Originates a call between an extension and a customer, ringing either one first.
pub fn originate(world: &mut World) -> Command {
    let n = world.rng.range(1, site::EXTENSIONS);
    let mut request = Dial::new(format!("10{n:02}").as_str().into(), format!("077{n}"));
    request.options.customer_first = world.rng.chance_per_mille(500);
    Command::Dial { id: String::new(), tenant: site::tenant(), request }
}
