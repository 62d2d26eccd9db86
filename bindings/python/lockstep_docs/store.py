"""A store: the collections in one directory."""

import contextlib
import dataclasses
import functools
import os
import time
import warnings
from collections.abc import Iterator, Mapping
from datetime import tzinfo
from typing import Any, Callable, TypeVar, overload

from ._commands import Filter, document_of, fields
from ._connection import Connection, Document, interruptible
from ._dataclasses import convert
from ._pydantic import is_model
from ._reembedding import recheck_soon
from .collection import Collection
from .cursor import ChangeStream, CommandCursor
from .embedder import EmbedderOrPath
from .errors import ConflictError, LockstepWarning
from .memory import Memory
from .tokens import TokenRenewal, first_token
from .transaction import Transaction, retry_pause

T = TypeVar("T")
Directory = str | bytes | os.PathLike[str]
NOT_GIVEN: Any = object()


class Store:
    """Opens the store in a directory, or creates it. Many threads and processes may use it at once.

    Options: passphrase, durability, cache_bytes, history_ms, versions_max, audit, and the others of docs/documents.md in snake case.
    With `require_scope`, `memory` refuses a call that names neither a user nor an agent, or passes None as one.
    """

    def __init__(self, directory: Directory, *, require_scope: bool = False, **options: Any) -> None:
        if not isinstance(require_scope, bool):
            raise TypeError(f"require_scope must be True or False, not {require_scope!r}")
        self._requires_scope = require_scope
        self._renewal: TokenRenewal | None = None
        path = os.fsencode(directory)
        if not path:
            raise ValueError("the name of the store's directory is empty")
        # The program may change its working directory later.
        path = os.path.realpath(path)
        self.directory = os.fsdecode(path)
        self._connection = interruptible(lambda: Connection(path, fields(**options)))

    def __repr__(self) -> str:
        return f"Store({self.directory!r})"

    @overload
    def get_collection(self, name: str) -> Collection[Document]:
        ...

    @overload
    def get_collection(self, name: str, document_class: type[T]) -> Collection[T]:
        ...

    def get_collection(self, name: str, document_class: Any = dict) -> Collection[Any]:
        """`document_class` is what reads return: a dataclass, a pydantic model, a TypedDict or a class of mappings."""
        if not isinstance(name, str):
            raise TypeError(f"the name of a collection must be a str, not {type(name).__name__}")
        if dataclasses.is_dataclass(document_class) or is_model(document_class):
            document_class = functools.partial(convert, document_class)
        collection: Collection[Any] = Collection(self._connection, name, document_class)
        collection.database = self
        return collection

    def create_collection(self, name: str, *, validator: Filter | None = None) -> Collection[Document]:
        """Fails if the collection exists. A validator {"$jsonSchema": ...} becomes the schema of its policy."""
        self._connection.run({"create": name, **fields(validator=validator)})
        return self[name]

    def drop_collection(self, name_or_collection: Any) -> None:
        self[getattr(name_or_collection, "name", name_or_collection)].drop()

    def __getitem__(self, name: str) -> Collection[Document]:
        return self.get_collection(name)

    def __getattr__(self, name: str) -> Collection[Document]:
        if name.startswith("_"):
            raise AttributeError(name)
        return self.get_collection(name)

    def memory(self, collection: str = "memories", *, user: str | None = NOT_GIVEN, agent: str | None = NOT_GIVEN,
               embedder: EmbedderOrPath | None = None, time_zone: str | tzinfo | None = None) -> Memory:
        """An agent's memory in a collection. With `user` or `agent` it sees and changes only their memories."""
        return self._memory(collection, user, agent, embedder, time_zone)

    def _memory(self, collection: str, user: str | None, agent: str | None, embedder: EmbedderOrPath | None,
                time_zone: str | tzinfo | None) -> Memory:
        scope = {name: value for name, value in (("user", user), ("agent", agent)) if value is not NOT_GIVEN}
        if self._requires_scope and (not scope or None in scope.values()):
            raise ValueError("this store requires a scope: pass user or agent to memory(), and neither as None")
        # None often comes from a failed look-up of the current user.
        for name in (name for name, value in scope.items() if value is None):
            warnings.warn(f"memory({name}=None) sees the memories of every {name}; leave the argument out if that is intended",
                          LockstepWarning, stacklevel=3)
        return Memory(self._connection, collection, scope.get("user"), scope.get("agent"), embedder, time_zone)

    def command(self, /, command: str | Mapping[str, Any], value: Any = 1, **options: Any) -> Document:
        """Runs any command of docs/documents.md, and returns its reply."""
        document = {command: value} if isinstance(command, str) else document_of(command)
        return {**self._connection.run_long({**document, **options}), "ok": 1.0}

    def list_collections(self, *, filter: Filter | None = None) -> list[Document]:
        """Names and policies."""
        return list(CommandCursor(self._connection, {"listCollections": 1, **fields(filter=filter)}, document_of))

    def list_collection_names(self, *, filter: Filter | None = None) -> list[str]:
        return [collection["name"] for collection in self.list_collections(filter=filter)]

    def watch(self, filter: Filter | None = None, *, resume_after: int | None = None, newest_only: bool = False) -> ChangeStream:
        """The changes of all collections."""
        return self[""].watch(filter, resume_after=resume_after, newest_only=newest_only)

    @contextlib.contextmanager
    def transaction(self, **options: Any) -> Iterator[Transaction]:
        """For a `with` block. Options: durability, actor."""
        transaction = Transaction(self._connection, options)
        try:
            yield transaction
            transaction._commit()
        finally:
            transaction._ended = True

    def with_transaction(self, body: Callable[[Transaction], T], attempts: int = 100, **options: Any) -> T:
        """Runs `body` in a transaction, and again after each conflict. Returns what it returns."""
        for attempt in range(1, attempts):
            with contextlib.suppress(ConflictError), self.transaction(**options) as transaction:
                return body(transaction)
            time.sleep(retry_pause(attempt))
        with self.transaction(**options) as transaction:
            return body(transaction)

    def sync(self, /, hub: str | list[str], token: str | Callable[[], str], *, tenant: str | None = None, live: bool = False,
             **options: Any) -> Document:
        """Exchanges changes with a hub once. With live=True it goes on in the background until stop_sync or close.

        The first sync needs the token's tenant. Further options: ns, collections, filter, ca_file, missing.
        The result lists `conflicts` as {collection, id}, if the store has any.
        If `token` is a function, a live sync calls it again, on another thread, before its JWT expires.
        Raises UserErasedError after it has erased the synced documents, if the hub has erased their user.
        """
        command = {"sync": hub, **fields(tenant=tenant, live=live, **options)}
        command["token"] = first_token(self._connection, command, token) if callable(token) else token
        if live:
            self._stop_renewal()
        report = self._connection.run_long(command)
        if live and callable(token):
            self._renewal = TokenRenewal(self._connection, command, token)
        recheck_soon(self._connection)
        return report

    def sync_status(self) -> Document:
        """Has running, caughtUp, counts of changes, and lastFailure of the live sync, or else of the last single one."""
        return self._connection.run({"syncStatus": 1})

    def stop_sync(self) -> None:
        self._stop_renewal()
        self._connection.run_long({"stopSync": 1})

    def _stop_renewal(self) -> None:
        renewal, self._renewal = self._renewal, None
        if renewal:
            renewal.stop()

    def create_snapshot(self, name: str) -> None:
        """Keeps the present state of all collections for find(snapshot=name)."""
        self._connection.run({"createSnapshot": name})

    def drop_snapshot(self, name: str) -> None:
        self._connection.run({"dropSnapshot": name})

    def fsync(self) -> None:
        """Returns when all writes with durability="async" are on disk."""
        self._connection.run({"fsync": 1})

    def status(self, metrics: bool = False) -> Document:
        return self._connection.run({"status": 1, "metrics": metrics})

    def close(self) -> None:
        """Waits for the calls of other threads. Later calls raise E_CLOSED. Closing twice does nothing."""
        self._connection.close()

    def __enter__(self) -> "Store":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
