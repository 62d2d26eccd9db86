"""Content-defined chunking: equal runs of bytes give equal chunks, wherever they are in a value. Readers do not depend on the cuts."""

import hashlib
import re
import struct
import zlib

EXTENT = struct.Struct("<12sHH")  # a block's key, and a start and an end in it

_BYTES_MIN, _BYTES_MAX = 64, 1024
_EXTENTS_MIN, _EXTENTS_MAX = 3, 32
_WINDOW, _STEP = 16, 192
_SCRAMBLE = bytes(sorted(range(256), key=lambda byte: hashlib.sha256(bytes([byte])).digest()))
_MULTIPLIER = 0x9E3779B97F4A7C15F39CC0605CEDC835
_CUT = re.compile(b"[\x01\x02]")


def _end_of_chunk(data: bytes, start: int) -> int:
    for at in range(start + _BYTES_MIN, min(start + _BYTES_MAX, len(data)), _STEP):
        # Each byte of the product depends on the window before it, so one multiplication is a rolling hash at the speed of C.
        part = data[at - _WINDOW:at + _STEP].translate(_SCRAMBLE)
        hashes = (int.from_bytes(part, "little") * _MULTIPLIER).to_bytes(len(part) + _WINDOW, "little")
        if cut := _CUT.search(hashes, _WINDOW, len(part)):
            return at - _WINDOW + cut.end()
    return start + _BYTES_MAX


def split_value(data: bytes, successors: dict[bytes, bytes]) -> list[bytes]:
    """`successors` remembers which chunk followed which. That saves hashing what has not changed."""
    chunks, previous, at, size = [], b"", 0, len(data)
    while at < size:
        chunk = successors.get(previous)
        if not chunk or not data.startswith(chunk, at):
            chunk = data[at:_end_of_chunk(data, at)]
            if at + len(chunk) < size:  # the last cut does not follow from the content
                successors[previous] = chunk
        chunks.append(chunk)
        previous = chunk
        at += len(chunk)
    return chunks


def split_extents(data: bytes) -> list[bytes]:
    """Cuts only between extents."""
    chunks, start = [], 0
    for end in range(EXTENT.size, len(data), EXTENT.size):
        count = (end - start) // EXTENT.size
        if count == _EXTENTS_MAX or (count >= _EXTENTS_MIN and zlib.crc32(data[end - 2 * EXTENT.size:end]) % 8 == 0):
            chunks.append(data[start:end])
            start = end
    return [*chunks, data[start:]]
