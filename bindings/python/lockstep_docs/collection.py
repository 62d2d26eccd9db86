"""A collection of documents, with the methods of pymongo's."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Callable, Generic, TypeVar

from . import _commands
from ._commands import Filter, Keys, Projection, document_of, documents_of, fields, keys_of, operators
from ._connection import Connection, Document
from ._insert_many import insert_many, set_id
from .cursor import ChangeStream, CommandCursor, Cursor
from .results import DeleteResult, InsertManyResult, InsertOneResult, UpdateResult, Versioned

D = TypeVar("D")


class ReturnDocument:
    """Which version find_one_and_update and find_one_and_replace return."""

    BEFORE = False
    AFTER = True


class Collection(Generic[D]):
    """Any thread may call. A write returns when it survives a power loss. Failures raise LockstepError.

    `options` are further fields of the command, in snake case. Writes take durability, actor, expires_at and expect_rev.
    """

    def __init__(self, connection: Connection, name: str, convert: Callable[[Document], D]) -> None:
        self.name = name
        self._connection = connection
        self._run = connection.run
        self._convert = convert

    def __repr__(self) -> str:
        return f"Collection({self.name!r})"

    def insert_one(self, /, document: Any, **options: Any) -> InsertOneResult:
        """Inserts a dict or a dataclass. Without an _id it gets a UUID, which is also added to the dict."""
        command: Document = {"insert": self.name, "documents": [document_of(document)]}
        if options:
            command.update(fields(**options))
        reply = self._run(command)
        id = reply["ids"][0]
        set_id(document, id)
        return InsertOneResult(id, reply["rev"])

    def insert_many(self, /, documents: Iterable[Any], ordered: bool = True, **options: Any) -> InsertManyResult:
        """Stops at the first refused document and raises BulkWriteError. ordered=False goes on; atomic=True inserts all or none."""
        command = {"insert": self.name, "ordered": ordered, **fields(**options)}
        return InsertManyResult(insert_many(self._connection, command, documents_of(documents)))

    def _update(self, filter: Filter, change: Document, many: bool, upsert: bool, options: Document) -> UpdateResult:
        reply = self._run(_commands.update(self.name, filter, change, many, upsert, options))
        upserted = reply.get("upserted", [])
        return UpdateResult(reply["n"] - len(upserted), reply["nModified"], upserted[0]["_id"] if upserted else None, reply.get("rev"))

    def update_one(self, /, filter: Filter, update: Mapping[str, Any], upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, operators(update), False, upsert, options)

    def update_many(self, /, filter: Filter, update: Mapping[str, Any], upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, operators(update), True, upsert, options)

    def replace_one(self, /, filter: Filter, replacement: Any, upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, _commands.replacement(replacement), False, upsert, options)

    def delete_one(self, /, filter: Filter, **options: Any) -> DeleteResult:
        return DeleteResult(self._run(_commands.delete(self.name, filter, False, options))["n"])

    def delete_many(self, /, filter: Filter, **options: Any) -> DeleteResult:
        return DeleteResult(self._run(_commands.delete(self.name, filter, True, options))["n"])

    def _find_and_modify(self, filter: Filter, projection: Projection | None, sort: Keys | None, **options: Any) -> D | None:
        named = fields(fields=keys_of(projection), sort=keys_of(sort), **options)
        found = self._run({"findAndModify": self.name, "query": filter, **named})["value"]
        return None if found is None else self._convert(found)

    def find_one_and_update(self, filter: Filter, update: Mapping[str, Any], projection: Projection | None = None, sort: Keys | None = None,
                            upsert: bool = False, return_document: bool = ReturnDocument.BEFORE, **options: Any) -> D | None:
        return self._find_and_modify(filter, projection, sort, update=operators(update), upsert=upsert, new=return_document, **options)

    def find_one_and_replace(self, filter: Filter, replacement: Any, projection: Projection | None = None, sort: Keys | None = None,
                             upsert: bool = False, return_document: bool = ReturnDocument.BEFORE, **options: Any) -> D | None:
        document = _commands.replacement(replacement)
        return self._find_and_modify(filter, projection, sort, update=document, upsert=upsert, new=return_document, **options)

    def find_one_and_delete(self, filter: Filter, projection: Projection | None = None, sort: Keys | None = None,
                            **options: Any) -> D | None:
        return self._find_and_modify(filter, projection, sort, remove=True, **options)

    def get(self, id: Any) -> D | None:
        """The document with this _id. The id is a value, never a filter."""
        found = self._connection.get(self.name, id)
        return None if found is None else self._convert(found)

    def get_versioned(self, id: Any) -> Versioned[D] | None:
        """The document with its revision and times."""
        reply = self._run({"get": self.name, "id": id})
        if reply["document"] is None:
            return None
        return Versioned(self._convert(reply["document"]), reply["rev"], reply["updatedAt"], reply.get("expiresAt"))

    def find(self, filter: Filter | None = None, projection: Projection | None = None, skip: int = 0, limit: int = 0, *,
             sort: Keys | None = None, **options: Any) -> Cursor[D]:
        """Further options: near, metric, highlight, hint, with_meta, as_of_time, snapshot, and the other fields of the command."""
        named = fields(filter=filter, projection=keys_of(projection), sort=keys_of(sort), skip=skip, limit=limit, **options)
        return Cursor(self._connection, {"find": self.name, **named}, self._convert)

    def find_one(self, filter: Any = None, projection: Projection | None = None, **options: Any) -> D | None:
        """A filter that is not a mapping is taken for an _id."""
        if filter is not None and not isinstance(filter, (dict, Mapping)):
            filter = {"_id": filter}
        if filter and len(filter) == 1 and type(filter.get("_id")) in (str, int) and projection is None and not options:
            return self.get(filter["_id"])
        return next(self.find(filter, projection, **options).limit(1), None)

    def count_documents(self, filter: Filter | None = None) -> int:
        return int(self._run({"count": self.name, **fields(query=filter)})["n"])

    def estimated_document_count(self) -> int:
        """The exact number."""
        return self.count_documents()

    def distinct(self, key: str, filter: Filter | None = None) -> list[Any]:
        return list(self._run({"distinct": self.name, "key": key, **fields(query=filter)})["values"])

    def aggregate(self, pipeline: Sequence[Mapping[str, Any]], **options: Any) -> CommandCursor[Document]:
        command = {"aggregate": self.name, "pipeline": pipeline, **fields(**options)}
        cursor = CommandCursor(self._connection, command, document_of)
        cursor._accept(self._connection.run_long(command)["cursor"])
        return cursor

    def watch(self, filter: Filter | None = None, *, resume_after: int | None = None, newest_only: bool = False) -> ChangeStream:
        """Changes from now on. The filter applies to the changed documents; deletions always pass."""
        return ChangeStream(self._connection, {"watch": self.name, **fields(filter=filter, after=resume_after, newest_only=newest_only)})

    def create_index(self, /, keys: Keys, **options: Any) -> str:
        """Returns the name when the index is built. Options: name, unique, sparse, expire_after_seconds, and so on."""
        key = keys_of(keys) or {}
        self._connection.run_long({"createIndexes": self.name, "indexes": [{"key": key, **fields(**options)}]})
        return str(options.get("name") or "_".join(f"{field}_{kind}" for field, kind in key.items()))

    def drop_index(self, name: str) -> None:
        self._run({"dropIndexes": self.name, "index": name})

    def drop_indexes(self) -> None:
        self.drop_index("*")

    def list_indexes(self) -> list[Document]:
        return list(CommandCursor(self._connection, {"listIndexes": self.name}, document_of))

    def set_policy(self, /, **policy: Any) -> None:
        """Replaces the whole policy: history_ms, versions_max, expire_after_ms, append_only, schema, schema_warns."""
        self._run({"setPolicy": self.name, "policy": policy})

    def history(self, id: Any) -> list[Document]:
        """The kept versions of a document, each with rev, time, op and document."""
        return list(CommandCursor(self._connection, {"history": self.name, "id": id}, document_of))

    def diff(self, id: Any, from_rev: str, to_rev: str) -> Document:
        """The update that turns one version into the other."""
        return dict(self._run({"diff": self.name, "id": id, "from": from_rev, "to": to_rev})["update"])

    def restore(self, id: Any, rev: str) -> str | None:
        """Writes an old version again. Returns the new revision, or None if nothing changed."""
        return self._run({"restore": self.name, "id": id, "rev": rev}).get("rev")

    def purge(self, id: Any) -> DeleteResult:
        """Deletes a document with all its versions, also from snapshots."""
        return DeleteResult(self._run({"purge": self.name, "id": id})["n"])
