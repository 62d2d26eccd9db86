"""BSON types that Python lacks."""

import array
import os
import re
import time
from dataclasses import dataclass
from typing import Iterable, Iterator


@dataclass(frozen=True, order=True, init=False)
class ObjectId:
    """MongoDB's identifier, from 24 hex digits or 12 bytes. Without an argument, a new one."""

    binary: bytes

    def __init__(self, value: str | bytes | None = None) -> None:
        if value is None:
            value = int(time.time()).to_bytes(4, "big") + os.urandom(8)
        if isinstance(value, str) and re.fullmatch(r"[0-9a-fA-F]{24}", value):
            value = bytes.fromhex(value)
        if not isinstance(value, bytes) or len(value) != 12:
            raise ValueError(f"an ObjectId has 24 hex digits or 12 bytes, not {value!r}")
        object.__setattr__(self, "binary", value)

    def __eq__(self, other: object) -> bool:
        """Also equal to pymongo's ObjectId of the same bytes, whose hash it shares."""
        if isinstance(other, ObjectId) or getattr(other, "_type_marker", None) == 7:
            return bool(self.binary == getattr(other, "binary"))
        return NotImplemented

    def __hash__(self) -> int:
        return hash(self.binary)

    def __str__(self) -> str:
        return self.binary.hex()

    def __repr__(self) -> str:
        return f"ObjectId('{self}')"


@dataclass(frozen=True)
class Regex:
    """A regular expression in RE2's syntax. `flags` has letters of "imsx"."""

    pattern: str
    flags: str = ""


@dataclass(frozen=True)
class Binary:
    """Bytes with a BSON subtype."""

    data: bytes
    subtype: int


@dataclass(init=False)
class Vector:
    """An embedding of 32-bit floats. It takes less than a third of the space of a list."""

    numbers: "array.array[float]"

    def __init__(self, numbers: Iterable[float]) -> None:
        self.numbers = array.array("f", numbers)

    def __len__(self) -> int:
        return len(self.numbers)

    def __iter__(self) -> Iterator[float]:
        return iter(self.numbers)

    def __getitem__(self, index: int) -> float:
        return self.numbers[index]


@dataclass(frozen=True)
class RawValue:
    """Any other value as BSON encodes it, such as a timestamp or a date after the year 9999. It is written back unchanged."""

    type: int
    data: bytes
