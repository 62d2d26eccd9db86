"""Turns values into extents of blocks, and adds blocks only for chunks that are new. node/src/packing.ts does the same."""

import secrets
import threading
from collections import Counter
from dataclasses import dataclass

from ._chunking import EXTENT, split_extents, split_value
from ._connection import Document

_BLOCK_BYTES = 0xFFFF
_ROOT_EXTENTS = 12
_WASTED_BYTES = 512


@dataclass(eq=False)
class Block:
    key: bytes
    data: bytearray
    sizes: list[int]  # of its chunks
    id: str = ""  # of its record
    witness: str = ""  # the id of a record whose existence shows that the block has not been deleted


Extent = tuple[Block, int, int]


class Pool:
    """The stored blocks of one thread that this process knows."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.clear()

    def clear(self) -> None:
        self.blocks: dict[bytes, Block] = {}
        self.successors: dict[bytes, bytes] = {}
        self.size = 0
        self.needed = 0  # the most bytes that one call has used
        self.has_recent = False  # whether it has the blocks of the thread's last steps
        self._places: dict[bytes, Extent] = {}
        self._unindexed: list[Block] = []

    def add(self, block: Block) -> None:
        if block.key not in self.blocks:
            self.blocks[block.key] = block
            self.size += len(block.data)
            self._unindexed.append(block)

    def places(self) -> dict[bytes, Extent]:
        """Where each chunk is. Of two copies, every process takes that in the smaller block."""
        for block in sorted(self._unindexed, key=lambda one: (len(one.data), one.key)):
            data, start = bytes(block.data), 0
            for size in block.sizes:
                self._places.setdefault(data[start:start + size], (block, start, start + size))
                start += size
        self._unindexed = []
        return self._places


class Packer:
    """Packs the values of one write. The pool learns of the new blocks only when they are stored."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._known = pool.places()
        self._added: dict[bytes, Extent] = {}
        self._open: dict[str, Block] = {}  # by purpose, so that a block's chunks tend to fall out of use together
        self.new: list[Block] = []
        self.used: set[Block] = set()

    def _append(self, purpose: str, chunk: bytes) -> Extent:
        block = self._open.get(purpose)
        if not block or len(block.data) + len(chunk) > _BLOCK_BYTES:
            block = self._open[purpose] = Block(secrets.token_bytes(12), bytearray(), [])
            self.new.append(block)
        block.data += chunk
        block.sizes.append(len(chunk))
        self._added[chunk] = block, len(block.data) - len(chunk), len(block.data)
        return self._added[chunk]

    def _place(self, purpose: str, chunks: list[bytes]) -> list[Extent]:
        places = [self._added.get(chunk) or self._known.get(chunk) or self._append(purpose, chunk) for chunk in chunks]
        extents = []
        block, start, end = places[0]
        for place in places[1:]:
            if place[0] is block and place[1] == end:
                end = place[2]
            else:
                extents.append((block, start, end))
                block, start, end = place
        return [*extents, (block, start, end)]

    def _place_value(self, data: bytes) -> list[Extent]:
        """Copies the chunks out of blocks of which little is used. Reads then skip the rest, and pruning frees it."""
        self._open.pop("value", None)
        chunks = split_value(data, self._pool.successors)
        extents = self._place("value", chunks)
        used: Counter[Block] = Counter()
        for block, start, end in set(extents):
            used[block] += end - start
        sparse = {block for block, size in used.items() if 3 * size + _WASTED_BYTES < len(block.data) <= 2 * len(data)}
        if not sparse:
            return extents
        for chunk in chunks:
            if chunk not in self._added and self._known[chunk][0] in sparse:
                self._append("copies", chunk)
        return self._place("value", chunks)

    def pack(self, data: bytes) -> Document:
        """A long list of extents is packed like a value, `height` times."""
        extents, height = self._place_value(data), 0
        while True:
            self.used.update(block for block, _, _ in extents)
            listed = b"".join([EXTENT.pack(block.key, start, end) for block, start, end in extents])
            if len(extents) <= _ROOT_EXTENTS:
                return {"extents": listed, "height": height}
            extents, height = self._place("extents", split_extents(listed)), height + 1

    def commit(self) -> None:
        self._known.update(self._added)
        for block in self.new:
            self._pool.add(block)
        self._pool.needed = max(self._pool.needed, sum(len(block.data) for block in self.used))
