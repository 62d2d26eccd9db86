"""A LangGraph run pauses for approval on one store, and resumes on another after a sync.

  LOCKSTEP_HUB=URL LOCKSTEP_TOKEN=TOKEN python3 resume.py
"""

import os
import sys
import uuid
from typing import Any, TypedDict

from langgraph.graph import START, StateGraph
from langgraph.store.base import BaseStore
from langgraph.types import Command, interrupt

from lockstep_docs import Store
from lockstep_docs.langgraph import LockstepSaver, LockstepStore


class Trip(TypedDict, total=False):
    city: str
    plan: str
    outcome: str


def draft(trip: Trip, *, store: BaseStore) -> Trip:
    store.put(("users", "ann"), "seat", {"side": "window"})
    return {"plan": f"the night train to {trip['city']}"}


def book(trip: Trip, *, store: BaseStore) -> Trip:
    if interrupt(f"Book {trip['plan']}?") != "yes":
        return {"outcome": "cancelled"}
    seat = store.get(("users", "ann"), "seat")
    return {"outcome": f"booked {trip['plan']}, {seat.value['side'] if seat else 'any'} seat"}


def graph_on(store: Store) -> Any:
    builder = StateGraph(Trip).add_sequence([draft, book]).add_edge(START, "draft")
    return builder.compile(checkpointer=LockstepSaver(store), store=LockstepStore(store))


try:
    hub, token = os.environ["LOCKSTEP_HUB"], os.environ["LOCKSTEP_TOKEN"]
except KeyError:
    sys.exit(__doc__)
config = {"configurable": {"thread_id": str(uuid.uuid4())}}

with Store("laptop") as laptop:
    print("The laptop asks:", graph_on(laptop).invoke({"city": "Bern"}, config)["__interrupt__"][0].value)
    laptop.sync(hub, token, tenant="acme")

with Store("phone") as phone:
    phone.sync(hub, token, tenant="acme")
    print("The phone has", graph_on(phone).invoke(Command(resume="yes"), config)["outcome"])
