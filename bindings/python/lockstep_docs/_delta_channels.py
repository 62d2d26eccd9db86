"""LangGraph stores no value of a delta channel, and rebuilds it from the writes of the ancestors since the last snapshot.

Two turns that continue one checkpoint would then read each other's writes, and an expiry would take a thread's beginning.
So every turn must begin with a snapshot. That costs little here, because the saver shares equal content.
node/src/langgraph/delta_channels.ts does the same.
"""

from collections.abc import Mapping
from typing import Any

COUNTERS = "counters_since_delta_snapshot"
_BEYOND_ANY_FREQUENCY = 1 << 30


def needs_ancestors(checkpoint: Mapping[str, Any], metadata: Any) -> bool:
    return any(name in checkpoint["channel_versions"] and name not in checkpoint["channel_values"] for name in metadata.get(COUNTERS) or ())


def demand_snapshot(checkpoint: Mapping[str, Any], metadata: Any) -> None:
    """Makes whoever continues this checkpoint store the delta channels' values in the next one."""
    snapshots = [name for name, value in checkpoint["channel_values"].items() if type(value).__name__ == "_DeltaSnapshot"]
    if names := [*(metadata.get(COUNTERS) or ()), *snapshots]:
        metadata[COUNTERS] = dict.fromkeys(names, (_BEYOND_ANY_FREQUENCY, 0))
