"""Tries each bug against the trials that it changes, until one of them fails."""

import math
import os
import re
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field

from .programs import Bug
from .trials import Outcome, Trial, append_record, read_records, run

# Cases run together while they take less than this, because starting a program costs more than most cases do.
FIRST_BATCH_SECONDS = 0.1
BATCH_CASES_MAX = 200


@dataclass
class Verdict:
    """What is known of one bug."""

    name: str
    found_by: str = ""  # the trial that failed
    seed: int = 0  # its position, if that was a seed
    how: str = ""  # the line of its output that says why
    seconds: float = 0.0
    passed: list[str] = field(default_factory=list)  # the trials that did not find it
    untried: int = 0  # trials that it changes, and for which its time did not last


def cheapest_first(cases: list[Trial]) -> list[Trial]:
    """Cases of about the same cost stay together by program, so that they can share a process."""
    return sorted(cases, key=lambda case: (math.floor(math.log(max(case.seconds, 0.05) / 0.05, 4)), case.words[0], case.seconds))


def _batches(trials: list[Trial]) -> Iterator[list[Trial]]:
    batch: list[Trial] = []
    seconds_max = FIRST_BATCH_SECONDS
    for trial in trials:
        fits = batch and trial.case and trial.words[0] == batch[0].words[0] and len(batch) < BATCH_CASES_MAX
        if batch and not (fits and sum(one.seconds for one in batch) + trial.seconds <= seconds_max):
            yield batch
            batch, seconds_max = [], 2 * seconds_max
        batch.append(trial)
    if batch:
        yield batch


def _reason(outcome: Outcome) -> str:
    if outcome.timed_out:
        return "does not end"
    line = re.search(r"^.*(CHECK|FAIL |Failure).*$", outcome.output, re.M)
    return line[0][:200] if line else "crashes"


class Campaign:
    """Verdicts are appended to a file, so that a later run goes on where this one ends."""

    def __init__(self, directory: str) -> None:
        self._path = os.path.join(directory, "verdicts.jsonl")
        self.verdicts = {record["name"]: Verdict(**record) for record in read_records(self._path)}

    def forget(self, bug: Bug) -> None:
        self.verdicts.pop(bug.name, None)

    def judge(self, bug: Bug, trials: list[Trial], seconds_max: float) -> Verdict:
        """`trials` are tried in their order. The bug gets about `seconds_max` of processor time for those that are new to it."""
        verdict = self.verdicts.setdefault(bug.name, Verdict(bug.name))
        if verdict.found_by:
            return verdict
        passed, began = set(verdict.passed), verdict.seconds
        left = [trial for trial in trials if trial.noted >> bug.number & 1 and trial.name not in passed]
        verdict.untried = len(left)
        for batch in _batches(left):
            if verdict.found_by or verdict.seconds - began >= seconds_max:
                break
            self._try(bug, batch, verdict)
        if verdict.seconds > began:
            append_record(self._path, asdict(verdict))
        return verdict

    def _try(self, bug: Bug, batch: list[Trial], verdict: Verdict) -> None:
        first = batch[0]
        words = first.words
        if first.case:
            words = [words[0], "--gtest_fail_fast", "--gtest_filter=" + ":".join(trial.case for trial in batch)]
        # A seed that is merely slower with the bug must not count as found, so it gets more room than a case.
        seconds_max = (1 if first.case else 5) + 5 * sum(trial.seconds for trial in batch)
        outcome = run(words, {"GENERATED_BUG": str(bug.number)}, seconds_max)
        verdict.seconds += outcome.seconds
        if outcome.passed:
            verdict.passed += [trial.name for trial in batch]
            verdict.untried -= len(batch)
            return
        began = re.findall(r"^\[ RUN +\] (\S+)", outcome.output, re.M)
        culprit = next((trial for trial in batch if trial.case in began[-1:]), first)
        verdict.found_by, verdict.seed, verdict.how = culprit.name, culprit.position, _reason(outcome)
        verdict.passed, verdict.untried = [], 0
