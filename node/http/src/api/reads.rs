//! Lists and objects, each made by [`strowger_service::view`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Json;
use axum::body::Bytes;
use axum::extract::{Path, Query, State};
use axum::response::Response;
use jiff::tz::TimeZone;
use serde::Deserialize;
use strowger_api as api;
use strowger_cluster::Liveness;
use strowger_core::ids::{CallId, FlowName, HoursName, MenuName, NodeId, TrunkName};
use strowger_core::ivr::flow::bot::BotReport;
use strowger_core::ports::{NodeNumber, Table};
use strowger_core::site::Site;
use strowger_core::state::decode_row;
use strowger_core::time::TimeMs;
use strowger_platform::fault::{Fault, code};
use strowger_platform::peer::{self, PeerRequest, PeerStatus};
use strowger_service::access_scope::Thing;
use strowger_service::boards::Asked;
use strowger_service::commit::defect;
use strowger_service::error::Refused;
use strowger_service::principal::{Bearer, scope};
use strowger_service::view::route::{HoursAt, Trial};
use strowger_service::{NodeContext, cdr_search, customer_names, view};
use strowger_site::walk::Walker;
use strowger_statistics::Of;
use tokio::task::JoinSet;

use super::board::shared;
use super::mailboxes::has_lost_sound;
use super::{listening, logins, look_ups};
use crate::limits;

type Shared = State<Arc<NodeContext>>;
type One<T> = Result<Json<T>, Refused>;

/// The thing of this name in a list of its kind, where `key` says what each is called.
fn one<T>(mut list: Vec<T>, kind: &str, name: &str, key: impl Fn(&T) -> &str) -> One<T> {
    match list.iter().position(|one| key(one) == name) {
        Some(place) => Ok(Json(list.swap_remove(place))),
        None => Err(Refused::unknown(kind, name, list.iter().map(&key))),
    }
}

/// Returns the cluster status.
#[utoipa::path(get, path = "/v1/cluster", responses((status = 200, body = api::Cluster)))]
pub async fn cluster(State(context): Shared) -> Json<api::Cluster> {
    let id = context.cluster.cluster_id().to_string();
    let figures = context.cluster.figures();
    let members = context.cluster.members();
    let (name, reach) = (context.cluster.name(), context.reach(&members));
    let (recordings, messages) = context.gauges.lost_sounds();
    let state = context.state.read();
    let mut cluster = view::cluster(&state, name, &id, &figures, &reach);
    if scope().is_clients() {
        // They say how many calls there are for others too.
        cluster.service_addresses.clear();
    } else {
        let lost = state.messages.values().filter(|row| row.is_message());
        let lost = lost.filter(|row| has_lost_sound(row, &messages)).count();
        cluster.continuous_backup = context
            .continuous_backup
            .borrow()
            .as_ref()
            .map(|progress| progress.view());
        cluster.recordings_lost = recordings;
        cluster.messages_lost = u64::try_from(lost).unwrap_or(u64::MAX);
    }
    Json(cluster)
}

/// Returns the supervisor overview.
#[utoipa::path(get, path = "/v1/overview", responses((status = 200, body = api::Overview)))]
pub async fn overview(State(context): Shared) -> One<api::Overview> {
    let scope = scope();
    let (now, mut alarms) = (context.now(), context.alarms(&scope));
    customer_names::name_alarms(&context, &mut alarms).await?;
    let overview = view::overview(&context.state.read(), now, alarms, &scope);
    Ok(Json(overview))
}

/// Lists nodes, querying each for its status.
#[utoipa::path(get, path = "/v1/nodes", responses((status = 200, body = [api::Node])))]
pub async fn nodes(State(context): Shared) -> Json<Vec<api::Node>> {
    Json(all_nodes(&context).await)
}

/// Returns a node.
#[utoipa::path(get, path = "/v1/nodes/{id}", params(("id" = String, Path)),
    responses((status = 200, body = api::Node), (status = 404, body = api::ErrorBody)))]
pub async fn node(State(context): Shared, Path(id): Path<String>) -> One<api::Node> {
    // A number alone is also a name of a node.
    let wanted = id.parse::<NodeId>().map(|node| node.to_string());
    let wanted = wanted.unwrap_or(id);
    one(all_nodes(&context).await, "node", &wanted, |node| &node.id)
}

