#!/usr/bin/env python3
"""Times the console's first page of keys on one node with a million keys, right after a restart and then warm."""

import argparse
import os
import pathlib
import shutil
import statistics
import sys
import tempfile
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "tests/e2e"))
from console import EVERYTHING, Console, started  # type: ignore[attr-defined]  # noqa: E402
from console_browser import run_in_browser  # noqa: E402
from large_results import must, prefix, put  # noqa: E402
from support import Tools  # noqa: E402

BATCH = 125
ROUNDS = 21
PAGES = {"": "the root", "flat/": "100 keys", "tree/": "100 folders"}


def fill(node: Any, keys: int) -> None:
    """Half of the keys are in one folder, and the others in 200."""
    for batch in range(keys // BATCH):
        folder = "flat" if batch % 2 else f"tree/{batch // 2 % 200:03}"
        must(node, "kv/txn", success=[put(f"{folder}/{batch * BATCH + i:08}", os.urandom(100)) for i in range(BATCH)])


def cpu_ms(*programs: Any) -> float:
    threads = [path for program in programs for path in pathlib.Path(f"/proc/{program.process.pid}/task").iterdir()]
    return sum(int((thread / "schedstat").read_text().split()[0]) for thread in threads) / 1e6


def timed(ui: Any, node: Any, path: str, **body: Any) -> tuple[float, float]:
    """Elapsed time and CPU time of console and node, in milliseconds."""
    cpu, began = cpu_ms(ui, node), time.monotonic()
    ui.call(path, **body)
    return 1000 * (time.monotonic() - began), cpu_ms(ui, node) - cpu


def report(name: str, samples: list[tuple[float, float]]) -> None:
    warm = [statistics.median(column) for column in zip(*samples[1:])]
    print(f"{name:12} first {samples[0][0]:6.1f} ms ({samples[0][1]:.1f} CPU), then {warm[0]:6.1f} ms ({warm[1]:.1f} CPU)", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build")
    parser.add_argument("--keys", type=int, default=1_000_000)
    options = parser.parse_args()
    tools = Tools(os.path.abspath(options.build))
    with tempfile.TemporaryDirectory() as directory, started(tools, directory, 1) as cluster:
        [node] = cluster.nodes
        fill(node, options.keys)
        node.terminate()
        node.start()
        tools.await_leader([node], 120)
        must(node, "kv/txn", success=[put("ready")])  # waits for the replay of the log
        with Console(tools, "--endpoints", node.client) as ui:
            ui.open_link()
            for folder, name in PAGES.items():
                bounds = prefix(folder[:-1]) if folder else EVERYTHING
                report(name, [timed(ui, node, f"keys?depth={len(folder)}", **bounds) for _ in range(ROUNDS)])
            report("plain Range", [timed(ui, node, "etcdserverpb.KV/Range", **EVERYTHING, limit=100) for _ in range(ROUNDS)])
            if shutil.which("chromium"):
                run_in_browser(tools, pathlib.Path(__file__).with_suffix(".mjs"), link=ui.link, pages=PAGES)


if __name__ == "__main__":
    main()
