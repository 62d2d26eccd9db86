"""Stores the values of layout 3 in blocks that a whole thread shares. node/src/blocks.ts does the same, and docs/formats.md has the layout.

An entry stands for a value. It has the value's type, and either its data or the extents of blocks that make it up.
"""

import os
import struct
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from ._chunking import EXTENT
from ._connection import Document
from ._packing import Block, Packer, Pool
from ._records import Pruned, Records, digest
from .errors import LockstepError

# Release 0.5.0 takes all blocks for the chunks of this piece. So it keeps and copies them while any checkpoint names the piece.
ANCHOR = "blocks"
ANCHOR_CHANNELS = [{"name": "", "piece": ANCHOR}]

_CACHE_BYTES = 16 << 20
_CACHE_THREADS = 256
_SEARCH_BYTES = 2048  # a write that adds more looks for them in the thread's last steps
_RECENT_RECORDS = 24
_BLOCKS_PER_COMMAND = 128
_HEIGHT_MAX = 20  # each height has at most a third of the extents below it
_VALUE_BYTES_MAX = 1 << 32


def _damaged(thread: str) -> LockstepError:
    return LockstepError({"code": "E_INCOMPLETE", "message": f"E_INCOMPLETE: a record of the thread {thread!r} is damaged",
                          "advice": "continue from an earlier checkpoint, or delete the thread"})


def _extents_of(thread: str, listed: bytes | bytearray) -> list[tuple[bytes, int, int]]:
    extents = [] if len(listed) % EXTENT.size else [(block, start, end) for block, start, end in EXTENT.iter_unpack(listed)]
    if not 0 < sum(end - start for _, start, end in extents) <= _VALUE_BYTES_MAX:
        raise _damaged(thread)
    return extents


def _height_of(thread: str, entry: Document) -> int:
    if entry["height"] not in range(_HEIGHT_MAX + 1):
        raise _damaged(thread)
    return int(entry["height"])


def _slice(thread: str, block: Block, start: int, end: int) -> bytearray:
    if not start < end <= len(block.data):
        raise _damaged(thread)
    return block.data[start:end]


def entries_of(records: Iterable[Document]) -> list[Document]:
    return [entry for record in records for entry in record.get("entries") or () if "extents" in entry]


def _block_of(record: Document) -> Block:
    id = record.get("_id") or digest(record["thread"], record["key"])
    sizes = struct.unpack_from(f"<{len(record['sizes']) // 2}H", record["sizes"])
    if sum(sizes) != len(record["data"]):
        sizes = ()  # so that no new value builds on a damaged block
    return Block(bytes.fromhex(record["key"]), bytearray(record["data"]), list(sizes), id, id)


def _record_of(thread: str, block: Block) -> Document:
    return {"thread": thread, "kind": "chunk", "ns": ANCHOR, "key": block.key.hex(), "owner": ANCHOR, "data": bytes(block.data),
            "sizes": struct.pack(f"<{len(block.sizes)}H", *block.sizes)}


