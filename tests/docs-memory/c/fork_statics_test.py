#!/usr/bin/env python3
"""fork_statics_test.py LIBRARY PROBE: once a store is open, no fork interrupts the initialization of a static.

PROBE is the library of tests/faults/fork_in_statics.cc.
"""

import ctypes
import http.server
import os
import subprocess
import sys
import tempfile
import threading

from shared_library_test import Library, check

HARMLESS_STATICS = (
    "http::detail::get_field_table()", "http::make_error_code(",  # initialized when the library is loaded
    "OpenStores::Instance()", "::Registry()", "::TheForkGate()",  # by the first open
    "::PinDirectory(",  # under a ForkGuard
    "InlineReads::OfThisThread()",  # thread-local
)
COMMANDS = [
    {"insert": "c", "documents": [{"_id": n, "n": {"$numberDecimal": "%d.1" % n}, "text": "green teas", "v": [n, 1]} for n in range(50)]},
    {"createIndexes": "c", "indexes": [{"key": {"n": 1}}, {"key": {"text": "text"}}, {"key": {"v": "vector"}}]},
    {"find": "c", "filter": {"n": {"$gt": 7.1}, "text": {"$regex": "^(?P<colour>g).*s$", "$options": "i"}}},
    {"find": "c", "filter": {"$text": {"$search": "tea"}}},
    {"find": "c", "near": {"v": [5, 1]}, "limit": 3},
    {"aggregate": "c", "pipeline": [{"$group": {"_id": "$text", "sum": {"$sum": "$_id"}}}]},
    {"aggregate": "c", "pipeline": [{"$set": {"day": {"$dateFromString": {"dateString": "06.05.2024", "format": "%d.%m.%Y"}}}}]},
    {"remember": "memories", "text": "Ann drank tea"},
    {"recall": "memories", "query": "What did Ann drink yesterday?"},
    {"purge": "c", "id": 1},  # flushes and compacts
    {"get": "c", "id": 2},
    {"status": 1, "metrics": True},
]


class RefusingHub(http.server.BaseHTTPRequestHandler):
    def refuse(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.was_asked = True
        self.send_error(403)

    do_GET = do_POST = refuse


def check_own_statics(path):
    """This also finds statics that COMMANDS do not reach."""
    symbols = subprocess.run(["nm", "--demangle", path], capture_output=True, text=True, check=True).stdout
    guards = [line for line in symbols.splitlines() if "guard variable for" in line]
    check(guards, "the library has no symbol table")
    unknown = [guard for guard in guards if not any(name in guard for name in HARMLESS_STATICS)]
    check(not unknown, "a fork may interrupt these statics; use base::ComputedOnce:\n" + "\n".join(unknown))


def use_under_probe(library, directory):
    store, answer = library.open(directory)
    check(answer["ok"] == 1, answer)
    ctypes.CDLL(None).StartForkingInStatics()
    print("open", flush=True)
    sys.stdin.read()
    for command in COMMANDS:
        answer = library.run(store, command)
        check(answer["ok"] == 1, answer)
    check(answer["host"], "the process is still a guest")
    hub = http.server.HTTPServer(("127.0.0.1", 0), RefusingHub)
    hub.was_asked = False
    threading.Thread(target=hub.serve_forever, daemon=True).start()
    answer = library.run(store, {"sync": "http://127.0.0.1:%d" % hub.server_port, "token": "t", "tenant": "t"})
    check(hub.was_asked, answer)
    check(library.c.lockstep_docs_close(store, None, None) == 0, "the store did not close")
    _, answer = library.open(directory + "-encrypted", {"passphrase": "a long passphrase"})
    check(answer["ok"] == 1, answer)


def check_program(library, starts_as_guest):
    with tempfile.TemporaryDirectory() as parent:
        directory = os.path.join(parent, "store")
        host = library.open(directory)[0] if starts_as_guest else None
        with subprocess.Popen([sys.executable, "-B", *sys.argv, directory], env={**os.environ, "LD_PRELOAD": sys.argv[2]},
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
            program.stdout.readline()
            if starts_as_guest:
                check(library.c.lockstep_docs_close(host, None, None) == 0, "the host did not close")
        check(program.returncode == 0, "the %s exited with %d" % ("guest" if starts_as_guest else "host", program.returncode))


def main():
    library = Library(sys.argv[1])
    if len(sys.argv) > 3:
        use_under_probe(library, sys.argv[3])
        return
    check_program(library, starts_as_guest=False)
    check_program(library, starts_as_guest=True)
    check_own_statics(sys.argv[1])


if __name__ == "__main__":
    main()
