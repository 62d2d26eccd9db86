"""A thread pool that works after a fork, and whose calls do not delay the end of the program. ThreadPoolExecutor does neither."""

import contextvars
import os
import queue
import threading
from concurrent.futures import Future
from typing import Any, Callable, TypeVar

T = TypeVar("T")
# The event loop that awaits the current call, if there is one.
CALLER_LOOP: contextvars.ContextVar[Any] = contextvars.ContextVar("lockstep_docs_loop", default=None)


class Workers:
    def __init__(self, threads_max: int, name: str) -> None:
        self._threads_max = threads_max
        self._name = name
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        self._calls: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]]] = queue.SimpleQueue()
        self._lock = threading.RLock()
        self._threads = self._unfinished = 0

    def submit(self, call: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        """The call sees the caller's context variables."""
        with self._lock:
            if self._threads <= self._unfinished and self._threads < self._threads_max:
                threading.Thread(target=self._serve, name=self._name, daemon=True).start()
                self._threads += 1
            self._unfinished += 1
        future: Future[T] = Future()
        context = contextvars.copy_context()
        self._calls.put((future, lambda: context.run(call, *args, **kwargs)))
        return future

    def _serve(self) -> None:
        while True:
            self._run(*self._calls.get())

    def _run(self, future: Future[T], call: Callable[[], T]) -> None:
        if future.set_running_or_notify_cancel():
            try:
                future.set_result(call())
            except BaseException as error:
                future.set_exception(error)
        with self._lock:
            self._unfinished -= 1
