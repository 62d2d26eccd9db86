"""An agent's memory. docs/agent-memory.md of Lockstep explains ranking, tiers and all fields."""

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta
from typing import Any

from ._commands import fields
from ._connection import Connection, Document


class Memory:
    """The memories of a collection that belong to one user and agent. `options` are further fields of the command, in snake case."""

    def __init__(self, connection: Connection, collection: str, user: str | None, agent: str | None) -> None:
        self._connection = connection
        self._collection = collection
        self._scope = fields(user=user, agent=agent)

    def _command(self, name: str, /, **options: Any) -> Document:
        named = fields(**options)
        # Options often come from a model, which must not leave the scope.
        if fixed := named.keys() & {name, *self._scope}:
            raise TypeError(f"store.memory() has set {', '.join(sorted(fixed))}; call it again for another scope")
        return {name: self._collection, **named, **self._scope}

    def _run(self, name: str, /, **options: Any) -> Document:
        return self._connection.run(self._command(name, **options))

    def remember(self, /, text: str, *, importance: float | None = None, trust: float | None = None, key: str | None = None,
                 tags: Sequence[str] | None = None, vector: Iterable[float] | None = None, expires_at: datetime | timedelta | None = None,
                 **options: Any) -> Document:
        """Stores a text. Returns its id and rev, and in "related" the memories that it repeats or contradicts."""
        return self._run("remember", text=text, importance=importance, trust=trust, key=key, tags=tags, vector=vector,
                         expires_at=expires_at, **options)

    def recall(self, /, query: str | None = None, *, vector: Iterable[float] | None = None, limit: int | None = None,
               max_chars: int | None = None, **options: Any) -> list[Document]:
        """The memories that fit best, each with id, text, score and why."""
        return list(self._run("recall", query=query, vector=vector, limit=limit, max_chars=max_chars, **options)["results"])

    def search(self, /, query: str | None = None, **options: Any) -> list[Document]:
        """Text search by words alone. Without a query, the newest memories."""
        return list(self._run("searchMemories", query=query, **options)["results"])

    def revise(self, /, id: Any, **changes: Any) -> Document:
        """Changes the fields that remember takes."""
        return self._run("revise", id=id, **changes)

    def forget(self, /, id: Any, *, purge: bool = False, **options: Any) -> bool:
        """Returns whether the memory existed. Its old versions stay in the history unless purge is true."""
        return bool(self._run("forget", id=id, purge=purge, **options)["n"])

    def link(self, /, from_id: Any, to_id: Any, type: str | None = None, *, remove: bool = False, **options: Any) -> None:
        self._run("link", **{"from": from_id}, to=to_id, type=type, remove=remove, **options)

    def history(self, id: Any, limit: int | None = None) -> list[Document]:
        """The versions of a memory, newest first."""
        return list(self._run("memoryHistory", id=id, limit=limit)["versions"])

    def summary(self) -> Document:
        """Counts by tier, tag, user and agent."""
        return self._run("memorySummary")

    def tidy(self, /, **options: Any) -> Document:
        """Links repeats and contradictions among memories that came by sync or import."""
        return self._connection.run_long(self._command("tidyMemories", **options))
