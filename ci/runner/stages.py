"""Builds and tests in stages, so that the compiler has the cores while tests wait for real processes."""

import contextlib
import itertools
import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from runner.needs import INSTALLED, SIMULATOR, Needs
from runner.selection import ROOT, Test
from runner.summary import Summary


def say(text: str) -> None:
    print("==> " + text, flush=True)


@contextlib.contextmanager
def _meanwhile(command: list[str], output: int | None = None) -> Iterator[subprocess.Popen[bytes]]:
    # A process group of its own, so that it can be ended with its compilers. In a session of its own, `nice` would have no effect.
    with subprocess.Popen(["nice", "-n", "15", *command], stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                          env=os.environ | {"TERM": "dumb"}, preexec_fn=os.setpgrp) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGTERM)


class Stages:
    def __init__(self, build: Path, ctest_options: list[str]) -> None:
        self._build, self._options = build, ctest_options
        self._stage_numbers = itertools.count(1)
        self._jobs = int(subprocess.check_output([ROOT / "ci/jobs.sh"]))
        # A compiler's memory is enough for two tests.
        self._can_overlap = int(subprocess.check_output([ROOT / "ci/jobs.sh", "--memory"])) >= self._jobs + (self._jobs + 2) // 2

    def build(self, targets: set[str]) -> None:
        subprocess.run(self._ninja(targets), check=True)

    def run(self, tests: list[Test], further_targets: set[str], summary: Summary) -> None:
        needs = Needs(self._build)
        targets = {test.name: needs.of(test) for test in tests}
        everything = further_targets.union(*targets.values())
        # A test that compiles or simulates has no time to spare.
        waiting = {test.name for test in tests
                   if "e2e" in test.labels and not test.is_serial and not targets[test.name] & {INSTALLED, SIMULATOR}}
        others = set(targets) - waiting
        say(f"building the programs of {len(tests)} tests")
        if not self._can_overlap or self._options:
            self.build(everything)
            self._test(set(targets), self._jobs, summary)
            return
        sanitizers = [name.removeprefix("sanitize_") for name in others if name.startswith("sanitize_")]
        if sanitizers:
            # Their trees take longest to compile. Their tests run last, wait for this build, and report its errors.
            self.build(everything)
            command = [str(ROOT / "ci/sanitize.sh"), str(self._build), "--build-only", *(sanitizers if len(sanitizers) == 1 else [])]
            with _meanwhile(command, subprocess.DEVNULL):
                self._test(waiting, self._jobs + 1, summary)
                self._test(others, self._jobs, summary)
            return
        self.build({target for name in waiting for target in targets[name]})
        with _meanwhile(self._ninja(everything)) as builder:
            self._test(waiting, self._jobs + 1, summary)
            if builder.wait() != 0:
                self.build(everything)  # shows the error again, below the tests' output
        self._test(others, self._jobs, summary)

    def _ninja(self, targets: set[str]) -> list[str]:
        # `./dev up` may still be building in another terminal. Without a target, ninja would build all.
        return ["flock", "--no-fork", str(self._build), "ninja", "-C", str(self._build), "-j", str(self._jobs),
                *sorted(targets or {"build.ninja"})]

    def _test(self, names: set[str], jobs: int, summary: Summary) -> None:
        if not names:
            return
        say(f"running {len(names)} tests")
        junit = self._build / "Testing" / f"stage-{next(self._stage_numbers)}.xml"
        junit.unlink(missing_ok=True)
        subprocess.run(["ctest", "--test-dir", str(self._build), "-j", str(jobs), "--output-on-failure", *self._options,
                        "--test-output-size-passed", "1000000", "--output-junit", str(junit), "-R", f"^({'|'.join(sorted(names))})$"],
                       check=False)
        if junit.exists():
            summary.read(junit)
