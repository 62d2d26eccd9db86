"""Reads ci/coverage_excuses.txt."""

import fnmatch
import pathlib
import re
from typing import NamedTuple

from .llvm_formats import Refusal
from .points import Point

# All that a node or a store runs above the runtime interfaces. The simulator replaces net/ and disk/.
FOLDERS = "(framework|kv|docs-memory|lockstep|server)/"


class Excuse(NamedTuple):
    place: str  # of its line in the list
    path: str
    function: str
    text: str

    def covers(self, point: Point) -> bool:
        return (fnmatch.fnmatchcase(point.path, self.path) and fnmatch.fnmatchcase(point.function, self.function)
                and (self.text == "*" or self.text in point.text))


class Excuses(NamedTuple):
    places: list[Excuse]
    unmeasured: list[str]  # shell patterns of files

    def scope(self) -> re.Pattern[str]:
        """Matches the paths of the measured files."""
        return re.compile("".join(f"(?!{fnmatch.translate(pattern)})" for pattern in self.unmeasured) + FOLDERS)


def read_excuses(path: pathlib.Path, root: pathlib.Path) -> Excuses:
    excuses = Excuses([], [])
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
        elif has_reason and has_test and line.startswith("unmeasured: "):
            for pattern in line.split()[1:]:
                if not any(root.glob(pattern)):
                    raise Refusal(f"{place}: no file matches {pattern}; correct the pattern or delete it")
                excuses.unmeasured.append(pattern)
        elif has_reason and has_test and len(fields := line.split(" | ", 2)) == 3:
            excuses.places.append(Excuse(place, *fields))
        else:
            raise Refusal(f"{place}: expected 'FILE | FUNCTION | TEXT' or 'unmeasured: FILE...' below a '#' line with the reason and "
                          "a 'test:' line")
    return excuses
