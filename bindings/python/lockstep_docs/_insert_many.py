"""Inserts any number of documents, in as many commands as the library's limits need."""

from collections.abc import Iterator, MutableMapping
from typing import Any

from ._commands import document_of
from ._connection import Connection, Document, encoded
from .errors import BulkWriteError, LockstepError
from .results import empty_bulk_result
from .values import RawValue

_BATCH_DOCUMENTS = 10_000
_BATCH_BYTES = 16 << 20


def set_id(document: Any, id: Any) -> None:
    """Adds the _id to the caller's dict, as pymongo does."""
    if isinstance(document, (dict, MutableMapping)):
        document.setdefault("_id", id)


def batches(documents: list[RawValue]) -> Iterator[range]:
    start, size = 0, 0
    for index, document in enumerate(documents):
        if index > start and (index - start == _BATCH_DOCUMENTS or size + len(document.data) > _BATCH_BYTES):
            yield range(start, index)
            start, size = index, 0
        size += len(document.data)
    yield range(start, len(documents))


def _insert_batch(connection: Connection, command: Document) -> tuple[list[Any], list[Document]]:
    """The ids and the errors. A failure of the whole command counts for its first document."""
    try:
        return connection.run(command)["ids"], []
    except LockstepError as error:
        if command.get("atomic") or error.code == "E_COMMAND":
            raise
        return error.details.get("ids", []), error.details.get("writeErrors", [{**error.details, "index": 0}])


def insert_many(connection: Connection, command: Document, documents: list[Any]) -> list[Any]:
    """`command` lacks the documents. All are encoded first, so that a value of a wrong type writes nothing."""
    if not documents:
        return []
    values = [encoded(document_of(document)) for document in documents]
    all_ids: list[Any] = []
    errors: list[Document] = []
    for batch in [range(len(values))] if command.get("atomic") else batches(values):
        ids, refused = _insert_batch(connection, {**command, "documents": values[batch.start:batch.stop]})
        all_ids += ids
        errors += [{**error, "index": batch[error["index"]]} for error in refused]
        if refused and (command["ordered"] or len(ids) + len(refused) < len(batch)):
            break
    if errors:
        errors = [{**error, "errmsg": error["message"], "op": documents[error["index"]]} for error in errors]
        raise BulkWriteError({**errors[0], **empty_bulk_result(), "writeErrors": errors, "nInserted": len(all_ids), "ids": all_ids})
    for document, id in zip(documents, all_ids):
        set_id(document, id)
    return all_ids
