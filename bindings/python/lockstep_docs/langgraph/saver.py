"""LangGraph's checkpointer. A checkpoint contains its small values, and refers to blocks (_blocks.py) for the others.

Layout 2, that of release 0.5.0, refers to pieces (_pieces.py).
Layout 1, which packages before 0.5.0 read and write, has a record of the kind "value" for each version of a channel instead.
"""

import secrets
import time
from collections import Counter
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import suppress
from datetime import timedelta
from types import SimpleNamespace
from typing import Any, List

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (WRITES_IDX_MAP, BaseCheckpointSaver, ChannelVersions, Checkpoint, CheckpointMetadata,
                                       CheckpointTuple, get_checkpoint_metadata)
from langgraph.checkpoint.serde.base import SerializerProtocol

from .._answers import Answers
from .._blocks import ANCHOR_CHANNELS, Blocks
from .._connection import Document
from .._delta_channels import COUNTERS, chosen_writes, delta_channels_of, demand_snapshot, needs_ancestors
from .._forks import caller_of, forks_among, is_shared, writer_of
from .._heads import Heads
from .._layouts import layout_of, repeats_base, repeats_pieces
from .._order import id_of
from .._pieces import Pieces, pieces_of, with_bases
from .._records import Pruned, Records, ThreadDeleted, blocking, digest, incomplete
from .._reembedding import warn
from .._releases import BLOCKS, PIECES, Releases
from ..aio import AsyncStore
from ..aio._threads import in_thread
from ..errors import LockstepError
from ..store import Store

_THREADS_MAX = 100_000
_NO_TASK = "00000000-0000-0000-0000-000000000000"
# With the durability "exit", a subgraph names a checkpoint of the outermost graph that is never saved. So get_tuple adds the key
# of the one that the run read to the run's config, which LangGraph passes on to the subgraphs.
_BEGUN_AT = "__lockstep_begun_at"
# In the same way it adds the key of the checkpoint that the run visits, if that has delta channels.
_VISITS = "__lockstep_visits"
_MAINTENANCE_SECONDS = 1
_INLINE_VALUE_BYTES = 256
_INLINE_TOTAL_BYTES = 64 << 10
_INLINE_WRITE_BYTES = 1024  # more than of a value, which every later checkpoint repeats


def _refusal(layout: int) -> Document:
    """A payload that makes an older package fail with this text. It would otherwise read a checkpoint without values."""
    return {"type": f"layout {layout}; upgrade lockstep-docs", "data": b""}


