#!/usr/bin/env python3
"""examples/ledger, built from the installed package, grows to six nodes and migrates a million rows under load and kills."""

import pathlib
import re

from guide_steps import SOURCE
from ledger_example import grow_and_migrate
from support import check, main, run

EXAMPLE = pathlib.Path(SOURCE) / "examples/ledger"


def the_example_uses_only_the_public_api(_tools, _directory):
    text = "".join(path.read_text() for pattern in ("*.h", "*.cc", "*.proto") for path in EXAMPLE.glob(pattern))
    for header in re.findall(r'#include ["<](.*)[">]', text):
        is_standard = "/" not in header and "." not in header
        check(is_standard or header.startswith(("lockstep/", "ledger", "absl/")), header)


def it_migrates_a_million_rows(tools, directory):
    prefix, build = directory + "/prefix", directory + "/build"
    for command in (["cmake", "--install", tools.build, "--prefix", prefix],
                    ["cmake", "-S", EXAMPLE, "-B", build, "-GNinja", "-DCMAKE_BUILD_TYPE=Release", "-DCMAKE_PREFIX_PATH=" + prefix],
                    ["cmake", "--build", build, "-j2"], ["ctest", "--test-dir", build, "--output-on-failure"]):
        done = run(command, timeout=900)
        check(done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:])
    grow_and_migrate(tools, directory, 1_000_000, [[build + "/ledger-v1"], [build + "/ledger-v2"]])


if __name__ == "__main__":
    main([the_example_uses_only_the_public_api, it_migrates_a_million_rows])
