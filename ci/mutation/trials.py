"""Runs test cases and seeds, with a bug or without."""

import json
import os
import re
import resource
import select
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from .plan import Refusal
from .programs import Programs, digest

# A bug may allocate or write without end.
MEMORY_BYTES_MAX = 8 << 30
FILE_BYTES_MAX = 1 << 30
CLEAN_SECONDS_MAX = 600


@dataclass(frozen=True)
class Outcome:
    passed: bool
    timed_out: bool
    seconds: float  # of processor time
    output: str  # its end


def run(words: list[str], variables: dict[str, str], seconds_max: float) -> Outcome:
    """In an empty directory of its own. Ends the program's children too."""
    with tempfile.TemporaryDirectory(prefix="mutate-") as directory, tempfile.TemporaryFile() as output:
        limit = int(seconds_max) + 1
        limits = ["prlimit", f"--cpu={limit}:{limit + 1}", f"--as={MEMORY_BYTES_MAX}", f"--fsize={FILE_BYTES_MAX}", "--core=0"]
        process = subprocess.Popen([*limits, *words], cwd=directory, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                   env={**os.environ, "TMPDIR": directory, **variables}, process_group=0)
        ended = os.pidfd_open(process.pid)
        # The limit on processor time ends a loop. This one ends a deadlock, and leaves room for a busy machine.
        hangs = not select.select([ended], [], [], 30 + 10 * seconds_max)[0]
        os.close(ended)
        os.killpg(process.pid, signal.SIGKILL)
        usage: resource.struct_rusage
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(max(0, output.seek(0, os.SEEK_END) - 16384))
        text = output.read().decode(errors="replace")
        return Outcome(process.returncode == 0, hangs or process.returncode == -signal.SIGXCPU, usage.ru_utime + usage.ru_stime, text)


@dataclass(frozen=True)
class Trial:
    """One test case or one seed, and what it does without a bug."""

    name: str
    words: list[str]
    case: str  # empty for a seed
    position: int  # of a seed, from 1
    seconds: float
    noted: int  # bit n: bug n would change something


class Trials:
    """Runs each trial once without a bug, and remembers that for as long as its program stays the same."""

    def __init__(self, programs: Programs) -> None:
        self.programs = programs
        self._digests: dict[str, str] = {}
        self._path = os.path.join(programs.directory, "clean.jsonl")
        self._known = {record["key"]: record for record in read_records(self._path)}

    def cases(self) -> list[Trial]:
        wanted = []
        for test in self.programs.part.tests:
            program = self.programs.path_of(test)
            listing = subprocess.run([program, "--gtest_list_tests", "--gtest_filter=" + self.programs.part.cases],
                                     capture_output=True, text=True, errors="replace", check=False).stdout
            cases = [suite + case for suite, lines in re.findall(r"^(\S+\.)(?: +#.*)?\n((?:  .*\n)+)", listing, re.M)
                     for case in re.findall(r"^  (\S+)", lines, re.M) if "DISABLED_" not in suite + case]
            if not cases:
                raise Refusal(f"{test} lists no GoogleTest case that matches '{self.programs.part.cases}'")
            wanted += [(f"{os.path.basename(test)} {case}", [program, "--gtest_filter=" + case], case, 0) for case in cases]
        return self._clean(wanted)

    def seeds(self, count: int) -> list[Trial]:
        commands = self.programs.part.seeds
        wanted = []
        for position, seed in enumerate([*self.programs.part.corpus, *range(1, count + 1)][:count if commands else 0], 1):
            program, *arguments = [word.replace("{seed}", str(seed)) for word in commands[(position - 1) % len(commands)]]
            wanted.append((" ".join([os.path.basename(program), *arguments]), [self.programs.path_of(program), *arguments], "", position))
        return self._clean(wanted)

    def _clean(self, wanted: list[tuple[str, list[str], str, int]]) -> list[Trial]:
        for program in {words[0] for _, words, _, _ in wanted} - self._digests.keys():
            self._digests[program] = digest(program)
        with ThreadPoolExecutor(self.programs.jobs) as pool:
            return list(pool.map(lambda one: self._run_clean(*one), wanted))

    def _run_clean(self, name: str, words: list[str], case: str, position: int) -> Trial:
        key = f"{self._digests[words[0]]} {name}"
        record = self._known.get(key)
        if record is None:
            with tempfile.NamedTemporaryFile() as notes:
                notes.truncate(len(self.programs.bugs) + self.programs.left_out + 1)
                outcome = run(words, {"GENERATED_BUG_NOTES": notes.name}, CLEAN_SECONDS_MAX)
                noted = sum(1 << number for number, byte in enumerate(notes.read()) if byte)
            if not outcome.passed:
                raise Refusal(f"{name} fails without a bug; mend it, or leave it out with 'cases' in the plan:\n{outcome.output[-2000:]}")
            record = {"key": key, "seconds": outcome.seconds, "noted": f"{noted:x}"}
            append_record(self._path, record)
        return Trial(name, words, case, position, record["seconds"], int(record["noted"], 16))


def read_records(path: str) -> Iterator[dict]:
    if os.path.exists(path):
        with open(path, encoding="utf-8") as file:
            for line in file:
                try:
                    yield json.loads(line)
                except json.JSONDecodeError:
                    continue  # An interrupted run wrote half of it.


def append_record(path: str, record: dict) -> None:
    with open(path, "ab", buffering=0) as file:
        file.write(b"\n" + json.dumps(record).encode())
