#!/usr/bin/python3
"""Checks that the installed headers outside lockstep/ neither lose nor gain anything. See compat/README.md.

A line of a record has a header, a scope, and the public declarations in both as NAME#HASH. The hash covers the type,
a field's position in an aggregate and an enumerator's value. A line of additions ends with " -- REASON".
Exits with 1 after a finding, and with 77 if libclang is missing.
"""

import argparse
import re
import sys
import zlib
from collections import defaultdict
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

from standard_library import library_option

try:
    from clang.cindex import AccessSpecifier, CursorKind, Diagnostic, Index, TranslationUnit
except ImportError:
    print("check_api: skipped; apt-get install python3-clang-22")
    sys.exit(77)

Record = dict[tuple[str, str], str]  # from a scope and an entry to their header

HEADERS = "compat/released_headers.txt"
RELEASED = "compat/released_declarations.txt"
ADDED = "compat/added_declarations.txt"
ADDED_HEADING = "# Unreleased additions to installed headers: HEADER SCOPE ENTRY... -- why they must be there\n"
TYPES = (CursorKind.CLASS_DECL, CursorKind.STRUCT_DECL, CursorKind.UNION_DECL, CursorKind.CLASS_TEMPLATE, CursorKind.ENUM_DECL)
FUNCTIONS = (CursorKind.FUNCTION_DECL, CursorKind.CXX_METHOD, CursorKind.CONSTRUCTOR, CursorKind.FUNCTION_TEMPLATE,
             CursorKind.CONVERSION_FUNCTION)
ALIASES = (CursorKind.TYPE_ALIAS_DECL, CursorKind.TYPEDEF_DECL)
NAMES = (CursorKind.VAR_DECL, CursorKind.USING_DECLARATION, CursorKind.TYPE_ALIAS_TEMPLATE_DECL)


def rows(path: Path) -> list[list[str]]:
    return [line.split() for line in path.read_text().splitlines() if not line.startswith("#")] if path.exists() else []


def reached_from(root: Path, headers: Collection[str]) -> dict[str, str]:
    """Maps the headers, and all of the project that they include, to one header that includes them."""
    reached, pending = {}, [(header, header) for header in headers]
    for header, includer in pending:
        if header not in reached and (root / header).exists():
            reached[header] = includer
            pending += [(name, header) for name in re.findall(r'^#include "(.*?)"', (root / header).read_text(), re.M)]
    return reached


def entry(name: str, *details: object) -> str:
    # Versions of clang differ in how they qualify and space a type.
    name, text = (re.sub(r"\w*::|\s", "", part) for part in (name, ",".join(map(str, details))))
    return "%s#%03x" % (name, zlib.crc32(text.encode()) & 0xFFF) if details else name


def kind_of(cursor: Any) -> Any:
    try:
        return cursor.kind
    except ValueError:  # libclang knows more kinds than its Python module
        return None


def calls_of(function: Any) -> list[str]:
    """One entry for each possible number of arguments, so that a further default argument loses nothing."""
    parameters = [child for child in function.get_children() if kind_of(child) == CursorKind.PARM_DECL]
    types = [parameter.type.spelling for parameter in parameters]
    required = len(parameters)
    while required and any(token.spelling == "=" for token in parameters[required - 1].get_tokens()):
        required -= 1
    return [entry(function.spelling, function.result_type.spelling, function.is_const_method(), *types[:count])
            for count in range(required, len(types) + 1)]


def entries_of(cursor: Any, position: int) -> list[str]:
    kind = kind_of(cursor)
    if kind in FUNCTIONS:
        return calls_of(cursor)
    if kind == CursorKind.FIELD_DECL:
        return [entry(cursor.spelling, position, cursor.type.spelling)]
    if kind == CursorKind.ENUM_CONSTANT_DECL:
        return [entry(cursor.spelling, cursor.enum_value)]
    if kind in ALIASES:
        return [entry(cursor.spelling, cursor.underlying_typedef_type.spelling)]
    is_named = kind in NAMES or (kind in TYPES and cursor.is_definition() and cursor.spelling.isidentifier())
    return [entry(cursor.spelling)] if is_named else []


