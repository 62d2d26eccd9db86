"""The bugs of a part as its last build had them. Neither the sources nor the build are read."""

import json
from dataclasses import asdict
from pathlib import Path

from .programs import Bug

LIST = "bugs.json"


def save_bugs(directory: str, bugs: list[Bug]) -> None:
    fresh = Path(directory, LIST + ".new")
    fresh.write_text(json.dumps([asdict(bug) for bug in bugs]), encoding="utf-8")
    fresh.replace(Path(directory, LIST))


def saved_bugs(directory: str) -> list[Bug]:
    """Empty if the part was never built."""
    if not Path(directory, LIST).exists():
        return []
    return [Bug(**record) for record in json.loads(Path(directory, LIST).read_bytes())]
