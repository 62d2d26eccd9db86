"""The list of generated bugs that are none, because the program keeps its promises with them."""

import os
from dataclasses import dataclass

from .plan import Refusal, read_text
from .programs import Bug


@dataclass(frozen=True)
class Entry:
    fields: tuple[str, ...]  # file, function, kind, text; * stands for any
    place: str  # FILE:LINE

    def matches(self, bug: Bug) -> bool:
        return all(want in ("*", have) for want, have in zip(self.fields, (bug.file, bug.function, bug.kind, bug.text)))


def read_equivalents(path: str | None) -> list[Entry]:
    """`path` is one list, or a folder whose .txt files are lists."""
    if path and os.path.isdir(path):
        return [entry for name in sorted(os.listdir(path)) if name.endswith(".txt") for entry in _read_list(os.path.join(path, name))]
    return _read_list(path) if path else []


def _read_list(path: str) -> list[Entry]:
    """A paragraph is a reason, in lines that begin with #, and the names of the bugs that it is for."""
    entries = []
    has_reason = False
    for number, line in enumerate(read_text(path).splitlines(), 1):
        line = line.strip()
        if not line or line.startswith("#"):
            has_reason = bool(line)
            continue
        fields = tuple(line.split(" | ", 3))
        if len(fields) != 4:
            raise Refusal(f"{path}:{number}: expected 'FILE | FUNCTION | KIND | TEXT', as survivors.txt has it")
        if not has_reason:
            raise Refusal(f"{path}:{number}: say why this is no bug, in a line above that begins with #")
        entries.append(Entry(fields, f"{path}:{number}"))
    return entries
