"""Deletes shared records late, because an offline store may be building on them. node/src/releases.ts does the same.

docs/decisions/0123-checkpoints-share-values.md explains the stages.
"""

import secrets
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from ._connection import Document
from ._records import Records

# The ns of a release says what it lists. Release 0.5.0 sees only those of pieces.
PIECES, BLOCKS = "", "blocks"

_KEYS_PER_RECORD = 1000
_RELEASES_PER_CALL = 100
# The stages of a release. It moves on only when this store has no unsynced change, so the hub has confirmed each stage.
_WRITTEN, _WAITING, _DUE = range(3)


class Shared(Protocol):
    def sort_out(self, thread: str, keys: set[str], waiting: set[str]) -> tuple[set[str], set[str]]:
        """Which of `keys` can be deleted, and which must be released again. The others are in use, or `waiting` in another release."""

    def delete(self, thread: str, keys: set[str]) -> None:
        """Deletes them at once."""


def _releases(ns: str) -> Document:
    return {"thread": None, "kind": "release", "ns": ns}


class Releases:
    def __init__(self, records: Records, grace_seconds: float, pieces: Shared, blocks: Shared) -> None:
        self._records = records
        self._collection = records.collection
        self._shared = {PIECES: pieces, BLOCKS: blocks}
        self.grace_seconds = grace_seconds

    def _write(self, ns: str, thread: str, keys: set[str], grace: float) -> None:
        listed = sorted(keys)
        for start in range(0, len(listed), _KEYS_PER_RECORD):
            self._records.write([{**_releases(ns), "position": 0, "key": secrets.token_hex(12), "of": thread, "stage": _WRITTEN,
                                  "grace": grace, "pieces": listed[start:start + _KEYS_PER_RECORD]}])

    def release(self, ns: str, thread: str, keys: set[str]) -> None:
        if self.grace_seconds and self._records.is_synced():
            self._write(ns, thread, keys, self.grace_seconds)
        elif keys:
            self._shared[ns].delete(thread, keys)

    def released(self, ns: str, thread: str) -> set[str]:
        return {key for release in self._collection.find({**_releases(ns), "of": thread}) for key in release["pieces"]}

    def collect(self) -> None:
        """Moves each release on whose time has come. Its position is that time."""
        now = time.time()
        due = [release for ns in self._shared
               for release in self._collection.find({**_releases(ns), "position": {"$lte": now}}, limit=_RELEASES_PER_CALL)]
        if not due or self._records.has_unsynced():
            return
        for ns, thread in {(release["ns"], release["of"]) for release in due if release["stage"] == _DUE}:
            self._finish(ns, thread)
        for release in due:
            if release["stage"] != _DUE:
                later = {"stage": release["stage"] + 1, "position": now + release["grace"] if release["stage"] == _WRITTEN else now}
                self._collection.update_one({"_id": release["_id"]}, {"$set": later}, bookkeeping=True)

    @contextmanager
    def deleting(self) -> Iterator[None]:
        """Surrounds a deletion. A user at the hub's quota deletes to make room, so that ends every grace."""
        needs_room = self._records.is_over_quota()
        self.collect()
        yield
        for ns in self._shared if needs_room else ():
            for thread in self._collection.distinct("of", _releases(ns)):
                self._finish(ns, thread, _WRITTEN)

    def _finish(self, ns: str, thread: str, from_stage: int = _DUE) -> None:
        releases = self._collection.find({**_releases(ns), "of": thread}).to_list()
        due = [release for release in releases if release["stage"] >= from_stage]
        waiting = {key for release in releases if release["stage"] < from_stage for key in release["pieces"]}
        unused, undecided = self._shared[ns].sort_out(thread, {key for release in due for key in release["pieces"]}, waiting)
        self._shared[ns].delete(thread, unused)
        self._write(ns, thread, undecided, max((release.get("grace", 0) for release in due), default=0))
        self._records.delete([release["_id"] for release in due])