async fn all_nodes(context: &NodeContext) -> Vec<api::Node> {
    let members = context.cluster.members();
    let own = context.cluster.node();
    let mut asking: JoinSet<(NodeNumber, Option<PeerStatus>)> = JoinSet::new();
    for member in &members {
        let (cluster, node) = (context.cluster.clone(), member.node);
        let dead = matches!(member.liveness, Liveness::Dead { .. });
        if node != own && !dead {
            asking.spawn(async move {
                let deadline = limits::PEER_STATUS_DEADLINE;
                (
                    node,
                    peer::ask(&cluster, node, &PeerRequest::Status, deadline).await,
                )
            });
        }
    }
    let mut answers = BTreeMap::new();
    // While its calls hang, this node does not answer the others either.
    if context.sign_of_life.missing().is_none() {
        let status = peer::status(&context.cluster, &context.certificates, &context.blobs).await;
        answers.insert(own, status);
    }
    while let Some(answer) = asking.join_next().await {
        if let Ok((node, Some(status))) = answer {
            answers.insert(node, status);
        }
    }
    let last_log = context.cluster.figures().last_log;
    let reach = context.reach(&members);
    let mut nodes = view::nodes(&context.state.read(), &reach, &answers, last_log);
    context.describe_unavailable(&mut nodes);
    nodes
}

/// Lists extensions.
#[utoipa::path(get, path = "/v1/extensions", responses((status = 200, body = [api::ExtensionInfo])))]
pub async fn extensions(State(context): Shared) -> Json<Vec<api::ExtensionInfo>> {
    Json(all_extensions(&context).await)
}

/// All extensions, with what events tell of their phones.
async fn all_extensions(context: &NodeContext) -> Vec<api::ExtensionInfo> {
    let mut refused = logins::refused(context).await;
    let mut list = view::extensions(&context.state.read());
    for one in &mut list {
        one.refused = refused.remove(&one.extension);
    }
    list
}

/// Returns an extension.
#[utoipa::path(get, path = "/v1/extensions/{number}", params(("number" = String, Path)),
    responses((status = 200, body = api::ExtensionInfo), (status = 404, body = api::ErrorBody)))]
pub async fn extension(
    State(context): Shared,
    Path(number): Path<String>,
) -> One<api::ExtensionInfo> {
    let list = all_extensions(&context).await;
    one(list, "extension", &number, |one| &one.extension)
}

/// Lists SIP registrations.
#[utoipa::path(get, path = "/v1/registrations", responses((status = 200, body = [api::Registration])))]
pub async fn registrations(State(context): Shared) -> Json<Vec<api::Registration>> {
    Json(view::registrations(&context.state.read()))
}

/// Agent filters.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub struct SomeAgents {
    /// Filter by queue name or name prefix.
    queue: Option<String>,
}

/// Lists agents.
#[utoipa::path(get, path = "/v1/agents", params(SomeAgents),
    responses((status = 200, body = [api::Agent]), (status = 404, body = api::ErrorBody)))]
pub async fn agents(
    State(context): Shared,
    Query(some): Query<SomeAgents>,
) -> Result<Response, Refused> {
    let queue = context.named(Of::Queue, some.queue.as_deref())?;
    let asked = Asked::by(&Bearer::present()?, queue.clone());
    let index = || context.state.read().meta.index;
    let making = async {
        let mut list = agents_seen(&context);
        list.retain(|agent| {
            queue
                .as_ref()
                .is_none_or(|queue| agent.queues.contains(queue))
        });
        customer_names::name_agents(&context, &mut list).await?;
        let list = serde_json::to_vec(&list).map_err(|error| defect(&error))?;
        Ok::<Bytes, Refused>(list.into())
    };
    let list = context.boards.agents.get(asked, index, making).await?;
    Ok(shared(list))
}

/// The agents that the bearer sees.
fn agents_seen(context: &NodeContext) -> Vec<api::Agent> {
    let (scope, state) = (scope(), context.state.read());
    let mut list = view::agents(&state);
    list.retain(|agent| scope.sees(&state, Thing::Agent(&agent.id)));
    for agent in &mut list {
        let call = agent.call.as_deref();
        if call.is_some_and(|call| !scope.sees(&state, Thing::Call(call))) {
            (agent.call, agent.with) = (None, None);
        }
        if let Some(row) = agent
            .call
            .as_ref()
            .and_then(|call| state.calls.get(&call.parse().ok()?))
        {
            agent.with = scope.withheld_in_call(row).redact(agent.with.take());
        }
    }
    list
}

