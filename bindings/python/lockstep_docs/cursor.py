"""Cursors over results and over changes. Each is for one thread at a time."""

import contextlib
import itertools
import time
from collections import deque
from collections.abc import Mapping
from typing import Any, Callable, Generic, TypeVar, overload

from ._commands import Keys, document_of, keys_of
from ._connection import Connection, Document
from .errors import LockstepError

D = TypeVar("D")
C = TypeVar("C", bound="CommandCursor[Any]")
# Python handles Ctrl-C between two waits.
WAIT_SECONDS = 0.1


class CommandCursor(Generic[D]):
    """An iterator over the results of a command. The command runs when the first result is needed."""

    def __init__(self, connection: Connection, command: Document, convert: Callable[[Document], D]) -> None:
        self._connection = connection
        self._command = command
        self._convert = convert
        self._buffer: deque[Document] = deque()
        self._id: int | None = None  # None before the command has run, 0 after the last batch
        self._namespace = ""

    def _accept(self, cursor: Document) -> None:
        if self._id != 0:  # else another thread has closed it meanwhile
            self._id, self._namespace = cursor["id"], cursor["ns"]
            self._buffer.extend(cursor["firstBatch" if "firstBatch" in cursor else "nextBatch"])

    def _fetch(self) -> None:
        command = self._command if self._id is None else {"getMore": self._id, "batchSize": self._command.get("batchSize") or 1000}
        self._accept(self._connection.run(command)["cursor"])

    def _needs_fetch(self) -> bool:
        return not self._buffer and self._id != 0

    @property
    def alive(self) -> bool:
        """Whether there may be more results."""
        return bool(self._buffer) or self._id != 0

    def __iter__(self: C) -> C:
        return self

    def __next__(self) -> D:
        while self._needs_fetch():
            self._fetch()
        if not self._buffer:
            raise StopIteration
        return self._convert(self._buffer.popleft())

    def next(self) -> D:
        return self.__next__()

    def to_list(self, length: int | None = None) -> list[D]:
        """The remaining results, or the next `length`."""
        return list(itertools.islice(self, length))

    def batch_size(self: C, count: int) -> C:
        self._command["batchSize"] = count
        return self

    def close(self) -> None:
        """Frees the cursor in the store. Reading to the end and garbage collection do so too."""
        id, self._id = self._id, 0
        self._buffer.clear()
        if id:
            with contextlib.suppress(LockstepError):  # the cursor has ended with its store
                self._connection.run({"killCursors": self._namespace, "cursors": [id]})

    def __enter__(self: C) -> C:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __del__(self) -> None:
        self.close()


class IndexList(list[Document]):
    """A list that also has the to_list of pymongo's cursor."""

    def to_list(self, length: int | None = None) -> list[Document]:
        return self[:length]


def list_indexes(connection: Connection, collection: str) -> IndexList:
    return IndexList(CommandCursor(connection, {"listIndexes": collection}, document_of))


def index_name(connection: Connection, collection: str, index: Keys) -> str:
    """Takes the name of an index, or its keys."""
    if isinstance(index, str):
        return index
    keys = list((keys_of(index) or {}).items())
    if keys in ([("_id", 1)], [("$natural", 1)]):
        return "_id_"
    names = (one["name"] for one in list_indexes(connection, collection) if list(one["key"].items()) == keys)
    return next(names, "_".join(f"{field}_{kind}" for field, kind in keys))


