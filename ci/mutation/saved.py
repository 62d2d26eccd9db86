"""The bugs of a part as its last build had them. Neither the sources nor the build are read."""

import json
import os
import pickle
from dataclasses import asdict
from pathlib import Path

from .plan import Refusal
from .programs import Bug
from .sites import Site

LIST = "bugs.json"


def save_bugs(directory: str, bugs: list[Bug]) -> None:
    fresh = Path(directory, LIST + ".new")
    fresh.write_text(json.dumps([asdict(bug) for bug in bugs]), encoding="utf-8")
    fresh.replace(Path(directory, LIST))


def saved_bugs(directory: str, root: str) -> list[Bug]:
    if Path(directory, LIST).exists():
        return [Bug(**record) for record in json.loads(Path(directory, LIST).read_bytes())]
    return _recover(Path(directory), root)


def _recover(directory: Path, root: str) -> list[Bug]:
    """Without the list, the cached sites name the bugs, and the rewritten copies show which of them compiled. Splits are missing."""
    versions: dict[str, list[list[Site]]] = {}
    for cache in sorted(directory.glob("sites/" + "?" * 16), key=os.path.getmtime, reverse=True):
        for source, sites in pickle.loads(cache.read_bytes()).items():
            versions.setdefault(source, []).append(sites)
    bugs: list[Bug] = []
    first = 0
    for source, newest_first in sorted(versions.items()):
        copies = [copy for unit in directory.glob("units/*") if (copy := unit / source.lstrip("/")).exists()]
        if not copies or not source.startswith(root + "/"):
            raise Refusal(f"{directory} has no {LIST}, and no copy of {source} made from {root}; run this part without --report")
        text = max(copies, key=os.path.getmtime).read_bytes().decode("latin-1")
        readings = [_in_copy(os.path.relpath(source, root), sites, first, text) for sites in newest_first]
        found, first = max(readings, key=lambda reading: len(reading[0]))
        bugs += found
    return bugs


def _in_copy(file: str, sites: list[Site], first: int, copy: str) -> tuple[list[Bug], int]:
    """Also returns the first number of the next source."""
    bugs = []
    for site in sites:
        numbers = range(first, first + len(site.kinds))
        first = numbers.stop
        at = copy.find((site.middle[2] if site.middle and not site.before else site.before).format(*numbers))
        if at >= 0:
            line = copy.count("\n", 0, at) - 1  # A copy has two lines in front.
            bugs += [Bug(number, file, line, site.function, kind, site.text) for number, kind in zip(numbers, site.kinds)]
    return bugs, first