/// Returns an agent.
#[utoipa::path(get, path = "/v1/agents/{id}", params(("id" = String, Path)),
    responses((status = 200, body = api::Agent), (status = 404, body = api::ErrorBody)))]
pub async fn agent(State(context): Shared, Path(id): Path<String>) -> One<api::Agent> {
    let Json(mut agent) = one(agents_seen(&context), "agent", &id, |agent| &agent.id)?;
    customer_names::name_agents(&context, std::slice::from_mut(&mut agent)).await?;
    Ok(Json(agent))
}

/// Lists queues.
#[utoipa::path(get, path = "/v1/queues", responses((status = 200, body = [api::Queue])))]
pub async fn queues(State(context): Shared) -> Json<Vec<api::Queue>> {
    Json(queues_seen(&context))
}

/// The queues that the bearer sees.
fn queues_seen(context: &NodeContext) -> Vec<api::Queue> {
    let now = context.now();
    let (scope, state) = (scope(), context.state.read());
    let mut list = view::queues(&state, now);
    list.retain(|queue| scope.sees(&state, Thing::Queue(&queue.name)));
    list
}

/// Returns a queue.
#[utoipa::path(get, path = "/v1/queues/{name}", params(("name" = String, Path)),
    responses((status = 200, body = api::Queue), (status = 404, body = api::ErrorBody)))]
pub async fn queue(State(context): Shared, Path(name): Path<String>) -> One<api::Queue> {
    one(queues_seen(&context), "queue", &name, |queue| &queue.name)
}

/// Lists business hours schedules.
#[utoipa::path(get, path = "/v1/hours", responses((status = 200, body = [api::Hours])))]
pub async fn all_hours(State(context): Shared) -> Json<Vec<api::Hours>> {
    let now = context.now();
    Json(view::hours(&context.state.read(), now))
}

/// Returns a business hours schedule.
#[utoipa::path(get, path = "/v1/hours/{name}", params(("name" = String, Path)),
    responses((status = 200, body = api::Hours), (status = 404, body = api::ErrorBody)))]
pub async fn hours(State(context): Shared, Path(name): Path<String>) -> One<api::Hours> {
    let now = context.now();
    let list = view::hours(&context.state.read(), now);
    one(list, "hours", &name, |hours| &hours.name)
}

/// Returns the business hours for a past or future date, according to the active site configuration.
#[utoipa::path(get, path = "/v1/hours/{name}/days/{date}",
    params(("name" = String, Path), ("date" = String, Path)),
    responses((status = 200, body = api::HoursDay), (status = 400, body = api::ErrorBody),
        (status = 404, body = api::ErrorBody)))]
pub async fn hours_day(
    State(context): Shared,
    Path((name, date)): Path<(String, String)>,
) -> One<api::HoursDay> {
    let day = date.parse::<jiff::civil::Date>().map_err(|_| {
        let what = format!("invalid date \"{date}\"");
        Refused::bad_request(what, "use a date such as 2027-01-01")
    })?;
    let site = {
        let state = context.state.read();
        strowger_service::tenant(&state).and_then(|tenant| state.site(&tenant).cloned())
    };
    let spec = site.as_ref().and_then(|site| {
        let found = site.hours.iter().find(|(own, _)| own.as_str() == name);
        found.map(|(_, spec)| spec)
    });
    let spec = spec.ok_or_else(|| {
        let known = site.iter().flat_map(|site| site.hours.keys());
        Refused::unknown("hours", &name, known.map(HoursName::as_str))
    })?;
    Ok(Json(view::hours_day(&name, spec, day)))
}

/// Live call filters.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub struct SomeCalls {
    /// Filter by queue name or name prefix.
    queue: Option<String>,
    /// Filter by agent id or name, or a prefix of either.
    agent: Option<String>,
    /// Filter by client.
    client: Option<String>,
}

/// Lists live calls, oldest first.
#[utoipa::path(get, path = "/v1/calls", params(SomeCalls),
    responses((status = 200, body = [api::Call]), (status = 404, body = api::ErrorBody)))]
