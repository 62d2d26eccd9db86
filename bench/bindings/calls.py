"""Times a durable insert and a read by _id from Python, beside sqlite3 and a bare data sync. Works in the current directory."""

import json
import os
import sqlite3
import statistics
import time
from typing import Any, Callable

from lockstep_docs import Store

DOCUMENTS = 2000


def document(n: int) -> dict[str, Any]:
    return {"_id": f"note-{n}", "user": "ann", "text": "Ann drinks green tea in the morning. " * 3, "importance": 0.5, "tags": ["a", "b"]}


def medians(count: int, *calls: Callable[[int], object]) -> list[float]:
    """Microseconds of each call. They take turns, so that all see the same load of the machine."""
    times: list[list[int]] = [[] for _ in calls]
    for first in range(0, count, 100):
        for call, own in zip(calls, times):
            for n in range(first, first + 100):
                start = time.perf_counter_ns()
                call(n)
                own.append(time.perf_counter_ns() - start)
    return [statistics.median(own) / 1000 for own in times]


def main() -> None:
    notes = Store("python-lockstep").notes
    sql = sqlite3.connect("python.sqlite", isolation_level=None)
    sql.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE notes(id TEXT PRIMARY KEY, body TEXT) WITHOUT ROWID")
    # Overwriting is the cheapest sync, because the file's size does not change.
    file = os.open("python.sync", os.O_CREAT | os.O_WRONLY)
    for _ in range(DOCUMENTS):
        os.write(file, bytes(256))
    os.fsync(file)

    def data_sync(n: int) -> None:
        os.pwrite(file, b"x" * 256, n * 256)
        os.fdatasync(file)

    sync, insert, sql_insert = medians(DOCUMENTS, data_sync, lambda n: notes.insert_one(document(n)),
                                       lambda n: sql.execute("INSERT INTO notes VALUES (?, ?)", (f"note-{n}", json.dumps(document(n)))))
    ids = [f"note-{n * 7919 % DOCUMENTS}" for n in range(20 * DOCUMENTS)]
    assert notes.get(ids[0]) == document(0)
    get, sql_get = medians(len(ids), lambda n: notes.get(ids[n]),
                           lambda n: json.loads(sql.execute("SELECT body FROM notes WHERE id = ?", (ids[n],)).fetchone()[0]))
    for name, write, read in [("lockstep-docs", insert, get), (f"sqlite3 {sqlite3.sqlite_version}", sql_insert, sql_get)]:
        print(f"| Python, {name} | {sync:.0f} us | {write:.0f} us | {write / sync:.2f} | {read:.1f} us |")


if __name__ == "__main__":
    main()
