"""Scores the media engine with PESQ on impaired networks, and prints Markdown.

Run it with `make bench SUITE=audio`. The exit status is 1 if a score misses its target.
"""

import argparse
import ctypes
import functools
import json
import random
import statistics
import struct
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import numpy as np
from numpy.typing import NDArray
from pesq import pesq  # type: ignore[import-untyped]

Audio = NDArray[np.int16]
# The delay of packet n in ms, or None if it is lost.
Delay = Callable[[int, random.Random], int | None]

RATE, FRAME, FRAME_MS, SECONDS, SEEDS = 8000, 160, 20, 16, 3
PCMA, G722, OPUS = 8, 9, 107
CODECS = {"G.711": PCMA, "G.722": G722, "Opus": OPUS}
RECORDING_MARGIN, LIVE_MARGIN = 0.15, 0.3
# Each network's delay, and whether packets may overtake each other.
NETWORKS: dict[str, tuple[Delay, bool]] = {
    "clean": (lambda n, rng: 0, False),
    "2 % loss": (lambda n, rng: None if rng.random() < 0.02 else 0, False),
    "5 % loss": (lambda n, rng: None if rng.random() < 0.05 else 0, False),
    "0–60 ms jitter, in order": (lambda n, rng: rng.randint(0, 60), False),
    "3 % delayed by 25 ms": (lambda n, rng: 25 if rng.random() < 0.03 else 0, True),
    "0–40 ms jitter, reordered": (lambda n, rng: rng.randint(0, 40), True),
    "200 ms stall every 2 s": (lambda n, rng: max(0, 200 - (n + 50) % 100 * FRAME_MS), False),
}
METHOD = f"""Narrowband PESQ (ITU-T P.862, PyPI's `pesq`) of the first {SECONDS} s of `hts.raw`, \
recorded speech from the Codec 2 project, in {FRAME_MS} ms packets; median of {SEEDS} seeds. The \
engine runs on virtual time, so scores do not depend on the machine's load. The reference decodes \
the same packets in sequence with an unlimited buffer, using spandsp's loss concealment or \
libopus's FEC, and so does the listening phone. Opus runs at 24 kbit/s. G.711 is transcoded to \
G.722, the others to G.711; the conference has one talker and a G.711 listener. The targets are \
{RECORDING_MARGIN} below the reference for recordings, and {LIVE_MARGIN} for live audio on the two \
networks that reorder. A 200 ms stall exceeds the conference jitter buffer, \
so it is audible there."""

SPANDSP = ctypes.CDLL("libspandsp.so.2")
LIBOPUS = ctypes.CDLL("libopus.so.0")
OPUS_VOIP, OPUS_BITRATE, OPUS_FEC, OPUS_LOSS_PERCENT = 2048, 4002, 4012, 4014


def create(library: ctypes.CDLL, name: str, *arguments: int | None) -> ctypes.c_void_p:
    function = library[name]
    function.restype = ctypes.c_void_p
    return ctypes.c_void_p(function(*arguments))


def resample(audio: Audio, length: int) -> Audio:
    scaled = np.fft.irfft(np.fft.rfft(audio), length) * length / len(audio)
    return np.asarray(scaled.clip(-32768, 32767), np.int16)


def encode(codec: int, speech: Audio) -> list[bytes]:
    count = len(speech) // FRAME
    if codec == OPUS:
        state = create(LIBOPUS, "opus_encoder_create", RATE, 1, OPUS_VOIP, None)
        for setting in (OPUS_BITRATE, 24000), (OPUS_FEC, 1), (OPUS_LOSS_PERCENT, 10):
            LIBOPUS.opus_encoder_ctl(state, *setting)
    elif codec == G722:
        state = create(SPANDSP, "g722_encode_init", None, 64000, 0)
        speech = resample(speech, 2 * len(speech))
    else:
        state = create(SPANDSP, "g711_init", None, 0)
    payloads, buffer = [], ctypes.create_string_buffer(1500)
    for frame in np.split(speech, count):
        if codec == OPUS:
            length = LIBOPUS.opus_encode(state, frame.ctypes, FRAME, buffer, len(buffer))
        else:
            function = SPANDSP.g722_encode if codec == G722 else SPANDSP.g711_encode
            length = function(state, buffer, frame.ctypes, len(frame))
        payloads.append(buffer.raw[:length])
    return payloads


