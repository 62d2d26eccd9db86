"""Translates the namespaces and filters of LangGraph's store into queries."""

from collections.abc import Iterator, Sequence
from typing import Any

from ._connection import Document


def path_of(namespace: Sequence[str]) -> str:
    if isinstance(namespace, str) or not all(isinstance(label, str) and "." not in label for label in namespace):
        raise ValueError(f"a namespace must be a tuple of strings without periods, not {namespace!r}")
    return "".join(label + "." for label in namespace)


def under(prefix: Sequence[str]) -> Document:
    path = path_of(prefix)
    return {"path": {"$gte": path, "$lt": path[:-1] + "/"}} if path else {}  # "/" follows "."


def _comparison(field: Any, operator: str, operand: Any) -> Document:
    literal = {"$literal": operand}
    if operator in ("$eq", "$ne", "$in"):
        return {operator: [field, literal]}
    if operator == "$nin":
        return {"$not": [{"$in": [field, literal]}]}
    if operator not in ("$gt", "$gte", "$lt", "$lte"):
        raise ValueError(f"unknown operator {operator}; a filter can use $eq, $ne, $gt, $gte, $lt, $lte, $in and $nin")
    same_type: Document = {"$isNumber": field} if isinstance(operand, (int, float)) else {"$eq": [{"$type": field}, {"$type": literal}]}
    return {"$and": [same_type, {operator: [field, literal]}]}


def _conditions(field: Any, wanted: Any) -> Iterator[Document]:
    if not isinstance(wanted, dict):
        yield _comparison(field, "$eq", wanted)
    elif field != "$value" and any(name.startswith("$") for name in wanted):
        yield from (_comparison(field, operator, operand) for operator, operand in wanted.items())
    else:
        yield {"$eq": [{"$type": field}, "object"]}
        for name, inner in wanted.items():
            yield from _conditions({"$ifNull": [{"$getField": {"field": {"$literal": name}, "input": field}}, None]}, inner)


def matching(filter: Document | None) -> Document:
    """An expression, because an ordinary filter would look into arrays and take a period in a name for a path."""
    return {"$expr": {"$and": list(_conditions("$value", filter))}} if filter else {}
