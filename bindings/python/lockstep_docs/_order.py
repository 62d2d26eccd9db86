"""Orders checkpoints by cause, although their ids come from clocks. node/src/langgraph/order.ts does the same.

An order is a hybrid logical clock, compared as text: the id, or "HIGHEST~COUNTER~ID" while the clock is behind the highest id so far.
"""

import re

from ._connection import Document

_BEHIND = re.compile(r"(.*?)~(\d{10})~", re.S)


def id_of(record: Document) -> str:
    """Of a checkpoint, or of the checkpoint that a write belongs to."""
    return str(record.get("id") or record["position"])


def order_of(checkpoint: Document) -> str:
    return str(checkpoint.get("order") or checkpoint["position"])


def order_after(earlier: str, id: str) -> str:
    """The counter rises only when the clock steps back, so that the graphs and subgraphs of one run keep the order of their ids."""
    behind = _BEHIND.match(earlier)
    highest, counter = (behind[1], int(behind[2])) if behind else (earlier, 0)
    return next(order for order in (id, f"{highest}~{counter:010}~{id}", f"{highest}~{counter + 1:010}~{id}") if order > earlier)


def newest_first(checkpoints: list[Document]) -> list[Document]:
    """Sets "id" and "order" in each. A checkpoint is newer than its parent, also if an older package wrote it."""
    by_id = {(one["thread"], one["ns"], id_of(one)): one for one in checkpoints}
    orders: dict[tuple[str, str, str], str] = {}
    for place in by_id:
        line = []
        while place in by_id and place not in orders:
            orders[place] = ""
            line.append(place)
            place = place[0], place[1], by_id[place]["parent"]
        order = orders.get(place, "")
        for place in reversed(line):
            stored = order_of(by_id[place])
            order = orders[place] = stored if stored > order else order_after(order, place[2])
            by_id[place].update(id=place[2], order=order)
    return sorted(checkpoints, key=order_of, reverse=True)
