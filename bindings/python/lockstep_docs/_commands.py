"""Turns the arguments of methods into commands. The library checks names and types of all fields."""

import dataclasses
import re
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta, timezone
from typing import Any

from ._connection import Document
from ._dataclasses import to_document
from ._pydantic import from_model, is_model

Filter = Mapping[str, Any]
Keys = str | Mapping[str, Any] | Sequence[str | tuple[str, Any]]
Projection = Mapping[str, Any] | Iterable[str]
Update = Mapping[str, Any] | Sequence[Mapping[str, Any]]

# pymongo's options that tune a server.
_SERVER_OPTIONS = {"allowDiskUse", "background", "comment", "hint", "maxTimeMS", "maxTimeMs", "noCursorTimeout"}


def _expiry(value: Any) -> Any:
    if isinstance(value, timedelta):
        return datetime.now(timezone.utc) + value
    if isinstance(value, datetime) and value.utcoffset() is None:
        raise ValueError("expires_at has no time zone; use datetime.now(timezone.utc), or a timedelta")
    return value


def fields(**options: Any) -> Document:
    """Renames expect_rev to expectRev, and so on. Leaves out options that are None."""
    named = {}
    for name, value in options.items():
        if value is not None:
            if "_" in name and name != "default_language":
                name = re.sub(r"(?<=.)_(.)", lambda match: match[1].upper(), name)
            named[name] = _expiry(value) if name == "expiresAt" else value
    return named


def document_of(value: Any) -> Document:
    if type(value) is dict:
        return value
    if isinstance(value, Mapping):
        return dict(value.items())
    if dataclasses.is_dataclass(type(value)):
        return to_document(value)
    if is_model(type(value)):
        return document_of(from_model(value))
    raise TypeError(f"a document must be a dict, a dataclass or a pydantic model, not {type(value).__name__}")


def driver_fields(**options: Any) -> Document:
    """As `fields`, without the options that have no effect here."""
    named = {name: value for name, value in fields(**options).items() if name not in _SERVER_OPTIONS}
    if not named.get("bypassDocumentValidation", True):
        del named["bypassDocumentValidation"]
    if "sort" in named:
        named["sort"] = keys_of(named["sort"])
    return named


def documents_of(values: Iterable[Any]) -> list[Any]:
    if isinstance(values, Mapping):
        raise TypeError("insert_many takes a list of documents; use insert_one for one")
    return list(values)


def keys_of(keys: Keys | Projection | None) -> Document | None:
    """The document of a sort, an index or a projection, from any of pymongo's forms."""
    if keys is None:
        return None
    if isinstance(keys, Mapping):
        return dict(keys)
    items: Iterable[Any] = [keys] if isinstance(keys, str) else keys
    return dict((item, 1) if isinstance(item, str) else item for item in items)


def _has_operators(document: Document) -> bool:
    return str(next(iter(document), "")).startswith("$")


def operators(update: Any) -> Document:
    """The library would take a document without operators for a replacement, and drop all other fields."""
    if isinstance(update, (list, tuple)) and update:
        return {"$pipeline": update}
    document = document_of(update)
    if not _has_operators(document):
        raise ValueError('an update needs operators, such as {"$set": {...}}; use replace_one to replace a document')
    return document


def replacement(value: Any) -> Document:
    document = document_of(value)
    if _has_operators(document):
        raise ValueError("the first field of a replacement cannot begin with $; use update_one for operators, or put _id first")
    return document


def _write(name: str, collection: str, statement: Document, options: Document) -> Document:
    named = driver_fields(**options)
    outer = {field: named.pop(field) for field in ("durability", "actor") if field in named}
    return {name: collection, name + "s": [{**named, **statement}], **outer}


def update(collection: str, filter: Filter, change: Document, many: bool, upsert: bool, options: Document) -> Document:
    return _write("update", collection, {"q": filter, "u": change, "multi": many, "upsert": upsert}, options)


def delete(collection: str, filter: Filter, many: bool, options: Document) -> Document:
    if "limit" in options:
        raise TypeError("a delete takes no limit; find the documents first, and delete them by _id")
    return _write("delete", collection, {"q": filter, "limit": 0 if many else 1}, options)
