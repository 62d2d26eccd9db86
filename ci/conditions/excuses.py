"""Reads ci/coverage_excuses.txt."""

import fnmatch
import pathlib
from typing import NamedTuple

from .llvm_formats import Refusal
from .points import Point


class Excuse(NamedTuple):
    place: str  # of its line in the list
    path: str
    function: str
    text: str

    def covers(self, point: Point) -> bool:
        return (fnmatch.fnmatchcase(point.path, self.path) and fnmatch.fnmatchcase(point.function, self.function)
                and (self.text == "*" or self.text in point.text))


def read_excuses(path: pathlib.Path, root: pathlib.Path) -> list[Excuse]:
    excuses = []
    has_reason = has_test = False
    for number, line in enumerate(path.read_text().split("\n"), 1):
        place = f"{path.name}:{number}"
        if not line:
            has_reason = has_test = False
        elif line.startswith("#"):
            has_reason = True
        elif line.startswith("test: "):
            file, _, case = line.removeprefix("test: ").partition(" ")
            if not (root / file).is_file() or case not in (root / file).read_text():
                raise Refusal(f"{place}: there is no such test; write 'test: FILE' or 'test: FILE CASE'")
            has_test = True
        elif has_reason and has_test and len(fields := line.split(" | ", 2)) == 3:
            excuses.append(Excuse(place, *fields))
        else:
            raise Refusal(f"{place}: expected 'FILE | FUNCTION | TEXT' below a '#' line with the reason and a 'test:' line")
    return excuses
