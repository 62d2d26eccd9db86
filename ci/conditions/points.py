"""Defines what a run can reach: lines, outcomes of conditions, and second rounds of loops."""

import collections
import os
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy

from .llvm_formats import Function, FunctionId, Kind, Profile, Region, Sum, add
from .source import Source

LINE, TRUE, FALSE, SECOND_ROUND = "run", "true", "false", "repeated"
# Code inside the arguments of a macro has the position of the macro's definition, which says nothing.
MACRO_FILES = ("framework/base/status_macros.h", "framework/base/check.h")
FAILING_SIDE_OF_CHECKS = "framework/base/check.cc"

Count = tuple[FunctionId, Sum]


class Point(NamedTuple):
    path: str
    line: int
    column: int
    ordinal: int  # among the conditions of one macro call
    kind: str
    function: str
    text: str

    @property
    def folder(self) -> str:
        return "/".join(self.path.split("/")[:-1][:2])


def _conditions_in(function: Function, region: Region) -> Iterator[Region]:
    if region.kind == Kind.CONDITION:
        yield region
    elif region.kind == Kind.MACRO:
        for inner in function.regions[region.expansion]:
            yield from _conditions_in(function, inner)


class _FilePoints:
    """A point of a template has a count for each instance, and is reached if any of them is above zero."""

    def __init__(self, path: str, source: Source, functions: list[Function]) -> None:
        self._path, self._source = path, source
        self.counts: dict[Point, list[Count]] = collections.defaultdict(list)
        self._add_lines(functions)
        for function in functions:
            self._add_outcomes(function)
            self._add_second_rounds(function)

    def _span(self, region: Region) -> tuple[int, int]:
        return self._source.offset(region.start), self._source.offset(region.end)

    def _add(self, kind: str, span: tuple[int, int], counts: list[Count], ordinal: int = 0) -> None:
        source, start = self._source, span[0]
        if not source.left_out[start]:
            line = source.line_at(start)
            column = start - source.line_starts[line - 1] + 1
            self.counts[Point(self._path, line, column, ordinal, kind, source.definition_at(start), source.quote(*span))] += counts

    def _add_lines(self, functions: list[Function]) -> None:
        """A line has the count of the innermost region around its first word. Lines without a word do not count."""
        spans = collections.defaultdict(list)
        for function in functions:
            for region in function.regions[0]:
                if region.kind in (Kind.CODE, Kind.GAP):
                    spans[self._span(region)].append((function.id, region.runs))
        outer_first = sorted(spans, key=lambda span: span[0] - span[1])
        innermost = numpy.full(len(self._source.code), -1)
        for index, (start, end) in enumerate(outer_first):
            innermost[start:end] = index
        for line in re.finditer(r"\w(.*\S)?", self._source.code):
            if innermost[line.start()] >= 0:
                self._add(LINE, line.span(), spans[outer_first[innermost[line.start()]]])

    def _add_outcomes(self, function: Function) -> None:
        for region in function.regions[0]:
            for ordinal, condition in enumerate(_conditions_in(function, region)):
                start, end = self._span(region)
                if region.kind == Kind.MACRO:
                    end = self._source.code.index("\n", start)
                # A switch has one outcome for each label, and a constant has none.
                if self._source.code.startswith(("case ", "default:"), start):
                    self._add(TRUE, (start, end), [(function.id, condition.runs)])
                elif condition.runs and condition.falses and not self._source.code.endswith("switch (", 0, start):
                    self._add(TRUE, (start, end), [(function.id, condition.runs)], ordinal)
                    self._add(FALSE, (start, end), [(function.id, condition.falses)], ordinal)

    def _add_second_rounds(self, function: Function) -> None:
        """If a body ran more often than its loop began, then the loop had a second round."""
        regions = sorted(((self._span(region), region.runs) for region in function.regions[0] if region.kind == Kind.CODE),
                         key=lambda region: (region[0][0], -region[0][1]))
        for keyword, head_end in self._source.loops:
            around = [runs for (start, end), runs in regions if start <= keyword < end]
            if not around:
                continue
            for (start, _), runs in regions:
                if start >= head_end and self._source.code[head_end:start].isspace():
                    self._add(SECOND_ROUND, (keyword, head_end), [(function.id, add(runs, around[-1], -1))])
                    break


class Points:
    """The points of all files below `root` that `scope` matches. Code that the program does not link counts as not reached."""

    def __init__(self, functions: Iterable[Function], any_profile: Profile, root: str, scope: re.Pattern[str]) -> None:
        by_file = collections.defaultdict(list)
        for function in functions:
            by_file[function.path.removeprefix(root + "/")].append(function)
        first_counters = any_profile.first_counters()
        self.all: list[Point] = []
        point_of_sum: list[int] = []
        terms = []
        for path in sorted(filter(scope.match, by_file.keys() - {*MACRO_FILES, FAILING_SIDE_OF_CHECKS})):
            with open(os.path.join(root, path), "rb") as file:
                found = _FilePoints(path, Source(file.read()), by_file[path])
            for point in sorted(found.counts):
                for function_id, factors in found.counts[point]:
                    if (first := first_counters.get(function_id)) is not None:
                        terms += [(len(point_of_sum), first + counter, factor) for counter, factor in factors.items()]
                        point_of_sum.append(len(self.all))
                self.all.append(point)
        self._point_of_sum = numpy.array(point_of_sum)
        self._sum_of_term, self._counter_of_term, self._factor_of_term = numpy.array(terms).T.copy()

    def counts(self, profile: Profile) -> numpy.ndarray:
        """Returns how often the run reached each point."""
        sums = numpy.bincount(self._sum_of_term, profile.counters[self._counter_of_term] * self._factor_of_term, len(self._point_of_sum))
        return numpy.bincount(self._point_of_sum, sums.clip(0), len(self.all))
