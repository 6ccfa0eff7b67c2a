//! Raises an alarm while this node cannot synthesise prompt variables. Static text is synthesised only by the node that
//! applies the site, so without this check a broken TTS engine on any other node would go unnoticed until a call needed
//! it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::site::Prompt;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::operator_error::code;
use strowger_state::{SharedState, State};

use super::{TtsEngine, TtsError, Utterance};
use crate::speech::limits;

/// How often to check whether the set of required voices has changed.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Probe interval while all voices work. Loading a voice can take seconds.
const HEALTHY_INTERVAL: Duration = Duration::from_secs(600);
/// Probe interval while a voice is failing.
const FAILING_INTERVAL: Duration = Duration::from_secs(10);
/// Text that every voice can synthesise.
const PROBE_TEXT: &str = "1";
const ALARM_KEY: &str = "voice";

/// Periodically probes the voices needed during calls, and raises or clears the alarm.
pub async fn run(engine: Arc<TtsEngine>, state: SharedState, alarms: NodeAlarms) {
    let (mut probed, mut due) = (BTreeSet::new(), Instant::now());
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let required = required_voices(&state.read());
        if required == probed && Instant::now() < due {
            continue;
        }
        let interval = if let Err(reason) = probe_all(&engine, &required).await {
            let what = format!("TTS is unavailable for prompt variables: {reason}");
            alarms.warning(code::TTS_FAILED, ALARM_KEY, what, reason.remedy());
            FAILING_INTERVAL
        } else {
            alarms.clear(code::TTS_FAILED, ALARM_KEY);
            HEALTHY_INTERVAL
        };
        (probed, due) = (required, Instant::now() + interval);
    }
}

/// The voices of all prompts with variables. Recorded words cover most values, but any value may arrive in a format
/// that needs TTS.
fn required_voices(state: &State) -> BTreeSet<String> {
    let voice_of = |prompt: &Prompt| {
        let text = prompt.text.as_ref()?;
        text.variable_names().next()?;
        Some(Utterance::new(text.voice.as_deref(), &prompt.file).voice)
    };
    let prompts = state.sites.values().flat_map(|row| row.site.prompts());
    prompts.filter_map(|(_, prompt)| voice_of(prompt)).collect()
}

async fn probe_all(engine: &TtsEngine, names: &BTreeSet<String>) -> Result<(), TtsError> {
    for name in names {
        let utterance = Utterance { voice: name.clone(), text: PROBE_TEXT.to_owned() };
        engine.synthesize_uncached(&utterance, limits::TTS_PROMPT_TIMEOUT).await?;
    }
    Ok(())
}
