"""LangGraph's store. An item is one document with its vectors, in the same layout as in the Node package."""

import inspect
import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta, timezone
from typing import Any

from langgraph.store.base import (BaseStore, GetOp, Item, ListNamespacesOp, MatchCondition, Op, PutOp, Result, SearchItem, SearchOp,
                                  TTLConfig, ensure_embeddings, get_text_at_path)

from .._connection import Document, encoded
from .._item_queries import matching, path_of, under
from .._records import blocking, digest, unless_read_only
from .._reembedding import Reembedding, recheck_soon, warn
from ..aio import AsyncStore
from ..aio._threads import in_thread
from ..embedder import Embedder, EmbeddingError
from ..store import Store
from ..values import Vector

_WITHOUT_VECTORS = {"vectors": 0, "texts": 0, "text": 0}
_SCORE_UNIT = 65_536
_RECALL_LIMIT = 1000
_TEXT_BYTES = 64 << 10  # of a memory
_RANKED_VALUE_BYTES = 900_000  # with its text, a larger value might exceed a hub's limit
_UPDATES_PER_COMMAND = 100
# Release 0.4.0 changes a value, but not its `text` and `at`. Within the millisecond of our put, only its array in `texts` shows that.
_HAS_STALE_TEXT = {"$or": [{"$ne": ["$at", "$updatedAt"]}, {"$and": [{"$isArray": "$texts"}, {"$eq": ["$putAt", "$at"]}, "$text"]}]}


def _embedder(index: Mapping[str, Any]) -> Embedder:
    embed, model = index.get("embed"), index.get("model") or f"{index.get('dims')} dimensions"
    if isinstance(embed, Embedder):
        return embed
    if inspect.iscoroutinefunction(embed):
        return Embedder(embed, model)
    embeddings = ensure_embeddings(embed)
    return Embedder(embeddings.embed_documents, model, embed_query=embeddings.embed_query)


def _vector_fields(vectors: list[Vector]) -> Document:
    return {"vectors": {f"v{slot}": vector for slot, vector in enumerate(vectors)}, "vectorLength": len(vectors[0])}


def _strings(value: Any) -> Iterator[str]:
    if isinstance(value, (dict, list, tuple)):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _strings(inner)
    elif isinstance(value, (str, int, float)) and not isinstance(value, bool):
        yield str(value)


def _cut(text: str) -> str:
    return text.encode()[:_TEXT_BYTES].decode(errors="ignore")


def _memory_fields(path: str, value: Any, texts: Iterable[str], updated: datetime) -> Document:
    """Makes an item a memory that recall ranks. Its namespace is its scope, so that equal keys of two namespaces are unrelated."""
    text = _cut("\n".join(texts))
    fits = text and len(encoded({"value": value}).data) <= _RANKED_VALUE_BYTES
    return {"text": text if fits else None, "agent": digest(path), "at": updated, "putAt": None}


def _item_fields(document: Document) -> Document:
    return {"namespace": tuple(document["path"].split(".")[:-1]), "key": document["key"], "value": document["value"],
            "created_at": document["createdAt"], "updated_at": document["updatedAt"]}


def _fits(namespace: Sequence[str], condition: MatchCondition) -> bool:
    step = {"prefix": 1, "suffix": -1}[condition.match_type]
    pairs = zip(condition.path[::step], namespace[::step])
    return len(namespace) >= len(condition.path) and all(wanted in ("*", label) for wanted, label in pairs)


def _expiry(minutes: float | None) -> datetime | None:
    return None if minutes is None else datetime.now(timezone.utc) + timedelta(minutes=minutes)


