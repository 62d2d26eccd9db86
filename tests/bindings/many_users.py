#!/usr/bin/python3
"""The installed packages with a hub that accepts JWTs: the example, renewed tokens and erased users."""

import sys
from pathlib import Path

from hub_users_support import users_hub
from installed import HERE, ROOT, git_url, install_python, output
from ports import free_ports
from support import check, main

EXAMPLE = ROOT / "examples/many-users"


def run_with_hub(tools, directory, *command):
    with users_hub(tools, 1, directory) as (hub, login):
        # One that expires while the program runs, and its successor.
        tokens = [login.token("ann@example.com", seconds) for seconds in (3, 600)]
        output(directory, *command, hub.urls(), Path(hub.admin).read_text().strip(), *tokens)


def python(tools, directory):
    interpreter = install_python(tools, directory, "/usr/bin/python3")
    Path(directory, "example").mkdir()
    printed = output(Path(directory, "example"), interpreter, EXAMPLE / "erase.py", tools.lockstep, *map(str, free_ports(2)))
    ending = [line.strip() for line in (EXAMPLE / "README.md").read_text().split("It ends with:")[1].splitlines() if line.startswith(" ")]
    check(printed.splitlines()[-len(ending):] == ending, printed)
    for line in ("bob-phone has ['Bob plays the bassoon']", "gets E_FORBIDDEN", "files of ['bob-laptop', 'bob-phone', 'hub']",
                 "Backups that were begun before"):
        check(line in printed, f"{line} is not in {printed}")
    run_with_hub(tools, directory, interpreter, HERE / "live_tokens.py")


def node(tools, directory):
    Path(directory, "package.json").write_text("{}")
    output(directory, "npm", "install", "--no-audit", "--no-fund", "--prefer-offline", git_url(directory), LOCKSTEP_BUILD_DIR=tools.build)
    Path(directory, "live_tokens.mjs").write_text((HERE / "live_tokens.mjs").read_text())
    run_with_hub(tools, directory, "node", "live_tokens.mjs")


if __name__ == "__main__":
    native = {python: "_native.abi3.so", node: "lockstep_docs.node"}
    built = [test for test, file in native.items() if Path(sys.argv[1], "bindings", file).exists()]
    if not built:
        sys.exit(77)
    main(built)