class Cursor(CommandCursor[D]):
    """The results of find. Its options can be changed until the first result is read."""

    collection: Any = None  # whose find made it
    _is_empty = False  # a slice without elements; a limit of 0 would mean all

    def _resolved(self) -> Document:
        if "hint" not in self._command:
            return self._command
        return {**self._command, "hint": index_name(self._connection, self._command["find"], self._command["hint"])}

    def _fetch(self) -> None:
        if self._is_empty:
            return self.close()
        self._command = self._resolved()
        super()._fetch()

    def _set(self, name: str, value: Any) -> "Cursor[D]":
        if self._id is not None:
            raise RuntimeError(f"cannot set {name} after the cursor was read or closed; call find again")
        self._command[name] = value
        return self

    def sort(self, key_or_list: Keys, direction: int | Mapping[str, str] = 1) -> "Cursor[D]":
        return self._set("sort", {key_or_list: direction} if isinstance(key_or_list, str) else keys_of(key_or_list))

    def skip(self, count: int) -> "Cursor[D]":
        return self._set("skip", count)

    def limit(self, count: int) -> "Cursor[D]":
        self._is_empty = False
        return self._set("limit", abs(count))

    def batch_size(self, count: int) -> "Cursor[D]":
        return self._set("batchSize", count)

    def hint(self, index_name: Keys) -> "Cursor[D]":
        return self._set("hint", index_name)

    def comment(self, value: Any) -> "Cursor[D]":
        """Has no effect."""
        return self

    max_time_ms = allow_disk_use = comment

    def collation(self, collation: Any) -> "Cursor[D]":
        raise NotImplementedError("there are no collations; store a case-folded copy of the field, or match with $regex and the option i")

    def clone(self) -> "Cursor[D]":
        """An unread cursor with the same query."""
        copy = Cursor(self._connection, dict(self._command), self._convert)
        copy.collection, copy._is_empty = self.collection, self._is_empty
        return copy

    def rewind(self) -> "Cursor[D]":
        """The next read runs the query again."""
        self.close()
        self._id = None
        return self

    def distinct(self, key: str) -> list[Any]:
        """The values in all documents that the filter matches, whatever skip and limit say."""
        options = {name: self._command[name] for name in ("asOf", "asOfTime", "snapshot", "collation") if name in self._command}
        command = {"distinct": self._command["find"], "key": key, "query": self._command.get("filter", {}), **options}
        return list(self._connection.run(command)["values"])

    @overload
    def __getitem__(self, index: int) -> D:
        ...

    @overload
    def __getitem__(self, index: slice) -> "Cursor[D]":
        ...

    def __getitem__(self, index: int | slice) -> "D | Cursor[D]":
        """A slice replaces skip and limit. A number reads that result."""
        if isinstance(index, slice):
            start = index.start or 0
            if index.step is not None or start < 0 or (index.stop is not None and index.stop < start):
                raise IndexError("a slice of a cursor needs 0 <= start <= stop, and no step")
            self.skip(start).limit(0 if index.stop is None else index.stop - start)
            self._is_empty = index.stop == start
            return self
        if index >= 0:
            for document in self.clone().skip(self._command.get("skip", 0) + index).limit(1):
                return document
        raise IndexError(f"the cursor has no result {index}")

    def explain(self) -> Document:
        """Runs the query, and returns its plan and cost."""
        return self._connection.run({"explain": self._resolved()})


class ChangeStream(CommandCursor[Document]):
    """An endless iterator over changes. `resume_token`, passed to watch as resume_after, continues after the last one returned."""

    def __init__(self, connection: Connection, command: Document) -> None:
        super().__init__(connection, command, dict)
        self._accept(connection.run(command)["cursor"])

    def _accept(self, cursor: Document) -> None:
        super()._accept(cursor)
        if self._needs_fetch():
            self.resume_token: int = cursor["after"]

    def _fetch(self, seconds: float = WAIT_SECONDS) -> None:
        try:
            self._accept(self._connection.run({"getMore": self._id, "maxTimeMS": round(seconds * 1000)})["cursor"])
        except LockstepError as error:
            # The cursor was idle for too long, or another process serves the store now.
            if error.code not in ("E_CURSOR", "E_HOST_CHANGED"):
                raise
            self._reopen()
        except KeyboardInterrupt:
            # The interrupt may have dropped a reply with changes.
            self._connection.run({"killCursors": self._namespace, "cursors": [self._id]})
            raise

    def _reopen(self) -> None:
        if self._id != 0:
            self._accept(self._connection.run({**self._command, "after": self.resume_token})["cursor"])

    def __next__(self) -> Document:
        change = super().__next__()
        self.resume_token = change["sequence"]
        return change

    def _wait(self, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while self._needs_fetch():
            id = self._id
            self._fetch(max(0, min(WAIT_SECONDS, deadline - time.monotonic())))
            if id == self._id and time.monotonic() >= deadline:
                break

    def try_next(self, timeout: float = 0) -> Document | None:
        """The next change, or None if there is none within `timeout` seconds."""
        self._wait(timeout)
        return self.__next__() if self._buffer else None
