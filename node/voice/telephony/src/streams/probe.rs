//! Health probes for voice bots whose circuit breakers are open. The leader opens a test session, with no caller
//! attached, to see whether the bot has recovered.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strowger_actors::wake::WakeHub;
use strowger_model::breaker::CallProvider;
use strowger_model::command::Command;
use strowger_model::ids::{CallId, TenantKey};
use strowger_model::ivr::flow::bot::BotFailure;
use strowger_model::limits::{PROBE_BACKOFF, TRIAL_BACKOFF};
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, timeout};

use super::connection::{Connection, Failure};
use super::protocol::{self, Request};
use super::{Stream, bot, clear_alarm, runtime};
use crate::Shared;

/// One frame of µ-law silence.
const SILENCE: [u8; 160] = [0xFF; 160];
const FRAME: Duration = Duration::from_millis(20);
/// The minimum duration of a probe. A bot without `first_audio_s` passes if it keeps the session open this long.
const MIN_SESSION_MS: u64 = 2_000;
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs a prober for each open breaker, and clears this node's alarm for a bot when its breaker closes.
pub(crate) async fn run(shared: Arc<Shared>, wakes: WakeHub) {
    let (mut changes, mut tasks) = (wakes.cluster(), JoinSet::new());
    let mut probers = BTreeMap::<TenantKey<String>, (u32, AbortHandle)>::new();
    loop {
        let open = bots_with_open_breakers(&shared);
        probers.retain(|bot, (trials, prober)| {
            if !open.contains_key(bot) {
                clear_alarm(&shared, &format!("bot:{}", bot.1));
            }
            // A failed trial call restarts the prober with a longer delay.
            let is_current = open.get(bot) == Some(&*trials);
            if !is_current {
                prober.abort();
            }
            is_current && !prober.is_finished()
        });
        for (bot, trials) in open {
            probers.entry(bot.clone()).or_insert_with(|| {
                let prober = run_prober(Arc::clone(&shared), bot, trials, wakes.site());
                (trials, tasks.spawn_on(prober, runtime(&shared)))
            });
        }
        tokio::select! {
            Ok(()) = changes.changed() => {}
            Some(_) = tasks.join_next() => {}
            else => return,
        }
    }
}

/// The bots whose breakers are open or half-open, each with its number of failed trial calls.
fn bots_with_open_breakers(shared: &Shared) -> BTreeMap<TenantKey<String>, u32> {
    let state = shared.state.read();
    let rows = state.breakers.values();
    rows.filter_map(|row| match &row.provider {
        CallProvider::Bot(name) => Some(((row.tenant.clone(), name.clone()), row.open.as_ref()?.probes)),
        CallProvider::Trunk(_) => None,
    })
    .collect()
}

async fn run_prober(shared: Arc<Shared>, bot: TenantKey<String>, trials: u32, mut site: watch::Receiver<u64>) {
    site.mark_unchanged();
    for probes in 0..u32::MAX {
        let delay = match probes {
            0 => TRIAL_BACKOFF.delay(trials),
            _ => PROBE_BACKOFF.delay(probes),
        };
        if let Ok(Err(_)) = timeout(delay, site.changed()).await {
            return;
        }
        let planned = probe_stream(&shared, &bot).filter(|_| shared.cluster.is_caught_up_leader());
        let Some((stream, needs_audio)) = planned else {
            continue;
        };
        if let Err((_, reason)) = probe(&stream, needs_audio).await {
            stream.raise_alarm(&format!("{reason}; its campaigns wait until a probe succeeds"));
        } else {
            // If the commit fails, the next probe repeats it.
            let recovered = Command::BotRecovered(bot.0.clone(), bot.1.clone());
            let _ = shared.commands.propose(&recovered, COMMIT_TIMEOUT).await;
        }
    }
}

/// The probe's session, and whether the bot must send audio in it.
fn probe_stream(shared: &Arc<Shared>, (tenant, name): &TenantKey<String>) -> Option<(Stream, bool)> {
    let state = shared.state.read();
    let spec = state.site(tenant)?.bots.get(name)?.clone();
    let breaker = state.breakers.get(&(tenant.clone(), CallProvider::Bot(name.clone())))?;
    let open = breaker.open.as_ref().filter(|open| !open.is_half_open)?;
    let needs_audio = open.needs_audio && spec.first_audio_ms > 0;
    let probe_parameters = [("probe", "true"), ("from_number", ""), ("to_number", "")];
    let mut parameters = spec.parameters.clone();
    parameters.extend(probe_parameters.map(|(name, value)| (name.to_owned(), value.to_owned())));
    let stream = Stream {
        shared: Arc::clone(shared),
        integration: format!("bot:{name}"),
        spec,
        tenant: tenant.clone(),
        call: CallId::default(),
        epoch: 0,
        parameters,
    };
    Some((stream, needs_audio))
}

async fn probe(stream: &Stream, needs_audio: bool) -> Result<(), Failure> {
    let mut connection = Connection::open(stream, &["inbound"]).await?;
    let until = Instant::now() + Duration::from_millis(stream.spec.first_audio_ms.max(MIN_SESSION_MS));
    let result = wait_for_response(&mut connection, until).await;
    connection.close(false, None);
    (result? || !needs_audio).then_some(()).ok_or_else(bot::first_audio_timeout_failure)
}

/// Streams silence until the bot sends audio, data or a handover.
async fn wait_for_response(connection: &mut Connection, until: Instant) -> Result<bool, Failure> {
    let (mut ticks, mut frames) = (tokio::time::interval(FRAME), 0);
    while Instant::now() < until {
        tokio::select! {
            message = connection.receive() => {
                let message = message?.ok_or_else(bot::closed_without_audio_failure)?;
                let request = protocol::parse(&message).map_err(|reason| (BotFailure::InvalidMessage, reason))?;
                if matches!(request, Request::Media(_) | Request::Data(_) | Request::Handover(_)) {
                    return Ok(true);
                }
            }
            _ = ticks.tick() => {
                connection.send(|writer| writer.media("inbound", frames, &SILENCE)).await?;
                frames += 1;
            }
        }
    }
    Ok(false)
}
