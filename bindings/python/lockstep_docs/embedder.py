"""Calls a program's embedding function, with a timeout and checks of what it returns."""

import inspect
import math
import os
import time
from collections.abc import Awaitable, Sequence
from concurrent import futures
from typing import Any, Callable

from ._connection import Connection
from ._workers import CALLER_LOOP, Workers
from .errors import LockstepError
from .values import Vector

BATCH_TEXTS = 32
_PAUSE_AFTER_TIMEOUT_SECONDS = 30
_NUMBERS_MAX = 65_536
_THREADS = Workers(256, "lockstep-docs-embed")


class EmbeddingError(LockstepError):
    """The embedding function failed, timed out or returned no usable vectors."""


def _resolve(result: Awaitable[Any], timeout: float) -> Any:
    """Prefers the caller's event loop, to which the clients of a coroutine are usually bound."""
    import asyncio  # slow to import, and seldom needed

    limited, loop = asyncio.wait_for(result, timeout), CALLER_LOOP.get()
    return asyncio.run_coroutine_threadsafe(limited, loop).result() if loop else asyncio.run(limited)


class Embedder:
    """An embedding model. Create one for the program, and pass it to store.memory().

    `embed` takes a list of texts and returns a vector for each. It may be async, and is called from other threads. `model` is stored
    with each vector, and only vectors of the same name are compared. `embed_query` takes one text, for models that embed questions
    differently. With auto_reembed=False, only reembed() replaces the vectors of other models.
    """

    def __init__(self, embed: Callable[[list[str]], Any], model: str, *, embed_query: Callable[[str], Any] | None = None,
                 timeout: float = 10, auto_reembed: bool = True) -> None:
        if not callable(embed):
            raise TypeError("embed must be a function from a list of texts to a list of vectors")
        if not isinstance(model, str) or not 1 <= len(model.encode()) <= 256:
            raise ValueError("model must be a name of 1 to 256 bytes")
        if not 0 < timeout <= 86_400:
            raise ValueError("timeout must be above 0 and at most 86400 seconds")
        self.model = model
        self.auto_reembed = auto_reembed
        self._embed = embed
        self._embed_query = embed_query
        self._timeout = timeout
        self._overdue: tuple[futures.Future[Any], float] | None = None

    def documents(self, texts: Sequence[str], length: int | None = None) -> list[Vector]:
        """One vector for each text, of `length` numbers if that is given. Raises EmbeddingError."""
        vectors: list[Vector] = []
        for start in range(0, len(texts), BATCH_TEXTS):
            batch = list(texts[start:start + BATCH_TEXTS])
            rows = self._call(self._embed, batch.copy())
            if len(rows) != len(batch):
                raise self._error(f"returned {len(rows)} items for {len(batch)} texts; it must return a list with one vector for each text")
            for row in rows:
                vectors.append(self._vector(row, length))
                length = len(vectors[0])
        return vectors

    def query(self, text: str, length: int | None = None) -> Vector:
        """Raises EmbeddingError."""
        return self._vector(self._call(self._embed_query, text), length) if self._embed_query else self.documents([text], length)[0]

    def _error(self, reason: str) -> EmbeddingError:
        return EmbeddingError({"code": "E_EMBEDDING", "message": f"E_EMBEDDING: the embedding function of {self.model!r} {reason}"})

    def _call(self, function: Callable[[Any], Any], argument: Any) -> list[Any]:
        def work() -> list[Any]:
            result = function(argument)
            return list(_resolve(result, self._timeout + _PAUSE_AFTER_TIMEOUT_SECONDS) if inspect.isawaitable(result) else result)

        # A thread cannot be stopped, so calls of a function that hangs must not pile up.
        if self._overdue and not self._overdue[0].done() and time.monotonic() < self._overdue[1]:
            raise self._error("has not returned from an earlier call that timed out")
        try:
            future = _THREADS.submit(work)
            if futures.wait([future], self._timeout).done:
                return future.result()
        except Exception as error:
            raise self._error(f"failed with {type(error).__name__}: {error}") from error
        future.cancel()
        self._overdue = future, time.monotonic() + _PAUSE_AFTER_TIMEOUT_SECONDS
        raise self._error(f"timed out after {self._timeout:g} s")

    def _vector(self, row: Any, length: int | None) -> Vector:
        try:
            vector = Vector(row.tolist() if hasattr(row, "tolist") else list(row))
        except (TypeError, OverflowError) as error:
            raise self._error(f"returned a {type(row).__name__} that is not a vector of numbers") from error
        if len(vector) > _NUMBERS_MAX or not any(vector) or not math.isfinite(sum(vector)):
            raise self._error(f"returned a vector that is empty, all zeros, not finite or longer than {_NUMBERS_MAX} numbers")
        if length is not None and len(vector) != length:
            raise self._error(f"returned {len(vector)} numbers instead of {length}; if the model has changed, give it a new name")
        return vector


EmbedderOrPath = Embedder | str | os.PathLike[str]


def local_embedder(connection: Connection, directory: str | os.PathLike[str]) -> Embedder:
    """The static model in that directory, which the library runs."""
    command = {"embed": os.path.abspath(os.path.expanduser(directory))}
    return Embedder(lambda texts: connection.run({**command, "texts": texts})["vectors"], connection.run(command)["model"])
