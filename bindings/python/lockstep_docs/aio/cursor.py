"""Cursors for `async for`. Cancelling the wait for a result loses none."""

import asyncio
import time
from collections.abc import AsyncIterator, Mapping
from concurrent.futures import Future
from typing import Any, Callable, Generic, TypeVar

from .._commands import Keys
from .._connection import Document
from ..cursor import WAIT_SECONDS, ChangeStream, CommandCursor, Cursor
from ._threads import CALLS, WAITS, in_thread

D = TypeVar("D")
C = TypeVar("C", bound="AsyncCommandCursor[Any]")


class AsyncCommandCursor(Generic[D]):
    _threads = CALLS

    def __init__(self, blocking: CommandCursor[D]) -> None:
        self._blocking = blocking
        self._fetching: Future[None] | None = None

    async def _fetch(self, fetch: Callable[[], None]) -> None:
        # The fetch of a cancelled task goes on, and two must not run at once.
        if self._fetching is None or self._fetching.done():
            if not self._blocking._needs_fetch():
                return
            self._fetching = self._threads.submit(fetch)
        await asyncio.wrap_future(self._fetching)

    @property
    def alive(self) -> bool:
        return self._blocking.alive

    def batch_size(self: C, count: int) -> C:
        self._blocking.batch_size(count)
        return self

    def __aiter__(self: C) -> C:
        return self

    async def __anext__(self) -> D:
        await self._fetch(self._blocking._fetch)
        while self._blocking._needs_fetch():
            await self._fetch(self._blocking._fetch)
        if not self._blocking.alive:
            raise StopAsyncIteration
        return next(self._blocking)

    async def next(self) -> D:
        return await self.__anext__()

    async def to_list(self, length: int | None = None) -> list[D]:
        results: list[D] = []
        while len(results) != length and (result := await anext(self, None)) is not None:
            results.append(result)
        return results

    async def close(self) -> None:
        await in_thread(self._blocking.close)

    async def __aenter__(self: C) -> C:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()


class AsyncCursor(AsyncCommandCursor[D]):
    _blocking: Cursor[D]
    collection: Any = None

    def sort(self, key_or_list: Keys, direction: int | Mapping[str, str] = 1) -> "AsyncCursor[D]":
        self._blocking.sort(key_or_list, direction)
        return self

    def skip(self, count: int) -> "AsyncCursor[D]":
        self._blocking.skip(count)
        return self

    def limit(self, count: int) -> "AsyncCursor[D]":
        self._blocking.limit(count)
        return self

    def hint(self, index_name: Keys) -> "AsyncCursor[D]":
        self._blocking.hint(index_name)
        return self

    def comment(self, value: Any) -> "AsyncCursor[D]":
        return self

    max_time_ms = allow_disk_use = comment

    def collation(self, collation: Any) -> "AsyncCursor[D]":
        self._blocking.collation(collation)
        return self

    def clone(self) -> "AsyncCursor[D]":
        copy = AsyncCursor(self._blocking.clone())
        copy.collection = self.collection
        return copy

    async def rewind(self) -> "AsyncCursor[D]":
        await self.close()
        # The fetch of a cancelled task may still use the old cursor.
        self._blocking, self._fetching = self._blocking.clone(), None
        return self

    async def distinct(self, key: str) -> list[Any]:
        return await in_thread(self._blocking.distinct, key)

    async def explain(self) -> Document:
        return await in_thread(self._blocking.explain)


class AsyncIndexList(list[Document]):
    """A list that can also be read as pymongo's cursor is."""

    async def __aiter__(self) -> AsyncIterator[Document]:
        for index in self:
            yield index

    async def to_list(self, length: int | None = None) -> list[Document]:
        return self[:length]


class AsyncChangeStream(AsyncCommandCursor[Document]):
    _blocking: ChangeStream
    _threads = WAITS

    @property
    def resume_token(self) -> int:
        return self._blocking.resume_token

    async def try_next(self, timeout: float = 0) -> Document | None:
        """The next change, or None if there is none within `timeout` seconds."""
        deadline = time.monotonic() + timeout
        while True:
            await self._fetch(lambda: self._blocking._wait(min(WAIT_SECONDS, deadline - time.monotonic())))
            if not self._blocking._needs_fetch():
                return self._blocking.try_next()
            if time.monotonic() >= deadline:
                return None
