"""Converts between dataclasses and documents."""

import dataclasses
import enum
import functools
import typing
from types import NoneType, UnionType
from typing import Any

from ._pydantic import is_model, to_model


def to_document(instance: Any) -> dict[str, Any]:
    """An _id of None is left out, so that the store makes one."""
    document = {field.name: getattr(instance, field.name) for field in dataclasses.fields(instance)}
    if document.get("_id") is None:
        document.pop("_id", None)
    return document


@functools.lru_cache(maxsize=1024)
def _fields(cls: Any) -> list[tuple[str, Any, bool]]:
    """Name, type, and whether __init__ takes it."""
    hints = typing.get_type_hints(cls)
    return [(field.name, hints[field.name], field.init) for field in dataclasses.fields(cls)]


def _instance(cls: Any, document: dict[str, Any]) -> Any:
    present = [(name, convert(hint, document[name]), init) for name, hint, init in _fields(cls) if name in document]
    try:
        instance = cls(**{name: value for name, value, init in present if init})
    except TypeError as error:
        raise TypeError(f"the document with _id {document.get('_id')!r} does not fit {cls.__name__}: {error}") from error
    for name, value, init in present:
        if not init:
            object.__setattr__(instance, name, value)
    return instance


def _sequence(origin: Any, arguments: tuple[Any, ...], values: list[Any]) -> Any:
    if origin is tuple and ... not in arguments and len(arguments) == len(values):
        return tuple(map(convert, arguments, values))
    items = [convert(arguments[0], value) for value in values] if arguments else values
    return tuple(items) if origin is tuple else items


def convert(hint: Any, value: Any) -> Any:
    """Rebuilds the dataclasses, enums and tuples that a type hint names. Other values stay as they were read."""
    if value is None:
        return None
    origin, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if origin in (typing.Union, UnionType):
        choices = [choice for choice in arguments if choice is not NoneType]
        return convert(choices[0], value) if len(choices) == 1 else value
    if isinstance(origin, enum.EnumMeta):
        return hint(value)
    if isinstance(value, list):
        return _sequence(origin, arguments, value)
    if isinstance(value, dict) and dataclasses.is_dataclass(origin):
        return _instance(origin, value)
    if isinstance(value, dict) and is_model(origin):
        return to_model(origin, value)
    if isinstance(value, dict) and len(arguments) == 2:
        return {name: convert(arguments[1], item) for name, item in value.items()}
    return value
