"""The exceptions of the package. docs/documents.md of Lockstep explains every code."""

from typing import Any


class LockstepError(Exception):
    """An operation failed. `code` is stable, for example "E_UNIQUE". `details` is the whole reply."""

    def __init__(self, details: dict[str, Any]) -> None:
        super().__init__(details)
        self.details = details
        self.code: str = details["code"]
        self.field: str | None = details.get("field")
        self.advice: str | None = details.get("advice")

    def __str__(self) -> str:
        return str(self.details["message"]) + (f" ({self.advice})" if self.advice else "")


class DuplicateKeyError(LockstepError):
    """Another document has this _id, or this key of a unique index."""


class ConflictError(LockstepError):
    """A document has changed since it was read. Nothing was written."""


class InvalidDocument(LockstepError):
    """A value cannot be stored."""


class DocumentTooLarge(InvalidDocument):
    """A document has more than 16 MiB."""


class BulkWriteError(LockstepError):
    """insert_many refused documents. details["writeErrors"] lists them by index, and details["ids"] those that were inserted."""


class LockstepWarning(UserWarning):
    """A write succeeded with a warning, for example from a schema that only warns."""


_CLASSES: dict[str, type[LockstepError]] = {
    "E_DUPLICATE_ID": DuplicateKeyError,
    "E_UNIQUE": DuplicateKeyError,
    "E_REV_MISMATCH": ConflictError,
    "E_BSON": InvalidDocument,
    "E_DOC_TOO_DEEP": InvalidDocument,
    "E_DOC_TOO_LARGE": DocumentTooLarge,
}


def error_of(reply: dict[str, Any]) -> LockstepError:
    """The exception for a reply with ok: 0."""
    return _CLASSES.get(reply["code"], LockstepError)(reply)
