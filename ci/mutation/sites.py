"""Finds the places in C++ sources where a bug can be put, with libclang."""

import re
import sys
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from standard_library import library_option

from .plan import Refusal, real_path

try:
    from clang.cindex import CursorKind, Diagnostic, Index, TranslationUnit
except ImportError as missing:
    raise SystemExit("mutate: needs libclang's Python module: apt-get install python3-clang-22") from missing

COMMENT = re.compile(r"//[^\n]*|/\*.*?\*/", re.S)
COMPARISONS = {"<": "Less", "<=": "AtMost", ">": "Greater", ">=": "AtLeast"}
# Code that runs only with a bug that was planted by hand (framework/base/mutant.h).
PLANTED = "mutant::Enabled("
FUNCTIONS = (CursorKind.FUNCTION_DECL, CursorKind.CXX_METHOD, CursorKind.CONSTRUCTOR, CursorKind.DESTRUCTOR, CursorKind.FUNCTION_TEMPLATE)
SCOPES = (CursorKind.NAMESPACE, CursorKind.CLASS_DECL, CursorKind.STRUCT_DECL, CursorKind.CLASS_TEMPLATE)


@dataclass(frozen=True)
class Site:
    """Some bytes of a source, and how they are rewritten. {0}, {1}, ... in `before` stand for the numbers of the bugs."""

    function: str
    text: str
    kinds: tuple[str, ...]  # one bug each
    start: int
    end: int
    before: str
    after: str
    # Bytes in between that are replaced, as an operator is by a comma; {0} as above.
    middle: tuple[int, int, str] | None = None


