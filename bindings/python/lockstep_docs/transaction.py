"""Optimistic transactions: writes are collected, and are applied together if no document that was read has changed."""

import random
from collections.abc import Iterable
from typing import Any

from . import _commands
from ._commands import Filter, Update, document_of, documents_of, fields, operators
from ._connection import Connection, Document, encoded
from .values import RawValue


def retry_pause(attempt: int) -> float:
    """Seconds to wait after a conflict. It is random so that the same transactions do not collide again."""
    return random.uniform(0, min(0.1, 0.001 * attempt ** 2))


class TransactionWrites:
    """The writes of a transaction. They do not block, and take effect at the commit."""

    def __init__(self, connection: Connection, options: Document) -> None:
        self._connection = connection
        self._options = fields(**options)
        self._commands: list[RawValue] = []
        self._reads: list[Document] = []
        self._written: set[str] = set()
        self._ended = False

    def _check_open(self) -> None:
        if self._ended:
            raise RuntimeError("the transaction has ended; start a new one")

    def _add(self, collection: str, command: Document) -> None:
        self._check_open()
        self._commands.append(encoded(command))
        self._written.add(collection)

    def _get(self, collection: str, id: Any) -> Document | None:
        self._check_open()
        if collection in self._written:
            raise RuntimeError(f"a transaction does not see its own writes; read from {collection!r} before you write to it")
        reply = self._connection.run({"get": collection, "id": id})
        self._reads.append({"collection": collection, "id": id, "rev": reply.get("rev")})
        return reply.get("document")

    def _commit(self) -> None:
        self._ended = True
        if self._commands or self._reads:
            self._connection.run({"transaction": 1, "commands": self._commands, "reads": self._reads, **self._options})

    def insert_one(self, collection: str, document: Any, **options: Any) -> None:
        self.insert_many(collection, [document], **options)

    def insert_many(self, collection: str, documents: Iterable[Any], **options: Any) -> None:
        self._add(collection, {"insert": collection, "documents": list(map(document_of, documents_of(documents))), **fields(**options)})

    def update_one(self, collection: str, filter: Filter, update: Update, upsert: bool = False, **options: Any) -> None:
        self._add(collection, _commands.update(collection, filter, operators(update), False, upsert, options))

    def update_many(self, collection: str, filter: Filter, update: Update, upsert: bool = False, **options: Any) -> None:
        self._add(collection, _commands.update(collection, filter, operators(update), True, upsert, options))

    def replace_one(self, collection: str, filter: Filter, replacement: Any, upsert: bool = False, **options: Any) -> None:
        self._add(collection, _commands.update(collection, filter, _commands.replacement(replacement), False, upsert, options))

    def delete_one(self, collection: str, filter: Filter, **options: Any) -> None:
        self._add(collection, _commands.delete(collection, filter, False, options))

    def delete_many(self, collection: str, filter: Filter, **options: Any) -> None:
        self._add(collection, _commands.delete(collection, filter, True, options))


class Transaction(TransactionWrites):
    """Commits at the end of its `with` block. After an exception nothing is written."""

    def get(self, collection: str, id: Any) -> Document | None:
        """Reads a document. The commit raises ConflictError if it was changed, created or deleted since."""
        return self._get(collection, id)
