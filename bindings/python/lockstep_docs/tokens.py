"""Syncs with the JWTs of an application. node/src/tokens.ts does the same."""

import base64
import hashlib
import json
import math
import re
import threading
import time
import warnings
from collections.abc import Callable

from ._connection import Connection, Document
from .errors import LockstepError, LockstepWarning, UserErasedError

_CHECK_SECONDS = 0.5
_RETRY_SECONDS = 5.0
_NO_TOKEN = "none"


def namespace_of(subject: str) -> str:
    """The namespace that a hub gives to the JWTs of this subject."""
    if re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}", subject) and not subject.startswith("sha256-"):
        return subject
    return "sha256-" + hashlib.sha256(subject.encode()).hexdigest()[:40]


def _renewal_time(token: str) -> float:
    """When two thirds of a JWT's remaining life have passed, on the monotonic clock."""
    if token == _NO_TOKEN:
        return time.monotonic()
    try:
        left = float(json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"]) - time.time()
    except (IndexError, KeyError, TypeError, ValueError):
        return math.inf
    return time.monotonic() + (left * 2 / 3 if left > 0 else _RETRY_SECONDS)


def _ask(get_token: Callable[[], str]) -> str:
    token = get_token()
    if not token:
        raise ValueError(f"the token function returned {token!r}")
    return token


def first_token(connection: Connection, command: Document, get_token: Callable[[], str]) -> str:
    try:
        return _ask(get_token)
    except Exception as error:
        # An erased user gets no token any more, but the hub recognizes the device without one.
        try:
            connection.run_long({**command, "token": _NO_TOKEN, "live": False})
        except UserErasedError:
            raise
        except LockstepError:
            pass
        if not command.get("live"):
            raise
        # An offline device cannot reach its login server either.
        warnings.warn(f"a live sync starts without a token, and keeps asking for one: {error!r}", LockstepWarning, stacklevel=3)
        return _NO_TOKEN


class TokenRenewal:
    """Restarts a live sync with a new token before the last one expires, and after the hub has refused it."""

    def __init__(self, connection: Connection, command: Document, get_token: Callable[[], str]) -> None:
        self._connection, self._command, self._get_token = connection, command, get_token
        self._first_scope = connection.run({"syncStatus": 1}).get("scope")
        self._stopped = threading.Event()
        self._restarting = threading.Lock()
        threading.Thread(target=self._run, name="lockstep-token", daemon=True).start()

    def stop(self) -> None:
        with self._restarting:
            self._stopped.set()

    def _run(self) -> None:
        due, asked = _renewal_time(self._command["token"]), -math.inf
        while not self._stopped.wait(_CHECK_SECONDS):
            try:
                failure = self._read_status().get("lastFailure", {}).get("code")
                if failure == "E_ERASED":
                    return
                if time.monotonic() >= due or (failure == "E_AUTH" and time.monotonic() >= asked + _RETRY_SECONDS):
                    asked = time.monotonic()
                    due = self._renew()
            except LockstepError as error:
                if error.code == "E_CLOSED":
                    return

    def _read_status(self) -> Document:
        """Once the store has taken a new scope, a renewal must not send the old one again."""
        status = self._connection.run({"syncStatus": 1})
        if status.get("scope") != self._first_scope:
            self._command = {name: value for name, value in self._command.items() if name not in ("collections", "filter")}
        return status

    def _renew(self) -> float:
        """Returns when to do it again."""
        try:
            token = _ask(self._get_token)
            with self._restarting:
                if not self._stopped.is_set():
                    self._read_status()
                    self._connection.run_long({**self._command, "token": token})
        except Exception as error:
            warnings.warn(f"the token of a live sync was not renewed: {error!r}", LockstepWarning, stacklevel=1)
            return time.monotonic() + _RETRY_SECONDS
        return _renewal_time(token)
