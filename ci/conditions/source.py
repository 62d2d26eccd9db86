"""Finds what the coverage mapping does not tell: the loops, assertions and planted bugs of a source file."""

import bisect
import itertools
import re
from collections.abc import Iterator

from .llvm_formats import Position

COMMENT_OR_LITERAL = re.compile(r'''//[^\n]*|/\*.*?\*/|R"(\w*)\(.*?\)\1"|"(?:\\.|[^"\\\n])*"|(?<!\w)'(?:\\.|[^'\\\n])+\'''', re.S)
BRACKET_OR_END = re.compile(r"[(){};]")
PLANTED_CALL = r"(?:\w+::)*mutant::Enabled\([^()]*\)"
DEFINITION = re.compile(r"^(?!namespace)(?:(?:class|struct) ([\w:]+)|(?=\w)[^\n(]*?([\w:~]+)\()", re.M)


class Source:
    """Offsets count bytes, as clang's columns do."""

    def __init__(self, data: bytes) -> None:
        self.text = data.decode("latin-1")
        self.code = COMMENT_OR_LITERAL.sub(lambda found: re.sub(r"[^\n]", " ", found[0]), self.text)
        self.line_starts = [0, *itertools.accumulate(len(line) + 1 for line in self.text.split("\n"))]
        self._definitions = [(0, ""), *((found.start(), found[1] or found[2]) for found in DEFINITION.finditer(self.code))]
        # The offsets of each loop's keyword and of the end of its head.
        self.loops = [(found.start(), self._end_of(found.end(), ")")) for found in re.finditer(r"\b(for|while) (?=\()", self.code)]
        # A 1 for each byte that does not count.
        self.left_out = bytearray(len(data) + 1)
        for start, end in itertools.chain(self._assertions(), self._planted_bugs()):
            self.left_out[start:end] = b"\1" * (end - start)

    def offset(self, position: Position) -> int:
        return self.line_starts[position[0] - 1] + position[1] - 1

    def line_at(self, offset: int) -> int:
        return bisect.bisect(self.line_starts, offset)

    def definition_at(self, offset: int) -> str:
        """Returns the name of the outermost function or class."""
        return self._definitions[bisect.bisect(self._definitions, offset, key=lambda one: one[0]) - 1][1]

    def quote(self, start: int, end: int) -> str:
        return " ".join(self.text[start:end].encode("latin-1").decode(errors="replace").split())

    def _end_of(self, start: int, last: str) -> int:
        """Returns the offset after the first `last` that is not inside brackets."""
        depth = 0
        for found in BRACKET_OR_END.finditer(self.code, start):
            depth += (found[0] in "({") - (found[0] in ")}")
            if depth < 0 or depth == 0 and found[0] == last:
                return found.end()
        return start

    def _assertions(self) -> Iterator[tuple[int, int]]:
        for found in re.finditer(r"(?<!#define )\bCHECK(_[A-Z]{2})?\(", self.code):
            yield found.start(), self._end_of(found.start(), ";")

    def _planted_bugs(self) -> Iterator[tuple[int, int]]:
        """Packages are compiled without this code."""
        variables = re.findall(rf"bool (\w+) =\s*{PLANTED_CALL};", self.code)
        planted = "|".join([PLANTED_CALL, *(rf"\b{name}\b" for name in variables)])
        if "mutant::Enabled" not in self.code:
            return
        for found in re.finditer(rf"!?({planted})", self.code):
            yield found.span()
        for found in re.finditer(r"\bif (?=\()", self.code):
            end = self._end_of(found.end(), ")")
            condition = self.code[found.end() + 1:end]
            if "||" not in condition and re.search(rf"(^|&&\s+)({planted})", condition):
                yield found.start(), self._end_of(end, "}" if self.code.startswith(" {", end) else ";")
