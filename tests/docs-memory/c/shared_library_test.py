#!/usr/bin/env python3
"""shared_library_test.py LIBRARY: liblockstep-docs.so as an interpreter uses it.

What it shows and what it needs; programs that are killed, that end without closing, and that fork.
"""

import ctypes
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

FUNCTIONS = {"lockstep_docs_" + name for name in ("version", "open", "run", "open_json", "run_json", "wait", "close", "free")}
# Beside the archives that are inside.
NEEDED = (r"(libc|libm|libstdc\+\+|libgcc_s|ld-linux-x86-64|librocksdb|libre2|libboost_(json|container)|libcapnp-[\d.]+|"
          r"libkj-[\d.]+|libnghttp2|libz|libzstd|libabsl_\w+)\.so")


class Library:
    def __init__(self, path):
        self.c = ctypes.CDLL(path)
        self.c.lockstep_docs_free.argtypes = [ctypes.c_void_p]
        self.c.lockstep_docs_run_json.argtypes = [ctypes.c_uint64, ctypes.c_char_p, ctypes.POINTER(ctypes.c_void_p)]
        self.c.lockstep_docs_wait.argtypes = [ctypes.c_uint64, ctypes.c_uint64, ctypes.c_uint32, ctypes.c_void_p]
        self.c.lockstep_docs_close.argtypes = [ctypes.c_uint64, ctypes.c_void_p, ctypes.c_void_p]

    def take(self, reply):
        text = ctypes.string_at(reply.value).decode()
        self.c.lockstep_docs_free(reply)
        return json.loads(text)

    def open(self, directory, options=None):
        store, reply = ctypes.c_uint64(), ctypes.c_void_p()
        self.c.lockstep_docs_open_json(directory.encode(), options and json.dumps(options).encode(),
                                       ctypes.byref(store), ctypes.byref(reply))
        return store.value, self.take(reply)

    def run(self, store, command):
        reply = ctypes.c_void_p()
        code = self.c.lockstep_docs_run_json(store, json.dumps(command).encode(), ctypes.byref(reply))
        answer = self.take(reply)
        check((code == 0) == (answer["ok"] == 1), answer)
        return answer


def check(condition, message):
    if not condition:
        sys.exit("failed: %s" % (message,))


def insert(library, store, n):
    answer = library.run(store, {"insert": "c", "documents": [{"_id": n, "text": "x" * 100}]})
    check(answer["ok"] == 1, answer)


def check_symbols(path):
    shown = subprocess.run(["nm", "--dynamic", "--defined-only", path], capture_output=True, text=True, check=True).stdout
    names = {line.split()[2] for line in shown.splitlines() if line.split()[1] != "A"}
    check(names == {name + "@@LOCKSTEP_DOCS_1" for name in FUNCTIONS}, "it shows %s" % sorted(names))
    dynamic = subprocess.run(["readelf", "--dynamic", "--wide", path], capture_output=True, text=True, check=True).stdout
    needed = re.findall(r"\(NEEDED\).*\[(.*)\]", dynamic)
    check(needed and all(re.match(NEEDED, name) for name in needed), "it needs %s" % needed)


def check_use(library, directory):
    store, answer = library.open(directory)
    check(store != 0 and answer["ok"] == 1, answer)
    threads = [threading.Thread(target=lambda base=base: [insert(library, store, base + n) for n in range(20)])
               for base in (0, 100, 200, 300)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    check(library.run(store, {"count": "c"})["n"] == 80, "threads wrote less")
    second, _ = library.open(directory)
    check(library.run(second, {"count": "c"})["n"] == 80, "a second handle sees other documents")
    check(library.c.lockstep_docs_close(store, None, None) == 0, "it did not close")
    check(library.run(store, {"count": "c"})["code"] == "E_CLOSED", "it was used after its end")
    insert(library, second, 1000)
    check(library.c.lockstep_docs_close(second, None, None) == 0, "the second handle did not close")


def in_process(path, directory, way):
    return subprocess.Popen([sys.executable, os.path.abspath(__file__), path, directory, way], stdout=subprocess.PIPE, text=True)


def write_until_killed(library, directory):
    store, _ = library.open(directory)
    for n in range(1_000_000):
        insert(library, store, n)
        print(n, flush=True)


def end_without_closing(library, directory):
    store, _ = library.open(directory)
    for n in range(50):
        insert(library, store, n)
    # OpenSSL starts after the first store, and must still work when this one closes.
    insert(library, library.open(directory + "-encrypted", {"passphrase": "a long passphrase"})[0], 1)
    threading.Thread(target=lambda: library.c.lockstep_docs_wait(store, 1_000_000, 600_000, None), daemon=True).start()
    time.sleep(0.1)


def fork_meanwhile(library, directory):
    store, _ = library.open(directory)
    insert(library, store, 1)
    child = os.fork()
    if child == 0:
        print("said by the child")
        check(library.run(store, {"count": "c"})["code"] == "E_CLOSED", "a forked process used its parent's store")
        check(count_in(library, directory) == 1, "a forked process cannot open its parent's store")
        insert(library, library.open(directory + "-2")[0], 1)
        return
    check(os.waitpid(child, 0)[1] == 0, "the forked process did not end well")
    insert(library, store, 2)


def count_in(library, directory):
    store, answer = library.open(directory)
    check(answer["ok"] == 1, answer)
    count = library.run(store, {"count": "c"})["n"]
    library.c.lockstep_docs_close(store, None, None)
    return count


def main():
    library = Library(sys.argv[1])
    if len(sys.argv) > 3:
        {"write": write_until_killed, "end": end_without_closing, "fork": fork_meanwhile}[sys.argv[3]](library, sys.argv[2])
        return
    check_symbols(sys.argv[1])
    check(library.c.lockstep_docs_version() == 1, "another version")
    with tempfile.TemporaryDirectory() as directory:
        check_use(library, directory + "/used")
        ended = in_process(sys.argv[1], directory + "/ended", "end")
        check(ended.wait(60) == 0, "a program that does not close ends with %s" % ended.returncode)
        check(count_in(library, directory + "/ended") == 50, "a program that did not close lost documents")
        forked = in_process(sys.argv[1], directory + "/forked", "fork")
        said, _ = forked.communicate(timeout=60)
        check(forked.returncode == 0 and said == "said by the child\n", "a program that forks: %s" % said)
        check(count_in(library, directory + "/forked") == 2, "a program that forked lost documents")
        for written in (1, 30, 100):
            killed = in_process(sys.argv[1], directory + "/killed%d" % written, "write")
            acknowledged = [int(killed.stdout.readline()) for _ in range(written)]
            killed.send_signal(signal.SIGKILL)
            acknowledged += [int(line) for line in killed.stdout.read().splitlines()]
            killed.wait()
            count = count_in(library, directory + "/killed%d" % written)
            check(count in (len(acknowledged), len(acknowledged) + 1), "%d of %d are there" % (count, len(acknowledged)))


if __name__ == "__main__":
    main()
