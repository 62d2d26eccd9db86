"""LangGraph's checkpointer. A checkpoint contains its small values, and refers to pieces (_pieces.py) for the others.

Layout 1, which packages before 0.5.0 read and write, has a record of the kind "value" for each version of a channel instead.
"""

import secrets
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from typing import Any, List

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (WRITES_IDX_MAP, BaseCheckpointSaver, ChannelVersions, Checkpoint, CheckpointMetadata,
                                       CheckpointTuple, get_checkpoint_metadata)
from langgraph.checkpoint.serde.base import SerializerProtocol

from .._connection import Document
from .._forks import forks_among, writer_of
from .._pieces import Pieces, pieces_of, with_bases
from .._records import Pruned, Records, blocking, digest, incomplete
from .._reembedding import warn
from ..aio import AsyncStore
from ..aio._threads import in_thread
from ..errors import LockstepError
from ..store import Store

_THREADS_MAX = 100_000
_MAINTENANCE_SECONDS = 1
_INLINE_VALUE_BYTES = 256
_INLINE_TOTAL_BYTES = 64 << 10
# An older package fails with this text. It would otherwise read a checkpoint without values.
_FOR_OLDER_PACKAGES = {"type": "layout 2; upgrade lockstep-docs", "data": b""}


def _place(config: RunnableConfig) -> tuple[str, str, str | None]:
    """The thread, the namespace and the checkpoint."""
    given = config.get("configurable") or {}
    if given.get("thread_id") is None:
        raise ValueError('the config has no thread; pass {"configurable": {"thread_id": ...}}')
    return str(given["thread_id"]), given.get("checkpoint_ns") or "", given.get("checkpoint_id")


