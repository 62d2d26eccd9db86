"""Runs one case, and reduces what it did to a text that is equal for equal behaviour."""

import ast
import json
import re
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta, timezone

from fixture import COLLECTIONS

RESULT_FIELDS = ("inserted_id", "inserted_ids", "inserted_count", "matched_count", "modified_count", "deleted_count", "upserted_id",
                 "upserted_ids", "upserted_count")
BULK_FIELDS = ("nInserted", "nMatched", "nModified", "nRemoved", "nUpserted", "upserted")


def plain(value):
    """Hides generated ids, the current time and the last digits of a double. 1 and 1.0 stay different."""
    kind = type(value).__name__
    if kind in ("ObjectId", "UUID"):
        return "<id>"
    if kind.endswith("Result"):
        return {name: plain(getattr(value, name)) for name in RESULT_FIELDS if hasattr(value, name)}
    if isinstance(value, datetime):
        value = value.replace(tzinfo=value.tzinfo or timezone.utc)
        return "<now>" if abs(value - datetime.now(timezone.utc)) < timedelta(hours=1) else f"<{value.isoformat()}>"
    if isinstance(value, Mapping):
        return {name: plain(inner) for name, inner in value.items()}
    if isinstance(value, (list, tuple, Iterator)):
        return [plain(inner) for inner in value]
    return float(f"{value:.13g}") if isinstance(value, float) else value


def text_of(value):
    return json.dumps(plain(value), sort_keys=True, separators=(",", ":"), default=repr)


def error_of(call):
    try:
        call()
    except Exception as error:
        return error


def describe(error):
    kind = type(error).__name__
    if kind == "BulkWriteError":
        return kind + text_of([[one["index"] for one in error.details["writeErrors"]], *map(error.details.get, BULK_FIELDS)])
    return kind if kind in ("DuplicateKeyError", "AttributeError", "NameError", "IndexError", "KeyError") else "error"


def each(collection, expression):
    return [document.get("v", "<missing>") for document in collection.aggregate([{"$project": {"v": expression}}])]


def reset(db):
    for name, documents in COLLECTIONS.items():
        db[name].drop()
        if documents:
            db[name].insert_many(documents)


def run(case, db, package):
    """Returns the outcome, and the exception if there was one. `package` has InsertOne, ASCENDING and the like."""
    reset(db)
    names = {**vars(package), **{name[0]: db[name] for name in COLLECTIONS}, "db": db, "re": re, "datetime": datetime,
             "timedelta": timedelta, "timezone": timezone, "each": each, "error_of": error_of}
    *statements, last = ast.parse(case).body
    failure = None
    try:
        exec(compile(ast.Module(statements, []), "case", "exec"), names)
        outcome = text_of(eval(compile(ast.Expression(last.value), "case", "eval"), names))
    except Exception as error:
        outcome, failure = "raises " + describe(error), error
    for name, documents in COLLECTIONS.items():
        before, after = list(map(text_of, documents)), list(map(text_of, db[name].find()))
        if sorted(before) != sorted(after):
            kept = [document["_id"] for document, text in zip(documents, before) if text in after]
            outcome += f" {name}: {kept}" + "".join(sorted(" " + text for text in after if text not in before))
    return outcome, failure
