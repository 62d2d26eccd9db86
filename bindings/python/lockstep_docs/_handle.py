"""Loads the native module, and holds a handle of the library in one process."""

import functools
import os
import weakref
from typing import Any, Callable

from . import _codec
from .errors import error_of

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
encode = _native.encode

Document = dict[str, Any]
_CURSORS_PER_PROCESS = 1 << 48
_CALLS_PER_ROLE_CHECK = 1000


class Handle:
    """It is closed when it is collected. `forks` counts the ancestors of this process that had a handle for the same Store."""

    def __init__(self, directory: bytes, options: Document, forks: int = 0) -> None:
        self._number, reply = _native.open(directory, options)
        if not reply["ok"]:
            raise error_of(reply)
        self._close = weakref.finalize(self, _native.close, self._number)
        # The library closes its stores after the program's own atexit functions, which may still write.
        self._close.atexit = False
        self.process = os.getpid()
        self.forks = forks
        self._guest_calls = 0
        self._check_role()

    def _check_role(self) -> None:
        self._is_host = bool(_native.run_interruptibly(self._number, {"status": 1}).get("host"))

    def sender(self) -> Callable[..., Document]:
        """The fastest function that takes a command, and perhaps a field to skip, and returns the reply."""
        if self.forks:
            return self._send_after_fork
        if self._is_host:
            return functools.partial(_native.run, self._number)
        return self._send

    def _send(self, command: Document, *skipped: str) -> Document:
        if self._is_host:
            return _native.run(self._number, command, *skipped)
        self._guest_calls += 1
        if self._guest_calls % _CALLS_PER_ROLE_CHECK == 0 and "killCursors" not in command:
            self._check_role()
        # A guest waits for another process, which may be stopped.
        return _native.run_interruptibly(self._number, command, *skipped)

    def _send_after_fork(self, command: Document, *skipped: str) -> Document:
        """Each handle numbers its cursors from 1. The offset keeps an inherited cursor from reading or closing a new one."""
        offset = self.forks * _CURSORS_PER_PROCESS
        if isinstance(command.get("getMore"), int):
            if command["getMore"] < offset:
                return {"ok": 0, "code": "E_CURSOR", "message": "E_CURSOR: the cursor was opened before the fork; run the query again"}
            command = {**command, "getMore": command["getMore"] - offset}
        elif "killCursors" in command:
            command = {**command, "cursors": [max(0, id - offset) for id in command.get("cursors", ())]}
        reply = self._send(command, *skipped)
        if "cursor" in reply and reply["cursor"]["id"]:
            reply["cursor"]["id"] += offset
        return reply

    def close(self) -> None:
        self._close.detach()
        reply = _native.close(self._number)
        if not reply["ok"] and reply["code"] != "E_CLOSED":
            raise error_of(reply)
