"""Readers of the public data sets of bench/recall.py. bench/README.md credits their authors.

Each reader takes a clone of the set's repository. It returns the conversations that the ranking was tuned on, or those that are reported.
"""
import csv
import json
import re
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Any, Callable

LOCOMO_TUNING = 3  # the first conversations of the file
LOCOMO_UNANSWERABLE = 5  # the category of adversarial questions
BEAM_TUNING = 12  # the first conversations of chats/500K
BANKING_SCOPES = 10
BANKING_WORDINGS = 4  # of each request in a scope: one is the question, and the others are its evidence
UNRELATED_QUESTIONS = "dataset-factoid-webquestions"


@dataclass
class Conversation:
    name: str
    turns: list[dict[str, Any]]  # id, text, at, thread, author; oldest first
    questions: list[tuple[str, set[str]]]  # with the ids of their evidence


def make_turn(turn_id: object, text: str, at: datetime, thread: object, author: str) -> dict[str, Any]:
    return {"id": str(turn_id), "text": text, "at": {"$date": at.isoformat() + "Z"}, "thread": str(thread), "author": author}


def make_conversation(name: str, turns: list[dict[str, Any]], questions: list[tuple[str, list[str]]]) -> Conversation:
    """Leaves out the questions that name no turn as evidence."""
    turns.sort(key=lambda turn: turn["at"]["$date"])
    ids = {turn["id"] for turn in turns}
    return Conversation(name, turns, [(question, ids.intersection(named)) for question, named in questions if ids.intersection(named)])


def sessions_of(chat: dict[str, Any]) -> list[tuple[str, dict[str, Any]]]:
    return [(name, turn) for name, session in chat.items() if re.fullmatch(r"session_\d+", name) for turn in session]


def dialogue_ids(qa: dict[str, Any]) -> list[str]:
    return re.findall(r"D\d+:\d+", " ".join(qa["evidence"]))


def read_locomo_sample(sample: dict[str, Any]) -> Conversation:
    chat = sample["conversation"]
    turns = [make_turn(turn["dia_id"], f"{turn['speaker']}: {turn['text']} {turn.get('blip_caption', '')}",
                       datetime.strptime(chat[session + "_date_time"], "%I:%M %p on %d %B, %Y"), session, turn["speaker"])
             for session, turn in sessions_of(chat)]
    questions = [(qa["question"], dialogue_ids(qa)) for qa in sample["qa"] if qa["category"] != LOCOMO_UNANSWERABLE]
    return make_conversation(sample["sample_id"], turns, questions)


def read_locomo(clone: Path, tuning: bool) -> list[Conversation]:
    samples = json.loads((clone / "data/locomo10.json").read_bytes())
    return [read_locomo_sample(sample) for sample in (samples[:LOCOMO_TUNING] if tuning else samples[LOCOMO_TUNING:])]


def read_beam_chat(folder: Path) -> Conversation:
    turns = []
    for batch in json.loads((folder / "chat.json").read_bytes()):
        messages = [message for exchange in batch["turns"] for message in exchange]
        at = datetime.strptime(next(message["time_anchor"] for message in messages if message.get("time_anchor")), "%B-%d-%Y")
        # "->-> 1,2" at the end of a message is a mark of the set's generator.
        turns += [make_turn(message["id"], message["content"].split("->->")[0][:16000], at, batch["batch_number"], message["role"])
                  for message in messages if message["content"].split("->->")[0].strip()]
    kinds = json.loads((folder / "probing_questions/probing_questions.json").read_bytes())
    questions = []
    for qa in (qa for kind in kinds.values() for qa in kind):
        sources = qa.get("source_chat_ids") or []
        questions.append((qa["question"], re.findall(r"\d+", str(list(sources.values()) if isinstance(sources, dict) else sources))))
    return make_conversation("beam-" + folder.name, turns, questions)