class LockstepStore(BaseStore):
    """`index` is LangGraph's IndexConfig. It may also name the "model", or have an Embedder as "embed". The caller closes the store."""

    supports_ttl = True

    def __init__(self, store: Store | AsyncStore, collection: str = "langgraph_items", *, index: Mapping[str, Any] | None = None,
                 ttl: TTLConfig | None = None) -> None:
        self._store = blocking(store)
        self._items = self._store[collection]
        self.index_config = index or {}
        self.ttl_config = ttl
        self._embedder = _embedder(index) if index else None
        with unless_read_only():
            self._items.create_index("path")
            self._items.create_index("expires", expire_after_seconds=0)

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """As in LangGraph's own stores, the reads do not see the writes of their batch. The writes are atomic."""
        operations = list(ops)
        results = [None if isinstance(op, PutOp) else self._read(op) for op in operations]
        self._write({digest(path_of(op.namespace), op.key): op for op in operations if isinstance(op, PutOp)})
        return results

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        return await in_thread(self.batch, list(ops))

    def reembed(self) -> int:
        """Embeds the indexed items that have no vectors of the current model, and returns their number."""
        if not self._embedder:
            raise ValueError("reembed needs LockstepStore(store, index=...)")
        return self._reembedding(self._embedder, ()).run()[0]

    def _reembedding(self, embedder: Embedder, prefix: Sequence[str]) -> Reembedding:
        return Reembedding(self._store._connection, self._items.name, under(prefix), embedder, "texts", _vector_fields,
                           self.index_config.get("dims"))

    def _read(self, op: Op) -> Result:
        if isinstance(op, ListNamespacesOp):
            return self._namespaces(op)
        if isinstance(op, GetOp):
            document = self._items.get(digest(path_of(op.namespace), op.key))
            if document and op.refresh_ttl:
                self._refresh([document])
            return Item(**_item_fields(document)) if document else None
        if not isinstance(op, SearchOp):
            raise TypeError(f"{type(op).__name__} is not an operation of a store")
        found = self._search(op) if op.limit else []
        if op.refresh_ttl:
            self._refresh(found)
        return [SearchItem(**_item_fields(one), score=one["_score"] / _SCORE_UNIT if "_score" in one else None) for one in found]

    @unless_read_only()
    def _refresh(self, documents: list[Document]) -> None:
        for document in documents:
            if (ttl := document.get("ttl")) is not None:
                # A read on a device with a slow clock must not shorten the item's life.
                self._items.update_one({"_id": document["_id"], "ttl": ttl}, {"$max": {"expires": _expiry(ttl)}}, bookkeeping=True)

    def _namespaces(self, op: ListNamespacesOp) -> list[tuple[str, ...]]:
        conditions = op.match_conditions or ()
        prefix: Sequence[str] = next((condition.path for condition in conditions if condition.match_type == "prefix"), ())
        paths = self._items.distinct("path", under(list(itertools.takewhile(lambda label: label != "*", prefix))))
        namespaces = (tuple(path.split(".")[:-1]) for path in paths)
        fitting = {namespace[:op.max_depth] for namespace in namespaces if all(_fits(namespace, one) for one in conditions)}
        return sorted(fitting)[op.offset:op.offset + op.limit]

    def _newest(self, query: Document, skip: int, limit: int) -> list[Document]:
        return self._items.find(query, _WITHOUT_VECTORS, skip, limit, sort={"updatedAt": -1}).to_list()

    def _search(self, op: SearchOp) -> list[Document]:
        query = {**under(op.namespace_prefix), **matching(op.filter)}
        if op.query and self._embedder:
            try:
                vector = self._embedder.query(op.query, self.index_config.get("dims"))
                self._reembedding(self._embedder, op.namespace_prefix).catch_up()
                return self._nearest(query, self._embedder.model, vector, op.offset + op.limit)[op.offset:]
            except EmbeddingError as error:
                warn(f"the search returns the newest items instead of the nearest: {error}")
        elif op.query and op.query.strip():
            return self._recalled(op.namespace_prefix, query, op.query, op.offset + op.limit)[op.offset:]
        return self._newest(query, op.offset, op.limit)

    @unless_read_only()
    def _add_texts(self, prefix: Sequence[str]) -> None:
        """For the items that an older package, or a store with a model, has written."""
        stale = self._items.find({**under(prefix), "$expr": _HAS_STALE_TEXT}, ["path", "value", "updatedAt"])
        while items := list(itertools.islice(stale, _UPDATES_PER_COMMAND)):
            updates = [{"q": {"_id": one["_id"], "updatedAt": one["updatedAt"]}, "bookkeeping": True,
                        "u": {"$set": _memory_fields(one["path"], one["value"], _strings(one["value"]), one["updatedAt"])}}
                       for one in items]
            self._store._connection.run({"update": self._items.name, "updates": updates, "durability": "async"})

    def _recalled(self, prefix: Sequence[str], query: Document, words: str, count: int) -> list[Document]:
        """The items that recall finds, and then the newest of the others."""
        self._add_texts(prefix)
        paths = self._items.distinct("path", under(prefix))
        if not paths:
            return []
        scope = {"agent": digest(paths[0])} if len(paths) == 1 else {}
        hits = self._store._connection.run({"recall": self._items.name, "query": _cut(words), "filter": query,
                                            "limit": min(count, _RECALL_LIMIT), **scope})["results"]
        found = [{**item, "_score": hit["score"] * _SCORE_UNIT} for hit in hits if (item := self._items.get(hit["id"]))]
        others = {**query, "_id": {"$nin": [item["_id"] for item in found]}}
        return found + (self._newest(others, 0, count - len(found)) if len(found) < count else [])

    def _nearest(self, query: Document, model: str, vector: Vector, count: int) -> list[Document]:
        """An item scores as its best vector. Items without vectors come last."""
        comparable = {"vectorModel": model, "vectorLength": len(vector)}
        hits: list[Document] = []
        for slot in itertools.count():
            found = self._items.find({**query, **comparable}, _WITHOUT_VECTORS, limit=count, near={f"vectors.v{slot}": vector},
                                     with_meta=True).to_list()
            if not found:
                break
            hits += found
        best: dict[str, Document] = {}
        for hit in sorted(hits, key=lambda hit: (-hit["_score"], hit["_id"])):
            best.setdefault(hit["_id"], hit)
        rest = self._newest({**query, "$nor": [comparable]}, 0, count - len(best)) if len(best) < count else []
        return [*best.values(), *rest][:count]

    def _texts(self, op: PutOp) -> list[str]:
        if op.value is None or op.index is False:
            return []
        if not self._embedder and op.index is None:
            return list(_strings(op.value))
        paths = (self.index_config.get("fields") or ["$"]) if op.index is None else op.index
        return [text for path in paths for text in get_text_at_path(op.value, path) if text]

    def _write(self, puts: dict[str, PutOp]) -> None:
        texts = {id: self._texts(op) for id, op in puts.items()}
        embedded: dict[str, Document] = {}
        failure = None
        if self._embedder:
            try:
                vectors = iter(self._embedder.documents([text for some in texts.values() for text in some], self.index_config.get("dims")))
                embedded = {id: {**_vector_fields([next(vectors) for _ in some]), "vectorModel": self._embedder.model}
                            for id, some in texts.items() if some}
            except EmbeddingError as error:
                failure = error
        now = datetime.now(timezone.utc)
        with self._store.transaction() as transaction:
            for id, op in puts.items():
                if op.value is None:
                    transaction.delete_one(self._items.name, {"_id": id})
                    continue
                path = path_of(op.namespace)
                fields = {"path": path, "key": op.key, "value": op.value, "updatedAt": now, "ttl": op.ttl, "expires": _expiry(op.ttl),
                          "vectors": None, "vectorModel": None, **embedded.get(id, {})}
                if self._embedder and texts[id]:
                    fields |= {"texts": texts[id], "text": None, "at": None}
                else:
                    fields |= {**_memory_fields(path, op.value, texts[id], now), "texts": None, "putAt": now}
                transaction.update_one(self._items.name, {"_id": id}, {"$set": fields, "$setOnInsert": {"createdAt": now}}, upsert=True)
        if failure:
            recheck_soon(self._store._connection)
            warn(f"the items were stored without vectors: {failure}")
