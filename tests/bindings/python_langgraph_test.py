"""Compares the adapters of the Python package with LangGraph's in-memory classes, on real graphs."""

import asyncio
import contextlib
import importlib
import itertools
import operator
import os
import random
import re
import select
import shutil
import socket
import socketserver
import subprocess
import sys
import tarfile
import threading
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Annotated, TypedDict
from unittest import mock
from urllib.parse import urlsplit

from langchain_core.messages import RemoveMessage
from langgraph.checkpoint.base import BaseCheckpointSaver, empty_checkpoint
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import END, START, MessagesState, StateGraph
from langgraph.store.memory import InMemoryStore
from langgraph.types import Command, Send, interrupt

import lockstep_docs
from graph_shapes import shapes, single
from lockstep_docs import LockstepError, LockstepWarning, Store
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


def chat_on(saver):
    return StateGraph(MessagesState).add_node("reply", lambda _: {"messages": [("ai", "ok")]}).add_edge(START, "reply").compile(saver)


def say(saver, *texts):
    for text in texts:
        chat_on(saver).invoke({"messages": [text]}, thread("t"))


def said(saver, config=thread("t")):
    return [message.content for message in chat_on(saver).get_state(config).values.get("messages", []) if message.type == "human"]


def form_on(saver, on_answer=lambda: None, remembers=None):
    """Its subgraph asks until the answer is "bye"."""
    inner = StateGraph(State).add_node("ask", lambda _: {"log": [(interrupt("next?"), on_answer())[0]]}).add_edge(START, "ask")
    inner.add_conditional_edges("ask", lambda state: END if state["log"][-1] == "bye" else "ask")
    return StateGraph(State).add_node("form", inner.compile(checkpointer=remembers)).add_edge(START, "form").compile(saver)


def answers(saver):
    """Of the current state, and then of each fork."""
    return [form_on(saver).get_state(config).values["log"] for config in (thread("t"), *saver.forks(thread("t")))]


def quiz_on(saver, on_answer=lambda: None, is_nested=False):
    """Its node asks three times."""
    builder = StateGraph(State).add_node("ask", lambda _: {"log": [(interrupt(1), on_answer())[0], interrupt(2), interrupt(3)]})
    builder.add_edge(START, "ask")
    return (StateGraph(State).add_node("quiz", builder.compile()).add_edge(START, "quiz") if is_nested else builder).compile(saver)


def in_another_thread(*calls):
    """A graph that a node invokes in its own thread would be its subgraph."""
    with ThreadPoolExecutor(1) as pool:
        for call in calls:
            pool.submit(call).result()


def lost_answers(saver, id="t"):
    return [sorted(fork["configurable"]["answers"]) for fork in saver.forks(thread(id))]


def released(test, name, commit="2e5853f0", helpers=("_records",)):
    """A module of the adapters of a release, by default 0.4.0, running on this package's Store."""
    folder, prefix = Path(test.directory + commit), f"released_{commit}_"
    folder.mkdir(exist_ok=True)
    for path in *helpers, "langgraph/saver", "langgraph/store":
        shown = subprocess.run(["git", "-C", Path(__file__).parent, "show", f"{commit}:bindings/python/lockstep_docs/{path}.py"],
                               capture_output=True, text=True)
        if shown.returncode:
            test.skipTest(f"the release {commit} is not in this clone")
        source = re.sub(rf"from \.(?={'|'.join(helpers)})", "from ." + prefix, shown.stdout.replace("from ..", "from ."))
        (folder / f"{prefix}{Path(path).name}.py").write_text(source)
    lockstep_docs.__path__.append(str(folder))
    test.addCleanup(lockstep_docs.__path__.remove, str(folder))
    return importlib.import_module(f"lockstep_docs.{prefix}{name}")


def saver_of_0_5(test, store, **options):
    return released(test, "saver", "32f8073c", ("_records", "_pieces", "_forks")).LockstepSaver(store, **options)


def stored_bytes(store):
    return sum(len(part.get("data", b"")) for record in store.checkpoints.find()
               for part in (record, record.get("payload", {}), *record.get("entries", ())))


@contextlib.contextmanager
def clock(hours):
    """Shifts the clock from which LangGraph makes its ids."""
    shifted = mock.Mock(time_ns=lambda: time.time_ns() + hours * 3600 * 10**9)
    with mock.patch.multiple("langgraph.checkpoint.base.id", time=shifted, _last_v6_timestamp=None):
        yield