class _Finder:
    """Walks over the functions of one source."""

    def __init__(self, path: str, ignored: re.Pattern[str]) -> None:
        with open(path, "rb") as file:
            # One character for each byte, because libclang counts bytes.
            self.source = file.read().decode("latin-1")
        self.ignored = ignored
        self.macros: dict[int, int] = {}  # start -> end
        self.function = ""
        # Variables that say whether a bug is planted: name -> "!" if they say the opposite.
        self.planted = {name: sign for name, sign in re.findall(r"bool (\w+) =\s*(!?)" + re.escape(PLANTED) + r"[\w:]*\);", self.source)}
        self.sites: dict[tuple[int, int, tuple[str, ...]], Site] = {}

    def span(self, node: Any) -> tuple[int, int]:
        return node.extent.start.offset, node.extent.end.offset

    def text(self, start: int, end: int) -> str:
        return " ".join(COMMENT.sub(" ", self.source[start:end]).split())

    def spelled_out(self, node: Any) -> str:
        """The text, with a call in place of each variable that says whether a bug is planted."""
        text = re.sub(r"\b\w+\b", lambda word: self.planted[word[0]] + PLANTED + ")" if word[0] in self.planted else word[0],
                      self.text(*self.span(node)))
        return text.replace("!!", "")

    def needs_planted_bug(self, node: Any) -> bool:
        """Whether the condition is false in every run without one."""
        text = self.spelled_out(node)
        return re.search(r"(^|&& )" + re.escape(PLANTED), text) is not None and "||" not in text

    def is_about_planted_bug(self, node: Any) -> bool:
        return self.needs_planted_bug(node) or re.fullmatch(r"!?" + re.escape(PLANTED) + r"[\w:]*\)", self.spelled_out(node)) is not None

    def is_plain(self, node: Any) -> bool:
        """Whether the node begins and ends in the source itself. What a macro made has the macro's place."""
        start, end = self.span(node)
        return start < end and start not in self.macros and end not in self.macros

    def add(self, kinds: tuple[str, ...], span: tuple[int, int], before: str, after: str,
            middle: tuple[int, int, str] | None = None) -> None:
        text = self.text(*span).encode("latin-1").decode("utf-8", "replace")
        self.sites.setdefault((*span, kinds), Site(self.function, text, kinds, *span, before, after, middle))

    def declaration(self, node: Any) -> None:
        if node.kind in SCOPES:
            for child in node.get_children():
                self.declaration(child)
        elif node.kind in FUNCTIONS and self.is_plain(node):
            body = next((child for child in node.get_children() if child.kind == CursorKind.COMPOUND_STMT), None)
            if body is None or re.search(r"\bconst(expr|eval)\b", self.text(self.span(node)[0], self.span(body)[0])):
                return
            owner = node.semantic_parent
            is_member = owner.kind in SCOPES and owner.kind != CursorKind.NAMESPACE
            self.function = f"{owner.spelling}::{node.spelling}" if is_member else node.spelling
            if not self.ignored.search(self.function + "("):
                self.visit(body)

    def visit(self, node: Any) -> None:
        start, end = self.span(node)
        if not self.is_plain(node) or node.kind == CursorKind.STATIC_ASSERT:
            return
        if node.kind == CursorKind.DECL_STMT and re.match(r"(static |constexpr |using )", self.source[start:end]):
            return
        children = list(node.get_children())
        if node.kind == CursorKind.CASE_STMT:
            children = children[1:]
        if node.kind in (CursorKind.COMPOUND_STMT, CursorKind.CASE_STMT, CursorKind.DEFAULT_STMT):
            self.statements(children)
        elif node.kind == CursorKind.IF_STMT:
            children = self.branch(node, children)
        elif node.kind == CursorKind.CONDITIONAL_OPERATOR:
            self.condition(children[0])
        elif node.kind in (CursorKind.FOR_STMT, CursorKind.CXX_FOR_RANGE_STMT, CursorKind.WHILE_STMT):
            self.statements(children[-1:])
        elif node.kind.is_expression():
            self.expression(node, children)
        for child in children:
            is_statement = node.kind.is_statement() and child.kind.is_expression()
            if not is_statement or not self.ignored.search(self.text(*self.span(child))):
                self.visit(child)

    def branch(self, node: Any, children: list[Any]) -> list[Any]:
        """Returns the children that may get bugs."""
        start = self.span(node)[0]
        if re.match(r"if\s+constexpr", self.source[start:start + 20]):
            return children[1:]
        at = next(i for i, child in enumerate(children) if child.kind.is_expression())
        condition = children[at]
        if self.needs_planted_bug(condition) or self.ignored.search(self.text(*self.span(condition))):
            return children[at + 2:]
        bodies = children[at + 1:]
        if len(bodies) == 1 and self.does_nothing(bodies[0]):
            return []
        # `if (auto* one = Find())` has no expression in the text that could be wrapped.
        if self.source[self.span(condition)[1]:].lstrip().startswith(")"):
            self.condition(condition)
        if len(bodies) == 2:
            self.statements(bodies[:1])
            self.statements(bodies[1:])
        return children

    def does_nothing(self, node: Any) -> bool:
        if node.kind == CursorKind.COMPOUND_STMT:
            return all(self.does_nothing(child) for child in node.get_children())
        start, end = self.span(node)
        if start not in self.macros and not node.kind.is_expression():
            return False
        return self.ignored.search(self.text(start, self.macros.get(start, end))) is not None

    def condition(self, node: Any) -> None:
        if self.is_plain(node) and not self.is_about_planted_bug(node):
            self.add(("negated", "always", "never"), self.span(node), "::generated_bug::Condition({0}, {1}, {2}, static_cast<bool>(", "))")

    def simple_statement(self, node: Any) -> tuple[int, int] | None:
        """The bytes of an expression or of a macro that declares nothing, with the semicolon."""
        start, end = self.span(node)
        if start in self.macros and node.kind == CursorKind.DO_STMT:
            end = self.macros[start]
        elif not node.kind.is_expression() or not self.is_plain(node):
            return None
        return (start, end + 1) if self.source[end:end + 1] == ";" else None

    def statements(self, nodes: list[Any]) -> None:
        previous = None
        for node in nodes:
            span = self.simple_statement(node)
            if span is None or self.ignored.search(self.text(*span)):
                previous = None
                continue
            is_assignment = re.match(r"[^(]*\s[-+|&]?= |\+\+|--", self.text(*span)) is not None
            self.add(("stale" if is_assignment else "skipped",), span, "{{ if (!::generated_bug::Strikes({0})) {{ ", " } }")
            # Only calls that may suspend: a crash or another fiber can come between those.
            suspends = not is_assignment and re.search(r"\(fiber_?[,)]", self.text(*span)) is not None
            if suspends and previous is not None:
                loop = "for (int turn_ : ::generated_bug::Order({0})) {{ if (turn_ == 0) {{ "
                self.add(("swapped",), (previous[0], span[1]), loop, " } }",
                         (previous[1], previous[1] + 1, " }} else {{" + self.source[previous[1]]))
                previous = None
            else:
                previous = span if suspends else None

    def operator(self, node: Any, children: list[Any]) -> str:
        """Of a binary expression. It is read from the text, because the compiler rewrites comparisons."""
        if len(children) < 2 or not self.is_plain(children[0]) or not self.is_plain(children[-1]):
            return ""
        (start, left_end), (right_start, end) = self.span(children[0]), self.span(children[-1])
        return self.text(left_end, right_start) if (start, end) == self.span(node) else ""

    def expression(self, node: Any, children: list[Any]) -> None:
        span, operator = self.span(node), self.operator(node, children)
        if operator in COMPARISONS:
            at = self.source.index(operator, self.span(children[0])[1])
            self.add(("boundary",), span, f"::generated_bug::{COMPARISONS[operator]}({{0}}, ", ")", (at, at + len(operator), ","))
        elif operator in ("&&", "||") and not self.needs_planted_bug(node):
            neutral = "true" if operator == "&&" else "false"
            for operand in (children[0], children[-1]):
                is_chain = self.operator(operand, list(operand.get_children())) == operator
                if not is_chain and not self.is_about_planted_bug(operand):
                    self.add(("omitted",), self.span(operand), "::generated_bug::Replace({0}, static_cast<bool>(", f"), {neutral})")
        elif operator in ("+", "-") and self.text(*self.span(children[-1])) == "1":
            self.add(("off-by-one",), span, "", "", (*self.span(children[-1]), "::generated_bug::Replace({0}, 1, 0)"))
        elif node.kind == CursorKind.CALL_EXPR and node.spelling in ("min", "max") and len(children) in (2, 3):
            call = re.match(r"std::(min|max)(<[^(]*>)?\(", self.source[span[0]:span[1]])
            if call:
                name = f"::generated_bug::{call[1].capitalize()}{call[2] or ''}({{0}}, "
                self.add(("min-max",), span, "", "", (span[0], span[0] + call.end(), name))

    def numbered(self) -> Iterator[Site]:
        """In the order of the text. Equal ones in a function get #2, #3, ..., so that each bug has a name of its own."""
        seen: dict[tuple[str, str, tuple[str, ...]], int] = {}
        for _, site in sorted(self.sites.items()):
            key = (site.function, site.text, site.kinds)
            seen[key] = seen.get(key, 0) + 1
            yield site if seen[key] == 1 else replace(site, text=f"{site.text} #{seen[key]}")


