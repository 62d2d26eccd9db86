"""The order in which a client tries its endpoints, and how it backs off."""

import random
import ssl
import time
from typing import Iterable, Iterator

from ._keys import Json
from ._node import Node
from .errors import InvalidArgument

SHORTEST_PAUSE = 0.002
LONGEST_PAUSE = 0.25


def attempts(seconds: float) -> Iterator[None]:
    """Yields at once, and then after growing pauses until the time is up."""
    deadline = time.monotonic() + seconds
    pause = SHORTEST_PAUSE
    yield
    while time.monotonic() < deadline:
        time.sleep(random.SystemRandom().uniform(pause / 2, pause))
        pause = min(2 * pause, LONGEST_PAUSE)
        yield


def nodes_at(endpoints: str | Iterable[str], tls: ssl.SSLContext | None, login: Json | None, timeout: float) -> list[Node]:
    names = endpoints.split(",") if isinstance(endpoints, str) else list(endpoints)
    if not names:
        raise InvalidArgument("give at least one endpoint")
    return [Node(name.strip(), tls, login, timeout) for name in names]


class Rotation:
    """A client stays with a node until that fails."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self._current = 0

    def round(self) -> list[int]:
        """The index of every node, beginning with the one in use."""
        first = self._current
        return [*range(first, len(self.nodes)), *range(first)]

    def leave(self, index: int) -> None:
        self._current = (index + 1) % len(self.nodes)

    def close(self) -> None:
        for node in self.nodes:
            node.close()
