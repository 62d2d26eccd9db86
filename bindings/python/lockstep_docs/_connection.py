"""Loads the native module, and runs commands on an open store."""

import os
import threading
import warnings
import weakref
from typing import Any, Callable, TypeVar

from . import _codec
from .errors import LockstepWarning, error_of
from .values import RawValue

try:
    from . import _native
except ImportError as missing:
    # The system's copy comes first: ours may be too old for other extensions of the process.
    if "libstdc++.so.6: cannot open" not in str(missing):
        raise
    import ctypes
    ctypes.CDLL(os.path.join(os.path.dirname(__file__), "spare", "libstdc++.so.6"))
    from . import _native

_native.set_hooks(_codec.simplify, _codec.restore, _codec.refuse)

T = TypeVar("T")
Document = dict[str, Any]


def encoded(document: Document) -> RawValue:
    """The document as it is now, with a known size."""
    return RawValue(_codec.DOCUMENT, _native.encode(document))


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
        self._handle, reply = _native.open(directory, options)
        if not reply["ok"]:
            raise error_of(reply)
        self._close = weakref.finalize(self, _native.close, self._handle)
        # The library closes its stores after the program's own atexit functions, which may still write.
        self._close.atexit = False

    def run(self, command: Document) -> Document:
        reply = _native.run(self._handle, command)
        if not reply.pop("ok"):
            raise error_of(reply)
        if warning := reply.get("warning"):
            warnings.warn(warning if isinstance(warning, str) else warning["message"], LockstepWarning, stacklevel=3)
        return reply

    def get(self, collection: str, id: Any) -> Document | None:
        """Skips the reply's date, which takes as long to decode as a small document."""
        reply = _native.run(self._handle, {"get": collection, "id": id}, "updatedAt")
        if not reply["ok"]:
            raise error_of(reply)
        return reply.get("document")

    def run_long(self, command: Document) -> Document:
        return interruptible(lambda: self.run(command))

    def close(self) -> None:
        self._close.detach()
        reply = _native.close(self._handle)
        if not reply["ok"] and reply["code"] != "E_CLOSED":
            raise error_of(reply)
