"""Transaction: reads at one timestamp, and buffered writes."""

from typing import Iterable

from ._cluster import Cluster, Committed
from ._keys import Data, Row, Span, check_limit, encode, key_list, span_of, to_bytes
from ._writes import Write, operand, overlay
from .errors import FailedPrecondition, InvalidArgument

TRANSACTION_BYTES_MAX = 3 << 19
TRANSACTION_OPERATIONS_MAX = 10_000


class Transaction:
    """One attempt of Client.transact, for one thread. Reads see its own writes, which no node knows before the commit."""

    def __init__(self, cluster: Cluster, read_stamp: int) -> None:
        self.read_stamp = read_stamp
        self._cluster = cluster
        self._read_keys: set[bytes] = set()
        self._read_spans: set[Span] = set()
        self._writes: list[Write] = []
        self._is_open = True

    def get(self, key: Data) -> bytes | None:
        """Returns None if the key does not exist."""
        return self.get_many([key])[0]

    def get_many(self, keys: Iterable[Data]) -> list[bytes | None]:
        """Returns a value or None for each key, with one request."""
        self._check_open()
        wanted = key_list(keys)
        stored = self._cluster.read(wanted, self.read_stamp)
        self._read_keys.update(wanted)
        rows = overlay(self._writes, stored.values(), set(wanted))
        return [rows[key].value if key in rows else None for key in wanted]

    def range(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None, limit: int | None = None,
              reverse: bool = False) -> list[Row]:
        """As Client.range. A key that another transaction inserts into the part that was read is a conflict too."""
        self._check_open()
        check_limit(limit)
        span = span_of(begin, end, prefix)
        rows: list[Row] = []
        for covered, stored in self._cluster.pages(span, limit or 0, reverse, self.read_stamp):
            rows += sorted(overlay(self._writes, stored, covered).values(), reverse=reverse)
            if limit and len(rows) >= limit:
                # Keys after the last row do not affect the result, so they must not conflict.
                del rows[limit:]
                span = Span(rows[-1].key, span.end) if reverse else Span(span.begin, rows[-1].key + b"\0")
                break
        self._read_spans.add(span)
        return rows

    def put(self, key: Data, value: Data) -> None:
        self._append(Write("PUT", to_bytes(key), to_bytes(value)))

    def insert(self, key: Data, value: Data) -> None:
        """The transaction fails with AlreadyExists if the key exists."""
        self._append(Write("PUT_IF_ABSENT", to_bytes(key), to_bytes(value)))

    def delete(self, key: Data) -> None:
        self._append(Write("DELETE", to_bytes(key)))

    def delete_range(self, begin: Data = b"", end: Data = b"", *, prefix: Data | None = None) -> None:
        """Needs an end or a prefix, so that an empty variable cannot delete everything."""
        if not end and not prefix:
            raise InvalidArgument("delete_range needs an end or a prefix that is not empty")
        self._append(Write("DELETE_RANGE", *span_of(begin, end, prefix)))

    def add(self, key: Data, amount: int) -> None:
        """Adds to a decimal number without reading it, so additions do not conflict. A missing key counts as 0."""
        self._append(Write("ADD", to_bytes(key), operand(amount)))

    def max(self, key: Data, number: int) -> None:
        """Stores `number` unless the key has a larger one, without reading it."""
        self._append(Write("MAX", to_bytes(key), operand(number)))

    def _append(self, write: Write) -> None:
        self._check_open()
        self._writes.append(write)

    def _check_open(self) -> None:
        if not self._is_open:
            raise FailedPrecondition("the transaction has ended: use it only inside the function given to transact")

    def _check_size(self) -> None:
        # The node's HTTP layer would refuse a far larger request with an error that looks temporary.
        operations = len(self._writes) + len(self._read_keys) + len(self._read_spans)
        size = (sum(len(key) + len(value) for _, key, value in self._writes) + sum(map(len, self._read_keys))
                + sum(len(begin) + len(end) for begin, end in self._read_spans))
        if operations > TRANSACTION_OPERATIONS_MAX or size > TRANSACTION_BYTES_MAX:
            raise InvalidArgument(f"the transaction has {operations} operations and {size} bytes, and the limits are "
                                  f"{TRANSACTION_OPERATIONS_MAX} and {TRANSACTION_BYTES_MAX}: split it")

    def _commit(self) -> Committed:
        if not self._writes:
            return Committed(b"", self.read_stamp, [])
        self._check_size()
        request = {"read_stamp": str(self.read_stamp), "read_keys": [encode(key) for key in self._read_keys],
                   "read_ranges": [span.to_json() for span in self._read_spans], "writes": [write.to_json() for write in self._writes]}
        return self._cluster.commit(request, self.read_stamp)
