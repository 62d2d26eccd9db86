"""Tests of the installed Python package. installed.py runs them."""

import array
import asyncio
import contextlib
import enum
import pickle
import re
import resource
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import unittest
import uuid
import zoneinfo
from collections import OrderedDict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone, tzinfo
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from unittest import mock
from zoneinfo import ZoneInfo

import lockstep_docs as docs
from lockstep_docs import _native
from lockstep_docs.aio import AsyncCollection, AsyncMemory, AsyncStore
from toy_model import write_model

try:
    import bson
except ImportError:
    bson = None

DECIMALS = ["0", "-0.00", "1.10", "9" * 34, "1E-6176", "9E+6111", "Infinity", "-Infinity", "NaN"]
VALUES = [None, True, False, 0, -2**31, 2**31, 2**63 - 1, -2**63, 1.5, float("inf"), "", "a\0ß😀", b"", b"\0\xff", [], [[1], {"": {}}],
          uuid.UUID(int=7), datetime(1, 1, 1, tzinfo=timezone.utc), datetime(1969, 12, 31, 23, 59, 59, 999000, timezone.utc)]


class RefusingHub(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_error(401)

    do_GET = do_POST


class Color(enum.Enum):
    RED = "red"


@dataclass
class Pet:
    color: Color
    place: tuple[int, int]


@dataclass
class Owner:
    pets: list[Pet]
    by_name: dict[str, Pet]
    best: Pet | None = None
    _id: uuid.UUID | None = None


class StoreCase(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name + "/störe"
        self.open()

    def open(self):
        self.store = docs.Store(self.directory)
        self.addCleanup(self.store.close)
        self.items = self.store.items

    def fails(self, code, call, *args, **kwargs):
        with self.assertRaises(docs.LockstepError) as caught:
            call(*args, **kwargs)
        self.assertEqual(caught.exception.code, code, caught.exception)
        return caught.exception

    def stored(self, value):
        return self.items.get(self.items.insert_one({"v": value}, durability="async").inserted_id)["v"]


class Types(StoreCase):
    def test_values_come_back_unchanged(self):
        own = [docs.ObjectId(), docs.Regex("^a", "i"), docs.Binary(b"x", 128), docs.Vector([1, 0.5]), docs.RawValue(17, bytes(8)),
               docs.RawValue(255, b""), docs.RawValue(9, b"\x7f" * 8)]
        for value in [*VALUES, *map(Decimal, DECIMALS), *own]:
            self.assertEqual(repr(self.stored(value)), repr(value))

    def test_values_are_converted(self):
        ordered = OrderedDict(a=1, b=2)
        ordered.move_to_end("a")
        noon = datetime(2026, 1, 1, 12, tzinfo=timezone.utc)
        for value, expected in [((1, 2), [1, 2]), (Color.RED, "red"), (signal.SIGINT, 2), (bytearray(b"x"), b"x"),
                                (array.array("d", [1.5]), [1.5]), (re.compile("a", re.I | re.S), docs.Regex("a", "is")),
                                (noon.replace(tzinfo=None), noon), (noon.astimezone(timezone(timedelta(hours=2))), noon),
                                (ordered, {"b": 2, "a": 1})]:
            self.assertEqual(repr(self.stored(value)), repr(expected))

    @unittest.skipUnless(bson, "needs python3-bson")
    def test_the_bytes_are_those_of_pymongo(self):
        pairs = [(value, value) for value in [*VALUES, bson.ObjectId(), bson.Binary(b"x", 128)]]
        pairs += [(Decimal(text), bson.Decimal128(text)) for text in [*DECIMALS, "1E+6144"]]
        for ours, theirs in pairs:
            self.assertEqual(_native.encode({"v": ours}), bson.encode({"v": theirs}, False, bson.CodecOptions(uuid_representation=4)))

    def test_dataclasses(self):
        owners, pet = self.store.get_collection("owners", Owner), Pet(Color.RED, (1, 2))
        id = owners.insert_one(Owner([pet], {"rex": pet}, pet)).inserted_id
        self.assertEqual(owners.find_one({"pets.color": Color.RED}), Owner([pet], {"rex": pet}, pet, id))
        owners.insert_one({"_id": 1})
        self.assertRaisesRegex(TypeError, "_id 1 does not fit Owner", owners.get, 1)

    def test_bad_values_are_refused_with_their_path(self):
        for value in [{1}, object(), Owner, date.today(), 2**63, "\ud800", Decimal("1" * 35), {1: 2}, {"a\0": 1}, docs.Regex("\0")]:
            self.assertEqual(self.fails("E_BSON", self.items.insert_many, [{}, {"a": [0, value]}]).field, "a.1")
        self.fails("E_BSON", self.stored, docs.RawValue(2, b"\xff\xff\xff\x7f"))
        cycle = {}
        cycle["self"] = cycle
        self.fails("E_DOC_TOO_DEEP", self.stored, cycle)
        for mebibytes in (17, 50, 100):
            self.fails("E_DOC_TOO_LARGE", self.stored, "x" * (mebibytes << 20))
        self.assertEqual(self.items.count_documents(), 0)


class Collections(StoreCase):
    def test_writes(self):
        document = {"n": 1}
        self.assertEqual(self.items.insert_one(document).inserted_id, document["_id"])
        result = self.items.update_one({"_id": 0}, {"$set": {"n": 2}}, upsert=True)
        self.assertEqual((result.matched_count, result.upserted_id), (0, 0))
        self.assertEqual(self.items.update_many({}, {"$inc": {"n": 1}}).modified_count, 2)
        self.assertEqual(self.items.find_one_and_update({}, {"$inc": {"n": 1}}, sort=[("n", -1)], return_document=True), {"_id": 0, "n": 4})
        self.assertEqual(self.items.find_one_and_replace({"_id": 0}, {"n": 5}, {"_id": 0}), {"n": 4})
        self.assertEqual(self.items.distinct("n"), [2, 5])
        self.assertEqual(self.items.find_one_and_delete({"n": 5})["_id"], 0)
        self.assertIsNone(self.items.find_one(0))
        self.assertEqual(self.items.delete_many({}).deleted_count, 1)

    def test_mistakes_change_nothing(self):
        self.items.insert_one({"_id": 1, "n": 1})
        self.assertRaises(ValueError, self.items.update_one, {}, {"n": 2})
        self.assertRaises(ValueError, self.items.replace_one, {}, {"$set": {"n": 2}})
        self.assertRaises(ValueError, self.items.insert_one, {}, expires_at=datetime.now())
        self.assertRaises(TypeError, self.items.insert_one, "text")
        self.assertRaises(TypeError, self.items.delete_many, {}, limit=1)
        self.fails("E_COMMAND", self.items.delete_many, None)
        self.fails("E_COMMAND", self.items.find_one_and_delete, None)
        error = self.fails("E_COMMAND", self.items.delete_one, {}, expected_rev="x")
        self.assertEqual(str(pickle.loads(pickle.dumps(error))), str(error))
        self.assertEqual(list(self.items.find()), [{"_id": 1, "n": 1}])

    def test_many_documents_and_cursors(self):
        error = self.fails("E_DUPLICATE_ID", self.items.insert_many, ({"_id": n} for n in [0, *range(9999), 5]), ordered=False)
        self.assertEqual(([one["index"] for one in error.details["writeErrors"]], error.details["nInserted"]), ([1, 10000], 9999))
        self.fails("E_DUPLICATE_ID", self.items.insert_many, [{"_id": -1}, {"_id": 0}], atomic=True)
        self.assertEqual([item["_id"] for item in self.items.find().sort("_id").skip(1)], list(range(1, 9999)))
        cursor = self.items.find()
        next(cursor)
        self.assertEqual(self.store.status()["cursors"], 1)
        del cursor
        self.assertEqual(self.store.status()["cursors"], 0)

    def test_indexes_and_policies(self):
        names = [self.items.create_index(["a", ("b", -1)], unique=True), self.items.create_index({"t": "text"}, default_language="english")]
        self.assertEqual([index["name"] for index in self.items.list_indexes()], names)
        self.assertIn(names[0], str(self.items.find({"a": 1}).explain()))
        self.items.set_policy(schema={"required": ["a"]}, schema_warns=True)
        self.assertWarns(docs.LockstepWarning, self.items.insert_one, {})
        self.assertRaises(docs.DuplicateKeyError, self.items.insert_one, {})
        self.items.drop_indexes()
        self.assertEqual((self.items.list_indexes(), self.store.list_collection_names()), ([], ["items"]))

    def test_versions_and_expiry(self):
        first = self.items.insert_one({"_id": 1, "n": 1}, expires_at=timedelta(days=1)).rev
        self.assertGreater(self.items.get_versioned(1).expires_at, datetime.now(timezone.utc))
        self.store.create_snapshot("before")
        second = self.items.replace_one({"_id": 1}, {"n": 2}, expect_rev=first).rev
        self.assertRaises(docs.ConflictError, self.items.delete_one, {"_id": 1}, expect_rev=first)
        self.assertEqual(self.items.diff(1, first, second), {"$set": {"n": 2}})
        self.assertEqual(self.items.find_one(1, snapshot="before")["n"], 1)
        self.items.restore(1, first)
        self.assertEqual([version["document"]["n"] for version in self.items.history(1)], [1, 2, 1])
        self.assertEqual(self.items.purge(1).deleted_count, 1)
        self.items.insert_one({"_id": 2}, expires_at=timedelta(days=-1))
        self.assertIsNone(self.items.get(2))

    def test_vectors(self):
        self.items.insert_many([{"_id": 1, "v": docs.Vector([1, 0])}, {"_id": 2, "v": [0, 1]}])
        self.assertEqual(self.items.create_index({"v": "vector"}), self.items.list_indexes()[0]["name"])
        self.assertEqual(self.items.find_one(near={"v": [0.1, 1]})["_id"], 2)
        self.fails("E_QUERY", self.items.find_one, near={"v": [1, 0, 0]})

    def test_a_change_stream_resumes(self):
        changes = self.store.watch()
        self.assertIsNone(changes.try_next())
        self.items.insert_many([{"_id": 1}, {"_id": 2}])
        self.store.command({"killCursors": "", "cursors": [changes._id]})
        self.assertEqual(changes.try_next()["id"], 1)
        self.assertEqual(next(self.items.watch(resume_after=changes.resume_token))["id"], 2)

    def test_transactions(self):
        def count(transaction):
            transaction.replace_one("items", {"_id": 1}, {"n": (transaction.get("items", 1) or {"n": 0})["n"] + 1}, upsert=True)
            transaction.insert_one("log", {})

        with ThreadPoolExecutor(4) as threads:
            list(threads.map(self.store.with_transaction, [count] * 20))
        with self.assertRaises(docs.ConflictError), self.store.transaction() as transaction:
            count(transaction)
            self.items.update_one({}, {"$set": {"other": 1}})
        with self.assertRaisesRegex(RuntimeError, "own writes"), self.store.transaction() as transaction:
            count(transaction)
            count(transaction)
        self.assertEqual(self.store.with_transaction(lambda transaction: transaction.get("items", 1))["n"], 20)
        self.assertEqual(self.store.log.count_documents(), 20)

    def test_a_missing_scope_warns_or_is_refused(self):
        self.store.memory(user="ann").remember("Ann drinks tea")
        with self.assertWarnsRegex(docs.LockstepWarning, "every user") as caught:
            self.assertEqual(len(self.store.memory(user=None).recall("tea")), 1)
        self.assertEqual(caught.filename, __file__)
        with docs.Store(self.directory, require_scope=True) as strict:
            for scope in {}, {"user": None}, {"user": None, "agent": "a"}:
                self.assertRaisesRegex(ValueError, "requires a scope", strict.memory, **scope)
            self.assertEqual(len(strict.memory(user="ann").recall("tea")), 1)

    def test_memory(self):
        memory = self.store.memory(user="ann")
        tea, chess = memory.remember("likes tea", vector=docs.Vector([1, 0]))["id"], memory.remember("plays chess")["id"]
        memory.link(tea, chess)
        self.assertEqual(memory.recall(vector=[1, 0.1])[0]["id"], tea)
        self.fails("E_QUERY", memory.recall, vector=[1, 0, 0])
        self.assertEqual(self.store.memory(user="bob").recall("tea"), [])
        self.assertRaises(TypeError, memory.recall, "tea", user="bob")
        self.assertWarns(docs.LockstepWarning, memory.revise, tea, text="likes coffee")
        self.assertEqual((memory.search("coffee")[0]["id"], len(memory.history(tea)), memory.tidy()["examined"]), (tea, 2, 2))
        self.assertEqual((memory.forget(tea), memory.forget(tea), memory.summary()["count"]), (True, False, 1))

    def test_memory_as_of_a_date(self):
        memory, until = self.store.memory(), datetime(2003, 1, 1, tzinfo=timezone.utc)
        memory.remember("Ann lives in Bern", key="city")
        memory.remember("Ann lives in Oslo", key="city", at=datetime(2001, 1, 1), valid_until=until)
        self.assertEqual([(one["text"], one["validUntil"]) for one in memory.recall("Ann", as_of=datetime(2002, 1, 1))],
                         [("Ann lives in Oslo", until)])
        self.assertEqual(memory.recall("Ann", as_of=until), [])

    def test_memory_has_the_days_of_the_user(self):
        memory, zone, question = self.store.memory(), ZoneInfo("America/Chicago"), "Who called yesterday?"
        for day, name in (8, "Ann"), (9, "Bob"), (10, "Eve"):  # the clocks change on the 10th
            memory.remember(name + " called", id=name, at=datetime(2024, 3, day, 23, 30, tzinfo=zone))
        now = datetime(2024, 3, 10, 12, tzinfo=zone)
        self.assertEqual(memory.recall(question, now=now)[0]["id"], "Bob")
        now = now.astimezone(timezone.utc)
        self.assertEqual(memory.recall(question, now=now)[0]["id"], "Ann")
        self.assertEqual(self.store.memory(time_zone=zone).recall(question, now=now)[0]["id"], "Bob")
        self.assertEqual(memory.recall(question, now=datetime(2024, 3, 10, 1), time_zone=zone)[0]["id"], "Bob")
        for day in 1, 2:
            memory.remember("Tom called", id=str(day), at=datetime(2024, 6, day))
        with mock.patch.dict("os.environ", TZ=zone.key):
            self.assertEqual([memory.recall(f"Who called on {day} 2024?")[0]["id"] for day in ("9 March", "1 June")], ["Bob", "1"])

    def test_memory_tells_a_bare_day_from_an_evening_at_midnight_utc(self):
        zone = ZoneInfo("America/Chicago")
        for user, hour, given in ("bare", 0, None), ("utc", 0, timezone.utc), ("evening", 19, zone):
            memory = self.store.memory(user=user)
            for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
                memory.remember(name + " called", at=datetime(2024, 6, day, hour, tzinfo=given))
            later = datetime(2024, 7, 1, tzinfo=zone)
            for options in {"now": later}, {"as_of": later}, {"time_zone": zone}:
                self.assertEqual(memory.recall("Who called on 2 June 2024?", **options)[0]["text"], "Bob called", (user, options))

    def test_midnight_utc_is_an_instant_in_a_named_zone(self):
        memory = self.store.memory(time_zone="America/Chicago")
        for day, name in enumerate(["Ann", "Bob", "Eve"], 2):
            memory.remember(name + " called", at=datetime(2024, 6, day, tzinfo=timezone.utc))
        self.assertEqual(memory.recall("Who called on 2 June 2024?")[0]["text"], "Bob called")

    def test_memory_keeps_the_days_of_naive_times_on_any_machine(self):
        for zone, hour in ("America/Chicago", 2), ("Asia/Tokyo", 22):
            memory, named = self.store.memory(user=zone), self.store.memory("named", user=zone, time_zone=zone)
            for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
                memory.remember(name + " called", at=datetime(2024, 6, day, hour))
                named.remember(name + " called", at=datetime(2024, 6, day, hour))
                self.store.imported.insert_one({"text": name + " called", "user": zone, "at": f"2024-06-0{day}T{hour:02}:00"})
            with mock.patch.dict("os.environ", TZ=zone):
                self.assertEqual(memory.recall("Who called yesterday?", now=datetime(2024, 6, 3, 12))[0]["text"], "Bob called")
                for one in memory, named, self.store.memory("imported", user=zone):
                    self.assertEqual(one.recall("Who called on 2 June 2024?")[0]["text"], "Bob called")

    def test_memory_keeps_a_bare_day_in_the_zone_of_the_user(self):
        for zone in "America/Chicago", "-03:30", "-08", timezone(timedelta(hours=-5)), ZoneInfo("Asia/Tokyo"):
            memory = self.store.memory(user=str(zone), time_zone=zone)
            for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
                memory.remember(name + " called", at=datetime(2024, 6, day))
            self.assertEqual(memory.recall("Who called on 2 June 2024?")[0]["text"], "Bob called")
            self.assertEqual(len(memory.recall("called", as_of=datetime(2024, 6, 2))), 2)

    def test_a_day_begins_at_midnight_east_of_utc(self):
        memory, day = self.store.memory(time_zone="Pacific/Auckland"), datetime(2026, 3, 10)
        memory.remember("Ann lives in Oslo", key="city", at=datetime(2021, 3, 1))
        memory.remember("Ann lives in Bern", id="Bern", key="city", at=day)
        memory.remember("The door code is 4711", at=datetime(2026, 3, 1), valid_until=day)
        memory.remember("Had eggs", at=day.replace(hour=8))
        found = [(one["id"], one["at"]) for one in memory.recall(as_of=day)]
        self.assertEqual(found, [("Bern", datetime(2026, 3, 9, 11, tzinfo=timezone.utc))])

    def test_memory_filters_by_the_days_of_the_user(self):
        zone = "America/Los_Angeles"
        for day, name in enumerate(["Ann", "Bob", "Eve"], 10):
            self.store.memory(time_zone=zone).remember(name + " called", at=datetime(2026, 3, day, 19),
                                                       metadata={"at": datetime(2026, 1, 1)})
            self.store.memory("naive").remember(name + " called", at=datetime(2026, 3, day, 2))
            self.store.imported.insert_one({"text": name + " called", "at": f"2026-03-{day}T02:00"})
        day = {"$and": [{"at": {"$gte": datetime(2026, 3, 11)}}, {"at": {"$not": {"$gte": datetime(2026, 3, 12)}}}]}
        for collection in "memories", "naive", "imported":
            memory, unzoned = self.store.memory(collection, time_zone=zone), self.store.memory(collection)
            for found in memory.recall("called", filter=day), memory.search(filter=day), unzoned.recall(filter=day, time_zone=zone):
                self.assertEqual([one["text"] for one in found], ["Bob called"], collection)
            self.assertEqual(memory.tidy(filter={"at": {"$lt": datetime(2026, 3, 11)}})["examined"], 1)
            self.assertEqual(len(unzoned.recall(as_of=datetime(2026, 3, 11, 20), time_zone=zone)), 2)
        self.assertEqual(len(self.store.memory(time_zone=zone).search(filter={"metadata": {"at": datetime(2026, 1, 1)}})), 3)
        # Without a named zone, imported times are UTC.
        self.assertEqual(len(self.store.memory("imported").recall(as_of=datetime(2026, 3, 10, 20, tzinfo=ZoneInfo(zone)))), 2)

    def test_the_zone_of_a_date_need_not_have_a_known_name(self):
        class Unknown(tzinfo):
            key = "localtime"  # as ZoneInfo("localtime") has

            def utcoffset(self, _):
                return timedelta(hours=-8)

            def dst(self, _):
                return None

        memory, now = self.store.memory(), datetime(2024, 6, 3, 20, tzinfo=Unknown())
        for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
            memory.remember(name + " called", at=now.replace(day=day, hour=19))
        for option in "now", "as_of":
            self.assertEqual(memory.recall("Who called yesterday?", **{option: now})[0]["text"], "Bob called")
        self.assertRaises(docs.LockstepError, memory.recall, "called", now=now, time_zone="Mars/Olympus")

    def chicago_with_other_rules(self):
        """Python now finds a file of that zone with UTC-3 all year."""
        folder = Path(self.directory + "-zones", "America")
        folder.mkdir(parents=True)
        self.addCleanup(shutil.rmtree, folder.parent)
        (folder / "Chicago").write_bytes(struct.pack(">4s16x6llbb4s", b"TZif", 0, 0, 0, 0, 1, 4, -3 * 3600, 0, 0, b"-03"))
        self.addCleanup(ZoneInfo.clear_cache)
        self.addCleanup(zoneinfo.reset_tzpath)
        zoneinfo.reset_tzpath([folder.parent])
        ZoneInfo.clear_cache()
        return ZoneInfo("America/Chicago")

    def test_dates_without_a_zone_follow_the_rules_of_the_library(self):
        zone = self.chicago_with_other_rules()
        for form in date, datetime, lambda *day: str(date(*day)):
            memory = self.store.memory(user=str(form), time_zone=zone)
            for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
                memory.remember(name + " called", at=form(2024, 6, day))
            self.assertEqual(memory.summary()["oldest"], datetime(2024, 6, 1, 5, tzinfo=timezone.utc))
            for found in (memory.recall("Who called on 2 June 2024?"), memory.recall("Who called yesterday?", now=form(2024, 6, 3)),
                          memory.recall(as_of=form(2024, 6, 2)), memory.search(filter={"at": form(2024, 6, 2)})):
                self.assertEqual(found[0]["text"], "Bob called", form)

    def test_an_aware_date_keeps_its_instant_under_other_rules(self):
        zone = self.chicago_with_other_rules()
        memory, now = self.store.memory(), datetime(2024, 6, 3, 0, 30, tzinfo=zone)
        for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
            memory.remember(name + " called", at=now.replace(day=day, hour=12))
        self.assertEqual(memory.recall("Who called yesterday?", now=now)[0]["text"], "Bob called")
        named = self.store.memory("named", time_zone=zone)
        with self.assertWarnsRegex(docs.LockstepWarning, "-0300 in Python and -0500 in Lockstep"):
            named.remember("Tom called", at=now)
        self.assertEqual(named.search()[0]["at"], now)

    def test_memory_takes_days_without_a_named_zone(self):
        memory = self.store.memory()
        for day, name in enumerate(["Ann", "Bob", "Eve"], 1):
            memory.remember(name + " called", at=date(2024, 6, day))
        for bound in "2024-06-02", date(2024, 6, 2), datetime(2024, 6, 2):
            self.assertEqual([one["text"] for one in memory.search(filter={"at": {"$gte": bound}})], ["Eve called", "Bob called"])
        self.assertEqual(len(memory.search(filter={"at": {"$type": "date", "$lt": date(2024, 6, 2)}})), 1)
        with mock.patch.dict("os.environ", TZ="America/Chicago"):
            for option in "now", "as_of":
                self.assertEqual(memory.recall("Who called yesterday?", **{option: date(2024, 6, 3)})[0]["text"], "Bob called")

    def test_days_as_text_find_the_imported_text_that_spells_them(self):
        times = {"west": "2024-03-10T21:00:00-05:00", "east": "2024-03-10T06:00+09:00", "sql": "2024-03-10 08:00:00.5 UTC",
                 "next": "2024-03-11T06:00:00+09:00"}
        self.store.memories.insert_many([{"_id": id, "text": id, "at": at} for id, at in times.items()])

        def found(begin, end, **options):
            return sorted(one["id"] for one in self.store.memory().search(filter={"at": {"$gte": begin, "$lt": end}}, **options))

        self.assertEqual(found("2024-03-10", "2024-03-11"), ["east", "sql", "west"])
        self.assertEqual(found(date(2024, 3, 10), date(2024, 3, 11)), ["east", "sql", "west"])
        self.assertEqual(found(datetime(2024, 3, 10), datetime(2024, 3, 11)), ["next", "sql"])
        self.assertEqual(found("2024-03-10T08:00:00.1", "2024-03-10T23:59:59"), ["sql", "west"])
        self.assertEqual(found("2024-03-10T00:00Z", "2024-03-11T00:00Z"), ["next", "sql"])
        self.assertEqual(found("2024-03-10", "2024-03-11", time_zone="UTC"), ["next", "sql"])

    def test_fold_chooses_between_repeated_times(self):
        memory = self.store.memory(time_zone="America/Chicago")
        for fold in 0, 1:
            at = datetime(2024, 11, 3, 1, 30, fold=fold)
            memory.remember("Ann woke up", at=at)
            self.assertEqual([one["at"] for one in memory.search(filter={"at": at})],
                             [datetime(2024, 11, 3, 6 + fold, 30, tzinfo=timezone.utc)])

    def test_a_subclass_of_datetime_may_have_its_own_arithmetic(self):
        class Moment(datetime):
            def __sub__(self, other):
                return "a period"

        self.store.memory().remember("Ann swam", at=Moment(2024, 7, 1, 12, tzinfo=ZoneInfo("Asia/Tokyo")))
        self.assertEqual(self.store.memory().search()[0]["at"], datetime(2024, 7, 1, 3, tzinfo=timezone.utc))

    def test_a_zone_with_summer_time_needs_a_name(self):
        class Seasons(tzinfo):
            def utcoffset(self, moment):
                return timedelta(hours=2 if 4 <= moment.month <= 10 else 1)

            def dst(self, _):
                return None

        with self.assertRaisesRegex(ValueError, "no IANA name"):
            self.store.memory(time_zone=Seasons()).remember("Ann swam", at=datetime(2024, 7, 1, 12))

    def test_a_memory_filter_that_is_too_deep_has_an_error_code(self):
        endless = {}
        endless["$and"] = [endless]
        self.assertRaisesRegex(docs.LockstepError, "E_DOC_TOO_DEEP", self.store.memory().search, filter=endless)

    def test_imported_zeros_do_not_set_the_length_of_vectors(self):
        memory = self.store.memory()
        self.store.memories.insert_one({"_id": "a", "text": "fog", "vector": [0]})
        memory.remember("rain", id="b", vector=[1, 0])
        self.assertEqual([one["id"] for one in memory.recall(vector=[1, 0])], ["b"])
        self.assertRaisesRegex(docs.LockstepError, "have 2", memory.recall, vector=[1, 0, 0])

    def test_a_correction_follows_a_fact_without_a_zone(self):
        zone = ZoneInfo("Asia/Tokyo")
        self.store.memory().remember("The dose is 5 mg", key="dose", at=datetime.now(zone).replace(tzinfo=None) - timedelta(hours=1))
        memory = self.store.memory(time_zone=zone)
        memory.remember("The dose is 2 mg", key="dose")
        self.assertEqual([one["text"] for one in memory.recall(as_of=datetime.now(zone) + timedelta(days=2))], ["The dose is 2 mg"])

    def test_a_date_that_is_passed_back_keeps_its_day(self):
        zone = ZoneInfo("America/Los_Angeles")
        memory, day = self.store.memory(time_zone=zone), datetime(2026, 3, 10, tzinfo=zone)
        self.store.memories.insert_one({"_id": "d", "text": "Ann saw the dentst", "at": "2026-03-10"})
        memory.revise("d", text="Ann saw the dentist", at=memory.search()[0]["at"])
        self.assertEqual([one["at"] for one in memory.history("d")] + [memory.summary()["oldest"]], [day] * 3)

    def test_both_dates_of_a_fact_are_in_one_zone(self):
        self.store.memory().remember("Ann is at the office", at=datetime(2026, 3, 10, 9), valid_until=datetime(2026, 3, 10, 16))
        now = datetime.now(timezone.utc).replace(tzinfo=None)
        self.store.memory("utc").remember("Ann is out", at=now, valid_until=now + timedelta(hours=1))
        for zone in None, "America/Los_Angeles", "Asia/Tokyo":
            memory = self.store.memory(time_zone=zone)
            self.assertEqual([hour for hour in range(24) if memory.recall(as_of=datetime(2026, 3, 10, hour))], [*range(9, 16)], zone)
            out = self.store.memory("utc", time_zone=zone).search()[0]
            self.assertEqual(out["validUntil"] - out["at"], timedelta(hours=1))

    def test_more_stores_are_open_than_the_descriptors_allow(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (300, limits[1]))
        self.store.c.insert_many([{"n": n} for n in range(5)])
        cursor, stores = self.store.c.find(batch_size=1), []
        next(cursor)
        for n in range(24):
            stores.append(docs.Store(f"{self.directory}{n}", durability="async"))
            self.addCleanup(stores[n].close)
            stores[n].c.insert_one({"n": n})
        shutil.rmtree(self.directory + "0")
        shutil.move(self.directory + "1", self.directory + "0")
        self.assertRaisesRegex(docs.LockstepError, "was removed", stores[0].c.find_one)
        with ThreadPoolExecutor(3) as pool:
            self.assertEqual(list(pool.map(lambda n: stores[n // 2].c.find_one()["n"], range(2, 48))), [n // 2 for n in range(2, 48)])
        self.assertEqual(len(list(cursor)), 4)

    def test_many_stores_purge_at_once(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (1024, limits[1]))
        memories = []
        for n in range(30):
            store = docs.Store(f"{self.directory}{n}")
            self.addCleanup(store.close)
            memories.append(store.memory())
            memories[-1].remember("The door code is 4711", id="code")
        with ThreadPoolExecutor(30) as pool:
            self.assertTrue(all(list(pool.map(lambda memory: memory.forget("code", purge=True), memories))))
        for memory in memories:
            memory.remember("Ann drinks tea")

    def test_more_stores_are_in_use_at_once_than_the_descriptors_allow(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (400, limits[1]))

        def filled(n):
            store = docs.Store(f"{self.directory}{n}", durability="async")
            self.addCleanup(store.close)
            store.c.insert_one({"n": n})
            return store

        with ThreadPoolExecutor(40) as pool:
            stores = list(pool.map(filled, range(40)))
            self.assertEqual(list(pool.map(lambda store: store.c.find_one()["n"], stores * 2)), [*range(40)] * 2)

    def test_a_call_does_not_wait_forever_for_stores_that_are_watched(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (250, limits[1]))
        with ThreadPoolExecutor(20) as pool, contextlib.ExitStack() as stores:
            with self.assertRaisesRegex(docs.LockstepError, "E_OVERLOADED.*ulimit"):
                for n in range(20):
                    store = stores.enter_context(docs.Store(f"{self.directory}{n}", durability="async"))
                    pool.submit(store.command, {"getMore": store.command({"watch": "c"})["cursor"]["id"], "maxTimeMS": 60_000})

    def test_opening_a_store_without_descriptors_is_an_error(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (200, limits[1]))
        with contextlib.ExitStack() as files:
            with self.assertRaises(OSError):
                while True:
                    last = files.enter_context(open("/dev/null", "rb"))
            self.assertRaisesRegex(docs.LockstepError, "epoll_create1.*ulimit", docs.Store, self.directory + "2")
            last.close()
            self.assertRaisesRegex(docs.LockstepError, "eventfd.*ulimit", docs.Store, self.directory + "2")
        docs.Store(self.directory + "2").close()

    def test_stores_with_guests_or_a_failed_sync_are_the_last_to_give_up_their_descriptors(self):
        limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        resource.setrlimit(resource.RLIMIT_NOFILE, (400, limits[1]))

        def opened(suffix):
            store = docs.Store(f"{self.directory}{suffix}")
            self.addCleanup(store.close)
            return store

        self.store.c.insert_many([{"text": "x" * 100_000} for _ in range(30)])
        cursor, failed = opened("").c.find(batch_size=1), opened("failed")
        next(cursor)
        with HTTPServer(("127.0.0.1", 0), RefusingHub) as hub, ThreadPoolExecutor(1) as pool:
            pool.submit(hub.serve_forever)
            try:
                self.assertRaises(docs.LockstepError, failed.sync, f"http://127.0.0.1:{hub.server_port}", "token", tenant="t", ns="n")
            finally:
                hub.shutdown()
        for n in range(16):
            opened(n)
        for guest in [opened("") for _ in range(60)]:
            self.assertIsNone(guest.c.get("absent"))
        self.assertEqual(len(list(cursor)), 29)
        self.assertIn("lastFailure", failed.command({"syncStatus": 1}))

    def test_a_local_model_finds_the_meaning(self):
        for text in "I am a vet", "I have a cat":
            self.store.memory().remember(text)
        vectors = {"job": [0, 1, 0], "vet": [0, 0.6, -0.8], "job<s><s> <s><s>": [0, 0.6, 0.8], "é": [1, 0, 0], "": [0, 0, 0],
                   "job".ljust(7999) + "é vet": [0, 1, 0]}
        for dtype in "F16", "F32":
            model = write_model(self.directory + dtype, dtype)
            for stray in "tokenizer_config.json", "weights/._toy.safetensors":
                (model / stray).write_text("{}")
            reply = self.store.command({"embed": str(model), "texts": list(vectors)})
            self.assertEqual(reply["vectors"], [docs.Vector(one) for one in vectors.values()])
            best = self.store.memory(embedder=model).recall("My job?")[0]
            self.assertEqual((best["text"], best["vectorModel"]), ("I am a vet", reply["model"]))

    def test_a_local_model_may_be_in_the_home_directory(self):
        write_model(self.directory + "-home/model")
        with mock.patch.dict("os.environ", HOME=self.directory + "-home"):
            self.assertNotIn("warning", self.store.memory(embedder="~/model").remember("vet"))

    def test_line_ends_do_not_rename_a_local_model(self):
        unix, windows = (write_model(self.directory + name) for name in ("unix", "windows"))
        (windows / "tokenizer.json").write_bytes(b"\xef\xbb\xbf" + (unix / "tokenizer.json").read_bytes().replace(b", ", b",\r\n"))
        self.assertEqual(*(self.store.command({"embed": str(model)})["model"] for model in (unix, windows)))

    def test_a_broken_local_model_is_refused(self):
        self.fails("E_COMMAND", self.store.memory, embedder=self.directory)
        self.assertIn("is missing", str(self.fails("E_COMMAND", self.store.memory, embedder=self.directory + "-none")))
        faults = [("tokenizer.json", b"BPE", b"WordPiece"), ("tokenizer.json", b": 255", b": 999"), ("tokenizer.json", b"v e", b"v x"),
                  ("weights/toy.safetensors", b"F16", b"F32")]
        for number, (name, old, new) in enumerate(faults):
            model = write_model(f"{self.directory}-model{number}")
            (model / name).write_bytes((model / name).read_bytes().replace(old, new))
            self.fails("E_COMMAND", self.store.memory, embedder=model)

    def test_weights_that_are_not_finite_are_refused(self):
        for number, (dtype, last) in enumerate([("F16", b"\x00\x7e"), ("F16", b"\x00\xfc"), ("F32", b"\x80\x7f")]):
            model = write_model(f"{self.directory}-model{number}", dtype)
            weights = model / "weights/toy.safetensors"
            weights.write_bytes(weights.read_bytes()[:-2] + last)
            self.assertIn("NaN or infinity", str(self.fails("E_COMMAND", self.store.memory, embedder=model)))

    def test_closed_and_encrypted_stores(self):
        self.store.close()
        self.fails("E_CLOSED", self.items.get, 1)
        docs.Store(self.directory + "2", passphrase="right").items.insert_one({})
        self.fails("E_BAD_PASSPHRASE", docs.Store, self.directory + "2", passphrase="wrong")

    def test_a_store_of_a_newer_library_is_not_called_damaged(self):
        docs.Store(self.directory + "3", passphrase="right").close()
        with open(self.directory + "3/KEYS", "w") as keys:
            keys.write('{"version": 2}')
        self.fails("E_VERSION", docs.Store, self.directory + "3", passphrase="right")


class Asyncio(StoreCase):
    def test_it_has_all_methods(self):
        for blocking, awaited in [(docs.Store, AsyncStore), (docs.Collection, AsyncCollection), (docs.Memory, AsyncMemory)]:
            self.assertEqual([name for name in vars(blocking) if name[0] != "_" and name not in vars(awaited)], [])

    def test_cancelled_waits_lose_no_change(self):
        async def main():
            async with AsyncStore(self.directory) as store, await store.items.watch() as changes:
                for n in range(20):
                    waiting = asyncio.create_task(changes.next())
                    self.assertIsNone(await store.items.get(n))
                    waiting.cancel()
                    await store.items.insert_one({"_id": n})
                    self.assertEqual((await changes.next())["id"], n)
                self.assertIsNone(await changes.try_next())
                self.assertEqual(len(await store.items.find().batch_size(3).to_list()), 20)

        self.store.close()
        asyncio.run(main())

    def test_transactions(self):
        async def count(transaction):
            transaction.replace_one("items", {"_id": 1}, {"n": (await transaction.get("items", 1))["n"] + 1})

        async def main():
            async with AsyncStore(self.directory) as store:
                await asyncio.gather(*(store.with_transaction(count) for _ in range(10)))

        self.items.insert_one({"_id": 1, "n": 0})
        asyncio.run(main())
        self.assertEqual(self.items.get(1)["n"], 10)


WRITER = """
enough = threading.Event()
def write():
    for n in range(10**9):
        store.items.insert_one({"_id": n, "text": "x" * 10000})
        os.write(1, b"%d " % n)
        if n == 20:
            enough.set()
threading.Thread(target=write, daemon=True).start()
enough.wait()
"""


class Processes(StoreCase):
    def start(self, program):
        prelude = ("import os, signal, sys, threading, lockstep_docs\nsignal.signal(signal.SIGINT, signal.default_int_handler)\n"
                   "store = lockstep_docs.Store(sys.argv[1])\n")
        child = subprocess.Popen([sys.executable, "-uc", prelude + program, self.directory], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(child.__exit__, None, None, None)
        self.addCleanup(child.kill)
        return child

    def interrupt(self, child):
        child.send_signal(signal.SIGINT)
        self.assertIn(b"KeyboardInterrupt", child.communicate(timeout=60)[1])
        self.assertEqual(child.returncode, -signal.SIGINT)

    def test_exit_during_a_write(self):
        for ending, status in [("sys.exit(3)", 3), ("os._exit(4)", 4), ("os.kill(os.getpid(), 9)", -9)]:
            self.store.close()
            child = self.start(WRITER + ending)
            out, errors = child.communicate(timeout=60)
            self.assertEqual((child.returncode, errors), (status, b""))
            self.open()
            self.assertIn(self.items.delete_many({"text": "x" * 10000}).deleted_count - len(out.split()), (0, 1))
            self.assertEqual(self.items.count_documents(), 0)

    def test_ctrl_c_ends_a_watch(self):
        self.store.close()
        child = self.start("threading.Timer(0.05, print).start()\nnext(store.watch())")
        child.stdout.readline()
        self.interrupt(child)

    def test_ctrl_c_ends_a_sync(self):
        self.store.close()
        with socket.create_server(("127.0.0.1", 0)) as silent_hub:
            silent_hub.settimeout(20)
            child = self.start(f"store.sync('http://127.0.0.1:{silent_hub.getsockname()[1]}', 'token', tenant='acme')")
            with silent_hub.accept()[0]:
                self.interrupt(child)

    def test_live_sync_starts_and_stops(self):
        with socket.create_server(("127.0.0.1", 0)) as silent_hub:
            self.store.sync(f"http://127.0.0.1:{silent_hub.getsockname()[1]}", "token", tenant="acme", live=True)
            with silent_hub.accept()[0]:
                self.assertTrue(self.store.sync_status()["running"])
                self.store.stop_sync()
        self.assertFalse(self.store.command({"stopSync": 1})["stopped"])

    def test_a_waiting_call_releases_the_gil(self):
        more = {"getMore": self.store.command({"watch": "items"})["cursor"]["id"], "maxTimeMS": 30_000}
        with ThreadPoolExecutor(1) as threads:
            waiting = threads.submit(self.store.command, more)
            for _ in range(20):
                self.store.other.insert_one({})
            self.items.insert_one({"_id": 1})
            self.assertEqual(waiting.result()["cursor"]["nextBatch"][0]["id"], 1)

    def test_a_watch_survives_the_serving_process(self):
        self.store.close()
        child = self.start("print()\nsignal.pause()")
        child.stdout.readline()
        self.open()
        changes = self.items.watch()
        self.items.insert_one({"_id": 1})
        child.kill()
        child.wait()
        self.items.insert_one({"_id": 2})
        self.assertEqual([change["id"] for change in changes.to_list(2)], [1, 2])


if __name__ == "__main__":
    unittest.main()
