#!/usr/bin/env python3
"""A directory is moved, deleted or emptied under a running process, and another process takes its path."""

import errno
import os
import pathlib
import shutil

from docs_share import INCREMENT, Program
from support import Cluster, check, main


def move(path):
    os.rename(path, path + ".bak")


def delete(path):
    """The running process may create and delete files meanwhile."""
    while os.path.exists(path):
        try:
            shutil.rmtree(path)
        except OSError as error:
            if error.errno not in (errno.ENOTEMPTY, errno.ENOENT):
                raise


def empty(path):
    for entry in pathlib.Path(path).iterdir():
        delete(entry) if entry.is_dir() else entry.unlink()


def contents(*paths):
    return {file: file.is_file() and file.read_bytes() for path in paths for file in pathlib.Path(path).rglob("*")}


def close(program):
    program.stdin.close()
    program.wait(20)


def a_store_stays_in_its_directory(tools, directory):
    for remove in move, delete, empty:
        path = os.path.join(directory, remove.__name__)
        with Program(tools, path) as old:
            old.must(INCREMENT)
            remove(path)
            with Program(tools, path) as new:
                new.must(INCREMENT)
                new.stop()
                before = contents(path)
                reply = old.ask(INCREMENT)
                check(reply["ok"] if remove is move else not reply["ok"] and "was deleted" in str(reply), str(reply))
                close(old)
                check(contents(path) == before, "the old process changed the new store after " + remove.__name__)
    with Program(tools, os.path.join(directory, "move.bak")) as moved:
        check(moved.tickets() == 2, "the moved store lost a write")


def a_node_stays_in_its_directories(tools, directory):
    for number, (remove_data, remove_log) in enumerate([(move, None), (delete, None), (move, move), (empty, move)]):
        home = os.path.join(directory, str(number))
        os.mkdir(home)
        wal = os.path.join(home, "wal")
        flags = ["--wal-dir", wal] if remove_log else []
        with Cluster([tools.lockstep, "serve"], 1, home, extra=flags) as first, \
                Cluster([tools.lockstep, "serve"], 1, home, extra=flags) as second:
            old, new = first.nodes[0], second.nodes[0]
            old.start()
            tools.await_leader([old])
            remove_data(old.data_dir)
            if remove_log:
                remove_log(wal)
            new.start()
            tools.await_leader([new])
            new.terminate()
            before = contents(new.data_dir, wal)
            # Enough for the log to prepare its next segment.
            acknowledged = all(tools.put(old, "k", str(turn) * 100000, "2s").returncode == 0 for turn in range(8))
            check(acknowledged == (remove_data is move), "acknowledged: %s after %s" % (acknowledged, remove_data.__name__))
            old.terminate()
            check(contents(new.data_dir, wal) == before, "the old node changed the new one's files")
            if not acknowledged:
                check("was deleted" in old.log(), "the log does not name the cause")
                continue
            for path in [old.data_dir] + flags[1:]:
                shutil.rmtree(path)
                os.rename(path + ".bak", path)
            old.start()
            tools.await_leader([old])
            check(tools.get(old, "k") == "7" * 100000, "the moved node lost a write")


if __name__ == "__main__":
    main([a_store_stays_in_its_directory, a_node_stays_in_its_directories])
