"""Orders a CI run that has a time limit: first what every run must pass, then as many other tests as fit (docs/decisions/0139)."""

import random
from collections.abc import Callable, Iterator

# With two jobs and an empty compiler cache, including what the tests compile.
SECONDS_PER_TEST = 10
SECONDS_FOR_REQUIRED_TESTS = 25 * 60
# A smaller round leaves the cores idle.
ROUND_TESTS_MIN = 12


def rounds(names: set[str], quick: set[str], required: set[str], seconds_left: Callable[[], float]) -> Iterator[set[str]]:
    """Run each round before you ask for the next. The quick and the required tests run however late it is."""
    # A random order, so that runs which are short of time do not all miss the same tests.
    others = list(names - quick - required)
    random.shuffle(others)

    def take(seconds: float) -> set[str]:
        count = min(int(seconds / SECONDS_PER_TEST), len(others))
        return {others.pop() for _ in range(count)} if count >= min(ROUND_TESTS_MIN, len(others)) else set()

    yield names & quick
    yield ((names & required) - quick) | take(seconds_left() - SECONDS_FOR_REQUIRED_TESTS)
    while further := take(seconds_left()):
        yield further
