"""Converts between documents and the models of pydantic 1 and 2, which is imported only by programs that have such models."""

import enum
import importlib
import sys
from collections import deque
from datetime import datetime
from decimal import Decimal
from typing import Any
from uuid import UUID

_STORED_AS_THEY_ARE = (str, int, float, bytes, bytearray, datetime, Decimal, UUID, enum.Enum, type(None))


def is_model(cls: Any) -> bool:
    modules = (sys.modules.get("pydantic.main"), sys.modules.get("pydantic.v1.main"))
    return isinstance(cls, type) and any(issubclass(cls, getattr(module, "BaseModel", ())) for module in modules)


def _as_json(value: Any) -> Any:
    """The form that pydantic parses again, such as a str for a date or a URL. The codec converts or refuses what has none."""
    if hasattr(value, "get_secret_value"):  # its JSON is a row of asterisks
        raise TypeError(f"cannot store a {type(value).__name__}; exclude the field, or give it a serializer that reveals it")
    if hasattr(value, "tolist") or type(value).__module__.startswith(("lockstep_docs.", "bson.")):
        return value
    try:
        if "pydantic_core" in sys.modules:
            return sys.modules["pydantic_core"].to_jsonable_python(value)
        return importlib.import_module("pydantic.json").pydantic_encoder(value)
    except (TypeError, ValueError):
        return value


def _storable(value: Any) -> Any:
    if isinstance(value, dict):
        return {name if isinstance(name, str) else str(_as_json(name)): _storable(item) for name, item in value.items()}
    if isinstance(value, (list, tuple, set, frozenset, deque)):
        return [_storable(item) for item in value]
    return value if isinstance(value, _STORED_AS_THEY_ARE) else _as_json(value)


def from_model(model: Any) -> Any:
    """Fields have their aliases as names. An _id of None is left out, so that the store makes one."""
    dumped = _storable(model.model_dump(by_alias=True, round_trip=True) if hasattr(model, "model_dump") else model.dict(by_alias=True))
    if isinstance(dumped, dict) and dumped.get("_id") is None:
        dumped.pop("_id", None)
    return dumped


def to_model(cls: Any, document: dict[str, Any]) -> Any:
    is_version_2 = hasattr(cls, "model_validate")
    fields = (cls.model_fields if is_version_2 else cls.__fields__).values()
    if not any("_id" in (field.alias, getattr(field, "validation_alias", None)) for field in fields):
        document = {name: value for name, value in document.items() if name != "_id"}  # the model may forbid extra fields
    return cls.model_validate(document, strict=False) if is_version_2 else cls.parse_obj(document)
