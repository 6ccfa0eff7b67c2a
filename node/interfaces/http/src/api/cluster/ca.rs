//! The cluster CA: its status, its rotation, and renewal of the certificates that it signs.

use std::sync::Arc;

use axum::Json;
use strowger_api as api;
use strowger_cluster::identity::{Ca, CaStep};
use strowger_cluster::limits::{CA_DAYS, CA_DAYS_DEFAULT};
use strowger_cluster::{CaError, CaVersions};
use strowger_model::ids::NodeId;
use strowger_model::time::TimeMs;
use strowger_platform::bootstrap;
use strowger_platform::operator_error::code;
use strowger_service::NodeContext;
use strowger_service::commit::{audit_request, outcome_unknown};
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::{Bypass, Unscoped};
use strowger_service::security::principal::{set_audit_failure, set_audit_target, spawn_with_principal};

const AFTER_STAGING: &str = "install the output of `strowger ca export` on TLS phones, browsers and integrations, then run \
    `strowger ca activate`; `strowger ca cancel` discards the new CA";
const AFTER_ACTIVATION: &str = "if all clients connect, run `strowger ca retire`; otherwise run `strowger ca rollback`";

type StepResult = Result<Json<api::CaStatus>, ApiError>;

pub async fn show(Unscoped(context): Unscoped) -> Json<api::CaStatus> {
    Json(status(&context).await)
}

pub async fn export(Bypass(context): Bypass) -> Json<api::CaBundle> {
    let pem = bootstrap::ca_bundle(&context.cluster.keyring().identity());
    Json(api::CaBundle { pem })
}

pub async fn rotate(Unscoped(context): Unscoped, Body(body): Body<api::CaRotation>) -> StepResult {
    let days = body.days.unwrap_or(CA_DAYS_DEFAULT);
    let admin_renewals = context.state.read().meta.admin_renewals;
    run_step(context, CaStep::Stage { days, admin_renewals }, body.force).await
}

pub async fn activate(Unscoped(context): Unscoped, Body(body): Body<api::CaStepOptions>) -> StepResult {
    run_step(context, CaStep::Activate, body.force).await
}

pub async fn retire(Unscoped(context): Unscoped, Body(body): Body<api::CaStepOptions>) -> StepResult {
    run_step(context, CaStep::Retire, body.force).await
}

pub async fn rollback(Unscoped(context): Unscoped, Body(body): Body<api::CaStepOptions>) -> StepResult {
    run_step(context, CaStep::Rollback, body.force).await
}

pub async fn cancel(Unscoped(context): Unscoped, Body(body): Body<api::CaStepOptions>) -> StepResult {
    run_step(context, CaStep::Cancel, body.force).await
}

pub async fn renew_certificates(Unscoped(context): Unscoped) -> Result<Json<Vec<api::CaNode>>, ApiError> {
    context.require_level(3, "certificate renewal")?;
    context.require_quorum().await?;
    audit_request(&context).await?;
    let versions = context.cluster.renew_certificates().await;
    Ok(Json(nodes(&versions, |_| "renewed")))
}

async fn run_step(context: Arc<NodeContext>, step: CaStep, force: bool) -> StepResult {
    context.require_level(3, "CA rotation")?;
    context.require_quorum().await?;
    // Run in a separate task, so that the step is audited even if the client disconnects.
    let task = spawn_with_principal(audited_step(Arc::clone(&context), step, force));
    task.await.map_err(|_| outcome_unknown())??;
    Ok(Json(status(&context).await))
}

async fn audited_step(context: Arc<NodeContext>, step: CaStep, force: bool) -> Result<(), ApiError> {
    let inactive_ca = || {
        let cas = context.cluster.keyring().identity().cas();
        cas.next.or(cas.previous)
    };
    let before = inactive_ca();
    let result = context.cluster.rotate_ca(step, force).await;
    match &result {
        Ok(()) => {}
        Err(CaError::Unconfirmed) => set_audit_failure(code::OUTCOME_UNKNOWN),
        Err(error) => return Err(to_api_error(error)),
    }
    // The CA that the step has staged, activated or dropped.
    if let Some(ca) = before.or_else(inactive_ca) {
        set_audit_target(&bootstrap::fingerprint(&ca.certificate));
    }
    audit_request(&context).await.map_err(|_| outcome_unknown())?;
    result.map_err(|error| to_api_error(&error))
}

fn to_api_error(error: &CaError) -> ApiError {
    let next = match error {
        CaError::Unconfirmed => return outcome_unknown(),
        CaError::Lifetime(_) => {
            let next = format!("use {} to {} days", CA_DAYS.start(), CA_DAYS.end());
            return ApiError::bad_request(error.to_string(), &next);
        }
        CaError::Waiting(_) => "start these nodes or remove them with `strowger node remove`, then retry",
        CaError::Unstarted(_) => "start these nodes, or add --force and rejoin them later",
        CaError::NoRotation => "start one with `strowger ca rotate`",
        CaError::Staged => AFTER_STAGING,
        CaError::Activated => AFTER_ACTIVATION,
        CaError::Expired => "run `strowger ca cancel`, then `strowger ca rotate`",
        CaError::Failed(_) => "check the node's log and disk, and repeat the command",
    };
    ApiError::new(code::CA_ROTATION, error.to_string(), next)
}

async fn status(context: &NodeContext) -> api::CaStatus {
    let versions = context.cluster.ca_versions().await;
    let newest = versions.values().flatten().copied().max();
    let cas = context.cluster.keyring().identity().cas();
    let (stage, next, other) = match (&cas.next, &cas.previous) {
        (Some(ca), _) => ("staged", Some(AFTER_STAGING), Some(certificate("next", ca))),
        (None, Some(ca)) => ("activated", Some(AFTER_ACTIVATION), Some(certificate("previous", ca))),
        (None, None) => ("stable", None, None),
    };
    api::CaStatus {
        stage: stage.to_owned(),
        certificates: std::iter::once(certificate("active", &cas.active)).chain(other).collect(),
        nodes: nodes(&versions, |version| if Some(version) == newest { "current" } else { "behind" }),
        next: next.map(str::to_owned),
    }
}

fn certificate(role: &str, ca: &Ca) -> api::CaCertificate {
    api::CaCertificate {
        role: role.to_owned(),
        fingerprint: bootstrap::fingerprint(&ca.certificate),
        expires_at: ca.expires_ms().map(|ms| TimeMs(ms).into()),
        pem: bootstrap::pem(&ca.certificate),
    }
}

fn nodes(versions: &CaVersions, state: impl Fn(u64) -> &'static str) -> Vec<api::CaNode> {
    let nodes = versions.iter().map(|(node, version)| api::CaNode {
        node: NodeId(*node).into(),
        state: version.map_or("unreachable", &state).to_owned(),
    });
    nodes.collect()
}
