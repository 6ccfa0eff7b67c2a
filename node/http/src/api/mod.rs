//! The HTTP and WebSocket interface, version 1, on every node.
//!
//! Reads summarise the state under a short lock. Changes are proposed as commands and answered
//! after their commit. Nothing is decided here. Bodies, times, connections and event readers
//! are limited.

mod acd;
mod auth;
mod availability;
mod call;
mod cluster;
mod commands;
mod conversation;
mod crm;
mod demo;
mod desktop;
pub mod fax;
mod ivr;
mod listen;
pub mod local;
mod named;
mod openapi;
mod operations;
mod outbound;
mod pages;
mod pbx;
mod quality;
mod recording;
mod reverse_scan;
mod security;
mod site;
mod statistics;
mod targets;
mod training;
mod transcript;
mod trunk;
mod voicemail;
mod web;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use axum::extract::DefaultBodyLimit;
use axum::routing::{delete, get, post, put};
use axum::{Router, middleware};
use strowger_cluster::beat;
use strowger_core::ids::NodeId;
use strowger_platform::fault::code;
use strowger_service::cluster::quorum;
use strowger_service::desktop::softphone;
use strowger_service::operations::open_alarms as alarms;
use strowger_service::{NodeContext, error};

use crate::limits;

pub use self::listen::ListenError;

/// Serves the interface at `address` until [`NodeContext::stop`] is cancelled: plain HTTP
/// on loopback, TLS elsewhere. A node elsewhere is served on loopback too, at the same port,
/// for commands on its machine; where several nodes share a machine the first has that port.
///
/// # Errors
/// [`ListenError`] when the address cannot be bound or TLS cannot be set up.
pub async fn serve(
    context: &Arc<NodeContext>,
    address: SocketAddr,
) -> Result<tokio::task::JoinHandle<()>, ListenError> {
    let certificate = context.certificates.https.clone();
    let listening = listen::Listening::bind(address, certificate).await?;
    let budget = listening.budget.clone();
    context.spawn("web", move |context| web::run(context, budget.clone()));
    let serving = listening.serve(router(Arc::clone(context)), context.stop.clone());
    if !address.ip().is_loopback() {
        let near = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), address.port());
        match listen::Listening::bind(near, None).await {
            Ok(near) => {
                tokio::spawn(near.serve(router(Arc::clone(context)), context.stop.clone()));
            }
            Err(why) => tracing::info!(%why, "REST API not listening on loopback"),
        }
    }
    context.spawn("clock-offsets", |context| {
        strowger_platform::clock::watch_skew(
            NodeId(context.cluster.node()),
            context.conditions.clone(),
        )
    });
    context.spawn("invariants", watch_state);
    context.spawn("alarms", alarms::watch);
    context.spawn("joining-nodes", alarms::watch_newcomers);
    context.spawn("quorum", quorum::watch);
    context.spawn("token-file", security::tokens::keep_file);
    if let Some(certificate) = context.certificates.https.clone() {
        context.spawn("https-certificate", move |context| {
            Arc::clone(&certificate).keep(context.conditions.clone())
        });
    }
    context.spawn("crash-alarms", |context| {
        strowger_platform::alarms::report_crashes(context.conditions.clone())
    });
    context.spawn("conditions", |context| {
        let life = (
            NodeId(context.cluster.node()),
            context.cluster.incarnation(),
        );
        strowger_platform::alarms::run(
            context.conditions.clone(),
            context.commands.clone(),
            context.state.clone(),
            life,
        )
    });
    Ok(tokio::spawn(serving))
}

