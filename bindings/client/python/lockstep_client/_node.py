"""HTTP calls to one node: connections, TLS and login."""

import collections
import contextlib
import http.client
import io
import json
import os
import selectors
import socket
import ssl
import time
import urllib.parse
from typing import Any, Callable, Iterator

from . import errors
from ._keys import Json

ERROR_OF_CODE: dict[int, type[errors.LockstepError]] = {
    3: errors.InvalidArgument, 6: errors.AlreadyExists, 7: errors.PermissionDenied, 8: errors.ResourceExhausted,
    9: errors.FailedPrecondition, 10: errors.Conflict, 11: errors.TooOld, 12: errors.FailedPrecondition, 16: errors.Unauthenticated}
# etcd's API gives these the code INVALID_ARGUMENT or UNKNOWN.
LOGIN_ERRORS = ("etcdserver: user name is empty", "etcdserver: authentication failed", "auth: authentication failed")
AUTH_IS_OFF = "etcdserver: authentication is not enabled"
NO_ROUTES = "; the node needs a newer Lockstep, and --enable-grpc-gateway must not be false"
PIECE_BYTES = 64 * 1024


class CallFailed(Exception):
    """`nothing_happened`: the request was never sent, or the node has ruled out a commit."""

    def __init__(self, error: errors.LockstepError, nothing_happened: bool) -> None:
        self.error = error
        self.nothing_happened = nothing_happened

    @property
    def is_final(self) -> bool:
        """Whether other nodes would refuse the request too."""
        return not isinstance(self.error, (errors.Unavailable, errors.ResourceExhausted))


def is_reusable(connection: http.client.HTTPConnection) -> bool:
    if connection.sock is None:
        return False
    # An idle connection becomes readable when the node closes it.
    with selectors.DefaultSelector() as selector:
        selector.register(connection.sock, selectors.EVENT_READ)
        return not selector.select(0)


def parse_object(text: bytes) -> Json | None:
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        return None
    return value if isinstance(value, dict) else None


class WatchedSocket(io.RawIOBase):
    """The source of an HTTPResponse. Unlike a socket's own file, it can be read again after a timeout."""

    def __init__(self, sock: socket.socket, next_wait: Callable[[float], float]) -> None:
        self._sock = sock
        self._next_wait = next_wait
        # http.client closes the socket early after "Connection: close", and counts on a file to keep it open.
        self._holder = sock.makefile("rb", buffering=0)

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        began, silence = time.monotonic(), 0.0
        while True:
            self._sock.settimeout(self._next_wait(silence))
            try:
                return self._sock.recv_into(buffer)
            except TimeoutError:
                silence = time.monotonic() - began

    def close(self) -> None:
        self._holder.close()
        super().close()


