"""Gives the objects of lockstep_docs.aio a blocking face, so that the same cases run on them."""

import asyncio
import inspect

LOOP = asyncio.new_event_loop()


def awaited(value):
    if inspect.isawaitable(value):
        value = LOOP.run_until_complete(value)
    if inspect.ismethod(value):
        return lambda *args, **kwargs: awaited(value(*args, **kwargs))
    if isinstance(value, list):
        return value
    return Awaited(value) if type(value).__module__.startswith("lockstep_docs.aio") else value


class Awaited:
    def __init__(self, inner):
        self._inner = inner

    def __getattr__(self, name):
        return awaited(getattr(self._inner, name))

    def __getitem__(self, key):
        # pymongo's async cursors have no subscript either.
        return self._inner._blocking[key] if hasattr(self._inner, "__anext__") else awaited(self._inner[key])

    def __iter__(self):
        return self

    def __next__(self):
        try:
            return awaited(anext(self._inner))
        except StopAsyncIteration:
            raise StopIteration from None
