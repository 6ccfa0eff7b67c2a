//! National ringback, busy and congestion tones (ITU-T E.180).
//!
//! An amplitude-modulated tone is approximated by two frequencies that beat at the modulation rate.

use std::sync::{Arc, OnceLock};

use crate::clip::Clip;
use crate::tone::render;

/// Two frequencies in Hz; 0 = none.
type Frequencies = [u16; 2];
/// Alternating on and off times in ms.
type Cadence = &'static [u32];
/// Calling code; ringback; the frequencies of busy and congestion, and the cadence of each.
type Zone = (&'static str, Frequencies, Cadence, Frequencies, Cadence, Cadence);

/// The first row is the default.
#[rustfmt::skip]
const ZONES: &[Zone] = &[
    ("49", [425, 0], &[1000, 4000], [425, 0], &[480, 480], &[240, 240]), // DE
    ("1", [440, 480], &[2000, 4000], [480, 620], &[500, 500], &[250, 250]), // NANP
    ("7", [425, 0], &[1000, 4000], [425, 0], &[350, 350], &[175, 175]), // RU
    ("27", [384, 417], &[400, 200, 400, 2000], [400, 0], &[500, 500], &[250, 250]), // ZA
    ("30", [425, 0], &[1000, 4000], [425, 0], &[300, 300], &[200, 200]), // GR
    ("31", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[250, 250]), // NL
    ("32", [425, 0], &[1000, 3000], [425, 0], &[500, 500], &[167, 167]), // BE
    ("33", [440, 0], &[1500, 3500], [440, 0], &[500, 500], &[250, 250]), // FR
    ("34", [425, 0], &[1500, 3000], [425, 0], &[200, 200], &[200, 200, 200, 200, 200, 600]), // ES
    ("36", [425, 0], &[1250, 3750], [425, 0], &[300, 300], &[300, 300]), // HU
    ("39", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[200, 200]), // IT
    ("41", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[200, 200]), // CH
    ("43", [420, 0], &[1000, 5000], [420, 0], &[400, 400], &[200, 200]), // AT
    ("44", [400, 450], &[400, 200, 400, 2000], [400, 0], &[375, 375], &[400, 350, 225, 525]), // GB
    ("45", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[200, 200]), // DK
    ("46", [425, 0], &[1000, 5000], [425, 0], &[250, 250], &[250, 750]), // SE
    ("47", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[200, 200]), // NO
    ("48", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[500, 500]), // PL
    ("52", [425, 0], &[1000, 4000], [425, 0], &[250, 250], &[250, 250]), // MX
    ("55", [425, 0], &[1000, 4000], [425, 0], &[250, 250], &[250, 250, 750, 250]), // BR
    ("56", [400, 0], &[1000, 3000], [400, 0], &[500, 500], &[200, 200]), // CL
    ("58", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[250, 250]), // VE
    ("60", [425, 0], &[400, 200, 400, 2000], [425, 0], &[500, 500], &[500, 500]), // MY
    ("61", [413, 438], &[400, 200, 400, 2000], [425, 0], &[375, 375], &[375, 375]), // AU
    ("62", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[250, 250]), // ID
    ("63", [425, 480], &[1000, 4000], [480, 620], &[500, 500], &[250, 250]), // PH
    ("64", [400, 450], &[400, 200, 400, 2000], [400, 0], &[500, 500], &[250, 250]), // NZ
    ("65", [413, 437], &[400, 200, 400, 2000], [425, 0], &[750, 750], &[250, 250]), // SG
    ("81", [392, 408], &[1000, 2000], [400, 0], &[500, 500], &[500, 500]), // JP
    ("86", [450, 0], &[1000, 4000], [450, 0], &[350, 350], &[700, 700]), // CN
    ("91", [388, 413], &[400, 200, 400, 2000], [400, 0], &[750, 750], &[250, 250]), // IN
    ("351", [425, 0], &[1000, 5000], [425, 0], &[500, 500], &[200, 200]), // PT
    ("358", [425, 0], &[1000, 4000], [425, 0], &[300, 300], &[200, 200]), // FI
    ("359", [425, 0], &[1000, 4000], [425, 0], &[500, 500], &[250, 250]), // BG
    ("370", [425, 0], &[1000, 4000], [425, 0], &[350, 350], &[200, 200]), // LT
    ("372", [425, 0], &[1000, 4000], [425, 0], &[300, 300], &[200, 200]), // EE
    ("420", [425, 0], &[1000, 4000], [425, 0], &[330, 330], &[165, 165]), // CZ
    ("886", [440, 480], &[1000, 2000], [480, 620], &[500, 500], &[250, 250]), // TW
    ("972", [414, 0], &[1000, 3000], [414, 0], &[500, 500], &[250, 250]), // IL
];

type Cache = [OnceLock<Arc<Clip>>; ZONES.len()];

/// The call progress tones of a country. The default has the common European 425 Hz tones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct ToneZone(usize);

impl ToneZone {
    /// The zone of a country calling code such as `44`, or the default.
    pub fn from_calling_code(code: &str) -> Self {
        ZONES.iter().position(|zone| zone.0 == code).map(Self).unwrap_or_default()
    }

    pub(crate) fn ringback(self) -> Arc<Clip> {
        static CLIPS: Cache = [const { OnceLock::new() }; ZONES.len()];
        let (_, frequencies, cadence, ..) = ZONES[self.0];
        self.cached(&CLIPS, frequencies, cadence)
    }

    pub(crate) fn busy(self) -> Arc<Clip> {
        static CLIPS: Cache = [const { OnceLock::new() }; ZONES.len()];
        let (.., frequencies, cadence, _) = ZONES[self.0];
        self.cached(&CLIPS, frequencies, cadence)
    }

    pub(crate) fn congestion(self) -> Arc<Clip> {
        static CLIPS: Cache = [const { OnceLock::new() }; ZONES.len()];
        let (.., frequencies, _, cadence) = ZONES[self.0];
        self.cached(&CLIPS, frequencies, cadence)
    }

    fn cached(self, cache: &Cache, [low, high]: Frequencies, cadence: Cadence) -> Arc<Clip> {
        Arc::clone(cache[self.0].get_or_init(|| {
            let bursts = cadence.as_chunks::<2>().0.iter();
            let parts = bursts.flat_map(|&[on, off]| [(low, high, on), (0, 0, off)]);
            render(&parts.collect::<Vec<_>>())
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_are_unique_and_every_burst_has_a_pause() {
        for (index, (code, _, ringback, _, busy, congestion)) in ZONES.iter().enumerate() {
            assert_eq!(ToneZone::from_calling_code(code), ToneZone(index));
            for cadence in [ringback, busy, congestion] {
                assert!(matches!(cadence.len(), 2 | 4 | 6), "+{code}");
            }
        }
    }
}
