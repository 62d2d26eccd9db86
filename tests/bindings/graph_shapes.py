"""Conversations that keep their history in different shapes, for the tests and for bench/checkpoints.py."""

from langchain_core.messages import AIMessage, RemoveMessage
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.types import Send


class State(MessagesState):
    notes: dict
    transcript: str


def single(node):
    return StateGraph(State).add_node("agent", node).add_edge(START, "agent")


def shapes(text):
    """Graph builders by name. A turn takes a message, and calls `text` once for its answer."""
    def reply(_):
        return {"messages": [("ai", text())]}

    def nested(state):
        lists, answer = state.get("notes", {}).get("topics", {}), text()
        return {"notes": {"topics": {name: [*lists.get(name, []), answer[at::3]] for at, name in enumerate("abc")}}}

    def trim(state):
        return {"messages": [*(RemoveMessage(old.id) for old in state["messages"][1:-40]), ("ai", text())]}

    def edit(state):
        return {"messages": [AIMessage(text(), id=state["messages"][len(state["messages"]) // 2].id)]}

    def prompt(state):
        return [Send("agent", {"n": 0, "prompt": [{"role": one.type, "text": one.content} for one in state["messages"]]})]

    def sending(sends):
        return StateGraph(State).add_node("agent", lambda task: {} if task["n"] else reply(task)).add_conditional_edges(START, sends)

    return {
        "messages": single(reply),
        "subgraph": single(single(reply).compile()),
        "node returns its whole state": single(lambda state: {"messages": [*state["messages"], ("ai", text())]}),
        "nested dict of lists": single(nested),
        "growing string": single(lambda state: {"transcript": state.get("transcript", "") + text()}),
        "window of 40 messages": single(trim),
        "edit in the middle": single(edit),
        "state sent to 3 tasks": sending(lambda state: [Send("agent", {**state, "n": n}) for n in range(3)]),
        "history sent in another form": sending(prompt),
    }
