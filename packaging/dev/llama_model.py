"""Downloads a SmolLM2 model from Hugging Face, and converts it for llama.cpp.

llama.cpp's own converter would need PyTorch.

Usage: llama_model.py REPOSITORY OUTPUT
"""

import json
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

# Only the environment that setup.sh creates has these packages. ml_dtypes gives NumPy bfloat16.
gguf, hub, safetensors, _ = map(
    import_module, ("gguf", "huggingface_hub", "safetensors.numpy", "ml_dtypes")
)


def add_tokenizer(writer: Any, config: Any, tokenizer: Any) -> None:
    vocabulary = tokenizer["model"]["vocab"]
    tokens = sorted(vocabulary, key=vocabulary.get)
    special = {token["content"] for token in tokenizer["added_tokens"]}
    kinds = gguf.TokenType
    writer.add_tokenizer_model("gpt2")
    writer.add_tokenizer_pre("smollm")
    writer.add_token_list(tokens)
    writer.add_token_types([kinds.CONTROL if t in special else kinds.NORMAL for t in tokens])
    writer.add_token_merges(tokenizer["model"]["merges"])
    writer.add_bos_token_id(config["bos_token_id"])
    writer.add_eos_token_id(config["eos_token_id"])
    writer.add_add_bos_token(False)


def add_tensors(writer: Any, config: Any, weights: dict[str, Any]) -> None:
    names = gguf.get_tensor_name_map(gguf.MODEL_ARCH.LLAMA, config["num_hidden_layers"])
    head_size = config["hidden_size"] // config["num_attention_heads"]
    for name, values in weights.items():
        if "q_proj" in name or "k_proj" in name:
            # RoPE rotates adjacent pairs in llama.cpp, but the halves of a head in Transformers.
            halves = values.reshape(-1, 2, head_size // 2, values.shape[1])
            values = halves.swapaxes(1, 2).reshape(values.shape)
        converted = values.astype("<f2" if values.ndim > 1 else "<f4")
        writer.add_tensor(names.get_name(name, try_suffixes=(".weight",)), converted)


def main(repository: str, output: str) -> None:
    config, tokenizer, chat = (
        json.loads(Path(hub.hf_hub_download(repository, f"{name}.json")).read_bytes())
        for name in ("config", "tokenizer", "tokenizer_config")
    )
    writer = gguf.GGUFWriter(output, "llama")
    writer.add_block_count(config["num_hidden_layers"])
    writer.add_context_length(config["max_position_embeddings"])
    writer.add_embedding_length(config["hidden_size"])
    writer.add_feed_forward_length(config["intermediate_size"])
    writer.add_head_count(config["num_attention_heads"])
    writer.add_head_count_kv(config["num_key_value_heads"])
    writer.add_layer_norm_rms_eps(config["rms_norm_eps"])
    writer.add_rope_freq_base(config["rope_theta"])
    writer.add_chat_template(chat["chat_template"])
    add_tokenizer(writer, config, tokenizer)
    weights = safetensors.load_file(hub.hf_hub_download(repository, "model.safetensors"))
    add_tensors(writer, config, weights)
    writer.write_header_to_file()
    writer.write_kv_data_to_file()
    writer.write_tensors_to_file()
    writer.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
