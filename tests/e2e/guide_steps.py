"""Runs the shell commands of a page of docs/."""

import os
import re

from ports import free_ports
from support import check, run

SOURCE = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))


def steps(page):
    """Commands and what they print, as the document has them."""
    with open(os.path.join(SOURCE, "docs", page)) as document:
        lines = [line[4:] for line in re.sub(r"(?s)```.*?```", "", document.read()).split("\n") if line.startswith("    ")]
    found = []
    for line in lines:
        if line.startswith("$ "):
            found.append((line[2:], []))
        else:
            found[-1][1].append(line)
    check(len(found) >= 12, "the document has lost its commands: %s" % found)
    return found


def run_guide(page, tools, directory):
    """Runs the commands in one shell whose $HOME is `directory`, on free ports. Returns what they printed."""
    used = sorted(set(re.findall(r"127\.0\.0\.1:(70\d\d)", "".join(command for command, _ in steps(page)))))
    ports = dict(zip(used, free_ports(len(used))))
    script = ["set -eu", "trap 'kill $(jobs -p) 2>/dev/null || true; wait || true' EXIT"]
    expected = []
    for i, (command, prints) in enumerate(steps(page)):
        command = re.sub(r"127\.0\.0\.1:(70\d\d)", lambda port: "127.0.0.1:%d" % ports[port.group(1)], command)
        command = command.replace("cmake --install build ", "cmake --install %s " % tools.build)
        script += ["printf '\\n=== %d\\n'" % i, command]
        expected.append((command, prints))
    done = run(["bash", "-c", "cd %s\n%s" % (SOURCE, "\n".join(script))], timeout=900,
               env={"HOME": directory, "no_proxy": "127.0.0.1", "CMAKE_BUILD_PARALLEL_LEVEL": "2"})
    check(done.returncode == 0, "exit code %d:\n%s\n%s" % (done.returncode, done.stdout[-3000:], done.stderr[-3000:]))
    outputs = re.split(r"^=== \d+\n", done.stdout, flags=re.MULTILINE)[1:]
    check(len(outputs) == len(expected), "not all commands were run: %s" % done.stdout)
    for (command, prints), output in zip(expected, outputs):
        if prints:
            check(output.strip().split("\n") == prints, "%s printed %s, not %s" % (command, output, prints))
    return done.stdout
