#!/usr/bin/env python3
"""How much of the evidence for a question does recall return, and how much do SQLite's FTS5 and the cosine alone?

bench/README.md has the method and credits the data sets. A set that is missing is skipped.
"""
import argparse
import base64
import ctypes
import importlib
import json
import random
import re
import sqlite3
import statistics
import subprocess
import tempfile
from contextlib import closing
from dataclasses import replace
from functools import cache, partial
from pathlib import Path
from typing import Any, Callable

from recall_sets import READERS, UNRELATED_QUESTIONS, Conversation, read_unrelated

LIMIT = 10
THRESHOLD = 0.3
UNRELATED_PER_SET = 200
RESAMPLES = 2000
FIELDS_BY_ROW: dict[str, tuple[str, ...]] = {
    "all": ("thread", "author", "at"), "text": (), "thread": ("thread",), "author": ("author",), "at": ("at",)}
DEFAULT_ROWS = (*FIELDS_BY_ROW, "mcp")

# For each question of a conversation, the scores of the results by their ids.
Found = list[dict[str, float]]
Search = Callable[[Conversation], Found]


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

    def close(self) -> None:
        self.library.lockstep_docs_close(self.store, None, None)


def lockstep_stop_words() -> set[str]:
    source = (Path(__file__).resolve().parents[1] / "docs-memory/memory/wording.cc").read_text()
    return set(re.findall(r"\w+", source.split("kStopWords =")[1].split(";")[0]))


def search_fts5(conversation: Conversation) -> Found:
    ignored = lockstep_stop_words()
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE VIRTUAL TABLE turns USING fts5(id UNINDEXED, text, tokenize='porter')")
        database.executemany("INSERT INTO turns VALUES (:id, :text)", conversation.turns)
        found = []
        for question, _ in conversation.questions:
            words = set(re.findall(r"\w+", question.lower()))
            match = " OR ".join(f'"{word}"' for word in sorted(words - ignored or words))
            found.append(dict(database.execute("SELECT id, -rank FROM turns(?) ORDER BY rank LIMIT ?", (match, LIMIT))))
        return found


@cache
def load_model() -> Any:
    """WordLlama's static embeddings, from the weights in its package."""
    package = importlib.import_module("wordllama")
    return package.WordLlama.load(cache_dir=Path(package.__path__[0]), disable_download=True)


@cache
def embedding_of(text: str) -> Any:
    return load_model().embed([text], norm=True)[0]


def vector_of(text: str) -> dict[str, Any]:
    packed = b"\x27\0" + embedding_of(text).astype("<f4").tobytes()  # BSON's vector of float32
    return {"vector": {"$binary": {"base64": base64.b64encode(packed).decode(), "subType": "09"}}}


def search_cosine(conversation: Conversation) -> Found:
    matrix = importlib.import_module("numpy").array([embedding_of(turn["text"]) for turn in conversation.turns])
    rows = (matrix @ embedding_of(question) for question, _ in conversation.questions)
    return [{conversation.turns[place]["id"]: cosines[place] for place in (-cosines).argsort()[:LIMIT]} for cosines in rows]


def scores_of(reply: dict[str, Any]) -> dict[str, float]:
    """MCP leaves out scores to fit its budget."""
    return {result["id"]: result.get("score", 0) for result in reply["results"]}


def search_library(build: Path, fields: tuple[str, ...], conversation: Conversation,
                   embed: Callable[[str], dict[str, Any]] = lambda text: {}) -> Found:
    fields = tuple(field for field in fields if field in conversation.turns[0])
    now = {"now": conversation.turns[-1]["at"], "timeZone": "UTC"} if "at" in fields else {}
    with tempfile.TemporaryDirectory() as directory, closing(Lockstep(build / "lib/liblockstep-docs.so", directory)) as store:
        documents = [{"_id": turn["id"], "position": place, **{field: turn[field] for field in ("text", *fields)}, **embed(turn["text"])}
                     for place, turn in enumerate(conversation.turns)]
        store.run(insert="turns", documents=documents)
        return [scores_of(store.run(recall="turns", query=question, limit=LIMIT, **now, **embed(question)))
                for question, _ in conversation.questions]


def search_mcp(build: Path, conversation: Conversation) -> Found:
    """Passes only the required arguments, so an answer has at most 8000 characters and each recall counts as a use."""
    with tempfile.TemporaryDirectory() as directory:
        with closing(Lockstep(build / "lib/liblockstep-docs.so", directory)) as store:  # faster than a durable tool call for each turn
            for turn in conversation.turns:
                store.run(remember="memories", id=turn["id"], text=turn["text"])
        hello = {"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": {"name": "recall", "version": "1"}}
        command = [str(build / "bindings/lockstep-docs-mcp"), directory]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
            def ask(method: str, params: dict[str, Any]) -> Any:
                assert server.stdin and server.stdout
                print(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}), file=server.stdin, flush=True)
                return json.loads(server.stdout.readline())["result"]

            ask("initialize", hello)
            answers = [ask("tools/call", {"name": "recall", "arguments": {"query": question}}) for question, _ in conversation.questions]
    return [scores_of(answer["structuredContent"]) for answer in answers]


