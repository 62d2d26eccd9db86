#!/usr/bin/env python3
"""Measures what a LangGraph conversation costs in disk, CPU and sync traffic, beside a SQLite checkpointer.

Needs LangGraph and lockstep_docs, and a network namespace of its own, because it counts all bytes on the loopback interface.
"""

import argparse
import itertools
import pathlib
import random
import shutil
import sqlite3
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from langgraph.checkpoint.base import BaseCheckpointSaver, CheckpointTuple, get_checkpoint_metadata

from lockstep_docs import Store
from lockstep_docs.langgraph import LockstepSaver

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / "tests" / folder) for folder in ("e2e", "bindings")]
from docs_sync import Hub  # noqa: E402
from graph_shapes import shapes  # noqa: E402
from support import Tools  # noqa: E402

CONFIG: Any = {"configurable": {"thread_id": "t"}}
MESSAGE_CHARS = 600


def place_of(config: Any) -> str:
    return str(config["configurable"]["thread_id"] + config["configurable"].get("checkpoint_ns", ""))


class SqliteSaver(BaseCheckpointSaver):
    """As much of a checkpointer as this conversation calls: a row for each whole checkpoint, and a durable commit for each call."""

    def __init__(self, path: pathlib.Path) -> None:
        super().__init__()
        self.lock = threading.Lock()
        self.db = sqlite3.connect(path, check_same_thread=False)
        self.db.executescript("""PRAGMA journal_mode=WAL; PRAGMA synchronous=FULL;
            CREATE TABLE checkpoints (thread, id, type, checkpoint, metadata, PRIMARY KEY (thread, id));
            CREATE TABLE writes (thread, id, task, position, channel, type, value, PRIMARY KEY (thread, id, task, position))""")

    def put(self, config: Any, checkpoint: Any, metadata: Any, new_versions: Any) -> Any:
        row = (place_of(config), checkpoint["id"], *self.serde.dumps_typed(checkpoint),
               self.serde.dumps_typed(get_checkpoint_metadata(config, metadata))[1])
        with self.lock, self.db:
            self.db.execute("INSERT INTO checkpoints VALUES (?, ?, ?, ?, ?)", row)
        return {"configurable": {**config["configurable"], "checkpoint_id": row[1]}}

    def put_writes(self, config: Any, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = "") -> None:
        place = place_of(config), config["configurable"]["checkpoint_id"], task_id
        rows = [(*place, position, channel, *self.serde.dumps_typed(value)) for position, (channel, value) in enumerate(writes)]
        with self.lock, self.db:
            self.db.executemany("INSERT OR IGNORE INTO writes VALUES (?, ?, ?, ?, ?, ?, ?)", rows)

    def get_tuple(self, config: Any) -> CheckpointTuple | None:
        thread = place_of(config)
        with self.lock:
            row = self.db.execute("SELECT * FROM checkpoints WHERE thread = ? ORDER BY id DESC LIMIT 1", (thread,)).fetchone()
            if not row:
                return None
            writes = self.db.execute("SELECT task, channel, type, value FROM writes WHERE thread = ? AND id = ?", row[:2]).fetchall()
        return CheckpointTuple({"configurable": {"thread_id": thread, "checkpoint_ns": "", "checkpoint_id": row[1]}},
                               self.serde.loads_typed(row[2:4]), self.serde.loads_typed((row[2], row[4])), None,
                               [(task, channel, self.serde.loads_typed((type, value))) for task, channel, type, value in writes])


