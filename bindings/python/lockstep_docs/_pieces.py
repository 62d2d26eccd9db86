"""Stores a value of layout 2 as its difference from an earlier value. node/src/pieces.ts has the same layout.

A piece is an immutable record with a random key. Its value is data[:split] + base[start:end] + data[split:], where base is the value of
another piece. The pieces that go back to the same whole value are a chain, and have its key as their ns.
"""

import secrets
import threading
from collections.abc import Iterable
from dataclasses import dataclass

from ._connection import Document
from ._records import Records

_PROBE_BYTES = 512  # long enough to include a message's id, because the rest of its envelope repeats
_SHARED_BYTES_MIN = 128
_PIECE_COST = 64  # in bytes: limits the length of a chain whose pieces are tiny
_CACHE_BYTES = 32 << 20


@dataclass(frozen=True)
class Value:
    key: str
    chain: str
    depth: int
    cost: int  # of reading the chain up to this piece
    count: int  # of the chain's pieces up to this depth, with those of other branches
    type: str
    data: bytes


def _grow(old: memoryview, new: bytes, at: int, shift: int) -> tuple[int, int]:
    """The widest range of `old` around `at` that `new` has `shift` bytes later. Bisects, so that C compares the bytes."""
    start, lowest = at, max(0, -shift)
    while lowest < start:
        middle = (lowest + start) // 2
        start, lowest = (middle, lowest) if new.startswith(old[middle:start], middle + shift) else (start, middle + 1)
    end, highest = at, min(len(old), len(new) - shift)
    while end < highest:
        middle = (end + highest + 1) // 2
        end, highest = (middle, highest) if new.startswith(old[end:middle], end + shift) else (end, middle - 1)
    return start, end


