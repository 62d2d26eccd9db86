"""Compares the adapters of the Python package with LangGraph's in-memory classes, on real graphs."""

import asyncio
import operator
import os
import unittest
from datetime import datetime, timezone
from typing import Annotated, TypedDict

from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, StateGraph
from langgraph.store.memory import InMemoryStore
from langgraph.types import Command, Send, interrupt

from lockstep_docs import LockstepWarning, Store
from lockstep_docs.langgraph import LockstepSaver, LockstepStore
from python_agents_test import topics, wider
from python_test import StoreCase


class State(TypedDict):
    log: Annotated[list, operator.add]
    note: str


def thread(id):
    return {"configurable": {"thread_id": id}}


def graph_on(saver):
    inner = StateGraph(State).add_node("ask", lambda _: {"log": [interrupt("first"), interrupt("second")]}).add_edge(START, "ask")
    outer = StateGraph(State).add_node("inner", inner.compile()).add_node("fan", lambda n: {"log": [n]})
    outer.add_conditional_edges(START, lambda _: ["inner", Send("fan", 1), Send("fan", 2)])
    return outer.compile(checkpointer=saver)


def finish(graph, config):
    graph.invoke(Command(resume="a"), config)
    return graph.invoke(Command(resume="b"), config)


class Saver(StoreCase):
    def test_history_with_interrupts_subgraphs_and_branches(self):
        def story(saver):
            graph, config = graph_on(saver), thread(7)
            graph.invoke({"note": "start"}, config)
            finish(graph, config)
            end = graph.get_state(config).config
            for note in ("left", "right"):
                graph.update_state(end, {"note": note}, "fan")
            return [[(state.values, state.next, state.metadata["step"]) for state in graph.get_state_history(config, **options)]
                    for options in ({}, {"limit": 2}, {"limit": 0}, {"before": end}, {"filter": {"source": "loop"}, "limit": 1})]

        ours = story(LockstepSaver(self.store))
        self.assertEqual(ours, story(InMemorySaver()))
        self.assertEqual([values["note"] for values, _, _ in ours[1]], ["right", "left"])

    def test_async_with_every_durability(self):
        async def story(saver, durability):
            graph, config = graph_on(saver), thread(durability)
            for input in ({"note": ""}, Command(resume="a"), Command(resume="b")):
                await graph.ainvoke(input, config, durability=durability)
            return [state.values async for state in graph.aget_state_history(config)]

        for durability in ("sync", "async", "exit"):
            self.assertEqual(asyncio.run(story(LockstepSaver(self.store), durability)), asyncio.run(story(InMemorySaver(), durability)))

    def test_a_large_state_resumes_on_another_store(self):
        note, hub = os.urandom(600_000).hex(), (os.environ["LOCKSTEP_HUB"], os.environ["LOCKSTEP_TOKEN"])
        graph_on(LockstepSaver(self.store)).invoke({"note": note}, thread("large"))
        self.store.sync(*hub, tenant="acme")
        with Store(self.directory + "2") as other:
            graph = graph_on(LockstepSaver(other))
            other.sync(*hub, tenant="acme")
            self.assertTrue(finish(graph, thread("large")) == {"note": note, "log": ["a", "b", 1, 2]})
            other.checkpoints.delete_many({"kind": "value", "channel": "log"})
            self.fails("E_INCOMPLETE", graph.get_state, thread("large"))

    def test_copy_prune_and_delete(self):
        saver = LockstepSaver(self.store)
        graph = graph_on(saver)
        graph.invoke({"note": "x" * 300_000}, {**thread("a"), "metadata": {"run_id": "run"}})
        saver.copy_thread("a", "b")
        saver.prune(["b"])
        self.assertEqual(len(list(graph.get_state_history(thread("b")))), 1)
        self.assertEqual(finish(graph, thread("b"))["log"], ["a", "b", 1, 2])
        saver.delete_thread("b")
        self.assertEqual(self.store.checkpoints.distinct("thread"), ["a"])
        saver.delete_for_runs(["run"])
        self.assertEqual(self.store.checkpoints.count_documents({}), 0)


