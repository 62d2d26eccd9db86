"""Embeds the documents that have no vector of the current model."""

import math
import time
import warnings
import weakref
from dataclasses import dataclass
from typing import Callable

from ._connection import Connection, Document
from ._pacing import Pacing, asked_pause
from .cursor import CommandCursor
from .embedder import BATCH_TEXTS, Embedder, EmbeddingError
from .errors import LockstepError, LockstepWarning
from .values import Vector

_CATCH_UP_SECONDS = 1
_RECHECK_SECONDS = 60
_SCOPES_MAX = 10_000
# For each scope, the model that it was last checked for, and when. A check reads the whole scope.
_checks: weakref.WeakKeyDictionary[Connection, dict[str, tuple[str, float]]] = weakref.WeakKeyDictionary()
_pacings: weakref.WeakKeyDictionary[Embedder, Pacing] = weakref.WeakKeyDictionary()


def warn(message: str) -> None:
    warnings.warn(message, LockstepWarning, stacklevel=4)


def recheck_soon(connection: Connection) -> None:
    """For a caller that may have stored documents without vectors."""
    _checks.pop(connection, None)


@dataclass
class Reembedding:
    """`source` is the field with a text or a list of texts. `fields_of` makes the fields to set from their vectors."""

    connection: Connection
    collection: str
    scope: Document
    embedder: Embedder
    source: str
    fields_of: Callable[[list[Vector]], Document]
    length: int | None = None

    def run(self, seconds: float = math.inf) -> tuple[int, bool]:
        """Returns the number of embedded documents, and whether it reached the end. Each batch is kept if a later one fails."""
        stale = {**self.scope, self.source: {"$type": "string", "$ne": ""}, "vectorModel": {"$ne": self.embedder.model}}
        deadline, count = time.monotonic() + seconds, 0
        pacing = _pacings.setdefault(self.embedder, Pacing())
        rest: list[Document] = []
        with self._find(stale, self.source, batchSize=BATCH_TEXTS) as cursor:
            while rest := rest or cursor.to_list(BATCH_TEXTS):
                if (count and time.monotonic() > deadline) or (pacing.seconds_left() and seconds < math.inf):
                    return count, False
                time.sleep(pacing.seconds_left())
                batch = rest[:pacing.batch_size]
                try:
                    count += self._embed_what_works(batch)
                except EmbeddingError as error:
                    if not pacing.failed(error, len(batch)):
                        raise
                else:
                    pacing.succeeded()
                    del rest[:len(batch)]
        return count, True

    def catch_up(self) -> None:
        """Does a bounded part of the work before a search. Failures become warnings."""
        checks, key = _checks.setdefault(self.connection, {}), repr((self.collection, self.scope))
        model, checked_at = checks.get(key, ("", 0.0))
        if not self.embedder.auto_reembed or (model == self.embedder.model and time.monotonic() < checked_at + _RECHECK_SECONDS):
            return
        if len(checks) >= _SCOPES_MAX:
            checks.clear()
        try:
            if self.run(_CATCH_UP_SECONDS)[1]:
                checks[key] = self.embedder.model, time.monotonic()
            else:
                warn(f"some texts have no vector of {self.embedder.model!r} yet; later searches go on with them, or call reembed()")
        except LockstepError as error:
            warn(f"some texts still have no vector: {error}")

    def _find(self, filter: Document, field: str, **options: int) -> CommandCursor[Document]:
        return CommandCursor(self.connection, {"find": self.collection, "filter": filter, "projection": {field: 1}, **options}, dict)

    def _embed_what_works(self, batch: list[Document]) -> int:
        """A text that the model refuses, perhaps for its size, must not hold up the others."""
        try:
            return self._embed(batch)
        except EmbeddingError as error:
            if asked_pause(error) is not None:
                raise
            self.embedder.documents(["test"], self.length)  # raises if the fault is not in the texts
            if len(batch) == 1:
                warn(f"the document {batch[0]['_id']!r} was not embedded: {error}")
                return 0
        return sum(self._embed_what_works([document]) for document in batch)

    def _embed(self, batch: list[Document]) -> int:
        if self.length is None:
            for stored in self._find({"vectorModel": self.embedder.model}, "vectorLength", limit=1):
                self.length = stored.get("vectorLength")
        texts = [[source] if isinstance(source := document[self.source], str) else source for document in batch]
        vectors = iter(self.embedder.documents([text for some in texts for text in some], self.length))
        # The filter skips a document whose text has changed meanwhile.
        updates = [{"q": document, "u": {"$set": {**self.fields_of([next(vectors) for _ in some]), "vectorModel": self.embedder.model}},
                    "bookkeeping": True} for document, some in zip(batch, texts)]
        return int(self.connection.run({"update": self.collection, "updates": updates})["n"])