class Blocks:
    def __init__(self, records: Records) -> None:
        self._records = records
        self._collection = records.collection
        # By process, because a forked child may inherit a held lock, and by thread. The least recently used comes first.
        self._pools: dict[tuple[int, str], Pool] = {}

    @contextmanager
    def _pool(self, thread: str) -> Iterator[Pool]:
        key = os.getpid(), thread
        pool = self._pools.setdefault(key, self._pools.pop(key, Pool()))
        with pool.lock:
            if pool.size > _CACHE_BYTES + 2 * pool.needed:
                pool.clear()
            yield pool
        size = 0
        for count, (key, other) in enumerate(reversed(self._pools.copy().items())):
            size += other.size
            if other is not pool and (size > _CACHE_BYTES or count >= _CACHE_THREADS):
                self._pools.pop(key, None)

    def forget(self, thread: str) -> None:
        self._pools.pop((os.getpid(), thread), None)

    def _fetch(self, thread: str, pool: Pool, keys: set[bytes]) -> list[bytes]:
        """Adds these blocks to the pool, and returns those that the store lacks."""
        wanted = [key for key in keys if key not in pool.blocks]
        for record in self._records.get_many(thread, [key.hex() for key in wanted]):
            pool.add(_block_of(record))
        return [key for key in wanted if key not in pool.blocks]

    def read(self, record: Document, entry: Document) -> bytes:
        thread, data = record["thread"], bytes(entry["extents"])
        deleted: list[Document] = []
        is_synced = self._records.is_synced()
        with self._pool(thread) as pool:
            for _ in range(_height_of(thread, entry) + 1):
                extents = _extents_of(thread, data)
                keys = {key for key, _, _ in extents}
                # Sync may have deleted cached blocks. They must be restored while the history still has them.
                if is_synced and not self._records.has_all([pool.blocks[key].id for key in keys if key in pool.blocks]):
                    pool.clear()
                for key in self._fetch(thread, pool, keys):
                    pool.add(_block_of(self._records.recover(thread, key.hex(), deleted)))
                data = b"".join([_slice(thread, pool.blocks[key], start, end) for key, start, end in extents])
            pool.needed = max(pool.needed, len(data))
        if deleted:
            self._records.restore(thread, record["key"], [self._anchor(thread), *deleted])
        return data

    def _anchor(self, thread: str) -> Document:
        return {"thread": thread, "kind": "piece", "ns": ANCHOR, "position": 0, "key": ANCHOR, "base": None}

    def _pack(self, thread: str, pool: Pool, entries: list[Document]) -> Packer:
        while True:
            packer = Packer(pool)
            for entry in entries:
                entry.update(packer.pack(entry["data"]))
            if not pool.has_recent and sum(len(block.data) for block in packer.new) > _SEARCH_BYTES:
                pool.has_recent, size = True, pool.size
                self._fetch_recent(thread, pool)
                if pool.size > size:
                    continue
            if self._records.has_all(list({block.witness for block in packer.used if block.witness})):
                return packer
            pool.clear()

    def _fetch_recent(self, thread: str, pool: Pool) -> None:
        for kind in "checkpoint", "write":
            for record in self._collection.find({"thread": thread, "kind": kind, "entries.height": {"$gte": 0}}, ["entries"],
                                                sort={"position": -1}, limit=_RECENT_RECORDS).to_list():
                if pool.size < _CACHE_BYTES:
                    self._fetch(thread, pool, self._reach(thread, pool, entries_of([record]))[0])

    def write(self, thread: str, entries: list[Document], replacing: list[Document], if_absent: list[Document], shares: bool,
              after: str | None = None) -> None:
        """Moves the data of these entries into blocks, and then writes their records as Records.write does."""
        if not entries:
            return self._records.write(replacing, if_absent, after)
        with self._pool(thread) as pool:
            if not shares:
                pool.clear()
                pool.has_recent = True
            packer = self._pack(thread, pool, entries)
            for entry in entries:
                del entry["data"]
            blocks = [_record_of(thread, block) for block in packer.new]
            anchor = [self._anchor(thread)] if blocks else []
            while len(blocks) > _BLOCKS_PER_COMMAND:
                self._records.write(blocks[-_BLOCKS_PER_COMMAND:], anchor)
                del blocks[-_BLOCKS_PER_COMMAND:]
            self._records.write(blocks + replacing, anchor + if_absent, after)
            for block in packer.new:
                block.id = block.witness = digest(thread, block.key.hex())
            for witness in [digest(thread, record["key"]) for record in replacing if record["kind"] == "checkpoint"]:
                for block in packer.used:
                    block.witness = witness
            packer.commit()

    def _reach(self, thread: str, pool: Pool, entries: list[Document]) -> tuple[set[bytes], bool]:
        """The blocks that these entries use, and whether those are all: sync may not have delivered every list of extents yet."""
        try:
            return self._follow(thread, pool, entries)
        except LockstepError as error:
            # Any thread's run may finish this one's releases, and must not fail for its damage.
            if error.code != "E_INCOMPLETE":
                raise
            return set(), False

    def _follow(self, thread: str, pool: Pool, entries: list[Document]) -> tuple[set[bytes], bool]:
        keys: set[bytes] = set()
        lists: list[bytes | bytearray] = []
        is_complete = True
        for height in range(max((_height_of(thread, entry) for entry in entries), default=0), -1, -1):
            lists += [entry["extents"] for entry in entries if entry["height"] == height]
            extents = {extent for listed in lists for extent in _extents_of(thread, listed)}
            level = {key for key, _, _ in extents}
            keys |= level
            if height:
                recovered = {}
                for key in self._fetch(thread, pool, level):
                    try:
                        recovered[key] = _block_of(self._records.recover(thread, key.hex(), []))
                    except (Pruned, LockstepError):
                        is_complete = False
                lists = [_slice(thread, block, start, end) for key, start, end in extents
                         if (block := pool.blocks.get(key) or recovered.get(key))]
        return keys, is_complete

    def keys(self, thread: str) -> set[str]:
        return {one["key"] for one in self._collection.find({"thread": thread, "kind": "chunk", "ns": ANCHOR}, ["key"])}

    def used_by(self, thread: str, records: Iterable[Document]) -> tuple[set[str], bool]:
        keys, is_complete = self._reach(thread, Pool(), entries_of(records))
        return {key.hex() for key in keys}, is_complete

    def sort_out(self, thread: str, keys: set[str], waiting: set[str]) -> tuple[set[str], set[str]]:
        used, is_complete = self.used_by(thread, self._records.users(thread, "entries"))
        unused = keys - used - waiting
        return (unused, set()) if is_complete else (set(), unused)

    def delete(self, thread: str, keys: set[str]) -> None:
        self._records.delete([digest(thread, key) for key in keys])
