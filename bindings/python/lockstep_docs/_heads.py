"""Finds the latest checkpoint of a thread, places new ones after it, and reports forks. node/src/langgraph/heads.ts does the same."""

import threading
from typing import NamedTuple

from ._answers import Answers
from ._connection import Document
from ._forks import forks_among, is_shared
from ._order import newest_first, order_after, order_of
from ._records import Records, digest
from ._reembedding import warn

_REMEMBERED_MAX = 100_000
_STALE = -1 << 53  # a count that later puts cannot raise to a true one
_ORDER_FIELDS = ["thread", "ns", "id", "position", "order", "parent"]


class _Head(NamedTuple):
    """The head of the outermost graph also covers the subgraphs, in all but `id` and `top`."""

    id: str
    order: str
    # While these two hold, no checkpoint has come or gone.
    checkpoints: int
    top: str  # the highest position
    forks: list[str]  # not yet reported
    nested: tuple[str, str] = "", ""  # order and id of the newest checkpoint that was put into a subgraph since `order` was read
    answers: int = 0  # counted like the checkpoints, in the outermost graph
    parent: str = ""  # if it is stored. A prune deletes it, while checkpoints that arrive may make up the count


def _scope(thread: str, ns: str) -> Document:
    return {"thread": thread, "kind": "checkpoint", **({"ns": ns} if ns else {})}


def _by_namespace(outline: list[Document]) -> dict[str, list[Document]]:
    groups: dict[str, list[Document]] = {}
    for one in outline:
        groups.setdefault(one["ns"], []).append(one)
    return groups