/// Checks the invariants of the committed state after a change, at most every second. If there are many calls and
/// agents, only the counts are checked, so that `apply` never waits long.
async fn watch_state(context: Arc<NodeContext>) {
    let mut every = beat::every(limits::CHECK_INTERVAL);
    let mut checked = 0;
    loop {
        every.tick().await;
        context.until(|state| state.meta.index != checked).await;
        let mut found = {
            let state = context.state.read();
            checked = state.meta.index;
            if state.calls.len() + state.agents.len() <= limits::CHECKED_WHOLE_MAX {
                state.check()
            } else {
                state.check_figures()
            }
        };
        found.truncate(limits::BREACHES_SHOWN_MAX);
        if !found.is_empty() {
            context.breaches.fetch_add(1, Ordering::Relaxed);
        }
        let mut broken = context.broken.lock();
        for what in found.iter().filter(|what| !broken.contains(what)) {
            tracing::error!(code = code::INVARIANT, what, "invariant violated");
        }
        *broken = found;
    }
}

/// Customers, their records, how they come here, and the campaigns for which they are called.
fn of_customers() -> Router<Arc<NodeContext>> {
    Router::new()
        .route(
            "/v1/customers",
            get(crm::customers::list).post(crm::customers::create),
        )
        .route(
            "/v1/customers/{id}",
            get(crm::customers::card)
                .put(crm::customers::put)
                .patch(crm::customers::patch)
                .delete(crm::customers::remove),
        )
        .route(
            "/v1/customers/{id}/history",
            get(crm::records::customer_history),
        )
        .route("/v1/customers/{id}/merge", post(crm::merge::merge))
        .route("/v1/segments", get(crm::segments::list))
        .route("/v1/segments/try", get(crm::segments::try_out))
        .route("/v1/steps", get(crm::segments::steps))
        .route("/v1/kinds", get(crm::records::kinds))
        .route(
            "/v1/records/{kind}",
            get(crm::records::list).post(crm::records::create),
        )
        .route(
            "/v1/records/{kind}/{id}",
            get(crm::records::show)
                .put(crm::records::put)
                .patch(crm::records::patch)
                .delete(crm::records::remove),
        )
        .route(
            "/v1/records/{kind}/{id}/history",
            get(crm::records::record_history),
        )
        .route("/v1/cases", get(crm::cases::list).post(crm::cases::create))
        .route(
            "/v1/cases/{id}",
            get(crm::cases::show)
                .patch(crm::cases::patch)
                .delete(crm::cases::remove),
        )
        .route("/v1/cases/{id}/history", get(crm::cases::history))
        .route("/v1/cases/kinds", get(crm::cases::kinds))
        .route("/v1/cases/count", get(crm::cases::count))
        .route("/v1/card", get(crm::connector_test::test))
        .route("/v1/unwritten", get(crm::write_back::list))
        .route("/v1/import-runs", get(crm::import_runs::list_runs))
        .route("/v1/import-runs/{id}", get(crm::import_runs::show_run))
        .route(
            "/v1/import-runs/{id}/spared",
            get(crm::import_runs::spared_rows),
        )
        .route(
            "/v1/import-runs/{id}/undo",
            post(crm::import_runs::undo_run),
        )
        .route("/v1/imports", get(crm::customers::imports))
        .route("/v1/imports/{id}", get(crm::customers::progress))
        .route("/v1/imports/{id}/rejects", get(crm::customers::rejects))
        .route("/v1/campaigns", get(outbound::campaigns::list))
        .route("/v1/campaigns/{name}", get(outbound::campaigns::show))
        .route("/v1/tasks/{id}/conversion", post(outbound::tasks::convert))
        .route("/v1/campaigns/{name}/try", get(outbound::campaigns::trial))
        .route(
            "/v1/campaigns/{name}/compliance",
            get(outbound::compliance::compliance_report),
        )
        .route(
            "/v1/campaigns/{name}/pause",
            post(outbound::campaigns::pause),
        )
        .route(
            "/v1/campaigns/{name}/resume",
            post(outbound::campaigns::resume),
        )
        .route(
            "/v1/tasks",
            get(outbound::tasks::list).post(outbound::tasks::create),
        )
        .route(
            "/v1/tasks/{id}",
            get(outbound::tasks::show)
                .patch(outbound::tasks::edit)
                .delete(outbound::tasks::remove),
        )
        .route(
            "/v1/optouts",
            get(outbound::tasks::opt_outs).post(outbound::tasks::opt_out),
        )
        .route("/v1/optouts/{number}", delete(outbound::tasks::opt_in))
        .route("/v1/copies", get(crm::sync::list))
        .route("/v1/copies/{name}/run", post(crm::sync::run))
        .route("/v1/erasures", get(crm::gdpr::list).post(crm::gdpr::erase))
}