pub async fn calls(State(context): Shared, Query(some): Query<SomeCalls>) -> One<Vec<api::Call>> {
    let wanted = [
        context.named(Of::Queue, some.queue.as_deref())?,
        context.named(Of::Agent, some.agent.as_deref())?,
        context.named(Of::Client, some.client.as_deref())?,
    ];
    let is_meant = |call: &api::Call| {
        let own = [&call.queue, &call.agent, &call.client];
        let mut both = wanted.iter().zip(own);
        both.all(|(wanted, own)| wanted.is_none() || wanted == own)
    };
    let (now, sounds, scope) = (context.now(), context.gauges.sounds(), scope());
    let mut list = {
        let state = context.state.read();
        let mut list = view::calls(&state, now, &sounds);
        list.retain(|call| is_meant(call) && scope.sees(&state, Thing::Call(&call.id)));
        for call in &mut list {
            listening::hide(&state, &scope, call);
        }
        list
    };
    customer_names::name_calls(&context, &mut list).await?;
    Ok(Json(list))
}

/// Returns a live call.
#[utoipa::path(get, path = "/v1/calls/{id}", params(("id" = String, Path)),
    responses((status = 200, body = api::Call), (status = 404, body = api::ErrorBody)))]
pub async fn call(State(context): Shared, Path(id): Path<String>) -> One<api::Call> {
    let mut call = live_call(&context, &id)?;
    customer_names::name_calls(&context, std::slice::from_mut(&mut call)).await?;
    Ok(Json(call))
}

/// A live call that the bearer sees.
fn live_call(context: &NodeContext, id: &str) -> Result<api::Call, Refused> {
    let (now, sounds) = (context.now(), context.gauges.sounds());
    let state = context.state.read();
    let row = id.parse().ok().and_then(|id| state.calls.get(&id));
    let row = row.filter(|_| scope().sees(&state, Thing::Call(id)));
    let row = row.ok_or_else(|| {
        let next =
            "use `strowger call list` for live calls and `strowger cdr list` for ended calls";
        Refused(Fault::new(
            code::NOT_FOUND,
            format!("no such live call {id}"),
            next,
        ))
    })?;
    let mut call = view::call(&state, row, now, &sounds);
    listening::hide(&state, &scope(), &mut call);
    Ok(call)
}

/// Explains the ACD routing decisions for a call or conversation, oldest first.
#[utoipa::path(get, path = "/v1/calls/{id}/why", params(("id" = String, Path)),
    responses((status = 200, body = [api::Explanation]), (status = 404, body = api::ErrorBody)))]
pub async fn why(State(context): Shared, Path(id): Path<String>) -> One<Vec<api::Explanation>> {
    if id.starts_with("int_") {
        return super::conversations::why(&context, &id).await.map(Json);
    }
    let missing = || Refused::not_found(format!("call {id}"));
    let call: CallId = id.parse().map_err(|_| missing())?;
    // A copy, since the call may end while the store is read.
    let row = context.state.read().calls.get(&call).cloned();
    let live = row.is_some();
    let rows = context.cluster.rows();
    let reading = tokio::task::spawn_blocking(move || {
        let prefix = call.0.to_be_bytes();
        let page = rows.scan(Table::Explanation, &prefix, None, limits::PAGE_MAX);
        let found: Vec<api::Explanation> = page
            .iter()
            .filter_map(|(_, value)| Some(view::explanation(&decode_row(value)?)))
            .collect();
        let record = cdr_search::of_call(&*rows, call);
        let known = live || !found.is_empty() || record.is_some();
        known.then_some((found, record))
    });
    let (mut found, record) = reading.await.unwrap_or_default().ok_or_else(missing)?;
    let (scope, state) = (scope(), context.state.read());
    if let Some((_, row)) = &record {
        view::call_summary::note_misses(&mut found, &row.counted, &row.legs);
    } else if let Some(row) = &row {
        view::call_summary::note_misses(&mut found, &row.counted, &row.legs);
    }
    found.retain(|one| scope.sees(&state, Thing::Queue(&one.queue)));
    if scope.is_clients() {
        let is_own = match &record {
            Some((_, row)) => scope.sees_record(row),
            None => live && scope.sees(&state, Thing::Call(&id)),
        };
        if !is_own {
            return Err(missing());
        }
        // Agents may have been busy with callers of others.
        let is_seen = |agent: &String| scope.sees(&state, Thing::Agent(agent));
        for one in &mut found {
            one.candidates.retain(|one| is_seen(&one.agent));
            one.excluded.retain(|one| is_seen(&one.agent));
        }
    }
    Ok(Json(found))
}

