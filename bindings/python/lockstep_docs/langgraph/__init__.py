"""LangGraph's checkpointer and store. docs/agent-frameworks.md of Lockstep is the manual."""

try:
    from .saver import LockstepSaver
    from .store import LockstepStore
except ModuleNotFoundError as missing:
    raise ModuleNotFoundError(f"{missing}: lockstep_docs.langgraph needs `pip install langgraph`", name=missing.name) from missing

__all__ = ["LockstepSaver", "LockstepStore"]