def decode(codec: int, payloads: dict[int, bytes]) -> Audio:
    """Decodes numbered frames in sequence, and conceals the missing ones."""
    count = max(payloads) + 1
    frames = np.zeros((count, 2 * FRAME if codec == G722 else FRAME), np.int16)
    if codec == OPUS:
        state = create(LIBOPUS, "opus_decoder_create", RATE, 1, None)
        for n, frame in enumerate(frames):
            payload = payloads.get(n) or payloads.get(n + 1, b"")
            is_lost = n not in payloads
            LIBOPUS.opus_decode(state, payload, len(payload), frame.ctypes, FRAME, is_lost)
        return frames.ravel()
    if codec == G722:
        state, function = create(SPANDSP, "g722_decode_init", None, 64000, 0), SPANDSP.g722_decode
    else:
        state, function = create(SPANDSP, "g711_init", None, 0), SPANDSP.g711_decode
    for n, payload in sorted(payloads.items()):
        function(state, frames[n].ctypes, payload, len(payload))
    audio = resample(frames.ravel(), count * FRAME) if codec == G722 else frames.ravel()
    plc = create(SPANDSP, "plc_init", None)
    for n, frame in enumerate(np.split(audio, count)):
        (SPANDSP.plc_rx if n in payloads else SPANDSP.plc_fillin)(plc, frame.ctypes, FRAME)
    return audio


def transmit(network: str, seed: int, count: int) -> dict[int, int]:
    """The arrival time of each packet that is not lost."""
    delay, reorders = NETWORKS[network]
    rng, arrivals, last = random.Random(seed), {}, 0
    for n in range(count):
        if (ms := delay(n, rng)) is not None:
            # The seed also shifts the phase against the mixer's and the recorder's frames.
            last = arrivals[n] = max(n * FRAME_MS + ms + 7 * seed, 0 if reorders else last)
    return arrivals


def replay(
    program: str, path: str, codec: int, payloads: list[bytes], arrivals: dict[int, int]
) -> Audio:
    step = 6 * FRAME if codec == OPUS else FRAME
    listener = G722 if (path, codec) == ("bridge", PCMA) else PCMA
    lines = (
        " ".join(map(str, [ms, *struct.pack("!BBHII", 0x80, codec, n, n * step, 1), *payloads[n]]))
        for n, ms in arrivals.items()
    )
    command = [program, path, str(codec), str(listener)]
    output = subprocess.check_output(command, input="\n".join(lines), text=True)
    packets = [bytes(json.loads(line)) for line in output.splitlines()]
    if path == "recording":
        starts = range(0, len(packets[0]), FRAME)
        return decode(PCMA, {at // FRAME: packets[0][at : at + FRAME] for at in starts})
    frames: dict[int, bytes] = {}
    for packet in packets:
        offset = (int.from_bytes(packet[4:8]) - int.from_bytes(packets[0][4:8])) % 2**32
        frames.setdefault(offset // FRAME, packet[12:])
    return decode(listener, frames)


@functools.cache
def score(speech: bytes, degraded: bytes) -> float:
    reference, sample = np.frombuffer(speech, np.int16), np.frombuffer(degraded, np.int16)
    return float(pesq(RATE, reference, sample, "nb"))


def measure(
    speech: bytes, codec: int, network: str, programs: list[str]
) -> tuple[list[str], bool]:
    """The cells of a row, and whether the first program meets its targets."""
    payloads = encode(codec, np.frombuffer(speech, np.int16))
    runs = [transmit(network, seed, len(payloads)) for seed in range(SEEDS)]

    def median(results: list[Audio]) -> float:
        return statistics.median(score(speech, audio.tobytes()) for audio in results)

    reference = median([decode(codec, {n: payloads[n] for n in run}) for run in runs])
    cells, passes = [f"{reference:.2f}"], True
    live = LIVE_MARGIN if NETWORKS[network][1] else float("inf")
    for path, margin in ("recording", RECORDING_MARGIN), ("bridge", live), ("conference", live):
        ours, *others = (
            median([replay(program, path, codec, payloads, run) for run in runs])
            for program in programs
        )
        is_met = ours >= reference - margin
        passes &= is_met
        cell = f"{ours:.2f}" if is_met else f"**{ours:.2f}**"
        cells.append(cell + "".join(f" ({other:.2f})" for other in others))
    return cells, passes


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("speech", type=Path, help="16-bit PCM at 8 kHz")
    parser.add_argument("programs", nargs="+", help="the replay example, then builds to compare")
    options = parser.parse_args()
    speech = options.speech.read_bytes()[: 2 * RATE * SECONDS]
    if len(speech) < 2 * RATE * SECONDS:
        parser.error(f"{options.speech} is shorter than {SECONDS} s")
    print(METHOD, end="\n\n")
    print("| Codec | Network | Reference | Recording | Transcoded | Conference |")
    print("|---|---|---|---|---|---|")
    status = 0
    for name, codec in CODECS.items():
        for network in NETWORKS:
            cells, passes = measure(speech, codec, network, options.programs)
            print("|", " | ".join([name, network, *cells]), "|", flush=True)
            if not passes:
                print(f"{name}, {network}: a score misses its target", file=sys.stderr)
                status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
