"""The last lines of a run: what passed, what failed, and why anything was skipped."""

import re
import textwrap
from pathlib import Path
from xml.etree import ElementTree

# As our scripts say it, and as GoogleTest does.
SKIP_REASON = re.compile(r"(?:^skipped[:,] |:\d+: Skipped\n)(.+)", re.M)
NAMES_MAX = 60
EXCERPT_LINES = 6
LINE_MAX = 300


def _excerpt(output: list[str]) -> list[str]:
    """Both ends of a failed test's output. A CI server may cut its log, and a random seed is printed only there."""
    if len(output) <= 2 * EXCERPT_LINES:
        return output
    return [*output[:EXCERPT_LINES], "...", *output[-EXCERPT_LINES:]]


class Summary:
    def __init__(self, expected: set[str]) -> None:
        self._not_run = set(expected)
        self._passed: list[str] = []
        self._failed: dict[str, list[str]] = {}
        self._skipped: list[str] = []
        self._skipped_parts: list[str] = []
        self._out_of_time: set[str] = set()

    def read(self, junit: Path) -> None:
        for case in ElementTree.parse(junit).iter("testcase"):
            name, output = case.attrib["name"], case.findtext("system-out", "").strip()
            reasons = "; ".join(dict.fromkeys(SKIP_REASON.findall(output)))
            self._not_run.discard(name)
            if case.get("status") == "run":
                self._passed.append(name)
                if reasons:
                    self._skipped_parts.append(f"skipped a part of {name}: {reasons}")
            # ctest also calls a test skipped if its program is missing.
            elif any(skipped.get("message", "").startswith("SKIP_") for skipped in case.iter("skipped")):
                self._skipped.append(f"skipped {name}: " + (reasons or output.rpartition("\n")[2] or "it gave no reason"))
            else:
                self._failed[name] = output.splitlines()

    def skip_for_time(self, names: set[str]) -> None:
        self._out_of_time |= names
        self._not_run -= names

    def is_success(self) -> bool:
        return not self._failed and not self._not_run

    def text(self) -> str:
        lines = []
        if 0 < len(self._passed) <= NAMES_MAX:
            lines += textwrap.wrap("passed: " + " ".join(sorted(self._passed)), 120, subsequent_indent="  ")
        lines += sorted(self._skipped_parts) + sorted(self._skipped)
        if self._out_of_time:
            lines.append(f"SKIPPED {len(self._out_of_time)} tests and the benchmarks' build at the time limit; ./dev test --ci has none:")
            lines += textwrap.wrap(" ".join(sorted(self._out_of_time)), 120, initial_indent="  ", subsequent_indent="  ")
        for name, output in sorted(self._failed.items()):
            lines.append(f"FAILED {name}; to repeat it: ./dev test -R '^{name}$'")
            lines += ["  " + line[:LINE_MAX] for line in _excerpt(output)]
        if self._not_run:
            lines.append(f"{len(self._not_run)} NOT RUN, and counted as failed")
        skipped = len(self._skipped) + len(self._out_of_time)
        # Alone on its line for tools that read logs, because each of ctest's summaries covers only one stage.
        total = f"{len(self._passed)} passed, {len(self._failed) + len(self._not_run)} failed, {skipped} skipped"
        return "\n".join([*lines, total])
