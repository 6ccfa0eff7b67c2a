//! Raises an alarm while this node cannot synthesise prompt variables. Static text is synthesised by the node that
//! applies the site, so without this check a caller would be the first to notice.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::site::Prompt;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::code;
use strowger_state::{SharedState, State};

use super::{TtsEngine, TtsError, Utterance};
use crate::speech::limits;

/// How often to check whether the set of required voices has changed.
const LOOK: Duration = Duration::from_secs(2);
/// Probe interval while all voices work. Loading a voice can take seconds.
const WHILE_WELL: Duration = Duration::from_secs(600);
/// Probe interval while a voice is failing.
const WHILE_FAILING: Duration = Duration::from_secs(10);
/// Text that every voice can synthesise.
const TEXT: &str = "1";
const KEY: &str = "voice";

/// Periodically probes the voices needed during calls, and raises or clears the alarm.
pub async fn run(voices: Arc<TtsEngine>, state: SharedState, conditions: NodeAlarms) {
    let (mut tried, mut due) = (BTreeSet::new(), Instant::now());
    loop {
        tokio::time::sleep(LOOK).await;
        let needed = needed(&state.read());
        if needed == tried && Instant::now() < due {
            continue;
        }
        let pause = if let Err(why) = try_all(&voices, &needed).await {
            let what = format!("TTS is unavailable for prompt variables: {why}");
            conditions.warning(code::SPEECH, KEY, what, why.remedy());
            WHILE_FAILING
        } else {
            conditions.clear(code::SPEECH, KEY);
            WHILE_WELL
        };
        (tried, due) = (needed, Instant::now() + pause);
    }
}

/// The voices of all prompts with variables. Recorded words cover most values, but any value may arrive in a format
/// that needs TTS.
fn needed(state: &State) -> BTreeSet<String> {
    let voice_of = |prompt: &Prompt| {
        let text = prompt.text.as_ref()?;
        text.variable_names().next()?;
        Some(Utterance::new(text.voice.as_deref(), &prompt.file).voice)
    };
    let prompts = state.sites.values().flat_map(|row| row.site.prompts());
    prompts.filter_map(|(_, prompt)| voice_of(prompt)).collect()
}

async fn try_all(voices: &TtsEngine, names: &BTreeSet<String>) -> Result<(), TtsError> {
    for name in names {
        let utterance = Utterance { voice: name.clone(), text: TEXT.to_owned() };
        voices.speak_anew(&utterance, limits::TEXT_SPOKEN).await?;
    }
    Ok(())
}
