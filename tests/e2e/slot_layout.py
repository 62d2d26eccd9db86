"""Where the slots of a typed service are."""

import collections
import json
import time

from elastic_cluster import ElasticCluster
from support import wait_until


def await_even_slots(cluster: ElasticCluster) -> None:
    """Waits until nothing has moved for 3 s, and the members' numbers of replicas differ by two at most."""
    last = ""
    changed_at = time.monotonic()

    def is_even() -> bool:
        nonlocal last, changed_at
        time.sleep(0.3)
        listing = cluster.call("service", "slots").stdout
        if listing != last:
            last, changed_at = listing, time.monotonic()
        slots = [json.loads(line) for line in listing.splitlines()]
        counts = collections.Counter(name for slot in slots for name in slot["replicas"])
        return (set(counts) == {node.name for node in cluster.nodes} and max(counts.values()) - min(counts.values()) <= 2
                and not any(slot["is_moving"] for slot in slots) and time.monotonic() - changed_at > 3)

    wait_until("the slots to spread evenly", is_even, 300)