def search_langgraph(conversation: Conversation) -> Found:
    """Uses the installed Python package, without an embedding model."""
    package, adapters = importlib.import_module("lockstep_docs"), importlib.import_module("lockstep_docs.langgraph")
    with tempfile.TemporaryDirectory() as directory, package.Store(directory, durability="async") as store:
        items = adapters.LockstepStore(store)
        for turn in conversation.turns:
            items.put(("turns",), turn["id"], {"text": turn["text"]})
        return [{item.key: item.score or 0 for item in items.search(("turns",), query=question)}
                for question, _ in conversation.questions]


def recalls(conversations: list[Conversation], found: list[Found], threshold: float = -1) -> list[list[float]]:
    return [[sum(score >= threshold for turn, score in scores.items() if turn in evidence) / len(evidence)
             for (_, evidence), scores in zip(one.questions, results)] for one, results in zip(conversations, found)]


def with_interval(values: list[list[float]], sign: str = "") -> str:
    """The mean over all questions, and its 95% bootstrap interval. It draws conversations, whose questions are correlated."""
    def mean(groups: list[list[float]]) -> float:
        return sum(sum(group) for group in groups) / sum(map(len, groups))

    draw = random.Random(0)
    cuts = statistics.quantiles((mean(draw.choices(values, k=len(values))) for _ in range(RESAMPLES)), n=40)
    return f"{mean(values):{sign}.3f} ({cuts[0]:.3f} to {cuts[-1]:.3f})"


def report(name: str, conversations: list[Conversation], searches: dict[str, Search], unrelated: list[str]) -> None:
    print(f"\n{name}: {len(conversations)} conversations, {sum(len(one.turns) for one in conversations)} turns,",
          f"{sum(len(one.questions) for one in conversations)} questions\n\n| Search | Recall@{LIMIT} | Above the better baseline |",
          f"With threshold {THRESHOLD} | Unrelated questions that then get nothing |\n|---|---|---|---|---|")
    peers: dict[str, Search] = {f"FTS5 {sqlite3.sqlite_version}": search_fts5}
    if any("vector" in title for title in searches):
        peers["cosine"] = search_cosine
    baselines = {title: recalls(conversations, list(map(search, conversations))) for title, search in peers.items()}
    for title, values in baselines.items():
        print(f"| {title} | {with_interval(values)} | | | |", flush=True)
    baseline = max(baselines.values(), key=lambda groups: sum(sum(group) for group in groups))
    asked = [replace(one, questions=one.questions + [(text, set()) for text in unrelated[number:UNRELATED_PER_SET:len(conversations)]])
             for number, one in enumerate(conversations)]
    for title, search in searches.items():
        found = list(map(search, asked))
        values = recalls(conversations, found)
        gains = [[ours - theirs for ours, theirs in zip(*pair)] for pair in zip(values, baseline)]
        silent = [[float(max(scores.values(), default=0) < THRESHOLD) for scores in results[len(one.questions):]]
                  for one, results in zip(conversations, found)]
        print(f"| {title} | {with_interval(values)} | {with_interval(gains, '+')} |",
              f"{with_interval(recalls(conversations, found, THRESHOLD))} | {with_interval(silent) if unrelated else ''} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory")
    parser.add_argument("data", type=Path, help="a directory with clones of " + ", ".join([*READERS, UNRELATED_QUESTIONS]))
    parser.add_argument("--sets", nargs="+", choices=READERS, default=list(READERS))
    parser.add_argument("--rows", nargs="+", choices=(*DEFAULT_ROWS, "langgraph", "text+vector", "all+vector"), default=DEFAULT_ROWS,
                        help="what Lockstep gets (default: the rows that need no other package)")
    parser.add_argument("--tuning", action="store_true", help="use the conversations that the ranking was tuned on")
    arguments = parser.parse_args()
    searches: dict[str, Search] = {row: partial(search_library, arguments.build, fields) for row, fields in FIELDS_BY_ROW.items()}
    searches["mcp"] = partial(search_mcp, arguments.build)
    searches["langgraph"] = search_langgraph
    for row in "text", "all":
        searches[row + "+vector"] = partial(search_library, arguments.build, FIELDS_BY_ROW[row], embed=vector_of)
    for name in arguments.sets:
        clone = arguments.data / name
        conversations = READERS[name](clone, arguments.tuning) if clone.is_dir() else []
        if conversations:
            report(name, conversations, {row: searches[row] for row in arguments.rows}, read_unrelated(arguments.data, arguments.tuning))
        else:
            print(f"\n{name}: skipped, no conversations in {clone}")


if __name__ == "__main__":
    main()