class Node:
    """Threads may share it. It has no lock, which a fork could leave held."""

    def __init__(self, endpoint: str, tls: ssl.SSLContext | None, login: Json | None, timeout: float) -> None:
        try:
            url = urllib.parse.urlsplit(endpoint if "://" in endpoint else f"{'https' if tls else 'http'}://{endpoint}")
            if url.scheme not in ("http", "https") or not url.hostname or url.username or url.path.strip("/") or url.port == 0:
                raise ValueError
        except ValueError:
            raise errors.InvalidArgument(f"the endpoint {endpoint!r} is not HOST:PORT, http://HOST:PORT or https://HOST:PORT") from None
        if tls and url.scheme == "http":
            raise errors.InvalidArgument(f"the endpoint {endpoint!r} would ignore the TLS settings: use https://")
        self.address = url.netloc
        self._tls = (tls or ssl.create_default_context()) if url.scheme == "https" else None
        self._login = login
        self._timeout = timeout
        self._token: str | None = None
        self._probed = float("-inf")
        self._idle: collections.deque[tuple[int, http.client.HTTPConnection]] = collections.deque()

    def call(self, method: str, request: Json) -> Json:
        """Raises CallFailed. The request is repeated only if the node rejected its token."""
        path = "/v3/ranges/" + method
        token = self._log_in() if self._token is None else self._token
        try:
            return self._post(path, request, token)
        except CallFailed as failure:
            if not self._login or not isinstance(failure.error, errors.Unauthenticated):
                raise
        return self._post(path, request, self._log_in())

    @contextlib.contextmanager
    def exchange(self, path: str, body: bytes | None, headers: dict[str, str], timeout: float,
                 next_wait: Callable[[float], float] | None = None) -> Iterator[http.client.HTTPResponse]:
        """POSTs the body, or GETs without one. Network errors, also in the caller's block, become CallFailed.

        `timeout` bounds each wait for the node. With `next_wait`, a read instead asks that function how long to wait, again and again.
        It gets the seconds of silence so far, and raises an exception to give up.
        """
        def respond(sock: Any, **options: Any) -> http.client.HTTPResponse:
            source: Any = WatchedSocket(sock, next_wait) if next_wait else sock
            return http.client.HTTPResponse(source, **options)

        connection = self._take_idle() or self._connect(timeout)
        is_complete = False
        try:
            connection.sock.settimeout(timeout)
            connection.response_class = respond  # type: ignore[assignment]
            if body is None:
                connection.request("GET", path, headers=headers)
            else:
                # In pieces, so that the timeout ends a stalled upload but not a slow one.
                pieces = (body[at:at + PIECE_BYTES] for at in range(0, len(body), PIECE_BYTES))
                connection.request("POST", path, pieces, {**headers, "Content-Type": "application/json", "Content-Length": str(len(body))})
            with connection.getresponse() as response:
                yield response
                is_complete = response.isclosed() or response.length == 0
        except (OSError, http.client.HTTPException) as error:
            raise self.unavailable(error) from None
        finally:
            if is_complete:
                self._idle.append((os.getpid(), connection))
            else:
                connection.close()

    def is_alive(self, timeout: float, max_age: float) -> bool:
        """Asks on another connection, unless the node has answered such a probe in the last `max_age` seconds."""
        if time.monotonic() - self._probed < max_age:
            return True
        try:
            with self.exchange("/livez", None, {}, timeout) as response:
                response.read(PIECE_BYTES)
        except CallFailed:
            return False
        # A proxy answers 502 to 504 for a node that is down.
        if response.status >= 500:
            return False
        self._probed = time.monotonic()
        return True

    def close(self) -> None:
        while connection := self._take_idle():
            connection.close()

    def _log_in(self) -> str:
        try:
            token = str(self._post("/v3/auth/authenticate", self._login, "").get("token", "")) if self._login else ""
        except CallFailed as failure:
            if str(failure.error) != AUTH_IS_OFF:
                raise CallFailed(failure.error, nothing_happened=True) from None
            token = ""
        self._token = token
        return token

    def _take_idle(self) -> http.client.HTTPConnection | None:
        while True:
            try:
                owner, connection = self._idle.pop()
            except IndexError:
                return None
            # After a fork, two processes would read each other's responses.
            if owner == os.getpid() and is_reusable(connection):
                return connection
            connection.close()

    def _connect(self, timeout: float) -> http.client.HTTPConnection:
        connection = (http.client.HTTPSConnection(self.address, timeout=timeout, context=self._tls) if self._tls
                      else http.client.HTTPConnection(self.address, timeout=timeout))
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            raise self.unavailable(error, nothing_happened=True) from None
        return connection

    def _post(self, path: str, request: Json, token: str) -> Json:
        headers = {"Grpc-Timeout": f"{round(self._timeout * 1000)}m"}
        if token:
            headers["Authorization"] = token
        with self.exchange(path, json.dumps(request).encode(), headers, self._timeout) as response:
            body = response.read()
        return self._parse(response.status, body)

    def _parse(self, status: int, body: bytes) -> Json:
        answer = parse_object(body)
        if answer is not None and status == 200:
            return answer
        if answer is None or not isinstance(answer.get("code"), int):
            raise self.unavailable(f"HTTP status {status}: {body[:200]!r}{NO_ROUTES if status == 404 else ''}")
        message = str(answer.get("message"))
        kind = ERROR_OF_CODE.get(answer["code"], errors.Unavailable)
        if message.startswith(LOGIN_ERRORS):
            kind = errors.Unauthenticated
        raise CallFailed(kind(message), answer.get("nothing_happened") is True)

    def unavailable(self, reason: object, nothing_happened: bool = False) -> CallFailed:
        return CallFailed(errors.Unavailable(f"{self.address}: {reason}"), nothing_happened)
