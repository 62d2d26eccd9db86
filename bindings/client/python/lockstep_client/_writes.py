"""Buffered writes, and their effect on a transaction's own reads."""

import re
from typing import Iterable, Literal, NamedTuple

from ._keys import Json, Row, Span, encode
from .errors import AlreadyExists, FailedPrecondition, InvalidArgument

INT64 = range(-2**63, 2**63)


class Write(NamedTuple):
    op: Literal["PUT", "DELETE", "ADD", "MAX", "PUT_IF_ABSENT", "DELETE_RANGE"]
    key: bytes
    value: bytes = b""  # DELETE_RANGE: the end

    def to_json(self) -> Json:
        return {"op": self.op, "key": encode(self.key), "value": encode(self.value)}


def operand(number: int) -> bytes:
    if not isinstance(number, int) or int(number) not in INT64:
        raise InvalidArgument(f"{number!r} is not a 64-bit integer")
    return b"%d" % number


def combine(write: Write, stored: bytes) -> bytes:
    match = re.fullmatch(rb"(-?)0*([0-9]{1,19})", stored)
    if match and (old := int(match[1] + match[2])) in INT64:
        new = old + int(write.value) if write.op == "ADD" else max(old, int(write.value))
        if new in INT64:
            return operand(new)
    raise FailedPrecondition(f"the value of {write.key!r} is not a 64-bit decimal integer, or the sum overflows")


def overlay(writes: list[Write], stored: Iterable[Row], covers: Span | set[bytes]) -> dict[bytes, Row]:
    """Applies the writes to `stored`, which are all rows in `covers`. Raises what the commit would raise."""
    rows = {row.key: row for row in stored}
    for write in writes:
        op, key, value = write
        if op == "DELETE_RANGE":
            deleted = Span(key, value)
            rows = {row.key: row for row in rows.values() if not deleted.contains(row.key)}
        elif covers.contains(key) if isinstance(covers, Span) else key in covers:
            old = rows.pop(key, None)
            if old and op == "PUT_IF_ABSENT":
                raise AlreadyExists(f"the key {key!r} exists")
            if op != "DELETE":
                rows[key] = Row(key, combine(write, old.value) if old and op in ("ADD", "MAX") else value, 0)
    return rows
