"""Keys, values and key ranges, and their JSON form."""

import base64
from typing import Any, Iterable, NamedTuple, Union

from .errors import InvalidArgument

Data = Union[bytes, str]
Json = dict[str, Any]


def to_bytes(data: Data) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"keys and values are bytes or str, not {type(data).__name__}")


def encode(data: bytes) -> str:
    return base64.b64encode(data).decode()


def bytes_field(message: Json, name: str) -> bytes:
    return base64.b64decode(message.get(name, ""))


class Row(NamedTuple):
    """`stamp` is the commit timestamp of the value, or 0 for a transaction's own write."""

    key: bytes
    value: bytes
    stamp: int


def rows_field(message: Json, name: str) -> list[Row]:
    return [Row(bytes_field(row, "key"), bytes_field(row, "value"), int(row.get("stamp", 0))) for row in message.get(name, [])]


class Span(NamedTuple):
    """The keys from `begin` up to, but without, `end`. An empty `end` means no end."""

    begin: bytes
    end: bytes

    def contains(self, key: bytes) -> bool:
        return self.begin <= key and (not self.end or key < self.end)

    def to_json(self) -> Json:
        return {"begin": encode(self.begin), "end": encode(self.end)}


def span_of(begin: Data, end: Data, prefix: Data | None) -> Span:
    if prefix is None:
        return Span(to_bytes(begin), to_bytes(end))
    if begin or end:
        raise InvalidArgument("give either prefix, or begin and end")
    stem = to_bytes(prefix).rstrip(b"\xff")
    return Span(to_bytes(prefix), stem[:-1] + bytes([stem[-1] + 1]) if stem else b"")


def key_list(keys: Iterable[Data]) -> list[bytes]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("get_many takes a list of keys; use get for one key")
    return [to_bytes(key) for key in keys]


def check_limit(limit: int | None) -> None:
    if limit is not None and (not isinstance(limit, int) or limit < 1):
        raise InvalidArgument(f"limit must be a positive integer or None, not {limit!r}")
