"""Finds the branches of a thread that were written concurrently. node/src/langgraph/forks.ts does the same."""

from ._connection import Document
from ._records import digest


def writer_of(checkpoint: Document) -> str:
    """Ten digits of the node name the store. The field "writer" keeps the answer when a record is changed or copied."""
    return str(checkpoint.get("writer") or checkpoint["_source_node"][:10])


def is_shared(ns: str) -> bool:
    """Whether all tasks that call this subgraph use one namespace, as with checkpointer=True. Otherwise it has the task's id."""
    return bool(ns) and ":" not in ns


def caller_of(outermost_checkpoint: str | None, task: str | None) -> str:
    return f"{digest(outermost_checkpoint)[:8]} {digest(task)[:8]}"


def _are_parallel(caller: str, other: str) -> bool:
    return caller != other and caller.split()[0] == other.split()[0]


def forks_among(checkpoints: list[Document]) -> list[Document]:
    """The last checkpoints of the forks, the newest first. `checkpoints` are all of one namespace, the newest first.

    A branch is a fork unless a time travel names its last checkpoint in "left". In the outermost graph it is also one if another
    store began it, because the caller may have passed an id that it took for the latest. Parallel tasks of one step make no fork.
    """
    by_id = {one["id"]: one for one in checkpoints}
    children: dict[str | None, list[Document]] = {}
    for one in checkpoints:
        children.setdefault(one["parent"], []).append(one)
    left = {one.get("left") for one in checkpoints}
    # Up to here "left" may be missing: an older package does not write it, and a deleted checkpoint may have had it.
    unknown_until = next((one["order"] for one in checkpoints
                          if not (one.get("afterLatest") or one.get("left")) or (one["parent"] and one["parent"] not in by_id)), "")

    def ancestry(last: Document, until: set[str]) -> list[Document]:
        line = {last["id"]: last}
        while (id := last["parent"]) in by_id and id not in until and id not in line:
            last = line[id] = by_id[id]
        return list(line.values())

    def lost_to_parallel_task(line: list[Document]) -> bool:
        caller = line[0].get("caller")
        return any(_are_parallel(one["caller"], sibling["caller"]) for one in line if caller and one.get("caller") == caller
                   for sibling in children[one["parent"]] if sibling.get("caller"))

    current = ancestry(checkpoints[0], set()) if checkpoints else []
    successors = {one["parent"]: one for one in current}
    on_current = {one["id"] for one in current}
    forks = []
    for last in checkpoints[1:]:
        if last["id"] not in children and not last.get("dismissed") and not (last["ns"] and last["id"] in left):
            line = ancestry(last, on_current)
            first = line[-1]
            # Where the common checkpoint was deleted, the oldest ones that are left stand in.
            rival = successors.get(first["parent"]) or current[-1]
            raced = first["parent"] == rival["parent"] and first.get("afterLatest") and rival.get("afterLatest")
            is_missed = last["id"] not in left and (raced or last["order"] > unknown_until)
            if (is_missed or writer_of(first) != writer_of(rival)) and not lost_to_parallel_task(line):
                forks.append(last)
    return forks
