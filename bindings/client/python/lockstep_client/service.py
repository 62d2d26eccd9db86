"""ServiceClient: calls and streams of any typed service, as JSON."""

import contextlib
import json
import re
import ssl
import time
import uuid
from typing import Generator, Iterable, Iterator

from ._attempt import Attempt, Idle, Rejected
from ._keys import Json
from ._node import CallFailed
from ._rotation import Rotation, attempts, nodes_at
from .errors import (InDoubt, Internal, InvalidArgument, LockstepError, PermissionDenied, ResourceExhausted, Unauthenticated, Unavailable,
                     Unimplemented)

NAME = "[A-Za-z_][A-Za-z0-9_]*"
HEADER_VALUE = "[!-~]([ -~]*[!-~])?"
KEY_LENGTH_MAX = 256
SECONDS_MAX = 86_400
FAILOVER_SECONDS_MAX = 3600
# Multiples of `failover_after`. A stream must stay open for twice the patience to count as served.
PATIENCE_FACTOR_MAX = 8
IDLE_FACTOR = 20
# A member can give these without looking up the key, so they say nothing about an earlier attempt.
REFUSALS = (Unauthenticated, PermissionDenied, Unimplemented, Internal)


def matches(pattern: str, text: object) -> bool:
    return isinstance(text, str) and re.fullmatch(pattern, text) is not None


def checked_seconds(name: str, seconds: float, longest: int = SECONDS_MAX) -> float:
    if not (isinstance(seconds, (int, float)) and 0.001 <= seconds <= longest):
        raise InvalidArgument(f"{name} must be from 0.001 to {longest} seconds")
    return seconds


def serialize(request: Json | None) -> bytes:
    if not isinstance(request, dict | None):
        raise InvalidArgument(f"a request is a dict, not {type(request).__name__}")
    try:
        return json.dumps(request or {}, allow_nan=False, ensure_ascii=False, separators=(",", ":")).encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise InvalidArgument(f"the request is not JSON-serializable (give bytes as base64, and NaN as a string): {error}") from None


class Retries:
    """The attempts of one call, or of one stream until a member serves it."""

    def __init__(self, rotation: Rotation, timeout: float, failover_after: float) -> None:
        self.deadline = time.monotonic() + timeout
        self._rotation = rotation
        self._failover_after = failover_after
        self._failures: dict[int, CallFailed] = {}
        self._first_failure: float | None = None

    def __iter__(self) -> Iterator[int]:
        for _ in attempts(self.deadline - time.monotonic()):
            yield from self._rotation.round()

    def patience(self) -> float:
        """Grows during an outage, because a cluster that is merely slow would otherwise never get to answer."""
        outage = 0 if self._first_failure is None else time.monotonic() - self._first_failure
        return min(max(self._failover_after, outage / len(self._rotation.nodes)), PATIENCE_FACTOR_MAX * self._failover_after)

    def note(self, index: int, failure: CallFailed) -> bool:
        """Returns whether another attempt may do better."""
        # An attempt that the deadline cut short says less than the one before.
        if index not in self._failures or time.monotonic() < self.deadline:
            self._failures[index] = failure
        if self._first_failure is None:
            self._first_failure = time.monotonic()
        if isinstance(failure, Rejected) or not failure.is_final:
            self._rotation.leave(index)
        if isinstance(failure, Rejected):
            return sum(isinstance(one, Rejected) for one in self._failures.values()) < len(self._rotation.nodes)
        return isinstance(failure.error, Unavailable)

    def timed_out(self) -> Unavailable:
        return Unavailable("; ".join(["no answer in time", *(str(failure.error) for failure in self._failures.values())]))