class Devices(StoreCase):
    def setUp(self):
        super().setUp()
        self.laptop, self.phone, self.tablet = self.store, Store(self.directory + "2"), Store(self.directory + "3")
        self.addCleanup(self.phone.close)
        self.addCleanup(self.tablet.close)

    def sync(self, *stores):
        for store in stores:
            store.sync(os.environ["LOCKSTEP_HUB"], os.environ["LOCKSTEP_TOKEN"], tenant="acme", ns=self._testMethodName[:60])

    def test_a_search_undoes_no_write(self):
        here = LockstepStore(self.laptop, ttl={"default_ttl": 600}, index={"embed": topics, "dims": 3})
        there = LockstepStore(self.phone, ttl={"default_ttl": 600}, index={"embed": wider, "dims": 4})
        for order in (self.laptop, self.phone), (self.phone, self.laptop):
            for key in "changed", "deleted", "kept":
                here.put(("ann",), key, {"v": "old"})
            self.sync(self.laptop, self.phone)
            here.put(("ann",), "changed", {"v": "new"})
            here.delete(("ann",), "deleted")
            there.search(("ann",), query="tea")
            refreshed = self.phone.langgraph_items.find_one({"key": "kept"})
            self.sync(*order, *order)
            self.assertEqual(self.laptop.langgraph_items.find_one({"key": "kept"}), refreshed)
            for items in here, there:
                self.assertEqual({item.key: item.value["v"] for item in items.search(("ann",))}, {"changed": "new", "kept": "old"})

    def states_after_pruning_beside(self, offline):
        builder = StateGraph(State).add_node("step", lambda _: {}).add_edge(START, "step")
        savers = LockstepSaver(self.laptop), offline, LockstepSaver(self.tablet)
        here, there, _ = graphs = [builder.compile(checkpointer=saver) for saver in savers]
        threads = thread("pruned"), thread("deleted")
        for config in threads:
            here.invoke({"log": [1], "note": "a"}, config)
        self.sync(self.laptop, self.phone)
        here.invoke({"log": [2], "note": "b"}, threads[0])
        savers[0].prune(["pruned"])
        savers[0].delete_thread("deleted")
        for config in threads:
            there.invoke({"log": [3]}, config)
        self.sync(self.laptop, self.phone, self.laptop, self.tablet)
        self.assertTrue(all(list(saver.list(None)) for saver in savers))
        return [graph.get_state(config).values for graph in graphs for config in threads]

    def test_pruning_spares_the_branch_of_an_offline_store(self):
        self.assertEqual(self.states_after_pruning_beside(LockstepSaver(self.phone)), [{"log": [1, 3], "note": "a"}] * 6)

    def test_the_branch_of_an_older_package_is_readable_or_gone(self):
        older = LockstepSaver(self.phone)
        older._begin_run = lambda *_: None
        self.assertEqual(self.states_after_pruning_beside(older), [{"log": [1, 3], "note": "a"}] * 4 + [{"log": [1, 2], "note": "b"}, {}])


class Items(StoreCase):
    def test_reads_equal_those_of_the_in_memory_store(self):
        def story(store):
            store.put(("u", "ann"), "1", {"texts": ["milk", "tea"], "n": 1})
            store.put(("u", "ann", "old"), "2", {"texts": ["Oslo tea"], "n": 2})
            store.put(("u", "anna"), "3", {"texts": ["Oslo"], "n": 3})
            store.put(("u", "ann"), "4", {"texts": ["more tea"], "n": 4}, index=False)
            asyncio.run(store.aput(("u", "ann"), "5", {}))
            store.delete(("u", "ann"), "5")
            searches = [store.search(prefix, query="beverage", **options) for prefix in ((), ("u", "ann"))
                        for options in ({}, {"limit": 1, "offset": 1}, {"filter": {"n": {"$gt": 1}}})]
            return ([[(one.namespace, one.key, one.value, one.score and round(one.score, 2)) for one in found] for found in searches],
                    [store.list_namespaces(**options) for options in ({}, {"max_depth": 2}, {"prefix": ("*", "ann")}, {"suffix": ("old",)},
                                                                      {"offset": 1, "limit": 1})], store.get(("u", "ann"), "5"))

        index = {"dims": 3, "embed": topics, "fields": ["texts[*]"]}
        self.assertEqual(story(LockstepStore(self.store, index=index)), story(InMemoryStore(index=index)))

    def test_items_outlive_a_failed_or_changed_model(self):
        with self.assertWarnsRegex(LockstepWarning, "4 numbers instead of 3"):
            LockstepStore(self.store, index={"dims": 3, "embed": wider}).put(("u",), "k", {"text": "tea"})
        for index in ({"dims": 3, "embed": topics}, {"dims": 4, "embed": wider}):
            self.assertAlmostEqual(LockstepStore(self.store, index=index).search(("u",), query="beverage")[0].score, 1, 3)

    def test_ttl(self):
        store = LockstepStore(self.store, "items", ttl={"default_ttl": 60})
        store.put(("u",), "gone", {}, ttl=-1)
        store.put(("u",), "kept", {})
        self.items.update_many({}, {"$set": {"expires": datetime(9000, 1, 1, tzinfo=timezone.utc)}})
        self.assertEqual([item.key for item in store.search(("u",))], ["kept"])
        self.assertLess(self.items.find_one()["expires"].year, 9000)
        store.put(("u",), "kept", {}, ttl=None)
        self.assertIsNone(self.items.find_one()["expires"])


if __name__ == "__main__":
    unittest.main()
