"""The records of conversation threads, with payloads of any size. node/src/records.ts has the same layout.

A record has thread, kind, ns, position and key. Its _id follows from thread and key, so stores that sync agree on it.
"""

import hashlib
import json
from typing import Any

from ._connection import Document
from .aio import AsyncStore
from .errors import LockstepError
from .store import Store

# A hub takes documents of up to 1 MiB, and a record has up to two payloads.
_CHUNK_BYTES = 256 << 10


def blocking(store: Store | AsyncStore) -> Store:
    if not isinstance(store, (Store, AsyncStore)):
        raise TypeError(f"expected lockstep_docs.Store(directory) or an AsyncStore, not {type(store).__name__}")
    return store._blocking if isinstance(store, AsyncStore) else store


def digest(*parts: Any) -> str:
    return hashlib.sha256(json.dumps(parts, ensure_ascii=False, separators=(",", ":")).encode()).hexdigest()[:32]


def incomplete(thread: str) -> LockstepError:
    return LockstepError({"code": "E_INCOMPLETE", "message": f"E_INCOMPLETE: records of the thread {thread!r} are missing",
                          "advice": "let the sync of both stores finish, or delete the thread"})


class Pruned(Exception):
    """A record was deleted, and this store's history lacks its content."""


class Records:
    def __init__(self, store: Store, collection: str) -> None:
        self._connection = store._connection
        self.collection = store[collection]
        self.collection.create_index(["thread", "kind", "ns", "position"])

    def get(self, thread: str, key: str) -> Document | None:
        return self.collection.get(digest(thread, key))

    def require(self, thread: str, key: str) -> Document:
        if record := self.get(thread, key):
            return record
        # One store may have pruned the record while another wrote a checkpoint that uses it.
        versions = self.collection.history(digest(thread, key))
        if not versions or not self._was_pruned(thread):
            raise incomplete(thread)
        if kept := [version["document"] for version in versions if "document" in version]:
            return dict(kept[-1])
        raise Pruned()

    def _was_pruned(self, thread: str) -> bool:
        checkpoints = self.collection.find({"thread": thread, "kind": "checkpoint"}, ["position", "parent"]).to_list()
        return bool({one["parent"] for one in checkpoints if one["parent"]} - {one["position"] for one in checkpoints})

    def is_synced(self) -> bool:
        status = self._connection.run({"syncStatus": 1})
        return bool(status["checkpoint"] or status["queued"])

    def has(self, thread: str, key: str) -> bool:
        return self.collection.count_documents({"_id": digest(thread, key)}) > 0

    def write(self, replacing: list[Document], if_absent: list[Document] | None = None) -> None:
        """Writes all or none."""
        updates = [{"q": {"_id": digest(record["thread"], record["key"])}, "u": {operator: record}, "upsert": True}
                   for operator, records in (("$set", replacing), ("$setOnInsert", if_absent or [])) for record in records]
        if updates:
            self._connection.run({"update": self.collection.name, "updates": updates, "atomic": True})

    def pack(self, thread: str, owner: str, typed: tuple[str, bytes]) -> Document:
        """The payload for the record with the key `owner`. The chunks of a large one are written at once."""
        type, data = typed
        if len(data) <= _CHUNK_BYTES:
            return {"type": type, "data": data}
        keys = []
        for start in range(0, len(data), _CHUNK_BYTES):
            chunk = data[start:start + _CHUNK_BYTES]
            keys.append(digest(owner, hashlib.sha256(chunk).hexdigest()))
            self.write([{"thread": thread, "kind": "chunk", "key": keys[-1], "owner": owner, "data": chunk}])
        return {"type": type, "chunks": keys}

    def unpack(self, thread: str, payload: Document) -> tuple[str, bytes]:
        if "data" in payload:
            return payload["type"], payload["data"]
        return payload["type"], b"".join(self.require(thread, key)["data"] for key in payload["chunks"])
