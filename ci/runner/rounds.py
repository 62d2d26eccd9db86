"""Orders a CI run that has a time limit: first what every run must pass, then as many other tests as fit (docs/decisions/0139)."""

import random
from collections.abc import Callable, Iterator

# With two jobs and an empty compiler cache, including what the tests compile.
SECONDS_PER_TEST = 10
# A smaller round leaves the cores idle. A larger one could end long after its estimate.
ROUND_TESTS_MIN = 12
ROUND_TESTS_MAX = 50
# With less time left, the host is so slow that the slot would end after the hour.
SLOT_SECONDS_MIN = 23 * 60


def rounds(names: set[str], quick: set[str], always: set[str], slot: set[str], seconds_left: Callable[[], float]) -> Iterator[set[str]]:
    """Run each round before you ask for the next. The quick tests and `always` run however late it is."""
    yield names & quick
    required: set[str] = always | slot if seconds_left() >= SLOT_SECONDS_MIN else always
    yield (names & required) - quick
    # A random order, so that runs which are short of time do not all miss the same tests.
    others = list(names - quick - always - slot)
    random.shuffle(others)
    while others:
        count = min(int(seconds_left() / SECONDS_PER_TEST), ROUND_TESTS_MAX, len(others))
        if count < min(ROUND_TESTS_MIN, len(others)):
            return
        yield {others.pop() for _ in range(count)}