class Saver(StoreCase):
    def test_a_turn_stores_only_what_it_adds_in_any_shape(self):
        draw = random.Random(1)
        start = {"messages": [draw.randbytes(1000).hex() for _ in range(150)], "transcript": draw.randbytes(50_000).hex(),
                 "notes": {"topics": {name: [draw.randbytes(30_000).hex()] for name in "abc"}}}
        for name, builder in shapes(lambda: draw.randbytes(100).hex()).items():
            with self.subTest(name):
                for input in start, *({"messages": [text]} for text in "abcd"):
                    before = stored_bytes(self.store)
                    state = builder.compile(LockstepSaver(self.store)).invoke(input, thread(name))
                self.assertLess(stored_bytes(self.store) - before, 15_000)  # of a state of 600,000
                LockstepSaver(self.store).prune([name])
                self.assertTrue(builder.compile(LockstepSaver(self.store)).get_state(thread(name)).values == state)
            LockstepSaver(self.store).delete_thread(name)
            self.assertEqual(self.store.checkpoints.count_documents({}), 0)

    def test_shared_values_outlive_deletions_by_another_saver(self):
        draw, savers, config, written = random.Random(1), [LockstepSaver(self.store, layout=3) for _ in range(2)], thread("t"), {}
        parts = [draw.randbytes(draw.choice([10, 500, 3000])) for _ in range(200)]
        for step in range(60):
            value, write = (draw.choices(parts, k=draw.choice([1, 5, 100])) for _ in range(2))
            checkpoint = {**empty_checkpoint(), "channel_values": {"v": value}, "channel_versions": {"v": step}}
            config = draw.choice(savers).put(config, checkpoint, {"run_id": str(step)}, {"v": step})
            draw.choice(savers).put_writes(config, [("v", write)], "task")
            written[str(step)] = value, write
            if len(written) > 3:
                del written[run := draw.choice(list(written)[:-1])]
                draw.choice(savers).delete_for_runs([run])
            self.assertTrue(written == {one.metadata["run_id"]: (one.checkpoint["channel_values"]["v"], one.pending_writes[0][2])
                                        for one in LockstepSaver(self.store).list(thread("t"))}, step)

    def test_damaged_extents_are_refused_and_stop_no_other_thread(self):
        records, refused = self.store.checkpoints, 0
        for seed in range(80):
            draw = random.Random(seed)
            value = draw.randbytes(2000) * draw.choice([1, 40])
            checkpoint = {**empty_checkpoint(), "channel_values": {"v": value}}
            LockstepSaver(self.store, layout=3).put(thread("t"), checkpoint, {}, {})
            record = draw.choice(records.find({"thread": "t", "kind": draw.choice(["checkpoint", "chunk"])}, sort={"sizes": 1}).to_list())
            part = record.get("entries", [record])[0]
            field = draw.choice(["data", "sizes"] if part is record else ["extents", "height"])
            if field == "height":
                part[field] = draw.choice([-1, 0.5, 7, 1 << 30])
            else:
                # Another well-formed list would just be another value, so the length never fits.
                part[field] = part[field][:draw.randrange(len(part[field])) | 1][:len(part[field]) - 1]
                part[field] += b"" if field == "data" else draw.randbytes(2 * draw.randrange(20))
            records.replace_one({"_id": record["_id"]}, record)
            records.insert_one({"thread": None, "kind": "release", "ns": "blocks", "position": 0, "of": "t", "stage": 2, "pieces": []})
            saver = LockstepSaver(self.store, layout=3)
            saver.put(thread("other"), empty_checkpoint(), {}, {})
            try:
                self.assertTrue(saver.get_tuple(thread("t")).checkpoint["channel_values"] == {"v": value}, seed)
            except lockstep_docs.LockstepError as error:
                self.assertEqual(error.code, "E_INCOMPLETE", seed)
                refused += 1
            self.assertTrue(saver.get_tuple(saver.put(thread("t"), checkpoint, {}, {})).checkpoint == checkpoint, seed)
            saver.delete_thread("t")
        self.assertGreater(refused, 40)

    def test_a_turn_during_pruning_keeps_the_blocks_that_it_reuses(self):
        pruner, note = LockstepSaver(self.store, layout=3), os.urandom(2000).hex()
        graph, delete = single(lambda _: {}).compile(LockstepSaver(self.store, layout=3)), pruner._blocks.delete
        graph.invoke({"transcript": note}, thread("t"))
        earlier = graph.get_state(thread("t")).config
        graph.invoke({"transcript": "short"}, thread("t"))
        graph = single(lambda _: {}).compile(LockstepSaver(self.store, layout=3))
        graph.get_state(earlier)
        with mock.patch.object(pruner._blocks, "delete", lambda *keys: (graph.invoke({"transcript": note}, thread("t")), delete(*keys))):
            pruner.prune(["t"])
        self.store.without_history.insert_many(self.store.checkpoints.find().to_list())
        self.assertEqual(LockstepSaver(self.store, "without_history").get(thread("t"))["channel_values"]["transcript"], note)

    def test_a_clock_that_goes_back_changes_no_history(self):
        def story(saver, hours):
            inner = single(lambda state: {"transcript": state.get("transcript", "") + "x"}).compile(checkpointer=True)
            graph = single(lambda _: {"messages": [inner.invoke({"messages": []})["transcript"]]}).compile(saver)
            for turn in range(3):
                with clock(hours * turn):
                    graph.invoke({"messages": [str(turn)]}, thread("t"))
            middle = list(graph.get_state_history(thread("t")))[4].config
            with clock(hours * 3):
                graph.invoke(None, middle)
            histories = [graph.get_state_history(thread("t"), **options) for options in ({}, {"before": middle}, {"limit": 1})]
            return [[[one.content for one in state.values["messages"]] for state in states]
                    for states in (*histories, [graph.get_state(thread("t"))])]

        for layout in 1, 2, 3:
            saver = LockstepSaver(self.store, f"layout{layout}", layout=layout)
            self.assertEqual([story(saver, -1), saver.forks(thread("t"))], [story(InMemorySaver(), 1), []])

    def test_a_replay_remembers_what_a_fast_clock_wrote_in_a_subgraph(self):
        def story(saver, hours):
            inner = StateGraph(State).add_sequence([(name, lambda _: {"log": [interrupt("?")]}) for name in "ab"]).add_edge(START, "a")
            remembering = inner.compile(checkpointer=True)
            outer = StateGraph(State).add_node("sub", lambda _: {"note": "".join(remembering.invoke({"note": ""})["log"])})
            outer.add_edge(START, "sub")
            for input, ahead in ({"note": ""}, 0), (Command(resume="1"), hours), (Command(resume="2"), 0), ({"note": ""}, 0):
                with clock(ahead):
                    graph = outer.compile(saver())
                    graph.invoke(input, thread("t"))
            graph.invoke(None, graph.get_state(thread("t")).config)
            return finish(graph, thread("t"))["note"]

        for layout in 2, 3:
            self.assertEqual(story(lambda: LockstepSaver(self.store, f"layout{layout}", layout=layout), 1), "12ab")

    def test_a_subgraph_whose_put_overtakes_its_parent_stays_after_it(self):
        saver = LockstepSaver(self.store)
        first, second, nested = ({**empty_checkpoint(), "id": id} for id in "123")
        inner = {"configurable": {"thread_id": "t", "checkpoint_ns": "sub"}}
        config = saver.put(thread("t"), first, {}, {})
        saver.put(inner, nested, {"parents": {"": "2"}}, {})
        saver.get_tuple(thread("t"))
        self.assertEqual(list(saver.list(inner, before=saver.put(config, second, {}, {}))), [])

    def test_simultaneous_turns_are_a_fork(self):
        for is_staggered in False, True:
            saver, both = LockstepSaver(self.store, f"staggered{is_staggered}"), threading.Barrier(2)
            say(saver, "first")
            if is_staggered:
                def other_turn(_):
                    with ThreadPoolExecutor() as pool:
                        pool.submit(say, saver, "b").result()
                single(other_turn).compile(saver).invoke({"messages": ["a"]}, thread("t"), durability="exit")
            else:
                read = saver.get_tuple
                with mock.patch.object(saver, "get_tuple", lambda config: (read(config), both.wait())[0]), ThreadPoolExecutor(2) as pool:
                    list(pool.map(lambda text: say(saver, text), "ab"))
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                current = said(saver)
            saver.prune(["t"])
            self.assertCountEqual([current, *(said(saver, fork) for fork in saver.forks(thread("t")))], [["first", "a"], ["first", "b"]])

    def test_a_turn_that_begins_during_another_is_a_fork(self):
        saver = LockstepSaver(self.store)
        chat_on(saver).update_state(thread("t"), {"messages": ["a"]})
        running = saver.put(saver.get_tuple(thread("t")).config, empty_checkpoint(), {"step": 1}, {})
        say(LockstepSaver(self.store), "b")
        saver.put(running, empty_checkpoint(), {"step": 2}, {})
        self.assertEqual([said(saver, fork) for fork in saver.forks(thread("t"))], [["b"]])

    def test_simultaneous_answers_in_a_subgraph_are_a_fork(self):
        for remembers in None, True:
            saver = LockstepSaver(self.store, f"remembers{remembers}")
            graph = form_on(saver, threading.Barrier(2).wait, remembers)
            graph.invoke({"log": []}, thread("t"))
            with ThreadPoolExecutor(2) as pool:
                list(pool.map(lambda text: graph.invoke(Command(resume=text), thread("t")), "ab"))
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                form_on(saver, remembers=remembers).invoke(Command(resume="bye"), thread("t"))
            saver.prune(["t"])
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                self.assertIn(answers(saver), ([["a", "bye"], ["b"]], [["b", "bye"], ["a"]]))
            saver.dismiss_fork(*saver.forks(thread("t")))
            saver.prune(["t"])
            self.assertEqual([saver.forks(thread("t")), len(list(saver.list(thread("t"))))], [[], 2])

    def test_simultaneous_answers_to_a_node_that_asks_again_are_reported(self):
        for is_nested, durability in itertools.product((False, True), ("async", "exit")):
            saver = LockstepSaver(self.store, f"{durability}{is_nested}")
            graph = quiz_on(saver, threading.Barrier(2).wait, is_nested)
            graph.invoke({"log": []}, thread("t"))
            with ThreadPoolExecutor(2) as pool, warnings.catch_warnings():
                warnings.simplefilter("ignore", LockstepWarning)
                list(pool.map(lambda text: graph.invoke(Command(resume=text), thread("t"), durability=durability), "ab"))
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                finish(quiz_on(saver, is_nested=is_nested), thread("t"))
            saver.prune(["t"])
            saver.copy_thread("t", "copy")
            self.assertEqual([lost_answers(saver), lost_answers(saver, "copy")], [[["a", "b"]]] * 2)
            saver.dismiss_fork(*saver.forks(thread("t")))
            self.assertEqual(saver.forks(thread("t")), [])
            saver.prune(["t"])
            self.assertEqual(self.store[f"{durability}{is_nested}"].count_documents({"thread": "t", "kind": "answer"}), 0)

    def test_simultaneous_answers_that_end_an_unsaved_subgraph_are_reported(self):
        saver, meet = LockstepSaver(self.store), threading.Barrier(2).wait
        inner = StateGraph(State).add_node("ask", lambda _: {"log": [(interrupt("dose"), meet())[0]]}).add_edge(START, "ask")
        builder = StateGraph(State).add_node("inner", inner.compile()).add_node("other", lambda _: interrupt("other"))
        graph = builder.add_edge(START, "inner").add_edge(START, "other").compile(saver)
        id = next(one.id for one in graph.invoke({"log": []}, thread("t"))["__interrupt__"] if one.value == "dose")
        with ThreadPoolExecutor(2) as pool, warnings.catch_warnings():
            warnings.simplefilter("ignore", LockstepWarning)
            list(pool.map(lambda text: graph.invoke(Command(resume={id: text}), thread("t"), durability="exit"), "ab"))
        self.assertEqual(lost_answers(saver), [[[["log", ["a"]]], [["log", ["b"]]]]])

    def test_an_edit_of_a_running_subgraph_is_a_fork(self):
        for remembers in None, True:
            saver = LockstepSaver(self.store, f"remembers{remembers}")
            graph = form_on(saver, lambda: in_another_thread(lambda: graph.update_state(waiting, {"log": ["edit"]})), remembers)
            graph.invoke({"log": []}, thread("t"))
            waiting = graph.get_state(thread("t"), subgraphs=True).tasks[0].state.config
            graph.invoke(Command(resume="bye"), thread("t"))
            self.assertEqual(len(saver.forks(thread("t"))), 1, remembers)

    def test_an_answer_that_time_travel_replaces_is_not_reported(self):
        saver = LockstepSaver(self.store)
        graph = quiz_on(saver, is_nested=True)
        graph.invoke({"log": []}, thread("t"))
        finish(graph, thread("t"))
        graph.invoke(Command(resume="x"), graph.get_state(thread("t"), subgraphs=True).tasks[0].state.config)
        graph.invoke(Command(resume="y"), thread("t"))
        self.assertEqual([graph.invoke(Command(resume="z"), thread("t"))["log"], saver.forks(thread("t"))], [["x", "y", "z"], []])

    def test_an_answer_that_a_new_turn_overtakes_is_reported(self):
        for durability in "async", "exit":
            saver = LockstepSaver(self.store, durability)

            def new_turn():
                in_another_thread(lambda: quiz_on(saver).invoke({"log": []}, thread("t"), durability=durability))
            new_turn()
            quiz_on(saver, new_turn).invoke(Command(resume="a"), thread("t"), durability=durability)
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                saver.get_tuple(thread("t"))
            self.assertEqual(lost_answers(saver), [["a"]])

    def test_an_answer_whose_checkpoint_expired_is_not_reported(self):
        self.store.checkpoints.set_policy(expire_after_ms=3_600_000)
        graph = quiz_on(LockstepSaver(self.store))
        graph.invoke({"log": []}, thread("t"))
        graph.invoke(Command(resume="a"), thread("t"))
        self.store.checkpoints.update_many({"kind": "checkpoint"}, {"$set": {"_expires": datetime.now(timezone.utc)}})
        graph.invoke({"log": []}, thread("t"))
        self.assertEqual(graph.checkpointer.forks(thread("t")), [])

    def test_parallel_and_replayed_subgraphs_are_not_forks(self):
        for remembers in None, True:
            saver, both = LockstepSaver(self.store, f"remembers{remembers}"), threading.Barrier(2)
            inner = StateGraph(State).add_node("meet", lambda _: {"log": [both.wait()]}).add_edge(START, "meet")
            outer = StateGraph(State).add_node("inner", inner.compile(checkpointer=remembers))
            graph = outer.add_conditional_edges(START, lambda _: [Send("inner", {"log": []})] * 2).compile(saver)
            for durability in "sync", "async", "exit":
                graph.invoke({"log": []}, thread("t"), durability=durability)
            self.assertEqual(saver.forks(thread("t")), [])
            graph = form_on(saver, remembers=remembers)
            for input in {"log": []}, Command(resume="a"), Command(resume="bye"), {"log": []}, Command(resume="bye"):
                graph.invoke(input, thread("replayed"))
            for state in list(graph.get_state_history(thread("replayed"))):
                graph.invoke(None, state.config)
                self.assertEqual(saver.forks(thread("replayed")), [])

    def test_simultaneous_turns_that_pass_the_latest_id_are_a_fork(self):
        saver = LockstepSaver(self.store)
        say(saver, "first")
        latest = saver.get_tuple(thread("t")).config

        def other_turn(_):
            with ThreadPoolExecutor() as pool:
                pool.submit(chat_on(saver).invoke, {"messages": ["b"]}, latest).result()
        single(other_turn).compile(saver).invoke({"messages": ["a"]}, latest, durability="sync")
        self.assertEqual([said(saver, fork) for fork in saver.forks(thread("t"))], [["first", "b"]])

    def test_a_deleted_run_and_time_travel_in_release_0_5_leave_no_fork(self):
        saver = LockstepSaver(self.store)
        for text in "abc":
            chat_on(saver).invoke({"messages": [text]}, {**thread("t"), "metadata": {"run_id": text}})
        saver.delete_for_runs(["b"])
        self.assertEqual(saver.forks(thread("t")), [])
        earlier = saver.get_tuple(thread("t")).config
        say(saver, "undone")
        chat_on(saver_of_0_5(self, self.store)).invoke({"messages": ["d"]}, earlier)
        self.assertEqual(saver.forks(thread("t")), [])

    def test_a_copied_checkpoint_is_not_a_fork(self):
        saver = LockstepSaver(self.store)
        say(saver, "a")
        chat_on(saver).invoke(None, saver.get_tuple(thread("t")).parent_config)
        chat_on(saver).update_state(saver.get_tuple(thread("t")).config, None, "__copy__")
        self.assertEqual([said(saver), saver.forks(thread("t"))], [["a"], []])

    def test_any_edit_of_a_value_reads_back(self):
        self.check_edits(3)
        self.assertGreater(self.store.checkpoints.count_documents({"entries.height": {"$gt": 0}}), 10)

    def test_any_edit_of_a_value_reads_back_in_layout_2(self):
        self.check_edits(2)
        self.assertGreater(self.store.checkpoints.count_documents({"kind": "piece", "position": {"$gt": 3}}), 50)

    def check_edits(self, layout):
        draw, saver, value, written = random.Random(1), LockstepSaver(self.store, layout=layout), b"", []
        config = thread("t")
        for step in range(400):
            if step % 20 == 19:
                config, value = draw.choice(written)
            at = draw.choice([0, len(value), draw.randint(0, len(value))])
            added = draw.choice([draw.randbytes(draw.choice([0, 1, 300, 3000])), b"ab" * 200])
            value = value[:at] + (draw.randbytes(300_000) if step == 390 else added) + value[at + draw.choice([0, 0, 1, 500]):]
            checkpoint = {**empty_checkpoint(), "channel_values": {"v": value}, "channel_versions": {"v": step}}
            config = saver.put(config, checkpoint, {}, {"v": step})
            written.append((config, value))
        for config, value in written:
            self.assertTrue(LockstepSaver(self.store).get_tuple(config).checkpoint["channel_values"] == {"v": value})

    def test_pruning_frees_what_left_a_window_of_messages(self):
        saver, texts = LockstepSaver(self.store, layout=3), [os.urandom(500).hex() for _ in range(40)]
        for text in texts:
            old = chat_on(saver).get_state(thread("t")).values.get("messages", [])[:-8]
            chat_on(saver).invoke({"messages": [*(RemoveMessage(message.id) for message in old), text]}, thread("t"))
        saver.prune(["t"])
        self.assertEqual(said(LockstepSaver(self.store)), texts[-5:])
        self.assertLess(stored_bytes(self.store), 20_000)

    def test_a_thread_of_release_0_4_goes_on(self):
        older, saver = released(self, "saver").LockstepSaver(self.store), LockstepSaver(self.store, layout=3)
        say(older, "a" * 300_000, "b")
        say(LockstepSaver(self.store, layout=1), "c")
        self.assertEqual(said(older)[1:], ["b", "c"])
        say(saver, "d", "e")
        self.assertEqual([len(state.values["messages"]) for state in chat_on(saver).get_state_history(thread("t"))][::3], [10, 8, 6, 4, 2])
        self.assertRaisesRegex(NotImplementedError, "upgrade lockstep-docs", said, older)
        self.assertRaisesRegex(NotImplementedError, "upgrade lockstep-docs", older.prune, ["t"])
        self.assertEqual(said(LockstepSaver(self.store)), ["a" * 300_000, *"bcde"])
        say(LockstepSaver(self.store, layout=1), "f")
        self.assertEqual(said(older)[1:], [*"bcdef"])

    def test_release_0_5_reads_a_plain_chat(self):
        texts = [os.urandom(size).hex() for size in (10, 5000, 300, 5000, 5000)]
        say(LockstepSaver(self.store), *texts)
        self.assertTrue(said(saver_of_0_5(self, self.store)) == texts)

    def test_a_thread_of_release_0_5_goes_on(self):
        folder = self.directory + "-released"
        with tarfile.open(Path(__file__).parents[1] / "e2e/released/32f8073c.tar.xz") as archive:
            archive.extractall(folder, [one for one in archive if one.name.startswith("checkpoints")])
        with Store(folder + "/checkpoints") as store:
            say(LockstepSaver(store), "e")
            self.assertEqual(said(LockstepSaver(store)), ["a" * 300_000, *"bcde"])

    def test_an_expiry_policy_takes_no_message_of_a_live_thread(self):
        say(LockstepSaver(self.store), "a" * 1000)
        old = self.store.checkpoints.distinct("_id")
        self.store.checkpoints.set_policy(expire_after_ms=3_600_000)
        say(LockstepSaver(self.store), "b")
        for id in old:  # as when they have expired and left the history
            self.store.command("purge", "checkpoints", id=id)
        self.assertEqual(said(LockstepSaver(self.store)), ["a" * 1000, "b"])

    def test_a_run_deletes_released_values(self):
        say(LockstepSaver(self.store, layout=2), "a" * 1000)
        keys = self.store.checkpoints.distinct("key", {"kind": "piece"})
        self.store.checkpoints.delete_many({"kind": "checkpoint"})
        due = {"thread": None, "kind": "release", "ns": "", "position": 0, "of": "t", "stage": 2, "pieces": keys}
        self.store.checkpoints.insert_one(due)
        say(LockstepSaver(self.store), "b")
        self.assertEqual(self.store.checkpoints.count_documents({"$or": [{"key": {"$in": keys}}, {"kind": "release"}]}), 0)

    def test_bad_options(self):
        for options in {"layout": 4}, {"offline_grace": 30}, {"offline_grace": timedelta(-1)}:
            self.assertRaisesRegex(ValueError, next(iter(options)), LockstepSaver, self.store, **options)
        self.assertRaisesRegex(ValueError, "no checkpoint", LockstepSaver(self.store).dismiss_fork, thread("t"))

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
            other.checkpoints.delete_many({"kind": "chunk"})
            self.fails("E_INCOMPLETE", LockstepSaver(other).get_tuple, thread("large"))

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

    def test_a_thread_that_is_deleted_during_a_run_stays_deleted(self):
        saver = LockstepSaver(self.store)
        say(saver, "secret")
        inner = StateGraph(MessagesState).add_node("reply", lambda _: {"messages": ["x" * 300_000]}).add_edge(START, "reply").compile()
        graph = StateGraph(MessagesState).add_sequence([("delete", lambda _: saver.delete_thread("t")), ("inner", inner)])
        with self.assertWarnsRegex(LockstepWarning, "deleted during this run"):
            graph.add_edge(START, "delete").compile(saver).invoke({"messages": ["two"]}, thread("t"), durability="sync")
        self.assertEqual(self.store.checkpoints.count_documents({}), 0)
        say(saver, "anew")
        self.assertEqual(said(saver), ["anew"])

    def test_a_deleted_run_does_not_hide_the_conversation_that_began_since(self):
        saver = LockstepSaver(self.store)

        def run(*meanwhile):
            saver.delete_thread("t")
            say(saver, "secret")
            graph = StateGraph(MessagesState).add_node("slow", lambda _: in_another_thread(*meanwhile)).add_edge(START, "slow")
            graph.compile(saver).invoke({"messages": ["two"]}, thread("t"), durability="sync")

        delete, talk, prune = (lambda: saver.delete_thread("t")), (lambda: say(saver, "anew")), (lambda: saver.prune(["t"]))
        for meanwhile in [delete, talk], [delete, talk, prune]:
            with self.assertWarnsRegex(LockstepWarning, "deleted during this run"):
                run(*meanwhile)
            self.assertEqual(said(saver), ["anew"])
        run(talk, prune, talk, prune)
        self.assertEqual(len(saver.forks(thread("t"))), 1)

    def test_a_subgraph_that_remembers_saves_nothing_of_a_deleted_run(self):
        saver = LockstepSaver(self.store)
        say(saver, "secret")
        graph = StateGraph(MessagesState).add_sequence([("delete", lambda _: saver.delete_thread("t")), ("inner", chat_on(True))])
        with self.assertWarnsRegex(LockstepWarning, "deleted during this run"):
            graph.add_edge(START, "delete").compile(saver).invoke({"messages": ["two"]}, thread("t"), durability="exit")
        self.assertEqual(self.store.checkpoints.count_documents({}), 0)

    def test_a_run_outlives_the_expiry_of_its_checkpoint(self):
        saver = LockstepSaver(self.store)
        say(saver, "one")

        def expire(_):
            self.store.checkpoints.update_many({}, {"$set": {"late": True}}, expires_at=datetime.now(timezone.utc))
            while self.store.checkpoints.history(first)[-1]["op"] != "expire":
                time.sleep(0.05)
        first = self.store.checkpoints.find_one({"kind": "checkpoint"}, sort={"position": -1})["_id"]
        graph = StateGraph(MessagesState).add_node(expire).add_edge(START, "expire").compile(saver)
        graph.invoke({"messages": ["two"]}, thread("t"), durability="exit")
        self.assertEqual(said(saver), ["one", "two"])

    def test_a_read_of_an_older_checkpoint_hides_no_fork(self):
        saver = LockstepSaver(self.store)
        say(saver, "first")
        first = chat_on(saver).get_state(thread("t")).config

        def meanwhile(_):
            in_another_thread(lambda: say(saver, "fast"), lambda: chat_on(saver).get_state(first))
        graph = StateGraph(MessagesState).add_node(meanwhile).add_edge(START, "meanwhile").compile(saver)
        graph.invoke({"messages": ["slow"]}, thread("t"), durability="exit")
        self.assertEqual([said(saver, fork) for fork in saver.forks(thread("t"))], [["first", "fast"]])

    def test_a_subgraph_that_saves_only_when_it_waits_shares_the_history_of_its_caller(self):
        inner = StateGraph(MessagesState).add_node("ask", lambda _: {"messages": [interrupt("?")]}).add_edge(START, "ask").compile()
        graph = StateGraph(MessagesState).add_node("inner", inner).add_edge(START, "inner").compile(LockstepSaver(self.store))
        for _ in range(40):
            graph.invoke({"messages": [os.urandom(2000).hex()]}, thread("t"), durability="exit")
            graph.invoke(Command(resume="yes"), thread("t"), durability="exit")
        self.assertEqual(len(graph.get_state(thread("t")).values["messages"]), 80)
        self.assertLess(stored_bytes(self.store), 6 * 40 * 4000)

    def test_a_delta_channel_is_due_for_a_snapshot_and_refused_without_its_ancestors(self):
        saver = LockstepSaver(self.store)
        say(saver, "one")
        latest = saver.get_tuple(thread("t"))
        del latest.checkpoint["channel_values"]["messages"]
        saver.put(latest.parent_config, latest.checkpoint, {**latest.metadata, "counters_since_delta_snapshot": {"messages": [1, 1]}}, {})
        self.assertGreater(saver.get_tuple(thread("t")).metadata["counters_since_delta_snapshot"]["messages"][0], 10 ** 9)
        self.store.checkpoints.delete_many({"kind": "checkpoint", "position": latest.parent_config["configurable"]["checkpoint_id"]})
        with self.assertRaisesRegex(LockstepError, "E_INCOMPLETE"):
            saver.get_tuple(thread("t"))

    def test_a_call_that_joins_a_running_step_adds_no_delta_to_that_runs_branch(self):
        """This LangGraph has no DeltaChannel. So the test adds its counters to real runs, and stands in for its walk."""
        class Counting(LockstepSaver):
            def put(self, config, checkpoint, metadata, new_versions):
                return super().put(config, checkpoint, {**metadata, "counters_since_delta_snapshot": {"log": [1, 1]}}, new_versions)

        def last_step(saver, *, config, channels):
            parent = saver.get_tuple(saver.get_tuple(config).parent_config)
            return [value for _, channel, value in parent.pending_writes if channel in channels]

        saver = Counting(self.store)
        second = StateGraph(State).add_node("node", lambda _: {"log": ["second"]}).add_edge(START, "node").compile(saver)
        visits = {"continues": lambda config: second.invoke(None, config),
                  "commands": lambda config: second.invoke(Command(update={"log": ["also"]}), config),
                  "updates": lambda config: second.update_state(config, {"log": ["edit"]}, as_node="node")}
        for name, visit in visits.items():
            with self.subTest(name), mock.patch.object(BaseCheckpointSaver, "get_delta_channel_history", last_step, create=True):
                def slow(_):
                    in_another_thread(lambda: visit(thread(name)))
                    return {"log": ["first"]}

                first = StateGraph(State).add_node("node", slow).add_edge(START, "node").compile(saver)
                first.invoke({"log": []}, thread(name), durability="sync")
                ends = {found.checkpoint["channel_values"]["log"][-1]: found.config for found in saver.list(thread(name))
                        if found.checkpoint["channel_values"].get("log")}
                self.assertEqual(len(ends), 2)
                self.assertEqual(saver.get_delta_channel_history(config=ends["first"], channels=["log"]), [["first"]])
                self.assertEqual(asyncio.run(saver.aget_delta_channel_history(config=ends["first"], channels=["log"])), [["first"]])
                copy = first.update_state(ends["first"], None, as_node="__copy__")
                self.assertEqual(saver.get_delta_channel_history(config=copy, channels=["log"]), [["first"]])

    def test_a_read_of_an_older_checkpoint_hides_no_fork_of_an_update(self):
        saver = LockstepSaver(self.store)
        say(saver, "first")
        first = chat_on(saver).get_state(thread("t")).config

        def meanwhile(_):
            in_another_thread(lambda: say(saver, "turn"), lambda: chat_on(saver).get_state(first))
            return END
        builder = StateGraph(MessagesState).add_node("node", lambda _: {}).add_edge(START, "node").add_conditional_edges("node", meanwhile)
        builder.compile(saver).update_state(thread("t"), {"messages": ["edit"]}, as_node="node")
        self.assertEqual(len(saver.forks(thread("t"))), 1)

    def test_an_update_in_place_of_a_waiting_node_is_no_fork(self):
        saver = LockstepSaver(self.store)
        quiz_on(saver).invoke({"log": []}, thread("t"), durability="exit")
        quiz_on(saver).update_state(thread("t"), {"log": ["approved"]}, as_node="ask")
        self.assertEqual(saver.forks(thread("t")), [])

    def test_a_deletion_between_any_two_writes_of_a_run_leaves_nothing(self):
        saver = LockstepSaver(self.store)
        inner = StateGraph(MessagesState).add_node("reply", lambda _: {"messages": ["x" * 300_000]}).add_edge(START, "reply").compile()
        graph = StateGraph(MessagesState).add_node("inner", inner).add_edge(START, "inner").compile(saver)
        write, writes_left = saver._blocks.write, 0

        def delete_then_write(*arguments):
            nonlocal writes_left
            writes_left -= 1
            if writes_left == 0:
                saver.delete_thread("t")
            write(*arguments)

        saver._blocks.write = delete_then_write
        for count in range(1, 11):
            say(saver, "secret")
            writes_left = count
            with warnings.catch_warnings():
                warnings.simplefilter("ignore", LockstepWarning)
                graph.invoke({"messages": ["two"]}, thread("t"), durability="sync")
            self.assertEqual(self.store.checkpoints.count_documents({}), 0, count)

    def test_the_adapters_read_on_a_read_only_file_system(self):
        if subprocess.run(["unshare", "-rm", "true"]).returncode:
            self.skipTest("there are no user namespaces")
        say(LockstepSaver(self.store), "kept")
        LockstepStore(self.store, ttl={"default_ttl": 600}).put(("ann",), "drink", {"text": "green tea"})
        self.store.close()
        read = ("import sys, python_langgraph_test as t; store = t.Store(sys.argv[1]);"
                "print(t.said(t.LockstepSaver(store)), t.LockstepStore(store).search(('ann',), query='tea')[0].key)")
        done = subprocess.run(["unshare", "-rm", "sh", "-c", 'mount --bind -o ro "$0" "$0" && exec "$@" "$0"', self.directory,
                               sys.executable, "-c", read], capture_output=True, text=True,
                              env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})
        self.assertEqual(done.stdout, "['kept'] drink\n", done.stderr)

    def test_a_deletion_at_the_quota_frees_the_values_of_deleted_threads(self):
        def sync():
            self.store.sync(os.environ["SMALL_HUB"], os.environ["SMALL_TOKEN"], tenant="acme", ns="full")
        saver = LockstepSaver(self.store)
        with self.assertRaisesRegex(lockstep_docs.LockstepError, "E_QUOTA"):
            for _ in range(100):
                saver.delete_thread("t")
                sync()
                say(saver, os.urandom(16_000).hex())
                sync()
        saver.delete_thread("t")
        sync()
        self.assertEqual(self.store.checkpoints.count_documents({}), 0)


