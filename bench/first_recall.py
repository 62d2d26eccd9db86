#!/usr/bin/env python3
"""A short-lived process for memory_cost.py: opens a store or an FTS5 database, asks one question, and prints its costs.

  first_recall.py lockstep|fts5 PATH QUESTION [USER]
"""
import json
import sqlite3
import sys
import time
from pathlib import Path

SEARCH = "SELECT text FROM memories(?) ORDER BY rank LIMIT 10"


def megabytes(name: str) -> float:
    return int(Path("/proc/self/status").read_text().partition(name + ":")[2].split()[0]) / 1024


def main(kind: str, path: str, question: str, user: str = "") -> None:
    if kind == "lockstep":
        from lockstep_docs import Store
    before, start = megabytes("VmRSS"), time.process_time()
    store: Store | sqlite3.Connection = Store(path) if kind == "lockstep" else sqlite3.connect(path)
    opened = time.process_time()
    if isinstance(store, sqlite3.Connection):
        store.execute(SEARCH, (question,)).fetchall()
    else:
        (store.memory(user=user) if user else store.memory()).recall(question)
    answered = time.process_time()
    store.close()
    print(json.dumps({"open": (opened - start) * 1000, "first answer": (answered - opened) * 1000,
                      "close": (time.process_time() - answered) * 1000, "added RAM in MiB": megabytes("VmHWM") - before}))


if __name__ == "__main__":
    main(*sys.argv[1:])