class Chat:
    """Every chat has the same texts: random words with the frequencies of Zipf's law."""

    def __init__(self, saver: BaseCheckpointSaver, shape: str = "messages") -> None:
        self.random = random.Random(1)
        self.words = ["".join(self.random.choices("abcdefghijklmnopqrstuvwxyz", k=self.random.randint(2, 9))) for _ in range(5000)]
        self.weights = list(itertools.accumulate(1 / rank for rank in range(1, len(self.words) + 1)))
        self.answer = ""
        self.cpu_ms: list[float] = []
        self.graph = shapes(lambda: self.answer)[shape].compile(checkpointer=saver)

    def text(self) -> str:
        return " ".join(self.random.choices(self.words, cum_weights=self.weights, k=MESSAGE_CHARS // 3))[:MESSAGE_CHARS]

    def turn(self, question: str, answer: str) -> None:
        self.answer, began = answer, time.process_time()
        self.graph.invoke({"messages": [question]}, CONFIG)
        self.cpu_ms.append((time.process_time() - began) * 1000)


def megabytes(path: pathlib.Path) -> str:
    return f"{sum(file.stat().st_blocks * 512 for file in path.rglob('*')) / 1e6:.2f} MB"


def after_deletion(path: pathlib.Path) -> str:
    """Of a copy that keeps no history. The purge stands in for a later compaction."""
    copy = shutil.copytree(path, path.with_suffix(".copy"))
    with Store(copy, history_ms=1) as store:
        LockstepSaver(store).delete_thread("t")
        time.sleep(5)  # the store trims its history in the background
        store.command("purge", "checkpoints", id="unknown")
    return megabytes(copy)


def loopback_bytes() -> int:
    return int(next(line for line in pathlib.Path("/proc/net/dev").read_text().splitlines() if "lo:" in line).split()[1])


def measure_sync(sync: Callable[[Store], object], path: pathlib.Path, layout: int) -> list[str]:
    with Store(path) as store:
        def moved() -> int:
            before = loopback_bytes()
            sync(store)
            return loopback_bytes() - before

        first = moved()
        Chat(LockstepSaver(store, layout=layout)).turn("hi", "ok")
        return [f"{first / 1e6:.1f} MB", f"{moved() / 1000:.0f} kB"]


def measure(scratch: pathlib.Path, turns: int, sync: Callable[[Store], object]) -> None:
    layouts = {"layout-2": 2, "layout-3": 3, "layout-3-synced": 3}
    stores = {name: Store(scratch / name) for name in layouts}
    sync(stores["layout-3-synced"])
    (scratch / "SQLite").mkdir()
    sqlite = SqliteSaver(scratch / "SQLite/checkpoints")
    chats = {"SQLite": Chat(sqlite), **{name: Chat(LockstepSaver(store, layout=layouts[name])) for name, store in stores.items()}}
    # The checkpointers take turns, so that other load on the machine affects all alike.
    for _ in range(turns):
        for chat in chats.values():
            chat.turn(chat.text(), chat.text())
    sqlite.db.close()
    for store in stores.values():
        store.close()
    print(f"{turns} turns with {turns * 2 * MESSAGE_CHARS / 1e6:.2f} MB of text")
    print('| Checkpointer | CPU per turn | in the first 20 | disk | without the log | after deletion | first sync | sync of "hi" |')
    print("|---" * 8 + "|")
    for name, chat in chats.items():
        path = scratch / name
        cells = [name, *(f"{statistics.mean(chat.cpu_ms[1:end]):.1f} ms" for end in (None, 20)), megabytes(path)]  # the first loads modules
        if name in ("layout-2", "layout-3"):
            cells += [megabytes(path / "rows"), after_deletion(path), *measure_sync(sync, path, layouts[name])]
        print("|", " | ".join(cells + [""] * (8 - len(cells))), "|")


def read_ms(saver: BaseCheckpointSaver) -> str:
    began = time.process_time()
    saver.get_tuple(CONFIG)
    return f"{(time.process_time() - began) * 1000:.0f} ms"


def measure_shapes(scratch: pathlib.Path, turns: int) -> None:
    print("| Shape | disk: SQLite | Lockstep | CPU per turn: SQLite | Lockstep | first read: SQLite | Lockstep |\n" + "|---" * 7 + "|")
    for shape in shapes(str):
        theirs, ours = scratch / shape / "SQLite", scratch / shape / "Lockstep"
        theirs.mkdir(parents=True)
        sqlite = SqliteSaver(theirs / "checkpoints")
        with Store(ours) as store:
            chats = [Chat(sqlite, shape), Chat(LockstepSaver(store), shape)]
            for chat in chats * turns:
                chat.turn(chat.text(), chat.text())
            reads = [read_ms(sqlite), read_ms(LockstepSaver(store))]
        sqlite.db.close()
        times = [f"{statistics.mean(chat.cpu_ms[1:]):.0f} ms" for chat in chats]
        print("|", " | ".join([shape, megabytes(theirs), megabytes(ours), *times, *reads]), "|", flush=True)
        shutil.rmtree(scratch / shape)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--turns", type=int, default=200)
    parser.add_argument("--shapes", action="store_true", help="compare graphs of different shapes, without sync")
    arguments = parser.parse_args()
    if arguments.shapes:
        with tempfile.TemporaryDirectory() as scratch:
            return measure_shapes(pathlib.Path(scratch), arguments.turns)
    with tempfile.TemporaryDirectory() as scratch, Hub(Tools(arguments.build), 1, scratch) as hub:
        hub.start()
        token = pathlib.Path(hub.token("token")).read_text().splitlines()[0]
        measure(pathlib.Path(scratch), arguments.turns,
                lambda store: store.sync(hub.urls(), token, tenant="acme", ns=pathlib.Path(store.directory).name))


if __name__ == "__main__":
    main()
