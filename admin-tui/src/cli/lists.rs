//! Families of commands that do little more than list and show.

use serde_json::Value;
use strowger_api::Action;

use super::args::{CallbackVerb, FlowVerb, ListVerb, LookUpVerb, RouteVerb, TrunkVerb};
use super::{Session, listing};
use crate::client::segment;
use crate::error::{Exit, Failure};
use crate::render::shape;

/// Shows the cluster.
pub fn cluster(session: &Session) -> Result<Exit, Failure> {
    let cluster = session.client.get("/v1/cluster")?;
    session.one(&shape::CLUSTER, &cluster)
}

/// Lists registered phones.
pub fn registrations(session: &Session, verb: &ListVerb) -> Result<Exit, Failure> {
    let ListVerb::List(asked) = verb;
    let list_at = ("/v1/registrations", &shape::REGISTRATION);
    listing::any(session, list_at, asked)
}

/// Runs a verb of callbacks.
pub fn callback(session: &Session, verb: CallbackVerb) -> Result<Exit, Failure> {
    match verb {
        CallbackVerb::List(asked) => {
            listing::any(session, ("/v1/callbacks", &shape::CALLBACK), &asked)
        }
        CallbackVerb::Cancel { id } => session.act(Action::CallbackCancel { callback: id }),
        CallbackVerb::Unreached(asked) => {
            listing::any(session, ("/v1/unreached", &shape::UNREACHED), &asked)
        }
        CallbackVerb::Take { caller } => session.act(Action::CallbackTake { caller }),
    }
}

/// Runs a verb of trunks.
pub fn trunk(session: &Session, verb: TrunkVerb) -> Result<Exit, Failure> {
    match verb {
        TrunkVerb::List(asked) => listing::any(session, ("/v1/trunks", &shape::TRUNK), &asked),
        TrunkVerb::Show { name } => session.show("/v1/trunks", &name, &shape::TRUNK),
        TrunkVerb::Trace { name, form } => {
            super::ladder::trace(session, "/v1/trunks", &name, &form)
        }
        TrunkVerb::Off { name } => session.act(Action::TrunkUse {
            trunk: name,
            on: false,
        }),
        TrunkVerb::On { name } => session.act(Action::TrunkUse {
            trunk: name,
            on: true,
        }),
    }
}

/// Shows the way that a call would take.
pub fn route(session: &Session, verb: RouteVerb) -> Result<Exit, Failure> {
    let RouteVerb::Test { from, to, at } = verb;
    let path = format!("/v1/route?from={}&to={}", segment(&from), segment(&to));
    let way = session.client.get(&at_time(path, at))?;
    session.one(&shape::ROUTE_TEST, &way)
}

/// Shows what a caller hears in a menu or flow.
pub fn flow(session: &Session, verb: FlowVerb) -> Result<Exit, Failure> {
    let (name, keys, at, from, silent, bot, bot_data) = match verb {
        FlowVerb::Test {
            name,
            keys,
            at,
            from,
            silent,
            bot,
            bot_data,
        } => (name, keys, at, from, silent, bot, bot_data),
        FlowVerb::Edit(verb) => return super::site_edit::run_in(session, "menu", verb),
    };
    let mut path = format!("/v1/flow?name={}&keys={}", segment(&name), segment(&keys));
    if let Some(from) = from {
        path.push_str(&format!("&from={}", segment(&from)));
    }
    if let Some(bot) = bot {
        path.push_str(&format!("&bot={}", segment(&bot)));
    }
    if !bot_data.is_empty() {
        path.push_str(&format!("&bot_data={}", segment(&bot_data.join(","))));
    }
    if silent {
        path.push_str("&silent=true");
    }
    let walked = session.client.get(&at_time(path, at))?;
    session.one(&shape::FLOW_TEST, &walked)
}

/// Looks a key up. The exit code says what came of it, for scripts.
pub fn look_up(session: &Session, verb: &LookUpVerb) -> Result<Exit, Failure> {
    let LookUpVerb::Test { name, key } = verb;
    let path = format!("/v1/look-up?name={}&key={}", segment(name), segment(key));
    let tested: Value = session.client.get(&path)?;
    session.one(&shape::LOOK_UP_TEST, &tested)?;
    Ok(match tested.get("outcome").and_then(Value::as_str) {
        Some("no_answer") => Exit::Unreachable,
        Some("unknown") => Exit::NotFound,
        _ => Exit::Done,
    })
}

/// Adds the time to a path that asks for something at a time.
fn at_time(path: String, at: Option<String>) -> String {
    match at {
        Some(at) => format!("{path}&at={}", segment(&at)),
        None => path,
    }
}
