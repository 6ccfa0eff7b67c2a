//! Runs previews of site changes, one at a time. One may outlast a request, and its result is kept for the commit.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strowger_api as api;
use strowger_model::acd::agent::AgentState;
use strowger_model::call::cdr::read_cdr;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::site::preview::{QueueResult, Reroute, SitePreview};
use strowger_model::statistics::counters::permille;
use strowger_platform::operator_error::code;
use strowger_platform::runtime::at_lowest_priority;
use strowger_state::site_preview::PreviewInput;
use strowger_supervisor::task;
use tokio::sync::watch;

use crate::NodeContext;
use crate::error::ApiError;
use crate::security::access_scope::AccessScope;

/// Previews kept per node. A further one evicts the oldest, and cancels it if it still runs.
const KEPT: usize = 8;
/// Leaves time for TTS and the commit within the request timeout.
const WAIT: Duration = Duration::from_secs(8);

type Outcome = Result<Arc<SitePreview>, String>;

#[derive(Default)]
pub struct Previews {
    recent: Mutex<VecDeque<Arc<Preview>>>,
    running: tokio::sync::Mutex<()>,
}

struct Preview {
    base: u64,
    site: Arc<Site>,
    /// Steps done, and their total; 0 while the calls are read.
    progress: Mutex<(u64, u64)>,
    outcome: watch::Receiver<Option<Outcome>>,
    is_delivered: AtomicBool,
}

impl Previews {
    /// The latest result for this change that a client has seen.
    pub fn seen(&self, base: u64, site: &Site) -> Option<Arc<SitePreview>> {
        self.find(base, site, true)?.outcome.borrow().clone()?.ok()
    }

    fn find(&self, base: u64, site: &Site, is_delivered: bool) -> Option<Arc<Preview>> {
        let recent = self.recent.lock().clone();
        let mut candidates =
            recent.into_iter().filter(|preview| preview.is_delivered.load(Ordering::Relaxed) == is_delivered);
        candidates.rfind(|preview| preview.base == base && *preview.site == *site)
    }
}

impl NodeContext {
    /// Replays recorded calls against `site`, or waits for the replay that an earlier request has started.
    pub async fn preview_site(self: &Arc<Self>, base: u64, site: &Site) -> Result<Arc<SitePreview>, ApiError> {
        let preview = self.site_previews.find(base, site, false).unwrap_or_else(|| self.start_preview(base, site));
        let mut outcome = preview.outcome.clone();
        let finished = tokio::time::timeout(WAIT, outcome.wait_for(Option::is_some)).await;
        let Ok(outcome) = finished.map(|outcome| outcome.ok().and_then(|outcome| outcome.clone())) else {
            let what = match *preview.progress.lock() {
                (read, 0) => format!("preview: {read} calls read"),
                (done, total) => format!("preview: {} of {} calls replayed", done / 2, total / 2),
            };
            return Err(ApiError::new(code::PREVIEW_PENDING, what, "repeat the request"));
        };
        preview.is_delivered.store(true, Ordering::Relaxed);
        outcome.unwrap_or_else(|| Err("it was interrupted".to_owned())).map_err(|reason| {
            ApiError::new(code::REFUSED, format!("cannot preview the change: {reason}"), "repeat it, or do without")
        })
    }

    fn start_preview(self: &Arc<Self>, base: u64, site: &Site) -> Arc<Preview> {
        let (sender, outcome) = watch::channel(None);
        let site = Arc::new(site.clone());
        let preview = Arc::new(Preview {
            base,
            site: Arc::clone(&site),
            progress: Mutex::default(),
            outcome,
            is_delivered: false.into(),
        });
        let mut recent = self.site_previews.recent.lock();
        if recent.len() == KEPT {
            recent.pop_front();
        }
        recent.push_back(Arc::clone(&preview));
        let (context, watched) = (Arc::clone(self), Arc::downgrade(&preview));
        let sites = [self.site().unwrap_or_default(), site];
        task::spawn(async move {
            let _guard = context.site_previews.running.lock().await;
            let context = Arc::clone(&context);
            let outcome = task::spawn_blocking(move || context.replay_calls(sites, &watched)).await;
            sender.send_replace(outcome.ok());
        });
        preview
    }

