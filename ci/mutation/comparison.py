"""Compares mixes of universes: how many bugs each finds by seeds alone, in the same processor time."""

import hashlib
import itertools
import math
import os
import shlex
import tomllib

from .plan import Refusal, check_keys, read_text
from .programs import Bug, Programs, digest
from .trials import CLEAN_SECONDS_MAX, append_record, read_records, run

Mix = list[list[str]]  # commands that take turns; a word of each contains {seed}


def read_mixes(path: str, names: list[str]) -> tuple[dict[str, Mix], Mix]:
    """Returns the mixes with these names, or all, and every command of the file."""
    try:
        table = tomllib.loads("\n".join(read_text(path).splitlines()))
        check_keys(path, table, {"command": str, "mixes": dict})
        command, options = table.get("command", ""), table.get("mixes", {})
        check_keys(path, options, dict.fromkeys(options, list))
        mixes = {name: [shlex.split(f"{command} {one}") for one in mix] for name, mix in options.items()}
    except ValueError as error:
        raise Refusal(f"{path}: {error}") from error
    if "{seed}" not in command or not mixes or not all(mixes.values()):
        raise Refusal(f"{path}: expected a 'command' with {{seed}}, and under [mixes] lists of options for it, none empty")
    for name in names:
        if name not in mixes:
            raise Refusal(f"{path} has no mix '{name}'; it has {', '.join(mixes)}")
    commands = dict.fromkeys(tuple(words) for mix in mixes.values() for words in mix)
    return {name: mixes[name] for name in names or mixes}, [list(words) for words in commands]


def _draw(text: str) -> int:
    return int.from_bytes(hashlib.sha256(text.encode()).digest()[:3], "big")


class Hunts:
    """Every run is kept for as long as its program stays the same. Mixes share the runs of a command that they have in common."""

    def __init__(self, programs: Programs) -> None:
        self._programs = programs
        self._digests = {program: digest(programs.path_of(program)) for program in {words[0] for words in programs.part.seeds}}
        self._path = os.path.join(programs.directory, "hunts.jsonl")
        self._known = {record["key"]: record for record in read_records(self._path)}
        self.alarms: set[str] = set()  # commands that fail without a bug

    def seconds_to_find(self, bug: Bug, mix: Mix, seconds_max: float) -> float:
        """Infinite if the time does not last. Each bug has seeds of its own, so that one lucky seed cannot decide for a mix."""
        spent, turns = 0.0, itertools.count(_draw(bug.name))
        seeds = {tuple(words): itertools.count(_draw(bug.name + shlex.join(words))) for words in mix}
        while spent < seconds_max:
            command = mix[next(turns) % len(mix)]
            seed = str(next(seeds[tuple(command)]))
            words = [word.replace("{seed}", seed) for word in command]
            record = self._run(words, bug.number, seconds_max - spent)
            spent += record["seconds"]
            if record["cut"]:
                break
            if not record["passed"] and spent <= seconds_max:
                if self._run(words, -1, CLEAN_SECONDS_MAX)["passed"]:
                    return spent
                self.alarms.add(shlex.join(words))
        return math.inf

    def _run(self, words: list[str], bug: int, seconds_max: float) -> dict:
        key = f"{self._digests[words[0]]} {bug} {shlex.join(words)}"
        record = self._known.get(key)
        if record is None or (record["cut"] and record["limit"] < int(seconds_max) + 1):
            outcome = run([self._programs.path_of(words[0]), *words[1:]], {"GENERATED_BUG": str(bug)}, seconds_max)
            # If the limit ends a child process, the program reports an ordinary failure. Only the time tells the two apart.
            limit = int(seconds_max) + 1
            cut = outcome.timed_out or (not outcome.passed and outcome.seconds >= 0.95 * limit)
            record = self._known[key] = {"key": key, "passed": outcome.passed, "seconds": outcome.seconds, "limit": limit, "cut": cut}
            append_record(self._path, record)
        return record


def ranking(times: dict[str, dict[str, list[float]]], seconds_max: float) -> str:
    """`times` has, by mix and part, what each bug took. The best mix comes first."""
    whole = {name: [one for of_part in parts.values() for one in of_part] for name, parts in times.items()}

    def found(seconds: list[float], within: float = seconds_max) -> int:
        return sum(one <= within for one in seconds)

    def spent(name: str) -> float:
        return sum(min(one, seconds_max) for one in whole[name])

    names = sorted(times, key=lambda name: (-found(whole[name]), spent(name)))
    best = whole[names[0]]
    columns = [*times[names[0]], f"all, of {len(best)}", "in a quarter of the time", "missed by the first", "processor time"]
    lines = [f"| mix | {' | '.join(columns)} |", "|---" + "|---:" * len(columns) + "|"]
    for name in names:
        counts = [*map(found, times[name].values()), found(whole[name]), found(whole[name], seconds_max / 4),
                  sum(own <= seconds_max < other for own, other in zip(whole[name], best))]
        lines.append(f"| {name} | {' | '.join(map(str, counts))} | {spent(name):.0f} s |")
    return "\n".join([*lines, "", f"Together they found {found([min(row) for row in zip(*whole.values())])} bugs."])
