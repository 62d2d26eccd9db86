#!/usr/bin/env python3
"""The commands of docs/simulate-your-service.md, against the installed package."""

from pathlib import Path

from support import check, main, run

SOURCE = Path(__file__).resolve().parents[2]


def a_library_that_links_the_node_is_simulated(tools, directory):
    lines = (SOURCE / "docs" / "simulate-your-service.md").read_text().splitlines()
    script = ["cd '%s'" % SOURCE, "cmake --install '%s' --component liblockstep-dev --prefix $HOME/lockstep" % tools.build]
    script += [line.removeprefix("    $ ") for line in lines if line.startswith("    $ ")]
    done = run(["bash", "-ec", "\n".join(script)], timeout=500, env={"HOME": directory, "CMAKE_BUILD_PARALLEL_LEVEL": "2"})
    output = done.stdout[-3000:] + done.stderr[-3000:]
    check(done.returncode == 0, output)
    for expected in ("[  PASSED  ] 2 tests", "shrunk: build/register_test --tape failures/"):
        check(expected in done.stdout, "no '%s' in %s" % (expected, output))
    check("100 seeds passed" in Path(directory, "register", "report.xml").read_text(), "the JUnit report lacks the seeds")


main([a_library_that_links_the_node_is_simulated])