    fn replay_calls(&self, sites: [Arc<Site>; 2], watched: &Weak<Preview>) -> Outcome {
        let is_off = |state| matches!(state, AgentState::SignedOut | AgentState::Paused | AgentState::NoPhone);
        let working = self
            .state
            .read()
            .agents
            .values()
            .filter(|row| !is_off(row.reported_state))
            .map(|row| (row.id.clone(), row.since))
            .collect();
        let (rows, preview_site, now) = (self.cluster.rows(), self.facade.preview_site(), self.now());
        // Rarely, because a request that needs these locks would wait for a thread of the lowest priority.
        let progress = |done: u64, total| {
            !done.is_multiple_of(256)
                || !self.stop.is_cancelled()
                    && watched.upgrade().map(|preview| *preview.progress.lock() = (done, total)).is_some()
        };
        at_lowest_priority(|| preview_site(&PreviewInput { rows: &*rows, sites, now, working, progress: &progress }))
            .map(Arc::new)
    }
}

/// A restricted scope gets only what concerns its queues, since the replay covers every client's calls.
pub fn view(rows: &dyn RowsRead, scope: &AccessScope, preview: &SitePreview) -> api::SitePreview {
    let is_visible = |target: &str| {
        scope.is_unrestricted() || target.strip_prefix("queue:").is_some_and(|queue| scope.has_queue(&queue.into()))
    };
    let result = |result: QueueResult| api::PreviewResult {
        offered: result.offered,
        abandoned: result.abandoned,
        service_level_permille: result.service_level,
        abandon_permille: permille(result.abandoned, result.offered),
    };
    let queues = preview.queues.iter().filter(|(name, _)| scope.is_unrestricted() || scope.has_queue(name));
    let queues = queues.map(|(name, (before, after))| api::PreviewQueue {
        name: name.to_string(),
        before: result(*before),
        after: result(*after),
    });
    let reroute = |reroute: &Reroute| {
        let name =
            |target: &str| if is_visible(target) || !target.contains(':') { target } else { "elsewhere" }.to_owned();
        let cdrs = reroute.calls.iter().filter_map(|call| read_cdr(rows, *call)).filter(|cdr| scope.can_view_cdr(cdr));
        let calls = cdrs.map(|cdr| {
            let call =
                api::PreviewCall { call: cdr.call.into(), from: cdr.from.clone(), started_at: cdr.started_at.into() };
            scope.withheld_in_cdr(&cdr).redact(call)
        });
        let own = |text: &String| if is_visible(&reroute.before) { text.clone() } else { String::new() };
        api::PreviewReroute {
            dialled: own(&reroute.dialled),
            options: own(&reroute.options),
            before: name(&reroute.before),
            after: name(&reroute.after),
            count: reroute.count,
            calls: calls.collect(),
        }
    };
    let reroutes = preview.reroutes.iter().filter(|reroute| is_visible(&reroute.before) || is_visible(&reroute.after));
    let mut view = api::SitePreview {
        from_at: preview.from.into(),
        to_at: preview.to.into(),
        queues: queues.collect(),
        reroutes: reroutes.map(reroute).collect(),
        ..api::SitePreview::default()
    };
    if !scope.is_unrestricted() {
        view.replayed = view.queues.iter().map(|queue| queue.before.offered).sum();
        view.rerouted = view.reroutes.iter().map(|reroute| reroute.count).sum();
        return view;
    }
    let variants = preview.variants.iter().map(|variant| api::PreviewVariant {
        canary: variant.canary.clone(),
        script: variant.script.clone(),
        offered: variant.calls,
        answered: variant.answered,
        abandoned: variant.abandoned,
    });
    api::SitePreview {
        replayed: preview.calls,
        rerouted: preview.rerouted,
        variants: variants.collect(),
        notes: preview.notes.clone(),
        ..view
    }
}