/// Lists pending callbacks.
#[utoipa::path(get, path = "/v1/callbacks", responses((status = 200, body = [api::Callback])))]
pub async fn callbacks(State(context): Shared) -> One<Vec<api::Callback>> {
    let mut list = {
        let (scope, state) = (scope(), context.state.read());
        let mut list = view::callbacks(&state);
        list.retain(|callback| scope.sees(&state, Thing::Callback(&callback.id)));
        list
    };
    let ids = list.iter().filter_map(|callback| callback.customer.clone());
    let people = customer_names::People::read(&context, ids.collect()).await?;
    for callback in &mut list {
        let told = (callback.number.as_str(), callback.name.take());
        (callback.name, _) = people.named(callback.customer.as_ref(), told);
    }
    Ok(Json(list))
}

/// Lists trunks.
#[utoipa::path(get, path = "/v1/trunks", responses((status = 200, body = [api::Trunk])))]
pub async fn trunks(State(context): Shared) -> Json<Vec<api::Trunk>> {
    Json(all_trunks(&context))
}

/// All trunks, with the addresses for which their host names stand.
fn all_trunks(context: &NodeContext) -> Vec<api::Trunk> {
    let mut list = view::trunks(&context.state.read());
    for trunk in &mut list {
        let name = strowger_core::ids::TrunkName::from(trunk.name.as_str());
        let proxy = context
            .state
            .read()
            .sites
            .values()
            .find_map(|row| row.site.trunks.get(&name)?.outbound_proxy.clone());
        for to in &mut trunk.destinations {
            to.addresses = context
                .gauges
                .addresses_of(proxy.as_ref().unwrap_or(&to.uri));
        }
    }
    list
}

/// Returns a trunk.
#[utoipa::path(get, path = "/v1/trunks/{name}", params(("name" = String, Path)),
    responses((status = 200, body = api::Trunk), (status = 404, body = api::ErrorBody)))]
pub async fn trunk(State(context): Shared, Path(name): Path<String>) -> One<api::Trunk> {
    let list = all_trunks(&context);
    one(list, "trunk", &name, |trunk| &trunk.name)
}

/// Route test parameters.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub struct Imagined {
    /// The caller: an extension or an external number.
    from: String,
    /// The dialled number.
    to: String,
    /// Call time: RFC 3339, or a date or time in the tenant's time zone. Defaults to now.
    at: Option<String>,
}

/// The site in force, and the time zone of its tenant.
fn site_in_force(context: &NodeContext) -> Result<(Arc<Site>, TimeZone), Refused> {
    let state = context.state.read();
    let tenant = strowger_service::tenant(&state);
    let found = tenant.and_then(|tenant| {
        let site = state.site(&tenant)?;
        Some((
            Arc::clone(site),
            strowger_statistics::zone_of(&state, &tenant),
        ))
    });
    found.ok_or_else(|| Refused::not_found("site configuration; apply a site file first"))
}

/// The time that a request names; now unless it names one.
fn time_asked(
    context: &NodeContext,
    at: Option<&String>,
    zone: &TimeZone,
) -> Result<TimeMs, Refused> {
    let Some(text) = at else {
        return Ok(context.now());
    };
    strowger_statistics::moment(text, zone).ok_or_else(|| {
        let next = "use a time such as 2026-11-22T09:00 or 2026-11-22T09:00:00Z";
        Refused::bad_request(format!("invalid time \"{text}\""), next)
    })
}

/// Tests how a call would be routed, without placing it.
#[utoipa::path(get, path = "/v1/route", params(Imagined),
    responses((status = 200, body = api::RouteTest), (status = 400, body = api::ErrorBody),
        (status = 404, body = api::ErrorBody)))]
pub async fn route(State(context): Shared, Query(call): Query<Imagined>) -> One<api::RouteTest> {
    let (site, zone) = site_in_force(&context)?;
    let is_number = |text: &str| (1..=limits::USER_BYTES_MAX).contains(&text.len());
    if !is_number(&call.from) || !is_number(&call.to) {
        let next = "for example, from=1001&to=4008";
        return Err(Refused::bad_request(
            "a number is missing or too long",
            next,
        ));
    }
    let at = time_asked(&context, call.at.as_ref(), &zone)?;
    let own = Arc::clone(&site);
    let trial = tokio::task::spawn_blocking(move || Trial::new(&own, &call.from, &call.to, at));
    let trial = trial
        .await
        .map_err(|error| strowger_service::commit::defect(&error))?;
    let mut way = trial.way(&context.state.read(), &site);
    let is_emergency = way.leads_to.starts_with("emergency:");
    if !is_emergency && context.is_cut_off() {
        way.refused = Some("no quorum: new calls get 503 (SW0605)".to_owned());
    } else if !is_emergency && !context.state.read().has_room() {
        way.refused = Some("disks are full: new calls get 503 (SW0126)".to_owned());
    }
    for trunk in &mut way.trunks {
        if context.is_cut_off() {
            "unknown".clone_into(&mut trunk.state);
        }
        let spec = site.trunks.get(&TrunkName::from(trunk.name.as_str()));
        let destinations = spec.into_iter().flat_map(|spec| &spec.destinations);
        let addresses = destinations.flat_map(|to| context.gauges.addresses_of(&to.what));
        trunk.addresses = addresses.collect();
    }
    Ok(Json(way))
}