class Heads:
    def __init__(self, records: Records, answers: Answers) -> None:
        self._records = records
        self._answers = answers
        self._collection = records.collection
        self._lock = threading.Lock()  # parallel tasks update one head
        self._heads: dict[tuple[str, str], _Head] = {}  # by thread and namespace
        # By thread, namespace and id: the latest checkpoint when this one was read or put. To continue another one is time travel.
        # The last part of a key is `in_run`: a look at an older checkpoint must not turn a running turn into time travel.
        self._latest_then: dict[tuple[str, str, str | None, bool], str | None] = {}
        self._read_as_latest: dict[int, object] = {}  # by id, which no other object can get while it is kept here

    def outline(self, thread: str, ns: str) -> list[Document]:
        """The checkpoints of a subgraph, or for "" those of the whole thread. The newest comes first."""
        fields = [*_ORDER_FIELDS, "key", "writer", "afterLatest", "left", "caller", "dismissed", "saw", "saver"]
        return newest_first(self._collection.find(_scope(thread, ns), fields, with_meta=True).to_list())

    def history(self, scope: Document, id: str | None, before: str | None, limit: int) -> list[Document]:
        """Outlines of the checkpoints in `scope`, the newest first. More than `limit` may come back, and 0 means all."""
        query: Document = {**scope, "kind": "checkpoint"}
        if id:
            query["$or"] = [{"position": {"$eq": id}}, {"id": {"$eq": id}}]
        if "thread" in scope or before:
            limit = 0
        found = newest_first(self._collection.find(query, _ORDER_FIELDS, sort={"position": -1} if limit else None, limit=limit).to_list())
        if not before:
            return found
        # A subgraph that is replayed asks for what came before a checkpoint of its parent graph.
        bounds = [one for one in found if one["id"] == before] or self.history(
            {name: value for name, value in scope.items() if name != "ns"}, before, None, 0)
        return [one for one in found if (one["order"] < bounds[0]["order"] if bounds else one["id"] < before)]

    def by_namespace(self, thread: str) -> dict[str, list[Document]]:
        return _by_namespace(self.outline(thread, ""))

    def _has_writes(self, checkpoint: Document) -> bool:
        query = {"thread": checkpoint["thread"], "kind": "write", "ns": checkpoint["ns"], "position": checkpoint["id"]}
        return self._collection.find_one(query, ["_id"]) is not None

    def forks(self, outlines: dict[str, list[Document]]) -> list[Document]:
        """The forks of all namespaces of a thread, the newest first."""
        found = []
        for ns, outline in outlines.items():
            forks = forks_among(outline) if len(outline) > 1 else []
            if forks and ns and not is_shared(ns) and self._has_writes(outline[0]):
                # The newest branch waits for an answer or has failed. If another one ended, the calling graph went on with that.
                outer = max((other[0]["order"] for name, other in outlines.items() if not name or ns.startswith(name + "|")), default="")
                if ended := next((fork for fork in forks if fork["order"] < outer and not self._has_writes(fork)), None):
                    forks = [one for one in (outline[0], *forks) if one is not ended and not one.get("dismissed")]
            found += forks
        return sorted(found, key=order_of, reverse=True)

    def _top(self, thread: str, ns: str) -> str:
        top = self._collection.find_one({"thread": thread, "kind": "checkpoint", "ns": ns}, ["position"], sort={"position": -1})
        return str(top["position"]) if top else ""

    def _counts(self, thread: str, ns: str) -> tuple[int, int]:
        return self._collection.count_documents(_scope(thread, ns)), 0 if ns else self._answers.count(thread)

    def _head(self, thread: str, ns: str, by_id: bool = False) -> _Head | None:
        """Only counting shows that a checkpoint has arrived in a subgraph, or with a lower position.

        It takes longer in a long thread, so a read by id counts only during a step, when subgraphs may have gone on.
        """
        head, top = self._heads.get((thread, ns)), self._top(thread, ns)
        if head and head.top == top and self._records.has_all([digest(thread, digest("checkpoint", ns, id))
                                                               for id in (head.id, head.parent) if id]):
            counts = not by_id or self._has_writes({"thread": thread, "ns": ns, "id": head.id})
            if not counts or (head.checkpoints, head.answers) == self._counts(thread, ns):
                return head
        self._heads.pop((thread, ns), None)
        outline = self.outline(thread, ns) if top else []
        if ns not in (outlines := _by_namespace(outline)):
            return None
        answers = [] if ns else self._answers.find(thread)
        forks = [] if ns else [fork["id"] for fork in self.forks(outlines)]
        forks += [id for id in self._answers.lost(thread, outline, answers) if id not in forks] if answers else []
        latest = outlines[ns][0]
        parent = next((one["id"] for one in outlines[ns] if one["id"] == latest["parent"]), "")
        head = _Head(latest["id"], outline[0]["order"], len(outline), top, forks, answers=len(answers), parent=parent)
        return self._remember(thread, ns, head)

    def _remember(self, thread: str, ns: str, head: _Head) -> _Head:
        if len(self._heads) >= _REMEMBERED_MAX:
            self._heads.clear()
        self._heads[thread, ns] = head
        return head

    def refresh(self, thread: str, outermost: str | None) -> None:
        """For a write to a subgraph that no read of the outermost graph precedes. `outermost` is that graph's checkpoint."""
        head = self._head(thread, "")
        if head and outermost:
            self._take(thread, "", outermost, head.id)

    def _take(self, thread: str, ns: str, id: str | None, latest: str | None, affects_runs: bool = True) -> None:
        with self._lock:
            if len(self._latest_then) >= 2 * _REMEMBERED_MAX:
                self._latest_then = dict(list(self._latest_then.items())[_REMEMBERED_MAX:])
            self._latest_then[thread, ns, id, False] = latest
            if affects_runs:
                self._latest_then[thread, ns, id, True] = latest

    def read(self, thread: str, ns: str, id: str | None, in_run: bool) -> Document | None:
        """The checkpoint with this id, or else the latest."""
        head = self._head(thread, ns, by_id=bool(id))
        latest = head.id if head else None
        self._take(thread, ns, id or latest, latest, in_run or not id or id == latest)
        if latest and not ns:
            self._answers.read(thread, latest)
        if not id and head and head.forks:
            self._heads[thread, ns] = head._replace(forks=[])
            warn(f"the thread {thread!r} has forked: its current state lacks turns or answers up to the checkpoint "
                 f"{', '.join(head.forks)}; see LockstepSaver.forks")
        record = self._records.get(thread, digest("checkpoint", ns, id or latest))
        return record if record or id or not head else self.read(thread, ns, None, in_run)  # it was pruned just now

    def replays(self, thread: str, ns: str, id: str | None) -> None:
        """A subgraph that is replayed finds its checkpoint by listing, and starts anew if there is none."""
        head = self._head(thread, ns)
        self._take(thread, ns, id, head.id if head else None)

    def note_read_as_latest(self, parents: object) -> None:
        """Takes the field "parents" of the metadata that was read. update_state passes that very object to put, whatever is read since."""
        with self._lock:
            if len(self._read_as_latest) >= _REMEMBERED_MAX:
                self._read_as_latest = dict(list(self._read_as_latest.items())[_REMEMBERED_MAX // 2:])
            if parents is not None:
                self._read_as_latest[id(parents)] = parents

    def was_read_as_latest(self, parents: object) -> bool:
        return id(parents) in self._read_as_latest

    def is_after_latest(self, thread: str, ns: str, parent: str | None, in_run: bool) -> bool:
        return self._latest_then.get((thread, ns, parent, in_run), "") == parent

    def left_by(self, thread: str, ns: str, parent: str | None, is_copy: bool, in_run: bool) -> str | None:
        """The latest checkpoint when a time travel to `parent` began. The run knows of no later one.

        A copy gets the parent of the checkpoint that was read, so what is remembered for that parent is from an earlier run.
        """
        latest = self._latest_then.get((thread, ns, parent, in_run), parent)
        if latest != parent and not is_copy:
            return latest
        head = self._heads.get((thread, ns)) or self._head(thread, ns)
        return head.id if head else None

    def next_order(self, thread: str, ns: str, id: str, continues: bool) -> str:
        """Checkpoints that continue nothing here, as in an import, keep the order of their ids."""
        orders = [""]
        for space in {ns, ""} if continues else ():
            head = self._heads.get((thread, space))
            orders += [self._top(thread, space), head.order if head else ""]
            # Puts run in the background, so a subgraph's can overtake that of the checkpoint that started it. The ids tell.
            if head and head.nested[1] < id:
                orders.append(head.nested[0])
        if id > max(orders) and continues:
            return id
        stored = self._records.get(thread, digest("checkpoint", ns, id))
        return order_of(stored) if stored else order_after(max(orders), id)

    def answered(self, answer: Document) -> None:
        thread, is_suspect = answer["thread"], self._answers.may_be_lost(answer)
        with self._lock:
            if root := self._heads.get((thread, "")):
                self._heads[thread, ""] = root._replace(answers=_STALE if is_suspect else root.answers + 1)

    def wrote(self, record: Document, id: str) -> None:
        thread, ns, is_suspect = record["thread"], record["ns"], self._answers.may_be_lost(record)
        self._take(thread, ns, id, id)
        with self._lock:
            head = self._heads.get((thread, ns)) or _Head("", "", 0, "", [])
            is_in_line = head.id == (record["parent"] or "")
            if head.id or is_in_line:
                count, top = head.checkpoints + 1 if is_in_line and not is_suspect else _STALE, max(head.top, record["position"])
                self._remember(thread, ns, head._replace(id=id, order=max(head.order, order_of(record)), checkpoints=count, top=top,
                                                         parent=head.id))
            if ns and (root := self._heads.get((thread, ""))):
                self._heads[thread, ""] = root._replace(checkpoints=root.checkpoints + 1 if is_in_line else _STALE,
                                                        nested=max(root.nested, (order_of(record), id)))
