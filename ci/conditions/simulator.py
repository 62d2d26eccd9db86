"""Builds the simulator with counters, and runs seeds in it."""

import json
import os
import pathlib
import re
import subprocess
import tempfile
from dataclasses import dataclass

import numpy

from .llvm_formats import Profile, Refusal, read_functions
from .points import Points

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = ROOT / "build-coverage"
OFTEN = 8


@dataclass(frozen=True)
class Run:
    seed: int
    hash: int
    seconds: float  # of processor time
    failure: str  # empty if it passed
    workload: str
    marks: frozenset[str]  # and classes of faults
    bits: bytes

    def reached(self, times: int = 1) -> numpy.ndarray:
        """Says for each point whether the run reached it once, or OFTEN times. The array may have some extra zeros."""
        return numpy.unpackbits(numpy.frombuffer(self.bits, numpy.uint8).reshape(2, -1)[(1, OFTEN).index(times)]).view(bool)


def _ninja_targets(suffix: str) -> list[str]:
    listing = subprocess.run(["ninja", "-C", BUILD, "-t", "targets", "all"], capture_output=True, text=True, check=True).stdout
    return re.findall(rf"^(\S+/\S+\.{suffix}):", listing, re.M)


def build(scope: re.Pattern[str], jobs: int) -> None:
    variables = {**os.environ, "CC": "clang-22", "CXX": "clang++-22", "CCACHE_BASEDIR": str(ROOT), "CCACHE_NOHASHDIR": "1"}

    def call(*words: str) -> None:
        done = subprocess.run(words, env=variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode != 0:
            raise Refusal(f"{words[0]} failed in {BUILD}; ci/packages.txt lists what it needs:\n{done.stdout[-5000:]}")

    if not (BUILD / "build.ninja").exists():
        call("cmake", "-S", str(ROOT), "-B", str(BUILD), "-G", "Ninja", "-DLOCKSTEP_COVERAGE=ON", "-DLOCKSTEP_UNITY=ON")
    call("ninja", "-C", str(BUILD), "build.ninja")
    call("ninja", "-C", str(BUILD), "-j", str(jobs), "lockstep-sim", *filter(scope.match, _ninja_targets("a")))


def _call(arguments: list[str]) -> tuple[str, float, Profile]:
    """Returns the simulator's output, its processor time and its counters."""
    with tempfile.TemporaryDirectory(prefix="coverage-") as folder, tempfile.TemporaryFile("w+", errors="replace") as output:
        process = subprocess.Popen([BUILD / "bin/lockstep-sim", *arguments], cwd=folder, stdout=output, stderr=output,
                                   env={**os.environ, "LLVM_PROFILE_FILE": f"{folder}/%cprofile"})
        _, process.returncode, usage = os.wait4(process.pid, 0)
        output.seek(0)
        return output.read(), usage.ru_utime + usage.ru_stime, Profile(pathlib.Path(folder, "profile").read_bytes())


def read_points(scope: re.Pattern[str]) -> Points:
    objects = [str(BUILD / path) for path in _ninja_targets("o") if not path.startswith("tests/") and (BUILD / path).exists()]
    return Points(read_functions(objects, str(BUILD)), _call(["--help"])[2], str(ROOT), scope)


def run_seed(points: Points, workload: str, seed: int) -> Run:
    output, seconds, profile = _call(["--short", "--json", "--jobs", "1", "--workload", workload, "--seed", str(seed)])
    if not output.startswith("{"):
        raise Refusal(f"the simulator gave no result for seed {seed}: {output[:1000]}")
    result = json.loads(output.partition("\n")[0])
    marks = frozenset(name for name, count in (result["marks"] | result["faults"]).items() if count)
    chosen = next((mark.removeprefix("workload.") for mark in marks if mark.startswith("workload.")), workload)
    counts = points.counts(profile)
    return Run(seed, result["hash"], seconds, f"{result['oracle']}: {result['verdict']}" if "oracle" in result else "", chosen, marks,
               numpy.packbits([counts > 0, counts >= OFTEN], axis=1).tobytes())
