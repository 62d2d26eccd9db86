"""One attempt to call a service's method at one member."""

import contextlib
import http.client
import math
import re
import time
from typing import Generator, Iterator

from . import errors
from ._keys import Json
from ._node import ERROR_OF_CODE, PIECE_BYTES, CallFailed, Node, parse_object

SERVICE_ERROR_OF_CODE: dict[int, type[errors.LockstepError]] = {
    **ERROR_OF_CODE, 5: errors.NotFound, 11: errors.OutOfRange, 12: errors.Unimplemented,
    # Another member, or a later attempt, may do better.
    1: errors.Unavailable, 4: errors.Unavailable, 10: errors.Unavailable, 14: errors.Unavailable}
ERROR_OF_STATUS: dict[int, type[errors.LockstepError]] = {
    400: errors.InvalidArgument, 401: errors.Unauthenticated, 403: errors.PermissionDenied, 404: errors.Unimplemented,
    405: errors.Unimplemented, 413: errors.ResourceExhausted, 421: errors.PermissionDenied, 431: errors.InvalidArgument,
    501: errors.Unimplemented}
# These RESOURCE_EXHAUSTED are no refusals: the member dropped a slow subscriber, or the response to a call that it has carried out.
DROPPED = re.compile("has not read for|too many large responses")
# During an upgrade, another member may have the method.
NO_HANDLER = "program has no handler"
SHORTEST_WAIT = 0.001


def in_milliseconds(seconds: float) -> str:
    return f"{max(1, round(seconds * 1000))}m"


class Rejected(CallFailed):
    """An HTTP error without a gRPC code. The endpoint may be something else than a member, so the others are asked too."""


class Idle(Exception):
    """The member is alive, but a probe cannot show that the stream's own connection is."""


class Attempt:
    """A member may hold a call for long, so silence alone is no failure. The attempt fails if the member also ignores a probe."""

    def __init__(self, node: Node, path: str, patience: float, bytes_max: int) -> None:
        self.is_served = False  # whether the member has shown that it can serve the stream
        self._node = node
        self._path = path
        self._patience = patience
        self._bytes_max = bytes_max
        self._deadline = math.inf
        self._silence_max = math.inf
        self._probe_failed = False

    def call(self, body: bytes, headers: dict[str, str], deadline: float) -> Json:
        self._deadline = deadline
        with self._exchange(body, {**headers, "Grpc-Timeout": in_milliseconds(deadline - time.monotonic())}) as response:
            text = next(self._lines(response), b"")
        # Only the messages of a stream end with a line break.
        if text.startswith(b'{"result":') and text.endswith(b"\n"):
            raise CallFailed(errors.InvalidArgument(f"{self._path[1:]} is a stream: use stream()"), nothing_happened=True)
        answer = parse_object(text)
        if answer is None or response.status != 200:
            raise self._failure(response.status, text)
        return answer

    def stream(self, body: bytes, headers: dict[str, str], silence_max: float) -> Generator[Json, None, None]:
        self._silence_max = silence_max
        with self._exchange(body, headers) as response:
            if response.status != 200:
                raise self._failure(response.status, next(self._lines(response), b""))
            if not response.chunked and response.length is None:
                raise self._node.unavailable("the response has no length and no chunks, so a cut would look like its end")
            may_be_cut = False
            for number, line in enumerate(self._lines(response)):
                answer = parse_object(line)
                if number == 0 and answer is not None and not line.endswith(b"\n") and not line.startswith(b'{"error":{"grpc_code"'):
                    raise CallFailed(errors.InvalidArgument(f"{self._path[1:]} is not a stream, but it has run: use call()"), False)
                if answer is None or not isinstance(answer.get("result"), dict):
                    raise self._failure(200, line)
                self.is_served = True
                yield answer["result"]
                may_be_cut = response.getheader("Lockstep-Unframed") is not None
            if may_be_cut:
                raise self._node.unavailable("the proxy speaks HTTP/1.0 to the member, so only an empty response shows the end")

    def _exchange(self, body: bytes, headers: dict[str, str]) -> contextlib.AbstractContextManager[http.client.HTTPResponse]:
        headers = {**headers, "Grpc-Metadata-Quorum-Timeout": in_milliseconds(self._patience)}
        return self._node.exchange(self._path, body, headers, self._at_most(self._patience), self._next_wait)

    def _at_most(self, seconds: float) -> float:
        return max(SHORTEST_WAIT, min(seconds, self._deadline - time.monotonic()))

    def _next_wait(self, silence: float) -> float:
        if time.monotonic() >= self._deadline:
            raise TimeoutError("timed out")
        if silence and self._probe_failed:
            raise TimeoutError("the member does not respond")
        self._probe_failed = silence > 0 and not self._node.is_alive(self._at_most(self._patience), max_age=self._patience / 4)
        # The answer may have arrived during the probe.
        if self._probe_failed:
            return SHORTEST_WAIT
        # Without a quorum, the member would have said so by now.
        self.is_served |= silence > 2 * self._patience
        if silence > self._silence_max:
            raise Idle
        return self._at_most(self._patience / 2)

    def _lines(self, response: http.client.HTTPResponse) -> Iterator[bytes]:
        """Yields lines with their line breaks. The rest after the last one is yielded only if the body is complete."""
        line = bytearray()
        while piece := response.read1(PIECE_BYTES):
            start = 0
            while start < len(piece):
                end = piece.find(b"\n", start) + 1 or len(piece)
                line += piece[start:end]
                start = end
                if len(line) > self._bytes_max:
                    raise CallFailed(errors.ResourceExhausted(f"a response is larger than max_response_bytes ({self._bytes_max})"), False)
                if line.endswith(b"\n"):
                    yield bytes(line)
                    line.clear()
        # http.client notices a cut only in a chunked body.
        if response.length:
            raise self._node.unavailable("the response was cut short")
        if line:
            yield bytes(line)

    def _failure(self, status: int, text: bytes) -> CallFailed:
        answer = parse_object(text) or {}
        # A stream's error has this form, even if it comes before the first message.
        if isinstance(answer.get("error"), dict):
            answer = {"code": answer["error"].get("grpc_code"), "message": answer["error"].get("message")}
        code, message = answer.get("code"), str(answer.get("message"))
        if isinstance(code, int) and 1 <= code <= 16:
            kind = SERVICE_ERROR_OF_CODE.get(code, errors.Internal)
            if kind is errors.Unavailable or (kind is errors.ResourceExhausted and DROPPED.search(message)):
                return self._node.unavailable(message)
            if kind is errors.Unimplemented and NO_HANDLER in message:
                return Rejected(kind(f"{self._node.address}: no method {self._path[1:]}"), nothing_happened=True)
            return CallFailed(kind(message), nothing_happened=True)
        reason = f"HTTP status {status}: {text[:200].decode(errors='replace').strip()!r}"
        if status not in ERROR_OF_STATUS:
            return self._node.unavailable(f"not an answer of a Lockstep service ({reason})")
        if ERROR_OF_STATUS[status] is errors.Unimplemented:
            reason = f"no method {self._path[1:]} ({reason})"
        return Rejected(ERROR_OF_STATUS[status](f"{self._node.address}: {reason}"), nothing_happened=True)
