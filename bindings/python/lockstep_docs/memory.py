"""An agent's memory. docs/agent-memory.md of Lockstep explains ranking, tiers and all fields."""

import os
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime, time, timedelta, timezone, tzinfo
from typing import Any
from zoneinfo import ZoneInfo

from ._commands import fields
from ._connection import Connection, Document
from ._reembedding import Reembedding, recheck_soon, warn
from .embedder import Embedder, EmbedderOrPath, EmbeddingError, local_embedder
from .errors import LockstepError

Date = datetime | date | str


def _iana_name(zone: tzinfo | None) -> str | None:
    return getattr(zone, "key", None) or getattr(zone, "zone", None)  # of zoneinfo, of pytz


def _offset(moment: datetime) -> str:
    return moment.strftime("%z")[:5]


def _zone_name(zone: str | tzinfo) -> str:
    """The library cannot follow the rules of a zone without a name, so that must have one offset all year."""
    if not isinstance(zone, tzinfo):
        return zone
    if name := _iana_name(zone):
        return name
    year = date.today().year
    offsets = {_offset(datetime(year, month, 15, tzinfo=zone)) for month in range(1, 13)}
    if len(offsets) > 1:
        raise ValueError(f"the time zone {zone!r} has daylight saving time but no IANA name; pass a name such as 'Europe/Berlin'")
    return offsets.pop()


def _is_local(value: date) -> bool:
    """Whether it has no zone, and does not come from datetime.utcnow()."""
    if not isinstance(value, datetime):
        return True
    return not value.tzinfo and abs(value.replace(tzinfo=timezone.utc) - datetime.now(timezone.utc)) > timedelta(minutes=1)


def _local_text(value: date, zone: str | None) -> str:
    """Text has no `fold`, so a time that occurs twice in the zone goes as an instant."""
    if isinstance(value, datetime) and isinstance(zone, str) and not zone.startswith(("+", "-")):
        with suppress(KeyError, ValueError, OSError):  # the library may know a zone that Python does not
            local = datetime.combine(value.date(), value.time(), ZoneInfo(zone))
            if local.replace(fold=0).timestamp() < local.replace(fold=1).timestamp():
                return local.replace(fold=value.fold).astimezone(timezone.utc).isoformat()
    return value.isoformat()


def _date_marks(value: object, timed: str, local: str) -> Document:
    """The field that tells a reader with a named zone whether the date had a zone."""
    if not isinstance(value, datetime):
        return {}
    if value.utcoffset() and value.timestamp() % 86400 == 0:
        return {timed: value}  # or this midnight of UTC would count as a bare day
    return {local: value} if _is_local(value) and value.time() != time() else {}


