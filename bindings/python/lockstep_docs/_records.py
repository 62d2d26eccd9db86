"""The records of conversation threads, with payloads of any size. node/src/records.ts has the same layout.

A record has thread, kind, ns, position and key. Its _id follows from thread and key, so stores that sync agree on it.
"""

import hashlib
import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from ._connection import Document
from ._order import id_of
from .aio import AsyncStore
from .errors import LockstepError
from .store import Store

# A hub takes documents of up to 1 MiB, and a record has up to two payloads.
_CHUNK_BYTES = 256 << 10
_RECORDS_PER_COMMAND = 1000


def blocking(store: Store | AsyncStore) -> Store:
    if not isinstance(store, (Store, AsyncStore)):
        raise TypeError(f"expected lockstep_docs.Store(directory) or an AsyncStore, not {type(store).__name__}")
    return store._blocking if isinstance(store, AsyncStore) else store


def digest(*parts: Any) -> str:
    return hashlib.sha256(json.dumps(parts, ensure_ascii=False, separators=(",", ":")).encode()).hexdigest()[:32]


def incomplete(thread: str) -> LockstepError:
    return LockstepError({"code": "E_INCOMPLETE", "message": f"E_INCOMPLETE: records of the thread {thread!r} are missing",
                          "advice": "let the sync of both stores finish, or delete the thread"})


@contextmanager
def unless_read_only() -> Iterator[None]:
    """For writes that reads can do without."""
    try:
        yield
    except LockstepError as error:
        if error.code != "E_READ_ONLY":
            raise


def _by_ids(ids: list[str]) -> list[Document]:
    return [{"_id": {"$in": ids[start:start + _RECORDS_PER_COMMAND]}} for start in range(0, len(ids), _RECORDS_PER_COMMAND)]


class Pruned(Exception):
    """A record was deleted, and this store's history lacks its content."""


class ThreadDeleted(Exception):
    """A write builds on a checkpoint that was deleted with its thread."""


