//! A CRM redirects callers, sends DTMF and places customer-first calls.

use strowger_model::call::control::DtmfSequence;
use strowger_model::command::{Action, Command, Dial};
use strowger_state::State;

use crate::operators::act;
use crate::site;
use crate::world::World;

/// A random command, which may race with an answer or a failover.
pub fn command(world: &mut World, state: &State) -> Option<Command> {
    let to = *world.chance.pick(&["1001", "4001", "4003"])?;
    let unconnected = state.calls.values().filter(|call| call.is_waiting() || call.is_ringing());
    let calls: Vec<_> = unconnected.map(|call| call.id).collect();
    match (world.chance.within(0, 3), world.chance.pick(&calls).copied()) {
        (0 | 1, Some(call)) => act(Action::Redirect { call, to: to.to_owned() }),
        (2, Some(call)) => {
            let sequence = DtmfSequence { digits: "1w2".to_owned(), duration_ms: 100, is_received: false };
            act(Action::SendDtmf { call, leg: None, sequence, agent: None })
        }
        _ => {
            let mut wish = Dial::new(to.into(), "0770".to_owned());
            wish.options.customer_first = true;
            Some(Command::Dial { id: String::new(), tenant: site::tenant(), wish })
        }
    }
}

/// Originates a call between an extension and a customer, ringing either one first.
pub fn originate(world: &mut World) -> Command {
    let n = world.chance.within(1, site::EXTENSIONS);
    let mut wish = Dial::new(format!("10{n:02}").as_str().into(), format!("077{n}"));
    wish.options.customer_first = world.chance.once_in(500);
    Command::Dial { id: String::new(), tenant: site::tenant(), wish }
}
