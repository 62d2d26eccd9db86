"""Chooses the layout of a thread's checkpoints. node/src/langgraph/layouts.ts does the same.

Layout 2 takes less CPU time, and release 0.5.0 reads it. But it stores each write whole, and shares only one range of a value.
So a thread whose records repeat its history moves to layout 3, and stays there.
A synced thread waits while it has a checkpoint of an older package, whose device would be locked out.
"""

from contextlib import suppress

from ._blocks import ANCHOR
from ._pieces import common_range
from ._records import Pruned, Records
from .errors import LockstepError

_COMPARED_BYTES_MIN = 4096
_WHOLE_BYTES_MIN = 16384
_RECENT_PIECES = 32
_RECENT_WRITES = 32
_SAMPLES = 8
_SAMPLE_BYTES = 64


def _has_half(earlier: bytes, data: bytes) -> bool:
    starts = [len(data) * (2 * n + 1) // (2 * _SAMPLES) for n in range(_SAMPLES)]
    return 2 * sum(data[start:start + _SAMPLE_BYTES] in earlier for start in starts) >= _SAMPLES


def repeats_base(base: bytes, data: bytes) -> bool:
    """Whether a piece stores much of its base again, as after an edit in the middle."""
    if len(base) < _COMPARED_BYTES_MIN:
        return False
    start, end, shift = common_range(base, data)
    left, added = base[:start] + base[end:], data[:start + shift] + data[end + shift:]
    return min(len(left), len(added)) >= _COMPARED_BYTES_MIN and _has_half(left, added)


def repeats_pieces(records: Records, thread: str, values: list[bytes]) -> bool:
    """Whether values that have no base repeat two recent ones that had none either, as in each run of a subgraph, a Send or a snapshot."""
    large = [data for data in values if len(data) >= _WHOLE_BYTES_MIN]
    if not large:
        return False
    whole = records.collection.find({"thread": thread, "kind": "piece", "position": 0}, ["key"], with_meta=True).to_list()
    recent, copies = sorted(whole, key=lambda piece: str(piece["_rev"]))[-_RECENT_PIECES:], 0
    for piece in records.get_many(thread, [one["key"] for one in recent]):
        with suppress(Pruned, LockstepError):
            earlier = records.unpack(thread, piece["payload"])[1]
            copies += len(earlier) >= _COMPARED_BYTES_MIN and any(_has_half(data, earlier) for data in large)
    return copies >= 2


def _repeats_writes(records: Records, thread: str, ns: str, data: bytes) -> bool:
    """Whether two recent writes each have half of the data."""
    # Each run of a subgraph has a new namespace, so only the outermost graph can keep to its own, which the index orders.
    query = {"thread": thread, "kind": "write", **({} if ns else {"ns": ""})}
    recent, copies = records.collection.find(query, ["payload"], sort={"position": -1}, limit=_RECENT_WRITES), 0
    for write in recent.to_list():
        with suppress(Pruned, LockstepError):
            copies += _has_half(records.unpack(thread, write["payload"])[1], data)
    return copies >= 2


def _has_older_writer(records: Records, thread: str) -> bool:
    query = {"thread": thread, "kind": "checkpoint", "reads": {"$exists": False}}
    return records.is_synced() and records.collection.find_one(query, ["_id"]) is not None


def layout_of(records: Records, thread: str, ns: str, write: bytes = b"", repeats: bool = False) -> int:
    if records.has(thread, ANCHOR):
        # The blocks may be left from a deleted thread, or from before a turn in layout 2. Only then is the whole thread searched.
        latest = records.collection.find_one({"thread": thread, "kind": "checkpoint", "ns": ""}, ["body.type"], sort={"position": -1})
        return 3 if (latest and latest.get("body")) or not _has_older_writer(records, thread) else 2
    repeats = repeats or (len(write) >= _COMPARED_BYTES_MIN and _repeats_writes(records, thread, ns, write))
    return 3 if repeats and not _has_older_writer(records, thread) else 2
