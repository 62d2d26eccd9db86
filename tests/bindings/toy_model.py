"""A static embedding model in WordLlama's format that knows only that a vet has a job."""

import json
import struct
from pathlib import Path

MERGES = ["o b", "j o", "j ob", "v e", ["ve", "t"]]  # "job" needs the ranks: "jo" and "b" do not merge
ROWS = {"job": (0, 3, 0), "vet": (0, 3, -4), "<s>": (0, 0, 1), "<0xC3>": (2 ** -24, 0, 0), "a": (1, 0, 0)}


def write_model(directory, dtype="F16"):
    tokens = [f"<0x{byte:02X}>" for byte in range(256)] + [*"▁ajobvet", "ob", "jo", "job", "ve", "vet", "<s>"]
    marks = [{"type": "Prepend", "prepend": "▁"}, {"type": "Replace", "pattern": {"String": " "}, "content": "▁"}]
    model = {"type": "BPE", "byte_fallback": True, "merges": MERGES, "vocab": {token: row for row, token in enumerate(tokens)}}
    tokenizer = {"added_tokens": [{"content": "<s>"}], "normalizer": {"type": "Sequence", "normalizers": marks}, "model": model}
    numbers = b"".join(struct.pack("<3e" if dtype == "F16" else "<3f", *ROWS.get(token, (0, 0, 0))) for token in tokens)
    header = json.dumps({"weight": {"dtype": dtype, "shape": [len(tokens), 3], "data_offsets": [0, len(numbers)]}}).encode()
    Path(directory, "weights").mkdir(parents=True)
    Path(directory, "weights/toy.safetensors").write_bytes(struct.pack("<Q", len(header)) + header + numbers)
    Path(directory, "tokenizer.json").write_text(json.dumps(tokenizer))
    return Path(directory)