def _with_local_dates(part: object, zone: str | None, is_operand: bool = False) -> object:
    """A copy of a filter that leaves the dates without a zone under `at` and `validUntil` to the library."""
    if isinstance(part, Mapping):
        changed = dict(part.items())
        for name, value in part.items():
            if str(name).startswith("$") if is_operand else name in ("at", "validUntil"):
                changed[name] = _with_local_dates(value, zone, is_operand=True)
            elif name in ("$and", "$or", "$nor"):
                changed[name] = _with_local_dates(value, zone)
        return changed
    if isinstance(part, (list, tuple)):
        return [_with_local_dates(item, zone, is_operand) for item in part]
    return {"$localDate": _local_text(part, zone)} if is_operand and isinstance(part, date) and _is_local(part) else part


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
        if name not in ("forget", "link"):
            self._prepare_dates(named)
        return {name: self._collection, **named, **self._scope}

    def _prepare_dates(self, command: Document) -> None:
        """Dates without a zone go as text, because the library must convert them with the rules by which it reads them."""
        zone = command.get("timeZone") or self._time_zone
        now, at, until = command.get("now") or command.get("asOf"), command.get("at"), command.get("validUntil")
        if isinstance(at, datetime) and isinstance(until, datetime) and not (at.tzinfo or until.tzinfo or _is_local(at)):
            command["validUntil"] = until = until.replace(tzinfo=timezone.utc)  # both come from datetime.utcnow()
        if zone:
            command["timeZone"] = _zone_name(zone)
        else:
            command.update(_date_marks(at, "timedAt", "localAt"), **_date_marks(until, "timedUntil", "localUntil"))
            if isinstance(now, datetime):
                # The zone of `now` does not say what the stored dates mean.
                command.update(timeZone=self._zone_of(now), utcDates=True)
        named_zone = None if command.get("utcDates") else command.get("timeZone")
        if "filter" in command:
            with suppress(RecursionError):  # the encoder refuses such a filter with E_DOC_TOO_DEEP
                command["filter"] = _with_local_dates(command["filter"], named_zone)
        for field in "at", "validUntil", "asOf", "now":
            value = command.get(field)
            if isinstance(value, date) and _is_local(value) and (zone or not isinstance(value, datetime)):
                command[field] = _local_text(value, named_zone)
            elif zone and isinstance(value, datetime) and _iana_name(value.tzinfo) == command["timeZone"]:
                self._warn_of_other_rules(value, command["timeZone"])

    def _library_offset(self, moment: datetime, zone: str) -> str | None:
        """The offset of a zone by the library's rules. None if it does not know the zone."""
        offset = {"$dateToString": {"date": moment, "format": "%z", "timezone": zone}}
        one_document = [{"$match": {"_id": None}}, {"$facet": {"found": [{"$count": "n"}]}}]  # without a scan
        try:
            reply = self._connection.run({"aggregate": self._collection, "pipeline": [*one_document, {"$set": {"offset": offset}}]})
        except LockstepError as error:
            if error.code not in ("E_QUERY", "E_TYPE"):
                raise
            return None
        return str(reply["cursor"]["firstBatch"][0]["offset"])

    def _zone_of(self, now: datetime) -> str:
        """Its zone's name if the library has the same time there, and else its offset."""
        name = _iana_name(now.tzinfo)
        return name if name and self._library_offset(now, name) == _offset(now) else _offset(now) or "UTC"

    def _warn_of_other_rules(self, moment: datetime, zone: str) -> None:
        """The instant must stay, because it may come from a clock. Only its day can differ."""
        offset = self._library_offset(moment, zone)
        if offset not in (None, _offset(moment)):
            warn(f"{zone} has the offset {_offset(moment)} in Python and {offset} in Lockstep, so a time near midnight may count for "
                 "another day; pass dates without tzinfo, or update tzdata and install Lockstep again")

    def _run(self, name: str, /, **options: Any) -> Document:
        return self._connection.run(self._command(name, **options))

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
            return self._connection.run(command)
        try:
            vector = embedder.query(text) if is_recall else embedder.documents([text])[0]
            if is_recall:
                self._reembedding(embedder).catch_up()
            return self._connection.run({**command, "vector": vector, "vectorModel": embedder.model})
        except LockstepError as error:
            if not isinstance(error, EmbeddingError) and error.field != "vector":
                raise
            warning = f"{'recall ranked without vectors' if is_recall else 'the memory was stored without a vector'}: {error}"
        reply = self._connection.run(command)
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
                 thread: str | None = None, author: str | None = None, at: Date | None = None, valid_until: Date | None = None,
                 **options: Any) -> Document:
        """Stores a text. Returns its id and rev, and in "related" the memories that it repeats or contradicts.

        A fact holds from `at` (default: now) until `valid_until`, or until the next fact with its key begins.
        """
        return self._run_embedded("remember", text=text, importance=importance, trust=trust, key=key, tags=tags, vector=vector,
                                  expires_at=expires_at, thread=thread, author=author, at=at, valid_until=valid_until, **options)

    def recall(self, /, query: str | None = None, *, vector: Iterable[float] | None = None, limit: int | None = None,
               max_chars: int | None = None, as_of: Date | None = None, time_zone: str | tzinfo | None = None,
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
