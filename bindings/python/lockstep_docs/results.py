"""What operations return. `rev` is the revision of the last document that was written."""

from dataclasses import dataclass
from datetime import datetime
from typing import Any, Generic, TypeVar

D = TypeVar("D")
BULK_COUNTS = ("nInserted", "nUpserted", "nMatched", "nModified", "nRemoved")


def empty_bulk_result() -> dict[str, Any]:
    return {"writeErrors": [], "writeConcernErrors": [], **dict.fromkeys(BULK_COUNTS, 0), "upserted": []}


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

    @property
    def did_upsert(self) -> bool:
        return self.upserted_id is not None

    @property
    def raw_result(self) -> dict[str, Any]:
        return {"n": self.matched_count + self.did_upsert, "nModified": self.modified_count, "updatedExisting": self.matched_count > 0,
                "ok": 1.0, **({"upserted": self.upserted_id} if self.did_upsert else {})}


@dataclass
class DeleteResult(_WriteResult):
    deleted_count: int

    @property
    def raw_result(self) -> dict[str, Any]:
        return {"n": self.deleted_count, "ok": 1.0}


@dataclass
class BulkWriteResult(_WriteResult):
    inserted_count: int
    upserted_count: int
    matched_count: int
    modified_count: int
    deleted_count: int
    upserted_ids: dict[int, Any]  # by the index of the request
    bulk_api_result: dict[str, Any]


@dataclass
class Versioned(Generic[D]):
    """A document with its metadata. Pass `rev` as expect_rev to write only if the document has not changed."""

    document: D
    rev: str
    updated_at: datetime
    expires_at: datetime | None
