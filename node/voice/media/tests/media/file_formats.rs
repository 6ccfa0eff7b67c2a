//! Audio file formats. Each file in `sounds` is one second of 500 Hz, encoded by FFmpeg 5.1: MP3 and
//! AAC in 44.1 kHz stereo, Vorbis at 22.05 kHz, FLAC and G.722 at 16 kHz, AIFF, ALAC and ADPCM at 8 kHz.
//! SoX 14.4 encoded the GSM files, and decoded `tone.gsm` to `tone-gsm.sln`.

use std::f64::consts::TAU;

use strowger_media::{Clip, ClipError};

const FILES: [(&str, &[u8]); 4] = [
    ("flac", include_bytes!("../sounds/tone.flac")),
    ("mp3", include_bytes!("../sounds/tone.mp3")),
    ("vorbis", include_bytes!("../sounds/tone.ogg")),
    ("opus", include_bytes!("../sounds/tone.opus")),
];

/// The 500 Hz tone's fraction of a signal's power.
fn tone_ratio(pcm: &[i16]) -> f64 {
    let (mut re, mut im, mut total) = (0.0, 0.0, 1.0);
    for (n, sample) in pcm.iter().enumerate() {
        let phase = TAU * 500.0 * n as f64 / 8_000.0;
        re += f64::from(*sample) * phase.cos();
        im += f64::from(*sample) * phase.sin();
        total += f64::from(*sample).powi(2);
    }
    2.0 * (re * re + im * im) / pcm.len() as f64 / total
}

#[test]
fn every_format_preserves_frequency_and_length() {
    for (name, bytes) in FILES {
        let clip = Clip::from_file(bytes).expect(name);
        let pcm = clip.pcm();
        assert!(pcm.len().abs_diff(8_000) <= 8, "{name}: {}", pcm.len());
        let ratio = tone_ratio(pcm);
        assert!(ratio > 0.95, "{name}: {ratio}");
        let peak = pcm.iter().max().expect("samples");
        assert!((5_000..12_000).contains(peak), "{name}: {peak}");
        let round_trip = Clip::from_wav(&clip.to_wav()).expect(name);
        assert!(round_trip.pcm() == pcm, "{name}: not the same as WAV");
    }
}

#[test]
fn adpcm_aiff_m4a_and_g722_keep_pitch_and_duration() {
    let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/sounds");
    for name in ["tone-ima.wav", "tone-ms.wav", "tone.aiff", "tone-aac.m4a", "tone-alac.m4a", "tone.g722"] {
        let bytes = std::fs::read(directory.join(name)).expect(name);
        let clip = Clip::from_named_file(name, &bytes).expect(name);
        // AAC and ADPCM are padded to whole blocks.
        assert!((1_000..1_060).contains(&clip.duration_ms()), "{name}: {clip:?}");
        let ratio = tone_ratio(&clip.pcm()[400..7_600]);
        assert!(ratio > 0.95, "{name}: {ratio}");
    }
}

#[test]
fn gsm_and_wav49_decode_exactly_as_sox_does() {
    let expected = Clip::from_named_file("a.sln", include_bytes!("../sounds/tone-gsm.sln")).expect("valid");
    let raw = include_bytes!("../sounds/tone.gsm").as_slice();
    let padded = include_bytes!("../sounds/tone.wav49").as_slice();
    let mut unpadded = padded[..60 + 25 * 65].to_vec();
    unpadded[56..60].copy_from_slice(&(25_u32 * 65).to_le_bytes());
    for (name, bytes) in [("a.gsm", raw), ("a.GSM", raw), ("a.wav49", padded), ("a.WAV", &unpadded)] {
        let clip = Clip::from_named_file(name, bytes).expect(name);
        assert!(clip.pcm() == expected.pcm(), "{name}");
    }
}

#[test]
fn music_loops_without_a_gap() {
    for (name, bytes) in FILES {
        let clip = Clip::from_file(bytes).expect(name);
        let (start, end) = (&clip.pcm()[..160], &clip.pcm()[clip.pcm().len() - 160..]);
        // Encoder padding would break the tone's continuity at the loop point.
        let ratio = tone_ratio(&[end, start].concat());
        assert!(ratio > 0.85, "{name}: {ratio}");
    }
}

#[test]
fn corrupt_files_are_rejected_without_panic() {
    for (name, bytes) in FILES {
        let truncated = Clip::from_file(&bytes[..bytes.len() / 2]);
        let error = truncated.expect_err(name).to_string();
        assert!(error.starts_with("corrupt after 0."), "{name}: {error}");
        for offset in (0..bytes.len()).step_by(97) {
            let mut corrupt = bytes.to_vec();
            corrupt[offset] ^= 0xff;
            let _ = Clip::from_file(&corrupt);
        }
    }
    for unknown in [&b"hello"[..], &[0xff, 0xfe, b'a', 0]] {
        let error = Clip::from_file(unknown).expect_err("not audio");
        assert_eq!(error, ClipError::Unknown);
    }
    assert_eq!(Clip::from_file(&[]).expect_err("empty"), ClipError::Empty);
}
