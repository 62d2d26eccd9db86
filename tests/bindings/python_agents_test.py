"""Tests of the installed Python package: embedding functions, and the parts of the LangGraph adapters that do not import it."""

import asyncio
import json
import os
import threading
import unittest
import urllib.error
import warnings
from pathlib import Path

from lockstep_docs import Embedder, LockstepWarning
from lockstep_docs._item_queries import matching
from lockstep_docs._records import Records, digest
from lockstep_docs.aio import AsyncStore
from python_test import StoreCase

FILTERS = json.loads((Path(__file__).parent / "frameworks/filters.json").read_text())


def topics(texts):
    return [[float("tea" in text or "beverage" in text), float("Oslo" in text or "town" in text), 0.1] for text in texts]


def wider(texts):
    return [[0, *vector] for vector in topics(texts)]


class Embedding(StoreCase):
    def memory(self, embed=topics, model="a", user="ann", **options):
        return self.store.memory(user=user, embedder=Embedder(embed, model, **{"timeout": 600, **options}))

    def test_a_new_model_embeds_its_scope_again(self):
        id = self.memory().remember("Likes milk")["id"]
        self.memory().revise(id, text="Likes tea")
        self.memory().remember("Lives in Oslo", thread="t", author="Ann")
        self.memory(user="bob").remember("Hates tea")
        for memory, model in [(self.memory(auto_reembed=False), "a"), (self.memory(wider, "b"), "b"), (self.memory(), "a")]:
            best = memory.recall("beverage")[0]
            self.assertEqual((best["text"], best["vectorModel"]), ("Likes tea", model))
            self.assertEqual(self.store.memories.distinct("vectorModel", {"user": "bob"}), ["a"])

    def test_a_bad_function_loses_no_memory_and_says_why(self):
        released = threading.Event()
        self.addCleanup(released.set)
        self.memory().remember("Likes tea")
        bad = {"ZeroDivisionError": self.memory(lambda _: 1 / 0), "timed out": self.memory(lambda _: released.wait(), timeout=0.01),
               "4 numbers": self.memory(wider), "one vector for each": self.memory(lambda _: [1, 2, 3]),
               "not finite": self.memory(lambda _: [[1e99, 1, 1]]), "not a vector": self.memory(lambda _: ["abc"])}
        for n, (reason, memory) in enumerate(bad.items()):
            with self.assertWarnsRegex(LockstepWarning, reason):
                id = memory.remember("x" * (n + 3))["id"]
            with self.assertWarnsRegex(LockstepWarning, reason):
                self.assertEqual(memory.recall("x" * (n + 3))[0]["id"], id)
            self.fails("E_EMBEDDING", memory.reembed)
        self.assertEqual([self.memory().reembed(), self.memory().reembed()], [len(bad), 0])

    def test_reembedding_waits_for_a_rate_limit_and_a_search_does_not(self):
        def embed(texts):
            sizes.append(len(texts))
            if len(texts) > 2 or len(sizes) == 4:
                raise urllib.error.HTTPError("", 429, "", {"Retry-After": pause}, None)
            return topics(texts)

        self.store.memories.insert_many({"user": "ann", "text": f"tea {n}"} for n in range(4))
        sizes, pause, memory = [], "900", self.memory(embed)
        for _ in range(2):
            with self.assertWarns(LockstepWarning):
                self.assertTrue(memory.recall("tea"))
        self.assertEqual(sorted(sizes), [1, 1, 4])
        sizes, pause = [], "0"
        self.assertEqual(self.memory(embed).reembed(), 4)
        self.assertEqual(sizes, [4, 4, 2, 2, 2])

    def test_reembedding_passes_refused_and_changed_texts(self):
        def embed(texts):
            self.store.memories.update_one({"_id": 1}, {"$set": {"text": "changed"}})
            return None if "note 0" in texts else topics(texts)

        self.store.memories.insert_many({"_id": n, "user": "ann", "text": f"note {n}"} for n in range(40))
        with self.assertWarnsRegex(LockstepWarning, "document 0"):
            self.assertEqual(self.memory(embed).reembed(), 38)
        self.assertEqual(self.store.memories.distinct("_id", {"vector": None}), [0, 1])

    def test_a_coroutine_runs_on_the_callers_loop(self):
        loops = []

        async def embed(texts):
            loops.append(asyncio.get_running_loop())
            return topics(texts)

        async def main():
            async with AsyncStore(self.directory) as store:
                await store.memory(user="ann", embedder=Embedder(embed, "a", timeout=600)).remember("Likes tea")
            self.assertEqual(loops, [asyncio.get_running_loop()])

        asyncio.run(main())
        with warnings.catch_warnings():
            warnings.simplefilter("error", LockstepWarning)
            self.assertEqual(self.memory(embed).recall("beverage")[0]["text"], "Likes tea")


class AdapterParts(StoreCase):
    def test_filters(self):
        self.items.insert_many({"_id": key, "value": value} for key, value in FILTERS["items"].items())
        for filter, keys in FILTERS["cases"]:
            self.assertEqual("".join(self.items.distinct("_id", matching(filter))), keys, filter)

    def test_large_payloads(self):
        records, typed = Records(self.store, "items"), ("bytes", os.urandom(1_100_000))
        payload = records.pack("thread", "owner", typed)
        self.assertTrue(records.unpack("thread", payload) == typed)
        self.items.delete_one({})
        self.fails("E_INCOMPLETE", records.unpack, "thread", payload)

    def test_ids_are_those_of_the_node_package(self):
        self.assertEqual(digest("ü.", "😀\n"), FILTERS["id"])


if __name__ == "__main__":
    unittest.main()
