"""The command line of ci/coverage."""

import argparse
import itertools
import os
import random
import re
import sys
from collections.abc import Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

import numpy

from . import corpus, report, simulator
from .excuses import Excuse, read_excuses
from .llvm_formats import Refusal
from .points import FALSE, TRUE, Point, Points
from .simulator import BUILD, ROOT, Run

FLOORS = ROOT / "ci/coverage_floors.txt"
FLOOR_SECONDS = 600
EXTRA_MINUTES_MAX = 15


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="coverage", description="Builds the simulator in build-coverage, runs its corpus, and prints the share of lines and of "
        "condition outcomes that it reaches in each folder. Further seeds run while a folder is below ci/coverage_floors.txt. "
        "Exit code: 0 done, 1 a seed failed, a folder stays below its floor or --since lists something, 2 cannot run.")
    parser.add_argument("--since", metavar="COMMIT", help="list the code that was added since then and that no seed reaches")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--seeds", type=int, help="run so many seeds instead of the corpus")
    instead.add_argument("--campaign", type=float, metavar="MINUTES", help="add fresh seeds for so much CPU time, then write a new "
                         "corpus and raise the floors")
    parser.add_argument("--seed", type=int, help="the first seed after the corpus (default: 1, and random in a campaign)")
    parser.add_argument("--workload", default="all", help="with --seeds: as for lockstep sim")
    parser.add_argument("--jobs", type=int, default=int(os.environ.get("LOCKSTEP_JOBS") or os.cpu_count() or 1))
    options = parser.parse_args()
    if any(value is not None and value <= 0 for value in (options.seeds, options.campaign, options.seed, options.jobs)):
        parser.error("numbers must be above 0")
    if options.workload != "all" and not options.seeds:
        parser.error("--workload needs --seeds")
    options.seed = options.seed or (random.randrange(10**9) if options.campaign else 1)
    return options


def _say(text: str) -> None:
    print("coverage: " + text, file=sys.stderr, flush=True)


class Measurement:
    def __init__(self, points: Points, workload: str, jobs: int) -> None:
        self.points, self._workload, self._jobs = points, workload, jobs
        self.folders = report.Folders(points.all)
        self.runs: list[Run] = []

    def run(self, seeds: Iterator[int], seconds_max: float = numpy.inf) -> list[Run]:
        """Takes seeds until their processor time adds up to `seconds_max`."""
        first = len(self.runs)
        running: set[Future[Run]] = set()
        with ThreadPoolExecutor(self._jobs) as pool:
            while True:
                for seed in itertools.islice(seeds, self._jobs - len(running) if seconds_max > 0 else 0):
                    running.add(pool.submit(simulator.run_seed, self.points, self._workload, seed))
                if not running:
                    return self.runs[first:]
                done, running = wait(running, return_when=FIRST_COMPLETED)
                for run in (future.result() for future in done):
                    self.runs.append(run)
                    seconds_max -= run.seconds
                    if run.failure:
                        _say(f"FAIL lockstep sim --short --workload {self._workload} --seed {run.seed}: {run.failure[:300]}")

    def reached(self, runs: list[Run], seconds_max: float = numpy.inf) -> numpy.ndarray:
        """Says for each point whether one of the first runs that fit into `seconds_max` reached it."""
        union = numpy.zeros(len(self.points.all), bool)
        for run, seconds in zip(runs, itertools.accumulate(run.seconds for run in runs)):
            if seconds <= seconds_max:
                union |= run.reached()[:len(union)]
        return union

    def shortfalls(self) -> list[str]:
        return report.shortfalls(self.folders.levels(self.reached(self.runs)), report.read_floors(FLOORS))


def _run_corpus(measurement: Measurement) -> None:
    hashes = corpus.read()
    stale = sum(run.hash != hashes[run.seed] for run in measurement.run(iter(hashes)))
    if stale:
        _say(f"{stale} of the corpus's {len(hashes)} runs are stale; ci/coverage --campaign 60 renews it")


def _renew_corpus(measurement: Measurement, fresh: list[Run]) -> None:
    chosen = corpus.choose(measurement.runs, measurement.points.all)
    chosen = corpus.with_floors(chosen, measurement.runs, measurement.points.all, report.read_floors(FLOORS))
    corpus.write(chosen)
    report.raise_floors(FLOORS, measurement.folders.levels(measurement.reached(fresh, FLOOR_SECONDS) & measurement.reached(chosen)))
    outcomes = measurement.reached(measurement.runs) & [point.kind in (TRUE, FALSE) for point in measurement.points.all]
    of_corpus, of_fresh = (measurement.reached(runs, 60)[outcomes].mean() for runs in (chosen, fresh))
    print(f"The corpus has {len(chosen)} runs. In 60 CPU-seconds it reaches {of_corpus:.1%} of the campaign's outcomes, and fresh seeds "
          f"reach {of_fresh:.1%}.")


def _without_excused(missed: list[Point], points: list[Point], excuses: list[Excuse]) -> tuple[list[Point], list[str]]:
    """Also returns a complaint for each excuse whose code is gone."""
    covered = [set(filter(excuse.covers, points)) for excuse in excuses]
    excused = set().union(*covered)
    return ([point for point in missed if point not in excused],
            [f"{excuse.place}: no code matches; correct the line or delete it" for excuse, found in zip(excuses, covered) if not found])


def _measure(options: argparse.Namespace, scope: re.Pattern[str]) -> Measurement:
    _say("building")
    simulator.build(scope, options.jobs)
    measurement = Measurement(simulator.read_points(scope), options.workload, options.jobs)
    seeds = itertools.count(options.seed)
    if options.seeds:
        measurement.run(itertools.islice(seeds, options.seeds))
        return measurement
    _run_corpus(measurement)
    if options.campaign:
        _say(f"fresh seeds from {options.seed}")
        _renew_corpus(measurement, measurement.run(seeds, 60 * options.campaign))
        return measurement
    for _ in range(EXTRA_MINUTES_MAX):
        if not measurement.shortfalls():
            break
        measurement.run(seeds, 60)
    return measurement


def _run(options: argparse.Namespace) -> int:
    added = report.added_lines(ROOT, options.since) if options.since else set()
    excuses = read_excuses(ROOT / "ci/coverage_excuses.txt", ROOT)
    measurement = _measure(options, excuses.scope())
    points, runs = measurement.points.all, measurement.runs
    reached = measurement.reached(runs)
    missed, problems = _without_excused(list(itertools.compress(points, ~reached)), points, excuses.places)
    (BUILD / "unreached.txt").write_text("".join(line + "\n" for line in report.listing(missed)))
    new = list(report.listing([point for point in missed if (point.path, point.line) in added]))
    print("\n".join(new) or "All new code is reached or excused." if options.since else measurement.folders.table(reached))
    failed = sum(bool(run.failure) for run in runs)
    print(f"{len(runs)} seeds in {sum(run.seconds for run in runs):.0f} CPU-seconds, {failed} failed. "
          f"{BUILD.name}/unreached.txt lists what is neither reached nor excused.")
    if not options.seeds:
        problems += measurement.shortfalls()
    for problem in problems:
        _say(problem)
    return 1 if failed or new or problems else 0


def main() -> int:
    try:
        return _run(_parse())
    except Refusal as refusal:
        _say(str(refusal))
        return 2
