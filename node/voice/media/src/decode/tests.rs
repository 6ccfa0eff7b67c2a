//! Tests of audio file decoding: WAV variants, headerless formats and invalid files.

use std::io::Cursor;

use proptest::prelude::*;

use super::ClipError;

const PCM: u16 = 1;
const FLOAT: u16 = 3;
const A_LAW: u16 = 6;
const MU_LAW: u16 = 7;

fn read(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    super::read("", bytes)
}

fn chunk(name: &[u8; 4], body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).expect("small");
    let mut bytes = [name.as_slice(), &length.to_le_bytes(), body].concat();
    bytes.resize(bytes.len() + body.len() % 2, 0);
    bytes
}

fn wav_file(format: [u16; 3], rate: u32, body: &[u8]) -> Vec<u8> {
    let [tag, channels, bits] = format;
    let align = channels * bits / 8;
    let mut fmt = [tag.to_le_bytes(), channels.to_le_bytes()].concat();
    fmt.extend([rate.to_le_bytes(), (rate * u32::from(align)).to_le_bytes()].concat());
    fmt.extend([align.to_le_bytes(), bits.to_le_bytes()].concat());
    let chunks = [chunk(b"fmt ", &fmt), chunk(b"LIST", b"odd"), chunk(b"data", body)].concat();
    chunk(b"RIFF", &[b"WAVE".as_slice(), &chunks].concat())
}

#[test]
fn pcm_and_g711_mono_and_stereo_are_read() {
    let sixteen = wav_file([PCM, 1, 16], 8_000, &[1, 0, 0, 0x80]);
    assert_eq!(read(&sixteen), Ok(vec![1, i16::MIN]));
    let stereo = wav_file([PCM, 2, 16], 8_000, &[10, 0, 30, 0]);
    assert_eq!(read(&stereo), Ok(vec![20]));
    assert_eq!(read(&wav_file([PCM, 1, 8], 8_000, &[128, 129])), Ok(vec![0, 256]));
    assert_eq!(read(&wav_file([PCM, 1, 24], 8_000, &[9, 2, 1])), Ok(vec![0x102]));
    assert_eq!(read(&wav_file([MU_LAW, 1, 8], 8_000, &[0xff, 0x00])), Ok(vec![0, -32_124]));
    assert_eq!(read(&wav_file([A_LAW, 1, 8], 8_000, &[0xd5])), Ok(vec![8]));
    let wideband = wav_file([PCM, 1, 16], 16_000, &[0; 64]);
    assert_eq!(read(&wideband).map(|pcm| pcm.len()), Ok(16));
}

#[test]
fn wav_from_another_writer_is_decoded() {
    let spec = hound::WavSpec {
        channels: 2,
        sample_rate: 44_100,
        bits_per_sample: 16,
        sample_format: hound::SampleFormat::Int,
    };
    let mut bytes = Cursor::new(Vec::new());
    let mut writer = hound::WavWriter::new(&mut bytes, spec).expect("in memory");
    for _ in 0..44_100 {
        writer.write_sample(1_000i16).expect("in memory");
        writer.write_sample(3_000i16).expect("in memory");
    }
    writer.finalize().expect("in memory");
    let pcm = read(bytes.get_ref()).expect("valid");
    assert_eq!(pcm.len(), 8_000);
    assert!(pcm[200..7_800].iter().all(|s| (1_999..=2_001).contains(s)));
}

#[test]
fn float_and_stereo_g711_are_decoded() {
    let single = wav_file([FLOAT, 1, 32], 8_000, &0.5_f32.to_le_bytes());
    assert_eq!(read(&single), Ok(vec![16_384]));
    let double = wav_file([FLOAT, 1, 64], 8_000, &(-0.25_f64).to_le_bytes());
    assert_eq!(read(&double), Ok(vec![-8_192]));
    assert_eq!(read(&wav_file([MU_LAW, 2, 8], 8_000, &[0, 0])), Ok(vec![-32_124]));
}

