"""Downloads a Whisper model from Hugging Face, and converts it for whisper.cpp.

Usage: whisper_model.py REPOSITORY OUTPUT
"""

import json
import struct
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

GGML_MAGIC = 0x67676D6C
HEADER = """vocab_size max_source_positions d_model encoder_attention_heads encoder_layers
    max_target_positions d_model decoder_attention_heads decoder_layers num_mel_bins""".split()
# Applied in this order.
TENSOR_NAMES = {
    "model.": "",
    "layers": "blocks",
    "encoder.layer_norm": "encoder.ln_post",
    "decoder.layer_norm": "decoder.ln",
    "final_layer_norm": "mlp_ln",
    "_layer_norm": "_ln",
    "self_attn": "attn",
    "encoder_attn": "cross_attn",
    "q_proj": "query",
    "k_proj": "key",
    "v_proj": "value",
    "out_proj": "out",
    "fc1": "mlp.0",
    "fc2": "mlp.2",
    "embed_positions.weight": "positional_embedding",
    "embed_tokens": "token_embedding",
}
# The vocabulary spells these bytes with the code points from 256 on.
UNPRINTABLE = [*range(33), *range(127, 161), 173]


def integers(*values: int) -> bytes:
    return struct.pack(f"<{len(values)}i", *values)


def token(spelling: str) -> bytes:
    raw = bytes(code if code < 256 else UNPRINTABLE[code - 256] for code in map(ord, spelling))
    return integers(len(raw)) + raw


def tensor(name: str, values: Any) -> bytes:
    for old, new in TENSOR_NAMES.items():
        name = name.replace(old, new)
    is_half = values.ndim > 1 and "positional" not in name
    shape = (1, len(values)) if "conv" in name and values.ndim == 1 else values.shape[::-1]
    content: bytes = values.astype("<f2" if is_half else "<f4").tobytes()
    return integers(len(shape), len(name), is_half, *shape) + name.encode() + content


def main(repository: str, output: str) -> None:
    # Only the environment that setup.sh creates has these packages.
    download = import_module("huggingface_hub").hf_hub_download
    weights = import_module("safetensors.numpy").load_file(
        download(repository, "model.safetensors")
    )
    config, preprocessor, vocabulary = (
        json.loads(Path(download(repository, f"{name}.json")).read_bytes())
        for name in ("config", "preprocessor_config", "vocab")
    )
    filters = preprocessor["mel_filters"]
    with open(output, "wb") as file:
        file.write(integers(GGML_MAGIC, *(config[key] for key in HEADER), 1))
        file.write(integers(len(filters), len(filters[0])))
        file.writelines(struct.pack(f"<{len(row)}f", *row) for row in filters)
        file.write(integers(len(vocabulary)))
        file.writelines(map(token, sorted(vocabulary, key=vocabulary.get)))
        file.writelines(tensor(name, values) for name, values in weights.items())


if __name__ == "__main__":
    main(*sys.argv[1:])