def _inline_bytes(checkpoint: Checkpoint) -> int:
    return min(_INLINE_VALUE_BYTES, _INLINE_TOTAL_BYTES // len(checkpoint["channel_values"]))


def _place(config: RunnableConfig) -> tuple[str, str, str | None]:
    """The thread, the namespace and the checkpoint."""
    given = config.get("configurable") or {}
    if given.get("thread_id") is None:
        raise ValueError('the config has no thread; pass {"configurable": {"thread_id": ...}}')
    return str(given["thread_id"]), given.get("checkpoint_ns") or "", given.get("checkpoint_id")


def _is_of_run(config: RunnableConfig) -> bool:
    """Whether a running graph passed this config, and not get_state or update_state."""
    return "__pregel_runtime" in config["configurable"]


def _saves_at_exit(config: RunnableConfig) -> bool:
    return bool(config["configurable"].get("__pregel_durability") == "exit")


def _config(thread: str, ns: str, id: str) -> RunnableConfig:
    return {"configurable": {"thread_id": thread, "checkpoint_ns": ns, "checkpoint_id": id}}


class LockstepSaver(BaseCheckpointSaver[str]):
    """Keeps the checkpoints of blocking and async graphs in one collection. The caller closes the store.

    In a synced store, `offline_grace` is how long the values of deleted checkpoints stay for stores that have not seen the deletion.
    Release 0.5.0 can read what is written with layout=2, and earlier ones with layout=1. Both share less than layout=3.
    By default a thread has layout 2 until its writes repeat its history.
    """

    def __init__(self, store: Store | AsyncStore, collection: str = "checkpoints", *, serde: SerializerProtocol | None = None,
                 offline_grace: timedelta = timedelta(days=30), layout: int | None = None) -> None:
        super().__init__(serde=serde)
        if layout not in (None, 1, 2, 3):
            raise ValueError(f"layout must be 1, 2 or 3, not {layout!r}")
        if not isinstance(offline_grace, timedelta) or offline_grace < timedelta(0):
            raise ValueError(f"offline_grace must be a timedelta that is not negative, not {offline_grace!r}")
        self._layout = layout
        self._records = Records(blocking(store), collection)
        self._collection = self._records.collection
        self._pieces = Pieces(self._records)
        self._blocks = Blocks(self._records)
        self._releases = Releases(self._records, offline_grace.total_seconds(), self._pieces, self._blocks)
        self._answers = Answers(self._records, self._load, self._serialize)
        self._heads = Heads(self._records, self._answers)
        self._resumable: set[tuple[str, str, str]] = set()  # thread, namespace and id of the checkpoints that were read in subgraphs
        self._maintain_at = 0.0
        self._has_expiry = self._records.has_expiry()
        self._runs: dict[tuple[str, str], str] = {}  # by thread and namespace: a part of the keys of the current run's values
        self._dropped: set[tuple[str, str]] = set()  # thread and key of the checkpoints that were put after its deletion

    def _is_gone(self, thread: str, checkpoint: str) -> bool:
        """Whether a run that builds on the checkpoint with this key would bring a deleted thread back."""
        return (thread, checkpoint) in self._dropped or self._records.was_deleted_with_thread(thread, checkpoint)

    def _write_after(self, thread: str, after: str | None, large: List[Document], replacing: List[Document],
                     if_absent: List[Document]) -> bool:
        """Returns False if the thread was deleted just now. `after` is the key of the checkpoint that the records build on."""
        try:
            self._blocks.write(thread, large, replacing, if_absent, not self._has_expiry, after)
        except ThreadDeleted:
            self._delete_parts(thread, replacing + if_absent)
            return False
        return True

    def _delete_parts(self, thread: str, unwritten: List[Document]) -> None:
        """The chunks and blocks of large values are written before their records."""
        self._collection.delete_many({"thread": thread, "kind": "chunk", "owner": {"$in": [one["key"] for one in unwritten]}})
        self._blocks.forget(thread)
        if not self._records.users(thread, "key"):
            self._release_all(thread)

    def _drop(self, thread: str, ns: str, id: str) -> None:
        if len(self._dropped) >= _THREADS_MAX:
            self._dropped.clear()
        self._dropped.add((thread, digest("checkpoint", ns, id)))
        # A step's writes, and the checkpoints of its subgraphs, can arrive before its own checkpoint.
        for one in () if ns else self._collection.find({"thread": thread, "kind": "checkpoint", "ns": {"$gt": ""}}).to_list():
            with suppress(Pruned, LockstepError):  # another call has just deleted it
                if (self._metadata(one).get("parents") or {}).get("") == id:
                    self._drop(thread, one["ns"], id_of(one))
        early = self._collection.find({"thread": thread, "kind": "write", "ns": ns, "position": id}, ["key"]).to_list()
        early += self._records.get_many(thread, [digest("checkpoint", ns, id)])
        if early:
            self._records.delete([one["_id"] for one in early])
            self._delete_parts(thread, early)
        warn(f"the thread {thread!r} was deleted during this run, so the run is not saved")

    def _begin_run(self, thread: str, ns: str) -> None:
        """In layout 1 each run of a synced store keeps its own values, because another store may be deleting the earlier ones."""
        if len(self._runs) >= _THREADS_MAX:
            self._runs.clear()
        if self._layout == 1 and self._records.is_synced():
            self._runs[thread, ns] = secrets.token_hex(8)

    def _serialize(self, value: Any) -> tuple[str, bytes]:
        type, data = self.serde.dumps_typed(value)
        return type, bytes(data)

    def _dump(self, thread: str, key: str, value: Any) -> Document:
        return self._records.pack(thread, key, self.serde.dumps_typed(value))

    def _load(self, record: Document, field: str = "payload") -> Any:
        return self.serde.loads_typed(self._records.unpack(record["thread"], record[field]))

    def _metadata(self, record: Document) -> Any:
        return self._load(record, "about" if record.get("about") else "metadata")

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

    def _entries(self, thread: str, parent: Document, checkpoint: Checkpoint, changed: dict[str, tuple[str, bytes]],
                 records: List[Document], layout: int) -> List[Document]:
        """An entry for each channel. They build on those of the record `parent`, which may be empty. `changed` has the new values."""
        earlier = {entry["name"]: entry for entry in parent.get("channels" if layout == 2 else "entries") or ()}
        entries = []
        for name, value in checkpoint["channel_values"].items():
            entry, version = earlier.get(name, {}), digest(checkpoint["channel_versions"].get(name, checkpoint["id"]))[:16]
            if name in changed or entry.get("version") != version:
                type, data = changed.get(name) or self.serde.dumps_typed(value)
                if layout == 3 or len(data) <= _inline_bytes(checkpoint):
                    entry = {"type": type, "data": bytes(data)}
                else:
                    base = None
                    with suppress(Pruned, LockstepError):  # the value is then stored whole
                        base = self._pieces.cached(thread, parent["key"], entry) if "piece" in entry else None
                    entry = self._pieces.make(thread, (type, bytes(data)), base, records)
                    if base and not self._layout and repeats_base(base.data, bytes(data)):
                        entry["repeats"] = True
            entries.append({**entry, "name": name, "version": version})
        return entries

    def put(self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata,
            new_versions: ChannelVersions) -> RunnableConfig:
        thread, ns, parent = _place(config)
        key, metadata = digest("checkpoint", ns, checkpoint["id"]), get_checkpoint_metadata(config, metadata)
        outermost = (metadata.get("parents") or {}).get("")
        begun_at = config["configurable"].get(_BEGUN_AT) if ns else None
        if begun_at and self._is_gone(thread, begun_at):
            return _config(thread, ns, checkpoint["id"])
        # The first checkpoint of a subgraph builds on that of the outermost graph.
        after = begun_at or (digest("checkpoint", ns, parent) if parent else digest("checkpoint", "", outermost) if outermost else None)
        needed = {(thread, after or ""), (thread, digest("checkpoint", "", outermost))}
        if needed & self._dropped or (after and self._is_gone(thread, after)):
            self._drop(thread, ns, checkpoint["id"])
            return _config(thread, ns, checkpoint["id"])
        if time.monotonic() >= self._maintain_at:
            self._maintain_at = time.monotonic() + _MAINTENANCE_SECONDS
            self._has_expiry = self._records.has_expiry()
            self._releases.collect()
        records: List[Document] = []
        id, earlier = checkpoint["id"], self._records.get(thread, digest("checkpoint", ns, parent)) or {}
        if ns and metadata.get("source") == "update":
            self._heads.refresh(thread, outermost)
        in_run = _is_of_run(config)
        is_after_latest = self._heads.is_after_latest(thread, ns, parent, in_run) or self._heads.was_read_as_latest(metadata.get("parents"))
        continues = bool(earlier or (is_after_latest if parent else metadata.get("parents")))
        order = self._heads.next_order(thread, ns, id, continues)
        state, about = self._dump(thread, key, {**checkpoint, "channel_values": {}}), self._dump(thread, key, metadata)
        record: Document = {"thread": thread, "kind": "checkpoint", "ns": ns, "position": id, "key": key, "parent": parent, "values": [],
                            "run": str(metadata["run_id"]) if metadata.get("run_id") else None, "metadata": about, "reads": 3}
        repeats = any("repeats" in entry for entry in earlier.get("channels", ()))
        layout = self._layout or (3 if earlier.get("body") else layout_of(self._records, thread, ns, repeats=repeats))
        values = checkpoint["channel_values"] if layout > 1 else {}
        typed = {name: self._serialize(value) for name, value in values.items() if name in new_versions}
        if layout == 2 and not self._layout and not self._has_expiry:
            with_base = {entry["name"] for entry in earlier.get("channels", ()) if "piece" in entry}
            if repeats_pieces(self._records, thread, [data for name, (_, data) in typed.items() if name not in with_base]):
                layout = layout_of(self._records, thread, ns, repeats=True)
        if layout == 1:
            record.update(values=self._whole_values(thread, ns, checkpoint, new_versions, records), payload=state)
        else:
            # With an expiry, an older record would expire before this checkpoint does.
            entries = self._entries(thread, {} if self._has_expiry else earlier, checkpoint, typed, records, layout)
            if layout == 2:
                record.update(payload=_refusal(2), state=state, channels=entries)
            else:
                record.update(payload=_refusal(3), metadata=_refusal(3), channels=ANCHOR_CHANNELS, body=state, about=about, entries=entries)
        if order != id:  # older packages take the position for the id
            record.update({"position": order, "id": id} if layout == 3 else {"order": order})
        is_copy = metadata.get("source") == "fork"  # LangGraph's name for a deliberate branch
        if is_after_latest and not is_copy:
            record["afterLatest"] = True
            if parent and not earlier:  # another turn has pruned what would show the fork
                record["writer"] = key
        elif continues:
            record["left"] = self._heads.left_by(thread, ns, parent, is_copy, in_run)
        if is_shared(ns) and metadata.get("source") != "update":
            record["caller"] = caller_of(outermost, config["configurable"].get("__pregel_task_id"))
        if not ns:
            # With the durability "exit", only the new input and the steps that were not saved tell a new turn from a resumed one.
            has_input = earlier and "__start__" in new_versions and self._answers.was_read(thread, parent)
            is_new_turn = has_input and metadata.get("step", 0) > self._metadata(earlier).get("step", 0) + 1
            self._answers.stamp(record, metadata.get("source") == "loop" and not is_new_turn)
        siblings = {"thread": thread, "kind": "checkpoint", "ns": ns, "parent": parent}
        if is_copy and not in_run and self._collection.count_documents({**siblings, "deltasFrom": "writer"}):
            record["deltasFrom"] = "writer"  # update_state's copy has its original's parent and no snapshot, so it needs the same writes
        elif delta_channels_of(checkpoint, metadata):
            wrote_parent = in_run and config["configurable"].get(_VISITS) != digest("checkpoint", ns, parent)
            record["deltasFrom"] = "writer" if wrote_parent else "all"
        answers = []
        if parent and (thread, ns, parent) in self._resumable and metadata.get("source") != "input":
            if outermost and self._heads.is_after_latest(thread, "", outermost, in_run) and not self._records.has(thread, key):
                answers.append(self._answers.record(thread, outermost, ns, parent, id))
        large = [entry for entry in record.get("entries", ()) if len(entry.get("data", b"")) > _inline_bytes(checkpoint)]
        if not self._write_after(thread, after, large, [*records, record], answers) or needed & self._dropped:
            self._drop(thread, ns, id)
            return _config(thread, ns, id)
        self._heads.wrote(record, id)
        for answer in answers:
            self._heads.answered(answer)
        return _config(thread, ns, id)

    def _ends_unsaved_subgraph(self, thread: str, outermost: str, ns: str, id: str, task: str) -> bool:
        """With the durability "exit", a subgraph that ends saves nothing. Only the result of its task then shows that it was answered."""
        was_read = (thread, ns, id) in self._resumable if ns else self._answers.was_read(thread, id)
        return (was_read and self._records.has(thread, digest("write", ns, id, task, WRITES_IDX_MAP["__interrupt__"]))
                and not any(task in graph or is_shared(graph) for graph in self._answers.graphs_answered(thread, outermost)))

    def _new_answers(self, config: RunnableConfig, task: str, writes: dict[int, tuple[str, Any]]) -> List[Document]:
        thread, ns, id = _place(config)
        addressed = config["configurable"].get("checkpoint_map") or {}
        outermost = addressed.get("") if ns else id
        in_run = _is_of_run(config)
        if not (id and outermost and self._heads.is_after_latest(thread, ns, id, in_run)
                and self._heads.is_after_latest(thread, "", outermost, in_run)):
            return []  # time travel answers again on purpose
        if task == _NO_TASK:  # a Command's update and goto also stay pending while the step waits
            update = [list(write) for index, write in writes.items() if index >= 0]
            return self._answers.new(thread, outermost, ns, id, self._answers.seen(thread, outermost), update) if update else []
        if _saves_at_exit(config) and writes and min(writes) >= 0 and self._ends_unsaved_subgraph(thread, outermost, ns, id, task):
            return self._answers.new(thread, outermost, ns, id, [task, "result"], [list(write) for write in writes.values()])
        given = writes.get(WRITES_IDX_MAP["__resume__"], ("", None))[1]  # the task's answers so far
        if not isinstance(given, list) or not given:
            return []
        if ns and ns in addressed:
            self._answers.withdraw(thread, outermost, ns, id)
        return self._answers.new(thread, outermost, ns, id, [task, len(given)], given[-1])

    def _is_visitor(self, config: RunnableConfig, thread: str, key: str) -> bool:
        """Whether the caller has only read the checkpoint with this key, and that has delta channels."""
        if _is_of_run(config):
            return bool(config["configurable"].get(_VISITS) == key)
        return "deltasFrom" in (self._records.get(thread, key) or {})

    def put_writes(self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        thread, ns, id = _place(config)
        if not id:
            raise ValueError("the config has no checkpoint_id; pass the config that put returned")
        if ns and (begun_at := config["configurable"].get(_BEGUN_AT)) and self._is_gone(thread, begun_at):
            return
        after = digest("checkpoint", ns, id)
        if self._is_gone(thread, after):
            return self._drop(thread, ns, id)
        indexed = {WRITES_IDX_MAP.get(write[0], index): write for index, write in enumerate(writes)}
        records: List[Document] = []
        is_visitor = self._is_visitor(config, thread, after)
        for index, (channel, value) in indexed.items():
            mark = {"visitor": True} if is_visitor and index >= 0 else {}
            key = digest("visitor's write" if mark else "write", ns, id, task_id, index)
            type, data = self.serde.dumps_typed(value)
            content: Document
            if len(data) > _INLINE_WRITE_BYTES and (self._layout or layout_of(self._records, thread, ns, data)) == 3:
                content = {"payload": _refusal(3), "channels": ANCHOR_CHANNELS, "entries": [{"type": type, "data": bytes(data)}]}
            else:
                content = {"payload": self._records.pack(thread, key, (type, data))}
            records.append({"thread": thread, "kind": "write", "ns": ns, "position": id, "key": key, "task": task_id, "path": task_path,
                            "index": index, "count": len(indexed), "channel": channel, **content, **mark})
        # Errors and interrupts have negative indexes and replace earlier ones. Of a task's results, the first stay.
        replacing, if_absent = [one for one in records if one["index"] < 0], [one for one in records if one["index"] >= 0]
        large = [entry for one in records for entry in one.get("entries", ())]
        answers = self._new_answers(config, task_id, indexed)
        if not self._write_after(thread, after, large, replacing, if_absent + answers) or (thread, after) in self._dropped:
            return self._drop(thread, ns, id)
        for answer in answers:
            self._heads.answered(answer)

    def _channel_value(self, record: Document, entry: Document) -> Any:
        if "extents" in entry:
            return self.serde.loads_typed((entry["type"], self._blocks.read(record, entry)))
        if "piece" not in entry:
            return self.serde.loads_typed((entry["type"], entry["data"]))
        value = self._pieces.read(record["thread"], record["key"], entry)
        return self.serde.loads_typed((value.type, value.data))

    def _written_value(self, write: Document) -> Any:
        return self._channel_value(write, write["entries"][0]) if write.get("entries") else self._load(write)

    def _writes(self, thread: str, ns: str, id: str, with_visitors: bool = True) -> List[tuple[str, str, Any]]:
        writes = chosen_writes(self._collection.find({"thread": thread, "kind": "write", "ns": ns, "position": id}).to_list())
        writes.sort(key=lambda write: (write["path"], write["task"], write["index"]))
        counts = Counter(write["task"] for write in writes)
        if any(counts[write["task"]] < write["count"] for write in writes):
            raise incomplete(thread)
        return [(write["task"], write["channel"], self._written_value(write))
                for write in writes if with_visitors or "visitor" not in write]

    def _tuple(self, record: Document) -> CheckpointTuple:
        thread, ns, id = record["thread"], record["ns"], id_of(record)
        values = [self._records.require(thread, key) for key in record["values"]]
        writes = self._writes(thread, ns, id)
        checkpoint = self._load(record, next(field for field in ("body", "state", "payload") if record.get(field)))
        entries = record.get("entries" if record.get("body") else "channels", ())
        checkpoint["channel_values"] = {**{value["channel"]: self._load(value) for value in values},
                                        **{entry["name"]: self._channel_value(record, entry) for entry in entries}}
        return CheckpointTuple(_config(thread, ns, id), checkpoint, self._metadata(record),
                               _config(thread, ns, record["parent"]) if record["parent"] else None, writes)

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        thread, ns, id = _place(config)
        self._begin_run(thread, ns)  # every run begins with this call
        record = self._heads.read(thread, ns, id, _is_of_run(config))
        is_latest = not id or self._heads.is_after_latest(thread, ns, id, _is_of_run(config))
        if record:
            self._dropped.discard((thread, record["key"]))  # a copy may have brought it back
        if not ns and _saves_at_exit(config):
            config["configurable"][_BEGUN_AT] = record["key"] if record else None
        if record and ns:
            if len(self._resumable) >= _THREADS_MAX:
                self._resumable.clear()
            self._resumable.add((thread, ns, id_of(record)))
        try:
            found = self._tuple(record) if record else None
        except Pruned:
            return None if id else next(self.list(_config(thread, ns, "")), None)
        if not (record and found):
            return None
        needs_parent = record["parent"] and needs_ancestors(found.checkpoint, found.metadata)
        if needs_parent and not self._records.has(thread, digest("checkpoint", ns, record["parent"])):
            raise incomplete(thread)  # LangGraph would stop at the gap, and take the channel's newest items for all
        demand_snapshot(found.checkpoint, found.metadata)
        if _is_of_run(config) and delta_channels_of(found.checkpoint, found.metadata):
            config["configurable"][_VISITS] = record["key"]
        if is_latest and not _is_of_run(config):
            self._heads.note_read_as_latest(found.metadata.get("parents"))
        return found

    def get_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]) -> Any:
        """LangGraph's walk from a checkpoint to its ancestors, with only those writes of each that went into its child."""
        child: Document = {}

        def get_tuple(at: RunnableConfig) -> CheckpointTuple | None:
            nonlocal child
            if not (found := self.get_tuple(at)):
                return None
            (thread, ns, _), id = _place(found.config), found.checkpoint["id"]
            if child.get("deltasFrom") == "writer":
                found = found._replace(pending_writes=self._writes(thread, ns, id, with_visitors=False))
            child = self._records.get(thread, digest("checkpoint", ns, id)) or {}
            return found

        return BaseCheckpointSaver.get_delta_channel_history(SimpleNamespace(get_tuple=get_tuple), config=config, channels=channels)

    def forks(self, config: RunnableConfig) -> List[RunnableConfig]:
        """The branches that lost because two runs continued the thread at once, the newest first. Pass one to graph.get_state.

        They include those of subgraphs, whose configs have a checkpoint_ns.
        After them come the checkpoints at which an answer to interrupt() was lost. Their configs have "answers".
        """
        thread, ns, _ = _place(config)
        lost = {} if ns else self._lost_answers(thread)
        places = [(fork["ns"], fork["id"]) for fork in self._heads.forks(self._heads.by_namespace(thread))
                  if not ns or (fork["ns"] + "|").startswith(ns + "|")]
        configs = {place: _config(thread, *place) for place in places + [("", id) for id in sorted(lost, reverse=True)]}
        for id, answers in lost.items():
            configs["", id]["configurable"]["answers"] = self._answers.values(thread, answers)
        return list(configs.values())

    def _lost_answers(self, thread: str) -> dict[str, List[Document]]:
        answers = self._answers.find(thread)
        return self._answers.lost(thread, self._heads.outline(thread, ""), answers) if answers else {}

    def dismiss_fork(self, config: RunnableConfig) -> None:
        """Takes a result of `forks`. The branch is no longer reported, and `prune` deletes it."""
        thread, ns, id = _place(config)
        if not ns and (answers := self._lost_answers(thread).get(id or "")):
            self._answers.mark(answers, "dismissed")
            if all(fork["id"] != id for fork in self._heads.forks(self._heads.by_namespace(thread))):
                return
        fork = next((one for one in self._heads.outline(thread, ns) if (one["ns"], one["id"]) == (ns, id)), None)
        if not fork:
            raise ValueError(f"the thread {thread!r} has no checkpoint {id!r}; pass a config that forks returned")
        self._collection.update_one({"_id": fork["_id"]}, {"$set": {"dismissed": True, "writer": writer_of(fork)}}, bookkeeping=True)

    def list(self, config: RunnableConfig | None, *, filter: dict[str, Any] | None = None, before: RunnableConfig | None = None,
             limit: int | None = None) -> Iterator[CheckpointTuple]:
        given = (config or {}).get("configurable") or {}
        query: Document = {field: {"$eq": str(given[name])} for field, name in (("thread", "thread_id"), ("ns", "checkpoint_ns"))
                           if given.get(name) is not None}
        bound = ((before or {}).get("configurable") or {}).get("checkpoint_id")
        # The ids are read at once, because the caller may take longer than a cursor lives.
        found = self._heads.history(query, given.get("checkpoint_id"), bound, 0 if filter else max(0, limit or 0))
        if bound and limit == 1 and given.get("checkpoint_ns") and "thread" in query:
            self._heads.replays(str(given["thread_id"]), str(given["checkpoint_ns"]), found[0]["id"] if found else None)
        left = len(found) if limit is None else limit
        whole: set[str] = set()
        for one in found:
            if left <= 0:
                return
            if record := self._collection.get(one["_id"]):
                metadata = self._metadata(record) if filter else {}
                if all(metadata.get(name) == value for name, value in (filter or {}).items()):
                    with suppress(Pruned):
                        saved = self._tuple(record)
                        # The checkpoints of a turn expire one by one, and the later ones are of no use without the first.
                        if (needs_ancestors(saved.checkpoint, saved.metadata) and self._records.has_expiry()
                                and not self._has_ancestors(record, whole)):
                            continue
                        yield saved
                        left -= 1

    def _has_ancestors(self, record: Document, whole: set[str]) -> bool:
        """Whether all checkpoints back to the last snapshot are there. `whole` collects the ids of the records for which that holds."""
        line = []
        while record["_id"] not in whole:
            line.append(record["_id"])
            saved = self._tuple(record)
            if not (record["parent"] and needs_ancestors(saved.checkpoint, saved.metadata)):
                break
            parent = self._records.get(record["thread"], digest("checkpoint", record["ns"], record["parent"]))
            if not parent:
                return False
            record = parent
        whole.update(line)
        return True

    def delete_thread(self, thread_id: str) -> None:
        with self._releases.deleting():
            self._delete_thread(str(thread_id))

    def _delete_thread(self, thread: str) -> None:
        # Checkpoints go first, so that a crash leaves none without its values.
        self._collection.delete_many({"thread": thread, "kind": "checkpoint"})
        # A run may have added checkpoints since. One command takes them together with their writes.
        self._collection.delete_many({"thread": thread, "kind": {"$nin": ["piece", "chunk"]}})
        records = self._collection.find({"thread": thread}, ["key", "owner"]).to_list()
        keys = {record["key"] for record in records}
        self._records.delete([record["_id"] for record in records if record.get("owner", record["key"]) not in keys])
        self._release_all(thread)

    def _release_all(self, thread: str) -> None:
        """Spares the values of a thread that has just begun anew."""
        self._blocks.forget(thread)
        self._releases.release(BLOCKS, thread, self._blocks.sort_out(thread, self._blocks.keys(thread), set())[0])
        self._releases.release(PIECES, thread, self._pieces.sort_out(thread, set(self._pieces.bases(thread)), set())[0])

    def _delete_checkpoints(self, thread: str, keys: set[str]) -> None:
        """Also deletes their writes, and those of their values that no other checkpoint uses."""
        fields = ["kind", "ns", "id", "position", "key", "values", "channels", "entries", "owner"]
        records = self._collection.find({"thread": thread}, fields).to_list()
        places = {(record["ns"], id_of(record)) for record in records if record["key"] in keys}
        used = {key for record in records if record["key"] not in keys for key in record.get("values", ())}
        # A value that no checkpoint here has ever used stays: sync may still deliver its checkpoint.
        unused = {key for record in records if record["key"] in keys for key in record["values"]} - used
        unused |= keys | {record["key"] for record in records if (record.get("ns"), record.get("position")) in places}
        records.sort(key=lambda record: (record["kind"] != "checkpoint", record["kind"] == "chunk"))
        self._records.delete([record["_id"] for record in records if record.get("owner", record["key"]) in unused])
        bases = self._pieces.bases(thread)
        freed, kept = (with_bases(pieces_of(one for one in records if (one["key"] in unused) == goes), bases) for goes in (True, False))
        self._release_blocks(thread, [one for one in records if one["key"] in unused])
        self._releases.release(PIECES, thread, freed - kept)

    def _release_blocks(self, thread: str, deleted: List[Document]) -> None:
        self._blocks.forget(thread)
        keys, _ = self._blocks.used_by(thread, deleted)
        # Replaced writes leave blocks behind too. Only a grace tells them from those whose checkpoint sync has yet to deliver.
        has_grace = bool(self._releases.grace_seconds) and self._records.is_synced()
        if has_grace or not self._records.is_synced():
            keys |= self._blocks.keys(thread) - self._releases.released(BLOCKS, thread)
        unused, undecided = self._blocks.sort_out(thread, keys, set())
        self._releases.release(BLOCKS, thread, unused | undecided if has_grace else unused)
        if unused and not has_grace and unused & self._blocks.used_by(thread, self._records.users(thread, "entries"))[0]:
            # A run has reused some of them meanwhile. Reading restores them while the history still has them.
            self._blocks.forget(thread)
            for _ in self.list({"configurable": {"thread_id": thread}}):
                pass

    def delete_for_runs(self, run_ids: Sequence[str]) -> None:
        query = {"kind": "checkpoint", "run": {"$in": [str(id) for id in run_ids]}}
        with self._releases.deleting():
            for thread in self._collection.distinct("thread", query):
                self._delete_checkpoints(thread, set(self._collection.distinct("key", {"thread": thread, **query})))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        if strategy not in ("keep_latest", "delete"):
            raise ValueError(f"strategy must be 'keep_latest' or 'delete', not {strategy!r}")
        if isinstance(thread_ids, str):
            raise TypeError("prune takes a list of thread ids")
        with self._releases.deleting():
            for thread in map(str, thread_ids):
                (self._delete_thread if strategy == "delete" else self._keep_latest)(thread)

    def _keep_latest(self, thread: str) -> None:
        outlines = self._heads.by_namespace(thread).values()
        forks = [fork for outline in outlines for fork in forks_among(outline)]
        lost = self._lost_answers(thread)
        answered = [one for outline in outlines for one in outline if not one["ns"] and one["id"] in lost]
        kept = {record["key"] for record in forks + answered + [outline[0] for outline in outlines]}
        if any(self._metadata(self._records.require(thread, key)).get(COUNTERS) for key in kept):
            raise ValueError(f"cannot prune the thread {thread!r}: its DeltaChannel is rebuilt from older checkpoints")
        for record in (one for outline in outlines for one in outline if one["key"] in kept and one["order"] != one["position"]):
            # Its order may follow from the checkpoints that go.
            self._collection.update_one({"_id": record["_id"]}, {"$set": {"order": record["order"]}}, bookkeeping=True)
        for fork in forks:  # a writer of its own keeps it a fork without the checkpoints that showed it
            self._collection.update_one({"_id": fork["_id"]}, {"$set": {"writer": fork["key"]}}, bookkeeping=True)
        children = Counter((one["ns"], one["parent"]) for outline in outlines for one in outline)
        for one in answered:  # without its children it would pass for a branch
            if children["", one["id"]]:
                self._collection.update_one({"_id": one["_id"]}, {"$set": {"dismissed": True, "writer": writer_of(one)}}, bookkeeping=True)
        # The checkpoints that decide about an answer may go, so only those that are lost or still wait stay.
        reported = {one["key"]: one for answers in lost.values() for one in answers}
        self._answers.mark([one for one in reported.values() if not one.get("lost")], "lost")
        self._answers.delete([one for one in self._answers.find(thread) if one["key"] not in reported
                              and (one.get("dismissed") or children["", one["position"]] or children[one["graph"], one["at"]] > 1)])
        self._delete_checkpoints(thread, {record["key"] for outline in outlines for record in outline} - kept)

    def copy_thread(self, source_thread_id: str, target_thread_id: str) -> None:
        source, checkpoints = {"thread": str(source_thread_id)}, []
        writers = {one["key"]: writer_of(one)
                   for one in self._collection.find({**source, "kind": "checkpoint"}, ["key", "writer"], with_meta=True)}
        # Released pieces and blocks stay behind: nothing would delete their copies.
        bases = self._pieces.bases(source["thread"])
        unused = bases.keys() - with_bases(pieces_of(self._records.users(source["thread"], "channels")), bases)
        unused |= self._blocks.sort_out(source["thread"], self._blocks.keys(source["thread"]), set())[0]
        for record in self._collection.find(source, {"_id": 0}):
            record["thread"] = str(target_thread_id)
            if record["kind"] == "checkpoint":
                checkpoints.append({**record, "writer": writers.get(record["key"])})
            elif unused.isdisjoint((record["key"], record.get("owner"))):
                self._records.write([record])
        for record in checkpoints:
            self._records.write([record])

    async def aforks(self, config: RunnableConfig) -> List[RunnableConfig]:
        return await in_thread(self.forks, config)

    async def adismiss_fork(self, config: RunnableConfig) -> None:
        await in_thread(self.dismiss_fork, config)

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await in_thread(self.get_tuple, config)

    async def aget_delta_channel_history(self, *, config: RunnableConfig, channels: Sequence[str]) -> Any:
        return await in_thread(lambda: self.get_delta_channel_history(config=config, channels=channels))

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
