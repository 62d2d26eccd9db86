"""Chooses the cheapest runs of a campaign that reach what the others do."""

import heapq
import re

import numpy

from .points import LINE, Point
from .report import Folders, Levels
from .simulator import OFTEN, ROOT, Run

PATH = ROOT / "workloads/simulator/corpus.inc"
SECONDS_MAX = 120
# What a point is worth when so many chosen runs have reached it. One visit often does not expose a bug there.
WORTH = numpy.array([1, 0.2, 0.05, 0])
WORTH_OF_OFTEN = 0.1
# A mark stands for a situation that no single condition shows.
WORTH_OF_MARK = 3


def choose(runs: list[Run], points: list[Point], seconds_max: float = SECONDS_MAX) -> list[Run]:
    """A greedy set cover. Each run adds the most per second to those before it, so every prefix is a good corpus too."""
    # A rare condition may guard many lines, which must not outweigh the other conditions.
    weights = numpy.array([0.1 if point.kind == LINE else 1 for point in points])
    marks = sorted(set().union(*(run.marks for run in runs)))
    weights = numpy.concatenate([weights, WORTH_OF_OFTEN * weights, [WORTH_OF_MARK] * len(marks)])
    visits = numpy.zeros(len(weights), int)
    worth = weights

    def reached(run: Run) -> numpy.ndarray:
        of_marks = numpy.array([mark in run.marks for mark in marks], bool)
        return numpy.concatenate([run.reached()[:len(points)], run.reached(OFTEN)[:len(points)], of_marks])

    # Gains only fall, so an old gain is an upper bound and only the best run needs a new one.
    queue = [(-numpy.inf, index) for index, run in enumerate(runs) if not run.failure]
    chosen: list[Run] = []
    while queue and seconds_max > 0:
        index = heapq.heappop(queue)[1]
        gain = worth.sum(where=reached(runs[index])) / runs[index].seconds
        if queue and gain < -queue[0][0]:
            heapq.heappush(queue, (-gain, index))
        elif gain > 0:
            chosen.append(runs[index])
            seconds_max -= runs[index].seconds
            visits += reached(runs[index])
            worth = weights * WORTH[visits.clip(0, len(WORTH) - 1)]
    return _with_all_marks(chosen, runs)


def _with_all_marks(chosen: list[Run], runs: list[Run]) -> list[Run]:
    """--require-marks needs each mark, even if only a costly run reaches it."""
    marks = set().union(*(run.marks for run in chosen))
    added = []
    for run in sorted(runs, key=lambda run: run.seconds):
        if not run.failure and not run.marks <= marks:
            added.append(run)
            marks |= run.marks
    return chosen + added


def with_floors(chosen: list[Run], runs: list[Run], points: list[Point], floors: Levels) -> list[Run]:
    """Adds the cheapest runs that lift each folder to its floor. Otherwise CI would depend on lucky fresh seeds."""
    folders, chosen = Folders(points), list(chosen)
    passed = [run for run in runs if not run.failure]
    reached = numpy.zeros(len(points), bool)
    for run in chosen:
        reached |= run.reached()[:len(points)]
    while passed and len(lacking := numpy.flatnonzero(folders.lacking(reached, floors))):
        best = max(passed, key=lambda run: run.reached()[lacking].sum() / run.seconds)
        if not best.reached()[lacking].any():
            break
        chosen.append(best)
        reached |= best.reached()[:len(points)]
    return chosen


def read() -> dict[int, int]:
    """Returns the hash of each seed's run, in the corpus's order."""
    return {int(seed): int(digits, 16) for seed, digits in re.findall(r"^\{(\d+), 0x(\w+)\}", PATH.read_text(), re.M)}


def write(runs: list[Run]) -> None:
    PATH.write_text("// Written by `ci/coverage --campaign MINUTES`: seeds of the default, with the hashes of their short runs.\n"
                    + "".join(f"{{{run.seed}, 0x{run.hash:016x}}},  // {run.workload}\n" for run in runs))
