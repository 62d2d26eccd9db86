"""The exceptions of the package. docs/documents.md of Lockstep explains every code."""

import functools
import sys
from typing import Any


@functools.cache
def _with_pymongo_base(ours: type, theirs: type) -> type:
    """A subclass of both. Its attributes hide the properties of pymongo's class, whose constructor does not run."""
    return type(ours.__name__, (ours, theirs), {"code": None, "details": None, "timeout": False, "_error_labels": frozenset(),
                                                "__reduce__": lambda error: (ours, (error.details,))})


class LockstepError(Exception):
    """An operation failed. `code` is stable, for example "E_UNIQUE". `details` is the whole reply."""

    def __new__(cls: Any, *args: Any, **kwargs: Any) -> Any:
        # In a program that has imported pymongo, its `except` clauses catch our errors too.
        errors = sys.modules.get("pymongo.errors")
        theirs = getattr(errors, cls.__name__, getattr(errors, "WriteError", None))
        joins = cls.__module__ == __name__ and isinstance(theirs, type) and not issubclass(cls, theirs)
        actual: Any = _with_pymongo_base(cls, theirs) if joins else cls
        return Exception.__new__(actual, *args)

    def __init__(self, details: dict[str, Any]) -> None:
        Exception.__init__(self, details)
        self.details = details
        self.code: str = details["code"]
        self.field: str | None = details.get("field")
        self.advice: str | None = details.get("advice")

    def __str__(self) -> str:
        return str(self.details["message"]) + (f" ({self.advice})" if self.advice else "")


# pymongo's names.
PyMongoError = OperationFailure = WriteError = LockstepError


class DuplicateKeyError(LockstepError):
    """Another document has this _id, or this key of a unique index."""


class ConflictError(LockstepError):
    """A document has changed since it was read. Nothing was written."""


class InvalidDocument(LockstepError):
    """A value cannot be stored."""


class DocumentTooLarge(InvalidDocument):
    """A document has more than 16 MiB."""


class BulkWriteError(LockstepError):
    """Some writes were refused. details has writeErrors by index and the counts; after insert_many also the inserted ids."""


class UserErasedError(LockstepError):
    """The hub has erased the user of this namespace. A store that was synced with it has erased its documents too."""


class LockstepWarning(UserWarning):
    """A write succeeded with a warning, for example from a schema that only warns."""


_CLASSES: dict[str, type[LockstepError]] = {
    "E_DUPLICATE_ID": DuplicateKeyError,
    "E_UNIQUE": DuplicateKeyError,
    "E_REV_MISMATCH": ConflictError,
    "E_ERASED": UserErasedError,
    "E_BSON": InvalidDocument,
    "E_DOC_TOO_DEEP": InvalidDocument,
    "E_DOC_TOO_LARGE": DocumentTooLarge,
}


def error_of(reply: dict[str, Any]) -> LockstepError:
    """The exception for a reply with ok: 0."""
    return _CLASSES.get(reply["code"], LockstepError)(reply)
