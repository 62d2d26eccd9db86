"""The table of folders, the list of what was not reached, and the levels that CI holds."""

import collections
import itertools
import math
import pathlib
import re
import subprocess
from collections.abc import Iterator

import numpy

from .llvm_formats import Refusal
from .points import FALSE, LINE, SECOND_ROUND, TRUE, Point

Levels = dict[str, tuple[float, float]]  # the percentages of lines and of outcomes, by folder
GOAL = (95, 85)


class Folders:
    def __init__(self, points: list[Point]) -> None:
        self._indexes: dict[str, tuple[list[int], list[int]]] = collections.defaultdict(lambda: ([], []))
        for index, point in enumerate(points):
            if point.kind != SECOND_ROUND:
                for folder in ("all", point.folder):
                    self._indexes[folder][point.kind != LINE].append(index)

    def levels(self, reached: numpy.ndarray) -> Levels:
        def percent(indexes: list[int]) -> float:
            return 100 * reached[indexes].mean() if indexes else 100

        return {folder: (percent(lines), percent(outcomes)) for folder, (lines, outcomes) in sorted(self._indexes.items())}

    def lacking(self, reached: numpy.ndarray, floors: Levels) -> numpy.ndarray:
        """Says for each point whether it was not reached, and counts toward a level that is below its floor."""
        counts = numpy.zeros(len(reached), bool)
        for folder, both in self.levels(reached).items():
            for indexes, level, floor in zip(self._indexes[folder], both, floors.get(folder, GOAL)):
                counts[indexes] |= level < floor
        return counts & ~reached

    def table(self, reached: numpy.ndarray) -> str:
        rows = ["| Folder | Lines | Reached | Outcomes | Reached |", "|---|---:|---:|---:|---:|"]
        for folder, (of_lines, of_outcomes) in self.levels(reached).items():
            lines, outcomes = map(len, self._indexes[folder])
            rows.append(f"| {folder} | {lines:,} | {of_lines:.1f} % | {outcomes:,} | {of_outcomes:.1f} % |")
        return "\n".join(rows)


def listing(missed: list[Point]) -> Iterator[str]:
    """Neighbouring lines that never ran are one entry, which stands for their conditions too."""
    for path, points in itertools.groupby(missed, lambda point: point.path):
        of_file = list(points)
        dead = {point.line for point in of_file if point.kind == LINE}
        last = 0
        for point in of_file:
            if point.kind == LINE and point.line > last:
                last = point.line
                while ahead := dead & {last + 1, last + 2}:
                    last = max(ahead)
                lines = f"{point.line}-{last}" if last > point.line else str(last)
                yield f"{path}:{lines}: {point.function}: never run: {point.text[:80]}"
            elif point.kind in (TRUE, FALSE) and point.line not in dead:
                yield f"{path}:{point.line}: {point.function}: never {point.kind}: {point.text[:80]}"


def added_lines(root: pathlib.Path, commit: str) -> set[tuple[str, int]]:
    """Returns the lines that the working tree has added or changed since `commit`, in new files too."""
    def git(*words: str) -> str:
        done = subprocess.run(["git", "-C", root, *words], capture_output=True, text=True, errors="replace", check=False)
        if done.returncode != 0:
            raise Refusal(f"--since {commit}: {done.stderr.strip()}")
        return done.stdout

    added: set[tuple[str, int]] = set()
    path = ""
    diff = git("diff", "--no-ext-diff", "--no-color", "--no-prefix", "-M", "-U0", "--end-of-options", commit, "--", "*.cc", "*.h")
    for name, first, count in re.findall(r"^(?:\+\+\+ (.*)|@@ \S+ \+(\d+)(?:,(\d+))?)", diff, re.M):
        path = name or path
        if first:
            added.update((path, int(first) + step) for step in range(int(count or 1)))
    for path in git("ls-files", "--others", "--exclude-standard", "*.cc", "*.h").splitlines():
        added.update((path, line + 1) for line in range(len((root / path).read_bytes().splitlines())))
    return added


def read_floors(path: pathlib.Path) -> Levels:
    rows = re.findall(r"^(\S+) (\d+) (\d+)$", path.read_text(), re.M)
    return {folder: (int(lines), int(outcomes)) for folder, lines, outcomes in rows}


def raise_floors(path: pathlib.Path, levels: Levels) -> None:
    """Only an edit of the file lowers a floor."""
    old = read_floors(path)
    rows = re.findall(r"^#.*", path.read_text(), re.M)
    for folder, level in levels.items():
        lines, outcomes = (max(before, math.floor(now) - 1) for before, now in zip(old.get(folder, (0, 0)), level))
        rows.append(f"{folder} {lines} {outcomes}")
    path.write_text("\n".join(rows) + "\n")


def shortfalls(levels: Levels, floors: Levels) -> list[str]:
    """A folder without a floor must reach the goal of 95 % and 85 %."""
    return [f"{folder}: {level:.1f} % of {what} were reached, and the floor is {floor} %"
            for folder, both in levels.items()
            for what, level, floor in zip(("lines", "outcomes"), both, floors.get(folder, GOAL)) if level < floor]
