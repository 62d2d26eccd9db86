"""The hooks of native/codec.h: they convert the values that JSON lacks to and from BSON."""

import dataclasses
import enum
import re
import struct
import sys
from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from functools import singledispatch
from typing import Any, Callable, NoReturn
from uuid import UUID

from . import _decimal128
from ._dataclasses import to_document
from ._numpy import from_numpy
from ._pydantic import from_model, is_model
from .errors import error_of
from .values import Binary, ObjectId, RawValue, Regex, Vector

DOCUMENT, _BINARY, _OBJECT_ID, _DATE, _REGEX, _DECIMAL = 3, 5, 7, 9, 11, 19
_UUID_SUBTYPE, _VECTOR_SUBTYPE = 4, 9
_FLOAT32_HEADER = b"\x27\x00"
_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
_MILLISECOND = timedelta(milliseconds=1)
_REGEX_FLAGS = {"i": re.I, "m": re.M, "s": re.S, "x": re.X}


def _typed(bson_type: int, data: bytes) -> bytes:
    return bytes([bson_type]) + data


def _binary(data: bytes, subtype: int = 0) -> bytes:
    return _typed(_BINARY, len(data).to_bytes(4, "little") + bytes([subtype]) + data)


def _date(value: datetime) -> bytes:
    if value.utcoffset() is None:
        value = value.replace(tzinfo=timezone.utc)
    if type(value) is not datetime:  # pendulum 2 cannot divide its own kind of difference
        value = datetime.combine(value.date(), value.timetz())
    return struct.pack("<Bq", _DATE, (value - _EPOCH) // _MILLISECOND)


def _regex(value: Regex) -> bytes:
    if not isinstance(value.pattern, str) or "\0" in value.pattern + value.flags:
        raise ValueError(r"a regular expression must be a str without the character U+0000; write that as \x00")
    return _typed(_REGEX, f"{value.pattern}\0{''.join(sorted(value.flags))}\0".encode())


def _pattern(value: Any) -> Regex:
    return Regex(value.pattern, "".join(letter for letter, flag in _REGEX_FLAGS.items() if value.flags & flag))


def _untyped(value: Any) -> Any:
    """Keeps the encoder from taking the first of a user's bytes for a BSON type."""
    return _binary(value) if isinstance(value, bytes) else value


def _from_pymongo(value: Any) -> Any:
    if value._type_marker == _REGEX:
        return _pattern(value)
    if hasattr(value, "as_doc"):  # DBRef
        return value.as_doc()
    document = sys.modules["bson"].encode({"": value})
    return _typed(document[4], document[6:-1])


def simplify(value: Any) -> Any:
    """Returns a simpler value, or bytes: a BSON type followed by the encoded value."""
    # This comes first, because pymongo's Code, Int64 and Binary are subclasses of str, int and bytes.
    if "bson" in sys.modules and isinstance(getattr(type(value), "_type_marker", None), int):
        return _from_pymongo(value)
    return _simplify_by_type.dispatch(type(value))(value)


@singledispatch
def _simplify_by_type(value: Any) -> Any:
    if dataclasses.is_dataclass(type(value)):
        return to_document(value)
    if is_model(type(value)):
        return _untyped(from_model(value))
    if (numpy := sys.modules.get("numpy")) and isinstance(value, (numpy.ndarray, numpy.generic)):
        return _untyped(from_numpy(value))
    if hasattr(type(value), "tolist"):  # array.array, pandas, PyTorch
        return _untyped(value.tolist())
    raise TypeError(f"cannot store a value of type {type(value).__name__}; "
                    "convert it to dict, list, str, int, float, bytes, datetime, UUID, Decimal or a dataclass")


_SIMPLIFIERS: dict[type, Callable[[Any], Any]] = {
    datetime: _date,
    UUID: lambda value: _binary(value.bytes, _UUID_SUBTYPE),
    bytes: lambda value: _binary(bytes(value), getattr(value, "subtype", 0)),
    bytearray: lambda value: _binary(bytes(value)),
    memoryview: lambda value: _binary(bytes(value)),
    Binary: lambda value: _binary(value.data, value.subtype),
    Vector: lambda value: _binary(_FLOAT32_HEADER + value.numbers.tobytes(), _VECTOR_SUBTYPE),
    Decimal: lambda value: _typed(_DECIMAL, _decimal128.encode(value)),
    ObjectId: lambda value: _typed(_OBJECT_ID, value.binary),
    RawValue: lambda value: _typed(value.type, value.data),
    Regex: _regex,
    re.Pattern: _pattern,
    enum.Enum: lambda value: _untyped(value.value),
    str: str.__str__,
    Mapping: lambda value: dict(value.items()),
    list: list,
    tuple: list,
    int: int,
    float: float,
}
for _type, _simplifier in _SIMPLIFIERS.items():
    _simplify_by_type.register(_type, _simplifier)


def _restore_binary(subtype: int, data: bytes) -> Any:
    if subtype == _UUID_SUBTYPE and len(data) == 16:
        return UUID(bytes=data)
    if subtype == _VECTOR_SUBTYPE and data.startswith(_FLOAT32_HEADER) and len(data) % 4 == 2:
        return Vector(data[2:])
    return Binary(data, subtype) if subtype else data


def restore(bson_type: int, data: bytes) -> Any:
    if bson_type == _DATE:
        try:
            return _EPOCH + _MILLISECOND * int.from_bytes(data, "little", signed=True)
        except OverflowError:
            return RawValue(bson_type, data)
    if bson_type == _BINARY:
        return _restore_binary(data[4], data[5:])
    if bson_type == _DECIMAL:
        return _decimal128.decode(data)
    if bson_type == _OBJECT_ID:
        return ObjectId(data)
    if bson_type == _REGEX:
        return Regex(*data[:-1].decode().split("\0"))
    return RawValue(bson_type, data)


def refuse(error: BaseException, path: str) -> NoReturn:
    """Raises an error of the encoder again, with a code and the path of the value."""
    codes = {BufferError: "E_DOC_TOO_LARGE", RecursionError: "E_DOC_TOO_DEEP", TypeError: "E_BSON", ValueError: "E_BSON"}
    field = path[:200]
    for kind, code in codes.items():
        if isinstance(error, kind):
            raise error_of({"code": code, "field": field, "message": f"{code}: field {field!r}: {error}"})
    raise error
