"""The change feed and its holds."""

from typing import Iterator, NamedTuple

from ._cluster import Cluster
from ._keys import Json, Span, bytes_field

FOLLOW_WAIT_MS = 2000


class Change(NamedTuple):
    key: bytes
    value: bytes | None  # None: the key was deleted
    stamp: int


class ChangePage(NamedTuple):
    """All changes up to `complete_up_to` have been yielded. At a checkpoint, no later ones have."""

    changes: list[Change]
    complete_up_to: int
    is_checkpoint: bool


class Hold(NamedTuple):
    name: str
    stamp: int
    expires: int


def change_pages(cluster: Cluster, span: Span, after: int, until: int, follow: bool, history: int) -> Iterator[ChangePage]:
    request = {"range": span.to_json(), "until": str(until), "wait_ms": FOLLOW_WAIT_MS if follow else 0}
    resume = ""
    while True:
        if history:
            request["history"] = str(history)
        answer = cluster.ask("changes", {**request, "after": str(after), "resume": resume})
        after, resume = int(answer["complete_up_to"]), answer.get("resume", "")
        history = int(answer.get("history", history))
        changes = [Change(bytes_field(one, "key"), None if one.get("deleted") else bytes_field(one, "value"), int(one["stamp"]))
                   for one in answer.get("changes", [])]
        yield ChangePage(changes, after, not resume)
        if not resume and not follow:
            return


def call_hold(cluster: Cluster, request: Json) -> list[Hold]:
    return [Hold(one["name"], int(one["stamp"]), int(one["expires"])) for one in cluster.ask("hold", request).get("holds", [])]
