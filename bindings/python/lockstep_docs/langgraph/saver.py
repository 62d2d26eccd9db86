"""LangGraph's checkpointer. A channel's value is stored once for each of its versions, and checkpoints refer to it.

In a synced store each run keeps its own copy, because another store may be pruning the values of earlier runs.
"""

import secrets
from collections import Counter
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from typing import Any, List

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (WRITES_IDX_MAP, BaseCheckpointSaver, ChannelVersions, Checkpoint, CheckpointMetadata,
                                       CheckpointTuple, get_checkpoint_metadata)
from langgraph.checkpoint.serde.base import SerializerProtocol

from .._connection import Document
from .._records import Pruned, Records, blocking, digest, incomplete
from ..aio import AsyncStore
from ..aio._threads import in_thread
from ..store import Store

_DELETES_PER_COMMAND = 1000
_RUNS_MAX = 100_000


def _place(config: RunnableConfig) -> tuple[str, str, str | None]:
    """The thread, the namespace and the checkpoint."""
    given = config.get("configurable") or {}
    if given.get("thread_id") is None:
        raise ValueError('the config has no thread; pass {"configurable": {"thread_id": ...}}')
    return str(given["thread_id"]), given.get("checkpoint_ns") or "", given.get("checkpoint_id")


def _config(thread: str, ns: str, id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": thread, "checkpoint_ns": ns, "checkpoint_id": id}}


class LockstepSaver(BaseCheckpointSaver[str]):
    """Keeps the checkpoints of blocking and async graphs in one collection. The caller closes the store."""

    def __init__(self, store: Store | AsyncStore, collection: str = "checkpoints", *, serde: SerializerProtocol | None = None) -> None:
        super().__init__(serde=serde)
        self._records = Records(blocking(store), collection)
        self._collection = self._records.collection
        self._runs: dict[tuple[str, str], str] = {}  # by thread and namespace: a part of the keys of the current run's values

    def _begin_run(self, thread: str, ns: str) -> None:
        if len(self._runs) >= _RUNS_MAX:
            self._runs.clear()
        if self._records.is_synced():
            self._runs[thread, ns] = secrets.token_hex(8)

    def _dump(self, thread: str, key: str, value: Any) -> Document:
        return self._records.pack(thread, key, self.serde.dumps_typed(value))

    def _load(self, record: Document, field: str = "payload") -> Any:
        return self.serde.loads_typed(self._records.unpack(record["thread"], record[field]))

    def get_next_version(self, current: str | int | float | None, channel: None = None) -> str:
        """The random part keeps the values of two branches of a thread apart, also if two stores wrote them."""
        return f"{int(str(current or 0).partition('.')[0]) + 1:032}.{secrets.randbits(63):019}"

    def put(self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
            new_versions: ChannelVersions) -> RunnableConfig:
        thread, ns, parent = _place(config)
        records: List[Document] = []
        values, run = [], self._runs.get((thread, ns), "")
        for channel, value in checkpoint["channel_values"].items():
            key = digest("value" + run, ns, channel, checkpoint["channel_versions"].get(channel, checkpoint["id"]))
            values.append(key)
            if channel in new_versions or not self._records.has(thread, key):
                records.append({"thread": thread, "kind": "value", "key": key, "channel": channel,
                                "payload": self._dump(thread, key, value)})
        key, metadata = digest("checkpoint", ns, checkpoint["id"]), get_checkpoint_metadata(config, metadata)
        records.append({"thread": thread, "kind": "checkpoint", "ns": ns, "position": checkpoint["id"], "key": key, "parent": parent,
                        "values": values, "run": str(metadata["run_id"]) if metadata.get("run_id") else None,
                        "payload": self._dump(thread, key, {**checkpoint, "channel_values": {}}),
                        "metadata": self._dump(thread, key, metadata)})
        self._records.write(records)
        return _config(thread, ns, checkpoint["id"])

    def put_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        thread, ns, id = _place(config)
        if not id:
            raise ValueError("the config has no checkpoint_id; pass the config that put returned")
        indexed = {WRITES_IDX_MAP.get(write[0], index): write for index, write in enumerate(writes)}
        records: List[Document] = []
        for index, (channel, value) in indexed.items():
            key = digest("write", ns, id, task_id, index)
            records.append({"thread": thread, "kind": "write", "ns": ns, "position": id, "key": key, "task": task_id, "path": task_path,
                            "index": index, "count": len(indexed), "channel": channel, "payload": self._dump(thread, key, value)})
        # Errors and interrupts have negative indexes and replace earlier ones. Of a task's results, the first stay.
        self._records.write([one for one in records if one["index"] < 0], [one for one in records if one["index"] >= 0])

    def _tuple(self, record: Document) -> CheckpointTuple:
        thread, ns, id = record["thread"], record["ns"], record["position"]
        values = [self._records.require(thread, key) for key in record["values"]]
        writes = sorted(self._collection.find({"thread": thread, "kind": "write", "ns": ns, "position": id}),
                        key=lambda write: (write["path"], write["task"], write["index"]))
        counts = Counter(write["task"] for write in writes)
        if any(counts[write["task"]] < write["count"] for write in writes):
            raise incomplete(thread)
        checkpoint = self._load(record)
        checkpoint["channel_values"] = {value["channel"]: self._load(value) for value in values}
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
        try:
            return self._tuple(record) if record else None
        except Pruned:
            return None if id else next(self.list(_config(thread, ns, "")), None)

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
        # Checkpoints go first, so that a crash leaves none without its values.
        self._collection.delete_many({"thread": str(thread_id), "kind": "checkpoint"})
        self._collection.delete_many({"thread": str(thread_id)})

    def _delete_checkpoints(self, thread: str, keys: set[str]) -> None:
        """Also deletes their writes, and those of their values that no other checkpoint uses."""
        records = self._collection.find({"thread": thread}, ["kind", "ns", "position", "key", "values", "owner"]).to_list()
        places = {(record["ns"], record["position"]) for record in records if record["key"] in keys}
        used = {key for record in records if record["key"] not in keys for key in record.get("values", ())}
        # A value that no checkpoint here has ever used stays: sync may still deliver its checkpoint.
        unused = {key for record in records if record["key"] in keys for key in record["values"]} - used
        unused |= {record["key"] for record in records if (record.get("ns"), record.get("position")) in places}
        records.sort(key=lambda record: (record["kind"] != "checkpoint", record["kind"] == "chunk"))
        ids = [record["_id"] for record in records if record.get("owner", record["key"]) in unused]
        for start in range(0, len(ids), _DELETES_PER_COMMAND):
            self._collection.delete_many({"_id": {"$in": ids[start:start + _DELETES_PER_COMMAND]}})

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        query = {"kind": "checkpoint", "run": {"$in": [str(id) for id in run_ids]}}
        for thread in self._collection.distinct("thread", query):
            self._delete_checkpoints(thread, set(self._collection.distinct("key", {"thread": thread, **query})))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        if strategy not in ("keep_latest", "delete"):
            raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")
        if isinstance(thread_ids, str):
            raise TypeError("prune takes a list of thread ids")
        for thread in map(str, thread_ids):
            if strategy == "delete":
                self.delete_thread(thread)
                continue
            records = self._collection.find({"thread": thread, "kind": "checkpoint"}, {"payload": 0}, sort=["ns", "position"]).to_list()
            latest = {record["ns"]: record for record in records}.values()
            if any(self._load(record, "metadata").get("counters_since_delta_snapshot") for record in latest):
                raise ValueError(f"cannot prune the thread {thread!r}: its DeltaChannel is rebuilt from older checkpoints")
            self._delete_checkpoints(thread, {record["key"] for record in records} - {record["key"] for record in latest})

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        checkpoints = []
        for record in self._collection.find({"thread": str(source_thread_id)}, {"_id": 0}):
            record["thread"] = str(target_thread_id)
            if record["kind"] == "checkpoint":
                checkpoints.append(record)
            else:
                self._records.write([record])
        for record in checkpoints:
            self._records.write([record])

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
