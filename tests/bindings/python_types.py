"""Only mypy --strict reads this. It fails if an ignored line is not an error."""

from dataclasses import dataclass

from lockstep_docs import Store
from lockstep_docs.aio import AsyncStore


@dataclass
class Person:
    age: int


def ages(store: Store) -> list[int]:
    store.memory().remember("text", importance="high")  # type: ignore[arg-type]
    store.get_collection("people", Person).find().next().name  # type: ignore[attr-defined]
    return [person.age for person in store.get_collection("people", Person).find().sort("age")]


async def delete(store: AsyncStore) -> int:
    await store.people.delete_one("ann")  # type: ignore[arg-type]
    async for person in store.get_collection("people", Person).find():
        person.name  # type: ignore[attr-defined]
    return (await store.people.delete_many({})).deleted_count