class Records:
    def __init__(self, store: Store, collection: str) -> None:
        self._store = store
        self._connection = store._connection
        self.collection = store[collection]
        with unless_read_only():
            self.collection.create_index(["thread", "kind", "ns", "position"])

    def get(self, thread: str, key: str) -> Document | None:
        return self.collection.get(digest(thread, key))

    def get_many(self, thread: str, keys: list[str]) -> list[Document]:
        return [record for query in _by_ids([digest(thread, key) for key in keys]) for record in self.collection.find(query)]

    def has_all(self, ids: list[str]) -> bool:
        return sum(map(self.collection.count_documents, _by_ids(ids))) == len(ids)

    def users(self, thread: str, field: str) -> list[Document]:
        """This field of the records that can refer to shared ones."""
        return self.collection.find({"thread": thread, "kind": {"$in": ["checkpoint", "write"]}}, [field]).to_list()

    def require(self, thread: str, key: str) -> Document:
        return self.get(thread, key) or self.recover(thread, key, [])

    def recover(self, thread: str, key: str, recovered: list[Document]) -> Document:
        """One store may have deleted the record while another wrote a checkpoint that uses it. Also adds it to `recovered`."""
        versions = self.collection.history(digest(thread, key))
        if not versions or not self._was_pruned(thread):
            raise incomplete(thread)
        if kept := [version["document"] for version in versions if "document" in version]:
            recovered.append({name: value for name, value in kept[-1].items() if name != "_id"})
            return recovered[-1]
        raise Pruned()

    def restore(self, thread: str, user: str, records: list[Document]) -> None:
        """Writes recovered records again, for the stores that have no history of them. `user` is the key of a record that needs them."""
        for record in records:
            found = self._connection.run({"get": self.collection.name, "id": digest(thread, user)})
            if not found.get("document"):
                return
            # Nothing comes back if the thread is being deleted. If the write fails, the next read tries again.
            read = {"collection": self.collection.name, "id": digest(thread, user), "rev": found["rev"]}
            with suppress(LockstepError):
                self._connection.run({"transaction": 1, "reads": [read], "commands": [self._upserts([], [record])], "durability": "async"})

    def _was_pruned(self, thread: str) -> bool:
        checkpoints = self.collection.find({"thread": thread, "kind": "checkpoint"}, ["id", "position", "parent"]).to_list()
        return bool({one["parent"] for one in checkpoints if one["parent"]} - {id_of(one) for one in checkpoints})

    def is_synced(self) -> bool:
        status = self._connection.run({"syncStatus": 1})
        return bool(status["checkpoint"] or status["queued"])

    def has_expiry(self) -> bool:
        return any(one["policy"].get("expire_after_ms") for one in self._store.list_collections(filter={"name": self.collection.name}))

    def has_unsynced(self) -> bool:
        return bool(self._connection.run({"syncStatus": 1})["queued"])

    def is_over_quota(self) -> bool:
        status = self._connection.run({"syncStatus": 1})
        return bool(status["queued"]) and status.get("lastFailure", {}).get("code") == "E_QUOTA"

    def was_deleted_with_thread(self, thread: str, checkpoint: str) -> bool:
        """The thread may have begun anew since. After a prune, it instead descends from a checkpoint that is older than the deletion."""
        versions = [] if self.has(thread, checkpoint) else self.collection.history(digest(thread, checkpoint))
        if not versions or "document" in versions[-1] or versions[-1]["op"] == "expire":  # it may have been written just now
            return False
        deleted = versions[-1]["rev"]
        left = self.collection.find({"thread": thread, "kind": "checkpoint", "ns": ""}, ["parent"], with_meta=True)
        oldest = min(left, key=lambda one: str(one["_rev"]), default=None)
        if oldest and oldest["_rev"] < deleted:
            return False
        parent, followed = oldest["parent"] if oldest else None, set()
        while parent and parent not in followed:
            followed.add(parent)
            puts = [one for one in self.collection.history(digest(thread, digest("checkpoint", "", parent))) if "document" in one]
            if not puts or puts[0]["rev"] < deleted:
                return False
            parent = puts[0]["document"]["parent"]
        return True

    def has(self, thread: str, key: str) -> bool:
        return self.collection.count_documents({"_id": digest(thread, key)}) > 0

    def _upserts(self, replacing: list[Document], if_absent: list[Document]) -> Document:
        pairs = [(one, one) for one in replacing] + [(one, {"$setOnInsert": one}) for one in if_absent]
        updates = [{"q": {"_id": digest(one["thread"], one["key"])}, "u": update, "upsert": True} for one, update in pairs]
        return {"update": self.collection.name, "updates": updates}

    def write(self, replacing: list[Document], if_absent: list[Document] | None = None, after: str | None = None) -> None:
        """Writes all or none. Raises ThreadDeleted if the checkpoint with the key `after` was deleted with the records' thread.

        If they came before that checkpoint, they may be written all the same.
        """
        if not (replacing or if_absent):
            return
        upserts, thread = self._upserts(replacing, if_absent or []), (replacing or if_absent or [])[0]["thread"]
        while after and (found := self.collection.find_one({"_id": digest(thread, after)}, ["_id"], with_meta=True)):
            read = {"collection": self.collection.name, "id": found["_id"], "rev": found["_rev"]}
            try:
                self._connection.run({"transaction": 1, "reads": [read], "commands": [upserts]})
                return
            except LockstepError as error:
                if error.code != "E_REV_MISMATCH":
                    raise
        if after and self.was_deleted_with_thread(thread, after):
            raise ThreadDeleted()
        self._connection.run({**upserts, "atomic": True})
        if after and self.was_deleted_with_thread(thread, after):  # it was written and deleted meanwhile
            raise ThreadDeleted()

    def delete(self, ids: list[str]) -> None:
        for query in _by_ids(ids):
            self.collection.delete_many(query)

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
