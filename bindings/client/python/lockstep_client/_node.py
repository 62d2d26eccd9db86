"""HTTP calls to one node: connections, TLS and login."""

import collections
import http.client
import json
import os
import selectors
import ssl
import urllib.parse

from . import errors
from ._keys import Json

ERROR_OF_CODE: dict[int, type[errors.LockstepError]] = {
    3: errors.InvalidArgument, 6: errors.AlreadyExists, 7: errors.PermissionDenied, 8: errors.ResourceExhausted,
    9: errors.FailedPrecondition, 10: errors.Conflict, 11: errors.TooOld, 12: errors.FailedPrecondition, 16: errors.Unauthenticated}
# etcd's API gives these the code INVALID_ARGUMENT or UNKNOWN.
LOGIN_ERRORS = ("etcdserver: user name is empty", "etcdserver: authentication failed", "auth: authentication failed")
AUTH_IS_OFF = "etcdserver: authentication is not enabled"
NO_ROUTES = "; the node needs a newer Lockstep, and --enable-grpc-gateway must not be false"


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
        self._address = url.netloc
        self._tls = (tls or ssl.create_default_context()) if url.scheme == "https" else None
        self._login = login
        self._timeout = timeout
        self._token: str | None = None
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

    def _connect(self) -> http.client.HTTPConnection:
        connection = (http.client.HTTPSConnection(self._address, timeout=self._timeout, context=self._tls) if self._tls
                      else http.client.HTTPConnection(self._address, timeout=self._timeout))
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            raise self._unavailable(error, nothing_happened=True) from None
        return connection

    def _post(self, path: str, request: Json, token: str) -> Json:
        headers = {"Content-Type": "application/json", "Grpc-Timeout": f"{round(self._timeout * 1000)}m"}
        if token:
            headers["Authorization"] = token
        connection = self._take_idle() or self._connect()
        try:
            connection.request("POST", path, json.dumps(request).encode(), headers)
            response = connection.getresponse()
            body = response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            raise self._unavailable(error) from None
        self._idle.append((os.getpid(), connection))
        return self._parse(response.status, body)

    def _parse(self, status: int, body: bytes) -> Json:
        try:
            answer = json.loads(body)
        except ValueError:
            answer = None
        if isinstance(answer, dict) and status == 200:
            return answer
        if not isinstance(answer, dict) or not isinstance(answer.get("code"), int):
            raise self._unavailable(f"HTTP status {status}: {body[:200]!r}{NO_ROUTES if status == 404 else ''}")
        message = str(answer.get("message"))
        kind = ERROR_OF_CODE.get(answer["code"], errors.Unavailable)
        if message.startswith(LOGIN_ERRORS):
            kind = errors.Unauthenticated
        raise CallFailed(kind(message), answer.get("nothing_happened") is True)

    def _unavailable(self, reason: object, nothing_happened: bool = False) -> CallFailed:
        return CallFailed(errors.Unavailable(f"{self._address}: {reason}"), nothing_happened)
