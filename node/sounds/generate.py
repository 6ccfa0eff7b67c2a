"""Synthesises the built-in prompts and the demo's IVR as 8 kHz µ-law WAV.

Usage: generate.py [WAV ...]

A file's text is in the `words` file beside it. Without arguments, it generates the missing files.
"""

import io
import json
import re
import subprocess
import sys
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import Any

# Only the environment of `packaging/setup.sh prompts` has these packages.
numpy, soundfile, soxr = map(import_module, ("numpy", "soundfile", "soxr"))
Samples = Any

SOUNDS = Path(__file__).resolve().parent
DIRECTORIES = [SOUNDS / "en", SOUNDS / "zh", SOUNDS.parent / "demo"]
VOICE = "en/en_US/ljspeech/medium/en_US-ljspeech-medium.onnx"
RATE = 8000
FRAME = RATE // 100
# Active speech at -21 dBFS, with peaks below -3 dBFS.
LEVEL, PEAK = 0.09, 0.7
SENTENCE_PAUSE_S = 0.3
# Ends every file, because prompts are concatenated.
WORD_PAUSE_S = 0.06
# The voice reads audiobooks, which are faster than an IVR should be.
LENGTH_SCALE = 1.1
# Spelled letters have no context, and need more time.
LETTER_LENGTH_SCALE, LETTER_PAUSE_S = 1.2, 0.2
# Phonemes for texts that the voice mispronounces.
PRONUNCIATIONS = {
    "one": "[[wˈɒn,]]",
    "yuan": "[[juːˈɑːn,]]",
    # A voiced t sets these apart from the teens.
    "seventy": "[[sˈɛvəndi,]]",
    "eighty": "[[ˈeɪdi,]]",
    "ninety": "[[nˈaɪndi,]]",
}


def read_words(directory: Path) -> dict[str, str]:
    lines = (directory / "words").read_text(encoding="utf-8").splitlines()
    entries = (line.partition(" ") for line in lines if line and not line.startswith("#"))
    return {name: text or name for name, _, text in entries}


def silence(seconds: float) -> Samples:
    return numpy.zeros(round(seconds * RATE))


@cache
def piper_voice() -> Any:
    hub, onnx, package = map(import_module, ("huggingface_hub", "onnxruntime", "piper"))
    model, config = (
        hub.hf_hub_download("rhasspy/piper-voices", VOICE + suffix) for suffix in ("", ".json")
    )
    options = onnx.SessionOptions()
    options.intra_op_num_threads = 1
    return package.PiperVoice(
        session=onnx.InferenceSession(model, options),
        config=package.PiperConfig.from_dict(json.loads(Path(config).read_bytes())),
    )


def piper(text: str) -> Samples:
    is_letter = len(text) == 1
    text = PRONUNCIATIONS.get(text, text).replace("PIN", "pin")
    # Without final punctuation, the voice clips the last word.
    if not text.endswith((".", ",", "!", "?", ":", "]]")):
        text += "." if is_letter else ","
    # Without noise, the same text always gives the same audio.
    config = import_module("piper").SynthesisConfig(
        length_scale=LETTER_LENGTH_SCALE if is_letter else LENGTH_SCALE,
        noise_scale=0,
        noise_w_scale=0,
    )
    voice = piper_voice()
    chunks = [chunk.audio_float_array for chunk in voice.synthesize(text, config)]
    return to_narrowband(numpy.concatenate(chunks), voice.config.sample_rate)


def espeak(text: str) -> Samples:
    # The plain `cmn` voice reads Chinese characters as English.
    voice = "en-us" if text.isascii() else "cmn-latn-pinyin"
    wav = subprocess.check_output(["espeak-ng", "-v", voice, "-s", "160", "--stdout", "--", text])
    return to_narrowband(*soundfile.read(io.BytesIO(wav)))


def to_narrowband(samples: Samples, rate: int) -> Samples:
    """Resamples, trims the silence at both ends and normalises the level."""
    samples = soxr.resample(samples, rate, RATE)
    frames = samples[: len(samples) // FRAME * FRAME].reshape(-1, FRAME)
    levels = frames.std(axis=1)
    # Little of a fricative lies below 4 kHz, so the threshold is low.
    audible = numpy.flatnonzero(levels > levels.max() / 200)
    samples = frames[max(audible[0] - 1, 0) : audible[-1] + 2].ravel()
    active = frames[levels > levels.max() / 10].std()
    return samples * min(LEVEL / active, PEAK / abs(samples).max())


def generate(path: Path) -> None:
    text = read_words(path.parent).get(path.stem)
    if text is None:
        sys.exit(f"{path.parent / 'words'} has no line for {path.stem}")
    parts = []
    for sentence in re.split(r"(?<=[.!?]) ", text):
        is_chinese = path.parent.name == "zh" or re.search("[\u4e00-\u9fff]", sentence)
        parts += [espeak(sentence) if is_chinese else piper(sentence), silence(SENTENCE_PAUSE_S)]
    if not text.endswith("."):
        parts[-1] = silence(LETTER_PAUSE_S if re.fullmatch("[A-Z]", text) else WORD_PAUSE_S)
    soundfile.write(path, numpy.concatenate(parts), RATE, subtype="ULAW")


def main(arguments: list[str]) -> None:
    known = (path / f"{name}.wav" for path in DIRECTORIES for name in read_words(path))
    missing = [path for path in known if not path.exists()]
    for path in [Path(argument).resolve() for argument in arguments] or missing:
        generate(path)
        print(path)


if __name__ == "__main__":
    main(sys.argv[1:])
