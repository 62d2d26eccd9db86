"""A collection of documents, with the methods of pymongo's."""

from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Callable, Generic, TypeVar

from . import _commands
from ._bulk_write import bulk_write
from ._commands import Filter, Keys, Projection, Update, document_of, documents_of, driver_fields, fields, keys_of, operators
from ._connection import Connection, Document
from ._insert_many import insert_many, set_id
from .cursor import ChangeStream, CommandCursor, Cursor, IndexList, index_name, list_indexes
from .operations import IndexModel
from .results import BulkWriteResult, DeleteResult, InsertManyResult, InsertOneResult, UpdateResult, Versioned

if TYPE_CHECKING:
    from .store import Store

D = TypeVar("D")


class ReturnDocument:
    """Which version find_one_and_update and find_one_and_replace return."""

    BEFORE = False
    AFTER = True


class Collection(Generic[D]):
    """Any thread may call. A write returns when it survives a power loss. Failures raise LockstepError.

    `options` are further fields of the command, in snake case. Writes take durability, actor, expires_at and expect_rev.
    """

    database: "Store"  # set by the store

    def __init__(self, connection: Connection, name: str, convert: Callable[[Document], D]) -> None:
        self.name = name
        self._connection = connection
        self._run = connection.run
        self._convert = convert

    def __repr__(self) -> str:
        return f"Collection({self.name!r})"

    def __getitem__(self, name: str) -> "Collection[Document]":
        """The collection `self.name + "." + name`."""
        return self.database[self.name + "." + name]

    def with_options(self, *, write_concern: Any = None, read_concern: Any = None, read_preference: Any = None) -> "Collection[D]":
        """Has no effect: `durability` decides when a write returns, and reads see the newest state."""
        return self

    def insert_one(self, /, document: Any, **options: Any) -> InsertOneResult:
        """Inserts a dict or a dataclass. Without an _id it gets a UUID, which is also added to the dict."""
        command: Document = {"insert": self.name, "documents": [document_of(document)]}
        if options:
            command.update(driver_fields(**options))
        reply = self._run(command)
        id = reply["ids"][0]
        set_id(document, id)
        return InsertOneResult(id, reply["rev"])

    def insert_many(self, /, documents: Iterable[Any], ordered: bool = True, **options: Any) -> InsertManyResult:
        """Stops at the first refused document and raises BulkWriteError. ordered=False goes on; atomic=True inserts all or none."""
        command = {"insert": self.name, "ordered": ordered, **driver_fields(**options)}
        return InsertManyResult(insert_many(self._connection, command, documents_of(documents)))

    def bulk_write(self, /, requests: Iterable[Any], ordered: bool = True, **options: Any) -> BulkWriteResult:
        """Takes InsertOne, UpdateOne and so on, also pymongo's. Not atomic: it fails as insert_many does."""
        total = bulk_write(self._connection, self.name, list(requests), driver_fields(ordered=ordered, **options))
        ids = {entry["index"]: entry["_id"] for entry in total["upserted"]}
        return BulkWriteResult(total["nInserted"], len(ids), total["nMatched"], total["nModified"], total["nRemoved"], ids, total)

    def _update(self, filter: Filter, change: Document, many: bool, upsert: bool, options: Document) -> UpdateResult:
        reply = self._run(_commands.update(self.name, filter, change, many, upsert, options))
        upserted = reply.get("upserted", [])
        return UpdateResult(reply["n"] - len(upserted), reply["nModified"], upserted[0]["_id"] if upserted else None, reply.get("rev"))

    def update_one(self, /, filter: Filter, update: Update, upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, operators(update), False, upsert, options)

    def update_many(self, /, filter: Filter, update: Update, upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, operators(update), True, upsert, options)

    def replace_one(self, /, filter: Filter, replacement: Any, upsert: bool = False, **options: Any) -> UpdateResult:
        return self._update(filter, _commands.replacement(replacement), False, upsert, options)

    def delete_one(self, /, filter: Filter, **options: Any) -> DeleteResult:
        return DeleteResult(self._run(_commands.delete(self.name, filter, False, options))["n"])

    def delete_many(self, /, filter: Filter, **options: Any) -> DeleteResult:
        return DeleteResult(self._run(_commands.delete(self.name, filter, True, options))["n"])

    def _find_and_modify(self, filter: Filter, projection: Projection | None, sort: Keys | None, **options: Any) -> D | None:
        named = driver_fields(fields=keys_of(projection), sort=keys_of(sort), **options)
        found = self._run({"findAndModify": self.name, "query": filter, **named})["value"]
        return None if found is None else self._convert(found)

    def find_one_and_update(self, filter: Filter, update: Update, projection: Projection | None = None, sort: Keys | None = None,
                            upsert: bool = False, return_document: bool = ReturnDocument.BEFORE, **options: Any) -> D | None:
        options.setdefault("new", return_document)
        return self._find_and_modify(filter, projection, sort, update=operators(update), upsert=upsert, **options)

    def find_one_and_replace(self, filter: Filter, replacement: Any, projection: Projection | None = None, sort: Keys | None = None,
                             upsert: bool = False, return_document: bool = ReturnDocument.BEFORE, **options: Any) -> D | None:
        document = _commands.replacement(replacement)
        options.setdefault("new", return_document)
        return self._find_and_modify(filter, projection, sort, update=document, upsert=upsert, **options)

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
        named = driver_fields(filter=filter, projection=keys_of(projection), sort=sort, skip=skip, limit=limit and abs(limit), **options)
        named.update(fields(hint=options.get("hint")))
        cursor = Cursor(self._connection, {"find": self.name, **named}, self._convert)
        cursor.collection = self
        return cursor

    def find_one(self, filter: Any = None, projection: Projection | None = None, **options: Any) -> D | None:
        """A filter that is not a mapping is taken for an _id."""
        if filter is not None and not isinstance(filter, (dict, Mapping)):
            filter = {"_id": filter}
        if filter and len(filter) == 1 and type(filter.get("_id")) in (str, int) and projection is None and not options:
            return self.get(filter["_id"])
        return next(self.find(filter, projection, **options).limit(1), None)

    def count_documents(self, /, filter: Filter | None = None, *, skip: int = 0, limit: int | None = None, **options: Any) -> int:
        if not skip and limit is None:
            return int(self._run({"count": self.name, **driver_fields(query=filter, **options)})["n"])
        window = [{"$skip": skip}] if limit is None else [{"$skip": skip}, {"$limit": limit}]
        return sum(row["n"] for row in self.aggregate([{"$match": filter or {}}, *window, {"$count": "n"}], **options))

    def estimated_document_count(self, /, **options: Any) -> int:
        """The exact number."""
        return self.count_documents(**options)

    def distinct(self, /, key: str, filter: Filter | None = None, **options: Any) -> list[Any]:
        return list(self._run({"distinct": self.name, "key": key, **driver_fields(query=filter, **options)})["values"])

    def aggregate(self, pipeline: Sequence[Mapping[str, Any]], **options: Any) -> CommandCursor[Document]:
        command = {"aggregate": self.name, "pipeline": pipeline, **driver_fields(**options)}
        cursor = CommandCursor(self._connection, command, document_of)
        cursor._accept(self._connection.run_long(command)["cursor"])
        return cursor

    def watch(self, filter: Filter | None = None, *, resume_after: int | None = None, newest_only: bool = False) -> ChangeStream:
        """Changes from now on. The filter applies to the changed documents; deletions always pass."""
        return ChangeStream(self._connection, {"watch": self.name, **fields(filter=filter, after=resume_after, newest_only=newest_only)})

    def create_index(self, /, keys: Keys, **options: Any) -> str:
        """Returns the name when the index is built. Options: name, unique, sparse, expire_after_seconds, and so on."""
        return self.create_indexes([IndexModel(keys, **options)])[0]

    def create_indexes(self, /, indexes: Iterable[Any], **options: Any) -> list[str]:
        """Takes IndexModels, also pymongo's. The indexes before one that fails stay."""
        specs = [driver_fields(**index.document) for index in indexes]
        for spec in specs:
            # An ordinary index answers every query that a hashed one does.
            spec["key"] = {field: 1 if kind == "hashed" else kind for field, kind in spec["key"].items()}
        self._connection.run_long({"createIndexes": self.name, "indexes": specs, **driver_fields(**options)})
        return [spec["name"] for spec in specs]

    def drop_index(self, name: Keys) -> None:
        """Takes the name of an index or its keys. A list of strings is a list of names."""
        are_names = not isinstance(name, Mapping) and all(isinstance(item, str) for item in name)
        self._run({"dropIndexes": self.name, "index": name if are_names else index_name(self._connection, self.name, name)})

    def drop_indexes(self) -> None:
        self.drop_index("*")

    def list_indexes(self) -> IndexList:
        """The indexes that were created, each with its state. _id needs none."""
        return list_indexes(self._connection, self.name)

    def index_information(self) -> dict[str, Document]:
        """The indexes by name in pymongo's form, which includes _id_."""
        if self.name not in self.database.list_collection_names():
            return {}
        information: dict[str, Document] = {"_id_": {"v": 2, "key": [("_id", 1)]}}
        for index in self.list_indexes():
            name = index.pop("name")
            if index.pop("state") != "failed" and index["key"] != {"_id": 1}:
                information[name] = {"v": 2, **index, "key": list(index["key"].items())}
        return information

    def drop(self, /, **options: Any) -> None:
        """Deletes all documents, the indexes and the policy. Sync passes that on. Old versions stay in the history."""
        self._connection.run_long({"drop": self.name, **driver_fields(**options)})

    def rename(self, /, new_name: str, **options: Any) -> None:
        raise NotImplementedError('a collection cannot be renamed; copy it with aggregate([{"$merge": new_name}]), then drop it')

    def set_policy(self, /, **policy: Any) -> None:
        """Replaces the whole policy: history_ms, versions_max, expire_after_ms, append_only, schema, schema_warns, merge_fields."""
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
