"""Collection and Memory with coroutines. The blocking classes document the methods."""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from .._commands import Filter, Projection, Update
from .._connection import Document
from ..collection import Collection
from ..memory import Memory
from ..results import Versioned
from ._threads import awaitable, in_thread
from .cursor import AsyncChangeStream, AsyncCommandCursor, AsyncCursor, AsyncIndexList

if TYPE_CHECKING:
    from .store import AsyncStore

D = TypeVar("D")


class AsyncCollection(Generic[D]):
    database: "AsyncStore"  # set by the store

    def __init__(self, blocking: Collection[D]) -> None:
        self.name = blocking.name
        self._blocking = blocking

    insert_one = awaitable(Collection.insert_one)
    insert_many = awaitable(Collection.insert_many)
    update_one = awaitable(Collection.update_one)
    update_many = awaitable(Collection.update_many)
    replace_one = awaitable(Collection.replace_one)
    delete_one = awaitable(Collection.delete_one)
    delete_many = awaitable(Collection.delete_many)
    count_documents = awaitable(Collection.count_documents)
    estimated_document_count = awaitable(Collection.estimated_document_count)
    distinct = awaitable(Collection.distinct)
    create_index = awaitable(Collection.create_index)
    drop_index = awaitable(Collection.drop_index)
    drop_indexes = awaitable(Collection.drop_indexes)
    create_indexes = awaitable(Collection.create_indexes)
    index_information = awaitable(Collection.index_information)
    bulk_write = awaitable(Collection.bulk_write)
    drop = awaitable(Collection.drop)
    rename = awaitable(Collection.rename)
    set_policy = awaitable(Collection.set_policy)
    history = awaitable(Collection.history)
    diff = awaitable(Collection.diff)
    restore = awaitable(Collection.restore)
    purge = awaitable(Collection.purge)

    def __getitem__(self, name: str) -> "AsyncCollection[Document]":
        return self.database[self.name + "." + name]

    def with_options(self, **options: Any) -> "AsyncCollection[D]":
        self._blocking.with_options(**options)
        return self

    async def list_indexes(self) -> AsyncIndexList:
        return AsyncIndexList(await in_thread(self._blocking.list_indexes))

    async def get(self, id: Any) -> D | None:
        return await in_thread(self._blocking.get, id)

    async def get_versioned(self, id: Any) -> Versioned[D] | None:
        return await in_thread(self._blocking.get_versioned, id)

    def find(self, filter: Filter | None = None, projection: Projection | None = None, *args: int, **options: Any) -> AsyncCursor[D]:
        cursor = AsyncCursor(self._blocking.find(filter, projection, *args, **options))
        cursor.collection = self
        return cursor

    async def find_one(self, filter: Any = None, projection: Projection | None = None, **options: Any) -> D | None:
        return await in_thread(self._blocking.find_one, filter, projection, **options)

    async def find_one_and_update(self, filter: Filter, update: Update, *args: Any, **options: Any) -> D | None:
        return await in_thread(self._blocking.find_one_and_update, filter, update, *args, **options)

    async def find_one_and_replace(self, filter: Filter, replacement: Any, *args: Any, **options: Any) -> D | None:
        return await in_thread(self._blocking.find_one_and_replace, filter, replacement, *args, **options)

    async def find_one_and_delete(self, filter: Filter, *args: Any, **options: Any) -> D | None:
        return await in_thread(self._blocking.find_one_and_delete, filter, *args, **options)

    async def aggregate(self, pipeline: Sequence[Mapping[str, Any]], **options: Any) -> AsyncCommandCursor[Document]:
        return AsyncCommandCursor(await in_thread(self._blocking.aggregate, pipeline, **options))

    async def watch(self, filter: Filter | None = None, *, resume_after: int | None = None, newest_only: bool = False) -> AsyncChangeStream:
        return AsyncChangeStream(await in_thread(self._blocking.watch, filter, resume_after=resume_after, newest_only=newest_only))


class AsyncMemory:
    def __init__(self, blocking: Memory) -> None:
        self._blocking = blocking

    remember = awaitable(Memory.remember)
    recall = awaitable(Memory.recall)
    search = awaitable(Memory.search)
    revise = awaitable(Memory.revise)
    forget = awaitable(Memory.forget)
    link = awaitable(Memory.link)
    history = awaitable(Memory.history)
    summary = awaitable(Memory.summary)
    reembed = awaitable(Memory.reembed)
    tidy = awaitable(Memory.tidy)
