"""The table of a campaign, and the list of the bugs that survived it."""

import os
import statistics
from collections.abc import Callable
from dataclasses import dataclass

from .campaign import Verdict
from .programs import Bug


@dataclass(frozen=True)
class Result:
    bug: Bug
    verdict: Verdict
    is_listed: bool  # as equivalent

    @property
    def state(self) -> str:
        if self.verdict.found_by:
            return "by seeds" if self.verdict.seed else "by tests"
        if self.is_listed:
            return "equivalent"
        return "surviving" if self.verdict.passed or self.verdict.untried else "never active"


STATES = ["equivalent", "by tests", "by seeds", "surviving", "never active"]


def percent_found(results: list[Result]) -> float:
    """Of the bugs that are not equivalent."""
    states = [result.state for result in results if result.state != "equivalent"]
    return 100 * sum(state.startswith("by ") for state in states) / len(states) if states else 100


def _table(title: str, results: list[Result], key: Callable[[Bug], str]) -> list[str]:
    groups: dict[str, list[Result]] = {}
    for result in results:
        groups.setdefault(key(result.bug), []).append(result)
    lines = [f"| {title} | generated | {' | '.join(STATES)} | found | processor time |", "|---" + "|---:" * (len(STATES) + 3) + "|"]
    for name, group in [*sorted(groups.items()), ("all", results)]:
        counts = " | ".join(str(sum(result.state == state for result in group)) for state in STATES)
        seconds = sum(result.verdict.seconds for result in group)
        lines.append(f"| {name} | {len(group)} | {counts} | {percent_found(group):.1f} % | {seconds:.0f} s |")
    return lines + [""]


def summary(results: list[Result]) -> str:
    lines = _table("folder", results, lambda bug: os.path.dirname(bug.file) or ".") + _table("kind", results, lambda bug: bug.kind)
    seeds = [result.verdict.seed for result in results if result.verdict.seed]
    if seeds:
        lines.append(f"Bugs that seeds found took a median of {statistics.median(seeds):.0f} seeds.")
    unfinished = sum(result.state == "surviving" and result.verdict.untried > 0 for result in results)
    if unfinished:
        lines.append(f"{unfinished} survivors ran out of time before all trials were made. Run again to go on.")
    return "\n".join(lines)


def survivors(results: list[Result]) -> str:
    """Each line has the place, and then the name as the list of equivalent bugs wants it."""
    lines = []
    for result in results:
        if result.state in ("surviving", "never active"):
            tried = f"passed {len(result.verdict.passed)} trials" if result.state == "surviving" else result.state
            lines.append(f"{result.bug.file}:{result.bug.line}: bug {result.bug.number}, {tried}: {result.bug.name}\n")
    return "".join(lines)
