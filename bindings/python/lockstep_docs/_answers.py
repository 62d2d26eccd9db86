"""Finds answers to interrupt() that a concurrent turn has displaced. node/src/langgraph/answers.ts does the same.

An answer may add no checkpoint to the outermost graph, so no branch shows its loss. It therefore gets a record of the kind "answer" at
that graph's checkpoint, and so does a subgraph that is resumed. The first checkpoint of a run names those that the run saw.
"""

import hashlib
import secrets
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ._connection import Document
from ._records import Records, digest

_REMEMBERED_MAX = 100_000
_VALUE_BYTES_MAX = 16 << 10  # a larger answer may repeat the history, and these records share nothing
_FIELDS = ["key", "position", "graph", "at", "question", "saver", "lost", "dismissed"]


def _short(answer: Document) -> str:
    return str(answer["key"][:12])


def _knows(successor: Document, answer: Document) -> bool:
    """A run that finishes the step also has its own answers, which may be written after its checkpoint."""
    return "saw" not in successor or _short(answer) in successor["saw"] or successor.get("saver") == answer["saver"]


class Answers:
    def __init__(self, records: Records, load: Callable[[Document], Any], dump: Callable[[Any], tuple[str, bytes]]) -> None:
        self._records = records
        self._load, self._dump = load, dump
        self._saver = secrets.token_hex(4)
        self._seen: dict[tuple[str, str], list[str]] = {}  # by thread and checkpoint, at the last read
        self._left: set[tuple[str, str]] = set()  # the checkpoints whose step a run of this process gave up

    def record(self, thread: str, outermost: str, ns: str, id: str, *identity: Any) -> Document:
        return {"thread": thread, "kind": "answer", "ns": "", "position": outermost, "graph": ns, "at": id, "saver": self._saver,
                "key": digest("answer", ns, id, *identity)}

    def was_read(self, thread: str, outermost: str | None) -> bool:
        return (thread, outermost) in self._seen

    def seen(self, thread: str, outermost: str) -> list[str]:
        return self._seen.get((thread, outermost), [])

    def graphs_answered(self, thread: str, outermost: str) -> set[str]:
        """The namespaces in which this saver has recorded an answer since its last read."""
        seen = self.seen(thread, outermost)
        return {one["graph"] for one in self.find(thread, outermost) if one["saver"] == self._saver and _short(one) not in seen}

    def new(self, thread: str, outermost: str, ns: str, id: str, asked: list[Any], value: Any) -> list[Document]:
        """The record to write, unless the answer has one. Answers compete if they have the same `asked`."""
        question, (type, data) = digest(ns, id, asked), self._dump(value)
        hash = hashlib.sha256(data).hexdigest()
        record = self.record(thread, outermost, ns, id, question, type, hash)
        if self._records.has(thread, record["key"]):
            return []
        if len(data) > _VALUE_BYTES_MAX:
            # A run writes the answers that it read again, and with a serde that encrypts, their hashes differ.
            if any(one.get("question") == question and _short(one) in self.seen(thread, outermost) for one in self.find(thread, outermost)):
                return []
            type, data = self._dump(f"<{len(data)} bytes with the SHA-256 {hash}>")
        return [{**record, "question": question, "payload": {"type": type, "data": data}}]

    def count(self, thread: str) -> int:
        return self._records.collection.count_documents({"thread": thread, "kind": "answer"})

    def find(self, thread: str, id: str | None = None) -> list[Document]:
        query = {"thread": thread, "kind": "answer", **({"ns": "", "position": id} if id else {})}
        return sorted(self._records.collection.find(query, _FIELDS), key=_short)

    def read(self, thread: str, latest: str) -> None:
        if len(self._seen) >= _REMEMBERED_MAX:
            self._seen, self._left = dict(list(self._seen.items())[_REMEMBERED_MAX // 2:]), set()
        self._seen[thread, latest] = [_short(one) for one in self.find(thread, latest)]

    def stamp(self, record: Document, finishes_step: bool) -> None:
        """For a checkpoint of the outermost graph, before it is written."""
        place = record["thread"], record.get("left") or record["parent"]
        if (seen := self._seen.get(place)) is not None:
            record["saw"] = seen
            if finishes_step and not record.get("left"):
                record["saver"] = self._saver
            else:
                self._left.add(place)

    def may_be_lost(self, record: Document) -> bool:
        """Whether the checkpoint or answer that was just written calls for `lost`, which reads the whole thread."""
        thread = record["thread"]
        if record["kind"] == "answer":
            rivals = [one for one in self.find(thread, record["position"]) if one.get("question") == record.get("question", "")]
            return len(rivals) > 1 or (thread, record["position"]) in self._left
        return "saw" in record and not all(_knows(record, one) for one in self.find(thread, record.get("left") or record["parent"]))

    def _are_equal(self, one: Any, other: Any) -> bool:
        with suppress(TypeError, ValueError):  # an array has no truth value
            if one == other:
                return True
        return self._dump(one) == self._dump(other)

    def values(self, thread: str, answers: list[Document]) -> list[Any]:
        """Without repetitions: equal values may be stored as different bytes."""
        values: list[Any] = []
        for record in (self._records.get(thread, one["key"]) for one in answers if one.get("question")):
            if record:
                value = self._load(record)
                values += [] if any(self._are_equal(value, other) for other in values) else [value]
        return values

    def lost(self, thread: str, outline: list[Document], answers: list[Document]) -> dict[str, list[Document]]:
        """By checkpoint of the outermost graph: the answers that its successors missed, and all that compete for one question."""
        children = Counter((one["ns"], one["parent"]) for one in outline)
        ids = {one["id"] for one in outline if not one["ns"]}
        successors: dict[str, list[Document]] = {}
        for one in outline:
            if not one["ns"]:
                successors.setdefault(one.get("left") or one["parent"], []).append(one)
        questions: dict[str, list[Document]] = {}
        for one in answers:
            questions.setdefault(one.get("question") or one["key"], []).append(one)
        # Where checkpoints branch, they show the loss themselves.
        branched = {(one["position"], one["graph"]) for one in answers if one["graph"] and children[one["graph"], one["at"]] > 1}

        def is_missed(answer: Document) -> bool:
            if (answer["position"], answer["graph"]) in branched:
                return False
            if answer["position"] not in successors:  # it still waits, unless a store that lacked the answer has pruned it
                key = digest(thread, digest("checkpoint", "", answer["position"]))
                return answer["position"] not in ids and any(one["op"] == "delete" for one in self._records.collection.history(key))
            return not any(_knows(one, answer) for one in successors[answer["position"]])

        found: dict[str, list[Document]] = {}
        for rivals in questions.values():
            compete = len(rivals) > 1 and len(self.values(thread, rivals)) > max(1, children[rivals[0]["graph"], rivals[0]["at"]])
            for one in rivals:
                if not one.get("dismissed") and (compete or one.get("lost") or is_missed(one)):
                    found.setdefault(one["position"], []).append(one)
        return found

    def delete(self, answers: list[Document]) -> None:
        self._records.delete([one["_id"] for one in answers])

    def withdraw(self, thread: str, outermost: str, ns: str, id: str) -> None:
        """A run that addresses a subgraph's checkpoint drops the answers that it read there, and asks again."""
        seen = self.seen(thread, outermost)
        self.delete([one for one in self.find(thread, outermost) if (one["graph"], one["at"]) == (ns, id) and _short(one) in seen])

    def mark(self, answers: list[Document], field: str) -> None:
        for one in answers:
            self._records.collection.update_one({"_id": one["_id"]}, {"$set": {field: True}}, bookkeeping=True)
