"""What operations return. `rev` is the revision of the last document that was written."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, TypeVar

D = TypeVar("D")


class _WriteResult:
    acknowledged = True


@dataclass
class InsertOneResult(_WriteResult):
    inserted_id: Any
    rev: str


@dataclass
class InsertManyResult(_WriteResult):
    inserted_ids: list[Any]


@dataclass
class UpdateResult(_WriteResult):
    matched_count: int
    modified_count: int
    upserted_id: Any
    rev: str | None


@dataclass
class DeleteResult(_WriteResult):
    deleted_count: int


@dataclass
class Versioned(Generic[D]):
    """A document with its metadata. Pass `rev` as expect_rev to write only if the document has not changed."""

    document: D
    rev: str
    updated_at: datetime
    expires_at: datetime | None
