"""An agent's memory. docs/agent-memory.md of Lockstep explains ranking, tiers and all fields."""

import os
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, time, timedelta, timezone, tzinfo
from typing import Any
from zoneinfo import ZoneInfo

from ._commands import fields
from ._connection import Connection, Document
from ._reembedding import Reembedding, recheck_soon, warn
from .embedder import Embedder, EmbedderOrPath, EmbeddingError, local_embedder
from .errors import LockstepError


def _zone_name(zone: str | tzinfo | None, now: object) -> str | None:
    """Without a zone, that of `now`. A zone that has no IANA name counts with its offset at that time."""
    if zone is None and isinstance(now, datetime):
        zone = now.tzinfo or "UTC"
    if not isinstance(zone, tzinfo):
        return zone
    name = getattr(zone, "key", None) or getattr(zone, "zone", None)  # of zoneinfo, of pytz
    return name or (now if isinstance(now, datetime) else datetime.now()).astimezone(zone).strftime("%z")[:5]


def _is_local(date: datetime) -> bool:
    """Whether it has no zone, and does not come from datetime.utcnow()."""
    return not date.tzinfo and abs(date.replace(tzinfo=timezone.utc) - datetime.now(timezone.utc)) > timedelta(minutes=1)


def _in_zone(date: object, zone: str | tzinfo | None) -> object:
    """A date without a zone is in the named one."""
    if not zone or not isinstance(date, datetime) or not _is_local(date):
        return date
    if date.year in (datetime.min.year, datetime.max.year):  # an offset could move it out of datetime's range
        return date
    name = str(_zone_name(zone, date.replace(tzinfo=timezone.utc)))
    try:
        local = datetime.strptime(name.ljust(5, "0"), "%z").tzinfo if name[0] in "+-" else ZoneInfo(name)
    except (KeyError, ValueError):
        raise ValueError(f"Python does not know the time zone {name!r}; correct it, or install the package tzdata") from None
    return date.replace(tzinfo=local)


def _date_marks(date: object, timed: str, local: str) -> Document:
    """The field that tells a reader with a named zone whether the date had a zone."""
    if not isinstance(date, datetime):
        return {}
    if date.utcoffset() and date.timestamp() % 86400 == 0:
        return {timed: date}  # or this midnight of UTC would count as a bare day
    return {local: date} if _is_local(date) and date.time() != time() else {}


def _filter_in_zone(part: object, zone: str | tzinfo | None, is_date: bool = False) -> object:
    """A copy of a filter in which the dates under `at` and `validUntil` are in the zone."""
    if isinstance(part, Mapping):
        return {name: _filter_in_zone(value, zone, is_date or name in ("at", "validUntil"))
                if name in ("at", "validUntil") or str(name).startswith("$") else value for name, value in part.items()}
    if isinstance(part, (list, tuple)):
        return [_filter_in_zone(item, zone, is_date) for item in part]
    return _in_zone(part, zone) if is_date else part