def common_range(old: bytes, new: bytes) -> tuple[int, int, int]:
    """Start, end and shift of a long range of `old` that is also in `new`. It need not be the longest."""
    best, size = (0, 0, 0), min(_PROBE_BYTES, len(old) // 4)
    for eighths in (4, 2, 6, 1, 7):
        at = (len(old) - size) * eighths // 8
        probe = old[at:at + size]
        for search, bounds in ((new.find, (at, len(new))), (new.rfind, (0, at + size))):
            if (found := search(probe, *bounds)) >= 0:
                start, end = _grow(memoryview(old), new, at, found - at)
                best = max(best, (start, end, found - at), key=lambda one: one[1] - one[0])
            if best[1] - best[0] > len(old) * 7 // 8:
                return best
    return best


def with_bases(keys: Iterable[str], bases: dict[str, str | None]) -> set[str]:
    """These pieces and all that they are built from."""
    found: set[str] = set()
    key: str | None
    for key in keys:
        while key and key not in found:
            found.add(key)
            key = bases.get(key)
    return found


def pieces_of(checkpoints: Iterable[Document]) -> list[str]:
    return [entry["piece"] for record in checkpoints for entry in record.get("channels", ()) if "piece" in entry]


class Pieces:
    def __init__(self, records: Records) -> None:
        self._records = records
        self._collection = records.collection
        self._cache: dict[str, Value] = {}  # the oldest first
        self._cached_bytes = 0
        self._lock = threading.Lock()

    def _remember(self, value: Value, replaced: str = "") -> Value:
        # Without waiting, because a forked child may inherit a held lock.
        if self._lock.acquire(blocking=False):
            try:
                for key in value.key, replaced:
                    self._forget(key)
                while self._cache and self._cached_bytes + len(value.data) > _CACHE_BYTES:
                    self._forget(next(iter(self._cache)))
                self._cache[value.key] = value
                self._cached_bytes += len(value.data)
            finally:
                self._lock.release()
        return value

    def _forget(self, key: str) -> None:
        if value := self._cache.pop(key, None):
            self._cached_bytes -= len(value.data)

    def cached(self, thread: str, checkpoint: str, entry: Document) -> Value:
        return self._cache.get(entry["piece"]) or self.read(thread, checkpoint, entry)

    def read(self, thread: str, checkpoint: str, entry: Document) -> Value:
        query = {"thread": thread, "kind": "piece", "ns": entry["chain"], "position": {"$lte": entry["depth"]}}
        # Sync may have deleted pieces of a cached value. They must be restored while the history still has them.
        value = self._cache.get(entry["piece"])
        if value and (not self._records.is_synced() or self._collection.count_documents(query) == value.count):
            return value
        chain = {piece["key"]: piece for piece in self._collection.find(query, {"_id": 0, "key": 1, "edit": 1, "base": 1, "payload": 1})}
        deleted: list[Document] = []
        before: list[bytes] = []
        after: list[bytes] = []
        key, low, high, cost, type = entry["piece"], 0, entry["size"], 0, None
        while key:
            if not (piece := chain.get(key)):
                piece = self._records.recover(thread, key, deleted)
            payload = piece["payload"]
            data = payload["data"] if "data" in payload else b"".join(self._chunk(thread, one, deleted) for one in payload["chunks"])
            # Only the range from low to high of this piece's value is part of the result.
            split, start, end = piece["edit"]
            copied = end - start
            before.append(data[low:min(high, split)])
            after.append(data[max(low - copied, split):max(high - copied, split)])
            low, high = start + min(max(low - split, 0), copied), start + min(max(high - split, 0), copied)
            key, cost, type = piece["base"], cost + len(data) + _PIECE_COST, type or payload["type"]
        if deleted:
            self._records.restore(thread, checkpoint, deleted)
        count = -1 if deleted else len(chain)  # the next read checks that they were restored
        return self._remember(Value(entry["piece"], entry["chain"], entry["depth"], cost, count, str(type), b"".join(before + after[::-1])))

    def _chunk(self, thread: str, key: str, deleted: list[Document]) -> bytes:
        return bytes((self._records.get(thread, key) or self._records.recover(thread, key, deleted))["data"])

    def make(self, thread: str, typed: tuple[str, bytes], base: Value | None, records: list[Document]) -> Document:
        """Adds the value's piece to `records`, unless it equals `base`. Returns the fields that `read` needs."""
        type, data = typed
        value = base
        if not value or (value.type, value.data) != (type, data):
            key = secrets.token_hex(12)
            start, end, shift = common_range(base.data, data) if base else (0, 0, 0)
            rest = data[:start + shift] + data[end + shift:]
            # A list that only grows never reaches the limit. Other values start a new chain, and the old one can be pruned.
            if base and end - start >= _SHARED_BYTES_MIN and (cost := base.cost + len(rest) + _PIECE_COST) <= 2 * len(data):
                value, edit = Value(key, base.chain, base.depth + 1, cost, base.count + 1, type, data), [start + shift, start, end]
            else:
                value, edit, rest = Value(key, key, 0, len(data) + _PIECE_COST, 1, type, data), [0, 0, 0], data
            records.append({"thread": thread, "kind": "piece", "ns": value.chain, "position": value.depth, "key": key, "edit": edit,
                            "base": base.key if base and value.depth else None, "payload": self._records.pack(thread, key, (type, rest))})
            self._remember(value, base.key if base else "")
        return {"piece": value.key, "chain": value.chain, "depth": value.depth, "size": len(data)}

    def bases(self, thread: str) -> dict[str, str | None]:
        return {piece["key"]: piece["base"] for piece in self._collection.find({"thread": thread, "kind": "piece"}, ["key", "base"])}

    def delete(self, thread: str, keys: set[str]) -> None:
        records = self._collection.find({"thread": thread, "kind": {"$in": ["piece", "chunk"]}}, ["key", "owner"]).to_list()
        records.sort(key=lambda one: "owner" in one)
        self._records.delete([one["_id"] for one in records if one.get("owner", one["key"]) in keys])

    def sort_out(self, thread: str, keys: set[str], waiting: set[str]) -> tuple[set[str], set[str]]:
        """Pieces that a checkpoint has come to use stay. Those that only other pieces still need are released again."""
        bases = self.bases(thread)
        used = with_bases(pieces_of(self._records.users(thread, "channels")), bases)
        kept = with_bases(waiting | (bases.keys() - keys), bases)
        return keys - used - kept, (keys & kept) - used - waiting
