"""The requests of bulk_write and create_indexes. They have the attributes of pymongo's classes, so that those work too."""

from collections.abc import Mapping, Sequence
from typing import Any

from ._commands import Filter, Keys, Update, keys_of


class InsertOne:
    def __init__(self, document: Any) -> None:
        self._doc = document


class _Filtered:
    def __init__(self, filter: Filter, *, hint: Keys | None = None) -> None:
        self._filter = filter


class DeleteOne(_Filtered):
    """Deletes the first document that matches."""


class DeleteMany(_Filtered):
    """Deletes all documents that match."""


class ReplaceOne:
    def __init__(self, filter: Filter, replacement: Any, upsert: bool = False, *, hint: Keys | None = None,
                 sort: Keys | None = None) -> None:
        self._filter, self._doc, self._upsert, self._sort = filter, replacement, upsert, sort


class _Updating:
    def __init__(self, filter: Filter, update: Update, upsert: bool = False, *, array_filters: Sequence[Filter] | None = None,
                 hint: Keys | None = None, sort: Keys | None = None) -> None:
        self._filter, self._doc, self._upsert, self._sort = filter, update, upsert, sort
        self._array_filters = array_filters


class UpdateOne(_Updating):
    """Updates the first document that matches."""


class UpdateMany(_Updating):
    """Updates all documents that match."""


class IndexModel:
    """The arguments of one create_index."""

    def __init__(self, keys: Keys, **options: Any) -> None:
        key = keys_of(keys) or {}
        name = options.get("name") or "_".join(f"{field}_{kind}" for field, kind in key.items())
        self.document: Mapping[str, Any] = {**options, "key": key, "name": name}
