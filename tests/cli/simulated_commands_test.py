#!/usr/bin/env python3
"""Fails for a command or a server flag that the simulation does not draw and simulated_commands.txt does not list."""

import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIST = ROOT / "tests/cli/simulated_commands.txt"
# A new row in these fails the workload `components` or `kv-methods` until it has a rule.
DRAWN_TABLES = {"framework/node/config/node_settings.cc", "server/config/serve_settings.cc", "server/config/telemetry_settings.cc",
                "kv/kv_settings.cc"}
# A server's command line is made in these, which may also give CLI11 a flag directly.
SERVER_COMMANDS = ("server/**/*.cc", "cli/serve/*.cc", "cli/docs/docs_serve.cc")
# The first adds the rows of the tables, and the second the flags of the restore commands.
WITHOUT_OWN_SERVER_FLAGS = {"server/config/serve_flags.cc", "server/directory/restore_target.cc"}


def commands(lockstep, *path):
    """Completion describes commands, but not the values of an argument."""
    program = 1 if path[:1] == ("etcdctl",) else 0
    output = subprocess.check_output([lockstep, *path[:program], "__complete", *path[program:], ""], text=True)
    below = re.findall(r"(?m)^(\S+)\t.", output)
    if not below:
        yield " ".join(path[program:])
    for word in below:
        yield from commands(lockstep, *path, word)


def undrawn_flags():
    for folder in ("cli", "server", "kv", "docs-memory", "framework"):
        for source in (ROOT / folder).rglob("*.cc"):
            if str(source.relative_to(ROOT)) not in DRAWN_TABLES:
                yield from ("--" + name for name in re.findall(r'\{"([a-z0-9-]+)",\s+&[\w.()*>-]+,\s+"', source.read_text()))


def direct_flags_in(text):
    """A call names its flag in a literal, or is in a lambda whose callers do."""
    wrapper = re.compile(r"(?s)const auto (\w+) = \[&\]\(const std::string& name\b[^{]*\{[^}]*\badd_(?:option|flag)[^}]*\};")
    callees = "|".join([r"add_option\w*", r"add_flag\w*", *wrapper.findall(text)])
    for argument in re.findall(r'\b(?:%s)(?:<[^(]*>)?\(\s*(?:FreeFlagName\()?("[^"]*"|[^,]*)' % callees, wrapper.sub("", text)):
        assert argument.startswith('"'), "cannot tell the name of the flag: " + argument
        yield "--" + argument.strip('"').split(",")[-1].lstrip("-")


def direct_flags():
    for pattern in SERVER_COMMANDS:
        for source in ROOT.glob(pattern):
            if str(source.relative_to(ROOT)) not in WITHOUT_OWN_SERVER_FLAGS:
                yield from direct_flags_in(source.read_text())


def listed():
    for paragraph in LIST.read_text().split("\n\n")[1:]:
        files = re.findall(r"(?m)^(?:simulated|test): (.*)", paragraph)
        assert paragraph.startswith("# ") and files and all((ROOT / file).is_file() for file in files), \
            "no reason, or a missing file: " + paragraph
        for line in re.findall(r"(?m)^[^#:\n]+$", paragraph):
            *path, words = line.split()
            yield from (" ".join([*path, word]) for word in words.split("|"))


if __name__ == "__main__":
    present, known = {*commands(sys.argv[1]), *undrawn_flags(), *direct_flags()}, set(listed())
    assert not present - known, "simulate these, and add them to %s: %s" % (LIST, sorted(present - known))
    assert not known - present, "remove these from %s: %s" % (LIST, sorted(known - present))
