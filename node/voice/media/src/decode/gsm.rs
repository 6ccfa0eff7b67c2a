//! Decodes GSM 06.10 in both of Asterisk's framings: headerless `.gsm`, and Microsoft's WAV49.

use oxideav_gsm::{
    DecoderState, FRAME_SAMPLES, GSM_BYTE_FRAME_LEN, MSGSM_BLOCK_LEN, MSGSM_BLOCK_SAMPLES, UnpackedFrame,
};

use super::{ClipError, check_length, check_rate, corrupt_error};
use crate::clip::SAMPLE_RATE;
use crate::resample::Resampler;

/// Decodes frames of 33 bytes, each starting with a signature.
pub(super) fn decode_raw(bytes: &[u8]) -> Result<Vec<i16>, ClipError> {
    check_length(bytes.len() / GSM_BYTE_FRAME_LEN * FRAME_SAMPLES, SAMPLE_RATE)?;
    let (mut decoder, mut pcm) = (DecoderState::new(), Vec::new());
    for frame in bytes.chunks(GSM_BYTE_FRAME_LEN) {
        let frame = UnpackedFrame::from_gsm_byte_frame(frame)
            .map_err(|_| corrupt_error(pcm.len(), SAMPLE_RATE, "invalid or truncated GSM frame"))?;
        pcm.extend(decoder.decode_frame(&frame));
    }
    Ok(pcm)
}

/// Decodes the `data` chunk of a mono WAV49 file, which packs two frames into 65 bytes.
pub(super) fn decode_wav49(bytes: &[u8], rate: u32) -> Result<Vec<i16>, ClipError> {
    check_rate(rate)?;
    check_length(bytes.len() / MSGSM_BLOCK_LEN * MSGSM_BLOCK_SAMPLES, rate)?;
    if bytes.len() < MSGSM_BLOCK_LEN {
        return Err(corrupt_error(0, rate, "no audio found"));
    }
    let (mut decoder, mut mono) = (DecoderState::new(), Resampler::new(rate));
    // Asterisk and SoX may count the RIFF pad byte in the chunk's length.
    let blocks = bytes.chunks(MSGSM_BLOCK_LEN).filter(|block| block.len() > 1);
    for (index, block) in blocks.enumerate() {
        let (first, second) = UnpackedFrame::pair_from_msgsm_block(block)
            .map_err(|_| corrupt_error(index * MSGSM_BLOCK_SAMPLES, rate, "truncated GSM block"))?;
        for frame in [first, second] {
            mono.push(decoder.decode_frame(&frame).into_iter().map(f32::from));
        }
    }
    Ok(mono.finish())
}
