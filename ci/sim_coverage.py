#!/usr/bin/env python3
"""Prints the line coverage that the default simulation reaches, by folder.

Builds lockstep-sim with gcc's --coverage in a tree of its own. Code that is not built for the
simulator is not counted. Writes the lines that no seed reached to TREE/unreached.txt.
"""

import argparse
import collections
import json
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
PRODUCT = ("framework", "kv", "ranges", "system", "docs-memory")
LineCounts = collections.Counter[tuple[str, int]]

# The simulator's workers end with _exit, which would discard their counters.
DUMP_AT_EXIT = """
void __gcov_dump(void);
void __real__exit(int);
void __wrap__exit(int code) { __gcov_dump(); __real__exit(code); }
"""


def build(tree: pathlib.Path, jobs: str) -> None:
    tree.mkdir(parents=True, exist_ok=True)
    dump = tree / "dump_at_exit.o"
    subprocess.run(["gcc", "-xc", "-c", "-", "-o", dump], input=DUMP_AT_EXIT, text=True, check=True)
    subprocess.run(["cmake", "-S", ROOT, "-B", tree, "-G", "Ninja", "-DLOCKSTEP_UNITY=ON", "-DCMAKE_CXX_FLAGS=--coverage -w",
                    f"-DCMAKE_EXE_LINKER_FLAGS=--coverage -Wl,--wrap=_exit {dump}"], check=True)
    subprocess.run(["ninja", "-C", tree, "-j", jobs, "lockstep-sim"], check=True)


def line_counts(tree: pathlib.Path) -> LineCounts:
    """Returns how often each (file, line) of the product ran."""
    counts: LineCounts = collections.Counter()
    for notes in tree.rglob("*.gcno"):
        output = subprocess.run(["gcov", "--json-format", "--stdout", notes], capture_output=True, check=True).stdout
        for source in json.loads(output)["files"]:
            path = (tree / source["file"]).resolve()
            parts = path.relative_to(ROOT).parts if path.is_relative_to(ROOT) else ("",)
            if parts[0] in PRODUCT and "testing" not in parts:
                for line in source["lines"]:
                    counts["/".join(parts), line["line_number"]] += line["count"]
    return counts


def print_table(counts: LineCounts) -> None:
    folders = collections.defaultdict(list)
    for (path, _), count in counts.items():
        parts = path.split("/")[:-1]
        for folder in {parts[0], "/".join(parts[:2])}:
            folders[folder].append(count > 0)
    print("| Folder | Lines | Reached |\n|---|---|---|")
    for folder, lines in sorted(folders.items()):
        print(f"| `{folder}` | {len(lines):,} | {sum(lines) / len(lines):.1%} |")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--tree", type=pathlib.Path, default=ROOT / "build-coverage")
    parser.add_argument("--seeds", default="1000")
    parser.add_argument("--jobs", default="2")
    options = parser.parse_args()
    tree = options.tree.resolve()
    build(tree, options.jobs)
    for old in tree.rglob("*.gcda"):
        old.unlink()
    run = subprocess.run([tree / "bin/lockstep-sim", "--short", "--seed", "1", "--seeds", options.seeds, "--jobs", options.jobs,
                          "--shrink-for", "0"], check=False)
    counts = line_counts(tree)
    print_table(counts)
    unreached = sorted(place for place, count in counts.items() if count == 0)
    (tree / "unreached.txt").write_text("".join(f"{path}:{line}\n" for path, line in unreached))
    return run.returncode


if __name__ == "__main__":
    sys.exit(main())