class Devices(StoreCase):
    def setUp(self):
        super().setUp()
        self.laptop, self.phone, self.tablet = self.store, Store(self.directory + "2"), Store(self.directory + "3")
        self.addCleanup(self.phone.close)
        self.addCleanup(self.tablet.close)
        self.enterContext(warnings.catch_warnings())
        warnings.filterwarnings("ignore", ".*has forked")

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

    def states_after_pruning_beside(self, offline, layout=2):
        builder = StateGraph(State).add_node("step", lambda _: {}).add_edge(START, "step")
        savers = LockstepSaver(self.laptop, layout=layout), offline, LockstepSaver(self.tablet)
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
        older = LockstepSaver(self.phone, layout=1)
        older._begin_run = lambda *_: None
        states = self.states_after_pruning_beside(older, 1)
        self.assertEqual(states, [{"log": [1, 3], "note": "a"}] * 4 + [{"log": [1, 2], "note": "b"}, {}])

    def test_pruning_spares_an_offline_branch_in_layout_1(self):
        self.assertEqual(self.states_after_pruning_beside(LockstepSaver(self.phone, layout=1), 1), [{"log": [1, 3], "note": "a"}] * 6)

    def test_a_short_turn_syncs_little_after_a_long_one(self):
        say(LockstepSaver(self.laptop), os.urandom(100_000).hex())
        hub = urlsplit(os.environ["LOCKSTEP_HUB"])
        received = []

        class Relay(socketserver.BaseRequestHandler):
            def handle(self):
                with socket.create_connection((hub.hostname, hub.port)) as upstream:
                    while data := (source := select.select([self.request, upstream], [], [])[0][0]).recv(1 << 16):
                        received.append(len(data))
                        (upstream if source is self.request else self.request).sendall(data)

        with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
            relay.daemon_threads = True
            threading.Thread(target=relay.serve_forever, daemon=True).start()
            self.addCleanup(relay.shutdown)

            def moved(store):
                received.clear()
                store.sync(f"http://127.0.0.1:{relay.server_address[1]}", os.environ["LOCKSTEP_TOKEN"], tenant="acme", ns="traffic")
                return sum(received)

            # The oldest document of the namespace is a large one.
            self.tablet.large.insert_one({"text": "x" * 100_000})
            moved(self.tablet)
            self.assertLess(moved(self.laptop), 1.1 * moved(self.phone))
            say(LockstepSaver(self.phone), "hi")
            self.assertLess(moved(self.phone), 20_000)

    def test_a_fork_is_reported_and_outlives_pruning(self):
        here, there = LockstepSaver(self.laptop), LockstepSaver(self.phone)
        say(here, "first")
        self.sync(self.laptop, self.phone)
        say(here, "laptop")
        say(there, "phone")
        self.sync(self.laptop, self.phone, self.laptop)
        for saver in here, there:
            with self.assertWarnsRegex(LockstepWarning, "'t' has forked"):
                self.assertEqual(said(saver), ["first", "phone"])
        say(here, "more")
        here.copy_thread("t", "copy")
        here.prune(["t", "copy"])
        self.sync(self.laptop, self.tablet)
        later = LockstepSaver(self.tablet)
        for config in thread("copy"), thread("t"):
            fork, = later.forks(config)
            self.assertEqual([said(later, config), said(later, fork)], [["first", "phone", "more"], ["first", "laptop"]])
        later.dismiss_fork(fork)
        later.prune(["t"])
        self.assertEqual([later.forks(thread("t")), len(list(later.list(thread("t"))))], [[], 1])

    def test_taking_turns_and_time_travel_are_not_forks(self):
        here, there = LockstepSaver(self.laptop), LockstepSaver(self.phone)
        warnings.simplefilter("error", LockstepWarning)
        say(here, "a")
        earlier = chat_on(here).get_state(thread("t")).config
        say(here, "undone")
        self.laptop.close()
        self.open()
        self.laptop, here = self.store, LockstepSaver(self.store)
        chat_on(here).invoke({"messages": ["b"]}, earlier)
        self.sync(self.laptop, self.phone)
        say(there, "c")
        self.sync(self.phone, self.laptop)
        self.assertEqual([said(here), here.forks(thread("t"))], [["a", "b", "c"], []])

    def test_the_answer_that_a_subgraph_did_not_end_with_is_a_fork(self):
        for first, expected in ("a", [["b", "bye"], ["a"]]), ("bye", [["bye"], ["b"]]):
            here, there = LockstepSaver(self.laptop, first), LockstepSaver(self.phone, first)
            form_on(here).invoke({"log": []}, thread("t"))
            self.sync(self.laptop, self.phone)
            for saver, text in (here, first), (there, "b"):
                form_on(saver).invoke(Command(resume=text), thread("t"))
            self.sync(self.laptop, self.phone, self.laptop)
            with self.assertWarnsRegex(LockstepWarning, "has forked"):
                if form_on(here).get_state(thread("t")).next:
                    form_on(here).invoke(Command(resume="bye"), thread("t"))
            self.assertEqual(answers(here), expected)
            here.prune(["t"])
            self.sync(self.laptop, self.phone)
            self.assertEqual(answers(there), expected)

    def test_answers_of_two_stores_to_a_node_that_asks_again_are_reported(self):
        for at, (texts, expected) in enumerate([("a", [["a", "b"]]), ("axy", [["a", "b"]]), ("b", [])]):
            here, there = (LockstepSaver(store, f"case{at}") for store in (self.laptop, self.phone))
            quiz_on(here).invoke({"log": []}, thread("t"))
            self.sync(self.laptop, self.phone)
            for saver, text in [*((here, text) for text in texts), (there, "b")]:
                quiz_on(saver).invoke(Command(resume=text), thread("t"))
            self.sync(self.laptop, self.phone, self.laptop)
            for saver in here, there:
                with self.assertWarnsRegex(LockstepWarning, "has forked") if expected else contextlib.nullcontext():
                    saver.get_tuple(thread("t"))
                self.assertEqual(lost_answers(saver), expected)

    def test_updates_and_large_answers_of_two_stores_at_a_waiting_node_are_reported(self):
        cases = [(lambda text: Command(update={"note": text}), r"^\[\[\[\['note', 'a'\]\], \[\['note', 'b'\]\]\]\]$"),
                 (lambda text: Command(resume=text * 20_000), r"^\[\['<200\d\d bytes[^>]*>', '<200\d\d bytes[^>]*>'\]\]$")]
        for at, (command, expected) in enumerate(cases):
            here, there = (LockstepSaver(store, f"case{at}") for store in (self.laptop, self.phone))
            quiz_on(here).invoke({"log": []}, thread("t"))
            self.sync(self.laptop, self.phone)
            for saver, text in (here, "a"), (there, "b"):
                quiz_on(saver).invoke(command(text), thread("t"))
            self.sync(self.laptop, self.phone, self.laptop)
            self.assertRegex(str(lost_answers(here)), expected)

    def test_an_answer_beside_a_new_turn_is_reported_unless_the_turn_saw_it(self):
        cases = itertools.product((form_on, quiz_on), ("async", "exit"), ("saw", "missed", "pruned", "pruned first"))
        for at, (graph, durability, case) in enumerate(cases):
            here, there = (LockstepSaver(store, f"case{at}") for store in (self.laptop, self.phone))
            graph(here).invoke({"log": []}, thread("t"), durability=durability)
            self.sync(self.laptop, self.phone)
            graph(here).invoke(Command(resume="a"), thread("t"), durability=durability)
            if case == "saw":
                self.sync(self.laptop, self.phone)
            if case == "pruned first":
                here.prune(["t"])
            graph(there).invoke({"log": []}, thread("t"), durability=durability)
            if case == "pruned":
                there.prune(["t"])
            self.sync(self.laptop, self.phone, self.laptop)
            # With "exit", LangGraph keeps a subgraph's answer only in that subgraph's state.
            expected = [] if case == "saw" else [[]] if (graph, durability) == (form_on, "exit") else [["a"]]
            for saver in here, there:
                with self.assertWarnsRegex(LockstepWarning, "has forked") if expected else contextlib.nullcontext():
                    saver.get_tuple(thread("t"))
                saver.prune(["t"])
                self.assertEqual(lost_answers(saver), expected, (graph, durability, case))
            if graph is form_on and case == "missed":
                self.assertEqual(graph(here).get_state(*here.forks(thread("t")), subgraphs=True).tasks[0].state.values["log"], ["a"])

    def test_a_fork_with_as_many_checkpoints_as_were_pruned_is_reported(self):
        here, there = LockstepSaver(self.laptop), LockstepSaver(self.phone)
        say(here, "first")
        here.prune(["t"])
        self.sync(self.laptop, self.phone)
        say(there, "phone")
        say(here, "laptop")
        LockstepSaver(self.laptop).prune(["t"])
        self.sync(self.phone, self.laptop)
        with self.assertWarnsRegex(LockstepWarning, "has forked"):
            here.get_tuple(thread("t"))

    def test_an_edit_beside_an_offline_turn_is_a_fork(self):
        for order in 1, -1:
            here, there = (LockstepSaver(store, f"order{order + 1}") for store in (self.laptop, self.phone))
            say(here, "a")
            earlier = here.get_tuple(thread("t")).config
            say(here, "b")
            self.sync(self.laptop, self.phone)
            for saver, text, config in [(there, "phone", thread("t")), (here, "edited", earlier)][::order]:
                chat_on(saver).invoke({"messages": [text]}, config)
            self.sync(self.laptop, self.phone, self.laptop)
            here.prune(["t"])
            self.assertCountEqual([said(here, config) for config in (thread("t"), *here.forks(thread("t")))],
                                  [["a", "edited"], ["a", "b", "phone"]])

    def test_a_turn_in_a_restored_backup_is_a_fork(self):
        say(LockstepSaver(self.laptop), "first")
        self.sync(self.laptop)
        self.laptop.close()
        shutil.copytree(self.directory, self.directory + "4")
        with Store(self.directory) as original, Store(self.directory + "4") as restored:
            for store, text in (original, "original"), (restored, "restored"):
                say(LockstepSaver(store), text)
                self.sync(store)
            saver = LockstepSaver(restored)
            saver.prune(["t"])
            self.assertEqual([said(saver, fork) for fork in saver.forks(thread("t"))], [["first", "original"]])

    def test_a_turn_from_a_slow_clock_is_the_latest(self):
        here = LockstepSaver(self.laptop, layout=2)
        for there in LockstepSaver(self.phone), saver_of_0_5(self, self.phone):
            here.delete_thread("t")
            say(here, "a")
            self.sync(self.laptop, self.phone)
            with clock(-5):
                say(there, "b")
            self.sync(self.phone, self.laptop)
            here.prune(["t"])
            self.assertEqual([said(here), here.forks(thread("t"))], [["a", "b"], []])

    def test_three_devices_with_wrong_clocks_lose_no_turn(self):
        stores = self.laptop, self.phone, self.tablet
        for seed in range(3):
            draw, texts = random.Random(seed), set()
            savers = [LockstepSaver(store, f"seed{seed}") for store in stores]
            for _ in range(30):
                device, action = draw.randrange(3), draw.choice(["say", "say", "sync", "sync", "prune"])
                if action == "sync":
                    self.sync(stores[device])
                    continue
                expected = said(savers[device])
                if action == "prune":
                    savers[device].prune(["t"])
                else:
                    expected.append(draw.randbytes(600).hex())
                    with clock(draw.randint(-9, 9)):
                        shapes(lambda: "ok")["subgraph"].compile(savers[device]).invoke({"messages": expected[-1:]}, thread("t"))
                texts.update(expected)
                self.assertTrue(said(savers[device]) == expected, seed)
            self.sync(*stores, *stores)
            views = [[said(saver, config) for config in (thread("t"), *saver.forks(thread("t")))] for saver in savers]
            self.assertTrue(views[0] == views[1] == views[2] and set(sum(views[0], [])) == texts, seed)

    def test_a_synced_thread_stays_readable_while_it_has_a_turn_of_release_0_5(self):
        older, newer = saver_of_0_5(self, self.laptop), LockstepSaver(self.phone)
        graph = shapes(lambda: os.urandom(2000).hex())["subgraph"].compile(newer)

        def talk():
            self.sync(self.laptop, self.phone)
            for _ in range(6):
                graph.invoke({"messages": ["more"]}, thread("t"))
            self.sync(self.phone, self.laptop)

        say(older, "first")
        talk()
        self.assertTrue(said(older) == said(newer))
        newer.prune(["t"])
        talk()
        self.assertRaisesRegex(NotImplementedError, "layout 3; upgrade lockstep-docs", said, older)

    def test_blocks_that_are_left_do_not_lock_release_0_5_out(self):
        older, newer = saver_of_0_5(self, self.laptop), LockstepSaver(self.laptop)
        for make_readable in lambda: newer.delete_thread("t"), lambda: say(LockstepSaver(self.laptop, layout=2), "back"):
            say(LockstepSaver(self.laptop, layout=3), os.urandom(2000).hex())
            self.sync(self.laptop)
            make_readable()
            say(older, "old")
            say(newer, "new")
            self.assertEqual(said(older)[-2:], ["old", "new"])

    def test_release_0_5_neither_misreads_nor_harms_a_newer_thread(self):
        older, newer = saver_of_0_5(self, self.laptop, offline_grace=timedelta(microseconds=1)), LockstepSaver(self.phone, layout=3)
        texts = [os.urandom(2000).hex() for _ in range(4)]
        chat_on(older).invoke({"messages": texts[:1]}, {**thread("t"), "metadata": {"run_id": "first"}})
        self.sync(self.laptop, self.phone)
        with clock(-5):
            say(newer, texts[1])
        self.sync(self.phone, self.laptop)
        for call in lambda: said(older), lambda: say(older, "x"), lambda: older.prune(["t"]), lambda: list(older.list(None)):
            self.assertRaisesRegex(NotImplementedError, "layout 3; upgrade lockstep-docs", call)
        older.delete_for_runs(["first"])
        older.copy_thread("t", "copy")
        older.delete_thread("t")
        say(newer, texts[2])
        self.sync(self.phone)
        self.collect(older)
        self.sync(self.tablet)
        self.assertTrue([said(LockstepSaver(self.tablet), thread(id)) for id in ("copy", "t")] == [texts[:2], texts[:3]])
        say(LockstepSaver(self.laptop, layout=2), texts[3])
        self.assertTrue(said(older) == texts)
        for id in "t", "copy":
            older.delete_thread(id)
        self.collect(older)
        self.assertEqual(self.laptop.checkpoints.count_documents({}), 0)

    def collect(self, saver, syncs=True):
        """Enough calls for a release to pass all its stages."""
        for _ in range(4):
            saver.prune([])
            self.sync(*[self.laptop] * syncs)

    def test_deleted_values_go_once_the_hub_has_confirmed_the_grace(self):
        patient, hasty = LockstepSaver(self.laptop, "patient"), LockstepSaver(self.laptop, offline_grace=timedelta(microseconds=1))
        for saver in patient, hasty:
            say(saver, "a" * 300_000, "b")
            self.sync(self.laptop)
            saver.delete_thread("t")
            self.assertEqual(said(saver), [])
        self.collect(hasty, syncs=False)
        self.assertGreater(self.laptop.checkpoints.count_documents({"kind": "chunk"}), 0)
        self.collect(hasty)
        self.collect(patient)
        self.sync(self.phone)
        self.assertEqual(self.phone.checkpoints.count_documents({}), 0)
        self.assertGreater(self.phone.patient.count_documents({"kind": "chunk"}), 0)

    def deleted_beside_a_turn(self, deleter):
        say(LockstepSaver(self.laptop, layout=3), "a" * 300_000, "b")
        self.sync(self.laptop, self.phone)
        deleter.delete_thread("t")
        there = LockstepSaver(self.phone, layout=3)
        say(there, "c")
        return there

    def test_a_turn_within_the_grace_keeps_a_deleted_thread(self):
        here = LockstepSaver(self.laptop, offline_grace=timedelta(microseconds=1))
        self.deleted_beside_a_turn(here)
        self.sync(self.phone)
        self.collect(here)
        self.sync(self.tablet)
        self.assertEqual(said(LockstepSaver(self.tablet)), ["a" * 300_000, "b", "c"])
        self.assertEqual(self.tablet.checkpoints.count_documents({"kind": "release"}), 0)

    def check_that_the_phone_restores(self, deleter):
        there = self.deleted_beside_a_turn(deleter)
        before = self.phone.checkpoints.count_documents({"kind": "chunk"})
        self.sync(self.laptop, self.phone)
        self.assertLess(self.phone.checkpoints.count_documents({"kind": "chunk"}), before)
        said(there)
        self.sync(self.phone, self.tablet)
        self.assertEqual(said(LockstepSaver(self.tablet)), ["a" * 300_000, "b", "c"])

    def test_a_turn_after_the_grace_restores_a_deleted_thread(self):
        self.check_that_the_phone_restores(LockstepSaver(self.laptop, offline_grace=timedelta(0)))

    def test_a_turn_restores_what_release_0_4_deleted(self):
        self.check_that_the_phone_restores(released(self, "saver").LockstepSaver(self.laptop))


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

    def test_without_a_model_a_query_is_ranked_by_words(self):
        items = LockstepStore(self.store)
        items.put(("u", "ann"), "drink", {"facts": [{"text": "Ann bought green tea"}], "n": 1})
        items.put(("u", "ann"), "hidden", {"text": "tea"}, index=False)
        items.put(("u", "ann"), "titled", {"title": "Oslo", "body": "tea"}, index=["title"])
        items.put(("u", "bob"), "drink", {"text": "Bob has some tea now and then", "n": 2})
        items.put(("u", "ann"), "note", {"text": "a note"})

        def found(prefix, query, **options):
            return [(item.namespace[1], item.key) for item in items.search(prefix, query=query, **options) if item.score]

        self.assertEqual(found(("u", "ann"), "Which teas?"), [("ann", "drink")])
        self.assertEqual(found(("u",), "green tea"), [("ann", "drink"), ("bob", "drink")])
        self.assertEqual(found(("u",), "green tea", offset=1, limit=1), [("bob", "drink")])
        self.assertEqual(found(("u",), "green tea", filter={"n": {"$gt": 1}}), [("bob", "drink")])
        self.assertEqual([found(("u",), "Oslo"), found(("v",), "tea")], [[("ann", "titled")], []])
        self.assertEqual(len(items.search(("u", "ann"), query="tea", limit=2000)), 4)
        self.assertEqual(found(("u", "ann"), "Oslo " * 20_000), [("ann", "titled")])
        items.put(("u", "bob"), "note", {"text": "a note"})
        self.assertCountEqual(found(("u",), "note"), [("ann", "note"), ("bob", "note")])

    def test_items_of_release_0_4_are_ranked(self):
        older, items = released(self, "store").LockstepStore(self.store), LockstepStore(self.store)
        older.put(("u",), "old", {"text": "green tea"})
        frozen = mock.Mock(**{"now.return_value": datetime.now(timezone.utc)})
        with mock.patch(f"{older.__module__}.datetime", frozen), mock.patch(f"{items.__module__}.datetime", frozen):
            items.put(("u",), "changed", {"text": "black tea"})
            older.put(("u",), "changed", {"text": "coffee"})
        for query, key in ("tea", "old"), ("coffee", "changed"):
            self.assertEqual([item.key for item in items.search(("u",), query=query) if item.score], [key])
        self.assertEqual(older.get(("u",), "old").value, {"text": "green tea"})

    def test_the_last_put_wins_and_is_found_whatever_the_clock(self):
        items = LockstepStore(self.store)
        for days, text in (400, "green tea"), (-400, "black coffee"):
            with mock.patch("lockstep_docs.langgraph.store.datetime", now=lambda zone: datetime.now(zone) + timedelta(days)):
                items.put(("u",), "drink", {"text": text})
            self.assertEqual([item.value for item in items.search(("u",), query=text) if item.score], [{"text": text}])

    def test_ttl(self):
        store = LockstepStore(self.store, "items", ttl={"default_ttl": 60})
        store.put(("u",), "gone", {}, ttl=-1)
        store.put(("u",), "kept", {})
        for minutes in 30, 600:  # the second is from a device whose clock is ahead
            expires = datetime.now(timezone.utc) + timedelta(minutes=minutes)
            self.items.update_many({}, {"$set": {"expires": expires}})
            self.assertEqual([item.key for item in store.search(("u",))], ["kept"])
            self.assertEqual([self.items.count_documents({"expires": {test: expires}}) for test in ("$gt", "$lt")], [minutes < 60, 0])
        store.put(("u",), "kept", {}, ttl=None)
        self.assertIsNone(self.items.find_one()["expires"])


if __name__ == "__main__":
    unittest.main()