class ServiceClient:
    """A client of one typed service, such as "jobs.Queue". Threads may share it, and it survives a fork.

    `endpoints` are "HOST:PORT" or URLs, as a list or separated by commas. Messages are dicts in proto3's JSON form: responses omit zero
    values and have 64-bit integers as strings. A member that is frozen or without a quorum is left after about `failover_after` seconds.
    """

    def __init__(self, endpoints: str | Iterable[str], service: str, *, token: str | None = None, tls: ssl.SSLContext | None = None,
                 timeout: float = 10, failover_after: float = 1, max_response_bytes: int = 64 << 20) -> None:
        if not matches(rf"{NAME}(\.{NAME})*", service):
            raise InvalidArgument(f"{service!r} is not a service name such as 'jobs.Queue'")
        if token is not None and not matches(HEADER_VALUE, token):
            raise InvalidArgument("a token must have printable ASCII characters only, with no line break and no space at its ends")
        if not (isinstance(max_response_bytes, int) and max_response_bytes > 0):
            raise InvalidArgument("max_response_bytes must be a positive integer")
        self._service = service
        self._credentials = {} if token is None else {"Authorization": f"Bearer {token}"}
        self._timeout = checked_seconds("timeout", timeout)
        self._failover_after = checked_seconds("failover_after", failover_after, FAILOVER_SECONDS_MAX)
        self._bytes_max = max_response_bytes
        self._rotation = Rotation(nodes_at(endpoints, tls, None, failover_after))

    def __enter__(self) -> "ServiceClient":
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Closes the idle connections."""
        self._rotation.close()

    def call(self, method: str, request: Json | None = None, *, idempotency_key: str | None = None, timeout: float | None = None,
             max_staleness: float = 0) -> Json:
        """Returns the response. All attempts carry one key, by default a random one, so a command takes effect at most once.

        After InDoubt, repeat the call with the error's `idempotency_key`. A query's answer may be `max_staleness` seconds old.
        """
        key = str(uuid.uuid4()) if idempotency_key is None else idempotency_key
        path, body, headers = self._path(method), serialize(request), self._headers(key, max_staleness)
        retries = Retries(self._rotation, self._timeout_or(timeout), self._failover_after)
        is_in_doubt = False
        for index in retries:
            if time.monotonic() >= retries.deadline:
                break
            try:
                return self._attempt(index, path, retries).call(body, headers, retries.deadline)
            except CallFailed as failure:
                error: LockstepError = failure.error
                is_in_doubt |= not failure.nothing_happened
                if retries.note(index, failure):
                    continue
                is_answer = failure.nothing_happened and not isinstance(failure, Rejected) and not isinstance(error, REFUSALS)
            if not is_in_doubt:
                raise error
            if not is_answer:
                raise InDoubt(str(error), key) from error
            # An overloaded member refuses before it looks up the key, but may not do so for long.
            if not isinstance(error, ResourceExhausted):
                raise error
        raise InDoubt(str(retries.timed_out()), key) if is_in_doubt else retries.timed_out()

    def stream(self, method: str, request: Json | None = None, *, timeout: float | None = None) -> Generator[Json, None, None]:
        """Yields each message once and in order. After a failure, it resumes at any member with the last message's `cursor`.

        It raises Unavailable if no member serves the stream for `timeout` seconds. An idle stream does not time out.
        """
        # The key protects a command that is passed here by mistake.
        headers = self._headers(str(uuid.uuid4()))
        return self._follow(self._path(method), json.loads(serialize(request)), headers, self._timeout_or(timeout))

    def _follow(self, path: str, request: Json, headers: dict[str, str], timeout: float) -> Generator[Json, None, None]:
        while True:
            retries = Retries(self._rotation, timeout, self._failover_after)
            for index in retries:
                attempt = self._attempt(index, path, retries)
                try:
                    with contextlib.closing(attempt.stream(serialize(request), headers, IDLE_FACTOR * self._failover_after)) as messages:
                        for message in messages:
                            request.pop("cursor", None)
                            if "cursor" in message:
                                request["cursor"] = message["cursor"]
                            yield message
                    return
                except Idle:
                    break
                except CallFailed as failure:
                    if not retries.note(index, failure):
                        raise failure.error from None
                    if attempt.is_served:
                        break
            else:
                raise retries.timed_out()

    def _attempt(self, index: int, path: str, retries: Retries) -> Attempt:
        return Attempt(self._rotation.nodes[index], path, retries.patience(), self._bytes_max)

    def _timeout_or(self, timeout: float | None) -> float:
        return self._timeout if timeout is None else checked_seconds("timeout", timeout)

    def _path(self, method: str) -> str:
        if not matches(NAME, method):
            raise InvalidArgument(f"{method!r} is not a method name such as 'Enqueue'")
        return f"/{self._service}/{method}"

    def _headers(self, key: str, max_staleness: float = 0) -> dict[str, str]:
        if not matches(HEADER_VALUE, key) or len(key) > KEY_LENGTH_MAX:
            raise InvalidArgument(f"an idempotency key must have 1 to {KEY_LENGTH_MAX} printable ASCII characters and no space at its ends")
        headers = {**self._credentials, "Idempotency-Key": key}
        if max_staleness:
            headers["Grpc-Metadata-Max-Staleness-Ms"] = str(round(checked_seconds("max_staleness", max_staleness) * 1000))
        return headers