def walk(parent: Any, scope: str) -> Iterator[tuple[str, str]]:
    """Yields (scope, entry) for all that is public or protected in a namespace or type."""
    children = list(parent.get_children())
    is_aggregate = all(kind_of(child) != CursorKind.CONSTRUCTOR for child in children)
    fields = 0
    for cursor in children:
        if cursor.access_specifier == AccessSpecifier.PRIVATE:
            continue
        kind = kind_of(cursor)
        yield from ((scope, one) for one in entries_of(cursor, fields))
        fields += is_aggregate and kind == CursorKind.FIELD_DECL
        if kind in TYPES or kind == CursorKind.NAMESPACE:
            name = cursor.spelling if cursor.spelling.isidentifier() else ""
            yield from walk(cursor, name if scope == "lockstep" else scope + "::" + name)


def declarations(root: Path, headers: Collection[str]) -> Record:
    # docs-memory/command and docs-memory/sync both have a class Fields, so one of them is renamed.
    lines = ['#include "%s"' % header for header in sorted(headers)]
    source = "\n".join([line for line in lines if "/command/" not in line] + ["#define Fields CommandFields"] + lines)
    path = str(root / "all.cc")
    # Programs written against earlier releases are C++20.
    flags = ["-std=c++20", library_option(), "-I%s" % root]
    unit = Index.create().parse(path, flags, [(path, source)], TranslationUnit.PARSE_SKIP_FUNCTION_BODIES)
    errors = [str(one) for one in unit.diagnostics if one.severity >= Diagnostic.Error]
    if errors:
        sys.exit("the installed headers do not compile:\n" + "\n".join(errors))
    found: Record = {}
    for cursor in unit.cursor.get_children():
        if kind_of(cursor) == CursorKind.NAMESPACE and cursor.spelling == "lockstep":
            header = str(Path(cursor.location.file.name).relative_to(root))
            found = dict.fromkeys(walk(cursor, "lockstep"), header) | found
    for header in headers:
        macros = re.findall(r"^#define (\w+)[ (]", (root / header).read_text(), re.M)
        found.update({("macro", name): header for name in macros})
    return found


def read_record(path: Path) -> Record:
    return {(scope, one): header for header, scope, *entries in rows(path) for one in entries}


def read_additions(path: Path) -> Record:
    """A line without a reason accepts nothing."""
    return {(scope, one): header for header, scope, *words in filter(None, rows(path)) if "--" in words[:-1]
            for one in words[:words.index("--")]}


def write_record(path: Path, record: Record) -> None:
    lines = defaultdict(list)
    for (scope, one), header in sorted(record.items()):
        lines[header, scope].append(one)
    path.write_text("# Written by ci/check_api.py.\n" + "".join(" ".join([*place, *lines[place]]) + "\n" for place in sorted(lines)))


def losses(root: Path, released: Record, current: Record) -> Iterator[str]:
    moved = {old: new for old, new in rows(root / "compat/moved_headers.txt")}
    for key, header in released.items():
        if key not in current:
            yield "%s: the released %s::%s is gone or has changed; keep it, and add the new form to lockstep/" % (header, *key)
        elif current[key] != header and current[key] not in reached_from(root, [moved.get(header, header)]):
            yield "%s: the released %s::%s has moved; include %s" % (header, *key, current[key])


def main(arguments: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[1])
    parser.add_argument("--release", action="store_true", help="promise the additions: move them to " + RELEASED)
    options = parser.parse_args(arguments)
    root = options.root.resolve()
    listed = ["%s/%s.h" % (folder, name) for folder, *names in rows(root / HEADERS) for name in names]
    installed = reached_from(root, listed + ["lockstep/" + path.name for path in root.glob("lockstep/*.h")])
    findings = ["%s: this released header is gone" % header for header in listed if header not in installed]
    findings += ["%s: includes %s, which would be installed; declare its types and hold them by pointer" % (includer, header)
                 for header, includer in installed.items() if header not in listed and not header.startswith("lockstep/")]

    frozen = {header for header in listed if not header.startswith("lockstep/")}
    current = declarations(root, reached_from(root, frozen))
    released = read_record(root / RELEASED)
    findings += losses(root, released, current)
    added = {key: header for key, header in current.items() if key not in released and header in frozen}
    accepted = read_additions(root / ADDED)
    findings += ["%s %s %s is new; make it private or internal, move it to lockstep/, or give a reason in %s" % (header, *key, ADDED)
                 for key, header in added.items() if key not in accepted]
    findings += ["%s: %s::%s is not an addition; delete it here" % (ADDED, *key) for key in accepted if key not in added]
    if options.release and not findings:
        write_record(root / RELEASED, released | added)
        (root / ADDED).write_text(ADDED_HEADING)
    print(*sorted(findings), "%d findings in %d headers with %d declarations" % (len(findings), len(frozen), len(current)), sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