def find_sites(unit: str, flags: list[str], sources: list[str], ignored: re.Pattern[str]) -> dict[str, list[Site]]:
    """`unit` is what the compiler is given: one of the sources, or a file that includes them. Their paths have no links."""
    parsed = Index.create().parse(unit, [*flags, library_option(), "-w", "-ferror-limit=0"],
                                  options=TranslationUnit.PARSE_DETAILED_PROCESSING_RECORD)
    errors = [str(one) for one in parsed.diagnostics if one.severity >= Diagnostic.Fatal]
    if errors:
        raise Refusal(f"libclang cannot read {unit}: {errors[0]}; change that line or take the source out of the plan")
    finders = {source: _Finder(source, ignored) for source in sources}
    # libclang may reject what the compiler has accepted. It goes on with the next statement.
    rejected = {(real_path(one.location.file.name), one.location.line) for one in parsed.diagnostics if one.location.file}
    for source, line in sorted(rejected):
        if source in finders:
            print(f"mutate: libclang cannot read {source}:{line}, so that statement may get no bugs", file=sys.stderr)
    places = ((node, node.location.file) for node in parsed.cursor.get_children())
    nodes = [(finders[real_path(file.name)], node) for node, file in places if file is not None and real_path(file.name) in finders]
    for finder, node in nodes:
        if node.kind == CursorKind.MACRO_INSTANTIATION:
            start, end = finder.span(node)
            finder.macros[start] = end
    for finder, node in nodes:
        finder.declaration(node)
    return {source: list(finder.numbered()) for source, finder in finders.items()}
