"""What real programs do with the installed Python package: they fork, get interrupted, and store the types of other libraries."""

import enum
import fcntl
import http.client
import importlib.util
import os
import re
import signal
import socket
import subprocess
import sys
import textwrap
import unittest
import uuid
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path

from lockstep_docs import _native
from python_test import StoreCase

# The guests would outwait every timeout of these tests.
PRELUDE = """
import asyncio, multiprocessing, os, signal, sys, threading
from lockstep_docs import LockstepError, Store
from lockstep_docs.aio import AsyncStore
signal.signal(signal.SIGINT, signal.default_int_handler)
path, patient = sys.argv[1], {"busy_timeout_ms": 3_600_000}
def in_children(work, count=1):
    children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(count)]
    for child in children:
        child.start()
    for child in children:
        child.join()
        assert child.exitcode == 0
"""


def needs(module):
    return unittest.skipUnless(importlib.util.find_spec(module), f"needs python3-{module}")


class ProgramCase(StoreCase):
    def setUp(self):
        super().setUp()
        self.store.close()

    def spawn(self, *arguments, **options):
        child = subprocess.Popen([sys.executable, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                 text=True, start_new_session=True, **options)
        self.addCleanup(child.__exit__, None, None, None)
        self.addCleanup(lambda: child.returncode is None and os.killpg(child.pid, signal.SIGKILL))
        return child

    def start(self, program):
        return self.spawn("-uc", PRELUDE + textwrap.dedent(program), self.directory)

    def prints(self, expected, program):
        child = self.start(program)
        out, errors = child.communicate(timeout=120)
        self.assertEqual((out.split(), child.returncode), (expected.split(), 0), errors)


class Forks(ProgramCase):
    def test_children_open_flush_and_compact_after_the_parent_has_closed(self):
        self.prints("12", """
            def work():
                for _ in range(6):
                    with Store(path) as store:
                        store.items.insert_one({})
            Store(path).close()
            in_children(work, 2)
            print(Store(path).items.count_documents({}))""")

    def test_children_and_grandchildren_use_inherited_objects(self):
        self.prints("6", """
            items = Store(path + "-sealed", passphrase="secret").items
            awaited = AsyncStore(path).items
            asyncio.run(awaited.insert_one({}))
            def work():
                items.insert_one({})
                in_children(lambda: items.insert_one({}))
                items.insert_one({"n": asyncio.run(awaited.count_documents({}))})
            in_children(work, 2)
            print(items.count_documents({}))""")

    def test_a_daemon_takes_over_from_its_parent(self):
        self.prints("2 2 2", """
            store = Store(path)
            store.items.insert_one({})
            ended, alive = os.pipe()
            if os.fork() == 0:
                os.close(alive)
                os.read(ended, 1)
                os.closerange(3, 1000)
                store.items.insert_one({})
                for _ in range(3):
                    store.close()
                    store = Store(path)
                    print(store.items.count_documents({}))""")

    def test_an_inherited_cursor_does_not_touch_the_childs_own(self):
        self.prints("E_CURSOR 4 new 4", """
            items = Store(path).items
            items.insert_many({"_id": n} for n in range(5))
            old = items.find().batch_size(1)
            next(old)
            changes = items.watch()
            def work():
                own = items.find().batch_size(1)
                next(own)
                try:
                    next(old)
                except LockstepError as error:
                    print(error.code)
                old.close()
                items.insert_one({"_id": "new"})
                print(len(list(own)), next(changes)["id"])
            in_children(work)
            print(len(list(old)))""")

    def test_forks_beside_a_thread_that_opens_and_closes(self):
        self.prints("10", """
            def write(name):
                with Store(name) as store:
                    store.items.insert_one({})
            done = threading.Event()
            def churn():
                while not done.is_set():
                    write(path + "-other")
            write(path + "-other")
            thread = threading.Thread(target=churn, daemon=True)
            thread.start()
            for _ in range(10):
                in_children(lambda: write(path))
            done.set()
            thread.join()
            print(Store(path).items.count_documents({}))""")

    @needs("gunicorn")
    def test_gunicorn_with_preload(self):
        home = Path(self.directory).parent
        (home / "app.py").write_text(textwrap.dedent(f"""
            import os, lockstep_docs
            items = lockstep_docs.Store({self.directory!a}).items
            items.create_index("worker")
            def application(environment, respond):
                items.insert_one(dict(worker=os.getpid()))
                respond("200 OK", [])
                return [b"%d" % items.count_documents(dict())]"""))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            server = self.spawn("-m", "gunicorn", "--preload", "--workers=3", "--max-requests=2", f"--bind=fd://{listener.fileno()}",
                                "--graceful-timeout=2", "app", cwd=home, pass_fds=[listener.fileno()],
                                env={**os.environ, "HOME": str(home), "XDG_RUNTIME_DIR": str(home)})
            for count in range(1, 8):
                client = http.client.HTTPConnection(*listener.getsockname(), timeout=120)
                client.request("GET", "/")
                self.assertEqual(client.getresponse().read(), b"%d" % count)
        server.terminate()
        errors = server.communicate(timeout=120)[1]
        self.assertEqual(server.returncode, 0, errors)
        self.open()
        self.assertGreater(len(self.items.distinct("worker")), 3)


class StoppedHost(ProgramCase):
    def guests(self, *programs):
        """Each runs its program when the host is stopped. An alarm stands for Ctrl-C, so that it comes during the call."""
        self.host = self.start("store = Store(path)\nstore.items.insert_many([{}, {}, {}])\nprint()\ninput()")
        self.host.stdout.readline()
        guests = [self.start("store, awaited = Store(path, **patient), AsyncStore(path, **patient)\nchanges = store.watch()\nprint()\n"
                             "input()\nsignal.signal(signal.SIGALRM, lambda *_: os.kill(os.getpid(), signal.SIGINT))\n"
                             f"try:\n signal.setitimer(signal.ITIMER_REAL, 0.2)\n {program}\n"
                             "except KeyboardInterrupt:\n print('interrupted')\nexec(sys.stdin.read())") for program in programs]
        for guest in guests:
            guest.stdout.readline()
        self.host.send_signal(signal.SIGSTOP)
        os.waitpid(self.host.pid, os.WUNTRACED)
        for guest in guests:
            print(file=guest.stdin, flush=True)
        return guests

    def test_ctrl_c_ends_every_call_and_the_program(self):
        calls = ["store.items.get(1)", "store.items.insert_one({})", "store.memory().recall('tea')", "next(changes)"]
        for guest in self.guests(*(f"with store: {call}" for call in calls), "Store(path, **patient)", "asyncio.run(awaited.items.get(1))"):
            out, errors = guest.communicate(timeout=120)
            self.assertEqual((out, guest.returncode), ("interrupted\n", 0), errors)

    def test_close_ends_the_wait_for_a_silent_successor(self):
        guest, = self.guests("signal.pause()")
        guest.stdout.readline()
        self.host.kill()
        with open(self.directory + "/share/lock") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            errors = guest.communicate("signal.setitimer(signal.ITIMER_REAL, 0.2)\nwith store: store.items.get(1)", timeout=120)[1]
        self.assertTrue(errors.endswith("KeyboardInterrupt\n"), errors)

    def test_the_store_works_when_the_host_continues(self):
        guest, = self.guests("store.items.find_one({'a': 1})")
        self.assertEqual(guest.stdout.readline(), "interrupted\n")
        self.host.send_signal(signal.SIGCONT)
        self.assertEqual(guest.communicate("print(store.items.count_documents({}))", timeout=120), ("3\n", ""))


class ForeignTypes(StoreCase):
    def test_subclasses_of_str_stay_text(self):
        self.assertEqual(self.stored(enum.Enum("Drink", {"TEA": "tea"}, type=str).TEA), "tea")

    @needs("bson")
    def test_pymongo(self):
        import bson
        values = [bson.Int64(1), bson.Decimal128("1.10"), bson.Timestamp(1, 2), bson.MinKey(), bson.MaxKey(), bson.Regex("^a", "im"),
                  bson.Code("f()"), bson.Code("f(a)", {"a": 1}), bson.DBRef("people", 7), bson.Binary(b"old", 2), bson.SON(b=1, a=2)]
        values += [bson.DatetimeMS(2**60)] if hasattr(bson, "DatetimeMS") else []
        for value in values:
            self.assertEqual(_native.encode({"v": value}), bson.encode({"v": value}))
        for value in values[1:]:
            self.assertEqual(_native.encode({"v": self.stored(value)}), bson.encode({"v": value}))
        id = bson.ObjectId()
        self.assertIn(self.items.insert_one({"_id": id, "name": "Ann"}).inserted_id, {id})
        self.assertEqual(self.items.find_one({"name": bson.Regex.from_native(re.compile("^a", re.I))})["_id"], id)

    @needs("numpy")
    def test_numpy(self):
        import numpy as np
        moment = datetime(1970, 1, 1, tzinfo=timezone.utc)
        for unit in "Y M W D h m s ms us ns ps fs as 10ns".split():
            self.assertEqual(self.stored(np.datetime64(0, unit)), moment, unit)
        for value, expected in [(np.datetime64(-1, "ns"), moment - timedelta(milliseconds=1)),
                                (np.array([["1970-01-02", "NaT"]], "M8[ns]"), [[moment + timedelta(1), None]]),
                                (np.ma.array(np.zeros(2, "M8[ns]"), mask=[0, 1]), [moment, None]),
                                (np.zeros(1, [("at", "M8[ns]"), ("n", "i4")]), [[moment, 0]]), (np.array(b"\x08\x01"), b"\x08\x01"),
                                (np.bytes_(b"ab"), b"ab"), (np.str_("a"), "a"), (np.bool_(1), True), (np.float32(0.5), 0.5)]:
            self.assertEqual(repr(self.stored(value)), repr(expected))
        for value in [np.timedelta64(1, "ns"), np.zeros(1, "m8[ns]"), np.datetime64("12000"), np.datetime64(2**61, "s"), np.longdouble(1),
                      np.uint64(2**63), np.complex64(1)]:
            self.fails("E_BSON", self.stored, value)

    @needs("pydantic")
    def test_pydantic(self):
        import pydantic

        class Stay(pydantic.BaseModel, extra="forbid"):
            day: date
            length: timedelta
            price: Decimal

        class Guest(pydantic.BaseModel):
            id: uuid.UUID | None = pydantic.Field(None, alias="_id")
            stays: dict[int, Stay]
            tags: set[str]
            site: pydantic.AnyUrl
            password: pydantic.SecretStr | None = None

        stay = Stay(day=date(2026, 3, 1), length=timedelta(2), price=Decimal("9.50"))
        guest = Guest(stays={7: stay}, tags={"tea"}, site="https://example.invalid/ann")
        guests, stays = self.store.get_collection("guests", Guest), self.store.get_collection("stays", Stay)
        guest.id = guests.insert_one(guest).inserted_id
        self.assertEqual(guests.find_one({"stays.7.price": {"$gt": 9}}), guest)
        stays.insert_many([stay])
        self.assertEqual(stays.find_one({"day": "2026-03-01"}), stay)
        guest.password = pydantic.SecretStr("secret")
        self.assertIn("SecretStr", str(self.fails("E_BSON", self.stored, guest)))


if __name__ == "__main__":
    unittest.main()
