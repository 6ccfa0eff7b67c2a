//! `[[training]]`: the scripts of training calls.

use strowger_model::site::ScenarioSpec;
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::Section;

use super::keys::SiteKey;
use super::read::{SiteReader, insert_unique, read_name, value_error};
use super::{bind, display};

/// Maximum turns per scenario; more would not fit within the maximum duration of a training call.
const TURNS_MAX: usize = 100;

type ScenarioKey = SiteKey<ScenarioSpec>;

pub(super) const TRAINING: &[ScenarioKey] = &[
    ScenarioKey::manual("name", "\"late-order\"", "name of the scenario").since(2).required(),
    ScenarioKey::custom(
        "turns",
        "[{ play = \"hello.wav\" }]",
        "the simulated caller's turns, in order; each `play` is an audio file or TTS text",
        |reader, spec, section| {
            for mut turn in section.sections("turns")? {
                turn.allow_only(["play"])?;
                spec.turns.push(reader.audio(&turn.required("play")?)?);
            }
            Ok(())
        },
    )
    .since(2)
    .required()
    .display_with(|spec| display::list(spec.turns.iter().map(|turn| display::audio_hash(Some(turn))))),
    ScenarioKey::seconds("silence_s", "2", 1..=60, "silence that ends the trainee's reply", |spec| {
        &mut spec.silence_ms
    })
    .since(2),
    ScenarioKey::seconds("reply_s", "120", 1..=600, "maximum length of a reply", |spec| &mut spec.reply_ms).since(2),
    ScenarioKey::bound("scorecard", "\"service\"", "scorecard of the review", |spec| {
        bind::scorecard(&mut spec.scorecard)
    })
    .since(2)
    .required(),
];

impl SiteReader<'_> {
    /// Reads `[[training]]`, after the scorecards.
    pub(super) fn training_scenario(&mut self, mut section: Section<'_, '_>) -> Result<(), OperatorError> {
        let spec = self.read_keys(&[TRAINING], &mut section)?;
        let name = read_name(&mut section, "name")?;
        if !(1..=TURNS_MAX).contains(&spec.turns.len()) {
            let what = format!("training scenario {} has {} turns", name.value, spec.turns.len());
            return Err(value_error(what, format!("list 1 to {TURNS_MAX}"), name.location));
        }
        insert_unique(&mut self.parsed.site.training, "training scenario", &name, spec)
    }
}
