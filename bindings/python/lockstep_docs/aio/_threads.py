"""Runs blocking calls outside of the event loop."""

import asyncio
import functools
from typing import Any, Callable, Concatenate, Coroutine, ParamSpec, TypeVar

from .._workers import CALLER_LOOP, Workers

P = ParamSpec("P")
T = TypeVar("T")

# Concurrent writes share one sync of the disk, so more threads than processors pay off.
CALLS = Workers(32, "lockstep-docs")
# Change streams must not take the threads of the writes that they wait for. A store has up to 1000 cursors.
WAITS = Workers(1000, "lockstep-docs-watch")


async def in_thread(call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
    loop = asyncio.get_running_loop()

    def work() -> T:
        CALLER_LOOP.set(loop)
        return call(*args, **kwargs)

    return await asyncio.wrap_future(CALLS.submit(work))


def awaitable(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A coroutine method with the same parameters, which calls `method` on self._blocking."""

    async def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await in_thread(lambda: method(self._blocking, *args, **kwargs))

    functools.update_wrapper(call, method)
    return call
