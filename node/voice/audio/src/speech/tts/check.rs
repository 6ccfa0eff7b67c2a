//! An alarm while this node cannot speak the values in the texts of a site. All other sound of a text is made by the node
//! that reads the site, so without this check a caller would be the first to find out.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_model::site::Prompt;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::fault::code;
use strowger_state::{SharedState, State};

use super::{TtsEngine, TtsError, Utterance};
use crate::speech::limits;

/// How often it is looked whether the sites need other voices.
const LOOK: Duration = Duration::from_secs(2);
/// How often voices are tried while they work. A program may need seconds to load one.
const WHILE_WELL: Duration = Duration::from_secs(600);
/// How often they are tried while one of them fails.
const WHILE_FAILING: Duration = Duration::from_secs(10);
/// A text that every voice can read.
const TEXT: &str = "1";
const KEY: &str = "voice";

/// Tries the voices that the sites need during calls, and raises or ends the alarm, for ever.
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

/// The voices of all texts with values. Recorded words say most values, but any value may come in a form that they lack.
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