class Memory:
    """The memories of a collection that belong to one user and agent. `options` are further fields of the command, in snake case."""

    def __init__(self, connection: Connection, collection: str, user: str | None, agent: str | None,
                 embedder: EmbedderOrPath | None = None, time_zone: str | tzinfo | None = None) -> None:
        if isinstance(embedder, (str, os.PathLike)):
            embedder = local_embedder(connection, embedder)
        if embedder is not None and not isinstance(embedder, Embedder):
            raise TypeError('embedder must be lockstep_docs.Embedder(function, "name of the model"), or the directory of a local model')
        self._embedder = embedder
        self._time_zone = time_zone
        self._connection = connection
        self._collection = collection
        self._scope = fields(user=user, agent=agent)

    def _command(self, name: str, /, **options: Any) -> Document:
        named = fields(**options)
        # Options often come from a model, which must not leave the scope.
        if fixed := named.keys() & {name, *self._scope}:
            raise TypeError(f"store.memory() has set {', '.join(sorted(fixed))}; call it again for another scope")
        zone = named.get("timeZone") or self._time_zone
        at, until = named.get("at"), named.get("validUntil")
        if isinstance(at, datetime) and isinstance(until, datetime) and not (at.tzinfo or until.tzinfo or _is_local(at)):
            named["validUntil"] = until.replace(tzinfo=timezone.utc)  # both come from datetime.utcnow()
        for field in named.keys() & {"at", "validUntil", "asOf", "now"}:
            named[field] = _in_zone(named[field], zone)
        if zone and "filter" in named:
            named["filter"] = _filter_in_zone(named["filter"], zone)
        if name not in ("forget", "link") and (zone_name := _zone_name(zone, named.get("now") or named.get("asOf"))):
            named["timeZone"] = zone_name
            if not zone:
                named["utcDates"] = True  # the zone of `now` does not say what the stored dates mean
        if not zone:
            named.update(_date_marks(named.get("at"), "timedAt", "localAt"))
            named.update(_date_marks(named.get("validUntil"), "timedUntil", "localUntil"))
        return {name: self._collection, **named, **self._scope}

    def _run(self, name: str, /, **options: Any) -> Document:
        return self._connection.run(self._command(name, **options))

    def _send(self, command: Document) -> Document:
        """A zone that only comes with `now` or `as_of` counts with its offset if the library does not know its name."""
        try:
            return self._connection.run(command)
        except LockstepError as error:
            date = command.get("now") or command.get("asOf")
            is_inferred = command.get("utcDates") and command.get("timeZone") == _zone_name(None, date)
            if error.field != "timeZone" or not is_inferred or not isinstance(date, datetime):
                raise
            return self._connection.run({**command, "timeZone": date.strftime("%z")[:5]})

    def _reembedding(self, embedder: Embedder) -> Reembedding:
        scope = {name: {"$eq": value} for name, value in self._scope.items()}
        return Reembedding(self._connection, self._collection, scope, embedder, "text",
                           lambda vectors: {"vector": vectors[0], "vectorLength": len(vectors[0])})

    def _run_embedded(self, name: str, /, **options: Any) -> Document:
        """Adds the vector of the text or query. If there is none to be had, runs the command without it and warns."""
        command, embedder, is_recall = self._command(name, **options), self._embedder, name == "recall"
        text = command.get("query" if is_recall else "text")
        if embedder and "vector" in command:
            command.setdefault("vectorModel", embedder.model)
        if not embedder or "vector" in command or not isinstance(text, str) or not text.strip():
            return self._send(command)
        try:
            vector = embedder.query(text) if is_recall else embedder.documents([text])[0]
            if is_recall:
                self._reembedding(embedder).catch_up()
            return self._send({**command, "vector": vector, "vectorModel": embedder.model})
        except LockstepError as error:
            if not isinstance(error, EmbeddingError) and error.field != "vector":
                raise
            warning = f"{'recall ranked without vectors' if is_recall else 'the memory was stored without a vector'}: {error}"
        reply = self._send(command)
        recheck_soon(self._connection)
        warn(warning)
        return {**reply, "warning": warning}

    def reembed(self) -> int:
        """Embeds the memories that have no vector of the embedder's model, and returns their number. After an error, call it again."""
        if not self._embedder:
            raise ValueError("reembed needs store.memory(embedder=...)")
        return self._reembedding(self._embedder).run()[0]

    def remember(self, /, text: str, *, importance: float | None = None, trust: float | None = None, key: str | None = None,
                 tags: Sequence[str] | None = None, vector: Iterable[float] | None = None, expires_at: datetime | timedelta | None = None,
                 thread: str | None = None, author: str | None = None, at: datetime | None = None, valid_until: datetime | None = None,
                 **options: Any) -> Document:
        """Stores a text. Returns its id and rev, and in "related" the memories that it repeats or contradicts.

        A fact holds from `at` (default: now) until `valid_until`, or until the next fact with its key begins.
        """
        return self._run_embedded("remember", text=text, importance=importance, trust=trust, key=key, tags=tags, vector=vector,
                                  expires_at=expires_at, thread=thread, author=author, at=at, valid_until=valid_until, **options)

    def recall(self, /, query: str | None = None, *, vector: Iterable[float] | None = None, limit: int | None = None,
               max_chars: int | None = None, as_of: datetime | None = None, time_zone: str | tzinfo | None = None,
               **options: Any) -> list[Document]:
        """The memories that fit best, each with id, text, score and why. With `as_of`, only those that hold at that time.

        Days such as "yesterday" are those of `time_zone`, here or in store.memory(), or else of `now`, `as_of` or the machine.
        """
        return list(self._run_embedded("recall", query=query, vector=vector, limit=limit, max_chars=max_chars, as_of=as_of,
                                       time_zone=time_zone, **options)["results"])

    def search(self, /, query: str | None = None, **options: Any) -> list[Document]:
        """Text search by words alone. Without a query, the newest memories."""
        return list(self._run("searchMemories", query=query, **options)["results"])

    def revise(self, /, id: Any, **changes: Any) -> Document:
        """Changes the fields that remember takes."""
        return self._run_embedded("revise", id=id, **changes)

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
