"""Runs commands on an open store, also in the children of a fork."""

import os
import threading
import warnings
from typing import Any, Callable, TypeVar

from . import _codec
from ._handle import Handle, encode
from .errors import LockstepWarning, error_of
from .values import RawValue

T = TypeVar("T")
Document = dict[str, Any]


def encoded(document: Document) -> RawValue:
    """The document as it is now, with a known size."""
    return RawValue(_codec.DOCUMENT, encode(document))


def interruptible(call: Callable[[], T]) -> T:
    """Runs a call that may take long, so that Ctrl-C ends the wait. The call itself goes on."""
    if threading.current_thread() is not threading.main_thread():
        return call()
    results: list[T] = []
    errors: list[BaseException] = []

    def work() -> None:
        try:
            results.append(call())
        except BaseException as error:
            errors.append(error)

    thread = threading.Thread(target=work, name="lockstep-docs", daemon=True)
    try:
        thread.start()
    except RuntimeError:  # the interpreter is exiting
        return call()
    thread.join()
    if errors:
        raise errors.pop()
    return results.pop()


class Connection:
    """A handle of the library. It is closed when the last store, collection or cursor that uses it is collected."""

    def __init__(self, directory: bytes, options: Document) -> None:
        self._directory = directory
        self._options = options
        self._is_closed = False
        self._reopening: dict[int, threading.RLock] = {}  # by process, because a child may inherit a held lock
        self._interrupted_cursors: list[int] = []
        self._handle = Handle(directory, options)
        self._send = self._handle.sender()

    def _resend_after_fork(self, command: Document, failure: Document) -> Document:
        """A forked child opens the store at its first call. Hooks of os.register_at_fork would miss servers that fork in C."""
        if failure["code"] != "E_CLOSED" or self._is_closed:
            return failure
        if "killCursors" in command:  # from the garbage collector, perhaps on the thread that is opening the store
            return failure
        with self._reopening.setdefault(os.getpid(), threading.RLock()):
            if self._handle.process != os.getpid():
                self._handle = interruptible(lambda: Handle(self._directory, self._options, self._handle.forks + 1))
                self._send = self._handle.sender()
        return self._send(command)

    def _get_more(self, command: Document) -> Document:
        """After Ctrl-C the batch is lost, and the cursor must not go on as if it had been read."""
        if command["getMore"] in self._interrupted_cursors:
            return {"ok": 0, "code": "E_CURSOR", "message": "E_CURSOR: a read of the cursor was interrupted; run the query again"}
        try:
            return self._send(command)
        except BaseException:
            self._interrupted_cursors.append(command["getMore"])
            raise

    def run(self, command: Document) -> Document:
        reply = self._get_more(command) if "getMore" in command else self._send(command)
        if not reply["ok"]:
            reply = self._resend_after_fork(command, reply)
        if not reply.pop("ok"):
            raise error_of(reply)
        if warning := reply.get("warning"):
            warnings.warn(warning if isinstance(warning, str) else warning["message"], LockstepWarning, stacklevel=3)
        return reply

    def get(self, collection: str, id: Any) -> Document | None:
        """Skips the reply's date, which takes as long to decode as a small document."""
        reply = self._send({"get": collection, "id": id}, "updatedAt")
        if not reply["ok"]:
            reply = self._resend_after_fork({"get": collection, "id": id}, reply)
            if not reply["ok"]:
                raise error_of(reply)
        return reply.get("document")

    def run_long(self, command: Document) -> Document:
        return interruptible(lambda: self.run(command))

    def close(self) -> None:
        self._is_closed = True
        self._handle.close()
