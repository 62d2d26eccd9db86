#!/usr/bin/env python3
"""CPU time of memory calls in a large store, beside a store with one scope alone and SQLite's FTS5.

Needs the Python package. bench/README.md has the method.
"""
import argparse
import json
import random
import re
import sqlite3
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import first_recall
from lockstep_docs import Store
from recall import lockstep_stop_words
from recall_sets import read_locomo_sample

SCOPE = 130
TURNS_PER_THREAD = 26
CALLS = 100
PROCESSES = 9
USER = "u0"
SCOPES = ("one user", USER), ("whole store", None)


class Corpus:
    def __init__(self, data: Path) -> None:
        conversations = [read_locomo_sample(sample) for sample in json.loads(data.read_bytes())]
        self.words = [word for one in conversations for turn in one.turns for word in turn["text"].split()]
        self.random = random.Random(1)
        self.questions = self.random.sample([question for one in conversations for question, _ in one.questions], CALLS)

    def text(self) -> str:
        """Three runs of five words, so that words have natural frequencies and texts do not repeat."""
        starts = [self.random.randrange(len(self.words) - 5) for _ in range(3)]
        return " ".join(word for start in starts for word in self.words[start:start + 5])

    def memory(self, number: int) -> dict[str, Any]:
        return {"_id": f"m{self.random.getrandbits(64):016x}", "text": self.text(), "user": f"u{number // SCOPE}",
                "thread": str(number // TURNS_PER_THREAD), "at": datetime(2024, 1, 1, tzinfo=timezone.utc) + timedelta(minutes=number)}


class Fts5:
    """The user is an indexed column, so FTS5 can skip the postings of other users."""

    def __init__(self, path: str) -> None:
        self.ignored = lockstep_stop_words()
        self.database = sqlite3.connect(path)
        self.database.executescript("PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF;"
                                    "CREATE VIRTUAL TABLE IF NOT EXISTS memories USING fts5(text, user, tokenize=porter)")

    def insert(self, memories: list[dict[str, Any]]) -> None:
        with self.database:
            self.database.executemany("INSERT INTO memories VALUES (:text, :user)", memories)

    def match(self, question: str, user: str | None) -> str:
        match = " OR ".join(f'"{word}"' for word in sorted(set(re.findall(r"\w+", question.lower())) - self.ignored))
        return f"user:{user} AND ({match})" if user else match

    def search(self, question: str, user: str | None) -> list[Any]:
        return self.database.execute(first_recall.SEARCH, (self.match(question, user),)).fetchall()


def mean_ms(call: Callable[[str], object], inputs: Sequence[str]) -> float:
    start = time.process_time()
    for one in inputs:
        call(one)
    return (time.process_time() - start) * 1000 / len(inputs)


def wait_for_compactions() -> None:
    while mean_ms(lambda _: time.sleep(1), [""]) > 20:
        pass


def measure(store: Store, fts5: Fts5, questions: list[str], texts: list[str]) -> dict[str, float]:
    times = {}
    for name, user in SCOPES:
        memory = store.memory(user=user) if user else store.memory()
        memory.recall(questions[0])
        times[f"{name}: `recall`"] = mean_ms(memory.recall, questions)
        times[f"{name}: FTS5"] = mean_ms(lambda question: fts5.search(question, user), questions)
        times[f"{name}: `recall` without a query"] = mean_ms(lambda _: memory.recall(), questions)
        times[f"{name}: `searchMemories`"] = mean_ms(memory.search, questions)
    times["`remember`"] = mean_ms(store.memory(user=USER).remember, texts)
    for name, collection in (("the same collection", store.memories), ("a collection without indexes", store.plain)):
        times[f"insert into {name}"] = mean_ms(lambda text: collection.insert_one({"text": text, "user": "other"}), texts)
    return times


def measure_processes(directory: Path, fts5: Fts5, questions: list[str]) -> dict[str, float]:
    costs = {}
    for name, user in SCOPES:
        for kind, path, asked in ("lockstep", "store", questions), ("fts5", "fts5.db", [fts5.match(one, user) for one in questions]):
            command = [sys.executable, first_recall.__file__, kind, str(directory / path)]
            runs = [json.loads(subprocess.check_output([*command, one, user or ""])) for one in asked]
            costs.update({f"{name}, new process: {kind}, {cost}": statistics.median(one[cost] for one in runs) for cost in runs[0]})
    return costs


def fill(directory: Path, fts5: Fts5, corpus: Corpus, size: int) -> None:
    with Store(directory / "store") as store:
        store.memory(user="other").remember("This creates the indexes")
        store.plain.insert_one({})
        for first in range(0, size, 1000):
            batch = [corpus.memory(number) for number in range(first, min(size, first + 1000))]
            store.memories.insert_many(batch)
            fts5.insert(batch)


def run(data: Path, size: int, directory: Path) -> dict[str, float]:
    corpus = Corpus(data)
    texts = [corpus.text() for _ in range(CALLS)]
    directory.mkdir(parents=True, exist_ok=True)
    fts5 = Fts5(str(directory / "fts5.db"))
    if not (directory / "store").exists():
        fill(directory, fts5, corpus, size)
    with Store(directory / "store") as store:
        store.memories.delete_many({"user": {"$in": [USER, "other"]}, "text": {"$in": texts}})  # of an earlier run
        wait_for_compactions()
    costs = measure_processes(directory, fts5, corpus.questions[:PROCESSES])
    with Store(directory / "store") as store:
        return costs | measure(store, fts5, corpus.questions, texts)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", type=Path, help="locomo10.json")
    parser.add_argument("sizes", type=int, nargs="+", help="numbers of memories")
    parser.add_argument("--keep", type=Path, help="a directory that keeps the filled stores for the next run")
    arguments = parser.parse_args()
    sizes = [SCOPE, *arguments.sizes]
    with tempfile.TemporaryDirectory() as scratch:
        columns = [run(arguments.data, size, Path(arguments.keep or scratch, str(size))) for size in sizes]
    print("| CPU time in ms |", *(f"{size:,} memories |" for size in sizes))
    print("|---" * (len(sizes) + 1) + "|")
    for name in columns[0]:
        print(f"| {name} |", *(f"{column[name]:.3f} |" for column in columns))


if __name__ == "__main__":
    main()
