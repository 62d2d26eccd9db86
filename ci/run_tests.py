#!/usr/bin/env python3
"""ci/run_tests.py BUILD [--all | --ci] [CTEST OPTIONS]: builds what the chosen tests need in a configured tree, and runs them.

Without options it takes those of quick_tests.txt. --ci leaves out the other slots of long_tests.txt. ctest's options choose among all.
With --ci, LOCKSTEP_MINUTES=N skips tests that neither file lists if they would end after N minutes, and the slot if little of that is left.
"""

import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

from runner.rounds import rounds
from runner.selection import ROOT, Test, chosen_by_ctest, left_out_of, quick_tests, read_tests, slots
from runner.stages import Stages, say
from runner.summary import Summary

# clang-tidy takes a quarter of an hour for a large change.
SECONDS_FOR_A_SLOT_AND_TIDY = 32 * 60


def choose(build: Path, mode: str, options: list[str]) -> tuple[set[str], str]:
    """Returns the names of the tests, and the slot if there is one."""
    names, slot = chosen_by_ctest(build, options), ""
    if not mode and not options:
        if unknown := quick_tests() - names:
            sys.exit(f"ci/quick_tests.txt names tests that {build} does not have: {' '.join(sorted(unknown))}")
        return quick_tests(), slot
    if mode == "--ci":
        slot = subprocess.check_output([ROOT / "ci/rotation.sh"], text=True).strip()
        say(f"long tests: [always] and [{slot}] of ci/long_tests.txt; to repeat them: LOCKSTEP_SLOT={slot} ./dev test --ci")
        names -= left_out_of(slot)
    if not names:
        sys.exit(f"no test matches {' '.join(options)}; ./dev test -N lists them")
    if "-N" in options:
        print("\n".join(sorted(names)))
        sys.exit(0)
    if mode == "--all" or slot == "clients":
        subprocess.run([ROOT / "ci/install_long_tests.sh", build], check=True)
    return names, slot


def time_limit_minutes() -> int | None:
    text = os.environ.pop("LOCKSTEP_MINUTES", "")
    if text and not text.isdecimal():
        sys.exit(f"LOCKSTEP_MINUTES={text} is not a whole number of minutes; leave it empty for no limit")
    return int(text) if text else None


def run_until(deadline: float, stages: Stages, tests: dict[str, Test], slot: str, summary: Summary) -> None:
    left = set(tests)
    for names in rounds(set(tests), quick_tests(), slots()["always"], slots()[slot], lambda: deadline - time.time()):
        left -= names
        if slot != "lint" and deadline - time.time() < SECONDS_FOR_A_SLOT_AND_TIDY:
            os.environ.setdefault("LOCKSTEP_TIDY", "off")
        # The last round also compiles the programs that no test runs, such as benchmarks.
        stages.run([tests[name] for name in names], set() if left else {"all"}, summary)
        say(f"{len(left)} tests and {max(0, int(deadline - time.time()))} s are left")
    summary.skip_for_time(left)


def main(build: Path, options: list[str]) -> int:
    began = int(os.environ.pop("LOCKSTEP_BEGAN", None) or time.time())
    mode = options.pop(0) if options[:1] in (["--all"], ["--ci"]) else ""
    minutes_max = time_limit_minutes()
    stages = Stages(build, options)
    stages.build({"build.ninja"})
    tests = read_tests(build)
    names, slot = choose(build, mode, options)
    if any(name.startswith("sim_fresh") for name in names):
        # Said here too, because ctest shows what a test printed only if it failed.
        seed = os.environ.setdefault("LOCKSTEP_FIRST_SEED", str(random.getrandbits(32) * 1000))
        say(f"fresh seeds from {seed}; to repeat them: LOCKSTEP_FIRST_SEED={seed} ./dev test -R sim_fresh")
    summary, is_built = Summary(names), True
    try:
        if slot and minutes_max is not None:
            run_until(began + 60 * minutes_max, stages, {name: tests[name] for name in names}, slot, summary)
        else:
            stages.run([tests[name] for name in names], {"all"} if mode and not options else set(), summary)
    except subprocess.CalledProcessError:
        is_built = False
    minutes, seconds = divmod(int(time.time()) - began, 60)
    others = f"; ./dev test --all runs all {len(tests)}" if len(names) < len(tests) else ""
    say(f"results of {len(names)} tests, after {minutes} min {seconds} s{others}")
    print(summary.text())
    if not is_built:
        print("The build FAILED; its errors are above.")
    return 0 if is_built and summary.is_success() else 1


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    # As exceptions, these also end the builds in the background.
    for ending in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(ending) != signal.SIG_IGN:
            signal.signal(ending, signal.default_int_handler)
    try:
        sys.exit(main(Path(sys.argv[1]).absolute(), sys.argv[2:]))
    except subprocess.CalledProcessError as error:
        sys.exit(error.returncode)  # the command has said why
    except KeyboardInterrupt:
        sys.exit(130)