fn router(context: Arc<NodeContext>) -> Router {
    let small = Router::new()
        .route("/v1/cluster", get(cluster::nodes::cluster))
        .route("/v1/overview", get(acd::board::overview))
        .route("/v1/alarms", get(alarms::list))
        .route("/v1/board", get(acd::board::show))
        .route("/v1/forecast", get(acd::planning::forecast_calls))
        .route("/v1/shifts/coverage", get(acd::planning::shift_coverage))
        .route("/v1/shifts/adherence", get(acd::planning::shift_adherence))
        .route("/v1/unreached", get(acd::board::unreached))
        .route("/v1/nodes", get(cluster::nodes::nodes))
        .route("/v1/nodes/{id}", get(cluster::nodes::node))
        .route("/v1/nodes/addresses", get(pages::addresses))
        .route("/v1/nodes/invite", post(cluster::nodes::invite))
        .route("/v1/extensions", get(pbx::extensions::extensions))
        .route("/v1/extensions/{number}", get(pbx::extensions::extension))
        .route("/v1/registrations", get(pbx::extensions::registrations))
        .route("/v1/agents", get(acd::agents::agents))
        .route("/v1/agents/{id}", get(acd::agents::agent))
        .route("/v1/desk", get(desktop::session::desk))
        .route("/v1/desk/customers", get(desktop::lists::customer_search))
        .route("/v1/desk/directory", get(desktop::lists::directory))
        .route("/v1/desk/history", get(desktop::lists::call_history))
        .route("/v1/interactions/{id}/desk", get(desktop::screen_pop::show))
        .route("/v1/desk/phone", post(softphone::begin))
        .route("/v1/desk/products", get(crm::leads::products))
        .route("/v1/faq", get(desktop::faq::faq))
        .route("/v1/queues", get(acd::queues::queues))
        .route("/v1/queues/{name}", get(acd::queues::queue))
        .route("/v1/hours", get(pbx::hours::all_hours))
        .route("/v1/hours/{name}", get(pbx::hours::hours))
        .route("/v1/hours/{name}/days/{date}", get(pbx::hours::hours_day))
        .route("/v1/calls", get(call::live::calls))
        .route("/v1/calls/{id}", get(call::live::call))
        .route("/v1/calls/{id}/why", get(call::why::why))
        .route("/v1/calls/{id}/sentence", get(call::why::sentence))
        .route("/v1/calls/{id}/ladder", get(call::ladder::ladder))
        .route("/v1/trunks/{name}/trace", get(pbx::sip_trace::trunk_trace))
        .route(
            "/v1/extensions/{number}/trace",
            get(pbx::sip_trace::extension_trace),
        )
        .route("/v1/callbacks", get(acd::callbacks::callbacks))
        .route("/v1/callbacks/{id}", delete(acd::callbacks::withdraw))
        .route("/v1/trunks", get(trunk::trunks))
        .route("/v1/trunks/{name}", get(trunk::trunk))
        .route("/v1/route", get(pbx::route_test::route))
        .route(
            "/v1/blocklist",
            get(pbx::blocklist::list).post(pbx::blocklist::add),
        )
        .route("/v1/blocklist/{caller}", delete(pbx::blocklist::remove))
        .route("/v1/outages/{id}", delete(acd::outages::end))
        .route("/v1/targets", get(targets::list))
        .route("/v1/targets/{name}", get(targets::show))
        .route("/v1/targets/{name}/days", get(targets::days))
        .route("/v1/canaries", get(targets::canaries))
        .route("/v1/canaries/{name}", get(targets::canary))
        .route("/v1/canaries/{name}/rollback", post(targets::roll_back))
        .route("/v1/canaries/{name}/restart", post(targets::restart))
        .route("/v1/limits", get(security::spending::list))
        .route("/v1/limits/{of}", get(security::spending::show))
        .route("/v1/clock", get(cluster::clock::show))
        .route("/v1/clock/confirm", post(cluster::clock::confirm))
        .route("/v1/alarms/{code}/acknowledge", post(alarms::acknowledge))
        .route("/v1/actors", get(cluster::actors::list))
        .route("/v1/actors/{kind}/{id}/crash", post(cluster::actors::crash))
        .route(
            "/v1/certificate",
            get(security::certificate::show)
                .put(security::certificate::install)
                .delete(security::certificate::remove),
        )
        .route(
            "/v1/restore-holds",
            get(operations::restore_hold::list_holds),
        )
        .route(
            "/v1/restore-holds/{id}/resume",
            post(operations::restore_hold::resume_hold),
        )
        .route(
            "/v1/restore-holds/{id}/discard",
            post(operations::restore_hold::discard_hold),
        )
        .route("/v1/dead-letters", get(operations::dead_letters::list))
        .route(
            "/v1/dead-letters/{selector}/resend",
            post(operations::dead_letters::resend),
        )
        .route(
            "/v1/dead-letters/{selector}",
            delete(operations::dead_letters::discard),
        )
        .route(
            "/v1/bans",
            get(security::bans::bans).post(security::bans::ban),
        )
        .route("/v1/bans/{source}", delete(security::bans::lift))
        .route("/v1/flow", get(ivr::flow_test::flow))
        .route("/v1/look-up", get(ivr::lookups::test))
        .route("/v1/cdrs", get(call::cdrs::cdrs))
        .route("/v1/cdrs/page", get(call::cdrs::page))
        .route("/v1/cdrs/{id}", get(call::cdrs::show))
        .route("/v1/transcripts", get(transcript::search))
        .route(
            "/v1/recordings/{id}/transcript",
            get(transcript::show).post(transcript::request),
        )
        .route(
            "/v1/training/calls",
            get(training::list).post(training::start),
        )
        .route("/v1/training/report", get(training::report))
        .route("/v1/recordings", get(recording::list))
        .route(
            "/v1/recordings/{id}",
            get(recording::show).delete(recording::remove),
        )
        .route("/v1/recordings/{id}/sound", get(recording::sound))
        .route("/v1/recordings/{id}/link", post(recording::link))
        .route("/v1/recordings/{id}/play", post(recording::play))
        .route("/v1/recordings/{id}/review", put(recording::review))
        .route("/v1/recordings/{id}/hold", put(recording::hold))
        .route("/v1/say", get(ivr::tts::hear).post(ivr::tts::play))
        .route("/v1/mailboxes", get(voicemail::list))
        .route("/v1/mailboxes/{name}", get(voicemail::show))
        .route("/v1/messages/{id}", delete(voicemail::remove))
        .route("/v1/messages/{id}/sound", get(voicemail::sound))
        .route("/v1/messages/{id}/play", post(voicemail::play))
        .route("/v1/messages/{id}/forward", post(voicemail::forward))
        .route("/v1/figures", get(statistics::reports::figures))
        .route("/v1/figures/intervals", get(statistics::reports::intervals))
        .route(
            "/v1/queue-log",
            get(statistics::queue_log::export_queue_log),
        )
        .route("/v1/figures/file", get(statistics::reports::file))
        .route("/v1/reports", get(statistics::reports::list))
        .route(
            "/v1/clients/{client}/statements/{month}",
            get(statistics::statements::show),
        )
        .route(
            "/v1/clients/{client}/statements/{month}/file",
            get(statistics::statements::file),
        )
        .route("/v1/site", get(site::versions::current))
        .route(
            "/v1/site/objects/{section}",
            get(site::edits::list_objects).post(site::edits::create_object),
        )
        .route(
            "/v1/site/objects/{section}/{name}",
            get(site::edits::show_object)
                .patch(site::edits::update_object)
                .delete(site::edits::delete_object),
        )
        .route("/v1/loans", post(acd::loans::start_loan))
        .route("/v1/loans/{queue}/{agent}", delete(acd::loans::end_loan))
        .route("/v1/site/history", get(site::versions::history))
        .route("/v1/site/rollback", post(site::versions::rollback))
        .route("/v1/commands", post(commands::command))
        .route("/v1/phones", get(pbx::phones::list).post(pbx::phones::add))
        .route(
            "/v1/phones/{mac}",
            get(pbx::phones::show).delete(pbx::phones::remove),
        )
        .route("/v1/phones/{mac}/renew", post(pbx::phones::renew))
        .route(
            "/v1/tokens",
            get(security::tokens::list).post(security::tokens::create),
        )
        .route("/v1/tokens/{id}", delete(security::tokens::revoke))
        .route(
            "/v1/tokens/renew-admin",
            post(security::tokens::renew_admin),
        )
        .merge(security::login::routes())
        .merge(quality::routes())
        .route("/v1/audit", get(security::audit::list))
        .route("/v1/audit/findings", get(security::audit_findings::list))
        .route("/v1/openapi.json", get(openapi::document))
        .route("/metrics", get(operations::health::metrics))
        .merge(of_customers())
        .layer(DefaultBodyLimit::max(limits::BODY_BYTES_MAX));
    let upload = Router::new()
        .route("/v1/site", post(site::versions::upload))
        .route("/v1/site/edits", post(site::edits::edit_site))
        .route("/v1/site/check", post(site::check::check))
        .layer(DefaultBodyLimit::max(limits::UPLOAD_BYTES_MAX));
    let import = Router::new()
        .route("/v1/imports/check", post(crm::import_check::check))
        .route("/v1/customers/import", post(crm::customers::import))
        .route("/v1/records/{kind}/import", post(crm::records::import))
        .route(
            "/v1/campaigns/{name}/import",
            post(outbound::campaigns::import),
        )
        .route("/v1/extensions/import", post(pbx::extension_import::import))
        .route("/v1/phones/import", post(pbx::phones::import))
        .route(
            "/v1/shifts",
            get(acd::planning::list_shifts)
                .post(acd::planning::import_shifts)
                .delete(acd::planning::remove_shifts),
        )
        .route("/v1/demo/history", post(demo::load))
        .route(
            "/v1/outages",
            get(acd::outages::list).post(acd::outages::start),
        )
        .layer(DefaultBodyLimit::max(limits::IMPORT_BYTES_MAX));
    let timed = small
        .merge(upload)
        .merge(conversation::routes())
        .merge(import)
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            cluster::host_checks::with_room,
        ))
        .layer(middleware::from_fn(error::timed));
    let closed = timed
        .route("/v1/events", get(operations::events::connect))
        .route("/v1/backup", get(operations::backup::take))
        .route("/v1/reports/html", get(statistics::report_page::file))
        .route("/reports", get(statistics::report_page::page))
        .route("/reports/calls", get(call::history_page::page))
        .route("/v1/person/data", get(crm::gdpr::data))
        .layer(middleware::map_response(error::as_json))
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            auth::admit,
        ));
    // Health checks reveal nothing that helps an attacker, and load balancers send them without a
    // token.
    Router::new()
        .route("/health/live", get(operations::health::live))
        .route("/health/ready", get(operations::health::ready))
        .route("/health/files", get(operations::health::files))
        // The path itself is the secret.
        .route("/listen/{pass}", get(recording::open))
        .merge(conversation::connectors::public_routes())
        // Files without data.
        .route("/agent", get(pages::agent))
        .route("/wall", get(pages::wall))
        .route("/review", get(pages::review))
        .route("/review/", get(pages::review))
        .route("/review/{id}", get(pages::review))
        .route("/page/{*name}", get(pages::part))
        .merge(conversation::chat::routes())
        .merge(conversation::sms::public_routes())
        .merge(security::login::public_routes())
        .merge(closed)
        .fallback(error::no_such_path)
        .method_not_allowed_fallback(error::no_such_method)
        .layer(middleware::from_fn_with_state(
            Arc::clone(&context),
            availability::gate,
        ))
        .layer(middleware::from_fn(pages::answer_pages))
        .with_state(context)
}