#[test]
fn piped_wav_is_read_to_its_end() {
    for length in [0_u32, 0x7fff_f000, u32::MAX] {
        let mut piped = wav_file([PCM, 2, 16], 8_000, &[10, 0, 30, 0]);
        assert!(crate::wav::is_baseline(&piped));
        piped[4..8].copy_from_slice(&length.to_le_bytes());
        piped[52..56].copy_from_slice(&length.to_le_bytes());
        assert_eq!(read(&piped), Ok(vec![20]), "{length}");
        assert!(!crate::wav::is_baseline(&piped));
    }
}

#[test]
fn short_final_adpcm_block_is_decoded() {
    // IMA ADPCM, mono, 8 kHz, with 505 samples in a block of 256 bytes.
    let format = [0x11_u16, 1, 8_000, 0, 4_055, 0, 256, 4, 2, 505].map(u16::to_le_bytes);
    let chunks = [b"WAVE".to_vec(), chunk(b"fmt ", &format.concat()), chunk(b"data", &[0; 256 + 24])];
    assert_eq!(read(&chunk(b"RIFF", &chunks.concat())), Ok(vec![0; 505 + 41]));
}

#[test]
fn headerless_audio_is_identified_by_extension() {
    // These bytes are also an MP3 sync word.
    assert_eq!(super::read("a.ULAW", &[0xff, 0xfb]), Ok(vec![0, 32]));
    assert_eq!(super::read("a.al", &[0xd5]), Ok(vec![8]));
    assert_eq!(super::read("a.sln", &[2, 1]), Ok(vec![0x102]));
    for (name, rate) in [("a.sln16", 16_000), ("a.sln44", 44_100)] {
        assert_eq!(super::read(name, &vec![0; 2 * rate]), Ok(vec![0; 8_000]));
    }
    let wav = wav_file([PCM, 1, 16], 8_000, &[7, 0]);
    assert_eq!(super::read("a.ulaw", &wav), Ok(vec![7]));
}

#[test]
fn errors_name_the_format_or_defect() {
    let good = wav_file([PCM, 1, 16], 8_000, &[1, 0, 2, 0]);
    for (name, bytes, expected) in [
        ("a.wav", good[..48].to_vec(), "`data` chunk"),
        ("a.wav", good[..58].to_vec(), "truncated by 2 bytes"),
        ("a.wav", wav_file([PCM, 1, 16], 8_000, &[]), "no audio"),
        ("a.wav", wav_file([PCM, 0, 16], 8_000, &[0; 2]), "0 channels"),
        ("a.wav", wav_file([PCM, 1, 64], 8_000, &[0; 8]), "64-bit PCM"),
        ("a.wav", wav_file([PCM, 1, 16], 44_101, &[0; 2]), "44101 Hz"),
        ("a.WAV", wav_file([0x31, 2, 0], 8_000, &[0; 130]), "multichannel"),
        ("a.WAV", wav_file([0x31, 1, 0], 8_000, &[0; 70]), "truncated GSM"),
        ("a.WAV", wav_file([0x31, 1, 0], 8_000, &[]), "no audio"),
        ("a.gsm", vec![0xd8; 40], "after 0.020 s"),
        ("a.gsm", vec![0; 33], "GSM frame"),
        ("a.gsm", vec![0xd8; 1_650 * 1_802], "1802 s long"),
        ("a.g729", vec![0; 10], "G.729"),
        ("a.wav", b"\x1a\x45\xdf\xa3".to_vec(), "WebM"),
        ("a.wma", b"\x30\x26\xb2\x75".to_vec(), "WMA"),
        ("a.sln", vec![0], "no audio"),
        ("a.alaw", vec![0; 8_000 * 1_802], "1802 s long"),
    ] {
        let error = super::read(name, &bytes).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

proptest! {
    #[test]
    fn corrupt_files_never_panic(
        at in 0usize..56, value: u8, cut in 0usize..56,
    ) {
        let mut bytes = wav_file([PCM, 1, 16], 8_000, &[1, 0, 2, 0]);
        if let Some(byte) = bytes.get_mut(at) {
            *byte = value;
        }
        bytes.truncate(bytes.len().saturating_sub(cut));
        let _ = read(&bytes);
    }
}
