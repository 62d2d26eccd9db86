"""Finds the branches of a thread that were written concurrently. node/src/langgraph/forks.ts does the same."""

from ._connection import Document


def writer_of(checkpoint: Document) -> str:
    """Ten digits of the node name the store. The field "writer" keeps the answer when a record is changed or copied."""
    return str(checkpoint.get("writer") or checkpoint["_source_node"][:10])


def forks_among(checkpoints: list[Document]) -> list[Document]:
    """The last checkpoints of the forks, the newest first. `checkpoints` are all of one namespace, the newest first.

    A branch is a fork if it and the current branch were begun by different stores. Time travel within one store is not a fork.
    It is also a fork if both branches took their parent for the latest checkpoint, as simultaneous turns do.
    """
    by_id = {one["id"]: one for one in checkpoints}
    parents = {one["parent"] for one in checkpoints}

    def ancestry(last: Document, until: set[str]) -> list[Document]:
        line = {last["id"]: last}
        while (id := last["parent"]) in by_id and id not in until and id not in line:
            last = line[id] = by_id[id]
        return list(line.values())

    current = ancestry(checkpoints[0], set()) if checkpoints else []
    successors = {one["parent"]: one for one in current}
    on_current = {one["id"] for one in current}
    forks = []
    for last in checkpoints[1:]:
        if last["id"] not in parents and not last.get("dismissed"):
            first = ancestry(last, on_current)[-1]
            # Where the common checkpoint was deleted, the oldest ones that are left stand in.
            rival = successors.get(first["parent"]) or current[-1]
            raced = first["parent"] == rival["parent"] and first.get("afterLatest") and rival.get("afterLatest")
            if raced or writer_of(first) != writer_of(rival):
                forks.append(last)
    return forks