/// IVR test parameters.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub struct Walk {
    /// The IVR menu or flow: `main`, or `menu:main` if a flow has the same name.
    name: String,
    /// All DTMF digits that the caller enters, with a comma for each pause.
    keys: Option<String>,
    /// Call time: RFC 3339, or a date or time in the tenant's time zone. Defaults to now.
    at: Option<String>,
    /// Caller ID for the flow's lookups. Unknown by default.
    from: Option<String>,
    /// Simulates a caller who stays silent at recording steps.
    #[serde(default)]
    silent: bool,
    /// Mock result of bot steps: `completed` (default), `failed` or a handover destination.
    bot: Option<String>,
    /// Mock variables of bot steps, such as `intent=billing,order=4711`.
    bot_data: Option<String>,
}

impl Walk {
    fn bot_report(&self) -> Result<BotReport, Refused> {
        let result = self.bot.as_deref().unwrap_or("completed");
        let status = strowger_site::walk::bot_result(result).ok_or_else(|| {
            Refused::bad_request(
                format!("invalid bot result \"{result}\""),
                strowger_site::walk::BOT_RESULTS,
            )
        })?;
        let mut report = BotReport {
            status,
            ..BotReport::default()
        };
        for pair in self
            .bot_data
            .iter()
            .flat_map(|text| text.split_terminator(','))
        {
            let (name, value) = pair.split_once('=').ok_or_else(|| {
                Refused::bad_request(format!("invalid bot variable \"{pair}\""), "use NAME=VALUE")
            })?;
            report.data.insert(name.to_owned(), value.to_owned());
        }
        Ok(report)
    }
}

/// Simulates a call through an IVR menu or flow. No call is placed, but lookups are executed.
#[utoipa::path(get, path = "/v1/flow", params(Walk),
    responses((status = 200, body = api::FlowTest), (status = 400, body = api::ErrorBody),
        (status = 404, body = api::ErrorBody)))]
pub async fn flow(State(context): Shared, Query(walk): Query<Walk>) -> One<api::FlowTest> {
    let (site, zone) = site_in_force(&context)?;
    let at = time_asked(&context, walk.at.as_ref(), &zone)?;
    let script = strowger_site::walk::named(&site, &walk.name).ok_or_else(|| {
        let menus = site.menus.keys().map(MenuName::as_str);
        let known = menus.chain(site.flows.keys().map(FlowName::as_str));
        Refused::unknown("IVR menu or flow", &walk.name, known)
    })?;
    let bot = walk.bot_report()?;
    let keys = walk.keys.unwrap_or_default();
    if !strowger_site::walk::are_keys(&keys) {
        let what = format!("invalid DTMF digits \"{keys}\"");
        return Err(Refused::bad_request(what, "for example, keys=1,2"));
    }
    let own = Arc::clone(&site);
    let hours = tokio::task::spawn_blocking(move || HoursAt::new(&own, at));
    let hours = hours
        .await
        .map_err(|error| strowger_service::commit::defect(&error))?;
    let open: BTreeSet<HoursName> = {
        let state = context.state.read();
        let names = site.hours.keys();
        let open = names.filter(|name| hours.is_open(&state, &site, name));
        open.cloned().collect()
    };
    let walker = Walker {
        data: Default::default(),
        number: walk.from,
        keys,
        is_silent: walk.silent,
        bot,
    };
    let look_up = look_ups::for_walker(&context, &site.tenant);
    let walking = tokio::task::spawn_blocking(move || {
        let is_open = |name: &HoursName| open.contains(name);
        strowger_site::walk::walk(&site, script, walker, (&is_open, &look_up))
    });
    let walked = walking.await;
    Ok(Json(walked.map_err(|error| {
        strowger_service::commit::defect(&error)
    })?))
}