def _config(thread: str, ns: str, id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": thread, "checkpoint_ns": ns, "checkpoint_id": id}}


class LockstepSaver(BaseCheckpointSaver[str]):
    """Keeps the checkpoints of blocking and async graphs in one collection. The caller closes the store.

    In a synced store, `offline_grace` is how long the values of deleted checkpoints stay for stores that have not seen the deletion.
    With layout=1, packages before 0.5.0 can read what is written, and each checkpoint stores its changed channels whole.
    """

    def __init__(self, store: Store | AsyncStore, collection: str = "checkpoints", *, serde: SerializerProtocol | None = None,
                 offline_grace: timedelta = timedelta(days=30), layout: int = 2) -> None:
        super().__init__(serde=serde)
        if layout not in (1, 2):
            raise ValueError(f"layout must be 1 or 2, not {layout!r}")
        if not isinstance(offline_grace, timedelta) or offline_grace < timedelta(0):
            raise ValueError(f"offline_grace must be a timedelta that is not negative, not {offline_grace!r}")
        self._layout = layout
        self._records = Records(blocking(store), collection)
        self._collection = self._records.collection
        self._pieces = Pieces(self._records, offline_grace.total_seconds())
        self._maintain_at = 0.0
        self._has_expiry = self._records.has_expiry()
        self._runs: dict[tuple[str, str], str] = {}  # by thread and namespace: a part of the keys of the current run's values
        self._latest: dict[str, str | None] = {}  # by thread: the checkpoint that was last read as the latest
        self._counts: dict[str, int] = {}  # by thread: the checkpoints that were searched for forks or written here
        self._dropped: set[tuple[str, str]] = set()  # thread and key of the checkpoints that were put after its deletion

    def _is_gone(self, thread: str, ns: str, id: str | None) -> bool:
        """Whether a run that builds on this checkpoint would bring a deleted thread back."""
        key = digest("checkpoint", ns, id)
        return bool(id) and ((thread, key) in self._dropped or self._records.was_deleted_with_thread(thread, key))

    def _drop(self, thread: str, ns: str, id: str) -> None:
        if len(self._dropped) >= _THREADS_MAX:
            self._dropped.clear()
        self._dropped.add((thread, digest("checkpoint", ns, id)))
        # A step's writes can arrive before its checkpoint.
        self._collection.delete_many({"thread": thread, "kind": "write", "ns": ns, "position": id})
        warn(f"the thread {thread!r} was deleted during this run, so the run is not saved")

    def _begin_run(self, thread: str, ns: str) -> None:
        """In layout 1 each run of a synced store keeps its own values, because another store may be deleting the earlier ones."""
        if len(self._runs) >= _THREADS_MAX:
            self._runs.clear()
        if self._layout == 1 and self._records.is_synced():
            self._runs[thread, ns] = secrets.token_hex(8)

    def _dump(self, thread: str, key: str, value: Any) -> Document:
        return self._records.pack(thread, key, self.serde.dumps_typed(value))

    def _load(self, record: Document, field: str = "payload") -> Any:
        return self.serde.loads_typed(self._records.unpack(record["thread"], record[field]))

    def get_next_version(self, current: str | int | float | None, channel: None = None) -> str:
        """The random part keeps the values of two branches of a thread apart, also if two stores wrote them."""
        return f"{int(str(current or 0).partition('.')[0]) + 1:032}.{secrets.randbits(63):019}"

    def _whole_values(self, thread: str, ns: str, checkpoint: Checkpoint, new_versions: ChannelVersions,
                      records: List[Document]) -> List[str]:
        keys, run = [], self._runs.get((thread, ns), "")
        for channel, value in checkpoint["channel_values"].items():
            key = digest("value" + run, ns, channel, checkpoint["channel_versions"].get(channel, checkpoint["id"]))
            keys.append(key)
            if channel in new_versions or not self._records.has(thread, key):
                records.append({"thread": thread, "kind": "value", "key": key, "channel": channel,
                                "payload": self._dump(thread, key, value)})
        return keys

    def _channels(self, thread: str, parent: str, checkpoint: Checkpoint, new_versions: ChannelVersions,
                  records: List[Document]) -> List[Document]:
        """An entry for each channel. `parent` is the key of the checkpoint whose entries and pieces they build on."""
        # An older piece would expire before this checkpoint does.
        record = None if self._has_expiry else self._records.get(thread, parent)
        earlier = {entry["name"]: entry for entry in (record or {}).get("channels", ())}
        entries = []
        for name, value in checkpoint["channel_values"].items():
            entry, version = earlier.get(name, {}), digest(checkpoint["channel_versions"].get(name, checkpoint["id"]))[:16]
            if name in new_versions or entry.get("version") != version:
                type, data = self.serde.dumps_typed(value)
                if len(data) <= min(_INLINE_VALUE_BYTES, _INLINE_TOTAL_BYTES // len(checkpoint["channel_values"])):
                    entry = {"type": type, "data": data}
                else:
                    base = None
                    with suppress(Pruned, LockstepError):  # the value is then stored whole
                        base = self._pieces.cached(thread, parent, entry) if "piece" in entry else None
                    entry = self._pieces.make(thread, (type, bytes(data)), base, records)
            entries.append({**entry, "name": name, "version": version})
        return entries

    def put(self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
            new_versions: ChannelVersions) -> RunnableConfig:
        thread, ns, parent = _place(config)
        key, metadata = digest("checkpoint", ns, checkpoint["id"]), get_checkpoint_metadata(config, metadata)
        # The first checkpoint of a subgraph builds on that of the outermost graph.
        if self._is_gone(thread, ns, parent) if parent else self._is_gone(thread, "", (metadata.get("parents") or {}).get("")):
            self._drop(thread, ns, checkpoint["id"])
            return _config(thread, ns, checkpoint["id"])
        if time.monotonic() >= self._maintain_at:
            self._maintain_at = time.monotonic() + _MAINTENANCE_SECONDS
            self._has_expiry = self._records.has_expiry()
            self._pieces.collect()
        records: List[Document] = []
        state = self._dump(thread, key, {**checkpoint, "channel_values": {}})
        content: Document
        if self._layout == 1:
            content = {"values": self._whole_values(thread, ns, checkpoint, new_versions, records), "payload": state}
        else:
            content = {"values": [], "payload": _FOR_OLDER_PACKAGES, "state": state,
                       "channels": self._channels(thread, digest("checkpoint", ns, parent), checkpoint, new_versions, records)}
        if not ns and self._latest.pop(thread, "") == parent:
            content["afterLatest"] = True
        records.append({"thread": thread, "kind": "checkpoint", "ns": ns, "position": checkpoint["id"], "key": key, "parent": parent,
                        "run": str(metadata["run_id"]) if metadata.get("run_id") else None,
                        "metadata": self._dump(thread, key, metadata), **content})
        self._records.write(records)
        if not ns and (count := self._counts.get(thread)) is not None:
            self._counts[thread] = count + 1
        return _config(thread, ns, checkpoint["id"])

    def put_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        thread, ns, id = _place(config)
        if not id:
            raise ValueError("the config has no checkpoint_id; pass the config that put returned")
        if self._is_gone(thread, ns, id):
            return
        indexed = {WRITES_IDX_MAP.get(write[0], index): write for index, write in enumerate(writes)}
        records: List[Document] = []
        for index, (channel, value) in indexed.items():
            key = digest("write", ns, id, task_id, index)
            records.append({"thread": thread, "kind": "write", "ns": ns, "position": id, "key": key, "task": task_id, "path": task_path,
                            "index": index, "count": len(indexed), "channel": channel, "payload": self._dump(thread, key, value)})
        # Errors and interrupts have negative indexes and replace earlier ones. Of a task's results, the first stay.
        self._records.write([one for one in records if one["index"] < 0], [one for one in records if one["index"] >= 0])

    def _channel_value(self, record: Document, entry: Document) -> Any:
        if "piece" not in entry:
            return self.serde.loads_typed((entry["type"], entry["data"]))
        value = self._pieces.read(record["thread"], record["key"], entry)
        return self.serde.loads_typed((value.type, value.data))

    def _tuple(self, record: Document) -> CheckpointTuple:
        thread, ns, id = record["thread"], record["ns"], record["position"]
        values = [self._records.require(thread, key) for key in record["values"]]
        writes = sorted(self._collection.find({"thread": thread, "kind": "write", "ns": ns, "position": id}),
                        key=lambda write: (write["path"], write["task"], write["index"]))
        counts = Counter(write["task"] for write in writes)
        if any(counts[write["task"]] < write["count"] for write in writes):
            raise incomplete(thread)
        checkpoint = self._load(record, "state" if record.get("state") else "payload")
        checkpoint["channel_values"] = {**{value["channel"]: self._load(value) for value in values},
                                        **{entry["name"]: self._channel_value(record, entry) for entry in record.get("channels", ())}}
        return CheckpointTuple(_config(thread, ns, id), checkpoint, self._load(record, "metadata"),
                               _config(thread, ns, record["parent"]) if record["parent"] else None,
                               [(write["task"], write["channel"], self._load(write)) for write in writes])

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        thread, ns, id = _place(config)
        self._begin_run(thread, ns)  # every run begins with this call
        if id:
            record = self._records.get(thread, digest("checkpoint", ns, id))
        else:
            record = self._collection.find_one({"thread": thread, "kind": "checkpoint", "ns": ns}, sort={"position": -1})
            if record and not ns:
                self._warn_of_forks(thread)
        if not ns:
            if len(self._latest) >= _THREADS_MAX:
                self._latest.clear()
            self._latest[thread] = "" if id else record["position"] if record else None
        try:
            return self._tuple(record) if record else None
        except Pruned:
            return None if id else next(self.list(_config(thread, ns, "")), None)

    def _outline(self, thread: str, ns: str) -> List[Document]:
        return self._collection.find({"thread": thread, "kind": "checkpoint", "ns": ns},
                                     ["key", "position", "parent", "writer", "afterLatest", "dismissed"],
                                     sort={"position": -1}, with_meta=True).to_list()

    def _warn_of_forks(self, thread: str) -> None:
        """Searches only if checkpoints have come or gone that this saver did not write."""
        if not self._records.is_synced():
            return
        count = self._collection.count_documents({"thread": thread, "kind": "checkpoint", "ns": ""})
        if count == self._counts.get(thread):
            return
        if len(self._counts) >= _THREADS_MAX:
            self._counts.clear()
        self._counts[thread] = count
        if ids := [fork["position"] for fork in forks_among(self._outline(thread, ""))]:
            warn(f"the thread {thread!r} has forked: its current state lacks the turns up to the checkpoint {', '.join(ids)}; "
                 "see LockstepSaver.forks")

    def forks(self, config: RunnableConfig) -> List[RunnableConfig]:
        """The branches that lost because two stores continued the thread, the newest first. Pass one to graph.get_state."""
        thread, ns, _ = _place(config)
        return [_config(thread, ns, fork["position"]) for fork in forks_among(self._outline(thread, ns))]

    def dismiss_fork(self, config: RunnableConfig) -> None:
        """Takes a result of `forks`. The branch is no longer reported, and `prune` deletes it."""
        thread, ns, id = _place(config)
        fork = next((one for one in self._outline(thread, ns) if one["position"] == id), None)
        if not fork:
            raise ValueError(f"the thread {thread!r} has no checkpoint {id!r}; pass a config that forks returned")
        self._collection.update_one({"_id": fork["_id"]}, {"$set": {"dismissed": True, "writer": writer_of(fork)}}, bookkeeping=True)

    def list(self, config: RunnableConfig | None, *, filter: dict[str, Any] | None = None, before: RunnableConfig | None = None,
             limit: int | None = None) -> Iterator[CheckpointTuple]:
        given = (config or {}).get("configurable") or {}
        query: Document = {field: {"$eq": str(given[name])} for field, name in (("thread", "thread_id"), ("ns", "checkpoint_ns"))
                           if given.get(name) is not None}
        for operator, bound in (("$eq", given), ("$lt", (before or {}).get("configurable") or {})):
            if bound.get("checkpoint_id"):
                query.setdefault("position", {})[operator] = bound["checkpoint_id"]
        # The ids are read at once, because the caller may take longer than a cursor lives.
        found = self._collection.find({**query, "kind": "checkpoint"}, ["_id"], sort={"position": -1},
                                      limit=0 if filter else max(0, limit or 0)).to_list()
        left = len(found) if limit is None else limit
        for one in found:
            if left <= 0:
                return
            if record := self._collection.get(one["_id"]):
                metadata = self._load(record, "metadata") if filter else {}
                if all(metadata.get(name) == value for name, value in (filter or {}).items()):
                    with suppress(Pruned):
                        yield self._tuple(record)
                        left -= 1

    def delete_thread(self, thread_id: str) -> None:
        with self._pieces.deleting():
            self._delete_thread(str(thread_id))

    def _delete_thread(self, thread: str) -> None:
        # Checkpoints go first, so that a crash leaves none without its values.
        self._collection.delete_many({"thread": thread, "kind": "checkpoint"})
        pieces = set(self._pieces.bases(thread))
        records = self._collection.find({"thread": thread}, ["key", "owner"]).to_list()
        self._records.delete([record["_id"] for record in records if record.get("owner", record["key"]) not in pieces])
        self._pieces.release(thread, pieces)

    def _delete_checkpoints(self, thread: str, keys: set[str]) -> None:
        """Also deletes their writes, and those of their values that no other checkpoint uses."""
        records = self._collection.find({"thread": thread}, ["kind", "ns", "position", "key", "values", "channels", "owner"]).to_list()
        places = {(record["ns"], record["position"]) for record in records if record["key"] in keys}
        used = {key for record in records if record["key"] not in keys for key in record.get("values", ())}
        # A value that no checkpoint here has ever used stays: sync may still deliver its checkpoint.
        unused = {key for record in records if record["key"] in keys for key in record["values"]} - used
        unused |= {record["key"] for record in records if (record.get("ns"), record.get("position")) in places}
        records.sort(key=lambda record: (record["kind"] != "checkpoint", record["kind"] == "chunk"))
        self._records.delete([record["_id"] for record in records if record.get("owner", record["key"]) in unused])
        bases = self._pieces.bases(thread)
        freed, kept = (with_bases(pieces_of(one for one in records if (one["key"] in keys) == goes), bases) for goes in (True, False))
        self._pieces.release(thread, freed - kept)

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        query = {"kind": "checkpoint", "run": {"$in": [str(id) for id in run_ids]}}
        with self._pieces.deleting():
            for thread in self._collection.distinct("thread", query):
                self._delete_checkpoints(thread, set(self._collection.distinct("key", {"thread": thread, **query})))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        if strategy not in ("keep_latest", "delete"):
            raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")
        if isinstance(thread_ids, str):
            raise TypeError("prune takes a list of thread ids")
        with self._pieces.deleting():
            for thread in map(str, thread_ids):
                (self._delete_thread if strategy == "delete" else self._keep_latest)(thread)

    def _keep_latest(self, thread: str) -> None:
        outlines = [self._outline(thread, ns) for ns in self._collection.distinct("ns", {"thread": thread, "kind": "checkpoint"})]
        forks = [fork for outline in outlines for fork in forks_among(outline)]
        kept = {record["key"] for record in forks + [outline[0] for outline in outlines if outline]}
        if any(self._load(self._records.require(thread, key), "metadata").get("counters_since_delta_snapshot") for key in kept):
            raise ValueError(f"cannot prune the thread {thread!r}: its DeltaChannel is rebuilt from older checkpoints")
        for fork in forks:  # a writer of its own keeps it a fork without the checkpoints that showed it
            self._collection.update_one({"_id": fork["_id"]}, {"$set": {"writer": fork["key"]}}, bookkeeping=True)
        self._delete_checkpoints(thread, {record["key"] for outline in outlines for record in outline} - kept)

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        source, checkpoints = {"thread": str(source_thread_id)}, []
        writers = {one["key"]: writer_of(one)
                   for one in self._collection.find({**source, "kind": "checkpoint"}, ["key", "writer"], with_meta=True)}
        # Released pieces stay behind: nothing would delete their copies.
        bases = self._pieces.bases(source["thread"])
        unused = bases.keys() - with_bases(pieces_of(self._collection.find({**source, "kind": "checkpoint"}, ["channels"])), bases)
        for record in self._collection.find(source, {"_id": 0}):
            record["thread"] = str(target_thread_id)
            if record["kind"] == "checkpoint":
                checkpoints.append({**record, "writer": writers.get(record["key"])})
            elif record.get("owner", record["key"]) not in unused:
                self._records.write([record])
        for record in checkpoints:
            self._records.write([record])

    async def aforks(self, config: RunnableConfig) -> List[RunnableConfig]:
        return await in_thread(self.forks, config)

    async def adismiss_fork(self, config: RunnableConfig) -> None:
        await in_thread(self.dismiss_fork, config)

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await in_thread(self.get_tuple, config)

    async def alist(self, config: RunnableConfig | None, *, filter: dict[str, Any] | None = None, before: RunnableConfig | None = None,
                    limit: int | None = None) -> AsyncIterator[CheckpointTuple]:
        tuples = self.list(config, filter=filter, before=before, limit=limit)
        while found := await in_thread(lambda: next(tuples, None)):
            yield found

    async def aput(self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
                   new_versions: ChannelVersions) -> RunnableConfig:
        return await in_thread(self.put, config, checkpoint, metadata, new_versions)

    async def aput_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        await in_thread(self.put_writes, config, writes, task_id, task_path)

    async def adelete_thread(self, thread_id: str) -> None:
        await in_thread(self.delete_thread, thread_id)

    async def adelete_for_runs(self, run_ids: Sequence[str]) -> None:
        await in_thread(self.delete_for_runs, run_ids)

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await in_thread(self.prune, thread_ids, strategy=strategy)

    async def acopy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        await in_thread(self.copy_thread, source_thread_id, target_thread_id)
