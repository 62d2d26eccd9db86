#!/usr/bin/env python3
"""Runs clang-tidy over sources, and remembers which ones were clean.

  tidy_sources.py BUILD HEADER_FILTER SOURCE...

Sources are checked some dozens at a time, as one, since most of the time goes into the headers. Those that LOCKSTEP_UNITY compiles
together fit together; others do if none mentions what another defines. They are checked again when their text after the preprocessor,
headers included, or .clang-tidy has changed. What is known lies in the directory for caches. Sources that BUILD does not compile have no
flags to be checked with and are left out.
Exits with 1 if there are findings.
"""

import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from standard_library import library_option

# GoogleTest declares a class of protobuf's in a namespace of its own, which hides nothing. The others are only wrong, or redundant,
# because sources are put together.
LEFT_OUT = "-bugprone-forward-declaration-namespace,-bugprone-suspicious-include,-readability-redundant-declaration"
# Earlier versions also search the system's headers, which takes twice as long in all.
CLANG_TIDY = "clang-tidy-22"
SOURCES_MAX = 36
HUGE_PAGES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1"}  # as the compilers have them
COMMENT_OR_STRING = re.compile(r'//.*|"(?:[^"\\\n]|\\.)*"')
# A macro, a type, a namespace's other name, a name from elsewhere, a test, a function or a variable.
DEFINITION = re.compile(r"^(?:(?:#define|enum class|class|struct|enum) (\w+)|namespace (\w+) =|using (\w+) =|using [\w:]+::(\w+);"
                        r"|TEST(?:_F|_P)?\((\w+, \w+)\)|(?![\s#/})]|TEST|namespace|using)[^=({;]*?(?<!:)\b(\w+)(?=\(| =|\{|\[|;))", re.M)
# Every fuzz target defines it. It gets a number, so that they can be checked together.
FUZZ_ENTRY = "LLVMFuzzerTestOneInput"
NOISE = re.compile(r"^\d+ warnings? (generated|treated)|^Suppressed|^Use -header-filter")


def known_directory() -> str:
    base = os.environ.get("XDG_CACHE_HOME") or os.path.join(os.path.expanduser("~"), ".cache")
    path = os.path.join(base, "lockstep-clang-tidy")
    os.makedirs(path, exist_ok=True)
    return path


def sources_of(entry: dict[str, str]) -> list[str]:
    """What the compiler reads: the file itself, or the sources that LOCKSTEP_UNITY has put together in it."""
    if "/Unity/" not in entry["file"]:
        return [entry["file"]]
    with open(entry["file"], encoding="utf-8") as file:
        return re.findall(r'^#include "(/.*)"$', file.read(), re.M)


def commands(build: str) -> list[dict[str, str]]:
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as file:
        return list(json.load(file))


@dataclass(frozen=True)
class Unit:
    """Sources that the compiler reads together."""

    sources: list[str]
    flags: list[str]
    defined: set[str]  # names, at the beginning of a line
    words: set[str]

    def fits(self, other: "Unit") -> bool:
        return not self.defined & other.words and not self.words & other.defined


def read_unit(sources: list[str], flags: list[str]) -> Unit:
    text = ""
    for source in sources:
        with open(source, encoding="utf-8") as file:
            text += COMMENT_OR_STRING.sub("", file.read())
    defined = {next(filter(None, found.groups())) for found in DEFINITION.finditer(text)}
    return Unit(sources, flags, defined - {FUZZ_ENTRY}, set(re.findall(r"\w+", text)))


def flags_of(entry: dict[str, str]) -> list[str]:
    """Definitions, forced includes, folders of headers and -fno-access-control, each one word."""
    words = shlex.split(entry["command"])
    flags = [word for word in words if word.startswith(("-D", "-I", "--include=", "-fno-access-control"))]
    return flags + ["-isystem" + words[at + 1] for at, word in enumerate(words) if word == "-isystem"]


def batches(build: str, sources: list[str]) -> list[list[Unit]]:
    """What to check at a time. A source that several programs have is checked once."""
    found: list[list[Unit]] = []
    known: set[str] = set()
    for entry in sorted(commands(build), key=lambda entry: entry["file"]):
        wanted = [path for path in map(os.path.relpath, sources_of(entry)) if path in sources and path not in known]
        if not wanted:
            continue
        known.update(wanted)
        unit = read_unit(wanted, flags_of(entry))
        for batch in found:
            if sum(len(other.sources) for other in batch) + len(wanted) <= SOURCES_MAX and all(unit.fits(other) for other in batch):
                batch.append(unit)
                break
        else:
            found.append([unit])
    return found


def key_of(path: str, flags: list[str], salt: bytes) -> str:
    text = subprocess.run(["c++", "-std=c++23", "-E", "-P", *flags, path], capture_output=True, check=True).stdout
    return hashlib.sha256(salt + text).hexdigest()


def check(build: str, header_filter: str, batch: list[Unit], salt: bytes) -> str:
    """The findings."""
    sources = [source for unit in batch for source in unit.sources]
    flags = list(dict.fromkeys(flag for unit in batch for flag in unit.flags))
    # One alone, too: clang-tidy judges what is included otherwise, and what it says must not depend on who is checked together.
    path = os.path.join(build, "tidy", hashlib.sha256("\n".join(sources).encode()).hexdigest()[:16] + ".cc")
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", encoding="utf-8") as file:
        for number, source in enumerate(sources):
            file.write(f'#define {FUZZ_ENTRY} Fuzz{number}\n#include "{os.path.abspath(source)}"\n#undef {FUZZ_ENTRY}\n')
    known = os.path.join(known_directory(), key_of(path, flags, salt + "\n".join(sources).encode()))
    if os.path.exists(known):
        os.utime(known)
        return ""
    wanted = "|".join("/%s$" % re.escape(source) for source in sources)
    done = subprocess.run([CLANG_TIDY, "--quiet", "--checks=" + LEFT_OUT, "--header-filter=%s|%s" % (header_filter, wanted), path, "--",
                           "-std=c++23", library_option(), *flags],
                          capture_output=True, text=True, check=False, env=os.environ | HUGE_PAGES)
    if done.returncode == 0:
        with open(known, "w", encoding="utf-8") as file:
            file.write("\n".join(sources) + "\n")
        return ""
    if len(batch) > 1 and "[clang-diagnostic-error]" in done.stdout:
        # They do not fit together after all, or one of them does not compile.
        half = len(batch) // 2
        return check(build, header_filter, batch[:half], salt) + check(build, header_filter, batch[half:], salt)
    return "\n".join(line for line in (done.stdout + done.stderr).splitlines() if not NOISE.match(line)) + "\n"


def main() -> int:
    build, header_filter, sources = sys.argv[1], sys.argv[2], sys.argv[3:]
    with open(".clang-tidy", "rb") as file:
        salt = file.read() + CLANG_TIDY.encode()
    with ThreadPoolExecutor(int(os.environ.get("LOCKSTEP_JOBS") or os.cpu_count() or 1)) as pool:
        found = list(pool.map(lambda batch: check(build, header_filter, batch, salt), batches(build, sources)))
    print("".join(found), end="")
    return 1 if any(found) else 0


if __name__ == "__main__":
    sys.exit(main())
