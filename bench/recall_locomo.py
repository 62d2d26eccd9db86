#!/usr/bin/env python3
"""How much of the evidence for LoCoMo's questions does recall return, and how much does SQLite's FTS5?

LoCoMo is data/locomo10.json of github.com/snap-research/locomo (Maharana et al., ACL 2024; CC BY-NC 4.0).
bench/README.md has the method.
"""
import argparse
import ctypes
import json
import re
import sqlite3
import statistics
import tempfile
import time
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any, Callable

LIMITS = (5, 10, 25)
TUNING = 3  # the first conversations of the file; the ranking was tuned on these only
UNANSWERABLE = 5  # LoCoMo's category of adversarial questions

Search = Callable[[str], list[str]]


@dataclass
class Conversation:
    name: str
    turns: list[dict[str, Any]]  # id, text, at, thread, author; oldest first
    questions: list[tuple[str, set[str]]]  # with the ids of their evidence


def read_conversation(sample: dict[str, Any]) -> Conversation:
    turns = []
    for name, session in sample["conversation"].items():
        if not re.fullmatch(r"session_\d+", name):
            continue
        at = datetime.strptime(sample["conversation"][name + "_date_time"], "%I:%M %p on %d %B, %Y")
        for turn in session:
            text = f"{turn['speaker']}: {turn['text']} {turn.get('blip_caption', '')}"
            turns.append({"id": turn["dia_id"], "text": text, "at": {"$date": at.isoformat() + "Z"},
                          "thread": name, "author": turn["speaker"]})
    turns.sort(key=lambda turn: turn["at"]["$date"])
    ids = {turn["id"] for turn in turns}
    questions = [(qa["question"], ids.intersection(re.findall(r"D\d+:\d+", " ".join(qa["evidence"]))))
                 for qa in sample["qa"] if qa["category"] != UNANSWERABLE]
    return Conversation(sample["sample_id"], turns, [(question, evidence) for question, evidence in questions if evidence])


class Lockstep:
    def __init__(self, library: Path, directory: str) -> None:
        self.library = ctypes.CDLL(str(library))
        self.store = ctypes.c_uint64()
        self.call(self.library.lockstep_docs_open_json, directory.encode(), b'{"durability": "async"}', ctypes.byref(self.store))

    def call(self, function: Any, *arguments: Any) -> Any:
        text = ctypes.c_char_p()
        function(*arguments, ctypes.byref(text))
        reply = json.loads(text.value or b"{}")
        self.library.lockstep_docs_free(text)
        if not reply.get("ok"):
            raise RuntimeError(reply)
        return reply

    def run(self, **command: Any) -> Any:
        return self.call(self.library.lockstep_docs_run_json, self.store, json.dumps(command).encode())

    def search(self, conversation: Conversation, **weights: float) -> Search:
        fields = {"limit": max(LIMITS), "now": conversation.turns[-1]["at"], "weights": weights}
        return lambda question: [result["id"] for result in self.run(recall=conversation.name, query=question, **fields)["results"]]

    def copy_plain(self, conversation: Conversation) -> Conversation:
        plain = replace(conversation, name=conversation.name + "-plain")
        for turn in conversation.turns:
            self.run(remember=plain.name, id=turn["id"], text=turn["text"], at=turn["at"])
        return plain

    def close(self) -> None:
        self.library.lockstep_docs_close(self.store, None, None)


def fts5(conversation: Conversation, tokenizer: str, ignored: set[str]) -> Search:
    database = sqlite3.connect(":memory:")
    database.execute(f"CREATE VIRTUAL TABLE turns USING fts5(id UNINDEXED, text, tokenize='{tokenizer}')")
    database.executemany("INSERT INTO turns VALUES (:id, :text)", conversation.turns)

    def search(question: str) -> list[str]:
        words = set(re.findall(r"\w+", question.lower()))
        match = " OR ".join(f'"{word}"' for word in sorted(words - ignored or words))
        return [row[0] for row in database.execute("SELECT id FROM turns(?) ORDER BY rank LIMIT ?", (match, max(LIMITS)))]
    return search


def lockstep_stop_words() -> set[str]:
    source = (Path(__file__).resolve().parents[1] / "docs-memory/memory/wording.cc").read_text()
    return set(re.findall(r"\w+", source.split("kStopWords =")[1].split(";")[0]))


def report(name: str, conversations: list[Conversation], make_search: Callable[[Conversation], Search]) -> None:
    shares, seconds = [], []
    for conversation in conversations:
        search = make_search(conversation)
        for question, evidence in conversation.questions:
            start = time.process_time()
            found = search(question)
            seconds.append(time.process_time() - start)
            shares.append([len(evidence.intersection(found[:limit])) / len(evidence) for limit in LIMITS])
    means = " | ".join(f"{statistics.mean(column):.3f}" for column in zip(*shares))
    print(f"| {name} | {means} | {statistics.mean(seconds) * 1000:.2f} ms |")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory")
    parser.add_argument("data", type=Path, help="locomo10.json")
    parser.add_argument("--tuning", action="store_true", help="use the three tuning conversations instead of the other seven")
    arguments = parser.parse_args()
    conversations = [read_conversation(sample) for sample in json.loads(arguments.data.read_bytes())]
    conversations = conversations[:TUNING] if arguments.tuning else conversations[TUNING:]
    with tempfile.TemporaryDirectory() as directory:
        store = Lockstep(arguments.build / "lib/liblockstep-docs.so", directory)
        start = time.process_time()
        written = [store.run(remember=one.name, **turn) for one in conversations for turn in one.turns]
        each_ms = (time.process_time() - start) * 1000 / len(written)
        print(f"{len(written)} turns, {each_ms:.2f} ms of CPU time for each remember")
        print(f"{sum(len(one.questions) for one in conversations)} questions; SQLite {sqlite3.sqlite_version}\n")
        print("| Search |", *(f"Recall@{limit} |" for limit in LIMITS), "CPU time per question |")
        print("|---" * (len(LIMITS) + 2) + "|")
        report("FTS5, default tokenizer", conversations, lambda one: fts5(one, "unicode61", set()))
        report("FTS5, Porter stemmer", conversations, lambda one: fts5(one, "porter", set()))
        report("FTS5, Porter stemmer, Lockstep's stop words", conversations, lambda one: fts5(one, "porter", lockstep_stop_words()))
        report("Lockstep, without `thread` and `author`", conversations, lambda one: store.search(store.copy_plain(one)))
        report("Lockstep, weights of thread, author and time 0", conversations, lambda one: store.search(one, thread=0, author=0, time=0))
        report("Lockstep, weights of author and time 0", conversations, lambda one: store.search(one, author=0, time=0))
        report("Lockstep, weight of time 0", conversations, lambda one: store.search(one, time=0))
        report("Lockstep, defaults", conversations, store.search)
        store.close()


if __name__ == "__main__":
    main()
