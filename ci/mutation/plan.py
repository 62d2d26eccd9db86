"""A plan: which sources get bugs, and which programs are to find them."""

import functools
import glob
import os
import re
import shlex
import tomllib
from dataclasses import dataclass
from typing import Any

# Assertions, coverage marks and reservations change no result.
IGNORED = r"CHECK|assert\(|marks::|\.reserve\("
# Of a folder, only these get bugs: a header would have all who include it compiled again.
SOURCE_SUFFIXES = (".cc", ".cpp", ".cxx")


class Refusal(Exception):
    """The campaign cannot go on. The text names the cause and the way out."""


@dataclass(frozen=True)
class Part:
    """Sources whose bugs live in one build."""

    name: str
    sources: list[str]  # absolute
    tests: list[str]  # GoogleTest executables, relative to the build directory
    cases: str  # which of their cases, as for --gtest_filter
    seeds: list[list[str]]  # commands that take turns; a word of each contains {seed}
    corpus: list[int]  # seeds that run before 1, 2, ...


@dataclass(frozen=True)
class Split:
    """Where a transaction can be committed early."""

    source: str  # absolute
    function: str
    before: re.Pattern[str]  # each statement that matches gets a bug
    commit: str  # C++ that commits the transaction and begins another one in its place


@dataclass(frozen=True)
class Plan:
    root: str
    ignored: re.Pattern[str]  # statements and conditions that get no bug
    equivalent: str | None  # path of the list, or of a folder of lists
    parts: list[Part]
    splits: list[Split]


@functools.cache
def real_path(path: str) -> str:
    return os.path.realpath(path)


def check_keys(where: str, table: dict[str, Any], known: dict[str, type]) -> None:
    for key, value in table.items():
        if key not in known:
            raise Refusal(f"{where}: unknown key '{key}'; known are {', '.join(known)}")
        if not isinstance(value, known[key]) or (isinstance(value, list) and not all(isinstance(one, str) for one in value)):
            raise Refusal(f"{where}: '{key}' must be {'a list of strings' if known[key] is list else 'a ' + known[key].__name__}")


def _sources(where: str, root: str, names: list[str]) -> list[str]:
    found: list[str] = []
    for name in names:
        path = os.path.realpath(os.path.join(root, name))
        if name.endswith("/**") and (below := sorted(glob.glob(glob.escape(path[:-2]) + "**/*", recursive=True))):
            found += [file for file in below if file.endswith(SOURCE_SUFFIXES)]
        elif os.path.isdir(path):
            found += [os.path.join(path, file) for file in sorted(os.listdir(path)) if file.endswith(SOURCE_SUFFIXES)]
        elif os.path.isfile(path):
            found.append(path)
        else:
            raise Refusal(f"{where}: there is no {path}; sources are relative to the plan")
    return found


def _part(where: str, root: str, name: str, table: Any) -> Part:
    if not isinstance(table, dict) or not re.fullmatch(r"[\w-]+", name):
        raise Refusal(f"{where}: a part is a table [parts.NAME], and its name has letters, digits, '-' and '_' only")
    check_keys(where, table, {"sources": list, "tests": list, "cases": str, "seeds": list, "corpus": str})
    corpus = read_text(os.path.join(root, table["corpus"])) if "corpus" in table else ""
    part = Part(name, _sources(where, root, table.get("sources", [])), table.get("tests", []), table.get("cases", "*"),
                [shlex.split(command) for command in table.get("seeds", [])], list(map(int, re.findall(r"^\{?(\d+)", corpus, re.M))))
    if not part.sources or not (part.tests or part.seeds):
        raise Refusal(f"{where}: a part needs 'sources', and 'tests' or 'seeds'")
    if not all("{seed}" in " ".join(command) for command in part.seeds):
        raise Refusal(f"{where}: each command in 'seeds' must contain {{seed}}")
    return part


def _splits(where: str, root: str, tables: Any, parts: list[Part]) -> list[Split]:
    keys: dict[str, type] = {"source": str, "function": str, "before": str, "commit": str}
    if not isinstance(tables, list) or not all(isinstance(table, dict) and keys.keys() <= table.keys() for table in tables):
        raise Refusal(f"{where}: each is a table [[splits]] with {', '.join(keys)}")
    splits = []
    for table in tables:
        check_keys(where, table, keys)
        source = os.path.realpath(os.path.join(root, table["source"]))
        if not any(source in part.sources for part in parts):
            raise Refusal(f"{where}: {table['source']} is not among the sources of any part")
        try:
            splits.append(Split(source, table["function"], re.compile(table["before"]), table["commit"]))
        except re.error as error:
            raise Refusal(f"{where}: '{table['before']}': {error}") from error
    return splits


def read_text(path: str) -> str:
    """Of a file that a person wrote. Editors on Windows put a byte-order mark in front."""
    try:
        with open(path, "rb") as file:
            data = file.read()
        return data.decode("utf-16" if data.startswith((b"\xff\xfe", b"\xfe\xff")) else "utf-8-sig")
    except OSError as error:
        raise Refusal(f"{path}: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise Refusal(f"{path}: byte {error.start} is not UTF-8; save the file as UTF-8") from error


def read_plan(path: str) -> Plan:
    try:
        table = tomllib.loads("\n".join(read_text(path).splitlines()))
        splits = table.pop("splits", [])
        check_keys(path, table, {"root": str, "ignore": str, "equivalent": str, "parts": dict, "splits": list})
        ignored = re.compile("|".join(filter(None, [IGNORED, table.get("ignore")])))
    except (tomllib.TOMLDecodeError, re.error) as error:
        raise Refusal(f"{path}: {error}") from error
    root = os.path.realpath(os.path.join(os.path.dirname(path), table.get("root", ".")))
    parts = [_part(f"{path}: part {name}", root, name, one) for name, one in table.get("parts", {}).items()]
    if not parts:
        raise Refusal(f"{path}: no [parts.NAME]; docs/mutation.md has an example")
    equivalent = os.path.join(root, table["equivalent"]) if "equivalent" in table else None
    return Plan(root, ignored, equivalent, parts, _splits(f"{path}: splits", root, splits, parts))
