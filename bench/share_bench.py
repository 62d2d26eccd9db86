#!/usr/bin/env python3
"""share_bench.py LIBRARY DIRECTORY: what a guest of a shared store pays, beside its host and SQLite.

Calls liblockstep-docs.so with JSON through ctypes. Makes its stores in DIRECTORY, and removes them.
"""

import ctypes
import json
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Callable

DOCUMENTS = 10_000
BODY: dict[str, object] = {"text": "x" * 500}
Call = Callable[[], object]


class Store:
    def __init__(self, library: str, directory: str) -> None:
        self.c = ctypes.CDLL(library)
        self.handle = ctypes.c_uint64()
        if self.c.lockstep_docs_open_json(directory.encode(), None, ctypes.byref(self.handle), None):
            sys.exit("cannot open " + directory)

    def prepare(self, command: dict[str, object]) -> Call:
        text = json.dumps(command).encode()

        def call() -> None:
            if self.c.lockstep_docs_run_json(self.handle, text, None):
                sys.exit("failed: %r" % text[:80])
        return call

    def workload(self) -> list[Call]:
        self.prepare({"insert": "c", "documents": [dict(BODY, _id=n) for n in range(DOCUMENTS)]})()
        return [self.prepare({"get": "c", "id": 77}), self.prepare({"insert": "new", "documents": [BODY]}),
                self.prepare({"count": "c", "query": {"text": "y"}})]

    def close(self) -> None:
        self.c.lockstep_docs_close(self.handle, None, None)


def sqlite_workload(path: str) -> list[Call]:
    db = sqlite3.connect(path, isolation_level=None)
    body = json.dumps(BODY)
    db.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL; CREATE TABLE c(doc); CREATE TABLE new(doc); BEGIN")
    db.executemany("INSERT INTO c VALUES (?)", [(body,)] * DOCUMENTS)
    db.execute("COMMIT")
    return [lambda: db.execute("SELECT doc FROM c WHERE rowid = 77").fetchone(),
            lambda: db.execute("INSERT INTO new VALUES (?)", (body,)),
            lambda: db.execute("SELECT count(*) FROM c WHERE doc ->> 'text' = 'y'").fetchone()]


def median_us(call: Call, count: int) -> float:
    times = []
    for _ in range(count):
        start = time.perf_counter()
        call()
        times.append(time.perf_counter() - start)
    return statistics.median(times) * 1e6


def measure(library: str, directory: str) -> None:
    command = [sys.executable, __file__, library, directory + "/shared", "serve"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as server:
        assert server.stdout is not None
        server.stdout.readline()
        host, guest = Store(library, directory + "/own"), Store(library, directory + "/shared")
        columns = [host.workload(), guest.workload(), sqlite_workload(directory + "/sqlite")]
        print("%-22s %9s %9s %9s" % ("median, us", "host", "guest", "SQLite"))
        for row, (name, count) in enumerate([("get by id", 5000), ("durable insert", 300), ("scan of 10,000", 15)]):
            print("%-22s" % name, *("%9.1f" % median_us(column[row], count) for column in columns))
        server.kill()
        print("first get after SIGKILL of the host: %.0f ms" % (median_us(columns[1][0], 1) / 1000))
        host.close()
        guest.close()


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    if sys.argv[3:] == ["serve"]:
        Store(sys.argv[1], sys.argv[2])
        print(flush=True)
        sys.stdin.read()
        return
    with tempfile.TemporaryDirectory(dir=sys.argv[2]) as directory:
        measure(sys.argv[1], directory)


main()
