#!/usr/bin/env python3
"""docs_share_program.py LIBRARY DIRECTORY OPTIONS: a program with an open store, for docs_share.py.

It reads commands as lines of JSON, and prints each reply. It never closes the store.
"""

import ctypes
import json
import os
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "docs-memory", "c"))
from shared_library_test import Library  # noqa: E402


class Program:
    def __init__(self, library, store):
        self.library, self.store = library, store
        self.stopping = threading.Event()
        self.threads, self.tickets, self.failures = [], [], []

    def draw_tickets(self):
        while not self.stopping.is_set():
            drawn = self.library.run(self.store, {"findAndModify": "c", "query": {"_id": "tickets"},
                                                  "update": {"$inc": {"n": 1}}, "upsert": True, "new": True})
            read = self.library.run(self.store, {"find": "c"})
            if not drawn["ok"] or not read["ok"] or read["cursor"]["firstBatch"][0]["n"] < drawn["value"]["n"]:
                self.failures.append([drawn, read])
                return
            self.tickets.append(drawn["value"]["n"])

    def start_load(self, threads):
        self.threads = [threading.Thread(target=self.draw_tickets, daemon=True) for _ in range(threads)]
        for thread in self.threads:
            thread.start()
        return {"ok": 1}

    def stop_load(self, _):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        return {"ok": not self.failures, "tickets": self.tickets, "failures": self.failures}

    def fork(self, _):
        """The child lives until the test closes standard input."""
        if os.fork() == 0:
            os.read(0, 1)
            os._exit(0)
        return {"ok": 1}

    def wait(self, after):
        sequence = ctypes.c_uint64()
        failed = self.library.c.lockstep_docs_wait(self.store, after, 60_000, ctypes.byref(sequence))
        return {"ok": not failed, "sequence": sequence.value}

    def run(self, command):
        name = next(iter(command))
        if name in ("start_load", "stop_load", "fork", "wait"):
            return getattr(self, name)(command[name])
        return self.library.run(self.store, command)


def main():
    library = Library(sys.argv[1])
    store, reply = library.open(sys.argv[2], json.loads(sys.argv[3]) or None)
    print(json.dumps(reply), flush=True)
    program = Program(library, store)
    for line in sys.stdin:
        print(json.dumps(program.run(json.loads(line))), flush=True)


main()