def read_beam(clone: Path, tuning: bool) -> list[Conversation]:
    chats = (clone / "chats" / ("500K" if tuning else "100K")).glob("*/chat.json")
    folders = sorted((chat.parent for chat in chats), key=lambda folder: int(folder.name))
    return [read_beam_chat(folder) for folder in (folders[:BEAM_TUNING] if tuning else folders)]


def read_qmsum(clone: Path, tuning: bool) -> list[Conversation]:
    meetings = []
    for number, line in enumerate((clone / "data/ALL/jsonl" / ("val.jsonl" if tuning else "test.jsonl")).read_bytes().splitlines()):
        meeting = json.loads(line)
        # The meetings have no dates.
        turns = [make_turn(place, f"{turn['speaker']}: {turn['content']}", datetime(2021, 1, 1), "meeting", turn["speaker"])
                 for place, turn in enumerate(meeting["meeting_transcripts"])]
        questions = [(qa["query"], [str(place) for first, last in qa["relevant_text_span"] for place in range(int(first), int(last) + 1)])
                     for qa in meeting["specific_query_list"]]
        meetings.append(make_conversation(f"qmsum-{number}", turns, questions))
    return meetings


def read_realtalk(clone: Path, tuning: bool) -> list[Conversation]:
    if tuning:
        return []
    chats = []
    for file in sorted((clone / "data").glob("Chat_*.json")):
        chat = json.loads(file.read_bytes())
        turns = [make_turn(turn["dia_id"], f"{turn['speaker']}: {turn['clean_text']} {turn.get('blip_caption', '')}",
                           datetime.strptime(turn["date_time"], "%d.%m.%Y, %H:%M:%S"), session, turn["speaker"])
                 for session, turn in sessions_of(chat)]
        chats.append(make_conversation(file.stem, turns, [(qa["question"], dialogue_ids(qa)) for qa in chat["qa"]]))
    return chats


def make_notes(name: str, texts: list[str], questions: list[tuple[str, list[str]]]) -> Conversation:
    """Separate statements without dates, threads or authors. A question names its evidence by its text."""
    ids = {text: str(number) for number, text in enumerate(texts)}
    return Conversation(name, [{"id": number, "text": text} for text, number in ids.items()],
                        [(question, {ids[text] for text in evidence}) for question, evidence in questions])


def read_prefeval(clone: Path, tuning: bool) -> list[Conversation]:
    """The requests of each topic search the preferences of ten topics."""
    files = sorted((clone / "benchmark_dataset/explicit_preference").glob("*.json"))[0 if tuning else 1::2]
    topics = {file.stem: json.loads(file.read_bytes()) for file in files}
    texts = [pair["preference"] for pairs in topics.values() for pair in pairs]
    return [make_notes(name, texts, [(pair["question"], [pair["preference"]]) for pair in pairs]) for name, pairs in topics.items()]


def read_banking(clone: Path, tuning: bool) -> list[Conversation]:
    if tuning:
        return []
    wordings: dict[str, list[str]] = {}
    with (clone / "banking_data/test.csv").open(encoding="utf-8", newline="") as file:
        for row in csv.DictReader(file):
            wordings.setdefault(row["category"], []).append(row["text"].strip())
    scopes = []
    for number in range(BANKING_SCOPES):
        groups = [texts[number::BANKING_SCOPES][:BANKING_WORDINGS] for texts in wordings.values()]
        scopes.append(make_notes(f"banking-{number}", [text for group in groups for text in group[1:]],
                                 [(group[0], group[1:]) for group in groups]))
    return scopes


def read_unrelated(data: Path, tuning: bool) -> list[str]:
    """Questions of general knowledge, which are taken to have no answer in any set."""
    file = data / UNRELATED_QUESTIONS / "main" / ("val.json" if tuning else "test.json")
    return [one["qText"] for one in json.loads(file.read_bytes())] if file.exists() else []


# By the name of the repository.
READERS: dict[str, Callable[[Path, bool], list[Conversation]]] = {
    "locomo": read_locomo, "BEAM": read_beam, "QMSum": read_qmsum, "REALTALK": read_realtalk,
    "PrefEval": read_prefeval, "task-specific-datasets": read_banking}
