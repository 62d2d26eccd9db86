"""LangGraph stores no value of a delta channel, and rebuilds it from the writes of the ancestors since the last snapshot.

Two turns that continue one checkpoint would then read each other's writes, and an expiry would take a thread's beginning.
So every turn must begin with a snapshot. That costs little here, because the saver shares equal content.

The run that wrote a checkpoint goes on from it without a snapshot, and meanwhile another call may read it and add writes to it.
Such a call is a visitor. Its writes get records of their own, which the writer's next checkpoint is not rebuilt from.
node/src/langgraph/delta_channels.ts does the same.
"""

from collections.abc import Mapping
from typing import Any

from ._connection import Document

COUNTERS = "counters_since_delta_snapshot"
_BEYOND_ANY_FREQUENCY = 1 << 30


def needs_ancestors(checkpoint: Mapping[str, Any], metadata: Any) -> bool:
    return any(name in checkpoint["channel_versions"] and name not in checkpoint["channel_values"] for name in metadata.get(COUNTERS) or ())


def delta_channels_of(checkpoint: Mapping[str, Any], metadata: Any) -> list[str]:
    snapshots = [name for name, value in checkpoint["channel_values"].items() if type(value).__name__ == "_DeltaSnapshot"]
    return [*(metadata.get(COUNTERS) or ()), *snapshots]


def demand_snapshot(checkpoint: Mapping[str, Any], metadata: Any) -> None:
    """Makes whoever continues this checkpoint store the delta channels' values in the next one."""
    if names := delta_channels_of(checkpoint, metadata):
        metadata[COUNTERS] = dict.fromkeys(names, (_BEYOND_ANY_FREQUENCY, 0))


def chosen_writes(writes: list[Document]) -> list[Document]:
    """The write records of one checkpoint that count. A visitor's result stands in only for a task that the writer has not finished."""
    finished = {write["task"] for write in writes if write["index"] >= 0 and not write.get("visitor")}
    return [write for write in writes if not (write.get("visitor") and write["task"] in finished)]
