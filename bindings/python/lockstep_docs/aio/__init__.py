"""The store for asyncio. Calls run on threads. A cancelled write may still take effect."""

from .collection import AsyncCollection, AsyncMemory
from .cursor import AsyncChangeStream, AsyncCommandCursor, AsyncCursor
from .store import AsyncStore, AsyncTransaction

__all__ = ["AsyncChangeStream", "AsyncCollection", "AsyncCommandCursor", "AsyncCursor", "AsyncMemory", "AsyncStore", "AsyncTransaction"]
