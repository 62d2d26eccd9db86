"""The Ranges service over several nodes: failover, paging, and commits that take effect at most once."""

import os
import time
from typing import Iterator, NamedTuple

from ._keys import Json, Row, Span, bytes_field, encode, rows_field
from ._node import CallFailed, Node
from ._rotation import Rotation, attempts
from .errors import LockstepError, Unavailable, UnknownOutcome

# An id with an older timestamp would leave its transaction less of its lifetime.
STAMP_REUSE_SECONDS = 1


class Committed(NamedTuple):
    transaction_id: bytes
    stamp: int
    results: list[Row]  # of ADD and MAX; empty if the response was lost


class Cluster(Rotation):
    def __init__(self, nodes: list[Node], timeout: float) -> None:
        super().__init__(nodes)
        self.timeout = timeout
        self._recent = (0, float("-inf"))  # a timestamp, and when it arrived

    def now(self) -> int:
        stamp = int(self.ask("begin", {})["read_stamp"])
        self._recent = (stamp, time.monotonic())
        return stamp

    def recent_stamp(self) -> int:
        stamp, arrived = self._recent
        return stamp if time.monotonic() - arrived < STAMP_REUSE_SECONDS else self.now()

    def read(self, keys: list[bytes], stamp: int) -> dict[bytes, Row]:
        answer = self.ask("read", {"keys": [encode(key) for key in keys], "read_stamp": str(stamp)})
        return {row.key: row for row in rows_field(answer, "rows")}

    def pages(self, span: Span, page_rows: int, reverse: bool, stamp: int) -> Iterator[tuple[Span, list[Row]]]:
        """Yields the rows of each page with the range that it covers. All are read at one timestamp."""
        while True:
            wanted = {"range": span.to_json(), "limit": str(page_rows), "reverse": reverse}
            answer = self.ask("read", {"ranges": [wanted], "read_stamp": str(stamp)})
            stamp, page = int(answer["read_stamp"]), answer["ranges"][0]
            if "rest" not in page:
                yield span, rows_field(page, "rows")
                return
            rest = Span(bytes_field(page["rest"], "begin"), bytes_field(page["rest"], "end"))
            yield Span(rest.end, span.end) if reverse else Span(span.begin, rest.begin), rows_field(page, "rows")
            span = rest

    def commit(self, request: Json, begun: int) -> Committed:
        """Sends the request once, under a new id. Any error but UnknownOutcome means that it can never commit."""
        transaction_id = begun.to_bytes(8, "big") + os.urandom(8)
        try:
            answer = self._call(self._current, "commit", {**request, "transaction_id": encode(transaction_id), "sent_once": True})
            if "stamp" in answer:
                return Committed(transaction_id, int(answer["stamp"]), rows_field(answer, "results"))
            reason = "the response is malformed"
        except CallFailed as failure:
            if failure.nothing_happened:
                raise failure.error from None
            reason = str(failure.error)
        stamp = self.outcome(transaction_id, bytes_field(request["writes"][0], "key"))
        if stamp is None:
            raise Unavailable(f"the transaction was aborted after its commit failed ({reason})")
        return Committed(transaction_id, stamp, [])

    def outcome(self, transaction_id: bytes, key: bytes) -> int | None:
        try:
            answer = self.ask("outcome", {"transaction_id": encode(transaction_id), "key": encode(key)})
        except LockstepError as error:
            # The node's assurance is about this call, not about the commit.
            raise UnknownOutcome(str(error).replace("; nothing happened", ""), transaction_id, key) from None
        if answer.get("outcome") == "COMMITTED":
            return int(answer["stamp"])
        if answer.get("outcome") == "NEVER":
            return None
        raise UnknownOutcome("it is older than the history, so only its data can tell", transaction_id, key)

    def _call(self, index: int, method: str, request: Json) -> Json:
        try:
            return self.nodes[index].call(method, request)
        except CallFailed as failure:
            if not failure.is_final:
                self.leave(index)
            raise

    def ask(self, method: str, request: Json) -> Json:
        """For calls that may be repeated: tries every node, until one gives a final answer."""
        reasons = {}
        for _ in attempts(self.timeout):
            for index in self.round():
                try:
                    return self._call(index, method, request)
                except CallFailed as failure:
                    if failure.is_final:
                        raise failure.error from None
                    reasons[index] = str(failure.error)
        raise Unavailable("; ".join(dict.fromkeys(reasons.values())))
