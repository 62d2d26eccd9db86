"""Runs any number of mixed writes, in as many commands as the library's limits need."""

from typing import Any

from . import _commands
from ._connection import Connection, Document, encoded
from ._insert_many import batches, set_id
from .errors import BulkWriteError, LockstepError
from .results import BULK_COUNTS, empty_bulk_result

_KINDS = ("InsertOne", "UpdateOne", "UpdateMany", "ReplaceOne", "DeleteOne", "DeleteMany")


def _command_of(collection: str, request: Any) -> Document:
    kind = next((base.__name__ for base in type(request).__mro__ if base.__name__ in _KINDS), None)
    if kind is None:
        raise TypeError(f"a request must be one of {', '.join(_KINDS)}, not {type(request).__name__}")
    if kind == "InsertOne":
        return {"insert": collection, "documents": [_commands.document_of(request._doc)]}
    options = {name: getattr(request, "_" + name, None) for name in ("array_filters", "collation", "sort")}
    if kind.startswith("Delete"):
        return _commands.delete(collection, request._filter, kind == "DeleteMany", options)
    change = _commands.replacement(request._doc) if kind == "ReplaceOne" else _commands.operators(request._doc)
    return _commands.update(collection, request._filter, change, kind == "UpdateMany", bool(request._upsert), options)


def _run(connection: Connection, command: Document) -> Document:
    try:
        return {"writeErrors": [], **connection.run(command)}
    except LockstepError as error:
        if "writeErrors" not in error.details:
            raise
        return error.details


def bulk_write(connection: Connection, collection: str, requests: list[Any], options: Document) -> Document:
    """All requests are encoded first, so that a value of a wrong type writes nothing."""
    if not requests:
        raise ValueError("bulk_write needs at least one request")
    commands = [_command_of(collection, request) for request in requests]
    values = list(map(encoded, commands))
    total = empty_bulk_result()
    for batch in batches(values):
        reply = _run(connection, {"bulkWrite": 1, "commands": values[batch.start:batch.stop], **options})
        for name in BULK_COUNTS:
            total[name] += reply[name]
        for name in ("upserted", "writeErrors"):
            total[name] += [{**entry, "index": batch[entry["index"]]} for entry in reply[name]]
        refused = {batch[error["index"]] for error in reply["writeErrors"]}
        for index, id in zip((index for index in batch if "insert" in commands[index] and index not in refused), reply["ids"]):
            set_id(requests[index]._doc, id)
        if refused and options["ordered"]:
            break
    for error in total["writeErrors"]:
        _, [statement] = commands[error["index"]].values()
        error.update(errmsg=error["message"], op=statement)
    if total["writeErrors"]:
        raise BulkWriteError({**total["writeErrors"][0], **total})
    return total
