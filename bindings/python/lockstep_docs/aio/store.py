"""Store and Transaction with coroutines. The blocking classes document the methods."""

import asyncio
import contextlib
from datetime import tzinfo
from typing import Any, AsyncIterator, Awaitable, Callable, TypeVar, overload

from .._commands import Filter
from .._connection import Document
from ..embedder import EmbedderOrPath
from ..errors import ConflictError
from ..store import NOT_GIVEN, Directory, Store
from ..transaction import TransactionWrites, retry_pause
from ._threads import awaitable, in_thread
from .collection import AsyncCollection, AsyncMemory
from .cursor import AsyncChangeStream

T = TypeVar("T")


class AsyncTransaction(TransactionWrites):
    """Only reads are awaited."""

    async def get(self, collection: str, id: Any) -> Document | None:
        return await in_thread(self._get, collection, id)


class AsyncStore:
    """The constructor blocks while it opens the store. `await AsyncStore.open(...)` does not."""

    def __init__(self, directory: Directory, **options: Any) -> None:
        self._blocking = Store(directory, **options)
        self.directory = self._blocking.directory

    @classmethod
    async def open(cls, directory: Directory, **options: Any) -> "AsyncStore":
        return await in_thread(lambda: cls(directory, **options))

    command = awaitable(Store.command)
    list_collections = awaitable(Store.list_collections)
    list_collection_names = awaitable(Store.list_collection_names)
    drop_collection = awaitable(Store.drop_collection)
    sync = awaitable(Store.sync)
    sync_status = awaitable(Store.sync_status)
    stop_sync = awaitable(Store.stop_sync)
    create_snapshot = awaitable(Store.create_snapshot)
    drop_snapshot = awaitable(Store.drop_snapshot)
    fsync = awaitable(Store.fsync)
    status = awaitable(Store.status)
    close = awaitable(Store.close)

    @overload
    def get_collection(self, name: str) -> AsyncCollection[Document]:
        ...

    @overload
    def get_collection(self, name: str, document_class: type[T]) -> AsyncCollection[T]:
        ...

    def get_collection(self, name: str, document_class: Any = dict) -> AsyncCollection[Any]:
        collection: AsyncCollection[Any] = AsyncCollection(self._blocking.get_collection(name, document_class))
        collection.database = self
        return collection

    async def create_collection(self, name: str, *, validator: Filter | None = None) -> AsyncCollection[Document]:
        await in_thread(self._blocking.create_collection, name, validator=validator)
        return self[name]

    def __getitem__(self, name: str) -> AsyncCollection[Document]:
        return self.get_collection(name)

    def __getattr__(self, name: str) -> AsyncCollection[Document]:
        if name.startswith("_"):
            raise AttributeError(name)
        return self.get_collection(name)

    def memory(self, collection: str = "memories", *, user: str | None = NOT_GIVEN, agent: str | None = NOT_GIVEN,
               embedder: EmbedderOrPath | None = None, time_zone: str | tzinfo | None = None) -> AsyncMemory:
        return AsyncMemory(self._blocking._memory(collection, user, agent, embedder, time_zone))

    async def watch(self, filter: Filter | None = None, *, resume_after: int | None = None, newest_only: bool = False) -> AsyncChangeStream:
        return await self[""].watch(filter, resume_after=resume_after, newest_only=newest_only)

    @contextlib.asynccontextmanager
    async def transaction(self, **options: Any) -> AsyncIterator[AsyncTransaction]:
        transaction = AsyncTransaction(self._blocking._connection, options)
        try:
            yield transaction
            await in_thread(transaction._commit)
        finally:
            transaction._ended = True

    async def with_transaction(self, body: Callable[[AsyncTransaction], Awaitable[T]], attempts: int = 100, **options: Any) -> T:
        for attempt in range(1, attempts):
            with contextlib.suppress(ConflictError):
                async with self.transaction(**options) as transaction:
                    return await body(transaction)
            await asyncio.sleep(retry_pause(attempt))
        async with self.transaction(**options) as transaction:
            return await body(transaction)

    async def __aenter__(self) -> "AsyncStore":
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()
