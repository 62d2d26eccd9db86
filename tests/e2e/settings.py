#!/usr/bin/env python3
"""The tables of settings, as the manual and the servers show them. With LOCKSTEP_RECORD=1, it rewrites the manual's tables."""

import os
import re
from pathlib import Path

from support import check, main, run

MANUAL = Path(__file__).resolve().parents[2] / "docs/settings.md"


def groups_in_help(command):
    """Maps each heading to its rows: flag, type, default and help."""
    groups = {}
    for heading, lines in re.findall(r"^(.+):\n((?:  .*\n)+)", run(command + ["--help"]).stdout, re.M):
        if heading in ("Options", "Examples", "Service"):
            continue
        rows = re.findall(r"^  (--[\w-]+)(?: (TEXT \.\.\.|TEXT|NUMBER|TIME|FILE))?\s+(.+?)(?: \(default: (.*)\))?$", lines, re.M)
        groups[heading] = [(flag, kind, default, text) for flag, kind, text, default in rows]
    return groups


def table_of(rows):
    lines = ["| Flag | Default | Meaning |\n|---|---|---|\n"]
    for flag, kind, default, text in rows:
        cells = [re.sub(r"([*\[])", r"\\\1", cell) for cell in (default, text)]
        lines.append("| `%s` | %s | %s |\n" % ((flag + " " + kind.replace("TEXT ...", "LIST")).strip(), *cells))
    return "".join(lines)


def the_manual_has_every_row(tools, directory):
    groups = {}
    for command in ([tools.build + "/tests/ledger-server"], [tools.lockstep, "docs", "serve"], [tools.lockstep, "serve"]):
        groups.update(groups_in_help(command))
    page = re.sub(r"^(## (.+)\n(?:[^|#\n].*\n|\n)*)(?:\|.*\n)+", lambda found: found[1] + table_of(groups.pop(found[2], [])),
                  MANUAL.read_text(), flags=re.M)
    check(not groups, "docs/settings.md needs a section with a table for %s" % list(groups))
    if os.environ.get("LOCKSTEP_RECORD"):
        MANUAL.write_text(page)
    check(page == MANUAL.read_text(), "docs/settings.md is out of date: run LOCKSTEP_RECORD=1 tests/e2e/settings.py BUILD")


def without_effect(tools, *flags):
    done = run([tools.lockstep, "docs", "serve", "--check-config", *flags])
    check(done.returncode == 0, done.stderr)
    return set(re.findall(r"--[\w-]+", done.stdout.partition("without effect:")[2]))


def the_hub_claims_or_reports_each_flag_of_the_key_value_store(tools, directory):
    flags = {row[0] for row in groups_in_help([tools.lockstep, "serve"])["Key-value store"]}
    flags |= {"--experimental-corrupt-check-time", "--snapshot-count"}
    claimed = {row[0] for rows in groups_in_help([tools.lockstep, "docs", "serve"]).values() for row in rows}
    check("--quota-backend-bytes" in claimed and "--max-txn-ops" in flags - claimed, claimed)
    reported = without_effect(tools, *(flag + ("=*" if flag == "--cors" else "=1") for flag in flags))
    check(reported == flags - claimed, reported ^ (flags - claimed))


def the_hubs_own_flags_work_beside_a_file_and_in_it(tools, directory):
    file = Path(directory, "hub.yml")
    file.write_text("listen-client-urls: http://0.0.0.0:7700\n")
    check(not without_effect(tools, "--config-file", str(file), "--insecure"), "--insecure was ignored")
    file.write_text(file.read_text() + "insecure: true\nmax-txn-ops: 5\n")
    check(without_effect(tools, "--config-file", str(file)) == {"--max-txn-ops"}, "the file's keys were misreported")


main([the_manual_has_every_row, the_hub_claims_or_reports_each_flag_of_the_key_value_store,
      the_hubs_own_flags_work_beside_a_file_and_in_it])
