"""Finds the branches of a thread that were written concurrently. node/src/langgraph/forks.ts does the same."""

from ._connection import Document


def writer_of(checkpoint: Document) -> str:
    """Ten digits of the node name the store. The field "writer" keeps the answer when a record is changed or copied."""
    return str(checkpoint.get("writer") or checkpoint["_source_node"][:10])


def forks_among(checkpoints: list[Document]) -> list[Document]:
    """The last checkpoints of the forks, the newest first. `checkpoints` are all of one namespace, the newest first.

    A branch is a fork unless a time travel names its last checkpoint in "left". Even then it is one if another store began it,
    because the caller may have passed an id that it took for the latest.
    """
    by_id = {one["id"]: one for one in checkpoints}
    parents = {one["parent"] for one in checkpoints}
    left = {one.get("left") for one in checkpoints}
    # Up to here "left" may be missing: an older package does not write it, and a deleted checkpoint may have had it.
    unknown_until = next((one["order"] for one in checkpoints
                          if not (one.get("afterLatest") or one.get("left")) or (one["parent"] and one["parent"] not in by_id)), "")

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
            is_missed = last["id"] not in left and (raced or last["order"] > unknown_until)
            if is_missed or writer_of(first) != writer_of(rival):
                forks.append(last)
    return forks
