"""Finds the latest checkpoint of a thread, places new ones after it, and reports forks. node/src/langgraph/heads.ts does the same."""

from typing import NamedTuple

from ._connection import Document
from ._forks import forks_among
from ._order import newest_first, order_after, order_of
from ._records import Records, digest
from ._reembedding import warn

_REMEMBERED_MAX = 100_000
_ORDER_FIELDS = ["thread", "ns", "id", "position", "order", "parent"]


class _Head(NamedTuple):
    id: str
    order: str
    # While these two hold, no checkpoint has come or gone.
    checkpoints: int
    top: str  # the highest position
    forks: list[str]  # not yet reported


class Heads:
    def __init__(self, records: Records) -> None:
        self._records = records
        self._collection = records.collection
        self._heads: dict[tuple[str, str], _Head] = {}  # by thread and namespace
        # Thread and id of the checkpoints that a run may take for the latest. To continue another one is time travel.
        self._taken: dict[tuple[str, str | None], None] = {}

    def outline(self, thread: str, ns: str) -> list[Document]:
        fields = [*_ORDER_FIELDS, "key", "writer", "afterLatest", "dismissed"]
        return newest_first(self._collection.find({"thread": thread, "kind": "checkpoint", "ns": ns}, fields, with_meta=True).to_list())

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

    def _top(self, thread: str, ns: str) -> str:
        top = self._collection.find_one({"thread": thread, "kind": "checkpoint", "ns": ns}, ["position"], sort={"position": -1})
        return str(top["position"]) if top else ""

    def _head(self, thread: str, ns: str, counts: bool) -> _Head | None:
        """Only counting shows that a checkpoint with a lower position has arrived, but it takes longer in a long thread."""
        head, top = self._heads.get((thread, ns)), self._top(thread, ns)
        query = {"thread": thread, "kind": "checkpoint", "ns": ns}
        if head and head.top == top and (not counts or head.checkpoints == self._collection.count_documents(query)):
            if self._records.has(thread, digest("checkpoint", ns, head.id)):
                return head
        self._heads.pop((thread, ns), None)
        if not top or not (outline := self.outline(thread, ns)):
            return None
        if len(self._heads) >= _REMEMBERED_MAX:
            self._heads.clear()
        forks = [] if ns else [fork["id"] for fork in forks_among(outline)]
        head = self._heads[thread, ns] = _Head(outline[0]["id"], outline[0]["order"], len(outline), top, forks)
        return head

    def _take(self, thread: str, id: str | None) -> None:
        if len(self._taken) >= _REMEMBERED_MAX:
            self._taken = dict.fromkeys(list(self._taken)[_REMEMBERED_MAX // 2:])
        self._taken[thread, id] = None

    def read(self, thread: str, ns: str, id: str | None) -> Document | None:
        """The checkpoint with this id, or else the latest."""
        head = None if id and ns else self._head(thread, ns, counts=not id)
        latest = head.id if head else None
        if not ns:
            if id and id != latest:
                self._taken.pop((thread, id), None)
            else:
                self._take(thread, latest)
        if not id and head and head.forks:
            self._heads[thread, ns] = head._replace(forks=[])
            warn(f"the thread {thread!r} has forked: its current state lacks the turns up to the checkpoint {', '.join(head.forks)}; "
                 "see LockstepSaver.forks")
        record = self._records.get(thread, digest("checkpoint", ns, id or latest))
        return record if record or id or not head else self.read(thread, ns, None)  # it was pruned just now

    def is_after_latest(self, thread: str, parent: str | None) -> bool:
        return (thread, parent) in self._taken

    def next_order(self, thread: str, ns: str, id: str, continues: bool) -> str:
        """Checkpoints that continue nothing here, as in an import, keep the order of their ids."""
        orders = [""]
        for space in {ns, ""} if continues else ():
            head = self._heads.get((thread, space))
            orders += [self._top(thread, space), head.order if head else ""]
        if id > max(orders) and continues:
            return id
        stored = self._records.get(thread, digest("checkpoint", ns, id))
        return order_of(stored) if stored else order_after(max(orders), id)

    def wrote(self, record: Document, id: str) -> None:
        thread, ns = record["thread"], record["ns"]
        if not ns:
            self._take(thread, id)
        if head := self._heads.get((thread, ns)):
            count = head.checkpoints + 1 if head.id == record["parent"] else -1
            self._heads[thread, ns] = _Head(id, max(head.order, order_of(record)), count, max(head.top, record["position"]), head.forks)
