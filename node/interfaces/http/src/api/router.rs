//! Builds the router from the declared operations, each with the middleware of its class, plus the web pages and the
//! gateway callback routes.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::middleware;
use axum::routing::get;
use strowger_api::ops::{self, Access, Class};
use strowger_model::limits::BODY_BYTES;
use strowger_service::{NodeContext, error};

use super::handler_binding::Route;
use super::{
    acd, auth, call, cluster, commands, conversation, crm, demo, desktop, fax, ivr, operations, outbound, pages, pbx,
    quality, readiness_gate, recording, search, security, site, statistics, targets, training, transcript, trunk,
    voicemail,
};
use crate::limits;

/// The routes of all operations.
///
/// # Panics
/// If an operation has no handler, or its class and its access rule disagree on whether it is public. Any API test
/// would catch that.
fn routes() -> Vec<Route> {
    let routes = [
        acd::routes(),
        call::routes(),
        cluster::routes(),
        commands::routes(),
        conversation::routes(),
        crm::routes(),
        demo::routes(),
        desktop::routes(),
        fax::routes(),
        ivr::routes(),
        operations::routes(),
        outbound::routes(),
        pbx::routes(),
        quality::routes(),
        recording::routes(),
        security::routes(),
        site::routes(),
        statistics::routes(),
        targets::routes(),
        training::routes(),
        transcript::routes(),
        search::routes(),
        trunk::routes(),
        voicemail::routes(),
    ]
    .concat();
    for declared in ops::all() {
        let key = (declared.method, declared.path);
        let is_bound = routes.iter().any(|(operation, _)| (operation.method, operation.path) == key);
        assert!(is_bound, "{key:?} has no handler");
        let is_public = matches!(declared.class, Class::Login | Class::Probe);
        assert_eq!(is_public, declared.access == Access::Public, "{key:?}");
    }
    routes
}

pub(super) fn body_limit(class: Class) -> usize {
    match class {
        Class::Standard | Class::Account | Class::Login | Class::Probe => limits::BODY_BYTES_MAX,
        // JSON escaping can expand one byte to six.
        Class::Message | Class::Untimed => 8 * BODY_BYTES,
        Class::Import => limits::IMPORT_BYTES_MAX,
        Class::Upload => limits::UPLOAD_BYTES_MAX,
    }
}

pub(super) fn router(context: Arc<NodeContext>) -> Router {
    super::deprecated_paths::with_successors(declared_router(context))
}

fn declared_router(context: Arc<NodeContext>) -> Router {
    let routes = routes();
    let routes_of = |class| {
        let routes = routes.iter().filter(|(operation, _)| operation.class == class);
        routes.fold(Router::new(), |router, (operation, handler)| {
            router.route(operation.path, super::unknown_inputs::checked(operation, handler.clone()))
        })
    };
    let limit = |class| DefaultBodyLimit::max(body_limit(class));
    let authenticated = routes_of(Class::Account)
        .route_layer(middleware::map_response(security::login::mark_private))
        .merge(routes_of(Class::Standard))
        .layer(limit(Class::Standard))
        .merge(routes_of(Class::Message).layer(limit(Class::Message)))
        .merge(routes_of(Class::Import).layer(limit(Class::Import)))
        .merge(routes_of(Class::Upload).layer(limit(Class::Upload)))
        .layer(middleware::from_fn_with_state(Arc::clone(&context), cluster::host_checks::require_disk_space))
        .layer(middleware::from_fn(error::enforce_timeout))
        .merge(routes_of(Class::Untimed).layer(limit(Class::Untimed)))
        .layer(middleware::map_response(error::rejection_to_json))
        .layer(middleware::from_fn_with_state(Arc::clone(&context), auth::authorize))
        .layer(middleware::from_fn(super::paging::serve));
    let consistent = authenticated
        // The path itself is the secret.
        .route("/listen/{pass}", get(recording::link::open))
        .merge(conversation::connectors::public_routes())
        .merge(conversation::chat::routes())
        .merge(conversation::sms::public_routes())
        .merge(conversation::unsubscribe::public_routes())
        .merge(security::login::public_routes(routes_of(Class::Login)))
        .route_layer(middleware::from_fn_with_state(Arc::clone(&context), super::consistency::gate));
    routes_of(Class::Probe)
        // Static assets, which contain no data.
        .route("/agent", pages::page("agent.html"))
        .route("/portal", pages::page("portal.html"))
        .route("/wall", pages::page("wall.html"))
        .route("/review", pages::page("review.html"))
        .route("/review/", pages::page("review.html"))
        .route("/review/{id}", pages::page("review.html"))
        .route("/page/language.json", get(super::languages::serve))
        .route("/page/{*name}", get(pages::serve_asset))
        .merge(super::embed::routes())
        .merge(conversation::chat::static_routes())
        .merge(consistent)
        .fallback(error::no_such_path)
        .method_not_allowed_fallback(error::no_such_method)
        .layer(middleware::from_fn_with_state(Arc::clone(&context), readiness_gate::gate))
        .merge(super::manual::routes())
        .layer(middleware::from_fn(pages::cors))
        .with_state(context.into())
}
